"""Run etcd, kube-apiserver, kube-controller-manager and kube-scheduler on free loopback ports.

Everything lives in one temporary folder, including the kubeconfig. The user's kubeconfig is never read.
"""

import json
import os
import secrets
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

from tests.e2e.api import APIError, Client

ETCD, APISERVER, CONTROLLERS, SCHEDULER = "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"
PROGRAMS = (ETCD, APISERVER, CONTROLLERS, SCHEDULER, "kubectl")
CONDA_PACKAGES = ("kubernetes-server=1.34", "kubernetes-client=1.34", "etcd")
CONDA_PREFIX = Path(__file__).parents[2] / ".venv" / "kubernetes"

# Timers in seconds, shortened so that a node failure takes under a minute. The Model gives gxsim the same values.
NODE_MONITOR_PERIOD_S, NODE_MONITOR_GRACE_PERIOD_S = 1, 8
LEASE_DURATION_S, RENEW_DEADLINE_S, RETRY_PERIOD_S = 6, 4, 1
SUPERVISOR_RESTART_S = 1
HPA_SYNC_PERIOD_S, HPA_DOWNSCALE_STABILIZATION_S = 2, 5
LEADER_LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
ENABLED_CONTROLLERS = (
    "daemonset deployment disruption endpointslice horizontalpodautoscaling nodelifecycle persistentvolume-binder "
    "podgc replicaset serviceaccount statefulset taint-eviction-controller"
).split()


class HarnessError(Exception):
    """The harness failed, so the trial says nothing about gxsim."""


def find_or_install_programs(programs=PROGRAMS):
    """Make sure that *programs* are on PATH. If one is missing, install conda-forge's builds in ``.venv``."""
    if all(map(shutil.which, programs)):
        return
    if not all((CONDA_PREFIX / "bin" / program).exists() for program in programs):
        if not shutil.which("micromamba"):
            sys.exit(f"Put {', '.join(programs)} on PATH, or install micromamba, which can fetch them.")
        install_from_conda_forge(CONDA_PREFIX, CONDA_PACKAGES)
    os.environ["PATH"] = f"{CONDA_PREFIX / 'bin'}{os.pathsep}{os.environ['PATH']}"


def install_from_conda_forge(prefix, packages):
    command = ["micromamba", "create", "--quiet", "--yes", "--override-channels", "--channel", "conda-forge"]
    subprocess.run([*command, "--prefix", prefix, *packages], check=True)


def find_free_ports(count):
    listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [listener.getsockname()[1] for listener in listeners]
    for listener in listeners:
        listener.close()
    return ports


class ControlPlane:
    """The processes of one control plane. Leaving the ``with`` block kills them and removes their files.

    Like systemd, it restarts a process that exits by itself. ``exits`` lists those processes.
    """

    def __init__(self):
        self.folder = Path(tempfile.mkdtemp(prefix="gxsim-e2e-"))
        self.kubeconfig = self.folder / "kubeconfig"
        self.certificate, self.key = self.folder / "apiserver.crt", self.folder / "apiserver.key"
        self.environment = os.environ | {"KUBECONFIG": str(self.kubeconfig), "KUBECACHEDIR": str(self.folder / "cache")}
        self.client, self.exits = None, []
        self._port, self._etcd_port, self._peer_port = find_free_ports(3)
        self._token = secrets.token_hex(16)
        self._processes, self._supervised = {}, {}
        self._lock, self._closed = threading.RLock(), threading.Event()

    def __enter__(self):
        return self

    def __exit__(self, *error):
        with self._lock:
            self._closed.set()
            for name in list(self._processes):
                self.stop(name)
        shutil.rmtree(self.folder, ignore_errors=True)

    @property
    def is_closed(self):
        return self._closed.is_set()

    def start_api(self, *apiserver_flags):
        """Start etcd and the API server with no data, and wait until they are ready."""
        self._check_open()
        for name in list(self._processes):
            self.stop(name)
        shutil.rmtree(self.folder / "etcd", ignore_errors=True)
        self._write_credentials()
        self.start(ETCD)
        self.start(APISERVER, *apiserver_flags)
        self.wait_for(self.key.exists, "the API server's certificate")
        self.client = Client(self._port, self._token, self.certificate)
        self.wait_for(self.is_ready, "the API server", period_s=0.25)

    def start(self, name, *extra_flags):
        """Start the component *name*. *extra_flags* override the usual ones."""
        # A repeated list flag, such as --controllers, would add to the earlier value.
        flags = {flag.partition("=")[0]: flag for flag in (*self._flags(name), *extra_flags)}
        with self._lock:
            self.spawn(name, [name, *flags.values()])
            self._supervised[name] = process = self._processes[name]
        threading.Thread(target=self._supervise, args=(name, process, extra_flags), daemon=True).start()

    def spawn(self, name, command):
        """Start *command* with this cluster's kubeconfig, log its output as *name*, and return the process."""
        with self._lock:
            self._check_open()
            with self.log_file(name).open("wb") as log:
                self._processes[name] = subprocess.Popen(
                    command,
                    cwd=self.folder,
                    env=self.environment,
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=log,
                    start_new_session=True,  # Ctrl-C reaches only the harness, which then stops its processes
                )
            return self._processes[name]

    def stop(self, name):
        """Kill the process *name*, as a crash would."""
        with self._lock:
            self._supervised.pop(name, None)
            if process := self._processes.pop(name, None):
                process.kill()
                process.wait()

    def log_file(self, name):
        return self.folder / f"{name}.log"

    def pid(self, name):
        return self._processes[name].pid

    def is_ready(self):
        try:
            return self.client is not None and self.client.get("/readyz") == "ok"
        except APIError:
            return False

    def wait_for(self, condition, subject, timeout_s=120.0, period_s=0.05):
        """Wait until *condition* returns True. Raise HarnessError after *timeout_s*, or if the control plane closes."""
        deadline = time.monotonic() + timeout_s
        while not condition():
            if time.monotonic() > deadline:
                exited = "".join(f"\n{name} exited: {self._last_log_line(name)}" for name in sorted(set(self.exits)))
                raise HarnessError(f"timed out waiting for {subject}{exited}")
            self._closed.wait(period_s)
            self._check_open()

    def _check_open(self):
        if self.is_closed:
            raise HarnessError("the control plane was closed")

    def _last_log_line(self, name):
        return self.log_file(name).read_text(errors="replace").strip().rpartition("\n")[2]

    def _supervise(self, name, process, extra_flags):
        process.wait()
        if self._supervised.get(name) is not process:
            return
        self.exits.append(name)
        self._closed.wait(SUPERVISOR_RESTART_S)
        with self._lock:
            if self._supervised.get(name) is process:
                self.start(name, *extra_flags)

    def _write_credentials(self):
        (self.folder / "tokens.csv").write_text(f"{self._token},admin,admin,system:masters\n")
        cluster = {"server": f"https://127.0.0.1:{self._port}", "certificate-authority": str(self.certificate)}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "e2e",
            "clusters": [{"name": "e2e", "cluster": cluster}],
            "users": [{"name": "admin", "user": {"token": self._token}}],
            "contexts": [{"name": "e2e", "context": {"cluster": "e2e", "user": "admin"}}],
        }
        self.kubeconfig.write_text(json.dumps(config))

    def _flags(self, name):
        etcd_url, peer_url = f"http://127.0.0.1:{self._etcd_port}", f"http://127.0.0.1:{self._peer_port}"
        if name == ETCD:
            return [
                "--data-dir=etcd",
                "--unsafe-no-fsync",
                f"--listen-client-urls={etcd_url}",
                f"--advertise-client-urls={etcd_url}",
                f"--listen-peer-urls={peer_url}",
                f"--initial-advertise-peer-urls={peer_url}",
                f"--initial-cluster=default={peer_url}",
            ]
        if name == APISERVER:
            return [
                f"--etcd-servers={etcd_url}",
                "--bind-address=127.0.0.1",
                "--advertise-address=127.0.0.1",
                f"--secure-port={self._port}",
                "--endpoint-reconciler-type=none",  # it rejects a loopback address
                f"--cert-dir={self.folder}",  # it creates a self-signed certificate there
                "--token-auth-file=tokens.csv",
                "--authorization-mode=RBAC",
                "--service-cluster-ip-range=10.96.0.0/16",
                "--service-account-issuer=e2e",
                f"--service-account-key-file={self.key}",
                f"--service-account-signing-key-file={self.key}",
                "--disable-admission-plugins=StorageObjectInUseProtection",  # its finalizers would outlive a trial
            ]
        flags = [
            f"--kubeconfig={self.kubeconfig}",
            "--bind-address=127.0.0.1",
            "--secure-port=0",
            f"--leader-elect-lease-duration={LEASE_DURATION_S}s",
            f"--leader-elect-renew-deadline={RENEW_DEADLINE_S}s",
            f"--leader-elect-retry-period={RETRY_PERIOD_S}s",
        ]
        if name == CONTROLLERS:
            flags += [
                f"--controllers={','.join(ENABLED_CONTROLLERS)}",
                f"--node-monitor-period={NODE_MONITOR_PERIOD_S}s",
                f"--node-monitor-grace-period={NODE_MONITOR_GRACE_PERIOD_S}s",
                f"--horizontal-pod-autoscaler-sync-period={HPA_SYNC_PERIOD_S}s",
                f"--horizontal-pod-autoscaler-downscale-stabilization={HPA_DOWNSCALE_STABILIZATION_S}s",
                "--flex-volume-plugin-dir=flex",
            ]
        return flags
