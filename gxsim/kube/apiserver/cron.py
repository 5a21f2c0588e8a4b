"""Parse and validate a CronJob's schedule and time zone, as ``robfig/cron`` does."""

import math
import zoneinfo
from functools import lru_cache
from itertools import pairwise, product
from typing import NamedTuple

from gxsim.util.units import duration_s

_MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")
_DAYS = ("sun", "mon", "tue", "wed", "thu", "fri", "sat")


class _Bounds(NamedTuple):
    """The range of a cron field. The first of its *names* stands for *lowest*."""

    lowest: int
    highest: int
    names: tuple[str, ...] = ()


_FIELDS = (_Bounds(0, 59), _Bounds(0, 23), _Bounds(1, 31), _Bounds(1, 12, _MONTHS), _Bounds(0, 6, _DAYS))
EVERY = "@every "
_DESCRIPTORS = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * 0",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@hourly": "0 * * * *",
}


class CronField(NamedTuple):
    """The values that a cron field allows. ``star`` is True for ``*``, ``?`` and ``*/1``."""

    numbers: frozenset[int]
    star: bool


def parse_schedule(schedule: str) -> tuple[CronField, ...]:
    """Parse *schedule* into minute, hour, day of month, month and day of week (0 is Sunday).

    Raise ValueError with the parser's error if it is invalid.
    """
    if schedule.startswith("@") and schedule not in _DESCRIPTORS:
        raise ValueError(f"unrecognized descriptor: {schedule}")
    fields = _DESCRIPTORS.get(schedule, schedule).split()
    if len(fields) != 5:
        raise ValueError(f"expected exactly 5 fields, found {len(fields)}: [{' '.join(fields)}]")
    return tuple(map(_parse_field, fields, _FIELDS, strict=True))


@lru_cache(maxsize=1024)
def starts_per_day(schedule: str) -> float:
    """Return the long-run average number of starts per day, or 0 for an invalid schedule."""
    if schedule_problem(schedule):
        return 0.0
    if schedule.startswith(EVERY):
        return 86_400 / max(1.0, duration_s(schedule.removeprefix(EVERY)))
    minutes, hours, days, months, weekdays = parse_schedule(schedule)
    by_month, by_week = len(days.numbers) / 31, len(weekdays.numbers) / 7
    both = by_month * by_week
    share = both if days.star or weekdays.star else by_month + by_week - both
    return len(minutes.numbers) * len(hours.numbers) * share * len(months.numbers) / 12


@lru_cache(maxsize=1024)
def min_interval_s(schedule: str) -> float:
    """Return the shortest time between two starts if the schedule ran every day, or inf if it is invalid."""
    if schedule_problem(schedule):
        return math.inf
    if schedule.startswith(EVERY):
        return max(1.0, duration_s(schedule.removeprefix(EVERY)))
    minutes, hours, *_ = parse_schedule(schedule)
    starts_s = sorted(3600 * hour + 60 * minute for hour, minute in product(hours.numbers, minutes.numbers))
    return min(later - earlier for earlier, later in pairwise([*starts_s, starts_s[0] + 86_400]))


def _parse_field(text: str, bounds: _Bounds) -> CronField:
    """Expand a cron field, such as ``1-5,*/10``, into the values that it allows."""
    parts = [_parse_range(part, bounds) for part in text.split(",")]
    return CronField(frozenset({*part.numbers for part in parts}), any(part.star for part in parts))


def _parse_range(part: str, bounds: _Bounds) -> CronField:
    """Expand one comma-separated *part* of a cron field, such as ``5``, ``mon-fri`` or ``*/10``."""
    span, *steps = part.split("/")
    ends, is_open = span.split("-"), span in ("*", "?")
    if len(ends) > 2:
        raise ValueError(f"too many hyphens: {part}")
    if len(steps) > 1:
        raise ValueError(f"too many slashes: {part}")
    start, end = bounds.lowest, bounds.highest
    if not is_open:
        start = _parse_value(ends[0], bounds)
        if len(ends) == 2 or not steps:  # 5/10 goes on to the maximum
            end = _parse_value(ends[-1], bounds)
    step = _parse_int(steps[0]) if steps else 1
    if start < bounds.lowest:
        raise ValueError(f"beginning of range ({start}) below minimum ({bounds.lowest}): {part}")
    if end > bounds.highest:
        raise ValueError(f"end of range ({end}) above maximum ({bounds.highest}): {part}")
    if start > end:
        raise ValueError(f"beginning of range ({start}) beyond end of range ({end}): {part}")
    if step == 0:
        raise ValueError(f"step of range should be a positive number: {part}")
    return CronField(frozenset(range(start, end + 1, step)), is_open and step == 1)


def _parse_value(text: str, bounds: _Bounds) -> int:
    return bounds.lowest + bounds.names.index(text.lower()) if text.lower() in bounds.names else _parse_int(text)


def _parse_int(text: str) -> int:
    if not text.isdecimal():
        raise ValueError(f'failed to parse int from {text}: strconv.Atoi: parsing "{text}": invalid syntax')
    return int(text)


def schedule_problem(schedule: str) -> str | None:
    """Return the parser's error for *schedule*, or None if it is a valid cron expression or descriptor."""
    if schedule.startswith(EVERY):
        return _duration_problem(schedule)
    try:
        parse_schedule(schedule)
    except ValueError as error:
        return str(error)
    return None


def _duration_problem(schedule: str) -> str | None:
    """Return the parser's error if the duration in an ``@every`` schedule is invalid, otherwise None."""
    duration = schedule.removeprefix(EVERY)
    try:
        duration_s(duration)
    except ValueError:
        return f'failed to parse duration {schedule}: time: invalid duration "{duration}"'
    return None


def time_zone_problem(name: str) -> str | None:
    """Return the error for the time zone *name*, or None if it is valid or no zone database is installed."""
    if not name:
        return "timeZone must be nil or non-empty string"
    if name.casefold() == "local":
        return "timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones"
    known = zoneinfo.available_timezones()
    return f"unknown time zone {name}" if known and name not in known else None
