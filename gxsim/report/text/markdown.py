"""A Grid as GitHub's markdown, for a comment on a change."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace

from gxsim.report.text.grid import Grid
from gxsim.report.text.printable import printable

# GitHub drops the summary of a step above 1 MiB: docs.github.com/actions/reference/workflow-commands-for-github-actions
MOST_BYTES = 2**20
SIGNS = {"bad": "❌ ", "warn": "⚠️ "}


# What GitHub reads as markup, a dollar sign as a formula; an underscore only at the edge of a word.
MARKUP = re.compile(r"[\\`*\[<|~$]|(?<![^\W_])_|_(?![^\W_])|&(?=#?\w+;)")


def markdown(grid: Grid) -> str:
    """Heading, note and table; what is bad news carries a sign, as colours do not survive."""
    lines = [f"### {escaped(grid.title)}"]
    for text in grid.paragraphs:
        lines += ["", escaped(text)]
    return "\n".join([*lines, "", table_markdown(grid)])


def table_markdown(grid: Grid) -> str:
    """Return the rows of *grid* as a table. Signs replace the colours."""
    lines = [_line([escaped(column.title) for column in grid.columns])]
    lines.append(_line(["---:" if column.numeric else "---" for column in grid.columns]))
    lines += [_line([f"{SIGNS.get(cell.tone, '')}{escaped(cell.text)}" for cell in cells]) for cells in grid.rows]
    return "\n".join(lines)


def summary(
    grids: Sequence[Grid], *, opening: Iterable[str] = (), closing: Iterable[str] = (), marked: str = ""
) -> str:
    """*grids* between the lines *opening* and *closing*; the longest lose rows until all is less than MOST_BYTES.

    *marked* is Markdown that follows the opening.
    """
    most_rows = max((len(grid.rows) for grid in grids), default=0)
    above, below = [*map(escaped, opening), *filter(None, [marked])], [*map(escaped, closing)]
    while True:
        text = "\n\n".join([*above, *(_cut(grid, most_rows) for grid in grids), *below])
        size_bytes = len(text.encode())
        if size_bytes < MOST_BYTES or not most_rows:
            return text
        most_rows = int(most_rows * 0.95 * MOST_BYTES / size_bytes)


def _cut(grid: Grid, most_rows: int) -> str:
    """*grid* with at most *most_rows*, and a line on the others."""
    if len(grid.rows) <= most_rows:
        return markdown(grid)
    cut = f"Cut after {most_rows} of {len(grid.rows)} rows: GitHub shows no summary above 1 MiB. `-o json` has all."
    return f"{markdown(replace(grid, rows=grid.rows[:most_rows]))}\n\n{cut}"


def escaped(text: str) -> str:
    """*text* in one line that markdown shows as it is."""
    return MARKUP.sub(r"\\\g<0>", printable(" ".join(text.splitlines())))


def _line(cells: Sequence[str]) -> str:
    return f"| {' | '.join(cells)} |"
