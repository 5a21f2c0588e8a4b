"""Screen nodes by requests alone, so that few of them need a scheduling trial before their removal."""

import math
from collections.abc import Sequence
from operator import add, ge, itemgetter, sub
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.node_pools.disruption import pods_to_move
from gxsim.kube.state import CPU, MEMORY, READY, ClusterState
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import NodePool, is_spot

INSTANCE_TYPE = "node.kubernetes.io/instance-type"
PRICE_TOLERANCE = 1e-9  # so that two nodes do not cost more than one of twice the size through rounding
Amounts = list[int]  # by resource column
Shape = tuple[int, int]  # allocatable millicores and bytes


class PriceList:
    """The offerings of *pools*, as replacements for nodes."""

    def __init__(self, pools: Sequence[NodePool]):
        self._offerings = [offering for pool in pools for offering in pool.offerings]
        self.by_type = {instance_type(offering.node): offering for offering in self._offerings}
        self._shapes: dict[tuple[tuple[str, bool], ...], list[Shape]] = {}

    def find_price(self, node: Node) -> float | None:
        """Return the hourly on-demand price of the instance type of *node*, or None if it is unknown."""
        offering = self.by_type.get(instance_type(node))
        return offering.price_per_hour if offering else None

    def find_cheaper_shapes(self, nodes: Sequence[Node]) -> list[Shape]:
        """Return the shapes that may cost less than *nodes*, without those that another exceeds in CPU and memory."""
        key = tuple(sorted((instance_type(node), is_spot(node)) for node in nodes))
        if key not in self._shapes:
            types, are_spot = {name for name, _ in key}, all(map(is_spot, nodes))
            price = sum(self.find_price(node) or math.inf for node in nodes) - PRICE_TOLERANCE
            shapes = set()
            for offering in self._offerings:
                is_cheaper = instance_type(offering.node) not in types and (offering.price_per_hour or 0.0) < price
                if is_cheaper or (is_spot(offering.node) and not are_spot):
                    shapes.add((offering.node.allocatable.get("cpu", 0), offering.node.allocatable.get("memory", 0)))
            self._shapes[key] = _keep_largest(shapes)
        return self._shapes[key]


class RemovalPrecheck:
    """Cheap test that the pods of some nodes may fit elsewhere. Valid until the state changes."""

    def __init__(self, state: ClusterState):
        self.is_usable = find_usable_nodes(state)
        self._usable = sorted(np.flatnonzero(self.is_usable).tolist(), key=lambda row: state.nodes[row].name)
        pods = np.array(pods_to_move(state, self._usable), np.intp)
        self._requests, self._hosts = state.requests_of(pods), state.pod_node[pods]
        self._free, self._moving = np.maximum(state.allocatable - state.requested, 0), np.zeros_like(state.requested)
        np.add.at(self._moving, self._hosts, self._requests)
        self._daemons = state.requested - self._moving
        self._total_free = self._free[self._usable].sum(axis=0)

    def measure_slack(self, nodes: list[int], moving_share: float = 1.0) -> Shape:
        """Return the CPU and memory that stay free elsewhere once *moving_share* of the requests of *nodes* move."""
        slack = self._total_free - (self._free[nodes] + moving_share * self._moving[nodes]).sum(axis=0)
        return int(slack[CPU]), int(slack[MEMORY])

    def may_fit(self, nodes: list[int], shapes: Sequence[Shape] = ()) -> bool:
        """Return True if the other healthy nodes, plus one of *shapes*, hold the requests of the healthy *nodes*."""
        if not self.is_usable[nodes].all():
            return False
        new_node = _NewNode(shapes, self._daemons[nodes].min(axis=0).tolist())
        moving = self._moving[nodes].sum(axis=0)
        if new_node.can_hold(moving.tolist()):
            return True
        excess = np.maximum(moving + self._free[nodes].sum(axis=0) - self._total_free, 0)
        if not new_node.can_hold(excess.tolist()):
            return False
        requests = [request for node in nodes for request in self._requests[self._hosts == node].tolist()]
        return _can_pack(requests, self._free[[row for row in self._usable if row not in nodes]].tolist(), new_node)


class _NewNode(NamedTuple):
    """A replacement in one of ``shapes``. It also runs the DaemonSet pods, which request ``daemons``."""

    shapes: Sequence[Shape]
    daemons: Amounts

    def can_hold(self, requests: Amounts) -> bool:
        """Return True if a shape holds *requests*, or if they need no node."""
        cpu_milli, memory_bytes = self.daemons[CPU] + requests[CPU], self.daemons[MEMORY] + requests[MEMORY]
        return not any(requests) or any(cpu >= cpu_milli and memory >= memory_bytes for cpu, memory in self.shapes)


def _can_pack(requests: list[Amounts], free: list[Amounts], new_node: _NewNode) -> bool:
    """Return True if *new_node* holds the *requests* that first-fit decreasing leaves over in *free*."""
    left = [0] * len(new_node.daemons)
    for request in sorted(requests, key=itemgetter(CPU, MEMORY), reverse=True):
        for host in free:
            if host[CPU] >= request[CPU] and all(map(ge, host, request, strict=False)):
                host[:] = map(sub, host, request, strict=False)
                break
        else:
            left = list(map(add, left, request, strict=False))
            if not new_node.can_hold(left):
                return False
    return True


def _keep_largest(shapes: set[Shape]) -> list[Shape]:
    largest: list[Shape] = []
    for cpu_milli, memory_bytes in sorted(shapes, reverse=True):
        if not largest or memory_bytes > largest[-1][1]:
            largest.append((cpu_milli, memory_bytes))
    return largest


def find_usable_nodes(state: ClusterState) -> NDArray[np.bool_]:
    """Return a mask of the nodes that are healthy and not cordoned."""
    return state.node_exists & (state.node_ready == READY) & (state.node_down == 0) & ~state.unschedulable


def instance_type(node: Node) -> str:
    return node.labels.get(INSTANCE_TYPE, "")
