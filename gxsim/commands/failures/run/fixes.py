"""The risks of ``run``, and its table ``fixes``. Its impacts are grouped as ``lose`` groups those of one failure."""

from collections.abc import Collection
from dataclasses import replace
from functools import partial

from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import count_work
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.find_impacts import is_race
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.event_risks import EventRecords
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.risk_records import RiskRecord
from gxsim.analysis.failures.targets.root_causes import JudgedFailure
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fixes.advice.adviser import Adviser
from gxsim.analysis.fixes.advice.failure_trials import AskedEvent, EventOutcome, FailureTrials
from gxsim.analysis.fixes.advice.risk_fixes import RiskFixes
from gxsim.analysis.fixes.advice.try_fix import TrialBudget, choose_budget
from gxsim.analysis.fixes.remediation.causes import Unavailability
from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.simulate import simulate_case
from gxsim.model.spec.fault import FaultEffect
from gxsim.simulation.results.unrecovered import UNRECOVERED
from gxsim.simulation.results.workloads import NODE_LOSSES

MEASUREMENTS = (Effect.REQUESTS_FAIL, Effect.SOME_REQUESTS_FAIL, Effect.SLOW_REQUESTS, Effect.DELAYED)


class RunRecords(EventRecords):
    """The risks of *result*. What only measures the harm to requests is one if there is no other."""

    def __init__(self, result: Result):
        harms = [impact for impact in list_notable_impacts(result) if impact.verdict is not Verdict.OK]
        causes = [impact for impact in harms if impact.effect not in MEASUREMENTS]
        super().__init__(causes or harms, assess_run(result))

    @property
    def stuck(self) -> set[str]:
        """The keys of the risks that are the missing pods of a stuck rollout."""
        risks = super().open
        subjects = {risk.subject for risk in risks if risk.impacts[0].effect is Effect.ROLLOUT_STUCK}
        return {risk.key for risk in risks if risk.impacts[0].missing_pods and risk.subject in subjects}

    @property
    def open(self) -> list[RiskRecord]:
        """The risks that need a fix. A stuck rollout and the pods that it lacks are one."""
        risks = super().open
        lacking = {risk.subject for risk in risks if risk.impacts[0].missing_pods}
        return [
            risk for risk in risks if risk.impacts[0].effect is not Effect.ROLLOUT_STUCK or risk.subject not in lacking
        ]

    def list_outages(self, harmless: Collection[str]) -> list[RiskRecord]:
        """Return the open outages in the cluster, except those of the *harmless* workloads."""
        outages = (risk for risk in self.open if risk.impacts[0].is_down and not is_route(risk.impacts[0]))
        return [risk for risk in outages if not risk.keys.issubset(harmless)]


def list_notable_impacts(result: Result) -> list[Impact]:
    """Return the impacts of *result* that are reported one by one. Expectations and scheduling orders are not."""
    return [item for item in result.impacts if item.effect is not Effect.EXPECTATION_FAILS and not is_race(item)]


def assess_run(result: Result) -> Assessment:
    """Judge the impacts of *result* without targets, on its cluster before the first fault."""
    state = result.start.state if result.start else result.state
    judge = Judge(Suite(), ImpactClassifier(result.case, state))
    run = JudgedFailure("", None, judge.judge(result.impacts, None, is_asked=True))
    return Assessment(judge, (run,), result.namespace, is_asked=True)


def find_run_fixes(
    result: Result, budget: TrialBudget | None, *, harmless: Collection[str] | None, is_brief: bool
) -> list[Fix]:
    """Return the fixes of *result*. If the *harmless* workloads are given, only the outages of others get one.

    If the answer *is_brief*, only the risks that can get a block on the default screen get fixes.
    """
    records = RunRecords(result)
    judged, trials = records.assessment, None
    nodes = _find_failed_nodes(result, judged.judge)
    if result.start:
        only_stops_nodes = all(event.effect is FaultEffect.STOPS_NODES for event in result.timeline.fault_events)
        outcome = EventOutcome(judged, result.impacts, result.verdict)
        event = AskedEvent(
            outcome,
            partial(_run_cluster, result.namespace),
            nodes if only_stops_nodes else None,
            can_show=_shows_in_cluster,
        )
        trials = FailureTrials(judged, result.start, event=event)
        budget = budget or choose_budget(count_work(result.timeline))
    adviser = Adviser(judged.judge, event=nodes, unrecovered=result.tables.get(UNRECOVERED.name), budget=budget)
    risks = records.open if harmless is None else records.list_outages(harmless)
    return RiskFixes(risks, judged, adviser, trials, budget, recoveries=result.advice, is_brief=is_brief).find()


def _shows_in_cluster(impact: Impact) -> bool:
    return bool(impact.outage or impact.missing_pods) or impact.effect is Effect.ROLLOUT_STUCK


def _run_cluster(namespace: str, start: SimulationStart) -> EventOutcome:
    """Repeat the faults of the Scenario at *start*. Its requests would take far longer, so they are left out."""
    scenario = replace(start.case.scenario, data_plane=(), expect=())
    result = simulate_case(replace(start.case, scenario=scenario), runs=1, namespace=namespace)
    return EventOutcome(assess_run(result), result.impacts, result.verdict)


def _find_failed_nodes(result: Result, judge: Judge) -> Unavailability | None:
    """Return the nodes of the cluster of *judge* that fail in *result*, or None if none does."""
    rows = judge.classifier.state.node_index
    nodes = sorted({rows[failure.node] for failure in NODE_LOSSES.read(result.tables) if failure.node in rows})
    return Unavailability(tuple(nodes)) if nodes else None
