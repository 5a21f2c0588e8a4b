"""The disks of a storage system that keeps whole replicas of each volume, and the rules for placing one more.

Source: getDiskCandidates, IsDiskEligibleForVolume and IsSchedulableToDisk in scheduler/replica_scheduler.go, and
IsSelectorsInTags in types/types.go, of longhorn/longhorn-manager 5ddaa36. The tags of backing images are not read.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

# Settings of one volume. They have the same names in its resource and in the parameters of its StorageClass.
NODE_SELECTOR, DISK_SELECTOR, DATA_ENGINE = "nodeSelector", "diskSelector", "dataEngine"
SHARES_NODES, SHARES_ZONES = "replicaSoftAntiAffinity", "replicaZoneSoftAntiAffinity"
SHARES_DISKS = "replicaDiskSoftAntiAffinity"
VOLUME_SETTINGS = (NODE_SELECTOR, DISK_SELECTOR, DATA_ENGINE, SHARES_NODES, SHARES_ZONES, SHARES_DISKS)
SWITCHES = {"enabled": True, "disabled": False}  # "ignored" leaves the choice to the global setting
BLOCK_ENGINE, BLOCK_DISK = "v2", "block"


@dataclass(frozen=True, slots=True, kw_only=True)
class StorageDisk:
    """A disk. ``scheduled_bytes`` is the total size of its replicas, and ``available_bytes`` what is really free.

    Tags are None if the input does not record them.
    """

    node: str
    name: str
    uuid: str = ""
    zone: str = ""
    size_bytes: int
    available_bytes: int
    scheduled_bytes: int
    reserved_bytes: int = 0
    takes_replicas: bool = True
    is_block: bool | None = None
    tags: frozenset[str] | None = None
    node_tags: frozenset[str] | None = None

    def with_replica(self, size_bytes: int, data_bytes: int) -> StorageDisk:
        """Return this disk with one more replica of *size_bytes*, of which *data_bytes* are written."""
        scheduled_bytes, available_bytes = self.scheduled_bytes + size_bytes, self.available_bytes - data_bytes
        return replace(self, scheduled_bytes=scheduled_bytes, available_bytes=available_bytes)

    def without_replica(self, size_bytes: int) -> StorageDisk:
        """Return this disk without a replica of *size_bytes*. Its data stays, as on a node that is down."""
        return replace(self, scheduled_bytes=max(0, self.scheduled_bytes - size_bytes))

    def estimate_data_bytes(self, size_bytes: int) -> int:
        """Estimate the data in one of its replicas of *size_bytes*, as if all of them were equally full."""
        used_bytes = self.size_bytes - self.available_bytes
        return round(size_bytes * min(1.0, used_bytes / max(self.scheduled_bytes, 1)))


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicaRules:
    """Where the replicas of a volume may be.

    A node or disk needs all of ``node_tags`` or ``disk_tags``. If those are empty, one with tags qualifies only with
    ``uses_tagged_nodes`` or ``uses_tagged_disks``. The ``shares_`` fields say what two replicas may have in common.
    """

    node_tags: frozenset[str] = frozenset()
    disk_tags: frozenset[str] = frozenset()
    uses_tagged_nodes: bool = True
    uses_tagged_disks: bool = True
    needs_block_disk: bool = False
    shares_nodes: bool = False
    shares_zones: bool = True
    shares_disks: bool = True

    def selects(self, disk: StorageDisk) -> bool:
        """Return True if *disk* has the right type and tags, as far as they are known."""
        return (
            disk.is_block in (None, self.needs_block_disk)
            and _has_tags(disk.node_tags, self.node_tags, allows_any=self.uses_tagged_nodes)
            and _has_tags(disk.tags, self.disk_tags, allows_any=self.uses_tagged_disks)
        )

    def is_apart(self, node: str, zone: str, holders: Mapping[str, str]) -> bool:
        """Return True if a replica on *node* in *zone* may join the *holders*, which map nodes to their zones."""
        return (self.shares_nodes or node not in holders) and (self.shares_zones or zone not in holders.values())


def _has_tags(tags: frozenset[str] | None, wanted: frozenset[str], *, allows_any: bool) -> bool:
    if tags is None:
        return True
    return wanted <= tags if wanted else allows_any or not tags


class NewReplica(NamedTuple):
    """A replica that needs a disk. ``holders`` are the positions of the disks with the volume's other replicas."""

    size_bytes: int
    data_bytes: int
    rules: ReplicaRules
    holders: Sequence[int]


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicaStorage:
    """The ``disks``, and the positions in them of the ``replicas`` of each volume that have not failed, by its handle.

    A volume is left out if the disk of one of its replicas is unknown, but is still in ``replica_nodes``.
    ``over_provisioning`` and ``min_available`` are fractions. ``volume_settings`` replace the attributes of a PV,
    which keep the values that the volume was created with. With ``creates_degraded``, a new volume can be attached as
    soon as one replica has a disk.
    """

    disks: tuple[StorageDisk, ...] = ()
    replicas: Mapping[str, tuple[int, ...]] = field(default_factory=dict)
    replica_nodes: Mapping[str, set[str]] = field(default_factory=dict)
    over_provisioning: float = 1.0
    min_available: float = 0.0
    default_rules: ReplicaRules = ReplicaRules()
    default_replicas: int = 3
    creates_degraded: bool = True
    volume_settings: Mapping[str, Mapping[str, str]] = field(default_factory=dict)

    def find_rules(self, handle: str, attributes: Mapping[str, str]) -> ReplicaRules:
        """Return the rules for the volume *handle*, whose PV has these *attributes*."""
        settings = {name: str(attributes.get(name) or "") for name in VOLUME_SETTINGS}
        settings |= self.volume_settings.get(handle, {})
        default = self.default_rules
        return replace(
            default,
            node_tags=frozenset(filter(None, settings[NODE_SELECTOR].split(","))),
            disk_tags=frozenset(filter(None, settings[DISK_SELECTOR].split(","))),
            needs_block_disk=settings[DATA_ENGINE] == BLOCK_ENGINE,
            shares_nodes=SWITCHES.get(settings[SHARES_NODES], default.shares_nodes),
            shares_zones=SWITCHES.get(settings[SHARES_ZONES], default.shares_zones),
            shares_disks=SWITCHES.get(settings[SHARES_DISKS], default.shares_disks),
        )

    def choose_disk(self, disks: Sequence[StorageDisk], replica: NewReplica, nodes: Collection[str]) -> int | None:
        """Return the position in *disks* for *replica* on one of *nodes*, or None if no disk can take it.

        A node without a replica of the volume is preferred, and then the disk with the most unscheduled space.
        """
        rules, holders = replica.rules, {disks[held].node: disks[held].zone for held in replica.holders}
        fitting = []
        for position, disk in enumerate(disks):
            is_usable = disk.takes_replicas and disk.node in nodes and rules.selects(disk)
            is_free = rules.shares_disks or position not in replica.holders
            if is_usable and is_free and rules.is_apart(disk.node, disk.zone, holders) and self._fits(disk, replica):
                fitting.append(position)

        def rank(position: int) -> tuple[bool, float]:
            return disks[position].node not in holders, self._unscheduled_bytes(disks[position])

        return max(fitting, key=rank, default=None)

    def find_space(self, disk: StorageDisk) -> int:
        """Return the bytes of the largest empty replica that fits on *disk*."""
        is_open = disk.takes_replicas and self._fits(disk, NewReplica(0, 0, self.default_rules, ()))
        return int(self._unscheduled_bytes(disk)) if is_open else 0

    def _fits(self, disk: StorageDisk, replica: NewReplica) -> bool:
        keeps_free_space = disk.available_bytes - replica.data_bytes > self.min_available * disk.size_bytes
        return keeps_free_space and replica.size_bytes <= self._unscheduled_bytes(disk)

    def _unscheduled_bytes(self, disk: StorageDisk) -> float:
        return (disk.size_bytes - disk.reserved_bytes) * self.over_provisioning - disk.scheduled_bytes
