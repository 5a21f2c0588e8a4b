"""Find the nodes that could be emptied, and the pods that prevent it."""

from collections.abc import Container, Sequence
from typing import Annotated

import numpy as np
from msgspec import structs

from gxsim.analysis.base.runs.parallel import map_failures
from gxsim.analysis.base.state.pdb_eviction import eviction_blocker
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import NodeDisruption, is_reschedulable
from gxsim.analysis.fit.outcomes import nodes_out_of_memory
from gxsim.analysis.fit.placement.replacement_admission import find_rejected_replacements
from gxsim.analysis.fit.placement.scale_down import (
    describe_keeping,
    describe_scale_down_blockers,
)
from gxsim.analysis.fit.sampling import MAX_NODE_SETS
from gxsim.kube.node_pools.disruption import NodeDecision
from gxsim.kube.scheduler import DEFAULT_PROFILE, SchedulerProfile
from gxsim.kube.state import PENDING, ClusterState, pod_workload_kind
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.model import Model
from gxsim.simulation.raft.control_plane_roles import find_protected_nodes


class EmptyingRow(Row, frozen=True):
    """Whether each node can be emptied, and which pods prevent it."""

    node: Annotated[str, "Name of the node", "Node"]
    pods: Annotated[int, "Pods on it", "Pods"]
    daemons: Annotated[int, "Pods of DaemonSets and static pods, which end with the node"]
    bare: Annotated[int, "Pods without a controller, which nothing replaces"]
    on_volumes: Annotated[int, "Pods whose volume only this node reaches"]
    to_move: Annotated[int, "The other pods, which need a new node", "To move"]
    pending: Annotated[int, "Pods for which no other node fits"]
    refused: Annotated[int, "Pods whose replacements admission rejects"]
    out_of_memory: Annotated[str | None, "Nodes that would run out of memory at actual usage; null: unknown"]
    held_by_budgets: Annotated[int, "Pods whose eviction a PDB currently blocks"]
    keep_autoscaler: Annotated[str | None, "Why its autoscaler keeps it even if all others stay; null: unknown"]
    can: Annotated[bool, "Whether the node can be emptied alone"]
    together: Annotated[bool, "Whether it can be emptied with all others marked so"] = False
    control_plane: Annotated[bool, "Whether it may run the control plane, which rules out its removal"] = False


EMPTYING = TableSchema.of(EmptyingRow, "emptying", given_by=("gxsim whatif",))


def build_emptying_table(
    state: ClusterState,
    model: Model | None = None,
    profile: SchedulerProfile = DEFAULT_PROFILE,
    decisions: Sequence[NodeDecision] = (),
) -> Table[EmptyingRow]:
    """Build the ``emptying`` table: for each node, whether its pods fit on the other nodes.

    ``together`` marks a set of nodes that can all be removed, chosen emptiest first. In a very large cluster, only the
    emptiest nodes are checked. *decisions* are those of the cluster's autoscalers, if it has any.
    """
    pod_nodes = state.pod_node[state.pod_active & (state.pod_node != PENDING)]
    pods = np.bincount(pod_nodes, minlength=len(state.nodes))
    nodes = np.flatnonzero(state.node_exists).tolist()
    irreplaceable, model = find_rejected_replacements(state), model or Model()
    emptiest = sorted(sorted(nodes, key=lambda node: (pods[node], node))[:MAX_NODE_SETS])
    node_rows = map_failures(
        lambda drained: _build_emptying_row(
            state, drained[0], irreplaceable=irreplaceable, model=model, profile=profile
        ),
        [(node,) for node in emptiest],
    )
    rows = dict(zip(emptiest, node_rows, strict=True))
    for node in find_protected_nodes(state, model).intersection(rows):
        rows[node] = structs.replace(rows[node], can=False, control_plane=True)
    for decision in (decision for decision in decisions if decision.node in rows):
        rows[decision.node] = structs.replace(rows[decision.node], keep_autoscaler=describe_keeping(decision))
    removed: list[int] = []
    for node in sorted((node for node, row in rows.items() if row.can), key=lambda node: (rows[node].pods, node)):
        rescheduled = FitChecker(state, profile, NodeDisruption.DRAIN).reschedule((*removed, node))
        must_stay = (
            rescheduled.pending or _find_pinned_pods(state, (*removed, node)) or nodes_out_of_memory(rescheduled, model)
        )
        if len(removed) + 1 < len(nodes) and not must_stay:
            removed.append(node)
    return EMPTYING.build(structs.replace(row, together=node in removed) for node, row in rows.items())


def _build_emptying_row(
    state: ClusterState, node: int, *, irreplaceable: Container[int], model: Model, profile: SchedulerProfile
) -> EmptyingRow:
    """Check whether *node* alone can be emptied.

    *irreplaceable* holds the pods whose replacements admission rejects.
    """
    pods = np.flatnonzero(state.pod_active & (state.pod_node == node)).tolist()
    daemons = [pod for pod in pods if pod_workload_kind(state, pod) == "DaemonSet" or state.pod_static[pod]]
    bare = [pod for pod in pods if pod_workload_kind(state, pod) == "Pod" and not state.pod_static[pod]]
    pinned = _find_pinned_pods(state, (node,))
    rescheduled = FitChecker(state, profile, NodeDisruption.DRAIN).reschedule((node,))
    pending, overcommitted = len(rescheduled.pending), nodes_out_of_memory(rescheduled, model)
    rejected = sum(pod in irreplaceable for pod in pods if pod not in daemons)
    return EmptyingRow(
        node=state.nodes[node].name,
        pods=len(pods),
        daemons=len(daemons),
        bare=len(bare),
        on_volumes=len(pinned),
        to_move=len(pods) - len(daemons) - len(bare) - len(pinned),
        pending=pending,
        refused=rejected,
        out_of_memory=None if overcommitted is None else ", ".join(overcommitted),
        held_by_budgets=sum(eviction_blocker(state, pod) is not None for pod in pods if pod not in daemons),
        keep_autoscaler=describe_scale_down_blockers(state, node),
        can=not (bare or pinned or pending or rejected or overcommitted) and len(state.nodes) > 1,
    )


def _find_pinned_pods(state: ClusterState, nodes: tuple[int, ...]) -> list[int]:
    """Return the indices of the pods on *nodes* that have a controller but cannot be rescheduled elsewhere.

    The usual cause is a volume that only these nodes can reach. DaemonSet pods are excluded.
    """
    pods = np.flatnonzero(state.pod_active & np.isin(state.pod_node, nodes)).tolist()
    return [
        pod
        for pod in pods
        if pod_workload_kind(state, pod) not in ("DaemonSet", "Pod")
        and not is_reschedulable(state, pod, nodes, NodeDisruption.DRAIN)
    ]
