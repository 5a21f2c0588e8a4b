"""PromQL functions of range vectors. Each returns one value per window. Source: prometheus/promql/functions.go."""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

import numpy as np

from gxsim.monitoring.promql.arithmetic import OVERFLOW_SCALE, compensate, quantile, rounding_error
from gxsim.monitoring.promql.runs import MergeableSummary, RangeWindows, RunTable, SamplePosition
from gxsim.monitoring.promql.series import Bools, Floats, QueryError

_EXTRAPOLATION_THRESHOLD = 1.1  # In multiples of the mean sample interval.


class RangeFunction(NamedTuple):
    """A function of a range vector.

    *values* takes the windows that hold at least *min_samples* samples, followed by each scalar argument with shape
    (times,).
    """

    values: Callable[..., Floats]
    min_samples: int = 1
    keeps_name: bool = False


def _midpoint(runs: RunTable, first: SamplePosition, count: Floats) -> SamplePosition:
    """Return the position halfway through the *count* samples that start at *first*. It may lie between two samples."""
    return SamplePosition(first.run, first.k + (count - 1) / 2)


def _run_sum(runs: RunTable, first: SamplePosition, count: Floats, factor: float = 1) -> Floats:
    """Sum *count* evenly changing samples from *first* on, times *factor*.

    Return the rows (sum, rounding error) that ``_merge_sums`` takes. The error is 0.
    """
    return np.stack([runs.values(_midpoint(runs, first, count)) * factor * count, np.zeros(len(count))])


def _merge_sums(left: Floats, right: Floats) -> Floats:
    """Add two (sum, rounding error) summaries."""
    total = left[0] + right[0]
    return np.stack([total, left[1] + right[1] + rounding_error(left[0], right[0], total)])


def _run_reset_correction(runs: RunTable, first: SamplePosition, count: Floats) -> Floats:
    """Sum the values that a counter had just before each reset among *count* samples from *first* on."""
    is_start = first.k == 0
    before = runs.value_before[first.run]
    correction = _run_sum(runs, SamplePosition(first.run, first.k - 1 + is_start), count - is_start)
    correction[0, (runs.increment[first.run] >= 0) | (count == is_start)] = 0
    correction[0] += np.where(is_start & (runs.value[first.run] < before), before, 0)
    return correction


def _run_extreme(runs: RunTable, first: SamplePosition, count: Floats, sign: int) -> Floats:
    """Return the largest ``sign * value`` among *count* samples from *first* on, and its last timestamp."""
    sample = SamplePosition(first.run, first.k + (count - 1) * (sign * runs.increment[first.run] >= 0))
    return np.stack([sign * runs.values(sample), runs.times_ms(sample)])


def _merge_extremes(left: Floats, right: Floats) -> Floats:
    """Keep the larger of two (value, time) summaries. The later one wins a tie, and NaN loses."""
    is_tie = (left[0] == right[0]) | (np.isnan(left[0]) & np.isnan(right[0]))
    return np.where(np.where(is_tie, left[1] > right[1], (left[0] > right[0]) | np.isnan(right[0])), left, right)


def _run_moments(runs: RunTable, first: SamplePosition, count: Floats) -> Floats:
    """Return the count, mean time, mean value and co-moments (time², time × value, value²) of samples in one run.

    The mean time is split into an origin and an offset in milliseconds, because a Unix timestamp would be rounded too
    coarsely.
    """
    step_ms, increment = runs.step_ms[first.run], runs.increment[first.run]
    mean = runs.values(_midpoint(runs, first, count))
    squares = count * (count * count - 1) / 12 + (mean - mean)  # NaN if the value is not finite.
    products = (squares * step_ms * step_ms, squares * step_ms * increment, squares * increment * increment)
    return np.stack([count, runs.times_ms(first), (count - 1) / 2 * step_ms, mean, *products])


def _merge_moments(left: Floats, right: Floats) -> Floats:
    """Merge two moment summaries (Chan, Golub and LeVeque, 1979). Equal values give deviations of exactly 0."""
    count = left[0] + right[0]
    share = right[0] / count
    time_ms, value = (right[1] - left[1]) + (right[2] - left[2]), right[3] - left[3]
    products = left[4:] + right[4:] + left[0] * share * np.stack([time_ms * time_ms, time_ms * value, value * value])
    return np.stack([count, left[1], left[2] + time_ms * share, left[3] + value * share, *products])


_SUM = MergeableSummary(_run_sum, _merge_sums)
_SCALED_SUM = MergeableSummary(partial(_run_sum, factor=OVERFLOW_SCALE), _merge_sums)
_RESET_CORRECTION = MergeableSummary(_run_reset_correction, _merge_sums)
_MAX = MergeableSummary(partial(_run_extreme, sign=1), _merge_extremes)
_MIN = MergeableSummary(partial(_run_extreme, sign=-1), _merge_extremes)
_MOMENTS = MergeableSummary(_run_moments, _merge_moments)


def _count_flagged_samples(windows: RangeWindows, at_start: Bools, within: Bools) -> Floats:
    """Count the flagged samples in each window, excluding its first sample.

    *at_start* flags the first sample of each run, and *within* flags all its other samples.
    """
    inner = within * windows.runs.last_k
    before = np.cumsum(at_start + inner) - inner
    first, last = windows.first, windows.last
    return before[last.run] - before[first.run] + within[last.run] * last.k - within[first.run] * first.k


def _resets(windows: RangeWindows) -> Floats:
    runs = windows.runs
    return _count_flagged_samples(windows, runs.value < runs.value_before, runs.increment < 0)


def _changes(windows: RangeWindows) -> Floats:
    runs = windows.runs
    stays_nan = np.isnan(runs.value) & np.isnan(runs.value_before)
    return _count_flagged_samples(windows, (runs.value != runs.value_before) & ~stays_nan, runs.increment != 0)


def _difference(runs: RunTable, first: SamplePosition, last: SamplePosition) -> Floats:
    """Subtract the value at *first* from the value at *last*.

    Within one run, large values cause no loss of precision.
    """
    starts = runs.value[last.run] - runs.value[first.run]
    increment = runs.increment[last.run]
    difference = starts + (last.k - first.k) * increment
    split = np.flatnonzero(first.run != last.run)
    difference[split] = runs.values(last.at(split)) - runs.values(first.at(split))
    return difference


def _increase(windows: RangeWindows) -> Floats:
    """Return the increase of a counter from the first to the last sample of each window, corrected for resets."""
    runs, first, last = windows.runs, windows.first, windows.last
    increase = _difference(runs, first, last)
    follows_samples = np.roll(runs.count, 1) * runs.count > 0
    if (runs.increment < 0).any() or ((runs.value < runs.value_before) & follows_samples).any():
        reset = np.flatnonzero(_resets(windows))
        increase[reset] += compensate(
            *runs.summarize(_RESET_CORRECTION, runs.next_sample(first.at(reset)), last.at(reset))
        )
    return increase


def _extrapolated_rate(windows: RangeWindows, *, is_counter: bool, is_rate: bool, version: int) -> Floats:
    """Evaluate ``rate``, ``increase`` or ``delta`` by extrapolating the sampled change to the whole range.

    The change extends to each end of the range that is close to a sample, and otherwise by half a sample interval. A
    counter is never extrapolated below 0. Prometheus up to 2.50 applies that limit first, and version 3 applies it
    last.
    """
    runs, first, last = windows.runs, windows.first, windows.last
    change = _increase(windows) if is_counter else _difference(runs, first, last)
    first_ms, last_ms, end_ms = runs.times_ms(first), runs.times_ms(last), windows.per_window(windows.ends_ms)
    sampled_s = (last_ms - first_ms) / 1000
    distance_s = sampled_s / (windows.count - 1)
    threshold_s, half_s = distance_s * _EXTRAPOLATION_THRESHOLD, distance_s / 2

    def extension_s(gap_s: Floats) -> Floats:
        return np.where(gap_s < threshold_s, gap_s, half_s)

    to_start_s = (first_ms - end_ms + windows.range_ms) / 1000
    if is_counter:
        value = runs.values(first)
        to_zero_s = np.where((change > 0) & (value >= 0), sampled_s * (value / change), np.inf)
        to_start_s = (
            extension_s(np.fmin(to_start_s, to_zero_s)) if version == 2 else np.fmin(extension_s(to_start_s), to_zero_s)
        )
    else:
        to_start_s = extension_s(to_start_s)
    factor = (sampled_s + to_start_s + extension_s((end_ms - last_ms) / 1000)) / sampled_s
    return change * (factor / (windows.range_ms / 1000) if is_rate else factor)


def _idelta(windows: RangeWindows) -> Floats:
    return _difference(windows.runs, windows.runs.previous_sample(windows.last), windows.last)


def _irate(windows: RangeWindows) -> Floats:
    runs, last = windows.runs, windows.last
    change = _idelta(windows)
    distance_ms = runs.times_ms(last) - runs.times_ms(runs.previous_sample(last))
    return np.where(change < 0, runs.values(last), change) / (distance_ms / 1000)


def _sum(windows: RangeWindows) -> Floats:
    return compensate(*windows.summarize(_SUM))


def _mean(windows: RangeWindows) -> Floats:
    """Average each window. Sums that overflow are repeated with scaled values."""
    runs, first, last = windows.runs, windows.first, windows.last
    mean = runs.values(_midpoint(runs, first, windows.count))
    split = np.flatnonzero(first.run != last.run)
    for summary, factor in ((_SUM, 1), (_SCALED_SUM, OVERFLOW_SCALE)):
        mean[split] = (
            compensate(*runs.summarize(summary, first.at(split), last.at(split))) / windows.count[split] / factor
        )
        split = split[~np.isfinite(mean[split])]
    return mean


def _variance(windows: RangeWindows) -> Floats:
    return windows.summarize(_MOMENTS)[6] / windows.count


def _deriv(windows: RangeWindows) -> Floats:
    """Return the slope per second of the least-squares line through each window."""
    *_, time_squares, products, _ = windows.summarize(_MOMENTS)
    return products * 1000 / time_squares


def _predict_linear(windows: RangeWindows, ahead_s: Floats, times_ms: Floats) -> Floats:
    """Return the value of each window's least-squares line *ahead_s* seconds after its evaluation time.

    *ahead_s* and the evaluation times *times_ms* have shape (times,).
    """
    _, origin_ms, mean_ms, mean, time_squares, products, _ = windows.summarize(_MOMENTS)
    slope = products * 1000 / time_squares
    intercept = mean + slope * ((windows.per_window(times_ms) - origin_ms - mean_ms) / 1000)
    return slope * windows.per_window(ahead_s) + intercept


def _quantile(windows: RangeWindows, phi: Floats) -> Floats:
    runs, first, count, phi = windows.runs, windows.first, windows.count, windows.per_window(phi)
    result = quantile(phi, runs.values(first)[None], np.ones(len(count)))
    for chunk, samples in windows.iter_samples(np.flatnonzero(_changes(windows))):
        result[chunk] = quantile(phi[chunk], runs.values(samples), count[chunk])
    return result


def _median_absolute_deviation(windows: RangeWindows) -> Floats:
    result, half = windows.runs.values(windows.first) * 0, np.array(0.5)
    for chunk, samples in windows.iter_samples(np.flatnonzero(_changes(windows))):
        values, count = windows.runs.values(samples), windows.count[chunk]
        deviation = quantile(half, np.abs(values - quantile(half, values, count)), count)
        result[chunk] = np.where(np.isnan(values).any(axis=0), np.nan, deviation)
    return result


def _double_exponential_smoothing(windows: RangeWindows, smoothing: Floats, trend: Floats) -> Floats:
    """Return the last level of Holt's linear method (double exponential smoothing) for each window."""
    for name, factor in (("smoothing", smoothing), ("trend", trend)):
        if (fails := ((factor <= 0) | (factor >= 1)) & windows.present.any(axis=0)).any():
            raise QueryError(f"invalid {name} factor {factor[fails][0]:g}; write one between 0 and 1", fails)
    result = windows.runs.values(windows.first)
    smoothing, trend = windows.per_window(smoothing), windows.per_window(trend)
    for chunk, samples in windows.iter_samples(np.flatnonzero(_changes(windows))):
        values, alpha, beta = windows.runs.values(samples), smoothing[chunk], trend[chunk]
        level, slope = values[0], values[1] - values[0]
        for value in values[1:]:
            before, level = level, alpha * value + (1 - alpha) * (level + slope)
            slope = beta * (level - before) + (1 - beta) * slope
        result[chunk] = level
    return result


def range_functions(version: int) -> dict[str, RangeFunction]:
    """Return the range functions of Prometheus *version* by name.

    ``predict_linear`` also takes the evaluation times.
    """
    extrapolated = partial(_extrapolated_rate, version=version)
    return {
        "rate": RangeFunction(partial(extrapolated, is_counter=True, is_rate=True), 2),
        "increase": RangeFunction(partial(extrapolated, is_counter=True, is_rate=False), 2),
        "delta": RangeFunction(partial(extrapolated, is_counter=False, is_rate=False), 2),
        "irate": RangeFunction(_irate, 2),
        "idelta": RangeFunction(_idelta, 2),
        "deriv": RangeFunction(_deriv, 2),
        "predict_linear": RangeFunction(_predict_linear, 2),
        "holt_winters" if version == 2 else "double_exponential_smoothing": RangeFunction(
            _double_exponential_smoothing, 2
        ),
        "changes": RangeFunction(_changes),
        "resets": RangeFunction(_resets),
        "sum_over_time": RangeFunction(_sum),
        "avg_over_time": RangeFunction(_mean),
        "count_over_time": RangeFunction(lambda windows: windows.count),
        "present_over_time": RangeFunction(lambda windows: np.ones(len(windows.count))),
        "min_over_time": RangeFunction(lambda windows: -windows.summarize(_MIN)[0]),
        "max_over_time": RangeFunction(lambda windows: windows.summarize(_MAX)[0]),
        "stdvar_over_time": RangeFunction(_variance),
        "stddev_over_time": RangeFunction(lambda windows: np.sqrt(_variance(windows))),
        "quantile_over_time": RangeFunction(_quantile),
        "mad_over_time": RangeFunction(_median_absolute_deviation),
        "first_over_time": RangeFunction(lambda windows: windows.runs.values(windows.first), keeps_name=True),
        "last_over_time": RangeFunction(lambda windows: windows.runs.values(windows.last), keeps_name=True),
        "ts_of_first_over_time": RangeFunction(lambda windows: windows.runs.times_ms(windows.first) / 1000),
        "ts_of_last_over_time": RangeFunction(lambda windows: windows.runs.times_ms(windows.last) / 1000),
        "ts_of_min_over_time": RangeFunction(lambda windows: windows.summarize(_MIN)[1] / 1000),
        "ts_of_max_over_time": RangeFunction(lambda windows: windows.summarize(_MAX)[1] / 1000),
    }
