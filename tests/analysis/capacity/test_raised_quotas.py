"""``size`` advises raising a quota that rejects pods, so it keeps capacity for them."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from tests.support import builders as b

NODES = [b.node("large", cpu="8"), b.node("a"), b.node("b"), b.node("small", cpu="2")]  # 10 CPUs without the largest


def write_cluster(folder, replicas):
    quota = b.resource("ResourceQuota", "shop/team", spec={"hard": {"requests.cpu": "4", "pods": "50"}})
    return b.write_list(folder / "cluster.json", [*NODES, quota, b.deployment("shop/web", replicas, cpu="1")])


@pytest.mark.parametrize(("replicas", "added"), [(10, 0), (12, 1)])
def test_the_rejected_pods_get_nodes_and_are_still_reported(tmp_path, replicas, added):
    result = gxsim.size(write_cluster(tmp_path, replicas), survive="node")
    assert (result.added_nodes, result.verdict) == (added, Verdict.DEGRADED)
    assert list(result.beginning.refused.columns["missing"]) == [replicas - 4]
    assert {name: amount.value for name, amount in result.required_quotas["shop/team"].items()} == {
        "requests.cpu": replicas
    }
    assert result.rows_of("remove") == []


@pytest.mark.slow
def test_a_removal_leaves_capacity_for_the_rejected_pods(tmp_path):
    result = gxsim.size(write_cluster(tmp_path, 6))
    left = sorted(result.state.allocatable[result.state.node_exists, 0].tolist())
    assert (len(left), sum(left[:-1]) >= 6000) == (3, True)


def test_a_snapshot_gets_the_pods_that_its_controllers_have_yet_to_create(tmp_path):
    def count_nodes(quota_cpus):
        quota = b.resource("ResourceQuota", "shop/team", spec={"hard": {"requests.cpu": quota_cpus}})
        objects = b.snapshot(*NODES, quota, *b.running(b.deployment("shop/web", cpu="1"), ["large"] * 4))
        result = gxsim.size(b.write_list(tmp_path / "cluster.json", objects), scale="web=20", survive="node=0")
        return result.added_nodes, len(result.state.bound_pods())

    assert count_nodes("6") == count_nodes("20") == (1, 20)


def test_the_rejected_pods_grow_too(tmp_path):
    result = gxsim.size(write_cluster(tmp_path, 10), growth="20%", survive="node")
    assert (result.added_nodes, result.required_quotas["shop/team"]["requests.cpu"].value) == (1, 12)
    assert list(result.beginning.refused.columns["missing"]) == [6]
