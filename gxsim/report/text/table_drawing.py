"""Draw a result table as a Grid. Each column is named once, with its heading and its cells."""

from collections.abc import Callable, Iterable
from typing import Any

from gxsim.model.base.table import Column, Row, Table
from gxsim.report.text.formatting import duration, percent
from gxsim.report.text.grid import Cell, Grid, Heading, heading, row
from gxsim.util.units import human_bytes, human_cpu

type CellFormatter[R] = Callable[[R], str | Cell]
type DrawnColumn[R] = str | Heading | tuple[str | Heading, CellFormatter[R]]

FORMATTERS_BY_UNIT: dict[str, Callable[[Any], str]] = {
    "seconds": duration,
    "bytes": human_bytes,
    "millicores": human_cpu,
    "percent": percent,
}


def draw_table[R: Row](
    table: Table[R],
    title: str,
    *columns: DrawnColumn[R],
    rows: Iterable[R] | None = None,
    legend: str = "",
    records_below: int = 0,
) -> Grid:
    """Draw *columns* of *table* for its records, or for *rows* if they are filtered or in another order.

    A column is a name, which gets the heading that the row declares and the format of its unit. A Heading instead
    names its ``column``. Either can be paired with a function that formats the cell of a record.
    """
    headings, formatters = list[Heading](), list[CellFormatter[R]]()
    for column in columns:
        label, formatter = (column, None) if isinstance(column, str | Heading) else column
        headings.append(heading(table.schema[label]) if isinstance(label, str) else label)
        formatters.append(formatter or _create_formatter(table.schema[headings[-1].column]))
    records = table.records() if rows is None else rows
    cells = tuple(row(*(formatter(record) for formatter in formatters)) for record in records)
    return Grid(
        name=table.name, title=title, legend=legend, columns=tuple(headings), rows=cells, records_below=records_below
    )


def _create_formatter(column: Column) -> CellFormatter[Row]:
    read, unit = column.reader, column.unit
    return lambda record: format_value(read(record), unit)


def format_value(value: object, unit: str = "") -> str:
    """Format the *value* of a cell in the *unit* of its column."""
    if value is None:
        return "–"
    if isinstance(value, bool):
        return "yes" if value else "no"
    if unit in FORMATTERS_BY_UNIT:
        return FORMATTERS_BY_UNIT[unit](value)
    return f"{round(value, 2):g}" if isinstance(value, float) else str(value)
