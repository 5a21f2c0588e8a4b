"""A grid as a rich renderable that fits the terminal it is printed on."""

import sys
from collections.abc import Iterator, Sequence
from itertools import zip_longest

from rich.console import Console, ConsoleOptions, RenderResult
from rich.segment import Segment
from rich.text import Text

from gxsim.report.column_widths import MeasuredColumn, fits_well, folded, padded, shared_width
from gxsim.report.grid import Cell, Grid, Heading, Tone, telling
from gxsim.report.printable import printable_line
from gxsim.units import listed

STYLES: dict[Tone, str] = {"": "", "good": "green", "warn": "yellow", "bad": "bold red", "quiet": "dim"}
MOST_ROWS = 30
LEAST_WIDTH = 64  # below it a row becomes a record

Rows = Sequence[Sequence[Cell]]


class FittedGrid:
    """A Grid as a table in which nothing is cut; where none fits, each row becomes a record.

    Columns that tell nothing are left out, and lesser ones without room are named. A *wide* table has them all, and
    each row in one line.
    """

    def __init__(self, grid: Grid, most_rows: int = MOST_ROWS, *, wide: bool = False):
        self.grid, self.most_rows, self.wide = grid, most_rows, wide

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        grid = self.grid if self.wide else telling(self.grid)
        yield text_line(grid.title, "bold underline")
        yield from (text_line(text, "" if text in grid.missing else "dim") for text in grid.paragraphs)
        rows = [[Cell(printable_line(text), tone) for text, tone in cells] for cells in grid.rows[: self.most_rows]]
        if rows:
            yield from _fitted(console, grid.columns, rows, sys.maxsize if self.wide else options.max_width)
        if len(grid.rows) > self.most_rows:
            yield Text(f"… and {len(grid.rows) - self.most_rows} more", style="dim")
        yield Text("")


def _fitted(console: Console, headings: Sequence[Heading], rows: Rows, width: int) -> RenderResult:
    """*rows* as a table of this *width*, if need be without the columns that are meant for a wider one."""
    columns = {
        place: MeasuredColumn(printable_line(one.title), (cells[place].text for cells in rows), numeric=one.numeric)
        for place, one in enumerate(headings)
    }
    lesser = [place for place, heading in enumerate(headings) if heading.least_width > width]
    lesser.sort(key=lambda place: headings[place].least_width)
    while lesser and not fits_well(list(columns.values()), width):
        del columns[lesser.pop()]
    shown, kept = list(columns.values()), [[cells[place] for place in columns] for cells in rows]
    layout = shared_width(shown, width) if width >= LEAST_WIDTH else None
    yield from _table(console, shown, kept, *layout) if layout else _records(shown, kept, width)
    if hidden := [heading.title for place, heading in enumerate(headings) if place not in columns]:
        yield text_line(f"With -o wide: {listed(hidden, len(hidden))}.", "dim")


def _table(
    console: Console, columns: Sequence[MeasuredColumn], rows: Rows, widths: Sequence[int], gap: int
) -> Iterator[Segment]:
    """Head and rows, laid out here: rich would take longer for a row than placing the pod that it is about."""
    titles = [folded(column.title, width) for column, width in zip(columns, widths, strict=True)]
    height, styles = max(map(len, titles)), {tone: console.get_style(style or "none") for tone, style in STYLES.items()}
    for parts in zip(*([""] * (height - len(title)) + title for title in titles), strict=True):
        yield Segment((" " * gap).join(_padded(parts, columns, widths)).rstrip(), console.get_style("bold"))
        yield Segment.line()
    yield from (Segment("─" * (sum(widths) + gap * (len(widths) - 1))), Segment.line())
    for cells in rows:
        lines = (folded(cell.text, width) for cell, width in zip(cells, widths, strict=True))
        for parts in zip_longest(*lines, fillvalue=""):
            texts = _padded(parts, columns, widths)
            if any(cell.tone for cell in cells):
                last = max((place for place, part in enumerate(parts) if part), default=0)
                for place, (cell, text) in enumerate(zip(cells[: last + 1], texts, strict=False)):
                    yield Segment(" " * gap if place else "")
                    yield Segment(text.rstrip() if place == last else text, styles[cell.tone])
            else:
                yield Segment((" " * gap).join(texts).rstrip())
            yield Segment.line()


def _padded(parts: Sequence[str], columns: Sequence[MeasuredColumn], widths: Sequence[int]) -> list[str]:
    return [padded(part, width, numeric=one.numeric) for part, one, width in zip(parts, columns, widths, strict=True)]


def _records(columns: Sequence[MeasuredColumn], rows: Rows, width: int) -> Iterator[Text]:
    """Each row as a line of its own with the other cells below it."""
    for first, *others in rows:
        yield from (Text(line, STYLES[first.tone]) for line in folded(first.text, width) if line)
        for column, cell in zip(columns[1:], others, strict=True):
            lines = folded(f"{column.title}: {cell.text}", max(width - 4, 1)) if cell.text else []
            yield from (
                Text(f"{'    ' if number else '  '}{line}", STYLES[cell.tone]) for number, line in enumerate(lines)
            )


def text_line(text: str, style: str = "") -> Text:
    """*text* as rich prints it, folded where it is too long, whatever ends of lines the names in it have."""
    return Text(printable_line(text), style=style)
