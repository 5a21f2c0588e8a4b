"""Find pod data that does not survive rescheduling: in an emptyDir, a hostPath or a container's filesystem.

After a node's disk was wiped, the path of a ``local`` volume is not created: 'MountVolume.NewMounter initialization
failed for volume: path does not exist' (github.com/kubernetes-sigs/sig-storage-local-static-provisioner, issue 107).
A ``hostPath`` is created unless its type requires it to exist.
"""

from collections.abc import Collection, Iterator, Mapping
from pathlib import PurePosixPath
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.datastores.catalog import is_cache, keeps_data
from gxsim.kube.datastores.data_directory import DirectoryCoverage, find_coverage
from gxsim.kube.datastores.replication import (
    holds_no_data,
    is_read_replica,
    name_shared_quorum,
    shares_data_with_siblings,
)
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owner
from gxsim.kube.state.lost_disks import LostDisks, find_lost_volumes
from gxsim.kube.state.timeline import Timeline
from gxsim.model.catalogue.lookup import find_software
from gxsim.model.catalogue.software import Category
from gxsim.model.k8s.cluster import Volume
from gxsim.model.k8s.volume_drivers import LOCAL_PATH

DEVICES = ("CharDevice", "BlockDevice")
NO_DATA = ("Socket", *DEVICES)  # hostPath types that hold no files.
# The kubelet never creates these, and the pod cannot start without them: checkType in pkg/volume/hostpath/host_path.go.
MUST_EXIST_TYPES = ("Directory", "File", *NO_DATA)
COMMON_DEVICES = tuple(f"/dev/{name}" for name in "fuse kmsg kvm net/tun null random urandom zero".split())
# System directories that exist on every node, from the Filesystem Hierarchy Standard 3.0 and the kubelet's layout.
SYSTEM_DIRECTORIES = (
    *("/bin", "/boot", "/cgroup", "/dev", "/etc", "/lib", "/lib64", "/opt/cni", "/proc", "/run", "/sbin", "/sys"),
    *("/usr", "/var/lib/ca-certificates", "/var/lib/cni", "/var/lib/containerd", "/var/lib/containers"),
    *("/var/lib/docker", "/var/lib/kubelet", "/var/log", "/var/run"),
)
FAILED_MOUNT = "FailedMount"  # Event reason.
K3S_CLASS = "local-path"  # K3s annotates it with defaultVolumeType: local (manifests/local-storage.yaml).


def host_paths(state: ClusterState, pod: int) -> list[str]:
    """Return the host directories that hold the pod's data, from hostPath volumes and PVs without node affinity."""
    return [source["path"] for source in _sources(state, pod) if _has_data(source)]


def has_host_path_pv(state: ClusterState, pod: int) -> bool:
    """Return True if *pod* keeps data in a hostPath PV without node affinity, which is empty on any other node."""
    return any(map(_has_data, _pv_sources(state, pod)))


def required_paths(state: ClusterState, pod: int, *, but: Collection[str] = ()) -> list[str]:
    """Return the node-specific host paths that must exist for *pod* to start, ignoring the types in *but*."""
    sources = (
        source
        for source in _sources(state, pod)
        if source.get("type") in MUST_EXIST_TYPES and source["type"] not in but
    )
    return [source["path"] for source in sources if _is_node_specific(source["path"], source["type"])]


def _sources(state: ClusterState, pod: int) -> Iterator[Mapping[str, Any]]:
    """Yield the hostPath sources of the pod's volumes and of its PVs that have no node affinity."""
    yield from (volume["hostPath"] for volume in state.template_of(pod).volumes if volume.get("hostPath"))
    yield from _pv_sources(state, pod)


def _pv_sources(state: ClusterState, pod: int) -> Iterator[Mapping[str, Any]]:
    for key in state.template_of(pod).persistent_claim_keys:
        claim = state.storage.claims.get(key)
        volume = state.storage.volumes.get(claim.volume) if claim else None
        if volume is not None and volume.node_affinity is None and volume.spec.get("hostPath"):
            yield volume.spec["hostPath"]


def _has_data(source: Mapping[str, Any]) -> bool:
    return source.get("type") not in NO_DATA and not _is_system_path(source["path"])


def _is_node_specific(path: str, kind: str) -> bool:
    """Return True if *path*, a hostPath of type *kind*, cannot be expected on every node."""
    return path not in COMMON_DEVICES if kind in DEVICES else not _is_system_path(path)


def _is_system_path(path: str) -> bool:
    """Return True if *path* is the root or lies in a system directory."""
    path = f"{path.rstrip('/')}/"
    return path == "/" or path.startswith(tuple(f"{directory}/" for directory in SYSTEM_DIRECTORIES))


IN_MEMORY = "Memory"  # Medium of a tmpfs emptyDir.
DATA_NAMES = ("data", "database", "db", "storage")  # Name suffixes of volumes and directories that hold data.
STATE_DIRECTORY = "/var/lib/"  # Application state, according to the Filesystem Hierarchy Standard 3.0.
# Proxies, builds and Rook daemons regenerate these directories in every pod.
SCRATCH = tuple(f"{STATE_DIRECTORY}{name}/" for name in "ceph containers docker haproxy istio nginx".split())
# Directories for sockets, settings and similar files, such as /run in CloudNativePG or /opt/bitnami/redis/tmp.
SCRATCH_NAMES = frozenset("cache conf config etc log logs run shm socket sockets tmp".split())
WITHOUT_OWN_DATA = ("DaemonSet", "Job", "CronJob")  # Kinds whose pods hold no unique data.
# Volume sources that are deleted with the pod or do not hold its data. ``host_paths`` handles hostPath.
NON_PERSISTENT_SOURCES = frozenset(
    "emptyDir ephemeral csi configMap secret downwardAPI projected image gitRepo hostPath".split()
)
IN_CONTAINER = ""  # Stands for data in the container's filesystem rather than in a volume.


def empty_dirs(state: ClusterState, pod: int, *, in_memory: bool = False) -> list[str]:
    """Return the names of the pod's emptyDir volumes, or with *in_memory* only those that a reboot empties."""
    volumes = state.template_of(pod).volumes
    return [
        volume["name"] for volume in volumes if "emptyDir" in volume and (not in_memory or _medium(volume) == IN_MEMORY)
    ]


def working_dirs(state: ClusterState, pod: int, *, in_memory: bool) -> list[str]:
    """Return the names of the pod's non-scratch emptyDirs: the tmpfs ones if *in_memory*, else those on disk."""
    manifest, tmpfs = state.template_of(pod).manifest, empty_dirs(state, pod, in_memory=True)
    names = (name for name in empty_dirs(state, pod) if (name in tmpfs) == in_memory)
    return [name for name in names if not all(_is_scratch(path) for path in _mount_paths(manifest, name))]


def data_directories(state: ClusterState, pod: int, volumes: list[str]) -> list[str]:
    """Return the mount paths of the pod's unique data, such as a database's, in the given emptyDir *volumes*.

    Caches and scratch space are excluded, as are interchangeable replicas and pods that keep their data on a persistent
    volume. ``IN_CONTAINER`` denotes a datastore whose data is on no volume, so that it is lost at every container
    restart (kubernetes.io/docs/concepts/storage/volumes).
    """
    root = pod_top_owner(state, pod)
    if root != NO_OWNER:
        owner = state.owners[root]
        if owner.kind in WITHOUT_OWN_DATA or (owner.kind != "StatefulSet" and owner.replicas > 1):
            return []
        if holds_no_data(owner.template, owner.name):
            return []
    if state.pod_static[pod] or has_persistent_data(state, pod):
        return []
    template = state.template_of(pod)
    software = find_software(template)
    if template.operator_of or (software and (software.is_background or software.category is Category.INGRESS)):
        return []  # all rebuild their state from the API objects
    directories = {name: _data_directory(template.manifest, name) for name in empty_dirs(state, pod)}
    if not any(directories.values()) and keeps_data(template):
        return [IN_CONTAINER]
    return [path for name, path in directories.items() if path and name in volumes]


def can_restore_data(state: ClusterState, pod: int, surviving: NDArray[np.bool_]) -> bool:
    """Return True if *pod* is a cache or a read replica, or if one in the mask *surviving* has a copy of its data."""
    template, owner = state.template_of(pod), state.pod_owner[pod]
    if is_cache(template, state.cluster.configurations) or is_read_replica(template):
        return True
    if quorum := name_shared_quorum(template):
        others = (other for other in np.flatnonzero(surviving).tolist() if other != pod)
        return any(name_shared_quorum(state.template_of(other)) == quorum for other in others)
    if owner == NO_OWNER or not shares_data_with_siblings(template):
        return False
    siblings = np.flatnonzero((state.pod_owner == owner) & surviving)
    return bool((siblings != pod).any())


def could_restore_data(timeline: Timeline, pod: int) -> bool:
    """Return ``can_restore_data`` for the moment at which *pod* last stopped serving in a run."""
    times_s, serving = timeline.changes("pod_serving").for_row(pod)
    stopped_s = max(times_s[serving == 0].tolist(), default=0.0)
    return can_restore_data(timeline.state, pod, timeline.at("pod_serving", stopped_s) > 0)


def _data_directory(manifest: Mapping[str, Any], volume: str) -> str:
    """Return the mount path of the emptyDir *volume* if it appears to hold data, otherwise an empty string."""
    paths = _mount_paths(manifest, volume)
    if any(_is_scratch(path) for path in paths):
        return ""
    is_data = volume.endswith(DATA_NAMES) or any(_is_data(path) for path in paths)
    return next(iter(paths), volume) if is_data else ""


def has_persistent_data(state: ClusterState, pod: int) -> bool:
    """Return True if *pod* has a volume that outlives it, unless its datastore is known to write elsewhere."""
    return _has_lasting_volume(state, pod) and not find_misplaced_data(state, pod)


def find_misplaced_data(state: ClusterState, pod: int) -> DirectoryCoverage | None:
    """Return the data directory of *pod* if the pod has a persistent volume, which does not cover that directory."""
    if not _has_lasting_volume(state, pod):
        return None
    root = pod_top_owner(state, pod)  # A snapshot saves the answer on the workload.
    template = state.template_of(pod) if root == NO_OWNER else state.owners[root].template
    coverage = find_coverage(template, state.cluster.configurations)
    return coverage if coverage and not coverage.is_covered else None


def _has_lasting_volume(state: ClusterState, pod: int) -> bool:
    """Return True if *pod* has a volume that outlives it, other than one for backups."""
    template = state.template_of(pod)
    declared = {(volume.get("persistentVolumeClaim") or {}).get("claimName") for volume in template.volumes}
    if not declared.issuperset(template.persistent_claims):  # The others come from volumeClaimTemplates.
        return True
    persistent = [volume["name"] for volume in template.volumes if not NON_PERSISTENT_SOURCES & volume.keys()]
    mounted = [_mount_paths(template.manifest, name) for name in persistent]
    return bool(host_paths(state, pod)) or any(
        not all("backup" in path for path in paths) or not paths for paths in mounted
    )


def _medium(volume: Mapping[str, Any]) -> str:
    return (volume["emptyDir"] or {}).get("medium") or ""


def _mount_paths(manifest: Mapping[str, Any], volume: str) -> list[str]:
    containers = (manifest.get("spec") or {}).get("containers") or ()
    mounts = (mount for container in containers for mount in container.get("volumeMounts") or ())
    return [mount["mountPath"] for mount in mounts if mount["name"] == volume]


def _is_scratch(path: str) -> bool:
    """Return True if the mount *path* suggests disposable files, such as caches, logs, sockets or configuration."""
    return f"{path}/".startswith(SCRATCH) or not SCRATCH_NAMES.isdisjoint(PurePosixPath(path).parts)


def _is_data(path: str) -> bool:
    """Return True if the mount *path* suggests application data: it is under /var/lib or has a name like ``data``."""
    return path.startswith(STATE_DIRECTORY) or path.rstrip("/").endswith(DATA_NAMES)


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
