"""Nodes, their taints and their well-known labels."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from gxsim.model.k8s.conditions import ReportedCondition

K3S_ARGUMENTS = "k3s.io/node-args"  # a node annotation with a JSON list (k3s pkg/nodeconfig/nodeconfig.go)

# providerID schemes for which no controller deletes the Node of a vanished machine. The provider of K3s and RKE2
# reports every machine as existing (k3s pkg/cloudprovider/instances.go). kind, kwok and Metal3 have no such controller.
WITHOUT_CLOUD = ("k3s", "rke2", "kind", "kwok", "metal3")
SPOT = ("cloud.google.com/gke-spot", "cloud.google.com/gke-preemptible")  # GKE labels, set to true
HOSTNAME = "kubernetes.io/hostname"
OS, ARCH = "kubernetes.io/os", "kubernetes.io/arch"
PLATFORM_LABELS = (OS, ARCH)  # an image must be built for these
# The second label of each pair is from before Kubernetes 1.17 (kubernetes.io, Well-Known Labels).
ZONE_LABELS = ("topology.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/zone")
REGION_LABELS = ("topology.kubernetes.io/region", "failure-domain.beta.kubernetes.io/region")
# Annotations of the nodes of a simulated cluster: the pool, if the labels do not show it, and that the zone is down.
SAVED_POOL, ZONE_OUTAGE = "gxsim/pool", "gxsim/zone-outage"
CAPACITY_RESTORED = "gxsim/capacity-restored"  # likewise: the node has failed, and others have taken its place
HUGE_PAGES = "hugepages-"  # prefix of resources such as hugepages-2Mi, in bytes


@dataclass(frozen=True, slots=True, order=True)
class Taint:
    """A taint. ``added_unix_s`` is its ``timeAdded``, which comparisons ignore."""

    key: str
    value: str
    effect: str
    added_unix_s: float | None = field(default=None, compare=False)


@dataclass(frozen=True, slots=True)
class Image:
    """A container image present on a node, under each of its names."""

    names: tuple[str, ...]
    size_bytes: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Node:
    """A Node. Resources are in millicores for cpu, and in bytes or counts otherwise.

    ``condition`` is the status of the Ready condition: True, False or Unknown. ``kubelet_version`` is as reported, such
    as ``v1.33.5+k3s1``. ``boot_id`` changes with each reboot. ``addresses`` are IP addresses and host names, and
    ``pod_networks`` the pod CIDRs. ``provider_id`` is the cloud's name for the machine, such as
    ``aws:///eu-west-1a/i-0123``. ``draw_name``, if set, replaces the name as the key of the node's random draws.
    """

    name: str
    uid: str = ""
    labels: Mapping[str, str] = field(default_factory=dict)
    annotations: Mapping[str, str] = field(default_factory=dict, compare=False)
    allocatable: Mapping[str, int] = field(default_factory=dict)
    capacity: Mapping[str, int] = field(default_factory=dict)
    taints: tuple[Taint, ...] = ()
    unschedulable: bool = False
    images: tuple[Image, ...] = ()
    condition: str = "True"
    condition_since_unix_s: float | None = None
    bad_conditions: tuple[ReportedCondition, ...] = field(default=(), compare=False)
    kubelet_version: str = ""
    boot_id: str = ""
    addresses: tuple[str, ...] = ()
    pod_networks: tuple[str, ...] = ()
    provider_id: str = ""
    devices_of: str = ""  # the node whose ResourceSlices describe its devices: itself, or the one that it copies
    source: str = ""
    draw_name: str = field(default="", compare=False)
    has_unknown_size: bool = False  # It has no status, so its capacity is made up.

    @property
    def ready(self) -> bool:
        return self.condition == "True"

    @property
    def is_spot(self) -> bool:
        """True for a GKE Spot or preemptible VM."""
        return any(self.labels.get(key) == "true" for key in SPOT)

    @property
    def is_deleted_with_instance(self) -> bool:
        """True if a cloud controller manager deletes the Node once its instance is gone."""
        cloud, separator, _ = self.provider_id.partition("://")
        return bool(separator) and cloud not in WITHOUT_CLOUD


def zone_of(node: Node) -> str:
    """Return the zone of *node*, or ""."""
    return next((node.labels[key] for key in ZONE_LABELS if key in node.labels), "")


def is_replaced(node: Node) -> bool:
    """Return True if *node* is down and has been replaced, so that only its Node object is left."""
    return CAPACITY_RESTORED in node.annotations and not node.ready


def is_in_zone_outage(node: Node) -> bool:
    """Return True if *node* is down with its whole zone, so that no node can be added there."""
    return ZONE_OUTAGE in node.annotations and not node.ready


def provider_scheme(provider_id: str) -> str:
    """Return the scheme of *provider_id*, such as ``aws://``, or "". A new node of the same cloud shares only that."""
    scheme, separator, _ = provider_id.partition("://")
    return scheme + separator if separator else ""


def labels_for_clone(labels: Mapping[str, str], original: str, name: str) -> dict[str, str]:
    """Copy the *labels* of the node *original* for its clone *name*, updating those that hold the node's name."""
    old_names = {original, labels.get(HOSTNAME)}
    return {
        **{key: name if value in old_names and is_per_node_label(key) else value for key, value in labels.items()},
        HOSTNAME: name,
    }


def is_per_node_label(key: str) -> bool:
    """Return True for keys such as ``topology.topolvm.io/node``. The value is not enough: a zone may share the name."""
    return key.lower().endswith(("node", "nodename", "nodeid", "host", "hostname"))


def is_gpu(resource: str) -> bool:
    """Return True for a resource such as ``nvidia.com/gpu``."""
    return resource.endswith("/gpu")


def is_extended(resource: str) -> bool:
    """Return True for an extended resource such as ``nvidia.com/gpu``, or for huge pages."""
    return "/" in resource or resource.startswith(HUGE_PAGES)
