"""Node-pressure eviction for memory: the MemoryPressure condition and evictions (pkg/kubelet/eviction).

The eviction manager checks every ten seconds and evicts at most one pod per check. After an eviction it checks again a
second later. The condition is posted with the next node status. Memory that fills faster is left to the OOM killer in
``memory``.

K3s sets eviction thresholds for disks only, so by default its kubelets never evict for memory.
"""

import math
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.common.deletion import remove_pod
from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer, LogCursor, next_tick_s
from gxsim.kube.controllers.common.sync_offsets import SyncOffsets
from gxsim.kube.controllers.node.lease import Leases
from gxsim.kube.kubelet.memory import NodeMemory, qos_code
from gxsim.kube.kubelet.pressure import MEMORY_PRESSURE, NodePressure
from gxsim.kube.state import PHASE_FAILED, ClusterState, Event
from gxsim.kube.state.idle_retries import SkippedRetries
from gxsim.kube.state.node_resources import PressureState
from gxsim.model.k8s.control_plane import Kubelet as Parameters
from gxsim.model.k8s.pod import PodTemplate, is_tolerated
from gxsim.util.kernels.memory import BEST_EFFORT
from gxsim.util.kernels.pressure import eviction_order


@dataclass(slots=True)
class MemoryChecks:
    """State record of each node's next eviction check that will find memory pressure."""

    next_s: NDArray[np.float64]
    nodes: LogCursor = field(default_factory=LogCursor)  # Position in the log of nodes whose usage trend changed.


class MemoryPressure:
    """The memory eviction managers of all kubelets. They act only on the nodes that are online in *leases*."""

    def __init__(
        self,
        memory: NodeMemory,
        parameters: Parameters,
        *,
        leases: Leases,
        informer: Informer,
        phases: SyncOffsets,
        pressures: PressureState,
        looks: MemoryChecks,
    ):
        self.memory, self.parameters, self.leases, self.informer = memory, parameters, leases, informer
        self.pressure = NodePressure(MEMORY_PRESSURE, parameters, phases.status_s, pressures)
        self.eviction_s = np.broadcast_to(phases.eviction_s, phases.status_s.shape)
        self._earliest_s = pressures.next_s
        self._next_s, self._nodes = looks.next_s, looks.nodes
        self._scheduled = set(np.flatnonzero(self._next_s < math.inf).tolist())  # The nodes that have a next check.

    # ---- controller interface -----------------------------------------------------------------------------------

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Run the due eviction checks, reject new pods and post MemoryPressure. Return True on any change."""
        self.informer.sync(state)
        self.memory.sync(state)
        for node in self._nodes.read_new(self.memory.revised):
            self._schedule_check(state, node, now)
        changed = False
        if self._scheduled:
            for node in ((self._next_s <= now + TOLERANCE_S) & self.leases.online).nonzero()[0].tolist():
                changed |= self._check_node(state, node, now)
        changed |= self.pressure.reject_new_pods(state, now, _is_rejected)
        return self.pressure.post_conditions(state, now, self.leases.online) or changed

    def due(self, state: ClusterState, now: float) -> float:
        check_s = float(self._next_s[self.leases.online].min(initial=math.inf)) if self._scheduled else math.inf
        return min(check_s, self.pressure.due_s(self.leases.online))

    def busy_s(self, state: ClusterState, now: float, still_s: float) -> float:
        """Return when a kubelet next has work, ignoring checks that freed nothing since the last change at *still_s*.

        Such checks keep failing because memory usage only grows.
        """
        if not self._scheduled:
            return self.due(state, now)
        busy = self.leases.online & ~self.pressure.starved_after(still_s)
        return min(float(self._next_s[busy].min(initial=math.inf)), self.pressure.due_s(self.leases.online))

    def skip(self, state: ClusterState, still_s: float, until_s: float) -> None:
        """Fast-forward to *until_s* over the checks that would free nothing."""
        period_s = self.parameters.eviction_period_s
        for node in np.flatnonzero(self.leases.online & self.pressure.starved_after(still_s)).tolist():
            if (checks := SkippedRetries.before(until_s, float(self._next_s[node]), period_s)).times:
                self.pressure.record_check(node, starved=True, now=checks.last_s)
                for number in range(checks.times):  # The incident report lists each one.
                    state.emit(_threshold_met_event(state, node, checks.first_s + number * period_s))
                self._next_s[node] = self._earliest_s[node] = checks.last_s + period_s

    def _schedule_check(self, state: ClusterState, node: int, now: float) -> None:
        """Schedule the next check on *node*: the next one under pressure, else the first that will find pressure."""
        time_s = float(self._earliest_s[node])
        if not self.pressure.condition[node]:
            falls_s = self.memory.falls_to_s(state, node, self.parameters.memory_available_bytes - 1.0, now)
            time_s = max(time_s, falls_s)
            if time_s < math.inf:
                time_s = float(next_tick_s(self.eviction_s[node], self.parameters.eviction_period_s, time_s))
        self._next_s[node] = time_s
        if time_s < math.inf:
            self._scheduled.add(node)
        else:
            self._scheduled.discard(node)

    def _check_node(self, state: ClusterState, node: int, now: float) -> bool:
        """Check the memory threshold on *node*, and return True if a pod was evicted."""
        parameters = self.parameters
        available = self.memory.available_bytes(state, node, now)
        starved = available < parameters.memory_available_bytes
        self.pressure.record_check(node, starved=starved, now=now)
        evicted = starved and self._evict(state, node, now, available)
        self._earliest_s[node] = now + (parameters.eviction_cleanup_s if evicted else parameters.eviction_period_s)
        self._schedule_check(state, node, now)
        return evicted

    # ---- eviction -----------------------------------------------------------------------------------------------

    def _evict(self, state: ClusterState, node: int, now: float, available_bytes: float) -> bool:
        """Evict the highest-ranked pod on *node* (rankMemoryPressure), and return True if there was one."""
        pods = [pod for pod in self.informer.live_on(state, node) if pod not in self.pressure.rejecting]
        templates = [state.template_of(pod) for pod in pods]
        used = self.memory.pods_bytes(state, node, now)
        order = eviction_order(
            np.array([used.get(pod, 0.0) for pod in pods]),
            np.array([template.requests.get("memory", 0) for template in templates], float),
            np.array([template.priority for template in templates]),
            exempt=state.details.pod_static[pods],
        )
        state.emit(_threshold_met_event(state, node, now))
        if not len(order):
            return False
        first = pods[int(order[0])]
        amounts = f"{_mebibytes(self.parameters.memory_available_bytes)}, available: {_mebibytes(available_bytes)}"
        message = f"The node was low on resource: memory. Threshold quantity: {amounts}."
        state.emit(Event(now, "Pod", state.pod_key(first), "Evicted", message, resource="memory"))
        state.disrupt(first)
        state.finish(first, PHASE_FAILED)
        if state.pod_terminating[first]:
            remove_pod(state, first, now)
        self.memory.sync(state)
        return True


def _threshold_met_event(state: ClusterState, node: int, now: float) -> Event:
    return Event(now, "Node", state.nodes[node].name, "EvictionThresholdMet", "Attempting to reclaim memory")


def _is_rejected(template: PodTemplate) -> bool:
    """Return True if the kubelet rejects such pods under memory pressure: BestEffort without a toleration."""
    tolerated = is_tolerated(MEMORY_PRESSURE.taint, template.tolerations)
    return not tolerated and qos_code(template) == BEST_EFFORT


def _mebibytes(amount_bytes: float) -> str:
    return f"{amount_bytes / 2**20:.0f}Mi"
