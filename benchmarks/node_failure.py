"""Print the CPU time of one node failure in production-shaped clusters: ``python -m benchmarks.node_failure 20 200``.

A failure displaces about as many pods at every size, so the growth is what a run spends on the rest of the cluster.
"""

import gc
import sys
import tempfile
import time
from pathlib import Path

from benchmarks.production import write_cluster
from gxsim.analysis.core.case import resolve_case, with_settled_hpas
from gxsim.analysis.core.runner import SimulationStart
from gxsim.analysis.outage.failure_sweep import FailureSweep
from gxsim.analysis.survive.measures import measure_failure
from gxsim.util.gc_tuning import collector_paused

FAILURES = 10


def measure_failure_s(nodes: int) -> float:
    """Return the mean CPU time of a node failure as ``survive`` evaluates it, without what all failures share."""
    with tempfile.TemporaryDirectory() as folder, collector_paused():
        write_cluster(Path(folder), nodes)
        case = with_settled_hpas(resolve_case(Path(folder) / "snapshot.json"))
        sweep = FailureSweep(SimulationStart(case), measure=measure_failure)
        first, *others = sweep.node_sets(1)[: 1 + FAILURES]
        _ = sweep.restarts, sweep.evaluate(first)
        gc.freeze()
        began_s = time.process_time()
        sweep.evaluate_all(others)
        return (time.process_time() - began_s) / len(others)


def main() -> None:
    times_s = {int(nodes): measure_failure_s(int(nodes)) for nodes in sys.argv[1:] or ("20", "200")}
    for nodes, time_s in times_s.items():
        sys.stdout.write(
            f"{nodes} nodes: {time_s:.3f} CPU s, {time_s / times_s[min(times_s)]:.1f} times the smallest\n"
        )


if __name__ == "__main__":
    main()
