"""Find the field of a pod spec that lets a container act as root on its node.

Kernel and runtime vulnerabilities are not considered. Sources:
kubernetes.io/docs/concepts/security/linux-kernel-security-constraints, the warning on hostPath in
docs/concepts/storage/volumes, and capabilities(7).
"""

import posixpath
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, product
from typing import Any, NamedTuple

from gxsim.loader.source_locations import FieldPath

Object = Mapping[str, Any]

# These allow mounting, loading kernel modules, or opening any host file by its handle.
CAPABILITIES = ("ALL", "SYS_ADMIN", "SYS_MODULE", "DAC_READ_SEARCH")
WITH_HOST_PID = "SYS_PTRACE"
# Container runtime sockets, which root and root's group can use. A read-only mount is enough.
SOCKETS = (
    *("/run/containerd/containerd.sock", "/run/k3s/containerd/containerd.sock", "/run/crio/crio.sock"),
    *("/run/docker.sock", "/run/dockershim.sock", "/run/cri-dockerd.sock"),
)
# Credentials that only root can read.
READ_PATHS = (
    *("/var/lib/kubelet/pods", "/var/lib/kubelet/pki", "/var/lib/etcd/member"),
    *(f"/etc/kubernetes/{name}" for name in ("pki/ca.key", "pki/sa.key", "pki/etcd/ca.key")),
    *(f"/etc/kubernetes/{name}.conf" for name in ("admin", "super-admin", "controller-manager", "kubelet")),
    *(f"/etc/rancher/{name}/{name}.yaml" for name in ("k3s", "rke2")),
    *(
        f"/var/lib/rancher/{name}/{part}"
        for name in ("k3s", "rke2")
        for part in ("agent", "server/tls", "server/cred", "server/db", "server/token")
    ),
)
# Files that the node runs as root. Entries in /dev can be replaced, although the runtime denies opening a disk.
WRITE_PATHS = (
    *("/etc/kubernetes/manifests", "/etc/cron.d", "/etc/systemd/system", "/root/.ssh", "/opt/cni/bin"),
    *("/bin", "/sbin", "/usr/bin", "/usr/sbin", "/usr/local/bin", "/proc/sys/kernel", "/dev", "/etc/crontab"),
    *("/var/spool/cron", "/lib/modules", "/usr/lib/modules", "/lib/systemd/system", "/usr/lib/systemd/system"),
    *(f"/var/lib/rancher/{name}/server/manifests" for name in ("k3s", "rke2")),
)


class NodeFolder(NamedTuple):
    """A host *folder* that a pod mounts: as a hostPath, or through the PVC *claim* bound to the PV *volume*."""

    folder: str
    claim: str = ""
    volume: str = ""


class HostAccess(NamedTuple):
    """A clause on *how* a pod gains control of its node, and the *path* of the field in its spec.

    *through* is set if the access goes through a PVC, which Pod Security does not inspect.
    """

    how: str
    path: FieldPath
    through: NodeFolder | None = None


def find_host_access(spec: Object, claimed: Iterable[tuple[str, NodeFolder]] = ()) -> HostAccess | None:
    """Return the first field of the pod *spec* that gives control of the node, or None.

    *claimed* pairs volume names with the host folders behind the pod's PVCs. Finished init containers do not count, nor
    do pods in their own user namespace.
    """
    if spec.get("hostUsers") is False:
        return None
    host_volumes = (volume for volume in spec.get("volumes") or () if volume.get("hostPath"))
    folders = [
        *((volume.get("name"), NodeFolder(volume["hostPath"].get("path") or "")) for volume in host_volumes),
        *claimed,
    ]
    for path, container in running_containers(spec):
        for access in chain(_by_privilege(spec, container, path), _by_mount(spec, container, path, folders=folders)):
            return access
    return None


def running_containers(spec: Object) -> Iterator[tuple[FieldPath, Object]]:
    """Yield (path, container) for the containers that keep running after startup, including sidecars."""
    for group in ("containers", "initContainers", "ephemeralContainers"):
        for index, container in enumerate(spec.get(group) or ()):
            if group != "initContainers" or container.get("restartPolicy") == "Always":
                yield (group, index), container


def _security_context(spec: Object, container: Object) -> Object:
    """Return the effective securityContext of *container*, merged over that of the pod."""
    overrides = {key: value for key, value in (container.get("securityContext") or {}).items() if value is not None}
    return {**(spec.get("securityContext") or {}), **overrides}


def _may_be_root(context: Object) -> bool:
    return not (context.get("runAsUser") or context.get("runAsNonRoot"))


def _by_privilege(spec: Object, container: Object, path: FieldPath) -> Iterator[HostAccess]:
    """Yield the host access that privileged mode, a Windows host process or a capability gives *container*."""
    name, container_context = f"container {container.get('name')}", container.get("securityContext") or {}
    context = _security_context(spec, container)
    if container_context.get("privileged"):
        yield HostAccess(f"{name} is privileged", (*path, "securityContext", "privileged"))
    if (context.get("windowsOptions") or {}).get("hostProcess"):
        yield HostAccess(f"{name} is a host process", (*path, "securityContext", "windowsOptions", "hostProcess"))
    if not _may_be_root(context):  # only root gets added capabilities
        return
    for index, written in enumerate((container_context.get("capabilities") or {}).get("add") or ()):
        capability = str(written).upper().removeprefix("CAP_")
        if capability in CAPABILITIES or (capability == WITH_HOST_PID and spec.get("hostPID")):
            prefix = "hostPID and " if capability == WITH_HOST_PID else ""
            how = f"{name} has {prefix}the capability {capability}"
            yield HostAccess(how, (*path, "securityContext", "capabilities", "add", index))


def _by_mount(
    spec: Object, container: Object, path: FieldPath, *, folders: Sequence[tuple[str, NodeFolder]]
) -> Iterator[HostAccess]:
    """Yield the host access that *container* gains by mounting one of the host *folders*.

    *folders* pairs each volume name with the node directory behind it. *path* locates the container in the pod *spec*.
    """
    names = [volume.get("name") for volume in spec.get("volumes") or ()]
    for (name, source), (index, mount) in product(folders, enumerate(container.get("volumeMounts") or ())):
        if mount.get("name") != name:
            continue
        folder = _normalise_path(f"{source.folder}/{mount.get('subPath') or ''}")
        if who := _dangerous_identity(
            _security_context(spec, container), folder, is_read_only=bool(mount.get("readOnly"))
        ):
            how = f"container {container.get('name')} {who} and mounts {folder} of the node"
            if source.claim:
                yield HostAccess(f"{how} as PersistentVolume {source.volume}", (*path, "volumeMounts", index), source)
            else:
                yield HostAccess(how, ("volumes", names.index(name), "hostPath", "path"))


def _dangerous_identity(context: Object, folder: str, *, is_read_only: bool) -> str:
    """Say which user or group lets a container take over the node through *folder*, or return "" if none does.

    The result is a phrase such as ``may run as root``. *context* is the container's effective securityContext.
    """
    if _may_be_root(context):
        paths = (*SOCKETS, *READ_PATHS) if is_read_only else (*SOCKETS, *READ_PATHS, *WRITE_PATHS)
        return "may run as root" if _contains(folder, paths) else ""
    if 0 in (context.get("runAsGroup"), context.get("fsGroup"), *(context.get("supplementalGroups") or ())):
        return "is in root's group" if _contains(folder, SOCKETS) else ""
    # Without runAsGroup the image decides, and a user that it does not list gets group 0.
    return "may be in root's group" if context.get("runAsGroup") is None and folder in SOCKETS else ""


def is_sensitive(folder: str) -> bool:
    """Return True if mounting the host *folder* can give control of the node. An empty path cannot."""
    return bool(folder) and _contains(_normalise_path(folder), (*SOCKETS, *READ_PATHS, *WRITE_PATHS))


def _contains(folder: str, paths: Iterable[str]) -> bool:
    """Return True if any of *paths* is *folder* or lies below it."""
    start = f"{folder.rstrip('/')}/"
    return any(f"{path}/".startswith(start) for path in paths)


def _normalise_path(path: str) -> str:
    """Normalise *path*, and rewrite /var/run to /run, to which it links."""
    path = posixpath.normpath(f"/{path.lstrip('/')}")
    return path.removeprefix("/var") if f"{path}/".startswith("/var/run/") else path
