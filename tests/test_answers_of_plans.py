"""The sentences with which the commands about placement and capacity begin."""

from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from gxsim.report.limits import short_limits

WEB = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: web, resources: {requests: {cpu: 1, memory: 1Gi}}}]}
"""
TAINT = "3 node(s) had untolerated taint {dedicated: gpu}"


def sentences(folder: Path, command: str, nodes: int = 3, manifest: str = WEB) -> list[str]:
    """What ``-q`` prints for *manifest* on so many *nodes* with 4 CPUs each."""
    (folder / "web.yaml").write_text(manifest)
    shape = f"--node-shape=count={nodes},cpu=4,memory=32Gi"
    result = CliRunner().invoke(app, [*command.split(), "-f", str(folder / "web.yaml"), shape, "-q"])
    assert result.exception is None or isinstance(result.exception, SystemExit), result.exception
    return result.stdout.splitlines()


def test_headroom_says_how_many_fit_now_and_with_one_node_less(tmp_path: Path) -> None:
    assert sentences(tmp_path, "headroom") == [
        "10 more pods of 1 CPU and 1Gi (the median) fit, limited by CPU.",
        "With one node less (any), 6 fit, limited by CPU.",
    ]


def test_headroom_of_a_workload_counts_replicas(tmp_path: Path) -> None:
    assert sentences(tmp_path, "headroom --workload web")[0].startswith("10 more replicas of Deployment shop/web fit")


def test_headroom_of_a_single_node_says_that_none_is_left(tmp_path: Path) -> None:
    assert sentences(tmp_path, "headroom", nodes=1)[1] == "With one node less, no node is left."


@pytest.mark.parametrize(
    ("reasons", "short"),
    [
        (f"{TAINT}, 2 Insufficient cpu, 1 Insufficient memory", "CPU and memory"),
        (TAINT, "taints"),
        ("2 Insufficient nvidia.com/gpu", "nvidia.com/gpu"),
        ("nothing is scheduled: s0, 2 others", "nothing is scheduled: s0, 2 others"),
    ],
)
def test_a_limit_is_named_by_the_nodes_that_are_open_to_the_pod(reasons: str, short: str) -> None:
    assert short_limits(reasons) == short
