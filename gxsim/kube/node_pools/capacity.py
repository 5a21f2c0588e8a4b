"""Measure the size of each pool against its limits."""

from collections import Counter
from collections.abc import Collection, Mapping

from gxsim.kube.state import ClusterState
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.model.k8s.node import Node, zone_of
from gxsim.model.k8s.node_pool import NODE_COUNT, NodePool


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

    def remove(self, node: Node) -> None:
        self.total.subtract(node_capacity(node))
        self.by_zone[zone_of(node)] -= 1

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
