"""The range of a capacity that lies far above the measured load."""

import math

import pytest

from gxsim.analysis.fit.utilisation.extrapolation import find_capacity_range


@pytest.mark.parametrize(("estimate", "real"), [(21.7, 23.9), (7.8, 11.8), (7.4, 6.5), (16.9, 13.2)])
def test_the_range_holds_the_load_tests_that_were_traced_at_3_per_second(estimate, real):
    rates = find_capacity_range(estimate, 3)
    assert rates.low < real < rates.high


@pytest.mark.parametrize(("ratio", "is_inside"), [(0.7, False), (0.78, True), (1.83, True), (2, False)])
def test_the_range_covers_the_highest_and_lowest_load_test(ratio, is_inside):
    assert find_capacity_range(10, 1).includes(10 * ratio) == is_inside


def test_the_range_narrows_towards_the_measured_load():
    near, far = find_capacity_range(10, 6), find_capacity_range(10, 1)
    assert far.low < near.low < 10 < near.high < far.high
    assert [find_capacity_range(estimate, 9) for estimate in (0, 10, math.inf)] == [None] * 3
