"""Say what a plan orders and costs: in its headline, in a table of its range of rates, and in its foot."""

import math
from collections.abc import Iterator
from datetime import date

from gxsim.commands.capacity.forecast.dates import ForecastStart, first_day_of
from gxsim.commands.capacity.forecast.plan.spending import list_spending
from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan, PlanStep, StepKind
from gxsim.commands.capacity.forecast.report.bill import SPENDING_TITLES, describe_bill, list_price_caveats
from gxsim.commands.capacity.forecast.wording.months import Calendar, describe_growth
from gxsim.commands.capacity.forecast.wording.steps import describe_failure, name_action
from gxsim.loader.nodes.prices import format_money
from gxsim.report.common.answer import Detail, Essential
from gxsim.report.common.block import Foot
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.util.sentences import Option, Sentence, as_sentence, join_sentences
from gxsim.util.units import counted


def plan_headline(plan: CapacityPlan) -> str:
    """Give the first action of *plan*, and then its totals.

    Disks and trends do not follow the rate that opens the sentence, so they have headlines of their own.
    """
    budget, horizon = plan.budget, Calendar.of(plan).by(plan.months)
    total = f"you need no new node {horizon}"
    if budget.orders:
        total = f"the whole plan needs {counted(budget.nodes, 'new node')} {horizon}"
        total += "" if budget.purchase_cost is None else f" for {format_purchases(plan)}"
        total += f", besides {plan.autoscaled_nodes} from autoscalers" if plan.autoscaled_nodes else ""
    elif plan.autoscaled_nodes:
        total = f"autoscalers add all nodes that you need {horizon}"
    actions = [step for step in plan.actions if step.follows_rate]
    first, *others = filter(None, [_describe_first_action(plan, actions), total, describe_bill(plan)])
    return join_sentences([f"{describe_growth(plan.timeline)}, {first}.", *map(as_sentence, others)])


def format_purchases(plan: CapacityPlan) -> str:
    """Format the price of all orders of *plan*."""
    budget = plan.budget
    total = format_money(budget.purchase_cost or 0.0, budget.purchase_currency)
    return f"at least {total}" if budget.unpriced_pools else total


def _describe_first_action(plan: CapacityPlan, actions: list[PlanStep]) -> str:
    if not actions:
        return ""
    first, calendar = min(actions, key=plan.find_due), Calendar.of(plan)
    if first.kind is not StepKind.NODES:
        return f"{name_action(first)} {calendar.by(first.month)}"
    nodes = counted(sum(step.nodes for step in actions if plan.find_due(step) == plan.find_due(first)), "node")
    if first.order_by:
        return f"order {nodes} now" if plan.is_late(first) else f"order {nodes} by {first.order_by}"
    return f"add {nodes} {calendar.by(first.month)}"


def range_grid(plan: CapacityPlan) -> Grid | None:
    """Tabulate the totals of *plan* between those at the ends of its range of rates, if it has one."""
    if not plan.range_plans:
        return None
    variants = plan.range_plans[0], plan, plan.range_plans[1]
    cells = {
        "If growth is": [_name_variant(*pair) for pair in zip(variants, name_rates(plan), strict=True)],
        "Nodes to order": [str(variant.budget.nodes) for variant in variants],
    }
    for spending in list_spending(plan):
        if spending.range_ends:
            totals = map(math.fsum, (spending.range_ends[0], spending.by_month, spending.range_ends[1]))
            amounts = [format_money(total, spending.currency) if total else "–" for total in totals]
            cells[SPENDING_TITLES[spending.kind]] = amounts
    if further := _describe_further_step(plan):
        cells["Also needed"] = ["–", "–", further]
    columns = tuple(Heading(title, keep_if_constant=True) for title in cells)
    rows = tuple(row(*values) for values in zip(*cells.values(), strict=True))
    return Grid(name="range", title="Range of rates", columns=columns, rows=rows)


def name_rates(plan: CapacityPlan) -> list[str]:
    """Name the low, the middle and the high growth of a *plan* with a range, such as "2% a month"."""
    low, high = plan.range_plans
    rates = zip(low.timeline.rates, plan.timeline.rates, high.timeline.rates, strict=True)
    ranged = [triple for triple in rates if triple[0] != triple[2]]
    if len(ranged) != 1:
        return ["low", "as planned", "high"]
    return [f"{rate.percent:g}% a {rate.period}" + (f" in {rate.name}" if rate.name else "") for rate in ranged[0]]


def _name_variant(plan: CapacityPlan, rate: str) -> str:
    return f"{rate} (only {Calendar.of(plan).by(plan.months)})" if plan.is_cut_short else rate


def _describe_further_step(plan: CapacityPlan) -> str:
    """Name the first step other than a purchase that only the high end of the range needs."""
    high, planned = plan.range_plans[-1], {(step.kind, step.subject) for step in plan.actions}
    for step in high.actions:
        if step.kind is not StepKind.NODES and (step.kind, step.subject) not in planned:
            return f"{name_action(step)} {Calendar.of(high).by(step.month)}"
    return ""


def budget_foot(plan: CapacityPlan) -> Foot:
    """Say which failure *plan* allows for, and what qualifies its dates and its total."""
    budget, checked, assumed, not_checked = plan.budget, list[str](), list[str](), list[str]()
    if plan.is_cut_short:
        end = Calendar.of(plan).at(plan.months)
        not_checked.append(Essential(f"The plan ends {end}, because later demand is too large to simulate."))
    if not any(plan.survive):
        not_checked.append(Sentence("To keep capacity for a failure, add ", Option("--survive", "node"), "."))
    elif not any(step.kind is StepKind.DECIDE or plan.is_late(step) for step in plan.steps):
        checked.append(f"With this plan, the nodes keep capacity for the failure of {describe_failure(plan.survive)}.")
    if plan.start and (rises := [peak for peak in plan.timeline.peaks if peak.last is None]):
        month = f"{first_day_of(rises[0].first, plan.start):%Y-%m}"
        assumed.append(Essential(f"The rise in {month} is permanent. For one month, write @{month}..{month}."))
    if budget.purchase_cost is not None and (pools := budget.unpriced_pools):
        price = Option("--purchase-price", f"{pools[0]}=9000{budget.purchase_currency}")
        not_checked.append(Essential(f"The total leaves out pool {listed(pools, 3)}. Give its price: ", price))
    if any(step.order_by for step in budget.orders):
        not_checked.append("Demand is checked once a month, so a node may be needed up to a month earlier.")
    return Foot(checked=checked, assumed=assumed, not_checked=not_checked) + list_price_caveats(plan)


def describe_origin(start: ForecastStart, first_day: date | None) -> Iterator[str]:
    """Say from which day growth counts, in a report that begins on *first_day*."""
    if first_day is None:
        return
    origin = start.origin or first_day
    if start.input_date and origin == start.input_date.day:
        source = "last usage" if start.input_date.is_of_usage else "snapshot"
        yield Essential(f"Growth counts from {origin}, the date of the {source}.")
    else:
        yield Detail(f"Growth counts from {origin}.")
