"""Memory exhaustion: usage, OOM scores, and when the kernel kills or the kubelet evicts which pod."""

import math

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from gxsim.util.kernels.levels import Levels, Ramps, amounts, reaches_s
from gxsim.util.kernels.memory import BEST_EFFORT, BURSTABLE, GUARANTEED, badness, oom_score_adj

MIB, GIB = 2.0**20, 2.0**30


def ramps(*rows: tuple[float, float, float, float]) -> Ramps:
    return Ramps(*np.array(rows, float).reshape(-1, 4).T)


# ---- sums that grow -------------------------------------------------------------------------------------------------


def test_a_ramp_is_nothing_before_it_begins_and_stays_after_it_ends() -> None:
    one = ramps((10.0, 20.0, 5.0, 2.0))
    assert [float(amounts(one, now)[0]) for now in (9.0, 10.0, 15.0, 20.0, 99.0)] == [0.0, 5.0, 15.0, 25.0, 25.0]


def test_a_bound_is_reached_within_a_ramp_at_its_step_or_never() -> None:
    both = ramps((10.0, 20.0, 5.0, 2.0), (30.0, 30.0, 100.0, 0.0))
    assert reaches_s(both, 15.0, 0.0) == 15.0
    assert reaches_s(both, 26.0, 0.0) == 30.0
    assert reaches_s(both, 126.0, 0.0) == math.inf
    assert reaches_s(both, 15.0, 40.0) == 40.0  # long ago
    assert reaches_s(ramps(), 1.0, 3.0) == math.inf
    assert reaches_s(ramps(), 0.0, 3.0) == 3.0


ROWS = st.tuples(st.integers(0, 20), st.integers(0, 20), st.integers(0, 9), st.integers(0, 3))


@pytest.mark.slow
@given(st.lists(ROWS, max_size=5), st.integers(1, 100), st.integers(0, 30))
def test_the_time_a_bound_is_reached_is_that_of_a_walk_in_small_steps(
    rows: list[tuple[int, int, int, int]], bound: int, now: int
) -> None:
    some = ramps(*((begin, begin + lasts, step, rate) for begin, lasts, step, rate in rows))
    walked = next((t for t in np.arange(now, 60, 0.125) if amounts(some, t).sum() >= bound), math.inf)
    found = reaches_s(some, float(bound), float(now))
    assert math.isinf(found) if math.isinf(walked) else walked - 0.125 < found <= walked


CHANGES = st.lists(st.tuples(st.integers(0, 8), st.integers(-20, 20), st.integers(-2, 5)), max_size=6)


@pytest.mark.slow
@given(st.integers(0, 60), CHANGES, st.integers(0, 60))
def test_levels_equal_a_walk_in_small_steps(amount: int, changes: list[tuple[int, int, int]], free: int) -> None:
    """One level of at most 60 that changes its amount and rate now and then, and never grows beyond its bound."""
    level = Levels.create(np.array([float(amount)]), np.zeros(1), np.array([60.0]))
    walked, rate, now, step = float(amount), 0.0, 0.0, 0.125
    for wait_s, more, faster in changes:
        reached_s = float(level.crossing_time_s(float(free), now)[0])
        for _ in range(int(wait_s / step)):
            assert (60.0 - walked <= free + 1e-9) or now < reached_s + 1e-9
            walked, now = min(walked + rate * step, 60.0), now + step
        assert level.at(0, now) == pytest.approx(walked)
        assert level.free(now)[0] == pytest.approx(60.0 - walked)
        faster = max(faster, -int(rate))  # nothing is written at less than no rate
        level.add(0, more, now, faster)
        walked, rate = min(max(walked + more, 0.0), 60.0), rate + faster


# ---- scores (qos.GetContainerOOMScoreAdjust, oom_badness) -----------------------------------------------------------


def test_the_kubelet_protects_guaranteed_pods_and_burstable_ones_by_their_request() -> None:
    service = np.array([BEST_EFFORT, BURSTABLE, BURSTABLE, BURSTABLE, GUARANTEED])
    requested = np.array([0, 0, 4 * GIB, 16 * GIB, 4 * GIB])
    assert oom_score_adj(service, requested, 16 * GIB).tolist() == [1000, 999, 750, 3, -997]


def test_who_uses_more_over_its_request_has_more_points_and_minus_1000_is_immune() -> None:
    usage, requested = np.array([5 * GIB, 9 * GIB, 3 * GIB]), np.array([1 * GIB, 8 * GIB, 0])
    adj = oom_score_adj(np.full(3, BURSTABLE), requested, 16 * GIB)
    assert np.argsort(-badness(usage, adj, 16 * GIB)).tolist() == [0, 2, 1]  # 4, 3 and 1 GiB over
    assert badness(np.array([GIB]), np.array([-1000]), 16 * GIB).tolist() == [-math.inf]
