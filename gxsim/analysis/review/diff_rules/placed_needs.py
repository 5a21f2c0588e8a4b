"""Find dependencies that policies allow where pods run now, but newly deny on other nodes that could host them."""

from collections.abc import Iterator
from dataclasses import replace
from functools import cache

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.connectivity.open_ports import matrix_of
from gxsim.analysis.connectivity.peers import Party
from gxsim.analysis.review.base.network import NetworkSide, key_of_policy
from gxsim.analysis.review.base.next_pod import Nodes, nodes_left
from gxsim.analysis.review.diff_rules.network_sides import NetworkSides
from gxsim.kube.netpol.connections import PortSet
from gxsim.model.k8s.network_policy import EGRESS, INGRESS
from gxsim.simulation.dependencies.graph import GROUP, Dependency, Vertex

OPEN = 2  # the value of ``_openness`` for an allowed connection


def placed_needs(sides: NetworkSides) -> Iterator[tuple[Dependency, Party, Party]]:
    """Yield each such dependency with its source and target. A consensus member's target is its own workload."""
    old, new = sides.old.graph.restrictions, sides.new.graph.restrictions
    node_pairs = _Places(sides)
    for dependency in sides.new.graph.dependencies if new.refusable else ():
        source = sides.new.parties.workloads.get(dependency.source)
        if source is None or dependency not in new.refusable or dependency in new.refused:
            continue
        called = source.vertex if dependency.target.kind == GROUP else sides.new.graph.called(dependency)[0]
        target = sides.new.parties.services.get(called) or sides.new.parties.workloads.get(called)
        if target is None or dependency in old.refused:
            continue
        if (dependency not in old.refusable or _is_edited(sides, source, target)) and node_pairs.are_fewer(
            source, target
        ):
            yield dependency, source, target


def _is_edited(sides: NetworkSides, source: Party, target: Party) -> bool:
    """Return True if the change edits either workload, or a policy that applies between them."""
    ends = [*((end, EGRESS) for end in source.ends), *((end, INGRESS) for end in target.ends)]
    policies = (policy for side in (sides.old, sides.new) for end in ends for policy in side.policies.selecting(*end))
    workloads = (party.vertex for party in (source, target, *sides.new.parties.backends(target.vertex)))
    return sides.change.edits.first([*workloads, *map(key_of_policy, policies)]) is not None


class _Places:
    """Compares the pairs of nodes between which pods may connect on both *sides* of a change."""

    def __init__(self, sides: NetworkSides):
        self._sides, self._nodes = sides, Nodes(sides.change.new)
        self._taking = cache(self._nodes_taking)

    def are_fewer(self, source: Party, target: Party) -> bool:
        """Return True if any pair of eligible nodes is less open than before or, for a new workload, not fully open."""
        connection = self._sides.new.connection(source, target, None)
        if connection is None:
            return False
        names = self._taking(source.vertex), self._taking(target.vertex)
        after = _openness(self._sides.new, (source, target), names, connection.at_pods)
        old_source, old_target = self._sides.old.own(source), self._sides.old.own(target)
        if not (old_source and old_target and old_target.ends):
            return bool((after < OPEN).any())
        before = _openness(self._sides.old, (old_source, old_target), names, connection.at_pods)
        return bool((after < before).any())

    def _nodes_taking(self, vertex: Vertex) -> list[str]:
        """List the nodes that could host the pods of a workload, or of the workloads behind a Service."""
        side, eligible = self._sides.change.new, np.zeros(len(self._nodes.state.nodes), bool)
        for key in [backend.vertex for backend in self._sides.new.parties.backends(vertex)] or [vertex]:
            if key not in side.workloads:
                return [node.name for node in side.state.nodes]
            template = side.workloads[key].workload.template
            for masks in self._nodes.of_pods(key, template) or [self._nodes.of_template(template)]:
                eligible |= nodes_left(masks)
        return sorted(self._nodes.names("node", eligible))


def _openness(
    side: NetworkSide, pair: tuple[Party, Party], nodes: tuple[list[str], list[str]], ports: PortSet
) -> NDArray[np.int8]:
    """Rate each (source node, target node) pair: 2 if new pods can connect on any of *ports*, 1 if they may, else 0."""
    if not all(nodes):
        return np.zeros((0, 0), np.int8)
    sources, targets = ([_on(party, name) for name in names] for party, names in zip(pair, nodes, strict=True))
    matrix = matrix_of(side.policies, sources, targets)
    return matrix.where(ports).astype(np.int8) + matrix.where(ports, certain=True)


def _on(party: Party, node: str) -> Party:
    """Return *party* as if its pods were recreated on *node*, without their current addresses."""
    ends = (replace(end, node=node, address="") if end.namespace else end for end in party.ends)
    return replace(party, ends=tuple(dict.fromkeys(ends)))
