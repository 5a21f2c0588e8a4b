"""The cloud node lifecycle controller, which deletes the Node objects of terminated instances.

Source: MonitorNodes in k8s.io/cloud-provider controllers/nodelifecycle/node_lifecycle_controller.go.
"""

import math

from gxsim.kube.controllers.common.informer import TOLERANCE_S, next_tick_s
from gxsim.kube.state import READY, ClusterState, Event
from gxsim.kube.state.control_plane import TerminatedInstances
from gxsim.model.k8s.control_plane import ControlPlane


class CloudNodes:
    """Checks the instances of nodes that are not Ready every ``node_monitor_period_s`` from *first_pass_s* on."""

    def __init__(self, state: ClusterState, control_plane: ControlPlane, *, first_pass_s: float):
        self.control_plane, self.first_pass_s = control_plane, first_pass_s
        self._gone = state.records.get_or_create(TerminatedInstances).nodes
        self._check_s: dict[int, float] = {}  # Node of a terminated instance -> time of the pass that checks it

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Delete the Nodes that are not Ready and whose instance is gone. Return True if there were any."""
        if not (self._gone or self._check_s):
            return False
        terminated = [
            node for node in sorted(self._gone) if state.node_exists[node] and state.node_ready[node] != READY
        ]
        self._check_s = {node: self._check_s.get(node, self._next_pass_s(now)) for node in terminated}
        due = [node for node, time_s in self._check_s.items() if time_s <= now + TOLERANCE_S]
        for node in due:
            name = state.nodes[node].name
            message = f"Deleting node {name} because it does not exist in the cloud provider"
            state.emit(Event(now, "Node", name, "DeletingNode", message))
            state.remove_node(node)
            del self._check_s[node]
        return bool(due)

    def due(self, state: ClusterState, now: float) -> float:
        return min(self._check_s.values(), default=math.inf)

    def _next_pass_s(self, now: float) -> float:
        return float(next_tick_s(self.first_pass_s, self.control_plane.node_monitor_period_s, now))
