"""In a snapshot without StorageClasses, new PVCs get volumes like the existing ones."""

from pathlib import Path

import pytest

from gxsim.analysis.fit.placement.place import place
from gxsim.analysis.inputs.case import load
from gxsim.commands.changes.whatif.whatif import whatif
from gxsim.loader.apply.storage_classes import NO_CLASS
from tests.support.builders import Object
from tests.support.cases.storage import database, manifest, written
from tests.support.cases.web_app import node

SLOW = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "slow", "uid": "slow"},
    "provisioner": "ebs.csi.aws.com",
}


@pytest.mark.parametrize("claim", [{}, {"storageClassName": "fast"}], ids=["default class", "named class"])
def test_new_claims_are_provisioned_where_the_snapshot_has_no_storage_class(tmp_path: Path, claim: Object) -> None:
    new = manifest("kafka", 2, **claim)
    placed = place([written(tmp_path, node("a"), node("b"), *database("shop", pod_on="a"), new)])
    assert placed.waiting == 0
    (note,) = (note for note in placed.case.notes if note.subject.startswith("StorageClass"))
    assert note.missing == ("StorageClass",)


def test_a_class_that_the_exported_ones_lack_does_not_exist(tmp_path: Path) -> None:
    new = manifest("kafka", 1, storageClassName="fast")
    path = written(tmp_path, node("a"), *database("shop", pod_on="a"), SLOW, new)
    assert place([path]).waiting == 1


def test_a_claim_that_waits_for_a_class_that_was_deleted_gets_no_volume(tmp_path: Path) -> None:
    metadata = {"name": "old", "uid": "old", "annotations": {"volume.kubernetes.io/selected-node": "a"}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata}
    claim["spec"] = {"storageClassName": "deleted"}
    new = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "new"}}
    path = written(tmp_path, node("a"), SLOW, claim, new)
    assert [claim.bound for claim in load(path).cluster.claims] == [False]


@pytest.mark.parametrize("is_live", [False, True], ids=["hand-written", "exported"])
def test_nodes_without_storage_classes_have_working_storage(tmp_path: Path, is_live: bool) -> None:
    server = node("a")
    if not is_live:
        del server["metadata"]["uid"]
    path = written(tmp_path, server, manifest("kafka", 1, storageClassName="fast"))
    found = place([path])
    assert found.waiting == 0
    assert NO_CLASS not in found.beginning.notes
    assert [(known.name, known.assumed) for known in found.case.cluster.storage_classes] == [("fast", True)]


CPU, UNBOUND = "4 Insufficient cpu", "pod has unbound immediate PersistentVolumeClaims"


def waiting_pod(why: str) -> list[Object]:
    """A live pod that needs 6 CPUs and the first claim of the class fast, and what the scheduler says of it."""
    claim = {"namespace": "shop", "name": "report", "uid": "claim"}
    size = {"resources": {"requests": {"storage": "1Gi"}}}
    refused = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": f"0/4 nodes: {why}."}
    container = {"name": "report", "image": "a:1", "resources": {"requests": {"cpu": "6"}}}
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "report"}}
    return [
        {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": claim,
            "spec": {"accessModes": ["ReadWriteOnce"], "storageClassName": "fast", **size},
            "status": {"phase": "Pending"},
        },
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {**claim, "uid": "report"},
            "spec": {"containers": [container], "volumes": [volume]},
            "status": {"phase": "Pending", "conditions": [refused]},
        },
    ]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("why", "more", "waiting"),
    [(CPU, [], 0), (UNBOUND, [], 1), (CPU, [SLOW], 1)],
    ids=["lacks only CPU", "the volume cannot be made", "the class was deleted"],
)
def test_a_live_claim_waits_for_its_pod_where_the_snapshot_has_no_storage_class(
    tmp_path: Path, why: str, more: list[Object], waiting: int
) -> None:
    """Without a class, claims are immediate (IsDelayBindingMode in kubernetes pkg/volume/util/storageclass.go)."""
    path = written(tmp_path, node("a"), *database("shop", pod_on="a"), *waiting_pod(why), *more)
    answer = whatif(path, add_node="count=1,cpu=8,memory=32Gi")
    assert answer.before.waiting == 1
    assert answer.after.waiting == waiting
    assert any(note.subject == "StorageClass fast" and note.missing for note in answer.beginning.notes) == (not waiting)
    diagnoses = answer.beginning.pending.columns["diagnosis"]
    assert ["Insufficient cpu" in diagnosis for diagnosis in diagnoses] == [not waiting]
