"""Check that this machine can run the cluster, before anything is downloaded or created."""

import os
import platform
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

# Each program, and the Debian package that has it.
PROGRAMS = {
    "apt-get": "apt",
    "dpkg": "dpkg",
    "flock": "util-linux",
    "gcc": "gcc",
    "ip": "iproute2",
    "nsenter": "util-linux",
    "openssl": "openssl",
    "setpriv": "util-linux",
    "sysctl": "procps",
    "unshare": "util-linux",
}
DEBIAN_RELEASE = "debian 12"  # node.sh configures its containerd, 1.6
UNSHARE = ("unshare", "--net", "--mount", "--uts", "--ipc", "--pid", "--kill-child", "--mount-proc")
CGROUP_ROOT = Path("/sys/fs/cgroup")
REPLACED_FOLDERS = ("/var", "/run")  # each node mounts its own

SUMMARY = (
    f"It needs root, Debian 12 on x86-64, writable cgroups v1, private namespaces, micromamba, {', '.join(PROGRAMS)}."
)


@dataclass(frozen=True, kw_only=True)
class Machine:
    """The facts about a machine that decide whether it can run the cluster."""

    release: str
    architecture: str
    is_root: bool
    has_writable_cgroup_v1: bool
    can_unshare: bool
    programs: frozenset[str]
    folders: tuple[Path, ...]


def inspect_machine(*folders: Path) -> Machine:
    """Describe this machine. The cluster will use *folders*, the project and the temporary folder."""
    programs = frozenset(filter(shutil.which, [*PROGRAMS, "micromamba"]))
    can_unshare = "unshare" in programs and subprocess.run([*UNSHARE, "true"], capture_output=True).returncode == 0
    all_folders = (*folders, Path(__file__).parents[3], Path(tempfile.gettempdir()))
    return Machine(
        release=_read_release(),
        architecture=platform.machine(),
        is_root=os.geteuid() == 0,
        has_writable_cgroup_v1=os.access(CGROUP_ROOT / "memory" / "tasks", os.W_OK),
        can_unshare=can_unshare,
        programs=programs,
        folders=tuple(folder.resolve() for folder in all_folders),
    )


def find_unmet_requirements(machine: Machine) -> list[str]:
    """Return one sentence or two for each requirement that *machine* does not meet."""
    problems = []
    if (machine.release, machine.architecture) != (DEBIAN_RELEASE, "x86_64"):
        problems.append(f"This is {machine.release} on {machine.architecture}. Use Debian 12 on x86_64.")
    if not machine.is_root:
        problems.append("The kubelets need root. Run this as root, preferably in a virtual machine.")
    else:
        if not machine.has_writable_cgroup_v1:
            problems.append("There are no writable cgroups v1. Boot with systemd.unified_cgroup_hierarchy=0.")
        if "unshare" in machine.programs and not machine.can_unshare:
            problems.append("Private namespaces are not permitted here. Use a virtual machine instead of a container.")
    for program, package in PROGRAMS.items():
        if program not in machine.programs:
            problems.append(f"{program} is not on PATH. Install the package {package}.")
    if "micromamba" not in machine.programs:
        problems.append("micromamba is not on PATH. Install it, so that CoreDNS can be fetched from conda-forge.")
    for folder in machine.folders:
        if any(map(folder.is_relative_to, REPLACED_FOLDERS)):
            problems.append(f"The nodes cannot see {folder}. Use a folder outside {' and '.join(REPLACED_FOLDERS)}.")
    return problems


def _read_release() -> str:
    try:
        release = platform.freedesktop_os_release()
    except OSError:
        return platform.system()
    return f"{release['ID']} {release.get('VERSION_ID', '')}".strip()
