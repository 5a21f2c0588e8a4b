"""Bill an autoscaled pool by the hour: pack the pods of each hour of a week onto as few of its nodes as possible.

The plan itself stays at the peak. Packing is first-fit decreasing. It keeps zonal pods in their zone and gives a node
to each pod that needs its own, but it is not the scheduler, and nodes leave without delay. ``run --replay`` simulates
all of that, at several seconds for each week.
"""

import math
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.kube.controllers.hpa.steady_state import find_steady_state, underived_metrics
from gxsim.kube.demand.workloads import CpuDemand, WorkloadDemand
from gxsim.kube.state import CPU, MEMORY, ClusterState, pod_workload_key
from gxsim.loader.node_pools.membership import Pool
from gxsim.loader.nodes.prices import checked_price, monthly_cost
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler
from gxsim.model.k8s.metrics import MeasuredUsage
from gxsim.model.k8s.node import HOSTNAME, zone_of
from gxsim.model.k8s.node_pool import NodePool, Scaler
from gxsim.model.k8s.pod import PodTemplate

Values = NDArray[np.float64]

HOUR_S, WEEK_HOURS = 3600.0, 7 * 24
MAX_DISTANCE_S = 1.5 * HOUR_S  # assumed: an hour that is further from every sample was not measured
MIN_MEASURED_SHARE = 0.9  # of the hours of the week

# For each workload with an HPA, the share of its pods that run in each hour, or None if that was not measured.
HourlyShares = Mapping[str, Values | None]


class MeasuredWeek:
    """The week before the last CPU sample in *measured*. ``end_unix_s`` is None without any series."""

    def __init__(self, measured: MeasuredUsage, control_plane: ControlPlane):
        ends_s = (float(series.times_s[-1]) for series in measured.cpu_series.values())
        self.end_unix_s = max(ends_s, default=None)
        self._hours_s = (self.end_unix_s or 0.0) - HOUR_S * np.arange(WEEK_HOURS)[::-1]
        self._control_plane = control_plane
        self._curves: dict[str, _ReplicaCurve] = {}

    def find_shares(self, state: ClusterState, demand: CpuDemand) -> HourlyShares:
        """Return how many of their pods in *state* the HPAs keep in each hour, under the load factors of *demand*."""
        workloads = {workload.full_key: workload for workload in state.cluster.workloads}
        hpas = [hpa for hpa in state.cluster.autoscalers if hpa.target in workloads]
        pods = np.flatnonzero(state.pod_active).tolist() if hpas and self.end_unix_s is not None else ()
        pod_counts = Counter(pod_workload_key(state, pod) for pod in pods)
        shares: dict[str, Values | None] = {}
        for hpa in hpas:
            if hpa.min_replicas < hpa.max_replicas:
                key, replicas = workloads[hpa.target].key, self._count_replicas(hpa, workloads[hpa.target], demand)
                shares[key] = None if replicas is None else np.minimum(replicas / max(pod_counts[key], 1), 1.0)
        return shares

    def _count_replicas(self, hpa: HorizontalPodAutoscaler, workload: Workload, demand: CpuDemand) -> Values | None:
        """Return the replicas of each hour, or None if too few were measured. An unmeasured hour has inf."""
        row = demand.rows.get(workload.key)
        if row is None or demand.entries[row].series is None:
            return None
        entry, series = demand.entries[row], demand.loaded_series(row)
        is_measured = self._find_measured_hours(series.times_s)
        if is_measured.mean() < MIN_MEASURED_SHARE:
            return None
        if underived_metrics(hpa, entry, workload.template):
            # Only the recorded replicas show what such an HPA did. A series of one typical pod has none.
            if series.pods is None or not np.ptp(series.pods):
                return None
            replicas = self._average_hours(series.times_s, series.pods * demand.load_factors[row])
            return np.where(is_measured, np.maximum(replicas, hpa.min_replicas), np.inf)
        curve = self._curves.get(workload.key)
        if curve is None or not curve.describes(hpa, workload):
            curve = self._curves[workload.key] = _ReplicaCurve(hpa, workload, entry, demand, self._control_plane)
        hourly_milli = self._average_hours(series.times_s, series.total_milli).tolist()
        return np.where(is_measured, [curve.count_replicas(milli) for milli in hourly_milli], np.inf)

    def _find_measured_hours(self, times_s: Values) -> NDArray[np.bool_]:
        first = np.searchsorted(times_s, self._hours_s - MAX_DISTANCE_S)
        return np.searchsorted(times_s, self._hours_s + MAX_DISTANCE_S, side="right") > first

    def _average_hours(self, times_s: Values, values: Values) -> Values:
        """Return the mean of the samples of each hour. An hour without any is interpolated."""
        first = np.searchsorted(times_s, self._hours_s - HOUR_S, side="right")
        past = np.searchsorted(times_s, self._hours_s, side="right")
        sums = np.append(0.0, np.cumsum(values))
        means = (sums[past] - sums[first]) / np.maximum(past - first, 1)
        return np.where(past > first, means, np.interp(self._hours_s, times_s, values))


class _ReplicaCurve:
    """The replicas at which *hpa* settles, as a function of the CPU of its *workload*.

    More CPU never needs fewer replicas. So between two known values with equal replicas, the HPA need not be asked.
    """

    def __init__(
        self,
        hpa: HorizontalPodAutoscaler,
        workload: Workload,
        entry: WorkloadDemand,
        demand: CpuDemand,
        control_plane: ControlPlane,
    ):
        self._hpa, self._workload, self._entry = hpa, workload, entry
        self._memory, self._control_plane = demand.memory, control_plane
        self._known_milli: list[float] = []  # in ascending order
        self._known_replicas: list[int] = []

    def describes(self, hpa: HorizontalPodAutoscaler, workload: Workload) -> bool:
        """Return False if the plan has changed the HPA or the workload since."""
        return hpa is self._hpa and workload is self._workload

    def count_replicas(self, milli: float) -> int:
        index, known = bisect_left(self._known_milli, milli), self._known_replicas
        if index < len(known) and (self._known_milli[index] == milli or (index and known[index - 1] == known[index])):
            return known[index]
        demand = CpuDemand(entries=(self._entry._replace(total_milli=milli),), memory=self._memory)
        replicas = find_steady_state(self._hpa, self._workload, demand, self._control_plane).replicas
        self._known_milli.insert(index, milli)
        known.insert(index, replicas)
        return replicas


class HourlyBill(Struct, frozen=True, kw_only=True):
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
