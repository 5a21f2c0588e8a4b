"""Lay out a Grid as lines of coloured text that fit a terminal."""

import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from itertools import product, zip_longest
from typing import NamedTuple

from gxsim.report.text.grid import Cell, Grid, RowNote, Tone, Wrapping
from gxsim.report.text.printable import printable_line
from gxsim.report.text.wrapping import display_width, split_name, wrap_text
from gxsim.util.sentences import Code, Command, Sentence

MIN_TABLE_WIDTH = 64  # in a narrower terminal each row becomes a record
NOTE_INDENT = "  "
ANSI_CODES: dict[Tone, str] = {"good": "32", "warn": "33", "bad": "31", "quiet": "2"}

GAPS = (3, 2)  # spaces between columns, preferred first
READABLE_WIDTH = 24  # the narrowest column in which sentences are easy to read
MAX_UNBROKEN_NAME = 14  # names up to this length are never wrapped
_WORD = re.compile(r"\S+(?:(?<=\d) [a-zA-Z%]{1,3}\b\S*)? *")  # a number keeps its unit


class MeasuredColumn:
    """The widths that a column can have. ``natural`` needs no wrapping, and *numeric* cells never wrap."""

    def __init__(self, title: str, texts: Iterable[str], *, numeric: bool, wrapping: Wrapping = Wrapping.NAMES):
        self._wrapping = wrapping
        self.title, self.numeric, self._texts = title, numeric, set(texts)
        self._longest = max(map(display_width, self._texts), default=0)
        head = title.split(" ", 1) if numeric else [title]
        self.natural = max(self._longest, *map(display_width, head))

    @cached_property
    def min_width(self) -> int:
        """The width below which a word would be cut."""
        if self._wrapping is Wrapping.NEVER:
            return self.natural
        return self._measure_words(self.natural if self._wrapping is Wrapping.WORDS else MAX_UNBROKEN_NAME)

    def _measure_words(self, unbroken: int) -> int:
        """Return the width of the longest word. Names longer than *unbroken* count as their parts."""
        texts = [self.title] if self.numeric else [self.title, *self._texts]
        pieces = {piece.rstrip() for text in texts for piece in _split_words(text, unbroken)}
        longest_number = self._longest if self.numeric else 0
        return min(self.natural, max(1, longest_number, *map(display_width, pieces)))

    @property
    def readable_width(self) -> int:
        """The width below which the cells are hard to read."""
        return self.min_width if self.numeric else max(self.min_width, min(self.natural, READABLE_WIDTH))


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
    while optional and not _can_fit_readably(list(columns.values()), width):
        del columns[optional.pop()]
    shown = list(columns.values())
    rows = [[cells[index] for index in columns] for cells in rows]
    hidden = [heading.title for index, heading in enumerate(grid.columns) if index not in columns]
    layout = _allocate_widths(shown, width) if width >= max(MIN_TABLE_WIDTH, grid.records_below) else None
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
            text = _pad_cell(part, width, numeric=column.numeric).rstrip()
            filler = _pad_cell(part, width, numeric=column.numeric)[len(text) :]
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


def _can_fit_readably(columns: Sequence[MeasuredColumn], width: int) -> bool:
    """Return True if *columns* fit into *width* characters unwrapped, or wrapped to a readable width."""
    available = width - GAPS[-1] * (len(columns) - 1)
    return sum(column.readable_width for column in columns) <= available


def _allocate_widths(columns: Sequence[MeasuredColumn], width: int) -> tuple[list[int], int] | None:
    """Divide *width* among *columns*. Return their widths and the gap, or None if a word would be cut.

    The widest columns shrink first.
    """
    natural_widths = [column.natural for column in columns]
    with_unbroken_titles = [max(column.natural, display_width(column.title)) for column in columns]
    for widths, gap in product((with_unbroken_titles, natural_widths), GAPS):
        if sum(widths) + gap * (len(columns) - 1) <= width:
            return widths, gap
    available = width - GAPS[-1] * (len(columns) - 1)
    min_widths = [column.min_width for column in columns]
    for max_width in range(min(max(natural_widths), width), 0, -1):
        widths = _limit_widths(columns, min_widths, max_width)
        if sum(widths) <= available:
            return widths, GAPS[-1]
    return None


def _limit_widths(columns: Sequence[MeasuredColumn], min_widths: Sequence[int], max_width: int) -> list[int]:
    """Return the widths of *columns* if text wraps at *max_width*, but none gets less than its minimum."""
    widths = []
    for column, min_width in zip(columns, min_widths, strict=True):
        widths.append(min_width if column.numeric else max(min_width, min(column.natural, max_width)))
    return widths


def wrap_cell(text: str, width: int) -> list[str]:
    """Wrap the *text* of a cell into lines of at most *width*. Only a word that is longer than a line is cut."""
    if display_width(text) <= width:
        return [text]
    lines = [""]
    for piece in _split_words(text, width):
        if display_width((lines[-1] + piece).rstrip()) <= width:
            lines[-1] += piece
        else:
            lines += _chop(piece.rstrip(), width)
            lines[-1] += piece[len(piece.rstrip()) :]
    return [line.rstrip() for line in lines if line]


def _chop(word: str, width: int) -> list[str]:
    """Cut *word* into parts of at most *width* terminal columns."""
    parts = [""]
    for character in word:
        if parts[-1] and display_width(parts[-1] + character) > width:
            parts.append("")
        parts[-1] += character
    return parts


def _split_words(text: str, width: int) -> Iterator[str]:
    """Yield the words of *text* with their trailing spaces. Split those over *width* after slashes and hyphens."""
    for word in _WORD.findall(text):
        yield from [word] if display_width(word.rstrip()) <= width else split_name(word)


def _pad_cell(text: str, width: int, *, numeric: bool) -> str:
    """Pad *text* with spaces to *width*. Numbers are aligned right."""
    space = " " * (width - display_width(text))
    return space + text if numeric else text + space
