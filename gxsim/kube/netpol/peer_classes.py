"""Group endpoints into classes that no policy rule distinguishes, and match those classes against peers."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property, lru_cache

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.netpol.enforcement import can_ip_blocks_match_pods
from gxsim.kube.netpol.peers import NamedPort, NetworkPeer
from gxsim.kube.netpol.ranges import IPV4, IPV6, Addresses
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.network_policy import IPBlock, NetworkPolicy, Peers, PodSelection
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.model.k8s.webhook import NAMESPACE_LABEL

NO, MAYBE, YES = range(3)  # Whether a rule's peers match an endpoint.

# Default --cluster-cidr by kubelet version suffix: docs.k3s.io/cli/server and docs.rke2.io/reference/server_config.
DEFAULT_POD_NETWORKS = {"+k3s": "10.42.0.0/16", "+rke2": "10.42.0.0/16"}


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class PeerClass:
    """The properties of an endpoint that rules can test. Instances are interned and compared by identity.

    ``namespace`` is set only for pods on the pod network. ``addresses`` holds the addresses that the endpoint could
    have; it is empty if no ipBlock can match. ``nodes`` holds the labels of the nodes that it could be; it is None for
    a non-node and empty for an unknown node.
    """

    namespace: str = ""
    namespace_labels: Mapping[str, str] = field(default_factory=dict)
    is_namespace_known: bool = True  # If False, the namespace may have other labels too.
    labels: Mapping[str, str] = field(default_factory=dict)
    named_ports: tuple[NamedPort, ...] = ()
    addresses: Addresses = Addresses()
    nodes: tuple[Mapping[str, str], ...] | None = None

    def is_in(self, selection: PodSelection) -> bool:
        """Return True if the endpoint is, or may be, one of the pods in *selection*."""
        return self.match_namespace(selection) != NO and selection.pods.matches(self.labels)

    def match_namespace(self, selection: PodSelection) -> int:
        """Return NO, MAYBE or YES for whether the endpoint is a pod in a namespace of *selection*."""
        if selection.namespace or not self.namespace:
            return YES if self.namespace and selection.namespace == self.namespace else NO
        if self.is_namespace_known:
            return YES if selection.namespaces.matches(self.namespace_labels) else NO
        requirements = selection.namespaces.requirements
        by_name = LabelSelector(tuple(rule for rule in requirements if rule.key == NAMESPACE_LABEL))
        if not by_name.matches(self.namespace_labels):
            return NO
        return YES if by_name == selection.namespaces else MAYBE

    def match(self, peers: Peers | None) -> int:
        """Return NO, MAYBE or YES for whether the endpoint is one of *peers*. None matches everything."""
        if peers is None:
            return YES
        by_pods = (self.match_namespace(pods) for pods in peers.pods if pods.pods.matches(self.labels))
        return max(max(by_pods, default=NO), self.match_location(peers))

    def match_location(self, peers: Peers) -> int:
        """Return NO, MAYBE or YES for whether *peers* match the endpoint by address, node or domain name."""
        matches = [NO]
        if peers.blocks and self.addresses:
            inside = self.addresses & ip_block_addresses(peers.blocks)
            if inside == self.addresses:
                matches.append(YES)
            elif inside:
                matches.append(MAYBE)
        if peers.nodes and self.nodes is not None:
            matches.append(_match_nodes(peers.nodes, self.nodes))
        if peers.domain_names and not self.namespace and self.nodes is None:
            matches.append(MAYBE)
        return max(matches)


def _match_nodes(selectors: Sequence[LabelSelector], nodes: Sequence[Mapping[str, str]]) -> int:
    """Return YES if *selectors* match all candidate *nodes*, NO if they match none, and MAYBE otherwise."""
    if LabelSelector() in selectors:
        return YES
    matches = {any(selector.matches(labels) for selector in selectors) for labels in nodes}
    if len(matches) != 1:
        return MAYBE
    return YES if True in matches else NO


@lru_cache(maxsize=4096)
def ip_block_addresses(blocks: tuple[IPBlock, ...]) -> Addresses:
    """Return the addresses covered by any of the ipBlocks in *blocks*."""
    return Addresses.union(Addresses.parse(b.cidr) - Addresses.union(map(Addresses.parse, b.excepted)) for b in blocks)


class PeerClassifier:
    """Classifies endpoints by only those labels, ports and addresses that *policies* test."""

    def __init__(self, policies: Sequence[NetworkPolicy], cluster: Cluster):
        rules = [rule for policy in policies for rule in (*(policy.ingress or ()), *(policy.egress or ()))]
        peers = [rule.peers for rule in rules if rule.peers]
        selections = [selection for policy in policies for selection in policy.selections]
        self._namespaces, self._addresses = cluster.namespaces, ClusterAddresses(cluster)
        self._lacks_namespaces = cluster.lacks("Namespace")
        self._keys = {requirement.key for selection in selections for requirement in selection.pods.requirements}
        self._port_names = {port.name for rule in rules for port in rule.ports}
        self._node_selectors = list(dict.fromkeys(selector for peer in peers for selector in peer.nodes))
        self._has_domains = any(peer.domain_names for peer in peers)
        edges = {edge for peer in peers for edge in ip_block_addresses(peer.blocks).edges}
        # Boundaries between which all addresses are equivalent.
        self.cuts = sorted({*edges, *IPV4.edges, *IPV6.edges}) if edges else []
        self._matches_pod_addresses = bool(edges) and can_ip_blocks_match_pods(cluster)
        self._classes: dict[tuple, PeerClass] = {}
        self._class_by_end: dict[NetworkPeer, PeerClass] = {}

    @property
    def depends_on_placement(self) -> bool:
        """True if an endpoint's class can depend on its node or address."""
        return bool(self.cuts or self._node_selectors)

    def classify(self, end: NetworkPeer) -> PeerClass:
        """Return the class of *end*."""
        if (known := self._class_by_end.get(end)) is None:
            known = self._class_by_end[end] = self._build_class(end)
        return known

    def _build_class(self, end: NetworkPeer) -> PeerClass:
        """Reduce *end* to the properties that the policies test, and return the shared class that has them."""
        namespace = end.namespace if end.is_on_pod_network else ""
        labels = tuple(pair for pair in end.labels if pair[0] in self._keys) if namespace else ()
        ports = tuple(port for port in end.named_ports if port[0] in self._port_names) if namespace else ()
        has_address = self._matches_pod_addresses if end.is_on_pod_network else bool(self.cuts)
        addresses = self._addresses.possible_addresses(end).widened(self.cuts) if has_address else Addresses()
        tests_nodes = self._node_selectors or self._has_domains
        nodes = self._distinct(self._addresses.possible_nodes(end)) if tests_nodes else None
        key = namespace, labels, ports, addresses, None if nodes is None else frozenset(nodes)
        if key not in self._classes:
            namespace_labels = {**self._namespaces.get(namespace, {}), NAMESPACE_LABEL: namespace}
            self._classes[key] = PeerClass(
                namespace=namespace,
                namespace_labels=namespace_labels,
                is_namespace_known=len(namespace_labels) > 1 or not self._lacks_namespaces,
                labels=dict(labels),
                named_ports=ports,
                addresses=addresses,
                nodes=None if nodes is None else tuple(nodes.values()),
            )
        return self._classes[key]

    def _distinct(self, nodes: Iterable[Node] | None) -> dict[tuple[bool, ...], Mapping[str, str]] | None:
        """Return one node's labels for each distinct combination of node selector matches among *nodes*."""
        if nodes is None:
            return None
        return {
            tuple(selector.matches(node.labels) for selector in self._node_selectors): node.labels for node in nodes
        }


class PeerPopulation:
    """The distinct ``classes`` of many endpoints, indexed by namespace and label. ``rows`` maps each to its class."""

    def __init__(self, classes: Iterable[PeerClass]):
        rows: dict[PeerClass, int] = {}
        self.rows = np.array([rows.setdefault(peer, len(rows)) for peer in classes], np.intp)
        self.classes = list(rows)
        self._by_namespace: dict[str, list[int]] = defaultdict(list)
        self._by_label: dict[tuple[str, str], list[int]] = defaultdict(list)
        for peer, row in rows.items():
            self._by_namespace[peer.namespace].append(row)
            for label in peer.labels.items():
                self._by_label[label].append(row)
        self._has_unknown_namespaces = not all(peer.is_namespace_known for peer in rows)
        self._selected: dict[PodSelection, list[int]] = {}
        self._matches: dict[Peers | None, NDArray[np.int8]] = {None: np.full(len(rows), YES, np.int8)}

    def selected(self, selection: PodSelection) -> list[int]:
        """Return the indices of the classes that are, or may be, among the pods of *selection*."""
        if selection not in self._selected:
            candidates = self._candidates(selection)
            self._selected[selection] = [row for row in candidates if self.classes[row].is_in(selection)]
        return self._selected[selection]

    def matches(self, peers: Peers | None) -> NDArray[np.int8]:
        """Return NO, MAYBE or YES for each class, according to whether it is one of *peers*."""
        if peers is not None and peers not in self._matches:
            examples, location_ids = self._locations
            matches = np.array([example.match_location(peers) for example in examples], np.int8)[location_ids]
            for selection in peers.pods:
                rows = self.selected(selection)
                if self._has_unknown_namespaces:
                    by_namespace = [self.classes[row].match_namespace(selection) for row in rows]
                    matches[rows] = np.maximum(matches[rows], by_namespace)
                else:
                    matches[rows] = YES
            self._matches[peers] = matches
        return self._matches[peers]

    @cached_property
    def named_ports(self) -> NDArray[np.intp]:
        """An ID for each class that is equal for classes with the same named ports."""
        numbers: dict[tuple[NamedPort, ...], int] = {}
        return np.array([numbers.setdefault(peer.named_ports, len(numbers)) for peer in self.classes], np.intp)

    @cached_property
    def _locations(self) -> tuple[list[PeerClass], NDArray[np.intp]]:
        """A sample class for each location that rules distinguish, and each class's location index."""
        keys = [(peer.addresses, not peer.namespace and peer) for peer in self.classes]
        examples = dict(zip(keys, self.classes, strict=True))
        numbers = {key: number for number, key in enumerate(examples)}
        return list(examples.values()), np.array([numbers[key] for key in keys], np.intp)

    def _candidates(self, selection: PodSelection) -> Iterable[int]:
        """Return a small superset of the classes in *selection*, using the namespace or label index."""
        if selection.namespace:
            return self._by_namespace.get(selection.namespace, ())
        for requirement in selection.pods.requirements:
            if requirement.operator == "In":
                labels = ((requirement.key, value) for value in dict.fromkeys(requirement.values))
                return [row for label in labels for row in self._by_label.get(label, ())]
        namespaces = self._by_namespace.values()
        return [row for rows in namespaces if self.classes[rows[0]].match_namespace(selection) != NO for row in rows]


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
            addresses = _union_if_all_known(map(self._node_address, nodes))
            return addresses or self._node_addresses or (self._address_space - self._pod_network)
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
