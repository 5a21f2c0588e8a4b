"""Say which changes were made to the cluster before the question was asked."""

import shlex
from collections.abc import Sequence

from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.applied_change import AppliedChange, AppliedPlan, ChangeOutcome, ClusterFigures
from gxsim.report.common.answer import Essential
from gxsim.util.sentences import Code, Sentence, as_sentence
from gxsim.util.units import counted, listed, plural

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
    return [
        Sentence(Code(_format_option(change), is_shell=True), " ", NO_EFFECT[change.outcome])
        for change in changes
        if not change.has_effect
    ]


def describe_changes(changes: Sequence[AppliedChange]) -> list[str]:
    """Return the lines under ``Changed``: the options that took effect, and a sentence on each other one."""
    applied = [Sentence(Code(format_applied_changes(changes), is_shell=True))]
    # All plans are applied together, so each records the same totals.
    totals = [_describe_plan(change.plan) for change in changes if change.plan and change.has_effect][:1]
    progress = [_describe_progress(change.plan) for change in changes if change.plan and change.plan.done]
    return [*filter(None, [*applied, *totals]), *describe_ineffective_changes(changes), *progress]


def list_plan_assumptions(changes: Sequence[AppliedChange]) -> list[str]:
    """Return the sentences under ``Assumed`` on the plans among *changes*. The first is never left to ``-v``."""
    sentences = [as_sentence(clause) for change in changes if change.plan for clause in change.plan.assumes]
    return [*map(Essential, sentences[:1]), *sentences[1:]]


def count_steps(steps: int, migrations: int) -> str:
    """Count the *steps* of a plan, and those of them that belong to *migrations*."""
    text = counted(steps, "step")
    if not migrations:
        return text
    return f"{text}, of which {migrations} {plural(migrations, 'belongs', 'belong')} to a migration"


def _describe_progress(plan: AppliedPlan) -> str:
    text = f"{plan.done} of {counted(plan.steps, 'step')} {plural(plan.done, 'is', 'are')} done"
    is_listed = plan.done == len(plan.done_names) and plan.done < plan.steps
    return f"{text}: {listed(plan.done_names, 4)}." if is_listed else f"{text}."


def _describe_plan(plan: AppliedPlan) -> str:
    if not (plan.before and plan.after):
        return ""
    return f"Before: {_describe_totals(plan.before)}. After: {_describe_totals(plan.after)}."


def _describe_totals(totals: ClusterFigures) -> str:
    nodes, pods = counted(totals.nodes, "node"), counted(totals.pods, "pod")
    if totals.cost_per_month is not None:
        nodes += f" for {format_money(totals.cost_per_month, totals.currency)} a month"
    if totals.pending_pods:
        pods += f" ({totals.pending_pods} Pending)"
    return listed([nodes, pods])


def _format_option(change: AppliedChange) -> str:
    return shlex.join([change.flag, change.value])
