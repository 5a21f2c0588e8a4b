"""Render a Grid as GitHub Flavored Markdown, for pull request comments."""

import re
from collections.abc import Sequence
from itertools import groupby

from gxsim.report.text.grid import Grid, with_inline_notes
from gxsim.report.text.printable import printable
from gxsim.util.sentences import NamedNode, list_parts

SIGNS = {"bad": "❌ ", "warn": "⚠️ "}


# Characters that GitHub reads as markup. A dollar sign starts a formula; an underscore counts only at a word's edge.
MARKUP = re.compile(r"[\\`*\[<|~$]|(?<![^\W_])_|_(?![^\W_])|&(?=#?\w+;)")
LINE_BREAK = re.compile("\r\n|[\n\r]")
UNESCAPED_BAR = re.compile(r"(?<!\\)\|")


def grid_markdown(grid: Grid) -> str:
    """Render *grid* with its title and notes."""
    lines = [f"### {escape_markdown(grid.title)}"]
    for text in grid.paragraphs:
        lines += ["", escape_markdown(text)]
    return "\n".join([*lines, "", table_markdown(grid)])


def table_markdown(grid: Grid) -> str:
    """Return the rows of *grid* as a table. Signs replace the colours."""
    grid = with_inline_notes(grid)
    lines = [_table_row([escape_markdown(column.title) for column in grid.columns])]
    lines.append(_table_row(["---:" if column.numeric else "---" for column in grid.columns]))
    lines += [
        _table_row([f"{SIGNS.get(cell.tone, '')}{escape_markdown(cell.text)}" for cell in cells]) for cells in grid.rows
    ]
    return "\n".join(lines)


def escape_markdown(text: str) -> str:
    """Escape *text* so that Markdown shows it literally, on one line. Its commands and options become code."""
    spelled = []
    for is_prose, parts in groupby(list_parts(text), key=lambda part: isinstance(part, str | NamedNode)):
        line = printable(LINE_BREAK.sub(" ", "".join(map(str, parts))))
        spelled.append(MARKUP.sub(r"\\\g<0>", line) if is_prose else _code_span(line))
    return "".join(spelled)


def _code_span(text: str) -> str:
    """Enclose *text* in more backticks than it has in a row, so that nothing in it can end the span."""
    ticks = "`" * (1 + max(map(len, re.findall("`+", text)), default=0))
    space = " " if "`" in text else ""
    return f"{ticks}{space}{text}{space}{ticks}"


def _table_row(cells: Sequence[str]) -> str:
    escaped = (UNESCAPED_BAR.sub(r"\\|", cell) for cell in cells)  # a bar ends a cell even within code
    return f"| {' | '.join(escaped)} |"
