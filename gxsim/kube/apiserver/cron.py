"""Parse and validate a CronJob's schedule and time zone, as ``robfig/cron`` does."""

import math
import re
import zoneinfo
from functools import lru_cache
from itertools import pairwise, product
from typing import NamedTuple

from gxsim.util.units import duration_s

_MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")
_DAYS = ("sun", "mon", "tue", "wed", "thu", "fri", "sat")
# (minimum, maximum, value names, number of the first name)
_FIELDS: tuple[tuple[int, int, tuple[str, ...], int], ...] = (
    (0, 59, (), 0),
    (0, 23, (), 0),
    (1, 31, (), 0),
    (1, 12, _MONTHS, 1),
    (0, 6, _DAYS, 0),
)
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
    """Parse a valid *schedule* into minute, hour, day of month, month and day of week (0 is Sunday)."""
    line = _DESCRIPTORS.get(schedule, schedule)
    return tuple(_parse_field(text, bounds) for text, bounds in zip(line.split(), _FIELDS, strict=True))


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


def _parse_field(text: str, bounds: tuple[int, int, tuple[str, ...], int]) -> CronField:
    """Expand a valid cron field, such as ``1-5,*/10``, into the values that it allows."""
    numbers: set[int] = set()
    star = False
    for part in text.split(","):
        span, _, step_text = part.partition("/")
        is_open = span in ("*", "?")
        step = int(step_text or 1)
        start, end = bounds[:2] if is_open else _parse_range(span, bounds)
        if step_text and "-" not in span:
            end = bounds[1]
        star |= is_open and step == 1
        numbers |= set(range(start, end + 1, step))
    return CronField(frozenset(numbers), star)


def _parse_range(span: str, bounds: tuple[int, int, tuple[str, ...], int]) -> tuple[int, int]:
    """Return the first and last value of a range such as ``5``, ``1-5`` or ``mon-fri``."""
    _, _, names, first = bounds
    ends = [names.index(e.lower()) + first if e.lower() in names else int(e) for e in span.split("-")]
    return ends[0], ends[-1]


def schedule_problem(schedule: str) -> str | None:
    """Return the parser's error for *schedule*, or None if it is a valid cron expression or descriptor."""
    if schedule.startswith(EVERY):
        return _duration_problem(schedule)
    if schedule.startswith("@"):
        return None if schedule in _DESCRIPTORS else f"unrecognized descriptor: {schedule}"
    fields = schedule.split()
    if len(fields) != 5:
        return f"expected exactly 5 fields, found {len(fields)}: [{' '.join(fields)}]"
    for field, bounds in zip(fields, _FIELDS, strict=True):
        for part in field.split(","):
            problem = _range_problem(part, bounds)
            if problem:
                return problem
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


def _range_problem(part: str, bounds: tuple[int, int, tuple[str, ...], int]) -> str | None:
    """Return the parser's error for one comma-separated *part* of a cron field, or None."""
    lowest, highest, names, first = bounds
    span, *steps = part.split("/")
    ends = span.split("-")
    if len(ends) > 2:
        return f"too many hyphens: {part}"
    if len(steps) > 1:
        return f"too many slashes: {part}"
    numbers: list[int] = []
    for text in [] if span in ("*", "?") else [*ends]:
        if text.lower() in names:
            numbers.append(names.index(text.lower()) + first)
        elif re.fullmatch(r"\d+", text):
            numbers.append(int(text))
        else:
            return f'failed to parse int from {text}: strconv.Atoi: parsing "{text}": invalid syntax'
    start, end = (numbers[0], numbers[-1]) if numbers else (lowest, highest)
    if steps:
        if not re.fullmatch(r"\d+", steps[0]):
            return f'failed to parse int from {steps[0]}: strconv.Atoi: parsing "{steps[0]}": invalid syntax'
        end = highest if len(ends) == 1 else end
    if start < lowest:
        return f"beginning of range ({start}) below minimum ({lowest}): {part}"
    if end > highest:
        return f"end of range ({end}) above maximum ({highest}): {part}"
    if start > end:
        return f"beginning of range ({start}) beyond end of range ({end}): {part}"
    if steps and int(steps[0]) == 0:
        return f"step of range should be a positive number: {part}"
    return None
