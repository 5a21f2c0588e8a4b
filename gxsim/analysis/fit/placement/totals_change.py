"""Compare the totals of two placements, group by group, and sum the pods that move between groups of nodes."""

from collections import Counter
from dataclasses import replace
from typing import Annotated

import numpy as np

from gxsim.analysis.fit.placement.grouping import PENDING_GROUP, Grouping, group_nodes, parse_grouping
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fit.placement.resource_table import IDLE, RESOURCE, Cells
from gxsim.analysis.fit.placement.totals import TOTALS, CapacityTotals, rank_absence, sort_groups, sum_capacity
from gxsim.kube.state import PENDING, ClusterState, pod_workload_key, pod_workload_kind
from gxsim.model.base.table import Column, Row, Table, TableSchema

GIVEN_BY = tuple(f"gxsim {command} --by" for command in ("lose", "drain", "whatif", "diff", "size", "run"))
KEYS = ("by", "group", "subgroup")
SIDES = {"old": "before", "new": "after"}
TOTALS_CHANGE = TableSchema(
    "totals_change",
    "The table totals before and after a failure or a change",
    (
        *(TOTALS[name] for name in KEYS),
        *(
            Column(f"{side}_{column.name}", column.type, f"{column.name} of totals, {moment}")
            for column in TOTALS.columns
            if column.type in (int, float)
            for side, moment in SIDES.items()
        ),
    ),
    GIVEN_BY,
)


class GroupMoveRow(Row, frozen=True):
    """Pods that have moved, by the first key that is of nodes, or else by pool."""

    old: Annotated[str, f"The group of the node that they left; {PENDING_GROUP}: they had none", "From"]
    new: Annotated[str, f"The group of the node of their replacements; {PENDING_GROUP}: these have none", "To"]
    pods: Annotated[int, "Their number", "Pods moved"]
    to_new_nodes: Annotated[int, "Those of them on nodes that did not exist before", "To new nodes"]


MOVES_BY_GROUP = TableSchema.of(GroupMoveRow, "moves_by_group", given_by=GIVEN_BY)


def compare_capacity(
    before: Placed, after: Placed, when: str, by: str, *, namespace: str = "", sort_by: str = ""
) -> CapacityTotals:
    """Return the totals of *after* by the keys in *by*, with their change from *before*. Raises ScenarioError.

    *when* is the moment of *after*. A column of ``totals`` in *sort_by* stands for its value afterwards.
    """
    grouping = parse_grouping(by, before.state, after.state)
    old, new = (sum_capacity(placed, grouping, namespace) for placed in (before, after))
    if sort_by in new.totals.columns:
        sort_by = f"new_{sort_by}"
    return replace(
        new,
        totals_change=sort_groups(join_totals(old.totals, new.totals), sort_by),
        moves_by_group=sum_moves(before.state, after.state, grouping.node_key or Grouping(), namespace),
        before=old,
        when=when,
        sort_by=sort_by,
    )


def join_totals(old: Table, new: Table) -> Table:
    """Build the table ``totals_change``. A group that one side lacks has no pods there, and no nodes."""
    sides = {"new": new, "old": old}
    rows: dict[tuple[str, str], Cells] = {}
    for side, table in sides.items():
        for row in table.rows():
            joined = rows.setdefault((row["group"], row["subgroup"]), {name: row[name] for name in KEYS})
            joined |= {f"{side}_{name}": value for name, value in row.items()}
    plain = TOTALS.for_each(RESOURCE, ())
    names = dict.fromkeys(name for table in sides.values() for name in table.columns)
    added = (name for name in names if name not in (column.name for column in plain.columns))
    schema = TOTALS_CHANGE.for_each(RESOURCE, dict.fromkeys(name.partition("_")[2] for name in added))
    groups = list(dict.fromkeys(group for group, _ in rows))
    ordered = sorted(rows.values(), key=lambda row: (rank_absence(row), groups.index(row["group"])))
    return schema.table({column.name: _read_cell(row, column.name) for column in schema.columns} for row in ordered)


def _read_cell(row: Cells, name: str) -> object:
    """Return a cell of a joined *row*. On the side that lacks the group, a count is 0, and usage and cost are empty."""
    if name in row:
        return row[name]
    side, _, column = name.partition("_")
    other = row.get(f"{'new' if side == 'old' else 'old'}_{column}")
    is_count = column.startswith(("nodes", "pods", "allocatable_", "requests_", "cordoned_"))
    return 0 if is_count and other is not None and row["group"] != IDLE else None


def sum_moves(before: ClusterState, after: ClusterState, key: Grouping, namespace: str = "") -> Table[GroupMoveRow]:
    """Build the table ``moves_by_group``. The pods that a workload only gains or loses have not moved."""
    old_groups, new_groups = (_name_groups(state, key) for state in (before, after))
    old_nodes, new_nodes = (_count_pods(state, namespace) for state in (before, after))
    pods, to_new_nodes = Counter[tuple[str, str]](), Counter[tuple[str, str]]()
    for workload, old in old_nodes.items():
        new = new_nodes.get(workload, Counter())
        left = sorted((old - new).elements(), key=lambda node: (old_groups[node], node))
        arrived = sorted((new - old).elements(), key=lambda node: (new_groups[node], node))
        for source in sorted(left, key=lambda node: old_groups[node] not in map(new_groups.get, arrived)):
            if not arrived:
                break
            # Replicas are interchangeable, so one that could have stayed in its group is counted as staying.
            target = next((node for node in arrived if new_groups[node] == old_groups[source]), arrived[0])
            arrived.remove(target)
            pods[old_groups[source], new_groups[target]] += 1
            to_new_nodes[old_groups[source], new_groups[target]] += target not in old_groups
    return MOVES_BY_GROUP.build(
        GroupMoveRow(old=old, new=new, pods=count, to_new_nodes=to_new_nodes[old, new])
        for (old, new), count in sorted(pods.items(), key=lambda entry: (-entry[1], entry[0]))
    )


def _name_groups(state: ClusterState, key: Grouping) -> dict[str, str]:
    """Return the group of each node by its name, even if it is down. The empty name stands for no node."""
    return {"": PENDING_GROUP} | {state.nodes[row].name: group for row, group in group_nodes(state, key).items()}


def _count_pods(state: ClusterState, namespace: str) -> dict[tuple[str, str], Counter[str]]:
    """Count the pods of each workload by node name. The pods of a DaemonSet never move."""
    counts: dict[tuple[str, str], Counter[str]] = {}
    for pod in np.flatnonzero(state.pod_active).tolist():
        kind, node = pod_workload_kind(state, pod), int(state.pod_node[pod])
        if kind != "DaemonSet" and namespace in ("", state.template_of(pod).namespace):
            name = "" if node == PENDING else state.nodes[node].name
            counts.setdefault((kind, pod_workload_key(state, pod)), Counter())[name] += 1
    return counts
