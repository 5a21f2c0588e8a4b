"""Compare scheduler configurations by placing the same pods again with each."""

from collections.abc import Mapping
from typing import Annotated

import numpy as np

from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import NodeDisruption, belongs_to_node
from gxsim.analysis.fit.placement.cost import Currency, summarise_cost
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState
from gxsim.model.base.table import Row, Table, TableSchema


class SchedulerComparisonRow(Row, frozen=True):
    """The placement that each scheduler configuration gives if all pods with a controller are recreated at once."""

    scheduler: Annotated[str, "The configuration; current: that of the input"]
    pending: Annotated[int, "Pods that find no node"]
    nodes_used: Annotated[int, "Nodes that run pods other than DaemonSet and static pods"]
    nodes_empty: Annotated[int, "The other nodes"]
    cost_per_month: Annotated[float | None, "What the used nodes cost; empty: unknown, or in several currencies"]
    currency: Currency


SCHEDULERS = TableSchema.of(SchedulerComparisonRow, "schedulers", given_by=("gxsim.cluster",))


def compare_schedulers(state: ClusterState, profiles: Mapping[str, SchedulerProfile]) -> Table[SchedulerComparisonRow]:
    """Build the ``schedulers`` table for the named *profiles*. Bare, static and DaemonSet pods stay on their nodes."""
    moving = [pod for pod in _workload_pods(state) if state.pod_owner[pod] != NO_OWNER]
    rows = []
    for name, profile in profiles.items():
        after = FitChecker(state, profile, NodeDisruption.DRAIN).reschedule((), moving).state
        nodes = after.pod_node[_workload_pods(after)].tolist()
        used = sorted(set(nodes) - {PENDING})
        cost = summarise_cost([after.nodes[node] for node in used])
        rows.append(
            SchedulerComparisonRow(
                scheduler=name,
                pending=nodes.count(PENDING),
                nodes_used=len(used),
                nodes_empty=int(after.node_exists.sum()) - len(used),
                cost_per_month=cost.cost_per_month,
                currency=cost.currency,
            )
        )
    return SCHEDULERS.build(rows)


def _workload_pods(state: ClusterState) -> list[int]:
    return [pod for pod in np.flatnonzero(state.pod_active).tolist() if not belongs_to_node(state, pod)]
