"""Mark the values that rest on assumed usage or rates, and say how to change the assumption."""

from gxsim.analysis.base.assumed_load import AssumedUnit, Assumption
from gxsim.report.common.answer import Detail
from gxsim.util.sentences import Sentence, set_in_model, with_remark
from gxsim.util.units import counted, human_bytes


def mark_assumed(text: str, assumption: Assumption | None) -> str:
    """End the phrase or sentence *text* with "(assumed usage)" or "(assumed rate)", if there is an *assumption*."""
    if assumption is None or not text:
        return text
    return with_remark(text, assumption.basis)


def assumed_caveats(assumption: Assumption | None) -> list[str]:
    """Return sentences for ``Foot.assumed`` on *assumption* and where to replace it, or none if it was measured."""
    if assumption is None:
        return []
    subject = f" for {assumption.subject}" if assumption.subject else ""
    value, option = format_assumed_value(assumption) + subject, set_in_model(assumption.assignment)
    sources = [Detail(f'The source of {value} is "{assumption.source}".')] if assumption.source else []
    return [Sentence(f"The load is {value}. To change it: ", option), *sources]


def format_assumed_value(assumption: Assumption) -> str:
    """Format the value of *assumption* with its unit, such as "700m CPU per pod"."""
    value = assumption.value
    match assumption.quantity:
        case AssumedUnit.CPU_MILLI:
            return f"{value:.0f}m CPU per pod"
        case AssumedUnit.MEMORY_BYTES:
            return f"{human_bytes(value)} of memory per pod"
        case AssumedUnit.REQUESTS_PER_S:
            return f"{value:,g} requests/s"
        case AssumedUnit.WRITES_PER_S:
            return f"{value:,g} writes/s"
        case AssumedUnit.USERS:
            return counted(int(value), "user")
