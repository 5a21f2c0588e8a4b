"""Simulate the replacement of the nodes that a NodePool change makes drift."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit.placement.place import Placed, place_case
from gxsim.analysis.fit.placement.scale_down import describe_blockers, list_causes, list_workloads
from gxsim.analysis.fixes.edits.rollout_result import NodeDrift, RolloutResult
from gxsim.analysis.fixes.edits.rollout_tables import DriftedNodeRow
from gxsim.analysis.fixes.edits.rollouts import summarise_rollout
from gxsim.analysis.inputs.rollout import export_rollout
from gxsim.analysis.inputs.rollout_run import APPLY_AT_S, ManifestRollout
from gxsim.kube.node_pools.disruption import pods_to_move
from gxsim.kube.node_pools.drift import DriftedNode
from gxsim.kube.state import ClusterState
from gxsim.loader.control_plane.nodes import remove_nodes_from_model
from gxsim.simulation.drift import DriftReplacement
from gxsim.simulation.simulator import Simulation


def replace_drifted_nodes(before: Placed, drifts: Sequence[DriftedNode]) -> RolloutResult:
    """Simulate Karpenter replacing the nodes of *drifts* in the cluster *before*, which has the new NodePools."""
    deleted = {drift.pool.name for drift in drifts if drift.is_deleted}
    if deleted:
        pools = tuple(pool for pool in before.case.cluster.node_pools if pool.name not in deleted)
        before = place_case(replace(before.case, cluster=replace(before.case.cluster, node_pools=pools)))
    case, state = before.case, before.state
    by_row = {state.node_index[drift.node]: drift for drift in drifts}

    def create_remover(simulation: Simulation) -> DriftReplacement:
        return DriftReplacement(run=simulation, batches=(), drifts=by_row, profile=case.profile)

    start = SimulationStart(case, state=state)
    run = ManifestRollout(case, start, [drift.node for drift in drifts], create_remover)
    assert isinstance(run.drains, DriftReplacement)
    rows = tuple(_build_rows(state, run.state, run.drains))
    case = export_rollout(run)
    model = remove_nodes_from_model(case.model, [row.node for row in rows if row.replaced])[0]
    cluster = replace(case.cluster, shown_namespaces=before.case.cluster.namespaces_with_known_pods)
    result = summarise_rollout(before, run, place_case(replace(case, cluster=cluster, model=model)), lambda: start)
    return replace(result, rolled_out=False, took_s=0.0, drifts=(NodeDrift(state, rows),), orders=())


def _build_rows(initial: ClusterState, final: ClusterState, replacement: DriftReplacement) -> Iterator[DriftedNodeRow]:
    """Yield a row of ``NodeDrift.nodes`` for each node of *replacement*, which led from *initial* to *final*."""
    ends_s = {turn.node: turn.ends_s - APPLY_AT_S for turn in replacement.turns if turn.ends_s is not None}
    for node, drift in sorted(replacement.drifts.items(), key=lambda entry: entry[1].node):
        blockers = () if node in ends_s else replacement.blockers.get(node, ())
        is_unknown = bool(blockers) and all(blocker.cause.is_unknown for blocker in blockers)
        yield DriftedNodeRow(
            node=drift.node,
            pool=drift.pool.name,
            fields=", ".join(drift.fields),
            pods=len(pods_to_move(initial, [node])),
            replaced=None if is_unknown else node in ends_s,
            ends_s=ends_s.get(node),
            causes=list_causes(blockers),
            why=describe_blockers(blockers),
            workloads=list_workloads(final, blockers),
        )
