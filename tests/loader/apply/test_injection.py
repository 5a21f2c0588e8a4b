"""New pods get the sidecars of Istio, Linkerd and Vault, and other signs of injection are a gap."""

import json

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.kube.controllers.admission.sidecar_injection import find_injectors
from gxsim.model.base.notes import GapReason, NoteCode
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from tests.support import builders as b
from tests.support.injection import SIDECAR, admission_policy, annotated, kyverno_policy, namespace, webhook

NODES = [b.node("a", cpu="2"), b.node("b", cpu="6")]
WEB = b.deployment("shop/web", 1, cpu="1", memory="100Mi")
MI, ALONE, WITH_ISTIO = 2**20, (1000, 100), (1100, 228)
PLAIN, MESHED = namespace("shop"), namespace("shop", {"istio-injection": "enabled"})
INJECT, PROXY_CPU = "sidecar.istio.io/inject", "sidecar.istio.io/proxyCPU"
LINKERD, LINKERD_CPU = {"linkerd.io/inject": "enabled"}, "config.linkerd.io/proxy-cpu-request"
VAULT = "vault.hashicorp.com/agent"
VAULTED = {f"{VAULT}-inject": "true"}


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def web(annotations=None, labels=None, *, sidecars=(), key="shop/web", **pod_spec):
    containers = [b.container(cpu="1", memory="100Mi"), *sidecars]
    labels = {"app": key.partition("/")[2], **(labels or {})}
    return annotated(b.deployment(key, 1, containers=containers, labels=labels, pod_spec=pod_spec), annotations or {})


def place(*objects, live=()):
    cluster = b.write_list("cluster.json", b.snapshot(*NODES, *live) if live else NODES)
    return gxsim.place([cluster, *([b.write_yaml("new.yaml", objects)] if objects else [])])


def requests(state, name="web"):
    """Return the millicores and mebibytes of each active pod whose name starts with *name*, in order of creation."""
    pods = [pod for pod, key in enumerate(state.pod_names) if key.startswith(name) and state.pod_active[pod]]
    return [(amounts["cpu"], amounts["memory"] // MI) for pod in pods for amounts in [state.template_of(pod).requests]]


def values(name, settings):
    return b.resource("ConfigMap", f"mesh/{name}", data={"values": json.dumps(settings)})


def istio_values(cpu, name="istio-sidecar-injector"):
    return values(name, {"global": {"proxy": {"resources": {"requests": {"cpu": cpu}}}}})


LIMIT_RANGE = b.resource(
    "LimitRange", "shop/defaults", spec={"limits": [{"type": "Container", "defaultRequest": {"cpu": "50m"}}]}
)
VAULT_INJECTOR = b.deployment(
    "vault/injector", containers=[b.container(env=[{"name": "AGENT_INJECT_CPU_REQUEST", "value": "20m"}])]
)
CASES = {
    "istio": ([MESHED, WEB], WITH_ISTIO),
    "revision of the namespace": ([namespace("shop", {"istio.io/rev": "1-27"}), WEB], WITH_ISTIO),
    "revision of the pod": ([PLAIN, web(labels={"istio.io/rev": "1-27"})], WITH_ISTIO),
    "label of the pod": ([PLAIN, web(labels={INJECT: "true"})], WITH_ISTIO),
    "annotation alone": ([PLAIN, web({INJECT: "true"})], ALONE),
    "annotation in an unknown namespace": ([web({INJECT: "true"})], WITH_ISTIO),
    "resources alone": ([PLAIN, web({PROXY_CPU: "250m"})], ALONE),
    "resources in an unknown namespace": ([web({PROXY_CPU: "250m"})], (1250, 100)),
    "all namespaces": ([webhook("auto.sidecar-injector.istio.io"), WEB], WITH_ISTIO),
    "disabled namespace": ([namespace("shop", {"istio-injection": "disabled"}), web(labels={INJECT: "true"})], ALONE),
    "opt-out": ([MESHED, web({INJECT: "false"})], ALONE),
    "label over annotation": ([MESHED, web({INJECT: "false"}, {INJECT: "true"})], WITH_ISTIO),
    "ambient": ([namespace("shop", {"istio.io/dataplane-mode": "ambient"}), WEB], ALONE),
    "host network": ([MESHED, web(hostNetwork=True)], ALONE),
    "system namespace": ([web(labels={INJECT: "true"}, key="kube-system/web")], ALONE),
    "gateway": ([MESHED, web({"inject.istio.io/templates": "gateway"})], ALONE),
    "written sidecar": ([MESHED, web(sidecars=[b.container("istio-proxy", cpu="10m")])], (1010, 100)),
    "sidecar to complete": ([MESHED, web(sidecars=[b.container("istio-proxy", "auto", cpu="10m")])], (1010, 228)),
    "limit as request": ([MESHED, web({f"{PROXY_CPU}Limit": "700m"})], (1700, 100)),
    "largest revision": (
        [MESHED, WEB, istio_values("40m", "istio-sidecar-injector-b"), istio_values("30m")],
        (1040, 100),
    ),
    "bare pod": ([MESHED, b.pod("shop/web", cpu="1", memory="100Mi", phase=None)], WITH_ISTIO),
    "linkerd": ([web(LINKERD)], ALONE),
    "linkerd under a LimitRange": ([web(LINKERD), LIMIT_RANGE], (1050, 100)),
    "linkerd's namespace": ([namespace("shop", None, LINKERD | {LINKERD_CPU: "200m"}), WEB], (1200, 100)),
    "linkerd's opt-out": (
        [namespace("shop", None, LINKERD), web({"linkerd.io/inject": "disabled", LINKERD_CPU: "1"})],
        ALONE,
    ),
    "linkerd's skipped namespace": ([web(LINKERD | {LINKERD_CPU: "1"}, key="cert-manager/web")], ALONE),
    "validating webhook": (
        [webhook("auto.sidecar-injector.istio.io") | {"kind": "ValidatingWebhookConfiguration"}, WEB],
        ALONE,
    ),
    "linkerd's values": (
        [web(LINKERD), values("linkerd-config", {"proxy": {"resources": {"cpu": {"request": "100m"}}}})],
        (1100, 100),
    ),
    "vault": ([web(VAULTED)], (1250, 164)),
    "vault turned off": ([web({f"{VAULT}-inject": "false"})], ALONE),
    "vault's annotation": ([web(VAULTED | {f"{VAULT}-requests-cpu": "10m"})], (1010, 164)),
    "vault's init container": ([web(VAULTED | {f"{VAULT}-pre-populate-only": "true"})], ALONE),
    "vault's injector": ([web(VAULTED), VAULT_INJECTOR], (1020, 164)),
    "two sidecars": ([MESHED, web(VAULTED)], (1350, 292)),
}


@pytest.mark.parametrize("case", CASES)
def test_requests_of_a_new_pod(case):
    objects, expected = CASES[case]
    placed = place(*objects)
    assert requests(placed.state) == [expected]
    assert GapReason.UNKNOWN_INJECTION not in [gap.reason for gap in placed.gaps]


def test_argo_cd_labels_the_namespace_that_it_creates():
    policy = {
        "syncOptions": ["CreateNamespace=true"],
        "managedNamespaceMetadata": {"labels": MESHED["metadata"]["labels"]},
    }
    spec = {"source": {"path": "shop"}, "destination": {"namespace": "shop"}, "syncPolicy": policy}
    b.write_yaml("repo/shop/web.yaml", [WEB])
    b.write_yaml("repo/app.yaml", [b.resource("Application", "cd/shop", "argoproj.io/v1alpha1", spec=spec)])
    assert requests(gxsim.place([*NODES, "repo"]).state) == [WITH_ISTIO]


@pytest.mark.parametrize(
    ("old", "new", "is_unknown"),
    [
        ([PLAIN, WEB], [MESHED, WEB], True),
        ([MESHED, WEB], [PLAIN, WEB], False),
        ([WEB], [web({"dapr.io/enabled": "true"})], True),
    ],
)
def test_diff_does_not_pass_sidecars_that_it_has_not_placed(old, new, is_unknown):
    assert (gxsim.diff([*NODES, *old], [*NODES, *new]).verdict is Verdict.UNKNOWN) == is_unknown


@pytest.mark.parametrize(("old", "new", "is_missed"), [(PLAIN, MESHED, True), (MESHED, PLAIN, False)])
def test_a_change_that_asks_for_sidecars_without_an_injector_is_not_ok(old, new, is_missed):
    # This pod asks for the proxy and runs without it, which shows that Istio is not installed.
    skipped = b.running(web(labels={INJECT: "true"}, key="other/api"), "b")
    cluster = b.write_list("cluster.json", [*b.snapshot(*NODES, old), *b.running(WEB, "b"), *skipped])
    result = gxsim.whatif(cluster, apply=b.write_yaml("new.yaml", [new]))
    assert result.verdict is (Verdict.UNKNOWN if is_missed else Verdict.OK)


@pytest.mark.slow
def test_growth_counts_the_sidecars_of_the_added_replicas():
    workload = annotated(b.deployment("shop/web", 2, cpu="100m", memory="100Mi"), {PROXY_CPU: "500m"})
    notes = gxsim.whatif([*NODES, MESHED, workload], grow="50%").beginning.notes
    assert NoteCode.GROWTH_SHORTFALL not in [note.code for note in notes]


def test_the_workload_stays_as_written():
    [workload] = place(MESHED, WEB).state.cluster.workloads
    assert [container.name for container in workload.template.containers] == ["main"]


@pytest.mark.parametrize(("quota", "pods"), [("1099m", 0), ("1100m", 1)])
def test_the_sidecar_counts_against_a_quota(quota, pods):
    limit = b.resource("ResourceQuota", "shop/cpu", spec={"hard": {"requests.cpu": quota}})
    assert len(requests(place(MESHED, WEB, limit).state)) == pods


def test_the_sidecar_breaks_no_pod_security_standard():
    labels = {"istio-injection": "enabled", "pod-security.kubernetes.io/enforce": "restricted"}
    context = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
    context |= {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
    workload = b.deployment("shop/web", containers=[b.container(cpu="1", memory="100Mi", securityContext=context)])
    assert requests(place(namespace("shop", labels), workload).state) == [WITH_ISTIO]


def running(workload, *sidecars):
    objects = b.running(workload, "b")
    objects[-1]["spec"]["containers"] = [*objects[-1]["spec"]["containers"], *sidecars]
    return objects


PROXY = b.container("istio-proxy", "istio/proxyv2:1", cpu="30m", memory="20Mi")
ISTIOD = webhook("namespace.sidecar-injector.istio.io")


@pytest.mark.parametrize(
    ("live", "expected"),
    [
        (running(WEB, PROXY), [(1030, 120), (1030, 120)]),
        (running(WEB, PROXY | {"name": "anonymised"}), [(1030, 120), (1030, 120)]),
        (running(WEB), [ALONE, ALONE]),  # Nothing shows that Istio is installed.
        ([*running(WEB), ISTIOD], [ALONE, WITH_ISTIO]),  # The pod is older than the label.
    ],
)
def test_a_replica_of_a_running_workload_has_one_sidecar_at_most(live, expected):
    scaled = WEB | {"spec": WEB["spec"] | {"replicas": 2}}
    assert requests(place(scaled, live=[MESHED, *live]).state) == expected


@pytest.mark.parametrize(
    ("live", "expected"),
    [
        (running(WEB, PROXY), (1030, 120)),
        (running(web({PROXY_CPU: "30m"}), PROXY), WITH_ISTIO),
        ([*running(web({INJECT: "false"})), webhook("other.example.org")], ALONE),
    ],
)
def test_a_snapshot_shows_what_a_new_workload_gets(live, expected):
    assert requests(place(web(key="shop/api"), live=[MESHED, *live]).state, "api") == [expected]


def test_an_anonymised_snapshot_keeps_an_opt_out():
    objects = b.snapshot(*NODES, MESHED, *running(web({INJECT: "false"})), *running(web(key="shop/api"), PROXY))
    cluster = gxsim.load(anonymise_snapshot(objects, SnapshotHeader(), {}).objects).cluster
    deployments = [workload for workload in cluster.workloads if workload.kind == "Deployment"]
    assert sorted(len(list(find_injectors(cluster, workload.template))) for workload in deployments) == [0, 1]


def test_an_annotation_resizes_the_sidecar_of_a_running_workload():
    assert requests(place(web({PROXY_CPU: "2"}), live=[MESHED, *running(WEB, PROXY)]).state) == [(3000, 120)]


@pytest.mark.slow_variations
@pytest.mark.parametrize(("cpu", "fails"), [("1", False), ("6", True)])
def test_diff_follows_the_size_of_an_assumed_sidecar(cpu, fails):
    old, new = ([*NODES, MESHED, web({PROXY_CPU: amount})] for amount in ("100m", cpu))
    assert (gxsim.diff(old, new).verdict > Verdict.WARNING) == fails


def assign(location, value):
    spec = {"applyTo": [{"kinds": ["Pod"]}], "location": location, "parameters": {"assign": {"value": value}}}
    return b.resource("Assign", "mutate", "mutations.gatekeeper.sh/v1", spec=spec)


def binding(name):
    selector = {"matchLabels": {"kubernetes.io/metadata.name": name}}
    spec = {"policyName": "mutate", "matchResources": {"namespaceSelector": selector}}
    return b.resource("MutatingAdmissionPolicyBinding", "bind", "admissionregistration.k8s.io/v1", spec=spec)


def sidecar_set(app):
    spec = {"selector": {"matchLabels": {"app": app}}, "containers": [b.container(cpu="1")]}
    return b.resource("SidecarSet", "logs", "apps.kruise.io/v1alpha1", spec=spec)


DAPR, KUMA = {"dapr.io/enabled": "true"}, "kuma.io/sidecar-injection"
REMOVE_LIMIT = {"patchesJson6902": "- path: /spec/containers/0/resources/limits/cpu\n  op: remove"}
DEFAULTS = {"patchStrategicMerge": {"spec": {"containers": [{"resources": {"requests": {"+(cpu)": "100m"}}}]}}}
DELETE_LIMIT = {"patchStrategicMerge": {"spec": {"containers": [{"resources": {"limits": {"cpu": None}}}]}}}
OPT_IN = {"patchStrategicMerge": {"metadata": {"annotations": {"(logs)": "on"}}, "spec": {"containers": [SIDECAR]}}}
COLLECTOR = b.resource("OpenTelemetryCollector", "shop/otel", "opentelemetry.io/v1beta1", spec={"mode": "sidecar"})
SIGNS = {
    "dapr": ([web(DAPR)], True),
    "dapr in a Job": (
        [
            annotated(b.workload("Job", "shop/once", pod_spec={"restartPolicy": "Never"}, manualSelector=True), DAPR),
            WEB,
        ],
        False,
    ),
    "label of the namespace": ([namespace("shop", {KUMA: "enabled"}), WEB], True),
    "opt-out": ([namespace("shop", {KUMA: "enabled"}), web(labels={KUMA: "disabled"})], False),
    "readiness gate": ([namespace("shop", {"elbv2.k8s.aws/pod-readiness-gate-inject": "enabled"}), WEB], False),
    "instrumentation": ([web({"instrumentation.opentelemetry.io/inject-java": "true"})], False),
    "unknown collector": ([web({"sidecar.opentelemetry.io/inject": "otel"})], True),
    "collector without requests": ([web({"sidecar.opentelemetry.io/inject": "otel"}), COLLECTOR], False),
    "invalid quantity": ([MESHED, web({PROXY_CPU: "plenty"})], True),
    "request at the limit": ([web(VAULTED | {f"{VAULT}-requests-cpu": "500m"})], False),
    "request above the limit": ([web(VAULTED | {f"{VAULT}-requests-cpu": "501m"})], True),
    "kyverno's opt-in": ([web({"logs": "on"}), kyverno_policy(OPT_IN)], True),
    "kyverno without the opt-in": ([WEB, kyverno_policy(OPT_IN)], False),
    "kyverno without the annotation": ([WEB, kyverno_policy(annotations={"logs": "on"})], False),
    "kyverno deletes a limit": ([WEB, kyverno_policy(DELETE_LIMIT)], False),
    "webhook": ([WEB, webhook("injector.example.org", objectSelector={"matchLabels": {"app": "web"}})], True),
    "webhook for others": (
        [WEB, webhook("injector.example.org", objectSelector={"matchLabels": {"app": "db"}})],
        False,
    ),
    "webhook for all": ([WEB, webhook("injector.example.org")], False),
    "kyverno": ([WEB, kyverno_policy(namespaces=["sh*"])], True),
    "kyverno's selector": ([WEB, kyverno_policy(selector={"matchLabels": {"app": "db"}})], False),
    "kyverno's wildcard": ([WEB, kyverno_policy(selector={"matchLabels": {"app": "w*"}})], True),
    "kyverno elsewhere": ([WEB, kyverno_policy(namespaces=["mail"])], False),
    "kyverno removes a limit": ([WEB, kyverno_policy(REMOVE_LIMIT)], False),
    "kyverno's defaults": ([b.deployment("shop/web"), kyverno_policy(DEFAULTS)], True),
    "kyverno's unused defaults": ([WEB, kyverno_policy(DEFAULTS)], False),
    "admission policy": ([WEB, admission_policy(), binding("shop")], True),
    "admission policy elsewhere": ([WEB, admission_policy(), binding("mail")], False),
    "admission policy for Jobs": ([WEB, admission_policy(resource="jobs")], False),
    "admission policy without requests": ([WEB, admission_policy('image: "busybox"')], False),
    "gatekeeper": ([WEB, assign("spec.nodeSelector", {"disk": "ssd"})], True),
    "gatekeeper's pull policy": ([WEB, assign("spec.containers[name:*].imagePullPolicy", "Always")], False),
    "kruise": ([WEB, sidecar_set("web")], True),
    "kruise for others": ([WEB, sidecar_set("db")], False),
}


@pytest.mark.parametrize("sign", SIGNS)
def test_other_signs_are_a_gap(sign):
    objects, is_gap = SIGNS[sign]
    assert [gap.reason for gap in place(*objects).gaps] == ([GapReason.UNKNOWN_INJECTION] if is_gap else [])


@pytest.mark.parametrize(("before", "is_gap"), [(DAPR, False), ({}, True)])
def test_running_pods_settle_the_signs_that_they_had(before, is_gap):
    placed = place(web(DAPR | {"version": "2"}), kyverno_policy(), live=[PLAIN, *running(web(before))])
    assert [gap.cause for gap in placed.gaps] == (["dapr.io/enabled"] if is_gap else [])


def test_a_sign_matters_only_to_capacity():
    assert not gxsim.survive([web(DAPR), b.service("shop/web")], sizes=1, advise=False, score=False).gaps


@pytest.mark.parametrize(
    ("version", "choice", "cpu_milli"),
    [("v1.33.1", "", 1600), ("", "", 1600), ("v1.32.4", "", 1500), ("v1.32.4", "true", 1600), ("", "false", 1500)],
)
def test_a_native_proxy_adds_to_a_large_init_container(version, choice, cpu_milli):
    node = b.node("c", cpu="4")
    node["status"]["nodeInfo"] = {"kubeletVersion": version}
    annotations = {"sidecar.istio.io/nativeSidecar": choice} if choice else {}
    workload = web(annotations, initContainers=[b.container("migrate", cpu="1500m")])
    assert requests(place(node, MESHED, workload).state)[0][0] == cpu_milli


def generating_policy(kind, **resources):
    rule = {"match": {"any": [{"resources": {"kinds": ["Namespace"], **resources}}]}, "generate": {"kind": kind}}
    return b.resource("ClusterPolicy", "generate", "kyverno.io/v1", spec={"rules": [rule]})


SELECTOR = "scheduler.alpha.kubernetes.io/node-selector"
NO_REQUESTS = b.deployment("shop/web", 1, containers=[{"name": "main", "image": "web"}])
ISTIO_ROUTE = b.resource("VirtualService", "shop/web", "networking.istio.io/v1")
NAMESPACE_RULES = {
    "node selector": ([namespace("shop", annotations={SELECTOR: "pool=a"}), WEB], True),
    "OpenShift's node selector": ([namespace("shop", annotations={"openshift.io/node-selector": "a=b"}), WEB], True),
    "empty selector": ([namespace("shop", annotations={SELECTOR: "", "openshift.io/node-selector": ""}), WEB], False),
    "selector that the pod has": (
        [
            namespace("shop", annotations={SELECTOR: "kubernetes.io/hostname=b"}),
            web(nodeSelector={"kubernetes.io/hostname": "b"}),
        ],
        False,
    ),
    "generated LimitRange": ([generating_policy("LimitRange"), NO_REQUESTS], True),
    "generated LimitRange, with requests": ([generating_policy("LimitRange"), WEB], False),
    "generated LimitRange elsewhere": ([generating_policy("LimitRange", names=["team-*"]), NO_REQUESTS], False),
    "generated quota": ([generating_policy("ResourceQuota"), WEB], True),
    "generated ConfigMap": ([generating_policy("ConfigMap"), NO_REQUESTS], False),
    "Istio without the Namespace": ([ISTIO_ROUTE, WEB], True),
    "Istio with the Namespace": ([ISTIO_ROUTE, PLAIN, WEB], False),
    "Istio and an opt-out": ([ISTIO_ROUTE, web(labels={INJECT: "false"})], False),
    "Istio in another namespace": ([ISTIO_ROUTE, web(key="docs/web")], False),
}


@pytest.mark.parametrize("rule", NAMESPACE_RULES)
def test_a_rule_for_a_whole_namespace_is_a_gap(rule):
    objects, is_gap = NAMESPACE_RULES[rule]
    assert [gap.reason for gap in place(*objects).gaps] == ([GapReason.UNKNOWN_INJECTION] if is_gap else [])
