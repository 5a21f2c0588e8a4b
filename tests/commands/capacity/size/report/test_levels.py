"""How the table and the charts of ``size`` show levels of resilience and idle capacity."""

import math
from types import SimpleNamespace

import pytest

from gxsim.analysis.capacity.sizing.limit import LOSS, RESERVE, RESOURCE, STAYING, SizeLimit
from gxsim.analysis.capacity.sizing.mix_table import ResilienceRow
from gxsim.analysis.capacity.sizing.surplus_tables import IDLE_PARTS, IdlePartRow
from gxsim.commands.capacity.size.report import size_plot
from gxsim.commands.capacity.size.report.grids import (
    IdleUnit,
    describe_plan,
    explain_unreachable,
    format_cost_change,
    limit_label,
    resilience_grid,
)
from gxsim.commands.capacity.size.report.size_plot import EXISTING, NEW, REMOVABLE
from gxsim.commands.capacity.size.resilience_table import RESILIENCE
from tests.support.cases.sizings import NODE, adding, build_sizing, lose_largest_node, mix, not_fitting, removing


def level(survive, nodes, added, *, price=None, currency="USD"):
    costs = (None, None) if price is None else (price * nodes, price * added)
    return ResilienceRow(survive, nodes, costs[0], added, costs[1], currency, mix="2 large")


def with_levels(*rows, fields=None, **more):
    levels = {row.survive: build_sizing(fields or removing()) for row in rows}
    return build_sizing(removing() | {"resilience": RESILIENCE.build(rows), "levels": levels, **more})


def idle(*parts):
    return IDLE_PARTS.build(
        IdlePartRow(pool, part, None, 10 * nodes, nodes, *cost, "") for pool, part, nodes, *cost in parts
    )


@pytest.fixture
def draw(monkeypatch):
    """Return a function that gives the title, notes, rows, unit and labels of the bar chart of a result."""

    def draw_bar_chart(canvas, rows, unit):
        canvas.rows, canvas.unit = rows, unit
        return SimpleNamespace(annotate=lambda text, *_, **__: canvas.labels.append(text))

    def draw_sizing(result):
        canvas = SimpleNamespace(title="", notes=[], labels=[], max_rows=9)
        size_plot.draw_sizing(result, canvas)
        return canvas

    monkeypatch.setattr(size_plot, "draw_bar_chart", draw_bar_chart)
    return draw_sizing


@pytest.mark.parametrize(
    ("row", "present", "bars", "has_cost_change"),
    [
        (level("node", 5, 2), 3, [(0, 3, EXISTING), (3, 5, NEW)], False),
        (level("node", 3, 0), 3, [(0, 3, EXISTING)], False),
        (level("node", 2, -1), 3, [(0, 2, EXISTING), (2, 3, REMOVABLE)], False),
        (level("node", 5, 2, price=10.0), 3, [(0, 30, EXISTING), (30, 50, NEW)], True),
        (level("node", 2, 2, price=10.0), 0, [(0, 20, NEW)], False),
        (ResilienceRow("zone"), 3, [], False),
    ],
)
def test_a_bar_splits_a_level_into_existing_new_and_removable_nodes(draw, row, present, bars, has_cost_change):
    [drawn] = draw(with_levels(row, present=present)).rows
    assert ([bar[:3] for bar in drawn.bars], drawn.text.endswith("a month")) == (bars, has_cost_change)


@pytest.mark.parametrize(
    ("second", "unit", "title"),
    [
        (level("node", 4, 1, price=10.0), "USD a month", "1 node down costs 40 USD a month, against 30 USD"),
        (level("node", 3, 0, price=10.0), "USD a month", "1 node down costs 30 USD a month, as much as"),
        (level("node", 2, -1, price=10.0), "USD a month", "no failure costs 30 USD a month."),
        (level("node", 4, 1), "nodes", "1 node down takes 4 nodes, against 3 nodes"),
        (level("node", 4, 1, price=10.0, currency="EUR"), "nodes", "1 node down takes 4 nodes"),
    ],
)
def test_the_chart_compares_the_dearest_level_by_price_if_it_can(draw, second, unit, title):
    chart = draw(with_levels(level("none", 3, 0, price=10.0), second))
    assert chart.unit == unit
    assert title in chart.title.replace(".00", "")


@pytest.mark.parametrize(("fields", "has_note"), [(removing(), True), (adding(mix(1)), False)])
def test_the_chart_says_that_removals_keep_a_spare(draw, fields, has_note):
    assert (size_plot.KEEPS_N_MINUS_1 in draw(with_levels(level("none", 3, 0), fields=fields)).notes) is has_note


def test_the_idlest_pool_comes_first_and_only_long_bars_have_labels(draw):
    parts = [("db", "stranded", 0.1, None, ""), ("web", "removable", 1.0, None, ""), ("web", "failover", 2.0, None, "")]
    chart = draw(build_sizing(removing() | {"idle": idle(*parts, ("web", "pinned", 0.0, None, ""))}))
    bars = [(row.label, [bar[:2] for bar in row.bars]) for row in chart.rows]
    assert (bars, chart.labels) == ([("web", [(0, 1), (1, 3)]), ("db", [(0, 0.1)])], ["1.0", "2.0"])
    assert chart.title == "Idle capacity is worth 3.1 nodes, of which 1.0 can go now."


@pytest.mark.parametrize(
    ("second", "unit", "total"),
    [
        ((2.0, "USD"), (True, "USD"), "10"),
        ((1.5, "USD"), (True, "USD"), "9.5"),
        ((2.0, "EUR"), (False, ""), "12.0"),
        ((None, "USD"), (False, ""), "12.0"),
    ],
)
def test_idle_capacity_is_money_only_if_all_pools_have_a_price_in_one_currency(second, unit, total):
    table = idle(("web", "failover", 4.0, 8.0, "USD"), ("db", "failover", 8.0, *second))
    found = IdleUnit.of(table)
    assert (found, found.format(found.sum(table.records()))) == (unit, total)


@pytest.mark.parametrize(("change", "start"), [(None, "unknown"), (0.0, "none"), (5.0, "+5"), (-5.0, "-5")])
def test_a_change_in_cost_has_a_sign(change, start):
    assert format_cost_change(ResilienceRow("node", cost_added_per_month=change)).startswith(start)


@pytest.mark.parametrize(
    ("fields", "added", "plan"),
    [
        (adding(mix(2)), 2, "add 2 large"),
        (adding(mix(2)) | {"survive": NODE, "is_loss_asked": True}, 2, "add 2 large"),
        (removing() | {"is_loss_asked": True}, 0, "keep the nodes"),
        (removing("c"), -1, "remove c (keeps a spare node)"),
    ],
)
def test_the_plan_of_a_level(fields, added, plan):
    row = level("node", 3 + added, added)
    result = with_levels(row, fields=fields)
    assert describe_plan(result, row) == resilience_grid(result, result.resilience).rows[0][-1].text == plan


@pytest.mark.parametrize(
    ("fields", "start"),
    [
        (not_fitting(), "no zones"),
        (not_fitting(lose_largest_node), "no plan found: "),
        (not_fitting(lose_largest_node) | {"bound": math.inf}, "impossible: "),
        (not_fitting(lose_largest_node, is_at_max=True), "no plan found within max: "),
    ],
)
def test_a_level_is_impossible_only_with_a_proof(fields, start):
    row = ResilienceRow("zone", why_not="no zones")
    assert explain_unreachable(with_levels(row, fields=fields), row).startswith(start)


@pytest.mark.parametrize(
    ("kind", "word"), [(RESOURCE, "CPU"), (RESERVE, "reserve"), (LOSS, "spare"), (STAYING, "pinned")]
)
def test_each_limit_has_a_label(kind, word):
    assert word in limit_label(SizeLimit(kind, "cpu"))
