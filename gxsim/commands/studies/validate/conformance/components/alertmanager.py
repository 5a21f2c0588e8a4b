"""Replay recordings of Alertmanager: the alerts posted to it, and each notification that it sent."""

from collections.abc import Iterator, Sequence
from itertools import islice, zip_longest
from typing import Annotated, Literal, NamedTuple

from msgspec import Meta, Struct

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    RecordingFamily,
    RecordingFormat,
    check_equal,
)
from gxsim.model.prometheus.alertmanager import Routing
from gxsim.model.prometheus.labels import to_labels
from gxsim.monitoring.alertmanager.dispatch import AlertmanagerProcess, AlertPost, Notification, attempts_ms, dispatch
from gxsim.monitoring.base.spans import merge_intervals
from gxsim.monitoring.config.alertmanager_configuration import routing_from_mapping

LATEST_MS = 100  # allowed delay from a group's wake-up to the webhook call
EARLIEST_MS = -1  # both clocks are rounded
CLEANUP_MS = 30_000  # interval at which the recorded release removes empty groups
FLAKY, FLAKY_FAILURES = "flaky", 5
OK, FAILED = 200, 500

Seconds = Annotated[float, Meta(ge=-86_400, le=86_400, description="seconds within a day")]
Wait = Annotated[float, Meta(ge=1, le=86_400, description="seconds from 1 to a day")]
Status = Literal["firing", "resolved"]


class PostedAlert(Struct):
    """One POST of an alert to Alertmanager."""

    t: Seconds
    instance: str
    starts_at: Seconds
    ends_at: Seconds


class RecordedCall(Struct):
    """One recorded webhook call, with the instance and status of each alert."""

    t: Seconds
    receiver: str
    receiver_answer: int
    status: Status
    alerts: tuple[tuple[str, Status], ...]


class AlertGroupRecording(Struct):
    """The posts and notifications of one alert group."""

    scenario: str
    replicate: int
    severity: str | None
    posts: tuple[PostedAlert, ...]
    notifications: tuple[RecordedCall, ...]


class AlertmanagerRecording(Struct):
    """The timers of the routes, and the alert groups that were sent through them."""

    group_by: tuple[str, ...]
    group_wait_s: Wait
    group_interval_s: Wait
    repeat_interval_s: Wait
    repeat_interval_longrepeat_s: Wait
    scenarios: tuple[AlertGroupRecording, ...]


class _SimulatedCall(NamedTuple):
    """A simulated webhook call. *at_ms* is None for a retry, whose time is random."""

    at_ms: int | None
    receiver: str
    answer: int
    status: str
    alerts: tuple[tuple[str, str], ...]


def replay(recording: AlertmanagerRecording) -> Iterator[ConformanceCheck]:
    """Check the receiver, response, status, alerts and time of each webhook call, and the number of calls."""
    routing = _build_routing(recording)
    for scenario in recording.scenarios:
        name, calls = f"{scenario.scenario} {scenario.replicate}", _simulate_calls(routing, scenario)
        for number, (call, arrival) in enumerate(zip_longest(calls, scenario.notifications), 1):
            agreed = bool(call and arrival and _is_same_call(call, arrival))
            detail = f"{call or 'none'}, recorded {arrival or 'none'}"
            yield ConformanceCheck(f"{name} notification {number}", agreed, detail)
        yield check_equal(f"{name} number of notifications", len(calls), len(scenario.notifications))


def _is_same_call(call: _SimulatedCall, arrival: RecordedCall) -> bool:
    is_in_time = call.at_ms is None or EARLIEST_MS <= _ms(arrival.t) - call.at_ms <= LATEST_MS
    return is_in_time and call[1:] == (arrival.receiver, arrival.receiver_answer, arrival.status, arrival.alerts)


def _build_routing(recording: AlertmanagerRecording) -> Routing:
    """Build the Alertmanager configuration that the recording's README describes."""
    routes = [
        {"match": {"alertname": "flaky_receiver"}, "receiver": FLAKY},
        {"match": {"alertname": "repeat75"}, "repeat_interval": f"{_ms(recording.repeat_interval_longrepeat_s)}ms"},
        {"match": {"severity": "critical"}, "receiver": "pagerduty", "continue": True},
        {"match": {"severity": "warning"}, "receiver": "slack"},
    ]
    root = {
        "receiver": "default",
        "group_by": list(recording.group_by),
        "group_wait": f"{_ms(recording.group_wait_s)}ms",
        "group_interval": f"{_ms(recording.group_interval_s)}ms",
        "repeat_interval": f"{_ms(recording.repeat_interval_s)}ms",
        "routes": routes,
    }
    receivers = [
        {"name": name, "webhook_configs": [{"url": f"http://{name}"}]}
        for name in ("default", "pagerduty", "slack", FLAKY)
    ]
    return routing_from_mapping({"route": root, "receivers": receivers}, "the recording")


def _simulate_calls(routing: Routing, scenario: AlertGroupRecording) -> list[_SimulatedCall]:
    """Simulate the webhook calls for the posts of *scenario*.

    If a repeat is due exactly at a flush, the recording decides whether it is sent then or at the next flush.
    """
    common = {"alertname": scenario.scenario, "severity": scenario.severity or ""}
    posts = [
        AlertPost(
            to_labels(common | {"instance": post.instance}), *map(_ms, (post.t, post.t, post.starts_at, post.ends_at))
        )
        for post in scenario.posts
    ]
    wait_ms, interval_ms = _ms(routing.route.group_wait_s), _ms(routing.route.group_interval_s)
    first_ms = min((post.first_ms for post in posts), default=0)
    *_, last_failure_ms = islice(attempts_ms(first_ms + wait_ms), FLAKY_FAILURES)
    outages = {routing.receivers[FLAKY][0]: merge_intervals([(first_ms, last_failure_ms + 1)])}
    process = AlertmanagerProcess(posts=posts, outages=outages, linger_ms=CLEANUP_MS)
    arrivals_ms = [_ms(arrival.t) for arrival in scenario.notifications]
    punctual = merge_intervals((at_ms - LATEST_MS, at_ms - EARLIEST_MS + 1) for at_ms in arrivals_ms)
    until_ms = max((post.ends_ms for post in posts), default=0) + wait_ms + 2 * interval_ms
    return [
        call
        for channel in dispatch(routing, [process], until_ms, punctual=punctual)
        for event in channel.events
        if isinstance(event, Notification)
        for call in _expand_notification(event, channel.route.receiver)
    ]


def _expand_notification(message: Notification, receiver: str) -> Sequence[_SimulatedCall]:
    """Expand a notification into its webhook calls: failed attempts, the successful one, and repeats."""
    firing, resolved = (
        [(dict(labels).get("instance", ""), status) for labels in alerts]
        for status, alerts in (("firing", message.firing), ("resolved", message.resolved))
    )
    content = ("firing" if firing else "resolved", tuple(sorted(firing + resolved)))
    attempts = [
        _SimulatedCall(
            None if number else message.flush_ms, receiver, OK if number + 1 == message.attempts else FAILED, *content
        )
        for number in range(message.attempts)
    ]
    repeats_ms = (message.at_ms + (number + 1) * message.every_ms for number in range(message.repeats))
    return [*attempts, *(_SimulatedCall(at_ms, receiver, OK, *content) for at_ms in repeats_ms)]


def _ms(seconds: float) -> int:
    return round(seconds * 1000)


_FORM = RecordingFormat.mapping(AlertmanagerRecording, replay, "alertmanager", "scenarios")
FAMILY = RecordingFamily(name="alertmanager", bound=1.0, forms=(_FORM,))
