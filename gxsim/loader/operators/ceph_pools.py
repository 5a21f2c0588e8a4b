"""Read the pools of the Ceph clusters that Rook runs, and the space that they share.

Source: pkg/apis/ceph.rook.io/v1/types.go in rook/rook d0c3b9c. Rook copies the raw capacity of all OSDs from
``ceph status`` to the CephCluster (pkg/operator/ceph/cluster/cephstatus.go). No resource shows the use of one pool.
"""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from gxsim.kube.apiserver.admission_context import object_name
from gxsim.loader.files.documents import Document
from gxsim.loader.operators.documents import resource_name
from gxsim.util.nested_fields import count_at, field_at, list_at, text_at
from gxsim.util.units import parse_whole_quantity

CLUSTER, BLOCK_POOL, FILESYSTEM = (f"Ceph{kind}.ceph.rook.io" for kind in ("Cluster", "BlockPool", "Filesystem"))
DRIVERS = ("rbd.csi.ceph.com", "cephfs.csi.ceph.com")  # Rook prefixes its namespace.
NAMESPACE, POOL, DATA_POOL, FILESYSTEM_NAME = "clusterID", "pool", "dataPool", "fsName"  # parameters of a StorageClass
DEFAULT_FULL_RATIO = 0.95  # Writes stop at this share (fullRatio in Documentation/CRDs/Cluster/ceph-cluster-crd.md).
_POOL_FIELDS = (
    *("replicated.size", "erasureCoded.dataChunks", "erasureCoded.codingChunks"),
    *("deviceClass", "quotas.maxBytes", "quotas.maxSize"),
)
READ_FIELDS = {
    CLUSTER: [
        *("spec.storage.fullRatio", "status.storage.deviceClasses.name"),
        *(f"status.ceph.capacity.{field}" for field in ("bytesTotal", "bytesUsed", "bytesAvailable")),
    ],
    BLOCK_POOL: [f"spec.{field}" for field in _POOL_FIELDS],
    FILESYSTEM: ["spec.preservePoolNames", *(f"spec.dataPools.{field}" for field in ("name", *_POOL_FIELDS))],
}


@dataclass(frozen=True, slots=True, kw_only=True)
class CephPool:
    """A pool of the cluster in ``namespace``. Amounts are bytes of data, not of raw disk, and None if unknown.

    All pools of a cluster share its disks, so ``used_bytes`` includes the data of the others. ``free_bytes`` can be
    written before the cluster is full. ``copies`` is None for erasure coding.
    """

    namespace: str
    name: str
    filesystem: str = ""
    copies: int | None = None
    quota_bytes: int | None = None
    size_bytes: int | None = None
    used_bytes: int | None = None
    free_bytes: int | None = None


def read_ceph_pools(documents: Iterable[Document]) -> list[CephPool]:
    """Read the block pools and the data pools of filesystems in *documents*."""
    objects: dict[str, dict[tuple[str, str], Any]] = {resource: {} for resource in READ_FIELDS}
    clusters: dict[str, Any] = {}
    for document in documents:
        if not (document.kind.startswith("Ceph") and (resource := resource_name(document.value)) in objects):
            continue
        namespace = text_at(document.value, "metadata", "namespace")
        objects[resource][namespace, object_name(document.value)] = document.value
        if resource == CLUSTER and field_at(document.value, "status"):  # A manifest of it has no capacity.
            clusters[namespace] = document.value
    pools = []
    for (namespace, name), pool in sorted(objects[BLOCK_POOL].items()):
        pools.append(_read_pool(field_at(pool, "spec"), clusters.get(namespace), namespace, name))
    for (namespace, filesystem), manifest in sorted(objects[FILESYSTEM].items()):
        for name, spec in _name_data_pools(manifest):
            pools.append(_read_pool(spec, clusters.get(namespace), namespace, name, filesystem))
    return pools


def find_ceph_pool(pools: Iterable[CephPool], driver: str, attributes: Mapping[str, str]) -> CephPool | None:
    """Return the pool that holds the data of a volume with this CSI *driver* and these *attributes*, or None."""
    if not driver.endswith(DRIVERS):
        return None
    filesystem, name = attributes.get(FILESYSTEM_NAME, ""), attributes.get(DATA_POOL) or attributes.get(POOL)
    candidates = [
        pool for pool in pools if (pool.namespace, pool.filesystem) == (attributes.get(NAMESPACE), filesystem)
    ]
    default = candidates[0] if filesystem and candidates else None  # CephFS writes to its first data pool.
    return next((pool for pool in candidates if pool.name == name), default)


def _name_data_pools(filesystem: Any) -> Iterator[tuple[str, Any]]:
    """Yield the name and spec of each data pool, as generateDataPoolNames in pkg/operator/ceph/file names them."""
    for position, spec in enumerate(list_at(filesystem, "spec", "dataPools")):
        name = text_at(spec, "name")
        if name and field_at(filesystem, "spec", "preservePoolNames"):
            yield name, spec
        else:
            yield f"{object_name(filesystem)}-{name or f'data{position}'}", spec


def _read_pool(spec: Any, cluster: Any, namespace: str, name: str, filesystem: str = "") -> CephPool:
    copies = count_at(spec, "replicated", "size")
    data, coding = (count_at(spec, "erasureCoded", field) for field in ("dataChunks", "codingChunks"))
    raw_chunks, data_chunks = (copies, 1) if copies else (data + coding, data)
    total, used, available = (
        count_at(cluster, "status", "ceph", "capacity", field)
        for field in ("bytesTotal", "bytesUsed", "bytesAvailable")
    )
    amounts = {}
    if total and data_chunks and _uses_all_disks(spec, cluster):
        full_ratio = field_at(cluster, "spec", "storage", "fullRatio")
        full_ratio = full_ratio if isinstance(full_ratio, int | float) else DEFAULT_FULL_RATIO
        free = max(0, available - round(total * (1 - full_ratio)))
        raw_bytes = {"size_bytes": total, "used_bytes": used, "free_bytes": free}
        amounts = {field: amount * data_chunks // raw_chunks for field, amount in raw_bytes.items()}
    return CephPool(
        namespace=namespace,
        name=name,
        filesystem=filesystem,
        copies=copies or None,
        quota_bytes=_read_quota(spec) or None,
        **amounts,
    )


def _uses_all_disks(spec: Any, cluster: Any) -> bool:
    """Return True unless the pool may be limited to some OSDs, whose share of the capacity Rook does not report."""
    device_class = text_at(spec, "deviceClass")
    classes = [text_at(entry, "name") for entry in list_at(cluster, "status", "storage", "deviceClasses")]
    return not device_class or classes == [device_class]


def _read_quota(spec: Any) -> int:
    """Return the quota of a pool in bytes, or 0. maxSize wins over maxBytes (pkg/daemon/ceph/client/pool.go)."""
    with suppress(ValueError):
        if size := text_at(spec, "quotas", "maxSize"):
            return parse_whole_quantity(size)
    return count_at(spec, "quotas", "maxBytes")
