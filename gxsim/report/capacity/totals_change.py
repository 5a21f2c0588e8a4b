"""Show the table ``totals_change``: each group before and after, side by side."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from typing import Any, NamedTuple

from gxsim.analysis.fit.placement.blocker_labels import resource_label
from gxsim.analysis.fit.placement.devices import ACCELERATOR
from gxsim.analysis.fit.placement.grouping import DOWN_GROUP, PENDING_GROUP, Grouping, GroupKind
from gxsim.analysis.fit.placement.resource_table import IDLE
from gxsim.analysis.fit.placement.totals import AMOUNT_UNITS, CapacityTotals, rank_absence
from gxsim.analysis.fit.placement.totals_change import KEYS, MOVES_BY_GROUP, SIDES, TOTALS_CHANGE, GroupMoveRow
from gxsim.model.base.table import Table
from gxsim.report.capacity.group_cells import (
    MAX_NOTEBOOK_GROUPS,
    GridColumn,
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

Row = Mapping[str, Any]
MAX_SCREEN_GROUPS = 12  # of each sort: named, down and Pending; the others share a row
TITLES = {"cpu_milli": "CPU requested", "memory_bytes": "Memory requested"}


class TotalsChange(NamedTuple):
    """The ``table`` of a change. ``node_groups`` has, by side, the groups of nodes that a key of pods subdivides."""

    table: Table
    grouping: Grouping
    when: str
    node_groups: Mapping[str, Mapping[str, Row]] = {}
    sort_by: str = ""

    @classmethod
    def of(cls, result: CapacityTotals) -> TotalsChange:
        """Return the change in *result*, which must have one."""
        assert result.totals_change is not None
        assert result.before is not None
        node_groups = {"old": result.before.node_groups, "new": result.node_groups}
        return cls(result.totals_change, result.grouping, result.when, node_groups, result.sort_by)

    def list_groups(self, max_groups: int | None = None) -> list[Row]:
        """List the rows without the idle rest. Beyond *max_groups* of a sort, unchanged ones are summed first."""
        rows = [entry for entry in self.table.rows() if entry["group"] != IDLE]
        folded: list[Row] = []
        for _, entries in groupby(sorted(rows, key=rank_absence), rank_absence):
            groups = list(entries)
            if max_groups is None or len(groups) <= max_groups:
                folded += groups
                continue
            if not self.sort_by:
                groups.sort(key=lambda group: not _has_changed(group))
            folded += [*groups[: max_groups - 1], _sum_others(groups[max_groups - 1 :])]
        return folded

    def find_allocatable(self, group: Row, side: str, amount: str) -> int | None:
        """Return what the nodes of *group* offer on one *side*. A key of pods does not divide that."""
        nodes = find_group_of_nodes(self.grouping, group, self.node_groups.get(side, {}))
        return find_usable(nodes, "", amount) if nodes else find_usable(group, f"{side}_", amount)

    def format_requests(self, group: Row, amount: str) -> str:
        """Format the requests of *group* on both sides: as shares if it has nodes that are up, or else as amounts."""
        capacities = {side: self.find_allocatable(group, side, amount) for side in SIDES}
        texts = []
        for side, allocatable in capacities.items():
            requested = group[f"{side}_requests_{amount}"]
            if any(capacities.values()):
                texts.append(f"{requested / allocatable:.0%}" if allocatable else None)
            else:
                texts.append(format_number(amount, requested))
        return format_change(*texts)


def find_usable(group: Row, prefix: str, amount: str) -> int | None:
    """Return the allocatable *amount* of *group* without what is free on cordoned nodes, or 0 if all are cordoned."""
    allocatable: int | None = group[f"{prefix}allocatable_{amount}"]
    if not allocatable:
        return allocatable
    if group[f"{prefix}nodes_cordoned"] == group[f"{prefix}nodes"]:
        return 0
    return allocatable - int(group[f"{prefix}cordoned_{amount}"])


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
    change: TotalsChange,
    max_groups: int | None = MAX_SCREEN_GROUPS,
    more_columns: Callable[[Sequence[Row]], Sequence[GridColumn]] | None = None,
) -> Grid:
    """Tabulate each group before and after. No screen cuts the rows of what is down or Pending."""
    groups = change.list_groups(None if current_name_lists().min_names else max_groups)
    columns = [*_list_columns(change, groups), *(more_columns(groups) if more_columns else ())]
    title = f"{title_of(change.grouping)} {change.when}"
    grid = build_group_grid(TOTALS_CHANGE.name, title, change.grouping, groups, columns, moment=change.when)
    return replace(grid, min_rows=len(groups) if max_groups else 0)


def _list_columns(change: TotalsChange, groups: Sequence[Row]) -> Iterator[GridColumn]:
    def format_both(column: str) -> list[str]:
        return [
            format_change(*(format_number(column, group[f"{side}_{column}"]) for side in SIDES)) for group in groups
        ]

    if change.grouping.is_of_nodes and change.grouping != Grouping(GroupKind.NODE):
        yield "Nodes", ["" if text == "–" else text for text in format_both("nodes")]
    if any(group[f"{side}_nodes_cordoned"] for group in groups for side in SIDES):
        yield "Cordoned", ["" if text == "–" else text for text in format_both("nodes_cordoned")]
    yield "Pods", format_both("pods")
    key = None if change.grouping.is_of_nodes else change.grouping.node_key
    for amount, title in TITLES.items():
        yield (
            f"{title}, of {key.noun.rpartition('/')[2]}" if key else title,
            [change.format_requests(group, amount) for group in groups],
        )
    for name in change.table.columns:
        if name.startswith("new_requests_") and ACCELERATOR.fullmatch(resource := name.removeprefix("new_requests_")):
            yield resource, format_both(f"requests_{resource}")
    sorted_by = change.sort_by.partition("_")[2]
    if sorted_by not in ("", "nodes", "pods", *(f"requests_{amount}" for amount in TITLES)):
        yield sorted_by, format_both(sorted_by)


def _group_moves_grid(result: CapacityTotals) -> Grid | None:
    moves: Table[GroupMoveRow] | None = result.moves_by_group
    if not moves:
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


def _has_changed(group: Row) -> bool:
    columns = ("nodes", "pods", *(f"requests_{amount}" for amount in TITLES))
    return any(group[f"old_{column}"] != group[f"new_{column}"] for column in columns)


def _sum_others(groups: Sequence[Row]) -> Row:
    """Sum *groups* into one row. If they are all down or all Pending, it still says so."""
    total: dict[str, Any] = {}
    for column in groups[0]:
        values = [group[column] for group in groups if group[column] is not None]
        if column not in KEYS:
            total[column] = sum(values) if values else None
        elif set(values) in ({DOWN_GROUP}, {PENDING_GROUP}, {""}):
            total[column] = values[0]
        else:
            total[column] = f"{len(groups)} others"
    if total["group"] == total["subgroup"]:
        total["subgroup"] = ""
    return total


def _write_headline(change: TotalsChange) -> str:
    """Name the fullest group of nodes afterwards, and count the pods that are on down nodes or Pending."""
    groups, clauses = change.list_groups(), []
    fullest = _list_shares(change, groups)
    if fullest:
        share, name, resource = max(fullest)
        clauses.append(f"{name} is the fullest, with {share:.0%} of its {resource_label(resource)} requested")
    absent = []
    for name, place in ((DOWN_GROUP, "on down nodes"), (PENDING_GROUP, "Pending")):
        if pods := sum(group["new_pods"] for group in groups if name in (group["group"], group["subgroup"])):
            absent.append(f"{counted(pods, 'pod')} {plural(pods, 'is', 'are')} {place}")
    clauses.append(listed(absent) if absent else "every pod has a node that is up")
    sentences = ". ".join(clause[0].upper() + clause[1:] if index else clause for index, clause in enumerate(clauses))
    return f"{change.when[0].upper()}{change.when[1:]}, {sentences}."


def _list_shares(change: TotalsChange, groups: Sequence[Row]) -> list[tuple[float, str, str]]:
    """List the requested share of each resource in each group of nodes afterwards, with both names."""
    key, shares = change.grouping.node_key, []
    if key is None:
        return []
    entries = [(name, entry, "") for name, entry in change.node_groups["new"].items()]
    if change.grouping.is_of_nodes:
        entries = [(" in ".join(filter(None, (group["group"], group["subgroup"]))), group, "new_") for group in groups]
    for name, entry, prefix in entries:
        for resource, amount in AMOUNT_UNITS.items():
            if allocatable := find_usable(entry, prefix, amount):
                shares.append((entry[f"{prefix}requests_{amount}"] / allocatable, f"{key.noun} {name}", resource))
    return shares
