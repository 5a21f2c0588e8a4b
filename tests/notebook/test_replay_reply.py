"""Replays in a notebook: comparing and plotting them."""

import pandas
import pytest

import gxsim
from gxsim.errors import ScenarioError
from tests.support.figures import assert_fits, plotted_lines
from tests.support.replays import node_group_cluster, square_wave, write_input


@pytest.mark.slow
def test_compare_gives_the_cost_of_a_higher_minimum(tmp_path):
    cluster = gxsim.cluster(write_input(tmp_path, node_group_cluster(), square_wave()))
    frame = cluster.replay().compare(four=cluster.set("hpa/web:spec.minReplicas=4").replay())
    assert frame.node_hours.to_dict() == pytest.approx({"baseline": 52.5, "four": 96}, abs=0.1)
    assert frame.cost_change["four"] == pytest.approx(43.5 * 0.192, abs=0.02)


def test_compare_rejects_another_period(tmp_path):
    inputs = (write_input(tmp_path, node_group_cluster(), square_wave(hours=hours)) for hours in (1, 2))
    short, long = (gxsim.cluster(paths).replay() for paths in inputs)
    with pytest.raises(ScenarioError, match="another period"):
        short.compare(long)


@pytest.mark.slow
def test_the_plotted_lines_are_the_history(tmp_path):
    reply = gxsim.cluster(write_input(tmp_path, node_group_cluster(), square_wave())).replay()
    figure, history = reply.plot(), reply.history
    lines = plotted_lines(figure)
    assert [ax.get_ylabel().split()[0] for ax in figure.axes] == ["CPU", "Replicas", "Nodes", "Pods", "Cost"]
    assert history.nodes.nunique() > 1
    assert list(lines["nodes"].get_ydata()) == history.nodes.tolist()
    assert (lines["nodes"].get_xdata() == pandas.to_datetime(history.time)).all()
    assert {lines[label].axes for label in ("usage", "requests", "capacity")} == {figure.axes[0]}
    assert list(lines["capacity"].get_ydata()) == (4 * history.nodes).tolist()
    assert (lines["requests"].get_ydata() / history.replicas).median() == 3
    assert_fits(figure)
