"""``size --survive`` in several orders of pods."""

import shlex

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.binpacking.kinds import FailureTolerance
from gxsim.analysis.capacity.sizing.orders import OrderTrial
from gxsim.analysis.placement.place import place_case
from gxsim.analysis.runs.races import MAX_RUNS, MIN_RUNS
from gxsim.analysis.runs.work_budget import WorkBudget
from tests.support import builders as b
from tests.support.answers import assert_fits_screen, screen, unwrapped
from tests.support.suites import tolerating

NODE = FailureTolerance(nodes=1)


def on(node, name, cpu, replicas=1, **pod_spec):
    pod_spec.setdefault("tolerations", tolerating(300))
    return b.running(b.deployment(f"shop/{name}", cpu=cpu, pod_spec=pod_spec), [node] * replicas)


def tight_cluster(*objects, **api_spec):
    """Return nodes on which api finds 2 CPUs after a fails, unless a web pod has taken part of them on b."""
    nodes = b.snapshot(b.node("a", cpu="3"), b.node("b", cpu="3"), b.node("c", cpu="2"))
    pods = [*on("a", "api", "2", **api_spec), *on("a", "web", "300m", 2), *on("b", "mail", "900m")]
    return [*nodes, *pods, *on("c", "feed", "400m", 2), *objects]


def try_orders(objects, *, ignored=(), budget=None):
    placed = place_case(gxsim.load(objects))
    return OrderTrial(placed.state, placed.case.profile, NODE, ignored, budget or WorkBudget()).run()


def options_of(result, plan):
    [row] = (row for row in result.tables["order_checks"].rows() if row["plan"] == plan)
    return shlex.split(row["options"])[1::2]


def test_a_large_pod_is_pending_if_it_arrives_after_a_small_one():
    [shortage] = try_orders(tight_cluster()).shortages
    assert (shortage.failure, shortage.workload, shortage.max_pods, shortage.orders) == ("a", "shop/api", 1, MAX_RUNS)
    assert MAX_RUNS / 3 < shortage.orders_affected < MAX_RUNS  # It is the first of three pods in a third of the orders.


def test_a_pod_that_is_evicted_earlier_always_arrives_first():
    assert not try_orders(tight_cluster(tolerations=tolerating(20))).shortages


def test_a_high_priority_helps_only_by_preemption():
    assert not try_orders(tight_cluster(priority=100)).shortages
    [shortage] = try_orders(tight_cluster(priority=100, preemptionPolicy="Never")).shortages
    assert shortage.workload == "shop/api"


def test_ignored_pods_may_stay_pending():
    assert not try_orders(tight_cluster(), ignored={"shop/api-5d9c-0"}).shortages


def test_one_order_suffices_with_ample_capacity():
    nodes = b.snapshot(b.node("a", cpu="4"), b.node("b", cpu="8"), b.node("c", cpu="2"))
    budget = WorkBudget()
    checked = try_orders([*nodes, *on("a", "api", "1"), *on("a", "web", "300m")], budget=budget)
    assert (checked.orders, checked.is_cut_short, budget.spent) == (1, False, 0)


def test_the_budget_ends_the_search():
    checked = try_orders(tight_cluster(tolerations=tolerating(20)), budget=WorkBudget(0))
    assert checked.is_cut_short
    assert checked.orders <= MIN_RUNS


def test_a_search_that_is_cut_short_reports_the_fewest_orders_of_any_failure():
    """The failure of a is tight and gets several orders. That of c is merely not proven harmless, and gets one."""
    spread = {"maxSkew": 9, "topologyKey": b.HOSTNAME, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": {}}
    proxy = on("c", "proxy", "10m", topologySpreadConstraints=[spread])
    checked = try_orders(tight_cluster(*proxy, tolerations=tolerating(20)), budget=WorkBudget(0))
    assert (checked.orders, checked.is_cut_short) == (1, True)


def test_the_answer_says_that_the_budget_ended_the_search(monkeypatch):
    monkeypatch.setattr("gxsim.analysis.capacity.sizing.orders.WorkBudget", lambda: WorkBudget(0))
    result = gxsim.size(tight_cluster(tolerations=tolerating(20)), survive="node")
    assert [row["cut_short"] for row in result.tables["order_checks"].rows()] == [True]
    assert "ended the search" in unwrapped(screen(result))


def test_nodes_that_are_enough_in_one_order_get_a_warning_and_a_safe_count():
    result = gxsim.size(tight_cluster(), survive="node")
    assert (result.verdict, result.passed, len(result.mixes)) == (Verdict.WARNING, True, 0)
    checks = [(row["plan"], row["nodes"], row["holds"]) for row in result.tables["order_checks"].rows()]
    assert checks == [("recommended", 3, False), ("safe", 4, True)]
    [shortage] = result.tables["order_shortages"].rows()
    text = screen(result)
    assert f"shop/api Pending ({shortage['orders_affected']} of {MAX_RUNS} orders)" in unwrapped(text)
    assert_fits_screen(text)


@pytest.mark.slow
def test_the_safe_nodes_pass_when_they_are_added():
    added = options_of(gxsim.size(tight_cluster(), survive="node"), "safe")
    result = gxsim.size(tight_cluster(), survive="node", add_node=added)
    assert (result.verdict, result.is_enough, result.depends_on_order) == (Verdict.OK, True, False)


@pytest.mark.slow
def test_a_plan_keeps_its_count_and_is_not_called_proven():
    without_c = [obj for obj in tight_cluster() if obj["metadata"]["name"] != "c" and "feed" not in str(obj)]
    result = gxsim.size(without_c, "cpu=1200m,memory=8Gi", survive="node")
    assert (result.counts, result.is_proven, result.order_check.workloads) == ((1,), True, ["shop/api"])
    assert "proven" not in screen(result)


@pytest.mark.slow
def test_a_node_that_only_some_orders_need_is_not_removed():
    cluster = tight_cluster(*b.snapshot(b.node("d", cpu="2500m")))
    result = gxsim.size(cluster, survive="node")
    removed = [row["shape"] for row in result.rows_of("remove")]
    assert (result.verdict, removed) == (Verdict.OK, [])
    assert "shop/api" in result.refusal


@pytest.mark.slow
@pytest.mark.parametrize("spare_nodes", [0, 1])
def test_size_agrees_with_lose(spare_nodes):
    cluster = tight_cluster(*b.snapshot(b.node("d", cpu="2500m"))[:spare_nodes])
    tables = gxsim.lose(cluster, "a", advise=False).tables
    pending = {row["workload"] for row in tables["pending_at_end"].rows()}
    pending |= {row["object"] for row in tables["races"].rows() if row["outcome"] == "Pending pods"}
    assert set(gxsim.size(cluster, survive="node").order_check.workloads) == pending
    assert bool(pending) == (not spare_nodes)


def test_no_orders_are_tried_unless_a_failure_is_asked_about():
    assert "order_checks" not in gxsim.size(tight_cluster()).tables
