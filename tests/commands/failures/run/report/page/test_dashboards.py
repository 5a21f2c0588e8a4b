"""The dashboards on the page of a run."""

import json
from pathlib import Path

import numpy as np
import pytest

import gxsim
from benchmarks.realistic import write_cluster
from gxsim.analysis.questions.scenario import dashboards as study
from gxsim.analysis.questions.scenario.dashboards import PanelData, evaluate_dashboards, name_series, select_lines
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.run.report.page.dashboards import dashboard_section
from gxsim.commands.failures.run.report.page.html import render
from gxsim.monitoring.base import focus
from gxsim.monitoring.diagnosis.panels import CLUSTER_DASHBOARDS, LEDGER_DASHBOARDS, NODES, RATE_INTERVAL
from gxsim.monitoring.exporters.registry import EXPORTERS
from gxsim.monitoring.promql.syntax import find_selectors, parse
from tests.support.loading import scenario_result

NAN = np.nan


def five_nodes(folder: Path, *more: Path) -> Result:
    """A cluster without a Prometheus, of which a node stops."""
    write_cluster(folder, 5)
    whole = json.loads((folder / "run.yaml").read_text())
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["node-00004"]}, "at": "60s"}
    whole["spec"] |= {"faults": [fault], "horizon": "480s"}
    (folder / "run.yaml").write_text(json.dumps(whole))
    return gxsim.simulate(gxsim.load([folder / "run.yaml", *more]))


@pytest.fixture(scope="module")
def five(tmp_path_factory: pytest.TempPathFactory) -> Result:
    return five_nodes(tmp_path_factory.mktemp("five"))


@pytest.fixture(scope="module")
def without_prometheus() -> Result:
    """The documented cluster loses the node of its Prometheus."""
    return scenario_result("gx/node-loss-srv1089624")


def test_every_metric_of_a_panel_has_an_exporter() -> None:
    queries = [panel.query for dashboard in (*CLUSTER_DASHBOARDS, *LEDGER_DASHBOARDS) for panel in dashboard.panels]
    metrics = {one.name for query in queries for one in find_selectors(parse(query.replace(RATE_INTERVAL, "1m")))}
    assert metrics - {name for exporter in EXPORTERS for name in exporter.metrics} == {"up"}


def test_a_fall_to_zero_comes_first_equal_lines_are_one_and_the_rest_is_summed() -> None:
    values = np.array([[9, 5], [1, 0], [1, 0], [2, NAN], [3, 3], [4, 4]], float)
    lines = select_lines("abcdef", values, NODES)
    assert [line.names for line in lines] == [["d"], ["b", "c"], ["a"], ["f", "e"]]
    assert lines[-1].values.tolist() == [7, 7]


@pytest.mark.slow
def test_a_lost_node_is_the_first_row_of_its_panel(five: Result) -> None:
    nodes = dashboard_section(five).boards[0].panels[0]
    assert ': node-00004: 0 to 1; node-00000 and 3 more: 1"' in nodes.image


def test_a_pod_with_a_new_address_keeps_its_line_and_two_ports_of_a_pod_do_not_share_one() -> None:
    labels = [(("instance", address), ("pod", pod)) for address, pod in ("1a", "2a", "3b", "4b")]
    names, values = name_series(labels, np.array([[1, NAN], [NAN, 2], [3, 3], [4, 4]]))
    assert dict(zip(names, values.tolist(), strict=True)) == {"a": [1, 2], "3/b": [3, 3], "4/b": [4, 4]}


@pytest.mark.slow
def test_a_panel_without_series_is_named_with_what_it_needs(five: Result) -> None:
    assert "dataPlane: [traffic]" in render(five)


@pytest.mark.slow
def test_no_line_has_a_value_while_prometheus_is_away(without_prometheus: Result) -> None:
    found = evaluate_dashboards(without_prometheus, np.arange(0.0, without_prometheus.timeline.horizon_s, 600))
    ((from_s, to_s),) = found.downtimes_s
    values = np.array([line.values for _, graphs in found.graphs for graph in graphs for line in graph.lines])
    assert np.isnan(values[:, (from_s <= found.times_s) & (found.times_s < to_s)]).all()
    assert not np.isnan(values[:, 0]).all()


@pytest.mark.slow
def test_the_first_scrapes_of_a_prometheus_that_is_back_are_no_gap(without_prometheus: Result) -> None:
    found = evaluate_dashboards(without_prometheus, np.arange(0.0, without_prometheus.timeline.horizon_s, 600))
    (requests,) = (graph for _, graphs in found.graphs for graph in graphs if graph.panel.title == "Request rate")
    assert {line.has_gaps for line in requests.lines} == {False}


@pytest.mark.slow
def test_a_ledger_has_six_dashboards_which_name_what_is_not_simulated(without_prometheus: Result) -> None:
    boards = dashboard_section(without_prometheus).boards
    assert [panel.title for panel in boards[0].panels] == [panel.title for panel in LEDGER_DASHBOARDS[0].panels]
    assert [board.missing[-1].startswith("Not simulated: ") for board in boards[1:]] == [True] * 5


def graphs_of(result: Result) -> dict[str, PanelData]:
    found = evaluate_dashboards(result, np.arange(0.0, 480, 15))
    return {one.panel.title: one for _, own in found.graphs for one in own}


def series_of(graph: PanelData) -> dict[str, list[float]]:
    return {name: np.nan_to_num(line.values).tolist() for line in graph.lines for name in line.names}


@pytest.fixture
def small_focus(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(study, "MAX_NODES", 4)
    monkeypatch.setattr(focus, "MAX_NODES", 1)


@pytest.mark.slow
def test_the_lines_of_a_large_cluster_are_those_that_all_series_give(
    five: Result, request: pytest.FixtureRequest
) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(
            study,
            "select_lines",
            lambda names, values, _: [*map(study.ChartLine, ([one] for one in names), values, strict=True)],
        )
        whole = graphs_of(five)
        request.getfixturevalue("small_focus")
        part = graphs_of(five)
    whole["Pods not Running"] = whole["Pods by phase"]
    assert len(series_of(part["Node CPU requests"])) == 2
    for title, graph in part.items():
        assert series_of(graph).items() <= series_of(whole[title]).items(), title
        if graph.panel.is_harm:
            assert {name for name, values in series_of(whole[title]).items() if any(values)} <= series_of(graph).keys()


@pytest.mark.slow
@pytest.mark.usefixtures("small_focus")
def test_the_page_of_a_large_cluster_says_which_panels_have_a_part_of_it(
    five: Result, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(focus, "MAX_UNSTEADY_PODS", 1)
    section = dashboard_section(five)
    assert "2 of 5 nodes" in section.note
    assert section.boards[-1].panels[0].title == "Node CPU requests (some nodes)"
    assert "pods change or are not Ready: Pods not Running, " in section.boards[0].missing[0]


@pytest.mark.slow
def test_a_faulty_rule_costs_the_dashboards_only(tmp_path: Path) -> None:
    (tmp_path / "rules.yml").write_text("groups: [{name: a, rules: [{alert: A, expr: 'up =='}]}]")
    (tmp_path / "cluster").mkdir()
    page = render(five_nodes(tmp_path / "cluster", tmp_path / "rules.yml"))
    assert "configuration is invalid: rules.yml:1" in page
