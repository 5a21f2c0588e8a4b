"""Wrap sentences between words, or after ``/`` or ``-`` in a long name."""

import re
from collections.abc import Sequence
from unicodedata import combining, east_asian_width

DEFAULT_WIDTH = 100  # when the output is not a terminal
_PIECE = re.compile(r"\S+ *| +")
_PART = re.compile(r".+?(?:[/-]+(?=\S)|$)")  # one segment of a long name


def wrap_text(text: str, width: int, kept: Sequence[tuple[int, int]] = ()) -> list[str]:
    """Wrap *text* into lines of *width*. Only the spans *kept* and an unbreakable part of a name can be longer."""
    if display_width(text) <= width:
        return [text]
    lines = [""]
    for piece in _unbreakable_parts(text, width, kept):
        if lines[-1].strip() and display_width((lines[-1] + piece).rstrip()) > width:
            lines.append("")
        lines[-1] += piece
    return [line.rstrip() for line in lines]


def split_name(name: str) -> list[str]:
    """Split *name* after each run of slashes and hyphens."""
    return _PART.findall(name)


def display_width(text: str) -> int:
    """Return the number of terminal columns that *text* occupies."""
    if text.isascii():
        return len(text)
    return sum(2 if east_asian_width(char) in "WF" else 1 for char in text if not combining(char))


def _unbreakable_parts(text: str, width: int, kept: Sequence[tuple[int, int]]) -> list[str]:
    """List the parts of *text* that must not be broken, each with its trailing spaces."""
    indent = len(text) - len(text.lstrip())
    parts: list[str] = []
    for piece in _PIECE.finditer(text):
        available = width - indent if piece.start() == indent else width
        spans = [start for start, end in kept if start < piece.end() and piece.start() < end]
        if spans and spans[0] < piece.start():
            parts[-1] += piece[0]
        elif spans or display_width(piece[0].rstrip()) <= available:
            parts.append(piece[0])
        else:
            parts += split_name(piece[0])
    return parts
