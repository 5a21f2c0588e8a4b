"""What ``survive`` proposes beside its risks, and what a written plan keeps."""

from math import inf
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.failures.survive import fixes, written_plan
from gxsim.commands.failures.survive.fixes import LUCK, ONLY_NODE, list_survival_risks
from gxsim.commands.failures.survive.spot import _find_downtime_s, list_other_outages, list_spot_risks
from gxsim.commands.failures.survive.written_plan import _is_open, propose_for_plan
from tests.support.cases.survivals import CART, DB, get_situation
from tests.support.survivals import SCREENED, at_risk, down, missing, outcome, overloaded, survival

STORE = down("store", inf)


@pytest.mark.parametrize(
    ("outcomes", "options", "subjects"),
    [
        ({"x": [DB]}, {}, ["shop/db"]),
        ({"x": [overloaded("web")]}, {}, ["shop/web"]),
        ({"x": [DB]}, {"limit": "10m"}, []),
        ({"eu": [DB]}, {}, []),
    ],
)
def test_a_zone_is_a_risk_only_without_targets(outcomes, options, subjects):
    assert [str(risk.subject) for risk in list_survival_risks(survival(outcomes, **options))] == subjects


@pytest.mark.parametrize(
    ("impacts", "options", "stores", "others"),
    [
        ([STORE], {}, ["shop/store"], []),
        ([STORE, down("web", inf, needs="store"), down("mail")], {}, ["shop/store"], ["shop/mail"]),
        ([down("store", needs="mail"), down("mail")], {}, [], ["shop/mail", "shop/store"]),
        ([STORE], {"limit": "10m"}, [], ["shop/store"]),
        ([STORE, down("mail")], {"accept": ["shop/store"]}, [], ["shop/mail"]),
        ([down("qa/preview")], {}, [], []),
    ],
)
def test_only_a_store_gets_a_risk_for_a_reclaim(impacts, options, stores, others):
    result = survival({"spot": impacts}, cluster="spot", **options)
    assert [risk.workload.key for risk in list_spot_risks(result)] == stores
    assert [impact.name for impact in list_other_outages(result)] == others


@pytest.mark.parametrize(
    ("outcomes", "downtime_s"),
    [
        ({"a": [CART], "b": [down("cart", 100.0), DB]}, 300.0),
        ({"a": outcome(down("cart", None), method=SCREENED)}, inf),
        ({"a": [at_risk("cart")]}, 0.0),
    ],
)
def test_the_downtime_in_a_reclaim_is_the_longest(outcomes, downtime_s):
    assert _find_downtime_s("shop/cart", survival(outcomes).damages) == downtime_s


@pytest.mark.parametrize(
    ("situation", "is_thorough", "subjects"),
    [
        ("safe", True, []),
        ("one-node", False, [ONLY_NODE, "Spot"]),
        ("luck", False, ["Spot", LUCK]),
        ("luck-and-missed", False, ["Spot"]),
        ("luck-and-missed", True, ["Spot", LUCK]),
    ],
)
def test_findings_that_belong_to_no_risk(monkeypatch, situation, is_thorough, subjects):
    monkeypatch.setattr(fixes, "list_spot_findings", lambda *_: [SimpleNamespace(subjects=("Spot",))])
    result = get_situation(situation)
    search = MagicMock(budget=SimpleNamespace(is_unlimited=is_thorough), fills_screen=False)
    findings = fixes._list_other_findings(result, search, MagicMock(start=result.start))
    assert [finding.subjects[0] for finding in findings] == subjects


@pytest.mark.parametrize(
    ("impact", "limit", "is_open"),
    [
        (CART, "310s", False),
        (CART, "309s", True),
        (CART, None, True),
        (missing("web", severity=Verdict.OK), None, True),
    ],
)
def test_a_target_that_is_barely_met_needs_an_exception_too(impact, limit, is_open):
    (judgement,) = survival({"a": [impact]}, limit=limit).assessment.judgements
    assert _is_open(judgement) == is_open


@pytest.mark.parametrize(
    ("hidden", "names", "runs"),
    [([], ["shop/cart"], 2), ([DB], ["shop/cart", "shop/db"], 3)],
)
def test_exceptions_are_extended_by_what_they_uncover(hidden, names, runs):
    suites = []

    def rerun(suite):
        suites.append(suite)
        accepted = [entry.object for entry in suite.exceptions]
        return survival({"a": [CART], "b": hidden if accepted else []}, accept=accepted)

    exceptions, verdict = propose_for_plan([rerun], survival().judge.suite, SimpleNamespace(decisions=()))
    assert ([entry.object for entry in exceptions], verdict, len(suites)) == (names, Verdict.OK, runs)


@pytest.mark.parametrize(
    ("is_written", "is_verified", "is_deployed", "trial"),
    [(False, True, True, "plan"), (True, True, True, "source"), (True, True, False, None), (True, False, True, None)],
)
def test_a_trial_is_reused_only_if_it_began_with_the_written_cluster(
    monkeypatch, is_written, is_verified, is_deployed, trial
):
    monkeypatch.setattr(written_plan, "is_deployed", lambda _: is_deployed)
    change = SimpleNamespace(
        written=is_written, verification=SimpleNamespace(measured="source") if is_verified else None
    )
    assert written_plan._find_measured_trial(SimpleNamespace(measured="plan", case=None), change) == trial


@pytest.mark.parametrize(
    ("cluster", "affordable", "seeds"), [("manifests", 4, [2, 3]), ("manifests", 3, []), ("shop", 4, [])]
)
def test_exceptions_must_hold_for_other_placements_of_manifests(monkeypatch, cluster, affordable, seeds):
    monkeypatch.setattr(written_plan, "count_affordable_nodes", lambda _: affordable)
    result = survival(cluster=cluster)
    assert [case.scenario.seed for case in written_plan._list_other_seeds(result, result.start.case)] == seeds
