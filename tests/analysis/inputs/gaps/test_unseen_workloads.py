"""What counts as a workload whose pods are not simulated, each beside a similar input that does not."""

from dataclasses import replace
from functools import cache

import pytest

from gxsim.analysis.base.state.initial_state import build_unscheduled_state
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.inputs.gaps.unseen_workloads import (
    AbsentServices,
    find_api_groups,
    find_unknown_kinds,
    find_unrendered_releases,
    find_unseen_workloads,
)
from gxsim.loader.render.unrendered import PULL_REQUEST_GENERATOR, RemoteSource, Unrendered, UnrenderedCause
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.build import get_graph
from tests.support import builders as b

WEB = b.deployment("shop/web")
SYSTEM = b.running(b.deployment("kube-system/agent"), "a")


def load(*objects):
    case = resolve_case([b.node("a"), *objects])
    return case, build_unscheduled_state(case)


def list_unseen(*objects):
    return [workload.ref.name for workload in find_unseen_workloads(*load(*objects))]


def custom(kind="Broker", key="shop/events", **spec):
    return b.resource(kind, key, "example.org/v1", spec=spec)


def gateway(class_name="istio", key="shop/edge"):
    spec = {"gatewayClassName": class_name, "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}]}
    return b.resource("Gateway", key, "gateway.networking.k8s.io/v1", spec=spec)


def owned(kind, name, key="shop/events-node"):
    return b.deployment(key, metadata={"ownerReferences": [b.owner_reference(kind, name)]})


def calling(*hosts):
    variables = [{"name": f"URL_{number}", "value": f"http://{host}:80"} for number, host in enumerate(hosts)]
    return b.deployment("shop/caller", containers=[b.container(env=variables)])


BROKER, QUEUE = custom(replicas=3), custom("Queue", durable=True)


@pytest.mark.parametrize(
    ("objects", "unseen"),
    [
        pytest.param([WEB, BROKER], ["events"], id="declares pods"),
        pytest.param([WEB, b.live(BROKER)], ["events"], id="live without a pod export"),
        pytest.param([*SYSTEM, b.live(BROKER)], [], id="live in a snapshot"),
        pytest.param([*SYSTEM, BROKER], ["events"], id="manifest beside a snapshot"),
        pytest.param([BROKER, owned("Broker", "events")], [], id="owns a workload"),
        pytest.param(
            [BROKER, b.pod("shop/node", "a", owner=b.owner_reference("Broker", "events"))], [], id="owns a pod"
        ),
        pytest.param([BROKER, owned("Broker", "events", "other/node")], ["events"], id="in another namespace"),
        pytest.param([BROKER, owned("PodSet", "events-node")], ["events"], id="manifest named after it"),
        pytest.param([BROKER, b.live(owned("PodSet", "events-node"))], [], id="live owner named after it"),
        pytest.param([BROKER, b.live(owned("PodSet", "other"))], ["events"], id="another live owner"),
        pytest.param([BROKER, *b.running(b.deployment("shop/events"), "a")], ["events"], id="built-in owner"),
        pytest.param([WEB, QUEUE], [], id="not called"),
        pytest.param([calling("events"), QUEUE], ["events"], id="called"),
        pytest.param([calling("events"), QUEUE, BROKER], ["events"], id="the call is explained"),
    ],
)
def test_a_custom_resource_is_unseen_unless_its_pods_are_in_the_input(objects, unseen):
    assert list_unseen(*objects) == unseen


@pytest.mark.parametrize(
    ("objects", "namespace", "is_absent"),
    [
        ([calling("events-primary")], "shop", True),
        ([calling("events")], "other", False),
        ([calling("preventsx")], "shop", False),
        ([calling("events.other")], "other", True),
        ([calling("pod-0.events.other.svc.cluster.local")], "", True),
        ([calling("events.other.svc")], "shop", False),
        ([calling("www.events.com")], "", False),
        ([calling("events"), b.service("shop/events")], "shop", True),
        (
            [
                calling("events"),
                b.service("shop/events", type="ExternalName", externalName="example.org", selector=None),
            ],
            "shop",
            False,
        ),
        ([calling("events"), b.service("shop/events"), b.deployment("shop/events")], "shop", False),
    ],
)
def test_a_called_name_is_absent_if_it_is_in_the_cluster_and_has_no_pods(objects, namespace, is_absent):
    case, state = load(*objects)
    assert bool(AbsentServices(get_graph(state, case.model)).named_after(namespace, "events")) == is_absent


def test_an_invalid_workload_is_unseen_but_another_invalid_object_is_not():
    invalid = b.deployment("shop/broken", -1), b.service("shop/web", port=0)
    [workload] = find_unseen_workloads(*load(WEB, *invalid))
    assert (workload.ref.name, workload.is_acceptable) == ("broken", False)
    assert [workload.is_acceptable for workload in find_unseen_workloads(*load(WEB, BROKER))] == [True]


@pytest.mark.parametrize(
    ("objects", "unseen", "kinds"),
    [
        ([QUEUE], [], ["Queue"]),
        ([QUEUE], [ObjectRef("Queue", "shop", "events")], []),
        ([b.live(QUEUE)], [], []),
        ([BROKER], [], []),
        ([b.resource("HelmRelease", "flux/cache", "helm.toolkit.fluxcd.io/v2", spec={})], [], []),
        ([gateway("cloud"), b.resource("ServiceAccount", "shop/web")], [], []),
        ([QUEUE, owned("Queue", "events")], [], []),
    ],
)
def test_a_manifest_of_an_unknown_kind_may_run_pods(objects, unseen, kinds):
    assert [ref.kind for ref, _ in find_unknown_kinds(*load(WEB, *objects), unseen)] == kinds


def test_only_custom_resources_have_their_api_group_listed():
    assert find_api_groups(load(WEB, QUEUE)[0]) == {ObjectRef("Queue", "shop", "events"): "example.org"}


def gateway_class(name, controller):
    return b.resource("GatewayClass", name, "gateway.networking.k8s.io/v1", spec={"controllerName": controller})


def proxy(namespace):
    prefix = "gateway.envoyproxy.io/owning-gateway"
    return b.deployment("proxies/edge", labels={f"{prefix}-name": "edge", f"{prefix}-namespace": namespace})


@pytest.mark.parametrize(
    ("objects", "unseen"),
    [
        ([gateway(), QUEUE], ["edge"]),
        ([gateway("cloud")], []),
        ([gateway("cloud"), custom("Queue", gatewayClassName="istio")], []),
        ([gateway(), custom("Queue", "shop/istio")], ["edge"]),
        ([gateway("mesh"), gateway_class("mesh", "istio.io/gateway-controller")], ["edge"]),
        ([gateway(), gateway_class("istio", "example.org/cloud")], []),
        ([gateway(), proxy("shop")], []),
        ([gateway(), proxy("other")], ["edge"]),
        ([gateway(key="edge"), proxy("default")], []),
        ([b.live(gateway())], ["edge"]),
        ([*SYSTEM, b.live(gateway()), gateway(key="shop/new")], ["new"]),
    ],
)
def test_a_gateway_is_unseen_if_its_controller_starts_proxies_that_the_input_lacks(objects, unseen):
    assert list_unseen(WEB, *objects) == unseen


RELEASE = Unrendered(
    kind="HelmRelease",
    namespace="flux",
    name="cache",
    file="apps.yaml",
    cause=UnrenderedCause.NOT_CACHED,
    target_namespace="shop",
)
PARTLY = {"rendered": frozenset({("Deployment", "part")})}
CRD_BASE = {
    **PARTLY,
    "cause": UnrenderedCause.REMOTE_BASE,
    "remote": RemoteSource(repository="https://example.org/crds"),
}
HELM = {"app.kubernetes.io/managed-by": "Helm", "app.kubernetes.io/instance": "cache"}
INPUTS = {
    "manifests": [WEB],
    "snapshot": SYSTEM,
    "helm output": [WEB, b.deployment("shop/redis", metadata={"labels": HELM})],
    "helm output beside a snapshot": [*SYSTEM, b.deployment("other/cache", metadata={"labels": HELM})],
    "live without pods": [b.live(b.deployment("shop/cache"))],
    "live release": [*SYSTEM, b.live(b.resource("HelmRelease", "flux/cache", "helm.toolkit.fluxcd.io/v2", spec={}))],
    "named after it": b.running(b.deployment("shop/cache-redis"), "a"),
    "only a Service": [*SYSTEM, b.live(b.service("shop/cache"))],
    "part": b.running(b.deployment("shop/part"), "a"),
    "labelled": b.running(b.deployment("other/redis", metadata={"labels": HELM}), "a"),
}


@cache
def load_input(name):
    return resolve_case([b.node("a"), *INPUTS[name]], allow_unrendered=True)


@pytest.mark.parametrize(
    ("name", "fields", "is_unseen"),
    [
        ("manifests", {}, True),
        ("manifests", {"name": "cache-crds"}, False),
        ("manifests", CRD_BASE, False),
        ("manifests", CRD_BASE | {"cause": UnrenderedCause.PLUGIN}, True),
        ("manifests", CRD_BASE | {"rendered": frozenset()}, True),
        ("manifests", CRD_BASE | {"remote": None}, True),
        ("manifests", CRD_BASE | {"remote": RemoteSource(repository="https://example.org/base")}, True),
        ("helm output", {}, False),
        ("helm output", PARTLY, True),
        ("helm output", {"name": "other"}, True),
        ("helm output beside a snapshot", {"target_namespace": ""}, True),
        ("live without pods", {}, True),
        ("snapshot", PARTLY, True),
        ("live release", {}, False),
        ("named after it", {}, False),
        ("named after it", {"target_namespace": "other"}, True),
        ("only a Service", {}, True),
        ("part", {}, True),
        ("part", {"rendered": frozenset({("Service", "other")})}, False),
        ("part", PARTLY | {"target_namespace": ""}, False),
        ("snapshot", PARTLY | {"target_namespace": ""}, True),
        ("labelled", {}, False),
    ],
)
def test_an_unrendered_release_is_unseen_unless_the_input_has_its_pods(name, fields, is_unseen):
    case = replace(load_input(name), unrendered=(replace(RELEASE, **fields),))
    assert len(list(find_unrendered_releases(case))) == is_unseen


def test_a_release_is_a_preview_only_if_nothing_else_is_missing():
    preview = replace(RELEASE, detail=PULL_REQUEST_GENERATOR)
    for entries, expected in (((preview,), [True]), ((preview, RELEASE), [False, False])):
        releases = find_unrendered_releases(replace(load_input("manifests"), unrendered=entries))
        assert [release.is_acceptable for release in releases] == expected
