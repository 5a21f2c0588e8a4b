"""Benchmark the scheduler with every node filtered and scored.

``python -m pytest benchmarks/test_placement.py`` runs all sizes. ``extra_info`` reports the pods per CPU second and the
peak resident memory of the process.
"""

import time
from pathlib import Path
from typing import Any

import pytest

from benchmarks.clusters import cluster, different_sizes, repeat_in_runs, templates
from gxsim.kube.scheduler import place
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.pod import PodTemplate

SIZES = [(4, 60), (100, 1_000), (1_000, 5_000), (5_000, 5_000)]
LIMIT = (5_000, 150_000)  # the documented limit of Kubernetes
ROUNDS = 3
pytestmark = pytest.mark.benchmark(timer=time.process_time)


@pytest.mark.parametrize("constrained", [False, True], ids=["plain", "spread-and-anti-affinity"])
@pytest.mark.parametrize(("nodes", "pods"), [*SIZES, LIMIT], ids=lambda n: str(n))
def test_35_sizes(benchmark: Any, nodes: int, pods: int, constrained: bool) -> None:
    rounds = 1 if (nodes, pods) == LIMIT else ROUNDS
    measure(benchmark, nodes, pods, templates(constrained=constrained), rounds=rounds)


@pytest.mark.parametrize("constrained", [False, True], ids=["plain", "spread-and-anti-affinity"])
@pytest.mark.parametrize(("nodes", "pods"), SIZES, ids=lambda n: str(n))
def test_every_pod_a_different_size(benchmark: Any, nodes: int, pods: int, constrained: bool) -> None:
    shapes = templates(constrained=constrained, sizes=different_sizes(pods))
    measure(benchmark, nodes, pods, shapes, rounds=ROUNDS)


@pytest.mark.parametrize("constrained", [False, True], ids=["plain", "spread-and-anti-affinity"])
@pytest.mark.parametrize(("nodes", "pods"), [*SIZES[1:], (5_000, 20_000), LIMIT], ids=lambda n: str(n))
def test_runs_of_equal_pods(benchmark: Any, nodes: int, pods: int, constrained: bool) -> None:
    """Schedule the 35 sizes with all pods of one size in a row, as Deployments create them."""
    shapes = repeat_in_runs(templates(constrained=constrained), pods)
    measure(benchmark, nodes, pods, shapes, rounds=1 if (nodes, pods) == LIMIT else ROUNDS)


def measure(benchmark: Any, nodes: int, pods: int, shapes: list[PodTemplate], *, rounds: int) -> None:
    """Time ``place`` on a fresh state each round, and check that every pod found a node."""
    empty_cluster = cluster(nodes)

    def fresh() -> tuple[tuple[ClusterState], dict]:
        state = ClusterState(empty_cluster)
        for number in range(pods):
            state.create(f"pod-{number}", shapes[number % len(shapes)])
        return (state,), {}

    reset_peak_memory()
    decisions = benchmark.pedantic(place, setup=fresh, rounds=rounds)
    assert all(decision.scheduled for decision in decisions)
    pods_per_s = pods / benchmark.stats.stats.min
    benchmark.extra_info["pods_per_s"] = round(pods_per_s)
    benchmark.extra_info["peak_mib"] = peak_mib()


def reset_peak_memory() -> None:
    """Reset the kernel's record of this process's peak resident memory (Linux only)."""
    clear = Path("/proc/self/clear_refs")
    if clear.exists():
        clear.write_text("5")


def peak_mib() -> int | None:
    """Return the peak resident memory in MiB since ``reset_peak_memory``, or None if the system does not report it."""
    status = Path("/proc/self/status")
    if not status.exists():
        return None
    line = next(line for line in status.read_text().splitlines() if line.startswith("VmHWM"))
    return int(line.split()[1]) // 1024
