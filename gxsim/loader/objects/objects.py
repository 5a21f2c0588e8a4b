"""Convert Kubernetes objects to the dataclasses of ``model.k8s``, and assemble them into a Cluster."""

import json
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from gxsim.kube.apiserver.admission_context import find_default_storage_class, object_namespace
from gxsim.kube.apiserver.default_values import DEFAULTS
from gxsim.kube.apiserver.kinds import KINDS, lookup_kind
from gxsim.kube.apiserver.syntax import parse_cidr
from gxsim.kube.decode import structs as kubernetes
from gxsim.kube.decode.conditions import read_bad_conditions
from gxsim.kube.decode.messages import read_message
from gxsim.kube.decode.pods import (
    WRITTEN,
    claim_template,
    decode_amounts,
    decode_metadata,
    decode_pod,
    decode_pod_template,
    epoch_s,
    first_owner,
    newest_timestamp_s,
    owner_reference,
    requested_bytes,
    storage_class_name,
)
from gxsim.kube.decode.selectors import equal_labels, label_selector, node_selector
from gxsim.kube.decode.structs import decode_struct
from gxsim.kube.devices.inventory import with_extended_devices
from gxsim.loader.files.cache import cache_for
from gxsim.loader.files.declared_pods import find_creator_of_pods, find_possible_server
from gxsim.loader.files.documents import Document
from gxsim.loader.files.live_pods import DecodedPod
from gxsim.loader.files.live_releases import has_apply_marks, is_live_release
from gxsim.loader.objects.devices import (
    DEVICE_READERS,
    apply_taint_rules,
    is_device_object,
    link_claim_users,
    mark_device_nodes,
)
from gxsim.loader.objects.endpoints import api_server_addresses, parse_endpoints, with_endpoints
from gxsim.loader.objects.ingresses import ROUTING_KINDS
from gxsim.loader.objects.jobs import (
    is_default_queue,
    parse_gang_minimum,
    parse_job_fields,
    parse_pod_group,
    with_default_queue,
)
from gxsim.loader.objects.network_policies import is_network_policy, parse_network_policy
from gxsim.loader.objects.not_modelled import has_topology_mode, unmodelled_fields, unmodelled_parts, unmodelled_policy
from gxsim.loader.objects.status_reports import (
    REPORTING_KINDS,
    build_idle_replica_sets,
    is_switched_off,
    parse_denial,
    read_status_report,
)
from gxsim.loader.objects.webhooks import (
    FailClosedConfiguration,
    is_webhook_configuration,
    parse_webhook_configuration,
    with_webhooks,
)
from gxsim.model.base.notes import ABOUT_PATHS
from gxsim.model.base.origin import FieldPath
from gxsim.model.k8s.cluster import (
    CONFIGURING_KINDS,
    KIND_NOT_MODELLED,
    STAND_IN,
    Claim,
    Cluster,
    Configurations,
    CronSchedule,
    CSIDriver,
    CSINode,
    CSIStorageCapacity,
    PodDisruptionBudget,
    PriorityClass,
    Service,
    ServicePort,
    StandIn,
    StorageClass,
    Unmodelled,
    Volume,
    Workload,
)
from gxsim.model.k8s.conditions import NODE, ReportedCondition
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.node import Image, Node, Taint
from gxsim.model.k8s.pod import TEMPLATE_ANNOTATIONS
from gxsim.model.k8s.replacement import REPLACES, split_replaced_names
from gxsim.model.k8s.selectors import LabelSelector, NodeSelector, NodeSelectorTerm, Requirement
from gxsim.model.k8s.webhook import NAMESPACE_LABEL
from gxsim.util.sharing import SharedResults

Object = Mapping[str, Any]


def parse_node(obj: Object, source: str = "") -> Node:
    """Convert a Node. Allocatable falls back to capacity, and a node without a Ready condition is Ready."""
    parsed = decode_struct(kubernetes.Node, obj)
    metadata = parsed.metadata
    spec = parsed.spec or kubernetes.NodeSpec()
    status = parsed.status or kubernetes.NodeStatus()
    capacity = decode_amounts(status.capacity)
    ready = next((c for c in status.conditions or () if c.type == "Ready"), kubernetes.Condition(status="True"))
    bad_conditions = read_bad_conditions(NODE, status.conditions)
    taints = [Taint(t.key, str(t.value or ""), t.effect or "", epoch_s(t.time_added)) for t in spec.taints or ()]
    return Node(
        name=metadata.name,
        uid=metadata.uid or "",
        labels={k: str(v) for k, v in (metadata.labels or {}).items()},
        annotations={k: str(v) for k, v in (metadata.annotations or {}).items()},
        capacity=capacity,
        allocatable=decode_amounts(status.allocatable) or capacity,
        taints=_with_condition_taints(taints, bad_conditions),
        unschedulable=bool(spec.unschedulable),
        images=tuple(Image(tuple(i.names or ()), i.size_bytes or 0) for i in status.images or ()),
        condition=ready.status if ready.status in ("True", "False") else "Unknown",
        condition_since_unix_s=epoch_s(ready.last_transition_time),
        bad_conditions=bad_conditions,
        kubelet_version=(status.node_info.kubelet_version or "") if status.node_info else "",
        boot_id=(status.node_info.boot_id or "") if status.node_info else "",
        addresses=tuple(address.address for address in status.addresses or ()),
        pod_networks=_pod_networks(spec),
        provider_id=spec.provider_id or "",
        source=source,
    )


def _with_condition_taints(taints: list[Taint], conditions: tuple[ReportedCondition, ...]) -> tuple[Taint, ...]:
    """Add the taints that the node lifecycle controller is about to set for the node's *conditions*."""
    present = {taint.key for taint in taints}
    keys = [condition.bad.taint for condition in conditions if condition.bad.taint]
    return (*taints, *(Taint(key, "", "NoSchedule") for key in keys if key not in present))


def _pod_networks(spec: kubernetes.NodeSpec) -> tuple[str, ...]:
    """Return the node's pod CIDRs, one per IP family. Raises ValueError with the API server's message."""
    given = spec.pod_cidrs or ([spec.pod_cidr] if spec.pod_cidr else [])
    for number, written in enumerate(given):
        if parse_cidr(written) is None:
            raise ValueError(f'spec.podCIDRs[{number}]: Invalid value: "{written}": must be valid CIDR')
    return tuple(given)


def _effective_pod_spec(workload_spec: Object, template: Object) -> Object:
    """Return the pod spec of *template* without the volumes that ``volumeClaimTemplates`` override.

    See updateStorage in kubernetes pkg/controller/statefulset/stateful_set_utils.go.
    """
    spec = template.get("spec") or {}
    claimed = {(claim.get("metadata") or {}).get("name") for claim in workload_spec.get("volumeClaimTemplates") or ()}
    if not claimed or not any(volume["name"] in claimed for volume in spec.get("volumes") or ()):
        return spec
    return {**spec, "volumes": [volume for volume in spec["volumes"] if volume["name"] not in claimed]}


def parse_workload(obj: Object, source: str = "") -> Workload:
    """Convert a Deployment, StatefulSet, DaemonSet, ReplicaSet, ReplicationController, Job or CronJob."""
    kind, raw_spec = obj["kind"], obj.get("spec") or {}
    metadata = decode_metadata(obj["metadata"])
    spec = decode_struct(kubernetes.WorkloadSpec, raw_spec)
    status = decode_struct(kubernetes.WorkloadStatus, obj.get("status") or {})
    template_owner_spec = raw_spec["jobTemplate"]["spec"] if kind == "CronJob" else raw_spec
    job_fields = parse_job_fields(template_owner_spec, status) if kind in ("Job", "CronJob") else {}
    template = template_owner_spec.get("template") or {}
    strategy = spec.strategy or spec.update_strategy or kubernetes.Strategy()
    rolling = strategy.rolling_update or kubernetes.RollingUpdate()
    rolling_defaults = DEFAULTS["RollingUpdateDaemonSet" if kind == "DaemonSet" else "RollingUpdateDeployment"]
    default_max_unavailable = 1 if kind == "StatefulSet" else rolling_defaults["maxUnavailable"]
    retention = spec.persistent_volume_claim_retention_policy or kubernetes.ClaimRetentionPolicy()
    history = spec.revision_history_limit
    end = _final_condition(status) if kind == "Job" else None
    ready_pods = _ready_pods(kind, status)
    pod_spec = _effective_pod_spec(raw_spec, template)
    pods = decode_pod_template(metadata.namespace, template.get("metadata") or {}, pod_spec, template.get(WRITTEN))
    for annotation, field_name in TEMPLATE_ANNOTATIONS.items():
        if text := (metadata.annotations or {}).get(annotation):
            changes: dict[str, Any] = {field_name: str(text)}
            pods = replace(pods, **changes)
    return Workload(
        kind=kind,
        namespace=metadata.namespace,
        name=metadata.name,
        template=pods,
        replicas=spec.replicas,
        selector=_workload_selector(kind, raw_spec.get("selector")),
        labels=metadata.labels or {},
        owner=owner_reference(metadata),
        other_owner=first_owner(metadata),
        is_applied=has_apply_marks(obj),
        uid=metadata.uid or "",
        claim_templates=tuple(claim_template(t) for t in spec.volume_claim_templates or ()),
        claims_when_scaled=retention.when_scaled,
        pod_management_policy=spec.pod_management_policy,
        update_strategy=strategy.type or DEFAULTS["DeploymentStrategy"]["type"],
        partition=None if strategy.type and not strategy.rolling_update else rolling.partition or 0,
        first_ordinal=(spec.ordinals.start or 0) if spec.ordinals else 0,
        max_surge=_or_default(rolling.max_surge, rolling_defaults["maxSurge"]),
        max_unavailable=_or_default(rolling.max_unavailable, default_max_unavailable),
        min_ready_s=spec.min_ready_seconds or 0.0,
        progress_deadline_s=spec.progress_deadline_seconds,
        revision_history_limit=None if history == DEFAULTS["DeploymentSpec"]["revisionHistoryLimit"] else history,
        paused=bool(spec.paused),
        gang_minimum=parse_gang_minimum(metadata.annotations or {}, pods.annotations, pods.labels),
        finished=end is not None,
        cron=_cron_schedule(decode_struct(kubernetes.CronJobSpec, raw_spec)) if kind == "CronJob" else None,
        created_unix_s=epoch_s(metadata.creation_timestamp),
        update_revision=status.update_revision or (metadata.annotations or {}).get(REVISION) or "",
        current_revision=status.current_revision or "",
        was_available=_was_available(status),
        succeeded=status.succeeded or 0,
        failed=status.failed or 0,
        started_unix_s=epoch_s(status.start_time),
        finished_unix_s=epoch_s(status.completion_time or end.last_transition_time) if end else None,
        last_schedule_unix_s=epoch_s(status.last_schedule_time),
        last_success_unix_s=epoch_s(status.last_successful_time),
        present_pods=_present_pods(kind, status),
        reports_unready=ready_pods == 0 and bool(status.replicas or status.current_number_scheduled),
        ready_pods=ready_pods,
        is_updating=_is_updating(kind, status),
        refused=_creation_denial(kind, spec.replicas, status),
        stand_in=_parse_stand_in((metadata.annotations or {}).get(STAND_IN)),
        source=source,
        **job_fields,
    )


def _parse_stand_in(annotation: str | None) -> StandIn | None:
    if not annotation:
        return None
    fields = json.loads(annotation)
    return StandIn(pod_names=tuple(fields["podNames"]), pvc_suffixes=fields["pvcSuffixes"])


def _was_available(status: kubernetes.WorkloadStatus) -> bool:
    """Return True if a Deployment's rollout has completed (DeploymentComplete)."""
    conditions = (condition for condition in status.conditions or () if condition.status == "True")
    return any(
        condition.type == "Progressing" and condition.reason == "NewReplicaSetAvailable" for condition in conditions
    )


def _present_pods(kind: str, status: kubernetes.WorkloadStatus) -> int | None:
    """Return the number of pods of the current template in *status*, or None if it has no count."""
    counts = {"Deployment": status.updated_replicas, "DaemonSet": status.current_number_scheduled}
    count = counts.get(kind, status.replicas)
    return 0 if count is None and (status.observed_generation or status.conditions) else count


def _ready_pods(kind: str, status: kubernetes.WorkloadStatus) -> int | None:
    """Return the number of Ready pods in *status*, or None if it has none. Only a DaemonSet writes a count of zero."""
    count = status.number_ready if kind == "DaemonSet" else status.ready_replicas
    if count is not None or kind in ("DaemonSet", "Job", "CronJob"):
        return count
    is_unavailable = any(c.type == "Available" and c.status == "False" for c in status.conditions or ())
    return 0 if status.observed_generation or is_unavailable else None


def _is_updating(kind: str, status: kubernetes.WorkloadStatus) -> bool:
    """Return True if the *status* of a StatefulSet or DaemonSet shows that some pods have an older template."""
    if kind == "DaemonSet":
        updated = status.updated_number_scheduled
        return updated is not None and updated < (status.current_number_scheduled or 0)
    has_two_revisions = bool(status.current_revision) and status.update_revision not in (None, status.current_revision)
    return kind == "StatefulSet" and has_two_revisions and (status.updated_replicas or 0) < (status.replicas or 0)


def _creation_denial(kind: str, replicas: int, status: kubernetes.WorkloadStatus) -> Denial | None:
    """Return why the cluster rejects the workload's new pods, or None if *status* shows no rejection.

    ReplicaSets and ReplicationControllers keep a condition until a creation succeeds, and Deployments copy it
    (calculateStatus in kubernetes pkg/controller/replicaset/replica_set_utils.go, getReplicaFailures in
    pkg/controller/deployment/progress.go). Other kinds only show too few pods, so their Denial has no message until an
    Event supplies one.
    """
    conditions = [c for c in status.conditions or () if c.type == "ReplicaFailure" and c.status == "True"]
    failure = next((c for c in conditions if c.reason == "FailedCreate"), None)
    if failure is not None:
        return parse_denial(read_message(failure.message))
    counts = {
        "StatefulSet": (status.replicas, replicas),
        "DaemonSet": (status.current_number_scheduled, status.desired_number_scheduled or 0),
        "Job": (None if status.active or status.succeeded or status.failed else 0, 1 if status.start_time else 0),
    }
    pods, desired = counts.get(kind, (None, 0))
    return None if pods is None or pods >= desired else Denial(problem="")


def _with_event_denials(workloads: Iterable[Workload], events: Iterable[Object]) -> Iterator[Workload]:
    """Yield *workloads*, filling in unexplained denials from their FailedCreate *events*."""
    denials: dict[tuple[str | None, ...], Denial] = {}
    for event in events:
        about = event.get("involvedObject") or event.get("regarding") or {}
        message = read_message(event.get("message") or event.get("note"))
        key = (about.get("kind"), about.get("namespace"), about.get("name"))
        denials[key] = parse_denial(message)
    for workload in workloads:
        denial = denials.get(workload.full_key)
        unexplained = workload.refused is not None and not workload.refused.problem
        yield replace(workload, refused=denial) if unexplained and denial else workload


def _workload_selector(kind: str, selector: Object | None) -> LabelSelector | None:
    """Convert a workload's selector. That of a ReplicationController is a plain label map."""
    if selector is None or (kind == "ReplicationController" and not selector):
        return None
    if kind == "ReplicationController":
        return equal_labels(selector)
    return label_selector(decode_struct(kubernetes.LabelSelector, selector))


def _cron_schedule(spec: kubernetes.CronJobSpec) -> CronSchedule:
    return CronSchedule(
        schedule=spec.schedule,
        time_zone=spec.time_zone,
        concurrency_policy=spec.concurrency_policy,
        starting_deadline_s=spec.starting_deadline_seconds,
        suspend=spec.suspend,
        successful_history=spec.successful_jobs_history_limit,
        failed_history=spec.failed_jobs_history_limit,
    )


def _final_condition(status: kubernetes.WorkloadStatus) -> kubernetes.Condition | None:
    """Return a Job's Complete or Failed condition, or None if it has not finished."""
    final = (c for c in status.conditions or () if c.type in ("Complete", "Failed") and c.status == "True")
    return next(final, None)


def parse_pvc(obj: Object, source: str = "") -> Claim:
    """Convert a PVC. It counts as bound if it names a PV and has phase Bound or the ``bind-completed`` annotation."""
    parsed = decode_struct(kubernetes.PersistentVolumeClaim, obj)
    metadata, spec = parsed.metadata, parsed.spec or kubernetes.ClaimSpec()
    phase = parsed.status.phase if parsed.status else None
    annotations = metadata.annotations or {}
    volume = spec.volume_name or ""
    is_stripped = bool(metadata.uid) and not phase  # exported without its status
    return Claim(
        namespace=metadata.namespace,
        name=metadata.name,
        storage_class=storage_class_name(metadata, spec.storage_class_name),
        size_bytes=requested_bytes(spec.resources),
        access_modes=tuple(spec.access_modes or ()),
        selector=label_selector(spec.selector),
        volume=volume,
        bound=bool(volume) and (is_stripped or phase == "Bound" or "pv.kubernetes.io/bind-completed" in annotations),
        selected_node=annotations.get("volume.kubernetes.io/selected-node", ""),
        deleting=bool(metadata.deletion_timestamp),
        lost=phase == "Lost",
        volume_mode=spec.volume_mode,
        uid=metadata.uid or "",
        manifest=obj,
        source=source,
    )


def parse_pv(obj: Object, source: str = "") -> Volume:
    parsed = decode_struct(kubernetes.PersistentVolume, obj)
    metadata, spec = parsed.metadata, parsed.spec or kubernetes.VolumeSpec()
    reference, csi = spec.claim_ref, spec.csi or kubernetes.CSISource()
    return Volume(
        name=metadata.name,
        storage_class=storage_class_name(metadata, spec.storage_class_name) or "",
        size_bytes=decode_amounts(spec.capacity).get("storage", 0),
        access_modes=tuple(spec.access_modes or ()),
        node_affinity=node_selector(spec.node_affinity.required) if spec.node_affinity else None,
        labels=metadata.labels or {},
        claim=f"{reference.namespace}/{reference.name}" if reference else "",
        claim_uid=(reference.uid or "") if reference else "",
        phase=(parsed.status.phase if parsed.status else None) or "Available",
        volume_mode=spec.volume_mode,
        reclaim_policy=spec.persistent_volume_reclaim_policy,
        csi_driver=csi.driver,
        csi_handle=csi.volume_handle,
        spec=obj.get("spec") or {},
    )


def parse_storage_class(obj: Object, source: str = "") -> StorageClass:
    parsed = decode_struct(kubernetes.StorageClass, obj)
    annotations, topologies = parsed.metadata.annotations or {}, parsed.allowed_topologies
    return StorageClass(
        name=parsed.metadata.name,
        provisioner=parsed.provisioner,
        binding_mode=parsed.volume_binding_mode,
        reclaim_policy=parsed.reclaim_policy,
        allowed_topologies=NodeSelector(tuple(_topology_term(t) for t in topologies)) if topologies else None,
        allow_volume_expansion=bool(parsed.allow_volume_expansion),
        parameters=parsed.parameters or {},
        default=find_default_storage_class([obj]) is not None,
        annotations=annotations,
    )


def parse_service(obj: Object, source: str = "") -> Service:
    parsed = decode_struct(kubernetes.Service, obj)
    metadata, spec = parsed.metadata, parsed.spec or kubernetes.ServiceSpec()
    # An ExternalName Service ignores its selector (ServiceSpec.selector in the API reference). Kustomize may add one.
    has_selector = spec.type != "ExternalName"
    return Service(
        namespace=metadata.namespace,
        name=metadata.name,
        type=spec.type,
        headless=spec.cluster_ip == "None",
        cluster_ip=spec.cluster_ip or "",
        selector=equal_labels(spec.selector) if spec.selector and has_selector else None,
        ports=tuple(
            ServicePort(
                name=p.name or "",
                port=p.port,
                target_port=p.target_port or p.port,
                node_port=p.node_port or 0,
                protocol=p.protocol,
            )
            for p in spec.ports or ()
        ),
        publish_not_ready_addresses=bool(spec.publish_not_ready_addresses),
        session_affinity=spec.session_affinity,
        external_traffic_policy=spec.external_traffic_policy or "Cluster",
        internal_traffic_policy=spec.internal_traffic_policy or "Cluster",
        traffic_distribution="" if has_topology_mode(metadata.annotations or {}) else spec.traffic_distribution or "",
        external_name=(spec.external_name or "") if spec.type == "ExternalName" else "",
        replaces=tuple(split_replaced_names((metadata.annotations or {}).get(REPLACES) or "")),
        owner=owner_reference(metadata),
        source=source,
    )


def parse_pdb(obj: Object, source: str = "") -> PodDisruptionBudget:
    parsed = decode_struct(kubernetes.PodDisruptionBudget, obj)
    metadata, spec = parsed.metadata, parsed.spec or kubernetes.PDBSpec()
    return PodDisruptionBudget(
        namespace=metadata.namespace,
        name=metadata.name,
        selector=label_selector(spec.selector),
        min_available=spec.min_available,
        max_unavailable=spec.max_unavailable,
        unhealthy_pod_eviction_policy=spec.unhealthy_pod_eviction_policy or "IfHealthyBudget",
        disruptions_allowed=(parsed.status.disruptions_allowed or 0) if parsed.status else 0,
        owner=owner_reference(metadata),
        source=source,
    )


def parse_csi_node(obj: Object, source: str = "") -> CSINode:
    parsed = decode_struct(kubernetes.CSINode, obj)
    drivers = (parsed.spec.drivers if parsed.spec else None) or ()
    limits = {d.name: d.allocatable.count for d in drivers if d.allocatable and d.allocatable.count is not None}
    topology_keys = {driver.name: tuple(driver.topology_keys or ()) for driver in drivers}
    return CSINode(name=parsed.metadata.name, limits=limits, topology_keys=topology_keys)


def parse_csi_driver(obj: Object, source: str = "") -> CSIDriver:
    parsed = decode_struct(kubernetes.CSIDriver, obj)
    spec = parsed.spec or kubernetes.CSIDriverSpec()
    return CSIDriver(
        name=parsed.metadata.name,
        attach_required=spec.attach_required,
        storage_capacity=bool(spec.storage_capacity),
        required_on_node=bool(spec.prevent_pod_scheduling_if_missing),
    )


def parse_csi_storage_capacity(obj: Object, source: str = "") -> CSIStorageCapacity:
    """Convert a CSIStorageCapacity. The size limit per volume is ``maximumVolumeSize``, or else ``capacity``."""
    parsed = decode_struct(kubernetes.CSIStorageCapacity, obj)
    largest = parsed.capacity if parsed.maximum_volume_size is None else parsed.maximum_volume_size
    return CSIStorageCapacity(
        name=parsed.metadata.name,
        storage_class=parsed.storage_class_name or "",
        node_topology=label_selector(parsed.node_topology),
        limit_bytes=None if largest is None else decode_amounts({"storage": largest})["storage"],
        capacity_bytes=decode_amounts({"storage": parsed.capacity or 0})["storage"],
    )


def parse_priority_class(obj: Object, source: str = "") -> PriorityClass:
    parsed = decode_struct(kubernetes.PriorityClass, obj)
    return PriorityClass(
        name=parsed.metadata.name,
        value=parsed.value or 0,
        manifest=obj,
    )


def _as_written(obj: Object, source: str = "") -> Object:
    return obj


REVISION = "deployment.kubernetes.io/revision"  # annotation on a Deployment and its ReplicaSets
READ_ERRORS = (AttributeError, KeyError, TypeError, ValueError)  # raised when a field has an unexpected shape
WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "ReplicationController", "Job", "CronJob")
POLICIES = ("NetworkPolicy", "Role", "ClusterRole", "RoleBinding", "ClusterRoleBinding", "ServiceAccount")
PARTLY_MODELLED = {"HorizontalPodAutoscaler": "scaling with load; only minReplicas and maxReplicas apply"}
# Kinds that need no Cluster entry and no note. Anything that gxsim uses from them is read separately.
PASSIVE_KINDS = (
    *("ConfigMap", "Secret", "Endpoints", "EndpointSlice", "Event", "Lease", "ControllerRevision", "PodTemplate"),
    *("CustomResourceDefinition", "APIService", "IngressClass", "RuntimeClass", "ComponentStatus", "VolumeAttachment"),
    "ClusterOperator",
    *("CertificateSigningRequest", "FlowSchema", "PriorityLevelConfiguration", "NodeMetrics", "PodMetrics"),
)

READERS: dict[str, tuple[str, Callable[[Object, str], Any]]] = {
    "Node": ("nodes", parse_node),
    "Pod": ("pods", decode_pod),
    "Service": ("services", parse_service),
    "PersistentVolumeClaim": ("claims", parse_pvc),
    "PersistentVolume": ("volumes", parse_pv),
    "StorageClass": ("storage_classes", parse_storage_class),
    "CSINode": ("csi_nodes", parse_csi_node),
    "CSIDriver": ("csi_drivers", parse_csi_driver),
    "CSIStorageCapacity": ("csi_storage_capacities", parse_csi_storage_capacity),
    "PodDisruptionBudget": ("disruption_budgets", parse_pdb),
    "PriorityClass": ("priority_classes", parse_priority_class),
    "ResourceQuota": ("quotas", _as_written),
    "LimitRange": ("limit_ranges", _as_written),
    **dict.fromkeys(WORKLOADS, ("workloads", parse_workload)),
    **dict.fromkeys(POLICIES, ("", _as_written)),
}
_CONVERTED = SharedResults[Document, tuple[float, Any]]()


def assemble_cluster(
    objects: Iterable[Object | tuple[Object, Document] | DecodedPod],
    on_error: Callable[[int, Exception], None] | None = None,
) -> Cluster:
    """Convert *objects*, each optionally paired with its Document, into a Cluster.

    Unsupported kinds are listed as unmodelled. For an object that cannot be read, *on_error* is called with its index,
    not counting earlier unreadable objects, and the error. Without *on_error*, the error is raised.
    """
    fields: dict[str, list[Any]] = defaultdict(list)
    namespaces: dict[str, Mapping[str, str]] = {}
    implied_namespaces: dict[str, Mapping[str, str]] = {}
    endpoints = []
    events: list[Object] = []
    configuring: list[Object] = []
    class_objects: list[Object] = []
    queued_namespaces: set[str] = set()
    webhook_configurations: list[FailClosedConfiguration] = []
    live_releases: list[Unmodelled] = []
    switched_off: list[tuple[Object, str]] = []
    taken_unix_s = 0.0
    index, cached = 0, cache_for("objects")
    for entry in objects:
        if isinstance(entry, DecodedPod):
            namespace = entry.pod.template.namespace
            fields["pods"].append(entry.pod)
            implied_namespaces[namespace] = {NAMESPACE_LABEL: namespace}
            taken_unix_s = max(taken_unix_s, entry.newest_unix_s)
            index += 1
            continue
        obj, document = entry if isinstance(entry, tuple) else (entry, None)
        source = document.source if document else ""
        try:
            if document and obj["kind"] in READERS:
                newest_s, typed = _CONVERTED.get(document, (obj,), partial(_convert, obj, source, cached))
            else:
                newest_s, typed = _convert(obj, source, cached)
            taken_unix_s = max(taken_unix_s, newest_s)
            kind, metadata = obj["kind"], obj.get("metadata")
            metadata = metadata if isinstance(metadata, dict) else {}
            if kind in REPORTING_KINDS:
                fields["status_reports"] += filter(None, [read_status_report(obj)])
                if is_switched_off(obj):
                    switched_off.append((obj, source))
            if kind == "Namespace":
                namespaces[metadata["name"]] = metadata.get("labels") or {}
            elif kind in ("Endpoints", "EndpointSlice"):
                endpoints.append(parse_endpoints(obj))
            elif is_network_policy(obj):
                fields["network_policies"].append(policy := parse_network_policy(obj, source))
                fields["unmodelled"] += unmodelled_policy(policy)
                if policy.namespace:
                    implied_namespaces[policy.namespace] = {NAMESPACE_LABEL: policy.namespace}
            elif kind in READERS and (kind not in KINDS or lookup_kind(obj)):
                if field := READERS[kind][0]:
                    fields[field].append(typed)
                if kind == "StorageClass":
                    class_objects.append(obj)
                fields["unmodelled"] += unmodelled_parts(obj, source)
                if metadata.get("namespace"):
                    implied_namespaces[metadata["namespace"]] = {NAMESPACE_LABEL: metadata["namespace"]}
            elif is_device_object(obj):
                field, parse = DEVICE_READERS[kind]
                fields[field].append(parse(obj))
            elif is_webhook_configuration(obj):
                webhook_configurations.append(parse_webhook_configuration(obj, source))
            elif kind == "Event" and obj.get("reason") == "FailedCreate":
                events.append(obj)
            elif kind in CONFIGURING_KINDS:
                configuring.append(obj)
            elif kind not in PASSIVE_KINDS:
                if pod_group := parse_pod_group(obj):  # the rest of it is not simulated
                    fields["pod_groups"].append(pod_group)
                if is_default_queue(obj):
                    queued_namespaces.add(object_namespace(obj))
                name = str(metadata.get("name") or "")
                reason = PARTLY_MODELLED.get(kind, KIND_NOT_MODELLED)
                # nearly every snapshot has some
                about = ABOUT_PATHS if kind in ROUTING_KINDS and metadata.get("uid") else ""
                unmodelled = Unmodelled(
                    kind=kind,
                    name=name,
                    source=source,
                    reason=reason,
                    about=about,
                    creator_of_pods=find_creator_of_pods(obj),
                    possible_server=find_possible_server(obj) if reason == KIND_NOT_MODELLED else None,
                    is_live=bool(metadata.get("uid")),
                )
                (live_releases if is_live_release(obj) else fields["unmodelled"]).append(unmodelled)
        except READ_ERRORS as error:
            if on_error is None:
                raise
            on_error(index, error)
            continue
        index += 1
    if switched_off:
        idle = build_idle_replica_sets(switched_off, fields["workloads"])
        fields["workloads"] += [parse_workload(obj, source) for obj, source in idle]
    if not fields["pods"]:  # otherwise the input has what they deploy
        fields["unmodelled"] += live_releases
    written = [entry for entry in endpoints if entry is not None]
    fields["services"] = list(with_endpoints(fields["services"], written, fields["pods"]))
    fields["unmodelled"] += unmodelled_fields(fields["workloads"], fields["pods"])
    if taint_rules := fields.pop("device_taint_rules", None):
        fields["resource_slices"] = list(apply_taint_rules(fields["resource_slices"], taint_rules))
    if fields["resource_slices"]:
        fields["nodes"] = mark_device_nodes(fields["nodes"], fields["resource_slices"])
        fields["resource_claims"] = list(link_claim_users(fields["resource_claims"], fields["pods"]))
        fields["unmodelled"] = [entry for entry in fields["unmodelled"] if entry.field != "resourceClaims"]
    if events:
        fields["workloads"] = list(_with_event_denials(fields["workloads"], events))
    if queued_namespaces:
        fields["workloads"] = [with_default_queue(workload, queued_namespaces) for workload in fields["workloads"]]
    default_class = find_default_storage_class(class_objects)  # Several may have the annotation.
    fields["storage_classes"] = [
        replace(known, default=False) if known.default and known.name != default_class else known
        for known in fields["storage_classes"]
    ]
    lists: dict[str, Any] = {name: tuple(values) for name, values in fields.items()}
    result = Cluster(
        namespaces=implied_namespaces | namespaces,
        api_servers=api_server_addresses(written),
        taken_unix_s=taken_unix_s or None,
        configurations=index_configurations(configuring),
        notes=tuple(entry.note for entry in fields["unmodelled"]),
        **lists,
    )
    return with_webhooks(with_extended_devices(result), webhook_configurations, namespaces.keys())


def _convert(obj: Object, source: str, cached: dict[Hashable, Any] | None) -> tuple[float, Any]:
    """Return the newest timestamp of *obj* in Unix seconds, and its typed form, which is None for an unsupported kind.

    *cached* holds earlier results by ``id(obj)``, and receives this one.
    """
    if cached and id(obj) in cached:
        newest_s, typed, _ = cached[id(obj)]
        return newest_s, typed if getattr(typed, "source", source) == source else replace(typed, source=source)
    newest_s, kind = newest_unix_s(obj), obj["kind"]
    field, parse = READERS.get(kind, ("", _as_written))
    typed = parse(obj, source) if field and (kind not in KINDS or lookup_kind(obj)) else None
    if cached is not None:
        cached[id(obj)] = newest_s, typed, obj
    return newest_s, typed


def index_configurations(objects: Iterable[Object]) -> Configurations:
    """Index the ConfigMaps and Secrets in *objects* by kind, namespace and name, without copying or decoding them."""
    return {
        (obj["kind"], object_namespace(obj), str(obj["metadata"].get("name"))): obj
        for obj in objects
        if obj["kind"] in CONFIGURING_KINDS and isinstance(obj.get("metadata"), dict)
    }


def newest_unix_s(obj: Object) -> float:
    """Return the newest timestamp in *obj* in Unix seconds, or 0. The times of custom resources may mean anything."""
    kind = obj["kind"]
    return newest_timestamp_s(obj) if kind in READERS or kind in PASSIVE_KINDS or kind == "Namespace" else 0.0


def _or_default(value: Any, default: Any) -> Any:
    return default if value is None else value


def _topology_term(term: kubernetes.TopologyTerm) -> NodeSelectorTerm:
    expressions = term.match_label_expressions or ()
    return NodeSelectorTerm(tuple(Requirement(e.key, "In", tuple(e.values)) for e in expressions))


def pod_spec_path(kind: str) -> FieldPath:
    """Return the path of the pod spec in an object of *kind*; empty if it has none."""
    if kind not in WORKLOADS:
        return ("spec",) if kind == "Pod" else ()
    if kind == "CronJob":
        return "spec", "jobTemplate", "spec", "template", "spec"
    return "spec", "template", "spec"
