"""Benchmark requests through whole paths, with and without feedback. Also builds the five stations of ``make bench``.

Times are process CPU, the best of three interleaved rounds. ``extra_info`` reports their ratio.
"""

import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from pytest_benchmark.fixture import BenchmarkFixture

from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.traffic.run import run_traffic
from gxsim.traffic.simulated import Traffic
from gxsim.util.rng import Streams
from tests.support.cases.dependencies import application, node, own
from tests.support.cases.web_app import saved
from tests.support.small_world import EAST, path, small_world

pytestmark = pytest.mark.benchmark(timer=time.process_time)
SOURCE = {"source": "chosen"}


def best_s(*runs: Callable[[], object]) -> list[float]:
    """Call all *runs* in turn three times, and return the lowest CPU seconds of each."""
    times_s = np.zeros((3, len(runs)))
    for turn, number in np.ndindex(times_s.shape):
        began_s = time.process_time()
        runs[number]()
        times_s[turn, number] = time.process_time() - began_s
    return times_s.min(axis=0).tolist()


def traffic_runner(case: Any) -> Callable[[], Traffic]:
    """Simulate the cluster of *case* once, and return a function that simulates only its traffic."""
    result = simulate(case)
    return lambda: run_traffic(result.case.model, result.timeline, Streams(1))


def five_stations(folder: Path, servers: int, *, feeds_back: bool) -> Any:
    """Build a case with 1.2 million requests through five M/M/c stations at 80% load.

    If *feeds_back* is set, users have a retry policy, which selects the event loop.
    """
    hops, retries = list("abcde"), {"retries": {"attempts": 1, **SOURCE}} if feeds_back else {}
    return small_world(
        folder,
        edges=[{"name": name, "nodes": ["one"], **SOURCE} for name in hops],
        paths=[path("row", hops)],
        stations=[{"step": "*", "serviceTime": f"{400 * servers}us", "servers": servers, **SOURCE}],
        populations=[{"name": "all", **EAST, "edge": "one", "rate": 2000, **retries, **SOURCE}],
    )


def write_hour(folder: Path, *, with_faults: bool) -> list[Path]:
    """Write an hour of 1,000 requests per second to three web pods, a cache and a database that can serve 400.

    If *with_faults* is set, the web pods roll out, the cache restarts and users retry. Return the input files.
    """
    folder.mkdir()
    web = application("web", "a")
    web[0]["spec"]["replicas"] = 3
    cluster = saved(folder, "c.json", *map(node, "abc"), *web, *application("cache", "b"), *application("db", "c"))
    retries = {"retries": {"attempts": 3, "jitter": 0.5, **SOURCE}} if with_faults else {}
    steps = ["door", "shop/web", "shop/cache", "shop/db"]
    model = own(
        folder,
        "Model",
        "model.json",
        edges=[{"name": "door", "nodes": ["a"], **SOURCE}],
        populations=[{"name": "all", **EAST, "edge": "a", "rate": 1000, **retries, **SOURCE}],
        paths=[path("page", steps, callers={"shop/db": "shop/web"}, patience="2s")],
        stations=[
            {"step": "door", "serviceTime": "200us", "servers": 8, **SOURCE},
            {"step": "shop/web", "serviceTime": "5ms", "servers": 16, **SOURCE},
            {"step": "shop/db", "serviceTime": "20ms", "servers": 8, "places": 400, **SOURCE},
            {"step": "*", "serviceTime": "200us", "hitRatio": 0.9, "passedOver": True, "pages": 10_000, **SOURCE},
        ],
    )
    faults = [
        {"kind": "Operation", "action": "rollout-restart", "selector": {"workloads": ["web"]}, "at": "10m"},
        {"kind": "PodChaos", "action": "pod-kill", "selector": {"workloads": ["cache"]}, "at": "30m"},
    ]
    return [cluster, model, own(folder, "Scenario", "s.json", horizon="1h", faults=faults if with_faults else [])]


def test_an_hour_with_a_rollout_a_cold_cache_and_retries(benchmark: BenchmarkFixture, tmp_path: Path) -> None:
    baseline = traffic_runner(write_hour(tmp_path / "baseline", with_faults=False))
    faulty = traffic_runner(write_hour(tmp_path / "faults", with_faults=True))
    tally = benchmark.pedantic(faulty, rounds=1, warmup_rounds=1).tally
    assert tally.attempts.sum() > tally.sent.sum() + 10_000
    baseline_s, faulty_s = best_s(baseline, faulty)
    benchmark.extra_info["times_baseline"] = round(faulty_s / baseline_s, 2)
