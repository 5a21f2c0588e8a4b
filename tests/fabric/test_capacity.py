"""Channel capacity: closed forms compared with the pipeline, and the effects of CPUs, policy, gateway and submitter."""

import math
from dataclasses import replace

import numpy as np
import pytest

from gxsim.fabric.capacity import COMMIT, cost_range, stage_limits, without_faults
from gxsim.fabric.capacity_tables import limit_table, stage_capacities
from gxsim.fabric.channel import Channel, TransactionSpan, poisson_arrivals
from gxsim.fabric.leader_terms import LeaderTerms
from gxsim.fabric.peer_speed import CFS_PERIOD_S, speed_at
from gxsim.fabric.peers import Peers
from gxsim.fabric.pipeline import Pipeline, Slots, simulate_transactions
from gxsim.fabric.resources import PeerResources
from gxsim.fabric.saturation import run_load_test, saturation_sweep
from tests.reference import ledger as reference
from tests.support.cases.ledger import MAINNET, cpus, mainnet_channel

THREE = {**MAINNET.endorsers, "org3": ("third",)}


def carried(one: Channel) -> float:
    return stage_limits(one)[0].rate


BOUND = [
    ("outbox", "submitter", mainnet_channel(costs={"outbox_batch": 1})),
    ("submission", "submitter", mainnet_channel(costs={"submitters": 2, "submit_s": 0.0075})),
    ("submission", "submitter", mainnet_channel(costs={"submitters": 2}, waits_for_commit=True)),
    (
        "submission",
        "submitter",
        mainnet_channel(costs={"submitters": 25}, waits_for_commit=True, max_message_count=10, batch_timeout_s=0.1),
    ),
    ("gateway", "gateway", mainnet_channel(gateway_limit=200)),
    ("endorsement", "endorsement", mainnet_channel(costs={"endorse_servers": 1, "endorse_s": 0.005})),
    ("endorsement", "endorsement", mainnet_channel(costs={"endorse_s": 0.1})),
    ("gateway", "gateway", mainnet_channel(gateway_limit=None, batch_timeout_s=2.0)),
    ("gateway", "gateway", mainnet_channel(costs={"order_s": 0.0003}, gateway_limit=500, max_message_count=300)),
    ("ordering", "order", mainnet_channel(costs={"order_s": 0.01})),
    ("consensus", "order", mainnet_channel(costs={"write_s": 0.5}, max_message_count=20)),
    ("consensus", "order", replace(mainnet_channel(max_message_count=20), leader_terms=LeaderTerms.unbroken(0.5))),
    (COMMIT, "validation", mainnet_channel(costs={"commit_s": 0.01}, max_message_count=50)),
    (COMMIT, "validation", mainnet_channel(PeerResources(validators=1), max_message_count=50)),
    (
        COMMIT,
        "validation",
        mainnet_channel(cpus(0.5), endorsers=THREE, endorsement="ANY", event_peer="watcher", max_message_count=50),
    ),
    (COMMIT, "database", mainnet_channel(state_database="CouchDB", keys_written=20, max_message_count=50)),
    (COMMIT, "database", mainnet_channel(PeerResources(write_delay_s=0.05), max_message_count=50)),
    (COMMIT, "validation", mainnet_channel(costs={"block_s": 0.45, "commit_s": 0.005})),  # blocks that the timeout cuts
    ("projection", "projector", mainnet_channel(costs={"project_s": 0.01})),
]


@pytest.mark.slow
@pytest.mark.parametrize(("stage", "kind", "one"), BOUND)
def test_the_pipeline_keeps_up_just_below_the_closed_form_and_not_above(stage: str, kind: str, one: Channel) -> None:
    least = stage_limits(one)[0]
    below, above = (run_load_test(one, load * least.rate, 60.0) for load in (0.93, 1.1))
    assert (least.stage, least.kind) == (stage, kind)
    assert below.stage == ""
    assert below.confirmed_per_s == pytest.approx(below.rate, rel=0.03)
    assert above.growth > 0
    assert above.stage == stage
    assert stage == "projection" or above.committed_per_s == pytest.approx(least.rate, rel=0.06)


def test_no_rate_above_the_slowest_stage_is_called_carried() -> None:
    one = mainnet_channel(costs={"commit_s": 0.005})
    assert saturation_sweep(one, [1.005 * carried(one)]).columns["saturated"] == [True]


@pytest.mark.slow
def test_a_channel_that_carries_less_than_one_a_second_is_tried_around_that() -> None:
    sweep = saturation_sweep(mainnet_channel(costs={"submitters": 1, "submit_s": 1.1})).columns
    assert max(rate for rate, stage in zip(sweep["offered_per_s"], sweep["stage"], strict=True) if not stage) == 0.864


# ---- peers ----------------------------------------------------------------------------------------------------------


def test_a_peer_that_is_short_of_cpus_carries_in_proportion_to_them() -> None:
    assert carried(mainnet_channel(cpus(1))) == pytest.approx(10 * carried(mainnet_channel(cpus(0.1))))


@pytest.mark.parametrize("more", [{"keys_written": 5}, {"costs": {"transaction_bytes": 64_000}}])
@pytest.mark.parametrize("database", ["goleveldb", "CouchDB"])
def test_keys_and_bytes_cost(database: str, more: dict) -> None:
    assert carried(mainnet_channel(cpus(40), state_database=database, **more)) < carried(
        mainnet_channel(cpus(40), state_database=database)
    )


def test_a_couchdb_with_a_tenth_of_a_cpu_or_far_away_is_named() -> None:
    short = stage_limits(mainnet_channel(PeerResources(database_cpus=0.1), state_database="CouchDB"))[0]
    far = stage_limits(
        mainnet_channel(PeerResources(database_round_trip_s=0.2), state_database="CouchDB", max_message_count=50)
    )[0]
    assert (short.kind, far.kind) == ("database", "database")
    assert "which has 0.1 CPU" in short.cause
    assert "its CouchDB is 0.2s away" in far.cause
    assert far.rate < 50 / (4 * 0.2)


def test_a_limit_throttles_large_blocks_and_not_small_ones() -> None:
    """So a peer with a sixteenth of the capacity is as quick at light load."""
    limited, free = (Peers(mainnet_channel(cpus(count))) for count in (1, 16))
    sent_s, sizes = np.array([10.0, 20.0]), np.array([10, 500])
    small_s, large_s = limited.commit(sent_s, sizes)[1][0] - sent_s
    work = limited.channel.work
    assert small_s == pytest.approx(free.commit(sent_s, sizes)[1][0, 0] - sent_s[0])
    assert large_s == pytest.approx(500 * (work.validate_s + work.commit_s) - CFS_PERIOD_S, abs=0.001)


def test_a_peer_catches_up_with_the_cpus_that_it_has_then() -> None:
    history = ((-math.inf, cpus(8)), (100.0, cpus(0.01)), (200.0, cpus(8)))
    peers = Peers(replace(mainnet_channel(), resources={"other": history}))
    sent_s = np.arange(300.0)
    late_s = peers.commit(sent_s, np.full(300, 50))[1][1] - sent_s
    assert late_s[:100].max() < 0.1
    assert late_s[150] > 45
    assert late_s[230:].max() < 0.1


@pytest.mark.parametrize(("policy", "decides"), [("ALL", True), ("MAJORITY", False), ("ANY", False)])
def test_a_weak_peer_decides_where_the_policy_needs_it(policy: str, decides: bool) -> None:
    one = mainnet_channel({"third": cpus(0.1)}, endorsers=THREE, endorsement=policy, max_message_count=20)
    point = run_load_test(one, 200.0, 60.0)
    assert ("third" in stage_limits(one)[0].cause) == decides
    assert point.committed_per_s == pytest.approx(carried(one) if decides else 200.0, rel=0.05)


def test_a_weak_peer_does_not_decide_beside_a_strong_one_of_its_organisation() -> None:
    endorsers = {"org1": ("peer",), "org2": ("weak", "other")}
    assert carried(mainnet_channel({"weak": cpus(0.1)}, endorsers=endorsers)) == pytest.approx(
        carried(mainnet_channel()), rel=0.02
    )


@pytest.mark.parametrize(("policy", "asked"), [("ANY", [1, 0, 0]), ("MAJORITY", [1, 0.5, 0.5]), ("ALL", [1, 1, 1])])
def test_only_as_many_organisations_are_asked_as_the_policy_needs(policy: str, asked: list[float]) -> None:
    assert list(speed_at(mainnet_channel(endorsers=THREE, endorsement=policy), 0.0).asked.values()) == asked


def test_another_organisation_is_asked_while_the_gateways_own_is_away() -> None:
    one = replace(mainnet_channel(endorsement="ANY"), peers={"peer": np.array([[-np.inf, 100.0], [200.0, np.inf]])})
    parts = list(simulate_transactions(one, poisson_arrivals(50, 300, np.random.default_rng(1)), 300))
    assert max((part.endorsed_s - part.proposed_s).max() for part in parts) < 0.05


def test_an_organisation_that_is_no_longer_asked_answers_nothing() -> None:
    one = replace(
        mainnet_channel(endorsement="ANY"),
        peers={"peer": np.array([[50.0, np.inf]])},
        delays={"endorse/org1": (np.zeros(1), np.ones(1))},
    )
    proposed_s, endorsed_s = columns(one, np.arange(1.0, 90.0), 100, "proposed_s", "endorsed_s")
    assert (endorsed_s - proposed_s)[proposed_s > 50] == pytest.approx(2.0, abs=0.01)


# ---- commands under way ---------------------------------------------------------------------------------------------


def columns(one: Channel, created_s: np.ndarray, horizon_s: float, *names: str) -> list[np.ndarray]:
    parts = list(simulate_transactions(one, [created_s], horizon_s))
    return [np.concatenate([getattr(part, name) for part in parts]) for name in names]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("most", "size", "rate"), [(1, 500, 2), (3, 500, 2.5), (20, 7, 300), (50, 500, 45), (10, 10, 40), (10, 10, 200)]
)
def test_commands_with_a_limit_are_committed_as_a_loop_would(most: int, size: int, rate: float) -> None:
    costs = {"endorse_s": 0.0, "hop_s": 0.0, "write_s": 0.0, "write_rate_bytes": 10**18, "block_s": 0.1}
    one = mainnet_channel(
        cpus(1e12), {**costs, "commit_s": 0.002}, gateway_limit=most, max_message_count=size, batch_timeout_s=0.983
    )
    one = replace(one, leader_terms=LeaderTerms.unbroken(0.0))
    created_s = np.concatenate(list(poisson_arrivals(rate, 100, np.random.default_rng(most))))
    (committed_s,) = columns(one, created_s, 100, "committed_s")
    taken_s = (np.ceil(created_s / 0.01) * 0.01).tolist()
    expected_s = reference.committed_with_a_limit(taken_s, most, size, 0.983, lambda count: 0.1 + 0.002 * count)
    assert len(committed_s) > 80
    np.testing.assert_allclose(committed_s[committed_s < 95], [one for one in expected_s if one < 95], atol=1e-6)


STALL = LeaderTerms.from_intervals([(-np.inf, 20.0, 20.0), (200.0, np.inf, np.inf)], 0.004)
LOST_AGAIN = LeaderTerms.from_intervals([(-np.inf, 20.0, 20.0), (200.0, 310.0, 311.0), (320.0, np.inf, np.inf)], 0.004)
SLOW = {"gateway_limit": 50, "max_message_count": 50, "batch_timeout_s": 0.9837}
SLOWER = dict.fromkeys(MAINNET.peers, ((-math.inf, cpus(0.3)), (370.0, cpus(0.2))))
BACKLOGS = {
    "runs out": replace(mainnet_channel(cpus(0.3), **SLOW), leader_terms=STALL),
    "two blocks a round": replace(mainnet_channel(cpus(0.3), **SLOW | {"max_message_count": 25}), leader_terms=STALL),
    "leader lost meanwhile": replace(mainnet_channel(cpus(0.3), **SLOW), leader_terms=LOST_AGAIN),
    "peer slower meanwhile": replace(mainnet_channel(cpus(0.3), **SLOW), leader_terms=STALL, resources=SLOWER),
    "submitters wait": replace(
        mainnet_channel(costs={"submitters": 40, "submit_s": 0.003}, waits_for_commit=True, batch_timeout_s=0.5837),
        leader_terms=STALL,
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("one", BACKLOGS.values(), ids=BACKLOGS)
def test_foreseen_rounds_give_the_times_of_block_by_block(one: Channel, monkeypatch: pytest.MonkeyPatch) -> None:
    names = ("created_s", "taken_s", "proposed_s", "ordered_s", "committed_s", "attempts")
    created_s = np.concatenate(list(poisson_arrivals(30, 700, np.random.default_rng(1))))
    checks, were_free_at = [], Slots.matches_prediction
    monkeypatch.setattr(Slots, "matches_prediction", lambda *given: checks.append(were_free_at(*given)) or checks[-1])
    foreseen = columns(one, created_s, 700, *names)
    assert set(checks) == {True, False}
    monkeypatch.setattr(Slots, "round_s", None)
    np.testing.assert_allclose(foreseen, columns(one, created_s, 700, *names), rtol=0, atol=1e-8)


@pytest.mark.slow
def test_no_long_span_is_played_in_vain_at_the_end_of_a_stall(monkeypatch: pytest.MonkeyPatch) -> None:
    void_s, advance = [], Pipeline.advance

    def noting(stages: Pipeline, until_s: float) -> TransactionSpan | None:
        from_s, was_full, passage = stages.now_s, stages.is_full, advance(stages, until_s)
        if passage is None and not was_full:
            void_s.append(until_s - from_s)
        return passage

    monkeypatch.setattr(Pipeline, "advance", noting)
    one = replace(mainnet_channel(**SLOW), leader_terms=LeaderTerms.from_intervals([(500.0, np.inf, np.inf)], 0.004))
    columns(one, np.arange(0.0, 900.0, 0.2), 900)
    assert void_s == [one.ledger.patience.commit_timeout_s / 2]


@pytest.mark.slow
def test_no_more_are_under_way_than_the_gateway_takes_also_after_an_outage() -> None:
    terms = LeaderTerms.from_intervals([(-np.inf, 100.0, 100.0), (110.0, np.inf, np.inf)], 0.004)
    one = replace(mainnet_channel(gateway_limit=100), leader_terms=terms)
    created_s = np.concatenate(list(poisson_arrivals(50, 300, np.random.default_rng(1))))
    proposed_s, committed_s, through_s = columns(one, created_s, 320, "proposed_s", "committed_s", "created_s")
    under_way = np.arange(1, len(proposed_s) + 1) - np.searchsorted(committed_s, np.sort(proposed_s), side="right")
    assert under_way.max() == 100
    np.testing.assert_array_equal(np.sort(through_s), created_s)


@pytest.mark.slow
def test_a_gateway_that_holds_a_block_refuses_long_before_it_is_saturated() -> None:
    one = mainnet_channel(gateway_limit=500, batch_timeout_s=2.0)
    (row,) = limit_table(one, 0.0).rows()
    below, above = (run_load_test(one, load * row["refuses_from_per_s"], 60.0) for load in (0.95, 1.5))
    assert below.retried_per_s == 0 < above.retried_per_s
    assert (above.stage, above.failed_per_s) == ("", 0)


def test_submitters_that_wait_and_are_no_more_than_the_gateway_takes_are_never_refused() -> None:
    point = run_load_test(
        mainnet_channel(costs={"submitters": 500}, waits_for_commit=True, gateway_limit=500), 5000.0, 10.0
    )
    assert (point.stage, point.failed_per_s) == ("submission", 0)


def test_the_latency_at_light_load_is_that_of_random_arrivals() -> None:
    """The first of a block waits the timeout of 1 s, and on average one more waits half of it."""
    (row,) = limit_table(mainnet_channel(), 1.0).rows()
    assert row["low_latency_s"] == pytest.approx(0.75, abs=0.04)


def test_a_burst_that_fills_a_block_does_not_wait_for_it() -> None:
    """Even arrivals at 50/s wait 0.49 s on average for a block of 50 to fill."""
    channel = mainnet_channel(max_message_count=50)
    even, bursts = (run_load_test(channel, 50.0, 40.0, burst=burst) for burst in (1, 50))
    assert bursts.committed_per_s == pytest.approx(even.committed_per_s)
    assert even.latency_s - bursts.latency_s == pytest.approx(0.49, abs=0.05)


@pytest.mark.slow
def test_the_latency_range_is_unbounded_where_peers_may_not_keep_up() -> None:
    channel = mainnet_channel(cpus(1), {"scale": (1.0, 4.0)}, max_message_count=50)
    light, near, above = saturation_sweep(channel, [load * carried(channel) for load in (0.25, 0.75, 2.5)]).rows()
    assert light["low_latency_s"] < light["latency_s"] < light["high_latency_s"]
    assert near["low_latency_s"] < near["latency_s"]
    assert (near["high_latency_s"], above["low_latency_s"], above["high_latency_s"]) == (None, None, None)


def test_a_submitter_that_waits_counts_the_batch_timeout_once() -> None:
    one = mainnet_channel(costs={"submitters": 1}, waits_for_commit=True)
    assert carried(one) == pytest.approx(1 / 1.02, rel=0.02)


@pytest.mark.slow
def test_above_capacity_requests_fail_and_fewer_are_confirmed() -> None:
    one = mainnet_channel(cpus(0.5), gateway_limit=500, max_message_count=50)
    points = [run_load_test(one, load * carried(one), 120.0) for load in (0.9, 1.2, 2.0)]
    assert points[0].failed_per_s == 0 < points[1].failed_per_s < points[2].failed_per_s
    assert points[0].confirmed_per_s > points[1].confirmed_per_s > points[2].confirmed_per_s


def test_without_a_gateway_limit_commands_fail_by_their_timeout() -> None:
    one = mainnet_channel(cpus(0.5), max_message_count=50)
    assert run_load_test(one, 2 * carried(one), 240.0).confirmed_per_s == 0


# ---- ranges ---------------------------------------------------------------------------------------------------------

FAR = replace(mainnet_channel(), leader_terms=LeaderTerms.unbroken(0.1))


@pytest.mark.parametrize(
    ("one", "unmeasured"),
    [
        (mainnet_channel(), ()),
        (mainnet_channel(cpus(1)), ("peers with 1 CPU",)),
        (mainnet_channel(state_database="CouchDB"), ("CouchDB on Fabric 2.5",)),
        (mainnet_channel(PeerResources(version=(2, 1)), state_database="CouchDB"), ()),
        (mainnet_channel(PeerResources(version=(3, 0))), ("Fabric 3.0",)),
        (FAR, ("distant orderers",)),
        (Channel(ledger=MAINNET), ("peers whose CPUs are unknown (8 are assumed)",)),
    ],
)
def test_conditions_without_a_measurement_are_named_and_widen_the_range(one: Channel, unmeasured: tuple) -> None:
    spread = one.fitted.far_spread if unmeasured else one.fitted.near_spread
    peers = next(row for row in stage_capacities(one).rows() if row["stage"] == COMMIT)
    assert cost_range(without_faults(one)).unmeasured == unmeasured
    assert (
        peers["high_per_s"] / peers["per_s"] == pytest.approx(spread, rel=0.05) == peers["per_s"] / peers["low_per_s"]
    )


def test_a_stated_scale_is_the_range() -> None:
    (row,) = limit_table(mainnet_channel(cpus(1), {"scale": (1.0, 4.0)}), 10.0).rows()
    published = carried(mainnet_channel(cpus(1)))
    assert [row["low_per_s"], row["per_s"], row["high_per_s"]] == pytest.approx(
        [published / 4, published / 2, published]
    )
    assert row["low_latency_s"] < row["high_latency_s"]


# ---- changes during a run -------------------------------------------------------------------------------------------


def test_proposals_that_waited_through_a_stress_are_endorsed_with_the_cpus_of_afterwards() -> None:
    history = ((-math.inf, cpus(8)), (30.0, cpus(0.05)), (90.0, cpus(8)))
    one = replace(mainnet_channel(), resources={"other": history})
    proposed_s, endorsed_s = columns(one, np.arange(0.0, 150.0, 0.005), 160, "proposed_s", "endorsed_s")
    assert (endorsed_s - proposed_s).max() > 30
    assert (endorsed_s - proposed_s)[proposed_s > 110].max() < 0.1


def test_endorsements_and_commits_together_fit_into_the_cpus_however_much_is_offered() -> None:
    one = mainnet_channel(cpus(1), max_message_count=50)
    endorsed_s, committed_s = columns(one, np.arange(0.0, 100.0, 0.001), 100, "endorsed_s", "committed_s")
    work = one.work
    used_s = (endorsed_s < 100).sum() * work.endorse_s + (committed_s < 100).sum() * (work.validate_s + work.commit_s)
    assert used_s == pytest.approx(100, rel=0.01)


@pytest.mark.slow
def test_what_a_full_gateway_held_back_leaves_no_faster_than_the_submitters_work() -> None:
    one = mainnet_channel(costs={"submitters": 2, "submit_s": 0.01}, gateway_limit=500)
    one = replace(one, chaincode=np.array([[-np.inf, 10.0], [110.0, np.inf]]))
    (committed_s,) = columns(one, np.arange(0.0, 200.0, 0.01), 200, "committed_s")
    assert ((committed_s > 120) & (committed_s < 170)).sum() == pytest.approx(50 * 200, rel=0.05)


def test_what_distant_orderers_carry_is_a_range_too() -> None:
    (row,) = limit_table(replace(FAR, ledger=replace(FAR.ledger, max_message_count=5)), 1.0).rows()
    assert row["limit"] == "order"
    assert (row["low_per_s"], row["high_per_s"]) == pytest.approx((25 / 0.152, 25 / 0.0687), rel=0.01)
