"""The quota under which the pods of a failed node can be replaced."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit.placement.required_quotas import find_failover_quotas
from tests.support import builders as b


@pytest.mark.parametrize(("hard", "failed", "needed"), [(5, ["a", "b"], 8), (5, ["b"], 6), (8, ["a", "b"], None)])
def test_the_limit_covers_the_old_pods_and_the_replacements_of_the_worst_failure(hard, failed, needed):
    quota = b.resource("ResourceQuota", "shop/all", spec={"hard": {"requests.cpu": str(hard)}})
    web = b.running(b.deployment("shop/web", 3, cpu="1"), "aab")
    cart = b.running(b.deployment("shop/cart", cpu="1"), "a")
    agent = b.running(b.daemon_set("shop/agent", cpu="500m"), "ab")  # its pods are not replaced
    objects = b.snapshot(b.node("a", cpu="8"), b.node("b", cpu="4"), quota, *web, *cart, *agent)
    state = SimulationStart(gxsim.load(objects)).state
    limits = find_failover_quotas(state, "shop", [[state.node_index[name]] for name in failed])
    assert {key: amounts["requests.cpu"].value for key, amounts in limits.items()} == (
        {"shop/all": needed} if needed else {}
    )
