"""Data on volumes: how it grows, how long it is kept, how it is copied, and what a failure loses of it."""

import math
import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from typing import TypeVar

from gxsim.analysis.audit.chosen import AS_GIVEN, is_chosen
from gxsim.analysis.audit.lines import Lines, container_lines, entry_lines, model_lines
from gxsim.analysis.audit.measure import Measure, Measured, Range, not_measured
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
_BACKUP_IS_INPUT = "whether the backups are made as the Model says"


def _cluster(subject: Subject) -> figures.Cluster:
    return figures.Cluster.of(subject.placed.state, subject.case.model)


def _exposures(subject: Subject) -> dict[tuple[str, str, Loss], Exposure]:
    return in_force(exposures(subject.placed.state, subject.case.model, Ends()))


def _about(entries: Iterable[Entry], workloads: Iterable[str]) -> list[Entry]:
    """The *entries* of the Model that speak of any of the *workloads*."""
    return [own for own in entries if any(fnmatchcase(one, f"{own.namespace}/{own.workload}") for one in workloads)]


def _growth_of(subject: Subject, patterns: str, names: str = "") -> list[Growth]:
    entries = _about(subject.once(_cluster).model.growth, workloads_of(subject, patterns))
    known = sorted({entry.name for entry in entries})
    if entries and names and names not in known:
        raise ValueError(f"no growth of {patterns} is named {names!r}; {unknown_name(names, known)}")
    return [entry for entry in entries if names in ("", entry.name)]


def _samples_of(subject: Subject, patterns: str) -> list[SampleStore]:
    monitoring = subject.case.model.monitoring
    return _about([monitoring.store] if monitoring and monitoring.store else [], workloads_of(subject, patterns))


def _backups_of(subject: Subject, patterns: str, name: str = "") -> list[Backup]:
    """For each workload the backup of this *name*, or else the one that counts for a restore."""
    workloads = sorted(workloads_of(subject, patterns))
    backups = _about(subject.case.model.backups, workloads)
    known = sorted({backup.name for backup in backups})
    if backups and name and name not in known:
        raise ValueError(f"no backup of {patterns} is named {name!r}; {unknown_name(name, known)}")
    named = [backup for backup in backups if name in ("", backup.name)]
    return list(dict.fromkeys(first for workload in workloads for first in _about(named, [workload])[:1]))


def _lines(subject: Subject, part: str, entries: Iterable[Growth | Backup], field: str) -> Lines:
    """Where a *field* of these *entries* of a *part* of the Model is written."""
    keys = ({"name": one.name, "namespace": one.namespace, "workload": one.workload} for one in entries)
    return tuple(line for key in keys for line in entry_lines(subject, part, field, **key))


def _lacks(part: str, patterns: str) -> Measured:
    return not_measured(f"The Model has no {part} for {patterns}.", lacking=f"{part} in the Model")


def _without_backup(subject: Subject, patterns: str, value: float) -> Measured:
    """*value* where the Model says of each workload that it has no backup; else that is unknown."""
    stores = [_about(subject.case.model.stores, [one])[:1] for one in sorted(workloads_of(subject, patterns))]
    if not (stores and all(first and first[0].no_backup for first in stores)):
        return _lacks("backups", patterns)
    return Measured(
        value=value, evidence="It has no backup: its store says noBackup.", command=forecast_command(subject)
    )


def _chosen_amounts(entries: Sequence[Growth]) -> str:
    """What is chosen of *entries*, for ``depends_on``."""
    names = sorted({entry.name for entry in entries if is_chosen(entry.source)})
    return f"the amount of {listed(names, 3)}, {AS_GIVEN}" if names else ""


def _around(ranges: Iterable[Range]) -> Range:
    lows, highs = zip(*ranges, strict=True)
    return min(lows), max(highs)


def _daily_growth(subject: Subject, patterns: str, name: str) -> Measured:
    if not (entries := _growth_of(subject, patterns, name)):
        return _lacks("growth", patterns)
    rates = _around(entry.per_day_bytes for entry in entries)
    return Measured(
        value=rates,
        evidence=f"The Model has {span(*rates)} of {name} a day as an input; manifests do not say how data grows.",
        depends_on="the growth that is measured in operation",
        command=forecast_command(subject),
    )


def _monthly_growth(subject: Subject, patterns: str) -> Measured:
    cluster, workloads = subject.once(_cluster), workloads_of(subject, patterns)
    own = [place for place in cluster.places if f"{place.namespace}/{place.workload}" in workloads]
    cluster, entries = replace(cluster, places=own), _growth_of(subject, patterns)
    entries = [entry for entry in entries if entry.per_day_bytes[1] and any(place.grows(entry) for place in own)]
    if not (month := figures.growth_of_all(cluster, entries)):
        return _lacks("growth", patterns)
    stated = figures.growth_of_all(cluster, [entry for entry in entries if not is_chosen(entry.source)])
    how = month.how if len(entries) <= 2 else f"{len(entries)} entries of growth on {len(own)} volumes"
    return Measured(
        value=month.amount,
        evidence=f"In the Model, {how} add {span(*month.amount)} a month.",
        depends_on=_chosen_amounts(entries),
        bounds=(stated.amount[0] if stated else 0.0, math.inf),
        command=forecast_command(subject),
    )


def _kept_data(subject: Subject, patterns: str) -> Measured:
    cluster, entries = subject.once(_cluster), _growth_of(subject, patterns)
    kept, chosen = figures.kept_growth(cluster, entries), _chosen_amounts(entries)
    for store in _samples_of(subject, patterns):
        kept = figures.kept_samples(cluster)
        chosen = f"the number of series, {AS_GIVEN}" * any(is_chosen(own.source) for own in store.series)
    if kept is None:
        return _lacks("growth", patterns)
    evidence = f"The volume keeps {kept.how} = {span(*kept.amount)}."
    return Measured(value=kept.amount, evidence=evidence, depends_on=chosen, command=forecast_command(subject))


def _retention(subject: Subject, patterns: str) -> Measured:
    workloads = workloads_of(subject, patterns)
    own = (one for one in subject.placed.state.cluster.workloads if one.key in workloads)
    flags = [flag for one in own if (flag := _RETENTION.search(command_line(one.template)))]
    if flags and len(flags) == len(workloads):
        times_s = [duration_s(flag[1]) for flag in flags]
        evidence, lines = f"The pod runs with {flags[0][0]}.", container_lines(subject, sorted(workloads), "args")
        return Measured(value=(min(times_s), max(times_s)), of_each=True, evidence=evidence, read_from=lines)
    times_s = [entry.retention_s or math.inf for entry in _growth_of(subject, patterns) if entry.per_day_bytes[1]]
    if not (times_s := times_s + [store.retention_s for store in _samples_of(subject, patterns)]):
        return _lacks("growth", patterns)
    ends = min(times_s), max(times_s)
    rule = "nothing is removed" if math.isinf(ends[0]) else f"data is removed after {shown_range(DURATION, *ends)}"
    evidence = f"That {rule} is an input of the Model; gxsim reads no setting of {patterns} for it."
    lines = _lines(subject, "growth", _growth_of(subject, patterns), "retention")
    lines += model_lines(subject, "monitoring", "store", "retention") if _samples_of(subject, patterns) else ()
    return Measured(
        value=ends, evidence=evidence, depends_on="whether data is removed as the Model says", read_from=lines
    )


def _backup_interval(subject: Subject, patterns: str, name: str = "") -> Measured:
    if not (backups := _backups_of(subject, patterns, name)):
        return _without_backup(subject, patterns, math.inf)
    every_s = _around((backup.every_s, backup.every_s) for backup in backups)
    lost = human_duration(max(backup.every_s + backup.copy_s[1] for backup in backups))
    namespaces = {backup.namespace for backup in backups}
    has_job = any(own.cron and own.namespace in namespaces for own in subject.placed.state.cluster.workloads)
    evidence = f"The interval is an input of the Model{'' if has_job else ', and no CronJob is there'}"
    evidence += f"; a restore loses up to {lost}"
    evidence += "." if all(backup.off_node for backup in backups) else ", and a disk failure also destroys the copies."
    return Measured(value=every_s, evidence=evidence, depends_on=_BACKUP_IS_INPUT, command=forecast_command(subject))


def _backups_kept(subject: Subject, patterns: str, name: str = "") -> Measured:
    if not (backups := _backups_of(subject, patterns, name)):
        return _without_backup(subject, patterns, 0)
    back = figures.reach(backups[0])
    return Measured(
        value=_around((backup.keep, backup.keep) for backup in backups),
        evidence=f"The number is an input of the Model: {back.how} reach back {human_duration(back.amount[0])}.",
        depends_on=_BACKUP_IS_INPUT,
        read_from=_lines(subject, "backups", backups, "keep"),
    )


def _backup_reach(subject: Subject, patterns: str, name: str = "") -> Measured:
    if not (backups := _backups_of(subject, patterns, name)):
        return _without_backup(subject, patterns, 0)
    back, backup = min(((figures.reach(own), own) for own in backups), key=lambda pair: pair[0].amount)
    evidence = f"The Model's {backup.name} has {back.how} = {human_duration(back.amount[0])}."
    return Measured(value=back.amount, evidence=evidence, command=forecast_command(subject))


def _backup_size(subject: Subject, patterns: str, name: str = "") -> Measured:
    cluster, backups = subject.once(_cluster), _backups_of(subject, patterns, name)
    if not backups or not all(figures.saved_by(cluster, backup) for backup in backups):
        return _lacks("growth" if backups else "backups", patterns)
    size = max(figures.kept_copies(cluster, backup) for backup in backups)
    chosen = _chosen_amounts([entry for backup in backups for entry in figures.saved_by(cluster, backup)])
    return Measured(
        value=size.amount,
        evidence=f"{size.how} = {span(*size.amount)}.",
        depends_on=chosen or f"the size of a copy, {AS_GIVEN}" * any(is_chosen(own.source) for own in backups),
        command=forecast_command(subject),
    )


def _restore_time(subject: Subject, patterns: str, name: str = "") -> Measured:
    cluster, restores = subject.once(_cluster), []
    for backup in _backups_of(subject, patterns, name):
        store, saved = figures.store_of(cluster, backup), figures.saved_by(cluster, backup)
        if not (store and saved and (took := figures.restore(cluster, backup, store))):
            why = f"The Model does not say how much {backup.name} holds, or how fast it restores."
            return not_measured(why, lacking="growth and restoreRate in the Model")
        rate = f"the rate of a restore, {AS_GIVEN}" * is_chosen(store.source)
        restores.append((took, _chosen_amounts(saved) or rate))
    if not restores:
        return _lacks("backups", patterns)
    took, _ = max(restores, key=lambda restore: restore[0].amount[1])
    return Measured(
        value=took.amount,
        evidence=f"{took.how} take {shown_range(DURATION, *took.amount)}.",
        depends_on=next((chosen for _, chosen in restores if chosen), ""),
        command=forecast_command(subject),
    )


def _exposed(subject: Subject, patterns: str, loss: str) -> list[Exposure]:
    """What a *loss* costs each of these workloads that has a volume; nothing unless the Model says it of all."""
    workloads, known = workloads_of(subject, patterns), subject.once(_exposures)
    holders = {f"{place.namespace}/{place.workload}" for place in subject.once(_cluster).places} & workloads
    found = [own for own in known.values() if own.loss == loss and f"{own.namespace}/{own.workload}" in holders]
    return found if len(found) == len(holders) else []


def _writes_lost(subject: Subject, patterns: str, loss: str) -> Measured:
    losses = {own.split(",")[0]: own for own in LOSSES[:-1]}
    if loss not in losses:
        raise ValueError(f"unknown loss {loss!r}; expected one of {', '.join(losses)}")
    exposed = _exposed(subject, patterns, losses[loss])
    if not exposed or any(own.is_unknown for own in exposed):
        return _lacks("backups" if exposed else "stores", patterns)
    worst = max(exposed, key=lambda own: own.lost_s.max())
    return Measured(
        value=(float(worst.lost_s.min()), float(worst.lost_s.max())),
        evidence=f"{loss.capitalize()} of {worst.workload}, whose store in the Model is '{worst.store.name}': "
        f"{worst.how}.",
        depends_on=f"how it keeps its data, {AS_GIVEN}" * is_chosen(worst.store.source),
        command=forecast_command(subject),
    )


def _data_replicas(subject: Subject, patterns: str) -> Measured:
    if not (exposed := _exposed(subject, patterns, "disk lost")):
        return _lacks("stores", patterns)
    least = min(exposed, key=lambda own: own.store.replicas)
    return Measured(
        value=_around((own.store.replicas, own.store.replicas) for own in exposed),
        of_each=True,
        evidence=f"The Model gives {least.workload} {least.store.replicas or 'no'} replicas; "
        f"when its disk is lost, {least.how}.",
        command=forecast_command(subject),
    )


_OF_BACKUP = ("PODS", "[BACKUP]")
MEASURES = {
    "daily_growth": Measure(
        BYTES, ("PODS", "GROWTH"), "What an entry of the Model's `growth` adds to each volume in a day", _daily_growth
    ),
    "monthly_growth": Measure(
        BYTES, ("PODS",), "What all their volumes grow by in a month, before anything is removed", _monthly_growth
    ),
    "kept_data": Measure(
        BYTES, ("PODS",), "What retention leaves on a volume; that of a year where nothing is removed", _kept_data
    ),
    "retention": Measure(DURATION, ("PODS",), "After how long their data is removed, or never", _retention),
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
