"""The blocks of an answer as a page shows them: the first steps at the top, and a list that can be filtered."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.model.spec.model import Model
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block
from gxsim.report.common.outline import build_outline
from gxsim.report.common.risk import Risk, split_risks
from gxsim.report.common.risk_list import build_block
from gxsim.report.page.namespaces import list_namespaces

MAX_FIRST_STEPS = 3


class FirstStep(NamedTuple):
    """The first *fix* of the block with *title*, which concerns *namespaces*."""

    title: str
    fix: Fix
    namespaces: Sequence[str]


class ListedBlock(NamedTuple):
    """A *block*, and what the filters match besides its text. Without *namespaces*, it concerns every team.

    One that *is_minor* is folded until the reader filters, or asks for all.
    """

    block: Block
    namespaces: Sequence[str] = ()
    subjects: Sequence[str] = ()
    is_minor: bool = False


def list_first_steps(blocks: Iterable[ListedBlock]) -> list[FirstStep]:
    """List the first action of each leading one of *blocks*, in their order."""
    steps = []
    for listed in blocks:
        fix = next((fix for fix in listed.block.fixes if fix.label is not Label.NO_FIX), None)
        if fix and not listed.is_minor:
            steps.append(FirstStep(listed.block.title, fix, listed.namespaces))
    return steps[:MAX_FIRST_STEPS]


def list_blocks(answer: Answer, model: Model) -> list[ListedBlock]:
    """List the blocks of the default screen, and then one for each of the other risks."""

    def list_risks(group: Sequence[Risk], *, is_minor: bool) -> ListedBlock:
        return ListedBlock(build_block(group), list_risk_namespaces(model, group), group[0].subjects, is_minor)

    leading = build_outline(answer).risks
    return [
        *(list_risks(group, is_minor=False) for group in leading.groups),
        *map(ListedBlock, answer.blocks),
        *(list_risks([risk], is_minor=True) for risk in answer.risks if risk not in leading.blocks),
    ]


def list_risk_namespaces(model: Model, risks: Iterable[Risk]) -> list[str]:
    """List the namespaces of the subjects of *risks*, and of all that goes down with them."""
    parts = split_risks(risks)
    dependants = (dependant for part in parts for dependant in part.dependants)
    return list_namespaces(model, (part.application for part in parts), dependants)
