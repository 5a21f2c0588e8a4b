"""``size`` and ``forecast`` in several orders of pods."""

import shlex

import pytest

import gxsim
from gxsim.analysis.base.runs.order_search import MAX_RUNS, MIN_RUNS
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.sizing.orders import OrderScreen
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fit.sampling import MAX_NODE_SETS, FailureTolerance
from gxsim.commands.capacity.size.report.screen import size_answer
from tests.support import builders as b
from tests.support.answers import assert_fits_screen, screen, unwrapped
from tests.support.gpus import gpu_app, gpu_node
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


def try_orders(objects, *, ignored=()):
    placed = place_case(gxsim.load(objects))
    return OrderScreen(placed.case.profile, NODE, ignored).measure(placed.state)


@pytest.fixture
def no_budget(monkeypatch):
    monkeypatch.setattr("gxsim.analysis.capacity.sizing.orders.WorkBudget", lambda: WorkBudget(0))


def list_checks(result):
    return [(row["plan"], row["nodes"], row["holds"]) for row in result.tables["order_checks"].rows()]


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
    checked = try_orders([*nodes, *on("a", "api", "1"), *on("a", "web", "300m")])
    assert (checked.orders, checked.is_cut_short) == (1, False)


def test_a_pod_that_rules_confine_to_one_roomy_node_is_not_tight():
    nodes = b.snapshot(b.node("a", cpu="4"), b.node("b", cpu="8"), b.node("c", cpu="2"))
    api = b.deployment("shop/api", cpu="1", pod_spec={"affinity": b.anti_affinity("api")})
    assert try_orders([*nodes, *b.running(api, ["a", "c"]), *on("a", "web", "300m")]).orders == 1


@pytest.mark.usefixtures("no_budget")
def test_the_budget_ends_the_search():
    result = gxsim.size(tight_cluster(tolerations=tolerating(20)), survive="node")
    assert [(row["orders"], row["cut_short"]) for row in result.tables["order_checks"].rows()] == [(MIN_RUNS, True)]


@pytest.mark.usefixtures("no_budget")
def test_the_first_orders_put_the_pod_without_slack_last():
    [shortage] = try_orders(tight_cluster()).shortages
    assert (shortage.workload, shortage.orders_affected) == ("shop/api", shortage.orders - 1)


def test_plain_size_says_that_only_some_orders_survive_a_node_failure():
    result = gxsim.size(tight_cluster())
    assert (result.verdict, result.passed, len(result.mixes)) == (Verdict.AT_RISK, True, 0)
    [shortage] = result.tables["order_shortages"].rows()
    text = screen(result)
    assert f"Pending in {shortage['orders_affected']} of {MAX_RUNS} orders" in unwrapped(text)
    assert_fits_screen(text)


@pytest.mark.slow
def test_nodes_are_added_until_every_order_fits():
    result = gxsim.size(tight_cluster(), survive="node")
    assert (result.verdict, result.added_nodes, result.depends_on_order) == (Verdict.AT_RISK, 1, False)
    assert list_checks(result) == [("smaller", 3, False), ("recommended", 4, True)]
    assert_fits_screen(screen(result))


@pytest.mark.slow
def test_the_added_nodes_pass():
    [row] = gxsim.size(tight_cluster(), survive="node").rows_of("scheduler")
    result = gxsim.size(tight_cluster(), survive="node", add_node=shlex.split(row["option"])[1])
    assert (result.verdict, result.is_enough, result.depends_on_order) == (Verdict.OK, True, False)


def two_tight_nodes():
    return [obj for obj in tight_cluster() if obj["metadata"]["name"] != "c" and "feed" not in str(obj)]


@pytest.mark.slow
def test_a_plan_that_fits_in_one_order_gets_more_nodes():
    result = gxsim.size(two_tight_nodes(), "cpu=2100m,memory=8Gi", survive="node")
    assert (result.addition.counts, result.is_proven) == ((2,), False)
    assert list_checks(result) == [("smaller", 3, False), ("recommended", 4, True)]


@pytest.mark.slow
def test_the_headline_says_if_no_plan_holds_in_every_order():
    result = gxsim.size(two_tight_nodes(), "cpu=2100m,memory=8Gi,max=1", survive="node")
    assert (result.addition.counts, result.order_check.workloads) == ((1,), ["shop/api"])
    assert "shop/api" in size_answer(result).headline


@pytest.mark.parametrize(("api_spec", "nodes"), [({}, 1), ({"tolerations": tolerating(20)}, 0)])
def test_forecast_buys_the_node_that_some_orders_need(api_spec, nodes):
    plan = gxsim.forecast(tight_cluster(**api_spec), growth="0%/month", horizon_days="2mo").plan
    assert [(step.month, step.nodes) for step in plan.steps] == [(0, 1)] * nodes


@pytest.mark.slow
def test_forecast_tries_orders_in_the_months_between():
    cluster = tight_cluster(*b.snapshot(b.node("d", cpu="2500m")))
    plan = gxsim.forecast(cluster, remove_node="d@2027-03", start="2027-01-01", horizon_days="4mo").plan
    assert [(step.month, step.nodes) for step in plan.budget.orders] == [(2, 1)]


@pytest.mark.slow
@pytest.mark.parametrize("survive", [(), "node"])
def test_a_node_that_only_some_orders_need_is_not_removed(survive):
    cluster = tight_cluster(*b.snapshot(b.node("d", cpu="2500m")))
    result = gxsim.size(cluster, survive=survive)
    removed = [row["shape"] for row in result.rows_of("remove")]
    assert (result.verdict, removed) == (Verdict.OK, [])
    assert "shop/api" in result.removal.refusal


@pytest.mark.slow
@pytest.mark.parametrize("spare_nodes", [0, 1])
def test_size_agrees_with_lose(spare_nodes):
    cluster = tight_cluster(*b.snapshot(b.node("d", cpu="2500m"))[:spare_nodes])
    tables = gxsim.lose(cluster, "a", advise=False).tables
    pending = {row["workload"] for row in tables["pending_at_end"].rows()}
    pending |= {row["object"] for row in tables["races"].rows() if row["outcome"] == "Pending pods"}
    assert set(gxsim.size(cluster).order_check.workloads) == pending
    assert bool(pending) == (not spare_nodes)


def test_many_large_nodes_do_not_hide_the_failure_of_the_only_gpu_node():
    objects = [b.node("a"), gpu_node("gpu"), gpu_app("ml/train"), b.deployment("shop/web", MAX_NODE_SETS, cpu="10m")]
    result = gxsim.size(objects, "cpu=64,memory=256Gi,pods=250", survive="node")
    assert (result.state, result.shortage.lost, result.shortage.workload) == (None, "gpu", "ml/train")


def test_a_failure_beyond_the_largest_ones_is_checked():
    """The pod of the only small node fits nowhere else, and that node costs the least capacity."""
    large = [b.node(f"large-{number}", cpu="8") for number in range(MAX_NODE_SETS)]
    small = b.node("small", cpu="1", memory="1Gi", pods="5", labels={"disk": "ssd"})
    checked = try_orders([*b.snapshot(*large, small), *on("small", "db", "100m", nodeSelector={"disk": "ssd"})])
    assert [(shortage.failure, shortage.workload) for shortage in checked.shortages] == [("small", "shop/db")]


@pytest.mark.slow
def test_a_shortage_in_the_first_order_does_not_depend_on_the_order():
    large = [b.node(f"large-{number}", cpu="8") for number in range(MAX_NODE_SETS)]
    small = b.node("small", cpu="1", memory="1Gi", pods="5", labels={"disk": "ssd"})
    result = gxsim.size([*b.snapshot(*large, small), *on("small", "db", "100m", nodeSelector={"disk": "ssd"})])
    assert (result.lacks_n_minus_1, result.shortage.lost, result.depends_on_order) == (True, "small", False)
    assert not try_orders(tight_cluster()).fails_in_first_order
