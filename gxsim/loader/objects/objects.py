"""Every other object of the API's own shape into nouns, and a list of objects into a Cluster."""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from dataclasses import replace
from typing import Any

from gxsim.kube.apiserver.admission_context import namespace_of
from gxsim.kube.apiserver.default_values import DEFAULTS
from gxsim.kube.apiserver.kind_defaults import with_job_defaults
from gxsim.kube.apiserver.kinds import KINDS, kind_of
from gxsim.kube.apiserver.syntax import network
from gxsim.kube.decode import structs as kubernetes
from gxsim.kube.decode.pods import (
    WRITTEN,
    amounts,
    claim_template,
    class_of,
    epoch_s,
    owner_reference,
    pod,
    pod_template,
    requested_bytes,
)
from gxsim.kube.decode.selectors import equal_labels, label_selector, node_selector
from gxsim.kube.decode.structs import fields_of
from gxsim.loader.files.cache import results_of
from gxsim.loader.objects.denials import denial_of
from gxsim.loader.objects.endpoints import api_server_addresses, with_endpoints, written_endpoints
from gxsim.loader.objects.jobs import job_progress, job_rules
from gxsim.loader.objects.network_policies import is_network_policy, network_policy
from gxsim.loader.objects.not_modelled import has_topology_mode, unmodelled_parts, unmodelled_policy
from gxsim.loader.objects.pod_fields import unmodelled_fields
from gxsim.loader.objects.webhooks import Configuration, configuration, is_configuration, with_webhooks
from gxsim.model.base.notes import ABOUT_PATHS
from gxsim.model.k8s.cluster import (
    CONFIGURING_KINDS,
    KIND_NOT_MODELLED,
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
    StorageClass,
    Unmodelled,
    Volume,
    Workload,
)
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.node import Image, Node, Taint
from gxsim.model.k8s.pod import SAVED_NEEDS
from gxsim.model.k8s.selectors import LabelSelector, NodeSelector, NodeSelectorTerm, Requirement
from gxsim.model.k8s.webhook import NAMESPACE_LABEL

Object = Mapping[str, Any]


def node(obj: Object, source: str = "") -> Node:
    """A Node; allocatable falls back to capacity, and a node without conditions counts as Ready.

    A condition that says neither True nor False says that nothing is known.
    """
    read = fields_of(kubernetes.Node, obj)
    metadata, spec, status = read.metadata, read.spec or kubernetes.NodeSpec(), read.status or kubernetes.NodeStatus()
    capacity = amounts(status.capacity)
    ready = next((c for c in status.conditions or () if c.type == "Ready"), kubernetes.Condition(status="True"))
    return Node(
        name=metadata.name,
        uid=metadata.uid or "",
        labels={k: str(v) for k, v in (metadata.labels or {}).items()},
        annotations={k: str(v) for k, v in (metadata.annotations or {}).items()},
        capacity=capacity,
        allocatable=amounts(status.allocatable) or capacity,
        taints=tuple(
            Taint(t.key, str(t.value or ""), t.effect or "", epoch_s(t.time_added)) for t in spec.taints or ()
        ),
        unschedulable=bool(spec.unschedulable),
        images=tuple(Image(tuple(i.names or ()), i.size_bytes or 0) for i in status.images or ()),
        condition=ready.status if ready.status in ("True", "False") else "Unknown",
        condition_since_unix_s=epoch_s(ready.last_transition_time),
        kubelet_version=(status.node_info.kubelet_version or "") if status.node_info else "",
        boot_id=(status.node_info.boot_id or "") if status.node_info else "",
        addresses=tuple(address.address for address in status.addresses or ()),
        pod_networks=_pod_networks(spec),
        provider_id=spec.provider_id or "",
        source=source,
    )


def _pod_networks(spec: kubernetes.NodeSpec) -> tuple[str, ...]:
    """The ranges of the addresses of a node's pods, one for each version of IP. Raises ValueError as the API does."""
    given = spec.pod_cidrs or ([spec.pod_cidr] if spec.pod_cidr else [])
    for number, written in enumerate(given):
        if network(written) is None:
            raise ValueError(f'spec.podCIDRs[{number}]: Invalid value: "{written}": must be valid CIDR')
    return tuple(given)


def _own_pod_spec(workload_spec: Object, template: Object) -> Object:
    """The spec of the pods of *template*, less the volumes whose places claims of the StatefulSet take.

    See updateStorage in kubernetes pkg/controller/statefulset/stateful_set_utils.go.
    """
    spec = template.get("spec") or {}
    claimed = {(claim.get("metadata") or {}).get("name") for claim in workload_spec.get("volumeClaimTemplates") or ()}
    if not claimed or not any(volume["name"] in claimed for volume in spec.get("volumes") or ()):
        return spec
    return {**spec, "volumes": [volume for volume in spec["volumes"] if volume["name"] not in claimed]}


def workload(obj: Object, source: str = "") -> Workload:
    """A Deployment, StatefulSet, DaemonSet, ReplicaSet, ReplicationController, Job or CronJob."""
    kind, plain = obj["kind"], obj.get("spec") or {}
    metadata = fields_of(kubernetes.ObjectMeta, obj["metadata"])
    spec = fields_of(kubernetes.WorkloadSpec, plain)
    status = fields_of(kubernetes.WorkloadStatus, obj.get("status") or {})
    plain_run = plain["jobTemplate"]["spec"] if kind == "CronJob" else plain
    run = fields_of(kubernetes.JobSpec, with_job_defaults(plain_run))
    template = plain_run.get("template") or {}
    strategy = spec.strategy or spec.update_strategy or kubernetes.Strategy()
    rolling = strategy.rolling_update or kubernetes.RollingUpdate()
    rolling_defaults = DEFAULTS["RollingUpdateDaemonSet" if kind == "DaemonSet" else "RollingUpdateDeployment"]
    most_unavailable = 1 if kind == "StatefulSet" else rolling_defaults["maxUnavailable"]
    retention = spec.persistent_volume_claim_retention_policy or kubernetes.ClaimRetentionPolicy()
    history = spec.revision_history_limit
    end = _end(status) if kind == "Job" else None
    pod_spec = _own_pod_spec(plain, template)
    pods = pod_template(metadata.namespace, template.get("metadata") or {}, pod_spec, template.get(WRITTEN))
    if saved := (metadata.annotations or {}).get(SAVED_NEEDS):
        pods = replace(pods, saved_needs=str(saved))
    return Workload(
        kind=kind,
        namespace=metadata.namespace,
        name=metadata.name,
        template=pods,
        replicas=spec.replicas,
        selector=_workload_selector(kind, plain.get("selector")),
        labels=metadata.labels or {},
        owner=owner_reference(metadata),
        uid=metadata.uid or "",
        claim_templates=tuple(claim_template(t) for t in spec.volume_claim_templates or ()),
        claims_when_scaled=retention.when_scaled,
        pod_management_policy=spec.pod_management_policy,
        update_strategy=strategy.type or DEFAULTS["DeploymentStrategy"]["type"],
        partition=None if strategy.type and not strategy.rolling_update else rolling.partition or 0,
        first_ordinal=(spec.ordinals.start or 0) if spec.ordinals else 0,
        max_surge=_or(rolling.max_surge, rolling_defaults["maxSurge"]),
        max_unavailable=_or(rolling.max_unavailable, most_unavailable),
        min_ready_s=spec.min_ready_seconds or 0.0,
        progress_deadline_s=spec.progress_deadline_seconds,
        revision_history_limit=None if history == DEFAULTS["DeploymentSpec"]["revisionHistoryLimit"] else history,
        paused=bool(spec.paused),
        completions=run.completions,
        parallelism=run.parallelism,
        backoff_limit=run.backoff_limit,
        active_deadline_s=run.active_deadline_seconds,
        ttl_s=run.ttl_seconds_after_finished,
        pod_replacement_policy=run.pod_replacement_policy,
        job_rules=job_rules(run),
        job_progress=job_progress(status),
        suspend=run.suspend,
        finished=end is not None,
        cron=_cron_schedule(fields_of(kubernetes.CronJobSpec, plain)) if kind == "CronJob" else None,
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
        refused=_refused(kind, spec.replicas, status),
        source=source,
    )


def _was_available(status: kubernetes.WorkloadStatus) -> bool:
    """Whether all pods of a Deployment's present template have been available (DeploymentComplete)."""
    true = (condition for condition in status.conditions or () if condition.status == "True")
    return any(condition.type == "Progressing" and condition.reason == "NewReplicaSetAvailable" for condition in true)


def _present_pods(kind: str, status: kubernetes.WorkloadStatus) -> int | None:
    """How many pods of the present template *status* counts; None where it does not."""
    counts = {"Deployment": status.updated_replicas, "DaemonSet": status.current_number_scheduled}
    count = counts.get(kind, status.replicas)
    return 0 if count is None and (status.observed_generation or status.conditions) else count


def _refused(kind: str, replicas: int, status: kubernetes.WorkloadStatus) -> Denial | None:
    """Why the cluster refuses to create more pods, by *status*; None where it refuses none.

    ReplicaSets and ReplicationControllers have a condition until a try succeeds, and their Deployments repeat it
    (calculateStatus in kubernetes pkg/controller/replicaset/replica_set_utils.go, getReplicaFailures in
    pkg/controller/deployment/progress.go). Others only have fewer pods than they want, which Events explain.
    """
    conditions = [c for c in status.conditions or () if c.type == "ReplicaFailure" and c.status == "True"]
    refusal = next((c for c in conditions if c.reason == "FailedCreate"), None)
    if refusal is not None:
        return denial_of(refusal.message or "")
    counts = {
        "StatefulSet": (status.replicas, replicas),
        "DaemonSet": (status.current_number_scheduled, status.desired_number_scheduled or 0),
        "Job": (None if status.active or status.succeeded or status.failed else 0, 1 if status.start_time else 0),
    }
    pods, desired = counts.get(kind, (None, 0))
    return None if pods is None or pods >= desired else Denial(problem="")


def _with_reasons(workloads: Iterable[Workload], events: Iterable[Object]) -> Iterator[Workload]:
    """*workloads*, those whose pods are refused with what *events* say of the reason."""
    denials: dict[tuple[str | None, ...], Denial] = {}
    for event in events:
        about = event.get("involvedObject") or event.get("regarding") or {}
        message = str(event.get("message") or event.get("note") or "")
        key = (about.get("kind"), about.get("namespace"), about.get("name"))
        denials[key] = denial_of(message)
    for workload in workloads:
        denial = denials.get(workload.full_key)
        unexplained = workload.refused is not None and not workload.refused.problem
        yield replace(workload, refused=denial) if unexplained and denial else workload


def _workload_selector(kind: str, selector: Object | None) -> LabelSelector | None:
    """The selector of a workload; a ReplicationController writes labels alone."""
    if selector is None or (kind == "ReplicationController" and not selector):
        return None
    if kind == "ReplicationController":
        return equal_labels(selector)
    return label_selector(fields_of(kubernetes.LabelSelector, selector))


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


def _end(status: kubernetes.WorkloadStatus) -> kubernetes.Condition | None:
    """The condition that says that a Job is over: Complete or Failed."""
    over = (c for c in status.conditions or () if c.type in ("Complete", "Failed") and c.status == "True")
    return next(over, None)


def claim(obj: Object, source: str = "") -> Claim:
    read = fields_of(kubernetes.PersistentVolumeClaim, obj)
    metadata, spec = read.metadata, read.spec or kubernetes.ClaimSpec()
    phase = read.status.phase if read.status else None
    annotations = metadata.annotations or {}
    volume = spec.volume_name or ""
    return Claim(
        namespace=metadata.namespace,
        name=metadata.name,
        storage_class=class_of(metadata, spec.storage_class_name),
        size_bytes=requested_bytes(spec.resources),
        access_modes=tuple(spec.access_modes or ()),
        selector=label_selector(spec.selector),
        volume=volume,
        bound=bool(volume) and ("pv.kubernetes.io/bind-completed" in annotations or phase == "Bound"),
        selected_node=annotations.get("volume.kubernetes.io/selected-node", ""),
        deleting=bool(metadata.deletion_timestamp),
        lost=phase == "Lost",
        volume_mode=spec.volume_mode,
        uid=metadata.uid or "",
        manifest=obj,
        source=source,
    )


def volume(obj: Object, source: str = "") -> Volume:
    read = fields_of(kubernetes.PersistentVolume, obj)
    metadata, spec = read.metadata, read.spec or kubernetes.VolumeSpec()
    reference, csi = spec.claim_ref, spec.csi or kubernetes.CSISource()
    return Volume(
        name=metadata.name,
        storage_class=class_of(metadata, spec.storage_class_name) or "",
        size_bytes=amounts(spec.capacity).get("storage", 0),
        access_modes=tuple(spec.access_modes or ()),
        node_affinity=node_selector(spec.node_affinity.required) if spec.node_affinity else None,
        labels=metadata.labels or {},
        claim=f"{reference.namespace}/{reference.name}" if reference else "",
        claim_uid=(reference.uid or "") if reference else "",
        phase=(read.status.phase if read.status else None) or "Available",
        volume_mode=spec.volume_mode,
        reclaim_policy=spec.persistent_volume_reclaim_policy,
        csi_driver=csi.driver,
        csi_handle=csi.volume_handle,
        spec=obj.get("spec") or {},
    )


def storage_class(obj: Object, source: str = "") -> StorageClass:
    read = fields_of(kubernetes.StorageClass, obj)
    annotations, topologies = read.metadata.annotations or {}, read.allowed_topologies
    return StorageClass(
        name=read.metadata.name,
        provisioner=read.provisioner,
        binding_mode=read.volume_binding_mode,
        reclaim_policy=read.reclaim_policy,
        allowed_topologies=NodeSelector(tuple(_topology_term(t) for t in topologies)) if topologies else None,
        allow_volume_expansion=bool(read.allow_volume_expansion),
        parameters=read.parameters or {},
        default=annotations.get("storageclass.kubernetes.io/is-default-class") == "true",
        annotations=annotations,
    )


def service(obj: Object, source: str = "") -> Service:
    read = fields_of(kubernetes.Service, obj)
    metadata, spec = read.metadata, read.spec or kubernetes.ServiceSpec()
    return Service(
        namespace=metadata.namespace,
        name=metadata.name,
        type=spec.type,
        headless=spec.cluster_ip == "None",
        cluster_ip=spec.cluster_ip or "",
        selector=equal_labels(spec.selector) if spec.selector else None,
        ports=tuple(
            ServicePort(
                name=p.name or "",
                port=p.port,
                target_port=p.target_port or p.port,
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
        owner=owner_reference(metadata),
        source=source,
    )


def disruption_budget(obj: Object, source: str = "") -> PodDisruptionBudget:
    read = fields_of(kubernetes.PodDisruptionBudget, obj)
    metadata, spec = read.metadata, read.spec or kubernetes.BudgetSpec()
    return PodDisruptionBudget(
        namespace=metadata.namespace,
        name=metadata.name,
        selector=label_selector(spec.selector),
        min_available=spec.min_available,
        max_unavailable=spec.max_unavailable,
        unhealthy_pod_eviction_policy=spec.unhealthy_pod_eviction_policy or "IfHealthyBudget",
        disruptions_allowed=(read.status.disruptions_allowed or 0) if read.status else 0,
        owner=owner_reference(metadata),
        source=source,
    )


def csi_node(obj: Object, source: str = "") -> CSINode:
    read = fields_of(kubernetes.CSINode, obj)
    drivers = (read.spec.drivers if read.spec else None) or ()
    limits = {d.name: d.allocatable.count for d in drivers if d.allocatable and d.allocatable.count is not None}
    topology_keys = {driver.name: tuple(driver.topology_keys or ()) for driver in drivers}
    return CSINode(name=read.metadata.name, limits=limits, topology_keys=topology_keys)


def csi_driver(obj: Object, source: str = "") -> CSIDriver:
    read = fields_of(kubernetes.CSIDriver, obj)
    spec = read.spec or kubernetes.CSIDriverSpec()
    return CSIDriver(
        name=read.metadata.name,
        attach_required=spec.attach_required,
        storage_capacity=bool(spec.storage_capacity),
    )


def csi_storage_capacity(obj: Object, source: str = "") -> CSIStorageCapacity:
    read = fields_of(kubernetes.CSIStorageCapacity, obj)
    largest = read.capacity if read.maximum_volume_size is None else read.maximum_volume_size
    return CSIStorageCapacity(
        name=read.metadata.name,
        storage_class=read.storage_class_name or "",
        node_topology=label_selector(read.node_topology),
        limit_bytes=None if largest is None else amounts({"storage": largest})["storage"],
        capacity_bytes=amounts({"storage": read.capacity or 0})["storage"],
    )


def priority_class(obj: Object, source: str = "") -> PriorityClass:
    read = fields_of(kubernetes.PriorityClass, obj)
    return PriorityClass(
        name=read.metadata.name,
        value=read.value or 0,
        manifest=obj,
    )


def _as_written(obj: Object, source: str = "") -> Object:
    return obj


REVISION = "deployment.kubernetes.io/revision"  # annotation of a Deployment, and of the ReplicaSets that it makes
READ_ERRORS = (AttributeError, KeyError, TypeError, ValueError)  # what a reader raises where a field has another shape
WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "ReplicationController", "Job", "CronJob")
POLICIES = ("NetworkPolicy", "Role", "ClusterRole", "RoleBinding", "ClusterRoleBinding", "ServiceAccount")
PARTLY_MODELLED = {"HorizontalPodAutoscaler": "scaling with load; only minReplicas and maxReplicas apply"}
# Their existence changes nothing: what is read of them, if anything, is read before.
NAMED_ONLY = (
    *("ConfigMap", "Secret", "Endpoints", "EndpointSlice", "Event", "Lease", "ControllerRevision", "PodTemplate"),
    *("CustomResourceDefinition", "APIService", "IngressClass", "RuntimeClass", "ComponentStatus", "VolumeAttachment"),
    *("CertificateSigningRequest", "FlowSchema", "PriorityLevelConfiguration", "NodeMetrics", "PodMetrics"),
)

READERS: dict[str, tuple[str, Callable[[Object, str], Any]]] = {
    "Node": ("nodes", node),
    "Pod": ("pods", pod),
    "Service": ("services", service),
    "PersistentVolumeClaim": ("claims", claim),
    "PersistentVolume": ("volumes", volume),
    "StorageClass": ("storage_classes", storage_class),
    "CSINode": ("csi_nodes", csi_node),
    "CSIDriver": ("csi_drivers", csi_driver),
    "CSIStorageCapacity": ("csi_storage_capacities", csi_storage_capacity),
    "PodDisruptionBudget": ("disruption_budgets", disruption_budget),
    "PriorityClass": ("priority_classes", priority_class),
    "ResourceQuota": ("quotas", _as_written),
    "LimitRange": ("limit_ranges", _as_written),
    **dict.fromkeys(WORKLOADS, ("workloads", workload)),
    **dict.fromkeys(POLICIES, ("", _as_written)),
}


def cluster(
    objects: Iterable[Object | tuple[Object, str]],
    unreadable: Callable[[int, Exception], None] | None = None,
) -> Cluster:
    """All *objects* (each alone or with its ``file:line``) as one Cluster; kinds gxsim does not model are listed.

    *unreadable* is called with the place of each object that cannot be read, counted without those before it, and the
    error; without it the error is raised.
    """
    fields: dict[str, list[Any]] = defaultdict(list)
    namespaces: dict[str, Mapping[str, str]] = {}
    used: dict[str, Mapping[str, str]] = {}
    endpoints = []
    events: list[Object] = []
    configuring: list[Object] = []
    of_webhooks: list[Configuration] = []
    taken = 0.0
    index, known = 0, results_of("objects")
    for item in objects:
        obj, source = item if isinstance(item, tuple) else (item, "")
        try:
            newest_s, typed = _read(obj, source, known)
            taken = max(taken, newest_s)
            kind, metadata = obj["kind"], obj.get("metadata")
            metadata = metadata if isinstance(metadata, dict) else {}
            if kind == "Namespace":
                namespaces[metadata["name"]] = metadata.get("labels") or {}
            elif kind in ("Endpoints", "EndpointSlice"):
                endpoints.append(written_endpoints(obj))
            elif is_network_policy(obj):
                fields["network_policies"].append(policy := network_policy(obj, source))
                fields["unmodelled"] += unmodelled_policy(policy)
                if policy.namespace:
                    used[policy.namespace] = {NAMESPACE_LABEL: policy.namespace}
            elif kind in READERS and (kind not in KINDS or kind_of(obj)):
                if field := READERS[kind][0]:
                    fields[field].append(typed)
                fields["unmodelled"] += unmodelled_parts(obj, source)
                if metadata.get("namespace"):
                    used[metadata["namespace"]] = {NAMESPACE_LABEL: metadata["namespace"]}
            elif is_configuration(obj):
                of_webhooks.append(configuration(obj, source))
            elif kind == "Event" and obj.get("reason") == "FailedCreate":
                events.append(obj)
            elif kind in CONFIGURING_KINDS:
                configuring.append(obj)
            elif kind not in NAMED_ONLY:
                name = str(metadata.get("name") or "")
                if kind in READERS:  # of another group, as Service.serving.knative.dev
                    kind = f"{kind}.{str(obj.get('apiVersion')).rpartition('/')[0]}"
                reason = PARTLY_MODELLED.get(kind, KIND_NOT_MODELLED)
                about = ABOUT_PATHS if kind == "Ingress" and metadata.get("uid") else ""  # any snapshot has some
                fields["unmodelled"].append(Unmodelled(kind=kind, name=name, source=source, reason=reason, about=about))
        except READ_ERRORS as error:
            if unreadable is None:
                raise
            unreadable(index, error)
            continue
        index += 1
    written = [entry for entry in endpoints if entry is not None]
    fields["services"] = list(with_endpoints(fields["services"], written, fields["pods"]))
    fields["unmodelled"] += unmodelled_fields(fields["workloads"], fields["pods"])
    if events:
        fields["workloads"] = list(_with_reasons(fields["workloads"], events))
    lists: dict[str, Any] = {name: tuple(values) for name, values in fields.items()}
    result = Cluster(
        namespaces=used | namespaces,
        api_servers=api_server_addresses(written),
        taken_unix_s=taken or None,
        configurations=configurations_of(configuring),
        notes=tuple(entry.note for entry in fields["unmodelled"]),
        **lists,
    )
    return with_webhooks(result, of_webhooks, namespaces.keys())


def _read(obj: Object, source: str, known: dict[Hashable, Any] | None) -> tuple[float, Any]:
    """The newest time of *obj*, and what the reader of its kind makes of it; *known* are those of an earlier input."""
    if known and id(obj) in known:
        newest_s, typed, _ = known[id(obj)]
        return newest_s, typed if getattr(typed, "source", source) == source else replace(typed, source=source)
    newest_s, kind = newest_unix_s(obj), obj["kind"]
    field, read = READERS.get(kind, ("", _as_written))
    typed = read(obj, source) if field and (kind not in KINDS or kind_of(obj)) else None
    if known is not None:
        known[id(obj)] = newest_s, typed, obj
    return newest_s, typed


def configurations_of(objects: Iterable[Object]) -> Configurations:
    """The ConfigMaps and Secrets among *objects*; none is copied or decoded."""
    return {
        (obj["kind"], namespace_of(obj), str(obj["metadata"].get("name"))): obj
        for obj in objects
        if obj["kind"] in CONFIGURING_KINDS and isinstance(obj.get("metadata"), dict)
    }


def newest_unix_s(obj: Object) -> float:
    """The newest of the times at which something happened to *obj*, in seconds since 1970; 0 where it has none.

    The deletion timestamp does not count: it lies ahead by the grace period. Custom resources are not asked, as their
    times may mean anything.
    """
    kind, status, spec = obj["kind"], obj.get("status") or {}, obj.get("spec") or {}
    if kind not in READERS and kind not in NAMED_ONLY and kind != "Namespace":
        return 0.0
    times = [(obj.get("metadata") or {}).get("creationTimestamp")]
    if kind == "Lease":
        times.append(spec.get("renewTime"))
    elif kind == "Event":
        times += [obj.get("lastTimestamp"), obj.get("eventTime"), (obj.get("series") or {}).get("lastObservedTime")]
    else:
        times += map(status.get, ("startTime", "completionTime", "lastScheduleTime"))
    for condition in status.get("conditions") or ():
        times += map(condition.get, ("lastHeartbeatTime", "lastTransitionTime", "lastUpdateTime"))
    for container in status.get("containerStatuses") or ():
        for state in (container.get("state") or {}, container.get("lastState") or {}):
            for change in state.values():
                times += change.get("startedAt"), change.get("finishedAt")
    return max([epoch_s(time) or 0.0 for time in set(times) if time] or [0.0])


def _or(value: Any, default: Any) -> Any:
    return default if value is None else value


def _topology_term(term: kubernetes.TopologyTerm) -> NodeSelectorTerm:
    expressions = term.match_label_expressions or ()
    return NodeSelectorTerm(tuple(Requirement(e.key, "In", tuple(e.values)) for e in expressions))
