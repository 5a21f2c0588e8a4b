"""What makes and mounts PersistentVolumes: which nodes reach a new volume, and whether it is attached to one first."""

import re
from collections.abc import Collection, Mapping
from functools import lru_cache
from typing import NamedTuple

from gxsim.model.k8s.cluster import Claim, Cluster, CSIDriver, StorageClass, Volume
from gxsim.model.k8s.node import HOSTNAME

REGION, ZONE = "topology.kubernetes.io/region", "topology.kubernetes.io/zone"


class Driver(NamedTuple):
    """``topology`` is the node label whose value a new volume keeps to, empty for none.

    ``attaches`` says whether a volume is attached to a node before a pod can mount it: ``attachRequired`` of the
    CSIDriver object that the driver is installed with.
    """

    topology: str
    attaches: bool


LOCAL_PATH = "rancher.io/local-path"  # stands for all that make a volume on the node of its pod
HAND_MADE = "kubernetes.io/no-provisioner"  # of classes whose volumes an administrator makes
UNKNOWN_DISKS = "a zonal disk provisioner"  # assumed where nothing tells of a class

# By the end of the name: Rook and others put their namespace before it.
DRIVERS: Mapping[str, Driver] = {
    LOCAL_PATH: Driver(HOSTNAME, attaches=False),
    UNKNOWN_DISKS: Driver(ZONE, attaches=True),
    HAND_MADE: Driver(HOSTNAME, attaches=False),  # kubernetes.io/docs/concepts/storage/storage-classes: Local
    "blob.csi.azure.com": Driver("", attaches=False),
    "cephfs.csi.ceph.com": Driver("", attaches=False),
    "cloudstorage.csi.storage.gke.io": Driver("", attaches=False),  # Cloud Storage FUSE
    "cinder.csi.openstack.org": Driver(ZONE, attaches=True),
    "csi.hetzner.cloud": Driver(REGION, attaches=True),
    "csi.juicefs.com": Driver("", attaches=False),
    "csi.vsphere.vmware.com": Driver(ZONE, attaches=True),
    "disk.csi.azure.com": Driver(ZONE, attaches=True),
    "dobs.csi.digitalocean.com": Driver(REGION, attaches=True),
    "docker.io/hostpath": Driver(HOSTNAME, attaches=False),  # Docker Desktop
    "driver.longhorn.io": Driver("", attaches=True),
    "ebs.csi.aws.com": Driver(ZONE, attaches=True),
    "efs.csi.aws.com": Driver("", attaches=False),
    "file.csi.azure.com": Driver("", attaches=False),
    "filestore.csi.storage.gke.io": Driver("", attaches=False),
    "fsx.csi.aws.com": Driver("", attaches=False),
    "kubernetes.io/aws-ebs": Driver(ZONE, attaches=True),
    "kubernetes.io/azure-disk": Driver(ZONE, attaches=True),
    "kubernetes.io/azure-file": Driver("", attaches=False),
    "kubernetes.io/cinder": Driver(ZONE, attaches=True),
    "kubernetes.io/gce-pd": Driver(ZONE, attaches=True),
    "kubernetes.io/vsphere-volume": Driver(ZONE, attaches=True),
    "local.csi.openebs.io": Driver(HOSTNAME, attaches=False),
    "microk8s.io/hostpath": Driver(HOSTNAME, attaches=False),
    "nfs-subdir-external-provisioner": Driver("", attaches=False),
    "nfs.csi.k8s.io": Driver("", attaches=False),
    "openebs.io/local": Driver(HOSTNAME, attaches=False),
    "pd.csi.storage.gke.io": Driver(ZONE, attaches=True),
    "rbd.csi.ceph.com": Driver("", attaches=True),
    "s3.csi.aws.com": Driver("", attaches=False),
    "smb.csi.k8s.io": Driver("", attaches=False),
    "topolvm.io": Driver(HOSTNAME, attaches=True),
    "zfs.csi.openebs.io": Driver(HOSTNAME, attaches=False),
}

# StorageClasses by the names that distributions and drivers install them with, and their provisioners.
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

# Drivers that attach a disk to several nodes in volumeMode Block at most, by their documentation of multi-attach.
BLOCK_DISKS = frozenset({"disk.csi.azure.com", "ebs.csi.aws.com", "pd.csi.storage.gke.io"})

# Sources of a PersistentVolume other than ``csi`` that the attach/detach controller attaches: those that are migrated
# to CSI drivers, and ProbeAttachableVolumePlugins (cmd/kube-controller-manager/app/plugins.go).
ATTACHED_SOURCES = frozenset(
    "awsElasticBlockStore azureDisk cinder fc gcePersistentDisk iscsi rbd vsphereVolume".split()
)


@lru_cache(maxsize=256)
def known_driver(name: str) -> Driver | None:
    """What is known of a CSI driver or provisioner without its CSIDriver object."""
    return next((driver for end, driver in DRIVERS.items() if name.endswith(end)), None)


def why_not_provisioned(claim: Claim, storage_class: StorageClass, cluster: Cluster) -> str:
    """The words with which the provisioner of *storage_class* refuses *claim*; empty where it makes a volume.

    Sources: prepareProvision in external-provisioner pkg/controller/controller.go, provisionFor in
    local-path-provisioner provisioner.go. A shared volume of the class in *cluster* shows that it is set up for those.
    """
    if claim.selector is not None:
        return "claim Selector is not supported"
    is_at_once = storage_class.provisioner == LOCAL_PATH and storage_class.binding_mode == "Immediate"
    if is_at_once and not storage_class.assumed and all(v.storage_class != storage_class.name for v in cluster.volumes):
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
    """Whether a provisioner is a CSI driver: *cluster* has it as one, or its name could be that of one.

    The name of a CSI driver is a DNS subdomain (ValidateCSIDriverName in kubernetes pkg/apis/core/validation); those of
    other provisioners have a slash by convention.
    """
    if any(driver.name == provisioner for driver in cluster.csi_drivers):
        return True
    if any(provisioner in (*node.limits, *node.topology_keys) for node in cluster.csi_nodes):
        return True
    is_unknown = bool(provisioner) and "/" not in provisioner and known_driver(provisioner) is None
    return is_unknown or "csi" in re.split("[.-]", provisioner) or provisioner == "driver.longhorn.io"


def is_exclusive(volume: Volume | Claim) -> bool:
    """Whether one node at a time has a volume, or a claim's: not IsMultiAttachAllowed (pkg/volume/util/util.go)."""
    return bool(volume.access_modes) and not {"ReadWriteMany", "ReadOnlyMany"} & set(volume.access_modes)


def is_taken_to_attach(volume: Volume, declared: Collection[CSIDriver]) -> bool:
    """Whether it is only assumed that a volume for one node is attached: neither *declared* nor known is its driver."""
    name = volume.csi_driver
    unknown = bool(name) and name not in {driver.name for driver in declared} and known_driver(name) is None
    return unknown and is_exclusive(volume)


def is_attached_first(volume: Volume, provisioner: str, declared: Collection[CSIDriver]) -> bool:
    """Whether a volume has to be attached to a node before pods there can mount it.

    *provisioner* is that of its class, which tells of volumes without a source: those that gxsim made. *declared* are
    the CSIDriver objects of the cluster; without one a CSI driver attaches (csiPlugin.skipAttach).
    """
    if volume.spec and not volume.csi_driver:  # it names another source itself, such as nfs or hostPath
        return bool(ATTACHED_SOURCES & volume.spec.keys())
    return attaches(volume.csi_driver or provisioner, declared, otherwise=bool(volume.csi_driver))


def attaches(name: str, declared: Collection[CSIDriver], *, otherwise: bool) -> bool:
    """Whether the driver or provisioner *name* attaches its volumes; *otherwise* if neither *declared* nor known."""
    stated = next((driver.attach_required for driver in declared if driver.name == name), None)
    if stated is not None:
        return stated
    known = known_driver(name)
    return known.attaches if known else otherwise
