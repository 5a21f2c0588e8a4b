"""Bound the time until an alert when it is uncertain which failure caused it.

Failures are identified by their start time. All bounds are (lower, upper) pairs in seconds.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence
from operator import attrgetter

lazy from gxsim.monitoring.diagnosis.alert_tables import AlertRow

type DelayGetter = Callable[[AlertRow], float | None]

get_firing_delay_s: DelayGetter = attrgetter("fires_after_s")
get_notification_delay_s: DelayGetter = attrgetter("notified_after_s")  # None if the alert is never sent


def cause_times_s(alert: AlertRow) -> tuple[float, ...]:
    """Return the start times of all failures that may have caused *alert*."""
    return alert.from_s, *alert.other_causes_from_s


def soonest_bounds_s(alerts: Iterable[AlertRow], get_delay_s: DelayGetter) -> tuple[float, float]:
    """Return a lower and an upper bound on the shortest delay among *alerts*; inf if there is none.

    The bounds differ if it is uncertain which failure caused an alert.
    """
    delays_s = [_delays_s(alert, get_delay_s).values() for alert in alerts]
    return min(map(min, delays_s), default=math.inf), min(map(max, delays_s), default=math.inf)


def longest_bounds_s(alerts: Sequence[AlertRow], get_delay_s: DelayGetter) -> tuple[float, float]:
    """Return a lower and an upper bound on the longest delay from any failure to the first of its *alerts*.

    The bounds differ if it is uncertain which failure caused an alert.
    """
    min_s, certain_s = defaultdict[float, float](lambda: math.inf), defaultdict[float, float](lambda: math.inf)
    max_s = defaultdict[float, float](float)
    for alert in alerts:
        for from_s, delay_s in _delays_s(alert, get_delay_s).items():
            min_s[from_s], max_s[from_s] = min(min_s[from_s], delay_s), max(max_s[from_s], delay_s)
            if not alert.other_causes:
                certain_s[from_s] = min(certain_s[from_s], delay_s)
    return (
        max((min(min_s[from_s] for from_s in cause_times_s(alert)) for alert in alerts), default=math.inf),
        max((min(certain_s[from_s], delay_s) for from_s, delay_s in max_s.items()), default=math.inf),
    )


def include_missed_failures(
    bounds_s: tuple[float, float],
    alerts: Sequence[AlertRow],
    *,
    needed_s: Collection[float],
    may_need_s: Iterable[float] = (),
) -> tuple[float, float]:
    """Raise the lower and upper delay in *bounds_s* to inf where a failure that needs an alert may have none.

    *needed_s* holds the start times of the failures that certainly need one, and *may_need_s* of those that might.
    """
    possible_s = {from_s for alert in alerts for from_s in cause_times_s(alert)}
    certain_s = {alert.from_s for alert in alerts if not alert.other_causes}
    return (
        bounds_s[0] if possible_s.issuperset(needed_s) else math.inf,
        bounds_s[1] if certain_s.issuperset((*needed_s, *may_need_s)) else math.inf,
    )


def _delays_s(alert: AlertRow, get_delay_s: DelayGetter) -> dict[float, float]:
    """Map the start time of each failure that may have caused *alert* to the alert's delay after that failure.

    The delays are inf if *get_delay_s* gives none.
    """
    after_s = math.inf if (delay_s := get_delay_s(alert)) is None else delay_s
    return {from_s: after_s + (alert.from_s - from_s) for from_s in cause_times_s(alert)}
