"""The field of a pod that lets a process in one of its containers act as root of its node.

Sources: kubernetes.io/docs/concepts/security/linux-kernel-security-constraints, the warning on hostPath in
docs/concepts/storage/volumes, and capabilities(7). Faults of kernel and runtime are not counted.
"""

import posixpath
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

Object = Mapping[str, Any]
FieldPath = tuple[str | int, ...]

# Mounting, loading kernel modules, and opening any file of the host by its handle.
CAPABILITIES = ("ALL", "SYS_ADMIN", "SYS_MODULE", "DAC_READ_SEARCH")
WITH_HOST_PID = "SYS_PTRACE"
# Credentials and sockets of runtimes: a read-only mount is enough.
READ_PATHS = (
    *("/var/lib/kubelet/pods", "/var/lib/kubelet/pki", "/etc/kubernetes/pki", "/etc/kubernetes/admin.conf"),
    *("/etc/kubernetes/kubelet.conf", "/var/lib/etcd", "/var/lib/rancher/k3s/server", "/var/lib/rancher/k3s/agent"),
    *("/var/lib/rancher/rke2/server", "/var/lib/rancher/rke2/agent", "/etc/rancher/k3s", "/etc/rancher/rke2"),
    *("/run/containerd/containerd.sock", "/run/k3s/containerd/containerd.sock", "/run/crio/crio.sock"),
    *("/run/docker.sock", "/run/dockershim.sock", "/run/cri-dockerd.sock"),
)
# What the node runs as root.
WRITE_PATHS = (
    *("/etc/kubernetes/manifests", "/etc/cron.d", "/etc/systemd/system", "/root/.ssh", "/opt/cni/bin"),
    *("/bin", "/sbin", "/usr/bin", "/usr/sbin", "/usr/local/bin", "/proc/sys/kernel"),
)


class HostAccess(NamedTuple):
    """*how* a pod gets at its node, as a clause, and the *path* of the field in its spec."""

    how: str
    path: FieldPath


def host_access(spec: Object) -> HostAccess | None:
    """The first field of a pod's *spec* that gives its node away; None without one.

    Init containers that have ended do not count, nor does a pod in a user namespace of its own.
    """
    if spec.get("hostUsers") is False:
        return None
    found = (one for path, container in lasting_containers(spec) for one in _of_container(spec, container, path))
    return next(found, None)


def lasting_containers(spec: Object) -> Iterator[tuple[FieldPath, Object]]:
    """The containers of a pod's *spec* that run once it has started, each with its path."""
    for group in ("containers", "initContainers", "ephemeralContainers"):
        for index, container in enumerate(spec.get(group) or ()):
            if group != "initContainers" or container.get("restartPolicy") == "Always":
                yield (group, index), container


def _of_container(spec: Object, container: Object, path: FieldPath) -> Iterator[HostAccess]:
    name, own = f"container {container.get('name')}", container.get("securityContext") or {}
    context = {**(spec.get("securityContext") or {}), **{key: one for key, one in own.items() if one is not None}}
    if own.get("privileged"):
        yield HostAccess(f"{name} is privileged", (*path, "securityContext", "privileged"))
    if (context.get("windowsOptions") or {}).get("hostProcess"):
        yield HostAccess(f"{name} is a host process", (*path, "securityContext", "windowsOptions", "hostProcess"))
    if context.get("runAsUser") or context.get("runAsNonRoot"):  # capabilities and these files are root's alone
        return
    for index, written in enumerate((own.get("capabilities") or {}).get("add") or ()):
        capability = str(written).upper().removeprefix("CAP_")
        if capability in CAPABILITIES or (capability == WITH_HOST_PID and spec.get("hostPID")):
            how = f"{name} has {'hostPID and ' * (capability == WITH_HOST_PID)}the capability {capability}"
            yield HostAccess(how, (*path, "securityContext", "capabilities", "add", index))
    for index, volume in enumerate(spec.get("volumes") or ()):
        mounts = (container.get("volumeMounts") or ()) if volume.get("hostPath") else ()
        for mount in (mount for mount in mounts if mount.get("name") == volume.get("name")):
            folder = _normal(f"{volume['hostPath'].get('path') or ''}/{mount.get('subPath') or ''}")
            wanted = READ_PATHS if mount.get("readOnly") else READ_PATHS + WRITE_PATHS
            if any(f"{one}/".startswith(f"{folder.rstrip('/')}/") for one in wanted):
                how = f"{name} may run as root and mounts {folder} of the node"
                yield HostAccess(how, ("volumes", index, "hostPath", "path"))


def _normal(path: str) -> str:
    """*path* without dots and doubled slashes, and with /run for /var/run, which is a link to it."""
    path = posixpath.normpath(f"/{path.lstrip('/')}")
    return path.removeprefix("/var") if f"{path}/".startswith("/var/run/") else path
