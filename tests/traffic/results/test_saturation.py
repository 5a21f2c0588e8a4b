"""Compare saturation of the busiest pod, growing queues and database connection limits with closed forms."""

import dataclasses
import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.analysis.questions.scenario.traffic_problems import ProblemKind, find_problems
from gxsim.commands.report.render import render
from gxsim.commands.traffic.paths.simulate import PathsAnswer
from gxsim.loader.case import Case
from gxsim.traffic.capacity import compute_capacity
from gxsim.traffic.results.saturation import measure_capacity
from gxsim.traffic.topology.pool_sizes import granted_connections
from gxsim.traffic.topology.routes import plan_traffic
from tests.support.answers import grid_rows
from tests.support.cases.dependencies import application, node, own
from tests.support.cases.traffic import paths
from tests.support.cases.web_app import saved
from tests.support.small_world import EAST, WEST, network, path, small_world

POOL = "default/front > default/back"


def world(folder: Path, *, front: Any = (), back: Any = (), rates: tuple[int, int] = (50, 50), **given: Any) -> Case:
    """A minute of the small world; *front* and *back* change their stations, of 4 servers and 5 ms."""
    usual = {"serviceTime": "5ms", "servers": 4, "source": "chosen"}
    stations = [
        {**usual, "step": "default/front", **dict(front)},
        {**usual, "step": "default/back", **dict(back)},
        {**usual, "step": "proxy", "serviceTime": "1ms", "servers": 16},
    ]
    users = [
        {"name": edge, **place, "edge": edge, "rate": rate, "source": "chosen"}
        for edge, place, rate in zip(("one", "two"), (EAST, WEST), rates, strict=True)
    ]
    case = small_world(folder, stations=stations, populations=users, **given)
    return dataclasses.replace(case, scenario=dataclasses.replace(case.scenario, horizon_s=60.0))


def steps(answer: PathsAnswer) -> dict[str, dict[str, Any]]:
    return {row["step"]: row for row in answer.tables["saturation"].rows()}


@pytest.mark.slow
def test_the_pool_farthest_from_the_database_is_full_first(tmp_path: Path) -> None:
    answer = paths(world(tmp_path, back={"pool": 2, "servers": 50}, network=network("links")))
    pool = steps(answer)[POOL]
    assert (pool["node"], pool["limit"], pool["bottleneck"]) == ("one", "pool", True)
    assert pool["saturation_rate"] == pytest.approx(2 / (0.005 + 2 * 0.003) / 0.5)
    assert "growing_queues" not in answer.tables


@pytest.mark.slow
def test_a_full_pool_serves_what_its_saturation_rate_says(tmp_path: Path) -> None:
    back = {"pool": 1, "servers": 50, "serviceTime": "40ms", "scv": 0}
    answer = paths(world(tmp_path, back=back, rates=(40, 40), network=network("links")))
    served = sorted(answer.tables["growing_queues"].columns["served_rate"])
    assert served == pytest.approx([1 / 0.046, 1 / 0.042], rel=0.02)
    assert steps(answer)[POOL]["saturation_rate"] == pytest.approx(2 / 0.046)


def test_a_thread_is_held_for_the_way_to_what_it_calls(tmp_path: Path) -> None:
    case = world(tmp_path, front={"holds": True}, back={"servers": 8}, network=network("links"))
    plan = plan_traffic(case.model, simulate(case).timeline)
    assert compute_capacity(plan).saturation_rate[1] == pytest.approx(4 / (0.005 + 0.006 + 0.005) / 0.5)


def test_an_edge_saturates_in_the_region_with_most_users(tmp_path: Path) -> None:
    proxy = steps(paths(world(tmp_path, rates=(20, 80))))["proxy"]
    assert (proxy["pod"], proxy["saturation_rate"]) == ("two", pytest.approx(16_000 / 0.8))
    assert proxy["rate_without_it"] == pytest.approx(16_000)


@pytest.mark.slow
def test_one_kept_connection_leads_all_requests_to_one_pod(tmp_path: Path) -> None:
    front = steps(paths(world(tmp_path, front={"connections": 1}, rates=(100, 0))))["default/front"]
    assert front["saturation_rate"] == pytest.approx(4 / 0.005)


def test_a_step_that_is_visited_twice_saturates_at_half_the_rate(tmp_path: Path) -> None:
    case = world(tmp_path)
    twice = dataclasses.replace(case.model.paths[0], repeats={"default/back": 2})
    plan = plan_traffic(dataclasses.replace(case.model, paths=(twice,)), simulate(case).timeline)
    assert compute_capacity(plan).saturation_rate[2] == pytest.approx(400)


@pytest.mark.slow
def test_users_without_a_stated_rate_offer_what_they_sent(tmp_path: Path) -> None:
    traffic = paths(world(tmp_path)).traffic
    users = tuple(dataclasses.replace(one, rate=0.0) for one in traffic.plan.model.populations)
    plan = dataclasses.replace(traffic.plan, model=dataclasses.replace(traffic.plan.model, populations=users))
    assert measure_capacity(dataclasses.replace(traffic, plan=plan)).rate == pytest.approx(
        traffic.tally.sent.sum() / 60
    )


def test_a_lost_cache_that_is_passed_over_leaves_the_rate_of_the_database(tmp_path: Path) -> None:
    """Here back is the cache, on node two, and the two pods of front are the database."""
    page = path("page", ["proxy", "default/back", "default/front"], callers={"default/front": "proxy"})
    cache = {"hitRatio": 0.9, "passedOver": True, "serviceTime": "1ms"}
    answer = paths(world(tmp_path, back=cache, front={"serviceTime": "100ms"}, paths=[page]))
    assert steps(answer)["default/back"]["rate_without_it"] == pytest.approx(40)
    assert steps(answer)["default/front"]["saturation_rate"] == pytest.approx(800)
    assert steps(answer)["default/front"]["rate_without_cache"] == pytest.approx(80)
    (problem,) = find_problems(answer.tables)
    assert (problem.kind, problem.step) == (ProblemKind.CACHE_DEPENDENCE, "default/front")


@pytest.mark.slow
def test_a_queue_that_grows_is_called_that_and_no_percentile(tmp_path: Path) -> None:
    answer = paths(world(tmp_path, back={"serviceTime": "100ms", "scv": 0}))
    (queue,) = answer.tables["growing_queues"].rows()
    assert (queue["step"], queue["endless"]) == ("default/back", True)
    assert queue["growth_rate"] == pytest.approx(100 - 40, rel=0.1)
    users = next(grid for grid in render(answer).details() if grid.name == "paths")
    assert {phase[name] for phase in grid_rows(users) for name in ("p50", "p99")} == {"unbounded"}


@pytest.mark.slow
def test_a_queue_that_grows_while_a_link_is_slow_is_not_endless(tmp_path: Path) -> None:
    slow = {"kind": "NetworkChaos", "action": "delay", "selector": {"nodes": ["two"]}, "at": "5s", "duration": "40s"}
    faults = [{**slow, "parameters": {"latency": "200ms"}}]
    answer = paths(world(tmp_path, back={"pool": 1, "scv": 0}, rates=(8, 8), faults=faults))
    (queue,) = answer.tables["growing_queues"].rows()
    assert (queue["phase"], queue["endless"]) == ("degraded", False)
    assert queue["served_rate"] == pytest.approx(1 / 0.405, rel=0.05)


@pytest.mark.slow
def test_users_with_a_patience_keep_their_percentiles_while_a_queue_grows(tmp_path: Path) -> None:
    page = path("page", ["proxy", "default/front", "default/back"], patience="3s")
    answer = paths(world(tmp_path, back={"serviceTime": "100ms"}, paths=[page]))
    assert "growing_queues" in answer.tables
    assert not any(answer.tables["paths"].columns["endless_queue_percent"])


@pytest.mark.slow
def test_a_run_finds_the_queue_that_grows(tmp_path: Path) -> None:
    case = world(tmp_path, back={"serviceTime": "100ms"})
    result = simulate(dataclasses.replace(case, scenario=dataclasses.replace(case.scenario, data_plane=("traffic",))))
    assert all(result.tables["growing_queues"].columns["endless"])
    problem = find_problems(result.tables)[0]
    assert (problem.kind, problem.step) == (ProblemKind.OVERLOAD, "default/back")
    assert " 10 " in problem.fix


@pytest.mark.slow
@pytest.mark.parametrize("back", [{"serviceTime": "38ms"}, {"serviceTime": "100ms", "places": 20}])
def test_a_queue_that_is_long_or_bounded_does_not_grow(tmp_path: Path, back: dict[str, Any]) -> None:
    assert "growing_queues" not in paths(world(tmp_path, back=back)).tables


@pytest.mark.slow
def test_no_queue_grows_behind_the_bottleneck(tmp_path: Path) -> None:
    answer = paths(world(tmp_path, front={"serviceTime": "200ms"}, back={"serviceTime": "60ms"}))
    assert set(answer.tables["growing_queues"].columns["step"]) == {"default/front"}


def test_pods_keep_their_connections_and_later_ones_get_what_is_free() -> None:
    wanted = np.array([[10, 10, 0], [10, 10, 10], [0, 10, 10], [10, 10, 10], [10, 10, 10], [10, 10, 10]])
    granted = granted_connections(wanted, [23, 23, 23, 23, 0, 23])
    assert granted.tolist() == [[10, 10, 0], [10, 10, 3], [0, 10, 10], [3, 10, 10], [10, 10, 10], [8, 8, 7]]


@pytest.mark.slow
def test_the_limit_of_the_database_bounds_what_the_pools_carry(tmp_path: Path) -> None:
    back = {"pool": 10, "maxConnections": 2, "servers": 50, "serviceTime": "50ms", "scv": 0}
    answer = paths(world(tmp_path, back=back, rates=(40, 40)))
    pool = steps(answer)[POOL]
    assert (pool["limit"], pool["saturation_rate"]) == ("max connections", pytest.approx(2 / 0.05))
    assert sum(answer.tables["growing_queues"].columns["served_rate"]) == pytest.approx(40, rel=0.02)


@pytest.mark.slow
def test_a_further_pod_gets_the_connections_that_idle_pools_leave(tmp_path: Path) -> None:
    selector = {"workloads": ["default/Deployment/front"]}
    scale = {"kind": "Operation", "action": "scale", "selector": selector, "at": "20s", "parameters": {"replicas": 3}}
    answer = paths(world(tmp_path, back={"pool": 10, "maxConnections": 21, "servers": 50}, faults=[scale]))
    pool = steps(answer)[POOL]
    assert (pool["limit"], pool["short_connections"]) == ("pool", 1)
    assert pool["short_from_s"] >= 20
    assert pool["short_rate"] == pytest.approx(3 / 0.005)
    assert ProblemKind.CONNECTION_LIMIT in {problem.kind for problem in find_problems(answer.tables)}


@pytest.mark.slow
def test_users_behind_a_load_balancer_load_each_node_with_a_pod_alike(tmp_path: Path) -> None:
    web, service = application("web", "a")
    pods = [web | {"metadata": {"name": f"web-{n}", "namespace": "shop"}} for n in "abc"]
    pods = [
        json.loads(json.dumps(one).replace('hostname": "a"', f'hostname": "{n}"'))
        for one, n in zip(pods, "abc", strict=True)
    ]
    service["spec"] |= {"type": "LoadBalancer", "externalTrafficPolicy": "Local"}
    cluster = saved(tmp_path, "cluster.json", *map(node, "abcd"), *pods, service)
    model = own(
        tmp_path, "Model", "model.json", stations=[{"step": "shop/web", "serviceTime": "10ms", "source": "chosen"}]
    )
    step = steps(paths([cluster, model], rate=150))["shop/web"]
    assert (step["saturation_rate"], step["rate_without_it"]) == pytest.approx((300, 200))
