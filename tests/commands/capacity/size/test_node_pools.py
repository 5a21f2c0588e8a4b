"""``size`` says what node pools do by themselves: they remove idle nodes, and replace failed ones."""

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, list_fixes, select_fixes
from gxsim.commands.capacity.size.concerns import SizeConcern
from tests.support import builders as b
from tests.support.node_pools import app, eks_node, karpenter_node, node_pool

PRICED = {"annotations": {"gxsim/price": "0.1 EUR"}}  # 73 a month


@pytest.fixture
def write(tmp_path):
    return lambda *objects: b.write_list(tmp_path / "cluster.json", objects)


@pytest.mark.parametrize(("policy", "saves_more"), [("WhenEmptyOrUnderutilized", True), ("WhenEmpty", False)])
def test_no_node_is_removed_by_hand_if_the_autoscaler_saves_more(write, policy, saves_more):
    nodes = [karpenter_node(name, cpu=cpu, metadata=PRICED) for name, cpu in zip("abc", "442", strict=True)]
    pool = node_pool(disruption={"consolidationPolicy": policy, "consolidateAfter": "0s"})
    result = gxsim.size(write(*b.snapshot(*nodes, pool), *app("web", "ab", cpu="1")))
    [fix] = select_fixes(list_fixes(result.fixes), [SizeConcern.REMOVAL])
    assert (SizeConcern.SCALE_DOWN in fix.subjects) is saves_more
    assert (fix.label, len(fix.changes)) == ((Label.TO_DO, 0) if saves_more else (Label.FIX, 1))
    assert ("146 EUR" if saves_more else "73.00 EUR") in fix.text


@pytest.mark.parametrize(
    ("build_node", "pools", "waits"),
    [
        (eks_node, [], True),
        (karpenter_node, [node_pool()], True),
        (karpenter_node, [node_pool(limits={"cpu": "1"})], False),
        (lambda name, cpu: b.node(name, cpu=cpu, ready=True), [], False),
    ],
)
def test_a_pod_waits_only_until_its_pool_has_a_new_node(write, build_node, pools, waits):
    nodes = [build_node("a", cpu="4"), build_node("b", cpu="5")]
    result = gxsim.size(write(*b.snapshot(*nodes, *pools), *app("web", "ab")))
    assert result.lacks_n_minus_1
    assert result.waits_for_new_node is waits
