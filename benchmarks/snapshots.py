"""Turn manifests into the snapshot that ``kubectl get … -A -o json`` would give once the cluster is running.

python benchmarks/snapshots.py cluster.yaml snapshot.json

It supports Nodes, Deployments, StatefulSets, DaemonSets and their related objects. Pods are placed by a simple rule, so
that the file does not depend on the scheduler being measured. The fields that the API server adds follow
tests/truth/snapshot/healthy.json.gz.
"""

import hashlib
import heapq
import json
import sys
import uuid
from collections import Counter, defaultdict
from collections.abc import Iterator
from datetime import datetime, timedelta
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any

import msgspec

from gxsim.kube.apiserver.admission_context import AdmissionContext
from gxsim.kube.apiserver.defaulting import default_and_mutate, default_fields
from gxsim.kube.controllers.common.names import pod_name_suffix
from gxsim.loader.files.reader import read_documents
from gxsim.model.k8s.pod import HASH_LABEL, REVISION_LABEL
from gxsim.util.units import cpu_milli, parse_whole_quantity

Object = dict[str, Any]
CREATED, STARTED, TAKEN = "2026-01-01T08:00:00Z", "2026-01-01T08:00:05Z", "2026-01-01T12:00:00Z"
POD_CREATION_WINDOW_S = 3 * 3600
ZONE, VERSION = "topology.kubernetes.io/zone", "v1.33.1"
NODE_NETWORK, POD_NETWORK, SERVICE_NETWORK = map(IPv4Address, ("172.16.0.1", "10.0.0.0", "100.64.0.1"))
POD_CONDITIONS = ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled")
NODE_CONDITIONS = {"MemoryPressure": "False", "DiskPressure": "False", "PIDPressure": "False", "Ready": "True"}
TOKEN_MOUNT = {"mountPath": "/var/run/secrets/kubernetes.io/serviceaccount", "readOnly": True}
TOKEN_SOURCES = [
    {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
    {"configMap": {"items": [{"key": "ca.crt", "path": "ca.crt"}], "name": "kube-root-ca.crt"}},
    {
        "downwardAPI": {
            "items": [{"fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}, "path": "namespace"}]
        }
    },
]
# AddOrUpdateDaemonPodTolerations in kubernetes pkg/controller/daemon/util/daemonset_util.go
DAEMON_TOLERATIONS = [
    {"effect": effect, "key": f"node.kubernetes.io/{name}", "operator": "Exists"}
    for effect, names in {
        "NoExecute": ("not-ready", "unreachable"),
        "NoSchedule": ("disk-pressure", "memory-pressure", "pid-pressure", "unschedulable"),
    }.items()
    for name in names
]


def write_snapshot(manifests: Path, target: Path, kind: str = "") -> None:
    """Write a deterministic snapshot of the cluster in *manifests* to *target*, optionally of only one *kind*."""
    objects = running_objects([default_fields(document.value) for document in read_documents([manifests])])
    with target.open("w") as file:
        file.write('{\n    "apiVersion": "v1",\n    "items": [\n')
        for number, obj in enumerate(obj for obj in objects if kind in ("", obj["kind"])):
            text = msgspec.json.format(msgspec.json.encode(obj, order="sorted"), indent=4).decode()
            file.write((",\n" if number else "") + " " * 8 + text.replace("\n", "\n" + " " * 8))
        end = json.dumps({"kind": "List", "metadata": {"resourceVersion": ""}}, indent=4)
        file.write(f"\n    ],{end[1:]}\n")


def running_objects(manifests: list[Object]) -> Iterator[Object]:
    """Yield all objects of the cluster that runs *manifests*, kind by kind and sorted as kubectl lists them."""
    cluster = RunningCluster([obj for obj in manifests if obj["kind"] == "Node"])
    order = {"DaemonSet": 0, "Deployment": 1, "StatefulSet": 1, "Service": 2, "PodDisruptionBudget": 2}
    for obj in sorted((obj for obj in manifests if obj["kind"] != "Node"), key=lambda obj: order.get(obj["kind"], 3)):
        cluster.apply(obj)
    for objects in cluster.objects.values():
        yield from sorted(objects, key=lambda obj: (obj["metadata"].get("namespace", ""), obj["metadata"]["name"]))


class RunningCluster:
    """The objects of a running cluster. Apply workloads first, and then the objects that select their pods."""

    def __init__(self, nodes: list[Object]):
        self.objects: dict[str, list[Object]] = defaultdict(list)
        self.pods: dict[str, list[Object]] = defaultdict(list)  # by namespace
        self.nodes = nodes
        self.requested = [Counter[str]() for _ in nodes]
        # by zone, a heap of (requested share, node row)
        self.emptiest: dict[str, list[tuple[float, int]]] = defaultdict(list)
        for row, node in enumerate(nodes):
            self.emptiest[node["metadata"]["labels"][ZONE]].append((0.0, row))
            self._run_node(node, row)

    def apply(self, obj: Object) -> None:
        """Store *obj* with its status, and create the objects that its controller would."""
        controllers = {
            "DaemonSet": self._run_daemon_set,
            "Deployment": self._run_deployment,
            "StatefulSet": self._run_stateful_set,
            "Service": self._run_service,
            "PodDisruptionBudget": self._set_pdb_status,
            "ResourceQuota": self._set_quota_status,
            "Namespace": lambda namespace: namespace.update(status={"phase": "Active"}),
        }
        self._store(obj)
        if obj["kind"] in controllers:
            controllers[obj["kind"]](obj)

    def _store(self, obj: Object) -> Object:
        """Add *obj* to the cluster with a deterministic uid, resourceVersion and creation time, and return it."""
        metadata, same_kind = obj["metadata"], self.objects[obj["kind"]]
        uid = uuid.UUID(_digest(obj["kind"], metadata.get("namespace", ""), metadata["name"])[:32], version=4)
        metadata |= {"creationTimestamp": CREATED, "resourceVersion": str(1000 + len(same_kind)), "uid": str(uid)}
        same_kind.append(obj)
        return obj

    def _create(self, version: str, kind: str, metadata: Object, **fields: Any) -> Object:
        return self._store({"apiVersion": version, "kind": kind, "metadata": metadata, **fields})

    def _run_node(self, node: Object, row: int) -> None:
        name, network = self._store(node)["metadata"]["name"], f"{POD_NETWORK + 256 * row}/24"
        node["spec"] |= {"podCIDR": network, "podCIDRs": [network]}
        times = {"lastHeartbeatTime": TAKEN, "lastTransitionTime": CREATED}
        node["status"] |= {
            "addresses": [
                {"address": str(NODE_NETWORK + row), "type": "InternalIP"},
                {"address": name, "type": "Hostname"},
            ],
            "conditions": [{**times, "status": status, "type": kind} for kind, status in NODE_CONDITIONS.items()],
            "nodeInfo": {"architecture": "amd64", "kubeletVersion": VERSION, "operatingSystem": "linux"},
        }
        lease = {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": TAKEN.replace("Z", ".000000Z")}
        self._create("coordination.k8s.io/v1", "Lease", {"name": name, "namespace": "kube-node-lease"}, spec=lease)

    def _run_daemon_set(self, daemon_set: Object) -> None:
        name, count = daemon_set["metadata"]["name"], len(self.nodes)
        template = _admitted(daemon_set, {REVISION_LABEL: _hash(daemon_set), "pod-template-generation": "1"})
        for row, node in enumerate(self.nodes):
            term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node["metadata"]["name"]]}]}
            affinity = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
            pod = self._run_pod(daemon_set, template, f"{name}-{pod_name_suffix(name, row)}", row)
            pod["spec"] |= {"affinity": {"nodeAffinity": affinity}, "tolerations": DAEMON_TOLERATIONS}
        counts = ("currentNumberScheduled", "desiredNumberScheduled", "numberAvailable", "numberReady")
        daemon_set["status"] = {**dict.fromkeys(counts, count), "observedGeneration": 1}

    def _run_deployment(self, deployment: Object) -> None:
        metadata, spec, label = deployment["metadata"], deployment["spec"], {HASH_LABEL: _hash(deployment)}
        metadata["annotations"] = {"deployment.kubernetes.io/revision": "1"}
        name, labels = f"{metadata['name']}-{label[HASH_LABEL]}", spec["template"]["metadata"]["labels"] | label
        status = _all_ready(spec["replicas"])
        replica_set = self._create(
            "apps/v1",
            "ReplicaSet",
            {**_owned_by(deployment, name), "annotations": metadata["annotations"], "labels": labels},
            spec={
                "replicas": spec["replicas"],
                "selector": {"matchLabels": spec["selector"]["matchLabels"] | label},
                "template": {"metadata": {"labels": labels}, "spec": spec["template"]["spec"]},
            },
            status=status,
        )
        reasons = {"Available": "MinimumReplicasAvailable", "Progressing": "NewReplicaSetAvailable"}
        true = {"lastTransitionTime": STARTED, "lastUpdateTime": STARTED, "status": "True"}
        conditions = [{**true, "reason": reason, "type": kind} for kind, reason in reasons.items()]
        deployment["status"] = {**status, "conditions": conditions, "updatedReplicas": spec["replicas"]}
        template = _admitted(deployment, label)
        for number, row in enumerate(self._nodes_for(spec["replicas"])):
            self._run_pod(replica_set, template, f"{name}-{pod_name_suffix(name, number)}", row)

    def _run_stateful_set(self, stateful_set: Object) -> None:
        spec, revision = stateful_set["spec"], f"{stateful_set['metadata']['name']}-{_hash(stateful_set)}"
        revisions = {"currentRevision": revision, "updateRevision": revision, "updatedReplicas": spec["replicas"]}
        stateful_set["status"] = _all_ready(spec["replicas"]) | revisions
        template = _admitted(stateful_set, {REVISION_LABEL: revision})
        for ordinal, row in enumerate(self._nodes_for(spec["replicas"])):
            name = f"{stateful_set['metadata']['name']}-{ordinal}"
            pod = self._run_pod(stateful_set, template, name, row)
            identity = {"apps.kubernetes.io/pod-index": str(ordinal), "statefulset.kubernetes.io/pod-name": name}
            pod["metadata"]["labels"] = pod["metadata"]["labels"] | identity
            volumes = [self._provision(claim, pod, row) for claim in spec.get("volumeClaimTemplates", ())]
            identity_spec = {
                "hostname": name,
                "subdomain": spec["serviceName"],
                "volumes": volumes + pod["spec"]["volumes"],
            }
            pod["spec"] |= identity_spec

    def _nodes_for(self, pods: int) -> Iterator[int]:
        """Yield a node row for each of a workload's *pods*: the emptiest unused node of each zone in turn."""
        zones = sorted(self.emptiest.values())
        while pods:
            taken = []
            while len(taken) < pods and any(zones):
                for zone in [zone for zone in zones if zone][: pods - len(taken)]:
                    taken.append((zone, heapq.heappop(zone)[1]))
            for zone, row in taken:
                yield row
                heapq.heappush(zone, (self._requested_share(row), row))
            pods -= len(taken)

    def _requested_share(self, row: int) -> float:
        """Return the requested share of the node's CPU or memory, whichever is larger."""
        allocatable, requested = self.nodes[row]["status"]["allocatable"], self.requested[row]
        return max(
            requested["cpu"] / cpu_milli(allocatable["cpu"]),
            requested["memory"] / parse_whole_quantity(allocatable["memory"]),
        )

    def _run_pod(self, owner: Object, template: Object, name: str, row: int) -> Object:
        """Create a Ready pod of *owner* from the admitted *template* on the node with index *row*, and return it."""
        token = f"kube-api-access-{pod_name_suffix(name, 0)}"
        mount, spec = {**TOKEN_MOUNT, "name": token}, template["spec"]
        volume = {"name": token, "projected": {"defaultMode": 420, "sources": TOKEN_SOURCES}}
        self.requested[row] += Counter(pods=1) + _requests(template)
        created = datetime.fromisoformat(STARTED) + timedelta(seconds=int(_digest(name), 16) % POD_CREATION_WINDOW_S)
        began, started = (f"{time:%Y-%m-%dT%H:%M:%SZ}" for time in (created, created + timedelta(seconds=5)))
        pod = self._create(
            "v1",
            "Pod",
            {**template["metadata"], **_owned_by(owner, name), "generateName": f"{owner['metadata']['name']}-"},
            spec={
                **spec,
                "containers": [{**c, "volumeMounts": [*c.get("volumeMounts", ()), mount]} for c in spec["containers"]],
                "nodeName": self.nodes[row]["metadata"]["name"],
                "serviceAccount": "default",
                "serviceAccountName": "default",
                "volumes": [*spec.get("volumes", ()), volume],
            },
            status={
                "conditions": [
                    {"lastProbeTime": None, "lastTransitionTime": started, "status": "True", "type": kind}
                    for kind in POD_CONDITIONS
                ],
                "containerStatuses": [_container_status(name, c, started) for c in spec["containers"]],
                "hostIP": str(NODE_NETWORK + row),
                "phase": "Running",
                "podIP": str(POD_NETWORK + 256 * row + self.requested[row]["pods"]),
                "qosClass": "Burstable",
                "startTime": began,
            },
        )
        pod["metadata"]["creationTimestamp"] = began
        self.pods[owner["metadata"]["namespace"]].append(pod)
        return pod

    def _provision(self, template: Object, pod: Object, row: int) -> Object:
        """Create a bound PVC from *template* for *pod*, and its PV. Return the volume entry for the pod's spec."""
        name, node = f"{template['metadata']['name']}-{pod['metadata']['name']}", self.nodes[row]["metadata"]
        spec, size = template["spec"], template["spec"]["resources"]["requests"]
        bound = {"pv.kubernetes.io/bind-completed": "yes", "volume.kubernetes.io/selected-node": node["name"]}
        metadata = {"annotations": bound, "name": name, "namespace": pod["metadata"]["namespace"]}
        phase = {"phase": "Bound"}
        status = {"accessModes": spec["accessModes"], "capacity": size, **phase}
        claim = self._create("v1", "PersistentVolumeClaim", metadata, status=status)
        claim["spec"] = {**spec, "volumeName": f"pvc-{metadata['uid']}"}
        zone = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": [node["labels"][ZONE]]}]}
        volume = {
            **{field: spec[field] for field in ("accessModes", "storageClassName", "volumeMode")},
            "capacity": size,
            "claimRef": _reference(claim),
            "csi": {"driver": "ebs.csi.aws.com", "volumeHandle": f"vol-{_digest(metadata['uid'])[:17]}"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [zone]}},
            "persistentVolumeReclaimPolicy": "Delete",
        }
        self._create("v1", "PersistentVolume", {"name": claim["spec"]["volumeName"]}, spec=volume, status=phase)
        return {"name": template["metadata"]["name"], "persistentVolumeClaim": {"claimName": name}}

    def _selected(self, obj: Object, labels: Object) -> list[Object]:
        """List the pods in the namespace of *obj* that have all *labels*."""
        pods = self.pods[obj["metadata"]["namespace"]]
        return [pod for pod in pods if labels.items() <= pod["metadata"]["labels"].items()]

    def _run_service(self, service: Object) -> None:
        name, spec = service["metadata"]["name"], service["spec"]
        spec["clusterIP"] = str(SERVICE_NETWORK + len(self.objects["Service"]))
        service["status"] = {"loadBalancer": {}}
        endpoints = [
            {
                "addresses": [pod["status"]["podIP"]],
                "conditions": {"ready": True, "serving": True, "terminating": False},
                "nodeName": pod["spec"]["nodeName"],
                "targetRef": _reference(pod),
            }
            for pod in self._selected(service, spec["selector"])
        ]
        self._create(
            "discovery.k8s.io/v1",
            "EndpointSlice",
            {
                **_owned_by(service, f"{name}-{pod_name_suffix(name, 0)}"),
                "labels": {"kubernetes.io/service-name": name},
            },
            addressType="IPv4",
            endpoints=endpoints,
            ports=[{"name": "", "port": port["targetPort"], "protocol": port["protocol"]} for port in spec["ports"]],
        )

    def _set_pdb_status(self, pdb: Object) -> None:
        pods, allowed = len(self._selected(pdb, pdb["spec"]["selector"]["matchLabels"])), 1
        counts = {"currentHealthy": pods, "desiredHealthy": pods - allowed, "expectedPods": pods}
        pdb["status"] = {**counts, "disruptionsAllowed": allowed, "observedGeneration": 1}

    def _set_quota_status(self, quota: Object) -> None:
        pods = self.pods[quota["metadata"]["namespace"]]
        used = {"pods": str(len(pods)), "requests.cpu": f"{sum(_requests(pod)['cpu'] for pod in pods)}m"}
        quota["status"] = {"hard": quota["spec"]["hard"], "used": used}


def _admitted(workload: Object, labels: Object) -> Object:
    """Return a pod of *workload* with the API server's defaults and the additional *labels*."""
    template = workload["spec"]["template"]
    metadata = {"labels": template["metadata"]["labels"] | labels, "namespace": workload["metadata"]["namespace"]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template["spec"]}
    return default_and_mutate(pod, AdmissionContext())


def _requests(pod: Object) -> Counter[str]:
    requests = [container["resources"]["requests"] for container in pod["spec"]["containers"]]
    return Counter(
        cpu=sum(cpu_milli(r["cpu"]) for r in requests), memory=sum(parse_whole_quantity(r["memory"]) for r in requests)
    )


def _container_status(pod_name: str, container: Object, started: str) -> Object:
    return {
        "containerID": f"containerd://{_digest(pod_name, container['name'])}",
        "image": container["image"],
        "imageID": f"{container['image'].rpartition(':')[0]}@sha256:{_digest(container['image'])}",
        "lastState": {},
        "name": container["name"],
        "ready": True,
        "restartCount": 0,
        "started": True,
        "state": {"running": {"startedAt": started}},
    }


def _all_ready(replicas: int) -> Object:
    return {"availableReplicas": replicas, "observedGeneration": 1, "readyReplicas": replicas, "replicas": replicas}


def _owned_by(owner: Object, name: str) -> Object:
    """Return the metadata for an object called *name* whose controller is *owner*."""
    metadata = owner["metadata"]
    reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": metadata["name"]}
    reference |= {"blockOwnerDeletion": True, "controller": True, "uid": metadata["uid"]}
    return {"name": name, "namespace": metadata["namespace"], "ownerReferences": [reference]}


def _reference(obj: Object) -> Object:
    return {"kind": obj["kind"], **{field: obj["metadata"][field] for field in ("name", "namespace", "uid")}}


def _hash(workload: Object) -> str:
    return pod_name_suffix(workload["metadata"]["name"], -1) + pod_name_suffix(workload["metadata"]["name"], -2)


def _digest(*texts: str) -> str:
    return hashlib.sha256("/".join(texts).encode()).hexdigest()


if __name__ == "__main__":
    write_snapshot(*map(Path, sys.argv[1:]))
