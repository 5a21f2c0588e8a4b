"""A spent budget leaves the kind of answer as it is, and like risks share a block."""

from types import SimpleNamespace

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, list_fixes
from gxsim.analysis.base.runs.work_budget import DEFAULT_WORK
from gxsim.analysis.failures.outage.damage import ONE_NODE, TWO_NODES, ZONES, EvaluationMethod
from gxsim.analysis.failures.targets.risk_records import has_like_victims
from gxsim.analysis.fixes.advice.try_fix import MAX_ROLLOUTS, choose_budget
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.report.render import render
from gxsim.model.base.object_ref import ObjectRef
from tests.support import builders as b

NODES = [b.node(name, cpu=cpu, zone=zone) for name, cpu, zone in zip("abcd", "4868", "xxyy", strict=True)]


@pytest.fixture
def without_budget(monkeypatch):
    monkeypatch.setattr("gxsim.commands.failures.survive.assess.SWEEP_WORK", 0)
    monkeypatch.setattr("gxsim.commands.failures.survive.damage_search.PRINTED_ROWS", 0)


def app(key, nodes, image="web:1", calls="", **options):
    env = {"env": [{"name": "BACKEND_URL", "value": f"http://{calls}"}]} if calls else {}
    containers = [b.container(image=image, cpu="100m", **env)]
    return [*b.running(b.deployment(key, len(nodes), containers=containers, **options), nodes), b.service(key)]


def tenant(namespace, node, client_image="web:1", client="web"):
    return [*app(f"{namespace}/api", node, "api:1"), *app(f"{namespace}/{client}", "cd", client_image, calls="api")]


def survive(*objects, **options):
    return gxsim.survive(b.snapshot(*NODES, *objects), score=False, **options)


def list_methods(result):
    return {damage.failure.name: damage.method for damage in result.damages if damage.kind == ONE_NODE}


@pytest.mark.slow
@pytest.mark.usefixtures("without_budget")
@pytest.mark.parametrize("brief", [True, False])
def test_without_a_budget_zones_durations_and_fixes_remain_and_pairs_go(brief):
    result = survive(*app("shop/web", "a"), *app("shop/api", "c", "api:1"), brief=brief)
    assert (result.asked[ZONES], result.count(TWO_NODES, EvaluationMethod.SIMULATED)) == (2, 0)
    assert [bool(cause.lead.downtime_s) for cause in result.assessment.open_causes] == [True, True]
    assert {fix.label for fix in list_fixes(result.fixes)} == {Label.FIX}


@pytest.mark.slow
@pytest.mark.usefixtures("without_budget")
@pytest.mark.parametrize(
    ("namespace", "brief", "is_timed"), [("shop", True, False), ("shop", False, True), ("qa", True, True)]
)
def test_a_brief_answer_times_only_the_outages_that_it_lists(namespace, brief, is_timed):
    result = survive(*app(f"{namespace}/web", "a"), *app("staging/web", "c"), sizes=1, advise=False, brief=brief)
    methods = list_methods(result)
    assert methods["a"] is EvaluationMethod.SIMULATED
    assert methods["c"] is (EvaluationMethod.SIMULATED if is_timed else EvaluationMethod.SCREENED)


@pytest.mark.parametrize(
    ("run_work", "questions"), [(0, MAX_ROLLOUTS), (DEFAULT_WORK // 3, 3), (100 * DEFAULT_WORK, 1)]
)
def test_a_costly_question_is_repeated_less_but_at_least_once(run_work, questions):
    assert choose_budget(run_work).questions == questions


@pytest.mark.slow
@pytest.mark.parametrize(("brief", "namespaces"), [(True, {"shop"}), (False, {"shop", "staging"})])
@pytest.mark.parametrize("command", ["survive", "lose"])
def test_a_brief_answer_proposes_fixes_only_for_its_blocks(command, brief, namespaces):
    objects = b.snapshot(*NODES, *app("shop/web", "a"), *app("staging/web", "a"))
    options = {"targets": "a"} if command == "lose" else {"sizes": 1, "score": False}
    result = getattr(gxsim, command)(objects, advise=False, brief=brief, **options)
    assert {key.partition("/")[0] for fix in list_fixes(result.fixes) for key in fix.workloads} == namespaces


@pytest.mark.slow
def test_tenants_share_a_block_and_a_tried_fix_but_keep_their_rows():
    result = survive(*tenant("one", "a"), *tenant("two", "b", "web:2"), *tenant("six", "b", client="ui"), sizes=1)
    [risk] = render(result).risks
    assert sorted(risk.subjects) == ["one/api", "six/api", "two/api"]
    assert risk.breaks.startswith(f"For {risk.name}: ")
    assert [(fix.label, sorted(fix.workloads)) for fix in risk.fixes] == [(Label.FIX, sorted(risk.subjects))]
    assert sorted(str(cause.object) for cause in result.assessment.open_causes) == sorted(risk.subjects)


@pytest.mark.slow
@pytest.mark.parametrize(
    "other",
    [
        tenant("two", "b", "billing:1"),
        [*tenant("two", "b"), *app("two/admin", "cd", calls="api")],
        tenant("two-staging", "b"),
    ],
    ids=["other software", "more victims", "less important"],
)
def test_risks_that_break_different_things_stay_apart(other):
    risks = render(survive(*tenant("one", "a"), *other, sizes=1, advise=False)).risks
    assert [len(risk.subjects) for risk in risks] == [1, 1]


@pytest.mark.slow
def test_check_times_every_outage_in_production(monkeypatch):
    monkeypatch.setattr("gxsim.commands.changes.review.base.inspection.MAX_MINOR_FAILURES", 0)
    result = gxsim.check(b.snapshot(*NODES, *app("shop/web", "a"), *app("staging/web", "c")))
    is_timed = {str(cause.object): bool(cause.lead.downtime_s) for cause in result.problems.failures.open_causes}
    assert is_timed == {"shop/web": True, "staging/web": False}


@pytest.mark.parametrize(
    ("name", "service", "is_like"),
    [("two/web", "two/db", True), ("two/web", "two/mq", False), ("two/ui", "two/db", False)],
)
def test_a_fix_for_a_namesake_may_name_its_own_objects(name, service, is_like):
    first = Proposal(Remedy.DEPENDENCY_FIRST, "one/web", {"service": "one/db", "command": "logs of web-1"})
    other = Proposal(Remedy.DEPENDENCY_FIRST, name, {"service": service, "command": "logs of web-2"})
    assert first.is_like(other) is is_like


@pytest.mark.slow
@pytest.mark.parametrize(("name", "is_deferred"), [("api", True), ("auth", False)])
def test_a_tenant_that_cannot_share_a_block_follows_other_kinds_of_risk(name, is_deferred):
    other = [*app(f"two/{name}", "b", "api:1"), *app("two/web", "cd", "billing:1", calls=name)]
    risks = render(survive(*tenant("one", "a"), *other, *app("zoo/wiki", "a", "wiki:1"), sizes=1, advise=False)).risks
    assert (risks[1].name == "zoo/wiki") is is_deferred
    assert all(risk.fixes for risk in risks)


def test_tenants_whose_pods_keep_exiting_share_a_block():
    objects = []
    for namespace in ("one", "two", "six"):
        *owners, healthy, pod = b.running(b.deployment(f"{namespace}/web", 2), "ab")
        state = {"waiting": {"reason": "CrashLoopBackOff"}}
        pod["metadata"]["name"] = f"web-{namespace}"
        pod["status"]["conditions"] = [{"type": "Ready", "status": "False"}]
        pod["status"]["containerStatuses"] = [{"name": "main", "ready": False, "restartCount": 9, "state": state}]
        objects += [*owners, healthy, pod]
    first = render(gxsim.check(b.snapshot(*NODES, *objects))).risks[0]
    assert sorted(first.subjects) == ["one/web", "six/web", "two/web"]
    assert "Do the same for six/web and two/web" in first.fixes[0].text


@pytest.mark.parametrize("max_groups", [1, 2])
def test_a_brief_answer_has_a_limit_on_its_groups(monkeypatch, max_groups):
    monkeypatch.setattr("gxsim.analysis.fixes.advice.risk_fixes.MAX_BRIEF_GROUPS", max_groups)
    objects = b.snapshot(*NODES, *tenant("one", "a"), *app("zoo/wiki", "a", "wiki:1"))
    result = gxsim.lose(objects, "a", advise=False, brief=True)
    assert len({key for fix in list_fixes(result.fixes) for key in fix.workloads}) == max_groups


def stub_risk(key, victim="", fallout="web"):
    subject, victims = ObjectRef("Deployment", *key.split("/")), {victim} - {""}
    return SimpleNamespace(subject=subject, keys={key}, victims=victims, fallout=fallout)


@pytest.mark.parametrize(
    ("other", "is_like"),
    [
        (stub_risk("two/db", "two/web"), True),
        (stub_risk("two/db", "two/web", fallout="billing"), False),
        (stub_risk("one/cache", "one/web"), False),
        (stub_risk("one/web", "one/proxy", fallout="proxy"), True),
        (stub_risk("one/web"), True),
        (stub_risk("two/db"), False),
    ],
    ids=["tenant", "other fallout", "same namespace", "chain", "end of a chain", "no victims"],
)
def test_risks_with_victims_are_alike_only_as_copies_or_in_a_chain(other, is_like):
    risk = stub_risk("one/db", "one/web")
    assert has_like_victims(risk, other) is has_like_victims(other, risk) is is_like
