"""Simulate ``kubectl drain`` on a sequence of nodes, record when each drain starts and ends, and find blocked ones."""

from collections import Counter
from collections.abc import Sequence
from functools import partial
from typing import NamedTuple

import numpy as np
from msgspec import Struct

from gxsim.analysis.base.runs.parallel import map_failures
from gxsim.analysis.base.runs.runner import CompletedRun, RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.base.runs.work_budget import estimate_work
from gxsim.analysis.fit.sampling import MAX_NODE_SETS
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.questions.drain.blockers import (
    BEGIN_S,
    Obstacle,
    find_blocked_evictions,
    find_control_plane_blockers,
    find_terminating_pods,
)
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.disruption.pdb import pdbs_for_pod, pdbs_with_current_status
from gxsim.kube.state import PENDING, ClusterState, pod_workload_kind
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.upgrade import TIMEOUT_S

PAUSE_S = 1.0  # between the end of one drain and the start of the next
SCALING_S = 300.0  # time allowed for the extra replicas of a fix to become Ready


class DrainSequence(Struct, frozen=True):
    """A simulated sequence of drains: the start and end time of each, and the run that contains them all.

    An end time is None if that drain times out.
    """

    starts: tuple[float, ...]
    ends: tuple[float | None, ...]
    run: CompletedRun

    def timed_out_s(self, order: Sequence[int], timeout_s: float) -> dict[int, float]:
        """Return the time at which each blocked drain times out, by node index. *order* lists the drained nodes."""
        times = zip(order, self.starts, self.ends, strict=True)
        return {node: starts_s + timeout_s for node, starts_s, ends_s in times if ends_s is None}


def find_drain_blockers(start: SimulationStart, nodes: Sequence[int]) -> list[Obstacle] | None:
    """Simulate the drain of *nodes* and return what blocks it, or None if it completes."""
    drains = simulate_drains(start, nodes, TIMEOUT_S)
    if not (timed_out_s := drains.timed_out_s(nodes, TIMEOUT_S)):
        return None
    blocked_evictions = find_blocked_evictions(start.state, nodes, drains.run, start.case)
    return [
        *(obstacle for obstacle in blocked_evictions if obstacle.blocks),
        *find_control_plane_blockers(timed_out_s, Health(drains.run.timeline, start.case.model)),
        *find_terminating_pods(start.state, timed_out_s, drains.run),
    ]


def rerun_drains(order: Sequence[int], timeout_s: float, start: SimulationStart) -> CompletedRun:
    """Simulate draining the nodes with the indices *order* from another initial state, and return the run.

    The run has no tables.
    """
    return simulate_drains(start, order, timeout_s, table_names=()).run


def simulate_fixed_duration_s(
    start: SimulationStart, order: Sequence[int], timeout_s: float, remedies: Sequence[Proposal]
) -> float | None:
    """Return how long draining the nodes in *order* takes once the fixes *remedies* are applied to the blockers.

    Return None if there is no fix, a fix cannot be simulated, or a drain still exceeds *timeout_s*.
    """
    scaling = [remedy for remedy in remedies if remedy.replicas]
    switchovers = [remedy for remedy in remedies if remedy.remedy is Remedy.SWITCHOVER]
    if not remedies or len(scaling) + len(switchovers) < len(remedies):
        return None
    switches = [change for remedy in switchovers for change in remedy.edits]
    try:
        fixed_start = SimulationStart(apply_changes(start.case, switches)) if switches else start
    except ScenarioError:  # a pod that an earlier change created has no document to edit
        return None
    fixed = simulate_drains(fixed_start, order, timeout_s, scaling, table_names=())
    ends = [ends_s for ends_s in fixed.ends if ends_s is not None]
    return ends[-1] - fixed.starts[0] if len(ends) == len(order) else None


def simulate_drains(
    start: SimulationStart,
    order: Sequence[int],
    timeout_s: float,
    remedies: Sequence[Proposal] = (),
    *,
    table_names: Sequence[str] = ("pods", "services"),
) -> DrainSequence:
    """Cordon the nodes in *order*, then simulate their drains one after another.

    The workloads of *remedies* are scaled up first, and get ``SCALING_S`` to become Ready. The run has the tables
    *table_names*.
    """
    names = [start.state.nodes[node].name for node in order]
    starts, ends, start_s = list[float](), list[float | None](), BEGIN_S + (SCALING_S if remedies else 0.0)
    actions = [*_build_scale_operations(remedies), _build_node_fault("node-cordon", names, start_s)]
    for name in names:
        starts.append(start_s)
        actions.append(_build_node_fault("node-drain", [name], start_s))
        spec = RunSpec(faults=(), horizon_s=start_s + timeout_s)
        is_last = len(starts) == len(names)  # An earlier run only finds out when the next drain starts.
        run = next(simulate_failures(start, actions, [spec], table_names if is_last else ()))
        ends.append(_find_drain_end_s(run, name))
        start_s = start_s + timeout_s if ends[-1] is None else ends[-1] + PAUSE_S
    return DrainSequence(tuple(starts), tuple(ends), run)


def _build_scale_operations(remedies: Sequence[Proposal]) -> list[Fault]:
    """Build one ``scale`` operation at ``BEGIN_S`` per workload of *remedies*. Its last remedy sets the replicas."""
    counts = {f"{ref.namespace}/{ref.kind}/{ref.name}": item.replicas for item in remedies if (ref := item.subject)}
    return [
        Fault(
            name=f"scale/{workload}",
            kind="Operation",
            action="scale",
            selector=FaultSelector(workloads=(workload,)),
            parameters={"replicas": replicas},
            at_s=BEGIN_S,
        )
        for workload, replicas in counts.items()
    ]


def simulate_uncordon(
    start: SimulationStart, order: Sequence[int], drains: DrainSequence, timeout_s: float
) -> CompletedRun:
    """Repeat the *drains* of the nodes in *order*, then uncordon them all and simulate for another *timeout_s*."""
    names, until_s = [start.state.nodes[node].name for node in order], drains.run.spec.horizon_s
    actions = [_build_node_fault("node-cordon", names, BEGIN_S, until_s)]
    actions += [
        _build_node_fault("node-drain", [name], starts_s, until_s)
        for name, starts_s in zip(names, drains.starts, strict=True)
    ]
    return next(simulate_failures(start, actions, [RunSpec(faults=(), horizon_s=until_s + timeout_s)], ("pods",)))


def _build_node_fault(action: str, names: Sequence[str], at_s: float, until_s: float | None = None) -> Fault:
    return Fault(
        name=f"{action}/{', '.join(names)}",
        kind="NodeChaos",
        action=action,
        selector=FaultSelector(nodes=tuple(names)),
        at_s=at_s,
        duration_s=None if until_s is None else until_s - at_s,
    )


def _find_drain_end_s(run: CompletedRun, node: str) -> float | None:
    """Return the time at which the drain of *node* completed, or None if it did not complete in *run*."""
    events = run.timeline.events
    return next((event.time_s for event in events if event.reason == "NodeDrained" and event.name == node), None)


class BlockedDrains(NamedTuple):
    """Nodes that cannot be drained.

    ``blockers`` maps each node name to what blocks its drain. ``not_simulated`` counts further nodes that may be
    blocked.
    """

    blockers: dict[str, list[Obstacle]]
    not_simulated: int


def find_blocked_drains(start: SimulationStart, max_nodes: int) -> BlockedDrains:
    """Simulate the drain of up to *max_nodes* nodes, one at a time, and return those that are blocked.

    In a large cluster, only nodes with a possible blocker are simulated, plus one other node. If that node is blocked
    too, as when the control plane is down, all nodes become candidates.
    """
    state = start.state
    nodes = list(range(len(state.nodes)))
    if len(nodes) > MAX_NODE_SETS:
        suspects = find_suspect_nodes(state)
        others = [node for node in nodes if node not in suspects]
        nodes = list(suspects)
        if others and find_drain_blockers(start, others[:1]) is not None:
            nodes += others
    simulated = sorted(nodes[:max_nodes])
    drains, work = [(node,) for node in simulated], len(simulated) * estimate_work(state)
    results = map_failures(partial(find_drain_blockers, start), drains, "drains", work)
    blockers = {
        state.nodes[node].name: obstacles
        for node, obstacles in zip(simulated, results, strict=True)
        if obstacles is not None
    }
    return BlockedDrains(blockers, len(nodes) - len(simulated))


def find_suspect_nodes(state: ClusterState) -> dict[int, None]:
    """Return the indices of the nodes whose drain may be blocked, as an ordered set.

    First come the nodes that are not Ready, or have a pod with a long grace period, several PDBs or a PDB that allows
    no disruption. Last come those with more pods of one PDB than it allows at a time, which usually only have to wait.
    """
    allowed = {pdb.key: pdb.disruptions_allowed or 0 for pdb in pdbs_with_current_status(state)}
    stuck, eviction_counts = [row for row, node in enumerate(state.nodes) if not node.ready], Counter[tuple[int, str]]()
    for pod in np.flatnonzero(state.pod_exists & ~state.pod_static & (state.pod_node != PENDING)).tolist():
        if pod_workload_kind(state, pod) == "DaemonSet":
            continue
        node, pdb_keys = int(state.pod_node[pod]), [pdb.key for pdb in pdbs_for_pod(state, pod)]
        is_slow = state.template_of(pod).termination_grace_period_s >= TIMEOUT_S / 2
        if is_slow or len(pdb_keys) > 1 or any(not allowed[pdb_key] for pdb_key in pdb_keys):
            stuck.append(node)
        eviction_counts.update((node, pdb_key) for pdb_key in pdb_keys)
    delayed = (node for (node, pdb_key), count in eviction_counts.items() if count > allowed[pdb_key])
    return dict.fromkeys((*stuck, *delayed))
