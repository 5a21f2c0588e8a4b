"""Free the capacity that new pods could take from pods of lower priority."""

from collections.abc import Sequence

import numpy as np

from gxsim.analysis.fit.placement.increments import Increment, admitted_templates
from gxsim.analysis.fit.placement.resource_measures import REQUESTS, RequestRewriter
from gxsim.analysis.fit.placer import recreate
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import PENDING, ClusterState
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.pod import PodTemplate


def evict_preemptible_pods(state: ClusterState, increment: Increment, profile: SchedulerProfile) -> ClusterState | None:
    """Return a copy of *state* in which the pods that *increment* may preempt are Pending, or None if there are none.

    The victims' replacements still count against quotas. PDBs do not prevent preemption, and the scheduler does not
    preempt across nodes: kubernetes.io/docs/concepts/scheduling-eviction/pod-priority-preemption.
    """
    preemptors = admitted_templates(state, increment, RequestRewriter(REQUESTS)) if profile.preemption else []
    if not preemptors:
        return None
    is_preemptible = np.array([_can_preempt(preemptors, template) for template in state.templates], bool)
    is_victim = state.pod_active & (state.pod_node != PENDING) & ~state.pod_static & is_preemptible[state.pod_template]
    if not is_victim.any():
        return None
    trial = state.copy()
    for pod in np.flatnonzero(is_victim).tolist():
        recreate(trial, pod)
    return trial


def _can_preempt(preemptors: Sequence[PodTemplate], victim: PodTemplate) -> bool:
    """Return True if each of *preemptors* may preempt *victim* and would benefit from doing so."""
    return all(
        preemptor.priority > victim.priority
        and preemptor.preemption_policy != "Never"
        and not any(term.selects(preemptor.labels, victim.labels) for term in preemptor.pod_affinity.required)
        and not (_repels_across_nodes(preemptor, victim) or _repels_across_nodes(victim, preemptor))
        for preemptor in preemptors
    )


def _repels_across_nodes(pod: PodTemplate, other: PodTemplate) -> bool:
    """Return True if *pod* has a required anti-affinity to *other* with a topology key other than the hostname."""
    terms = pod.pod_anti_affinity.required
    return any(term.topology_key != HOSTNAME and term.selects(pod.labels, other.labels) for term in terms)
