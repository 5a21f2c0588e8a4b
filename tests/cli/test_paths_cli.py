"""``gxsim paths``: what it prints and draws, on a small cluster and on the documented one."""

import dataclasses
import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim.analysis.inputs.case import load
from gxsim.analysis.questions.scenario.data_plane import simulate_traffic
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.cli import app
from gxsim.simulation.dependencies.health import Health
from gxsim.util.rng import Streams
from tests.support.small_world import network, small_world


@pytest.mark.slow
def test_it_prints_what_users_feel_and_compares_both_hypotheses(tmp_path: Path) -> None:
    small_world(tmp_path, loss=("one", "200s", "200s"), network=network())
    arguments = ["paths", str(tmp_path / "scenario.yaml"), "--delays", "both", "--sweep", "-v"]
    told = CliRunner().invoke(app, arguments, env={"COLUMNS": "160"})
    assert told.exit_code == 0, told.output
    for title in (
        "Requests by users",
        "Mean latency by step",
        "Capacity",
        "Latency by delay model",
        "SATURATION",
    ):
        assert title in told.output
    assert "entry node unreachable" in told.output
    assert "too few" in told.output


@pytest.mark.slow
def test_json_has_every_table_and_the_same_bytes_each_time(tmp_path: Path) -> None:
    small_world(tmp_path)
    arguments = ["paths", str(tmp_path / "scenario.yaml"), "-o", "json"]
    one, other = (CliRunner().invoke(app, arguments).output for _ in range(2))
    assert one == other
    tables = json.loads(one)["tables"]
    of_requests = {"paths", "waterfall", "stations", "traffic_nodes", "saturation", "traffic_over_time", "caches"}
    of_advice = ("advice", "recovery_actions")
    assert set(tables) == {*of_requests, "failing", "health", "request_failures", "remedies", "fixes", *of_advice}


@pytest.mark.slow
def test_an_unknown_hypothesis_is_refused(tmp_path: Path) -> None:
    told = CliRunner().invoke(app, ["paths", "gx/node-loss", "--delays", "guess"])
    assert str(told.exception) == "--delays: expected distance, links or both, got 'guess'"


def test_a_hypothesis_about_a_network_needs_one(tmp_path: Path) -> None:
    small_world(tmp_path)
    told = CliRunner().invoke(app, ["paths", str(tmp_path / "scenario.yaml"), "--delays", "links"])
    assert str(told.exception).startswith("--delays: ")
    assert "network" in str(told.exception)


@pytest.mark.slow
def test_a_plot_is_written_or_fails_with_a_remedy(tmp_path: Path) -> None:
    small_world(tmp_path, loss=("one", "200s", "200s"))
    arguments = ["paths", str(tmp_path / "scenario.yaml"), "--no-advise", "--plot"]
    CliRunner().invoke(app, [*arguments, str(tmp_path / "traffic.svg")])
    assert "failed requests (%)" in (tmp_path / "traffic.svg").read_text()
    told = CliRunner().invoke(app, [*arguments, str(tmp_path / "traffic.gif")])
    assert "expected a name that ends with one of .svg, .png, .pdf" in str(told.exception)


@pytest.mark.slow
def test_the_documented_cluster_serves_the_regions_whose_node_lives() -> None:
    """srv1089624 carries no database: users of its region are lost with its address, the others are not."""
    case = load("gx/node-loss-srv1089624")
    fault = dataclasses.replace(case.scenario.faults[0], at_s=600.0, duration_s=900.0)
    case = dataclasses.replace(case, scenario=dataclasses.replace(case.scenario, faults=(fault,), horizon_s=2400.0))
    result = simulate(case)
    tables = {t.name: t for t in simulate_traffic(case, Health(result.timeline, case.model), Streams(1))[1]}
    rows = {(r["path"], r["population"], r["phase"]): r for r in tables["paths"].rows()}
    for population in ("asia", "emea"):
        assert rows["identity", population, "before"]["answered_percent"] == pytest.approx(100, abs=0.1)
        assert rows["identity", population, "outage"]["answered_percent"] == pytest.approx(100, abs=0.5)
        assert 50 < rows["identity", population, "undetected"]["answered_percent"] < 80
    assert rows["identity", "americas", "undetected"]["answered_percent"] == 0
    assert rows["identity", "americas", "after"]["answered_percent"] == pytest.approx(100, abs=0.5)
    assert ("tax", "all", "before") not in rows
