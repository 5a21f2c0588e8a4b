"""The alerts posted to one Alertmanager process: when each is firing, and which alerts inhibit it."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from gxsim.model.prometheus.alertmanager import InhibitRule, all_match
from gxsim.model.prometheus.labels import Labels
from gxsim.monitoring.base.spans import IntervalSet, merge_intervals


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
        self.posts: dict[Labels, list[AlertPost]] = defaultdict(list)
        for post in posts:
            self.posts[post.labels].append(post)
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
