"""On random clusters, every command names the same outages as ``lose`` for the same node failure."""

from dataclasses import dataclass
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.lose.lose import build_failure_case
from gxsim.analysis.lose.result import LossAnswer
from gxsim.simulation.dependencies.outages import OutageKind
from tests.support.random_clusters import RandomCluster, random_cluster

SEEDS = [0, 3, 4, *(pytest.param(seed, marks=pytest.mark.slow) for seed in (1, 2, *range(5, 12)))]


@dataclass
class Example:
    cluster: RandomCluster
    files: list[Path]
    losses: dict[str, LossAnswer]

    def down(self, node: str, *kinds: OutageKind) -> set[str]:
        return {outage.name for outage in self.losses[node].outages if outage.kind in kinds}


@pytest.fixture(scope="module", params=SEEDS)
def example(request, tmp_path_factory) -> Example:
    cluster = random_cluster(request.param)
    files = cluster.write(tmp_path_factory.mktemp("cluster"))
    losses = {node: gxsim.lose(files, node, advise=False) for node in cluster.nodes}
    assert any(loss.outages for loss in losses.values())
    return Example(cluster, files, losses)


def test_tables_of_lose_and_run(example):
    for loss in example.losses.values():
        expected = {outage.name: outage.observed_s for outage in loss.outages if outage.kind is OutageKind.SERVICE}
        run = gxsim.run(build_failure_case(loss), advise=False)
        failing = (result.tables["failing"].where(lambda row: row["state"] == "fails") for result in (loss, run))
        for table in (*failing, run.tables["uptime"]):
            services = (row for row in table.rows() if row["kind"] == "Service" and row["failing_s"])
            assert {row["object"]: row["failing_s"] for row in services} == pytest.approx(expected)
        for table in (loss.services, run.tables["services"]):
            assert {row["service"]: row["failing_s"] for row in table.rows() if row["failing_s"]} == pytest.approx(
                expected
            )


def test_survive(example):
    survival = gxsim.survive(example.files, sizes=1, zones=False, score=False, advise=False, jobs=1)
    outages = {
        damage.label: {(outage.vertex, outage.is_permanent) for outage in damage.outages} for damage in survival.damages
    }
    assert outages == {
        node: {(outage.vertex, outage.is_permanent) for outage in loss.outages} for node, loss in example.losses.items()
    }
    unsafe = {row["lost"]: row["unsafe"] for row in survival.matrix.rows()}
    assert unsafe == {node: loss.is_outage for node, loss in example.losses.items()}


def test_availability(example):
    cut_sets = gxsim.availability(example.files).cut_sets
    for node in example.losses:
        rows = [row for row in cut_sets.rows() if row["parts"] == f"node {node}"]
        for label, kind in (("Service", OutageKind.SERVICE), ("consensus group", OutageKind.QUORUM)):
            assert {row["subject"] for row in rows if row["kind"] == label} == example.down(node, kind), node


def test_advise(example):
    """Each object appears with the node that takes it down longest, or as a beneficiary of another object's fix."""
    advice = gxsim.advise(example.files, tries=1)
    kinds = OutageKind.SERVICE, OutageKind.WORKLOAD, OutageKind.QUORUM
    named = set()
    for row in (*advice.gains.rows(), *advice.no_advice.rows()):
        name = row["object"].rpartition(" ")[2]
        if row["lost"] in example.losses and name in example.cluster.placement:
            assert name in example.down(row["lost"], *kinds)
        named |= {name, *row.get("also_helps", ())}
    down = {name for node in example.losses for name in example.down(node, *kinds)}
    assert down & example.cluster.placement.keys() <= named


def test_check(example):
    """``check`` does not simulate, so it sees the immediate outages. It lists lone replicas separately."""
    rows = [row for row in gxsim.check(example.files).tables["single_points"].rows() if row["state"] == "fails"]
    pods = [obj for obj in example.cluster.objects if obj["kind"] == "Pod"]
    lone = {key for key, nodes in example.cluster.placement.items() if len(nodes) == 1}
    for node, loss in example.losses.items():
        parts = {
            f"Node {node}",
            *(f"Pod shop/{pod['metadata']['name']}" for pod in pods if pod["spec"]["nodeName"] == node),
        }
        named = {row["failing"] for row in rows if row["lost"] in parts}
        immediate = {
            outage.vertex.title for outage in loss.outages if outage.start_s == loss.lost_s and outage.name not in lone
        }
        assert immediate <= named <= {outage.vertex.title for outage in loss.outages}, node
