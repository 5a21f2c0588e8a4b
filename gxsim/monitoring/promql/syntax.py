"""Parse PromQL into a syntax tree. ``str()`` of any node is PromQL that parses back to the same node."""

import json
import math
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import cache
from typing import Any, Literal

import promql_parser as parser

from gxsim.model.prometheus.labels import NAME, Matcher, pattern_of
from gxsim.monitoring.promql.go_time import UNITS_MS
from gxsim.monitoring.promql.series import NotSupported, QueryError

At = int | Literal["start", "end"] | None  # The @ modifier. A number is a Unix timestamp in milliseconds.
COMPARISONS = ("==", "!=", "<", "<=", ">", ">=")
SET_OPERATORS = ("and", "or", "unless")
# From lowest to highest precedence. Source: prometheus/docs/querying/operators.md, "Binary operator precedence".
_LEVELS = (("or",), ("and", "unless"), COMPARISONS, ("+", "-"), ("*", "/", "%", "atan2"), ("^",))
_PRECEDENCE = {operator: level for level, operators in enumerate(_LEVELS) for operator in operators}
_KEYWORDS = {*_PRECEDENCE, "inf", "nan", "bool", "on", "ignoring", "group_left", "group_right"}
_MAX_DEPTH = 200  # Evaluating a tree of this depth fits on Python's stack.


@dataclass(frozen=True, slots=True)
class Number:
    """A number literal, such as ``0.5``."""

    value: float

    def __str__(self) -> str:
        return repr(float(self.value)).removesuffix(".0").replace("inf", "Inf").replace("nan", "NaN")


@dataclass(frozen=True, slots=True)
class String:
    """A string literal, such as ``"text"``."""

    value: str

    def __str__(self) -> str:
        return _quote(self.value)


@dataclass(frozen=True, slots=True)
class VectorSelector:
    """An instant vector selector, such as ``up{job="cart"} offset 5m``. The metric name is one of the *matchers*."""

    matchers: tuple[Matcher, ...]
    offset_ms: int = 0
    at: At = None

    @property
    def name(self) -> str:
        """The metric name, or "" if the selector does not match exactly one."""
        return next((matcher.value for matcher in self.matchers if matcher[:2] == (NAME, "=")), "")

    def __str__(self) -> str:
        return _format_matchers(self) + _format_modifiers(self)


@dataclass(frozen=True, slots=True)
class RangeSelector:
    """A range vector selector, such as ``up[5m]``. ``offset`` and ``@`` are stored in *selector*."""

    selector: VectorSelector
    range_ms: int

    def __str__(self) -> str:
        window = format_promql_duration(self.range_ms)
        return f"{_format_matchers(self.selector)}[{window}]{_format_modifiers(self.selector)}"


@dataclass(frozen=True, slots=True)
class Subquery:
    """A subquery, such as ``sum(up)[1h:1m]``. If *step_ms* is None, the step is the global evaluation interval."""

    expression: Expression
    range_ms: int
    step_ms: int | None = None
    offset_ms: int = 0
    at: At = None

    def __str__(self) -> str:
        inner = self.expression
        is_plain = isinstance(inner, FunctionCall | Aggregation) or (
            isinstance(inner, VectorSelector) and not _format_modifiers(inner)
        )
        step = format_promql_duration(self.step_ms) if self.step_ms else ""
        window = format_promql_duration(self.range_ms)
        return f"{inner if is_plain else f'({inner})'}[{window}:{step}]{_format_modifiers(self)}"


@dataclass(frozen=True, slots=True)
class FunctionCall:
    """A function call, such as ``rate(requests_total[5m])``."""

    function: str
    arguments: tuple[Expression, ...]

    def __str__(self) -> str:
        return f"{self.function}({', '.join(map(str, self.arguments))})"


@dataclass(frozen=True, slots=True)
class Aggregation:
    """An aggregation, such as ``topk by (job) (3, up)``.

    *labels* belong to ``by``, or to ``without`` if *is_without*.
    """

    operator: str
    expression: Expression
    parameter: Expression | None = None
    labels: tuple[str, ...] = ()
    is_without: bool = False

    def __str__(self) -> str:
        clause = f" {'without' if self.is_without else 'by'} {_format_label_names(self.labels)} "
        arguments = ", ".join(map(str, children(self)))
        return f"{self.operator}{clause if self.labels or self.is_without else ''}({arguments})"


@dataclass(frozen=True, slots=True)
class Binary:
    """A binary operation, such as ``a * on (pod) group_left (node) b``.

    *labels* belong to ``ignoring``, or to ``on`` if *is_on*.
    """

    operator: str
    left: Expression
    right: Expression
    is_bool: bool = False
    labels: tuple[str, ...] = ()
    is_on: bool = False
    group: Literal["left", "right"] | None = None
    group_labels: tuple[str, ...] = ()

    def __str__(self) -> str:
        level, is_power = _PRECEDENCE[self.operator], self.operator == "^"  # Only ^ is right-associative.
        words = [_format_operand(self.left, level + is_power), self.operator]
        if self.is_bool:
            words.append("bool")
        if self.labels or self.is_on or self.group:
            words += ["on" if self.is_on else "ignoring", _format_label_names(self.labels)]
        if self.group:
            words += [f"group_{self.group}", _format_label_names(self.group_labels)]
        return " ".join([*words, _format_operand(self.right, level + (not is_power))])


@dataclass(frozen=True, slots=True)
class Unary:
    """A negation, such as ``-up``."""

    expression: Expression

    def __str__(self) -> str:
        return f"-{_format_operand(self.expression, len(_LEVELS))}"


Expression = Number | String | VectorSelector | RangeSelector | Subquery | FunctionCall | Aggregation | Binary | Unary


def children(expression: Expression) -> tuple[Expression, ...]:
    """Return the direct subexpressions of *expression* from left to right."""
    match expression:
        case RangeSelector():
            return (expression.selector,)
        case Aggregation(parameter=parameter) if parameter is not None:
            return parameter, expression.expression
        case Subquery() | Aggregation() | Unary():
            return (expression.expression,)
        case FunctionCall():
            return expression.arguments
        case Binary():
            return expression.left, expression.right
    return ()


def map_selectors(expression: Expression, change: Callable[[VectorSelector], VectorSelector]) -> Expression:
    """Return a copy of *expression* in which every selector is replaced by ``change(selector)``."""
    inner = [
        map_selectors(child, change) for child in children(expression) if not isinstance(expression, RangeSelector)
    ]
    match expression:
        case VectorSelector():
            return change(expression)
        case RangeSelector():
            return replace(expression, selector=change(expression.selector))
        case Aggregation(parameter=parameter) if parameter is not None:
            return replace(expression, parameter=inner[0], expression=inner[1])
        case Subquery() | Aggregation() | Unary():
            return replace(expression, expression=inner[0])
        case FunctionCall():
            return replace(expression, arguments=tuple(inner))
        case Binary():
            return replace(expression, left=inner[0], right=inner[1])
    return expression


def walk(expression: Expression) -> Iterator[Expression]:
    """Yield *expression* and all its subexpressions, parents first."""
    yield expression
    for child in children(expression):
        yield from walk(child)


def find_selectors(expression: Expression) -> list[VectorSelector]:
    """Return the selectors in *expression* from left to right, including those inside range selectors."""
    return [node for node in walk(expression) if isinstance(node, VectorSelector)]


def format_promql_duration(duration_ms: int) -> str:
    """Format a duration as PromQL does, such as ``1h30m``."""
    text, rest_ms = "", abs(duration_ms)
    for unit in ("d", "h", "m", "s", "ms"):
        count, rest_ms = divmod(rest_ms, UNITS_MS[unit])
        text += f"{count}{unit}" if count else ""
    return ("-" if duration_ms < 0 else "") + (text or "0s")


def _quote(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)


def _format_label_name(name: str) -> str:
    return name if re.fullmatch(r"[a-zA-Z_]\w*", name, re.ASCII) else _quote(name)


def _format_label_names(names: tuple[str, ...]) -> str:
    return f"({', '.join(map(_format_label_name, names))})"


def _format_matchers(selector: VectorSelector) -> str:
    """Format the metric name and label matchers of *selector*, without its modifiers."""
    name = selector.name
    is_plain = re.fullmatch(r"[a-zA-Z_:][\w:]*", name, re.ASCII) and name.lower() not in _KEYWORDS
    others = [matcher for matcher in selector.matchers if matcher.name != NAME]
    if not is_plain or len(others) < len(selector.matchers) - 1:
        name, others = "", list(selector.matchers)
    pairs = ", ".join(f"{_format_label_name(label)}{operator}{_quote(value)}" for label, operator, value in others)
    return f"{name}{{{pairs}}}" if pairs else name


def _format_modifiers(node: VectorSelector | Subquery) -> str:
    """Format the ``@`` and ``offset`` modifiers of *node*, each with a leading space."""
    if node.at is None:
        at = ""
    elif isinstance(node.at, str):
        at = f" @ {node.at}()"
    else:
        at = f" @ {Number(node.at / 1000)}"
    return at + (f" offset {format_promql_duration(node.offset_ms)}" if node.offset_ms else "")


def _format_operand(operand: Expression, lowest_level: int) -> str:
    """Format *operand*, in parentheses if its precedence is below *lowest_level*. A minus sign binds like ``*``."""
    text = str(operand)
    if isinstance(operand, Binary):
        operator = operand.operator
    else:
        operator = "*" if text.startswith("-") else ""
    return f"({text})" if operator and _PRECEDENCE[operator] < lowest_level else text


_STRING = r""""(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`[^`]*`"""
_ESCAPE = re.compile(rb"""\\(?:[abfnrtv\\'"]|[0-3][0-7]{2}|x\w\w|u\w{4}|U\w{8}|(?P<unknown>.))""")
_TOKEN = re.compile(
    rf"(?P<comment>#.*)|(?P<operator>[=!]~)\s*(?P<pattern>{_STRING})|(?P<string>{_STRING})"
    r"|@\s*(?P<at>[-+]?\s*[\d.](?:[eE][-+]|[\w.])*)"
    r"|(?P<no_offset>\b(?i:offset)\s+-?0+(?:ms|[smhdwy])?(?![\w.]))|(?<![\w.:])(?P<zero>0+)(?:ms|[smhdwy])(?![\w.])"
)
# Syntax behind Prometheus 3 feature flags, which promql-parser rejects. Matched with string literals removed.
_NEWER_SYNTAX = {
    "the modifier anchored": r"[\w\]})]\s*\banchored\b",
    "the modifier smoothed": r"[\w\]})]\s*\bsmoothed\b",
    "the operators </ and >/ of native histograms": r"[<>]/",
    "the function info()": r"\binfo\s*\(",
    "arithmetic in durations": r"(?i)\[[^\]]*[-+*/%^(][^\]]*\]|\boffset[\s+-]*(\(|(step|range|min|max)\w*\()",
}
_OTHER_FUNCTIONS = [
    parser.Function(  # Prometheus 3 calls it double_exponential_smoothing
        "holt_winters",
        [parser.ValueType.Matrix, parser.ValueType.Scalar, parser.ValueType.Scalar],
        parser.ValueType.Vector,
    )
]
parser.register_extra_functions(_OTHER_FUNCTIONS)


@cache
def parse(text: str) -> Expression:
    """Parse PromQL *text*. Raise QueryError if it is invalid, or NotSupported if gxsim lacks a feature that it uses."""
    reader = _ParserAdapter()
    try:
        return reader.convert(parser.parse(_TOKEN.sub(reader.rewrite_token, text)), 0)
    except (ValueError, OverflowError) as error:
        bare = re.sub(rf"#.*|{_STRING}", '""', text)
        for feature, pattern in _NEWER_SYNTAX.items():
            if re.search(pattern, bare):
                raise NotSupported(f"gxsim does not evaluate {feature}") from None
        raise QueryError(str(error)) from None


def _unquote(literal: str) -> str:
    """Return the value of a string *literal* with Go escape sequences."""

    def unescape(escape: re.Match[bytes]) -> bytes:
        if escape["unknown"]:
            raise ValueError(f"unknown escape sequence in {literal}; write \\\\ for a backslash")
        return escape[0].decode("unicode_escape").encode("utf-8" if escape[0][1:2] in b"uU" else "latin-1")

    inner = literal[1:-1]
    return inner if literal[0] == "`" else _ESCAPE.sub(unescape, inner.encode()).decode(errors="replace")


def _to_ms(duration: Any) -> int:
    return round(duration.total_seconds() * 1000) if duration else 0


class _ParserAdapter:
    """Prepares text for promql-parser and converts the tree that it returns.

    The library uses Rust's regular expressions, interprets escapes in raw strings, and rejects ``0s`` and times before
    1970. Patterns and timestamps are therefore kept here, and the library sees only their indices.
    """

    def __init__(self) -> None:
        self._patterns: list[str] = []
        self._times_ms: list[int] = []

    def rewrite_token(self, token: re.Match[str]) -> str:
        """Return the text that promql-parser reads in place of *token*."""
        if token["pattern"]:
            self._patterns.append(pattern := _unquote(token["pattern"]))
            try:
                # The library rejects a selector that matches everything.
                matches_empty = pattern_of(pattern).fullmatch("")
            except re.error as error:
                raise QueryError(f"invalid regular expression {_quote(pattern)}: {error.msg}") from None
            return f'{token["operator"]}"{len(self._patterns) - 1}{"|" if matches_empty else ""}"'
        if token["at"]:
            time_ms = self.convert(parser.parse(re.sub(r"(?<![\w.])0+[a-wyz]+$", "0", token["at"])), 0).value * 1000
            if abs(time_ms) >= 2**53:
                raise QueryError(f"timestamp out of bounds for @ modifier: {token['at']}")
            self._times_ms.append(math.floor(time_ms + 0.5))
            return f"@ {len(self._times_ms) - 1}"
        return _quote(_unquote(token["string"])) if token["string"] else token["zero"] or ""

    def convert(self, node: Any, depth: int) -> Any:
        """Convert a promql-parser *node* at nesting *depth* to an Expression."""
        if depth > _MAX_DEPTH:
            raise NotSupported(f"gxsim does not evaluate expressions that are nested more than {_MAX_DEPTH} deep")
        depth += 1
        match node:
            case parser.NumberLiteral():
                return Number(node.val)
            case parser.StringLiteral():
                return String(node.val)
            case parser.ParenExpr():
                return self.convert(node.expr, depth)
            case parser.UnaryExpr():
                return Unary(self.convert(node.expr, depth))
            case parser.VectorSelector():
                return VectorSelector(
                    self._convert_matchers(node), _to_ms(node.offset), self._convert_at_modifier(node.at)
                )
            case parser.MatrixSelector():
                return RangeSelector(self.convert(node.vector_selector, depth), _to_ms(node.range))
            case parser.SubqueryExpr():
                inner = self.convert(node.expr, depth)
                return Subquery(
                    inner,
                    _to_ms(node.range),
                    _to_ms(node.step) or None,
                    _to_ms(node.offset),
                    self._convert_at_modifier(node.at),
                )
            case parser.Call():
                return FunctionCall(node.func.name, tuple(self.convert(argument, depth) for argument in node.args))
            case parser.AggregateExpr():
                return Aggregation(
                    str(node.op),
                    self.convert(node.expr, depth),
                    parameter=node.param and self.convert(node.param, depth),
                    labels=tuple(node.modifier.labels) if node.modifier else (),
                    is_without=node.modifier is not None and node.modifier.type == parser.AggModifierType.Without,
                )
        return _convert_binary(node, self.convert(node.lhs, depth), self.convert(node.rhs, depth))

    def _convert_matchers(self, selector: Any) -> tuple[Matcher, ...]:
        """Convert the matchers of a promql-parser selector, with the metric name first."""
        if selector.matchers.or_matchers:
            raise QueryError('unexpected "or" between label matchers; write "," or two selectors')
        matchers = [Matcher(NAME, "=", selector.name)] if selector.name else []
        for matcher in selector.matchers.matchers:
            operator = {"Equal": "=", "NotEqual": "!=", "Re": "=~", "NotRe": "!~"}[str(matcher.op).split(".")[-1]]
            value = self._patterns[int(matcher.value.rstrip("|"))] if "~" in operator else matcher.value
            matchers.append(Matcher(matcher.name, operator, value))
        return tuple(sorted(matchers, key=lambda matcher: matcher.name != NAME))

    def _convert_at_modifier(self, modifier: Any) -> At:
        if modifier is None:
            return None
        if modifier.type == parser.AtModifierType.At:
            return self._times_ms[round(modifier.at.timestamp())]
        return "start" if modifier.type == parser.AtModifierType.Start else "end"


def _convert_binary(node: Any, left: Expression, right: Expression) -> Binary:
    """Convert a promql-parser binary expression whose operands are already converted."""
    modifier = node.modifier
    if modifier is None:
        return Binary(str(node.op), left, right)
    if modifier.fill_values.lhs is not None or modifier.fill_values.rhs is not None:
        raise NotSupported("gxsim does not evaluate the modifiers fill, fill_left and fill_right")
    matching, cardinality = modifier.matching, parser.VectorMatchCardinality
    group: Literal["left", "right"] | None = None
    if modifier.card == cardinality.ManyToOne:
        group = "left"
    elif modifier.card == cardinality.OneToMany:
        group = "right"
    return Binary(
        str(node.op),
        left,
        right,
        is_bool=modifier.return_bool,
        labels=tuple(matching.labels) if matching else (),
        is_on=matching is not None and matching.type == parser.LabelModifierType.Include,
        group=group,
        group_labels=tuple(modifier.group_labels or ()),
    )
