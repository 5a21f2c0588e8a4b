"""A real Dask cluster on this machine."""

import json
import os
import signal
import subprocess
import sys
import time
from contextlib import contextmanager


@contextmanager
def local_dask_cluster(tmp_path):
    """Yield the address of a scheduler, and the PIDs of two workers that start in an empty folder."""
    from distributed import Client

    (folder := tmp_path / "empty").mkdir()
    file, started = tmp_path / "scheduler.json", []
    environment = os.environ | {"DASK_DISTRIBUTED__SCHEDULER__ALLOWED_FAILURES": "0"}  # each costs a new worker

    def start(*words):
        command = [sys.executable, "-m", "dask", *words, "--host", "127.0.0.1", "--scheduler-file", str(file)]
        command += ["--no-dashboard", "--dashboard-address", "127.0.0.1:0"]
        started.append(subprocess.Popen(command, cwd=folder, env=environment, start_new_session=True))

    try:
        start("scheduler", "--port", "0")
        start("worker", "--nworkers", "2", "--nthreads", "1", "--local-directory", str(tmp_path))
        while not (file.exists() and file.read_text().rstrip().endswith("}")):
            assert started[0].poll() is None
            time.sleep(0.1)
        with Client(address := json.loads(file.read_text())["address"], set_as_default=False) as client:
            client.wait_for_workers(2, timeout=120)
            workers = [*client.run(os.getpid).values()]
        yield address, workers
    finally:
        for process in started:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
