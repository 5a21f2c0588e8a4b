"""Check a sizing plan against the limits of the cluster's node pools."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Annotated

from msgspec import structs

from gxsim.analysis.fit.buying.offers import Offer
from gxsim.kube.node_pools.capacity import ClusterTotals, PoolUsage
from gxsim.kube.state import ClusterState
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.model.base.notes import UNKNOWN, NoGap, Note
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node_pool import NODE_COUNT, NodePool, find_pool
from gxsim.util.units import listed

# The names in results of the resources that cluster-autoscaler limits in the whole cluster.
CLUSTER_RESOURCES = {"cluster-nodes": NODE_COUNT, "cluster-cpu": "cpu", "cluster-memory": "memory"}


class PoolLimitRow(Row, frozen=True):
    """Limits of node pools that the cheapest plan breaks. Only for clusters with node pools."""

    pool: Annotated[str, "Name of the node pool", "Pool"]
    resource: Annotated[str, f"The limited resource, {NODE_COUNT}, or one of {', '.join(CLUSTER_RESOURCES)}"]
    limit: Annotated[int, "The limit, in millicores, bytes or as a count", "Limit"]
    needed: Annotated[int, "The pool's total with that plan; below the limit if that is a minimum size", "Needed"]
    nodes: Annotated[int, "Nodes that the plan adds to the pool in all zones; negative for a removal", "New nodes"]


POOL_LIMITS = TableSchema.of(PoolLimitRow, "pool_limits", given_by=("gxsim size",))


class PoolLimits:
    """The limits that the pools of *cluster* put on new nodes of *shapes*. Counts have one entry per shape.

    A shape belongs to the pool whose labels it has, or else to an autoscaled pool that offers its instance type.
    """

    def __init__(self, cluster: Cluster, shapes: Sequence[Offer]):
        self._state, self._shapes = ClusterState(cluster), shapes
        self._totals = ClusterTotals(cluster.nodes)
        self._owners = [self._find_owner(shape) for shape in shapes]

    def _find_owner(self, shape: Offer) -> NodePool | None:
        pools, machine_type = self._state.cluster.node_pools, machine_type_of(shape.node.labels)
        if pool := find_pool(pools, shape.node):
            return pool if pool.autoscaler else None
        site = machine_type, shape.zone
        offering = (
            pool
            for pool in pools
            if machine_type and pool.autoscaler and not pool.taints
            if any((machine_type_of(offering.node.labels), offering.zone) == site for offering in pool.offerings)
        )
        return max(offering, key=lambda pool: self._count_allowed(PoolUsage(self._state, pool), shape), default=None)

    def _count_allowed(self, usage: PoolUsage, shape: Offer) -> int:
        """Add nodes of *shape* to *usage* up to the limits, and return their number."""
        totals = self._totals.copy()
        for count in range(shape.max_nodes):
            if not _try_to_add(shape, usage, totals):
                return count
        return shape.max_nodes

    def _measure(self) -> dict[str, PoolUsage]:
        return {pool.name: PoolUsage(self._state, pool) for pool in self._owners if pool}

    def check_addition(self, counts: Sequence[int]) -> Table[PoolLimitRow]:
        """Tabulate the limits that adding *counts* nodes breaks."""
        before, after, totals = self._measure(), self._measure(), self._totals.copy()
        for shape, pool, count in zip(self._shapes, self._owners, counts, strict=True):
            for _ in range(count):
                totals.add(shape.node)
                if pool:
                    after[pool.name].add(shape.node)
        added = Counter[str]()
        for name, usage in after.items():
            added[usage.pool.family] += usage.size - before[name].size
        rows = [
            _build_row(usage, resource, limit, added[usage.pool.family])
            for name, usage in after.items()
            for resource, limit in (usage.pool.limits or {}).items()
            if usage.total[resource] > max(limit, before[name].total[resource])
        ]
        for usage in (usage for name, usage in after.items() if usage.size > before[name].size):
            maxima = usage.pool.cluster_maxima
            for name, resource in CLUSTER_RESOURCES.items():
                if resource in maxima and totals.total[resource] > maxima[resource]:
                    row = _build_row(usage, name, maxima[resource], added[usage.pool.family])
                    rows.append(structs.replace(row, needed=totals.total[resource]))
        return POOL_LIMITS.build(rows)

    def check_removal(self, names: Sequence[str]) -> Table[PoolLimitRow]:
        """Tabulate the minimum sizes that removing the nodes *names* breaks."""
        state, rows = self._state, []
        totals = ClusterTotals(node for node in state.nodes if node.name not in names)
        for pool in state.cluster.node_pools:
            leaving = [row for row in map(state.node_index.__getitem__, names) if pool.has(state.nodes[row])]
            if not leaving:
                continue
            usage = PoolUsage(state, pool, leaving)
            if usage.size < pool.min_nodes:
                rows.append(_build_row(usage, NODE_COUNT, pool.min_nodes, -len(leaving)))
            minima = pool.autoscaler.flags.cluster_minima if pool.autoscaler else {}
            for name, resource in CLUSTER_RESOURCES.items():
                if totals.total[resource] < minima.get(resource, 0):
                    row = _build_row(usage, name, minima[resource], -len(leaving))
                    rows.append(structs.replace(row, needed=totals.total[resource]))
        return POOL_LIMITS.build(rows)

    def cap_each(self) -> list[int]:
        """Return the most nodes of each shape that its pool allows, if it gets no others."""
        return [
            self._count_allowed(PoolUsage(self._state, pool), shape) if pool else shape.max_nodes
            for shape, pool in zip(self._shapes, self._owners, strict=True)
        ]

    def cap_together(self, wanted: Sequence[int]) -> list[int]:
        """Return counts that keep all limits together. The shapes take turns, at first only up to *wanted* nodes."""
        usages, totals = self._measure(), self._totals.copy()
        caps = [
            0 if pool and (pool.limits or pool.cluster_maxima) else shape.max_nodes
            for shape, pool in zip(self._shapes, self._owners, strict=True)
        ]
        for targets in (wanted, [shape.max_nodes for shape in self._shapes]):
            for turn in range(max(targets)):
                for index, (shape, pool) in enumerate(zip(self._shapes, self._owners, strict=True)):
                    is_due = caps[index] == turn < targets[index]
                    if pool and is_due and _try_to_add(shape, usages[pool.name], totals):
                        caps[index] += 1
        return caps

    def notes(self, counts: Sequence[int]) -> Iterator[Note]:
        """Yield a note if *counts* nodes go to pools whose limit is unknown."""
        growing = (pool for pool, count in zip(self._owners, counts, strict=True) if pool and count)
        if names := sorted({pool.family for pool in growing if pool.limits is None}):
            subject = f"node pool {listed(names, 2)}"
            reason = "its limit is not in the input, so the plan may exceed it"
            yield Note(category=UNKNOWN, subject=subject, reason=reason, first=True, no_gap=NoGap.JUDGED)


def _try_to_add(shape: Offer, usage: PoolUsage, totals: ClusterTotals) -> bool:
    """Count a node of *shape* in the *usage* of its pool and in the *totals*. Return False if a limit forbids it."""
    if usage.exceeded_limit(shape.node) or totals.exceeded_maximum(shape.node, usage.pool.cluster_maxima):
        return False
    usage.add(shape.node)
    totals.add(shape.node)
    return True


def _build_row(usage: PoolUsage, resource: str, limit: int, nodes: int) -> PoolLimitRow:
    return PoolLimitRow(pool=usage.pool.name, resource=resource, limit=limit, needed=usage.total[resource], nodes=nodes)
