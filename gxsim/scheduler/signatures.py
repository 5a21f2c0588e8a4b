"""What plugins count pods by, and an index that says which pods a selector may mean.

What plugins count depends on a pod's labels, affinity terms, ports and volumes only. Templates that agree in these
share a *signature*, so that thousands of templates that differ in size are counted as one.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Mapping
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from gxsim.model.pod import PodAffinityTerm, PodTemplate
from gxsim.model.selectors import LabelSelector
from gxsim.state import ClusterState

DISKS = frozenset({"gcePersistentDisk", "awsElasticBlockStore", "iscsi", "rbd"})  # sources that pods may fight over

Heading = tuple[str, ...]  # () all pods; a namespace; or a namespace, a label and its value


class LabelIndex:
    """Rising numbers by heading. A selector can match a pod only if they have a heading in common."""

    def __init__(self) -> None:
        self._numbers = defaultdict[Heading, list[int]](list)

    def file(self, number: int, headings: Iterable[Heading]) -> None:
        for heading in headings:
            self._numbers[heading].append(number)

    def under(self, headings: Iterable[Heading]) -> list[list[int]]:
        """The numbers under each of *headings*; the lists grow with what is filed later."""
        return [self._numbers[heading] for heading in headings]

    def headings_of_selector(self, namespace: str, selector: LabelSelector) -> list[Heading]:
        """Those of the ``In`` of *selector* with the fewest numbers so far; without any, that of the namespace."""
        choices: list[list[Heading]] = [
            [(namespace, requirement.key, value) for value in requirement.values]
            for requirement in selector.requirements
            if requirement.operator == "In"
        ]
        if len(choices) > 1:
            return min(choices, key=lambda headings: sum(map(len, self.under(headings))))
        return choices[0] if choices else [(namespace,)]

    def headings_of_terms(self, terms: Iterable[PodAffinityTerm]) -> list[Heading]:
        """Those of the selectors of *terms*; a term that selects its namespaces may mean any pod."""
        headings: list[Heading] = []
        for term in terms:
            if term.selector is not None and term.namespace_selector is not None:
                return [()]
            if term.selector is not None:
                for namespace in term.namespaces:
                    headings += self.headings_of_selector(namespace, term.selector)
        return headings


def headings_of_pod(namespace: str, labels: Mapping[str, str]) -> list[Heading]:
    """All headings under which a selector of a pod with these *labels* can stand."""
    return [(), (namespace,), *[(namespace, key, value) for key, value in labels.items()]]


class Signatures:
    """Signatures by number, in the order they came, and lists of their numbers that grow with them."""

    def __init__(self) -> None:
        self.templates: list[PodTemplate] = []  # one of each signature
        self.with_ports: list[int] = []
        self.with_disks: list[int] = []
        self.with_claims: list[int] = []
        self._numbers: dict[Hashable, int] = {}
        self._by_labels, self._by_terms = LabelIndex(), LabelIndex()

    def number(self, template: PodTemplate) -> int:
        """The number of the signature of *template*, which is taken in when it is new."""
        terms = terms_of(template)
        has_disks = any(not DISKS.isdisjoint(volume) for volume in template.volumes)
        signature = (
            template.namespace,
            frozenset(template.labels.items()),
            (template.pod_affinity, template.pod_anti_affinity) if terms else None,
            template.host_ports,
            template.claims,
            template if has_disks else None,  # volume sources are rarely equal
        )
        number = self._numbers.setdefault(signature, len(self.templates))
        if number == len(self.templates):
            self.templates.append(template)
            self._by_labels.file(number, headings_of_pod(template.namespace, template.labels))
            if terms:
                self._by_terms.file(number, self._by_terms.headings_of_terms(terms))
            if template.host_ports:
                self.with_ports.append(number)
            if has_disks:
                self.with_disks.append(number)
            if template.claims:
                self.with_claims.append(number)
        return number

    def for_selector(self, namespace: str, selector: LabelSelector) -> list[list[int]]:
        """Lists that have every signature in *namespace* that *selector* matches, and few others."""
        return self._by_labels.under(self._by_labels.headings_of_selector(namespace, selector))

    def for_affinity(self, template: PodTemplate) -> list[list[int]]:
        """Lists that have every signature that a term of *template* means, or that has a term which means it."""
        meant = self._by_labels.under(self._by_labels.headings_of_terms(terms_of(template)))
        return meant + self._by_terms.under(headings_of_pod(template.namespace, template.labels))


@dataclass(slots=True)
class KnownSignatures:
    """The signatures of a state's templates; a record of the state.

    Its copies share ``signatures``: one that no pod of a state has counts nothing there.
    """

    signatures: Signatures = field(default_factory=Signatures)
    numbers: NDArray[np.int64] = field(default_factory=lambda: np.zeros(0, np.int64))  # (templates,) as far as seen

    def of_templates(self, state: ClusterState) -> NDArray[np.int64]:
        """(templates,) the number of each template's signature."""
        if unseen := state.templates[len(self.numbers) :]:
            self.numbers = np.append(self.numbers, [self.signatures.number(template) for template in unseen])
        return self.numbers


def terms_of(template: PodTemplate) -> tuple[PodAffinityTerm, ...]:
    """All terms of *template* about other pods."""
    near, apart = template.pod_affinity, template.pod_anti_affinity
    return (*near.required, *near.preferred, *apart.required, *apart.preferred)
