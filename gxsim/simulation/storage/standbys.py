"""Stores whose primary keeps WAL for a standby that is away: which they are, and what is assumed of them."""

import math
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache

from gxsim.kube.datastores.catalog import command_line
from gxsim.kube.kubelet.disks import Member, Replication
from gxsim.kube.state import ClusterState
from gxsim.model.base.notes import ASSUMED, UNKNOWN, Note
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Growth, Store
from gxsim.simulation.storage.drivers import DAY_S, coupled
from gxsim.simulation.storage.volume_locations import Place, places

PRIMARY_LABELS = ("primary", "master")  # values by which operators of PostgreSQL label the pod that takes writes
# PostgreSQL manual, 'Setting Parameters': units are multiples of 1024; this one is in megabytes without a unit.
MAX_SLOT_WAL_KEEP_SIZE = re.compile(r"max[_-]slot[_-]wal[_-]keep[_-]size=['\"]?(\d+)\s*(kB|MB|GB|TB)?")
UNIT_BYTES = {"kB": 2**10, "MB": 2**20, None: 2**20, "GB": 2**30, "TB": 2**40}


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicatedStore:
    """A store with standbys: its members, the primary first, and the growth that is the primary's WAL.

    If it *has_slots*, a slot is given up when it keeps *most_bytes*; inf: never.
    """

    store: Store
    members: tuple[Place, ...]
    wal: tuple[Growth, ...]
    has_slots: bool
    most_bytes: float

    @property
    def name(self) -> str:
        """Namespace and workload of the primary."""
        return f"{self.members[0].namespace}/{self.members[0].workload}"

    @property
    def wal_per_day_bytes(self) -> tuple[int, int]:
        """Lowest and highest WAL of a day."""
        return sum(wal.per_day_bytes[0] for wal in self.wal), sum(wal.per_day_bytes[1] for wal in self.wal)

    def replication(self) -> Replication:
        """What a run needs of it, by the middle of every range."""
        return Replication(
            members=tuple(Member(place.claim, place.node) for place in self.members),
            wal_rate_bytes=sum(self.wal_per_day_bytes) / 2 / DAY_S,
            most_bytes=self.most_bytes,
            timeout_s=self.store.slot_timeout_s or math.inf,
            failover_s=math.inf if self.store.failover_s is None else sum(self.store.failover_s) / 2,
        )

    def kept_wal(self) -> Growth:
        """What grows on the primary besides from the loss of a standby on; a limit stays filled, as the worst case."""
        replication, primary = self.replication(), self.members[0]
        kept_s = min(replication.timeout_s, max(self.most_bytes, 1.0) / replication.wal_rate_bytes)
        return replace(
            self.wal[0],
            workload=primary.workload,
            ordinal=None if primary.ordinal < 0 else primary.ordinal,
            per_day_bytes=self.wal_per_day_bytes,
            per_write_bytes=None,
            level_bytes=(0, 0),
            age_s=0.0,
            retention_s=kept_s if math.isfinite(kept_s) else None,
            purge_every_s=DAY_S,
        )


def slotted_stores(state: ClusterState, model: Model, *, from_traffic: bool = False) -> list[ReplicatedStore]:
    """The stores in force with standbys that use slots: those that say so, and those of PostgreSQL that do not say."""
    return [store for store in replicated_stores(state, model, from_traffic=from_traffic) if store.has_slots]


def replicated_stores(state: ClusterState, model: Model, *, from_traffic: bool = False) -> list[ReplicatedStore]:
    """The stores in force of which the cluster has a primary and standbys."""
    stores = [store for store in model.stores if store.in_force]
    if not any(store.replicas for store in stores):
        return []
    by_store: dict[int, dict[tuple[str, int], Place]] = {}
    for place in places(state, network=True):
        number = next((i for i, store in enumerate(stores) if store.is_about(place.namespace, place.workload)), None)
        if number is not None and stores[number].replicas:
            by_store.setdefault(number, {}).setdefault((place.workload, place.ordinal), place)
    result = []
    all_logs = cache(lambda: [growth for growth in coupled(model, every=from_traffic).growth if growth.is_wal])
    for number, by_pod in by_store.items():
        store, members = stores[number], [place for place in by_pod.values() if place.template]
        if len(members) < 2:
            continue
        logs = [growth for growth in all_logs() if growth.namespace == store.namespace]
        members.sort(key=lambda place: _rank(place, logs))
        result.append(
            ReplicatedStore(
                store=store,
                members=tuple(members[: store.replicas + 1]),
                wal=tuple(growth for growth in logs if members[0].grows(growth)),
                has_slots=_has_slots(store, members[0]),
                most_bytes=_most_bytes(store, members[0].template),
            )
        )
    return result


def slot_notes(state: ClusterState, model: Model) -> Iterator[Note]:
    """Where slots are assumed, and where the WAL that they keep is unknown."""
    for slotted in slotted_stores(state, model):
        subject = f"replication slots of {slotted.name}"
        if not slotted.wal:
            reason = "WAL retained for a failed standby; add a growth entry named WAL with its retention"
            yield Note(category=UNKNOWN, subject=subject, reason=reason)
        elif slotted.store.slots is None and math.isinf(slotted.most_bytes) and not slotted.store.slot_timeout_s:
            reason = "PostgreSQL default; set slots, maxSlotWalKeep or slotTimeout on the store to override"
            yield Note(category=ASSUMED, subject=subject, value="retain all WAL", reason=reason)


def _has_slots(store: Store, place: Place) -> bool:
    if store.slots is not None:
        return store.slots
    limited = store.max_slot_wal_keep_bytes is not None or store.slot_timeout_s is not None
    return limited or store.wal_bytes is not None or place.software.name == "PostgreSQL"


def _rank(place: Place, logs: Sequence[Growth]) -> tuple[bool, bool, str, int]:
    """The primary is labelled as such, else the first pod whose WAL grows."""
    labelled = place.template and any(value in PRIMARY_LABELS for value in place.template.labels.values())
    return not labelled, not any(place.grows(growth) for growth in logs), place.workload, place.ordinal


def _most_bytes(store: Store, template: PodTemplate | None) -> float:
    """max_slot_wal_keep_size as the Model gives it, else as the arguments of the server do."""
    if store.max_slot_wal_keep_bytes is not None:
        return store.max_slot_wal_keep_bytes
    setting = MAX_SLOT_WAL_KEEP_SIZE.search(command_line(template) if template else "")
    return int(setting[1]) * UNIT_BYTES[setting[2]] if setting else math.inf
