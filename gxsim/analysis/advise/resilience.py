"""What the losses of single nodes and zones do to a cluster, and what a change makes worse in any of them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator
from functools import cached_property
from typing import NamedTuple

import numpy as np

from gxsim.analysis.core.failures import BEGIN_S, FailureKey, FailureKind, failures_by_key
from gxsim.analysis.core.input_summary import refused_pods
from gxsim.analysis.core.reschedule import is_reschedulable, pods_on
from gxsim.analysis.core.runner import Start
from gxsim.analysis.outage.failure_sweep import Budget, FailureSweep
from gxsim.analysis.outage.outages import API, CHANCE_S, Outages, Subject
from gxsim.analysis.placement.starved_pods import find_cpu_shortages, without_volume
from gxsim.analysis.size.feasibility import Shortage
from gxsim.kube.state import READY, workload_of
from gxsim.loader.scenario.targets import place_of
from gxsim.simulation.dependencies import graph
from gxsim.simulation.reasons import brief_text
from gxsim.simulation.results.warning_events import memory_events
from gxsim.util.units import human_duration, listed

NODE, ZONE = FailureKind.NODE, FailureKind.ZONE
BUDGET = Budget(pod_runs=6000, minimum=2, maximum=12)  # for nodes, and again for zones
NOTHING = FailureKey("", "")  # the baseline


class Longest(NamedTuple):
    """The longest outage of a subject in the losses of one kind; inf where it does not end."""

    down_s: float
    lost: FailureKey


class Resilience:
    """The cluster at *start* without any one of up to *most* nodes, and of as many zones.

    The nodes that are *first* are played in any case; then the riskiest ones. An only
    zone is lost only where the cluster *had_zones*, several, before a change.
    """

    def __init__(self, start: Start, most: int, first: Collection[str] = (), *, had_zones: bool = False):
        self.start, self.most, self._first = start, most, first
        state = start.state
        self.sweep, self._failures = FailureSweep(start), failures_by_key(state)
        self.nodes = [state.nodes[row] for row in np.flatnonzero(state.node_exists & (state.node_ready == READY))]
        zones = sorted({place_of(node, "Zone") for node in self.nodes} - {""})
        self.zones = zones if zones[1:] or had_zones else []
        self._outages: dict[FailureKey, Outages] = {}

    def after_change(self, start: Start, also: Collection[str] = ()) -> Resilience:
        """The changed cluster at *start*, held against the same losses, and *also* those of some nodes."""
        return Resilience(start, self.most, [*self.played_nodes, *also], had_zones=bool(self.zones))

    def outages(self, lost: FailureKey) -> Outages:
        """Those after the loss of *lost*, which is played once."""
        if lost not in self._outages:
            health = self.sweep.baseline if lost == NOTHING else self.sweep.simulate(self._failures[lost])
            self._outages[lost] = Outages(health, BEGIN_S, self.sweep.baseline)
        return self._outages[lost]

    @cached_property
    def only_node(self) -> dict[Subject, str]:
        """The node of each subject that has all its pods on one."""
        quiet = self.outages(NOTHING)
        nodes = {subject: set(quiet.nodes_before(subject).values()) for subject in quiet.pods}
        return {subject: quiet.state.nodes[rows.pop()].name for subject, rows in nodes.items() if len(rows) == 1}

    @cached_property
    def losses(self) -> list[FailureKey]:
        """Those that are played: nodes, then zones."""
        ready = {node.name for node in self.nodes}
        nodes = [name for name in dict.fromkeys(self._first) if name in ready]
        if len(nodes) < self.most:
            others = [self._failures[FailureKey(NODE, name)] for name in sorted(ready.difference(nodes))]
            nodes += [failure.name for failure in self.sweep.rank(self.sweep.select(others, self.most - len(nodes)))]
        return [
            *(FailureKey(NODE, name) for name in nodes),
            *(FailureKey(ZONE, name) for name in self.zones[: self.most]),
        ]

    @property
    def played_nodes(self) -> list[str]:
        return [lost.name for lost in self.losses if lost.kind == NODE]

    def down_s(self, lost: FailureKey, *, include_preexisting: bool = True) -> dict[Subject, float]:
        """How long each is down after the loss of *lost* that is at all."""
        outages = self.outages(lost)
        down = {
            subject: down_s
            for subject, down_s in outages.lasting_s.items()
            if outages.is_desired(subject) and (include_preexisting or not outages.by_subject[subject].is_preexisting)
        }
        for outage in self.sweep.find_outages(
            outages.health, vertices=[graph.CONTROL_PLANE], include_preexisting=include_preexisting
        ):
            down[API] = outage.downtime_s
        return down

    @cached_property
    def longest(self) -> dict[tuple[Subject, str], Longest]:
        """By subject and kind of loss; only outages that the failure causes."""
        longest = dict[tuple[Subject, str], Longest]()
        for lost in self.losses:
            for subject, down_s in self.down_s(lost, include_preexisting=False).items():
                if down_s > longest.get((subject, lost.kind), (0.0,))[0]:
                    longest[subject, lost.kind] = Longest(down_s, lost)
        return longest

    def longest_s(self, subject: Subject, kind: str) -> float:
        """The longest outage of *subject* in the losses of a *kind*."""
        return self.longest[subject, kind].down_s if (subject, kind) in self.longest else 0.0

    def pending(self, lost: FailureKey, but: Collection[str] = ()) -> Counter[str]:
        """The pods that are Pending an hour after the loss of *lost*, by workload; *but* those of some."""
        state = self.outages(lost).state
        workloads = (workload_of(state, pod) for pod in state.pending_pods())
        return Counter(name for name in workloads if name not in but)

    def has_room_without(self, zone: FailureKey) -> bool:
        """Whether all pods find a node after the loss of *zone*, but for those that no node elsewhere would help."""
        state = self.start.state
        rows = self._failures[zone].nodes
        tied = Counter(
            workload_of(state, pod) for pod in pods_on(state, rows) if not is_reschedulable(state, pod, rows)
        )
        return not self.pending(zone) - self.pending(NOTHING) - tied

    def out_of_memory(self, lost: FailureKey) -> dict[str, str]:
        """The workloads whose pods are killed or evicted for want of memory after the loss of *lost*, with a node."""
        return {workload: node for node, workload in reversed(memory_events(self.outages(lost).timeline, 0.0))}

    @property
    def refused(self) -> int:
        """How many pods admission refuses when nothing is lost."""
        return sum(refused_pods(self.outages(NOTHING).state).columns["missing"])

    def harm(self, changed: Resilience, own: Collection[str] = ()) -> str:
        """The first thing that is worse in the *changed* cluster; empty: nothing is.

        The *own* workloads of a change have more pods, which may lack a node after a loss.
        """
        return next(self._harms(changed, own), "")

    def _harms(self, changed: Resilience, own: Collection[str]) -> Iterator[str]:
        if names := sorted(changed.pending(NOTHING) - self.pending(NOTHING)):
            state = changed.outages(NOTHING).state
            pods = [pod for pod in state.pending_pods() if workload_of(state, pod) == names[0]]
            why = brief_text(Shortage(state, self.start.case.profile, pods).reason)
            yield f"pods of {listed(names, 2)} are Pending ({why})"
        if changed.refused > self.refused:
            yield "admission rejects more pods"
        if why := without_volume(self.start, changed.start):
            yield why
        yield from find_cpu_shortages(self.start.state, changed.start.state, self.start.case.model)
        had = {(one.kind, name) for one in (NOTHING, *self.losses) for name in self.out_of_memory(one)}
        for lost in (NOTHING, *changed.losses):
            killed = changed.out_of_memory(lost)
            if names := sorted(name for name in killed if (lost.kind, name) not in had):
                when = f" if {lost.label} fails" * bool(lost.kind)
                yield f"pods of {listed(names, 2)} run out of memory on {killed[names[0]]}{when}"
        anyway = self.down_s(NOTHING)
        if names := [subject.name for subject in changed.down_s(NOTHING) if subject not in anyway]:
            yield f"it takes down {listed(names, 2)}"
        unplayed = {node.name for node in self.nodes} - {*self.played_nodes}
        for (subject, kind), (down_s, lost) in changed.longest.items():
            before_s = self.longest_s(subject, kind)
            is_unknown = subject in anyway or (kind == NODE and self.only_node.get(subject) in unplayed)
            if down_s > before_s + CHANCE_S * bool(before_s) and not is_unknown:
                yield f"worse for {subject.name} if {lost.label} fails: {lasts(before_s)} → {lasts(down_s)}"
        for lost in (lost for lost in changed.losses if lost in self.losses or not unplayed):
            olds = (self.pending(one, own) for one in self.losses if one.kind == lost.kind)
            old, new = max(olds, key=Counter.total, default=Counter[str]()), changed.pending(lost, own)
            if new.total() > old.total():  # which pods wait where room is short is chance, how many is not
                yield f"pods of {listed(sorted(new - old), 2)} stay Pending if {lost.label} fails"


def lasts(down_s: float | None) -> str:
    """How long an outage is, in words; None and inf are one that does not end."""
    return "until repair" if down_s in (None, np.inf) else human_duration(down_s) if down_s else "0"
