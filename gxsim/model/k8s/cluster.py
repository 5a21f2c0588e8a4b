"""Everything manifests say: the desired state, and what a snapshot already binds."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from gxsim.model.base.notes import NOT_MODELLED, Note
from gxsim.model.k8s.control_plane import Flag
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.hpa import Autoscaler
from gxsim.model.k8s.job import COUNT, JobProgress, JobRules
from gxsim.model.k8s.metrics import Measured
from gxsim.model.k8s.names import NamespacedName
from gxsim.model.k8s.network_policy import NetworkPolicy
from gxsim.model.k8s.node import Node, Taint
from gxsim.model.k8s.pod import ClaimTemplate, Container, OwnerReference, Pod, PodTemplate
from gxsim.model.k8s.pod_security import NamespaceSecurity
from gxsim.model.k8s.rbac import Written
from gxsim.model.k8s.selectors import LabelSelector, NodeSelector
from gxsim.model.k8s.webhook import Webhook


@dataclass(frozen=True, slots=True, kw_only=True)
class Claim(NamespacedName):
    """A PersistentVolumeClaim; ``volume`` names the PersistentVolume once it is bound.

    ``storage_class`` None means that the field is absent and no default class filled it. ``manifest`` is the object
    as admission judges it. *assumed* says that the input lacks it, and that a pod needs it; *missing* that it only
    stands in for the claim of a running pod which the cluster no longer has, so that no other pod finds it.
    """

    namespace: str
    name: str
    storage_class: str | None
    size_bytes: int
    access_modes: tuple[str, ...] = ("ReadWriteOnce",)
    selector: LabelSelector | None = None
    volume: str = ""
    bound: bool = False
    selected_node: str = ""
    deleting: bool = False
    lost: bool = False
    volume_mode: str = "Filesystem"
    uid: str = ""
    manifest: Mapping[str, Any] = field(default_factory=dict)
    source: str = ""
    assumed: bool = False
    missing: bool = False
    pod: str = ""  # for whose ephemeral volume gxsim made it
    pod_row: int = -1  # tells the volumes of pods of one name apart


@dataclass(frozen=True, slots=True, kw_only=True)
class Volume:
    """A PersistentVolume; ``node_affinity`` None reaches every node; ``claim`` is ``namespace/name`` of its claimRef.

    ``csi_driver`` and ``csi_handle`` are empty for other kinds of volume; ``spec`` is the object's spec as written.
    """

    name: str
    storage_class: str
    size_bytes: int
    access_modes: tuple[str, ...] = ("ReadWriteOnce",)
    node_affinity: NodeSelector | None = None
    labels: Mapping[str, str] = field(default_factory=dict)
    claim: str = ""
    claim_uid: str = ""
    phase: str = "Available"
    volume_mode: str = "Filesystem"
    reclaim_policy: str = "Delete"
    csi_driver: str = ""
    csi_handle: str = ""
    is_new: bool = field(default=False, compare=False)  # made by gxsim, after the input was saved
    spec: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class StorageClass:
    """*missing* says that the class is not in the input, *assumed* that nothing there names its provisioner either."""

    name: str
    provisioner: str = ""
    binding_mode: str = "Immediate"
    reclaim_policy: str = "Delete"
    allowed_topologies: NodeSelector | None = None
    allow_volume_expansion: bool = False
    parameters: Mapping[str, str] = field(default_factory=dict)
    default: bool = False
    annotations: Mapping[str, str] = field(default_factory=dict)
    missing: bool = False
    assumed: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class CronSchedule:
    """What a CronJob says beside its Job; ``time_zone`` None is UTC, ``starting_deadline_s`` None never ends."""

    schedule: str
    time_zone: str | None = None
    concurrency_policy: str = "Allow"
    starting_deadline_s: float | None = None
    suspend: bool = False
    successful_history: int = 3
    failed_history: int = 1


# Kinds whose controllers replace pods, also by those of another template.
REPLACING_PODS = ("Deployment", "ReplicaSet", "ReplicationController", "StatefulSet", "DaemonSet")
WITH_REPLICAS = ("Deployment", "ReplicaSet", "ReplicationController", "StatefulSet")


@dataclass(frozen=True, slots=True, kw_only=True)
class Workload(NamespacedName):
    """A controller's desired state. *kind* is Deployment, StatefulSet, DaemonSet, ReplicaSet, Job or CronJob.

    ``max_surge`` and ``max_unavailable`` are as written: a count, or a percentage such as ``25%``. ``update_strategy``
    is RollingUpdate, Recreate or OnDelete, and ``partition`` None where it has no ``rollingUpdate``. A ReplicaSet of
    the input that a Deployment owns carries ``owner``. A Job without ``completions`` is done when one of its pods has
    succeeded and none is left; ``finished`` says that it was over when it was read. Fields of a CronJob's Job stand
    here, its own in ``cron``.

    What a snapshot says beside the desired state: ``update_revision`` and ``current_revision`` of a StatefulSet (values
    of its pods' ``controller-revision-hash``), or the number that a Deployment and its newest ReplicaSet share;
    ``was_available``: all pods of a Deployment's present template have been so;
    ``active``, ``succeeded`` and ``failed`` pods of a Job, when it started and ended; ``active`` Jobs of a CronJob,
    when it last made one; when the object was made; how many pods of its present template exist; and why new ones are
    ``refused``, empty where the input does not have the API server's words. Absent in manifests.

    ``claims_when_scaled`` is Retain, or Delete where the claims of a StatefulSet's pod go with it when there are to be
    fewer replicas. ``revision_history_limit`` of a Deployment is None where it is the API's default.

    ``job_rules`` has the policies of a Job, and ``job_progress`` what a snapshot says of its indexes and its end.

    ``live`` is the same workload as the snapshot has it, where a manifest beside the snapshot changes its pods;
    ``added`` says that only the manifest has it.
    """

    kind: str
    namespace: str
    name: str
    template: PodTemplate
    replicas: int = 1
    selector: LabelSelector | None = None
    labels: Mapping[str, str] = field(default_factory=dict)
    owner: OwnerReference | None = None
    uid: str = ""
    claim_templates: tuple[ClaimTemplate, ...] = ()
    claims_when_scaled: str = "Retain"
    pod_management_policy: str = "OrderedReady"
    update_strategy: str = "RollingUpdate"
    partition: int | None = 0
    first_ordinal: int = 0
    max_surge: int | str = "25%"
    max_unavailable: int | str = "25%"
    min_ready_s: float = 0.0
    progress_deadline_s: float = 600.0
    revision_history_limit: int | None = None
    paused: bool = False
    completions: int | None = 1
    parallelism: int = 1
    backoff_limit: int = 6
    active_deadline_s: float | None = None
    ttl_s: float | None = None
    pod_replacement_policy: str = "TerminatingOrFailed"
    job_rules: JobRules = field(default_factory=JobRules)
    job_progress: JobProgress = field(default_factory=JobProgress)
    suspend: bool = False
    finished: bool = False
    cron: CronSchedule | None = None
    created_unix_s: float | None = None
    live: "Workload | None" = None
    added: bool = False
    update_revision: str = ""
    current_revision: str = ""
    was_available: bool = False
    succeeded: int = 0
    failed: int = 0
    started_unix_s: float | None = None
    finished_unix_s: float | None = None
    last_schedule_unix_s: float | None = None
    last_success_unix_s: float | None = None
    present_pods: int | None = None
    refused: Denial | None = None
    source: str = ""

    @property
    def operator_owner(self) -> OwnerReference | None:
        """The custom resource whose operator manages this workload and reverts manual edits, if any."""
        return self.owner if self.owner and self.owner.is_custom_resource else None

    @property
    def is_reconciled(self) -> bool:
        """True if an owner would revert manual edits. A ReplicaSet stands in for a Deployment that the input lacks."""
        return bool(self.operator_owner if self.kind == "ReplicaSet" else self.owner)

    @property
    def on_disruption(self) -> str:
        """What a Job does about pods that were evicted or preempted: Count, Ignore, FailIndex or FailJob."""
        return next((rule.action for rule in self.job_rules.failure_rules if rule.on_disruption), COUNT)

    @property
    def full_key(self) -> tuple[str, str, str]:
        """Kind, namespace and name, which no other workload shares."""
        return self.kind, self.namespace, self.name

    @property
    def owner_key(self) -> tuple[str, str, str] | None:
        """The same of the workload that made it; None without one."""
        return (self.owner.kind, self.namespace, self.owner.name) if self.owner else None


WEB_PORTS = (80, 443)
NOT_FOR_USERS = ("metrics", "webhook")  # in names of ports


@dataclass(frozen=True, slots=True, kw_only=True)
class ServicePort:
    name: str
    port: int
    target_port: int | str
    protocol: str = "TCP"

    @property
    def is_for_users(self) -> bool:
        """Whether its name does not say that Prometheus or the API server calls it."""
        return not any(word in self.name for word in NOT_FOR_USERS)

    def is_port_of(self, template: PodTemplate) -> bool:
        """Whether pods of *template* have this port: a number always, a name if a container gives it to a port.

        Source: FindPort in kubernetes staging/src/k8s.io/endpointslice/utils.go.
        """
        return isinstance(self.target_port, int) or (self.target_port, self.protocol) in template.named_ports


@dataclass(frozen=True, slots=True, kw_only=True)
class Service(NamespacedName):
    """``selector`` None selects nothing: what writes the Service's endpoints decides which pods it has.

    ``endpoints`` are then those pods as ``namespace/name``, None where the input does not say, and
    ``outside_endpoints`` are addresses of no pod, such as a database outside the cluster. ``live`` is the Service as
    the snapshot has it, where a manifest beside the snapshot changes its selector or its ports. ``called_ports`` are
    the numbers or names of those ports that routes or the settings of callers name.
    """

    namespace: str
    name: str
    type: str = "ClusterIP"
    headless: bool = False
    cluster_ip: str = field(default="", compare=False)
    selector: LabelSelector | None = None
    endpoints: tuple[str, ...] | None = None
    outside_endpoints: tuple[str, ...] = ()
    ports: tuple[ServicePort, ...] = ()
    called_ports: tuple[int | str, ...] = field(default=(), compare=False)
    publish_not_ready_addresses: bool = False
    session_affinity: str = "None"
    external_traffic_policy: str = "Cluster"
    internal_traffic_policy: str = "Cluster"
    traffic_distribution: str = ""
    external_name: str = ""
    owner: OwnerReference | None = None
    live: "Service | None" = None
    source: str = ""

    def beside(self, live: "Service") -> "Service":
        """The Service as a change of *live*, which it names where that may reach other pods."""
        if live is self and self.live is None:
            return self
        same = live.selector == self.selector and live.headless == self.headless and live._targets == self._targets
        return replace(self, live=None if same else live)

    @property
    def _targets(self) -> set[tuple[Any, str]]:
        return {(port.target_port, port.protocol) for port in self.ports}

    def container_in(self, template: PodTemplate) -> Container:
        """The container of *template* that serves the requests to this Service: the likeliest of those that may."""
        return self.containers_in(template)[0]

    def containers_in(self, template: PodTemplate) -> list[Container]:
        """The containers of *template* that may serve, the likeliest first; more than one where that is a guess.

        They are those with the ports that are called, or with any port of the Service where the input names none.
        """
        called = [port for port in self.ports if port.port in self.called_ports or port.name in self.called_ports]
        ports = sorted(called or self.ports, key=lambda port: (not port.is_for_users, port.port not in WEB_PORTS))
        owners = [template.container_with(port.target_port) for port in ports] or [None]
        any_one = sorted(template.containers, key=lambda container: container.is_observer)
        by_name = {one.name: one for owner in owners for one in ([owner] if owner else any_one)}
        return list(by_name.values()) or [Container(name="")]

    def selects(self, template: PodTemplate) -> bool:
        """Whether the selector matches pods of *template*."""
        return (
            self.selector is not None
            and self.namespace == template.namespace
            and self.selector.matches(template.labels)
        )

    def reaches(self, template: PodTemplate) -> bool:
        """Whether pods of *template* are endpoints: selected, and with at least one of the ports.

        The name of a headless Service resolves to all pods that it selects, whatever their ports
        (EndpointSliceToEndpoints in coredns plugin/kubernetes/object/endpoint.go).
        """
        if not self.selects(template):
            return False
        return self.headless or not self.ports or any(port.is_port_of(template) for port in self.ports)


@dataclass(frozen=True, slots=True, kw_only=True)
class PodDisruptionBudget(NamespacedName):
    """``min_available`` or ``max_unavailable`` as written (count or percentage); ``selector`` None matches nothing.

    ``owner`` is the object that an operator made it for.
    """

    namespace: str
    name: str
    selector: LabelSelector | None = None
    min_available: int | str | None = None
    max_unavailable: int | str | None = None
    unhealthy_pod_eviction_policy: str = "IfHealthyBudget"
    disruptions_allowed: int = 0
    owner: OwnerReference | None = None
    source: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class CSINode:
    """Volume limits per CSI driver on one node, and the node labels that say which volumes of it the node reaches.

    *assumed* says that gxsim made it for a node of a shape.
    """

    name: str
    limits: Mapping[str, int] = field(default_factory=dict)
    topology_keys: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    assumed: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class CSIDriver:
    """``storage_capacity`` says that the scheduler must ask the driver's CSIStorageCapacity objects for room.

    ``attach_required`` says that a volume is attached to a node before it is mounted there.
    """

    name: str
    attach_required: bool = True
    storage_capacity: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class CSIStorageCapacity:
    """Room for one volume of a storage class on the nodes that ``node_topology`` selects (None: on none).

    ``limit_bytes`` is ``maximumVolumeSize``, or ``capacity`` where that is absent; None means unknown.
    ``capacity_bytes`` is ``capacity``, 0 where that is absent. It is ``refreshed`` where a provisioner runs that takes
    new volumes off it.
    """

    name: str
    storage_class: str
    node_topology: LabelSelector | None = None
    limit_bytes: int | None = None
    capacity_bytes: int = 0
    refreshed: bool = True


@dataclass(frozen=True, slots=True, kw_only=True)
class PriorityClass:
    """``manifest`` is the object as admission reads it."""

    name: str
    value: int = 0
    manifest: Mapping[str, Any] = field(default_factory=dict, compare=False, repr=False)


KIND_NOT_MODELLED = "kind not simulated"


@dataclass(frozen=True, slots=True, kw_only=True)
class Unmodelled:
    """An object, or a part of one, that gxsim does not model; listed, never dropped in silence.

    ``about`` says which answers it matters to, as that of a Note. ``field`` names the field of a pod or Service.
    """

    kind: str
    name: str
    source: str
    reason: str = KIND_NOT_MODELLED
    about: str = ""
    field: str = ""

    @property
    def note(self) -> Note:
        """The same as a line of the list that ends every answer."""
        subject = f"{self.kind} {self.name}".rstrip()
        return Note(category=NOT_MODELLED, subject=subject, reason=self.reason, source=self.source, about=self.about)


# Kinds of which a new or changed object may let pods go on that were refused for long: by the scheduler, by admission,
# and by the kubelet.
PLACING_KINDS = frozenset({"Node", "PersistentVolume", "PersistentVolumeClaim", "PriorityClass", "StorageClass"})
ADMITTING_KINDS = frozenset(
    {"LimitRange", "Namespace", "PriorityClass", "ResourceQuota", "RuntimeClass", "ServiceAccount"}
)
CONFIGURING_KINDS = frozenset({"ConfigMap", "Secret"})
Configurations = Mapping[tuple[str, str, str], Mapping[str, Any]]  # such objects by kind, namespace and name
RUNNING_KINDS = frozenset({"Pod", *REPLACING_PODS})  # of which a snapshot that shows what runs has at least one


@dataclass(frozen=True, slots=True, kw_only=True)
class Cluster:
    """All objects of the input, resolved. ``namespaces`` maps a name to its labels.

    ``quotas`` and ``limit_ranges`` are objects as written (dicts): admission reads the API's own shape.
    ``taken_unix_s`` is when a snapshot was taken, in seconds since 1970: the newest time in it; None where no object
    has ever been in a cluster.
    ``flags`` are those of the control plane that the input shows, ``api_servers`` the addresses of its API servers.
    ``notes`` are what was left out or assumed while the objects were read. ``exported_kinds`` are those that a
    snapshot has, ``not_listed`` says why it lacks others, as far as it records that. ``partial_kinds`` are those that
    it has for some namespaces only, each with the others that have pods. ``applied_kinds`` are those of the objects
    that manifests beside a snapshot add or change.
    ``shown_namespaces`` are those of which the snapshot had pods before these were rolled out, ``exported_namespaces``
    those that it was limited to, empty for all; ``has_all_pods`` says whether it states to have those of all.
    ``later_manifests`` are the objects that are applied in a run, by the file that a fault names.
    ``measured`` is what its pods and nodes used. ``new_taints`` are those that manifests put on nodes that run pods,
    by node, and that evict. ``runtime_classes`` are the names of those of a snapshot, None where it lists none.
    ``configurations`` are its ConfigMaps and Secrets as written, ``accounts`` the namespaces and names of its
    ServiceAccounts. ``whole_lists`` are those of these kinds, each with a namespace, of which it has all objects.
    ``access_objects`` are its roles, bindings, ServiceAccounts and CustomResourceDefinitions, which only questions
    about permissions read.
    ``webhooks`` are those that refuse new pods while their Service, whose pods are in the input, does not answer.
    ``pod_security`` is what the input shows of admission in each namespace that enforces a level.
    ``has_new_defaults`` says that a LimitRange or PriorityClass is newer than the templates, which lack its defaults.
    ``with_standby`` are the workloads, as ``namespace/name``, whose second pod ``--with`` adds as a copy of the first.
    """

    nodes: tuple[Node, ...] = ()
    namespaces: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    workloads: tuple[Workload, ...] = ()
    pods: tuple[Pod, ...] = ()
    services: tuple[Service, ...] = ()
    claims: tuple[Claim, ...] = ()
    volumes: tuple[Volume, ...] = ()
    storage_classes: tuple[StorageClass, ...] = ()
    csi_nodes: tuple[CSINode, ...] = ()
    csi_drivers: tuple[CSIDriver, ...] = ()
    csi_storage_capacities: tuple[CSIStorageCapacity, ...] = ()
    disruption_budgets: tuple[PodDisruptionBudget, ...] = ()
    priority_classes: tuple[PriorityClass, ...] = ()
    autoscalers: tuple[Autoscaler, ...] = ()
    network_policies: tuple[NetworkPolicy, ...] = ()
    quotas: tuple[Mapping[str, Any], ...] = ()
    limit_ranges: tuple[Mapping[str, Any], ...] = ()
    unmodelled: tuple[Unmodelled, ...] = ()
    flags: tuple[Flag, ...] = ()
    api_servers: tuple[str, ...] = ()
    notes: tuple[Note, ...] = ()
    taken_unix_s: float | None = None
    exported_kinds: frozenset[str] = frozenset()
    not_listed: Mapping[str, str] = field(default_factory=dict)
    partial_kinds: Mapping[str, frozenset[str]] = field(default_factory=dict)
    applied_kinds: frozenset[str] = frozenset()
    shown_namespaces: frozenset[str] = frozenset()
    exported_namespaces: frozenset[str] = frozenset()
    has_all_pods: bool = False
    later_manifests: Mapping[str, "Cluster"] = field(default_factory=dict)
    measured: Measured = field(default_factory=Measured)
    new_taints: Mapping[str, tuple[Taint, ...]] = field(default_factory=dict)
    runtime_classes: frozenset[str] | None = None
    configurations: Configurations = field(default_factory=dict, compare=False)
    access_objects: tuple[Written, ...] = field(default=(), compare=False)
    accounts: frozenset[tuple[str, str]] = frozenset()
    whole_lists: frozenset[tuple[str, str]] = frozenset()
    with_standby: frozenset[str] = frozenset()
    pods_of_absent_nodes: tuple[Pod, ...] = ()  # as the input has them, where no node shape stands in for these nodes
    has_placeholder_nodes: bool = False  # only their names are known, from the pods of a snapshot without Nodes
    webhooks: tuple[Webhook, ...] = ()
    pod_security: Mapping[str, NamespaceSecurity] = field(default_factory=dict)
    has_new_defaults: bool = False
    terminating_namespaces: frozenset[str] = frozenset()  # being deleted, so that nothing is created in them

    @property
    def templates(self) -> list[PodTemplate]:
        """Those of all workloads, then of all pods."""
        return [*(workload.template for workload in self.workloads), *(pod.template for pod in self.pods)]

    @property
    def changes_snapshot(self) -> bool:
        """Whether manifests beside a snapshot change which pods run, or which of them a Service has."""
        if any(workload.live or workload.added for workload in self.workloads):
            return True
        if self.new_taints or any(service.live for service in self.services):
            return True
        return bool(self.applied_kinds & (PLACING_KINDS | ADMITTING_KINDS | CONFIGURING_KINDS | {"Pod"}))

    def beside(self, services: Iterable[Service], nodes: Iterable[Node]) -> "Cluster":
        """The cluster as a change of one with these *services* and *nodes*: with ``live`` Services and new taints."""
        live = {(service.namespace, service.name): service for service in services}
        had = {node.name: node.taints for node in nodes}
        taints = {
            node.name: tuple(t for t in node.taints if t.effect == "NoExecute" and t not in had[node.name])
            for node in self.nodes
            if node.name in had
        }
        return replace(
            self,
            services=tuple(new.beside(live.get((new.namespace, new.name), new)) for new in self.services),
            new_taints={name: new for name, new in taints.items() if new},
        )

    def webhooks_of(self, services: Collection[str]) -> list[Webhook]:
        """The webhooks that call one of *services*, which are written ``namespace/name``."""
        return [webhook for webhook in self.webhooks if webhook.service in services]

    def nodes_without_driver(self, driver: str) -> list[str]:
        """Names of the nodes whose CSINode lacks a *driver* that others have: they cannot mount its volumes."""
        lacking = [node for node in self.csi_nodes if driver not in node.topology_keys]
        return [node.name for node in lacking if not node.assumed] if len(lacking) < len(self.csi_nodes) else []

    def lacks(self, kind: str, namespace: str = "") -> bool:
        """Whether a snapshot shows what runs and no object of *kind*: the cluster has none, or they were not exported.

        Which of the two it is cannot be known from the input, whatever manifests beside the snapshot add. With a
        *namespace*, a kind also lacks that the snapshot has for other namespaces only.
        """
        if namespace in self.partial_kinds.get(kind, ()):
            return True
        return bool(self.exported_kinds & RUNNING_KINDS) and kind not in self.exported_kinds

    def lists(self, kind: str, namespace: str = "") -> bool:
        """Whether a snapshot has the objects of *kind*, in *namespace* if one is given, so that others do not exist."""
        return kind in self.exported_kinds and not self.lacks(kind, namespace)

    def lacking(self, *kinds: str, namespace: str = "") -> tuple[str, ...]:
        """Those of *kinds* that a snapshot lacks, for the note on what is assumed in their place."""
        return tuple(kind for kind in kinds if self.lacks(kind, namespace))

    def __repr__(self) -> str:
        replicas = sum(w.replicas for w in self.workloads if w.kind != "DaemonSet")
        return (
            f"<Cluster: {len(self.nodes)} nodes, {len(self.workloads)} workloads ({replicas} replicas), "
            f"{len(self.pods)} pods, {len(self.services)} services, {len(self.unmodelled)} not modelled>"
        )
