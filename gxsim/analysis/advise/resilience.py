"""Measure how a cluster copes with single node and zone failures, and detect changes that make it worse."""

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
from gxsim.simulation.results.events import memory_events
from gxsim.util.units import human_duration, listed

NODE, ZONE = FailureKind.NODE, FailureKind.ZONE
BUDGET = Budget(pod_runs=6000, minimum=2, maximum=12)  # for nodes, and again for zones
NOTHING = FailureKey("", "")  # no failure


class Longest(NamedTuple):
    """The longest downtime of a subject in one kind of failure (inf if permanent), and the failure behind it."""

    down_s: float
    lost: FailureKey


class Resilience:
    """The effects of failing up to *most* nodes, and as many zones, one at a time. Runs are cached.

    The nodes named in *first* are always included, followed by the riskiest. A sole zone is failed only if the cluster
    *had_zones*, meaning several, before a change.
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
        """Return the Resilience of the changed cluster at *start*, for the same failures plus the nodes in *also*."""
        return Resilience(start, self.most, [*self.played_nodes, *also], had_zones=bool(self.zones))

    def outages(self, failure: FailureKey) -> Outages:
        """Return the outages in *failure*, simulating it on first use."""
        if failure not in self._outages:
            health = self.sweep.baseline if failure == NOTHING else self.sweep.simulate(self._failures[failure])
            self._outages[failure] = Outages(health, BEGIN_S, self.sweep.baseline)
        return self._outages[failure]

    @cached_property
    def only_node(self) -> dict[Subject, str]:
        """The node of each subject whose pods all run on a single one."""
        baseline = self.outages(NOTHING)
        nodes = {subject: set(baseline.nodes_before(subject).values()) for subject in baseline.pods}
        return {subject: baseline.state.nodes[rows.pop()].name for subject, rows in nodes.items() if len(rows) == 1}

    @cached_property
    def losses(self) -> list[FailureKey]:
        """The failures to simulate: nodes, then zones."""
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
        """The names of the nodes whose failure is simulated."""
        return [failure.name for failure in self.losses if failure.kind == NODE]

    def down_s(self, failure: FailureKey, *, include_preexisting: bool = True) -> dict[Subject, float]:
        """Return the downtime of each subject that goes down in *failure*; inf if it never recovers."""
        outages = self.outages(failure)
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
        """The longest outage that failures cause, by subject and kind of failure."""
        longest = dict[tuple[Subject, str], Longest]()
        for failure in self.losses:
            for subject, down_s in self.down_s(failure, include_preexisting=False).items():
                if down_s > longest.get((subject, failure.kind), (0.0,))[0]:
                    longest[subject, failure.kind] = Longest(down_s, failure)
        return longest

    def longest_s(self, subject: Subject, kind: str) -> float:
        """Return the longest downtime of *subject* in failures of one *kind*, or 0."""
        return self.longest[subject, kind].down_s if (subject, kind) in self.longest else 0.0

    def pending(self, failure: FailureKey, excluded: Collection[str] = ()) -> Counter[str]:
        """Count the pods that are Pending an hour after *failure*, by workload, except those *excluded*."""
        state = self.outages(failure).state
        workloads = (workload_of(state, pod) for pod in state.pending_pods())
        return Counter(name for name in workloads if name not in excluded)

    def has_room_without(self, zone: FailureKey) -> bool:
        """Return True if every reschedulable pod finds a node after *zone* fails."""
        state = self.start.state
        rows = self._failures[zone].nodes
        pinned = Counter(
            workload_of(state, pod) for pod in pods_on(state, rows) if not is_reschedulable(state, pod, rows)
        )
        return not self.pending(zone) - self.pending(NOTHING) - pinned

    def out_of_memory(self, failure: FailureKey) -> dict[str, str]:
        """Map each workload with an OOM kill or memory eviction in *failure* to the first node where it happens."""
        return {workload: node for node, workload in reversed(memory_events(self.outages(failure).timeline, 0.0))}

    @property
    def refused(self) -> int:
        """The number of pods that admission rejects in the baseline."""
        return sum(refused_pods(self.outages(NOTHING).state).columns["missing"])

    def harm(self, changed: Resilience, fixed: Collection[str] = ()) -> str:
        """Describe the first regression in the *changed* cluster; empty if there is none.

        Pending pods of the *fixed* workloads are tolerated after a failure, because the fix added those pods.
        """
        return next(self._harms(changed, fixed), "")

    def _harms(self, changed: Resilience, fixed: Collection[str]) -> Iterator[str]:
        """Yield each regression: Pending or rejected pods, lost volumes, resource shortages and longer outages."""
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
        killed_before = {(other.kind, name) for other in (NOTHING, *self.losses) for name in self.out_of_memory(other)}
        for failure in (NOTHING, *changed.losses):
            killed = changed.out_of_memory(failure)
            if names := sorted(name for name in killed if (failure.kind, name) not in killed_before):
                when = f" if {failure.label} fails" if failure.kind else ""
                yield f"pods of {listed(names, 2)} run out of memory on {killed[names[0]]}{when}"
        down_in_baseline = self.down_s(NOTHING)
        if names := [subject.name for subject in changed.down_s(NOTHING) if subject not in down_in_baseline]:
            yield f"it takes down {listed(names, 2)}"
        not_simulated = {node.name for node in self.nodes} - {*self.played_nodes}
        for (subject, kind), (down_s, failure) in changed.longest.items():
            before_s = self.longest_s(subject, kind)
            is_unknown = subject in down_in_baseline or (kind == NODE and self.only_node.get(subject) in not_simulated)
            allowed_s = before_s + CHANCE_S if before_s else 0.0
            if down_s > allowed_s and not is_unknown:
                yield f"worse for {subject.name} if {failure.label} fails: {lasts(before_s)} → {lasts(down_s)}"
        for failure in (failure for failure in changed.losses if failure in self.losses or not not_simulated):
            pending_before = (self.pending(other, fixed) for other in self.losses if other.kind == failure.kind)
            old, new = max(pending_before, key=Counter.total, default=Counter[str]()), changed.pending(failure, fixed)
            if new.total() > old.total():  # which pods stay Pending is random, but not how many
                yield f"pods of {listed(sorted(new - old), 2)} stay Pending if {failure.label} fails"


def lasts(down_s: float | None) -> str:
    """Format a downtime in seconds. None and inf mean that it lasts until repair."""
    if down_s in (None, np.inf):
        return "until repair"
    return human_duration(down_s) if down_s else "0"
