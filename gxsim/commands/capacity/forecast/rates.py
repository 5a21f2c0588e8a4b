"""Rates of growth, such as ``3%/month``, and the months in which a forecast counts."""

import math
import re
from dataclasses import dataclass

from gxsim.commands.capacity.forecast.urgency import SOON_DAYS
from gxsim.errors import Argument, ScenarioError
from gxsim.simulation.storage.growth_drivers import MONTH_DAYS

PERIODS_PER_MONTH = {"week": MONTH_DAYS / 7, "month": 1.0, "year": 1 / 12}
MAX_MONTHLY_FACTOR = 10  # faster growth would ask for far more pods than any cluster can hold
MAX_FACTOR = 1e6  # no workload has that many replicas, and --grow accepts at most nine digits
_RATE = re.compile(r"(?:(?P<name>[^=]+?) ?= ?)?\+?(?P<percent>\d{1,9}(?:\.\d{1,9})?) ?% ?/ ?(?P<period>\w+)")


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
        """Return the multiple of today's demand in *month*, rounded as in ``grow``."""
        return round(math.exp(min(month * self.monthly_log, math.log(MAX_FACTOR))), 6)

    def find_month_above(self, factor: float) -> int:
        """Return the first month in which demand is above *factor* times today's."""
        return 0 if factor < 1 else math.floor(math.log(factor) / self.monthly_log + 1e-9) + 1

    def grow(self, month: int, *, round_up: bool = False) -> str:
        """Format the total growth until *month* as a value of ``--growth`` in ``size``.

        It is rounded, so a year of ``10%/year`` is ``10%``. *round_up* gives a whole percentage.
        """
        percent = 100 * math.expm1(min(month * self.monthly_log, math.log(MAX_FACTOR)))
        if round_up:
            percent = math.ceil(round(percent, 4))
        amount = f"{percent:.4f}".rstrip("0").rstrip(".")
        return f"{self.name}={amount}%" if self.name else f"{amount}%"


def parse_growth_rate(text: str, argument: str = "growth") -> GrowthRate:
    """Parse a rate such as ``3%/month`` or ``shop=40%/year``. Raises ScenarioError for *argument* if it is invalid."""
    where, match = Argument(argument, str(text)), _RATE.fullmatch(str(text).strip())
    if not match or match["period"] not in PERIODS_PER_MONTH or not float(match["percent"]):
        raise ScenarioError(
            where, "expected a growth above 0 and its period, such as 3%/month, 1%/week or shop=40%/year"
        )
    rate = GrowthRate(percent=float(match["percent"]), period=match["period"], name=match["name"] or "")
    if rate.monthly_log > math.log(MAX_MONTHLY_FACTOR):
        grown = "load" if argument == "load" else "demand"
        raise ScenarioError(
            where, f"that is more than {MAX_MONTHLY_FACTOR} times the {grown} in a month; expected less"
        )
    return rate


def count_months(horizon_days: int) -> int:
    """Return the whole months in *horizon_days*. Raises ScenarioError if there is none."""
    months = int((horizon_days + 0.5) / MONTH_DAYS)  # the horizon was rounded to whole days
    if not months:
        raise ScenarioError(Argument("horizon_days"), "growth is counted in months; expected at least 31d")
    return months


def is_soon(month: int) -> bool:
    """Return True if a limit that is reached in *month* needs action now."""
    return month * MONTH_DAYS <= SOON_DAYS + 2
