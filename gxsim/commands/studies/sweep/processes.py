"""Simulate the runs of a study in local worker processes.

Workers receive documents and load each Case themselves, because one loading process would limit them all. Each worker
has its own pool, so a crash identifies its run.
"""

import gc
import os
from collections import Counter, deque
from collections.abc import Callable, Sequence
from concurrent.futures import FIRST_COMPLETED, BrokenExecutor, Future, wait

from joblib.externals.loky import ProcessPoolExecutor

from gxsim.analysis.runs.remote_tasks import RunTask, code_digest
from gxsim.commands.studies.sweep.worker import KILLED, run_task
from gxsim.errors import ScenarioError
from gxsim.util.gc_tuning import keep_freed_memory
from gxsim.util.process_pool import exit_with_parent, without_ctrl_c

MAX_WORKER_DEATHS = 3  # a run fails after it has killed this many workers
GC_THRESHOLD = 100_000  # allocations between garbage collections, as in the CLI


class LocalEngine:
    """Engine with up to *jobs* local workers.

    Each worker is a pool of its own. A shared pool would break when any worker dies, and would not say which run caused
    it.
    """

    def __init__(self, payload: bytes, jobs: int):
        self._payload, self._jobs = payload, jobs
        self._idle = list[ProcessPoolExecutor]()
        self._busy = dict[Future[str], tuple[RunTask, ProcessPoolExecutor]]()

    def run_tasks(self, tasks: Sequence[RunTask], on_result: Callable[[RunTask, str], None]) -> None:
        """Simulate *tasks*, and call *on_result* with each outcome. Finished runs are still reported on Ctrl-C."""
        waiting, deaths = deque(tasks), Counter[str]()
        try:
            while waiting or self._busy:
                while waiting and len(self._busy) < self._jobs:
                    self._submit(waiting.popleft())
                for future in wait(self._busy, return_when=FIRST_COMPLETED).done:
                    task, pool = self._busy[future]
                    if not isinstance(future.exception(), BrokenExecutor):
                        on_result(task, future.result())
                        self._idle.append(pool)
                    else:
                        pool.shutdown(kill_workers=True)
                        deaths[task.key] += 1
                        if deaths[task.key] == MAX_WORKER_DEATHS:
                            on_result(task, KILLED)
                        else:
                            waiting.appendleft(task)
                    del self._busy[future]
        except ImportError as error:
            raise ScenarioError("", f"a new worker cannot run the study: {error}") from None
        except KeyboardInterrupt:
            for future, (task, _) in self._busy.items():
                if future.done() and not future.exception():
                    on_result(task, future.result())
            raise

    def close(self) -> None:
        """Kill all workers."""
        for pool in (*self._idle, *(pool for _, pool in self._busy.values())):
            pool.shutdown(kill_workers=True)

    def _submit(self, task: RunTask) -> None:
        """Start *task* on an idle worker process, or on a new one. If the worker has died, its future fails at once."""
        with without_ctrl_c():
            pool = (
                self._idle.pop()
                if self._idle
                else ProcessPoolExecutor(1, initializer=_init_worker, initargs=[os.getpid()])
            )
            try:
                future = pool.submit(run_task, code_digest(), self._payload, task.point, task.seed, task.start)
            except BrokenExecutor, BrokenPipeError:  # the worker was killed between two runs, or at startup
                future = Future()
                future.set_exception(BrokenExecutor())
            self._busy[future] = task, pool


def _init_worker(parent: int) -> None:
    """Prepare a worker process: make it exit with its *parent*, and tune memory management."""
    exit_with_parent(parent)
    gc.set_threshold(GC_THRESHOLD, 20, 20)
    keep_freed_memory()
