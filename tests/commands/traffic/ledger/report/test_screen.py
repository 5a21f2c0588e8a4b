"""The report of ``gxsim ledger``."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from gxsim.fabric.interruptions import find_interruptions, list_leaders
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.report.sections.channel_grids import LATENCY_CAVEAT, format_latency_range, latency_caveats
from tests.support import builders
from tests.support.answers import advice, assert_fits_screen, assert_transcript, grid_rows, screen

pytestmark = pytest.mark.slow


def simulate_gx(*, has_fault):
    case = gxsim.load("gx/node-loss")
    faults = (replace(case.scenario.faults[0], at_s=120.0, duration_s=180.0),) if has_fault else ()
    return gxsim.ledger(replace(case, scenario=replace(case.scenario, faults=faults, horizon_s=900.0, expect=())))


@pytest.fixture(scope="module")
def healthy():
    return simulate_gx(has_fault=False)


def test_a_healthy_channel_is_ok_and_has_the_latency_caveat(request, healthy):
    answer = render(healthy)
    assert answer.verdict is Verdict.OK
    assert LATENCY_CAVEAT in screen(answer)
    assert "assumed rate" in answer.headline
    assert "36 writes/s" in answer.foot.assumed[0]
    assert grid_rows(answer.table)[0]["Longest stall"] == "none"
    assert_transcript(request, "ledger_ok", screen(answer))


@pytest.mark.parametrize(
    ("low_s", "high_s", "text"),
    [(1.2, 1.8, "1.2s to 1.8s"), (1.2, 1.21, "1.2s"), (1.2, None, "1.2s to unbounded"), (None, None, "")],
)
def test_latency_is_shown_as_a_range(low_s, high_s, text):
    assert format_latency_range(low_s, high_s) == text


def test_a_stall_is_an_outage(request):
    answer = render(simulate_gx(has_fault=True))
    assert answer.verdict is Verdict.OUTAGE
    assert_fits_screen(screen(answer))
    assert_transcript(request, "ledger_stall", screen(answer))


@pytest.mark.parametrize(("version", "applies"), [((2, 2), False), ((2, 4), True), ((3, 0), True), (None, True)])
def test_the_latency_caveat_applies_unless_all_peers_are_older(monkeypatch, healthy, version, applies):
    (series,) = healthy.result.ledgers
    resources = replace(series.channel.peer_resources(series.ledger.event_peer), version=version)
    monkeypatch.setattr(type(series.channel), "peer_resources", lambda *_: resources)
    assert bool(latency_caveats([series])) == applies


def fail_for_five_minutes(kind, action, **selector):
    fault = {"kind": kind, "action": action, "selector": selector, "at": "2m", "duration": "5m"}
    return gxsim.ledger(builders.document("Scenario", base="gx", horizon="15m", faults=[fault]))


@pytest.mark.parametrize(
    ("workload", "stage", "verdict"),
    [("deploy/projector", "projector", Verdict.DEGRADED), ("fabric/peer0-org1", "event peer", Verdict.OUTAGE)],
)
def test_reads_go_stale_while_ordering_continues(workload, stage, verdict):
    result = fail_for_five_minutes("PodChaos", "pod-failure", workloads=[workload])
    longest = find_interruptions(result.result.ledgers[0])[0]
    assert (result.verdict, longest.stage) == (verdict, stage)
    assert 300 < result.result.ledgers[0].projector_lag_s.max() < 400
    assert longest.backlog == pytest.approx(36 * longest.pause.duration_s, rel=0.05)
    assert 0 < longest.catch_up_s < 300
    assert ("still commits writes" if stage == "projector" else "unconfirmed") in render(result).headline
    assert set(result.impacts) <= set(result.result.impacts)
    assert workload.partition("/")[2] in advice(result, "To do")[0]


def test_a_harmless_fault_gets_no_advice_on_the_chaincode():
    result = fail_for_five_minutes("NodeChaos", "node-stop", nodes=["srv1117946"])
    assert (result.verdict, len(result.fixes)) == (Verdict.OK, 0)


def test_resubmitted_writes_are_not_lost_and_users_who_are_cut_off_add_no_backlog():
    result = fail_for_five_minutes("NodeChaos", "node-stop", nodes=["srv1089624"])
    (series,), longest = result.result.ledgers, find_interruptions(result.result.ledgers[0])[0]
    assert series.resubmitted == series.lost > 0
    assert (result.verdict, longest.stage) == (Verdict.OUTAGE, "ordering")
    assert longest.backlog == pytest.approx(27 * longest.pause.duration_s, rel=0.08)
    assert_fits_screen(screen(result))


@pytest.mark.parametrize("hits_leader", [True, False])
def test_a_harmless_fault_is_named_with_its_election(healthy, hits_leader):
    leader = list_leaders(healthy.result.ledgers[0].channel)[0]
    follower = "orderer1-0" if leader == "orderer0-0" else "orderer0-0"
    selector = FaultSelector(leader_of="orderers") if hits_leader else FaultSelector(pods={"fabric": (follower,)})
    fault = Fault(kind="PodChaos", action="pod-kill", selector=selector, at_s=120.0)
    case = healthy.result.case
    result = gxsim.ledger(replace(case, scenario=replace(case.scenario, faults=(fault,), horizon_s=300.0)))
    elections, text = list(result.tables["ledger_elections"].rows()), screen(render(result))
    gaps_s = [gap["gap_s"] for gap in result.result.tables["write_gaps"].rows() if gap["group"] == "orderers"]
    assert result.verdict is Verdict.OK
    assert [election["old_leader"] for election in elections] == ([leader] if hits_leader else [])
    assert [election["gap_s"] for election in elections] == pytest.approx(gaps_s)
    assert (leader if hits_leader else follower) in next(line for line in text.splitlines() if "pod-kill" in line)
    assert (f"replaces {leader}" if hits_leader else f"{leader} stays") in text


def test_a_fault_on_the_leader_shows_its_election_beside_a_longer_outage():
    result = fail_for_five_minutes("NodeChaos", "node-stop", leaderOf="orderers")
    (election,) = result.tables["ledger_elections"].rows()
    assert result.verdict is Verdict.OUTAGE
    text = screen(render(result))
    assert f"replaces {election['old_leader']}" in text
    assert "Root cause" in text
