"""Answer ``forecast --growth`` for an input without nodes: its requests by month, and the limits that it sets itself.

Nodes are planned only from the shapes that the user names, as a new cluster.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date
from typing import Annotated

from msgspec import structs

from gxsim.analysis.base.fix_table import Fix, FixRow, Label, tabulate_fixes
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.changes import daemon_sets_first, keep_requested_replicas
from gxsim.analysis.capacity.demand import DemandLevel, list_demands, sum_demands, summarise_without_nodes
from gxsim.analysis.capacity.feasibility import add_targeted_failures, parse_survive
from gxsim.analysis.capacity.reserves import Reserves
from gxsim.analysis.capacity.sizing.problem import NO_ZONE, SizingProblem
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.analysis.fit.placement.cost import Currency
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fit.placement.required_quotas import find_required_quotas
from gxsim.analysis.inputs.case import without_autoscaling
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.commands.capacity.forecast.dates import ForecastStart, parse_horizon
from gxsim.commands.capacity.forecast.fixes.plan import advise_without_trial, list_first_steps
from gxsim.commands.capacity.forecast.fixes.subjects import Subject
from gxsim.commands.capacity.forecast.forecast import without_storage
from gxsim.commands.capacity.forecast.growth import MONTHS, forecast_pod_growth, launch_workloads
from gxsim.commands.capacity.forecast.plan.cluster import PlannedCluster
from gxsim.commands.capacity.forecast.plan.limits import plan_requested_replicas
from gxsim.commands.capacity.forecast.plan.steps import (
    GIVEN_BY,
    PLAN,
    POOL_MONTHS,
    CapacityPlan,
    DemandFactor,
    IsBilled,
    MonthNumber,
    PlanStep,
    StepKind,
)
from gxsim.commands.capacity.forecast.plan.workload_growth import WorkloadGrowth, prepare_workloads
from gxsim.commands.capacity.forecast.question import PlanQuestion
from gxsim.commands.capacity.forecast.rates import count_months
from gxsim.commands.capacity.forecast.result import StorageForecast
from gxsim.commands.capacity.forecast.timeline import DemandTimeline, EventKind
from gxsim.commands.capacity.forecast.wording.times import Calendar
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.nodes.node_shape import EXAMPLE, split_shape
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.results.scope import resolve_scope
from gxsim.util.sentences import Option, Sentence, gxsim_command


class DemandMonthRow(Row, frozen=True):
    """With --growth and without nodes: what the pods request in each month, apart from those of DaemonSets."""

    month: MonthNumber
    demand: DemandFactor
    cpu_milli: Annotated[int, "CPU that they request"]
    memory_bytes: Annotated[int, "Memory that they request"]
    nodes: Annotated[int | None, "Nodes of a new cluster for all namespaces; empty: no --shape, or no plan"]
    cost_per_month: Annotated[float | None, "What these nodes cost; empty: unknown"]
    currency: Currency
    is_billed: IsBilled


DEMAND_MONTHS = TableSchema.of(DemandMonthRow, "demand_months", given_by=GIVEN_BY)


@dataclass(frozen=True, slots=True, kw_only=True)
class DemandForecast(CommandResult):
    """The growth of an input without nodes along ``timeline``.

    Attributes
    ----------
    requests
        The sum of the requests in each month from 0, by resource.
    range_requests
        The same for the last month at the low and at the high end of a range of rates.
    steps
        The raises of quotas and HPAs, by month.
    shapes, plan
        The node shapes that were given, and the plan for a new cluster of them. It is None if they do not run all pods.
    start
        The day on which month 0 begins, or None if the forecast has no calendar.
    given_start
        The start that was given, and the date of the input.
    storage
        A forecast of no disks, which has the other tables of the command.
    """

    timeline: DemandTimeline
    requests: Sequence[Counter[str]]
    range_requests: Sequence[Counter[str]]
    start: date | None
    given_start: ForecastStart
    steps: Sequence[PlanStep]
    shapes: Sequence[str]
    plan: CapacityPlan | None
    storage: StorageForecast
    beginning: InputSummary

    @property
    def calendar(self) -> Calendar:
        return Calendar(self.start, len(self.requests) - 1, self.timeline.first_month)

    @property
    def harm(self) -> Verdict:
        """Always UNKNOWN, because capacity is."""
        return Verdict.UNKNOWN

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        """The tables ``demand_months`` and ``plan_steps``, and the tables about nodes and disks, which are empty."""
        rows = []
        for month, requests in enumerate(self.requests):
            plan = self.plan if self.plan and month <= self.plan.months else None
            rows.append(
                DemandMonthRow(
                    month=month,
                    demand=self.timeline.measure_demand(month),
                    cpu_milli=requests["cpu"],
                    memory_bytes=requests["memory"],
                    nodes=plan.count_nodes(month) if plan else None,
                    cost_per_month=plan.cost_in(month) if plan else None,
                    currency=plan.currency if plan else "",
                    is_billed=plan is not None and month < plan.months,
                )
            )
        steps = PLAN.build(
            structs.replace(step.row, demand=self.timeline.measure_demand(max(step.month, 0))) for step in self.steps
        )
        empty = MONTHS.build(()), POOL_MONTHS.build(())
        return tables_by_name(DEMAND_MONTHS.build(rows), steps, *empty, *self.storage.tables.values(), self.fixes)

    @property
    def fixes(self) -> Table[FixRow]:
        """The first raises of quotas and HPAs, and the node shape that a cost needs. Without nodes, none is tried."""
        fixes = [advise_without_trial(steps[0], self.calendar) for steps in list_first_steps(self.steps)]
        if self.shapes and self.plan is None:
            command = gxsim_command("size", *(Option("--shape", shape) for shape in self.shapes))
            fixes.append(Fix(Label.TO_DO, Sentence("Run ", command, " to see why."), (Subject.NODE_SHAPE,)))
        return tabulate_fixes([*fixes, *list_gap_needs(self.beginning)])


def forecast_demand(
    case: Case, question: PlanQuestion, *, horizon_days: float | str, namespace: str = ""
) -> DemandForecast:
    """Grow the requests of *case*, which has no nodes, as *question* describes. Raises ScenarioError."""
    whole_days, shapes = parse_horizon(horizon_days, question.terms.start), question.shapes
    lead_months = question.start.lead_months
    months = lead_months + count_months(whole_days)
    resolve_scope(case, namespace)
    _check_needs_no_nodes(question)
    case, caps, _ = keep_requested_replicas(case)
    placed = place_case(case)
    launched, state = launch_workloads(case, placed.state, question)
    all_demands = list_demands(state if launched.launches else placed.state)
    demands = [demand for demand in all_demands if not demand.is_per_node and is_in_namespace(demand.key, namespace)]
    workloads = prepare_workloads(state, launched, question.timeline, find_required_quotas(placed.state))
    pods, timeline = workloads.growth, workloads.divide(question.timeline)

    def sum_requests(timeline: DemandTimeline, month: int) -> Counter[str]:
        started = (demand for demand in demands if launched.month_of(demand.key) <= month)
        total = sum_demands(started, DemandLevel.NOW).requests
        for group, copies in zip(pods.groups, workloads.count_copies(timeline, month).tolist(), strict=True):
            if is_in_namespace(group.workload, namespace):
                total.update({name: round(copies * amount) for name, amount in group.template.requests.items()})
        return total

    limits = WorkloadGrowth(PlannedCluster(launched.case, pods.state), workloads, timeline).finish([0] * (months + 1))
    limits = [*plan_requested_replicas(caps, 0), *limits]
    steps = [step.count_from(lead_months) for step in limits if is_in_namespace(step.subject, namespace)]
    beginning = summarise_without_nodes(placed, "" if shapes else namespace).with_notes((*pods.notes, *launched.notes))
    return DemandForecast(
        timeline=timeline.count_from(lead_months),
        requests=[sum_requests(timeline, month) for month in range(lead_months, months + 1)],
        range_requests=[sum_requests(end, months) for end in question.ends],
        start=question.terms.start,
        given_start=question.start,
        steps=sorted(steps, key=lambda step: step.month),
        shapes=shapes,
        plan=_plan_new_cluster(case, replace(question, ends=()), whole_days) if shapes else None,
        storage=without_storage(beginning, whole_days),
        beginning=beginning,
    )


def _check_needs_no_nodes(question: PlanQuestion) -> None:
    """Raise ScenarioError for a part of *question* that is about the nodes of an existing cluster."""
    if question.survive and not question.shapes:
        problem = "the input has no nodes; name those to plan with, such as "
        raise ScenarioError(Argument("survive"), problem, Argument("shape", "m6i.xlarge"))
    given = {
        "add_node": question.timeline.select(EventKind.DELIVERY),
        "remove_node": question.timeline.select(EventKind.RETIREMENT),
        "lead_time": question.terms.lead_times,
        "purchase_price": question.terms.prices,
    }
    for name, values in given.items():
        if values:
            problem = "the input has no nodes; use a snapshot, or describe today's nodes as in "
            raise ScenarioError(Argument(name), problem, EXAMPLE)


def _plan_new_cluster(case: Case, question: PlanQuestion, horizon_days: int) -> CapacityPlan | None:
    """Plan from the cluster that ``size`` builds of the shapes. Return None if these nodes cannot run all pods."""
    shapes, survive = question.shapes, question.survive
    for shape in shapes:  # The limit would apply twice: to today's nodes, and again to those for growth.
        if any(name in ("max", "count") for name, _ in split_shape(shape)):
            raise ScenarioError(
                Argument("shape", shape), "a new cluster is planned without a limit; remove max or count"
            )
    case, suite = daemon_sets_first(without_autoscaling(case)), resolve_suite(case, None)
    tolerance = add_targeted_failures(parse_survive(survive or ["node"]), suite)
    sizing = SizingProblem(case, shapes, None, new_nodes=False, reserves=Reserves.from_suite(suite)).solve(tolerance)
    if sizing is None:
        raise ScenarioError(Argument("survive", "zone"), f"{NO_ZONE}; give one, such as zone=a")
    if sizing.addition is None:
        return None
    today = place_case(sizing.addition.case)
    plan = forecast_pod_growth(today, question, horizon_days, survive=tolerance, suite=suite).plan
    # Once no node helps, the number of nodes no longer follows the demand.
    stuck = [step.month for step in plan.steps if step.kind is StepKind.DECIDE and not step.cause.failure]
    if not stuck:
        return plan
    return replace(plan, months=stuck[0] - 1) if stuck[0] > 0 else None
