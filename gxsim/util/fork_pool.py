"""Worker processes that share the memory of their parent, so that a large cluster need not be sent to them."""

import gc
import logging
import multiprocessing
import os
import signal
import sys
import threading
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from multiprocessing.connection import Connection, wait
from typing import Any, NoReturn, cast

from gxsim.util.lost_result import Arrival, Lost
from gxsim.util.progress import PROGRESS_THREAD

_WORKERS: set[Connection] = set()  # of all open blocks


def can_fork() -> bool:
    """Return True on Linux, unless another thread may hold a lock that a child needs, as in Jupyter."""
    others = (thread for thread in threading.enumerate() if thread is not threading.main_thread())
    return sys.platform == "linux" and all(thread.name == PROGRESS_THREAD for thread in others)


@contextmanager
def start_forks[Item, Result](
    function: Callable[[Item], Result], items: Sequence[Item], workers: int, *, niceness: int = 0
) -> Iterator[Iterator[Arrival[Result]]]:
    """Start copies of this process, and yield an iterator of ``function(item)`` for each item as it arrives.

    A worker that loses a result is not replaced. All workers end with the block. *niceness* lowers their priority.
    """
    unassigned = iter(range(len(items)))
    running: dict[Connection, int] = {}

    def collect() -> Iterator[Arrival[Result]]:
        while running:
            for worker in cast("list[Connection]", wait(list(running))):
                index, result = running.pop(worker), Lost.RESULT
                with suppress(EOFError, OSError):
                    result = worker.recv()
                    _assign(worker, unassigned, running)
                yield index, result
        yield from ((index, Lost.RESULT) for index in unassigned)

    with ExitStack() as cleanup:
        for _ in range(min(workers, len(items))):
            with suppress(OSError):  # the limit on processes or memory is reached
                _assign(_fork(lambda index: function(items[index]), cleanup, niceness), unassigned, running)
        yield collect()


def count_busy_forks() -> int:
    """Return the number of workers that are computing an item."""
    return sum(not (worker.closed or worker.poll()) for worker in _WORKERS)


def _assign(worker: Connection, unassigned: Iterator[int], running: dict[Connection, int]) -> None:
    """Send *worker* the next index. If there is none, let it exit, which frees its memory."""
    if (index := next(unassigned, None)) is None:
        worker.close()
        return
    running[worker] = index  # first, so that the item counts as lost if the worker has died
    worker.send(index)


def _fork(compute: Callable[[int], Any], cleanup: ExitStack, niceness: int) -> Connection:
    """Start a worker that *cleanup* ends. It ignores Ctrl-C, which a terminal sends to every process."""
    parent_end, child_end = multiprocessing.Pipe()
    cleanup.enter_context(parent_end)
    _WORKERS.add(parent_end)
    cleanup.callback(_WORKERS.remove, parent_end)
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT, signal.SIGTERM, signal.SIGHUP})
    try:
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # about the progress thread
            pid = os.fork()
        if pid == 0:
            _serve(compute, child_end, niceness)
        cleanup.callback(_stop, pid)
    finally:
        child_end.close()
        signal.pthread_sigmask(signal.SIG_SETMASK, before)
    return parent_end


def _serve(compute: Callable[[int], Any], parent: Connection, niceness: int) -> NoReturn:
    """Answer each index that *parent* sends, until it closes the connection or dies."""
    try:
        os.nice(niceness)
        for connection in _WORKERS:
            connection.close()
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGTERM})
        logging.disable()  # the progress thread may have held the lock of the terminal
        gc.freeze()  # a collection would write to every shared page
        while True:
            parent.send(compute(parent.recv()))
    finally:
        os._exit(0)  # without the parent's exit handlers and buffered output


def _stop(pid: int) -> None:
    with suppress(ProcessLookupError, ChildProcessError):
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
