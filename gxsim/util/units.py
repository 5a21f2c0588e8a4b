"""Parse and format Kubernetes quantities, durations, dates and counts.

A quantity is a number with a suffix from one of three families: decimal (``100m 2 3k 4G``), binary (``64Mi``) or an
exponent (``1e3``). Quantities are exact fractions, and never pass through a float. Every parser raises ``ValueError``
with a message on what it expected.
"""

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache
from typing import Literal

Family = Literal["decimal", "binary", "exponent"]

_DECIMAL = {"n": -9, "u": -6, "m": -3, "": 0, "k": 3, "M": 6, "G": 9, "T": 12, "P": 15, "E": 18}
_BINARY = {"Ki": 10, "Mi": 20, "Gi": 30, "Ti": 40, "Pi": 50, "Ei": 60}
_DECIMAL_SUFFIX = {power: suffix for suffix, power in _DECIMAL.items()}
_BINARY_SUFFIX = {power: suffix for suffix, power in _BINARY.items()}
_QUANTITY = re.compile(r"([+-]?)(\d+\.?\d*|\.\d+)(?:(Ki|Mi|Gi|Ti|Pi|Ei)|[eE]([+-]?\d{1,3})|([numkMGTPE]?))", re.ASCII)
_NANO = 10**9
# resource.Quantity saturates binary amounts here.
_MAX_BINARY = 2**63 - 1

_DURATION_UNITS_S = {
    "ns": Fraction(1, 10**9),
    "us": Fraction(1, 10**6),
    "µs": Fraction(1, 10**6),
    "μs": Fraction(1, 10**6),
    "ms": Fraction(1, 1000),
    "s": Fraction(1),
    "m": Fraction(60),
    "h": Fraction(3600),
    "d": Fraction(86_400),
    "w": Fraction(604_800),
    "y": Fraction(365 * 86_400),
}
_DURATION_PART = re.compile(r"(\d+\.?\d*|\.\d+)\s*([a-zµμ]+)\s*", re.IGNORECASE)
_DURATION_WORDS = {  # as people write them
    **dict.fromkeys("msec msecs millisecond milliseconds".split(), "ms"),
    **dict.fromkeys("sec secs second seconds".split(), "s"),
    **dict.fromkeys("min mins minute minutes".split(), "m"),
    **dict.fromkeys("hr hrs hour hours".split(), "h"),
    **dict.fromkeys("day days".split(), "d"),
    **dict.fromkeys("week weeks".split(), "w"),
    **dict.fromkeys("year years".split(), "y"),
}
DURATION_UNITS = (*_DURATION_UNITS_S, *_DURATION_WORDS)
_COLON = re.compile(r"(\d+):([0-5]\d)", re.ASCII)
_MONTHS = re.compile(r"(\d{1,6})\s*M", re.ASCII)
_COMMA = re.compile(r"(-?\d+),(\d+)(\s*[a-z%]*)", re.IGNORECASE)
_CLOCK = re.compile(r"(\d{1,2})(?::([0-5]\d))?(?::([0-5]\d))?\s*([ap]m)?", re.ASCII | re.IGNORECASE)
_SLASHED = re.compile(r"(\d{1,2})/(\d{1,2})/(\d{4})", re.ASCII)
_YEAR_FIRST = re.compile(r"(\d{4})([-/.])(\d{1,2})\2(\d{1,2})", re.ASCII)
_BYTES = re.compile(r"(\d+\.?\d*|\.\d+)\s*([kmgtpe])(i?)b?", re.ASCII | re.IGNORECASE)
_PLAIN_NUMBER = re.compile(r"\d+\.?\d*|\.\d+", re.ASCII)
_MILLIBYTES = re.compile(r"(\d+\.?\d*|\.\d+)\s*m", re.ASCII)
_RATE = re.compile(r"(\d+\.?\d*|\.\d+)([kmgt]?)(bit|bps)", re.ASCII)
_RATE_PREFIXES = {"": 1.0, "k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12}
_RATE_UNITS = {"bit": 1 / 8, "bps": 1.0}  # tc's words: bps are bytes per second
DAY_S = 86_400
UNTIL_REPAIR = "until repair"


class AmbiguousValueError(ValueError):
    """The text has two possible meanings, both of which the message names."""


@dataclass(frozen=True, slots=True)
class Quantity:
    """An exact amount and the suffix family it is written in."""

    value: Fraction
    family: Family = "decimal"

    def __add__(self, other: Quantity) -> Quantity:
        """Return the sum; like the API server's, it keeps the left family unless the left amount is zero."""
        return Quantity(self.value + other.value, self.family if self.value else other.family)

    def __sub__(self, other: Quantity) -> Quantity:
        return Quantity(self.value - other.value, self.family if self.value else other.family)

    def __str__(self) -> str:
        return format_quantity(self.value, self.family)


def read_quantity(text: object) -> Quantity:
    """Parse a quantity, given as a string or a number, keeping its suffix family.

    As in the API server, amounts are rounded up to a multiple of 1n, and binary amounts are capped at 2^63 − 1.
    """
    if isinstance(text, bool) or not isinstance(text, str | int | float):
        raise ValueError(f"expected a quantity such as 500m, 2, 64Mi or 1e3, got {text!r}")
    # Convert through Decimal, because repr(1e22) has an exponent that the file did not have.
    return _read_quantity(format(Decimal(repr(text)), "f") if isinstance(text, float) else str(text).strip())


@lru_cache(maxsize=4096)
def _read_quantity(text: str) -> Quantity:
    match = _QUANTITY.fullmatch(text)
    if match is None:
        raise ValueError(f"expected a quantity such as 500m, 2, 64Mi or 1e3, got {text!r}")
    sign, digits, binary, exponent, decimal = match.groups()
    value = Fraction(digits)
    family: Family = "decimal"
    if binary:
        value *= 2 ** _BINARY[binary]
        family = "binary"
    elif exponent:
        value *= Fraction(10) ** int(exponent)
        family = "exponent"
    else:
        value *= Fraction(10) ** _DECIMAL[decimal]
    if value.denominator > 1:
        value = Fraction(math.ceil(value * _NANO), _NANO)
    if family == "binary":
        value = min(value, Fraction(_MAX_BINARY))
        family = "decimal" if 0 < value < 1 else "binary"
    return Quantity(-value if sign == "-" else value, family)


def parse_quantity(text: object) -> Fraction:
    """Parse a quantity and return its exact value."""
    return read_quantity(text).value


def cpu_milli(text: object) -> int:
    """Parse a CPU quantity into millicores, rounded up."""
    return math.ceil(read_quantity(text).value * 1000)


def parse_whole_quantity(text: object) -> int:
    """Parse a quantity into whole units (bytes, pods, devices), rounded up."""
    return math.ceil(read_quantity(text).value)


@lru_cache(maxsize=4096)
def format_quantity(value: Fraction | int, family: Family = "decimal") -> str:
    """Format *value* canonically: without a fraction, and with the largest suffix that loses no precision."""
    value = Fraction(value)
    if value == 0:
        return "0"
    if family == "binary" and value.denominator == 1 and abs(value) >= 1024:
        number, power = _strip_factors(int(value), 1024, max_power=6)
        return f"{number}{_BINARY_SUFFIX[10 * power] if power else ''}"
    number, power = _strip_factors(round(value * _NANO), 1000, max_power=9)
    exponent = 3 * power - 9
    if family == "exponent":
        return f"{number}e{exponent}" if exponent else str(number)
    return f"{number}{_DECIMAL_SUFFIX[exponent]}"


def _strip_factors(number: int, base: int, *, max_power: int) -> tuple[int, int]:
    """Divide *number* by *base* as often as possible, up to *max_power* times. Return the rest and the count."""
    power = 0
    while power < max_power and number % base == 0:
        number //= base
        power += 1
    return number, power


MAX_DURATION_S = 10**6 * 366 * 86_400  # a million years; keeps durations within the range of a float


def duration_s(text: object) -> float:
    """Parse a duration into seconds: Go's ``1h30m`` and ``250ms``, Prometheus' ``1d`` and ``4w``, or ``10 min``.

    ``0`` needs no unit. A leading minus sign is accepted, for clock skews.
    """
    if text in ("0", 0) and not isinstance(text, bool):
        return 0.0
    unsigned = text.strip().removeprefix("-") if isinstance(text, str) else ""
    parts = list(_DURATION_PART.finditer(unsigned))
    units_s = [duration_unit_s(part.group(2)) for part in parts]
    if not parts or "".join(part.group() for part in parts) != unsigned or None in units_s:
        reject_comma(text)
        _reject_ambiguous_duration(unsigned)
        raise ValueError(f"expected a duration such as 250ms, 5m or 2h, got {text!r}")
    total = sum(Fraction(part.group(1)) * (unit_s or 0) for part, unit_s in zip(parts, units_s, strict=True))
    if total > MAX_DURATION_S:
        raise ValueError(f"expected at most a million years, got {text!r}")
    return float(-total if str(text).lstrip().startswith("-") else total)


def _reject_ambiguous_duration(text: str) -> None:
    """Raise AmbiguousValueError for ``1:30`` (hours or minutes first) and ``1M`` (minutes or months)."""
    if match := _COLON.fullmatch(text):
        first, second = map(int, match.groups())
        raise AmbiguousValueError(f"{text!r} is ambiguous; use {first}h{second}m or {first}m{second}s")
    if match := _MONTHS.fullmatch(text):
        raise AmbiguousValueError(f"{text!r} is ambiguous; use {match[1]}m (minutes) or {30 * int(match[1])}d (months)")


def reject_comma(text: object) -> None:
    """Raise AmbiguousValueError for a number with a comma, which may be a decimal sign or a separator."""
    match = _COMMA.fullmatch(text.strip()) if isinstance(text, str) else None
    if match:
        whole_part, rest, unit = match.groups()
        thousands = f" or {whole_part}{rest}{unit}" if len(rest) == 3 and whole_part.strip("-0") else ""
        raise AmbiguousValueError(f"the comma in {text!r} is ambiguous; use {whole_part}.{rest}{unit}{thousands}")


def duration_unit_s(unit: str) -> Fraction | None:
    """Return the seconds in a unit such as ``h`` or ``minutes``, or None if it is not a unit.

    ``M`` is not accepted, because it may mean months.
    """
    if unit == "M":
        return None
    unit = unit.lower()
    return _DURATION_UNITS_S.get(_DURATION_WORDS.get(unit, unit))


def parse_time_of_day_s(text: str) -> int:
    """Parse a time of day such as ``22:10``, ``09:30:15`` or ``2:30 pm`` into seconds since midnight."""
    match = _CLOCK.fullmatch(text.strip())
    hours, minutes, seconds = (int(part or 0) for part in match.groups()[:3]) if match else (24, 0, 0)
    half = (match[4] or "").lower() if match else ""
    if match and half and 1 <= hours <= 12:
        hours = hours % 12 + (12 if half == "pm" else 0)
    elif match and (half or match[2] is None):
        hours = 24
    if hours > 23:
        raise ValueError(f"expected a time of day such as 09:30, got {text!r}")
    return 3600 * hours + 60 * minutes + seconds


def since_midnight_s(text: object) -> float:
    """Parse a time of day such as ``14:30``, or a duration such as ``14h30m``, into seconds since midnight."""
    if isinstance(text, str) and _CLOCK.fullmatch(text.strip()) and text != "0":
        return parse_time_of_day_s(text)
    return duration_s(text)


def parse_date(text: str) -> date:
    """Parse a date such as ``2026-01-31`` or ``2026/01/31``. The ambiguous form ``01/02/2026`` is rejected."""
    parts = _SLASHED.fullmatch(text.strip())
    if parts:
        first, second, year = parts.groups()
        days = [f"{year}-{month:0>2}-{day:0>2}" for month, day in ((first, second), (second, first))]
        raise AmbiguousValueError(f"{text!r} is ambiguous; use {days[0]} or {days[1]}")
    try:
        parts = _YEAR_FIRST.fullmatch(text.strip())
        return date(*map(int, parts.group(1, 3, 4))) if parts else date.fromisoformat(text)
    except ValueError:
        raise ValueError(f"expected a date such as 2026-01-31, got {text!r}") from None


def parse_bytes(text: object) -> int:
    """Parse a number of bytes in gxsim's own files and options, where ``64 GiB`` means ``64Gi``.

    Manifests are parsed by ``parse_whole_quantity`` instead, as the API server parses them.
    """
    reject_comma(text)
    small = _MILLIBYTES.fullmatch(str(text).strip())
    if small and 0 < float(small[1]) < 1_000_000:  # tools write larger ones, such as 536870912000m
        raise AmbiguousValueError(f"{text!r} is in thousandths of a byte; did you mean {small[1]}Mi or {small[1]}Gi?")
    match = _BYTES.fullmatch(str(text).strip())
    if match is None or str(text)[-1:] not in "bB":
        return parse_whole_quantity(str(text).replace(" ", "") if isinstance(text, str) else text)
    number, prefix, binary = match.groups()
    prefix = prefix.upper()
    if not binary:
        decimal = f"{number}{'k' if prefix == 'K' else prefix}"
        raise AmbiguousValueError(
            f"{text!r} is ambiguous; use {decimal} (powers of 1000) or {number}{prefix}i (powers of 1024)"
        )
    return parse_whole_quantity(f"{number}{prefix}i")


def reject_missing_unit(value: object) -> None:
    """Raise AmbiguousValueError for a small number of bytes without a unit, such as ``64`` for ``64Gi``."""
    text = str(value).strip()
    number = float(text) if _PLAIN_NUMBER.fullmatch(text) else 0.0
    if 0 < number < 2**20:
        other = f"{text}Gi" if number < 1000 else f"{number / 1000:g}k"
        raise AmbiguousValueError(f"{text} without a unit is in bytes; did you mean {text}Mi or {other}?")


def bytes_per_s(text: object) -> float:
    """Parse a rate into bytes per second: tc's ``10mbit`` and ``1mbps`` (bytes), or a quantity such as ``2Mi``."""
    plain = str(text).strip()
    if _PLAIN_NUMBER.fullmatch(plain) and 0 < float(plain) < 1000:
        raise AmbiguousValueError(
            f"{plain} without a unit is in bytes per second; did you mean {plain}mbit or {plain}Mi?"
        )
    match = _RATE.fullmatch(str(text))
    if match:
        return float(match[1]) * _RATE_PREFIXES[match[2]] * _RATE_UNITS[match[3]]
    return float(parse_whole_quantity(text))


def parse_percentage(text: object) -> float:
    """Parse a percentage into a fraction: 0.05 for ``5`` or ``5%``. Raises ValueError outside 0 to 100%."""
    share = float(str(text).removesuffix("%")) / 100
    if not 0 <= share <= 1:
        raise ValueError(f"expected a percentage from 0 to 100, such as 5 or 5%, got {text!r}")
    return share


def human_bytes(amount: float) -> str:
    """Format bytes to three significant digits: ``900B``, ``64Mi``, ``1.5Gi``."""
    scaled = float(amount)
    suffix = "B"
    for larger in _BINARY:
        if abs(scaled) < 1023.5:
            break
        scaled /= 1024
        suffix = larger
    return f"{_three_digits(scaled)}{suffix}"


def human_cpu(milli: float) -> str:
    """Format millicores as ``250m``, ``1.5`` or ``16``."""
    return f"{milli:.0f}m" if abs(milli) < 1000 else f"{milli / 1000:.2f}".rstrip("0").rstrip(".")


def exact_duration(seconds: float) -> str:
    """Format to four significant digits, keeping every whole second: ``78h12m5s``, ``12.35s``, ``0.5ms``."""
    if seconds < 0:
        return f"-{exact_duration(-seconds)}"
    seconds = round(seconds) if seconds >= 1000 else float(f"{seconds:.4g}")
    if 0 < seconds < 1:
        return f"{1000 * seconds:f}".rstrip("0").rstrip(".") + "ms"
    minutes, rest_s = divmod(seconds, 60)
    hours, minutes = divmod(int(minutes), 60)
    parts = {f"{hours}h": hours, f"{minutes}m": minutes or (hours and rest_s), f"{rest_s:g}s": rest_s or not seconds}
    return "".join(filter(parts.get, parts))


def duration_argument(seconds: float) -> str:
    """Format in a single unit, to ten digits, for a flag such as ``--for``: ``90s``, ``2h``."""
    if not seconds % 3600:
        return f"{seconds / 3600:.10g}h"
    if not seconds % 60:
        return f"{seconds / 60:.10g}m"
    return f"{seconds:.10g}s"


def human_duration(seconds: float) -> str:
    """Format a duration briefly: ``45ms``, ``0.3s``, ``42s``, ``5m50s``, ``1h02m``, ``3d04h`` or ``inf``."""
    if seconds < 0:
        return f"-{human_duration(-seconds)}"
    if math.isinf(seconds) or math.isnan(seconds):
        return str(seconds)
    if seconds < 0.0995:
        return f"{_three_digits(seconds * 1000)}ms" if seconds else "0s"
    if seconds < 9.95:
        return f"{seconds:.1f}s".replace(".0s", "s")
    whole_s, minutes, hours = (math.floor(seconds / size_s + 0.5) for size_s in (1, 60, 3600))
    if whole_s < 60:
        return f"{whole_s}s"
    if whole_s < 3600:
        return _two_parts(whole_s, 60, "m", "s")
    return _two_parts(minutes, 60, "h", "m") if minutes < 1440 else _two_parts(hours, 24, "d", "h")


def _two_parts(amount: int, size: int, larger: str, smaller: str) -> str:
    """Format *amount* of the *smaller* unit as in ``5m07s``, or ``5m`` without a rest.

    *size* of them make one *larger*.
    """
    big, small = divmod(amount, size)
    return f"{big}{larger}{small:02d}{smaller}" if small else f"{big}{larger}"


def human_time(seconds: float) -> str:
    """Format a time on the simulated clock: ``00:05:50`` or ``2d 03:04:05.250``."""
    milliseconds = round(seconds * 1000)
    if milliseconds < 0:
        return f"-{human_time(-seconds)}"
    whole_s, rest_ms = divmod(milliseconds, 1000)
    minutes, second = divmod(whole_s, 60)
    hours, minute = divmod(minutes, 60)
    day, hour = divmod(hours, 24)
    clock = f"{hour:02d}:{minute:02d}:{second:02d}" + (f".{rest_ms:03d}" if rest_ms else "")
    return f"{day}d {clock}" if day else clock


def _three_digits(number: float) -> str:
    """Format *number* to three significant digits, or as a whole number from 1000 up."""
    return f"{number:.0f}" if abs(number) >= 999.5 else f"{number:.3g}"


def counted(count: int, noun: str) -> str:
    """Format a count with its noun: ``1 pod``, ``3 pods`` or ``no pod``."""
    return f"{count or 'no'} {noun}{'s' if count > 1 else ''}"


def listed(names: Sequence[str], most: int = 4, conjunction: str = "and") -> str:
    """Join *names* for a sentence: ``a``, ``a and b``, or ``a, b and 5 more`` beyond *most*; ``none`` if empty."""
    if len(names) > most:
        shown = max(most - 1, 1)
        names = [*names[:shown], f"{len(names) - shown} more"]
    if len(names) < 2:
        return names[0] if names else "none"
    return f"{', '.join(names[:-1])} {conjunction} {names[-1]}"


def time_of_day(time_s: float | None, start_s: float) -> str:
    """Format *time_s* into a run as a clock time: ``09:05:50``, ``03:00:00 +1d``, or a dash for None.

    *start_s* is the start of the run in seconds after midnight.
    """
    if time_s is None:
        return "–"
    day, second = divmod(round(start_s + time_s), DAY_S)
    return human_time(second) + (f" +{day}d" if day else "")


def approximate_duration(seconds: float, endless: str = UNTIL_REPAIR) -> str:
    """Round a simulated duration to the precision that it has: ``~45s``, ``~6m``, ``~3d``, or *endless* for inf."""
    if seconds == math.inf:
        return endless
    if seconds <= 0:
        return "none"
    if seconds < 1:
        return "<1s"
    return "~" + "".join(round_duration(seconds))


def round_duration(seconds: float) -> tuple[str, str]:
    """Return the number and the unit of ``approximate_duration``, for a finite time of at least a second."""
    if seconds < 117.5:
        return str(round(seconds) if seconds < 20 else 5 * round(seconds / 5)), "s"
    if seconds < 57.5 * 60:
        return str(round(seconds / 60)), "m"
    if seconds < 47.5 * 3600:
        return f"{max(1, seconds / 3600):.2g}", "h"
    return f"{seconds / DAY_S:.0f}", "d"


def plural(count: int, singular: str, several: str) -> str:
    """Choose the form of a word for *count*: ``plural(2, "stays", "stay")``."""
    return singular if count == 1 else several
