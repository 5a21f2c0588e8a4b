"""Format byte counts and ranges: in the decimal units in which disks are sold, or in a PVC's own binary units."""

import math

from gxsim.util.units import human_bytes

_UNITS = (("PB", 1e15), ("TB", 1e12), ("GB", 1e9), ("MB", 1e6), ("kB", 1e3), ("B", 1.0))


def format_decimal_bytes(amount: float) -> str:
    """Format a number of bytes in decimal units, such as ``1.31 TB`` or ``150 MB``. NaN gives ``unknown``."""
    if math.isnan(amount):
        return "unknown"
    amount = round(amount)
    unit, size = _unit(abs(amount))
    return f"{_digits(amount / size)} {unit}"


def is_binary_size(size_bytes: float) -> bool:
    """Return True if a size was written in binary units, such as ``50Gi`` or ``104845292Ki``, and not as ``1T``."""
    return math.isfinite(size_bytes) and size_bytes % 1024 == 0 and size_bytes % 1e6 != 0


def format_size(size_bytes: float) -> str:
    """Format the size of a disk or PVC in the units that it was written in, such as ``50Gi`` or ``1 TB``."""
    return format_bytes_like(size_bytes, size_bytes)


def format_bytes_like(amount: float, size_bytes: float) -> str:
    """Format *amount* in binary or decimal units, whichever *size_bytes* was written in. NaN gives ``unknown``."""
    is_binary = is_binary_size(size_bytes) and not math.isnan(amount)
    return human_bytes(round(amount)) if is_binary else format_decimal_bytes(amount)


def format_byte_range(low: float, high: float, *, like: float = 0.0) -> str:
    """Format a range of bytes, such as ``63.7–109 GB``, or as one amount if both ends round to it.

    The units are binary if the size *like* was written in them, as in ``60Gi–102Gi``.
    """
    if math.isnan(low + high):
        return "unknown"
    low, high = round(low), round(high)
    if format_bytes_like(low, like) == format_bytes_like(high, like):
        return format_bytes_like(low, like)
    if is_binary_size(like):
        return f"{human_bytes(low)}–{human_bytes(high)}"
    unit, size = _unit(max(abs(low), abs(high)))
    return f"{_digits(low / size)}–{_digits(high / size)} {unit}"


def _unit(amount: float) -> tuple[str, float]:
    """Return the name and size in bytes of the largest unit of which *amount* is at least 1 after rounding."""
    return next((unit for unit in _UNITS if amount >= 0.9995 * unit[1]), _UNITS[-1])


def _digits(number: float) -> str:
    """Format *number* with three significant digits, or as a whole number from 100 on."""
    return f"{number:.0f}" if abs(number) >= 99.95 else f"{number:.3g}"
