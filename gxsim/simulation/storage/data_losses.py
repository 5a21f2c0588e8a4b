"""Follow each store that loses data in a run until a replica or a restore has filled it again."""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Annotated

import numpy as np

from gxsim.kube.datastores.catalog import has_store_files, identify_datastore
from gxsim.kube.kubelet.node_local_data import (
    IN_CONTAINER,
    could_restore_data,
    data_directories,
    empty_dirs,
    find_misplaced_data,
)
from gxsim.kube.state.lost_disks import DIRECTORY_LOST, LostDisks, Restore
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.catalogue.lookup import find_software
from gxsim.model.catalogue.software import Category
from gxsim.model.spec.model import Model
from gxsim.simulation.storage.rpo_rto import Copy
from gxsim.simulation.storage.surviving_copies import DataHolders, Member, Recovery


class DataRecoveryRow(Row, frozen=True):
    """Each store that loses data in the run, or in lose if the failed nodes lose their disks. Times are the worst
    case.
    """

    workload: Annotated[str, "Namespace and name of the workload"]
    claims: Annotated[str, "Its PVCs that lose their data"]
    copy: Annotated[str, f"The copy that survives: {', '.join(Copy)}"]
    backup: Annotated[str, "Name of the backup that is restored, or that is lost with the disk"]
    writes_lost_s: Annotated[float | None, "RPO; inf if all data is lost, empty if unknown"]
    restore_s: Annotated[float | None, "Time to copy the data onto a new disk; inf without a copy, empty if unknown"]
    outage_s: Annotated[
        float | None, "RTO: a failover, or else the repair of the disk and the restore; empty if unknown"
    ]
    lost_s: Annotated[float | None, "When the data is lost; empty if that is only assumed"]
    restored_s: Annotated[float | None, "When the data is back; empty: not within the run"]


DATA_RECOVERY = TableSchema.of(DataRecoveryRow, "data_recovery", given_by=("gxsim run", "gxsim lose"))


@dataclass(frozen=True, slots=True)
class DataLoss:
    """A store lacks data from *from_s* until *to_s*. Each is inf if it does not happen within the run."""

    recovery: Recovery
    from_s: float = math.inf
    to_s: float = math.inf


def find_data_losses(timeline: Timeline, model: Model) -> list[DataLoss]:
    """Return the losses of data in *timeline*, in order of time. Restoring a backup over intact data is one too."""
    disks = timeline.state.records.read(LostDisks)
    if not disks.has_losses:
        return []
    holders, losses = DataHolders(timeline.state, model), list[DataLoss]()
    erased = _find_erased_members(timeline, holders)
    for time_s in sorted({*erased, *(restore.at_s for restore in disks.restores)}):
        empty = {member for loss in losses if loss.to_s > time_s for member in loss.recovery.members}
        for recovery in holders.plan(erased[time_s] - empty, empty):
            restores = (item for item in disks.restores if item.workload == recovery.workload and item.at_s >= time_s)
            restore = next(restores, None)
            if restore and restore.backup:
                recovery = holders.recover(recovery.members, holders.members, backup=restore.backup)
            filled_s = _filled_s(timeline, recovery, time_s, restore)
            if not recovery.is_automatic:
                losses = [_without_source(loss, recovery, holders, time_s, filled_s) for loss in losses]
            losses.append(DataLoss(recovery, time_s, filled_s))
        waiting = {loss.recovery.workload for loss in losses if loss.to_s >= time_s}
        for restore in disks.restores:
            if restore.at_s == time_s and restore.workload not in waiting:
                losses += _roll_back(timeline, holders, restore)
    return losses


def record_empty_pods(timeline: Timeline, model: Model) -> None:
    """Record when the pods of each store lack their data. ``Health`` then does not count them as serving."""
    empty = defaultdict[int, list[tuple[float, float]]](list)
    disks = timeline.state.records.get_or_create(LostDisks)
    for loss in find_data_losses(timeline, model):
        pods = [pod for member in loss.recovery.members for pod in member.pods]
        if loss.recovery.is_store or not disks.cleared_s.keys().isdisjoint(pods):
            for pod in pods:
                empty[pod].append((loss.from_s, loss.to_s))
    disks.empty_pods = dict(empty)


def record_cleared_databases(timeline: Timeline, model: Model) -> None:
    """Record the databases that restart without the data in their emptyDir, unless they always resync by themselves.

    This is for Scenarios, which can restore them. Other commands report the lost data beside the time to restart.
    """
    holders, by_workload = DataHolders(timeline.state, model), defaultdict[str, dict[int, list[float]]](dict)
    for member in holders.members:
        is_on_pvc = member.claims and not find_misplaced_data(timeline.state, member.pods[0])
        for pod in member.pods if not is_on_pvc and _is_database(holders, member) else ():
            if times_s := _find_cleared_s(timeline, holders, member, pod):
                by_workload[member.key][pod] = times_s
    lost = [pods for pods in by_workload.values() if not all(could_restore_data(timeline, pod) for pod in pods)]
    if lost:
        disks = timeline.state.records.get_or_create(LostDisks)
        disks.cleared_s = {pod: times_s for pods in lost for pod, times_s in pods.items()}


def _is_database(holders: DataHolders, member: Member) -> bool:
    """Return True if *member* is useless without its data. Monitoring works without its history."""
    template = holders.state.template_of(member.pods[0])
    software = find_software(template) or identify_datastore(template)
    if software.category is Category.MONITORING:
        return False
    return has_store_files(template) or bool(holders.find_store(member) or holders.find_backups(member))


def _find_cleared_s(timeline: Timeline, holders: DataHolders, member: Member, pod: int) -> list[float]:
    """Return when *pod* loses its data: when it is replaced, and outside an emptyDir on disk when its node stops."""
    state = timeline.state
    directories = data_directories(state, pod, empty_dirs(state, pod))
    is_in_container = IN_CONTAINER in directories and find_misplaced_data(state, pod) is not None
    if not (is_in_container or any(directories)):
        return []
    times_s, is_serving = timeline.changes("pod_serving").for_row(pod)
    stops_s, cleared_s = times_s[1:][is_serving[1:] < is_serving[:-1]].tolist(), list[float]()
    if is_in_container or any(data_directories(state, pod, empty_dirs(state, pod, in_memory=True))):
        cleared_s += [time_s for time_s in stops_s if timeline.at("node_down", time_s)[state.pod_node[pod]]]
    has_ended = not (state.pod_active[pod] and np.isnan(state.pod_deleted_s[pod]))
    if has_ended and holders.find_replacements(member, pod):
        cleared_s += stops_s[-1:]
    return cleared_s


def data_recovery_table(losses: Iterable[DataLoss]) -> Table[DataRecoveryRow]:
    """Build the table ``data_recovery``."""
    return DATA_RECOVERY.build(
        DataRecoveryRow(
            workload=loss.recovery.workload,
            claims=", ".join(claim for member in loss.recovery.members for claim in member.claims),
            copy=str(loss.recovery.copy),
            backup=loss.recovery.backup,
            writes_lost_s=loss.recovery.lost_s,
            restore_s=loss.recovery.restore_s,
            outage_s=loss.recovery.outage_s,
            lost_s=loss.from_s if loss.from_s < math.inf else None,
            restored_s=loss.to_s if loss.to_s < math.inf else None,
        )
        for loss in losses
    )


def _find_erased_members(timeline: Timeline, holders: DataHolders) -> defaultdict[float, set[Member]]:
    """Return the members that lose a volume or a directory, by time."""
    state, erased = timeline.state, defaultdict[float, set[Member]](set)
    disks = state.records.read(LostDisks)
    for claim, time_s in (*((lost.claim, lost.lost_s) for lost in disks.volumes.values()), *disks.replaced_claims):
        erased[time_s].update(member for member in holders.members if claim in member.claims)
    by_pod = {state.pod_key(pod): member for member in holders.members for pod in member.pods}
    for pod, times_s in disks.cleared_s.items():
        member = by_pod[state.pod_key(pod)]
        member = replace(member, pods=sorted({*member.pods, *holders.find_replacements(member, pod)}))
        for time_s in times_s:
            erased[time_s].add(member)
    for event in timeline.events:
        if event.reason == DIRECTORY_LOST and event.name in by_pod:
            erased[event.time_s].add(by_pod[event.name])
    return erased


def _without_source(loss: DataLoss, last: Recovery, holders: DataHolders, from_s: float, to_s: float) -> DataLoss:
    """Return *loss*, lasting until *to_s* if it is being rebuilt at *from_s* from the *last* copy, which is lost."""
    store = holders.find_store(last.members[0])
    member = loss.recovery.members[0]
    is_same = member.key == last.workload or bool(store and store.matches_workload(member.namespace, member.workload))
    is_rebuilding = is_same and loss.recovery.is_automatic and loss.to_s > from_s
    return replace(loss, to_s=max(loss.to_s, to_s)) if is_rebuilding else loss


def _roll_back(timeline: Timeline, holders: DataHolders, restore: Restore) -> Iterator[DataLoss]:
    """Yield the loss from a *restore* that overwrites the intact data of all members of a workload."""
    if members := [member for member in holders.members if member.key == restore.workload]:
        recovery = holders.recover(members, holders.members, has_disk=True, backup=restore.backup)
        yield DataLoss(recovery, restore.at_s, _filled_s(timeline, recovery, restore.at_s, restore))


def _filled_s(timeline: Timeline, recovery: Recovery, lost_s: float, restore: Restore | None) -> float:
    """Return when the data is back. Copying begins once the pods run and, unless a replica has it, someone restores."""
    if restore and restore.takes_s is not None and recovery.copy is not Copy.NONE:
        begin_s, duration_s = restore.at_s, restore.takes_s
    elif recovery.is_automatic:
        begin_s, duration_s = lost_s, recovery.restore_s or 0.0
    elif restore and recovery.restore_s is not None:
        begin_s, duration_s = restore.at_s, recovery.restore_s
    else:
        return math.inf
    end_s = max(_next_serving_s(timeline, member, begin_s) for member in recovery.members) + duration_s
    return end_s if end_s < timeline.horizon_s else math.inf


def _next_serving_s(timeline: Timeline, member: Member, from_s: float) -> float:
    if timeline.at("pod_serving", from_s)[member.pods].any():
        return from_s
    changes = timeline.changes("pod_serving")
    is_start = np.isin(changes.rows, member.pods) & (changes.values > 0) & (changes.times_s > from_s)
    return float(changes.times_s[is_start].min(initial=math.inf))
