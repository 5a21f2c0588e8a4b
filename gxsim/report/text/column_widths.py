"""How wide the columns of a table are, by measuring its cells, and where a cell breaks."""

import re
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from itertools import product

from gxsim.report.text.wrapping import name_parts, width_of

GAPS = (3, 2)  # between columns, the one that is preferred first
COMFORTABLE = 24  # characters, at which a sentence can still be read down a column
SHORT_NAME = 14  # characters of a name that never breaks
_WORD = re.compile(r"\S+(?:(?<=\d) [a-zA-Z%]{1,3}\b\S*)? *")  # a number keeps its unit


class MeasuredColumn:
    """The widths that a column with this *title* and these *texts* can have; a *numeric* cell never breaks."""

    def __init__(self, title: str, texts: Iterable[str], *, numeric: bool):
        self.title, self.numeric, self._texts = title, numeric, set(texts)
        self._longest = max(map(width_of, self._texts), default=0)
        head = title.split(" ", 1) if numeric else [title]
        self.natural = max(self._longest, *map(width_of, head))

    @cached_property
    def least(self) -> int:
        """The width below which a word would be cut."""
        texts = [self.title] if self.numeric else [self.title, *self._texts]
        pieces = {piece.rstrip() for text in texts for piece in _pieces(text, SHORT_NAME)}
        return min(self.natural, max(1, self._longest * self.numeric, *map(width_of, pieces)))

    @property
    def comfortable(self) -> int:
        """The width below which the cells are hard to read."""
        return self.least if self.numeric else max(self.least, min(self.natural, COMFORTABLE))


def fits_well(columns: Sequence[MeasuredColumn], width: int) -> bool:
    """Whether *columns* are easy to read in so many characters."""
    room = width - GAPS[-1] * (len(columns) - 1)
    return sum(column.natural for column in columns) <= room or sum(column.comfortable for column in columns) <= room


def shared_width(columns: Sequence[MeasuredColumn], width: int) -> tuple[list[int], int] | None:
    """The widths of *columns* and the gap between them; None where *width* characters would cut a word.

    The widest columns give way first.
    """
    naturals = [column.natural for column in columns]
    with_unbroken_titles = [max(column.natural, width_of(column.title)) for column in columns]
    for widths, gap in product((with_unbroken_titles, naturals), GAPS):
        if sum(widths) + gap * (len(columns) - 1) <= width:
            return widths, gap
    room = width - GAPS[-1] * (len(columns) - 1)
    for most in range(min(max(naturals), width), 0, -1):
        widths = [one.least if one.numeric else max(one.least, min(one.natural, most)) for one in columns]
        if sum(widths) <= room:
            return widths, GAPS[-1]
    return None


def folded(text: str, width: int) -> list[str]:
    """The lines of *text* within *width*; only a word that is longer than that is cut."""
    if width_of(text) <= width:
        return [text]
    lines = [""]
    for piece in _pieces(text, width):
        if width_of((lines[-1] + piece).rstrip()) <= width:
            lines[-1] += piece
        else:
            lines += _chop(piece.rstrip(), width)
            lines[-1] += piece[len(piece.rstrip()) :]
    return [line.rstrip() for line in lines if line]


def _chop(word: str, width: int) -> list[str]:
    """Cut *word* into parts of at most *width* terminal columns."""
    parts = [""]
    for character in word:
        if parts[-1] and width_of(parts[-1] + character) > width:
            parts.append("")
        parts[-1] += character
    return parts


def _pieces(text: str, width: int) -> Iterator[str]:
    """The words of *text* with the spaces after them; those beyond *width* in parts that end in a slash or hyphen."""
    for word in _WORD.findall(text):
        yield from [word] if width_of(word.rstrip()) <= width else name_parts(word)


def padded(text: str, width: int, *, numeric: bool) -> str:
    """*text* filled up to *width*, a number from the left."""
    space = " " * (width - width_of(text))
    return space + text if numeric else text + space
