"""Peaks and pauses are exact and do not depend on bin boundaries or sample times."""

from dataclasses import replace
from typing import Any

import numpy as np
import pytest
from numpy.typing import NDArray

from gxsim.analysis.questions.scenario.expectations import MEASURERS
from gxsim.fabric.backlog import IDLE, STALLED
from gxsim.fabric.channel import Channel, poisson_arrivals
from gxsim.fabric.leader_terms import LeaderTerms
from gxsim.fabric.pipeline import simulate_transactions
from gxsim.fabric.series import LedgerSeries, ledger_series
from gxsim.fabric.tables import client_table, ledger_history, pause_table
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.ledger import Ledger, LedgerCosts
from gxsim.simulation.results.nodes import node_load
from gxsim.util.kernels.uptime import windows_from_steps
from tests.support.loading import scenario_result

LEDGER = Ledger(
    name="main",
    endorsers={"org": ("near", "far")},
    orderers="orderers",
    batch_timeout_s=1.0,
    max_message_count=100,
    event_peer="near",
    source="test",
)
RATE, STALL_S, HORIZON_S = 36.0, 24.0, 900.0
SHIFTS_S = [0.0, 13.0, 36.0, 44.0, 59.5]


def away(*times_s: float) -> NDArray:
    """Windows of a part that goes and comes back at *times_s*."""
    return windows_from_steps(np.array([0.0, *times_s]), np.arange(len(times_s) + 1) % 2 == 0)


def watched(*, rate: float = RATE, horizon_s: float = HORIZON_S, bin_s: float = 60.0, **parts: Any) -> LedgerSeries:
    commands = poisson_arrivals(rate, horizon_s, np.random.default_rng(3), chunk=3000)
    return ledger_series(Channel(**{"ledger": LEDGER} | parts), commands, horizon_s, bin_s=bin_s)


def stall_s(series):
    stall = series.longest_pause(STALLED)
    return stall.duration_s if stall else 0.0


def idle_s(series):
    idle = series.longest_pause(IDLE)
    return idle.duration_s if idle else 0.0


def drained(series):
    stall = series.longest_pause(STALLED)
    return stall.caught_up_s if stall else None


def measured(series: LedgerSeries, measure: str) -> float:
    tables = {table.name: table for table in (make([series]) for make in (client_table, ledger_history, pause_table))}
    return MEASURERS[measure](tables, Expectation(text="", measure=measure, argument="*", comparison="<", value=0.0))


@pytest.mark.slow
@pytest.mark.parametrize("shift_s", SHIFTS_S)
def test_the_outbox_holds_rate_times_stall_wherever_in_the_minute_it_falls(shift_s: float) -> None:
    series = watched(chaincode=away(600 + shift_s, 600 + shift_s + STALL_S))
    assert measured(series, "outbox") == pytest.approx(RATE * STALL_S, abs=3 * np.sqrt(RATE * STALL_S))
    assert measured(series, "stood_still") == stall_s(series) == pytest.approx(STALL_S, abs=1.5)


@pytest.mark.slow
@pytest.mark.parametrize("shift_s", SHIFTS_S)
def test_a_backlog_drains_at_the_capacity_less_the_rate(shift_s: float) -> None:
    """The peer commits 100 a second; it has caught up when the commands of the last 4 s or so are left."""
    ledger = replace(LEDGER, costs=LedgerCosts(block_s=0.0, commit_s=0.01))
    back_s = 400 + shift_s
    series = watched(ledger=ledger, peers={"near": away(back_s - 100, back_s)})
    assert drained(series) == pytest.approx(back_s + RATE * 96 / (100 - RATE), abs=5.0)
    assert measured(series, "projector_lag") == pytest.approx(100.0, abs=2.0)
    assert series.arrears[0].blocks == pytest.approx(100 / 1.05, abs=5)


@pytest.mark.slow_variations
@pytest.mark.parametrize("shift_s", SHIFTS_S)
def test_a_ledger_without_commands_is_idle_and_does_not_stall(shift_s: float) -> None:
    commands = np.concatenate(list(poisson_arrivals(RATE, HORIZON_S, np.random.default_rng(3))))
    commands = commands[(commands < 600 + shift_s) | (commands > 600 + shift_s + STALL_S)]
    series = ledger_series(Channel(ledger=LEDGER), [commands], HORIZON_S)
    assert [pause.state for pause in series.pauses] == [IDLE]
    assert measured(series, "stood_still") == idle_s(series) == pytest.approx(STALL_S, abs=1.5)


@pytest.mark.slow_variations
@pytest.mark.parametrize("rate", [0.3, 1.0, 36.0, 150.0])
def test_a_channel_without_a_fault_has_no_pause(rate: float) -> None:
    assert watched(rate=rate).pauses == ()


def test_a_channel_that_gets_no_command_is_idle_throughout() -> None:
    assert idle_s(watched(rate=0.0)) == HORIZON_S


@pytest.mark.slow
def test_stalls_add_up_and_one_that_lasts_ends_at_the_horizon() -> None:
    series = watched(chaincode=away(100, 110, 300, 320, 600), horizon_s=630.0)
    assert [(pause.state, pause.caught_up_s is None) for pause in series.pauses] == [
        (STALLED, lasts) for lasts in (False, False, True)
    ]
    assert series.pauses[-1].to_s == series.time_s[-1] == 630.0
    assert measured(series, "stood_still") == pytest.approx(60.0, abs=3.0)


@pytest.mark.slow
def test_the_lag_of_a_projector_that_stays_away_is_its_age_at_the_horizon() -> None:
    assert measured(watched(projector=away(613.0), horizon_s=700.0), "projector_lag") == pytest.approx(87.0, abs=1.5)


TROUBLE = {
    "leader_terms": LeaderTerms.from_intervals([(-np.inf, 200.0, 205.0), (212.0, np.inf, np.inf)], 0.004),
    "peers": {"far": away(250, 470), "near": away(610, 650)},
    "projector": away(20, 45),
}


@pytest.mark.slow
def test_the_width_of_a_bin_changes_no_peak_and_no_pause() -> None:
    wide, narrow = watched(**TROUBLE), watched(**TROUBLE, bin_s=7.0)
    assert (wide.pauses, wide.arrears) == (narrow.pauses, narrow.arrears)
    for name in ("most_outbox", "most_uncommitted", "most_behind", "projector_lag_s"):
        assert getattr(wide, name).max() == getattr(narrow, name).max(), name


@pytest.mark.slow
def test_peaks_are_those_of_counting_over_all_times_at_once() -> None:
    series = watched(**TROUBLE)
    chunks = list(poisson_arrivals(RATE, HORIZON_S, np.random.default_rng(3), chunk=3000))
    parts = list(simulate_transactions(series.channel, chunks, HORIZON_S))

    def most(came_s: list[NDArray], left_s: list[NDArray]) -> int:
        steps = [(t, step) for step, times_s in ((1, came_s), (-1, left_s)) for t in np.concatenate(times_s).tolist()]
        return int(np.cumsum([step for time_s, step in sorted(steps) if time_s < HORIZON_S]).max())

    assert series.most_outbox.max() == most(chunks, [part.left_outbox_s for part in parts])
    assert series.most_uncommitted.max() == most(chunks, [part.committed_s[~part.again] for part in parts])
    for peer, arrears in enumerate(series.arrears):
        assert arrears.blocks == most([part.block_s for part in parts], [part.peer_s[peer] for part in parts])


@pytest.mark.slow
def test_the_most_that_a_node_had_requested_is_the_highest_of_all_moments() -> None:
    result = scenario_result("gx/node-loss")
    timeline = result.timeline
    times_s = np.unique(np.concatenate([timeline.changes(q).times_s for q in ("pod_node", "pod_exists", "pod_phase")]))
    load = node_load(timeline, result.case.model, times_s)
    np.testing.assert_array_equal(load.peak_requests(), np.maximum.accumulate(load.loads["requests"][..., :2]))
