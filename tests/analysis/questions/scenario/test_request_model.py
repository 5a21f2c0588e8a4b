"""``gxsim paths`` without a Model: entry points, the calls of a request, and rates."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.questions.scenario.request_model import complete_request_model
from gxsim.cli import app
from gxsim.errors import ScenarioError
from tests.support.builders import Object
from tests.support.cases.traffic import HOST, NGINX, STOP, findings, ingress, own, played, service, written


def steps(folder: Path, *parts: list[Object]) -> list[list[str]]:
    model = complete_request_model(gxsim.load(written(folder, *parts))).model
    return [[step.removeprefix("shop/") for step in path.steps] for path in model.paths]


def test_an_ingress_leads_through_its_controller_to_all_that_its_backend_needs(tmp_path: Path) -> None:
    parts = service("proxy", image=NGINX, type="LoadBalancer"), service("web", "db"), service("db"), service("idle")
    assert steps(tmp_path, *parts, ingress("web")) == [["proxy", "web", "db"]]
    assert steps(tmp_path, *parts, ingress("web", "alb")) == [["web", "db"]]


def test_an_ingress_that_is_followed_does_not_count_as_not_modelled(tmp_path: Path) -> None:
    notes = gxsim.paths(written(tmp_path, service("web"), ingress("web"), ingress("gone")), rate=1).notes
    assert [note.subject for note in notes if note.category == "not modelled"] == ["Ingress gone"]


def test_an_http_route_leads_to_its_backends(tmp_path: Path) -> None:
    spec = {"parentRefs": [{"name": "public"}], "rules": [{"backendRefs": [{"name": "db"}]}, "no rule"]}
    route = {"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute", "spec": spec}
    route["metadata"] = {"name": "db", "namespace": "shop"}
    assert steps(tmp_path, service("web", "db"), service("db"), [route]) == [["db"]]


def test_without_routes_users_call_exposed_services_else_those_that_nothing_calls(tmp_path: Path) -> None:
    others = service("db"), service("admin"), service("cache", image="memcached")
    assert steps(tmp_path, service("web", "db", type="NodePort"), *others) == [["web", "db"]]
    assert steps(tmp_path, service("web", "db"), *others) == [["admin"], ["web", "db"]]


@pytest.mark.slow
def test_cycles_are_cut_and_shared_services_keep_one_order(tmp_path: Path) -> None:
    inner = service("cart", "db", "web"), service("stock", "db", "mail"), service("db"), service("mail", "cart")
    entries = service("web", "cart", "stock", type="NodePort"), service("api", "mail", "stock", type="NodePort")
    answer = gxsim.paths(written(tmp_path, *inner, *entries), rate=2)
    assert not len(answer.tables["request_failures"])
    assert any("cycle" in note.reason for note in answer.notes)


@pytest.mark.parametrize(
    ("rate", "expected"),
    [
        (None, {"shop/api": 50, "shop/web": 50}),
        (200, {"shop/api": 100, "shop/web": 100}),
        ("shop/web=30", {"shop/web": 30}),
        (["200", "shop/web=30"], {"shop/api": 170, "shop/web": 30}),
        ({"shop/web": 30, "shop/db": 10}, {"shop/web": 30, "shop/db": 10}),
    ],
)
def test_rates_are_those_that_are_given(tmp_path: Path, rate: Any, expected: dict[str, float]) -> None:
    case = gxsim.load(written(tmp_path, service("web", "db"), service("api"), service("db")))
    model = complete_request_model(case, rate).model
    assert {path.name: path.share * model.populations[0].rate for path in model.paths} == pytest.approx(expected)


@pytest.mark.parametrize(
    ("rate", "problem"),
    [
        ("fast", "'fast'"),
        ("shop/wbe=1", "'shop/wbe'.*'shop/web'"),
        ([10, "shop/web=20"], "20/s.*10/s"),
        ([10, 20], "twice"),
        ("shop/web=0", "above 0"),
    ],
)
def test_a_wrong_rate_is_refused(tmp_path: Path, rate: Any, problem: str) -> None:
    with pytest.raises(ScenarioError, match=f"^rate: .*{problem}"):
        complete_request_model(gxsim.load(written(tmp_path, service("web"))), rate)


def test_what_a_model_states_holds_and_its_populations_are_scaled(tmp_path: Path) -> None:
    users = [
        {"name": n, "latitude": 0, "longitude": 0, "edge": n, "rate": r, "source": "-"} for n, r in (("a", 1), ("b", 3))
    ]
    paths = [{"name": "page", "steps": ["shop/web", "shop/db"], "share": 1, "source": "-"}]
    stated = own(
        "Model", populations=users, paths=paths, stations=[{"step": "*/db", "serviceTime": "2ms", "source": "-"}]
    )
    case = gxsim.load(written(tmp_path, service("web"), service("db"), service("api", "db"), stated))
    model = complete_request_model(case, [40, "shop/api=10"]).model
    assert [population.rate for population in model.populations] == [10, 30]
    assert [(path.name, path.share) for path in model.paths] == [("page", 0.75), ("shop/api", 0.25)]
    assert [(s.step, s.assumed) for s in model.stations] == [("*/db", False), ("shop/web", True), ("shop/api", True)]


@pytest.mark.slow
def test_a_lost_node_costs_its_share_of_requests_until_the_load_balancer_knows(tmp_path: Path) -> None:
    answer = played(tmp_path, STOP | {"at": "17s"}, service("web", node="a"))
    (row,) = answer.tables["request_failures"].rows()
    assert (row["cause"], row["from_s"], row["to_s"]) == ("edge_down", 17, 40)  # checks at 24, 32 and 40 s fail
    assert row["failed"] == pytest.approx(100 * 23 / 4, rel=0.15)


@pytest.mark.slow
def test_the_event_loop_spreads_users_as_arrays_do(tmp_path: Path) -> None:
    limited = own("Model", stations=[{"step": "*", "serviceTime": "1ms", "holds": True, "source": "-"}])
    one, other = (played(tmp_path, STOP, service("web", node="a"), model) for model in ([], limited))
    assert other.traffic.plan.has_feedback
    assert one.tables["request_failures"].columns["failed"] == other.tables["request_failures"].columns["failed"]


def test_users_of_a_local_service_come_to_the_nodes_of_its_pods(tmp_path: Path) -> None:
    local = {"type": "LoadBalancer", "externalTrafficPolicy": "Local"}
    answer = played(tmp_path, STOP, service("web", node="a", **local), service("api", node="b", **local))
    assert not len(answer.tables["request_failures"])


@pytest.mark.slow
def test_what_fails_by_an_inferred_call_may_fail_and_by_a_stated_one_fails(tmp_path: Path) -> None:
    parts = service("web", "db", node="a"), service("db")
    scale = {"kind": "Operation", "action": "scale", "selector": {"workloads": ["db"]}, "parameters": {"replicas": 0}}
    need = own("Model", needs=[{"from": "shop/Deployment/web", "to": "Service/db"}])
    for stated, state in (([], "may fail"), (need, "fails")):
        answer = played(tmp_path, scale | {"at": "50s"}, *parts, stated)
        states = {(row["kind"], row["object"]): row["state"] for row in answer.tables["failing"].rows()}
        assert states["Service", "shop/web"] == states["Path", "shop/web"] == state
        assert set(answer.tables["request_failures"].columns["certain"]) == {bool(stated)}


@pytest.mark.slow
def test_failed_requests_are_attributed_to_their_step_and_cause(tmp_path: Path) -> None:
    answer = played(tmp_path, STOP, service("web", "db", node="a"), service("api", node="a"), service("db", node="d"))
    failures = list(answer.tables["request_failures"].rows())
    assert {row["cause"] for row in failures if row["certain"]} == {"edge_down"}
    assert {(row["step"], row["cause"]) for row in failures if not row["certain"]} == {
        ("shop/db", "no_endpoint"),
        ("shop/db", "no_connection"),
    }
    assert answer.tables["advice"].columns["object"] == ["shop/db"]


@pytest.mark.slow
def test_replicas_on_one_node_are_to_be_spread_and_a_drain_needs_a_budget(tmp_path: Path) -> None:
    web = service("web", replicas=2)
    term = {"weight": 100, "preference": {"matchExpressions": [{"key": HOST, "operator": "In", "values": ["d"]}]}}
    affinity = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}}
    web[0]["spec"]["template"]["spec"]["affinity"] = affinity
    assert findings(played(tmp_path, STOP, web)) == [("shop/web", "all its replicas on d")]
    assert findings(played(tmp_path, STOP | {"action": "node-drain"}, web)) == [("shop/web", "no PodDisruptionBudget")]


@pytest.mark.slow
def test_a_rollout_shows_a_missing_readiness_probe_and_the_strategy_recreate(tmp_path: Path) -> None:
    restart = {"kind": "Operation", "action": "rollout-restart", "selector": {"workloads": ["web"]}, "at": "10s"}
    web = service("web", replicas=2)
    slow = own("Model", podTimings=[{"namespaces": ["shop"], "ready": "10s"}])
    assert findings(played(tmp_path, restart, web, slow)) == [("shop/web", "no readiness probe")]
    web[0]["spec"]["strategy"] = {"type": "Recreate"}
    assert findings(played(tmp_path, restart, web))[0] == ("shop/web", "the strategy Recreate")


@pytest.mark.slow
def test_the_printed_model_is_the_one_that_is_played(tmp_path: Path) -> None:
    parts = service("proxy", image=NGINX), service("web", "db", "api"), service("api"), service("db")
    file = written(tmp_path, *parts, ingress("web"), ingress("api"), own("Model", kubernetes="v1.30.1"))
    (tmp_path / "model.yaml").write_text(CliRunner().invoke(app, ["paths", "-f", str(file), "-o", "model"]).stdout)
    one, other = (complete_request_model(gxsim.load(files)) for files in ([file], [file, tmp_path / "model.yaml"]))
    assert replace(other.model, name=one.model.name) == one.model
    assert other.scenario.horizon_s == one.scenario.horizon_s


@pytest.mark.slow
def test_assumed_service_times_give_no_latency(tmp_path: Path) -> None:
    command = ["paths", "-f", str(written(tmp_path, service("web"))), "--rate", "5"]
    brief, full = (CliRunner().invoke(app, command + more, env={"COLUMNS": "200"}).stdout for more in ([], ["-v"]))
    assert "P50" not in brief
    assert "Latency and capacity are unknown" in brief
    assert "SATURATES AT" not in full
    assert "shop/web are assumed" in full
