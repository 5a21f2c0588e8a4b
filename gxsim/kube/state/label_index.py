"""Label indexes that avoid matching every selector against every pod or node."""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from functools import partial

from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodAffinityTerm, PodTemplate
from gxsim.model.k8s.selectors import LabelSelector, NodeSelector, NodeSelectorTerm
from gxsim.util.sharing import SharedResults

# Takes a term, a node name and the node's labels.
TermMatcher = Callable[[NodeSelectorTerm, str, Mapping[str, str]], bool]


class NodeLookup:
    """Cached node selector lookups for a fixed set of nodes and labels. Copies of a state share the cache."""

    def __init__(self, nodes: Iterable[Node]):
        self._nodes = tuple(nodes)
        self._by_label: dict[str | None, dict[str | None, list[int]]] = {}
        self._selected: dict[tuple[NodeSelector, TermMatcher], tuple[int, ...]] = {}

    def selected(self, selector: NodeSelector, matches: TermMatcher = NodeSelectorTerm.matches) -> tuple[int, ...]:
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
            [self._group_by_label(key).get(value, ()) for value in requirement.values]
            for key, requirement in requirements
            if requirement.operator == "In"
        ]
        fewest = min(groups, key=lambda by_value: sum(map(len, by_value)), default=[range(len(self._nodes))])
        return [row for rows in fewest for row in rows]

    def _group_by_label(self, key: str | None) -> dict[str | None, list[int]]:
        """Group node rows by their value for the label *key*, or by node name if *key* is None."""
        if key not in self._by_label:
            rows = defaultdict[str | None, list[int]](list)
            for row, node in enumerate(self._nodes):
                rows[node.name if key is None else node.labels.get(key)].append(row)
            self._by_label[key] = rows
        return self._by_label[key]


IndexKey = tuple[str, ...]  # () for all pods, (namespace,), or (namespace, label key, label value)


class LabelIndex:
    """Maps index keys to ascending integer IDs. A selector can match a pod only if they share an index key."""

    def __init__(self) -> None:
        self._numbers = defaultdict[IndexKey, list[int]](list)

    def add(self, number: int, keys: Iterable[IndexKey]) -> None:
        """Add the ID *number* under each of *keys*. IDs must be added in ascending order."""
        for index_key in keys:
            self._numbers[index_key].append(number)

    def buckets(self, keys: Iterable[IndexKey]) -> list[list[int]]:
        """Return the live list of IDs for each of *keys*. The lists grow as IDs are added."""
        return [self._numbers[index_key] for index_key in keys]

    def nonempty_buckets(self, keys: Iterable[IndexKey]) -> list[list[int]]:
        """Return the lists of IDs for those *keys* that currently have any."""
        return list(filter(None, map(self._numbers.get, keys)))

    def lookup(self, keys: Iterable[IndexKey]) -> list[int]:
        """Return the sorted IDs stored under any of *keys*."""
        return sorted(set().union(*self.nonempty_buckets(keys)))

    def selector_keys(self, namespace: str, selector: LabelSelector) -> list[IndexKey]:
        """Return the index keys of the most selective ``In`` requirement, or else the namespace's key."""
        choices: list[list[IndexKey]] = [
            [(namespace, requirement.key, value) for value in requirement.values]
            for requirement in selector.requirements
            if requirement.operator == "In"
        ]
        if len(choices) > 1:
            return min(choices, key=lambda keys: sum(map(len, self.nonempty_buckets(keys))))
        return choices[0] if choices else [(namespace,)]

    def affinity_term_keys(self, terms: Iterable[PodAffinityTerm]) -> list[IndexKey]:
        """Return the index keys of pod affinity *terms*. A term with a namespace selector may match any pod."""
        keys: list[IndexKey] = []
        for term in terms:
            if term.selector is not None and term.namespace_selector is not None:
                return [()]
            if term.selector is not None:
                for namespace in term.namespaces:
                    keys += self.selector_keys(namespace, term.selector)
        return keys


def pod_index_keys(namespace: str, labels: Mapping[str, str]) -> list[IndexKey]:
    """Return every index key under which a selector that matches the pod could be stored."""
    return [(), (namespace,), *[(namespace, key, value) for key, value in labels.items()]]


def build_selector_index(selectors: Iterable[tuple[str, LabelSelector | None]]) -> LabelIndex:
    """Index (namespace, selector) pairs by their position. A selector of None matches nothing."""
    index = LabelIndex()
    for number, (namespace, selector) in enumerate(selectors):
        if selector is not None:
            index.add(number, index.selector_keys(namespace, selector))
    return index


_SERVICE_SELECTORS = SharedResults[type, LabelIndex]()


class ServiceLookup:
    """Finds the Services of a pod template without testing every selector.

    The latest index is shared with the next lookup over equal Services, which most changes to a cluster leave alone.
    """

    def __init__(self, services: tuple[Service, ...]):
        self.services = services
        selectors = ((service.namespace, service.selector) for service in services)
        self._index = _SERVICE_SELECTORS.get(ServiceLookup, (services,), partial(build_selector_index, selectors))
        self._selecting: dict[Hashable, list[Service]] = {}  # Each new scheduler asks again for the same templates.

    def find_selecting(self, template: PodTemplate) -> list[Service]:
        """Return the Services whose selector matches pods of *template*, in input order."""
        key = (template.namespace, *template.labels.items())
        if key not in self._selecting:
            self._selecting[key] = [service for service in self._list_candidates(template) if service.selects(template)]
        return self._selecting[key].copy()

    def find_reaching(self, template: PodTemplate) -> list[Service]:
        """Return the Services that have pods of *template* as endpoints, in input order."""
        return [service for service in self._list_candidates(template) if service.reaches(template)]

    def _list_candidates(self, template: PodTemplate) -> list[Service]:
        positions = self._index.lookup(pod_index_keys(template.namespace, template.labels))
        return [self.services[position] for position in positions]
