"""The plan of ``survive``: against node and zone failures, and against drains if a target asks for them."""

from collections.abc import Collection
from dataclasses import dataclass, field, fields, replace
from functools import cached_property

from gxsim.analysis.advice.advice_tables import AdviceTables
from gxsim.analysis.advice.cluster_plan import plan_failures
from gxsim.analysis.advice.lazy_fixes import LazyFixes
from gxsim.analysis.advice.scopes import AllFailures
from gxsim.analysis.advice.settings import select_settings
from gxsim.analysis.advice.trial import Trial
from gxsim.analysis.base.fix_table import list_fixes
from gxsim.analysis.remediation.outcomes import Outcomes
from gxsim.analysis.remediation.plan import PatchPlan, PlannedSetting, WorkloadFixes
from gxsim.analysis.runs.runner import SimulationStart
from gxsim.analysis.targets.suite import Suite
from gxsim.commands.failures.survive.measures import measure_failure
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.spec.suite import Disruption


@dataclass(eq=False)
class LazyPlan:
    """The plan for the workloads of *namespace*, or of the whole cluster at *start*, computed on first use.

    Its runs end at *horizon_s*. If it *lends_runs*, they are also measured for the tables of ``survive``. It takes
    the settings of operators and charts from the *fixes* of that result.
    """

    start: SimulationStart
    namespace: str = ""
    suite: Suite = field(default_factory=Suite)
    horizon_s: float | None = None
    lends_runs: bool = False
    fixes: LazyFixes = field(default_factory=LazyFixes)

    def __getstate__(self) -> dict[str, object]:
        return {part.name: getattr(self, part.name) for part in fields(self)}  # The plan is searched for again.

    @cached_property
    def outcomes(self) -> Outcomes:
        """The node and zone failures without any fix."""
        measure = measure_failure if self.lends_runs else None
        return Outcomes(self.start, self.suite, horizon_s=self.horizon_s, measure=measure)

    @cached_property
    def plan(self) -> PatchPlan:
        return self.search()

    @cached_property
    def _settings(self) -> tuple[PlannedSetting, ...]:
        return select_settings(list_fixes(self.fixes.table), self.outcomes)

    def search(self, unscalable: Collection[ObjectTarget] = ()) -> PatchPlan:
        """Compute the plan. The *unscalable* workloads get faster eviction instead, if that meets their target."""
        scope = AllFailures(self.outcomes, self.namespace)
        plan = plan_failures(scope, simulates_decisions=False, unscalable=unscalable, settings=self._settings)
        return self._add_drains(plan) if self.suite.asks_about(Disruption.DRAIN) else plan

    def _add_drains(self, plan: PatchPlan) -> PatchPlan:
        """Drain all nodes with *plan* in place, and add the fixes for the targets that this misses."""
        from gxsim.analysis.drain.upgrade import upgrade  # start-up time

        fixed = Trial(plan.case, plan.fixes).start.case
        advice = upgrade(fixed, advise=True, namespace=self.namespace, suite=self.suite).advice
        if not isinstance(advice, AdviceTables):
            return plan
        drains = replace(advice, case=plan.case, made=plan.fixes, is_asked=False).search_plan()
        if drains is None:
            return plan
        steps = {step.target: step for step in plan.steps}
        for step in drains.steps:  # its patches include those of the first step
            first = steps.get(step.target, WorkloadFixes(step.target, (), (), ()))
            steps[step.target] = step._replace(
                fixes=first.fixes + step.fixes,
                outages=first.outages + step.outages,
                changes=first.changes + step.changes,
            )
        decided = {decision.name for decision in plan.decisions}
        return replace(
            plan,
            advice=plan.advice + drains.advice,
            steps=tuple(steps.values()),
            new_nodes=plan.new_nodes + drains.new_nodes,
            fixes=plan.fixes + drains.fixes,
            decisions=(*plan.decisions, *(decision for decision in drains.decisions if decision.name not in decided)),
        )
