"""How ``PlanChecker`` repairs a plan and which step it leaves out, and which fixes get a patch. Nothing is run."""

from dataclasses import replace
from math import inf
from types import SimpleNamespace

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Effort, Label, MeasuredFinding, TreatedRisk
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.comparison import Regression
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import ImpactClass
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.fixes.advice.patch_plan import _list_decisions, _PatchWriter, plan_fixes
from gxsim.analysis.fixes.advice.plan_harm import PlanComparison, PlanHarm, TradeOff, describe_change
from gxsim.analysis.fixes.advice.plan_nodes import count_missing_capacity
from gxsim.analysis.fixes.advice.standing import _is_permanent_outage, needs_fix
from gxsim.analysis.fixes.advice.trial_checks import Setback
from gxsim.analysis.fixes.advice.whole_plan import PlanChecker, WholePlan, _Failed, join_steps, prepare_checker
from gxsim.analysis.fixes.remediation.fixes import Objection, ObjectionCode, list_copied_nodes
from gxsim.analysis.fixes.remediation.outcomes import Outcomes
from gxsim.analysis.fixes.remediation.plan import TOLERATION_CAVEAT
from gxsim.analysis.fixes.remediation.second_replica import STATELESS_CONDITION
from gxsim.model.spec.suite import Disruption
from gxsim.report.common.plan_file import describe_patch_trade_offs
from tests.support import builders as k8s
from tests.support.cases.remediation import compare_outcomes
from tests.support.cases.trials import app, candidate, change, cluster, downtime_of, impact, judgement, ref

HARMFUL, QUOTA = Objection(ObjectionCode.HARMFUL, "worse"), {"shop/cap": {"pods": 3}}
SCALE, REMOVE = candidate("scale shop/web=2", of=["web"]), candidate("remove_node b")


def load(*objects):
    return gxsim.load(cluster(*objects, a="4", b="6"))


@pytest.fixture(scope="module")
def case():
    store = k8s.running(k8s.stateful_set("shop/db", 1, storage=k8s.pvc_spec()), "b")
    return load(*app("web", "a"), *app("cart", "ab"), *store)


class Passed(PlanComparison):
    """A comparison without harm, but with *trade_offs* against which copies of the node a are proposed."""

    def __init__(self, *trade_offs):
        self.after, self.trade_offs = None, list(trade_offs)

    def list_trade_offs(self):
        return self.trade_offs

    def find_nodes_against(self, trade_offs):
        return ["a"] if trade_offs else []


def failed(harm=None, quotas=frozendict()):
    return _Failed(Setback(HARMFUL, find_nodes=lambda: ["a"], quotas=quotas), harm, None)


WORSE, SHORT = failed(PlanHarm("worse")), failed(PlanHarm("no memory", is_shortage=True))
TRADED = Passed(TradeOff("z", Regression(None, impact(downtime_s=inf))))
REPAIRS = {  # the step, whether it may get quota, what each check finds, and the supplies of the plan
    "passes": (SCALE, True, [Passed()], []),
    "lacks a node": (SCALE, True, [WORSE, Passed()], ["node=a"]),
    "the same harm again": (SCALE, True, [WORSE, WORSE], None),
    "another harm": (SCALE, True, [WORSE, SHORT, Passed()], ["node=a"] * 2),
    "a shortage again": (SCALE, True, [SHORT, SHORT, Passed()], ["node=a"] * 2),
    "the last repair": (SCALE, True, [*[failed()] * 4, Passed()], ["node=a"] * 4),
    "too many repairs": (SCALE, True, [failed()] * 5, None),
    "lacks quota": (SCALE, True, [failed(quotas=QUOTA), Passed()], ["set shop/quota/cap:spec.hard[pods]=3"]),
    "may not get quota": (SCALE, False, [failed(quotas=QUOTA), Passed()], ["node=a"]),
    "removes a node": (REMOVE, True, [WORSE], None),
    "a node ends a trade-off": (SCALE, True, [TRADED, Passed()], ["node=a"]),
    "nodes leave a trade-off": (SCALE, True, [TRADED] * 3, []),
    "a node does harm": (SCALE, True, [TRADED, WORSE], []),
    "patches keep a trade-off": (SCALE, False, [TRADED], []),
    "a removal keeps a trade-off": (REMOVE, True, [TRADED], []),
}


@pytest.mark.parametrize(("step", "raises_quotas", "results", "supplies"), REPAIRS.values(), ids=REPAIRS)
def test_a_plan_gets_quota_and_nodes_for_as_long_as_they_may_help(case, step, raises_quotas, results, supplies):
    checker, remaining = prepare_checker(case), list(results)
    checker._check = lambda *_: remaining.pop(0)
    plan = checker._certify([step], raises_quotas=raises_quotas)
    changes = None if isinstance(plan, _Failed) else list(plan.changes)
    assert (changes, remaining) == (None if supplies is None else [*map(change, supplies), *step.changes], [])


@pytest.mark.parametrize(("first", "reason"), [(WORSE, "(worse)"), (TRADED, "the failure of a zone")])
def test_the_nodes_of_a_plan_name_the_check_that_fails_without_them(case, first, reason):
    checker, remaining = prepare_checker(case), [first, Passed()]
    checker._check = lambda *_: remaining.pop(0)
    assert [reason in step.text for step in checker.build([SCALE]).steps] == [True, False]


@pytest.mark.parametrize("position", range(4))
@pytest.mark.parametrize("in_rollout", [True, False])
def test_the_first_step_that_does_harm_is_left_out(case, position, in_rollout):
    steps = [candidate(f"scale shop/app{number}=2") for number in range(4)]

    class Scripted(PlanChecker):
        def _roll_out(self, plan):
            return Setback(HARMFUL) if in_rollout and steps[position] in plan.fixes else plan

        def compare(self, new):
            comparison, harms = Passed(), [PlanHarm("worse")] if steps[position] in new.fixes else []
            comparison.list_harm, comparison.repeat = lambda: iter(harms), lambda _: iter(harms)
            return comparison

    checker = Scripted(prepare_checker(case).before)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("gxsim.analysis.fixes.advice.whole_plan._find_nodes", lambda *_: [])
        plan = checker.build(steps)
    assert (plan.left_out, len(plan.fixes)) == (((steps[position], HARMFUL),), 3)


def test_a_plan_is_checked_only_on_real_nodes():
    assert prepare_checker(gxsim.load([k8s.deployment("shop/cart")])) is None


def test_a_workload_that_one_step_spreads_over_zones_gets_no_second_spread():
    steps = [candidate(f"replica=shop/{name}", f"spread=shop/{name}") for name in ("web", "cart")]
    by_zone = candidate("replica=shop/web", "zone-spread=shop/web")
    web, cart = join_steps([*steps, by_zone]).steps
    assert (web.changes, cart.changes, "over zones" in web.text) == (by_zone.changes, steps[1].changes, True)


@pytest.mark.parametrize(
    ("fix", "is_patch"),
    [
        (candidate("replica=shop/web", "spread=shop/web"), True),
        (candidate("node=a", "budget=shop/cart"), True),
        (candidate("node=a"), False),
        (candidate("replica=shop/db"), False),
        (candidate("spread=shop/web", "any-node=shop/web"), False),
        (candidate("priority=shop/web"), False),
        (candidate("spread=shop/web", "scale shop/web=2"), False),
        (candidate("spread=shop/web", effort=Effort.MIGRATION), False),
        (replace(candidate("replica=shop/web"), unconfirmed=frozenset({"shop/web"})), False),
    ],
)
def test_only_a_safe_setting_gets_a_patch(case, fix, is_patch):
    assert _PatchWriter(case, None).is_patch(fix) is is_patch


def tried(*changes, helps="web", **fields):
    gain = MeasuredFinding(downtime_of(helps), 300.0, 0.0)
    return replace(candidate(*changes), label=Label.FIX, findings=(gain,), **fields)


@pytest.mark.parametrize(
    ("value", "caveats"),
    [
        ("replica=shop/web", (STATELESS_CONDITION,)),
        ("replica=shop/cart", ()),
        ("spread=shop/web", ()),
        ("toleration=shop/web", (TOLERATION_CAVEAT,)),
    ],
)
def test_a_patch_states_what_it_assumes(case, value, caveats):
    [step] = plan_fixes(case, [tried(value)], None).patches.steps
    assert (step.caveats, step.helps, step.is_unconfirmed, step.misses_target) == (caveats, ("shop/web",), False, False)


def test_the_node_that_a_patch_needs_is_a_step_without_a_patch(case):
    whole, patches = plan_fixes(case, [tried("node=a", "replica=shop/web"), tried("replica=shop/db")], None)
    assert [(step.is_patch, step.patches) for step in whole.steps] == [(False, ()), (True, ()), (False, ())]
    assert ([step.target.key for step in patches.steps], len(patches.new_nodes)) == (["shop/web"], 1)
    assert list_copied_nodes(whole.changes) == ["a"]


PLAIN, ZONAL = TreatedRisk(ref()), TreatedRisk(ref(), is_zonal=True, misses_target=True, obstacle="one volume")


@pytest.mark.parametrize(
    ("concerns", "ended", "is_left_out", "decisions"),
    [
        ((PLAIN,), (), False, [("", False, False)]),
        ((PLAIN, ZONAL), (), False, [("one volume", False, True)]),
        ((PLAIN, ZONAL), (PLAIN,), False, [("one volume", True, True)]),
        ((ZONAL,), (), True, [("worse", True, True)]),
        ((PLAIN,), (PLAIN,), False, []),
    ],
)
def test_the_risks_that_no_patch_ends_are_one_decision_for_their_object(concerns, ended, is_left_out, decisions):
    fix, patched = replace(candidate(), concerns=concerns), replace(SCALE, concerns=ended)
    listed = _list_decisions([fix], [patched], {fix: HARMFUL} if is_left_out else {})
    assert [(item.cause, item.is_zonal, item.misses_target) for item in listed] == decisions


@pytest.mark.parametrize(
    ("judged", "is_open", "is_permanent"),
    [
        (judgement(impact()), True, False),
        (judgement(impact(downtime_s=inf)), True, True),
        (judgement(impact(downtime_s=inf), failure=Disruption.ZONE), True, False),
        (judgement(impact(downtime_s=inf), Status.ACCEPTED), False, False),
        (judgement(impact(impact_class=ImpactClass.BACKGROUND)), False, False),
        (judgement(impact(downtime_s=inf, effect=Effect.PODS_MISSING)), False, False),
        (judgement(impact(effect=Effect.AT_RISK), Status.UNDECIDED), True, False),
    ],
)
def test_a_standing_counts_what_somebody_notices_or_a_target_forbids(judged, is_open, is_permanent):
    assert (needs_fix(judged), _is_permanent_outage(judged)) == (is_open, is_permanent)


@pytest.mark.parametrize(
    ("before", "after", "text"),
    [
        (None, impact(downtime_s=20.0), "0 → 20s"),
        (impact(downtime_s=None), impact(downtime_s=inf), "down → until repair"),
        (None, impact(effect=Effect.PODS_MISSING), "pods missing"),
    ],
)
def test_a_regression_gives_both_downtimes_or_else_its_effect(before, after, text):
    assert describe_change(Regression(before, after)) == text


def compare(before, after):
    return compare_outcomes(Outcomes.of_cluster(SimulationStart(load(*before))), SimulationStart(load(*after)))


@pytest.mark.parametrize(
    ("after", "may_stall"),
    [
        (app("web", "ab"), False),
        (app("web", "bb"), False),
        ([*app("web", "ab"), k8s.pdb("shop/web", minAvailable=1)], True),
        ([*app("web", "ab"), *app("big", "b", "5")], True),
    ],
    ids=["unchanged", "moved", "a new PDB", "a pod without another node"],
)
def test_a_drain_is_simulated_only_if_it_may_stall(after, may_stall):
    assert compare(app("web", "ab"), after)._may_stall("b") is may_stall


@pytest.mark.parametrize(("is_zone_short", "is_traded"), [(True, True), (False, False)])
def test_a_zone_failure_may_get_worse_only_if_it_lacked_capacity_before(is_zone_short, is_traded):
    comparison = compare(app("web", "ab"), app("web", "ab"))
    comparison._is_zone_short = is_zone_short
    assert comparison._is_traded(Regression(impact(downtime_s=20.0), impact())) is is_traded


@pytest.mark.parametrize(
    ("stranded", "new"), [({"a": {"web"}, "b": set()}, {"db"}), ({"a": {"web"}, "b": {"db"}}, set())]
)
def test_a_drain_does_harm_only_to_what_no_drain_stranded_before(monkeypatch, stranded, new):
    monkeypatch.setattr("gxsim.analysis.fixes.advice.plan_harm._find_stranded", lambda _, node: stranded[node])
    baseline = compare(app("web", "ab"), app("web", "ab"))._baseline
    baseline.outcomes = SimpleNamespace(simulated_nodes=["a", "b"], sweep=None)
    assert baseline.select_newly_stranded({"web", "db"}, "a") == new


@pytest.mark.parametrize(("priority", "nodes"), [(100, 1), (0, 0)])
def test_rollouts_that_preempt_only_together_get_nodes_for_their_surge_pods(priority, nodes):
    """Both second replicas fit, and then one surge pod. The other waits for it, unless it may preempt."""
    pod_spec = {"priority": priority, "priorityClassName": "online"}
    objects = [k8s.resource("PriorityClass", "online", value=priority), *app("batch", "b")]
    objects += (obj for name in ("web", "cart") for obj in app(name, "a", pod_spec=pod_spec))
    checker = prepare_checker(gxsim.load(cluster(*objects, a="2", b="2", c="2500m")))
    checker._check = lambda plan, supplies: (
        _Failed(trial, None, supplies) if isinstance(trial := checker._roll_out(plan), Setback) else Passed()
    )
    steps = [candidate(f"replica=shop/{name}", f"spread=shop/{name}") for name in ("web", "cart")]
    plan = checker.build(steps)
    assert (plan.fixes, len(list_copied_nodes(plan.changes))) == (steps, nodes)
    assert ("preempts shop/batch if all steps are applied at once" in plan.steps[0].text) == bool(nodes)


@pytest.mark.parametrize(("most", "end"), [(3, "and 2 more."), (4, "until repair).")])
def test_only_so_many_trade_offs_of_the_patches_are_named(most, end):
    [sentence] = describe_patch_trade_offs(WholePlan(patch_trade_offs=TRADED.trade_offs * 4), most=most)
    assert sentence.endswith(end)


@pytest.mark.parametrize(
    ("replicas", "remedy", "without_surge", "with_surge"),
    [(1, "replica", 1, 1), (2, "spread", 0, 1), (2, "budget", 0, 0)],
)
def test_only_added_replicas_need_nodes_unless_surge_pods_count(replicas, remedy, without_surge, with_surge):
    full = [*app("web", "ab"[:replicas]), *app("batch", "ab"[replicas:] + "b")]
    start, changes = SimulationStart(gxsim.load(cluster(*full, a="1", b="2"))), [change(f"{remedy}=shop/web")]
    counts = [len(count_missing_capacity(start, changes, with_surge=flag).nodes) for flag in (False, True)]
    assert counts == [without_surge, with_surge]
