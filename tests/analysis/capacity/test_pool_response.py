"""Autoscaled pools make up for a failure, but not in a zone that is down."""

import pytest

import gxsim
from gxsim.analysis.capacity.pool_response import let_pools_respond
from gxsim.analysis.fit.buying.offers import build_offers
from gxsim.analysis.fit.checker import find_shortage_after
from tests.support import builders as b
from tests.support import node_pools as pools


@pytest.mark.parametrize(("zone", "pending"), [("a", 1), ("b", 0)])
def test_a_zone_failure_is_made_up_for_only_in_another_zone(tmp_path, zone, pending):
    nodes = [pools.karpenter_node("a", zone="a", cpu="8"), pools.karpenter_node("b", zone="b")]
    objects = [*nodes, pools.node_pool(), *pools.app("web", ["a", "b"])]
    placed = gxsim.place(b.write_list(tmp_path / "cluster.json", objects))
    offers = [offer for offer in build_offers((), placed.case)[0] if offer.zone == zone]
    shortage = find_shortage_after(placed.state, placed.case.profile, (0,), "a")
    assert len(let_pools_respond(shortage, [0, 1], lambda shortage: offers).pods) == pending
