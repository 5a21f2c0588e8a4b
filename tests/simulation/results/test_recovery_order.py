"""A power cut of the whole cluster, and the order of recovery."""

from pathlib import Path
from typing import Any

import pytest

import gxsim
from gxsim.analysis.questions.scenario.result import Result
from tests.support.loading import scenario_result
from tests.support.messages import Like
from tests.support.small_runs import app, node, run, stop, write

NODES = [node("cp", server=True), node("n1", role="db"), node("n2", role="web")]
CLUSTER = NODES + app("db", 1, nodeSelector={"role": "db"}) + app("web", 1, nodeSelector={"role": "web"})
ALL = ["cp", "n1", "n2"]
SLOW_DB = [{"labels": {"app": "db"}, "ready": "2m"}]


def returns(result: Result) -> dict[str, dict[str, Any]]:
    return {
        row["kind"] if row["object"] == "cluster" else row["object"]: row for row in result.tables["returns"].rows()
    }


def need(**more: Any) -> list[dict[str, Any]]:
    return [{"from": "default/Deployment/web", "to": "Service/db", **more}]


@pytest.mark.slow_variations
@pytest.mark.parametrize("duration", ["1m", "30m", "31m"])
def test_controllers_lead_again_after_their_lease_however_long_the_cut(tmp_path: Path, duration: str) -> None:
    result = run(tmp_path, CLUSTER, [stop("10m", duration, nodes=ALL)])
    assert 5 + 17 <= returns(result)["ControlPlane"]["after_s"] <= 5 + 20  # the API server starts first


def test_nothing_is_evicted_when_all_nodes_return_together(tmp_path: Path) -> None:
    result = run(tmp_path, CLUSTER, [stop("10m", "1h", nodes=ALL)])
    assert len(result.state.pod_names) == 2


@pytest.mark.parametrize("more", [{}, {"start": True}])
def test_a_service_waits_for_what_it_needs(tmp_path: Path, more: dict[str, Any]) -> None:
    rows = returns(run(tmp_path, CLUSTER, [stop("10m", "30m", nodes=ALL)], needs=need(**more), podTimings=SLOW_DB))
    assert list(rows) == [*ALL, "etcd", "ControlPlane", "default/db", "default/web"]
    assert rows["default/web"]["waited_for"] == "default/Service/db"
    assert rows["default/web"]["after_s"] >= rows["default/db"]["after_s"] >= 120


def test_workers_that_return_first_wait_for_the_api_server(tmp_path: Path) -> None:
    rows = returns(run(tmp_path, CLUSTER, [stop("10m", "20m", nodes=ALL), stop("10m", "30m", nodes=["cp"])]))
    assert rows["n1"]["after_s"] == -600
    assert rows["default/db"]["after_s"] > 0
    assert rows["default/db"]["why"] == Like("the API server, then pod startup")


@pytest.mark.slow
def test_what_does_not_come_back_has_no_time(tmp_path: Path) -> None:
    faults = [stop("10m", "20m", nodes=ALL), stop("10m", None, nodes=["n1"])]
    rows = returns(run(tmp_path, CLUSTER, faults, needs=need()))
    assert [name for name, row in rows.items() if row["back_s"] is None] == ["n1", "default/db", "default/web"]
    assert rows["default/web"]["why"] == Like("... Service default/db")


def test_a_later_fault_is_no_part_of_the_return(tmp_path: Path) -> None:
    rows = returns(run(tmp_path, CLUSTER, [stop("10m", "20m", nodes=ALL), stop("1h", None, nodes=["n1"])]))
    assert all(row["after_s"] < 60 for row in rows.values())


@pytest.mark.parametrize("fault", [stop("10m", "20m", nodes=["n1"]), stop("10m", None, nodes=ALL)])
def test_there_is_no_order_unless_most_nodes_fail_and_one_returns(tmp_path: Path, fault: dict[str, Any]) -> None:
    assert not returns(run(tmp_path, CLUSTER, [fault]))


@pytest.mark.slow
def test_lose_has_the_order_of_recovery(tmp_path: Path) -> None:
    write(tmp_path, CLUSTER, [], "1h")
    rows = list(gxsim.lose(tmp_path / "cluster.yaml", ALL, duration_s="10m").returns.rows())
    assert [round(row["after_s"]) for row in rows if row["object"] == "etcd"] == [0]
    assert [row["after_s"] > 0 for row in rows if row["kind"] == "Service"] == [True, True]


@pytest.mark.slow
def test_the_bundled_cluster_comes_back_from_the_bottom_up() -> None:
    rows = returns(scenario_result("gx/power-cut"))
    times_s = [rows[name]["back_s"] for name in ("etcd", "DNS", "orderers", "mainnet")]
    assert times_s == sorted(times_s)


@pytest.mark.slow
def test_no_pod_starts_before_the_api_server_has(tmp_path: Path) -> None:
    rows = returns(run(tmp_path, CLUSTER, [stop("10m", "20m", nodes=ALL)], controlPlane={"apiserverStart": "90s"}))
    assert 90 < rows["default/web"]["after_s"] < 100
    assert 107 <= rows["ControlPlane"]["after_s"] <= 110
