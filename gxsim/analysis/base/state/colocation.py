"""Work out from the scheduling rules how many pods of a set may share one node or zone.

Where the pods run now does not matter, unless a volume or the lack of a controller keeps them there. Only hard rules
count. A preferred anti-affinity, ``ScheduleAnyway`` and the scheduler's default spreading are scores among several.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Sequence
from functools import cached_property
from itertools import combinations
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.kube.state.selection import term_selects
from gxsim.kube.state.volume_nodes import pinning_volumes, volume_nodes
from gxsim.loader.nodes.assumed_nodes import is_assumed
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.pod import PodTemplate, TopologySpreadConstraint

Counts = NDArray[np.float64]  # (domains,) inf stands for no limit


class Replicas(NamedTuple):
    """So many interchangeable *pods* of *template*, of which *surplus* more exist now.

    They may run only on the *nodes* in these rows, or for None wherever the template allows.
    """

    template: PodTemplate
    pods: int
    surplus: int = 0
    nodes: frozenset[int] | None = None


class _Topology(NamedTuple):
    """The number of *values* of a topology key on some nodes, in all and in each failure domain."""

    values: int
    per_domain: Counts


def find_pinned_nodes(state: ClusterState, pod: int, *, is_given: bool) -> frozenset[int] | None:
    """Return the rows of the nodes to which its PVs, or the lack of a controller, tie *pod*. None if nothing does.

    A PV that the input lacks counts only if the node of the pod *is_given*. Otherwise it could have been anywhere.
    """
    if state.pod_owner[pod] == NO_OWNER:
        return frozenset([int(state.pod_node[pod])])
    volumes = pinning_volumes(state, pod, with_new=is_given)
    reachable = [frozenset(volume_nodes(state, volume)) for volume in volumes]
    return frozenset.intersection(*reachable) if reachable else None


class Colocation:
    """The rules of *state*, applied to the failure *domains*, which name the node or zone of each node."""

    def __init__(self, state: ClusterState, domains: Sequence[str]):
        self._state = state
        names, self.domain_of = np.unique(domains, return_inverse=True)
        self._domain_count = len(names)
        self._has_fixed_nodes = not (is_assumed(state.nodes[0]) or state.cluster.node_pools)
        self._eligible: dict[Hashable, frozenset[int]] = {}
        self._topologies: dict[tuple[str, frozenset[int]], _Topology] = {}

    def max_together(self, groups: Sequence[Replicas]) -> int:
        """Return the largest number of the pods in *groups* that the rules allow in one domain."""
        limits = [np.minimum(group.pods, self._find_limits(group, [group])) for group in groups]
        if len(groups) == 1:
            return int(limits[0].max())
        are_apart = all(self._repels(a, b) or self._repels(b, a) for a, b in combinations(groups, 2))
        together = np.max(limits, axis=0) if are_apart else np.sum(limits, axis=0)
        shared_limits = np.max([self._find_limits(group._replace(nodes=None), groups) for group in groups], axis=0)
        return int(np.minimum(together, shared_limits).max())

    def has_soft_rule(self, template: PodTemplate) -> bool:
        """Return True if the pods of *template* ask to run apart, but the scheduler may ignore that."""
        soft = (rule for rule in template.topology_spread_constraints if rule.when_unsatisfiable == "ScheduleAnyway")
        if any(_counts(rule, template, template) for rule in soft):
            return True
        return any(term_selects(self._state, term, template, template) for term in template.pod_anti_affinity.preferred)

    def _find_limits(self, group: Replicas, counted: Sequence[Replicas]) -> Counts:
        """Return how many of the *counted* pods the rules of *group* allow in each domain."""
        eligible = self._find_eligible_nodes(group.template)
        nodes = eligible if group.nodes is None else eligible & group.nodes
        limits = np.where(self._find_topology(HOSTNAME, nodes).per_domain > 0, math.inf, 0.0)
        for key, per_value in self._list_rules(group.template, counted, eligible):
            values = self._find_topology(key, nodes).per_domain
            # A rule for smaller domains, such as the nodes of a zone, only helps while no such domain can be added.
            is_limiting = (values == 1) | ((values > 1) & self._has_fixed_nodes)
            limits = np.where(is_limiting, np.minimum(limits, per_value * np.maximum(values, 1)), limits)
        return limits

    def _list_rules(
        self, template: PodTemplate, counted: Sequence[Replicas], eligible: frozenset[int]
    ) -> Iterator[tuple[str, int]]:
        """Yield the topology key of each hard rule on all *counted* pods, and its limit per value."""
        pods = sum(group.pods for group in counted)
        for term in template.pod_anti_affinity.required:
            if all(term_selects(self._state, term, template, group.template) for group in counted):
                yield term.topology_key, 1
        for rule in template.topology_spread_constraints:
            is_hard = rule.when_unsatisfiable == "DoNotSchedule"
            if is_hard and all(_counts(rule, template, group.template) for group in counted):
                values = max(self._find_topology(rule.topology_key, eligible).values, 1)
                selected = self._count_selected(rule, template) - sum(group.surplus for group in counted)
                # The fullest domain exceeds each of the others by maxSkew.
                fullest = (max(selected, pods) + rule.max_skew * (values - 1)) // values
                yield rule.topology_key, fullest
        if template.host_ports and len(counted) == 1:
            yield HOSTNAME, 1

    def _repels(self, group: Replicas, other: Replicas) -> bool:
        """Return True if an anti-affinity of *group* keeps its pods out of every domain with a pod of *other*."""
        anti_affinity, eligible = group.template.pod_anti_affinity, self._find_eligible_nodes(group.template)
        return any(
            term_selects(self._state, term, group.template, other.template)
            and self._find_topology(term.topology_key, eligible).per_domain.max() == 1
            for term in anti_affinity.required
        )

    def _count_selected(self, rule: TopologySpreadConstraint, template: PodTemplate) -> int:
        """Count the pods that *rule* of *template* selects. Those of other workloads can even out the skew."""
        neighbours = self._pods_by_namespace[template.namespace]
        return sum(count for other, count in neighbours.items() if _counts(rule, template, other))

    @cached_property
    def _pods_by_namespace(self) -> dict[str, Counter[PodTemplate]]:
        state, pods = self._state, defaultdict[str, Counter[PodTemplate]](Counter)
        for row, count in Counter(state.pod_template[state.pod_active].tolist()).items():
            pods[state.templates[row].namespace][state.templates[row]] += count
        return pods

    def _find_eligible_nodes(self, template: PodTemplate) -> frozenset[int]:
        """Return the rows of the nodes that *template* selects and tolerates. A cordon is temporary."""
        selector = tuple(template.node_selector.items())
        key = template.node_name, selector, repr(template.node_affinity), template.tolerations
        if key not in self._eligible:
            nodes = self._state.nodes
            self._eligible[key] = frozenset(
                row
                for row in allowed_nodes(template, nodes)
                if nodes[row].unschedulable or not first_untolerated(nodes[row].taints, template.tolerations)
            )
        return self._eligible[key]

    def _find_topology(self, key: str, rows: frozenset[int]) -> _Topology:
        """Divide the nodes in *rows* by the label *key*. A domain with a node that lacks it has infinitely many."""
        if (key, rows) not in self._topologies:
            pairs = set[tuple[int, str | None]]()
            for row in rows:
                node = self._state.nodes[row]
                value = node.name if key == HOSTNAME else node.labels.get(key)
                pairs.add((int(self.domain_of[row]), value))
            per_domain = np.zeros(self._domain_count)
            for domain, value in pairs:
                per_domain[domain] += math.inf if value is None else 1
            values = {value for _, value in pairs if value is not None}
            self._topologies[key, rows] = _Topology(len(values), per_domain)
        return self._topologies[key, rows]


def _counts(rule: TopologySpreadConstraint, owner: PodTemplate, other: PodTemplate) -> bool:
    """Return True if the spread *rule* of pods of *owner* counts the pods of *other*."""
    # An empty selector counts no pod (countPodsMatchSelector in the scheduler's PodTopologySpread plugin).
    keys = [key for key in rule.match_label_keys if key in owner.labels]
    if rule.selector is None or not (rule.selector.requirements or keys) or other.namespace != owner.namespace:
        return False
    return rule.selector.matches(other.labels) and all(other.labels.get(key) == owner.labels[key] for key in keys)
