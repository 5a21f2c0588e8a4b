"""The requested share of each pool, and the reserves of a Suite."""

import math

import pytest

import gxsim
from gxsim.analysis.fit.placement.reserves import find_missed_reserves, measure_reserves
from gxsim.model.spec.suite import read_expectation
from tests.support.builders import (
    CONTROL_PLANE,
    anti_affinity,
    daemon_set,
    deployment,
    node,
    running,
    snapshot,
    write_list,
)

TAINTED = {"control_plane": True, "taints": [{"key": CONTROL_PLANE, "effect": "NoSchedule"}]}


@pytest.fixture
def place(tmp_path):
    return lambda *objects: gxsim.place(write_list(tmp_path / "c.json", objects)).state


def percents(state, metric):
    levels = measure_reserves(state, [read_expectation(f"{metric} < 70")])
    return {level.pool_name: level.percent for level in levels}


def test_a_pool_is_measured_with_its_worst_node_or_zone_down(place):
    nodes = [node("a1", zone="a", cpu="8"), node("a2", zone="a"), node("b1", zone="b"), node("m", cpu="16", **TAINTED)]
    state = place(*nodes, deployment("shop/web", 5, cpu="1", memory="1Gi"), daemon_set("shop/agent", cpu="1"))
    assert percents(state, "cpu_percent") == {"": 100 * 8 / 32}
    assert percents(state, "cpu_percent(*)") == {"workers": 100 * 8 / 16}
    assert percents(state, "cpu_percent(*, node)") == {"workers": 100 * 7 / 8}
    assert percents(state, "cpu_percent(work*, zone)") == {"workers": 100 * 6 / 4}
    assert percents(state, "memory_percent(workers, node)") == {"workers": 100 * 5 / 16}
    assert percents(state, "cpu_percent(control-plane)") == {"control-plane": 0}


def test_pending_pods_count_where_an_empty_node_would_take_them(place):
    state = place(node("a"), deployment("shop/web", 6, cpu="1"), deployment("shop/huge", 1, cpu="100"))
    assert percents(state, "cpu_percent(*)") == {"workers": 150}
    assert percents(state, "cpu_percent(*, node)") == {"workers": math.inf}


def test_pods_that_are_pending_for_another_reason_do_not_count(place):
    apart = deployment("shop/web", 3, cpu="1", pod_spec={"affinity": anti_affinity("web")})
    assert percents(place(node("a"), apart), "cpu_percent(*)") == {"workers": 25}


@pytest.mark.parametrize("unusable", [{"unschedulable": True}, {"ready": False}])
def test_an_unusable_node_adds_no_free_capacity(place, unusable):
    web = running(deployment("shop/web", 3, cpu="1"), ["a"] * 3)
    assert percents(place(*snapshot(node("a"), node("b", **unusable)), *web), "cpu_percent(*)") == {"workers": 75}


def test_a_bound_is_missed_only_if_the_level_is_known(place):
    state = place(node("a", cpu="10"), deployment("shop/web", 7, cpu="1"))
    texts = ["cpu_percent(*) < 70", "cpu_percent(*) <= 70", "cpu_percent(*, zone) < 10"]
    reserves = [read_expectation(text) for text in texts]
    assert [level.reserve.text for level in find_missed_reserves(state, reserves)] == texts[:1]
    assert [level.is_known for level in measure_reserves(state, reserves)] == [True, True, False]


@pytest.mark.parametrize(
    ("text", "problem"), [("cpu_percent(*, drain) < 70", "one of node, zone"), ("cpu_percent(, node) < 70", "a name")]
)
def test_a_reserve_names_a_pool_and_a_node_or_zone_failure(text, problem):
    with pytest.raises(ValueError, match=problem):
        read_expectation(text)


def test_a_reserve_for_a_zone_needs_the_zone_of_every_node(place):
    state = place(node("a", zone="a"), node("b", zone="b"), node("c"), deployment("shop/web", 1, cpu="1"))
    assert not any(level.is_known for level in measure_reserves(state, [read_expectation("cpu_percent(*, zone) < 70")]))
