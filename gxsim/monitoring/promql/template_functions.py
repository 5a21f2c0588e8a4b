"""The functions of templates: those built into Go, and those that Prometheus adds.

Parameter annotations are checked on each call. Sources:
https://prometheus.io/docs/prometheus/latest/configuration/template_reference/, template/template.go in Prometheus and
helpers/templates in prometheus/common.

The built-in ones follow https://pkg.go.dev/text/template#hdr-Functions.
"""

import ipaddress
import math
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar
from urllib.parse import quote_plus, urlsplit

from gxsim.model.prometheus.labels import pattern_of
from gxsim.monitoring.promql.go_format import StringMap, quote, sprint, sprintf, type_name
from gxsim.monitoring.promql.go_time import NANOS, GoDuration, GoTime, parse_duration_ms
from gxsim.monitoring.promql.series import NotSupported, QueryError, Vectors
from gxsim.monitoring.promql.template_syntax import TemplateError
from gxsim.util.re2 import expanded

QueryFunction = Callable[[str], Vectors]  # Evaluates an expression at the time of the expansion.
LARGE_PREFIXES, SMALL_PREFIXES = "kMGTPEZY", "munpfazy"
BINARY_PREFIXES = ("ki", "Mi", "Gi", "Ti", "Pi", "Ei", "Zi", "Yi")
_HOST_PORT = re.compile(r"(?:\[([^\[\]]*)\]|([^\[\]:]*)):([^\[\]:]*)")
_WORD = {2: re.compile(r"(?<!\w)\w"), 3: re.compile(r"(?<![^\W_])(?<![^\W_]_)(?<![^\W\d_]['.:’])[^\W\d_]")}
_HTML = str.maketrans({'"': "&#34;", "'": "&#39;", "&": "&amp;", "<": "&lt;", ">": "&gt;", "\0": "\ufffd"})
_JAVASCRIPT = str.maketrans(
    {letter: f"\\{letter}" for letter in "\\'\""}
    | {letter: f"\\u{ord(letter):04X}" for letter in ("<", ">", "&", "=", *map(chr, range(32)))}
)
INCOMPATIBLE = "incompatible types for comparison"


@dataclass(frozen=True, slots=True)
class TemplateSample:
    """One element of the result of ``query``."""

    go_type: ClassVar[str] = "*template.sample"
    labels: StringMap
    value: float

    def __str__(self) -> str:
        return f"{{{sprint(self.labels, self.value)}}}"

    def members(self) -> Mapping[str, Any]:
        """Return the fields by their Go names."""
        return {"Labels": self.labels, "Value": self.value}


@dataclass(frozen=True, slots=True, kw_only=True)
class TemplateContext:
    """The rule evaluation in which a template is expanded."""

    query: QueryFunction | None = None
    external_url: str = ""
    time_ms: int = 0
    version: int = 3

    def functions(self) -> dict[str, Callable[..., object]]:
        """Return all Prometheus template functions by name, bound to this evaluation."""
        return _FUNCTIONS | {
            "query": self._run_query,
            "title": self._title,
            "now": lambda: self.time_ms / 1000,
            "externalURL": lambda: self.external_url,
            "pathPrefix": lambda: urlsplit(self.external_url).path,
        }

    def _run_query(self, expression: str) -> list[TemplateSample]:
        """Implement ``query``: evaluate *expression* and return its samples."""
        if self.query is None:
            raise TemplateError("gxsim cannot run queries in this template")
        try:
            labels, values, present, _ = self.query(expression)
        except NotSupported:
            raise
        except QueryError as error:
            raise TemplateError(str(error)) from None
        return [
            TemplateSample(StringMap(series_labels), float(values[row, 0]))
            for row, series_labels in enumerate(labels)
            if present[row, 0]
        ]

    def _title(self, text: str) -> str:
        """Capitalize each word of *text*. From Prometheus 3 on, ``a.b`` and ``it's`` count as one word."""
        return _WORD[self.version].sub(lambda letter: letter[0].upper(), text)


def _first(samples: list) -> object:
    if not samples:
        raise TemplateError("first() called on vector with no elements")
    return samples[0]


def _label(name: str, sample: TemplateSample) -> str:
    return sample.labels[name]


def _value(sample: TemplateSample) -> float:
    return sample.value


def _string_value(sample: TemplateSample) -> str:
    return sample.labels["__value__"]


def _sort_by_label(name: str, samples: list) -> object:
    return sorted(samples, key=lambda sample: sample.labels[name])


def _compile_pattern(expression: str) -> re.Pattern[str]:
    """Compile a regular expression. Unlike in a label matcher, the dot does not match a newline."""
    try:
        return pattern_of(expression, dot_matches_newline=False)
    except re.error as error:
        raise TemplateError(f"error parsing regexp: {error.msg}: `{expression}`") from None


def _matches(expression: str, text: str) -> bool:
    return bool(_compile_pattern(expression).search(text))


def _replace_all(expression: str, replacement: str, text: str) -> str:
    """Replace every match in *text*. As in Go, an empty match directly after another match is ignored."""
    last_end = -1

    def replace(match: re.Match[str]) -> str:
        nonlocal last_end
        is_adjacent, last_end = match.end() == last_end, match.end()
        return "" if is_adjacent else expanded(replacement, match)

    return _compile_pattern(expression).sub(replace, text)


def _split_host_port(address: str) -> tuple[str, str]:
    parts = _HOST_PORT.fullmatch(address)
    return (parts[1] or parts[2] or "", parts[3]) if parts else (address, "")


def _strip_port(address: str) -> str:
    return _split_host_port(address)[0]


def _strip_domain(address: str) -> str:
    """Implement ``stripDomain``: keep the first label of the host and the port. An IP address stays unchanged."""
    host, port = _split_host_port(address)
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return host.partition(".")[0] + (f":{port}" if port else "")
    return address


def _to_float(value: object) -> float:
    """Convert a template value to a float. A duration gives seconds."""
    if isinstance(value, GoDuration):
        return value.nanos / NANOS
    if isinstance(value, bool) or not isinstance(value, int | float | str):
        raise TemplateError(f"can't convert {type_name(value)} to float")
    try:
        return float(value if not isinstance(value, str) or value == value.strip() else "")
    except ValueError:
        raise TemplateError(f"strconv.ParseFloat: parsing {quote(str(value))}: invalid syntax") from None


def _humanize(number: float, base: int, large: Sequence[str], small: Sequence[str] = ()) -> str:
    """Format *number* with four significant digits and the unit prefix that scales it to between 1 and *base*.

    *large* holds the prefixes for successive powers of *base*, and *small* those for its negative powers.
    """
    prefix = ""
    if number and math.isfinite(number):
        is_small = abs(number) < 1
        for candidate in small if is_small else large:
            if abs(number) >= 1 if is_small else abs(number) < base:
                break
            number, prefix = number * base if is_small else number / base, candidate
    return sprintf("%.4g%s", number, prefix)


def _humanize_duration(value: object) -> str:
    seconds = _to_float(value)
    if not math.isfinite(seconds):
        return sprint(seconds)
    if abs(seconds) < 60:
        return f"{_humanize(seconds, 1000, '', SMALL_PREFIXES)}s"
    whole = int(abs(seconds))
    parts = f"{whole // 86400}d {whole // 3600 % 24}h {whole // 60 % 60}m {whole % 60}s"
    return ("-" if seconds < 0 else "") + parts.removeprefix("0d 0h ").removeprefix("0d ")


def _to_time(value: object) -> GoTime:
    """Convert a Unix timestamp in seconds to a Go time, truncated to milliseconds."""
    seconds = _to_float(value)
    if not math.isfinite(seconds):
        raise TemplateError("value is NaN or Inf")
    if abs(seconds * NANOS) > 2**63:
        raise TemplateError(
            f"{sprint(seconds)} cannot be represented as a nanoseconds timestamp since it overflows int64"
        )
    nanos = int(abs(seconds) * NANOS) // 10**6 * 10**6
    return GoTime(-nanos if seconds < 0 else nanos)


def _parse_duration(text: str) -> float:
    """Parse a duration with an optional minus sign into seconds."""
    unsigned = text.removeprefix("-")
    try:
        return parse_duration_ms(unsigned) * (1 if unsigned == text else -1) / 1000
    except ValueError:
        raise TemplateError(f"not a valid duration string: {quote(unsigned)}") from None
    except OverflowError:
        raise TemplateError("duration out of range") from None


def _require_string(function: Callable[[str], str]) -> Callable[[str], str]:
    """Wrap *function* so that its parameter is annotated, and therefore checked, as a string."""

    def call(text: str) -> str:
        return function(text)

    return call


_FUNCTIONS: dict[str, Callable[..., object]] = {
    "first": _first,
    "label": _label,
    "value": _value,
    "strvalue": _string_value,
    "sortByLabel": _sort_by_label,
    "args": lambda *values: {f"arg{index}": value for index, value in enumerate(values)},
    "match": _matches,
    "reReplaceAll": _replace_all,
    "safeHtml": _require_string(str),
    "toUpper": _require_string(str.upper),
    "toLower": _require_string(str.lower),
    "urlQueryEscape": _require_string(quote_plus),
    "graphLink": _require_string(lambda expression: f"/graph?g0.expr={quote_plus(expression)}&g0.tab=0"),
    "tableLink": _require_string(lambda expression: f"/graph?g0.expr={quote_plus(expression)}&g0.tab=1"),
    "stripPort": _strip_port,
    "stripDomain": _strip_domain,
    "humanize": lambda value: _humanize(_to_float(value), 1000, LARGE_PREFIXES, SMALL_PREFIXES),
    "humanize1024": lambda value: _humanize(_to_float(value), 1024, BINARY_PREFIXES),
    "humanizeDuration": _humanize_duration,
    "humanizePercentage": lambda value: sprintf("%.4g%%", _to_float(value) * 100),
    "humanizeTimestamp": lambda value: sprint(_to_time(value) if math.isfinite(_to_float(value)) else _to_float(value)),
    "toTime": _to_time,
    "toDuration": lambda value: GoDuration(int(_to_float(value) * NANOS)),
    "parseDuration": _parse_duration,
}


def _equal(left: object, *others: object) -> bool:
    """Implement ``eq``: return True if *left* equals any of *others*."""
    if not others:
        raise TemplateError("missing argument for comparison")
    for other in others:
        if type(left) is not type(other) and left is not None and other is not None:
            raise TemplateError(INCOMPATIBLE)
        if left == other:
            return True
    return False


def _less(left: Any, right: Any) -> bool:
    if not all(isinstance(side, int | float | str) and not isinstance(side, bool) for side in (left, right)):
        raise TemplateError("invalid type for comparison")
    if type(left) is not type(right):
        raise TemplateError(INCOMPATIBLE)
    return bool(left < right)


def _length(value: object) -> int:
    if not isinstance(value, str | list | dict):
        raise TemplateError(f"len of type {type_name(value)}")
    return len(value.encode() if isinstance(value, str) else value)


def _index(value: Any, *keys: object) -> object:
    """Implement ``index``: look up each of *keys* in turn. Strings are indexed by byte."""
    for key in keys:
        if isinstance(value, dict):
            if not isinstance(key, str):
                raise TemplateError(f"value has type {type_name(key)}; should be string")
            value = value[key] if isinstance(value, StringMap) else value.get(key)
        elif isinstance(value, str | list):
            elements = value.encode() if isinstance(value, str) else value
            value = elements[_check_index(key, len(elements) - 1)]
        else:
            raise TemplateError(f"can't index item of type {type_name(value)}")
    return value


def _slice(value: object, *bounds: object) -> object:
    """Implement ``slice``: return ``value[start:stop]`` for up to two *bounds*. Strings are sliced by byte."""
    if not isinstance(value, str | list):
        raise TemplateError(f"can't slice item of type {type_name(value)}")
    positions = [_check_index(bound, _length(value)) for bound in bounds]
    start, stop = [*positions, *(0, _length(value))[len(positions) :]][:2]
    if start > stop:
        raise TemplateError(f"invalid slice index: {start} > {stop}")
    return value.encode()[start:stop].decode(errors="replace") if isinstance(value, str) else value[start:stop]


def _check_index(index: object, max_index: int) -> int:
    """Return *index* if it is an int from 0 to *max_index*. Raise TemplateError otherwise."""
    if type(index) is not int:
        raise TemplateError(f"cannot index slice/array with type {type_name(index)}")
    if not 0 <= index <= max_index:
        raise TemplateError(f"index out of range: {index}")
    return index


BUILTINS: dict[str, Callable[..., object]] = {
    "and": lambda first, *others: next((value for value in (first, *others) if not value), (first, *others)[-1]),
    "or": lambda first, *others: next((value for value in (first, *others) if value), (first, *others)[-1]),
    "not": lambda value: not value,
    "eq": _equal,
    "ne": lambda left, right: not _equal(left, right),
    "lt": _less,
    "le": lambda left, right: _less(left, right) or left == right,
    "gt": lambda left, right: not (_less(left, right) or left == right),
    "ge": lambda left, right: not _less(left, right),
    "len": _length,
    "index": _index,
    "slice": _slice,
    "print": sprint,
    "printf": sprintf,
    "println": lambda *values: " ".join(map(sprint, values)) + "\n",
    "html": lambda *values: sprint(*values).translate(_HTML),
    "js": lambda *values: sprint(*values).translate(_JAVASCRIPT),
    "urlquery": lambda *values: quote_plus(sprint(*values)),
}
