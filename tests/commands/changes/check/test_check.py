"""``gxsim check``: PDBs that block drains, small quotas, single points of failure, and the order of findings."""

import json
import xml.etree.ElementTree as ET
from collections import defaultdict
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.simulation.dependencies.single_points import SinglePoints
from tests.support import builders
from tests.support.builders import resource, yaml_stream
from tests.support.cases.security import PRIVILEGED, SNAPSHOT, deployment, findings, line_of, node, written
from tests.support.cases.shop import NODES as DRAIN_NODES
from tests.support.cases.shop import PRIMARIES
from tests.support.cases.shop import budget as drain_pdb
from tests.support.manifest_sets import OTHER_PEOPLES, THIRD_PARTY, VARIABLES
from tests.support.paths import TESTS

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

RULES = ("single-point", "quota", "drain")
TRANSCRIPT = TESTS / "testdata" / "check_outages.txt"
NODES = [node(name) for name in "abc"]


def workload(name: str, replicas: int = 1, *, kind: str = "Deployment", calls: str = "", pod=None, **spec) -> dict:
    env = {"env": [{"name": "URL", "value": f"http://{calls}:80"}]} if calls else {}
    container = {"resources": {"requests": {"cpu": "1"}}, "image": spec.pop("image", "app:1"), **env}
    one = deployment(f"shop/{name}", container, serviceAccountName="default", **(pod or {})) | {"kind": kind}
    one["spec"] |= ({} if kind == "DaemonSet" else {"replicas": replicas}) | spec
    return one


def service(name: str, **spec) -> dict:
    return builders.service(f"shop/{name}", **spec)


def budget(name: str = "web", apps: tuple[str, ...] = ("web",), **bound) -> dict:
    selector = {"matchExpressions": [{"key": "app", "operator": "In", "values": [*apps]}]}
    return builders.pdb(f"shop/{name}", **{"selector": selector} | bound)


def quota(**hard) -> dict:
    return resource("ResourceQuota", "shop/team", spec={"hard": hard})


def autoscaler(least: int, most: int, kind: str = "Deployment") -> dict:
    spec = {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": kind, "name": "web"}}
    return resource(
        "HorizontalPodAutoscaler", "shop/web", "autoscaling/v2", spec=spec | {"minReplicas": least, "maxReplicas": most}
    )


def rolling(surge: int, unavailable: int) -> dict:
    return {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}}


def said(folder: Path, objects: list[dict], rule: str) -> list[str]:
    rows = gxsim.check(written(folder, objects)).findings.rows()
    return [f"{row['severity']} {row['object']}: {row['message']}" for row in rows if row["rule"] == rule]


def summarise(folder: Path, objects: list[dict], rule: str) -> list[tuple[str, str, str]]:
    rows = gxsim.check(written(folder, objects)).findings.rows()
    return [(row["severity"], row["object"], row["after"]) for row in rows if row["rule"] == rule]


def single_points(folder: Path, objects: list[dict]) -> set[tuple[str, str, str]]:
    rows = gxsim.check(written(folder, objects)).single_points.rows()
    return {(row["lost"], row["failing"], row["state"]) for row in rows}


BARE = resource("Pod", "shop/web", labels={"app": "web"}, spec={"containers": [{"name": "app", "image": "app:1"}]})
BUDGETS = {
    "all replicas": ([workload("web", 2), budget(minAvailable=2)], "minAvailable 2 of 2"),
    "more than the replicas": ([workload("web", 2, kind="StatefulSet"), budget(minAvailable=3)], "minAvailable 3 of 2"),
    "one to spare": ([workload("web", 3), budget(minAvailable=2)], ""),
    "rounded up to all": ([workload("web", 3), budget(minAvailable="67%")], "minAvailable 67% of 3"),
    "rounded up to two": ([workload("web", 3), budget(minAvailable="66%")], ""),
    "rounded up to one": ([workload("web", 3), budget(maxUnavailable="1%")], ""),
    "none unavailable": ([workload("web", 3), budget(maxUnavailable=0)], "maxUnavailable 0 of 3"),
    "two budgets": ([workload("web", 3), budget(minAvailable=1), budget("b", minAvailable=1)], "may have only one"),
    "two workloads": ([workload("web"), workload("api"), budget(apps=("web", "api"), minAvailable=1)], ""),
    "no controller": ([BARE, budget(maxUnavailable=1)], "its pods have no controller"),
    "a DaemonSet beside": (
        [workload("web", 3), workload("log", kind="DaemonSet"), budget(apps=("web", "log"), maxUnavailable=1)],
        "daemonsets.apps does not implement the scale subresource",
    ),
    "a DaemonSet alone": ([workload("web", kind="DaemonSet"), budget(maxUnavailable=0)], ""),
    "no replicas": ([workload("web", 0), budget(minAvailable=1)], ""),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("nodes", [[], NODES], ids=["without nodes", "with nodes"])
@pytest.mark.parametrize(("objects", "why"), BUDGETS.values(), ids=BUDGETS)
def test_a_budget_that_never_allows_an_eviction_is_an_error(tmp_path, nodes, objects, why):
    found = said(tmp_path, [*nodes, *objects], "drain")
    assert [text.startswith("error shop/web") and why in text for text in found] == [True] * bool(why)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("objects", "why"), BUDGETS.values(), ids=BUDGETS)
def test_a_played_drain_is_refused_by_exactly_these_budgets(tmp_path, objects, why):
    result = CliRunner().invoke(app, ["drain", "a", "-f", str(written(tmp_path, [*NODES, *objects]))])
    assert result.exit_code == bool(why), result.output


def test_a_budget_holds_a_drain_while_pods_are_not_ready(tmp_path):
    assert summarise(tmp_path, [node("a"), workload("web", 9), budget(maxUnavailable=1)], "drain") == [
        ("warning", "shop/web", "maxUnavailable 1")
    ]


@pytest.mark.parametrize(("least", "count"), [(2, 1), (3, 0)])
def test_a_budget_blocks_at_the_minimum_of_an_autoscaler(tmp_path, least, count):
    found = said(tmp_path, [workload("web", 4), budget(minAvailable=2), autoscaler(least, 6)], "drain")
    assert [text.startswith("warning") and "minReplicas" in text for text in found] == [True] * count


@pytest.mark.parametrize(("bound", "count"), [({"maxUnavailable": 1}, 1), ({"minAvailable": 1}, 0)])
def test_a_budget_by_replicas_blocks_while_it_selects_the_pod_of_a_job(tmp_path, bound, count):
    template = workload("web", pod={"restartPolicy": "Never"})["spec"]["template"]
    spec = {"schedule": "0 3 * * *", "jobTemplate": {"spec": {"template": template}}}
    found = said(
        tmp_path,
        [workload("web", 3), budget(**bound), resource("CronJob", "shop/tidy", "batch/v1", spec=spec)],
        "drain",
    )
    assert [text.startswith("warning") and "a pod of tidy exists" in text for text in found] == [True] * count


@pytest.mark.slow
@pytest.mark.parametrize("kind", PRIMARIES)
@pytest.mark.parametrize(("pods", "severity"), [(2, "warning"), (1, "error")])
def test_the_budget_of_a_primary_is_a_warning_where_another_pod_can_take_over(tmp_path, kind, pods, severity):
    database, role, _ = PRIMARIES[kind]
    file = tmp_path / "cluster.yaml"
    file.write_text(DRAIN_NODES + yaml_stream(*database(pods), drain_pdb(role, minAvailable=1)))
    assert [row["severity"] for row in findings(gxsim.check(file), "drain").values()] == [severity]


CLAIMS = [
    {
        "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
    }
]
STORE = workload("web", 2, kind="StatefulSet", volumeClaimTemplates=CLAIMS)
QUOTAS = {
    "stuck": ([workload("web", 3), quota(cpu="3500m")], "error", "3 of 4 pods"),
    "no surge": ([workload("web", 3, strategy=rolling(1, 1)), quota(pods=3)], "warning", "3 of 4 pods"),
    "less surge": ([workload("web", 3, strategy=rolling(2, 0)), quota(pods=4)], "warning", "admits 4 of 5 pods"),
    "whole surge": ([workload("web", 3, strategy=rolling(2, 0)), quota(pods=5)], "", ""),
    "recreate": ([workload("web", 3, strategy={"type": "Recreate"}), quota(pods=3)], "", ""),
    "replicas": ([workload("web", 3), quota(cpu=2)], "error", "admits 2 of 3 pods, limited by cpu"),
    "unstated": ([workload("web"), quota(memory="1Gi")], "error", "memory"),
    "autoscaler": ([workload("web", 2), autoscaler(2, 6), quota(pods=5)], "warning", "admits 5 of 6 pods"),
    "autoscaler fits": ([workload("web", 2), autoscaler(2, 6), quota(pods=6)], "", ""),
    "claims": ([STORE, quota(persistentvolumeclaims=1)], "error", "admits 1 of 2 pods"),
    "claims fit": ([STORE, quota(persistentvolumeclaims=2)], "", ""),
    "further claims": ([STORE, autoscaler(2, 4, "StatefulSet"), quota(persistentvolumeclaims=3)], "warning", "3 of 4"),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("nodes", [[], NODES], ids=["without nodes", "with nodes"])
@pytest.mark.parametrize(("objects", "severity", "why"), QUOTAS.values(), ids=QUOTAS)
def test_a_quota_is_held_against_replicas_surge_and_autoscaler(tmp_path, nodes, objects, severity, why):
    found = said(tmp_path, [*nodes, *objects], "quota")
    assert [text.startswith(f"{severity} shop/web") and why in text for text in found] == [True] * bool(why), found


@pytest.mark.slow
def test_pods_that_terminate_on_a_lost_node_are_not_held_against_a_quota():
    names = findings(gxsim.check(SNAPSHOT.with_name("node_lost_400s.json.gz")), "quota")
    assert {name.partition("/")[0] for name in names} == {"fabric-devnet", "fabric-testnet"}


def cron_job(**spec) -> dict:
    template = {"spec": {"restartPolicy": "Never", "containers": [{"name": "app", "image": "app:1"}]}}
    job = {"schedule": "0 3 * * *", "jobTemplate": {"spec": {"template": template}}}
    return resource("CronJob", "shop/web", "batch/v1", spec=job | spec)


CLAIM = {"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}
SCRATCH = {"volumes": [{"name": "scratch", "ephemeral": {"volumeClaimTemplate": CLAIM}}]}
DONE = resource(
    "Pod",
    "shop/done",
    spec={"nodeName": "a", "containers": [{"name": "c", "image": "c:1"}]},
    status={"phase": "Succeeded"},
)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "resource", "hard", "severity"),
    [
        ([workload("web")], "replicasets.apps", 1, "error"),
        ([workload("web", revisionHistoryLimit=1)], "replicasets.apps", 2, "warning"),
        ([workload("web", revisionHistoryLimit=1)], "replicasets.apps", 3, ""),
        ([workload("web", kind="StatefulSet")], "controllerrevisions.apps", 1, "error"),
        ([workload("web", kind="DaemonSet")], "controllerrevisions.apps", 1, "error"),
        ([cron_job()], "jobs.batch", 0, "error"),
        ([cron_job()], "jobs.batch", 3, "warning"),
        ([cron_job()], "jobs.batch", 4, ""),
        ([cron_job(suspend=True)], "jobs.batch", 0, ""),
        ([cron_job()], "pods", 0, "error"),
        ([workload("web"), DONE], "pods", 2, "error"),
        ([workload("web"), DONE], "pods", 3, ""),
        ([workload("web", pod=SCRATCH)], "persistentvolumeclaims", 1, "error"),
        ([workload("web", pod=SCRATCH)], "persistentvolumeclaims", 2, ""),
    ],
)
def test_a_quota_is_held_against_the_objects_that_a_rollout_or_run_makes(tmp_path, objects, resource, hard, severity):
    found = said(tmp_path, [*NODES, *objects, quota(**{f"count/{resource}": hard})], "quota")
    assert [(text.split()[0], f"count/{resource}" in text) for text in found] == [(severity, True)] * bool(severity)


def test_a_daemon_set_needs_a_pod_for_each_node(tmp_path):
    (text,) = said(tmp_path, [*NODES, workload("web", kind="DaemonSet"), quota(pods=2)], "quota")
    assert "admits 2 of 3 pods" in text


@pytest.mark.slow
@pytest.mark.parametrize(("added", "rule"), [(quota(pods=3), "quota"), (budget(minAvailable=3), "drain")])
def test_diff_gives_the_change_that_brings_a_finding_the_same_object_rule_and_severity(tmp_path, added, rule):
    old, new = (written(tmp_path, [*NODES, workload("web", 3), *more], f"{len(more)}.yaml") for more in ([], [added]))
    of_diff, of_check = (findings(answer, rule) for answer in (gxsim.diff(old, new), gxsim.check(new)))
    assert of_diff["shop/web"]["severity"] == of_check["shop/web"]["severity"] == "error"


def needs(source: str, target: str) -> dict:
    return resource(
        "Model", "m", "gxsim/v1alpha1", spec={"needs": [{"from": f"shop/{source}", "to": f"shop/{target}"}]}
    )


def shop(replicas: int = 1, **spec) -> list[dict]:
    return [workload("web", 3, calls="db"), service("web"), workload("db", replicas, **spec), service("db")]


@pytest.mark.slow
def test_a_lone_pod_is_a_finding_only_where_something_needs_it(tmp_path):
    checked = gxsim.check(written(tmp_path, [*shop(), workload("wiki"), service("wiki")]))
    assert list(findings(checked, "single-point")) == ["shop/db"]
    assert ("Service shop/web", "may fail") in {(row["failing"], row["state"]) for row in checked.single_points.rows()}
    assert checked.lone_replicas == ("shop/wiki",)


def test_a_stated_need_makes_the_failure_certain(tmp_path):
    checked = gxsim.check(written(tmp_path, [*shop(), needs("web", "db")]))
    rows = {(row["failing"], row["state"]) for row in checked.single_points.rows()}
    assert rows == {("Service shop/db", "fails"), ("Service shop/web", "fails")}


@pytest.mark.slow_variations
@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
@pytest.mark.parametrize("nodes", [[], NODES], ids=["without nodes", "with nodes"])
def test_two_replicas_are_no_single_point(tmp_path, nodes, kind):
    assert said(tmp_path, [*nodes, *shop(2, kind=kind)], "single-point") == []


def test_a_pod_that_is_called_by_its_name_is_one(tmp_path):
    store = [workload("db", 3, kind="StatefulSet", serviceName="db"), service("db", clusterIP="None")]
    assert single_points(tmp_path, [workload("web", 2, calls="db-0.db"), service("web"), *store]) == {
        ("Pod shop/db-0", "Service shop/web", "may fail")
    }


def test_a_volume_that_all_replicas_mount_is_one(tmp_path):
    claim = resource("PersistentVolumeClaim", "shop/files", spec=CLAIMS[0]["spec"] | {"accessModes": ["ReadWriteMany"]})
    mounted = {"volumes": [{"name": "files", "persistentVolumeClaim": {"claimName": "files"}}]}
    assert single_points(tmp_path, [*shop(2, pod=mounted), claim]) == {
        ("Volume shop/files", "Service shop/db", "fails"),
        ("Volume shop/files", "Service shop/web", "may fail"),
    }


def zoned(name: str, zone: str) -> dict:
    one = node(name)
    one["metadata"]["labels"]["topology.kubernetes.io/zone"] = zone
    return one


@pytest.mark.parametrize(
    ("selector", "lost"), [({"kubernetes.io/hostname": "a"}, "a"), ({"topology.kubernetes.io/zone": "east"}, "east")]
)
def test_the_smallest_area_with_all_replicas_is_one(tmp_path, selector, lost):
    nodes = [zoned("a", "east"), zoned("b", "east"), zoned("c", "west")]
    (text,) = said(tmp_path, [*nodes, *shop(2, pod={"nodeSelector": selector}), needs("web", "db")], "single-point")
    assert text.startswith(f"warning {lost}: ")
    assert text.endswith("shop/db and shop/web (simulated placement)")


@pytest.mark.slow
@pytest.mark.parametrize(("members", "found"), [(2, True), (3, False)])
def test_a_quorum_that_needs_each_member_is_an_error(tmp_path, members, found):
    etcd = workload(
        "etcd", members, kind="StatefulSet", image="quay.io/coreos/etcd:v3.5.0", volumeClaimTemplates=CLAIMS
    )
    assert [row[:2] for row in summarise(tmp_path, [etcd], "single-point")] == [("error", "shop/etcd")] * found


@pytest.mark.slow
def test_what_fails_already_is_not_put_down_to_a_loss(tmp_path):
    down = workload("web", 2, calls="db", pod={"nodeSelector": {"no": "node"}})
    assert said(tmp_path, [*NODES, down, *shop()[1:]], "single-point") == []


def test_without_nodes_the_answer_says_what_is_not_judged(tmp_path):
    assert any("no nodes" in text for text in gxsim.check(written(tmp_path, shop())).unknown)


MIXED = [
    deployment("ops/agent", PRIVILEGED),
    *shop(),
    workload("cache"),
    service("cache"),
    workload("api", 2, calls="cache"),
    workload("jobs", 2, calls="cache"),
    budget(minAvailable=3),
]


@pytest.mark.slow
def test_the_list_goes_by_severity_then_by_what_is_at_stake(tmp_path):
    rows = gxsim.check(written(tmp_path, MIXED)).findings.rows()
    assert [(row["rule"], row["object"]) for row in rows] == [
        ("drain", "shop/web"),
        ("single-point", "shop/cache"),
        ("single-point", "shop/db"),
        ("node-loss", "ops/agent"),
        ("pod-security", "ops/agent"),
    ]


@pytest.mark.slow
def test_the_files_for_code_hosts_point_at_the_field(tmp_path):
    files = {name: tmp_path / "out" / name for name in ("sarif", "junit", "code-quality")}
    options = [f"--{name}={file}" for name, file in files.items()]
    objects = [workload("web", 3), budget(minAvailable=3), quota(pods=3), *shop()[2:]]
    assert CliRunner().invoke(app, ["check", "-f", str(written(tmp_path, objects)), *options]).exit_code == 1
    results = json.loads(files["sarif"].read_text())["runs"][0]["results"]
    places = {one["ruleId"]: one["locations"][0]["physicalLocation"] for one in results}
    lines = {
        rule: line_of({"file": place["artifactLocation"]["uri"], "line": place["region"]["startLine"]}, tmp_path)
        for rule, place in places.items()
    }
    assert lines == {"quota": "pods: 3", "drain": "minAvailable: 3", "node-loss": "replicas: 1"}
    assert len(json.loads(files["code-quality"].read_text())) == len(results)
    assert "gxsim check" in {one.get("name") for one in ET.parse(files["junit"]).iter()}


def test_a_file_of_the_input_is_not_overwritten(tmp_path):
    file = str(written(tmp_path, shop()))
    assert "would be overwritten" in str(CliRunner().invoke(app, ["check", "-f", file, "--sarif", file]).exception)


@pytest.mark.slow
@pytest.mark.parametrize("path", ["gx", SNAPSHOT], ids=["gx", "snapshot"])
def test_the_points_in_a_node_stop_the_services_that_its_played_loss_stops(path):
    placed, played, worked_out = gxsim.place(path), defaultdict(set), defaultdict(set)
    stopped = ("down", "loses_member")  # the Service of one member of a group that carries on
    for row in gxsim.survive(path, sizes=1, jobs=1, score=False).tables["impacts"].rows():
        if row["failure"] in placed.state.node_index and row["kind"] == "Service" and row["effect"] in stopped:
            played[row["failure"]].add(row["object"])
    for point in SinglePoints(placed.state, placed.case.model).points:
        for row in (
            placed.state.pod_node[list(point.pods)] if point.lost.kind in ("Pod", "Node", "ConsensusGroup") else ()
        ):
            services = (one.key for one in (*point.hit, *point.fails) if one.kind == "Service")
            worked_out[placed.state.nodes[row].name].update(services)
    assert len(played) > 2
    assert worked_out == played


# Why the findings of each input hold, as read in its manifests; model-labelled. The other sets have none.
ONE_EACH = "Each of these Deployments has one replica, and its callers name its Service in their environment."
REASONS = {
    "GoogleCloudPlatform+microservices-demo": ONE_EACH,
    "argoproj+argo-cd": "Redis has one replica. The need is guessed from its name; its network policy shows the call.",
    "hyperledger+fabric-samples": "All pods of an organisation mount its one claim, the three orderers, too.",
    "np-guard+netpol-analyzer/tests/netpol-analysis-example-minimal": ONE_EACH,
    "np-guard+netpol-analyzer/tests/onlineboutique_workloads": ONE_EACH,
    "gx": "Two budgets ask for both replicas. Primaries, peers, CouchDB, CoreDNS and the ingress have one pod each.",
    "snapshot": "As gx; the quotas of the test networks admit too few claims, and these run on one node.",
}
APPLICATIONS = {"alibaba+open-simulator": "example/application"}  # its other folders are other clusters


def transcript(name: str, path: Path | str) -> str:
    variables = dict(pair.split("=") for pair in VARIABLES.get(name, "").split())
    rows = (row for row in gxsim.check(path, variables=variables).findings.rows() if row["rule"] in RULES)
    lines = [f"{row['severity']} {row['rule']} {row['object']}: {row['message']}" for row in rows]
    assert bool(lines) == (name in REASONS)
    return "\n".join([f"# {name}: {REASONS.get(name, 'no finding.')}", *lines]) + "\n"


@pytest.mark.slow
@pytest.mark.skipif(not THIRD_PARTY.is_dir(), reason="other people's manifests are not beside this checkout")
def test_real_inputs_have_only_findings_with_a_reason(request):
    inputs = {name: THIRD_PARTY / name / APPLICATIONS.get(name, "") for name in OTHER_PEOPLES}
    now = "\n".join(transcript(*one) for one in (inputs | {"gx": "gx", "snapshot": SNAPSHOT}).items())
    if request.config.getoption("--rewrite", default=False):
        TRANSCRIPT.write_text(now)
    assert now == TRANSCRIPT.read_text()


@pytest.mark.slow
def test_no_node_is_a_single_point_where_the_input_lacks_others(tmp_path):
    far = resource("Pod", "shop/far", spec={"nodeName": "absent", "containers": [{"name": "app", "image": "app:1"}]})
    objects = [node("a"), workload("web", 2), service("web")]
    assert "a" in gxsim.check(written(tmp_path, objects)).single_points.columns["object"]
    checked = gxsim.check(written(tmp_path, [*objects, far]))
    assert not len(checked.single_points)
    assert any("zone failures" in text for text in checked.unknown)


@pytest.mark.slow
@pytest.mark.parametrize(("labels", "found"), [({"tier": "control-plane"}, []), ({}, ["kube-system/etcd-a"])])
def test_the_file_of_a_static_pod_of_the_control_plane_is_shipped(tmp_path, labels, found):
    spec = {"nodeName": "a", "hostNetwork": True, "containers": [{"name": "etcd", "image": "etcd:3"}]}
    path = written(tmp_path, [node("a"), resource("Pod", "kube-system/etcd-a", labels=labels, spec=spec)])
    assert [*findings(gxsim.check(path), "pod-security")] == found


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("workloads", "allowed", "is_reported"), [(0, False, True), (0, True, False), (1, False, False)]
)
def test_unrendered_releases_are_a_finding_only_if_they_outnumber_the_workloads(workloads, allowed, is_reported):
    chart = {"spec": {"chart": "queue", "sourceRef": {"kind": "HelmRepository", "name": "charts"}}}
    release = resource("HelmRelease", "shop/queue", "helm.toolkit.fluxcd.io/v2", spec={"chart": chart})
    seen = [builders.deployment(f"shop/web-{number}", 2) for number in range(workloads)]
    checked = gxsim.check([release, *seen], allow_unrendered=allowed)
    assert len(checked.unrendered) == 1
    assert ("unrendered" in checked.findings.columns["rule"]) == is_reported
