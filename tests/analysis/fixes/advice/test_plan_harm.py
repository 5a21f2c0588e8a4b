"""Which longer outages count against a plan, and which it only reports."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.analysis.fixes.advice.plan_harm import _find_stranded
from gxsim.analysis.fixes.remediation.outcomes import ZONE, Outcomes
from tests.support import builders as k8s
from tests.support.cases.remediation import compare_outcomes
from tests.support.node_pools import app, karpenter_node, node_claim, node_pool


def compare(*, filler_cpu, suite=None, pools=None, lists_trade_offs=False):
    """List the harm of a filler that grows. Only zone a has two nodes, so only its failure takes both pods of web."""
    zones = {"a1": "a", "a2": "a", "b1": "b"}
    pools = [node_pool()] if pools is None else pools
    build_node = karpenter_node if pools else k8s.node
    nodes = [build_node(name, zone=zone, cpu="6" if zone == "b" else "4") for name, zone in zones.items()]
    apart = {"affinity": k8s.anti_affinity("web")} if pools else {}  # a pod that is Pending anyway hides zone failures

    def load(cpu):
        web, filler = app("web", ["a1", "a2"], cpu="2", replicas=2, pod_spec=apart), app("filler", ["b1"], cpu=cpu)
        return gxsim.load([*k8s.snapshot(*nodes, *pools), *web, *filler])

    case = load("1")
    before = Outcomes.of_cluster(SimulationStart(case), resolve_suite(case, suite))
    comparison = compare_outcomes(before, SimulationStart(load(filler_cpu)))
    if lists_trade_offs:
        return [(zone, regression.after.name) for zone, regression in comparison.list_trade_offs()]
    return [harm.witness for harm in comparison.list_harm() if "worse for shop/web" in harm.text]


def test_waiting_for_a_new_node_in_a_zone_failure_is_only_reported():
    assert compare(filler_cpu="4500m") == []
    assert ("a", "shop/web") in compare(filler_cpu="4500m", lists_trade_offs=True)
    assert compare(filler_cpu="1", lists_trade_offs=True) == []


@pytest.mark.parametrize(("limit", "is_harm"), [("6m30s", True), ("10m", False)])
def test_it_is_harm_if_a_target_is_then_missed(limit, is_harm):
    suite = k8s.document("Suite", "targets", expect=[f"unavailable(shop/web, zone) < {limit}"])
    assert bool(compare(filler_cpu="4500m", suite=suite)) is is_harm


def test_the_pool_that_starts_slowest_limits_the_wait():
    gpu_only = [{"key": "gpu", "effect": "NoSchedule"}]
    fast_pool = [node_pool("fast", taints=gpu_only), node_claim("fast-1", 5, pool="fast")]
    assert compare(filler_cpu="4500m", pools=[node_pool(), *fast_pool]) == []


@pytest.mark.parametrize(("filler_cpu", "is_harm"), [("4500m", True), ("2", False)])
def test_without_node_pools_a_longer_outage_is_harm(filler_cpu, is_harm):
    assert compare(filler_cpu=filler_cpu, pools=[]) == ([("zone", "a")] if is_harm else [])


def test_the_longest_trade_off_is_named_first():
    nodes = [k8s.node(name, zone=name[0], cpu=cpu) for name, cpu in (("a1", "4"), ("b1", "8"))]

    def start(api_on, web_on):
        apps = [*app("api", api_on, cpu="100m", replicas=2), *app("web", web_on, cpu="1", replicas=2)]
        fillers = [*app("big", ["b1"], cpu="5"), k8s.pod("shop/filler", "a1", cpu="2" if "a1" in web_on else "3500m")]
        return SimulationStart(gxsim.load([*k8s.snapshot(*nodes), *apps, *fillers]))

    spread = start(["a1", "b1"], ["a1", "b1"])
    comparison = compare_outcomes(
        Outcomes.of_cluster(spread, resolve_suite(spread.case)), start(["a1"] * 2, ["b1"] * 2)
    )
    trade_offs = [(zone, change.after.name) for zone, change in comparison.list_trade_offs()]
    assert trade_offs == [("b", "shop/web"), ("a", "shop/api")]


@pytest.mark.parametrize(("cpu", "stranded"), [("1", set()), ("3", {"shop/web"})])
def test_a_drain_strands_only_what_stays_down(cpu, stranded):
    case = gxsim.load([*k8s.snapshot(k8s.node("a", cpu="4"), k8s.node("b", cpu="2")), *app("web", ["a"], cpu=cpu)])
    assert _find_stranded(FailureSweep(SimulationStart(case)), "a") == stranded


@pytest.mark.parametrize(("filler_cpu", "is_named"), [("100m", True), ("1900m", False)])
def test_an_outage_in_another_order_is_named_unless_it_was_possible_before(filler_cpu, is_named):
    """With the larger filler, the large pod fits only on b1, and only if it arrives before the small one."""
    nodes = [k8s.node(name, zone=name[0], cpu=cpu) for name, cpu in (("a1", "8"), ("b1", "4"), ("b2", "600m"))]

    def start(cpu):
        apps = [*app("large", ["a1"], cpu="1800m"), *app("small", ["a1"], cpu="500m")]
        return SimulationStart(gxsim.load([*k8s.snapshot(*nodes), *apps, k8s.pod("shop/filler", "b1", cpu=cpu)]))

    old = start(filler_cpu)
    comparison = compare_outcomes(Outcomes.of_cluster(old, resolve_suite(old.case)), start("2"))
    first_order = (impact for damage in comparison.after.damages(ZONE) for impact in damage.outages)
    assert [impact.is_permanent for impact in first_order if impact.name == "shop/large"] == [False]
    assert [change.after.name for _, change in comparison.list_trade_offs()] == (["shop/large"] if is_named else [])
