"""Nodes that ``whatif`` adds to a cluster whose node pool replaces failed nodes."""

import pytest

import gxsim
from tests.support.answers import screen
from tests.support.builders import deployment, running, service, snapshot, stateful_set
from tests.support.node_pools import eks_node


@pytest.mark.slow
@pytest.mark.parametrize(("shape", "has_pool"), [("m5.xlarge", True), ("like=b", True), ("m7i.xlarge", False)])
def test_only_a_new_node_outside_every_pool_prolongs_an_outage_and_the_screen_says_so(shape, has_pool):
    nodes = [eks_node("a", version="v1.33.0"), eks_node("b", cpu="5", version="v1.33.0")]
    agent = running(deployment("kube-system/agent", cpu="2"), "b")
    database = [*running(stateful_set("shop/db", 1, cpu="1"), "a"), service("shop/db")]
    result = gxsim.whatif(gxsim.load(snapshot(*nodes, *agent, *database)), add_node=shape, remove_node="a")
    text = screen(result)
    assert len(result.new_nodes_without_pool) == (0 if has_pool else 1)
    assert ("until repair" in text) is not has_pool
    assert ("--add-node pool/NAME" in text) is not has_pool
