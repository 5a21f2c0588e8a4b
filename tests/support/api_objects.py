"""A state as ``kubectl get … -A -o json`` would print it, so that gxsim or another tool can go on from it.

What JSON cannot show, and a run that begins from it does not know (``NOT_SHOWN``): times are whole seconds.
"""

import math
import uuid
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from gxsim.kube.controllers.admission.observed_admission import find_observed_denial
from gxsim.kube.controllers.workloads.stateful_set import revision_label
from gxsim.kube.state import (
    CONDITIONS,
    NO_OWNER,
    PENDING,
    PHASE_PENDING,
    PHASE_RUNNING,
    PHASE_SUCCEEDED,
    PHASES,
    ClusterState,
)
from gxsim.kube.state.workloads import Jobs, JobStatus
from gxsim.model.k8s.cluster import PodDisruptionBudget, PriorityClass, Service, StorageClass, Workload
from gxsim.model.k8s.pod import HASH_LABEL, PodTemplate, Toleration
from gxsim.model.k8s.selectors import LabelSelector, NodeSelector, Requirement

Object = dict[str, Any]
NOT_SHOWN = (
    "fractions of a second",
    "what nothing has noticed yet: nodes silent for less than the grace period, containers that have just ended",
    "that a pod does not answer while it counts as Ready",
    "faults under way, and when they end",
    "when loops of controllers and kubelets come round, and their pauses after failed tries",
    "which pods a drain still waits for, and nodes promised to pods",
    "rates and tokens of the node controller's zones",
    "contents of disks and memory in use",
)
API_VERSIONS = {
    "Deployment": "apps/v1",
    "ReplicaSet": "apps/v1",
    "StatefulSet": "apps/v1",
    "DaemonSet": "apps/v1",
    "Job": "batch/v1",
    "CronJob": "batch/v1",
}


def api_objects(state: ClusterState, now: float, unix_s: float) -> Object:
    """The objects of *state* at *now* as a List; the clock's zero is *unix_s* after 1970."""
    return {"apiVersion": "v1", "kind": "List", "items": Export(state, now, unix_s).items()}


class Export:
    """One state on its way to JSON."""

    def __init__(self, state: ClusterState, now: float, unix_s: float):
        self.state, self.now, self.unix_s = state, now, unix_s
        self.jobs = state.records.get_or_create(Jobs)

    def items(self) -> list[Object]:
        """Nodes, namespaces, workloads, pods, storage and what else decides about them."""
        state, cluster = self.state, self.state.cluster
        rows = range(len(state.pod_names))
        return [
            *(self._node(row) for row in range(len(state.nodes)) if state.node_exists[row]),
            *(_object("v1", "Namespace", name, labels=dict(labels)) for name, labels in cluster.namespaces.items()),
            *(self._owner(row) for row, owner in enumerate(state.owners) if not owner.deleted),
            *(self._pod(row) for row in rows if state.pod_exists[row]),
            *(_service(service) for service in cluster.services),
            *(_endpoint_slice(service) for service in cluster.services if service.endpoints is not None),
            *(_budget(budget) for budget in cluster.disruption_budgets),
            *(_storage_class(storage_class) for storage_class in cluster.storage_classes),
            *(self._claim(key) for key in state.storage.claims),
            *(self._volume(name) for name in state.storage.volumes),
            *(_priority_class(priority_class) for priority_class in cluster.priority_classes),
            *({"apiVersion": "v1", "kind": "ResourceQuota"} | dict(quota) for quota in cluster.quotas),
            *({"apiVersion": "v1", "kind": "LimitRange"} | dict(limits) for limits in cluster.limit_ranges),
        ]

    def _time(self, time_s: float) -> str:
        """A time of the run as the API writes it."""
        return datetime.fromtimestamp(math.floor(self.unix_s + time_s + 1e-6), UTC).strftime("%Y-%m-%dT%H:%M:%SZ")

    # ---- nodes --------------------------------------------------------------------------------------------------

    def _node(self, row: int) -> Object:
        state, node = self.state, self.state.nodes[row]
        status, since_s = CONDITIONS[state.node_ready[row]], node.condition_since_unix_s
        taints = []
        for taint in state.taints[row]:
            written = {"key": taint.key, "value": taint.value, "effect": taint.effect}
            if taint.effect == "NoExecute":
                written["timeAdded"] = self._time(state.tainted_s(row, taint))
            taints.append({name: value for name, value in written.items() if value})
        heard_s = self.now if status == "True" else min(self.now, 0.0 if since_s is None else since_s - self.unix_s)
        ready = {"type": "Ready", "status": status, "lastHeartbeatTime": self._time(heard_s)}
        amounts = {name: int(state.allocatable[row, index]) for name, index in state.resource_index.items()}
        return {
            **_object("v1", "Node", node.name, labels=dict(node.labels), uid=_uid(state.node_draw_key[row], node.uid)),
            "spec": {"taints": taints, "unschedulable": bool(state.unschedulable[row])},
            "status": {
                "allocatable": _quantities(amounts),
                "capacity": _quantities(node.capacity),
                "addresses": [{"type": "InternalIP", "address": address} for address in node.addresses],
                "conditions": [ready],
                "nodeInfo": {"kubeletVersion": node.kubelet_version},
                "images": [{"names": list(image.names), "sizeBytes": image.size_bytes} for image in node.images],
            },
        }

    # ---- workloads ----------------------------------------------------------------------------------------------

    def _owner_uid(self, row: int) -> str:
        owner = self.state.owners[row]
        return _uid(self.state.owner_draw_key[row], owner.workload.uid if owner.workload.kind == owner.kind else "")

    def _reference(self, row: int) -> Object:
        owner = self.state.owners[row]
        reference = {"apiVersion": API_VERSIONS[owner.kind], "kind": owner.kind, "name": owner.name}
        return {**reference, "uid": self._owner_uid(row), "controller": True, "blockOwnerDeletion": True}

    def _owner(self, row: int) -> Object:
        owner, workload = self.state.owners[row], self.state.owners[row].workload
        obj = _object(
            API_VERSIONS[owner.kind],
            owner.kind,
            owner.name,
            owner.namespace,
            uid=self._owner_uid(row),
            labels=dict(workload.labels),
        )
        metadata = obj["metadata"]
        metadata["creationTimestamp"] = self._time(owner.created_s)
        if owner.parent != NO_OWNER:
            metadata["ownerReferences"] = [self._reference(owner.parent)]
        spec = _workload_spec(owner.kind, workload)
        template = _template(owner.template)
        spec |= {"selector": _label_selector(workload.selector), "template": template}
        if owner.kind not in ("DaemonSet", "Job", "CronJob"):
            spec["replicas"] = owner.replicas
        if owner.kind in ("Deployment", "ReplicaSet"):
            metadata["annotations"] = {"deployment.kubernetes.io/revision": str(owner.revision)}
        if owner.kind == "ReplicaSet" and owner.parent != NO_OWNER:
            spec["selector"] = {
                "matchLabels": {
                    **spec["selector"].get("matchLabels", {}),
                    HASH_LABEL: owner.template.labels[HASH_LABEL],
                }
            }
        status: Object = {}
        if owner.kind == "StatefulSet":
            status = {"updateRevision": revision_label(owner)}
        elif owner.kind == "Job":
            status = self._job_status(row)
        elif owner.kind == "ReplicaSet" and (refused := find_observed_denial(self.state, row)) is not None:
            condition = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate"}
            pods = sum(bool(self.state.pod_active[pod]) for pod in self._pods_of(row))
            status = {"replicas": pods, "conditions": [condition | {"message": str(refused.denial)}]}
        elif owner.kind == "CronJob":
            run = {name: spec.pop(name) for name in [*JOB_FIELDS, *JOB_POLICIES, "template"] if name in spec}
            spec = {"jobTemplate": {"spec": run}, **_cron_spec(workload)}
            if row in self.jobs.scheduled_unix_s:
                status = {"lastScheduleTime": self._time(self.jobs.scheduled_unix_s[row] - self.unix_s)}
        return {**obj, "spec": spec, "status": status}

    def _job_status(self, row: int) -> Object:
        status = self.jobs.statuses.get(row, JobStatus())
        active = [pod for pod in self._pods_of(row) if self.state.pod_active[pod]]
        shown: Object = {"active": len(active), "succeeded": status.succeeded, "failed": status.failed}
        if status.started_s is not None:
            shown["startTime"] = self._time(status.started_s)
        if self.state.owners[row].workload.job_rules.indexed:
            indexes = {"completedIndexes": status.completed_indexes, "failedIndexes": status.failed_indexes}
            shown |= {name: ",".join(map(str, sorted(own))) for name, own in indexes.items()}
        if status.end is not None and status.ended_s is None:
            interim = "SuccessCriteriaMet" if status.end.succeeded else "FailureTarget"
            shown["conditions"] = [{"type": interim, "status": "True", "reason": status.end.reason}]
        if status.ended_s is not None:
            ended = self._time(status.ended_s)
            shown["conditions"] = [
                {"type": "Complete" if status.complete else "Failed", "status": "True", "lastTransitionTime": ended}
            ]
            shown |= {"completionTime": ended} if status.complete else {}
        return shown

    def _pods_of(self, owner: int) -> list[int]:
        return [pod for pod in range(len(self.state.pod_names)) if self.state.pod_owner[pod] == owner]

    # ---- pods ---------------------------------------------------------------------------------------------------

    def _pod(self, row: int) -> Object:
        state, owner, node = self.state, int(self.state.pod_owner[row]), int(self.state.pod_node[row])
        template = state.templates[state.pod_template[row]]
        uid = _uid(state.pod_draw_key[row], state.input_uid(row))
        obj = _object("v1", "Pod", state.pod_names[row], template.namespace, uid=uid)
        metadata, written = obj["metadata"], _template(template)
        metadata |= written["metadata"] | {"creationTimestamp": self._time(float(state.pod_created_s[row]))}
        if owner != NO_OWNER:
            metadata["ownerReferences"] = [self._reference(owner)]
        elif state.pod_static[row]:
            name = state.nodes[node].name
            metadata["ownerReferences"] = [{"apiVersion": "v1", "kind": "Node", "name": name, "controller": True}]
        if owner != NO_OWNER and state.owners[owner].workload.job_rules.indexed:
            index = {"batch.kubernetes.io/job-completion-index": str(state.pod_ordinal[row])}
            metadata["annotations"] = {**metadata.get("annotations", {}), **index}
        if state.pod_terminating[row]:
            grace_s = float(state.pod_grace_s[row])
            metadata["deletionTimestamp"] = self._time(float(state.pod_deleted_s[row]) + grace_s)
            metadata["deletionGracePeriodSeconds"] = int(grace_s)
        spec = written["spec"]
        if node != PENDING:
            spec["nodeName"] = state.nodes[node].name
        return {**obj, "spec": spec, "status": self._pod_status(row)}

    def _pod_status(self, row: int) -> Object:
        """Phase, conditions, and one status for all containers of the pod."""
        state, phase = self.state, int(self.state.pod_phase[row])
        status: Object = {"phase": PHASES[phase]}
        if state.pod_node[row] == PENDING:
            return status
        started_s, created_s = float(state.pod_started_s[row]), float(state.pod_created_s[row])
        exited_s, ready = float(state.pod_exited_s[row]), bool(state.pod_ready[row])
        status["startTime"] = self._time(created_s)
        since_s = (
            float(state.pod_ready_since_s[row])
            if ready
            else max(created_s, exited_s if exited_s == exited_s else created_s)
        )
        status["conditions"] = [
            {"type": "Ready", "status": str(ready), "lastTransitionTime": self._time(min(since_s, self.now))}
        ]
        ended = {} if math.isnan(exited_s) else {"terminated": {"exitCode": 1, "finishedAt": self._time(exited_s)}}
        if phase == PHASE_PENDING:
            shown: Object = {"waiting": {"reason": "ImagePullBackOff" if state.pod_stuck[row] else "ContainerCreating"}}
        elif phase > PHASE_RUNNING:
            shown = {"terminated": {"exitCode": int(phase != PHASE_SUCCEEDED), "finishedAt": self._time(self.now)}}
        elif state.pod_seen_running[row] or math.isnan(exited_s):
            shown = {"running": {"startedAt": self._time(started_s)}}
        else:
            shown = {"waiting": {"reason": "CrashLoopBackOff"}}
        status["containerStatuses"] = [
            {"name": container.name, "ready": ready, "restartCount": int(state.pod_restarts[row])}
            | {"state": shown, "lastState": ended}
            for container in state.templates[state.pod_template[row]].containers
        ]
        return status

    # ---- storage ------------------------------------------------------------------------------------------------

    def _claim(self, key: str) -> Object:
        claim = self.state.storage.claims[key]
        annotations = {"pv.kubernetes.io/bind-completed": "yes"} if claim.bound else {}
        if claim.selected_node:
            annotations["volume.kubernetes.io/selected-node"] = claim.selected_node
        spec = {
            "accessModes": list(claim.access_modes),
            "resources": {"requests": {"storage": str(claim.size_bytes)}},
            "storageClassName": claim.storage_class,
            "volumeName": claim.volume,
            "volumeMode": claim.volume_mode,
        }
        obj = _object("v1", "PersistentVolumeClaim", claim.name, claim.namespace, uid=claim.uid)
        obj["metadata"]["annotations"] = annotations
        status = {"phase": "Lost" if claim.lost else "Bound" if claim.bound else "Pending"}
        return {**obj, "spec": {name: value for name, value in spec.items() if value}, "status": status}

    def _volume(self, name: str) -> Object:
        volume = self.state.storage.volumes[name]
        spec = {
            **volume.spec,
            "capacity": {"storage": str(volume.size_bytes)},
            "accessModes": list(volume.access_modes),
            "persistentVolumeReclaimPolicy": volume.reclaim_policy,
            "storageClassName": volume.storage_class,
            "volumeMode": volume.volume_mode,
        }
        if volume.claim:
            namespace, _, claim = volume.claim.partition("/")
            spec["claimRef"] = {"kind": "PersistentVolumeClaim", "namespace": namespace, "name": claim}
            spec["claimRef"] |= {"uid": volume.claim_uid} if volume.claim_uid else {}
        if volume.node_affinity is not None:
            spec["nodeAffinity"] = {"required": _node_selector(volume.node_affinity)}
        obj = _object("v1", "PersistentVolume", name, labels=dict(volume.labels))
        return {**obj, "spec": spec, "status": {"phase": volume.phase}}


# ---- parts that do not change in a run ------------------------------------------------------------------------------

JOB_POLICIES = ("completionMode", "backoffLimitPerIndex", "podFailurePolicy", "podReplacementPolicy")
JOB_FIELDS = ("completions", "parallelism", "backoffLimit", "activeDeadlineSeconds", "ttlSecondsAfterFinished")


def _object(
    api_version: str, kind: str, name: str, namespace: str = "", *, uid: str = "", labels: Any = None
) -> Object:
    metadata: Object = {"name": name, "namespace": namespace, "uid": uid, "labels": labels}
    return {"apiVersion": api_version, "kind": kind, "metadata": {k: v for k, v in metadata.items() if v}}


def _uid(key: int, input_uid: str) -> str:
    """The uid of the input, or one made from the object's key for draws."""
    return input_uid or str(uuid.UUID(int=int(key) << 64 | 0x4000_8000_0000_0000_0000 | int(key) >> 16, version=4))


def _quantities(amounts: Mapping[str, int]) -> dict[str, str]:
    return {name: f"{amount}m" if name == "cpu" else str(amount) for name, amount in amounts.items()}


def _template(template: PodTemplate) -> Object:
    """Metadata and spec of pods, with what controllers added to the template after it was read."""
    written = dict(template.manifest.get("spec") or {}) or _bare_spec(template)
    written["tolerations"] = [_toleration(toleration) for toleration in template.tolerations]
    if template.node_affinity is not None:
        node = dict((written.get("affinity") or {}).get("nodeAffinity") or {})
        node["requiredDuringSchedulingIgnoredDuringExecution"] = _node_selector(template.node_affinity)
        written["affinity"] = {**(written.get("affinity") or {}), "nodeAffinity": node}
    volumes = list(written.get("volumes") or ())
    known = {(volume.get("persistentVolumeClaim") or {}).get("claimName") for volume in volumes}
    volumes += [
        {"name": f"claim-{index}", "persistentVolumeClaim": {"claimName": claim}}
        for index, claim in enumerate(template.claims)
        if claim not in known
    ]
    written |= {"volumes": volumes} if volumes else {}
    written.pop("nodeName", None)
    written |= {"nodeName": template.node_name} if template.node_name else {}
    metadata = {"labels": dict(template.labels), "annotations": dict(template.annotations)}
    return {"metadata": {name: value for name, value in metadata.items() if value}, "spec": written}


def _bare_spec(template: PodTemplate) -> Object:
    """The spec of a template that was not read from an object: its names and amounts."""
    containers = [
        {
            "name": c.name,
            "image": c.image,
            "resources": {"requests": _quantities(c.requests), "limits": _quantities(c.limits)},
        }
        for c in template.containers
    ]
    return {"containers": containers, "restartPolicy": template.restart_policy}


def _toleration(toleration: Toleration) -> Object:
    written = {
        "key": toleration.key,
        "operator": toleration.operator,
        "value": toleration.value,
        "effect": toleration.effect,
    }
    seconds = {} if toleration.toleration_s is None else {"tolerationSeconds": int(toleration.toleration_s)}
    return {name: value for name, value in written.items() if value} | seconds


def _label_selector(selector: LabelSelector | None) -> Object:
    if selector is None:
        return {}
    equal = {r.key: r.values[0] for r in selector.requirements if r.operator == "In" and len(r.values) == 1}
    others = [r for r in selector.requirements if not (r.operator == "In" and len(r.values) == 1)]
    written = {"matchLabels": equal, "matchExpressions": [_expression(r) for r in others]}
    return {name: value for name, value in written.items() if value}


def _expression(requirement: Requirement) -> Object:
    values = {"values": list(requirement.values)} if requirement.values else {}
    return {"key": requirement.key, "operator": requirement.operator, **values}


def _node_selector(selector: NodeSelector) -> Object:
    terms = [
        {
            "matchExpressions": [_expression(r) for r in term.expressions],
            "matchFields": [_expression(r) for r in term.fields],
        }
        for term in selector.terms
    ]
    return {"nodeSelectorTerms": [{name: value for name, value in term.items() if value} for term in terms]}


def _workload_spec(kind: str, workload: Workload) -> Object:
    """What the API holds of a workload beside replicas, selector and template."""
    rolling: Object = {"maxSurge": workload.max_surge, "maxUnavailable": workload.max_unavailable}
    strategy: Object = {"type": workload.update_strategy}
    if kind == "Deployment":
        strategy |= {"rollingUpdate": rolling} if workload.update_strategy == "RollingUpdate" else {}
        deadline_s = int(workload.progress_deadline_s)
        return {
            "strategy": strategy,
            "paused": workload.paused,
            "minReadySeconds": int(workload.min_ready_s),
            "progressDeadlineSeconds": deadline_s,
        }
    if kind == "StatefulSet":
        strategy |= {"rollingUpdate": {"partition": workload.partition}} if workload.partition else {}
        return {
            "podManagementPolicy": workload.pod_management_policy,
            "updateStrategy": strategy,
            "ordinals": {"start": workload.first_ordinal},
            "minReadySeconds": int(workload.min_ready_s),
            "volumeClaimTemplates": [dict(claim.manifest) for claim in workload.claim_templates],
        }
    if kind == "DaemonSet":
        strategy |= {"rollingUpdate": rolling} if workload.update_strategy == "RollingUpdate" else {}
        return {"updateStrategy": strategy, "minReadySeconds": int(workload.min_ready_s)}
    if kind == "ReplicaSet":
        return {"minReadySeconds": int(workload.min_ready_s)}
    amounts = (
        workload.completions,
        workload.parallelism,
        workload.backoff_limit,
        workload.active_deadline_s,
        workload.ttl_s,
    )
    written: Object = {
        name: int(amount) for name, amount in zip(JOB_FIELDS, amounts, strict=True) if amount is not None
    }
    policy: Object = {}
    if workload.job_rules.indexed:
        written |= {"completionMode": "Indexed", "backoffLimitPerIndex": workload.job_rules.backoff_limit_per_index}
    if workload.on_disruption != "Count":
        disrupted = {"type": "DisruptionTarget", "status": "True"}
        policy = {"podFailurePolicy": {"rules": [{"action": workload.on_disruption, "onPodConditions": [disrupted]}]}}
    return {**written, **policy, "podReplacementPolicy": workload.pod_replacement_policy, "suspend": workload.suspend}


def _cron_spec(workload: Workload) -> Object:
    cron = workload.cron
    assert cron is not None
    written = {
        "schedule": cron.schedule,
        "timeZone": cron.time_zone,
        "concurrencyPolicy": cron.concurrency_policy,
        "startingDeadlineSeconds": None if cron.starting_deadline_s is None else int(cron.starting_deadline_s),
        "suspend": cron.suspend,
        "successfulJobsHistoryLimit": cron.successful_history,
        "failedJobsHistoryLimit": cron.failed_history,
    }
    return {name: value for name, value in written.items() if value is not None}


def _service(service: Service) -> Object:
    ports = [
        {"name": p.name, "port": p.port, "targetPort": p.target_port, "protocol": p.protocol} for p in service.ports
    ]
    spec: Object = {
        "type": service.type,
        "selector": _label_selector(service.selector).get("matchLabels", {}),
        "ports": [{name: value for name, value in port.items() if value} for port in ports],
        "publishNotReadyAddresses": service.publish_not_ready_addresses,
        "sessionAffinity": service.session_affinity,
    }
    spec |= {"externalTrafficPolicy": "Local"} if service.external_traffic_policy == "Local" else {}
    spec |= {"internalTrafficPolicy": "Local"} if service.internal_traffic_policy == "Local" else {}
    spec |= {"trafficDistribution": service.traffic_distribution} if service.traffic_distribution else {}
    spec |= {"clusterIP": "None"} if service.headless else {}
    return {**_object("v1", "Service", service.name, service.namespace), "spec": spec}


def _endpoint_slice(service: Service) -> Object:
    """The endpoints of a Service without a selector; those that name a pod have no address, as pods have none here."""
    names = [key.split("/") for key in service.endpoints or ()]
    targets = [{"kind": "Pod", "namespace": namespace, "name": name} for namespace, name in names]
    obj = _object("discovery.k8s.io/v1", "EndpointSlice", service.name, service.namespace)
    obj["metadata"]["labels"] = {"kubernetes.io/service-name": service.name}
    endpoints = [{"addresses": list[str](), "targetRef": target} for target in targets]
    return {**obj, "endpoints": [*endpoints, *({"addresses": [ip]} for ip in service.outside_endpoints)]}


def _budget(budget: PodDisruptionBudget) -> Object:
    written = {
        "minAvailable": budget.min_available,
        "maxUnavailable": budget.max_unavailable,
        "selector": None if budget.selector is None else _label_selector(budget.selector),
        "unhealthyPodEvictionPolicy": budget.unhealthy_pod_eviction_policy,
    }
    spec = {name: value for name, value in written.items() if value is not None}
    return {**_object("policy/v1", "PodDisruptionBudget", budget.name, budget.namespace), "spec": spec}


def _priority_class(priority_class: PriorityClass) -> Object:
    return {
        **_object("scheduling.k8s.io/v1", "PriorityClass", priority_class.name),
        "value": priority_class.value,
    }


def _storage_class(storage_class: StorageClass) -> Object:
    obj = _object("storage.k8s.io/v1", "StorageClass", storage_class.name)
    obj["metadata"]["annotations"] = dict(storage_class.annotations)
    return {
        **obj,
        "provisioner": storage_class.provisioner,
        "volumeBindingMode": storage_class.binding_mode,
        "reclaimPolicy": storage_class.reclaim_policy,
        "allowVolumeExpansion": storage_class.allow_volume_expansion,
        **({"parameters": dict(storage_class.parameters)} if storage_class.parameters else {}),
    }
