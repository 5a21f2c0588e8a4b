"""What every output shows of an Answer: its numbered blocks, the table of other findings, and its complete foot.

Start with ``build_outline``. The terminal, Markdown and HTML only lay an ``Outline`` out.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from gxsim.analysis.base.verdict import Verdict
from gxsim.report.common.answer import Answer, Detail
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.caveats import describe_input
from gxsim.report.common.changed import describe_changes, list_plan_assumptions
from gxsim.report.common.risk_list import MAX_BLOCKS, RiskList, build_block
from gxsim.report.common.short_foot import MAX_FOOT_LINES, shorten_foot
from gxsim.report.common.spelling import VERBOSE, WIDE, complete_block, complete_foot
from gxsim.report.text.grid import Cell, Grid, Heading, Wrapping, row
from gxsim.util.sentences import Option, Sentence, has_partial_list, list_parts
from gxsim.util.units import counted, listed

MIN_RISK_BLOCKS = 4
OTHER_FINDINGS = "Other findings"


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
    input_options: Sequence[str] = (),
    max_blocks: int | None = MAX_BLOCKS,
    max_foot_lines: int | None = MAX_FOOT_LINES,
    max_full_blocks: int | None = None,
) -> Outline:
    """Choose what to show of *answer*. None lifts a limit. What is said about the input is limited to *namespace*.

    The blocks after *max_full_blocks* are abridged, and the findings that then get none are only counted.
    *input_options*, such as ``-f cluster.json``, complete the gxsim commands.
    """
    if max_blocks is None:
        risks, own_count = RiskList.of(answer.risks, None), len(answer.blocks)
    else:
        risks = RiskList.of(answer.risks, max_blocks - _count_reserved_blocks(answer, max_blocks))
        own_count = max(max_blocks - len(risks.groups), int(answer.verdict is Verdict.UNKNOWN))
    if max_foot_lines is None:  # only risks are too many to print with -v
        own_count = len(answer.blocks)
    blocks = [*map(build_block, risks.groups), *answer.blocks[:own_count]]
    hidden = answer.blocks[own_count:]
    others = [risks.summarise_rest()]
    if max_full_blocks is None or not others[0].rows:
        others.append(tabulate_findings([Cell(block.title, block.tone) for block in hidden]))
    if max_full_blocks is not None:
        blocks[max_full_blocks:] = map(Block.abridge, blocks[max_full_blocks:])
    changed = describe_changes(answer.changes)
    foot = Foot(assumed=list_plan_assumptions(answer.changes)) + describe_input(answer, namespace)
    foot = complete_foot(foot, input_options)

    def with_pointers(shown: Foot) -> Foot:
        shown += Foot(more=risks.point_to_rest())
        if any(map(has_partial_list, [answer.headline, *shown.sentences, *(block.title for block in blocks)])):
            shown = _with_pointer(shown, WIDE, "all names")
        if max_foot_lines is None:
            return shown
        return _with_pointer(shown, VERBOSE, _describe_details(answer, foot.without(shown), len(hidden)))

    shown = foot if max_foot_lines is None else shorten_foot(foot, changed, max_foot_lines, with_pointers)
    return Outline(
        risks=risks,
        blocks=[complete_block(block, input_options) for block in blocks],
        others=[grid for grid in others if grid.rows],
        changed=changed,
        foot=with_pointers(shown),
        omitted=foot.without(shown),
    )


def _count_reserved_blocks(answer: Answer, max_blocks: int) -> int:
    """Count those of ``Answer.blocks`` that risks do not displace. An UNKNOWN answer must say what it needs."""
    if answer.verdict is Verdict.UNKNOWN:
        return min(len(answer.blocks), max_blocks // 2)
    return min(len(answer.blocks), int(max_blocks > MIN_RISK_BLOCKS))


def tabulate_findings(cells: Sequence[Cell]) -> Grid:
    """Give each finding that has no block a row."""
    heading = Heading(OTHER_FINDINGS, wrapping=Wrapping.WORDS)
    return Grid(name="", title=OTHER_FINDINGS, columns=(heading,), rows=tuple(map(row, cells)))


def _with_pointer(foot: Foot, option: Option, subject: str) -> Foot:
    """Say that *option* shows *subject*, if there is one and *foot* does not name that option yet."""
    if not subject or any(option in list_parts(sentence) for sentence in foot.more):
        return foot
    return foot + Foot(more=[Sentence("Add ", option, f" for {subject}.")])


def _describe_details(answer: Answer, omitted: Foot, hidden_blocks: int) -> str:
    """Say what ``-v`` adds. Assumptions and gaps are counted, so that those on the screen do not pass for all."""
    caveats = sum(not isinstance(sentence, Detail) for sentence in (*omitted.assumed, *omitted.not_checked))
    counts = {"more finding": hidden_blocks, "more caveat": caveats}
    if any(counts.values()):
        return listed([counted(count, noun) for noun, count in counts.items() if count])
    has_notes = any(fix.note for block in answer.blocks for fix in block.fixes)
    return "details" if omitted.sentences or has_notes or answer.details is not tuple else ""
