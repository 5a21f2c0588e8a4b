"""A PVC that waits for a StorageClass is named with its cause, and a new default class ends the wait."""

import pytest

import gxsim
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.scheduling import propose_for_unbound_claim
from tests.support import builders as b

DEFAULT, BETA = "storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class"
UNBOUND = "0/2 nodes are available: pod has unbound immediate PersistentVolumeClaims."


def storage_class(name="block", annotation="", provisioner="rbd.csi.ceph.com", **metadata):
    manifest = b.storage_class(name, provisioner, volumeBindingMode="Immediate")
    return b.with_metadata(manifest, annotations={annotation: "true"} if annotation else {}, **metadata)


def write_cluster(folder, *classes, version="v1.34.1", **claim):
    nodes = [b.node("a", cpu="2", ready=True), b.node("b", cpu="8", ready=True)]
    for node in nodes:
        node["status"]["nodeInfo"] = {"kubeletVersion": version}
    stateful_set, pod = b.running(b.stateful_set("jobs/queue", storage=b.pvc_spec(**claim)), ["a"])
    del pod["spec"]["nodeName"]
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": UNBOUND}
    pod["status"] = {"phase": "Pending", "conditions": [condition | {"lastTransitionTime": b.CREATED}]}
    later = b.with_metadata(b.service("jobs/queue"), creationTimestamp="2030-01-01T00:00:00Z")
    objects = b.snapshot(*nodes, *classes, b.pvc("jobs/data-queue-0", **claim), later)
    return b.write_list(folder / "cluster.json", [*objects, stateful_set, pod])


@pytest.mark.parametrize(
    ("classes", "options", "remedy"),
    [
        ([storage_class()], {}, Remedy.DEFAULT_CLASS),
        ([storage_class(annotation=DEFAULT)], {"version": "v1.25.9"}, Remedy.RECREATE_WITH_CLASS),
        ([storage_class(provisioner="kubernetes.io/no-provisioner")], {}, Remedy.FIRST_CLASS),
        ([storage_class(annotation=DEFAULT)], {"storageClassName": "blok"}, Remedy.CREATE_CLASS),
        ([storage_class(annotation=DEFAULT)], {"storageClassName": ""}, Remedy.STATIC_VOLUME),
        ([storage_class()], {"storageClassName": "block"}, None),  # Its provisioner has not answered.
    ],
)
def test_the_fix_follows_from_the_class_of_the_pvc(tmp_path, classes, options, remedy):
    placed = gxsim.place(write_cluster(tmp_path, *classes, **options))
    proposal = propose_for_unbound_claim(placed.state, placed.state.template_of(0), "jobs/queue")
    assert placed.waiting == 1
    assert (proposal and (proposal.remedy, proposal.details["pvc"])) == (remedy and (remedy, "jobs/data-queue-0"))


@pytest.mark.parametrize("annotation", [DEFAULT, BETA])
def test_a_waiting_pvc_gets_the_newest_default_class(tmp_path, annotation):
    newest = storage_class("new", annotation, creationTimestamp="2029-01-01T00:00:00Z")
    placed = gxsim.place(write_cluster(tmp_path, storage_class("block", DEFAULT), newest))
    assert placed.waiting == 0
    assert placed.state.storage.claims["jobs/data-queue-0"].storage_class == "new"


def test_applying_the_annotation_starts_the_pod(tmp_path):
    change = b.write_yaml(tmp_path / "class.yaml", [storage_class(annotation=DEFAULT)])
    cluster = gxsim.cluster(write_cluster(tmp_path, storage_class()))
    assert [side.pods["node"].astype(bool).tolist() for side in (cluster, cluster.apply(change))] == [[False], [True]]
