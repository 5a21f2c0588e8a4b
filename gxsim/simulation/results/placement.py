"""Compare a configured Placement with what the scheduler would decide from the manifests alone."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from typing import Annotated

import numpy as np

from gxsim.kube.state import ClusterState, pod_workload_key, pod_workload_kind
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.node import HOSTNAME


class PlacementComparisonRow(Row, frozen=True):
    """Configured placement of each workload, compared with the scheduler's choice, and the rule that would enforce
    it.
    """

    workload: Annotated[str, "Namespace and name of the workload", "Workload"]
    kind: Annotated[str, "Kind of the workload"]
    given: Annotated[str, "Nodes in the configured Placement", "Configured"]
    scheduled: Annotated[str, "Nodes that the scheduler would choose from the manifests alone", "Scheduler's choice"]
    same: Annotated[bool, "Whether both placements are the same"]
    would_guarantee: Annotated[
        str, "Scheduling rule that enforces the configured nodes, and its trade-off", "Rule and trade-off"
    ]


PLACEMENT = TableSchema.of(PlacementComparisonRow, "placement")


def placement_table(given: ClusterState, scheduled: ClusterState) -> Table[PlacementComparisonRow]:
    """Build the table ``placement`` from the *given* and the *scheduled* state, skipping DaemonSets.

    The manifests do not enforce a placement that merely happens to match, so every row names the rule that would.
    """
    before, after = _nodes_by_workload(given), _nodes_by_workload(scheduled)
    rows = []
    for key, nodes in before.items():
        kind = nodes.pop("kind")
        other = after.get(key, {})
        if kind == "StatefulSet":
            same = all(other.get(pod) == node for pod, node in nodes.items())
            chosen = [other.get(pod, "") for pod in nodes]
        else:  # the pods of a Deployment are interchangeable
            chosen = [node for pod, node in other.items() if pod != "kind"]
            same = Counter(nodes.values()) == Counter(chosen)
        rows.append(
            PlacementComparisonRow(
                workload=key,
                kind=kind,
                given=_listed(nodes.values()),
                scheduled=_listed(chosen),
                same=same,
                would_guarantee=_enforcing_rule(kind, list(nodes.values())),
            )
        )
    return PLACEMENT.build(rows)


def _nodes_by_workload(state: ClusterState) -> Mapping[str, dict[str, str]]:
    """Map each workload to the node name of each of its pods ("" if Pending), plus its kind under ``kind``."""
    workloads: dict[str, dict[str, str]] = defaultdict(dict)
    for pod in np.flatnonzero(state.pod_active):
        kind = pod_workload_kind(state, int(pod))
        if kind == "DaemonSet":
            continue
        key = pod_workload_key(state, int(pod))
        node = int(state.pod_node[pod])
        workloads[key]["kind"] = kind
        workloads[key][state.pod_names[pod]] = state.node_name(node)
    return workloads


def _listed(nodes: Iterable[str]) -> str:
    return ", ".join(node or "Pending" for node in nodes)


def _enforcing_rule(kind: str, nodes: list[str]) -> str:
    """Describe the scheduling rule that forces pods onto exactly *nodes*, and the failover that it gives up."""
    distinct = sorted(set(nodes) - {""})
    if not distinct:
        return ""
    affinity = f"required node affinity {HOSTNAME} In [{', '.join(distinct)}]"
    if len(distinct) == 1:
        return f"{affinity}; no failover while {distinct[0]} is down"
    if len(distinct) == len(nodes):
        caveat = " (ordinals are not pinned)" if kind == "StatefulSet" else ""
        return f"{affinity} and required pod anti-affinity on {HOSTNAME}{caveat}; no failover for any pod"
    return f"{affinity}, with one workload per node to fix the counts; no failover to other nodes"
