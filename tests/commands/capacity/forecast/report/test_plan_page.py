"""The totals, tables and charts on the page of a plan."""

from dataclasses import replace
from datetime import date
from fractions import Fraction
from functools import partial

import pytest

from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.commands.capacity.forecast.plan.spending import list_pool_changes, list_spending
from gxsim.commands.capacity.forecast.plan.steps import (
    CapacityPlan,
    Cause,
    CauseKind,
    PlanStep,
    PodGap,
    PoolMonth,
    StepKind,
)
from gxsim.commands.capacity.forecast.question import parse_plan_question
from gxsim.commands.capacity.forecast.report.plan import plan_grid
from gxsim.commands.capacity.forecast.report.plan_page import list_tiles, pools_grid, quarters_grid
from gxsim.commands.capacity.forecast.report.plan_plot import draw_plan, draw_pools, list_changing_spending
from gxsim.model.k8s.node_pool import NODE_COUNT
from gxsim.report.charts.canvas import draw_chart
from gxsim.util.units import Quantity
from tests.support.figures import assert_fits, figure_texts, plotted_lines

GIB, START = 2**30, date(2027, 1, 1)


def pool_month(month, pool, nodes, requested_gib):
    """Each node has 4 CPU and 16Gi, and costs 100 a month."""
    return PoolMonth(
        month=month,
        pool=pool,
        nodes=nodes,
        requested_cpu_milli=1000,
        allocatable_cpu_milli=4000 * nodes,
        surviving_cpu_milli=4000 * (nodes - 1),
        requested_memory_bytes=requested_gib * GIB,
        allocatable_memory_bytes=16 * GIB * nodes,
        surviving_memory_bytes=16 * GIB * (nodes - 1),
        cost_per_month=100.0 * nodes,
    )


@pytest.fixture
def plan():
    """One year, in which the pool workers gets its third node in month 4 and the pool db does not change."""
    cause, one_node = (
        Cause(kind=CauseKind.RESOURCE, name="memory", resource="memory"),
        {NODE_COUNT: Quantity(Fraction(1))},
    )
    workers = [pool_month(month, "workers", 2 if month < 4 else 3, 13 + month) for month in range(13)]
    return CapacityPlan(
        timeline=parse_plan_question(["100%/year"]).timeline,
        months=12,
        steps=(PlanStep(kind=StepKind.NODES, month=4, subject="workers", cause=cause, amounts=one_node),),
        pool_months=(*(pool_month(month, "db", 1, 8) for month in range(13)), *workers),
        survive=FailureTolerance(nodes=1),
        nodes_today=3,
        cost_today=300.0,
        currency="USD",
        start=START,
    )


def order(step, month, nodes, order_by):
    amounts = {NODE_COUNT: Quantity(Fraction(nodes))}
    return replace(step, month=month, amounts=amounts, order_by=order_by, purchase_cost=9000.0 * nodes)


@pytest.fixture
def owned(plan):
    """The node is bought, and two more are ordered for month 14. The low rate needs none, and the high rate four."""
    [step] = plan.steps
    first, later = order(step, 4, 1, date(2027, 2, 6)), order(step, 14, 2, date(2027, 12, 8))
    bought = replace(plan, cost_today=None, purchase_currency="EUR")
    faster = tuple(
        replace(entry, requested_memory_bytes=entry.requested_memory_bytes + entry.month * GIB)
        for entry in plan.pool_months
    )
    high = replace(bought, steps=(order(step, 4, 4, date(2027, 2, 6)),), pool_months=faster)
    return replace(bought, steps=(first, later), range_plans=(replace(bought, steps=()), high))


def read_rows(grid):
    return [[cell.text.removesuffix(" EUR").replace(" USD", "") for cell in cells] for cells in grid.rows]


def read_tiles(plan, **options):
    return {tile.title: tile.value for tile in list_tiles(plan, **options)}


def with_cause(plan, **fields):
    return replace(plan, steps=(replace(plan.steps[0], cause=replace(plan.steps[0].cause, **fields)),))


def test_the_steps_are_in_the_order_in_which_somebody_must_act(owned):
    first, later = owned.steps
    quota = replace(first, kind=StepKind.QUOTA, month=2, subject="shop/team", order_by=None, purchase_cost=None)
    slow = replace(later, month=9, subject="db", order_by=date(2027, 1, 20))
    grid = plan_grid(replace(owned, steps=(quota, first, slow, later)))
    assert [cells[0] for cells in read_rows(grid)] == ["2027-01-20", "2027-02-06", "–", "2027-12-08"]


def test_quarters_follow_the_calendar(plan):
    [bill] = list_spending(plan)
    assert read_rows(quarters_grid(bill, date(2027, 2, 10))) == [
        ["2027", "600 (2 months)", "1,000", "1,200", "1,200", "4,000"],
        ["2028", "400 (1 month)", "–", "–", "–", "400"],
    ]


def test_a_purchase_counts_in_the_quarter_of_its_order(owned):
    [purchases] = list_spending(owned)
    assert read_rows(quarters_grid(purchases, START)) == [["2027", "9,000", "–", "–", "18,000", "27,000"]]


def test_orders_before_the_start_have_their_own_row(owned):
    early = replace(owned, today=date(2026, 3, 1), steps=(order(owned.steps[0], -2, 1, date(2026, 8, 9)),))
    [purchases] = list_spending(early)
    assert [cells[-1] for cells in read_rows(quarters_grid(purchases, START))] == ["9,000", "–"]


def test_the_page_leads_with_the_total_and_its_range(owned):
    assert list(read_tiles(owned).values()) == ["27,000 EUR", "0 to 36,000 EUR", "3", "2027-02-06"]


def test_a_range_that_is_cut_short_has_no_upper_end(owned):
    low, high = owned.range_plans
    cut_short = replace(owned, range_plans=(low, replace(high, months=6, is_cut_short=True)))
    assert read_tiles(cut_short)["Range"] == "0 to over 36,000 EUR"


def test_an_uncertain_total_is_marked(plan):
    assert [next(list_tiles(plan, is_uncertain=flag)).tone for flag in (False, True)] == ["", "warn"]


def test_without_prices_the_cost_is_unknown_and_has_no_chart(plan):
    unpriced = replace(plan, cost_today=None)
    assert read_tiles(unpriced)["Cost"] == "unknown"
    assert list_changing_spending(unpriced) == []


def test_new_nodes_have_a_cost_even_if_the_owned_ones_have_none(plan):
    step = replace(plan.steps[0], monthly_cost=365.0, currency="EUR")
    [bill] = list_spending(replace(plan, cost_today=None, steps=(step,)))
    assert (bill.total, bill.currency) == (8 * 365, "EUR")


def test_the_nodes_of_the_pools_add_up(owned):
    assert read_rows(pools_grid(owned)) == [
        ["workers", "2", "1", "3", "2"],
        ["db", "1", "0", "1", "0"],
        ["All pools", "3", "1", "4", "2"],
    ]


def test_a_pool_knows_if_a_rule_forces_some_of_its_nodes(plan):
    rule = replace(plan.steps[0], month=8, cause=Cause(kind=CauseKind.RULE, name="InterPodAffinity"))
    pools = [list_pool_changes(variant)[0] for variant in (plan, plan.with_steps([rule]))]
    assert [(pool.resource, pool.has_other_causes) for pool in pools] == [("memory", False), ("memory", True)]


@pytest.mark.slow
def test_the_chart_has_the_bill_and_the_pool_that_grows(plan):
    figure = draw_chart(partial(draw_plan, plan))
    lines, (_, pool) = plotted_lines(figure), figure.axes
    assert list(lines["monthly bill"].get_ydata()[3:5]) == [300, 400]
    assert list(lines["demand"].get_ydata()[:13]) == list(range(13, 26))
    assert list(lines["planned capacity"].get_ydata()[3:5]) == [32, 48]
    assert list(lines["with 1 node down"].get_ydata()[3:5]) == [16, 32]
    assert "from 2 to 3 nodes" in pool.get_title("left")
    assert "pool db (no change). All pools together go from 3 to 4 nodes" in " ".join(figure_texts(figure))


@pytest.mark.slow
@pytest.mark.parametrize(("free_gib", "lack"), [(5, "no node has more than 5Gi"), (6, "no eligible node")])
def test_the_chart_names_the_pod_that_forces_a_purchase(plan, free_gib, lack):
    forced = with_cause(plan, workload="shop/db", gap=PodGap(6 * GIB, free_gib * GIB))
    figure = draw_chart(partial(draw_pools, forced))
    assert plotted_lines(figure)["limit reached"].get_xydata().tolist() == [[4, 17]]
    assert "shop/db does not fit" in figure_texts(figure)
    assert f"In May 2027, a pod of shop/db needs 6Gi, but {lack}" in " ".join(figure_texts(figure))
    assert "2028" not in " ".join(figure_texts(figure))


@pytest.mark.slow
@pytest.mark.parametrize(("resource", "axis"), [("cpu", "CPU (cores)"), ("nvidia.com/gpu", "nodes")])
def test_a_pool_shows_what_forces_its_purchase_although_memory_is_fuller(plan, resource, axis):
    [pool] = draw_chart(partial(draw_pools, with_cause(plan, name=resource, resource=resource))).axes
    assert pool.get_ylabel() == axis


@pytest.mark.slow
def test_the_range_is_a_band_around_money_and_demand(owned):
    money, pool = draw_chart(partial(draw_plan, owned)).axes[:2]
    assert [ax.collections[0].get_paths()[0].get_extents().ymax for ax in (money, pool)] == [36_000, 37]


@pytest.mark.slow
@pytest.mark.parametrize("size", ["notebook", "slide"])
def test_many_pools_fit(plan, size):
    names = [f"gke-production-europe-west4-general-purpose-{number}" for number in range(9)]
    crowded = replace(
        plan,
        steps=tuple(replace(plan.steps[0], subject=name) for name in names),
        pool_months=tuple(pool_month(month, name, 3 + (month > 3), 13) for name in names for month in range(13)),
    )
    assert_fits(draw_chart(partial(draw_plan, crowded), size=size))
