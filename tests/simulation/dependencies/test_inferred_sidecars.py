"""A workload's inferred dependencies do not depend on the order of its containers."""

from pathlib import Path

import pytest

import gxsim
from tests.support.small_runs import app, node, write


@pytest.mark.slow_variations
@pytest.mark.parametrize("step", [1, -1])
@pytest.mark.parametrize(
    ("images", "needs"),
    [
        (["redis:7", "acme/shop:1"], "unknown"),
        (["fluent/fluent-bit:3", "acme/shop:1"], "unknown"),
        (["redis:7", "oliver006/redis_exporter:v1"], "none found"),
        (["postgres:17", "fluent/fluent-bit:3"], "none found"),
        (["oliver006/redis_exporter:v1"], "unknown"),
    ],
)
def test_only_a_pod_without_an_application_has_none_found(
    tmp_path: Path, images: list[str], needs: str, step: int
) -> None:
    containers = [{"name": f"c{number}", "image": image} for number, image in enumerate(images[::step])]
    graph = gxsim.graph(write(tmp_path, [node("a"), *app("one", containers=containers)], [], "1m"))
    assert [row["needs"] for row in graph.workloads.rows()] == [needs]
