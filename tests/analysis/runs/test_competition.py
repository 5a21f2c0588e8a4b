"""What one run shows about the competition of its new pods."""

import pytest

from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.runs.competition import Competition
from gxsim.analysis.runs.runner import RunSpec, SimulationStart, node_stop_fault, simulate_failures
from tests.support import builders, node_pools


def app(name, cpu, nodes, **pod_spec):
    return builders.running(builders.deployment(f"shop/{name}", cpu=cpu, pod_spec=pod_spec), nodes)


def nodes(**cpus):
    return [builders.node(name, cpu=cpu) for name, cpu in cpus.items()]


def lose_a(folder, *objects, duration_s=None):
    start = SimulationStart(resolve_case(builders.write_list(folder / "cluster.json", builders.snapshot(*objects))))
    spec = RunSpec(faults=(node_stop_fault(["a"], 1, duration_s),), horizon_s=1800)
    return Competition(start, next(simulate_failures(start, (), [spec])).timeline, 1)


@pytest.mark.parametrize(
    ("cpus", "is_ample", "is_tight"),
    [({"b": "9"}, True, False), ({"b": "4"}, True, True), ({"b": "3", "c": "1"}, False, True)],
)
def test_room_is_ample_if_no_order_can_shut_a_pod_out(tmp_path, cpus, is_ample, is_tight):
    competition = lose_a(tmp_path, *nodes(a="8", **cpus), *app("large", "3", "a"), *app("small", "1", "a"))
    assert (competition.has_ample_room, competition.is_tight) == (is_ample, is_tight)


@pytest.mark.parametrize(("cpu", "is_short"), [("3", True), ("4", False)])
def test_a_shortage_needs_a_pod_that_lacks_resources(tmp_path, cpu, is_short):
    competition = lose_a(tmp_path, *nodes(a="8", b=cpu), *app("large", "3", "a"), *app("small", "1", "a"))
    assert competition.has_shortage == competition.lacks_room == is_short


def test_a_repaired_node_is_no_room_for_the_pods_that_left_it(tmp_path):
    objects = [*nodes(a="16", b="3", c="1500m"), *app("large", "3", "a", priority=9), *app("small", "1", "a")]
    assert not lose_a(tmp_path, *objects, duration_s=900).has_ample_room


@pytest.mark.parametrize(
    ("pod_spec", "can_preempt"),
    [({"priority": 9}, True), ({"priority": 9, "preemptionPolicy": "Never"}, False), ({}, False)],
)
def test_only_a_new_pod_above_some_other_can_preempt(tmp_path, pod_spec, can_preempt):
    objects = [*nodes(a="2", b="4"), *app("api", "1", "a", **pod_spec), *app("batch", "1", "b")]
    assert lose_a(tmp_path, *objects).can_preempt == can_preempt


def test_a_shortage_that_a_node_pool_ends_is_no_lack_of_room(tmp_path):
    objects = [*node_pools.app("api", "a"), *node_pools.app("web", "a"), *node_pools.app("db", "b")]
    objects += [node_pools.karpenter_node("a"), node_pools.karpenter_node("b"), node_pools.node_pool()]
    competition = lose_a(tmp_path, *objects)
    assert (competition.has_shortage, competition.lacks_room) == (True, False)
