"""Report the plan for growing workloads or for growing load, and the first limits without it."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import date

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.load.load_result import LoadLimits
from gxsim.commands.capacity.forecast.capacity_forecast import CapacityForecast
from gxsim.commands.capacity.forecast.growth import (
    AUTOSCALER_CAPS,
    MONTHS,
    NOW,
    PodGrowthForecast,
)
from gxsim.commands.capacity.forecast.load_growth import LOAD_MONTHS, LoadForecast
from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan, CauseKind, PlanStep, StepKind
from gxsim.commands.capacity.forecast.report.bill import add_bill
from gxsim.commands.capacity.forecast.report.budget import closing_facts, leading_facts, plan_headline
from gxsim.commands.capacity.forecast.report.measured_load import add_measured_rate, add_usage_excess
from gxsim.commands.capacity.forecast.report.months import format_month, in_month
from gxsim.commands.capacity.forecast.report.plan import all_steps_grid, describe_cause, plan_grid
from gxsim.report.capacity.added_demand import describe_caps, describe_floors
from gxsim.report.capacity.extrapolation import MEASURE_AGAIN
from gxsim.report.capacity.large_pods import describe_preemption_saving
from gxsim.report.capacity.load import (
    FAILURES,
    bottleneck_cells,
    bottleneck_headings,
    coverage_fact,
    describe_outage,
    describe_situation,
    describe_undecided_objectives,
    format_factor,
    load_caveats,
    outage_fixes,
    unseen_facts,
)
from gxsim.report.capacity.names import join_names, join_nodes
from gxsim.report.capacity.pinned_outages import with_pinned_outages
from gxsim.report.capacity.spare_replicas import describe_redundancy_saving
from gxsim.report.common.answer import Answer, Detail, Essential, FixLine
from gxsim.report.common.assumed import mark_assumed
from gxsim.report.common.document import tables_document
from gxsim.report.common.gap_texts import ADD_USAGE
from gxsim.report.common.proposals import proposal_fix
from gxsim.report.common.scheduler_reasons import short_limits
from gxsim.report.text.grid import Grid, Heading, headings, row
from gxsim.simulation.reasons.pools import refusal_reason


def plan_answer(capacity: CapacityForecast, start: date | None) -> Answer:
    """Report the plan: with months from *start* if it is given, and otherwise with times from now."""
    blank = Answer(
        verdict=capacity.verdict,
        document=lambda: tables_document("ForecastResult", capacity.tables.values()),
        cluster_wide_parts="pod capacity",
        has_own_rows=True,
    )
    if isinstance(capacity.demand, LoadForecast):
        answer = _report_load(capacity.demand, replace(blank, main_table=LOAD_MONTHS.name), start)
        answer = add_measured_rate(answer, capacity.demand)
    else:
        answer = _report_growth(capacity.demand, replace(blank, main_table=MONTHS.name), start)
        answer = add_usage_excess(answer, capacity.demand)
    sentences = [*describe_caps(capacity.replica_caps), answer.headline, *describe_floors(capacity.replica_floors)]
    answer = replace(answer, headline=" ".join(sentences))
    answer = with_pinned_outages(answer, capacity.pinned_outages, is_asked=capacity.is_survival_asked)
    return add_bill(answer, capacity.plan, start) if capacity.plan else answer


def _report_growth(growth: PodGrowthForecast, blank: Answer, start: date | None) -> Answer:
    plan, facts = growth.plan, [*_plan_facts(growth.plan, start)]
    if growth.redundancy_saving:
        facts.insert(0, describe_redundancy_saving(growth.redundancy_saving))
    if growth.preemption_saving:
        facts.insert(0, describe_preemption_saving(growth.preemption_saving))
    if (month := growth.shortages[NOW].month) is not None:
        outcome = "pods lack capacity" if growth.binding_excesses else "pods are Pending or rejected"
        when = in_month(month, start, end=plan.months)
        facts.append(Essential(f"Without this plan, {outcome} {when}, even with all nodes up."))
    facts += closing_facts(plan, start)
    if growth.has_usage and (plan.rate.percent or plan.timeline.peaks):
        facts.insert(0, Essential("For more traffic on today's workloads, use --load instead of --growth."))
    if plan.timeline.shares:
        values = " ".join(f"--growth {text}" for text in plan.timeline.growth_until(plan.months))
        facts.append(Detail(f"For size, the demand {in_month(plan.months, start, end=plan.months)} is: {values}"))
    headline = plan_headline(plan, start)
    doubts = [f"The plan cannot check {note.subject}: {note.reason}." for note in plan.doubts]
    of_autoscalers = [] if doubts else list(dict.fromkeys(_autoscaler_doubts(growth)))
    if (doubts or of_autoscalers) and growth.verdict is Verdict.UNKNOWN:
        facts = [Essential(f"Ignoring that: {headline}"), *facts]
        headline = (doubts or of_autoscalers).pop(0)
    return replace(
        blank,
        headline=headline,
        table=plan_grid(plan, start),
        facts=facts,
        caveats=[*of_autoscalers, *_growth_caveats(growth)],
        details=lambda: [all_steps_grid(plan.steps, start, plan.months), _shortages_grid(growth, start)],
    )


def _plan_facts(plan: CapacityPlan, start: date | None) -> Iterator[str]:
    if plan.is_cut_short:
        demand = f"{plan.timeline.measure_demand(plan.months):.3g}x"
        yield Essential(f"The plan ends {in_month(plan.months, start)}, at {demand}; more is too large to simulate.")
    yield from leading_facts(plan, start)
    if first := next((step for step in plan.steps if step.cause.kind is CauseKind.OBJECTIVE), None):
        when = in_month(first.month, start, zero="now", end=plan.months)
        yield Essential(f"{describe_cause(first.cause)} is at risk {when}, because of {first.subject}.")
    for step in plan.steps:
        if step.kind is StepKind.DECIDE and step.cause.kind in (CauseKind.RESOURCE, CauseKind.RULE, CauseKind.RESERVE):
            lacking = "keeps the reserve of" if step.cause.kind is CauseKind.RESERVE else "takes the pods of"
            yield f"No new node {lacking} {step.subject or 'the cluster'} ({describe_cause(step.cause)})."
        elif step.kind is StepKind.DECIDE and step.cause.kind is CauseKind.RETIREMENT:
            yield _describe_retirement(step)
    if not any(plan.survive):
        yield "The plan keeps no capacity for a failure; --survive node does."


def _describe_retirement(decision: PlanStep) -> str:
    node = decision.cause.name
    if decision.subject == node:
        return f"{node} is a control-plane node. The plan does not buy its replacement."
    return f"{decision.subject} cannot leave {node} by itself. Move it first; the plan keeps capacity for it."


def _autoscaler_doubts(growth: PodGrowthForecast) -> Iterator[str]:
    for shortage in growth.shortages.values():
        if (new_node := shortage.new_node) and new_node.is_possible:
            why = refusal_reason(new_node.refusal) if new_node.refusal else "that is not simulated"
            yield f"{new_node.autoscaler} may add nodes; {why}."


def _growth_caveats(growth: PodGrowthForecast) -> Iterator[str]:
    if growth.losses and growth.losses.webhook_down:
        yield "A node failure can take down an admission webhook; then no pod can start."


def _report_load(growth: LoadForecast, blank: Answer, start: date | None) -> Answer:
    load, plan = growth.limits, growth.plan
    if load is None or plan is None:
        return replace(
            blank, headline="Load cannot be forecast without CPU usage.", fixes=[FixLine(ADD_USAGE)], explains_gaps=True
        )
    headline, facts = mark_assumed(plan_headline(plan, start), load.assumption), [*_plan_facts(plan, start)]
    if any(step.kind is StepKind.DECIDE and step.cause.shortage for step in plan.steps):
        facts.insert(
            0, Essential('Each "decide" step needs a fix of your own, which may take more nodes than planned.')
        )
    facts += [
        *_first_overload_facts(growth, start),
        *_range_facts(growth, load, start),
        *closing_facts(plan, start),
        coverage_fact(load),
    ]
    fixes = [*_decision_fixes(plan), *outage_fixes(load)]
    undecided = [*describe_undecided_objectives(load)]
    if growth.first_months.get(NOW) == growth.timeline.first_month:
        headline, facts = mark_assumed("The load is too high today.", load.assumption), [Essential(headline), *facts]
    elif growth.verdict is Verdict.UNKNOWN and not load.is_representative:
        headline, facts, fixes = (
            coverage_fact(load),
            [f"Ignoring the rest: {headline}", *facts[:-1]],
            [FixLine(ADD_USAGE)],
        )
    elif growth.verdict is Verdict.UNKNOWN and undecided:
        headline, facts = undecided.pop(0), [Essential(f"Ignoring the objective: {headline}"), *facts]
    return replace(
        blank,
        headline=headline,
        table=plan_grid(plan, start),
        facts=[*map(describe_outage, load.outages[:1]), *undecided, *facts, *unseen_facts(load)],
        fixes=fixes,
        caveats=[*load_caveats(load)],
        details=lambda: [
            all_steps_grid(plan.steps, start, plan.months),
            _overloads_grid(growth, load, start),
            _caps_grid(growth, start),
        ],
    )


def _decision_fixes(plan: CapacityPlan) -> Iterator[FixLine]:
    """Say what the first decision on a load limit is about."""
    if proposal := plan.proposal:
        yield proposal_fix(proposal)


def _overloads_grid(growth: LoadForecast, load: LoadLimits, start: date | None) -> Grid:
    rows = []
    for situation, limit in load.limits.items():
        month = growth.month_of(limit)
        when = "beyond the horizon" if month is None else in_month(month, start, end=growth.months)
        rows.append(row(describe_situation(situation, limit), when, format_factor(limit), *bottleneck_cells(limit)))
    columns = (
        Heading("Nodes"),
        Heading("When", keep_if_constant=True),
        Heading("Max load", numeric=True, keep_if_constant=True),
        *bottleneck_headings(),
    )
    return Grid(name=LOAD_MONTHS.name, title="First overloads without the plan", columns=columns, rows=tuple(rows))


def _first_overload_facts(growth: LoadForecast, start: date | None) -> Iterator[str]:
    """Say when the load is first too high. If that takes a failure, add the time with all nodes up."""
    months, beyond = growth.first_months, f"beyond {format_month(growth.months, start, end=growth.months)}"
    when = {situation: in_month(month, start, end=growth.months) for situation, month in months.items()}
    dated = [situation for situation in (NOW, *FAILURES) if situation in months]
    first = min(dated, key=months.__getitem__, default="")
    if not first and growth.plan and growth.plan.autoscaled_nodes:
        yield "If the autoscalers add nodes as planned, no workload is overloaded within the horizon."
    elif not first:
        yield "No workload is overloaded within the horizon."
    elif first != NOW:
        with_failure = f"{when[first]} with {FAILURES[first]} down"
        yield f"Without this plan, load is too high {with_failure}, and {when.get(NOW, beyond)} with all up."
    elif months[NOW] > growth.timeline.first_month:
        yield f"Without this plan, load is too high {when[NOW]}."


def _range_facts(growth: LoadForecast, load: LoadLimits, start: date | None) -> Iterator[str]:
    """Give the range of today's capacity, and say if the load reaches it within the horizon."""
    if load.range is None:
        return
    capacity = f"Today's capacity is about {load.range.estimate:g}x ({load.range.describe()}x) the load"
    month = growth.timeline.find_month_above(load.range.low, growth.months)
    if month is None:
        yield f"{capacity}."
    else:
        since = (
            f"from {format_month(month, start, end=growth.months)} on"
            if start
            else f"after {format_month(month, start)}"
        )
        yield Essential(f"{capacity}, so the plan is uncertain {since}. {MEASURE_AGAIN}")


def _shortages_grid(growth: PodGrowthForecast, start: date | None) -> Grid:
    rows = tuple(
        row(
            "all up" if situation == NOW else f"{join_nodes([shortage.worst_loss], 22) or 'one'} down",
            in_month(shortage.month or 0, start, end=growth.months),
            join_names([lack.workload], 36),
            str(lack.pods),
            short_limits(lack.limited_by),
        )
        for situation, shortage in growth.shortages.items()
        for lack in shortage.lacks
    )
    columns = (Heading("Nodes"), Heading("When"), *headings(MONTHS, "workload", "pods", "limited_by"))
    return Grid(name=MONTHS.name, title="First pods that do not fit without the plan", columns=columns, rows=rows)


def _caps_grid(growth: LoadForecast, start: date | None) -> Grid:
    rows = tuple(
        row(
            cap["workload"],
            str(cap["replicas"]),
            str(cap["max_replicas"]),
            in_month(cap["month"], start, end=growth.months),
        )
        for cap in growth.caps.rows()
    )
    columns = (*headings(AUTOSCALER_CAPS, "workload", "replicas", "max_replicas"), Heading("Capped"))
    return Grid(name=AUTOSCALER_CAPS.name, title="HPAs that cap growth", columns=columns, rows=rows)
