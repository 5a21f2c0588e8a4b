"""Name the months and days of a forecast: by the calendar if it has one, and otherwise as times from now."""

import math
from datetime import date, timedelta
from typing import NamedTuple

from gxsim.commands.capacity.forecast.dates import MONTH_NAMES, first_day_of
from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan
from gxsim.commands.capacity.forecast.timeline import DemandTimeline
from gxsim.commands.capacity.forecast.urgency import YEAR_DAYS
from gxsim.simulation.storage.growth_drivers import MONTH_DAYS
from gxsim.util.units import counted


class Calendar(NamedTuple):
    """Month 0 begins at *start*, month *end* begins at the horizon, and the input describes the month *today*."""

    start: date | None
    end: int
    today: int = 0

    @classmethod
    def of(cls, plan: CapacityPlan) -> Calendar:
        return cls(plan.start, plan.months, plan.timeline.first_month)

    def name(self, month: int, *, is_short: bool = False) -> str:
        """Name *month* as "May 2027" or "3 months". The horizon is "the end of 2027" instead of January 2028."""
        if self.start is None:
            return counted(month, "month")
        day = first_day_of(month, self.start)
        if month == self.end:
            return f"the end of {day.year - 1 if day.month == 1 else self.name(month - 1, is_short=is_short)}"
        return f"{MONTH_NAMES[day.month - 1][: 3 if is_short else None]} {day.year}"

    def at(self, month: int) -> str:
        """Phrase a time as "now", "in May 2027" or "in 3 months"."""
        if month == self.today:
            return "now"
        return f"{'at' if self.start and month == self.end else 'in'} {self.name(month)}"

    def by(self, month: int) -> str:
        """Phrase a deadline as "now", "by May 2027" or "within 3 months"."""
        return "now" if month == self.today else f"{'by' if self.start else 'within'} {self.name(month)}"

    def format_period(self, first: int, last: int) -> str:
        """Format the months from *first* to *last* for a table, such as "May 2027" or "in 13–24 months"."""
        if self.start is None:
            return self.at(first) if first == last else f"in {first}–{last} months"
        if first < last == self.end:
            last -= 1
        begin, final = (self.name(month, is_short=True) for month in (first, last))
        if first < last:
            return f"{begin.removesuffix(final[3:])}–{final}"
        return f"now ({begin})" if first == self.today else self.name(first).removeprefix("the ")


def describe_growth(timeline: DemandTimeline) -> str:
    """Open a sentence with what grows, and with the leading rate of *timeline*."""
    leading = timeline.rate
    grown = "traffic" if timeline.is_load else "workloads"
    if not leading.percent:
        return f"With the dated rise in {grown}" if timeline.peaks else "Without growth"
    text = f"With {leading.percent:g}% more {grown} a {leading.period}"
    text += f" in {leading.name}" if leading.name else ""
    others = sum(rate != leading for rate in timeline.rates if rate.percent)
    return f"{text} and {counted(others, 'other rate')}" if others else text


def describe_horizon(horizon_days: int) -> str:
    """Say how far a forecast looks ahead."""
    return f"{horizon_days / YEAR_DAYS:.3g} years" if horizon_days >= 2 * YEAR_DAYS else counted(horizon_days, "day")


def format_day(days: float, start: date | None) -> str:
    """Format a day as a date, or without *start* as a time from now. A dash means never."""
    if not math.isfinite(days):
        return "–"
    if start is not None:
        return (start + timedelta(days=round(days))).isoformat()
    if days < 2 * MONTH_DAYS:
        return counted(round(days), "day") if round(days) else "now"
    return f"{days / MONTH_DAYS:.0f} months" if days < 2 * YEAR_DAYS else f"{days / YEAR_DAYS:.1f} years"


def describe_day(days: float, start: date | None, *, is_deadline: bool = False) -> str:
    """Phrase a time *days* ahead as "on DATE" counted from *start*, or as "in DURATION" or "today" if that is None.

    With *is_deadline*, use "by" and "within" instead of "on" and "in".
    """
    if start is not None:
        return f"{'by' if is_deadline else 'on'} {format_day(days, start)}"
    return f"{'within' if is_deadline else 'in'} {format_day(days, None)}" if round(days) else "today"
