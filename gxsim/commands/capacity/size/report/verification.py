"""Report what a saving was verified under."""

from collections.abc import Iterator, Sequence

from gxsim.analysis.base.assumed_load import Assumption
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.sizing.result import Sizing
from gxsim.analysis.capacity.sizing.verification import (
    Check,
    CheckDoubt,
    SavingVerification,
    SavingViolation,
    Situation,
    list_new_overloads,
    shortage_of,
)
from gxsim.analysis.outage.effects import Effect
from gxsim.analysis.targets.judge import Status
from gxsim.report.capacity.names import join_names
from gxsim.report.common.assumed import mark_assumed
from gxsim.simulation.reasons import brief_text
from gxsim.util.units import counted

OCCASIONS = {
    Situation.PEAK: "the peak",
    Situation.NODE: "a node failure",
    Situation.NODES: "a failure of several nodes",
    Situation.ZONE: "a zone failure",
    Situation.DRAIN: "a drain",
    Situation.REPLAY: "the replayed load",
}


def describe_new_overloads(result: Sizing, overloads: Sequence[SavingViolation]) -> str:
    """Say that the new nodes hold the requests, but not the usage."""
    names = list(dict.fromkeys(violation.impact.name for violation in overloads))
    workloads = counted(len(names), "workload") if names[1:] else names[0]
    sentence = f"On the planned nodes, {OCCASIONS[overloads[0].situation]} overloads {workloads}."
    return mark_assumed(sentence, find_assumption(result))


def find_assumption(result: Sizing) -> Assumption | None:
    """Return the assumed usage or rate behind the first overload that new nodes add."""
    overloads = [] if result.overload or result.is_enough else list_new_overloads(result.verification)
    return result.beginning.assumed.find_for_shortage(shortage_of(overloads[0])) if overloads else None


def describe_other_harm(verification: SavingVerification) -> Iterator[str]:
    """Yield a sentence on the worst violation that a plan adds besides overloads, with its cause."""
    others = [
        violation for violation in verification.new_violations if violation.impact.effect is not Effect.OVERLOADED
    ]
    for violation in others[:1]:
        cause = brief_text(violation.impact.reason)
        yield f"Also, {violation}: {cause}." if cause else f"Also, {violation}."


def describe_problem(verification: SavingVerification) -> str:
    """Say why the plan is at risk, or not known to be safe. The text is empty if it is safe."""
    if verification.added:
        return f"With this plan, {verification.added}."
    if error := verification.checks[-1].error:
        return f"The plan cannot be simulated: {error.rstrip('.')}."
    if names := verification.names_with(Status.VIOLATED):
        return f"The recovery target of {join_names(names, 36)} is missed already."
    if verification.doubtful:
        return f"The plan is not verified: {_describe_doubt(verification.doubtful[0])}."
    names = verification.names_with(Status.UNDECIDED)
    return f"The recovery target of {join_names(names, 36)} is undecided." if names else ""


def _describe_doubt(check: Check) -> str:
    match check.doubt:
        case CheckDoubt.NO_ZONES:
            return "a target names zone failures, but no node has a zone"
        case CheckDoubt.DRAIN_UNDECIDED:
            return "a drain of all nodes is blocked, or lacks input"
        case CheckDoubt.USAGE_GAPS:
            return f"the usage of {join_names(check.doubted, 36)} has gaps"
        case CheckDoubt.UNFOLLOWED_HPAS:
            return f"a metric of HPA {join_names(check.doubted, 36)} is not replayed"
    return f"{counted(check.unknown, 'failure')} could not be simulated"


def describe_verification(verification: SavingVerification | None) -> Iterator[str]:
    """Yield what was simulated without new harm."""
    if verification is None or verification.added or verification.checks[-1].error:
        return
    yield f"Simulating {verification.scope} with this plan showed no new outage or overload."
    if verification.has_targets and verification.verdict is Verdict.OK:
        yield "All recovery targets hold."
