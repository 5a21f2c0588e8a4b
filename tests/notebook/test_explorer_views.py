"""The views of the explorer agree with their commands, and never show an outage as spare capacity."""

import html
import json
import re
import shlex

import ipywidgets
import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.commands.capacity.headroom.fullness import FullnessMeter
from gxsim.notebook import explorer_views
from gxsim.notebook.cluster import Cluster
from gxsim.notebook.explorer_needs import NEEDS_CAPACITY, NEEDS_GROWTH, NEEDS_REQUESTS, NEEDS_USAGE
from gxsim.report.charts.canvas import draw_chart
from gxsim.util.sentences import list_parts
from tests.support.figures import plotted_lines
from tests.support.paths import ROOT

SHOP, MODEL = (ROOT / "docs" / "example" / name for name in ("shop.yaml", "model.yaml"))
ALL_NEEDS = (NEEDS_USAGE, NEEDS_REQUESTS, NEEDS_GROWTH)
QUOTA = {
    "apiVersion": "v1",
    "kind": "ResourceQuota",
    "metadata": {"name": "team", "namespace": "shop"},
    "spec": {"hard": {"pods": "8", "requests.cpu": "100"}},
}


@pytest.fixture(scope="module")
def shop():
    return gxsim.cluster(SHOP, MODEL)


@pytest.fixture
def brief_shop(tmp_path, monkeypatch):
    """The shop with a short run and short load sweeps."""
    monkeypatch.setattr("gxsim.traffic.run.REQUESTS_PER_LEVEL", 100)
    scenario = tmp_path / "scenario.yaml"
    scenario.write_text("{apiVersion: gxsim/v1alpha1, kind: Scenario, metadata: {name: brief}, spec: {horizon: 5s}}")
    return gxsim.cluster(SHOP, MODEL, scenario)


def shown(explorer):
    return explorer._repr_mimebundle_()["text/html"]


def run_command(explorer):
    return json.loads(CliRunner().invoke(app, [*shlex.split(explorer.command)[1:], "-o", "json"]).stdout)


def find_node(cluster, workload):
    return cluster.pods.set_index("workload").node[workload]


@pytest.mark.slow
def test_workers_fill_in_proportion_to_the_load(shop):
    limits = FullnessMeter(shop.place().answer).measure(3).limits
    shares = {(limit.causes[0].place, limit.basis): levels[0].share for limit, levels in limits}
    assert shares["shop/postgres", "assumed rate"] == pytest.approx(3 * 50 * 0.008 / 2)


@pytest.mark.slow
@pytest.mark.parametrize("inputs", [(SHOP, MODEL), ("gx/busy-shop",)], ids=["fixed", "autoscaled"])
def test_the_bars_are_the_used_column_of_the_command(inputs):
    explorer = gxsim.cluster(*inputs).explore("limits")
    explorer.extra_nodes.value, explorer.load.value = 1, 2.5
    used = run_command(explorer)["tables"]["load_limits"]["columns"]["used_percent"]
    assert f"({max(used):.0f}%, " in shown(explorer)
    assert f"{used[0]:.0f}%<" in shown(explorer)
    assert ">down<" not in shown(explorer)


@pytest.mark.slow
def test_moving_the_load_simulates_nothing(shop, monkeypatch):
    explorer = shop.explore("limits")
    for command in ("lose", "paths", "forecast", "headroom", "place"):
        monkeypatch.setattr(Cluster, command, None)
    explorer.load.max = explorer.load.value = 6
    assert repr(explorer).startswith("DEGRADED")
    explorer.reset.click()
    assert "Fullest at 1x" in shown(explorer)


@pytest.mark.slow
@pytest.mark.parametrize(("load", "status"), [(2, "AT RISK"), (5, "DEGRADED")])
def test_pods_that_fit_are_not_ok_if_the_load_overloads_them(shop, load, status):
    explorer = shop.explore("pods")
    explorer.load.value = load
    assert repr(explorer).startswith(status)


@pytest.mark.slow
@pytest.mark.parametrize("view", ["limits", "plan"])
def test_a_view_spells_out_what_holds_with_a_node_down(shop, view):
    assert not re.search(r"\bn-1\b", shown(shop.explore(view)), re.IGNORECASE)


@pytest.mark.slow
def test_calm_bars_do_not_hide_the_verdict_of_headroom(shop):
    explorer = shop.explore("limits")
    assert repr(explorer) == repr(explorer.answer)
    assert repr(explorer).startswith("AT RISK")
    headline = explorer.answer._report.headline
    explorer.load.value = 2
    assert f"At 1x load: {headline}" in html.unescape(shown(explorer))


@pytest.mark.slow
def test_the_verdict_and_the_picture_come_before_the_controls(shop):
    explorer = shop.explore()
    first = next(widget for widget in list_widgets(explorer.widget) if not isinstance(widget, ipywidgets.Box))
    assert first.value.index('class="verdict') < first.value.index("<img")


@pytest.mark.slow
def test_a_failure_that_stops_requests_has_no_bars_and_no_curve(shop, brief_shop):
    explorer = brief_shop.explore("limits")
    explorer.lost.value = (find_node(shop, "shop/postgres"),)
    assert repr(explorer) == repr(explorer.answer)
    assert explorer.answer.is_outage
    assert "all requests fail" in shown(explorer)
    explorer.view.value = "latency"
    assert repr(explorer).startswith("OUTAGE")
    assert "There is no curve without" in shown(explorer)


@pytest.mark.slow
def test_a_traced_dependency_that_stays_down_has_no_curve(monkeypatch):
    monkeypatch.setattr("gxsim.traffic.run.REQUESTS_PER_LEVEL", 100)
    cluster = gxsim.cluster(ROOT / "docs" / "example-traces")
    explorer = cluster.explore("latency")
    explorer.lost.value = (find_node(cluster, "images/postgres"),)
    assert "There is no curve without" in shown(explorer)


@pytest.mark.slow
def test_latency_is_compared_with_and_without_a_node(shop, brief_shop):
    explorer = brief_shop.explore("latency")
    node = min(set(shop.nodes.node) - {find_node(shop, "shop/postgres")})
    explorer.load.value, explorer.lost.value = 2, (node,)
    rate = run_command(explorer)["tables"]["saturation"]["columns"]["saturation_rate"][0]
    assert f"100/s (assumed rate). The cluster saturates at {rate:.0f}/s if no node fails, and at" in shown(explorer)
    assert "--remove-node" in shown(explorer)


@pytest.mark.slow
def test_storage_ignores_the_load(shop):
    explorer = shop.explore("limits")
    explorer.load.value, explorer.view.value = 2, "storage"
    assert "--load" not in explorer.command
    assert run_command(explorer)["answer"][0] in html.unescape(shown(explorer))


def list_widgets(widget):
    return [widget, *(inner for child in getattr(widget, "children", ()) for inner in list_widgets(child))]


def test_what_lacks_its_input_is_folded_away_and_says_what_to_add():
    explorer = gxsim.cluster(SHOP).explore("latency")
    assert repr(explorer) == NEEDS_REQUESTS
    widgets = list_widgets(explorer.widget)
    buttons = {widget.description: widget for widget in widgets if isinstance(widget, ipywidgets.Button)}
    hidden = [name for name, button in buttons.items() if button.layout.display == "none"]
    assert hidden == ["Latency", "Storage", "Try again"]
    buttons["Limits"].click()
    assert (explorer.view.value, explorer.load.disabled, explorer.workload_growth.disabled) == ("limits", True, False)
    assert (explorer.load.layout.display, explorer.workload_growth.layout.display) == ("none", None)
    (text,) = (
        widget.value for widget in widgets if isinstance(widget, ipywidgets.HTML) and "Needs more input" in widget.value
    )
    assert "<details>" in text
    assert all(message in html.unescape(re.sub("<.*?>", "", text)) for message in ALL_NEEDS)


@pytest.mark.slow
@pytest.mark.parametrize(("need", "control"), list(zip(ALL_NEEDS, ("load", "latency", "storage"), strict=True)))
def test_the_code_that_a_view_suggests_gives_it_its_input(need, control):
    explorer = gxsim.cluster(SHOP).explore()
    code = str(list_parts(need)[-1]).replace("NS", "shop").replace("NAME", "postgres").replace("SERVICE", "postgres")
    assert control in explorer._missing_inputs
    assert control not in eval(code, {"explorer": explorer})._missing_inputs  # noqa: S307


@pytest.mark.slow
def test_more_workloads_fill_pools_and_quotas():
    cluster = gxsim.cluster(SHOP, {**QUOTA, "spec": {"hard": {"pods": "8"}}})
    explorer, nodes = cluster.explore("limits"), cluster.nodes
    explorer.workload_growth.value = 100
    share = 2 * nodes.requests_cpu_milli.sum() / nodes.allocatable_cpu_milli.sum()
    assert f"workers (CPU requests, {share:.0%})" in shown(explorer)
    assert f"pods: {2 * len(cluster.pods)} of 8" in shown(explorer)
    assert ".headroom(growth='100%')" in explorer.python


@pytest.mark.slow
def test_the_plan_is_that_of_its_command():
    explorer = gxsim.cluster(SHOP).explore()
    explorer.monthly_growth.value, explorer.extra_nodes.value, explorer.view.value = 6, 1, "plan"
    assert "--growth 6%/month" in explorer.command
    assert run_command(explorer)["answer"][0] in html.unescape(shown(explorer))


@pytest.mark.slow
def test_the_latency_curve_has_the_objectives_that_bound_it(brief_shop, monkeypatch):
    suite = {"apiVersion": "gxsim/v1alpha1", "kind": "Suite", "metadata": {"name": "slo"}}
    suite["spec"] = {"expect": ["p99(all) < 600ms", "answered(all) > 99%"]}
    figures = []
    monkeypatch.setattr(explorer_views, "chart_image", lambda chart, _: figures.append(draw_chart(chart)) or "")
    gxsim.cluster(*brief_shop._source.inputs, suite).explore("latency")
    lines = {label: line for label, line in plotted_lines(figures[0]).items() if label.startswith("objective")}
    assert [line.get_ydata()[0] for line in lines.values()] == [600]


@pytest.mark.slow
def test_without_a_capacity_latency_answers_for_the_chosen_load():
    spec = {
        "populations": [{"name": "users", "rate": 1}],
        "paths": [{"name": "web", "steps": ["shop/web"], "share": 1}],
    }
    model = {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "rates"}, "spec": spec}
    explorer = gxsim.cluster(SHOP, model).explore("latency")
    explorer.load.value = 2
    assert ".load('2x').paths(" in explorer.python
    assert explorer.answer._report.headline in html.unescape(shown(explorer))
    assert list_parts(NEEDS_CAPACITY)[0] in shown(explorer)


@pytest.mark.slow
def test_a_full_quota_is_a_bar_and_one_short_cause():
    explorer = gxsim.cluster(SHOP, QUOTA).explore("limits")
    explorer.growth.value = 200
    assert "pods: 8 of 8" in shown(explorer)
    explorer.view.value = "pods"
    assert "ResourceQuota team rejects" in shown(explorer)


@pytest.mark.slow
def test_the_carried_load_of_a_changed_cluster_does_not_refer_to_the_slider():
    explorer = gxsim.cluster(SHOP, MODEL).load(2).explore("limits")
    explorer.load.value = 4
    assert "At 1x load, if no node fails: The cluster can carry" in shown(explorer)


@pytest.mark.slow
def test_surviving_nodes_must_hold_the_displaced_requests(shop):
    nodes = shop.nodes
    cpu = FullnessMeter(shop.place().answer).measure(1, [nodes.node[0]]).pools[0][0]
    requested, allocatable = nodes.requests_cpu_milli.sum(), nodes.allocatable_cpu_milli
    assert cpu.shares == pytest.approx([requested / allocatable.sum(), requested / allocatable[1:].sum()])


@pytest.mark.slow
def test_an_unknown_view_names_the_nearest(shop):
    with pytest.raises(gxsim.ScenarioError, match="limits"):
        shop.explore("limit")
