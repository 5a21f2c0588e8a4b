"""The blocks of an answer as a page shows them: the first steps at the top, and a list that can be filtered."""

from collections.abc import Sequence
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block
from gxsim.report.common.outline import build_outline
from gxsim.report.common.risk import Risk, split_risks

MAX_FIRST_STEPS = 3


class FirstStep(NamedTuple):
    """The first *fix* of the block with *title*."""

    title: str
    fix: Fix


class ListedBlock(NamedTuple):
    """A *block*, and what the filters match besides its text. Without *namespaces*, it concerns every team.

    One that *is_minor* is folded until the reader filters, or asks for all.
    """

    block: Block
    namespaces: Sequence[str] = ()
    subjects: Sequence[str] = ()
    is_minor: bool = False


def list_first_steps(answer: Answer) -> list[FirstStep]:
    """List the first action of each leading block, in the order of the blocks."""
    steps = []
    for block in build_outline(answer).blocks:
        if fix := next((fix for fix in block.fixes if fix.label is not Label.NO_FIX), None):
            steps.append(FirstStep(block.title, fix))
    return steps[:MAX_FIRST_STEPS]


def list_blocks(answer: Answer) -> list[ListedBlock]:
    """List the blocks of the default screen, and then one for each of the other risks."""
    leading = build_outline(answer).risks.blocks
    others = [risk for risk in answer.risks if risk not in leading]
    return [
        *(_list_risk(risk, is_minor=False) for risk in leading),
        *map(ListedBlock, answer.blocks),
        *(_list_risk(risk, is_minor=True) for risk in others),
    ]


def _list_risk(risk: Risk, *, is_minor: bool) -> ListedBlock:
    """List *risk* under the namespaces of its subjects, and of all that go down with them."""
    parts = split_risks([risk])
    namespaces = {part.application.namespace for part in parts}
    if "" in namespaces:  # such as cluster DNS
        return ListedBlock(risk.block, (), risk.subjects, is_minor)
    namespaces.update(dependant.application.namespace for part in parts for dependant in part.dependants)
    return ListedBlock(risk.block, sorted(namespaces - {""}), risk.subjects, is_minor)
