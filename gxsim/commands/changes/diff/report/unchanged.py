"""The short answer of ``gxsim diff`` for equal documents, which needs no cluster."""

from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.review.report.unchecked import unrendered_caveat
from gxsim.commands.changes.review.source.equal_documents import EqualDocuments
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Foot

NO_EFFECT = "The change has no effect on placement, resilience or capacity."


def unchanged_answer(equal: EqualDocuments) -> Answer:
    """Report that the change has no effect. The answer has no tables, so it is for the terminal only."""
    foot = Foot(not_checked=list(unrendered_caveat(equal.unrendered, "unchanged")))
    return Answer(verdict=Verdict.OK, headline=NO_EFFECT, foot=foot, document=dict)
