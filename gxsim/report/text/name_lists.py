"""Decide how many names of a list a report shows.

Every list of names in a report passes through ``join_first_names``. The command line can thus widen all of them at
once. A shortened one is a ``PartialList``, by which the terminal knows to point to the rest.
"""

import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass

from gxsim.util import units
from gxsim.util.sentences import PartialList, Sentence

ALL_NAMES = sys.maxsize


@dataclass(frozen=True, slots=True)
class NameLists:
    """A list shows at least ``min_names`` names, or ``min_nodes`` nodes, however little space its report has."""

    min_names: int = 0
    min_nodes: int = 0

    @property
    def is_complete(self) -> bool:
        """True if the reader has asked for every name and row."""
        return self.min_names == ALL_NAMES


_CURRENT: ContextVar[NameLists | None] = ContextVar("name_lists", default=None)


def current_name_lists() -> NameLists:
    """Return the settings of the enclosing ``use_name_lists``, or else the defaults."""
    return _CURRENT.get() or NameLists()


@contextmanager
def use_name_lists(lists: NameLists | None) -> Iterator[None]:
    """Apply *lists* to the reports that are built within the block. None restores the defaults.

    Functions that write files are decorated with ``use_name_lists(None)``, because their layout is fixed.
    """
    token = _CURRENT.set(lists)
    try:
        yield
    finally:
        _CURRENT.reset(token)


def join_first_names(
    names: Sequence[str], count: int, conjunction: str = "and", *, noun: str = "", are_nodes: bool = False
) -> str:
    """Join the first *count* of *names*, or as many as the reader has asked for, and count the rest.

    Give the *noun* of the rest if the first names do not show what it is.
    """
    lists = current_name_lists()
    count = max(count, lists.min_nodes if are_nodes else lists.min_names)
    if len(names) <= count:
        return units.listed(names, len(names), conjunction)
    rest = units.counted(len(names) - count, f"other {noun}") if noun else f"{len(names) - count} more"
    return Sentence(PartialList(f"{', '.join(names[:count])} {conjunction} {rest}"))


def listed(names: Sequence[str], most: int = 4, conjunction: str = "and") -> str:
    """Join *names* for a sentence: ``a``, ``a and b``, or ``a, b and 5 more`` beyond *most*; ``none`` if empty."""
    return join_first_names(names, len(names) if len(names) <= most else max(most - 1, 1), conjunction)
