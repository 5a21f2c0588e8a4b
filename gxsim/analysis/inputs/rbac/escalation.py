"""Find the shortest privilege escalation path from a compromised pod of each workload to cluster-admin.

The graph's vertices are pod groups, subjects and nodes, plus a vertex for each "any X in a namespace", which keeps its
size linear in the input. Its edges come from the permissions in ``privileges``. One backward search from cluster-admin
finds all paths. For a pod that still has none, steps of several requests are tried with all credentials it can obtain.

Not modelled: admission other than Pod Security, sandboxed runtimes, SELinux, network policies towards the API server,
operators, cloud identities and software vulnerabilities.
"""

import heapq
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import chain, product
from typing import NamedTuple

from gxsim.analysis.inputs.rbac import privileges
from gxsim.analysis.inputs.rbac.accounts import known_accounts
from gxsim.analysis.inputs.rbac.add_ons import needs_host_access
from gxsim.analysis.inputs.rbac.authorizer import Grant, Permissions
from gxsim.analysis.inputs.rbac.host_access import HostAccess
from gxsim.analysis.inputs.rbac.named_objects import REVISION, WorkloadObjectIndex
from gxsim.analysis.inputs.rbac.pod_groups import SYSTEM_NAMESPACE, WorkloadPods
from gxsim.analysis.inputs.rbac.privileges import (
    Alternatives,
    CombinedGrants,
    GrantIndex,
    combine_grants,
    common_names,
    covers,
    grant_fields,
    is_cluster_wide,
    is_shipped,
)
from gxsim.analysis.inputs.rbac.self_grants import SelfGrantClosure
from gxsim.kube.apiserver.pod_security import standard_from_labels
from gxsim.loader.source_locations import ObjectField
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.rbac import ACCOUNT, GROUP, MASTERS, USER, Key, RbacSubject, parse_user_name
from gxsim.util.grouping import group_by
from gxsim.util.units import listed

Vertex = Hashable
# the target that the grants reach together, a phrase on how, and the grants
GrantUse = tuple[Vertex, str, tuple[Grant, ...]]
ADMIN, ANY_NODE = "cluster-admin", "any node"
# Vertex tags that pair with a namespace ("" for all): any ServiceAccount, any running pod, a new pod, any token Secret,
# and every permission there.
ACCOUNTS, PODS, NEW_POD, SECRETS, OWNER = "accounts", "pods", "new pod", "secrets", "owner"
BOUND = "bound"  # pairs with a namespace: any ServiceAccount there, even a bound one that does not exist
TEMPLATE = "template"  # pairs with a workload: control of its pod template
_SCOPED = (ACCOUNTS, BOUND, PODS, NEW_POD, SECRETS, OWNER)
NODE, KUBELET, HOST = "node", "kubelet", "host"
# Tags that pair with a set of nodes: any one of them, and the pods that may run on them.
ONE_OF, GUESTS = "one of", "guests"
CONTROLLER_MANAGER = RbacSubject(USER, "system:kube-controller-manager")
_ANY_ACCOUNT = ", with any ServiceAccount there,"
STEP_COST = 1000  # per step, so that dependence on placement (cost 1) only breaks ties
MAX_TRIALS = 40  # candidates tried in the search for the best fix


class EscalationFix(NamedTuple):
    """A fix that removes steps: follow *advice* at *place*.

    Of equally effective fixes, the lowest *rank* is proposed.
    """

    rank: int
    advice: str
    place: ObjectField


class EscalationStep(NamedTuple):
    """An edge to *target*. One without a *sentence* only connects vertices, and is not shown.

    *places* are the fields that allow it, and any of *fixes* removes it. *by_placement* means that it needs a pod on a
    node that gxsim chose. The steps *before* it obtain the credentials of subjects that take it together.
    """

    target: Vertex
    sentence: str = ""
    places: tuple[ObjectField, ...] = ()
    fixes: tuple[EscalationFix, ...] = ()
    by_placement: bool = False
    before: tuple[EscalationStep, ...] = ()

    @property
    def in_order(self) -> tuple[EscalationStep, ...]:
        """The preparatory steps, followed by this one."""
        return *self.before, self._replace(before=())


Edges = Mapping[Vertex, list[tuple[Vertex, EscalationStep]]]


class EscalationPath(NamedTuple):
    """The *steps* from a pod of *group* to cluster-admin."""

    group: WorkloadPods
    steps: tuple[EscalationStep, ...]

    @property
    def by_placement(self) -> bool:
        """Whether any step needs a pod to be on a node that gxsim chose for it."""
        return any(step.by_placement for step in self.steps)

    @property
    def visible_steps(self) -> list[EscalationStep]:
        """The steps that are shown to the user."""
        return [step for step in self.steps if step.sentence]


@dataclass(frozen=True, kw_only=True)
class EscalationGraph:
    """The privilege escalation graph of one *cluster*.

    *control_plane_nodes* are node names. *token_secrets* maps the (namespace, name) of each token Secret to its
    ServiceAccount. With *has_old_tokens*, every ServiceAccount has such a Secret under an unknown name. *secrets* are
    all Secrets in the input. *possible_nodes* has the eligible nodes of pods that do not run yet, and *scheduled_among*
    those of pods that gxsim placed. No fix unbinds a subject for which *has_unknown_users* is true.
    """

    cluster: Cluster
    permissions: Permissions
    groups: Sequence[WorkloadPods]
    control_plane_nodes: Collection[str] = ()
    token_secrets: Mapping[tuple[str, str], RbacSubject]
    has_old_tokens: bool = False
    secrets: Collection[tuple[str, str]] = ()
    has_unknown_users: Callable[[RbacSubject], bool]
    possible_nodes: Mapping[WorkloadPods, frozenset[str]]
    scheduled_among: Mapping[WorkloadPods, frozenset[str]]

    @cached_property
    def paths(self) -> dict[Key, EscalationPath]:
        """The shortest privilege escalation path to cluster-admin, for each workload that has one."""
        first, paths = self._first_steps(), dict[Key, EscalationPath]()
        for group in (group for group in self.groups if group in first):
            steps = [first[group]]
            while steps[-1].target != ADMIN:
                steps.append(first[steps[-1].target])
            path = EscalationPath(group, tuple(dict.fromkeys(part for step in steps for part in step.in_order)))
            known = paths.setdefault(group.workload, path)
            paths[group.workload] = min(known, path, key=lambda candidate: len(candidate.visible_steps))
        return paths

    def find_best_fix(self, workloads: Collection[Key]) -> tuple[EscalationFix, list[Key]] | None:
        """Return the single fix that leaves the most of *workloads* without any path, and those; None if there is none.

        A fix must lie on a workload's shortest path to help it, so the number of those paths is an upper bound.
        """
        paths = [self.paths[key] for key in workloads]
        bounds = Counter(cut for path in paths for cut in {cut for step in path.steps for cut in step.fixes})
        best, helped = None, list[Key]()
        for cut in sorted(bounds, key=lambda cut: (-bounds[cut], cut.rank, cut.advice))[:MAX_TRIALS]:
            if bounds[cut] <= len(helped):
                break
            first = self._first_steps(cut)
            still_escalating = {group.workload for group in self.groups if group in first}
            if len(safe := [key for key in workloads if key not in still_escalating]) > len(helped):
                best, helped = cut, safe
        return (best, helped) if best else None

    def reaching_any_node(self) -> list[WorkloadPods]:
        """List the pod groups that can run a pod with host access on any node."""
        first = self._first_steps(goal=ANY_NODE)
        return [group for group in self.groups if group in first]

    def _first_steps(self, fix: EscalationFix | None = None, goal: Vertex = ADMIN) -> dict[Vertex, EscalationStep]:
        """Map each vertex that has a path to *goal* to its first step, with *fix* applied.

        This includes steps that need the credentials of several subjects.
        """
        first, joint = self._search(fix, goal, {}), defaultdict[Vertex, list[tuple[Vertex, EscalationStep]]](list)
        without_path = set[Vertex]()  # whatever such a start reaches has no path either
        for start in dict.fromkeys(self._start_vertex(group, fix) for group in self.groups if group not in first):
            if start not in without_path:
                steps, reached = self._joint_steps(start, fix)
                without_path.update(() if goal in reached else reached)
                for step in steps if goal in reached else ():
                    joint[step.target].append((start, step))
        return self._search(fix, goal, joint) if joint else first

    def _start_vertex(self, group: WorkloadPods, fix: EscalationFix | None) -> Vertex:
        """Return the target of the only step that *group* has once *fix* is applied, or else the group itself.

        Many groups have only a token, so they can share one search from that ServiceAccount.
        """
        steps = [step for step in self._steps_from.get(group, ()) if fix not in step.fixes]
        return steps[0].target if len(steps) == 1 else group

    def _joint_steps(self, start: Vertex, fix: EscalationFix | None) -> tuple[list[EscalationStep], Collection[Vertex]]:
        """Search forward from *start*.

        Return the steps that need several subjects together, and all vertices reached.
        """
        came_by: dict[Vertex, tuple[Vertex, EscalationStep] | None] = {start: None}
        queue, joint = deque([start]), list[EscalationStep]()
        while queue:
            source = queue.popleft()
            steps = self._steps_from.get(source, ())
            for step in (step for step in steps if step.target not in came_by and fix not in step.fixes):
                came_by[step.target] = source, step
                queue.append(step.target)
            subjects = () if queue else tuple(vertex for vertex in came_by if isinstance(vertex, RbacSubject))
            for target, words, used in self._joint_uses(subjects, fix) if subjects[1:] else ():
                if target not in came_by:
                    before = (earlier for subject in used for earlier in _steps_until(subject, came_by))
                    joint.append(self._step(target, words, used)._replace(before=tuple(dict.fromkeys(before))))
                    came_by[target] = start, joint[-1]
                    queue.append(target)
        return joint, came_by

    def _search(self, fix: EscalationFix | None, goal: Vertex, joint: Edges) -> dict[Vertex, EscalationStep]:
        """Map each vertex to the first step of its shortest path to *goal*, using Dijkstra's algorithm backwards.

        Steps that *fix* removes are skipped. *joint* has extra incoming edges, for steps that need several subjects
        together.
        """
        first, costs = dict[Vertex, EscalationStep](), dict[Vertex, int]({goal: 0})
        queue: list[tuple[int, int, Vertex]] = [(0, 0, goal)]
        pushed = 0
        while queue:
            cost, _, vertex = heapq.heappop(queue)
            edges = chain(self._steps_to.get(vertex, ()), joint.get(vertex, ()))
            for source, step in edges if cost == costs[vertex] else ():
                total = cost + _cost(step) + sum(map(_cost, step.before))
                if total < costs.get(source, total + 1) and fix not in step.fixes:
                    costs[source], first[source], pushed = total, step, pushed + 1
                    heapq.heappush(queue, (total, pushed, source))
        return first

    @cached_property
    def _steps_to(self) -> dict[Vertex, list[tuple[Vertex, EscalationStep]]]:
        """The incoming edges of each vertex, as (source, step)."""
        steps = defaultdict[Vertex, list[tuple[Vertex, EscalationStep]]](list)
        subject_edges = ((subject, step) for subject in self._subjects for step in self._subject_steps(subject))
        for source, step in (*subject_edges, *self._namespace_edges(), *self._pod_edges(), *self._node_edges()):
            steps[step.target].append((source, step))
        return steps

    @cached_property
    def _steps_from(self) -> dict[Vertex, list[EscalationStep]]:
        """The outgoing steps of each vertex."""
        steps = defaultdict[Vertex, list[EscalationStep]](list)
        for source, step in chain.from_iterable(self._steps_to.values()):
            steps[source].append(step)
        return steps

    @cached_property
    def _self_grants(self) -> dict[RbacSubject, SelfGrantClosure]:
        return {subject: SelfGrantClosure(subject, self.permissions) for subject in self._subjects}

    @cached_property
    def _generated_objects(self) -> WorkloadObjectIndex:
        return WorkloadObjectIndex(self.cluster, self.groups)

    @cached_property
    def _subjects(self) -> list[RbacSubject]:
        """The subjects that bindings name, pods use, or the input defines, since a group may bind any of them.

        Those outside kube-system come first, so that paths name the user's own where possible.
        """
        named = (
            parse_user_name(subject.name) if subject.kind == USER else subject for subject in self.permissions.subjects
        )
        used = (group.account for group in self.groups if group.account)
        subjects = {*named, *used, *known_accounts(self.cluster), *self.token_secrets.values()}
        return sorted(subjects, key=lambda subject: (subject.namespace == SYSTEM_NAMESPACE, subject))

    @cached_property
    def _absent_accounts(self) -> Collection[RbacSubject]:
        """The ServiceAccounts that bindings or pods name, but that a snapshot shows not to exist."""
        cluster, accounts = self.cluster, (subject for subject in self._subjects if subject.kind == ACCOUNT)
        fully_listed = (account for account in accounts if (ACCOUNT, account.namespace) in cluster.whole_lists)
        return dict.fromkeys(
            account for account in fully_listed if (account.namespace, account.name) not in cluster.accounts
        )

    @cached_property
    def _namespaces(self) -> list[str]:
        names = {*self.cluster.namespaces, *(subject.namespace for subject in self._subjects), SYSTEM_NAMESPACE}
        return sorted(names - {""})

    def _enforces_pod_security(self, namespace: str) -> bool:
        """Return True if *namespace* enforces a Pod Security level, which rejects pods with host access."""
        return standard_from_labels(self.cluster.namespaces.get(namespace, {})).rank > 0

    def _namespace_edges(self) -> Iterator[tuple[Vertex, EscalationStep]]:
        """Yield (source, step) for the edges from namespace-wide capabilities and from token Secrets."""
        for namespace in self._namespaces:
            yield from (((kind, ""), EscalationStep((kind, namespace))) for kind in _SCOPED)
            yield (NEW_POD, namespace), EscalationStep((ACCOUNTS, namespace))
            yield (OWNER, namespace), EscalationStep((BOUND, namespace))
            place = ObjectField(("Namespace", "", namespace))
            if self._enforces_pod_security(namespace):
                sentence = f"this allows disabling Pod Security in {namespace} and running a privileged pod on any node"
                yield (OWNER, namespace), EscalationStep(ANY_NODE, sentence, (place,))
            else:
                sentence = f"{namespace} enforces no Pod Security, so a privileged pod can run on any node"
                cut = EscalationFix(1, f"enforce Pod Security baseline in namespace {namespace}", place)
                cuts = () if namespace == SYSTEM_NAMESPACE else (cut,)
                yield (NEW_POD, namespace), EscalationStep(ANY_NODE, sentence, (place,), cuts)
                yield (OWNER, namespace), EscalationStep(ANY_NODE, sentence, (place,))
            if self.has_old_tokens:
                sentence = "before 1.24, every ServiceAccount has a token Secret"
                yield (SECRETS, namespace), EscalationStep((ACCOUNTS, namespace), sentence)
        for account in (subject for subject in self._subjects if subject.kind == ACCOUNT):
            yield (BOUND, account.namespace), EscalationStep(account)
            if account not in self._absent_accounts:
                yield (ACCOUNTS, account.namespace), EscalationStep(account)
        for (namespace, name), account in self.token_secrets.items():
            sentence = f"Secret {namespace}/{name} has the token of {account}"
            place = ObjectField(("Secret", namespace, name))
            cut = EscalationFix(
                1, f"give the clients of Secret {namespace}/{name} short-lived tokens, then delete it", place
            )
            yield (SECRETS, namespace), EscalationStep((SECRETS, namespace, name))
            yield (SECRETS, namespace, name), EscalationStep(account, sentence, (place,), (cut,))

    def _pod_edges(self) -> Iterator[tuple[Vertex, EscalationStep]]:
        """Yield (source, step) for the edges to pods, and from pods to their tokens, Secrets and nodes."""
        for key in self._generated_objects.workloads:
            yield (TEMPLATE, key), EscalationStep((NEW_POD, key[1]), places=(ObjectField(key),))
        for group in self.groups:
            subject, is_user_workload = f"{group.workload[0]} {group.name}", not group.is_shipped
            if group.pods or not self.cluster.nodes or self.possible_nodes.get(group):
                yield (PODS, group.namespace), EscalationStep(group)
            if group.has_token:
                places = group.token_places
                cut = EscalationFix(3, f"stop mounting the ServiceAccount token in {subject}", places[0])
                sentence = f"{subject} mounts the token of {group.account}"
                yield group, EscalationStep(group.account, sentence, places, (cut,) if is_user_workload else ())
            for name in sorted(name for name in group.secrets if (group.namespace, name) in self.token_secrets):
                sentence = f"{subject} uses Secret {group.namespace}/{name}"
                place = ObjectField(group.source, group.spec_path)
                yield group, EscalationStep((SECRETS, group.namespace, name), sentence, (place,))
            if group.access and (
                group.pods or group.access.through or not self._enforces_pod_security(group.namespace)
            ):
                places = _access_places(group, group.access)
                cut = EscalationFix(2, f"remove host access from {subject}", places[0])
                sentence = f"in {subject}, {group.access.how}"
                is_optional = is_user_workload and not needs_host_access(group)
                yield group, EscalationStep((HOST, group), sentence, places, (cut,) if is_optional else ())
            if nodes := self.possible_nodes.get(group):
                sentence = f"the selectors and tolerations of {subject} allow its pods on that node"
                yield (GUESTS, nodes), EscalationStep(group, sentence, (ObjectField(group.source),))
                yield (HOST, group), EscalationStep((ONE_OF, nodes))
            among = self.scheduled_among.get(group, frozenset())
            for node, is_real in group.nodes.items():
                is_chosen = not is_real and group.workload[0] != "DaemonSet" and among != {node}
                sentence = f"node {node} runs {subject}"
                yield (KUBELET, node), EscalationStep(group, sentence, (ObjectField(group.source),), (), is_chosen)
                if group.access:
                    is_always_on_control_plane = node in among and all(
                        name in self.control_plane_nodes for name in among
                    )
                    by_placement = is_chosen and not is_always_on_control_plane
                    yield (HOST, group), EscalationStep((NODE, node), by_placement=by_placement)

    def _node_edges(self) -> Iterator[tuple[Vertex, EscalationStep]]:
        """Yield (source, step) for the edges from nodes to their pods and to cluster-admin."""
        yield ANY_NODE, EscalationStep((PODS, ""))
        for nodes in dict.fromkeys(self.possible_nodes.values()):
            for name in sorted(nodes):
                place = ObjectField(("Node", "", name))
                sentence = f"its pods can be scheduled on node {name}"
                yield (ONE_OF, nodes), EscalationStep((NODE, name), sentence, (place,))
                yield (KUBELET, name), EscalationStep((GUESTS, nodes))
        for name in (node.name for node in self.cluster.nodes):
            yield (NODE, name), EscalationStep((KUBELET, name))
            if name in self.control_plane_nodes:
                yield ANY_NODE, EscalationStep((NODE, name))
                sentence = f"node {name} is a control-plane node and holds its credentials"
                yield (NODE, name), EscalationStep(ADMIN, sentence, (ObjectField(("Node", "", name)),))

    def _subject_steps(self, subject: RbacSubject) -> Iterator[EscalationStep]:
        """Yield the steps that *subject* can take with its own grants, without those that no search can need."""
        closure, alternatives = self._self_grants[subject], Alternatives()
        for uses in (self._to_roles, self._to_identities, self._to_secrets, self._to_pods, self._multi_request_uses):
            for target, words, used in uses(closure.holder):
                if alternatives.add(target, closure.find_sources(*used)):
                    yield self._step(target, words, {subject: used})

    def _joint_uses(
        self, subjects: Iterable[RbacSubject], fix: EscalationFix | None
    ) -> Iterator[tuple[Vertex, str, Mapping[RbacSubject, Sequence[Grant]]]]:
        """Yield (target, description, grants by subject) for each step that needs the grants of several of *subjects*.

        Grants that *fix* removes are left out.
        """
        holders = {subject: self._self_grants[subject].holder for subject in subjects if subject in self._self_grants}
        owners = {id(grant): subject for subject, holder in holders.items() for grant in holder.grants}

        def is_kept(grant: Grant) -> bool:
            _, needed = self._self_grants[owners[id(grant)]].trace([grant])
            return fix is None or all(
                is_shipped(source_grant) or _unbind_fix(source_grant) != fix for source_grant in needed
            )

        for target, words, grants in self._multi_request_uses(CombinedGrants(holders.values(), is_kept)):
            used = group_by(grants, lambda grant: owners[id(grant)])
            if len(used) > 1:
                yield target, words, used

    def _step(self, target: Vertex, words: str, used: Mapping[RbacSubject, Sequence[Grant]]) -> EscalationStep:
        """Build the escalation step that leads to *target*, with its explanation, source fields and fixes.

        *used* maps each subject involved to the grants that it uses. *words* is the predicate of the explanation, such
        as ``can read Secrets in shop``.
        """
        origins = {
            subject: self._self_grants[subject].trace(subject_grants) for subject, subject_grants in used.items()
        }
        first = [text for texts, _ in origins.values() for text in texts]
        pairs = [(grant, subject) for subject, (_, grants) in origins.items() for grant in grants]
        bindings = listed([*dict.fromkeys(_describe_binding(*pair) for pair in pairs)])
        places = tuple(place for grant, _ in pairs for place in grant_fields(grant))
        own_grants = (grant for grant, _ in pairs if not is_shipped(grant))
        cuts = tuple(_unbind_fix(grant) for grant in own_grants if not self.has_unknown_users(grant.subject))
        who = listed([*map(str, used)])
        if len(used) > 1:
            who += " together"
        if first:
            return EscalationStep(
                target, f"{who} {listed(first)} through {bindings}, and then {words.rstrip(',')}", places, cuts
            )
        return EscalationStep(target, f"{who} {words} through {bindings}", places, cuts)

    def _multi_request_uses(self, holder: GrantIndex | CombinedGrants) -> Iterator[GrantUse]:
        """Yield (target, description, grants) for each step that takes several API requests.

        The requests need not be made as the same subject.
        """
        for approval, request in product(holder.approvals(), holder.allowing(privileges.REQUEST_CERTIFICATES)):
            words = f"can issue itself a certificate as {CONTROLLER_MANAGER.name}"
            yield CONTROLLER_MANAGER, words, (*approval, request)  # admission rejects requests for system:masters
        yield from (use for _, use in self._new_secrets(holder))
        for _, (target, words, grants) in self._revisions(holder):
            yield target, f"{words}{_ANY_ACCOUNT}", grants
        yield from self._to_new_accounts(holder)
        yield from self._to_nodes(holder)

    def _to_roles(self, holder: GrantIndex) -> Iterator[GrantUse]:
        """Yield (target, description, grants) for gaining every permission in the cluster or in a namespace."""
        for grant in holder.allowing(*privileges.EVERYTHING.actions):
            if is_cluster_wide(grant):
                yield ADMIN, "is cluster-admin", (grant,)
            else:
                yield (OWNER, grant.namespace), f"can do everything {_scope_phrase(grant.namespace)}", (grant,)

    def _to_identities(self, holder: GrantIndex) -> Iterator[GrantUse]:
        """Yield (target, description, grants) for impersonating another subject or creating its token."""
        ways = (
            (privileges.AS_ACCOUNT, BOUND, "impersonate"),
            (privileges.TOKENS.actions[0], ACCOUNTS, "create tokens of"),
        )
        for action, which, words in ways:
            for grant in holder.allowing(action):
                if not grant.rule.resource_names:
                    scope = _scope_phrase(grant.namespace)
                    yield (which, grant.namespace), f"can {words} any ServiceAccount {scope}", (grant,)
                for account in (
                    candidate for name in grant.rule.resource_names for candidate in self._accounts_named[name]
                ):
                    if grant.namespace in ("", account.namespace) and (
                        which == BOUND or account not in self._absent_accounts
                    ):
                        yield account, f"can {words} {account}", (grant,)
        for grant in holder.allowing(privileges.AS_USER):
            for user in self._covered_subjects(USER, grant):
                yield user, f"can impersonate {user}", (grant,)
        # A group can be impersonated only together with a user or a ServiceAccount.
        for _, grants in combine_grants(
            holder.allowing(privileges.AS_GROUP), holder.allowing(privileges.AS_USER, privileges.AS_ACCOUNT)
        ):
            if covers(grants[0], [MASTERS]):
                yield ADMIN, f"can impersonate the group {MASTERS}", grants
            else:
                yield from (
                    (group, f"can impersonate {group}", grants) for group in self._covered_subjects(GROUP, grants[0])
                )

    def _to_secrets(self, holder: GrantIndex) -> Iterator[GrantUse]:
        """Yield (target, description, grants) for reading a token Secret."""
        for grant in holder.allowing(privileges.SEE_SECRETS):
            if not grant.rule.resource_names:
                yield (SECRETS, grant.namespace), f"can read Secrets {_scope_phrase(grant.namespace)}", (grant,)
            for namespace, name in self.token_secrets if grant.rule.resource_names else ():
                if grant.namespace in ("", namespace) and covers(grant, [name]):
                    yield (SECRETS, namespace, name), f"can read Secret {namespace}/{name}", (grant,)

    def _new_secrets(self, holder: GrantIndex | CombinedGrants) -> Iterator[tuple[str, GrantUse]]:
        """Yield the ways to create and read a Secret into which the control plane writes a token.

        Each is (namespace, (target, description, grants)).
        """
        for namespace, grants in combine_grants(
            holder.allowing(privileges.SEE_SECRETS), holder.allowing(privileges.CREATE_SECRETS)
        ):
            if (names := common_names(grants)) is None:
                words = f"can create and read a token Secret of any ServiceAccount {_scope_phrase(namespace)}"
                yield namespace, ((ACCOUNTS, namespace), words, grants)
            for secret_namespace, name in product([namespace] if namespace else self._namespaces, sorted(names or ())):
                words = (
                    f"can create and read Secret {secret_namespace}/{name} with the token of any ServiceAccount there"
                )
                if (secret_namespace, name) not in self.secrets:
                    yield secret_namespace, ((ACCOUNTS, secret_namespace), words, grants)
                for delete in (
                    holder.allowing(privileges.DELETE_SECRETS) if (secret_namespace, name) in self.secrets else ()
                ):
                    if delete.namespace in ("", secret_namespace) and covers(delete, [name]):
                        yield secret_namespace, ((ACCOUNTS, secret_namespace), words, (*grants, delete))

    def _to_new_accounts(self, holder: GrantIndex | CombinedGrants) -> Iterator[GrantUse]:
        """Yield (target, description, grants) for creating an already bound ServiceAccount and getting its token."""
        for create in holder.allowing(privileges.CREATE_ACCOUNTS) if self._absent_accounts else ():
            uses = (*self._new_pods(holder), *self._revisions(holder), *self._new_secrets(holder))
            ways = [(namespace, "", grants) for namespace, (_, _, grants) in uses]
            for grant in holder.allowing(*privileges.TOKENS.actions):
                ways += [(grant.namespace, name, (grant,)) for name in grant.rule.resource_names or [""]]
            for account, (namespace, name, grants) in product(self._absent_accounts, ways):
                is_in_scope = {namespace, create.namespace} <= {"", account.namespace}
                if is_in_scope and name in ("", account.name) and covers(create, [account.name]):
                    yield account, f"can create {account} and get its token", (create, *grants)

    def _to_pods(self, holder: GrantIndex) -> Iterator[GrantUse]:
        """Yield (target, description, grants) for gaining control of a new or running pod."""
        for _, (target, words, grants) in self._new_pods(holder):
            yield target, f"{words}{_ANY_ACCOUNT}", grants
        for grant in holder.allowing(privileges.MUTATE):
            yield (NEW_POD, ""), "can rewrite any new pod with a mutating webhook", (grant,)
        for grant in holder.allowing(*privileges.EXEC.actions):
            if not grant.rule.resource_names:
                words = f"can exec into or change any pod {_scope_phrase(grant.namespace)}"
                yield (PODS, grant.namespace), words, (grant,)
            for name in grant.rule.resource_names:
                for group, pod in self._generated_objects.pods(grant.namespace, name):
                    yield group, f"can exec into or change {pod}", (grant,)
        for grant in holder.allowing(*privileges.NODE_PROXY.actions):
            if not grant.rule.resource_names:
                yield (PODS, ""), "can run commands in any pod through nodes/proxy", (grant,)
            for name in grant.rule.resource_names:
                yield (KUBELET, name), f"can run commands in the pods of node {name} through nodes/proxy", (grant,)

    def _to_nodes(self, holder: GrantIndex | CombinedGrants) -> Iterator[GrantUse]:
        """Yield (target, description, grants) for getting a new pod with host access past Pod Security."""
        labels, volumes = holder.allowing(*privileges.LABELS.actions), holder.allowing(*privileges.VOLUMES.actions)
        if not (labels or volumes):
            return
        disk_mounts = combine_grants(volumes, holder.allowing(privileges.CREATE_PVCS))
        pod_creators = [
            (pod_namespace, use[2]) for pod_namespace, use in chain(self._new_pods(holder), self._revisions(holder))
        ]
        for namespace, pods in (*pod_creators, *(("", (grant,)) for grant in holder.allowing(privileges.MUTATE))):
            for grant in labels:
                names = [namespace or grant.namespace] if namespace or grant.namespace else self._namespaces
                if grant.namespace in ("", names[0]) and covers(grant, names):
                    yield ANY_NODE, "can disable Pod Security in a namespace and create pods there", (grant, *pods)
            for pvc_namespace, grants in disk_mounts:
                if not namespace or pvc_namespace in ("", namespace):
                    yield ANY_NODE, "can mount any node's disk in a pod as a PersistentVolume", (*grants, *pods)

    def _new_pods(self, holder: GrantIndex | CombinedGrants) -> Iterator[tuple[str, GrantUse]]:
        """Yield (namespace, (target, description, grants)) for each way to control a new pod's spec with one API call.

        These are creating pods and updating a workload's pod template.
        """
        for grant in holder.allowing(*privileges.CREATE_PODS.actions):
            words = f"can create pods {_scope_phrase(grant.namespace)}"
            yield grant.namespace, ((NEW_POD, grant.namespace), words, (grant,))
        for kind, action in privileges.UPDATE_WORKLOAD.items():
            for grant in holder.allowing(action):
                for key, words in self._generated_objects.objects(kind, grant.namespace, grant.rule.resource_names):
                    yield key[1], ((TEMPLATE, key), f"can change the pods of {words}", (grant,))

    def _revisions(self, holder: GrantIndex | CombinedGrants) -> Iterator[tuple[str, GrantUse]]:
        """Yield the ways to make a StatefulSet use a forged ControllerRevision.

        Each is (namespace, (target, description, grants)).
        """
        creates = holder.allowing(privileges.CREATE_REVISIONS)
        for namespace, grants in combine_grants(creates, holder.allowing(privileges.DELETE_REVISIONS)):
            names = common_names(grants)
            for key, words in (
                self._generated_objects.objects(REVISION, namespace, sorted(names or ())) if names != set() else ()
            ):
                yield key[1], ((TEMPLATE, key), f"can replace {words} and so change its pods", grants)
        for namespace, grants in combine_grants(creates, holder.allowing(privileges.NAME_REVISION)):
            for key, words in self._generated_objects.objects("StatefulSet", namespace, grants[1].rule.resource_names):
                yield key[1], ((TEMPLATE, key), f"can give {words} a {REVISION} and so change its pods", grants)

    def _covered_subjects(self, kind: str, grant: Grant) -> Iterable[RbacSubject]:
        """Yield the known users or groups, depending on *kind*, that the resourceNames of *grant* cover."""
        return (subject for subject in self._subjects if subject.kind == kind and covers(grant, [subject.name]))

    @cached_property
    def _accounts_named(self) -> Mapping[str, list[RbacSubject]]:
        """The ServiceAccounts of all namespaces, by name."""
        accounts = (subject for subject in self._subjects if subject.kind == ACCOUNT)
        return group_by(accounts, lambda account: account.name)


def _cost(step: EscalationStep) -> int:
    """Return the length of *step* in the shortest-path search.

    Hidden steps are free, and relying on placement adds 1.
    """
    return STEP_COST * bool(step.sentence) + step.by_placement


def _steps_until(
    vertex: Vertex, came_by: Mapping[Vertex, tuple[Vertex, EscalationStep] | None]
) -> list[EscalationStep]:
    """Reconstruct the steps from the start of a search to *vertex*. *came_by* maps each vertex to (source, step)."""
    steps = list[EscalationStep]()
    while edge := came_by[vertex]:
        vertex, step = edge
        steps[:0] = step.in_order
    return steps


def _access_places(group: WorkloadPods, access: HostAccess) -> tuple[ObjectField, ...]:
    """Return the field that gives *group* host access, followed by the PV and PVC if it goes through them."""
    field = ObjectField(group.source, (*group.spec_path, *access.path))
    if not access.through:
        return (field,)
    volume = ObjectField(("PersistentVolume", "", access.through.volume))
    return field, volume, ObjectField(("PersistentVolumeClaim", group.namespace, access.through.claim))


def _scope_phrase(namespace: str) -> str:
    return f"in {namespace or 'all namespaces'}"


def _describe_binding(grant: Grant, subject: RbacSubject) -> str:
    """Describe the binding of *grant*, and the group through which it applies to *subject*, if any."""
    is_member = grant.subject.kind == GROUP and grant.subject != subject
    return f"{grant.binding} for {grant.subject.name}" if is_member else str(grant.binding)


def _unbind_fix(grant: Grant) -> EscalationFix:
    """Return the fix that removes the subject of *grant* from its binding."""
    advice = f"remove {grant.subject} from {grant.binding}"
    if grant.subject.kind == ACCOUNT:  # A controller stops working without its permissions.
        advice += ", after binding a narrower role with what it needs"
    return EscalationFix(0, advice, grant_fields(grant)[-1])
