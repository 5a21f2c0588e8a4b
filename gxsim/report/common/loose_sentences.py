"""Temporary: show the facts, fixes, caveats and next command of an Answer as blocks and as its foot."""

from dataclasses import replace

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.report.common.answer import Answer, Detail
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.util.sentences import Command


class UntriedFix(Fix):
    def __post_init__(self) -> None:
        pass


def without_loose_sentences(answer: Answer) -> Answer:
    keys = {key for risk in answer.risks for key in risk.keys}
    lines = [fix for fix in answer.fixes if keys.isdisjoint(fix.subjects) and not fix.is_contingency]
    fixes = [UntriedFix(Label.FIX, fix.text) for fix in lines if not isinstance(fix.text, Detail)][:3]
    foot = Foot(
        checked=answer.facts,
        assumed=[text.removeprefix("Assumed: ") for text in answer.caveats if text.startswith("Assumed: ")],
        not_checked=[text for text in answer.caveats if not text.startswith("Assumed: ")],
        next_step=NextStep("", Command("gxsim", tuple(answer.next_command))) if answer.next_command else None,
    )
    blocks = [*answer.blocks, *([Block(title="What to do", why="", fixes=fixes)] if fixes else [])]
    return replace(answer, blocks=blocks, foot=answer.foot + foot, facts=(), fixes=(), caveats=(), next_command=())
