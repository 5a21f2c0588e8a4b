"""Which failures a trial repeats, and why a fix has none."""

from types import SimpleNamespace

import pytest

import gxsim
from gxsim.analysis.remediation.advice_tables import AdviceTables
from gxsim.analysis.remediation.fixes import Objection, ObjectionCode
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.recommendation import Untried
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.remediation.risk_trials import explain_untried, find_replay
from gxsim.analysis.targets.root_causes import Harm
from gxsim.commands.report.render import render
from tests.support import builders as k8s
from tests.support.paths import ROOT


class PlainFailure(AdviceTables):
    is_plain_failure, only_stops_nodes, rerun, from_s = True, True, None, 0.0

    def __init__(self):
        pass


@pytest.mark.parametrize(
    ("event", "is_replayed"),
    [
        (SimpleNamespace(nodes=(0,), is_zonal=False, selector=""), False),
        (SimpleNamespace(nodes=(0, 1), is_zonal=True, selector=""), False),
        (SimpleNamespace(nodes=(0, 1), is_zonal=False, selector=""), True),
        (SimpleNamespace(nodes=(0, 1), is_zonal=True, selector="pool=a"), True),
        (None, True),
    ],
)
def test_only_the_failure_of_one_node_or_zone_needs_no_replay(event, is_replayed):
    assert (find_replay(event, PlainFailure()) is not None) == is_replayed


@pytest.mark.parametrize(
    ("proposal", "untried"),
    [
        (Proposal(Remedy.BACKUP, "db"), None),
        (Proposal(Remedy.THIRD_SITE, "db"), Untried.OUTSIDE_INPUT),
        (Proposal(Remedy.ONE_ZONE, "db"), Untried.NEEDS_DECISION),
        (Proposal(Remedy.DECISION, "db", objections=(Objection(ObjectionCode.OPERATOR_OWNED),)), None),
    ],
)
def test_the_reason_why_a_fix_has_no_trial(proposal, untried):
    assert explain_untried(SimpleNamespace(harm=Harm.OUTAGE), proposal) is untried


@pytest.mark.parametrize("has_deployment", [True, False])
def test_a_fix_is_tried_only_if_the_input_has_its_workload(has_deployment):
    web = k8s.running(k8s.deployment("shop/web"), ["a"])
    exported = [obj for obj in web if has_deployment or obj["kind"] == "Pod"]
    nodes = k8s.snapshot(k8s.node("a", cpu="2"), k8s.node("b", cpu="4"))
    result = gxsim.lose([*nodes, *exported, k8s.service("shop/web")], "a")
    [risk] = render(result).risks
    assert ("could not apply it" in str(risk.fix)) != has_deployment


@pytest.mark.slow
@pytest.mark.parametrize(("node", "gain"), [("worker-2", "until uncordon → ~10s"), ("worker-1", "→ none")])
def test_a_drain_gives_no_credit_for_moving_the_primary_but_does_for_a_second_replica(node, gain):
    [risk] = render(gxsim.drain(ROOT / "docs" / "example" / "shop.yaml", node)).risks
    assert gain in risk.fix
