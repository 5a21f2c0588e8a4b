"""Find the nodes whose drain is blocked, by draining each node separately."""

from collections import Counter
from functools import partial
from typing import NamedTuple

import numpy as np

from gxsim.analysis.drain.blockers import Obstacle
from gxsim.analysis.drain.drain_run import find_drain_blockers
from gxsim.analysis.fit.sampling import MAX_NODE_SETS
from gxsim.analysis.runs.parallel import map_failures
from gxsim.analysis.runs.runner import SimulationStart
from gxsim.analysis.runs.work_budget import estimate_work
from gxsim.kube.controllers.disruption.pdb import pdbs_for_pod, pdbs_with_current_status
from gxsim.kube.state import PENDING, ClusterState, pod_workload_kind
from gxsim.simulation.upgrade import TIMEOUT_S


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
