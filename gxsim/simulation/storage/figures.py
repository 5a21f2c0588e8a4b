"""What follows from the storage part of a Model by plain arithmetic: growth, what is kept, and copies."""

from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import NamedTuple

from gxsim.kube.kubelet.disks import disk_bytes
from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Backup, Growth, Store
from gxsim.simulation.storage import databases
from gxsim.simulation.storage.amounts import span
from gxsim.simulation.storage.drivers import DAY_S, MONTH_DAYS, coupled, interval_s, series_of
from gxsim.simulation.storage.volume_locations import AskedClaim, Place, container_counts, places
from gxsim.util.units import human_bytes, human_duration

Range = tuple[float, float]
NO_DISK_SIZE = "a node does not report its disk size (ephemeral-storage)"


class Figure(NamedTuple):
    """The lowest and the highest *amount* that the ranges of the Model give, and *how*."""

    amount: Range
    how: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Cluster:
    """What figures follow from."""

    state: ClusterState
    model: Model
    places: Sequence[Place]

    @classmethod
    def of(cls, state: ClusterState, model: Model) -> "Cluster":
        return cls(state=state, model=coupled(model), places=places(state))


def growth_of_all(cluster: Cluster, entries: Sequence[Growth]) -> Figure | None:
    """What *entries* add to all their volumes in a month; None where none of them grows."""
    low = high = 0.0
    parts = []
    for entry in entries:
        volumes = sum(1 for place in cluster.places if place.grows(entry))
        times = volumes * _times(cluster, entry)
        low, high = low + times * entry.per_day_bytes[0], high + times * entry.per_day_bytes[1]
        if entry.per_day_bytes[1]:
            parts.append(f"{times} × {entry.name} {span(*entry.per_day_bytes)}")
    how = f"({' + '.join(parts)}) per day × {MONTH_DAYS:.2f} days"
    return Figure((low * MONTH_DAYS, high * MONTH_DAYS), how) if parts else None


def reach(backup: Backup) -> Figure:
    """How far back the copies reach."""
    reach_s = backup.every_s * backup.keep
    return Figure((reach_s, reach_s), f"{backup.keep} copies × {human_duration(backup.every_s)}")


def restore(cluster: Cluster, backup: Backup, store: Store) -> Figure | None:
    """How long it takes to bring a copy back; None where the *store* has no rate."""
    if store.restore_rate_bytes is None:
        return None
    size, (slow, fast) = _data(cluster, backup), store.restore_rate_bytes
    return Figure((size[0] / fast, size[1] / slow), f"{span(*size)} of data at {span(slow, fast)}/s")


def kept_copies(cluster: Cluster, backup: Backup) -> Figure:
    """The size of all copies that are kept."""
    size, (low, high) = _data(cluster, backup), backup.size_ratio
    most = (backup.keep * low * size[0], backup.keep * high * size[1])
    return Figure(most, f"{backup.keep} copies × {low:g}–{high:g} × {span(*size)} of data")


def kept_samples(cluster: Cluster) -> Figure | None:
    """The size of the samples that Prometheus keeps; None where the Model has no store."""
    monitoring = cluster.model.monitoring
    store = monitoring.store if monitoring else None
    if monitoring is None or store is None:
        return None
    per_s = [
        sum(
            series.count[end] * series_of(cluster.state, series) / interval_s(monitoring, series.job)
            for series in store.series
        )
        for end in (0, 1)
    ]
    low, high = store.sample_size_bytes
    block_s = databases.prometheus_block_s(store.retention_s)
    most = (per_s[0] * low * (store.retention_s + block_s), per_s[1] * high * (store.retention_s + block_s))
    duration = f"({human_duration(store.retention_s)} + a block of {human_duration(block_s)})"
    return Figure(most, f"{per_s[0]:.0f}–{per_s[1]:.0f} samples/s × {low:g}–{high:g} B × {duration}")


def kept_growth(cluster: Cluster, entries: Sequence[Growth]) -> Figure | None:
    """What retention leaves of *entries* on one volume, or a year where nothing is removed; None without any."""
    if not (entries := one_of_each_name(entries)):
        return None
    parts = [_retained_bytes(cluster, entry) for entry in entries]
    most = (sum(part[0] for part in parts), sum(part[1] for part in parts))
    return Figure(most, " + ".join(_how_kept(cluster, entry) for entry in entries))


def store_of(cluster: Cluster, backup: Backup) -> Store | None:
    """How the workload of *backup* keeps its data today."""
    stores = (store for store in cluster.model.stores if store.in_force)
    return next((store for store in stores if store.is_about(backup.namespace, backup.workload)), None)


def saved_by(cluster: Cluster, backup: Backup) -> list[Growth]:
    """The growth that a copy holds."""
    return [
        entry
        for entry in cluster.model.growth
        if entry.namespace == backup.namespace and fnmatchcase(entry.workload, backup.workload) and entry.saved
    ]


def one_of_each_name(entries: Sequence[Growth]) -> list[Growth]:
    """One entry of each name: copies of the same data count once."""
    return list({entry.name: entry for entry in reversed(entries)}.values())[::-1]


def disks_bytes(state: ClusterState) -> int | None:
    """The size of all disks; None where a node does not say its own."""
    sizes_bytes = disk_bytes(state)
    return int(sizes_bytes.sum()) if len(sizes_bytes) and sizes_bytes.all() else None


def counted_claims(claims: Sequence[AskedClaim]) -> str:
    """Claims by workload and size: ``5 × 50Gi + 4 × 100Gi``."""
    sizes: dict[int, int] = {}
    for place in claims:
        sizes[place.size_bytes] = sizes.get(place.size_bytes, 0) + 1
    return " + ".join(f"{count} × {human_bytes(size)}" for size, count in sorted(sizes.items(), reverse=True))


def _data(cluster: Cluster, backup: Backup) -> Range:
    """What one copy saves when retention has come to rest, or after a year where nothing is removed."""
    kept = kept_growth(cluster, saved_by(cluster, backup))
    return kept.amount if kept else (0.0, 0.0)


def _days_kept(entry: Growth) -> float:
    """Most days of data that are there: retention and one purge; a year where nothing is removed."""
    return 365.0 if entry.retention_s is None else (entry.retention_s + entry.purge_every_s) / DAY_S


def _times(cluster: Cluster, entry: Growth) -> int:
    return int(container_counts(cluster.state).sum()) if entry.each == "container" else 1


def _retained_bytes(cluster: Cluster, entry: Growth) -> Range:
    days, times = _days_kept(entry), _times(cluster, entry)
    low, high = (
        times * (day * days + level) for day, level in zip(entry.per_day_bytes, entry.level_bytes, strict=True)
    )
    return (low, high)


def _how_kept(cluster: Cluster, entry: Growth) -> str:
    times = _times(cluster, entry)
    amount = f"{times} × {span(*entry.per_day_bytes)}" if times > 1 else span(*entry.per_day_bytes)
    parts = [f"{amount} per day × {_days_kept(entry):.0f} days"] if entry.per_day_bytes[1] else []
    parts += [span(*entry.level_bytes)] if entry.level_bytes[1] else []
    return f"{entry.name} {' + '.join(parts)}"
