"""Without nodes, ``check`` and ``diff`` judge resilience on an assumed cluster, and leave capacity alone."""

import json

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fixes.remediation.fixes import ObjectionCode
from gxsim.analysis.inputs.gaps.assumed_cluster import on_assumed_nodes
from gxsim.cli import app
from gxsim.commands.changes.diff.rules.unready_pods import is_multi_attach
from gxsim.errors import ScenarioError
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.volume_drivers import LOCAL_PATH, ZONE
from tests.support import builders
from tests.support.builders import anti_affinity, deployment, pvc, pvc_spec, service, stateful_set, write_yaml

pytestmark = pytest.mark.usefixtures("workdir")
MOUNT = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}


def web(replicas=3, memory="1Gi", **pod_spec):
    return deployment("shop/web", replicas, cpu="100m", memory=memory, pod_spec=pod_spec)


def node_affinity(key, operator, *values):
    term = {"matchExpressions": [{"key": key, "operator": operator, "values": [*values]}]}
    return {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}


def review(old, new, **options):
    shared = service("shop/web")
    return gxsim.diff(write_yaml("old.yaml", [*old, shared]), write_yaml("new.yaml", [*new, shared]), **options)


def rules(result):
    return {(row["rule"], row["severity"]) for row in result.findings.rows()}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "objects",
    [
        [web(memory="3Ti")],
        [web(12, affinity=anti_affinity("web"))],
        [web(5, affinity=anti_affinity("web"), nodeSelector={ZONE: "eu-1a"})],
        [web(4, affinity=anti_affinity("web", "example.com/rack"))],
        [web(affinity=node_affinity("generation", "Gt", "4"), nodeSelector={"kubernetes.io/arch": "arm64"})],
        [web(nodeSelector={"pool": "a"}), deployment("shop/api", pod_spec={"nodeSelector": {"pool": "b"}})],
        [web(1, nodeName="nas", nodeSelector={"kubernetes.io/os": "windows"})],
        [web(containers=[{"name": "a", "image": "a", "resources": {"limits": {"nvidia.com/gpu": 8}}}])],
        [web(9, containers=[{"name": "a", "image": "a", "ports": [{"containerPort": 80, "hostPort": 80}]}])],
        [web(**MOUNT)],
        [web(**MOUNT), pvc("shop/data", storageClassName="", volumeName="nfs", accessModes=["ReadWriteMany"])],
        [web(1, nodeSelector={"disk": "ssd"}, **MOUNT), pvc("shop/data"), builders.local_pv("disk", on="nas")],
        [stateful_set("shop/db", 3, storage=pvc_spec(storageClassName="gp3"))],
        [
            stateful_set("shop/db", 3, storage=pvc_spec(storageClassName="local")),
            builders.storage_class("local", "kubernetes.io/no-provisioner"),
        ],
    ],
)
def test_every_pod_runs(objects):
    [case] = on_assumed_nodes(gxsim.load(write_yaml("apps.yaml", objects)))
    summary = place_case(case).beginning
    assert (summary.placed, len(summary.pending)) == (sum(w.replicas for w in case.cluster.workloads), 0)
    assert len({node.labels[ZONE] for node in case.cluster.nodes}) == 3


@pytest.mark.slow
def test_growth_gives_no_finding_on_capacity():
    result = review([web()], [web(40, memory="8Gi")])
    assert rules(result) == {("requests", "info")}
    assert (result.has_assumed_nodes, len(result.nodes), len(result.survival), len(result.cost)) == (True, 0, 0, 0)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("new", "expected"),
    [
        (web(1), {"replicas", "node-loss"}),
        (web(nodeSelector={ZONE: "eu-1a"}), {"pinned", "zone-loss"}),
        (web(4, affinity=anti_affinity("web", ZONE)), {"not-ready"}),
    ],
)
def test_lost_resilience_is_an_error(new, expected):
    result = review([web()], [new])
    assert expected <= {rule for rule, severity in rules(result) if severity == "error"}
    assert not any("assumed-" in row["message"] + row["summary"] for row in result.findings.rows())


@pytest.mark.slow
@pytest.mark.parametrize("edit", [{"nodeSelector": {"pool": "genral"}}, MOUNT])
def test_an_edit_that_only_the_assumed_cluster_satisfies_is_unknown(edit):
    result = review([web()], [web(**edit)])
    assert (result.verdict, result.fails, len(result.lacking)) == (Verdict.UNKNOWN, False, 1)


@pytest.mark.slow
def test_an_expectation_on_capacity_needs_nodes():
    suite = write_yaml("suite.yaml", [builders.document("BenchSuite", "limits", expect=["headroom_n1 >= 1"])])
    with pytest.raises(ScenarioError, match="headroom_n1 depends on the nodes"):
        review([web()], [web(4)], suite=suite)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("workload", "expected"),
    [
        (web(memory="3Ti"), set()),
        (web(1), {"node-loss"}),
        (web(nodeSelector={ZONE: "eu-1a"}), {"single-point"}),
        (web(nodeSelector={HOSTNAME: "nas"}), {"single-point", "pinned"}),
        (web(4, affinity=anti_affinity("web", ZONE)), {"not-ready"}),
    ],
)
def test_check_warns_of_what_the_manifests_force(workload, expected):
    result = gxsim.check(write_yaml("apps.yaml", [workload, service("shop/web")]))
    assert rules(result) == {(rule, "warning") for rule in expected}
    assert set(result.findings.columns["object"]) <= {"shop/web"}


@pytest.mark.slow
@pytest.mark.parametrize("command", [["check", "-f", "new.yaml"], ["diff", "old.yaml", "new.yaml"]])
@pytest.mark.parametrize("nodes", [[], ["--node-shape", "count=3,cpu=4,memory=16Gi"]])
def test_the_answer_says_whether_capacity_was_judged(command, nodes):
    review([web()], [web(4)])
    text, data = (CliRunner().invoke(app, [*command, *nodes, *form]).stdout for form in ([], ["-o", "json"]))
    assert ("Capacity was not judged" not in text, json.loads(data)["capacityJudged"]) == (bool(nodes), bool(nodes))


@pytest.mark.slow
@pytest.mark.parametrize(("in_use", "expected"), [("settings", set()), ("other", {("not-ready", "warning")})])
def test_a_config_map_that_other_workloads_use_is_assumed_to_exist(in_use, expected):
    def reading(key, name):
        return deployment(
            key, 2, containers=[{"name": "a", "image": "a", "envFrom": [{"configMapRef": {"name": name}}]}]
        )

    result = review([reading("shop/web", in_use)], [reading("shop/web", in_use), reading("shop/api", "settings")])
    assert (rules(result), result.lacking) == (expected, ())


@pytest.mark.slow
def test_a_new_database_is_not_told_to_spread():
    result = review([web()], [web(), stateful_set("shop/db", 1, storage=pvc_spec()), service("shop/db")])
    assert [(finding.rule, finding.fix.objections[0].code) for finding in result.all_findings] == [
        ("node-loss", ObjectionCode.LOCAL_DATA)
    ]


@pytest.mark.parametrize(("selector", "is_reported"), [({}, False), ({HOSTNAME: "nas"}, True)])
def test_versions_of_a_service_share_a_node_only_if_a_rule_says_so(selector, is_reported):
    versions = [
        deployment(f"shop/web-{name}", 1, labels={"app": "web", "version": name}, pod_spec={"nodeSelector": selector})
        for name in ("v1", "v2")
    ]
    checked = gxsim.check(write_yaml("apps.yaml", [*versions, service("shop/web")]))
    assert (("single-point", "warning") in rules(checked)) == is_reported


def version(name, cpu="100m", **pod_spec):
    return deployment(f"shop/web-{name}", 1, cpu=cpu, labels={"app": "web", "version": name}, pod_spec=pod_spec)


def with_volume(name):
    return stateful_set(f"shop/web-{name}", 1, storage=pvc_spec(), labels={"app": "web", "version": name})


def unrelated(name):
    return deployment(f"other/{name}", 1, cpu="500m")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("others_before", "others_after"),
    [
        ([], []),
        ([unrelated("a")], [unrelated("z")]),
        pytest.param([], [unrelated("a")], marks=pytest.mark.slow),
        pytest.param([unrelated("a")], [], marks=pytest.mark.slow),
    ],
    ids=["alone", "renamed", "added", "removed"],
)
@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ([version("v1"), version("v2")], [version("v1")], {("node-loss", "error")}),
        ([version("v1"), version("v2")], [version("v1"), version("v2", cpu="110m")], set()),
        ([version("v1"), version("v2")], [version("v1"), version("v2", nodeSelector={ZONE: "eu-1a"})], set()),
        ([web(2)], [version("v1"), version("v2")], set()),
    ],
    ids=["loses-a-version", "resized", "one-is-pinned", "split"],
)
def test_failures_do_not_depend_on_unrelated_workloads(old, new, expected, others_before, others_after):
    findings = review([*others_before, *old], [*others_after, *new]).all_findings
    outages = (finding for finding in findings if finding.object == "shop/web" and finding.downtime)
    assert {(finding.rule, finding.severity) for finding in outages} == expected


def model(**spec):
    return builders.document("Model", "shop", **spec)


QUORUM = {"name": "kv", "namespace": "shop", "podSelector": {"app": "web"}, "source": "chosen"}


@pytest.mark.parametrize(
    "objects",
    [
        [*map(with_volume, "abc"), service("shop/web")],
        [*map(version, "abc"), service("shop/web")],
        [*(builders.pod(f"shop/web-{name}", labels={"app": "web"}, phase=None) for name in "abc"), service("shop/web")],
        [
            *map(version, "abc"),
            deployment("shop/client", 1),
            model(consensusGroups=[QUORUM], needs=[{"from": "Deployment/client", "to": "ConsensusGroup/kv"}]),
        ],
        [
            *map(version, "abc"),
            deployment("shop/client", 1),
            *(service(f"shop/web-{name}", selector={"version": name}) for name in "abc"),
            model(needs=[{"from": "Deployment/client", "to": f"Service/web-{name}", "group": "any"} for name in "abc"]),
        ],
    ],
    ids=["volumes", "service", "bare-pods", "quorum", "alternatives"],
)
def test_workloads_that_back_each_other_up_run_in_different_zones(objects):
    [case] = on_assumed_nodes(gxsim.load(write_yaml("apps.yaml", objects)))
    zones = {node.name: node.labels[ZONE] for node in case.cluster.nodes}
    pods = [row for row in place_case(case).pods().rows() if row["pod"].startswith("shop/web")]
    assert sorted(zones[row["node"]] for row in pods) == ["zone-a", "zone-b", "zone-c"]


@pytest.mark.slow
def test_a_change_may_add_the_service_that_the_model_names():
    needs = model(needs=[{"from": "Deployment/web", "to": "Service/db"}])
    assert not review([web(), needs], [web(), needs, deployment("shop/db", 2), service("shop/db")]).fails


@pytest.mark.slow
def test_a_preference_for_one_node_outweighs_redundancy():
    term = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": HOSTNAME}
    preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "podAffinityTerm": term}]}
    versions = [version(name, affinity={"podAffinity": preferred}) for name in ("v1", "v2")]
    assert ("single-point", "warning") in rules(gxsim.check(write_yaml("apps.yaml", [*versions, service("shop/web")])))


def mounting(name="web", replicas=1, image="app:1", near=None, **spec):
    """Build a Deployment that mounts the PVC ``data``, and must run on the node of the app *near*."""
    term = {"labelSelector": {"matchLabels": {"app": near}}, "topologyKey": HOSTNAME}
    affinity = {"affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}} if near else {}
    containers = [{"name": "app", "image": image}]
    return deployment(f"shop/{name}", replicas, containers=containers, pod_spec=MOUNT | affinity, **spec)


def storage(provisioner, **spec):
    return [pvc("shop/data", storageClassName="fast", **spec), builders.storage_class("fast", provisioner)]


def multi_attach_errors(result):
    return sum(row.unready for row in result.unready_rollouts.records() if is_multi_attach(row.why))


EBS = storage("ebs.csi.aws.com")
SECOND_WORKLOAD = [mounting(), mounting("worker"), service("shop/worker")]
CROWD = deployment("other/crowd", 9, pod_spec={"affinity": anti_affinity("crowd")})  # needs more nodes


@pytest.mark.parametrize("others", [[], pytest.param([unrelated("a"), CROWD], marks=pytest.mark.slow)])
@pytest.mark.parametrize(
    ("new", "errors", "verdict"),
    [
        (SECOND_WORKLOAD, 1, Verdict.DEGRADED),
        ([mounting(replicas=2)], 1, Verdict.DEGRADED),
        ([mounting(replicas=4)], 3, Verdict.DEGRADED),
        ([mounting(image="app:2")], 1, Verdict.WARNING),
    ],
    ids=["second-workload", "second-replica", "four-replicas", "surge-pod"],
)
def test_pods_that_share_a_disk_get_a_multi_attach_error(new, errors, verdict, others):
    result = review([*others, mounting(), *EBS], [*others, *new, *EBS])
    assert (multi_attach_errors(result), result.verdict) == (errors, verdict)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("volumes", "finding", "verdict"),
    [
        (EBS, ("no-endpoint", "error"), Verdict.DEGRADED),
        ([pvc("shop/data")], ("single-point", "warning"), Verdict.UNKNOWN),
        (storage("csi.example.com"), ("no-endpoint", "warning"), Verdict.UNKNOWN),
    ],
    ids=["disk", "unknown-class", "unknown-driver"],
)
def test_a_multi_attach_error_is_certain_only_if_the_driver_is_known(volumes, finding, verdict):
    result = review([mounting(), *volumes], [*SECOND_WORKLOAD, *volumes])
    assert (multi_attach_errors(result), result.verdict, result.fails) == (1, verdict, True)
    assert finding in rules(gxsim.check("new.yaml"))


@pytest.mark.slow
@pytest.mark.parametrize("broken", ["web", "worker"])
def test_workloads_that_already_share_a_pvc_of_unknown_class_are_running(broken):
    others = [service("shop/worker"), pvc("shop/data")]
    new = [mounting(name, replicas=0 if name == broken else 1) for name in ("web", "worker")]
    result = review([mounting(), mounting("worker"), *others], [*new, *others])
    assert (multi_attach_errors(result), result.fails) == (0, True)


@pytest.mark.parametrize(
    "strategy", [{"type": "Recreate"}, {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}], ids=str
)
def test_a_rollout_without_a_surge_pod_completes(strategy):
    result = review(*([mounting(image=image, strategy=strategy), *EBS] for image in ("app:1", "app:2")))
    assert (result.replaced, len(result.unready_rollouts), result.fails) == (("shop/web",), 0, False)


@pytest.mark.parametrize(
    ("volumes", "near"),
    [
        (EBS, "web"),
        (storage(LOCAL_PATH), None),
        (storage("topolvm.io"), None),
        (storage("kubernetes.io/no-provisioner"), None),
        ([pvc("shop/data", accessModes=["ReadWriteMany"])], None),
    ],
    ids=["affinity", "local-path", "local-and-attached", "static", "read-write-many"],
)
@pytest.mark.slow
def test_pods_that_can_share_their_volume_all_run(volumes, near):
    new = [mounting(replicas=2, image="app:2", near=near), mounting("worker", near=near)]
    result = review([mounting(near=near), *volumes], [*new, *volumes])
    assert (len(result.unready_rollouts), result.fails) == (0, False)
    assert {rule for rule, _ in rules(gxsim.check("new.yaml"))} == {"single-point", "node-loss"}


@pytest.mark.slow
def test_replicas_with_their_own_pvcs_all_run():
    spec = pvc_spec(storageClassName="fast")
    old, new = (stateful_set("shop/web", count, cpu=f"{count}", storage=spec) for count in (1, 3))
    result = review([old, *EBS], [new, *EBS])
    assert (len(result.unready_rollouts), result.fails) == (0, False)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("new", "phrases"),
    [
        ([mounting(image="app:2")], ["Multi-Attach", "strategy: Recreate"]),
        (SECOND_WORKLOAD, ["UNKNOWN  shop/worker gets a Multi-Attach error unless", "its own PVC"]),
    ],
    ids=["surge-pod", "second-workload"],
)
def test_the_answer_names_the_multi_attach_error_and_a_fix(new, phrases):
    review([mounting(), pvc("shop/data")], [*new, pvc("shop/data")])
    text = CliRunner().invoke(app, ["diff", "old.yaml", "new.yaml"]).stdout
    assert [phrase for phrase in phrases if phrase not in text] == []


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("volumes", "strategy", "stalls"),
    [
        (EBS, {}, True),
        (EBS, {"type": "Recreate"}, False),
        (storage(LOCAL_PATH), {}, False),
        ([pvc("shop/data", accessModes=["ReadWriteMany"])], {}, False),
    ],
)
def test_check_foresees_the_stall_that_diff_reports(volumes, strategy, stalls):
    old, new = (
        [deployment("shop/web", 1, containers=[builders.container(image=image)], pod_spec=MOUNT, strategy=strategy)]
        for image in ("a:1", "a:2")
    )
    assert (("strategy", "warning") in rules(gxsim.check([*old, *volumes]))) == stalls
    assert (("not-ready", "warning") in rules(review([*old, *volumes], [*new, *volumes]))) == stalls
