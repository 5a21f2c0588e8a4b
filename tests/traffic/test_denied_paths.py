"""Test that requests fail where a NetworkPolicy denies a hop, in both engines and in closed form."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import yaml

from gxsim.analysis.base.state.initial_state import build_initial_state
from gxsim.analysis.inputs.case import load
from gxsim.analysis.questions.scenario.request_model import complete_ignoring_policies, evaluate_path_denials
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.commands.report.render import render
from gxsim.commands.traffic.paths.simulate import PathsAnswer
from gxsim.loader.case import Case
from gxsim.traffic.loop.run import EventLoopEngine
from gxsim.traffic.vectorized.flow import VectorizedEngine
from gxsim.traffic.vectorized.tally import DENIED
from tests.support import builders
from tests.support.cases.engine import player
from tests.support.cases.traffic import paths
from tests.support.small_world import HOST, path

Object = dict[str, Any]
WEB, CHECKOUT, CART, CACHE = (f"shop/{name}" for name in ("web", "checkout", "cart", "cache"))
USUAL = {"step": "*", "serviceTime": "2ms", "servers": 50, "source": "chosen"}


def node(number: int) -> Object:
    return builders.node(f"n{number}", cpu="8", memory="16Gi", pods="30", address=f"192.0.2.{number}")


def deployment(name: str, app: str, on: int, namespace: str = "shop", calls: Sequence[str] = ()) -> Object:
    labels = {"k8s-app" if namespace == "kube-system" else "app": app, "part": name}
    env = [{"name": f"{other.upper()}_URL", "value": f"http://{other}:80"} for other in calls]
    container = {"name": "main", "image": "any", "env": env, "ports": [{"name": "http", "containerPort": 8080}]}
    pod = {"containers": [container], "nodeSelector": {HOST: f"n{on}"}}
    return builders.deployment(f"{namespace}/{name}", 1, labels=labels, pod_spec=pod)


def service(name: str, namespace: str = "shop", **fields: Any) -> Object:
    return builders.service(f"{namespace}/{name}", **{"ports": [{"port": 80, "targetPort": "http"}]} | fields)


def policy(labels: Object, side: str = "ingress", rules: Sequence[Object] = ()) -> Object:
    spec = {"podSelector": {"matchLabels": labels}, "policyTypes": [side.capitalize()], side: list(rules)}
    metadata = {"name": "cut", "namespace": "shop"}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec}


def pods(**labels: str) -> Object:
    return {"podSelector": {"matchLabels": labels}}


DNS = [
    deployment("coredns", "kube-dns", 1, "kube-system"),
    service("kube-dns", "kube-system", selector={"k8s-app": "kube-dns"}, ports=[{"port": 53, "protocol": "UDP"}]),
]
TO_DNS = {
    "to": [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kube-system"}}}],
    "ports": [{"port": 53, "protocol": "UDP"}],
}
TO_NODE_CACHE = {"to": [{"ipBlock": {"cidr": "169.254.20.10/32"}}]}
TO_OPENSHIFT_DNS = {"to": [{"namespaceSelector": {}}], "ports": [{"port": 5353, "protocol": "UDP"}]}
ONLY_WEB = policy({"app": "cart"}, rules=[{"from": [pods(app="web")]}])
HALF_OF_CART = policy({"part": "cart-1"}, rules=[{"from": [pods(app="web")]}])
NO_DNS = policy({"app": "checkout"}, "egress", [{"to": [pods(app="cart")]}])


def refused_paths(case, state=None):
    return evaluate_path_denials(
        complete_ignoring_policies(case), state or build_initial_state(case, case.placement)[0], None
    )


def shop(
    folder: Path,
    *policies: Object,
    purchase: Object | None = None,
    stations: Sequence[Object] = (),
    faults: Sequence[Object] = (),
    horizon: str = "80s",
    web: Object | None = None,
    dns: Sequence[Object] = DNS,
    calls: dict[str, list[str]] | None = None,
    **model: Any,
) -> Case:
    """Each Service has a pod on each of two nodes; with *calls*, which are settings of pods, there is no Model."""
    names = ("web", "checkout", "cart", "cache")
    objects = [node(1), node(2), *dns, service("web", type="LoadBalancer", **web or {}), *map(service, names[1:])]
    objects += [
        deployment(f"{name}-{on}", name, on, calls=(calls or {}).get(name, ())) for name in names for on in (1, 2)
    ]
    routes = [
        path("browse", [WEB, CART], share=0.5, connectTimeout="2s", answerTimeout="2s"),
        path("purchase", **{"steps": [WEB, CHECKOUT, CART], "share": 0.5, "connectTimeout": "2s", **(purchase or {})}),
    ]
    users = [{"name": "users", "latitude": 0, "longitude": 0, "rate": 40, "source": "chosen"}]
    stated = {"populations": users, "paths": routes, "stations": [*({**USUAL, **one} for one in stations), USUAL]}
    own = {"Scenario": {"horizon": horizon, "faults": list(faults)}} | ({} if calls else {"Model": stated | model})
    objects += [{"apiVersion": "gxsim/v1alpha1", "kind": kind, "spec": spec} for kind, spec in own.items()]
    (folder / "shop.yaml").write_text(builders.dump_yaml(objects))
    (folder / "policies.yaml").write_text(builders.dump_yaml(policies))
    return load([folder / "shop.yaml", *([folder / "policies.yaml"] if policies else [])])


def for_a_time(folder: Path, applied: Object, from_: str, to: str) -> list[Object]:
    (folder / "applied.yaml").write_text(yaml.safe_dump(applied))
    return [
        {"kind": "Operation", "action": "apply", "at": from_, "parameters": {"file": "applied.yaml"}},
        {"kind": "Operation", "action": "delete-policy", "at": to, "parameters": {"name": "shop/cut"}},
    ]


def phases(tables: Any, name: str) -> dict[str, Object]:
    return {row["phase"]: row for row in tables["paths"].rows() if row["path"] == name}


def failed(answer: PathsAnswer) -> dict[str, float]:
    """The share of the requests of each path that fails."""
    tally = answer.traffic.tally
    shares = 1 - tally.outcomes[:, 0].sum(axis=1) / tally.sent.sum(axis=1)
    return {route.path.name: float(share) for route, share in zip(answer.traffic.plan.routes, shares, strict=True)}


UPSTREAM = {"maxFails": 0, "source": "chosen"}
VIA_CACHE = {"steps": [WEB, CHECKOUT, CACHE, CART], "callers": {CART: CHECKOUT}}
BOTH = {"steps": [WEB, CHECKOUT, CACHE, CART]}
CACHED = [{"step": CACHE, "hitRatio": 0.75, "passedOver": True}]
NEEDS = [{"from": f"shop/Deployment/checkout-{on}", "to": "Service/cart"} for on in (1, 2)]
PURCHASES: dict[str, tuple[Object, Object, float]] = {  # the policy, what else differs, the share that fails
    "ingress": (ONLY_WEB, {}, 1),
    "egress": (policy({"app": "checkout"}, "egress", [TO_DNS]), {}, 1),
    "replies pass": (policy({"app": "cart"}, "egress"), {}, 0),
    "the port of the pod": (policy({"app": "checkout"}, rules=[{"ports": [{"port": 8080}]}]), {}, 0),
    "the port of the Service": (policy({"app": "checkout"}, rules=[{"ports": [{"port": 80}]}]), {}, 1),
    "no DNS": (NO_DNS, {}, 1),
    "no DNS, which the input lacks": (NO_DNS, {"dns": ()}, 1),
    "no DNS for a pool": (NO_DNS, {"stations": [{"step": CART, "pool": 4}]}, 1),
    "a cache of DNS on each node": (
        policy({"app": "checkout"}, "egress", [TO_NODE_CACHE, {"to": [pods(app="cart")]}]),
        {"dns": [*DNS, deployment("node-local-dns", "node-local-dns", 1, "kube-system")]},
        0,
    ),
    "the DNS of OpenShift, which the input lacks": (
        policy({"app": "checkout"}, "egress", [TO_OPENSHIFT_DNS, {"to": [pods(app="cart")]}]),
        {"dns": ()},
        0,
    ),
    "DNS, which the input lacks, and cart": (
        policy({"app": "checkout"}, "egress", [TO_DNS, {"to": [pods(app="cart")]}]),
        {"dns": ()},
        0,
    ),
    "DNS and cart": (policy({"app": "checkout"}, "egress", [TO_DNS, {"to": [pods(app="cart")]}]), {}, 0),
    "half of the called pods": (HALF_OF_CART, {}, 0.5),
    "half of the calling pods": (policy({"part": "checkout-1"}, "egress", [TO_DNS]), {"purchase": {"retries": 3}}, 0.5),
    "half, and one more endpoint": (HALF_OF_CART, {"purchase": {"retries": 1}}, 0.25),
    "half, and no patience for it": (HALF_OF_CART, {"purchase": {"retries": 1, "patience": "1s"}}, 0.5),
    "half, and two retries": (
        HALF_OF_CART,
        {"stations": [{"step": CART, "retries": {"attempts": 2, "source": "c"}}]},
        0.125,
    ),
    "half, behind an upstream": (HALF_OF_CART, {"stations": [{"step": CART, "upstream": UPSTREAM}]}, 0),
    "half, with kept connections": (HALF_OF_CART, {"stations": [{"step": CART, "connections": 4}]}, 0),
    "a cache that is passed over": (policy({"app": "cache"}), {"purchase": VIA_CACHE, "stations": CACHED}, 0),
    "what is behind a cache": (ONLY_WEB, {"purchase": VIA_CACHE, "stations": CACHED}, 0.25),
    "one of two is enough": (ONLY_WEB, {"purchase": BOTH | {"parallel": [{"steps": [CACHE, CART], "waitFor": 1}]}}, 0),
    "both are needed": (HALF_OF_CART, {"purchase": BOTH | {"parallel": [{"steps": [CACHE, CART]}]}}, 0.5),
    "a need of half of the pods": (
        policy({"part": "checkout-1"}, "egress", [TO_DNS]),
        {"purchase": {"steps": [WEB, CHECKOUT]}, "needs": NEEDS},
        0.5,
    ),
}


COMPILED = ("no DNS for a pool", "half, and two retries", "half, behind an upstream")  # the loop plays these


@pytest.mark.slow
@pytest.mark.parametrize("name", [pytest.param(n, marks=[pytest.mark.slow] * (n in COMPILED)) for n in PURCHASES])
def test_the_closed_form_gives_the_share_that_fails_when_requests_are_played(tmp_path: Path, name: str) -> None:
    cut, fields, share = PURCHASES[name]
    case = shop(tmp_path, cut, **fields)
    assert {one.path: one.share for one in refused_paths(case)} == {"browse": 0, "purchase": share}
    by_chance = 0 < share < 1 or "kept" in name  # a connection to a refused pod stays until its timeout
    assert failed(paths(case)) == {"browse": 0, "purchase": pytest.approx(share, abs=0.04 * by_chance)}


@pytest.mark.slow
def test_the_closed_form_has_the_hop_and_the_verdict(tmp_path: Path) -> None:
    (hop,) = refused_paths(shop(tmp_path, ONLY_WEB))[1].hops
    assert (hop.denial.caller, hop.denial.step, hop.denial.port, hop.certain) == (CHECKOUT, CART, (8080, "TCP"), True)
    assert [one.key for one in hop.denial.verdict.policies] == ["shop/cut"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "cause", "caller", "is_lookup"),
    [
        ("ingress", "denied", "shop/checkout", False),
        ("no DNS", "denied", "shop/checkout", True),
        ("a need of half of the pods", "needs_unmet", "shop/checkout-1", False),
    ],
)
def test_a_denied_call_has_its_policy_and_a_fix(tmp_path, name, cause, caller, is_lookup):
    cut, fields, _ = PURCHASES[name]
    result = paths(shop(tmp_path, cut, **fields))
    call = next(iter(result.tables["denied_calls"].rows()))
    assert result.tables["request_failures"].columns["cause"][0] == cause
    assert (call["caller"], call["lookup"]) == (caller, is_lookup)
    assert "shop/cut" in call["why"]
    assert "policies.yaml:1" in call["source"]
    assert caller in result.fixes.columns["text"][0]


@pytest.mark.slow
def test_a_policy_that_is_applied_and_deleted_makes_three_phases(tmp_path: Path) -> None:
    answer = paths(shop(tmp_path, faults=for_a_time(tmp_path, ONLY_WEB, "10m", "20m"), horizon="30m"))
    found = {
        name: (row["lasts_s"], round(row["answered_percent"]))
        for name, row in phases(answer.tables, "purchase").items()
    }
    assert found == {"before": (600, 100), "outage": (600, 0), "after": (600, 100)}
    assert failed(answer)["browse"] == 0
    (row,) = answer.tables["denied_calls"].rows()
    assert (row["caller"], row["called"], row["from_s"], row["to_s"]) == (CHECKOUT, CART, 600, 1200)


def cart_service(port: int | str, part: str) -> Object:
    return service("cart", selector={"part": part}, ports=[{"port": 80, "targetPort": port}])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("port", "part", "refused_s"),
    [(9999, "cart-1", [(600, 1200)]), (9090, "cart-2", []), (8080, "cart-2", [(600, 1200)])],
)
def test_calls_go_to_the_pods_and_ports_that_the_service_has_at_each_time(
    tmp_path: Path, port: int, part: str, refused_s: list
) -> None:
    blue, green = (policy({"part": f"cart-{n}"}, rules=[{"ports": [{"port": p}]}]) for n, p in ((1, 8080), (2, 9090)))
    green["metadata"]["name"] = "green"
    first = cart_service(8080, "cart-1")
    versions = {"10m": cart_service(port, part), "20m": first}
    for at, version in versions.items():
        (tmp_path / f"{at}.yaml").write_text(yaml.safe_dump(version))
    faults = [
        {"kind": "Operation", "action": "apply", "at": at, "parameters": {"file": f"{at}.yaml"}} for at in versions
    ]
    answer = paths(shop(tmp_path, blue, green, first, faults=faults, horizon="30m"))
    rows = answer.tables["denied_calls"].rows() if "denied_calls" in answer.tables else ()
    assert sorted({(row["from_s"], row["to_s"]) for row in rows}) == refused_s
    assert failed(answer)["browse"] == pytest.approx(len(refused_s) / 3, abs=0.02)


@pytest.mark.slow
def test_a_run_counts_refused_requests_of_pods_that_came_later(tmp_path: Path) -> None:
    restart = {"kind": "Operation", "action": "rollout-restart", "selector": {"workloads": ["cart-1"]}, "at": "10s"}
    case = shop(tmp_path, ONLY_WEB, faults=[restart])
    tables = simulate(replace(case, scenario=replace(case.scenario, data_plane=("traffic",)))).tables
    assert not any(row["answered"] for row in phases(tables, "purchase").values())
    assert sum(row["denied"] for row in phases(tables, "purchase").values()) > 1400


@pytest.mark.slow
def test_kept_connections_outlast_a_policy_against_lookups(tmp_path: Path) -> None:
    faults, stations = for_a_time(tmp_path, NO_DNS, "20s", "60s"), [{"step": CART, "connections": 4}]
    assert failed(paths(shop(tmp_path, faults=faults, stations=stations)))["purchase"] == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("traffic_policy", "cidr", "share"),
    [("Cluster", "192.0.2.0/24", 0), ("Cluster", "198.51.100.0/24", 0.5), ("Local", "0.0.0.0/0", 0), ("Local", "", 1)],
)
def test_users_come_with_the_address_of_a_node_unless_the_policy_is_local(
    tmp_path: Path, traffic_policy: str, cidr: str, share: float
) -> None:
    """A node always reaches its own pods."""
    cut = policy({"app": "web"}, rules=[{"from": [{"ipBlock": {"cidr": cidr}} if cidr else pods(app="cart")]}])
    case = shop(tmp_path, cut, web={"externalTrafficPolicy": traffic_policy})
    assert refused_paths(case)[0].share == share
    assert failed(paths(case))["browse"] == pytest.approx(share, abs=0.035)


@pytest.mark.slow
def test_what_depends_on_an_unknown_address_is_played_as_allowed_and_named(tmp_path: Path) -> None:
    cut = policy({"app": "web"}, rules=[{"from": [{"ipBlock": {"cidr": "198.51.100.0/24"}}]}])
    answer = paths(shop(tmp_path, cut, web={"externalTrafficPolicy": "Local"}))
    assert failed(answer) == {"browse": 0, "purchase": 0}
    assert not any(answer.tables["denied_calls"].columns["played"])
    assert "users to shop/web" in render(answer).foot.assumed[0]


@pytest.mark.parametrize(("rules", "share"), [([], 1), ([{"from": [pods(app="proxy")]}], 0)])
def test_a_cluster_ip_refuses_users_only_if_it_admits_nothing(
    tmp_path: Path, rules: list[Object], share: float
) -> None:
    case = shop(tmp_path, policy({"app": "checkout"}, rules=rules), purchase={"steps": [CHECKOUT, CART]})
    assert refused_paths(case)[1].share == share


def test_a_caller_that_stands_for_another_is_not_judged(tmp_path: Path) -> None:
    assert refused_paths(shop(tmp_path, ONLY_WEB, purchase={"indirect": [CART]}))[1].share == 0


def test_a_derived_path_may_fail_at_an_inferred_call(tmp_path: Path) -> None:
    calls = {"web": ["checkout"], "checkout": ["cart"]}
    before, after = shop(tmp_path, calls=calls), shop(tmp_path, ONLY_WEB, calls=calls)
    (only,) = refused_paths(before, build_initial_state(after, None)[0])
    assert (only.path, only.share, only.hops[0].denial.step, only.hops[0].certain) == (WEB, 1, CART, False)


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    [
        "no DNS",
        "half, and one more endpoint",
        "half, with kept connections",
        "what is behind a cache",
        "both are needed",
    ],
)
def test_the_loop_counts_what_the_arrays_do(tmp_path: Path, name: str) -> None:
    cut, fields, _ = PURCHASES[name]
    play = player(shop(tmp_path, faults=for_a_time(tmp_path, cut, "5s", "15s"), **fields), 20.0)
    arrays, loop = play(VectorizedEngine), play(EventLoopEngine, (6.0,), compiled=False)
    assert arrays["outcomes"][:, DENIED].sum() > 0
    for figure, wanted in arrays.items():
        np.testing.assert_allclose(loop[figure], wanted, rtol=1e-9, atol=1e-9, err_msg=figure)
