"""The files that an evicted pod loses if it also has to wait for a node."""

from functools import partial

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from tests.support.builders import container, node, running, snapshot, workload, write_list
from tests.support.node_pools import karpenter_node, node_pool

EMPTY_DIR, HOST_PATH = {"emptyDir": {}}, {"hostPath": {"path": "/srv/postgres"}}
LOSSES = {Effect.STARTS_EMPTY, Effect.LEAVES_FILES, Effect.DATA_LOST}


def write_database(folder, volume, *cluster):
    """Write *cluster* with PostgreSQL on its node ``a``, which keeps its data in *volume*."""
    mounts = [{"name": "data", "mountPath": "/var/lib/postgresql/data"}]
    postgres = container(cpu="1") | {"image": "postgres:16", "volumeMounts": mounts}
    database = workload("Deployment", "db", containers=[postgres], pod_spec={"volumes": [{"name": "data", **volume}]})
    return write_list(folder / "cluster.json", [*snapshot(*cluster), *running(database, ["a"])])


def find_losses(plan):
    return LOSSES & {impact.effect for impact in plan.impacts}


@pytest.mark.slow_variations
@pytest.mark.parametrize("command", [partial(gxsim.drain, nodes="a"), gxsim.upgrade], ids=["drain", "upgrade"])
@pytest.mark.parametrize(("volume", "losses"), [(EMPTY_DIR, {Effect.STARTS_EMPTY}), (HOST_PATH, set())])
def test_a_pod_that_returns_to_its_node_keeps_only_its_host_path(tmp_path, command, volume, losses):
    path = write_database(tmp_path, volume, node("a"), node("small", cpu="500m"))
    assert find_losses(command(path, advise=False)) == losses


@pytest.mark.parametrize(("volume", "loss"), [(EMPTY_DIR, Effect.STARTS_EMPTY), (HOST_PATH, Effect.DATA_LOST)])
def test_a_pod_that_gets_a_new_node_keeps_nothing(tmp_path, volume, loss):
    path = write_database(tmp_path, volume, karpenter_node("a"), node_pool())
    assert find_losses(gxsim.drain(path, "a", advise=False)) == {loss}


@pytest.mark.slow
def test_an_upgrade_that_erases_a_database_misses_any_downtime_target(tmp_path):
    path = write_database(tmp_path, EMPTY_DIR, node("a"), node("small", cpu="500m"))
    assert gxsim.upgrade(path, max_downtime="1h", advise=False).verdict is Verdict.DATA_LOSS
