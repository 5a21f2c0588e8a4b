"""Benchmark the queueing kernels against SimPy in the same run, and a day of traffic on the bundled gx cluster.

The timer is process CPU, so other work on the machine does not count. ``extra_info`` reports ``requests_per_second``
and, for the kernels, ``times_simpy``. SimPy is measured first, on a smaller input.
"""

import resource
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pytest
from pytest_benchmark.fixture import BenchmarkFixture

from gxsim.util.kernels.queueing import fifo, idle_servers
from gxsim.util.kernels.ratelimit import LimitZone, RateLimit, limit_requests
from tests.reference import stations

ROOT = Path(__file__).parent.parent
MILLION = 1_000_000
pytestmark = pytest.mark.benchmark(timer=time.process_time)
simpy_rates: dict[int, float] = {}  # requests per second of one station, by its number of servers


def generator() -> np.random.Generator:
    return np.random.Generator(np.random.SFC64(20261123))


def measure(benchmark: BenchmarkFixture, run: Callable[[], object], requests: int, servers: int = 0) -> None:
    """Time *run* and record its request rate, and its ratio to SimPy if that was measured with as many *servers*."""
    benchmark.pedantic(run, rounds=3, warmup_rounds=1)
    rate = requests / benchmark.stats["median"]
    benchmark.extra_info["requests_per_second"] = round(rate)
    if servers in simpy_rates:
        benchmark.extra_info["times_simpy"] = round(rate / simpy_rates[servers], 1)


@pytest.mark.parametrize("servers", [1, 3, 8])
def test_simpy(benchmark: BenchmarkFixture, servers: int) -> None:
    """Time 40,000 requests at one station in SimPy, as the baseline for all loads."""
    rng = generator()
    gaps, services = rng.standard_exponential(40_000) / (0.8 * servers), rng.standard_exponential((1, 40_000))
    measure(benchmark, lambda: stations.tandem(gaps, services, servers), 40_000)
    simpy_rates[servers] = benchmark.extra_info["requests_per_second"]


@pytest.mark.parametrize("load", [0.05, 0.8, 0.95])
@pytest.mark.parametrize("servers", [1, 3, 8])
def test_one_long_run(benchmark: BenchmarkFixture, servers: int, load: float) -> None:
    """Time two million requests at one station, from idle to nearly saturated. Random draws are not timed."""
    rng = generator()
    arrivals = np.cumsum(rng.standard_exponential(2 * MILLION) / (servers * load))
    services = rng.standard_exponential(2 * MILLION)
    measure(benchmark, lambda: fifo(arrivals, services, idle_servers(servers)), 2 * MILLION, servers)


@pytest.mark.parametrize("burst", [0, 20])
def test_rate_limit(benchmark: BenchmarkFixture, burst: int) -> None:
    """Time a million requests from 4,000 addresses, most of them far below the limit."""
    rng = generator()
    clock_ms = np.sort(rng.integers(0, 5_000_000, MILLION))
    keys = rng.integers(0, 4000, MILLION)
    limit = RateLimit(rate_milli=10_000, burst=burst)
    measure(benchmark, lambda: limit_requests(limit, clock_ms, keys, LimitZone.empty(4000)), MILLION)


# ---- a whole run and its memory -------------------------------------------------------------------------------------

DAY = """
from gxsim.util.rng import Streams
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.traffic.run import run_traffic
result = simulate("gx/node-loss")
traffic = run_traffic(result.case.model, result.timeline, Streams(1))
assert traffic.tally.sent.sum() > 17e6
"""


def peak_mib(code: str) -> float:
    """Run *code* in a new interpreter and return its peak resident memory in MiB.

    ru_maxrss is not used, because a child inherits the value of this process.
    """
    script = f"{code}\nprint(next(line for line in open('/proc/self/status') if line.startswith('VmHWM')).split()[1])"
    completed = subprocess.run([sys.executable, "-c", script], cwd=ROOT, check=True, capture_output=True, text=True)
    return float(completed.stdout) / 1024


def test_a_day_of_the_gx_cluster_with_a_node_failure(benchmark: BenchmarkFixture) -> None:
    """Record the CPU time and peak memory of 17 million requests on the gx paths, in a new interpreter."""

    def run() -> None:
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        benchmark.extra_info["peak_mib"] = round(peak_mib(DAY))
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        benchmark.extra_info["cpu_s"] = round(after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, 1)

    benchmark.pedantic(run, rounds=1)
    assert benchmark.extra_info["peak_mib"] < 1536
