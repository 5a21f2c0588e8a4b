"""Decide whether the verdict on a failure stops a pipeline. The command line reads this without loading more."""

from enum import StrEnum

from gxsim.analysis.base.verdict import Verdict
from gxsim.errors import Argument, ScenarioError


class VerdictLevel(StrEnum):
    """The mildest verdict on which a command exits with 1."""

    error = "error"
    warning = "warning"
    never = "never"


def fails_gate(verdict: Verdict, fail_on: str | None, *, misses_target: bool, fails_by_default: bool) -> bool:
    """Return True if *verdict* reaches the level *fail_on*. Without a level, the command's own condition decides.

    A violated or undecided target fails at every level but ``never``. Raises ScenarioError for an invalid level.
    """
    match fail_on:
        case None:
            return misses_target or fails_by_default
        case VerdictLevel.error:
            return misses_target or verdict.is_error
        case VerdictLevel.warning:
            return misses_target or verdict is not Verdict.OK
        case VerdictLevel.never:
            return False
    raise ScenarioError(Argument("fail_on"), f"expected one of {', '.join(VerdictLevel)}, got {fail_on!r}")
