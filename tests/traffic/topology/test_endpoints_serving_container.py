"""Test which container's preStop hook decides when a pod refuses connections, and the fixes for stopping pods."""

from pathlib import Path
from typing import Any

import pytest

import gxsim
from gxsim.analysis.questions.scenario.traffic_problems import ProblemKind, find_problems
from gxsim.commands.inputs.snapshot.values import pause
from gxsim.commands.traffic.paths.report.screen import serving_caveats
from gxsim.commands.traffic.paths.simulate import PathsAnswer
from gxsim.kube.decode.pods import parse_pre_stop
from gxsim.model.k8s.pod import PreStop
from tests.support.answers import advice
from tests.support.builders import Object
from tests.support.cases.traffic import findings, ingress, own, played, service, written

ROLLOUT = {"kind": "Operation", "action": "rollout-restart", "selector": {"workloads": ["web"]}, "at": "10s"}
TWO_PORTS = [{"name": "a", "port": 81, "targetPort": 9000}, {"name": "b", "port": 82, "targetPort": 8080}]
REFUSED = pytest.approx(100, abs=40)  # rate × delay


def container(name: str, port: int = 0, hook: str = "") -> Object:
    probe = {"readinessProbe": {"exec": {"command": ["true"]}, "periodSeconds": 1}}
    lifecycle = {"lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", hook]}}}} if hook else {}
    return {"name": name, "image": "any", "ports": [{"containerPort": port}] if port else [], **probe, **lifecycle}


def web(*containers: Object, replicas: int = 3, grace_s: int = 30, **spec: Any) -> list[Object]:
    objects = service("web", replicas=replicas, **spec)
    objects[0]["spec"]["template"]["spec"] = {"containers": list(containers), "terminationGracePeriodSeconds": grace_s}
    return objects


def failed(answer: PathsAnswer) -> int:
    return sum(answer.tables["request_failures"].columns["failed"])


def naming(how: str, port: int) -> list[Object]:
    """What calls *port* of web."""
    if how == "HTTPRoute":
        spec = {"parentRefs": [{"name": "gate"}], "rules": [{"backendRefs": [{"name": "web", "port": port}]}]}
        metadata = {"name": "web", "namespace": "shop"}
        return [{"apiVersion": "gateway.networking.k8s.io/v1", "kind": how, "metadata": metadata, "spec": spec}]
    if how in ("address", "stated need"):
        front = service("front", "web", type="LoadBalancer")
        front[0]["spec"]["template"]["spec"]["containers"][0]["env"][0]["value"] = f"http://web:{port}"
        path = {"name": "page", "steps": ["shop/front", "shop/web"], "share": 1, "source": "chosen"}
        return front if how == "address" else [*front, *own("Model", paths=[path])]
    (route,) = ingress("web")
    named = {"number": port} if how == "number" else {"name": "a" if port == 81 else "b"}
    route["spec"]["rules"][0]["http"]["paths"][0]["backend"]["service"]["port"] = named
    return [route]


@pytest.mark.slow
@pytest.mark.parametrize("how", ["number", "name", "HTTPRoute", "address", "stated need"])
@pytest.mark.parametrize(("sleeping", "refused"), [(8080, 0), (9000, REFUSED)])
def test_the_container_with_the_port_that_is_named_decides(
    tmp_path: Path, how: str, sleeping: int, refused: Any
) -> None:
    containers = (container(f"c{port}", port, "sleep 9" if port == sleeping else "") for port in (9000, 8080))
    answer = played(tmp_path, ROLLOUT, web(*containers, ports=TWO_PORTS), naming(how, 82))
    assert failed(answer) == refused
    assert not any("to serve" in caveat for caveat in serving_caveats(answer.traffic.plan))


METRICS_FIRST = [{"name": "metrics", "port": 9000}, {"name": "api", "port": 8080}]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("objects", "refused", "words"),
    [
        (
            web(container("side", 9000), container("app", 8080, "sleep 9"), ports=METRICS_FIRST),
            0,
            "side",
        ),
        (web(container("one", hook="sleep 9"), container("two")), 0, "two"),
        (web(container("log", hook="sleep 9"), container("app")), REFUSED, "log"),
        (web(container("proxy", 80, "sleep 9"), container("app", 8080)), 0, "app"),
        (web(container("app", 80, "nginx -s quit; sleep 9")), REFUSED, "(container app)"),
        (web(container("app", 80, "/drain --now && sleep 9")), 0, "`/drain`"),
        (web(container("one", hook="sleep 9"), container("two", hook="sleep 9")), 0, ""),
        (web(container("app", 80, "sleep 9"), container("exporter", 9000)), 0, ""),
    ],
)
def test_a_guess_that_decides_names_its_container_or_command(
    tmp_path: Path, objects: list[Object], refused: Any, words: str
) -> None:
    answer = played(tmp_path, ROLLOUT, objects)
    assert failed(answer) == refused
    remarks = [
        *serving_caveats(answer.traffic.plan),
        *(fix for fix in advice(answer) if fix.startswith("Sleep before")),
    ]
    assert words in remarks[0] if words else not remarks


def test_no_guess_is_named_where_no_pod_stops(tmp_path: Path) -> None:
    answer = gxsim.paths(written(tmp_path, web(container("one", hook="sleep 9"), container("two"))), rate=1)
    assert not serving_caveats(answer.traffic.plan)


@pytest.mark.parametrize(
    ("script", "hook"),
    [
        ("sleep 5 && nginx -s quit", PreStop(5)),
        ("echo kill it; touch /tmp/draining && /bin/sleep 2.5", PreStop(2.5)),
        ("/usr/sbin/nginx -s quit; sleep 5", PreStop(5, stops_first=True)),
        ("date\nkill -s TERM 1\nsleep 10", PreStop(10, stops_first=True)),
        ("pkill java || true; sleep 5", PreStop(5, stops_first=True)),
        ("curl -X POST localhost:15000/quitquitquit; sleep 5", PreStop(5, stops_first=True)),
        ("kill -USR1 1; sleep 5", PreStop(5, unknown_first="kill")),
        ("nginx -s quit", PreStop()),
    ],
)
def test_what_stands_before_a_sleep_is_read_also_from_a_snapshot(script: str, hook: PreStop) -> None:
    command = ["/bin/sh", "-ec", script]
    assert parse_pre_stop(command) == hook
    saved = parse_pre_stop(pause(command, None))  # type: ignore[arg-type]
    assert saved == PreStop(hook.sleep_s, hook.stops_first, hook.unknown_first and "command")


@pytest.mark.parametrize(
    "called", [service("web", replicas=0), service("web", node="a", internalTrafficPolicy="Local")]
)
def test_an_inferred_call_that_finds_no_pod_may_fail(tmp_path: Path, called: list[Object]) -> None:
    answer = gxsim.paths(written(tmp_path, service("front", "web", node="b", type="LoadBalancer"), called), rate=1)
    assert [(row["step"], row["certain"]) for row in answer.tables["request_failures"].rows()] == [("shop/web", False)]


@pytest.mark.slow_variations
def test_more_replicas_are_not_advised_for_what_a_rollout_refuses(tmp_path: Path) -> None:
    answer = played(tmp_path, ROLLOUT, web(container("app", 80), replicas=1))
    assert (failed(answer), findings(answer)) == (REFUSED, [])


@pytest.mark.slow_variations
@pytest.mark.parametrize("replicas", [0, 1, 3])
def test_a_workload_that_is_scaled_to_zero_is_called_that(tmp_path: Path, replicas: int) -> None:
    scale = {**ROLLOUT, "action": "scale", "parameters": {"replicas": 0}}
    answer = played(tmp_path, scale, web(container("app", 80), replicas=replicas), ingress("web"))
    assert findings(answer) == [("shop/web", "scaled to 0")]


@pytest.mark.slow
def test_what_pods_refuse_that_are_published_before_they_are_ready_is_put_down_to_that(tmp_path: Path) -> None:
    objects = web(container("app", 80, "sleep 5"), publishNotReadyAddresses=True)
    answer = played(tmp_path, ROLLOUT, objects, own("Model", podTimings=[{"ready": "10s"}]))
    (caller,) = answer.tables["callers"].rows()
    assert caller["requests"] == answer.tables["request_failures"].columns["failed"][0]
    assert [problem.kind for problem in find_problems(answer.tables)] == [ProblemKind.UNREADY_ENDPOINTS]


@pytest.mark.slow
@pytest.mark.parametrize(("stop", "is_advised"), [("60s", True), ("2s", False)])
def test_a_longer_grace_period_is_advised_where_it_cuts_requests_off(
    tmp_path: Path, stop: str, is_advised: bool
) -> None:
    station = {"step": "shop/web", "serviceTime": "10s", "servers": 2000, "source": "chosen"}
    model = own("Model", podTimings=[{"stop": stop}], stations=[station])
    answer = played(tmp_path, ROLLOUT, web(container("app", 80, "sleep 5"), grace_s=9), model)
    assert failed(answer)
    assert any("terminationGracePeriodSeconds" in text for text in advice(answer)) == is_advised
