"""The table ``emptying`` counts each pod of a node once, by what happens to it."""

import pytest

import gxsim
from gxsim.commands.changes.whatif.emptying import build_emptying_table
from tests.support import builders as b

NODES = [b.node("a", cpu="8"), b.node("b", cpu="2")]
COUNTS = ("daemons", "bare", "on_volumes", "to_move", "pending")
ON_DISK = [b.pvc("shop/data-db-0", bound_to="pv"), b.local_pv("pv", "a", bound_to="shop/data-db-0")]
CASES = {
    "static": ([b.pod("ops/proxy-a", "a", owner=b.owner_reference("Node", "a"))], {"daemons": 1}, True),
    "daemon": (b.running(b.daemon_set("ops/agent"), "ab"), {"daemons": 1}, True),
    "bare": ([b.pod("shop/debug", "a")], {"bare": 1}, False),
    "small": (b.running(b.deployment("shop/web", cpu="1"), "a"), {"to_move": 1}, True),
    "large": (b.running(b.deployment("shop/web", cpu="3"), "a"), {"to_move": 1, "pending": 1}, False),
    "local": ([*ON_DISK, *b.running(b.stateful_set("shop/db", storage=b.pvc_spec()), "a")], {"on_volumes": 1}, False),
}


@pytest.mark.parametrize(("objects", "counts", "can_be_emptied"), CASES.values(), ids=CASES)
def test_a_node_can_be_emptied_if_each_pod_moves_or_ends_with_it(objects, counts, can_be_emptied):
    row = next(build_emptying_table(gxsim.place(b.snapshot(*NODES, *objects)).state).rows())
    assert {column: row[column] for column in COUNTS if row[column]} == counts
    assert (row["node"], row["pods"], row["can"]) == ("a", 1, can_be_emptied)
