"""``gxsim paths`` at modest rates, under overload, with assumed service times and on a changed cluster."""

import json
import math

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.questions.latency.request_load import prepare_requests
from gxsim.analysis.questions.scenario.traffic_problems import ProblemKind
from gxsim.cli import app
from gxsim.commands.report.render import render
from tests.support import builders
from tests.support.answers import advice
from tests.support.cases import call_trees
from tests.support.cases.traffic import own, service, written
from tests.support.paths_text import first_lines

WEB = {"step": "shop/web", "serviceTime": "25ms", "servers": 1}
PAGE = {"name": "page", "share": 1, "steps": ["shop/web"]}


def model(rate=20, **fields):
    return own(
        "Model", **{"populations": [{"name": "users", "rate": rate}], "paths": [PAGE], "stations": [WEB]} | fields
    )


def run(folder, *parts, **options):
    return gxsim.paths(written(folder, *parts), advise=False, **options)


def rates(case):
    total = sum(users.rate for users in case.model.populations)
    return {path.name: total * path.share for path in case.model.paths}


def autoscaled_web():
    metric = {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 50}}
    hpa = builders.hpa("shop/web", 1, metrics=[{"type": "Resource", "resource": metric}])
    return [builders.deployment("shop/web", 1, cpu="1"), builders.service("shop/web"), hpa]


# ---- p99 at modest rates


@pytest.mark.slow_variations
@pytest.mark.parametrize(("rate", "runs"), [(20, 1), (0.5, 1), (20, 2)])
def test_a_modest_rate_has_the_p99_of_an_mm1_queue(tmp_path, rate, runs):
    (total,) = run(tmp_path, service("web"), model(rate), runs=runs).totals
    assert total.p99_s == pytest.approx(math.log(100) / (40 - rate), rel=0.12)


def test_a_scenario_keeps_its_horizon(tmp_path):
    (total,) = run(tmp_path, service("web"), model(), own("Scenario", horizon="1m")).totals
    assert (total.lasts_s, total.p99_s) == (60, None)


def test_the_run_ends_after_a_day_and_says_why_it_has_no_p99(tmp_path):
    result = run(tmp_path, service("web"), model(0.01))
    assert result.traffic.horizon_s == 86_400
    assert any("p99" in caveat for caveat in render(result).foot.not_checked)


@pytest.mark.slow
def test_each_load_of_a_sweep_has_a_p99(tmp_path):
    loads = list(
        run(tmp_path, service("web", "db"), service("db"), model(), load_sweep=True).tables["load_latency"].rows()
    )
    assert all(load["p99_s"] for load in loads)
    for load in loads[:4]:
        assert load["p99_s"] == pytest.approx(math.log(100) / (40 - load["rate"]), rel=0.1)


@pytest.mark.slow
def test_a_sweep_has_the_curve_of_each_path(tmp_path):
    paths = [PAGE | {"name": "often", "share": 0.75}, PAGE | {"name": "rarely", "share": 0.25}]
    result = run(tmp_path, service("web"), model(paths=paths), own("Scenario", horizon="5m"), load_sweep=True)
    answered = result.table("path_load_latency").pivot(index="rate", columns="path", values="answered")
    assert list(answered["often"] / answered["all"]) == pytest.approx([0.75] * len(answered), abs=0.05)
    assert list(answered["often"] + answered["rarely"]) == result.tables["load_latency"].columns["answered"]


# ---- overload


@pytest.mark.slow_variations
@pytest.mark.parametrize(("rate", "path"), [(50, PAGE), (40, PAGE), (50, PAGE | {"patience": "10m"})])
def test_a_growing_queue_is_no_full_success_before_any_timeout(tmp_path, rate, path):
    result = run(tmp_path, service("web"), model(rate, paths=[path]), own("Scenario", horizon="1m"))
    (total,) = result.totals
    assert result.verdict is Verdict.DEGRADED
    assert total.answered == total.sent
    assert 100 > total.answered_percent == pytest.approx(100 * 40 / rate, rel=0.06)
    assert max(result.tables["traffic_over_time"].columns["answered_percent"]) < 100
    assert not any(line.startswith("All ") for line in first_lines(result))


def test_a_growing_queue_fails_an_expectation_on_success(tmp_path):
    scenario = own("Scenario", horizon="1m", dataPlane=["traffic"], expect=["answered(page) >= 99%"])
    result = gxsim.simulate(written(tmp_path, service("web"), model(50), scenario))
    assert [expectation.holds for expectation in result.verdicts] == [False]


@pytest.mark.parametrize(
    ("image", "pods", "is_offered"), [("app", 1, True), ("postgres", 1, False), ("redis", 2, False)]
)
def test_replicas_of_a_datastore_are_no_fix(tmp_path, image, pods, is_offered):
    result = run(tmp_path, service("web", image=image, replicas=pods), model(100), own("Scenario", horizon="20s"))
    assert ("replicas" in result.problems[0].fix) is is_offered


@pytest.mark.parametrize(("rate", "missing"), [(9, "25m"), (12, "100m")])
def test_the_cpu_of_a_fix_leaves_a_margin(tmp_path, rate, missing):
    stations = [WEB | {"cpuTime": "20ms", "servers": 8}]
    file = call_trees.write_shop(tmp_path, call_trees.app("web", limit=0.2), PAGE, stations, rate=rate)
    (problem,) = gxsim.paths(file, advise=False).problems
    assert f"over {missing} more CPU" in problem.fix


def test_a_fix_asks_for_no_more_cpu_than_a_node_has(tmp_path):
    stations = [WEB | {"cpuTime": "20ms", "servers": 8}]
    file = call_trees.write_shop(tmp_path, call_trees.app("web", limit=0.2), PAGE, stations, rate=60, cores=(1,))
    assert "needs 1.5 CPUs, more than any node has" in gxsim.paths(file, advise=False).problems[0].fix


@pytest.mark.slow_variations
def test_a_lasting_overload_is_one_problem_without_an_end(tmp_path):
    stop = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["n0"]}, "at": "10s"}
    options = {"rate": 70, "cores": (8, 8), "horizon": "4m", "faults": [stop]}
    result = gxsim.paths(
        call_trees.write_shop(tmp_path, call_trees.app("web", 2), PAGE, [WEB], **options), advise=False
    )
    assert [problem.kind for problem in result.problems] == [ProblemKind.OVERLOAD]
    assert "do not recover" in render(result).foot.findings[0]


# ---- assumed service times


@pytest.mark.slow
def test_assumed_service_times_give_neither_latency_nor_capacity(tmp_path):
    result = run(tmp_path, service("web"), load_sweep=True)
    empty = {
        "paths": ("mean_s", "p50_s", "p99_high_s", "observed_p99_s"),
        "traffic_over_time": ("p50_s",),
        "saturation": ("saturation_rate", "servers", "peak_percent"),
        "stations": ("utilisation_percent", "wait_s"),
    }
    for table, columns in empty.items():
        assert {cell for column in columns for cell in result.tables[table].columns[column]} == {None}
    assert not len(result.tables["load_latency"])
    assert not result.plot().axes[0].lines


def test_a_path_with_service_times_keeps_its_latency_beside_one_without(tmp_path):
    paths = [PAGE | {"share": 0.5}, {"name": "order", "share": 0.5, "steps": ["shop/web", "shop/api"]}]
    tables = run(tmp_path, service("web"), service("api"), model(paths=paths)).tables
    assert [row["path"] for row in tables["paths"].rows() if row["p50_s"]] == ["page"]
    assert tables["saturation"].columns["saturation_rate"] == [pytest.approx(40), None]


@pytest.mark.slow
def test_more_load_on_an_unknown_capacity_is_unknown(tmp_path):
    result = gxsim.paths(gxsim.cluster(written(tmp_path, service("web"))).load(2), rate=5)
    assert result.verdict is Verdict.UNKNOWN


# ---- changes


@pytest.mark.slow_variations
@pytest.mark.parametrize(("cpu", "when_doubled"), [({}, Verdict.UNKNOWN), ({"cpuTime": "5ms"}, Verdict.OK)])
def test_more_load_is_ok_only_with_a_known_cpu_time(tmp_path, cpu, when_doubled):
    parts = service("web"), model(10, stations=[WEB | cpu]), own("Scenario", horizon="1m")
    cluster = gxsim.cluster(written(tmp_path, *parts))
    verdicts = [gxsim.paths(cluster.load(factor), advise=False).verdict for factor in (0.5, 2, 5)]
    assert verdicts == [Verdict.OK, when_doubled, Verdict.DEGRADED]


@pytest.mark.parametrize(
    ("parts", "rate", "load", "expected_rate", "factor"),
    [
        (model(), 60, 1, 60, 3),
        (model(), None, 2, 40, 2),
        (model(), 60, 2, 120, 6),
        (model(paths=[]), 60, 2, 120, 6),
        ([], 60, 1, 60, 1),
        ([], 60, 2, 120, 2),
    ],
)
def test_rate_and_load_keep_the_rate_at_which_usage_was_measured(tmp_path, parts, rate, load, expected_rate, factor):
    case = prepare_requests(gxsim.cluster(written(tmp_path, service("web"), parts)).load(load).case, rate)
    assert sum(rates(case).values()) == pytest.approx(expected_rate)
    assert case.cluster.load.steps.get("shop/web", 1) == pytest.approx(factor)
    assert case.cluster.load.factor("shop/web") == pytest.approx(factor)


def test_load_on_one_workload_follows_its_derived_paths(tmp_path):
    cluster = gxsim.cluster(written(tmp_path, service("web", "db"), service("api", "db"), service("db")))
    case = prepare_requests(cluster.load(3, "shop/web").case, 20)
    assert rates(case) == pytest.approx({"shop/api": 10, "shop/web": 30})
    assert case.cluster.load.workloads == pytest.approx({"shop/web": 3, "shop/db": 2})


@pytest.mark.slow
@pytest.mark.parametrize("options", [["--load", "4x"], ["--rate", "80"]])
def test_hpas_have_settled_when_the_requests_start(tmp_path, options):
    file = written(tmp_path, autoscaled_web(), model(stations=[WEB | {"cpuTime": "25ms"}]))
    answer = json.loads(CliRunner().invoke(app, ["paths", "-f", str(file), *options, "-o", "rows"]).stdout)
    assert "overloads" not in answer["tables"]
    assert [row["pods"] for row in answer["tables"]["stations"]] == [4]


@pytest.mark.slow
def test_users_and_pods_leave_a_removed_node(tmp_path):
    requests = model(
        populations=[{"name": "users", "rate": 10, "edge": "a"}],
        edges=[{"name": "proxy", "nodes": ["a", "b"]}],
        paths=[PAGE | {"steps": ["proxy", "shop/web"]}],
        stations=[WEB | {"step": "*"}],
    )
    file = written(tmp_path, service("web"), requests, own("Scenario", horizon="5m"))
    command = ["paths", "-f", str(file), "--load", "2x", "--remove-node", "a", "-o", "rows"]
    tables = json.loads(CliRunner().invoke(app, command).stdout)["tables"]
    total = tables["paths"][-1]
    assert (total["rate"], total["answered_percent"]) == (pytest.approx(20, rel=0.05), 100)
    assert {row["node"] for row in tables["traffic_nodes"]} == set("bcd")


# ---- fixes


@pytest.mark.slow
def test_only_outages_that_fail_requests_get_a_fix_and_it_is_that_of_run():
    nodes = [builders.node("a", cpu="2", ready=True), builders.node("b", cpu="4", ready=True)]
    workloads = [obj for name in ("web", "wiki") for obj in builders.running(builders.deployment(f"shop/{name}"), "a")]
    cluster = builders.snapshot(*nodes, *workloads, builders.service("shop/web"), builders.service("shop/wiki"))
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["a"]}, "at": "1m"}
    scenario = builders.document("Scenario", "stop", horizon="10m", faults=[fault])
    traffic = builders.document("Model", "users", populations=[{"name": "users", "rate": 2}], paths=[PAGE])
    fixes = advice(gxsim.paths([*cluster, scenario, traffic]))
    [of_run] = render(gxsim.run([*(obj for obj in cluster if "wiki" not in obj["metadata"]["name"]), scenario])).risks
    assert fixes[0] == of_run.block.fixes[0].text
    assert not any("wiki" in text for text in fixes)
