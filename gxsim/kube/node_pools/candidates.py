"""Screen the nodes of a pool by requests alone, so that few of them need a scheduling trial before their removal."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from operator import add, ge, itemgetter, sub
from typing import NamedTuple

import numpy as np

from gxsim.kube.node_pools.capacity import pool_members
from gxsim.kube.node_pools.consolidation import instance_type
from gxsim.kube.node_pools.disruption import pods_to_move
from gxsim.kube.state import CPU, MEMORY, READY, ClusterState
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import NodePool, is_spot

Amounts = list[int]  # by resource column
Shape = tuple[int, int]  # allocatable millicores and bytes


def find_candidates(state: ClusterState, pool: NodePool, replacing: "CheaperShapes") -> Iterator[int]:
    """Yield the healthy nodes of *pool* whose pods fit on other nodes by their requests alone.

    One node of the shapes *replacing* may take the rest.
    """
    is_usable = state.node_exists & (state.node_ready == READY) & (state.node_down == 0) & ~state.unschedulable
    members, usable = [row for row in pool_members(state, pool) if is_usable[row]], np.flatnonzero(is_usable)
    pods = np.array(pods_to_move(state, members), np.intp)
    requests, hosts = state.template_requests[state.pod_template[pods]], state.pod_node[pods]
    free, moving = np.maximum(state.allocatable - state.requested, 0), np.zeros_like(state.requested)
    np.add.at(moving, hosts, requests)
    daemons = (state.requested - moving)[members].tolist()
    excess = np.maximum(moving + free - free[usable].sum(axis=0), 0)[members].tolist()
    for row, total, least, staying in zip(members, moving[members].tolist(), excess, daemons, strict=True):
        new_node = _NewNode(replacing.for_node(state.nodes[row]), staying)
        if new_node.can_hold(total) or (
            new_node.can_hold(least)
            and _can_pack(requests[hosts == row].tolist(), free[usable[usable != row]].tolist(), new_node)
        ):
            yield row


@dataclass(slots=True)
class CheaperShapes:
    """The shapes of the offerings of *pools* that could replace a node."""

    pools: Sequence[NodePool]
    _by_name: dict[str, list[Shape]] = field(default_factory=dict)
    _by_type: dict[tuple[str, bool], list[Shape]] = field(default_factory=dict)

    def for_node(self, node: Node) -> list[Shape]:
        """Return the shapes that may cost less than *node*, without those that another exceeds in CPU and memory."""
        if node.name not in self._by_name:
            key = instance_type(node), is_spot(node)
            if key not in self._by_type:
                self._by_type[key] = _keep_largest(_list_cheaper_shapes(self.pools, node))
            self._by_name[node.name] = self._by_type[key]
        return self._by_name[node.name]


class _NewNode(NamedTuple):
    """A replacement in one of ``shapes``. It also runs the DaemonSet pods, which request ``daemons``."""

    shapes: list[Shape]
    daemons: Amounts

    def can_hold(self, requests: Amounts) -> bool:
        """Return True if a shape holds *requests*, or if they need no node."""
        cpu_milli, memory_bytes = self.daemons[CPU] + requests[CPU], self.daemons[MEMORY] + requests[MEMORY]
        return not any(requests) or any(cpu >= cpu_milli and memory >= memory_bytes for cpu, memory in self.shapes)


def _can_pack(requests: list[Amounts], free: list[Amounts], new_node: _NewNode) -> bool:
    """Return True if *new_node* holds the *requests* that first-fit decreasing leaves over in *free*."""
    left = [0] * len(new_node.daemons)
    for request in sorted(requests, key=itemgetter(CPU), reverse=True):
        for host in free:
            if host[CPU] >= request[CPU] and all(map(ge, host, request)):
                host[:] = map(sub, host, request)
                break
        else:
            left = list(map(add, left, request))
            if not new_node.can_hold(left):
                return False
    return True


def _keep_largest(shapes: set[Shape]) -> list[Shape]:
    largest: list[Shape] = []
    for cpu_milli, memory_bytes in sorted(shapes, reverse=True):
        if not largest or memory_bytes > largest[-1][1]:
            largest.append((cpu_milli, memory_bytes))
    return largest


def _list_cheaper_shapes(pools: Sequence[NodePool], node: Node) -> set[Shape]:
    """Return the allocatable CPU and memory of each offering of *pools* that may cost less than *node*."""
    offerings = [offering for pool in pools for offering in pool.offerings]
    same = (offering for offering in offerings if instance_type(offering.node) == instance_type(node))
    price = next((offering.price_per_hour for offering in same), None) or math.inf
    shapes = set()
    for offering in offerings:
        is_cheaper = instance_type(offering.node) != instance_type(node) and (offering.price_per_hour or 0.0) < price
        if is_cheaper or (is_spot(offering.node) and not is_spot(node)):
            shapes.add((offering.node.allocatable.get("cpu", 0), offering.node.allocatable.get("memory", 0)))
    return shapes
