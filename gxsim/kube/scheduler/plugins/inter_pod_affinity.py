"""InterPodAffinity: required and preferred pod affinity and anti-affinity."""

import math
from collections.abc import Hashable, Iterable
from itertools import chain
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.scheduler.plugin import (
    NODE_CHANGED,
    POD_ADDED,
    POD_REMOVED,
    Demand,
    Handle,
    Outlook,
    PodFilter,
    PodScore,
    Situation,
)
from gxsim.kube.scheduler.requested_resources import Addend, Tallies, Tally
from gxsim.kube.scheduler.signatures import HeldTerm
from gxsim.kube.scheduler.status import UNRESOLVABLE, UNSCHEDULABLE, Refusal, Rows, Verdict, first_of
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.pod import PodAffinityTerm, PodTemplate
from gxsim.util.kernels.normalise import bounds, by_range

_MAX_PREPARED = 512


class Codes(NamedTuple):
    """Each node's counter index for one topology key: its domain, and 0 in ``keyed`` if it has one (else -1)."""

    domains: NDArray[np.intp]
    keyed: NDArray[np.intp]


class Terms:
    """Matches affinity terms to pods and maps nodes to topology domains.

    It is separate from the plugin because a reference cycle with the tallies would keep every trial state in memory.
    """

    def __init__(self, handle: Handle):
        self._nodes, self._profile = handle.nodes, handle.profile
        self.journal = handle.requested_resources
        self.signatures = handle.requested_resources.signatures
        self._codes: dict[str, Codes] = {}

    def forget(self) -> None:
        """Drop the cached domains, because the nodes changed."""
        self._codes.clear()

    def codes(self, key: str) -> Codes:
        """Return each node's domain for the topology *key*. Deleted nodes have none."""
        if key not in self._codes:
            domains = np.where(self._nodes.state.node_exists, self._nodes.topology(key).codes, -1)
            self._codes[key] = Codes(domains, np.minimum(domains, 0))
        return self._codes[key]

    def zeros(self, key: str) -> NDArray[np.int64]:
        """Return zeroed counters for the domains of *key*, plus one spare slot."""
        return np.zeros(self._nodes.topology(key).size + 1, np.int64)

    def of(self, signature: int) -> list[HeldTerm]:
        """Return the affinity and anti-affinity terms of the pods with this *signature*."""
        return [self.signatures.terms[term_id] for term_id in self.signatures.terms_of[signature]]

    def matches(self, term: PodAffinityTerm, other: PodTemplate) -> bool:
        """Return True if the resolved *term* selects pods of the template *other*."""
        return self._in_namespaces(term, other.namespace) and term.selects({}, other.labels)

    def weight(self, held: HeldTerm) -> int | None:
        """Return the score that an existing pod's term adds for a pod that it selects, or None if it is unscored."""
        if not held.required:
            return held.sign * held.term.weight
        weight = self._profile.hard_pod_affinity_weight
        return weight if held.sign > 0 and weight > 0 else None

    def _in_namespaces(self, term: PodAffinityTerm, namespace: str) -> bool:
        return term.covers(namespace, self._nodes.state.cluster.namespaces.get(namespace, {}))


class DomainTally(Tally):
    """Pod counts per domain, by topology key. A key appears once a signature is known to count for it."""

    def __init__(self, terms: Terms, among: list[list[int]]):
        super().__init__(terms.journal, among)
        self._terms = terms
        self.counts: dict[str, NDArray[np.int64]] = {}
        self._keyed = np.zeros(2, np.int64)

    @property
    def touched(self) -> bool:
        """True if a pod is counted in any domain."""
        return bool(self._keyed[0])

    def _add(self, key: str, weight: int) -> tuple[Addend, Addend]:
        if key not in self.counts:
            self.counts[key] = self._terms.zeros(key)
        domains, keyed = self._terms.codes(key)
        return Addend(self.counts[key], domains, weight), Addend(self._keyed, keyed, 1)


class Meant(DomainTally):
    """Counts the pods that match all of the *selecting* terms, once per term."""

    def __init__(self, terms: Terms, selecting: tuple[PodAffinityTerm, ...]):
        super().__init__(terms, terms.signatures.for_terms(selecting))
        self._meaning = selecting
        self._each: tuple[Addend, ...] = ()

    def addends(self, signature: int) -> tuple[Addend, ...]:
        for term in self._meaning:
            if not self._terms.matches(term, self._templates[signature]):
                return ()
        if not self._each:
            self._each = tuple([addend for term in self._meaning for addend in self._add(term.topology_key, 1)])
        return self._each


class Holders(DomainTally):
    """Counts the pods that have certain terms. *weights* maps each term ID to its weight."""

    def __init__(self, terms: Terms, weights: dict[int, int]):
        super().__init__(terms, [terms.signatures.holders[term_id] for term_id in weights])
        self._weights = weights
        self._by_places: dict[tuple[int, ...], tuple[Addend, ...]] = {}

    def addends(self, signature: int) -> tuple[Addend, ...]:
        signatures, weights = self._terms.signatures, self._weights
        term_ids = tuple([term_id for term_id in signatures.terms_of[signature] if term_id in weights])
        if term_ids not in self._by_places:
            pairs = [self._add(signatures.terms[term_id].term.topology_key, weights[term_id]) for term_id in term_ids]
            self._by_places[term_ids] = tuple(chain(*pairs))
        return self._by_places[term_ids]


class Neighbours(Tallies):
    """The tallies of the existing pods that affect the scheduling of one signature.

    ``affinity`` counts the pods that match all of its required affinity terms, and ``anti_affinity`` those that match a
    required anti-affinity term. ``existing_anti_affinity`` counts the pods whose required anti-affinity matches it.
    ``preference`` pairs the tallies of the scored terms, in both directions, with their factors.
    """

    def __init__(
        self,
        *,
        affinity: Meant | None,
        anti_affinity: list[Meant],
        existing_anti_affinity: list[Holders],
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
        self._neighbours: dict[tuple[int, int], Neighbours] = {}  # Keyed by (signature, number of known terms).
        self._meant: dict[tuple[PodAffinityTerm, ...], Meant] = {}
        self._holders: dict[Hashable, Holders] = {}
        self._terms = Terms(handle)

    def forget(self) -> None:
        """Drop all tallies, because the nodes changed."""
        self._neighbours.clear()
        self._meant.clear()
        self._holders.clear()
        self._terms.forget()

    def prepare(self, demand: Demand) -> Neighbours | None:
        """Return the tallies for *demand*, or None if it has no terms and no other pod's term can match it."""
        signatures = self._terms.signatures
        if not signatures.terms:
            return None
        candidate_terms = signatures.meaning(demand.template)
        if not signatures.terms_of[demand.signature] and not candidate_terms:
            return None
        key = (demand.signature, len(signatures.terms))
        if key not in self._neighbours:
            for cache in (self._neighbours, self._meant, self._holders):
                if len(cache) >= _MAX_PREPARED:
                    cache.clear()  # Demands keep the tallies that they still use.
            self._neighbours[key] = self._neighbours_of(demand, candidate_terms)
        return self._neighbours[key]

    def may_refuse(self, demand: Demand) -> bool:
        neighbours: Neighbours = demand.prepared[self.name]
        return bool(neighbours.affinity or neighbours.anti_affinity or neighbours.existing_anti_affinity)

    def refuse(self, demand: Demand, rows: Rows, situation: Situation) -> Verdict | None:
        neighbours: Neighbours = demand.prepared[self.name]
        rejected: dict[Refusal, NDArray[np.bool_]] = {}
        if neighbours.affinity:
            reason = Constraint.POD_AFFINITY
            rejected[Refusal.of(self.name, UNRESOLVABLE, reason)] = self._unmet(demand, neighbours.affinity, rows)
        for tallies, reason in (
            (neighbours.anti_affinity, Constraint.POD_ANTI_AFFINITY),
            (neighbours.existing_anti_affinity, Constraint.EXISTING_POD_ANTI_AFFINITY),
        ):
            if not all(tally.inert for tally in tallies):
                rejected[Refusal.of(self.name, UNSCHEDULABLE, reason)] = self._any(tallies, rows)
        return first_of(rejected) if rejected else None

    def score(self, demand: Demand, feasible: NDArray[np.bool_]) -> NDArray[np.int64] | None:
        """Return scores from 0 to 100 over the *feasible* nodes, or None if no term matches a pod."""
        neighbours: Neighbours = demand.prepared[self.name]
        if not neighbours.touched or self._skips(demand.template):
            return None
        raw = self._raw(neighbours)
        return by_range(raw, *bounds(raw, feasible))

    def pods_per_node(self, demand: Demand) -> float:
        required = [held for held in self._about_itself(demand) if held.required]
        affinity_keys, anti_affinity_keys = (
            [held.term.topology_key for held in required if held.sign == sign] for sign in (1, -1)
        )
        if affinity_keys or not all(self._nodes.topology(key).own for key in anti_affinity_keys):
            return 0
        return 1 if anti_affinity_keys else math.inf

    def outlooks(self, demand: Demand, feasible: NDArray[np.bool_]) -> tuple[Outlook, ...] | None:
        neighbours: Neighbours = demand.prepared[self.name]
        self_terms = [  # A preferred term counts in both directions.
            (self._nodes.topology(held.term.topology_key), weight if held.required else 2 * weight)
            for held in self._about_itself(demand)
            if (weight := self._terms.weight(held)) is not None
        ]
        if self._skips(demand.template) or not (self_terms or neighbours.touched):
            return ()
        if any(topology.shared for topology, _ in self_terms):
            return None
        raw, step = self._raw(neighbours), np.zeros(self._nodes.count, np.int64)
        for topology, weight in self_terms:
            step += weight * (topology.codes >= 0)
        return (Outlook(feasible, lambda rows, further: raw[rows] + further * step[rows], by_range),)

    def _neighbours_of(self, demand: Demand, candidate_terms: list[list[int]]) -> Neighbours:
        """Build the tallies for *demand*. *candidate_terms* lists the IDs of other pods' terms that may match it.

        The terms in one list are counted together. A pod therefore reads few tallies, and workloads with a common label
        share one.
        """
        terms, pod_terms = self._terms, self._terms.of(demand.signature)
        affinity_terms = tuple([term for term, sign, required in pod_terms if required and sign > 0])
        preference: list[tuple[DomainTally, int]] = [
            (self._meant_by(term), sign * term.weight) for term, sign, required in pod_terms if not required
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
                existing.append(self._holders_of(repelling))
            if scored:
                preference.append((self._holders_of(scored), 1))
        return Neighbours(
            affinity=self._meant_by(*affinity_terms) if affinity_terms else None,
            anti_affinity=[self._meant_by(term) for term, sign, required in pod_terms if required and sign < 0],
            existing_anti_affinity=existing,
            preference=preference,
        )

    def _meant_by(self, *selecting: PodAffinityTerm) -> Meant:
        tally = self._meant.get(selecting)
        if tally is None:
            tally = self._meant[selecting] = Meant(self._terms, selecting)
        return tally

    def _holders_of(self, weights: dict[int, int]) -> Holders:
        key = tuple(weights)
        if key not in self._holders:
            self._holders[key] = Holders(self._terms, weights)
        return self._holders[key]

    def _about_itself(self, demand: Demand) -> list[HeldTerm]:
        """Return the terms of *demand* that select its own pods."""
        return [held for held in self._terms.of(demand.signature) if self._terms.matches(held.term, demand.template)]

    def _skips(self, template: PodTemplate) -> bool:
        preferred_terms = template.pod_affinity.preferred or template.pod_anti_affinity.preferred
        return self._profile.ignore_preferred_terms_of_existing_pods and not preferred_terms

    def _raw(self, neighbours: Neighbours) -> NDArray[np.int64]:
        """Return each node's raw score, the summed weights of the scored terms matched in its domains."""
        raw = np.zeros(self._nodes.count, np.int64)
        for tally, factor in neighbours.preference:
            for key, weights in tally.counts.items():
                topology = self._nodes.topology(key)
                part = topology.spread_out(weights if factor == 1 else factor * weights)
                raw += part if topology.complete else np.where(topology.codes < 0, 0, part)
        return raw

    def _any(self, tallies: Iterable[DomainTally], rows: Rows) -> NDArray[np.bool_]:
        """Return a mask of the node *rows* that share a domain with a pod counted in *tallies*."""
        matching = np.zeros(len(self._nodes.rank[rows]), bool)
        for tally in tallies:
            for key, per_domain in tally.counts.items():
                occupied = per_domain > 0
                occupied[-1] = False
                matching |= occupied[self._nodes.topology(key).codes[rows]]
        return matching

    def _unmet(self, demand: Demand, affinity: Meant, rows: Rows) -> NDArray[np.bool_]:
        """Return a mask of the node *rows* that lack a topology key or a matching pod for a required affinity term.

        As a special case, the first pod of a group with affinity to itself passes although no pod matches yet.
        """
        matching = np.ones(len(self._nodes.rank[rows]), bool)
        keyed = np.ones(len(matching), bool)
        terms = [term for term, sign, required in self._terms.of(demand.signature) if required and sign > 0]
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
