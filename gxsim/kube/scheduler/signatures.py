"""Group pod templates by the fields that inter-pod plugins count, and index them by label.

These fields are the namespace, labels, affinity terms, host ports and volumes. Templates that agree in them share a
"signature", so thousands of templates that differ only in size are counted as one.
"""

from collections.abc import Hashable, Iterable
from dataclasses import dataclass, field, replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import ClusterState
from gxsim.kube.state.label_index import LabelIndex, pod_index_keys
from gxsim.model.k8s.pod import PodAffinityTerm, PodTemplate
from gxsim.model.k8s.selectors import LabelSelector, Requirement

# In-tree volume sources that can conflict between pods.
DISKS = frozenset({"gcePersistentDisk", "awsElasticBlockStore", "iscsi", "rbd"})


class ResolvedTerm(NamedTuple):
    """A pod's affinity term with ``matchLabelKeys`` resolved. ``sign`` is +1 for affinity and -1 for anti-affinity."""

    term: PodAffinityTerm
    sign: int
    required: bool


class Signatures:
    """Assigns consecutive IDs to signatures and affinity terms. The lists of IDs grow as signatures are added."""

    def __init__(self) -> None:
        self.templates: list[PodTemplate] = []  # One representative per signature.
        self.terms: list[ResolvedTerm] = []  # Distinct terms by ID.
        self.holders: list[list[int]] = []  # term ID -> signatures that have it
        self.term_ids: list[list[int]] = []  # signature -> its term IDs
        self.with_ports: list[int] = []
        self.with_disks: list[int] = []
        self.with_claims: list[int] = []
        self._numbers: dict[Hashable, int] = {}
        self._ids_by_term: dict[ResolvedTerm, int] = {}
        self._by_labels, self._by_terms = LabelIndex(), LabelIndex()

    def register(self, template: PodTemplate) -> int:
        """Return the ID shared by all templates that look like *template* to inter-pod plugins, adding it if new."""
        affinity, anti_affinity = template.pod_affinity, template.pod_anti_affinity
        has_terms = affinity.required or affinity.preferred or anti_affinity.required or anti_affinity.preferred
        has_disks = not all(map(DISKS.isdisjoint, template.volumes))
        signature = (
            template.namespace,
            frozenset(template.labels.items()),
            (affinity, anti_affinity) if has_terms else None,
            template.host_ports,
            template.claims,
            template if has_disks else None,  # Volume sources are rarely equal, so use the template itself.
        )
        number = self._numbers.setdefault(signature, len(self.templates))
        if number == len(self.templates):
            self.templates.append(template)
            self._by_labels.add(number, pod_index_keys(template.namespace, template.labels))
            self.term_ids.append(
                [self._register_term(held, number) for held in resolved_terms(template)] if has_terms else []
            )
            if template.host_ports:
                self.with_ports.append(number)
            if has_disks:
                self.with_disks.append(number)
            if template.claims:
                self.with_claims.append(number)
        return number

    def _register_term(self, held: ResolvedTerm, signature: int) -> int:
        """Record that *signature* has the term *held*, and return the term's ID."""
        term_id = self._ids_by_term.setdefault(held, len(self.terms))
        if term_id == len(self.terms):
            self.terms.append(held)
            self.holders.append([])
            self._by_terms.add(term_id, dict.fromkeys(self._by_terms.affinity_term_keys([held.term])))
        self.holders[term_id].append(signature)
        return term_id

    def for_selector(self, namespace: str, selector: LabelSelector) -> list[list[int]]:
        """Return lists of signature IDs that include every match of *selector* in *namespace*, and few others.

        The lists grow as signatures are registered.
        """
        return self._by_labels.buckets(self._by_labels.selector_keys(namespace, selector))

    def for_terms(self, terms: Iterable[PodAffinityTerm]) -> list[list[int]]:
        """Return lists of signature IDs that include every match of any of *terms*.

        The lists grow as signatures are registered.
        """
        return self._by_labels.buckets(self._by_labels.affinity_term_keys(terms))

    def candidate_terms(self, template: PodTemplate) -> list[list[int]]:
        """Return the IDs of the known affinity and anti-affinity terms that may select pods of *template*.

        They come in nonempty lists, one per bucket of the label index. Every matching term appears once, but the caller
        must still test each, since others may be included.
        """
        return self._by_terms.nonempty_buckets(pod_index_keys(template.namespace, template.labels))


@dataclass(slots=True)
class KnownSignatures:
    """State record of each template's signature ID.

    Copies of the state share ``signatures``. That is safe because a signature without pods counts for nothing.
    """

    signatures: Signatures = field(default_factory=Signatures)
    # By template row, for the templates seen so far.
    numbers: NDArray[np.int64] = field(default_factory=lambda: np.zeros(0, np.int64))

    def template_signatures(self, state: ClusterState) -> NDArray[np.int64]:
        """Return the signature ID of every template, registering new templates first."""
        if len(state.templates) > len(self.numbers):
            unseen = state.templates[len(self.numbers) :]
            self.numbers = np.append(self.numbers, [self.signatures.register(template) for template in unseen])
        return self.numbers


def resolved_terms(template: PodTemplate) -> list[ResolvedTerm]:
    """Return all pod affinity and anti-affinity terms of *template*, with their label keys resolved."""
    return [
        ResolvedTerm(_resolve_label_keys(term, template), sign, required)
        for sign, affinity in ((1, template.pod_affinity), (-1, template.pod_anti_affinity))
        for required, terms in ((True, affinity.required), (False, affinity.preferred))
        for term in terms
    ]


def _resolve_label_keys(term: PodAffinityTerm, template: PodTemplate) -> PodAffinityTerm:
    """Merge the term's ``matchLabelKeys`` and ``mismatchLabelKeys`` into its selector, ignoring absent keys."""
    if term.selector is None or not (term.match_label_keys or term.mismatch_label_keys):
        return term
    label_requirements = [
        Requirement(key, operator, (template.labels[key],))
        for operator, keys in (("In", term.match_label_keys), ("NotIn", term.mismatch_label_keys))
        for key in keys
        if key in template.labels
    ]
    selector = LabelSelector((*term.selector.requirements, *label_requirements))
    return replace(term, selector=selector, match_label_keys=(), mismatch_label_keys=())
