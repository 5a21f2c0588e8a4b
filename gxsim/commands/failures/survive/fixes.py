"""The risks of ``survive``, and its table ``fixes``."""

from collections.abc import Iterator
from functools import partial

from gxsim.analysis.base.fix_table import Fix, Measure, TreatedRisk
from gxsim.analysis.base.runs.failures import fail_nodes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import ONE_NODE, ZONES
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.applications import Application
from gxsim.analysis.failures.targets.assessment import APPLICATIONS
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.luck import find_luck
from gxsim.analysis.failures.targets.risk_records import RiskRecord, list_cause_risks
from gxsim.analysis.fixes.advice.adviser import Adviser
from gxsim.analysis.fixes.advice.candidate import TrialFinding
from gxsim.analysis.fixes.advice.failure_trials import MAX_REPEATED_FAILURES, FailureTrials
from gxsim.analysis.fixes.advice.risk_fixes import PENDING_PODS, RiskFixes, build_manual_finding
from gxsim.analysis.fixes.advice.try_fix import TrialBudget
from gxsim.analysis.fixes.remediation.causes import lacks_node
from gxsim.analysis.fixes.remediation.chooser import propose_for_luck
from gxsim.commands.failures.survive.result import SURVIVAL, Survival
from gxsim.commands.failures.survive.spot import list_spot_findings
from gxsim.util.units import approximate_duration
lazy from gxsim.analysis.questions.drain.targets import judge_upgrade

# The subjects of the fixes that belong to no root cause.
ONLY_NODE, LUCK = "the only node", "luck"
ADD_SECOND_NODE = "Add a second node. The workloads may then need a second replica too"


def list_survival_risks(result: Survival) -> list[RiskRecord]:
    """Return the open root causes of *result*, and what only a zone failure does."""
    damages = (*result.single_points(ZONES), *result.overloading(ZONES))
    # With targets, a zone counts only where one asks for it.
    zones = set() if result.judge.suite.relaxes else {damage.failure.name for damage in damages}
    return list_cause_risks(result.assessment, zones)


def find_survival_fixes(
    result: Survival, sweep: FailureSweep, budget: TrialBudget | None, *, is_brief: bool
) -> list[Fix]:
    """Return the fixes of *result*, whose failures *sweep* has evaluated."""
    is_thorough = budget is not None and budget.is_unlimited  # each trial then takes a whole upgrade
    drain_all = partial(_drain_all, result) if is_thorough else None
    trials = FailureTrials(result.assessment, sweep.start, sweep, drain_all=drain_all)
    adviser = Adviser(result.judge, budget=budget)
    fixes = RiskFixes(
        list_survival_risks(result), result.assessment, adviser, trials, budget, is_brief=is_brief and not is_thorough
    )
    return fixes.find(list(_list_other_findings(result, fixes, trials)))


def _drain_all(result: Survival, sweep: FailureSweep) -> list[Impact]:
    upgrade = judge_upgrade(sweep.start.case, Judge(result.judge.suite, sweep.classifier), result.namespace)
    return [judgement.impact for judgement in upgrade.judgements]


def _list_other_findings(result: Survival, fixes: RiskFixes, trials: FailureTrials) -> Iterator[TrialFinding]:
    adviser, is_thorough = fixes.adviser, bool(fixes.budget and fixes.budget.is_unlimited)
    if result.has_one_node and not result.runs_nothing:
        yield build_manual_finding(ONLY_NODE, ADD_SECOND_NODE)
    # Counting the nodes takes further runs, and a full screen has no space for them.
    if is_thorough or not fixes.fills_screen:
        proposal = result.propose_for_pending()
        if proposal and not fixes.has_block_for(proposal):
            measures = _track_missing_pods(result, trials)
            yield TrialFinding((PENDING_PODS,), measures, adviser.list_candidates([proposal]), _describe_missing_pods)
    if result.verdict is not Verdict.OK:
        yield from list_spot_findings(result, adviser, trials)
    if result.assessment.lucky and (is_thorough or not result.verdict.is_error):
        proposal = propose_for_luck(result.assessment.lucky, trials.start.state, trials.start.case.model)
        candidates = adviser.list_candidates([proposal])
        concerns = tuple(dict.fromkeys(TreatedRisk(luck.workload, LUCK) for luck in result.assessment.lucky))
        yield TrialFinding((LUCK,), _track_luck(result, trials), candidates, _describe_luck, concerns=concerns)


def _track_missing_pods(result: Survival, trials: FailureTrials) -> tuple[Measure, ...]:
    """Measure the pods that stay Pending in the worst failures of single nodes."""
    damages = [
        damage
        for damage in result.damages
        if damage.kind == ONE_NODE and damage.pods_short and any(lacks_node(item.reason) for item in damage.impacts)
    ]
    measures = []
    for damage in sorted(damages, key=lambda damage: -damage.pods_short)[:MAX_REPEATED_FAILURES]:
        measure = Measure(SURVIVAL.name, "pods_short", (("lost", damage.label), ("loss", ONE_NODE)))
        measures.append(trials.track(measure, damage.pods_short, partial(_count_missing_pods, damage.nodes[0])))
    return tuple(measures)


def _count_missing_pods(node: str, sweep: FailureSweep) -> float:
    state = sweep.start.state
    return sweep.evaluate(fail_nodes(state, [state.node_index[node]])).pods_short


def _describe_missing_pods(before: float, after: float) -> str:
    return f"missing pods {before:g} → {after:g}" if after else "no pod is then missing"


def _track_luck(result: Survival, trials: FailureTrials) -> tuple[Measure, ...]:
    """Measure the downtime that each application escapes only by luck."""

    def read(application: Application, sweep: FailureSweep) -> float:
        judge = Judge(result.judge.suite, sweep.classifier)
        lucky = find_luck(judge, result.namespace)
        return max(
            (luck.downtime_s for luck in lucky if judge.applications.of(luck.workload) == application), default=0
        )

    measures = []
    for application, lucky in result.assessment.lucky_applications.items():
        where = ("application", application.name), ("namespace", application.namespace)
        measure = Measure(APPLICATIONS.name, "unlucky_downtime_s", where)
        measures.append(trials.track(measure, lucky[0].downtime_s, partial(read, application)))
    return tuple(measures)


def _describe_luck(_before_s: float, after_s: float) -> str:
    return f"bad luck then costs {approximate_duration(after_s)}" if after_s else "the target then needs no luck"
