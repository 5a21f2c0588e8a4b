"""Format times, durations, percentages and counts."""

import math
from collections.abc import Collection, Sequence

from gxsim.model.base.notes import UNKNOWN
from gxsim.report.text.name_lists import listed as listed
from gxsim.util.units import DAY_S as DAY_S
from gxsim.util.units import UNTIL_REPAIR as UNTIL_REPAIR
from gxsim.util.units import approximate_duration as approximate_duration
from gxsim.util.units import counted as counted
from gxsim.util.units import human_duration, round_duration
from gxsim.util.units import plural as plural
from gxsim.util.units import time_of_day as time_of_day

MAX_DECIMALS = 3  # of an availability; beyond five nines, causes that are not simulated dominate


def duration(seconds: float | None) -> str:
    """Format *seconds* as a duration, or as a dash for None."""
    return "–" if seconds is None else human_duration(seconds)


def approximate_range(durations_s: Collection[float]) -> str:
    """Summarise several durations as ``~6m`` or ``6-8m``."""
    shortest_s, longest_s = min(durations_s), max(durations_s)
    shortest, longest = approximate_duration(shortest_s), approximate_duration(longest_s)
    if shortest == longest:
        return longest
    if not 1 <= longest_s < math.inf:
        return f"{shortest} or {longest}"
    high, unit = round_duration(longest_s)
    low, low_unit = ("0", unit) if shortest_s <= 0 else ("<1", "s")
    if shortest_s >= 1:
        low, low_unit = round_duration(shortest_s)
    return f"{low}{'' if low_unit == unit else low_unit}-{high}{unit}"


def time_range(times_s: Sequence[float | None]) -> str:
    """Summarise the fastest and slowest *times_s*, where None or inf means that something does not finish."""
    finite_s = [time_s for time_s in times_s if time_s is not None and time_s != math.inf]
    if not finite_s:
        return "never"
    if len(finite_s) < len(times_s):
        return f"{approximate_duration(max(min(finite_s), 0.5))} or more"
    if min(finite_s) < 1 <= max(finite_s):
        return f"up to {approximate_duration(max(finite_s))}"
    return approximate_range([max(time_s, 0.5) for time_s in finite_s])


def latency(seconds: float | None) -> str:
    """Format a latency to three significant digits: ``92.5ms``, ``3s``, or ``never`` for infinity."""
    if seconds is None:
        return UNKNOWN
    if seconds == float("inf"):
        return "never"
    if seconds < 0.9995:
        return f"{1000 * seconds:.3g}ms"
    return f"{seconds:.3g}s" if seconds < 100 else f"{seconds:.0f}s"


def percent(share: float) -> str:
    """Format a value from 0 to 100, with a decimal only below 1%: ``45%``, ``0.4%``."""
    return f"{share:.1f}%" if 0 < share < 0.95 else f"{share:.0f}%"


def is_above_display_limit(available_percent: float) -> bool:
    """Return True if ``format_availability`` gives only a lower bound."""
    return 100 - available_percent < 10**-MAX_DECIMALS


def format_availability(available_percent: float) -> str:
    """Keep two digits of the unavailability: ``98.6%``, ``99.52%``, ``>99.999%``."""
    unavailable_percent = 100 - available_percent
    if is_above_display_limit(available_percent):
        return f">99.{'9' * MAX_DECIMALS}%"
    decimals = max(0, 1 - math.floor(math.log10(unavailable_percent)))
    return f"{available_percent:.{min(decimals, MAX_DECIMALS)}f}%"
