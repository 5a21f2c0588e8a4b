"""Detect pods that are rejected and recreated in an endless loop. The cost of such a loop shows only during a run."""

from collections.abc import Sequence

import numpy as np

from gxsim.errors import ScenarioError
from gxsim.kube.controllers.node.taint_eviction import MIN_POD_LIFETIME_S
from gxsim.kube.state import PHASE_FAILED, ClusterState, Event, pod_workload_key
from gxsim.loader.cost_warnings import LONG_S, REJECTED_POD_S, warn_of_cost
from gxsim.loader.files.size_limits import MAX_PODS, format_limit
from gxsim.model.k8s.control_plane import Kubelet
from gxsim.model.spec.fault import Fault

PODS_PER_CHECK = 1_000
LATE_ROUND = 500  # reconcile rounds within one instant, after which a loop is suspected


def check_preemption_loop(state: ClusterState, events: Sequence[Event]) -> None:
    """Raise ScenarioError if *events*, from a late reconcile round, preempt a pod that sets ``nodeName``."""
    for event in (event for event in events if event.reason == "Preempted"):
        pod = next(pod for pod in reversed(range(len(state.pod_names))) if state.pod_key(pod) == event.name)
        if node := state.template_of(pod).node_name:
            problem = f"its pods are preempted in an endless loop because nodeName binds each replacement to {node}"
            raise ScenarioError(pod_workload_key(state, pod), f"{problem}; use a nodeSelector instead")


class RejectionLoopGuard:
    """Counts the new pods that fail without starting or are evicted right after their creation."""

    def __init__(self, state: ClusterState, faults: Sequence[Fault], start_s: float, kubelet: Kubelet):
        self._state = state
        after_s = kubelet.pressure_transition_s + 2 * kubelet.eviction_period_s  # pressure outlasts its cause
        self._ends_s = [fault.at_s + fault.duration_s + after_s for fault in faults if fault.duration_s is not None]
        self._seen, self._seen_s = len(state.pod_names), start_s
        self._count, self._has_warned = 0, False

    def check(self, now: float, until_s: float) -> None:
        """Warn once if most new pods are rejected and simulating that until a fault ends or *until_s* is slow.

        Raise ScenarioError once the number of rejected pods exceeds the limit.
        """
        state, new = self._state, slice(self._seen, None)
        created = len(state.pod_names) - self._seen
        if created < PODS_PER_CHECK or now <= self._seen_s:
            return
        is_rejected = (state.pod_phase[new] == PHASE_FAILED) & np.isnan(state.pod_started_s[new])
        lives_s = state.pod_deleted_s[new] - state.pod_created_s[new]
        is_rejected |= state.pod_disrupted[new] & (lives_s < 2 * MIN_POD_LIFETIME_S)
        rejected = self._seen + np.flatnonzero(is_rejected)
        rate = len(rejected) / (now - self._seen_s)
        self._seen, self._seen_s, self._count = len(state.pod_names), now, self._count + len(rejected)
        if 2 * len(rejected) < created:
            return
        workload = pod_workload_key(state, int(rejected[-1]))
        if self._count > MAX_PODS:
            problem = f"{self._count:,} pods were rejected and recreated, most recently for {workload}"
            raise ScenarioError("horizon", f"{problem}; gxsim simulates {format_limit(MAX_PODS)}")
        expected_pods = rate * (min([until_s, *(end_s for end_s in self._ends_s if end_s > now)]) - now)
        if not self._has_warned and expected_pods * REJECTED_POD_S >= LONG_S:
            self._has_warned = True
            more = f"{round(expected_pods, -3):,.0f}"
            message = f"pods of {workload} keep being rejected and recreated (about {more} more at this rate)"
            if self._count + expected_pods > MAX_PODS:
                message += f", and the run will fail at {MAX_PODS:,} pods"
            warn_of_cost(message, min(expected_pods, MAX_PODS) * REJECTED_POD_S)
