"""Fit a linear trend, with a range, to the peaks of a measured series.

Peaks are what meets a limit. Taking one per day removes the daily cycle, and taking one per tooth removes the sawtooth
of retention or restarts. A single step, as from a resize or a clean-up, moves the level but not the slope. The slope is
the median over all pairs of peaks (Theil-Sen). All thresholds are assumed.
"""

import math
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike, NDArray

Values = NDArray[np.float64]

DAY_S = 86_400.0
MIN_DAYS = 3  # or one less for a series that only rises
SLACK_DAYS = 0.1  # by which a history may fall short
DROP_SHARE = 0.25  # of the whole range, lost between two samples
STEP_DEVIATIONS = 5.0  # median absolute deviations of the daily change, beyond which one is a step
MIN_SPREAD = 0.15  # of the slope, because even steady growth changes
SLIGHT_SHARE = 0.1  # of the level; a smaller change needs twice the evidence, as a cluster has hundreds of series
MAX_PEAKS = 400
WEEKLY_DAYS, WEEKLY_EVIDENCE = 14, 4.0  # In a shorter history, a weekly cycle calls for this many times the evidence.


class Trend(NamedTuple):
    """Peaks are at ``level`` at the time ``end_s``, and change by ``per_day``: at least, probably and at most.

    The probable rate is 0 unless it stands out from the noise. Peaks scatter from ``below`` the line to ``above``.
    """

    level: float
    per_day: tuple[float, float, float]
    end_s: float
    history_days: float
    below: float = 0.0
    above: float = 0.0

    @property
    def is_growing(self) -> bool:
        return self.per_day[1] > 0

    def range_after(self, days: float) -> tuple[float, float]:
        """Return the lowest and the highest daily peak to expect *days* after ``end_s``."""
        return self.level - self.below + days * self.per_day[0], self.level + self.above + days * self.per_day[2]

    def days_until(self, limit: float) -> tuple[float, float, float]:
        """Return the earliest, probable and latest day on which peaks reach *limit*; inf if they need not."""
        if self.level >= limit:
            return 0.0, 0.0, 0.0
        if not self.is_growing:
            return math.inf, math.inf, math.inf
        (slow, usual, _), left = self.per_day, limit - self.level
        return self.days_below(limit), left / usual, left / slow if slow > 0 else math.inf

    def days_below(self, limit: float) -> float:
        """Return for how long the whole range stays below *limit*, also if growth does not stand out from the noise."""
        left, fast = limit - self.range_after(0)[1], self.per_day[2]
        return max(left, 0.0) / fast if fast > 0 else math.inf

    @property
    def covers_weekly_cycle(self) -> bool:
        return self.history_days >= WEEKLY_DAYS - SLACK_DAYS


def fit_trend(times_s: ArrayLike, values: ArrayLike, *, is_traffic: bool = False) -> Trend | None:
    """Fit the finite *values* at increasing *times_s*. Return None if the history is too short.

    If the series *is_traffic*, it does not accumulate: a few rising days may be the weekly cycle, or just busy days.
    """
    times, levels = np.asarray(times_s, float), np.array(values, float)
    if len(times) < MIN_DAYS:
        return None
    days, changes = (times - times[-1]) / DAY_S, np.diff(levels)
    history_days, period_days = float(-days[0]), 1.0
    if history_days < MIN_DAYS - SLACK_DAYS:
        only_rises = -changes[changes < 0].sum() <= 0.1 * changes[changes > 0].sum()
        if history_days < MIN_DAYS - 1 - SLACK_DAYS or not only_rises:
            return None
        period_days = 0.5
    drops = np.flatnonzero(changes < -DROP_SHARE * np.ptp(levels))
    is_reset = len(drops) == 1 and changes.max() < -changes[drops[0]] / 2  # and not one side of a spike or a dip
    if is_reset:
        levels[: drops[0] + 1] += changes[drops[0]]
    peak_days, peaks = _find_peaks(days, levels, period_days)
    if len(peaks) < MIN_DAYS:
        return None
    trend = Trend(float(peaks[-1]), (0.0, 0.0, 0.0), float(times[-1]), history_days)
    if _is_sawtooth(days, levels, drops):
        return _fit_teeth(trend, days, levels, drops)
    # A few peaks may line up by chance. They are no more exact than one sample is beside its neighbours.
    jitter = float(np.median(np.abs(np.diff(changes)))) / 2
    evidence = WEEKLY_EVIDENCE if is_traffic and not trend.covers_weekly_cycle else 1.0
    trend = _fit_peaks(trend, peak_days, peaks, jitter, evidence)
    slow, usual, fast = trend.per_day
    if not is_traffic and (recent := _find_recent_surge(days, levels, peak_days, peaks)) > STEP_DEVIATIONS * jitter:
        usual, fast = max(usual, recent), max(fast, (1 + MIN_SPREAD) * recent)
    if is_reset:  # It may be the first tooth of a sawtooth.
        slow = min(slow, 0.0)
    return trend._replace(per_day=(slow, usual, fast))


def _find_peaks(days: Values, levels: Values, period_days: float) -> tuple[Values, Values]:
    """Return the end and the highest value of each whole period with samples, counted back from the last sample."""
    periods = np.ceil(days / period_days - 1e-9)
    _, starts = np.unique(periods, return_index=True)
    ends, peaks = days[np.append(starts[1:], len(days)) - 1], np.maximum.reduceat(levels, starts)
    is_whole = (periods[starts] - 1) * period_days >= days[0] - max(SLACK_DAYS, np.median(np.diff(days)))
    is_whole &= np.diff(ends, prepend=-math.inf) >= period_days / 4  # A hole in the series may have cut it short.
    return ends[is_whole][-MAX_PEAKS:], peaks[is_whole][-MAX_PEAKS:]


def _median_slope(days: Values, peaks: Values) -> float:
    first, second = np.triu_indices(len(days), 1)
    return float(np.median((peaks[second] - peaks[first]) / (days[second] - days[first])))


def _is_sawtooth(days: Values, levels: Values, drops: NDArray[np.intp]) -> bool:
    """Return True if the series climbs gradually between *drops*, at times for over a day, and still drops."""
    if len(drops) < 2:
        return False
    longest_days, changes = np.diff(days[drops], prepend=days[0]).max(), np.diff(levels)
    is_gradual = changes.max() < -0.6 * changes[drops].max()
    return bool(is_gradual and longest_days > 1 + SLACK_DAYS and -days[drops[-1]] <= 1.5 * longest_days)


def _fit_teeth(trend: Trend, days: Values, levels: Values, drops: NDArray[np.intp]) -> Trend:
    """Fit the tips of a sawtooth. It grows only if its troughs do too: a longer tooth is just higher."""
    tip_days, tips, troughs = days[drops], levels[drops], levels[drops + 1]
    height, span_days = float(np.max(tips - troughs)), float(np.ptp(tip_days))
    slope = min(_median_slope(tip_days, tips), _median_slope(tip_days, troughs), key=abs)
    noise = 0.1 * height / span_days
    usual, spread = slope if abs(slope) > noise else 0.0, max(noise, MIN_SPREAD * abs(slope))
    level = float(max(np.max(tips - usual * tip_days), levels[-1]))
    return trend._replace(level=level, per_day=(slope - spread, usual, slope + spread), below=height)


def _step_threshold(rates: Values) -> float:
    """Return by how much a daily change must differ from the median of *rates* to be a step."""
    usual = np.median(rates)
    return float(max(STEP_DEVIATIONS * np.median(np.abs(rates - usual)), 2 * abs(usual)))


def _fit_peaks(trend: Trend, days: Values, peaks: Values, jitter: float, evidence: float) -> Trend:
    """Fit the *peaks* of regular periods. Steps that recur, such as weekly imports, are part of the trend.

    A slope is probable if it exceeds *evidence* times its margin of error.
    """
    gaps = np.diff(days)
    rates = np.diff(peaks) / gaps
    typical = rates if len(rates) > 2 else rates[[np.abs(rates).argmin()]]
    excess = rates - np.median(typical)
    is_step = np.abs(excess) > _step_threshold(typical)
    is_step &= np.abs(excess) > np.abs(excess).max() / 4
    smooth = peaks
    if max(np.sum(is_step & (excess > 0)), np.sum(is_step & (excess < 0))) == 1:
        smooth = peaks + np.append(np.cumsum((excess * gaps * is_step)[::-1])[::-1], 0.0)
    slope, count = _median_slope(days, smooth), len(peaks)
    offsets = smooth - slope * days - trend.level
    scatter = max(float(np.std(offsets, ddof=2)), jitter)
    student = 2 + 4 / (count - 2)  # about the 97.5% quantile of Student's t, but lower for three peaks
    error = student * scatter / math.sqrt(count * np.var(days))
    # The future may also wander like a random walk, or continue like either half of the history.
    wander = 1.5 * float(np.std(np.diff(smooth) / gaps, ddof=1)) / math.sqrt(count - 1)
    spread = max(error, wander, MIN_SPREAD * abs(slope))
    halves = [_median_slope(days[half], smooth[half]) for half in (slice(count // 2 + 1), slice(count // 2, None))]
    has_settled = count > 4 and np.ptp(smooth[count // 2 :]) < 0.05 * np.ptp(smooth)  # as a cache does once it is warm
    is_slight = abs(slope) * trend.history_days < SLIGHT_SHARE * abs(trend.level)
    noise = max(evidence, 2 if is_slight else 1) * error + 1e-9 * abs(trend.level)
    usual = slope if abs(slope) > noise and not has_settled else 0.0
    return trend._replace(
        per_day=(min(slope - spread, *halves, usual), usual, max(slope + spread, *halves, usual)),
        below=float(scatter - offsets[-7:].min()),
        above=float(scatter + offsets[-7:].max()),
    )


def _find_recent_surge(days: Values, levels: Values, peak_days: Values, peaks: Values) -> float:
    """Return the rate at which the series has lately risen to new highs, if that is unusual and no step; else 0."""
    rates = np.diff(peaks) / np.diff(peak_days)
    earlier = rates[: max(len(rates) // 2, 1)]
    is_fast = rates > np.median(earlier) + _step_threshold(earlier)
    if not is_fast[-1] or peaks[-1] - peaks[:-1].max() < rates[-1] / 2:
        return 0.0
    # Subtracting the day before cancels the daily cycle.
    last_hours = np.linspace(-0.25, 0, 4)
    rises = np.diff(np.interp(last_hours, days, levels) - np.interp(last_hours - 1, days, levels))
    if rises.min() > rates[-1] / 24 and levels[-1] == peaks[-1] and days[-2] >= last_hours[-2]:
        return float(max(rates[-1], 12 * rises.min()))
    is_new_high = peaks[-2] - peaks[:-2].max() > np.ptp(peaks[: len(earlier) + 1]) / 2
    return float(rates[-1]) if is_fast[-2] and is_new_high and rates[-2] > rates[-1] / 10 else 0.0
