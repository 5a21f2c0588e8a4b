"""Find dependencies that policies allow where pods run now, but newly deny on other nodes that could host them."""

from collections.abc import Iterator
from dataclasses import replace
from functools import cache

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.connectivity.open_ports import pod_port_matrix
from gxsim.analysis.connectivity.peers import ConnectionPeer
from gxsim.analysis.outage.cluster_network import ClusterNetwork, policy_key
from gxsim.commands.changes.diff.rules.network_change import NetworkChange
from gxsim.commands.changes.review.base.next_pod import NodeFilter, combine_filters
from gxsim.kube.netpol.connections import PortSet
from gxsim.model.k8s.network_policy import EGRESS, INGRESS
from gxsim.simulation.dependencies.graph import GROUP, Dependency, Vertex

OPEN = 2  # the value of ``_openness`` for an allowed connection


def find_node_dependent_denials(sides: NetworkChange) -> Iterator[tuple[Dependency, ConnectionPeer, ConnectionPeer]]:
    """Yield the dependencies that policies allow where pods run now, but newly deny on other eligible nodes.

    Each comes with its source and target. A consensus member's target is its own workload.
    """
    old, new = sides.old.graph.restrictions, sides.new.graph.restrictions
    node_pairs = _NodePairs(sides)
    for dependency in sides.new.graph.dependencies if new.deniable else ():
        source = sides.new.parties.workloads.get(dependency.source)
        if source is None or dependency not in new.deniable or dependency in new.denied:
            continue
        called = source.vertex if dependency.target.kind == GROUP else sides.new.graph.resolve_target(dependency)[0]
        target = sides.new.parties.services.get(called) or sides.new.parties.workloads.get(called)
        if target is None or dependency in old.denied:
            continue
        may_be_new = dependency not in old.deniable or _is_edited(sides, source, target)
        if may_be_new and node_pairs.has_new_denials(source, target):
            yield dependency, source, target


def _is_edited(sides: NetworkChange, source: ConnectionPeer, target: ConnectionPeer) -> bool:
    """Return True if the change edits either workload, or a policy that applies between them."""
    ends = [*((end, EGRESS) for end in source.ends), *((end, INGRESS) for end in target.ends)]
    policies = (policy for side in (sides.old, sides.new) for end in ends for policy in side.policies.selecting(*end))
    workloads = (party.vertex for party in (source, target, *sides.new.parties.backends(target.vertex)))
    return sides.change.edits.first([*workloads, *map(policy_key, policies)]) is not None


class _NodePairs:
    """Compares the pairs of nodes between which pods may connect on both *sides* of a change."""

    def __init__(self, sides: NetworkChange):
        self._sides, self._nodes = sides, NodeFilter(sides.change.new)
        self._eligible = cache(self._eligible_nodes)

    def has_new_denials(self, source: ConnectionPeer, target: ConnectionPeer) -> bool:
        """Return True if any pair of eligible nodes is less open than before or, for a new workload, not fully open."""
        connection = self._sides.new.connection(source, target, None)
        if connection is None:
            return False
        names = self._eligible(source.vertex), self._eligible(target.vertex)
        after = _openness(self._sides.new, (source, target), names, connection.at_pods)
        old_source, old_target = self._sides.old.resolve(source), self._sides.old.resolve(target)
        if not (old_source and old_target and old_target.ends):
            return bool((after < OPEN).any())
        before = _openness(self._sides.old, (old_source, old_target), names, connection.at_pods)
        return bool((after < before).any())

    def _eligible_nodes(self, vertex: Vertex) -> list[str]:
        """List the nodes that could host the pods of a workload, or of the workloads behind a Service."""
        side, eligible = self._sides.change.new, np.zeros(len(self._nodes.state.nodes), bool)
        for key in [backend.vertex for backend in self._sides.new.parties.backends(vertex)] or [vertex]:
            if key not in side.workloads:
                return [node.name for node in side.state.nodes]
            template = side.workloads[key].workload.template
            for masks in self._nodes.filter_replacements(key, template) or [self._nodes.filter_template(template)]:
                eligible |= combine_filters(masks)
        return sorted(self._nodes.names("node", eligible))


def _openness(
    side: ClusterNetwork,
    pair: tuple[ConnectionPeer, ConnectionPeer],
    nodes: tuple[list[str], list[str]],
    ports: PortSet,
) -> NDArray[np.int8]:
    """Rate each (source node, target node) pair: 2 if new pods can connect on any of *ports*, 1 if they may, else 0."""
    if not all(nodes):
        return np.zeros((0, 0), np.int8)
    sources, targets = ([_moved_to(party, name) for name in names] for party, names in zip(pair, nodes, strict=True))
    matrix = pod_port_matrix(side.policies, sources, targets)
    return matrix.where(ports).astype(np.int8) + matrix.where(ports, certain=True)


def _moved_to(party: ConnectionPeer, node: str) -> ConnectionPeer:
    """Return *party* as if its pods were recreated on *node*, without their current addresses."""
    ends = (replace(end, node=node, address="") if end.namespace else end for end in party.ends)
    return replace(party, ends=tuple(dict.fromkeys(ends)))
