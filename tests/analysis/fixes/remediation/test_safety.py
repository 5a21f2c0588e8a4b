"""No command proposes an unsafe fix, and the safe alternative takes its place."""

import pytest

import gxsim
from gxsim.analysis.base.fix_table import list_finding_fixes, list_fixes
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.advice.whole_plan import list_steps
from gxsim.analysis.fixes.remediation.fixes import ObjectionCode, parse_fixes
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.safety import check_edit, check_fixes
from gxsim.analysis.questions.drain.blockers import LOST_MAJORITY, REMEDIES, SPREAD_MEMBERS
from tests.support import builders as k8s

WORKERS = [k8s.node("a"), k8s.node("b")]
CONTROL_PLANE = k8s.node("cp", control_plane=True, taints=[{"key": k8s.CONTROL_PLANE, "effect": "NoSchedule"}])
OPERATED = {"ownerReferences": [k8s.owner_reference("CephCluster", "ceph", "uid")]}
ADDON = {"labels": {"addonmanager.kubernetes.io/mode": "Reconcile"}}
OWNED = {"ownerReferences": [k8s.owner_reference("ClusterServiceVersion", "app", "uid") | {"controller": False}]}
NFS = {"nfs": {"server": "files", "path": "/"}}
HOST_PATH = {"hostPath": {"path": "/srv/data"}}
SPREAD = {
    "topologyKey": k8s.HOSTNAME,
    "maxSkew": 1,
    "whenUnsatisfiable": "DoNotSchedule",
    "labelSelector": {"matchLabels": {"app": "app"}},
}
PINNED = {"nodeSelector": {k8s.HOSTNAME: "a"}}
SHORT_TOLERATION = {"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 10}


def mounting(source, kind="Deployment", **mount):
    container = k8s.container(volumeMounts=[{"name": "data", "mountPath": "/data", **mount}])
    return k8s.workload(kind, "app", containers=[container], pod_spec={"volumes": [{"name": "data", **source}]})


def app(**pod_spec):
    return k8s.deployment("app", pod_spec=pod_spec)


@pytest.fixture
def load(tmp_path):
    def load(workload, *others, on="a", nodes=WORKERS, documents=()):
        objects = k8s.snapshot(*nodes, *k8s.running(workload, on), k8s.service("app"), *others)
        return gxsim.load(k8s.write_yaml(tmp_path / "cluster.yaml", [*objects, *documents]))

    return load


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "fix", "code"),
    [
        ([app()], "replica=app", None),
        ([mounting({"persistentVolumeClaim": {"claimName": "x"}})], "replica=app", ObjectionCode.SHARED_VOLUME),
        ([mounting(NFS, "StatefulSet")], "replica=app", ObjectionCode.SHARED_VOLUME),
        ([mounting(HOST_PATH)], "replica=app", ObjectionCode.SHARED_VOLUME),
        ([mounting(NFS, readOnly=True)], "replica=app", None),
        ([mounting({"persistentVolumeClaim": {"claimName": "x", "readOnly": True}})], "replica=app", None),
        ([mounting({"emptyDir": {}})], "replica=app", ObjectionCode.EMPTY_DIR),
        ([mounting({"emptyDir": {}})], "toleration=app", ObjectionCode.EMPTY_DIR),
        ([mounting(NFS)], "toleration=app", ObjectionCode.TWO_WRITERS),
        (
            [k8s.deployment("app", containers=[k8s.container(image="user-db")])],
            "toleration=app",
            ObjectionCode.MAY_BE_STORE,
        ),
        ([k8s.deployment("app", strategy={"type": "Recreate"})], "toleration=app", None),
        ([app(), k8s.hpa("app", minReplicas=1, maxReplicas=1)], "replica=app", ObjectionCode.CAPPED),
        ([k8s.deployment("app", metadata=ADDON)], "replica=app", ObjectionCode.ADDON_MANAGED),
        ([k8s.deployment("app", metadata=OWNED)], "replica=app", ObjectionCode.OPERATOR_OWNED),
        ([mounting(HOST_PATH)], "any-node=app", ObjectionCode.LOCAL_DATA),
        ([k8s.deployment("app", strategy={"type": "Recreate"})], "replica=app", ObjectionCode.SINGLETON),
        ([k8s.deployment("app", metadata=OPERATED)], "spread=app", ObjectionCode.OPERATOR_OWNED),
        ([k8s.deployment("app", metadata=OPERATED)], "node=a", None),
        ([app(), k8s.with_metadata(k8s.hpa("app"), **OPERATED)], "replica=app", ObjectionCode.OPERATOR_OWNED),
        ([app(), CONTROL_PLANE], f"taint=app:{k8s.CONTROL_PLANE}", ObjectionCode.CONTROL_PLANE_NODE),
        (
            [app(), k8s.node("cp", control_plane=True, unschedulable=True)],
            "uncordon=cp",
            ObjectionCode.CONTROL_PLANE_NODE,
        ),
        (
            [app(**PINNED, tolerations=[{"operator": "Exists"}]), CONTROL_PLANE],
            "any-node=app",
            ObjectionCode.CONTROL_PLANE_NODE,
        ),
        ([app(**PINNED), CONTROL_PLANE], "any-node=app", None),
        ([app(topologySpreadConstraints=[SPREAD])], "spread=app", ObjectionCode.ALREADY_SET),
        ([app(topologySpreadConstraints=[SPREAD])], "zone-spread=app", None),
        ([app(tolerations=[SHORT_TOLERATION])], "toleration=app", ObjectionCode.ALREADY_SET),
        ([app(), k8s.pdb("app", maxUnavailable=1)], "budget=app", ObjectionCode.ALREADY_SET),
        ([app(), k8s.pdb("all", {}, maxUnavailable=5)], "budget=app", ObjectionCode.ALREADY_SET),
    ],
)
def test_hazards(load, objects, fix, code):
    case = load(*objects)
    hazard = check_fixes(SimulationStart(case).state, case.model, parse_fixes(fix, case.cluster), pod=0)
    assert (hazard and hazard.code) == code


def test_control_plane_node_that_only_the_model_names_is_protected(load):
    tainted = k8s.node("c", taints=[{"key": "infra", "effect": "NoSchedule"}])
    case = load(app(), tainted, documents=[k8s.document("Model", "m", controlPlane={"servers": ["c"]})])
    hazard = check_fixes(SimulationStart(case).state, case.model, parse_fixes("taint=app:infra", case.cluster), pod=0)
    assert hazard == (ObjectionCode.CONTROL_PLANE_NODE, "c")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("workload", "expected"),
    [(mounting(NFS), ["--with standby=default/app"]), (k8s.deployment("app", metadata=OPERATED), [])],
)
def test_all_commands_give_the_same_safe_advice(load, workload, expected):
    case = load(workload)
    tables = [
        gxsim.lose(case, "a").tables["advice"],
        gxsim.drain(case, "a", with_range=False).tables["advice"],
        gxsim.advise(case).gains,
    ]
    # Only `advise` measures what a standby would gain.
    assert [list(filter(None, table.columns["options"])) for table in tables] == [[], [], expected]
    plan = gxsim.survive(case, sizes=1).plan
    assert (plan.patches, [decision.name for decision in plan.decisions]) == ((), ["default/app"])


@pytest.mark.slow
def test_full_workers_get_a_node_and_no_control_plane_toleration(load):
    case = load(k8s.deployment("app", cpu="3"), nodes=[k8s.node("a"), k8s.node("b", cpu="1"), CONTROL_PLANE])
    assert gxsim.lose(case, "a").tables["advice"].columns["options"] == ["--with node=a"]


@pytest.mark.slow
def test_a_tainted_worker_is_named_where_a_copy_of_a_node_cannot_help(load):
    nodes = [k8s.node("a", zone="east"), k8s.node("b", zone="west", taints=[{"key": "gpu", "effect": "NoSchedule"}])]
    (fix,) = gxsim.lose(load(app(), nodes=nodes), "zone/east").tables["fixes"].rows()
    assert (fix["label"], fix["options"]) == ("To do", "")
    assert "If it may use b, tolerate the taint gpu" in fix["text"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "patched"),
    [
        ([app()], ["Deployment"]),
        ([app(), k8s.hpa("app")], ["HorizontalPodAutoscaler"]),
        ([mounting(NFS)], []),
        ([k8s.deployment("app", metadata=OPERATED)], []),
    ],
)
def test_blocked_drain_scales_only_what_is_safe_to_scale(load, objects, patched):
    plan = gxsim.drain(load(*objects, k8s.pdb("app", minAvailable=1)), "a", timeout_s=60, with_range=False)
    assert [patch.kind for patch in list_patches(plan)] == patched
    assert (plan.helped_s is not None) == bool(patched)


def list_patches(plan):
    return [patch for fix in list_steps(list_fixes(plan.fixes)) for patch in fix.patches]


@pytest.mark.parametrize(("metadata", "count"), [({}, 1), (OPERATED, 0)])
def test_pdb_of_an_operator_is_not_patched(load, metadata, count):
    case = load(app(), k8s.with_metadata(k8s.pdb("app", maxUnavailable=0), **metadata), on="ab")
    assert len(list_patches(gxsim.drain(case, "a", timeout_s=60, with_range=False))) == count


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("policy", "has_full_neighbour", "is_advised"),
    [("Ignore", False, True), ("Ignore", True, False), ("Honor", True, False)],
)
def test_honor_is_advised_only_where_it_schedules_the_pod(load, policy, has_full_neighbour, is_advised):
    nodes = [k8s.node("a", zone="east"), k8s.node("b", zone="west"), k8s.node("c", zone="east", cpu="100m")]
    rules = [SPREAD | {"topologyKey": k8s.ZONE, "nodeTaintsPolicy": policy}]
    workload = k8s.deployment("app", cpu="1", pod_spec={"topologySpreadConstraints": rules})
    plan = gxsim.drain(load(workload, on="ab", nodes=nodes if has_full_neighbour else nodes[:2]), "a", with_range=False)
    (remedy,) = plan.obstacles.columns["remedy"]
    assert ("Honor" in remedy) == bool(list_patches(plan)) == is_advised


@pytest.mark.slow
@pytest.mark.parametrize("off_node", [None, False, True])
def test_restore_needs_an_off_node_backup_and_retains_the_volume_first(load, off_node):
    backup = {"name": "b", "namespace": "default", "workload": "app", "every": "1d", "keep": 1, "source": "test"}
    backups = [] if off_node is None else [backup | {"restore": ["1m", "2m"], "offNode": off_node}]
    case = load(
        k8s.stateful_set("app", storage=k8s.pvc_spec(storageClassName="local")),
        k8s.storage_class("local"),
        k8s.pvc("data-app-0", bound_to="pv", storageClassName="local"),
        k8s.local_pv("pv", "a", bound_to="data-app-0", persistentVolumeReclaimPolicy="Delete"),
        documents=[k8s.document("Model", "m", backups=backups)],
    )
    restores = [row for row in gxsim.lose(case, "a").tables["recovery_actions"].rows() if row["action"] == "restore"]
    assert [(row["is_best"], row["commands"].split()[1]) for row in restores] == ([(True, "patch")] if off_node else [])


@pytest.mark.slow
@pytest.mark.parametrize(("action", "count"), [("node-stop", 2), ("kubelet-stop", 0)])
def test_stateful_pods_are_not_forced_off_a_running_node(load, action, count):
    fault = {"kind": "NodeChaos", "action": action, "at": "1m", "selector": {"nodes": ["a"]}}
    case = load(k8s.stateful_set("app"), documents=[k8s.document("Scenario", "s", horizon="20m", faults=[fault])])
    tables = gxsim.run(case).tables
    assert (len(tables["advice"]), len(tables["recovery_actions"])) == (1, count)


@pytest.mark.slow
@pytest.mark.parametrize(("image", "is_tainted"), [("postgres:16", False), ("web:1", True)])
def test_an_ongoing_outage_gets_no_taint_that_erases_the_empty_dir_of_a_neighbour(image, is_tainted):
    mount = {"name": "data", "mountPath": "/var/lib/postgresql/data" if not is_tainted else "/tmp"}
    containers, volumes = [k8s.container(image=image, volumeMounts=[mount])], [{"name": "data", "emptyDir": {}}]
    neighbour = k8s.stateful_set("shop/db", containers=containers, pod_spec={"volumes": volumes})
    stranded = [*k8s.running(k8s.stateful_set("shop/web"), "a"), k8s.service("shop/web"), *k8s.running(neighbour, "a")]
    nodes = [k8s.node("a", ready="Unknown"), k8s.node("b", ready=True), k8s.node("c", cpu="2", ready=True)]
    actions = gxsim.lose(k8s.snapshot(*nodes, *stranded), "c").tables["recovery_actions"].rows()
    offered = {row["action"] for row in actions if row["object"] == "shop/web"}
    assert ("forced deletion" in offered, "out-of-service taint" in offered) == (True, is_tainted)


@pytest.mark.slow
def test_a_new_replica_must_not_preempt_another_service(load):
    urgent = k8s.stateful_set("app", cpu="3", pod_spec={"priorityClassName": "high", "priority": 100})
    victim = [*k8s.running(k8s.deployment("blog", cpu="3"), "b"), k8s.service("blog")]
    plan = gxsim.drain(load(urgent, k8s.priority_class("high", 100), *victim), "a", advise=True)
    assert "--with replica=default/app" not in plan.tables["advice"].columns["options"]


@pytest.mark.slow
def test_drain_does_not_advise_capacity_against_anti_affinity(load):
    plan = gxsim.drain(load(app(affinity=k8s.anti_affinity("app")), on="ab"), "a")
    assert [row.remedy.remedy for row in plan.obstacles.records()] == [Remedy.SEPARATE_NODE]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("on", "drained", "remedy"), [("aab", "a", SPREAD_MEMBERS), ("abc", "ab", REMEDIES[LOST_MAJORITY])]
)
def test_remedy_for_a_lost_quorum_depends_on_the_placement(load, on, drained, remedy):
    members = k8s.stateful_set("app", containers=[k8s.container(image="zookeeper:3", cpu="2")])
    nodes = [k8s.node(name, cpu=str(2 * on.count(name))) for name in sorted(set(on))]
    plan = gxsim.drain(load(members, on=on, nodes=nodes), list(drained))
    assert {row["remedy"] for row in plan.obstacles.rows() if row["cause"] == LOST_MAJORITY} == {remedy}


@pytest.mark.parametrize(
    ("provisioner", "mode", "code"),
    [
        ("ebs.csi.aws.com", "ReadWriteOnce", ObjectionCode.SINGLE_NODE_VOLUME),
        ("rancher.io/local-path", "ReadWriteOnce", ObjectionCode.SINGLE_NODE_VOLUME),
        ("efs.csi.aws.com", "ReadWriteMany", None),
    ],
)
def test_replicas_that_share_a_disk_are_not_spread(provisioner, mode, code):
    replicas = mounting({"persistentVolumeClaim": {"claimName": "files"}})
    replicas["spec"]["replicas"] = 2
    storage = k8s.storage_class("disks", provisioner), k8s.pvc("files", storageClassName="disks", accessModes=[mode])
    start = SimulationStart(gxsim.load([*WORKERS, *storage, replicas]))
    objection = check_fixes(start.state, start.case.model, parse_fixes("spread=app", start.case.cluster), 0)
    assert (objection and objection.code) is code


@pytest.mark.parametrize(
    ("namespace", "labels", "is_live", "is_owned"),
    [
        ("openshift-monitoring", {}, True, True),
        ("openshift-monitoring", {"app.kubernetes.io/managed-by": "Helm"}, True, False),
        ("openshift-monitoring", {}, False, False),
        ("monitoring", {}, True, False),
    ],
)
def test_openshift_reverts_edits_of_its_components_without_an_owner(namespace, labels, is_live, is_owned):
    objects = [*WORKERS, k8s.deployment(f"{namespace}/controller", metadata={"labels": labels})]
    case = gxsim.load(k8s.snapshot(*objects) if is_live else objects)
    objection = check_edit(case.cluster.workloads[0])
    assert (objection and objection.code) is (ObjectionCode.OPERATOR_OWNED if is_owned else None)


@pytest.mark.parametrize(
    ("kind", "name", "owner"),
    [("ClusterVersion", "version", "OpenShift"), ("Network", "cluster", "OpenShift"), ("ArgoCD", "cd", "ArgoCD cd")],
)
def test_only_a_resource_that_configures_a_component_of_openshift_is_named(kind, name, owner):
    owned = k8s.deployment("openshift-x/controller", metadata={"ownerReferences": [k8s.owner_reference(kind, name)]})
    case = gxsim.load(k8s.snapshot(*WORKERS, owned))
    assert check_edit(case.cluster.workloads[0]).object == owner


@pytest.mark.slow
@pytest.mark.parametrize(("image", "erases"), [("postgres:17", True), ("shop/web:1", False)])
def test_a_taint_that_erases_data_is_destructive_and_is_no_remedy_of_a_drain(image, erases):
    mount = {"name": "data", "mountPath": "/var/lib/postgresql/data" if erases else "/tmp"}
    containers, volumes = [k8s.container(image=image, volumeMounts=[mount])], [{"name": "data", "emptyDir": {}}]
    store = k8s.stateful_set("shop/db", containers=containers, pod_spec={"volumes": volumes})
    nodes = [k8s.node("a", ready="Unknown"), k8s.node("b", ready=True), k8s.node("c", cpu="2", ready=True)]
    case = gxsim.load(k8s.snapshot(*nodes, *k8s.running(store, "a"), k8s.service("shop/db")))
    taints = [fix for fix in list_finding_fixes(gxsim.lose(case, "a").fixes) if fix.commands]
    assert [fix.is_destructive for fix in taints] == [erases]
    remedies = gxsim.drain(case, "a", advise=False).obstacles.columns["remedy"]
    assert any("kubectl taint" in remedy for remedy in remedies) is not erases
