"""Rates of growth, such as ``3%/month``, and the months in which a forecast counts."""

import math
import re
from dataclasses import dataclass
from typing import NamedTuple

from gxsim.commands.capacity.forecast.urgency import SOON_DAYS
from gxsim.errors import Argument, ScenarioError
from gxsim.simulation.storage.growth_drivers import MONTH_DAYS

PERIODS_PER_MONTH = {"week": MONTH_DAYS / 7, "month": 1.0, "quarter": 1 / 3, "half-year": 1 / 6, "year": 1 / 12}
MAX_MONTHLY_FACTOR = 10  # faster growth would ask for far more pods than any cluster can hold
MAX_FACTOR = 1e6  # no workload has that many replicas, and --grow accepts at most nine digits
_PERIOD_WORDS = {
    "week": ("w", "wk", "week", "weekly", "wow"),
    "month": ("mo", "month", "monthly", "mom"),
    "quarter": ("q", "qtr", "quarter", "quarterly", "qoq", "3mo", "3months"),
    "half-year": ("halfyear", "6mo", "6months"),
    "year": ("y", "yr", "year", "yearly", "annually", "annum", "p.a.", "yoy", "1y", "12mo", "12months"),
}
_NUMBER = r"\+?(?:\d{1,9}(?:\.\d{1,9})?|\.\d{1,9})"
_TO = r" *%? *(?:\.\.|-|–|to) *"
_RATES = re.compile(
    rf"(?:(?P<low>{_NUMBER}){_TO}(?:(?P<middle>{_NUMBER}){_TO})??)??(?P<high>{_NUMBER}) *%"
    r" *(?:/|per |an? |each |every |in |over )? *(?P<period>[a-z\d][a-z\d. -]*)"
)
_ZERO = re.compile(r"0(?:\.0+)? *%?")


@dataclass(frozen=True, slots=True, kw_only=True)
class GrowthRate:
    """Compound growth of ``percent`` per ``period``.

    ``name`` selects a namespace or workload, as for ``--growth``.
    """

    percent: float
    period: str
    name: str = ""

    @property
    def monthly_log(self) -> float:
        """The natural logarithm of the monthly growth factor."""
        return math.log1p(self.percent / 100) * PERIODS_PER_MONTH[self.period]

    def factor(self, month: int) -> float:
        """Return the multiple of today's demand in *month*, rounded as in ``format_growth``."""
        return round(math.exp(min(month * self.monthly_log, math.log(MAX_FACTOR))), 6)


class RateRange(NamedTuple):
    """The ``likely`` rate between a ``low`` and a ``high`` one. All three are equal unless a range was given."""

    low: GrowthRate
    likely: GrowthRate
    high: GrowthRate


def format_growth(name: str, factor: float) -> str:
    """Format *factor* as a value of ``--growth`` in ``size``. It is rounded, so 1.1 is ``10%``."""
    amount = f"{100 * (factor - 1):.4f}".rstrip("0").rstrip(".")
    return f"{name}={amount}%" if name else f"{amount}%"


def parse_rate_range(text: str, argument: str = "growth") -> RateRange:
    """Parse ``3%/month``, ``shop=40% per year``, ``monitoring=0`` or ``2%..3%..5%/month``.

    A range without a middle has the mean of its ends. Raises ScenarioError for *argument* if *text* is invalid.
    """
    where = Argument(argument, str(text))
    name, equals, amount = (part.strip() for part in str(text).rpartition("="))
    match = _RATES.fullmatch("0%/month" if _ZERO.fullmatch(amount) else amount.lower())
    if amount.startswith("-"):
        raise ScenarioError(where, "a plan never removes demand; expected a rate of 0 or more")
    word = re.sub("[ -]", "", match["period"]) if match else ""
    periods = [period for period, words in _PERIOD_WORDS.items() if word in words]
    if not match or not periods or (equals and not name):
        examples = "3%/month, shop=40%/year, 2%..5%/month or 50%@2027-11"
        raise ScenarioError(where, f"expected a growth and its period or month, such as {examples}")
    high = float(match["high"])
    low = float(match["low"] or high)
    likely = float(match["middle"] or round((low + high) / 2, 9))
    if not low <= likely <= high:
        raise ScenarioError(where, "expected a range from low to high, such as 2%..3%..5%/month")
    rates = RateRange(*(GrowthRate(percent=percent, period=periods[0], name=name) for percent in (low, likely, high)))
    if rates.high.monthly_log > math.log(MAX_MONTHLY_FACTOR):
        grown = "load" if argument == "load" else "demand"
        raise ScenarioError(
            where, f"that is more than {MAX_MONTHLY_FACTOR} times the {grown} in a month; expected less"
        )
    return rates


def count_months(horizon_days: int) -> int:
    """Return the whole months in *horizon_days*. Raises ScenarioError if there is none."""
    months = int((horizon_days + 0.5) / MONTH_DAYS)  # the horizon was rounded to whole days
    if not months:
        raise ScenarioError(Argument("horizon_days"), "growth is counted in months; expected at least 31d")
    return months


def is_soon(month: int) -> bool:
    """Return True if a limit that is reached in *month* needs action now."""
    return is_due_soon(month * MONTH_DAYS)


def is_due_soon(days: float) -> bool:
    """Return True if something that is due in so many *days* needs action now. Three months may have 92 days."""
    return days <= SOON_DAYS + 2
