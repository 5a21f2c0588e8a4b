"""The pull request comment of ``gxsim diff``."""

from collections.abc import Sequence
from dataclasses import replace

from gxsim.analysis.failures.targets.exception_entries import format_entry
from gxsim.commands.changes.diff.report.changes_table import INDENT
from gxsim.model.spec.suite import Accepted
from gxsim.report.common.answer import Answer, Essential
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.caveats import detail_grids
from gxsim.report.common.outline import build_outline
from gxsim.report.common.spelling import without_screen_options
from gxsim.report.markdown import blocks_markdown, foot_markdown
from gxsim.report.text.grid import Grid
from gxsim.report.text.markdown import SIGNS, escape_markdown, grid_markdown
from gxsim.util.units import counted

MAX_CHARACTERS = 65_000  # GitHub rejects a comment above 65,536; the poster needs the rest for its marker
MAX_OPEN_WORDS = 150  # before the folded parts; the first block is shown however long it is
MAX_BLOCKS = 20
MAX_DETAIL_ROWS = 20  # per table
MAX_CHANGE_ROWS = 200
MAX_EXCEPTIONS = 50
OMITTED = "More rows are omitted. Use `-o json` for all."
DETAILS_TITLE = "All findings, changed fields and assumptions"


def format_comment(answer: Answer, namespace: str = "", acceptance: str = "") -> str:
    """Return *answer* as Markdown: its first blocks, and folded below them the others, *acceptance* and the details.

    To stay below ``MAX_CHARACTERS``, the longest details are dropped first.
    """
    if answer.beginning is not None:
        answer = replace(answer, beginning=answer.beginning.with_portable_paths())
    is_error = answer.verdict is not None and answer.verdict.is_error
    sign = SIGNS.get("bad" if is_error else answer.tone, "")
    outline = build_outline(answer, namespace=namespace, max_blocks=None, max_foot_lines=None)
    foot = without_screen_options(outline.foot)
    open_foot = _choose_open_foot(foot, has_blocks=bool(outline.blocks))
    title = f"### gxsim: {sign}{answer.status_word}: {escape_markdown(answer.headline)}"
    closing = foot_markdown(open_foot, outline.changed)
    blocks = list(blocks_markdown([_with_place_in_title(block) for block in outline.blocks[:MAX_BLOCKS]]))
    count = max(len(blocks), 1)
    while count > 1 and _count_words([title, *blocks[:count], *closing]) > MAX_OPEN_WORDS:
        count -= 1
    parts = [title, *blocks[:count], *closing]
    if folded := blocks[count:]:
        omitted = [OMITTED] if len(outline.blocks) > MAX_BLOCKS else []
        parts.append(_fold(counted(len(outline.blocks) - count, "more cause"), [*folded, *omitted]))
    text = "\n\n".join(filter(None, [*parts, acceptance]))
    details = [*_list_changes(answer.table), *foot_markdown(foot.without(open_foot))]
    details += map(_detail_markdown, detail_grids(answer))
    while details and len(text) + len(_fold(DETAILS_TITLE, details)) + 2 > MAX_CHARACTERS:
        details.remove(max(details, key=len))
    return f"{text}\n\n{_fold(DETAILS_TITLE, details)}" if details else text[:MAX_CHARACTERS]


def _choose_open_foot(foot: Foot, *, has_blocks: bool) -> Foot:
    """Return the sentences of *foot* that are not folded. Without blocks, they say what an OK rests on."""
    essential = replace(foot, next_step=None).select(lambda text: isinstance(text, Essential))
    grounds = Foot() if has_blocks else Foot(checked=foot.checked[:2], not_checked=foot.not_checked[:2])
    return grounds + Foot(findings=foot.findings) + essential


def _with_place_in_title(block: Block) -> Block:
    return replace(block, title=f"{block.title} ({block.place})", place="") if block.place else block


def _count_words(paragraphs: Sequence[str]) -> int:
    return sum(any(map(str.isalnum, word)) for paragraph in paragraphs for word in paragraph.split())


def format_acceptance(exceptions: Sequence[Accepted], suite_file: str) -> str:
    """Say how to accept an intended change, with the *exceptions* to paste into *suite_file* or into a new suite."""
    lines = [f"    - {format_entry(exception)}" for exception in exceptions[:MAX_EXCEPTIONS]]
    if suite_file:
        instruction = f"Add this to `spec.exceptions` in {escape_markdown(suite_file)}, with your reason:"
    else:
        instruction = (
            "Commit this as `suite.yaml` with your reason, and pass it as the `suite` input or with `--suite`:"
        )
        lines = ["apiVersion: gxsim/v1alpha1", "kind: Suite", "spec:", "  exceptions:", *lines]
    return _fold("If this is intended: exceptions for the suite", [instruction, "\n".join(["```yaml", *lines, "```"])])


def _detail_markdown(grid: Grid) -> str:
    omitted = len(grid.rows) - MAX_DETAIL_ROWS
    text = grid_markdown(replace(grid, rows=grid.rows[:MAX_DETAIL_ROWS]))
    return f"{text}\n\nMore rows are omitted ({omitted}). Use `-o json` for all." if omitted > 0 else text


def _list_changes(table: Grid | None) -> list[str]:
    """Return the changed objects as a list.

    A Markdown table would lose the indentation that tells an object from its fields and findings.
    """
    if table is None or not table.rows:
        return []
    lines = []
    for (label, *_), cell in table.rows[:MAX_CHANGE_ROWS]:
        bullet = "  -" if cell.text.startswith(INDENT) else "-"
        lines.append(" ".join(filter(None, [bullet, label and f"**{label}**", escape_markdown(cell.text.strip())])))
    return ["\n".join(lines), *([OMITTED] if len(table.rows) > MAX_CHANGE_ROWS else [])]


def _fold(summary: str, paragraphs: Sequence[str]) -> str:
    return "\n\n".join([f"<details><summary>{summary}</summary>", *paragraphs, "</details>"])
