"""What a cluster records decides the verdict of ``check``, ``survive`` and ``lose``, and snapshots keep it."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.check.rules.condition_rules import STALLED
from tests.support import builders as k8s
from tests.support.cases.recorded import HOUR_S, ago, condition, list_problems, save, served, write

DOWN = Verdict.PERMANENT_OUTAGE
UNAVAILABLE, TIMED_OUT = condition("Available", "False"), condition("Progressing", "False", "ProgressDeadlineExceeded")


def operator(name, *conditions):
    return k8s.resource("ClusterOperator", name, "config.openshift.io/v1", status={"conditions": list(conditions)})


def api_service(service, *conditions):
    spec, status = {"service": {"namespace": "shop", "name": service}}, {"conditions": list(conditions)}
    return k8s.resource("APIService", "v1.example.org", "apiregistration.k8s.io/v1", spec=spec, status=status)


def deployment_config(replicas, *conditions):
    template = {"metadata": {"labels": {"app": "upload"}}, "spec": {"containers": [k8s.container()]}}
    spec, status = {"replicas": replicas, "template": template}, {"conditions": list(conditions)}
    config = k8s.resource("DeploymentConfig", "shop/upload", "apps.openshift.io/v1", spec=spec, status=status)
    route = k8s.resource(
        "Route", "shop/upload", "route.openshift.io/v1", spec={"host": "up.example.org", "to": {"name": "upload"}}
    )
    return [config, k8s.service("shop/upload"), route]


def without_pod_statuses(kind, **status):
    workload, *owned = k8s.running(k8s.workload(kind, "shop/orders", None if kind == "DaemonSet" else 3), "abc")
    for obj in owned:
        obj.pop("status", None)
    return [workload | {"status": status}, *owned, k8s.service("shop/orders")]


def terminating(kind, *, for_s, grace_s):
    *owners, pod = k8s.running(k8s.workload(kind, "shop/ledger", 1), "c")
    pod = k8s.with_metadata(pod, deletionTimestamp=ago(for_s - grace_s), deletionGracePeriodSeconds=grace_s)
    return [*owners, pod, k8s.service("shop/ledger")]


def dns(selected):
    pods = k8s.running(k8s.deployment("kube-system/resolver", 2), "ab")
    return [*pods, k8s.service("kube-system/kube-dns", 53, selector={"app": selected})]


def ingress_controller(key, on):
    containers = [k8s.container(image="registry.k8s.io/ingress-nginx/controller:v1.12.1")]
    return served(key, on, containers=containers)


def ingress():
    backend = {"service": {"name": "web", "port": {"number": 80}}}
    rule = {"host": "shop.example.org", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}
    spec = {"ingressClassName": "nginx", "rules": [rule]}
    return k8s.resource("Ingress", "shop/web", "networking.k8s.io/v1", spec=spec)


OUTAGES = {
    "ClusterOperator": ([operator("kube-scheduler", UNAVAILABLE)], "kube-scheduler"),
    "APIService that fails discovery": ([api_service("web", UNAVAILABLE)], "v1.example.org"),
    "APIService without its Service": ([api_service("gone", UNAVAILABLE)], "v1.example.org"),
    "APIService scaled to zero": ([api_service("api", UNAVAILABLE), *served("shop/api", "")], "shop/api"),
    "DeploymentConfig without pods": (deployment_config(2, UNAVAILABLE), "shop/upload"),
    "Deployment": (without_pod_statuses("Deployment", replicas=3, conditions=[UNAVAILABLE]), "shop/orders"),
    "StatefulSet": (without_pod_statuses("StatefulSet", observedGeneration=1, replicas=3), "shop/orders"),
    "DaemonSet": (without_pod_statuses("DaemonSet", desiredNumberScheduled=3, numberReady=0), "shop/orders"),
    "Terminating": (terminating("StatefulSet", for_s=3 * HOUR_S, grace_s=24 * HOUR_S), "shop/ledger"),
    "DNS": (dns("other"), "kube-system/kube-dns"),
    "ingress controller": ([*ingress_controller("edge/nginx", ""), ingress()], "edge/nginx"),
}
HEALTHY = {
    "available ClusterOperator": [operator("dns", condition("Available", "True"), condition("Progressing", "True"))],
    "available APIService": [api_service("web", condition("Available", "True"))],
    "DeploymentConfig at zero": deployment_config(0, UNAVAILABLE),
    "backup without any status": without_pod_statuses("Deployment"),
    "ready by its owner": without_pod_statuses("Deployment", observedGeneration=1, replicas=3, readyReplicas=3),
    "just deleted": terminating("StatefulSet", for_s=20, grace_s=24 * HOUR_S),
    "DNS": dns("resolver"),
    "leftover beside DNS": [*dns("resolver"), k8s.service("kube-system/coredns", 53)],
    "controller without routes": ingress_controller("edge/nginx", ""),
    "old controller": [*ingress_controller("edge/aged", ""), *ingress_controller("edge/nginx", "bc"), ingress()],
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", OUTAGES)
def test_check_and_survive_report_the_same_outage(tmp_path, name):
    objects, subject = OUTAGES[name]
    path = write(tmp_path, *objects)
    checked = gxsim.check(path)
    assert checked.verdict is DOWN
    assert [finding.object for finding in checked.all_findings if finding.verdict is DOWN] == [subject]
    assert subject in gxsim.survive(path, score=False).already_down


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", HEALTHY)
def test_a_similar_cluster_without_trouble_has_no_outage(tmp_path, name):
    path = write(tmp_path, *HEALTHY[name])
    assert list_problems(gxsim.check(path), ["error"]) == []
    assert gxsim.survive(path, score=False).already_down == {}


@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--anonymise"]], ids=["plain", "anonymised"])
@pytest.mark.parametrize(
    "objects", [*(case[0] for case in OUTAGES.values()), deployment_config(0)], ids=[*OUTAGES, "off"]
)
def test_a_snapshot_keeps_the_findings(tmp_path, objects, options):
    def summarise(path):
        return sorted((finding.rule, finding.verdict) for finding in gxsim.check(path).all_findings)

    path = write(tmp_path, *objects)
    assert summarise(save(path, *options)) == summarise(path)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "verdict"),
    [
        (OUTAGES["ClusterOperator"][0], DOWN),
        (OUTAGES["DNS"][0], DOWN),
        (OUTAGES["ingress controller"][0], DOWN),
        ([operator("console", UNAVAILABLE)], Verdict.OK),
    ],
    ids=["scheduler", "DNS", "ingress controller", "console"],
)
def test_lose_counts_only_the_outages_that_all_workloads_feel(tmp_path, objects, verdict):
    assert gxsim.lose(write(tmp_path, *objects), "c", advise=False).verdict is verdict


def test_a_degraded_operator_is_no_outage(tmp_path):
    path = write(tmp_path, operator("etcd", condition("Available", "True"), condition("Degraded", "True")))
    assert gxsim.check(path).verdict is Verdict.DEGRADED


def test_only_as_many_pods_without_a_status_are_ready_as_their_owner_counts(tmp_path):
    objects = without_pod_statuses("Deployment", observedGeneration=1, replicas=3, readyReplicas=1)
    pods = gxsim.load(write(tmp_path, *objects)).cluster.pods
    assert [pod.ready for pod in pods if pod.is_status_stripped] == [True, False, False]


def test_a_slow_termination_is_harmless_once_the_pod_is_replaced(tmp_path):
    *owners, old, service = terminating("Deployment", for_s=HOUR_S, grace_s=2 * HOUR_S)
    new = k8s.running(k8s.deployment("shop/ledger", 2), "ab")[-1]
    checked = gxsim.check(write(tmp_path, *owners, old, new, service))
    assert not {"not-ready", "no-endpoint"} & {rule for _, rule in list_problems(checked)}


def rolling_out(*conditions, waiting=""):
    """Build a Deployment whose two old pods run. With *waiting*, it has a new pod that cannot start."""
    deployment, *old = k8s.running(k8s.deployment("shop/api", 2, cpu="1"), "ab")
    deployment["spec"]["template"]["spec"]["containers"][0]["image"] = "a:2"
    new_set, new_pod = k8s.running(deployment, "c")[1:]
    new_set = k8s.with_metadata(new_set, name="api-7f4b", uid="new")
    new_set["spec"]["replicas"] = 1
    new_pod = k8s.with_metadata(new_pod, name="api-7f4b-0", uid="new-0")
    new_pod["metadata"]["ownerReferences"] = [k8s.owner_reference("ReplicaSet", "api-7f4b", "new")]
    for labels in (new_set["spec"]["selector"]["matchLabels"], new_set["spec"]["template"]["metadata"]["labels"]):
        labels["pod-template-hash"] = "7f4b"
    new_pod["metadata"]["labels"] = new_set["spec"]["template"]["metadata"]["labels"]
    new_pod["status"] = {
        "phase": "Pending",
        "containerStatuses": [{"name": "main", "state": {"waiting": {"reason": waiting}}}],
    }
    counts = {"replicas": 2 + bool(waiting), "readyReplicas": 2, "updatedReplicas": int(bool(waiting))}
    deployment["status"] = counts | {"conditions": list(conditions)}
    return [deployment, *old, new_set, *([new_pod] if waiting else []), k8s.service("shop/api")]


QUOTA = k8s.resource("ResourceQuota", "shop/team", spec={"hard": {"requests.cpu": "2500m"}})


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "rules"),
    [
        ([*rolling_out(TIMED_OUT), QUOTA], ["quota"]),
        (rolling_out(TIMED_OUT, waiting="ImagePullBackOff"), ["not-ready"]),
        (rolling_out(TIMED_OUT), ["condition"]),
        ([*rolling_out(), QUOTA], []),
        (rolling_out(condition("Progressing", "True", "ReplicaSetUpdated", 10)), []),
    ],
    ids=["quota", "image", "unknown cause", "no condition", "under way"],
)
def test_a_stalled_rollout_is_reported_with_its_cause(tmp_path, objects, rules):
    stalls = [finding for finding in gxsim.check(write(tmp_path, *objects)).all_findings if finding.problem == STALLED]
    assert [(finding.rule, finding.verdict) for finding in stalls] == [(rule, Verdict.DEGRADED) for rule in rules]


@pytest.mark.slow
def test_a_manifest_that_ends_the_cause_outdates_the_condition(tmp_path):
    larger = k8s.write_yaml(tmp_path / "quota.yaml", [QUOTA | {"spec": {"hard": {"requests.cpu": "10"}}}])
    checked = gxsim.check([write(tmp_path, *rolling_out(TIMED_OUT), QUOTA), larger])
    assert list_problems(checked, ["error"]) == []


@pytest.mark.slow_variations
@pytest.mark.parametrize(("updated", "is_stalled"), [(1, True), (3, False)])
def test_a_broken_pod_stalls_the_update_of_a_daemon_set(tmp_path, updated, is_stalled):
    daemon_set, *pods = k8s.running(k8s.daemon_set("shop/agent"), "abc")
    daemon_set["status"] |= {"currentNumberScheduled": 3, "updatedNumberScheduled": updated, "numberReady": 2}
    waiting = {"name": "main", "state": {"waiting": {"reason": "ImagePullBackOff"}}}
    pods[0]["status"] = {"phase": "Pending", "containerStatuses": [waiting]}
    findings = gxsim.check(write(tmp_path, daemon_set, *pods)).all_findings
    assert [finding.problem == STALLED for finding in findings if finding.rule == "not-ready"] == [is_stalled]


def test_lose_names_the_trouble_that_does_not_decide_its_verdict(tmp_path):
    path = write(tmp_path, operator("console", UNAVAILABLE), *rolling_out(TIMED_OUT))
    reports = gxsim.lose(path, "c", advise=False).beginning.status_reports
    assert [(report.name, report.trouble.value) for report in reports] == [("console", "down"), ("api", "stalled")]
