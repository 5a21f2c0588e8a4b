"""Lay out a Grid as lines of coloured text that fit a terminal."""

import sys
from collections.abc import Iterator, Sequence
from itertools import zip_longest
from typing import NamedTuple

from gxsim.report.text.column_widths import (
    MeasuredColumn,
    allocate_widths,
    can_fit_readably,
    pad_cell,
    wrap_cell,
)
from gxsim.report.text.grid import Cell, Grid, RowNote, Tone
from gxsim.report.text.printable import printable_line
from gxsim.report.text.wrapping import wrap_text
from gxsim.util.sentences import Code, Command, Sentence

MIN_TABLE_WIDTH = 64  # in a narrower terminal each row becomes a record
NOTE_INDENT = "  "
ANSI_CODES: dict[Tone, str] = {"good": "32", "warn": "33", "bad": "31", "quiet": "2"}


class StyledText(NamedTuple):
    """A run of text in one style."""

    text: str
    tone: Tone = ""
    is_bold: bool = False


Line = list[StyledText]


class TableLayout(NamedTuple):
    """The lines of a table's header, and those of each row. ``hidden`` names the columns that did not fit."""

    header: list[Line]
    rows: list[list[Line]]
    hidden: list[str]


def line_text(line: Line, *, colour: bool = False) -> str:
    """Join *line*, with ANSI escape codes if *colour* is set."""
    parts = []
    for text, tone, is_bold in line:
        codes = [code for code in ("1" if is_bold else "", ANSI_CODES.get(tone)) if code]
        parts.append(f"\x1b[{';'.join(codes)}m{text}\x1b[0m" if colour and codes and text.strip() else text)
    return "".join(parts).rstrip()


def lay_out(grid: Grid, width: int, *, wide: bool = False) -> TableLayout:
    """Fit *grid* into *width* columns without cutting a word.

    Optional columns are dropped first, then cells wrap. With *wide*, every row is one line of any length.
    """
    width = sys.maxsize if wide else width
    rows = [[Cell(_make_printable(text), tone) for text, tone in cells] for cells in grid.rows]
    columns = {
        index: MeasuredColumn(
            _header(heading.title),
            (cells[index].text for cells in rows),
            numeric=heading.numeric,
            wrapping=heading.wrapping,
        )
        for index, heading in enumerate(grid.columns)
    }
    optional = [index for index, heading in enumerate(grid.columns) if heading.min_terminal_width > width]
    optional.sort(key=lambda index: grid.columns[index].min_terminal_width)
    while optional and not can_fit_readably(list(columns.values()), width):
        del columns[optional.pop()]
    shown = list(columns.values())
    if grid.narrow and not can_fit_readably(shown, width):
        return lay_out(grid.narrow, width)
    rows = [[cells[index] for index in columns] for cells in rows]
    hidden = [heading.title for index, heading in enumerate(grid.columns) if index not in columns]
    layout = allocate_widths(shown, width) if width >= max(MIN_TABLE_WIDTH, grid.records_below) else None
    notes = [grid.notes.get(cells, ()) for cells in grid.rows]
    if layout is None:
        records = []
        for cells, below in zip(rows, notes, strict=True):
            records.append([*_record(shown, cells, width), *_note_lines(below, width)])
        return TableLayout([], records, hidden)
    widths, gap = layout
    header = _row_lines([Cell(column.title) for column in shown], shown, widths, gap)
    laid_out = []
    for cells, below in zip(rows, notes, strict=True):
        laid_out.append([*_row_lines(cells, shown, widths, gap), *_note_lines(below, width)])
    return TableLayout([[StyledText(line_text(line), is_bold=True)] for line in header], laid_out, hidden)


def _make_printable(text: str) -> str:
    return text if text.isprintable() else printable_line(text)  # a Sentence keeps its parts


def _is_command(text: str) -> bool:
    return isinstance(text, Sentence) and len(text.parts) == 1 and isinstance(text.parts[0], Command | Code)


def _note_lines(notes: Sequence[RowNote], width: int) -> Iterator[Line]:
    for note in notes:
        for text in wrap_text(printable_line(note.text), max(width - len(NOTE_INDENT), 1)):
            yield [StyledText(NOTE_INDENT), StyledText(text)]


def _header(title: str) -> str:
    """Capitalise *title* as kubectl does. A part in parentheses, such as a namespace or a unit, keeps its case."""
    name, parenthesis, rest = printable_line(title).partition("(")
    return name.upper() + parenthesis + rest


def _row_lines(cells: Sequence[Cell], columns: Sequence[MeasuredColumn], widths: Sequence[int], gap: int) -> list[Line]:
    """Wrap and pad the *cells* of one table row into terminal lines, with *gap* spaces after each column."""
    wrapped_cells = [wrap_cell(cell.text, width) for cell, width in zip(cells, widths, strict=True)]
    if len(wrapped_cells[-1]) > 1 and _is_command(cells[-1].text):  # a wrapped command could not be pasted
        wrapped_cells[-1] = [cells[-1].text]
    lines = []
    for parts in zip_longest(*wrapped_cells, fillvalue=""):
        line = []
        for part, cell, column, width in zip(parts, cells, columns, widths, strict=True):
            text = pad_cell(part, width, numeric=column.numeric).rstrip()
            filler = pad_cell(part, width, numeric=column.numeric)[len(text) :]
            line += [StyledText(text, cell.tone), StyledText(filler + " " * gap)]
        lines.append(line)
    return lines


def _record(columns: Sequence[MeasuredColumn], cells: Sequence[Cell], width: int) -> Iterator[Line]:
    """Yield the first cell as a title, and the others indented below it."""
    first, *others = cells
    yield from ([StyledText(text, first.tone)] for text in wrap_cell(first.text, width) if text)
    for column, cell in zip(columns[1:], others, strict=True):
        texts = wrap_cell(f"{column.title}: {cell.text}", max(width - 4, 1)) if cell.text else []
        for number, text in enumerate(texts):
            yield [StyledText("    " if number else "  "), StyledText(text, cell.tone)]
