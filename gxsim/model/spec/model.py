"""The Model document: facts that manifests lack. An entry may cite a ``source`` for its values."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import cached_property

from gxsim.model.base.declared_software import DeclaredSoftware
from gxsim.model.base.fields import INFORMATIONAL, check_fields, spec
from gxsim.model.k8s.control_plane import ControlPlane, Kubelet, PodTiming
from gxsim.model.k8s.metrics import HostUsage, Usage
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.release import Release
from gxsim.model.spec.dependencies import Need, ObservedName
from gxsim.model.spec.ledger import Ledger
from gxsim.model.spec.request_paths import Callers, Path, Station, TraceSettings
from gxsim.model.spec.storage import Backup, Growth, HostGrowth, MeanWrites, SampleStore, StorageStatement, Store
from gxsim.model.spec.users import Dns, Edge, Population, check_coordinates
from gxsim.util.glob_patterns import GlobPatterns

IMPACT_CLASSES = ("critical", "ordinary", "background")
IMPACT_CLASS_ANNOTATION = "gxsim/impact-class"
ROLE = "node-role.kubernetes.io/"  # for these labels only the key matters
# Sources: --heartbeat-interval in etcd, pkg/etcd/etcd.go in K3s, TickInterval in Fabric's configtx.yaml.
HEARTBEATS_S = {"etcd": 0.1, "k3s": 0.5, "fabric": 0.5}
MIN_ETCD_TICKS = 5  # heartbeats per election timeout: Validate in etcd server/embed/config.go


@dataclass(frozen=True, slots=True, kw_only=True)
class ClassOverride:
    """The impact class of workloads, Services or routes. The first matching entry applies, before any annotation."""

    namespace: str = spec(doc="Namespace of the objects")
    name: str = spec("*", doc="Name of a workload, Service or route. Shell patterns such as report-* are allowed")
    impact_class: str = spec(
        doc="critical ranks first, together with all that it needs; background gives a warning at most",
        name="class",
        choices=IMPACT_CLASSES,
    )
    source: str = spec("", doc="Source of these values")


@dataclass(frozen=True, slots=True, kw_only=True)
class PlannedServices:
    """Services whose workloads are not written yet. They and the request paths to them do not count as down.

    This does not apply in a snapshot, or to a Service that has a workload, a route, a load balancer or a calling pod.
    """

    services: tuple[str, ...] = spec(doc="Services, as namespace/name", names="Service")
    source: str = spec("", doc="Source of these values")


@dataclass(frozen=True, slots=True, kw_only=True)
class DeclaredPool:
    """A node pool that the input lacks, or the facts that it lacks about one.

    If the input has a pool of this name, the fields that are set override it.
    """

    name: str = spec(doc="Name of the NodePool or node group")
    autoscaler: str | None = spec(
        None,
        doc="What adds nodes for Pending pods. Defaults to the one in the input, or else cluster-autoscaler if a "
        "limit is set",
        choices=("karpenter", "cluster-autoscaler", "none"),
    )
    node_selector: Mapping[str, str] = spec(doc="Labels of its nodes. Required for a new pool", factory=dict)
    min_nodes: int | None = spec(None, doc="Minimum number of nodes. In GKE, per zone", ge=0)
    max_nodes: int | None = spec(None, doc="Maximum number of nodes. In GKE, per zone", ge=0)
    max_cpu_milli: int | None = spec(None, doc="Maximum total CPU capacity", ge=0)
    max_memory_bytes: int | None = spec(None, doc="Maximum total memory capacity", ge=0)
    shapes: tuple[str, ...] = spec(
        (), doc="Machine types or node shapes of new nodes, such as m6i.xlarge. Defaults to copies of its nodes"
    )
    zones: tuple[str, ...] = spec((), doc="Zones for `shapes`. Defaults to those of its nodes, or else of the cluster")
    taints: tuple[str, ...] = spec((), doc="Taints for `shapes`, as key=value:Effect. Defaults to those of its nodes")
    start_time_s: float | None = spec(None, doc="Time from requesting a node until it takes pods", ge=0)
    replace_after_s: float | None = spec(
        None, doc="Time until a stopped node is terminated and replaced; inf for never", ge=0, endless=True
    )
    source: str = spec("", doc="Source of these values")

    def __post_init__(self) -> None:
        if self.min_nodes is not None and self.max_nodes is not None and self.min_nodes > self.max_nodes:
            raise ValueError(f"minNodes: expected at most maxNodes ({self.max_nodes}), got {self.min_nodes}")


@dataclass(frozen=True, slots=True, kw_only=True)
class Region:
    """The geographic location of the nodes whose region label has this name."""

    name: str = spec(doc="Value of the nodes' region label")
    place: str = spec("", doc="Name of the location", no_effect=INFORMATIONAL)
    latitude: float | None = spec(
        None, doc="Latitude in degrees north. Without coordinates or a link, sameRegionDelay applies", ge=-90, le=90
    )
    longitude: float | None = spec(None, doc="Longitude in degrees east", ge=-180, le=180)
    source: str = spec("", doc="Source of these values")

    def __post_init__(self) -> None:
        check_coordinates(self.latitude, self.longitude)


@dataclass(frozen=True, slots=True, kw_only=True)
class Link:
    """The one-way delay between two regions, or within one region if both names are equal."""

    between: tuple[str, str] = spec(doc="Regions at the two ends", names="region")
    delay_s: float = spec(doc="One-way delay", ge=0)
    source: str = spec("", doc="Source of these values")


@dataclass(frozen=True, slots=True, kw_only=True)
class Network:
    """One-way network delays, from listed links or from the great-circle distance between regions."""

    region_label: str = spec("topology.kubernetes.io/region", doc="Node label that names the region")
    same_node_delay_s: float = spec(doc="One-way delay between pods on the same node", ge=0)
    same_region_delay_s: float = spec(doc="One-way delay between nodes in the same region", ge=0)
    fibre_speed_km_per_s: float = spec(200_000.0, doc="Speed of light in fibre, in km/s", gt=0)
    route_factor: float = spec(1.5, doc="Ratio of cable length to great-circle distance", ge=1)
    regions: tuple[Region, ...] = spec((), doc="Locations of the regions", merge_key=["name"])
    delays: str = spec(
        "links",
        doc="Source of the delays: links uses a listed link where there is one; distance always uses the distance",
        choices=("links", "distance"),
    )
    links: tuple[Link, ...] = spec((), doc="Measured or documented delays", merge_key=["between"])
    source: str = spec("", doc="Source of these values")


def find_usage(usage: Sequence[Usage], namespace: str, workload: str) -> Usage | None:
    """Return the first entry of *usage* that matches the workload, or None."""
    matching = (entry for entry in usage if entry.namespace == namespace and fnmatchcase(workload, entry.workload))
    return next(matching, None)


def find_host_usage(host_usage: Sequence[HostUsage], labels: Mapping[str, str]) -> HostUsage | None:
    """Return the first entry of *host_usage* that matches a node with *labels*, or None."""
    return next((entry for entry in host_usage if entry.node_selector.items() <= labels.items()), None)


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeUsage:
    """The documented total usage of a node, to compare with the sum of its pods."""

    node: str = spec(doc="Name of the node", names="node")
    cpu_milli: int = spec(doc="Total CPU usage", ge=0)
    memory_bytes: int = spec(doc="Total memory usage", ge=0)
    source: str = spec("", doc="Source of these values")


@dataclass(frozen=True, slots=True, kw_only=True)
class ConsensusGroup:
    """A group that needs a majority of its members. Select pods by namespace and labels, or nodes by label or name."""

    name: str = spec(doc="Name of the group")
    protocol: str = spec(
        "etcd", doc="Implementation, which determines the default timings", choices=("etcd", "k3s", "fabric")
    )
    namespace: str = spec("", doc="Namespace of the member pods")
    pod_selector: Mapping[str, str] = spec(doc="Labels of the member pods", factory=dict)
    node_selector: Mapping[str, str] = spec(doc="Labels of the member nodes", factory=dict)
    nodes: tuple[str, ...] = spec((), doc="Names of the member nodes, if no label identifies them", names="node")
    outside: int = spec(0, doc="Number of additional members outside the cluster, which never fail", ge=0)
    control_plane: bool = spec(False, doc="Whether the API server depends on this group's quorum")
    heartbeat_s: float | None = spec(None, doc="Heartbeat interval. Defaults to the protocol's", ge=0.001)
    election_timeout_s: float | None = spec(
        None,
        doc="Minimum election timeout. Defaults to 1s for etcd, 5s for k3s and ten heartbeats for fabric "
        "(ElectionTick)",
        gt=0,
    )
    peer_port: int | None = spec(
        None,
        doc="TCP peer port that network policies must allow. Defaults to the software's known port, or else the "
        "peer port of the headless Service",
        ge=1,
        le=65535,
    )
    rejoins_empty: bool = spec(
        False, doc="Whether a member that starts without its data is re-added automatically, for example by an operator"
    )
    pre_vote: bool | None = spec(None, doc="Whether Raft PreVote is enabled. Defaults to true; etcd 3.4 disables it")
    check_quorum: bool | None = spec(
        None, doc="Whether a leader steps down when it cannot reach a quorum. Defaults to true"
    )
    source: str = spec("", doc="Source of these values")

    def __post_init__(self) -> None:
        heartbeat_s = self.heartbeat_s or HEARTBEATS_S[self.protocol]
        min_ticks = 2 if self.protocol == "fabric" else MIN_ETCD_TICKS  # ElectionTick must exceed HeartbeatTick
        if self.election_timeout_s is not None and round(self.election_timeout_s / heartbeat_s, 6) < min_ticks:
            raise ValueError(
                f"electionTimeout: {self.protocol} requires at least {min_ticks} heartbeats of {heartbeat_s:g}s, got "
                f"{self.election_timeout_s:g}s; increase it, or shorten the heartbeat"
            )

    def selects_node(self, labels: Mapping[str, str]) -> bool:
        """Return True if *labels* match the node selector. A role label matches with any value."""
        return all(
            labels.get(key) == value or (key in labels and key.startswith(ROLE))
            for key, value in self.node_selector.items()
        )

    def selects_pod(self, namespace: str, labels: Mapping[str, str]) -> bool:
        """Return True if pods in *namespace* with *labels* are members."""
        return namespace == self.namespace and self.pod_selector.items() <= labels.items()


@dataclass(frozen=True, slots=True, kw_only=True)
class FailureDomain:
    """Nodes that fail together because they share a power supply, switch, rack or hypervisor.

    A node can be in several domains. The fault that selects a domain determines whether its nodes stop or are
    partitioned.
    """

    name: str = spec(doc="Name used by faults and gxsim lose")
    nodes: tuple[str, ...] = spec((), doc="Names of its nodes", names="node")
    node_selector: Mapping[str, str] = spec(doc="Labels of its nodes, as an alternative to names", factory=dict)
    source: str = spec("", doc="Source of these values")

    def __post_init__(self) -> None:
        if bool(self.nodes) == bool(self.node_selector):
            raise ValueError("set either nodes or nodeSelector")

    def has(self, node: Node) -> bool:
        """Return True if *node* is in the domain."""
        return node.name in self.nodes if self.nodes else self.node_selector.items() <= node.labels.items()


@dataclass(frozen=True, slots=True, kw_only=True)
class LocalImage:
    """An image that was built on or copied to nodes and is not in a registry. The first matching entry applies.

    Its pods start only on nodes that have the image, and never with `imagePullPolicy: Always`.
    """

    image: str = spec(doc="Image name. Without a tag, it matches every tag. Shell patterns such as shop/* are allowed")
    nodes: tuple[str, ...] = spec(
        (),
        doc="Nodes that have the image, in addition to those listing it in `status.images`. Defaults to the nodes "
        "that run it",
        names="node",
    )
    source: str = spec("", doc="Source of these values")


FOR_AVAILABILITY = "used only by gxsim availability"


@dataclass(frozen=True, slots=True, kw_only=True)
class FailureRate:
    """The failure rate and repair time of one type of object.

    `gxsim availability` uses every entry and has defaults for missing ones. Data loss estimates use the repair times of
    nodes and disks, and the failure rate of disks.

    By default, a node fails every 180 days and a disk every 50 years, each for 4 to 8 hours. A zone fails every 5 years
    for 1 to 4 hours. Once a year, a region is cut off for 15 minutes to 2 hours, a pod fails for 2 to 5 minutes, and
    the control plane for 5 to 30 minutes.
    """

    target: str = spec(
        doc="Type of object that fails. A `region` is partitioned from the network; all nodes of a `zone` stop",
        choices=("node", "pod", "disk", "region", "zone", "control-plane"),
    )
    mtbf_s: float | None = spec(None, doc="Mean time between failures, if known", gt=0)
    mttr_s: tuple[float, float] = spec(doc="Minimum and maximum time to repair", ge=0)
    source: str = spec("", doc="Source of these values")

    @property
    def without_effect(self) -> Mapping[str, str]:
        """The fields that only ``gxsim availability`` uses for this target, with that reason."""
        unread = {"disk": (), "node": ("mtbf_s",)}.get(self.target, ("mtbf_s", "mttr_s"))
        return dict.fromkeys(unread, FOR_AVAILABILITY)


@dataclass(frozen=True, slots=True, kw_only=True)
class AlertRule:
    """A Prometheus alerting rule."""

    alert: str = spec(doc="Name of the alert")
    expr: str = spec(doc="PromQL expression")
    for_s: float = spec(0.0, doc="Time that the expression must hold before the alert fires", ge=0)
    labels: Mapping[str, str] = spec(doc="Labels such as severity", factory=dict)
    source: str = spec("", doc="Source of these values")


@dataclass(frozen=True, slots=True, kw_only=True)
class ScrapeJob:
    """A Prometheus job with its own scrape interval."""

    job: str = spec(doc="Name of the job")
    interval_s: float = spec(doc="Scrape interval of the job", gt=0)


@dataclass(frozen=True, slots=True, kw_only=True)
class AlertRoute:
    """An Alertmanager route that sends alerts with these labels to a receiver. The first matching route applies."""

    labels: Mapping[str, str] = spec(doc="Alert labels to match. Empty matches all alerts", factory=dict)
    receiver: str = spec(doc="Receiver to notify")


@dataclass(frozen=True, slots=True, kw_only=True)
class Monitoring:
    """Scrape, evaluation and notification settings of Prometheus and Alertmanager."""

    scrape_interval_s: float = spec(60.0, doc="Default scrape interval", gt=0)
    evaluation_interval_s: float = spec(60.0, doc="Evaluation interval of alerting rules", gt=0)
    jobs: tuple[ScrapeJob, ...] = spec((), doc="Jobs with their own scrape interval", merge_key=["job"])
    group_by: tuple[str, ...] = spec((), doc="Labels by which alerts are grouped into one notification")
    group_wait_s: float = spec(30.0, doc="Delay between a group's first alert and its first notification", ge=0)
    group_interval_s: float = spec(300.0, doc="Interval between notifications for a group that has changed", gt=0)
    repeat_interval_s: float = spec(14400.0, doc="Interval between notifications for an unchanged group", gt=0)
    routes: tuple[AlertRoute, ...] = spec((), doc="Alert routes", merge_key=["labels"])
    store: SampleStore | None = spec(None, doc="Prometheus storage")
    prometheus_version: int | None = spec(
        None,
        doc="Major version, 2 or 3. Version 3 excludes the left end of a range. Defaults to the image's version, "
        "or else 3",
        ge=2,
        le=3,
    )
    stock_jobs: bool = spec(False, doc="Whether to add the kube-prometheus scrape jobs that the input lacks")
    source: str = spec("", doc="Source of these values")


@dataclass(frozen=True, kw_only=True)
class Model:
    """Facts that manifests lack, such as usage, dependencies, traffic and timings. Every field is optional."""

    name: str = spec("model", doc="Name of the Model")
    extends: str = spec("", doc="The name or file of the Model to which this one adds. Lists merge by their merge keys")
    network: Network | None = spec(None, doc="Regions and network delays")
    usage: tuple[Usage, ...] = spec((), doc="Actual CPU and memory usage of pods", merge_key=["namespace", "workload"])
    host_usage: tuple[HostUsage, ...] = spec((), doc="Node usage outside pods", merge_key=["nodeSelector"])
    node_usage: tuple[NodeUsage, ...] = spec((), doc="Documented total usage of nodes", merge_key=["node"])
    consensus_groups: tuple[ConsensusGroup, ...] = spec((), doc="Groups that require a quorum", merge_key=["name"])
    needs: tuple[Need, ...] = spec(
        (),
        doc="Dependencies of workloads. A Model that contains only these extends another Model",
        merge_key=["namespace", "from", "to"],
    )
    observed_names: tuple[ObservedName, ...] = spec(
        (), doc="Names in traces or call metrics that match no object, or the wrong one", merge_key=["name"]
    )
    impact_classes: tuple[ClassOverride, ...] = spec(
        (), doc="Impact classes that replace the detected ones", merge_key=["namespace", "name"]
    )
    software: tuple[DeclaredSoftware, ...] = spec((), doc="Catalogue entries for your own software", merge_key=["name"])
    planned_services: PlannedServices | None = spec(None, doc="Services that have no workload on purpose")
    dns: Dns | None = spec(None, doc="Public DNS name")
    edges: tuple[Edge, ...] = spec((), doc="Reverse proxies outside Kubernetes", merge_key=["name"])
    populations: tuple[Population, ...] = spec((), doc="Users by region", merge_key=["name"])
    paths: tuple[Path, ...] = spec((), doc="Request paths", merge_key=["name"])
    stations: tuple[Station, ...] = spec(
        (), doc="Service time and capacity of each step. The first matching entry applies", merge_key=["step"]
    )
    traces: TraceSettings = spec(
        doc="Sampling and timeout of the requests in distributed traces", factory=TraceSettings
    )
    callers: Callers = spec(doc="Delays until callers learn of endpoint changes", factory=Callers)
    ledgers: tuple[Ledger, ...] = spec(
        (), doc="Hyperledger Fabric channels and their write pipelines", merge_key=["name"]
    )
    growth: tuple[Growth, ...] = spec((), doc="Volume growth", merge_key=["name", "namespace", "workload"])
    mean_writes: MeanWrites | None = spec(
        None, doc="Mean write rate for growth per write. Defaults to the write rate of the populations"
    )
    host_growth: tuple[HostGrowth, ...] = spec(
        (), doc="Node disk usage outside volumes", merge_key=["name", "nodeSelector"]
    )
    backups: tuple[Backup, ...] = spec((), doc="Backups and restore times", merge_key=["name", "namespace", "workload"])
    stores: tuple[Store, ...] = spec(
        (), doc="Durability and replication of datastores", merge_key=["name", "namespace", "workload"]
    )
    storage_statements: tuple[StorageStatement, ...] = spec(
        (), doc="Documented storage values to verify", merge_key=["text"]
    )
    local_images: tuple[LocalImage, ...] = spec(
        (), doc="Images that exist only on nodes, not in a registry", merge_key=["image"]
    )
    mirrored_images: tuple[str, ...] = spec(
        (), doc="Patterns for withdrawn images, such as bitnami/*, that the nodes still pull from a mirror"
    )
    node_pools: tuple[DeclaredPool, ...] = spec(
        (), doc="Node pools, or their limits and start times", merge_key=["name"]
    )
    autoscaling: bool = spec(
        True, doc="Whether node pools add and replace nodes. If false, the cluster has a fixed size"
    )
    failure_domains: tuple[FailureDomain, ...] = spec((), doc="Nodes that fail together", merge_key=["name"])
    failure_rates: tuple[FailureRate, ...] = spec((), doc="Failure rates and repair times", merge_key=["target"])
    monitoring: Monitoring | None = spec(None, doc="Prometheus and Alertmanager settings")
    alerts: tuple[AlertRule, ...] = spec((), doc="Alerting rules", merge_key=["alert"])
    kubernetes: str = spec(
        "",
        doc="Kubernetes version that supplies the defaults, such as v1.33.5+k3s1. Defaults to the nodes' version",
        check=lambda text: text and Release.parse(text),
    )
    control_plane: ControlPlane = spec(doc="Control-plane settings and timings", factory=ControlPlane)
    kubelet: Kubelet = spec(doc="Kubelet settings and timings", factory=Kubelet)
    pod_timings: tuple[PodTiming, ...] = spec(
        (), doc="Startup, run and shutdown times of pods", merge_key=["namespaces", "labels", "annotations"]
    )

    def find_station(self, step: str) -> Station | None:
        """Return the first entry of ``stations`` whose pattern matches the request path's *step*, or None."""
        position = self._station_steps.first(step)
        return None if position is None else self.stations[position]

    @cached_property
    def _station_steps(self) -> GlobPatterns:
        return GlobPatterns(station.step for station in self.stations)

    def __post_init__(self) -> None:
        check_fields(self)
