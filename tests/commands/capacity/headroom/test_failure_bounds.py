"""Headroom covers every node failure, and its bounds never exceed what the simulation finds."""

import random

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit import sampling
from gxsim.commands.capacity.headroom import situations
from gxsim.model.base.notes import GapReason
from tests.support import builders
from tests.support.sampling import examples, slow_except

NODES = 24


def write_cluster(folder, seed: int):
    """Nodes of two sizes, with a few pods of random sizes on each."""
    rng = random.Random(seed)
    objects = [builders.node(f"n{number:02}", cpu=rng.choice(("4", "8"))) for number in range(NODES)]
    for number in range(12):
        requests = {"cpu": f"{rng.choice((100, 300, 700, 1500))}m", "memory": f"{rng.choice((64, 900))}Mi"}
        container = {"name": "c", "image": "c:1", "resources": {"requests": requests}}
        labels = {"app": f"app{number}"}
        objects.append(
            builders.workload("Deployment", f"app{number}", rng.randint(2, 9), labels=labels, containers=[container])
        )
    return builders.write_yaml(folder / "cluster.yaml", objects)


def one_node_down(path, **options) -> dict:
    rows = gxsim.headroom(path, **options).fits.rows()
    return next(row for row in rows if (row["counting"], row["situation"]) == ("requests", "n-1"))


@pytest.fixture
def large_cluster(monkeypatch):
    """Return a function after which only two of the largest failures are simulated."""

    def pretend() -> None:
        monkeypatch.setattr(sampling, "MAX_POD_COPIES", 0)
        monkeypatch.setattr(sampling, "MIN_FAILURES", 2)
        monkeypatch.setattr(situations, "MIN_FAILURES", 2)

    return pretend


@pytest.mark.parametrize("seed", slow_except((), range(examples(6))))
def test_the_worst_failure_lies_between_the_bound_and_the_answer(seed, tmp_path, large_cluster):
    path = write_cluster(tmp_path, seed)
    exact = one_node_down(path)
    large_cluster()
    row = one_node_down(path)
    assert (exact["losses_asked"], exact["losses_bounded"]) == (NODES, 0)
    assert row["losses_asked"] + row["losses_bounded"] == NODES
    assert 0 < row["bound_fits"] <= exact["fits"] <= row["fits"]
    assert row["pending"] == exact["pending"]


def test_a_small_node_whose_pod_cannot_move_is_simulated(tmp_path, large_cluster):
    container = {"name": "c", "image": "c:1", "resources": {"requests": {"cpu": "100m"}}}
    pinned = {"nodeSelector": {"kubernetes.io/hostname": "small"}}
    objects = [builders.node(f"n{number}", cpu="8") for number in range(8)]
    objects.append(builders.node("small", cpu="1"))
    objects.append(
        builders.workload("Deployment", "a", 1, labels={"app": "a"}, containers=[container], pod_spec=pinned)
    )
    large_cluster()
    row = one_node_down(builders.write_yaml(tmp_path / "cluster.yaml", objects))
    assert (row["pending"], row["losses_asked"] + row["losses_bounded"]) == (1, 9)


@pytest.mark.parametrize(("is_pinned", "verdict"), [(True, Verdict.UNKNOWN), (False, Verdict.OK)])
def test_a_failure_beyond_the_cap_needs_a_proof(tmp_path, monkeypatch, large_cluster, is_pinned, verdict):
    pod_spec = {"nodeSelector": {"kubernetes.io/hostname": "small"}} if is_pinned else {}
    objects = [*(builders.node(f"n{number}", cpu="8") for number in range(8)), builders.node("small", cpu="1")]
    objects.append(builders.deployment("a", 1, cpu="100m", pod_spec=pod_spec))
    large_cluster()
    monkeypatch.setattr(sampling, "MAX_FURTHER_POD_COPIES", 0)
    result = gxsim.headroom(builders.write_yaml(tmp_path / "cluster.yaml", objects))
    assert result.verdict == verdict
    assert [gap.reason for gap in result.beginning.gaps] == [GapReason.SKIPPED_FAILURES] * is_pinned
