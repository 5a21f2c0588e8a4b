"""Karpenter's provisioning: pack pods onto as few nodes as possible, then take the cheapest type that holds each.

Source: Solve and add in karpenter pkg/controllers/provisioning/scheduling/scheduler.go. Unlike there, the first pod of
a node fixes its zone and capacity type.
"""

import math
from collections.abc import Hashable, Sequence
from dataclasses import replace
from itertools import groupby

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.node_pools.trial import NewNode, PodFit, Trial
from gxsim.kube.state import CPU, MEMORY
from gxsim.model.k8s.node_pool import CAPACITY_TYPE_LABEL, NodePool, Offering, is_spot
from gxsim.model.k8s.pod import PodAffinity, PodTemplate
from gxsim.model.k8s.selectors import NodeSelector, NodeSelectorTerm


def provision(trial: Trial, pools: Sequence[NodePool], pods: Sequence[int], max_nodes: float = math.inf) -> list[int]:
    """Plan nodes of *pools* for the Pending *pods* in *trial*, and return the pods that were tried and are left.

    No more pods are tried once the plan exceeds *max_nodes*.
    """
    provisioner = _Provisioner(trial, pools)
    # Karpenter spreads pods over every zone that a pool offers, even one without nodes (topology.go).
    probes = [probe for pool in pools for probe in trial.in_live_zones(trial.probes[pool.name]).tolist()]
    trial.expose(probes)
    queue = sorted_by_size(trial, pods)
    while queue:  # A pod may be waiting for a later one that it has an affinity to (queue.go).
        left = []
        for _, equal_pods in groupby(queue, lambda pod: trial.state.pod_template[pod]):
            remaining = [*equal_pods]
            while remaining and len(trial.new_nodes) <= max_nodes and provisioner.place(remaining[0]):
                remaining.pop(0)
            if len(trial.new_nodes) <= max_nodes:
                left += remaining
        is_final = len(left) == len(queue) or len(trial.new_nodes) > max_nodes
        queue = left
        if is_final:
            break
    trial.hide(probes)
    return queue


def sorted_by_size(trial: Trial, pods: Sequence[int]) -> list[int]:
    """Sort *pods* by descending CPU and then memory requests (byCPUAndMemoryDescending in queue.go)."""
    state = trial.state

    def key(pod: int) -> tuple[int, ...]:
        template = int(state.pod_template[pod])
        return -state.template_requests[template, CPU], -state.template_requests[template, MEMORY], template, pod

    return sorted(pods, key=key)


class _Provisioner:
    def __init__(self, trial: Trial, pools: Sequence[NodePool]):
        self._trial = trial
        self._pools = sorted(pools, key=lambda pool: (-pool.weight, pool.name))
        self._nodes: list[NewNode] = []
        self._honours_preferences = not any(pool.autoscaler and pool.autoscaler.ignores_preferences for pool in pools)
        self._strict_templates: dict[PodTemplate, list[PodTemplate]] = {}

    def place(self, pod: int) -> bool:
        """Bind *pod* to an existing, planned or new node, in that order. Return False if none can take it."""
        trial = self._trial
        fit = trial.check(pod)
        if trial.bind_to_host(fit):
            return True
        for template in self._with_preferences_required(trial.template_of(pod)):
            stand_in = trial.create_like(pod, template)
            is_placed = self._place_as(pod, trial.check(stand_in))
            trial.state.delete(stand_in, keep_claims=True)
            if is_placed:
                return True
        return self._place_as(pod, fit)

    def _with_preferences_required(self, template: PodTemplate) -> list[PodTemplate]:
        if template not in self._strict_templates:
            self._strict_templates[template] = _harden(template) if self._honours_preferences else []
        return self._strict_templates[template]

    def _place_as(self, pod: int, fit: PodFit) -> bool:
        """Bind *pod* to a planned or new node that *fit* allows, and return True if there is one."""
        node = next((node for node in self._nodes if fit.coexists[node.row] and self._grow(node, fit)), None)
        node = node or next(filter(None, (self._open(pool, fit) for pool in self._pools)), None)
        if node is not None:
            self._trial.bind(pod, node)
        return node is not None

    def _grow(self, node: NewNode, fit: PodFit) -> bool:
        """Narrow *node* to the instance types that also hold the pod, and return True. Return False if none does."""
        trial, usage = self._trial, self._trial.usage[node.pool.name]
        probes = trial.holding(node.probes[fit.matches[node.probes]], node.requested + fit.requests)
        if not len(probes):
            return False
        usage.remove(trial.offering_of(node).node)
        probes = self._skip_over_limits(node.pool, probes)
        if len(probes):
            node.probes = probes
        usage.add(trial.offering_of(node).node)
        return len(probes) > 0

    def _open(self, pool: NodePool, fit: PodFit) -> NewNode | None:
        """Plan a node of *pool* for the pod, or return None if no offering suits it."""
        trial = self._trial
        probes = trial.in_live_zones(trial.suitable(fit, pool))
        probes = probes[fit.coexists[probes]]
        ranked = sorted(probes.tolist(), key=lambda probe: self._rank(pool, trial.offerings[probe]))
        ranked = self._skip_over_limits(pool, np.array(ranked, np.intp)).tolist()
        if not ranked:
            return None
        site = _site(pool, trial.offerings[ranked[0]])
        alternatives = np.array([probe for probe in ranked if _site(pool, trial.offerings[probe]) == site])
        self._nodes.append(trial.add_node(pool, trial.open_row(ranked[0]), alternatives))
        return self._nodes[-1]

    def _skip_over_limits(self, pool: NodePool, probes: NDArray[np.intp]) -> NDArray[np.intp]:
        """Return *probes* from the first one that fits into what the limits leave (filterByRemainingResources)."""
        usage, offerings = self._trial.usage[pool.name], self._trial.offerings
        fitting = (index for index, probe in enumerate(probes) if not usage.exceeded_limit(offerings[probe].node))
        return probes[next(fitting, len(probes)) :]

    def _rank(self, pool: NodePool, offering: Offering) -> tuple[object, ...]:
        """Return a sort key that puts Spot first, then the cheapest type, then the zone with the fewest nodes.

        Source of the first two: getCapacityType in karpenter-provider-aws pkg/providers/instance/instance.go.
        """
        price = math.inf if offering.price_per_hour is None else offering.price_per_hour
        size = offering.node.allocatable.get("cpu", 0), offering.node.allocatable.get("memory", 0)
        return not is_spot(offering.node), price, size, self._trial.usage[pool.name].by_zone[offering.zone]


def _site(pool: NodePool, offering: Offering) -> Hashable:
    """Return a key that is equal for offerings that differ only in their instance type."""
    keys = (CAPACITY_TYPE_LABEL, *(requirement.key for requirement in pool.custom_requirements))
    return offering.zone, *map(offering.node.labels.get, keys)


def _harden(template: PodTemplate) -> list[PodTemplate]:
    """List variants of *template* in which preferences are requirements, from the strictest on.

    Karpenter relaxes them on failure: preferred anti-affinity, then node affinity, then topology spread (Relax in
    preferences.go). Preferred pod affinity is not considered here.
    """
    variants = [template]
    spreads = template.topology_spread_constraints
    if any(rule.when_unsatisfiable != "DoNotSchedule" for rule in spreads):
        hard = tuple(replace(rule, when_unsatisfiable="DoNotSchedule") for rule in spreads)
        variants.append(replace(template, topology_spread_constraints=hard))
    base = variants[-1]
    required = template.node_affinity.terms if template.node_affinity else (NodeSelectorTerm(),)
    for preferred in sorted(template.preferred_node_terms, key=lambda preferred: preferred.weight):
        terms = (replace(term, expressions=term.expressions + preferred.term.expressions) for term in required)
        variants.append(replace(base, node_affinity=NodeSelector(tuple(terms))))
    base, repelled = variants[-1], template.pod_anti_affinity.required
    for term in sorted(template.pod_anti_affinity.preferred, key=lambda term: -term.weight):
        repelled += (replace(term, weight=0),)
        variants.append(replace(base, pod_anti_affinity=PodAffinity(required=repelled)))
    return variants[:0:-1]
