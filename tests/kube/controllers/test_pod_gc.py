"""PodGC deletes a pod once, even if several of its steps select it."""

import math
from pathlib import Path

import pytest

import gxsim
from tests.support import builders as b
from tests.support.small_runs import write


@pytest.mark.slow
def test_a_terminated_node_can_also_be_out_of_service(tmp_path: Path) -> None:
    objects = b.snapshot(
        *(b.node(name, providerID=f"aws:///east/i-{name}") for name in "ab"),
        *b.running(b.daemon_set("shop/agent"), on="ab"),
        *b.running(b.deployment("shop/api", cpu="3"), on="a"),
        *b.running(b.deployment("shop/web", cpu="3"), on="b"),
        b.service("shop/api"),
    )
    fault = {"kind": "NodeChaos", "action": "node-terminate", "selector": {"nodes": ["a"]}, "at": "1m"}
    actions = gxsim.run(write(tmp_path, objects, [fault], "10m")).tables["recovery_actions"]
    taints = [row for row in actions.rows() if row["action"] == "out-of-service taint"]
    assert [(row["object"], row["left_with_action_s"]) for row in taints] == [("shop/api", math.inf)]
