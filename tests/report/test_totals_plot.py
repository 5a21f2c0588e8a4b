"""What the chart of totals writes beside its bars, and what it says that its shares refer to."""

import pytest

import gxsim
from gxsim.report.capacity.totals_plot import draw_totals
from gxsim.report.charts.canvas import Canvas
from tests.support import builders as b


@pytest.fixture(scope="module")
def change():
    nodes = [b.node("a", cpu="2", zone="east"), b.node("b", cpu="8", zone="west")]
    return gxsim.cluster(*nodes, b.deployment("shop/web", 2, cpu="1")).lose("a", advise=False)


@pytest.mark.parametrize(
    ("by", "notes"), [("zone", []), ("namespace", []), ("zone,namespace", ["Shares are of the whole zone."])]
)
def test_only_the_parts_of_a_group_of_nodes_get_a_note(change, by, notes):
    canvas = Canvas("Totals", "notebook", None)
    draw_totals(change.capacity(by).answer, canvas)
    assert canvas.notes == notes


def test_each_bar_says_its_share_of_the_group_and_a_group_without_nodes_its_amount():
    nodes = [b.node("a", cpu="2", zone="east"), b.node("b", cpu="8", zone="west"), b.node("c", cpu="2", zone="west")]
    cluster = gxsim.cluster(*nodes, *b.running(b.deployment("shop/web", cpu="1"), "ab"))

    def draw_cpu(by):
        canvas = Canvas("Totals", "notebook", None)
        draw_totals(cluster.capacity(by).answer, canvas)
        ax = canvas.figure.axes[0]
        return {label.get_text(): text.get_text() for label, text in zip(ax.get_yticklabels(), ax.texts, strict=True)}

    assert draw_cpu("zone") == {"east (1 node)": "50% of 2", "west (2 nodes)": "10% of 10"}
    assert draw_cpu("node") == {"a": "50% of 2", "b": "12% of 8", "c": "0% of 2"}
    assert draw_cpu("namespace")["shop"] == "2"
