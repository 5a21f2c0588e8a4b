"""Determine which connections a cluster's network policies allow, for one pair of endpoints or for all pairs."""

from collections import defaultdict
from collections.abc import Hashable, Sequence
from functools import cached_property
from itertools import pairwise, product
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.netpol.enforcement import (
    enforcement_note,
    ignored_policies,
    ip_block_notes,
    namespace_notes,
    tier_notes,
)
from gxsim.kube.netpol.peer_classes import YES, PeerClass, PeerClassifier, PeerPopulation
from gxsim.kube.netpol.peers import NamedPort, NetworkPeer
from gxsim.kube.netpol.ranges import ALL_PORTS, IPV4, Addresses, PortSet
from gxsim.kube.netpol.tiers import ALL_OPEN, ConnectionSide, OpenPorts
from gxsim.kube.netpol.verdicts import (
    ITSELF,
    NO_POLICY,
    NOT_ENFORCED,
    OWN_NODE,
    ConnectionVerdict,
    allow_if_same_node,
    evaluate_connection,
)
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.network_policy import EGRESS, INGRESS, NAMESPACED, NetworkPolicy
from gxsim.util.grouping import group_by

__all__ = ["ConnectionVerdict", "NetworkPolicies", "OpenPorts", "PortSet", "get_network_policies"]

CACHED_CLUSTERS = 8
FEW_PAIRS = 16  # Assumed number of class pairs up to which evaluating each is faster than building a table.
PortIds = dict[OpenPorts, int]  # Open ports -> the ID that represents them in an array
DIGITS = 26  # Number of base-3 match results that fit in 64 bits beside a class ID.


class NetworkPolicies:
    """The network policies in force in *cluster*. The object is falsy if they restrict nothing.

    A connection that may or may not be denied counts as allowed. Use ``Verdict.is_certain``, ``open_ports`` or
    ``matrix(..., certain=True)`` to tell the two apart. Ports are those of the target pod, not of a Service. A port of
    None means any port, and an empty protocol means any protocol.
    """

    def __init__(self, cluster: Cluster):
        self._cluster = cluster
        self._enforcement = enforcement_note(cluster) if cluster.network_policies else None
        self._enforces_none = self._enforcement is not None and self._enforcement.category == NO_EFFECT
        ignored = set(map(id, cluster.network_policies if self._enforces_none else ignored_policies(cluster)))
        enforced = (policy for policy in cluster.network_policies if id(policy) not in ignored)
        self.in_force = tuple(sorted(enforced, key=lambda policy: (policy.priority, policy.key, policy.kind)))
        self._restricts = any(policy.restricts(side) for policy in self.in_force for side in (INGRESS, EGRESS))
        self._selecting: dict[tuple[PeerClass, str], list[NetworkPolicy]] = {}
        self._open: dict[tuple[PeerClass, PeerClass], OpenPorts] = {}
        self._verdicts: dict[tuple[PeerClass, PeerClass, int | None, str], ConnectionVerdict] = {}

    def __bool__(self) -> bool:
        return self._restricts

    @cached_property
    def notes(self) -> tuple[Note, ...]:
        """Notes on the assumptions made about the policies, and on those that have no effect."""
        on_tiers = () if self._enforces_none else tier_notes(self._cluster)
        on_peers = (*namespace_notes(self._cluster), *ip_block_notes(self._cluster)) if self else ()
        return tuple(note for note in (self._enforcement, *on_tiers, *on_peers) if note)

    @cached_property
    def depends_on_placement(self) -> bool:
        """True if a verdict between pods can depend on their nodes or IPs.

        A verdict whose source is a node always does, because a node can reach its own pods.
        """
        return bool(self) and (
            self._classes.depends_on_placement or any(t.host_network for t in self._cluster.templates)
        )

    def verdict(
        self, source: NetworkPeer, target: NetworkPeer, port: int | None, protocol: str = "TCP"
    ) -> ConnectionVerdict:
        """Decide whether *source* can connect to *port* on *target*, and explain why."""
        if not self:
            return NOT_ENFORCED if self._enforces_none else NO_POLICY
        if _is_same_pod(source, target):
            return ITSELF
        key = self._classes.classify(source), self._classes.classify(target), port, protocol
        if (verdict := self._verdicts.get(key)) is None:
            verdict = self._verdicts[key] = evaluate_connection(*self.sides(source, target), PortSet.of(protocol, port))
        if not source.host_network or (verdict.allowed and verdict.is_certain):
            return verdict
        if not source.node or not target.node:
            return allow_if_same_node(verdict)
        return OWN_NODE if source.node == target.node else verdict

    def ports(self, source: NetworkPeer, target: NetworkPeer) -> PortSet:
        """Return the ports of *target* that are not certainly closed to *source*."""
        return self.open_ports(source, target).possible

    def open_ports(self, source: NetworkPeer, target: NetworkPeer, side: str = "") -> OpenPorts:
        """Return the certainly and the possibly open ports from *source* to *target*.

        If *side* is "ingress" or "egress", only that side is evaluated.
        """
        if not self or _is_same_pod(source, target) or (source.host_network and "" != source.node == target.node):
            return ALL_OPEN
        ports = ALL_OPEN
        for evaluated in self.sides(source, target):
            if side in ("", evaluated.name):
                ports = ports.intersect(evaluated.open_ports())
        if source.host_network and not (source.node and target.node):
            return ports._replace(possible=ALL_PORTS)  # The source may be the target's own node.
        return ports

    def matrix(
        self,
        sources: Sequence[NetworkPeer],
        targets: Sequence[NetworkPeer],
        port: int | None,
        protocol: str = "TCP",
        *,
        certain: bool = False,
    ) -> NDArray[np.bool_]:
        """Return a (sources, targets) mask of the possibly allowed connections, or with *certain* the certain ones."""
        if not self:
            return np.ones((len(sources), len(targets)), bool)
        pairs, requested = _PairTable(self, sources, targets), PortSet.of(protocol, port)
        are_open = [bool(requested & (ports.certain if certain else ports.possible)) for ports in pairs.ports]
        return pairs.expand(np.array(are_open))

    def port_matrix(
        self, sources: Sequence[NetworkPeer], targets: Sequence[NetworkPeer]
    ) -> tuple[NDArray[np.int32], list[OpenPorts]]:
        """Compute ``open_ports`` for all pairs, as a (sources, targets) array of indices into a list of results."""
        pairs = _PairTable(self, sources, targets)
        numbers: dict[OpenPorts, int] = {}
        indices = np.array([numbers.setdefault(ports, len(numbers)) for ports in pairs.ports], np.int32)
        return pairs.expand(indices), list(numbers)

    def selecting(self, end: NetworkPeer, side: str) -> list[NetworkPolicy]:
        """Return the policies that select *end* for *side*, which is "ingress" or "egress"."""
        return self._policies_for(self._classes.classify(end), side)

    def _policies_for(self, subject: PeerClass, side: str) -> list[NetworkPolicy]:
        """Return the policies that select the class *subject* for *side*, sorted by priority."""
        key = subject, side
        if key not in self._selecting:
            candidates = (*self._by_namespace.get(subject.namespace, ()), *self._by_namespace.get("", ()))
            selecting = [
                policy for policy in candidates if policy.rules(side) is not None and subject.is_in(policy.subject)
            ]
            self._selecting[key] = sorted(selecting, key=lambda policy: policy.priority)
        return self._selecting[key]

    def address_ranges(self) -> list[str]:
        """Partition IPv4 into ``first-last`` ranges within which all rules treat external hosts alike."""
        cuts = self._classes.cuts or IPV4.edges
        parts = (Addresses(span) & IPV4 for span in pairwise(cuts))
        return [text for part in parts for text in part.texts()]

    def classify(self, end: NetworkPeer) -> PeerClass:
        """Return the equivalence class of *end*. It decides every verdict, except that a node reaches its own pods."""
        return self._classes.classify(end)

    def population(self, ends: Sequence[NetworkPeer]) -> PeerPopulation:
        """Group *ends* into the classes that the policies distinguish."""
        return PeerPopulation(map(self._classes.classify, ends))

    @cached_property
    def _classes(self) -> PeerClassifier:
        return PeerClassifier(self.in_force, self._cluster)

    @cached_property
    def _by_namespace(self) -> dict[str, list[NetworkPolicy]]:
        return group_by(self.in_force, lambda policy: policy.subject.namespace)

    def sides(self, source: NetworkPeer, target: NetworkPeer) -> tuple[ConnectionSide, ConnectionSide]:
        """Return the egress side of *source* and the ingress side of *target* for a connection between them."""
        return self._sides(self._classes.classify(source), self._classes.classify(target))

    def _sides(self, caller: PeerClass, called: PeerClass) -> tuple[ConnectionSide, ConnectionSide]:
        """Return the egress side of the source class *caller* and the ingress side of the target class *called*."""
        return (
            ConnectionSide(EGRESS, self._policies_for(caller, EGRESS), called.match, called.named_ports),
            ConnectionSide(INGRESS, self._policies_for(called, INGRESS), caller.match, called.named_ports),
        )

    def table(self, callers: PeerPopulation, called: PeerPopulation) -> PortTable:
        """Return the open ports between all classes of two populations. Results for small populations are cached."""
        shape = len(callers.classes), len(called.classes)
        if shape[0] * shape[1] > FEW_PAIRS:
            return port_table(self.in_force, callers, called)
        pairs = list(product(callers.classes, called.classes))
        for pair in (pair for pair in pairs if pair not in self._open):
            egress, ingress = self._sides(*pair)
            self._open[pair] = egress.open_ports().intersect(ingress.open_ports())
        indices = np.arange(len(pairs), dtype=np.int32).reshape(shape)
        return PortTable(indices, callers.rows, called.rows, [self._open[pair] for pair in pairs])


def _is_same_pod(source: NetworkPeer, target: NetworkPeer) -> bool:
    return bool(source.pod) and source == target


class _PairTable:
    """The open ports of every pair of *sources* and *targets*, as indices into ``ports``."""

    def __init__(self, policies: NetworkPolicies, sources: Sequence[NetworkPeer], targets: Sequence[NetworkPeer]):
        self._sources, self._targets = sources, targets
        callers = policies.population(sources)
        called = callers if targets is sources else policies.population(targets)
        self._table, self._rows, self._columns, by_rules = policies.table(callers, called)
        # From this index on, ``ports`` repeats for a source that may be the target's node.
        self._uncertain_offset = len(by_rules)
        self.ports = [*by_rules, *(ports._replace(possible=ALL_PORTS) for ports in by_rules), ALL_OPEN]

    def expand(self, values: NDArray[Any]) -> NDArray[Any]:
        """Expand *values*, which has one entry per item of ``ports``, to a (sources, targets) array."""
        result = values[self._table].take(self._columns, axis=1).take(self._rows, axis=0)
        nodes = {"": 0}
        target_nodes = np.array([nodes.setdefault(end.node, len(nodes)) for end in self._targets], np.intp)
        columns_of_pods = defaultdict(list)
        for column, end in enumerate(self._targets):
            if end.pod:
                columns_of_pods[end].append(column)
        for row, end in enumerate(self._sources):
            if end.host_network:
                unknown = target_nodes == 0 if end.node else slice(None)
                by_rules = self._table[self._rows[row], self._columns[unknown]]
                result[row, unknown] = values[self._uncertain_offset + by_rules]
                if end.node:
                    result[row, target_nodes == nodes.get(end.node, -1)] = values[-1]
            for column in columns_of_pods.get(end, ()):
                result[row, column] = values[-1]
        return result


_CACHE: dict[int, tuple[Cluster, NetworkPolicies]] = {}  # Keyed by id(cluster); the entry keeps the cluster alive.
_NONE = NetworkPolicies(Cluster())


def get_network_policies(cluster: Cluster) -> NetworkPolicies:
    """Return the network policies of *cluster*, cached for the most recently used clusters."""
    if not cluster.network_policies:
        return _NONE
    entry = _CACHE.pop(id(cluster), None) or (cluster, NetworkPolicies(cluster))
    _CACHE[id(cluster)] = entry
    if len(_CACHE) > CACHED_CLUSTERS:
        del _CACHE[next(iter(_CACHE))]
    return entry[1]


class PortTable(NamedTuple):
    """The open ports of all pairs. From source i to target j they are ``ports[indices[rows[i], columns[j]]]``."""

    indices: NDArray[np.int32]
    rows: NDArray[np.intp]
    columns: NDArray[np.intp]
    ports: list[OpenPorts]


def port_table(policies: Sequence[NetworkPolicy], sources: PeerPopulation, targets: PeerPopulation) -> PortTable:
    """Compute the open ports between *sources* and *targets*. Equivalent classes share a row or column."""
    leaving, egress_groups, egress = _side_table(policies, EGRESS, sources, targets)
    arriving, ingress_groups, ingress = _side_table(policies, INGRESS, targets, sources)
    callers, rows = _distinct(egress_groups, arriving)
    called, columns = _distinct(ingress_groups, leaving)
    pairs = (leaving.take(called, axis=1) * len(ingress)).take(egress_groups[callers], axis=0)
    pairs += np.ascontiguousarray(arriving.take(callers, axis=1).T).take(ingress_groups[called], axis=1)
    indices = np.zeros(len(egress) * len(ingress), np.int32)
    indices[pairs] = 1
    numbers: PortIds = {}
    for pair in indices.nonzero()[0].tolist():
        ports = egress[pair // len(ingress)].intersect(ingress[pair % len(ingress)])
        indices[pair] = numbers.setdefault(ports, len(numbers))
    return PortTable(indices[pairs], rows[sources.rows], columns[targets.rows], list(numbers))


def _distinct(groups: NDArray[np.intp], as_peers: NDArray[np.int32]) -> tuple[NDArray[np.intp], NDArray[np.intp]]:
    """Merge the peer classes that have the same entry in *groups* and the same column in *as_peers*.

    Return the index of one representative per merged set, and the set number of each class.
    """
    numbers: dict[tuple[int, bytes], int] = {}
    keys = zip(groups.tolist(), (column.tobytes() for column in np.ascontiguousarray(as_peers.T)), strict=True)
    sets = np.array([numbers.setdefault(key, len(numbers)) for key in keys], np.intp)
    return np.unique(sets, return_index=True)[1], sets


def _side_table(
    policies: Sequence[NetworkPolicy], side: str, subjects: PeerPopulation, peers: PeerPopulation
) -> tuple[NDArray[np.int32], NDArray[np.intp], list[OpenPorts]]:
    """Compute the ports that the ingress or egress *side* of each of *subjects* opens to each of *peers*.

    Subjects that are selected by the same policies form a group. Return a (groups, peer classes) array of indices, each
    subject's group, and the list of open ports that the indices refer to.
    """
    selecting: list[list[int]] = [[] for _ in subjects.classes]
    for number, policy in enumerate(policies):
        for row in subjects.selected(policy.subject) if policy.rules(side) is not None else ():
            selecting[row].append(number)
    groups: dict[tuple[tuple[int, ...], tuple[NamedPort, ...] | None], int] = {}
    names = (subject.named_ports if side == INGRESS else None for subject in subjects.classes)
    keys = zip(map(tuple, selecting), names, strict=True)
    subject_groups = np.array([groups.setdefault(key, len(groups)) for key in keys], np.intp)
    table, evaluator = np.empty((len(groups), len(peers.classes)), np.int32), _SideEvaluator(side, peers)
    for (policy_ids, named_ports), group in groups.items():
        table[group] = evaluator.row([policies[number] for number in policy_ids], named_ports)
    return table, subject_groups, list(evaluator.numbers)


class _SideEvaluator:
    """Evaluates one *side* for all *peers*, walking the tiers once per distinct set of matching rules."""

    def __init__(self, side: str, peers: PeerPopulation):
        self._side, self._peers = side, peers
        self.numbers: PortIds = {}
        self._effects: dict[Hashable, int] = {}
        self._rules: dict[int, list[tuple[int, NDArray[np.int8]]]] = {}  # Keyed by id(policy).
        # Groups of peers that the cluster-wide policies treat alike.
        self._shared: dict[Hashable, NDArray[np.intp]] = {}
        self._known: dict[Hashable, int] = {}

    def row(self, policies: Sequence[NetworkPolicy], named_ports: tuple[NamedPort, ...] | None) -> NDArray[np.int32]:
        """Return the ID of the ports that *policies* open to each peer class.

        *named_ports* are those of the target, or None if the peers are the targets.
        """
        owners = [number for number, policy in enumerate(policies) for _ in policy.rules(self._side) or ()]
        rules = [rule for policy in policies for rule in self._effects_and_matches(policy)]
        matches = np.array([match for _, match in rules], np.int8).reshape(len(rules), len(self._peers.classes))
        shared = tuple(id(policy) for policy in policies if not policy.namespace)
        first = [rule for rule, owner in enumerate(owners) if not policies[owner].namespace]
        if shared not in self._shared:
            kinds = self._peers.named_ports if named_ports is None else None
            _, self._shared[shared] = _group_columns(matches[first], kinds)
        examples, indices = _group_columns(np.delete(matches, first, axis=0), self._shared[shared])
        isolating = {number for number, policy in enumerate(policies) if policy.tier == NAMESPACED}
        has_unread = any(policy.has_unread_siblings for policy in policies)
        port_ids = []
        for example in examples.tolist():
            peer, column = self._peers.classes[example], matches[:, example]
            matching, ports = column.nonzero()[0].tolist(), peer.named_ports if named_ports is None else named_ports
            key = bool(isolating), has_unread, ports, *((rules[rule][0], column.item(rule)) for rule in matching)
            if key not in self._known:
                relevant = [policies[number] for number in sorted(isolating.union(owners[rule] for rule in matching))]
                opened = ConnectionSide(self._side, relevant, peer.match, ports).open_ports()
                self._known[key] = self.numbers.setdefault(opened, len(self.numbers))
            port_ids.append(self._known[key])
        return np.array(port_ids, np.int32)[indices]

    def _effects_and_matches(self, policy: NetworkPolicy) -> list[tuple[int, NDArray[np.int8]]]:
        """Return, for each rule of *policy*, an ID for what it does and NO, MAYBE or YES for each peer class.

        NetworkPolicy rules with equal ports share an ID.
        """
        if id(policy) not in self._rules:
            rules = policy.rules(self._side) or ()
            effects = (rule.ports if policy.tier == NAMESPACED else id(rule) for rule in rules)
            self._rules[id(policy)] = [
                (self._effects.setdefault(effect, len(self._effects)), self._peers.matches(rule.peers))
                for effect, rule in zip(effects, rules, strict=True)
            ]
        return self._rules[id(policy)]


def _group_columns(
    matches: NDArray[np.int8], kinds: NDArray[np.intp] | None
) -> tuple[NDArray[np.intp], NDArray[np.intp]]:
    """Group the columns of *matches* that are equal and, if *kinds* is given, have the same entry there.

    Return the index of one column per group, and the group number of each column.
    """
    pattern = np.zeros(matches.shape[1], np.int64) if kinds is None else kinds
    for first in range(0, len(matches), DIGITS):
        if first:
            pattern = np.unique(pattern, return_inverse=True)[1]
        digits = matches[first : first + DIGITS]
        pattern = pattern * (YES + 1) ** len(digits) + (YES + 1) ** np.arange(len(digits)) @ digits
    _, examples, indices = np.unique(pattern, return_index=True, return_inverse=True)
    return examples, indices
