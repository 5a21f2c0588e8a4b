"""Compare scheduler configurations by placing the same pods again with each."""

from collections.abc import Mapping

import numpy as np

from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import NodeDisruption, belongs_to_node
from gxsim.analysis.placement.cost import COST, summarise_cost
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState
from gxsim.model.base.table import Column, Table, TableSchema

SCHEDULERS = TableSchema(
    "schedulers",
    "The placement that each scheduler configuration gives if all pods with a controller are recreated at once",
    (
        Column("scheduler", str, "The configuration; current: that of the input"),
        Column("pending", int, "Pods that find no node"),
        Column("nodes_used", int, "Nodes that run pods other than DaemonSet and static pods"),
        Column("nodes_empty", int, "The other nodes"),
        Column("cost_per_month", float, "What the used nodes cost; empty: unknown, or in several currencies"),
        COST["currency"],
    ),
    ("gxsim.cluster",),
)


def compare_schedulers(state: ClusterState, profiles: Mapping[str, SchedulerProfile]) -> Table:
    """Build the ``schedulers`` table for the named *profiles*. Bare, static and DaemonSet pods stay on their nodes."""
    moving = [pod for pod in _workload_pods(state) if state.pod_owner[pod] != NO_OWNER]
    rows = []
    for name, profile in profiles.items():
        after = FitChecker(state, profile, NodeDisruption.DRAIN).reschedule((), moving).state
        nodes = after.pod_node[_workload_pods(after)].tolist()
        used = sorted(set(nodes) - {PENDING})
        cost = summarise_cost([after.nodes[node] for node in used])
        rows.append(
            {
                "scheduler": name,
                "pending": nodes.count(PENDING),
                "nodes_used": len(used),
                "nodes_empty": int(after.node_exists.sum()) - len(used),
                "cost_per_month": cost["cost_per_month"],
                "currency": cost["currency"],
            }
        )
    return SCHEDULERS.table(rows)


def _workload_pods(state: ClusterState) -> list[int]:
    return [pod for pod in np.flatnonzero(state.pod_active).tolist() if not belongs_to_node(state, pod)]
