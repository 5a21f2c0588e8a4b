"""Check a Model's documented storage statements against the values derived from the manifests and the Model."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Literal

from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Backup, Growth, StorageStatement
from gxsim.simulation.storage.amounts import decimal, span
from gxsim.simulation.storage.drivers import DAY_S, MONTH_DAYS, writes_per_day
from gxsim.simulation.storage.figures import (
    NO_DISK_SIZE,
    Cluster,
    Range,
    counted_claims,
    disks_bytes,
    growth_of_all,
    kept_copies,
    kept_growth,
    kept_samples,
    one_of_each_name,
    reach,
    restore,
    store_of,
)
from gxsim.simulation.storage.volume_locations import AskedClaim, asked_claims
from gxsim.util.units import human_bytes, human_duration

Verdict = Literal["holds", "contradicted", "depends"]
ROUGH = 0.05  # the tolerance for a rounded value: at most half a unit of its second digit


@dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """The check of one statement: the documented value, the derived value, the arithmetic and the verdict."""

    statement: StorageStatement
    stated: str
    derived: str
    arithmetic: str
    verdict: Verdict


def judge(state: ClusterState, model: Model) -> list[Finding]:
    """Check every storage statement of *model*, in order."""
    inputs = Cluster.of(state, model)
    return [FIGURES[statement.figure](inputs, statement) for statement in model.storage_statements]


def _growth(inputs: Cluster, statement: StorageStatement) -> Finding:
    """Check a statement on monthly growth against the entries' daily growth."""
    entries = one_of_each_name(_entries(inputs, statement))
    if not entries:
        return _absent(statement)
    low, high = _ends([entry.per_day_bytes for entry in entries])
    sums = " + ".join(f"{entry.name} {span(*entry.per_day_bytes)}" for entry in entries)
    month = (low * MONTH_DAYS, high * MONTH_DAYS)
    return _about_bytes(statement, month, f"({sums}) per day × {MONTH_DAYS:.2f} days = {span(*month)}")


def _relative_growth(inputs: Cluster, statement: StorageStatement) -> Finding:
    """Check a statement on the monthly growth of all volumes as a share of the disks."""
    month = growth_of_all(inputs, _entries(inputs, statement))
    if month is None:
        return _absent(statement)
    total_bytes = statement.of_bytes or disks_bytes(inputs.state)
    if total_bytes is None:
        return _absent(statement, NO_DISK_SIZE)
    low, high = month.amount
    return _about_shares(
        statement,
        (low / total_bytes, high / total_bytes),
        f"{month.how} = {span(low, high)}; of {decimal(total_bytes)}",
    )


def _claims(inputs: Cluster, statement: StorageStatement) -> Finding:
    """Check a statement on the total size of PVCs."""
    pvcs = _claims_of(inputs, statement)
    if _missing(pvcs, statement):
        return _absent(statement)
    total = float(sum(pvc.size_bytes for pvc in pvcs))
    return _about_bytes(statement, (total, total), f"{counted_claims(pvcs)} = {human_bytes(total)} = {decimal(total)}")


def _claims_share(inputs: Cluster, statement: StorageStatement) -> Finding:
    """Check a statement on the total size of PVCs as a share of the disks."""
    pvcs = _claims_of(inputs, statement)
    if _missing(pvcs, statement):
        return _absent(statement)
    total, disks = sum(pvc.size_bytes for pvc in pvcs), disks_bytes(inputs.state)
    if disks is None:
        return _absent(statement, NO_DISK_SIZE)
    share = total / disks
    how = f"{counted_claims(pvcs)} = {decimal(total)}, of {decimal(disks)} of disks"
    return _about_shares(statement, (share, share), how)


def _reach(inputs: Cluster, statement: StorageStatement) -> Finding:
    """Check a statement on how far back the copies of a backup go."""
    backup = _backup(inputs, statement)
    if backup is None:
        return _absent(statement)
    retention = reach(backup)
    return _about_times(statement, retention.amount, f"{retention.how} = {human_duration(retention.amount[0])}")


def _restore(inputs: Cluster, statement: StorageStatement) -> Finding:
    """Check a statement on the longest restore time of a backup."""
    backup = _backup(inputs, statement)
    store = store_of(inputs, backup) if backup else None
    estimate = restore(inputs, backup, store) if backup and store else None
    if estimate is None:
        return _absent(statement)
    took, how = estimate
    how += f" = {human_duration(took[0])} to {human_duration(took[1])}"
    limit = (statement.time_s or (0.0, 0.0))[1]
    return _at_most(statement, limit, took, _times_between, how)


def _fits(inputs: Cluster, statement: StorageStatement) -> Finding:
    """Check that backups, Prometheus samples or retained data stay within the documented amount."""
    backup = _backup(inputs, statement)
    estimate = kept_copies(inputs, backup) if backup else None
    if not backup and "samples" in statement.names:
        estimate = kept_samples(inputs)
    estimate = estimate or kept_growth(inputs, _entries(inputs, statement))
    if estimate is None:
        return _absent(statement)
    size_range, how = estimate
    limit = float((statement.amount_bytes or (0, 0))[1])
    return _at_most(statement, limit, size_range, span, f"{how} = {span(*size_range)}")


def _writes(inputs: Cluster, statement: StorageStatement) -> Finding:
    """Check the write rate that daily growth implies against the write rate of the request paths."""
    entries = [entry for entry in one_of_each_name(_entries(inputs, statement)) if entry.per_write_bytes]
    path_rate = writes_per_day(inputs.model) / DAY_S
    if not entries or not path_rate:
        return _absent(statement)
    per_day = _ends([entry.per_day_bytes for entry in entries])
    per_write = _ends([entry.per_write_bytes for entry in entries if entry.per_write_bytes])
    implied_rate = (per_day[0] / per_write[1] / DAY_S, per_day[1] / per_write[0] / DAY_S)
    implied = f"{implied_rate[0]:.2g}–{implied_rate[1]:.2g} writes/s"
    how = f"{span(*per_day)} per day ÷ {span(*per_write)} per write = {implied}"
    grown = span(path_rate * DAY_S * per_write[0], path_rate * DAY_S * per_write[1])
    how += f"; the paths make {path_rate:.3g} writes/s, or {grown} per day"
    return _finding(statement, (path_rate, path_rate), implied_rate, _rates_between, how)


FIGURES: dict[str, Callable[[Cluster, StorageStatement], Finding]] = {
    "growth": _growth,
    "relativeGrowth": _relative_growth,
    "claims": _claims,
    "claimsShare": _claims_share,
    "reach": _reach,
    "restore": _restore,
    "fits": _fits,
    "writes": _writes,
}


# ---- the subject of a statement -------------------------------------------------------------------------------------


def _entries(inputs: Cluster, statement: StorageStatement) -> list[Growth]:
    """Return the growth entries that *statement* refers to."""
    return [
        entry
        for entry in inputs.model.growth
        if (not statement.namespaces or entry.namespace in statement.namespaces)
        and (not statement.names or entry.name in statement.names)
    ]


def _claims_of(inputs: Cluster, statement: StorageStatement) -> list[AskedClaim]:
    """Return the requested PVCs that *statement* refers to. If it names a node, only the PVCs on that node."""
    nodes = {location.claim: inputs.state.nodes[location.node].name for location in inputs.places}
    return [
        pvc
        for key, pvc in asked_claims(inputs.state).items()
        if (not statement.namespaces or pvc.namespace in statement.namespaces)
        and fnmatchcase(pvc.workload, statement.workload)
        and statement.node in ("", nodes.get(key))
    ]


def _missing(pvcs: Sequence[AskedClaim], statement: StorageStatement) -> bool:
    """Return True if *pvcs* is empty, or has nothing in one of the namespaces of *statement*."""
    return not pvcs or not {pvc.namespace for pvc in pvcs} >= set(statement.namespaces)


def _backup(inputs: Cluster, statement: StorageStatement) -> Backup | None:
    return next((backup for backup in inputs.model.backups if backup.name in statement.names), None)


def _ends(ranges: Sequence[tuple[int, int]]) -> Range:
    return (float(sum(low for low, _ in ranges)), float(sum(high for _, high in ranges)))


# ---- verdicts -------------------------------------------------------------------------------------------------------


def _about_bytes(statement: StorageStatement, derived: Range, how: str) -> Finding:
    stated = statement.amount_bytes or (0, 0)
    return _finding(statement, (float(stated[0]), float(stated[1])), derived, span, how)


def _about_times(statement: StorageStatement, derived: Range, how: str) -> Finding:
    return _finding(statement, statement.time_s or (0.0, 0.0), derived, _times_between, how)


def _about_shares(statement: StorageStatement, derived: Range, how: str) -> Finding:
    return _finding(statement, statement.share or (0.0, 0.0), derived, _shares_between, how)


def _finding(
    statement: StorageStatement,
    documented: Range,
    derived: Range,
    format_range: Callable[[float, float], str],
    how: str,
) -> Finding:
    """Compare two ranges. The statement holds if *documented* contains *derived*, and is contradicted if disjoint.

    Documented values are rounded, so half a unit of the second digit counts as equal.
    """
    slack = ROUGH * max(documented)
    inside = documented[0] - slack <= derived[0] and derived[1] <= documented[1] + slack
    apart = derived[1] < documented[0] - slack or derived[0] > documented[1] + slack
    verdict: Verdict = "depends"
    if inside:
        verdict = "holds"
    elif apart:
        verdict = "contradicted"
    return Finding(
        statement=statement,
        stated=format_range(*documented),
        derived=format_range(*derived),
        arithmetic=how,
        verdict=verdict,
    )


def _at_most(
    statement: StorageStatement, limit: float, derived: Range, format_range: Callable[[float, float], str], how: str
) -> Finding:
    """Check an upper *limit*. It holds if all of *derived* is within it, and is contradicted if none is."""
    verdict: Verdict = "depends"
    if derived[1] <= limit:
        verdict = "holds"
    elif derived[0] > limit:
        verdict = "contradicted"
    stated = f"≤ {format_range(limit, limit)}"
    return Finding(statement=statement, stated=stated, derived=format_range(*derived), arithmetic=how, verdict=verdict)


def _absent(statement: StorageStatement, why: str = "not fully deployed or modelled") -> Finding:
    return Finding(
        statement=statement,
        stated="–",
        derived="unknown",
        arithmetic=why,
        verdict="depends",
    )


def _times_between(low: float, high: float) -> str:
    return human_duration(low) if low == high else f"{human_duration(low)}–{human_duration(high)}"


def _shares_between(low: float, high: float) -> str:
    return f"{100 * low:.3g}%" if low == high else f"{100 * low:.3g}–{100 * high:.3g}%"


def _rates_between(low: float, high: float) -> str:
    return f"{low:.3g}/s" if low == high else f"{low:.2g}–{high:.2g}/s"
