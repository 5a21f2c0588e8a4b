"""InterPodAffinity: required and preferred pod affinity and anti-affinity."""

import math
from collections.abc import Hashable, Iterable
from itertools import chain
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.scheduler.binding_log import Increment, PodTally, TallyGroup
from gxsim.kube.scheduler.plugin import (
    NODE_CHANGED,
    POD_ADDED,
    POD_REMOVED,
    BatchScore,
    Demand,
    FilterContext,
    Handle,
    PodFilter,
    PodScore,
)
from gxsim.kube.scheduler.signatures import ResolvedTerm
from gxsim.kube.scheduler.status import (
    UNRESOLVABLE,
    UNSCHEDULABLE,
    FilterVerdict,
    Rejection,
    Rows,
    first_rejection_verdict,
)
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.pod import PodAffinityTerm, PodTemplate
from gxsim.util.kernels.normalise import bounds, by_range

_MAX_PREPARED = 512


class DomainCodes(NamedTuple):
    """Each node's counter index for one topology key: its domain, and 0 in ``keyed`` if it has one (else -1)."""

    domains: NDArray[np.intp]
    keyed: NDArray[np.intp]


class AffinityTerms:
    """Matches affinity terms to pods and maps nodes to topology domains.

    It is separate from the plugin because a reference cycle with the tallies would keep every trial state in memory.
    """

    def __init__(self, handle: Handle):
        self._nodes, self._profile = handle.nodes, handle.profile
        self.journal = handle.bindings
        self.signatures = handle.bindings.signatures
        self._codes: dict[str, DomainCodes] = {}

    def forget(self) -> None:
        """Drop the cached domains, because the nodes changed."""
        self._codes.clear()

    def codes(self, key: str) -> DomainCodes:
        """Return each node's domain for the topology *key*. Deleted nodes have none."""
        if key not in self._codes:
            domains = np.where(self._nodes.state.node_exists, self._nodes.topology(key).codes, -1)
            self._codes[key] = DomainCodes(domains, np.minimum(domains, 0))
        return self._codes[key]

    def zeros(self, key: str) -> NDArray[np.int64]:
        """Return a zeroed counter for each domain of the topology *key*, plus a last one for nodes without it."""
        return np.zeros(self._nodes.topology(key).size + 1, np.int64)

    def for_signature(self, signature: int) -> list[ResolvedTerm]:
        """Return the affinity and anti-affinity terms of the pods with this *signature*."""
        return [self.signatures.terms[term_id] for term_id in self.signatures.term_ids[signature]]

    def matches(self, term: PodAffinityTerm, other: PodTemplate) -> bool:
        """Return True if the resolved *term* selects pods of the template *other*."""
        return self._in_namespaces(term, other.namespace) and term.selects({}, other.labels)

    def weight(self, held: ResolvedTerm) -> int | None:
        """Return the score that an existing pod's term adds for a pod that it selects, or None if it is unscored."""
        if not held.required:
            return held.sign * held.term.weight
        weight = self._profile.hard_pod_affinity_weight
        return weight if held.sign > 0 and weight > 0 else None

    def _in_namespaces(self, term: PodAffinityTerm, namespace: str) -> bool:
        return term.covers(namespace, self._nodes.state.cluster.namespaces.get(namespace, {}))


class DomainTally(PodTally):
    """Pod counts per domain, by topology key. A key appears once a signature is known to count for it."""

    def __init__(self, terms: AffinityTerms, among: list[list[int]]):
        super().__init__(terms.journal, among)
        self._terms = terms
        self.counts: dict[str, NDArray[np.int64]] = {}
        self._keyed = np.zeros(2, np.int64)

    @property
    def touched(self) -> bool:
        """True if a pod is counted in any domain."""
        return bool(self._keyed[0])

    def _add(self, key: str, weight: int) -> tuple[Increment, Increment]:
        """Return the two counter updates for one matching pod.

        One adds *weight* to the pod's domain of the topology *key*. The other adds 1 to the overall count if its node
        has that label.
        """
        if key not in self.counts:
            self.counts[key] = self._terms.zeros(key)
        domains, keyed = self._terms.codes(key)
        return Increment(self.counts[key], domains, weight), Increment(self._keyed, keyed, 1)


class MatchingPods(DomainTally):
    """Counts the pods that match all of the *selecting* terms, once per term."""

    def __init__(self, terms: AffinityTerms, selecting: tuple[PodAffinityTerm, ...]):
        super().__init__(terms, terms.signatures.for_terms(selecting))
        self._selecting = selecting
        self._each: tuple[Increment, ...] = ()

    def increments(self, signature: int) -> tuple[Increment, ...]:
        for term in self._selecting:
            if not self._terms.matches(term, self._templates[signature]):
                return ()
        if not self._each:
            self._each = tuple([addend for term in self._selecting for addend in self._add(term.topology_key, 1)])
        return self._each


class TermOwners(DomainTally):
    """Counts the pods that have certain terms. *weights* maps each term ID to its weight."""

    def __init__(self, terms: AffinityTerms, weights: dict[int, int]):
        super().__init__(terms, [terms.signatures.holders[term_id] for term_id in weights])
        self._weights = weights
        self._by_term_ids: dict[tuple[int, ...], tuple[Increment, ...]] = {}

    def increments(self, signature: int) -> tuple[Increment, ...]:
        signatures, weights = self._terms.signatures, self._weights
        term_ids = tuple([term_id for term_id in signatures.term_ids[signature] if term_id in weights])
        if term_ids not in self._by_term_ids:
            pairs = [self._add(signatures.terms[term_id].term.topology_key, weights[term_id]) for term_id in term_ids]
            self._by_term_ids[term_ids] = tuple(chain(*pairs))
        return self._by_term_ids[term_ids]


class AffinityCounts(TallyGroup):
    """The tallies of the existing pods that affect the scheduling of one signature.

    ``affinity`` counts the pods that match all of its required affinity terms, and ``anti_affinity`` those that match a
    required anti-affinity term. ``existing_anti_affinity`` counts the pods whose required anti-affinity matches it.
    ``preference`` pairs the tallies of the scored terms, in both directions, with their factors.
    """

    def __init__(
        self,
        *,
        affinity: MatchingPods | None,
        anti_affinity: list[MatchingPods],
        existing_anti_affinity: list[TermOwners],
        preference: list[tuple[DomainTally, int]],
    ):
        self.affinity, self.preference = affinity, preference
        self.anti_affinity, self.existing_anti_affinity = anti_affinity, existing_anti_affinity
        near = [affinity] if affinity else []
        super().__init__([*near, *anti_affinity, *existing_anti_affinity, *[tally for tally, _ in preference]])

    @property
    def filters(self) -> bool:
        required = (self.affinity, *self.anti_affinity, *self.existing_anti_affinity)
        return any(tally and not tally.inert for tally in required)

    @property
    def touched(self) -> bool:
        """True if any scored term matches an existing pod."""
        return any(tally.touched for tally, _ in self.preference)


class InterPodAffinity(PodFilter, PodScore):
    name = "InterPodAffinity"
    weight = 2
    retry_on = frozenset({POD_ADDED, POD_REMOVED, NODE_CHANGED})

    def __init__(self, handle: Handle):
        self._nodes = handle.nodes
        self._profile = handle.profile
        self._neighbours: dict[tuple[int, int], AffinityCounts] = {}  # Keyed by (signature, number of known terms).
        self._matching: dict[tuple[PodAffinityTerm, ...], MatchingPods] = {}
        self._holders: dict[Hashable, TermOwners] = {}
        self._terms = AffinityTerms(handle)

    def forget(self) -> None:
        """Drop all tallies, because the nodes changed."""
        self._neighbours.clear()
        self._matching.clear()
        self._holders.clear()
        self._terms.forget()

    def prepare(self, demand: Demand) -> AffinityCounts | None:
        """Return the counts of the existing pods whose placement matters to *demand* by affinity or anti-affinity.

        Return None if it has no terms and no other pod's term can match it.
        """
        signatures = self._terms.signatures
        if not signatures.terms:
            return None
        candidate_terms = signatures.candidate_terms(demand.template)
        if not signatures.term_ids[demand.signature] and not candidate_terms:
            return None
        key = (demand.signature, len(signatures.terms))
        if key not in self._neighbours:
            for cache in (self._neighbours, self._matching, self._holders):
                if len(cache) >= _MAX_PREPARED:
                    cache.clear()  # Demands keep the tallies that they still use.
            self._neighbours[key] = self._build_counts(demand, candidate_terms)
        return self._neighbours[key]

    def can_reject(self, demand: Demand) -> bool:
        neighbours: AffinityCounts = demand.prepared[self.name]
        return bool(neighbours.affinity or neighbours.anti_affinity or neighbours.existing_anti_affinity)

    def filter(self, demand: Demand, rows: Rows, situation: FilterContext) -> FilterVerdict | None:
        neighbours: AffinityCounts = demand.prepared[self.name]
        rejected: dict[Rejection, NDArray[np.bool_]] = {}
        if neighbours.affinity:
            reason = Constraint.POD_AFFINITY
            rejected[Rejection.of(self.name, UNRESOLVABLE, reason)] = self._violates_affinity(
                demand, neighbours.affinity, rows
            )
        for tallies, reason in (
            (neighbours.anti_affinity, Constraint.POD_ANTI_AFFINITY),
            (neighbours.existing_anti_affinity, Constraint.EXISTING_POD_ANTI_AFFINITY),
        ):
            if not all(tally.inert for tally in tallies):
                rejected[Rejection.of(self.name, UNSCHEDULABLE, reason)] = self._has_pod_in_domain(tallies, rows)
        return first_rejection_verdict(rejected) if rejected else None

    def score(self, demand: Demand, feasible: NDArray[np.bool_]) -> NDArray[np.int64] | None:
        """Return scores from 0 to 100 over the *feasible* nodes, or None if no term matches a pod."""
        neighbours: AffinityCounts = demand.prepared[self.name]
        if not neighbours.touched or self._skips(demand.template):
            return None
        raw = self._raw(neighbours)
        return by_range(raw, *bounds(raw, feasible))

    def pods_per_node(self, demand: Demand) -> float:
        """Return how many of these pods a node may take: 1 if they repel each other per node, otherwise inf.

        Return 0 if placing one affects other nodes: they have a required affinity to each other, or a required
        anti-affinity on a topology key that is not unique to each node.
        """
        required = [held for held in self._self_matching_terms(demand) if held.required]
        affinity_keys, anti_affinity_keys = (
            [held.term.topology_key for held in required if held.sign == sign] for sign in (1, -1)
        )
        if affinity_keys or not all(self._nodes.topology(key).own for key in anti_affinity_keys):
            return 0
        return 1 if anti_affinity_keys else math.inf

    def batch_scores(self, demand: Demand, feasible: NDArray[np.bool_]) -> tuple[BatchScore, ...] | None:
        """Describe how each node's affinity score changes as it receives identical pods of *demand*.

        Return an empty tuple if the plugin does not score them. Return None if a scored term selects these pods
        themselves in a domain of several nodes, such as a zone, so that they must be scheduled one by one.
        """
        neighbours: AffinityCounts = demand.prepared[self.name]
        self_terms = [  # A preferred term counts in both directions.
            (self._nodes.topology(held.term.topology_key), weight if held.required else 2 * weight)
            for held in self._self_matching_terms(demand)
            if (weight := self._terms.weight(held)) is not None
        ]
        if self._skips(demand.template) or not (self_terms or neighbours.touched):
            return ()
        if any(topology.shared for topology, _ in self_terms):
            return None
        raw, step = self._raw(neighbours), np.zeros(self._nodes.count, np.int64)
        for topology, weight in self_terms:
            step += weight * (topology.codes >= 0)
        return (BatchScore(feasible, lambda rows, further: raw[rows] + further * step[rows], by_range),)

    def _build_counts(self, demand: Demand, candidate_terms: list[list[int]]) -> AffinityCounts:
        """Build the per-domain counters of the pods that match the terms of *demand*, or whose terms match it.

        *candidate_terms* lists the IDs of other pods' terms that may match it. The terms in one list are counted
        together. A pod therefore reads few counters, and workloads with a common label share one.
        """
        terms, pod_terms = self._terms, self._terms.for_signature(demand.signature)
        affinity_terms = tuple([term for term, sign, required in pod_terms if required and sign > 0])
        preference: list[tuple[DomainTally, int]] = [
            (self._pods_matching(term), sign * term.weight) for term, sign, required in pod_terms if not required
        ]
        existing = []
        for term_ids in candidate_terms:
            repelling, scored = {}, {}
            for term_id in term_ids:
                held = terms.signatures.terms[term_id]
                if not terms.matches(held.term, demand.template):
                    continue
                if held.required and held.sign < 0:
                    repelling[term_id] = 1
                elif (weight := terms.weight(held)) is not None:
                    scored[term_id] = weight
            if repelling:
                existing.append(self._pods_with_terms(repelling))
            if scored:
                preference.append((self._pods_with_terms(scored), 1))
        return AffinityCounts(
            affinity=self._pods_matching(*affinity_terms) if affinity_terms else None,
            anti_affinity=[self._pods_matching(term) for term, sign, required in pod_terms if required and sign < 0],
            existing_anti_affinity=existing,
            preference=preference,
        )

    def _pods_matching(self, *selecting: PodAffinityTerm) -> MatchingPods:
        """Return the shared per-domain counter of the pods that match all of the *selecting* terms."""
        tally = self._matching.get(selecting)
        if tally is None:
            tally = self._matching[selecting] = MatchingPods(self._terms, selecting)
        return tally

    def _pods_with_terms(self, weights: dict[int, int]) -> TermOwners:
        """Return the shared counter of the pods that have the terms in *weights*, which maps term IDs to weights."""
        key = tuple(weights)
        if key not in self._holders:
            self._holders[key] = TermOwners(self._terms, weights)
        return self._holders[key]

    def _self_matching_terms(self, demand: Demand) -> list[ResolvedTerm]:
        """Return the terms of *demand* that select its own pods."""
        return [
            held
            for held in self._terms.for_signature(demand.signature)
            if self._terms.matches(held.term, demand.template)
        ]

    def _skips(self, template: PodTemplate) -> bool:
        """Return True if *template* has no preferred terms and the profile ignores those of existing pods."""
        preferred_terms = template.pod_affinity.preferred or template.pod_anti_affinity.preferred
        return self._profile.ignore_preferred_terms_of_existing_pods and not preferred_terms

    def _raw(self, neighbours: AffinityCounts) -> NDArray[np.int64]:
        """Return each node's raw score, the summed weights of the scored terms matched in its domains."""
        raw = np.zeros(self._nodes.count, np.int64)
        for tally, factor in neighbours.preference:
            for key, weights in tally.counts.items():
                topology = self._nodes.topology(key)
                part = topology.per_node(weights if factor == 1 else factor * weights)
                raw += part if topology.complete else np.where(topology.codes < 0, 0, part)
        return raw

    def _has_pod_in_domain(self, tallies: Iterable[DomainTally], rows: Rows) -> NDArray[np.bool_]:
        """Return a mask of the node *rows* that share a domain with a pod counted in *tallies*."""
        matching = np.zeros(len(self._nodes.rank[rows]), bool)
        for tally in tallies:
            for key, per_domain in tally.counts.items():
                occupied = per_domain > 0
                occupied[-1] = False
                matching |= occupied[self._nodes.topology(key).codes[rows]]
        return matching

    def _violates_affinity(self, demand: Demand, affinity: MatchingPods, rows: Rows) -> NDArray[np.bool_]:
        """Return a mask of the node *rows* that lack a topology key or a matching pod for a required affinity term.

        As a special case, the first pod of a group with affinity to itself passes although no pod matches yet.
        """
        matching = np.ones(len(self._nodes.rank[rows]), bool)
        keyed = np.ones(len(matching), bool)
        terms = [term for term, sign, required in self._terms.for_signature(demand.signature) if required and sign > 0]
        for term in terms:
            codes = self._nodes.topology(term.topology_key).codes[rows]
            keyed &= codes >= 0
            if term.topology_key in affinity.counts:
                matching &= affinity.counts[term.topology_key][codes] > 0
            else:
                matching[:] = False
        if not affinity.touched and all(self._terms.matches(term, demand.template) for term in terms):
            return ~keyed
        return ~(keyed & matching)
