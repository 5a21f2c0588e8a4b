"""Bill an autoscaled pool by the hour: pack the pods of each hour of a week onto as few of its nodes as possible.

The plan itself stays at the peak. Packing is first-fit decreasing. It keeps zonal pods in their zone and gives a node
to each pod that needs its own, but it is not the scheduler, and nodes leave without delay. ``run --replay`` simulates
all of that, at several seconds for each week.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.commands.capacity.forecast.plan.measured_week import WEEK_HOURS, HourlyShares
from gxsim.kube.state import CPU, MEMORY, ClusterState
from gxsim.loader.node_pools.membership import Pool
from gxsim.loader.nodes.prices import checked_price, monthly_cost
from gxsim.model.k8s.node import HOSTNAME, zone_of
from gxsim.model.k8s.node_pool import NodePool, Scaler
from gxsim.model.k8s.pod import PodTemplate


@dataclass(frozen=True, slots=True, kw_only=True)
class HourlyBill:
    """The nodes that a pool runs in the quietest hour of a week and on average, and what they cost.

    ``cost_per_month`` is None if a price is unknown. Unless the bill ``follows_usage``, the pool has a constant size.
    ``unmeasured`` names the workloads with an HPA that count at their peak, because they lack a week of history.
    """

    floor_nodes: int
    mean_nodes: float
    cost_per_month: float | None
    follows_usage: bool
    unmeasured: tuple[str, ...] = ()


class _PodShape(NamedTuple):
    """Pods with equal ``requests`` that stay in ``zone``, if any. Those of one ``exclusive`` workload share no node."""

    requests: tuple[int, ...]
    zone: str
    exclusive: str


class HourlyBiller:
    """Bills the pools of *state*, which has the pods of a month's peak. In each hour, *shares* of them run.

    *workload_of* returns the workload whose share a pod follows.
    """

    def __init__(self, state: ClusterState, shares: HourlyShares, workload_of: Callable[[ClusterState, int], str]):
        self._state, self._shares, self._workload_of = state, shares, workload_of

    def bill(self, pool: Pool, reserve_nodes: int = 0) -> HourlyBill | None:
        """Return the bill of *pool*, or None if its size varies, but no week of that was measured.

        Its last *reserve_nodes* were bought to keep a reserve, and so always run.
        """
        is_running = np.ones((1, len(pool.nodes)), bool)
        by_workload = self._group_pods(pool) if self._shares and _can_shrink(pool) else {}
        scaled = sorted(by_workload.keys() & self._shares.keys())
        unmeasured = tuple(key for key in scaled if self._shares[key] is None)
        if scaled and len(unmeasured) == len(scaled):
            return None
        if scaled:
            is_running = self._find_running_nodes(pool, by_workload)
            is_running[:, max(len(pool.nodes) - reserve_nodes, 0) :] = True
        prices = [checked_price(self._state.nodes[row]) for row in pool.nodes]
        cost = None
        if monthly_cost(prices) is not None:
            cost = round(float(is_running.mean(axis=0) @ [monthly_cost([price]) for price in prices]), 2)
        counts = is_running.sum(axis=1)
        return HourlyBill(
            floor_nodes=int(counts.min()),
            mean_nodes=round(float(counts.mean()), 2),
            cost_per_month=cost,
            follows_usage=bool(scaled),
            unmeasured=unmeasured,
        )

    def _group_pods(self, pool: Pool) -> dict[str, list[int]]:
        """Return the pods of *pool* that do not come and go with their node, by workload and oldest first."""
        state, by_workload = self._state, defaultdict[str, list[int]](list)
        for pod in np.flatnonzero(state.pod_active & np.isin(state.pod_node, pool.nodes)).tolist():
            if not belongs_to_node(state, pod):
                by_workload[self._workload_of(state, pod)].append(pod)
        return by_workload

    def _find_running_nodes(self, pool: Pool, by_workload: dict[str, list[int]]) -> NDArray[np.bool_]:
        """Return which nodes of *pool* run in each hour, with shape (hours, nodes)."""
        state, rows = self._state, np.array(pool.nodes)
        free, always_requested = state.allocatable - state.requested, state.requested.copy()
        is_occupied = np.zeros(len(state.nodes), bool)  # by a pod that runs in every hour
        counts = defaultdict[_PodShape, NDArray[np.int64]](lambda: np.zeros(WEEK_HOURS, np.int64))
        for key, pods in by_workload.items():
            share = self._shares.get(key)
            replicas = np.full(WEEK_HOURS, len(pods)) if share is None else np.rint(share * len(pods))
            min_replicas = replicas.min()
            for rank, pod in enumerate(pods):
                node, requests = state.pod_node[pod], state.requests_of(pod)
                counts[self._find_shape(pod, key)] += replicas > rank
                free[node] += requests
                if rank < min_replicas:
                    is_occupied[node] = True
                else:
                    always_requested[node] -= requests
        utilisation = (always_requested / np.maximum(state.allocatable, 1))[:, [CPU, MEMORY]].max(axis=1)
        is_kept = _find_kept_nodes(state, pool, utilisation[rows], is_occupied[rows])
        order = np.argsort(~is_kept, kind="stable")
        zones = np.array([zone_of(state.nodes[row]) for row in rows[order].tolist()])
        is_running = np.zeros((WEEK_HOURS, len(rows)), bool)
        is_running[:, order] = _pack_first_fit(counts, free[rows[order]], zones)
        return is_running | is_kept

    def _find_shape(self, pod: int, workload: str) -> _PodShape:
        state, template = self._state, self._state.template_of(pod)
        return _PodShape(
            requests=tuple(state.requests_of(pod).tolist()),
            zone=zone_of(state.nodes[state.pod_node[pod]]) if _is_zonal(template) else "",
            exclusive=workload if _needs_own_node(template) else "",
        )


def _is_zonal(template: PodTemplate) -> bool:
    """Return True if a volume, or a rule that spreads pods over more than nodes, may keep a pod in its zone."""
    spreads = [rule for rule in template.topology_spread_constraints if rule.when_unsatisfiable == "DoNotSchedule"]
    keys = {rule.topology_key for rule in spreads} | {term.topology_key for term in template.pod_anti_affinity.required}
    return bool(template.persistent_claims or keys - {HOSTNAME})


def _needs_own_node(template: PodTemplate) -> bool:
    return bool(template.pod_anti_affinity.required or template.host_ports)


def _can_shrink(pool: Pool) -> bool:
    return any(_find_removal_threshold(group) > 0 for group in pool.groups)


def _find_removal_threshold(group: NodePool) -> float:
    """Return the requested share of a node up to which its autoscaler may remove it, or 0 if it removes none."""
    if group.autoscaler is None:
        return 0.0
    if group.scaler is Scaler.KARPENTER:
        return 0.0 if group.disruption and math.isinf(group.disruption.consolidate_after_s) else math.inf
    flags = group.autoscaler.flags
    return flags.scale_down_utilization_threshold if flags.scale_down_enabled else 0.0


def _find_kept_nodes(
    state: ClusterState, pool: Pool, utilisation: NDArray[np.float64], is_occupied: NDArray[np.bool_]
) -> NDArray[np.bool_]:
    """Return a mask of the nodes of *pool* that never leave. The arrays describe each in the quietest hour.

    They are too full to be removed even then, or make up the minimum size of their group.
    """
    is_kept = np.ones(len(pool.nodes), bool)
    for group in pool.groups:
        members = [index for index, row in enumerate(pool.nodes) if group.has(state.nodes[row])]
        threshold = _find_removal_threshold(group)
        must_be_empty = group.disruption is not None and group.disruption.consolidation_policy == "WhenEmpty"
        for rank, index in enumerate(sorted(members, key=lambda index: -utilisation[index])):
            is_too_full = is_occupied[index] if must_be_empty else utilisation[index] > threshold
            is_kept[index] = rank < group.min_nodes or not threshold or is_too_full
    return is_kept


def _pack_first_fit(
    counts: dict[_PodShape, NDArray[np.int64]], capacity: NDArray[np.int64], zones: NDArray[np.str_]
) -> NDArray[np.bool_]:
    """Pack the *counts* of each hour onto nodes with this *capacity*, and return those in use as (hours, nodes).

    An hour whose pods do not all fit in this way uses every node.
    """
    largest = np.maximum(capacity.max(axis=0), 1)
    shapes: Sequence[_PodShape] = sorted(
        counts, key=lambda shape: (not (shape.zone or shape.exclusive), -(shape.requests / largest).max(), shape)
    )
    # Many hours have the same pods, and are packed only once.
    distinct, hours = np.unique(np.column_stack([counts[shape] for shape in shapes]), axis=0, return_inverse=True)
    free = np.tile(np.maximum(capacity, 0), (len(distinct), 1, 1))
    is_used = np.zeros(free.shape[:2], bool)
    for shape, wanted in zip(shapes, distinct.T, strict=True):
        requests = np.array(shape.requests)
        needed = np.flatnonzero(requests)
        slots = (free[:, :, needed] // requests[needed]).min(axis=2)
        if shape.exclusive:
            slots = np.minimum(slots, 1)
        if shape.zone:
            slots[:, zones != shape.zone] = 0
        placed = np.diff(np.minimum(slots.cumsum(axis=1), wanted[:, None]), axis=1, prepend=0)
        free[:, :, needed] -= placed[:, :, None] * requests[needed]
        is_used |= (placed > 0) | (placed.sum(axis=1) < wanted)[:, None]
    return is_used[hours.ravel()]
