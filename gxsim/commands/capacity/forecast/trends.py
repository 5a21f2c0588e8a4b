"""Extend the measured history of storage, memory and load to the day on which each reaches its limit."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Annotated

import numpy as np

from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.capacity.load.load_result import N_MINUS_1, NOW
from gxsim.analysis.fit.checker import reschedule_stranded_pods
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fit.utilisation.extrapolation import CapacityRange
from gxsim.analysis.fit.utilisation.meter import LoadMeter, find_ready_pods
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.analysis.fixes.remediation.volume_growth import describe_operator_resize, propose_larger_volume
from gxsim.commands.capacity.forecast.growth import single_node_failures
from gxsim.commands.capacity.forecast.measured_load import (
    LoadHistory,
    MeasuredRate,
    PlannedPercent,
    UnplannedGrowth,
    look_up_planned_percent,
)
from gxsim.commands.capacity.forecast.plan.steps import Cause, CauseKind, PlanStep, StepKind
from gxsim.commands.capacity.forecast.plan.storage import round_size
from gxsim.commands.capacity.forecast.rates import GrowthRate
from gxsim.commands.capacity.forecast.urgency import SOON_DAYS
from gxsim.kube.datastores.store import DataLimits
from gxsim.kube.demand.containers import find_memory_peaks
from gxsim.kube.demand.workloads import get_demand
from gxsim.kube.kubelet.disks import NETWORK, disk_bytes
from gxsim.kube.kubelet.memory import pod_memory
from gxsim.kube.state import MEMORY, ClusterState
from gxsim.kube.state.ownership import pod_workload_key
from gxsim.kube.state.usage import PodUsage
from gxsim.loader.case import Case
from gxsim.model.base.notes import Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.catalogue.volume_size_fields import SizeField, find_size_field
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS
from gxsim.model.k8s.metrics import WHOLE_POD, ContainerUsage, MetricSeries
from gxsim.model.spec.model import Model
from gxsim.simulation.results.overloads import Resource, Shortage
from gxsim.simulation.storage.forecast import FULL, Forecast
from gxsim.simulation.storage.growth_drivers import MEASURED_DATA, MONTH_DAYS, find_ceiling_bytes
from gxsim.simulation.storage.replica_disks import ReplicaDisks, SmallDisk
from gxsim.simulation.storage.volume_expansion import VolumeExpansion, find_expansion
from gxsim.simulation.storage.volume_locations import find_volume_locations
from gxsim.util.kernels.trend import Trend, fit_trend
from gxsim.util.units import Quantity, listed
lazy from gxsim.analysis.capacity.load.load_headroom import find_load_limits

# Assumed: data accumulates, but memory and load change with each release. A week of them tells about a quarter.
REACH_PER_DAY = 13
MAX_OWN_TRENDS = 5  # workloads that grow faster than the rest, and get a search for their own limit
FULL_WITHIN_DAYS = 14
UNDECIDED_SHARE = 0.5  # of a disk, above which too short a history leaves the answer open
SHARED_DISK_RATIO = 1.5  # a file system this much larger than its local PVC holds other data too
NEAR_SHARE = 0.95  # of a limit; a series that has come this close may reach it without any growth
WARM_UP_S = 3600.0  # assumed: heaps and caches fill for this long after a container starts
RESTART_SHARE = 0.5  # assumed: a container whose memory falls below this share between two samples has restarted


class TrendRow(Row, frozen=True):
    """With usage over time: the fitted growth of storage, memory and load, and when each reaches its limit."""

    kind: Annotated[
        str,
        "volume, etcd (its quota), node (its disk), volume-inodes, node-inodes, memory, node-memory, load or load-n-1",
    ]
    object: Annotated[ObjectRef, "The PVC, node or workload that reaches the limit"]
    container: Annotated[str, "For memory, the container whose limit it is"]
    level: Annotated[float, "Today's peak: in bytes or inodes, or 1 for load"]
    limit: Annotated[float, "In the same unit. A node disk: where eviction starts; unlimited memory: a node"]
    per_day: Annotated[float | None, "Probable growth per day; empty: the history is too short"]
    history_days: Annotated[float | None, "Days of history that the trend is fitted to"]
    earliest_days: Annotated[float | None, "Earliest day of the limit, from the last sample; empty: no date"]
    probable_days: Annotated[float | None, "Probable day of the limit"]
    latest_days: Annotated[float | None, "Latest day of the limit; empty: it may never be reached"]
    maximum: Annotated[float | None, "The highest value in the history, in the unit of the level"]
    is_latest_rise: Annotated[bool, "Whether the growth is that of the latest rise to a new high"]


TRENDS = TableSchema.of(TrendRow, "trends", given_by=("gxsim forecast",))


class LimitKind(StrEnum):
    VOLUME = "volume"
    QUOTA = "etcd"
    NODE_DISK = "node"
    VOLUME_INODES = "volume-inodes"
    NODE_INODES = "node-inodes"
    MEMORY = "memory"
    NODE_MEMORY = "node-memory"
    LOAD = "load"
    LOAD_N_MINUS_1 = "load-n-1"


@dataclass(frozen=True, slots=True, kw_only=True)
class TrendLimit:
    """A measured ``level`` on its way to a ``limit``. ``trend`` is None if the history is too short.

    For load, ``rate`` is its growth, ``cause`` is what then overloads the workload, and ``notes`` are on HPAs whose
    scaling is unknown.
    A load limit with all nodes up has a ``capacity_range`` if it lies far above the measured load.
    The limit of a node's disk is its eviction threshold, which leaves ``reserved_bytes`` free. The
    ``store_limits`` of a volume may end its growth before it is full.
    """

    kind: LimitKind
    object: ObjectRef
    level: float
    limit: float
    trend: Trend | None
    history: MetricSeries | None = field(default=None, repr=False, compare=False)  # of storage and memory
    reserved_bytes: float = 0.0
    container: str = ""
    rate: MeasuredRate | None = None
    cause: Shortage | None = None
    notes: tuple[Note, ...] = ()
    store_limits: DataLimits | None = None
    capacity_range: CapacityRange | None = None
    fills_node: bool = False  # the limit of this container's memory is the size of a node
    expansion: VolumeExpansion | None = None  # of a PVC
    size_field: SizeField | None = None  # of a PVC that an operator sizes
    small_disks: tuple[SmallDisk, ...] = ()  # those under its replicas that cannot take twice its size
    has_unchecked_disks: bool = False  # its replicas are on Longhorn's disks, which the input lacks

    @property
    def ceiling_bytes(self) -> float:
        """The level at which the quota or retention of its store ends the growth, or inf."""
        return find_ceiling_bytes(self.store_limits, self.trend, self.level) if self.store_limits else math.inf

    @property
    def levels_off(self) -> bool:
        return self.ceiling_bytes < self.limit

    @property
    def is_storage(self) -> bool:
        return self.is_inodes or self.kind in (LimitKind.VOLUME, LimitKind.QUOTA, LimitKind.NODE_DISK)

    @property
    def is_inodes(self) -> bool:
        return self.kind in (LimitKind.VOLUME_INODES, LimitKind.NODE_INODES)

    @property
    def maximum(self) -> float:
        """The highest value that was observed. For load, that is the busy time to which the limit refers."""
        return self.level if self.history is None else float(self.history.values.max())

    @property
    def peak_share(self) -> float:
        """The observed maximum as a share of today's limit."""
        return self.maximum / self.limit if self.limit else math.inf

    @property
    def is_too_short(self) -> bool:
        """True if the history is too short to rule out growth."""
        return self.trend is None or not self.trend.is_fitted

    @property
    def reach_days(self) -> float:
        """The period for which the trend is valid. The fluctuation of a disk may hide growth."""
        if self.trend is None or self.levels_off:
            return math.inf
        if self.is_storage and self.trend.is_fitted:
            return math.inf if self.trend.is_growing else self.trend.days_below(self.limit)
        reach_days = REACH_PER_DAY * self.trend.history_days
        if self.cause is None and self.trend.per_day[0] <= 0:  # The range includes no growth at all.
            return min(reach_days, SOON_DAYS)
        return reach_days

    def enters_range_within(self, days: float) -> bool:
        """Return True if the load probably grows into ``capacity_range`` within *days*."""
        if not (self.capacity_range and self.trend and self.trend.is_growing):
            return False
        return self.trend.days_until(self.capacity_range.low)[1] <= min(days, self.reach_days)

    @property
    def hidden_growth_days(self) -> float:
        """The day of the limit at the fastest growth that noise may hide; inf if growth is clear, or excluded."""
        if self.trend is None or self.trend.is_growing or self.is_too_short or self.levels_off:
            return math.inf
        return self.trend.days_below(self.limit)

    @property
    def is_erratic(self) -> bool:
        """True for a disk without a date that fluctuates enough to reach its limit within two weeks."""
        if not self.is_storage or self.is_too_short:
            return False
        return self.level < self.limit and self.reach_days <= FULL_WITHIN_DAYS

    @property
    def days(self) -> tuple[float, float, float]:
        """The earliest, probable and latest day of the limit; inf for no date."""
        if self.is_storage and self.level >= self.limit:
            return 0.0, 0.0, 0.0
        if self.levels_off:
            return math.inf, math.inf, math.inf
        if self.trend and self.trend.is_growing and (days := self.trend.days_until(self.limit))[1] <= self.reach_days:
            return days
        return math.inf, math.inf, math.inf


@dataclass(frozen=True, slots=True, kw_only=True)
class TrendForecast:
    """All measured ``limits``, the earliest first, and the PVCs in use that are not among them.

    Beside a plan, load has limits only where its growth is ``unplanned``. That of the total comes first.
    """

    limits: Sequence[TrendLimit]
    horizon_days: int
    unmeasured_pvcs: Sequence[str] = ()
    unplanned: Sequence[UnplannedGrowth] = ()

    @property
    def reached(self) -> list[TrendLimit]:
        """The limits that are probably reached within the horizon. N-1 comes last if it fails even without growth."""
        reached = (limit for limit in self.limits if limit.days[1] <= self.horizon_days)
        return sorted(reached, key=lambda limit: limit.kind is LimitKind.LOAD_N_MINUS_1 and limit.limit < 1)

    @property
    def fullest(self) -> list[TrendLimit]:
        """The limits without a date within the horizon, by how close the observed maximum has come to them."""
        undated = (limit for limit in self.limits if limit.days[1] > self.horizon_days)
        return sorted(undated, key=lambda limit: -limit.peak_share)

    @property
    def near(self) -> list[TrendLimit]:
        """The entries of ``fullest`` that were at or almost at their limit."""
        return [limit for limit in self.fullest if limit.peak_share >= NEAR_SHARE]

    @property
    def warned(self) -> list[TrendLimit]:
        """The limits that are reached, near or erratic, in that order."""
        undated = [limit for limit in self.erratic if limit not in self.near]
        return [*self.reached, *self.near, *undated]

    @property
    def has_warnings(self) -> bool:
        return bool(self.warned or self.unplanned)

    @property
    def too_short(self) -> list[TrendLimit]:
        return [limit for limit in self.limits if limit.is_too_short and math.isinf(limit.days[1])]

    @property
    def erratic(self) -> list[TrendLimit]:
        return [limit for limit in self.limits if limit.is_erratic]

    @property
    def is_undecided(self) -> bool:
        """True if too short a history hides every trend, or that of a disk which is well filled."""
        is_filled = (limit.is_storage and limit.level > UNDECIDED_SHARE * limit.limit for limit in self.too_short)
        return 0 < len(self.too_short) == len(self.limits) or any(is_filled)

    @property
    def verdict(self) -> Verdict:
        """AT_RISK if a limit may be reached within three months, and WARNING if it is later, or was near."""
        is_soon = any(limit.days[0] <= SOON_DAYS for limit in self.reached)
        return derive_verdict(is_at_risk=is_soon, is_uncertain=self.is_undecided, has_warnings=self.has_warnings)

    @property
    def table(self) -> Table[TrendRow]:
        return TRENDS.build(map(_to_row, self.limits))

    def refine_dates(self, levels: Forecast) -> Forecast:
        """Return *levels*, which count whole days, with the exact dates of the rows that only a trend fills."""
        full = (replace(limit, limit=limit.limit + limit.reserved_bytes) for limit in self.limits)
        dates, days = levels.dates.copy(), {(limit.kind.value, str(limit.object)): limit.days for limit in full}
        for index, row in enumerate(levels.rows):
            if row.holds == (MEASURED_DATA,) and (exact := days.get((row.kind, row.name))):
                dates[FULL, index] = [day if day <= self.horizon_days else math.inf for day in exact]
        return replace(levels, dates=np.minimum(dates, dates[FULL]))


def describe_storage_fix(limit: TrendLimit, size: Quantity | None = None) -> str:
    """Return the fix for the storage *limit*, without a full stop. ``forecast`` and ``check`` both print it.

    The field of an operator gets the new *size*, or else twice today's.
    """
    if limit.kind is LimitKind.QUOTA:
        return f"Compact and defragment {limit.object}, or raise its --quota-backend-bytes"
    alternative = "delete files" if limit.is_inodes else "delete data"
    if limit.expansion is None:
        return f"Enlarge the disk of {limit.object}, or {alternative}"
    if limit.store_limits and min(limit.store_limits.retention_s, limit.store_limits.retention_bytes) < math.inf:
        alternative = "set --storage.tsdb.retention.size to 80% of the PVC"
    nodes = listed([disk.node for disk in limit.small_disks], 3)
    if limit.size_field:
        resize = describe_operator_resize(limit.size_field, str(size or round_size(2 * limit.limit)), limit.expansion)
        return f"{resize}. First enlarge Longhorn's disks on {nodes}" if limit.small_disks else resize
    if limit.small_disks:
        return f"Enlarge Longhorn's disks on {nodes} before you double the PVC {limit.object}, or {alternative}"
    return str(propose_larger_volume(str(limit.object), limit.expansion, alternative))


def plan_trends(trends: TrendForecast, resizes: Sequence[PlanStep]) -> Iterator[PlanStep]:
    """Yield a decision for each limit that is reached, at its earliest date, unless one of the *resizes* lifts it.

    Load that outgrows a plan gets none, because it calls for a plan at its own rate.
    """
    resized = {(step.shape, step.subject) for step in resizes}
    for limit in trends.reached:
        is_unplanned_load = bool(limit.cause and trends.unplanned)
        if not is_unplanned_load and (limit.kind.value, str(limit.object)) not in resized:
            month, cause = int(limit.days[0] / MONTH_DAYS), Cause(kind=CauseKind.TREND, name=limit.kind.value)
            yield PlanStep(kind=StepKind.DECIDE, month=month, subject=str(limit.object), cause=cause)


def _to_row(limit: TrendLimit) -> TrendRow:
    earliest, probable, latest = (day if day < math.inf else None for day in limit.days)
    return TrendRow(
        kind=limit.kind.value,
        object=limit.object,
        container=limit.container,
        level=limit.level,
        limit=limit.limit,
        per_day=limit.trend.per_day[1] if limit.trend else None,
        history_days=limit.trend.history_days if limit.trend else None,
        earliest_days=earliest,
        probable_days=probable,
        latest_days=latest,
        maximum=limit.maximum,
        is_latest_rise=limit.trend is not None and limit.trend.rise_s > 0,
    )


def forecast_trends(
    today: Placed, horizon_days: int, namespace: str, rates: Sequence[GrowthRate] | None = None
) -> TrendForecast | None:
    """Fit what is measured in *namespace*, or everywhere. Return None if nothing is measured over time.

    With the *rates* of a capacity plan, load is followed only where it grows faster.
    """
    state, model = today.state, today.case.model
    limits = [*find_storage_limits(state, today.case), *_find_inode_limits(state, model)]
    limits += [*_find_container_limits(state), *_find_node_memory_limits(state, model)]
    planned = None if rates is None else look_up_planned_percent(rates, state.cluster)
    loads, unplanned = _find_load_limits(today, namespace, planned) if state.cluster.measured.cpu_series else ([], [])
    limits += loads
    limits = [limit for limit in limits if not namespace or limit.object.namespace in ("", namespace)]
    limits.sort(key=lambda limit: (limit.days[1], limit.kind, limit.object, limit.container))
    if not (limits or unplanned):
        return None
    unmeasured = _list_unmeasured(state, namespace)
    return TrendForecast(limits=limits, horizon_days=horizon_days, unmeasured_pvcs=unmeasured, unplanned=unplanned)


def _list_unmeasured(state: ClusterState, namespace: str) -> list[str]:
    """List the PVCs in *namespace* that have no level. The kubelet reports only those that a pod has mounted."""
    unmeasured = set()
    for index in np.unique(state.pod_template[state.pod_active]).tolist():
        template = state.templates[index]
        if namespace in ("", template.namespace):
            unmeasured.update(template.claim_keys)
    return sorted(unmeasured.difference(state.cluster.measured.volumes))


def find_storage_limits(state: ClusterState, case: Case) -> Iterator[TrendLimit]:
    """Yield the trend of each measured PVC, quota and node disk whose size is known."""
    measured, model = state.cluster.measured, case.model
    if measured.volumes:
        yield from _find_volume_limits(state, model, ReplicaDisks(state, case.objects))
    for node, node_bytes in zip(state.nodes, disk_bytes(state).tolist(), strict=True):
        if (usage := measured.node_disks.get(node.name)) and (size_bytes := usage.capacity_bytes or node_bytes):
            # Not the threshold of imagefs, which healthy nodes touch before each image garbage collection.
            reserved_bytes = model.kubelet.nodefs_available * size_bytes
            limit = _fit(LimitKind.NODE_DISK, ObjectRef("Node", "", node.name), usage.used, size_bytes - reserved_bytes)
            yield replace(limit, reserved_bytes=reserved_bytes)


def _find_volume_limits(state: ClusterState, model: Model, replica_disks: ReplicaDisks) -> Iterator[TrendLimit]:
    """Yield the trend of each measured PVC, and that of the first member of each store to reach its quota."""
    locations = {location.claim: location for location in find_volume_locations(state, model, network=True)}
    unchecked = set(replica_disks.list_unchecked())
    quotas: dict[ObjectRef, list[TrendLimit]] = {}
    for key, disk in state.cluster.measured.volumes.items():
        claim, location = state.storage.claims.get(key), locations.get(key)
        if claim is None or not (size_bytes := disk.capacity_bytes or claim.size_bytes):
            continue
        ref = ObjectRef("PersistentVolumeClaim", claim.namespace, claim.name)
        limit = _fit(LimitKind.VOLUME, ref, disk.used, size_bytes)
        [small_disks] = replica_disks.find_small_disks([(key, 2 * size_bytes)])
        limit = replace(limit, expansion=find_expansion(state.cluster, claim.storage_class), small_disks=small_disks)
        limit = replace(limit, has_unchecked_disks=key in unchecked)
        if location and (location.node == NETWORK or size_bytes < SHARED_DISK_RATIO * location.size_bytes):
            limit = replace(limit, store_limits=location.limits)
            if location.store and location.limits.quota_bytes <= size_bytes:
                store = ObjectRef(*state.owners[location.store.members[0]].workload.full_key)
                quota = replace(limit, kind=LimitKind.QUOTA, object=store, limit=location.limits.quota_bytes)
                quotas.setdefault(store, []).append(quota)
        yield replace(limit, size_field=find_size_field(claim))
    for members in quotas.values():
        yield min(members, key=lambda limit: (limit.days[1], -limit.level))


def _find_inode_limits(state: ClusterState, model: Model) -> Iterator[TrendLimit]:
    """Yield the trend of the inodes of each measured PVC and node disk. A node's limit is its eviction threshold."""
    measured = state.cluster.measured
    for key, disk in measured.volumes.items():
        if disk.inodes and (claim := state.storage.claims.get(key)):
            ref = ObjectRef("PersistentVolumeClaim", claim.namespace, claim.name)
            limit = _fit(LimitKind.VOLUME_INODES, ref, disk.inodes.used, disk.inodes.total)
            yield replace(limit, expansion=find_expansion(state.cluster, claim.storage_class))
    for name, disk in measured.node_disks.items():
        if disk.inodes and name in state.node_index:
            usable = (1 - model.kubelet.inodes_free) * disk.inodes.total
            yield _fit(LimitKind.NODE_INODES, ObjectRef("Node", "", name), disk.inodes.used, usable)


def _fit(kind: LimitKind, ref: ObjectRef, series: MetricSeries, limit: float, warm_s: float = -math.inf) -> TrendLimit:
    trend = fit_trend(*series, warm_s=warm_s)
    level = trend.level if trend else float(series.values[-1])
    return TrendLimit(kind=kind, object=ref, level=level, limit=float(limit), trend=trend, history=series)


def _find_load_limits(
    today: Placed, namespace: str, planned: PlannedPercent | None
) -> tuple[list[TrendLimit], list[UnplannedGrowth]]:
    """Return the limits of the common load, and of the most urgent workloads that grow faster than it.

    Growth that is *planned* for gets no limit here. The rates that exceed the plan are returned too.
    """
    history = LoadHistory(get_demand(today.state, today.case.model.usage), LoadScope(namespace=namespace))
    total = history.find_unplanned_total(planned) if planned else None
    faster = history.find_faster_workloads(planned)
    has_common_trend = bool(history.series) and (planned is None or total is not None)
    if not (has_common_trend or faster):
        return [], []
    today = replace(today, state=reschedule_stranded_pods(today.state, today.framework.profile))
    saturation = LoadMeter(today.case.model, today.state).measure(find_ready_pods(today.state)).saturation

    def count_days_left(row: int) -> float:
        return _from_busy_time(history.workload_trends[row]).days_until(1 / max(float(saturation[row]), 1e-9))[1]

    urgent = sorted(faster, key=count_days_left)[:MAX_OWN_TRENDS]
    budget, limits = WorkBudget(), list[TrendLimit]()
    if has_common_trend:
        limits += _search_limits(today, LoadScope(namespace=namespace), history.total_trend, budget)
    for row in urgent:
        scope = LoadScope(workload=history.workload_of(row))
        limits += _search_limits(today, scope, history.workload_trends[row], budget)
    latest_first = sorted(limits, key=lambda limit: -limit.days[1])
    unplanned = [*([total] if total else []), *(faster[row] for row in urgent)] if planned else []
    return list({(limit.kind, limit.object): limit for limit in latest_first}.values()), unplanned


def _from_busy_time(trend: Trend) -> Trend:
    """Return the load *trend* starting from the busiest time of the history, to which load factors refer."""
    return trend._replace(level=1.0, above=max(trend.level + trend.above - 1, 0.0))


def _search_limits(today: Placed, scope: LoadScope, trend: Trend | None, budget: WorkBudget) -> Iterator[TrendLimit]:
    """Yield the load in *scope* that overloads a workload, and the lower one at N-1 if the load grows."""
    failures = single_node_failures(today) if trend and trend.is_growing else None
    load = find_load_limits(today, failures, scope, budget=budget, with_zones=False)
    if load is None:
        return
    for situation, kind in ((NOW, LimitKind.LOAD), (N_MINUS_1, LimitKind.LOAD_N_MINUS_1)):
        limit = load.limits.get(situation)
        if limit and limit.overloaded and (situation == NOW or limit.factor < load.limits[NOW].factor):
            workload, cause = limit.overloaded[0]
            if situation == NOW and cause.resource is Resource.NODE_MEMORY and not limit.factor:
                continue  # The node's own series shows this, and load has no part in it.
            yield TrendLimit(
                kind=kind,
                object=workload,
                level=1.0,
                limit=limit.factor,
                trend=_from_busy_time(trend) if trend else None,
                rate=MeasuredRate.from_trend(scope.workload or scope.namespace, trend) if trend else None,
                cause=cause,
                notes=load.notes,
                capacity_range=load.range if situation == NOW else None,
            )


def _find_container_limits(state: ClusterState) -> Iterator[TrendLimit]:
    """Yield each measured container, in the pod where it is highest. Without a limit, it can fill the largest node."""
    node_bytes = int(state.allocatable[:, MEMORY].max(initial=0)) or math.inf
    keys = {workload.full_key for workload in state.cluster.workloads}
    for workload in state.cluster.workloads:
        usage = state.cluster.measured.table.get(workload.key)
        if usage is None or workload.kind not in POD_REPLACING_KINDS or workload.owner_key in keys:
            continue
        for name, peak in find_memory_peaks(usage, workload.template).items():
            measured = usage.pod if peak.is_assumed else usage.containers.get(name, usage.pod)
            limit_bytes = peak.limit_bytes if name == WHOLE_POD else min(peak.limit_bytes, node_bytes)
            if measured.memory and limit_bytes < math.inf:
                warm_unix_s = _find_start_unix_s(measured) + WARM_UP_S
                limit = _fit(LimitKind.MEMORY, ObjectRef(*workload.full_key), measured.memory, limit_bytes, warm_unix_s)
                yield replace(limit, container=name, fills_node=limit_bytes < peak.limit_bytes)


def _find_node_memory_limits(state: ClusterState, model: Model) -> Iterator[TrendLimit]:
    """Yield the sum of today's pods on each node, with its allocatable memory. Pods of unknown usage count as 0.

    A node is left out if the limits of its pods keep them from filling it.
    """
    measured, usage = state.cluster.measured, PodUsage(model.usage)
    if len(measured.memory_times_s) < 2 or state.cluster.has_placeholder_nodes:
        return
    starts_unix_s = {key: _find_start_unix_s(workload.pod) for key, workload in measured.table.items()}
    limit_bytes = np.array([pod_memory(template, None).limit_bytes for template in state.templates])
    for node in np.flatnonzero(state.node_exists & (state.allocatable[:, MEMORY] > 0)).tolist():
        pods = np.flatnonzero(state.pod_active & (state.pod_node == node)).tolist()
        if limit_bytes[state.pod_template[pods]].sum() <= state.allocatable[node, MEMORY]:
            continue
        used_bytes = usage.sum_memory(state, pods)
        if len(used_bytes) > 1:
            start_unix_s = max(starts_unix_s.get(pod_workload_key(state, pod), -math.inf) for pod in pods)
            ref, used = ObjectRef("Node", "", state.nodes[node].name), MetricSeries(measured.memory_times_s, used_bytes)
            yield _fit(LimitKind.NODE_MEMORY, ref, used, state.allocatable[node, MEMORY], start_unix_s + WARM_UP_S)


def _find_start_unix_s(usage: ContainerUsage) -> float:
    """Return when the container last started in the pod that ends highest: at its first sample, or its last restart."""
    if not usage.memory_by_pod:
        return -math.inf
    end_s = max(series.times_s[-1] for series in usage.memory_by_pod.values())
    latest = (series for series in usage.memory_by_pod.values() if series.times_s[-1] > end_s - WARM_UP_S)
    times_s, used_bytes = max(latest, key=lambda series: series.values[-1])
    restarts = np.flatnonzero(used_bytes[1:] < RESTART_SHARE * used_bytes[:-1])
    return float(times_s[restarts[-1] + 1] if len(restarts) else times_s[0])
