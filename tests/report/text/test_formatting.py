"""How ranges of durations are written."""

import pytest

from gxsim.report.text.formatting import approximate_range


@pytest.mark.parametrize(("shortest_s", "text"), [(0, "0-8m"), (0.5, "<1s-8m"), (30, "30s-8m"), (360, "6-8m")])
def test_a_range_repeats_its_unit_only_if_the_ends_differ_in_it(shortest_s, text):
    assert approximate_range([shortest_s, 480]) == text
