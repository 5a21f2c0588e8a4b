"""The configuration of an Alertmanager, as in https://prometheus.io/docs/alerting/latest/configuration/."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from gxsim.model.base.notes import Note
from gxsim.model.prometheus.labels import Matcher

Ranges = tuple[tuple[int, int], ...]


def all_match(matchers: Iterable[Matcher], labels: Mapping[str, str]) -> bool:
    """Return True if an alert with *labels* satisfies all *matchers*."""
    return all(matcher.matches(labels.get(matcher.name, "")) for matcher in matchers)


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class AlertmanagerRoute:
    """A node of the routing tree, with inherited settings filled in. ``group_by`` None means ``...``, all labels.

    The defaults are DefaultRouteOpts in Alertmanager's dispatch/route.go.
    """

    receiver: str
    matchers: tuple[Matcher, ...] = ()
    continues: bool = False
    group_by: tuple[str, ...] | None = ()
    group_wait_s: float = 30.0
    group_interval_s: float = 300.0
    repeat_interval_s: float = 4 * 3600.0
    mute_time_intervals: tuple[str, ...] = ()
    active_time_intervals: tuple[str, ...] = ()
    routes: tuple[AlertmanagerRoute, ...] = ()

    def paths(self, labels: Mapping[str, str]) -> list[tuple[AlertmanagerRoute, ...]]:
        """Return the chain of routes from this one to each deepest route that matches an alert with *labels*."""
        if not all_match(self.matchers, labels):
            return []
        below: list[tuple[AlertmanagerRoute, ...]] = []
        for child in self.routes:
            paths = child.paths(labels)
            below += paths
            if paths and not child.continues:
                break
        return [(self, *path) for path in below or [()]]

    def walk(self) -> Iterator[AlertmanagerRoute]:
        """Yield this route and all of its descendants."""
        yield self
        for child in self.routes:
            yield from child.walk()


@dataclass(frozen=True, slots=True, kw_only=True)
class Integration:
    """One notification channel of a receiver. ``kind`` is ``slack`` for an entry of ``slack_configs``.

    Addresses are often secret, so only ``host`` and ``port`` are kept, and only if the host may be in the cluster: an
    IP address, ``name``, ``name.namespace``, or a name under ``svc``.
    """

    kind: str
    send_resolved: bool
    host: str = field(default="", repr=False)
    port: int = field(default=0, repr=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class InhibitRule:
    """An alert that matches ``source`` mutes those that match ``target`` and share its ``equal`` labels."""

    source: tuple[Matcher, ...] = ()
    target: tuple[Matcher, ...] = ()
    equal: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class TimeInterval:
    """The times that fall in a range of every field, in the time zone ``location``. None matches any value.

    ``minutes`` count from midnight and exclude their end. All other ranges are inclusive. Weekday 0 is Sunday, and day
    -1 is the last of the month.
    """

    minutes: Ranges | None = None
    weekdays: Ranges | None = None
    days_of_month: Ranges | None = None
    months: Ranges | None = None
    years: Ranges | None = None
    location: str = "UTC"


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Routing:
    """An Alertmanager configuration, located at ``source``.

    ``receivers`` maps each name to its integrations, and one without any notifies nobody. ``notes`` lists settings
    without effect. ``lacks_root`` means that only the routes of AlertmanagerConfigs are known.
    """

    route: AlertmanagerRoute
    receivers: Mapping[str, tuple[Integration, ...]]
    inhibit_rules: tuple[InhibitRule, ...] = ()
    time_intervals: Mapping[str, tuple[TimeInterval, ...]] = field(default_factory=dict)
    notes: tuple[Note, ...] = ()
    source: str = ""
    lacks_root: bool = False
