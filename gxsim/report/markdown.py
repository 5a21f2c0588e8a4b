"""Show an Answer as GitHub Markdown, for a pull request comment or a job summary."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.caveats import detail_grids
from gxsim.report.common.outline import build_outline
from gxsim.report.common.risk_list import risks_grid
from gxsim.report.common.spelling import without_screen_options
from gxsim.report.text.grid import Grid
from gxsim.report.text.markdown import SIGNS, escape_markdown, table_markdown
from gxsim.util.sentences import Sentence

# GitHub drops the summary of a step above 1 MiB: docs.github.com/actions/reference/workflow-commands-for-github-actions
MAX_BYTES = 2**20


def answer_markdown(
    answer: Answer, *, verbose: bool = False, namespace: str = "", input_options: Sequence[str] = ()
) -> str:
    """Return *answer* as Markdown. The longest tables lose rows until the text is below ``MAX_BYTES``."""
    if answer.beginning is not None:
        answer = replace(answer, beginning=answer.beginning.with_portable_paths())
    status = f"{SIGNS.get(answer.tone, '')}**{answer.status_word}** " if answer.status_word else ""
    outline = build_outline(answer, namespace=namespace, input_options=input_options, max_foot_lines=None)
    main = [risks_grid(answer.risks), *answer.grids] if outline.risks.rest else answer.grids
    opening = [status + escape_markdown(answer.headline), *blocks_markdown(outline.blocks, verbose=True)]
    details = detail_grids(answer) if verbose else []
    closing = foot_markdown(without_screen_options(outline.foot), outline.changed)
    max_rows = max((len(grid.rows) for grid in (*main, *details)), default=0)
    while True:
        blocks = [*opening, *(_table(grid, max_rows) for grid in main), *closing]
        for grid in details:
            blocks += [
                f"### {escape_markdown(grid.title)}",
                *map(escape_markdown, grid.paragraphs),
                _table(grid, max_rows),
            ]
        text = "\n\n".join(blocks)
        size_bytes = len(text.encode())
        if size_bytes < MAX_BYTES or not max_rows:
            return text
        max_rows = int(max_rows * 0.95 * MAX_BYTES / size_bytes)


def blocks_markdown(blocks: Sequence[Block], *, verbose: bool = False) -> Iterator[str]:
    """Yield an item of a numbered list for each of *blocks*."""
    for number, block in enumerate(blocks, 1):
        marker = f"{number}. "
        lines = [f"{marker}**{escape_markdown(block.title)}**"]
        for label, text in block.list_entries(verbose=verbose):
            lines.append(f"{' ' * len(marker)}- **{label}:** {escape_markdown(text)}")
        yield "\n".join(lines)


def foot_markdown(foot: Foot, changed: Sequence[str] = ()) -> list[str]:
    """Return a paragraph for each label of *foot*, after one on what was *changed*."""
    by_label = {"Changed": changed, **foot.by_label}
    if step := foot.next_step:
        by_label["Next"] = [Sentence(step.purpose + ": " if step.purpose else "", step.command)]
    return [f"**{label}:** {'<br>'.join(map(escape_markdown, texts))}" for label, texts in by_label.items() if texts]


def _table(grid: Grid, max_rows: int) -> str:
    table = table_markdown(replace(grid, rows=grid.rows[:max_rows]))
    if len(grid.rows) <= max_rows:
        return table
    return f"{table}\n\nShowing {max_rows} of {len(grid.rows)} rows. Use `-o json` for all."
