"""Whether a plan lasts once rollouts have spread the pods, and when a replaced pool gets its spares empty."""

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.capacity.size.concerns import SizeConcern
from tests.support import builders as b

POOL = {"eks.amazonaws.com/nodegroup": "general"}


def write_cluster(folder, *, spare=False, web_pods=26, web_spec=None):
    """Write five full nodes, one of which has a pod of most of a node. The *spare* node is empty."""
    nodes = [b.node(f"w{number}", cpu="4" if number else "4200m", labels=POOL) for number in range(5 + spare)]
    on = ["w1", "w1", *(f"w{number}" for _ in range(6) for number in (0, 2, 3, 4))][:web_pods]
    database = b.running(b.deployment("shop/db", cpu="2500m"), ["w1"])
    web = b.running(b.deployment("shop/web", cpu="600m", pod_spec=web_spec or {}), on)
    return b.write_list(folder / "cluster.json", b.snapshot(*nodes, b.priority_class("high", 1000), *database, *web))


def find_fix(sizing):
    [fix] = select_fixes(list_fixes(sizing.fixes), [SizeConcern.LARGE_PODS])
    return fix


def test_a_spare_that_rollouts_fill_is_a_warning(tmp_path):
    sizing = gxsim.size(write_cluster(tmp_path, spare=True), survive="node")
    assert (sizing.is_enough, sizing.harm, sizing.fragile_workloads) == (True, Verdict.WARNING, ("shop/db",))
    fix, [row] = find_fix(sizing), sizing.tables["rollout_shortages"].rows()
    assert (fix.label, fix.changes) == (Label.FIX, (("changes", "priority=shop/db"),))
    assert (row["workload"], row["nodes_lacking"]) == ("shop/db", 4)


def test_a_real_priority_class_ends_the_warning(tmp_path):
    sizing = gxsim.size(write_cluster(tmp_path, spare=True), survive="node", changes="priority=shop/db")
    assert (sizing.is_enough, sizing.rollout_risk) == (True, None)


def test_where_preemption_cannot_help_the_fix_is_nodes(tmp_path):
    path = write_cluster(tmp_path, web_spec={"priorityClassName": "high", "priority": 1000})
    risk = gxsim.size(path, survive="node").rollout_risk
    assert (risk.cheapest.preempting, risk.cheapest.count > 0, risk.cheapest) == ((), True, risk.with_nodes)


def test_without_a_failure_to_survive_nothing_is_at_risk(tmp_path):
    assert gxsim.size(write_cluster(tmp_path), scale="shop/web=30").rollout_risk is None


@pytest.mark.slow
def test_a_pool_of_its_own_type_needs_no_more_nodes_than_an_addition(tmp_path):
    path = write_cluster(tmp_path)
    added = gxsim.size(path, survive="node")
    replaced = gxsim.size(path, "cpu=4,memory=16Gi", replace_pool="general", survive="node")
    assert (replaced.planned_nodes, added.planned_nodes) == (6, 6)
    assert [row.nodes for row in replaced.empty_spares] == [1]
    assert (replaced.harm, replaced.fragile_workloads) == (Verdict.WARNING, ("shop/db",))
