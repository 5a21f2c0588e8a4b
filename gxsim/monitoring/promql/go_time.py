"""Prometheus durations, and Go's ``time.Time`` (UTC only) and ``time.Duration`` for templates (pkg.go.dev/time)."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, ClassVar

_DAY_MS = 86_400_000
UNITS_MS = {"y": 365 * _DAY_MS, "w": 7 * _DAY_MS, "d": _DAY_MS, "h": 3_600_000, "m": 60_000, "s": 1000, "ms": 1}
_DURATION = re.compile("0|(?=.)" + "".join(rf"(?:(\d{{1,40}}){unit})?" for unit in UNITS_MS), re.ASCII)
_MAX_DURATION_MS = 2**63 // 10**6  # The limit of Go's time.Duration.


def parse_duration_ms(text: str) -> int:
    """Parse a Prometheus duration such as ``1h30m`` into milliseconds. Units must be in descending order.

    Raise ValueError for invalid syntax and OverflowError for more than 292 years. Source: ParseDuration in
    prometheus/common model/time.go.
    """
    if not (parts := _DURATION.fullmatch(text)):
        raise ValueError(text)
    total_ms = sum(int(count or 0) * unit_ms for count, unit_ms in zip(parts.groups(), UNITS_MS.values(), strict=True))
    if total_ms > _MAX_DURATION_MS:
        raise OverflowError(text)
    return total_ms


NANOS = 10**9
MONTHS = "January February March April May June July August September October November December".split()
WEEKDAYS = "Monday Tuesday Wednesday Thursday Friday Saturday Sunday".split()
_LAYOUT_ELEMENTS: dict[str, Callable[[datetime], str]] = {  # Layout elements. Each precedes those that are its prefix.
    "January": lambda time: MONTHS[time.month - 1],
    "Jan": lambda time: MONTHS[time.month - 1][:3],
    "Monday": lambda time: WEEKDAYS[time.weekday()],
    "Mon": lambda time: WEEKDAYS[time.weekday()][:3],
    "MST": lambda time: "UTC",
    "2006": lambda time: str(time.year),
    "002": lambda time: f"{time:%j}",
    "01": lambda time: f"{time:%m}",
    "02": lambda time: f"{time:%d}",
    "03": lambda time: f"{time:%I}",
    "04": lambda time: f"{time:%M}",
    "05": lambda time: f"{time:%S}",
    "06": lambda time: f"{time:%y}",
    "15": lambda time: f"{time:%H}",
    "_2": lambda time: f"{time.day:2}",
    "1": lambda time: str(time.month),
    "2": lambda time: str(time.day),
    "3": lambda time: str(time.hour % 12 or 12),
    "4": lambda time: str(time.minute),
    "5": lambda time: str(time.second),
    "PM": lambda time: "PM" if time.hour >= 12 else "AM",
    "pm": lambda time: "pm" if time.hour >= 12 else "am",
}
_LAYOUT = re.compile(rf"(?P<zone>[Z-]07(?::?00){{0,2}})|(?P<fraction>[.,](?:0+|9+)(?!\d))|{'|'.join(_LAYOUT_ELEMENTS)}")


@dataclass(frozen=True, slots=True)
class GoDuration:
    """Go's ``time.Duration``. ``str()`` gives text such as ``1h2m3.5s``."""

    go_type: ClassVar[str] = "*time.Duration"
    nanos: int

    def __str__(self) -> str:
        sign, nanos = "-" if self.nanos < 0 else "", abs(self.nanos)
        if 0 < nanos < NANOS:
            unit = (len(str(nanos)) - 1) // 3
            return f"{sign}{_format_decimal(nanos, 3 * unit)}{('ns', 'µs', 'ms')[unit]}"
        hours, minutes = divmod(nanos // (60 * NANOS), 60)
        larger = f"{hours}h" if hours else ""
        if hours or minutes:
            larger += f"{minutes}m"
        return f"{sign}{larger}{_format_decimal(nanos % (60 * NANOS), 9)}s"

    def members(self) -> Mapping[str, Any]:
        """Return the methods that a template may call, by their Go names."""
        return {
            "String": lambda: str(self),
            "Seconds": lambda: self.nanos / NANOS,
            "Minutes": lambda: self.nanos / (60 * NANOS),
            "Hours": lambda: self.nanos / (3600 * NANOS),
            "Milliseconds": lambda: int(self.nanos / 10**6),
            "Nanoseconds": lambda: self.nanos,
        }


@dataclass(frozen=True, slots=True)
class GoTime:
    """Go's ``time.Time``, in nanoseconds since the Unix epoch."""

    go_type: ClassVar[str] = "*time.Time"
    nanos: int

    def __str__(self) -> str:
        return self.format("2006-01-02 15:04:05.999999999 -0700 MST")

    def format(self, layout: str) -> str:
        """Format the time with a Go *layout*, which spells out Go's reference time."""
        return _LAYOUT.sub(self._format_element, layout)

    def members(self) -> Mapping[str, Any]:
        """Return the methods that a template may call, by their Go names."""
        time = self._datetime()
        return {
            "String": lambda: str(self),
            "Format": self.format,
            "UTC": lambda: self,
            "Add": self._add,
            "Sub": self._subtract,
            "Unix": lambda: self.nanos // NANOS,
            "UnixMilli": lambda: self.nanos // 10**6,
            "UnixNano": lambda: self.nanos,
            "Year": lambda: time.year,
            "Month": lambda: MONTHS[time.month - 1],
            "Weekday": lambda: WEEKDAYS[time.weekday()],
            "Day": lambda: time.day,
            "Hour": lambda: time.hour,
            "Minute": lambda: time.minute,
            "Second": lambda: time.second,
        }

    def _add(self, by: GoDuration | int) -> GoTime:
        return GoTime(self.nanos + (by if isinstance(by, int) else by.nanos))

    def _subtract(self, earlier: GoTime) -> GoDuration:
        return GoDuration(self.nanos - earlier.nanos)

    def _datetime(self) -> datetime:
        return datetime(1970, 1, 1, tzinfo=UTC) + timedelta(seconds=self.nanos // NANOS)

    def _format_element(self, part: re.Match[str]) -> str:
        """Format the layout element that the match *part* holds."""
        text = part[0]
        if part["zone"]:
            return "Z" if text[0] == "Z" else text.replace("-07", "+00")
        if part["fraction"]:
            fraction = f"{text[0]}{self.nanos % NANOS:09}"[: len(text)]
            return fraction if text[1] == "0" else fraction.rstrip("0").rstrip(".,")
        return _LAYOUT_ELEMENTS[text](self._datetime())


def _format_decimal(amount: int, places: int) -> str:
    """Format ``amount / 10**places`` without trailing zeros."""
    whole, fraction = divmod(amount, 10**places)
    return f"{whole}.{fraction:0{places}}".rstrip("0").rstrip(".")
