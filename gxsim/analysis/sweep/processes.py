"""The runs of a study on processes of this machine."""

import gc
import os
from collections import Counter, deque
from collections.abc import Callable, Sequence
from concurrent.futures import FIRST_COMPLETED, BrokenExecutor, Future, wait

from joblib.externals.loky import ProcessPoolExecutor

from gxsim.analysis.sweep.worker import KILLED, Task, code_digest, play
from gxsim.errors import ScenarioError
from gxsim.util.gc_tuning import keep_freed_memory
from gxsim.util.process_pool import end_with, without_ctrl_c

TRIES = 3  # a run fails once it has ended so many workers
NEW_OBJECTS = 100_000  # after which a worker searches for garbage, as the command line does


class Processes:
    """Up to *jobs* workers, each a pool of its own: one that dies ends no other, and its run is known."""

    def __init__(self, parcel: bytes, jobs: int):
        self._parcel, self._jobs = parcel, jobs
        self._idle = list[ProcessPoolExecutor]()
        self._busy = dict[Future[str], tuple[Task, ProcessPoolExecutor]]()

    def play(self, tasks: Sequence[Task], keep: Callable[[Task, str], None]) -> None:
        """Play *tasks*, and *keep* the outcome of each as it arrives, also of those that are done at a Ctrl-C."""
        waiting, deaths = deque(tasks), Counter[str]()
        try:
            while waiting or self._busy:
                while waiting and len(self._busy) < self._jobs:
                    self._submit(waiting.popleft())
                for future in wait(self._busy, return_when=FIRST_COMPLETED).done:
                    task, pool = self._busy[future]
                    if not isinstance(future.exception(), BrokenExecutor):
                        keep(task, future.result())
                        self._idle.append(pool)
                    else:
                        pool.shutdown(kill_workers=True)
                        deaths[task.key] += 1
                        keep(task, KILLED) if deaths[task.key] == TRIES else waiting.appendleft(task)
                    del self._busy[future]
        except ImportError as error:
            raise ScenarioError("", f"a new worker cannot run the study: {error}") from None
        except KeyboardInterrupt:
            for future, (task, _) in self._busy.items():
                if future.done() and not future.exception():
                    keep(task, future.result())
            raise

    def close(self) -> None:
        """End all workers."""
        for pool in (*self._idle, *(pool for _, pool in self._busy.values())):
            pool.shutdown(kill_workers=True)

    def _submit(self, task: Task) -> None:
        with without_ctrl_c():
            pool = (
                self._idle.pop() if self._idle else ProcessPoolExecutor(1, initializer=_begin, initargs=[os.getpid()])
            )
            try:
                future = pool.submit(play, code_digest(), self._parcel, task.point, task.seed, task.start)
            except (BrokenExecutor, BrokenPipeError):  # it was killed between two runs, or as it began
                future = Future()
                future.set_exception(BrokenExecutor())
            self._busy[future] = task, pool


def _begin(parent: int) -> None:
    end_with(parent)
    gc.set_threshold(NEW_OBJECTS, 20, 20)
    keep_freed_memory()
