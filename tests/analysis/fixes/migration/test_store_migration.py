"""The stages of a migration say all that its trial does, and are safe to carry out."""

from dataclasses import replace

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.base.fix_table import Label
from gxsim.analysis.base.stage import StageFileRole as Role
from gxsim.analysis.failures.targets.root_causes import Harm
from gxsim.analysis.fixes.advice.trial_checks import BothStores, find_both_stores
from gxsim.analysis.fixes.edits.edits import parse_edits
from gxsim.analysis.fixes.edits.revisions import Revision, apply_changes
from gxsim.analysis.fixes.migration.files import InputObjects
from gxsim.analysis.fixes.migration.old_store import OldStore
from gxsim.analysis.fixes.migration.store_migration import plan_store_migration
from gxsim.analysis.fixes.remediation.remedy_files import UNCHECKED_OBJECTS
from gxsim.cli import app
from gxsim.model.catalogue.new_stores.lookup import find_product
from gxsim.model.k8s.remedy_entry import LOCAL_VOLUME
from tests.support import builders as k8s
from tests.support.cases import operator_clusters as ops
from tests.support.cases import remedy_clusters as clusters
from tests.support.cases.migrations import (
    ENGINES,
    PASSWORD,
    SIZE,
    find_migration,
    list_documents,
    load,
    network_policy,
    old_store,
    write_stages,
)
from tests.support.cases.remedy_clusters import fix_root_causes

POSTGRES = "cloudnative-pg"
DENY_ALL = network_policy("shop/deny", ingress=[], egress=[])
NEW_PODS = {"matchLabels": {"cnpg.io/cluster": "db-ha"}}
IN_SHOP = {"matchLabels": {"kubernetes.io/metadata.name": "shop"}}


def migrate(case, remedy):
    return apply_changes(case, {"changes": f"remedy={remedy.argument}"})


def list_objects(case):
    return {document.identity: document.value for document in case.objects}


def list_deleted(remedy):
    return {f"{item['kind']}/{item['metadata']['name']}" for item in list_documents(remedy, Role.DELETIONS)}


def index_policies(remedy):
    policies = (item for item in list_documents(remedy, Role.OBJECTS) if item["kind"] == "NetworkPolicy")
    return {f"{item['metadata']['namespace']}/{item['metadata']['name']}": item["spec"] for item in policies}


def find_fix(*objects):
    result = gxsim.survive(load(*objects), sizes=1, score=False, advise=False)
    causes = [cause for cause in result.root_causes if cause.object.name == "db" and cause.harm is Harm.OUTAGE]
    return fix_root_causes(result.assessment, result.start, causes=causes)[0]


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", ENGINES)
def test_the_written_files_give_the_cluster_that_was_tried(tmp_path, name):
    case = load(*old_store(name), DENY_ALL, k8s.pdb("shop/db", minAvailable=1))
    remedy = find_migration(case)
    assert [(stage.name, stage.needs) for stage in remedy.stages] == [
        ("db-prepare", ()),
        ("db-install", ("db-prepare",)),
        ("db-switch", ("db-install",)),
        ("db-retire", ("db-switch",)),
    ]
    written, tried = apply_changes(case, {"apply": write_stages(remedy, tmp_path)}), migrate(case, remedy)
    assert list_objects(written) == list_objects(tried)
    assert {workload.key for workload in written.cluster.workloads} == set(remedy.new_workloads)
    assert all(pod.ready for pod in written.cluster.pods)
    assert "shop/data-db-0" in {pvc.key for pvc in written.cluster.claims}
    assert [note.subject for note in written.notes if note.gap] == []
    assert not [file for file in tmp_path.rglob("*.yaml") if PASSWORD in file.read_text()]


@pytest.mark.parametrize("has_write_service", [True, False])
def test_a_service_over_all_members_keeps_all_if_writers_have_their_own(has_write_service):
    selector = {"app": "db", "statefulset.kubernetes.io/pod-name": "db-0"}
    writers = [k8s.service("shop/db-primary", selector=selector, ports=[{"port": 5432}])] if has_write_service else []
    patches = list_documents(find_migration(load(*old_store(POSTGRES, replicas=2), *writers)), Role.PATCH)
    roles = {patch["metadata"]["name"]: patch["spec"]["selector"].get("cnpg.io/instanceRole") for patch in patches}
    assert roles == ({"db": None, "db-primary": "primary"} if has_write_service else {"db": "primary"})


def test_the_new_store_is_sized_and_placed_like_the_old_one_but_tied_to_no_node():
    pod_spec = {"nodeSelector": {k8s.HOSTNAME: "a"}, "priorityClassName": "data"}
    [cluster] = list_documents(find_migration(load(*old_store(POSTGRES, pod_spec=pod_spec))), Role.OBJECTS)
    spec = cluster["spec"]
    assert cluster["metadata"]["annotations"] == {"gxsim/replaces": "db"}
    assert (spec["resources"], spec["priorityClassName"]) == (SIZE, "data")
    assert spec["storage"] == {"size": "7Gi", "storageClass": "disks"}
    assert spec["affinity"] == {"podAntiAffinityType": "required"}
    assert ":16-" in spec["imageName"]


def test_a_default_class_that_the_input_lacks_is_not_named():
    priority, workload, service = old_store(POSTGRES)
    del workload["spec"]["volumeClaimTemplates"][0]["spec"]["storageClassName"]
    remedy = find_migration(gxsim.load([*clusters.NODES, priority, workload, service]))
    assert list_documents(remedy, Role.OBJECTS)[0]["spec"]["storage"] == {"size": "7Gi"}


@pytest.mark.parametrize(("image", "version"), [("mongo:7.0.2", "7.0.2"), ("me/mongodb:v1", "8.0.0")])
def test_the_tag_of_a_custom_build_is_no_version(image, version):
    priority, workload, service = old_store("mongodb-operator")
    workload["spec"]["template"]["spec"]["containers"][0]["image"] = image
    resource, *_ = list_documents(find_migration(load(priority, workload, service)), Role.OBJECTS)
    assert resource["spec"]["version"] == version


@pytest.mark.parametrize("env_from", [[], [{"secretRef": {"name": "db"}}]])
def test_a_whole_secret_may_name_another_superuser(env_from):
    priority, workload, service = old_store(POSTGRES)
    workload["spec"]["template"]["spec"]["containers"][0]["envFrom"] = env_from
    assumes = find_migration(load(priority, workload, service)).stages[0].assumes
    assert any("externalClusters" in clause for clause in assumes) == bool(env_from)


def test_a_named_port_that_no_container_has_is_not_that_of_the_server():
    priority, workload, service = old_store(POSTGRES)
    workload["spec"]["template"]["spec"]["containers"][0]["ports"] = []
    assert "cannot switch its clients" in find_migration(load(priority, workload, service)).unwritten


def plan_directly(case, **entry_fields):
    """Return the drafts, by their kind, of the migration of all workloads of *case* as one store."""
    entry = replace(find_migration(case).entry, **entry_fields)
    old = OldStore(InputObjects(case.cluster, case.objects), case.cluster.workloads, (), find_product(entry))
    return {draft.kind: draft for draft in plan_store_migration(old, entry, case.cluster.nodes).drafts}


def test_the_service_of_several_read_replicas_gets_the_standbys():
    replicas = [k8s.stateful_set("shop/db-read", 2), k8s.service("shop/db-read", 5432)]
    patches = [file.documents[0] for file in plan_directly(load(*old_store(POSTGRES), *replicas))["switch"].files]
    roles = {patch["metadata"]["name"]: patch["spec"]["selector"].get("cnpg.io/instanceRole") for patch in patches}
    assert roles == {"db": "primary", "db-read": "replica"}


@pytest.mark.parametrize("then", ["", "rebalance it"])
def test_the_install_ends_with_the_next_action_of_its_remedy(then):
    assert ("Then " in plan_directly(load(*old_store(POSTGRES)), then=then)["install"].text) == bool(then)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["mongodb-operator", "new-cluster"])
def test_an_upgrade_keeps_the_quorum_of_a_store_whose_operator_creates_no_pdb(name):
    case = load(*old_store(name))
    migrated = migrate(case, find_migration(case))
    assert [pdb.key for pdb in migrated.cluster.disruption_budgets] == ["shop/db-ha"]
    upgrade = gxsim.upgrade(migrated, advise=False)
    assert upgrade.done
    assert upgrade.verdict < gxsim.Verdict.BLOCKED


@pytest.mark.slow
def test_no_zone_gets_a_majority_of_the_members():
    nodes = [
        k8s.node(f"n{index}", cpu=cpu, zone=zone) for index, (cpu, zone) in enumerate(zip("9844", "xxyz", strict=True))
    ]
    case = gxsim.load([*nodes, clusters.DISKS, *old_store("mariadb-operator")])
    pods = migrate(case, find_migration(case)).cluster.pods
    assert {pod.node_name for pod in pods} > {"n2", "n3"}


@pytest.mark.parametrize("is_in_secret", [True, False])
def test_a_file_names_the_secret_with_the_password(is_in_secret):
    reference = {"name": "keys", "key": "postgres"}
    password = {"valueFrom": {"secretKeyRef": reference}} if is_in_secret else None
    remedy = find_migration(load(*old_store(POSTGRES, password=password)))
    [source] = list_documents(remedy, Role.OBJECTS)[0]["spec"]["externalClusters"]
    assert source["password"] == (reference if is_in_secret else {"name": "db-ha-password", "key": "password"})
    assert ("Create the Secret db-ha-password" in remedy.stages[0].text) is not is_in_secret


@pytest.mark.parametrize("has_operator", [True, False])
def test_a_missing_operator_is_a_prerequisite(has_operator):
    operator = k8s.deployment("ops/cnpg", containers=[k8s.container(image="ghcr.io/x/cloudnative-pg:1.30.0")])
    remedy = find_migration(load(*old_store(POSTGRES), *([operator] if has_operator else [])))
    statements = remedy.conditions, remedy.stages[0].assumes, [remedy.stages[0].text]
    assert [any("CloudNativePG operator" in text for text in texts) for texts in statements] == [not has_operator] * 3


def test_a_service_keeps_its_port_and_loses_the_old_labels():
    [patch] = list_documents(find_migration(load(*old_store(POSTGRES, port=6432))), Role.PATCH)
    assert patch["spec"] == {
        "selector": {"app": None, "cnpg.io/cluster": "db-ha", "cnpg.io/instanceRole": "primary"},
        "ports": [{"port": 5432, "targetPort": 5432}],
    }


def test_only_what_serves_the_old_pods_alone_is_deleted():
    web = k8s.deployment("shop/web", labels={"app": "web", "team": "shop"})
    priority, workload, service = old_store(POSTGRES)
    workload["spec"]["template"]["metadata"]["labels"] = {"app": "db", "team": "shop"}
    others = [
        k8s.service("shop/db-metrics", 9187, selector={"app": "db"}),
        k8s.pdb("shop/db", minAvailable=1),
        k8s.pdb("test/namesake", {"app": "db"}, minAvailable=1),
        k8s.pdb("shop/team", {"team": "shop"}, minAvailable=1),
        network_policy("shop/db", {"app": "db"}, ingress=[{}]),
        network_policy("shop/team", {"team": "shop"}, ingress=[{}]),
    ]
    assert list_deleted(find_migration(load(priority, workload, service, web, *others))) == {
        *("StatefulSet/db", "Service/db-metrics", "PodDisruptionBudget/db"),
        *("NetworkPolicy/db", "NetworkPolicy/copy-to-db-ha"),
    }


def test_a_retention_policy_is_lifted_before_the_old_store_is_deleted():
    case = load(*old_store(POSTGRES, persistentVolumeClaimRetentionPolicy={"whenDeleted": "Delete"}))
    remedy = find_migration(case)
    [[patch]] = (file.documents for file in remedy.stages[0].files)
    assert patch["spec"] == {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain"}}
    assert "shop/data-db-0" in {pvc.key for pvc in migrate(case, remedy).cluster.claims}


def test_no_plan_deletes_the_owner_of_a_pvc():
    pvc = k8s.pvc("shop/data-db-0", storageClassName="disks")
    owned = k8s.with_metadata(pvc, ownerReferences=[k8s.owner_reference("StatefulSet", "db", "1")])
    assert not find_migration(load(*old_store(POSTGRES), pvc)).unwritten
    assert "shop/data-db-0" in find_migration(load(*old_store(POSTGRES), owned)).unwritten


def test_no_plan_starts_empty_pods_behind_an_old_service():
    priority, workload, service = old_store("mariadb-operator")
    labels = {"app.kubernetes.io/name": "mariadb"}
    workload["spec"]["template"]["metadata"]["labels"] |= labels
    assert not find_migration(load(priority, workload, service)).unwritten
    service["spec"]["selector"] = labels
    assert "Service shop/db" in find_migration(load(priority, workload, service)).unwritten


def test_the_new_name_is_free_unless_the_migration_has_begun(tmp_path):
    assert find_migration(load(*old_store(POSTGRES), k8s.service("shop/db-ha-rw"))).new_workloads == ("shop/db-ha2",)
    case = load(*old_store(POSTGRES), DENY_ALL)
    remedy = find_migration(case)
    installed = apply_changes(case, {"apply": write_stages(remedy, tmp_path)[:2]})
    assert list_documents(find_migration(installed), *Role) == list_documents(remedy, *Role)


@pytest.mark.slow
def test_diff_accepts_that_the_policy_of_the_first_stage_selects_no_pod_yet(tmp_path):
    case = load(*old_store(POSTGRES), DENY_ALL)
    prepared = apply_changes(case, {"apply": write_stages(find_migration(case), tmp_path)[:1]})
    assert "selects no pod" not in " ".join(gxsim.diff(case, prepared).findings.columns["message"])


def test_a_direction_that_is_open_gets_no_policy():
    assert index_policies(find_migration(load(*old_store(POSTGRES)))) == {}
    policies = index_policies(find_migration(load(*old_store(POSTGRES), network_policy("shop/deny", egress=[]))))
    assert {key: spec["policyTypes"] for key, spec in policies.items()} == {"shop/db-ha": ["Egress"]}


def test_a_policy_for_other_pods_isolates_no_new_ones():
    others = [network_policy("shop/web", {"app": "web"}, ingress=[]), network_policy("test/deny", ingress=[])]
    assert index_policies(find_migration(load(*old_store(POSTGRES), *others))) == {}


def test_the_copy_names_the_old_pods_by_the_labels_that_no_rollout_changes():
    priority, workload, service = old_store(POSTGRES)
    workload["spec"]["template"]["metadata"]["labels"] = {"app": "db", "version": "7"}
    policies = index_policies(find_migration(load(priority, workload, service, DENY_ALL)))
    assert policies["shop/copy-to-db-ha"]["podSelector"] == {"matchLabels": {"app": "db"}}


def test_the_rules_that_name_the_old_pods_are_copied():
    clients = [{"namespaceSelector": {}, "podSelector": {"matchLabels": {"app": "report"}}}]
    old_pods = [{"namespaceSelector": IN_SHOP, "podSelector": {"matchLabels": {"app": "db"}}}]
    policies = [
        network_policy("shop/db", {"app": "db"}, ingress=[{"from": clients, "ports": [{"port": "client"}]}]),
        network_policy("bi/report", {"app": "report"}, egress=[{"to": old_pods, "ports": [{"port": 5432}]}]),
        network_policy("bi/local", egress=[{"to": [{"podSelector": {"matchLabels": {"app": "db"}}}]}]),
        network_policy("bi/whole-shop", egress=[{"to": [{"namespaceSelector": IN_SHOP}]}]),
    ]
    added = index_policies(find_migration(load(*old_store(POSTGRES), *policies)))
    assert added.keys() == {"shop/db-ha", "shop/copy-to-db-ha", "bi/report-db-ha"}
    assert {"from": clients, "ports": [{"port": 5432}]} in added["shop/db-ha"]["ingress"]
    assert added["bi/report-db-ha"]["egress"] == [
        {"to": [{"namespaceSelector": IN_SHOP, "podSelector": NEW_PODS}], "ports": [{"port": 5432}]}
    ]


@pytest.mark.slow
def test_a_trial_can_stop_where_the_old_store_is_deleted():
    case = load(*old_store(POSTGRES), k8s.deployment("shop/web"))
    changes = [Change(WITH, f"remedy={find_migration(case).argument}"), Change(WITH, "toleration=shop/web")]
    first, edits = Revision.first(case), parse_edits(changes)
    install, retire = first.apply_edits(edits, until=find_both_stores).since(first)
    assert (find_both_stores(install), find_both_stores(retire)) == (None, BothStores(install, {"shop"}))
    assert len(first.apply_edits(edits).since(first)) == 3


@pytest.mark.slow
@pytest.mark.parametrize(("web", "cpus"), [([], "4"), ([k8s.deployment("shop/web", 2, cpu="500m")], "5500m")])
def test_the_quota_admits_both_stores_and_a_rollout(web, cpus):
    quota = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"requests.cpu": "3"}})
    fix = find_fix(*old_store(POSTGRES), *web, quota)
    [limit] = (change.value.rpartition("=")[2] for change in fix.changes if change.option == "set")
    assert (fix.label, limit.strip('"')) == (Label.FIX, cpus)
    assert [stage.name for stage in fix.stages] == ["db-install", "db-switch", "db-retire"]


@pytest.mark.slow
@pytest.mark.parametrize(("cpus", "web_needs_quota"), [("3", False), ("1600m", True)])
def test_another_fix_names_the_quota_of_a_migration_only_if_it_needs_more_itself(cpus, web_needs_quota):
    quota = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"requests.cpu": cpus}})
    web = [k8s.deployment("shop/web", 1, cpu="500m"), k8s.service("shop/web")]
    result = gxsim.survive(load(*old_store(POSTGRES), *web, quota), sizes=1, score=False, advise=False)
    causes = [cause for cause in result.root_causes if cause.harm is Harm.OUTAGE]
    fixes = [fix for fix in fix_root_causes(result.assessment, result.start, causes=causes) if fix.label is Label.FIX]
    raises_quota = {min(fix.workloads): any(change.option == "set" for change in fix.changes) for fix in fixes}
    assert raises_quota == {"shop/db": True, "shop/web": web_needs_quota}


@pytest.mark.slow
def test_a_store_whose_objects_are_unknown_is_left_to_the_user():
    fix = find_fix(*clusters.store("shop/db", "mysql:8"))
    assert (fix.label, fix.stages, fix.terms.obstacle) == (Label.TO_DO, (), UNCHECKED_OBJECTS)


@pytest.mark.slow
def test_a_pod_gets_a_new_pvc_beside_the_old_one(tmp_path):
    longhorn = [*ops.longhorn(), k8s.storage_class("longhorn", ops.LONGHORN)]
    case = clusters.load(*longhorn, *ops.app("shop/wiki", "a", "files"), *ops.local_volume("shop/files", "a"))
    remedy = find_migration(case, "shop/wiki")
    assert (remedy.entry.when.risk, remedy.unwritten) == (LOCAL_VOLUME, "")
    assert list_documents(remedy, Role.PATCH)[0]["apiVersion"] == "longhorn.io/v1beta2"
    after = apply_changes(case, {"apply": write_stages(remedy, tmp_path)})
    assert {pvc.name for pvc in after.cluster.claims} == {"files", "files-longhorn"}
    assert [pod.template.claims for pod in after.cluster.pods if pod.template.claims] == [("files-longhorn",)]
    assert 300 < clusters.worst_downtime_s(after, "shop") < 420


def test_a_store_that_keeps_its_pods_has_one_stage():
    case = clusters.load(*clusters.store("mq/bus", "bitnami/kafka:4", "abc", chart="kafka-32.0.0"))
    remedy = find_migration(case, "mq/bus")
    [stage] = remedy.stages
    assert [file.role for file in stage.files] == [Role.VALUES, Role.PATCH]
    [workload] = migrate(case, remedy).cluster.workloads
    assert workload.template.store_annotation == "copies=3"


@pytest.mark.parametrize(
    ("resource", "version"),
    [
        ("Queue.example.com", "example.com/v1alpha1"),
        ("User.example.com", "example.com/v2"),
        ("Topic.example.com", "example.com/v1alpha1"),
        ("Volume.longhorn.io", "longhorn.io/v1beta2"),
        ("Queue.example.org", ""),
    ],
)
def test_a_patch_takes_its_api_version_from_the_input_or_the_catalogue(resource, version):
    case = load(k8s.resource("Queue", "mq/a", "example.com/v1alpha1"), k8s.resource("User", "mq/b", "example.com/v2"))
    assert InputObjects(case.cluster, case.objects).find_api_version(resource) == version


@pytest.mark.slow
@pytest.mark.parametrize("name", ["mongodb-operator", "mariadb-operator"])
def test_a_snapshot_of_the_new_resource_keeps_its_pods_and_no_password(tmp_path, name):
    resource, *_ = list_documents(find_migration(load(*old_store(name))), Role.OBJECTS)
    env = [{"name": "ADMIN_PASSWORD", "value": PASSWORD}]
    resource["spec"]["env"] = env
    if override := resource["spec"].get("statefulSet"):
        override["spec"]["template"]["spec"]["containers"][0]["env"] = env
    manifests = k8s.write_yaml(tmp_path / "in.yaml", [*clusters.NODES, clusters.DISKS, old_store(name)[0], resource])
    saved = tmp_path / "saved.json"
    CliRunner().invoke(app, ["snapshot", str(saved), "-f", str(manifests)], catch_exceptions=False)
    assert PASSWORD not in saved.read_text()
    assert [(item.key, item.replicas) for item in gxsim.load(saved).cluster.workloads] == [("shop/db-ha", 3)]
