"""From the alerts that fire in a run to who is notified of each, or why not."""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from math import isinf

from gxsim.model.prometheus.alertmanager import Integration, Route, Routing
from gxsim.model.prometheus.labels import Labels, labels_of
from gxsim.model.prometheus.prometheus import Alertmanager, Prometheus
from gxsim.monitoring.alertmanager.delivery import Delivery
from gxsim.monitoring.alertmanager.dispatch import Cause, Delay, Process, dispatch
from gxsim.monitoring.alertmanager.inbox import Inbox
from gxsim.monitoring.alertmanager.links import links, name_of, needs, state_of, why_away
from gxsim.monitoring.alertmanager.posted_alerts import Post
from gxsim.monitoring.alertmanager.posting import posts_of, validity_ms
from gxsim.monitoring.base.addresses import template_of
from gxsim.monitoring.base.exporter import NONE
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import Signal, all_of
from gxsim.monitoring.base.spans import NEVER, Spans, spans_of
from gxsim.monitoring.rules.activation import Activation, Evaluated
from gxsim.monitoring.scrape.reachability import runs
from gxsim.monitoring.scrape.relabel import relabeled
from gxsim.monitoring.scrape.replicas import THROUGHOUT, Life, lives_of
from gxsim.monitoring.scrape.scraped import Scraped
from gxsim.util.units import human_duration, listed

Replicas = Sequence[tuple[Scraped, Evaluated]]


@dataclass(slots=True, eq=False)
class _Episode:
    """Activations that Alertmanager cannot tell apart, as they overlap and have the same *labels* when they are sent.

    *next_ms* is when the next episode of these labels begins.
    """

    labels: Labels
    from_ms: int
    to_ms: int
    activations: list[tuple[Scraped, Activation]] = field(default_factory=list)
    next_ms: int = NEVER


def sent_labels(prometheus: Prometheus, labels: Labels, alertmanager: Alertmanager | None = None) -> Labels:
    """The *labels* of an alert as *alertmanager* gets them; none where ``alert_relabel_configs`` drop it."""
    relabelings = (*prometheus.alert_relabelings, *(alertmanager.alert_relabelings if alertmanager else ()))
    return labels_of(relabeled({**prometheus.external_labels, **dict(labels)}, relabelings) or {})


def deliveries(run: Run, replicas: Replicas) -> Mapping[Activation, tuple[Delivery, ...]]:
    """What becomes of each activation that fired in the *replicas* of one Prometheus, at each of its receivers.

    Activations that Alertmanager takes as one alert, such as those of two replicas, have the same deliveries; so one
    may have been notified before it fired.
    """
    fired = [one for _, evaluated in replicas for one in evaluated.activations if one.firing_ms is not None]
    alertmanagers = replicas[0][0].prometheus.alertmanagers if fired else ()
    found = defaultdict[Activation, list[Delivery]](list)
    for alertmanager in alertmanagers:
        episodes = [episode for episode in _episodes(replicas, alertmanager) if episode.labels]
        cluster = _Cluster(run, alertmanager, alertmanager.routing, episodes) if alertmanager.routing else None
        for episode in episodes:
            own = cluster.deliveries(episode) if cluster else [_unrouted(run, alertmanager, episode)]
            for _, activation in episode.activations:
                found[activation] += own
    why_not = "alert_relabel_configs drop it" if alertmanagers else "no Alertmanager is configured"
    unsent = Delivery(receiver="", notified_ms=None, why_not=why_not)
    return {activation: tuple(found[activation]) or (unsent,) for activation in fired}


def _episodes(replicas: Replicas, alertmanager: Alertmanager) -> list[_Episode]:
    alerts = defaultdict[Labels, list[_Episode]](list)
    for scraped, evaluated in replicas:
        for activation in evaluated.activations:
            if activation.firing_ms is not None:
                labels = sent_labels(scraped.prometheus, activation.labels, alertmanager)
                end_ms = NEVER if activation.ended_ms is None else activation.ended_ms
                end_ms += validity_ms(activation) if activation.is_cut_off else 0
                alerts[labels].append(_Episode(labels, activation.firing_ms, end_ms, [(scraped, activation)]))
    return [episode for parts in alerts.values() for episode in _joined(parts)]


def _joined(parts: Iterable[_Episode]) -> list[_Episode]:
    episodes: list[_Episode] = []
    for part in sorted(parts, key=lambda part: part.from_ms):
        if episodes and part.from_ms < episodes[-1].to_ms:
            episodes[-1].to_ms = max(episodes[-1].to_ms, part.to_ms)
            episodes[-1].activations += part.activations
        else:
            if episodes:
                episodes[-1].next_ms = part.from_ms
            episodes.append(part)
    return episodes


def _unrouted(run: Run, alertmanager: Alertmanager, episode: _Episode) -> Delivery:
    """The delivery at an Alertmanager without a configuration; only that no post arrives can be known."""
    is_followed = (alertmanager.workload or alertmanager.why_without_alerts) and not alertmanager.may_be_reached
    if is_followed and not any(_posts(run, alertmanager, episode)):
        return Delivery(receiver="", notified_ms=None, why_not=_why_away(run, alertmanager, episode))
    why_not = alertmanager.why_unrouted or "the input lacks the configuration of Alertmanager"
    return Delivery(receiver="", notified_ms=None, why_not=why_not, is_unknown=True)


def _why_away(run: Run, alertmanager: Alertmanager, episode: _Episode) -> str:
    senders = dict.fromkeys(pod for scraped, _ in episode.activations for pod in scraped.pods)
    return why_away(run, alertmanager, run.time_s(episode.from_ms), senders)


def _posts(run: Run, alertmanager: Alertmanager, episode: _Episode) -> Iterator[tuple[Life, Post]]:
    """Each post of *episode* that arrives, with the process that gets it."""
    for scraped, activation in episode.activations:
        life = bisect_right(scraped.lives_s, activation.pending_ms, key=lambda life_s: _ms(run, life_s[0])) - 1
        stop_ms = _ms(run, scraped.lives_s[max(life, 0)][1])
        for lives, link in run.once(_links, alertmanager, scraped):
            for post in posts_of(activation, episode.labels, link, stop_ms):
                yield lives[bisect_right(lives, post.first_ms, key=lambda life: _ms(run, life.from_s)) - 1], post


def _links(run: Run, alertmanager: Alertmanager, scraped: Scraped) -> list[tuple[list[Life], Spans]]:
    """For each pod of *alertmanager* its processes, and when a post arrives; no span reaches into two processes."""
    lives = defaultdict[int, list[Life]](list)
    for life in run.once(_lives, alertmanager):
        lives[life.pod].append(life)
    result = []
    for pod, signal in links(run, alertmanager, scraped).items():
        link, horizon_ms = _spans(run, signal), run.unix_ms(run.timeline.horizon_s)
        bounds_ms = ((_ms(run, life.from_s), min(_ms(run, life.to_s) - 1, horizon_ms + 1)) for life in lives[pod])
        result.append((lives[pod], spans_of(span for bounds in bounds_ms for span in link.between(*bounds))))
    return result


def _lives(run: Run, alertmanager: Alertmanager) -> list[Life]:
    return lives_of(run, alertmanager.workload) if alertmanager.workload else [Life(*THROUGHOUT, NONE)]


def _ms(run: Run, time_s: float) -> int:
    return NEVER if isinf(time_s) else run.unix_ms(time_s)


def _spans(run: Run, signal: Signal) -> Spans:
    return spans_of((_ms(run, from_s), _ms(run, to_s)) for from_s, to_s in signal.intervals())


def _outages(run: Run, pod: int, integration: Integration) -> Spans:
    """When the Alertmanager in row *pod* runs and lacks something to notify by *integration*."""
    is_met = all_of(*(need.met for need in run.once(needs, pod, integration)))
    return _spans(run, all_of(runs(run, pod), is_met.scaled(-1, 1)))


class _Cluster:
    """The replicas of one Alertmanager with the *episodes* that are posted to them, and what each receiver gets."""

    def __init__(self, run: Run, alertmanager: Alertmanager, routing: Routing, episodes: Sequence[_Episode]):
        self._run, self._alertmanager, self._routing = run, alertmanager, routing
        self._posted_ms: dict[_Episode, int] = {}
        posts: dict[Life, list[Post]] = {life: [] for life in run.once(_lives, alertmanager)}
        for episode in episodes:
            for life, post in _posts(run, alertmanager, episode):
                posts[life].append(post)
                if post.first_ms < post.ends_ms:
                    self._posted_ms[episode] = min(post.first_ms, self._posted_ms.get(episode, NEVER))
        self._pods = dict(self._processes(posts))
        self._inboxes = defaultdict[tuple[Route, Labels], list[tuple[Integration, Inbox]]](list)
        for channel in dispatch(routing, list(self._pods), run.unix_ms(run.timeline.horizon_s)):
            inbox = Inbox(channel.events)
            for labels in channel.alerts:
                self._inboxes[channel.route, labels].append((channel.integration, inbox))

    def deliveries(self, episode: _Episode) -> list[Delivery]:
        """One for each receiver of *episode*: that of the route and the integration that notify it first."""
        found = defaultdict[str, list[Delivery]](list)
        for *_, route in self._routing.route.paths(dict(episode.labels)):
            found[route.receiver] += self._at_route(episode, route)
        return [_first(parts) for parts in found.values()]

    def _processes(self, posts: Mapping[Life, Sequence[Post]]) -> Iterator[tuple[Process, int]]:
        """Each process with its pod. The log outlives a container in any volume, and a pod only in a claim."""
        run, seen = self._run, set[int]()
        integrations = {integration for receiver in self._routing.receivers.values() for integration in receiver}
        for (from_s, to_s, pod), own in posts.items():
            process = Process(
                posts=own,
                begin_ms=_ms(run, from_s),
                end_ms=_ms(run, to_s),
                keeps_log=pod in seen or pod == NONE or bool(template_of(run, pod).claims),
                outages={integration: run.once(_outages, pod, integration) for integration in integrations},
            )
            seen.add(pod)
            yield process, pod

    def _at_route(self, episode: _Episode, route: Route) -> Iterator[Delivery]:
        nothing, labels = Delivery(receiver=route.receiver, notified_ms=None), episode.labels
        if self._routing.lacks_root and route is self._routing.route:
            yield _unrouted(self._run, self._alertmanager, episode)
            return
        if not self._routing.receivers[route.receiver]:
            yield replace(nothing, why_not=f"receiver {route.receiver} has no integration")
            return
        if episode not in self._posted_ms:
            yield replace(nothing, why_not=self._why_away(episode), is_unknown=self._alertmanager.may_be_reached)
            return
        for integration, inbox in self._inboxes[route, labels]:
            notified_ms, count = inbox.firing(labels, episode.from_ms, episode.next_ms)
            resolved_ms = inbox.resolved_ms(labels, notified_ms or episode.from_ms, episode.next_ms)
            delivery = replace(nothing, notified_ms=notified_ms, resolved_ms=resolved_ms, notifications=count)
            if notified_ms is None or notified_ms > episode.from_ms + route.group_wait_s * 1000:
                delays = inbox.delays(labels, episode.from_ms, episode.next_ms if notified_ms is None else notified_ms)
                delivery = self._explained(delivery, episode, delays, route=route, integration=integration)
            yield delivery

    def _why_away(self, episode: _Episode) -> str:
        return _why_away(self._run, self._alertmanager, episode)

    def _explained(
        self, delivery: Delivery, episode: _Episode, delays: Sequence[Delay], *, route: Route, integration: Integration
    ) -> Delivery:
        """*delivery* with what held it back first and, if it never came, last."""
        reasons = [self._why_away(episode)] if self._posted_ms[episode] > episode.from_ms else []
        is_unknown = False
        telling = [delay for delay in delays if delay.cause is not Cause.STILL_NOTIFIED] or delays
        for delay in (*telling[:1], *(telling[-1:] if delivery.notified_ms is None else ())):
            if delay.cause is Cause.UNREACHABLE:
                pod = self._pods[delay.process]
                lacking = min(self._run.once(needs, pod, integration), key=lambda need: self._is_met(need.met, delay))
                reasons.append(f"{name_of(self._run, pod)} {lacking.lack_at(self._run, self._run.time_s(delay.at_ms))}")
                is_unknown |= lacking.is_unknown
            elif delay.cause is Cause.PROCESS_ENDED:
                pod, time_s = self._pods[delay.process], self._run.time_s(delay.process.end_ms + 1)
                reasons.append(f"{name_of(self._run, pod)} {state_of(self._run, pod, time_s)} before it has sent it")
            else:
                reasons.append(_reason(delay, route))
        why_not = ", then ".join(dict.fromkeys(reasons)) or "it waits for an older replica of Alertmanager to send it"
        return replace(delivery, why_not=why_not, is_unknown=is_unknown)

    def _is_met(self, met: Signal, delay: Delay) -> bool:
        return bool(met.at(self._run.time_s(delay.at_ms)))


def _reason(delay: Delay, route: Route) -> str:
    """A clause for a cause that lies in the configuration, or in the end of the run."""
    interval, names = human_duration(route.group_interval_s), listed(delay.intervals) if delay.intervals else ""
    return {
        Cause.INHIBITED: f"inhibited by {dict(delay.inhibitor).get('alertname', 'another alert')}",
        Cause.MUTED: f"muted by time interval {names}",
        Cause.NOT_ACTIVE: f"muted outside of time interval {names}",
        Cause.RESOLVED_IN_GROUP_WAIT: f"resolved before group_wait ({human_duration(route.group_wait_s)}) ended",
        Cause.RESOLVED_IN_GROUP_INTERVAL: f"resolved before its group's next group_interval ({interval})",
        Cause.GROUP_INTERVAL: f"it waits for its group's next group_interval ({interval})",
        Cause.STILL_NOTIFIED: "the last notification already lists it as firing",
        Cause.RUN_ENDED: "the run ends before it is sent",
    }[delay.cause]


def _first(parts: Sequence[Delivery]) -> Delivery:
    """The earliest of the deliveries to one receiver, with the first resolved message and the largest count of any."""
    first = min(parts, key=lambda part: (NEVER if part.notified_ms is None else part.notified_ms, not part.is_unknown))
    resolved_ms = min((part.resolved_ms for part in parts if part.resolved_ms is not None), default=None)
    return replace(first, resolved_ms=resolved_ms, notifications=max(part.notifications for part in parts))
