"""Simulate Alertmanager's dispatcher, which turns posted alerts into notifications.

The behaviour is that of Alertmanager 0.34, whatever the image, and there are no silences. Groups and their timers
follow dispatch/dispatch.go. A flush follows notify/: inhibition, time intervals, the wait for peers, the notification
log and retries. A group flushes every group_interval, but only the flushes after a change are simulated; the repeats
between two changes are counted. All times are Unix milliseconds.
"""

from bisect import bisect_left
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cache, partial
from typing import NamedTuple

from gxsim.model.prometheus.alertmanager import AlertmanagerRoute, InhibitRule, Integration, Routing, all_match
from gxsim.model.prometheus.labels import Labels
from gxsim.monitoring.alertmanager.time_intervals import active_times
from gxsim.monitoring.base.spans import NEVER, IntervalSet, merge_intervals
from gxsim.util.grouping import group_by

PEER_TIMEOUT_MS = 15_000  # --cluster.peer-timeout: a replica waits this long per older peer.
RETENTION_MS = 120 * 3_600_000  # --data.retention: the maximum age of a notification log entry.
MAINTENANCE_MS = 15 * 60_000  # --data.maintenance-interval: expired entries are removed this often.
MIN_TIMEOUT_MS = 10_000  # MinTimeout in notify/notify.go.
FIRST_RETRY_MS, RETRY_FACTOR, MAX_RETRY_MS = 500, 1.5, 60_000  # Means of cenkalti/backoff, exponential.go.


class AlertPost(NamedTuple):
    """An alert that is posted without interruption from *first_ms* to *last_ms* (Unix milliseconds).

    *starts_ms* and *ends_ms* are ``startsAt`` and ``endsAt`` of the last post. An ``endsAt`` in the past means
    resolved.
    """

    labels: Labels
    first_ms: int
    last_ms: int
    starts_ms: int
    ends_ms: int


class _InhibitionSources(NamedTuple):
    """The *alerts* that can inhibit a target under one rule, and the times at which any of them is *firing*."""

    alerts: list[Labels]
    firing: IntervalSet


class PostedAlerts:
    """Posts indexed by alert. ``firing`` holds the times from each post until it expires or is resolved."""

    def __init__(self, posts: Iterable[AlertPost], rules: Sequence[InhibitRule]):
        self.posts = group_by(posts, lambda post: post.labels)
        self.firing = {labels: _firing_intervals(posts) for labels, posts in self.posts.items()}
        sources_per_rule = [self._sources_by_key(rule) for rule in rules]
        self._sources: dict[Labels, list[_InhibitionSources]] = {}
        for labels in self.posts:
            named = dict(labels)
            self._sources[labels] = []
            for rule, by_key in zip(rules, sources_per_rule, strict=True):
                if all_match(rule.target, named):
                    key = _equal_values(rule, named), all_match(rule.source, named)
                    if key in by_key:
                        self._sources[labels].append(by_key[key])

    def is_inhibited(self, labels: Labels, time_ms: int) -> bool:
        """Return True if the alert with *labels* is inhibited by an alert that fires at *time_ms*."""
        return any(time_ms in sources.firing for sources in self._sources[labels])

    def inhibitor(self, labels: Labels, time_ms: int) -> Labels:
        """Return the labels of the first alert that inhibits *labels* at *time_ms*. One must exist."""
        return next(
            alert for sources in self._sources[labels] for alert in sources.alerts if time_ms in self.firing[alert]
        )

    def changes_ms(self, labels: Labels) -> Iterator[int]:
        """Yield the times at which the alert stops firing, or its inhibition starts or ends while it fires."""
        edges_ms = self.firing[labels].edges_ms
        for begin_ms, end_ms in zip(edges_ms[::2], edges_ms[1::2], strict=True):
            yield end_ms
            for sources in self._sources[labels]:
                for span_ms in sources.firing.between(begin_ms, end_ms):
                    yield from span_ms

    def _sources_by_key(self, rule: InhibitRule) -> dict[tuple[tuple[str, ...], bool], _InhibitionSources]:
        """Index the source alerts of *rule* by their ``equal`` values and by whether the target is also a source.

        An alert that matches both sides is not inhibited by another that does (inhibit/inhibit.go).
        """
        alerts = defaultdict(list)
        for labels in self.posts:
            if all_match(rule.source, named := dict(labels)):
                alerts[_equal_values(rule, named), False].append(labels)
                if not all_match(rule.target, named):
                    alerts[_equal_values(rule, named), True].append(labels)
        return {key: _InhibitionSources(sources, self._any_firing(sources)) for key, sources in alerts.items()}

    def _any_firing(self, alerts: Iterable[Labels]) -> IntervalSet:
        edges_ms = [edge_ms for labels in alerts for edge_ms in self.firing[labels].edges_ms]
        return merge_intervals(zip(edges_ms[::2], edges_ms[1::2], strict=True))


def _equal_values(rule: InhibitRule, labels: dict[str, str]) -> tuple[str, ...]:
    return tuple(labels.get(name, "") for name in rule.equal)


def _firing_intervals(posts: Sequence[AlertPost]) -> IntervalSet:
    """Return the times at which an alert with *posts* fires. A resolved post ends it early."""
    resolved_ms = sorted(post.first_ms for post in posts if post.ends_ms <= post.first_ms)
    intervals_ms = []
    for post in posts:
        following = bisect_left(resolved_ms, max(post.last_ms, post.first_ms + 1))
        intervals_ms.append((post.first_ms, min([post.ends_ms, *resolved_ms[following : following + 1]])))
    return merge_intervals(intervals_ms)


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class AlertmanagerProcess:
    """One Alertmanager process from start to exit, with the *posts* that it receives.

    *outages* holds the times at which it cannot reach each integration. With *keeps_log* it reads the notification log
    of its predecessor from disk; it also gets the log from any running peer. An empty group keeps its timer for
    *linger_ms*, which is 0 in version 0.34. In 0.25 the timer lasts until a cleanup that runs every 30 s.
    """

    posts: Sequence[AlertPost]
    begin_ms: int = -NEVER
    end_ms: int = NEVER
    keeps_log: bool = False
    linger_ms: int = 0
    outages: Mapping[Integration, IntervalSet] = field(default_factory=dict)


class Notification(NamedTuple):
    """A message that is delivered at *at_ms* after *attempts* tries, with the alerts as of the flush at *flush_ms*.

    The same message is repeated *repeats* more times, every *every_ms*.
    """

    flush_ms: int
    at_ms: int
    firing: frozenset[Labels]
    resolved: frozenset[Labels]
    attempts: int = 1
    repeats: int = 0
    every_ms: int = 0


class DelayCause(Enum):
    """The reason why the first flush after an alert arrives omits the alert or comes late."""

    INHIBITED = auto()
    MUTED = auto()
    NOT_ACTIVE = auto()
    RESOLVED_IN_GROUP_WAIT = auto()
    RESOLVED_IN_GROUP_INTERVAL = auto()
    UNREACHABLE = auto()
    PROCESS_ENDED = auto()
    RUN_ENDED = auto()
    STILL_NOTIFIED = auto()
    GROUP_INTERVAL = auto()


class NotificationDelay(NamedTuple):
    """The *cause* that, as of *at_ms*, holds back an alert that reached *process* at *arrived_ms*.

    *intervals* names the time intervals that mute it. *inhibitor* holds the labels of the alert that inhibits it.
    """

    labels: Labels
    arrived_ms: int
    at_ms: int
    process: AlertmanagerProcess
    cause: DelayCause
    intervals: tuple[str, ...] = ()
    inhibitor: Labels = ()


class GroupEvents(NamedTuple):
    """The notifications and delays of one group of *alerts* at one *integration*. *events* can be read only once."""

    route: AlertmanagerRoute
    integration: Integration
    alerts: Sequence[Labels]
    events: Iterator[Notification | NotificationDelay]


class _AlertChange(NamedTuple):
    """A change to an alert that the next flush must process. *starts_ms* is its ``startsAt`` on arrival, else None."""

    at_ms: int
    labels: Labels
    starts_ms: int | None = None


class _LogEntry(NamedTuple):
    """The notification log entry of one group and integration."""

    flush_ms: int
    at_ms: int
    firing: frozenset[Labels]
    resolved: frozenset[Labels]


class _Peer(NamedTuple):
    """A *process* with its *alerts*, the exit times of older running peers, and the start time of its log."""

    process: AlertmanagerProcess
    alerts: PostedAlerts
    older_peer_ends_ms: tuple[int, ...]
    log_begin_ms: int


class _RouteTiming(NamedTuple):
    """The timers and time intervals of a route. During *punctual*, a repeat due exactly at a flush is sent in it."""

    wait_ms: int
    interval_ms: int
    repeat_ms: int
    mute: Mapping[str, IntervalSet]
    active: Mapping[str, IntervalSet]
    punctual: IntervalSet
    until_ms: int

    @property
    def entry_ttl_ms(self) -> int:
        """The longest time for which the notification log keeps an entry."""
        return min(2 * self.repeat_ms, RETENTION_MS) + MAINTENANCE_MS

    @property
    def dedup_ms(self) -> int:
        """The time after a notification during which an identical one is suppressed."""
        return min(self.repeat_ms, self.entry_ttl_ms)

    def mute_reason(self, time_ms: int) -> tuple[DelayCause, tuple[str, ...]] | None:
        """Return the cause and the names of the time intervals that mute the route at *time_ms*, or None."""
        if self.active and not any(time_ms in spans for spans in self.active.values()):
            return DelayCause.NOT_ACTIVE, tuple(self.active)
        names = tuple(name for name, spans in self.mute.items() if time_ms in spans)
        return (DelayCause.MUTED, names) if names else None

    def edge_after(self, time_ms: int) -> int:
        """Return the first time after *time_ms* at which a mute, active or ``punctual`` interval starts or ends."""
        return min(spans.edge_after(time_ms) for spans in (self.punctual, *self.mute.values(), *self.active.values()))


def dispatch(
    routing: Routing, processes: Sequence[AlertmanagerProcess], until_ms: int, *, punctual: IntervalSet | None = None
) -> Iterator[GroupEvents]:
    """Yield the events of each group and integration up to *until_ms*, for a cluster of *processes*.

    In Alertmanager 0.25, a clock race decides whether a repeat that is due exactly at a flush is sent then or at the
    next flush. Here it is sent at the next flush, except during *punctual*.
    """
    begin_ms = min((post.first_ms for process in processes for post in process.posts), default=until_ms)
    spans = cache(lambda name: active_times(routing.time_intervals[name], begin_ms, until_ms))
    find_groups = cache(partial(_find_groups, routing))
    groups: dict[tuple[AlertmanagerRoute, Labels], dict[_Peer, list[Labels]]] = defaultdict(lambda: defaultdict(list))
    for replica in _order_peers(routing, processes):
        for labels in replica.alerts.posts:
            for key in find_groups(labels):
                groups[key][replica].append(labels)
    for (route, _), members in groups.items():
        timing = _RouteTiming(
            wait_ms=round(route.group_wait_s * 1000),
            interval_ms=round(route.group_interval_s * 1000),
            repeat_ms=round(route.repeat_interval_s * 1000),
            mute={name: spans(name) for name in route.mute_time_intervals},
            active={name: spans(name) for name in route.active_time_intervals},
            punctual=punctual or IntervalSet(),
            until_ms=until_ms,
        )
        changes = {replica: _collect_changes(replica.alerts, alerts) for replica, alerts in members.items()}
        alerts = list(dict.fromkeys(labels for alerts in members.values() for labels in alerts))
        for integration in dict.fromkeys(routing.receivers[route.receiver]):
            copies = [_AggregationGroup(replica, changes[replica], timing, integration) for replica in members]
            yield GroupEvents(route, integration, alerts, _simulate_group(copies))


def attempts_ms(first_ms: int) -> Iterator[int]:
    """Yield the times of delivery attempts from *first_ms* on, endlessly. Real gaps vary by up to 50 %."""
    gap_ms = FIRST_RETRY_MS
    while True:
        yield first_ms
        first_ms, gap_ms = first_ms + gap_ms, min(round(gap_ms * RETRY_FACTOR), MAX_RETRY_MS)


def _find_groups(routing: Routing, labels: Labels) -> list[tuple[AlertmanagerRoute, Labels]]:
    """Return the route and group labels of each group that an alert joins, skipping receivers without integrations."""
    return [
        (route, tuple(label for label in labels if route.group_by is None or label[0] in route.group_by))
        for *_, route in routing.route.paths(dict(labels))
        if routing.receivers[route.receiver]
    ]


def _order_peers(routing: Routing, processes: Sequence[AlertmanagerProcess]) -> Iterator[_Peer]:
    """Yield *processes* from oldest to youngest. That is their peer order, as their names are time-ordered ULIDs."""
    ends_ms: tuple[int, ...] = ()
    log_begin_ms = -NEVER
    for process in sorted(processes, key=lambda process: process.begin_ms):
        ends_ms = tuple(end_ms for end_ms in ends_ms if end_ms > process.begin_ms)
        if not ends_ms and not process.keeps_log:
            log_begin_ms = process.begin_ms
        yield _Peer(process, PostedAlerts(process.posts, routing.inhibit_rules), ends_ms, log_begin_ms)
        ends_ms += (process.end_ms,)


def _collect_changes(posted: PostedAlerts, alerts: Sequence[Labels]) -> list[_AlertChange]:
    """Return the changes to *alerts* in chronological order. Arrivals come first among equal times."""
    changes = [
        _AlertChange(post.first_ms, labels, post.starts_ms) for labels in alerts for post in posted.posts[labels]
    ]
    changes += (_AlertChange(at_ms, labels) for labels in alerts for at_ms in posted.changes_ms(labels))
    return sorted(changes, key=lambda change: change.at_ms)


class _AggregationGroup:
    """One aggregation group in one process, as seen by one integration.

    ``next_flush_ms`` is the next flush that can have an effect. ``last_flush_ms`` is None while the group is new or
    empty.
    """

    def __init__(self, replica: _Peer, changes: Sequence[_AlertChange], timing: _RouteTiming, integration: Integration):
        self.replica, self.timing, self.integration = replica, timing, integration
        self.changes = deque(changes)
        self.outages = replica.process.outages.get(integration, IntervalSet())
        self.end_ms = min(replica.process.end_ms, timing.until_ms + 1)
        self.members: set[Labels] = set()
        self.firing: set[Labels] = set()  # Excludes inhibited alerts.
        self.resolved: set[Labels] = set()
        self.last_flush_ms: int | None = None
        self.next_flush_ms = NEVER
        self.schedule_flush(NEVER)

    def next_change_ms(self, after_ms: int) -> int:
        """Return the earliest time at which the outcome of a flush may change.

        That is the next unprocessed alert change, the end of the process or run, or the first start or end of a time
        interval or receiver outage after *after_ms*.
        """
        alert_ms = self.changes[0].at_ms if self.changes else NEVER
        return min(alert_ms, self.timing.edge_after(after_ms), self.outages.edge_after(after_ms), self.end_ms)

    def schedule_flush(self, due_ms: int) -> None:
        """Set the next flush to the first one at or after *due_ms* or the next change.

        A new group first flushes after group_wait, or at once if its alert is older than that.
        """
        if self.last_flush_ms is not None:
            ahead_ms = min(due_ms, self.next_change_ms(self.last_flush_ms)) - self.last_flush_ms
            self.next_flush_ms = (
                self.last_flush_ms + max(-(-ahead_ms // self.timing.interval_ms), 1) * self.timing.interval_ms
            )
        elif self.changes:
            at_ms, _, starts_ms = self.changes[0]
            is_old = starts_ms is not None and starts_ms + self.timing.wait_ms < at_ms
            self.next_flush_ms = at_ms if is_old else at_ms + self.timing.wait_ms
        else:
            self.next_flush_ms = NEVER

    def turn_ms(self) -> int:
        """Return when the next flush reads the notification log, after waiting for older peers."""
        return self.next_flush_ms + PEER_TIMEOUT_MS * sum(
            end_ms > self.next_flush_ms for end_ms in self.replica.older_peer_ends_ms
        )

    def successful_attempt(self) -> tuple[int, int] | None:
        """Return the number and time of the first successful attempt of the next flush, or None if all fail."""
        turn_ms = self.turn_ms()
        deadline_ms = min(turn_ms + max(self.timing.interval_ms, MIN_TIMEOUT_MS), self.end_ms)
        if turn_ms in self.outages and self.outages.edge_after(turn_ms) >= deadline_ms:
            return None
        attempts = enumerate(attempts_ms(turn_ms), 1)
        number, at_ms = next((n, at_ms) for n, at_ms in attempts if at_ms >= deadline_ms or at_ms not in self.outages)
        return (number, at_ms) if at_ms < deadline_ms else None

    def order_ms(self) -> int:
        """Return when the next flush would be delivered or, if all attempts fail, when it reads the notification log.

        The flushes of all Alertmanager replicas are simulated in this order.
        """
        success = self.successful_attempt()
        return success[1] if success else self.turn_ms()

    def flush(
        self, entry: _LogEntry | None, peers_change_ms: int
    ) -> tuple[_LogEntry | None, list[Notification | NotificationDelay]]:
        """Simulate the next flush and schedule the one after it.

        *entry* is the group's current notification log entry. Return the entry that the flush writes, or None, and its
        notifications and delays. *peers_change_ms* is the next change in another replica; repeats are counted only up
        to it.
        """
        now_ms, timing, posted = self.next_flush_ms, self.timing, self.replica.alerts
        arrivals = self._apply_changes()
        known = entry if entry and self._has_log_entry(entry) else None
        resolved = frozenset(labels for labels in self.resolved if not posted.is_inhibited(labels, now_ms))
        is_silent = bool(timing.mute_reason(now_ms)) or not (self.firing or resolved)
        is_needed = not is_silent and self._needs_update(known, resolved)
        has_message = is_needed and (bool(self.firing) or self.integration.send_resolved)
        success = self.successful_attempt() if has_message else (0, self.turn_ms())
        events: list[Notification | NotificationDelay] = [
            NotificationDelay(labels, arrived_ms, now_ms, self.replica.process, *cause)
            for labels, arrived_ms in arrivals.items()
            if (cause := self._find_delay_cause(labels, arrived_ms, is_needed=is_needed, is_sent=bool(success)))
        ]
        self.last_flush_ms = now_ms
        if success is None:
            longest_ms = self.turn_ms() - now_ms + max(timing.interval_ms, MIN_TIMEOUT_MS)
            self.schedule_flush(self.outages.edge_after(now_ms) - longest_ms)
            return None, events
        written = _LogEntry(now_ms, success[1], frozenset(self.firing), resolved) if is_needed else None
        if written and has_message:
            shown = resolved if self.integration.send_resolved else frozenset()
            message = Notification(now_ms, written.at_ms, written.firing, shown, attempts=success[0])
            if message.attempts == 1 and not self.resolved:
                message = self._with_repeats(message, peers_change_ms)
                later_ms = message.repeats * message.every_ms
                self.last_flush_ms += later_ms
                written = written._replace(flush_ms=self.last_flush_ms, at_ms=written.at_ms + later_ms)
            events.append(message)
        self._drop_resolved()
        last = written or known
        self.schedule_flush(last.at_ms + timing.dedup_ms if last and self.firing and not is_silent else NEVER)
        return written, events

    def unsent(self) -> Iterator[NotificationDelay]:
        """Yield a delay for each alert that arrives too late to be flushed before the process or the run ends."""
        for at_ms, labels, starts_ms in self.changes:
            if starts_ms is not None and at_ms < self.end_ms:
                yield NotificationDelay(labels, at_ms, self.end_ms, self.replica.process, self._end_cause())

    def _end_cause(self) -> DelayCause:
        return DelayCause.RUN_ENDED if self.end_ms > self.timing.until_ms else DelayCause.PROCESS_ENDED

    def _with_repeats(self, message: Notification, peers_change_ms: int) -> Notification:
        """Add the repeats of *message* up to the next change, in this group or at *peers_change_ms* in a peer."""
        peer_wait_ms, interval_ms = message.at_ms - message.flush_ms, self.timing.interval_ms
        every_ms = ((self.timing.dedup_ms + peer_wait_ms) // interval_ms + 1) * interval_ms
        older_peer_ends_ms = (end_ms for end_ms in self.replica.older_peer_ends_ms if end_ms > message.flush_ms)
        change_ms = min(peers_change_ms, self.next_change_ms(message.flush_ms), *older_peer_ends_ms)
        return message._replace(repeats=max((change_ms - 1 - message.at_ms) // every_ms, 0), every_ms=every_ms)

    def _apply_changes(self) -> dict[Labels, int]:
        """Apply all changes up to the next flush. Return the first arrival time of each newly posted firing alert."""
        now_ms, posted = self.next_flush_ms, self.replica.alerts
        arrivals: dict[Labels, int] = {}
        while self.changes and self.changes[0].at_ms <= now_ms:
            at_ms, labels, starts_ms = self.changes.popleft()
            if starts_ms is not None and at_ms in posted.firing[labels]:
                arrivals.setdefault(labels, at_ms)
            self.members.add(labels)
            self.firing.discard(labels)
            self.resolved.discard(labels)
            if now_ms not in posted.firing[labels]:
                self.resolved.add(labels)
            elif not posted.is_inhibited(labels, now_ms):
                self.firing.add(labels)
        return arrivals

    def _drop_resolved(self) -> None:
        """Remove the resolved alerts after a flush, and reset the group's timer if that leaves it empty.

        The timer keeps running if the next alert change comes within the ``linger_ms`` of the process.
        """
        self.members -= self.resolved
        self.resolved.clear()
        lingers = self.changes and self.changes[0].at_ms < self.next_flush_ms + self.replica.process.linger_ms
        if not self.members and not lingers:
            self.last_flush_ms = None

    def _has_log_entry(self, entry: _LogEntry) -> bool:
        """Return True if this process still has *entry* in its notification log at the next flush."""
        return entry.at_ms >= max(self.replica.log_begin_ms, self.next_flush_ms - self.timing.entry_ttl_ms)

    def _needs_update(self, entry: _LogEntry | None, resolved: frozenset[Labels]) -> bool:
        """Return True if the next flush has news or a repeat is due (needsUpdate in notify/dedup_stage.go)."""
        if entry is None:
            return bool(self.firing)
        if not self.firing:
            return bool(entry.firing)
        if not self.firing <= entry.firing or (self.integration.send_resolved and not resolved <= entry.resolved):
            return True
        return entry.at_ms + self.timing.repeat_ms < self.next_flush_ms + (self.next_flush_ms in self.timing.punctual)

    def _find_delay_cause(
        self, labels: Labels, arrived_ms: int, *, is_needed: bool, is_sent: bool
    ) -> tuple[DelayCause, tuple[str, ...], Labels] | None:
        """Return the cause, time intervals and inhibiting alert that hold an alert back at its first flush.

        The alert with *labels* arrived at *arrived_ms*. *is_needed* means that the flush has news or a repeat is due,
        and *is_sent* that it completes before its deadline. Return None if the alert is sent within group_wait.
        """
        if labels in self.resolved:
            is_new = self.last_flush_ms is None
            return DelayCause.RESOLVED_IN_GROUP_WAIT if is_new else DelayCause.RESOLVED_IN_GROUP_INTERVAL, (), ()
        if labels not in self.firing:
            return DelayCause.INHIBITED, (), self.replica.alerts.inhibitor(labels, self.next_flush_ms)
        if muting := self.timing.mute_reason(self.next_flush_ms):
            return *muting, ()
        if not is_needed:
            return DelayCause.STILL_NOTIFIED, (), ()
        if self.turn_ms() in self.outages:
            return DelayCause.UNREACHABLE, (), ()
        if not is_sent:
            return self._end_cause(), (), ()
        return (DelayCause.GROUP_INTERVAL, (), ()) if self.next_flush_ms - arrived_ms > self.timing.wait_ms else None


def _simulate_group(copies: Sequence[_AggregationGroup]) -> Iterator[Notification | NotificationDelay]:
    """Yield the events of one group across its *copies* in all processes, which share one log entry."""
    waiting = deque(sorted(copies, key=lambda group: group.changes[0].at_ms))
    running: list[_AggregationGroup] = []
    entry = None
    while waiting or running:
        for ended in [group for group in running if group.next_flush_ms >= group.end_ms]:
            running.remove(ended)
            yield from ended.unsent()
        group = min(running, key=_AggregationGroup.order_ms) if len(running) > 1 else next(iter(running), None)
        if waiting and (group is None or waiting[0].changes[0].at_ms <= group.order_ms()):
            running.append(waiting.popleft())
        elif group is not None:
            peers = [other for other in running if other is not group]
            peers_change_ms = min((other.next_change_ms(group.next_flush_ms) for other in peers), default=NEVER)
            peers_change_ms = min(peers_change_ms, waiting[0].changes[0].at_ms) if waiting else peers_change_ms
            written, events = group.flush(entry, peers_change_ms)
            yield from events
            if written:
                entry = written
                for other in peers:
                    other.schedule_flush(written.flush_ms)
