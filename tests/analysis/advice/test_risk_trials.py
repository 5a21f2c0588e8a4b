"""Which failures a trial repeats, and why a fix has none."""

import math
from types import SimpleNamespace

import pytest

import gxsim
from gxsim.analysis.advice import risk_trials
from gxsim.analysis.advice.advice_tables import AdviceTables, skip_trials
from gxsim.analysis.advice.risk_trials import RiskTrials, _read_outcome, explain_untried, find_replay, list_fixes
from gxsim.analysis.remediation.fixes import Objection, ObjectionCode, Shorthand
from gxsim.analysis.remediation.plan import Gain
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.recommendation import Untried
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.targets.root_causes import Harm
from gxsim.commands.report.render import render
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.base.object_ref import ObjectRef
from tests.support import builders as k8s
from tests.support.cases.remedy_clusters import DISKS, store
from tests.support.paths import ROOT

WEB = ObjectRef("Deployment", "shop", "web")
REPLICA = Shorthand(Remedy.REPLICA, ObjectTarget(kind="Deployment", name="web", namespace="shop"))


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
        (Proposal(Remedy.CHANGE, "db", fixes=(REPLICA,), replicas=2), Untried.NOT_ASKED),
        (Proposal(Remedy.DECISION, "db", objections=(Objection(ObjectionCode.ONE_MEMBER),)), Untried.OUTSIDE_INPUT),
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
@pytest.mark.parametrize(("node", "gain"), [("worker-2", "cuts the downtime to ~10s"), ("worker-1", "→ none")])
def test_a_drain_gives_no_credit_for_moving_the_primary_but_does_for_a_second_replica(node, gain):
    [risk] = render(gxsim.drain(ROOT / "docs" / "example" / "shop.yaml", node)).risks
    assert gain in risk.fix


def test_only_an_outage_needs_a_reason_for_having_no_trial():
    assert explain_untried(SimpleNamespace(harm=Harm.DATA_LOSS), Proposal(Remedy.THIRD_SITE, "db")) is None


def test_a_fix_is_simulated_whole_or_not_at_all():
    replica = Proposal(Remedy.CHANGE, "shop/web", fixes=(REPLICA,))
    new_node = Shorthand(Remedy.ADD_NODE, ObjectTarget(kind="Node", name="a"))
    nodes = Proposal(Remedy.ADD_NODE, "shop/web", fixes=(new_node,), like="a", times=2)
    kinds = [fix.kind for fix in list_fixes(replica.followed_by(nodes))]
    assert kinds == [Remedy.ADD_NODE, Remedy.ADD_NODE, Remedy.REPLICA]
    assert list_fixes(replica.followed_by(Proposal(Remedy.BACKUP, "shop/web"))) == ()


def read_outcome(before_s=360.0, after_s=None, rejected=(), *, is_tried=True):
    objections = {position: Objection(code) for position, code in enumerate(rejected)}
    advice = SimpleNamespace(
        downtime_s=before_s,
        after_s=after_s,
        rejected=objections,
        is_tried=is_tried,
        subject=None,
        fixes=(),
        quota_limits={},
    )
    return _read_outcome(WEB, SimpleNamespace(advice=advice, candidates=SimpleNamespace(is_hit=lambda _: False)))


@pytest.mark.parametrize(
    ("before_s", "after_s", "is_gain"),
    [
        (360.0, 329.0, True),
        (360.0, 330.0, False),  # random timing alone can save 30s
        (20.0, 9.0, True),  # but not half of a short outage
        (20.0, 10.0, False),
        (2.0, 0.0, True),
        (None, 3600.0, True),
        (None, math.inf, False),
    ],
)
def test_a_gain_must_exceed_the_noise(before_s, after_s, is_gain):
    outcome = read_outcome(before_s, after_s)
    if is_gain:
        assert isinstance(outcome, Gain)
        assert (outcome.victim, outcome.before_s, outcome.after_s) == (WEB, before_s, after_s)
    else:
        assert outcome == Objection(ObjectionCode.NO_GAIN)


@pytest.mark.parametrize(
    ("rejected", "is_tried", "outcome"),
    [
        ([], True, Untried.OVER_BUDGET),
        ([ObjectionCode.OVER_BUDGET], True, Untried.OVER_BUDGET),
        ([ObjectionCode.NOT_READY], False, Untried.OVER_BUDGET),
        (
            [ObjectionCode.NOT_READY, ObjectionCode.WORSE, ObjectionCode.OVER_BUDGET],
            True,
            Objection(ObjectionCode.WORSE),
        ),
        ([ObjectionCode.INVALID], True, Untried.NOT_APPLICABLE),
        ([ObjectionCode.REPLACES_NAMED_PODS], True, Untried.NAMED_PODS),
    ],
)
def test_a_limit_of_the_simulation_is_no_objection_to_a_fix(rejected, is_tried, outcome):
    assert read_outcome(rejected=rejected, is_tried=is_tried) == outcome


@pytest.mark.parametrize(
    ("is_large", "is_skipped", "has_guard", "is_affordable"),
    [(False, False, False, True), (True, False, False, False), (False, True, False, False), (True, True, True, True)],
)
def test_only_a_thorough_search_tries_fixes_at_any_cost(monkeypatch, is_large, is_skipped, has_guard, is_affordable):
    monkeypatch.setattr(risk_trials, "is_large_cluster", lambda _: is_large)
    result = gxsim.lose([k8s.node("a", cpu="2"), k8s.node("b", cpu="4"), k8s.deployment("shop/web")], "a")
    advice = skip_trials(result.advice) if is_skipped else result.advice
    guard = object() if has_guard else None
    trials = RiskTrials(advice.start, result.judged.judge, result.unavailability, advice, guard=guard)
    assert trials.is_affordable == is_affordable


@pytest.mark.slow
def test_a_read_replica_does_not_hide_what_its_primary_gains():
    zones = {"a1": "a", "a2": "a", "b1": "b"}
    nodes = [k8s.node(name, zone=zone, cpu="8" if zone == "a" else "4", ready=True) for name, zone in zones.items()]
    release, image = {"app.kubernetes.io/instance": "prod"}, "bitnami/postgresql:17"
    primary = store("shop/primary", image, ["a1"], labels=release | {"app": "primary"}, is_local=True)
    replica = {"labels": release | {"app": "read"}, "env": {"POSTGRES_REPLICATION_MODE": "slave"}, "is_local": True}
    clients = []
    for name, host in (("web", "primary"), ("reports", "read")):
        container = k8s.container(env=[{"name": "DB_URL", "value": f"postgres://{host}:80"}])
        clients += k8s.running(k8s.deployment(f"shop/{name}", containers=[container]), ["a1", "b1"])
    objects = k8s.snapshot(*nodes, DISKS, *clients, *primary, *store("shop/read", image, ["a2"], **replica))
    fixes = {risk.name: risk.fix for risk in render(gxsim.lose(objects, "zone/a")).risks}
    assert "to ~65s" in fixes["shop/primary"]
    assert "did not shorten the outage" in fixes["shop/read"]
