"""How the range of a metric over several runs is written."""

from math import inf

import pytest

from gxsim.report.common.ranges import format_uptime, span
from gxsim.simulation.results import ranges as metrics
from tests.support.range_rows import range_row


@pytest.mark.parametrize(
    ("measure", "unit", "low", "high", "text"),
    [
        (metrics.UNAVAILABLE, "duration", 30.0, 90.0, "30s–1m30s"),
        (metrics.UNAVAILABLE, "duration", 30.0, inf, "30s–permanent"),
        (metrics.UNAVAILABLE, "duration", 30.0, 30.0, ""),
        (metrics.NOT_ANSWERED, "percent", 0.0, 2.5, "0.0%–2.5%"),
        (metrics.LOST, "count", 999.0, 12345.0, "999–12,345"),
    ],
)
def test_a_range_has_the_unit_of_its_metric(measure, unit, low, high, text):
    assert span(range_row(measure, unit, low, high)) == text


def test_only_downtime_is_called_permanent():
    assert "permanent" not in span(range_row(metrics.BACK, "duration", 30.0, inf))


@pytest.mark.parametrize(
    ("percent", "text"), [(87.2, "87%"), (99.5432, "99.54%"), (99.99712, "99.997%"), (100, "100%")]
)
def test_availability_keeps_two_digits_of_what_is_missing(percent, text):
    assert format_uptime(percent) == text
