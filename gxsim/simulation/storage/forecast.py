"""Forecast when volumes and disks fill up, and what must be resized or moved by when.

A "path" is one Monte Carlo draw of the Model's ranges. A "row" is a volume, disk or other ``plan.StorageRow``.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.kubelet.pod_timing import PodLifecycles
from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model
from gxsim.simulation.storage.growth_drivers import MONTH_DAYS, DataSource, RandomDraws, driver_terms
from gxsim.simulation.storage.growth_paths import GrowthPaths, RowGrowth, RowPaths
from gxsim.simulation.storage.plan import PlanScope, StoragePlan, StorageRow, UnusedImages, build_storage_plan
from gxsim.simulation.storage.replica_disks import ReplicaDisks, SmallDisk
from gxsim.simulation.storage.standbys import stores_with_slots
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams

COPY_RATE_BYTES = (100e6, 500e6)  # per second, within an SSD or over a 1-10 Gbit/s network


@dataclass(frozen=True, slots=True, kw_only=True)
class VolumeMove:
    """The downtime to move a PVC that cannot be expanded to a larger volume.

    Copying *level_bytes* takes *copy_s* (shortest, longest). Stopping and starting the pod takes *restart_s*.
    """

    claim: str
    level_bytes: float
    copy_s: tuple[float, float]
    restart_s: float

    @property
    def downtime_s(self) -> tuple[float, float]:
        """The shortest and longest downtime of the pod."""
        return self.copy_s[0] + self.restart_s, self.copy_s[1] + self.restart_s


def estimate_move(claim: str, level_bytes: float, restart_s: float) -> VolumeMove:
    """Estimate the move of the PVC *claim*, which holds *level_bytes*."""
    slow, fast = COPY_RATE_BYTES
    return VolumeMove(
        claim=claim, level_bytes=level_bytes, copy_s=(level_bytes / fast, level_bytes / slow), restart_s=restart_s
    )


def restart_times_by_pvc(state: ClusterState, model: Model) -> dict[str, float]:
    """Map each PVC key to the seconds from deleting its pod until the replacement serves, excluding any copy."""
    by_pvc, timings = {}, PodLifecycles(model.kubelet, model.pod_timings)
    for pod in np.flatnonzero(state.pod_exists).tolist():
        template, timing = state.template_of(pod), timings.for_pod(state, pod)
        for key in template.persistent_claim_keys:
            restart_s = timing.stop_s + timing.start_s + max(timing.ready_s, timing.min_ready_s)
            by_pvc[key] = restart_s
    return by_pvc


QUANTILES = (0.1, 0.5, 0.9)
P10, P50 = 0, 1
FULL = 1  # in Forecast.dates, which has the day of the alert first
ALERT_SHARE, FULL_SHARE = 0.85, 1.0  # fractions of the size: the usual alert threshold, and full
LIMIT_SHARES = np.array([ALERT_SHARE, FULL_SHARE])


@dataclass(frozen=True, slots=True, kw_only=True)
class Forecast:
    """The P10, P50 and P90 across paths for every row.

    Dates and shares are NaN for a row of unknown size. Levels are NaN too if its growth is unknown.

    Attributes
    ----------
    levels_bytes
        (rows, shown days, 3) bytes in use on each of ``shown_days``.
    dates
        (2, rows, 3) days until 85% and until full; inf beyond the horizon.
    reached
        (2, rows) the share of paths that reach each of those limits within the horizon.
    """

    rows: tuple[StorageRow, ...]
    horizon_days: int
    paths: int
    shown_days: NDArray
    levels_bytes: NDArray
    dates: NDArray
    reached: NDArray

    def select_rows(self, rows: list[int]) -> Forecast:
        """Return the forecast restricted to the given row indices."""
        return replace(
            self,
            rows=tuple(self.rows[row] for row in rows),
            levels_bytes=self.levels_bytes[rows],
            dates=self.dates[:, rows],
            reached=self.reached[:, rows],
        )

    def first_month_bytes(self) -> NDArray:
        """Return the (rows, 3) growth of each quantile in the first month, extrapolated if necessary."""
        grown = self.levels_bytes[:, 1] - self.levels_bytes[:, 0]
        return grown * MONTH_DAYS / (self.shown_days[1] - self.shown_days[0])

    def level_bytes(self, row: int, days: float, quantile: int) -> float:
        """Return the level of *row* after *days*, capped at the horizon. *quantile* 0, 1, 2 is P10, P50, P90."""
        return float(np.interp(days, self.shown_days, self.levels_bytes[row, :, quantile]))

    def pvc_levels_bytes(self, days: float = 365.0) -> dict[str, float]:
        """Map each PVC with known growth to its P50 level after *days*, capped at the horizon."""
        known = ((i, row) for i, row in enumerate(self.rows) if row.kind == "volume" and not row.is_growth_unknown)
        return {row.name: self.level_bytes(i, days, 1) for i, row in known}

    def first_full(self) -> list[int]:
        """Return the indices of the rows that fill within the horizon at P50, soonest first, except the total."""
        filling = [i for i, row in enumerate(self.rows) if np.isfinite(self.dates[1, i, 1]) and row.kind != "cluster"]
        return sorted(filling, key=lambda i: (self.dates[1, i, 1], self.rows[i].name))

    def headline_rows(self) -> list[int]:
        """Return the indices of the first disk, first local PVC and first network volume to fill, if any."""
        filling = self.first_full()
        disks = [i for i in filling if self.rows[i].kind == "node"]
        pvcs = [i for i in filling if self.rows[i].kind in ("volume", "copies")]
        local, network = ([i for i in pvcs if bool(self.rows[i].node) == is_local] for is_local in (True, False))
        return [*disks[:1], *local[:1], *network[:1]]


@dataclass(frozen=True, slots=True, kw_only=True)
class Purchase:
    """A disk or PVC that must be enlarged within *by_days*, the P10 of reaching 85%.

    *move* is the cost of doing so on that day if the volume cannot be expanded. The *small_disks* hold replicas of the
    volume, and must grow first.
    """

    row: StorageRow
    by_days: float
    needed_bytes: float
    move: VolumeMove | None
    why: str
    small_disks: tuple[SmallDisk, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class LostStandby:
    """The forecast for the primary of *workload* if a standby fails on day 0 and its replication slot stays.

    *claim_days* and *disk_days* are the P10, P50 and P90 of the days until the primary's PVC and its node's disk are
    full; NaN if unknown. *node* is empty for a network volume.
    """

    workload: str
    claim: str
    node: str
    wal_per_day_bytes: tuple[float, float]
    claim_days: NDArray
    disk_days: NDArray


@dataclass(frozen=True, slots=True, kw_only=True)
class ImageLimit:
    """When image garbage collection starts on *node*: after *days* (P50), at a growth of *per_day_bytes*."""

    node: str
    unused: UnusedImages
    days: float
    per_day_bytes: float


def has_hard_limit(row: StorageRow) -> bool:
    """Return True if writes fail when *row* is full: a disk, network volume or etcd's quota, not a local PVC."""
    return row.kind in ("node", "etcd") or (row.kind in ("volume", "copies") and not row.node)


def forecast_storage(
    state: ClusterState,
    model: Model,
    streams: Streams,
    *,
    horizon_days: int = 1096,
    paths: int = 10_000,
    from_traffic: bool = False,
) -> Forecast:
    """Forecast every volume, every node disk and the cluster total.

    *paths* is the number of Monte Carlo draws of the Model's ranges.
    """
    return forecast_plan(
        build_storage_plan(state, model, RandomDraws(streams, paths), from_traffic=from_traffic), horizon_days, paths
    )


def forecast_image_gc(
    state: ClusterState, model: Model, streams: Streams, baseline: Forecast, *, from_traffic: bool = False
) -> ImageLimit | None:
    """Predict image garbage collection on the first disk with unused images to reach 85% in *baseline*, or None."""
    disks = [i for i, row in enumerate(baseline.rows) if row.unused_images and not np.isnan(baseline.dates[1, i, 1])]
    first = min(disks, key=lambda i: (*baseline.dates[:, i, 1], baseline.rows[i].name), default=None)
    if first is None or not (unused := (disk := baseline.rows[first]).unused_images):
        return None
    planned = build_storage_plan(state, model, RandomDraws(streams, baseline.paths), from_traffic=from_traffic)
    planned = planned.select_rows(
        [next(i for i, row in enumerate(planned.rows) if (row.kind, row.name) == ("node", disk.name))]
    )
    up_to_limit = replace(disk, size_bytes=unused.limit * disk.size_bytes, unused_images=None)
    limited = forecast_plan(replace(planned, rows=(up_to_limit,)), baseline.horizon_days, baseline.paths)
    if not np.isfinite(days := float(limited.dates[1, 0, 1])):
        return None
    until = max(days, 1.0)
    per_day_bytes = (limited.level_bytes(0, until, 1) - limited.level_bytes(0, 0, 1)) / until
    return ImageLimit(node=disk.name, unused=unused, days=days, per_day_bytes=per_day_bytes)


def forecast_plan(planned: StoragePlan, horizon_days: int, paths: int) -> Forecast:
    """Forecast the usage of each disk and volume in *planned* from *paths* Monte Carlo draws.

    Those that fill identically are computed once.
    """
    months = np.arange(0, horizon_days / MONTH_DAYS + 1e-9)
    shown = np.unique(np.append(np.round(months * MONTH_DAYS), horizon_days)).astype(int)
    count = len(planned.rows)
    shown_levels = np.full((count, len(shown), len(QUANTILES)), np.nan)
    dates, reached = np.full((2, count, len(QUANTILES)), np.nan), np.full((2, count), np.nan)
    groups = _group_equivalent_rows(planned)
    results = _evaluate_rows(planned, [rows[0] for rows in groups], GrowthPaths(paths, shown, planned.lead_days))
    with step(SIMULATE, "disks and volumes") as walking:
        for done, (rows, (first, level)) in enumerate(zip(groups, results, strict=True), 1):
            by_day = np.ascontiguousarray(level.T)
            shown_levels[rows] = np.quantile(by_day, QUANTILES, axis=1, overwrite_input=True).T
            if not np.isnan(planned.rows[rows[0]].size_bytes):
                first = np.where(first > horizon_days, np.inf, first)
                dates[:, rows] = np.quantile(first, QUANTILES, axis=1, method="inverted_cdf").T[:, None]
                reached[:, rows] = np.isfinite(first).mean(axis=1, keepdims=True)
            del first, level, by_day  # free the memory before the next row is computed
            walking.advance(done, len(groups))
    return Forecast(
        rows=planned.rows,
        horizon_days=horizon_days,
        paths=paths,
        shown_days=shown,
        levels_bytes=shown_levels,
        dates=dates,
        reached=reached,
    )


def _group_equivalent_rows(planned: StoragePlan) -> list[list[int]]:
    """Group the indices of the disks and volumes in *planned* that fill identically, skipping unknown growth.

    Groups that hold the same backups are adjacent, so that they share the curves that differ between paths.
    """
    groups: dict[tuple[tuple[int, ...], bytes, str], list[int]] = {}
    for i, (row, weights) in enumerate(zip(planned.rows, planned.weights, strict=True)):
        if not row.is_growth_unknown:
            drivers = np.flatnonzero(weights)[::-1]
            capacity = f"{row.size_bytes} {row.unused_images}"
            groups.setdefault((tuple(drivers.tolist()), weights[drivers].tobytes(), capacity), []).append(i)
    return [groups[key] for key in sorted(groups)]


def _evaluate_rows(planned: StoragePlan, indices: Sequence[int], paths: GrowthPaths) -> Iterator[RowPaths]:
    """Yield for each of the rows *indices* when it is 85% full and full, and how much it holds, on every path.

    A disk with unused images is evaluated a second time, with only what image garbage collection cannot remove.
    """
    by_driver = driver_terms(planned.drivers)
    in_use = [1 - driver.unused_share if isinstance(driver, DataSource) else 1.0 for driver in planned.drivers]
    sizes_bytes = np.nan_to_num([row.size_bytes for row in planned.rows], nan=np.inf, posinf=np.inf)

    def build_growth(weights: NDArray, size_bytes: float) -> RowGrowth:
        terms = [term.scale(weights[driver]) for driver in np.flatnonzero(weights) for term in by_driver[driver]]
        return RowGrowth(terms, LIMIT_SHARES * size_bytes)

    def list_growths() -> Iterator[RowGrowth]:
        for index in indices:
            yield build_growth(planned.weights[index], sizes_bytes[index])
            if planned.rows[index].unused_images:
                yield build_growth(planned.weights[index] * in_use, sizes_bytes[index])

    results = paths.evaluate(list_growths())
    for index in indices:
        if unused := planned.rows[index].unused_images:
            yield _apply_image_gc(next(results), next(results), unused, sizes_bytes[index])
        else:
            yield next(results)


def _apply_image_gc(without_gc: RowPaths, needed: RowPaths, unused: UnusedImages, size_bytes: float) -> RowPaths:
    """Return the usage of a disk after image garbage collection, which cannot remove the *needed* part."""
    return RowPaths(
        np.where(LIMIT_SHARES[:, None] > unused.limit, needed.first_days, without_gc.first_days),
        unused.usage_after_gc(without_gc.levels_bytes, needed.levels_bytes, size_bytes),
    )


def forecast_lost_standbys(
    state: ClusterState, model: Model, seed: int, *, horizon_days: int, paths: int, from_traffic: bool = False
) -> list[LostStandby]:
    """Forecast the primary of each store with replication slots, assuming that a standby fails on day 0."""
    stores, result = stores_with_slots(state, model, from_traffic=from_traffic), list[LostStandby]()
    if not stores:
        return result
    all_disks, draws = PlanScope.from_state(state, model), RandomDraws(Streams(seed), paths)
    for slotted in stores:
        pvc, node = slotted.members[0].claim, slotted.members[0].node_name(state)
        days = {"volume": np.full(len(QUANTILES), np.nan), "node": np.full(len(QUANTILES), np.nan if node else np.inf)}
        if slotted.wal:
            disks = all_disks.narrow_to(slotted.members[0])
            namespaces = {location.namespace for location in disks.locations}
            growth = (
                *(entry for entry in model.growth if entry.namespace in namespaces),
                slotted.retained_wal_growth(),
            )
            planned = build_storage_plan(
                state, replace(model, growth=growth), draws, from_traffic=from_traffic, disks=disks
            )
            rows = [i for i, row in enumerate(planned.rows) if row.name in (pvc, node)]
            projected = forecast_plan(planned.select_rows(rows), horizon_days, paths)
            days |= {row.kind: projected.dates[1, i] for i, row in enumerate(projected.rows)}
        result.append(
            LostStandby(
                workload=slotted.name,
                claim=pvc,
                node=node,
                wal_per_day_bytes=slotted.wal_per_day_bytes if slotted.wal else (np.nan, np.nan),
                claim_days=days["volume"],
                disk_days=days["node"],
            )
        )
    return result


def estimate_moves(forecast: Forecast, restarts_s: Mapping[str, float], days: float = 365.0) -> list[VolumeMove]:
    """Estimate the move of each volume that cannot be expanded, at its P50 level after *days*, longest first.

    *restarts_s* maps each PVC key to the time that its pod takes to stop and start.
    """
    fixed = [(i, row) for i, row in enumerate(forecast.rows) if row.kind == "volume" and not row.expandable]
    result = [
        estimate_move(row.name, forecast.level_bytes(i, days, 1), restarts_s.get(row.name, 0.0)) for i, row in fixed
    ]
    return sorted(result, key=lambda entry: (-np.nan_to_num(entry.downtime_s[1]), entry.claim))


def find_needed_resizes(forecast: Forecast, restarts_s: Mapping[str, float]) -> list[Purchase]:
    """Return the rows that reach 85% within the horizon at P10: hard limits first, then by date.

    The needed size keeps the P90 level below 85% until the horizon. A volume that cannot be expanded must be moved. Its
    pod is then down for the copy and for its restart (*restarts_s*, by PVC key).
    """
    result = []
    for i, row in enumerate(forecast.rows):
        by_days = float(forecast.dates[0, i, 0])
        if row.kind == "cluster" or not np.isfinite(by_days) or row.max_bytes < row.size_bytes:
            continue
        needed = min(float(forecast.levels_bytes[i, :, 2].max()), row.max_bytes) / ALERT_SHARE
        moved = None
        if row.kind == "volume" and not row.expandable:
            moved = estimate_move(row.name, forecast.level_bytes(i, by_days, 2), restarts_s.get(row.name, 0.0))
        why = {"node": "disk", "copies": "space for copies", "volume": "claim", "etcd": "quota"}[row.kind]
        result.append(Purchase(row=row, by_days=by_days, needed_bytes=needed, move=moved, why=why))
    return sorted(result, key=lambda purchase: (not has_hard_limit(purchase.row), purchase.by_days, purchase.row.name))


def with_small_disks(purchases: Sequence[Purchase], disks: ReplicaDisks) -> list[Purchase]:
    """Return *purchases* with the disks that cannot take the larger replicas, if all are resized in this order."""
    sizes = [(purchase.row.name, purchase.needed_bytes) for purchase in purchases]
    small_disks = disks.find_small_disks(sizes)
    return [replace(purchase, small_disks=small) for purchase, small in zip(purchases, small_disks, strict=True)]
