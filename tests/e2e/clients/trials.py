"""Run the trials inside the sandbox: save gxsim's predictions, only then act, and watch the clients.

Usage: python -m tests.e2e.clients.trials SEED APPLICATIONS SECONDS FOLDER
"""

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.e2e.api import APIError
from tests.e2e.clients import client
from tests.e2e.clients.applications import build_workload, generate_stacks
from tests.e2e.clients.cluster import POLL_S, Cluster
from tests.e2e.clients.measure import EPISODE_GAP_S, Mode, parse_log
from tests.e2e.clients.recording import (
    BASELINE_S,
    RELEASE,
    Action,
    Record,
    save_outcome,
    save_predictions,
    write_question,
)
from tests.e2e.clients.sandbox import read_outside_cpu_s
from tests.e2e.clients.scoring import SLACK_RATIO, SLACK_S, TARGETS_S
from tests.e2e.clients.tools import NEW_TAG
from tests.e2e.control_plane import HarnessError
from tests.e2e.prediction import CommandError
from tests.e2e.terminal import say
from tests.support.builders import write_list

# An outage that lasts longer contradicts every "met", so watching it further would change no score.
MAX_WATCH_S = max(TARGETS_S) * (1 + SLACK_RATIO) + SLACK_S + 5
RECOVERED_AFTER_S = EPISODE_GAP_S + 1


class RequestLog:
    """The growing log of a running client."""

    def __init__(self, path: Path, process: subprocess.Popen[bytes]) -> None:
        self._path, self._process = path, process
        self._parsed_lines = 0
        self._last_request = 0.0
        self._healthy_since: float | None = None

    def read_lines(self) -> list[str]:
        return self._path.read_text().split("\n")[:-1]  # the last line may be incomplete

    def is_healthy_for(self, duration_s: float) -> bool:
        """Return True if all new connections of the last *duration_s* have succeeded."""
        if self._process.poll():
            raise HarnessError(f"the client exited with {self._process.returncode}")
        lines = self.read_lines()
        for (_, mode), requests in parse_log(lines[self._parsed_lines :]).items():
            if mode is not Mode.NEW:
                continue
            for request in requests:
                self._last_request = max(self._last_request, request.time_s)
                if request.has_failed or self._healthy_since is None:
                    self._healthy_since = max(self._healthy_since or 0.0, request.time_s)
        self._parsed_lines = len(lines)
        return self._healthy_since is not None and self._last_request - self._healthy_since >= duration_s


@contextmanager
def run_client(cluster: Cluster) -> Iterator[RequestLog]:
    """Call every application from the client's node, until the ``with`` block ends or the run's time is over."""
    services = [f"{name}={address}" for name, address in cluster.find_service_addresses().items()]
    duration_s = cluster.deadline - time.monotonic()
    command = ["ip", "netns", "exec", client.NODE, sys.executable, "-m", client.__name__, str(duration_s), *services]
    path = cluster.state / "requests.csv"
    with path.open("wb") as output, subprocess.Popen(command, stdout=output) as process:
        try:
            yield RequestLog(path, process)
        finally:
            process.terminate()


def run_trial(cluster: Cluster, action: Action, seed: int, folder: Path) -> None:
    folder.mkdir()
    node = None if action is Action.ROLLOUT else cluster.find_busiest_node()
    if action is Action.ROLLOUT:
        write_list(folder / RELEASE, [build_workload(application, NEW_TAG) for application in cluster.applications])
    with run_client(cluster) as log:
        save_predictions(folder, action, node)
        predicted = time.time()
        # A pod without a readiness probe may not be listening yet.
        cluster.wait_for(lambda: log.is_healthy_for(BASELINE_S + client.TIMEOUT_S), "every application to answer")
        say(f"{action}: the predictions are saved. Acting on {node or 'all applications'}.")
        start, outside_cpu_s = time.time(), read_outside_cpu_s(cluster.state)
        if node is None:
            cluster.roll_out()
        elif action is Action.DRAIN:
            cluster.drain(node)
        else:
            cluster.power_off(node)
        is_complete = watch(cluster, log, start)
        watch_s = time.time() - start
        outside_load_cores = (read_outside_cpu_s(cluster.state) - outside_cpu_s) / watch_s
    record = Record(
        action=action,
        question=write_question(action, node),
        predicted=predicted,
        start=start,
        watch_s=round(watch_s),
        failed_node=node,
        seed=seed,
        is_cut_short=not is_complete,
        outside_load_cores=round(max(0.0, outside_load_cores), 2),
    )
    save_outcome(folder, record, log.read_lines())
    say(f"{action}: watched for {record.watch_s}s. Other processes used {record.outside_load_cores} cores.")


def watch(cluster: Cluster, log: RequestLog, start: float) -> bool:
    """Wait until the cluster has settled and every client has recovered, or until more cannot change the score.

    Return False if the run's time ran out first.
    """
    last_change = time.time()
    while time.monotonic() < cluster.deadline:
        time.sleep(POLL_S)
        if not cluster.is_settled():
            last_change = time.time()
        # A pod that has just become ready may not be listening, so the clients get time to find that out.
        has_recovered = log.is_healthy_for(RECOVERED_AFTER_S) and time.time() - last_change >= RECOVERED_AFTER_S
        if has_recovered or time.time() - start >= MAX_WATCH_S:
            return True
    return False


def main(seed: str, application_count: str, time_limit_s: str, folder: str) -> int:
    stacks = generate_stacks(int(seed), int(application_count))
    cluster = Cluster(Path(os.environ["LAB"]), stacks, time.monotonic() + float(time_limit_s))
    try:
        cluster.deploy()
        say("The nodes are ready. Starting the applications.")
        for action in Action:
            cluster.wait_for(cluster.is_settled, "all pods to be ready")
            run_trial(cluster, action, int(seed), Path(folder, action))
    except (HarnessError, APIError, CommandError) as error:
        say(f"error: {error}")
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
