"""Karpenter's provisioning: pack pods onto as few nodes as possible, then take the cheapest type that holds each.

This one solver plans nodes for Pending pods, and tests the deletions and replacements of ``consolidation``.

Source: Solve, trySchedule and add in karpenter pkg/controllers/provisioning/scheduling/scheduler.go.
"""

import math
from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from itertools import groupby

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.node_pools.capacity import node_capacity
from gxsim.kube.node_pools.trial import NewNode, PodFit, Trial
from gxsim.kube.state import CPU, MEMORY
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.node_pool import CAPACITY_TYPE_LABEL, NodePool, Offering, has_one_currency, is_spot
from gxsim.model.k8s.pod import PodAffinity, PodAffinityTerm, PodTemplate
from gxsim.model.k8s.selectors import NodeSelector, NodeSelectorTerm

RETRY_S = 10.0  # A Pending pod triggers another round this often (provisioning/controller.go).


def provision(trial: Trial, pools: Sequence[NodePool], pods: Sequence[int], max_nodes: float = math.inf) -> list[int]:
    """Plan nodes of *pools* for the Pending *pods* in *trial*, and return the pods that were tried and are left.

    Near a limit, that takes several rounds. No more pods are tried once the plan exceeds *max_nodes*.
    """
    solver = _Solver(trial, pools, max_nodes)
    # Karpenter spreads pods over every zone that a pool offers, even one without nodes (topology.go).
    probes = [probe for pool in pools for probe in trial.in_live_zones(trial.probes[pool.name]).tolist()]
    trial.expose(probes)
    left = solver.solve(sorted_by_size(trial, pods))
    while solver.launch() and left and len(trial.new_nodes) <= max_nodes:
        left = solver.solve(left)
    trial.hide(probes)
    return left


def sorted_by_size(trial: Trial, pods: Sequence[int]) -> list[int]:
    """Sort *pods* by descending CPU and then memory requests (byCPUAndMemoryDescending in queue.go)."""
    state = trial.state

    def key(pod: int) -> tuple[int, ...]:
        template = int(state.pod_template[pod])
        return -state.template_requests[template, CPU], -state.template_requests[template, MEMORY], template, pod

    return sorted(pods, key=key)


class _Solver:
    """Plans nodes in rounds. Until its round ends, a node is a NodeClaim that may become any of its probes."""

    def __init__(self, trial: Trial, pools: Sequence[NodePool], max_nodes: float):
        self._trial, self._max_nodes = trial, max_nodes
        self._pools = sorted(pools, key=lambda pool: (-pool.weight, pool.name))
        self._claims: list[NewNode] = []
        self._launched: list[NewNode] = []
        self._reserved = {pool.name: Counter[str]() for pool in pools}  # what the claims count towards the limits
        self._delay_s = 0.0
        self._honours_preferences = not any(pool.autoscaler and pool.autoscaler.ignores_preferences for pool in pools)
        self._strict_templates: dict[PodTemplate, list[PodTemplate]] = {}
        nodes = trial.state.nodes
        hosts = np.flatnonzero(trial.state.node_exists[: trial.host_count]).tolist()
        # sortExistingNodes
        self._hosts = np.array(sorted(hosts, key=lambda row: (row >= trial.joined_count, nodes[row].name)), np.intp)

    def solve(self, queue: list[int]) -> list[int]:
        """Place the pods of *queue* in one round, and return those that were tried and are left."""
        trial = self._trial
        while True:  # A pod may be waiting for a later one that it has an affinity to (queue.go).
            left: list[int] = []
            for _, equal_pods in groupby(queue, lambda pod: trial.state.pod_template[pod]):
                remaining = [*equal_pods]
                while remaining and self._place(remaining[0]):
                    remaining.pop(0)
                    if len(trial.new_nodes) > self._max_nodes:
                        return left
                left += remaining
            if len(left) in (0, len(queue)):
                return left
            queue = left

    def launch(self) -> bool:
        """End the round: each claim becomes its cheapest type. Return False if there was no claim."""
        claims, self._claims = self._claims, []
        for claim in claims:
            self._trial.usage[claim.pool.name].total.update(node_capacity(self._trial.offering_of(claim).node))
            self._reserved[claim.pool.name].clear()
        self._launched += claims
        self._delay_s += RETRY_S
        return bool(claims)

    def _place(self, pod: int) -> bool:
        """Bind *pod*, giving up a preference only if not even a new node would meet it. Return False if none fits."""
        trial, template = self._trial, self._trial.template_of(pod)
        if template not in self._strict_templates:
            self._strict_templates[template] = [*harden(template)] if self._honours_preferences else []
        variants = self._strict_templates[template]
        # Karpenter never sees a pod that kube-scheduler can place.
        if variants and pod not in trial.evicted:
            joined = self._hosts[self._hosts < trial.joined_count]
            if self._bind_to_first(pod, trial.check(pod), joined):
                return True
        for variant in variants:
            stand_in = trial.create_like(pod, variant)
            is_placed = self._place_as(pod, trial.check(stand_in))
            trial.state.delete(stand_in, keep_claims=True)
            if is_placed:
                return True
        return self._place_as(pod, trial.check(pod))

    def _bind_to_first(self, pod: int, fit: PodFit, hosts: NDArray[np.intp]) -> bool:
        feasible = hosts[fit.diagnosis.codes[hosts] == 0]
        if fit.diagnosis.pod is not None or not len(feasible):
            return False
        self._trial.framework.bind(pod, int(feasible[0]))
        return True

    def _place_as(self, pod: int, fit: PodFit) -> bool:
        """Bind *pod* to an existing, planned or new node that *fit* allows, and return True if there is one."""
        template = self._trial.template_of(fit.pod)
        if not self._bind_to_first(pod, fit, self._hosts):
            node = next(self._find_new_nodes(fit), None)
            if node is None:
                return False
            self._trial.bind(pod, node)
            spread_keys = {rule.topology_key for rule in template.topology_spread_constraints}
            if template.claims or spread_keys - {HOSTNAME}:
                self._fix_site(node)
        terms = (*template.pod_affinity.required, *template.pod_anti_affinity.required)
        if any(term.topology_key != HOSTNAME for term in terms):
            for claim in self._claims:
                self._fix_site(claim)
        return True

    def _find_new_nodes(self, fit: PodFit) -> Iterator[NewNode]:
        """Yield nodes for the pod: those of earlier rounds, then claims with the fewest pods first, then new ones."""
        for node in self._launched:
            if fit.coexists[node.row] and len(self._find_holding(node, node.probes[:1], fit)):
                yield node
        self._claims.sort(key=lambda claim: len(claim.pods))
        yield from (claim for claim in self._claims if self._narrow(claim, fit))
        yield from filter(None, (self._open(pool, fit) for pool in self._pools))

    def _find_holding(self, node: NewNode, probes: NDArray[np.intp], fit: PodFit) -> NDArray[np.intp]:
        return self._trial.holding(probes[fit.matches[probes]], node.requested + fit.requests)

    def _narrow(self, claim: NewNode, fit: PodFit) -> bool:
        """Narrow *claim* to the offerings that also hold the pod, and return True. Return False if none does."""
        trial = self._trial
        first = claim.probes[0]
        if not fit.coexists[claim.row] and fit.coexists[first]:
            return False  # A pod on the claim itself is in the way.
        probes = self._find_holding(claim, claim.probes, fit)
        if not fit.coexists[claim.row]:
            probes = probes[fit.coexists[probes]]
        if not len(probes):
            return False
        old, new = trial.offerings[first], trial.offerings[probes[0]]
        if _site(claim.pool, old) != _site(claim.pool, new):
            self._move(claim, old, new)
            if not trial.check(fit.pod).coexists[claim.row]:
                self._move(claim, new, old)
                return False
        claim.probes = probes
        return True

    def _move(self, claim: NewNode, old: Offering, new: Offering) -> None:
        """Give the row of *claim* the zone and other labels of *new*."""
        state, by_zone = self._trial.state, self._trial.usage[claim.pool.name].by_zone
        state.relabel(claim.row, new.build_node(state.nodes[claim.row].name).labels)
        by_zone[old.zone] -= 1
        by_zone[new.zone] += 1

    def _fix_site(self, claim: NewNode) -> None:
        """Leave only the instance type of *claim* open, because a pod relies on where it is."""
        if not claim.has_fixed_site:
            sites = [_site(claim.pool, self._trial.offerings[probe]) for probe in claim.probes.tolist()]
            claim.probes = claim.probes[[site == sites[0] for site in sites]]
            claim.has_fixed_site = True

    def _open(self, pool: NodePool, fit: PodFit) -> NewNode | None:
        """Plan a claim of *pool* for the pod, or return None if no offering suits it.

        It counts towards the limits as the largest type that it could become (subtractMax).
        """
        trial, usage, reserved = self._trial, self._trial.usage[pool.name], self._reserved[pool.name]
        probes = trial.in_live_zones(trial.suitable(fit, pool))
        capacities = {
            probe: node_capacity(trial.offerings[probe].node) for probe in probes[fit.coexists[probes]].tolist()
        }
        limits = pool.limits or {}
        for name, limit in limits.items():  # filterByRemainingResources
            remaining = limit - usage.total[name] - reserved[name]
            capacities = {probe: amounts for probe, amounts in capacities.items() if amounts.get(name, 0) <= remaining}
        if not capacities:
            return None
        for name in limits:
            reserved[name] += max(amounts.get(name, 0) for amounts in capacities.values())
        by_price = has_one_currency(pool.offerings)
        ranked = sorted(capacities, key=lambda probe: self._rank(pool, trial.offerings[probe], by_price=by_price))
        claim = trial.add_node(pool, trial.open_row(ranked[0]), np.array(ranked, np.intp))
        claim.delay_s = self._delay_s
        usage.total.subtract(capacities[ranked[0]])  # The reservation stands for it until it is launched.
        self._claims.append(claim)
        return claim

    def _rank(self, pool: NodePool, offering: Offering, *, by_price: bool) -> tuple[object, ...]:
        """Return a sort key that puts Spot first, then the cheapest type, then the zone with the fewest nodes.

        Source of the first two: getCapacityType in karpenter-provider-aws pkg/providers/instance/instance.go.
        """
        price = math.inf if offering.price_per_hour is None or not by_price else offering.price_per_hour
        size = offering.node.allocatable.get("cpu", 0), offering.node.allocatable.get("memory", 0)
        return not is_spot(offering.node), price, size, self._trial.usage[pool.name].by_zone[offering.zone]


def _site(pool: NodePool, offering: Offering) -> Hashable:
    """Return a key that is equal for offerings that differ only in their instance type."""
    keys = (CAPACITY_TYPE_LABEL, *(requirement.key for requirement in pool.custom_requirements))
    return offering.zone, *map(offering.node.labels.get, keys)


def harden(template: PodTemplate) -> Iterator[PodTemplate]:
    """Yield variants of *template* in which preferences are requirements, from the strictest on.

    Karpenter drops one at a time, the heaviest first: pod affinity, pod anti-affinity, node affinity, and then topology
    spread (Relax in preferences.go). Only the heaviest node affinity that is left applies.
    """
    attracting = sorted(template.pod_affinity.preferred, key=lambda term: -term.weight)
    repelling = sorted(template.pod_anti_affinity.preferred, key=lambda term: -term.weight)
    node_terms = sorted(template.preferred_node_terms, key=lambda term: -term.weight)
    hard = [rule for rule in template.topology_spread_constraints if rule.when_unsatisfiable == "DoNotSchedule"]
    soft = [rule for rule in template.topology_spread_constraints if rule not in hard]
    while preferences := attracting or repelling or node_terms or soft:
        node_affinity = template.node_affinity
        if node_terms:
            required = node_affinity.terms if node_affinity else (NodeSelectorTerm(),)
            wanted = node_terms[0].term.expressions
            node_affinity = NodeSelector(
                tuple(replace(term, expressions=term.expressions + wanted) for term in required)
            )
        yield replace(
            template,
            pod_affinity=_require(template.pod_affinity, attracting),
            pod_anti_affinity=_require(template.pod_anti_affinity, repelling),
            node_affinity=node_affinity,
            topology_spread_constraints=(*hard, *(replace(rule, when_unsatisfiable="DoNotSchedule") for rule in soft)),
        )
        del preferences[0]


def _require(affinity: PodAffinity, terms: Sequence[PodAffinityTerm]) -> PodAffinity:
    return PodAffinity(required=(*affinity.required, *(replace(term, weight=0) for term in terms)))
