"""Report what a saving was verified under."""

from collections.abc import Iterator

from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.size.verification import Verification
from gxsim.analysis.targets.judge import Status
from gxsim.report.capacity.names import join_names
from gxsim.util.units import counted


def describe_problems(verification: Verification | None) -> Iterator[str]:
    """Yield why the plan is at risk, or not known to be safe."""
    if verification is None:
        return
    if verification.added:
        yield f"With this plan, {verification.added}."
    elif error := verification.checks[-1].error:
        yield "The plan is not verified, because it cannot be simulated."
        yield error
    elif names := verification.names_with(Status.VIOLATED):
        yield f"The recovery target of {join_names(names, 36)} is missed already."
    elif verification.unknown:
        yield f"The plan is not verified: {counted(verification.unknown, 'outcome')} could not be determined."
    elif names := verification.names_with(Status.UNDECIDED):
        yield f"The recovery target of {join_names(names, 36)} is undecided."


def verification_facts(verification: Verification | None) -> Iterator[str]:
    """Yield what was checked, and whether anything fails that also fails today."""
    if verification is None or verification.added or verification.checks[-1].error:
        return
    names = sorted({violation.impact.name for check in verification.checks for violation in check.violations})
    yield f"No {'new ' if names else ''}outage or overload in {verification.scope}."
    if verification.has_targets and verification.verdict is Verdict.OK:
        yield "All recovery targets hold."
    if names:
        yield f"At risk as today: {join_names(names, 50)} (see gxsim survive)."
