"""What the tables of totals share, with and without a change: the names of groups, and numbers in their units."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from gxsim.analysis.fit.placement.grouping import DOWN_GROUP, PENDING_GROUP, Grouping, GroupKind
from gxsim.analysis.fit.placement.resource_table import RESOURCE
from gxsim.analysis.fit.placement.totals import TOTALS, GroupRow, TotalsRow
from gxsim.model.k8s.node_names import shorten_node_names
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, row
from gxsim.util.units import human_bytes, human_cpu

GridColumn = tuple[str | Heading, Sequence[str | Cell]]  # the title and the cells
MAX_NOTEBOOK_GROUPS = 26
TONES: dict[str, Tone] = {DOWN_GROUP: "bad", PENDING_GROUP: "warn"}


def title_of(grouping: Grouping) -> str:
    """Return the title of the totals by *grouping*."""
    return f"Totals by {grouping.noun}"


def build_group_grid(
    name: str,
    title: str,
    grouping: Grouping,
    groups: Sequence[GroupRow],
    columns: Sequence[GridColumn],
    moment: str = "",
) -> Grid:
    """Tabulate *groups*, with a column for each key before the *columns* of numbers. The totals are of *moment*."""
    headings = [
        Heading(key.label or key.kind.capitalize(), column=column, keep_if_constant=True)
        for key, column in zip(grouping.keys, ("group", "subgroup"), strict=False)
    ]
    for heading, _ in columns:
        headings.append(heading if isinstance(heading, Heading) else Heading(heading, True, keep_if_constant=True))
    rows = []
    for index, names in enumerate(name_groups(grouping, groups)):
        rows.append(row(*(Cell(name, TONES.get(name, "")) for name in names), *(cells[index] for _, cells in columns)))
    legend = [f"Before → {moment}."] if moment else []
    if grouping.node_key and not grouping.is_of_nodes:
        legend.append(f"Shares are of the whole {grouping.node_key.noun}.")
    return Grid(name=name, title=title, legend=" ".join(legend), columns=tuple(headings), rows=tuple(rows))


def name_groups(grouping: Grouping, groups: Sequence[GroupRow]) -> list[tuple[str, ...]]:
    """Return the name of each of *groups* by each key. Nodes lose their DNS domain."""
    columns = []
    for index, key in enumerate(grouping.keys):
        names = [group.subgroup if index else group.group for group in groups]
        if key.kind is GroupKind.NODE:
            short_names = shorten_node_names(name for name in names if "." in name)
            names = [short_names.get(name, name) for name in names]
        columns.append(names)
    return list(zip(*columns, strict=True))


def find_group_of_nodes(grouping: Grouping, group: GroupRow, node_groups: Mapping[str, TotalsRow]) -> TotalsRow | None:
    """Return the totals of the nodes on which the pods of *group* run, if one key is of nodes and the other of pods."""
    return node_groups.get(group.group if grouping.keys[0].is_of_nodes else group.subgroup)


def add_up(rows: Sequence[TotalsRow]) -> TotalsRow:
    """Sum each column of numbers in *rows*. It is None if no row has a value, and the texts are empty."""
    cells: dict[str, Any] = {}
    for column in TOTALS.columns:
        values = list(map(column.reader, rows))
        if column.type is str:
            cells[column.attribute] = ""
        elif RESOURCE in column.name:
            names = values[0] if values else ()
            cells[column.attribute] = {name: _sum_known(amounts[name] for amounts in values) for name in names}
        else:
            cells[column.attribute] = _sum_known(values)
    return TotalsRow(**cells)


def _sum_known(numbers: Iterable[float | None]) -> float | None:
    known = [number for number in numbers if number is not None]
    return sum(known) if known else None


def format_number(column: str, number: float | None) -> str:
    """Format a *number* in the unit with which the name of its *column* ends."""
    if not number:
        return "–" if number is None else "0"
    if column.endswith("_milli"):
        return human_cpu(number)
    return human_bytes(number) if column.endswith("_bytes") else f"{number:,.0f}"
