"""Say what a plan orders and costs: its headline, its range, its optional spares and what it assumes of the future."""

from collections import defaultdict
from collections.abc import Iterator
from datetime import date

from gxsim.commands.capacity.forecast.dates import first_day_of
from gxsim.commands.capacity.forecast.plan.spending import Spending, SpendingKind, list_spending
from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan, PlanBudget, PlanStep, StepKind
from gxsim.commands.capacity.forecast.report.bill import describe_bill
from gxsim.commands.capacity.forecast.timeline import EventKind
from gxsim.commands.capacity.forecast.wording.months import by_month, describe_growth, describe_peak, in_month
from gxsim.commands.capacity.forecast.wording.steps import name_action
from gxsim.loader.nodes.prices import format_money
from gxsim.report.capacity.names import join_names
from gxsim.report.common.answer import Essential
from gxsim.report.common.block import Foot
from gxsim.report.text.formatting import listed
from gxsim.util.sentences import Option
from gxsim.util.units import counted

NAMES_LENGTH, MAX_YEARS, MAX_PEAKS = 50, 6, 3


def plan_headline(plan: CapacityPlan, start: date | None) -> str:
    """Say what to order and when, and then what the nodes cost. Another step comes first if it is due earlier.

    Disks and trends do not follow the rate that opens the sentence, so they have headlines of their own.
    """
    budget, bill, actions = plan.budget, _find_bill(plan), []
    for step in [step for step in plan.actions if step.follows_rate][:1]:
        if not budget.orders or _is_due_before(step, budget.orders[0], start) or step.kind is StepKind.DECIDE:
            actions.append(f"{name_action(step)} {in_month(step.month, start, zero='now', end=plan.months)}")
    if budget.orders:
        actions.append(_describe_orders(plan, start) if plan.has_terms else _describe_additions(plan, start))
    horizon = by_month(plan.months, start, plan.months)
    if plan.hourly_pools and bill:
        actions = actions or ["you need not order any node"]
    elif plan.autoscaled_nodes:
        autoscaling = _describe_autoscaling(plan)
        actions.append(f"in addition, {autoscaling}" if budget.orders else f"{autoscaling} {horizon}")
    elif not budget.orders:
        further = "further" if plan.timeline.select(EventKind.DELIVERY) else "new"
        actions.append(f"no {further} node is needed" if bill else f"no {further} node is needed {horizon}")
    first, *others = [*actions, *([describe_bill(bill, plan, start)] if bill else [])]
    return " ".join(
        [f"{describe_growth(plan.timeline)}, {first}.", *(f"{text[0].upper()}{text[1:]}." for text in others)]
    )


def budget_foot(plan: CapacityPlan, start: date | None) -> Foot:
    """Say what qualifies the total of *plan*: its range, its optional spares, its events and missing prices."""
    budget, checked, assumed, not_checked = plan.budget, list[str](), list(_peak_facts(plan, start)), list[str]()
    if plan.range_plans:
        checked.append(Essential(" ".join([_describe_range(plan, start), *_high_end_facts(plan, start)])))
    if spares := sum(step.node_count for step in plan.steps if step.kind is StepKind.SPARE):
        nodes = "a spare node" if spares == 1 else f"{spares} spare nodes"
        nodes = "a spare node each" if 1 < spares == len(plan.spared) else nodes
        names = join_names(plan.spared, NAMES_LENGTH)
        checked.append(Essential(f"Optional, and not in the total: {nodes} would replace a failed replica of {names}."))
    if len(by_year := plan.purchase_costs_by_year) > 1:
        parts = [f"{format_money(cost, budget.purchase_currency)} in {year}" for year, cost in by_year.items()]
        checked.append(f"The orders cost {listed(parts, MAX_YEARS)}.")
    peaked = {peak.name for peak in plan.timeline.peaks}
    if constant := [rate.name for rate in plan.timeline.rates if not rate.percent and rate.name not in {"", *peaked}]:
        assumed.append(f"Demand in {listed(constant, 4)} does not grow.")
    assumed += _event_facts(plan, start)
    if budget.purchase_cost is not None and (pools := budget.unpriced_pools):
        price = Option("--purchase-price", f"{pools[0]}=PRICE")
        not_checked.append(Essential(f"The total leaves out pool {listed(pools, 3)}; add ", price, "."))
    if plan.has_terms and budget.orders:
        not_checked.append("Demand is checked once a month, so a node may be needed up to a month earlier.")
    return Foot(checked=checked, assumed=assumed, not_checked=not_checked)


def name_range_ends(plan: CapacityPlan) -> tuple[str, str]:
    """Name the low and the high rates of a *plan* with a range, such as "2% growth" and "5%"."""
    low, high = plan.range_plans
    pairs = zip(low.timeline.rates, high.timeline.rates, strict=True)
    ranged = [(slow, fast) for slow, fast in pairs if slow != fast]
    at_low, at_high = "the low rates", "the high rates"
    if len(ranged) == 1:
        [(slow, fast)] = ranged
        scope = f" in {slow.name}" if slow.name and len(low.timeline.rates) > 1 else ""
        at_low, at_high = f"{slow.percent:g}% growth{scope}", f"{fast.percent:g}%"
    return at_low, at_high


def _is_due_before(step: PlanStep, purchase: PlanStep, start: date | None) -> bool:
    if purchase.order_by and start:
        return first_day_of(step.month, start) < purchase.order_by
    return step.month < purchase.month


def _find_bill(plan: CapacityPlan) -> Spending | None:
    """Return the running cost of *plan*, if it is part of its total."""
    bills = (spending for spending in list_spending(plan) if spending.kind is not SpendingKind.PURCHASES)
    return next((bill for bill in bills if bill.total), None)


def _describe_additions(plan: CapacityPlan, start: date | None) -> str:
    budget = plan.budget
    first, last = budget.orders[0].month, budget.orders[-1].month
    nodes = sum(step.nodes for step in budget.orders if step.month == first)
    text = f"add {counted(nodes, 'node')} {in_month(first, start, zero='now', end=plan.months)}"
    return (
        f"{text} and {budget.nodes - nodes} more {by_month(last, start, plan.months)}" if budget.nodes > nodes else text
    )


def _describe_autoscaling(plan: CapacityPlan) -> str:
    bound = "up to " if any(step.nodes < 0 for step in plan.steps) else ""
    return f"autoscalers add {bound}{counted(plan.autoscaled_nodes, 'node')}"


def _describe_orders(plan: CapacityPlan, start: date | None) -> str:
    """Give the total of the orders, and the date of the first."""
    budget = plan.budget
    days = [plan.find_order_day(step) for step in budget.orders]
    first_day = min(filter(None, days), default=None)
    if first_day:
        first = [step for step, day in zip(budget.orders, days, strict=True) if day == first_day]
        when = "now" if first_day == (plan.today or plan.start) else f"by {first_day}"
    else:
        first = [step for step in budget.orders if step.month == budget.orders[0].month]
        when = in_month(first[0].month, start, zero="now", end=plan.months)
    total = _describe_total(budget)
    nodes = sum(step.nodes for step in first)
    if nodes == budget.nodes:
        return f"order {counted(nodes, 'node')} {when}{total}"
    period = by_month(plan.months, start, plan.months)
    if start and (start.month, plan.months) == (1, 12) and all(day and day.year == start.year for day in days):
        period = f"in {start.year}"
    opening = f"the first {nodes}" if nodes > 1 else "the first"
    return f"order {budget.nodes} nodes {period}{total}, {opening} {when}"


def _describe_total(budget: PlanBudget) -> str:
    if budget.purchase_cost is None:
        return ""
    bound = "at least " if budget.unpriced_pools else ""
    return f" for {bound}{format_money(budget.purchase_cost, budget.purchase_currency)}"


def _describe_range(plan: CapacityPlan, start: date | None) -> str:
    """Say what the low and the high end of the range need."""
    low, high = plan.range_plans
    at_low, at_high = name_range_ends(plan)
    return f"At {at_low}, {_describe_end(low, start)}. At {at_high}, {_describe_end(high, start)}."


def _high_end_facts(plan: CapacityPlan, start: date | None) -> Iterator[str]:
    """Name the first step other than a purchase that only the high end of the range needs."""
    planned = {(step.kind, step.subject) for step in plan.actions}
    for step in plan.range_plans[-1].actions:
        if step.kind is not StepKind.NODES and (step.kind, step.subject) not in planned:
            when = in_month(step.month, start, zero="now", end=plan.months)
            yield f"At {name_range_ends(plan)[-1]}, you must also {name_action(step)} {when}."
            return


def _describe_end(plan: CapacityPlan, start: date | None) -> str:
    budget, clauses = plan.budget, []
    if budget.orders:
        verb = "order" if plan.has_terms else "add"
        clauses.append(f"{verb} {counted(budget.nodes, 'node')}" + _describe_total(budget))
    if bill := _find_bill(plan):
        total = format_money(bill.total, bill.currency)
        clauses.append(f"pay {total}" if bill.kind is SpendingKind.BILL else f"pay {total} for new nodes")
    elif plan.autoscaled_nodes:
        clauses.append(_describe_autoscaling(plan))
    text = " and ".join(clauses) or "no new node is needed"
    return f"{text} {by_month(plan.months, start, plan.months)}, where that plan ends" if plan.is_cut_short else text


def _peak_facts(plan: CapacityPlan, start: date | None) -> Iterator[str]:
    """Confirm the peaks. One that has no end is easily mistaken for a single month."""
    peaks = [peak for peak in plan.timeline.peaks if peak.first <= plan.months]
    if not peaks or start is None:
        return
    fact = f"The plan includes {listed([describe_peak(peak, start) for peak in peaks], MAX_PEAKS)}"
    fact += ", billed by the day." if any(entry.off_peak for entry in plan.pool_months) else "."
    if permanent := [peak for peak in peaks if peak.last is None]:
        month = f"{first_day_of(permanent[0].first, start):%Y-%m}"
        fact += f" For one month, write @{month}..{month}."
    yield Essential(fact)
    passing = {peak for peak in peaks if peak.last is not None}
    pools = sorted({step.subject for step in plan.budget.orders if passing.intersection(step.events)})
    if pools and _find_bill(plan):
        yield Essential(f"No autoscaler removes the nodes of pool {listed(pools, 3)}, so they stay in the bill.")


def _event_facts(plan: CapacityPlan, start: date | None) -> Iterator[str]:
    """Confirm the dated changes that no row of the table names."""
    named = {event for step in plan.steps for event in step.events}
    values = defaultdict[tuple[int, EventKind], list[str]](list)
    for change in plan.timeline.changes:
        if change not in named and change.month <= plan.months:
            values[change.month, change.kind].append(change.value)
    nouns = {EventKind.DELIVERY: "delivery", EventKind.LAUNCH: "launch", EventKind.RETIREMENT: "retirement"}
    for (month, kind), names in values.items():
        yield f"The plan includes the {nouns[kind]} of {listed(names, 3)} {in_month(month, start, end=plan.months)}."
