"""Report the bill of autoscaled pools: by the hour where a week was measured, and otherwise as that of the peak."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, date, datetime

from gxsim.analysis.placement.price_basis import describe_spot_fix
from gxsim.commands.capacity.forecast.plan.bill_periods import BillPeriod, list_bill_periods
from gxsim.commands.capacity.forecast.plan.spending import Spending, SpendingKind, list_spending
from gxsim.commands.capacity.forecast.plan.steps import POOL_MONTHS, CapacityPlan
from gxsim.commands.capacity.forecast.report.plan import MAX_ROWS
from gxsim.commands.capacity.forecast.report.section import Section
from gxsim.commands.capacity.forecast.wording.months import format_month, format_period
from gxsim.loader.nodes.prices import format_money
from gxsim.report.capacity.names import join_names
from gxsim.report.capacity.prices import describe_list_prices, describe_missing_prices
from gxsim.report.common.answer import Detail, Essential
from gxsim.report.common.block import Foot, NextStep
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Grid, Heading, Wrapping, row
from gxsim.util.sentences import Option, gxsim_command, join_sentences
from gxsim.util.units import counted

PERIOD_MONTHS = (3, 12)  # The shortest that fits the screen is used.
REPLAY = NextStep("Replay the measured usage with the delays of autoscalers", gxsim_command("run", Option("--replay")))


def describe_bill(spending: Spending, plan: CapacityPlan, start: date | None) -> str:
    """Give the *spending* of *plan*, as in "nodes cost 9,000 USD in 2027, from 700 to 800 a month"."""
    subject = "nodes" if spending.kind is SpendingKind.BILL else "new nodes"
    amounts = [amount for amount in spending.by_month if amount] or [0.0]
    is_billed_throughout = len(amounts) == len(spending.by_month)
    if spending.kind is SpendingKind.BILL and any(step.nodes and step.month == plan.months for step in plan.steps):
        amounts.append(plan.bill_in(plan.months) or amounts[-1])  # as in the table, though too late for the total
    first, last, highest = (format_money(amount, "") for amount in (amounts[0], amounts[-1], max(amounts)))
    a_month = f"{spending.currency} a month".lstrip()
    monthly = f"or {first} {a_month}" if first == last else f"from {first} to {last} {a_month}"
    if highest not in (first, last):
        monthly += f" and at most {highest}"
    elif not is_billed_throughout:
        monthly = f"and up to {highest} {a_month}"
    return f"{subject} cost {format_money(spending.total, spending.currency)} {describe_period(plan, start)}, {monthly}"


def add_bill(section: Section, plan: CapacityPlan, start: date | None) -> Section:
    """Add the bill to the *section* on *plan*. Its table replaces that of the steps, unless somebody has to act."""
    foot = Foot(
        checked=list(_floor_facts(plan)),
        assumed=[*_describe_spot_share(plan), *_describe_week(plan), *_peak_facts(plan), *_describe_price_basis(plan)],
        not_checked=list(_describe_missing_prices(plan)),
        next_step=REPLAY if plan.hourly_pools else None,
    )
    section = replace(section, foot=section.foot + foot)
    if not plan.hourly_pools:
        return section
    grid, details = bill_grid(plan, start), section.details
    return replace(section, details=lambda: [*details(), grid]) if plan.actions else replace(section, table=grid)


def bill_grid(plan: CapacityPlan, start: date | None) -> Grid:
    """Tabulate the nodes and cost of each pool by quarter, or by longer periods if those are too many."""
    for months in (*PERIOD_MONTHS, plan.months):
        periods = list_bill_periods(plan, months)
        if len(periods) <= MAX_ROWS:
            break
    has_prices = plan.budget.bill is not None
    rows = []
    for period in periods:
        cost = [format_money(period.cost, plan.currency)] if has_prices else []
        rows.append(row(_name_period(period, start), period.pool, *_node_cells(period), *cost))
    numbers = ["Fewest nodes", "Mean nodes", "Most nodes", *(["Cost of the period"] if has_prices else [])]
    columns = (
        Heading("When", keep_if_constant=True, wrapping=Wrapping.NEVER),
        Heading("Pool", keep_if_constant=True),
        *(Heading(title, numeric=True, keep_if_constant=True) for title in numbers),
    )
    return Grid(name=POOL_MONTHS.name, title="Nodes by the hour", columns=columns, rows=tuple(rows))


def describe_period(plan: CapacityPlan, start: date | None) -> str:
    """Name the months that *plan* bills, as in "in 2027"."""
    if start is None:
        return f"in the next {counted(plan.months, 'month')}"
    if (start.month, plan.months) == (1, 12):
        return f"in {start.year}"
    return f"in {format_period(0, plan.months - 1, start)}" if plan.months > 1 else f"in {format_month(0, start)}"


def _name_period(period: BillPeriod, start: date | None) -> str:
    """Name the months of *period* by the calendar, or else count them from 1."""
    if period.first == period.last:
        return format_month(period.first, start, is_short=True) if start else f"month {period.first + 1}"
    return format_period(period.first, period.last, start) if start else f"months {period.first + 1}–{period.last + 1}"


def _node_cells(period: BillPeriod) -> tuple[str, str, str]:
    if period.floor_nodes is None or period.mean_nodes is None:
        return "–", "–", str(period.peak_nodes)
    return str(period.floor_nodes), f"{period.mean_nodes:.1f}", str(period.peak_nodes)


def _describe_missing_prices(plan: CapacityPlan) -> Iterator[str]:
    kinds = {spending.kind for spending in list_spending(plan)}
    is_owned = SpendingKind.PURCHASES in kinds or (plan.purchase_currency and not plan.autoscaled_nodes)
    if plan.cost_today is None and (sentences := join_sentences(describe_missing_prices(plan.prices))):
        yield Detail(sentences) if is_owned else Essential(sentences)


def _describe_spot_share(plan: CapacityPlan) -> Iterator[str]:
    is_billed = any(spending.kind is SpendingKind.BILL for spending in list_spending(plan))
    if is_billed and plan.spot_bill and plan.budget.bill:
        share = f"{format_money(plan.spot_bill, plan.currency)} ({plan.spot_bill / plan.budget.bill:.0%})"
        yield Essential(
            f"Spot nodes at on-demand prices make up {share} of the total. ", describe_spot_fix(plan.prices)
        )


def _describe_price_basis(plan: CapacityPlan) -> Iterator[str]:
    """Yield what the running cost of *plan* leaves out."""
    if all(spending.kind is SpendingKind.PURCHASES for spending in list_spending(plan)):
        return
    if plan.prices.list_dates:
        yield describe_list_prices(plan.prices.list_dates, plan.prices.list_regions)
    else:
        yield "The cost is that of the nodes, without disks and traffic."


def _floor_facts(plan: CapacityPlan) -> Iterator[str]:
    floors = {period.pool: period.floor_nodes for period in list_bill_periods(plan, plan.months)}
    parts = [f"{counted(floor, 'node')} of pool {pool}" for pool in plan.hourly_pools if (floor := floors.get(pool))]
    if parts:
        yield Essential(f"You need {listed(parts, 3)} around the clock. Reserved instances would suit that floor.")


def _peak_facts(plan: CapacityPlan) -> Iterator[str]:
    """Say which costs are those of the peak, although HPAs may scale in."""
    priced = [entry for entry in plan.pool_months if entry.cost_per_month is not None]
    if plan.peak_pools:
        pools = join_names(plan.peak_pools, 30)
        yield Essential(f"The cost counts pool {pools} at its peak size, for lack of a week of usage.")
    if workloads := sorted({key for entry in priced if entry.bill for key in entry.bill.unmeasured}):
        yield Essential(f"The cost counts {join_names(workloads, 40)} at the peak, for lack of a week of usage.")


def _describe_week(plan: CapacityPlan) -> Iterator[str]:
    if plan.hourly_pools and plan.week_end_unix_s is not None:
        day = datetime.fromtimestamp(plan.week_end_unix_s, UTC).date()
        yield Essential(f"Each week is like the one before {day}, and autoscalers remove idle nodes at once.")
