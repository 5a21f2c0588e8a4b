"""Node pools: the nodes that Karpenter, cluster-autoscaler or the cloud can add, replace and remove."""

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, StrEnum, auto
from typing import NamedTuple

from gxsim.model.k8s.fit_error import Violation
from gxsim.model.k8s.node import Node, Taint, labels_for_clone, zone_of
from gxsim.model.k8s.selectors import LabelSelector, Requirement

GIB = 2**30
NODE_COUNT = "nodes"  # in a pool's limits, like a resource of which each node has one
# The flags of cluster-autoscaler that limit the whole cluster, by resource.
CLUSTER_LIMIT_FLAGS = {NODE_COUNT: "--max-nodes-total", "cpu": "--cores-total", "memory": "--memory-total"}
FLAG_UNITS = {NODE_COUNT: 1, "cpu": 1000, "memory": GIB}  # The help says gigabytes, but flags.go multiplies by GiB.
# karpenter pkg/apis/v1/labels.go
NODE_POOL_LABEL, CAPACITY_TYPE_LABEL = "karpenter.sh/nodepool", "karpenter.sh/capacity-type"
SPOT, ON_DEMAND = "spot", "on-demand"
# Labels and values of Spot nodes in Karpenter, EKS, AKS and GKE. Case differs between providers.
# The last two are conventions for self-managed nodes on AWS.
SPOT_LABELS = {
    CAPACITY_TYPE_LABEL: SPOT,
    "eks.amazonaws.com/capacityType": SPOT,
    "kubernetes.azure.com/scalesetpriority": SPOT,
    "kubernetes.azure.com/priority": SPOT,
    "cloud.google.com/gke-spot": "true",
    "cloud.google.com/gke-preemptible": "true",
    "node-role.kubernetes.io/spot-worker": "true",
    "node.kubernetes.io/lifecycle": SPOT,
}


class Scaler(StrEnum):
    """The component that resizes a pool. The cloud alone only replaces failed nodes."""

    KARPENTER = "karpenter"
    CLUSTER_AUTOSCALER = "cluster-autoscaler"
    CLOUD = "cloud"


class Cloud(StrEnum):
    """The managed Kubernetes service that runs a pool."""

    EKS = "EKS"
    GKE = "GKE"
    AKS = "AKS"
    OTHER = ""


class TotalRange(NamedTuple):
    """The value of ``--cores-total`` in cores, or of ``--memory-total`` in GiB."""

    minimum: int
    maximum: int


@dataclass(frozen=True, slots=True, kw_only=True)
class AutoscalerFlags:
    """Flags of cluster-autoscaler. The defaults are from its config/flags/flags.go and config/const.go at 1.36."""

    scan_interval_s: float = 10.0
    new_pod_scale_up_delay_s: float = 0.0
    expander: str = "least-waste"
    expendable_pods_priority_cutoff: int = -10
    max_nodes_total: int = 0  # 0 is unlimited
    cores_total: TotalRange | None = None  # None stands for the default, which no real cluster reaches
    memory_total: TotalRange | None = None
    ok_total_unready_count: int = 3
    max_total_unready_percentage: float = 45.0
    balance_similar_node_groups: bool = False
    scale_down_enabled: bool = True
    scale_down_utilization_threshold: float = 0.5
    scale_down_gpu_utilization_threshold: float = 0.5
    scale_down_unneeded_time_s: float = 600.0
    scale_down_delay_after_add_s: float = 600.0
    max_scale_down_parallelism: int = 10
    max_drain_parallelism: int = 1
    scale_down_unready_time_s: float = 1200.0
    skip_nodes_with_local_storage: bool = True
    skip_nodes_with_system_pods: bool = True
    skip_nodes_with_custom_controller_pods: bool = True
    ignore_daemonsets_utilization: bool = False
    ignore_mirror_pods_utilization: bool = False

    @property
    def cluster_maxima(self) -> dict[str, int]:
        """The capacity of all nodes beyond which none is added, in the units of ``NodePool.limits``."""
        maxima = {NODE_COUNT: self.max_nodes_total} if self.max_nodes_total else {}
        return maxima | {resource: total.maximum * FLAG_UNITS[resource] for resource, total in self._totals.items()}

    @property
    def cluster_minima(self) -> dict[str, int]:
        """The capacity of all nodes below which none is removed, in the same units."""
        return {resource: total.minimum * FLAG_UNITS[resource] for resource, total in self._totals.items()}

    @property
    def _totals(self) -> dict[str, TotalRange]:
        given = {"cpu": self.cores_total, "memory": self.memory_total}
        return {resource: total for resource, total in given.items() if total}


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeAutoscaler:
    """The installation of Karpenter or cluster-autoscaler that scales a pool.

    Attributes
    ----------
    version
        The major and minor version, or None if unknown.
    workload
        The ``namespace/name`` of its Deployment. Empty if it runs outside the cluster, and so is always up.
    pod_selector
        Selects its pods in the namespace of ``workload``.
    flags
        Applies only to cluster-autoscaler.
    feature_gates, has_interruption_queue, batch_idle_s, batch_max_s, ignores_preferences
        Apply only to Karpenter. The defaults are from its pkg/operator/options/options.go.
    """

    scaler: Scaler
    version: tuple[int, int] | None = None
    workload: str = ""
    pod_selector: LabelSelector = field(default_factory=LabelSelector)
    flags: AutoscalerFlags = AutoscalerFlags()
    feature_gates: frozenset[str] = frozenset()
    has_interruption_queue: bool = False
    batch_idle_s: float = 1.0
    batch_max_s: float = 10.0
    ignores_preferences: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeBudget:
    """A Karpenter disruption budget. ``nodes`` is a count or a percentage, and no ``reasons`` means all.

    With a cron ``schedule``, it applies only for ``duration_s`` after each match.
    """

    nodes: int | str = "10%"
    reasons: tuple[str, ...] = ()
    schedule: str = ""
    duration_s: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class DisruptionSettings:
    """The disruption settings of a Karpenter NodePool. Defaults are from its pkg/apis/v1/nodepool.go.

    ``Never`` is inf.
    """

    consolidation_policy: str = "WhenEmptyOrUnderutilized"
    consolidate_after_s: float = 0.0
    budgets: tuple[NodeBudget, ...] = (NodeBudget(),)
    expire_after_s: float = 720 * 3600.0
    termination_grace_period_s: float | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Offering:
    """A kind of node that a pool can launch: one node shape in one zone, as Spot or on demand.

    ``node`` is the template. ``price_per_hour`` is the on-demand price, or None if unknown. ``attach_limits`` and
    ``topology_keys`` are the content of its CSINode, by driver.
    """

    node: Node
    price_per_hour: float | None = None
    currency: str = ""
    attach_limits: Mapping[str, int] = field(default_factory=dict)
    topology_keys: Mapping[str, tuple[str, ...]] = field(default_factory=dict)

    @property
    def zone(self) -> str:
        return zone_of(self.node)

    def build_node(self, name: str) -> Node:
        """Return a new node with this *name*."""
        return replace(self.node, name=name, labels=labels_for_clone(self.node.labels, self.node.name, name))


class StartTimeSource(Enum):
    DEFAULT = auto()
    MEASURED = auto()  # the median of the pool's NodeClaims
    MODEL = auto()


@dataclass(frozen=True, slots=True, kw_only=True)
class NodePool:
    """A Karpenter NodePool, a node group of cluster-autoscaler, or a managed node group.

    Attributes
    ----------
    name
        Unique in the cluster. A GKE node pool has one group per zone, named ``POOL/ZONE``.
    node_selector
        The labels that identify its nodes.
    autoscaler
        None if only the cloud manages the pool.
    offerings
        The nodes that it can launch, as far as they are known.
    has_unknown_offerings
        True if it may also launch instance types that gxsim does not know.
    limits
        The maximum total capacity by resource, and the maximum size as NODE_COUNT. Empty is unlimited, None is unknown.
    unregistered
        The number of instances that count towards the limit but have no Node.
    is_ready, is_backing_off
        Whether the NodePool is Ready, and whether cluster-autoscaler avoids the group after a failed scale-up.
    start_s
        The time from requesting a node until it takes pods.
    replace_stopped_after_s, replace_unready_after_s
        When a node is terminated because its host has stopped, or because it is not Ready. inf is never.
    max_reboot_s
        A host that is back within this time has only rebooted, and is not terminated for having stopped.
    keeps_size
        True if the cloud launches a replacement for each terminated instance.
    weight, requirements, labels, taints, startup_taints, node_class, disruption
        As in a NodePool and its template. ``disruption`` is None for other pools, and if the input lacks the NodePool.
    written_fields
        Further fields whose change makes nodes drift, as text, by kind and name. Only manifests show them all.
    custom_requirements
        The requirements on labels that no instance type sets. New nodes get the value that their pods ask for.
    min_values_keys
        The labels whose requirement has ``minValues``.
    has_gpu_limit
        True if its nodes have GPUs, and its autoscaler has ``--gpu-total``.
    """

    name: str
    node_selector: Mapping[str, str]
    cloud: Cloud = Cloud.OTHER
    autoscaler: NodeAutoscaler | None = None
    offerings: tuple[Offering, ...] = field(default=(), repr=False)
    has_unknown_offerings: bool = False
    limits: Mapping[str, int] | None = None
    min_nodes: int = 0
    unregistered: int = 0
    is_ready: bool = True
    is_backing_off: bool = False
    start_s: float = 120.0
    start_source: StartTimeSource = StartTimeSource.DEFAULT
    replace_stopped_after_s: float = math.inf
    replace_unready_after_s: float = math.inf
    max_reboot_s: float = 0.0
    keeps_size: bool = False
    weight: int = 0
    requirements: tuple[Requirement, ...] = ()
    custom_requirements: tuple[Requirement, ...] = ()
    min_values_keys: frozenset[str] = frozenset()
    has_gpu_limit: bool = False
    labels: Mapping[str, str] = field(default_factory=dict)
    taints: tuple[Taint, ...] = ()
    startup_taints: tuple[Taint, ...] = ()
    node_class: str = ""
    written_fields: Mapping[str, Mapping[str, str]] = field(default_factory=dict, repr=False)
    disruption: DisruptionSettings | None = None
    source: str = field(default="", compare=False)

    @property
    def scaler(self) -> Scaler:
        return self.autoscaler.scaler if self.autoscaler else Scaler.CLOUD

    @property
    def max_nodes(self) -> int | None:
        """The maximum number of nodes, or None if it is unknown or not limited."""
        return (self.limits or {}).get(NODE_COUNT)

    @property
    def cluster_maxima(self) -> dict[str, int]:
        """The limits that its autoscaler puts on the whole cluster."""
        return self.autoscaler.flags.cluster_maxima if self.autoscaler else {}

    @property
    def family(self) -> str:
        """The name without the zone of a GKE group."""
        return self.name.partition("/")[0]

    def has(self, node: Node) -> bool:
        """Return True if *node* belongs to the pool."""
        return self.node_selector.items() <= node.labels.items()


class RefusalCause(StrEnum):
    """The reason that a pool adds no node for a Pending pod."""

    MISMATCH = "mismatch"  # the pod would not fit on a new node
    FIXED_SIZE = "fixed-size"  # the pool has no autoscaler
    AT_LIMIT = "at-limit"
    AT_CLUSTER_LIMIT = "at-cluster-limit"  # one of CLUSTER_LIMIT_FLAGS
    ZONE_DOWN = "zone-down"
    AUTOSCALER_DOWN = "autoscaler-down"
    TOO_MANY_UNREADY = "too-many-unready"
    POOL_NOT_READY = "pool-not-ready"
    EXPENDABLE = "expendable"  # its priority is below cluster-autoscaler's cutoff
    UNKNOWN_LIMIT = "unknown-limit"
    UNKNOWN_SHAPE = "unknown-shape"
    UNKNOWN_ZONE = "unknown-zone"  # the group spans zones, so the cloud decides where a new node goes
    FAILING = "failing"  # the snapshot shows that the scale-up fails or does not happen

    @property
    def is_unknown(self) -> bool:
        """True if the pool may well add a node, but the input does not show it."""
        return self in (self.UNKNOWN_LIMIT, self.UNKNOWN_SHAPE, self.UNKNOWN_ZONE)


class PoolLimit(NamedTuple):
    """A pool may have so much of a *resource*. Its nodes have *used* some, and the next one takes *per_node*."""

    resource: str
    amount: int
    used: int
    per_node: int

    @property
    def is_reached(self) -> bool:
        return self.used + self.per_node > self.amount

    def raise_for(self, nodes: int) -> int:
        """Return an amount that allows so many more *nodes*. It is the present one if that does."""
        needed = nodes * self.per_node
        if self.used + needed <= self.amount:
            return self.amount
        amount = max(self.amount, self.used) + needed
        return math.ceil(amount / GIB) * GIB if self.resource == "memory" else amount


class PoolRefusal(NamedTuple):
    """One pool's reason for adding no node for a pod.

    ``violations`` are the scheduler's reasons for a MISMATCH. ``limit`` is the resource and amount of the
    cluster's limit. A pool that is AT_LIMIT gives all its ``pool_limits``, for the smallest node that suits the pod.
    """

    pool: str
    cause: RefusalCause
    violations: tuple[Violation, ...] = ()
    limit: tuple[str, int] | None = None
    pool_limits: tuple[PoolLimit, ...] = ()


def is_spot(node: Node) -> bool:
    """Return True for a Spot or preemptible instance of any provider."""
    return any(node.labels.get(key, "").lower() == value for key, value in SPOT_LABELS.items())


def has_one_currency(offerings: Iterable[Offering]) -> bool:
    """Return True if the prices of *offerings* can be compared. A price without a currency has that of the others."""
    return len({offering.currency for offering in offerings} - {""}) <= 1


def is_instance_label(key: str) -> bool:
    """Return True for a label that the instance type determines, such as ``karpenter.k8s.aws/instance-cpu``."""
    domain, _, name = key.rpartition("/")
    is_provider = domain.endswith(("kubernetes.io", "k8s.aws", "amazonaws.com", "azure.com"))
    return is_provider and name.startswith(("instance-", "sku-"))


def find_pool(pools: tuple[NodePool, ...], node: Node) -> NodePool | None:
    """Return the pool that *node* belongs to, or None."""
    return next((pool for pool in pools if pool.has(node)), None)
