"""Downtime from two overlapping failures, checked against full simulations at a range of offsets."""

from pathlib import Path

import pytest

from gxsim.commands.failures.availability import capacity_conflicts as crowding
from gxsim.commands.failures.availability.caveats import CaveatCode
from gxsim.commands.failures.availability.fault_tree.exact import solve
from gxsim.commands.failures.availability.structure import ClusterFaultTree
from tests.support.cases.downtime import HOST, LOCAL, built, cost_of_overlap, need, parts_of, stateful
from tests.support.small_runs import Object, app, node

MOVE_S = 420  # a pod that is moved a second time, or once etcd is back, takes so much longer than is counted
RATES = [{"target": "node", "mtbf": "100h", "mttr": ["2h", "2h"], "source": "test"}]
NODES = [node(f"n{i}") for i in range(3)]
STARTS_AFTER_DB = {"needs": [need("Deployment/web", "Service/db", kind="start")]}
ETCD = {"name": "etcd", "nodes": ["n0", "n1", "n2"], "controlPlane": True, "source": "test"}
VOTES = {"name": "votes", "namespace": "default", "podSelector": {"app": "db"}, "source": "test"}


def large(name: str, replicas: int = 1, **pod: object) -> list[Object]:
    """A node holds one such pod."""
    container = {"name": name, "image": name, "resources": {"requests": {"cpu": "3"}}}
    return app(name, replicas, containers=[container], **pod)


DB = large("db", nodeSelector={HOST: "n1"})
CLUSTERS = {
    "room for one of two": ([*large("a"), *large("b")], {}),
    "room for one replica of two": (large("web", 2), {}),
    "a moved pod needs another to start": ([*DB, *large("web")], STARTS_AFTER_DB),
    "a pod that waits needs another to start": ([*DB, *app("web", 1, nodeSelector={HOST: "n0"})], STARTS_AFTER_DB),
    "voters come back in order": ([LOCAL, *stateful("db", 3)], {"consensusGroups": [VOTES]}),
    "voters are lost with etcd": ([LOCAL, *stateful("db", 3)], {"consensusGroups": [VOTES, ETCD]}),
    "etcd is lost with the node that a pod was moved to": (app("web", 1), {"consensusGroups": [ETCD]}),
}


def cluster(folder: Path, name: str) -> ClusterFaultTree:
    objects, model = CLUSTERS[name]
    return built(folder, [*NODES, *objects], failureRates=RATES, **model)


@pytest.mark.slow
@pytest.mark.parametrize("name", CLUSTERS)
def test_two_failures_take_as_long_as_in_the_full_simulation(tmp_path: Path, name: str):
    structure = cluster(tmp_path, name)
    for other in ("node n1", "node n2"):
        costs_s = cost_of_overlap(structure, *parts_of(structure, "node n0", other))
        for key, (formula_s, simulated_s) in costs_s.items():
            assert formula_s == pytest.approx(simulated_s, abs=MOVE_S), (other, key)


@pytest.mark.slow
def test_a_wait_after_the_repair_changes_neither_the_rate_of_a_node_nor_its_importance(tmp_path: Path):
    structure = cluster(tmp_path, "a pod that waits needs another to start")
    web, (n0,) = solve(structure.system)["Service default/web"], parts_of(structure, "node n0")
    assert web.cut_sets.unavailability[n0,] == pytest.approx(2 / 102, rel=0.002)
    assert web.importance[n0].birnbaum == pytest.approx(1, abs=0.001)


def test_pairs_whose_room_was_not_tried_are_said(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(crowding, "MAX_PLACEMENTS", 0)
    (doubt,) = cluster(tmp_path, "room for one of two").caveats
    assert doubt.code is CaveatCode.UNTESTED_CAPACITY
    assert f"~{3 * (2 / 102) ** 2 * 8760:.2g}h" in doubt.text
