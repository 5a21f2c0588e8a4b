"""Sum the requests of each pool against its capacity, with all nodes up or after a failure.

This is arithmetic, and no pod is scheduled. The pods of failed nodes stay in their pool, so a share can exceed 100%.
"""

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.failures import Failure, fail_nodes, zone_failures
from gxsim.analysis.fit.displaced_pods import belongs_to_node, is_reschedulable
from gxsim.kube.controllers.admission.node_name import selects_node
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.state import READY, ClusterState
from gxsim.loader.node_pools.membership import Pool, find_pools
from gxsim.model.spec.suite import Disruption
from gxsim.util.grouping import group_by


class PoolRequests(NamedTuple):
    """The ``requested`` and ``allocatable`` amount of each resource in a pool, after a ``failure`` if there is one."""

    requested: NDArray[np.int64]
    allocatable: NDArray[np.int64]
    failure: Failure | None = None

    def share(self, resource: int) -> float:
        """Return the requested fraction of *resource*, such as ``CPU``. It is inf if pods have no node left."""
        if self.allocatable[resource]:
            return float(self.requested[resource] / self.allocatable[resource])
        return math.inf if self.requested[resource] else 0.0


class PoolMeter:
    """Measures the ``pools`` of *state*. Valid until the state changes.

    A pod that is Pending for lack of capacity counts in the largest pool that would take it, and in the largest such
    part of it. A node that is not Ready counts as failed, and a cordoned node has no free capacity.
    """

    def __init__(self, state: ClusterState):
        self._state, self.pools = state, find_pools(state)
        self._is_up = (state.node_down == 0) & (state.node_ready == READY)
        is_cordoned = state.unschedulable[:, None]
        self._capacity = np.where(is_cordoned, np.minimum(state.requested, state.allocatable), state.allocatable)
        self._cordoned_free = state.allocatable - self._capacity

    def measure(self, pool: Pool, failure: Failure | None = None) -> PoolRequests:
        """Sum the requests and capacity of *pool*. Pods that cannot leave a failed node do not count."""
        state, rows = self._state, np.array(pool.nodes)
        is_up = self._is_up[rows]
        if failure:
            is_up &= ~np.isin(rows, failure.nodes)
        failed = {*rows[~is_up].tolist(), *(failure.nodes if failure else ())}
        pods = list(self._pending_pods[pool.nodes])
        for node in rows[~is_up].tolist():
            pods += [pod for pod in self._pods_by_node[node] if is_reschedulable(state, pod, failed)]
        without_node = state.requests_of(pods).sum(axis=0)
        sums = sum_nodes(state, rows[is_up])
        capacity = sums.allocatable - self._cordoned_free[rows[is_up]].sum(axis=0)
        return PoolRequests(sums.requested + without_node, capacity, failure)

    def measure_failures(self, pool: Pool, kind: Disruption | None) -> Iterator[PoolRequests]:
        """Yield the sums of *pool* after the failure of each of its nodes or zones, and then with all nodes up."""
        if kind is Disruption.NODE:
            yield from (self.measure(pool, fail_nodes(self._state, [node])) for node in pool.nodes)
        elif kind is Disruption.ZONE:
            zones = zone_failures(self._state, include_only_zone=True)
            yield from (self.measure(pool, zone) for zone in zones if not set(zone.nodes).isdisjoint(pool.nodes))
        yield self.measure(pool)

    @cached_property
    def _pods_by_node(self) -> dict[int, list[int]]:
        return group_by(np.flatnonzero(self._state.pod_active).tolist(), self._state.pod_node.item)

    @cached_property
    def _pending_pods(self) -> dict[tuple[int, ...], list[int]]:
        """The Pending pods by the nodes of the pool, or of the part of it, in which they count."""
        state = self._state
        counted_in, pods = dict[int, set[tuple[int, ...]]](), defaultdict[tuple[int, ...], list[int]](list)
        for pod in state.pending_pods():
            template = int(state.pod_template[pod])
            if template not in counted_in:
                pool = self._find_full_pool(template, self.pools)
                part = self._find_full_pool(template, pool.parts) if pool else None
                counted_in[template] = {full.nodes for full in (pool, part) if full}
            if not belongs_to_node(state, pod):
                for nodes in counted_in[template]:
                    pods[nodes].append(pod)
        return pods

    def _find_full_pool(self, template_row: int, pools: Iterable[Pool]) -> Pool | None:
        """Return the one of *pools* in which a Pending pod waits for capacity, or None if it lacks something else."""
        state, template = self._state, self._state.templates[template_row]
        requests = state.template_requests[template_row]
        is_large_enough = (requests <= state.allocatable).all(axis=1)
        has_capacity = self._is_up & ((requests <= self._capacity - state.requested) | (requests == 0)).all(axis=1)
        accepting = []
        for pool in pools:
            if not (template.scheduling_gates or first_untolerated(pool.taints, template.tolerations)):
                rows = [row for row in pool.nodes if is_large_enough[row] and selects_node(template, state.nodes[row])]
                if has_capacity[rows].any():
                    return None
                if rows:
                    accepting.append(pool)
        return max(accepting, key=lambda pool: (not pool.is_control_plane, len(pool.nodes)), default=None)


def find_worst(situations: Collection[PoolRequests], resource: int) -> PoolRequests:
    """Return the first of the *situations* in which the largest share of *resource* is requested."""
    return max(situations, key=lambda situation: situation.share(resource))


def measure_cluster(state: ClusterState) -> PoolRequests:
    """Sum the requests on all nodes and their capacity, as ``cpu_percent`` without a pool does."""
    return sum_nodes(state, np.flatnonzero(state.node_exists))


def sum_nodes(state: ClusterState, rows: Sequence[int] | NDArray[np.intp]) -> PoolRequests:
    """Sum the requests on the nodes in *rows*, and their allocatable resources."""
    requested, allocatable = state.requested.take(rows, axis=0), state.allocatable.take(rows, axis=0)
    return PoolRequests(requested.sum(axis=0), allocatable.sum(axis=0))
