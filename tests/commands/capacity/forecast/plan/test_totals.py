"""The total of a plan, the days of a peak and the prices that it rests on, against arithmetic."""

import shlex

import pytest

import gxsim
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.commands.capacity.forecast.plan.steps import PodGap
from gxsim.commands.capacity.forecast.question import parse_plan_question
from gxsim.errors import ScenarioError
from tests.support import builders as b
from tests.support.answers import outline, screen
from tests.support.node_pools import app, karpenter_node, node_pool

TYPE, NODE_COST = "node.kubernetes.io/instance-type", 73
PRICED = {"annotations": {"gxsim/price": "0.1 EUR"}}
# With the large node down, 8 CPUs are left. New nodes have 4.
NODES = [b.node(name, cpu=cpu, zone="a", metadata=PRICED) for name, cpu in (("a", "4"), ("b", "4"), ("large", "8"))]
WEB = b.deployment("shop/web", 6, cpu="1")


@pytest.fixture
def write(tmp_path):
    return lambda *objects: b.write_list(tmp_path / "cluster.json", objects)


def list_bills(plan):
    return [plan.bill_in(month) for month in range(plan.months)]


@pytest.mark.slow
def test_the_billed_rows_add_up_to_the_total_of_the_headline(write):
    """At 10% a month, 6 CPUs pass 8 in the fifth month, and 12 at the horizon."""
    reply = gxsim.cluster(write(*NODES, WEB)).forecast(growth="10%/month", start="2027-05", horizon_days="2027-12")
    months, total = reply.pool_months, (4 * 3 + 4 * 4) * NODE_COST
    assert reply.plan.budget.bill == months.billed_cost.sum() == months[months.is_billed].cost_per_month.sum() == total
    assert list(months.is_billed) == [True] * 8 + [False]
    assert "nodes cost 2,044 EUR in May–Dec 2027" in repr(reply)
    assert (reply.plan.steps[-1].month, "2028" in screen(reply.answer)) == (8, False)


def test_a_step_knows_the_pod_that_fits_no_node(write):
    plan = gxsim.forecast(write(*NODES, b.deployment("shop/web", 3, cpu="2500m")), growth="0", horizon_days="1mo").plan
    assert plan.steps[0].cause.gap == PodGap(request=2500, max_free=1500)


@pytest.mark.parametrize(
    ("days", "shares"),
    [
        ("2027-04-16..2027-04-30", [0, 0.5, 0, 0]),
        ("2027-04-01..2027-04-01", [0, 1 / 30, 0, 0]),
        ("2027-04-01..2027-04-30", [0, 1, 0, 0]),
        ("2027-04-21..2027-06-06", [0, 1 / 3, 1, 0.2]),
    ],
)
@pytest.mark.slow_variations
def test_an_autoscaled_peak_is_billed_by_the_day(write, days, shares):
    nodes, apps = [karpenter_node(name) for name in "ab"], [*app("api", "a"), *app("web", "b")]  # a pod fills a node
    path = write(*b.snapshot(*nodes, node_pool()), *apps)
    plan = gxsim.forecast(path, growth=f"2x@{days}", start="2027-03", horizon_days="4mo").plan
    assert list_bills(plan) == pytest.approx([plan.cost_today * (1 + share) for share in shares], abs=0.01)


@pytest.mark.slow
def test_fixed_nodes_are_billed_from_the_first_day_of_their_peak_and_stay(write):
    peaks = ["2x@2027-04-21..2027-04-22", "2x@2027-05-10..2027-05-11"]
    plan = gxsim.forecast(write(*NODES, WEB), growth=peaks, start="2027-03", horizon_days="3mo").plan
    assert list_bills(plan) == pytest.approx([3 * NODE_COST, (3 + 1 / 3) * NODE_COST, 4 * NODE_COST], abs=0.01)


@pytest.mark.parametrize(("second", "factor"), [("2027-11-20..2027-11-21", 6), ("2027-11-21..2027-11-22", 3)])
def test_peaks_multiply_only_if_they_share_a_day(second, factor):
    timeline = parse_plan_question(["2x@2027-11-15..2027-11-20", f"3x@{second}"], start="2027-11").timeline
    assert timeline.factor(0) == factor


def test_a_peak_cannot_end_before_its_first_day():
    with pytest.raises(ScenarioError, match="ends before"):
        parse_plan_question(["2x@2027-11-15..2027-11-14"], start="2027-11")


def follow_hint(path):
    """Return the plan for *path*, and the plan with the ``--set`` that its screen gives."""
    before = gxsim.forecast(path, growth="0", horizon_days="2mo")
    [hint] = [fact for fact in outline(before).foot.sentences if "--set" in fact]
    priced = apply_changes(gxsim.load(path), {"set": shlex.split(hint.partition("--set")[2])[:1]})
    return before.plan, gxsim.forecast(priced, growth="0", horizon_days="2mo").plan


def test_spot_nodes_at_list_prices_are_counted_and_can_be_priced(write):
    on_demand = [b.node(name, labels={TYPE: "m6i.xlarge"}) for name in "ab"]
    spot = b.node("s", cpu="8", labels={TYPE: "m6i.xlarge", "karpenter.sh/capacity-type": "spot"})
    before, after = follow_hint(write(*on_demand, spot, WEB))
    assert before.spot_bill == pytest.approx(2 * 730 * 0.192)
    assert (after.spot_bill, after.budget.bill) == (0, pytest.approx(2 * 730 * (2 * 0.192 + 0.07)))


@pytest.mark.parametrize("labels", [{TYPE: "x9.huge"}, {}])
def test_a_node_without_a_price_gets_a_command_that_works(write, labels):
    before, after = follow_hint(write(*NODES, b.node("odd", labels=labels), WEB))
    assert (before.budget.bill, after.budget.bill) == (None, 2 * (3 * NODE_COST + 146))


@pytest.mark.parametrize("has_usage", [True, False])
def test_growth_points_to_load_only_with_usage(write, tmp_path, has_usage):
    usage = b.write_text(tmp_path / "usage.csv", "namespace,workload,cpu,memory\nshop,web,100m,100Mi")
    files = [write(*NODES, WEB), usage] if has_usage else [write(*NODES, WEB)]
    assert ("--load" in screen(gxsim.forecast(files, growth="1%/month", horizon_days="1mo"))) == has_usage
