"""The planner says which pool takes a Pending pod, and why each of the others does not."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.kube.node_pools.scale_up import can_get_new_nodes, plan_scale_up
from gxsim.model.k8s.node_pool import RefusalCause
from tests.support.builders import deployment, priority_class, write_yaml
from tests.support.node_pools import TYPE, autoscaler_status, eks_node, karpenter_node, node_pool, requirement

FULL = deployment("shop/full", 2, cpu="4", pod_spec={"priorityClassName": "system-cluster-critical"})
ZONE = "topology.kubernetes.io/zone"
KARPENTER_NODES = [karpenter_node("a"), karpenter_node("b", zone="b")]
GROUP_NODES = [eks_node("a"), eks_node("b", zone="b")]


@pytest.fixture
def plan(tmp_path):
    def plan(objects, replicas=1, cpu="1", **pod_spec):
        waiting = deployment("shop/api", replicas, cpu=cpu, pod_spec=pod_spec)
        state = SimulationStart(gxsim.load(write_yaml(tmp_path / "cluster.yaml", [*objects, FULL, waiting]))).state
        before = len(state.nodes), state.pending_pods()
        result = plan_scale_up(state)
        assert (len(state.nodes), state.pending_pods()) == before
        return result

    return plan


def test_a_burst_gets_few_large_nodes(plan):
    nodes = plan([*KARPENTER_NODES, node_pool(types=("m5.large", "m5.4xlarge"))], replicas=16).nodes
    assert [(node.node.labels[TYPE], len(node.pods)) for node in nodes] == [("m5.4xlarge", 15), ("m5.large", 1)]


def test_a_node_gets_the_custom_label_that_its_pod_asks_for(plan):
    pool = node_pool("general", requirement("team", operator="Exists"))
    (node,) = plan([*KARPENTER_NODES, pool], nodeSelector={"team": "search"}).nodes
    assert node.node.labels["team"] == "search"


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "pod", "cause"),
    [
        ([*KARPENTER_NODES, node_pool(limits={"cpu": 11})], {}, RefusalCause.AT_LIMIT),
        ([*KARPENTER_NODES, node_pool()], {"cpu": "40"}, RefusalCause.MISMATCH),
        ([*KARPENTER_NODES, node_pool(types=())], {"cpu": "400"}, RefusalCause.UNKNOWN_SHAPE),
        ([*KARPENTER_NODES, node_pool(types=("x9.huge",))], {}, RefusalCause.UNKNOWN_SHAPE),
        ([*KARPENTER_NODES, node_pool(types=())], {"nodeSelector": {TYPE: "x9.huge"}}, RefusalCause.UNKNOWN_SHAPE),
        ([*KARPENTER_NODES, node_pool(types=())], {"nodeSelector": {"team": "x"}}, RefusalCause.MISMATCH),
        ([*KARPENTER_NODES, node_pool(taints=[{"key": "x", "effect": "NoSchedule"}])], {}, RefusalCause.MISMATCH),
        (KARPENTER_NODES, {}, RefusalCause.UNKNOWN_LIMIT),
        (GROUP_NODES, {}, RefusalCause.FIXED_SIZE),
        ([*GROUP_NODES, autoscaler_status(workers=(1, 2, 2))], {}, RefusalCause.AT_LIMIT),
        (
            [*GROUP_NODES, autoscaler_status(workers=(1, 2, 5))],
            {"nodeSelector": {ZONE: "a"}},
            RefusalCause.UNKNOWN_ZONE,
        ),
        (
            [*GROUP_NODES, autoscaler_status(workers=(1, 2, 5)), priority_class("spare", -11)],
            {"priorityClassName": "spare"},
            RefusalCause.EXPENDABLE,
        ),
    ],
)
def test_refusals(plan, objects, pod, cause):
    result = plan(objects, **pod)
    assert result.nodes == ()
    assert [[refusal.cause for refusal in refusals] for refusals in result.refusals.values()] == [[cause]]
    assert result.is_uncertain == cause.value.startswith("unknown")


@pytest.mark.parametrize(
    ("objects", "selector", "is_certain"),
    [
        ([*KARPENTER_NODES, node_pool()], {ZONE: "a"}, True),
        ([*KARPENTER_NODES, node_pool(limits={"cpu": 8})], {}, False),
        ([*GROUP_NODES, autoscaler_status(workers=(1, 2, 5))], {}, True),
        ([*GROUP_NODES, autoscaler_status(workers=(1, 2, 5))], {ZONE: "a"}, False),
    ],
)
def test_a_new_node_is_certain_only_within_limits_and_in_a_known_zone(tmp_path, objects, selector, is_certain):
    workloads = [deployment("shop/web", 1), deployment("shop/api", 1, pod_spec={"nodeSelector": selector})]
    state = SimulationStart(gxsim.load(write_yaml(tmp_path / "cluster.yaml", [*objects, *workloads]))).state
    assert can_get_new_nodes(state, [0, 1]) == is_certain


def test_a_plan_without_explanations_refuses_the_same_pods(tmp_path):
    pods = [deployment("shop/small", 1, cpu="1"), deployment("shop/huge", 1, cpu="40")]
    path = write_yaml(tmp_path / "cluster.yaml", [*KARPENTER_NODES, node_pool(), FULL, *pods])
    state = SimulationStart(gxsim.load(path)).state
    explained, quick = plan_scale_up(state), plan_scale_up(state, explains=False)
    assert [refusal.cause for refusals in explained.refusals.values() for refusal in refusals] == [
        RefusalCause.MISMATCH
    ]
    assert quick.refusals == dict.fromkeys(explained.refusals, ())
    assert [node.pods for node in quick.nodes] == [node.pods for node in explained.nodes] != []
