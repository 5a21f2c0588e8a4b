"""Data on the cluster's own nodes: volumes of Longhorn, Ceph and similar systems, and etcd."""

from pathlib import Path

import pytest

from tests.support import builders
from tests.support.builders import Object
from tests.support.cases.storage import csi, lose, snapshot

SAFE, ON_DISK = "safe", "only on the failed node"
UNKNOWN = "depends on {}"


def storage_class(provisioner: str, **parameters: str) -> Object:
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "x"},
        "provisioner": provisioner,
        "parameters": parameters,
    }


def pod(name: str, on: str, namespace: str = "rook-ceph") -> Object:
    """A pod that runs on a node."""
    return builders.pod(f"{namespace}/{name}", on)


def data_risk(tmp_path: Path, objects: Object, what: str = "a") -> str:
    """Classify what the failure of a node means for the data."""
    answer = lose(tmp_path, objects, what)
    if answer.unknown_copies:
        return UNKNOWN.format(*answer.unknown_copies)
    return ON_DISK if len(answer.volumes) or len(answer.host_paths) else SAFE


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("driver", "parameters", "expected"),
    [
        ("driver.longhorn.io", {"numberOfReplicas": "3"}, SAFE),
        ("driver.longhorn.io", {"numberOfReplicas": "1"}, UNKNOWN.format("Longhorn")),
        ("driver.longhorn.io", {"numberOfReplicas": "1", "dataLocality": "strict-local"}, ON_DISK),
        (
            "driver.longhorn.io",
            {"numberOfReplicas": "2", "replicaSoftAntiAffinity": "enabled"},
            UNKNOWN.format("Longhorn"),
        ),
        ("driver.longhorn.io", {}, UNKNOWN.format("Longhorn")),
        ("io.openebs.csi-mayastor", {"repl": "2"}, SAFE),
        ("io.openebs.csi-mayastor", {"repl": "1"}, UNKNOWN.format("OpenEBS")),
        ("linstor.csi.linbit.com", {"linstor.csi.linbit.com/placementCount": "2"}, SAFE),
        ("linstor.csi.linbit.com", {}, UNKNOWN.format("LINSTOR")),
        ("ebs.csi.aws.com", {}, SAFE),
    ],
)
def test_data_is_safe_where_more_nodes_have_copies_than_are_lost(
    tmp_path: Path, driver: str, parameters: dict[str, str], expected: str
) -> None:
    """longhorn.io/docs/latest/references/storage-class-parameters: replicas of a volume are on different nodes."""
    assert expected == data_risk(tmp_path, snapshot(csi(driver), storage_class(driver, **parameters)))


def test_the_attributes_of_a_volume_count_before_its_class(tmp_path: Path) -> None:
    source = csi("driver.longhorn.io")
    source["csi"]["volumeAttributes"] = {"numberOfReplicas": "2"}
    objects = snapshot(source, storage_class("driver.longhorn.io", numberOfReplicas="1"))
    assert data_risk(tmp_path, objects) == SAFE


def test_a_copy_that_is_bound_to_the_node_of_its_pod_is_on_no_other(tmp_path: Path) -> None:
    parameters = {"numberOfReplicas": "1", "dataLocality": "strict-local"}
    objects = snapshot(csi("driver.longhorn.io"), storage_class("driver.longhorn.io", **parameters))
    assert data_risk(tmp_path, objects, "b") == SAFE
    assert lose(tmp_path, objects).volumes.columns["claim"] == ["shop/data"]


@pytest.mark.slow
def test_ceph_has_its_copies_where_its_daemons_run(tmp_path: Path) -> None:
    source = csi("rook-ceph.rbd.csi.ceph.com")
    daemons = [pod(f"rook-ceph-osd-{number}-x", on) for number, on in enumerate("ab")]
    assert UNKNOWN.format("Ceph") == data_risk(tmp_path, snapshot(source, *daemons))
    assert data_risk(tmp_path, snapshot(source, *daemons), "c") == SAFE
    assert data_risk(tmp_path, snapshot(source, daemons[0])) == ON_DISK
    assert data_risk(tmp_path, snapshot(source)) == SAFE  # a Ceph cluster elsewhere


@pytest.mark.slow
@pytest.mark.parametrize(("servers", "only"), [("a", True), ("abc", False)])
def test_the_only_member_of_etcd_has_the_state_of_the_cluster(tmp_path: Path, servers: str, only: bool) -> None:
    objects = snapshot(csi("ebs.csi.aws.com"))
    for one in objects["items"]:
        if one["kind"] == "Node" and one["metadata"]["name"] in servers:
            one["metadata"]["labels"]["node-role.kubernetes.io/control-plane"] = ""
    assert lose(tmp_path, objects).cluster_state_lost == only
