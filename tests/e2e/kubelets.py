"""Simulated kubelets and a provisioner of local volumes. No container runs, and nodes have no addresses.

A pod's containers start ``START_S`` after it is bound, pass their readiness probe after its initial delay, and exit
``STOP_S`` after the pod is deleted.
"""

import itertools
import math
import threading
import time
from dataclasses import dataclass

from tests.e2e.api import APIError, Informer, has_condition, is_terminating, timestamp

START_S, STOP_S, LEASE_RENEW_S = 1, 1, 2
TICK_S, REQUEST_TIMEOUT_S = 0.05, 2.0
NODE_LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
HOSTNAME, SELECTED_NODE = "kubernetes.io/hostname", "volume.kubernetes.io/selected-node"
NOT_FOUND, CONFLICT, INVALID = 404, 409, 422


@dataclass
class Containers:
    """When the containers of one pod start, become ready and exit, on the monotonic clock."""

    node: str
    start_s: float
    ready_s: float
    exit_s: float = math.inf


class Kubelets:
    """The kubelets of all nodes.

    While ``is_instant`` is set, pods start and stop without delay. ``max_lag_s`` is the longest time that due work
    has waited, and ``changed_s`` the time of the last change to a pod or node.
    """

    def __init__(self, client):
        self.is_instant, self.max_lag_s, self.changed_s = True, 0.0, time.monotonic()
        self.failed_nodes = frozenset()
        self._client = client.with_timeout(REQUEST_TIMEOUT_S)
        self._containers, self._renewed_s, self._handled = {}, {}, set()
        self._addresses = itertools.count(1)
        self.pods = Informer(client, "/api/v1/pods", self._on_change)
        self.nodes = Informer(client, "/api/v1/nodes", self._on_change)
        self._claims = Informer(client, "/api/v1/persistentvolumeclaims")
        self._closed = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def close(self):
        self._closed.set()
        self._thread.join()
        for informer in (self.pods, self.nodes, self._claims):
            informer.close()

    def stop_node(self, node):
        """Power off *node*: its containers die, and its kubelet falls silent."""
        self.failed_nodes |= {node}

    def start_node(self, node):
        """Power on *node*. Its kubelet starts the containers of the pods that are still bound to it."""
        for uid, containers in list(self._containers.items()):
            if containers.node == node:
                del self._containers[uid]
        self.failed_nodes -= {node}

    def is_serving(self, pod_uid):
        """Return True if the pod really answers requests, whatever the API server believes."""
        containers = self._containers.get(pod_uid)
        if containers is None or containers.node in self.failed_nodes:
            return False
        return containers.start_s <= time.monotonic() < containers.exit_s

    @property
    def renewed_s(self):
        """When a node's Lease was last renewed."""
        return max(self._renewed_s.values())

    def _on_change(self, obj):
        self.changed_s = time.monotonic()

    def _run(self):
        previous_s = time.monotonic()
        while not self._closed.wait(TICK_S):
            now_s = time.monotonic()
            self.max_lag_s, previous_s = max(self.max_lag_s, now_s - previous_s), now_s
            for sync, informer in (
                (self._sync_node, self.nodes),
                (self._sync_pod, self.pods),
                (self._provision, self._claims),
            ):
                if not all(self._try(sync, obj) for obj in informer.list()):
                    self._closed.wait(0.25)
                    break

    def _try(self, sync, obj):
        """Call *sync* on *obj*, and return False if the API server is unavailable."""
        try:
            sync(obj)
        except APIError as error:
            return error.code in (NOT_FOUND, CONFLICT, INVALID)  # the object was deleted or replaced meanwhile
        return True

    def _sync_node(self, node):
        name, now_s = node["metadata"]["name"], time.monotonic()
        if name in self.failed_nodes or now_s < self._renewed_s.get(name, -math.inf) + LEASE_RENEW_S:
            return
        spec = {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": timestamp("microseconds")}
        if name in self._renewed_s:
            self._client.patch(f"{NODE_LEASES}/{name}", {"spec": spec})
        else:
            metadata = {"name": name, "namespace": "kube-node-lease"}
            self._client.create(
                {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec}
            )
        self._renewed_s[name] = time.monotonic()
        if not has_condition(node, "Ready"):
            healthy = _conditions(Ready=True, MemoryPressure=False, DiskPressure=False, PIDPressure=False)
            conditions = [condition | {"lastHeartbeatTime": timestamp()} for condition in healthy]
            self._client.patch(f"/api/v1/nodes/{name}/status", {"status": {"conditions": conditions}})

    def _sync_pod(self, pod):
        metadata, node, now_s = pod["metadata"], pod["spec"].get("nodeName"), time.monotonic()
        if not node or node in self.failed_nodes or metadata["resourceVersion"] in self._handled:
            return
        containers = self._containers.get(metadata["uid"]) or self._start_containers(pod, now_s)
        path = f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}"
        if is_terminating(pod):
            containers.exit_s = min(containers.exit_s, now_s if self.is_instant else now_s + STOP_S)
            if now_s < containers.exit_s:
                return
            self._client.delete(path, preconditions={"uid": metadata["uid"]})
        else:
            is_ready = now_s >= containers.ready_s
            has_started = pod["status"]["phase"] == "Pending" and now_s >= containers.start_s
            if not has_started and is_ready == has_condition(pod, "Ready"):
                return
            status = self._running_status(pod, is_ready)
            self._client.patch(f"{path}/status", {"metadata": {"uid": metadata["uid"]}, "status": status})
        self._handled.add(metadata["resourceVersion"])

    def _start_containers(self, pod, now_s):
        probe = pod["spec"]["containers"][0].get("readinessProbe", {})
        start_s = now_s if self.is_instant else now_s + START_S
        ready_s = now_s if self.is_instant else start_s + probe.get("initialDelaySeconds", 0)
        containers = self._containers[pod["metadata"]["uid"]] = Containers(pod["spec"]["nodeName"], start_s, ready_s)
        return containers

    def _running_status(self, pod, is_ready):
        status = {"phase": "Running", "conditions": _conditions(ContainersReady=is_ready, Ready=is_ready)}
        if pod["status"]["phase"] == "Pending":
            address = "10.244.{}.{}".format(*divmod(next(self._addresses), 256))
            status |= {"startTime": timestamp(), "podIP": address, "podIPs": [{"ip": address}]}
            status["conditions"] += _conditions(PodReadyToStartContainers=True, Initialized=True)
        running = {"running": {"startedAt": pod["status"].get("startTime", timestamp())}}
        common = {"imageID": "", "restartCount": 0, "started": True, "ready": is_ready, "state": running}
        status["containerStatuses"] = [
            {"name": container["name"], "image": container["image"], **common}
            for container in pod["spec"]["containers"]
        ]
        return status

    def _provision(self, claim):
        """Create a PV on the node that the scheduler has selected for *claim*."""
        metadata, spec = claim["metadata"], claim["spec"]
        node = metadata.get("annotations", {}).get(SELECTED_NODE)
        if not node or node in self.failed_nodes or metadata["uid"] in self._handled:
            return
        self._client.create(local_volume(metadata, spec, node))
        self._handled.add(metadata["uid"])


def local_volume(claim_metadata, claim_spec, node):
    """Build a PV on *node* that is reserved for a PVC."""
    name = f"pvc-{claim_metadata['uid']}"
    on_node = {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node]}]}
    spec = {
        "local": {"path": f"/data/{name}"},
        "capacity": claim_spec["resources"]["requests"],
        "accessModes": claim_spec["accessModes"],
        "storageClassName": claim_spec["storageClassName"],
        "claimRef": {field: claim_metadata[field] for field in ("name", "namespace", "uid")},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [on_node]}},
    }
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec}


def _conditions(**statuses):
    # None removes the reason and message that the node controller may have set.
    unexplained = {"lastTransitionTime": timestamp(), "reason": None, "message": None}
    return [{"type": name, "status": str(status), **unexplained} for name, status in statuses.items()]
