"""Rows of the table ``ranges``."""

from gxsim.simulation.results.ranges import RangeRow


def range_row(measure: str, unit: str, low: float, high: float) -> RangeRow:
    """Return the row of a Service's metric that is *low* in the first of two runs, and *high* in the second."""
    values = {"first": low, "low": low, "median": low, "mean": (low + high) / 2, "high": high}
    return RangeRow("Service", "shop/web", measure, unit, **values, high_seed=2, runs=2, runs_above_zero=2)
