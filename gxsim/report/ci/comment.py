"""The pull request comment of ``gxsim diff``."""

from dataclasses import replace

from gxsim.report.common.answer import Answer
from gxsim.report.common.caveats import detail_grids, ranked_caveats
from gxsim.report.text.markdown import SIGNS, escape_markdown, grid_markdown, table_markdown

MAX_CHARACTERS = 65_000  # GitHub rejects a comment above 65,536; the poster needs the rest for its marker
MAX_CAVEATS = 5


def format_comment(answer: Answer, namespace: str = "") -> str:
    """Return *answer* as Markdown with its details collapsed.

    To stay below ``MAX_CHARACTERS``, the longest detail tables are dropped first, then the last rows of the table.
    """
    if answer.beginning is not None:
        answer = replace(answer, beginning=answer.beginning.with_portable_paths())
    is_error = answer.verdict is not None and answer.verdict.is_error
    sign = SIGNS.get("bad" if is_error else answer.tone, "")
    title = f"### gxsim: {sign}{answer.status_word}: {escape_markdown(answer.headline)}"
    closing = [
        *map(escape_markdown, answer.facts),
        *(f"**Fix:** {escape_markdown(fix.text)}" for fix in answer.fixes),
        *(f"> {escape_markdown(caveat)}" for caveat in ranked_caveats(answer, namespace)[:MAX_CAVEATS]),
    ]
    space = MAX_CHARACTERS - len("\n\n".join([title, *closing])) - 100
    text = "\n\n".join([title, *_table_blocks(answer, space), *closing])
    details = [grid_markdown(grid) for grid in detail_grids(answer)]
    while details and len(text) + len(_collapse(details)) > MAX_CHARACTERS:
        details.remove(max(details, key=len))
    return text + _collapse(details) if details else text


def _table_blocks(answer: Answer, max_length: int) -> list[str]:
    """Return the main table as Markdown blocks. Rows beyond *max_length* characters give way to a notice."""
    if answer.table is None or not answer.table.rows:
        return []
    table = table_markdown(answer.table)
    if len(table) <= max_length:
        return [table]
    return [table[:max_length].rpartition("\n")[0], "More rows are omitted. Use `-o json` for all."]


def _collapse(blocks: list[str]) -> str:
    return "\n\n".join(["", "<details><summary>Details</summary>", *blocks, "</details>"])
