"""The copies that fit once a Karpenter pool has grown. Each node has 4 CPUs, of which a new one offers two copies."""

import pytest

import gxsim
from gxsim.analysis.capacity.copies.free_capacity import SearchOptions, count_capacity
from gxsim.analysis.capacity.copies.requested_increment import (
    build_replica_increment,
    build_tenant_increment,
    extract_tenant,
    median_pod,
)
from gxsim.analysis.fit.placement.resource_measures import REQUESTS
from gxsim.commands.capacity.headroom.pool_limits import Bound, count_at_pool_limits
from tests.support import builders as b
from tests.support.node_pools import app, karpenter_node, node_pool

INCREMENTS = {
    "replica": lambda placed: build_replica_increment(placed.state, "web"),
    "pod": lambda placed: median_pod(placed.state),
    "tenant": lambda placed: build_tenant_increment(extract_tenant(placed, ["shop"])[0], placed.state),
}


def count(kind, *, cpu=None, quota=None, max_copies=100):
    objects = [karpenter_node("a"), karpenter_node("b"), *app("web", "aab", cpu="1800m")]
    objects += b.snapshot(node_pool(**{"limits": {"cpu": cpu}} if cpu else {}))
    if quota:
        objects += b.snapshot(b.resource("ResourceQuota", "shop/pods", spec={"hard": {"pods": quota}}))
    placed = gxsim.place(objects)
    increment, search = INCREMENTS[kind](placed), SearchOptions(max_copies=max_copies)
    return count_at_pool_limits(
        placed.state, increment, count_capacity(placed.state, increment, REQUESTS, search), search
    )


@pytest.mark.parametrize(
    ("kind", "options", "expected"),
    [
        ("replica", {"cpu": "8"}, (1, 0, Bound.EXACT)),
        ("replica", {"cpu": "20"}, (7, 3, Bound.EXACT)),
        ("replica", {"cpu": "23"}, (7, 3, Bound.EXACT)),
        ("pod", {"cpu": "20"}, (7, 3, Bound.EXACT)),
        ("tenant", {"cpu": "20"}, (2, 3, Bound.EXACT)),
        ("pod", {}, (17, 8, Bound.UNLIMITED)),
        ("replica", {"max_copies": 4}, (5, 2, Bound.SEARCH_LIMIT)),
        ("replica", {"quota": "7"}, (4, 2, Bound.EXACT)),
        ("replica", {"quota": "3"}, (0, 0, Bound.EXACT)),
        ("replica", {"cpu": "12", "quota": "20"}, (3, 1, Bound.EXACT)),
    ],
)
def test_copies_and_new_nodes(kind, options, expected):
    result = count(kind, **options)
    assert (result[:3], bool(result.denial)) == (expected, "quota" in options and "cpu" not in options)
