"""New pods wait for their registry, their node's CNI pod and their mesh, and cycles among these are found."""

import math

import pytest

import gxsim
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import REGISTRY, StartupNeed, Vertex
from gxsim.simulation.dependencies.outages import find_outages
from gxsim.simulation.dependencies.startup_cycles import find_startup_cycles
from tests.support import builders as b
from tests.support.cases.startup import NODES, app, cni, dns, linkerd, node_port_registry, webhook
from tests.support.injection import namespace
from tests.support.outages import outage_reasons

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

HOOK = app("policy/hook", ["n1", "n2"])
MESHED = namespace("shop", annotations={"linkerd.io/inject": "enabled"})
SELF_HOSTED = "localhost:31999/registry:2"


@pytest.fixture
def write(tmp_path):
    def write(*objects, nodes=NODES, name="cluster"):
        return b.write_list(tmp_path / f"{name}.json", b.snapshot(*nodes, *objects))

    return write


def cycles_of(*paths):
    """Return the need that breaks each cycle, and the names of the cycle's workloads."""
    case = resolve_case(paths)
    cycles = find_startup_cycles(place_case(case).state, case.model)
    return [(cycle.edges[0].need, [workload.name for workload in cycle.stuck]) for cycle in cycles]


def downtimes_s(result, **options):
    return {outage.name: outage.downtime_s for outage in find_outages(result.health, **options)}


def harbor(database_image="goharbor/harbor-db:2"):
    paths = [
        {"path": path, "pathType": "Prefix", "backend": {"service": {"name": name, "port": {"number": 80}}}}
        for path, name in (("/", "portal"), ("/v2/", "core"))
    ]
    spec = {"ingressClassName": "nginx", "rules": [{"host": "harbor.example.com", "http": {"paths": paths}}]}
    core = b.container(image="goharbor/harbor-core:2", env=[{"name": "S3", "value": "http://minio.store.svc:80"}])
    return [
        b.resource("Ingress", "harbor/harbor", spec=spec),
        *app("harbor/core", ["n1"], containers=[core]),
        *app("harbor/portal", ["n1"], "goharbor/harbor-portal:2"),
        *app("harbor/database", ["n2"], database_image),
        *app("store/minio", ["n2"], "minio/minio:1"),
        *app("edge/nginx", ["n3"], "ingress-nginx/controller:1"),
        *app("shop/web", ["n3"], "harbor.example.com/shop/web:1"),
    ]


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        ([*HOOK, webhook("policy/hook")], [(StartupNeed.ADMISSION, ["hook"])]),
        ([*HOOK, webhook("policy/hook", failurePolicy="Ignore")], []),
        ([*HOOK, webhook("policy/hook", ["policy"])], []),
        ([*HOOK, *cni(), webhook("policy/hook", ["policy"])], [(StartupNeed.ADMISSION, ["cni", "hook"])]),
        ([*HOOK, *cni(), webhook("policy/hook", ["policy", "kube-system"])], []),
        ([*app("policy/hook", ["n1"], pod_spec={"hostNetwork": True}), *cni(), webhook("policy/hook", ["policy"])], []),
        (
            [*HOOK, *app("mesh/other", ["n1"]), webhook("policy/hook", ["policy"]), webhook("mesh/other", ["mesh"])],
            [(StartupNeed.ADMISSION, ["other", "hook"])],
        ),
        (node_port_registry(SELF_HOSTED), [(StartupNeed.IMAGE, ["registry"])]),
        (node_port_registry("localhost:5000/registry:2"), []),
        ([*node_port_registry("registry:2"), *app("shop/web", ["n2"], "localhost:31999/web:1")], []),
        (harbor(), []),
        (harbor("harbor.example.com/hub/goharbor/harbor-db:2"), [(StartupNeed.IMAGE, ["database"])]),
        ([*dns(), *linkerd(), webhook("linkerd/proxy-injector", ["linkerd", "kube-system"])], []),
        (
            [*dns(), *linkerd(), webhook("linkerd/proxy-injector", ["linkerd"])],
            [(StartupNeed.ADMISSION, ["coredns", "proxy-injector"])],
        ),
        (
            [*dns(b.container("proxy", "cr.l5d.io/linkerd/proxy:1")), *linkerd()],
            [(StartupNeed.MESH, ["coredns"]), (StartupNeed.MESH, ["coredns", "destination"])],
        ),
    ],
)
def test_cycles_and_what_breaks_them(write, objects, expected):
    assert cycles_of(write(*objects)) == expected


def unless(key, *values):
    expression = (
        {"key": key, "operator": "NotIn", "values": values} if values else {"key": key, "operator": "DoesNotExist"}
    )
    return {"matchExpressions": [expression]}


@pytest.mark.parametrize(
    "exemption",
    [
        {"namespaceSelector": unless("admission.gatekeeper.sh/ignore")},
        {"namespaceSelector": unless("config.linkerd.io/admission-webhooks", "disabled")},
        {"namespaceSelector": {"matchLabels": {"istio-injection": "enabled"}}},
        {"objectSelector": {"matchLabels": {"sidecar.istio.io/inject": "true"}}},
        {"objectSelector": unless("app", "hook", "cni")},
        {"rules": [{"apiGroups": ["cert-manager.io"], "apiVersions": ["v1"], "operations": ["*"], "resources": ["*"]}]},
    ],
)
def test_the_exemptions_of_common_charts_leave_no_cycle(write, exemption):
    labels = {"admission.gatekeeper.sh/ignore": "yes", "config.linkerd.io/admission-webhooks": "disabled"}
    namespaces = [b.resource("Namespace", name, labels=labels) for name in ("policy", "kube-system")]
    assert cycles_of(write(*namespaces, *HOOK, *cni(), webhook("policy/hook", **exemption))) == []


def test_declared_start_dependencies_form_a_cycle_unless_there_is_an_alternative(write, tmp_path):
    cluster = write(*app("shop/a", ["n1"]), *app("shop/b", ["n1"]), *app("shop/c", ["n1"]))

    def model(*targets):
        needs = [{"from": "Deployment/a", "to": f"Service/{name}", "group": "any"} for name in targets]
        needs.append({"from": "Deployment/b", "to": "Service/a"})
        needs = [need | {"kind": "start", "namespace": "shop"} for need in needs]
        return b.write_yaml(tmp_path / "model.yaml", [b.document("Model", "model", needs=needs)])

    assert cycles_of(cluster, model("b")) == [(None, ["a", "b"])]
    assert cycles_of(cluster, model("b", "c")) == []


def test_a_registry_needs_its_proxy_its_parts_and_its_store(write):
    case = resolve_case(write(*harbor()))
    graph = get_graph(place_case(case).state, case.model)
    registry = Vertex(REGISTRY, "", "harbor.example.com")
    assert {edge.target.name for edge in graph.direct_dependencies(registry)} == {"nginx", "core", "database", "minio"}
    assert [workload.name for workload in graph.direct_dependents(registry)] == ["web"]


@pytest.mark.slow
def test_check_warns_and_diff_blocks_only_a_new_cycle(write):
    safe, broken = write(*HOOK, webhook("policy/hook", ["policy"])), write(*HOOK, webhook("policy/hook"), name="new")
    changed = write(*HOOK, webhook("policy/hook"), *app("shop/web", ["n1", "n2"]), name="changed")

    def severities(result):
        return [row["severity"] for row in result.findings.rows() if row["rule"] == "startup-cycle"]

    assert [severities(gxsim.check(path)) for path in (safe, broken)] == [[], ["warning"]]
    assert severities(gxsim.diff(safe, broken)) == ["error"]
    assert severities(gxsim.diff(broken, safe)) == severities(gxsim.diff(broken, changed)) == []


def test_match_conditions_leave_a_cycle_unknown(write):
    conditions = [{"name": "not-own", "expression": "object.metadata.namespace != 'policy'"}]
    result = gxsim.check(write(*HOOK, webhook("policy/hook", matchConditions=conditions)))
    assert ([row["rule"] for row in result.findings.rows()], result.verdict.name) == (["not-judged"], "UNKNOWN")


def test_an_anonymised_snapshot_has_the_same_cycles(write):
    objects = [*dns(), *linkerd(), *cni(), webhook("linkerd/proxy-injector", ["linkerd"])]
    objects = b.snapshot(*NODES, *objects, *node_port_registry(SELF_HOSTED))
    anonymous = anonymise_snapshot(objects, SnapshotHeader()).objects
    needs = [sorted(need.name for need, _ in cycles_of(write(*listed, nodes=()))) for listed in (objects, anonymous)]
    assert needs == [["ADMISSION", "ADMISSION", "IMAGE"]] * 2


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("image", "is_cached", "policy", "recovers"),
    [
        (SELF_HOSTED, False, "IfNotPresent", False),
        (SELF_HOSTED, True, "IfNotPresent", True),
        (SELF_HOSTED, True, "Always", False),
        ("registry:2", False, "Always", True),
    ],
)
def test_a_registry_returns_only_if_it_gets_its_image(write, image, is_cached, policy, recovers):
    nodes = [b.node(name, status={"images": [{"names": [image]}] if is_cached else []}) for name in ("n1", "n2")]
    registry = app("infra/registry", ["n1"], containers=[b.container(image=image, imagePullPolicy=policy)])[:-1]
    web = app("shop/web", ["n1"], "localhost:31999/web:1")
    result = gxsim.lose(write(*registry, node_port_registry(image)[-1], *web, nodes=nodes), "n1", advise=False)
    downtime_s = downtimes_s(result)
    if recovers:
        assert downtime_s["infra/registry"] < downtime_s["shop/web"] < math.inf
    else:
        assert downtime_s == {"infra/registry": math.inf, "shop/web": math.inf}
        assert outage_reasons(result, "shop/web")["REGISTRY_DOWN"].object == "localhost:31999"


@pytest.mark.slow
@pytest.mark.parametrize("image", ["amazon-k8s-cni:v1.19.0", "calico/node:v3"])
@pytest.mark.parametrize(("exempt", "recovers"), [(["policy"], False), (["policy", "kube-system"], True)])
def test_new_nodes_run_no_pods_without_their_cni_pod(write, image, exempt, recovers):
    labels = {"eks.amazonaws.com/nodegroup": "main"}
    nodes = [b.node(f"n{n}", labels=labels, zone="a", providerID=f"aws:///a/i-{n}") for n in (1, 2, 3)]
    path = write(*HOOK, *cni(image), webhook("policy/hook", exempt), nodes=nodes)
    result = gxsim.lose(path, ["n1", "n2", "n3"], advise=False)
    assert math.isfinite(downtimes_s(result)["policy/hook"]) == recovers
    assert recovers or outage_reasons(result, "policy/hook")["NO_POD_NETWORK"].object == "kube-system/cni"


@pytest.mark.slow
def test_a_meshed_pod_waits_for_the_control_plane(write):
    def web_downtime_s(labels):
        pinned = {"nodeSelector": {b.HOSTNAME: "n1"}}
        istiod = app("istio-system/istiod", ["n1"], pod_spec=pinned)
        hook = webhook("istio-system/istiod", ["istio-system"], objectSelector={"matchLabels": {"other": "pods"}})
        result = gxsim.lose(write(*istiod, hook, *app("shop/web", ["n1"], labels=labels)), "n1", advise=False)
        return downtimes_s(result)["shop/web"]

    assert web_downtime_s({}) < web_downtime_s({"sidecar.istio.io/inject": "true"}) == math.inf


@pytest.mark.parametrize(
    ("injector_on", "policy", "is_at_risk"), [("n1", "Ignore", True), ("n3", "Ignore", False), ("n1", "Fail", False)]
)
def test_pods_that_start_without_their_sidecar_are_at_risk(write, injector_on, policy, is_at_risk):
    hook = webhook("linkerd/proxy-injector", ["linkerd"], failurePolicy=policy)
    path = write(*linkerd(injector_on=injector_on), hook, MESHED, *app("shop/web", ["n1", "n2"]))
    outages = find_outages(gxsim.lose(path, "n1", advise=False).health, include_at_risk=True)
    web = [(outage.is_certain, outage.is_permanent) for outage in outages if outage.name == "shop/web"]
    assert web == ([(False, True)] if is_at_risk else [])


def test_a_sidecar_that_only_the_running_pods_have_is_injected(write):
    web = app("shop/web", ["n1", "n2"])
    for pod in (obj for obj in web if obj["kind"] == "Pod"):
        pod["spec"]["containers"] = [*pod["spec"]["containers"], b.container("proxy", "cr.l5d.io/linkerd/proxy:1")]
    result = gxsim.lose(write(*linkerd(injector_on="n1"), *web), "n1", advise=False)
    assert downtimes_s(result, include_at_risk=True)["shop/web"] == math.inf


def test_a_model_removes_a_wrongly_inferred_registry(write, tmp_path):
    needs = [{"namespace": "infra", "from": "Deployment/registry", "to": "Service/registry", "kind": "none"}]
    model = b.write_yaml(tmp_path / "model.yaml", [b.document("Model", "model", needs=needs)])
    assert cycles_of(write(*node_port_registry(SELF_HOSTED)), model) == []


def test_a_node_whose_pods_run_without_the_cni_pod_has_a_network(write):
    unschedulable = b.container(image="amazon-k8s-cni:v1", cpu="64")
    daemon_set = b.daemon_set("kube-system/cni", containers=[unschedulable], pod_spec={"hostNetwork": True})
    path = write(daemon_set, *app("shop/web", ["n1"]), *app("shop/other", ["n2", "n3"]))
    assert downtimes_s(gxsim.lose(path, "n1", advise=False))["shop/web"] < 600
