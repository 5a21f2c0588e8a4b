"""Provisioning new volumes with CSI drivers that track storage capacity."""

import json
from pathlib import Path

import pytest

import gxsim
from gxsim.kube.apiserver.validation.updates import _validate_pv_update
from tests.support.cases.web_app import container, node

HOSTNAME = "kubernetes.io/hostname"
DRIVER = {"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": "topolvm.io"}}
LVM = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "lvm"}}
DATA = {"metadata": {"name": "data"}, "spec": {"storageClassName": "lvm", "accessModes": ["ReadWriteOnce"]}}
DATABASE = {
    "apiVersion": "apps/v1",
    "kind": "StatefulSet",
    "metadata": {"name": "db", "namespace": "shop"},
    "spec": {
        "selector": {"matchLabels": {"app": "db"}},
        "template": {"metadata": {"labels": {"app": "db"}}, "spec": {"containers": [container("db:1")]}},
        "volumeClaimTemplates": [{**DATA, "spec": {**DATA["spec"], "resources": {"requests": {"storage": "5Gi"}}}}],
    },
}


def capacity(on: str, size: str) -> dict:
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "CSIStorageCapacity",
        "metadata": {"name": f"lvm-{on}", "namespace": "kube-system"},
        "storageClassName": "lvm",
        "nodeTopology": {"matchLabels": {HOSTNAME: on}},
        "capacity": size,
    }


@pytest.mark.parametrize(
    ("capacities", "on", "unknown"),
    [
        ([capacity("a", "1Gi"), capacity("b", "9Gi")], ["b"], []),
        ([capacity("a", "1Gi")], [""], []),
        ([], ["a"], ["CSIStorageCapacities"]),
    ],
    ids=["room on b", "room on none", "not in the input"],
)
def test_a_new_volume_is_made_where_its_driver_has_room(
    tmp_path: Path, capacities: list[dict], on: list[str], unknown: list[str]
) -> None:
    """Source: hasEnoughCapacity in kubernetes pkg/scheduler/framework/plugins/volumebinding/binder.go."""
    nodes = [{**node(name), "metadata": {"name": name, "labels": {HOSTNAME: name}}} for name in "ab"]
    driver = {**DRIVER, "spec": {"storageCapacity": True}}
    made = {**LVM, "provisioner": "topolvm.io", "volumeBindingMode": "WaitForFirstConsumer"}
    file = tmp_path / "cluster.json"
    items = [*nodes, driver, made, *capacities, DATABASE]
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    found = gxsim.place(file)
    assert found.pods().columns["node"] == on
    assert [note.subject for note in found.case.notes if "CSIStorageCapacity" in note.missing] == unknown


def test_new_volumes_use_up_the_capacity(tmp_path: Path) -> None:
    nodes = [{**node(name), "metadata": {"name": name, "labels": {HOSTNAME: name}}} for name in "ab"]
    driver = {**DRIVER, "spec": {"storageCapacity": True}}
    made = {**LVM, "provisioner": "topolvm.io", "volumeBindingMode": "WaitForFirstConsumer"}
    database = {**DATABASE, "spec": {**DATABASE["spec"], "replicas": 4}}
    items = [*nodes, driver, made, capacity("a", "9Gi"), capacity("b", "11Gi"), database]
    (tmp_path / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    assert sorted(gxsim.place(tmp_path / "cluster.json").pods().columns["node"]) == ["", "a", "b", "b"]


def test_the_node_affinity_of_a_volume_cannot_be_changed() -> None:
    def volume(on: str) -> dict:
        terms = [{"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [on]}]}]
        spec = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": "/data"}}
        spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": terms}}
        return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "data"}, "spec": spec}

    assert [violation.path for violation in _validate_pv_update(volume("a"), volume("b"))] == ["nodeAffinity"]
    assert not list(_validate_pv_update(volume("a"), volume("a")))
