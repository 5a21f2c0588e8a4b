"""Several runs: ranges, durations that vary, and availability."""

import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.commands.report.render import render
from gxsim.errors import ScenarioError
from gxsim.report.common.ranges import format_uptime
from tests.support.cases.dependencies import application, need, node, own, scenario, shop, stop
from tests.support.cases.runs import effects
from tests.support.cases.web_app import saved

KILL = {"kind": "PodChaos", "action": "pod-kill", "selector": {"workloads": ["web"]}, "at": "1m"}
RESTART = {"kind": "Operation", "action": "rollout-restart", "selector": {"workloads": ["web"]}, "at": "1m"}


def slow_web(folder: Path, **timing: object) -> list[Path]:
    cluster = saved(folder, "cluster.json", node("a"), *application("web", "a"))
    return [cluster, own(folder, "Model", "model.json", podTimings=[timing])]


def figure(answer, name: str, measure: str) -> dict:
    return next(row for row in answer.tables["ranges"].rows() if (row["object"], row["measure"]) == (name, measure))


def down_s(result) -> float:
    return result.tables["services"].columns["none_s"][0]


@pytest.mark.slow
def test_a_range_is_that_of_the_single_runs_and_the_tables_are_of_the_first(tmp_path: Path) -> None:
    files = scenario(slow_web(tmp_path, start=["10s", "50s"]), KILL)
    result, singles = gxsim.run(files, seed=3, runs=5), [down_s(gxsim.run(files, seed=seed)) for seed in range(3, 8)]
    row = figure(result, "shop/web", "no_endpoint")
    assert (row["first"], row["low"], row["high"]) == (singles[0], min(singles), max(singles))
    assert (down_s(result), row["high_seed"]) == (singles[0], 3 + singles.index(max(singles)))
    assert "ranges" in [grid.name for grid in render(result).details()]


@pytest.mark.slow
def test_workers_give_the_same_as_one_process(tmp_path: Path) -> None:
    files, tables = scenario(slow_web(tmp_path, start=["10s", "50s"]), KILL), []
    for jobs in (1, 2):
        with gxsim.use_workers(jobs):
            tables.append(gxsim.run(files, runs=4).tables["ranges"].columns)
    assert tables[0] == tables[1]


@pytest.mark.slow
@pytest.mark.parametrize("field", ["start", "ready", "pull"])
def test_a_duration_varies_over_all_of_its_range(tmp_path: Path, field: str) -> None:
    web = application("web", "a")
    del web[0]["spec"]["template"]["spec"]["nodeSelector"]
    web[0]["spec"]["template"]["spec"]["containers"][0]["image"] = "web:1"
    cluster = saved(tmp_path, "cluster.json", node("a"), node("b"), *web)
    model = own(tmp_path, "Model", "model.json", podTimings=[{"start": "0s", field: ["100s", "200s"]}])
    cordon = {"kind": "NodeChaos", "action": "node-cordon", "selector": {"nodes": ["a"]}}
    result = gxsim.run(scenario([cluster, model], cordon, KILL, ties="name"), runs=20)
    row = figure(result, "shop/web", "no_endpoint")
    assert 99 < row["low"] < 120 < 180 < row["high"] < 203


@pytest.mark.parametrize(
    ("value", "message"),
    [(["1m", "5s"], "shorter"), ("soon", "expected a duration"), (["1s"], "2 values")],
)
def test_a_wrong_range_is_refused(tmp_path: Path, value: object, message: str) -> None:
    with pytest.raises(ScenarioError, match=rf"podTimings\[0\].ready.*{message}"):
        gxsim.load(slow_web(tmp_path, ready=value))


@pytest.mark.slow
def test_an_expectation_has_to_hold_in_every_run(tmp_path: Path) -> None:
    files = slow_web(tmp_path, start=["10s", "50s"])
    first_s = down_s(gxsim.run(scenario(files, KILL)))
    result = gxsim.run(scenario(files, KILL, expect=[f"no_endpoint(shop/web) < {first_s + 0.1:.2f}s"]), runs=20)
    assert (result.verdicts[0].holds, result.passed) == (True, False)
    assert f"--seed {next(iter(result.failed_seeds.values()))[0]}" in " ".join(render(result).foot.findings)


@pytest.mark.slow
@pytest.mark.parametrize("command", [["run"], ["lose", "b", "--for", "1h"]])
def test_a_single_run_says_that_it_is_one(tmp_path: Path, command: list[str]) -> None:
    files = [word for path in scenario(shop(tmp_path), stop("b")) for word in ("-f", str(path))]
    once, twice = (
        CliRunner().invoke(app, [*command, *files, "-v", "--out", str(tmp_path / "out"), *more]).output
        for more in ([], ["--runs", "2"])
    )
    assert ("--runs 24" in once, "--runs 24" in twice) == (True, False)
    assert "ranges" in json.loads((tmp_path / "out" / "result.json").read_text())["tables"]


@pytest.mark.slow
def test_a_loss_has_the_ranges_of_its_times(tmp_path: Path) -> None:
    answer = gxsim.lose(slow_web(tmp_path, start=["10s", "50s"]), "a", duration_s="2m", runs=6)
    row = figure(answer, "shop/web", "no_endpoint")
    assert 130 < row["low"] < row["high"] < 175


@pytest.mark.parametrize("runs", [0, -1, 10_001, 2.5])
def test_a_wrong_number_of_runs_is_refused(tmp_path: Path, runs: int) -> None:
    with pytest.raises(ScenarioError, match="runs: expected a whole number"):
        gxsim.run(scenario(shop(tmp_path)), runs=runs)


@pytest.mark.slow
def test_shares_of_time_agree_with_failure_and_repair_rates(tmp_path: Path) -> None:
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["b"]}, "mtbf": "4h30m", "mttr": "30m"}
    files = [*shop(tmp_path, need("web", "db")), own(tmp_path, "Scenario", "s.json", horizon="9d", faults=[fault])]
    result = gxsim.run(files, runs=6)
    web = next(row for row in result.tables["uptime"].rows() if row["object"] == "shop/web")
    assert web["available_low_percent"] < web["available_mean_percent"] < web["available_high_percent"]
    assert web["available_mean_percent"] == pytest.approx(90, abs=2)
    (uptime,) = (grid for grid in render(result, with_fixes=False).details() if grid.name == "uptime")
    assert format_uptime(web["available_mean_percent"]) in [cells[-1].text for cells in uptime.rows]


@pytest.mark.slow
def test_a_rollout_can_leave_a_spread_constraint_broken(tmp_path: Path) -> None:
    web, service = application("web", "a")
    spread = {"maxSkew": 1, "topologyKey": "topology.kubernetes.io/zone", "whenUnsatisfiable": "DoNotSchedule"}
    pod = web["spec"]["template"]["spec"]
    pod["nodeSelector"], web["spec"]["replicas"] = {}, 5
    pod["topologySpreadConstraints"] = [spread | {"labelSelector": web["spec"]["selector"]}]
    cluster = saved(tmp_path, "cluster.json", *(node(zone, zone) for zone in "abc"), web, service)
    result = gxsim.run(scenario([cluster], RESTART), runs=16)
    row = figure(result, "shop/web", "skew")
    assert (row["low"], row["high"] > 1) == (1, True)
    assert row["high"] in [effect.details.get("skew") for effect in effects(result, "shop/web")]
