"""``--apply`` deletes the objects that have ``$patch: delete``, but no data."""

import pytest

from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.errors import ScenarioError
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
