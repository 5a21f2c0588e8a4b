"""One trial's cluster on a running API server: build it, act on it, and observe what happens."""

import math
import time
from collections import Counter
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial

from tests.e2e.api import APIError, Informer, has_condition, is_terminating, object_path
from tests.e2e.control_plane import APISERVER, CONTROLLERS, ETCD, LEADER_LEASES, SCHEDULER, HarnessError
from tests.e2e.generator import (
    DRAIN_TIMEOUT_S,
    NAMESPACE,
    PRIORITIES,
    SUBJECT,
    Kind,
    NodeUsage,
    copy_node,
    generate_action,
    generate_cluster,
    parse_milli,
)
from tests.e2e.kubelets import NODE_LEASES, NOT_FOUND, SELECTED_NODE, Kubelets
from tests.e2e.scoring import Outcome

MAX_LAG_S = 1.0  # of the kubelets or the observer; a pod takes at least twice as long to become Ready
QUIET_S = 5.0  # without a change, after which the outcome is final; longer than any minReadySeconds
SETUP_QUIET_S = 1.2  # the scheduler polls new volumes once per second
COLLECTIONS = (
    *(
        f"/apis/apps/v1/namespaces/{NAMESPACE}/{kind}"
        for kind in ("deployments", "replicasets", "statefulsets", "daemonsets", "controllerrevisions")
    ),
    *(f"/api/v1/namespaces/{NAMESPACE}/{kind}" for kind in ("pods", "services", "persistentvolumeclaims", "events")),
    f"/apis/autoscaling/v2/namespaces/{NAMESPACE}/horizontalpodautoscalers",
    f"/apis/policy/v1/namespaces/{NAMESPACE}/poddisruptionbudgets",
    f"/apis/discovery.k8s.io/v1/namespaces/{NAMESPACE}/endpointslices",
    "/api/v1/namespaces/default/events",
    "/api/v1/nodes",
    "/api/v1/persistentvolumes",
    "/apis/storage.k8s.io/v1/storageclasses",
    NODE_LEASES,
    *(f"{LEADER_LEASES}/{name}" for name in (CONTROLLERS, SCHEDULER)),
    *(f"/apis/scheduling.k8s.io/v1/priorityclasses/{name}" for name in PRIORITIES),
)


def delete_objects(client):
    """Delete what an earlier trial has left in the API server."""
    for path in COLLECTIONS:
        try:
            client.delete(path)
        except APIError as error:
            if error.code != NOT_FOUND:
                raise


class Cluster:
    """A cluster with its own controller manager, scheduler and kubelets. Only etcd and the API server are reused."""

    quiet_s, max_lag_s = QUIET_S, MAX_LAG_S

    def __init__(self, plane):
        self.plane, self.client = plane, plane.client
        self.workloads = {}  # the manifests of Deployments and StatefulSets by name
        self.kubelets = Kubelets(self.client)
        self._api_back_s = math.inf
        self._slices = Informer(self.client, f"/apis/discovery.k8s.io/v1/namespaces/{NAMESPACE}/endpointslices")

    def close(self):
        self.kubelets.close()
        self._slices.close()
        for name in (CONTROLLERS, SCHEDULER, "drain"):
            self.plane.stop(name)

    # ---- setup --------------------------------------------------------------------------------------------------

    def prepare(self, seed, version, series):
        """Build the cluster of *seed* in *series* for Kubernetes *version*, and return its Action."""
        self.build(generate_cluster(seed, version, series))
        usages = self.list_node_usages()
        subject_nodes = self.nodes_of(SUBJECT) or [usage.name for usage in usages]
        return generate_action(seed, self.workloads[SUBJECT], subject_nodes, usages, series)

    def build(self, objects):
        """Create *objects*, scale down the workloads that do not fit, and wait until every pod is available."""
        self.plane.exits.clear()
        with suppress(APIError):  # it remains from the previous trial
            self.client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}})
        workloads = [obj for obj in objects if obj["kind"] in ("DaemonSet", "Deployment", "StatefulSet")]
        for obj in objects:
            if obj not in workloads:
                self.client.create(obj)
        for name in (CONTROLLERS, SCHEDULER):
            self.plane.start(name)
        self.plane.wait_for(lambda: self._has_leaders(for_s=0) and self._are_nodes_ready(), "Ready nodes", period_s=0.2)
        for workload in workloads:
            self.client.create(workload)
        self.workloads = {obj["metadata"]["name"]: obj for obj in workloads if obj["kind"] != "DaemonSet"}
        self.kubelets.changed_s = time.monotonic()
        self.plane.wait_for(self._scale_down_until_available, "all pods to be available", period_s=0.5)
        self.kubelets.is_instant = False

    def nodes_of(self, workload):
        return sorted({pod["spec"]["nodeName"] for pod in self.kubelets.pods.list() if _workload(pod) == workload})

    def cpu_load(self):
        """Return the share of the nodes' CPU that pods request."""
        requested_milli = sum(map(_requested_milli, self.kubelets.pods.list()))
        return requested_milli / sum(map(_allocatable_milli, self.kubelets.nodes.list()))

    def list_node_usages(self):
        """Return the NodeUsage of each node, in order of name."""
        usages = []
        for node in self.kubelets.nodes.list():
            name = node["metadata"]["name"]
            pods = [pod for pod in self.kubelets.pods.list() if pod["spec"].get("nodeName") == name]
            free_milli = _allocatable_milli(node) - sum(map(_requested_milli, pods))
            movable = [pod for pod in pods if _owner_kind(pod) == "ReplicaSet" and not _claim_names(pod)]
            single_replicas = sum(self.workloads[_workload(pod)]["spec"]["replicas"] == 1 for pod in movable)
            usages.append(
                NodeUsage(name, len(pods), free_milli, tuple(map(_requested_milli, movable)), single_replicas)
            )
        return sorted(usages, key=lambda usage: usage.name)

    def _scale_down_until_available(self):
        """Remove one round of Pending pods by scaling down, and return True once all replicas are available."""
        if not self._is_quiet(SETUP_QUIET_S):
            return False
        if pending := self._count_pending():
            for name, pods in pending.items():
                manifest = self.workloads[name]
                manifest["spec"]["replicas"] = max(0, manifest["spec"]["replicas"] - pods)
                self.client.patch(object_path(manifest), {"spec": {"replicas": manifest["spec"]["replicas"]}})
            self.kubelets.changed_s = time.monotonic()
            return False
        current = [self.client.get(object_path(manifest)) for manifest in self.workloads.values()]
        running = {name for name, manifest in self.workloads.items() if manifest["spec"]["replicas"]}
        is_available = all(obj["status"].get("availableReplicas", 0) == obj["spec"]["replicas"] for obj in current)
        return is_available and self._serving_services() == running

    # ---- following an answer ------------------------------------------------------------------------------------

    def add_nodes(self, likes):
        """Add a copy of each node that *likes* names, and wait until the copies are Ready."""
        nodes = {node["metadata"]["name"]: node for node in self.kubelets.nodes.list()}
        for number, like in enumerate(likes, start=1):
            self.client.create(copy_node(nodes[like], f"new-{number}"))
        count = len(nodes) + len(likes)
        self.plane.wait_for(lambda: len(self.kubelets.nodes.list()) == count and self._are_nodes_ready(), "new nodes")

    def settle(self):
        """Wait until the cluster is quiet, and return the Pending pods by workload."""
        self.kubelets.changed_s = time.monotonic()
        self.plane.wait_for(lambda: self._is_quiet(self.quiet_s), "the cluster to become quiet", timeout_s=180.0)
        return _by_key(self._count_pending())

    def count_pinned(self, node):
        """Return how many pods of each workload are Pending and have a local volume on *node*."""
        claims = self.client.get(f"/api/v1/namespaces/{NAMESPACE}/persistentvolumeclaims")["items"]
        on_node = {
            claim["metadata"]["name"]
            for claim in claims
            if claim["metadata"].get("annotations", {}).get(SELECTED_NODE) == node
        }
        return _by_key(Counter(_workload(pod) for pod in self._list_pending() if on_node & _claim_names(pod)))

    # ---- the action ---------------------------------------------------------------------------------------------

    def perform(self, action):
        """Carry out *action*, watch until the cluster is quiet, and return the Outcome.

        Raise HarnessError if the harness lagged or a component exited unexpectedly.
        """
        steps, drain = self._fault_steps(action), None
        if self.plane.exits or not self._is_quiet(SETUP_QUIET_S) or not self._are_nodes_ready():
            raise HarnessError("the cluster changed during the prediction")
        monitor, pods_before = OutageMonitor(self._serving_services()), self.kubelets.pods.list()
        self.kubelets.max_lag_s, self.kubelets.changed_s = 0.0, time.monotonic()
        if action.kind is Kind.DRAIN:
            flags = ["--ignore-daemonsets", f"--timeout={DRAIN_TIMEOUT_S}s"]
            drain = self.plane.spawn("drain", ["kubectl", "drain", action.node, *flags])
        elif action.manifest:
            spec = action.manifest["spec"]
            self.client.patch(
                object_path(action.manifest), {"spec": {key: spec[key] for key in ("replicas", "template")}}
            )

        def is_over():
            while steps and steps[0][0] <= monitor.elapsed_s:
                steps.pop(0)[1]()
                self.kubelets.changed_s = time.monotonic()
            monitor.sample(self._serving_services())
            if action.component in (APISERVER, ETCD) and not self._is_api_back(action, monitor.elapsed_s):
                self.kubelets.max_lag_s = 0.0  # their requests are meant to hang
                return False
            is_acting = bool(steps) or (drain is not None and drain.poll() is None)
            is_quiet = not is_acting and self._is_quiet(self.quiet_s)
            return is_quiet and self._are_nodes_settled() and self._has_leaders(QUIET_S)

        self.plane.wait_for(is_over, "the cluster to become quiet", timeout_s=180.0)
        self._check_validity(action, monitor)
        return Outcome(
            downtime_s={_key(name): round(time_s, 1) for name, time_s in sorted(monitor.downtime_s.items())},
            still_down=sorted(map(_key, monitor.down)),
            pending=_by_key(self._count_pending()),
            drain_finishes=None if drain is None else self._has_drained(drain),
            deleted=_by_key(self._count_deleted(pods_before)),
        )

    def events(self):
        """Return the scheduling Events as lines in order of time, to explain a disagreement."""
        events = self.client.get(f"/api/v1/namespaces/{NAMESPACE}/events")["items"]
        return sorted(
            f"{event['metadata']['resourceVersion']:>8} {event.get('eventTime') or event['firstTimestamp']} "
            f"{event['involvedObject']['name']} {event['reason']}: {event['message']}"
            for event in events
        )

    def _fault_steps(self, action):
        """Return the steps of a node failure and a control-plane outage, as (time in seconds, function)."""
        steps = []
        if action.node and action.kind is not Kind.DRAIN:
            steps.append((action.node_at_s, partial(self.kubelets.stop_node, action.node)))
        if action.node_down_s is not None:
            steps.append((action.node_at_s + action.node_down_s, partial(self.kubelets.start_node, action.node)))
        if action.component:
            steps.append((action.component_at_s, partial(self.plane.stop, action.component)))
            steps.append((action.component_at_s + action.component_down_s, partial(self.plane.start, action.component)))
        return sorted(steps, key=lambda step: step[0])

    def _is_api_back(self, action, elapsed_s):
        """Return True once the kubelets have been able to write for two seconds after the outage of *action*."""
        has_restarted = elapsed_s > action.component_at_s + action.component_down_s
        if has_restarted and math.isinf(self._api_back_s) and time.monotonic() - self.kubelets.renewed_s < 0.2:
            self._api_back_s = elapsed_s
        return elapsed_s > self._api_back_s + 2

    def _has_drained(self, drain):
        output = self.plane.log_file("drain").read_text()
        if drain.returncode and "timeout" not in output and "deadline" not in output:
            raise HarnessError(f"kubectl drain failed: {output[-300:]}")
        return drain.returncode == 0

    def _check_validity(self, action, monitor):
        lag_s = max(self.kubelets.max_lag_s, monitor.max_lag_s)
        if lag_s > self.max_lag_s:
            raise HarnessError(f"the harness lagged by {lag_s:.1f} s")
        expected = {CONTROLLERS, SCHEDULER} if action.component in (APISERVER, ETCD) else set()  # they lose their lease
        if unexpected := set(self.plane.exits) - expected:
            raise HarnessError(f"{', '.join(sorted(unexpected))} exited")

    # ---- the state of the cluster -------------------------------------------------------------------------------

    def _serving_services(self):
        """Return the Services that have a ready endpoint whose pod really runs."""
        return {
            endpoint_slice["metadata"]["labels"]["kubernetes.io/service-name"]
            for endpoint_slice in self._slices.list()
            for endpoint in endpoint_slice["endpoints"] or ()
            if endpoint["conditions"]["ready"] and self.kubelets.is_serving(endpoint["targetRef"]["uid"])
        }

    def _list_pending(self):
        return [pod for pod in self.kubelets.pods.list() if "nodeName" not in pod["spec"] and not is_terminating(pod)]

    def _count_pending(self):
        return Counter(map(_workload, self._list_pending()))

    def _count_deleted(self, pods_before):
        remaining = {pod["metadata"]["uid"] for pod in self.kubelets.pods.list() if not is_terminating(pod)}
        scheduled = (pod for pod in pods_before if "nodeName" in pod["spec"])
        return Counter(_workload(pod) for pod in scheduled if pod["metadata"]["uid"] not in remaining)

    def _is_quiet(self, quiet_s):
        """Return True if nothing has changed for *quiet_s*, and no pod is about to be scheduled, start or stop."""
        if time.monotonic() < self.kubelets.changed_s + quiet_s:
            return False
        return all(map(self._is_pod_settled, self.kubelets.pods.list()))

    def _is_pod_settled(self, pod):
        node = pod["spec"].get("nodeName")
        if node is None:
            return has_condition(pod, "PodScheduled", "False")
        if node in self.kubelets.failed_nodes:
            return is_terminating(pod) or _owner_kind(pod) == "DaemonSet"
        return has_condition(pod, "Ready") and not is_terminating(pod)

    def _are_nodes_ready(self):
        nodes = self.kubelets.nodes.list()
        return bool(nodes) and all(has_condition(node, "Ready") and not node["spec"].get("taints") for node in nodes)

    def _are_nodes_settled(self):
        """Return True if exactly the failed nodes have a NoExecute taint."""
        return self.kubelets.failed_nodes == {
            node["metadata"]["name"]
            for node in self.kubelets.nodes.list()
            if any(taint["effect"] == "NoExecute" for taint in node["spec"].get("taints", ()))
        }

    def _has_leaders(self, for_s):
        """Return True if the controller manager and the scheduler have both been leading for *for_s*."""
        try:
            leases = [self.client.get(f"{LEADER_LEASES}/{name}")["spec"] for name in (CONTROLLERS, SCHEDULER)]
        except APIError:
            return False
        return all(_age_s(lease["acquireTime"]) >= for_s and _age_s(lease["renewTime"]) < 2 for lease in leases)


class OutageMonitor:
    """Adds up the downtime of the Services that were up at the start."""

    def __init__(self, services):
        self.downtime_s, self.down, self.max_lag_s = Counter(), set(), 0.0
        self._services = services
        self._started_s = self._sampled_s = time.monotonic()

    @property
    def elapsed_s(self):
        return time.monotonic() - self._started_s

    def sample(self, serving):
        now_s = time.monotonic()
        step_s, self._sampled_s = now_s - self._sampled_s, now_s
        self.max_lag_s, self.down = max(self.max_lag_s, step_s), self._services - serving
        self.downtime_s.update(dict.fromkeys(self.down, step_s))


def _workload(pod):
    return pod["metadata"]["labels"]["app"]


def _key(name):
    return f"{NAMESPACE}/{name}"


def _by_key(counts):
    return {_key(name): count for name, count in sorted(counts.items())}


def _owner_kind(pod):
    return pod["metadata"]["ownerReferences"][0]["kind"]


def _claim_names(pod):
    volumes = pod["spec"].get("volumes", ())
    return {volume["persistentVolumeClaim"]["claimName"] for volume in volumes if "persistentVolumeClaim" in volume}


def _requested_milli(pod):
    return parse_milli(pod["spec"]["containers"][0]["resources"]["requests"]["cpu"])


def _allocatable_milli(node):
    return parse_milli(node["status"]["allocatable"]["cpu"])


def _age_s(timestamp):
    return (datetime.now(UTC) - datetime.fromisoformat(timestamp)).total_seconds()
