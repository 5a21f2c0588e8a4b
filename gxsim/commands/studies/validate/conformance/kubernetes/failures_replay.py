"""Simulate a recorded run again, with the same cluster and actions, and with ties broken as they were recorded."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np

from gxsim.commands.studies.validate.conformance.kubernetes.failures_actions import (
    ManifestStore,
    perform,
    pod_timings,
    timed_actions,
)
from gxsim.commands.studies.validate.conformance.kubernetes.failures_cluster import (
    WRITE_S,
    FailureRecording,
    number_revisions,
    workload_name,
)
from gxsim.commands.studies.validate.conformance.kubernetes.failures_fields import OperatorAction, RecordedPod
from gxsim.commands.studies.validate.conformance.kubernetes.failures_jobs import (
    began_unix_s,
    replica_group,
    restore_jobs,
)
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.common.sync_offsets import SyncOffsets
from gxsim.kube.controllers.disruption.pdb import CurrentPDBs
from gxsim.kube.scheduler import Decision, Framework
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, owner_name
from gxsim.kube.state.timeline import Timeline
from gxsim.model.spec.fault import Fault
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams

LOAD_SCORES = ("NodeResourcesFit", "NodeResourcesBalancedAllocation")
NEVER_MS = 1e15
START_S = 10.0  # simulation time of the recording's time 0; some actions precede it


@dataclass(frozen=True, slots=True, kw_only=True)
class FittedPhases:
    """The values that a recording cannot show: phases of periodic loops, in the recording's time, and race outcomes."""

    monitor_s: float = 0.0  # phase of the node monitor
    pod_gc_s: float = 0.0
    component_start_s: float | None = None  # from the start of controllers to their first pass
    watch_jitter: float = 0.5
    status_s: Mapping[str, float] = field(default_factory=dict)  # phase of each kubelet's node status sync
    reconcile_s: Mapping[str, float] = field(default_factory=dict)  # phase of each kubelet's pod status sync
    raced: frozenset[str] = frozenset()  # nodes tainted while a pass cancelled all taints
    quarantine_first: bool = True  # the quarantine ends before a simultaneous pod GC pass
    syncs_first: bool = True  # a Job syncs before a simultaneous kubelet report
    node_order: tuple[str, ...] = ()  # order in which a pass visits nodes


@dataclass(slots=True, kw_only=True)
class ReplayResult:
    """The result of a finished replay."""

    state: ClusterState
    timeline: Timeline
    rows: dict[str, int]  # rows of the initial pods, by recorded name


class FailureReplay:
    """A simulation of *recording* with the *fitted* phases, which maps recorded names to rows of its state."""

    def __init__(self, recording: FailureRecording, fitted: FittedPhases):
        self.recording = recording
        state = ClusterState(replace(recording.cluster(), taken_unix_s=began_unix_s(recording.run, START_S)))
        framework = self._framework = RecordedTieScheduler(state, recording)
        initialize_state(state, framework, recording.placement())
        self.rows = _initial_rows(state, recording) | restore_jobs(state, recording.run, START_S)
        self.manifests = ManifestStore(recording)
        self.silent: dict[str, Fault] = {}
        framework.begin(self.rows)
        self.sim = Simulation(
            state,
            framework=framework,
            streams=Streams(0),
            setup=Setup(
                control_plane=recording.control_plane,
                kubelet=recording.kubelet,
                write_s=WRITE_S,
                burst_write_s=recording.burst_write_s,
                counts_restarts_early=True,  # as the events "containerEnded, to be restarted" show
                pod_timings=pod_timings(recording),
                began_unix_s=began_unix_s(recording.run, START_S),
            ),
            phases=_phases(state, recording, fitted, framework.new_uid),
        )

    def run(self) -> ReplayResult:
        """Perform every recorded action at its time, and simulate until the end of the recording."""
        for time_s, action in timed_actions(self.recording):
            self.sim.at(START_S + time_s, self._operator_action(action))
        timeline = self.sim.run(START_S + self.recording.horizon_s)
        return ReplayResult(state=self.sim.state, timeline=timeline, rows=self.rows)

    def _operator_action(self, action: OperatorAction) -> Any:
        return lambda sim: perform(self, action)

    @property
    def now(self) -> float:
        return float(self.sim.env.now)

    @property
    def recorded_s(self) -> float:
        """The current time on the recording's clock."""
        return self.now - START_S

    def node(self, name: str) -> int:
        """Return the state row of the node *name*. Raises ScenarioError if there is none."""
        row = self.sim.state.node_index.get(name)
        return _require(row, f"node {name}")

    def owner(self, kind: str, name: str) -> int:
        """Return the state row of the undeleted workload with *kind* and *name*. Raises ScenarioError if missing."""
        owners = self.sim.state.owners
        rows = [i for i, owner in enumerate(owners) if (owner.kind, owner.name) == (kind, name) and not owner.deleted]
        return _require(next(iter(rows), None), f"{kind} {name}")

    def pod(self, name: str) -> int:
        """Return the row that currently represents the recorded pod *name*.

        If none does, pick a pod of its workload, preferring the same node and a similar age. Raises ScenarioError.
        """
        state = self.sim.state
        named = [pod for pod in np.flatnonzero(state.pod_exists).tolist() if state.pod_names[pod] == name]
        if rows := named or self._framework.rows_for(name):
            return rows[-1]
        recorded = _require(
            next((candidate for candidate in self.recording.run.summary.pods if candidate.name == name), None),
            f"pod {name}",
        )
        workload, created_s = workload_name(recorded.owner) or name, START_S + (recorded.created_ms or 0.0) / 1000
        active = np.flatnonzero(state.pod_exists & ~state.pod_terminating).tolist()
        rows = [pod for pod in active if replica_group(state, pod) == workload]
        node = state.node_index.get(recorded.node or "", PENDING)
        nearest = sorted(
            rows, key=lambda pod: (bool(state.pod_node[pod] != node), abs(state.pod_created_s[pod] - created_s))
        )
        return _require(next(iter(nearest), None), f"pod of {workload}")


def _require[T](value: T | None, name: str) -> T:
    """Return *value*, or raise ScenarioError that the replay has no *name* if it is None."""
    if value is None:
        raise ScenarioError("", f"the replay has no {name}")
    return value


class RecordedTieScheduler(Framework):
    """A scheduler that breaks ties by picking the node that the recording has for a pod of the same workload."""

    def __init__(self, state: ClusterState, recording: FailureRecording):
        super().__init__(state, budgets=CurrentPDBs(state))
        self._expected: dict[str, list[RecordedPod]] = defaultdict(list)  # recorded pods without a row yet, by workload
        self._recorded: dict[int, RecordedPod] = {}  # the recorded pod that each row represents
        self._summary = recording.run.summary.pods
        self._revisions = number_revisions(self._summary)
        self._is_shared = recording.run.runsInSameCluster > 1
        self._started = False

    def begin(self, rows: Mapping[str, int]) -> None:
        """Start breaking ties as recorded. *rows* maps the names of the initial pods to their rows."""
        self._started = True
        for pod in sorted(self._summary, key=lambda pod: pod.bound_ms or 0.0):  # in scheduling order
            if pod.initial:
                self._recorded[_require(rows.get(pod.name), f"pod {pod.name} at the start")] = pod
            elif pod.node:
                self._expected[workload_name(pod.owner) or pod.name].append(pod)

    def rows_for(self, name: str) -> list[int]:
        """Return the rows that have represented the recorded pod *name*, oldest first."""
        return sorted(row for row, recorded in self._recorded.items() if recorded.name == name)

    def new_uid(self, pod: int) -> str:
        """Return a UID for *pod* that sorts in recorded replacement order.

        Recordings have no UIDs, and controllers delete the lowest UID among equal victims.
        """
        recorded = self._recorded.get(pod)
        return f"{NEVER_MS if recorded is None else _replaced_ms(recorded, self._summary):020.3f}"

    def decide_batches(self, pods: Iterable[int]) -> Iterator[list[Decision]]:
        """Schedule *pods* one at a time, because each tie may be broken differently than by name."""
        return ([self.decide(pod)] for pod in pods)

    def decide(self, pod: int) -> Decision:
        """Schedule *pod*, breaking a tie in favor of the node of a matching recorded pod, and remember that match."""
        decision = super().decide(pod)
        if not self._started:
            return decision
        if decision.node == PENDING:
            self._nominate_as_recorded(pod, decision)
            return decision
        best = {self.state.nodes[node].name: node for node in self._tied_nodes(pod)}
        expected = self._expected[replica_group(self.state, pod)]
        recorded = next((recorded for recorded in self._recorded_candidates(pod) if recorded.node in best), None)
        if recorded is not None:
            expected.remove(recorded)
            self._recorded[pod] = recorded
            decision.node = best[recorded.node or ""]
        return decision

    def _tied_nodes(self, pod: int) -> Sequence[int]:
        """Return the nodes that tie for *pod*.

        In a shared cluster, ignore load scores, which include unrecorded pods.
        """
        explanation = self.explain(pod)
        if not self._is_shared:
            return explanation.best
        known = (scores for plugin, scores in explanation.scores.items() if plugin not in LOAD_SCORES)
        total = np.where(explanation.feasible, sum(known), -1)
        return [*explanation.best, *np.flatnonzero(total == total.max()).tolist()]

    def _recorded_candidates(self, pod: int) -> list[RecordedPod]:
        """Return the unmatched recorded pods with the ReplicaSet and index of *pod*, preferring those with its name."""
        revision = revision_number(self.state, pod)
        expected = self._expected[replica_group(self.state, pod)]
        expected = [recorded for recorded in expected if recorded.name == self.state.pod_names[pod]] or expected
        expected = [
            recorded for recorded in expected if recorded.completionIndex in (None, self.state.pod_ordinal[pod])
        ]
        return [recorded for recorded in expected if self._revisions.get(recorded.owner, 0) == revision]

    def _nominate_as_recorded(self, pod: int, decision: Decision) -> None:
        """Break a preemption tie in favor of a node that got such a pod and is not nominated yet."""
        nomination = decision.nomination
        if nomination is None or len(nomination.tied) < 2:
            return
        nodes = [self.state.node_index.get(recorded.node or "") for recorded in self._recorded_candidates(pod)]
        for other, node in self.nominated.items():
            if other != pod and node in nodes and self.state.pod_owner[other] == self.state.pod_owner[pod]:
                nodes.remove(node)
        tied = {candidate.node: candidate for candidate in nomination.candidates if candidate.node in nomination.tied}
        chosen = next((tied[node] for node in nodes if node in tied), None)
        if chosen is not None:
            decision.nomination = replace(nomination, node=chosen.node, victims=chosen.victims)


def _replaced_ms(pod: RecordedPod, pods: Sequence[RecordedPod]) -> float:
    """Return when its controller chose to replace *pod*: its deletion, or the creation of a DaemonSet surge pod."""
    times_ms = [pod.deletionTimestamp_ms]
    if (pod.owner or "").startswith("DaemonSet/"):
        beside = (other.created_ms for other in pods if (other.owner, other.node) == (pod.owner, pod.node))
        times_ms += [time_ms for time_ms in beside if time_ms and time_ms > (pod.created_ms or -NEVER_MS)]
    return min((time_ms for time_ms in times_ms if time_ms is not None), default=NEVER_MS)


def revision_number(state: ClusterState, pod: int) -> int:
    """Return how many ReplicaSets of the same Deployment had pods before that of *pod*, or 0 for other pods."""
    owner = int(state.pod_owner[pod])
    if owner == NO_OWNER or state.owners[owner].kind != "ReplicaSet" or state.owners[owner].parent == NO_OWNER:
        return 0
    earlier = set(state.pod_owner[: np.flatnonzero(state.pod_owner == owner)[0]].tolist()) - {NO_OWNER}
    return sum(state.owners[row].parent == state.owners[owner].parent for row in earlier)


def _initial_rows(state: ClusterState, recording: FailureRecording) -> dict[str, int]:
    """Map the recorded name of each initial pod to its row, matching by workload and node."""
    rows_by_workload_and_node: dict[tuple[str, str], list[int]] = defaultdict(list)
    for row in range(len(state.pod_names)):
        node = state.nodes[state.pod_node[row]].name if state.pod_node[row] != PENDING else ""
        rows_by_workload_and_node[owner_name(state, row), node].append(row)
    rows: dict[str, int] = {}
    for kind in ("StatefulSet", "ReplicaSet", "DaemonSet", ""):
        for workload, recorded in recording.initial_pods(kind).items():
            for pod in recorded:
                candidates = rows_by_workload_and_node[workload, pod.node]
                rows[pod.name] = _require(candidates.pop(0) if candidates else None, f"pod {pod.name} on {pod.node}")
    return rows


def _phases(
    state: ClusterState, recording: FailureRecording, fitted: FittedPhases, new_uid: Callable[[int], str]
) -> SyncOffsets:
    """Convert the *fitted* phases from the recording's time to the simulation's."""
    control_plane, names = recording.control_plane, [node.name for node in state.nodes]
    return SyncOffsets(
        monitor_s=(START_S + fitted.monitor_s) % control_plane.node_monitor_period_s,
        pod_gc_s=(START_S + fitted.pod_gc_s) % control_plane.pod_gc_period_s,
        flush_s=0.0,
        quota_s=0.0,
        leases_s=np.array([START_S + recording.last_renewal_s(node.name) for node in state.nodes]),
        status_s=np.array([START_S + fitted.status_s.get(name, recording.last_status_sync_s(name)) for name in names]),
        reconcile_s=np.array([START_S + fitted.reconcile_s.get(name, np.nan) for name in names]),
        watch_jitter=fitted.watch_jitter,
        component_start_s=fitted.component_start_s,
        raced=fitted.raced,
        quarantine_first=fitted.quarantine_first,
        syncs_first=fitted.syncs_first,
        node_order=fitted.node_order,
        new_uid=new_uid,
    )
