"""The checks of ``try_fix`` on a changed cluster: do its pods run, and does any other failure get worse?"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import cached_property, partial
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Effort, Fix
from gxsim.analysis.base.runs.failures import fail_nodes
from gxsim.analysis.failures.outage.comparison import Exemption, SweepImpacts, Tolerance, compare_sweeps
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.applications import Applications
from gxsim.analysis.fit.placement.increments import find_pod_creators
from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas, find_required_quotas, join_quotas
from gxsim.analysis.fit.placement.rollout_bounds import find_rollout_bounds
from gxsim.analysis.fixes.advice.question import ChangedCluster, Question, TrialReply
from gxsim.analysis.fixes.advice.trial import ANY_KIND, Trial
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.remediation.causes import Unavailability
from gxsim.analysis.fixes.remediation.fixes import Objection, ObjectionCode, list_copied_nodes, list_new_nodes
from gxsim.analysis.inputs.edit import Documents
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.analysis.inputs.input_summary import rejected_pods_table
from gxsim.analysis.inputs.rollout_notes import STALLED
from gxsim.kube.state import NO_OWNER, PENDING, pod_top_owner
from gxsim.loader.objects.objects import WORKLOADS
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.catalogue.reservations import is_placeholder
from gxsim.model.k8s.names import namespace_in, split_key
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
lazy from gxsim.analysis.fixes.advice.plan_nodes import (
    SHORTAGES,
    find_nodes_against_preemption,
    find_nodes_for_failures,
    find_nodes_for_pods,
    find_relief_nodes,
    list_crowded_nodes,
)

TRIAL_NOISE = Tolerance(share=0.1)  # the recovery from a long outage varies by more than the usual noise
# A drain that is no longer blocked waits for more evictions, and so do the pods that wait for the reboot of its node.
UNBLOCKED_NOISE = Tolerance(share=1.0)
EXEMPTIONS = (
    Exemption.UNNOTICED,
    Exemption.ROUTE,
    Exemption.HIDDEN_BY_OUTAGE,
    Exemption.CHANGED_PODS,
    Exemption.ADMITTED_USERS,
)
CLAIM_RESOURCES = ("persistentvolumeclaims", "requests.storage")  # of a quota, also behind the name of a StorageClass
MAX_RECEIVERS = 4  # nodes with new pods whose failure is rescheduled, besides the fullest


class BothStores(NamedTuple):
    """The cluster of *revision*, just before old stores in the *namespaces* are deleted."""

    revision: Revision
    namespaces: Collection[str]

    def find_required_quotas(self) -> RequiredQuotas:
        """Return the limits that admit both stores, and then still any one rollout or run of a CronJob."""
        state, model, extra_pods = self.revision.placed.state, self.revision.case.model, []
        creators = find_pod_creators(state)
        for row, owner in enumerate(state.owners):
            if owner.parent == NO_OWNER and not owner.deleted and owner.namespace in self.namespaces:
                surge, _ = find_rollout_bounds(owner.workload, owner.replicas, model)
                if pods := 1 if owner.kind == "CronJob" else surge:
                    extra_pods.append((int(creators[row]), pods))
        return find_required_quotas(state, extra_pods)


class Setback(NamedTuple):
    """A failed check. *workloads* are the keys of those that are to blame, if it shows any.

    *find_nodes* names the nodes whose copies would remove the *objection*, and *quotas* are the limits that would.
    """

    objection: Objection
    workloads: frozenset[str] = frozenset()
    find_nodes: Callable[[], Sequence[str]] = tuple
    quotas: RequiredQuotas = frozendict()
    quotas_by_candidate: Mapping[Fix, RequiredQuotas] = frozendict()


class ClusterBefore:
    """The cluster of *question* without any fix, with all that its trials share."""

    def __init__(self, question: Question):
        self._question, self.reply = question, question.reply

    @cached_property
    def trial(self) -> Trial:
        question = self._question
        return Trial(question.case, (), question.start or question.first.start, origin=question.first)

    @cached_property
    def sweep(self) -> FailureSweep:
        return self._question.sweep or FailureSweep(self.trial.start)

    @cached_property
    def applications(self) -> Applications:
        return Applications(self.sweep.classifier)

    @property
    def down_now(self) -> set[str]:
        return self.sweep.down_now if self._question.case.cluster.nodes else set()

    @cached_property
    def required_quotas(self) -> RequiredQuotas:
        return find_required_quotas(self.trial.start.state)


class ClusterChecks:
    """Compares the cluster *before* with the one that *candidates* have *changed*."""

    def __init__(self, before: ClusterBefore, changed: ChangedCluster, candidates: Sequence[Fix]):
        self._before, self._changed, self._candidates = before, changed, candidates
        self.old = before.trial
        new_nodes = list_new_nodes(list_copied_nodes(changed.changes))
        self.new = Trial(self.old.case, new_nodes, changed.start, origin=self.old.origin)
        self._workloads = frozenset[str]().union(*(candidate.workloads for candidate in candidates))

    def check_pods(self) -> Setback | None:
        """Check that all pods run, and that the other workloads still find nodes after a failure. Nothing is run."""
        checks = [self._check_ready, self._check_broken_pods, self._check_preemption, self._check_spread]
        if not has_assumed_nodes(self.old.case.cluster):
            checks += self._check_replacements, self._check_headroom
        last = self._changed.revision
        revisions = last.since(self.old.origin) or last.since(last.origin) or ()
        # A migration needs most while the old pods still run, so the quota and nodes for that usually suffice.
        setback = self.check_room(list(filter(None, map(find_both_stores, revisions))))
        return setback or next(filter(None, (check() for check in checks)), None)

    def check_room(self, migrations: Sequence[BothStores]) -> Setback | None:
        """Check that the quotas admit all pods, and that both stores of the *migrations* run side by side."""
        return self._check_quotas(migrations) or self._check_both_stores(migrations)

    def _check_quotas(self, migrations: Sequence[BothStores]) -> Setback | None:
        required, before = find_required_quotas(self.new.start.state), self._before.required_quotas
        for installed in migrations:
            required = join_quotas(required, installed.find_required_quotas())
        if short := {quota: limits for quota, limits in required.items() if limits != before.get(quota)}:
            shares: dict[Fix, RequiredQuotas] = {}
            for candidate in self._candidates:
                # If it would fit without them, it is the new stores that need more.
                if not migrations or candidate.effort is Effort.MIGRATION or not self._fits_present_quotas(candidate):
                    shares[candidate] = self._select_limits(short, candidate)
            return Setback(Objection(ObjectionCode.QUOTA_FULL), quotas=short, quotas_by_candidate=shares)
        return None

    def _select_limits(self, quotas: RequiredQuotas, candidate: Fix) -> RequiredQuotas:
        """Return the limits among *quotas* that the new pods of *candidate* count against."""
        state, namespaces = self.old.start.state, set(map(namespace_in, candidate.workloads))
        pods = (pod for target in _as_targets(candidate.workloads) for pod in self.old.list_pods(target))
        adds_claims = candidate.effort is Effort.MIGRATION or any(state.template_of(pod).claims for pod in pods)
        selected = {}
        for quota, limits in quotas.items():
            used = {name: limit for name, limit in limits.items() if adds_claims or not name.endswith(CLAIM_RESOURCES)}
            if used and namespace_in(quota) in namespaces:
                selected[quota] = used
        return selected

    def _fits_present_quotas(self, candidate: Fix) -> bool:
        """Return True if the quotas surely admit the replicas that *candidate* adds, and its surge pods."""
        state, owners, added = self.old.start.state, list[int](), 0
        for target in _as_targets(candidate.workloads):
            old_pods, new_pods = self.old.list_pods(target), self.new.list_pods(target)
            if not (old_pods and new_pods) or state.template_of(old_pods[0]).claims:
                return False
            changed = self.new.start.state
            owners.append(pod_top_owner(state, old_pods[0]))
            added += 1 + max(0, changed.owners[pod_top_owner(changed, new_pods[0])].replicas - len(old_pods))
        return find_required_quotas(state, [(owner, added) for owner in owners]) == self._before.required_quotas

    def _check_ready(self) -> Setback | None:
        unready = set(_count_unready(self.new) - _count_unready(self.old))
        unready |= _find_stalled(self.new) - _find_stalled(self.old)
        if unready or _count_rejected(self.new) > _count_rejected(self.old):
            find_nodes = partial(find_nodes_for_pods, self.new, _as_targets(unready))
            return Setback(Objection(ObjectionCode.NOT_READY), frozenset(unready), find_nodes)
        return None

    def _check_both_stores(self, migrations: Sequence[BothStores]) -> Setback | None:
        """Check that the pods of each new store run before the old ones are deleted."""
        for installed in migrations:
            trial = Trial(self.old.case, self.new.fixes, installed.revision.start, origin=self.old.origin)
            if unready := set(_count_unready(trial) - _count_unready(self.old)):
                find_nodes = partial(find_nodes_for_pods, trial, _as_targets(unready))
                return Setback(Objection(ObjectionCode.NOT_READY), frozenset(unready), find_nodes)
        return None

    def _check_broken_pods(self) -> Setback | None:
        """Check that no spread rule gets credit for replacing broken pods. New pods are assumed to work."""
        state = self.old.start.state
        for target in self._spread:
            pods = [pod for pod in self.old.list_pods(target) if state.pod_node[pod] != PENDING]
            if any(state.nodes[state.pod_node[pod]].ready and not state.pod_ready[pod] for pod in pods):
                return Setback(Objection(ObjectionCode.HIDES_BROKEN_PODS), frozenset([target.key]))
        return None

    def _check_replacements(self) -> Setback | None:
        """Check that a spread rule keeps no replacement pod Pending that finds a node without it."""
        for target in self._spread:
            if len(self.new.list_pods(target)) > len(self.old.list_pods(target)):
                continue  # an added pod may stay Pending
            node = self.new.find_unreplaced_node(target)
            # The new nodes may end a shortage of today, which then does not excuse the rule.
            if node and not all(trial.find_unreplaced_node(target) for trial in (self.old, self._with_nodes_only)):
                failure = Unavailability((self.new.start.state.node_index[node],))
                find_nodes = partial(find_nodes_for_failures, self.new, [failure])
                return Setback(Objection(ObjectionCode.BLOCKS_REPLACEMENT, node), frozenset([target.key]), find_nodes)
        return None

    @cached_property
    def _with_nodes_only(self) -> Trial:
        """The cluster with the new nodes, and no other change."""
        return Trial(self.old.case, self.new.fixes, origin=self.old.origin) if self.new.fixes else self.old

    @cached_property
    def _spread(self) -> list[ObjectTarget]:
        """The workloads that get a spread rule."""
        return _as_targets({key for item in self._candidates if item.terms.spreads_pods for key in item.workloads})

    def _check_preemption(self) -> Setback | None:
        revision = self._changed.revision
        steps = revision.since(self.old.origin) or [revision]
        victims = {str(row.workload.ref) for step in steps for row in step.rolled_out.preempted}
        victims &= set(self.new.list_displaced(self.old)) - self._workloads - _find_placeholders(self.old)
        if not victims:
            return None
        scaled = [target for target in _as_targets(self._workloads) if self.old.list_pods(target)]
        find_nodes = partial(find_nodes_against_preemption, self.new, self.old, scaled)
        return Setback(Objection(ObjectionCode.PREEMPTS, min(victims)), find_nodes=find_nodes)

    def _check_spread(self) -> Setback | None:
        """Check that pods which are meant to back each other up have more than one node."""
        confined = list(filter(self.new.shares_one_node, self._spread))
        if not confined:
            return None
        find_nodes = partial(find_nodes_for_pods, self.new, confined)
        objection = Objection(ObjectionCode.MOVES_RISK, "another node")
        return Setback(objection, frozenset(target.key for target in confined), find_nodes)

    def _check_headroom(self) -> Setback | None:
        """Check that no failure of a node leaves more pods Pending. Spare pods of the changed workloads may."""
        if self.new.placement == self.old.placement:
            return None
        fullest = [node for node in self.old.costliest_nodes if node in self.new.start.state.node_index]
        nodes = dict.fromkeys((*fullest, *self._receivers[:MAX_RECEIVERS]))
        lost = {node: count for node in nodes if (count := self._count_newly_pending(node)) > 0}
        if not lost:
            return None
        worst_first = sorted(lost, key=lambda node: -lost[node])
        failures = [Unavailability((self.new.start.state.node_index[node],)) for node in worst_first]
        spare = {key for key in self._moved if not any(self._is_newly_stranded(key, node) for node in lost)}
        find_nodes = partial(find_nodes_for_failures, self.new, failures, spare)
        return Setback(Objection(ObjectionCode.USES_HEADROOM, worst_first[0]), find_nodes=find_nodes)

    def _count_newly_pending(self, node: str) -> int:
        pending = self.new.find_pending(node)
        stranded = sum(self._is_newly_stranded(key, node) for key in self._moved.intersection(pending))
        others = sum(count for key, count in pending.items() if key not in self._moved)
        if others and node in self.old.start.state.node_index:
            others -= sum(count for key, count in self.old.find_pending(node).items() if key not in self._moved)
        return stranded + max(others, 0)

    def _is_newly_stranded(self, key: str, node: str) -> bool:
        """Return True if the failure of *node* leaves the workload *key* no pod, and none did before the change."""
        [target] = _as_targets([key])
        if not 0 < len(self.new.list_pods(target)) <= self.new.find_pending(node)[key]:
            return False
        hosts = [host for (other, host) in self.old.placement if other == key]
        placed = sum(self.old.placement[key, host] for host in hosts)  # a Pending pod was no spare
        return bool(hosts) and all(self.old.find_pending(host)[key] < placed for host in hosts)

    def list_nodes_to_fail(self) -> Iterator[str]:
        """Yield the nodes whose failure is most likely to get worse: those with new pods, and then the fullest."""
        if self.new.placement != self.old.placement and not has_assumed_nodes(self.old.case.cluster):
            present = self.old.start.state.node_index.keys() & self.new.start.state.node_index.keys()
            yield from (
                node for node in dict.fromkeys((*self._receivers, *self.old.costliest_nodes)) if node in present
            )

    def check_failure(self, node: str, reply: TrialReply) -> Setback | None:
        """Check that the failure of *node* is no worse with the changes, with which the question has this *reply*."""
        old, new = _fail(node, self._before.sweep, self._before.reply), _fail(node, self._changed.sweep, reply)
        if old.lacks_room:  # which pods then lose is random, and ``_check_headroom`` has counted them
            return None
        if objection := self.compare_impacts(old.impacts, new.impacts):
            find_nodes = partial(find_nodes_for_failures, self.new, [Unavailability(new.failure.nodes)], self._moved)
            if any(impact.effect in SHORTAGES for impact in new.impacts):
                crowded = list_crowded_nodes(new.impacts) - list_crowded_nodes(old.impacts)
                find_nodes = partial(find_relief_nodes, self.new, self._workloads, crowded)
            text = f"it is worse for {objection.object} if {node} fails"
            return Setback(Objection(ObjectionCode.HARMFUL, text), find_nodes=find_nodes)
        return None

    def compare_impacts(self, before: Sequence[Impact], after: Sequence[Impact]) -> Objection | None:
        """Return the first outage or loss of data in *after* that is new or worse.

        A moved pod takes its risks to its new node. What begins in such a pod is left to the checks above.
        """
        applications = self._before.applications
        old = SweepImpacts(
            before,
            names={vertex.key for vertex in self._before.sweep.classifier.graph.vertices},
            list_workloads=lambda subject: [workload.key for workload in applications.workloads(subject)],
        )
        tolerance = UNBLOCKED_NOISE if _name_blockers(before) - _name_blockers(after) else TRIAL_NOISE
        for _, impact in compare_sweeps(old, SweepImpacts(after, changed=self._moved), tolerance, EXEMPTIONS):
            return Objection(ObjectionCode.WORSE, impact.name)
        return None

    @cached_property
    def _moved(self) -> frozenset[str]:
        """The keys of the workloads that the candidates name, or that have a pod in a new place."""
        return self._workloads | {key for key, _ in self.new.placement - self.old.placement}

    @cached_property
    def _receivers(self) -> list[str]:
        """The names of the nodes that have got pods, those with the most first."""
        counts = Counter(node for _, node in (self.new.placement - self.old.placement).elements())
        return sorted(counts, key=lambda node: (-counts[node], node))


def _name_blockers(impacts: Sequence[Impact]) -> set[str]:
    return {impact.name for impact in impacts if impact.effect is Effect.BLOCKS_DRAIN}


def _fail(node: str, sweep: FailureSweep, reply: TrialReply) -> Damage:
    failure = fail_nodes(sweep.start.state, [sweep.start.state.node_index[node]])
    return reply.damages.get(failure) or sweep.evaluate(failure)


def _as_targets(keys: Collection[str]) -> list[ObjectTarget]:
    pairs = map(split_key, sorted(keys))
    return [ObjectTarget(kind=ANY_KIND, name=name, namespace=namespace) for namespace, name in pairs]


def _count_unready(trial: Trial) -> Counter[str]:
    """Count the pods that are Pending or not Ready, by workload. Jobs and placeholders need not be Ready."""
    state, counts = trial.start.state, Counter[str]()
    for (kind, key), pods in trial.pods.items():
        if kind != ANY_KIND and kind not in BATCH_KINDS and not is_placeholder(state.template_of(pods[0])):
            counts[key] += sum(state.pod_node[pod] == PENDING or not state.pod_ready[pod] for pod in pods)
    return counts


def _find_placeholders(trial: Trial) -> set[str]:
    return {key for (_, key), pods in trial.pods.items() if is_placeholder(trial.start.state.template_of(pods[0]))}


def _find_stalled(trial: Trial) -> set[str]:
    gaps = (note.gap for note in trial.start.case.notes if note.gap)
    return {str(ref) for gap in gaps if gap.cause == STALLED for ref in gap.objects}


def _count_rejected(trial: Trial) -> int:
    return sum(row.missing for row in rejected_pods_table(trial.start.state).records())


def find_both_stores(revision: Revision) -> BothStores | None:
    """Return the cluster before *revision* if that deletes a replaced store. Its own rollout is not simulated."""
    before = revision.earlier
    if before is None or not (replacements := before.case.cluster.replacements):
        return None
    deleted = _list_workloads(before.documents) - _list_workloads(revision.documents)
    namespaces = {item.namespace for item in replacements if (item.namespace, item.old) in deleted}
    return BothStores(before, namespaces) if namespaces else None


def _list_workloads(documents: Documents) -> set[tuple[str, str]]:
    """Return the namespace and name of each workload among *documents*."""
    identities = (document.identity for document in documents if document.kind in WORKLOADS)
    return {(namespace, name) for _, _, namespace, name in filter(None, identities)}
