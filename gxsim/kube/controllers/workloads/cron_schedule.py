"""Compute the Unix times at which a cron schedule fires, as ``robfig/cron`` does.

Python's cron libraries run a job later if daylight saving time skips its hour, whereas Kubernetes skips the run.
"""

import math
from bisect import bisect_right
from datetime import UTC, date, datetime, timedelta, tzinfo
from functools import lru_cache
from zoneinfo import ZoneInfo

from gxsim.kube.apiserver.cron import EVERY, parse_schedule
from gxsim.util.units import duration_s

MAX_SEARCH = timedelta(days=5 * 366)  # Search limit for schedules that never fire, such as 30 February.


class Schedule:
    """A cron schedule in a time zone.

    Local times that a clock change skips never fire, and repeated ones fire twice.
    """

    def __init__(self, schedule: str, time_zone: str | None = None):
        """Parse *schedule*. Raise ValueError or KeyError if *time_zone* is invalid or unknown."""
        self.zone = UTC if time_zone is None or time_zone == "UTC" else ZoneInfo(time_zone)
        self.every_s = 0.0
        if schedule.startswith(EVERY):
            self.every_s = max(1.0, float(math.floor(duration_s(schedule.removeprefix(EVERY)))))
            return
        self.minutes, self.hours, self.days, self.months, self.weekdays = parse_schedule(schedule)
        self._instants = lru_cache(maxsize=64)(self._compute_instants)
        self._last = lru_cache(maxsize=64)(self._search_last)  # many CronJobs share a schedule
        self._gap = 0.0, 0.0  # A time that was asked for, and the first firing time after it.

    def after(self, unix_s: float) -> float:
        """Return the first firing time after *unix_s*, or inf if there is none."""
        if self.every_s:
            return math.floor(unix_s) + self.every_s
        if not self._gap[0] <= unix_s < self._gap[1]:
            self._gap = unix_s, self._search_after(unix_s)
        return self._gap[1]

    def _search_after(self, unix_s: float) -> float:
        day = self._day(unix_s)
        for _ in range(MAX_SEARCH.days):
            instants = self._instants(day)
            later = bisect_right(instants, unix_s)
            if later < len(instants):
                return instants[later]
            day += timedelta(days=1)
        return math.inf

    def last(self, unix_s: float, since_s: float) -> float:
        """Return the last firing time in (*since_s*, *unix_s*], or -inf if there is none."""
        if self.every_s:
            rounds = math.floor((unix_s - math.floor(since_s)) / self.every_s)
            return math.floor(since_s) + rounds * self.every_s if rounds > 0 else -math.inf
        return self._last(unix_s, since_s)

    def _search_last(self, unix_s: float, since_s: float) -> float:
        day, first = self._day(unix_s), self._day(since_s)
        while day >= first:
            instants = self._instants(day)
            passed = bisect_right(instants, unix_s)
            if passed:
                return instants[passed - 1] if instants[passed - 1] > since_s else -math.inf
            day -= timedelta(days=1)
        return -math.inf

    def _day(self, unix_s: float) -> date:
        return datetime.fromtimestamp(unix_s, self.zone).date()

    def _compute_instants(self, day: date) -> tuple[float, ...]:
        """Return the sorted firing times on one local day."""
        if not self._matches_day(day):
            return ()
        hours = (_instants_in_hour(day, hour, self.minutes.numbers, self.zone) for hour in self.hours.numbers)
        return tuple(sorted({instant for instants in hours for instant in instants}))

    def _matches_day(self, day: date) -> bool:
        """Return True if the schedule fires on *day*. Either day field may match, unless one of them is ``*``."""
        if day.month not in self.months.numbers:
            return False
        by_month, by_week = day.day in self.days.numbers, day.isoweekday() % 7 in self.weekdays.numbers
        return by_month and by_week if self.days.star or self.weekdays.star else by_month or by_week


@lru_cache(maxsize=1024)  # Every run builds its own schedules but queries the same days.
def _instants_in_hour(day: date, hour: int, minutes: frozenset[int], zone: tzinfo) -> tuple[float, ...]:
    """Return the Unix times at which clocks in *zone* show the given *minutes* of *hour* on *day*."""
    instants = []
    for minute in minutes:
        for fold in (0, 1):  # Fold 1 is the second occurrence when clocks go back.
            local = datetime(day.year, day.month, day.day, hour, minute, tzinfo=zone, fold=fold)
            instant = local.timestamp()
            if datetime.fromtimestamp(instant, zone).replace(tzinfo=None) == local.replace(tzinfo=None):
                instants.append(instant)
    return tuple(instants)
