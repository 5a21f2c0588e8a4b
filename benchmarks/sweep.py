"""Compare the cost per point of ``gxsim sweep`` with that of a single run in a warm process.

python -m benchmarks.sweep [POINTS [SINGLES]]

The sweep is the whole command on two workers, including start-up and report. A single run is ``gxsim.simulate`` on a
loaded Case. Two processes do the single runs, half before the sweep and half after it, so both cores are always busy.
"""

import gc
import json
import resource
import subprocess
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory

import gxsim
from gxsim.util.gc_tuning import keep_freed_memory

SCENARIO = "gx/node-loss"


def sweep_s(points: int) -> float:
    """Return the CPU seconds of a sweep and its workers. *points* must be a multiple of 50, and at least 100."""
    axes = [
        {"field": "scenario:faults[loss].duration", "from": "4h", "to": "8h", "steps": points // 50},
        {"field": "model:controlPlane.nodeMonitorGracePeriod", "from": "20s", "to": "65s", "steps": 10},
        {"field": "deploy/grafana:spec.template.spec.terminationGracePeriodSeconds", "values": [5, 10, 20, 30, 60]},
    ]
    study = {"apiVersion": "gxsim/v1alpha1", "kind": "Study", "spec": {"input": SCENARIO, "runs": 1, "axes": axes}}
    with TemporaryDirectory() as folder:
        Path(folder, "study.yaml").write_text(json.dumps(study))
        before_s = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        subprocess.run(
            [sys.executable, "-m", "gxsim", "sweep", "study.yaml", "--jobs", "2", "-q"], cwd=folder, check=True
        )
        return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before_s


def single_s(runs: int) -> float:
    """Return the mean CPU seconds of *runs* simulations, with the garbage collector settings of a sweep worker."""
    gc.set_threshold(100_000, 20, 20)
    keep_freed_memory()
    gxsim.simulate(case := gxsim.load(SCENARIO))
    began_s = time.process_time()
    for _ in range(runs):
        gxsim.simulate(case)
    return (time.process_time() - began_s) / runs


def main(points: int = 1000, singles: int = 100) -> None:
    with ProcessPoolExecutor(2) as pool:
        singles_s = [*pool.map(single_s, [singles // 4] * 2)]
        total_s = sweep_s(points)
        singles_s += pool.map(single_s, [singles // 4] * 2)
    mean_single_s = sum(singles_s) / len(singles_s)
    ratio = total_s / points / mean_single_s
    print(f"{points} points: {total_s:.0f} CPU s; a single run: {mean_single_s:.3f} s; ratio {ratio:.2f}")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
