"""Other orders of arrival are simulated only if rescheduling alone strands a pod in one of them."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit import orders
from tests.support import builders as k8s
from tests.support.node_pools import app, karpenter_node, node_pool


def can_strand(*, cpu="2", pools=(), stranded=()):
    """Fail node a. The large pod fits only on b, and only if it arrives before the small one."""
    nodes = [karpenter_node(name, cpu=size) for name, size in (("a", "4"), ("b", cpu), ("c", "600m"))]
    apps = [*app("large", ["a"], cpu="1800m"), *app("small", ["a"], cpu="500m")]
    start = SimulationStart(gxsim.load([*k8s.snapshot(*nodes, *pools), *apps]))
    return orders.can_strand_pod(start.state, start.case.profile, (start.state.node_index["a"],), 40, stranded)


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, True),
        ({"cpu": "3"}, False),
        ({"stranded": {"shop/large"}}, False),
        ({"pools": [node_pool()]}, False),
        ({"pools": [node_pool(limits={"cpu": 1})]}, True),
    ],
    ids=["tight", "ample", "stranded anyway", "a pool adds a node", "the pool is at its limit"],
)
def test_an_order_counts_only_if_it_leaves_another_pod_without_a_node(options, expected):
    assert can_strand(**options) is expected


def test_the_pools_are_asked_about_only_a_few_orders(monkeypatch):
    asked = []
    monkeypatch.setattr(orders, "pending_despite_pools", lambda after, _profile: asked.append(after) or [])
    assert not can_strand(pools=[node_pool()])
    assert len(asked) == orders.ORDERS_WITH_POOLS
