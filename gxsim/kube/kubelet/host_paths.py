"""Find the hostPath directories that a pod depends on. Their data does not move with the pod."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from gxsim.kube.state import ClusterState

DEVICES = ("CharDevice", "BlockDevice")
NO_DATA = ("Socket", *DEVICES)  # hostPath types that hold no files.
# The kubelet never creates these, and the pod cannot start without them: checkType in pkg/volume/hostpath/host_path.go.
REQUIRED = ("Directory", "File", *NO_DATA)
COMMON_DEVICES = tuple(f"/dev/{name}" for name in "fuse kmsg kvm net/tun null random urandom zero".split())
# System directories that exist on every node, from the Filesystem Hierarchy Standard 3.0 and the kubelet's layout.
SYSTEM = (
    *("/bin", "/boot", "/cgroup", "/dev", "/etc", "/lib", "/lib64", "/opt/cni", "/proc", "/run", "/sbin", "/sys"),
    *("/usr", "/var/lib/ca-certificates", "/var/lib/cni", "/var/lib/containerd", "/var/lib/containers"),
    *("/var/lib/docker", "/var/lib/kubelet", "/var/log", "/var/run"),
)


def host_paths(state: ClusterState, pod: int) -> list[str]:
    """Return the host directories that hold the pod's data, from hostPath volumes and PVs without node affinity."""
    return [source["path"] for source in _sources(state, pod) if _has_data(source)]


def required_paths(state: ClusterState, pod: int, *, but: Collection[str] = ()) -> list[str]:
    """Return the node-specific host paths that must exist for *pod* to start, ignoring the types in *but*."""
    sources = (
        source for source in _sources(state, pod) if source.get("type") in REQUIRED and source["type"] not in but
    )
    return [source["path"] for source in sources if _is_own(source["path"], source["type"])]


def _sources(state: ClusterState, pod: int) -> Iterator[Mapping[str, Any]]:
    """Yield the hostPath sources of the pod's volumes and of its PVs that have no node affinity."""
    template = state.templates[state.pod_template[pod]]
    yield from (volume["hostPath"] for volume in template.volumes if volume.get("hostPath"))
    for key in template.lasting_claim_keys:
        claim = state.storage.claims.get(key)
        volume = state.storage.volumes.get(claim.volume) if claim else None
        if volume is not None and volume.node_affinity is None and volume.spec.get("hostPath"):
            yield volume.spec["hostPath"]


def _has_data(source: Mapping[str, Any]) -> bool:
    return source.get("type") not in NO_DATA and not _is_of_system(source["path"])


def _is_own(path: str, kind: str) -> bool:
    """Return True if *path*, a hostPath of type *kind*, cannot be expected on every node."""
    return path not in COMMON_DEVICES if kind in DEVICES else not _is_of_system(path)


def _is_of_system(path: str) -> bool:
    """Return True if *path* is the root or lies in a system directory."""
    path = f"{path.rstrip('/')}/"
    return path == "/" or path.startswith(tuple(f"{directory}/" for directory in SYSTEM))
