"""Pod IP capacity of nodes that have fewer addresses than their pod limit, in their ``podCIDR`` or from their VPC.

gxsim counts addresses as a node resource. The real scheduler ignores them, so a real pod can be bound to a node with no
free address and stay in ContainerCreating.

The VPC CNI's limit follows prefix delegation, custom networking, ``MAX_ENI`` and IPv6. Free addresses in the subnet are
not visible in the cluster, and are assumed to suffice. Sources in aws/amazon-vpc-cni-k8s:
pkg/vpc/vpc_ip_resource_limit.go, misc/eni-max-pods.txt, and "CNI Configuration Variables" in README.md.
"""

import re
from collections import Counter
from collections.abc import Mapping
from ipaddress import ip_address, ip_network
from typing import NamedTuple

from gxsim.kube.apiserver.syntax import is_ip_address
from gxsim.model.catalogue.lookup import find_container_software
from gxsim.model.catalogue.software import NetworkPlugin
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate

ADDRESSES = "pod addresses"  # Pseudo-resource; each pod that is not on the host network uses one.
UNLIMITED = 2**40  # Capacity of nodes that have an address for every pod slot.
HOST_NETWORK_PODS = 2  # aws-node and kube-proxy, which the default maxPods of EKS adds to the addresses
INSTANCE_TYPE = "node.kubernetes.io/instance-type"
PREFIX_DELEGATION, CUSTOM_NETWORKING = "ENABLE_PREFIX_DELEGATION", "AWS_VPC_K8S_CNI_CUSTOM_NETWORK_CFG"
IPV6, MAX_ENI = "ENABLE_IPv6", "MAX_ENI"
VPC_CNI_VARIABLES = (PREFIX_DELEGATION, CUSTOM_NETWORKING, IPV6, MAX_ENI)
PREFIX_ADDRESSES = 16  # a /28
TRUE = ("1", "t", "true")  # strconv.ParseBool

# The network interfaces of an instance, and the IPv4 addresses of each, by family and size. Larger sizes have
# about as many addresses as the highest usual maxPods, or more.
_GENERAL = {"medium": (2, 4), "large": (3, 10), "xlarge": (4, 15), "2xlarge": (4, 15)}
_GENERAL |= {"4xlarge": (8, 30), "8xlarge": (8, 30)}
_BURSTABLE = {"nano": (2, 2), "micro": (2, 2), "small": (3, 4), "medium": (3, 6), "large": (3, 12)}
_BURSTABLE |= {"xlarge": (4, 15), "2xlarge": (4, 15)}
INTERFACES = {
    r"[cmr]([5-7][a-z-]*|8gd?)|[cr]4|a1|i3|i3en|i4i|g5g?|g6e?|p3": _GENERAL,
    "m4": _GENERAL | {"large": (2, 10)},
    "g4dn": {"xlarge": (3, 10), "2xlarge": (3, 10), "4xlarge": (3, 10), "8xlarge": (4, 15), "16xlarge": (4, 15)},
    "t2": _BURSTABLE | {"xlarge": (3, 15), "2xlarge": (3, 15)},
    "t3|t4g": _BURSTABLE,
    "t3a": _BURSTABLE | {"small": (2, 4)},
}


def pod_addresses(cluster: Cluster) -> Mapping[str, int]:
    """Return the number of pod IPs by node name, only for nodes that have too few for their pod limit."""
    vpc_cni = find_vpc_cni(cluster)
    return {**cidr_addresses(cluster), **(_vpc_addresses(cluster, vpc_cni) if vpc_cni else {})}


def _vpc_addresses(cluster: Cluster, vpc_cni: VpcCni) -> Mapping[str, int]:
    """Return the limits of the VPC CNI, or nothing if a node runs more pods than they allow, which disproves them."""
    limited = {}
    for node in cluster.nodes:
        count = vpc_cni.count_addresses(node)
        if count is not None and count + HOST_NETWORK_PODS < node.allocatable.get("pods", 0):
            limited[node.name] = count
    if not limited:
        return {}
    used = Counter(pod.node_name for pod in cluster.pods if pod.phase == "Running" and not pod.template.host_network)
    return limited if all(used[name] <= count for name, count in limited.items()) else {}


def cidr_addresses(cluster: Cluster) -> Mapping[str, int]:
    """Return the number of pod IPs by node name, only for nodes whose ``spec.podCIDR`` is too small.

    The result is empty if running pods have addresses outside their node's CIDR, as with Calico IP pools or a cloud
    CNI.
    """
    limited = {}
    for node in cluster.nodes:
        usable = min(map(count_usable_addresses, node.pod_networks), default=UNLIMITED)
        if usable < node.allocatable.get("pods", 0):
            limited[node.name] = usable
    if not limited:
        return {}
    networks = {node.name: node.pod_networks for node in cluster.nodes if node.name in limited}
    pods = (pod for pod in cluster.pods if pod.node_name in limited and pod.ips and not pod.template.host_network)
    if all(any(_is_in(address, network) for address in pod.ips for network in networks[pod.node_name]) for pod in pods):
        return limited
    return {}


def count_usable_addresses(network: str) -> int:
    """Count the pod IPs in a CIDR, excluding the network, gateway and IPv4 broadcast addresses.

    See Canonicalize in containernetworking/plugins plugins/ipam/host-local/backend/allocator/range.go.
    """
    address, _, length = network.partition("/")
    bits, reserved = (128, 2) if ":" in address else (32, 3)
    return max(0, 2 ** (bits - int(length)) - reserved)


def _is_in(address: str, network: str) -> bool:
    return is_ip_address(address) and ip_address(address) in ip_network(network, strict=False)


class VpcCni(NamedTuple):
    """The *settings* of ``aws-node``, and its pod *template*."""

    template: PodTemplate
    settings: Mapping[str, str]

    def count_addresses(self, node: Node) -> int | None:
        """Return the number of pod addresses on *node*, or None if its instance type is unknown or has no limit."""
        family, _, size = node.labels.get(INSTANCE_TYPE, "").partition(".")
        sizes = next((sizes for pattern, sizes in INTERFACES.items() if re.fullmatch(pattern, family)), {})
        if size not in sizes or self._is_on(IPV6) or not self._runs_on(node):
            return None
        interfaces, addresses = sizes[size]
        if (limit := self.settings.get(MAX_ENI, "")).isdecimal() and int(limit):
            interfaces = min(interfaces, int(limit))
        if self._is_on(CUSTOM_NETWORKING):  # pods cannot use the primary interface
            interfaces -= 1
        slots = interfaces * (addresses - 1)  # each interface keeps one address for itself
        return slots * PREFIX_ADDRESSES if self._is_on(PREFIX_DELEGATION) else slots

    def _is_on(self, variable: str) -> bool:
        return self.settings.get(variable, "").lower() in TRUE

    def _runs_on(self, node: Node) -> bool:
        """Return False if ``aws-node`` is kept off *node*, as when another CNI has replaced it."""
        affinity = self.template.node_affinity
        has_labels = self.template.node_selector.items() <= node.labels.items()
        return has_labels and (affinity is None or affinity.matches(node.name, node.labels))


def find_vpc_cni(cluster: Cluster) -> VpcCni | None:
    """Return the settings of the cluster's ``aws-node``; None if it has none, or the input does not show them."""
    for workload in cluster.workloads:
        template = workload.template
        for index, container in enumerate(template.containers if workload.kind == "DaemonSet" else ()):
            software = find_container_software(container)
            if isinstance(software, NetworkPlugin) and software.uses_vpc_addresses:
                written = template.manifest["spec"]["containers"][index]
                variables = [entry for entry in written.get("env") or () if entry["name"] in VPC_CNI_VARIABLES]
                if written.get("envFrom") or any("valueFrom" in entry for entry in variables):
                    return None
                return VpcCni(template, {entry["name"]: str(entry.get("value") or "") for entry in variables})
    return None
