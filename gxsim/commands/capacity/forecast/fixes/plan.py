"""Advise on the first steps of a capacity plan, and on the input that it lacks.

The planner has run each month with exactly the nodes of its steps, and with what its quotas and HPAs must allow. So
those steps count as tried, and the plan is not made again.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label, Measure, MeasuredFinding
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.capacity_fixes import advise_on_path_outage, advise_on_pinned_outages
from gxsim.analysis.capacity.large_pods import PreemptionSaving
from gxsim.analysis.capacity.load.load_result import N_MINUS_1
from gxsim.analysis.fixes.remediation.propose import propose_for_unrelieved_overload
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.capacity.forecast.capacity_forecast import CapacityForecast
from gxsim.commands.capacity.forecast.dates import first_day_of
from gxsim.commands.capacity.forecast.fixes.subjects import Subject, step_key
from gxsim.commands.capacity.forecast.load_growth import LoadForecast
from gxsim.commands.capacity.forecast.measured_load import ADVISED_HISTORY_DAYS, MeasuredRate
from gxsim.commands.capacity.forecast.plan.steps import PLAN, CapacityPlan, CauseKind, PlanStep, StepKind
from gxsim.commands.capacity.forecast.wording.steps import describe_action, name_nodes
from gxsim.commands.capacity.forecast.wording.times import Calendar
from gxsim.loader.nodes.prices import format_money
from gxsim.model.k8s.names import name_in
from gxsim.util.sentences import Command, Option, Sentence, as_sentence, gxsim_command
from gxsim.util.units import listed

MAX_STEPS_OF_KIND = 3  # that get advice of their own; the plan's table has the others
TUNING = (StepKind.CPU_LIMIT, StepKind.CPU_REQUEST, StepKind.MEMORY_LIMIT)
TRIED_RAISES = (StepKind.QUOTA, StepKind.MAX_REPLICAS)
ADD_USAGE = Sentence(
    "The CPU usage of the pods. Save the output of ",
    Command("kubectl", ("top", "pods", "-A")),
    " and add it with ",
    Option("-f"),
    ", or use ",
    Option("--prometheus", "URL"),
    ".",
)


def list_first_steps(steps: Iterable[PlanStep]) -> list[list[PlanStep]]:
    """Return the first order of each pool and the first *steps* of each other kind, grouped by their ``step_key``."""
    by_kind = defaultdict[object, list[PlanStep]](list)
    for step in steps:
        if step.kind is StepKind.NODES:
            by_kind[step.kind, step.subject].append(step)
        elif step.follows_rate:
            by_kind[TUNING if step.kind in TUNING else (step.kind, step.cause.kind)].append(step)
    groups: list[list[PlanStep]] = []
    for alike in by_kind.values():
        by_key = defaultdict[str, list[PlanStep]](list)
        for step in alike:
            if step.month == alike[0].month:
                by_key[step_key(step)].append(step)
        # Namesakes in other namespaces usually share a block, so they count once.
        names = list(dict.fromkeys(name_in(group[0].subject) for group in by_key.values()))[:MAX_STEPS_OF_KIND]
        groups += (group for group in by_key.values() if name_in(group[0].subject) in names)
    return groups


def advise_on_capacity(capacity: CapacityForecast) -> Iterator[Fix]:
    """Yield the advice on the plan of *capacity*, and on what keeps it from being certain."""
    demand, plan = capacity.demand, capacity.plan
    for steps in list_first_steps(plan.actions) if plan else ():
        assert plan is not None
        yield _advise_on_order(steps, plan) if steps[0].kind is StepKind.NODES else _advise_on_step(steps[0], plan)
    if isinstance(demand, LoadForecast):
        yield from _advise_on_load(demand)
    elif demand.binding_excesses:
        text = "Raise the requests to the values that this command gives."
        yield Fix(Label.TO_DO, text, (Subject.LOW_REQUESTS,), commands=(gxsim_command("size", Option("--usage")),))
    if not isinstance(demand, LoadForecast) and (saving := demand.preemption_saving):
        yield _advise_on_large_pods(saving)
    if capacity.is_survival_asked:
        yield from advise_on_pinned_outages(capacity.pinned_outages)


def _advise_on_large_pods(saving: PreemptionSaving) -> Fix:
    action = Remedy.HIGHER_PRIORITY.action.format(name=listed(saving.workloads, len(saving.workloads)))
    text = f"{action}. They can then evict other pods."
    if daemon_sets := saving.daemon_sets:
        names = listed(daemon_sets, len(daemon_sets))
        text += f" Give it to {names} too, because an evicted DaemonSet pod cannot move to another node."
    return Fix(Label.TO_DO, text, (Subject.LARGE_PODS,))


def advise_without_trial(step: PlanStep, calendar: Calendar) -> Fix:
    """Return a *step* that adds no nodes as an action that was not simulated."""
    text = as_sentence(f"{describe_action(step)} {calendar.by(step.month)}")
    return Fix(Label.TO_DO, text, (step_key(step),), changes=tuple(step.changes))


def load_option(rate: MeasuredRate | None, value: str) -> Option:
    """Return ``--load`` with *value* for the scope of *rate*."""
    return Option("--load", f"{rate.name}={value}" if rate and rate.name else value)


def _advise_on_order(steps: Sequence[PlanStep], plan: CapacityPlan) -> Fix:
    """Advise the *steps* that add nodes to one pool in one month. A late order promises no gain."""
    first, subjects = steps[0], (step_key(steps[0]),)
    nodes = listed([name_nodes(step.nodes, step.shape) + _describe_zones(step) for step in steps], len(steps))
    action = f"Add {nodes} to pool {first.subject} {Calendar.of(plan).by(first.month)}"
    if first.order_by:
        deadline = "now" if plan.is_late(first) else f"by {first.order_by}"
        action = f"Order {nodes} for pool {first.subject} {deadline}"
    action += _describe_price(steps, plan)
    if plan.is_late(first) and plan.start and first.order_by:
        arrival = (plan.today or plan.start) + (first_day_of(first.month, plan.start) - first.order_by)
        return Fix(Label.TO_DO, f"{action}. The delivery on {arrival} comes too late.", subjects)
    later = next((step for step in plan.budget.orders if step.subject == first.subject and step not in steps), None)
    gain = "That is enough for the whole plan."
    if later:
        gain = f"The pool's next node is due {Calendar.of(plan).at(later.month)}."
    changes = tuple(_date_change(change, first.month, plan) for step in steps for change in step.changes)
    return Fix(Label.FIX, f"{action}. {gain}", subjects, changes=changes, findings=(_measure_step(first, plan),))


def _describe_zones(step: PlanStep) -> str:
    """Say where the nodes of *step* were tried, because a pod with a zonal volume fits nowhere else."""
    counts = Counter(step.zones)
    if list(counts.values()) == [step.nodes]:
        return f" in zone {step.zones[0]}"
    if len(counts) > 1 and len(set(counts.values())) == 1:
        return f" ({counts[step.zones[0]]} in each of the zones {listed(list(counts), len(counts))})"
    shares = [f"{count} in zone {zone}" for zone, count in counts.items()]
    return f" ({', '.join(shares)})" if shares else ""


def _advise_on_step(step: PlanStep, plan: CapacityPlan) -> Fix:
    if step.kind is StepKind.DECIDE:
        return Fix(Label.TO_DO, _describe_decision(step, plan), (step_key(step),))
    advice = advise_without_trial(step, Calendar.of(plan))
    later = next((other for other in plan.steps if _is_later_raise(other, step)), None)
    is_only_one = sum(step_key(other) == step_key(step) for other in plan.steps) == 1
    if not (step.kind in TRIED_RAISES and step.changes and is_only_one):
        return advice
    gain = "That is enough for the whole plan."
    if later:
        gain = f"The next raise is due {Calendar.of(plan).at(later.month)}."
    findings = (_measure_step(step, plan),)
    return Fix(Label.FIX, f"{advice.text} {gain}", advice.subjects, changes=advice.changes, findings=findings)


def _is_later_raise(other: PlanStep, step: PlanStep) -> bool:
    return (other.kind, other.subject) == (step.kind, step.subject) and other.month > step.month


def _measure_step(step: PlanStep, plan: CapacityPlan) -> MeasuredFinding:
    """Count the rows of ``plan_steps`` that are like *step*, which are gone once it is taken."""
    where = tuple((name, str(getattr(step.row, name))) for name in ("kind", "subject", "month", "months_overdue"))
    before = sum(step_key(other) == step_key(step) for other in plan.steps)
    return MeasuredFinding(Measure(PLAN.name, where=where), before, 0)


def _date_change(change: Change, month: int, plan: CapacityPlan) -> Change:
    """Return *change* for *month*. Without a calendar, that is a number of months, so that no clock is read."""
    if month == plan.timeline.first_month:
        return change
    when = f"{first_day_of(month, plan.start):%Y-%m}" if plan.start else f"{month}mo"
    return change._replace(value=f"{change.value}@{when}")


def _describe_price(steps: Sequence[PlanStep], plan: CapacityPlan) -> str:
    if purchase_cost := sum(step.purchase_cost or 0.0 for step in steps):
        return f", for {format_money(purchase_cost, plan.purchase_currency)}"
    if all(step.monthly_cost for step in steps):
        return f", for {format_money(sum(step.monthly_cost or 0.0 for step in steps), steps[0].currency)} a month"
    return ""


def _describe_decision(step: PlanStep, plan: CapacityPlan) -> str:
    """Say what a person has to do where no amount of anything helps."""
    cause, name = step.cause, step.subject or "the cluster"
    if cause.shortage:
        return Sentence(str(propose_for_unrelieved_overload(cause.shortage)), ".")
    if cause.kind is CauseKind.RETIREMENT and name == cause.name:
        return f"Order a replacement for the control-plane node {name}. The plan does not include one."
    if cause.kind is CauseKind.RETIREMENT:
        return f"Move {name} and its data off {cause.name} before then. The plan keeps capacity for it."
    if cause.kind is CauseKind.RESOURCE:
        return Sentence(
            f"Lower the requests of {name}, or offer a node type that takes it with ", Option("--shape"), "."
        )
    return advise_without_trial(step, Calendar.of(plan)).text


def _advise_on_load(growth: LoadForecast) -> Iterator[Fix]:
    load, rate = growth.limits, growth.measured_rate
    if load is None or (growth.verdict is Verdict.UNKNOWN and not load.is_representative):
        yield Fix(Label.NEEDS, ADD_USAGE, (Subject.USAGE,))
    if load is None:
        return
    yield from advise_on_path_outage(load.list_stops(N_MINUS_1))
    if growth.is_measured and not (rate and rate.percent):
        example = f"{rate.max_percent:g}%/month" if rate and rate.max_percent > 0 else "3%/month"
        text = Sentence("A rate, such as ", load_option(rate, example))
        if rate is None or round(rate.history_days) < ADVISED_HISTORY_DAYS:
            text += ", or " + describe_history(ADVISED_HISTORY_DAYS)
        yield Fix(Label.NEEDS, text + ".", (Subject.LOAD_RATE,))


def describe_history(days: int) -> Sentence:
    """Name so many *days* of usage, with the options that fetch them."""
    return Sentence(f"{days} days of usage from ", Option("--prometheus", "URL"), " ", Option("--since", f"{days}d"))
