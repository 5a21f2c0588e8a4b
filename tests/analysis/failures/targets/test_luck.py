"""A target that only the present placement or replica count meets is a warning, and the plan removes that luck."""

import math

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.state.initial_state import build_initial_state
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.luck import find_luck
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.analysis.fixes.advice.trial import Trial
from gxsim.analysis.fixes.edits.at_source import write_at_source
from gxsim.analysis.fixes.remediation.chooser import propose_for_luck
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.report.render import render
from gxsim.report.common.patch_files import patch_files
from tests.support import builders as b
from tests.support.answers import fixes
from tests.support.suites import ZONE, component, exception, ingress, suite, tolerating

HOST = "kubernetes.io/hostname"
NODES = [b.node(f"{zone}{number}", zone=zone) for number in (1, 2) for zone in "abc"]
TARGETS = ("unavailable(*) < 2m", "unavailable(*, zone) < 2m")
BOTH = {"node", "zone"}


def spread(key, *, skew=1, labels=None, when="DoNotSchedule"):
    selector = {"matchLabels": {"app": "web"} if labels is None else labels}
    rule = {"topologyKey": key, "maxSkew": skew, "whenUnsatisfiable": when, "labelSelector": selector}
    return {"topologySpreadConstraints": [rule]}


def preferred(key):
    term = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": key}
    rules = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "podAffinityTerm": term}]}
    return {"affinity": {"podAntiAffinity": rules}}


def web(replicas=2, **options):
    return component("shop/web", "shop", replicas, **{"affinity": {}, **options})


def placed(*nodes):
    return b.document("Placement", pods=[{"namespace": "shop", "deployment": "web", "nodes": list(nodes)}])


def luck_of(objects, *expect, exceptions=()):
    case = gxsim.load([*NODES, *objects])
    classifier = ImpactClassifier(case, build_initial_state(case, case.placement)[0])
    return find_luck(Judge(resolve_suite(case, suite(*(expect or TARGETS), exceptions=exceptions)), classifier))


def survive(objects, *expect, **options):
    return gxsim.survive([*NODES, *objects], sizes=1, score=False, suite=suite(*(expect or TARGETS)), **options)


@pytest.mark.parametrize(
    ("rules", "failures"),
    [
        ({}, BOTH),
        (spread(HOST), {"zone"}),
        (spread(ZONE), set()),
        (spread(ZONE, when="ScheduleAnyway"), BOTH),
        (spread(HOST, when="ScheduleAnyway"), BOTH),
        (spread(ZONE, skew=2), BOTH),
        (spread(ZONE, labels={"app": "wbe"}), BOTH),
        (spread(ZONE, labels={}), BOTH),
        (spread("topology.kubernetes.io/zoen", when="ScheduleAnyway"), BOTH),
        ({"affinity": b.anti_affinity("web")}, {"zone"}),
        ({"affinity": b.anti_affinity("web", ZONE)}, set()),
        ({"affinity": b.anti_affinity("other", ZONE)}, BOTH),
        (preferred(HOST), BOTH),
        (preferred(ZONE), BOTH),
        ({"tolerations": tolerating(20)}, set()),
    ],
)
@pytest.mark.parametrize("nodes", [("a1", "b1"), ("c2", "a2")])
def test_the_rules_decide_wherever_the_pods_run(rules, failures, nodes):
    assert {luck.failure for luck in luck_of([*web(**rules), placed(*nodes)])} == failures


def test_more_replicas_than_nodes_in_a_zone_need_no_zone_rule():
    assert luck_of([*web(3, affinity=b.anti_affinity("web")), placed("a1", "b1", "c1")]) == ()


def test_a_selector_that_also_counts_other_pods_lets_the_replicas_share_a_zone():
    rules = spread(ZONE, labels={"app.kubernetes.io/instance": "shop"})
    others = component("shop/cart", "shop", 3)
    assert {luck.failure for luck in luck_of([*web(**rules), *others, placed("a1", "b1")])} == BOTH


def test_a_quorum_needs_a_rule_that_keeps_its_majority_apart():
    group = b.document("Model", consensusGroups=[{"name": "raft", "namespace": "shop", "podSelector": {"app": "web"}}])
    members = [{"namespace": "shop", "pod": f"web-{index}", "node": f"{zone}1"} for index, zone in enumerate("abc")]
    common = [group, b.document("Placement", pods=members)]
    lucky = luck_of([*web(3, build=b.stateful_set, **spread(ZONE, skew=2)), *common])
    assert {(luck.subject.name, luck.downtime_s) for luck in lucky} == {("raft", math.inf)}
    assert luck_of([*web(3, build=b.stateful_set, **spread(ZONE)), *common]) == ()


def test_existing_volumes_keep_pods_apart():
    volumes = []
    for index, node in enumerate(("a1", "b1")):
        claim = f"shop/data-web-{index}"
        volumes += b.local_pv(f"pv-{index}", node, bound_to=claim), b.pvc(claim, bound_to=f"pv-{index}")
    assert luck_of([b.stateful_set("shop/web", 2, storage=b.pvc_spec()), b.service("shop/web"), *volumes]) == ()


@pytest.mark.parametrize(("minimum", "is_lucky"), [(1, True), (2, False)])
def test_an_hpa_above_a_minimum_of_one_is_luck(minimum, is_lucky):
    lucky = luck_of([*web(3, **spread(ZONE)), b.hpa("shop/web", minimum)], TARGETS[0])
    assert [(luck.hpa.name, luck.is_unspread) for luck in lucky] == [("web", False)] * is_lucky


@pytest.mark.parametrize(
    ("pattern", "is_lucky"), [("shop/cart", False), ("shop/front", True), ("shop.example.com", True)]
)
def test_luck_counts_for_the_targets_of_hosts_and_clients(pattern, is_lucky):
    others = [*component("shop/front", "front", calls="web"), *component("shop/cart", "cart")]
    objects = [*web(), placed("a1", "b1"), *others, ingress("shop/web", "shop.example.com")]
    assert bool(luck_of(objects, f"unavailable({pattern}) < 2m")) == is_lucky


def test_an_accepted_outage_needs_no_luck():
    assert luck_of([*web(), placed("a1", "b1")], exceptions=[exception("shop/web", maxDowntime="10m")]) == ()


def test_a_rollout_target_does_not_depend_on_placement():
    assert luck_of([*web(), placed("a1", "b1")], "unavailable(*, rollout) == 0s") == ()


def test_a_pdb_keeps_a_drain_from_evicting_all_pods_at_once():
    objects, target = [*web(), placed("a1", "b1")], "unavailable(*, drain) == 0s"
    assert [luck.failure for luck in luck_of(objects, target)] == ["drain"]
    assert luck_of([*objects, b.pdb("shop/web", maxUnavailable=1)], target) == ()


@pytest.mark.slow
def test_luck_is_a_warning_that_passes():
    result = survive([*web(), placed("a1", "b1")], TARGETS[0], advise=False)
    [row] = result.tables["applications"].rows()
    assert (result.verdict, result.assessment.fails, result.is_safe) == (Verdict.WARNING, False, True)
    assert (row["status"], row["downtime_s"], row["luck"]) == ("met", 0, "placement")
    assert 300 < row["unlucky_downtime_s"] < 400


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "failure", "together"),
    [
        ({}, "node", ("a1", "a1")),
        ({}, "zone", ("a1", "a2")),
        ({"tolerations": tolerating(90)}, "node", ("b2", "b2")),
    ],
)
def test_the_calculated_downtime_bounds_the_simulated_one(options, failure, together):
    target = f"unavailable(*, {failure}) < 2m"
    [luck] = luck_of([*web(**options), placed("a1", "b1")], target)
    rows = survive([*web(**options), placed(*together)], target, advise=False).tables["applications"].rows()
    [simulated_s] = [row["downtime_s"] for row in rows if row["failure"] == failure]
    assert luck.downtime_s - 30 <= simulated_s <= luck.downtime_s + 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("objects", "kinds"),
    [
        (web(**spread(HOST)), {Remedy.ZONE_SPREAD}),
        (web(**spread(ZONE, when="ScheduleAnyway")), {Remedy.ZONE_SPREAD}),
        ([*web(**spread(ZONE)), b.hpa("shop/web", 1)], {Remedy.REPLICA}),
        ([*web(), b.hpa("shop/web", 1)], {Remedy.REPLICA, Remedy.ZONE_SPREAD}),
    ],
)
def test_the_plan_adds_the_missing_rule_or_minimum(objects, kinds):
    result = survive([*objects, placed("a1", "b1")])
    plan = result.plan
    assert {fix.kind for fix in plan.fixes} == kinds
    assert (plan.before.lucky_applications, plan.after.lucky_applications) == (("shop",), ())
    fixed = gxsim.survive(Trial(plan.case, plan.fixes).start.case, sizes=1, score=False, suite=result.judge.suite)
    assert fixed.verdict is Verdict.OK


@pytest.mark.slow
def test_applications_with_soft_rules_share_one_row():
    objects = []
    for name in ("cart", "mail", "web"):
        rule = spread(HOST, labels={"app": name}, when="ScheduleAnyway")
        objects += component(f"shop/{name}", name, affinity={}, **rule)
    result = survive(objects, TARGETS[0], advise=False)
    assert (result.verdict, result.assessment.fails) == (Verdict.WARNING, False)
    [row] = render(result).table.rows
    assert "cart, mail and web" in row[-1].text


@pytest.mark.parametrize(("cpu", "remedy"), [("4", Remedy.SPREAD_RULE), ("50m", Remedy.SELECT_AND_SPREAD)])
def test_a_hard_rule_needs_a_node_selector_if_a_node_is_too_small(cpu, remedy):
    objects = [b.node("a3", zone="a", cpu=cpu), *web(), placed("a1", "b1")]
    start = SimulationStart(gxsim.load([*NODES, *objects]))
    proposal = propose_for_luck(luck_of(objects, TARGETS[0]), start.state, start.case.model)
    assert (proposal.remedy, bool(proposal.fixes)) == (remedy, remedy is Remedy.SPREAD_RULE)


@pytest.mark.slow
def test_the_plan_adds_no_hard_rule_that_keeps_a_replacement_pending():
    nodes = [b.node("a"), b.node("b"), b.node("too-small", cpu="50m")]  # it counts as an empty domain
    plan = gxsim.survive([*nodes, *web(**preferred(HOST))], sizes=1, score=False, max_downtime="2m").plan
    assert Remedy.SPREAD not in {fix.kind for fix in plan.fixes} or plan.new_nodes


@pytest.mark.slow
def test_the_plan_raises_the_minimum_of_a_scaled_object(tmp_path):
    spec = {"scaleTargetRef": {"name": "web"}, "minReplicaCount": 1}
    scaled = b.resource("ScaledObject", "shop/scaler", "keda.sh/v1alpha1", spec=spec)
    source = b.write_yaml(tmp_path / "app.yaml", [*NODES, *web(**spread(ZONE)), scaled])
    plan = gxsim.survive(source, sizes=1, score=False, suite=suite(*TARGETS)).plan
    patches = [patch for patch in plan.patches if not patch.is_new]
    assert [(patch.kind, patch.name, patch.spec) for patch in patches] == [
        ("ScaledObject", "scaler", {"minReplicaCount": 2})
    ]
    assert (plan.after.lucky_applications, plan.decisions) == ((), ())
    [text] = patch_files(patches).values()
    assert "--type=merge" in text

    change = write_at_source(plan.case, plan.patches, plan)
    assert [str(workload) for workload in change.written] == ["shop/web"]
    assert change.verification.unfixed == ()
    source.write_text(*change.texts.values())
    assert gxsim.survive(source, sizes=1, score=False, suite=suite(*TARGETS)).verdict is Verdict.OK


@pytest.mark.slow
@pytest.mark.parametrize("bounds", [{}, {"minReplicaCount": 0}, {"minReplicaCount": 1, "idleReplicaCount": 0}])
def test_a_scaled_object_that_scales_to_zero_is_a_decision(bounds):
    spec = {"scaleTargetRef": {"name": "web"}, **bounds}
    scaled = b.resource("ScaledObject", "shop/web", "keda.sh/v1alpha1", spec=spec)
    result = survive([*web(**spread(ZONE)), scaled])
    assert result.verdict is Verdict.WARNING
    assert "minReplicaCount: 2" in fixes(result)
    assert "minReplicaCount" in result.plan.decisions[0].fixes[0].text


@pytest.mark.slow
def test_the_slowest_heartbeat_decides_whatever_the_seed():
    case = gxsim.load([*NODES[:2], *web(1, tolerations=tolerating(30)), placed("a1"), ingress("shop/web", "a.example")])
    simulated_s, judged_s = [], []
    for seed in range(6):
        result = gxsim.lose(case.with_seed(seed), "node/a1", advise=False, max_downtime="80s")
        outages = [item for item in result.assessment.judgements if item.impact.is_down]
        simulated_s += (item.impact.downtime_s for item in outages)
        judged_s += (item.downtime_s for item in outages)
        assert [item.fails for item in outages] == [True, True]
    assert min(simulated_s) < 80 < max(simulated_s) <= min(judged_s) + 0.1
    assert judged_s == pytest.approx([55 + 30 + 2] * 12, abs=0.1)


@pytest.mark.slow
def test_a_rule_in_place_of_luck_is_tried():
    [fix] = survive([*web(), placed("a1", "b1")]).fixes.rows()
    assert (fix["label"], fix["options"], fix["after"]) == ("Fix", "--with zone-spread=shop/web", 0)
