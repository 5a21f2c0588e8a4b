"""The reason of a proposed exception, and which judgements need one."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.failures.targets.proposals import explain_cause
from gxsim.analysis.failures.targets.root_causes import find_root_causes
from gxsim.commands.failures.survive.written_plan import _is_open
from tests.support import builders as b
from tests.support.suites import component


@pytest.fixture(scope="module")
def cause():
    """The outage of a single replica."""
    nodes = [b.node("a", cpu="2", zone="a"), b.node("b", cpu="8", zone="b")]
    result = gxsim.survive([*nodes, *component("shop/web", "web", 1)], sizes=1, score=False, advise=False)
    return find_root_causes(result.judge, result.assessment.failures, _is_open)[0]


def test_a_cause_that_harms_only_others_says_so(cause):
    indirect = replace(cause, own=(), dependants=cause.own)
    assert explain_cause(indirect) == "what depends on it misses a target" != explain_cause(cause)


def test_a_known_reason_explains_only_downtime(cause):
    reasons = {str(cause.lead.impact.root_object): "one licence"}
    degraded = replace(cause.lead, impact=replace(cause.lead.impact, effect=Effect.PODS_MISSING))
    assert explain_cause(cause, reasons) == "one licence"
    assert explain_cause(replace(cause, own=(degraded,)), reasons) == "pods missing"


@pytest.mark.parametrize(("status", "is_open"), [(Status.UNTARGETED, True), (Status.ACCEPTED, False)])
def test_missing_pods_need_an_exception_even_if_their_verdict_is_ok(cause, status, is_open):
    impact = replace(cause.lead.impact, effect=Effect.PODS_MISSING, severity=Verdict.OK)
    judgement = replace(cause.lead, impact=impact, status=status)
    assert (judgement.verdict, _is_open(judgement)) == (Verdict.OK, is_open)
