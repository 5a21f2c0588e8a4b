"""Where gxsim expects the pods of a snapshot after what was done to its nodes, over everything that chance may decide.

The first snapshot starts several runs that differ in their seed. Each is read at the moment at which the second
snapshot was taken, counted from the first thing that both show: a node that is marked NotReady, a pod that is deleted.
Of long times between two changes, in which nothing moves any more, the runs leave out the end.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from itertools import pairwise
from typing import NamedTuple

import numpy as np

from gxsim.analysis.backtest.ended_pods import ended_pods
from gxsim.analysis.backtest.node_changes import (
    AWAY,
    BACK,
    CORDONED,
    DELETED,
    DRAINED,
    DRAINED_OR_LOST,
    LOST,
    REBOOTED,
    SCHEDULABLE,
    STILL_LOST,
    STILL_UNREADY,
    TAINTED,
    UNCORDONED,
    UNREADY,
    NodeChange,
)
from gxsim.analysis.backtest.snapshot_pair import OVER, Place, SnapshotPair, place_of
from gxsim.analysis.core.failures import BEGIN_S
from gxsim.analysis.core.runner import Start, simulation
from gxsim.analysis.outage.roles import role_keys
from gxsim.kube.controllers.disruption.pdb import covering
from gxsim.kube.controllers.volume.attach_detach import AttachedVolumes
from gxsim.kube.state import NOT_READY as REPORTS_NOT_READY
from gxsim.kube.state import PENDING, PHASE_FAILED, PHASE_RUNNING, READY, ClusterState
from gxsim.kube.state.control_plane import Attachments
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case
from gxsim.model.k8s.cluster import PodDisruptionBudget
from gxsim.model.k8s.names import namespace_in
from gxsim.model.k8s.pod import Pod
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams

SEEDS = 10
SETTLED_S = 3600.0  # so long after a change, and what pods tolerate, nothing moves any more
NOTICED_S = 120.0  # by then a node that is silent is marked NotReady
EARLY_S, LATE_S = 3.0, 10.0  # how far the newest time in a file may be from the moment at which a pod was listed
ACTIONS: dict[str, tuple[str, ...]] = {  # faults that do what was done
    LOST: ("node-stop",),
    DRAINED: ("node-drain",),
    CORDONED: ("node-cordon",),
    DELETED: ("node-stop", "node-delete"),
    TAINTED: ("node-taint",),
}
REPORTS = {BACK: READY, UNREADY: REPORTS_NOT_READY}  # what kubelets say that answer
NO_NODE, STARTS = "no node fits it", "it takes longer to start"  # why a new pod is not Ready
IS_READY, NOT_READY, TERMINATING, GONE, WAITS, ENDED = "Ready", "not Ready", "Terminating", "gone", "Pending", "ended"


class PodState(NamedTuple):
    """How a pod is, and on which node; empty: on none."""

    status: str
    node: str = ""


def state_found(pod: Pod | None) -> PodState:
    """The state of a *pod* of the second snapshot."""
    if pod is None:
        return PodState(GONE)
    if pod.phase in OVER:
        return PodState(ENDED)
    status = TERMINATING if pod.terminating else IS_READY if pod.ready else NOT_READY if pod.node_name else WAITS
    return PodState(status, pod.node_name)


@dataclass(slots=True)
class PredictedPods:
    """``states`` that each pod of the snapshot may have, with how often, and when it is ``deleted_s`` at the earliest
    and the latest, since its node was changed; of new pods how many may be in each place, a mapping for each moment of
    each run. ``hindered`` says of each new pod in each run why it is not Ready; empty: it is.

    In namespaces with a quota that is spent, chance decides which of the new pods come first: ``contended``. A budget
    has ``refused`` to let the pods of these names be evicted, for a while or for good.
    """

    states: dict[int, Counter[PodState]] = field(default_factory=lambda: defaultdict(Counter))
    deleted_s: dict[int, tuple[float, float]] = field(default_factory=dict)
    new: list[Counter[Place]] = field(default_factory=list)
    hindered: dict[Place, list[str]] = field(default_factory=lambda: defaultdict(list))
    contended: dict[str, str] = field(default_factory=dict)  # quota by namespace
    refused: set[str] = field(default_factory=set)

    def hindrance(self, place: Place) -> str:
        """Why no new pod of *place* is Ready in any run; empty where one is."""
        reasons = self.hindered.get(place, [""])
        return reasons[0] if all(reasons) else ""


def with_idle_cron_jobs(case: Case) -> Case:
    """*case* where CronJobs start nothing more: when they do has nothing to do with the nodes."""
    workloads = (
        replace(workload, cron=replace(workload.cron, suspend=True)) if workload.cron else workload
        for workload in case.cluster.workloads
    )
    return replace(case, cluster=replace(case.cluster, workloads=tuple(workloads)))


def _budgets(state: ClusterState, pair: SnapshotPair) -> tuple[PodDisruptionBudget, ...]:
    """The budgets as they were when the nodes were changed, as far as the second snapshot shows that they differed.

    A budget that would refuse evictions is often changed or deleted before a drain.
    """
    before, after = pair.before.cluster, pair.after.cluster
    later = {budget.key: budget for budget in after.disruption_budgets}
    moved, budgets = set(_of_moved_roles(state, pair)), list[PodDisruptionBudget]()
    for budget in before.disruption_budgets:
        now = later.get(budget.key)
        if budget.key in moved or (now is None and not after.lacks("PodDisruptionBudget", budget.namespace)):
            continue
        if now is not None:
            budget = replace(budget, min_available=now.min_available, max_unavailable=now.max_unavailable)
        budgets.append(budget)
    return tuple(budgets)


def _of_moved_roles(state: ClusterState, pair: SnapshotPair) -> Iterator[str]:
    """The budgets of a role that another pod has got, as operators of databases switch over once a node is cordoned.

    They let the pod go that had it.
    """
    names = {pod.key for pod in pair.before.cluster.pods}
    for budget in state.cluster.disruption_budgets:
        if budget.selector is None:
            continue
        covered = [row for row in range(len(state.pod_names)) if budget in covering(state, row)]
        others = names - {state.pod_key(row) for row in covered}
        now = (pod for pod in pair.after.cluster.pods if pod.template.namespace == budget.namespace)
        has_moved = any(pod.key in others and budget.selector.matches(pod.template.labels) for pod in now)
        if has_moved and role_keys(state, budget.selector, covered):
            yield budget.key


class Runs:
    """The runs of the first snapshot of *pair* under what was done to its nodes."""

    def __init__(self, pair: SnapshotPair, changes: Sequence[NodeChange]):
        self.pair, self.changed_nodes = pair, {change.node for change in changes}
        self.ended = ended_pods(pair, changes)
        self.start = Start(with_idle_cron_jobs(pair.before.case).with_seed(0))
        budgets = _budgets(self.start.state, pair)
        if budgets != self.start.case.cluster.disruption_budgets:
            cluster = replace(self.start.case.cluster, disruption_budgets=budgets)
            self.start = Start(replace(self.start.case, cluster=cluster))
        done = [part for change in changes if change.what not in (STILL_LOST, STILL_UNREADY) for part in _parts(change)]
        self.changes = sorted(done, key=lambda change: change.since_unix_s or pair.before.taken_unix_s)
        grace_s = self.start.case.model.control_plane.node_monitor_grace_period_s
        self._noticed_s = grace_s - self.start.case.model.kubelet.lease_renew_s / 2
        moving = [change for change in self.changes if change.what != CORDONED]
        timed = [change for change in moving if change.since_unix_s is not None]
        self.first = next(iter(timed or moving), None)
        self._first_of = {change.node: change for change in reversed(timed)}
        taken_s = pair.before.cluster.taken_unix_s or 0.0  # where the clock of the runs begins
        shown_s = self.first.since_unix_s if self.first else None
        self.since_unix_s = taken_s if shown_s is None else shown_s
        self.begin_s = BEGIN_S + min(SETTLED_S, max(0.0, self.since_unix_s - taken_s))

    @cached_property
    def looked_at_s(self) -> float:
        """When the second snapshot was taken, since the moment that the runs are aligned to."""
        return self.passed_s(self.pair.after.taken_unix_s)

    def passed_s(self, unix_s: float) -> float:
        """How much of the time until *unix_s* the runs play, since the moment that they are aligned to."""
        if unix_s <= self.since_unix_s:
            return unix_s - self.since_unix_s
        times = [change.since_unix_s or 0.0 for change in self.changes]
        moments = [self.since_unix_s, *(time for time in times if self.since_unix_s < time < unix_s), unix_s]
        return sum(min(later - earlier, self._settled_s) for earlier, later in pairwise(moments))

    @cached_property
    def _settled_s(self) -> float:
        """How long after a change nothing moves any more."""
        return SETTLED_S + max((_longest_toleration_s(pod) for pod in self.pair.before.cluster.pods), default=0.0)

    def changed_unix_s(self, node: str) -> float:
        """When the first snapshot's *node* was changed; if nothing tells, when the first one was."""
        change = self._first_of.get(node)
        return self.since_unix_s if change is None or change.since_unix_s is None else change.since_unix_s

    @property
    def horizon_s(self) -> float:
        """How long each run lasts."""
        return self.begin_s + NOTICED_S + self.looked_at_s + LATE_S

    def predicted(self) -> PredictedPods:
        """What all of them together say."""
        result = PredictedPods()
        for seed in range(SEEDS):
            timeline, aligned_s = self.play(seed, self.horizon_s)
            self._add_times(result, timeline, aligned_s)
            for time_s in self._moments(timeline, aligned_s + self.looked_at_s):
                self._add_states(result, timeline, time_s)
            self._add_hindrances(result, timeline, aligned_s + self.looked_at_s)
            result.refused.update(event.name for event in timeline.events if event.reason == "EvictionRefused")
            for event in timeline.events:
                late = event.reason == "FailedCreate" and (event.last_s or event.time_s) >= self.begin_s
                if late and event.denial and event.denial.exceeded_quota:
                    result.contended[namespace_in(event.name)] = event.denial.exceeded_quota
        return result

    def play(self, seed: int, until_s: float) -> tuple[Timeline, float]:
        """One run until *until_s*, and the moment in it that all are aligned to."""
        graph_of(self.start.state, self.start.case.model)  # once for all seeds
        start = self.start.with_seed(seed)
        run = simulation(start, start.state.copy(), Streams(seed), [*self._faults()])
        for change in self.changes:
            if change.what in REPORTS:
                node = start.state.node_index[change.node]
                run.at(self._acts_s(change), partial(_answer, node, REPORTS[change.what]))
            elif change.what == UNCORDONED:
                uncordoned_s = min(self._acts_s(change), self.begin_s + self.looked_at_s)
                run.at(uncordoned_s, partial(_uncordon, start.state.node_index[change.node]))
        for pod, ended in self.ended.items():
            run.at(self._time_s(ended.unix_s), partial(_end, pod, self.pair.pods[pod] is not None))
        timeline = run.run(until_s)
        return timeline, self._shown_s(timeline, self.first) if self.first else 0.0

    def _faults(self) -> Iterator[Fault]:
        for change in self.changes:
            for action in ACTIONS.get(change.what, ()):
                yield Fault(
                    name=f"{action}/{change.node}",
                    kind="NodeChaos",
                    action=action,
                    selector=FaultSelector(nodes=(change.node,)),
                    parameters=_parameters(change),
                    at_s=self._acts_s(change),
                )

    def _acts_s(self, change: NodeChange) -> float:
        """When *change* begins in the runs: a loss some time before the cluster shows it."""
        if change.since_unix_s is None and change is not self.first:
            return BEGIN_S
        shown_s = self._time_s(change.since_unix_s or self.since_unix_s)
        return max(BEGIN_S, shown_s - self._noticed_s if change.what == LOST else shown_s)

    def _time_s(self, unix_s: float) -> float:
        """When it is *unix_s* in the runs, as far as they take as long as others to notice the first loss."""
        noticed_s = self._noticed_s if self.first and self.first.what == LOST else 0.0
        return max(BEGIN_S, self.begin_s + noticed_s + self.passed_s(unix_s))

    def _shown_s(self, timeline: Timeline, change: NodeChange) -> float:
        """When the run shows *change* in the way in which the second snapshot does."""
        node, acts_s = timeline.state.node_index[change.node], self._acts_s(change)
        if change.what in (LOST, UNREADY, BACK):
            times_s, conditions = timeline.changes("node_ready").of(node)
            shown = times_s[(times_s >= acts_s) & ((conditions == READY) == (change.what == BACK))]
        else:
            changes = timeline.changes("pod_terminating")
            there = timeline.at("pod_node", acts_s)[changes.rows] == node
            shown = changes.times_s[there & (changes.values > 0) & (changes.times_s >= acts_s)]
        return float(shown.min()) if len(shown) else acts_s

    def _moments(self, timeline: Timeline, time_s: float) -> list[float]:
        """Times of the run that may be the one at which the second snapshot shows a pod."""
        first_s, last_s = time_s - EARLY_S, time_s + LATE_S
        times_s = timeline.times_s(("pod_exists", "pod_terminating", "pod_ready", "pod_node"))
        between = times_s[(times_s > first_s) & (times_s <= last_s)]
        return [first_s, *between.tolist()]

    def _add_times(self, result: PredictedPods, timeline: Timeline, aligned_s: float) -> None:
        """Take note of when pods of the snapshot were deleted."""
        changes, pods = timeline.changes("pod_terminating"), self.pair.before.cluster.pods
        changed_s = {node: self._shown_s(timeline, change) for node, change in self._first_of.items()}
        for time_s, row in zip(changes.times_s.tolist(), changes.rows.tolist(), strict=True):
            if row < len(pods) and time_s > 0:
                first_s, last_s = result.deleted_s.get(row, (np.inf, -np.inf))
                after_s = time_s - changed_s.get(pods[row].node_name, aligned_s)
                result.deleted_s[row] = min(first_s, after_s), max(last_s, after_s)

    def _add_states(self, result: PredictedPods, timeline: Timeline, time_s: float) -> None:
        state, count = timeline.state, len(self.pair.pods)
        names = ("pod_exists", "pod_terminating", "pod_ready", "pod_phase", "pod_node")
        columns = [timeline.at(name, time_s).tolist() for name in names]
        new = Counter[Place]()
        for row, (exists, ending, ready, phase, node) in enumerate(zip(*columns, strict=True)):
            node_name = _name_of(state, node)
            if row >= count:
                if exists and not ending and phase <= PHASE_RUNNING:
                    new[place_of(state, int(state.pod_owner[row]), state.pod_key(row), node_name)] += 1
            elif not exists:
                result.states[row][PodState(GONE)] += 1
            elif phase > PHASE_RUNNING:
                result.states[row][PodState(ENDED)] += 1
            else:
                status = TERMINATING if ending else IS_READY if ready else WAITS if node == PENDING else NOT_READY
                result.states[row][PodState(status, node_name)] += 1
        result.new.append(new)

    def _add_hindrances(self, result: PredictedPods, timeline: Timeline, time_s: float) -> None:
        """Take note of which new pods are not Ready at *time_s*, and why."""
        state, ready = timeline.state, timeline.at("pod_ready", time_s)
        volumes = AttachedVolumes(state.records.take(Attachments))
        for row in np.flatnonzero(state.pod_active).tolist():
            if row >= len(self.pair.pods):
                node_name = _name_of(state, int(state.pod_node[row]))
                place = place_of(state, int(state.pod_owner[row]), state.pod_key(row), node_name)
                result.hindered[place].append("" if ready[row] else _hindrance(state, row, volumes))


def _name_of(state: ClusterState, node: int) -> str:
    return "" if node == PENDING else state.nodes[node].name


def _hindrance(state: ClusterState, row: int, volumes: AttachedVolumes) -> str:
    """Why the pod in *row* is not Ready."""
    node = int(state.pod_node[row])
    if node == PENDING:
        return NO_NODE
    if state.details.pod_stuck[row]:
        return "other pods of its template also fail"
    for volume in volumes.volumes_of(state, state.templates[state.pod_template[row]]):
        if volumes.is_elsewhere(state, volume, node):
            holder = next(iter(volumes.since_s[volume]))
            if state.node_ready[holder] != READY:
                return f"its volume is attached to {state.nodes[holder].name}, which is unreachable"
    return STARTS


def _parts(change: NodeChange) -> list[NodeChange]:
    """*change*, or the two that a node which was away, or is schedulable again, has been through.

    A kubelet that cannot end pods is as good as a lost one.
    """
    if change.what == UNREADY and change.ends_no_pods:
        return [replace(change, what=LOST)]
    if change.what == DRAINED_OR_LOST:  # as what followed: the node was away
        return []
    if change.what == UNCORDONED:
        return [replace(change, what=DRAINED), replace(change, since_unix_s=change.uncordoned_unix_s)]
    if change.what == SCHEDULABLE:
        return [replace(change, what=UNCORDONED, since_unix_s=change.uncordoned_unix_s)]
    if change.what not in (AWAY, REBOOTED):
        return [change]
    if change.lost_unix_s is None:  # no pod was moved by it
        return []
    return [replace(change, what=LOST, since_unix_s=change.lost_unix_s), replace(change, what=BACK)]


def _uncordon(node: int, run: Simulation) -> None:
    run.state.uncordon(node)


def _end(pod: int, stays: bool, run: Simulation) -> None:
    """Let *pod* end at once, and its object be gone unless it *stays* as that of a Failed one."""
    if run.state.pod_exists[pod] and run.state.pod_phase[pod] <= PHASE_RUNNING:
        if stays:
            run.state.finish(pod, PHASE_FAILED)
        else:
            run.state.delete(pod)


def _parameters(change: NodeChange) -> dict[str, str]:
    taint = change.taint
    return {"key": taint.key, "value": taint.value, "effect": taint.effect} if taint else {}


def _answer(node: int, condition: int, run: Simulation) -> None:
    """The kubelet of *node* answers, be it again or still, and reports *condition*."""
    if run.state.node_down[node]:
        run.state.repair(node)
    run.state.report_ready(node, condition)


def _longest_toleration_s(pod: Pod) -> float:
    """How long *pod* stays under a taint at most, unless for ever."""
    return max((toleration.toleration_s or 0.0 for toleration in pod.template.tolerations), default=0.0)
