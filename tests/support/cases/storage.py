"""StatefulSets with attached, local and growing volumes."""

import json
from functools import partial
from pathlib import Path
from typing import Any

import gxsim
from gxsim.commands.failures.lose.result import LossAnswer
from gxsim.simulation.storage.forecast import P50
from tests.support import builders
from tests.support.builders import Object

GI, DAY_S = 2**30, 86_400.0
PG = {"namespace": "default", "workload": "pg", "source": "test"}
TABLES = {"name": "tables", "level": ["18Gi", "18Gi"], **PG}
WAL = {"name": "WAL", "perDay": ["12Gi", "12Gi"], "retention": "1h", "purgeEvery": "5m", "saved": False, **PG}
CLUSTER = """
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local-path, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: pg}
spec:
  serviceName: pg
  replicas: 2
  selector: {matchLabels: {app: pg}}
  template:
    metadata: {labels: {app: pg}}
    spec:
      containers: [{name: pg, image: IMAGE, args: ARGS, resources: {requests: {cpu: "5"}}}]
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 150Gi}}}}
---
apiVersion: v1
kind: Service
metadata: {name: primary}
spec: {selector: {statefulset.kubernetes.io/pod-name: pg-0}, ports: [{port: 5432}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
"""


def scenario(
    folder: Path,
    model: dict[str, Any],
    *faults: dict[str, Any],
    image: str = "postgres:17",
    args: str = "[]",
    disk: str = "160Gi",
    more: str = "",
    horizon: str = "14d",
) -> Path:
    """A primary on the node a and its standby on b."""
    resources = {"cpu": "8", "memory": "32Gi", "pods": "110"} | ({"ephemeral-storage": disk} if disk else {})
    nodes = [
        {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
            "status": {"capacity": dict(resources), "allocatable": dict(resources)},
        }
        for name in "ab"
    ]
    objects = CLUSTER.replace("IMAGE", image).replace("ARGS", args)
    (folder / "cluster.yaml").write_text("\n---\n".join(filter(None, [builders.dump_yaml(nodes), more, objects])))
    own = {"manifests": ["cluster.yaml"], "model": "Model.yaml", "horizon": horizon, "faults": list(faults)}
    for kind, spec in (("Model", model), ("Scenario", own)):
        document = {"apiVersion": "gxsim/v1alpha1", "kind": kind, "metadata": {"name": "test"}, "spec": spec}
        (folder / f"{kind}.yaml").write_text(builders.dump_yaml([document]))
    return folder / "Scenario.yaml"


def replicated(**store: Any) -> dict[str, Any]:
    return {"growth": [TABLES, WAL], "stores": [{"name": "standby", "replicas": 1, **PG, **store}]}


def stop(node: str, **more: str) -> dict[str, Any]:
    return {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": [node]}, "at": "1d", **more}


def first(answer: Any, table: str, **where: str) -> dict[str, Any]:
    return next(row for row in answer.tables[table].rows() if where.items() <= row.items())


HOURS_S = 7200.0


def csi(driver: str) -> Object:
    return {"csi": {"driver": driver, "volumeHandle": "vol-1"}}


node = partial(builders.node, memory=None, ready=True)


def snapshot(source: Object, *others: Object, pods: tuple[str, ...] = ("a",), mode: str = "ReadWriteOnce") -> Object:
    """Three nodes, and a Deployment with one volume of *source*, whose *pods* run on the nodes that are named."""
    labels, claim = {"app": "db"}, {"kind": "PersistentVolumeClaim", "namespace": "shop", "name": "data"}
    spec = {
        "containers": [{"name": "main", "image": "db:1", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
    }
    template = {"metadata": {"labels": labels}, "spec": spec}
    wanted = {"replicas": len(pods), "selector": {"matchLabels": labels}, "template": template}
    volume = {"accessModes": [mode], "capacity": {"storage": "1Gi"}, "storageClassName": "x", "claimRef": claim}
    claimed = {"accessModes": [mode], "storageClassName": "x", "volumeName": "pv-1"}
    claimed["resources"] = {"requests": {"storage": "1Gi"}}  # type: ignore[assignment]
    running = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}

    def named(api: str, kind: str, name: str, *, spec: Object, **fields: Any) -> Object:
        metadata = {"name": name, "labels": labels, **fields.pop("metadata", {})}
        if kind != "PersistentVolume":
            metadata["namespace"] = "shop"
        return {"apiVersion": api, "kind": kind, "metadata": metadata, "spec": spec, **fields}

    def owned(kind: str, name: str) -> Object:
        return {"ownerReferences": [{"apiVersion": "apps/v1", "kind": kind, "name": name, "controller": True}]}

    items = [
        *map(node, "abc"),
        named("apps/v1", "Deployment", "db", spec=wanted),
        named("apps/v1", "ReplicaSet", "db-1", spec=wanted, metadata=owned("Deployment", "db")),
        named("v1", "Service", "db", spec={"selector": labels, "ports": [{"port": 80}]}),
        named("v1", "PersistentVolume", "pv-1", spec={**volume, **source}, status={"phase": "Bound"}),
        named("v1", "PersistentVolumeClaim", "data", spec=claimed, status={"phase": "Bound"}),
        *others,
    ]
    for number, on in enumerate(pods):
        metadata = owned("ReplicaSet", "db-1")
        items.append(
            named("v1", "Pod", f"db-1-{number}", spec={**spec, "nodeName": on}, status=running, metadata=metadata)
        )
    return {"apiVersion": "v1", "kind": "List", "items": items}


def lose(tmp_path: Path, objects: Object, what: str = "a") -> LossAnswer:
    """What two hours without *what* do."""
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps(objects))
    return gxsim.lose(path, what, duration_s=HOURS_S)


def manifest(name: str, replicas: int, **claim: object) -> Object:
    """A StatefulSet whose pods have a volume each, of the class that *claim* names."""
    storage = builders.pvc_spec(**claim)
    return builders.stateful_set(f"shop/{name}", replicas, storage=storage, containers=[builders.container("db")])


def written(folder: Path, *objects: Object) -> Path:
    return builders.write_json(folder / "input.json", objects)


CREATED = "2026-03-01T10:00:00Z"


def database(namespace: str, *, pod_on: str = "") -> list[Object]:
    """A StatefulSet of one pod and its Service; the pod is exported only where it is said to run *pod_on* a node."""
    metadata = {"name": "db", "namespace": namespace, "uid": f"{namespace}-db", "creationTimestamp": CREATED}
    template = {"metadata": {"labels": {"app": "db"}}, "spec": {"containers": [{"name": "db", "image": "a:1"}]}}
    spec = {"replicas": 1, "serviceName": "db", "selector": {"matchLabels": {"app": "db"}}, "template": template}
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": f"{namespace}-db", "controller": True}
    labels = {"app": "db", "statefulset.kubernetes.io/pod-name": "db-0"}
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {**metadata, "name": "db-0", "uid": "pod", "labels": labels, "ownerReferences": [owner]},
        "spec": {**template["spec"], "nodeName": pod_on},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
    }
    return [
        {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": spec, "status": {"replicas": 1}},
        {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"selector": {"app": "db"}}},
        *([pod] if pod_on else []),
    ]


def first_level_bytes(answer: Any, name: str) -> float:
    """Return the median of what the disk or volume *name* holds on the first day, or NaN if that is unknown."""
    index = [row.name for row in answer.levels.rows].index(name)
    return float(answer.levels.levels_bytes[index, 0, P50])
