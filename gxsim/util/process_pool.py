"""The pool of worker processes. Callers use ``analysis.base.runs.parallel.map_runs``."""

import functools
import gc
import os
import pickle
import signal
import sys
import threading
import time
import warnings
from collections.abc import Callable, Generator, Iterator, Sequence
from concurrent.futures import BrokenExecutor
from contextlib import contextmanager, suppress
from multiprocessing import resource_tracker
from typing import Any

from joblib import Parallel, delayed
from joblib.externals.loky.backend import resource_tracker as joblib_tracker
from joblib.externals.loky.backend.reduction import dumps

from gxsim.util.lost_result import Arrival, Lost


def map_in_workers[Item, Result](
    function: Callable[[Item], Result], items: Sequence[Item], workers: int
) -> Generator[Arrival[Result]]:
    """Start *workers* processes and yield ``function(item)`` for each item as it arrives.

    Each worker unpickles *function* once, so the objects bound to it keep their caches between items. If one dies, all
    unfinished items are lost.
    """
    parent, packed = os.getpid(), pack_function(function)
    unfinished = dict(enumerate(items))
    with without_ctrl_c():
        calls = (delayed(_call)(parent, packed, index, item) for index, item in enumerate(items))
        # With one job, joblib would start no process.
        arrivals = Parallel(n_jobs=max(workers, 2), return_as="generator_unordered")(calls)
    try:
        for index, result in arrivals:
            del unfinished[index]
            yield index, result
    except BrokenExecutor:
        yield from ((index, Lost.RESULT) for index in unfinished)
    finally:
        with warnings.catch_warnings(action="ignore"):  # joblib warns about results that nobody has read
            arrivals.close()


def pack_function(function: Callable[..., Any]) -> bytes:
    """Pickle *function* for ``unpack_function``. It may be a closure."""
    return bytes(dumps((gc.get_threshold(), function)))


def unpack_function(packed: bytes) -> Callable[..., Any]:
    """Unpickle a function in a worker, and adopt the sender's garbage collection thresholds."""
    function: Callable[..., Any]
    threshold, function = pickle.loads(packed)
    gc.set_threshold(*threshold)
    return function


_unpack = functools.lru_cache(maxsize=1)(unpack_function)


@contextmanager
def without_ctrl_c() -> Iterator[None]:
    """Block SIGINT, so that workers started in this block ignore Ctrl-C and are stopped by their parent instead.

    A terminal sends Ctrl-C to every process. One that is pressed meanwhile reaches this process after the block.
    """
    if not hasattr(signal, "pthread_sigmask"):  # Windows
        yield
        return
    for tracker in (resource_tracker, joblib_tracker):
        tracker.ensure_running()  # starting it later would unblock signals
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def _call(parent: int, packed: bytes, index: int, item: object) -> tuple[int, Any]:
    """Call the pickled function *packed* on *item* in a worker, which is set to exit when the process *parent* does."""
    exit_with_parent(parent)
    return index, _unpack(packed)(item)


@functools.cache
def exit_with_parent(parent: int) -> None:
    """Exit this worker when the process *parent* is gone, for example after an OOM kill. joblib would wait minutes."""

    def watch() -> None:
        _wait_for_parent(parent)
        os._exit(1)

    threading.Thread(target=watch, daemon=True).start()


def _wait_for_parent(parent: int) -> None:
    if sys.platform == "win32":  # There, getppid() keeps returning the ID of a parent that has exited.
        import _winapi

        with suppress(OSError):  # It is gone already.
            _winapi.WaitForSingleObject(_winapi.OpenProcess(_winapi.SYNCHRONIZE, False, parent), _winapi.INFINITE)
    else:
        while os.getppid() == parent:
            time.sleep(1.0)
