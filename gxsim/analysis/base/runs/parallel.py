"""The one map for independent runs, such as failures, drains, scheduling orders and seeds. Start with ``map_runs``.

``use_workers`` says where they run, for all code within its block. That never changes a result, so the clock may
decide when workers start.
"""

import math
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import closing, contextmanager
from contextvars import ContextVar
from functools import partial
from itertools import batched
from typing import NamedTuple

lazy import joblib  # slow to import

from gxsim.analysis.base.runs.work_budget import WORK_PER_S
from gxsim.errors import Argument, ScenarioError
from gxsim.util.lost_result import Arrival, Lost
from gxsim.util.progress import SIMULATE, step
lazy from gxsim.analysis.base.runs.engines import check_dask, map_on_dask
lazy from gxsim.util.fork_pool import can_fork, count_busy_forks, start_forks
lazy from gxsim.util.process_pool import map_in_workers

Nodes = tuple[int, ...]
FORK_S = 0.5  # the CPU time that pays for a forked worker, which copies each page that it touches
SPAWN_S = 5.0  # the same for a worker that imports gxsim and unpickles the state
SAMPLE_S = 0.2  # the CPU time from which the calls so far predict the others
MAX_WORKERS = 8  # by default; each holds a run in memory
EARLY_NICENESS = 10  # of workers whose results may go unused, so that they do not slow the run that decides that
MAX_BATCHES = 64  # per worker that is not forked; the function is sent with each


class WorkerChoice(NamedTuple):
    """At most *jobs* local processes, or as many as save time if it is 0, or else the scheduler at *dask*."""

    jobs: int = 0
    dask: str = ""

    @contextmanager
    def use(self) -> Iterator[None]:
        """Send the runs of the block to these workers."""
        token = _CHOICE.set(self)
        try:
            yield
        finally:
            _CHOICE.reset(token)


AUTOMATIC, NO_WORKERS = WorkerChoice(), WorkerChoice(jobs=1)
_CHOICE = ContextVar("workers", default=AUTOMATIC)


@contextmanager
def use_workers(jobs: int = 0, dask: str = "") -> Iterator[None]:
    """Choose where the simulations within a ``with`` block run. The answers are the same with every choice.

    Without it, gxsim starts worker processes once they save time. A table that is computed when it is first read
    follows the block in which it is read.

    Parameters
    ----------
    jobs : int, default 0
        The most worker processes to use. With 1, everything runs in this process. 0 keeps the current choice.
    dask : str, optional
        The address of a Dask scheduler to use instead. Its workers receive the input, including its Secrets. They
        need the same gxsim and Python, and ``--nthreads 1``.

    Raises
    ------
    ScenarioError
        If both are given, or the scheduler cannot be reached.

    Examples
    --------
    >>> with gxsim.use_workers(jobs=1):
    ...     gxsim.upgrade("shop.yaml").done
    True
    """
    if not isinstance(jobs, int) or jobs < 0 or (jobs and dask):
        raise ScenarioError(Argument("jobs"), "expected either a number of local processes or a Dask scheduler")
    if dask:
        check_dask(dask)
    choice = WorkerChoice(jobs, dask) if jobs or dask else get_workers()
    with choice.use():
        yield


def get_workers() -> WorkerChoice:
    """Return the current choice of workers."""
    return _CHOICE.get()


def keep_workers[**Arguments, Result](function: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
    """Return *function* with the current choice of workers, for a call after the block of ``use_workers``."""
    return _bind_workers(get_workers(), function)


def map_runs[Item, Result](
    function: Callable[[Item], Result], items: Sequence[Item], work: float = 0
) -> Generator[Result]:
    """Yield ``function(item)`` for each item in order. Workers may run ahead, until the generator is closed.

    A result must not depend on other calls, and all that a call changes may be lost. *function*, *items* and the
    results must be picklable. Pass the estimated *work* of all items if they are simulations, so that workers can
    start at once. Otherwise this process times the first calls. It also takes over from a worker that dies.
    """
    choice = get_workers()
    expected_s, spent_s = _expect_s(choice, work), 0.0
    for done, item in enumerate(items):
        if (workers := _count_workers(choice, len(items) - done, expected_s)) > 1:
            yield from _map_in_workers(_bind_workers(NO_WORKERS, function), items[done:], workers, choice.dask)
            return
        began_s = time.thread_time()
        result = function(item)
        spent_s += time.thread_time() - began_s
        if spent_s >= SAMPLE_S:
            expected_s = spent_s / (done + 1) * (len(items) - done - 1)
        yield result


@contextmanager
def start_runs[Item, Result](
    function: Callable[[Item], Result], items: Sequence[Item], item_work: float
) -> Iterator[Iterator[Result]]:
    """Yield the results of ``map_runs``, whose workers begin while this process does a run of its own in the block.

    Only forked workers begin early. Without them, an item costs nothing until its result is read.
    """
    choice, work = get_workers(), item_work * (len(items) + 1)
    workers = _count_workers(choice, len(items) + 1, _expect_s(choice, work))
    if workers > 1 and can_fork() and not choice.dask:
        with start_forks(_bind_workers(NO_WORKERS, function), items, workers, niceness=EARLY_NICENESS) as arrivals:
            yield _put_in_order(arrivals, function, items)
    else:
        with closing(map_runs(function, items, item_work * len(items))) as results:
            yield results


def map_as_finished[Item, Result](
    function: Callable[[Item], Result], items: Sequence[Item]
) -> Generator[tuple[Item, Result | Lost]]:
    """Like ``map_runs``, for hours of work. Yield each item with its result at once, so that the caller can save it.

    By default there is a worker for each processor. An item whose worker dies is repeated alone in another one, and is
    lost if that dies too. It never runs in this process, unless there are to be no workers.
    """
    choice = get_workers()
    if choice == NO_WORKERS:
        yield from ((item, function(item)) for item in items)
        return
    function, waiting = _bind_workers(NO_WORKERS, function), list(items)
    while waiting:
        unfinished, suspect = dict(enumerate(waiting)), None
        with closing(_send(function, waiting, choice.jobs or cpu_count(), choice.dask)) as arrivals:
            for index, result in arrivals:
                del unfinished[index]
                if isinstance(result, Lost):
                    suspect = index
                    break
                yield waiting[index], result
        if suspect is not None:
            [(_, result)] = _send(function, [waiting[suspect]], 1, choice.dask)
            yield waiting[suspect], result
        waiting = list(unfinished.values())


def map_failures[Item, Result](
    function: Callable[[Item], Result], failures: Sequence[Item], subject: str = "node failures", work: float = 0
) -> list[Result]:
    """Return all results of ``map_runs``, and report its progress as *subject*."""
    results: list[Result] = []
    with step(SIMULATE, subject, lambda: len(results) / max(1, len(failures))):
        for result in map_runs(function, failures, work):
            results.append(result)
    return results


def cpu_count() -> int:
    """Return the number of processors that this process may use."""

    return joblib.cpu_count()


def _expect_s(choice: WorkerChoice, work: float) -> float:
    """Return the CPU time of *work*. Workers that were asked for count as worth any of it."""
    return math.inf if work and choice != AUTOMATIC else work / WORK_PER_S


def _count_workers(choice: WorkerChoice, item_count: int, expected_s: float) -> int:
    """Return how many workers pay off for items that would take *expected_s* in this process."""
    if choice == NO_WORKERS or item_count < 2 or expected_s < 2 * FORK_S:
        return 1
    affordable = expected_s / (FORK_S if can_fork() and not choice.dask else SPAWN_S)
    allowed = MAX_WORKERS if choice.dask else choice.jobs or min(cpu_count(), MAX_WORKERS)
    return int(min(allowed - count_busy_forks(), item_count, affordable))


def _map_in_workers[Item, Result](
    function: Callable[[Item], Result], items: Sequence[Item], workers: int, dask: str
) -> Generator[Result]:
    size = 1 if can_fork() and not dask else math.ceil(len(items) / (workers * MAX_BATCHES))
    run_batch, batches = partial(_map_batch, function), list(batched(items, size, strict=False))
    with closing(_send(run_batch, batches, workers, dask)) as arrivals:
        for results in _put_in_order(arrivals, run_batch, batches):
            yield from results


def _send[Item, Result](
    function: Callable[[Item], Result], items: Sequence[Item], workers: int, dask: str
) -> Generator[Arrival[Result]]:
    if dask:
        yield from map_on_dask(function, items, dask)
    elif can_fork():
        with start_forks(function, items, workers) as arrivals:
            yield from arrivals
    else:
        yield from map_in_workers(function, items, workers)


def _put_in_order[Item, Result](
    arrivals: Iterator[Arrival[Result]], function: Callable[[Item], Result], items: Sequence[Item]
) -> Iterator[Result]:
    """Yield the result of each item. This process repeats a lost one, and so raises the error of its worker itself."""
    arrived: dict[int, Result | Lost] = {}
    for index, item in enumerate(items):
        while index not in arrived:
            arrived.update([next(arrivals)])
        result = arrived.pop(index)
        yield function(item) if isinstance(result, Lost) else result
    next(arrivals, None)  # spawned workers are kept only if their map ends by itself


def _map_batch[Item, Result](function: Callable[[Item], Result], items: Sequence[Item]) -> list[Result]:
    return [function(item) for item in items]


def _bind_workers[**Arguments, Result](
    choice: WorkerChoice, function: Callable[Arguments, Result]
) -> Callable[Arguments, Result]:
    return partial(_call_with, choice, function)


def _call_with[**Arguments, Result](
    choice: WorkerChoice, function: Callable[Arguments, Result], *args: Arguments.args, **kwargs: Arguments.kwargs
) -> Result:
    with choice.use():
        return function(*args, **kwargs)
