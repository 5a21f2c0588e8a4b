"""The summary of a cluster counts the capacity of its Ready nodes, and guesses none."""

import pytest

import gxsim
from gxsim.notebook.totals import totals_grid, totals_line
from tests.support import builders as b
from tests.support.answers import grid_rows

WEB = b.running(b.deployment("shop/web", cpu="1", memory="2Gi"), ["a"])


def test_a_node_that_is_not_ready_adds_no_capacity():
    for is_ready, title, cpu, share in ((True, "All nodes", "10", "10%"), (False, "Ready nodes", "2", "50%")):
        placed = gxsim.place(b.snapshot(b.node("a", cpu="2", ready=True), b.node("b", cpu="8", ready=is_ready), *WEB))
        grid = totals_grid(placed)
        row = grid_rows(grid)[0]
        assert (grid.title, row["Resource"], row["Allocatable"], row["Share"]) == (title, "CPU", cpu, share)
        assert f"{share} of CPU" in totals_line(placed)
        assert ("1 NotReady" in totals_line(placed)) != is_ready


@pytest.mark.slow
def test_nodes_of_unknown_size_have_no_totals():
    cluster = gxsim.cluster(b.live(b.resource("Node", "a")), b.node("b"), b.deployment("shop/web", 1))
    assert "size of the nodes is unknown" in repr(cluster)
    assert "Allocatable" not in cluster._repr_html_()
