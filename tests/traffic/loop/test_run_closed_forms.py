"""Compare repeated visits, closed-loop users, nested retries, cold caches and rate limits with closed forms."""

import math
from pathlib import Path
from typing import Any

import pytest

from gxsim.analysis.inputs.case import load
from gxsim.analysis.questions.scenario.traffic_problems import ProblemKind, find_problems
from gxsim.errors import ScenarioError
from gxsim.traffic.loop import build
from gxsim.traffic.topology.call_order import count_dns_queries
from gxsim.util.kernels.waiting import mean_wait
from tests.support.cases.dependencies import application, node
from tests.support.cases.traffic import paths, scale
from tests.support.cases.web_app import saved
from tests.support.small_world import EAST, path, small_world

FRONT, BACK = "default/front", "default/back"
SCALED = "default/Deployment/front"
ON_BACK = {"kind": "PodChaos", "selector": {"namespaces": ["default"], "labelSelectors": {"app": "back"}}, "at": "100s"}
PATIENT = {"answerTimeout": "1h"}


def problem(tables, kind):
    return next(problem for problem in find_problems(tables) if problem.kind is kind)


def station(step: str, service: str, servers: int = 1000, **fields: Any) -> dict:
    return {"step": step, "serviceTime": service, "servers": servers, "source": "chosen", **fields}


def users(**fields: Any) -> list[dict]:
    return [{"name": "east", **EAST, "edge": "one", "source": "chosen", **fields}]


def played(folder: Path, steps: list[str], *stations: dict, of_path: dict | None = None, **model: Any):
    every = [*stations, station("*", "1us")]
    return paths(small_world(folder, paths=[path("page", steps, **of_path or {})], stations=every, **model)).tables


def row(tables, name: str, **wanted: Any) -> dict:
    return next(one for one in tables[name].rows() if wanted.items() <= one.items())


# ---- the same Service several times ----------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(
    ("steps", "of_path"),
    [
        ([FRONT, BACK, BACK, BACK], {}),
        ([FRONT, BACK], {"repeats": {BACK: 3}}),
        ([FRONT, BACK, "proxy", BACK, "proxy", BACK], {"callers": {"proxy": FRONT, BACK: FRONT}}),
    ],
)
def test_three_visits_load_a_station_three_times(tmp_path: Path, steps: list[str], of_path: dict) -> None:
    """Visits to an exponential first-come first-served station keep the product form (Kelly 1975)."""
    tables = played(tmp_path, steps, station(BACK, "1ms", 1), of_path=of_path, populations=users(rate=200))
    stay_s = 0.001 + mean_wait(1, arrival_rate=600, service_time_s=0.001)
    assert row(tables, "paths")["mean_s"] == pytest.approx(3 * stay_s, rel=0.04)
    assert row(tables, "saturation", step=BACK)["saturation_rate"] == pytest.approx(1000 / 3, rel=0.01)


@pytest.mark.slow
def test_a_step_is_repeated_with_all_that_it_calls(tmp_path: Path) -> None:
    tables = played(
        tmp_path, ["proxy", FRONT, BACK], of_path={"repeats": {FRONT: 2, BACK: 5}}, populations=users(rate=5)
    )
    sent = row(tables, "paths")["rate"]
    assert [row(tables, "stations", step=s)["visits_per_second"] / sent for s in (FRONT, BACK)] == pytest.approx(
        [2, 10]
    )


@pytest.mark.parametrize(
    ("name", "config", "queries"),
    [
        ("s3.amazonaws.com", {}, 4),
        ("s3.amazonaws.com", {"searches": ["ec2.internal"]}, 5),
        ("s3.amazonaws.com", {"options": [{"name": "ndots", "value": "1"}]}, 1),
        ("s3.amazonaws.com.", {}, 1),
        ("db", {}, 1),
        ("db.shop", {}, 2),
        ("db.shop.svc.cluster.local", {}, 4),
    ],
)
def test_a_name_is_tried_in_the_search_list_as_ndots_says(tmp_path: Path, name: str, config: dict, queries) -> None:
    web, service = application("web", "a")
    web["spec"]["template"]["spec"]["dnsConfig"] = config
    template = load(saved(tmp_path, "cluster.json", node("a"), web, service)).cluster.workloads[0].template
    assert count_dns_queries(name, template, {"shop/db": None}) == queries


@pytest.mark.slow
def test_servers_that_are_held_for_each_other_never_answer(tmp_path: Path) -> None:
    held = station(BACK, "1ms", 1, holds=True)
    tables = played(tmp_path, [BACK, FRONT, BACK], held, populations=users(rate=1))
    assert row(tables, "paths")["answered"] == 0


# ---- users who wait --------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("count", [1, 10, 40])
def test_users_who_wait_send_as_the_machine_repairman_model_says(tmp_path: Path, count: int) -> None:
    tables = played(tmp_path, [BACK], station(BACK, "10ms", 1), populations=users(users=count, think="200ms"))
    idle = 1 / sum(math.perm(count, busy) * (0.01 / 0.2) ** busy for busy in range(count + 1))
    assert row(tables, "paths")["rate"] == pytest.approx((1 - idle) / 0.01, rel=0.04)


@pytest.mark.slow
def test_fifty_workers_get_what_their_pools_give(tmp_path: Path) -> None:
    tables = played(
        tmp_path, [FRONT, BACK], station(BACK, "1.2s", pool=2, scv=0), of_path=PATIENT, populations=users(users=500)
    )
    assert row(tables, "stations", step=BACK)["visits_per_second"] == pytest.approx(2 * 2 / 1.2, rel=0.3)
    assert row(tables, "stations", step=f"{FRONT} > {BACK}")["utilisation_percent"] > 97


@pytest.mark.slow
def test_a_call_waits_for_a_connection_no_longer_than_the_pool_says(tmp_path: Path) -> None:
    pooled = station(BACK, "1s", pool=1, scv=0, poolTimeout="2s")
    found = row(played(tmp_path, [FRONT, BACK], pooled, populations=users(rate=20)), "paths")
    assert found["answered"] == pytest.approx(2 * 600, abs=8)
    assert (found["full"], found["p50_s"]) == (found["sent"] - found["answered"], pytest.approx(2.93, abs=0.1))


@pytest.mark.slow
def test_a_queue_that_outgrows_the_memory_is_refused(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(build, "MAX_CALLS", 1000)
    with pytest.raises(ScenarioError, match=f"the queue at {FRONT} > {BACK} grows without bound"):
        played(tmp_path, [FRONT, BACK], station(BACK, "1s", pool=1), populations=users(rate=20))


# ---- retries ---------------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(
    ("outer", "calls"), [({}, 3 * 2 * 4), ({"afterErrors": False}, 3 * 4), ({"timeout": "1s"}, 24)]
)
def test_retries_of_users_and_two_callers_multiply(tmp_path: Path, outer: dict, calls: int) -> None:
    tables = played(
        tmp_path,
        ["proxy", FRONT, BACK],
        station(FRONT, "1ms", retries={"attempts": 1, "source": "chosen", **outer}),
        station(BACK, "1ms", retries={"attempts": 3, "timeout": "500ms", "source": "chosen"}),
        populations=users(rate=5, retries={"attempts": 2, "source": "chosen"}),
        faults=[ON_BACK | {"action": "pod-unresponsive"}],
    )
    hanging, sent = (
        row(tables, name, phase="undetected", **w) for name, w in (("stations", {"step": BACK}), ("paths", {}))
    )
    assert hanging["unserved_per_second"] == pytest.approx(calls * sent["rate"], rel=0.002)
    assert f" {calls}.0 " in problem(tables, ProblemKind.RETRY_AMPLIFICATION).text


@pytest.mark.slow
def test_each_try_has_its_own_chance_to_be_too_slow(tmp_path: Path) -> None:
    impatient = station(BACK, "100ms", retries={"attempts": 2, "timeout": "100ms", "source": "chosen"})
    found = row(played(tmp_path, [FRONT, BACK], impatient, populations=users(rate=100)), "paths")
    assert found["timed_out"] / found["sent"] == pytest.approx(math.exp(-3), rel=0.06)


# ---- caches ----------------------------------------------------------------------------------------------------------


def cached(folder: Path, rate: float, database: dict, **cache: Any):
    """back is the cache, which restarts, and the proxy stands for the database."""
    of_path, restart = {"callers": {"proxy": FRONT}}, [ON_BACK | {"action": "container-kill"}]
    stations = station(BACK, "1us", passedOver=True, **cache), database
    return played(
        folder, [FRONT, BACK, "proxy"], *stations, of_path=of_path, populations=users(rate=rate), faults=restart
    )


@pytest.mark.slow
@pytest.mark.parametrize(("rate", "pages"), [(200, 10_000), (400, 5_000)])
def test_a_cache_fills_as_coupons_are_collected(tmp_path: Path, rate: int, pages: int) -> None:
    tables = cached(tmp_path, rate, station("proxy", "1ms"), hitRatio=0.9, pages=pages)
    start = row(tables, "caches")
    assert start["warm_s"] - start["empty_s"] == pytest.approx(pages * math.log(100) / (0.9 * rate), rel=0.06)
    assert problem(tables, ProblemKind.COLD_CACHE).step == start["step"]


@pytest.mark.slow
def test_a_cache_fills_no_faster_than_its_database_answers(tmp_path: Path) -> None:
    tables = cached(tmp_path, 200, station("proxy", "100ms", 4), hitRatio=0.94, pages=10_000)
    start = row(tables, "caches")
    assert start["warm_s"] - start["empty_s"] > 10_000 / 40
    assert row(tables, "stations", step="proxy", phase="degraded")["busiest_percent"] > 95


@pytest.mark.slow
def test_a_cache_of_unknown_size_is_said_to_be_played_as_warm(tmp_path: Path) -> None:
    tables = cached(tmp_path, 1, station("proxy", "1ms"), hitRatio=0.9)
    assert row(tables, "caches")["pages"] is None
    assert "pages" in problem(tables, ProblemKind.COLD_CACHE).text


# ---- rate limits -----------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(
    ("clients", "limit", "addresses"), [(1, {"clientAddress": True}, 1), (3, {"clientAddress": True}, 3), (3, {}, 1)]
)
def test_each_pod_lets_its_rate_pass_from_each_address(tmp_path: Path, clients: int, limit: dict, addresses) -> None:
    limited = station(FRONT, "1ms", rateLimit={"rate": 5, "burst": 25, "delay": 25, "source": "chosen", **limit})
    found = row(played(tmp_path, [FRONT], limited, populations=users(rate=100, clients=clients)), "paths")
    assert found["answered"] == pytest.approx(2 * addresses * (5 * 600 + 25), rel=0.002)
    assert found["rate_limited"] == found["sent"] - found["answered"]


# ---- the limit of the database ---------------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_pod_that_gets_no_connection_fails_its_calls(tmp_path: Path) -> None:
    """Two pods keep all four connections, though they hardly use them; a third gets none."""
    more = {"kind": "Operation", "action": "scale", "selector": {"workloads": ["default/Deployment/front"]}}
    bounded, faults = (
        station(BACK, "1ms", pool=2, maxConnections=4),
        [more | {"parameters": {"replicas": 3}, "at": "1s"}],
    )
    found = list(played(tmp_path, [FRONT, BACK], bounded, populations=users(rate=50), faults=faults)["paths"].rows())
    assert sum(one["full"] for one in found) / sum(one["sent"] for one in found) == pytest.approx(1 / 3, abs=0.02)


@pytest.mark.slow
def test_failures_of_a_pod_without_connections_begin_with_that_pod(tmp_path: Path) -> None:
    bounded = station(BACK, "1ms", pool=2, maxConnections=4)
    tables = played(tmp_path, [FRONT, BACK], bounded, populations=users(rate=50), faults=[scale(SCALED, 3, "200s")])
    (failures,) = tables["request_failures"].rows()
    assert (failures["from_start"], failures["from_s"]) == (False, pytest.approx(200, abs=5))
    assert row(tables, "paths", phase="before")["answered_percent"] == 100


# ---- pods that come and go -------------------------------------------------------------------------------------------


@pytest.mark.slow_variations
def test_requests_lost_in_a_rollout_without_a_missing_endpoint_do_not_fail_from_the_start(tmp_path: Path) -> None:
    restart = {"kind": "Operation", "action": "rollout-restart", "selector": {"workloads": [SCALED]}, "at": "60s"}
    slow = station(FRONT, "10s", acceptsWhileStopping=True, endpointDelay="0s")
    (failures,) = played(tmp_path, [FRONT], slow, of_path=PATIENT, populations=users(rate=20), faults=[restart])[
        "request_failures"
    ].rows()
    assert (failures["cause"], failures["from_start"], 60 < failures["from_s"] < 70) == ("lost", False, True)


@pytest.mark.slow
def test_capacity_says_what_the_pods_carry_that_come_later(tmp_path: Path) -> None:
    more = [scale(SCALED, 4, "20s")]
    tables = played(tmp_path, [FRONT], station(FRONT, "40ms", 4), populations=users(rate=250), faults=more)
    step = row(tables, "saturation", step=FRONT)
    assert (step["later_pods"], step["later_rate"]) == (4, pytest.approx(400))


# ---- connections -----------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_the_connections_of_a_pool_leave_later_pods_idle(tmp_path: Path) -> None:
    pooled, more = station(FRONT, "1ms", pool=8), [scale(SCALED, 4, "20s")]
    tables = played(tmp_path, ["proxy", FRONT], pooled, populations=users(rate=50), faults=more)
    assert problem(tables, ProblemKind.IDLE_PODS).step == FRONT
    assert row(tables, "callers", cause="kept connections")["new_pods"] == 2


@pytest.mark.slow
def test_calls_beyond_the_connections_of_a_database_are_refused_as_erlang_says(tmp_path: Path) -> None:
    tables = played(tmp_path, [FRONT, BACK], station(BACK, "100ms", maxConnections=20), populations=users(rate=300))
    terms = [30**busy / math.factorial(busy) for busy in range(21)]
    assert row(tables, "paths")["answered_percent"] == pytest.approx(100 * (1 - terms[-1] / sum(terms)), abs=0.5)
    bottleneck = next(iter(tables["saturation"].rows()))
    assert (bottleneck["limit"], bottleneck["saturation_rate"]) == ("max connections", pytest.approx(200, abs=0.5))
