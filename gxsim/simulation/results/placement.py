"""The given starting placement against what the scheduler decides from the manifests alone."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping

import numpy as np

from gxsim.kube.state import PENDING, ClusterState, kind_of, workload_of
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.node import HOSTNAME

PLACEMENT = TableSchema(
    "placement",
    "Configured placement of each workload, compared with the scheduler's choice, and the rule that would enforce it",
    (
        Column("workload", str, "Namespace and name of the workload", "Workload"),
        Column("kind", str, "Kind of the workload"),
        Column("given", str, "Nodes in the configured Placement", "Configured"),
        Column(
            "scheduled", str, "Nodes that the scheduler would choose from the manifests alone", "Scheduler's choice"
        ),
        Column("same", bool, "Whether both placements are the same"),
        Column(
            "would_guarantee",
            str,
            "Scheduling rule that enforces the configured nodes, and its trade-off",
            "Rule and trade-off",
        ),
    ),
)


def placement_table(given: ClusterState, scheduled: ClusterState) -> Table:
    """One row per workload (DaemonSets left out): its nodes in both states, and what would force the given ones.

    Nothing in the manifests forces a placement that merely happens to agree, so the last column is filled for every
    workload; it names the strictest rule needed for exactly the given nodes.
    """
    before, after = _nodes_of(given), _nodes_of(scheduled)
    rows = []
    for key, nodes in before.items():
        kind = nodes.pop("kind")
        other = after.get(key, {})
        same = all(other.get(pod) == node for pod, node in nodes.items())
        if kind != "StatefulSet":  # pods of a Deployment are interchangeable
            same = Counter(nodes.values()) == Counter(v for k, v in other.items() if k != "kind")
        chosen = (
            [other.get(pod, "") for pod in nodes]
            if kind == "StatefulSet"
            else [v for k, v in other.items() if k != "kind"]
        )
        rows.append(
            {
                "workload": key,
                "kind": kind,
                "given": _listed(nodes.values()),
                "scheduled": _listed(chosen),
                "same": same,
                "would_guarantee": _rule(kind, list(nodes.values())),
            }
        )
    return PLACEMENT.table(rows)


def _nodes_of(state: ClusterState) -> Mapping[str, dict[str, str]]:
    """By workload: its kind, and the node of each of its pods ("" when Pending)."""
    workloads: dict[str, dict[str, str]] = defaultdict(dict)
    for pod in np.flatnonzero(state.pod_active):
        kind = kind_of(state, int(pod))
        if kind == "DaemonSet":
            continue
        key = workload_of(state, int(pod))
        node = int(state.pod_node[pod])
        workloads[key]["kind"] = kind
        workloads[key][state.pod_names[pod]] = state.nodes[node].name if node != PENDING else ""
    return workloads


def _listed(nodes: Iterable[str]) -> str:
    return ", ".join(node or "Pending" for node in nodes)


def _rule(kind: str, nodes: list[str]) -> str:
    """The rule that leaves the scheduler no other choice than *nodes*, and the failover that it costs."""
    distinct = sorted(set(nodes) - {""})
    if not distinct:
        return ""
    among = f"required node affinity {HOSTNAME} In [{', '.join(distinct)}]"
    if len(distinct) == 1:
        return f"{among}; no failover while {distinct[0]} is down"
    if len(distinct) == len(nodes):
        still_open = " (ordinals are not pinned)" if kind == "StatefulSet" else ""
        return f"{among} and required pod anti-affinity on {HOSTNAME}{still_open}; no failover for any pod"
    return f"{among}, with one workload per node to fix the counts; no failover to other nodes"
