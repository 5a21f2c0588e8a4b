"""A channel's dependencies: its outbox database, responsive orderers and peers, and a complete sequence of blocks."""

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import gxsim
from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.fabric.channel import Channel, poisson_arrivals
from gxsim.fabric.connections import Pick, Server, ServerPool
from gxsim.fabric.inputs import input_table
from gxsim.fabric.peers import gossip_pull_s, simulate_deliver_streams
from gxsim.fabric.pipeline import simulate_transactions
from gxsim.fabric.series import LedgerSeries, ledger_series
from gxsim.fabric.submitters import filter_by_path_health
from gxsim.model.spec.ledger import Ledger, LedgerCosts, LedgerPatience
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Growth
from gxsim.util.kernels.uptime import ALWAYS
from tests.support.paths import ROOT

LEDGER = Ledger(
    name="trade",
    endorsers={"org1": ("peer0", "peer1")},
    orderers="orderers",
    batch_timeout_s=1.0,
    event_peer="peer0",
    source="test",
)
FOLLOWING = replace(LEDGER, leader_peers="static", gossip=True)
AWAY = np.array([[-np.inf, 100.0], [200.0, np.inf]])
VANISHED = Server(up=AWAY, vanished=np.array([[100.0, 200.0]]))
KILLED = Server(up=AWAY)


def watched(channel: Channel) -> LedgerSeries:
    return ledger_series(channel, poisson_arrivals(40.0, 400.0, np.random.default_rng(3)), 400.0, bin_s=10.0)


def waits(channel: Channel, seed: int = 0) -> tuple[np.ndarray, np.ndarray]:
    """When each command was written, and how long it waited for an orderer's answer."""
    parts = list(simulate_transactions(channel, [np.arange(0.01, 300.0, 0.025)], 400.0, np.random.default_rng(seed)))
    created_s = np.concatenate([part.created_s for part in parts])
    return created_s, np.concatenate([part.acknowledged_s for part in parts]) - created_s


def test_nothing_piles_up_in_an_outbox_whose_database_is_away() -> None:
    series = watched(Channel(ledger=LEDGER, outbox=AWAY))
    assert series.created[10:20].sum() == series.committed[11:20].sum() == 0
    assert series.outbox.max() < 20
    assert series.committed[21:].min() > 300


def test_what_waits_in_the_outbox_is_not_submitted_without_its_database() -> None:
    submitter = np.array([[-np.inf, 50.0], [120.0, np.inf]])
    series = watched(Channel(ledger=LEDGER, outbox=AWAY, submitter=submitter))
    assert series.outbox[10] == series.outbox[19] == pytest.approx(50 * 40, rel=0.1)
    assert series.outbox[-1] < 20


def test_commands_of_a_path_that_fails_do_not_come() -> None:
    sent_s = np.arange(0.0, 300.0, 0.01)
    (came_s,) = filter_by_path_health([sent_s], [(0.15, AWAY), (0.05, ALWAYS)], np.random.default_rng(0))
    assert np.histogram(came_s, [0, 100, 200, 300])[0] == pytest.approx([10_000, 2_500, 10_000], abs=150)


def test_two_vanished_orderers_of_five_hold_two_submissions_of_five_until_the_timeout_and_the_redial() -> None:
    ledger = replace(LEDGER, gateway_limit=0, costs=LedgerCosts(submitters=10_000))
    created_s, wait_s = waits(Channel(ledger=ledger, orderers=(VANISHED,) * 2 + (Server(),) * 3))
    assert (wait_s[(created_s > 100) & (created_s < 119)] > 0.5).mean() == pytest.approx(0.4, abs=0.06)
    assert set((created_s + wait_s)[wait_s > 0.5].round(6)) == {120.0, 140.0}


def test_submitters_that_all_hang_hold_up_the_others() -> None:
    callees = ServerPool([VANISHED, Server()], LedgerPatience(), max_concurrent=2)
    assert callees.passed_s(np.array([99.0, 101.0, 102.0]), np.array([0.1, 0.1, 0.9])).tolist() == [99, 120, 102]
    assert callees.passed_s(np.array([103.0, 104.0, 141.0]), np.array([0.1, 0.9, 0.1])).tolist() == [120, 120, 141]


@pytest.mark.slow
def test_a_persistent_stream_hangs_with_all_its_messages_or_with_none() -> None:
    channel = Channel(ledger=replace(LEDGER, broadcast="persistent"), orderers=(VANISHED, Server()))
    shares = set()
    for seed in range(6):
        created_s, wait_s = waits(channel, seed)
        shares.add(round(float((wait_s[(created_s > 101) & (created_s < 119)] > 0.5).mean()), 1))
    assert {0.5} <= shares <= {0.0, 0.5, 1.0}


@pytest.mark.slow
def test_only_the_proposals_of_one_block_hang_on_a_peer_that_vanished() -> None:
    ledger = replace(LEDGER, event_peer="gateway", costs=LedgerCosts(submitters=500))
    created_s, wait_s = waits(Channel(ledger=ledger, peers={"peer1": AWAY}, peer_servers={"peer1": VANISHED}))
    assert wait_s.max() == pytest.approx(20.0, abs=0.3)
    assert created_s[wait_s > 0.5].max() < 101.0


def test_orderers_and_peers_that_end_on_a_live_node_hold_up_nothing() -> None:
    _, wait_s = waits(Channel(ledger=LEDGER, peers={"peer1": AWAY}, orderers=(KILLED, Server())))
    assert wait_s.max() < 0.2


@pytest.mark.parametrize(("orderer", "least_s", "most_s"), [(KILLED, 0.1, 1.0), (VANISHED, 3.1, 30.0)])
def test_only_a_vanished_orderer_lets_a_peer_wait_for_its_dial(orderer: Server, least_s: float, most_s: float) -> None:
    pulls, orderers = np.array([[110.0, np.inf]]), [orderer, Server()]
    windows = simulate_deliver_streams(pulls, orderers, ALWAYS, LedgerPatience(), Pick.WORST)
    assert least_s <= windows[0, 0] - 110.0 <= most_s


def test_a_peer_that_follows_another_never_catches_up_without_state_transfer() -> None:
    series = watched(Channel(ledger=FOLLOWING, peers={"peer1": AWAY}))
    assert series.peer_blocks[1, 11:].sum() == 0


@pytest.mark.parametrize("gossip", [True, False])
def test_state_transfer_brings_the_missed_blocks(gossip: bool) -> None:
    series = watched(Channel(ledger=replace(FOLLOWING, gossip=gossip, state_transfer=True), peers={"peer1": AWAY}))
    assert series.height[-1] - series.peer_blocks.sum(axis=1).min() <= 11


def test_a_peer_that_missed_a_few_blocks_gets_them_from_the_memory_of_another() -> None:
    series = watched(Channel(ledger=FOLLOWING, peers={"peer1": np.array([[-np.inf, 100.0], [104.0, np.inf]])}))
    assert series.height[-1] - series.peer_blocks.sum(axis=1).min() <= 1


@pytest.mark.parametrize("first_s", [150.0, 185.0, 195.0])
def test_only_the_last_ten_blocks_are_in_memory(first_s: float) -> None:
    received_s = np.arange(first_s + 0.5, 200.0)
    assert np.isfinite(gossip_pull_s(received_s, ALWAYS, AWAY, LEDGER)).tolist() == (received_s > 190.0).tolist()


def played(tmp_path: Path, fault: str, planes: str = "ledger") -> Result:
    """The bundled cluster for eight minutes, with *fault* after two."""
    gx = ROOT / "scenarios" / "gx"
    (tmp_path / "scenario.yaml").write_text(
        "apiVersion: gxsim/v1alpha1\nkind: Scenario\nmetadata: {name: test}\nspec:\n"
        f"  manifests: [{gx}/cluster, {gx}/fabric, {gx}/backend]\n  model: {gx}/model.yaml\n"
        f"  horizon: 8m\n  dataPlane: [{planes}]\n  faults: [{{at: 2m, {fault}}}]\n"
    )
    return simulate(gxsim.load(tmp_path / "scenario.yaml"))


def removed(workload: str) -> str:
    return f"kind: Operation, action: scale, selector: {{workloads: [{workload}]}}, parameters: {{replicas: 0}}"


@pytest.mark.slow
@pytest.mark.parametrize("planes", ["ledger", "traffic, ledger"])
def test_without_its_database_a_channel_commits_nothing_and_says_why(tmp_path: Path, planes: str) -> None:
    result = played(tmp_path, removed("backend-mainnet/StatefulSet/postgres"), planes)
    (series,) = result.ledgers
    assert series.committed[3:].sum() == 0
    assert series.outbox[-1] == series.outbox[2] < 400, "distant CouchDB and chaincode had filled the gateway"
    failure = next(failure for failure in result.tables["failing"].rows() if failure["kind"] == "Channel")
    assert "postgres" in failure["first_cause"]
    (inputs,) = result.tables["ledger_inputs"].rows()
    assert inputs["writes_per_s"] == pytest.approx(36, abs=0.05)


@pytest.mark.slow
def test_a_service_that_fails_takes_the_commands_of_its_paths_with_it(tmp_path: Path) -> None:
    result = played(tmp_path, removed("backend-mainnet/Deployment/svc-identity"))
    paths = [p for p in result.case.model.paths if p.writes and "backend-mainnet/svc-identity" not in p.steps]
    assert result.ledgers[0].created[3:].mean() / 60 == pytest.approx(200 * sum(p.share for p in paths), rel=0.05)


@pytest.mark.slow
def test_without_its_chaincode_a_channel_commits_nothing_and_the_outbox_grows(tmp_path: Path) -> None:
    (series,) = played(tmp_path, removed("fabric/Deployment/chaincode")).ledgers
    assert series.committed[3:].sum() == 0
    assert series.outbox[-1] == pytest.approx(36 * 360, rel=0.1)


@pytest.mark.parametrize(("rate", "contradicted_by"), [(0.3, ""), (0.1, "ledger"), (1.0, "ledger")])
def test_a_growth_contradicts_only_rates_that_it_does_not_allow(rate: float, contradicted_by: str) -> None:
    ledger = replace(LEDGER, rate=rate, event_peer="fabric/peer0", costs=LedgerCosts(endorse_s=0.02))
    sizes = {"per_day_bytes": (10**8, 2 * 10**8), "per_write_bytes": (4_000, 10_000)}
    growth = Growth(name="ledger", namespace="fabric", workload="peer*", source="test", **sizes)
    (row,) = input_table(Model(name="test", ledgers=(ledger,), growth=(growth,)), [ledger]).rows()
    assert row["contradicted_by"] == contradicted_by
    if contradicted_by:
        assert (row["growth_low_per_s"], row["growth_high_per_s"]) == pytest.approx((0.12, 0.58), abs=0.005)
    assert {"endorse", "commit"} & set(row["default_costs"].split(", ")) == {"commit"}
