"""Tabulate a capacity plan: in a table that fits one screen, and as every step with its options."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from datetime import date
from itertools import product
from pathlib import Path

from gxsim.analysis.capacity.pool_limits import CLUSTER_RESOURCES
from gxsim.analysis.placement.blocker_labels import constraint_label, resource_label
from gxsim.commands.capacity.forecast.plan.limits import REPLICAS
from gxsim.commands.capacity.forecast.plan.steps import PLAN, CapacityPlan, Cause, CauseKind, PlanStep, StepKind
from gxsim.commands.capacity.forecast.report.months import format_period
from gxsim.commands.capacity.forecast.timeline import DatedChange, DemandPeak, EventKind
from gxsim.loader.node_pools.node_sets import names_several_nodes
from gxsim.loader.nodes.prices import format_money
from gxsim.model.k8s.names import name_in, namespace_in
from gxsim.model.k8s.node_pool import CLUSTER_LIMIT_FLAGS, NODE_COUNT
from gxsim.report.capacity.load import name_bottleneck
from gxsim.report.capacity.names import join_names
from gxsim.report.text.formatting import counted, listed
from gxsim.report.text.grid import Cell, Grid, Heading, Wrapping, row
from gxsim.report.text.name_lists import current_name_lists
from gxsim.simulation.storage.forecast import ALERT_SHARE

MAX_ROWS = 12
# Ever coarser calendars, each as the months up to which rows are monthly and quarterly. Later rows are yearly.
CALENDARS = ((1200, 1200), (18, 18), (12, 24), (12, 12), (6, 12), (3, 12), (3, 6), (3, 3), (0, 0))
WHOLE_PLAN = (-1, -1)  # the last resort, with one row for each kind of step
FAILURES = {"node": "with a node down", "nodes": "with nodes down", "zone": "with a zone down"}
STORAGE_NOUNS = {"node": "the disk of ", "copies": "the backup space of ", "etcd": "the etcd quota of "}
SETTINGS = {
    StepKind.MAX_REPLICAS: "maxReplicas",
    StepKind.MIN_REPLICAS: "minReplicas",
    StepKind.CPU_LIMIT: "the CPU limit",
    StepKind.MEMORY_LIMIT: "the memory limit",
    StepKind.CPU_REQUEST: "the CPU request",
}
OTHERS = {StepKind.QUOTA: "other quota", StepKind.STORAGE: "other volume", StepKind.POOL_LIMIT: "other pool"}
LAST_RESORTS = {  # for the steps in which no amount of anything helps
    CauseKind.RESOURCE: "find a node type for {name}",
    CauseKind.RULE: "relax the scheduling rules of {name}",
    CauseKind.RESERVE: "lower the reserve of {name}",
    CauseKind.OBJECTIVE: "cut latency or relax {name}",
    CauseKind.RETIREMENT: "plan the move of {name}",
}
NODE_VERBS = {StepKind.NODES: "add", StepKind.AUTOSCALE: "autoscaler adds", StepKind.SPARE: "optionally add"}
TUNING = {StepKind.CPU_LIMIT: "CPU", StepKind.CPU_REQUEST: "CPU", StepKind.MEMORY_LIMIT: "memory"}
MIN_FOLDED_EDITS = 3
STEP_HEADINGS = (
    Heading("Step", keep_if_constant=True),
    Heading("Because of", keep_if_constant=True, wrapping=Wrapping.WORDS),
)
NAME_LENGTH = 30


def plan_grid(plan: CapacityPlan, start: date | None) -> Grid:
    """Tabulate the plan in about ``MAX_ROWS`` rows. Like steps share a row, over longer periods further ahead.

    Many edits of requests and limits share the last row. No screen leaves out a row with a purchase, or with
    the limit of a pool, which would hold back its new nodes.
    """
    steps = [step for step in plan.steps if step.kind not in (StepKind.RETIRE, StepKind.SPARE)]
    tuning = [step for step in steps if step.kind in TUNING]
    if len(tuning) < MIN_FOLDED_EDITS:
        tuning = []
    groups = _fit_rows([step for step in steps if not (tuning and step.kind in TUNING)], plan, MAX_ROWS - bool(tuning))
    required = [index for index, (step, *_) in enumerate(groups) if step.nodes or step.kind is StepKind.POOL_LIMIT]
    build_row = _build_order_row if plan.has_terms else _build_row
    rows = tuple(build_row(plan, group, start) for group in [*groups, *filter(None, [tuning])])
    columns = _list_order_headings(plan) if plan.has_terms else _list_headings(plan)
    return Grid(name=PLAN.name, title="Plan", columns=columns, rows=rows, min_rows=max(required, default=-1) + 1)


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
    return _order_purchases(groups)


def _order_purchases(groups: Mapping[tuple[object, ...], list[PlanStep]]) -> list[list[PlanStep]]:
    """Order the rows with nodes in each period by their last month, so that the last row has the final cost."""
    rows, positions = list(groups.values()), defaultdict[object, list[int]](list)
    for position, ((period, *_), steps) in enumerate(groups.items()):
        if steps[0].nodes:
            positions[period].append(position)
    for in_period in positions.values():
        ordered = sorted((rows[position] for position in in_period), key=lambda steps: steps[-1].month)
        for position, steps in zip(in_period, ordered, strict=True):
            rows[position] = steps
    return rows


def find_only_shape(plan: CapacityPlan) -> str:
    """Return the shape of all new nodes of *plan*, or "" if there are several."""
    shapes = {step.shape for step in plan.steps if step.nodes}
    return shapes.pop() if len(shapes) == 1 else ""


def all_steps_grid(steps: Sequence[PlanStep], start: date | None, end: int | None = None) -> Grid:
    """Tabulate each step by itself, with the options that carry it out. The month *end* begins at the horizon."""
    rows = tuple(
        row(format_period(step.month, step.month, start, end=end), describe_steps([step]), step.options or "–")
        for step in steps
    )
    columns = (
        Heading("When", keep_if_constant=True, wrapping=Wrapping.NEVER),
        Heading("Step"),
        Heading("Options", wrapping=Wrapping.WORDS),  # so that they can be copied
    )
    return Grid(name=PLAN.name, title="All steps", columns=columns, rows=rows)


def describe_steps(steps: Sequence[PlanStep], *, with_shape: bool = True) -> str:
    """Say what *steps* of one kind do together. For one subject, that is the last amount, or the sum of nodes."""
    subjects = list(dict.fromkeys(step.subject for step in steps))
    step = next(step for step in reversed(steps) if step.subject == subjects[0])
    if step.kind is StepKind.RETIRE:
        return f"retire {listed([step.cause.name for step in steps], 3)}"
    if nodes := sum(step.node_count for step in steps):
        added = counted(abs(nodes), "node")
        if with_shape:
            is_machine_type = step.shape.isascii() and " " not in step.shape
            added = f"{abs(nodes)} {step.shape}" if is_machine_type else f"{added} ({step.shape})"
        if nodes < 0:
            return f"autoscaler removes {added} from {step.subject}"
        return f"{NODE_VERBS[step.kind]} {added} to {step.subject}"
    if step.kind in TUNING and len(steps) >= MIN_FOLDED_EDITS:
        resources = " and ".join(sorted({TUNING[step.kind] for step in steps}))
        tuned = join_names(subjects, NAME_LENGTH) if len(subjects) == 1 else f"{len(subjects)} workloads"
        return f"tune the {resources} of {tuned} ({len(steps)} edits)"
    amount = f" to {_format_amount(step, steps[0].cause.name)}" if step.amounts else ""
    action = f"{name_action(step)}{amount}"
    if subjects[1:]:
        return f"{action}, and {counted(len(subjects) - 1, OTHERS.get(step.kind, 'other workload'))}"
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
    label = constraint_label(cause.violation) if cause.violation else resource_label(cause.name)
    if cause.kind is CauseKind.LOAD:
        label = name_bottleneck(cause.name)
    elif cause.kind is CauseKind.RULE:
        label += f" of {name_in(cause.workload)}"
    elif cause.kind is CauseKind.RESOURCE and cause.name == NODE_COUNT:
        label = "no node left"
    return f"{label}, {FAILURES[cause.failure]}" if cause.failure else label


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
    total = "Cost/month"
    if plan.cost_today is None:
        total = "Nodes" if plan.budget.monthly_cost is None else "Added/month"
    return (
        Heading("When", keep_if_constant=True, wrapping=Wrapping.NEVER),
        Heading("Demand", numeric=True, keep_if_constant=True),
        *STEP_HEADINGS,
        Heading(total, numeric=True, keep_if_constant=True),
    )


def _build_row(plan: CapacityPlan, steps: Sequence[PlanStep], start: date | None) -> tuple[Cell, ...]:
    """Build the row of like *steps*. Demand and totals are those of the last."""
    last, total = steps[-1], ""
    if last.nodes and plan.cost_today is not None:
        total = format_money(plan.bill_in(last.month), plan.currency)
    elif last.nodes and plan.budget.monthly_cost is None:
        total = str(plan.count_nodes(last.month))
    elif last.nodes:
        total = _format_sum([step.monthly_cost for step in steps], last.currency)
    when = _format_when(plan, steps, start)
    return row(when, format_demand(plan.demand_of(last)), describe_steps(steps), _explain(steps), total)


def _list_order_headings(plan: CapacityPlan) -> tuple[Heading, ...]:
    budget = plan.budget
    has_dates = any(step.order_by for step in budget.orders)
    headings = [Heading("Order by", keep_if_constant=True, wrapping=Wrapping.NEVER)] if has_dates else []
    headings += [Heading("Needed", keep_if_constant=True, wrapping=Wrapping.NEVER), *STEP_HEADINGS]
    if budget.purchase_cost is not None:
        headings.append(Heading("Cost", numeric=True, keep_if_constant=True))
    elif budget.monthly_cost is not None:
        headings.append(Heading("Added/month", numeric=True, keep_if_constant=True))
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
    return Cell(f"due {when}" if steps[0].month < 0 else when, "warn" if plan.is_urgent(steps[0]) else "")


def _format_sum(amounts: Sequence[float | None], currency: str) -> str:
    known = [amount for amount in amounts if amount is not None]
    return format_money(sum(known) if len(known) == len(amounts) else None, currency)


def _explain(steps: Sequence[PlanStep]) -> str:
    """Say why like *steps* are due: the cause of the first, and any events that contribute."""
    cause = steps[0].cause
    events = list(dict.fromkeys(event for step in steps if step.nodes > 0 for event in step.events))
    if not events:
        resources = list(dict.fromkeys(resource for step in steps for resource in step.amounts))
        if len(resources) < 2:
            return describe_cause(cause)
        if len(resources) <= current_name_lists().min_names:
            return f"{listed(resources, len(resources))} run out"
        return f"{len(resources)} of its limits run out"
    changes = [event for event in events if isinstance(event, DatedChange)]
    demands = [Path(change.value).name for change in changes if change.kind is EventKind.LAUNCH]
    demands += ["the peak"] if any(isinstance(event, DemandPeak) and event.last is not None for event in events) else []
    demands += ["the rise"] if any(isinstance(event, DemandPeak) and event.last is None for event in events) else []
    reasons = [] if all(step.events for step in steps) else ["growth"]
    if demands:
        limit = resource_label(cause.resource) if cause.resource else describe_cause(cause)
        reasons.append(f"{limit}, for {listed(demands, 3)}")
    retired = [change.value for change in changes if change.kind is EventKind.RETIREMENT]
    if any(map(names_several_nodes, retired)):
        reasons.append(f"{listed(retired, 2)} {'retire' if retired[1:] else 'retires'}")
    elif retired:
        reasons.append(f"{len(retired)} nodes retire" if retired[1:] else "1 node retires")
    return "; ".join(reasons)


def format_demand(demand: float | None) -> str:
    if demand is None:
        return ""
    return f"{round(demand, 2 if demand < 1.5 else 1):g}x"


def name_action(step: PlanStep) -> str:
    """Say what to do to the subject of a *step* that adds no nodes, without the amount."""
    name = join_names([step.subject], NAME_LENGTH)
    match step.kind:
        case StepKind.QUOTA:
            is_namesake = namespace_in(step.subject) == name_in(step.subject)
            return f"raise {name_in(step.subject)}'s quota" if is_namesake else f"raise quota {name}"
        case StepKind.REPLICAS:
            return f"scale {name}"
        case kind if kind in SETTINGS:
            return f"raise {SETTINGS[kind]} of {name}"
        case StepKind.POOL_LIMIT if step.subject in CLUSTER_RESOURCES:
            return f"raise {CLUSTER_LIMIT_FLAGS[CLUSTER_RESOURCES[step.subject]]}"
        case StepKind.POOL_LIMIT:
            return f"raise the limit of pool {name}"
        case StepKind.STORAGE if step.small_disks:
            return f"enlarge Longhorn's disks on {listed(step.small_disks, 3)}, then {name}"
        case StepKind.STORAGE if step.needs_move:
            return f"move {name} (not expandable)"
        case StepKind.STORAGE:
            return f"resize {STORAGE_NOUNS.get(step.shape, '')}{name}"
    return LAST_RESORTS.get(step.cause.kind, "limit the growth of {name}").format(name=name or "the cluster")


def _format_amount(step: PlanStep, preferred: str) -> str:
    """Format the new value of the resource *preferred*, or else of the first, such as "27 CPU" or "114Gi"."""
    resource = preferred if preferred in step.amounts else next(iter(step.amounts))
    amount = step.amounts[resource]
    if resource.endswith("cpu"):
        return f"{float(amount.value):g} CPU"
    if amount.family == "binary":
        return str(amount)
    return str(amount.value) if resource == REPLICAS else f"{amount.value} {resource}"
