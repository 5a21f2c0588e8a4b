"""Test CPU-bound pods on nodes that are short of CPU: fair shares, limits and temporary stress."""

import dataclasses
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.kube.demand.supply import build_cpu_model
from gxsim.traffic.run import run_traffic
from gxsim.traffic.topology.cpu_shares import replica_cores
from gxsim.traffic.topology.routes import plan_traffic
from gxsim.util.kernels.shares import fair_shares, share_under_stress
from gxsim.util.rng import Streams
from tests.support.builders import dump_yaml
from tests.support.small_world import small_world

FRONT = {"namespaces": ["default"], "labelSelectors": {"app": "front"}}


def filled(capacity: float, demands: list[float], weights: list[float]) -> list[float]:
    """Pour it out drop by drop: everyone who still wants something gets drops by weight."""
    given_, drop = [0.0] * len(demands), capacity / 20_000
    left = min(capacity, sum(demands))
    while left > drop / 2:
        thirsty = [i for i, demand in enumerate(demands) if given_[i] < demand - 1e-9]
        total = sum(weights[i] for i in thirsty)
        for i in thirsty:
            part = min(drop * weights[i] / total, demands[i] - given_[i])
            given_[i] += part
            left -= part
    return given_


@pytest.mark.slow
@settings(max_examples=30)
@given(st.lists(st.tuples(st.floats(0, 10), st.floats(0.5, 4)), min_size=1, max_size=6), st.floats(1, 20))
def test_shares_are_what_pouring_by_weight_gives(wants: list[tuple[float, float]], capacity: float) -> None:
    demands, weights = [demand for demand, _ in wants], [weight for _, weight in wants]
    shares = fair_shares(capacity, np.array(demands), np.array(weights))
    assert shares == pytest.approx(filled(capacity, demands, weights), abs=0.01 * capacity)
    assert shares.sum() <= capacity * (1 + 1e-12)


def test_under_contention_a_share_is_the_request_over_the_sum() -> None:
    wanted = fair_shares(4000.0, np.array([9000.0, 9000.0]), np.array([100.0, 300.0]))
    assert wanted.tolist() == [1000.0, 3000.0]


def test_threads_of_one_pod_weigh_the_same() -> None:
    assert share_under_stress(1000.0, 1000.0, 1, stress=3000.0, stressing=3) == 250.0
    assert share_under_stress(1000.0, 1000.0, 1, stress=100.0, stressing=1) == 900.0
    assert share_under_stress(1000.0, 1000.0, 1, stress=0.0, stressing=0) == 1000.0


# ---- in a run -------------------------------------------------------------------------------------------------------


def front_cores(folder: Path, limits: dict[str, str] | None, fault: dict[str, Any]) -> dict[str, list]:
    """Cores over time of the front pod on each node, while *fault* lasts from 200 s to 400 s."""
    stations = [
        {"step": "proxy", "serviceTime": "1ms", "servers": 16, "source": "chosen"},
        {"step": "default/front", "serviceTime": "10ms", "cpuBound": True},
        {"step": "default/back", "serviceTime": "10ms"},
    ]
    fault = {"kind": "StressChaos", "action": "cpu-stress", "at": "200s", "duration": "200s", **fault}
    result = simulate(small_world(folder, limits=limits, stations=stations, faults=[fault]))
    plan = plan_traffic(result.case.model, result.timeline)
    stop = plan.stops[1]
    assert stop.name == "default/front"
    assert stop.cpu is not None
    names = [node.name for node in result.state.nodes]
    return {names[node]: own for node, own in zip(stop.endpoints.replicas.node, stop.cpu.cores, strict=True)}


def test_a_busy_host_leaves_a_pod_its_request_over_the_sum(tmp_path: Path) -> None:
    """8 cores: the pod's request of 100m against the host's weight of a core, and nobody wants the rest."""
    found = front_cores(tmp_path, {"cpu": "4"}, {"selector": {"nodes": ["one"]}, "parameters": {"workers": 100}})
    assert found == {"one": [(0.0, 4.0), (200.0, pytest.approx(8 * 100 / 1100)), (400.0, 4.0)], "two": [(0.0, 4.0)]}


def test_a_host_that_wants_little_leaves_the_rest(tmp_path: Path) -> None:
    found = front_cores(tmp_path, {"cpu": "4"}, {"selector": {"nodes": ["one"]}, "parameters": {"cores": "6"}})
    assert found["one"] == [(0.0, 4.0), (200.0, 2.0), (400.0, 4.0)]


def test_a_pod_without_a_limit_has_what_its_node_has(tmp_path: Path) -> None:
    found = front_cores(tmp_path, None, {"selector": {"nodes": ["one"]}, "parameters": {"cores": "6"}})
    assert found["one"] == [(0.0, 8.0), (200.0, 2.0), (400.0, 8.0)]


def test_a_pod_without_a_limit_on_a_node_of_unknown_size_has_a_core_per_visit(tmp_path: Path) -> None:
    case = small_world(tmp_path, stations=[{"step": "*", "serviceTime": "1ms", "servers": 3, "source": "chosen"}])
    result = simulate(case)
    result.state.nodes[:] = [dataclasses.replace(n, capacity={}, allocatable={}) for n in result.state.nodes]
    stop = plan_traffic(case.model, result.timeline).stops[1]
    demand = build_cpu_model(result.state, case.model)
    cores = replica_cores(
        demand, result.timeline, stop.service.serving_container, replicas=stop.endpoints.replicas, threads=3
    )
    assert cores == ([(0.0, 3.0)], [(0.0, 3.0)])


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("app", "sidecar", "pod", "cores"),
    [("500m", "500m", None, 0.5), (None, "100m", None, 8.0), (None, "100m", "2", 2.0), ("1", None, "2", 1.0)],
)
def test_the_limit_is_that_of_the_container_which_serves(tmp_path: Path, app, sidecar, pod, cores: float) -> None:
    def resources(limit: str | None) -> dict:
        return {"resources": {"requests": {"cpu": "200m" if limit == "2" else "50m"}, "limits": {"cpu": limit}}}

    front = {"step": "default/front", "serviceTime": "1ms", "cpuBound": True}
    small_world(tmp_path, stations=[front, {"step": "*", "serviceTime": "1ms"}])
    documents = list(yaml.safe_load_all((tmp_path / "cluster.yaml").read_text()))
    for document in documents:
        if document["kind"] == "Deployment":
            spec = document["spec"]["template"]["spec"]
            spec["containers"][0] |= resources(app) if app else {}
            spec["containers"].append({"name": "log", "image": "log:1", **(resources(sidecar) if sidecar else {})})
            spec |= resources(pod) if pod else {}
    (tmp_path / "cluster.yaml").write_text(dump_yaml(documents))
    result = simulate(tmp_path / "scenario.yaml")
    assert plan_traffic(result.case.model, result.timeline).stops[1].cpu.cores == ([(0.0, cores)], [(0.0, cores)])


def test_a_stress_inside_a_pod_competes_by_threads(tmp_path: Path) -> None:
    found = front_cores(tmp_path, {"cpu": "1"}, {"selector": FRONT, "parameters": {"workers": 3}})
    assert found["one"] == [(0.0, 1.0), (200.0, 0.25), (400.0, 1.0)]


@pytest.mark.slow
def test_requests_wait_as_in_a_queue_that_serves_so_much_more_slowly(tmp_path: Path) -> None:
    """50/s of 10 ms on the 8/11 of a core that a busy host leaves: M/M/1-PS with a service time of 13.75 ms."""
    stations = [
        {"step": "proxy", "serviceTime": "1ms", "servers": 16, "source": "chosen"},
        {"step": "default/front", "serviceTime": "10ms", "cpuBound": True, "source": "chosen"},
        {"step": "default/back", "serviceTime": "1ms", "servers": 50, "source": "chosen"},
    ]
    stress = {"name": "f", "kind": "StressChaos", "action": "cpu-stress", "duration": "600s"}
    stress |= {"selector": {"nodes": ["one", "two"]}, "parameters": {"workers": 100}}
    result = simulate(small_world(tmp_path, limits={"cpu": "1"}, stations=stations, faults=[stress]))
    traffic = run_traffic(result.case.model, result.timeline, Streams(1))
    visits, _, waited_s, served_s = traffic.tally.steps[0][1].sum(axis=1)
    assert (waited_s + served_s) / visits == pytest.approx(0.01375 / (1 - 0.6875), rel=0.06)
