"""Test when callers learn of endpoint changes, which endpoints they use, and what stopping pods refuse."""

from pathlib import Path

import numpy as np
import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from gxsim.analysis.inputs.case import load
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.analysis.questions.scenario.traffic_problems import ProblemKind, find_problems
from gxsim.kube.decode.pods import SLEEP
from gxsim.model.spec.users import HealthCheck
from gxsim.simulation.dependencies.entry_nodes import _verdicts
from gxsim.traffic.topology.dns import entry_node_changes
from gxsim.traffic.topology.endpoints import SILENT
from gxsim.traffic.topology.keepalive import stop_connections
from gxsim.traffic.topology.routes import TrafficPlan, endpoints_seen_from
from gxsim.util.rng import Streams
from tests.support.cases.traffic import ROLLOUT, ZONES, Fields, about, failed, paths, plan_of, world
from tests.support.small_world import path

DRAIN = {"kind": "NodeChaos", "action": "node-drain", "selector": {"nodes": ["a1"]}, "at": "10s"}
LOCAL = {"type": "NodePort", "externalTrafficPolicy": "Local"}


# ---- pods that stop -------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(("rate", "delay_s", "replicas"), [(500, 1, 3), (200, 4, 2), (1000, 0.5, 4), (300, 2, 1)])
def test_a_rollout_refuses_the_share_of_each_pod_for_the_delay(
    tmp_path: Path, rate: float, delay_s: float, replicas: int
) -> None:
    """Each of n pods gets 1/n of the requests for the delay: rate × delay in all."""
    callers = {"endpointDelay": f"{delay_s}s"}
    answer = paths(world(tmp_path, on=list(ZONES)[:replicas], rate=rate, callers=callers))
    assert failed(answer) == failed(answer, "refused") == about(rate * delay_s)
    assert answer.tables["callers"].columns["requests"] == [failed(answer)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "refusing_s", "advice"),
    [
        ({}, 1, "preStop: sleep 5 on"),
        ({"sleep_s": 2}, 0, ""),
        ({"station": {"endpointDelay": "0s"}}, 0, ""),
        ({"sleep_s": 2, "station": {"endpointDelay": "6s"}}, 4, "preStop: sleep 10 on"),
        ({"sleep_s": 9, "grace_s": 2, "station": {"endpointDelay": "3s"}}, 1, "terminationGracePeriodSeconds: 14"),
        ({"grace_s": 3}, 1, "preStop: sleep 5 and terminationGracePeriodSeconds: 10"),
        ({"station": {"acceptsWhileStopping": True}}, 0, ""),
        ({"station": {"acceptsWhileStopping": True, "endpointDelay": "5s"}}, 2, "preStop: sleep 10 on"),
        ({"service": {"clusterIP": "None"}}, 5, "preStop: sleep 10 on"),
    ],
)
def test_a_pod_refuses_from_its_signal_until_callers_know(
    tmp_path: Path, changes: Fields, refusing_s: float, advice: str
) -> None:
    answer = paths(world(tmp_path, **changes))
    assert failed(answer, "refused") == about(500 * refusing_s)
    fixes = [problem.fix for problem in find_problems(answer.tables) if problem.kind is ProblemKind.STALE_ENDPOINTS]
    assert advice in fixes[0] if advice else not fixes and not failed(answer)


@pytest.mark.slow
@pytest.mark.parametrize(
    "fault", [DRAIN, {**ROLLOUT, "action": "scale", "parameters": {"replicas": 1}}], ids=["drain", "scale"]
)
def test_one_of_two_pods_that_is_deleted_refuses_half_of_the_requests(tmp_path: Path, fault: Fields) -> None:
    assert failed(paths(world(tmp_path, faults=[fault]))) == about(250)


@pytest.mark.slow
def test_a_lost_node_is_called_for_the_delay_longer(tmp_path: Path) -> None:
    loss = {**DRAIN, "action": "node-stop", "selector": {"nodes": ["b1"]}, "at": "1s"}
    soon, late = (paths(world(tmp_path, faults=[loss], station={"endpointDelay": d})) for d in ("0s", "4s"))
    assert failed(late) - failed(soon) == about(4 * 250)
    assert "callers" not in late.tables


@pytest.mark.slow
def test_min_ready_seconds_let_callers_know_the_new_pod_before_the_old_one_stops(tmp_path: Path) -> None:
    assert failed(paths(world(tmp_path, on=["a1"], deployment={"minReadySeconds": 3}))) == about(250)


@pytest.mark.slow
def test_a_sleep_is_not_advised_where_no_other_pod_is_ready(tmp_path: Path) -> None:
    answer = paths(world(tmp_path, deployment={"strategy": {"type": "Recreate"}}))
    assert failed(answer)
    assert "callers" not in answer.tables


@pytest.mark.slow
def test_pods_that_are_not_ready_are_called_where_they_are_published(tmp_path: Path) -> None:
    """Each new pod is one of three or four endpoints for the 8 s until it answers."""
    answer = paths(world(tmp_path, sleep_s=5, service={"publishNotReadyAddresses": True}))
    assert failed(answer, "refused") > 2 * 8 * 500 / 4


@pytest.mark.parametrize(
    ("command", "slept"),
    [
        ("sh -c sleep 5 && nginx -s quit", "5"),
        ("sh -c /bin/sleep 15s; kill 1", "15"),
        ("sh -c while pgrep app; do sleep 1; done", None),
        ("sleep 2m", None),
    ],
)
def test_a_sleep_among_commands_counts_unless_it_is_in_a_loop(command: str, slept: str | None) -> None:
    match = SLEEP.search(command)
    assert (match and match[1]) == slept


@pytest.mark.slow
@pytest.mark.parametrize("unavailable", [0, 1])
def test_a_rollout_without_a_pre_stop_sleep_refuses_requests(tmp_path: Path, unavailable: int) -> None:
    strategy = {"rollingUpdate": {"maxSurge": 1 - unavailable, "maxUnavailable": unavailable}}
    problem = find_problems(simulate(world(tmp_path, deployment={"strategy": strategy})).tables)[0]
    assert (problem.kind, problem.step) == (ProblemKind.STALE_ENDPOINTS, "default/web")


# ---- traffic policies -----------------------------------------------------------------------------------------------

EVERY = {"a1": "a1 b1", "a2": "a1 b1", "b1": "a1 b1", "c1": "a1 b1"}
OWN = {"a1": "a1", "a2": "dropped", "b1": "b1", "c1": "dropped"}
NEAR = {"a1": "a1", "a2": "a1", "b1": "b1", "c1": "a1 b1"}


def reached(plan: TrafficPlan, step: int) -> dict[str, str]:
    """The nodes of the pods that a caller on each node finds at the start."""
    nodes = {}
    for node, name in enumerate(plan.node_names):
        endpoints = endpoints_seen_from(plan, plan.routes[0], step, node)
        assert endpoints.target.shape == plan.stops[plan.routes[0].stops[step]].endpoints.target.shape
        targets = endpoints.target[0, : endpoints.count[0]]
        nodes[name] = " ".join(
            sorted("dropped" if t == SILENT else plan.node_names[endpoints.replicas.node[t]] for t in targets)
        )
    return nodes


@pytest.mark.slow
@pytest.mark.parametrize(
    ("service", "external", "internal"),
    [
        (LOCAL, OWN, EVERY),
        ({"internalTrafficPolicy": "Local"}, EVERY, OWN),
        ({"trafficDistribution": "PreferClose"}, NEAR, NEAR),
        ({**LOCAL, "trafficDistribution": "PreferSameZone"}, OWN, NEAR),
        ({"internalTrafficPolicy": "Local", "clusterIP": "None"}, EVERY, EVERY),
    ],
)
def test_callers_find_the_endpoints_that_kube_proxy_gives_them(
    tmp_path: Path, service: Fields, external: Fields, internal: Fields
) -> None:
    case = world(tmp_path, faults=[], service=service)
    assert reached(plan_of(case), 1) == external
    other = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "front", "namespace": "default"}}
    other["spec"] = {"selector": {"app": "web"}, "ports": [{"port": 80}]}
    cluster, model = tmp_path / "cluster.yaml", tmp_path / "Model.yaml"
    cluster.write_text(f"{cluster.read_text()}---\n{yaml.safe_dump(other)}")
    model.write_text(model.read_text().replace("- proxy\n", "- default/front\n"))
    assert reached(plan_of(load(tmp_path / "Scenario.yaml")), 1) == internal


def test_the_same_node_is_preferred_then_its_zone_then_any(tmp_path: Path) -> None:
    case = world(tmp_path, faults=[], on=["a1", "a2", "b1"], service={"trafficDistribution": "PreferSameNode"})
    assert reached(plan_of(case), 1) == {"a1": "a1", "a2": "a2", "b1": "b1", "c1": "a1 a2 b1"}


def test_a_version_without_traffic_distribution_ignores_it(tmp_path: Path) -> None:
    case = world(tmp_path, faults=[], version="v1.30.4", service={"trafficDistribution": "PreferClose"})
    assert reached(plan_of(case), 1) == EVERY


@pytest.mark.slow
def test_a_drained_node_serves_while_its_pod_sleeps_and_then_drops_requests(tmp_path: Path) -> None:
    """The pod refuses from 15 s on, ends at 18 s, and the node knows that at 19 s."""
    answer = paths(world(tmp_path, faults=[DRAIN], sleep_s=5, rate=100, service=LOCAL))
    assert (failed(answer, "refused"), failed(answer, "no_connection")) == (about(400), about(5100))
    caller = max(answer.tables["callers"].rows(), key=lambda caller: caller["requests"])
    assert (caller["where"], caller["requests"]) == ("a1", failed(answer, "no_connection"))
    assert find_problems(answer.tables)[0].kind is ProblemKind.NO_LOCAL_ENDPOINT


@pytest.mark.slow
@pytest.mark.parametrize(("sleep_s", "failing_s"), [(0, 6), (4, 2), (10, 0)])
def test_requests_fail_until_the_checks_of_a_load_balancer_do(tmp_path: Path, sleep_s: int, failing_s: float) -> None:
    """The node knows at 11 s; the checks at 12, 14 and 16 s fail. The TTL of the name does not count."""
    edge, dns = {"healthCheck": {"interval": "2s", "failures": 3}}, {"name": "shop", "ttl": "5m", "source": "chosen"}
    answer = paths(world(tmp_path, faults=[DRAIN], sleep_s=sleep_s, service=LOCAL, edge=edge, dns=dns))
    assert failed(answer) == about(500 * failing_s)


def test_a_load_balancer_service_sends_to_nodes_that_have_a_pod(tmp_path: Path) -> None:
    service = {**LOCAL, "type": "LoadBalancer"}
    plan = plan_of(world(tmp_path, faults=[], on=["b1"], service=service, paths=[path("page", ["default/web"])]))
    assert [plan.node_names[node] for node in entry_node_changes(plan, 0)[1]] == ["b1"]


@pytest.mark.slow
@given(st.lists(st.booleans(), min_size=1, max_size=30), st.integers(1, 3), st.integers(1, 3), st.integers(1, 3))
def test_verdicts_equal_those_of_counting_each_check(
    passes: list[bool], interval_s: int, failures: int, successes: int
) -> None:
    check = HealthCheck(interval_s=interval_s, failures=failures, successes=successes)
    times_s, verdicts = _verdicts(check, np.arange(len(passes), dtype=float), np.array(passes))
    is_healthy, against = passes[0], 0
    for time_s in range(0, 45, interval_s):
        against = against + 1 if passes[min(time_s, len(passes) - 1)] != is_healthy else 0
        if against == (failures if is_healthy else successes):
            is_healthy, against = not is_healthy, 0
        assert verdicts[np.searchsorted(times_s, time_s, side="right") - 1] == is_healthy


# ---- kept connections -----------------------------------------------------------------------------------------------

IN_TURN = {"connections": 12, "balancing": "roundRobin"}


@pytest.mark.slow
def test_kept_connections_are_dealt_in_turn_and_stay(tmp_path: Path) -> None:
    plan = plan_of(world(tmp_path, faults=[DRAIN], on=["a1", "a2", "b1"], sleep_s=2, station=IN_TURN))
    pinned = stop_connections(plan, 1, Streams(1))[True].target
    assert [sorted(np.bincount(pinned[epoch, 0], minlength=4)) for epoch in (0, -1)] == [[0, 4, 4, 4], [0, 0, 6, 6]]


@pytest.mark.slow
def test_the_answer_says_that_kept_connections_leave_a_new_pod_idle(tmp_path: Path) -> None:
    tables = paths(world(tmp_path, faults=[DRAIN], sleep_s=2, station=IN_TURN)).tables
    (caller,) = tables["callers"].rows()
    assert (caller["step"], caller["cause"], caller["new_pods"]) == ("default/web", "kept connections", 1)
    assert [problem.kind for problem in find_problems(tables)] == [ProblemKind.IDLE_PODS]


@pytest.mark.slow
@pytest.mark.parametrize("station", [{}, IN_TURN])
def test_the_event_loop_finds_what_the_flow_finds(tmp_path: Path, station: Fields) -> None:
    cases = ({**station, "holds": holds} for holds in (False, True))
    flow, loop = (paths(world(tmp_path, faults=[DRAIN], rate=20, service=LOCAL, station=one)) for one in cases)
    for cause in ("refused", "no_connection"):
        assert failed(loop, cause) == failed(flow, cause) > 0


@pytest.mark.slow
@pytest.mark.parametrize(("sleeping", "refused"), [("sidecar", 500), ("server", 0)])
def test_only_the_sleep_of_the_container_with_the_port_counts(tmp_path: Path, sleeping: str, refused: int) -> None:
    probe = {"readinessProbe": {"tcpSocket": {"port": 80}, "periodSeconds": 1}}
    containers = {"sidecar": {}, "server": {"ports": [{"containerPort": 80}], **probe}}
    containers[sleeping] |= {"lifecycle": {"preStop": {"exec": {"command": ["sleep", "10"]}}}}
    pod = {"containers": [{"name": name, "image": "any", **fields} for name, fields in containers.items()]}
    case = world(tmp_path, deployment={"template": {"metadata": {"labels": {"app": "web"}}, "spec": pod}})
    assert failed(paths(case), "refused") == pytest.approx(refused, rel=0.35)
