"""Node pressure conditions: when the kubelet sets them, reports them and rejects pods because of them."""

import math
from collections.abc import Callable

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.controllers.common.informer import TOLERANCE_S, next_tick_s
from gxsim.kube.state import PENDING, PHASE_FAILED, PHASE_PENDING, ClusterState, Event
from gxsim.kube.state.columns import arrays_differ
from gxsim.kube.state.node_resources import PressureState
from gxsim.model.k8s.control_plane import Kubelet as Parameters
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.kernels.pressure import CRITICAL_PRIORITY, has_pressure_condition


class PressureKind(Struct, frozen=True, kw_only=True):
    """A kind of node pressure: its condition, its taint, and the Event reasons for its (end, start)."""

    condition: str
    taint: Taint
    reasons: tuple[str, str]


DISK_PRESSURE = PressureKind(
    condition="DiskPressure",
    taint=Taint("node.kubernetes.io/disk-pressure", "", "NoSchedule"),
    reasons=("NodeHasNoDiskPressure", "NodeHasDiskPressure"),
)
MEMORY_PRESSURE = PressureKind(
    condition="MemoryPressure",
    taint=Taint("node.kubernetes.io/memory-pressure", "", "NoSchedule"),
    reasons=("NodeHasSufficientMemory", "NodeHasInsufficientMemory"),
)


class NodePressure:
    """One kind of pressure on all nodes.

    The kubelet sets the condition at the first check that finds a threshold met, and clears it one transition period
    after the last such check. It rejects new pods in between. The condition is ``reported`` with the next node status,
    and the taint follows immediately.
    """

    def __init__(
        self, pressure: PressureKind, parameters: Parameters, status_s: NDArray[np.float64], pressures: PressureState
    ):
        """Resume from the state record *pressures*. *status_s* is the offset of each node's status sync."""
        self.pressure, self.parameters, self.status_s = pressure, parameters, status_s
        self.starved, self.condition = pressures.starved, pressures.condition
        self.reported, self.rejecting = pressures.reported, pressures.rejecting
        self._starved_s, self._changed_s, self._pods = pressures.starved_s, pressures.changed_s, pressures.pods

    def record_check(self, node: int, *, starved: bool, now: float) -> None:
        """Record the result of an eviction check on *node*. *starved* means that a threshold was met."""
        self.starved[node] = starved
        if starved:
            self._starved_s[node] = now
        has_pressure = has_pressure_condition(
            starved, float(self._starved_s[node]), now, self.parameters.pressure_transition_s
        )
        if has_pressure != self.condition[node]:
            self.condition[node], self._changed_s[node] = has_pressure, now

    def starved_after(self, time_s: float | NDArray[np.float64]) -> NDArray[np.bool_]:
        """Return a mask of the nodes whose last check was after *time_s* and found a threshold met."""
        return self.starved & (self._starved_s > time_s)

    def post_conditions(self, state: ClusterState, now: float, online: NDArray[np.bool_]) -> bool:
        """Post the due conditions of the *online* nodes and update their taints. Return True if any changed."""
        changed = False
        for node in self._unreported(online):
            if self._post_s(node) <= now + TOLERANCE_S:
                self.reported[node] = self.condition[node]
                self._taint(state, node, now)
                changed = True
        return changed

    def reject_new_pods(self, state: ClusterState, now: float, should_reject: Callable[[PodTemplate], bool]) -> bool:
        """Fail new, non-critical pods on nodes under pressure if *should_reject* is True for their template.

        Return True if any rejection was due.
        """
        for pod in self._pods.read_new(state.touched):
            node = int(state.pod_node[pod])
            if node == PENDING or pod in self.rejecting or not self.condition[node]:
                continue
            template = state.template_of(pod)
            is_new = state.pod_exists[pod] and state.pod_phase[pod] == PHASE_PENDING
            if is_new and template.priority < CRITICAL_PRIORITY and should_reject(template):
                self.rejecting[pod] = now + self.parameters.admission_s
        rejected = [pod for pod, time_s in self.rejecting.items() if time_s <= now + TOLERANCE_S]
        for pod in rejected:
            del self.rejecting[pod]
            if state.pod_exists[pod] and state.pod_phase[pod] == PHASE_PENDING:
                message = f"Pod was rejected: The node had condition: [{self.pressure.condition}]."
                state.emit(Event(now, "Pod", state.pod_key(pod), "Evicted", message))
                state.finish(pod, PHASE_FAILED)
        return bool(rejected)

    def due_s(self, online: NDArray[np.bool_]) -> float:
        """Return when the next condition is posted or the next pod is rejected, or inf."""
        return min([math.inf, *map(self._post_s, self._unreported(online)), *self.rejecting.values()])

    def _unreported(self, online: NDArray[np.bool_]) -> list[int]:
        """Return the *online* nodes whose pressure condition differs from the one last posted."""
        if not arrays_differ(self.condition, self.reported):
            return []
        return np.flatnonzero((self.condition != self.reported) & online).tolist()

    def _post_s(self, node: int) -> float:
        """Return the time of the node status sync that posts the last change of the node's pressure condition."""
        return float(next_tick_s(self.status_s[node], self.parameters.status_period_s, self._changed_s[node]))

    def _taint(self, state: ClusterState, node: int, now: float) -> None:
        """Add or remove the pressure taint of *node* to match its posted condition, and emit the Event."""
        taint, reported = self.pressure.taint, bool(self.reported[node])
        if reported:
            state.taint(node, taint, now)
        else:
            state.untaint(node, taint.key, taint.effect)
        name, reason = state.nodes[node].name, self.pressure.reasons[reported]
        state.emit(Event(now, "Node", name, reason, f"Node {name} status is now: {reason}"))
