"""Measures of stored data: growth, retention, backups, replication and data loss."""

import math
import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase

from gxsim.commands.studies.audit.measure import (
    ASSUMPTION_SUFFIX,
    Measurement,
    MeasureTopic,
    Range,
    is_assumed,
    not_measured,
)
from gxsim.commands.studies.audit.measures.volumes import forecast_command, require_pvc_owners
from gxsim.commands.studies.audit.quantities import BYTES, DURATION, NUMBER, format_range
from gxsim.commands.studies.audit.source_lines import SourceLines, container_lines, entry_lines, model_lines
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.kube.datastores.catalog import command_line
from gxsim.loader.files.fields import suggest_name
from gxsim.model.spec.storage import Backup, Growth, SampleStore, Store
from gxsim.simulation.storage import estimates
from gxsim.simulation.storage.byte_format import format_byte_range
from gxsim.simulation.storage.growth_drivers import RangeEnds
from gxsim.simulation.storage.rpo_rto import (
    STORAGE_FAILURES,
    Exposure,
    StorageFailure,
    compute_exposures,
    index_current_exposures,
)
from gxsim.util.units import duration_s, human_duration, listed

_RETENTION = re.compile(r"--storage\.tsdb\.retention\.time[= ](\w+)")
_BACKUP_IS_INPUT = "whether backups actually run as configured in the Model"
MEASURES = MeasureTopic()


def _storage_model(subject: AuditSubject) -> estimates.StorageInputs:
    return estimates.StorageInputs.from_state(subject.placed.state, subject.case.model)


def _exposures(subject: AuditSubject) -> dict[tuple[str, str, StorageFailure], Exposure]:
    """Compute the data loss of each workload, keyed by namespace, workload and kind of failure."""
    return index_current_exposures(compute_exposures(subject.placed.state, subject.case.model, RangeEnds()))


def _entries_for[Entry: (Growth, Backup, SampleStore, Store)](
    entries: Iterable[Entry], workloads: Iterable[str]
) -> list[Entry]:
    """Return the Model *entries* that apply to any of the *workloads*."""
    return [
        entry
        for entry in entries
        if any(fnmatchcase(workload, f"{entry.namespace}/{entry.workload}") for workload in workloads)
    ]


def _growth_entries(subject: AuditSubject, patterns: str, name: str = "") -> list[Growth]:
    """Return the growth entries of the matching workloads, optionally only those called *name*."""
    entries = _entries_for(subject.cached(_storage_model).model.growth, require_pvc_owners(subject, patterns))
    known = sorted({entry.name for entry in entries})
    if entries and name and name not in known:
        raise ValueError(f"no growth of {patterns} is named {name!r}; {suggest_name(name, known)}")
    return [entry for entry in entries if name in ("", entry.name)]


def _sample_stores(subject: AuditSubject, patterns: str) -> list[SampleStore]:
    """Return the Model's Prometheus sample store if it belongs to a matching workload, as a list."""
    monitoring = subject.case.model.monitoring
    return _entries_for(
        [monitoring.store] if monitoring and monitoring.store else [], require_pvc_owners(subject, patterns)
    )


def _find_backups(subject: AuditSubject, patterns: str, name: str = "") -> list[Backup]:
    """Return, for each matching workload, its backup called *name*, or else the one that a restore would use."""
    workloads = sorted(require_pvc_owners(subject, patterns))
    backups = _entries_for(subject.case.model.backups, workloads)
    known = sorted({backup.name for backup in backups})
    if backups and name and name not in known:
        raise ValueError(f"no backup of {patterns} is named {name!r}; {suggest_name(name, known)}")
    named = [backup for backup in backups if name in ("", backup.name)]
    return list(dict.fromkeys(first for workload in workloads for first in _entries_for(named, [workload])[:1]))


def _entry_field_lines(
    subject: AuditSubject, section: str, entries: Iterable[Growth | Backup], field: str
) -> SourceLines:
    """Locate *field* in these *entries* of the Model's list *section*."""
    keys = ({"name": entry.name, "namespace": entry.namespace, "workload": entry.workload} for entry in entries)
    return tuple(line for key in keys for line in entry_lines(subject, section, field, **key))


def _missing_from_model(section: str, patterns: str) -> Measurement:
    return not_measured(f"The Model has no {section} for {patterns}.", lacking=f"{section} in the Model")


def _without_backup(subject: AuditSubject, patterns: str, value: float) -> Measurement:
    """Return a measurement of *value* if the Model sets noBackup for all matching workloads, or else an unknown one."""
    stores = [
        _entries_for(subject.case.model.stores, [workload])[:1]
        for workload in sorted(require_pvc_owners(subject, patterns))
    ]
    if not (stores and all(first and first[0].no_backup for first in stores)):
        return _missing_from_model("backups", patterns)
    return Measurement(
        value=value, evidence="There is no backup; the Model's store sets noBackup.", command=forecast_command(subject)
    )


def _describe_assumed_growth(entries: Sequence[Growth]) -> str:
    """Describe the growth *entries* whose amounts are assumed, for ``depends_on``. Return "" if none are."""
    names = sorted({entry.name for entry in entries if is_assumed(entry.source)})
    return f"the amount of {listed(names, 3)}, {ASSUMPTION_SUFFIX}" if names else ""


def _enclosing_range(ranges: Iterable[Range]) -> Range:
    """Return the smallest range that contains all *ranges*."""
    lows, highs = zip(*ranges, strict=True)
    return min(lows), max(highs)


@MEASURES.declare(
    "daily_growth(PODS, GROWTH)", BYTES, "Daily growth of each volume from one `growth` entry of the Model"
)
def _measure_daily_growth(subject: AuditSubject, patterns: str, name: str) -> Measurement:
    """Measure the bytes per day that the growth entry *name* adds to each volume of the matching workloads."""
    if not (entries := _growth_entries(subject, patterns, name)):
        return _missing_from_model("growth", patterns)
    rates = _enclosing_range(entry.per_day_bytes for entry in entries)
    return Measurement(
        value=rates,
        evidence=f"The Model sets {format_byte_range(*rates)} of {name} a day; manifests do not show data growth.",
        depends_on="the growth measured in production",
        command=forecast_command(subject),
    )


@MEASURES.declare("monthly_growth(PODS)", BYTES, "Total monthly growth of their volumes, before retention")
def _measure_monthly_growth(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the bytes per month that all volumes of the matching workloads grow by, before retention."""
    cluster, workloads = subject.cached(_storage_model), require_pvc_owners(subject, patterns)
    volumes = [volume for volume in cluster.places if f"{volume.namespace}/{volume.workload}" in workloads]
    cluster, entries = replace(cluster, places=volumes), _growth_entries(subject, patterns)
    entries = [
        entry for entry in entries if entry.per_day_bytes[1] and any(volume.matches_growth(entry) for volume in volumes)
    ]
    if not (month := estimates.monthly_growth(cluster, entries)):
        return _missing_from_model("growth", patterns)
    measured_growth = estimates.monthly_growth(cluster, [entry for entry in entries if not is_assumed(entry.source)])
    how = month.how if len(entries) <= 2 else f"{len(entries)} growth entries on {len(volumes)} volumes"
    return Measurement(
        value=month.amount,
        evidence=f"In the Model, {how} add {format_byte_range(*month.amount)} a month.",
        depends_on=_describe_assumed_growth(entries),
        bounds=(measured_growth.amount[0] if measured_growth else 0.0, math.inf),
        command=forecast_command(subject),
    )


@MEASURES.declare("kept_data(PODS)", BYTES, "Data retained on a volume; one year of growth if nothing is removed")
def _measure_retained_data(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the bytes that retention leaves on a volume of the matching workloads."""
    cluster, entries = subject.cached(_storage_model), _growth_entries(subject, patterns)
    kept, assumed = estimates.retained_data_size(cluster, entries), _describe_assumed_growth(entries)
    for store in _sample_stores(subject, patterns):
        kept = estimates.retained_sample_size(cluster)
        has_assumed_series = any(is_assumed(series.source) for series in store.series)
        assumed = f"the number of series, {ASSUMPTION_SUFFIX}" if has_assumed_series else ""
    if kept is None:
        return _missing_from_model("growth", patterns)
    evidence = f"The volume keeps {kept.how} = {format_byte_range(*kept.amount)}."
    return Measurement(value=kept.amount, evidence=evidence, depends_on=assumed, command=forecast_command(subject))


@MEASURES.declare("retention(PODS)", DURATION, "Retention period of their data, or never")
def _measure_retention(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure how long the matching workloads keep data: from Prometheus's flag, or else from the Model."""
    workloads = require_pvc_owners(subject, patterns)
    matching = (workload for workload in subject.placed.state.cluster.workloads if workload.key in workloads)
    flags = [flag for workload in matching if (flag := _RETENTION.search(command_line(workload.template)))]
    if flags and len(flags) == len(workloads):
        times_s = [duration_s(flag[1]) for flag in flags]
        evidence, lines = f"The pod runs with {flags[0][0]}.", container_lines(subject, sorted(workloads), "args")
        return Measurement(value=(min(times_s), max(times_s)), is_per_object=True, evidence=evidence, read_from=lines)
    times_s = [entry.retention_s or math.inf for entry in _growth_entries(subject, patterns) if entry.per_day_bytes[1]]
    if not (times_s := times_s + [store.retention_s for store in _sample_stores(subject, patterns)]):
        return _missing_from_model("growth", patterns)
    ends = min(times_s), max(times_s)
    rule = "nothing is removed" if math.isinf(ends[0]) else f"data is removed after {format_range(DURATION, *ends)}"
    evidence = f"The Model says that {rule}; no setting of {patterns} confirms this."
    lines = _entry_field_lines(subject, "growth", _growth_entries(subject, patterns), "retention")
    lines += model_lines(subject, "monitoring", "store", "retention") if _sample_stores(subject, patterns) else ()
    return Measurement(
        value=ends, evidence=evidence, depends_on="whether data is removed as the Model says", read_from=lines
    )


@MEASURES.declare(
    "backup_interval(PODS, [BACKUP])",
    DURATION,
    "Interval between backups; BACKUP defaults to the first that covers them",
)
def _measure_backup_interval(subject: AuditSubject, patterns: str, name: str = "") -> Measurement:
    """Measure the time between backups of the matching workloads.

    *name* selects a backup of the Model. By default, the one that a restore would use is measured.
    """
    if not (backups := _find_backups(subject, patterns, name)):
        return _without_backup(subject, patterns, math.inf)
    every_s = _enclosing_range((backup.every_s, backup.every_s) for backup in backups)
    max_loss = human_duration(max(backup.every_s + backup.copy_s[1] for backup in backups))
    namespaces = {backup.namespace for backup in backups}
    has_job = any(
        workload.cron and workload.namespace in namespaces for workload in subject.placed.state.cluster.workloads
    )
    evidence = f"The interval comes from the Model{'' if has_job else ', and there is no CronJob'}"
    evidence += f"; a restore loses up to {max_loss}"
    evidence += "." if all(backup.off_node for backup in backups) else ", and a disk failure also destroys the copies."
    return Measurement(value=every_s, evidence=evidence, depends_on=_BACKUP_IS_INPUT, command=forecast_command(subject))


@MEASURES.declare("backups_kept(PODS, [BACKUP])", NUMBER, "Number of backups retained")
def _measure_backup_count(subject: AuditSubject, patterns: str, name: str = "") -> Measurement:
    """Measure how many backups of the matching workloads are retained.

    *name* selects a backup of the Model. By default, the one that a restore would use is measured.
    """
    if not (backups := _find_backups(subject, patterns, name)):
        return _without_backup(subject, patterns, 0)
    period = estimates.backup_retention(backups[0])
    return Measurement(
        value=_enclosing_range((backup.keep, backup.keep) for backup in backups),
        evidence=f"The count comes from the Model: {period.how} cover {human_duration(period.amount[0])}.",
        depends_on=_BACKUP_IS_INPUT,
        read_from=_entry_field_lines(subject, "backups", backups, "keep"),
    )


@MEASURES.declare("backup_reach(PODS, [BACKUP])", DURATION, "Minimum period that the retained backups cover")
def _measure_backup_coverage(subject: AuditSubject, patterns: str, name: str = "") -> Measurement:
    """Measure the shortest period that the retained backups of a matching workload cover.

    *name* selects a backup of the Model. By default, the one that a restore would use is measured.
    """
    if not (backups := _find_backups(subject, patterns, name)):
        return _without_backup(subject, patterns, 0)
    coverage, backup = min(
        ((estimates.backup_retention(backup), backup) for backup in backups), key=lambda pair: pair[0].amount
    )
    evidence = f"The Model's {backup.name} has {coverage.how} = {human_duration(coverage.amount[0])}."
    return Measurement(value=coverage.amount, evidence=evidence, command=forecast_command(subject))


@MEASURES.declare("backup_size(PODS, [BACKUP])", BYTES, "Size of the retained backups of the largest volume")
def _measure_backup_size(subject: AuditSubject, patterns: str, name: str = "") -> Measurement:
    """Measure the total size of the retained backups of the largest matching volume.

    *name* selects a backup of the Model. By default, the one that a restore would use is measured.
    """
    cluster, backups = subject.cached(_storage_model), _find_backups(subject, patterns, name)
    if not backups or not all(estimates.backed_up_growth(cluster, backup) for backup in backups):
        return _missing_from_model("growth" if backups else "backups", patterns)
    size = max(estimates.retained_backup_size(cluster, backup) for backup in backups)
    assumed = _describe_assumed_growth(
        [entry for backup in backups for entry in estimates.backed_up_growth(cluster, backup)]
    )
    if not assumed and any(is_assumed(backup.source) for backup in backups):
        assumed = f"the size of a backup, {ASSUMPTION_SUFFIX}"
    evidence = f"{size.how} = {format_byte_range(*size.amount)}."
    return Measurement(value=size.amount, evidence=evidence, depends_on=assumed, command=forecast_command(subject))


@MEASURES.declare("restore_time(PODS, [BACKUP])", DURATION, "Longest time to restore a backup")
def _measure_restore_time(subject: AuditSubject, patterns: str, name: str = "") -> Measurement:
    """Measure the longest time to restore a backup of the matching workloads.

    *name* selects a backup of the Model. By default, the one that a restore would use is measured.
    """
    cluster, restores = subject.cached(_storage_model), []
    for backup in _find_backups(subject, patterns, name):
        store, saved = estimates.find_backup_store(cluster, backup), estimates.backed_up_growth(cluster, backup)
        if not (store and saved and (duration := estimates.restore_time(cluster, backup, store))):
            why = f"The Model does not say how much {backup.name} holds, or how fast it restores."
            return not_measured(why, lacking="growth and restoreRate in the Model")
        rate = f"the restore rate, {ASSUMPTION_SUFFIX}" if is_assumed(store.source) else ""
        restores.append((duration, _describe_assumed_growth(saved) or rate))
    if not restores:
        return _missing_from_model("backups", patterns)
    duration, _ = max(restores, key=lambda restore: restore[0].amount[1])
    return Measurement(
        value=duration.amount,
        evidence=f"Restoring {duration.how} takes {format_range(DURATION, *duration.amount)}.",
        depends_on=next((assumed for _, assumed in restores if assumed), ""),
        command=forecast_command(subject),
    )


def _data_losses(subject: AuditSubject, patterns: str, loss: str) -> list[Exposure]:
    """Return the data loss that the failure *loss* causes for each matching workload with a volume.

    Return [] unless the Model describes all of them.
    """
    workloads, known = require_pvc_owners(subject, patterns), subject.cached(_exposures)
    holders = {f"{volume.namespace}/{volume.workload}" for volume in subject.cached(_storage_model).places} & workloads
    exposures = [
        exposure
        for exposure in known.values()
        if exposure.loss == loss and f"{exposure.namespace}/{exposure.workload}" in holders
    ]
    return exposures if len(exposures) == len(holders) else []


@MEASURES.declare(
    "writes_lost(PODS, LOSS)",
    DURATION,
    "Window of acknowledged writes lost (RPO) after `pod crash`, `node lost`, `claim deleted` or `disk lost`",
)
def _measure_rpo(subject: AuditSubject, patterns: str, loss: str) -> Measurement:
    """Measure the longest window of acknowledged writes that the failure *loss* destroys (the RPO)."""
    losses = {title.split(",")[0]: title for title in STORAGE_FAILURES[:-1]}
    if loss not in losses:
        raise ValueError(f"unknown loss {loss!r}; expected one of {', '.join(losses)}")
    exposed = _data_losses(subject, patterns, losses[loss])
    if not exposed or any(exposure.is_unknown for exposure in exposed):
        return _missing_from_model("backups" if exposed else "stores", patterns)
    worst = max(exposed, key=lambda exposure: exposure.lost_s.max())
    return Measurement(
        value=(float(worst.lost_s.min()), float(worst.lost_s.max())),
        evidence=f"{worst.workload} (store '{worst.store.name}' in the Model), {loss}: {worst.how}.",
        depends_on=f"how it persists its data, {ASSUMPTION_SUFFIX}" if is_assumed(worst.store.source) else "",
        command=forecast_command(subject),
    )


@MEASURES.declare("data_replicas(PODS)", NUMBER, "Additional copies of their data in other pods")
def _measure_data_replicas(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure how many other pods hold a copy of the data of each matching workload."""
    if not (exposed := _data_losses(subject, patterns, "disk lost")):
        return _missing_from_model("stores", patterns)
    weakest = min(exposed, key=lambda exposure: exposure.store.replicas)
    return Measurement(
        value=_enclosing_range((exposure.store.replicas, exposure.store.replicas) for exposure in exposed),
        is_per_object=True,
        evidence=f"The Model gives {weakest.workload} {weakest.store.replicas or 'no'} replicas; "
        f"if its disk fails, {weakest.how}.",
        command=forecast_command(subject),
    )
