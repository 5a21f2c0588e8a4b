"""What a kubelet finds of its pods' volumes on a disk that was emptied: nothing to mount, or an empty directory.

The path of a ``local`` volume is never made: 'MountVolume.NewMounter initialization failed for volume: path does not
exist' (github.com/kubernetes-sigs/sig-storage-local-static-provisioner, issue 107). That of a ``hostPath`` is, unless
its type requires it to be there.
"""

from typing import NamedTuple

from gxsim.kube.kubelet.host_paths import DEVICES, REQUIRED, required_paths
from gxsim.kube.state import ClusterState
from gxsim.kube.state.lost_disks import LostDisks, lost_volumes_of
from gxsim.model.k8s.cluster import Volume
from gxsim.model.k8s.volume_drivers import LOCAL_PATH

FAILED_MOUNT = "FailedMount"  # the reason of the Event
K3S_CLASS = "local-path"  # has the annotation defaultVolumeType: local in manifests/local-storage.yaml of K3s


class Mount(NamedTuple):
    """Whether a volume without its directory *starts_empty*, and whether that *is_assumed*."""

    starts_empty: bool
    is_assumed: bool = False


def mount_without_directory(state: ClusterState, volume: Volume) -> Mount:
    """What becomes of *volume* once its directory or device is gone.

    local-path-provisioner makes a hostPath with DirectoryOrCreate unless an annotation asks for ``local`` (Volume
    Types in its README, and its issue 137). A class with the name that K3s gives its own is taken to be that.
    """
    if "hostPath" in volume.spec:
        return Mount((volume.spec["hostPath"] or {}).get("type") not in REQUIRED)
    if "local" in volume.spec:
        return Mount(False)
    made_by = next((one for one in state.cluster.storage_classes if one.name == volume.storage_class), None)
    if made_by is None or made_by.provisioner != LOCAL_PATH:
        return Mount(False, is_assumed=True)
    if stated := made_by.annotations.get("defaultVolumeType"):
        return Mount(stated.lower() != "local")
    is_assumed = made_by.missing or made_by.name == K3S_CLASS
    return Mount(not is_assumed, is_assumed)


def why_not_mounted(state: ClusterState, pod: int) -> str:
    """What the bound *pod* mounts and its node no longer has; empty where that is nothing."""
    node = state.pod_node.item(pod)
    if node not in state.records.take(LostDisks).reinstalls:
        return ""
    name = state.nodes[node].name
    for claim, lost in lost_volumes_of(state, pod).items():
        if not lost.starts_empty:
            return f"the volume path of PVC {claim} no longer exists on {name}"
    paths = () if state.pod_static[pod] else required_paths(state, pod, but=(*DEVICES, "Socket"))
    return next((f"hostPath {path} no longer exists on {name}" for path in paths), "")
