"""Word one impact of an event: what happens, for how long, and why.

A command adds only what it alone knows, such as when the outage of a drain ends.
"""

from dataclasses import dataclass, replace

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import DeniedLink, Effect
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.analysis.failures.targets.mechanisms import Mechanism
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.report.common.answer import verdict_tone
from gxsim.report.failures.effects import describe_effect
from gxsim.report.failures.impacts import dependency_name, full_title
from gxsim.report.failures.mechanisms import describe_mechanism
from gxsim.report.failures.overloads import find_overload_assumption
from gxsim.report.text.formatting import time_range
from gxsim.report.text.grid import Tone
from gxsim.simulation.reasons import Reason, ReasonCode

OUTAGE_EFFECTS = (Effect.DOWN, Effect.MAY_GO_DOWN, Effect.AT_RISK)


@dataclass(frozen=True, slots=True, kw_only=True)
class ImpactRow:
    """The words for *impact*. Its *effect* is followed by the range of *downtimes_s*, and then by the *remark*."""

    impact: Impact
    effect: str
    downtimes_s: tuple[float, ...]
    remark: str = ""
    mechanism: Mechanism

    @property
    def name(self) -> str:
        """The name of the affected object, with its namespace."""
        payload = self.impact.payload
        return payload.caller if isinstance(payload, DeniedLink) else full_title(self.impact)

    @property
    def outcome(self) -> str:
        """The effect with its duration, such as "down for 5-6m"."""
        length = f"for {time_range(self.downtimes_s)}" if self.downtimes_s else ""
        return " ".join(filter(None, [self.effect, length, self.remark]))

    @property
    def why(self) -> str:
        return describe_mechanism(self.mechanism)

    @property
    def tone(self) -> Tone:
        if self.impact.verdict is Verdict.OK:
            return "quiet" if self.impact.is_preexisting else ""
        return verdict_tone(self.impact.verdict)

    def with_reasons(self, *messages: str) -> ImpactRow:
        """Return this row with further *messages* after its reasons. Empty ones are left out."""
        added = (Reason(ReasonCode.VERBATIM, details={"message": message}) for message in messages if message)
        return replace(self, mechanism=replace(self.mechanism, reasons=(*self.mechanism.reasons, *added)))


def describe_row(
    impact: Impact, end: str, mechanism: Mechanism, beginning: InputSummary | None = None, *, effect: str = ""
) -> ImpactRow:
    """Word *impact*. If it is permanent, it lasts until *end*, a phrase such as "until repair".

    An overload is marked if the input *beginning* only assumes the load. *effect* replaces the word for an outage.
    """
    wording = describe_effect(impact)
    is_timed = wording.is_timed or impact.effect in OUTAGE_EFFECTS
    effect = "paused" if impact.is_pause else effect or wording.effect
    downtimes_s = impact.downtimes_s if is_timed else ()
    if impact.is_down and not (impact.is_certain or impact.is_pause):
        effect = "may be down"
    if impact.is_preexisting and impact.effect in OUTAGE_EFFECTS:
        effect, downtimes_s = "already down" if impact.is_certain else "may be down already", ()
    elif impact.is_permanent and is_timed:
        effect, downtimes_s = f"{effect} {end}", ()
    elif impact.is_down and not downtimes_s:
        effect = f"{effect} for an unknown time"
    assumption = None if is_route(impact) else find_overload_assumption([impact], beginning)
    remark = f"({assumption.basis})" if assumption else ""
    row = ImpactRow(impact=impact, effect=effect, downtimes_s=downtimes_s, remark=remark, mechanism=mechanism)
    if impact.own_outage and not (is_route(impact) or impact.dependency):
        return row.with_reasons(f"it then waits for {dependency_name(impact.root_object)}")
    return row
