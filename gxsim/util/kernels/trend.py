"""Fit a linear trend, with a range, to the peaks of a measured series.

Peaks are what meets a limit. Taking one per day removes the daily cycle, and taking one per tooth removes the sawtooth
of retention or restarts. A single step, as from a resize or a clean-up, moves the level but not the slope.

From three weeks on, ``fit_weeks`` gives each weekday a level of its own. In a shorter history, the slope is the median
over all pairs of peaks (Theil-Sen). A series that is at a new high and still rising may reach its limit sooner than the
slope says, so its latest rise overrides the slope. All thresholds are assumed.
"""

import math
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike, NDArray

DAY_S = 86_400.0
MIN_DAYS = 3  # or one less for a series that only rises
SLACK_DAYS = 0.1  # by which a history may fall short
DROP_SHARE = 0.25  # of the whole range, lost between two samples
STEP_DEVIATIONS = 5.0  # median absolute deviations of the daily change, beyond which one is a step
MIN_SPREAD = 0.15  # of the slope, because even steady growth changes
SLIGHT_SHARE = 0.1  # of the level; a smaller change needs twice the evidence, as a cluster has hundreds of series
CONTINUED_SHARE = 0.5  # of the slope, which the later half of the history must show
RECENT_SHARE = 0.25  # of the history; growth without a high in it needs twice the evidence, too
MAX_PEAKS = 400
NOISE_DEVIATIONS = 6.0  # median absolute deviations of the changes, which is four standard deviations
MIN_NOISE_SHARE = 0.01  # of the level
MIN_RISE_SAMPLES = 5  # to tell a rise from noise
FASTER_RATIO = 1.5  # times the fitted slope, from which a rise overrides it
DAILY_SWINGS, PEAK_CHANGES = 1.5, 3.0  # times the usual ones, up to which a rise is part of the daily cycle
WEEKLY_DAYS, WEEKLY_EVIDENCE = 14, 4.0  # In a shorter history, a weekly cycle calls for this many times the evidence.
WEEKDAY_FIT_DAYS = 21  # With a term for each weekday, two weeks cannot tell a step from a slope.
TWO_WEEKS_EVIDENCE = 2.0  # for traffic, between these two lengths
WEEKDAY_FIT_ERRORS = 3.0  # standard errors, beyond which the slope of that fit is probable
QUIET_SHARE = 0.3  # of the busiest weekday; quieter ones are left out of a fit to traffic
SETTLED_SHARE = 0.05  # of the whole range; a series whose later half moves less has settled, as a warm cache has
Values = NDArray[np.float64]

WEEK_DAYS = 7
EVENT_DEVIATIONS = 4.5  # of the remaining scatter, beyond which a day is odd, or the level has stepped
STEP_CHANGES = 4.0  # times the usual change from day to day, which a step must exceed too
MAX_STEPS, MAX_ODD_SHARE = 3, 0.15
MIN_FREEDOM = 3  # degrees of freedom
MAX_CORRELATION = 0.9
DEVIATION_PER_MEDIAN = 1.48  # the standard deviation of normal noise, divided by its median absolute value


class Trend(NamedTuple):
    """Peaks are at ``level`` at the time ``end_s``, and change by ``per_day``: at least, probably and at most.

    The probable rate is 0 unless it stands out from the noise. Peaks scatter from ``below`` the line to ``above``.
    If the probable rate is that of the latest rise, ``rise_s`` is the time over which it was measured.
    """

    level: float
    per_day: tuple[float, float, float]
    end_s: float
    history_days: float
    below: float = 0.0
    above: float = 0.0
    rise_s: float = 0.0

    @property
    def is_growing(self) -> bool:
        return self.per_day[1] > 0

    def range_after(self, days: float) -> tuple[float, float]:
        """Return the lowest and the highest daily peak to expect *days* after ``end_s``."""
        low, high = self.level - self.below + days * self.per_day[0], self.level + self.above + days * self.per_day[2]
        return max(low, 0.0), max(high, 0.0)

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
    def is_fitted(self) -> bool:
        """False if the history is too short to show more than its latest rise."""
        return not self.rise_s or self.history_days >= MIN_DAYS - SLACK_DAYS

    @property
    def covers_weekly_cycle(self) -> bool:
        return self.history_days >= WEEKLY_DAYS - SLACK_DAYS

    @property
    def covers_weekdays(self) -> bool:
        """True if the history is long enough to give each weekday a level of its own."""
        return self.history_days >= WEEKDAY_FIT_DAYS - SLACK_DAYS


class Rise(NamedTuple):
    """Growth by ``per_day`` over the last ``days`` of a series, to a new high at ``level``."""

    per_day: float
    days: float
    level: float


def fit_trend(
    times_s: ArrayLike, values: ArrayLike, *, is_traffic: bool = False, warm_s: float = -math.inf
) -> Trend | None:
    """Fit the finite *values* at increasing *times_s*. Return None if the history is too short and shows no rise.

    If the series *is_traffic*, it does not accumulate: a few rising days may be the weekly cycle, or just busy days.
    A rise before the time *warm_s* is that of a process that starts, and is not continued.
    """
    times, levels = np.asarray(times_s, float), np.asarray(values, float)
    trend = _fit_history(times, levels.copy(), is_traffic=is_traffic)
    if is_traffic or len(times) < MIN_RISE_SAMPLES:
        return trend
    days = (times - times[-1]) / DAY_S
    rise = _find_latest_rise(days, levels, (warm_s - times[-1]) / DAY_S)
    if rise is None or (trend and rise.per_day <= FASTER_RATIO * trend.per_day[1]):
        return trend
    trend = trend or Trend(rise.level, (0.0, 0.0, 0.0), float(times[-1]), float(-days[0]))
    slow, _, fast = trend.per_day
    per_day = min(slow, rise.per_day), rise.per_day, max(fast, (1 + MIN_SPREAD) * rise.per_day)
    return trend._replace(level=rise.level, per_day=per_day, above=0.0, rise_s=rise.days * DAY_S)


def _fit_history(times: Values, levels: Values, *, is_traffic: bool) -> Trend | None:
    """Fit the peaks of the whole history. A single reset is removed from *levels* in place."""
    if len(times) < MIN_DAYS:
        return None
    days, changes = (times - times[-1]) / DAY_S, np.diff(levels)
    history_days, period_days = float(-days[0]), 1.0
    if history_days < MIN_DAYS - SLACK_DAYS:
        only_rises = -changes[changes < 0].sum() <= 0.1 * changes[changes > 0].sum()
        if history_days < MIN_DAYS - 1 - SLACK_DAYS or not only_rises:
            return None
        period_days = 0.5
    has_weeks = history_days >= WEEKDAY_FIT_DAYS - SLACK_DAYS
    if is_traffic and has_weeks and (trend := _fit_weekly_traffic(days, levels, float(times[-1]))):
        return trend
    drops = np.flatnonzero(changes < -DROP_SHARE * np.ptp(levels))
    # A drop is no reset if it is one side of a spike or a dip. In traffic, it may be a hole from noon to night.
    is_reset = not is_traffic and len(drops) == 1 and changes.max() < -changes[drops[0]] / 2
    if is_reset:
        levels[: drops[0] + 1] += changes[drops[0]]
    peak_days, peaks = _find_peaks(days, levels, period_days)
    if len(peaks) < MIN_DAYS:
        return None
    trend = Trend(float(peaks[-1]), (0.0, 0.0, 0.0), float(times[-1]), history_days)
    if _is_sawtooth(days, levels, drops):
        return _fit_teeth(trend, days, levels, drops)
    if has_weeks and (weekly := _fit_weekdays(trend, peak_days, peaks)):
        # What was stored today is still there tomorrow, even if the day was odd.
        trend = weekly._replace(level=max(weekly.level, trend.level))
    else:
        # A few peaks may line up by chance. They are no more exact than one sample is beside its neighbours.
        jitter = float(np.median(np.abs(np.diff(changes)))) / 2
        traffic_evidence = TWO_WEEKS_EVIDENCE if trend.covers_weekly_cycle else WEEKLY_EVIDENCE
        trend = _fit_peaks(trend, peak_days, peaks, jitter, traffic_evidence if is_traffic else 1.0)
    slow, usual, fast = trend.per_day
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


def _fit_halves(days: Values, peaks: Values) -> tuple[float, float]:
    """Return the slopes of the earlier and the later half of *peaks*."""
    middle = len(peaks) // 2
    return _median_slope(days[: middle + 1], peaks[: middle + 1]), _median_slope(days[middle:], peaks[middle:])


def _has_settled(peaks: Values) -> bool:
    return bool(np.ptp(peaks[len(peaks) // 2 :]) < SETTLED_SHARE * np.ptp(peaks))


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
    halves, has_settled = _fit_halves(days, smooth), count > 4 and _has_settled(smooth)
    is_slight = abs(slope) * trend.history_days < SLIGHT_SHARE * abs(trend.level)
    # Growth that has made no recent high may be a step that noise hides, so the later half must continue it.
    lacks_new_high = slope > 0 and peaks.argmax() < (1 - RECENT_SHARE) * (count - 1)
    has_stopped = count > 4 and lacks_new_high and halves[1] < CONTINUED_SHARE * slope
    noise = max(evidence, 2 if is_slight or lacks_new_high else 1) * error + 1e-9 * abs(trend.level)
    usual = slope if abs(slope) > noise and not (has_settled or has_stopped) else 0.0
    return trend._replace(
        per_day=(min(slope - spread, *halves, usual), usual, max(slope + spread, *halves, usual)),
        below=float(scatter - offsets[-7:].min()),
        above=float(scatter + offsets[-7:].max()),
    )


def _fit_weekly_traffic(days: Values, levels: Values, end_s: float) -> Trend | None:
    """Fit the logarithm, because weekdays, steps and growth multiply traffic. The rates are those of today."""
    peak_days, peaks = _find_peaks(days, levels, 1.0)
    weekdays, usual = find_weekdays(peak_days), np.zeros(len(peaks))
    for weekday in np.unique(weekdays):
        usual[weekdays == weekday] = np.median(peaks[weekdays == weekday])
    is_busy = (usual > QUIET_SHARE * usual.max(initial=0)) & (peaks > 0)
    blank = Trend(0.0, (0.0, 0.0, 0.0), end_s, float(-days[0]))
    logs = _fit_weekdays(blank, peak_days[is_busy], np.log(peaks[is_busy]))
    if logs is None:
        return None
    level, (slow, probable, fast) = math.exp(logs.level), logs.per_day
    return logs._replace(
        level=level,
        per_day=(level * slow, level * probable, level * fast),
        below=-level * math.expm1(-logs.below),
        above=level * math.expm1(logs.above),
    )


def _fit_weekdays(trend: Trend, days: Values, peaks: Values) -> Trend | None:
    """Fit three weeks or more of daily *peaks*, at the level of the busiest weekday. Return None for too few peaks."""
    fit = fit_weeks(days, peaks)
    if fit is None:
        return None
    slope, noise = fit.slope, fit.adjusted - fit.slope * fit.days
    # The future may also wander like a random walk, or continue like either half of the history.
    weekly_changes = noise[WEEK_DAYS:] - noise[:-WEEK_DAYS]
    wander = 1.5 * math.sqrt(weekly_changes @ weekly_changes / WEEK_DAYS) / max(len(weekly_changes), 1)
    spread = max((2 + 4 / fit.freedom) * fit.error, wander, MIN_SPREAD * abs(slope))
    halves = _fit_halves(fit.days, fit.adjusted)
    has_stopped = slope > 0 and halves[1] < min(slope - 2 * spread, CONTINUED_SHARE * slope)
    is_significant = abs(slope) > (WEEKDAY_FIT_ERRORS + 4 / fit.freedom) * fit.error + 1e-9 * abs(fit.level)
    usual = slope if is_significant and not (has_stopped or _has_settled(fit.adjusted)) else 0.0
    scatter, last_week = float(np.std(noise)), fit.residuals[-WEEK_DAYS:]
    return trend._replace(
        level=fit.level,
        per_day=(min(slope - spread, *halves, usual), usual, max(slope + spread, *halves, usual)),
        below=float(scatter - min(last_week.min(), 0)),
        above=float(scatter + max(last_week.max(), 0)),
    )


def _find_latest_rise(days: Values, levels: Values, warm_day: float) -> Rise | None:
    """Return the rise from *warm_day* on with which the samples end, or else that with which their daily peaks end."""
    noise = _measure_noise(levels)
    peak_days, peaks = _find_peaks(days, levels, 1.0)
    rise = _measure_rise(days, levels, noise, warm_day, min_steps=1)
    if rise:
        rise = _discount_daily_pattern(rise, days, levels, noise, peaks)
    if rise:
        return rise
    if len(peaks) < MIN_DAYS:
        return None
    # One higher peak is a step. A peak is dated by the end of its day, which must have begun after the warm-up.
    return _measure_rise(peak_days, peaks, max(noise, _measure_noise(peaks)), warm_day + 1, min_steps=2)


def _measure_noise(levels: Values) -> float:
    """Return by how much *levels* may change by chance. Steady growth, smooth cycles and rare resets do not count."""
    changes = np.diff(levels)
    scatter = np.median(np.abs(changes - np.median(changes)))
    roughness = np.median(np.abs(np.diff(changes))) / math.sqrt(3)  # The two are equal for white noise.
    deviation = min(scatter, roughness)
    return float(max(NOISE_DEVIATIONS * deviation, MIN_NOISE_SHARE * abs(levels[-1])))


def _find_rise_start(levels: Values, noise: float) -> int:
    """Return the index of the lowest of *levels* since they last fell by more than *noise*."""
    lowest_later = np.minimum.accumulate(levels[::-1])[::-1]
    falls = np.flatnonzero(levels - lowest_later > noise)
    first = int(falls[-1]) + 1 if len(falls) else 0
    return first + int(levels[first:].argmin())


def _measure_rise(days: Values, levels: Values, noise: float, warm_day: float, *, min_steps: int) -> Rise | None:
    """Return the rise over the fewest last samples that exceeds *noise*, if it leads to a new high.

    Both halves of that time must rise, up to the end, or else the series has settled. The slower half gives the rate.
    """
    start, last = _find_rise_start(levels, noise), len(levels) - 1
    if levels[last] - levels[: start + 1].max() <= noise:
        return None
    max_steps = last - max(start, int(np.searchsorted(days, warm_day)))
    if min_steps == 1 <= max_steps and levels[last] - levels[:last].max() > noise:
        step_days = float(days[last] - days[last - 1])
        return Rise(float(levels[last] - levels[last - 1]) / step_days, step_days, float(levels[last]))
    halves = np.arange(1, max_steps // 2 + 1)
    earlier, later = levels[last - halves] - levels[last - 2 * halves], levels[last] - levels[last - halves]
    last_quarter = levels[last] - levels[last - (halves + 1) // 2]
    is_rising = (earlier > noise) & (later > noise) & (last_quarter > later / 4)
    if not is_rising.any():
        return None
    half = halves[is_rising.argmax()]
    samples = [last - 2 * half, last - half, last]
    per_day = np.min(np.diff(levels[samples]) / np.diff(days[samples]))
    return Rise(float(per_day), float(days[last] - days[samples[0]]), float(levels[last]))


def _discount_daily_pattern(rise: Rise, days: Values, levels: Values, noise: float, peaks: Values) -> Rise | None:
    """Return what remains of *rise* if *levels* rose no more in the last day than they do on any other.

    A series that also falls each day must exceed the usual change of its *peaks*. One that only rises keeps the rate
    of the whole day, as it may do so in one nightly burst.
    """
    if len(peaks) < 2:
        return rise
    start, troughs = _find_rise_start(levels, noise), -_find_peaks(days, -levels, 1.0)[1]
    last_day = rise.level - float(np.interp(max(days[start], -1.0), days, levels))
    if last_day > DAILY_SWINGS * np.median((peaks - troughs)[:-1]):
        return rise
    if days[start] < -1:
        return rise if rise.days >= 1 else Rise(last_day, 1.0, rise.level)
    usual_change = np.median(np.abs(np.diff(peaks[:-1]))) if len(peaks) > 2 else math.inf
    return rise if rise.level - levels[: start + 1].max() > PEAK_CHANGES * usual_change else None


class WeeklyFit(NamedTuple):
    """A line through the peaks of the busiest weekday.

    Attributes
    ----------
    level, slope
        The line's value today, and its change per day.
    error, freedom
        The standard error of the slope, and its degrees of freedom.
    days, adjusted
        The days that are not odd, and their peaks as if each were the busiest weekday and came after all steps.
    residuals
        The distance of every peak from the fit, including those of odd days.
    """

    level: float
    slope: float
    error: float
    freedom: int
    days: Values
    adjusted: Values
    residuals: Values


class _LevelEvents(NamedTuple):
    """The index of the first peak after each of the ``steps``, and of each of the ``odd_days``."""

    steps: list[int]
    odd_days: list[int]


def find_weekdays(days: Values) -> Values:
    """Number the weekday of each of *days*, which count up to 0. A day ends at the time of the last sample."""
    return np.ceil(days - 1e-9) % WEEK_DAYS


def fit_weeks(days: Values, peaks: Values) -> WeeklyFit | None:
    """Regress the *peaks* of *days*, which count up to 0, on time and on the weekday. Return None if they are too few.

    Steps and odd days are set apart. A step is a lasting change of the level, as from a new customer or a resize. An
    odd day is a single outlier, such as a holiday or a load test. Both are found by forward selection: the event that
    explains the most is added to the regression, until none stands out from the remaining scatter.
    """
    count, weekdays = len(days), find_weekdays(days)
    is_weekday = weekdays[:, None] == np.unique(weekdays)
    terms = np.column_stack([days, is_weekday])
    if count - terms.shape[1] < MIN_FREEDOM:
        return None
    events = _find_events(terms, peaks)
    ordinary = np.setdiff1d(np.arange(count), events.odd_days)
    is_before_step = np.arange(count)[:, None] < np.array(events.steps, int)
    terms = np.column_stack([terms, is_before_step])

    inverse = np.linalg.pinv(terms[ordinary])
    weights = inverse @ peaks[ordinary]
    slope, level = float(weights[0]), float(weights[1 : 1 + is_weekday.shape[1]].max())
    residuals = peaks - terms @ weights
    noise, freedom = residuals[ordinary], len(ordinary) - terms.shape[1]
    variance = noise @ noise / freedom * _find_variance_inflation(noise)
    return WeeklyFit(
        level=level,
        slope=slope,
        error=math.sqrt(variance * (inverse[0] @ inverse[0])),
        freedom=freedom,
        days=days[ordinary],
        adjusted=level + slope * days[ordinary] + noise,
        residuals=residuals,
    )


def _find_variance_inflation(noise: Values) -> float:
    """Return the factor on the variance for autocorrelated *noise*. Busy days come in runs, so each tells less."""
    squares = float(noise @ noise)
    correlation = float(noise[1:] @ noise[:-1]) / squares if squares else 0.0
    correlation += (2 + 4 * correlation) / len(noise)  # The residuals of a short series understate it.
    correlation = min(max(correlation, 0.0), MAX_CORRELATION)
    return (1 + correlation) / (1 - correlation)


def _find_events(terms: Values, peaks: Values) -> _LevelEvents:
    """Find the events that the regression of *peaks* on *terms* leaves unexplained.

    Steps that recur in one direction, such as weekly imports, are part of the trend and are not returned.
    """
    count, index = len(peaks), np.arange(len(peaks))
    # The columns are an odd day for each peak, and then a step before each. They keep only what no term explains.
    candidates = np.column_stack([index[:, None] == index, index[:, None] < index]).astype(float)
    projection = np.eye(count) - terms @ np.linalg.pinv(terms)
    candidates, residuals = projection @ candidates, projection @ peaks
    candidates[:, [count + 1, -1]] = 0  # A level that lasts for one day is an odd day.
    freedom = count - terms.shape[1]
    step_signs, odd_days = dict[int, float](), list[int]()
    while freedom > MIN_FREEDOM and len(step_signs) < MAX_STEPS and len(odd_days) < MAX_ODD_SHARE * count:
        squares = np.maximum((candidates**2).sum(axis=0), 1e-9)
        sizes = residuals @ candidates / squares
        explained = sizes**2 * squares
        explained[:count] *= 1 + 1e-6 * np.sign(sizes[:count])  # Of two Mondays that differ, the higher is odd.
        best = int(explained.argmax())
        column, is_step = candidates[:, best].copy(), best >= count
        remaining = residuals - sizes[best] * column
        scale = DEVIATION_PER_MEDIAN * math.sqrt(count / (freedom - 1))  # Fitting hides a part of the scatter.
        scatter = max(scale * np.median(np.abs(remaining)), 1e-6 * np.ptp(peaks), 1e-9)
        if math.sqrt(explained[best]) <= EVENT_DEVIATIONS * scatter:
            break
        if is_step and abs(sizes[best]) <= STEP_CHANGES * scale * np.median(np.abs(np.diff(remaining))):
            candidates[:, best] = 0
            continue
        if is_step:
            step_signs[best - count] = np.sign(sizes[best])
        else:
            odd_days.append(best)
        residuals, freedom = remaining, freedom - 1
        candidates -= np.outer(column, column @ candidates / squares[best])
    signs = list(step_signs.values())
    return _LevelEvents([day for day, sign in step_signs.items() if signs.count(sign) == 1], odd_days)
