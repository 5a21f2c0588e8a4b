"""Known CSI drivers and provisioners.

They determine which nodes can reach a new volume, and whether it must be attached first. An unknown CSI driver is
assumed to attach its volumes, which is the API's default. An unknown disk is assumed to be zonal, as in most clusters:
underestimating an outage is the worse error.
"""

import re
from collections.abc import Collection, Mapping
from functools import lru_cache
from typing import NamedTuple

from gxsim.model.k8s.cluster import Claim, Cluster, CSIDriver, StorageClass, Volume
from gxsim.model.k8s.node import HOSTNAME

UNZONED_DRIVER = "driver.longhorn.io"  # a driver whose volumes attach to one node at a time, in any zone

REGION, ZONE = "topology.kubernetes.io/region", "topology.kubernetes.io/zone"


class VolumeDriver(NamedTuple):
    """A driver. ``topology`` is the node label that confines a new volume, or "" if there is none.

    ``attaches`` is the ``attachRequired`` value that the driver is installed with.
    """

    topology: str
    attaches: bool


LOCAL_PATH = "rancher.io/local-path"  # represents every provisioner of node-local volumes
STATIC_PROVISIONER = "kubernetes.io/no-provisioner"  # for statically provisioned volumes
UNKNOWN_DISKS = "a zonal disk provisioner"  # assumed if nothing is known about a class

# Keyed by name suffix, because Rook and others prefix their namespace.
DRIVERS: Mapping[str, VolumeDriver] = {
    LOCAL_PATH: VolumeDriver(HOSTNAME, attaches=False),
    UNKNOWN_DISKS: VolumeDriver(ZONE, attaches=True),
    # kubernetes.io/docs/concepts/storage/storage-classes: Local
    STATIC_PROVISIONER: VolumeDriver(HOSTNAME, attaches=False),
    "blob.csi.azure.com": VolumeDriver("", attaches=False),
    "cephfs.csi.ceph.com": VolumeDriver("", attaches=False),
    "cloudstorage.csi.storage.gke.io": VolumeDriver("", attaches=False),  # Cloud Storage FUSE
    "cinder.csi.openstack.org": VolumeDriver(ZONE, attaches=True),
    "csi.hetzner.cloud": VolumeDriver(REGION, attaches=True),
    "csi.juicefs.com": VolumeDriver("", attaches=False),
    "csi.vsphere.vmware.com": VolumeDriver(ZONE, attaches=True),
    "disk.csi.azure.com": VolumeDriver(ZONE, attaches=True),
    "dobs.csi.digitalocean.com": VolumeDriver(REGION, attaches=True),
    "docker.io/hostpath": VolumeDriver(HOSTNAME, attaches=False),  # Docker Desktop
    "driver.longhorn.io": VolumeDriver("", attaches=True),
    "ebs.csi.aws.com": VolumeDriver(ZONE, attaches=True),
    "efs.csi.aws.com": VolumeDriver("", attaches=False),
    "file.csi.azure.com": VolumeDriver("", attaches=False),
    "filestore.csi.storage.gke.io": VolumeDriver("", attaches=False),
    "fsx.csi.aws.com": VolumeDriver("", attaches=False),
    "kubernetes.io/aws-ebs": VolumeDriver(ZONE, attaches=True),
    "kubernetes.io/azure-disk": VolumeDriver(ZONE, attaches=True),
    "kubernetes.io/azure-file": VolumeDriver("", attaches=False),
    "kubernetes.io/cinder": VolumeDriver(ZONE, attaches=True),
    "kubernetes.io/gce-pd": VolumeDriver(ZONE, attaches=True),
    "kubernetes.io/vsphere-volume": VolumeDriver(ZONE, attaches=True),
    "local.csi.openebs.io": VolumeDriver(HOSTNAME, attaches=False),
    "microk8s.io/hostpath": VolumeDriver(HOSTNAME, attaches=False),
    "nfs-subdir-external-provisioner": VolumeDriver("", attaches=False),
    "nfs.csi.k8s.io": VolumeDriver("", attaches=False),
    "openebs.io/local": VolumeDriver(HOSTNAME, attaches=False),
    "pd.csi.storage.gke.io": VolumeDriver(ZONE, attaches=True),
    "rbd.csi.ceph.com": VolumeDriver("", attaches=True),
    "s3.csi.aws.com": VolumeDriver("", attaches=False),
    "smb.csi.k8s.io": VolumeDriver("", attaches=False),
    "topolvm.io": VolumeDriver(HOSTNAME, attaches=True),
    "zfs.csi.openebs.io": VolumeDriver(HOSTNAME, attaches=False),
}

# The provisioners of the StorageClasses that distributions and drivers install, by class name.
CLASSES: Mapping[str, str] = {
    "do-block-storage": "dobs.csi.digitalocean.com",  # DigitalOcean
    "gp2": "ebs.csi.aws.com",  # EKS
    "hcloud-volumes": "csi.hetzner.cloud",  # github.com/hetznercloud/csi-driver
    "hostpath": LOCAL_PATH,  # Docker Desktop
    "local-path": LOCAL_PATH,  # K3s: manifests/local-storage.yaml
    "local-storage": LOCAL_PATH,  # kubernetes.io/docs/concepts/storage/storage-classes: Local
    "longhorn": "driver.longhorn.io",  # github.com/longhorn/longhorn: deploy/longhorn.yaml
    "managed-csi": "disk.csi.azure.com",  # AKS
    "microk8s-hostpath": LOCAL_PATH,  # github.com/canonical/microk8s-core-addons: hostpath-storage
    "openebs-hostpath": LOCAL_PATH,  # github.com/openebs/dynamic-localpv-provisioner
    "premium-rwo": "pd.csi.storage.gke.io",  # GKE
    "standard-rwo": "pd.csi.storage.gke.io",  # GKE
}

# Drivers that support multi-attach only in volumeMode Block, according to their documentation.
BLOCK_DISKS = frozenset({"disk.csi.azure.com", "ebs.csi.aws.com", "pd.csi.storage.gke.io"})

# Non-CSI volume sources that the attach/detach controller attaches: those migrated to CSI drivers, and
# ProbeAttachableVolumePlugins (cmd/kube-controller-manager/app/plugins.go).
ATTACHED_SOURCES = frozenset(
    "awsElasticBlockStore azureDisk cinder fc gcePersistentDisk iscsi rbd vsphereVolume".split()
)


@lru_cache(maxsize=256)
def known_driver(name: str) -> VolumeDriver | None:
    """Return the built-in facts about the CSI driver or provisioner *name*, or None if it is unknown."""
    return next((driver for end, driver in DRIVERS.items() if name.endswith(end)), None)


def why_not_provisioned(claim: Claim, storage_class: StorageClass, cluster: Cluster) -> str:
    """Return the provisioner's error for *claim*, or "" if it creates a volume.

    An existing shared volume of the class shows that it supports sharing. Sources: prepareProvision in
    external-provisioner pkg/controller/controller.go, provisionFor in local-path-provisioner provisioner.go.
    """
    if claim.selector is not None:
        return "claim Selector is not supported"
    binds_immediately = storage_class.provisioner == LOCAL_PATH and storage_class.binding_mode == "Immediate"
    if (
        binds_immediately
        and not storage_class.assumed
        and all(v.storage_class != storage_class.name for v in cluster.volumes)
    ):
        return "no node was specified; use WaitForFirstConsumer or set sharedFileSystemPath"
    is_guessed = storage_class.assumed and storage_class.name != "local-path"
    if is_exclusive(claim) or is_guessed or claim.volume_mode != "Filesystem":
        return ""
    if any(volume.storage_class == storage_class.name and not is_exclusive(volume) for volume in cluster.volumes):
        return ""
    if storage_class.provisioner == LOCAL_PATH:
        return "NodePath only supports ReadWriteOnce and ReadWriteOncePod, unless sharedFileSystemPath is set"
    is_disk = storage_class.provisioner in BLOCK_DISKS and "ReadWriteMany" in claim.access_modes
    return "its disks do not support ReadWriteMany filesystems" if is_disk else ""


def is_csi(provisioner: str, cluster: Cluster) -> bool:
    """Return True if *cluster* lists *provisioner* as a CSI driver, or its name could be that of one.

    A CSI driver's name is a DNS subdomain (ValidateCSIDriverName in kubernetes pkg/apis/core/validation). Other
    provisioners have a slash by convention.
    """
    if any(driver.name == provisioner for driver in cluster.csi_drivers):
        return True
    if any(provisioner in (*node.limits, *node.topology_keys) for node in cluster.csi_nodes):
        return True
    is_unknown = bool(provisioner) and "/" not in provisioner and known_driver(provisioner) is None
    return is_unknown or "csi" in re.split("[.-]", provisioner) or provisioner == "driver.longhorn.io"


def is_exclusive(volume: Volume | Claim) -> bool:
    """Return True if only one node at a time can use the PV or PVC (not IsMultiAttachAllowed in pkg/volume/util)."""
    return bool(volume.access_modes) and not {"ReadWriteMany", "ReadOnlyMany"} & set(volume.access_modes)


def is_attachment_assumed(volume: Volume, declared: Collection[CSIDriver]) -> bool:
    """Return True for a single-node volume whose driver is neither *declared* nor known, so attaching is a guess."""
    name = volume.csi_driver
    unknown = bool(name) and name not in {driver.name for driver in declared} and known_driver(name) is None
    return unknown and is_exclusive(volume)


def requires_attachment(volume: Volume, provisioner: str, declared: Collection[CSIDriver]) -> bool:
    """Return True if *volume* must be attached to a node before pods there can mount it.

    *provisioner* is that of its class, and decides for volumes that gxsim created. *declared* are the cluster's
    CSIDriver objects. A CSI driver without one attaches (csiPlugin.skipAttach).
    """
    if volume.spec and not volume.csi_driver:  # a non-CSI source, such as nfs or hostPath
        return bool(ATTACHED_SOURCES & volume.spec.keys())
    return driver_attaches(volume.csi_driver or provisioner, declared, otherwise=bool(volume.csi_driver))


def driver_attaches(name: str, declared: Collection[CSIDriver], *, otherwise: bool) -> bool:
    """Return True if the driver or provisioner *name* attaches volumes, or *otherwise* if that is unknown."""
    configured = next((driver.attach_required for driver in declared if driver.name == name), None)
    if configured is not None:
        return configured
    known = known_driver(name)
    return known.attaches if known else otherwise
