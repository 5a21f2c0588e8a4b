"""Join the advice of a forecast, and give that on storage and on measured trends.

The advice on what the growth in the Model fills is tried. No trial can change a measurement.
"""

from collections import defaultdict
from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import date

import numpy as np

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label, Measure
from gxsim.analysis.fixes.advice.candidate import TrialFinding
from gxsim.analysis.fixes.remediation.fixes import Shorthand, to_change
from gxsim.analysis.fixes.remediation.propose import propose_for_overload
from gxsim.analysis.fixes.remediation.volume_growth import describe_operator_resize, propose_larger_volume
from gxsim.commands.capacity.forecast.fixes.plan import advise_on_capacity, describe_history, load_option
from gxsim.commands.capacity.forecast.fixes.subjects import Subject, disk_key, trend_key
from gxsim.commands.capacity.forecast.plan.storage import plan_storage, round_size
from gxsim.commands.capacity.forecast.result import DISKS, StorageForecast
from gxsim.commands.capacity.forecast.trends import (
    FULL_WITHIN_DAYS,
    LimitKind,
    TrendForecast,
    TrendLimit,
    describe_storage_fix,
)
from gxsim.commands.capacity.forecast.urgency import SOON_DAYS, MissingInput, find_missing_input
from gxsim.commands.capacity.forecast.wording.steps import name_storage
from gxsim.commands.capacity.forecast.wording.times import describe_day, describe_horizon
from gxsim.loader.case import Case
from gxsim.model.base.model_options import ADD_GROWTH
from gxsim.model.catalogue.store_settings import MAX_ADVISED_QUOTA_BYTES
from gxsim.model.catalogue.volume_size_fields import SizeField, find_size_field
from gxsim.model.k8s.cluster import Cluster
from gxsim.simulation.storage.byte_format import format_bytes_like, format_size
from gxsim.simulation.storage.forecast import (
    ALERT_SHARE,
    FULL,
    P10,
    Forecast,
    Purchase,
    forecast_plan,
    has_hard_limit,
)
from gxsim.simulation.storage.growth_drivers import DAY_S, MEASURED_DATA, RandomDraws
from gxsim.simulation.storage.plan import StorageRow, build_storage_plan
from gxsim.simulation.storage.replica_disks import SmallDisk
from gxsim.simulation.storage.retention import ShorterRetention
from gxsim.util.kernels.trend import MIN_DAYS
from gxsim.util.rng import Streams
from gxsim.util.sentences import Command, Option, Sentence
from gxsim.util.units import human_bytes, human_duration, listed, plural

# These import the simulator.
lazy from gxsim.analysis.fixes.advice.question import ChangedCluster, Question, TrialReply
lazy from gxsim.analysis.fixes.advice.try_fix import try_fix

ROUNDING_MARGIN = 1.005  # A size that is rounded to three digits must still be enough.
MAX_LASTING_CHANCE = 0.5  # of filling within the horizon; below it, a disk has no likely date
NEEDED_INPUT = {
    MissingInput.DISK_SIZES: "The size of each disk, in status.capacity.ephemeral-storage of its Node.",
    MissingInput.NODES: Sentence("A snapshot, or nodes such as ", Option("--node-shape", "m6i.xlarge,count=3"), "."),
    MissingInput.VOLUMES: Sentence("The growth of a running workload that has a PVC: ", ADD_GROWTH),
}


def advise_on_forecast(result: StorageForecast, case: Case, cluster: Cluster) -> list[Fix]:
    """Return the advice of *result*, which is the forecast for *case* with the objects of *cluster*.

    A disk gets advice once: from its trend, unless it also has growth in the Model.
    """
    fixes = list(advise_on_capacity(result.capacity)) if result.capacity else []
    adviser = StorageAdviser(result, case, cluster)
    if result.trends is None:
        return [*fixes, *adviser.advise(())]
    measured = {disk_key(disk) for disk in result.levels.rows if set(disk.holds) <= {MEASURED_DATA}}
    fixes += adviser.advise(measured.intersection(map(trend_key, result.trends.warned)))
    needed_bytes = {disk_key(purchase.row): purchase.needed_bytes for purchase in result.purchases}
    advised = {subject for fix in fixes for subject in fix.subjects}
    return [*fixes, *_advise_on_trends(result.trends, needed_bytes, advised)]


class StorageAdviser:
    """Advises on the storage of *result*, which is the forecast for *case* with the objects of *cluster*."""

    def __init__(self, result: StorageForecast, case: Case, cluster: Cluster):
        self._result, self._levels, self._case, self._cluster = result, result.levels, case, cluster
        self._start: date | None = result.origin

    def advise(self, advised: Container[str]) -> Iterator[Fix]:
        """Yield the advice on each hard limit that fills up, except those whose keys are *advised* already."""
        groups = defaultdict[object, list[Purchase]](list)
        fields = {claim.key: find_size_field(claim) for claim in self._cluster.claims}
        for purchase in self._list_due_purchases():
            if disk_key(purchase.row) not in advised:
                field = fields.get(purchase.row.name) if purchase.row.kind == "volume" else None
                groups[field or disk_key(purchase.row)].append(purchase)
        retentions = {disk_key(retention.row): retention for retention in self._result.retentions}
        findings = [self._plan_resize(due, key if isinstance(key, SizeField) else None) for key, due in groups.items()]
        moved_backups, lasting = set[str](), set[str]()
        for shorter in self._result.retentions:
            name = shorter.backup.name
            holders = {disk_key(disk) for disk in self._levels.rows if name in disk.holds}
            filled = [finding for finding in findings if finding.subjects[0] in holders]
            if name not in moved_backups and (move := self._move_backups(name, filled)):
                moved_backups.add(name)
                lasting.update(finding.subjects[0] for finding in filled if _lasts_with(move, finding))
                yield from (move, _advise_on_retention(shorter))
        resizes, delays = [], []
        for resize in (finding for finding in findings if finding.subjects[0] not in lasting):
            retention = retentions.get(resize.subjects[0])
            if retention and retention.backup.name in moved_backups:  # The move is not enough for this disk.
                text = Sentence("If it still fills up: ", resize.candidates[0].text, ".")
                yield Fix(Label.TO_DO, text, resize.subjects, changes=resize.candidates[0].changes)
                continue
            resizes.append(resize)
            if retention:
                delays.append(_advise_on_retention(retention))
        yield from self._try(resizes)
        yield from delays
        if self._result.contradicted_growth:
            text = Sentence("If the write rate is right, add ", Option("--traffic"), ".")
            yield Fix(Label.TO_DO, text, (Subject.WRITE_RATE,))
        is_left_to_trends = self._result.has_only_trends and bool(self._result.trends or not self._levels.rows)
        is_asked = not (self._result.capacity or is_left_to_trends)
        if is_asked and (missing := find_missing_input(self._levels)):
            yield Fix(Label.NEEDS, NEEDED_INPUT[missing], (Subject.STORAGE_INPUT,))

    def _list_due_purchases(self) -> list[Purchase]:
        """Return the purchases for the hard limits that fill up, earliest first, or else for the first that may."""
        levels = self._levels
        purchases = {disk_key(entry.row): entry for entry in self._result.purchases if has_hard_limit(entry.row)}
        full = [disk_key(levels.rows[index]) for index in levels.first_full()]
        at_risk = {disk_key(disk) for i, disk in enumerate(levels.rows) if np.isfinite(levels.dates[FULL, i, P10])}
        due = [purchases[key] for key in full if key in purchases]
        return due or [purchase for key, purchase in purchases.items() if key in at_risk][:1]

    def _plan_resize(self, purchases: Sequence[Purchase], field: SizeField | None) -> TrialFinding:
        """Return the resize to try. Several *purchases* share the *field* of their size."""
        largest = replace(purchases[0], needed_bytes=max(purchase.needed_bytes for purchase in purchases))
        text, changes = self._describe_resize(largest, field)
        subjects = tuple(disk_key(purchase.row) for purchase in purchases)
        candidate = Fix(Label.TO_DO, text, changes=tuple(changes))
        return TrialFinding(subjects, (_measure_disk(largest.row),), [candidate], self._describe_gain)

    def _move_backups(self, name: str, filled: Sequence[TrialFinding]) -> Fix | None:
        """Return the tried move of the backups *name* off the disks that they have *filled*, if one then lasts."""
        candidate = Fix(
            Label.TO_DO,
            f"Store the {name} backups off the node, such as in object storage",
            changes=(to_change(Shorthand.for_backup(name)),),
            assumes=(f"the backups {name} have a place off the node, and the Model then gets offNode: true for them",),
        )
        tried = self._try([replace(finding, candidates=[candidate]) for finding in filled])
        return next((fix for fix in tried if any(_lasts_with(fix, finding) for finding in filled)), None)

    def _describe_gain(self, before: float, after: float) -> str:
        horizon = describe_horizon(self._levels.horizon_days)
        return f"the chance of a full disk within {horizon} falls from {before:.0%} to {after:.0%}"

    def _describe_resize(self, purchase: Purchase, field: SizeField | None) -> tuple[str, Sequence[Change]]:
        """Say what size the disk of *purchase* needs by when. Also return the changes, if they suffice."""
        disk, size = purchase.row, round_size(purchase.needed_bytes)
        deadline = describe_day(purchase.by_days, self._start, is_deadline=True)
        if disk.unused_images and disk.unused_images.limit == ALERT_SHARE:  # Reaching 85% only removes images.
            deadline = "before it is full"
        needed, name = f"{size} {deadline}", name_storage(disk)
        if disk.kind == "etcd" and disk.workload and purchase.needed_bytes > MAX_ADVISED_QUOTA_BYTES:
            maximum = f"the advised maximum of --quota-backend-bytes, {format_size(MAX_ADVISED_QUOTA_BYTES)}"
            return f"Compact and defragment {disk.name} {deadline}. It outgrows even {maximum}", ()
        if disk.kind == "etcd":
            return f"Compact and defragment {disk.workload or 'etcd'}, or raise --quota-backend-bytes to {needed}", ()
        if purchase.small_disks:
            resize = (
                describe_operator_resize(field, needed, disk.expansion) if field else f"Resize the {name} to {needed}"
            )
            return f"{resize}. Its replicas would not fit, so {_describe_small_disks(purchase.small_disks)}", ()
        if field:
            return f"{describe_operator_resize(field, needed, disk.expansion)}", ()
        if volumes := self._result.find_oversized_volumes(disk):
            check = f" which disk holds {listed(volumes, 2)}. If it is the {name}, resize that to {needed}"
            return Sentence("Check with ", Command("df"), check), ()
        if disk.kind == "volume" and disk.expansion.is_rejected:
            return f"{propose_larger_volume(disk.name, disk.expansion)}. It needs {needed}", ()
        [step] = plan_storage([purchase], self._cluster)
        return f"Resize the {name} to {needed}", step.changes

    def _try(self, resizes: Sequence[TrialFinding]) -> list[Fix]:
        if not resizes:
            return []

        def ask(changed: ChangedCluster) -> TrialReply:
            return TrialReply({}, measured=self._forecast_again(changed))

        today = TrialReply({}, measured=_read_chances(self._levels))
        return try_fix(Question(self._case, today, ask, checks_cluster=False), resizes)

    def _forecast_again(self, changed: ChangedCluster) -> dict[Measure, float | None]:
        """Forecast the disks that the changes are for."""
        case, levels = changed.case, self._levels
        draws = RandomDraws(Streams(case.scenario.seed), levels.paths)
        planned = build_storage_plan(changed.start.state, case.model, draws, from_traffic=self._result.from_traffic)
        measures = {finding.measures[0] for finding in changed.findings}
        rows = [index for index, disk in enumerate(planned.rows) if _measure_disk(disk) in measures]
        before = _read_chances(levels)
        after = (
            _read_chances(forecast_plan(planned.select_rows(rows), levels.horizon_days, levels.paths)) if rows else {}
        )
        # A size that was measured stays as it is, whatever the manifest says. That leaves a resize undecided.
        return {key: after[key] if after.get(key, before[key]) != before[key] else None for key in measures}


def _measure_disk(disk: StorageRow) -> Measure:
    return Measure(DISKS.name, "full_probability", (("name", disk.name), ("kind", disk.kind)))


def _read_chances(levels: Forecast) -> dict[Measure, float]:
    return {_measure_disk(disk): float(levels.reached[FULL, index]) for index, disk in enumerate(levels.rows)}


def _lasts_with(fix: Fix, disk: TrialFinding) -> bool:
    chances = (finding.after for finding in fix.findings if finding.measure == disk.measures[0])
    return any(chance is not None and chance < MAX_LASTING_CHANCE for chance in chances)


def _advise_on_retention(retention: ShorterRetention) -> Fix:
    """Offer a shorter *retention* as the quick remedy beside a move or a resize."""
    backup = retention.backup
    new_reach, old_reach = (_format_reach(keep * backup.every_days) for keep in (retention.keep, backup.keep))
    text = (
        f"If that must wait, keep {retention.keep} copies of {backup.name} instead of {backup.keep}. "
        f"They then reach back only {new_reach} instead of {old_reach}."
    )
    change = Change("set", f"model:backups[{backup.name}].keep={retention.keep}")
    return Fix(Label.TO_DO, text, (disk_key(retention.row),), changes=(change,))


def _format_reach(days: float) -> str:
    return f"{days:.4g} days" if days > 1 else human_duration(days * DAY_S)


def _describe_small_disks(disks: Sequence[SmallDisk]) -> str:
    """Say which of Longhorn's disks must grow, and to what size."""
    nodes_by_size = dict[str, list[str]]()
    for disk in disks:
        needed = format_bytes_like(disk.needed_bytes * ROUNDING_MARGIN, disk.size_bytes)
        nodes_by_size.setdefault(needed, []).append(disk.node)
    parts = [f"on {listed(nodes)} to {needed}" for needed, nodes in nodes_by_size.items()]
    return f"first enlarge Longhorn's {plural(len(disks), 'disk', 'disks')} {', and '.join(parts)}"


def _advise_on_trends(
    trends: TrendForecast, needed_bytes: Mapping[str, float], advised: Container[str]
) -> Iterator[Fix]:
    """Yield the advice on *trends*, except on the limits whose keys are *advised* already.

    *needed_bytes* has the size that lasts the horizon, by key. The PVCs that one field sizes share their advice.
    """
    groups = defaultdict[object, list[TrendLimit]](list)
    for limit in trends.warned:
        is_left_to_plan = bool(limit.cause and trends.unplanned)  # It calls for a plan at its own rate.
        if trend_key(limit) not in advised and not is_left_to_plan:
            groups[limit.size_field or trend_key(limit)].append(limit)
    for limits in groups.values():
        first, subjects = limits[0], tuple(dict.fromkeys(map(trend_key, limits)))
        if first.is_storage:
            text = _describe_resize(limits, max(needed_bytes.get(key, 0.0) for key in subjects), trends.horizon_days)
        else:
            text = _describe_relief(first, is_growing=first in trends.reached)
        yield Fix(Label.TO_DO, text, subjects)
    for growth in trends.unplanned[:1]:
        text = Sentence("Plan for that growth with ", load_option(growth.measured, "measured"), ".")
        yield Fix(Label.TO_DO, text, (Subject.UNPLANNED_GROWTH,))
    if trends.is_undecided:
        text = f"At least {MIN_DAYS} days of history, such as " + describe_history(FULL_WITHIN_DAYS) + "."
        yield Fix(Label.NEEDS, text, (Subject.SHORT_HISTORY,))


def _describe_resize(limits: Sequence[TrendLimit], needed_bytes: float, horizon_days: int) -> str:
    """Give the *limits* that share a size one for three months, or else the *needed_bytes* for the whole horizon.

    A volume cannot shrink again, and a few days of history say little about the next years.
    """
    first = limits[0]
    levels = [limit.level + SOON_DAYS * limit.trend.per_day[2] for limit in limits if limit.trend]
    soon_bytes = min(max(levels, default=0.0) / ALERT_SHARE, needed_bytes)
    if needed_bytes <= first.limit or first.kind is LimitKind.QUOTA:
        return f"{describe_storage_fix(first)}."
    size, period = round_size(needed_bytes), describe_horizon(horizon_days)
    if first.limit + first.reserved_bytes < soon_bytes < needed_bytes:
        size, period = round_size(soon_bytes), "3 months"
    return f"{describe_storage_fix(first, size)}. At this growth, {size} lasts {period}."


def _describe_relief(limit: TrendLimit, *, is_growing: bool) -> str:
    if limit.cause:
        return Sentence(str(propose_for_overload(limit.cause)), ".")
    if limit.kind is LimitKind.NODE_MEMORY:
        return "Raise memory requests to what pods use, and add nodes for the pods that no longer fit."
    container = f" (container {limit.container})" if limit.container else ""
    name, size = f"{limit.object}{container}", human_bytes(limit.limit)
    more = f"run it on a node with more than {size}" if limit.fills_node else f"raise its memory limit above {size}"
    return f"Find out why the memory of {name} grows, or {more}." if is_growing else f"For {name}, {more}."
