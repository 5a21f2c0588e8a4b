"""Closed-form estimates of a Model's growth, retained data and backups, and the check of its statements on them."""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Literal, NamedTuple

from gxsim.kube.datastores.resolution import index_stores
from gxsim.kube.kubelet.disks import disk_bytes
from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Backup, Growth, StorageStatement, Store
from gxsim.simulation.storage import databases
from gxsim.simulation.storage.byte_format import format_byte_range, format_decimal_bytes
from gxsim.simulation.storage.growth_drivers import (
    DAY_S,
    MONTH_DAYS,
    count_series_targets,
    scrape_interval_s,
    with_traffic_growth,
    writes_per_day,
)
from gxsim.simulation.storage.volume_locations import (
    RequestedPvc,
    VolumeLocation,
    container_counts,
    find_volume_locations,
    requested_pvcs,
)
from gxsim.util.units import human_bytes, human_duration

Range = tuple[float, float]
NO_DISK_SIZE = "a node does not report its disk size (ephemeral-storage)"
StatementVerdict = Literal["holds", "contradicted", "depends"]
ROUNDING_TOLERANCE = 0.05  # the tolerance for a rounded value: at most half a unit of its second digit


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


@dataclass(frozen=True, slots=True, kw_only=True)
class StatementCheck:
    """The check of one statement: the documented value, the derived value, the arithmetic and the verdict."""

    statement: StorageStatement
    stated: str
    derived: str
    arithmetic: str
    verdict: StatementVerdict


def check_statements(state: ClusterState, model: Model) -> list[StatementCheck]:
    """Check every storage statement of *model*, in order."""
    inputs = StorageInputs.from_state(state, model)
    return [CHECKS[statement.figure](inputs, statement) for statement in model.storage_statements]


def _check_growth(inputs: StorageInputs, statement: StorageStatement) -> StatementCheck:
    """Check a statement on monthly growth against the entries' daily growth."""
    entries = unique_by_name(_entries(inputs, statement))
    if not entries:
        return _not_checkable(statement)
    low, high = _sum_ranges([entry.per_day_bytes for entry in entries])
    sums = " + ".join(f"{entry.name} {format_byte_range(*entry.per_day_bytes)}" for entry in entries)
    month = (low * MONTH_DAYS, high * MONTH_DAYS)
    return _compare_bytes(statement, month, f"({sums}) per day × {MONTH_DAYS:.2f} days = {format_byte_range(*month)}")


def _check_relative_growth(inputs: StorageInputs, statement: StorageStatement) -> StatementCheck:
    """Check a statement on the monthly growth of all volumes as a share of the disks."""
    month = monthly_growth(inputs, _entries(inputs, statement))
    if month is None:
        return _not_checkable(statement)
    total_bytes = statement.of_bytes or total_disk_bytes(inputs.state)
    if total_bytes is None:
        return _not_checkable(statement, NO_DISK_SIZE)
    low, high = month.amount
    return _compare_shares(
        statement,
        (low / total_bytes, high / total_bytes),
        f"{month.how} = {format_byte_range(low, high)}; of {format_decimal_bytes(total_bytes)}",
    )


def _check_pvc_total(inputs: StorageInputs, statement: StorageStatement) -> StatementCheck:
    """Check a statement on the total size of PVCs."""
    pvcs = _matching_pvcs(inputs, statement)
    if _is_incomplete(pvcs, statement):
        return _not_checkable(statement)
    total = float(sum(pvc.size_bytes for pvc in pvcs))
    return _compare_bytes(
        statement, (total, total), f"{format_pvc_sizes(pvcs)} = {human_bytes(total)} = {format_decimal_bytes(total)}"
    )


def _check_pvc_share(inputs: StorageInputs, statement: StorageStatement) -> StatementCheck:
    """Check a statement on the total size of PVCs as a share of the disks."""
    pvcs = _matching_pvcs(inputs, statement)
    if _is_incomplete(pvcs, statement):
        return _not_checkable(statement)
    total, disks = sum(pvc.size_bytes for pvc in pvcs), total_disk_bytes(inputs.state)
    if disks is None:
        return _not_checkable(statement, NO_DISK_SIZE)
    share = total / disks
    how = f"{format_pvc_sizes(pvcs)} = {format_decimal_bytes(total)}, of {format_decimal_bytes(disks)} of disks"
    return _compare_shares(statement, (share, share), how)


def _check_backup_retention(inputs: StorageInputs, statement: StorageStatement) -> StatementCheck:
    """Check a statement on how far back the copies of a backup go."""
    backup = _backup(inputs, statement)
    if backup is None:
        return _not_checkable(statement)
    retention = backup_retention(backup)
    how = f"{retention.how} = {human_duration(retention.amount[0])}"
    return _compare_ranges(statement, statement.time_s or (0.0, 0.0), retention.amount, _format_time_range, how)


def _check_restore_time(inputs: StorageInputs, statement: StorageStatement) -> StatementCheck:
    """Check a statement on the longest restore time of a backup."""
    backup = _backup(inputs, statement)
    store = find_backup_store(inputs, backup) if backup else None
    estimate = restore_time(inputs, backup, store) if backup and store else None
    if estimate is None:
        return _not_checkable(statement)
    took, how = estimate
    how += f" = {human_duration(took[0])} to {human_duration(took[1])}"
    limit = (statement.time_s or (0.0, 0.0))[1]
    return _check_upper_limit(statement, limit, took, _format_time_range, how)


def _check_fits(inputs: StorageInputs, statement: StorageStatement) -> StatementCheck:
    """Check that backups, Prometheus samples or retained data stay within the documented amount."""
    backup = _backup(inputs, statement)
    estimate = retained_backup_size(inputs, backup) if backup else None
    if not backup and "samples" in statement.names:
        estimate = retained_sample_size(inputs)
    estimate = estimate or retained_data_size(inputs, _entries(inputs, statement))
    if estimate is None:
        return _not_checkable(statement)
    size_range, how = estimate
    limit = float((statement.amount_bytes or (0, 0))[1])
    return _check_upper_limit(
        statement, limit, size_range, format_byte_range, f"{how} = {format_byte_range(*size_range)}"
    )


def _check_write_rate(inputs: StorageInputs, statement: StorageStatement) -> StatementCheck:
    """Check the write rate that daily growth implies against the write rate of the request paths."""
    entries = [entry for entry in unique_by_name(_entries(inputs, statement)) if entry.per_write_bytes]
    path_rate = writes_per_day(inputs.model) / DAY_S
    if not entries or not path_rate:
        return _not_checkable(statement)
    per_day = _sum_ranges([entry.per_day_bytes for entry in entries])
    per_write = _sum_ranges([entry.per_write_bytes for entry in entries if entry.per_write_bytes])
    implied_rate = (per_day[0] / per_write[1] / DAY_S, per_day[1] / per_write[0] / DAY_S)
    implied = f"{implied_rate[0]:.2g}–{implied_rate[1]:.2g} writes/s"
    how = f"{format_byte_range(*per_day)} per day ÷ {format_byte_range(*per_write)} per write = {implied}"
    grown = format_byte_range(path_rate * DAY_S * per_write[0], path_rate * DAY_S * per_write[1])
    how += f"; the paths make {path_rate:.3g} writes/s, or {grown} per day"
    return _compare_ranges(statement, (path_rate, path_rate), implied_rate, _format_rate_range, how)


CHECKS: dict[str, Callable[[StorageInputs, StorageStatement], StatementCheck]] = {
    "growth": _check_growth,
    "relativeGrowth": _check_relative_growth,
    "claims": _check_pvc_total,
    "claimsShare": _check_pvc_share,
    "reach": _check_backup_retention,
    "restore": _check_restore_time,
    "fits": _check_fits,
    "writes": _check_write_rate,
}


# ---- the subject of a statement -------------------------------------------------------------------------------------


def _entries(inputs: StorageInputs, statement: StorageStatement) -> list[Growth]:
    """Return the growth entries that *statement* refers to."""
    return [
        entry
        for entry in inputs.model.growth
        if (not statement.namespaces or entry.namespace in statement.namespaces)
        and (not statement.names or entry.name in statement.names)
    ]


def _matching_pvcs(inputs: StorageInputs, statement: StorageStatement) -> list[RequestedPvc]:
    """Return the requested PVCs that *statement* refers to. If it names a node, only the PVCs on that node."""
    nodes = {location.claim: inputs.state.nodes[location.node].name for location in inputs.places}
    return [
        pvc
        for key, pvc in requested_pvcs(inputs.state).items()
        if (not statement.namespaces or pvc.namespace in statement.namespaces)
        and fnmatchcase(pvc.workload, statement.workload)
        and statement.node in ("", nodes.get(key))
    ]


def _is_incomplete(pvcs: Sequence[RequestedPvc], statement: StorageStatement) -> bool:
    """Return True if *pvcs* is empty, or has nothing in one of the namespaces of *statement*."""
    return not pvcs or not {pvc.namespace for pvc in pvcs} >= set(statement.namespaces)


def _backup(inputs: StorageInputs, statement: StorageStatement) -> Backup | None:
    """Return the first backup of the Model that *statement* names, or None."""
    return next((backup for backup in inputs.model.backups if backup.name in statement.names), None)


def _sum_ranges(ranges: Sequence[tuple[int, int]]) -> Range:
    return (float(sum(low for low, _ in ranges)), float(sum(high for _, high in ranges)))


# ---- verdicts -------------------------------------------------------------------------------------------------------


def _compare_bytes(statement: StorageStatement, derived: Range, how: str) -> StatementCheck:
    stated = statement.amount_bytes or (0, 0)
    return _compare_ranges(statement, (float(stated[0]), float(stated[1])), derived, format_byte_range, how)


def _compare_shares(statement: StorageStatement, derived: Range, how: str) -> StatementCheck:
    return _compare_ranges(statement, statement.share or (0.0, 0.0), derived, _format_share_range, how)


def _compare_ranges(
    statement: StorageStatement,
    documented: Range,
    derived: Range,
    format_range: Callable[[float, float], str],
    how: str,
) -> StatementCheck:
    """Compare two ranges. The statement holds if *documented* contains *derived*, and is contradicted if disjoint.

    Documented values are rounded, so half a unit of the second digit counts as equal. *how* is the arithmetic behind
    *derived*, as text.
    """
    slack = ROUNDING_TOLERANCE * max(documented)
    inside = documented[0] - slack <= derived[0] and derived[1] <= documented[1] + slack
    apart = derived[1] < documented[0] - slack or derived[0] > documented[1] + slack
    verdict: StatementVerdict = "depends"
    if inside:
        verdict = "holds"
    elif apart:
        verdict = "contradicted"
    return StatementCheck(
        statement=statement,
        stated=format_range(*documented),
        derived=format_range(*derived),
        arithmetic=how,
        verdict=verdict,
    )


def _check_upper_limit(
    statement: StorageStatement, limit: float, derived: Range, format_range: Callable[[float, float], str], how: str
) -> StatementCheck:
    """Check an upper *limit*. It holds if all of *derived* is within it, and is contradicted if none is."""
    verdict: StatementVerdict = "depends"
    if derived[1] <= limit:
        verdict = "holds"
    elif derived[0] > limit:
        verdict = "contradicted"
    stated = f"≤ {format_range(limit, limit)}"
    return StatementCheck(
        statement=statement, stated=stated, derived=format_range(*derived), arithmetic=how, verdict=verdict
    )


def _not_checkable(statement: StorageStatement, why: str = "not fully deployed or modelled") -> StatementCheck:
    """Return the verdict ``depends`` for a *statement* whose value cannot be derived, for the reason *why*."""
    return StatementCheck(
        statement=statement,
        stated="–",
        derived="unknown",
        arithmetic=why,
        verdict="depends",
    )


def _format_time_range(low: float, high: float) -> str:
    return human_duration(low) if low == high else f"{human_duration(low)}–{human_duration(high)}"


def _format_share_range(low: float, high: float) -> str:
    return f"{100 * low:.3g}%" if low == high else f"{100 * low:.3g}–{100 * high:.3g}%"


def _format_rate_range(low: float, high: float) -> str:
    return f"{low:.3g}/s" if low == high else f"{low:.2g}–{high:.2g}/s"
