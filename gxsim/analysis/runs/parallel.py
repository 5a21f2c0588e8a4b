"""Map a function over failures or seeds, in worker processes where that is faster."""

import math
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial

from gxsim.analysis.runs.work_budget import NOTICEABLE_WORK
from gxsim.util.progress import SIMULATE, step

Nodes = tuple[int, ...]
SAMPLE_S = 1.0  # CPU time spent in this process to estimate the remaining work
BATCH_S = 5.0  # minimum work that justifies starting a worker and sending it the state
MAX_FORKS = 8  # by default; each holds a run in memory
_HAS_WORKERS = ContextVar("has_workers", default=True)


@contextmanager
def without_workers() -> Iterator[None]:
    """Keep ``parallel_map`` in this process within the block, unless its caller asks for several jobs."""
    token = _HAS_WORKERS.set(False)
    try:
        yield
    finally:
        _HAS_WORKERS.reset(token)


def parallel_map[Item, Result](
    function: Callable[[Item], Result], items: Sequence[Item], jobs: int = 0
) -> Generator[Result]:
    """Yield ``function(item)`` for each item in order. A result must not depend on earlier calls.

    With *jobs* 1 everything runs lazily in this process. More workers start at once. With 0, workers start only if
    the first calls show that they save time.
    """
    if jobs == 0:
        return _map_adaptively(function, items)
    if jobs == 1:
        return (function(item) for item in items)
    from gxsim.util.process_pool import map_in_workers  # joblib is slow to import

    return map_in_workers(function, items, jobs)


def map_runs[Item, Result](
    function: Callable[[Item], Result], items: Sequence[Item], jobs: int, work: int
) -> Generator[Result]:
    """Like ``parallel_map``, for runs on a large shared state that take an estimated *work* in all.

    Workers are forked where that is safe, and otherwise get a pickled *function*. If one dies, this process takes over.
    """
    is_worth_forking = work >= 2 * NOTICEABLE_WORK and _HAS_WORKERS.get()
    if jobs <= 1 and not is_worth_forking:
        yield from map(function, items)
        return
    from concurrent.futures import BrokenExecutor  # start-up time

    from gxsim.util.fork_pool import can_fork, map_in_forks

    if can_fork():
        if not jobs:
            jobs = min(cpu_count(), MAX_FORKS, work // NOTICEABLE_WORK)
        yield from map_in_forks(function, items, jobs) if jobs > 1 else map(function, items)
        return
    done = 0
    try:
        for result in parallel_map(function, items, jobs):
            yield result
            done += 1
    except BrokenExecutor:
        yield from map(function, items[done:])


def cpu_count() -> int:
    """Return the number of processors that this process may use."""
    import joblib  # slow to import

    return joblib.cpu_count()


def map_failures[Item, Result](
    function: Callable[[Item], Result], failures: Sequence[Item], subject: str = "node failures"
) -> list[Result]:
    """Return ``function(failure)`` for each of *failures*, in parallel if that pays. Report progress as *subject*."""
    results: list[Result] = []
    with step(SIMULATE, subject, lambda: len(results) / max(1, len(failures))):
        for result in parallel_map(function, failures):
            results.append(result)
    return results


def _map_adaptively[Item, Result](function: Callable[[Item], Result], items: Sequence[Item]) -> Generator[Result]:
    """Time the first calls in this process, then hand the rest to workers if enough work remains."""
    yield from map(function, items[:1])  # not timed, since it fills the shared caches
    began_s = time.thread_time()
    for timed, item in enumerate(items[1:], 1):
        yield function(item)
        spent_s, remaining = time.thread_time() - began_s, items[timed + 1 :]
        batch_count = min(len(remaining), int(spent_s / timed * len(remaining) / BATCH_S))
        if spent_s >= SAMPLE_S and batch_count > 1 and _HAS_WORKERS.get():
            workers = min(cpu_count(), batch_count)
            size = math.ceil(len(remaining) / (batch_count - batch_count % workers))
            batches = [remaining[first : first + size] for first in range(0, len(remaining), size)]
            for results in parallel_map(partial(_map_batch, function), batches, workers):
                yield from results
            return


def _map_batch[Item, Result](function: Callable[[Item], Result], items: Sequence[Item]) -> list[Result]:
    return [function(item) for item in items]
