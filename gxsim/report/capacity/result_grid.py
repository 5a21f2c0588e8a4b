"""Show columns of a result table as they are, in the units that their names end with."""

from collections.abc import Mapping
from typing import Any

from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.table import Table
from gxsim.report.text.formatting import approximate_duration
from gxsim.report.text.grid import Grid, heading, row
from gxsim.util.units import human_bytes, human_cpu


def result_grid(table: Table, title: str, *names: str) -> Grid:
    """Tabulate the columns *names* of *table* under the titles that its schema declares."""
    columns = []
    for name in names:
        column = table.schema[name]
        column_title = column.title or name.replace("_", " ").capitalize()
        columns.append(heading(column)._replace(title=column_title, keep_if_constant=True))
    rows = tuple(row(*(_format_cell(entry, name) for name in names)) for entry in table.rows())
    return Grid(name=table.name, title=title, columns=tuple(columns), rows=rows)


def _format_cell(entry: Mapping[str, Any], name: str) -> str:
    value = entry[name]
    if value is None or value == "":
        return "–"
    if isinstance(value, bool):
        return "yes" if value else "no"
    if name == "cost_per_month":
        return format_money(value, entry["currency"])
    match name.rpartition("_")[2]:
        case "milli":
            return human_cpu(value)
        case "bytes":
            return human_bytes(value)
        case "percent":
            return f"{value:.0f}%"
        case "s":
            return approximate_duration(value, "permanent")
    return f"{round(value, 2):g}" if isinstance(value, float) else str(value)
