"""Simulate the runs of ``map_runs`` on an existing Dask cluster.

This uses Dask's own client, because joblib's Dask backend waits forever on a run that kills its workers.
"""

import logging
import threading
import time
import warnings
from collections import deque
from collections.abc import Callable, Generator, Iterator, Sequence
from concurrent.futures import CancelledError
from contextlib import ExitStack, suppress
from pkgutil import resolve_name
from typing import Any

from distributed import Client, Future, KilledWorker

from gxsim.analysis.base.runs.remote_tasks import code_digest
from gxsim.errors import Argument, ScenarioError
from gxsim.util.units import human_duration

CONNECT_S = 10.0
POLL_INTERVAL_S = 1.0  # between two counts of the workers
# Time without workers until a warning, and until the command ends. A cluster may scale from 0.
NO_WORKER_WARNING_S, NO_WORKER_TIMEOUT_S = 15.0, 300.0
RUNS_PER_WORKER = 2  # runs in flight per worker, so that no worker idles
# silenced: their tracebacks become one-line errors here
LOGGERS = ("distributed", "distributed.client", "tornado.application")
INSTALL_HINT = "install the same Python and gxsim versions on every worker"

_LOG = logging.getLogger("gxsim")


class DaskCluster:
    """Submits runs to the Dask scheduler at *address*. Raises ScenarioError.

    Workers call *function* with the digest of this build, the *payload* and one item.
    The scheduler itself reassigns the runs of a lost worker.
    """

    def __init__(self, payload: bytes, address: str, function: Callable[..., Any]):
        self._function_name = f"{function.__module__}:{function.__name__}"
        self._where, self._payload, self._stack = Argument("dask", address), payload, ExitStack()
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
        self._payload_future: Future | None = None
        self._workers, self._counted_s, self._had_workers_s = 0, -POLL_INTERVAL_S, time.monotonic()

    def call(self, items: Sequence[bytes]) -> Generator[tuple[int, Any]]:
        """Yield the index and outcome of each of *items* as it arrives, or None if Dask abandons it.

        Dask abandons every run that was assigned to several workers when they died (``allowed-failures``), even one
        that was only queued there.
        """
        try:
            yield from self._run_all(items)
        except Exception as error:
            if self._client.status == "running" and not isinstance(error, OSError | CancelledError):
                raise
            raise ScenarioError(self._where, "lost the connection to the scheduler") from None

    def close(self) -> None:
        """Disconnect. The cluster then drops the runs that have not started."""
        with suppress(OSError):
            self._stack.close()

    def _run_all(self, items: Sequence[bytes]) -> Iterator[tuple[int, Any]]:
        """Yield the index of each item with its outcome. Runs that have finished are still reported on Ctrl-C."""
        waiting, running = deque(range(len(items))), dict[Future, int]()
        try:
            while waiting or running:
                max_running = RUNS_PER_WORKER * max(self._count_workers(), 1)
                while waiting and len(running) < max_running:
                    index = waiting.popleft()
                    running[future := self._submit(items[index])] = index
                    future.add_done_callback(lambda _: self._arrival.set())
                self._arrival.wait(POLL_INTERVAL_S)
                self._arrival.clear()
                yield from self._collect(running)
        except KeyboardInterrupt:
            with suppress(Exception):
                yield from self._collect(running)
            raise

    def _collect(self, running: dict[Future, int]) -> Iterator[tuple[int, Any]]:
        """Remove finished runs from *running*, and yield their outcomes. One that Dask has abandoned is None."""
        for future in [future for future in running if future.status in ("finished", "error", "cancelled")]:
            try:
                outcome = self._call_with_timeout(self._client.gather, future)
            except TimeoutError:  # the result was lost with its worker, and is being recomputed
                continue
            except KilledWorker:
                outcome = None
            except Exception as error:
                if future.status != "error":
                    raise
                raise ScenarioError(self._where, f"a worker cannot run gxsim: {error}; {INSTALL_HINT}") from None
            yield running.pop(future), outcome

    def _call_with_timeout(self, method: Callable[..., Any], *arguments: Any) -> Any:
        """Call a client *method*, and raise TimeoutError instead of waiting forever."""
        return self._client.sync(method, *arguments, callback_timeout=CONNECT_S)

    def _submit(self, item: bytes) -> Future:
        """Submit one run. The payload is a task rather than scattered data, so Dask recreates it if workers die."""
        if self._payload_future is None or self._payload_future.status == "error":
            with warnings.catch_warnings(action="ignore"):  # Dask warns about a large graph
                self._payload_future = self._client.submit(bytes, self._payload, pure=False)
        name = self._function_name

        def gxsim_run(*arguments: Any) -> Any:  # pickled by value, so the scheduler does not need gxsim
            return resolve_name(name)(*arguments)

        return self._client.submit(gxsim_run, code_digest(), self._payload_future, item, pure=False)

    def _count_workers(self) -> int:
        """Return the number of workers. Raises ScenarioError if there have been none for too long."""
        if (now_s := time.monotonic()) >= self._counted_s + POLL_INTERVAL_S:
            self._workers = 0
            with suppress(TimeoutError):
                self._workers = len(self._call_with_timeout(self._client.nthreads))
            self._counted_s = now_s
        limit = human_duration(NO_WORKER_TIMEOUT_S)
        if self._workers:
            self._had_workers_s = now_s
        elif now_s > self._had_workers_s + NO_WORKER_TIMEOUT_S:
            raise ScenarioError(self._where, f"the cluster has had no workers for {limit}")
        elif now_s > self._had_workers_s + NO_WORKER_WARNING_S:
            _LOG.warning("the Dask cluster has no workers; waiting up to %s", limit)
        return self._workers
