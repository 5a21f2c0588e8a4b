"""Define ``CapacityForecast``, the part of a forecast that a rate asks for, and compute it."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace

from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.capacity.changes import RequestedReplicas
from gxsim.analysis.capacity.feasibility import add_targeted_failures, parse_survive
from gxsim.analysis.capacity.pinned_outages import PinnedOutageRow, find_pinned_outages
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fixes.edits.replica_growth import ReplicaCap
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.commands.capacity.forecast.growth import PodGrowthForecast, forecast_pod_growth
from gxsim.commands.capacity.forecast.load_growth import LoadForecast, forecast_load
from gxsim.commands.capacity.forecast.plan.limits import plan_requested_replicas
from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan, PlanStep
from gxsim.commands.capacity.forecast.question import PlanQuestion
from gxsim.model.base.notes import Action
from gxsim.model.base.table import AnyTable, Table


@dataclass(frozen=True, slots=True)
class CapacityForecast:
    """The plan for a growing ``demand``, and the limits that it reaches without the plan.

    ``pinned_outages``, ``replica_caps`` and ``replica_floors`` are as in ``Sizing``, and describe today's cluster.
    """

    demand: PodGrowthForecast | LoadForecast
    pinned_outages: Table[PinnedOutageRow] | None = None
    is_survival_asked: bool = False  # if False, the plan survives a node failure only by default
    replica_caps: tuple[ReplicaCap, ...] = ()
    replica_floors: tuple[ReplicaCap, ...] = ()

    @property
    def plan(self) -> CapacityPlan | None:
        """The dated changes and purchases. It is None for load without usage."""
        return self.demand.plan

    @property
    def verdict(self) -> Verdict:
        is_at_risk = bool(self.is_survival_asked and self.pinned_outages)
        return max(self.demand.verdict, derive_verdict(is_at_risk=is_at_risk, has_warnings=bool(self.replica_floors)))

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        return {**self.demand.tables, **tables_by_name(*filter(None, [self.pinned_outages]))}

    def with_steps(self, steps: Iterable[PlanStep]) -> CapacityForecast:
        """Return the forecast with further *steps* in its plan, such as those of disks."""
        if self.plan is None:
            return self
        return replace(self, demand=replace(self.demand, plan=self.plan.with_steps(steps)))

    def annotate(self, summary: InputSummary) -> InputSummary:
        """Return *summary* with the notes of the plan, and with what the plan rests on."""
        if isinstance(self.demand, LoadForecast):
            return summary.with_notes(self.demand.notes).measuring_capacity().touching(Action.MEASURE)
        return summary.with_notes((*self.demand.plan.doubts, *self.demand.plan.assumptions)).measuring_capacity()


def forecast_capacity(
    today: Placed, requested: RequestedReplicas, question: PlanQuestion, horizon_days: int, suite: Suite
) -> CapacityForecast:
    """Plan for the cluster *today*, which has the *requested* replicas.

    By default, a cluster that has several nodes, or had them before an edit, must survive the failure of one.
    """
    has_several_nodes = len(today.state.nodes) + len(today.case.removed.nodes) > 1
    given = parse_survive(question.survive or (["node"] if has_several_nodes else []))
    survive = add_targeted_failures(given, suite)
    forecast_demand = forecast_load if question.is_load else forecast_pod_growth
    demand = forecast_demand(today, question, horizon_days, survive=survive, suite=suite)
    forecast = CapacityForecast(
        demand,
        pinned_outages=find_pinned_outages(today.state, today.case.model, survive, suite) or None,
        is_survival_asked=bool(question.survive),
        replica_caps=requested.caps,
        replica_floors=requested.floors,
    )
    return forecast.with_steps(plan_requested_replicas(requested.caps, demand.timeline.first_month))
