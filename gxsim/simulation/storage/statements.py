"""Check a Model's documented storage statements against the values derived from the manifests and the Model."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Literal

from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Backup, Growth, StorageStatement
from gxsim.simulation.storage.byte_format import format_byte_range, format_decimal_bytes
from gxsim.simulation.storage.estimates import (
    NO_DISK_SIZE,
    Range,
    StorageInputs,
    backup_retention,
    find_backup_store,
    format_pvc_sizes,
    monthly_growth,
    restore_time,
    retained_backup_size,
    retained_data_size,
    retained_sample_size,
    total_disk_bytes,
    unique_by_name,
)
from gxsim.simulation.storage.growth_drivers import DAY_S, MONTH_DAYS, writes_per_day
from gxsim.simulation.storage.volume_locations import RequestedPvc, requested_pvcs
from gxsim.util.units import human_bytes, human_duration

StatementVerdict = Literal["holds", "contradicted", "depends"]
ROUNDING_TOLERANCE = 0.05  # the tolerance for a rounded value: at most half a unit of its second digit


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
