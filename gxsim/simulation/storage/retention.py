"""Find how many backups to keep so that the disk or volume which holds them lasts."""

from bisect import bisect_left
from dataclasses import dataclass, replace
from functools import partial

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model
from gxsim.simulation.storage.forecast import FULL, P10, P50, Forecast, forecast_plan, has_hard_limit
from gxsim.simulation.storage.growth_drivers import BackupCopies, RandomDraws, driver_levels
from gxsim.simulation.storage.plan import StoragePlan, StorageRow, build_storage_plan
from gxsim.util.rng import Streams

MIN_KEEP = 2  # one backup remains if the newest is damaged
MIN_DELAY_FACTOR = 2.0  # assumed: a smaller delay of the date is not worth losing restore points
MAX_ROWS = 3  # only the disks and volumes that fill up first are searched
SEARCH_PATHS = 500  # Monte Carlo draws for the search; the reported dates use all


@dataclass(frozen=True, slots=True, kw_only=True)
class ShorterRetention:
    """The proposal to keep ``keep`` copies of ``backup``, after which ``row`` is full in ``full_days``.

    ``full_days`` holds the P10, P50 and P90, with inf beyond the horizon.
    """

    row: StorageRow
    backup: BackupCopies
    keep: int
    full_days: NDArray


def find_shorter_retentions(
    state: ClusterState, model: Model, seed: int, baseline: Forecast, *, from_traffic: bool = False
) -> list[ShorterRetention]:
    """Propose a retention for the largest backup on each of the first hard limits that fill up in *baseline*."""
    local = {backup.name for backup in model.backups if not backup.off_node and backup.keep > MIN_KEEP}
    filling = [index for index in baseline.first_full() if has_hard_limit(baseline.rows[index])][:MAX_ROWS]
    filling = [index for index in filling if local.intersection(baseline.rows[index].holds)]
    if not filling:
        return []
    horizon_days, search_paths = baseline.horizon_days, min(SEARCH_PATHS, baseline.paths)
    rough, exact = (
        build_storage_plan(state, model, RandomDraws(Streams(seed), paths), from_traffic=from_traffic)
        for paths in (search_paths, baseline.paths)
    )
    proposals = list[ShorterRetention]()
    for index in filling:
        planned, old_days = rough.select_rows([index]), baseline.dates[FULL, index, P50]
        backup = _find_largest_backup(planned, int(old_days), search_paths)
        if backup is None:
            continue
        keep = _find_keep(planned, backup, horizon_days, search_paths)
        full_days = _forecast_with(exact.select_rows([index]), backup, keep, horizon_days, baseline.paths).dates[
            FULL, 0
        ]
        if full_days[P50] > MIN_DELAY_FACTOR * old_days:
            proposals.append(ShorterRetention(row=baseline.rows[index], backup=backup, keep=keep, full_days=full_days))
    return proposals


def _find_largest_backup(planned: StoragePlan, day: int, paths: int) -> BackupCopies | None:
    """Return the backup that takes the most space on *day* in the only row of *planned*, if it can be shortened."""
    days = np.arange(max(0, day - 1) - planned.lead_days, day + 1, dtype=float)
    used_bytes = driver_levels(planned.drivers, days, slice(0, paths))[:, :, -1].mean(axis=1) * planned.weights[0]
    backups = [
        (size_bytes, driver)
        for size_bytes, driver in zip(used_bytes.tolist(), planned.drivers, strict=True)
        if isinstance(driver, BackupCopies) and driver.keep > MIN_KEEP
    ]
    return max(backups, key=lambda pair: pair[0])[1] if backups else None


def _find_keep(planned: StoragePlan, backup: BackupCopies, horizon_days: int, paths: int) -> int:
    """Return the most copies that last the horizon in 9 of 10 draws, else at the median, else ``MIN_KEEP``."""
    counts = range(MIN_KEEP, backup.keep)

    def is_filling(keep: int, quantile: int) -> bool:
        return bool(np.isfinite(_forecast_with(planned, backup, keep, horizon_days, paths).dates[FULL, 0, quantile]))

    for quantile in (P10, P50):
        if lasting := bisect_left(counts, True, key=partial(is_filling, quantile=quantile)):
            return counts[lasting - 1]
    return MIN_KEEP


def _forecast_with(planned: StoragePlan, backup: BackupCopies, keep: int, horizon_days: int, paths: int) -> Forecast:
    """Forecast the only row of *planned* with *keep* copies of *backup*."""
    drivers = tuple(
        replace(driver, keep=keep) if isinstance(driver, BackupCopies) and _is_same_schedule(driver, backup) else driver
        for driver in planned.drivers
    )
    return forecast_plan(replace(planned, drivers=drivers), horizon_days, paths)


def _is_same_schedule(first: BackupCopies, other: BackupCopies) -> bool:
    """Return True if both are copies made by one backup schedule, possibly of different volumes."""
    return (first.name, first.every_days, first.keep) == (other.name, other.every_days, other.keep)
