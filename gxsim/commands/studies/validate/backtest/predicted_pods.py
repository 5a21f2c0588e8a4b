"""Predict the pods of a snapshot after its node changes, over all random outcomes.

The first snapshot is simulated with several seeds. Each run is read at the time of the second snapshot, counted from
the first event that both show, such as a node becoming NotReady or a pod being deleted. Long idle periods between
changes are shortened.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cached_property, partial
from itertools import pairwise
from typing import NamedTuple

import numpy as np
from msgspec import Struct, field

from gxsim.analysis.base.runs.failures import BEGIN_S
from gxsim.analysis.base.runs.runner import SimulationStart, create_simulation
from gxsim.analysis.failures.outage.roles import role_keys
from gxsim.commands.studies.validate.backtest.node_changes import (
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
    find_ended_pods,
)
from gxsim.commands.studies.validate.backtest.snapshot_pair import TERMINAL_PHASES, PodSlot, SnapshotPair, pod_slot
from gxsim.kube.controllers.disruption.pdb import pdbs_for_pod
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
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams

SEEDS = 10
SETTLED_S = 3600.0  # nothing moves later than this after a change, plus the pods' tolerations
MAX_DETECTION_S = 120.0  # an unresponsive node is NotReady after this long
EARLY_S, LATE_S = 3.0, 10.0  # how far the time at which a pod was listed may be from the file's newest timestamp
FAULT_ACTIONS: dict[str, tuple[str, ...]] = {  # the faults that reproduce each change
    LOST: ("node-stop",),
    DRAINED: ("node-drain",),
    CORDONED: ("node-cordon",),
    DELETED: ("node-stop", "node-delete"),
    TAINTED: ("node-taint",),
}
KUBELET_REPORTS = {BACK: READY, UNREADY: REPORTS_NOT_READY}  # the Ready condition that a responsive kubelet reports
NO_NODE, STILL_STARTING = "no node fits it", "it takes longer to start"  # reasons why a new pod is not Ready
IS_READY, NOT_READY, TERMINATING, GONE, IS_PENDING, ENDED = (
    "Ready",
    "not Ready",
    "Terminating",
    "gone",
    "Pending",
    "ended",
)


class PodState(NamedTuple):
    """The status of a pod and the name of its node, which is empty if it has none."""

    status: str
    node: str = ""


def observed_state(pod: Pod | None) -> PodState:
    """Return the state of a *pod* of the second snapshot. None means that it is gone."""
    if pod is None:
        return PodState(GONE)
    if pod.phase in TERMINAL_PHASES:
        return PodState(ENDED)
    return _running_state(pod.node_name, terminating=pod.terminating, ready=pod.ready)


def _running_state(node: str, *, terminating: bool, ready: bool) -> PodState:
    if terminating:
        return PodState(TERMINATING, node)
    if ready:
        return PodState(IS_READY, node)
    return PodState(NOT_READY if node else IS_PENDING, node)


class PredictedPods(Struct):
    """The outcomes of all simulated runs together.

    Attributes:
        states: How often each pod of the first snapshot had each state.
        deleted_s: The earliest and latest deletion time of each pod, counted from the change to its node.
        new: The number of new pods per slot, for each sampled moment of each run.
        not_ready_reasons: For each new pod of each run, why it is not Ready, or "" if it is. Keyed by slot.
        contended: The exhausted quota of each namespace. It is random which new pods such a quota admits.
        blocked_by_pdb: The pods whose eviction a PDB blocked, temporarily or permanently.
    """

    states: dict[int, Counter[PodState]] = field(default_factory=lambda: defaultdict(Counter))
    deleted_s: dict[int, tuple[float, float]] = field(default_factory=dict)
    new: list[Counter[PodSlot]] = field(default_factory=list)
    not_ready_reasons: dict[PodSlot, list[str]] = field(default_factory=lambda: defaultdict(list))
    contended: dict[str, str] = field(default_factory=dict)
    blocked_by_pdb: set[str] = field(default_factory=set)

    def not_ready_reason(self, slot: PodSlot) -> str:
        """Return why the replacement pods for *slot* are not Ready, or "" if one is Ready in any run."""
        reasons = self.not_ready_reasons.get(slot, [""])
        return reasons[0] if all(reasons) else ""


def with_suspended_cron_jobs(case: Case) -> Case:
    """Return *case* with its CronJobs suspended, because their schedules are unrelated to the node changes."""
    workloads = (
        replace(workload, cron=replace(workload.cron, suspend=True)) if workload.cron else workload
        for workload in case.cluster.workloads
    )
    return replace(case, cluster=replace(case.cluster, workloads=tuple(workloads)))


def _effective_pdbs(state: ClusterState, pair: SnapshotPair) -> tuple[PodDisruptionBudget, ...]:
    """Return the PDBs as they probably were at the time of the node changes, judging by the second snapshot.

    A PDB that would block a drain is often relaxed or deleted beforehand.
    """
    before, after = pair.before.cluster, pair.after.cluster
    later = {pdb.key: pdb for pdb in after.disruption_budgets}
    moved, pdbs = set(_pdbs_of_moved_roles(state, pair)), list[PodDisruptionBudget]()
    for pdb in before.disruption_budgets:
        now = later.get(pdb.key)
        if pdb.key in moved or (now is None and not after.lacks("PodDisruptionBudget", pdb.namespace)):
            continue
        if now is not None:
            pdb = replace(pdb, min_available=now.min_available, max_unavailable=now.max_unavailable)
        pdbs.append(pdb)
    return tuple(pdbs)


def _pdbs_of_moved_roles(state: ClusterState, pair: SnapshotPair) -> Iterator[str]:
    """Yield the keys of the PDBs that select a role that another pod has taken over.

    Database operators switch the primary when its node is cordoned, after which the PDB no longer protects the old one.
    """
    names = {pod.key for pod in pair.before.cluster.pods}
    for pdb in state.cluster.disruption_budgets:
        if pdb.selector is None:
            continue
        covered = [row for row in range(len(state.pod_names)) if pdb in pdbs_for_pod(state, row)]
        others = names - {state.pod_key(row) for row in covered}
        now = (pod for pod in pair.after.cluster.pods if pod.template.namespace == pdb.namespace)
        has_moved = any(pod.key in others and pdb.selector.matches(pod.template.labels) for pod in now)
        if has_moved and role_keys(state, pdb.selector, covered):
            yield pdb.key


class ChangeSimulator:
    """Simulates the node *changes* on the first snapshot of *pair*.

    Run times and Unix times are aligned at ``since_unix_s``, the first change that moves pods.
    """

    def __init__(self, pair: SnapshotPair, changes: Sequence[NodeChange]):
        """Prepare the first snapshot for simulation, and order the node *changes* by the time at which they showed."""
        self.pair, self.changed_nodes = pair, {change.node for change in changes}
        self.ended = find_ended_pods(pair, changes)
        self.start = SimulationStart(with_suspended_cron_jobs(pair.before.case).with_seed(0))
        pdbs = _effective_pdbs(self.start.state, pair)
        if pdbs != self.start.case.cluster.disruption_budgets:
            cluster = replace(self.start.case.cluster, disruption_budgets=pdbs)
            self.start = SimulationStart(replace(self.start.case, cluster=cluster))
        done = [part for change in changes for part in _split_change(change)]
        self.changes = sorted(done, key=lambda change: change.since_unix_s or pair.before.taken_unix_s)
        grace_s = self.start.case.model.control_plane.node_monitor_grace_period_s
        self._noticed_s = grace_s - self.start.case.model.kubelet.lease_renew_s / 2
        moving = [change for change in self.changes if change.what != CORDONED]
        timed = [change for change in moving if change.since_unix_s is not None]
        self.first = next(iter(timed or moving), None)
        self._first_change_by_node = {change.node: change for change in reversed(timed)}
        taken_s = pair.before.cluster.taken_unix_s or 0.0  # the clock of the runs starts here
        shown_s = self.first.since_unix_s if self.first else None
        self.since_unix_s = taken_s if shown_s is None else shown_s
        self.begin_s = BEGIN_S + min(SETTLED_S, max(0.0, self.since_unix_s - taken_s))

    @cached_property
    def second_snapshot_s(self) -> float:
        """The simulated time from the first node change that moves pods until the second snapshot."""
        return self.elapsed_s(self.pair.after.taken_unix_s)

    def elapsed_s(self, unix_s: float) -> float:
        """Convert *unix_s* to simulated seconds since the first node change that moves pods.

        Long idle periods are shortened.
        """
        if unix_s <= self.since_unix_s:
            return unix_s - self.since_unix_s
        times = [change.since_unix_s or 0.0 for change in self.changes]
        moments = [self.since_unix_s, *(time for time in times if self.since_unix_s < time < unix_s), unix_s]
        return sum(min(later - earlier, self._settled_s) for earlier, later in pairwise(moments))

    @cached_property
    def _settled_s(self) -> float:
        """The time after a change from which nothing moves any more."""
        tolerations = (toleration for pod in self.pair.before.cluster.pods for toleration in pod.template.tolerations)
        return SETTLED_S + max((toleration.toleration_s or 0.0 for toleration in tolerations), default=0.0)

    def changed_unix_s(self, node: str) -> float:
        """Return the Unix time of the first change to *node*, or that of the first change overall if it is unknown."""
        change = self._first_change_by_node.get(node)
        return self.since_unix_s if change is None or change.since_unix_s is None else change.since_unix_s

    @property
    def horizon_s(self) -> float:
        """The length of each run."""
        return self.begin_s + MAX_DETECTION_S + self.second_snapshot_s + LATE_S

    @cached_property
    def first_run(self) -> tuple[Timeline, float]:
        """The result of ``simulate`` for seed 0 over the whole horizon. It is shared, and must not be modified."""
        return self.simulate(0, self.horizon_s)

    def predict(self) -> PredictedPods:
        """Simulate all seeds and merge their outcomes."""
        result = PredictedPods()
        for seed in range(SEEDS):
            timeline, aligned_s = self.simulate(seed, self.horizon_s) if seed else self.first_run
            self._record_deletion_times(result, timeline, aligned_s)
            for time_s in self._candidate_times_s(timeline, aligned_s + self.second_snapshot_s):
                self._record_states(result, timeline, time_s)
            self._record_not_ready_reasons(result, timeline, aligned_s + self.second_snapshot_s)
            result.blocked_by_pdb.update(event.name for event in timeline.events if event.reason == "EvictionRefused")
            for event in timeline.events:
                late = event.reason == "FailedCreate" and (event.last_s or event.time_s) >= self.begin_s
                if late and event.denial and event.denial.exceeded_quota:
                    result.contended[namespace_in(event.name)] = event.denial.exceeded_quota
        return result

    def simulate(self, seed: int, until_s: float) -> tuple[Timeline, float]:
        """Simulate one run until *until_s*.

        Return its Timeline, and the run time at which the first node change that moves pods becomes visible (0 if there
        is none).
        """
        get_graph(self.start.state, self.start.case.model)  # builds the cached graph once for all seeds
        start = self.start.with_seed(seed)
        run = create_simulation(start, start.state.copy(), Streams(seed), [*self._faults()])
        for change in self.changes:
            if change.what in KUBELET_REPORTS:
                node = start.state.node_index[change.node]
                run.at(self._begin_time_s(change), partial(_report_condition, node, KUBELET_REPORTS[change.what]))
            elif change.what == UNCORDONED:
                uncordoned_s = min(self._begin_time_s(change), self.begin_s + self.second_snapshot_s)
                run.at(uncordoned_s, partial(_uncordon, start.state.node_index[change.node]))
        for pod, ended in self.ended.items():
            run.at(self._to_run_time_s(ended.unix_s), partial(_end_pod, pod, self.pair.pods[pod] is not None))
        timeline = run.run(until_s)
        return timeline, self._visible_time_s(timeline, self.first) if self.first else 0.0

    def _faults(self) -> Iterator[Fault]:
        """Yield the faults that reproduce the node changes."""
        for change in self.changes:
            taint = change.taint
            for action in FAULT_ACTIONS.get(change.what, ()):
                yield Fault(
                    name=f"{action}/{change.node}",
                    kind="NodeChaos",
                    action=action,
                    selector=FaultSelector(nodes=(change.node,)),
                    parameters={"key": taint.key, "value": taint.value, "effect": taint.effect} if taint else {},
                    at_s=self._begin_time_s(change),
                )

    def _begin_time_s(self, change: NodeChange) -> float:
        """Return the simulation time at which *change* begins. A node fails some time before it is marked NotReady."""
        if change.since_unix_s is None and change is not self.first:
            return BEGIN_S
        shown_s = self._to_run_time_s(change.since_unix_s or self.since_unix_s)
        return max(BEGIN_S, shown_s - self._noticed_s if change.what == LOST else shown_s)

    def _to_run_time_s(self, unix_s: float) -> float:
        """Convert *unix_s* to simulation time, assuming the mean delay for detecting the first node failure."""
        noticed_s = self._noticed_s if self.first and self.first.what == LOST else 0.0
        return max(BEGIN_S, self.begin_s + noticed_s + self.elapsed_s(unix_s))

    def _visible_time_s(self, timeline: Timeline, change: NodeChange) -> float:
        """Return the run time at which the cluster first shows *change*, or its start if it never does.

        A failure or recovery shows in the node's Ready condition, and any other change in its first terminating pod.
        """
        node, acts_s = timeline.state.node_index[change.node], self._begin_time_s(change)
        if change.what in (LOST, UNREADY, BACK):
            times_s, conditions = timeline.changes("node_ready").for_row(node)
            shown = times_s[(times_s >= acts_s) & ((conditions == READY) == (change.what == BACK))]
        else:
            changes = timeline.changes("pod_terminating")
            there = timeline.at("pod_node", acts_s)[changes.rows] == node
            shown = changes.times_s[there & (changes.values > 0) & (changes.times_s >= acts_s)]
        return float(shown.min()) if len(shown) else acts_s

    def _candidate_times_s(self, timeline: Timeline, time_s: float) -> list[float]:
        """Return the simulation times around *time_s* at which to sample pod states.

        The second snapshot may have listed a pod slightly earlier or later, so every state in that window counts.
        """
        first_s, last_s = time_s - EARLY_S, time_s + LATE_S
        times_s = timeline.times_s(("pod_exists", "pod_terminating", "pod_ready", "pod_node"))
        between = times_s[(times_s > first_s) & (times_s <= last_s)]
        return [first_s, *between.tolist()]

    def _record_deletion_times(self, result: PredictedPods, timeline: Timeline, aligned_s: float) -> None:
        """Widen each pod's range of deletion times in ``result.deleted_s`` to include those of one run.

        Times count from when the change of the pod's node became visible, or else from *aligned_s*.
        """
        changes, pods = timeline.changes("pod_terminating"), self.pair.before.cluster.pods
        changed_s = {
            node: self._visible_time_s(timeline, change) for node, change in self._first_change_by_node.items()
        }
        for time_s, row in zip(changes.times_s.tolist(), changes.rows.tolist(), strict=True):
            if row < len(pods) and time_s > 0:
                first_s, last_s = result.deleted_s.get(row, (np.inf, -np.inf))
                after_s = time_s - changed_s.get(pods[row].node_name, aligned_s)
                result.deleted_s[row] = min(first_s, after_s), max(last_s, after_s)

    def _record_states(self, result: PredictedPods, timeline: Timeline, time_s: float) -> None:
        """Add the state of each original pod at *time_s* to *result*, and the number of new pods per slot."""
        state, count = timeline.state, len(self.pair.pods)
        names = ("pod_exists", "pod_terminating", "pod_ready", "pod_phase", "pod_node")
        columns = [timeline.at(name, time_s).tolist() for name in names]
        new = Counter[PodSlot]()
        for row, (exists, terminating, ready, phase, node) in enumerate(zip(*columns, strict=True)):
            node_name = state.node_name(node)
            if row >= count:
                if exists and not terminating and phase <= PHASE_RUNNING:
                    new[pod_slot(state, int(state.pod_owner[row]), state.pod_key(row), node_name)] += 1
            elif not exists:
                result.states[row][PodState(GONE)] += 1
            elif phase > PHASE_RUNNING:
                result.states[row][PodState(ENDED)] += 1
            else:
                result.states[row][_running_state(node_name, terminating=terminating, ready=ready)] += 1
        result.new.append(new)

    def _record_not_ready_reasons(self, result: PredictedPods, timeline: Timeline, time_s: float) -> None:
        """Add to *result* why each new pod is not Ready at *time_s*, or "" if it is."""
        state, ready = timeline.state, timeline.at("pod_ready", time_s)
        volumes = AttachedVolumes(state.records.get_or_create(Attachments))
        for row in np.flatnonzero(state.pod_active).tolist():
            if row >= len(self.pair.pods):
                node_name = state.node_name(int(state.pod_node[row]))
                slot = pod_slot(state, int(state.pod_owner[row]), state.pod_key(row), node_name)
                result.not_ready_reasons[slot].append("" if ready[row] else _not_ready_reason(state, row, volumes))


def _not_ready_reason(state: ClusterState, row: int, volumes: AttachedVolumes) -> str:
    """Return the reason why the pod *row* is not Ready."""
    node = int(state.pod_node[row])
    if node == PENDING:
        return NO_NODE
    if state.details.pod_stuck[row]:
        return "other pods of its template also fail"
    for volume in volumes.attachable_volumes(state, state.template_of(row)):
        if volumes.is_attached_elsewhere(state, volume, node):
            holder = next(iter(volumes.since_s[volume]))
            if state.node_ready[holder] != READY:
                return f"its volume is attached to {state.nodes[holder].name}, which is unreachable"
    return STILL_STARTING


def _split_change(change: NodeChange) -> list[NodeChange]:
    """Split *change* into the elementary changes to simulate, such as a failure and a recovery.

    A kubelet that cannot terminate pods is treated as a failed node.
    """
    if change.what == UNREADY and change.cannot_terminate_pods:
        return [replace(change, what=LOST)]
    if change.what in (STILL_LOST, STILL_UNREADY, DRAINED_OR_LOST):  # the last is covered by the outage that followed
        return []
    if change.what == UNCORDONED:
        return [replace(change, what=DRAINED), replace(change, since_unix_s=change.uncordoned_unix_s)]
    if change.what == SCHEDULABLE:
        return [replace(change, what=UNCORDONED, since_unix_s=change.uncordoned_unix_s)]
    if change.what not in (AWAY, REBOOTED):
        return [change]
    if change.failed_unix_s is None:  # it moved no pod
        return []
    return [replace(change, what=LOST, since_unix_s=change.failed_unix_s), replace(change, what=BACK)]


def _uncordon(node: int, run: Simulation) -> None:
    run.state.uncordon(node)


def _end_pod(pod: int, stays: bool, run: Simulation) -> None:
    """End *pod* immediately. With *stays* it remains as a Failed pod; otherwise it is deleted."""
    if run.state.pod_exists[pod] and run.state.pod_phase[pod] <= PHASE_RUNNING:
        if stays:
            run.state.finish(pod, PHASE_FAILED)
        else:
            run.state.delete(pod)


def _report_condition(node: int, condition: int, run: Simulation) -> None:
    """Make the kubelet of *node* report *condition*, repairing the node first if it is down."""
    if run.state.node_down[node]:
        run.state.repair(node)
    run.state.report_ready(node, condition)
