"""Read days and months as people type them, and convert between dates and the months that a forecast counts."""

import re
from calendar import monthrange
from datetime import date, datetime, timedelta
from typing import NamedTuple

from gxsim.analysis.base.arguments import parse_days
from gxsim.analysis.inputs.input_date import InputDate
from gxsim.errors import Argument, ScenarioError
from gxsim.simulation.storage.growth_drivers import MONTH_DAYS

# The calendar module's names follow the locale.
MONTH_NAMES = "January February March April May June July August September October November December".split()
_FORMS = (
    re.compile(r"(?P<year>[12]\d{3})[-/](?P<month>\d{1,2})(?:[-/](?P<day>\d{1,2}))?", re.ASCII),
    re.compile(r"(?P<month>\d{1,2})[-/](?P<year>[12]\d{3})", re.ASCII),
    re.compile(r"(?:(?P<day>\d{1,2}) +)?(?P<month>[a-z]{3,9})\.?[ ,-]*(?P<year>[12]\d{3})", re.ASCII),
    re.compile(r"(?P<month>[a-z]{3,9})\.? +(?P<day>\d{1,2}),? +(?P<year>[12]\d{3})", re.ASCII),
)
_QUARTERS = (
    re.compile(r"(?P<year>[12]\d{3})[-/ ]?q(?P<quarter>[1-4])", re.ASCII),
    re.compile(r"q(?P<quarter>[1-4])[-/ ]?(?P<year>[12]\d{3})", re.ASCII),
)
LAST_WEEK = timedelta(days=7)  # An input from the last week of a month stands for the beginning of the next.


class ForecastStart(NamedTuple):
    """The ``day`` that opens the reported period, and the ``input_date``. Each is None if there is none.

    Growth counts from the earlier of the two, but only if a ``day`` is given.
    """

    day: date | None = None
    input_date: InputDate | None = None

    @property
    def first_day(self) -> date | None:
        """The day on which a plan begins: the given one, or else that of the input."""
        return self.day or (self.input_date.day if self.input_date else None)

    @property
    def origin(self) -> date | None:
        """The day from which growth counts."""
        return min(self.day, self.input_date.day) if self.day and self.input_date else self.day

    @property
    def lead_days(self) -> int:
        """The days of growth before the reported period."""
        return (self.day - self.origin).days if self.day and self.origin else 0

    @property
    def lead_months(self) -> int:
        """The months of growth before the reported period."""
        if not (self.day and self.input_date):
            return 0
        return max(0, count_months_until(self.input_date.day + LAST_WEEK, self.day))


def read_date(text: str, *, is_end: bool = False) -> date | None:
    """Read ``2027-03-09``, ``2027-03``, ``March 2027`` or ``2027-Q3``, and return None for anything else.

    A month gives its first day. A calendar quarter gives its first month, or its last if it *is_end* of a period.
    """
    for form in _QUARTERS:
        if match := form.fullmatch(text.strip().lower()):
            last_month = 3 * int(match["quarter"])
            return date(int(match["year"]), last_month if is_end else last_month - 2, 1)
    for form in _FORMS:
        if match := form.fullmatch(text.strip().lower()):
            day = int(match.groupdict().get("day") or 1)
            try:
                return date(int(match["year"]), _read_month(match["month"]), day)
            except ValueError:
                return None
    return None


def names_day(text: str) -> bool:
    """Return True if the date *text* has a day, and not only a month or a quarter."""
    matches = (form.fullmatch(text.strip().lower()) for form in _FORMS)
    return any(match and match.groupdict().get("day") for match in matches)


def _read_month(text: str) -> int:
    """Return the number of a month that is given as a number or by the beginning of its name, or else 0."""
    if text.isdecimal():
        return int(text)
    return next((number for number, name in enumerate(MONTH_NAMES, 1) if name.lower().startswith(text)), 0)


def parse_start(start: date | str | None) -> date | None:
    """Return the first day of a forecast, if one is given. Raises ScenarioError."""
    if isinstance(start, datetime):
        return start.date()
    if start is None or isinstance(start, date):
        return start
    if day := read_date(str(start)):
        return day
    raise ScenarioError(Argument("start", str(start)), "expected a date such as 2027-03-09, 2027-03 or March 2027")


def parse_horizon(horizon: float | str, start: date | str | None) -> int:
    """Return the days of a *horizon*, which is a duration or the last month to forecast. Raises ScenarioError."""
    last = read_date(horizon, is_end=True) if isinstance(horizon, str) else None
    if last is None:
        return parse_days("horizon_days", horizon)
    first = parse_start(start) or date.today()
    months = count_months_until(first, last) + 1
    if months < 1:
        problem = f"the forecast begins in {first:%Y-%m}; give a later month, or set "
        raise ScenarioError(Argument("horizon_days", str(horizon)), problem, Argument("start"))
    return parse_days("horizon_days", months * MONTH_DAYS)


def count_months_until(start: date, day: date) -> int:
    """Return the number of the month that *day* is in. That of *start* is 0."""
    return 12 * (day.year - start.year) + day.month - start.month


def add_months(day: date, months: int) -> date:
    """Return the same day of the month so many *months* later, or the last day of a shorter month."""
    year, index = divmod(12 * day.year + day.month - 1 + months, 12)
    return date(year, index + 1, min(day.day, monthrange(year, index + 1)[1]))


def first_day_of(month: int, start: date) -> date:
    """Return the day on which *month* begins. Month 0 begins at *start*."""
    return add_months(start.replace(day=1), month) if month else start
