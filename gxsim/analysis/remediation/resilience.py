"""Measure how a cluster copes with single node and zone failures, and detect changes that make it worse."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator
from functools import cached_property
from typing import NamedTuple

import numpy as np

from gxsim.analysis.core.failures import BEGIN_S, FailureKey, FailureKind, failures_by_key
from gxsim.analysis.core.input_summary import rejected_pods_table
from gxsim.analysis.core.reschedule import is_reschedulable, pending_reason, pods_on_nodes
from gxsim.analysis.core.runner import SimulationStart
from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.core.work_budget import WorkBudget, estimate_work
from gxsim.analysis.outage.comparison import DOWNTIME_NOISE_S
from gxsim.analysis.outage.failure_sweep import FailureSweep
from gxsim.analysis.outage.observed_run import ObservedRun
from gxsim.analysis.outage.outages import API, OutageSubject, RunSubjects
from gxsim.analysis.outage.overloads import overload_impacts
from gxsim.analysis.placement.starved_pods import describe_new_attach_errors, find_cpu_shortages
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import READY, pod_workload_key
from gxsim.loader.scenario.targets import node_location
from gxsim.simulation.dependencies import graph
from gxsim.simulation.reasons import brief_text
from gxsim.simulation.results.events import memory_events
from gxsim.simulation.results.overloads import Overload
from gxsim.util.units import human_duration, listed

NODE, ZONE = FailureKind.NODE, FailureKind.ZONE
DRAIN_HORIZON_S = 900.0  # assumed: what is still down or not evicted by then waits for a person
MIN_NODES, MAX_NODES = 2, 32  # simulated node failures; each run stays in memory
BASELINE = FailureKey("", "")  # no failure


class LongestOutage(NamedTuple):
    """The longest downtime of a subject in one kind of failure (inf if permanent), and the failure behind it."""

    downtime_s: float
    failure: FailureKey


def count_affordable_nodes(start: SimulationStart) -> int:
    """Return how many node failures to simulate in each sweep. A plan takes several sweeps."""
    return max(MIN_NODES, WorkBudget().count_runs(estimate_work(start.state), MAX_NODES))


class Resilience:
    """The effects of failing up to *most* nodes, and as many zones, one at a time. Runs are cached.

    The nodes named in *first* are always included, followed by the riskiest. A sole zone is failed only if the cluster
    *had_zones*, meaning several, before a change.
    """

    def __init__(self, start: SimulationStart, most: int, first: Collection[str] = (), *, had_zones: bool = False):
        self.start, self.most, self._first = start, most, first
        state = start.state
        self.sweep, self._failures_by_key = FailureSweep(start), failures_by_key(state)
        self.nodes = [state.nodes[row] for row in np.flatnonzero(state.node_exists & (state.node_ready == READY))]
        zones = sorted({node_location(node, "Zone") for node in self.nodes} - {""})
        self.zones = zones if zones[1:] or had_zones else []
        self._outages: dict[FailureKey, RunSubjects] = {}
        self._caused: dict[FailureKey, dict[OutageSubject, float]] = {}

    def after_change(self, start: SimulationStart, also: Collection[str] = ()) -> Resilience:
        """Return the Resilience of the changed cluster at *start*, for the same failures plus the nodes in *also*."""
        return Resilience(start, self.most, [*self.simulated_nodes, *also], had_zones=bool(self.zones))

    def outages(self, failure: FailureKey) -> RunSubjects:
        """Return the outages in *failure*, simulating it on first use."""
        if failure not in self._outages:
            health = self.sweep.baseline if failure == BASELINE else self.sweep.simulate(self._failures_by_key[failure])
            self._outages[failure] = RunSubjects(
                ObservedRun(self.start, health, BEGIN_S, lambda: self.sweep.observed_baseline)
            )
        return self._outages[failure]

    @cached_property
    def screened(self) -> dict[FailureKey, list[OutageSubject]]:
        """The outages that the dependency graph predicts for each Ready node whose failure is not simulated."""
        keys = [key for node in self.nodes if (key := FailureKey(NODE, node.name)) not in self.failures]
        baseline = self.outages(BASELINE)
        subjects = {baseline.vertex(subject): subject for subject in baseline.series} if keys else {}
        down = {key: self.sweep.screen.impact(self.rows(key)).down for key in keys}
        return {key: sorted(subjects[vertex] for vertex in down[key] if vertex in subjects) for key in keys}

    def rows(self, failure: FailureKey) -> tuple[int, ...]:
        """Return the rows of the nodes that fail in *failure*."""
        return self._failures_by_key[failure].nodes

    @cached_property
    def overloads(self) -> dict[tuple[str, str], tuple[Overload, FailureKey]]:
        """The longest overload that users notice, and its failure, by workload and kind of failure."""
        longest: dict[tuple[str, str], tuple[Overload, FailureKey]] = {}
        for failure in self.failures:
            timeline = self.outages(failure).timeline
            for impact in overload_impacts(
                self.start.case, timeline, BEGIN_S, baseline=lambda: self.sweep.baseline.timeline
            ):
                key, overload = (impact.name, failure.kind), impact.details["overload"]
                is_longest = key not in longest or overload.duration_s > longest[key][0].duration_s
                if impact.is_overload and impact.severity is Verdict.DEGRADED and is_longest:
                    longest[key] = overload, failure
        return longest

    @cached_property
    def screened_subjects(self) -> dict[OutageSubject, list[FailureKey]]:
        """The failures in ``screened`` that take each subject down."""
        failures: dict[OutageSubject, list[FailureKey]] = {}
        for failure, subjects in self.screened.items():
            for subject in subjects:
                failures.setdefault(subject, []).append(failure)
        return failures

    @cached_property
    def failures(self) -> list[FailureKey]:
        """The failures to simulate: nodes, then zones."""
        ready = {node.name for node in self.nodes}
        nodes = [name for name in dict.fromkeys(self._first) if name in ready]
        if len(nodes) < self.most:
            others = [self._failures_by_key[FailureKey(NODE, name)] for name in sorted(ready.difference(nodes))]
            nodes += [failure.name for failure in self.sweep.rank(self.sweep.select(others, self.most - len(nodes)))]
        return [
            *(FailureKey(NODE, name) for name in nodes),
            *(FailureKey(ZONE, name) for name in self.zones[: self.most]),
        ]

    @property
    def simulated_nodes(self) -> list[str]:
        """The names of the nodes whose failure is simulated."""
        return [failure.name for failure in self.failures if failure.kind == NODE]

    def downtimes_s(self, failure: FailureKey, *, include_preexisting: bool = True) -> dict[OutageSubject, float]:
        """Return the downtime of each subject that goes down in *failure*; inf if it never recovers.

        With *include_preexisting*, outages that the failure did not cause count too.
        """
        outages = self.outages(failure)
        down = {
            subject: down_s
            for subject, down_s in outages.downtime_s.items()
            if outages.is_desired(subject) and (include_preexisting or not outages.by_subject[subject].is_preexisting)
        }
        for outage in self.sweep.find_outages(
            outages.health, vertices=[graph.CONTROL_PLANE], include_preexisting=include_preexisting
        ):
            down[API] = outage.downtime_s
        return down

    def caused(self, failure: FailureKey) -> dict[OutageSubject, float]:
        """Return the downtime of each subject that goes down only because of *failure*."""
        if failure not in self._caused:
            self._caused[failure] = self.downtimes_s(failure, include_preexisting=False)
        return self._caused[failure]

    @cached_property
    def longest(self) -> dict[tuple[OutageSubject, str], LongestOutage]:
        """The longest outage that failures cause, by subject and kind of failure."""
        longest = dict[tuple[OutageSubject, str], LongestOutage]()
        for failure in self.failures:
            for subject, down_s in self.caused(failure).items():
                if down_s > longest.get((subject, failure.kind), (0.0,))[0]:
                    longest[subject, failure.kind] = LongestOutage(down_s, failure)
        return longest

    def longest_s(self, subject: OutageSubject, kind: str) -> float:
        """Return the longest downtime of *subject* in failures of one *kind*, or 0."""
        return self.longest[subject, kind].downtime_s if (subject, kind) in self.longest else 0.0

    def count_pending(self, failure: FailureKey, excluded: Collection[str] = ()) -> Counter[str]:
        """Count the pods that are Pending an hour after *failure*, by workload, except those *excluded*."""
        state = self.outages(failure).state
        workloads = (pod_workload_key(state, pod) for pod in state.pending_pods())
        return Counter(name for name in workloads if name not in excluded)

    def has_capacity_without(self, zone: FailureKey) -> bool:
        """Return True if every reschedulable pod finds a node after *zone* fails."""
        state = self.start.state
        rows = self._failures_by_key[zone].nodes
        pinned = Counter(
            pod_workload_key(state, pod) for pod in pods_on_nodes(state, rows) if not is_reschedulable(state, pod, rows)
        )
        return not self.count_pending(zone) - self.count_pending(BASELINE) - pinned

    def out_of_memory(self, failure: FailureKey) -> dict[str, str]:
        """Map each workload with an OOM kill or memory eviction in *failure* to the first node where it happens."""
        return {workload: node for node, workload in reversed(memory_events(self.outages(failure).timeline, 0.0))}

    @property
    def rejected_pods(self) -> int:
        """The number of pods that admission rejects in the baseline."""
        return sum(rejected_pods_table(self.outages(BASELINE).state).columns["missing"])

    def find_regression(self, changed: Resilience) -> str:
        """Describe the first regression in the *changed* cluster; empty if there is none."""
        return next(self.list_regressions(changed), "")

    def list_regressions(
        self, changed: Resilience, fixed: Collection[str] = (), kinds: Collection[str] = (NODE, ZONE)
    ) -> Iterator[str]:
        """Yield each regression: Pending or rejected pods, lost volumes, resource shortages and longer outages.

        Only failures of *kinds* count. Pending pods of the *fixed* workloads are tolerated after a failure, because the
        fix added those pods.
        """
        failures = [failure for failure in changed.failures if failure.kind in kinds]
        if names := sorted(changed.count_pending(BASELINE) - self.count_pending(BASELINE)):
            state = changed.outages(BASELINE).state
            pods = [pod for pod in state.pending_pods() if pod_workload_key(state, pod) == names[0]]
            why = brief_text(pending_reason(Framework(state, self.start.case.profile).decide(pods[0])))
            yield f"pods of {listed(names, 2)} are Pending ({why})"
        if changed.rejected_pods > self.rejected_pods:
            yield "admission rejects more pods"
        if why := describe_new_attach_errors(self.start, changed.start):
            yield why
        yield from find_cpu_shortages(self.start.state, changed.start.state, self.start.case.model)
        killed_before = {
            (other.kind, name) for other in (BASELINE, *self.failures) for name in self.out_of_memory(other)
        }
        for failure in (BASELINE, *failures):
            killed = changed.out_of_memory(failure)
            if names := sorted(name for name in killed if (failure.kind, name) not in killed_before):
                when = f" if {failure.label} fails" if failure.kind else ""
                yield f"pods of {listed(names, 2)} run out of memory on {killed[names[0]]}{when}"
        down_in_baseline = self.downtimes_s(BASELINE)
        if names := [subject.name for subject in changed.downtimes_s(BASELINE) if subject not in down_in_baseline]:
            yield f"it takes down {listed(names, 2)}"
        not_simulated = {node.name for node in self.nodes} - {*self.simulated_nodes}
        for (subject, kind), (down_s, failure) in changed.longest.items():
            before_s = self.longest_s(subject, kind)
            is_unknown = subject in down_in_baseline or (kind == NODE and subject in self.screened_subjects)
            allowed_s = before_s + DOWNTIME_NOISE_S if before_s else 0.0
            if down_s > allowed_s and kind in kinds and not is_unknown:
                downtimes = f"{format_downtime(before_s)} → {format_downtime(down_s)}"
                yield f"worse for {subject.name} if {failure.label} fails: {downtimes}"
        for failure in (failure for failure in failures if failure in self.failures or not not_simulated):
            pending_before = (self.count_pending(other, fixed) for other in self.failures if other.kind == failure.kind)
            old, new = (
                max(pending_before, key=Counter.total, default=Counter[str]()),
                changed.count_pending(failure, fixed),
            )
            if new.total() > old.total():  # which pods stay Pending is random, but not how many
                yield f"pods of {listed(sorted(new - old), 2)} stay Pending if {failure.label} fails"


def format_downtime(down_s: float | None) -> str:
    """Format a downtime in seconds. None and inf mean that it lasts until repair."""
    if down_s in (None, np.inf):
        return "until repair"
    return human_duration(down_s) if down_s else "0"
