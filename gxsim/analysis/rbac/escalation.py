"""The shortest path by which a compromised pod of each workload reaches cluster-admin.

The graph has groups of pods, subjects and nodes, and a vertex for each "any of a namespace", so that its size is that
of the input. One search backwards from cluster-admin finds all paths. The steps are those of ``powers``.
Where that leaves a pod without a path, steps of several requests are tried with all credentials that it can get.
"""

import heapq
from collections import Counter, defaultdict, deque
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import chain, product
from typing import NamedTuple

from gxsim.analysis.rbac import privileges as powers
from gxsim.analysis.rbac.accounts import stated_accounts
from gxsim.analysis.rbac.authorizer import Grant, Permissions
from gxsim.analysis.rbac.host_access import HostAccess
from gxsim.analysis.rbac.named_objects import REVISION, MadeObjects
from gxsim.analysis.rbac.pod_groups import SYSTEM_NAMESPACE, Place, PodGroup
from gxsim.analysis.rbac.privileges import (
    Holder,
    Holders,
    common_names,
    covers,
    holds_for_cluster,
    is_shipped,
    places_of,
    together,
)
from gxsim.analysis.rbac.self_grants import SelfGrants
from gxsim.kube.apiserver.pod_security import standard_of
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.rbac import ACCOUNT, GROUP, MASTERS, USER, Key, Subject, subject_of_user
from gxsim.util.units import listed

Vertex = Hashable
Use = tuple[Vertex, str, tuple[Grant, ...]]  # where grants lead together, and the words that follow their subject
ADMIN, ANY_NODE = "cluster-admin", "any node"
# With a namespace, or "" for all: any account there, any running pod, a new pod, any token Secret, every permission.
ACCOUNTS, PODS, NEW_POD, SECRETS, OWNER = "accounts", "pods", "new pod", "secrets", "owner"
BOUND = "bound"  # with a namespace: any ServiceAccount there, also one that a binding names and that does not exist
TEMPLATE = "template"  # with a workload: that of its pods, or of an object that is made of it
_SCOPED = (ACCOUNTS, BOUND, PODS, NEW_POD, SECRETS, OWNER)
NODE, KUBELET, HOST = "node", "kubelet", "host"
# With a set of nodes: any of them, and the pods that may run on each.
ONE_OF, GUESTS = "one of", "guests"
CONTROLLER_MANAGER = Subject(USER, "system:kube-controller-manager")
_ANY_ACCOUNT = ", with any ServiceAccount there,"
STEP_COST = 1000  # of equally long paths, that with the fewest steps that depend on placement is taken
MOST_TRIALS = 40  # searches for the change that cuts most paths


class Cut(NamedTuple):
    """A change that takes steps away: *advice* what to do at *place*. Of equal ones the lowest *rank* is proposed."""

    rank: int
    advice: str
    place: Place


class Step(NamedTuple):
    """An edge to *target*; one without a *sentence* only joins vertices. *places* allow it, and each of *cuts* ends it.

    *by_placement* says that it needs a pod on a node that gxsim's scheduler chose. The steps *before* it get the
    credentials of the subjects that take it together.
    """

    target: Vertex
    sentence: str = ""
    places: tuple[Place, ...] = ()
    cuts: tuple[Cut, ...] = ()
    by_placement: bool = False
    before: tuple["Step", ...] = ()

    @property
    def in_order(self) -> tuple["Step", ...]:
        """The steps before it, and then itself."""
        return *self.before, self._replace(before=())


Edges = Mapping[Vertex, list[tuple[Vertex, Step]]]


class Path(NamedTuple):
    """The *steps* from a pod of *group* to cluster-admin."""

    group: PodGroup
    steps: tuple[Step, ...]

    @property
    def by_placement(self) -> bool:
        return any(step.by_placement for step in self.steps)

    @property
    def sentences(self) -> list[Step]:
        """The steps that say something."""
        return [step for step in self.steps if step.sentence]


@dataclass(frozen=True, kw_only=True)
class Escalation:
    """The paths in one *cluster*.

    *servers* are the nodes of the control plane. *token_secrets* has the accounts whose token is in a Secret, by the
    Secret's namespace and name. With *has_old_tokens* every account has such a Secret, whose name is not known.
    *secrets* are all that the input has. *possible_nodes* has the nodes that pods which do not run yet may get,
    *scheduled_among* those of which gxsim's scheduler had the choice.
    """

    cluster: Cluster
    permissions: Permissions
    groups: Sequence[PodGroup]
    servers: Collection[str] = ()
    token_secrets: Mapping[tuple[str, str], Subject]
    has_old_tokens: bool = False
    secrets: Collection[tuple[str, str]] = ()
    possible_nodes: Mapping[PodGroup, frozenset[str]]
    scheduled_among: Mapping[PodGroup, frozenset[str]]

    @cached_property
    def paths(self) -> dict[Key, Path]:
        """The shortest path of each workload that has one."""
        first, paths = self._first_steps(), dict[Key, Path]()
        for group in (group for group in self.groups if group in first):
            steps = [first[group]]
            while steps[-1].target != ADMIN:
                steps.append(first[steps[-1].target])
            path = Path(group, tuple(dict.fromkeys(one for step in steps for one in step.in_order)))
            known = paths.setdefault(group.workload, path)
            paths[group.workload] = min(known, path, key=lambda one: len(one.sentences))
        return paths

    def best_cut(self, workloads: Collection[Key]) -> tuple[Cut, int] | None:
        """The one change after which most of *workloads* have no path at all, and how many; None if none helps.

        Such a change is on the shortest path of each, so that the number of these bounds what it can gain.
        """
        paths = [self.paths[key] for key in workloads]
        bounds = Counter(cut for path in paths for cut in {cut for step in path.steps for cut in step.cuts})
        best, most = None, 0
        for cut in sorted(bounds, key=lambda cut: (-bounds[cut], cut.rank, cut.advice))[:MOST_TRIALS]:
            if bounds[cut] <= most:
                break
            first = self._first_steps(cut)
            left = {group.workload for group in self.groups if group in first}
            if (count := sum(key not in left for key in workloads)) > most:
                best, most = cut, count
        return (best, most) if best else None

    def reaching_any_node(self) -> list[PodGroup]:
        """The groups whose pods can put a pod with access to its node on every node."""
        first = self._first_steps(goal=ANY_NODE)
        return [group for group in self.groups if group in first]

    def _first_steps(self, without: Cut | None = None, goal: Vertex = ADMIN) -> dict[Vertex, Step]:
        """The first step towards *goal* from each vertex that has a path, also one that needs several subjects."""
        first, joint = self._search(without, goal, {}), defaultdict[Vertex, list[tuple[Vertex, Step]]](list)
        without_path = set[Vertex]()  # what a start without a path leads to has none either
        for start in dict.fromkeys(self._start_of(group, without) for group in self.groups if group not in first):
            if start not in without_path:
                steps, reached = self._joint_steps(start, without)
                without_path.update(() if goal in reached else reached)
                for step in steps if goal in reached else ():
                    joint[step.target].append((start, step))
        return self._search(without, goal, joint) if joint else first

    def _start_of(self, group: PodGroup, without: Cut | None) -> Vertex:
        """The vertex that stands for *group*: many have nothing but the token of the same account."""
        steps = [step for step in self._steps_from.get(group, ()) if without not in step.cuts]
        return steps[0].target if len(steps) == 1 else group

    def _joint_steps(self, start: Vertex, without: Cut | None) -> tuple[list[Step], Collection[Vertex]]:
        """The steps that the subjects which *start* leads to can only take together, and all that it then leads to."""
        came_by: dict[Vertex, tuple[Vertex, Step] | None] = {start: None}
        queue, joint = deque([start]), list[Step]()
        while queue:
            source = queue.popleft()
            steps = self._steps_from.get(source, ())
            for step in (step for step in steps if step.target not in came_by and without not in step.cuts):
                came_by[step.target] = source, step
                queue.append(step.target)
            subjects = () if queue else tuple(one for one in came_by if isinstance(one, Subject))
            for target, words, used in self._of_subjects(subjects, without) if subjects[1:] else ():
                if target not in came_by:
                    before = (one for subject in used for one in _steps_until(subject, came_by))
                    joint.append(self._step(target, words, used)._replace(before=tuple(dict.fromkeys(before))))
                    came_by[target] = start, joint[-1]
                    queue.append(target)
        return joint, came_by

    def _search(self, without: Cut | None, goal: Vertex, joint: Edges) -> dict[Vertex, Step]:
        """The first step of the shortest path to *goal* from each vertex that has one, by Dijkstra's algorithm."""
        first, costs = dict[Vertex, Step](), dict[Vertex, int]({goal: 0})
        queue: list[tuple[int, int, Vertex]] = [(0, 0, goal)]
        pushed = 0
        while queue:
            cost, _, vertex = heapq.heappop(queue)
            edges = chain(self._steps_to.get(vertex, ()), joint.get(vertex, ()))
            for source, step in edges if cost == costs[vertex] else ():
                total = cost + _cost(step) + sum(map(_cost, step.before))
                if total < costs.get(source, total + 1) and without not in step.cuts:
                    costs[source], first[source], pushed = total, step, pushed + 1
                    heapq.heappush(queue, (total, pushed, source))
        return first

    @cached_property
    def _steps_to(self) -> dict[Vertex, list[tuple[Vertex, Step]]]:
        steps = defaultdict[Vertex, list[tuple[Vertex, Step]]](list)
        of_subjects = ((subject, step) for subject in self._subjects for step in self._of_subject(subject))
        for source, step in (*of_subjects, *self._of_namespaces(), *self._of_pods(), *self._of_nodes()):
            steps[step.target].append((source, step))
        return steps

    @cached_property
    def _steps_from(self) -> dict[Vertex, list[Step]]:
        steps = defaultdict[Vertex, list[Step]](list)
        for source, step in chain.from_iterable(self._steps_to.values()):
            steps[source].append(step)
        return steps

    @cached_property
    def _self_grants(self) -> dict[Subject, SelfGrants]:
        return {subject: SelfGrants(subject, self.permissions) for subject in self._subjects}

    @cached_property
    def _made(self) -> MadeObjects:
        return MadeObjects(self.cluster, self.groups)

    @cached_property
    def _subjects(self) -> list[Subject]:
        """All that bindings name, pods run as, or the input has as accounts, which may be bound through a group.

        Those of the user stand first, so that paths name them where they can.
        """
        named = (subject_of_user(one.name) if one.kind == USER else one for one in self.permissions.subjects)
        used = (group.account for group in self.groups if group.account)
        subjects = {*named, *used, *stated_accounts(self.cluster), *self.token_secrets.values()}
        return sorted(subjects, key=lambda subject: (subject.namespace == SYSTEM_NAMESPACE, subject))

    @cached_property
    def _absent(self) -> Collection[Subject]:
        """The accounts that bindings or pods name and that a snapshot shows not to exist, sorted."""
        cluster, accounts = self.cluster, (subject for subject in self._subjects if subject.kind == ACCOUNT)
        of_whole_lists = (one for one in accounts if (ACCOUNT, one.namespace) in cluster.whole_lists)
        return dict.fromkeys(one for one in of_whole_lists if (one.namespace, one.name) not in cluster.accounts)

    @cached_property
    def _namespaces(self) -> list[str]:
        names = {*self.cluster.namespaces, *(subject.namespace for subject in self._subjects), SYSTEM_NAMESPACE}
        return sorted(names - {""})

    def _is_guarded(self, namespace: str) -> bool:
        """Whether Pod Security refuses pods with access to their node in *namespace*."""
        return standard_of(self.cluster.namespaces.get(namespace, {})).rank > 0

    def _of_namespaces(self) -> Iterator[tuple[Vertex, Step]]:
        for namespace in self._namespaces:
            yield from (((kind, ""), Step((kind, namespace))) for kind in _SCOPED)
            yield (NEW_POD, namespace), Step((ACCOUNTS, namespace))
            yield (OWNER, namespace), Step((BOUND, namespace))
            place = Place(("Namespace", "", namespace))
            if self._is_guarded(namespace):
                sentence = f"this allows disabling Pod Security in {namespace} and running a privileged pod on any node"
                yield (OWNER, namespace), Step(ANY_NODE, sentence, (place,))
            else:
                sentence = f"{namespace} enforces no Pod Security, so a privileged pod can run on any node"
                cut = Cut(1, f"enforce Pod Security baseline in namespace {namespace}", place)
                yield (NEW_POD, namespace), Step(ANY_NODE, sentence, (place,), (cut,) * (namespace != SYSTEM_NAMESPACE))
                yield (OWNER, namespace), Step(ANY_NODE, sentence, (place,))
            if self.has_old_tokens:
                yield (
                    (SECRETS, namespace),
                    Step((ACCOUNTS, namespace), "before 1.24, every ServiceAccount has a token Secret"),
                )
        for account in (subject for subject in self._subjects if subject.kind == ACCOUNT):
            yield (BOUND, account.namespace), Step(account)
            if account not in self._absent:
                yield (ACCOUNTS, account.namespace), Step(account)
        for (namespace, name), account in self.token_secrets.items():
            sentence = f"Secret {namespace}/{name} has the token of {account}"
            place = Place(("Secret", namespace, name))
            cut = Cut(1, f"delete Secret {namespace}/{name}", place)
            yield (SECRETS, namespace), Step((SECRETS, namespace, name))
            yield (SECRETS, namespace, name), Step(account, sentence, (place,), (cut,))

    def _of_pods(self) -> Iterator[tuple[Vertex, Step]]:
        for key in self._made.workloads:
            yield (TEMPLATE, key), Step((NEW_POD, key[1]), places=(Place(key),))
        for group in self.groups:
            subject, is_own = f"{group.workload[0]} {group.name}", not group.is_shipped
            if group.pods or not self.cluster.nodes or self.possible_nodes.get(group):
                yield (PODS, group.namespace), Step(group)
            if group.has_token:
                places = group.token_places
                cut = Cut(3, f"stop mounting the ServiceAccount token in {subject}", places[0])
                yield (
                    group,
                    Step(group.account, f"{subject} mounts the token of {group.account}", places, (cut,) * is_own),
                )
            for name in sorted(name for name in group.secrets if (group.namespace, name) in self.token_secrets):
                sentence = f"{subject} uses Secret {group.namespace}/{name}"
                yield group, Step((SECRETS, group.namespace, name), sentence, (Place(group.source, group.spec_path),))
            if group.access and (group.pods or group.access.through or not self._is_guarded(group.namespace)):
                places = _access_places(group, group.access)
                cut = Cut(2, f"remove host access from {subject}", places[0])
                yield group, Step((HOST, group), f"in {subject}, {group.access.how}", places, (cut,) * is_own)
            if nodes := self.possible_nodes.get(group):
                sentence = f"the selectors and tolerations of {subject} allow its pods on that node"
                yield (GUESTS, nodes), Step(group, sentence, (Place(group.source),))
                yield (HOST, group), Step((ONE_OF, nodes))
            among = self.scheduled_among.get(group, frozenset())
            for node, is_real in group.nodes.items():
                is_chosen = not is_real and group.workload[0] != "DaemonSet" and among != {node}
                yield (KUBELET, node), Step(group, f"node {node} runs {subject}", (Place(group.source),), (), is_chosen)
                if group.access:
                    gets_a_server = node in among and all(name in self.servers for name in among)
                    yield (HOST, group), Step((NODE, node), by_placement=is_chosen and not gets_a_server)

    def _of_nodes(self) -> Iterator[tuple[Vertex, Step]]:
        yield ANY_NODE, Step((PODS, ""))
        for nodes in dict.fromkeys(self.possible_nodes.values()):
            for name in sorted(nodes):
                place = Place(("Node", "", name))
                yield (ONE_OF, nodes), Step((NODE, name), f"its pods can be scheduled on node {name}", (place,))
                yield (KUBELET, name), Step((GUESTS, nodes))
        for name in (node.name for node in self.cluster.nodes):
            yield (NODE, name), Step((KUBELET, name))
            if name in self.servers:
                yield ANY_NODE, Step((NODE, name))
                sentence = f"node {name} is a control-plane node and holds its credentials"
                yield (NODE, name), Step(ADMIN, sentence, (Place(("Node", "", name)),))

    def _of_subject(self, subject: Subject) -> Iterator[Step]:
        holder = self._self_grants[subject].holder
        for uses in (self._to_roles, self._to_identities, self._to_secrets, self._to_pods, self._of_several_requests):
            for target, words, used in uses(holder):
                yield self._step(target, words, {subject: used})

    def _of_subjects(
        self, subjects: Iterable[Subject], without: Cut | None
    ) -> Iterator[tuple[Vertex, str, Mapping[Subject, Sequence[Grant]]]]:
        """The uses whose requests *subjects* may share among them *without* a cut, with the grants of each."""
        holders = {one: self._self_grants[one].holder for one in subjects if one in self._self_grants}
        owners = {id(grant): subject for subject, holder in holders.items() for grant in holder.grants}

        def is_kept(grant: Grant) -> bool:
            _, needed = self._self_grants[owners[id(grant)]].origin_of([grant])
            return without is None or all(is_shipped(one) or _without(one) != without for one in needed)

        for target, words, grants in self._of_several_requests(Holders(holders.values(), is_kept)):
            used = defaultdict[Subject, list[Grant]](list)
            for grant in grants:
                used[owners[id(grant)]].append(grant)
            if len(used) > 1:
                yield target, words, used

    def _step(self, target: Vertex, words: str, used: Mapping[Subject, Sequence[Grant]]) -> Step:
        """The step to *target* that subjects take with the grants *used* by each; *words* follow them."""
        origins = {subject: self._self_grants[subject].origin_of(own) for subject, own in used.items()}
        first = [text for texts, _ in origins.values() for text in texts]
        pairs = [(grant, subject) for subject, (_, grants) in origins.items() for grant in grants]
        bindings = listed([*dict.fromkeys(_binding_of(*pair) for pair in pairs)])
        places = tuple(place for grant, _ in pairs for place in places_of(grant))
        cuts = tuple(_without(grant) for grant, _ in pairs if not is_shipped(grant))
        who = f"{listed([*map(str, used)])}{' together' * (len(used) > 1)}"
        if first:
            return Step(target, f"{who} {listed(first)} through {bindings}, and then {words.rstrip(',')}", places, cuts)
        return Step(target, f"{who} {words} through {bindings}", places, cuts)

    def _of_several_requests(self, holder: Holder | Holders) -> Iterator[Use]:
        """The uses of grants for several requests, which need not be made as the same subject."""
        for approval, request in product(holder.approvals(), holder.may(powers.REQUEST_CERTIFICATES)):
            words = f"can issue itself a certificate as {CONTROLLER_MANAGER.name}"
            yield CONTROLLER_MANAGER, words, (*approval, request)  # admission refuses those for system:masters
        yield from (use for _, use in self._new_secrets(holder))
        for _, (target, words, grants) in self._revisions(holder):
            yield target, f"{words}{_ANY_ACCOUNT}", grants
        yield from self._to_new_accounts(holder)
        yield from self._to_nodes(holder)

    def _to_roles(self, holder: Holder) -> Iterator[Use]:
        """The uses of grants that end in all permissions, of the cluster or of a namespace."""
        for grant in holder.may(*powers.EVERYTHING.actions):
            if holds_for_cluster(grant):
                yield ADMIN, "is cluster-admin", (grant,)
            else:
                yield (OWNER, grant.namespace), f"can do everything {_in(grant.namespace)}", (grant,)

    def _to_identities(self, holder: Holder) -> Iterator[Use]:
        """The uses of grants that end in the credentials of another subject."""
        ways = (powers.AS_ACCOUNT, BOUND, "impersonate"), (powers.TOKENS.actions[0], ACCOUNTS, "create tokens of")
        for action, which, words in ways:
            for grant in holder.may(action):
                if not grant.rule.resource_names:
                    yield (which, grant.namespace), f"can {words} any ServiceAccount {_in(grant.namespace)}", (grant,)
                for account in (one for name in grant.rule.resource_names for one in self._accounts_named[name]):
                    if grant.namespace in ("", account.namespace) and (which == BOUND or account not in self._absent):
                        yield account, f"can {words} {account}", (grant,)
        for grant in holder.may(powers.AS_USER):
            for user in self._named(USER, grant):
                yield user, f"can impersonate {user}", (grant,)
        # A group is impersonated only together with a user or an account.
        for _, grants in together(holder.may(powers.AS_GROUP), holder.may(powers.AS_USER, powers.AS_ACCOUNT)):
            if covers(grants[0], [MASTERS]):
                yield ADMIN, f"can impersonate the group {MASTERS}", grants
            else:
                yield from ((group, f"can impersonate {group}", grants) for group in self._named(GROUP, grants[0]))

    def _to_secrets(self, holder: Holder) -> Iterator[Use]:
        """The uses of grants that end in a Secret with a token."""
        for grant in holder.may(powers.SEE_SECRETS):
            if not grant.rule.resource_names:
                yield (SECRETS, grant.namespace), f"can read Secrets {_in(grant.namespace)}", (grant,)
            for namespace, name in self.token_secrets if grant.rule.resource_names else ():
                if grant.namespace in ("", namespace) and covers(grant, [name]):
                    yield (SECRETS, namespace, name), f"can read Secret {namespace}/{name}", (grant,)

    def _new_secrets(self, holder: Holder | Holders) -> Iterator[tuple[str, Use]]:
        """Each namespace in which *holder* can read a new Secret, into which the control plane writes a token."""
        for namespace, grants in together(holder.may(powers.SEE_SECRETS), holder.may(powers.CREATE_SECRETS)):
            if (names := common_names(grants)) is None:
                words = f"can create and read a token Secret of any ServiceAccount {_in(namespace)}"
                yield namespace, ((ACCOUNTS, namespace), words, grants)
            for own, name in product([namespace] if namespace else self._namespaces, sorted(names or ())):
                words = f"can create and read Secret {own}/{name} with the token of any ServiceAccount there"
                if (own, name) not in self.secrets:
                    yield own, ((ACCOUNTS, own), words, grants)
                for delete in holder.may(powers.DELETE_SECRETS) if (own, name) in self.secrets else ():
                    if delete.namespace in ("", own) and covers(delete, [name]):
                        yield own, ((ACCOUNTS, own), words, (*grants, delete))

    def _to_new_accounts(self, holder: Holder | Holders) -> Iterator[Use]:
        """The uses of grants that create an account which a binding names, and get its token."""
        for create in holder.may(powers.CREATE_ACCOUNTS) if self._absent else ():
            uses = (*self._new_pods(holder), *self._revisions(holder), *self._new_secrets(holder))
            ways = [(namespace, "", grants) for namespace, (_, _, grants) in uses]
            for grant in holder.may(*powers.TOKENS.actions):
                ways += [(grant.namespace, name, (grant,)) for name in grant.rule.resource_names or [""]]
            for account, (namespace, name, grants) in product(self._absent, ways):
                is_near = {namespace, create.namespace} <= {"", account.namespace}
                if is_near and name in ("", account.name) and covers(create, [account.name]):
                    yield account, f"can create {account} and get its token", (create, *grants)

    def _to_pods(self, holder: Holder) -> Iterator[Use]:
        """The uses of grants that end in a pod, new or running."""
        for _, (target, words, grants) in self._new_pods(holder):
            yield target, f"{words}{_ANY_ACCOUNT}", grants
        for grant in holder.may(powers.MUTATE):
            yield (NEW_POD, ""), "can rewrite any new pod with a mutating webhook", (grant,)
        for grant in holder.may(*powers.EXEC.actions):
            if not grant.rule.resource_names:
                yield (PODS, grant.namespace), f"can exec into or change any pod {_in(grant.namespace)}", (grant,)
            for name in grant.rule.resource_names:
                for group, pod in self._made.pods(grant.namespace, name):
                    yield group, f"can exec into or change {pod}", (grant,)
        for grant in holder.may(*powers.NODE_PROXY.actions):
            if not grant.rule.resource_names:
                yield (PODS, ""), "can run commands in any pod through nodes/proxy", (grant,)
            for name in grant.rule.resource_names:
                yield (KUBELET, name), f"can run commands in the pods of node {name} through nodes/proxy", (grant,)

    def _to_nodes(self, holder: Holder | Holders) -> Iterator[Use]:
        """The uses of grants that get a new pod past Pod Security."""
        labels, volumes = holder.may(*powers.LABELS.actions), holder.may(*powers.VOLUMES.actions)
        if not (labels or volumes):
            return
        makers = [(own, use[2]) for own, use in chain(self._new_pods(holder), self._revisions(holder))]
        for namespace, pods in (*makers, *(("", (grant,)) for grant in holder.may(powers.MUTATE))):
            for grant in labels:
                names = [namespace or grant.namespace] if namespace or grant.namespace else self._namespaces
                if grant.namespace in ("", names[0]) and covers(grant, names):
                    yield ANY_NODE, "can disable Pod Security in a namespace and create pods there", (grant, *pods)
            for own, grants in together(volumes, holder.may(powers.CREATE_CLAIMS)):
                if not namespace or own in ("", namespace):
                    yield ANY_NODE, "can mount any node's disk in a pod as a PersistentVolume", (*grants, *pods)

    def _new_pods(self, holder: Holder | Holders) -> Iterator[tuple[str, Use]]:
        """Each namespace in which one request of *holder* decides what a new pod is like, with how."""
        for grant in holder.may(*powers.CREATE_PODS.actions):
            yield grant.namespace, ((NEW_POD, grant.namespace), f"can create pods {_in(grant.namespace)}", (grant,))
        for kind, action in powers.CHANGED.items():
            for grant in holder.may(action):
                for key, words in self._made.objects(kind, grant.namespace, grant.rule.resource_names):
                    yield key[1], ((TEMPLATE, key), f"can change the pods of {words}", (grant,))

    def _revisions(self, holder: Holder | Holders) -> Iterator[tuple[str, Use]]:
        """Each namespace in which *holder* can give a StatefulSet a ControllerRevision of its own, with how."""
        creates = holder.may(powers.CREATE_REVISIONS)
        for namespace, grants in together(creates, holder.may(powers.DELETE_REVISIONS)):
            names = common_names(grants)
            for key, words in self._made.objects(REVISION, namespace, sorted(names or ())) if names != set() else ():
                yield key[1], ((TEMPLATE, key), f"can replace {words} and so change its pods", grants)
        for namespace, grants in together(creates, holder.may(powers.NAME_REVISION)):
            for key, words in self._made.objects("StatefulSet", namespace, grants[1].rule.resource_names):
                yield key[1], ((TEMPLATE, key), f"can give {words} a {REVISION} and so change its pods", grants)

    def _named(self, kind: str, grant: Grant) -> Iterable[Subject]:
        """The users or groups with a binding that *grant* holds for."""
        return (one for one in self._subjects if one.kind == kind and covers(grant, [one.name]))

    @cached_property
    def _accounts_named(self) -> Mapping[str, list[Subject]]:
        accounts = defaultdict(list)
        for subject in (subject for subject in self._subjects if subject.kind == ACCOUNT):
            accounts[subject.name].append(subject)
        return accounts


def _cost(step: Step) -> int:
    return STEP_COST * bool(step.sentence) + step.by_placement


def _steps_until(vertex: Vertex, came_by: Mapping[Vertex, tuple[Vertex, Step] | None]) -> list[Step]:
    """The steps of a search from its start to *vertex*; *came_by* has the last one to each, after its source."""
    steps = list[Step]()
    while edge := came_by[vertex]:
        vertex, step = edge
        steps[:0] = step.in_order
    return steps


def _access_places(group: PodGroup, access: HostAccess) -> tuple[Place, ...]:
    """The field that gives *group* its node, and then the volume and the claim that it has that through."""
    field = Place(group.source, (*group.spec_path, *access.path))
    if not access.through:
        return (field,)
    volume = Place(("PersistentVolume", "", access.through.volume))
    return field, volume, Place(("PersistentVolumeClaim", group.namespace, access.through.claim))


def _in(namespace: str) -> str:
    return f"in {namespace or 'all namespaces'}"


def _binding_of(grant: Grant, subject: Subject) -> str:
    """The binding of *grant*, with the group through which it holds for *subject*."""
    is_member = grant.subject.kind == GROUP and grant.subject != subject
    return f"{grant.binding} for {grant.subject.name}" if is_member else str(grant.binding)


def _without(grant: Grant) -> Cut:
    return Cut(0, f"remove {grant.subject} from {grant.binding}", places_of(grant)[-1])
