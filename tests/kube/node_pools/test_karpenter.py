"""Karpenter's open zones, and the prices that it compares."""

import pytest

import gxsim
from gxsim.kube.node_pools.disruption import pods_to_move
from gxsim.kube.node_pools.scale_up import plan_scale_up
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.report.common.cost import SPOT_ON_DEMAND
from tests.support.answers import screen
from tests.support.builders import live, owner_reference, pod, write_list
from tests.support.node_pools import SPOT, app, karpenter_node, node_pool, requirement
from tests.support.replays import ON_DEMAND


def test_a_later_pod_chooses_the_zone_of_a_planned_node(tmp_path):
    pool = node_pool("general", ON_DEMAND, requirement(ZONE, "a", "b"))
    pods = [*app("web", ["n1"], "2"), *app("cart", ["n1"], "1", pod_spec={"nodeSelector": {ZONE: "b"}})]
    state = gxsim.place(write_list(tmp_path / "in.json", [karpenter_node("n1", zone="b"), pool, *pods])).state
    plan = plan_scale_up(state, pods_to_move(state, [0]), leaving=[0])
    assert [(node.offering.zone, len(node.pods)) for node in plan.nodes] == [("b", 2)]


@pytest.mark.slow
def test_a_price_in_another_currency_is_not_compared(tmp_path):
    pool, actions = node_pool("general", ON_DEMAND, types=("m5.large", "m5.xlarge")), []
    for currency in ("USD", "EUR"):
        node = karpenter_node("n1", metadata={"annotations": {"gxsim/price": f"9 {currency}"}})
        result = gxsim.whatif(write_list(tmp_path / f"{currency}.json", [node, pool, *app("web", ["n1"], "1")]))
        actions += result.scale_down.columns["action"]
    assert actions == ["replace", "unknown"]


def test_evicted_pods_of_an_unsimulated_owner_still_need_a_node(tmp_path):
    pods = [live(pod(name, name, owner=owner_reference("Custom", "jobs"), cpu="1500m")) for name in "abcd"]
    objects = [*map(karpenter_node, "abcd"), node_pool("general", ON_DEMAND), *pods]
    assert gxsim.whatif(write_list(tmp_path / "in.json", objects)).cost.columns["nodes"][-1] == 2


@pytest.mark.slow
def test_whatif_says_that_spot_nodes_are_priced_on_demand(tmp_path):
    objects = [karpenter_node("n1", labels=SPOT), node_pool(), *app("web", ["n1"])]
    result = gxsim.whatif(write_list(tmp_path / "in.json", objects))
    assert result.cost.columns["spot_on_demand"][-1] == 1
    assert SPOT_ON_DEMAND in screen(result)
