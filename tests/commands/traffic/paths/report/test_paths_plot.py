"""The chart of ``paths``: which panels it has, and what their titles say."""

import pytest
from matplotlib.figure import Figure

import gxsim
from gxsim.commands.traffic.paths import simulate
from gxsim.report.text.formatting import latency
from tests.support.figures import assert_fits, plotted_bars, plotted_lines
from tests.support.paths import ROOT

SHOP, MODEL = (ROOT / "docs" / "example" / name for name in ("shop.yaml", "model.yaml"))

pytestmark = pytest.mark.slow


def document(kind, **spec):
    return {"apiVersion": "gxsim/v1alpha1", "kind": kind, "metadata": {"name": "test"}, "spec": spec}


@pytest.fixture(autouse=True)
def short_sweeps(monkeypatch):
    monkeypatch.setattr("gxsim.traffic.run.REQUESTS_PER_LEVEL", 300)


@pytest.fixture(scope="module")
def healthy():
    documents = document("Scenario", horizon="5m"), document("Suite", expect=["p99(all) < 300ms"])
    return gxsim.cluster(SHOP, MODEL, *documents).paths(advise=False).answer


def test_latency_against_load_leads_with_the_current_load_and_the_objective(healthy):
    figure = healthy.plot()
    lines, saturation_rate = plotted_lines(figure), healthy.bottleneck.saturation_rate
    title = " ".join(figure.texts[0].get_text().split())
    assert title.startswith(f"p99 is {latency(healthy.totals[0].p99_s)} at the current load of 50/s")
    assert f"shop/postgres saturates at {saturation_rate:.0f}/s" in title
    assert figure.axes[0].get_xlabel() == "requests per second"
    assert lines["current load, 50/s"].get_xdata()[0] == pytest.approx(50)
    assert lines["objective p99(all) < 300ms"].get_ydata()[0] == 300
    assert "p99" not in lines  # the short sweep has none, so the legend must not name it
    assert "load_latency" not in healthy.tables
    assert_fits(figure)


def test_steps_are_named_and_weighted_by_their_share_of_requests(healthy):
    _load, steps = healthy.plot().axes
    assert [label.get_text() for label in steps.get_yticklabels()] == ["shop/web", "shop/postgres", "shop/cart"]
    processing_ms = [end - start for _, start, end in plotted_bars(steps)["processing"]]
    assert processing_ms == pytest.approx([20, 8, 0.2 * 10], rel=0.1)
    assert steps.get_title("left").startswith("shop/web takes")


def test_given_axes_get_the_load_curve(healthy):
    ax = Figure().subplots()
    assert healthy.plot(ax=ax).axes == [ax]
    assert "p50" in plotted_lines(ax.figure)


def test_a_run_with_failed_requests_shows_them_and_sweeps_no_load(monkeypatch):
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["worker-2"]}, "at": "1m"}
    reply = gxsim.cluster(SHOP, MODEL, document("Scenario", horizon="3m", faults=[fault])).paths(advise=False)
    monkeypatch.setattr(simulate, "sweep_paths", None)
    figure = reply.plot()
    assert figure.texts[0].get_text().startswith("OUTAGE")
    assert [ax.get_title("left") for ax in figure.axes] == ["At worst, 100% of requests fail."]
    minutes, failed_percent = plotted_lines(figure)["customers"].get_data()
    assert {share for minute, share in zip(minutes, failed_percent, strict=True) if minute < 0.9} == {0}
