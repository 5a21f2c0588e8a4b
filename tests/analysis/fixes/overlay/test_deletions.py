"""``--apply`` deletes the objects that have ``$patch: delete``, but no data."""

import pytest

import gxsim
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.errors import ScenarioError
from gxsim.model.k8s.replacement import REPLACES
from tests.support import builders as k8s
from tests.support.cases.remedy_clusters import load, store


def delete(tmp_path, case, kind, key, api_version="apps/v1"):
    deletion = k8s.resource(kind, key, api_version) | {"$patch": "delete"}
    return apply_changes(case, {"apply": k8s.write_yaml(tmp_path / "delete.yaml", [deletion])}).cluster


@pytest.mark.parametrize(
    ("kind", "key", "remaining"),
    [("StatefulSet", "shop/db", {"web"}), ("Deployment", "shop/web", {"db"}), ("Deployment", "shop/db", {"db", "web"})],
)
def test_a_workload_goes_with_its_pods_and_leaves_its_pvcs(tmp_path, kind, key, remaining):
    case = load(*store("shop/db", "postgres:17"), *k8s.running(k8s.deployment("shop/web"), "b"))
    cluster = delete(tmp_path, case, kind, key)
    assert {pod.template.labels["app"] for pod in cluster.pods} == remaining
    assert [pvc.key for pvc in cluster.claims] == ["shop/data-db-0"]


@pytest.mark.parametrize(
    ("kind", "key", "problem"),
    [
        ("PersistentVolumeClaim", "shop/data-db-0", "does not apply the deletion"),
        ("Node", "a", "--remove-node"),
        ("StatefulSet", "shop/db", "whenDeleted"),
        ("Service", "shop/db", "the PVC data-db-0"),
    ],
)
def test_a_deletion_that_takes_data_or_a_node_is_an_error(tmp_path, kind, key, problem):
    workload, *others, pvc, volume = store("shop/db", "postgres:17")
    workload["spec"]["persistentVolumeClaimRetentionPolicy"] = {"whenDeleted": "Delete"}
    pvc["metadata"]["ownerReferences"] = [k8s.owner_reference("Service", "db")]
    with pytest.raises(ScenarioError, match=rf"delete.yaml:\d+.*{problem}"):
        delete(tmp_path, load(workload, *others, pvc, volume), kind, key, "apps/v1" if kind == "StatefulSet" else "v1")


@pytest.mark.parametrize("kind", ["StatefulSet", "Deployment"])
@pytest.mark.parametrize(
    ("replaces", "is_deleted", "lost"),
    [("db", True, []), ("db", False, ["shop/db"]), ("other", True, ["shop/data-db-0"])],
)
def test_a_disk_loses_no_data_of_a_store_that_was_replaced_and_deleted(tmp_path, kind, replaces, is_deleted, lost):
    *old, pvc, volume = store("shop/db", "postgres:17", is_local=True)
    if kind == "Deployment":
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data-db-0"}}]
        old = k8s.running(k8s.deployment("shop/db", pod_spec={"volumes": volumes}), "a")
    changes = [k8s.with_metadata(k8s.deployment("shop/db-ha"), annotations={REPLACES: replaces})]
    if is_deleted:
        changes.append(k8s.resource(kind, "shop/db", "apps/v1") | {"$patch": "delete"})
    migrated = apply_changes(load(*old, pvc, volume), {"apply": k8s.write_yaml(tmp_path / "move.yaml", changes)})
    case = apply_changes(migrated, {"scale": "shop/db-ha=2"})  # A later edit keeps what the migration has retired.
    impacts = gxsim.lose(case, "a", reclaim=True, advise=False).impacts
    assert [impact.name for impact in impacts if impact.effect is Effect.DATA_LOST] == lost
