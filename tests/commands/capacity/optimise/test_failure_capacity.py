"""``optimise`` keeps the capacity for a node failure that the cluster has today."""

import pytest

import gxsim
from tests.support import builders as b


def app(name, cpu, on, **pod_spec):
    return b.running(b.deployment(f"shop/{name}", cpu=cpu, pod_spec=pod_spec), on)


def nodes(labels=None, **cpus):
    return [b.node(name, cpu=cpu, ready=True, labels=labels) for name, cpu in cpus.items()]


def list_emptied(result):
    return [node["node"] for node in result.node_loads.rows() if node["is_emptied"]]


def test_the_largest_empty_node_is_kept_and_the_others_are_offered():
    result = gxsim.optimise(b.snapshot(*nodes(a="4", b="4", c="1", d="4"), *app("web", "3", "ab")), goal="nodes")
    assert (list_emptied(result), len(result.planned_moves), result.keeps_failure_capacity) == (["c"], 0, True)


def test_the_spare_node_is_one_that_the_displaced_pods_may_use():
    objects = [*nodes(a="8", b="8", c="8"), *nodes({"disk": "ssd"}, x="2", y="2")]
    objects += [*app("web", "4", "ab"), *app("search", "1500m", "x", nodeSelector={"disk": "ssd"})]
    objects += [b.pdb("shop/web", maxUnavailable=0), b.pdb("shop/search", maxUnavailable=0)]
    assert list_emptied(gxsim.optimise(b.snapshot(*objects), goal="nodes")) == ["c"]


def test_a_pod_that_has_no_other_node_today_keeps_no_node():
    objects = [*nodes(a="4", b="4", c="1"), *nodes({"disk": "ssd"}, x="1")]
    objects += [*app("web", "2", "ab"), *app("search", "1", "x", nodeSelector={"disk": "ssd"})]
    result = gxsim.optimise(b.snapshot(*objects), goal="nodes")
    assert list_emptied(result) == ["c"]


@pytest.mark.parametrize(("spare_cpu", "is_balanced"), [("3", False), ("8", True)])
def test_balancing_does_not_fill_the_only_node_that_a_large_pod_could_move_to(spare_cpu, is_balanced):
    objects = [*nodes(a="4", b="2", c=spare_cpu), *app("large", "3", "a"), *app("small", "1", "bb")]
    result = gxsim.optimise(b.snapshot(*objects, b.pdb("shop/large", maxUnavailable=0)), goal="load")
    assert (len(result.planned_moves) > 0, result.keeps_failure_capacity) == (is_balanced, not is_balanced)


def test_placing_a_pending_pod_may_use_the_capacity_and_says_so():
    objects = [*nodes(a="4", b="4"), b.deployment("shop/web", 2, cpu="1"), b.deployment("shop/zip", 1, cpu="4")]
    result = gxsim.optimise(objects, goal="pending")
    assert len(result.planned_moves) == 1
    assert (result.worst_loss.pending, result.worst_loss.before) == (2, 0)


@pytest.mark.slow
def test_the_patches_keep_the_spare_node():
    result = gxsim.optimise([*nodes(a="4", b="4", c="4", d="4"), b.deployment("shop/web", 8, cpu="1")], patches=True)
    assert result.patches.figure == 3
