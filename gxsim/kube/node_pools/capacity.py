"""Measure the size of each pool, and of the whole cluster, against its limits."""

import math
from collections import Counter
from collections.abc import Collection, Iterable, Mapping

from gxsim.kube.state import ClusterState
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.model.k8s.node import Node, zone_of
from gxsim.model.k8s.node_pool import NODE_COUNT, NodePool, PoolLimit


def pool_members(state: ClusterState, pool: NodePool) -> list[int]:
    """Return the rows of the existing nodes of *pool*."""
    return [row for row in state.node_exists.nonzero()[0].tolist() if pool.has(state.nodes[row])]


def node_capacity(node: Node) -> Mapping[str, int]:
    """Return what *node* counts towards a pool's limits: its capacity, not its allocatable resources."""
    return {**(node.capacity or node.allocatable), NODE_COUNT: 1}


class PoolUsage:
    """The total capacity of a pool's nodes, including those that are starting or do not respond.

    Nodes that are being deleted, such as the rows in *leaving*, do not count (karpenter
    pkg/controllers/provisioning/provisioner.go).
    """

    def __init__(self, state: ClusterState, pool: NodePool, leaving: Collection[int] = ()):
        activity = state.records.read(PoolActivity)
        self.pool = pool
        self.total = Counter({NODE_COUNT: pool.unregistered})
        self.by_zone = Counter[str]()
        for row in pool_members(state, pool):
            if row not in activity.replaced and row not in activity.draining and row not in leaving:
                self.add(state.nodes[row])
        for launch in activity.starting:
            if launch.pool == pool.name:
                self.add(launch.node)

    @property
    def size(self) -> int:
        return self.total[NODE_COUNT]

    def add(self, node: Node) -> None:
        self.total.update(node_capacity(node))
        self.by_zone[zone_of(node)] += 1

    @property
    def is_full(self) -> bool:
        """True if every node that the pool offers would exceed a limit."""
        return all(self.exceeded_limit(offering.node) for offering in self.pool.offerings)

    def exceeded_limit(self, node: Node) -> tuple[str, int] | None:
        """Return the resource and amount of a limit that adding *node* would exceed, or None."""
        limits = self.pool.limits
        if not limits:
            return None
        capacity = node_capacity(node)
        exceeded = (name for name, limit in limits.items() if self.total[name] + capacity.get(name, 0) > limit)
        return next(((name, limits[name]) for name in exceeded), None)

    def list_limits(self, node: Node) -> tuple[PoolLimit, ...]:
        """Return each limit of the pool, with what *node* would take of it."""
        capacity, limits = node_capacity(node), self.pool.limits or {}
        return tuple(PoolLimit(name, limits[name], self.total[name], capacity.get(name, 0)) for name in sorted(limits))


class ClusterTotals:
    """The capacity of *nodes* that counts towards cluster-autoscaler's limits on the whole cluster.

    All nodes count, including those that it does not scale. Cores are rounded up, and a virtual kubelet has neither
    cores nor memory. Sources: cluster-autoscaler resourcequotas/usage.go and core/utils/utils.go.
    """

    def __init__(self, nodes: Iterable[Node] = ()):
        self.total = Counter[str]()
        for node in nodes:
            self.add(node)

    @classmethod
    def from_state(cls, state: ClusterState) -> ClusterTotals:
        """Sum the existing nodes of *state*."""
        return cls(state.nodes[row] for row in state.node_exists.nonzero()[0].tolist())

    def copy(self) -> ClusterTotals:
        other = ClusterTotals()
        other.total = self.total.copy()
        return other

    def add(self, node: Node) -> None:
        self.total.update(self._count(node))

    def remove(self, node: Node) -> None:
        self.total.subtract(self._count(node))

    def exceeded_maximum(self, node: Node, maxima: Mapping[str, int]) -> tuple[str, int] | None:
        """Return the resource and amount of one of the *maxima* that adding *node* would exceed, or None."""
        for resource, maximum in maxima.items():
            if self.total[resource] + self._count(node)[resource] > maximum:
                return resource, maximum
        return None

    def violated_minimum(self, node: Node, minima: Mapping[str, int]) -> tuple[str, int] | None:
        """Return the resource and amount of one of the *minima* that removing *node* would violate, or None."""
        for resource, minimum in minima.items():
            if self.total[resource] - self._count(node)[resource] < minimum:
                return resource, minimum
        return None

    @staticmethod
    def _count(node: Node) -> dict[str, int]:
        capacity = {} if node.labels.get("type") == "virtual-kubelet" else node_capacity(node)
        cores = math.ceil(capacity.get("cpu", 0) / 1000)
        return {NODE_COUNT: 1, "cpu": cores * 1000, "memory": capacity.get("memory", 0)}
