"""Simulate the failure of a part, and read from the run when each replica and each vertex of the graph is down."""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from statistics import median
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.simulated_failure import RECOVERY_S
from gxsim.commands.failures.availability.components import PartFailure
from gxsim.commands.failures.availability.steady_state import FailureFreeState
from gxsim.kube.state import PENDING, ClusterState, pod_workload_kind
from gxsim.kube.state.lost_disks import LostDisks
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.dependencies.graph import Graph, Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import FAILS, WORKING, StateSeries
from gxsim.simulation.raft.lost_voters import VOTER_LOST, voter_logs
from gxsim.simulation.results.pods import ReplacementMatcher
from gxsim.util.kernels.intervals import count, runs, steps


class ReplicaSlot(NamedTuple):
    """One replica: a *pod* of the steady state together with its replacements.

    It is down while none of these pods serves. With *needs_readiness*, a pod must also be Ready.
    """

    pod: int
    needs_readiness: bool


class DownInterval(NamedTuple):
    """An interval of downtime, in whole seconds after the failure. *to_s* is infinite if it never ends."""

    from_s: float
    to_s: float


@dataclass(frozen=True, slots=True, kw_only=True)
class ObservedRecovery:
    """The downtime intervals of the *replicas* and *vertices* that go down in one run.

    *start_s* is the median time that a replica took to serve after the repair, or else after it was bound to another
    node. *moved* maps each replaced pod to the node of its first replacement. *shrunk* names the consensus groups in
    which a member restarted without its log. *obsolete* are the DaemonSet pods of nodes that were replaced.
    """

    replicas: Mapping[ReplicaSlot, Sequence[DownInterval]] = field(default_factory=dict)
    vertices: Mapping[Vertex, Sequence[DownInterval]] = field(default_factory=dict)
    start_s: float = 0.0
    moved: Mapping[int, int] = field(default_factory=dict)
    shrunk: frozenset[str] = frozenset()
    obsolete: frozenset[int] = frozenset()


class RecoverySimulator:
    """Simulates faults on the *steady* cluster, and reads the downtime of the given *replicas* and *vertices*."""

    def __init__(self, steady: FailureFreeState, replicas: Iterable[ReplicaSlot], vertices: Iterable[Vertex]):
        self.sweep, self.at_s = FailureSweep(steady.start), steady.at_s
        self.replicas, self.vertices = frozenset(replicas), tuple(vertices)
        state = steady.settled.state
        self._pod_nodes = state.pod_node
        self._not_serving, self._pending = np.flatnonzero(~state.pod_serving).tolist(), state.pending_pods()

    def run_faults(self, faults: Sequence[Fault], duration_s: float) -> Health:
        """Simulate *faults* that last *duration_s*, plus time to recover, and return the health of the run."""
        health = self.sweep.run(faults, self.at_s + duration_s + RECOVERY_S)
        health.timeline.state.records.get_or_create(LostDisks).empty_pods.clear()  # the solver adds each restore itself
        return health

    def simulate(self, failures: Sequence[PartFailure]) -> ObservedRecovery:
        """Simulate *failures* together and return the resulting downtime. They must all have the same duration."""
        duration_s, faults = failures[0].duration_s, _merge_pod_faults([failure.fault for failure in failures])
        return self.read(self.run_faults(faults, duration_s + failures[0].starts_s), duration_s)

    def read(self, health: Health, duration_s: float) -> ObservedRecovery:
        """Extract the downtime of replicas and vertices from a run whose faults lasted *duration_s*."""
        serving = health.timeline.changes("pod_serving")
        times_s, rows, _ = health.intrinsic.serving_changes
        changed = {*rows[times_s > 0].tolist(), *serving.rows[serving.times_s > 0].tolist(), *self._not_serving}
        chains = _replacement_chains(health, sorted(changed & {replica.pod for replica in self.replicas}))
        _adopt_pending_pods(health, chains, self._pending)
        affected = (
            replica
            for pod in chains
            for replica in (ReplicaSlot(pod, True), ReplicaSlot(pod, False))
            if replica in self.replicas
        )
        voteless = _pods_without_log(health, self.at_s + duration_s)
        replicas = dict[ReplicaSlot, Sequence[DownInterval]]()
        for replica in affected:
            replacements = (pod for pod in chains[replica.pod][1:] if replica.needs_readiness or pod not in voteless)
            if gaps := _replica_downtime(health, replica, [replica.pod, *replacements], at_s=self.at_s):
                replicas[replica] = gaps
        vertices = {
            vertex: gaps
            for vertex in self.vertices
            if (gaps := _vertex_downtime(health.states.overall(vertex), self.at_s))
        }
        returns_s = [
            gap.to_s - duration_s
            for gaps in replicas.values()
            for gap in gaps
            if gap.from_s < duration_s <= gap.to_s < math.inf
        ]
        moved = {pod: _first_node(health, chain[1]) for pod, chain in chains.items() if len(chain) > 1}
        starts_s = returns_s or list(_start_times_s(health, [chains[pod][-1] for pod in moved])) or [0.0]
        shrunk = frozenset(event.related for event in health.timeline.events if event.reason == VOTER_LOST)
        return ObservedRecovery(
            replicas=replicas,
            vertices=vertices,
            start_s=round(median(starts_s)),
            moved=moved,
            shrunk=shrunk,
            obsolete=frozenset(self._find_obsolete_pods(health.timeline.state, chains)),
        )

    def _find_obsolete_pods(self, end: ClusterState, pods: Iterable[int]) -> Iterator[int]:
        """Yield the DaemonSet pods among *pods* whose node is gone at the *end*. Nobody has to restore those."""
        for pod in pods:
            node = int(self._pod_nodes[pod])
            if node != PENDING and not end.node_exists[node] and pod_workload_kind(end, pod) == "DaemonSet":
                yield pod


def _merge_pod_faults(faults: Sequence[Fault]) -> Sequence[Fault]:
    """Combine the *faults* that name pods, and differ in nothing else. Each fault wakes all controllers twice."""
    by_name = [fault for fault in faults if fault.selector.pods]
    if not by_name:
        return faults
    pods = defaultdict[str, tuple[str, ...]](tuple)
    for fault in by_name:
        for namespace, names in fault.selector.pods.items():
            pods[namespace] += names
    merged = replace(by_name[0], selector=FaultSelector(pods=dict(pods)))
    return [merged, *(fault for fault in faults if not fault.selector.pods)]


def _pods_without_log(health: Health, before_s: float) -> set[int]:
    """Return the consensus group pods that started without their member's Raft log before the time *before_s*.

    Such a pod does not count as a replacement of the voting member.
    """
    logs = (voter_logs(health.timeline.state, group) for group in health.intrinsic.groups.values())
    return {pod for log in logs for pod, lost_s in log.lost_s.items() if lost_s < before_s}


def _first_node(health: Health, pod: int) -> int:
    """Return the first node that *pod* was bound to, or PENDING if it never was."""
    nodes = health.timeline.changes("pod_node").for_row(pod)[1]
    return int(next((node for node in nodes if node != PENDING), PENDING))


def copy_pod_recovery(recovery: ObservedRecovery, simulated_pod: int, pod: int) -> ObservedRecovery:
    """Derive the recovery from a failure of *pod* from that of *simulated_pod*, which is in the same workload.

    Only the downtime of *simulated_pod* itself is copied from *recovery*, not that of other pods or of Services.
    """
    replicas = [ReplicaSlot(simulated_pod, True), ReplicaSlot(simulated_pod, False)]
    gaps = {
        replica._replace(pod=pod): recovery.replicas[replica] for replica in replicas if replica in recovery.replicas
    }
    return ObservedRecovery(replicas=gaps, start_s=recovery.start_s, shrunk=recovery.shrunk)


def group_independent_workloads(graph: Graph, workloads: Iterable[Vertex]) -> list[list[Vertex]]:
    """Split *workloads* into groups whose pod failures can be simulated together in one run.

    Within a group, no workload's startup or probes depend on another member, directly or indirectly.
    """
    groups = list[tuple[list[Vertex], set[Vertex]]]()  # the members, and everything that they wait for
    for workload in workloads:
        targets = [dependency.target for dependency in graph.direct_dependencies(workload) if dependency.affects_pods]
        awaited = set(graph.with_dependencies(targets))
        for members, awaited_by_members in groups:
            if workload not in awaited_by_members and awaited.isdisjoint(members):
                members.append(workload)
                awaited_by_members.update(awaited)
                break
        else:
            groups.append(([workload], awaited))
    return [members for members, _ in groups]


def _replacement_chains(health: Health, pods: Sequence[int]) -> dict[int, list[int]]:
    """Map each of *pods* to a list of itself and its successive replacements."""
    state, chains = health.timeline.state, defaultdict[int, list[int]](list)
    replacements, is_over = ReplacementMatcher(state), state.pod_terminating | ~state.pod_active
    for first in pods:
        pod = first
        while pod != PENDING:
            chains[first].append(pod)
            stops_s = health.intrinsic.serving_changes_for([pod])[0]
            lost_s = float(stops_s[-1] if len(stops_s) else state.pod_created_s[pod])
            pod = replacements.match_replacement(pod, lost_s) if is_over[pod] else PENDING
    return chains


def _adopt_pending_pods(health: Health, chains: Mapping[int, list[int]], pending: Iterable[int]) -> None:
    """Count pods that were already Pending, and got a node during the run, as replacements of failed pods.

    *chains* maps each original pod to a list of itself and its replacements, and is updated in place. Each scheduled
    pod of *pending* joins one chain of its workload that has no replacement, or whose last one is still Pending.
    """
    state, workloads = health.timeline.state, health.intrinsic.pod_workloads
    unplaced = [chain for chain in chains.values() if len(chain) == 1 or state.pod_node[chain[-1]] == PENDING]
    for pod in (pod for pod in pending if state.pod_active[pod] and state.pod_node[pod] != PENDING):
        if chain := next((chain for chain in unplaced if workloads[chain[0]] == workloads[pod]), None):
            unplaced.remove(chain)
            chain[1:] = [*chain[1:-1], pod]


def _replica_downtime(health: Health, replica: ReplicaSlot, pods: Sequence[int], *, at_s: float) -> list[DownInterval]:
    """Return the intervals, relative to *at_s*, during which none of the *pods* of *replica* serves."""
    if replica.needs_readiness:
        times_s, _, step = health.intrinsic.serving_changes_for(pods)
    else:
        serving = [health.timeline.changes("pod_serving").for_row(pod) for pod in pods]
        rows = np.repeat(np.arange(len(pods)), [len(times_s) for times_s, _ in serving])
        times_s, values = (np.concatenate(column) for column in zip(*serving, strict=True))
        times_s, _, step = steps(times_s, rows, values > 0)
    times_s, up = count(np.append(0.0, times_s), np.append(0, step))
    return _down_intervals(times_s - at_s, up == 0)


def _vertex_downtime(states: StateSeries, at_s: float) -> list[DownInterval]:
    """Return the intervals, relative to *at_s*, during which a vertex with these *states* is down."""
    return [] if states is WORKING else _down_intervals(states.times_s - at_s, states.states == FAILS)


def _down_intervals(times_s: NDArray, is_down: NDArray[np.bool_]) -> list[DownInterval]:
    """Convert a step function to its nonempty down intervals, rounded to whole seconds and clipped at zero."""
    after_s = np.append(np.round(times_s).clip(min=0), np.inf).tolist()
    gaps = (DownInterval(after_s[first], after_s[past]) for first, past in zip(*runs(is_down), strict=True))
    return [gap for gap in gaps if gap.from_s < gap.to_s]


def _start_times_s(health: Health, pods: Sequence[int]) -> Iterator[float]:
    """Yield the time from binding to serving for each of *pods* that began to serve."""
    for pod in pods:
        bound_s = health.timeline.changes("pod_node").for_row(pod)[0]
        answers_s = health.intrinsic.serving_changes_for([pod])[0]
        if len(answers_s):
            yield float(answers_s[0] - bound_s[0])
