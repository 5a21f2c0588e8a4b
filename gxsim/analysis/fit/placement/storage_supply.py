"""Measure the storage that a cluster has itself: Longhorn's disks, Ceph's pools and the disks under local volumes."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated, NamedTuple

from gxsim.analysis.fit.placement.place import Placed
from gxsim.kube.kubelet.disks import disk_bytes
from gxsim.kube.state import READY, STORAGE
from gxsim.kube.state.provided_volumes import volume_attributes
from gxsim.kube.state.volume_nodes import disk_nodes, may_be_on_other_disks
from gxsim.loader.operators.ceph_pools import CephPool, find_ceph_pool, read_ceph_pools
from gxsim.loader.operators.longhorn_disks import DRIVER
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.cluster import StorageClass, Volume
from gxsim.model.k8s.volume_drivers import LOCAL_PATH
from gxsim.simulation.storage.replica_disks import ReplicaDisks

LONGHORN, CEPH, LOCAL = "longhorn", "ceph", "local"


class SupplyRow(Row, frozen=True):
    """Each Longhorn disk, Ceph pool and node with local volumes. The pools of a Ceph cluster share its space."""

    system: Annotated[str, f"{LONGHORN}, {CEPH} or {LOCAL}", "System"]
    node: Annotated[str, "Node of the disk; empty for a Ceph pool", "Node"]
    name: Annotated[str, "Name of Longhorn's disk, or namespace and name of the Ceph pool", "Name"]
    size_bytes: Annotated[
        int | None, "Its size; for Ceph, after replication and within its quota; empty: unknown", "Size"
    ]
    scheduled_bytes: Annotated[int, "Total size of the replicas or volumes on it", "Scheduled"]
    used_bytes: Annotated[int | None, "Space that is written; for Ceph, by all pools together; empty: unknown", "Used"]
    schedulable_bytes: Annotated[int | None, "Space left for new replicas or volumes; empty: unknown", "Schedulable"]


STORAGE_SUPPLY = TableSchema.of(SupplyRow, "storage_supply", given_by=("gxsim headroom",))


class ClassSupply(NamedTuple):
    """The ``supplies`` behind a StorageClass, and the largest new volume that gets all its ``replicas``, if known."""

    supplies: Sequence[SupplyRow] = ()
    largest_volume_bytes: int | None = None
    replicas: int | None = None


class StorageSupply:
    """The storage of a placed cluster. Volumes that the simulation has provisioned count as scheduled."""

    def __init__(self, placed: Placed):
        self._state, documents = placed.state, placed.case.objects
        self._longhorn = ReplicaDisks(placed.state, documents)
        self._disks = self._longhorn.place_new_volumes().disks
        self._ceph_pools = read_ceph_pools(documents)
        self._ceph_bytes = Counter[CephPool]()
        self._local_volumes = defaultdict[int, list[Volume]](list)
        for volume in self._state.storage.volumes.values():
            attributes = volume_attributes(self._state, volume)
            if pool := find_ceph_pool(self._ceph_pools, volume.csi_driver, attributes):
                self._ceph_bytes[pool] += volume.size_bytes
            elif volume.csi_driver != DRIVER and len(nodes := disk_nodes(self._state, volume)) == 1:
                self._local_volumes[nodes[0]].append(volume)
        self._local = {node: self._measure_node(node) for node in sorted(self._local_volumes)}

    def tabulate(self) -> Table[SupplyRow]:
        """Build the table ``storage_supply``."""
        supplies = [*self._measure_disks(), *map(self._measure_pool, self._ceph_pools), *self._local.values()]
        return STORAGE_SUPPLY.build(supplies)

    def for_class(self, storage_class: StorageClass) -> ClassSupply:
        """Return what the input shows of the storage behind *storage_class*."""
        parameters = storage_class.parameters
        if storage_class.provisioner == DRIVER and self._disks:
            largest_bytes = self._longhorn.find_largest_volume(self._disks, parameters)
            replicas = self._longhorn.count_replicas(parameters)
            return ClassSupply([*self._measure_disks(parameters)], largest_bytes, replicas)
        if pool := find_ceph_pool(self._ceph_pools, storage_class.provisioner, parameters):
            supply = self._measure_pool(pool)
            return ClassSupply([supply], supply.schedulable_bytes, pool.copies)
        supplies = []
        for node, supply in self._local.items():
            if any(volume.storage_class == storage_class.name for volume in self._local_volumes[node]):
                supplies.append(supply)
        return ClassSupply(supplies)

    def _measure_disks(self, parameters: Mapping[str, str] | None = None) -> Iterator[SupplyRow]:
        """Yield Longhorn's disks, or only those that a class with these *parameters* selects."""
        for disk in self._disks:
            if parameters is None or self._longhorn.is_selected(disk, parameters):
                used_bytes, left_bytes = disk.size_bytes - disk.available_bytes, self._longhorn.find_space(disk)
                yield SupplyRow(
                    LONGHORN, disk.node, disk.name, disk.size_bytes, disk.scheduled_bytes, used_bytes, left_bytes
                )

    def _measure_pool(self, pool: CephPool) -> SupplyRow:
        """Measure *pool*. Its own use is unknown, so its volumes count against a quota as if they were full."""
        name, scheduled_bytes = f"{pool.namespace}/{pool.name}", self._ceph_bytes[pool]
        size_bytes, used_bytes, free_bytes = pool.size_bytes, pool.used_bytes, pool.free_bytes
        if pool.quota_bytes and size_bytes and free_bytes is not None and pool.quota_bytes < size_bytes:
            size_bytes, used_bytes = pool.quota_bytes, None
            free_bytes = min(free_bytes, max(0, pool.quota_bytes - scheduled_bytes))
        return SupplyRow(CEPH, "", name, size_bytes, scheduled_bytes, used_bytes, free_bytes)

    def _measure_node(self, node: int) -> SupplyRow:
        """Measure the local volumes of *node*. Its ephemeral storage is their disk only if they are directories."""
        state, volumes = self._state, self._local_volumes[node]
        name, size_bytes = state.nodes[node].name, int(disk_bytes(state)[node])
        scheduled_bytes = sum(volume.size_bytes for volume in volumes)
        by_path = {entry.name for entry in state.cluster.storage_classes if entry.provisioner == LOCAL_PATH}
        are_directories = all("hostPath" in volume.spec or volume.storage_class in by_path for volume in volumes)
        if not (size_bytes and are_directories) or may_be_on_other_disks(scheduled_bytes, size_bytes):
            return SupplyRow(LOCAL, name, "", None, scheduled_bytes, None, None)
        free_bytes = int(state.allocatable[node, STORAGE] - state.requested[node, STORAGE]) - scheduled_bytes
        is_up = state.node_exists[node] and state.node_ready[node] == READY
        return SupplyRow(LOCAL, name, "", size_bytes, scheduled_bytes, None, max(0, free_bytes) if is_up else 0)
