"""Unpack the programs of a node and build the container images, all in one folder.

Debian's packages are only unpacked. Installed, they would start services on the host.
"""

import hashlib
import io
import json
import re
import subprocess
import tarfile
import tempfile
from pathlib import Path

from tests.e2e.control_plane import PROGRAMS, HarnessError, find_or_install_programs, install_from_conda_forge

DEBIAN_PACKAGES = ("containerd", "runc", "containernetworking-plugins", "iptables", "conntrack")
IPTABLES_COMMANDS = (
    "iptables",
    "iptables-save",
    "iptables-restore",
    "ip6tables",
    "ip6tables-save",
    "ip6tables-restore",
)
REGISTRY = "lab.test"  # only a name: the nodes import the images from files
OLD_TAG, NEW_TAG = "1", "2"


def prepare_tools(folder: Path) -> None:
    """Put Kubernetes on PATH, and fill *folder* with ``debian``, ``conda`` and ``images``."""
    folder.mkdir(parents=True, exist_ok=True)
    coredns = folder / "conda/bin/coredns"
    try:
        find_or_install_programs((*PROGRAMS, "kubelet", "kube-proxy"))
        if not coredns.exists():
            install_from_conda_forge(folder / "conda", ["coredns"])
        if not (folder / "debian").exists():
            _unpack_debian_packages(folder / "debian")
        _build_images(folder / "images", coredns)
    except subprocess.CalledProcessError as error:
        raise HarnessError(f"{error.cmd[0]} failed while preparing {folder}. {error.stderr or ''}".strip()) from error


def _run(*command: str | Path, cwd: Path | None = None) -> str:
    return subprocess.run(command, cwd=cwd, check=True, capture_output=True, text=True).stdout


def _unpack_debian_packages(destination: Path) -> None:
    plan = _run("apt-get", "install", "--simulate", "--no-install-recommends", *DEBIAN_PACKAGES)
    packages = {*DEBIAN_PACKAGES, *re.findall(r"^Inst (\S+)", plan, re.MULTILINE)}
    with tempfile.TemporaryDirectory(dir=destination.parent) as name:
        downloads = Path(name)
        root = downloads / "root"
        _run("apt-get", "download", *sorted(packages), cwd=downloads)
        for package in downloads.glob("*.deb"):
            _run("dpkg", "--extract", package, root)
        for command in IPTABLES_COMMANDS:  # an installation would link them with update-alternatives
            (root / "usr/sbin" / command).symlink_to("xtables-nft-multi")
        root.rename(destination)


def _build_images(folder: Path, coredns: Path) -> None:
    folder.mkdir(exist_ok=True)
    app = folder / "app"
    _run("gcc", "-O1", "-s", "-static", "-pthread", "-o", app, Path(__file__).with_name("app.c"))
    _write_image(folder, "pause", app, "pause")
    _write_image(folder, "app", app)
    _write_image(folder, "coredns", coredns)


def _write_image(folder: Path, name: str, program: Path, *arguments: str) -> None:
    """Write an image that holds only *program* and its libraries, in the format of ``docker save``."""
    files = {program.name: program.read_bytes()}
    linked = subprocess.run(["ldd", program], capture_output=True, text=True).stdout  # fails for a static program
    for library in re.findall(r"(/\S+) \(", linked):
        files[library.lstrip("/")] = Path(library).read_bytes()
    layer = _archive(files)
    config = {
        "architecture": "amd64",
        "os": "linux",
        "config": {"Entrypoint": [f"/{program.name}", *arguments]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    tags = [f"{REGISTRY}/{name}:{tag}" for tag in (OLD_TAG, NEW_TAG)]
    manifest = [{"Config": "config.json", "Layers": ["layer.tar"], "RepoTags": tags}]
    image = {
        "layer.tar": layer,
        "config.json": json.dumps(config).encode(),
        "manifest.json": json.dumps(manifest).encode(),
    }
    (folder / f"{name}.tar").write_bytes(_archive(image))


def _archive(files: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()
