"""The detail tables on disks, volumes and the data that a failure would cost."""

import math
from collections import defaultdict
from collections.abc import Iterator
from operator import attrgetter

from msgspec import structs

from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.run.report.cells import duration_cell, time_cell, time_column
from gxsim.report.common.unknown import UNKNOWN_CELL
from gxsim.report.text.formatting import duration, listed
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.results.degradations import empty_disk_caveat
from gxsim.simulation.results.disks import DISKS, FULL_DISKS, NodeDiskRow
from gxsim.simulation.results.volumes import VOLUMES, NodeVolumeRow
from gxsim.simulation.storage.byte_format import format_size
from gxsim.util.grouping import group_by

MAX_NAMES = 3
FULL_DISK_BEHAVIOURS = {"ends": "crashes", "refuses": "rejects writes", "drops": "drops data"}


def storage_grids(result: Result) -> Iterator[Grid]:
    """Yield the tables on storage."""
    for build in (_disks, _full_disks, _volumes, _data_at_risk):
        yield build(result)


def _disks(result: Result) -> Grid:
    """Tabulate the node disks that reach the usage alert or cause DiskPressure."""

    def usage(disk: NodeDiskRow) -> str:
        amounts = disk.used_start_bytes, disk.used_most_bytes, disk.used_end_bytes
        return "→".join(f"{100 * used / disk.size_bytes:.0f}" for used in amounts) + "%"

    rows = [disk for disk in DISKS.read(result.tables) if disk.alert_s is not None or disk.pressure_s]
    return draw_table(
        DISKS.build(rows),
        "Disks that run low",
        "node",
        (Heading("Size"), lambda disk: format_size(disk.size_bytes)),
        (Heading("Used (start→peak→end)"), usage),
        time_column("85% at", rows, lambda disk: disk.alert_s, result),
        time_column("DiskPressure at", rows, lambda disk: disk.pressure_from_s, result),
        ("pressure_s", lambda disk: duration_cell(disk.pressure_s)),
        "evicted",
        legend=empty_disk_caveat(result.timeline, result.case.model).strip(),
    )


def _full_disks(result: Result) -> Grid:
    """Tabulate how pods behave when their node's disk is full, and when they recover."""
    groups = group_by(FULL_DISKS.read(result.tables), attrgetter("node", "from_s", "to_s", "software", "at_full"))
    rows = []
    for pods in groups.values():
        recoveries_s = [pod.back_s for pod in pods if pod.back_s is not None]
        names = listed([pod.pod for pod in pods], MAX_NAMES)
        back_s = max(recoveries_s) if len(recoveries_s) == len(pods) else None
        rows.append(structs.replace(pods[0], pod=names, back_s=back_s))
    return draw_table(
        FULL_DISKS.build(rows),
        "Full disks",
        "node",
        ("from_s", lambda pods: time_cell(pods.from_s, result)),
        (Heading("Pods"), lambda pods: pods.pod),
        (Heading("Behaviour"), lambda pods: Cell(f"{pods.software} {FULL_DISK_BEHAVIOURS[pods.at_full]}", "bad")),
        time_column("Recovered", rows, lambda pods: pods.back_s, result),
    )


def _volumes(result: Result) -> Grid:
    """Tabulate the volumes that are lost or unreachable during the run."""
    rows = [volume for volume in VOLUMES.read(result.tables) if volume.lost or volume.unreachable_s]
    rows.sort(key=lambda item: (not item.lost, bool(item.replicated), bool(item.backup), item.claim))
    return draw_table(
        VOLUMES.build(rows),
        "Affected volumes",
        "claim",
        "node",
        "size_bytes",
        (Heading("Unreachable"), lambda item: Cell("lost", "bad") if item.lost else duration(item.unreachable_s)),
        (Heading("Other copies"), copies_cell),
    )


def _data_at_risk(result: Result) -> Grid:
    """Tabulate the worst-case RPO and RTO of the volumes by kind of failure, whether or not the run has it."""
    groups = defaultdict[tuple[Cell, ...], list[str]](list)
    for volume in sorted(VOLUMES.read(result.tables), key=_worst_loss_first):
        losses = map(_loss_cell, (volume.crash_loss_s, volume.node_loss_s, volume.disk_loss_s))
        groups[*losses, _recovery_cell(volume.disk_outage_s), copies_cell(volume)].append(volume.workload)
    rows = tuple(row(listed(list(dict.fromkeys(workloads)), MAX_NAMES), *cells) for cells, workloads in groups.items())
    columns = tuple(
        map(Heading, ("Volumes of", "RPO (crash)", "RPO (node)", "RPO (disk)", "RTO (disk)", "Other copies"))
    )
    legend = "Worst-case data loss and recovery time by kind of failure, whether or not this scenario has it."
    return Grid(name="data_at_risk", title="Possible data loss", legend=legend, columns=columns, rows=rows)


def _worst_loss_first(volume: NodeVolumeRow) -> tuple[float | str, ...]:
    losses_s = (volume.disk_loss_s, volume.node_loss_s)
    return *(1.0 if loss_s is None else -loss_s for loss_s in losses_s), volume.workload


def _loss_cell(loss_s: float | None) -> Cell:
    if loss_s is None:
        return UNKNOWN_CELL
    if loss_s == math.inf:
        return Cell("all data", "bad")
    return Cell(duration(loss_s), "warn") if loss_s else Cell("none", "good")


def _recovery_cell(outage_s: float | None) -> Cell:
    if outage_s is None:
        return UNKNOWN_CELL
    return Cell("never", "bad") if outage_s == math.inf else Cell(duration(outage_s))


def copies_cell(volume: NodeVolumeRow) -> Cell:
    """Say where else the data of a row of the table ``volumes`` is stored."""
    loses_all = volume.disk_loss_s == math.inf
    copies = ["other members"] if volume.replicated else []
    if volume.backup and not volume.backup_off_node:
        copies.append("backup on the same disk")
    elif volume.backup:
        restore = f", restore {duration(volume.restore_s)}" if volume.restore_s else ""
        copies.append(f"backup up to {duration(volume.backup_age_s)} old{restore}")
    if copies:
        return Cell("; ".join(copies), "bad" if loses_all else "")
    if volume.backup is None or volume.replicated is None:
        return UNKNOWN_CELL
    return Cell("no other copy", "bad") if loses_all else Cell("archived log")
