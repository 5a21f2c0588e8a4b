"""The table of node-local volumes: how long each was unreachable, whether it was lost, and its RPO and RTO."""

from typing import Annotated

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.lost_disks import LostDisks
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Store
from gxsim.simulation.storage.growth_drivers import RangeEnds
from gxsim.simulation.storage.rpo_rto import are_backups_known, compute_exposures, index_current_exposures, worst_s
from gxsim.simulation.storage.volume_locations import VolumeLocation, find_volume_locations
from gxsim.util.kernels.intervals import durations


class NodeVolumeRow(Row, frozen=True):
    """Node-local volumes, with their downtime, data loss and worst-case RPO and RTO."""

    claim: Annotated[str, "Namespace and name of the PVC", "PVC"]
    workload: Annotated[str, "Workload that uses the volume"]
    node: Annotated[str, "Node that holds the data", "Node"]
    size_bytes: Annotated[int, "Size of the volume", "Size"]
    reclaim_policy: Annotated[str, "Reclaim policy: Retain or Delete"]
    unreachable_s: Annotated[float, "Downtime of the node", "Unreachable"]
    lost: Annotated[bool, "Whether the disk was lost"]
    replicated: Annotated[bool | None, "Whether another node has a copy of the data; None if unknown"]
    backup: Annotated[str | None, "Name of its backup in the Model; empty if it has none, None if unknown"]
    backup_age_s: Annotated[float | None, "Maximum age of the latest completed backup, if any"]
    restore_s: Annotated[float | None, "Longest documented restore time; empty without a backup"]
    backup_off_node: Annotated[bool | None, "Whether the backup survives a disk failure; empty without a backup"]
    stop_loss_s: Annotated[float | None, "Data loss window after a graceful pod shutdown"]
    crash_loss_s: Annotated[float | None, "Worst-case RPO for a process crash"]
    crash_outage_s: Annotated[float | None, "Worst-case RTO for a process crash"]
    node_loss_s: Annotated[float | None, "Worst-case RPO for a node failure that leaves the disk intact", "RPO (node)"]
    node_outage_s: Annotated[float | None, "Worst-case RTO for a node failure that leaves the disk intact"]
    disk_loss_s: Annotated[float | None, "Worst-case RPO for a disk failure; inf if all data is lost", "RPO (disk)"]
    disk_outage_s: Annotated[float | None, "Worst-case RTO for a disk failure; inf if it never recovers"]
    exposed_s: Annotated[float | None, "Worst-case time with reduced redundancy after a disk failure"]


VOLUMES = TableSchema.of(NodeVolumeRow, "volumes")


def volume_table(timeline: Timeline, model: Model) -> Table[NodeVolumeRow]:
    """Build the table ``volumes``, with one row per bound volume that is on a single node.

    RPO and RTO need a Store entry in *model*. They are None without one, or if they depend on backups or a restore rate
    that the Model does not give.
    """
    state = timeline.state
    unreachable = _unreachable_s(timeline)
    lost = {volume.claim: volume for volume in state.records.get_or_create(LostDisks).volumes.values()}
    current = index_current_exposures(compute_exposures(state, model, RangeEnds()))
    rows = []
    for location in find_volume_locations(state):
        backup = next(iter(location.backups(model.backups)), None)
        crash = current.get((location.namespace, location.workload, "pod crash"))
        node = current.get((location.namespace, location.workload, "node lost, disk kept"))
        disk = current.get((location.namespace, location.workload, "disk lost"))
        store = disk.store if disk else None
        replicated = bool(store and store.replicas) or bool(backup and backup.replicated)
        # A lost volume counts for its old node, not for that of the new, empty one.
        row = lost[location.claim].node if location.claim in lost else location.node
        rows.append(
            NodeVolumeRow(
                claim=location.claim,
                workload=location.workload,
                node=state.nodes[row].name,
                size_bytes=location.size_bytes,
                reclaim_policy=location.reclaim_policy,
                unreachable_s=float(unreachable[row]),
                lost=location.claim in lost,
                replicated=replicated if store or backup else None,
                backup=backup.name if backup else "" if are_backups_known(model, store) else None,
                backup_off_node=backup.off_node if backup else None,
                stop_loss_s=_stop_loss_s(location, store),
                backup_age_s=backup.every_s + max(backup.copy_s) if backup else None,
                restore_s=max(backup.restore_s) if backup else None,
                crash_loss_s=worst_s(crash.lost_s) if crash else None,
                crash_outage_s=worst_s(crash.outage_s) if crash else None,
                node_loss_s=worst_s(node.lost_s) if node else None,
                node_outage_s=worst_s(node.outage_s) if node else None,
                disk_loss_s=worst_s(disk.lost_s) if disk else None,
                disk_outage_s=worst_s(disk.outage_s) if disk else None,
                exposed_s=worst_s(disk.exposed_s) if disk else None,
            )
        )
    return VOLUMES.build(rows)


def _unreachable_s(timeline: Timeline) -> NDArray:
    """Return the total downtime of each node in seconds."""
    state = timeline.state
    down = timeline.changes("node_down")
    spent = np.zeros(len(state.nodes))
    for node in range(len(state.nodes)):
        times, values = down.for_row(node)
        spent[node] = durations(times, timeline.horizon_s)[values > 0].sum()
    return spent


def _stop_loss_s(location: VolumeLocation, store: Store | None) -> float | None:
    """Return 0 if a graceful shutdown loses no data, as a log is flushed or a snapshot written; else None."""
    return 0.0 if store is not None and (store.persistence == "log" or location.saves_on_sigterm) else None
