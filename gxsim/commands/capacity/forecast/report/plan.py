"""Tabulate a capacity plan: in a table that fits one screen, and as every step with its options."""

import math
from collections import defaultdict
from collections.abc import Sequence
from datetime import date
from itertools import product
from pathlib import Path

from gxsim.analysis.placement.blocker_labels import constraint_label, resource_label
from gxsim.commands.capacity.forecast.dates import first_day_of
from gxsim.commands.capacity.forecast.plan.steps import PLAN, CapacityPlan, Cause, CauseKind, PlanStep, StepKind
from gxsim.commands.capacity.forecast.timeline import DatedChange, DemandPeak, EventKind
from gxsim.commands.capacity.forecast.wording.months import format_period
from gxsim.commands.capacity.forecast.wording.steps import describe_action, is_machine_type, name_nodes
from gxsim.loader.node_pools.node_sets import names_several_nodes
from gxsim.loader.nodes.prices import format_money
from gxsim.model.k8s.names import name_in, namespace_in
from gxsim.model.k8s.node_pool import NODE_COUNT
from gxsim.report.capacity.load import name_bottleneck
from gxsim.report.capacity.names import join_names
from gxsim.report.text.formatting import counted, listed
from gxsim.report.text.grid import Cell, Grid, Heading, Wrapping, row
from gxsim.simulation.storage.forecast import ALERT_SHARE

MAX_ROWS = 12
# Ever coarser calendars, each as the months up to which rows are monthly and quarterly. Later rows are yearly.
CALENDARS = ((1200, 1200), (18, 18), (12, 24), (12, 12), (6, 12), (3, 12), (3, 6), (3, 3), (0, 0))
WHOLE_PLAN = (-1, -1)  # the last resort, with one row for each kind of step
FAILURES = {"node": "with a node down", "nodes": "with nodes down", "zone": "with a zone down"}
CONDITIONS = {"node": "if a node fails", "nodes": "if nodes fail", "zone": "if a zone fails"}
OTHERS = {StepKind.QUOTA: "other quota", StepKind.STORAGE: "other volume", StepKind.POOL_LIMIT: "other pool"}
LIMIT_REASONS = {
    StepKind.MAX_REPLICAS: "the HPA is at its maximum",
    StepKind.POOL_LIMIT: "the pool is at its limit",
}
NODE_VERBS = {StepKind.NODES: "add", StepKind.AUTOSCALE: "autoscaler adds", StepKind.SPARE: "optionally add"}
TUNING = {StepKind.CPU_LIMIT: "CPU", StepKind.CPU_REQUEST: "CPU", StepKind.MEMORY_LIMIT: "memory"}
MIN_FOLDED_EDITS = 3
STEP_HEADINGS = (
    Heading("Step", keep_if_constant=True),
    Heading("Reason", keep_if_constant=True, wrapping=Wrapping.WORDS),
)
NAME_LENGTH = 30
DEMAND_TITLE = "Demand"


def plan_grid(plan: CapacityPlan, start: date | None) -> Grid:
    """Tabulate the plan in about ``MAX_ROWS`` rows. Like steps share a row, over longer periods further ahead.

    Many edits of requests and limits share the last row.
    """
    steps = _list_shown_steps(plan)
    tuning = [step for step in steps if step.kind in TUNING]
    if len(tuning) < MIN_FOLDED_EDITS:
        tuning = []
    groups = _fit_rows([step for step in steps if not (tuning and step.kind in TUNING)], plan, MAX_ROWS - bool(tuning))
    if plan.has_terms:
        groups.sort(key=lambda steps: _find_due_day(steps[0], start))
    return _tabulate(plan, [*groups, *filter(None, [tuning])], start)


def dated_plan_grid(plan: CapacityPlan, start: date | None) -> Grid:
    """Tabulate the plan month by month, in the order in which its steps or their orders are due."""
    groups = _fit_rows(_list_shown_steps(plan), plan, len(plan.steps))
    return _tabulate(plan, sorted(groups, key=lambda steps: _find_due_day(steps[0], start)), start)


def _list_shown_steps(plan: CapacityPlan) -> list[PlanStep]:
    return [step for step in plan.steps if step.kind not in (StepKind.RETIRE, StepKind.SPARE)]


def _find_due_day(step: PlanStep, start: date | None) -> int:
    """Return a number that rises with the day on which somebody must act on *step*."""
    return (step.order_by or first_day_of(step.month, start)).toordinal() if start else step.month


def _tabulate(plan: CapacityPlan, groups: Sequence[Sequence[PlanStep]], start: date | None) -> Grid:
    """Give each of *groups* a row. No screen leaves out a purchase, or the limit of a pool that would hold it back."""
    if plan.has_terms:
        rows = tuple(_build_order_row(plan, group, start) for group in groups)
    else:
        periods = join_overlapping(groups)
        groups = [group for period in periods for group in period]
        rows = tuple(_build_row(plan, group, period, start) for period in periods for group in period)
    required = [index for index, (step, *_) in enumerate(groups) if step.nodes or step.kind is StepKind.POOL_LIMIT]
    columns = _list_order_headings(plan) if plan.has_terms else _list_headings(plan)
    return Grid(name=PLAN.name, title="Plan", columns=columns, rows=rows, min_rows=max(required, default=-1) + 1)


def join_overlapping(groups: Sequence[Sequence[PlanStep]]) -> list[list[Sequence[PlanStep]]]:
    """Order *groups* by time, and join those with nodes whose months overlap into one period with one total.

    Other steps keep their own months, and so do nodes that are due now. Folded edits span the plan, and stay last.
    """
    folded = [group for group in groups if group[0].kind in TUNING and len(group) >= MIN_FOLDED_EDITS]
    periods: list[list[Sequence[PlanStep]]] = []
    purchases: list[Sequence[PlanStep]] = []
    first = last = -math.inf
    for group in sorted((group for group in groups if group not in folded), key=lambda group: group[0].month):
        months = group[0].month, group[-1].month
        if not group[0].nodes:
            periods.append([group])
        elif months == (first, last) or (first > 0 and months[0] <= last):
            purchases.append(group)
            last = max(last, months[1])
        else:
            purchases, (first, last) = [group], months
            periods.append(purchases)
    return [*periods, *([group] for group in folded)]


def _fit_rows(steps: Sequence[PlanStep], plan: CapacityPlan, max_rows: int) -> list[list[PlanStep]]:
    """Group *steps* by the finest calendar that gives at most *max_rows*. In a budget, orders merge last."""
    calendars = (*CALENDARS, WHOLE_PLAN)
    choices = product(calendars, calendars) if plan.has_terms else zip(calendars, calendars, strict=True)
    for of_orders, of_others in choices:
        groups = defaultdict[tuple[object, ...], list[PlanStep]](list)
        for step in steps:
            is_about_pool = step.nodes or step.kind is StepKind.POOL_LIMIT or step.cause.kind is CauseKind.RESERVE
            subject = (step.subject, step.shape, step.nodes < 0) if is_about_pool else None
            period = _find_period(step.month, *(of_orders if step.kind is StepKind.NODES else of_others))
            groups[period, step.kind, subject].append(step)
        if len(groups) <= max_rows:
            break
    return list(groups.values())


def find_only_shape(plan: CapacityPlan) -> str:
    """Return the shape of all new nodes of *plan*, or "" if there are several."""
    shapes = {step.shape for step in plan.steps if step.nodes}
    return shapes.pop() if len(shapes) == 1 else ""


def all_steps_grid(steps: Sequence[PlanStep], start: date | None, end: int | None = None) -> Grid:
    """Tabulate each step by itself, with the options that carry it out. The month *end* begins at the horizon."""
    rows = tuple(
        row(
            format_period(step.month, step.month, start, end=end),
            describe_steps([step], names_quota=True),
            step.options or "–",
        )
        for step in steps
    )
    columns = (
        Heading("When", keep_if_constant=True, wrapping=Wrapping.NEVER),
        Heading("Step"),
        Heading("Options", wrapping=Wrapping.WORDS),  # so that they can be copied
    )
    return Grid(name=PLAN.name, title="All steps", columns=columns, rows=rows)


def describe_steps(steps: Sequence[PlanStep], *, with_shape: bool = True, names_quota: bool = False) -> str:
    """Say what *steps* of one kind do together. For one subject, that is the last amount, or the sum of nodes."""
    subjects = list(dict.fromkeys(step.subject for step in steps))
    step = next(step for step in reversed(steps) if step.subject == subjects[0])
    if step.kind is StepKind.RETIRE:
        return f"retire {listed([step.cause.name for step in steps], 3)}"
    if nodes := sum(step.node_count for step in steps):
        added = name_nodes(abs(nodes), step.shape) if with_shape else counted(abs(nodes), "node")
        if nodes < 0:
            return f"autoscaler removes {added} from {step.subject}"
        return f"{NODE_VERBS[step.kind]} {added} to {step.subject}"
    if step.kind in TUNING and len(steps) >= MIN_FOLDED_EDITS:
        resources = " and ".join(sorted({TUNING[step.kind] for step in steps}))
        tuned = join_names(subjects, NAME_LENGTH) if len(subjects) == 1 else f"{len(subjects)} workloads"
        return f"tune the {resources} of {tuned} ({len(steps)} edits)"
    first_resource = steps[0].cause.name
    named = [first_resource] if first_resource in step.amounts else list(step.amounts)[:1]
    action = describe_action(step, named, names_quota=names_quota)
    if step.amounts and (raises := len({other.month for other in steps if other.subject == step.subject})) > 1:
        action += f" in {raises} steps"  # A block gives the amount of the first.
    if subjects[1:]:
        return f"{action}; also {counted(len(subjects) - 1, OTHERS.get(step.kind, 'other workload'))}"
    return action


def describe_cause(cause: Cause) -> str:
    """Say what runs out, such as "memory, with a node down"."""
    if cause.kind is CauseKind.DATA:
        return f"data may fill {ALERT_SHARE:.0%} of it"
    if cause.kind is CauseKind.PEAK:
        return "the peak is over"
    if cause.kind is CauseKind.RETIREMENT:
        return f"{cause.name} retires"
    if cause.kind is CauseKind.TREND:
        return f"measured trend of {cause.name.replace('-', ' ')}"
    if cause.kind in (CauseKind.RESERVE, CauseKind.OBJECTIVE):
        return cause.name
    label = _name_obstacle(cause)
    if cause.kind is CauseKind.LOAD:
        label = name_bottleneck(cause.name)
    elif cause.kind is CauseKind.RULE:
        label += f" of {name_in(cause.workload)}"
    elif cause.kind is CauseKind.RESOURCE and cause.name == NODE_COUNT:
        label = "no node left"
    return f"{label}, {FAILURES[cause.failure]}" if cause.failure else label


def _name_obstacle(cause: Cause) -> str:
    return constraint_label(cause.violation) if cause.violation else resource_label(cause.name)


def _find_period(month: int, monthly: int, quarterly: int) -> int:
    """Return the first month of the period that *month* is in. The months before the start make up one."""
    if month < 0:
        return -1
    if (monthly, quarterly) == WHOLE_PLAN:
        return 0
    if month <= monthly:
        return month
    begin, length = (monthly, 3) if month <= quarterly else (quarterly, 12)
    return month - (month - begin - 1) % length


def _list_headings(plan: CapacityPlan) -> tuple[Heading, ...]:
    total = "Monthly bill"
    if plan.cost_today is None:
        total = "Total nodes" if plan.budget.monthly_cost is None else "Adds to monthly bill"
    return (
        Heading("When", keep_if_constant=True, wrapping=Wrapping.NEVER),
        Heading(DEMAND_TITLE, numeric=True, keep_if_constant=True),
        *STEP_HEADINGS,
        Heading(total, numeric=True, keep_if_constant=True),
    )


def _build_row(
    plan: CapacityPlan, steps: Sequence[PlanStep], period: Sequence[Sequence[PlanStep]], start: date | None
) -> tuple[Cell, ...]:
    """Build the row of like *steps*, with the months and final demand of their *period*.

    Of the rows of a period, the last has the total.
    """
    all_steps = sorted((step for group in period for step in group), key=lambda step: step.month)
    has_total = bool(steps[-1].nodes) and steps is period[-1]
    last, total = steps[-1], ""
    if plan.cost_today is not None:
        total = format_money(plan.bill_in(all_steps[-1].month), plan.currency) if has_total else ""
    elif plan.budget.monthly_cost is None:
        total = str(plan.count_nodes(all_steps[-1].month)) if has_total else ""
    elif last.nodes:
        total = _format_sum([step.monthly_cost for step in steps], last.currency)
    demands = [demand for step in all_steps if (demand := plan.demand_of(step)) is not None]
    demand = None if plan.demand_of(last) is None else demands[-1]
    when = _format_when(plan, steps, start)._replace(text=_format_when(plan, all_steps, start).text)
    action = describe_steps(steps, with_shape=is_machine_type(last.shape) or _has_several_shapes(plan, last.subject))
    return row(when, format_demand(demand), action, _explain(steps), total)


def _has_several_shapes(plan: CapacityPlan, pool: str) -> bool:
    return len({step.shape for step in plan.steps if step.nodes and step.subject == pool}) > 1


def _list_order_headings(plan: CapacityPlan) -> tuple[Heading, ...]:
    budget = plan.budget
    has_dates = any(step.order_by for step in budget.orders)
    headings = [Heading("Order by", keep_if_constant=True, wrapping=Wrapping.NEVER)] if has_dates else []
    headings += [Heading("Needed", keep_if_constant=True, wrapping=Wrapping.NEVER), *STEP_HEADINGS]
    if budget.purchase_cost is not None:
        headings.append(Heading("Price", numeric=True, keep_if_constant=True))
    elif budget.monthly_cost is not None:
        headings.append(Heading("Adds to monthly bill", numeric=True, keep_if_constant=True))
    return tuple(headings)


def _build_order_row(plan: CapacityPlan, steps: Sequence[PlanStep], start: date | None) -> tuple[Cell, ...]:
    """Build the row of like *steps* in a budget. The order date is that of the first."""
    budget, first = plan.budget, steps[0]
    needed, cells = _format_when(plan, steps, start), list[Cell | str]()
    if any(step.order_by for step in budget.orders):
        cells.append(Cell("now (late)" if plan.is_late(first) else str(first.order_by or ""), needed.tone))
    cells += [needed, describe_steps(steps, with_shape=not find_only_shape(plan)), _explain(steps)]
    is_order = first.kind is StepKind.NODES
    if budget.purchase_cost is not None:
        cells.append(_format_sum([step.purchase_cost for step in steps], budget.purchase_currency) if is_order else "")
    elif budget.monthly_cost is not None:
        cells.append(_format_sum([step.monthly_cost for step in steps], first.currency) if is_order else "")
    return row(*cells)


def _format_when(plan: CapacityPlan, steps: Sequence[PlanStep], start: date | None) -> Cell:
    when = format_period(steps[0].month, steps[-1].month, start, end=plan.months)
    return Cell(when, "warn" if plan.is_urgent(steps[0]) else "")


def _format_sum(amounts: Sequence[float | None], currency: str) -> str:
    known = [amount for amount in amounts if amount is not None]
    return format_money(sum(known) if len(known) == len(amounts) else None, currency)


def _explain(steps: Sequence[PlanStep]) -> str:
    """Say why like *steps* are due: the events that contribute, or else the cause of the first."""
    if events := describe_events(steps):
        return events if all(step.events for step in steps) else f"growth; {events}"
    step, cause = steps[0], steps[0].cause
    if step.kind is StepKind.QUOTA:
        return f"{namespace_in(step.subject)} uses it up"
    if step.kind in LIMIT_REASONS:
        return LIMIT_REASONS[step.kind]
    if cause.kind is CauseKind.RESOURCE and cause.name != NODE_COUNT:
        reason = f"{resource_label(cause.name)} runs out"
    elif cause.kind is CauseKind.LOAD:
        reason = f"overload ({name_bottleneck(cause.name)})"
    elif cause.kind is CauseKind.RULE:
        reason = f"{_name_obstacle(cause)} blocks {name_in(cause.workload)}"
    elif cause.kind is CauseKind.RESOURCE:
        reason = "no node is left"
    else:
        return describe_cause(cause)
    return f"{reason} {CONDITIONS[cause.failure]}" if cause.failure else reason


def describe_events(steps: Sequence[PlanStep]) -> str:
    """Say which launches, peaks and retirements contribute to the need for the nodes of *steps*, if any."""
    events = list(dict.fromkeys(event for step in steps if step.nodes > 0 for event in step.events))
    changes = [event for event in events if isinstance(event, DatedChange)]
    peaks = [event for event in events if isinstance(event, DemandPeak)]
    demands = [Path(change.value).name for change in changes if change.kind is EventKind.LAUNCH]
    demands += dict.fromkeys("the rise" if peak.last is None else "the peak" for peak in peaks)
    clauses = []
    if demands:
        resource = steps[0].cause.resource
        need = f"more {resource_label(resource)}" if resource else "more nodes"
        clauses.append(f"{listed(demands, 3)} {'need' if demands[1:] else 'needs'} {need}")
    retired = [change.value for change in changes if change.kind is EventKind.RETIREMENT]
    if any(map(names_several_nodes, retired)):
        clauses.append(f"{listed(retired, 2)} {'retire' if retired[1:] else 'retires'}")
    elif retired:
        clauses.append(f"{len(retired)} nodes retire" if retired[1:] else "1 node retires")
    return ", and ".join(clauses)


def format_demand(demand: float | None) -> str:
    """Format a multiple of today's *demand* as its growth, such as "+55%"."""
    if demand is None:
        return ""
    return f"{demand - 1:+,.0%}" if round(100 * demand) != 100 else "as today"
