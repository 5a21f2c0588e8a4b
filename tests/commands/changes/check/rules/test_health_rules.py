"""``check`` reports what is broken now and what ``diff`` rejects as new, once per root cause."""

import copy
import json

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.review.report.finding_files import code_quality, sarif
from gxsim.errors import ScenarioError
from tests.support import builders
from tests.support.builders import container, deployment, resource, running, service, snapshot

NODES = [builders.node(name, ready=True, version="v1.33.0") for name in "abc"]
WEB = deployment("shop/web", 2, cpu="1")
# Without these, an export is taken to be partial.
ADD_ON, PDB = running(deployment("kube-system/agent"), "ab"), builders.pdb("shop/web", maxUnavailable=1)


@pytest.fixture
def check(tmp_path):
    return lambda *objects, **options: gxsim.check(builders.write_list(tmp_path / "in.json", objects), **options)


def summarise(checked):
    return [(finding.severity, finding.rule, finding.object) for finding in checked.all_findings]


def root_causes(checked):
    return {finding.root_cause for finding in checked.all_findings}


def waiting(pod, reason):
    is_crash = reason == "CrashLoopBackOff"
    status = {"name": "main", "ready": False, "restartCount": 9 * is_crash, "state": {"waiting": {"reason": reason}}}
    pod = copy.deepcopy(pod)
    pod["status"] = {
        "phase": "Running" if is_crash else "Pending",
        "conditions": [{"type": "Ready", "status": "False"}],
        "containerStatuses": [status],
    }
    return pod


def ingress(name="web", port=80):
    return resource(
        "Ingress", "shop/edge", spec={"defaultBackend": {"service": {"name": name, "port": {"number": port}}}}
    )


def test_healthy_cluster(check):
    checked = check(*snapshot(*NODES, *running(WEB, "ab"), service("shop/web"), ingress(), *ADD_ON, PDB))
    assert (summarise(checked), checked.verdict) == ([], Verdict.OK)


@pytest.mark.slow
@pytest.mark.parametrize("reason", ["CrashLoopBackOff", "ImagePullBackOff", "CreateContainerConfigError"])
def test_service_whose_pods_all_fail(check, reason):
    *owners, first, second = running(WEB, "ab")
    checked = check(*snapshot(*NODES, *owners, waiting(first, reason), waiting(second, reason), service("shop/web")))
    assert summarise(checked) == [("error", "no-endpoint", "shop/web"), ("error", "not-ready", "shop/web")]
    assert checked.verdict is Verdict.PERMANENT_OUTAGE
    assert root_causes(checked) == {("Deployment", "shop", "web")}
    assert {finding.why for finding in checked.all_findings} == {reason}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("reason", "verdict"), [("CrashLoopBackOff", Verdict.DEGRADED), ("ContainerCreating", Verdict.OK)]
)
def test_one_of_three_pods_is_not_ready(check, reason, verdict):
    *others, pod = running(deployment("shop/web"), "abc")
    assert check(*snapshot(*NODES, *others, waiting(pod, reason), service("shop/web"))).harm is verdict


def test_crash_loop_in_a_snapshot_without_nodes(check):
    *others, pod = running(WEB, "ab")
    assert summarise(check(*others, waiting(pod, "CrashLoopBackOff"))) == [
        ("error", "not-ready", "shop/web"),
        ("warning", "node-loss", "a"),
    ]


def test_failed_node_is_one_root_cause(check):
    apps = [*running(deployment("shop/db"), "d"), *running(deployment("shop/web"), "abd"), service("shop/db")]
    checked = check(*snapshot(*NODES, builders.node("d", ready="Unknown"), *apps))
    assert summarise(checked)[:2] == [("error", "no-endpoint", "shop/db"), ("error", "node-not-ready", "d")]
    assert (root_causes(checked), checked.verdict) == ({("Node", "", "d")}, Verdict.OUTAGE)


@pytest.mark.slow
def test_lost_quorum(check):
    etcd = builders.stateful_set("shop/etcd", containers=[container(image="quay.io/coreos/etcd:v3.5.0")])
    owner, healthy, *failing = running(etcd, "abc")
    checked = check(*snapshot(*NODES, owner, healthy, *(waiting(pod, "CrashLoopBackOff") for pod in failing)))
    assert summarise(checked)[0] == ("error", "no-quorum", "shop/etcd")


def test_single_replica_is_a_warning(check):
    checked = check(*snapshot(*NODES, *running(deployment("shop/web"), "a"), service("shop/web")))
    assert (summarise(checked), checked.fails) == ([("warning", "node-loss", "a")], False)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("nodes", "verdict"), [("a", Verdict.WARNING), ("aa", Verdict.AT_RISK), ("ab", Verdict.OK)])
def test_dns_replicas_on_one_node(check, nodes, verdict):
    labels = {"k8s-app": "kube-dns"}
    dns = running(deployment("kube-system/coredns", labels=labels), nodes)
    web = running(deployment("shop/web", cpu="100m"), "ab")  # a dump with only kube-system is incomplete
    objects = snapshot(*NODES, *dns, *web, PDB, service("kube-system/kube-dns", 53, selector=labels))
    assert check(*objects).verdict is verdict


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cpu", "pod_spec", "is_short"),
    [
        ("3", {}, True),
        ("2", {}, False),
        ("2", {"affinity": builders.anti_affinity("web")}, False),  # one pod per node is intended
        ("3", {"affinity": builders.anti_affinity("web")}, True),  # but it does not hide that the nodes are full
    ],
)
def test_spare_capacity(check, cpu, pod_spec, is_short):
    checked = check(*NODES, deployment("shop/web", 3, cpu=cpu, pod_spec=pod_spec))
    assert (("warning", "capacity", "cluster") in summarise(checked)) == is_short


def test_missing_backend_is_certain_in_a_snapshot(check):
    checked = check(*snapshot(*NODES, *running(WEB, "ab"), service("shop/web"), ingress("gone")))
    assert summarise(checked) == [("error", "no-endpoint", "shop/edge")]


def test_unset_variable_is_unknown(check):
    checked = check(WEB, deployment("shop/api", "${REPLICAS}"))
    assert (summarise(checked), checked.verdict) == ([("warning", "not-judged", "shop/api")], Verdict.UNKNOWN)


def test_malformed_pod_is_rejected(check):
    pod = resource("Pod", "shop/odd", spec={"containers": ["web"], "volumes": 3})
    assert summarise(check(WEB, pod)) == [("error", "refused", "shop/odd")]


def web_with(**fields):
    return deployment("shop/web", 2, containers=[container(**{"cpu": "1"} | fields)])


def caller(host):
    return deployment("shop/client", 2, containers=[container(env=[{"name": "URL", "value": f"http://{host}:80"}])])


def cron_job(cpu, **pod_spec):
    template = {"spec": {"restartPolicy": "Never", "containers": [container(cpu=cpu)], **pod_spec}}
    return resource(
        "CronJob", "jobs/tidy", spec={"schedule": "0 3 * * *", "jobTemplate": {"spec": {"template": template}}}
    )


def deny_all(app, direction):
    return resource(
        "NetworkPolicy", "shop/deny", spec={"podSelector": {"matchLabels": {"app": app}}, "policyTypes": [direction]}
    )


BASE = [
    *NODES,
    WEB,
    service("shop/web"),
    ingress(),
    caller("web.shop.svc.cluster.local"),
    resource("ConfigMap", "shop/settings", data={"mode": "fast"}),
    resource("LimitRange", "jobs/small", spec={"limits": [{"type": "Container", "max": {"cpu": "1"}}]}),
]
BAD_PROBE = {"httpGet": {"port": "admin"}}
MISSING_KEY = [{"name": "A", "valueFrom": {"configMapKeyRef": {"name": "settings", "key": "gone"}}}]
MISSING_PVC = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "gone"}}]}
FAULTS = {
    "invalid": (web_with(resources={"requests": {"cpu": "2"}, "limits": {"cpu": "1"}}), "error", "refused"),
    "removed API": (builders.pdb("shop/web", minAvailable=1) | {"apiVersion": "policy/v1beta1"}, "error", "refused"),
    "route port": (ingress(port=81), "error", "no-endpoint"),
    "route name": (ingress("wbe"), "warning", "no-endpoint"),
    "no selector": (service("shop/web", selector=None), "warning", "no-endpoint"),
    "no replicas": (deployment("shop/web", 0, cpu="1"), "error", "no-endpoint"),
    "address": (caller("web.store.svc.cluster.local"), "warning", "no-endpoint"),
    "too large": (web_with(cpu="5"), "error", "no-endpoint"),
    "too many": (deployment("shop/web", 13, cpu="1"), "error", "not-ready"),
    "readiness port": (web_with(readinessProbe=BAD_PROBE), "error", "not-ready"),
    "liveness port": (web_with(livenessProbe=BAD_PROBE), "error", "probe"),
    "image name": (web_with(image="web:"), "error", "not-ready"),
    "ConfigMap key": (web_with(env=MISSING_KEY), "error", "not-ready"),
    "PVC": (deployment("shop/web", 2, cpu="1", pod_spec=MISSING_PVC), "error", "not-ready"),
    "LimitRange": (deployment("jobs/big", 1, cpu="2"), "error", "not-ready"),
    "CronJob rejected": (cron_job("2"), "error", "not-ready"),
    "CronJob without node": (cron_job("1", nodeSelector={"gpu": "yes"}), "error", "pinned"),
    "pinned": (
        deployment("shop/web", 2, cpu="1", pod_spec={"nodeSelector": {builders.HOSTNAME: "a"}}),
        "warning",
        "pinned",
    ),
    "no surge": (
        deployment("shop/web", 3, cpu="1", pod_spec={"affinity": builders.anti_affinity("web")}),
        "warning",
        "strategy",
    ),
    "DNS denied": (deny_all("client", "Egress"), "error", "connection"),
    "backend denied": (deny_all("web", "Ingress"), "error", "connection"),
}


def test_base_of_the_faults_is_clean(check):
    assert summarise(check(*BASE)) == []


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "severity", "rule"), FAULTS.values(), ids=FAULTS)
def test_check_reports_the_state_that_diff_rejects(tmp_path, fault, severity, rule):
    others = [obj for obj in BASE if (obj["kind"], obj["metadata"]) != (fault["kind"], fault["metadata"])]
    old = builders.write_list(tmp_path / "old.json", BASE)
    new = builders.write_list(tmp_path / "new.json", [*others, fault])
    assert gxsim.diff(old, new).fails
    findings = gxsim.check(new).all_findings
    assert (severity, rule) in [(finding.severity, finding.rule) for finding in findings if finding.location.line]


def test_copied_selector_is_one_entry(check):
    spread = {"maxSkew": 1, "topologyKey": builders.HOSTNAME, "whenUnsatisfiable": "ScheduleAnyway"}
    pod_spec = {"topologySpreadConstraints": [spread | {"labelSelector": {"matchLabels": {"app": "web"}}}]}
    checked = check(*NODES, *(deployment(f"shop/{name}", 2, pod_spec=pod_spec) for name in ("web", "api", "cart")))
    assert (len(checked.findings), len(root_causes(checked) - {None})) == (2, 1)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("kind", "image", "severity"),
    [
        ("DaemonSet", "mirror.example:5000/calico/node:v3", "info"),
        ("Deployment", "registry.k8s.io/sig-storage/csi-provisioner:v5", "info"),
        ("DaemonSet", "fluent/fluent-bit:3", "info"),
        ("Deployment", "fluent/fluent-bit:3", "warning"),
        ("Deployment", "quay.io/argoproj/argocd:v3", "warning"),
        ("DaemonSet", "example/not-cilium:1", "warning"),
    ],
)
def test_host_access_of_add_ons(check, kind, image, severity):
    agent = builders.workload(kind, "ops/agent", containers=[container(image=image)], pod_spec={"hostNetwork": True})
    if kind == "Deployment":
        agent["spec"]["replicas"] = 2
    checked = check(agent, fail_on="warning")
    assert (summarise(checked), checked.fails) == ([(severity, "pod-security", "ops/agent")], severity != "info")


@pytest.mark.parametrize(
    ("image", "severity", "level"),
    [("ghcr.io/fluxcd/kustomize-controller:v1", "info", "note"), ("example/controller:v1", "error", "error")],
)
def test_cluster_admin_is_expected_of_gitops_controllers(check, image, severity, level):
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"}
    subjects = [{"kind": "ServiceAccount", "namespace": "ops", "name": "sync"}]
    checked = check(
        resource("ClusterRoleBinding", "sync", roleRef=role, subjects=subjects),
        deployment("ops/sync", 2, containers=[container(image=image)], pod_spec={"serviceAccountName": "sync"}),
    )
    assert summarise(checked) == [(severity, rule, "ops/sync") for rule in ("escalation", "power")]
    assert {result["level"] for result in json.loads(sarif(checked.findings))["runs"][0]["results"]} == {level}
    assert len(json.loads(code_quality(checked.findings))) == 2
    assert not any(fix.startswith("Narrow") for fix in checked.findings.columns["fix"])  # the role is built in


@pytest.mark.slow_variations
@pytest.mark.parametrize("others", [[], [WEB], snapshot(*NODES, *running(WEB, "ab"))])
@pytest.mark.parametrize(
    "invalid",
    [
        builders.hpa("shop/web", 5, 2),
        builders.hpa("shop/web", 1, 0),
        builders.hpa("shop/web", maxReplicas="many"),
        builders.hpa("shop/web", metrics=[{"type": "Resource"}]),
        deployment("shop/api", -1),
        builders.pod("shop/api", "elsewhere", cpu="-1"),
    ],
)
def test_an_invalid_manifest_is_a_finding_with_or_without_valid_ones(check, invalid, others):
    assert ("error", "refused", f"shop/{invalid['metadata']['name']}") in summarise(check(*others, invalid))


@pytest.mark.parametrize("text", ["a: [", "replicas: 2", json.dumps(deployment("shop/web", "${COUNT}"))])
def test_an_input_with_nothing_to_check_is_an_error(tmp_path, text):
    with pytest.raises(ScenarioError):
        gxsim.check(builders.write_text(tmp_path / "in.yaml", text))
