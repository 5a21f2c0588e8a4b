"""Propose a higher ``maxPods`` for nodes that have run out of nothing but pod slots."""

from collections.abc import Sequence
from math import ceil

from gxsim.analysis.fixes.remediation.causes import Unschedulable
from gxsim.analysis.fixes.remediation.changes import set_field
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.usable_nodes import find_usable_nodes
from gxsim.kube.state import ClusterState
from gxsim.kube.state.pod_addresses import count_usable_addresses
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.node import Node
from gxsim.util.units import listed

MAX_LIMIT = 250  # chosen: what a /24 has addresses for
STEP = 10  # chosen: the limit is a round number, and leaves slots for rollouts
MAX_NAMES = 3


def propose_max_pods(state: ClusterState, shortages: Sequence[tuple[Unschedulable, int]]) -> Proposal | None:
    """Return the limit under which the pods of *shortages* fit, or None if their nodes lack more than slots.

    Each shortage is a cause with its number of pods. On a cloud's nodes, the limit follows from the instance type or is
    fixed for the pool, so they get none.
    """
    if any(Constraint.RESOURCE in cause.fit_error.constraints for cause, _ in shortages):
        return None
    rows = set[int]()
    for cause, _ in shortages:
        rows |= find_usable_nodes(state, cause.template).difference(cause.failed)
    nodes = [state.nodes[row] for row in sorted(rows) if state.nodes[row].ready]
    if not nodes or any(node.is_deleted_with_instance for node in nodes):
        return None
    added = ceil(max(count for _, count in shortages) / len(nodes))
    needed = max(node.allocatable.get("pods", 0) for node in nodes) + added
    limit = min(STEP * (ceil(needed / STEP) + 1), *map(_count_addresses, nodes))
    if limit < needed:
        return None
    refs = (ObjectRef("Node", "", node.name) for node in nodes)
    edits = tuple(set_field(ref, "status.allocatable.pods", limit) for ref in refs)
    details = {"nodes": listed([node.name for node in nodes], MAX_NAMES), "limit": str(limit)}
    is_known = all(node.pod_networks for node in nodes)
    conditions = () if is_known else ("the pod network must have that many addresses for a node",)
    return Proposal(Remedy.MAX_PODS, details=details, conditions=conditions, edits=edits)


def _count_addresses(node: Node) -> int:
    return min([MAX_LIMIT, *map(count_usable_addresses, node.pod_networks)])
