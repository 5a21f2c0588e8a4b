"""Tabulate a capacity plan: in a table that fits one screen, and as every step with its options."""

from collections import defaultdict
from collections.abc import Sequence
from itertools import product
from pathlib import Path

from gxsim.analysis.fit.placement.blocker_labels import constraint_label, resource_label
from gxsim.commands.capacity.forecast.plan.steps import PLAN, CapacityPlan, Cause, CauseKind, PlanStep, StepKind
from gxsim.commands.capacity.forecast.timeline import DatedChange, DemandPeak, EventKind
from gxsim.commands.capacity.forecast.wording.steps import describe_action, is_machine_type, name_action, name_nodes
from gxsim.commands.capacity.forecast.wording.times import Calendar
from gxsim.loader.nodes.prices import format_money
from gxsim.model.k8s.names import name_in, namespace_in
from gxsim.model.k8s.node_pool import NODE_COUNT
from gxsim.report.capacity.load import name_bottleneck
from gxsim.report.capacity.names import join_names
from gxsim.report.text.formatting import counted, listed
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, Wrapping, row
from gxsim.simulation.storage.forecast import ALERT_SHARE

MAX_ROWS = 12
# Ever coarser calendars, each as the months up to which rows are monthly and quarterly. Later rows are yearly.
CALENDARS = ((1200, 1200), (18, 18), (12, 24), (12, 12), (6, 12), (3, 12), (3, 6), (3, 3), (0, 0))
WHOLE_PLAN = (-1, -1)  # the last resort, with one row for each kind of step
CONDITIONS = {"node": "if a node fails", "nodes": "if nodes fail", "zone": "if a zone fails"}
LIMIT_REASONS = {StepKind.MAX_REPLICAS: "the HPA is at its maximum", StepKind.POOL_LIMIT: "the pool is at its limit"}
NODE_VERBS = {StepKind.NODES: "add", StepKind.AUTOSCALE: "autoscaler adds", StepKind.SPARE: "optionally add"}
RESIZE_LEGEND = f"A resize is due at a 10% chance that the disk is {ALERT_SHARE:.0%} full, if all backups stay on it."


def plan_grid(plan: CapacityPlan, max_rows: int = MAX_ROWS) -> Grid:
    """Tabulate the steps that the rate calls for, in the order in which somebody must act.

    If they are more than *max_rows*, like steps share a row, over longer periods further ahead.
    """
    steps = [step for step in plan.steps if step.follows_rate and step.kind is not StepKind.RETIRE]
    groups = sorted(_fit_rows(steps, max_rows), key=lambda group: plan.find_due(group[0]))
    has_lead_time, calendar = any(step.order_by for step in steps), Calendar.of(plan)
    is_bought = plan.budget.purchase_cost is not None
    has_prices = is_bought or any(step.monthly_cost is not None for step in steps)
    has_one_shape = len({step.shape for step in steps if step.nodes}) == 1
    rows = []
    for group in groups:
        first = group[0]
        tone: Tone = "warn" if plan.is_urgent(first) else ""
        cells = [Cell(format_order_day(plan, first), tone)] if has_lead_time else []
        cells += row(
            Cell(calendar.format_period(first.month, group[-1].month), tone),
            describe_steps(group, with_shape=is_machine_type(first.shape) or not has_one_shape),
            _explain(plan, group),
            *([_format_price(plan, group, is_bought=is_bought)] if has_prices else []),
        )
        rows.append(tuple(cells))
    dates = ("Order by", "Needed") if has_lead_time else ("When",)
    columns = [Heading(title, keep_if_constant=True, wrapping=Wrapping.NEVER) for title in dates]
    columns += (Heading(title, keep_if_constant=True, wrapping=Wrapping.WORDS) for title in ("Step", "Reason"))
    if has_prices:
        columns.append(Heading("Price" if is_bought else "Cost a month", numeric=True, keep_if_constant=True))
    # No screen leaves out a purchase, or the limit of a pool that would hold it back.
    required = [count for count, (step, *_) in enumerate(groups, 1) if step.nodes or step.kind is StepKind.POOL_LIMIT]
    min_rows = max(required, default=0)
    return Grid(name=PLAN.name, title="Plan", columns=tuple(columns), rows=tuple(rows), min_rows=min_rows)


def all_steps_grid(steps: Sequence[PlanStep], calendar: Calendar) -> Grid:
    """Tabulate each step by itself, with the options that carry it out."""
    rows = tuple(
        row(
            calendar.format_period(step.month, step.month),
            describe_steps([step]) if step.node_count else describe_action(step),
            step.options or "–",
        )
        for step in steps
    )
    columns = (
        Heading("When", keep_if_constant=True, wrapping=Wrapping.NEVER),
        Heading("Step"),
        Heading("Options", wrapping=Wrapping.WORDS),  # so that they can be copied
    )
    legend = RESIZE_LEGEND if any(step.kind is StepKind.STORAGE for step in steps) else ""
    return Grid(name=PLAN.name, title="All steps", legend=legend, columns=columns, rows=rows)


def format_order_day(plan: CapacityPlan, step: PlanStep) -> str:
    """Format the last day on which to order the nodes of *step*, or a dash if it has none."""
    return "now (late)" if plan.is_late(step) else str(step.order_by or "–")


def describe_steps(steps: Sequence[PlanStep], *, with_shape: bool = True) -> str:
    """Say briefly what *steps* of one kind do together."""
    step = steps[0]
    if step.kind is StepKind.RETIRE:
        return f"retire {step.cause.name}"
    if nodes := sum(step.node_count for step in steps):
        added = name_nodes(abs(nodes), step.shape) if with_shape else counted(abs(nodes), "node")
        if nodes < 0:
            return f"autoscaler removes {added} from {step.subject}"
        return f"{NODE_VERBS[step.kind]} {added} to {step.subject}"
    if step.kind is StepKind.QUOTA:  # Its several amounts are too long for a cell.
        return f"raise the quota of {listed(list(dict.fromkeys(namespace_in(step.subject) for step in steps)), 2)}"
    if steps[1:]:
        return f"{name_action(step)}, and {counted(len(steps) - 1, 'similar step')}"
    return describe_action(step)


def describe_cause(cause: Cause) -> str:
    """Say in a clause why a step is due, such as "memory runs out if a node fails"."""
    obstacle = constraint_label(cause.violation) if cause.violation else resource_label(cause.name)
    match cause.kind:
        case CauseKind.PEAK:
            reason = "the peak is over"
        case CauseKind.RETIREMENT:
            reason = f"{cause.name} retires"
        case CauseKind.RESERVE | CauseKind.OBJECTIVE:
            reason = f"{cause.name} is missed"
        case CauseKind.LOAD:
            reason = f"the load reaches a limit ({name_bottleneck(cause.name)})"
        case CauseKind.RULE:
            reason = f"{obstacle} blocks {name_in(cause.workload)}"
        case _:
            reason = "no node is left" if cause.name == NODE_COUNT else f"{obstacle} runs out"
    return f"{reason} {CONDITIONS[cause.failure]}" if cause.failure else reason


def describe_events(steps: Sequence[PlanStep]) -> str:
    """Say which launches, peaks and retirements contribute to the need for the nodes of *steps*, if any."""
    events = list(dict.fromkeys(event for step in steps if step.nodes > 0 for event in step.events))
    changes = [event for event in events if isinstance(event, DatedChange)]
    launched = [Path(change.value).name for change in changes if change.kind is EventKind.LAUNCH]
    retired = [change.value for change in changes if change.kind is EventKind.RETIREMENT]
    clauses = [f"{listed(launched, 2)} {'start' if launched[1:] else 'starts'}"] if launched else []
    if any(isinstance(event, DemandPeak) for event in events):
        clauses.append("demand jumps")
    if retired:
        clauses.append(f"{listed(retired, 2)} {'retire' if retired[1:] else 'retires'}")
    return ", and ".join(clauses)


def _explain(plan: CapacityPlan, steps: Sequence[PlanStep]) -> str:
    """Say why like *steps* are due: the events that contribute, or else the cause of the first."""
    step = steps[0]
    if step.kind is StepKind.SPARE:
        return f"a spare for {join_names(plan.spared, 20)}"
    if events := describe_events(steps):
        return events if all(step.events for step in steps) else f"growth; {events}"
    if step.kind is StepKind.QUOTA:
        resources = list(dict.fromkeys(step.cause.name for step in steps))
        return f"{listed(resources, 2, conjunction='or')} is used up"
    return LIMIT_REASONS.get(step.kind) or describe_cause(step.cause)


def _format_price(plan: CapacityPlan, steps: Sequence[PlanStep], *, is_bought: bool) -> str:
    """Format what the nodes of like *steps* cost: once if the plan's nodes are bought, and otherwise each month."""
    step = steps[0]
    if step.kind is StepKind.SPARE:
        return "left out"
    if step.nodes <= 0:
        return "–"
    is_purchase = is_bought and step.kind is StepKind.NODES
    amounts = [step.purchase_cost if is_purchase else step.monthly_cost for step in steps]
    if None in amounts:
        return "unknown"
    price = format_money(sum(filter(None, amounts)), plan.purchase_currency if is_purchase else step.currency)
    if step.kind is StepKind.AUTOSCALE:  # Such nodes may not run all day.
        return f"up to {price} a month" if is_bought else f"up to {price}"
    return price


def _fit_rows(steps: Sequence[PlanStep], max_rows: int) -> list[list[PlanStep]]:
    """Group *steps* by the finest calendar that gives at most *max_rows*. Orders merge last."""
    for of_orders, of_others in product((*CALENDARS, WHOLE_PLAN), repeat=2):
        groups = defaultdict[tuple[object, ...], list[PlanStep]](list)
        for step in steps:
            is_about_pool = step.node_count or step.kind is StepKind.POOL_LIMIT or step.cause.kind is CauseKind.RESERVE
            subject = (step.subject, step.shape, step.nodes < 0) if is_about_pool else None
            period = _find_period(step.month, *(of_orders if step.kind is StepKind.NODES else of_others))
            groups[period, step.kind, subject].append(step)
        if len(groups) <= max_rows:
            break
    return list(groups.values())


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
