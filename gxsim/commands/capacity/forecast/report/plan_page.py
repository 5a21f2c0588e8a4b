"""The parts of a plan's page that the terminal lacks: its totals, its tables by quarter and pool, its assumptions."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import UTC, date, datetime
from typing import Any

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.binpacking.kinds import FailureTolerance
from gxsim.commands.capacity.forecast.plan.spending import Spending, SpendingKind, list_pool_changes, list_spending
from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan
from gxsim.commands.capacity.forecast.report.bill import bill_grid, describe_period
from gxsim.commands.capacity.forecast.report.budget import name_range_ends
from gxsim.commands.capacity.forecast.report.plan import dated_plan_grid, plan_grid
from gxsim.commands.capacity.forecast.wording.months import describe_growth, format_month, in_month
from gxsim.loader.case import Case
from gxsim.loader.nodes.prices import format_money
from gxsim.report.common.answer import Answer
from gxsim.report.page.input_name import describe_snapshot_date, name_cluster
from gxsim.report.page.templating import Tile
from gxsim.report.text.grid import Grid, Heading, Tone, row
from gxsim.util.units import counted

QUARTERS, QUARTER_MONTHS = range(4), 3
SPENDING_TITLES = {
    SpendingKind.PURCHASES: "Purchases",
    SpendingKind.BILL: "Cost of all nodes",
    SpendingKind.ADDED_BILL: "Cost of new nodes",
}


def budget_context(plan: CapacityPlan, answer: Answer, case: Case, start: date | None) -> dict[str, Any]:
    """Return the variables of the template ``plan.html.j2``. The *answer* is that for *plan* and the input *case*."""
    steps, pools = dated_plan_grid(plan, start), pools_grid(plan, start)
    costs = [quarters_grid(spending, start) for spending in list_spending(plan)]
    if plan.hourly_pools:
        # With one pool and no orders, the table of the hourly bill has the same sums.
        is_repeated = len(pools.rows) == 1 and not plan.budget.orders
        costs = [bill_grid(plan, start)] if is_repeated else [*costs, bill_grid(plan, start)]
    subtitle = [describe_snapshot_date(case), counted(plan.nodes_today, "node")]
    if plan.week_end_unix_s is not None:
        subtitle.append(f"usage until {datetime.fromtimestamp(plan.week_end_unix_s, UTC).date()}")
    if start:
        subtitle.append(f"planned from {start}")
    return {
        "cluster": name_cluster(case),
        "subtitle": subtitle,
        "tiles": list(list_tiles(plan, start, is_uncertain=answer.verdict is Verdict.UNKNOWN)),
        "other_table": None if answer.table in (plan_grid(plan, start), *costs) else answer.table,
        # An hourly bill says more about an autoscaler than the steps of its peak do.
        "steps": steps if steps.rows and (plan.actions or not plan.hourly_pools) else None,
        "costs": costs,
        "pools": pools,
        "assumptions": list(list_assumptions(plan, start)),
    }


def list_tiles(plan: CapacityPlan, start: date | None, *, is_uncertain: bool = False) -> Iterator[Tile]:
    """Yield the totals of *plan*, each with its range, and then its nodes and its first order."""
    all_spending, budget = list_spending(plan), plan.budget
    for spending in all_spending:
        title, total = SPENDING_TITLES[spending.kind], format_money(spending.total, spending.currency)
        note = describe_growth(plan.timeline)
        if spending.kind is not SpendingKind.PURCHASES:
            title += f" {describe_period(plan, start)}"
            note += ", with autoscaled pools at their peak" if plan.peak_pools else ""
        elif budget.unpriced_pools:
            total = f"at least {total}"
        if is_uncertain:
            yield Tile(title, total, "Uncertain, for the reason below", "warn")
        else:
            yield Tile(title, total, note)
        if bounds := format_total_range(spending, plan):
            yield Tile("Range", bounds, "From {} to {}".format(*name_range_ends(plan)))
    if not all_spending and (budget.orders or plan.autoscaled_nodes):
        yield Tile("Cost", "unknown", "Add --purchase-price, or prices of nodes in one currency")
    if budget.orders or not plan.autoscaled_nodes:
        counts = [variant.budget.nodes for variant in (plan, *plan.range_plans)]
        note = f"Range: {min(counts)} to {max(counts)}" if min(counts) < max(counts) else ""
        yield Tile("Nodes to order", str(budget.nodes), note)
    else:
        peak = max(plan.count_nodes(month) for month in range(plan.months + 1))
        yield Tile("Nodes at the peak", str(peak), "Autoscalers add them, so none is ordered")
    if budget.orders:
        yield _build_first_order_tile(plan, start)


def format_total_range(spending: Spending, plan: CapacityPlan) -> str:
    """Format the totals at the ends of the range of rates. The text is empty without a range."""
    if not spending.range_ends:
        return ""
    low, high = spending.total_range
    is_open = any(end.months < plan.months for end in plan.range_plans)
    lowest, highest = format_money(low, "") if low else "0", format_money(high, spending.currency)
    if is_open:
        return f"{lowest} to over {highest}"
    return highest if low == high else f"{lowest} to {highest}"


def quarters_grid(spending: Spending, start: date | None) -> Grid:
    """Tabulate *spending* by calendar quarter, with a row for each year."""
    months = len(spending.by_month)
    if (
        spending.kind is SpendingKind.PURCHASES and months > 1
    ):  # What is needed at the horizon is bought just before it.
        *earlier, last, at_horizon = spending.by_month
        spending, months = replace(spending, by_month=(*earlier, last + at_horizon)), months - 1
    by_year = defaultdict[int, list[int]](list)
    offset = start.month - 1 if start else 0
    for month in range(months):
        by_year[(offset + month) // 12].append(month)
    rows = []
    if spending.before_start:
        rows.append(row("Earlier", *["–"] * len(QUARTERS), format_money(spending.before_start, spending.currency)))
        spending = replace(spending, by_month=(spending.by_month[0] - spending.before_start, *spending.by_month[1:]))
    for year, of_year in by_year.items():
        cells = [str(start.year + year) if start else f"Year {year + 1}"]
        for quarter in QUARTERS:
            in_quarter = [month for month in of_year if (offset + month) % 12 // QUARTER_MONTHS == quarter]
            cell = _format_sum(spending, in_quarter)
            if spending.kind is not SpendingKind.PURCHASES and 0 < len(in_quarter) < QUARTER_MONTHS:
                cell += f" ({counted(len(in_quarter), 'month')})"
            cells.append(cell)
        rows.append(row(*cells, _format_sum(spending, of_year)))
    titles = [*(f"Q{quarter + 1}" for quarter in QUARTERS), "Total"]
    columns = (Heading("Year"), *(Heading(text, numeric=True) for text in titles))
    return Grid(
        name="quarters", title=f"{SPENDING_TITLES[spending.kind]} by quarter", columns=columns, rows=tuple(rows)
    )


def pools_grid(plan: CapacityPlan, start: date | None) -> Grid:
    """Tabulate how each pool gets from today's nodes to those at the horizon. Columns of zeros are left out."""
    pools = list_pool_changes(plan)
    changes = {
        "Added": [pool.added for pool in pools],
        "Delivered": [pool.delivered for pool in pools],
        "Retired": [pool.retired for pool in pools],
    }
    counts = {"Today": [pool.today for pool in pools]}
    counts |= {title: values for title, values in changes.items() if any(values)}
    horizon = in_month(plan.months, start, end=plan.months)
    counts[f"{horizon[0].upper()}{horizon[1:]}"] = [pool.final for pool in pools]
    if any(pool.later for pool in pools):
        counts["Ordered for later"] = [pool.later for pool in pools]
    rows = [row(pool.name, *(str(values[index]) for values in counts.values())) for index, pool in enumerate(pools)]
    if len(pools) > 1:
        rows.append(row("All pools", *(str(sum(values)) for values in counts.values())))
    columns = (Heading("Pool"), *(Heading(title, numeric=True) for title in counts))
    return Grid(name="pools", title="Nodes", columns=columns, rows=tuple(rows))


def list_assumptions(plan: CapacityPlan, start: date | None) -> Iterator[str]:
    """Yield what the plan rests on, except for the caveats of its answer."""
    grown = "more load on the same workloads" if plan.timeline.is_load else "more workloads like today's"
    when = in_month(plan.months, start, end=plan.months)
    end = f"{round(plan.timeline.measure_demand(plan.months), 1):g} times today's {when}"
    yield f"Growth means {grown}. {describe_growth(plan.timeline)}, demand is {end}."
    if failure := describe_failure(plan.survive):
        yield f"The plan allows for the failure of {failure}."
    if plan.budget.orders and not any(step.order_by for step in plan.steps):
        yield "A step is dated when it is needed. For order dates, add --lead-time."
    if any(pool.is_autoscaled for pool in list_pool_changes(plan)):
        yield "An autoscaled pool keeps no spare node, because it adds one after a failure."
    kinds = {spending.kind for spending in list_spending(plan)}
    if SpendingKind.PURCHASES in kinds:
        yield "A purchase counts in the month of its order, at today's price."
    if SpendingKind.BILL in kinds:
        yield "Prices stay as they are today."
    if kinds == {SpendingKind.PURCHASES}:  # A bill has this caveat already.
        yield "The cost is that of the nodes, without storage and traffic."
    for note in plan.assumptions:
        if not note.first:
            yield f"{note.subject[:1].upper()}{note.subject[1:]}: {note.reason}."


def describe_failure(survive: FailureTolerance) -> str:
    """Name what may fail, such as "1 node or a zone". The text is empty if nothing may."""
    failures = [counted(survive.nodes, "node")] if survive.nodes else []
    return " or ".join([*failures, "a zone"] if survive.zone else failures)


def _build_first_order_tile(plan: CapacityPlan, start: date | None) -> Tile:
    first = min(plan.budget.orders, key=lambda step: (plan.find_order_day(step) or date.max, step.month))
    tone: Tone = "warn" if plan.is_urgent(first) else ""
    needed = in_month(first.month, start, zero="now", end=plan.months)
    if first.order_by is None:
        return Tile(
            "First node needed",
            format_month(first.month, start, end=plan.months) if start else needed,
            f"Pool {first.subject}",
            tone,
        )
    when = "now (late)" if plan.is_late(first) else f"by {first.order_by}"
    return Tile("First order", when, f"Needed {needed}", tone)


def _format_sum(spending: Spending, months: Sequence[int]) -> str:
    total = sum(spending.by_month[month] for month in months)
    return format_money(total, spending.currency) if total else "–"
