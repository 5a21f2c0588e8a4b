"""Findings of what the loss of one node or zone stops after a change, and did not before, or for less long."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from math import inf
from typing import NamedTuple

from gxsim.analysis.core.failures import BEGIN_S, Failure, FailureKey, failures_by_key
from gxsim.analysis.core.input_summary import unready_services
from gxsim.analysis.core.runner import Start
from gxsim.analysis.edits.keep_placement import as_running
from gxsim.analysis.outage.failure_sweep import Budget, FailureSweep
from gxsim.analysis.outage.outages import CHANCE_S
from gxsim.analysis.review.base.change import Change, Side
from gxsim.analysis.review.diff_rules.control_plane import control_plane_findings, leader_of, servers_of
from gxsim.analysis.review.diff_rules.loss_areas import NODE, ZONE, Spread, label_with_leader, related_workloads
from gxsim.analysis.review.diff_rules.stranded_workloads import newly_stranded
from gxsim.analysis.review.findings import CUT, ERROR, WARNING, Downtime, Finding, Key, key_of
from gxsim.kube.state import NO_OWNER, root_of
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.simulation.dependencies.graph import Vertex, group_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, OutageKind
from gxsim.simulation.dependencies.states import FAILS
from gxsim.simulation.results.health import outage_table
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import human_duration

SMALL_PODS = 300  # up to so many, every zone and the leader are lost, and each loss on both sides; chosen
BUDGET = Budget(pod_runs=20_000, minimum=4)  # for the new side
# The same pod is back later on a node whose lease is renewed at other times, or that leads the control plane.
OTHER_NODE_S = 90.0
BY_CHANCE = "No rule keeps the scheduler from placing its pods there"
CUT_OFF = "replacement pods cannot reach their dependencies"
LACKS = {OutageKind.SERVICE: "no endpoint", OutageKind.QUORUM: "no quorum"}


class Subject(NamedTuple):
    """Identifies an object on both sides of a change, even if the kind of its workload changes."""

    kind: OutageKind
    name: str


class Stop(NamedTuple):
    """The loss of *area* stops a subject for so long, inf for good; *workloads* have its pods.

    One that fails for what it needs says *why*, and *needed* are the workloads that are down then.
    """

    area: FailureKey
    lasts_s: float
    workloads: tuple[Key, ...]
    why: str = ""
    needed: tuple[Key, ...] = ()
    stops_control_plane: bool = False


class Losses(Spread):
    """What the losses of one *side* stop, played when they are asked for; the ``worst`` of each kind for each subject.

    A side that *is_as_given* gets the form of the other, which has come of a rollout.
    """

    def __init__(self, side: Side, *, is_as_given: bool = False):
        super().__init__(side, by_halves=side.state.pod_active.sum() <= SMALL_PODS)
        self.is_as_given, self.leader = is_as_given, leader_of(side)
        self.played: dict[FailureKey, dict[Subject, Stop]] = {}
        self.worst: dict[tuple[Subject, str], Stop] = {}

    @classmethod
    def of(cls, change: Change) -> "tuple[Losses, Losses]":
        """Those before and after *change*."""
        is_as_given = change.restarted is change.old and not change.rollout.is_given
        return cls(change.restarted, is_as_given=is_as_given), cls(change.new)

    @cached_property
    def start(self) -> Start:
        placed = self.side.placed
        return Start(as_running(placed)) if self.is_as_given else Start(placed.case, state=placed.state)

    @cached_property
    def sweep(self) -> FailureSweep:
        return FailureSweep(self.start)

    @cached_property
    def _failures(self) -> dict[FailureKey, Failure]:
        return failures_by_key(self.start.state)

    def play(self, area: FailureKey) -> dict[Subject, Stop]:
        """What the loss of *area* for good stops; nothing where this side has no such area."""
        if area in self.areas and area not in self.played:
            self.played[area] = self._stops(area)
            for subject, stop in self.played[area].items():
                if (known := self.worst.get((subject, area.kind))) is None or stop.lasts_s > known.lasts_s:
                    self.worst[subject, area.kind] = stop
        return self.played.get(area, {})

    def _stops(self, area: FailureKey) -> dict[Subject, Stop]:
        health = self.sweep.simulate(self._failures[area])
        outages = self.sweep.find_outages(health)
        stops_control_plane = any(outage.kind == OutageKind.CONTROL_PLANE and outage.is_permanent for outage in outages)
        workloads = {outage.vertex: _workloads_of(health, outage.vertex) for outage in outages}
        down = tuple(dict.fromkeys(key for outage in outages if outage.is_direct for key in workloads[outage.vertex]))
        stops = {}
        for outage in _worth_reporting(health, outages):
            stop = Stop(area, outage.downtime_s, workloads[outage.vertex], stops_control_plane=stops_control_plane)
            if outage.is_direct and _is_cut_off(health, outage):
                stop = stop._replace(why=CUT_OFF)
            elif not outage.is_direct or _outlasts(outage, health, [outage.vertex]):
                stop = stop._replace(why=outage_table(health, [outage], BEGIN_S).columns["why"][0], needed=down)
            stops[Subject(outage.kind, outage.name)] = stop
        return stops


def _workloads_of(health: Health, vertex: Vertex) -> tuple[Key, ...]:
    state = health.timeline.state
    owners = dict.fromkeys(root_of(state, pod) for pod in health.own.pods(vertex))
    return tuple(state.owners[owner].full_key for owner in owners if owner != NO_OWNER)


def _worth_reporting(health: Health, outages: Sequence[Outage]) -> Iterator[Outage]:
    """Leave out etcd, which has its own rule, and outages that another one implies."""
    etcd = {group_vertex(group.name) for group in health.model.consensus_groups if group.control_plane}
    pods = {outage: set(health.own.pods(outage.vertex)) for outage in outages}
    quorums = [outage for outage in outages if outage.kind == OutageKind.QUORUM and outage.vertex not in etcd]
    voters = {pod for quorum in quorums for pod in pods[quorum]}
    served = [outage for outage in outages if outage.kind in (OutageKind.SERVICE, OutageKind.WORKLOAD)]
    for outage in served:
        if outage.is_direct or outage.kind == OutageKind.SERVICE or voters.isdisjoint(pods[outage]):
            yield outage
    for quorum in quorums:
        if not any(outage.is_direct and pods[quorum] and pods[quorum] <= pods[outage] for outage in served):
            yield quorum


def _is_cut_off(health: Health, outage: Outage) -> bool:
    """Return True if only a NetworkPolicy explains why *outage* goes on after all its dependencies have recovered."""
    has_policies = bool(health.timeline.state.cluster.network_policies)
    if not has_policies or outage.vertex in health.graph.unreplicated:
        return False
    return _outlasts(outage, health, health.graph.below(outage.vertex))


def _outlasts(outage: Outage, health: Health, vertices: Iterable[Vertex]) -> bool:
    """Return True if *outage* goes on well after all *vertices* have their own pods back."""
    intervals = (interval for vertex in vertices for interval in health.intervals_of(health.own(vertex), BEGIN_S))
    recovered_s = max((interval.to_s for interval in intervals if interval.state == FAILS), default=-inf)
    return outage.intervals[-1].to_s > recovered_s + OTHER_NODE_S


def loss_findings(
    change: Change,
    losses: tuple[Losses, Losses],
    *,
    findings: Sequence[Finding],
    moved: Collection[Key],
    crowded: Collection[str],
) -> tuple[list[Finding], list[Note]]:
    """The findings, and a note if not all losses that may matter were played.

    *findings* are those of the rules about workloads and connections, *moved* the workloads with pods that come, go
    or move, *crowded* the nodes whose loss leaves more pods Pending than before.
    """
    if change.is_restart or not (change.edits or change.has_other_model or moved):
        return [], []
    comparison = Comparison(change, losses, findings=findings, moved=moved, crowded=crowded)
    areas, most = comparison.areas(), comparison.most
    with step(SIMULATE, "failures") as progress:
        for done, area in enumerate(areas[:most]):
            progress.advance(done, len(areas[:most]))
            comparison.new.play(area)
        worse = [*control_plane_findings(change), *comparison.findings()]
    cut = f"only the {most} riskiest of {len(areas)} are compared"
    note = Note(category=ASSUMED, subject="node and zone failures", reason=cut, first=True)
    return worse, [note] if areas[most:] else []


class Comparison:
    """The losses of both sides of a *change*; the arguments are those of ``loss_findings``."""

    def __init__(
        self,
        change: Change,
        losses: tuple[Losses, Losses],
        *,
        findings: Sequence[Finding],
        moved: Collection[Key],
        crowded: Collection[str],
    ):
        self.change, self.crowded, pods = change, crowded, int(change.new.state.pod_active.sum())
        self.is_small, self.most = pods <= SMALL_PODS, BUDGET.limit(change.new.state)
        self.old, self.new = losses
        self.olds = [self.old] if self.old.side is change.old else [self.old, Losses(change.old, is_as_given=True)]
        self.weakened = {key for one in findings if one.rule != "requests" for key in one.workloads}
        self.cut_elsewhere = {key for one in findings if one.rule == CUT for key in one.workloads}
        edited = {key for one in findings for key in one.workloads} | {key for key in moved if key in change.edits}
        edited |= {key for key in change.replaced if not change.is_only_restarted(key)}
        self.related = related_workloads(change, self.old, self.new, edited)
        self.concerned = self.related | {*moved}
        self.has_other_nodes = change.has_other_nodes
        self.has_other_servers = servers_of(change.old) != servers_of(change.new) or self.old.leader != self.new.leader
        self.stranded = newly_stranded(change.restarted, change.new, crowded)

    def areas(self) -> list[FailureKey]:
        """The areas of the new side whose loss may be worse than before, the most likely first."""
        ranks = dict[FailureKey, tuple[float, ...]]()

        def rank(area: FailureKey, *figures: float) -> None:
            ranks[area] = max(ranks.get(area, figures), figures)

        for key in (key for key in self.concerned if key[0] != "DaemonSet"):
            before = self.old.shares_of(key)
            for area, share in self.new.shares_of(key).items():
                is_larger = all(share > old for other, old in before.items() if other.kind in (NODE, area.kind))
                if is_larger or key in self.related or self.is_small:
                    rank(area, is_larger, key in self.related, share)
        for key in self.cut_elsewhere:  # its pods may find an admitted node in their zone, and none beyond
            for area in self.new.zone_around(key):
                rank(area, False, True, 1.0)
        for name in self.stranded:
            rank(FailureKey(NODE, name), True, False, 1.0)
        if self.has_other_servers:
            rank(FailureKey(NODE, self.new.leader), True, True, 1.0)
        is_everywhere = self.has_other_nodes or self.change.has_other_model
        if self.is_small and (self.concerned or self.crowded or is_everywhere):
            for area in self.new.areas:
                if is_everywhere or area.kind == ZONE or area.name in (*self.crowded, self.new.leader):
                    rank(area, False, False, 0.0)
        has_zones = sum(area.kind == ZONE for area in {*self.old.areas, *self.new.areas}) > 1
        areas = sorted(area for area in ranks if area in self.new.areas and (has_zones or area.kind == NODE))
        return sorted(areas, key=ranks.__getitem__, reverse=True)

    def findings(self) -> Iterator[Finding]:
        """For each subject the longest stop of those played that is worse than before; by a node, else by a zone."""
        stops = [(subject, stop) for played in self.new.played.values() for subject, stop in played.items()]
        seen, named = set[tuple[Subject, str, bool]](), set[Subject]()
        for subject, stop in sorted(stops, key=lambda item: (item[1].area.kind, -item[1].lasts_s)):
            kind = subject, stop.area.kind, stop.why == CUT_OFF
            if subject in named or kind in seen or not self._may_differ(stop):
                continue
            if self._was_down(subject, stop):
                continue
            seen.add(kind)
            before = self._worst_before(subject, stop)
            if self._is_longer(stop, before):
                named.add(subject)
                yield self._finding(subject, stop, before)

    def _may_differ(self, stop: Stop) -> bool:
        """Whether the change may be the cause of *stop*; each node of a large cluster has single pods of others."""
        if self.is_small or (self.has_other_servers and stop.area.name == self.new.leader):
            return True
        if stop.lasts_s == inf and stop.area.name in self.stranded:
            return True
        return not self.concerned.isdisjoint((*stop.workloads, *stop.needed))

    def _was_down(self, subject: Subject, stop: Stop) -> bool:
        """Whether *subject* was there before the change, and did not work even with all nodes."""
        old = self.change.old
        if subject.kind == OutageKind.SERVICE:
            return subject.name in self._unready_before
        return all(key in old.workloads and not old.pods[key] for key in stop.workloads) and bool(stop.workloads)

    @cached_property
    def _unready_before(self) -> set[str]:
        return {*unready_services(self.change.old.state)}

    def _is_longer(self, stop: Stop, before: Stop | None) -> bool:
        if before is None:
            return True
        is_same = before.area == stop.area and self.old.leader == self.new.leader
        return stop.lasts_s > before.lasts_s + (CHANCE_S if is_same else OTHER_NODE_S)

    def _worst_before(self, subject: Subject, stop: Stop) -> Stop | None:
        """The longest stop of *subject* without the change, or the first that is as long as *stop*."""
        worst = None
        for old in self.olds:
            for area in self._areas_before(old, stop):
                before = _stop_of(old.play(area), subject, stop.workloads)
                if before and before.needed and stop.why == CUT_OFF:
                    continue  # the loss of what it needs is another weakness than that of its own pods
                if before and (worst is None or before.lasts_s > worst.lasts_s):
                    worst = before
                if not self._is_longer(stop, worst):
                    return worst
        return worst

    def _areas_before(self, old: Losses, stop: Stop) -> Iterable[FailureKey]:
        """The areas whose loss may have done on the side *old* what *stop* says."""
        is_own = not (stop.why or self.related.isdisjoint(stop.workloads))
        workloads = (*stop.workloads, *(key for key in stop.needed if key in self.concerned))
        areas = [stop.area] if self.is_small or not is_own else []
        areas += [area for key in workloads for area in old.shares_of(key)]
        if self.is_small and old is self.old:
            areas += [*self.new.played, *(area for area in old.areas if area not in self.new.areas)]
        return [area for area in dict.fromkeys(areas) if area.kind in (NODE, stop.area.kind)][: 2 * self.most]

    def _is_by_chance(self, stop: Stop, before: Stop | None) -> bool:
        """Whether *stop* only comes of where the scheduler's scores put pods that follow the same rules as before.

        They are together, or on a server that the control plane needs, and not for want of room.
        """
        workloads = [key for key in stop.needed or stop.workloads if key in self.concerned]
        if self.has_other_nodes or self.change.has_other_model or not workloads:
            return False
        if not all(key not in self.weakened and self.change.keeps_rules(key) for key in workloads):
            return False
        is_together = before is None and all(len(self.change.new.pods[key]) > 1 for key in workloads)
        return stop.stops_control_plane or (is_together and stop.lasts_s < inf)

    def _finding(self, subject: Subject, stop: Stop, before: Stop | None) -> Finding:
        change = self.change
        is_new = bool(stop.workloads) and not any(change.restarted.pods.get(key) for key in stop.workloads)
        is_new = is_new and not (subject.kind == OutageKind.SERVICE and _has_service(change.old, subject.name))
        is_by_chance = not is_new and self._is_by_chance(stop, before)
        after, was = _lasting(stop.lasts_s), _lasting(before.lasts_s) if before else "none"
        cause = stop.why or LACKS.get(subject.kind, "no ready pod")
        duration = after if stop.lasts_s == inf else f"for {after}"
        before_s = before.lasts_s if before else 0.0
        lost = label_with_leader(stop.area, self.new.leader)
        message = f"losing {lost} takes it down {duration} ({'new' if is_new else f'was {was}'}): {cause}"
        return Finding(
            object=subject.name,
            rule=f"{stop.area.kind}-loss",
            severity=WARNING if is_new or is_by_chance else ERROR,
            before="" if is_new else was,
            after=after,
            message=f"{message}. {BY_CHANCE}" if is_by_chance else message,
            summary=f"losing {stop.area.label} now takes down {subject.name}{' for longer' if before else ''}",
            fix=f"Keep the dependencies of {subject.name} available without {stop.area.label}"
            if stop.why
            else f"Spread {subject.name} across {stop.area.kind}s, with spare capacity to reschedule it",
            failed_node=stop.area.name if stop.area.kind == NODE else "",
            downtime=Downtime(stop.area.label, None if is_new else before_s, stop.lasts_s),
            cause=key_of(f"Service {subject.name}") if subject.kind == OutageKind.SERVICE else None,
            workloads=(*stop.workloads, *(key for key in stop.needed if key in self.concerned)),
        )


def _stop_of(stops: Mapping[Subject, Stop], subject: Subject, workloads: Sequence[Key]) -> Stop | None:
    """The stop of *subject*; that of a workload has the name of its Service for as long as it has one."""
    if subject in stops or subject.kind in LACKS or not workloads:
        return stops.get(subject)
    of_services = (stop for other, stop in stops.items() if other.kind == OutageKind.SERVICE and not stop.why)
    return next((stop for stop in of_services if set(workloads) <= set(stop.workloads)), None)


def _has_service(side: Side, name: str) -> bool:
    return any(service.key == name for service in side.state.cluster.services)


def _lasting(seconds: float) -> str:
    return "until repaired" if seconds == inf else human_duration(seconds)
