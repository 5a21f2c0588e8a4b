"""Dated events, orders and optional spares in a plan, against arithmetic."""

from dataclasses import replace
from datetime import date

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.placement.place import place_case
from gxsim.commands.capacity.forecast.demand import forecast_demand
from gxsim.commands.capacity.forecast.plan.cluster import PlannedCluster
from gxsim.commands.capacity.forecast.plan.events import remove_node
from gxsim.commands.capacity.forecast.plan.steps import CauseKind, StepKind
from gxsim.commands.capacity.forecast.question import parse_plan_question
from gxsim.commands.capacity.forecast.report.budget import budget_foot, range_grid
from gxsim.commands.capacity.forecast.report.plan import plan_grid
from gxsim.commands.report.render import render
from gxsim.errors import ScenarioError
from gxsim.kube.state import pod_workload_key
from gxsim.util.units import read_quantity
from tests.support import builders as b
from tests.support.answers import grid_rows
from tests.support.cases.capacity import PLAN_START
from tests.support.cases.operator_clusters import longhorn
from tests.support.node_pools import app, karpenter_node, node_pool
from tests.support.unequal import zonal_store

# With the large node down, 8 CPUs are left. New nodes have 4.
NODES = [b.node("a", zone="a"), b.node("b", zone="a"), b.node("large", cpu="8", zone="a")]
WEB = b.deployment("shop/web", 6, cpu="1")
GPU = [
    *(b.node(name, labels={"pool": "gpu"}) for name in ("g1", "g2")),
    b.deployment("ml/train", 3, cpu="1", pod_spec={"nodeSelector": {"pool": "gpu"}}),
]


@pytest.fixture
def write(tmp_path):
    return lambda *objects, name="cluster": b.write_list(tmp_path / f"{name}.json", objects)


def forecast(path, growth=(), months=6, **options):
    return gxsim.forecast(path, growth=growth, horizon_days=30.44 * months + 1, start=PLAN_START, **options)


def outline(plan, kind=StepKind.NODES):
    return [(step.month, step.node_count) for step in plan.steps if step.kind is kind]


def requested(plan):
    return [pool.requested_cpu_milli for pool in plan.pool_months]


def test_each_namespace_follows_its_own_rate(write):
    path = write(
        *NODES, b.deployment("shop/web", 2, cpu="1"), b.stateful_set("data/db", 1, cpu="1"), b.daemon_set("logs/agent")
    )
    plan = forecast(path, ["50%/month", "data=0", "logs=0"], months=2).plan
    daemons = requested(plan)[0] - 3000
    assert [amount - daemons for amount in requested(plan)] == [3000, 4000, 5500]
    assert (plan.timeline.growth_until(2), plan.timeline.measure_demand(2)) == (["shop=125%"], round(5.5 / 3, 6))


def test_two_spellings_of_one_workload_are_one_scope(write):
    with pytest.raises(ScenarioError, match="shop/web already has a rate"):
        forecast(write(*NODES, WEB), ["web=1%/month", "shop/web=2%/month"])


@pytest.mark.slow
def test_a_peak_ends_but_its_nodes_and_its_quota_stay(write):
    quota = b.resource("ResourceQuota", "shop/team", spec={"hard": {"requests.cpu": "7"}})
    plan = forecast(write(*NODES, WEB, quota), ["2x@2027-03..2027-03", "10%/year"], months=3).plan
    assert [round(amount / 6000) for amount in requested(plan)] == [1, 1, 2, 1]
    assert [pool.nodes for pool in plan.pool_months] == [3, 3, 5, 5]
    assert [str(step.amounts["requests.cpu"]) for step in plan.steps if step.kind is StepKind.QUOTA] == ["13"]


@pytest.mark.parametrize(("months", "is_permanent"), [("2027-02", True), ("2027-02..2027-03", False)])
def test_the_answer_says_if_a_rise_never_ends(write, months, is_permanent):
    plan = forecast(write(*NODES, WEB), f"shop=10%@{months}", months=2).plan
    assert any("@2027-02..2027-02" in fact for fact in budget_foot(plan).assumed) is is_permanent


@pytest.mark.slow
def test_an_autoscaler_gives_up_the_nodes_of_a_peak(write):
    nodes, apps = [karpenter_node(name) for name in "ab"], [*app("api", "a"), *app("web", "b")]  # a pod fills a node
    plan = forecast(write(*b.snapshot(*nodes, node_pool()), *apps), "2x@2027-02..2027-02", months=2).plan
    assert (outline(plan, StepKind.AUTOSCALE), plan.autoscaled_nodes) == ([(1, 2), (2, -2)], 2)
    assert [plan.cost_in(month) / plan.cost_today for month in range(3)] == pytest.approx([1, 2, 1])


@pytest.mark.slow
def test_a_launch_grows_and_needs_its_quota_only_from_its_month(write):
    quota = b.resource("ResourceQuota", "lab/team", spec={"hard": {"pods": "3"}})
    tenant = write(b.stateful_set("lab/db", 4, cpu="1"), name="tenant")
    result = forecast(write(*NODES, WEB, quota), "lab=50%/month", months=3, apply=f"{tenant}@2027-03")
    assert (requested(result.plan), outline(result.plan)) == ([6000, 6000, 10000, 12000], [(2, 1)])
    assert (outline(result.plan, StepKind.QUOTA), result.verdict) == ([(2, 0)], Verdict.AT_RISK)
    assert "tenant.json starts" in [row["Reason"] for row in grid_rows(render(result).table)]


def test_a_launch_cannot_edit_what_exists(write):
    edit = write(b.deployment("shop/web", 9, cpu="1"), b.deployment("lab/new", 1), name="edit")
    with pytest.raises(ScenarioError, match="Deployment web exists"):
        forecast(write(*NODES, WEB), apply=f"{edit}@2027-03")


@pytest.mark.parametrize(("delivery", "orders"), [("2027-03", []), ("2027-04", [(2, 1)])])
def test_a_delivery_replaces_a_retired_node_only_if_it_is_in_time(write, delivery, orders):
    plan = forecast(write(*NODES, WEB), months=3, remove_node="a@2027-03", add_node=f"like=b@{delivery}").plan
    assert (outline(plan), outline(plan, StepKind.RETIRE)) == (orders, [(2, 1)])
    assert [plan.count_nodes(month) for month in (1, 2, 3)] == [3, 3, 3 + len(orders)]


@pytest.mark.slow
def test_a_purchase_is_put_down_to_the_retirement_of_its_own_month(write):
    plan = forecast(write(*NODES, WEB), months=4, remove_node=["a@2027-03", "b@2027-05"]).plan
    purchases = [step for step in plan.steps if step.kind is StepKind.NODES]
    assert [(step.month, [event.value for event in step.events]) for step in purchases] == [(2, ["a"]), (4, ["b"])]


def test_a_pod_that_cannot_leave_a_retired_node_is_a_decision_and_keeps_its_capacity(write):
    pinned = b.stateful_set("shop/db", 1, cpu="1", pod_spec={"nodeSelector": {"kubernetes.io/hostname": "a"}})
    plan = forecast(write(*NODES, pinned), months=1, remove_node="a@2027-02").plan
    assert [(step.subject, step.cause.kind) for step in plan.actions] == [("shop/db", CauseKind.RETIREMENT)]
    assert requested(plan) == [1000, 1000]


def test_a_drain_replaces_the_pods_of_stateful_sets_last(write):
    case = gxsim.load(write(b.node("a"), b.stateful_set("data/db", 1), b.deployment("shop/web", 1)))
    cluster = PlannedCluster(case, place_case(case).state)
    remove_node(cluster, 0)
    assert [pod_workload_key(cluster.state, pod) for pod in cluster.state.pending_pods()] == ["shop/web", "data/db"]


@pytest.mark.slow
def test_a_zonal_volume_gets_a_node_in_its_zone_when_the_last_one_retires(write):
    nodes = [b.node("a1", zone="a"), b.node("b1", zone="b", cpu="8"), b.node("b2", zone="b")]
    plan = forecast(write(*nodes, *zonal_store("a")), months=1, remove_node="a1@2027-02", survive="zone").plan
    assert [step.changes for step in plan.actions] == [[("add_node", "like=a1,count=1")]]


@pytest.mark.slow
def test_a_node_for_the_next_period_is_ordered_in_this_one(write):
    path = write(*NODES, WEB)  # 6 CPUs pass 8 in month 8.
    result = forecast(path, "4%/month", lead_time="12w", purchase_price="9000EUR")
    [row] = result.tables["plan_steps"].rows()
    assert (row["month"], row["order_by"], row["purchase_cost"], row["nodes"]) == (8, "2027-06-09", 9000, 4)
    assert (result.plan.months, result.verdict, result.plan.forcing_resources) == (
        6,
        Verdict.WARNING,
        {"workers": "cpu"},
    )
    assert not forecast(path, "4%/month", lead_time="8w").plan.steps
    result = forecast(path, "4%/month", lead_time="6mo")
    assert (result.plan.steps[0].order_by, result.verdict) == (date(2027, 3, 1), Verdict.AT_RISK)


@pytest.mark.parametrize(("month", "cost"), [("2027-04", 18000), ("2027-05", None)])
def test_the_budget_ends_before_the_first_day_of_the_next_period(write, month, cost):
    path = write(*NODES, WEB)  # 15 CPUs need two new nodes.
    plan = forecast(path, f"2.5x@{month}", months=2, lead_time="2mo", purchase_price="9000EUR").plan
    assert (plan.budget.purchase_cost or None) == cost


@pytest.mark.slow
def test_each_pool_has_its_own_terms(write):
    web = b.deployment("shop/web", 6, cpu="1", pod_spec={"nodeSelector": {b.ZONE: "a"}})
    path = write(*NODES, web, *GPU)
    result = forecast(path, "10%/month", months=4, lead_time=["4w", "gpu=20w"], purchase_price="gpu=45,000 EUR")
    budget = result.plan.budget
    assert {step.subject: step.order_by for step in budget.orders} == {
        "pool=gpu": date(2026, 12, 12),
        "workers": date(2027, 4, 3),
    }
    assert (budget.purchase_cost, budget.unpriced_pools) == (45000, ("workers",))
    assert "at least 45,000 EUR" in render(result).headline
    assert [row["Price"] for row in grid_rows(render(result).table)] == ["45,000 EUR", "unknown"]
    with pytest.raises(ScenarioError, match="there is no pool 'gpus'"):
        forecast(path, "10%/month", lead_time="gpus=1w")


@pytest.mark.slow
def test_each_end_of_a_range_has_the_plan_of_its_rate(write):
    plan = forecast(write(*NODES, WEB), "1%..10%..30%/month", months=4, purchase_price="1000").plan
    assert [each.budget.purchase_cost for each in (plan, *plan.range_plans)] == [1000, None, 3000]


def test_a_limit_that_only_the_high_rate_reaches_is_named(write):
    quota = b.resource("ResourceQuota", "shop/team", spec={"hard": {"requests.cpu": "7"}})
    plan = forecast(write(*NODES, WEB, quota), "0..1..10%/month", months=2).plan
    assert not plan.actions
    further = [row["Also needed"] for row in grid_rows(range_grid(plan))]
    assert further == ["–", "–", "raise quota shop/team by the end of February 2027"]


@pytest.mark.slow
def test_new_nodes_have_a_cost_although_the_owned_ones_have_none(write):
    result = forecast(write(*NODES, WEB), "10%/month", months=6, shapes="cpu=4,memory=16Gi,price=$0.50")
    assert (result.plan.cost_today, result.plan.budget.monthly_cost) == (None, 365)
    assert "new nodes cost 730 USD in Jan–Jun 2027" in render(result).headline
    assert result.tables["pool_months"].columns["billed_cost"] == [0, 0, 0, 0, 365, 365, 0]


@pytest.mark.slow
def test_like_edits_share_a_row_and_no_purchase_is_cut(write):
    plan = forecast(write(*NODES, WEB), "10%/month", months=4).plan
    edit = replace(plan.steps[0], kind=StepKind.CPU_REQUEST, amounts={"cpu": read_quantity(1)})
    edits = [replace(edit, month=month, subject=f"shop/app{number}") for month in (1, 2) for number in range(20)]
    grid = plan_grid(plan.with_steps(edits))
    assert [row["Step"].endswith("19 similar steps") for row in grid_rows(grid)] == [True, True, False]
    assert grid.min_rows == 3


def apart(build, name, replicas, **options):
    return build(f"edge/{name}", replicas, cpu="100m", pod_spec={"affinity": b.anti_affinity(name)}, **options)


@pytest.mark.slow
def test_an_optional_spare_does_not_stand_in_for_growth(write):
    path = write(*NODES, WEB, apart(b.deployment, "proxy", 3))
    result = forecast(path, "shop=10%/month", months=4)
    assert (outline(result.plan, StepKind.SPARE), outline(result.plan)) == ([(0, 1)], [(2, 1)])
    assert (result.plan.count_nodes(1), result.plan.spared) == (3, ("edge/proxy",))
    assert not gxsim.size(path, survive="node", **result.plan.changes_until(0)).needs_nodes
    assert forecast(path, "0", months=1).verdict is Verdict.OK


@pytest.mark.parametrize(("image", "kind"), [("app:1", StepKind.SPARE), ("quay.io/coreos/etcd:v3.5.0", StepKind.NODES)])
def test_half_of_the_replicas_are_enough_except_for_a_quorum(write, image, kind):
    store = apart(b.stateful_set, "store", 2, containers=[b.container(image=image)], storage=b.pvc_spec())
    del store["spec"]["volumeClaimTemplates"]
    plan = forecast(write(*NODES[1:], store), "0", months=1).plan
    assert [(step.kind, step.node_count) for step in plan.steps] == [(kind, 1)]


@pytest.mark.slow
def test_fewer_than_half_of_the_replicas_are_not_enough(write):
    plan = forecast(write(*NODES, apart(b.deployment, "proxy", 3)), "0", months=1, survive="node=2").plan
    assert (outline(plan), outline(plan, StepKind.SPARE)) == ([(0, 1)], [(0, 1)])


def test_requests_without_nodes_follow_the_same_timeline(write):
    case, tenant = gxsim.load(write(WEB)), write(b.deployment("lab/new", 2, cpu="1"), name="tenant")
    growth, changes = ["shop=2x@2027-02..2027-02", "lab=0%..100%..200%/month"], {"apply": [f"{tenant}@2027-03"]}
    result = forecast_demand(case, parse_plan_question(growth, changes=changes, start=PLAN_START), horizon_days="3mo")
    assert [requests["cpu"] for requests in result.requests] == [6000, 12000, 8000, 10000]
    assert [requests["cpu"] for requests in result.range_requests] == [8000, 12000]
    with pytest.raises(ScenarioError, match="the input has no nodes"):
        forecast_demand(case, parse_plan_question(["1%/month"], lead_times=["1w"]), horizon_days="3mo")


@pytest.mark.slow
def test_the_limit_of_a_pool_is_never_cut(write):
    plan = forecast(write(*NODES, WEB), "10%/month", months=4).plan
    limit = replace(plan.steps[0], kind=StepKind.POOL_LIMIT, month=4, amounts={"cpu": read_quantity(40)})
    grid = plan_grid(plan.with_steps([limit]))
    assert grid.min_rows == len(grid.rows) == 2


def test_an_instance_manager_retires_with_its_node():
    case = gxsim.load([*b.snapshot(*NODES), *longhorn("ab", cpu="1"), b.pod("shop/bare", "a", cpu="2")])
    cluster = PlannedCluster(case, place_case(case).state)
    assert remove_node(cluster, 0) == ["shop/bare"]
    assert len(cluster.state.pending_pods()) == 1
