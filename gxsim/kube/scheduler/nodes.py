"""Node names, labels and images encoded as integer arrays for the scheduler plugins."""

from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.state import ClusterState
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.selectors import NodeSelector, NodeSelectorTerm, Requirement

NAME_FIELD = "metadata.name"


class Topology(NamedTuple):
    """The values of one node label, encoded as topology domains.

    ``values`` maps each label value to a code, and ``codes`` holds each node's code, or -1 if it lacks the label.
    ``complete`` means that every node has the label. ``own`` means that node i has code i, as with host names.
    ``shared`` means that some nodes have the same value, as with zones.
    """

    codes: NDArray[np.intp]
    values: Mapping[str, int]
    complete: bool
    own: bool
    shared: bool

    @property
    def size(self) -> int:
        return len(self.values)

    def per_node(self, per_domain: NDArray) -> NDArray:
        """Expand (domains + 1,) values to one per node. Nodes without the label get the last value."""
        return per_domain[:-1] if self.own else per_domain[self.codes]


class ImageSummary(NamedTuple):
    """An image's size, as reported by the first node that has it, and the rows of all nodes that have it."""

    size_bytes: int
    nodes: list[int]


class NodeIndex:
    """Cached lookups of the names, labels and images of *nodes*. The images of an *earlier* index are reused."""

    def __init__(self, nodes: Sequence[Node], earlier: NodeIndex | None = None):
        self.nodes = list(nodes)
        self._listed_nodes, self._listed_images = 0, dict[str, ImageSummary]()
        if earlier and "images" in vars(earlier) and earlier.nodes == self.nodes[: len(earlier.nodes)]:
            self._listed_nodes, self._listed_images = len(earlier.nodes), earlier.images
        self.names = [node.name for node in nodes]
        by_name = sorted(range(len(nodes)), key=lambda i: self.names[i].encode())
        self.rank = np.empty(len(nodes), np.int64)  # Each node's position in bytewise name order.
        self.rank[by_name] = np.arange(len(nodes))
        self._topologies: dict[str, Topology] = {}
        self._ranks: dict[tuple[str, ...], NDArray[np.int64]] = {}

    def rank_in(self, order: tuple[str, ...]) -> NDArray[np.int64]:
        """Return each node's position if the nodes named in *order* come first, and the others follow by name."""
        if order not in self._ranks:
            positions = {name: position for position, name in enumerate(order)}
            keys = [positions.get(name, len(order) + rank) for name, rank in zip(self.names, self.rank, strict=True)]
            self._ranks[order] = np.argsort(np.argsort(np.array(keys, np.int64)))
        return self._ranks[order]

    def topology(self, key: str) -> Topology:
        """Return the topology domains of the label *key*."""
        if key not in self._topologies:
            values: dict[str, int] = {}
            all_labels = (node.labels for node in self.nodes)
            codes = np.array(
                [values.setdefault(labels[key], len(values)) if key in labels else -1 for labels in all_labels], np.intp
            )
            keyed = int(np.count_nonzero(codes >= 0))
            complete, is_per_node = keyed == len(codes), len(values) == len(codes)
            self._topologies[key] = Topology(codes, values, complete, is_per_node, shared=len(values) < keyed)
        return self._topologies[key]

    @cached_property
    def images(self) -> dict[str, ImageSummary]:
        """The images present on nodes, under each of their names."""
        images = {name: ImageSummary(size, rows.copy()) for name, (size, rows) in self._listed_images.items()}
        for row, node in enumerate(self.nodes[self._listed_nodes :], self._listed_nodes):
            for image in node.images:
                for name in image.names:
                    if name not in images:
                        images[name] = ImageSummary(image.size_bytes, [row])
                    elif images[name].nodes[-1] != row:
                        images[name].nodes.append(row)
        return images


class KnownNodes(Struct):
    """State record that lets copies of a state share one NodeIndex until a node's labels change."""

    index: NodeIndex | None = None


class NodeTable:
    """The fixed properties of a state's nodes, with the label lookups that plugins share.

    ``rank`` is each node's position in the order that breaks ties: the nodes named in *order*, then the others by name.
    """

    def __init__(self, state: ClusterState, order: Sequence[str] = ()):
        known = state.records.get_or_create(KnownNodes)
        if known.index is None or known.index.nodes != state.nodes:
            known.index = NodeIndex(state.nodes, known.index)
        self.state, self.index = state, known.index
        self.count = len(state.nodes)
        self.names, self.rank, self.topology = self.index.names, self.index.rank, self.index.topology
        if order:
            self.rank = self.index.rank_in(tuple(order))
        self.rows = np.arange(self.count)
        self._matching: dict[Requirement, NDArray[np.bool_]] = {}

    def named(self, names: Iterable[str]) -> NDArray[np.bool_]:
        """Return a (nodes,) mask of the nodes with these *names*."""
        mask, rows = np.zeros(self.count, bool), self.state.node_index
        mask[[rows[name] for name in names if name in rows]] = True
        return mask

    def matching(self, requirement: Requirement) -> NDArray[np.bool_]:
        """Return a (nodes,) mask of the nodes whose labels satisfy *requirement*, testing each value once."""
        matching = self._matching.get(requirement)
        if matching is None:
            topology = self.topology(requirement.key)
            if requirement.operator == "In":
                matches = np.zeros(topology.size + 1, bool)
                matches[[topology.values[value] for value in requirement.values if value in topology.values]] = True
            else:
                labels = [*({requirement.key: value} for value in topology.values), {}]
                matches = np.array([requirement.matches(candidate) for candidate in labels], bool)
            matching = self._matching[requirement] = topology.per_node(matches)
        return matching

    def labelled(self, labels: Mapping[str, str]) -> NDArray[np.bool_]:
        """Return a (nodes,) mask of the nodes that have all of *labels*."""
        mask = np.ones(self.count, bool)
        for key, value in labels.items():
            mask &= self.matching(Requirement(key, "In", (value,)))
        return mask

    def selected_by(self, selector: NodeSelector) -> NDArray[np.bool_]:
        """Return a (nodes,) mask of the nodes that match any term of *selector*. Empty terms match nothing."""
        mask = np.zeros(self.count, bool)
        for term in selector.terms:
            if term.expressions or term.fields:
                mask |= self._match_term(term)
        return mask

    def _match_term(self, term: NodeSelectorTerm) -> NDArray[np.bool_]:
        mask = np.ones(self.count, bool)
        for expression in term.expressions:
            mask &= self.matching(expression)
        for field in term.fields:
            if field.key == NAME_FIELD and field.operator == "In":
                mask &= self.named(field.values)
            else:
                mask &= np.array([field.matches({NAME_FIELD: name}) for name in self.names], bool)
        return mask
