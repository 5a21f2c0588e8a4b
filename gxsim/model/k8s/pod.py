"""Pods and pod templates, as the scheduler, the controllers and the kubelet see them."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from gxsim.model.k8s import never_ready
from gxsim.model.k8s.conditions import ReportedCondition
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.devices import PodClaim
from gxsim.model.k8s.node import HOSTNAME, Taint
from gxsim.model.k8s.operator_profile import ManagedGroup, OperatorProfile, Recreation
from gxsim.model.k8s.selectors import LabelSelector, NodeSelector, NodeSelectorTerm

# Annotation of pods whose requests a VerticalPodAutoscaler set (kubernetes/autoscaler, its admission controller).
VPA_UPDATES = "vpaUpdates"
HASH_LABEL = "pod-template-hash"  # on ReplicaSets and their pods
REVISION_LABEL = "controller-revision-hash"  # on the pods of StatefulSets and DaemonSets
SAVED_DEPENDENCIES = "gxsim/needs"  # annotation in which gxsim snapshot keeps the Services that dropped settings named
SAVED_STORE_SETTINGS = "gxsim/saved-store"  # annotation in which gxsim snapshot keeps a datastore's deciding values
STORE_ANNOTATION = "gxsim/store"  # declares the settings of a datastore that its manifests leave open
TEMPLATE_ANNOTATIONS = {  # the annotations of a workload that its PodTemplate carries, with their fields
    SAVED_DEPENDENCIES: "saved_needs",
    SAVED_STORE_SETTINGS: "saved_store_settings",
    STORE_ANNOTATION: "store_annotation",
}
CONFIG_ERROR = "CreateContainerConfigError"  # pkg/kubelet/kuberuntime/kuberuntime_container.go
BACK_OFF = "CrashLoopBackOff"
PULL_ERRORS = ("ErrImagePull", "ImagePullBackOff")  # pkg/kubelet/images/types.go
STARTING = ("ContainerCreating", "PodInitializing")  # transient waiting reasons of containers
# The pod controllers that gxsim simulates.
KNOWN_CONTROLLERS = ("ReplicaSet", "ReplicationController", "StatefulSet", "DaemonSet", "Job")
NODE_CONDITIONS = "node.kubernetes.io/"  # prefix of the taints for node conditions
DEFAULT_TOLERATION_S = 300.0  # added by plugin/pkg/admission/defaulttolerationseconds


@dataclass(frozen=True, slots=True)
class Toleration:
    """A toleration. ``toleration_s`` None means forever. An empty key with Exists tolerates every taint."""

    key: str = ""
    operator: str = "Equal"
    value: str = ""
    effect: str = ""
    toleration_s: float | None = None

    def tolerates(self, taint: Taint) -> bool:
        """Return True if the toleration matches the taint (ToleratesTaint in k8s.io/api/core/v1/toleration.go)."""
        if self.effect not in ("", taint.effect) or self.key not in ("", taint.key):
            return False
        return self.operator == "Exists" or (self.operator in ("", "Equal") and self.value == taint.value)


def is_tolerated(taint: Taint, tolerations: Iterable[Toleration]) -> bool:
    """Return True if any of the tolerations matches the taint."""
    return any(toleration.tolerates(taint) for toleration in tolerations)


@dataclass(frozen=True, slots=True)
class PreferredNodeTerm:
    weight: int
    term: NodeSelectorTerm


@dataclass(frozen=True, slots=True)
class PodAffinityTerm:
    """A pod affinity or anti-affinity term. ``weight`` is 0 if it is required.

    A ``selector`` of None matches no pod. The term covers ``namespaces`` and those that match ``namespace_selector``.
    If both are absent, the loader fills in the pod's own namespace. Matching pods share the pod's values for
    ``match_label_keys`` and differ in ``mismatch_label_keys``.
    """

    topology_key: str
    selector: LabelSelector | None
    namespaces: tuple[str, ...] = ()
    namespace_selector: LabelSelector | None = None
    weight: int = 0
    match_label_keys: tuple[str, ...] = ()
    mismatch_label_keys: tuple[str, ...] = ()

    def covers(self, namespace: str, labels: Mapping[str, str]) -> bool:
        """Return True if the term applies to the *namespace* that has these *labels*."""
        selector = self.namespace_selector
        return namespace in self.namespaces or (selector is not None and selector.matches(labels))

    def selects(self, owner_labels: Mapping[str, str], labels: Mapping[str, str]) -> bool:
        """Return True if the term, on a pod with *owner_labels*, matches a pod with *labels*. Namespaces are ignored.

        So is a key that the owner lacks (applyLabelKeysToLabelSelector in pkg/registry/core/pod/strategy.go).
        """
        if self.selector is None or not self.selector.matches(labels):
            return False
        same = all(labels.get(key) == owner_labels[key] for key in self.match_label_keys if key in owner_labels)
        return same and all(
            labels.get(key) != owner_labels[key] for key in self.mismatch_label_keys if key in owner_labels
        )


@dataclass(frozen=True, slots=True)
class PodAffinity:
    required: tuple[PodAffinityTerm, ...] = ()
    preferred: tuple[PodAffinityTerm, ...] = ()


@dataclass(frozen=True, slots=True)
class TopologySpreadConstraint:
    """A topology spread constraint. A ``selector`` of None selects no pod.

    The scheduler merges the pod's values for ``match_label_keys`` into the selector.
    """

    topology_key: str
    max_skew: int
    when_unsatisfiable: str
    selector: LabelSelector | None
    min_domains: int | None = None
    node_affinity_policy: str = "Honor"
    node_taints_policy: str = "Ignore"
    match_label_keys: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Probe:
    initial_delay_s: float = 0.0
    period_s: float = 10.0
    timeout_s: float = 1.0
    success_threshold: int = 1
    failure_threshold: int = 3
    termination_grace_period_s: float | None = None  # None: the pod's


@dataclass(frozen=True, slots=True)
class PreStop:
    """A preStop hook that sleeps for ``sleep_s``.

    ``stops_first`` is True if it stops the server before sleeping. ``unknown_first`` names an unrecognised program that
    it runs before sleeping.
    """

    sleep_s: float = 0.0
    stops_first: bool = False
    unknown_first: str = ""


# Heuristic: words in the name or image of a sidecar that only observes the application and serves no requests.
OBSERVER_WORDS = frozenset(
    ("exporter", "metrics", "log", "logs", "logger", "fluent", "fluentd", "promtail", "filebeat", "reloader")
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Container:
    """A container. Requests and limits are in millicores for cpu, and in bytes or counts otherwise."""

    name: str
    image: str = ""
    requests: Mapping[str, int] = field(default_factory=dict)
    limits: Mapping[str, int] = field(default_factory=dict)
    image_pull_policy: str = "IfNotPresent"
    pre_stop: PreStop = PreStop()
    startup_probe: Probe | None = None
    readiness_probe: Probe | None = None
    liveness_probe: Probe | None = None

    @property
    def image_name(self) -> str:
        """The last path component of the image, without tag and digest."""
        return self.image.rsplit("/", 1)[-1].split("@")[0].split(":")[0]

    @property
    def pre_stop_s(self) -> float:
        """The duration of the preStop hook."""
        return self.pre_stop.sleep_s

    @property
    def listens_for_s(self) -> float:
        """The time for which it accepts connections after its pod is deleted, if the grace period allows."""
        return 0.0 if self.pre_stop.stops_first else self.pre_stop.sleep_s

    @property
    def is_observer(self) -> bool:
        """True if its name or image suggests a metrics exporter, log shipper or config reloader."""
        return not OBSERVER_WORDS.isdisjoint(f"{self.name}-{self.image_name}".replace("_", "-").split("-"))

    def is_subset_of(self, other: Container) -> bool:
        """Return True if *other* has this container's image and all of its requests and limits."""
        return self.image == other.image and self.has_resources_in(other)

    def has_resources_in(self, other: Container) -> bool:
        """Return True if *other* has all of this container's requests and limits, with equal values."""
        return self.requests.items() <= other.requests.items() and self.limits.items() <= other.limits.items()

    def has_image_of(self, other: Container) -> bool:
        """Return True if *other* has the same image name and tag, possibly from another registry."""
        return self.image.rpartition("/")[2] == other.image.rpartition("/")[2]


@dataclass(frozen=True, slots=True)
class HostPort:
    """A port bound on the node. The ``ip`` 0.0.0.0 conflicts with every address."""

    ip: str
    protocol: str
    port: int


@dataclass(frozen=True, slots=True, kw_only=True)
class ClaimTemplate:
    """The PVC template of a StatefulSet or a generic ephemeral volume. ``manifest`` is the template as written."""

    name: str
    storage_class: str | None
    size_bytes: int
    access_modes: tuple[str, ...] = ("ReadWriteOnce",)
    selector: LabelSelector | None = None
    volume_mode: str = "Filesystem"
    manifest: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True, eq=False, weakref_slot=True)
class PodTemplate:
    """The fields shared by all pods of one template. It is compared and hashed by identity, so build it once.

    Attributes
    ----------
    requests
        Effective requests, including init containers, sidecars, overhead and pod-level resources. cpu is in milli.
    scored_requests
        Millicores and bytes as LeastAllocated counts them: a container without requests counts 100m and 200 MiB.
    manifest
        The admitted Pod object.
    written
        The pod spec before admission, or empty if unknown.
    node_name
        The node to which a controller binds its pods, bypassing the scheduler. A running pod does not reveal this.
    named_ports
        The (name, protocol) pairs that a Service can target.
    claims
        The names of the PVCs, in the pod's namespace.
    ephemeral_volumes, ephemeral_claims
        The generic ephemeral volumes and, after ``for_pod``, the names of their PVCs, which are also in ``claims``.
    volumes
        All volumes as written.
    assumed_containers
        The names of the sidecars that gxsim has injected, unlike those that a snapshot shows.
    refusal
        Why admission rejects the spec in ``written``, or None.
    unconfigured
        The kubelet's message about a missing ConfigMap or Secret, or "".
    managed, recreation
        The group that an operator profile puts its pods in, and how the operator replaces them if no workload does.
    operator_of
        The profile of the operator that runs in its pods.
    """

    namespace: str
    labels: Mapping[str, str] = field(default_factory=dict)
    annotations: Mapping[str, str] = field(default_factory=dict)
    containers: tuple[Container, ...] = ()
    init_containers: tuple[Container, ...] = ()
    requests: Mapping[str, int] = field(default_factory=dict)
    limits: Mapping[str, int] = field(default_factory=dict)
    scored_requests: tuple[int, int] = (0, 0)
    manifest: Mapping[str, Any] = field(default_factory=dict)
    written: Mapping[str, Any] = field(default_factory=dict, repr=False)
    node_name: str = ""
    node_selector: Mapping[str, str] = field(default_factory=dict)
    node_affinity: NodeSelector | None = None
    preferred_node_terms: tuple[PreferredNodeTerm, ...] = ()
    pod_affinity: PodAffinity = PodAffinity()
    pod_anti_affinity: PodAffinity = PodAffinity()
    tolerations: tuple[Toleration, ...] = ()
    topology_spread_constraints: tuple[TopologySpreadConstraint, ...] = ()
    priority: int = 0
    priority_class_name: str = ""
    preemption_policy: str = "PreemptLowerPriority"
    host_ports: tuple[HostPort, ...] = ()
    named_ports: tuple[tuple[str, str], ...] = ()
    claims: tuple[str, ...] = ()
    ephemeral_volumes: tuple[ClaimTemplate, ...] = ()
    ephemeral_claims: tuple[str, ...] = ()
    volumes: tuple[Mapping[str, Any], ...] = ()
    resource_claims: tuple[PodClaim, ...] = ()
    scheduling_gates: tuple[str, ...] = ()
    termination_grace_period_s: float = 30.0
    active_deadline_s: float | None = None
    restart_policy: str = "Always"
    scheduler_name: str = "default-scheduler"
    host_network: bool = False
    assumed_containers: tuple[str, ...] = ()
    refusal: Denial | None = None
    unconfigured: str = ""
    saved_needs: str = field(default="", repr=False)  # the SAVED_DEPENDENCIES annotation of its workload
    saved_store_settings: str = field(default="", repr=False)  # its workload's SAVED_STORE_SETTINGS
    store_annotation: str = field(default="", repr=False)  # its workload's STORE_ANNOTATION
    managed: ManagedGroup | None = field(default=None, repr=False)
    recreation: Recreation | None = field(default=None, repr=False)
    operator_of: OperatorProfile | None = field(default=None, repr=False)

    @property
    def managed_by(self) -> OwnerReference | None:
        """The operator with a profile that manages its pods, in place of an owner reference."""
        return OwnerReference(kind=self.managed.profile.title, name=self.managed.name) if self.managed else None

    def for_pod(self, name: str) -> PodTemplate:
        """Return this template with the PVC names that the pod *name* gets for its ephemeral volumes.

        Source: VolumeClaimName in k8s.io/component-helpers storage/ephemeral/ephemeral.go.
        """
        if not self.ephemeral_volumes:
            return self
        ephemeral = tuple(f"{name}-{volume.name}" for volume in self.ephemeral_volumes)
        claims = (*self.persistent_claims, *ephemeral)
        return self if claims == self.claims else replace(self, claims=claims, ephemeral_claims=ephemeral)

    def container_with_port(self, port: int | str) -> Container | None:
        """Return the container that declares the *port* with this number or name, or None."""
        declared = (self.manifest.get("spec") or {}).get("containers") or ()
        for container, fields in zip(self.containers, declared, strict=False):
            if any(port in (entry.get("containerPort"), entry.get("name")) for entry in fields.get("ports") or ()):
                return container
        return None

    @property
    def persistent_claims(self) -> tuple[str, ...]:
        """The names of the PVCs that outlive the pod, which its replacement also mounts."""
        ephemeral = self.ephemeral_claims
        return tuple(name for name in self.claims if name not in ephemeral) if ephemeral else self.claims

    @property
    def claim_keys(self) -> list[str]:
        """The ``namespace/name`` of each PVC."""
        return [f"{self.namespace}/{name}" for name in self.claims] if self.claims else []

    @property
    def persistent_claim_keys(self) -> list[str]:
        """The ``namespace/name`` of each PVC that outlives the pod."""
        return [f"{self.namespace}/{name}" for name in self.persistent_claims] if self.claims else []

    def could_create(self, other: PodTemplate) -> bool:
        """Return True if *other* could be a pod of this template, given that admission only adds fields.

        This compares container images and resources, the node selector and pod anti-affinity.
        """
        return (
            all(twin and container.is_subset_of(twin) for container, twin in self._pair_containers(other))
            and self.node_selector.items() <= other.node_selector.items()
            and self.pod_anti_affinity == other.pod_anti_affinity
        )

    def _pair_containers(self, other: PodTemplate) -> list[tuple[Container, Container | None]]:
        """Pair each container with the one of the same name in *other*, if any."""
        containers = {container.name: container for container in other.containers}
        return [(container, containers.get(container.name)) for container in self.containers]

    def is_same_revision(self, other: PodTemplate) -> bool:
        """Return True if changing a workload's template to *other* would not start a rollout."""
        written = [
            (template.manifest.get("spec"), template.labels, template.annotations, template.refusal)
            for template in (self, other)
        ]
        return written[0] == written[1]

    def matches_running_pod(self, other: PodTemplate) -> bool:
        """Return True if the running pod's template *other* has all of this one's containers and placement rules.

        Extra fields in *other* may come from admission. A webhook may also have changed the image registry, and a
        VerticalPodAutoscaler the requests.
        """
        resized = VPA_UPDATES in other.annotations
        configured = {toleration for toleration in self.tolerations if toleration.toleration_s != DEFAULT_TOLERATION_S}
        return (
            all(
                running and container.has_image_of(running) and (resized or container.has_resources_in(running))
                for container, running in self._pair_containers(other)
            )
            and self.node_selector.items() <= other.node_selector.items()
            and self.pod_anti_affinity == other.pod_anti_affinity
            and _spread_rules(self) <= _spread_rules(other)
            and configured <= set(other.tolerations)
            and (self.node_affinity in (None, other.node_affinity) or other.is_pinned)
            and len(self.pod_affinity.required) <= len(other.pod_affinity.required)
            and self.priority_class_name in ("", other.priority_class_name)
            and self.host_network == other.host_network
        )

    def added_placement_fields(self, other: PodTemplate) -> tuple[str, ...]:
        """Return the names of the scheduling fields, such as ``tolerations``, to which *other* adds entries."""
        tolerations = {toleration for toleration in other.tolerations if not toleration.key.startswith(NODE_CONDITIONS)}
        added = {
            "nodeSelector": other.node_selector.keys() - self.node_selector.keys(),
            "tolerations": tolerations - set(self.tolerations),
            "nodeAffinity": self.node_affinity is None and other.node_affinity is not None and not other.is_pinned,
            "podAffinity": len(other.pod_affinity.required) > len(self.pod_affinity.required),
            "topologySpreadConstraints": len(other.topology_spread_constraints) > len(self.topology_spread_constraints),
        }
        return tuple(name for name, addition in added.items() if addition)

    @property
    def runs_to_completion(self) -> bool:
        """True if its pods run once and exit, like build steps: they never restart and have no readiness check.

        ``restartPolicy: Never`` alone is not enough. KubeVirt's virtual machines use it too, with a readiness gate
        (kubevirt pkg/virt-controller/services/template.go).
        """
        gates = (self.manifest.get("spec") or {}).get("readinessGates")
        probed = any(container.readiness_probe for container in self.containers)
        return self.restart_policy == "Never" and not gates and not probed

    @property
    def why_never_ready(self) -> str:
        """The reason why no pod of this template can become Ready, or "" if the input shows none."""
        return self.unconfigured or never_ready.why_never_ready(self.manifest.get("spec") or {})

    @property
    def is_pinned(self) -> bool:
        """True if its node affinity selects a node by name, as in DaemonSet pods."""
        return self.node_affinity is not None and any(term.fields for term in self.node_affinity.terms)

    @property
    def names_its_nodes(self) -> bool:
        """True if it allows only nodes with certain names, so that a new node cannot run it."""
        if self.node_name or HOSTNAME in self.node_selector:
            return True
        return self.node_affinity is not None and all(map(_has_node_names, self.node_affinity.terms))


def _spread_rules(template: PodTemplate) -> set[tuple[str, int, str]]:
    rules = template.topology_spread_constraints
    return {(rule.topology_key, rule.max_skew, rule.when_unsatisfiable) for rule in rules}


def _has_node_names(term: NodeSelectorTerm) -> bool:
    on_hostname = [rule for rule in term.expressions if rule.key == HOSTNAME]
    return any(rule.operator == "In" for rule in (*term.fields, *on_hostname))


BUILT_IN_OWNER_KINDS = frozenset(
    {"CronJob", "DaemonSet", "Deployment", "Job", "Node", "ReplicaSet", "ReplicationController", "StatefulSet"}
)


@dataclass(frozen=True, slots=True, kw_only=True)
class OwnerReference:
    """The controller that owns an object."""

    kind: str
    name: str
    uid: str = ""

    @property
    def is_custom_resource(self) -> bool:
        """True if an operator reconciles the owner, and not a controller built into Kubernetes."""
        return self.kind not in BUILT_IN_OWNER_KINDS


@dataclass(frozen=True, slots=True, kw_only=True)
class Pod:
    """A pod from a snapshot or a bare Pod manifest. Times and durations are None if the pod does not show them.

    Attributes
    ----------
    start_s
        ``status.startTime`` in Unix seconds.
    static
        True if the kubelet owns the pod and the API holds only its mirror.
    deleted_unix_s, deletion_grace_s
        When deletion was requested, and its grace period.
    ready_since_unix_s
        The last transition of the Ready condition.
    started_unix_s, exited_unix_s
        When the containers last started and last exited.
    oom_killed_unix_s, oom_killed_container
        When a container was OOMKilled, and which. The status shows only the last exit of each container.
    start_up_s
        The time from container start to Ready. It is too long if the pod lost and regained readiness.
    init_s
        How long the init containers ran.
    pull_s
        The remaining time between ``start_s`` and container start, which is mostly image pulls.
    ran_s
        How long the containers of a succeeded pod ran.
    restarts, restarted_container, last_run_s
        The highest restart count of any container, that container's name, and the duration of its last run.
    waiting, waiting_container
        The reason why a container is not running, such as CrashLoopBackOff, and that container's name; or "".
    ips
        The pod's addresses, which are the node's with host networking.
    placed
        True if gxsim chose the node while rolling out a manifest.
    """

    name: str
    template: PodTemplate
    uid: str = ""
    node_name: str = ""
    owner: OwnerReference | None = None
    other_owner: OwnerReference | None = None  # of a pod without a controller: an owner that does not claim that role
    phase: str = "Pending"
    ready: bool = False
    terminating: bool = False
    disrupted: bool = False  # has the condition DisruptionTarget
    eviction: ReportedCondition | None = None  # by the kubelet
    start_s: float | None = None
    nominated_node_name: str = ""
    static: bool = False
    created_unix_s: float | None = None
    scheduled_unix_s: float | None = None
    deleted_unix_s: float | None = None
    deletion_grace_s: float | None = None
    ready_since_unix_s: float | None = None
    started_unix_s: float | None = None
    start_up_s: float | None = None
    init_s: float | None = None
    pull_s: float | None = None
    ran_s: float | None = None
    exited_unix_s: float | None = None
    oom_killed_unix_s: float | None = None
    oom_killed_container: str = ""
    restarts: int = 0
    restarted_container: str = ""
    last_run_s: float | None = None
    waiting: str = ""
    waiting_container: str = ""
    unschedulable: str = ""
    unschedulable_since_unix_s: float | None = None
    ips: tuple[str, ...] = ()
    placed: bool = False
    is_status_stripped: bool = False  # it was exported from its node, but without a status
    source: str = ""

    @property
    def key(self) -> str:
        return f"{self.template.namespace}/{self.name}"

    @property
    def has_fixed_name(self) -> bool:
        """True if it has no ``generateName``, so its replacement cannot exist alongside it."""
        metadata = self.template.manifest.get("metadata")
        return metadata is not None and not metadata.get("generateName")

    @property
    def owner_key(self) -> tuple[str, str, str] | None:
        """The kind, namespace and name of its controller, or None for a bare pod."""
        return (self.owner.kind, self.template.namespace, self.owner.name) if self.owner else None
