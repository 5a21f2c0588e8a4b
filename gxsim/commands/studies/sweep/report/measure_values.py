"""Format the measured values of ``sweep`` and ``diff --runs``."""

import math

from gxsim.commands.failures.availability.formatting import format_downtime
from gxsim.commands.studies.sweep.metrics import DURATION, HOLDS, PERCENT, YEARLY
from gxsim.commands.studies.sweep.tables import PointRow, SensitivityRow
from gxsim.util.units import exact_duration

OPTIMISTIC_MARK = "?"


def format_amount(value: float | None, unit: str) -> str:
    """Format *value* with enough digits to tell points apart."""
    if value is None or math.isnan(value):
        return "unknown"
    if math.isinf(value):
        return "unbounded" if value > 0 else "-unbounded"
    if unit == DURATION:
        return exact_duration(round(value) if abs(value) >= 10 else float(f"{value:.3g}"))
    if unit == HOLDS:
        return f"{100 * value:.3g}%"
    if unit == PERCENT:
        return f"{value:.{6 if value > 99 else 4}g}%"
    return f"{value:,.0f}" if abs(value) >= 1000 else f"{value:.4g}"


def format_difference(value: float | None, unit: str) -> str:
    """Format a difference with its sign."""
    sign = "+" if value is not None and value > 0 else ""
    return sign + format_amount(value, unit)


def format_measured(row: PointRow | SensitivityRow, value: float | None) -> str:
    """Format a *value* in the unit of the measure of *row*. Failure rates support only two digits."""
    if row.unit == DURATION and row.measure.startswith(YEARLY) and value is not None and math.isfinite(value):
        return format_downtime(value / 60)
    return format_amount(value, row.unit)


def is_optimistic(point: PointRow) -> bool:
    """Return True if the true value at *point* may be worse than its mean."""
    return bool(point.remark and point.runs)


def format_mean(point: PointRow) -> str:
    """Format the mean at *point*, marked if it may be optimistic."""
    return format_measured(point, point.mean) + (OPTIMISTIC_MARK if is_optimistic(point) else "")


def format_interval(point: PointRow) -> str:
    """Format the confidence interval at *point*, or return an empty string if it is absent or too narrow to show."""
    low, high = format_measured(point, point.low), format_measured(point, point.high)
    return f"{low} to {high}" if low != high else ""


def format_seeds(first: int, runs: int) -> str:
    """Return ``seed 1`` or ``seeds 1-5``."""
    return f"seed {first}" if runs == 1 else f"seeds {first}-{first + runs - 1}"
