"""Keep-alive connections to a hung or unreachable pod match closed forms. Retries and caches can hide an outage."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gxsim
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.analysis.questions.scenario.traffic_problems import ProblemKind, find_problems
from gxsim.errors import ScenarioError
from gxsim.simulation.results.health import RETRY, WAIT
from gxsim.traffic.topology.endpoints import SILENT, STALE
from gxsim.traffic.topology.keepalive import KeepAlive, simulate_connections, stop_connections
from gxsim.util.rng import Streams
from tests.support.cases.traffic import WEB, ZONES, Fields, about, failed, paths, plan_of, world
from tests.support.messages import Like
from tests.support.paths_text import first_lines
from tests.support.small_world import path

ON = ["a2", "b1", "c1"]
STOP = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["c1"]}, "at": "10s"}
HANG = {"kind": "PodChaos", "action": "pod-unresponsive", "selector": WEB, "mode": "one", "at": "10s"}
FAULTS = {
    "stop": STOP,
    "crash": STOP | {"action": "node-crash"},
    "partition": STOP | {"kind": "NetworkChaos", "action": "partition"},
    "hang": HANG,
}
CHOSEN = {"serviceTime": "1ms", "servers": 50, "source": "chosen"}


def kept(folder: Path, fault: Fields, web: Fields, *, answer_s: float, connect_s: float = 0, **fields: Any) -> Any:
    """A proxy on a1 calls three pods elsewhere, whose station has the fields *web*."""
    timeouts = {"answerTimeout": f"{answer_s}s", "connectTimeout": f"{connect_s or answer_s}s"}
    stations = [{"step": "default/web", **CHOSEN, **web}, {"step": "*", **CHOSEN}]
    page = path("page", ["proxy", "default/web"], **timeouts)
    return world(folder, **{"faults": [fault], "on": ON, "rate": 60, "paths": [page], "stations": stations, **fields})


@pytest.mark.slow
@pytest.mark.parametrize("holds", [False, True], ids=["arrays", "loop"])
@pytest.mark.parametrize("fault", FAULTS)
def test_a_third_of_the_calls_fails_until_the_timeout_endpoint_or_not(tmp_path: Path, fault: str, holds: bool) -> None:
    web = {"connections": 6, "balancing": "roundRobin", "holds": holds}
    answer = paths(kept(tmp_path, FAULTS[fault], web, answer_s=59, connect_s=1))
    assert failed(answer) == about(60 * 59 / 3)
    assert {row["step"] for row in answer.tables["request_failures"].rows()} == {"default/web"}


@pytest.mark.slow
@pytest.mark.parametrize("holds", [False, True], ids=["arrays", "loop"])
def test_a_new_connection_may_lead_to_the_dead_pod_again(tmp_path: Path, holds: bool) -> None:
    """A share p fails for the idle time and the answer timeout, then p², p³ … for that and the connect timeout."""
    answer = paths(kept(tmp_path, STOP, {"connections": 1000, "holds": holds}, answer_s=4, connect_s=1, rate=500))
    idle_s, p = 1000 / 500, 1 / 3
    assert failed(answer) == pytest.approx(500 * (p * (idle_s + 4) + p**2 / (1 - p) * (idle_s + 1)), rel=0.15)


@pytest.mark.slow
@pytest.mark.parametrize(("answer_s", "calls"), [(59, 100 / 3), (5, 100 / 3 / (1 - 1 / 3))])
def test_each_dead_connection_of_a_pool_costs_one_call(tmp_path: Path, answer_s: float, calls: float) -> None:
    answer = paths(kept(tmp_path, STOP, {"pool": 100, "balancing": "roundRobin"}, answer_s=answer_s, rate=200))
    assert failed(answer) == pytest.approx(calls, rel=0.15)


@pytest.mark.slow
def test_the_other_connections_of_a_pool_go_on(tmp_path: Path) -> None:
    web = {"pool": 6, "poolTimeout": "1s", "balancing": "roundRobin"}
    assert failed(paths(kept(tmp_path, STOP, web, answer_s=61, rate=20))) == 2


@pytest.mark.slow
def test_a_pod_that_answers_again_before_the_timeout_keeps_its_connections(tmp_path: Path) -> None:
    case = kept(tmp_path, HANG | {"duration": "9s"}, {"connections": 6, "balancing": "roundRobin"}, answer_s=30)
    assert failed(paths(case)) == about(60 * 9 / 3)
    found = stop_connections(plan_of(case), 1, Streams(1))[True].target[-1, 0]
    assert np.unique(found, return_counts=True)[1].tolist() == [2, 2, 2]


@pytest.mark.slow
def test_a_pod_that_answers_again_later_is_idle_and_not_called_new(tmp_path: Path) -> None:
    case = kept(tmp_path, HANG | {"duration": "30s"}, {"connections": 6, "balancing": "roundRobin"}, answer_s=2)
    assert [problem.kind for problem in find_problems(paths(case).tables)].count(ProblemKind.IDLE_PODS) == 1


@pytest.mark.slow
def test_a_caller_that_starts_later_has_no_connection_to_a_pod_that_is_no_endpoint(tmp_path: Path) -> None:
    plan = plan_of(kept(tmp_path, STOP, {"connections": 60}, answer_s=100))
    callers = plan.stops[0].endpoints.replicas
    callers.begin_s[callers.node == 1] = 69.0
    keeping = KeepAlive(
        connections=60,
        response_timeout_s=100,
        connect_timeout_s=100,
        round_robin=True,
        affinity=False,
        callers=(callers,),
    )
    pinned = simulate_connections(plan.stops[1].endpoints, len(ZONES), keeping, np.random.default_rng(1))
    found = pinned.target[np.searchsorted(pinned.times_s, 69.0) - 1]
    assert np.isin(found[:2], (STALE, SILENT)).sum(axis=1).tolist() == [20, 0]


@pytest.mark.slow
def test_session_affinity_leads_to_a_dead_pod_for_as_long_as_it_is_an_endpoint(tmp_path: Path) -> None:
    def failures(node: str, service: Fields) -> int:
        return failed(paths(kept(tmp_path, STOP | {"selector": {"nodes": [node]}}, {}, answer_s=1, service=service)))

    by_node = {node: failures(node, {"sessionAffinity": "ClientIP"}) for node in ON}
    assert sorted(by_node.values())[:2] == [0, 0]
    assert max(by_node.values()) == pytest.approx(3 * failures(max(by_node, key=by_node.get), {}), rel=0.1)


# ---- what the first lines say ----------------------------------------------------------------------------------------

KILL = {"kind": "PodChaos", "action": "pod-kill", "selector": WEB, "at": "10s"}
RETRIES = {"attempts": 5, "backoff": "5s", "source": "chosen"}


def one_pod(folder: Path, web: Fields, proxy: Fields | None = None, fault: Fields = KILL, **fields: Any) -> Any:
    stations = [{"step": "default/web", **CHOSEN, **web}, {"step": "*", **CHOSEN, **(proxy or {})}]
    return world(folder, **{"faults": [fault], "on": ["b1"], "rate": 20, "stations": stations, **fields})


@pytest.mark.slow
def test_an_outage_that_retries_bridge_is_not_said_to_fail_requests(tmp_path: Path) -> None:
    case = one_pod(tmp_path, {"retries": RETRIES})
    for result in (paths(case), simulate(case)):
        (row,) = result.tables["bridged"].rows()
        assert (row["failed"], row["by"]) == (0, RETRY)


@pytest.mark.parametrize("hit_ratio", [0.5, 1])
def test_an_outage_behind_a_cache_is_not_said_to_fail_all_requests(tmp_path: Path, hit_ratio: float) -> None:
    result = simulate(one_pod(tmp_path, {}, {"hitRatio": hit_ratio}))
    assert "fails" not in [row["state"] for row in result.tables["failing"].rows() if row["kind"] == "Path"]


@pytest.mark.slow
def test_of_an_outage_that_is_partly_bridged_the_failures_are_counted(tmp_path: Path) -> None:
    result = simulate(one_pod(tmp_path, {"retries": RETRIES | {"attempts": 1, "backoff": "4s"}}, rate=200))
    (row,) = result.tables["bridged"].rows()
    assert row["sent"] - row["failed"] == about(200 * (4 - 1))  # callers know of the new pod 1 s after the graph
    assert row["by"] == RETRY


@pytest.mark.slow
def test_calls_that_wait_for_a_pool_during_an_outage_are_not_said_to_fail(tmp_path: Path) -> None:
    page = path("page", ["proxy", "default/web"], answerTimeout="12s")
    result = simulate(one_pod(tmp_path, {"pool": 5}, fault=HANG | {"duration": "9s"}, paths=[page]))
    assert result.tables["bridged"].columns["by"] == [WAIT]


@pytest.mark.slow
def test_an_outage_that_nothing_bridges_fails_all_requests(tmp_path: Path) -> None:
    result = simulate(one_pod(tmp_path, {}))
    assert "Path" in result.tables["failing"].columns["kind"]
    assert "bridged" not in result.tables


@pytest.mark.slow
def test_tries_that_find_no_endpoint_are_counted(tmp_path: Path) -> None:
    scale = {"kind": "Operation", "action": "scale", "selector": WEB, "at": "10s", "parameters": {"replicas": 0}}
    answer = gxsim.paths(one_pod(tmp_path, {"retries": RETRIES | {"attempts": 2, "backoff": "1s"}}, fault=scale))
    assert any("3.0" in line for line in first_lines(answer))


@pytest.mark.slow
def test_a_rate_limit_that_fails_requests_has_a_remedy(tmp_path: Path) -> None:
    answer = gxsim.paths(world(tmp_path, faults=[], edge={"rateLimit": 0.01}))
    assert Like("...proxy...0.01/s...raise the limit...") in first_lines(answer)


def test_a_rate_may_name_a_service_without_its_namespace(tmp_path: Path) -> None:
    case = world(tmp_path, faults=[])
    assert paths(case, rate="web=10").traffic.tally.sent.sum() == about(700)
    with pytest.raises(ScenarioError, match="two rates"):
        paths(case, rate=["web=10", "default/web=20"])
