"""PostgreSQL replication slots: while a standby is down, the primary retains WAL, which can fill its disk.

By default a slot retains an unlimited amount ('Replication Slots' and max_slot_wal_keep_size in the PostgreSQL manual).
The WAL is released as soon as the standby is back; its catch-up time is not simulated.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from msgspec import Struct

from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer
from gxsim.kube.kubelet.disks import NETWORK, Disks, Replication, ReplicaVolume
from gxsim.kube.kubelet.network_volumes import NetworkVolumes
from gxsim.kube.state import ClusterState, Event
from gxsim.model.k8s.names import split_key

DOMINANT_WAL_SHARE = 0.5  # Retained WAL is blamed for a disk's growth if it makes up at least this fraction.


class WalGrowth(NamedTuple):
    """From ``time_s`` on, WAL for the ``standbys`` (PVC keys) dominates the primary's disk growth. Empty if not."""

    time_s: float
    primary: ReplicaVolume
    standbys: tuple[str, ...]


class ReplicationSlot(Struct):
    """The replication state of one datastore."""

    primary: int = 0
    primary_down_s: float = math.inf  # When the primary stopped serving.
    retaining_since_s: float = math.inf  # When the primary started retaining WAL.
    dropped: bool = False  # The slot was dropped, so no WAL is retained until all standbys are back.
    used_bytes: float = 0.0  # The primary's disk usage when it started retaining WAL.
    fillings: tuple[WalGrowth, ...] = ()


class ReplicationSlotStates(Struct):
    """State record of the replication state of each datastore, by its index."""

    by_store: dict[int, ReplicationSlot] = {}

    def fillings(self, time_s: float) -> list[WalGrowth]:
        """Return an entry for each primary whose disk growth at *time_s* is mostly retained WAL."""
        histories = ([entry for entry in slot.fillings if entry.time_s <= time_s] for slot in self.by_store.values())
        return [history[-1] for history in histories if history and history[-1].standbys]


class ReplicationSlots:
    """Makes each primary retain WAL while any of its standbys is not serving."""

    def __init__(
        self,
        replications: Sequence[Replication],
        disks: Disks,
        *,
        volumes: NetworkVolumes,
        informer: Informer,
        slots: ReplicationSlotStates,
    ):
        self.volumes = volumes
        self.replications, self.disks, self.informer = replications, disks, informer
        self.slots = [slots.by_store.setdefault(number, ReplicationSlot()) for number in range(len(replications))]

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Promote standbys and update WAL retention. Return True if any retained WAL was freed."""
        self.informer.sync(state)
        serving, released = state.pod_serving, False
        for replication, slot in zip(self.replications, self.slots, strict=True):
            serves = [self._serves(state, member, serving) for member in replication.members]
            promote_standby(replication, slot, serves, now)
            self._update_retention(state, replication, slot, serves, now)
            for number, member in enumerate(replication.members):
                is_retaining = number == slot.primary and math.isfinite(slot.retaining_since_s)
                disks, row = self._disk(member)
                if serves[number] and not is_retaining and disks.filled_bytes(_wal_writer_name(member), row, now):
                    disks.empty(_wal_writer_name(member), row, now)
                    state.emit(_event(member, now, "WalReleased", "WAL retained for a standby was removed"))
                    released = True
            self._record_wal_growth(replication, slot, serves, now)
        return released

    def due(self, state: ClusterState, now: float) -> float:
        """Return when the next slot is dropped or the next standby is promoted."""
        times_s = (
            time_s
            for replication, slot in zip(self.replications, self.slots, strict=True)
            for time_s in (self._drops_s(replication, slot, now), slot.primary_down_s + replication.failover_s)
        )
        return min((time_s for time_s in times_s if time_s > now + TOLERANCE_S), default=math.inf)

    def _record_wal_growth(
        self, replication: Replication, slot: ReplicationSlot, serves: Sequence[bool], now: float
    ) -> None:
        """Record whether retained WAL currently dominates the growth of the primary's disk, and for which standbys."""
        primary = replication.members[slot.primary]
        disks, row = self._disk(primary)
        retained_bytes, used_bytes = disks.filled_bytes(_wal_writer_name(primary), row, now), disks.used_bytes(row, now)
        if slot.retaining_since_s == now:
            slot.used_bytes = used_bytes - retained_bytes
        fills = retained_bytes > 0 and retained_bytes >= DOMINANT_WAL_SHARE * (used_bytes - slot.used_bytes)
        down_claims = (
            member.claim
            for member, up in zip(replication.members, serves, strict=True)
            if not up and member is not primary
        )
        filling = WalGrowth(now, primary, tuple(down_claims) if fills else ())
        if not slot.fillings or slot.fillings[-1]._replace(time_s=now) != filling:
            slot.fillings += (filling,)

    def _disk(self, member: ReplicaVolume) -> tuple[Disks, int]:
        return locate_member_disk(member, self.disks, self.volumes)

    def _is_full(self, member: ReplicaVolume, now: float) -> bool:
        disks, row = self._disk(member)
        return bool(disks.is_full(now)[row])

    def _serves(self, state: ClusterState, member: ReplicaVolume, serving: np.ndarray) -> bool:
        """Return True if a pod in the mask *serving* uses the member's PVC."""
        if member.node == NETWORK:
            return bool(serving[self.volumes.users(state, self.volumes.rows[member.claim])].any())
        namespace, claim = split_key(member.claim)
        pods = self.informer.live_on(state, member.node)
        templates = (state.template_of(pod) for pod in pods if serving[pod])
        return any(template.namespace == namespace and claim in template.claims for template in templates)

    def _update_retention(
        self, state: ClusterState, replication: Replication, slot: ReplicationSlot, serves: Sequence[bool], now: float
    ) -> None:
        """Start or stop retaining WAL, and set each member's WAL growth rate. A primary that is down writes nothing."""
        primary = replication.members[slot.primary]
        if all(serves):
            slot.retaining_since_s, slot.dropped = math.inf, False
        elif serves[slot.primary] and self._drops_s(replication, slot, now) <= now + TOLERANCE_S:
            slot.retaining_since_s, slot.dropped = math.inf, True
            state.emit(
                _event(primary, now, "SlotDropped", "replication slot dropped; the standby needs a new base backup")
            )
        elif serves[slot.primary] and math.isinf(slot.retaining_since_s) and not slot.dropped:
            slot.retaining_since_s = now
            state.emit(_event(primary, now, "WalRetained", "WAL is retained for a standby's replication slot"))
        writes = serves[slot.primary] and math.isfinite(slot.retaining_since_s) and not self._is_full(primary, now)
        for member in replication.members:
            rate_bytes = replication.wal_rate_bytes if writes and member is primary else 0.0
            disks, row = self._disk(member)
            disks.set_write_rate(_wal_writer_name(member), row, rate_bytes, now)

    def _drops_s(self, replication: Replication, slot: ReplicationSlot, now: float) -> float:
        """Return when *slot* is dropped for reaching its time or size limit, or inf if it retains no WAL."""
        disks, row = self._disk(replication.members[slot.primary])
        return slot_dropped_s(replication, slot, disks, row=row, now=now)


def locate_member_disk(member: ReplicaVolume, disks: Disks, volumes: NetworkVolumes) -> tuple[Disks, int]:
    """Return the disks object and row that hold the data of *member*: a node's disk or a network volume."""
    return (volumes.disks, volumes.rows[member.claim]) if member.node == NETWORK else (disks, member.node)


def slot_dropped_s(replication: Replication, slot: ReplicationSlot, disks: Disks, *, row: int, now: float) -> float:
    """Return when *slot* reaches its time or size limit on *row* of *disks*, or inf if it retains no WAL."""
    if math.isinf(slot.retaining_since_s):
        return math.inf
    missing_bytes = replication.max_wal_bytes - disks.filled_bytes(
        _wal_writer_name(replication.members[slot.primary]), row, now
    )
    writes = math.isinf(slot.primary_down_s) and not disks.is_full(now)[row]
    reached_s = now + missing_bytes / replication.wal_rate_bytes if writes else math.inf
    return min(slot.retaining_since_s + replication.timeout_s, reached_s)


def promote_standby(replication: Replication, slot: ReplicationSlot, serves: Sequence[bool], now: float) -> None:
    """Promote the first serving standby in *slot* once the primary has been down for the failover time.

    *serves* says for each member of *replication* whether it is serving.
    """
    slot.primary_down_s = math.inf if serves[slot.primary] else min(slot.primary_down_s, now)
    if any(serves) and now >= slot.primary_down_s + replication.failover_s - TOLERANCE_S:
        slot.primary, slot.primary_down_s, slot.retaining_since_s = serves.index(True), math.inf, math.inf


def _wal_writer_name(member: ReplicaVolume) -> str:
    return f"WAL of {member.claim}"


def _event(member: ReplicaVolume, now: float, reason: str, message: str) -> Event:
    return Event(now, "PersistentVolumeClaim", member.claim, reason, message)
