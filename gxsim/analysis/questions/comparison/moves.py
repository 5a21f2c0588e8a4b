"""List the pods that are moved, created or deleted between two placements."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import zip_longest
from typing import Annotated

from gxsim.analysis.fit.placement.place import Placed
from gxsim.kube.state import NO_OWNER, PENDING, pod_workload_key, pod_workload_kind
from gxsim.model.base.table import Row, Table, TableSchema

PENDING_LABEL = "Pending"
GIVEN_BY = ("gxsim diff", "gxsim whatif")


class MoveRow(Row, frozen=True):
    """Pods that are moved, created or deleted."""

    workload: Annotated[str, "Namespace and name of the workload"]
    kind: Annotated[str, "Kind of the workload"]
    pod: Annotated[str, "Name of the pod; empty where pods are interchangeable"]
    old: Annotated[str, "Node in the old placement, or Pending; empty: the pod is created", "From"]
    new: Annotated[str, "Node in the new placement, or Pending; empty: the pod is deleted", "To"]
    pods: Annotated[int, "Number of such pods", "Pods"]


MOVES = TableSchema.of(MoveRow, "moves", given_by=GIVEN_BY)


def count_newly_pending(moves: Table[MoveRow]) -> int:
    """Count the pods in the table *moves* that became Pending."""
    return sum(row.pods for row in moves.records() if row.new == PENDING_LABEL)


def build_moves_table(old: Placed, new: Placed) -> Table[MoveRow]:
    """Build the ``moves`` table: the pods that are moved, created or deleted between *old* and *new*."""
    before, after = _group_pod_nodes(old), _group_pod_nodes(new)
    for owner in new.state.owners:  # A manifest may take over a ReplicaSet whose controller the snapshot lacks.
        if owner.parent != NO_OWNER and (nodes := before.pop((owner.key, owner.kind, ""), None)):
            parent = new.state.owners[owner.parent]
            before.setdefault((parent.key, parent.kind, ""), []).extend(nodes)
    rows = []
    for workload, kind, pod in sorted(key for key in {*before, *after} if before.get(key) != after.get(key)):
        old_counts, new_counts = (Counter(side.get((workload, kind, pod), ())) for side in (before, after))
        for (source, target), pods in sorted(Counter(_pair_nodes(old_counts, new_counts)).items()):
            rows.append(MoveRow(workload=workload, kind=kind, pod=pod, old=source, new=target, pods=pods))
    return MOVES.build(rows)


def _group_pod_nodes(placed: Placed) -> dict[tuple[str, str, str], list[str]]:
    """Return the node name of each pod, grouped by (workload, kind, pod).

    Interchangeable pods have an empty pod name.
    """
    state, places = placed.state, defaultdict[tuple[str, str, str], list[str]](list)
    pods = state.pod_active.nonzero()[0]
    nodes_by_owner: dict[int, list[str]] = {}  # for interchangeable pods; shares its lists with `places`
    for pod, owner, node in zip(
        pods.tolist(), state.pod_owner[pods].tolist(), state.pod_node[pods].tolist(), strict=True
    ):
        if (nodes := nodes_by_owner.get(owner)) is None:
            kind = pod_workload_kind(state, pod)
            name = state.pod_key(pod) if kind in ("StatefulSet", "Pod") else ""
            nodes = places[pod_workload_key(state, pod), kind, name]
            if not name:
                nodes_by_owner[owner] = nodes
        nodes.append(PENDING_LABEL if node == PENDING else state.nodes[node].name)
    return places


def _pair_nodes(old_counts: Counter, new_counts: Counter) -> Iterator[tuple[str, str]]:
    """Return (old node, new node) for each pod that did not stay, given the pod counts per node on both sides.

    The old name is empty for a created pod, and the new name for a deleted one.
    """
    old_nodes, new_nodes = sorted((old_counts - new_counts).elements()), sorted((new_counts - old_counts).elements())
    return zip_longest(old_nodes, new_nodes, fillvalue="")
