"""Name the months of a forecast: by the calendar if a start date is given, and otherwise as times from now."""

from datetime import date, timedelta

from gxsim.commands.capacity.forecast.dates import MONTH_NAMES, first_day_of
from gxsim.commands.capacity.forecast.timeline import DemandPeak, DemandTimeline
from gxsim.util.units import counted


def describe_growth(timeline: DemandTimeline) -> str:
    """Open a sentence with what grows, and with the rates of *timeline* that are above 0, the leading one first."""
    leading = timeline.rate
    others = [rate for rate in timeline.rates if rate.percent and rate != leading]
    grown = "traffic" if timeline.is_load else "workloads"
    if not leading.percent:
        return f"With more {grown} only as dated" if timeline.peaks else "Without growth"
    text = f"With {leading.percent:g}% more {grown} a {leading.period}"
    text += f" in {leading.name}" if leading.name else ""
    if len(others) == 1:
        period = "" if others[0].period == leading.period else f" a {others[0].period}"
        return f"{text} and {others[0].percent:g}%{period} in {others[0].name}"
    return text + (f" and {len(others)} other rates" if others else "")


def describe_peak(peak: DemandPeak, start: date) -> str:
    """Name *peak*, as in "a peak of 3x for shop in Nov–Dec 2027"."""
    size = f"{peak.factor:g}x" + (f" for {peak.name}" if peak.name else "")
    begin = peak.first_day or format_month(peak.first, start)
    if peak.last is None:
        return f"a permanent rise to {size} from {begin}"
    if peak.first_day or peak.last_day:
        last_day = peak.last_day or first_day_of(peak.last + 1, start) - timedelta(days=1)
        return f"a peak of {size} from {peak.first_day or first_day_of(peak.first, start)} to {last_day}"
    return f"a peak of {size} in {format_period(peak.first, peak.last, start)}"


def format_month(month: int, start: date | None, *, is_short: bool = False, end: int | None = None) -> str:
    """Format the time *month* months ahead as "May 2027" counted from *start*, or as "3 months" if that is None.

    The month *end* begins at the horizon, and so is "the end of 2027" instead of January 2028.
    """
    if start is None:
        return counted(month, "month")
    if month == end:
        years, index = divmod(start.month - 1 + month, 12)
        return f"the end of {format_month(month - 1, start, is_short=is_short) if index else start.year + years - 1}"
    years, index = divmod(start.month - 1 + month, 12)
    return f"{MONTH_NAMES[index][: 3 if is_short else None]} {start.year + years}"


def in_month(month: int, start: date | None, *, zero: str = "today", end: int | None = None) -> str:
    """Phrase a time as "in May 2027" or "in 3 months". Without *start*, month 0 gives *zero*."""
    if start is None and not month:
        return zero
    return f"{'at' if start and month == end else 'in'} {format_month(month, start, end=end)}"


def by_month(month: int, start: date | None, end: int) -> str:
    """Phrase a deadline as "by May 2027" or "within 3 months"."""
    return f"{'by' if start else 'within'} {format_month(month, start, end=end)}"


def format_period(first: int, last: int, start: date | None, *, end: int | None = None) -> str:
    """Format the months from *first* to *last* for a table, such as "now", "May 2027" or "in 13–24 months"."""
    if start is None:
        return in_month(first, start, zero="now") if first == last else f"in {first}–{last} months"
    if first < last == end:
        last -= 1
    if first == last:
        return format_month(first, start, end=end).removeprefix("the ")
    begin, final = (format_month(month, start, is_short=True) for month in (first, last))
    return f"{begin.removesuffix(final[3:])}–{final}"
