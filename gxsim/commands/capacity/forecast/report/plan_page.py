"""The parts of a plan's page that the terminal lacks: its totals, its tables by quarter and pool, its assumptions."""

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import date
from typing import Any

from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.capacity.forecast.plan.spending import Spending, SpendingKind, list_pool_changes, list_spending
from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan
from gxsim.commands.capacity.forecast.report.budget import (
    SPENDING_TITLES,
    bill_grid,
    describe_period,
    format_bill,
    format_purchases,
    name_rates,
)
from gxsim.commands.capacity.forecast.report.plan import format_order_day, plan_grid
from gxsim.commands.capacity.forecast.wording.times import Calendar, describe_growth
from gxsim.loader.case import Case
from gxsim.loader.nodes.prices import format_money
from gxsim.report.common.answer import Answer
from gxsim.report.page.input_name import describe_snapshot_date, name_cluster
from gxsim.report.page.templating import Tile
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.util.sentences import as_sentence, capitalise
from gxsim.util.units import counted

QUARTERS, QUARTER_MONTHS = range(4), 3


def budget_context(plan: CapacityPlan, answer: Answer, case: Case) -> dict[str, Any]:
    """Return the variables of the template ``plan.html.j2``. The *answer* is that for *plan* and the input *case*."""
    steps, pools = plan_grid(plan, len(plan.steps)), pools_grid(plan)
    costs = [quarters_grid(spending, plan.start) for spending in list_spending(plan)]
    if plan.hourly_pools:
        # With one pool and no orders, the table of the hourly bill has the same sums.
        is_repeated = len(pools.rows) == 1 and not plan.budget.orders
        costs = [bill_grid(plan)] if is_repeated else [*costs, bill_grid(plan)]
    return {
        "cluster": name_cluster(case),
        "subtitle": [describe_snapshot_date(case), counted(plan.nodes_today, "node")],
        "tiles": list(list_tiles(plan, is_uncertain=answer.verdict is Verdict.UNKNOWN)),
        # An hourly bill says more about an autoscaler than the steps of its peak do.
        "steps": steps if steps.rows and (plan.actions or not plan.hourly_pools) else None,
        "costs": [*costs, *filter(None, [answer.second_table])],
        "pools": pools,
        "assumptions": list(_list_assumptions(plan)),
    }


def list_tiles(plan: CapacityPlan, *, is_uncertain: bool = False) -> Iterator[Tile]:
    """Yield the totals of *plan*, each with its range, and then its nodes and its first order."""
    all_spending, budget = list_spending(plan), plan.budget
    for spending in all_spending:
        title, total = SPENDING_TITLES[spending.kind], format_purchases(plan)
        if spending.kind is not SpendingKind.PURCHASES:
            title, total = f"{title} {describe_period(plan)}", format_bill(spending, plan)
        if is_uncertain:
            yield Tile(title, total, "Uncertain, for the reason below", "warn")
        else:
            yield Tile(title, total, describe_growth(plan.timeline))
        if bounds := format_total_range(spending, plan):
            low, _, high = name_rates(plan)
            yield Tile("Range", bounds, f"Growth from {low} to {high}")
    if not all_spending and (budget.orders or plan.autoscaled_nodes):
        yield Tile("Cost", "unknown", "The nodes have no price")
    by_autoscalers = "Autoscalers add others" if plan.autoscaled_nodes else ""
    yield Tile("Nodes to order", str(budget.nodes), by_autoscalers)
    if budget.orders:
        first = min(budget.orders, key=plan.find_due)
        when = Calendar.of(plan).format_period(first.month, first.month)
        title, day = ("First order by", format_order_day(plan, first)) if first.order_by else ("First node", when)
        yield Tile(title, day, f"Pool {first.subject}", "warn" if plan.is_urgent(first) else "")


def format_total_range(spending: Spending, plan: CapacityPlan) -> str:
    """Format the totals at the ends of the range of rates. The text is empty without a range."""
    if not spending.range_ends:
        return ""
    totals = [spending.total, *map(math.fsum, spending.range_ends)]
    low, high = min(totals), max(totals)
    is_open = any(end.months < plan.months for end in plan.range_plans)
    lowest, highest = format_money(low, "") if low else "0", format_money(high, spending.currency)
    if is_open:
        return f"{lowest} to over {highest}"
    return highest if low == high else f"{lowest} to {highest}"


def quarters_grid(spending: Spending, start: date | None) -> Grid:
    """Tabulate *spending* by calendar quarter, with a row for each year."""
    months = len(spending.by_month)
    if spending.kind is SpendingKind.PURCHASES and months > 1:  # What the horizon needs is bought just before it.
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


def pools_grid(plan: CapacityPlan) -> Grid:
    """Tabulate how each pool gets from today's nodes to those at the horizon. Columns of zeros are left out."""
    pools = list_pool_changes(plan)
    changes = {
        "Added": [pool.added for pool in pools],
        "Delivered": [pool.delivered for pool in pools],
        "Retired": [pool.retired for pool in pools],
    }
    counts = {"Today": [pool.today for pool in pools]}
    counts |= {title: values for title, values in changes.items() if any(values)}
    counts[capitalise(Calendar.of(plan).at(plan.months))] = [pool.final for pool in pools]
    if any(pool.later for pool in pools):
        counts["Ordered for later"] = [pool.later for pool in pools]
    rows = [row(pool.name, *(str(values[index]) for values in counts.values())) for index, pool in enumerate(pools)]
    if len(pools) > 1:
        rows.append(row("All pools", *(str(sum(values)) for values in counts.values())))
    columns = (Heading("Pool"), *(Heading(title, numeric=True) for title in counts))
    return Grid(name="pools", title="Nodes", columns=columns, rows=tuple(rows))


def _list_assumptions(plan: CapacityPlan) -> Iterator[str]:
    """Yield what the plan rests on, except for the caveats of its answer."""
    grown = "more load on the same workloads" if plan.timeline.is_load else "more workloads like today's"
    factor = round(plan.timeline.measure_demand(plan.months), 1)
    yield f"Growth means {grown}. Demand is {factor:g} times today's {Calendar.of(plan).at(plan.months)}."
    if plan.budget.orders and not any(step.order_by for step in plan.steps):
        yield "A node is dated when it is needed. To allow for its delivery, add --lead-time 12w."
    if any(pool.is_autoscaled for pool in list_pool_changes(plan)):
        yield "An autoscaled pool keeps no spare node, because it adds one after a failure."
    if list_spending(plan):
        yield "The cost is that of the nodes at today's prices. A purchase counts in the month of its order."
    for note in plan.assumptions:
        if not note.first:
            yield as_sentence(f"{note.subject}: {note.reason}")


def _format_sum(spending: Spending, months: Sequence[int]) -> str:
    total = sum(spending.by_month[month] for month in months)
    return format_money(total, spending.currency) if total else "–"
