"""Decide whether a PVC can be resized in place, and grow its PV if so.

The API server accepts a larger request only if the PVC's StorageClass has ``allowVolumeExpansion`` (allowResize in
kubernetes plugin/pkg/admission/storage/persistentvolume/resize/admission.go).
"""

from dataclasses import replace
from enum import Enum, auto
from typing import NamedTuple

from gxsim.loader.operators.longhorn_disks import DRIVER as LONGHORN_DRIVER
from gxsim.model.k8s.cluster import Cluster, Volume
from gxsim.model.k8s.volume_drivers import LOCAL_PATH, STATIC_PROVISIONER


class ExpansionSupport(Enum):
    ALLOWED = auto()
    FORBIDDEN = auto()  # by a setting of its StorageClass
    IMPOSSIBLE = auto()  # no driver manages the size of the volume
    UNKNOWN = auto()  # the input lacks its StorageClass


class VolumeExpansion(NamedTuple):
    """The *support* for expanding the volumes of *storage_class*."""

    support: ExpansionSupport
    storage_class: str = ""

    @property
    def is_allowed(self) -> bool:
        return self.support is ExpansionSupport.ALLOWED

    @property
    def is_rejected(self) -> bool:
        """True if the API server is known to reject a resize."""
        return self.support in (ExpansionSupport.FORBIDDEN, ExpansionSupport.IMPOSSIBLE)


UNKNOWN_EXPANSION = VolumeExpansion(ExpansionSupport.UNKNOWN)


def find_expansion(cluster: Cluster, class_name: str | None) -> VolumeExpansion:
    """Return the support for expansion in the StorageClass *class_name*, which is "" for a volume without a class."""
    if class_name == "":
        return VolumeExpansion(ExpansionSupport.IMPOSSIBLE)
    storage_class = next((known for known in cluster.storage_classes if known.name == class_name), None)
    if storage_class is None or storage_class.missing or storage_class.assumed:
        return UNKNOWN_EXPANSION
    if storage_class.allow_volume_expansion:
        return VolumeExpansion(ExpansionSupport.ALLOWED, storage_class.name)
    has_driver = storage_class.provisioner not in (LOCAL_PATH, STATIC_PROVISIONER)
    return VolumeExpansion(
        ExpansionSupport.FORBIDDEN if has_driver else ExpansionSupport.IMPOSSIBLE, storage_class.name
    )


def expand_volume(volume: Volume, size_bytes: int, cluster: Cluster) -> Volume:
    """Return *volume* as the CSI resizer leaves it after its PVC has been raised to *size_bytes*.

    A volume of Longhorn stays as it is, because the disks of its replicas may refuse the new size.
    """
    can_grow = find_expansion(cluster, volume.storage_class).is_allowed and volume.csi_driver != LONGHORN_DRIVER
    return replace(volume, size_bytes=size_bytes) if can_grow and size_bytes > volume.size_bytes else volume
