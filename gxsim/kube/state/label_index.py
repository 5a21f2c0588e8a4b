"""An inverted index that avoids matching every label selector against every pod."""

from collections import defaultdict
from collections.abc import Iterable, Mapping

from gxsim.model.k8s.pod import PodAffinityTerm
from gxsim.model.k8s.selectors import LabelSelector

Heading = tuple[str, ...]  # () for all pods, (namespace,), or (namespace, label key, label value)


class LabelIndex:
    """Maps index keys to ascending integer IDs. A selector can match a pod only if they share an index key."""

    def __init__(self) -> None:
        self._numbers = defaultdict[Heading, list[int]](list)

    def file(self, number: int, keys: Iterable[Heading]) -> None:
        """Add the ID *number* under each of *keys*. IDs must be added in ascending order."""
        for index_key in keys:
            self._numbers[index_key].append(number)

    def under(self, keys: Iterable[Heading]) -> list[list[int]]:
        """Return the live list of IDs for each of *keys*. The lists grow as IDs are added."""
        return [self._numbers[index_key] for index_key in keys]

    def filled(self, keys: Iterable[Heading]) -> list[list[int]]:
        """Return the lists of IDs for those *keys* that currently have any."""
        return list(filter(None, map(self._numbers.get, keys)))

    def numbers(self, keys: Iterable[Heading]) -> list[int]:
        """Return the sorted IDs stored under any of *keys*."""
        return sorted(set().union(*self.filled(keys)))

    def headings_of_selector(self, namespace: str, selector: LabelSelector) -> list[Heading]:
        """Return the index keys of the most selective ``In`` requirement, or else the namespace's key."""
        choices: list[list[Heading]] = [
            [(namespace, requirement.key, value) for value in requirement.values]
            for requirement in selector.requirements
            if requirement.operator == "In"
        ]
        if len(choices) > 1:
            return min(choices, key=lambda keys: sum(map(len, self.filled(keys))))
        return choices[0] if choices else [(namespace,)]

    def headings_of_terms(self, terms: Iterable[PodAffinityTerm]) -> list[Heading]:
        """Return the index keys of pod affinity *terms*. A term with a namespace selector may match any pod."""
        keys: list[Heading] = []
        for term in terms:
            if term.selector is not None and term.namespace_selector is not None:
                return [()]
            if term.selector is not None:
                for namespace in term.namespaces:
                    keys += self.headings_of_selector(namespace, term.selector)
        return keys


def headings_of_pod(namespace: str, labels: Mapping[str, str]) -> list[Heading]:
    """Return every index key under which a selector that matches the pod could be stored."""
    return [(), (namespace,), *[(namespace, key, value) for key, value in labels.items()]]


def index_of_selectors(selectors: Iterable[tuple[str, LabelSelector | None]]) -> LabelIndex:
    """Index (namespace, selector) pairs by their position. A selector of None matches nothing."""
    index = LabelIndex()
    for number, (namespace, selector) in enumerate(selectors):
        if selector is not None:
            index.file(number, index.headings_of_selector(namespace, selector))
    return index
