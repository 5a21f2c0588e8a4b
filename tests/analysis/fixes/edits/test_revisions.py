"""A change has the same effect whether it is given in one file, in steps, with the snapshot or through ``diff``."""

from collections import Counter

import pytest

import gxsim
from gxsim.model.base.notes import GapReason
from tests.support import builders
from tests.support.builders import resource
from tests.support.cases.web_app import saved


def workload(kind, name, cpu, **spec):
    return builders.workload(kind, name, cpu=cpu, **spec)


def web(replicas):
    return workload("Deployment", "web", "1", replicas=replicas)


def live(obj):
    metadata = {"uid": obj["metadata"]["name"], "resourceVersion": "1", "creationTimestamp": "2026-01-10T10:00:00Z"}
    return obj | {"metadata": obj["metadata"] | metadata}


def owned(obj, owner):
    name = owner["metadata"]["name"]
    reference = {"apiVersion": "apps/v1", "kind": owner["kind"], "name": name, "uid": name, "controller": True}
    return live(obj | {"metadata": obj["metadata"] | {"ownerReferences": [reference]}})


def pod(owner, on):
    template = owner["spec"]["template"]
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    spec = template["spec"] | {"nodeName": on, "priority": 0}
    running = resource("Pod", f"{owner['metadata']['name']}-{on}", spec=spec, status=status)
    running["metadata"] |= template["metadata"]
    return owned(running, owner)


def small(name):
    return resource("Node", name, status={"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"}})


@pytest.fixture
def snapshot(tmp_path):
    """Two nodes of 4 CPUs, each with a pod of web (1 CPU) and one of a DaemonSet (100m)."""
    agent, replicas = workload("DaemonSet", "agent", "100m"), workload("ReplicaSet", "web", "1", replicas=2)
    replicas["metadata"]["name"] = "web-5d8f7c9b4"
    replicas["spec"]["template"]["metadata"]["labels"]["pod-template-hash"] = "5d8f7c9b4"
    pods = [pod(owner, name) for owner in (agent, replicas) for name in "ab"]
    objects = [*map(live, (small("a"), small("b"), agent, web(2))), owned(replicas, web(2)), *pods]
    return saved(tmp_path, "snapshot.json", *objects)


def running(placed):
    return Counter(row["workload"].removeprefix("default/") for row in placed.pods().rows() if row["node"])


STORAGE = "storage.k8s.io/v1"
QUOTA = resource("ResourceQuota", "q", spec={"hard": {"requests.cpu": "3500m"}})
LOW_LIMIT = resource("LimitRange", "l", spec={"limits": [{"type": "Container", "default": {"cpu": "500m"}}]})
HIGH_LIMIT = resource("LimitRange", "l", spec={"limits": [{"type": "Container", "default": {"cpu": "2"}}]})
DEFAULT_CLASS = resource("PriorityClass", "high", "scheduling.k8s.io/v1", value=1000, globalDefault=True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "replicas", "pods", "fails"),
    [
        (QUOTA, 5, {"web": 3, "agent": 2}, True),
        (LOW_LIMIT, 5, {"web": 2, "agent": 2}, True),
        (HIGH_LIMIT, 5, {"web": 5, "agent": 2}, False),
        (DEFAULT_CLASS, 8, {"web": 8}, True),
        (small("c"), 10, {"web": 9, "agent": 3}, True),
    ],
    ids=["quota", "limit below the request", "limit above it", "default class", "new node"],
)
def test_a_scale_up_after_another_change(tmp_path, snapshot, first, replicas, pods, fails):
    files = [saved(tmp_path, "first.json", first), saved(tmp_path, "web.json", web(replicas))]
    last = saved(tmp_path, "last.json", resource("ConfigMap", "unrelated"))
    answers = [
        gxsim.whatif(snapshot, apply=saved(tmp_path, "both.json", first, web(replicas))),
        gxsim.whatif(snapshot, apply=[*files, last]),
        gxsim.whatif([snapshot, files[0]], apply=files[1]),
    ]
    differences = [gxsim.diff(snapshot, [snapshot, *files]), gxsim.diff([snapshot, files[0]], [snapshot, *files])]
    assert [running(answer.after) for answer in answers] == [pods] * 3
    assert [one.fails for one in (*(answer.difference for answer in answers), *differences)] == [fails] * 5


@pytest.mark.slow
def test_a_later_change_does_not_hide_what_refuses_pods(tmp_path, snapshot):
    answer = gxsim.whatif([snapshot, saved(tmp_path, "q.json", QUOTA)], scale="deploy/web=5", add_node="like=a")
    assert "exceeded quota: q" in answer.difference.unready_rollouts.columns["why"][0]


def test_new_defaults_replace_no_pod(tmp_path, snapshot):
    answer = gxsim.whatif(snapshot, apply=saved(tmp_path, "l.json", HIGH_LIMIT), scale="deploy/web=3")
    assert set(answer.before.pods().columns["pod"]) < set(answer.after.pods().columns["pod"])


@pytest.mark.parametrize("shape", ["like=a", "cpu=4,memory=8Gi"])
def test_a_node_that_is_added_gets_the_pods_of_daemon_sets(snapshot, shape):
    answers = gxsim.place(snapshot, node_shapes=shape), gxsim.whatif(snapshot, add_node=shape).after
    assert [running(placed)["agent"] for placed in answers] == [3, 3]


def test_a_workload_that_only_the_old_side_adds_is_gone_with_its_pods(tmp_path, snapshot):
    extra = saved(tmp_path, "extra.json", workload("Deployment", "extra", "1", replicas=2))
    moves = gxsim.diff([snapshot, extra], snapshot).moves
    assert {(row["workload"], row["new"]) for row in moves.rows()} == {("default/extra", "")}


def test_a_daemon_set_leaves_a_node_whose_labels_no_longer_match(tmp_path):
    agent = workload("DaemonSet", "agent", "100m")
    agent["spec"]["template"]["spec"]["nodeSelector"] = {"pool": "one"}
    nodes = [small(name) | {"metadata": {"name": name, "labels": {"pool": "one"}}} for name in "ab"]
    answer = gxsim.whatif(saved(tmp_path, "c.json", *nodes, agent), set="node/a:metadata.labels.pool=two")
    assert answer.after.pods().columns["node"] == ["b"]


def test_a_node_that_is_made_smaller_than_its_pods_is_named(snapshot):
    answer = gxsim.whatif(snapshot, set="node/a:status.allocatable.cpu=500m")
    reasons = {note.subject: note.gap.reason for note in answer.beginning.notes if note.gap}
    assert reasons["Node a"] is GapReason.OVERCOMMITTED_NODE


def store(provisioner, replicas):
    """A StatefulSet with claims of 10Gi, and their class."""
    claim = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "disk",
        "resources": {"requests": {"storage": "10Gi"}},
    }
    claims = [{"metadata": {"name": "data"}, "spec": claim}]
    disk = resource("StorageClass", "disk", STORAGE, provisioner=provisioner, volumeBindingMode="WaitForFirstConsumer")
    return disk, workload("StatefulSet", "db", "100m", replicas=replicas, volumeClaimTemplates=claims)


def test_a_hand_made_volume_serves_one_claim(tmp_path):
    spec = {"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": "disk"}
    volume = resource("PersistentVolume", "only", spec=spec | {"hostPath": {"path": "/data"}})
    placed = gxsim.place(saved(tmp_path, "c.json", small("a"), volume, *store("kubernetes.io/no-provisioner", 2)))
    assert (running(placed), placed.waiting) == ({"db": 1}, 1)


@pytest.mark.parametrize(("more", "pods"), [({}, 2), ({"add_node": "like=a"}, 4)])
def test_the_volumes_of_a_rollout_use_up_the_room_of_their_node(tmp_path, more, pods):
    topology = {"topology.topolvm.io/node": "a"}
    objects = [
        small("a") | {"metadata": {"name": "a", "labels": topology}},
        resource("CSIDriver", "topolvm.io", STORAGE, spec={"storageCapacity": True, "attachRequired": False}),
        resource(
            "CSINode",
            "a",
            STORAGE,
            spec={"drivers": [{"name": "topolvm.io", "nodeID": "a", "topologyKeys": [*topology]}]},
        ),
        resource(
            "CSIStorageCapacity",
            "a",
            STORAGE,
            storageClassName="disk",
            capacity="25Gi",
            nodeTopology={"matchLabels": topology},
        ),
    ]
    answer = gxsim.whatif(saved(tmp_path, "c.json", *objects, *store("topolvm.io", 1)), scale="sts/db=5", **more)
    assert (running(answer.after), answer.difference.fails) == ({"db": pods}, True)
