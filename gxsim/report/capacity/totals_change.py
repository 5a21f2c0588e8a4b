"""Show the table ``totals_change``: each group before and after, side by side."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from typing import Any, NamedTuple

from gxsim.analysis.fit.placement.blocker_labels import resource_label
from gxsim.analysis.fit.placement.devices import ACCELERATOR
from gxsim.analysis.fit.placement.grouping import DOWN_GROUP, PENDING_GROUP, Grouping, GroupKind
from gxsim.analysis.fit.placement.resource_table import IDLE, RESOURCE
from gxsim.analysis.fit.placement.totals import (
    AMOUNT_UNITS,
    TOTALS,
    CapacityTotals,
    GroupChange,
    TotalsRow,
    rank_absence,
)
from gxsim.analysis.fit.placement.totals_change import MOVES_BY_GROUP, TOTALS_CHANGE
from gxsim.report.capacity.group_cells import (
    MAX_NOTEBOOK_GROUPS,
    GridColumn,
    add_up,
    build_group_grid,
    find_group_of_nodes,
    format_number,
    title_of,
)
from gxsim.report.common.answer import Answer
from gxsim.report.common.document import tables_document
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.report.text.grid import Cell, Grid, keep_constant_columns
from gxsim.report.text.name_lists import current_name_lists
from gxsim.report.text.table_drawing import draw_table

MAX_SCREEN_GROUPS = 12  # of each sort: named, down and Pending; the others share a row
TITLES = {"cpu_milli": "CPU requested", "memory_bytes": "Memory requested"}


class TotalsChange(NamedTuple):
    """The ``groups`` of a change. ``node_groups`` has those of nodes that a key of pods divides, before and after."""

    groups: Sequence[GroupChange]
    grouping: Grouping
    when: str
    node_groups: tuple[Mapping[str, TotalsRow], Mapping[str, TotalsRow]] = ({}, {})
    sort_by: str = ""

    @classmethod
    def of(cls, result: CapacityTotals) -> TotalsChange:
        """Return the change in *result*, which must have one."""
        assert result.before is not None
        node_groups = result.before.node_groups, result.node_groups
        return cls(result.changes, result.grouping, result.when, node_groups, result.sort_by)

    def list_groups(self, max_groups: int | None = None) -> list[GroupChange]:
        """List the rows without the idle rest. Beyond *max_groups* of a sort, unchanged ones are summed first."""
        rows = [entry for entry in self.groups if entry.group != IDLE]
        folded: list[GroupChange] = []
        for _, entries in groupby(sorted(rows, key=rank_absence), rank_absence):
            groups = list(entries)
            if max_groups is None or len(groups) <= max_groups:
                folded += groups
                continue
            if not self.sort_by:
                groups.sort(key=lambda group: not _has_changed(group))
            folded += [*groups[: max_groups - 1], _sum_others(groups[max_groups - 1 :])]
        return folded

    def list_allocatable(self, group: GroupChange, amount: str) -> list[int | None]:
        """Return what the nodes of *group* offer before and after. A key of pods does not divide that."""
        sides = zip((group.old, group.new), self.node_groups, strict=True)
        return [find_usable(find_group_of_nodes(self.grouping, group, nodes) or row, amount) for row, nodes in sides]

    def format_requests(self, group: GroupChange, amount: str) -> str:
        """Format the requests of *group* on both sides: as shares if it has nodes that are up, or else as amounts."""
        capacities, texts = self.list_allocatable(group, amount), []
        for row, allocatable in zip((group.old, group.new), capacities, strict=True):
            requested = row.get_amounts(amount).requests
            if any(capacities):
                texts.append(f"{requested / allocatable:.0%}" if allocatable else None)
            else:
                texts.append(format_number(amount, requested))
        return format_change(*texts)


def find_usable(group: TotalsRow, amount: str) -> int | None:
    """Return the allocatable *amount* of *group* without what is free on cordoned nodes, or 0 if all are cordoned."""
    amounts = group.get_amounts(amount)
    if not amounts.allocatable:
        return amounts.allocatable
    return 0 if group.nodes_cordoned == group.nodes else amounts.allocatable - (amounts.cordoned or 0)


def format_change(old: object, new: object) -> str:
    """Format a value before and after, or once if it stays."""
    return " → ".join(dict.fromkeys("–" if value is None else str(value) for value in (old, new)))


def change_answer(result: CapacityTotals) -> Answer:
    """Report ``Reply.capacity``."""
    change = TotalsChange.of(result)
    return Answer(
        headline=_write_headline(change),
        table=change_grid(change, MAX_NOTEBOOK_GROUPS),
        second_table=_group_moves_grid(result),
        document=dict,
        beginning=result.before.beginning if result.before else None,
    )


def with_totals_change(answer: Answer, result: CapacityTotals) -> Answer:
    """Add the change of the totals to the *answer* of a command, in place of the table that it has by default."""
    grid, moves = change_grid(TotalsChange.of(result)), _group_moves_grid(result)
    tables = [table for table in (result.totals_change, result.moves_by_group) if table is not None]
    second = answer.table or moves
    displaced = [other for other in (answer.second_table, moves) if other and other is not second]

    def build_document() -> dict[str, Any]:
        document = answer.document()
        return document | {"tables": document["tables"] | tables_document("", tables)["tables"]}

    return replace(
        answer,
        table=grid,
        second_table=second,
        foot=replace(answer.foot, checked=[f"The totals read: before → {result.when}.", *answer.foot.checked]),
        details=lambda: [*displaced, *answer.details()],
        document=build_document,
        main_table=TOTALS_CHANGE.name,
        unfiltered_tables=(*answer.unfiltered_tables, TOTALS_CHANGE.name, MOVES_BY_GROUP.name),
    )


def change_grid(
    change: TotalsChange, max_groups: int | None = MAX_SCREEN_GROUPS, more_columns: Sequence[GridColumn] = ()
) -> Grid:
    """Tabulate each group before and after. No screen cuts the rows of what is down or Pending."""
    groups = change.list_groups(None if current_name_lists().min_names else max_groups)
    columns = [*_list_columns(change, groups), *more_columns]
    title = f"{title_of(change.grouping)} {change.when}"
    grid = build_group_grid(TOTALS_CHANGE.name, title, change.grouping, groups, columns, moment=change.when)
    return replace(grid, min_rows=len(groups) if max_groups else 0)


def _list_columns(change: TotalsChange, groups: Sequence[GroupChange]) -> Iterator[GridColumn]:
    extended = change.groups[0].new.requests_extended if change.groups else {}

    def format_both(column: str) -> list[str]:
        read = TOTALS.for_each(RESOURCE, extended)[column].reader
        return [
            format_change(*(format_number(column, read(row)) for row in (group.old, group.new))) for group in groups
        ]

    if change.grouping.is_of_nodes and change.grouping != Grouping(GroupKind.NODE):
        yield "Nodes", ["" if text == "–" else text for text in format_both("nodes")]
    if any(group.old.nodes_cordoned or group.new.nodes_cordoned for group in groups):
        yield "Cordoned", ["" if text == "–" else text for text in format_both("nodes_cordoned")]
    yield "Pods", format_both("pods")
    key = None if change.grouping.is_of_nodes else change.grouping.node_key
    for amount, title in TITLES.items():
        yield (
            f"{title}, of {key.noun.rpartition('/')[2]}" if key else title,
            [change.format_requests(group, amount) for group in groups],
        )
    for resource in filter(ACCELERATOR.fullmatch, extended):
        yield resource, format_both(f"requests_{resource}")
    sorted_by = change.sort_by.partition("_")[2]
    if sorted_by not in ("", "nodes", "pods", *(f"requests_{amount}" for amount in TITLES)):
        yield sorted_by, format_both(sorted_by)


def _group_moves_grid(result: CapacityTotals) -> Grid | None:
    if not (moves := result.moves_by_group):
        return None
    grid = draw_table(
        moves,
        "Moves",
        "old",
        ("new", lambda move: Cell(move.new, "bad" if move.new == PENDING_GROUP else "")),
        "pods",
        "to_new_nodes",
    )
    return keep_constant_columns(grid)


def _has_changed(group: GroupChange) -> bool:
    old, new = (
        (row.nodes, row.pods, row.requests_cpu_milli, row.requests_memory_bytes) for row in (group.old, group.new)
    )
    return old != new


def _sum_others(groups: Sequence[GroupChange]) -> GroupChange:
    """Sum *groups* into one row. If they are all down or all Pending, it still says so."""

    def choose_name(names: set[str]) -> str:
        return names.pop() if names in ({DOWN_GROUP}, {PENDING_GROUP}, {""}) else f"{len(groups)} others"

    name, subgroup = choose_name({group.group for group in groups}), choose_name({group.subgroup for group in groups})
    old, new = add_up([group.old for group in groups]), add_up([group.new for group in groups])
    return GroupChange(name, "" if subgroup == name else subgroup, old, new)


def _write_headline(change: TotalsChange) -> str:
    """Name the fullest group of nodes afterwards, and count the pods that are on down nodes or Pending."""
    groups, clauses = change.list_groups(), []
    fullest = _list_shares(change, groups)
    if fullest:
        share, name, resource = max(fullest)
        clauses.append(f"{name} is the fullest, with {share:.0%} of its {resource_label(resource)} requested")
    absent = []
    for name, place in ((DOWN_GROUP, "on down nodes"), (PENDING_GROUP, "Pending")):
        if pods := sum(group.new.pods for group in groups if name in (group.group, group.subgroup)):
            absent.append(f"{counted(pods, 'pod')} {plural(pods, 'is', 'are')} {place}")
    clauses.append(listed(absent) if absent else "every pod has a node that is up")
    sentences = ". ".join(clause[0].upper() + clause[1:] if index else clause for index, clause in enumerate(clauses))
    return f"{change.when[0].upper()}{change.when[1:]}, {sentences}."


def _list_shares(change: TotalsChange, groups: Sequence[GroupChange]) -> list[tuple[float, str, str]]:
    """List the requested share of each resource in each group of nodes afterwards, with both names."""
    key, shares = change.grouping.node_key, []
    if key is None:
        return []
    entries = list(change.node_groups[1].items())
    if change.grouping.is_of_nodes:
        entries = [(" in ".join(filter(None, (group.group, group.subgroup))), group.new) for group in groups]
    for name, entry in entries:
        for resource, amount in AMOUNT_UNITS.items():
            if allocatable := find_usable(entry, amount):
                shares.append((entry.get_amounts(amount).requests / allocatable, f"{key.noun} {name}", resource))
    return shares
