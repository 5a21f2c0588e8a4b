"""Evict pods from nodes whose NoExecute taints they do not tolerate (pkg/controller/tainteviction)."""

import heapq
import math
from collections.abc import Callable, Sequence

import numpy as np

from gxsim.kube.controllers.common.deletion import delete_pod
from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer
from gxsim.kube.state import PENDING, ClusterState, Event
from gxsim.kube.state.control_plane import SeenTaints
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import Toleration

OVERDUE_S = 60.0  # A pod this far past its eviction time at t = 0 is assumed to be kept by something else.
# Assumed minimum lifetime of a pod that lands on a node that evicts it, through nodeName or tolerationSeconds: 0. Its
# controller replaces it forever. A real one does so as fast as --kube-api-qps allows, so a run creates fewer pods.
MIN_POD_LIFETIME_S = 1.0


class TaintEviction:
    """The taint eviction controller. Timers start when it sees a taint, and start over when it restarts.

    The timers are stored in the columns ``pod_tolerates_s`` and ``pod_evicted_s``.
    """

    watches = frozenset({"Node", "Pod"})

    def __init__(
        self,
        state: ClusterState,
        informer: Informer,
        *,
        restarted: bool = False,
        order: Callable[[int], float] | None = None,
        evicting_s: float = 0.0,
        spread_s: float = 0.0,
    ):
        """Resume the timers stored in *state*, or reset them if *restarted*.

        *order* is a sort key for pods that are due at the same time; by default the oldest goes first. A pod is deleted
        *evicting_s* after its timer expires, plus *spread_s* times its sort key.
        """
        self._evicting_s, self._spread_s = evicting_s, spread_s
        self.informer, self._order = informer, order or (lambda pod: 0.0)
        if restarted:
            state.details.pod_tolerates_s[:], state.details.pod_evicted_s[:] = math.nan, math.inf
        self._seen = state.records.get_or_create(
            SeenTaints, lambda: SeenTaints(taints=[()] * len(state.nodes), saw_initial_taints=not restarted)
        )
        self.taints = self._seen.taints
        running = np.flatnonzero(np.isfinite(state.pod_evicted_s))
        due_s = state.details.pod_evicted_s[running].tolist()
        self._heap = [(time_s, self._order(pod), pod) for time_s, pod in zip(due_s, running.tolist(), strict=True)]
        heapq.heapify(self._heap)

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Update the eviction timers for changed nodes and pods, and return True if a due timer evicted a pod."""
        self.informer.sync(state)
        for node in self._seen.nodes.read_new(state.revised_nodes, len(state.nodes)):
            self._on_node_update(state, node, now)
        for pod in self._seen.pods.read_new(state.touched):
            self._on_pod_update(state, pod, now)
        self._seen.saw_initial_taints = False
        return self.fire(state, now)

    def due(self, state: ClusterState, now: float) -> float:
        return self.fires_s(state)

    def fires_s(self, state: ClusterState) -> float:
        """Return when the next eviction timer expires, or inf."""
        while self._heap and state.details.pod_evicted_s[self._heap[0][2]] != self._heap[0][0]:
            heapq.heappop(self._heap)
        return self._heap[0][0] if self._heap else math.inf

    def _on_node_update(self, state: ClusterState, node: int, now: float) -> None:
        """Update the timers of the pods on *node* if its NoExecute taints changed."""
        if not state.node_exists[node]:
            self.taints[node] = ()  # The timers of its pods keep running.
            return
        execute = no_execute_taints(state, node)
        if execute == self.taints[node]:
            return
        self.taints[node] = execute
        for pod in self.informer.pods_on(node):
            if state.details.pod_tolerates_s[pod] == -math.inf:
                self._cancel(state, pod)  # Whatever kept it at t = 0 may not apply to a new taint.
            self._on_pod_update(state, pod, now)

    def _on_pod_update(self, state: ClusterState, pod: int, now: float) -> None:
        """Start, update or cancel the eviction timer of *pod*."""
        node = int(state.pod_node[pod])
        if not state.pod_exists[pod]:
            self._cancel(state, pod)
            return
        if node == PENDING or not state.node_exists[node] or state.details.pod_static[pod]:
            return  # Static pods tolerate all NoExecute taints (applyDefaults in pkg/kubelet/config/common.go).
        if not self.taints[node]:
            if self._cancel(state, pod):
                message = f"Cancelling deletion of Pod {state.pod_key(pod)}"
                state.emit(Event(now, "Pod", state.pod_key(pod), "TaintManagerEviction", message))
            return
        wait_s = toleration_s(state.template_of(pod).tolerations, self.taints[node])
        since_s = self._timer_start_s(state, pod, now)
        self._cancel(state, pod)
        if since_s == -math.inf:
            state.details.pod_tolerates_s[pod] = since_s
        elif not math.isinf(wait_s):
            state.details.pod_tolerates_s[pod] = since_s if wait_s > 0 else now
            deleting_s = self._evicting_s + self._spread_s * self._order(pod)
            evicted_s = float(state.details.pod_tolerates_s[pod]) + wait_s + deleting_s
            if state.pod_created_s[pod] > 0 or not state.pod_running[pod]:
                evicted_s = max(evicted_s, float(state.pod_created_s[pod]) + MIN_POD_LIFETIME_S)
            state.details.pod_evicted_s[pod] = evicted_s
            heapq.heappush(self._heap, (float(state.details.pod_evicted_s[pod]), self._order(pod), pod))

    def _timer_start_s(self, state: ClusterState, pod: int, now: float) -> float:
        """Return when the pod's timer started, which is at the first taint it does not tolerate indefinitely.

        Return -inf for a pod that should have been evicted long before t = 0. It gets no timer.
        """
        if not math.isnan(state.details.pod_tolerates_s[pod]):
            return float(state.details.pod_tolerates_s[pod])
        if not self._seen.saw_initial_taints or state.pod_terminating[pod]:
            return now
        return -math.inf if is_overdue(state, pod, now) else _tolerates_s(state, pod)

    def _cancel(self, state: ClusterState, pod: int) -> bool:
        """Cancel the pod's eviction timer, and return True if one was running."""
        runs = math.isfinite(state.details.pod_tolerates_s[pod])
        state.details.pod_tolerates_s[pod], state.details.pod_evicted_s[pod] = math.nan, math.inf
        return runs

    def fire(self, state: ClusterState, now: float) -> bool:
        """Evict the pods whose timers have ended."""
        changed = False
        while self.due(state, now) <= now + TOLERANCE_S:
            pod = heapq.heappop(self._heap)[2]
            self._cancel(state, pod)
            if not state.pod_exists[pod]:  # A controller without watches did not see the deletion.
                continue
            key = state.pod_key(pod)
            state.emit(Event(now, "Pod", key, "TaintManagerEviction", f"Marking for deletion Pod {key}"))
            state.disrupt(pod)
            delete_pod(state, pod, now)
            changed = True
        return changed


def no_execute_taints(state: ClusterState, node: int) -> tuple[Taint, ...]:
    """Return the NoExecute taints of *node*."""
    return tuple(taint for taint in state.taints[node] if taint.effect == "NoExecute")


def _tolerates_s(state: ClusterState, pod: int) -> float:
    """Return the later of the pod's creation time and the time of its node's first NoExecute taint."""
    node = int(state.pod_node[pod])
    tainted_s = min((state.tainted_s(node, taint) for taint in no_execute_taints(state, node)), default=math.inf)
    return max(float(state.pod_created_s[pod]), tainted_s)


def is_overdue(state: ClusterState, pod: int, now: float = 0.0) -> bool:
    """Return True if the taints on the pod's node should have evicted it long before *now*."""
    taints = no_execute_taints(state, int(state.pod_node[pod]))
    if not taints or state.pod_terminating[pod] or state.details.pod_static[pod]:
        return False
    wait_s = toleration_s(state.template_of(pod).tolerations, taints)
    return _tolerates_s(state, pod) + wait_s < now - OVERDUE_S


def toleration_s(tolerations: Sequence[Toleration], taints: Sequence[Taint]) -> float:
    """Return how long a pod may stay under NoExecute *taints*: 0 if one is not tolerated, inf if there is no limit.

    Each taint uses its first matching toleration, and the shortest time wins (GetMatchingTolerations in
    pkg/apis/core/v1/helper/helpers.go, getMinTolerationTime in pkg/controller/tainteviction/taint_eviction.go).
    """
    shortest = math.inf
    for taint in taints:
        first = next((toleration for toleration in tolerations if toleration.tolerates(taint)), None)
        if first is None:
            return 0.0
        if first.toleration_s is not None:
            shortest = min(shortest, max(0.0, first.toleration_s))
    return shortest
