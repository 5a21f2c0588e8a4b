"""Render a Grid as GitHub Flavored Markdown, for pull request comments."""

import re
from collections.abc import Sequence

from gxsim.report.text.grid import Grid, with_inline_notes
from gxsim.report.text.printable import printable

SIGNS = {"bad": "❌ ", "warn": "⚠️ "}


# Characters that GitHub reads as markup. A dollar sign starts a formula; an underscore counts only at a word's edge.
MARKUP = re.compile(r"[\\`*\[<|~$]|(?<![^\W_])_|_(?![^\W_])|&(?=#?\w+;)")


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
    """Escape *text* so that Markdown shows it literally, on one line."""
    return MARKUP.sub(r"\\\g<0>", printable(" ".join(text.splitlines())))


def _table_row(cells: Sequence[str]) -> str:
    return f"| {' | '.join(cells)} |"
