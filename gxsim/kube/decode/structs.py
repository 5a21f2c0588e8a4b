"""msgspec structs for the Kubernetes fields that gxsim reads.

Exports may omit fields that the API server defaults, so those take their default from ``apiserver``. All other fields
may be absent or null, and their readers decide what that means. Quantities stay as written, because admission and quota
also read them from the plain object.
"""

from typing import Any, Literal

from msgspec import Struct, ValidationError, convert, field

from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE, DEFAULTS
from gxsim.kube.apiserver.defaulting import without_nulls

Labels = dict[str, Any] | None
Quantities = dict[str, Any] | None
IntOrText = int | str | None


class Fields(Struct, rename="camel", gc=False):
    """Base class of the API structs. It maps snake_case attributes to camelCase fields."""


def decode_struct[T](cls: type[T], obj: Any) -> T:
    """Decode the plain *obj* into the struct *cls*. Raise ValueError with the path of a wrongly typed field."""
    try:
        return convert(obj, cls, strict=False)
    except ValidationError:
        pass
    try:  # A field that has a default may also be null.
        return convert(without_nulls(obj), cls, strict=False)
    except ValidationError as error:
        raise ValueError(str(error)) from None


class OwnerReference(Fields):
    kind: str = ""
    name: str = ""
    uid: str = ""
    controller: bool | None = None


class ObjectMeta(Fields):
    name: str = ""
    namespace: str = DEFAULT_NAMESPACE
    uid: str | None = None
    labels: Labels = None
    annotations: Labels = None
    owner_references: list[OwnerReference] | None = None
    creation_timestamp: str | None = None
    deletion_timestamp: str | None = None
    deletion_grace_period_seconds: float | None = None


class Condition(Fields):
    type: str = ""
    status: str = ""
    reason: str | None = None
    message: str | None = None
    last_transition_time: str | None = None


# ---- selectors ------------------------------------------------------------------------------------------------------


class SelectorRequirement(Fields):
    key: str
    operator: str
    values: list[Any] | None = None


class LabelSelector(Fields):
    match_labels: Labels = None
    match_expressions: list[SelectorRequirement] | None = None


class NodeSelectorTerm(Fields):
    match_expressions: list[SelectorRequirement] | None = None
    match_fields: list[SelectorRequirement] | None = None


class NodeSelector(Fields):
    node_selector_terms: list[NodeSelectorTerm] | None = None


# ---- pods -----------------------------------------------------------------------------------------------------------


class Resources(Fields):
    requests: Quantities = None
    limits: Quantities = None


class Probe(Fields):
    initial_delay_seconds: float = 0.0
    period_seconds: float = float(DEFAULTS["Probe"]["periodSeconds"])
    timeout_seconds: float = float(DEFAULTS["Probe"]["timeoutSeconds"])
    success_threshold: int = DEFAULTS["Probe"]["successThreshold"]
    failure_threshold: int = DEFAULTS["Probe"]["failureThreshold"]
    termination_grace_period_seconds: float | None = None


class Sleep(Fields):
    seconds: float


class Exec(Fields):
    command: list[Any] | None = None


class Hook(Fields):
    sleep: Sleep | None = None
    exec: Exec | None = None


class Lifecycle(Fields):
    pre_stop: Hook | None = None


class ContainerPort(Fields):
    name: str | None = None
    host_port: int | None = None
    host_ip: str | None = field(default=None, name="hostIP")
    protocol: str = DEFAULTS["ContainerPort"]["protocol"]


class Container(Fields):
    name: str = ""
    image: str | None = None
    resources: Resources | None = None
    restart_policy: str | None = None
    image_pull_policy: str | None = None
    lifecycle: Lifecycle | None = None
    startup_probe: Probe | None = None
    readiness_probe: Probe | None = None
    liveness_probe: Probe | None = None
    ports: list[ContainerPort] | None = None


class PreferredSchedulingTerm(Fields):
    weight: int
    preference: NodeSelectorTerm


class NodeAffinity(Fields):
    required: NodeSelector | None = field(default=None, name="requiredDuringSchedulingIgnoredDuringExecution")
    preferred: list[PreferredSchedulingTerm] | None = field(
        default=None, name="preferredDuringSchedulingIgnoredDuringExecution"
    )


class PodAffinityTerm(Fields):
    topology_key: str | None = None
    label_selector: LabelSelector | None = None
    namespaces: list[str] | None = None
    namespace_selector: LabelSelector | None = None
    match_label_keys: list[str] | None = None
    mismatch_label_keys: list[str] | None = None


class WeightedPodAffinityTerm(Fields):
    weight: int
    pod_affinity_term: PodAffinityTerm


class PodAffinity(Fields):
    required: list[PodAffinityTerm] | None = field(default=None, name="requiredDuringSchedulingIgnoredDuringExecution")
    preferred: list[WeightedPodAffinityTerm] | None = field(
        default=None, name="preferredDuringSchedulingIgnoredDuringExecution"
    )


class Affinity(Fields):
    node_affinity: NodeAffinity | None = None
    pod_affinity: PodAffinity | None = None
    pod_anti_affinity: PodAffinity | None = None


class Toleration(Fields):
    key: str | None = None
    operator: str | None = None
    value: Any = None
    effect: str | None = None
    toleration_seconds: float | None = None


class TopologySpreadConstraint(Fields):
    topology_key: str
    max_skew: int
    when_unsatisfiable: str | None = None
    label_selector: LabelSelector | None = None
    min_domains: int | None = None
    node_affinity_policy: str | None = None
    node_taints_policy: str | None = None
    match_label_keys: list[str] | None = None


class SchedulingGate(Fields):
    name: str


class PodReadinessGate(Fields):
    condition_type: str = ""


class PodSpec(Fields):
    """A pod spec. ``volumes`` stay plain dicts because each volume source is read differently."""

    node_name: str | None = None
    containers: list[Container] | None = None
    readiness_gates: list[PodReadinessGate] | None = None
    init_containers: list[Container] | None = None
    node_selector: Labels = None
    affinity: Affinity | None = None
    tolerations: list[Toleration] | None = None
    topology_spread_constraints: list[TopologySpreadConstraint] | None = None
    priority: int | None = None
    priority_class_name: str | None = None
    preemption_policy: str = DEFAULTS["PriorityClass"]["preemptionPolicy"]
    volumes: list[dict[str, Any]] | None = None
    scheduling_gates: list[SchedulingGate] | None = None
    termination_grace_period_seconds: float = float(DEFAULTS["PodSpec"]["terminationGracePeriodSeconds"])
    active_deadline_seconds: float | None = None
    restart_policy: str = DEFAULTS["PodSpec"]["restartPolicy"]
    scheduler_name: str = DEFAULTS["PodSpec"]["schedulerName"]
    host_network: bool | None = None
    resources: Any = None
    overhead: Any = None


class Running(Fields):
    started_at: str | None = None


class Waiting(Fields):
    reason: str | None = None


class Terminated(Fields):
    started_at: str | None = None
    finished_at: str | None = None
    reason: Any = None


class ContainerState(Fields):
    running: Running | None = None
    waiting: Waiting | None = None
    terminated: Terminated | None = None


class ContainerStatus(Fields):
    name: str | None = None
    ready: bool | None = None
    state: ContainerState | None = None
    last_state: ContainerState | None = None
    restart_count: int | None = None


class PodIP(Fields):
    ip: str = ""


class PodStatus(Fields):
    phase: str | None = None
    reason: Any = None
    message: Any = None
    pod_ip: str | None = field(default=None, name="podIP")
    pod_ips: list[PodIP] | None = field(default=None, name="podIPs")
    conditions: list[Condition] | None = None
    start_time: str | None = None
    nominated_node_name: str | None = None
    container_statuses: list[ContainerStatus] | None = None
    init_container_statuses: list[ContainerStatus] | None = None


class Pod(Fields):
    metadata: ObjectMeta
    spec: PodSpec | None = None
    status: PodStatus | None = None


# ---- nodes ----------------------------------------------------------------------------------------------------------


class Taint(Fields):
    key: str
    value: Any = None
    effect: str | None = None
    time_added: str | None = None


class NodeSpec(Fields):
    provider_id: str | None = field(default=None, name="providerID")
    taints: list[Taint] | None = None
    unschedulable: bool | None = None
    pod_cidr: str | None = field(default=None, name="podCIDR")
    pod_cidrs: list[str] | None = field(default=None, name="podCIDRs")


class ContainerImage(Fields):
    names: list[str] | None = None
    size_bytes: int | None = None


class NodeInfo(Fields):
    kubelet_version: str | None = None
    boot_id: str | None = field(default=None, name="bootID")


class NodeAddress(Fields):
    address: str = ""


class NodeStatus(Fields):
    capacity: Quantities = None
    allocatable: Quantities = None
    conditions: list[Condition] | None = None
    images: list[ContainerImage] | None = None
    node_info: NodeInfo | None = None
    addresses: list[NodeAddress] | None = None


class Node(Fields):
    metadata: ObjectMeta
    spec: NodeSpec | None = None
    status: NodeStatus | None = None


# ---- workloads ------------------------------------------------------------------------------------------------------


class RollingUpdate(Fields):
    partition: int | None = None
    max_surge: IntOrText = None
    max_unavailable: IntOrText = None


class Strategy(Fields):
    type: str | None = None
    rolling_update: RollingUpdate | None = None


class Ordinals(Fields):
    start: int | None = None


class ClaimRetentionPolicy(Fields):
    when_scaled: str = DEFAULTS["StatefulSetPersistentVolumeClaimRetentionPolicy"]["whenScaled"]


class WorkloadSpec(Fields):
    """The spec fields of all workload kinds, except ``selector`` and ``template``.

    Deployments use ``strategy``, and StatefulSets and DaemonSets use ``updateStrategy``.
    """

    replicas: int = DEFAULTS["DeploymentSpec"]["replicas"]
    volume_claim_templates: list[dict[str, Any]] | None = None
    persistent_volume_claim_retention_policy: ClaimRetentionPolicy | None = None
    pod_management_policy: str = DEFAULTS["StatefulSetSpec"]["podManagementPolicy"]
    ordinals: Ordinals | None = None
    strategy: Strategy | None = None
    update_strategy: Strategy | None = None
    min_ready_seconds: float | None = None
    progress_deadline_seconds: float = float(DEFAULTS["DeploymentSpec"]["progressDeadlineSeconds"])
    revision_history_limit: int = DEFAULTS["DeploymentSpec"]["revisionHistoryLimit"]
    paused: bool | None = None


class OnExitCodes(Fields):
    operator: str
    values: list[int] | None = None
    container_name: str | None = None


class PodFailureRule(Fields):
    action: str
    on_exit_codes: OnExitCodes | None = None
    on_pod_conditions: list[Condition] | None = None


class PodFailurePolicy(Fields):
    rules: list[PodFailureRule] | None = None


class SuccessRule(Fields):
    succeeded_indexes: str | None = None
    succeeded_count: int | None = None


class SuccessPolicy(Fields):
    rules: list[SuccessRule] | None = None


class JobSpec(Fields):
    """A Job spec to which ``with_job_defaults`` has been applied."""

    parallelism: int
    backoff_limit: int
    pod_replacement_policy: str
    suspend: bool
    completions: int | None = None
    active_deadline_seconds: float | None = None
    ttl_seconds_after_finished: float | None = None
    pod_failure_policy: PodFailurePolicy | None = None
    completion_mode: str | None = None
    backoff_limit_per_index: int | None = None
    max_failed_indexes: int | None = None
    success_policy: SuccessPolicy | None = None


class CronJobSpec(Fields):
    schedule: str
    time_zone: str | None = None
    concurrency_policy: str = DEFAULTS["CronJobSpec"]["concurrencyPolicy"]
    starting_deadline_seconds: float | None = None
    suspend: bool = DEFAULTS["CronJobSpec"]["suspend"]
    successful_jobs_history_limit: int = DEFAULTS["CronJobSpec"]["successfulJobsHistoryLimit"]
    failed_jobs_history_limit: int = DEFAULTS["CronJobSpec"]["failedJobsHistoryLimit"]


class WorkloadStatus(Fields):
    """The status fields of all workload kinds. ``active`` is a pod count for a Job and a list for a CronJob."""

    observed_generation: int | None = None
    replicas: int | None = None
    ready_replicas: int | None = None
    updated_replicas: int | None = None
    current_number_scheduled: int | None = None
    desired_number_scheduled: int | None = None
    updated_number_scheduled: int | None = None
    number_ready: int | None = None
    update_revision: str | None = None
    current_revision: str | None = None
    active: int | list[Any] | None = None
    succeeded: int | None = None
    failed: int | None = None
    completed_indexes: str | None = None
    failed_indexes: str | None = None
    start_time: str | None = None
    completion_time: str | None = None
    last_schedule_time: str | None = None
    last_successful_time: str | None = None
    conditions: list[Condition] | None = None


# ---- storage --------------------------------------------------------------------------------------------------------


class ClaimSpec(Fields):
    storage_class_name: str | None = None
    resources: Resources | None = None
    access_modes: list[str] | None = None
    selector: LabelSelector | None = None
    volume_name: str | None = None
    volume_mode: str = DEFAULTS["PersistentVolumeClaimSpec"]["volumeMode"]


class Phase(Fields):
    phase: str | None = None


class PersistentVolumeClaim(Fields):
    metadata: ObjectMeta
    spec: ClaimSpec | None = None
    status: Phase | None = None


class ClaimReference(Fields):
    name: str
    namespace: str = DEFAULT_NAMESPACE
    uid: str | None = None


class CSISource(Fields):
    driver: str = ""
    volume_handle: str = ""


class VolumeNodeAffinity(Fields):
    required: NodeSelector | None = None


class VolumeSpec(Fields):
    storage_class_name: str | None = None
    capacity: Quantities = None
    access_modes: list[str] | None = None
    node_affinity: VolumeNodeAffinity | None = None
    claim_ref: ClaimReference | None = None
    volume_mode: str = DEFAULTS["PersistentVolumeSpec"]["volumeMode"]
    persistent_volume_reclaim_policy: str = DEFAULTS["PersistentVolumeSpec"]["persistentVolumeReclaimPolicy"]
    csi: CSISource | None = None


class PersistentVolume(Fields):
    metadata: ObjectMeta
    spec: VolumeSpec | None = None
    status: Phase | None = None


class TopologyRequirement(Fields):
    key: str
    values: list[str]


class TopologyTerm(Fields):
    match_label_expressions: list[TopologyRequirement] | None = None


class StorageClass(Fields):
    metadata: ObjectMeta
    provisioner: str = ""
    volume_binding_mode: str = DEFAULTS["StorageClass"]["volumeBindingMode"]
    reclaim_policy: str = DEFAULTS["StorageClass"]["reclaimPolicy"]
    allowed_topologies: list[TopologyTerm] | None = None
    allow_volume_expansion: bool | None = None
    parameters: dict[str, str] | None = None


class DriverAllocatable(Fields):
    count: int | None = None


class CSINodeDriver(Fields):
    name: str
    allocatable: DriverAllocatable | None = None
    topology_keys: list[str] | None = None


class CSINodeSpec(Fields):
    drivers: list[CSINodeDriver] | None = None


class CSINode(Fields):
    metadata: ObjectMeta
    spec: CSINodeSpec | None = None


class CSIDriverSpec(Fields):
    attach_required: bool = DEFAULTS["CSIDriverSpec"]["attachRequired"]
    prevent_pod_scheduling_if_missing: bool | None = None
    storage_capacity: bool | None = None


class CSIDriver(Fields):
    metadata: ObjectMeta
    spec: CSIDriverSpec | None = None


class CSIStorageCapacity(Fields):
    metadata: ObjectMeta
    storage_class_name: str | None = None
    node_topology: LabelSelector | None = None
    capacity: Any = None
    maximum_volume_size: Any = None


# ---- Services, PDBs and PriorityClasses -----------------------------------------------------------------------------


class ServicePort(Fields):
    port: int
    name: str | None = None
    target_port: IntOrText = None
    node_port: int | None = None
    protocol: str = DEFAULTS["ServicePort"]["protocol"]


class ServiceSpec(Fields):
    type: str = DEFAULTS["ServiceSpec"]["type"]
    cluster_ip: str | None = field(default=None, name="clusterIP")
    selector: Labels = None
    ports: list[ServicePort] | None = None
    publish_not_ready_addresses: bool | None = None
    external_name: str | None = None
    external_traffic_policy: str | None = None
    internal_traffic_policy: str | None = None
    traffic_distribution: str | None = None
    session_affinity: str = DEFAULTS["ServiceSpec"]["sessionAffinity"]


class Service(Fields):
    metadata: ObjectMeta
    spec: ServiceSpec | None = None


class TargetReference(Fields):
    kind: str | None = None
    namespace: str | None = None
    name: str = ""


class EndpointAddress(Fields):
    ip: str
    target_ref: TargetReference | None = None


class EndpointPort(Fields):
    port: int | None = None


class EndpointSubset(Fields):
    addresses: list[EndpointAddress] | None = None
    ports: list[EndpointPort] | None = None


class Endpoints(Fields):
    subsets: list[EndpointSubset] | None = None


class EndpointConditions(Fields):
    ready: bool | None = None


class Endpoint(Fields):
    addresses: list[str] | None = None
    conditions: EndpointConditions | None = None
    target_ref: TargetReference | None = None


class EndpointSlice(Fields):
    endpoints: list[Endpoint] | None = None
    ports: list[EndpointPort] | None = None


class PDBSpec(Fields):
    selector: LabelSelector | None = None
    min_available: IntOrText = None
    max_unavailable: IntOrText = None
    unhealthy_pod_eviction_policy: str | None = None


class PDBStatus(Fields):
    disruptions_allowed: int | None = None


class PodDisruptionBudget(Fields):
    metadata: ObjectMeta
    spec: PDBSpec | None = None
    status: PDBStatus | None = None


class PriorityClass(Fields):
    metadata: ObjectMeta
    value: int | None = None
    preemption_policy: str = DEFAULTS["PriorityClass"]["preemptionPolicy"]


# ---- admission webhooks ---------------------------------------------------------------------------------------------


class ServiceReference(Fields):
    namespace: str
    name: str
    path: str = ""
    port: int = 443  # SetDefaults_ServiceReference in kubernetes pkg/apis/admissionregistration/v1/defaults.go


class WebhookClientConfig(Fields):
    service: ServiceReference | None = None


class WebhookRule(Fields):
    operations: list[str] | None = None
    api_groups: list[str] | None = None
    api_versions: list[str] | None = None
    resources: list[str] | None = None
    scope: Literal["*", "Namespaced", "Cluster"] = "*"


class Webhook(Fields):
    """An admission webhook. The defaults of ``failurePolicy`` and ``timeoutSeconds`` depend on the API version."""

    name: str
    client_config: WebhookClientConfig
    rules: list[WebhookRule] | None = None
    failure_policy: Literal["Fail", "Ignore"] | None = None
    namespace_selector: LabelSelector | None = None
    object_selector: LabelSelector | None = None
    match_conditions: list[Any] | None = None
    timeout_seconds: int | None = None


class WebhookConfiguration(Fields):
    metadata: ObjectMeta
    webhooks: list[Webhook] | None = None
