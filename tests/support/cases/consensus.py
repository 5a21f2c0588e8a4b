"""Members of etcd and other Raft groups, with their disks and network delays."""

import json
from pathlib import Path
from typing import Any

import numpy as np

import gxsim
from gxsim.analysis.questions.scenario.result import Result
from gxsim.kube.state.degradation import OUTSIDE
from gxsim.model.spec.model import ConsensusGroup
from gxsim.simulation.raft.history import LeaderHistory
from gxsim.simulation.raft.members import Members
from tests.support import builders
from tests.support.builders import Object

ETCD = {"name": "etcd", "protocol": "k3s", "nodes": ["a", "b", "c"], "controlPlane": True, "source": "chosen"}
VOTERS = {"name": "voters", "namespace": "default", "podSelector": {"app": "voter"}, "source": "chosen"}
CLASS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "disk"},
    "provisioner": "ebs.csi.aws.com",
    "volumeBindingMode": "WaitForFirstConsumer",
}


def workload(source: Object | None = None, *, path: str = "/raft", kind: str = "StatefulSet", **more: Any) -> Object:
    """Members with the volume *source* at *path*; they run on w."""
    mounts = [{"name": "log", "mountPath": path}] if source or "volumeClaimTemplates" in more else []
    pod = {
        "nodeSelector": {"kubernetes.io/hostname": "w"},
        "containers": [{"name": "c", "image": "voter", "volumeMounts": mounts}],
        "volumes": [{"name": "log", **source}] if source else [],
    }
    return builders.workload(kind, "voter", pod_spec=pod, **{"replicas": 3} | more)


def play(folder: Path, *faults: Object, members: Object | None = None, **model: Any) -> Result:
    size = {"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"}}
    names = [{"name": name, "labels": {"kubernetes.io/hostname": name}} for name in "abcw"]
    nodes = [{"apiVersion": "v1", "kind": "Node", "metadata": name, "status": size} for name in names]
    own = {"apiVersion": "gxsim/v1alpha1", "metadata": {"name": "test"}}
    scenario = {"manifests": ["cluster.json"], "model": "model.json", "horizon": "20m", "faults": faults}
    files = {
        "cluster": {"apiVersion": "v1", "kind": "List", "items": [*nodes, CLASS, members or workload()]},
        "model": {**own, "kind": "Model", "spec": {"consensusGroups": [ETCD, VOTERS], **model}},
        "scenario": {**own, "kind": "Scenario", "spec": scenario},
    }
    for name, document in files.items():
        (folder / f"{name}.json").write_text(json.dumps(document))
    return gxsim.run(folder / "scenario.json")


def on(nodes: str, kind: str, action: str, at: int = 100, duration: int | None = 300, **parameters: str) -> Object:
    lasts = {"duration": f"{duration}s"} if duration else {}
    selector = {"nodes": list(nodes)}
    return {"kind": kind, "action": action, "selector": selector, "at": f"{at}s", "parameters": parameters, **lasts}


def slow(nodes: str, latency: str, duration: int | None = 300) -> Object:
    return on(nodes, "IOChaos", "disk-slow", duration=duration, latency=latency)


def changes_s(result: Result, level: str) -> list[float]:
    return result.timeline.levels(level)[0].tolist()[1:]


ALARM = {"kind": "ComponentChaos", "action": "etcd-nospace", "at": "10s"}


ETCD_GROUP = ConsensusGroup(name="etcd", protocol="etcd", source="test")
DELAYS_S = 0.0005 * (1 - np.eye(5))


def five(group: ConsensusGroup) -> Members:
    """One member on each of five nodes, all of them up all the time."""
    up = np.ones((1, 5), bool)
    names = tuple("abcde")
    pods, nodes = np.full((1, 5), OUTSIDE), np.arange(5)[None]
    return Members(group=group, names=names, times_s=np.zeros(1), up=up, running=up, node=nodes, pod=pods)


def at(history: LeaderHistory, time_s: float, column: str) -> float:
    return getattr(history, column)[np.searchsorted(history.times_s, time_s, side="right") - 1]
