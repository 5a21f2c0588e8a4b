"""The decisions of ``try_fix``, with scripted answers in place of a cluster."""

from math import inf
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from gxsim.analysis.base.fix_table import Label
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.root_causes import root_causes_table
from gxsim.analysis.fixes.advice import try_fix as search
from gxsim.analysis.fixes.advice.candidate import TrialFinding
from gxsim.analysis.fixes.advice.question import Question, TrialReply
from gxsim.analysis.fixes.advice.trial_checks import Setback
from gxsim.analysis.fixes.advice.try_fix import TrialBudget, try_fix
from gxsim.analysis.fixes.remediation.fixes import Objection, ObjectionCode, list_copied_nodes
from gxsim.errors import ScenarioError
from tests.support.cases.trials import attempt, candidate, change, downtime_of, finding, impact, root_cause

WEB, CART = candidate("replica=shop/web", of=["web"]), candidate("replica=shop/cart", of=["cart"])
NAMES = "web", "cart", "mail"
NOT_READY, QUOTA = Objection(ObjectionCode.NOT_READY), {"shop/cap": {"pods": 3}}
FIX, TO_DO, NO_FIX = Label.FIX, Label.TO_DO, Label.NO_FIX


def reply(**downtimes_s):
    return TrialReply({}, measured={downtime_of(name): downtimes_s.get(name, 300.0) for name in NAMES})


def end_outages(changed):
    """Answer that each second replica ends the outage of its workload."""
    return reply(**{name: 0.0 for name in NAMES if change(f"replica=shop/{name}") in changed.changes})


def question(ask=end_outages, before=None):
    case = SimpleNamespace(cluster=SimpleNamespace(nodes=()))  # without nodes, only the question judges
    return Question(case, before or reply(), ask, apply=lambda _: Mock(has_nodes=True, refused={}))


def script_rollouts(monkeypatch, find_setback):
    """Let *find_setback* judge each rollout by its changes. Return the list that receives them."""
    rollouts, roll_out = [], search._Search._roll_out

    def judge(self, group):
        rollout = roll_out(self, group)
        rollouts.append(rollout.changed.changes)
        return find_setback(rollout.changed.changes) or rollout

    monkeypatch.setattr(search._Search, "_roll_out", judge)
    return rollouts


@pytest.mark.parametrize(
    ("first", "second", "overlaps", "undoes"),
    [
        (WEB, CART, False, False),
        (WEB, candidate("spread=shop/web", of=["web"]), True, False),
        (candidate("node=a", "node=a"), candidate("node=a"), True, False),
        (candidate("node=a"), candidate("node=a"), True, False),
        (candidate("node=a"), candidate("node=a", "node=a"), False, False),
        (candidate("scale web=2"), candidate("scale cart=3", "scale web=3"), True, True),
        (candidate("scale web=2"), candidate("scale cart=3", "scale web=2"), False, False),
        (candidate("set cap:pods=2"), candidate("set cap:pods=3", raises_quota=True), True, False),
        (candidate("set cap:pods=2"), candidate("set cap:pods=3", of=["web"], raises_quota=True), True, True),
    ],
)
def test_candidates_overlap_and_undo_each_other_by_their_workloads_and_fields(first, second, overlaps, undoes):
    assert (search._overlap(first, second), search._would_undo(second, search.Attempt(first, []))) == (overlaps, undoes)


@pytest.mark.parametrize(
    ("table", "own", "expected"),
    [
        ("root_causes", "node=b", True),
        ("impacts", "node=b", False),
        ("impacts", "scale web=2", True),
        ("impacts", "scale web=3", True),
    ],
)
def test_a_fix_is_not_meant_for_what_it_ends_by_accident(table, own, expected):
    assert search._is_meant_for(attempt("scale web=2"), finding("cart", table=table), candidate(own)) is expected


def test_what_makes_room_is_tried_alone_and_what_keeps_nodes_apart():
    plain, other, keeping = attempt("scale a=2"), attempt("scale b=2"), attempt("scale c=2", keeps_nodes=True)
    alone = [attempt("node=a"), attempt("add_node like=a"), attempt("set cap:pods=2", raises_quota=True)]
    groups = list(search._group_attempts([plain, *alone, keeping, other]))
    assert groups == [[keeping], [plain, other], *([item] for item in alone)]


@pytest.mark.parametrize(("count", "sizes"), [(5, [1] * 5), (6, [3, 3]), (7, [3, 4])])
def test_more_attempts_than_a_screen_holds_are_halved(count, sizes):
    assert list(map(len, search._separate([attempt() for _ in range(count)]))) == sizes


@pytest.mark.parametrize(
    ("keeps_nodes", "blamed", "shares_nodes", "nodes"),
    [
        ([False], "", False, [["a"]]),
        ([True], "", True, [[]]),
        ([False, False], "", False, [[], []]),
        ([False, False], "", True, [[], ["a"]]),
        ([False, False], "shop/web", True, [["a"], []]),
        ([False, True], "shop/cart", True, [["a"], []]),
    ],
)
def test_a_missing_node_goes_to_the_last_attempt_that_is_to_blame(keeps_nodes, blamed, shares_nodes, nodes):
    pairs = zip(NAMES, keeps_nodes, strict=False)
    group = [attempt(f"replica=shop/{name}", of=[name], keeps_nodes=keeps) for name, keeps in pairs]
    is_supplied = search._supply(
        group, Setback(NOT_READY, frozenset([blamed]), lambda: ["a"]), shares_nodes=shares_nodes
    )
    assert ([item.nodes for item in group], is_supplied) == (nodes, any(nodes))


@pytest.mark.parametrize(("count", "quotas"), [(1, [QUOTA]), (2, [{}, QUOTA])])
def test_a_quota_comes_before_nodes_and_only_for_those_that_need_it(count, quotas):
    group = [search.Attempt(fix, []) for fix in (WEB, CART)[:count]]
    assert search._supply(
        group, Setback(NOT_READY, frozenset(), lambda: ["a"], QUOTA, {CART: QUOTA}), shares_nodes=True
    )
    assert [(item.quotas, item.nodes) for item in group] == [(quota, []) for quota in quotas]


@pytest.mark.parametrize(
    ("before_s", "after_s", "label"),
    [(300.0, 0.0, FIX), (300.0, 300.0, NO_FIX), (300.0, None, TO_DO), (None, 0.0, TO_DO)],
)
def test_an_undecided_measure_says_nothing_against_a_candidate(before_s, after_s, label):
    [fix] = try_fix(question(lambda _: reply(web=after_s), reply(web=before_s)), [finding("web", WEB)])
    assert fix.label is label


@pytest.mark.parametrize(
    ("rollouts", "questions", "label"), [(2, 1, FIX), (1, 1, TO_DO), (2, 0, TO_DO), (inf, inf, FIX)]
)
def test_a_trial_takes_a_question_and_leaves_a_rollout(rollouts, questions, label):
    [fix] = try_fix(question(), [finding("web", WEB)], TrialBudget(rollouts, questions=questions))
    assert fix.label is label


@pytest.mark.parametrize(("questions", "labels"), [(0, [TO_DO, TO_DO]), (1, [FIX, FIX])])
def test_a_group_beyond_the_budget_is_not_tried_apart(questions, labels):
    fixes = try_fix(question(), [finding("web", WEB), finding("cart", CART)], TrialBudget(questions=questions))
    assert [fix.label for fix in fixes] == labels


@pytest.mark.parametrize(("run_work", "questions"), [(0, 12), (10**12, 1)])
def test_a_costly_question_is_still_asked_once(run_work, questions):
    assert search.choose_budget(run_work).questions == questions


@pytest.mark.parametrize(
    ("path", "code"), [("f.selector.pods.shop", ObjectionCode.REPLACES_NAMED_PODS), ("f", ObjectionCode.INVALID)]
)
def test_an_error_tells_whether_a_fault_names_the_replaced_pods(path, code):
    assert search._explain_error(ScenarioError(path, "no")).objection.code is code


def test_a_fix_names_the_objects_of_its_finding_that_it_does_not_help():
    [fix] = try_fix(
        question(lambda _: reply(web=0.0, mail=None)), [TrialFinding(("all",), tuple(map(downtime_of, NAMES)), [WEB])]
    )
    assert [value.measure for value in fix.findings] == [downtime_of("web")]
    assert ("shop/cart" in fix.text, "shop/mail" in fix.text) == (True, False)


def test_a_finding_that_another_fix_has_not_ended_gets_its_own_trial():
    both = candidate("replica=shop/cart", of=["web", "cart"])
    fixes = try_fix(question(), [finding("web", WEB), finding("cart", both)])
    assert [(fix.label, fix.changes) for fix in fixes] == [(FIX, WEB.changes), (FIX, both.changes)]


def test_a_candidate_that_contradicts_an_accepted_one_gives_way_to_the_next():
    for_web, undoing = candidate("replica=shop/web", "scale db=2"), candidate("replica=shop/cart", "scale db=3")
    fixes = try_fix(question(), [finding("web", for_web), finding("cart", undoing, CART)])
    assert [set(fix.changes) for fix in fixes] == [set(for_web.changes), set(CART.changes)]


def causes(*names):
    return {"root_causes": root_causes_table([root_cause(impact(name, inf)) for name in names])}


@pytest.mark.parametrize(
    ("before", "after", "code"),
    [
        (TrialReply({}, Verdict.OUTAGE), TrialReply({}, Verdict.OUTAGE), None),
        (TrialReply({}, Verdict.OUTAGE), TrialReply({}, Verdict.DATA_LOSS), ObjectionCode.HARMFUL),
        (TrialReply({}, Verdict.BLOCKED), TrialReply({}, Verdict.OUTAGE), ObjectionCode.UNBLOCKS_OUTAGE),
        (TrialReply({}), TrialReply({}, harm=NOT_READY), ObjectionCode.NOT_READY),
        (TrialReply(causes("web")), TrialReply(causes("cart")), None),
        (TrialReply(causes("web")), TrialReply(causes("web", "cart")), ObjectionCode.WORSE),
        (TrialReply(causes("web")), TrialReply(causes("web", "repaired")), None),
    ],
)
def test_a_worse_verdict_and_more_permanent_outages_are_harm(before, after, code):
    trial = search._Search(question(before=before), [], TrialBudget())
    trial._before = SimpleNamespace(down_now={"shop/repaired"})
    setback = trial._find_harm(after, None)
    assert (setback and setback.objection.code) == code


@pytest.mark.parametrize(
    ("budget", "harmful", "failed"),
    [
        (TrialBudget(), "", "ab"),
        (TrialBudget(), "a", "a"),
        (TrialBudget(failure_runs=1), "b", "a"),
        (TrialBudget.unlimited(), "", "abcd"),
    ],
)
def test_the_budget_limits_the_failures_that_look_for_harm(budget, harmful, failed):
    nodes = []
    checks = SimpleNamespace(
        compare_impacts=lambda *_: None,
        list_nodes_to_fail=lambda: iter("abcdef"),
        check_failure=lambda node, _: nodes.append(node) or (Setback(NOT_READY) if node == harmful else None),
    )
    setback = search._Search(question(), [], budget)._find_harm(reply(), checks)
    assert ("".join(nodes), bool(setback)) == (failed, harmful in nodes)


def lack_nodes(needed):
    """Return a judge of rollouts that asks for each of the nodes *needed* in turn, although the last is enough."""

    def find_setback(changes):
        copied = list_copied_nodes(changes)
        missing = [node for node in needed if node not in copied]
        return None if needed[-1] in copied else Setback(NOT_READY, find_nodes=lambda: missing[:1])

    return find_setback


@pytest.mark.parametrize(
    ("needed", "rollouts", "nodes"),
    [
        ("a", 12, ["a"]),
        ("ab", 12, ["b"]),
        ("ab", 7, ["b"]),
        ("ab", 6, ["a", "b"]),
        ("abcd", 12, ["d"]),
        ("abcde", 12, None),
    ],
)
def test_nodes_are_added_until_the_pods_run_and_spare_ones_are_dropped(monkeypatch, needed, rollouts, nodes):
    script_rollouts(monkeypatch, lack_nodes(needed))
    [fix] = try_fix(question(), [finding("web", WEB)], TrialBudget(rollouts))
    assert (list_copied_nodes(fix.changes) if fix.label is FIX else None) == nodes


def test_those_that_are_not_to_blame_for_a_setback_stay_together(monkeypatch):
    blame = Setback(NOT_READY, frozenset({"shop/cart"}))
    rollouts = script_rollouts(monkeypatch, lambda changes: blame if CART.changes[0] in changes else None)
    findings = [finding(name, candidate(f"replica=shop/{name}", of=[name])) for name in NAMES]
    assert [fix.label for fix in try_fix(question(), findings)] == [FIX, NO_FIX, FIX]
    assert list(map(len, rollouts)) == [3, 2, 1]


@pytest.mark.parametrize(("likes", "label"), [(["a"], FIX), ([], NO_FIX)])
def test_the_last_of_the_fixes_that_only_fit_apart_gets_a_node_or_is_withdrawn(monkeypatch, likes, label):
    def find_setback(changes):
        return Setback(NOT_READY, find_nodes=lambda: likes) if len(changes) == 2 else None

    script_rollouts(monkeypatch, find_setback)
    web, cart = try_fix(question(), [finding("web", WEB), finding("cart", CART)])
    assert (web.changes, cart.label, list_copied_nodes(cart.changes)) == (WEB.changes, label, likes)
