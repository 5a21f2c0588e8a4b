"""Recognise in-cluster storage systems, such as Longhorn and Ceph, by the CSI driver of a volume.

This needs none of the system's pods, so it also covers manifests, partial snapshots and external Ceph clusters. For a
system with a built-in profile, the profile supplies the drivers, the name and the volume attributes.
"""

from collections.abc import Iterator, Mapping
from functools import cache
from typing import NamedTuple

from gxsim.loader.operators.documents import built_in_profile
from gxsim.model.k8s.cluster import Volume
from gxsim.model.k8s.operator_profile import SERVER


class StorageSystem(NamedTuple):
    """A system that replicates volumes on the cluster's own disks.

    Attributes
    ----------
    drivers
        The suffixes of its CSI drivers' names. Rook prefixes its namespace.
    copies
        The volume attributes that set the number of replicas.
    pods
        The name prefix of the pods that run next to its disks.
    elsewhere
        True if it may run outside the cluster, which is assumed if there are no such pods.
    local, colocated
        The attributes and values that keep the only copy on the node of the pod, and that let copies share a node.
    """

    name: str = ""
    drivers: tuple[str, ...] = ()
    copies: tuple[str, ...] = ()
    pods: str = ""
    elsewhere: bool = False
    local: tuple[tuple[str, str], ...] = ()
    colocated: tuple[tuple[str, str], ...] = ()


class _ProfiledSystem(NamedTuple):
    """The facts that a profile lacks. To save start-up time, it is read only for a driver with *hint* in its name."""

    hint: str
    facts: StorageSystem


_LINSTOR_COPIES = tuple(
    f"{prefix}{key}" for prefix in ("linstor.csi.linbit.com/", "") for key in ("placementCount", "autoPlace")
)
_WITHOUT_PROFILE = (
    StorageSystem("OpenEBS", ("io.openebs.csi-mayastor",), ("repl",)),
    StorageSystem("OpenEBS", ("cstor.csi.openebs.io",), ("replicaCount",)),
    StorageSystem("OpenEBS", ("jiva.csi.openebs.io",)),
    StorageSystem("LINSTOR", ("linstor.csi.linbit.com",), _LINSTOR_COPIES),
    StorageSystem("Portworx", ("pxd.portworx.com",), ("repl",)),
)
_BY_PROFILE: Mapping[str, _ProfiledSystem] = {
    # longhorn.io/docs, "Storage Class Parameters"
    "longhorn": _ProfiledSystem(
        "longhorn", StorageSystem(pods="instance-manager-", colocated=(("replicaSoftAntiAffinity", "enabled"),))
    ),
    # osdAppNameFmt in rook pkg/operator/ceph/cluster/osd/osd.go
    "rook-ceph": _ProfiledSystem("ceph", StorageSystem(pods="rook-ceph-osd-", elsewhere=True)),
}


def find_storage_system(volume: Volume) -> StorageSystem | None:
    """Return the system that replicates *volume* on the cluster's own disks, or None."""
    driver = volume.csi_driver
    profiled = (_from_profile(name) for name, system in _BY_PROFILE.items() if system.hint in driver)
    return next((system for system in (*profiled, *_WITHOUT_PROFILE) if driver.endswith(system.drivers)), None)


def known_storage_systems() -> Iterator[StorageSystem]:
    """Yield every system that ``find_storage_system`` can return."""
    yield from map(_from_profile, _BY_PROFILE)
    yield from _WITHOUT_PROFILE


@cache
def _from_profile(name: str) -> StorageSystem:
    """Build the system of the built-in profile *name*. It is named after its datastore, or else after its operator."""
    profile = built_in_profile(name)
    provided = (component.volumes for component in profile.components if component.volumes)
    volumes = next(volumes for volumes in provided if volumes.layout != SERVER)
    return _BY_PROFILE[name].facts._replace(
        name=next((component.datastore.name for component in profile.components if component.datastore), profile.title),
        drivers=tuple(pattern.removeprefix("*") for pattern in volumes.drivers),
        copies=(volumes.copies_attribute,) if volumes.copies_attribute else (),
        local=tuple(volumes.local_attributes.items()),
    )
