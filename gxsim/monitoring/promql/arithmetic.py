"""Sums and quantiles that round as Prometheus does, shared by aggregations over series and over time."""

import numpy as np

from gxsim.monitoring.promql.series import Floats

OVERFLOW_SCALE = 2.0**-64  # Scaling by this factor is exact, and keeps any sum of finite values from overflowing.


def rounding_error(left: Floats, right: Floats, total: Floats) -> Floats:
    """Return the error of *total*, the rounded ``left + right`` (Knuth's TwoSum).

    It is NaN if *total* is not finite.
    """
    part = total - left
    return (left - (total - part)) + (right - part)


def compensate(total: Floats, error: Floats) -> Floats:
    """Add the accumulated rounding *error* to *total* wherever it is finite."""
    return np.where(np.isfinite(error), total + error, total)


def quantile(phi: Floats, values: Floats, count: Floats) -> Floats:
    """Compute the *phi* quantile along the first axis of *values*. NaN sorts lowest.

    Only *count* of the values are samples; the rest is padding with +Inf. Source: ``quantile`` in
    prometheus/promql/quantile.go.
    """
    ordered = -np.sort(-values, axis=0)[::-1]
    rank = np.broadcast_to(np.nan_to_num(phi).clip(0, 1) * np.maximum(count - 1, 0), ordered.shape[1:])
    below = np.floor(rank)
    above = np.minimum(below + 1, np.maximum(count - 1, 0))
    low, high = (np.take_along_axis(ordered, index.astype(int)[None], 0)[0] for index in (below, above))
    return mask_invalid_quantiles(phi, low * (1 - (rank - below)) + high * (rank - below))


def mask_invalid_quantiles(phi: Floats, values: Floats) -> Floats:
    """Replace *values* with -Inf, +Inf or NaN where *phi* is below 0, above 1 or NaN, as Prometheus does."""
    return np.select([phi < 0, phi > 1, np.isnan(phi)], [-np.inf, np.inf, np.nan], values)
