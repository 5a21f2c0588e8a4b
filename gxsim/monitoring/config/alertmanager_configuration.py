"""Parse alertmanager.yml into a Routing, rejecting the routes, rules and times that Alertmanager rejects.

The file holds keys and secret URLs, so errors never show a value from ``global`` or from an integration.
"""

import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any
from urllib.parse import urlsplit
from zoneinfo import ZoneInfo

from gxsim.loader.files.fields import suggest_name
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.prometheus.alertmanager import (
    AlertmanagerRoute,
    InhibitRule,
    Integration,
    Ranges,
    Routing,
    TimeInterval,
)
from gxsim.model.prometheus.labels import Matcher, pattern_of
from gxsim.monitoring.config.config_node import ConfigNode
from gxsim.util.units import listed

# The default of send_resolved per integration: Default…Config in Alertmanager 0.34, config/notifiers.go and notify/*/.
SENDS_RESOLVED = {
    **dict.fromkeys(("email", "rocketchat", "slack", "wechat"), False),
    **dict.fromkeys(("discord", "incidentio", "jira", "mattermost", "msteams", "msteamsv2", "opsgenie"), True),
    **dict.fromkeys(("pagerduty", "pushover", "sns", "telegram", "victorops", "webex", "webhook"), True),
}
_IGNORED_SECTIONS = {
    "global": "Prometheus sets endsAt on every alert, and receivers are assumed to accept every notification",
    "templates": "notification text is not simulated",
    "tracing": "it does not affect notifications",
    "event_recorder": "it does not affect notifications",
}
_INTERVAL_LISTS = ("mute_time_intervals", "time_intervals")
_WAITS = ("group_wait", "group_interval", "repeat_interval")
_ROUTE_MATCHERS = ("match", "match_re", "matchers")
_ROUTE_TIMES = ("mute_time_intervals", "active_time_intervals")
_ROUTE_FIELDS = ("receiver", "group_by", "continue", "routes", "labels", *_WAITS, *_ROUTE_MATCHERS, *_ROUTE_TIMES)
_SOURCE, _TARGET = ([f"{side}_{name}" for name in _ROUTE_MATCHERS] for side in ("source", "target"))
_ADDRESSES = ("url", "api_url", "webhook_url", "smarthost")
_CLUSTER_HOST = re.compile(r"[\w-]+(\.[\w-]+)?|([\w-]+\.){2,3}svc(\.[\w.-]*)?|[\d.]+|[\da-f:]+")
_CLOCK = re.compile(r"([01]\d|2[0-3]):[0-5]\d|24:00")
_WEEKDAYS = {name: day for day, name in enumerate("sunday monday tuesday wednesday thursday friday saturday".split())}
_MONTH_NAMES = "january february march april may june july august september october november december".split()
_MONTHS = {name: month for month, name in enumerate(_MONTH_NAMES, 1)}
_MAX_ROUTE_DEPTH = 100  # Of nested routes.
_QUOTED = r'"(?:[^"\\]|\\.)*"'
_OPERATOR = r"\s*(=~|=|!=|!~)\s*"
_CLASSIC = re.compile(
    rf'\s*([a-zA-Z_:][a-zA-Z0-9_:]*+)\s*+(?>(=~|=|!=|!~))\s*+({_QUOTED}\s*|(?:\\[^,]|[^",\\]|\\(?=,|\Z))*+)(?:,|\Z)',
    re.DOTALL,
)
_WORD = rf"""({_QUOTED}|[^\s{{}}!=~,\\"'`]+)"""
_UTF8 = re.compile(rf"\s*{_WORD}{_OPERATOR}{_WORD}\s*(?:,|\Z)")
_GO_ESCAPE = re.compile(rb"\\(x[0-9a-fA-F]{2}|[0-3][0-7]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|.)")
_GO_LETTERS = dict(zip(b'abfnrtv\\"', b'\a\b\f\n\r\t\v\\"', strict=True))


def routing_from_mapping(value: Mapping[str, Any], source: str) -> Routing:
    """Build the Routing of an already parsed alertmanager.yml located at *source*. Raise ScenarioError if invalid."""
    return parse_routing(ConfigNode.from_value(value, source))


def parse_routing(part: ConfigNode) -> Routing:
    """Build the Routing of the alertmanager.yml in *part*. Raise ScenarioError if it is invalid."""
    top, source = replace(part, has_secrets=True), part.source
    top.check_names(("route", "receivers", "inhibit_rules", *_INTERVAL_LISTS, *_IGNORED_SECTIONS))
    receivers = _read_by_name(top["receivers"].entries(), _parse_integrations)
    intervals = _read_by_name([*top[name].entries() for name in _INTERVAL_LISTS], _parse_time_intervals)
    root = top["route"]
    if not root["receiver"].text():
        raise root.error('the root route needs a receiver; a receiver named null needs quotes: "null"')
    for name in (*_ROUTE_MATCHERS, *_ROUTE_TIMES, "continue"):
        if root[name].value:
            raise root[name].error("the root route cannot have this field; move it to a child route")
    route = _parse_route(root, AlertmanagerRoute(receiver=""), receivers, intervals)
    return Routing(
        route=route,
        receivers=receivers,
        inhibit_rules=tuple(map(_parse_inhibit_rule, top["inhibit_rules"].entries())),
        time_intervals=intervals,
        notes=tuple(
            Note(category=NO_EFFECT, subject=f"{subject} of Alertmanager", reason=reason, source=source)
            for subject, reason in _find_ineffective_settings(top, route)
        ),
        source=source,
    )


def _find_ineffective_settings(top: ConfigNode, root: AlertmanagerRoute) -> Iterator[tuple[str, str]]:
    """Yield the subject and reason for each ignored section, unused receiver and unreachable route."""
    yield from ((name, reason) for name, reason in _IGNORED_SECTIONS.items() if top[name].value)
    used = {route.receiver for route in root.walk()}
    names = [receiver["name"].text() for receiver in top["receivers"].entries()]
    if unused := [name for name in names if name not in used]:
        noun = "receivers" if len(unused) > 1 else "receiver"
        yield f"{noun} {listed(unused)}", "not used by any route"
    for parent in root.walk():
        for route, following in zip(parent.routes, parent.routes[1:], strict=False):
            if not route.matchers and not route.continues:
                reason = f"the preceding route to {route.receiver} matches every alert and does not set continue: true"
                yield f"the route to {following.receiver}", reason
                break


def _read_by_name[T](entries: Sequence[ConfigNode], read: Callable[[ConfigNode], T]) -> dict[str, T]:
    """Apply *read* to each of *entries* and index the results by name. Names must be present and unique."""
    result: dict[str, T] = {}
    for entry in entries:
        name = entry["name"].text()
        if not name:
            raise entry.error('the name is missing; the name null needs quotes: "null"')
        if name in result:
            raise entry["name"].error(f"{name!r} is defined twice; give each its own name")
        result[name] = read(entry)
    return result


def _parse_integrations(receiver: ConfigNode) -> tuple[Integration, ...]:
    receiver.check_names(("name", "labels", *(f"{kind}_configs" for kind in SENDS_RESOLVED)))
    return tuple(
        Integration(kind=kind, send_resolved=settings["send_resolved"].flag(default=default), host=host, port=port)
        for kind, default in SENDS_RESOLVED.items()
        for settings in receiver[f"{kind}_configs"].entries()
        for host, port in [_cluster_address(settings)]
    )


def _cluster_address(settings: ConfigNode) -> tuple[str, int]:
    """Return the host and port to which an integration sends, or ("", 0) if they cannot be in the cluster."""
    address = next((text for name in _ADDRESSES if isinstance(text := settings[name].value, str)), "")
    if "//" not in address:
        address = f"//{address}" if settings["smarthost"].value else ""
    try:
        url = urlsplit(address)
        host, port = url.hostname or "", url.port or (443 if url.scheme == "https" else 80)
    except ValueError:
        return "", 0
    return (host, port) if _CLUSTER_HOST.fullmatch(host) else ("", 0)


def _parse_route(
    route: ConfigNode, parent: AlertmanagerRoute, receivers: Collection[str], intervals: Collection[str]
) -> AlertmanagerRoute:
    """Parse a route and its children. Time intervals, matchers and ``continue`` are not inherited from *parent*.

    *receivers* and *intervals* are the defined names of receivers and time intervals. Raise ScenarioError if the route
    refers to another name or is otherwise invalid.
    """
    if route.value is None or len(route.path) > 2 * _MAX_ROUTE_DEPTH:
        raise route.error(f"expected a route, at most {_MAX_ROUTE_DEPTH} levels deep")
    route.check_names(_ROUTE_FIELDS)
    receiver = route["receiver"]
    mute, active = (
        tuple(entry.parse_with(_require_defined, "time interval", intervals) for entry in route[name].entries())
        for name in _ROUTE_TIMES
    )
    parsed = AlertmanagerRoute(
        receiver=receiver.parse_with(_require_defined, "receiver", receivers) if receiver.text() else parent.receiver,
        matchers=_parse_matcher_fields(route, *_ROUTE_MATCHERS),
        continues=route["continue"].flag(),
        group_by=parent.group_by if route["group_by"].value is None else _parse_group_by(route["group_by"]),
        group_wait_s=_parse_timer_s(route["group_wait"], parent.group_wait_s, may_be_zero=True),
        group_interval_s=_parse_timer_s(route["group_interval"], parent.group_interval_s),
        repeat_interval_s=_parse_timer_s(route["repeat_interval"], parent.repeat_interval_s),
        mute_time_intervals=mute,
        active_time_intervals=active,
    )
    return replace(
        parsed, routes=tuple(_parse_route(child, parsed, receivers, intervals) for child in route["routes"].entries())
    )


def _require_defined(noun: str, names: Collection[str], name: str) -> str:
    """Return *name* if it is one of *names*. Otherwise raise a ValueError that calls it a *noun*."""
    if name not in names:
        raise ValueError(f"no {noun} is named {name!r}; {suggest_name(name, list(names)) if names else 'define it'}")
    return name


def _parse_group_by(labels: ConfigNode) -> tuple[str, ...] | None:
    """Parse ``group_by``. Return None for ``...``, which groups by all labels."""
    names = labels.texts()
    if set(names) == {"..."}:
        return None
    if "..." in names or "" in names or len(set(names)) < len(names):
        raise labels.error(f"expected distinct label names, or '...' alone, got {list(names)}")
    return names


def _parse_timer_s(duration: ConfigNode, inherited_s: float, *, may_be_zero: bool = False) -> float:
    """Parse a timer of a route in seconds, or return *inherited_s* if it is not set."""
    if duration.value is None:
        return inherited_s
    seconds = duration.duration_s()
    if not seconds and not may_be_zero:
        raise duration.error("expected a duration above 0")
    return seconds


def _parse_matcher_fields(owner: ConfigNode, equal: str, regex: str, texts: str) -> tuple[Matcher, ...]:
    """Collect the matchers of the route or inhibition rule *owner* from three fields.

    *equal*, *regex* and *texts* are the field names, such as ``match``, ``match_re`` and ``matchers``.
    """
    matchers = [
        owner[field][name].parse_with(_matcher, name, operator)
        for field, operator in ((equal, "="), (regex, "=~"))
        for name in owner[field].names()
    ]
    return (*matchers, *(matcher for entry in owner[texts].entries() for matcher in entry.parse_with(parse_matchers)))


def _matcher(name: str, operator: str, value: str) -> Matcher:
    return validate_matcher(Matcher(name, operator, value))


def _parse_inhibit_rule(rule: ConfigNode) -> InhibitRule:
    rule.check_names(("name", "equal", *_SOURCE, *_TARGET))
    return InhibitRule(
        source=_parse_matcher_fields(rule, *_SOURCE),
        target=_parse_matcher_fields(rule, *_TARGET),
        equal=rule["equal"].texts(),
    )


def _parse_time_intervals(named: ConfigNode) -> tuple[TimeInterval, ...]:
    named.check_names(("name", "time_intervals"))
    return tuple(map(_parse_time_interval, named["time_intervals"].entries()))


def _parse_time_interval(interval: ConfigNode) -> TimeInterval:
    interval.check_names(("times", "weekdays", "days_of_month", "months", "years", "location"))

    def ranges(name: str, read: Callable[[ConfigNode], tuple[int, int]]) -> Ranges | None:
        return None if interval[name].value is None else tuple(map(read, interval[name].entries()))

    return TimeInterval(
        minutes=ranges("times", _parse_minutes),
        weekdays=ranges(
            "weekdays", lambda entry: entry.parse_with(_parse_range, _WEEKDAYS.__getitem__, "monday:friday")
        ),
        days_of_month=ranges("days_of_month", lambda entry: entry.parse_with(_parse_days_of_month)),
        months=ranges("months", lambda entry: entry.parse_with(_parse_range, _parse_month, "january:march")),
        years=ranges("years", lambda entry: entry.parse_with(_parse_range, int, "2026:2027")),
        location=interval["location"].parse_with(_parse_location),
    )


def _parse_minutes(times: ConfigNode) -> tuple[int, int]:
    """Parse ``start_time`` and ``end_time`` into minutes since midnight."""
    times.check_names(("start_time", "end_time"))
    start, end = times["start_time"].text(), times["end_time"].text()
    if not (_CLOCK.fullmatch(start) and _CLOCK.fullmatch(end) and start < end):
        problem = f"expected a start_time before an end_time, from 00:00 to 24:00, got {start!r} and {end!r}"
        raise times.error(f"{problem}; use two ranges to cross midnight")
    return int(start[:2]) * 60 + int(start[3:]), int(end[:2]) * 60 + int(end[3:])


def _parse_range(to_number: Callable[[str], int], example: str, text: str) -> tuple[int, int]:
    """Parse ``first:last`` or a single value with *to_number*. Raise a ValueError that shows *example* if invalid."""
    try:
        numbers = [to_number(part) for part in text.lower().split(":")]
    except KeyError, ValueError:
        numbers = []
    if len(numbers) not in (1, 2) or numbers[0] > numbers[-1]:
        raise ValueError(f"expected one value or an ascending range such as {example}, got {text!r:.60}")
    return numbers[0], numbers[-1]


def _parse_month(text: str) -> int:
    return _MONTHS.get(text) or int(text)


def _parse_days_of_month(text: str) -> tuple[int, int]:
    """Parse a range of days, which must be ascending in a 28-day month. Raise ValueError otherwise."""
    _parse_range(lambda part: int(part) + 28 if int(part) < 0 else int(part), "1:5 or -3:-1", text)
    first, last = int(text.partition(":")[0]), int(text.rpartition(":")[2])
    if not (0 < abs(first) <= 31 and 0 < abs(last) <= 31) or first < 0 < last:
        raise ValueError(
            f"expected days from 1 to 31, or -31 to -1 to count from the end of the month, got {text!r:.60}"
        )
    return first, last


def _parse_location(name: str) -> str:
    """Validate a time zone name. ``Local`` means UTC, the time zone of the Alertmanager image."""
    if name in ("", "Local", "UTC"):
        return "UTC"
    try:
        return ZoneInfo(name).key
    except KeyError, ValueError, OSError:
        raise ValueError(f"expected a time zone such as Europe/Berlin, got {name!r:.60}") from None


def parse_matchers(text: str) -> list[Matcher]:
    """Parse matchers such as ``severity=critical`` or ``{"k8s.pod"=~"web-.*", a!=b}``. Raise ValueError if invalid.

    Like Alertmanager by default, this tries the classic syntax first and falls back to the UTF-8 syntax
    (FallbackMatchersParser in matcher/compat/parse.go).
    """
    if (classic := _split(_CLASSIC, text.removeprefix("{").removesuffix("}"))) is not None:
        return [
            validate_matcher(Matcher(name, operator, _unescape_classic(value))) for name, operator, value in classic
        ]
    inner = text.strip()
    if (utf8 := _split(_UTF8, inner[1:-1] if inner[:1] + inner[-1:] == "{}" else inner)) is not None:
        return [validate_matcher(Matcher(_unquote(name), operator, _unquote(value))) for name, operator, value in utf8]
    raise ValueError(f'expected matchers such as severity="critical" or team=~"a|b", got {text!r:.80}')


def validate_matcher(matcher: Matcher) -> Matcher:
    """Return *matcher* unchanged. Raise ValueError if its regular expression is invalid."""
    if "~" in matcher.operator:
        try:
            pattern_of(matcher.value)
        except re.error as error:
            raise ValueError(f"expected a regular expression, got {matcher.value!r:.80}: {error.msg}") from None
    return matcher


def _split(pattern: re.Pattern[str], text: str) -> list[tuple[str, ...]] | None:
    """Split *text* into the name, operator and value of each match of *pattern*.

    Return None if anything is left over.
    """
    parts, position, end = [], 0, len(text.rstrip())
    while position < end:
        if (match := pattern.match(text, position)) is None:
            return None
        parts.append(match.groups())
        position = match.end()
    return parts


def _unescape_classic(text: str) -> str:
    """Unescape a value in the classic syntax. A backslash that escapes nothing is literal (pkg/labels/parse.go)."""
    inner = text.rstrip()[1:-1] if text.startswith('"') else text.rstrip()
    return re.sub(r'\\([n"\\])', lambda escape: escape[1].replace("n", "\n"), inner)


def _unquote(text: str) -> str:
    """Unquote *text* if it is a Go string literal. Raise ValueError for an invalid escape."""
    return _GO_ESCAPE.sub(_unescape, text[1:-1].encode()).decode() if text.startswith('"') else text


def _unescape(escape: re.Match[bytes]) -> bytes:
    """Return the bytes that one Go *escape* sequence stands for. Raise ValueError if it is invalid."""
    code = escape[1]
    if len(code) == 1:
        if code[0] not in _GO_LETTERS:
            raise ValueError("invalid escape sequence in quotes; use two backslashes for a literal one")
        return bytes([_GO_LETTERS[code[0]]])
    if code[:1] in b"uU":
        return chr(min(int(code[1:], 16), 0x110000)).encode()
    return bytes([int(code[1:], 16) if code[:1] == b"x" else int(code, 8)])
