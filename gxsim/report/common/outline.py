"""What every output shows of an Answer: its numbered blocks, the table of other findings, and its complete foot.

Start with ``build_outline``. The terminal, Markdown and HTML only lay an ``Outline`` out.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.base.verdict import Verdict
from gxsim.report.common.answer import Answer, Detail, Essential
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.caveats import describe_input
from gxsim.report.common.changed import describe_changes, list_plan_assumptions
from gxsim.report.common.risk_list import MAX_BLOCKS, RiskList
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.util.sentences import Option, Sentence, list_parts
from gxsim.util.units import counted, listed

MIN_RISK_BLOCKS = 4
MAX_LABEL_LINES = 4
FOOT_LINE_LENGTH = 87  # beside a label, at the default width
VERBOSE, WIDE = Option("-v"), Option("-o", "wide")


@dataclass(frozen=True, slots=True, kw_only=True)
class Outline:
    """The *blocks* of a report, the tables that name the *others*, the *changed* lines and the rest of its *foot*.

    *omitted* has the sentences that the foot leaves to ``-v``.
    """

    risks: RiskList
    blocks: Sequence[Block]
    others: Sequence[Grid]
    changed: Sequence[str]
    foot: Foot
    omitted: Foot


def build_outline(
    answer: Answer,
    *,
    namespace: str = "",
    max_blocks: int | None = MAX_BLOCKS,
    max_label_lines: int | None = MAX_LABEL_LINES,
    max_full_blocks: int | None = None,
) -> Outline:
    """Choose what to show of *answer*. None lifts a limit. What is said about the input is limited to *namespace*.

    The blocks after *max_full_blocks* are abridged, and the findings that then get none are only counted.
    """
    if max_blocks is None:
        risks, own_count = RiskList.of(answer.risks, None), len(answer.blocks)
    else:
        risks = RiskList.of(answer.risks, max_blocks - _count_reserved_blocks(answer, max_blocks))
        own_count = max(max_blocks - len(risks.blocks), int(answer.verdict is Verdict.UNKNOWN))
    if max_label_lines is None:  # only risks are too many to print with -v
        own_count = len(answer.blocks)
    blocks = [*(risk.block for risk in risks.blocks), *answer.blocks[:own_count]]
    hidden = answer.blocks[own_count:]
    others = [risks.summarise_rest()]
    if max_full_blocks is None or not others[0].rows:
        others.append(_tabulate_titles(hidden))
    if max_full_blocks is not None:
        blocks[max_full_blocks:] = map(Block.abridge, blocks[max_full_blocks:])
    foot = describe_input(answer, namespace) + Foot(assumed=list_plan_assumptions(answer.changes))
    shown = foot if max_label_lines is None else _shorten_foot(foot, max_label_lines)
    omitted = foot.without(shown)
    more = [*shown.more, *risks.point_to_rest()]
    if not any(VERBOSE in list_parts(sentence) for sentence in more) and max_label_lines is not None:
        more += _point_to_details(answer, omitted, len(hidden))
    return Outline(
        risks=risks,
        blocks=_name_places_once(blocks),
        others=[grid for grid in others if grid.rows],
        changed=describe_changes(answer.changes),
        foot=replace(shown, more=more),
        omitted=omitted,
    )


def _name_places_once(blocks: Sequence[Block]) -> list[Block]:
    """Say only in the first of the *blocks* that share an untried action where to take it."""
    shortened, seen = list[Block](), list[Sequence[Fix]]()
    for block in blocks:
        is_shared = [fix.label for fix in block.fixes] == [Label.TO_DO] and len(block.fixes[0].subjects) > 1
        is_repeated = is_shared and block.fixes in seen
        seen.append(block.fixes)
        shortened.append(
            replace(block, fixes=[replace(fix, places=()) for fix in block.fixes]) if is_repeated else block
        )
    return shortened


def _count_reserved_blocks(answer: Answer, max_blocks: int) -> int:
    """Count those of ``Answer.blocks`` that risks do not displace. An UNKNOWN answer must say what it needs."""
    if answer.verdict is Verdict.UNKNOWN:
        return min(len(answer.blocks), max_blocks // 2)
    return min(len(answer.blocks), int(max_blocks > MIN_RISK_BLOCKS))


def _tabulate_titles(blocks: Sequence[Block]) -> Grid:
    rows = tuple(row(Cell(block.title, block.tone)) for block in blocks)
    return Grid(name="", title="Other findings", columns=(Heading("Other findings"),), rows=rows)


def _shorten_foot(foot: Foot, max_lines: int) -> Foot:
    return replace(
        foot,
        checked=_choose_sentences(foot.checked, max_lines),
        assumed=_choose_sentences(foot.assumed, max_lines),
        not_checked=_choose_sentences(foot.not_checked, max_lines),
        more=_choose_sentences(foot.more, max_lines),
    )


def _choose_sentences(sentences: Sequence[str], max_lines: int) -> list[str]:
    """Keep the first of *sentences*, those after it that fit *max_lines*, and all that are Essential."""
    chosen: list[str] = []
    lines = 0
    for sentence in sentences:
        if isinstance(sentence, Detail):
            continue
        lines += math.ceil(len(sentence) / FOOT_LINE_LENGTH)
        if lines <= max_lines or not chosen or isinstance(sentence, Essential):
            chosen.append(sentence)
    return chosen


def _point_to_details(answer: Answer, omitted: Foot, hidden_blocks: int) -> list[Sentence]:
    """Say what ``-v`` adds. Assumptions and gaps are counted, so that those on the screen do not pass for all."""
    count = sum(not isinstance(sentence, Detail) for sentence in (*omitted.assumed, *omitted.not_checked))
    counts = [
        counted(number, noun) for number, noun in ((hidden_blocks, "more finding"), (count, "more caveat")) if number
    ]
    if counts:
        subject = listed(["details", *counts])
    elif omitted.sentences or answer.details is not tuple:
        subject = "details"
    else:
        return []
    return [Sentence("Add ", VERBOSE, f" for {subject}.")]
