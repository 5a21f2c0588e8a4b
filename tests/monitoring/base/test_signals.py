"""Signal operations match values computed by hand."""

import numpy as np
from numpy.testing import assert_allclose

from gxsim.monitoring.base.signals import (
    HISTORY_S,
    combine,
    constant,
    counter,
    interval_signal,
    step_signal,
    sum_signals,
)


def test_what_holds_at_the_start_has_held_before():
    assert_allclose(step_signal([0, 10, 10, 20], [3, 9, 4, 4]).at([-HISTORY_S, 9, 10, 99]), [3, 3, 4, 4])


def test_what_begins_later_has_another_value_before():
    assert_allclose(step_signal([10], [3], before=-1).at([0, 10]), [-1, 3])


def test_a_counter_begins_anew_at_each_reset():
    requests = counter(step_signal([0, 10], [1, 2]), [15])
    assert_allclose(requests.at([0, 14, 15, 20]), [HISTORY_S, HISTORY_S + 18, 0, 10])


def test_a_signal_is_absent_outside_its_condition():
    assert_allclose(counter(constant(1), [0]).during(interval_signal([(5, 8)])).at([4, 6, 8]), [np.nan, 6, np.nan])


def test_intervals_that_overlap_or_touch_are_one():
    assert interval_signal([(5, 8), (1, 6), (8, 9), (20, np.inf)]).intervals() == [(1, 9), (20, np.inf)]


def test_a_total_leaves_out_what_is_absent():
    assert_allclose(sum_signals([constant(1), constant(2).during(interval_signal([(5, 8)]))]).at([0, 5]), [1, 3])


def test_steps_are_combined_at_the_changes_of_each():
    assert combine(np.minimum, interval_signal([(1, 6)]), interval_signal([(4, 9)])).intervals() == [(4, 6)]
