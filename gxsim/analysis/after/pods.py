"""Write the pods of a state as Pod objects."""

import math

import numpy as np

from gxsim.analysis.after.nodes import is_down
from gxsim.analysis.after.objects import (
    Object,
    SnapshotClock,
    StoredObjects,
    build_condition,
    encode_node_selector,
    key_of,
    merge,
)
from gxsim.analysis.after.workloads import build_owner_reference
from gxsim.analysis.fit.outcomes import pending_reason
from gxsim.kube.controllers.volume.attach_detach import AttachedVolumes
from gxsim.kube.controllers.workloads.job_counts import replaces_only_failed
from gxsim.kube.kubelet.pod_timing import ObservedStartup, ObservedStartups
from gxsim.kube.kubelet.start_evidence import is_start_observed
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import NO_OWNER, PENDING, PHASE_PENDING, PHASE_RUNNING, PHASES, ClusterState, pod_top_owner
from gxsim.kube.state.control_plane import Attachments
from gxsim.kube.state.roles import pod_labels
from gxsim.model.k8s.pod import BACK_OFF
from gxsim.model.k8s.scheduler_profile import SchedulerProfile
from gxsim.util.nested_fields import list_at, text_at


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
                required = {
                    "requiredDuringSchedulingIgnoredDuringExecution": encode_node_selector(template.node_affinity)
                }
                spec = merge(spec, "affinity", nodeAffinity=required)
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
