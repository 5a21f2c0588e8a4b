"""Name the days of a forecast: by the calendar if a start date is given, and otherwise as times from now."""

import math
from datetime import date, timedelta

from gxsim.commands.capacity.forecast.urgency import YEAR_DAYS
from gxsim.simulation.storage.growth_drivers import MONTH_DAYS
from gxsim.util.units import counted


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
