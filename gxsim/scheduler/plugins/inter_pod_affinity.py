"""InterPodAffinity: terms for and against other pods in a topology domain, required and preferred."""

import math
from collections.abc import Iterator, Mapping
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kernels.normalise import bounds, by_range
from gxsim.model.pod import PodAffinityTerm, PodTemplate
from gxsim.scheduler.demand import Demand, Situation
from gxsim.scheduler.nodes import NodeTable
from gxsim.scheduler.plugin import NODE_CHANGED, POD_ADDED, POD_REMOVED, Handle, Outlook, PodFilter, PodScore
from gxsim.scheduler.requested_resources import Addend, RequestedResources, Tally
from gxsim.scheduler.signatures import terms_of
from gxsim.scheduler.status import UNRESOLVABLE, UNSCHEDULABLE, Refusal, Rows, Verdict, first_of

_MAX_PREPARED = 512


class Codes(NamedTuple):
    """(nodes,) where a pod counts for one topology key: in the domain of its node, and in slot 0 if there is one."""

    domains: NDArray[np.intp]
    keyed: NDArray[np.intp]


class Terms:
    """Which pods the terms mean, and where these count.

    It stands apart from the plugin, which holds all Neighbours: a cycle would keep each state that was tried in memory.
    """

    def __init__(self, handle: Handle):
        self._nodes, self._profile = handle.nodes, handle.profile
        self._codes: dict[str, Codes] = {}

    def forget(self) -> None:
        """Drop where pods count: the nodes changed."""
        self._codes.clear()

    def codes(self, key: str) -> Codes:
        """Where pods count for *key*; those on deleted nodes count nowhere."""
        if key not in self._codes:
            domains = np.where(self._nodes.state.node_exists, self._nodes.topology(key).codes, -1)
            self._codes[key] = Codes(domains, np.minimum(domains, 0))
        return self._codes[key]

    def matches(self, term: PodAffinityTerm, template: PodTemplate, other: PodTemplate) -> bool:
        """Whether a pod of *other* is meant by a *term* of *template*."""
        return self._in_namespaces(term, other.namespace) and term.selects(template.labels, other.labels)

    def preferences(self, template: PodTemplate, other: PodTemplate) -> Iterator[tuple[str, int]]:
        """(topology key, weight) of each term of either pod that means the other, *other*'s required ones included."""
        for sign, affinity in ((1, template.pod_affinity), (-1, template.pod_anti_affinity)):
            for term in affinity.preferred:
                if self.matches(term, template, other):
                    yield term.topology_key, sign * term.weight
        if self._profile.hard_pod_affinity_weight > 0:
            for term in other.pod_affinity.required:
                if self.matches(term, other, template):
                    yield term.topology_key, self._profile.hard_pod_affinity_weight
        for sign, affinity in ((1, other.pod_affinity), (-1, other.pod_anti_affinity)):
            for term in affinity.preferred:
                if self.matches(term, other, template):
                    yield term.topology_key, sign * term.weight

    def _in_namespaces(self, term: PodAffinityTerm, namespace: str) -> bool:
        if namespace in term.namespaces:
            return True
        selector = term.namespace_selector
        return selector is not None and selector.matches(self._nodes.state.cluster.namespaces.get(namespace, {}))


class Neighbours(Tally):
    """Pods on nodes that terms of one signature match, or whose terms match it, per topology key and domain.

    ``affinity`` counts pods that match all required affinity terms, once per term; ``anti_affinity`` pods that match a
    required anti-affinity term; ``existing_anti_affinity`` pods whose own required anti-affinity matches the signature;
    ``preference`` sums the weights of preferred terms in both directions. ``touched`` says whether any term matched.
    """

    def __init__(
        self,
        terms: Terms,
        requested_resources: RequestedResources,
        nodes: NodeTable,
        template: PodTemplate,
    ):
        self._terms = terms
        self._nodes = nodes
        self._template = template
        self.affinity: dict[str, NDArray[np.int64]] = {}
        self.anti_affinity: dict[str, NDArray[np.int64]] = {}
        self.existing_anti_affinity: dict[str, NDArray[np.int64]] = {}
        self.preference: dict[str, NDArray[np.int64]] = {}
        self._touched = np.zeros(2, np.int64)
        signatures = requested_resources.signatures
        super().__init__(requested_resources, signatures.for_terms(terms_of(template)) + signatures.meaning(template))

    @property
    def touched(self) -> bool:
        return bool(self._touched[0])

    def addends(self, other: PodTemplate) -> Iterator[Addend]:
        """What one pod of *other* adds."""
        template, matches = self._template, self._terms.matches
        required = template.pod_affinity.required
        if required and all(matches(term, template, other) for term in required):
            for term in required:
                yield self._add(self.affinity, term.topology_key, 1)
        for term in template.pod_anti_affinity.required:
            if matches(term, template, other):
                yield self._add(self.anti_affinity, term.topology_key, 1)
        for term in other.pod_anti_affinity.required:
            if matches(term, other, template):
                yield self._add(self.existing_anti_affinity, term.topology_key, 1)
        for key, weight in self._terms.preferences(template, other):
            yield self._add(self.preference, key, weight)
            yield Addend(self._touched, self._terms.codes(key).keyed, 1)

    def _add(self, counts: dict[str, NDArray[np.int64]], key: str, weight: int) -> Addend:
        topology = self._nodes.topology(key)
        if key not in counts:
            counts[key] = np.zeros(topology.size + 1, np.int64)
        return Addend(counts[key], self._terms.codes(key).domains, weight)


class InterPodAffinity(PodFilter, PodScore):
    name = "InterPodAffinity"
    weight = 2
    retry_on = frozenset({POD_ADDED, POD_REMOVED, NODE_CHANGED})

    def __init__(self, handle: Handle):
        self._nodes = handle.nodes
        self._requested_resources = handle.requested_resources
        self._profile = handle.profile
        self._neighbours: dict[int, Neighbours] = {}
        self._terms = Terms(handle)

    def forget(self) -> None:
        """Drop what was counted: the nodes changed."""
        self._neighbours.clear()
        self._terms.forget()

    def prepare(self, demand: Demand) -> Neighbours | None:
        """None for a pod without terms that no term of another can mean."""
        if not terms_of(demand.template) and not any(self._requested_resources.signatures.meaning(demand.template)):
            return None
        if demand.signature not in self._neighbours:
            if len(self._neighbours) >= _MAX_PREPARED:
                self._neighbours.clear()  # those in use live on in their demands
            self._neighbours[demand.signature] = Neighbours(
                self._terms, self._requested_resources, self._nodes, demand.template
            )
        return self._neighbours[demand.signature]

    def refuse(self, demand: Demand, rows: Rows, situation: Situation) -> Verdict | None:
        neighbours: Neighbours = demand.prepared[self.name]
        terms = demand.template.pod_affinity.required
        if neighbours.inert and not terms:
            return None
        if not terms and not neighbours.anti_affinity and not neighbours.existing_anti_affinity:
            return None
        refused: dict[Refusal, NDArray[np.bool_]] = {}
        if terms:
            reason = "node(s) didn't match pod affinity rules"
            refused[Refusal(self.name, UNRESOLVABLE, (reason,))] = self._unmet(demand, terms, neighbours, rows)
        if neighbours.anti_affinity:
            reason = "node(s) didn't match pod anti-affinity rules"
            refused[Refusal(self.name, UNSCHEDULABLE, (reason,))] = self._any(neighbours.anti_affinity, rows)
        if neighbours.existing_anti_affinity:
            reason = "node(s) didn't satisfy existing pods anti-affinity rules"
            refused[Refusal(self.name, UNSCHEDULABLE, (reason,))] = self._any(neighbours.existing_anti_affinity, rows)
        return first_of(refused)

    def score(self, demand: Demand, feasible: NDArray[np.bool_]) -> NDArray[np.int64] | None:
        """(nodes,) 0..100 over the feasible nodes; None when no term met a pod."""
        neighbours: Neighbours = demand.prepared[self.name]
        if not neighbours.touched or self._skips(demand.template):
            return None
        raw = self._raw(neighbours)
        return by_range(raw, *bounds(raw, feasible))

    def pods_per_node(self, demand: Demand) -> float:
        template = demand.template
        near, apart = (
            [term.topology_key for term in affinity.required if self._terms.matches(term, template, template)]
            for affinity in (template.pod_affinity, template.pod_anti_affinity)
        )
        if near or not all(self._nodes.topology(key).own for key in apart):
            return 0
        return 1 if apart else math.inf

    def outlooks(self, demand: Demand, feasible: NDArray[np.bool_]) -> tuple[Outlook, ...] | None:
        neighbours: Neighbours = demand.prepared[self.name]
        own = [
            (self._nodes.topology(key), weight)
            for key, weight in self._terms.preferences(demand.template, demand.template)
        ]
        if self._skips(demand.template) or not (own or neighbours.touched):
            return ()
        if any(topology.shared for topology, _ in own):
            return None
        raw, step = self._raw(neighbours), np.zeros(self._nodes.count, np.int64)
        for topology, weight in own:
            step += weight * (topology.codes >= 0)
        return (Outlook(feasible, lambda rows, further: raw[rows] + further * step[rows], by_range),)

    def _skips(self, template: PodTemplate) -> bool:
        own = template.pod_affinity.preferred or template.pod_anti_affinity.preferred
        return self._profile.ignore_preferred_terms_of_existing_pods and not own

    def _raw(self, neighbours: Neighbours) -> NDArray[np.int64]:
        """(nodes,) the weights of all preferred terms that are met in the domains of each node."""
        raw = np.zeros(self._nodes.count, np.int64)
        for key, weights in neighbours.preference.items():
            topology = self._nodes.topology(key)
            part = topology.spread_out(weights)
            raw += part if topology.complete else np.where(topology.codes < 0, 0, part)
        return raw

    def _any(self, counts: Mapping[str, NDArray[np.int64]], rows: Rows) -> NDArray[np.bool_]:
        """(rows,) True where the domain of some key holds a counted pod."""
        matching = np.zeros(len(self._nodes.rank[rows]), bool)
        for key, per_domain in counts.items():
            occupied = per_domain > 0
            occupied[-1] = False
            matching |= occupied[self._nodes.topology(key).codes[rows]]
        return matching

    def _unmet(
        self, demand: Demand, terms: tuple[PodAffinityTerm, ...], neighbours: Neighbours, rows: Rows
    ) -> NDArray[np.bool_]:
        """(rows,) True where a required term has no pod in the domain, or the node lacks the key.

        The first pod of a series with affinity to itself passes: no pod matches yet, and it matches its own terms.
        """
        matching = np.ones(len(self._nodes.rank[rows]), bool)
        keyed = np.ones(len(matching), bool)
        for term in terms:
            codes = self._nodes.topology(term.topology_key).codes[rows]
            keyed &= codes >= 0
            if term.topology_key in neighbours.affinity:
                matching &= neighbours.affinity[term.topology_key][codes] > 0
            else:
                matching[:] = False
        no_match = not any(counts[:-1].any() for counts in neighbours.affinity.values())
        if no_match and all(self._terms.matches(term, demand.template, demand.template) for term in terms):
            return ~keyed
        return ~(keyed & matching)
