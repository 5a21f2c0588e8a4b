"""Find the nodes that match a node selector, using an index of their labels."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence

from gxsim.model.k8s.node import Node
from gxsim.model.k8s.selectors import NodeSelector, NodeSelectorTerm

Matches = Callable[[NodeSelectorTerm, str, Mapping[str, str]], bool]  # Takes a term, a node name and the node's labels.


class NodeLookup:
    """Cached node selector lookups for a fixed set of nodes and labels. Copies of a state share the cache."""

    def __init__(self, nodes: Iterable[Node]):
        self._nodes = tuple(nodes)
        self._by_label: dict[str | None, dict[str | None, list[int]]] = {}
        self._selected: dict[tuple[NodeSelector, Matches], tuple[int, ...]] = {}

    def selected(self, selector: NodeSelector, matches: Matches = NodeSelectorTerm.matches) -> tuple[int, ...]:
        """Return the sorted rows of the nodes that match any term of *selector*.

        *matches* replaces the test of a single term and must be at least as strict as the default.
        """
        rows = self._selected.get((selector, matches))
        if rows is None:
            candidates = ((term, row, self._nodes[row]) for term in selector.terms for row in self._candidates(term))
            matching = {row for term, row, node in candidates if matches(term, node.name, node.labels)}
            rows = self._selected[selector, matches] = tuple(sorted(matching))
        return rows

    def _candidates(self, term: NodeSelectorTerm) -> Sequence[int]:
        """Return the nodes that satisfy the term's most selective ``In`` requirement, or all nodes if it has none."""
        requirements = [*((None, field) for field in term.fields), *((label.key, label) for label in term.expressions)]
        groups = [
            [self._with_label(key).get(value, ()) for value in requirement.values]
            for key, requirement in requirements
            if requirement.operator == "In"
        ]
        fewest = min(groups, key=lambda by_value: sum(map(len, by_value)), default=[range(len(self._nodes))])
        return [row for rows in fewest for row in rows]

    def _with_label(self, key: str | None) -> dict[str | None, list[int]]:
        """Group node rows by their value for the label *key*, or by node name if *key* is None."""
        if key not in self._by_label:
            rows = defaultdict[str | None, list[int]](list)
            for row, node in enumerate(self._nodes):
                rows[node.name if key is None else node.labels.get(key)].append(row)
            self._by_label[key] = rows
        return self._by_label[key]
