"""Decide whether a pod's volumes can still be mounted after its node's disk was wiped.

The path of a ``local`` volume is never created: 'MountVolume.NewMounter initialization failed for volume: path does not
exist' (github.com/kubernetes-sigs/sig-storage-local-static-provisioner, issue 107). A ``hostPath`` is created unless
its type requires it to exist.
"""

from typing import NamedTuple

from gxsim.kube.kubelet.node_local_data import DEVICES, MUST_EXIST_TYPES, required_paths
from gxsim.kube.state import ClusterState
from gxsim.kube.state.lost_disks import LostDisks, find_lost_volumes
from gxsim.model.k8s.cluster import Volume
from gxsim.model.k8s.volume_drivers import LOCAL_PATH

FAILED_MOUNT = "FailedMount"  # Event reason.
K3S_CLASS = "local-path"  # K3s annotates it with defaultVolumeType: local (manifests/local-storage.yaml).


class MountOutcome(NamedTuple):
    """Whether a volume whose directory is gone mounts as an empty one, and whether that is an assumption."""

    starts_empty: bool
    is_assumed: bool = False


def mount_without_directory(state: ClusterState, volume: Volume) -> MountOutcome:
    """Determine how *volume* behaves once its directory or device is gone.

    local-path-provisioner creates a hostPath of type DirectoryOrCreate unless an annotation requests ``local`` (Volume
    Types in its README, and its issue 137). A class with K3s's default name is assumed to be K3s's.
    """
    if "hostPath" in volume.spec:
        return MountOutcome((volume.spec["hostPath"] or {}).get("type") not in MUST_EXIST_TYPES)
    if "local" in volume.spec:
        return MountOutcome(False)
    storage_class = next(
        (candidate for candidate in state.cluster.storage_classes if candidate.name == volume.storage_class), None
    )
    if storage_class is None or storage_class.provisioner != LOCAL_PATH:
        return MountOutcome(False, is_assumed=True)
    if volume_type := storage_class.annotations.get("defaultVolumeType"):
        return MountOutcome(volume_type.lower() != "local")
    is_assumed = storage_class.missing or storage_class.name == K3S_CLASS
    return MountOutcome(not is_assumed, is_assumed)


def find_mount_error(state: ClusterState, pod: int) -> str:
    """Return why the bound *pod* cannot mount a volume on its reinstalled node, or an empty string."""
    node = state.pod_node.item(pod)
    if node not in state.records.get_or_create(LostDisks).reinstalls:
        return ""
    name = state.nodes[node].name
    for claim, lost in find_lost_volumes(state, pod).items():
        if not lost.starts_empty:
            return f"the volume path of PVC {claim} no longer exists on {name}"
    paths = () if state.pod_static[pod] else required_paths(state, pod, but=(*DEVICES, "Socket"))
    return next((f"hostPath {path} no longer exists on {name}" for path in paths), "")
