"""Say what a plan orders and costs, and what that rests on: in its headline, its tables and its foot."""

import math
from collections.abc import Iterator
from datetime import UTC, date, datetime
from statistics import fmean

from gxsim.analysis.fit.placement.price_basis import describe_spot_fix
from gxsim.commands.capacity.forecast.dates import ForecastStart, first_day_of
from gxsim.commands.capacity.forecast.plan.spending import Spending, SpendingKind, group_billed_months, list_spending
from gxsim.commands.capacity.forecast.plan.steps import POOL_MONTHS, CapacityPlan, PlanStep, StepKind
from gxsim.commands.capacity.forecast.report.plan import MAX_ROWS
from gxsim.commands.capacity.forecast.wording.steps import describe_failure, name_action
from gxsim.commands.capacity.forecast.wording.times import Calendar, describe_growth
from gxsim.loader.nodes.prices import format_money
from gxsim.report.capacity.names import join_names
from gxsim.report.capacity.prices import describe_list_prices, describe_missing_prices
from gxsim.report.common.answer import Detail, Essential
from gxsim.report.common.block import Foot
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Grid, Heading, Wrapping, row
from gxsim.util.sentences import Option, Sentence, as_sentence, join_sentences
from gxsim.util.units import counted

PERIOD_MONTHS = (3, 12)  # The shortest that fits the screen is used.
SPENDING_TITLES = {
    SpendingKind.PURCHASES: "Purchases",
    SpendingKind.BILL: "Cost of all nodes",
    SpendingKind.ADDED_BILL: "Cost of new nodes",
}


def plan_headline(plan: CapacityPlan) -> str:
    """Give the first action of *plan*, and then its totals.

    Disks and trends do not follow the rate that opens the sentence, so they have headlines of their own.
    """
    budget, horizon = plan.budget, Calendar.of(plan).by(plan.months)
    total = f"you need no new node {horizon}"
    later = sum(step.nodes for step in budget.orders if step.month > plan.months)  # ordered early for their lead time
    if budget.orders:
        total = f"the whole plan {'orders' if later else 'needs'} {counted(budget.nodes, 'new node')} {horizon}"
        total += "" if budget.purchase_cost is None else f" for {format_purchases(plan)}"
        total += f", besides {plan.autoscaled_nodes} from autoscalers" if plan.autoscaled_nodes else ""
    elif plan.autoscaled_nodes:
        total = f"autoscalers add all nodes that you need {horizon}"
    actions = [step for step in plan.actions if step.follows_rate]
    needed_later = f"you need {later} of them only after that" if later else ""
    first, *others = filter(None, [_describe_first_action(plan, actions), total, needed_later, describe_bill(plan)])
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
    return Foot(checked=checked, assumed=assumed, not_checked=not_checked) + _list_price_caveats(plan)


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


def describe_bill(plan: CapacityPlan) -> str:
    """Give the running cost of *plan*, as in "the new nodes cost 9,000 USD in 2027". It is empty if unknown."""
    if (bill := _find_bill(plan)) is None:
        return ""
    subject = "old and new nodes" if bill.kind is SpendingKind.BILL else "the new nodes"
    return f"{subject} cost {format_bill(bill, plan)} {describe_period(plan)}"


def format_bill(bill: Spending, plan: CapacityPlan) -> str:
    """Format the total of *bill*. It is an upper bound with Spot nodes at list prices, or with pods at their peak."""
    total = format_money(bill.total, bill.currency)
    return f"at most {total}" if plan.spot_bill or _list_billed_at_peak(plan) else total


def describe_period(plan: CapacityPlan) -> str:
    """Name the months that *plan* bills, as in "in 2027"."""
    if plan.start is None:
        return f"in the next {counted(plan.months, 'month')}"
    if (plan.start.month, plan.months) == (1, 12):
        return f"in {plan.start.year}"
    return f"in {_name_months(plan, 0, plan.months - 1)}"


def bill_grid(plan: CapacityPlan) -> Grid:
    """Tabulate the nodes and cost of each pool by quarter, or by longer periods if those are too many."""
    for months in (*PERIOD_MONTHS, plan.months):
        periods = group_billed_months(plan, months)
        if len(periods) <= MAX_ROWS:
            break
    has_prices = plan.budget.bill is not None
    rows = []
    for period in periods:
        floors = [entry.floor_nodes for entry in period if entry.floor_nodes is not None]
        cells = ["–", "–"]  # if the pool is billed at its peak
        if len(floors) == len(period):
            cells = [str(min(floors)), f"{fmean(entry.mean_nodes or 0.0 for entry in period):.1f}"]
        cells.append(str(max(entry.nodes for entry in period)))
        if has_prices:
            cells.append(format_money(math.fsum(entry.billed_per_month or 0.0 for entry in period), plan.currency))
        rows.append(row(_name_months(plan, period[0].month, period[-1].month), period[0].pool, *cells))
    numbers = ["Fewest nodes (floor)", "Mean nodes", "Most nodes", *(["Cost of the period"] if has_prices else [])]
    columns = (
        Heading("When", keep_if_constant=True, wrapping=Wrapping.NEVER),
        Heading("Pool", keep_if_constant=True),
        *(Heading(title, numeric=True, keep_if_constant=True) for title in numbers),
    )
    return Grid(name=POOL_MONTHS.name, title="Nodes by the hour", columns=columns, rows=tuple(rows))


def _list_price_caveats(plan: CapacityPlan) -> Foot:
    """Say which prices the cost of *plan* lacks or overstates, and what it leaves out."""
    assumed, missing = list[str](), join_sentences(describe_missing_prices(plan.prices))
    if plan.hourly_pools and plan.week_end_unix_s is not None:
        day = datetime.fromtimestamp(plan.week_end_unix_s, UTC).date()
        assumed.append(f"Each week is like the one before {day}, and autoscalers remove idle nodes at once.")
    if _find_bill(plan):
        if plan.spot_bill:
            assumed.append(Sentence("Spot nodes count at on-demand prices. ", describe_spot_fix(plan.prices)))
        if names := _list_billed_at_peak(plan):
            assumed.append(f"The cost assumes that {join_names(names, 30)} will never scale down.")
        if plan.prices.list_dates:
            assumed.append(describe_list_prices(plan.prices.list_dates, plan.prices.list_regions))
    is_needed = plan.autoscaled_nodes or (plan.budget.orders and not plan.purchase_currency)
    return Foot(assumed=assumed, not_checked=[Essential(missing) if is_needed else Detail(missing)])


def _find_bill(plan: CapacityPlan) -> Spending | None:
    bills = (spending for spending in list_spending(plan) if spending.kind is not SpendingKind.PURCHASES)
    return next((bill for bill in bills if bill.total), None)


def _list_billed_at_peak(plan: CapacityPlan) -> list[str]:
    """List the pools and workloads that may scale in, but lack the week of usage that would show it."""
    bills = (entry.bill for entry in plan.pool_months if entry.bill and entry.cost_per_month is not None)
    workloads = sorted({key for bill in bills for key in bill.unmeasured})
    return [*(f"pool {pool}" for pool in plan.peak_pools), *workloads]


def _name_months(plan: CapacityPlan, first: int, last: int) -> str:
    """Name the months from *first* to *last* by the calendar, or else count them from 1."""
    calendar = Calendar.of(plan)
    if first == last:
        return calendar.name(first) if plan.start else f"month {first + 1}"
    return calendar.format_period(first, last) if plan.start else f"months {first + 1}–{last + 1}"
