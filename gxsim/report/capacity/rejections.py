"""Say briefly why admission rejects pods, and what to do about it."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from gxsim.analysis.inputs.input_summary import RejectionMessage
from gxsim.analysis.placement.refusal_fixes import advise_on_rejections
from gxsim.analysis.placement.required_quotas import RequiredQuotas
from gxsim.report.common.answer import FixLine


def describe_rejection(why: RejectionMessage) -> str:
    """Return the API server's message without the pod's name and amounts, so that one cause has one text."""
    if why.denial is None:
        return why.message
    return why.denial.summary or why.message


def rejection_fixes(rejected: Iterable[Mapping[str, Any]], required: RequiredQuotas | None = None) -> Iterator[FixLine]:
    """Yield a fix for each exceeded quota and each other cause, from typed rows of the table ``refused``."""
    return (FixLine(fix.text) for fix in advise_on_rejections(rejected, required))
