"""Turn the plan against all node and zone failures into the rows of ``advise``."""

import shlex
from collections.abc import Hashable, Iterator, Sequence
from typing import Any, NamedTuple

from gxsim.analysis.advice.advice_tables import advice_row
from gxsim.analysis.advice.adviser import Adviser
from gxsim.analysis.advice.cause_fixes import fix_root_causes
from gxsim.analysis.advice.problems import OVERLOAD
from gxsim.analysis.advice.scopes import AllFailures
from gxsim.analysis.advice.try_fix import TrialBudget
from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.inputs.edit import Patch
from gxsim.analysis.outage.comparison import DOWNTIME_NOISE_S
from gxsim.analysis.outage.impact import ImpactClass
from gxsim.analysis.outage.outages import API, QUORUM, OutageSubject
from gxsim.analysis.outage.simulated_failure import PERMANENT_FAILURE_HORIZON_S
from gxsim.analysis.remediation.chooser import Choice, choose_for_entry, classify_proposal
from gxsim.analysis.remediation.fixes import ObjectionCode, Shorthands, list_fix_changes
from gxsim.analysis.remediation.outcomes import Outcomes
from gxsim.analysis.remediation.plan import Advice, PatchPlan
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.targets.assessment import Assessment
from gxsim.analysis.targets.root_causes import Harm, RootCause
from gxsim.commands.changes.advise.trials import (
    HARMS,
    NO_GAIN,
    NONE_APPLIES,
    NOT_TRIED,
    OUTAGE,
    TRY_LIMIT_HINT,
    NoAdvice,
    Recommendation,
    Trial,
    build_recommendation,
    saving_cells,
)
from gxsim.loader.nodes.cloned_nodes import with_cloned_nodes
from gxsim.simulation.dependencies.graph import ENTRY


def list_background_pauses(plan: PatchPlan) -> frozenset[str]:
    """Return the names of the background software that failures only pause, and that misses no target."""
    felt = {
        advice.subject for advice in plan.advice if advice.goal or advice.impact_class is not ImpactClass.BACKGROUND
    }
    return frozenset(_display_name(advice.subject) for advice in plan.advice if advice.subject not in felt)


def list_settled_outages(plan: PatchPlan) -> frozenset[str]:
    """Return the names, other than of background software, whose outages all meet their targets or are accepted."""
    names = frozenset(_display_name(advice.subject) for advice in plan.advice)
    unsettled = {_display_name(advice.subject) for advice in plan.advice if not advice.is_left_alone}
    return names - unsettled - list_background_pauses(plan)


def list_outage_trials(plan: PatchPlan, scope: AllFailures) -> Iterator[Trial]:
    """Yield a recommendation for each set of fixes in *plan*, and the reason for each outage that remains."""
    baseline = scope.before.baseline
    down = [*filter(baseline.is_desired, baseline.downtime_s), *([API] if baseline.api_downtime_s else [])]
    for subject in filter(scope.is_in_scope, down):
        yield NoAdvice(OUTAGE, NONE_APPLIES, "it is already down; repair it first", _display_name(subject))
    risks = (judgement.impact.object for judgement in scope.before.assess().judgements if judgement.is_risk)
    for users in sorted({ref.name for ref in risks if ref.kind == ENTRY and not scope.namespace}):
        proposal = Proposal(choose_for_entry(users, scope.before.start.case), users)
        yield NoAdvice(OUTAGE, NONE_APPLIES, str(proposal), f"users in {users}")
    outages = [advice for advice in plan.advice if advice.subject.kind != OVERLOAD or advice.fixes]
    by_fixes: dict[Shorthands, list[Advice]] = {}
    for advice in (advice for advice in outages if advice.fixes):
        by_fixes.setdefault(advice.fixes, []).append(advice)
    unfixed = [advice for advice in outages if not advice.fixes]
    helped = [advice for advice in unfixed if advice.after_s == 0 or _gain_s(advice) > DOWNTIME_NOISE_S]
    for rank, group in enumerate(by_fixes.values()):
        names = {advice.subject.name for advice in group}
        dependents = [advice for advice in helped if advice.obstacle and advice.obstacle.object in names]
        if gaining := [advice for advice in group if _has_gain(advice)]:
            yield _recommend(scope, gaining, dependents, rank)
        else:
            yield from map(_explain_without_gain, group)
    yield from (_explain(advice) for advice in unfixed if advice not in helped)


def list_gaining_patches(plan: PatchPlan) -> Iterator[Patch]:
    """Yield the patches of *plan* for the changes that ``list_outage_trials`` recommends."""
    for step in plan.steps:
        if any(map(_has_gain, step.outages)):
            yield from step.patches


def _has_gain(advice: Advice) -> bool:
    """Return False if the longest outage of *advice* stays as long, because a dependency is down in it too."""
    if advice.downtime_s is None or advice.after_s is None:
        return True
    return advice.after_s == 0 or advice.after_s < advice.downtime_s - DOWNTIME_NOISE_S


def _explain_without_gain(advice: Advice) -> NoAdvice:
    why = "it helps only once its dependencies stay up"
    return NoAdvice(OUTAGE, NO_GAIN, why, _display_name(advice.subject), str(advice.change), advice.failure.label)


class UnpatchedFixes(NamedTuple):
    """The root *causes* that no patch ends, worst first, and their *fixes*. *worst_remedy* ends the worst of all."""

    causes: tuple[RootCause, ...]
    fixes: list[Fix]
    worst_remedy: Choice | None


def fix_unpatched_causes(plan: PatchPlan, assessment: Assessment, before: Outcomes) -> UnpatchedFixes:
    """Try the fixes of ``survive`` for the worst root cause and for the workloads that *plan* leaves to a decision."""
    patched = (advice for advice in plan.advice if advice.fixes and not advice.change.grounds and _has_gain(advice))
    helped = {advice.target.key for advice in patched if advice.target}
    undecided = {advice.target.key for advice in plan.advice if advice.target and advice.change.grounds}
    adviser = Adviser(assessment.judge)
    causes, worst_remedy = dict[Hashable, RootCause](), None
    for cause in assessment.open_causes[:1]:
        proposal = adviser.propose(cause)[0]
        is_helped = str(cause.object) in helped and cause.harm is not Harm.DATA_LOSS
        if not (is_helped or proposal.changes or proposal.remedy in (Remedy.ACCEPT, Remedy.REDESIGN, Remedy.UNKNOWN)):
            causes[cause.key], worst_remedy = cause, classify_proposal(proposal)
    for cause in assessment.open_causes:
        if cause.harm is Harm.OUTAGE and str(cause.object) in undecided:
            causes.setdefault(cause.key, cause)
    budget = TrialBudget.unlimited()
    fixes = fix_root_causes(assessment, before.start, budget, causes=causes.values(), sweep=before.sweep)
    return UnpatchedFixes(tuple(causes.values()), fixes, worst_remedy)


def _recommend(scope: AllFailures, group: Sequence[Advice], dependents: Sequence[Advice], rank: int) -> Recommendation:
    """Build the row for the fixes that the outages in *group* share. *rank* is their position in the plan."""
    advice, row = group[0], advice_row(group[0])
    others = (other.subject for other in (*group, *dependents) if other.subject.name != advice.subject.name)
    return build_recommendation(
        OUTAGE,
        (-rank,),
        changes=list_fix_changes(advice.fixes, scope.before.start.case.cluster),
        **{name: row[name] for name in ("workload", "change", "caveat", "options", "none_s", "none_with_change_s")},
        **_cost_cells(scope.before, advice.fixes),
        object=_display_name(advice.subject),
        lost=advice.failure.label,
        gain_s=None if advice.downtime_s is None else _gain_s(advice),
        also_helps=tuple(dict.fromkeys(map(_display_name, others))),
        callers=scope.count_callers({other.subject for other in group}),
        command=shlex.join(["lose", advice.failure.target]),
    )


def _cost_cells(before: Outcomes, fixes: Shorthands) -> dict[str, Any]:
    """Compute the cost of the nodes that *fixes* add."""
    cluster = before.start.state.cluster
    nodes = {node.name: node for node in cluster.nodes}
    for fix in (fix for fix in fixes if fix.kind == Remedy.ADD_NODE):
        cluster = with_cloned_nodes(cluster, [nodes[fix.target.name]])
    return saving_cells(list(nodes.values()), cluster.nodes)


def _gain_s(advice: Advice) -> float:
    """Return the downtime that the plan saves. A permanent outage counts as long as a run."""
    if advice.downtime_s is None or advice.after_s is None:
        return 0.0
    return min(advice.downtime_s, PERMANENT_FAILURE_HORIZON_S) - min(advice.after_s, PERMANENT_FAILURE_HORIZON_S)


def _explain(advice: Advice) -> NoAdvice:
    """Say why the outage of *advice* has no fix."""
    row, name, lost = advice_row(advice), _display_name(advice.subject), advice.failure.label
    if not (advice.is_tried or advice.obstacle):
        return NoAdvice(OUTAGE, NOT_TRIED, TRY_LIMIT_HINT, name, lost=lost)
    if any(objection.code is ObjectionCode.HARMFUL for objection in advice.rejected.values()):
        return NoAdvice(OUTAGE, HARMS, advice.tried, name, lost=lost)
    why = "; ".join(filter(None, [str(row["caveat"]), advice.tried])) or "no known fix applies"
    return NoAdvice(OUTAGE, NO_GAIN if advice.rejected else NONE_APPLIES, why, name, lost=lost)


def _display_name(subject: OutageSubject) -> str:
    """Return the ``object`` cell of *subject*. Programs select rows by it."""
    return f"the majority of {subject.name}" if subject.kind == QUORUM else subject.name
