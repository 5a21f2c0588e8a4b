"""Manifests with a matching snapshot, and workloads that need a fix."""

import copy
from pathlib import Path

from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.advice.plan_harm import PlanBaseline, PlanComparison
from gxsim.analysis.fixes.advice.trial import Trial
from gxsim.analysis.fixes.remediation.outcomes import Outcomes
from gxsim.cli import app
from tests.support import builders
from tests.support.builders import Object


def manifest(version, kind, name, **spec):
    return builders.resource(kind, f"shop/{name}", version, spec=spec)


def deployment(name="api", replicas=3, **container):
    return builders.deployment(
        f"shop/{name}", replicas or None, containers=[builders.container(cpu="100m") | container]
    )


TARGET = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "api"}
SCALER = manifest(
    "autoscaling/v2", "HorizontalPodAutoscaler", "api", minReplicas=2, maxReplicas=9, scaleTargetRef=TARGET
)


def owned(kind, name, owner, **parts):
    reference = {"apiVersion": "apps/v1", "kind": owner["kind"], "name": owner["metadata"]["name"], "controller": True}
    labels = owner["spec"]["template"]["metadata"]["labels"] | {"pod-template-hash": "h"}
    metadata = {"name": name, "namespace": "shop", "labels": labels}
    metadata["ownerReferences"] = [reference | {"uid": f"{owner['kind']}-{owner['metadata']['name']}"}]
    return {"apiVersion": "v1" if kind == "Pod" else "apps/v1", "kind": kind, "metadata": metadata, **parts}


def running(manifests):
    """What a server returns of three nodes on which *manifests* run."""
    ready = {"conditions": [{"type": "Ready", "status": "True"}]}
    status = {"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"}, **ready}
    items = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": status} for name in "abc"]
    for one in copy.deepcopy(manifests):
        items.append(one)
        if one["kind"] == "Deployment":
            name, count = one["metadata"]["name"], one["spec"]["replicas"]
            one["status"] = {"replicas": count, "updatedReplicas": count}
            items.append(made := owned("ReplicaSet", f"{name}-h", one, spec=copy.deepcopy(one["spec"])))
            made["spec"]["template"]["metadata"]["labels"]["pod-template-hash"] = "h"
            for index in range(count):
                spec = one["spec"]["template"]["spec"] | {"nodeName": "abc"[index % 3]}
                items.append(owned("Pod", f"{name}-h-{index}", made, spec=spec, status={"phase": "Running", **ready}))
    for one in items:
        uid = f"{one['kind']}-{one['metadata']['name']}"
        one["metadata"] |= {"uid": uid, "creationTimestamp": "2026-01-01T00:00:00Z"}
    return items


def write(name, items):
    builders.write_list(name, items, indent=1)
    return name


ZONE = "topology.kubernetes.io/zone"


def served(name, replicas=1, cpu="100m", **spec):
    workload = deployment(name, replicas=replicas, resources={"requests": {"cpu": cpu}})
    workload["spec"]["template"]["spec"] |= spec
    return [workload, manifest("v1", "Service", name, selector={"app": name}, ports=[{"port": 80}])]


def printed(*words):
    return CliRunner().invoke(app, [*words], catch_exceptions=False)


def prose(text):
    return " ".join(text.split())


def outcomes(items, shapes, most=9):
    return Outcomes.of_cluster(SimulationStart(gxsim.load(write("case.json", items), shapes)), most=most)


def compare_outcomes(before, start):
    """Compare the outcomes *before* with those of the cluster at *start*, as a plan does."""
    return PlanComparison(PlanBaseline(before), Trial(start.case, (), start))


def node(name: str, **labels: str) -> Object:
    return builders.node(name, labels=labels)


def pinned_app(name: str, *, on: str = "", replicas: int = 1, cpu: str = "100m", **labels: Object) -> list[Object]:
    """A Deployment with its Service, bound to a node if *on* names one; *labels* of service, workload and pods."""
    container = {"name": name, "image": name, "resources": {"requests": {"cpu": cpu, "memory": "64Mi"}}}
    spec = {"containers": [container], "nodeSelector": {"kubernetes.io/hostname": on} if on else {}}
    template = {"metadata": {"labels": {"app": name, **labels.get("pods", {})}}, "spec": spec}
    return [
        {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": name, "labels": labels.get("workload", {})},
            "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template},
        },
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": name, "labels": labels.get("service", {})},
            "spec": {"selector": {"app": name}, "ports": [{"port": 80}]},
        },
    ]


def written(folder: Path, objects: list[Object], name: str = "cluster", nodes: str = "abc") -> str:
    return str(builders.write_list(folder / f"{name}.json", [*map(node, nodes), *objects]))


STORE = """\
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop, uid: s-db}
spec:
  replicas: 1
  serviceName: db
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: main, image: a:1}]}}
---
apiVersion: v1
kind: Pod
metadata:
  name: db-0
  namespace: shop
  labels: {app: db}
  ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: db, uid: s-db, controller: true}]
spec: {nodeName: node-1, containers: [{name: main, image: a:1}]}
status: {phase: Running, conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: shop}
spec: {selector: {app: db}, ports: [{port: 80}]}
"""


def store(places, *, volumes="", image="a:1"):
    """A StatefulSet with a pod on each of the nodes *places*; its *volumes* are local, or network disks."""
    text = f"""\
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{name: db, namespace: shop, uid: s-db}}
spec:
  replicas: {len(places)}
  serviceName: db
  podManagementPolicy: Parallel
  selector: {{matchLabels: {{app: db}}}}
  template: {{metadata: {{labels: {{app: db}}}}, spec: {{containers: [{{name: main, image: "{image}"}}]}}}}
  volumeClaimTemplates:
  - metadata: {{name: data}}
    spec: {{storageClassName: disk, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}
---
apiVersion: v1
kind: Service
metadata: {{name: db, namespace: shop}}
spec: {{selector: {{app: db}}, ports: [{{port: 80}}]}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {{name: disk}}
provisioner: {"rancher.io/local-path" if volumes == "local" else "disk.example.com"}
volumeBindingMode: WaitForFirstConsumer
"""
    for number, place in enumerate(places):
        host = f"{{matchExpressions: [{{key: kubernetes.io/hostname, operator: In, values: [node-{place}]}}]}}"
        local = f"local: {{path: /data}}\n  nodeAffinity: {{required: {{nodeSelectorTerms: [{host}]}}}}"
        text += f"""\
---
apiVersion: v1
kind: Pod
metadata:
  name: db-{number}
  namespace: shop
  uid: p-db-{number}
  labels: {{app: db}}
  ownerReferences: [{{apiVersion: apps/v1, kind: StatefulSet, name: db, uid: s-db, controller: true}}]
spec:
  nodeName: node-{place}
  containers: [{{name: main, image: "{image}"}}]
  volumes: [{{name: data, persistentVolumeClaim: {{claimName: data-db-{number}}}}}]
status: {{phase: Running, conditions: [{{type: Ready, status: "True"}}]}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: data-db-{number}, namespace: shop}}
spec: {{storageClassName: disk, volumeName: pv-{number}, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}
status: {{phase: Bound}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {{name: pv-{number}}}
spec:
  storageClassName: disk
  persistentVolumeReclaimPolicy: Delete
  capacity: {{storage: 1Gi}}
  accessModes: [ReadWriteOnce]
  claimRef: {{namespace: shop, name: data-db-{number}}}
  {local if volumes == "local" else f"csi: {{driver: disk.example.com, volumeHandle: h-{number}}}"}
status: {{phase: Bound}}
"""  # noqa: E501
    return text
