"""Say which changes were made to the cluster before the question was asked."""

import shlex
from collections.abc import Sequence

from gxsim.model.base.applied_change import AppliedChange, ChangeOutcome
from gxsim.util.sentences import Code, Sentence

CHANGED_LABEL = "Changed: "
NO_EFFECT = {
    ChangeOutcome.UNCHANGED: "has no effect, because the cluster is already like that.",
    ChangeOutcome.NOT_SIMULATED: "has no effect on what gxsim simulates.",
}


def format_applied_changes(changes: Sequence[AppliedChange]) -> str:
    """Return the options that changed the cluster, as they would be typed."""
    return " ".join(_format_option(change) for change in changes if change.has_effect)


def describe_ineffective_changes(changes: Sequence[AppliedChange]) -> list[str]:
    """Return a sentence on each change that left the simulated cluster as it was."""
    return [f"{_format_option(change)} {NO_EFFECT[change.outcome]}" for change in changes if not change.has_effect]


def describe_changes(changes: Sequence[AppliedChange]) -> list[str]:
    """Return the lines under ``Changed``: the options that took effect, and a sentence on each other one."""
    applied = [Sentence(Code(format_applied_changes(changes)))]
    return [*filter(None, applied), *describe_ineffective_changes(changes)]


def _format_option(change: AppliedChange) -> str:
    return shlex.join([change.flag, change.value])
