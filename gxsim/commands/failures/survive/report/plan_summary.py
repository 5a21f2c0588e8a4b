"""The plan on the screen of ``survive``."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from gxsim.analysis.fixes.advice.whole_plan import WholePlan
from gxsim.analysis.fixes.remediation.changes import format_changes
from gxsim.analysis.fixes.remediation.plan import PatchPlan
from gxsim.report.common.answer import Answer, Detail, Essential
from gxsim.report.common.block import Foot, NextStep
from gxsim.report.common.changed import count_steps
from gxsim.report.common.plan_file import (
    describe_check,
    describe_left_out,
    describe_patch_trade_offs,
    describe_plan_step,
    describe_trade_offs,
    tabulate_standings,
)
from gxsim.report.failures.plan import (
    compare_standings,
    describe_nodes,
    describe_optional_replicas,
    describe_patches,
    list_new_nodes,
    plan_caveats,
)
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.util.sentences import Option, gxsim_command


def with_plan_summary(
    answer: Answer, patches: PatchPlan, whole: WholePlan, options: Sequence[str] = (), folder: Path | None = None
) -> Answer:
    """Return *answer* about the present cluster, with what its *patches* and the *whole* plan achieve.

    *options* are those of this ``survive``, and *folder* is where the plan is written, if anywhere.
    """
    details = answer.details
    if not whole.steps:
        findings = ["No tried fix helps, so there is no plan."] if answer.risks else []
        foot = Foot(findings=[*findings, *describe_left_out(whole)]) + answer.foot
        return replace(
            answer,
            foot=replace(foot, next_step=None) if folder else foot,
            details=lambda: [_decision_grid(patches), *details()],
        )
    next_step = NextStep("Write the plan and its patches", gxsim_command("survive", *options, Option("--out", "plan")))
    if folder:
        command = gxsim_command("survive", *options, Option("--apply", str(folder)))
        next_step = NextStep("See what remains with the whole plan", command)
    foot = Foot(
        findings=[*_list_drawbacks(patches, whole)],
        checked=[
            Essential(_describe_steps(whole)),
            Essential(describe_patches(patches)),
            describe_check(whole),
            *map(Detail, compare_standings(patches) if patches.fixes or patches.settings else ()),
        ],
        assumed=list(plan_caveats(patches)),
        more=list(describe_optional_replicas(patches)),
        next_step=next_step,
    )
    replaced = answer.table
    return replace(
        answer,
        table=tabulate_standings(whole.standings) if whole.standings else None,
        foot=foot + _as_details(answer.foot),
        details=lambda: [
            _whole_plan_grid(whole),
            _patch_grid(patches),
            _decision_grid(patches),
            *filter(None, [replaced]),
            *details(),
        ],
    )


def _describe_steps(whole: WholePlan) -> str:
    """Count the steps, and warn that another answer may give a migration another downtime.

    Fixes share a trial, so the others decide which nodes a new store gets. Detection time differs by node.
    """
    count = f"The plan has {count_steps(len(whole.steps), whole.migrations)}."
    return f"{count} Downtimes vary with placement." if whole.migrations else count


def _as_details(foot: Foot) -> Foot:
    """Leave to ``-v`` what *foot* says about the present cluster, since the table of the plan sums that up."""
    return replace(foot, findings=[*map(Detail, foot.findings)], checked=[*map(Detail, foot.checked)])


def _list_drawbacks(patches: PatchPlan, whole: WholePlan) -> Iterator[str]:
    yield from describe_trade_offs(whole)
    yield from describe_patch_trade_offs(whole)
    yield from describe_left_out(whole)
    if patches.new_nodes:
        yield f"The patches need {list_new_nodes(patches)} first. {describe_nodes(patches)}"


def _whole_plan_grid(whole: WholePlan) -> Grid:
    rows = tuple(row(step.name, str(step.effort), describe_plan_step(step)) for step in whole.steps)
    columns = tuple(Heading(title, keep_if_constant=True) for title in ("Step", "Effort", "What to do"))
    return Grid(name="plan", title="The whole plan", columns=columns, rows=rows)


def _patch_grid(plan: PatchPlan) -> Grid:
    rows = tuple(
        row(
            step.target.key,
            format_changes(step.changes),
            ", ".join(patch.kind for patch in step.patches),
            listed(step.helps, 3),
        )
        for step in plan.steps
    )
    columns = tuple(Heading(title, keep_if_constant=True) for title in ("Workload", "Change", "Patched kinds", "Helps"))
    return Grid(name="plan", title="Patches, most critical first", columns=columns, rows=rows)


def _decision_grid(plan: PatchPlan) -> Grid:
    rows = tuple(
        row(decision.name, "a zone" if decision.is_zonal else "a node", decision.cause) for decision in plan.decisions
    )
    columns = tuple(Heading(title, keep_if_constant=True) for title in ("Object", "Failure", "Why it has no patch"))
    return Grid(name="plan", title="Risks without a patch", columns=columns, rows=rows)
