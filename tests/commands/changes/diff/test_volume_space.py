"""New and enlarged volumes need space on Longhorn's disks."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from tests.support import builders as b
from tests.support.cases.operator_clusters import LONGHORN, longhorn_node, longhorn_replicas, longhorn_setting

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

CLASS = b.storage_class("longhorn", LONGHORN, volumeBindingMode="Immediate", allowVolumeExpansion=True)
DISKS = [longhorn_node("a", 500, 100), longhorn_node("b", 300), longhorn_node("c", 200)]


def claim(name, size_gi, **spec):
    return b.pvc(f"shop/{name}", f"{size_gi}Gi", storageClassName="longhorn", **spec)


def write_inputs(tmp_path, present, applied):
    nodes = [b.node(name, ready=True) for name in "abc"]
    cluster = b.write_yaml(tmp_path / "cluster.yaml", b.snapshot(*nodes, CLASS, *present))
    return cluster, b.write_yaml(tmp_path / "new.yaml", applied)


def list_findings(result):
    return [(row["object"], row["severity"]) for row in result.findings.rows() if row["rule"] == "volume-space"]


def apply(tmp_path, present, *applied):
    cluster, manifests = write_inputs(tmp_path, present, applied)
    return gxsim.whatif(cluster, apply=manifests)


@pytest.mark.parametrize(("size_gi", "severity"), [(200, None), (201, "warning"), (400, "warning"), (401, "error")])
def test_a_new_volume_needs_a_disk_for_each_replica(tmp_path, size_gi, severity):
    result = apply(tmp_path, DISKS, claim("files", size_gi))
    assert list_findings(result) == ([("shop/files", severity)] if severity else [])
    assert result.fails_on() == (severity == "error")


def test_new_volumes_share_the_disks(tmp_path):
    assert list_findings(apply(tmp_path, DISKS, claim("one", 150), claim("two", 150))) == [("shop/two", "warning")]


def test_longhorn_may_forbid_degraded_volumes(tmp_path):
    setting = longhorn_setting("allow-volume-creation-with-degraded-availability", "false")
    assert list_findings(apply(tmp_path, [*DISKS, setting], claim("files", 250))) == [("shop/files", "error")]


def test_a_class_without_a_count_has_the_default_replicas(tmp_path):
    setting = longhorn_setting("default-replica-count", '{"v1":"2","v2":"3"}')
    assert list_findings(apply(tmp_path, [*DISKS, setting], claim("files", 250))) == []


@pytest.mark.slow
def test_the_volumes_of_a_stateful_set_count(tmp_path):
    database = b.stateful_set("shop/db", 1, storage=b.pvc_spec("450Gi", storageClassName="longhorn"))
    assert [severity for _, severity in list_findings(apply(tmp_path, DISKS, database))] == ["error"]


def test_unknown_disks_are_a_named_assumption(tmp_path):
    result = apply(tmp_path, [], claim("files", 5000))
    assert (result.verdict, list_findings(result)) == (Verdict.OK, [])
    assert any("shop/files" in note.subject and note.first for note in result.notes)


def existing_volume():
    spec = {"capacity": {"storage": "100Gi"}, "storageClassName": "longhorn", "accessModes": ["ReadWriteOnce"]}
    spec |= {"csi": {"driver": LONGHORN, "volumeHandle": "old"}, "claimRef": {"namespace": "shop", "name": "old"}}
    volume = b.resource("PersistentVolume", "old", "v1", spec=spec)
    return [volume, claim("old", 100, bound_to="old"), *longhorn_replicas("old", "a")]


@pytest.mark.parametrize(("size_gi", "expected"), [(300, []), (600, [("shop/old", "error")])])
def test_a_resize_needs_space(tmp_path, size_gi, expected):
    assert (
        list_findings(apply(tmp_path, [*DISKS, *existing_volume()], claim("old", size_gi, volumeName="old")))
        == expected
    )


def test_check_reports_only_the_volume_that_a_manifest_adds(tmp_path):
    files = write_inputs(tmp_path, [*DISKS, *existing_volume()], [claim("files", 450)])
    assert list_findings(gxsim.check(list(files))) == [("shop/files", "error")]
