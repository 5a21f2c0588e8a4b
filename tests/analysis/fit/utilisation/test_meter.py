"""Demand and supply at one instant, against the utilisation law."""

import numpy as np
import pytest

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.overload_screen import OverloadScreen
from gxsim.analysis.fit.utilisation.meter import LoadMeter, find_ready_pods
from gxsim.analysis.fit.utilisation.table import Load
from gxsim.analysis.fixes.remediation.propose import propose_for_overload
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.inputs.case import resolve_case
from gxsim.kube.controllers.hpa.load import ConfiguredLoad, find_targets
from gxsim.simulation.results.overloads import Basis, Resource
from tests.support import builders as b
from tests.support.cases.call_trees import station
from tests.support.cases.effects import on, usage
from tests.support.cases.loads import DESCRIPTIONS, cluster, describe, service, traffic

CPU, WORKERS = Resource.CPU_LIMIT, Resource.WORKERS


def start_of(*objects):
    return SimulationStart(resolve_case(cluster(*objects)))


def measure(start, *failed, **load):
    state = start.state.copy()
    for name in failed:
        state.fail(state.node_index[name])
    meter = LoadMeter(start.case.model, start.state).with_state(state)
    return meter, meter.measure(find_ready_pods(state), Load(**load))


def used(start, *failed, **load):
    """Return the saturation by the name of the object and the resource."""
    meter, table = measure(start, *failed, **load)
    limits = map(table.limit, range(len(meter.limits)))
    shares = table.saturation.round(3).tolist()
    return {(limit.object.name, limit.resource): share for limit, share in zip(limits, shares, strict=True)}


def propose(start):
    meter, table = measure(start)
    assert table.saturation.max() > 1
    return propose_for_overload(meter.explain(table, int(table.saturation.argmax()))).remedy


@pytest.mark.parametrize("description", DESCRIPTIONS)
def test_survivors_share_the_load(description):
    start = start_of(*service(), describe(description, 2.4))
    assert (max(used(start).values()), max(used(start, "a").values())) == (0.8, 1.2)
    _, table = measure(start)
    basis = table.limit(int(table.saturation.argmax())).basis
    assert basis is (Basis.ASSUMED_USAGE if description == "usage" else Basis.ASSUMED_RATE)


@pytest.mark.parametrize("description", DESCRIPTIONS)
@pytest.mark.parametrize("pods", [1.98, 2.04])
def test_failures_are_screened_at_a_constant_rate(description, pods):
    start = start_of(*service(), describe(description, pods))
    assert OverloadScreen(start.state, start.case).may_overload((0,)) == (pods > 2)


def test_a_failed_caller_sends_nothing_until_it_is_replaced():
    stations = station("web", "1ms"), station("api", "100ms")
    model = traffic(24, *stations, usage=[usage("*", cpu="800m")])
    start = start_of(*service("web", 1, on("a")), *service("api"), *service("batch"), model)
    after = used(start, "a")
    assert (after["api", CPU], after["api", WORKERS], after["batch", CPU]) == (0, 0, 1.2)
    assert measure(start, "a")[1].stopped_paths == {"page"}
    without_usage = start_of(*service("web", 1, on("a")), *service("api"), traffic(24, *stations))
    assert OverloadScreen(without_usage.state, without_usage.case).may_overload((0,))


def test_a_caller_without_pods_in_the_input_still_sends():
    start = start_of(
        b.service("shop/web"), *service("api"), traffic(24, station("web", "1ms"), station("api", "100ms"))
    )
    assert used(start) == {("api", WORKERS): 0.8}


@pytest.mark.parametrize(("dns", "expected"), [({}, 0.8), ({"checkInterval": "10s"}, 1.2)])
def test_users_of_a_failed_entry_node_send_only_if_dns_moves_them(dns, expected):
    model = traffic(
        0,
        {"step": "proxy", "serviceTime": "1ms"},
        station("web", "100ms"),
        populations=[{"name": name, "edge": name, "rate": 8} for name in "abc"],
        edges=[{"name": "proxy", "nodes": list("abc")}],
        dns={"name": "www.example.com", "ttl": "1m", **dns},
    )
    assert used(start_of(*service(), model), "a")["web", WORKERS] == expected


def test_local_routing_loads_the_pod_beside_the_caller():
    workload, api = service("api")
    api["spec"]["internalTrafficPolicy"] = "Local"
    model = traffic(12, station("web", "1ms"), station("api", "100ms", cpuTime="50ms"))
    shares = used(start_of(*service("web", 1), workload, api, model))
    assert (shares["api", WORKERS], shares["api", CPU]) == (1.2, 0.6)


@pytest.mark.parametrize(("cpu", "today", "doubled"), [("100m", 0.4, 0.8), ("700m", 0.7, 1.1)])
def test_usage_beyond_the_cpu_time_does_not_follow_the_requests(cpu, today, doubled):
    model = traffic(12, station("web", "100ms", cpuTime="100ms", servers=9), usage=[usage("web", cpu=cpu)])
    start = start_of(*service(), model)
    assert (used(start)["web", CPU], used(start, paths={"page": 2})["web", CPU]) == (today, doubled)


def test_requests_of_two_services_share_the_cpu_of_their_node():
    objects = [b.node("a", cpu="2", ready=True), traffic(15, *(station(n, "100ms", cpuBound=True) for n in "xy"))]
    for name in "xy":
        objects += [b.deployment(f"shop/{name}", 1), b.service(f"shop/{name}")]
    assert used(SimulationStart(resolve_case(objects))) == {(name, Resource.NODE_CPU): 1.5 for name in "xy"}


def test_assumed_workers_are_no_limit():
    meter, _ = measure(start_of(*service(), traffic(99, station("web", "1s", assumed=True))))
    assert (meter.limits, meter.unknown_steps, meter.knows_workers) == ((), ["shop/web"], False)


def test_an_hpa_counts_only_the_visits_of_its_own_workload():
    canary = b.deployment("shop/canary", 1, labels={"app": "web", "track": "canary"})
    model = traffic(40, station("web", "1ms"), usage=[usage("web", cpu="400m")])
    start = start_of(*service(pod_spec={}), canary, b.hpa("shop/web", 3), model)
    (step,) = ConfiguredLoad(start.case.model, 0.0).workload_load(start.state, *find_targets(start.state)[0]).steps
    assert step.cpu_time_s == pytest.approx(0.4 / 10)


@pytest.mark.parametrize(
    ("pod_milli", "expected"),
    [([995, 5], 0.995), ([900, 900, 10, 10], 0.9), ([900, 500], 0.7), ([300, 10], 0.155), ([800, 800, 800, 0], 0.6)],
)
def test_only_hot_pods_beside_idle_ones_keep_their_own_load(tmp_path, pod_milli, expected):
    workload, web = service(replicas=len(pod_milli), pod_spec={})
    running = b.running(workload, np.resize(list("abc"), len(pod_milli)).tolist())
    names = [obj["metadata"]["name"] for obj in running if obj["kind"] == "Pod"]
    lines = [f"shop,{name},{milli}m,10Mi\n" for name, milli in zip(names, pod_milli, strict=True)]
    files = [
        b.write_yaml(tmp_path / "cluster.yaml", cluster(*running, web, b.hpa("shop/web", 1))),
        b.write_text(tmp_path / "usage.csv", "namespace,pod,cpu,memory\n" + "".join(lines)),
    ]
    assert used(SimulationStart(resolve_case(files))) == {("web", CPU): expected}


@pytest.mark.parametrize(
    ("image", "fields", "remedy"),
    [
        ("app", {}, Remedy.SERVERS),
        ("postgres:16", {}, Remedy.WORKERS),
        ("app", {"cpuBound": True}, Remedy.MORE_REPLICAS),
        ("postgres:16", {"cpuBound": True}, Remedy.CPU_LIMIT),
        ("postgres:16", {"servers": 99, "pool": 1}, Remedy.CONNECTION_POOL),
        ("postgres:16", {"servers": 99, "pool": 9, "maxConnections": 1}, Remedy.MAX_CONNECTIONS),
    ],
)
def test_the_fix_is_for_the_limit_that_binds(image, fields, remedy):
    model = traffic(40, station("web", "1ms"), station("db", "100ms", **fields))
    assert propose(start_of(*service(), *service("db", image=image), model)) is remedy
