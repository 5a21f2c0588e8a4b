"""Say which options show the rows and names that a screen leaves out."""

from collections.abc import Collection
from functools import cached_property

from gxsim.report.common.answer import Answer
from gxsim.report.common.caveats import NOTES_GRID
from gxsim.report.text.grid import Grid


class Pointers:
    """The options that list the rest of the tables of *answer*. Only a screen that *is_verbose* has detail tables."""

    def __init__(self, answer: Answer, *, is_verbose: bool):
        self._answer = answer
        self.wide = "-v -o wide" if is_verbose else "-o wide"

    def point_to(self, grid: Grid) -> str:
        """Return the options that show all of *grid*, on the screen and as a result table."""
        return f"{self.wide}, or -o csv --table {grid.name}" if self.has_table(grid) else self.wide

    def has_table(self, grid: Grid) -> bool:
        """Return True if ``--table`` accepts the name of *grid*."""
        return grid.name != NOTES_GRID and grid.name in self._tables

    @cached_property
    def _tables(self) -> Collection[str]:
        return self._answer.list_tables()
