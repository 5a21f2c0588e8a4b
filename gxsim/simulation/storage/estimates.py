"""Closed-form storage estimates from a Model: growth, retained data and backup sizes."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import NamedTuple

from gxsim.kube.datastores.resolution import index_stores
from gxsim.kube.kubelet.disks import disk_bytes
from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Backup, Growth, Store
from gxsim.simulation.storage import databases
from gxsim.simulation.storage.byte_format import format_byte_range
from gxsim.simulation.storage.growth_drivers import (
    DAY_S,
    MONTH_DAYS,
    count_series_targets,
    scrape_interval_s,
    with_traffic_growth,
)
from gxsim.simulation.storage.volume_locations import (
    RequestedPvc,
    VolumeLocation,
    container_counts,
    find_volume_locations,
)
from gxsim.util.units import human_bytes, human_duration

Range = tuple[float, float]
NO_DISK_SIZE = "a node does not report its disk size (ephemeral-storage)"


class StorageEstimate(NamedTuple):
    """The lowest and highest *amount* that the Model's ranges give, and the arithmetic (*how*) as text."""

    amount: Range
    how: str


@dataclass(frozen=True, slots=True, kw_only=True)
class StorageInputs:
    """The inputs of the estimates: a state, its Model with growth per day, and its node-local volumes."""

    state: ClusterState
    model: Model
    places: Sequence[VolumeLocation]

    @classmethod
    def from_state(cls, state: ClusterState, model: Model) -> StorageInputs:
        return cls(state=state, model=with_traffic_growth(model), places=find_volume_locations(state))


def monthly_growth(inputs: StorageInputs, entries: Sequence[Growth]) -> StorageEstimate | None:
    """Estimate the bytes that *entries* add to all their volumes per month; None if none of them grows."""
    low = high = 0.0
    parts = []
    for entry in entries:
        volumes = sum(1 for location in inputs.places if location.matches_growth(entry))
        times = volumes * _multiplicity(inputs, entry)
        low, high = low + times * entry.per_day_bytes[0], high + times * entry.per_day_bytes[1]
        if entry.per_day_bytes[1]:
            parts.append(f"{times} × {entry.name} {format_byte_range(*entry.per_day_bytes)}")
    how = f"({' + '.join(parts)}) per day × {MONTH_DAYS:.2f} days"
    return StorageEstimate((low * MONTH_DAYS, high * MONTH_DAYS), how) if parts else None


def backup_retention(backup: Backup) -> StorageEstimate:
    """Estimate how many seconds back the retained copies of *backup* go."""
    reach_s = backup.every_s * backup.keep
    return StorageEstimate((reach_s, reach_s), f"{backup.keep} copies × {human_duration(backup.every_s)}")


def restore_time(inputs: StorageInputs, backup: Backup, store: Store) -> StorageEstimate | None:
    """Estimate the seconds needed to restore *backup*; None if *store* has no restore rate."""
    if store.restore_rate_bytes is None:
        return None
    size, (slow, fast) = _backup_data_bytes(inputs, backup), store.restore_rate_bytes
    return StorageEstimate(
        (size[0] / fast, size[1] / slow), f"{format_byte_range(*size)} of data at {format_byte_range(slow, fast)}/s"
    )


def retained_backup_size(inputs: StorageInputs, backup: Backup) -> StorageEstimate:
    """Estimate the bytes of all retained copies of *backup*."""
    size, (low, high) = _backup_data_bytes(inputs, backup), backup.size_ratio
    size_range = (backup.keep * low * size[0], backup.keep * high * size[1])
    return StorageEstimate(size_range, f"{backup.keep} copies × {low:g}–{high:g} × {format_byte_range(*size)} of data")


def retained_sample_size(inputs: StorageInputs) -> StorageEstimate | None:
    """Estimate the bytes of the samples that Prometheus retains; None if the Model has no sample store."""
    monitoring = inputs.model.monitoring
    store = monitoring.store if monitoring else None
    if monitoring is None or store is None:
        return None
    per_s = [
        sum(
            series.count[end] * count_series_targets(inputs.state, series) / scrape_interval_s(monitoring, series.job)
            for series in store.series
        )
        for end in (0, 1)
    ]
    low, high = store.sample_size_bytes
    server = index_stores(inputs.state, inputs.model).get((store.namespace, store.workload))
    retention_s = server.limits.retention_s if server else store.retention_s
    block_s = databases.prometheus_block_s(retention_s)
    size_range = (per_s[0] * low * (retention_s + block_s), per_s[1] * high * (retention_s + block_s))
    duration = f"({human_duration(retention_s)} + a block of {human_duration(block_s)})"
    return StorageEstimate(size_range, f"{per_s[0]:.0f}–{per_s[1]:.0f} samples/s × {low:g}–{high:g} B × {duration}")


def retained_data_size(inputs: StorageInputs, entries: Sequence[Growth]) -> StorageEstimate | None:
    """Estimate the bytes of *entries* on one volume after retention, or after a year without it; None if empty."""
    if not (entries := unique_by_name(entries)):
        return None
    parts = [_retained_bytes(inputs, entry) for entry in entries]
    size_range = (sum(part[0] for part in parts), sum(part[1] for part in parts))
    return StorageEstimate(size_range, " + ".join(_describe_retention(inputs, entry) for entry in entries))


def find_backup_store(inputs: StorageInputs, backup: Backup) -> Store | None:
    """Return the Store entry in force for the workload of *backup*, or None."""
    stores = (store for store in inputs.model.stores if store.in_force)
    return next((store for store in stores if store.matches_workload(backup.namespace, backup.workload)), None)


def backed_up_growth(inputs: StorageInputs, backup: Backup) -> list[Growth]:
    """Return the growth entries whose data *backup* includes."""
    return [
        entry
        for entry in inputs.model.growth
        if entry.namespace == backup.namespace and fnmatchcase(entry.workload, backup.workload) and entry.saved
    ]


def unique_by_name(entries: Sequence[Growth]) -> list[Growth]:
    """Return the first of *entries* with each name, so that replicas of the same data count once."""
    return list({entry.name: entry for entry in reversed(entries)}.values())[::-1]


def total_disk_bytes(state: ClusterState) -> int | None:
    """Return the total size of all node disks; None if a node does not report its size."""
    sizes_bytes = disk_bytes(state)
    return int(sizes_bytes.sum()) if len(sizes_bytes) and sizes_bytes.all() else None


def format_pvc_sizes(pvcs: Sequence[RequestedPvc]) -> str:
    """Summarise *pvcs* by size, as in ``4 × 100Gi + 5 × 50Gi``."""
    sizes = Counter(pvc.size_bytes for pvc in pvcs)
    return " + ".join(f"{count} × {human_bytes(size)}" for size, count in sorted(sizes.items(), reverse=True))


def _backup_data_bytes(inputs: StorageInputs, backup: Backup) -> Range:
    """Return the range of bytes in one copy of *backup*, in the steady state or after a year without retention."""
    kept = retained_data_size(inputs, backed_up_growth(inputs, backup))
    return kept.amount if kept else (0.0, 0.0)


def _days_kept(entry: Growth) -> float:
    """Return the maximum age in days of the data of *entry*: retention plus one purge interval, or else a year."""
    return 365.0 if entry.retention_s is None else (entry.retention_s + entry.purge_every_s) / DAY_S


def _multiplicity(inputs: StorageInputs, entry: Growth) -> int:
    """Return how many times *entry* applies: once per container in the cluster if it is per container, or else once."""
    return int(container_counts(inputs.state).sum()) if entry.each == "container" else 1


def _retained_bytes(inputs: StorageInputs, entry: Growth) -> Range:
    """Return the range of bytes that *entry* holds once its retention is reached, or after a year without one."""
    days, times = _days_kept(entry), _multiplicity(inputs, entry)
    low, high = (
        times * (day * days + level) for day, level in zip(entry.per_day_bytes, entry.level_bytes, strict=True)
    )
    return (low, high)


def _describe_retention(inputs: StorageInputs, entry: Growth) -> str:
    """Format the arithmetic of ``_retained_bytes``, as in ``logs 2 GB per day × 30 days``."""
    times = _multiplicity(inputs, entry)
    amount = (
        f"{times} × {format_byte_range(*entry.per_day_bytes)}" if times > 1 else format_byte_range(*entry.per_day_bytes)
    )
    parts = [f"{amount} per day × {_days_kept(entry):.0f} days"] if entry.per_day_bytes[1] else []
    parts += [format_byte_range(*entry.level_bytes)] if entry.level_bytes[1] else []
    return f"{entry.name} {' + '.join(parts)}"
