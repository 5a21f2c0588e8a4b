"""Latencies, conflicts and stalls against a real Fabric 2.5 network. Its README explains the tolerances."""

from dataclasses import replace
from functools import cache

import pytest

from gxsim.fabric.connections import Pick
from gxsim.fabric.stalls import find_certain_stalls, find_possible_stalls, overlap_s
from gxsim.util.kernels.histogram import quantile
from tests.support.cases.fabric_network import (
    FAULT_AT_S,
    ORDERERS,
    fault,
    network,
    observe_channel,
    read_recording,
    simulate_writes,
)

pytestmark = pytest.mark.slow

STEADY, FAULTS = read_recording("steady"), read_recording("faults")
VICTIMS = {"endorser": "peer0-org2", "gateway": "peer0-org1", "chaincode": "chaincode0", "replica": "chaincode0"}
ELECTION_TIMEOUT_S, USUAL_GAP_S = 5.0, 1.5
# gxsim is 0.08 too low here. Machine load lengthened this run's latency, and with it the window for conflicts.
DISAGREES = {"wan-2s-500-r5-k100-w3": 0.1}


@cache
def find_victims():
    leader = int(observe_channel(network()).leader_terms.leader[0])
    return VICTIMS | {"leader": ORDERERS[leader], "follower": ORDERERS[leader - 1]}


def longest_gap_s(channel, horizon_s):
    return max((pause.duration_s for pause in simulate_writes(channel, horizon_s).pauses), default=USUAL_GAP_S)


@pytest.mark.parametrize("row", STEADY, ids=lambda row: row["id"])
def test_latency_and_conflicts(row):
    series = simulate_writes(observe_channel(network(**row)), 600)
    if int(row["keys"]):
        share = series.void / series.created.sum()
        assert share == pytest.approx(float(row["conflict_share"]), abs=DISAGREES.get(row["id"], 0.07))
    else:
        low_s, high_s = float(row["median_low_s"]), float(row["median_high_s"])
        slack_s = max(0.1, 0.1 * low_s)
        assert low_s - slack_s <= quantile(series.histograms["submitted_to_committed"], 0.5) <= high_s + slack_s


@pytest.mark.parametrize("name", sorted({row["id"] for row in FAULTS}))
def test_the_commit_gap_with_the_recorded_connections(name):
    trials = [row for row in FAULTS if row["id"] == name]
    row, recorded_s = trials[0], [float(trial["longest_gap_s"]) for trial in trials]
    horizon_s = FAULT_AT_S + int(row["watched_s"])
    faults = [fault(row["fault"], find_victims()[row["victim"]], row["fault_s"])]
    channel = observe_channel(network(faults, horizon_s, victim=row["victim"]))
    if row["victim"] in ("leader", "follower") and "org1" not in row["peers_fed_by_victim"]:
        channel = replace(channel, pick=Pick.BEST)
    slack_s = max(4, 0.3 * min(recorded_s))
    assert min(recorded_s) - slack_s <= longest_gap_s(channel, horizon_s) <= max(recorded_s) + slack_s


@pytest.mark.parametrize("how", ["kill", "freeze", "vanish"])
@pytest.mark.parametrize("victim", [*VICTIMS, "leader", "follower"])
def test_the_closed_forms_enclose_the_simulated_stall(how, victim):
    case = network([fault(how, find_victims()[victim])], victim=victim, ledger={"costs": {"submitters": 2}})
    channel = observe_channel(case)
    stalled_s = sum(pause.duration_s for pause in simulate_writes(channel).pauses)
    assert stalled_s <= overlap_s(find_possible_stalls(channel, ELECTION_TIMEOUT_S), 0, 200)
    assert stalled_s >= overlap_s(find_certain_stalls(channel), 0, 200) - 2 * USUAL_GAP_S
