"""Format byte counts and ranges in the decimal units in which disks are sold."""

import math

_UNITS = (("PB", 1e15), ("TB", 1e12), ("GB", 1e9), ("MB", 1e6), ("kB", 1e3), ("B", 1.0))


def format_decimal_bytes(amount: float) -> str:
    """Format a number of bytes in decimal units, such as ``1.31 TB`` or ``150 MB``. NaN gives ``unknown``."""
    if math.isnan(amount):
        return "unknown"
    amount = round(amount)
    unit, size = _unit(abs(amount))
    return f"{_digits(amount / size)} {unit}"


def format_byte_range(low: float, high: float) -> str:
    """Format a range of bytes with one unit, such as ``63.7–109 GB``, or as one amount if both ends are equal."""
    if math.isnan(low + high):
        return "unknown"
    low, high = round(low), round(high)
    if low == high:
        return format_decimal_bytes(low)
    unit, size = _unit(max(abs(low), abs(high)))
    return f"{_digits(low / size)}–{_digits(high / size)} {unit}"


def _unit(amount: float) -> tuple[str, float]:
    """Return the name and size in bytes of the largest unit of which *amount* is at least 1 after rounding."""
    return next((unit for unit in _UNITS if amount >= 0.9995 * unit[1]), _UNITS[-1])


def _digits(number: float) -> str:
    """Format *number* with three significant digits, or as a whole number from 100 on."""
    return f"{number:.0f}" if abs(number) >= 99.95 else f"{number:.3g}"
