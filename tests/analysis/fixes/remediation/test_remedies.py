"""Remedies that come from a rule instead of a simulation are safe too."""

import pytest

import gxsim
from gxsim.simulation.reasons.causes import STILL_WRITES
from tests.support import builders as k8s
from tests.support.cases.traffic import played

OPERATED = {"ownerReferences": [k8s.owner_reference("CephCluster", "ceph", "uid")]}


def with_volume(**source):
    return {"pod_spec": {"volumes": [{"name": "data", **source}]}}


def unrecovered_remedies(tmp_path, action, workload, *others):
    workload["spec"]["template"]["spec"]["tolerations"] = [{"operator": "Exists"}]
    fault = {"kind": "NodeChaos", "action": action, "selector": {"nodes": ["a"]}, "at": "10s"}
    objects = k8s.snapshot(k8s.node("a"), k8s.node("b"), *k8s.running(workload, "a"), *others)
    scenario = k8s.document("Scenario", horizon="3m", faults=[fault])
    result = gxsim.run(k8s.write_yaml(tmp_path / "cluster.yaml", [*objects, scenario]))
    return result.tables["unrecovered"].columns["remedy"]


@pytest.mark.parametrize("metadata", [{}, OPERATED])
def test_unpinning_a_workload_is_left_to_its_owner(tmp_path, metadata):
    workload = k8s.deployment("app", pod_spec={"nodeName": "a"}, metadata=metadata)
    assert unrecovered_remedies(tmp_path, "node-stop", workload) == [""]


@pytest.mark.parametrize(("action", "remedy"), [("node-stop", ""), ("kubelet-stop", STILL_WRITES)])
def test_running_writer_is_not_replaced(tmp_path, action, remedy):
    workload = k8s.deployment("app", **with_volume(persistentVolumeClaim={"claimName": "data"}))
    spec = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteMany"], "nfs": {"server": "files", "path": "/"}}
    storage = k8s.resource("PersistentVolume", "nfs", spec=spec), k8s.pvc("data", bound_to="nfs")
    assert unrecovered_remedies(tmp_path, action, workload, *storage) == [remedy]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "is_advised"),
    [
        ({}, True),
        ({"metadata": OPERATED}, False),
        (with_volume(nfs={"server": "files", "path": "/"}), False),
        (with_volume(hostPath={"path": "/srv/data"}), False),
    ],
)
def test_rolling_update_is_advised_only_if_safe(tmp_path, fields, is_advised):
    restart = {"kind": "Operation", "action": "rollout-restart", "selector": {"workloads": ["web"]}, "at": "10s"}
    web = k8s.deployment("shop/web", strategy={"type": "Recreate"}, **fields)
    row = next(played(tmp_path, restart, [web, k8s.service("shop/web")]).tables["remedies"].rows())
    assert (row["finding"], bool(row["remedy"])) == ("the strategy Recreate", is_advised)
