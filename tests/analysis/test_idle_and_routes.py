"""Workloads that scale to zero are idle, and HTTPRoutes count like Ingresses."""

import pytest

import gxsim
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.errors import ScenarioError
from tests.support import builders as b
from tests.support.cases.operator_clusters import load, operator

GATEWAY_API = "gateway.networking.k8s.io/v1"
WEB = [*b.running(b.deployment("shop/web", replicas=2), "ab"), b.service("shop/web")]
AT_ZERO = [*b.running(b.deployment("shop/jobs", replicas=0), ""), b.service("shop/jobs")]
KEDA_HPA = b.hpa("shop/jobs", 1)
KEDA_HPA["metadata"]["ownerReferences"] = [b.owner_reference("ScaledObject", "jobs")]


def scaled_object(metadata=None, **spec):
    spec = {"scaleTargetRef": {"name": "jobs"}, **spec}
    return b.resource("ScaledObject", "shop/jobs", "keda.sh/v1alpha1", metadata=metadata, spec=spec)


def services_without_endpoint(case):
    return [row["object"] for row in gxsim.check(case).findings.rows() if row["rule"] == "no-endpoint"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("hpa", "down"), [(KEDA_HPA, []), (b.hpa("shop/jobs", 0), []), (b.hpa("shop/jobs", 1), ["shop/jobs"])]
)
def test_zero_replicas_are_down_unless_demand_starts_a_pod(tmp_path, hpa, down):
    case = load(tmp_path, *WEB, *AT_ZERO, hpa)
    assert services_without_endpoint(case) == down
    assert list(gxsim.survive(case).failing_before.columns["service"]) == down


@pytest.mark.slow
def test_an_idle_service_does_not_lower_availability(tmp_path):
    result = gxsim.availability(load(tmp_path, *WEB, *AT_ZERO, KEDA_HPA))
    assert "shop/jobs" not in str([list(table.rows()) for table in result.tables.values() if table.name != "notes"])


@pytest.mark.slow
@pytest.mark.parametrize(("annotations", "down"), [({}, []), ({"autoscaling.keda.sh/paused": "true"}, ["shop/jobs"])])
def test_a_scaled_object_in_manifests_makes_its_workload_idle_unless_paused(tmp_path, annotations, down):
    manifest = b.write_yaml(tmp_path / "keda.yaml", [scaled_object({"annotations": annotations})])
    assert services_without_endpoint(load(tmp_path, *WEB, *AT_ZERO, also=[manifest])) == down


def paused_at(count):
    return scaled_object({"annotations": {"autoscaling.keda.sh/paused-replicas": count}}, minReplicaCount=3)


@pytest.mark.parametrize("count", [0, 1, 5])
def test_paused_replicas_replace_the_replicas_and_the_hpa(tmp_path, count):
    manifest = b.write_yaml(tmp_path / "keda.yaml", [paused_at(str(count))])
    cluster = load(
        tmp_path, *b.running(b.deployment("shop/jobs", replicas=3), "abc"), KEDA_HPA, also=[manifest]
    ).cluster
    assert [workload.replicas for workload in cluster.workloads if workload.kind == "Deployment"] == [count]
    assert cluster.autoscalers == ()


@pytest.mark.slow
def test_diff_blames_the_scaled_object_for_a_pause():
    objects = [b.node("a"), b.deployment("shop/jobs", 3)]
    result = gxsim.diff([*objects, scaled_object(minReplicaCount=3)], [*objects, paused_at("1")])
    [finding] = (row for row in result.findings.rows() if row["rule"] == "replicas")
    assert "ScaledObject shop/jobs" in finding["fix"]


def test_paused_replicas_must_be_a_number():
    with pytest.raises(ScenarioError, match="expected a number of replicas"):
        gxsim.load([b.deployment("shop/jobs"), paused_at("true")])


@pytest.mark.slow
def test_the_plan_adds_no_replica_that_a_pause_would_remove():
    result = gxsim.survive([b.deployment("shop/jobs", 3), b.service("shop/jobs"), paused_at("1")], sizes=1, score=False)
    assert result.verdict.is_error
    assert Remedy.REPLICA not in {fix.kind for fix in result.plan.fixes}


@pytest.mark.parametrize("written", [0, 1])
def test_a_scaled_object_keeps_its_minimum(tmp_path, written):
    objects = [b.deployment("shop/jobs", replicas=written), scaled_object(minReplicaCount=3)]
    (workload,) = gxsim.load(b.write_yaml(tmp_path / "shop.yaml", objects)).cluster.workloads
    assert workload.replicas == 3


@pytest.mark.slow
def test_scaling_to_zero_under_keda_is_no_outage(tmp_path):
    old, new = (
        b.write_yaml(
            tmp_path / f"{count}.yaml", [b.deployment("shop/jobs", replicas=count), AT_ZERO[-1], scaled_object()]
        )
        for count in (1, 0)
    )
    assert list(gxsim.diff(old, new).findings.columns["rule"]) == []


@pytest.mark.slow
def test_an_idle_workload_does_not_hide_a_broken_one_behind_the_same_service(tmp_path):
    broken = b.deployment("shop/canary", labels={"app": "jobs"}, pod_spec={"nodeSelector": {"no": "node"}})
    case = load(tmp_path, *WEB, *AT_ZERO, KEDA_HPA, also=[b.write_yaml(tmp_path / "canary.yaml", [broken])])
    assert list(gxsim.survive(case).failing_before.columns["service"]) == ["shop/jobs"]


def proxy(key, on, image="envoy:1", **labels):
    name = key.partition("/")[2]
    return [*operator(key, on, image, {"app": name, **labels}), b.service(key)]


def route(*parents):
    spec = {"parentRefs": list(parents), "rules": [{"backendRefs": [{"name": "web", "port": 80}]}]}
    return b.resource("HTTPRoute", "shop/site", GATEWAY_API, spec=spec)


def routes_behind(case, service):
    hosts = ImpactClassifier(case, gxsim.place(case).state).routes_by_host
    return [host.with_kind for host, routes in hosts.items() if any(route.proxy.key == service for route in routes)]


def test_a_route_is_behind_the_proxy_of_each_gateway_in_its_namespace(tmp_path):
    label = {"gateway.networking.k8s.io/gateway-name": "public"}
    proxies = [obj for namespace in ("eu", "test", "us") for obj in proxy(f"{namespace}/edge", "c", **label)]
    case = load(tmp_path, *WEB, *proxies, route(*({"name": "public", "namespace": name} for name in ("eu", "us"))))
    assert [routes_behind(case, f"{namespace}/edge") for namespace in ("eu", "test", "us")] == [
        ["HTTPRoute shop/site"],
        [],
        ["HTTPRoute shop/site"],
    ]


def test_a_shared_controller_serves_the_routes_and_ingresses_of_its_classes(tmp_path):
    backend = {"service": {"name": "web", "port": {"number": 80}}}
    objects = [
        b.resource("GatewayClass", "main", GATEWAY_API, spec={"controllerName": "traefik.io/gateway-controller"}),
        b.resource("Gateway", "shop/public", GATEWAY_API, spec={"gatewayClassName": "main"}),
        route({"name": "public"}),
        b.resource(
            "Ingress",
            "shop/old",
            "networking.k8s.io/v1",
            spec={"ingressClassName": "traefik", "defaultBackend": backend},
        ),
    ]
    case = load(tmp_path, *WEB, *proxy("edge/proxy", "c", "traefik:3"), *objects)
    assert routes_behind(case, "edge/proxy") == ["Ingress shop/old", "HTTPRoute shop/site"]


@pytest.mark.parametrize(("steps", "replicas"), [(["shop/web", "shop/jobs"], 1), (["shop/web"], 0)])
def test_a_path_wakes_the_idle_workload_that_it_calls(tmp_path, steps, replicas):
    spec = {
        "paths": [{"name": "order", "steps": steps, "share": 1, "source": "test"}],
        "stations": [{"step": step, "serviceTime": "10ms", "servers": 1, "source": "test"} for step in steps],
    }
    model = b.write_yaml(tmp_path / "model.yaml", [{"apiVersion": "gxsim/v1alpha1", "kind": "Model", "spec": spec}])
    state = gxsim.place(load(tmp_path, *WEB, *AT_ZERO, KEDA_HPA, also=[model])).state
    assert sum(state.pod_names[pod].startswith("jobs") for pod in state.pod_ready.nonzero()[0]) == replicas
