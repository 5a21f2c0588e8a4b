"""The runs of a study on an existing Dask cluster, through Dask's own client."""

import logging
import threading
import time
import warnings
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import CancelledError
from contextlib import ExitStack, suppress
from pkgutil import resolve_name
from typing import Any

from distributed import Client, Future, KilledWorker

from gxsim.analysis.sweep.worker import KILLED, Task, code_digest, play
from gxsim.errors import Argument, ScenarioError
from gxsim.util.units import human_duration

CONNECT_S = 10.0
LOOK_S = 1.0  # between two counts of the workers
SILENT_S, WITHOUT_WORKERS_S = 15.0, 300.0  # until that is said, and until the study ends; a cluster may scale from 0
QUEUED = 2  # runs for each worker, so that none waits for its next
LOGGERS = ("distributed", "distributed.client", "tornado.application")  # tracebacks of what becomes one line here
INSTALL = "install the same Python and gxsim versions on every worker"

_LOG = logging.getLogger("gxsim")


class DaskCluster:
    """The scheduler at *address*. It gives the runs of a lost worker to others by itself. Raises ScenarioError."""

    def __init__(self, parcel: bytes, address: str):
        self._where, self._parcel, self._stack = Argument("dask", address), parcel, ExitStack()
        for logger in map(logging.getLogger, LOGGERS):
            self._stack.callback(logger.setLevel, logger.level)
            logger.setLevel(logging.CRITICAL + 1)
        try:
            self._client = Client(address, timeout=CONNECT_S, set_as_default=False, name="gxsim")
        except (OSError, ValueError, TypeError, RuntimeError) as error:
            self.close()
            raise ScenarioError(self._where, f"cannot connect to the Dask scheduler ({error})") from None
        self._stack.callback(self._client.close, CONNECT_S)
        self._arrival = threading.Event()
        self._sent: Future | None = None
        self._workers, self._counted_s, self._had_workers_s = 0, -LOOK_S, time.monotonic()

    def play(self, tasks: Sequence[Task], keep: Callable[[Task, str], None]) -> None:
        """Play *tasks*, and *keep* the outcome of each as it arrives.

        Dask gives up all runs that were on several workers as these died (``allowed-failures``), those that only waited
        there, too. So each of them is tried alone once the others are done.
        """
        try:
            for task in self._given_up(tasks, keep):
                if self._given_up([task], keep):
                    keep(task, KILLED)
        except Exception as error:
            if self._client.status == "running" and not isinstance(error, OSError | CancelledError):
                raise
            raise ScenarioError(self._where, "lost the connection to the scheduler; continue with --resume") from None

    def close(self) -> None:
        """Leave the cluster, which forgets the runs that have not begun."""
        with suppress(OSError):
            self._stack.close()

    def _given_up(self, tasks: Sequence[Task], keep: Callable[[Task, str], None]) -> list[Task]:
        """Play *tasks*, and return those that Dask gives up."""
        waiting, running, given_up = deque(tasks), dict[Future, Task](), list[Task]()
        try:
            while waiting or running:
                room = QUEUED * max(self._count_workers(), 1)
                while waiting and len(running) < room:
                    task = waiting.popleft()
                    running[future := self._submit(task)] = task
                    future.add_done_callback(lambda _: self._arrival.set())
                self._arrival.wait(LOOK_S)
                self._arrival.clear()
                given_up += self._collect(running, keep)
        except KeyboardInterrupt:
            with suppress(Exception):
                self._collect(running, keep)
            raise
        return given_up

    def _collect(self, running: dict[Future, Task], keep: Callable[[Task, str], None]) -> list[Task]:
        """Take what is done out of *running*; returns what was given up."""
        given_up = []
        for future in [future for future in running if future.status in ("finished", "error", "cancelled")]:
            try:
                outcome = self._ask(self._client.gather, future)
            except TimeoutError:  # the result went with its worker, and is made again
                continue
            except KilledWorker:
                given_up.append(running.pop(future))
            except Exception as error:
                if future.status != "error":
                    raise
                raise ScenarioError(self._where, f"a worker cannot run the study: {error}; {INSTALL}") from None
            else:
                keep(running.pop(future), outcome)
        return given_up

    def _ask(self, method: Callable[..., Any], *arguments: Any) -> Any:
        """What a *method* of the client returns; raises TimeoutError where that would wait for ever."""
        return self._client.sync(method, *arguments, callback_timeout=CONNECT_S)

    def _submit(self, task: Task) -> Future:
        """The parcel is a task, not scattered data: the scheduler makes it again when its workers are lost."""
        if self._sent is None or self._sent.status == "error":
            with warnings.catch_warnings(action="ignore"):  # of a large graph
                self._sent = self._client.submit(bytes, self._parcel, pure=False)
        name = f"{play.__module__}:{play.__name__}"

        def gxsim_run(*arguments: Any) -> str:  # it travels by value, so that the scheduler needs no gxsim
            return resolve_name(name)(*arguments)

        return self._client.submit(gxsim_run, code_digest(), self._sent, task.point, task.seed, task.start, pure=False)

    def _count_workers(self) -> int:
        """Raises ScenarioError where there have been none for long."""
        if (now_s := time.monotonic()) >= self._counted_s + LOOK_S:
            self._workers = 0
            with suppress(TimeoutError):
                self._workers = len(self._ask(self._client.nthreads))
            self._counted_s = now_s
        limit = human_duration(WITHOUT_WORKERS_S)
        if self._workers:
            self._had_workers_s = now_s
        elif now_s > self._had_workers_s + WITHOUT_WORKERS_S:
            raise ScenarioError(self._where, f"the cluster has had no workers for {limit}; continue with --resume")
        elif now_s > self._had_workers_s + SILENT_S:
            _LOG.warning("the Dask cluster has no workers; waiting up to %s", limit)
        return self._workers
