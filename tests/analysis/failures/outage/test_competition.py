"""What one run shows about the competition of its new pods."""

import pytest

from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, node_stop_fault, simulate_failures
from gxsim.analysis.failures.outage.competition import Competition
from gxsim.analysis.inputs.case import resolve_case
from gxsim.model.spec.fault import Fault, FaultSelector
from tests.support import builders, node_pools


def app(name, cpu, nodes, **pod_spec):
    return builders.running(builders.deployment(f"shop/{name}", cpu=cpu, pod_spec=pod_spec), nodes)


def nodes(**cpus):
    return [builders.node(name, cpu=cpu) for name, cpu in cpus.items()]


def lose_a(folder, *objects, duration_s=None, order=0):
    start = SimulationStart(resolve_case(builders.write_list(folder / "cluster.json", builders.snapshot(*objects))))
    start = start.in_order(order)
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


@pytest.mark.parametrize(("priority", "is_contested"), [(0, False), (9, True)])
def test_a_shortage_that_a_node_pool_ends_is_contested_only_if_a_pod_can_preempt(tmp_path, priority, is_contested):
    api = node_pools.app("api", "a", pod_spec={"priority": priority})
    objects = [*api, *node_pools.app("web", "a"), *node_pools.app("db", "b")]
    objects += [node_pools.karpenter_node("a"), node_pools.karpenter_node("b"), node_pools.node_pool()]
    competition = lose_a(tmp_path, *objects)
    assert (competition.has_shortage, competition.lacks_room, competition.is_contested) == (True, False, is_contested)


@pytest.mark.parametrize(("cpu", "is_ample"), [("2", True), ("1500m", False)])
def test_a_pod_that_fits_nowhere_competes_with_no_other(tmp_path, cpu, is_ample):
    objects = [*nodes(a="8", b=cpu), *app("large", "3", "a"), *app("small", "1", "aa")]
    competition = lose_a(tmp_path, *objects)
    assert (competition.has_ample_room, competition.has_shortage) == (is_ample, not is_ample)


@pytest.mark.parametrize("order", range(4))
@pytest.mark.parametrize(("policy", "is_ample"), [("PreemptLowerPriority", False), ("Never", True)])
def test_a_pod_that_fits_only_by_preemption_competes(tmp_path, order, policy, is_ample):
    """If small takes the free CPU of node b first, preempting batch no longer helps large."""
    objects = [*app("large", "3", "a", priority=9, preemptionPolicy=policy), *app("small", "1", "a", priority=9)]
    competition = lose_a(tmp_path, *nodes(a="4", b="3"), *objects, *app("batch", "2", "b"), order=order)
    assert competition.has_ample_room == is_ample


@pytest.mark.parametrize(("labels", "is_ample"), [({}, False), ({"app": "large"}, True), ({"app": "small"}, True)])
def test_a_pod_that_fits_nowhere_competes_for_the_disruptions_of_a_shared_pdb(tmp_path, labels, is_ample):
    objects = [*nodes(a="8", b="2"), *app("large", "4", "a"), *app("small", "500m", "a")]
    competition = lose_a(tmp_path, *objects, builders.pdb("shop/all", labels, maxUnavailable=1))
    assert (competition.has_ample_room, competition.is_tight) == (is_ample, not is_ample)


@pytest.mark.parametrize(("memory", "is_tight"), [(None, False), ("100Mi", True)])
def test_a_node_is_full_only_in_the_resources_that_its_new_pod_requests(tmp_path, memory, is_tight):
    """No node takes a second edge pod, and node b has less memory than the cache needs."""
    pod_spec = {"affinity": builders.anti_affinity("edge"), "nodeSelector": {builders.HOSTNAME: "b"}}
    edge = builders.deployment("shop/edge", cpu="1", memory=memory, pod_spec=pod_spec)
    cache = builders.deployment("shop/cache", cpu="1", memory="2Gi")
    hosts = [*nodes(a="4", c="6"), builders.node("b", cpu="8", memory="1Gi")]
    assert lose_a(tmp_path, *hosts, *builders.running(edge, "a"), *builders.running(cache, "a")).is_tight == is_tight


@pytest.mark.parametrize(("claimants", "is_ample"), [(["db"], True), (["db", "queue"], False)])
def test_only_two_pods_with_volumes_compete_for_attachments(tmp_path, claimants, is_ample):
    objects = nodes(a="4", b="8")
    for name in ("db", "queue"):
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}] if name in claimants else []
        volume = builders.local_pv(name, "a", bound_to=f"shop/{name}")
        volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"][0]["matchExpressions"][0]["values"] = ["a", "b"]
        objects += [*app(name, "1", "a", volumes=volumes), builders.pvc(f"shop/{name}", bound_to=name), volume]
    assert lose_a(tmp_path, *objects).has_ample_room == is_ample


@pytest.mark.parametrize(("kind", "is_tight"), [("DaemonSet", False), ("Deployment", True)])
def test_pods_that_have_no_choice_of_node_are_not_tight(kind, is_tight):
    agents = builders.running(builders.workload(kind, "shop/agent", cpu="2"), "ab")
    start = SimulationStart(resolve_case([*builders.snapshot(*nodes(a="3", b="3")), *agents]))
    kill = Fault(name="kill", kind="PodChaos", action="pod-kill", selector=FaultSelector(namespaces=("shop",)), at_s=1)
    timeline = next(simulate_failures(start, (), [RunSpec(faults=(kill,), horizon_s=300)])).timeline
    assert Competition(start, timeline, 1).is_tight == is_tight
