"""Write a state as the objects of a snapshot."""

import math
from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from gxsim.analysis.failures.after.objects import (
    Object,
    SnapshotClock,
    StoredObjects,
    build_condition,
    encode_node_selector,
    key_of,
    merge,
)
from gxsim.analysis.fit.outcomes import pending_reason
from gxsim.analysis.inputs.input_summary import find_rejections
from gxsim.kube.controllers.common.names import CONTROLLER_LABELS, revision_name
from gxsim.kube.controllers.volume.attach_detach import AttachedVolumes
from gxsim.kube.controllers.workloads.job_counts import replaces_only_failed
from gxsim.kube.controllers.workloads.stateful_set import revision_label
from gxsim.kube.kubelet.pod_timing import ObservedStartup, ObservedStartups, is_start_observed
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import (
    NO_OWNER,
    PENDING,
    PHASE_PENDING,
    PHASE_RUNNING,
    PHASES,
    READY,
    UNKNOWN,
    ClusterState,
    Owner,
    pod_top_owner,
    pod_top_owners,
)
from gxsim.kube.state.columns import CONDITIONS
from gxsim.kube.state.control_plane import Attachments
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.kube.state.roles import pod_labels, with_current_roles
from gxsim.kube.state.workloads import Jobs, JobStatus
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document, find_headers
from gxsim.loader.node_pools.membership import name_pools
from gxsim.loader.nodes.node_shape import build_node_manifest
from gxsim.loader.operators.documents import is_operator_profile
from gxsim.loader.usage.metrics import is_metrics
from gxsim.model.k8s.cluster import SCALABLE_KINDS, Claim, CSINode, Volume
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.node import CAPACITY_RESTORED, SAVED_POOL, ZONE_OUTAGE, Taint, zone_of
from gxsim.model.k8s.pod import BACK_OFF, HASH_LABEL, PodTemplate
from gxsim.model.k8s.scheduler_profile import SchedulerProfile
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from gxsim.util.nested_fields import field_at, list_at, text_at

FILE = "<after>"  # stands for the file of the exported objects
UNREACHABLE = "node.kubernetes.io/unreachable"
LEASE_NAMESPACE = "kube-node-lease"
PVC, PV = "PersistentVolumeClaim", "PersistentVolume"
API_VERSIONS = {"Job": "batch/v1", "CronJob": "batch/v1", "ReplicationController": "v1"}  # the others are in apps/v1


def export_state(
    case: Case, state: ClusterState, now_s: float = 0.0, failed_zones: frozenset[str] = frozenset()
) -> tuple[Document, ...]:
    """Return the documents of *case* as they are in *state* at the simulated time *now_s*. All objects are live."""
    clock, state = SnapshotClock(case, now_s), state.copy()  # Asking the scheduler why a pod is Pending fills caches.
    objects = StoredObjects(case, clock)
    export_nodes(state, objects, clock, failed_zones)
    export_volumes(state, objects, clock)
    WorkloadExporter(state, objects, clock).export()
    PodExporter(state, objects, clock, case.profile).export()
    _export_leaders(state, objects)
    header = next(iter(find_headers(case.objects).values()), None)
    if header is None and case.cluster.taken_unix_s is None:
        header = SnapshotHeader(kinds=_KINDS_OF_MANIFESTS)
    if header is not None:
        header = replace(header, kinds=tuple(dict.fromkeys((*header.kinds, *sorted(case.cluster.exported_kinds)))))
    others = (document for document in case.objects if is_metrics(document) or is_operator_profile(document))
    return *(Document(obj, FILE, line=line, origin=header) for line, obj in enumerate(objects, 2)), *others


# Manifests describe all objects of these kinds, so a snapshot of them does not lack a kind that has none.
_KINDS_OF_MANIFESTS = tuple(
    """
    Node Pod Deployment ReplicaSet StatefulSet DaemonSet Job CronJob Service PersistentVolumeClaim PersistentVolume
    PodDisruptionBudget HorizontalPodAutoscaler ResourceQuota LimitRange NetworkPolicy
    """.split()
)


def _export_leaders(state: ClusterState, objects: StoredObjects) -> None:
    """Point the endpoints that a store writes itself at the pod that has become its leader."""
    leaders = {}
    for old, new in zip(state.cluster.services, with_current_roles(state, state.cluster).services, strict=True):
        if new.endpoints and new.endpoints != old.endpoints:
            leaders[new.namespace, new.name] = split_key(new.endpoints[0])[1]
    for obj in (*objects.of_kind("Endpoints"), *objects.of_kind("EndpointSlice")) if leaders else ():
        kind, namespace, name = key_of(obj)
        service = text_at(obj, "metadata", "labels", "kubernetes.io/service-name") or name
        if not (leader := leaders.get((namespace, service))):
            continue
        address = text_at(objects.get("Pod", namespace, leader), "status", "podIP")
        target = {"targetRef": {"kind": "Pod", "namespace": namespace, "name": leader}}
        if kind == "Endpoints":
            subsets = [subset | {"addresses": [{"ip": address, **target}]} for subset in list_at(obj, "subsets")]
            objects.put(obj | {"subsets": subsets})
        else:
            objects.put(obj | {"endpoints": [{"addresses": [address], **target}]})


def export_nodes(
    state: ClusterState, objects: StoredObjects, clock: SnapshotClock, failed_zones: frozenset[str]
) -> None:
    """Update the Nodes, CSINodes and node Leases among *objects*. A failed node stays unless its cloud deleted it."""
    rows = np.flatnonzero(state.node_exists).tolist()
    names = {state.nodes[row].name for row in rows}
    for _, _, name in map(key_of, objects.of_kind("Node")):
        if name not in names:
            objects.delete("Node", "", name)
            objects.delete("CSINode", "", name)
            objects.delete("Lease", LEASE_NAMESPACE, name)
    pools = name_pools(state.nodes, state.cluster)
    renamed_pools = _find_renamed_pools(state, rows, pools)
    for row in rows:
        zone, annotations = zone_of(state.nodes[row]), dict(state.nodes[row].annotations)
        if state.nodes[row].ready:  # A copy of a replaced node has inherited its annotation.
            annotations.pop(CAPACITY_RESTORED, None)
        if pool := renamed_pools.get(row):
            annotations[SAVED_POOL] = pool
        if is_down(state, row):
            objects.delete("Lease", LEASE_NAMESPACE, state.nodes[row].name)
            if zone in failed_zones or state.records.read(PoolActivity).is_zone_down(zone):
                annotations[ZONE_OUTAGE] = "true"
            if _has_successor(state, row, pools):
                annotations[CAPACITY_RESTORED] = "true"
        objects.put(_export_node(state, row, objects, clock, annotations))
    for csi_node in state.cluster.csi_nodes:
        if csi_node.name in names and objects.get("CSINode", "", csi_node.name) is None:
            objects.put(clock.stamp(_build_csi_node(csi_node)))


def is_down(state: ClusterState, node: int) -> bool:
    """Return True if *node* is not Ready, or has failed so recently that the control plane has not noticed."""
    return _find_condition(state, node) != READY


def _find_condition(state: ClusterState, node: int) -> int:
    return UNKNOWN if state.node_down[node] or state.node_kubelet_down[node] else int(state.node_ready[node])


def _has_successor(state: ClusterState, node: int, pools: Sequence[str]) -> bool:
    """Return True if the pool of the failed *node* has given it up, or has added nodes for Pending pods since.

    *pools* names the pool of each node. An autoscaler launches nodes for pods, not in place of a particular node.
    """
    activity = state.records.read(PoolActivity)
    if node in activity.replaced or node in activity.terminated:
        return True
    if not state.nodes[node].ready:  # It was down in the input, so its pods have left long ago.
        return False
    since_s = activity.unready_s.get(node, math.inf)
    added = (launch.node.name for launch in activity.joined if launch.pods and launch.requested_s >= since_s)
    return any(pools[state.node_index[name]] == pools[node] for name in added)


def _find_renamed_pools(state: ClusterState, rows: list[int], current: Sequence[str]) -> dict[int, str]:
    """Return the pool of each node in *rows* whose labels alone would not keep it in its *current* one."""
    reloaded = name_pools([replace(state.nodes[row], source="") for row in rows], state.cluster)
    return {row: current[row] for row, name in zip(rows, reloaded, strict=True) if name != current[row]}


def _export_node(
    state: ClusterState, row: int, objects: StoredObjects, clock: SnapshotClock, annotations: dict[str, str]
) -> Object:
    node, condition = state.nodes[row], _find_condition(state, row)
    obj = objects.get("Node", "", node.name)
    if obj is None:
        obj = merge(clock.stamp(build_node_manifest(node)), "spec", providerID=node.provider_id or None)
        obj = merge(obj, "status", nodeInfo={"kubeletVersion": node.kubelet_version} if node.kubelet_version else None)
    obj = merge(obj, "metadata", labels=dict(node.labels), annotations=annotations or None)

    added_s = {taint: state.tainted_s(row, taint) for taint in state.taints[row]}
    if condition == UNKNOWN and state.node_ready[row] == READY:
        added_s |= {Taint(UNREACHABLE, "", effect): clock.end_s for effect in ("NoSchedule", "NoExecute")}
    taints = []
    for taint, time_s in added_s.items():
        fields = {"key": taint.key, "value": taint.value, "effect": taint.effect}
        fields["timeAdded"] = clock.format(time_s) if taint.effect == "NoExecute" else ""
        taints.append({name: value for name, value in fields.items() if value})
    obj = merge(obj, "spec", taints=taints or None, unschedulable=bool(state.unschedulable[row]) or None)

    conditions = list_at(obj, "status", "conditions")
    if CONDITIONS[condition] == node.condition and conditions:
        return obj
    since_s = max((time_s for taint, time_s in added_s.items() if taint.key == UNREACHABLE), default=np.nan)
    ready = build_condition("Ready", CONDITIONS[condition], clock.format(since_s))
    ready["lastHeartbeatTime"] = clock.format(clock.end_s)  # The newest time in a snapshot counts as its own.
    return merge(obj, "status", conditions=[*(other for other in conditions if other.get("type") != "Ready"), ready])


def _build_csi_node(csi_node: CSINode) -> Object:
    drivers = []
    for name in dict.fromkeys((*csi_node.limits, *csi_node.topology_keys)):
        keys = list(csi_node.topology_keys.get(name, ()))
        driver: Object = {"name": name, "nodeID": csi_node.name, "topologyKeys": keys}
        if name in csi_node.limits:
            driver["allocatable"] = {"count": csi_node.limits[name]}
        drivers.append(driver)
    header = {"apiVersion": "storage.k8s.io/v1", "kind": "CSINode", "metadata": {"name": csi_node.name}}
    return header | {"spec": {"drivers": drivers}}


def export_volumes(state: ClusterState, objects: StoredObjects, clock: SnapshotClock) -> None:
    """Update the PVCs and PVs among *objects*."""
    claims, volumes = state.storage.claims, state.storage.volumes
    for _, namespace, name in map(key_of, objects.of_kind(PVC)):
        if f"{namespace}/{name}" not in claims:
            objects.delete(PVC, namespace, name)
    for _, _, name in map(key_of, objects.of_kind(PV)):
        if name not in volumes:
            objects.delete(PV, "", name)
    for claim in claims.values():
        if not claim.missing:
            objects.put(_export_claim(claim, objects.get(PVC, claim.namespace, claim.name), clock))
    for volume in volumes.values():
        objects.put(_export_volume(volume, objects.get(PV, "", volume.name), clock))


def _export_claim(claim: Claim, obj: Object | None, clock: SnapshotClock) -> Object:
    if obj is None:
        metadata = {**claim.manifest.get("metadata", {}), "namespace": claim.namespace, "name": claim.name}
        obj = clock.stamp({**claim.manifest, "apiVersion": "v1", "kind": PVC, "metadata": metadata})
        resources = {"requests": {"storage": str(claim.size_bytes)}}
        obj = merge(obj, "spec", accessModes=[*claim.access_modes], resources=resources)
    obj = merge(obj, "spec", storageClassName=claim.storage_class, volumeName=claim.volume or None)
    phase = "Bound" if claim.bound else "Pending"
    return merge(obj, "status", phase="Lost" if claim.lost else phase)


def _export_volume(volume: Volume, obj: Object | None, clock: SnapshotClock) -> Object:
    if obj is None:
        obj = merge(
            clock.stamp({"apiVersion": "v1", "kind": PV, "metadata": {"name": volume.name}}),
            "spec",
            storageClassName=volume.storage_class,
            capacity={"storage": str(volume.size_bytes)},
            accessModes=[*volume.access_modes],
            volumeMode=volume.volume_mode,
            persistentVolumeReclaimPolicy=volume.reclaim_policy,
        )
        if volume.csi_driver:
            source = {"driver": volume.csi_driver, "volumeHandle": volume.csi_handle or volume.name}
            obj = merge(obj, "spec", csi=source)
        if volume.node_affinity:
            obj = merge(obj, "spec", nodeAffinity={"required": encode_node_selector(volume.node_affinity)})
    if volume.claim and "claimRef" not in obj.get("spec", {}):
        namespace, name = split_key(volume.claim)
        obj = merge(obj, "spec", claimRef={"kind": PVC, "namespace": namespace, "name": name})
    return merge(obj, "status", phase=volume.phase)


class WorkloadExporter:
    """Updates the workloads and HPAs among *objects*. An owner that is only inferred from its pods gets no object."""

    def __init__(self, state: ClusterState, objects: StoredObjects, clock: SnapshotClock):
        self._state, self._objects, self._clock = state, objects, clock
        self._written = {workload.full_key: workload for workload in objects.cluster.workloads}
        clusters = (state.cluster, *state.cluster.later_manifests.values())
        self._declared = {workload.full_key for cluster in clusters for workload in cluster.workloads}
        self._jobs = state.records.get_or_create(Jobs).statuses
        self._rejections = find_rejections(state)
        self._top_owners = pod_top_owners(state)
        is_up = np.array([*(not is_down(state, node) for node in range(len(state.nodes))), False])
        self._is_ready = state.pod_ready & (state.pod_node != PENDING) & is_up[state.pod_node]

    def export(self) -> None:
        """Update all objects. A parent has an earlier row than its ReplicaSets and Jobs."""
        for row, owner in enumerate(self._state.owners):
            key = owner.kind_in_cluster, owner.namespace, owner.name
            obj = self._objects.get(*key)
            if owner.deleted:
                self._objects.delete(*key)
            elif obj := self._with_template(obj, owner) if obj else self._build(row):
                if owner.kind in SCALABLE_KINDS:
                    obj = merge(obj, "spec", replicas=int(owner.replicas))
                self._objects.put(self._with_status(obj, row))
        for hpa in self._objects.of_kind("HorizontalPodAutoscaler"):
            kind, name = (text_at(hpa, "spec", "scaleTargetRef", field) for field in ("kind", "name"))
            replicas = field_at(self._objects.get(kind, key_of(hpa)[1], name), "spec", "replicas")
            if replicas is not None and field_at(hpa, "status", "currentReplicas") not in (None, replicas):
                self._objects.put(merge(hpa, "status", currentReplicas=replicas, desiredReplicas=replicas))

    def _with_template(self, obj: Object, owner: Owner) -> Object:
        """Return *obj* with the template of *owner*, if a fault or a plan has changed that."""
        written = self._written.get(key_of(obj))
        if written is None or owner.kind == "CronJob" or not owner.template.manifest:
            return obj
        has_same_spec = written.template.manifest.get("spec") == owner.template.manifest.get("spec")
        if has_same_spec and written.template.annotations == owner.template.annotations:
            return obj
        return merge(obj, "spec", template=_encode_template(owner.template))

    def _build(self, row: int) -> Object | None:
        """Build the object of an owner that the input has no document for. Return None if it needs none."""
        owner, workload = self._state.owners[row], self._state.owners[row].workload
        parent = None if owner.parent == NO_OWNER else self._state.owners[owner.parent]
        parent_obj = parent and self._objects.get(*parent.full_key)
        metadata: Object = {"namespace": owner.namespace, "name": owner.name, "labels": dict(workload.labels)}
        template = _encode_template(owner.template)
        if parent and parent_obj and parent.kind == "CronJob":
            if row in self._jobs and self._jobs[row].ended_s is not None:
                return None
            spec = parent_obj["spec"]["jobTemplate"]["spec"]
        elif parent and parent_obj:
            if owner.template.manifest.get("spec") == parent.template.manifest.get("spec"):
                template["spec"] = parent_obj["spec"]["template"]["spec"]  # which makes it the current ReplicaSet
            selector, hashed = parent_obj["spec"].get("selector") or {}, owner.template.labels.get(HASH_LABEL)
            labels = {**(selector.get("matchLabels") or {}), **({HASH_LABEL: hashed} if hashed else {})}
            spec = {"selector": selector | {"matchLabels": labels}, "template": template}
            metadata["labels"] = dict(owner.template.labels)
        elif parent is None and owner.full_key in self._declared and owner.kind != "CronJob":
            spec = _build_spec(owner, template)
        else:
            return None
        if parent_obj:
            metadata["ownerReferences"] = [build_owner_reference(parent_obj)]
        header = {"apiVersion": API_VERSIONS.get(owner.kind, "apps/v1"), "kind": owner.kind, "metadata": metadata}
        return self._clock.stamp(header | {"spec": spec}, owner.created_s)

    def _with_status(self, obj: Object, row: int) -> Object:
        state, owner = self._state, self._state.owners[row]
        pods = state.pod_active & ((state.pod_owner == row) | (self._top_owners == row))
        count, ready = int(pods.sum()), int((pods & self._is_ready).sum())
        if owner.kind == "CronJob":
            return obj
        if owner.kind == "Job":
            return self._with_job_status(obj, self._jobs[row], count) if row in self._jobs else obj
        # Without its pods, the status of a workload is all that is known of it.
        if not count and not (state.pod_owner == row).any() and obj.get("status") and owner.kind != "Deployment":
            return obj
        if owner.kind == "DaemonSet":
            counts = dict.fromkeys(("currentNumberScheduled", "desiredNumberScheduled"), count)
            return merge(obj, "status", **counts, numberReady=ready, updateRevision=revision_name(owner))
        obj = merge(obj, "status", replicas=count, readyReplicas=ready, availableReplicas=ready)
        if owner.kind == "StatefulSet":
            current = revision_label(owner, owner.current_template) if owner.current_template else revision_label(owner)
            existing = int((state.pod_exists & (state.pod_owner == row)).sum())  # with those that are Terminating
            obj = merge(obj, "status", replicas=existing)
            return merge(obj, "status", updateRevision=revision_label(owner), currentRevision=current)
        conditions = [entry for entry in list_at(obj, "status", "conditions") if entry.get("type") != "ReplicaFailure"]
        if (message := self._rejections.get(row)) and count < owner.replicas:
            since = self._clock.format(self._clock.end_s)
            failure = build_condition("ReplicaFailure", True, since, reason="FailedCreate", message=str(message))
            conditions.append(failure)
        return merge(obj, "status", conditions=conditions or None)

    def _with_job_status(self, obj: Object, job: JobStatus, active: int) -> Object:
        if self._written.get(key_of(obj)) and self._written[key_of(obj)].finished:
            return obj
        started = None if job.started_s is None else self._clock.format(job.started_s)
        obj = merge(
            obj,
            "status",
            startTime=field_at(obj, "status", "startTime") or started,
            active=active or None,
            succeeded=job.succeeded or None,
            failed=job.failed or None,
            completedIndexes=",".join(map(str, sorted(job.completed_indexes))) or None,
        )
        if job.ended_s is None:
            return obj
        ended = self._clock.format(job.ended_s)
        condition = build_condition("Complete" if job.complete else "Failed", True, ended)
        return merge(obj, "status", conditions=[condition], completionTime=ended if job.complete else None)


def build_owner_reference(owner: Object) -> Object:
    """Build the entry of ``ownerReferences`` that makes the object *owner* the controller."""
    names = {name: owner["metadata"].get(name, "") for name in ("name", "uid")}
    return {"apiVersion": owner["apiVersion"], "kind": owner["kind"], **names, "controller": True}


def _encode_template(template: PodTemplate) -> Object:
    metadata = {"labels": dict(template.labels), "annotations": dict(template.annotations)}
    spec = {name: value for name, value in template.manifest.get("spec", {}).items() if name != "nodeName"}
    if template.node_name:
        spec["nodeName"] = template.node_name
    return {"metadata": {name: values for name, values in metadata.items() if values}, "spec": spec}


def _build_spec(owner: Owner, template: Object) -> Object:
    """Build the spec of a workload that growth or a fault has added."""
    workload = owner.workload
    if owner.kind == "Job":
        return {"template": template, "completions": workload.completions, "parallelism": workload.parallelism}
    labels = {name: value for name, value in owner.template.labels.items() if name not in CONTROLLER_LABELS}
    spec: Object = {"selector": {"matchLabels": labels}, "template": template}
    if owner.kind == "StatefulSet":
        spec["podManagementPolicy"] = workload.pod_management_policy
        spec["volumeClaimTemplates"] = [dict(claim.manifest) for claim in workload.claim_templates]
    return spec


class PodExporter:
    """Replaces the Pods among *objects*, which must already have their owners.

    No pod on a node that is down is Ready. One that is Terminating there is left out once its replacement needs nothing
    of it, because it would otherwise count twice.
    """

    def __init__(self, state: ClusterState, objects: StoredObjects, clock: SnapshotClock, profile: SchedulerProfile):
        self._state, self._objects, self._clock = state, objects, clock
        self._framework, self._volumes = Framework(state, profile), AttachedVolumes(Attachments())
        self._written = {key_of(obj)[1:]: obj for obj in objects.of_kind("Pod")}
        self._references: dict[int, list[Object]] = {}  # those of the input's pods, by the row of their owner
        for row, pod in enumerate(state.cluster.pods):
            written = self._written.get((pod.template.namespace, pod.name))
            if references := list_at(written, "metadata", "ownerReferences"):
                self._references.setdefault(int(state.pod_owner[row]), references)

    def export(self) -> None:
        """Replace all Pods."""
        for namespace, name in self._written:
            self._objects.delete("Pod", namespace, name)
        for pod in np.flatnonzero(self._state.pod_exists).tolist():
            if not self._is_left_out(pod):
                self._objects.put(self._export_pod(pod))

    def _is_left_out(self, pod: int) -> bool:
        state, node = self._state, int(self._state.pod_node[pod])
        if node != PENDING and not state.node_exists[node]:
            return True
        if state.pod_phase[pod] > PHASE_RUNNING:
            return self._find_written(pod) is None
        if not state.pod_terminating[pod] or state.pod_owner[pod] == NO_OWNER or node == PENDING:
            return False
        owner = state.owners[state.pod_owner[pod]]
        is_replaced = owner.kind == "ReplicaSet" or (owner.kind == "Job" and not replaces_only_failed(owner.workload))
        volumes = self._volumes.attachable_volumes(state, state.template_of(pod))
        holds_volume = any(self._volumes.is_exclusive(state, name) for name in volumes)
        return is_down(state, node) and is_replaced and not holds_volume

    def _find_written(self, pod: int) -> Object | None:
        """Return the object that the input has for *pod*. A replacement with the same name has none."""
        state = self._state
        if pod >= len(state.cluster.pods):
            return None
        given = state.cluster.pods[pod]
        written = self._written.get((given.template.namespace, given.name))
        is_replacement = given.owner is not None and given.uid != text_at(written, "metadata", "uid")
        return None if is_replacement and given.placed else written

    def _export_pod(self, pod: int) -> Object:
        state, written = self._state, self._find_written(pod)
        node_name = state.node_name(int(state.pod_node[pod]))
        obj = merge(written or self._build_pod(pod), "metadata", labels=dict(pod_labels(state, pod)) or None)
        if state.pod_terminating[pod] and "deletionTimestamp" not in obj["metadata"]:
            grace_s = float(state.pod_grace_s[pod])
            deadline = self._clock.format(float(state.pod_deleted_s[pod]) + grace_s)
            obj = merge(obj, "metadata", deletionTimestamp=deadline, deletionGracePeriodSeconds=int(grace_s))
        is_in_place = written is not None and text_at(written, "spec", "nodeName") == node_name
        obj = merge(obj, "spec", nodeName=node_name or None)
        if not is_in_place or text_at(obj, "status", "phase") != PHASES[state.pod_phase[pod]]:
            return obj | {"status": self._build_status(pod)}
        if self._is_ready(pod) == state.cluster.pods[pod].ready:
            return obj
        if self._is_ready(pod):
            return obj | {"status": self._build_status(pod)}
        others = [condition for condition in list_at(obj, "status", "conditions") if condition.get("type") != "Ready"]
        return merge(obj, "status", conditions=[*others, build_condition("Ready", False, None)])

    def _is_ready(self, pod: int) -> bool:
        return bool(self._state.pod_ready[pod]) and not is_down(self._state, int(self._state.pod_node[pod]))

    def _build_pod(self, pod: int) -> Object:
        """Build a pod that a controller has created, with what the controller adds to its template."""
        state, template = self._state, self._state.template_of(pod)
        metadata: Object = {"namespace": template.namespace, "name": state.pod_names[pod]}
        if template.annotations:
            metadata["annotations"] = dict(template.annotations)
        spec = dict(template.manifest.get("spec", {}))
        if (row := int(state.pod_owner[pod])) != NO_OWNER:
            owner = state.owners[row]
            metadata["ownerReferences"] = self._list_owner_references(row)
            if owner.kind == "DaemonSet" and template.node_affinity:
                terms = encode_node_selector(template.node_affinity)
                spec = merge(spec, "affinity", nodeAffinity={"requiredDuringSchedulingIgnoredDuringExecution": terms})
            volumes = {volume.get("name"): volume for volume in spec.get("volumes") or ()}
            for claim in owner.workload.claim_templates:
                source = {"claimName": owner.workload.pvc_name(claim, state.pod_names[pod])}
                volumes[claim.name] = {"name": claim.name, "persistentVolumeClaim": source}
            if volumes:
                spec["volumes"] = [*volumes.values()]
        obj = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
        return self._clock.stamp(obj, float(state.pod_created_s[pod]))

    def _list_owner_references(self, row: int) -> list[Object]:
        owner = self._state.owners[row]
        if row in self._references:
            return self._references[row]
        if obj := self._objects.get(owner.kind_in_cluster, owner.namespace, owner.name):
            return [build_owner_reference(obj)]
        return [{"kind": owner.kind_in_cluster, "name": owner.name, "controller": True}]

    def _build_status(self, pod: int) -> Object:
        state, clock = self._state, self._clock
        phase = int(state.pod_phase[pod])
        status: Object = {"phase": PHASES[phase]}
        created = clock.format(float(state.pod_created_s[pod]))
        if state.pod_node[pod] == PENDING:
            reason = pending_reason(self._framework.decide(pod)) if state.pod_active[pod] else None
            unschedulable = build_condition("PodScheduled", False, created, reason="Unschedulable", message=str(reason))
            return status | {"conditions": [unschedulable]} if reason else status
        if phase == PHASE_PENDING:
            return status | {"startTime": created, "conditions": [build_condition("Ready", False, created)]}
        if phase != PHASE_RUNNING:
            return status
        return status | self._build_running_status(pod)

    def _build_running_status(self, pod: int) -> Object:
        """Build the times of a running pod. A simulated start is no evidence, unless it repeats what was observed."""
        state, clock, template = self._state, self._clock, self._state.template_of(pod)
        owner, is_ready = pod_top_owner(state, pod), self._is_ready(pod)
        observed = state.records.get_or_create(ObservedStartups).by_owner.get(owner, ObservedStartup())
        started_s, ready_s = float(state.pod_started_s[pod]), float(state.pod_ready_since_s[pod])
        is_measured = is_ready and (bool(observed.ready_s) or is_start_observed(state, owner))
        if pod < len(state.cluster.pods) and state.cluster.pods[pod].start_up_s is not None and is_ready:
            ready_s = started_s + (state.cluster.pods[pod].start_up_s or 0.0)
        elif not ready_s > started_s:  # It was created with the initial state, and never started.
            is_measured = False
        container_state: Object = {"running": {"startedAt": clock.format(started_s)}}
        if not state.pod_running[pod] and not is_down(state, int(state.pod_node[pod])):
            container_state = {"waiting": {"reason": BACK_OFF}}
        shared = {"ready": is_ready, "restartCount": int(state.pod_restarts[pod]), "state": container_state}
        status: Object = {
            "conditions": [build_condition("Ready", is_ready, clock.format(ready_s) if is_measured else None)],
            "containerStatuses": [{"name": container.name, **shared} for container in template.containers],
        }
        if not is_measured or math.isnan(started_s):
            return status
        initialised_s = started_s - (observed.init_s or 0.0)
        if observed.init_s and template.init_containers:
            run = {"startedAt": clock.format(initialised_s), "finishedAt": clock.format(started_s)}
            status["initContainerStatuses"] = [{"name": template.init_containers[0].name, "state": {"terminated": run}}]
        if observed.pull_s is not None:
            status["startTime"] = clock.format(initialised_s - observed.pull_s)
        return status
