"""Compare the totals of two placements, group by group, and sum the pods that move between groups of nodes."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np
from msgspec import structs

from gxsim.analysis.fit.placement.grouping import PENDING_GROUP, Grouping, group_nodes, parse_grouping
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fit.placement.resource_table import IDLE, RESOURCE
from gxsim.analysis.fit.placement.totals import (
    TOTALS,
    CapacityTotals,
    GroupChange,
    GroupMoveRow,
    TotalsRow,
    rank_absence,
    sort_groups,
    sum_capacity,
)
from gxsim.kube.state import ClusterState, pod_workload_key, pod_workload_kind
from gxsim.model.base.table import Column, Row, Table, TableSchema

GIVEN_BY = tuple(f"gxsim {command} --by" for command in ("lose", "drain", "whatif", "diff", "size", "run"))
KEYS = ("by", "group", "subgroup")
COUNTS = ("nodes", "pods", "allocatable_", "requests_", "cordoned_")  # how the names of such columns start
SIDES = {"old": "before", "new": "after"}
TOTALS_CHANGE = TableSchema[Row](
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
    changes, extended = join_totals(old.totals, new.totals), _list_extended(old.totals, new.totals)
    changes = sort_groups(changes, _tabulate_changes(changes, extended), sort_by)
    return replace(
        new,
        changes=changes,
        totals_change=_tabulate_changes(changes, extended),
        moves_by_group=sum_moves(before.state, after.state, grouping.node_key or Grouping(), namespace),
        before=old,
        when=when,
        sort_by=sort_by,
    )


def join_totals(old: Table[TotalsRow], new: Table[TotalsRow]) -> list[GroupChange]:
    """Pair the rows of each group. A group that one side lacks has no pods there, and no nodes."""
    before, after = ({(row.group, row.subgroup): row for row in table.records()} for table in (old, new))
    changes, extended = [], _list_extended(old, new)
    for key in after | before:
        old_row, new_row = before.get(key) or _empty_group(after[key]), after.get(key) or _empty_group(before[key])
        changes.append(GroupChange(*key, _widen(old_row, new_row, extended), _widen(new_row, old_row, extended)))
    groups = list(dict.fromkeys(change.group for change in changes))
    return sorted(changes, key=lambda change: (rank_absence(change), groups.index(change.group)))


def _list_extended(old: Table[TotalsRow], new: Table[TotalsRow]) -> list[str]:
    return list(dict.fromkeys(column.key for table in (new, old) for column in table.schema.columns if column.key))


def _empty_group(other: TotalsRow) -> TotalsRow:
    """Stand in for a group that only the *other* side has. Its counts are 0, and its usage and cost are empty."""
    cells = {
        column.attribute: _zero(other, column.reader(other)) if column.name.startswith(COUNTS) else None
        for column in TOTALS.for_each(RESOURCE, ()).columns
        if column.type is not str
    }
    return structs.replace(other, **cells, allocatable_extended={}, requests_extended={})


def _widen(row: TotalsRow, other: TotalsRow, extended: Sequence[str]) -> TotalsRow:
    """Give *row* each of the *extended* resources, of which some may exist only on the *other* side."""

    def fill(amounts: Mapping[str, int | None], others: Mapping[str, int | None]) -> dict[str, int | None]:
        return {name: amounts.get(name, _zero(row, others.get(name))) for name in extended}

    return structs.replace(
        row,
        allocatable_extended=fill(row.allocatable_extended, other.allocatable_extended),
        requests_extended=fill(row.requests_extended, other.requests_extended),
    )


def _zero(row: TotalsRow, other_count: int | None) -> int | None:
    return None if other_count is None or row.group == IDLE else 0


def _tabulate_changes(changes: Sequence[GroupChange], extended: Sequence[str]) -> Table[Row]:
    totals, schema = TOTALS.for_each(RESOURCE, extended), TOTALS_CHANGE.for_each(RESOURCE, extended)
    old, new = totals.build(change.old for change in changes), totals.build(change.new for change in changes)
    cells = {name: new.columns[name] for name in KEYS}
    for side, table in zip(SIDES, (old, new), strict=True):
        cells |= {f"{side}_{name}": values for name, values in table.columns.items()}
    return Table(schema, {column.name: cells[column.name] for column in schema.columns})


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
        kind, node = pod_workload_kind(state, pod), state.node_name(int(state.pod_node[pod]))
        if kind != "DaemonSet" and namespace in ("", state.template_of(pod).namespace):
            counts.setdefault((kind, pod_workload_key(state, pod)), Counter())[node] += 1
    return counts
