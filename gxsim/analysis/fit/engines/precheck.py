"""A cheap test that a node failure leaves no pod Pending."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.fit.displaced_pods import list_reschedulable_pods, repels_beyond_node
from gxsim.analysis.fit.engines.trial import mask_surviving
from gxsim.kube.scheduler import Framework, SchedulerProfile
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.plugins.pod_topology_spread import PodTopologySpread
from gxsim.kube.scheduler.registry import enabled_filters
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.pod import PodTemplate


class ReschedulePrecheck:
    """Shortcut for ``simulate_rescheduling``. Valid until the state changes.

    Suppose that each of k displaced pods affects no node but its own. A pod is then left without a place only if the
    other k − 1 block every node that it fits on. Blocking a node takes at least one of them, and more if the node has
    room for several. If k − 1 pods are too few for that, every pod fits, whatever the order and the scores.

    Pass a *framework* for *state* and *profile* to share its caches.
    """

    def __init__(self, state: ClusterState, profile: SchedulerProfile, framework: Framework | None = None):
        self._state, self._profile, self._nodes = state, profile, NodeTable(state)
        filters = tuple(name for name in enabled_filters(profile) if name != PodTopologySpread.name)  # ``_is_local``
        self._framework = framework or Framework(state, replace(profile.without_scoring(), filters=filters))

    def all_pods_fit(self, failed_nodes: Nodes) -> bool:
        """Return True if every displaced pod is guaranteed to fit. False is inconclusive."""
        state = self._state
        return self.fit_in_any_order(list_reschedulable_pods(state, failed_nodes), mask_surviving(state, failed_nodes))

    def fit_in_any_order(
        self, pods: Sequence[int], is_usable: NDArray[np.bool_], requested: NDArray[np.int64] | None = None
    ) -> bool:
        """Return True if *pods* are guaranteed to fit on the nodes that *is_usable* marks. False is inconclusive.

        *requested* is what other pods take of each node, if that can be more than in the state.
        """
        state = self._state
        samples = {state.pod_template.item(pod): pod for pod in pods}.values()
        if not all(self._is_local(state.template_of(pod)) for pod in samples):
            return False
        free = state.allocatable - (state.requested if requested is None else requested)
        for pod in samples:
            is_host = self._framework.feasible(pod) & is_usable
            if requested is None and np.count_nonzero(is_host) >= len(pods):  # the usual case in a large cluster
                continue
            spare = free[is_host] - state.template_requests[state.pod_template[pod]]
            if self._can_be_shut_out(pod, [other for other in pods if other != pod], spare):
                return False
        return True

    def _can_be_shut_out(self, pod: int, others: list[int], spare: NDArray[np.int64]) -> bool:
        """Return True if *others* may block all nodes, which would have *spare* resources after taking *pod*."""
        state = self._state
        resources = np.flatnonzero(state.template_requests[state.pod_template[pod]])
        spare = spare[(spare[:, resources] >= 0).all(axis=1)]
        if len(spare) > len(others):
            return False
        # The largest pods are the fewest that use up what a node can spare of a resource.
        requests = state.template_requests[state.pod_template[others]]
        taken = np.cumsum(np.sort(requests, axis=0)[::-1], axis=0)
        blockers = np.full(len(spare), len(others) + 1)
        for resource in resources:
            harmless = np.searchsorted(taken[:, resource], spare[:, resource], side="right")
            blockers = np.minimum(blockers, harmless + 1)
        rivals = sum(self._may_exclude(pod, other) for other in others)
        blockers[np.argsort(-blockers)[:rivals]] = 1  # each of them blocks even the roomiest node alone
        return bool(blockers.sum() <= len(others))

    def count_hosts(self, failed_nodes: Nodes) -> tuple[int, int]:
        """Return the number of displaced pods, and the fewest surviving nodes that any one of them fits on.

        The second number is 0 if a pod has constraints that this shortcut cannot check.
        """
        state = self._state
        displaced = list_reschedulable_pods(state, failed_nodes)
        if not all(self._is_local(state.template_of(pod)) for pod in displaced):
            return len(displaced), 0
        remaining = mask_surviving(state, failed_nodes)
        hosts = (int(np.count_nonzero(self._framework.feasible(pod) & remaining)) for pod in displaced)
        return len(displaced), min(hosts, default=len(state.nodes))

    def _may_exclude(self, pod: int, other: int) -> bool:
        """Return True if *other* may keep *pod* off a node that has the resources for both."""
        first, second = self._state.template_of(pod), self._state.template_of(other)
        if (first.host_ports and second.host_ports) or (first.claim_keys and second.claim_keys):
            return True  # a node attaches a limited number of volumes
        return _repels(first, second) or _repels(second, first)

    def _is_local(self, template: PodTemplate) -> bool:
        """Return True if a new pod needs no pod or volume elsewhere, and repels other pods from its own node only."""
        spreads = template.topology_spread_constraints or self._profile.default_spread
        claims = [self._state.storage.claims.get(key) for key in template.claim_keys]
        return not (
            self._profile.has_custom_filter
            or template.scheduling_gates
            or template.ephemeral_volumes
            or template.resource_claims
            or template.pod_affinity.required
            or repels_beyond_node(template, self._nodes)
            or any(spread.when_unsatisfiable == "DoNotSchedule" for spread in spreads)
            or any(claim is None or not claim.bound for claim in claims)
        )


def _repels(template: PodTemplate, other: PodTemplate) -> bool:
    """Return True if a required anti-affinity term of *template* selects the labels of *other*, in any namespace."""
    return any(term.selects(template.labels, other.labels) for term in template.pod_anti_affinity.required)
