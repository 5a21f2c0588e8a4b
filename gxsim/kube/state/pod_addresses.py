"""Pod IP capacity of nodes that have fewer addresses than their pod limit, in their ``podCIDR`` or from their VPC.

gxsim counts addresses as a node resource. The real scheduler ignores them, so a real pod can be bound to a node with no
free address and stay in ContainerCreating.

The VPC CNI's limit follows prefix delegation, custom networking, ``MAX_ENI`` and IPv6. Subnets are assumed to have free
addresses.
"""

from collections import Counter
from collections.abc import Mapping
from ipaddress import ip_address, ip_network

from gxsim.kube.apiserver.syntax import is_ip_address
from gxsim.kube.state.vpc_addresses import VpcCni, find_vpc_cni
from gxsim.model.k8s.cluster import Cluster

ADDRESSES = "pod addresses"  # Pseudo-resource; each pod that is not on the host network uses one.
UNLIMITED = 2**40  # Capacity of nodes that have an address for every pod slot.
HOST_NETWORK_PODS = 2  # aws-node and kube-proxy, which the default maxPods of EKS adds to the addresses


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
