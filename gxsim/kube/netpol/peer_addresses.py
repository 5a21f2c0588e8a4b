"""Infer the possible IP addresses and nodes of an endpoint that does not specify them."""

from collections.abc import Iterable, Sequence
from functools import cached_property

from gxsim.kube.netpol.peers import End
from gxsim.kube.netpol.ranges import IPV4, IPV6, Addresses
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node

# Default --cluster-cidr by kubelet version suffix: docs.k3s.io/cli/server and docs.rke2.io/reference/server_config.
DEFAULT_POD_NETWORKS = {"+k3s": "10.42.0.0/16", "+rke2": "10.42.0.0/16"}


def _of_all(parts: Iterable[Addresses]) -> Addresses:
    """Return the union of *parts*, or an empty set if any part is unknown (empty)."""
    address_sets = list(parts)
    return Addresses.union(address_sets) if all(address_sets) else Addresses()


class Places:
    """The IP addresses of a cluster's nodes and pods. In a dual-stack cluster only the first address counts."""

    def __init__(self, cluster: Cluster):
        self._cluster = cluster
        self._nodes = {node.name: node for node in cluster.nodes}

    def addresses_of(self, end: End) -> Addresses:
        """Return the set of addresses that *end* could have."""
        if given := Addresses.of(end.address):
            return given
        if end.is_outside:
            return (self._version - self._pod_network - self._of_nodes) or self._version
        nodes = self._named_by(end)
        if end.host_network:
            return _of_all(map(self._of_node, nodes)) or self._of_nodes or (self._version - self._pod_network)
        ranges = (self._pod_ranges.get(node.name, Addresses()) for node in nodes)
        return _of_all(ranges) or self._pod_network or (self._version - self._of_nodes)

    def nodes_of(self, end: End) -> Sequence[Node] | None:
        """Return the nodes that *end* could be: None if it is not a node, or empty if the input has no nodes."""
        if end.is_on_pod_network:
            return None
        if end.is_outside:
            return [node for node in self._cluster.nodes if end.address in node.addresses] or None
        return self._named_by(end) or self._cluster.nodes

    def _named_by(self, end: End) -> list[Node]:
        """Return the node or possible nodes of *end*, or an empty list if any of them is not in the input."""
        names = (end.node,) if end.node else end.possible_nodes
        return [self._nodes[name] for name in names] if all(name in self._nodes for name in names) else []

    def _of_node(self, node: Node) -> Addresses:
        return next(filter(None, map(Addresses.of, node.addresses)), Addresses())

    @cached_property
    def _of_nodes(self) -> Addresses:
        """The addresses of all nodes, or an empty set if any node has none."""
        return _of_all(map(self._of_node, self._cluster.nodes))

    @cached_property
    def _of_pods(self) -> list[tuple[str, Addresses]]:
        """The (node name, address) of each pod that has an address on the pod network."""
        pods = (pod for pod in self._cluster.pods if pod.ips and not pod.placed and not pod.template.host_network)
        return [(pod.node_name, Addresses.of(pod.ips[0])) for pod in pods]

    @cached_property
    def _version(self) -> Addresses:
        """The whole address space of the cluster's IP family."""
        seen = self._of_pods[0][1] if self._of_pods else self._of_nodes
        return IPV6 if seen and seen <= IPV6 else IPV4

    @cached_property
    def _pod_ranges(self) -> dict[str, Addresses]:
        """The podCIDR of each node, or an empty dict if a pod's address shows that the network plugin ignores them."""
        ranges = {node.name: Addresses.of(node.pod_networks[0]) for node in self._cluster.nodes if node.pod_networks}
        return ranges if all(address <= ranges[node] for node, address in self._of_pods if node in ranges) else {}

    @cached_property
    def _pod_network(self) -> Addresses:
        """The addresses that pods can be assigned, or an empty set if they are unknown."""
        nodes = self._cluster.nodes
        if nodes and len(self._pod_ranges) == len(nodes):
            return Addresses.union(self._pod_ranges.values())
        versions = " ".join({node.kubelet_version for node in nodes})
        default = Addresses.of(next((cidr for mark, cidr in DEFAULT_POD_NETWORKS.items() if mark in versions), ""))
        seen = Addresses.union([*self._pod_ranges.values(), *(address for _, address in self._of_pods)])
        return default if seen <= default else Addresses()
