"""The rows that the tables and the chart of ``headroom`` show for the same counts."""

import pytest

from gxsim.analysis.capacity.copies.free_capacity import SEARCH_LIMIT
from gxsim.commands.capacity.headroom.report.bars import build_copy_rows, build_load_rows
from gxsim.commands.capacity.headroom.report.headroom import (
    free_capacity_grid,
    nodes_grid,
    shapes_grid,
    situations_grid,
)
from gxsim.commands.capacity.headroom.result import FREE_ON_NODES, FreeCapacityRow
from gxsim.commands.capacity.headroom.shapes import SHAPES, SMALLEST, ExtraNodeRow
from tests.support.answers import grid_rows
from tests.support.cases.headroom import CONTROL_PLANE_DOWN, WEBHOOK_DOWN, build_result, fit, fits, limit_row, load

GI = 2**30


def texts(grid):
    return [[cell.text for cell in cells] for cells in grid.rows]


def with_nodes(*, candidates="ab", limits_milli=0, usage_milli=None, disk_bytes=0):
    """Build a result with the small node a and the large node b."""
    nodes = [
        FreeCapacityRow("a", 1000, GI, limits_milli, GI, usage_milli, GI, disk_bytes, 9, 1, "", 4000, 8 * GI),
        FreeCapacityRow("b", 3000, 2 * GI, 0, GI, None, None, None, 9, 3, "", 8000, 8 * GI),
    ]
    violations = {"a": (), "b": ()}
    return build_result(nodes=FREE_ON_NODES.build(nodes), violations=violations, candidate_nodes=frozenset(candidates))


@pytest.mark.parametrize(
    ("rows", "node_down"),
    [
        (fits(binds="CPU", pending=2), [["3", "2", "CPU", "a"]]),
        (fits(binds=SEARCH_LIMIT), [["≥ 3", "0", SEARCH_LIMIT, "a"]]),
        (fits(5, 0, **WEBHOOK_DOWN), [["3", "0", "–", "–"], ["0", "–", "webhook down", "a"]]),
        (fits(5, 0, losses_of_control_plane=1), [["0", "–", "control plane down", "a"]]),
        (fits() + fits(None, None, "usage") + fits(counting="volumes"), [["3", "0", "–", "a"]]),
        (fits() + fits(4, None, "quota"), [["3", "–", "0", "–", "a"]]),
        ([*fits(), fit("now", 4, "usage"), fit("n-1", None, "usage")], [["3", "unknown", "0", "–", "a"]]),
    ],
)
def test_the_situations_with_a_node_down(rows, node_down):
    assert [cells[1:] for cells in texts(situations_grid(build_result(rows)))[1:]] == node_down


@pytest.mark.parametrize(
    ("candidates", "rows"),
    [
        ("ab", [["b", "3", "2Gi", "3", "–"], ["a", "1", "1Gi", "1", "–"]]),
        ("a", [["a", "1", "1Gi", "1", "–"]]),
        ("", [["b", "–", "–", "3", "–"], ["a", "–", "–", "1", "–"]]),
    ],
)
def test_free_capacity_counts_only_on_nodes_that_the_pod_may_use(candidates, rows):
    assert texts(free_capacity_grid(with_nodes(candidates=candidates))) == rows


@pytest.mark.parametrize(
    ("fields", "column", "text"),
    [
        ({}, "Free by requests", "1 CPU, 1Gi"),
        ({}, "Free by usage", "unknown"),
        ({"candidates": "b"}, "Free by limits", "–"),
        ({"candidates": "b", "limits_milli": -1000}, "Free by limits", "-1 CPU, 1Gi"),
        ({"disk_bytes": -1}, "Free disk", "unknown"),
        ({"disk_bytes": GI}, "Free disk", "1Gi"),
    ],
)
def test_the_free_amounts_of_a_node(fields, column, text):
    grid = nodes_grid(with_nodes(**fields))
    assert (grid_rows(grid)[0][column], "local PVs" in grid.legend) == (text, fields == {"disk_bytes": -1})


@pytest.mark.parametrize(
    ("fields", "further_cells"),
    [
        ({}, ["+2"]),
        ({"more": 0, "nodes_for_one": 2}, ["none", "2"]),
        ({"extended": "gpu=1"}, ["+2", "gpu=1"]),
        ({"machine_type": "m5.large", "cost_per_month": 70.0}, ["+2", "m5.large", "70.00 USD"]),
    ],
)
def test_shapes_have_optional_columns_only_where_one_needs_them(fields, further_cells):
    amounts = {"cpu_milli": 4000, "memory_bytes": GI, "disk_bytes": None, "pods": 9, "extended": "", "more": 2}
    plain = amounts | {"machine_type": "", "cost_per_month": None, "currency": "USD", "nodes_for_one": 1}
    shapes = [
        ExtraNodeRow(like=like, blocked="", blocked_by="", **plain | changed)
        for like, changed in ((SMALLEST, {"more": 0}), ("a", fields), ("b", {}))
    ]
    first, _ = texts(shapes_grid(build_result(shapes=SHAPES.build(shapes))))
    assert (first[0], first[4:]) == ("a", further_cells)


@pytest.mark.parametrize(
    ("rows", "node_down"),
    [
        (fits(binds="CPU"), [("1 node down", "3 (worst failure: a), limited by CPU")]),
        (fits(binds=SEARCH_LIMIT), [("1 node down", "at least 3 (worst failure: a)")]),
        (fits(losses_asked=2, losses=3), [("1 node down", "3 (worst failure of the 2 largest: a)")]),
        ([fit("now", 5), fit("n-1", 3, worst_loss="any")], [("1 node down", "3 (any failure)")]),
        ([fit("now", 5), fit("n-1", None)], [("1 node down", "unknown")]),
        (fits(5, 0, losses_of_webhooks=1), [("1 node down", "0 if a fails: a webhook is down")]),
        (
            fits(5, 0, **CONTROL_PLANE_DOWN) + fits(None, None, "usage"),
            [("1 node down", "3"), ("1 node down, worst case", "0 if a fails: the control plane is down")],
        ),
    ],
)
def test_the_bars_with_a_node_down(rows, node_down):
    assert [(row.label, row.text) for row in build_copy_rows(build_result(rows))] == [
        ("no node fails", "5"),
        *node_down,
    ]


def test_each_measure_has_a_bar_but_a_fatal_failure_has_only_one():
    rows = fits(5, 0, **WEBHOOK_DOWN) + fits(4, 0, "usage", **WEBHOOK_DOWN)
    labels = [row.label.partition(", ")[2] for row in build_copy_rows(build_result(rows))]
    assert labels == ["by requests", "by usage", "by requests", "by usage", "worst case"]


@pytest.mark.parametrize(
    ("factors", "text", "end", "is_open"),
    [
        ((2.0, 1.5), "full at 2x; 1.5x with a node down", 2.0, False),
        ((8.0, 8.0), "full at 8x", 8.0, False),
        ((9.0, 9.0), "full at 9x", 8.0, True),
    ],
)
def test_the_bars_of_a_limit_end_at_four_times_the_first(factors, text, end, is_open):
    [row] = build_load_rows(load(2.0, rows=[limit_row(*factors)]))
    assert (row.text, row.bars[0].end, row.bars[0][-1], row.bars[2][-1]) == (f"50% used, {text}", end, is_open, False)
