"""Determine which receivers are notified of each firing alert, and explain late or missing notifications.

Prometheus posts alerts as in needsSending and sendAlerts of its rules/alerting.go.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from math import isinf

from gxsim.model.prometheus.alertmanager import AlertmanagerRoute, Integration, Routing
from gxsim.model.prometheus.labels import Labels, Matcher, to_labels
from gxsim.model.prometheus.prometheus import Alertmanager, Prometheus
from gxsim.monitoring.alertmanager.connectivity import (
    describe_alertmanager,
    describe_pod_state,
    explain_unreachable,
    notification_dependencies,
    post_connectivity,
)
from gxsim.monitoring.alertmanager.dispatch import (
    AlertmanagerProcess,
    AlertPost,
    DelayCause,
    Notification,
    NotificationDelay,
    dispatch,
)
from gxsim.monitoring.base.exporter import NONE
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import Signal, all_of
from gxsim.monitoring.base.spans import NEVER, IntervalSet, merge_intervals
from gxsim.monitoring.rules.alert_states import Activation, RuleEvaluation
from gxsim.monitoring.scrape.reachability import pod_responds
from gxsim.monitoring.scrape.relabel import apply_relabelings
from gxsim.monitoring.scrape.replicas import THROUGHOUT, ProcessLifetime, workload_lifetimes
from gxsim.monitoring.scrape.scraped import ScrapedReplica
from gxsim.util.grouping import group_by
from gxsim.util.units import human_duration, listed

MIN_ABBREVIATION_LENGTH = 3  # Letters of a severity, as in "err" for "error".


@dataclass(frozen=True, slots=True, kw_only=True)
class Delivery:
    """The outcome of one alert at one *receiver*, which is "" if the alert reaches no Alertmanager.

    *notified_ms* and *resolved_ms* are the Unix times of the first firing and resolved notifications, or None if there
    is none within the run. *why_not* is a clause that explains a missing or late first notification, such as "inhibited
    by NodeDown". *is_unknown* is set if the input cannot decide the outcome.
    """

    receiver: str
    notified_ms: int | None
    resolved_ms: int | None = None
    notifications: int = 0
    why_not: str = ""
    is_unknown: bool = False


RESEND_DELAY_MS = 60_000  # --rules.alert.resend-delay
RESOLVED_RETENTION_MS = 15 * 60_000


def validity_ms(activation: Activation) -> int:
    """Return how long Alertmanager considers the alert firing after each post."""
    return 4 * max(activation.interval_ms, RESEND_DELAY_MS)


def generate_posts(activation: Activation, labels: Labels, link: IntervalSet, stop_ms: int) -> Iterator[AlertPost]:
    """Yield the posts of the alert *activation* that reach Alertmanager, from a Prometheus that runs until *stop_ms*.

    *labels* are the labels as sent, and *link* holds the times at which Alertmanager is reachable. A failed post is not
    retried. Only the first resolved post in each interval of *link* is yielded.
    """
    firing_ms, ended_ms = activation.firing_ms, activation.ended_ms
    if firing_ms is None:
        return
    # The resend delay must have elapsed.
    period_ms = (RESEND_DELAY_MS // activation.interval_ms + 1) * activation.interval_ms
    for first_ms, last_ms in _send_ranges(link, firing_ms, NEVER if ended_ms is None else ended_ms, period_ms):
        yield AlertPost(labels, first_ms, last_ms, firing_ms, last_ms + validity_ms(activation))
    if ended_ms is not None and not activation.is_cut_off:
        for first_ms, _ in _send_ranges(link, ended_ms, min(ended_ms + RESOLVED_RETENTION_MS, stop_ms), period_ms):
            yield AlertPost(labels, first_ms, first_ms, firing_ms, ended_ms)


def _send_ranges(link: IntervalSet, from_ms: int, to_ms: int, period_ms: int) -> Iterator[tuple[int, int]]:
    """Yield the first and last send time in each interval of *link*.

    Sends happen every *period_ms* from *from_ms* until before *to_ms*.
    """
    for begin_ms, end_ms in link.between(from_ms, to_ms):
        first_ms = begin_ms + (from_ms - begin_ms) % period_ms
        if first_ms < end_ms:
            yield first_ms, end_ms - 1 - (end_ms - 1 - from_ms) % period_ms


class NotificationIndex:
    """The messages and delays of one group at one integration, indexed by alert and time.

    Only the differences between consecutive messages are stored, not their full lists of alerts.
    """

    def __init__(self, events: Iterable[Notification | NotificationDelay]):
        self._messages: list[Notification] = []
        self._flush_ms: list[int] = []  # The flush of the last repeat of each message.
        self._count_before = [0]  # Notifications before each message, including repeats.
        self._delays = defaultdict[Labels, list[NotificationDelay]](list)
        self._resolved_ms = defaultdict[Labels, list[int]](list)
        edges = defaultdict[Labels, list[int]](list)
        firing = frozenset[Labels]()
        for event in events:
            if isinstance(event, NotificationDelay):
                self._delays[event.labels].append(event)
                continue
            for labels in firing ^ event.firing:
                edges[labels].append(len(self._messages))
            for labels in event.resolved:
                self._resolved_ms[labels].append(event.at_ms)
            firing = event.firing
            self._messages.append(event._replace(firing=frozenset(), resolved=frozenset()))
            self._flush_ms.append(max([event.flush_ms + event.repeats * event.every_ms, *self._flush_ms[-1:]]))
            self._count_before.append(self._count_before[-1] + 1 + event.repeats)
        # Intervals of message indices.
        self._firing_in = {labels: IntervalSet(tuple(indices)) for labels, indices in edges.items()}
        for delays in self._delays.values():
            delays.sort(key=lambda delay: (delay.arrived_ms, delay.at_ms))

    def firing(self, labels: Labels, from_ms: int, to_ms: int) -> tuple[int | None, int]:
        """Return the time of the first notification that lists *labels* as firing (None if none), and their number.

        Only flushes from *from_ms* until before *to_ms* count.
        """
        first, after = bisect_left(self._flush_ms, from_ms), bisect_left(self._flush_ms, to_ms)
        index_ranges = list(self._firing_in.get(labels, IntervalSet()).between(first, after))
        count = sum(self._count_before[end] - self._count_before[begin] for begin, end in index_ranges)
        return self._messages[index_ranges[0][0]].at_ms if index_ranges else None, count

    def resolved_ms(self, labels: Labels, from_ms: int, to_ms: int = NEVER) -> int | None:
        """Return the time of the first notification between *from_ms* and *to_ms* that resolves *labels*, or None."""
        times_ms = self._resolved_ms.get(labels, [])
        index = bisect_right(times_ms, from_ms)
        return times_ms[index] if index < len(times_ms) and times_ms[index] < to_ms else None

    def delays(self, labels: Labels, from_ms: int, to_ms: int) -> list[NotificationDelay]:
        """Return the delays of the posts of *labels* that arrived from *from_ms* until before *to_ms*."""
        delays = self._delays.get(labels, [])
        first, after = (bisect_left(delays, at_ms, key=lambda delay: delay.arrived_ms) for at_ms in (from_ms, to_ms))
        return delays[first:after]


EvaluatedReplicas = Sequence[tuple[ScrapedReplica, RuleEvaluation]]


@dataclass(slots=True, eq=False)
class _MergedAlert:
    """Overlapping activations that are sent with the same *labels*, which Alertmanager sees as one alert.

    *next_ms* is the start of the next such alert with these labels.
    """

    labels: Labels
    from_ms: int
    to_ms: int
    activations: list[tuple[ScrapedReplica, Activation]] = field(default_factory=list)
    next_ms: int = NEVER


def sent_labels(prometheus: Prometheus, labels: Labels, alertmanager: Alertmanager | None = None) -> Labels:
    """Return an alert's *labels* as *alertmanager* receives them, or () if ``alert_relabel_configs`` drop it."""
    relabelings = (*prometheus.alert_relabelings, *(alertmanager.alert_relabelings if alertmanager else ()))
    return to_labels(apply_relabelings({**prometheus.external_labels, **dict(labels)}, relabelings) or {})


def deliveries(run: MonitoredRun, replicas: EvaluatedReplicas) -> Mapping[Activation, tuple[Delivery, ...]]:
    """Map each activation that fired in the *replicas* of one Prometheus to its delivery at each receiver.

    Activations that Alertmanager sees as one alert, such as those of two replicas, share their deliveries. An
    activation can therefore be notified before it fires.
    """
    fired = [
        activation
        for _, evaluated in replicas
        for activation in evaluated.activations
        if activation.firing_ms is not None
    ]
    alertmanagers = replicas[0][0].prometheus.alertmanagers if fired else ()
    by_activation = defaultdict[Activation, list[Delivery]](list)
    for alertmanager in alertmanagers:
        episodes = [episode for episode in _merge_activations(replicas, alertmanager) if episode.labels]
        cluster = (
            _AlertmanagerCluster(run, alertmanager, alertmanager.routing, episodes) if alertmanager.routing else None
        )
        for episode in episodes:
            episode_deliveries = (
                cluster.deliveries(episode) if cluster else [_delivery_without_routing(run, alertmanager, episode)]
            )
            for _, activation in episode.activations:
                by_activation[activation] += episode_deliveries
    why_not = "alert_relabel_configs drop it" if alertmanagers else "no Alertmanager is configured"
    unsent = Delivery(receiver="", notified_ms=None, why_not=why_not)
    return {activation: tuple(by_activation[activation]) or (unsent,) for activation in fired}


def _merge_activations(replicas: EvaluatedReplicas, alertmanager: Alertmanager) -> list[_MergedAlert]:
    """Merge the firing activations of all *replicas* into the alerts that *alertmanager* can distinguish."""
    alerts = defaultdict[Labels, list[_MergedAlert]](list)
    for scraped, evaluated in replicas:
        for activation in evaluated.activations:
            if activation.firing_ms is not None:
                labels = sent_labels(scraped.prometheus, activation.labels, alertmanager)
                end_ms = NEVER if activation.ended_ms is None else activation.ended_ms
                end_ms += validity_ms(activation) if activation.is_cut_off else 0
                alerts[labels].append(_MergedAlert(labels, activation.firing_ms, end_ms, [(scraped, activation)]))
    return [episode for parts in alerts.values() for episode in _merge_overlapping(parts)]


def _merge_overlapping(parts: Iterable[_MergedAlert]) -> list[_MergedAlert]:
    """Merge the *parts* of one alert that overlap in time, modifying them in place.

    The ``next_ms`` of each result is set to the start of the following one.
    """
    episodes: list[_MergedAlert] = []
    for part in sorted(parts, key=lambda part: part.from_ms):
        if episodes and part.from_ms < episodes[-1].to_ms:
            episodes[-1].to_ms = max(episodes[-1].to_ms, part.to_ms)
            episodes[-1].activations += part.activations
        else:
            if episodes:
                episodes[-1].next_ms = part.from_ms
            episodes.append(part)
    return episodes


def _delivery_without_routing(run: MonitoredRun, alertmanager: Alertmanager, episode: _MergedAlert) -> Delivery:
    """Return the delivery for an Alertmanager whose configuration is unknown.

    The outcome is unknown unless no post reaches that Alertmanager at all.
    """
    is_simulated = (alertmanager.workload or alertmanager.why_without_alerts) and not alertmanager.may_be_reached
    if is_simulated and not any(_arriving_posts(run, alertmanager, episode)):
        return Delivery(receiver="", notified_ms=None, why_not=_explain_unreachable(run, alertmanager, episode))
    why_not = alertmanager.why_unrouted or "the input lacks the configuration of Alertmanager"
    return Delivery(receiver="", notified_ms=None, why_not=why_not, is_unknown=True)


def _explain_unreachable(run: MonitoredRun, alertmanager: Alertmanager, episode: _MergedAlert) -> str:
    senders = dict.fromkeys(pod for scraped, _ in episode.activations for pod in scraped.pods)
    return explain_unreachable(run, alertmanager, run.time_s(episode.from_ms), senders)


def _arriving_posts(
    run: MonitoredRun, alertmanager: Alertmanager, episode: _MergedAlert
) -> Iterator[tuple[ProcessLifetime, AlertPost]]:
    """Yield each post of *episode* that arrives, with the lifetime of the process that receives it."""
    for scraped, activation in episode.activations:
        life = (
            bisect_right(scraped.lifetimes_s, activation.pending_ms, key=lambda life_s: _to_unix_ms(run, life_s[0])) - 1
        )
        stop_ms = _to_unix_ms(run, scraped.lifetimes_s[max(life, 0)][1])
        for lives, link in run.cached(_post_intervals, alertmanager, scraped):
            for post in generate_posts(activation, episode.labels, link, stop_ms):
                yield (
                    lives[bisect_right(lives, post.first_ms, key=lambda life: _to_unix_ms(run, life.from_s)) - 1],
                    post,
                )


def _post_intervals(
    run: MonitoredRun, alertmanager: Alertmanager, scraped: ScrapedReplica
) -> list[tuple[list[ProcessLifetime], IntervalSet]]:
    """Return the process lifetimes of each pod of *alertmanager*, and the times at which posts arrive there.

    No interval extends across two processes.
    """
    lives = group_by(run.cached(_alertmanager_lifetimes, alertmanager), lambda life: life.pod)
    result = []
    for pod, signal in post_connectivity(run, alertmanager, scraped).items():
        link, horizon_ms = _to_interval_set(run, signal), run.unix_ms(run.timeline.horizon_s)
        bounds_ms = (
            (_to_unix_ms(run, life.from_s), min(_to_unix_ms(run, life.to_s) - 1, horizon_ms + 1)) for life in lives[pod]
        )
        result.append((lives[pod], merge_intervals(span for bounds in bounds_ms for span in link.between(*bounds))))
    return result


def _alertmanager_lifetimes(run: MonitoredRun, alertmanager: Alertmanager) -> list[ProcessLifetime]:
    """Return the process lifetimes of *alertmanager*. If the input lacks its pods, one process runs throughout."""
    if alertmanager.workload:
        return workload_lifetimes(run, alertmanager.workload)
    return [ProcessLifetime(*THROUGHOUT, NONE)]


def _to_unix_ms(run: MonitoredRun, time_s: float) -> int:
    """Convert seconds of the run to Unix milliseconds, and infinity to NEVER."""
    return NEVER if isinf(time_s) else run.unix_ms(time_s)


def _to_interval_set(run: MonitoredRun, signal: Signal) -> IntervalSet:
    return merge_intervals((_to_unix_ms(run, from_s), _to_unix_ms(run, to_s)) for from_s, to_s in signal.intervals())


def _outages(run: MonitoredRun, pod: int, integration: Integration) -> IntervalSet:
    """Return the times at which the Alertmanager in *pod* runs but cannot notify through *integration*."""
    is_met = all_of(*(dependency.met for dependency in run.cached(notification_dependencies, pod, integration)))
    return _to_interval_set(run, all_of(pod_responds(run, pod), is_met.scaled(-1, 1)))


class _AlertmanagerCluster:
    """Dispatches the alerts *episodes* through the replicas of one Alertmanager."""

    def __init__(
        self, run: MonitoredRun, alertmanager: Alertmanager, routing: Routing, episodes: Sequence[_MergedAlert]
    ):
        self._run, self._alertmanager, self._routing = run, alertmanager, routing
        self._posted_ms: dict[_MergedAlert, int] = {}
        posts: dict[ProcessLifetime, list[AlertPost]] = {
            life: [] for life in run.cached(_alertmanager_lifetimes, alertmanager)
        }
        for episode in episodes:
            for life, post in _arriving_posts(run, alertmanager, episode):
                posts[life].append(post)
                if post.first_ms < post.ends_ms:
                    self._posted_ms[episode] = min(post.first_ms, self._posted_ms.get(episode, NEVER))
        self._pods = dict(self._processes(posts))
        self._inboxes = defaultdict[tuple[AlertmanagerRoute, Labels], list[tuple[Integration, NotificationIndex]]](list)
        for channel in dispatch(routing, list(self._pods), run.unix_ms(run.timeline.horizon_s)):
            inbox = NotificationIndex(channel.events)
            for labels in channel.alerts:
                self._inboxes[channel.route, labels].append((channel.integration, inbox))

    def deliveries(self, episode: _MergedAlert) -> list[Delivery]:
        """Return one delivery per receiver of *episode*, from the route and integration that notify first."""
        by_receiver = defaultdict[str, list[Delivery]](list)
        for *_, route in self._routing.route.paths(dict(episode.labels)):
            by_receiver[route.receiver] += self._route_deliveries(episode, route)
        return [_merge_deliveries(parts) for parts in by_receiver.values()]

    def _processes(
        self, posts: Mapping[ProcessLifetime, Sequence[AlertPost]]
    ) -> Iterator[tuple[AlertmanagerProcess, int]]:
        """Yield each Alertmanager process with its pod row.

        The notification log survives a container restart on any volume, but a pod replacement only on a PVC.
        """
        run, seen = self._run, set[int]()
        integrations = {integration for receiver in self._routing.receivers.values() for integration in receiver}
        for (from_s, to_s, pod), process_posts in posts.items():
            process = AlertmanagerProcess(
                posts=process_posts,
                begin_ms=_to_unix_ms(run, from_s),
                end_ms=_to_unix_ms(run, to_s),
                keeps_log=pod in seen or pod == NONE or bool(run.state.template_of(pod).claims),
                outages={integration: run.cached(_outages, pod, integration) for integration in integrations},
            )
            seen.add(pod)
            yield process, pod

    def _route_deliveries(self, episode: _MergedAlert, route: AlertmanagerRoute) -> Iterator[Delivery]:
        """Yield the delivery of the alert *episode* at each integration of *route*.

        If it reaches no integration, yield a single delivery that explains why.
        """
        undelivered, labels = Delivery(receiver=route.receiver, notified_ms=None), episode.labels
        if self._routing.lacks_root and route is self._routing.route:
            yield _delivery_without_routing(self._run, self._alertmanager, episode)
            return
        if not self._routing.receivers[route.receiver]:
            yield replace(undelivered, why_not=f"receiver {route.receiver} has no integration")
            return
        if episode not in self._posted_ms:
            yield replace(
                undelivered, why_not=self._explain_unreachable(episode), is_unknown=self._alertmanager.may_be_reached
            )
            return
        for integration, inbox in self._inboxes[route, labels]:
            notified_ms, count = inbox.firing(labels, episode.from_ms, episode.next_ms)
            resolved_ms = inbox.resolved_ms(labels, notified_ms or episode.from_ms, episode.next_ms)
            delivery = replace(undelivered, notified_ms=notified_ms, resolved_ms=resolved_ms, notifications=count)
            if notified_ms is None or notified_ms > episode.from_ms + route.group_wait_s * 1000:
                delays = inbox.delays(labels, episode.from_ms, episode.next_ms if notified_ms is None else notified_ms)
                delivery = self._explain_delivery(delivery, episode, delays, route=route, integration=integration)
            yield delivery

    def _explain_unreachable(self, episode: _MergedAlert) -> str:
        return _explain_unreachable(self._run, self._alertmanager, episode)

    def _explain_delivery(
        self,
        delivery: Delivery,
        episode: _MergedAlert,
        delays: Sequence[NotificationDelay],
        *,
        route: AlertmanagerRoute,
        integration: Integration,
    ) -> Delivery:
        """Return *delivery* with ``why_not`` set to the reason why the notification is late or missing.

        It names the first of *delays* and, if nothing was ever sent, the last one too.
        """
        reasons = [self._explain_unreachable(episode)] if self._posted_ms[episode] > episode.from_ms else []
        is_unknown = False
        relevant = [delay for delay in delays if delay.cause is not DelayCause.STILL_NOTIFIED] or delays
        for delay in (*relevant[:1], *(relevant[-1:] if delivery.notified_ms is None else ())):
            if delay.cause is DelayCause.UNREACHABLE:
                pod, time_s = self._pods[delay.process], self._run.time_s(delay.at_ms)
                unmet = min(
                    self._run.cached(notification_dependencies, pod, integration),
                    key=lambda dependency: bool(dependency.met.at(time_s)),
                )
                failure = unmet.explain_failure(self._run, time_s)
                reasons.append(f"{describe_alertmanager(self._run, pod)} {failure}")
                is_unknown |= unmet.is_unknown
            elif delay.cause is DelayCause.PROCESS_ENDED:
                pod, time_s = self._pods[delay.process], self._run.time_s(delay.process.end_ms + 1)
                reasons.append(
                    f"{describe_alertmanager(self._run, pod)} {describe_pod_state(self._run, pod, time_s)} "
                    "before sending the notification"
                )
            else:
                reasons.append(_describe_delay(delay, route))
        why_not = ", then ".join(dict.fromkeys(reasons)) or "it waits for an older replica of Alertmanager to send it"
        return replace(delivery, why_not=why_not, is_unknown=is_unknown)


def _describe_delay(delay: NotificationDelay, route: AlertmanagerRoute) -> str:
    """Describe a *delay* that is caused by the configuration of *route* or by the end of the run."""
    interval, names = human_duration(route.group_interval_s), listed(delay.intervals) if delay.intervals else ""
    return {
        DelayCause.INHIBITED: f"inhibited by {dict(delay.inhibitor).get('alertname', 'another alert')}",
        DelayCause.MUTED: f"muted by time interval {names}",
        DelayCause.NOT_ACTIVE: f"muted outside of time interval {names}",
        DelayCause.RESOLVED_IN_GROUP_WAIT: f"resolved before group_wait ({human_duration(route.group_wait_s)}) ended",
        DelayCause.RESOLVED_IN_GROUP_INTERVAL: f"resolved before its group's next group_interval ({interval})",
        DelayCause.GROUP_INTERVAL: f"it waits for its group's next group_interval ({interval})",
        DelayCause.STILL_NOTIFIED: "the last notification already lists it as firing",
        DelayCause.RUN_ENDED: "the run ends before it is sent",
    }[delay.cause]


def _merge_deliveries(parts: Sequence[Delivery]) -> Delivery:
    """Merge deliveries to one receiver: the earliest notification, the first resolution and the highest count."""
    first = min(parts, key=lambda part: (NEVER if part.notified_ms is None else part.notified_ms, not part.is_unknown))
    resolved_ms = min((part.resolved_ms for part in parts if part.resolved_ms is not None), default=None)
    return replace(first, resolved_ms=resolved_ms, notifications=max(part.notifications for part in parts))


def find_missed_receivers(routing: Routing, labels: Mapping[str, str]) -> dict[str, str]:
    """Map each receiver that an alert with *labels* narrowly misses to a clause that explains why.

    Receivers without integrations are omitted.
    """
    paths = routing.route.paths(labels)
    notified = {path[-1].receiver for path in paths}
    is_unrouted = paths == [(routing.route,)] and not routing.receivers[routing.route.receiver]
    missed = (
        pair
        for path in paths
        for pair in (*_shadowed_parents(path), *_near_misses(path, labels, is_unrouted=is_unrouted))
    )
    return {name: reason for name, reason in missed if name not in notified and routing.receivers[name]}


def _shadowed_parents(path: tuple[AlertmanagerRoute, ...]) -> Iterator[tuple[str, str]]:
    """Yield the receiver and a reason for each matching route on *path* that loses the alert to a child.

    The root matches every alert and does not count.
    """
    for parent in path[1:-1]:
        yield parent.receiver, f"the child route to {path[-1].receiver} takes it from its parent"


def _near_misses(
    path: tuple[AlertmanagerRoute, ...], labels: Mapping[str, str], *, is_unrouted: bool
) -> Iterator[tuple[str, str]]:
    """Yield the receiver and a reason for each child route that a single, probably mistaken, matcher excludes.

    *is_unrouted* means that only the root route matches and its receiver has no integration.
    """
    for child in (child for route in path for child in route.routes):
        failed = [candidate for candidate in child.matchers if not candidate.matches(labels.get(candidate.name, ""))]
        if len(failed) != 1 or failed[0].operator != "=":
            continue
        matcher, value = failed[0], labels.get(failed[0].name, "")
        actual = f"the alert has {matcher._replace(value=value)}" if value else f"the alert has no label {matcher.name}"
        if _is_spelling_variant(matcher, value):
            yield child.receiver, f"its route requires {matcher}, and {actual}"
        elif _is_added_by_operator(child, matcher) and (is_unrouted or child.matchers[1:] or not value):
            yield child.receiver, f"the operator adds {matcher} to the route of its AlertmanagerConfig, and {actual}"


def _is_spelling_variant(matcher: Matcher, value: str) -> bool:
    """Return True if *value* differs from that of *matcher* only in case, or one severity abbreviates the other."""
    shorter, longer = sorted((matcher.value.casefold(), value.casefold()), key=len)
    is_abbreviation = matcher.name == "severity" and len(shorter) >= MIN_ABBREVIATION_LENGTH
    return longer.startswith(shorter) if is_abbreviation else shorter == longer


def _is_added_by_operator(route: AlertmanagerRoute, matcher: Matcher) -> bool:
    """Return True if *matcher* is the namespace matcher that the operator adds to an AlertmanagerConfig route.

    The operator names such receivers ``namespace/name/receiver``.
    """
    return matcher.name == "namespace" and route.receiver.startswith(f"{matcher.value}/")
