"""The downtime of Services and consensus groups in a drain or an upgrade, and its range over several simulations."""

import math
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from operator import attrgetter

import numpy as np

from gxsim.analysis.questions.drain.blockers import BEGIN_S
from gxsim.kube.state.control_plane import BrokenComponents
from gxsim.kube.state.timeline import Timeline
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, Vertex, group_vertex
from gxsim.simulation.dependencies.health import Health, HealthInterval
from gxsim.simulation.dependencies.outages import Outage, OutageKind, evaluated_groups, find_outages
from gxsim.simulation.dependencies.propagation import MAY_FAIL
from gxsim.simulation.results.health import outage_table
from gxsim.simulation.upgrade import NodeUpgrade, blocked_s

API_SERVER = "API server"


@dataclass(frozen=True, slots=True, kw_only=True)
class DowntimeRange:
    """The downtime of one object, without the waits for blocked drains. The default is no outage.

    Attributes
    ----------
    total_s, outages, is_permanent
        In the first run: the length of the outages that end, the number of all, and whether the last one never ends.
    nodes, blocked_nodes
        In the first run: the nodes being upgraded when the outages start, and those whose blocked drains prolong one.
    fastest_s, slowest_s, all_nodes
        Over all pod timings and seeds. The time of an outage that never ends is infinite.
    targeted_s
        The longest time without assumed pod timings, which recovery targets judge.
    runs
        The number of seeds with an outage.
    """

    total_s: float = 0.0
    outages: int = 0
    is_permanent: bool = False
    nodes: tuple[str, ...] = ()
    blocked_nodes: tuple[str, ...] = ()
    fastest_s: float = 0.0
    slowest_s: float = 0.0
    all_nodes: tuple[str, ...] = ()
    targeted_s: float = 0.0
    runs: int = 0

    @property
    def occurs(self) -> bool:
        """True if there is an outage with any simulated pod timing or seed."""
        return self.runs > 0 or self.slowest_s > 0

    def widen(self, other: DowntimeRange, *, is_run: bool) -> DowntimeRange:
        """Extend the range to *other*, which used another seed if *is_run* is set, and otherwise other pod timings."""
        return replace(
            self,
            fastest_s=min(self.fastest_s, other.fastest_s),
            slowest_s=max(self.slowest_s, other.slowest_s),
            all_nodes=tuple(dict.fromkeys((*self.all_nodes, *other.all_nodes))),
            targeted_s=max(self.targeted_s, other.targeted_s),
            runs=self.runs + (other.runs if is_run else 0),
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class ServiceDowntime:
    """The *downtime* of a Service if it *is_certain*, and otherwise its time at risk.

    A Service that is down may be down for a further *at_risk_s*. The texts explain its longest outage.
    """

    name: str
    is_certain: bool
    downtime: DowntimeRange
    at_risk_s: float = 0.0
    needs: str = ""
    why: str = ""
    first_cause: str = ""

    def without_outage(self, at_risk_s: float = 0.0) -> ServiceDowntime:
        return replace(self, downtime=DowntimeRange(), at_risk_s=at_risk_s)


@dataclass(frozen=True, slots=True, kw_only=True)
class QuorumDowntime:
    """The time that a consensus group has no quorum, or that the API server is down. The latter has no counts.

    *fewest_up* members are up in the first run, and *lowest_up* over all pod timings and seeds.
    """

    name: str
    downtime: DowntimeRange
    members: int | None = None
    needed: int | None = None
    fewest_up: int | None = None
    lowest_up: int | None = None
    never_had_majority: bool = False

    @property
    def is_api_server(self) -> bool:
        return self.name == API_SERVER


def measure_downtime(
    timeline: Timeline, intervals: Iterable[HealthInterval], turns: Sequence[NodeUpgrade]
) -> DowntimeRange:
    """Sum up the outage *intervals* of one simulation. *turns* are the node upgrades, if any.

    Time spent waiting for a blocked drain is excluded, because it would only reflect the timeout.
    """
    total_s, count, is_permanent = 0.0, 0, False
    nodes, blocked = dict[int, None](), dict[int, None]()
    given_up = [turn for turn in turns if turn.given_up_s is not None]
    for from_s, to_s, _ in intervals:
        nodes.update(dict.fromkeys(_last_cordoned(turns, from_s)))
        count += 1
        if to_s >= timeline.horizon_s:
            is_permanent = True
        else:
            blocked.update((turn.node, None) for turn in given_up if from_s < (turn.given_up_s or 0.0) < to_s)
            total_s += to_s - from_s - blocked_s(given_up, from_s, to_s)
    names = tuple(timeline.node_names[node] for node in nodes)
    length_s = math.inf if is_permanent else total_s
    return DowntimeRange(
        total_s=total_s,
        outages=count,
        is_permanent=is_permanent,
        nodes=names,
        blocked_nodes=tuple(timeline.node_names[node] for node in blocked),
        fastest_s=length_s,
        slowest_s=length_s,
        all_nodes=names,
        targeted_s=length_s,
        runs=int(count > 0),
    )


def _last_cordoned(turns: Sequence[NodeUpgrade], time_s: float) -> list[int]:
    """Return the nodes of the batch that was cordoned last by *time_s*. *turns* are in the order of their start."""
    batch: list[NodeUpgrade] = []
    for position in reversed(range(bisect_right(turns, time_s, key=attrgetter("starts_s")))):
        turn = turns[position]
        if turn.cordoned_s is None or turn.cordoned_s > time_s:
            continue
        if batch and turn.cordoned_s != batch[0].cordoned_s:
            break
        batch.append(turn)
    return [turn.node for turn in reversed(batch)]


def measure_services(
    health: Health, outages: Iterable[Outage], turns: Sequence[NodeUpgrade]
) -> tuple[ServiceDowntime, ...]:
    """Measure each Service that is down or at risk in *outages*, worst first. *turns* are the node upgrades, if any."""
    by_service = {outage.name: outage for outage in outages if outage.kind is OutageKind.SERVICE}
    services = []
    for explanation in outage_table(health, map(_longest_part, by_service.values()), BEGIN_S).records():
        outage = by_service[explanation.object]
        unhealthy = health.intervals(outage.vertex, BEGIN_S) if outage.is_certain else ()
        at_risk = [interval for interval in unhealthy if interval.state == MAY_FAIL]
        service = ServiceDowntime(
            name=outage.name,
            is_certain=outage.is_certain,
            downtime=measure_downtime(health.timeline, outage.intervals, turns),
            at_risk_s=measure_downtime(health.timeline, at_risk, turns).slowest_s,
            needs=explanation.needs,
            why=str(explanation.why),
            first_cause=explanation.first_cause,
        )
        services.append(service)
    return _sort_worst_first(services)


def _longest_part(outage: Outage) -> Outage:
    """Return *outage* with only its longest interval of downtime."""
    longest = max(outage.intervals, key=lambda interval: interval.to_s - interval.from_s)
    return replace(outage, intervals=(longest,))


def _sort_worst_first(services: Iterable[ServiceDowntime]) -> tuple[ServiceDowntime, ...]:
    """Put what is down before what is at risk, and then the longest downtime first."""
    return tuple(sorted(services, key=lambda item: (not item.is_certain, -item.downtime.slowest_s, item.name)))


def measure_quorums(health: Health, turns: Sequence[NodeUpgrade]) -> Iterator[QuorumDowntime]:
    """Measure each consensus group, and the API server if it has downtime. *turns* are the node upgrades, if any."""
    for name, votes in evaluated_groups(health):
        members, times_s, up, needed = votes
        fewest = int(up[np.append(times_s[1:], np.inf) > BEGIN_S].min())
        yield QuorumDowntime(
            name=name,
            downtime=measure_downtime(health.timeline, _find_downtime_intervals(health, group_vertex(name)), turns),
            members=members,
            needed=needed,
            fewest_up=fewest,
            lowest_up=fewest,
            never_had_majority=bool(up.max() < needed),
        )
    if intervals := _find_downtime_intervals(health, CONTROL_PLANE):
        downtime = measure_downtime(health.timeline, intervals, turns)
        is_broken = bool(health.timeline.state.records.read(BrokenComponents).stopped)
        yield QuorumDowntime(name=API_SERVER, downtime=downtime, never_had_majority=is_broken)


def _find_downtime_intervals(health: Health, vertex: Vertex) -> Sequence[HealthInterval]:
    outages = find_outages(health, from_s=BEGIN_S, vertices=[vertex], include_preexisting=True)
    return outages[0].intervals if outages else ()


def widen_services(
    services: Sequence[ServiceDowntime], others: Sequence[ServiceDowntime], *, is_run: bool
) -> tuple[ServiceDowntime, ...]:
    """Merge the Services of two simulations as ``DowntimeRange.widen`` does.

    If a Service is down in one and only at risk in the other, its time at risk goes to ``at_risk_s``.
    """
    firsts, seconds = {service.name: service for service in services}, {other.name: other for other in others}
    merged = []
    for name, either in (firsts | seconds).items():
        first, second = firsts.get(name, either.without_outage()), seconds.get(name, either.without_outage())
        if first.is_certain and not second.is_certain:
            second = first.without_outage(second.downtime.slowest_s)
        elif second.is_certain and not first.is_certain:
            first = second.without_outage(first.downtime.slowest_s)
        downtime = first.downtime.widen(second.downtime, is_run=is_run)
        merged.append(replace(first, downtime=downtime, at_risk_s=max(first.at_risk_s, second.at_risk_s)))
    return _sort_worst_first(merged)


def widen_quorums(
    groups: Sequence[QuorumDowntime], others: Sequence[QuorumDowntime], *, is_run: bool
) -> tuple[QuorumDowntime, ...]:
    """Merge the consensus groups of two simulations as ``DowntimeRange.widen`` does."""
    firsts, seconds = {group.name: group for group in groups}, {other.name: other for other in others}
    merged = []
    for name, either in (firsts | seconds).items():
        unharmed = replace(either, downtime=DowntimeRange())
        first, second = firsts.get(name, unharmed), seconds.get(name, unharmed)
        lowest_up = min((count for count in (first.lowest_up, second.lowest_up) if count is not None), default=None)
        downtime = first.downtime.widen(second.downtime, is_run=is_run)
        merged.append(replace(first, downtime=downtime, lowest_up=lowest_up))
    return tuple(merged)
