"""Tabulate how the pods of each node are rescheduled if that node fails, before a run begins."""

from dataclasses import replace
from typing import Annotated

import numpy as np
from msgspec import structs

from gxsim.analysis.base.runs.control_plane_failures import ControlPlaneFailures
from gxsim.analysis.base.runs.parallel import Nodes, map_failures
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import NodeDisruption
from gxsim.analysis.fit.outcomes import Rescheduling, pending_reason
from gxsim.analysis.fit.sampling import choose_single_nodes
from gxsim.kube.scheduler import DEFAULT_PROFILE, SchedulerProfile
from gxsim.kube.state import CPU, MEMORY, ClusterState
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.model import Model
from gxsim.simulation.results.nodes import allocatable_resources, has_known_size


class FailureHeadroomRow(Row, frozen=True):
    """How the pods of each node are rescheduled if that node fails."""

    node_lost: Annotated[str, "The failed node", "Without"]
    pods: Annotated[int, "Pods on it", "Pods"]
    stay_with_node: Annotated[int, "Pods that are not rescheduled while the node is down", "Stay"]
    to_move: Annotated[int, "The other pods, which need a new node"]
    placed: Annotated[int, "Pods for which the scheduler finds a node", "Placed"]
    pending: Annotated[int, "Pods for which no node fits", "Pending"]
    largest_cpu_percent: Annotated[float | None, "Largest share of CPU requested on a remaining node", "Fullest cpu"]
    largest_memory_percent: Annotated[
        float | None, "Largest share of memory requested on a remaining node", "Fullest memory"
    ]
    first_refusal: Annotated[
        str, "The first Pending pod with the scheduler's reason, or why nothing is scheduled", "First refusal"
    ]


HEADROOM = TableSchema.of(FailureHeadroomRow, "headroom")


def node_failure_headroom(
    state: ClusterState, model: Model | None = None, profile: SchedulerProfile = DEFAULT_PROFILE
) -> Table[FailureHeadroomRow]:
    """Tabulate how the pods of each node are rescheduled if that node fails.

    In a large cluster, only the costliest nodes get a row. With a *model*, no pod is placed after a failure that takes
    down the control plane.
    """
    control_plane = ControlPlaneFailures(state, model) if model else None
    checker = FitChecker(state, profile, NodeDisruption.FAILURE)

    def build_row(failed_nodes: Nodes) -> FailureHeadroomRow:
        rescheduling = checker.reschedule(failed_nodes)
        if control_plane and (cause := control_plane.explain_outage(failed_nodes)):
            row = _headroom_row(replace(rescheduling, state=state, moved=(), pending=()))
            return structs.replace(row, first_refusal=cause)
        return _headroom_row(rescheduling)

    return HEADROOM.build(map_failures(build_row, choose_single_nodes(state)))


def _headroom_row(rescheduling: Rescheduling) -> FailureHeadroomRow:
    """Build the row of the table ``headroom`` for the failure of one node."""
    state = rescheduling.state
    remaining = np.ones(len(state.nodes), bool)
    remaining[list(rescheduling.nodes)] = False
    requested_percent = (
        100.0
        * state.requested[remaining][:, [CPU, MEMORY]]
        / np.maximum(allocatable_resources(state)[remaining, :2], 1)
    )
    largest = requested_percent.max(axis=0) if remaining.any() else np.zeros(2)
    is_known = has_known_size(state)[remaining].all()
    first_pending = rescheduling.pending[0] if rescheduling.pending else None
    return FailureHeadroomRow(
        node_lost=state.nodes[rescheduling.nodes[0]].name,
        pods=rescheduling.affected_count,
        stay_with_node=rescheduling.staying_count,
        to_move=rescheduling.affected_count - rescheduling.staying_count,
        placed=len(rescheduling.moved),
        pending=len(rescheduling.pending),
        largest_cpu_percent=float(largest[0]) if is_known else None,
        largest_memory_percent=float(largest[1]) if is_known else None,
        first_refusal=(f"{state.pod_key(first_pending.pod)}: {pending_reason(first_pending)}" if first_pending else ""),
    )
