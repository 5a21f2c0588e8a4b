"""The pod garbage collector (pkg/controller/podgc).

It deletes pods on deleted or out-of-service nodes, and old finished pods.
"""

import math

import numpy as np

from gxsim.kube.controllers.common.deletion import remove_pod
from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer, next_tick_s
from gxsim.kube.state import PHASE_FAILED, PHASE_RUNNING, READY, ClusterState, Event
from gxsim.kube.state.control_plane import PodGCState
from gxsim.kube.state.records import LogCursor, NodeLogCursor
from gxsim.model.k8s.control_plane import ControlPlane

OUT_OF_SERVICE_KEY = "node.kubernetes.io/out-of-service"


class PodGC:
    """Runs a pass every ``pod_gc_period_s``, starting at *first_pass_s*.

    A quarantine of a whole number of periods ends exactly at a pass. That pass sees it only if *quarantine_first* is
    set.
    """

    def __init__(
        self,
        state: ClusterState,
        control_plane: ControlPlane,
        *,
        informer: Informer,
        now: float,
        first_pass_s: float,
        quarantine_first: bool = True,
    ):
        self.control_plane, self.informer = control_plane, informer
        self._seen = state.records.get_or_create(
            PodGCState, lambda: PodGCState(first_pass_s=first_pass_s, next_pass_s=max(now, first_pass_s))
        )
        self._lead_s = TOLERANCE_S if quarantine_first else -TOLERANCE_S
        self._nodes = NodeLogCursor()
        self._out_of_service: list[int] = []  # Nodes with the out-of-service taint.
        self._has_deleted_nodes = False
        self._abandoned: list[int] = []  # Deleted nodes that may still have pods.
        self._pods: LogCursor | None = None  # None until there could be more finished pods than the threshold.
        self._finished: set[int] = set()

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Run a garbage collection pass if one is due and has work. Return True if it deleted any pod."""
        begins = now >= self._seen.next_pass_s - TOLERANCE_S and self._next_pass_s(now) <= now + TOLERANCE_S
        if not begins or not self._has_work(state):
            return False
        self.informer.sync(state)
        self._seen.next_pass_s = self._next_pass_s(now + self.control_plane.pod_gc_period_s / 2)
        changed = self._collect_finished(state)
        # A pod can qualify for several steps, so each must see what the previous one deleted.
        self.informer.sync(state)
        changed |= self._collect_orphans(state, now)
        self.informer.sync(state)
        return self._collect_out_of_service(state, now) or changed

    def due(self, state: ClusterState, now: float) -> float:
        if not self._has_work(state):
            return math.inf
        return max(self._seen.next_pass_s, self._next_pass_s(now + TOLERANCE_S))

    def _has_work(self, state: ClusterState) -> bool:
        """Return True if a pass now or later could find a pod to delete."""
        if revised := self._nodes.read_new(state.revised_nodes, len(state.nodes)):
            tainted = sorted(node for node in {*self._out_of_service, *revised} if state.taints[node])
            self._out_of_service = [node for node in tainted if is_out_of_service(state, node)]
            self._abandoned = np.flatnonzero(~state.node_exists).tolist()
            self._has_deleted_nodes = bool(self._abandoned)
        if self._surplus(state) > 0:
            return True
        if not self._out_of_service and not self._has_deleted_nodes:
            self._seen.missing_s.clear()
            return False
        self.informer.sync(state)
        self._abandoned = [node for node in self._abandoned if self.informer.on_node.get(node)]
        has_orphans = any(self._orphans(state, node) for node in self._abandoned)
        return has_orphans or any(self._stuck(state, node) for node in self._out_of_service)

    def _orphans(self, state: ClusterState, node: int) -> list[int]:
        """Return the pods on a deleted node, excluding static pods, whose mirror pods the kubelet recreates."""
        return [pod for pod in self.informer.pods_on(node) if not state.details.pod_static[pod]]

    def _stuck(self, state: ClusterState, node: int) -> list[int]:
        """Return the terminating pods on an out-of-service node, or an empty list if the node is Ready."""
        if state.node_ready[node] == READY:
            return []
        return [pod for pod in self.informer.pods_on(node) if state.pod_terminating[pod]]

    def _surplus(self, state: ClusterState) -> int:
        """Return the number of finished pods minus the GC threshold, or 0 if the threshold cannot be reached."""
        threshold = self.control_plane.terminated_pod_gc_threshold
        if not 0 < threshold < len(state.pod_names):
            return 0
        if self._pods is None:
            self._pods = LogCursor(len(state.touched))
            self._finished = set(np.flatnonzero(state.pod_exists & (state.pod_phase > PHASE_RUNNING)).tolist())
        for pod in self._pods.read_new(state.touched):
            if not state.pod_exists[pod]:
                self._finished.discard(pod)
            elif state.pod_phase[pod] > PHASE_RUNNING:
                self._finished.add(pod)
        return len(self._finished) - threshold

    def _collect_finished(self, state: ClusterState) -> bool:
        """Delete the oldest finished pods beyond the threshold."""
        surplus = self._surplus(state)
        if surplus > 0:
            for pod in sorted(self._finished)[:surplus]:
                state.delete(pod)
        return surplus > 0

    def _next_pass_s(self, time_s: float) -> float:
        """Return the time of the first pass at or after *time_s*."""
        return float(next_tick_s(self._seen.first_pass_s, self.control_plane.pod_gc_period_s, time_s))

    def _collect_orphans(self, state: ClusterState, now: float) -> bool:
        """Force-delete the pods of deleted nodes once their quarantine has passed."""
        changed = False
        for node in range(len(state.nodes)):
            if state.node_exists[node]:
                self._seen.missing_s.pop(node, None)
                continue
            noticed_s = self._seen.missing_s.setdefault(node, now)
            if now + self._lead_s < noticed_s + self.control_plane.pod_gc_quarantine_s:
                continue
            for pod in self._orphans(state, node):
                state.disrupt(pod)
                self._force_delete(state, pod, now, "PodGC: node no longer exists")
                changed = True
        return changed

    def _collect_out_of_service(self, state: ClusterState, now: float) -> bool:
        """Force-delete the terminating pods on out-of-service nodes that are not Ready. Return True if any existed."""
        stuck = [pod for node in self._out_of_service for pod in self._stuck(state, node)]
        for pod in stuck:
            self._force_delete(state, pod, now, "PodGC: node is out of service")
        return bool(stuck)

    def _force_delete(self, state: ClusterState, pod: int, now: float, message: str) -> None:
        """Delete *pod* without a grace period, marking it Failed if unfinished, and emit an Event with *message*."""
        state.emit(Event(now, "Pod", state.pod_key(pod), "DeletionByPodGC", message))
        if not state.pod_terminating[pod]:
            state.terminate(pod, now, 0.0)
        if state.pod_phase[pod] <= PHASE_RUNNING:
            state.finish(pod, PHASE_FAILED)
        remove_pod(state, pod, now)


def is_out_of_service(state: ClusterState, node: int) -> bool:
    """Return True if the node has the ``node.kubernetes.io/out-of-service`` taint."""
    return any(taint.key == OUT_OF_SERVICE_KEY for taint in state.taints[node])
