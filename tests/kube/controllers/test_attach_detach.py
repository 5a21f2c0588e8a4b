"""Which volumes are attached to nodes, and how long a failed node withholds them from a replacement pod."""

import json
from pathlib import Path
from typing import Any

import pytest

import gxsim
from gxsim.model.k8s.cluster import Volume
from gxsim.model.k8s.volume_drivers import requires_attachment
from tests.support.builders import Object
from tests.support.cases.recordings import Teller
from tests.support.cases.storage import HOURS_S, csi, lose, snapshot
from tests.support.messages import Like

pytestmark = pytest.mark.every_case

AWAY_S, MOVED_S = pytest.approx(HOURS_S, abs=60), pytest.approx(340, abs=20)  # until the node is back; 5m40s


def declared(driver: str, **spec: Any) -> Object:
    """A CSIDriver object."""
    return {"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": driver}, "spec": spec}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("source", "none_s"),
    [
        (csi("ebs.csi.aws.com"), AWAY_S),
        (csi("csi.hetzner.cloud"), AWAY_S),
        (csi("csi.example.com"), AWAY_S),
        ({"awsElasticBlockStore": {"volumeID": "vol-1"}}, AWAY_S),
        ({"iscsi": {"targetPortal": "10.0.0.1", "iqn": "iqn.2001-04.com.example:1", "lun": 0}}, AWAY_S),
        (csi("nfs.csi.k8s.io"), MOVED_S),
        (csi("s3.csi.aws.com"), MOVED_S),
        ({"nfs": {"server": "10.0.0.1", "path": "/"}}, MOVED_S),
    ],
    ids=lambda value: next(iter(value)) if isinstance(value, dict) else "",
)
def test_a_lost_node_keeps_the_volumes_that_are_attached_to_it(tmp_path: Path, source: Object, none_s: float) -> None:
    """Its pod stays Terminating, so its volume is still wanted there: DetermineVolumeAction."""
    assert [row.none_s for row in lose(tmp_path, snapshot(source)).lost] == [none_s]


@pytest.mark.parametrize(("spec", "none_s"), [({}, AWAY_S), ({"attachRequired": False}, MOVED_S)])
def test_the_csi_driver_object_says_whether_a_driver_attaches(tmp_path: Path, spec: Object, none_s: float) -> None:
    answer = lose(tmp_path, snapshot(csi("csi.example.com"), declared("csi.example.com", **spec)))
    assert [row.none_s for row in answer.lost] == [none_s]


def test_the_reason_of_the_outage_is_the_attached_volume(tmp_path: Path) -> None:
    (row,) = lose(tmp_path, snapshot(csi("ebs.csi.aws.com"))).lost
    assert str(row.why) == Like("... on a; its volume stays attached...")


def test_pods_that_stay_away_for_several_reasons_have_each_its_own(tmp_path: Path) -> None:
    text = json.dumps(snapshot(csi("ebs.csi.aws.com"))).replace('"app": "db"', '"app": "db", "tier": "data"')
    objects = json.loads(text)
    (service,) = (obj for obj in objects["items"] if obj["kind"] == "Service")
    service["spec"]["selector"] = {"tier": "data"}
    bare = json.loads(text)["items"][-1]
    bare["metadata"] = {"name": "extra", "namespace": "shop", "labels": {"tier": "data"}}
    bare["spec"] = {"nodeName": "b", "containers": [{"name": "main", "image": "db:1"}]}
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({**objects, "items": [*objects["items"], bare]}))
    (row,) = gxsim.lose(path, ["a", "b"], duration_s=HOURS_S).lost
    assert str(row.why) == Like("...db: its volume stays attached...; extra: no controller...")


@pytest.mark.slow
def test_an_answer_that_rests_on_an_unknown_driver_says_so(tmp_path: Path) -> None:
    def assumed(objects: Object, lost: str = "a") -> tuple[bool, bool]:
        answer = lose(tmp_path, objects, lost)
        notes = [note for note in answer.beginning.notes if note.subject == "CSIDriver csi.example.com"]
        return any("assumed" in str(row.why) for row in answer.lost), bool(notes)

    unknown = csi("csi.example.com")
    assert assumed(snapshot(unknown)) == (True, True)
    assert assumed(snapshot(unknown), lost="b") == (False, False)
    assert assumed(snapshot(unknown, declared("csi.example.com"))) == (False, False)
    assert assumed(snapshot(csi("ebs.csi.aws.com"))) == (False, False)


@pytest.mark.parametrize(("mode", "none_s"), [("ReadWriteOnce", AWAY_S), ("ReadWriteMany", MOVED_S)])
def test_only_a_volume_for_one_node_is_refused_to_another(tmp_path: Path, mode: str, none_s: float) -> None:
    answer = lose(tmp_path, snapshot(csi("driver.longhorn.io"), pods=("a", "a"), mode=mode))
    assert [row.none_s for row in answer.lost] == [none_s]


def test_a_volume_for_many_nodes_is_attached_to_each_and_leaves_them_one_by_one(tmp_path: Path) -> None:
    objects = snapshot(csi("driver.longhorn.io"), pods=("a", "b"), mode="ReadWriteMany")
    assert lose(tmp_path, objects).lost == []


@pytest.mark.parametrize(("source", "attached"), [("nfs", False), ("hostPath", False), ("iscsi", True)])
def test_a_volume_made_by_hand_tells_itself_whether_it_is_attached(source: str, attached: bool) -> None:
    """Its class often has no StorageClass, and other volumes of the cluster say nothing about it."""
    volume = Volume(name="data", storage_class="manual", size_bytes=1, spec={"capacity": {}, source: {}})
    assert requires_attachment(volume, "driver.longhorn.io", ()) == attached


def test_a_pod_that_waits_for_the_volume_of_another_starts_when_it_is_free(tmp_path: Path) -> None:
    """A rolling update with a disk that one node can have: the new pod waits until the old one is gone."""
    objects = snapshot(csi("ebs.csi.aws.com"), pods=("a", "b"))
    waiting = next(one for one in objects["items"] if one["metadata"]["name"] == "db-1-1")
    waiting["metadata"]["creationTimestamp"] = "2026-01-01T00:00:00Z"
    waiting["status"] = {"phase": "Pending", "startTime": "2026-01-01T00:00:00Z"}
    objects["items"][0]["metadata"]["creationTimestamp"] = "2026-01-01T02:00:00Z"  # the time of the snapshot
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps(objects))
    (row,) = gxsim.lose(path, "a", duration_s=600).lost
    assert row.none_s == pytest.approx(600, abs=60)


def test_a_disk_that_the_input_lacks_stays_in_the_zone_of_its_pod(tmp_path: Path) -> None:
    """Most cloud disks do. Neither the claim nor its class is exported; c is in another zone."""
    objects = snapshot(csi("ebs.csi.aws.com"))
    lacking = ("PersistentVolume", "PersistentVolumeClaim")
    objects["items"] = [one for one in objects["items"] if one["kind"] not in lacking]
    for server, zone in zip(objects["items"][:3], ("west-1", "west-1", "west-2"), strict=True):
        server["metadata"]["labels"]["topology.kubernetes.io/zone"] = zone
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps(objects))
    state = gxsim.place(path).state
    (volume,) = state.storage.volumes.values()
    assert volume.node_affinity is not None
    assert [n.name for n in state.nodes if volume.node_affinity.matches(n.name, n.labels)] == ["a", "b"]


def test_a_healthy_node_lets_a_volume_go_with_its_next_status() -> None:
    """The pod is gone at 11 s. Kubelets post at 13 s what they use; detaching, attaching and starting follow."""
    teller = Teller()
    teller.objects = snapshot(csi("ebs.csi.aws.com"))["items"]
    teller.told("fault node-drain a at=10s")
    state, timeline = teller.run("1m")
    started = [event.time_s for event in timeline.events if event.reason == "Started"]
    assert started == [13 + 1 + 1 + 2]
    assert len(state.pod_names) == 2


def test_a_volume_is_mounted_once_the_status_of_its_new_node_lists_it() -> None:
    """The new pod is bound at 14.5 s, its volume attached a second later, and listed at 23 s."""
    teller = Teller()
    teller.objects = snapshot(csi("ebs.csi.aws.com"))["items"]
    teller.told("fault scale Deployment/db replicas=0 at=5s")
    teller.told("fault scale Deployment/db replicas=1 at=14.5s")
    _, timeline = teller.run("1m")
    assert [event.time_s for event in timeline.events if event.reason == "Started"] == [23 + 2]
