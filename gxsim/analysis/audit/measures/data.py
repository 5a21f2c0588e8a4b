"""Measures of stored data: growth, retention, backups, replication and data loss."""

import math
import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from typing import TypeVar

from gxsim.analysis.audit.lines import Lines, container_lines, entry_lines, model_lines
from gxsim.analysis.audit.measure import AS_GIVEN, Measure, Measured, Range, is_chosen, not_measured
from gxsim.analysis.audit.measures.volumes import forecast_command, workloads_of
from gxsim.analysis.audit.quantities import BYTES, DURATION, NUMBER, shown_range
from gxsim.analysis.audit.subject import Subject
from gxsim.kube.datastores.catalog import command_line
from gxsim.loader.files.fields import unknown_name
from gxsim.model.spec.storage import Backup, Growth, SampleStore, Store
from gxsim.simulation.storage import figures
from gxsim.simulation.storage.amounts import span
from gxsim.simulation.storage.drivers import Ends
from gxsim.simulation.storage.rpo_rto import LOSSES, Exposure, Loss, exposures, in_force
from gxsim.util.units import duration_s, human_duration, listed

Entry = TypeVar("Entry", Growth, Backup, SampleStore, Store)
_RETENTION = re.compile(r"--storage\.tsdb\.retention\.time[= ](\w+)")
_BACKUP_IS_INPUT = "whether backups actually run as configured in the Model"


def _cluster(subject: Subject) -> figures.Cluster:
    return figures.Cluster.of(subject.placed.state, subject.case.model)


def _exposures(subject: Subject) -> dict[tuple[str, str, Loss], Exposure]:
    """Compute the data loss of each workload, keyed by namespace, workload and kind of failure."""
    return in_force(exposures(subject.placed.state, subject.case.model, Ends()))


def _about(entries: Iterable[Entry], workloads: Iterable[str]) -> list[Entry]:
    """Return the Model *entries* that apply to any of the *workloads*."""
    return [
        entry
        for entry in entries
        if any(fnmatchcase(workload, f"{entry.namespace}/{entry.workload}") for workload in workloads)
    ]


def _growth_of(subject: Subject, patterns: str, name: str = "") -> list[Growth]:
    """Return the growth entries of the matching workloads, optionally only those called *name*."""
    entries = _about(subject.once(_cluster).model.growth, workloads_of(subject, patterns))
    known = sorted({entry.name for entry in entries})
    if entries and name and name not in known:
        raise ValueError(f"no growth of {patterns} is named {name!r}; {unknown_name(name, known)}")
    return [entry for entry in entries if name in ("", entry.name)]


def _samples_of(subject: Subject, patterns: str) -> list[SampleStore]:
    """Return the Model's Prometheus sample store if it belongs to a matching workload, as a list."""
    monitoring = subject.case.model.monitoring
    return _about([monitoring.store] if monitoring and monitoring.store else [], workloads_of(subject, patterns))


def _backups_of(subject: Subject, patterns: str, name: str = "") -> list[Backup]:
    """Return, for each matching workload, its backup called *name*, or else the one that a restore would use."""
    workloads = sorted(workloads_of(subject, patterns))
    backups = _about(subject.case.model.backups, workloads)
    known = sorted({backup.name for backup in backups})
    if backups and name and name not in known:
        raise ValueError(f"no backup of {patterns} is named {name!r}; {unknown_name(name, known)}")
    named = [backup for backup in backups if name in ("", backup.name)]
    return list(dict.fromkeys(first for workload in workloads for first in _about(named, [workload])[:1]))


def _lines(subject: Subject, section: str, entries: Iterable[Growth | Backup], field: str) -> Lines:
    """Locate *field* in these *entries* of the Model's list *section*."""
    keys = ({"name": entry.name, "namespace": entry.namespace, "workload": entry.workload} for entry in entries)
    return tuple(line for key in keys for line in entry_lines(subject, section, field, **key))


def _lacks(section: str, patterns: str) -> Measured:
    return not_measured(f"The Model has no {section} for {patterns}.", lacking=f"{section} in the Model")


def _without_backup(subject: Subject, patterns: str, value: float) -> Measured:
    """Return *value* if the Model says that no matching workload has a backup. Otherwise the result is unknown."""
    stores = [_about(subject.case.model.stores, [workload])[:1] for workload in sorted(workloads_of(subject, patterns))]
    if not (stores and all(first and first[0].no_backup for first in stores)):
        return _lacks("backups", patterns)
    return Measured(
        value=value, evidence="There is no backup; the Model's store sets noBackup.", command=forecast_command(subject)
    )


def _chosen_amounts(entries: Sequence[Growth]) -> str:
    """Describe the growth *entries* whose amounts are assumed, for ``depends_on``. Return "" if none are."""
    names = sorted({entry.name for entry in entries if is_chosen(entry.source)})
    return f"the amount of {listed(names, 3)}, {AS_GIVEN}" if names else ""


def _around(ranges: Iterable[Range]) -> Range:
    """Return the smallest range that contains all *ranges*."""
    lows, highs = zip(*ranges, strict=True)
    return min(lows), max(highs)


def _daily_growth(subject: Subject, patterns: str, name: str) -> Measured:
    """Measure the bytes per day that the growth entry *name* adds to each volume of the matching workloads."""
    if not (entries := _growth_of(subject, patterns, name)):
        return _lacks("growth", patterns)
    rates = _around(entry.per_day_bytes for entry in entries)
    return Measured(
        value=rates,
        evidence=f"The Model sets {span(*rates)} of {name} a day; manifests do not show data growth.",
        depends_on="the growth measured in production",
        command=forecast_command(subject),
    )


def _monthly_growth(subject: Subject, patterns: str) -> Measured:
    """Measure the bytes per month that all volumes of the matching workloads grow by, before retention."""
    cluster, workloads = subject.once(_cluster), workloads_of(subject, patterns)
    volumes = [volume for volume in cluster.places if f"{volume.namespace}/{volume.workload}" in workloads]
    cluster, entries = replace(cluster, places=volumes), _growth_of(subject, patterns)
    entries = [entry for entry in entries if entry.per_day_bytes[1] and any(volume.grows(entry) for volume in volumes)]
    if not (month := figures.growth_of_all(cluster, entries)):
        return _lacks("growth", patterns)
    measured_growth = figures.growth_of_all(cluster, [entry for entry in entries if not is_chosen(entry.source)])
    how = month.how if len(entries) <= 2 else f"{len(entries)} growth entries on {len(volumes)} volumes"
    return Measured(
        value=month.amount,
        evidence=f"In the Model, {how} add {span(*month.amount)} a month.",
        depends_on=_chosen_amounts(entries),
        bounds=(measured_growth.amount[0] if measured_growth else 0.0, math.inf),
        command=forecast_command(subject),
    )


def _kept_data(subject: Subject, patterns: str) -> Measured:
    """Measure the bytes that retention leaves on a volume of the matching workloads."""
    cluster, entries = subject.once(_cluster), _growth_of(subject, patterns)
    kept, assumed = figures.kept_growth(cluster, entries), _chosen_amounts(entries)
    for store in _samples_of(subject, patterns):
        kept = figures.kept_samples(cluster)
        has_assumed_series = any(is_chosen(series.source) for series in store.series)
        assumed = f"the number of series, {AS_GIVEN}" if has_assumed_series else ""
    if kept is None:
        return _lacks("growth", patterns)
    evidence = f"The volume keeps {kept.how} = {span(*kept.amount)}."
    return Measured(value=kept.amount, evidence=evidence, depends_on=assumed, command=forecast_command(subject))


def _retention(subject: Subject, patterns: str) -> Measured:
    """Measure how long the matching workloads keep data: from Prometheus's flag, or else from the Model."""
    workloads = workloads_of(subject, patterns)
    matching = (workload for workload in subject.placed.state.cluster.workloads if workload.key in workloads)
    flags = [flag for workload in matching if (flag := _RETENTION.search(command_line(workload.template)))]
    if flags and len(flags) == len(workloads):
        times_s = [duration_s(flag[1]) for flag in flags]
        evidence, lines = f"The pod runs with {flags[0][0]}.", container_lines(subject, sorted(workloads), "args")
        return Measured(value=(min(times_s), max(times_s)), of_each=True, evidence=evidence, read_from=lines)
    times_s = [entry.retention_s or math.inf for entry in _growth_of(subject, patterns) if entry.per_day_bytes[1]]
    if not (times_s := times_s + [store.retention_s for store in _samples_of(subject, patterns)]):
        return _lacks("growth", patterns)
    ends = min(times_s), max(times_s)
    rule = "nothing is removed" if math.isinf(ends[0]) else f"data is removed after {shown_range(DURATION, *ends)}"
    evidence = f"The Model says that {rule}; no setting of {patterns} confirms this."
    lines = _lines(subject, "growth", _growth_of(subject, patterns), "retention")
    lines += model_lines(subject, "monitoring", "store", "retention") if _samples_of(subject, patterns) else ()
    return Measured(
        value=ends, evidence=evidence, depends_on="whether data is removed as the Model says", read_from=lines
    )


def _backup_interval(subject: Subject, patterns: str, name: str = "") -> Measured:
    """Measure the time between backups of the matching workloads."""
    if not (backups := _backups_of(subject, patterns, name)):
        return _without_backup(subject, patterns, math.inf)
    every_s = _around((backup.every_s, backup.every_s) for backup in backups)
    max_loss = human_duration(max(backup.every_s + backup.copy_s[1] for backup in backups))
    namespaces = {backup.namespace for backup in backups}
    has_job = any(
        workload.cron and workload.namespace in namespaces for workload in subject.placed.state.cluster.workloads
    )
    evidence = f"The interval comes from the Model{'' if has_job else ', and there is no CronJob'}"
    evidence += f"; a restore loses up to {max_loss}"
    evidence += "." if all(backup.off_node for backup in backups) else ", and a disk failure also destroys the copies."
    return Measured(value=every_s, evidence=evidence, depends_on=_BACKUP_IS_INPUT, command=forecast_command(subject))


def _backups_kept(subject: Subject, patterns: str, name: str = "") -> Measured:
    """Measure how many backups of the matching workloads are retained."""
    if not (backups := _backups_of(subject, patterns, name)):
        return _without_backup(subject, patterns, 0)
    period = figures.reach(backups[0])
    return Measured(
        value=_around((backup.keep, backup.keep) for backup in backups),
        evidence=f"The count comes from the Model: {period.how} cover {human_duration(period.amount[0])}.",
        depends_on=_BACKUP_IS_INPUT,
        read_from=_lines(subject, "backups", backups, "keep"),
    )


def _backup_reach(subject: Subject, patterns: str, name: str = "") -> Measured:
    """Measure the shortest period that the retained backups of a matching workload cover."""
    if not (backups := _backups_of(subject, patterns, name)):
        return _without_backup(subject, patterns, 0)
    coverage, backup = min(((figures.reach(backup), backup) for backup in backups), key=lambda pair: pair[0].amount)
    evidence = f"The Model's {backup.name} has {coverage.how} = {human_duration(coverage.amount[0])}."
    return Measured(value=coverage.amount, evidence=evidence, command=forecast_command(subject))


def _backup_size(subject: Subject, patterns: str, name: str = "") -> Measured:
    """Measure the total size of the retained backups of the largest matching volume."""
    cluster, backups = subject.once(_cluster), _backups_of(subject, patterns, name)
    if not backups or not all(figures.saved_by(cluster, backup) for backup in backups):
        return _lacks("growth" if backups else "backups", patterns)
    size = max(figures.kept_copies(cluster, backup) for backup in backups)
    assumed = _chosen_amounts([entry for backup in backups for entry in figures.saved_by(cluster, backup)])
    if not assumed and any(is_chosen(backup.source) for backup in backups):
        assumed = f"the size of a backup, {AS_GIVEN}"
    evidence = f"{size.how} = {span(*size.amount)}."
    return Measured(value=size.amount, evidence=evidence, depends_on=assumed, command=forecast_command(subject))


def _restore_time(subject: Subject, patterns: str, name: str = "") -> Measured:
    """Measure the longest time to restore a backup of the matching workloads."""
    cluster, restores = subject.once(_cluster), []
    for backup in _backups_of(subject, patterns, name):
        store, saved = figures.store_of(cluster, backup), figures.saved_by(cluster, backup)
        if not (store and saved and (duration := figures.restore(cluster, backup, store))):
            why = f"The Model does not say how much {backup.name} holds, or how fast it restores."
            return not_measured(why, lacking="growth and restoreRate in the Model")
        rate = f"the restore rate, {AS_GIVEN}" if is_chosen(store.source) else ""
        restores.append((duration, _chosen_amounts(saved) or rate))
    if not restores:
        return _lacks("backups", patterns)
    duration, _ = max(restores, key=lambda restore: restore[0].amount[1])
    return Measured(
        value=duration.amount,
        evidence=f"Restoring {duration.how} takes {shown_range(DURATION, *duration.amount)}.",
        depends_on=next((assumed for _, assumed in restores if assumed), ""),
        command=forecast_command(subject),
    )


def _exposed(subject: Subject, patterns: str, loss: str) -> list[Exposure]:
    """Return the data loss that the failure *loss* causes for each matching workload with a volume.

    Return [] unless the Model describes all of them.
    """
    workloads, known = workloads_of(subject, patterns), subject.once(_exposures)
    holders = {f"{volume.namespace}/{volume.workload}" for volume in subject.once(_cluster).places} & workloads
    exposures = [
        exposure
        for exposure in known.values()
        if exposure.loss == loss and f"{exposure.namespace}/{exposure.workload}" in holders
    ]
    return exposures if len(exposures) == len(holders) else []


def _writes_lost(subject: Subject, patterns: str, loss: str) -> Measured:
    """Measure the longest window of acknowledged writes that the failure *loss* destroys (the RPO)."""
    losses = {title.split(",")[0]: title for title in LOSSES[:-1]}
    if loss not in losses:
        raise ValueError(f"unknown loss {loss!r}; expected one of {', '.join(losses)}")
    exposed = _exposed(subject, patterns, losses[loss])
    if not exposed or any(exposure.is_unknown for exposure in exposed):
        return _lacks("backups" if exposed else "stores", patterns)
    worst = max(exposed, key=lambda exposure: exposure.lost_s.max())
    return Measured(
        value=(float(worst.lost_s.min()), float(worst.lost_s.max())),
        evidence=f"{worst.workload} (store '{worst.store.name}' in the Model), {loss}: {worst.how}.",
        depends_on=f"how it persists its data, {AS_GIVEN}" if is_chosen(worst.store.source) else "",
        command=forecast_command(subject),
    )


def _data_replicas(subject: Subject, patterns: str) -> Measured:
    """Measure how many other pods hold a copy of the data of each matching workload."""
    if not (exposed := _exposed(subject, patterns, "disk lost")):
        return _lacks("stores", patterns)
    weakest = min(exposed, key=lambda exposure: exposure.store.replicas)
    return Measured(
        value=_around((exposure.store.replicas, exposure.store.replicas) for exposure in exposed),
        of_each=True,
        evidence=f"The Model gives {weakest.workload} {weakest.store.replicas or 'no'} replicas; "
        f"if its disk fails, {weakest.how}.",
        command=forecast_command(subject),
    )


_OF_BACKUP = ("PODS", "[BACKUP]")
MEASURES = {
    "daily_growth": Measure(
        BYTES, ("PODS", "GROWTH"), "Daily growth of each volume from one `growth` entry of the Model", _daily_growth
    ),
    "monthly_growth": Measure(
        BYTES, ("PODS",), "Total monthly growth of their volumes, before retention", _monthly_growth
    ),
    "kept_data": Measure(
        BYTES, ("PODS",), "Data retained on a volume; one year of growth if nothing is removed", _kept_data
    ),
    "retention": Measure(DURATION, ("PODS",), "Retention period of their data, or never", _retention),
    "backup_interval": Measure(
        DURATION,
        _OF_BACKUP,
        "Interval between backups; BACKUP defaults to the first that covers them",
        _backup_interval,
    ),
    "backups_kept": Measure(NUMBER, _OF_BACKUP, "Number of backups retained", _backups_kept),
    "backup_reach": Measure(DURATION, _OF_BACKUP, "Minimum period that the retained backups cover", _backup_reach),
    "backup_size": Measure(BYTES, _OF_BACKUP, "Size of the retained backups of the largest volume", _backup_size),
    "restore_time": Measure(DURATION, _OF_BACKUP, "Longest time to restore a backup", _restore_time),
    "writes_lost": Measure(
        DURATION,
        ("PODS", "LOSS"),
        "Window of acknowledged writes lost (RPO) after `pod crash`, `node lost`, `claim deleted` or `disk lost`",
        _writes_lost,
    ),
    "data_replicas": Measure(NUMBER, ("PODS",), "Additional copies of their data in other pods", _data_replicas),
}
