"""Infer the possible IP addresses and nodes of an endpoint that does not specify them."""

from collections.abc import Iterable, Sequence
from functools import cached_property

from gxsim.kube.netpol.peers import NetworkPeer
from gxsim.kube.netpol.ranges import IPV4, IPV6, Addresses
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node

# Default --cluster-cidr by kubelet version suffix: docs.k3s.io/cli/server and docs.rke2.io/reference/server_config.
DEFAULT_POD_NETWORKS = {"+k3s": "10.42.0.0/16", "+rke2": "10.42.0.0/16"}


def _union_if_all_known(parts: Iterable[Addresses]) -> Addresses:
    """Return the union of *parts*, or an empty set if any part is unknown (empty)."""
    address_sets = list(parts)
    return Addresses.union(address_sets) if all(address_sets) else Addresses()


class ClusterAddresses:
    """The IP addresses of a cluster's nodes and pods. In a dual-stack cluster only the first address counts."""

    def __init__(self, cluster: Cluster):
        self._cluster = cluster
        self._nodes = {node.name: node for node in cluster.nodes}

    def possible_addresses(self, end: NetworkPeer) -> Addresses:
        """Return the set of addresses that *end* could have."""
        if given := Addresses.parse(end.address):
            return given
        if end.is_outside:
            return (self._address_space - self._pod_network - self._node_addresses) or self._address_space
        nodes = self._named_nodes(end)
        if end.host_network:
            return (
                _union_if_all_known(map(self._node_address, nodes))
                or self._node_addresses
                or (self._address_space - self._pod_network)
            )
        ranges = (self._pod_ranges.get(node.name, Addresses()) for node in nodes)
        return _union_if_all_known(ranges) or self._pod_network or (self._address_space - self._node_addresses)

    def possible_nodes(self, end: NetworkPeer) -> Sequence[Node] | None:
        """Return the nodes that *end* could be: None if it is not a node, or empty if the input has no nodes."""
        if end.is_on_pod_network:
            return None
        if end.is_outside:
            return [node for node in self._cluster.nodes if end.address in node.addresses] or None
        return self._named_nodes(end) or self._cluster.nodes

    def _named_nodes(self, end: NetworkPeer) -> list[Node]:
        """Return the node or possible nodes of *end*, or an empty list if any of them is not in the input."""
        names = (end.node,) if end.node else end.possible_nodes
        return [self._nodes[name] for name in names] if all(name in self._nodes for name in names) else []

    def _node_address(self, node: Node) -> Addresses:
        return next(filter(None, map(Addresses.parse, node.addresses)), Addresses())

    @cached_property
    def _node_addresses(self) -> Addresses:
        """The addresses of all nodes, or an empty set if any node has none."""
        return _union_if_all_known(map(self._node_address, self._cluster.nodes))

    @cached_property
    def _pod_addresses(self) -> list[tuple[str, Addresses]]:
        """The (node name, address) of each pod that has an address on the pod network."""
        pods = (pod for pod in self._cluster.pods if pod.ips and not pod.placed and not pod.template.host_network)
        return [(pod.node_name, Addresses.parse(pod.ips[0])) for pod in pods]

    @cached_property
    def _address_space(self) -> Addresses:
        """The whole address space of the cluster's IP family."""
        seen = self._pod_addresses[0][1] if self._pod_addresses else self._node_addresses
        return IPV6 if seen and seen <= IPV6 else IPV4

    @cached_property
    def _pod_ranges(self) -> dict[str, Addresses]:
        """The podCIDR of each node, or an empty dict if a pod's address shows that the network plugin ignores them."""
        ranges = {node.name: Addresses.parse(node.pod_networks[0]) for node in self._cluster.nodes if node.pod_networks}
        return ranges if all(address <= ranges[node] for node, address in self._pod_addresses if node in ranges) else {}

    @cached_property
    def _pod_network(self) -> Addresses:
        """The addresses that pods can be assigned, or an empty set if they are unknown."""
        nodes = self._cluster.nodes
        if nodes and len(self._pod_ranges) == len(nodes):
            return Addresses.union(self._pod_ranges.values())
        versions = " ".join({node.kubelet_version for node in nodes})
        default = Addresses.parse(next((cidr for mark, cidr in DEFAULT_POD_NETWORKS.items() if mark in versions), ""))
        seen = Addresses.union([*self._pod_ranges.values(), *(address for _, address in self._pod_addresses)])
        return default if seen <= default else Addresses()
