"""Describe a packing problem: the Pending pods, in groups that the scheduler treats alike, and the free capacity."""

from collections import Counter
from collections.abc import Hashable
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.devices.allocations import DeviceCounts
from gxsim.kube.scheduler import Framework, SchedulerProfile
from gxsim.kube.scheduler.plugins.inter_pod_affinity import InterPodAffinity
from gxsim.kube.scheduler.plugins.node_resources_fit import NodeResourcesFit
from gxsim.kube.scheduler.plugins.node_volume_limits import NodeVolumeLimits
from gxsim.kube.scheduler.plugins.pod_topology_spread import PodTopologySpread
from gxsim.kube.scheduler.registry import enabled_filters
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.kube.state.selection import term_selects
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.pod import PodAffinityTerm, PodTemplate

Ints = NDArray[np.int64]
Floats = NDArray[np.float64]
NO_LIMIT = 2**30  # for a node without an attach limit for a CSI driver


class InterchangeablePods(NamedTuple):
    """The indices of pods, their ``template`` and ``requests`` vector, and a mask of the nodes that accept one."""

    pods: list[int]
    template: PodTemplate
    requests: NDArray[np.int64]
    allowed: NDArray[np.bool_]

    @property
    def has_inter_pod_constraints(self) -> bool:
        """True if affinity, anti-affinity, spread, host ports or claims can rule out a node that has capacity."""
        template = self.template
        return bool(
            self.has_spread
            or template.host_ports
            or template.resource_claims
            or template.pod_affinity.required
            or template.pod_anti_affinity.required
        )

    @property
    def is_node_local(self) -> bool:
        """Whether the group's constraints only exclude pods on the same node, and require no other pod."""
        template = self.template
        keys = {term.topology_key for term in template.pod_anti_affinity.required}
        return keys <= {HOSTNAME} and not self.has_spread and not template.pod_affinity.required

    @property
    def has_spread(self) -> bool:
        """Whether the group has a DoNotSchedule topology spread constraint."""
        return any(rule.when_unsatisfiable == "DoNotSchedule" for rule in self.template.topology_spread_constraints)


class PackingProblem(NamedTuple):
    """The Pending pod ``groups`` of a ``state``, and the ``free`` capacity with shape (nodes, resources).

    The last columns of ``free`` and of each group's requests count volume attachments per CSI driver, and then
    the devices of each set that claims select.
    """

    state: ClusterState
    profile: SchedulerProfile
    groups: list[InterchangeablePods]
    free: NDArray[np.int64]

    def selects(self, term: PodAffinityTerm, source: PodTemplate, other: PodTemplate) -> bool:
        """Return True if the affinity *term* of the template *source* selects pods of *other*."""
        return term_selects(self.state, term, source, other)

    def is_one_per_domain(self, group: InterchangeablePods, key: str = HOSTNAME) -> bool:
        """Return True if no two pods of *group* can share a domain of the topology *key* (by default a node)."""
        template = group.template
        terms = (term for term in template.pod_anti_affinity.required if term.topology_key == key)
        shares_port = bool(template.host_ports) and key == HOSTNAME
        return shares_port or any(self.selects(term, template, template) for term in terms)


def build_packing_problem(state: ClusterState, profile: SchedulerProfile) -> PackingProblem:
    """Build the packing problem for the Pending pods of *state*. The scheduler's filters decide the allowed nodes."""
    pods = state.pending_pods()
    filters = [name for name in enabled_filters(profile) if name != PodTopologySpread.name]
    unscored = profile.without_scoring()
    without_spread = Framework(state, replace(unscored, filters=tuple(filters)))
    filters = [name for name in filters if name != InterPodAffinity.name]
    without_affinity = Framework(state, replace(unscored, filters=tuple(filters)))
    limits = {csi.name: csi.limits for csi in state.cluster.csi_nodes}
    drivers = sorted({driver for node_limits in limits.values() for driver in node_limits})
    templates = [state.template_of(pod) for pod in pods]
    pvc_users = Counter((template.namespace, name) for template in templates for name in template.claims)
    devices = DeviceCounts(state, templates)
    groups, cache = dict[Hashable, InterchangeablePods](), dict[tuple[int, int], InterchangeablePods]()
    for pod in pods:
        template, owner = state.template_of(pod), int(state.pod_owner[pod])
        if (cache_key := (int(state.pod_template[pod]), owner)) not in cache:
            # The partners of a pod with affinity are not placed yet.
            framework = without_affinity if template.pod_affinity.required else without_spread
            requests = np.zeros(len(state.resources) + len(drivers), np.int64)
            counted = [*(framework.prepared(pod, NodeResourcesFit.name) or ())]
            requests[counted] = state.template_requests[cache_key[0], counted]
            # a shared PVC is attached only once
            if all(pvc_users[template.namespace, name] == 1 for name in template.claims):
                attached = Counter(driver for driver, _ in framework.prepared(pod, NodeVolumeLimits.name) or ())
                requests[len(state.resources) :] = [attached[driver] for driver in drivers]
            requests = np.concatenate([requests, devices.count_requested(template)])
            allowed = framework.feasible(pod).copy()
            identity = owner if owner != NO_OWNER else (template.namespace, frozenset(template.labels.items()))
            rules = template.pod_affinity, template.pod_anti_affinity, template.topology_spread_constraints
            key = identity, rules, template.host_ports, requests.tobytes(), allowed.tobytes()
            cache[cache_key] = groups.setdefault(key, InterchangeablePods([], template, requests, allowed))
        cache[cache_key].pods.append(pod)
    volumes = [[limits.get(node.name, {}).get(driver, NO_LIMIT) for driver in drivers] for node in state.nodes]
    unrequested = np.maximum(state.allocatable - state.requested, 0)
    free = np.hstack([unrequested, np.array(volumes, np.int64), devices.count_free()])
    return PackingProblem(state, profile, [*groups.values()], free * state.node_exists[:, None])
