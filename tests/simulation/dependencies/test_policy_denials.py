"""NetworkPolicies in runs and in the dependency graph: the outages they cause in ``run``, ``lose`` and ``graph``."""

import json
import math
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.survive.result import Survival
from gxsim.errors import ScenarioError
from gxsim.loader.scenario.kinds import API_VERSION
from gxsim.model.base.table import Table
from gxsim.simulation.dependencies.graph import Vertex, service_vertex
from gxsim.simulation.dependencies.policy_denials import PolicyDenials
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, STATES, propagate_failure
from gxsim.simulation.dependencies.root_cause import RootCauseFinder
from gxsim.simulation.engine.setup import Setup
from tests.support import builders
from tests.support.answers import screen
from tests.support.cases.engine import compare
from tests.support.messages import Like

Object = dict


def api_object(version: str, kind: str, name: str, namespace: str = "shop", **fields: object) -> Object:
    return builders.resource(kind, f"{namespace}/{name}", version, **fields)


def node(number: int, **labels: str) -> Object:
    return builders.node(f"n{number}", labels=labels, address=f"192.168.0.{number}", podCIDR=f"10.42.{number}.0/24")


def workload(
    name: str, on: str = "", *, namespace: str = "shop", labels: Object | None = None, env: str = "", **spec: object
) -> Object:
    """A Deployment of one pod, which prefers the node *on*."""
    container: Object = {"name": name, "image": name, "readinessProbe": {"httpGet": {"path": "/", "port": 8080}}}
    container |= {"env": [{"name": "CART_ADDR", "value": env}]} if env else {}
    match = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [on]}]}
    preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": match}]}
    spec = {"containers": [container], **({"affinity": {"nodeAffinity": preferred}} if on else {}), **spec}
    return builders.deployment(f"{namespace}/{name}", labels=labels, pod_spec=spec)


def service(name: str, *ports: int, namespace: str = "shop", protocol: str = "TCP") -> Object:
    listed = [{"name": f"p{port}", "port": port, "protocol": protocol} for port in ports]
    listed = listed or [{"port": 80, "targetPort": 7070}]
    return builders.service(f"{namespace}/{name}", ports=listed)


def cart_at(port: int, app: str = "cart") -> Object:
    spec = {"selector": {"app": app}, "ports": [{"port": 80, "targetPort": port}]}
    return api_object("v1", "Service", "cart", spec=spec)


def policy(name: str = "deny", pods: Object | None = None, **rules: list) -> Object:
    spec = {"podSelector": {"matchLabels": pods or {}}, "policyTypes": [side.title() for side in rules] or ["Ingress"]}
    return api_object("networking.k8s.io/v1", "NetworkPolicy", name, spec=spec | rules)


def need(to: str = "Service/cart", **fields: object) -> Object:
    return {"from": "shop/Deployment/checkout", "to": to, **fields}


def applied(file: str = "later.yaml", at: str = "1m", **fields: object) -> Object:
    return {"kind": "Operation", "action": "apply", "at": at, "parameters": {"file": file}, **fields}


CART = {"app": "cart"}
NODES = [node(1), node(2), node(3)]
SHOP = [*NODES, workload("checkout", "n1"), service("checkout"), workload("cart", "n2"), service("cart")]


def write(path: Path, objects: list[Object]) -> Path:
    path.write_text("\n---\n".join(map(json.dumps, objects)))
    return path


def files(folder: Path, objects: list[Object], needs: list[Object] | None = None, **model: object) -> list[Path]:
    spec = {"needs": [need()] if needs is None else needs, **model}
    own = api_object(API_VERSION, "Model", "shop", "", spec=spec)
    return [write(folder / "cluster.yaml", objects), write(folder / "model.yaml", [own])]


def played(
    folder: Path,
    objects: list[Object],
    later: list[Object],
    faults: list[Object] | None = None,
    needs: list[Object] | None = None,
    **model: object,
) -> Result:
    write(folder / "later.yaml", later)
    spec = {"horizon": "10m", "faults": faults or [applied()]}
    scenario = write(folder / "scenario.yaml", [api_object(API_VERSION, "Scenario", "policy", "", spec=spec)])
    return gxsim.run([scenario, *files(folder, objects, needs, **model)])


def refused_s(result: Result) -> list[tuple[float, float]]:
    """When checkout cannot connect to cart."""
    names = result.timeline.pod_names
    caller, target = (next(i for i, name in enumerate(names) if name.startswith(app)) for app in ("checkout", "cart"))
    return [(one.from_s, one.to_s) for one in PolicyDenials(result.timeline).between(caller, target, 7070)]


# ---- policies that change in a run ----------------------------------------------------------------------------------


def test_a_policy_holds_from_when_it_is_applied(tmp_path: Path) -> None:
    assert refused_s(played(tmp_path, SHOP, [policy()])) == [(60, math.inf)]


def test_a_policy_is_taken_back_after_the_duration(tmp_path: Path) -> None:
    assert refused_s(played(tmp_path, SHOP, [policy()], [applied(duration="2m")])) == [(60, 180)]


def test_a_changed_policy_is_the_old_one_again_after_the_duration(tmp_path: Path) -> None:
    result = played(tmp_path, [*SHOP, policy()], [policy(ingress=[{}])], [applied(duration="2m")])
    assert refused_s(result) == [(0, 60), (180, math.inf)]


def test_a_policy_of_the_input_can_be_deleted(tmp_path: Path) -> None:
    fault = {"kind": "Operation", "action": "delete-policy", "at": "1m", "parameters": {"name": "shop/open"}}
    assert refused_s(played(tmp_path, [*SHOP, policy(), policy("open", ingress=[{}])], [], [fault])) == [(60, math.inf)]


DELETE = {"kind": "Operation", "action": "delete-policy", "at": "90s", "parameters": {"name": "shop/deny"}}
OPEN = policy(ingress=[{}])


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("before", "second", "lasts", "between", "expected"),
    [
        ([], policy(), "3m", [], [(60, 120), (120, 300)]),
        ([], OPEN, "3m", [], [(60, 120)]),
        ([], OPEN, "1m", [], [(60, 120), (180, 240)]),
        ([OPEN], policy(), "3m", [], [(60, 120), (120, 300)]),
        ([policy()], OPEN, "3m", [], [(0, 60), (60, 120), (300, math.inf)]),
        ([], policy(), "3m", [DELETE], [(60, 90), (120, 300)]),
        ([policy()], OPEN, "3m", [DELETE], [(0, 60), (60, 90), (300, math.inf)]),
    ],
)
def test_of_overlapping_changes_the_latest_holds_and_then_what_was_before_both(
    tmp_path: Path, before: list, second: Object, lasts: str, between: list, expected: list
) -> None:
    write(tmp_path / "second.yaml", [second])
    faults = [applied(duration="3m"), *between, applied("second.yaml", "2m", duration=lasts)]
    assert refused_s(played(tmp_path, [*SHOP, *before], [policy()], faults)) == expected


def namespace(team: str) -> Object:
    return builders.resource("Namespace", "shop", labels={"team": team})


OF_TEAM = policy(ingress=[{"from": [{"namespaceSelector": {"matchLabels": {"team": "a"}}}]}])


@pytest.mark.parametrize(("team", "expected"), [("c", [(60, 300)]), ("a", [(60, 120)])])
def test_overlapping_labels_of_a_namespace_end_with_those_before_both(
    tmp_path: Path, team: str, expected: list
) -> None:
    write(tmp_path / "second.yaml", [namespace(team)])
    faults = [applied(duration="3m"), applied("second.yaml", "2m", duration="3m")]
    assert refused_s(played(tmp_path, [*SHOP, namespace("a"), OF_TEAM], [namespace("b")], faults)) == expected


@pytest.mark.slow
@pytest.mark.parametrize("stop_s", [30.0, 100.0, 150.0, 270.0])
def test_a_run_whose_policies_change_goes_on_from_a_copy_of_its_state(tmp_path: Path, stop_s: float) -> None:
    write(tmp_path / "second.yaml", [policy(pods=CART, ingress=[{"ports": [{"port": 7071}]}])])
    write(tmp_path / "port.yaml", [cart_at(7071)])
    faults = [applied(duration="3m"), DELETE, applied("second.yaml", "2m", duration="3m"), applied("port.yaml", "200s")]
    case = played(tmp_path, SHOP, [policy(pods=CART)], faults, [need(kind="ready")]).case
    start = SimulationStart(case)
    state, options = start.state.copy(), {"setup": Setup(model=case.model), "faults": case.scenario.faults}
    timeline = compare(state, start.create_scheduler(state), stop_s, 600.0, **options)
    ready = timeline.changes("pod_ready")
    assert list(ready.values[ready.times_s > 0]) == [0, 1, 0, 1]


def test_a_policy_that_is_nowhere_cannot_be_deleted(tmp_path: Path) -> None:
    fault = {"kind": "Operation", "action": "delete-policy", "parameters": {"name": "shop/denny"}}
    with pytest.raises(ScenarioError, match=r"name: .*'shop/denny'.*'shop/deny'"):
        played(tmp_path, [*SHOP, policy()], [], [fault])


def test_labels_of_a_namespace_count_and_outlast_later_files_that_only_use_it(tmp_path: Path) -> None:
    write(tmp_path / "other.yaml", [service("other")])
    result = played(
        tmp_path, [*SHOP, namespace("a"), OF_TEAM], [namespace("b")], [applied(), applied("other.yaml", "2m")]
    )
    assert refused_s(result) == [(60, math.inf)]


# ---- what fails by them ---------------------------------------------------------------------------------------------

DENIED = "checkout cannot reach cart:7070: NetworkPolicy shop/deny (later.yaml:1) does not allow ingress to it"


def states(result: Result, name: str = "shop/checkout", kind: str = "Service") -> list[tuple[str, float, float]]:
    rows = (row for row in result.tables["health"].rows() if (row["object"], row["kind"]) == (name, kind))
    return [(row["state"], row["from_s"], row["to_s"]) for row in rows]


def failing(table: Table, name: str = "shop/checkout") -> Object:
    return next(row for row in table.rows() if row["object"] == name)


def test_a_refused_need_fails_and_its_first_cause_is_the_policy(tmp_path: Path) -> None:
    result = played(tmp_path, SHOP, [policy()], [applied(duration="2m")])
    row = failing(result.tables["failing"])
    assert states(result) == [("fails", 60, 180)]
    assert (row["why"], row["first_cause"]) == (DENIED, "shop/NetworkPolicy/deny")


@pytest.mark.parametrize(("port", "expected"), [(7070, []), (80, [("fails", 60, 600)])])
def test_the_port_is_that_at_the_pod(tmp_path: Path, port: int, expected: list) -> None:
    assert states(played(tmp_path, SHOP, [policy(ingress=[{"ports": [{"port": port}]}])])) == expected


def test_a_need_may_fail_where_one_of_several_ports_is_refused(tmp_path: Path) -> None:
    objects = [*SHOP[:-1], service("cart", 7070, 7071)]
    assert states(played(tmp_path, objects, [policy(ingress=[{"ports": [{"port": 7070}]}])])) == [("may fail", 60, 600)]


def test_a_need_is_degraded_where_some_pods_of_its_target_are_refused(tmp_path: Path) -> None:
    canary = workload("canary", labels={**CART, "track": "canary"})
    result = played(tmp_path, [*SHOP, canary], [policy(pods={"track": "canary"})])
    assert states(result) == [("degraded", 60, 600)]
    assert failing(result.tables["health"])["first_cause"] == "shop/NetworkPolicy/deny"


def test_a_readiness_probe_fails_without_what_a_policy_refuses(tmp_path: Path) -> None:
    result = played(tmp_path, SHOP, [policy(pods=CART)], [applied(duration="2m")], [need(kind="ready")])
    row = failing(result.tables["failing"])
    assert row["by_itself"]
    assert 60 < row["from_s"] < 100
    assert 180 <= row["to_s"] < 200
    assert row["why"].endswith(DENIED)


def test_a_new_pod_waits_for_what_a_policy_refuses(tmp_path: Path) -> None:
    kill = {"kind": "PodChaos", "action": "pod-kill", "at": "2m", "selector": {"labelSelectors": {"app": "checkout"}}}
    result = played(tmp_path, SHOP, [policy(pods=CART)], [applied(), kill], [need(kind="start")])
    assert next(result.tables["unrecovered"].rows())["why"].endswith(f"at startup; {DENIED}")


@pytest.mark.parametrize(("protocol", "expected"), [("UDP", []), ("TCP", [("may fail", 60, 600)])])
def test_lookups_go_to_port_53_over_udp(tmp_path: Path, protocol: str, expected: list) -> None:
    dns = [
        workload("kube-dns", namespace="kube-system"),
        service("kube-dns", 53, namespace="kube-system", protocol="UDP"),
    ]
    egress = [{"to": [{"podSelector": {}}]}, {"ports": [{"port": 53, "protocol": protocol}]}]
    assert states(played(tmp_path, [*SHOP, *dns], [policy(egress=egress)])) == expected


@pytest.mark.parametrize(
    ("egress", "expected"),
    [([{}], []), ([{"to": [{"ipBlock": {"cidr": "8.0.0.0/8"}}]}], [("may fail", 60, 600)]), ([], [("fails", 60, 600)])],
)
def test_a_host_outside_needs_egress(tmp_path: Path, egress: list, expected: list) -> None:
    assert states(played(tmp_path, SHOP, [policy(egress=egress)], needs=[need("External/pay.example.com")])) == expected


def test_the_api_server_needs_egress(tmp_path: Path) -> None:
    api = api_object("v1", "Service", "kubernetes", "default", spec={"ports": [{"port": 443, "targetPort": 6443}]})
    needs = [need("Service/kubernetes", namespace="default")]
    result = played(tmp_path, [*SHOP, api], [policy(egress=[{"ports": [{"port": 443}]}])], needs=needs)
    assert failing(result.tables["failing"])["why"].startswith("checkout cannot reach default/kubernetes:6443")


def test_a_path_fails_where_a_hop_is_refused(tmp_path: Path) -> None:
    paths = [
        {"name": "buy", "source": "a test", "share": 0.5, "steps": ["shop/checkout", "shop/cart"]},
        {"name": "look", "source": "a test", "share": 0.5, "steps": ["shop/checkout"]},
    ]
    result = played(tmp_path, SHOP, [policy(pods=CART)], needs=[], paths=paths)
    assert (states(result, "buy", "Path"), states(result, "look", "Path")) == ([("fails", 60, 600)], [])


@pytest.mark.slow
def test_a_webhook_that_the_api_server_cannot_reach_refuses_new_pods(tmp_path: Path) -> None:
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
    client = {"service": {"namespace": "shop", "name": "cart", "port": 80}}
    hook = {"name": "a.example.com", "clientConfig": client, "rules": [rule], "sideEffects": "None"}
    hooks = [hook | {"admissionReviewVersions": ["v1"]}]
    hooked = api_object("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "a", "", webhooks=hooks)
    kill = {"kind": "PodChaos", "action": "pod-kill", "at": "2m", "selector": {"labelSelectors": {"app": "checkout"}}}
    result = played(
        tmp_path, [*SHOP, hooked], [policy(pods=CART)], [applied(), kill], [], controlPlane={"servers": ["n3"]}
    )
    assert "context deadline exceeded" in next(result.tables["unrecovered"].rows())["why"]


def test_a_path_that_may_not_look_names_up_needs_dns(tmp_path: Path) -> None:
    dns = [
        workload("kube-dns", namespace="kube-system"),
        service("kube-dns", 53, namespace="kube-system", protocol="UDP"),
    ]
    path = {"name": "buy", "source": "a test", "share": 1, "steps": ["shop/checkout", "shop/cart"]}
    closed = policy(egress=[{"to": [{"podSelector": {}}]}])
    stations = [{"step": "*", "serviceTime": "2ms", "servers": 50, "source": "a test"}]
    result = played(tmp_path, [*SHOP, *dns], [closed], needs=[], paths=[path], stations=stations)
    path = next(row for row in result.tables["failing"].rows() if row["kind"] == "Path")
    assert (path["needs"], path["first_cause"]) == (Like("...DNS..."), "shop/NetworkPolicy/deny")


# ---- Services that change in a run ----------------------------------------------------------------------------------


def admitting(app: str, port: int) -> Object:
    return policy(app, {"app": app}, ingress=[{"ports": [{"port": port}]}])


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        (cart_at(7070), cart_at(9999), [("shop/cart", "TCP 9999", 60, None)]),
        (cart_at(9999), cart_at(7070), [("shop/cart", "TCP 9999", 0, 60)]),
        (cart_at(7070), cart_at(7071, "green"), []),
        (cart_at(7071), cart_at(7071, "green"), [("shop/cart", "TCP 7071", 0, 60)]),
        (cart_at(7070), cart_at(7070, "green"), [("shop/green", "TCP 7070", 60, None)]),
    ],
)
def test_a_need_is_judged_with_the_service_as_it_is_at_each_time(
    tmp_path: Path, before: Object, after: Object, expected: list
) -> None:
    objects = [*SHOP[:-1], workload("green"), before, admitting("cart", 7070), admitting("green", 7071)]
    result = played(tmp_path, objects, [after])
    rows = result.tables["refused_connections"].rows()
    assert [(row["target"], row["port"], row["from_s"], row["to_s"]) for row in rows] == expected
    assert states(result) == [("fails", from_s, to_s or 600) for *_, from_s, to_s in expected]


# ---- from the start -------------------------------------------------------------------------------------------------


def test_lose_says_at_once_that_a_stated_need_fails_from_the_start(tmp_path: Path) -> None:
    answer = gxsim.lose(files(tmp_path, [policy(), *SHOP]), "n3")
    assert [(need.why, need.fails) for need in answer.beginning.refused_needs] == [
        (DENIED.replace("later", "cluster"), True)
    ]
    assert answer.beginning.refused_services == ("shop/checkout",)
    assert len(answer.tables["refused_connections"]) == 0


@pytest.mark.slow
def test_survive_counts_it_as_failing_before_any_loss(tmp_path: Path) -> None:
    answer = gxsim.survive(files(tmp_path, [policy(), *SHOP]), sizes=1, score=False)
    assert failing_before(answer) == [("shop/checkout", DENIED.replace("later", "cluster"))]


def failing_before(answer: Survival) -> list[tuple[str, str]]:
    return [(row["service"], row["why"]) for row in answer.failing_before.rows()]


def test_an_inferred_need_that_is_refused_is_removed(tmp_path: Path) -> None:
    paths = files(tmp_path, [*NODES, workload("checkout", "n1", env="cart:80"), *SHOP[4:], policy()], [])
    assert [row["refused"] for row in gxsim.graph(paths).dependencies.rows() if row["source"] == "inferred"] == [
        "removed"
    ]
    assert gxsim.lose(paths, "n2").failing_objects.columns["object"] == ["shop/cart"]


def test_an_inferred_need_may_fail_by_a_policy_that_comes_later(tmp_path: Path) -> None:
    objects = [*NODES, workload("checkout", env="cart:80"), *SHOP[4:]]
    assert states(played(tmp_path, objects, [policy()], needs=[])) == [("may fail", 60, 600)]


# ---- after pods have moved ------------------------------------------------------------------------------------------


def lasting(folder: Path, objects: list[Object], lost: str) -> tuple[str, str]:
    """The state of checkout an hour after the node *lost* has failed, and its first cause; it worked before."""
    answer = gxsim.lose(files(folder, objects), lost)
    checkout = service_vertex("shop/checkout")
    assert answer.health.states.overall(checkout).states[0] < MAY_FAIL
    last = RootCauseFinder(answer.health).chain(checkout, answer.played_s)
    return (STATES[last[0].state], last[-1].vertex.qualified_name) if last else ("works", "")


@pytest.mark.slow
def test_a_caller_on_the_host_network_is_refused_once_its_target_is_on_another_node(tmp_path: Path) -> None:
    pinned = workload("checkout", nodeSelector={"kubernetes.io/hostname": "n1"}, hostNetwork=True)
    cart = workload("cart", "n1")
    drain = {"kind": "NodeChaos", "action": "node-drain", "at": "1m", "duration": "2m", "selector": {"nodes": ["n1"]}}
    result = played(tmp_path, [*NODES, pinned, service("checkout"), cart, service("cart"), policy()], [], [drain])
    assert states(result)[0][1] > 0
    assert states(result)[-1][::2] == ("fails", 600)


def test_lose_shows_a_caller_on_the_host_network_that_comes_back_elsewhere(tmp_path: Path) -> None:
    nodes = [node(1, front="", back=""), node(2, front=""), node(3, back="")]
    checkout = workload("checkout", "n1", nodeSelector={"front": ""}, hostNetwork=True)
    cart = workload("cart", "n1", nodeSelector={"back": ""})
    objects = [*nodes, checkout, service("checkout"), cart, service("cart"), policy(pods=CART)]
    assert lasting(tmp_path, objects, "n1") == ("fails", "shop/NetworkPolicy/deny")


def test_an_ip_block_of_the_pod_network_of_a_node_ends_with_that_node(tmp_path: Path) -> None:
    block = policy(pods=CART, ingress=[{"from": [{"ipBlock": {"cidr": "10.42.1.0/24"}}]}])
    assert lasting(tmp_path, [*SHOP, block], "n1") == ("fails", "shop/NetworkPolicy/deny")


@pytest.mark.slow
def test_what_a_policy_refuses_after_a_drain_outlasts_the_uncordon(tmp_path: Path) -> None:
    block = policy(pods=CART, ingress=[{"from": [{"ipBlock": {"cidr": "10.42.1.0/24"}}]}])
    paths = files(tmp_path, [*SHOP, block])
    row = failing(gxsim.drain(paths, "n1", advise=False).failing)
    assert (row["first_cause"], row["to_s"]) == ("shop/NetworkPolicy/deny", None)
    assert "until uncordon" not in screen(gxsim.drain(paths, "n1", advise=False))


@pytest.mark.slow
def test_a_refused_standby_matters_until_the_uncordon_brings_the_primary_back(tmp_path: Path) -> None:
    primary = workload("cart", labels={**CART, "role": "primary"}, nodeSelector={"kubernetes.io/hostname": "n2"})
    standby = workload("standby", "n3", labels={**CART, "role": "standby"})
    objects = [*SHOP[:5], primary, standby, service("cart"), policy(pods={"role": "standby"})]
    plan = gxsim.drain(files(tmp_path, objects), "n2", advise=False)
    assert failing(plan.failing)["to_s"] is None
    assert not plan.still_refused


def test_a_standby_with_other_labels_is_no_way_out(tmp_path: Path) -> None:
    primary = workload("cart", labels={**CART, "role": "primary"}, nodeSelector={"kubernetes.io/hostname": "n2"})
    standby = workload("standby", "n3", labels={**CART, "role": "standby"})
    objects = [*SHOP[:5], primary, standby, service("cart"), policy(pods={"role": "standby"})]
    assert lasting(tmp_path, objects, "n2") == ("fails", "shop/NetworkPolicy/deny")
    graph = gxsim.graph(files(tmp_path, objects)).graph
    assert propagate_failure(graph, [Vertex("Deployment", "shop", "cart")])[service_vertex("shop/checkout")] == FAILS


def test_a_cluster_policy_on_nodes_refuses_a_target_that_moves_to_one_of_them(tmp_path: Path) -> None:
    rule = {"action": "Deny", "to": [{"nodes": {"matchLabels": {"guarded": "yes"}}}]}
    spec = {"tier": "Admin", "priority": 1, "subject": {"namespaces": {}}, "egress": [rule]}
    guard = api_object("policy.networking.k8s.io/v1alpha2", "ClusterNetworkPolicy", "guard", "", spec=spec)
    nodes = [node(1), node(2, back=""), node(3, back="", guarded="yes")]
    objects = [
        *nodes,
        *SHOP[3:5],
        workload("cart", "n2", nodeSelector={"back": ""}, hostNetwork=True),
        service("cart"),
        guard,
    ]
    assert lasting(tmp_path, objects, "n2") == ("fails", "ClusterNetworkPolicy/guard")


def test_an_ip_block_of_the_address_of_a_pod_does_not_admit_its_successor(tmp_path: Path) -> None:
    template = workload("checkout")["spec"]["template"]
    own = {"selector": {"matchLabels": {"app": "checkout"}}, "template": template}
    replica_set = api_object("apps/v1", "ReplicaSet", "checkout", spec=own)
    replica_set["metadata"]["uid"] = "set"
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "checkout", "uid": "set", "controller": True}
    status = {"phase": "Running", "podIP": "10.42.1.7", "conditions": [{"type": "Ready", "status": "True"}]}
    pod = api_object("v1", "Pod", "checkout-a", spec=template["spec"] | {"nodeName": "n1"}, status=status)
    pod["metadata"] |= {"uid": "pod", "labels": {"app": "checkout"}, "ownerReferences": [owner]}
    block = policy(pods=CART, ingress=[{"from": [{"ipBlock": {"cidr": "10.42.1.7/32"}}]}])
    paths = files(tmp_path, [*NODES, replica_set, pod, *SHOP[4:], block], [need() | {"from": "shop/checkout"}])
    answer = gxsim.lose(paths, "n1")
    assert not answer.beginning.refused_needs
    assert failing(answer.failing_objects)["to_s"] is None
    assert answer.tables["refused_connections"].columns["caller"] == ["shop/checkout"]
    assert answer.tables["refused_connections"].columns["target"] == ["shop/cart"]
