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
from gxsim.report.common.answer import Essential
from gxsim.report.common.assumed import mark_assumed
from gxsim.simulation.reasons import brief_text
from gxsim.util.sentences import Sentence, gxsim_command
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


def describe_other_harm(verification: SavingVerification | None) -> Iterator[str]:
    """Yield a sentence on the worst violation that a plan adds besides overloads, with its cause."""
    violations = verification.new_violations if verification else ()
    others = [violation for violation in violations if violation.impact.effect is not Effect.OVERLOADED]
    for violation in others[:1]:
        cause = brief_text(violation.impact.reason)
        yield Essential(f"Also, {violation}: {cause}." if cause else f"Also, {violation}.")


def describe_problems(verification: SavingVerification | None) -> Iterator[str]:
    """Yield why the plan is at risk, or not known to be safe."""
    if verification is None:
        return
    if verification.added:
        yield f"With this plan, {verification.added}."
        yield from _describe_other_effects(verification.new_violations)
    elif error := verification.checks[-1].error:
        yield "The plan is not verified, because it cannot be simulated."
        yield Essential(error)
    elif names := verification.names_with(Status.VIOLATED):
        yield f"The recovery target of {join_names(names, 36)} is missed already."
    elif verification.doubtful:
        yield f"The plan is not verified: {_describe_doubt(verification.doubtful[0])}."
    elif names := verification.names_with(Status.UNDECIDED):
        yield f"The recovery target of {join_names(names, 36)} is undecided."


def _describe_other_effects(violations: Sequence[SavingViolation]) -> Iterator[str]:
    """Yield a sentence on the worst of *violations* that has another effect than the first, and count its like."""
    others = [violation for violation in violations if violation.impact.effect is not violations[0].impact.effect]
    if others:
        alike = {violation.impact.object for violation in others if violation.impact.effect is others[0].impact.effect}
        more = f" ({len(alike) - 1} more like it)" if len(alike) > 1 else ""
        yield f"Also, {others[0]}{more}."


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
    """Yield what was checked, and whether anything fails that also fails today."""
    if verification is None or verification.added or verification.checks[-1].error:
        return
    names = sorted({violation.impact.name for check in verification.checks for violation in check.violations})
    allowance = " beyond the targets" if verification.has_targets else ""
    harm = f"{'new ' if names else ''}outage or overload{allowance}"
    yield f"With this plan, simulating {verification.scope} showed no {harm}."
    if verification.has_targets and verification.verdict is Verdict.OK:
        yield "All recovery targets hold."
    if names:
        known = f"With or without this plan, a failure can disrupt {join_names(names, 36)}; "
        yield Sentence(known, gxsim_command("survive"), " ranks such outages.")
