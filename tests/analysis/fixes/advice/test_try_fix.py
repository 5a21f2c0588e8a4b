"""``try_fix`` with the question of ``lose``, and candidates that are written by hand."""

import weakref

import pytest

import gxsim
from gxsim.analysis.base.change import Change, format_options
from gxsim.analysis.base.fix_table import Fix, Label, Measure, TrialTerms
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.advice.candidate import TrialFinding, read_measure
from gxsim.analysis.fixes.advice.question import Question, TrialReply
from gxsim.analysis.fixes.advice.trial_checks import ClusterChecks
from gxsim.analysis.fixes.advice.try_fix import TrialBudget, try_fix
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.fixes.remediation.fixes import Objection, ObjectionCode
from gxsim.util.gc_tuning import collector_paused
from tests.support import builders as k8s


def app(name, nodes, cpu="1"):
    deployment = k8s.deployment(f"shop/{name}", len(nodes), cpu=cpu)
    return [*k8s.running(deployment, nodes), k8s.service(f"shop/{name}")]


def nodes(**cpus):
    return k8s.snapshot(*(k8s.node(name, cpu=cpu) for name, cpu in cpus.items()))


def replica(name, **options):
    changes = Change("changes", f"replica=shop/{name}"), Change("changes", f"spread=shop/{name}")
    return Fix(
        Label.TO_DO,
        f"Run 2 replicas of {name}",
        changes=changes,
        workloads=frozenset({f"shop/{name}"}),
        terms=TrialTerms(**options),
    )


def outage(name, *candidates):
    return TrialFinding((name,), (Measure("root_causes", "downtime_s", (("object", f"shop/{name}"),)),), candidates)


def try_for_loss(case, *findings, budget=None, asked=None):
    case = case if isinstance(case, gxsim.Case) else gxsim.load(case)

    def reply(changed_case):
        result = gxsim.lose(changed_case, "a", advise=False)
        return TrialReply(result.tables, result.verdict, result.impacts)

    def ask(changed):
        if asked is not None:
            asked.append(changed)
        return reply(changed.case)

    return try_fix(Question(case, reply(case), ask, can_advise=True), findings, budget)


ROOMY = [*nodes(a="4", b="6", c="8"), *app("web", ["a"]), *app("cart", ["a"])]


def test_fixes_that_pass_share_one_rollout_and_keep_their_own_options():
    asked = []
    web, cart = try_for_loss(ROOMY, outage("web", replica("web")), outage("cart", replica("cart")), asked=asked)
    assert (web.label, web.changes, cart.changes) == (Label.FIX, replica("web").changes, replica("cart").changes)
    assert web.findings[0].before > web.findings[0].after == 0
    assert len(asked) == 1


def test_the_worst_finding_keeps_its_trial_if_another_fix_spoils_the_only_question():
    case, asked = gxsim.load(ROOMY), []

    def ask(changed):
        asked.append(changed)
        harm = Objection(ObjectionCode.WORSE, "shop/db") if replica("cart").changes[0] in changed.changes else None
        return TrialReply(gxsim.lose(changed.case, "a", advise=False).tables, harm=harm)

    question = Question(case, TrialReply(gxsim.lose(case, "a", advise=False).tables), ask)
    findings = [outage("web", replica("web")), outage("cart", replica("cart"))]
    web, cart = try_fix(question, findings, TrialBudget(questions=1))
    assert (web.label, cart.label, len(asked)) == (Label.FIX, Label.TO_DO, 2)


def test_a_candidate_without_a_gain_gives_way_to_the_next():
    useless = Fix(Label.TO_DO, "Add a PDB", changes=(Change("changes", "budget=shop/web"),))
    [fix] = try_for_loss(ROOMY, outage("web", useless, replica("web")))
    assert (fix.label, fix.changes) == (Label.FIX, replica("web").changes)
    failed, manual = try_for_loss(ROOMY, outage("web", useless, Fix(Label.TO_DO, "Free the disk")))
    assert (failed.label, manual.label, manual.text) == (Label.NO_FIX, Label.TO_DO, "Free the disk.")


def test_a_replica_that_takes_the_headroom_of_another_workload_gets_a_node_first():
    cluster = [*nodes(a="1500m", b="2500m", c="2100m"), *app("web", ["a"]), *app("checkout", ["c"], cpu="2")]
    [fix] = try_for_loss(cluster, outage("web", replica("web")))
    assert fix.label is Label.FIX
    assert "--with node=" in format_options(fix.changes)
    fixed = apply_changes(gxsim.load(cluster), fix.changes)
    assert gxsim.lose(fixed, "c", advise=False).verdict == "outage"
    assert gxsim.lose(cluster, "c", changes="replica=shop/web", advise=False).verdict == "permanent-outage"


def test_a_full_quota_is_raised_first():
    quota = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": "2"}})
    [fix] = try_for_loss([*ROOMY, quota], outage("web", replica("web")))
    assert fix.label is Label.FIX
    assert fix.changes[0].value.startswith("shop/quota/cap:spec.hard[pods]=")


def test_what_was_not_tried_promises_no_gain():
    invalid = Fix(Label.TO_DO, "Scale it", changes=(Change("scale", "shop/absent=2"),))
    for candidate, budget, reason in [
        (replica("web"), TrialBudget(0, 0), "without --advise"),
        (replica("web", obstacle="its limit is unknown"), None, "its limit is unknown"),
        (invalid, None, "could not apply it"),
    ]:
        [fix] = try_for_loss(ROOMY, outage("web", candidate), budget=budget)
        assert (fix.label, fix.findings) == (Label.TO_DO, ())
        assert reason in f"{fix.text} {fix.note}"


def test_findings_that_one_candidate_ends_share_its_fix():
    both = Fix(Label.TO_DO, "Run 2 of each", changes=(*replica("web").changes, *replica("cart").changes))
    [fix] = try_for_loss(ROOMY, outage("web", both), outage("cart", replica("cart")))
    assert (fix.subjects, len(fix.findings)) == (("web", "cart"), 2)


def test_a_candidate_is_merged_with_the_changes_of_the_user_in_their_order():
    case, asked = apply_changes(gxsim.load(ROOMY), {"remove_node": "b"}), []
    try_for_loss(case, outage("web", replica("web")), asked=asked)
    revision = asked[0].revision
    assert [step.option for step in revision.since(revision.origin)] == ["changes", "remove_node"]


def test_a_finding_that_its_shared_candidate_does_not_help_gets_no_second_trial():
    asked = []
    web, cart = try_for_loss(ROOMY, outage("web", replica("web")), outage("cart", replica("web")), asked=asked)
    assert (web.label, cart.label) == (Label.FIX, Label.NO_FIX)
    assert len(asked) == 1


@pytest.mark.parametrize("undoes", [True, False])
def test_a_fix_that_undoes_an_earlier_one_is_withdrawn(undoes):
    pin = Change("set", "shop/web:spec.template.spec.nodeSelector.disk=ssd")
    for_web = Fix(
        Label.TO_DO,
        "Run 3 replicas of web",
        changes=(Change("scale", "shop/web=3"),),
        workloads=frozenset({"shop/web"}),
    )
    changes = (pin, *replica("cart").changes) if undoes else replica("cart").changes
    for_cart = Fix(
        Label.TO_DO, "Run 2 replicas of cart", changes=changes, workloads=frozenset({"shop/cart", "shop/web"})
    )
    hosts = k8s.snapshot(k8s.node("a", cpu="8", labels={"disk": "ssd"}), k8s.node("b", cpu="6"), k8s.node("c"))
    cluster = [*hosts, *app("web", ["a"]), *app("cart", ["a"])]

    findings = [outage("web", for_web), outage("cart", for_cart)]

    def ask(case):  # only the measures, so that no other check objects to the pin
        tables = gxsim.lose(case, "a", advise=False).tables
        return TrialReply({}, measured={item.measures[0]: read_measure(item.measures[0], tables) for item in findings})

    case = gxsim.load(cluster)
    web, cart = try_fix(Question(case, ask(case), lambda changed: ask(changed.case), checks_cluster=False), findings)
    assert (web.label, cart.label) == (Label.FIX, Label.NO_FIX if undoes else Label.FIX)
    assert (str(Objection(ObjectionCode.CONFLICTS)) in cart.text) == undoes


@pytest.mark.parametrize(
    ("before", "after", "label"),
    [
        (Verdict.AT_RISK, Verdict.OUTAGE, Label.NO_FIX),
        (Verdict.AT_RISK, Verdict.AT_RISK, Label.FIX),
        (Verdict.BLOCKED, Verdict.OUTAGE, Label.NO_FIX),
        (None, Verdict.OUTAGE, Label.FIX),
        (Verdict.AT_RISK, None, Label.FIX),
    ],
)
def test_a_gain_is_no_fix_if_the_verdict_is_known_to_get_worse(before, after, label):
    finding = outage("web", replica("web"))
    [measure] = finding.measures
    question = Question(
        gxsim.load(ROOMY),
        TrialReply({}, before, measured={measure: 300.0}),
        lambda _: TrialReply({}, after, measured={measure: 0.0}),
        can_advise=True,
        checks_cluster=False,
    )
    assert [fix.label for fix in try_fix(question, [finding])] == [label]


def test_many_fixes_that_fail_together_are_tried_in_halves():
    names, asked = [f"app{number}" for number in range(8)], []
    apps = [item for name in names for item in app(name, ["a"], cpu="100m")]
    invalid = Fix(Label.TO_DO, "Scale it", changes=(Change("scale", "shop/absent=2"),))
    findings = [outage(name, invalid if name == "app7" else replica(name)) for name in names]
    fixes = try_for_loss([*nodes(a="4", b="6", c="8"), *apps], *findings, budget=TrialBudget.unlimited(), asked=asked)
    assert [fix.label for fix in fixes] == [*[Label.FIX] * 7, Label.TO_DO]
    assert [len(changed.findings) for changed in asked] == [4, 1, 1, 1]


@pytest.mark.parametrize(
    ("before", "adds_standby", "label"),
    [(Verdict.BLOCKED, True, Label.TO_DO), (Verdict.BLOCKED, False, Label.NO_FIX), (Verdict.OK, True, Label.NO_FIX)],
)
def test_a_standby_that_unblocks_a_drain_is_advised_despite_its_switchover(before, adds_standby, label):
    finding = outage("web", replica("web", adds_standby=adds_standby))
    [measure] = finding.measures
    question = Question(
        gxsim.load(ROOMY),
        TrialReply({}, before, measured={measure: 300.0}),
        lambda _: TrialReply({}, Verdict.OUTAGE, measured={measure: 0.0}),
        checks_cluster=False,
    )
    assert [fix.label for fix in try_fix(question, [finding])] == [label]


@pytest.mark.parametrize("is_undo", [True, False])
def test_an_undo_names_the_quota_that_was_tried_before_it(is_undo):
    useless = replica("cart", raises_quota=True)
    [fix] = try_for_loss(ROOMY, outage("web", useless, replica("web", is_undo=is_undo)))
    assert (fix.label, fix.changes) == (Label.FIX, replica("web").changes)
    assert (useless.text in fix.text) == is_undo


def test_a_rollout_that_lacks_a_node_is_freed_before_the_next_one(monkeypatch):
    states, kept, check_pods = [], [], ClusterChecks.check_pods

    def count_and_check(checks):
        kept.append(sum(state() is not None for state in states))
        states.append(weakref.ref(checks.new.start.state))
        return check_pods(checks)

    monkeypatch.setattr(ClusterChecks, "check_pods", count_and_check)
    with collector_paused():
        try_for_loss([*nodes(a="4", b="1"), *app("web", ["a"], cpu="3")], outage("web", replica("web")))
    assert kept[:2] == [0, 0]
