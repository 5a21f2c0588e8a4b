"""NodePorts: each host port can be used only once per node, protocol and address."""

import numpy as np

from gxsim.kube.scheduler.binding_log import BindingLog, Increment, PodTally
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.plugin import NODE_CHANGED, POD_REMOVED, Demand, FilterContext, Handle, PodFilter
from gxsim.kube.scheduler.status import UNSCHEDULABLE, FilterVerdict, Rows, reject_where
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.pod import HostPort, PodTemplate

_ANY = "0.0.0.0"


class NodePorts(PodFilter):
    name = "NodePorts"
    retry_on = frozenset({POD_REMOVED, NODE_CHANGED})

    def __init__(self, handle: Handle):
        self._nodes = handle.nodes
        self._bindings = handle.bindings

    def prepare(self, demand: Demand) -> PortConflicts | None:
        if not demand.template.host_ports:
            return None
        return PortConflicts(self._nodes, self._bindings, demand.template)

    def filter(self, demand: Demand, rows: Rows, situation: FilterContext) -> FilterVerdict | None:
        collisions: PortConflicts = demand.prepared[self.name]
        reason = Constraint.HOST_PORT
        return reject_where(collisions.counts[rows] > 0, self.name, UNSCHEDULABLE, reason)

    def pods_per_node(self, demand: Demand) -> float:
        return 1


class PortConflicts(PodTally):
    """Counts the pods on each node whose host ports conflict with those of the template."""

    def __init__(self, nodes: NodeTable, bindings: BindingLog, template: PodTemplate):
        self._template = template
        self._all = np.zeros(nodes.count + 1, np.int64)
        self.counts = self._all[:-1]  # (nodes,)
        self._codes = nodes.rows
        super().__init__(bindings, [bindings.signatures.with_ports])

    def increments(self, signature: int) -> tuple[Increment, ...]:
        other = self._templates[signature]
        if any(ports_conflict(port, taken) for port in self._template.host_ports for taken in other.host_ports):
            return (Increment(self._all, self._codes, 1),)
        return ()


def ports_conflict(left: HostPort, right: HostPort) -> bool:
    """Return True if two host ports cannot be used on one node. The address 0.0.0.0 conflicts with all others."""
    same_port = (left.protocol, left.port) == (right.protocol, right.port)
    return same_port and (left.ip == right.ip or _ANY in (left.ip, right.ip))
