"""When the time intervals of an Alertmanager hold, by ContainsTime of its timeinterval/timeinterval.go."""

from calendar import monthrange
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from itertools import pairwise
from zoneinfo import ZoneInfo

from gxsim.loader.case import Case
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.prometheus.alertmanager import Ranges, TimeInterval
from gxsim.model.prometheus.prometheus import Prometheus
from gxsim.monitoring.base.spans import Spans, spans_of
from gxsim.util.units import listed

_MINUTE_MS = 60_000
_QUARTER = 15  # minutes; time zones differ by whole quarters of an hour, and set their clocks between two


def spans_in(intervals: Iterable[TimeInterval], begin_ms: int, end_ms: int) -> Spans:
    """When any of *intervals* holds, at least from *begin_ms* to *end_ms* since 1970."""
    return spans_of(span for interval in intervals for span in _spans(interval, begin_ms, end_ms))


def notes_on_clock(case: Case, prometheuses: Iterable[Prometheus]) -> Iterator[Note]:
    """The note that says when *case* begins, if a route goes by the clock and the scenario does not set that."""
    routings = (one.routing for prometheus in prometheuses for one in prometheus.alertmanagers if one.routing)
    routes = (route for routing in routings for route in routing.route.walk())
    names = sorted({name for route in routes for name in (*route.mute_time_intervals, *route.active_time_intervals)})
    if names and not (case.gives("date") and case.gives("clock")):
        start = datetime.fromtimestamp(case.began_unix_s, UTC)
        reason = f"the run begins on {start:%A, %Y-%m-%d %H:%M} UTC; set date and clock in the Scenario to change that"
        yield Note(category=ASSUMED, subject=f"time interval {listed(names, 3)}", reason=reason)


def _spans(interval: TimeInterval, begin_ms: int, end_ms: int) -> Iterator[tuple[int, int]]:
    zone, quarter_ms = ZoneInfo(interval.location), _QUARTER * _MINUTE_MS
    cuts = sorted({0, _QUARTER, *(minute % _QUARTER for times in interval.minutes or () for minute in times)})
    for start_ms in range(begin_ms - begin_ms % quarter_ms, end_ms + 1, quarter_ms):
        for first, last in pairwise(start_ms + cut * _MINUTE_MS for cut in cuts):
            if _contains(interval, datetime.fromtimestamp(first // 1000, zone)):
                yield first, last


def _contains(interval: TimeInterval, clock: datetime) -> bool:
    minute = clock.hour * 60 + clock.minute
    return (
        (interval.minutes is None or any(start <= minute < end for start, end in interval.minutes))
        and _is_within(clock.isoweekday() % 7, interval.weekdays)
        and _is_within(clock.month, interval.months)
        and _is_within(clock.year, interval.years)
        and (interval.days_of_month is None or _is_within(clock.day, _from_first_day(interval.days_of_month, clock)))
    )


def _is_within(number: int, ranges: Ranges | None) -> bool:
    return ranges is None or any(first <= number <= last for first, last in ranges)


def _from_first_day(days: Ranges, clock: datetime) -> Ranges:
    """*days* of the month of *clock*, with those that count from its end counted from its begin."""
    after_last = monthrange(clock.year, clock.month)[1] + 1
    return tuple((first + after_last * (first < 0), last + after_last * (last < 0)) for first, last in days)
