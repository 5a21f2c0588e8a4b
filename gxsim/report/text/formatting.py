"""Format times, durations, percentages and counts."""

import math
from collections.abc import Collection

from gxsim.model.base.notes import UNKNOWN
from gxsim.util.units import counted as counted
from gxsim.util.units import human_duration, human_time
from gxsim.util.units import listed as listed

DAY_S = 86_400
UNTIL_REPAIR = "until repair"


def time_of_day(time_s: float | None, start_s: float) -> str:
    """Format *time_s* into a run as a clock time: ``09:05:50``, ``03:00:00 +1d``, or a dash for None.

    *start_s* is the start of the run in seconds after midnight.
    """
    if time_s is None:
        return "–"
    day, second = divmod(round(start_s + time_s), DAY_S)
    return human_time(second) + (f" +{day}d" if day else "")


def duration(seconds: float | None) -> str:
    """Format *seconds* as a duration, or as a dash for None."""
    return "–" if seconds is None else human_duration(seconds)


def approximate_duration(seconds: float, endless: str = UNTIL_REPAIR) -> str:
    """Round a simulated duration to the precision that it has: ``~45s``, ``~6m``, ``~3d``, or *endless* for inf."""
    if seconds == math.inf:
        return endless
    if seconds <= 0:
        return "none"
    if seconds < 1:
        return "<1s"
    if seconds < 87.5:
        return f"~{round(seconds) if seconds < 20 else 5 * round(seconds / 5)}s"
    if seconds < 57.5 * 60:
        return f"~{max(2, round(seconds / 60))}m"
    if seconds < 47.5 * 3600:
        return f"~{max(1, seconds / 3600):.2g}h"
    return f"~{seconds / DAY_S:.0f}d"


def approximate_range(durations_s: Collection[float], endless: str = UNTIL_REPAIR) -> str:
    """Summarise several durations as ``~6m`` or ``6-8m``. *endless* is the phrase for inf."""
    shortest, longest = (approximate_duration(seconds, endless) for seconds in (min(durations_s), max(durations_s)))
    if shortest == longest:
        return longest
    if not longest.startswith("~"):
        return f"{shortest} or {longest}"
    low = "0" if shortest == "none" else shortest.removeprefix("~")
    return f"{low.removesuffix(longest[-1])}-{longest[1:]}"


def plural(count: int, singular: str, several: str) -> str:
    """Choose the form of a word for *count*: ``plural(2, "stays", "stay")``."""
    return singular if count == 1 else several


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
