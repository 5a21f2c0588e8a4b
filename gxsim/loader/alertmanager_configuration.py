"""An alertmanager.yml into a Routing; routes, rules and times that Alertmanager refuses are refused here too.

A configuration holds keys and secret addresses, so an error never shows a value of ``global`` or of an integration.
"""

import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple, TypeVar
from urllib.parse import urlsplit
from zoneinfo import ZoneInfo

from gxsim.errors import ScenarioError
from gxsim.loader.alert_matchers import checked, matchers_of
from gxsim.loader.fields import unknown_name
from gxsim.loader.typed_values import Misfit
from gxsim.model.alertmanager import InhibitRule, Integration, Ranges, Route, Routing, TimeInterval
from gxsim.model.labels import Matcher
from gxsim.model.notes import NO_EFFECT, Note
from gxsim.units import duration_s, listed

T = TypeVar("T")
Steps = tuple[str | int, ...]

# The default of send_resolved for each kind: Default…Config in Alertmanager 0.34, config/notifiers.go and notify/*/.
SENDS_RESOLVED = {
    **dict.fromkeys(("email", "rocketchat", "slack", "wechat"), False),
    **dict.fromkeys(("discord", "incidentio", "jira", "mattermost", "msteams", "msteamsv2", "opsgenie"), True),
    **dict.fromkeys(("pagerduty", "pushover", "sns", "telegram", "victorops", "webex", "webhook"), True),
}
_WITHOUT_EFFECT = {
    "global": "Prometheus gives each alert its end, and receivers are taken to accept what is sent",
    "templates": "the texts of notifications are not simulated",
    "tracing": "it changes no notification",
    "event_recorder": "it changes no notification",
}
_INTERVAL_LISTS = ("mute_time_intervals", "time_intervals")
_WAITS = ("group_wait", "group_interval", "repeat_interval")
_ROUTE_MATCHERS = ("match", "match_re", "matchers")
_ROUTE_TIMES = ("mute_time_intervals", "active_time_intervals")
_ROUTE_FIELDS = ("receiver", "group_by", "continue", "routes", "labels", *_WAITS, *_ROUTE_MATCHERS, *_ROUTE_TIMES)
_SOURCE, _TARGET = ([f"{side}_{name}" for name in _ROUTE_MATCHERS] for side in ("source", "target"))
_ADDRESSES = ("url", "api_url", "webhook_url", "smarthost")
_CLUSTER_HOST = re.compile(r"[\w-]+(\.[\w-]+)?|([\w-]+\.){2,3}svc(\.[\w.-]*)?|[\d.]+|[\da-f:]+")
_DURATION = re.compile(r"0|(?=.)(\d+y)?(\d+w)?(\d+d)?(\d+h)?(\d+m)?(\d+s)?(\d+ms)?")  # prometheus/common, model/time.go
_CLOCK = re.compile(r"([01]\d|2[0-3]):[0-5]\d|24:00")
_WEEKDAYS = {name: day for day, name in enumerate("sunday monday tuesday wednesday thursday friday saturday".split())}
_MONTH_NAMES = "january february march april may june july august september october november december".split()
_MONTHS = {name: month for month, name in enumerate(_MONTH_NAMES, 1)}
_MOST_DEPTH = 100  # of routes within routes


class _Field(NamedTuple):
    """A *value* of the configuration, None where it is not given, and the *steps* that lead to it."""

    value: Any
    steps: Steps = ()

    def at(self, name: str) -> "_Field":
        return _Field(self.mapping().get(name), (*self.steps, name))

    def mapping(self) -> Mapping[str, Any]:
        if not isinstance(self.value, Mapping | None):
            raise Misfit(self.steps, "expected a mapping")
        return self.value or {}

    def items(self) -> list["_Field"]:
        if not isinstance(self.value, list | tuple | None):
            raise Misfit(self.steps, "expected a list")
        return [_Field(item, (*self.steps, index)) for index, item in enumerate(self.value or ())]

    def text(self) -> str:
        if isinstance(self.value, Mapping | list | tuple):
            raise Misfit(self.steps, "expected a text")
        return (
            "" if self.value is None else str(self.value).lower() if isinstance(self.value, bool) else str(self.value)
        )

    def texts(self) -> tuple[str, ...]:
        return tuple(item.text() for item in self.items())

    def flag(self, default: bool) -> bool:
        if not isinstance(self.value, bool | None):
            raise Misfit(self.steps, "expected true or false")
        return default if self.value is None else self.value

    def parsed(self, parse: Callable[..., T], *arguments: Any) -> T:
        """``parse(*arguments, text)``, whose ValueError gets the place of the field."""
        text = self.text()
        try:
            return parse(*arguments, text)
        except ValueError as error:
            raise Misfit(self.steps, str(error)) from None

    def allow(self, *names: str) -> None:
        """Raise Misfit if the mapping has a field besides *names*."""
        for name in self.mapping():
            if name not in names:
                raise Misfit((*self.steps, str(name)), f"unknown field; {unknown_name(str(name), names)}")


def routing_of(value: Mapping[str, Any], source: str, *, at: Callable[[Steps], str] | None = None) -> Routing:
    """The Routing of the parsed alertmanager.yml *value*, which stands at *source*; raises ScenarioError.

    *at* gives the ``file:line`` of a field for errors, as ``Document.at`` does.
    """
    try:
        return _routing(_Field(value), source)
    except Misfit as misfit:
        where = at(misfit.steps) if at else source
        raise ScenarioError(": ".join(filter(None, (where, misfit.path))), misfit.problem) from None


def _routing(top: _Field, source: str) -> Routing:
    top.allow("route", "receivers", "inhibit_rules", *_INTERVAL_LISTS, *_WITHOUT_EFFECT)
    receivers = _by_name(top.at("receivers").items(), _integrations)
    intervals = _by_name([item for name in _INTERVAL_LISTS for item in top.at(name).items()], _time_intervals)
    root = top.at("route")
    if not root.at("receiver").text():
        raise Misfit(root.steps, 'the root route needs a receiver; one that is named null needs quotes: "null"')
    for name in (*_ROUTE_MATCHERS, *_ROUTE_TIMES, "continue"):
        if root.at(name).value:
            raise Misfit(root.at(name).steps, "the root route cannot have this field; move it to a route below")
    route = _route(root, Route(receiver=""), receivers, intervals)
    return Routing(
        route=route,
        receivers=receivers,
        inhibit_rules=tuple(map(_inhibit_rule, top.at("inhibit_rules").items())),
        time_intervals=intervals,
        notes=tuple(
            Note(category=NO_EFFECT, subject=f"{subject} of Alertmanager", reason=reason, source=source)
            for subject, reason in _without_effect(top, route)
        ),
        source=source,
    )


def _without_effect(top: _Field, root: Route) -> Iterator[tuple[str, str]]:
    """Subject and reason for each part of the configuration that changes no notification."""
    yield from ((name, reason) for name, reason in _WITHOUT_EFFECT.items() if top.at(name).value)
    used = {route.receiver for route in root.walk()}
    names = [receiver.at("name").text() for receiver in top.at("receivers").items()]
    if unused := [name for name in names if name not in used]:
        yield f"receiver{'s' * (len(unused) > 1)} {listed(unused)}", "no route leads there"
    for parent in root.walk():
        for route, following in zip(parent.routes, parent.routes[1:], strict=False):
            if not route.matchers and not route.continues:
                reason = f"the route to {route.receiver} before it takes every alert and lacks continue: true"
                yield f"the route to {following.receiver}", reason
                break


def _by_name(items: Sequence[_Field], read: Callable[[_Field], T]) -> dict[str, T]:
    """What *read* makes of each of *items*, by their names."""
    result: dict[str, T] = {}
    for item in items:
        name = item.at("name").text()
        if not name:
            raise Misfit(item.steps, 'the name is missing; the name null needs quotes: "null"')
        if name in result:
            raise Misfit(item.at("name").steps, f"{name!r} is defined twice; give each its own name")
        result[name] = read(item)
    return result


def _integrations(receiver: _Field) -> tuple[Integration, ...]:
    receiver.allow("name", "labels", *(f"{kind}_configs" for kind in SENDS_RESOLVED))
    return tuple(
        Integration(kind=kind, send_resolved=settings.at("send_resolved").flag(default), host=host, port=port)
        for kind, default in SENDS_RESOLVED.items()
        for settings in receiver.at(f"{kind}_configs").items()
        for host, port in [_cluster_address(settings)]
    )


def _cluster_address(settings: _Field) -> tuple[str, int]:
    """Host and port that an integration sends to, if they can be in the cluster; else an empty host."""
    address = next((text for name in _ADDRESSES if isinstance(text := settings.at(name).value, str)), "")
    try:
        url = urlsplit(address if "//" in address else f"//{address}" if settings.at("smarthost").value else "")
        host, port = url.hostname or "", url.port or (443 if url.scheme == "https" else 80)
    except ValueError:
        return "", 0
    return (host, port) if _CLUSTER_HOST.fullmatch(host) else ("", 0)


def _route(route: _Field, parent: Route, receivers: Collection[str], intervals: Collection[str]) -> Route:
    """The Route with those below it. Time intervals, matchers and ``continue`` are not inherited."""
    if route.value is None or len(route.steps) > 2 * _MOST_DEPTH:
        raise Misfit(route.steps, f"expected a route, at most {_MOST_DEPTH} levels deep")
    route.allow(*_ROUTE_FIELDS)
    receiver = route.at("receiver")
    mute, active = (
        tuple(item.parsed(_defined, "time interval", intervals) for item in route.at(name).items())
        for name in _ROUTE_TIMES
    )
    own = Route(
        receiver=receiver.parsed(_defined, "receiver", receivers) if receiver.text() else parent.receiver,
        matchers=_matchers(route, *_ROUTE_MATCHERS),
        continues=route.at("continue").flag(False),
        group_by=parent.group_by if route.at("group_by").value is None else _group_by(route.at("group_by")),
        group_wait_s=_wait_s(route.at("group_wait"), parent.group_wait_s, may_be_zero=True),
        group_interval_s=_wait_s(route.at("group_interval"), parent.group_interval_s),
        repeat_interval_s=_wait_s(route.at("repeat_interval"), parent.repeat_interval_s),
        mute_time_intervals=mute,
        active_time_intervals=active,
    )
    return replace(own, routes=tuple(_route(child, own, receivers, intervals) for child in route.at("routes").items()))


def _defined(noun: str, names: Collection[str], name: str) -> str:
    if name not in names:
        raise ValueError(f"no {noun} is named {name!r}; {unknown_name(name, list(names)) if names else 'define it'}")
    return name


def _group_by(labels: _Field) -> tuple[str, ...] | None:
    names = labels.texts()
    if set(names) == {"..."}:
        return None
    if "..." in names or "" in names or len(set(names)) < len(names):
        raise Misfit(labels.steps, f"expected different names of labels, or '...' alone, got {list(names)}")
    return names


def _wait_s(duration: _Field, inherited_s: float, *, may_be_zero: bool = False) -> float:
    if duration.value is None:
        return inherited_s
    if not _DURATION.fullmatch(duration.text()):
        raise Misfit(duration.steps, f"expected a duration such as 30s, 5m or 1h30m, got {duration.value!r:.60}")
    seconds = duration.parsed(duration_s)
    if not seconds and not may_be_zero:
        raise Misfit(duration.steps, "expected a duration above 0")
    return seconds


def _matchers(owner: _Field, equal: str, regex: str, texts: str) -> tuple[Matcher, ...]:
    """The matchers in the three fields of *owner* that can hold some."""
    matchers = [
        owner.at(field).at(name).parsed(_matcher, str(name), operator)
        for field, operator in ((equal, "="), (regex, "=~"))
        for name in owner.at(field).mapping()
    ]
    return (*matchers, *(matcher for item in owner.at(texts).items() for matcher in item.parsed(matchers_of)))


def _matcher(name: str, operator: str, value: str) -> Matcher:
    return checked(Matcher(name, operator, value))


def _inhibit_rule(rule: _Field) -> InhibitRule:
    rule.allow("name", "equal", *_SOURCE, *_TARGET)
    return InhibitRule(
        source=_matchers(rule, *_SOURCE), target=_matchers(rule, *_TARGET), equal=rule.at("equal").texts()
    )


def _time_intervals(named: _Field) -> tuple[TimeInterval, ...]:
    named.allow("name", "time_intervals")
    return tuple(map(_time_interval, named.at("time_intervals").items()))


def _time_interval(interval: _Field) -> TimeInterval:
    interval.allow("times", "weekdays", "days_of_month", "months", "years", "location")

    def ranges(name: str, read: Callable[[_Field], tuple[int, int]]) -> Ranges | None:
        return None if interval.at(name).value is None else tuple(map(read, interval.at(name).items()))

    return TimeInterval(
        minutes=ranges("times", _minutes),
        weekdays=ranges("weekdays", lambda item: item.parsed(_range, _WEEKDAYS.__getitem__, "monday:friday")),
        days_of_month=ranges("days_of_month", lambda item: item.parsed(_days_of_month)),
        months=ranges("months", lambda item: item.parsed(_range, _month, "january:march")),
        years=ranges("years", lambda item: item.parsed(_range, int, "2026:2027")),
        location=interval.at("location").parsed(_location),
    )


def _minutes(times: _Field) -> tuple[int, int]:
    times.allow("start_time", "end_time")
    start, end = times.at("start_time").text(), times.at("end_time").text()
    if not (_CLOCK.fullmatch(start) and _CLOCK.fullmatch(end) and start < end):
        problem = f"expected a start_time before an end_time, from 00:00 to 24:00, got {start!r} and {end!r}"
        raise Misfit(times.steps, f"{problem}; a night is two ranges")
    return int(start[:2]) * 60 + int(start[3:]), int(end[:2]) * 60 + int(end[3:])


def _range(number_of: Callable[[str], int], example: str, text: str) -> tuple[int, int]:
    """The first and the last number of ``first:last``, or of a single value; raises ValueError."""
    try:
        numbers = [number_of(part) for part in text.lower().split(":")]
    except (KeyError, ValueError):
        numbers = []
    if len(numbers) not in (1, 2) or numbers[0] > numbers[-1]:
        raise ValueError(f"expected one value or a rising range such as {example}, got {text!r:.60}")
    return numbers[0], numbers[-1]


def _month(text: str) -> int:
    return _MONTHS.get(text) or int(text)


def _days_of_month(text: str) -> tuple[int, int]:
    """The first and the last day of a range, which has to rise in a month of 28 days; raises ValueError."""
    _range(lambda part: int(part) + 28 * (int(part) < 0), "1:5 or -3:-1", text)
    first, last = int(text.partition(":")[0]), int(text.rpartition(":")[2])
    if not (0 < abs(first) <= 31 and 0 < abs(last) <= 31) or first < 0 < last:
        raise ValueError(f"expected days from 1 to 31, or from the end of the month -31 to -1, got {text!r:.60}")
    return first, last


def _location(name: str) -> str:
    """The time zone *name*; ``Local`` is that of Alertmanager's container, whose image has UTC."""
    if name in ("", "Local", "UTC"):
        return "UTC"
    try:
        return ZoneInfo(name).key
    except (KeyError, ValueError, OSError):
        raise ValueError(f"expected a time zone such as Europe/Berlin, got {name!r:.60}") from None
