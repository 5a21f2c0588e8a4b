"""Benchmark headroom: the command on the bundled gx cluster, and the analysis on up to 5,000 nodes and 50,000 pods."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from pytest_benchmark.fixture import BenchmarkFixture

from benchmarks.clusters import cluster, templates
from gxsim.analysis.capacity.copies.requested_increment import median_pod
from gxsim.analysis.fit.placement.increments import PodIncrement
from gxsim.commands.capacity.headroom.headroom import compute_headroom
from gxsim.kube.scheduler import place
from gxsim.kube.state import ClusterState, Owner
from gxsim.model.k8s.cluster import Workload
from gxsim.model.spec.model import Model

ROOT = Path(__file__).parent.parent


def test_gx_cluster(benchmark: BenchmarkFixture) -> None:
    command = [sys.executable, "-m", "gxsim", "headroom", "-f", "scenarios/node-loss.yaml"]
    environment = {**os.environ, "COLUMNS": "100"}
    benchmark.pedantic(
        lambda: subprocess.run(command, cwd=ROOT, env=environment, check=True, capture_output=True),
        rounds=5,
        warmup_rounds=1,
    )


def filled_cluster(nodes: int, pods: int) -> ClusterState:
    """Schedule *pods* pods, in ReplicaSets of 50, on *nodes* nodes and return the state."""
    state = ClusterState(cluster(nodes))
    sizes = templates(constrained=False)
    for number in range(pods // 50):
        template = sizes[number % len(sizes)]
        name = f"app-{number}"
        workload = Workload(kind="ReplicaSet", namespace="default", name=name, template=template, replicas=50)
        owner = state.add_owner(Owner.from_workload(workload))
        for replica in range(50):
            state.create(f"{name}-{replica}", template, owner=owner)
    place(state)
    return state


@pytest.mark.parametrize(("nodes", "pods"), [(500, 5_000), (5_000, 50_000)])
def test_filled(benchmark: BenchmarkFixture, nodes: int, pods: int) -> None:
    state = filled_cluster(nodes, pods)
    typical: PodIncrement = median_pod(state)
    answer = benchmark.pedantic(lambda: compute_headroom(state, typical, Model()), rounds=1)
    assert next(iter(answer.fits.rows()))["fits"] > 0
