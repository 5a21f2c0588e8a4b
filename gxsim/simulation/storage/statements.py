"""Documented figures of storage against what follows from manifests and model, with the arithmetic."""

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
ROUGH = 0.05  # how far off a rounded figure may be: half a unit of its second digit, at most


@dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """One statement judged: what is stated, what follows instead, and how it was computed."""

    statement: StorageStatement
    stated: str
    derived: str
    arithmetic: str
    verdict: Verdict


def judge(state: ClusterState, model: Model) -> list[Finding]:
    """Every statement of the model against the cluster, in the order in which they are made."""
    cluster = Cluster.of(state, model)
    return [FIGURES[statement.figure](cluster, statement) for statement in model.storage_statements]


def _growth(cluster: Cluster, statement: StorageStatement) -> Finding:
    """The growth of a month, from what entries grow by a day."""
    entries = one_of_each_name(_entries(cluster, statement))
    if not entries:
        return _absent(statement)
    low, high = _ends([entry.per_day_bytes for entry in entries])
    sums = " + ".join(f"{entry.name} {span(*entry.per_day_bytes)}" for entry in entries)
    month = (low * MONTH_DAYS, high * MONTH_DAYS)
    return _about_bytes(statement, month, f"({sums}) per day × {MONTH_DAYS:.2f} days = {span(*month)}")


def _relative_growth(cluster: Cluster, statement: StorageStatement) -> Finding:
    """The growth of a month on all volumes, as a share of the disks."""
    month = growth_of_all(cluster, _entries(cluster, statement))
    if month is None:
        return _absent(statement)
    of = statement.of_bytes or disks_bytes(cluster.state)
    if of is None:
        return _absent(statement, NO_DISK_SIZE)
    low, high = month.amount
    return _about_shares(statement, (low / of, high / of), f"{month.how} = {span(low, high)}; of {decimal(of)}")


def _claims(cluster: Cluster, statement: StorageStatement) -> Finding:
    """The sum of the claims' sizes."""
    claims = _claims_of(cluster, statement)
    if _missing(claims, statement):
        return _absent(statement)
    total = float(sum(place.size_bytes for place in claims))
    return _about_bytes(
        statement, (total, total), f"{counted_claims(claims)} = {human_bytes(total)} = {decimal(total)}"
    )


def _claims_share(cluster: Cluster, statement: StorageStatement) -> Finding:
    """The sum of the claims' sizes, as a share of the disks."""
    claims = _claims_of(cluster, statement)
    if _missing(claims, statement):
        return _absent(statement)
    total, disks = sum(place.size_bytes for place in claims), disks_bytes(cluster.state)
    if disks is None:
        return _absent(statement, NO_DISK_SIZE)
    share = total / disks
    how = f"{counted_claims(claims)} = {decimal(total)}, of {decimal(disks)} of disks"
    return _about_shares(statement, (share, share), how)


def _reach(cluster: Cluster, statement: StorageStatement) -> Finding:
    """How far back the copies of a backup reach."""
    backup = _backup(cluster, statement)
    if backup is None:
        return _absent(statement)
    back = reach(backup)
    return _about_times(statement, back.amount, f"{back.how} = {human_duration(back.amount[0])}")


def _restore(cluster: Cluster, statement: StorageStatement) -> Finding:
    """How long the restore of a backup takes."""
    backup = _backup(cluster, statement)
    store = store_of(cluster, backup) if backup else None
    figure = restore(cluster, backup, store) if backup and store else None
    if figure is None:
        return _absent(statement)
    took, how = figure
    how += f" = {human_duration(took[0])} to {human_duration(took[1])}"
    limit = (statement.time_s or (0.0, 0.0))[1]
    return _at_most(statement, limit, took, _times_between, how)


def _fits(cluster: Cluster, statement: StorageStatement) -> Finding:
    """Whether copies, samples or growth stay within the stated amount."""
    backup = _backup(cluster, statement)
    need = kept_copies(cluster, backup) if backup else kept_samples(cluster) if "samples" in statement.names else None
    need = need or kept_growth(cluster, _entries(cluster, statement))
    if need is None:
        return _absent(statement)
    most, how = need
    limit = float((statement.amount_bytes or (0, 0))[1])
    return _at_most(statement, limit, most, span, f"{how} = {span(*most)}")


def _writes(cluster: Cluster, statement: StorageStatement) -> Finding:
    """The writes that growth pays for, beside those of the request paths."""
    entries = [entry for entry in one_of_each_name(_entries(cluster, statement)) if entry.per_write_bytes]
    stated = writes_per_day(cluster.model) / DAY_S
    if not entries or not stated:
        return _absent(statement)
    day = _ends([entry.per_day_bytes for entry in entries])
    each = _ends([entry.per_write_bytes for entry in entries if entry.per_write_bytes])
    paid = (day[0] / each[1] / DAY_S, day[1] / each[0] / DAY_S)
    how = f"{span(*day)} per day ÷ {span(*each)} per write = {paid[0]:.2g}–{paid[1]:.2g} writes/s"
    grown = span(stated * DAY_S * each[0], stated * DAY_S * each[1])
    how += f"; the paths make {stated:.3g} writes/s, or {grown} per day"
    return _finding(statement, (stated, stated), paid, _rates_between, how)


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


# ---- what a statement speaks of -------------------------------------------------------------------------------------


def _entries(cluster: Cluster, statement: StorageStatement) -> list[Growth]:
    """The growth that *statement* speaks of."""
    return [
        entry
        for entry in cluster.model.growth
        if (not statement.namespaces or entry.namespace in statement.namespaces)
        and (not statement.names or entry.name in statement.names)
    ]


def _claims_of(cluster: Cluster, statement: StorageStatement) -> list[AskedClaim]:
    """The claims that *statement* speaks of: all that are asked for, of a node those that it holds."""
    nodes = {place.claim: cluster.state.nodes[place.node].name for place in cluster.places}
    return [
        claim
        for key, claim in asked_claims(cluster.state).items()
        if (not statement.namespaces or claim.namespace in statement.namespaces)
        and fnmatchcase(claim.workload, statement.workload)
        and statement.node in ("", nodes.get(key))
    ]


def _missing(claims: Sequence[AskedClaim], statement: StorageStatement) -> bool:
    """Whether something that the statement speaks of is not there at all."""
    return not claims or not {place.namespace for place in claims} >= set(statement.namespaces)


def _backup(cluster: Cluster, statement: StorageStatement) -> Backup | None:
    return next((backup for backup in cluster.model.backups if backup.name in statement.names), None)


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
    statement: StorageStatement, stated: Range, derived: Range, words: Callable[[float, float], str], how: str
) -> Finding:
    """Contradicted where the ranges, each rounded as it is written, do not meet; holds where stated contains derived.

    Stated figures are rounded: half a unit of the second digit counts as equal.
    """
    slack = ROUGH * max(stated)
    inside = stated[0] - slack <= derived[0] and derived[1] <= stated[1] + slack
    apart = derived[1] < stated[0] - slack or derived[0] > stated[1] + slack
    verdict: Verdict = "holds" if inside else "contradicted" if apart else "depends"
    return Finding(statement=statement, stated=words(*stated), derived=words(*derived), arithmetic=how, verdict=verdict)


def _at_most(
    statement: StorageStatement, limit: float, derived: Range, words: Callable[[float, float], str], how: str
) -> Finding:
    """A promise: it holds where everything derived stays within *limit*, and is contradicted where nothing does."""
    verdict: Verdict = "holds" if derived[1] <= limit else "contradicted" if derived[0] > limit else "depends"
    stated = f"≤ {words(limit, limit)}"
    return Finding(statement=statement, stated=stated, derived=words(*derived), arithmetic=how, verdict=verdict)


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
