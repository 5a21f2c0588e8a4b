"""Report the running cost of a plan, and what it rests on."""

from datetime import UTC, datetime

from gxsim.analysis.placement.price_basis import describe_spot_fix
from gxsim.commands.capacity.forecast.plan.bill_periods import list_bill_periods
from gxsim.commands.capacity.forecast.plan.spending import Spending, SpendingKind, list_spending
from gxsim.commands.capacity.forecast.plan.steps import POOL_MONTHS, CapacityPlan
from gxsim.commands.capacity.forecast.report.plan import MAX_ROWS
from gxsim.commands.capacity.forecast.wording.months import Calendar
from gxsim.loader.nodes.prices import format_money
from gxsim.report.capacity.names import join_names
from gxsim.report.capacity.prices import describe_list_prices, describe_missing_prices
from gxsim.report.common.answer import Detail, Essential
from gxsim.report.common.block import Foot
from gxsim.report.text.grid import Grid, Heading, Wrapping, row
from gxsim.util.sentences import Sentence, join_sentences
from gxsim.util.units import counted

PERIOD_MONTHS = (3, 12)  # The shortest that fits the screen is used.
SPENDING_TITLES = {
    SpendingKind.PURCHASES: "Purchases",
    SpendingKind.BILL: "Cost of all nodes",
    SpendingKind.ADDED_BILL: "Cost of new nodes",
}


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
        periods = list_bill_periods(plan, months)
        if len(periods) <= MAX_ROWS:
            break
    has_prices = plan.budget.bill is not None
    rows = []
    for period in periods:
        nodes = ["–", "–"] if period.mean_nodes is None else [str(period.floor_nodes), f"{period.mean_nodes:.1f}"]
        cost = [format_money(period.cost, plan.currency)] if has_prices else []
        when = _name_months(plan, period.first, period.last)
        rows.append(row(when, period.pool, *nodes, str(period.peak_nodes), *cost))
    numbers = ["Fewest nodes (floor)", "Mean nodes", "Most nodes", *(["Cost of the period"] if has_prices else [])]
    columns = (
        Heading("When", keep_if_constant=True, wrapping=Wrapping.NEVER),
        Heading("Pool", keep_if_constant=True),
        *(Heading(title, numeric=True, keep_if_constant=True) for title in numbers),
    )
    return Grid(name=POOL_MONTHS.name, title="Nodes by the hour", columns=columns, rows=tuple(rows))


def list_price_caveats(plan: CapacityPlan) -> Foot:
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
