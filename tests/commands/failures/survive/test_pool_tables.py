"""The tables of ``survive`` on what node pools add after each failure."""

import gxsim
from tests.support import builders

POOL_TABLES = {"new_nodes_by_loss", "pool_refusals_by_loss"}


def test_a_cluster_without_node_pools_has_no_pool_tables():
    objects = [builders.node("a"), builders.node("b", cpu="2"), builders.deployment("shop/web", 2)]
    survival = gxsim.survive(objects, score=False, advise=False)
    assert (survival.new_nodes, survival.pool_refusals) == (None, None)
    assert not POOL_TABLES & set(survival.tables)
