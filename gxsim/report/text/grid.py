"""The table that reports build and that the terminal, HTML and Markdown renderers display."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import Any, Literal, NamedTuple

from gxsim.errors import InvariantError
from gxsim.model.base.table import Column, TableSchema
from gxsim.util.sentences import join_sentences

Tone = Literal["", "good", "warn", "bad", "quiet"]
EMPTY = ("", "–")  # the texts of a cell without a value
COLUMNS_BY_TITLE = {
    "PVC": "claim",
    "HPA": "autoscaler",
    "Workload or pod": "workload",
    "Pod or workload": "workload",
    "Disk or PVC": "name",
}


class Wrapping(Enum):
    """The places at which a terminal may break the cells of a column."""

    NAMES = auto()  # also within long names
    WORDS = auto()
    NEVER = auto()


class Cell(NamedTuple):
    """The text of a table cell, and the tone that determines its colour."""

    text: str
    tone: Tone = ""


class RowNote(NamedTuple):
    """A line below a row. Outside a terminal, it ends the cell at the index ``column``."""

    text: str
    column: int = -1


class Heading(NamedTuple):
    """The title of a column and how to display the column.

    The column may be hidden in a terminal narrower than ``min_terminal_width``, if the table does not fit. ``meaning``
    explains the column in the legend. ``column`` names the column of a result table that it shows, if any.
    """

    title: str
    numeric: bool = False
    min_terminal_width: int = 0
    meaning: str = ""
    keep_if_constant: bool = False  # show the column even if all rows have the same value
    column: str = ""
    wrapping: Wrapping = Wrapping.NAMES

    @property
    def name(self) -> str:
        """The name that this column has, or would have, in a result table."""
        return self.column or COLUMNS_BY_TITLE.get(self.title, self.title.lower())


def heading(column: Column, min_terminal_width: int = 0) -> Heading:
    """Build the heading for a *column* of a result table, with the title that its schema declares."""
    return Heading(column.title or column.name, column.type in (int, float), min_terminal_width, column=column.name)


def headings(schema: TableSchema[Any], *names: str) -> tuple[Heading, ...]:
    """Build the headings for the columns *names* of a result table."""
    return tuple(heading(schema[name]) for name in names)


@dataclass(frozen=True, slots=True, kw_only=True)
class Grid:
    """A titled table of text cells, with the worst rows first. Each row has one cell for each heading.

    Attributes
    ----------
    name
        Name of the result table that holds the underlying values.
    note, legend
        Text above the table: the verdict, and how to read the table.
    notes
        The lines below a row, by its cells. Only a terminal has them apart; see ``with_inline_notes``.
    records_below
        In a terminal narrower than this, each row is printed as a block of ``title: value`` lines.
    min_rows, minor_rows
        How many leading rows a terminal always shows, and how many trailing ones only with ``-v`` or ``-o wide``.
    """

    name: str
    title: str
    note: str = ""
    legend: str = ""
    columns: tuple[Heading, ...]
    rows: tuple[tuple[Cell, ...], ...]
    notes: Mapping[tuple[Cell, ...], tuple[RowNote, ...]] = field(default_factory=dict, hash=False)
    records_below: int = 0
    min_rows: int = 0
    minor_rows: int = 0

    def __post_init__(self) -> None:
        # The renderers go by the headings, so a cell without one would vanish unnoticed.
        for cells in self.rows:
            if len(cells) != len(self.columns):
                raise InvariantError(
                    f"the table {self.name!r} has {len(self.columns)} headings, but a row with {len(cells)} cells"
                )

    @property
    def paragraphs(self) -> list[str]:
        """The text between the title and the table, if any: ``note``, the meanings of the columns, and ``legend``."""
        meanings = (f"{column.title}: {column.meaning}." for column in self.columns if column.meaning)
        text = join_sentences([self.note, *meanings, self.legend])
        return [text] if text else []


def row(*values: str | Cell) -> tuple[Cell, ...]:
    """Build a row, turning plain strings into cells without a tone."""
    return tuple(value if isinstance(value, Cell) else Cell(value) for value in values)


def keep_constant_columns(grid: Grid) -> Grid:
    """Return *grid* with each column shown even if all rows have the same value in it."""
    return replace(grid, columns=tuple(column._replace(keep_if_constant=True) for column in grid.columns))


def with_inline_notes(grid: Grid) -> Grid:
    """Return *grid* with the notes of each row inside its cells."""
    if not grid.notes:
        return grid
    rows = []
    for cells in grid.rows:
        extended = list(cells)
        for note in grid.notes.get(cells, ()):
            cell = extended[note.column]
            extended[note.column] = cell._replace(text=f"{cell.text}; {note.text}")
        rows.append(tuple(extended))
    return replace(grid, rows=tuple(rows), notes={})


def drop_constant_columns(grid: Grid) -> Grid:
    """Drop the columns that are empty or have the same value in every row, and put those values in the legend.

    The first column is always kept. If it would be the only one left, *grid* is returned unchanged.
    """
    constant: dict[int, str] = {}
    for index, cells in enumerate(zip(*grid.rows, strict=True)):
        text = cells[0].text
        if index == 0 or any(cell.text != text for cell in cells):
            continue
        if text in EMPTY or (len(cells) > 1 and not grid.columns[index].keep_if_constant):
            constant[index] = text
    kept = [index for index in range(len(grid.columns)) if index not in constant]
    if not constant or len(kept) == 1:
        return grid
    values = [f"{grid.columns[index].title}: {text}" for index, text in constant.items() if text not in EMPTY]
    return replace(
        grid,
        legend=join_sentences([grid.legend, f"In every row: {'; '.join(values).rstrip('.')}."])
        if values
        else grid.legend,
        columns=tuple(grid.columns[index] for index in kept),
        rows=tuple(tuple(cells[index] for index in kept) for cells in grid.rows),
        notes={tuple(cells[index] for index in kept): notes for cells, notes in grid.notes.items()},
    )
