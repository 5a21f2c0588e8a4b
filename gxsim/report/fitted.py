"""A grid as a rich renderable that fits the terminal it is printed on."""

from collections.abc import Iterable, Sequence
from functools import partial
from itertools import zip_longest

from rich import box
from rich.cells import cell_len, set_cell_size
from rich.console import Console, ConsoleOptions, Group, JustifyMethod, RenderableType, RenderResult
from rich.measure import Measurement
from rich.segment import Segment
from rich.table import Table
from rich.text import Text

from gxsim.report.grid import Cell, Grid, Heading, Tone, narrowed
from gxsim.report.printable import printable_line

STYLES: dict[Tone, str] = {"": "", "good": "green", "warn": "yellow", "bad": "bold red", "quiet": "dim"}
MOST_ROWS = 30
LEAST_TEXT = 12  # characters a text column keeps before its cells are folded
LEAST_WIDTH = 64  # below it a row becomes a record
GAP = "   "  # between columns

Rows = Sequence[Sequence[Cell]]


class FittedGrid:
    """A Grid as a rich table; columns that the console has no room for are left out."""

    def __init__(self, grid: Grid, most_rows: int = MOST_ROWS, *, wide: bool = False):
        self.grid, self.most_rows, self.wide = grid, most_rows, wide

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        grid = self.grid
        columns, rows = narrowed(grid, options.max_width)
        yield text_line(grid.title, "bold underline")
        yield from (text_line(text, "" if text in grid.missing else "dim") for text in grid.paragraphs)
        shown = rows[: self.most_rows]
        if options.max_width >= LEAST_WIDTH:
            yield from _laid_out(console, options, columns, shown)
        else:
            yield _records(columns, shown)
        if len(rows) > self.most_rows:
            yield Text(f"… and {len(rows) - self.most_rows} more", style="dim")
        yield Text("")


def _table(columns: Sequence[Heading], rows: Rows, contents: Iterable[Iterable[RenderableType]]) -> Table:
    """A table with the columns that *rows* need, and *contents* as its rows."""
    table = Table(box=box.SIMPLE_HEAD, show_edge=False, pad_edge=False, padding=(0, 1), header_style="bold")
    for position, column in enumerate(columns):
        longest = max((len(cells[position].text) for cells in rows), default=0)
        table.add_column(
            Text(_title(column)),
            justify="right" if column.numeric else "left",
            no_wrap=column.numeric,
            min_width=min(LEAST_TEXT, longest),
            overflow="fold",
        )
    for cells in contents:
        table.add_row(*cells)
    return table


def _laid_out(console: Console, options: ConsoleOptions, columns: Sequence[Heading], rows: Rows) -> RenderResult:
    """The table of *rows*: rich shares the width among the columns and draws the head, the rows are laid out here.

    Rich measures and wraps every cell, which takes longer than placing the pod that a row is about.
    """
    spaces = [_Space(max(cell_len(printable_line(cell.text)) for cell in cells)) for cells in zip(*rows, strict=True)]
    lines = list(Segment.split_lines(console.render(_table(columns, rows, [spaces]), options)))
    widths = [space.width for space in spaces]
    if not rows or not all(widths):  # rich takes the gaps, too, from a column without room
        yield _table(columns, rows, (map(_text, cells) for cells in rows))
        return
    for line in lines[:-1]:
        yield from (*line, Segment.line())
    for cells in rows:
        for parts in zip_longest(*map(partial(_folded, console), cells, columns, widths)):
            texts = [part or " " * width for part, width in zip(parts, widths, strict=True)]
            if any(cell.tone for cell in cells):
                for position, (cell, part, text) in enumerate(zip(cells, parts, texts, strict=True)):
                    yield Segment(GAP if position else "")
                    yield Segment(text, console.get_style(STYLES[cell.tone]) if cell.tone and part else None)
            else:
                yield Segment(GAP.join(texts))
            yield Segment.line()


class _Space:
    """Stands in a table for all cells of a column, of which the longest has *longest*; it learns their ``width``."""

    def __init__(self, longest: int):
        self.longest, self.width = longest, 0

    def __rich_measure__(self, console: Console, options: ConsoleOptions) -> Measurement:
        return Measurement(0, self.longest)

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        self.width = options.max_width
        yield Text("")


def _folded(console: Console, cell: Cell, column: Heading, width: int) -> list[str]:
    """The lines of *cell*, each of this *width*."""
    text = cell.text
    if len(text) <= width and text.isascii() and text.isprintable():
        return [text.rstrip().rjust(width) if column.numeric else text.ljust(width)]
    justify: JustifyMethod = "right" if column.numeric else "left"
    lines = text_line(text).wrap(console, width, justify=justify, overflow="fold", no_wrap=column.numeric)
    return [set_cell_size(line.plain, width) for line in lines]


def _records(columns: Sequence[Heading], rows: Rows) -> RenderableType:
    """Each row as a line of its own with the other cells below it, for terminals that no table fits."""
    lines: list[Text] = []
    for first, *others in rows:
        lines += [_text(first)] if first.text else []
        cells_by_title = [(column.title, cell) for column, cell in zip(columns[1:], others, strict=True) if cell.text]
        lines += [text_line(f"  {title}: ", "dim").append_text(_text(cell)) for title, cell in cells_by_title]
    return Group(*lines)


def _title(column: Heading) -> str:
    title = printable_line(column.title)
    return title.replace(" ", "\n", 1) if column.numeric else title


def _text(cell: Cell) -> Text:
    return text_line(cell.text, STYLES[cell.tone])


def text_line(text: str, style: str = "") -> Text:
    """*text* as rich prints it, folded where it is too long, whatever ends of lines the names in it have."""
    return Text(printable_line(text), style=style)
