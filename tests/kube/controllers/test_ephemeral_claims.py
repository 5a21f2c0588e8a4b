"""Generic ephemeral volumes: each pod has its own PVCs, which are deleted with it."""

import json
from pathlib import Path
from typing import Any

import pytest

import gxsim
from gxsim.analysis.capacity.copies.free_capacity import count_quota_capacity
from gxsim.analysis.fit.placement.increments import ReplicaIncrement
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.ephemeral_volume import EphemeralVolume
from gxsim.kube.controllers.volume.ephemeral_claims import AwaitedClaims
from gxsim.kube.state import ClusterState

ZONE = "topology.kubernetes.io/zone"
Object = dict[str, Any]


def _object(version: str, kind: str, name: str, **fields: Any) -> Object:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


def _cluster(attachable: int = 9, **of_class: Any) -> list[Object]:
    of_class = {"provisioner": "x.csi.io", "volumeBindingMode": "WaitForFirstConsumer", **of_class}
    objects = [_object("storage.k8s.io/v1", "StorageClass", "x", **of_class)]
    for name, zone in (("n1", "a"), ("n2", "b")):
        node = _object("v1", "Node", name, status={"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"}})
        node["metadata"]["labels"] = {"kubernetes.io/hostname": name, ZONE: zone}
        driver = {"name": "x.csi.io", "nodeID": name, "topologyKeys": [ZONE], "allocatable": {"count": attachable}}
        objects += [node, _object("storage.k8s.io/v1", "CSINode", name, spec={"drivers": [driver]})]
    return objects


def _spec(storage_class: str = "x") -> Object:
    size = {"requests": {"storage": "1Gi"}}
    claim = {"accessModes": ["ReadWriteOnce"], "resources": size, "storageClassName": storage_class}
    return {
        "containers": [{"name": "c", "image": "i:1", "resources": {"requests": {"cpu": "100m"}}}],
        "volumes": [{"name": "d", "ephemeral": {"volumeClaimTemplate": {"spec": claim}}}],
    }


def _workload(replicas: int, kind: str = "Deployment", storage_class: str = "x") -> Object:
    template = {"metadata": {"labels": {"app": "e"}}, "spec": _spec(storage_class)}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": "e"}}, "template": template}
    return _object("apps/v1", kind, "e", spec=spec)


def _file(folder: Path, *objects: Object) -> Path:
    (folder / "all.yaml").write_text("\n---\n".join(map(json.dumps, objects)))
    return folder / "all.yaml"


def _nodes(state: ClusterState) -> list[str]:
    return sorted(state.nodes[node].name if node >= 0 else "" for node in state.pod_node[state.pod_active])


QUOTA = _object("v1", "ResourceQuota", "q", spec={"hard": {"requests.storage": "1Gi"}})
ZONE_B = [{"matchLabelExpressions": [{"key": ZONE, "values": ["b"]}]}]


@pytest.mark.parametrize("pods", [[_workload(3)], [_object("v1", "Pod", f"p{i}", spec=_spec()) for i in range(3)]])
def test_they_count_against_attach_limits(tmp_path, pods):
    assert _nodes(gxsim.place(_file(tmp_path, *_cluster(1), *pods)).state) == ["", "n1", "n2"]


@pytest.mark.parametrize("mode", ["WaitForFirstConsumer", "Immediate"])
def test_pods_go_where_the_class_makes_volumes(tmp_path, mode):
    path = _file(tmp_path, *_cluster(allowedTopologies=ZONE_B, volumeBindingMode=mode), _workload(2))
    assert _nodes(gxsim.place(path).state) == ["n2", "n2"]


def test_a_pod_waits_for_a_class_that_does_not_exist(tmp_path):
    assert _nodes(gxsim.place(_file(tmp_path, *_cluster(), _workload(1, storage_class="typo"))).state) == [""]


def test_a_pod_waits_for_a_claim_that_a_limit_range_refuses(tmp_path):
    limits = [{"type": "PersistentVolumeClaim", "max": {"storage": "500Mi"}}]
    path = _file(tmp_path, *_cluster(), _object("v1", "LimitRange", "l", spec={"limits": limits}), _workload(1))
    assert _nodes(gxsim.place(path).state) == [""]


def test_a_claim_that_a_quota_refused_is_made_when_another_pod_is_gone(tmp_path):
    state = gxsim.place(_file(tmp_path, *_cluster(), QUOTA, _workload(3))).state
    assert _nodes(state).count("") == 2
    state.delete(0)
    EphemeralVolume(Admission(state), state.records.get_or_create(AwaitedClaims)).reconcile(state, 0.0)
    assert list(state.storage.claims) == [f"{state.pod_key(1)}-d"]


def test_a_claim_of_the_input_is_taken(tmp_path):
    spec = _spec()["volumes"][0]["ephemeral"]["volumeClaimTemplate"]["spec"]
    claim, pod = _object("v1", "PersistentVolumeClaim", "p-d", spec=spec), _object("v1", "Pod", "p", spec=_spec())
    assert "" not in _nodes(gxsim.place(_file(tmp_path, *_cluster(), QUOTA, claim, pod)).state)


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_a_replacement_is_not_tied_to_the_zone_of_the_old_volume(tmp_path, kind):
    answer = gxsim.drain(_file(tmp_path, *_cluster(), _workload(2, kind)), "n1")
    assert [row["successor_node"] for row in answer.pods.rows()] == ["n2"]


@pytest.mark.slow
def test_no_volume_pins_the_replacement_of_a_lost_pod(tmp_path):
    answer = gxsim.lose(_file(tmp_path, *_cluster(), _workload(2)), "n1")
    assert [row["successor_node"] for row in answer.pods.rows()] == ["n2"]
    assert len(answer.volumes) == 0


def test_the_volume_of_a_running_pod_takes_its_place_on_the_node(tmp_path):
    running = _object("v1", "Pod", "p", spec={**_spec(), "nodeName": "n1"}, status={"phase": "Running"})
    assert _nodes(gxsim.place(_file(tmp_path, *_cluster(1), running, _workload(2))).state) == ["", "n1", "n2"]


def test_headroom_counts_the_claim_of_each_copy_against_quotas(tmp_path):
    state = gxsim.place(_file(tmp_path, *_cluster(), QUOTA, _workload(1))).state
    assert (
        count_quota_capacity(
            state, ReplicaIncrement(name="e", kind="Deployment", namespace="default", workload="e")
        ).fits
        == 0
    )
