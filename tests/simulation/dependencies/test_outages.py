"""The rules of ``find_outages``: the baseline, the control plane and unreplicated data."""

import math

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, node_stop_fault, simulate_failures
from gxsim.analysis.inputs.case import resolve_case
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import OutageKind, find_outages
from tests.support import builders
from tests.support.builders import deployment, node, running, service

FAILURE_S = 100.0


def load(folder, objects, **model):
    cluster = builders.write_list(folder / "cluster.json", builders.snapshot(*objects))
    return resolve_case(
        [cluster, builders.write_yaml(folder / "model.yaml", [builders.document("Model", "test", **model)])]
    )


def simulate(case, *faults) -> Health:
    return Health(
        next(simulate_failures(SimulationStart(case), (), [RunSpec(faults=faults, horizon_s=1800.0)])).timeline,
        case.model,
    )


def fail(*nodes, duration_s=None) -> Fault:
    return node_stop_fault(nodes, FAILURE_S, duration_s)


def api_failure(at_s, duration_s) -> Fault:
    selector = FaultSelector(pods={"shop": ("api-5d9c-0",)})
    return Fault(name="api", kind="PodChaos", action="pod-failure", selector=selector, at_s=at_s, duration_s=duration_s)


@pytest.fixture
def shop(tmp_path):
    """web on node a needs api on node b. Three other nodes run the control plane."""
    objects = [node("a"), node("b"), *(node(f"cp{index}", control_plane=True) for index in range(3))]
    for key, on in (("shop/web", "a"), ("shop/api", "b")):
        objects += [*running(deployment(key, pod_spec={"nodeSelector": {builders.HOSTNAME: on}}), [on]), service(key)]
    return load(tmp_path, objects, needs=[{"from": "shop/Deployment/web", "to": "Service/api"}])


def test_immediate_outages_include_dependants_and_need_no_baseline_run(shop):
    outages = find_outages(simulate(shop, fail("b")), lambda: pytest.fail("simulated the baseline"), from_s=FAILURE_S)
    assert [(outage.name, outage.is_direct) for outage in outages] == [("shop/api", True), ("shop/web", False)]
    assert {(outage.start_s, outage.end_s, outage.downtime_s) for outage in outages} == {(FAILURE_S, None, math.inf)}


@pytest.mark.parametrize(
    ("at_s", "duration_s", "is_preexisting"),
    [(500, 60, True), (520, 60, True), (500, 600, False)],
    ids=["same", "shifted", "longer"],
)
def test_only_downtime_beyond_the_baseline_is_new(shop, at_s, duration_s, is_preexisting):
    health, baseline = simulate(shop, api_failure(at_s, duration_s)), simulate(shop, api_failure(500, 60))
    outages = find_outages(health, baseline, from_s=FAILURE_S, include_preexisting=True)
    assert [outage.is_preexisting for outage in outages] == [is_preexisting] * 2


def test_a_failure_that_prevents_a_recovery_is_an_outage(shop):
    earlier = api_failure(50, 100)
    outages = find_outages(simulate(shop, earlier, fail("b")), simulate(shop, earlier), from_s=FAILURE_S)
    assert [(outage.name, outage.is_permanent) for outage in outages] == [("shop/api", True), ("shop/web", True)]


def test_a_broken_dependency_does_not_hide_lost_endpoints(shop):
    broken = api_failure(50, None)
    outages = find_outages(simulate(shop, broken, fail("a")), simulate(shop, broken), from_s=FAILURE_S)
    assert [outage.name for outage in outages] == ["shop/web"]


@pytest.mark.parametrize("duration_s", [None, 5.0, 600.0])
def test_a_leader_failover_is_no_outage_but_lost_quorum_is(shop, duration_s):
    assert find_outages(simulate(shop, fail("cp0", duration_s=duration_s)), from_s=FAILURE_S) == []
    outages = find_outages(simulate(shop, fail("cp0", "cp1", duration_s=duration_s)), from_s=FAILURE_S)
    assert {outage.kind for outage in outages} == {OutageKind.QUORUM, OutageKind.CONTROL_PLANE}
    assert {outage.is_permanent for outage in outages} == {duration_s is None}


@pytest.mark.parametrize(("replicas", "expected"), [(0, ["shop/db"]), (1, [])])
def test_a_service_is_down_without_the_only_copy_of_some_data(tmp_path, replicas, expected):
    objects = [node("a"), node("b"), *running(builders.stateful_set("shop/db"), ["a", "b"]), service("shop/db")]
    store = {"name": "db", "namespace": "shop", "workload": "db", "replicas": replicas, "source": "test"}
    case = load(tmp_path, objects, stores=[store])
    assert [outage.name for outage in find_outages(simulate(case, fail("b")), from_s=FAILURE_S)] == expected
    points = gxsim.check(case).tables["single_points"].rows()
    assert [row["failing"] for row in points if row["lost"] == "Node b"] == [f"Service {name}" for name in expected]
