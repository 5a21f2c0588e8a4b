"""The WAL that a primary keeps for a standby that is away: it fills the primary's disk, and goes when both are back.

PostgreSQL manual, 'Replication Slots' and max_slot_wal_keep_size: by default a slot retains an unlimited amount.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np

from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer
from gxsim.kube.kubelet.disks import NETWORK, Disks, Member, Replication
from gxsim.kube.kubelet.network_volumes import NetworkVolumes
from gxsim.kube.state import ClusterState, Event
from gxsim.model.k8s.names import split_key

MOST_OF_IT = 0.5  # of what a disk has gained since a standby went: with so much, kept WAL is what fills it


class Filling(NamedTuple):
    """From *time_s* on, WAL kept for the *standbys*, which are claims, is what fills the disk of *primary*; or none."""

    time_s: float
    primary: Member
    standbys: tuple[str, ...]


@dataclass(slots=True)
class Slot:
    """The slots of one store: which member is the primary, and what it keeps."""

    primary: int = 0
    primary_away_s: float = math.inf  # since when it does not serve
    keeps_s: float = math.inf  # since when it keeps WAL
    dropped: bool = False  # the slot was given up: nothing is kept until all standbys are back
    used_bytes: float = 0.0  # of the primary's disk when it began to keep WAL
    fillings: tuple[Filling, ...] = ()


@dataclass(slots=True)
class Slots:
    """Those of all stores by their number; a record of the state."""

    of_store: dict[int, Slot] = field(default_factory=dict)

    def fillings(self, time_s: float) -> list[Filling]:
        """The primaries whose disk kept WAL fills at *time_s*."""
        until = ([one for one in slot.fillings if one.time_s <= time_s] for slot in self.of_store.values())
        return [own[-1] for own in until if own and own[-1].standbys]


class ReplicationSlots:
    """Lets primaries keep their WAL while fewer standbys serve than at the start."""

    def __init__(
        self,
        replications: Sequence[Replication],
        disks: Disks,
        *,
        volumes: NetworkVolumes,
        informer: Informer,
        slots: Slots,
    ):
        self.volumes = volumes
        self.replications, self.disks, self.informer = replications, disks, informer
        self.slots = [slots.of_store.setdefault(number, Slot()) for number in range(len(replications))]

    def reconcile(self, state: ClusterState, now: float) -> bool:
        self.informer.follow(state)
        serving, released = state.pod_serving, False
        for replication, slot in zip(self.replications, self.slots, strict=True):
            serves = [self._serves(state, member, serving) for member in replication.members]
            promote(replication, slot, serves, now)
            self._keep(state, replication, slot, serves, now)
            for number, member in enumerate(replication.members):
                keeps = number == slot.primary and math.isfinite(slot.keeps_s)
                disks, row = self._disk(member)
                if serves[number] and not keeps and disks.filled_bytes(_name(member), row, now):
                    disks.empty(_name(member), row, now)
                    state.emit(_event(member, now, "WalReleased", "WAL retained for a standby was removed"))
                    released = True
            self._note_filling(replication, slot, serves, now)
        return released

    def due(self, state: ClusterState, now: float) -> float:
        """When the next slot is given up, or the next standby is promoted."""
        times_s = (
            time_s
            for replication, slot in zip(self.replications, self.slots, strict=True)
            for time_s in (self._drops_s(replication, slot, now), slot.primary_away_s + replication.failover_s)
        )
        return min((time_s for time_s in times_s if time_s > now + TOLERANCE_S), default=math.inf)

    def _note_filling(self, replication: Replication, slot: Slot, serves: Sequence[bool], now: float) -> None:
        primary = replication.members[slot.primary]
        disks, row = self._disk(primary)
        kept_bytes, used_bytes = disks.filled_bytes(_name(primary), row, now), disks.used_bytes(row, now)
        if slot.keeps_s == now:
            slot.used_bytes = used_bytes - kept_bytes
        fills = kept_bytes > 0 and kept_bytes >= MOST_OF_IT * (used_bytes - slot.used_bytes)
        away = (m.claim for m, up in zip(replication.members, serves, strict=True) if not up and m is not primary)
        filling = Filling(now, primary, tuple(away) if fills else ())
        if not slot.fillings or slot.fillings[-1]._replace(time_s=now) != filling:
            slot.fillings += (filling,)

    def _disk(self, member: Member) -> tuple[Disks, int]:
        return disk_of(member, self.disks, self.volumes)

    def _is_full(self, member: Member, now: float) -> bool:
        disks, row = self._disk(member)
        return bool(disks.is_full(now)[row])

    def _serves(self, state: ClusterState, member: Member, serving: np.ndarray) -> bool:
        if member.node == NETWORK:
            return bool(serving[self.volumes.users(state, self.volumes.rows[member.claim])].any())
        namespace, claim = split_key(member.claim)
        pods = self.informer.live_on(state, member.node)
        templates = (state.templates[state.pod_template[pod]] for pod in pods if serving[pod])
        return any(template.namespace == namespace and claim in template.claims for template in templates)

    def _keep(
        self, state: ClusterState, replication: Replication, slot: Slot, serves: Sequence[bool], now: float
    ) -> None:
        """Let the primary keep what it writes while a standby is away; one that does not serve writes nothing."""
        primary = replication.members[slot.primary]
        if all(serves):
            slot.keeps_s, slot.dropped = math.inf, False
        elif serves[slot.primary] and self._drops_s(replication, slot, now) <= now + TOLERANCE_S:
            slot.keeps_s, slot.dropped = math.inf, True
            state.emit(
                _event(primary, now, "SlotDropped", "replication slot dropped; the standby needs a new base backup")
            )
        elif serves[slot.primary] and math.isinf(slot.keeps_s) and not slot.dropped:
            slot.keeps_s = now
            state.emit(_event(primary, now, "WalRetained", "WAL is retained for a standby's replication slot"))
        writes = serves[slot.primary] and math.isfinite(slot.keeps_s) and not self._is_full(primary, now)
        for member in replication.members:
            rate_bytes = replication.wal_rate_bytes if writes and member is primary else 0.0
            disks, row = self._disk(member)
            disks.fill_at(_name(member), row, rate_bytes, now)

    def _drops_s(self, replication: Replication, slot: Slot, now: float) -> float:
        disks, row = self._disk(replication.members[slot.primary])
        return drops_s(replication, slot, disks, row=row, now=now)


def disk_of(member: Member, disks: Disks, volumes: NetworkVolumes) -> tuple[Disks, int]:
    """Where the data of *member* is, among the *disks* of nodes or those of network *volumes*, and its row there."""
    return (volumes.disks, volumes.rows[member.claim]) if member.node == NETWORK else (disks, member.node)


def drops_s(replication: Replication, slot: Slot, disks: Disks, *, row: int, now: float) -> float:
    """When *slot* has kept WAL on *row* of *disks* for too long, or too much of it; inf while it keeps none."""
    if math.isinf(slot.keeps_s):
        return math.inf
    missing_bytes = replication.most_bytes - disks.filled_bytes(_name(replication.members[slot.primary]), row, now)
    writes = math.isinf(slot.primary_away_s) and not disks.is_full(now)[row]
    reached_s = now + missing_bytes / replication.wal_rate_bytes if writes else math.inf
    return min(slot.keeps_s + replication.timeout_s, reached_s)


def promote(replication: Replication, slot: Slot, serves: Sequence[bool], now: float) -> None:
    """Make the first standby that serves the primary, once that was away for as long as a failover takes."""
    slot.primary_away_s = math.inf if serves[slot.primary] else min(slot.primary_away_s, now)
    if any(serves) and now >= slot.primary_away_s + replication.failover_s - TOLERANCE_S:
        slot.primary, slot.primary_away_s, slot.keeps_s = serves.index(True), math.inf, math.inf


def _name(member: Member) -> str:
    return f"WAL of {member.claim}"


def _event(member: Member, now: float, reason: str, message: str) -> Event:
    return Event(now, "PersistentVolumeClaim", member.claim, reason, message)
