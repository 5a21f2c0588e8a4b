"""An answer asks for dependencies only where knowing them would decide a target."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.fixes.advice.needs import list_dependency_needs
from tests.support import builders as k8s


@pytest.fixture(scope="module")
def assessment():
    nodes = k8s.snapshot(k8s.node("a", cpu="2"), k8s.node("b", cpu="4"))
    web = [*k8s.running(k8s.deployment("shop/web"), ["a"]), k8s.service("shop/web")]
    return gxsim.lose([*nodes, *web], "a", max_downtime="1m", advise=False).assessment


@pytest.mark.parametrize(
    ("effect", "status", "names"),
    [
        (Effect.AT_RISK, Status.UNDECIDED, [["shop/web"]]),
        (Effect.AT_RISK, Status.MET, []),
        (Effect.AT_RISK, Status.ACCEPTED, []),
        (Effect.AT_RISK, Status.VIOLATED, []),
        (Effect.DOWN, Status.UNDECIDED, []),
    ],
)
def test_only_an_undecided_risk_needs_its_dependencies_declared(assessment, effect, status, names):
    [failure], judgement = assessment.failures, assessment.judgements[0]
    judgement = replace(judgement, impact=replace(judgement.impact, effect=effect), status=status, unknown_start=None)
    changed = replace(assessment, failures=(failure._replace(judgements=(judgement,)),))
    assert [need.names for need in list_dependency_needs(changed)] == names
