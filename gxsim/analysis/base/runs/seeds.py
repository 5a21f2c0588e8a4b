"""Repeat a simulation with consecutive seeds in parallel, for ``--runs``."""

import time
from collections.abc import Callable, Generator, Iterator
from contextlib import closing, contextmanager
from functools import partial

from gxsim.analysis.base.runs.parallel import map_runs
from gxsim.analysis.base.runs.work_budget import WORK_PER_S
from gxsim.errors import Argument, ScenarioError
from gxsim.model.base.table import Table
from gxsim.simulation.results.ranges import RangeRow, RunMetrics, range_table

Progress = Callable[[float], None]
MAX_RUNS = 10_000


def check_runs(runs: int) -> None:
    """Raise ScenarioError unless *runs* is an integer from 1 to ``MAX_RUNS``."""
    if not (isinstance(runs, int) and 1 <= runs <= MAX_RUNS):
        raise ScenarioError(Argument("runs"), f"expected a whole number from 1 to {MAX_RUNS:,}, got {runs!r}")


@contextmanager
def start_extra_runs[T](measure: Callable[[int], T], seed: int, runs: int) -> Iterator[Iterator[tuple[int, T]]]:
    """Yield an iterator of (seed, result of *measure*) for the ``runs - 1`` seeds after *seed*.

    Simulate the first run within the block, and then iterate. Its time says whether the others need workers.
    """
    seeds, began_s = range(seed + 1, seed + runs), time.thread_time()

    def measure_seeds() -> Generator[tuple[int, T]]:
        work = (time.thread_time() - began_s) * WORK_PER_S * len(seeds)
        with closing(map_runs(measure, seeds, work)) as results:
            yield from zip(seeds, results, strict=True)

    with closing(measure_seeds()) as extra_runs:
        yield extra_runs


def simulate_with_ranges[T](
    simulate: Callable[..., T],
    measure: Callable[[T], RunMetrics],
    *,
    seed: int,
    runs: int,
    progress: Progress | None = None,
) -> tuple[T, Table[RangeRow] | None]:
    """Simulate *runs* seeds. Return the first result and the table ``ranges``, which is None for one run.

    *simulate* takes a seed, or None for the first run (whose seed is *seed*), and a ``progress`` callback for the
    fraction done. *measure* extracts the metrics of a result.
    """
    check_runs(runs)
    advance = progress or (lambda share: None)
    with start_extra_runs(partial(_measure_seed, simulate, measure), seed, runs) as extra_runs:
        first = simulate(None, progress=lambda share: advance(share / runs))
        by_seed = {seed: measure(first)} if runs > 1 else {}
        for run_seed, metrics in extra_runs:
            by_seed[run_seed] = metrics
            advance(len(by_seed) / runs)
    return first, range_table(by_seed) if by_seed else None


def _measure_seed[T](simulate: Callable[..., T], measure: Callable[[T], RunMetrics], seed: int) -> RunMetrics:
    return measure(simulate(seed, progress=None))
