"""Run a command beside a three-node cluster in private namespaces, and leave nothing behind.

The network namespace has no link to the host. That is the only protection of etcd and the kubelets, which accept
anonymous requests. The cgroups are new children of the caller's, so the caller's limits still apply.
"""

import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from tests.e2e.clients.requirements import CGROUP_ROOT, UNSHARE
from tests.e2e.control_plane import HarnessError
from tests.e2e.terminal import STOP_SIGNALS

NODES = ("node-1", "node-2", "node-3")
CLEANUP_TIMEOUT_S = 120


def run_in_sandbox(command: Sequence[str], tools: Path, logs: Path, timeout_s: float) -> int:
    """Run *command* beside a new cluster, and return its exit code. Keep the components' logs in *logs*.

    The command finds the cluster's files in ``$LAB``.
    """
    with ExitStack() as cleanup:
        cleanup.callback(signal.pthread_sigmask, signal.SIG_UNBLOCK, STOP_SIGNALS)
        state = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="gxsim-clients-")))
        cleanup.callback(_copy_logs, state, logs)
        for member in ("control-plane", *NODES):
            cgroups = []
            for parent in _find_own_cgroups():
                cgroup = parent / f"{state.name}-{member}"
                cleanup.callback(_remove_cgroup, cgroup)
                _create_cgroup(cgroup)
                cgroups.append(f"{cgroup}\n")
            (state / f"{member}.cgroups").write_text("".join(cgroups))
        environment = {
            "PATH": os.environ["PATH"],
            "PYTHONPATH": str(Path(__file__).parents[3]),
            "OPENBLAS_NUM_THREADS": "1",
            "GXSIM_PROGRESS": "0",
            "HOME": str(state),
            "KUBECONFIG": str(state / "kubeconfig"),
            "LAB": str(state),
            "TOOLS": str(tools),
        }
        init = Path(__file__).with_name("control-plane.sh")
        process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", *UNSHARE, init, *command],  # it also ends if this process is killed
            env=environment,
            stdin=subprocess.DEVNULL,
            start_new_session=True,  # Ctrl-C reaches only this process, which then cleans up
        )
        cleanup.callback(process.wait)
        cleanup.callback(process.kill)
        cleanup.callback(signal.pthread_sigmask, signal.SIG_BLOCK, STOP_SIGNALS)  # Ctrl-C waits for the cleanup
        try:
            return process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            raise HarnessError(f"the cluster was stopped after {timeout_s:.0f}s") from None


def read_outside_cpu_s(state: Path) -> float:
    """Return the CPU time that the machine has spent outside the sandbox. Only differences are meaningful."""
    user, nice, system, _idle, _iowait, irq, softirq = map(int, Path("/proc/stat").read_text().split()[1:8])
    cpu_s = (user + nice + system + irq + softirq) / os.sysconf("SC_CLK_TCK")
    for listing in state.glob("*.cgroups"):
        for cgroup in listing.read_text().splitlines():
            usage = Path(cgroup, "cpuacct.usage")
            if usage.exists():
                cpu_s -= int(usage.read_text()) / 1e9
    return cpu_s


def _find_own_cgroups() -> list[Path]:
    """Return this process's cgroup in each v1 hierarchy."""
    cgroups = []
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controller, path = line.split(":", 2)
        if controller:
            cgroups.append(CGROUP_ROOT / controller.removeprefix("name=") / path.lstrip("/"))
    return cgroups


def _create_cgroup(cgroup: Path) -> None:
    try:
        cgroup.mkdir()
    except OSError as error:
        raise HarnessError(f"cannot create the cgroup {cgroup}: {error.strerror}") from error
    for name in ("cpuset.cpus", "cpuset.mems"):  # a new cpuset is empty, and takes no process
        if (cgroup / name).exists():
            (cgroup / name).write_text((cgroup.parent / name).read_text())


def _remove_cgroup(cgroup: Path) -> None:
    """Remove *cgroup* and its children. The kernel permits that once their killed processes have exited."""
    deadline = time.monotonic() + CLEANUP_TIMEOUT_S
    while cgroup.exists():
        try:
            for folder, _, _ in os.walk(cgroup, topdown=False):
                os.rmdir(folder)
        except OSError as error:
            if time.monotonic() > deadline:
                raise HarnessError(f"cannot remove the cgroup {cgroup}: {error.strerror}") from error
            time.sleep(0.2)


def _copy_logs(state: Path, logs: Path) -> None:
    logs.mkdir(parents=True, exist_ok=True)
    for log in state.glob("*.log"):
        shutil.copy(log, logs)
