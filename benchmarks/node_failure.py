"""Print the CPU time of one node failure in production-shaped clusters: ``python -m benchmarks.node_failure 20 200``.

A failure displaces about as many pods at every size, so the growth is what a run spends on the rest of the cluster.
"""

import gc
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from benchmarks.production import write_cluster
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.inputs.case import resolve_case, with_settled_hpas
from gxsim.commands.failures.survive.measures import measure_failure
from gxsim.util.gc_tuning import collector_paused

FAILURES = 10


class Times(NamedTuple):
    """The mean CPU time of a node failure, and that of the set-up which all failures share."""

    failure_s: float
    set_up_s: float


def measure_times(nodes: int) -> Times:
    """Time node failures as ``survive`` evaluates them. The set-up reaches from loading to the end of the first one."""
    with tempfile.TemporaryDirectory() as folder, collector_paused():
        write_cluster(Path(folder), nodes)
        loading_s = time.process_time()
        case = with_settled_hpas(resolve_case(Path(folder) / "snapshot.json"))
        sweep = FailureSweep(SimulationStart(case), measure=measure_failure)
        first, *others = sweep.node_sets(1)[: 1 + FAILURES]
        _ = sweep.restarts, sweep.evaluate(first)
        gc.freeze()
        began_s = time.process_time()
        sweep.evaluate_all(others)
        return Times((time.process_time() - began_s) / len(others), began_s - loading_s)


def main() -> None:
    by_size = {int(nodes): measure_times(int(nodes)) for nodes in sys.argv[1:] or ("20", "200")}
    for nodes, times in by_size.items():
        growth = times.failure_s / by_size[min(by_size)].failure_s
        failure = f"{times.failure_s:.3f} CPU s, {growth:.1f} times the smallest"
        sys.stdout.write(f"{nodes} nodes: {failure}; set-up {times.set_up_s:.1f} CPU s\n")


if __name__ == "__main__":
    main()
