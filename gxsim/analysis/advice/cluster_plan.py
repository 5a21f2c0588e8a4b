"""The plans against every node and zone failure: ``plan_failures`` finds the patches, and ``join_plan`` all steps."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.advice.goals import summarise_standing
from gxsim.analysis.advice.planner import Planner
from gxsim.analysis.advice.scopes import AllFailures
from gxsim.analysis.advice.trial import Trial
from gxsim.analysis.advice.whole_plan import Standings, Step, WholePlan, build_whole_plan, list_steps, simulate_steps
from gxsim.analysis.base.fix_table import Effort, Fix, Label, list_measured_objects
from gxsim.analysis.gaps.assumed_cluster import has_assumed_nodes, lacks_nodes
from gxsim.analysis.remediation.changes import format_changes
from gxsim.analysis.remediation.fixes import list_fix_changes
from gxsim.analysis.remediation.outcomes import NODE, ZONE, Outcomes
from gxsim.analysis.remediation.plan import PatchPlan, PlannedSetting, Standing
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.remediation.second_replica import STATELESS_CONDITION
from gxsim.analysis.runs.runner import SimulationStart
from gxsim.analysis.runs.work_budget import SWEEP_WORK, WorkBudget
from gxsim.analysis.targets.suite import resolve_suite
from gxsim.loader.case import Case
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.util.units import listed


def find_standing(start: SimulationStart, namespace: str = "") -> Standing:
    """Measure how the cluster at *start* copes with single failures, as ``Plan.before`` does."""
    return summarise_outcomes(Outcomes(start), namespace)


def summarise_outcomes(outcomes: Outcomes, namespace: str = "") -> Standing:
    """Summarise what the node and zone failures of *outcomes* do to *namespace*, or to the whole cluster."""
    return summarise_standing(outcomes.assess(namespace), [*outcomes.damages(NODE), *outcomes.damages(ZONE)])


def prepare_outcomes(case: Case, patches: PatchPlan | None = None) -> Outcomes | None:
    """Return the failures of *case* that a plan must not make worse, or None if the input has no nodes to fail.

    The search for the *patches* may have simulated them already.
    """
    if patches and patches.measured:
        return patches.measured.outcomes.origin
    if lacks_nodes(case) or has_assumed_nodes(case.cluster):
        return None
    return Outcomes(SimulationStart(case), resolve_suite(case))


def plan_failures(
    scope: AllFailures,
    *,
    simulates_decisions: bool,
    most: int | None = None,
    unscalable: Collection[ObjectTarget] = (),
    settings: Sequence[PlannedSetting] = (),
) -> PatchPlan:
    """Plan for the failures of *scope*. The options are those of ``Planner``."""
    start = scope.before.start
    base, budget = Trial(start.case, (), start), WorkBudget(SWEEP_WORK)
    return Planner(
        base,
        scope,
        budget,
        simulates_decisions=simulates_decisions,
        most=most,
        unscalable=unscalable,
        settings=settings,
    ).plan()


def join_plan(fixes: Sequence[Fix], before: Outcomes | None, patches: PatchPlan | None = None) -> WholePlan:
    """Return the plan of the tried *fixes* and the *patches*, checked against any failures *before*."""
    migrations = (fix for fix in fixes if fix.label is Label.FIX and fix.effort is Effort.MIGRATION)
    migrated = {key for fix in migrations for key in list_measured_objects(fix)}
    return build_whole_plan([*list_steps(fixes), *_list_patch_steps(patches, migrated)], before)


def with_standings(whole: WholePlan, patches: PatchPlan | None, settings: Sequence[PlannedSetting] = ()) -> WholePlan:
    """Compare the *whole* plan with today and with its *patches*. The *settings* are patches too."""
    if whole.outcomes is None:
        return whole
    before, setting_steps = whole.outcomes.origin, list_steps(item.fix for item in settings if item.manifest)
    if patches and patches.measured and not setting_steps:
        patched = patches.measured.outcomes
    else:
        patched = simulate_steps([*setting_steps, *_list_patch_steps(patches)], before)
    return replace(whole, standings=Standings(*map(summarise_outcomes, (before, patched, whole.outcomes))))


def _list_patch_steps(plan: PatchPlan | None, migrated: Collection[str] = ()) -> Iterator[Step]:
    """Yield the steps that the patches of *plan* make, except for the *migrated* workloads. Nodes come first."""
    if plan is None:
        return
    cluster = plan.case.cluster
    for fix in (fix for fix in plan.fixes if fix.kind is Remedy.UNCORDON):
        yield Step(f"Uncordon {fix.target.name}.", tuple(list_fix_changes([fix], cluster)))
    if nodes := [fix for fix in plan.fixes if fix.kind is Remedy.ADD_NODE]:
        likes = listed(list(dict.fromkeys(fix.target.name for fix in nodes)))
        yield Step(f"Add nodes like {likes} for the patches.", tuple(list_fix_changes(nodes, cluster)))
    for step in (step for step in plan.steps if step.patches and step.target.key not in migrated):
        caveats = dict.fromkeys(caveat for advice in step.outages for caveat in advice.caveats)
        assumes = (f"{step.target.key} is stateless",) if STATELESS_CONDITION in caveats else ()
        text = f"Apply the patch for {step.target.key}: {format_changes(step.changes)}."
        yield Step(text, tuple(list_fix_changes(step.fixes, cluster)), assumes=assumes, helps=(step.target.key,))
