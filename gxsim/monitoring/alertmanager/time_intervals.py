"""Evaluate Alertmanager time intervals. Source: ContainsTime in timeinterval/timeinterval.go."""

from calendar import monthrange
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from itertools import pairwise
from zoneinfo import ZoneInfo

from gxsim.loader.case import Case
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.prometheus.alertmanager import Ranges, TimeInterval
from gxsim.model.prometheus.prometheus import Prometheus
from gxsim.monitoring.base.spans import IntervalSet, merge_intervals
from gxsim.util.units import listed

_MINUTE_MS = 60_000
_QUARTER_HOUR = 15  # Minutes. Time zone offsets and clock changes fall on quarter hours.


def active_times(intervals: Iterable[TimeInterval], begin_ms: int, end_ms: int) -> IntervalSet:
    """Return the times at which any of *intervals* is active, covering at least *begin_ms* to *end_ms* (Unix time)."""
    return merge_intervals(span for interval in intervals for span in _active_periods(interval, begin_ms, end_ms))


def clock_notes(case: Case, prometheuses: Iterable[Prometheus]) -> Iterator[Note]:
    """Yield a note with the assumed start of *case* if a route uses time intervals and the Scenario sets none."""
    routings = (
        alertmanager.routing
        for prometheus in prometheuses
        for alertmanager in prometheus.alertmanagers
        if alertmanager.routing
    )
    routes = (route for routing in routings for route in routing.route.walk())
    names = sorted({name for route in routes for name in (*route.mute_time_intervals, *route.active_time_intervals)})
    if names and not (case.gives("date") and case.gives("clock")):
        start = datetime.fromtimestamp(case.began_unix_s, UTC)
        reason = f"the run begins on {start:%A, %Y-%m-%d %H:%M} UTC; set date and clock in the Scenario to change that"
        yield Note(category=ASSUMED, subject=f"time interval {listed(names, 3)}", reason=reason)


def _active_periods(interval: TimeInterval, begin_ms: int, end_ms: int) -> Iterator[tuple[int, int]]:
    """Yield the periods of at most a quarter hour in which *interval* is active, in Unix milliseconds."""
    zone, quarter_ms = ZoneInfo(interval.location), _QUARTER_HOUR * _MINUTE_MS
    cuts = sorted({0, _QUARTER_HOUR, *(minute % _QUARTER_HOUR for times in interval.minutes or () for minute in times)})
    for start_ms in range(begin_ms - begin_ms % quarter_ms, end_ms + 1, quarter_ms):
        for first, last in pairwise(start_ms + cut * _MINUTE_MS for cut in cuts):
            if _contains(interval, datetime.fromtimestamp(first // 1000, zone)):
                yield first, last


def _contains(interval: TimeInterval, clock: datetime) -> bool:
    """Return True if the local time *clock* lies in *interval*."""
    minute = clock.hour * 60 + clock.minute
    return (
        (interval.minutes is None or any(start <= minute < end for start, end in interval.minutes))
        and _is_within(clock.isoweekday() % 7, interval.weekdays)
        and _is_within(clock.month, interval.months)
        and _is_within(clock.year, interval.years)
        and (
            interval.days_of_month is None
            or _is_within(clock.day, _resolve_negative_days(interval.days_of_month, clock))
        )
    )


def _is_within(number: int, ranges: Ranges | None) -> bool:
    """Return True if *number* lies in one of the inclusive *ranges*. None matches everything."""
    return ranges is None or any(first <= number <= last for first, last in ranges)


def _resolve_negative_days(days: Ranges, clock: datetime) -> Ranges:
    """Convert the negative entries of *days*, which count from the end of the month of *clock*, to dates."""
    after_last = monthrange(clock.year, clock.month)[1] + 1

    def resolve(day: int) -> int:
        return day + after_last if day < 0 else day

    return tuple((resolve(first), resolve(last)) for first, last in days)
