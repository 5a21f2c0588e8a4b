"""Estimate the downtimes of a node failure from runs in which pods of the same classes failed.

The Services and workloads that lose all their pods are the roots of the failure. Each takes as long as its class did in
the runs, and the dependency graph carries that time to its clients. This holds only if the replacements fit, and if
no pod restarts or waits because a root is down. Any other failure gets no estimate.
"""

import math
from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from enum import IntEnum
from functools import cached_property
from typing import NamedTuple

from gxsim.analysis.outage.damage import Damage, EvaluationMethod
from gxsim.analysis.outage.effects import Effect
from gxsim.analysis.outage.failovers import predict_failovers
from gxsim.analysis.outage.failure_sweep import FailureSweep
from gxsim.analysis.outage.find_impacts import MIN_PROLONGATION_S, find_impacts
from gxsim.analysis.outage.impact import Impact
from gxsim.analysis.outage.pod_classes import PodClass, PodClassifier
from gxsim.analysis.outage.simulated_failure import describe_node_location
from gxsim.analysis.placement.later_pods import LaterPods
from gxsim.analysis.runs.failures import Failure
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.dependencies import ANSWER
from gxsim.simulation.dependencies.crash_backoff import CrashBackoffs
from gxsim.simulation.dependencies.graph import PATH, SERVICE, Dependency, Vertex
from gxsim.simulation.dependencies.health import HealthInterval
from gxsim.simulation.dependencies.outages import Outage
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, is_selector, propagate_failure
from gxsim.simulation.dependencies.root_cause import explain_dependency
from gxsim.simulation.reasons import Reason

# Assumed: beyond what the runs and the class show, the timers of controllers add no more than this to a downtime.
MARGIN_S, MARGIN_RATIO = 30.0, 0.1
GENERAL_DETAILS = frozenset(("count", "noun", "place", "reasons", "replaced_after_s", "startup_s", "toleration_s"))


class Bound(IntEnum):
    """Which downtimes to estimate. The value is the factor of their margin."""

    SHORTEST = -1
    EXPECTED = 0
    LONGEST = 1


class _RootClass(NamedTuple):
    """The classes of the *pods* of a root, and the *traits* of its Service."""

    pods: frozenset[PodClass]
    traits: Hashable


class _Timing(NamedTuple):
    """The longest simulated *outage* of a class of roots, its *reason*, and the *margin_s* for other members."""

    outage: Outage
    reason: Reason
    margin_s: float


class DowntimeEstimator:
    """Estimates the downtimes of the node *failures* that *sweep* has not simulated.

    Simulate the failures of ``choose_samples`` first. With *has_backoffs*, clients that are at risk also get the
    CrashLoopBackOff that recovery targets count.
    """

    def __init__(self, sweep: FailureSweep, failures: Sequence[Failure], *, has_backoffs: bool):
        self._sweep, self._baseline, self._graph = sweep, sweep.baseline, sweep.baseline.graph
        self._pods, self._has_backoffs = PodClassifier(sweep), has_backoffs
        self._used_paths = {path.name for path in sweep.baseline.model.paths if path.share}
        self._roots = {failure: roots for failure in failures if (roots := self._classify_roots(failure))}

    def choose_samples(self) -> Iterator[Failure]:
        """Yield few failures that together show each class that no run has shown, the most useful first."""
        classes = {failure: set(roots.values()) for failure, roots in self._roots.items()}
        untimed = set[_RootClass]().union(*classes.values())
        untimed.difference_update(*(classes[failure] for failure in classes if failure in self._sweep.simulated))
        while untimed:
            failure = max(classes, key=lambda failure: len(classes[failure] & untimed))
            untimed -= classes[failure]
            yield failure

    def estimate(self, failure: Failure, bound: Bound = Bound.EXPECTED) -> Damage | None:
        """Return the outcome of *failure* with estimated downtimes, or None if only a run can tell them."""
        roots, sweep = self._roots.get(failure, {}), self._sweep
        if not roots or not self._timings.keys() >= set(roots.values()):
            return None
        timings = {root: self._timings[root_class] for root, root_class in roots.items()}
        outages = _Outages(sweep, failure, timings, bound)
        graph_impact = sweep.screen.impact(failure.nodes)
        observed = list(map(outages.build_impact, sorted(graph_impact.down | graph_impact.at_risk)))
        if self._has_backoffs and bound is not Bound.SHORTEST:
            backoffs = CrashBackoffs(self._baseline, sweep.begin_s, outages.list_intervals())
            observed = [self._with_backoff(impact, backoffs, bound) for impact in observed]
        observed += predict_failovers(self._baseline, failure.nodes, graph_impact.down)
        impacts = find_impacts(observed, sweep.classifier, sweep.namespace)
        return replace(sweep.predict(failure), method=EvaluationMethod.ESTIMATED, impacts=impacts)

    def _with_backoff(self, impact: Impact, backoffs: CrashBackoffs, bound: Bound) -> Impact:
        if impact.extensions:
            return replace(impact, extensions=(self._with_backoff(impact.extensions[0], backoffs, bound),))
        if impact.is_down or impact.is_permanent or impact.outage is None:
            return impact
        backoff_s = self._max_backoff_s if bound is Bound.LONGEST else backoffs.find_delay_s(impact.vertex)
        return replace(impact, outage=replace(impact.outage, crash_backoff_s=backoff_s))

    @cached_property
    def _max_backoff_s(self) -> float:
        kubelet = self._baseline.model.kubelet
        return kubelet.crash_backoff_cap_s + kubelet.restart_s + self._pods.find_slowest_start_s()

    # ---- which failures have an estimate ------------------------------------------------------------------------

    def _classify_roots(self, failure: Failure) -> dict[Vertex, _RootClass]:
        """Return the class of each root of *failure*, or nothing if these do not decide its downtimes."""
        screen, nodes = self._sweep.screen, failure.nodes
        failed = screen.find_failed_groups(nodes)
        if not failed or not all(map(self._only_relays, self._graph.with_dependents(failed))):
            return {}
        if screen.has_work(nodes) or self._sweep.may_hide_harm(failure):
            return {}
        awaited, roots = screen.find_awaited_pods(nodes), {}
        for root in sorted({root for vertex in failed for root in self._graph.services_selecting(vertex) or [vertex]}):
            pods = self._baseline.intrinsic.pods(root)
            is_plain = root in failed and root in screen.impact(nodes).down and awaited.issuperset(pods)
            classes = self._pods.classify(nodes[0], pods) if is_plain else None
            if not classes:
                return {}
            service = self._baseline.intrinsic.services[root.key] if root.kind == SERVICE else None
            roots[root] = _RootClass(frozenset(classes), (len(pods), service and service.publish_not_ready_addresses))
        return roots if self._later_pods.all_pods_fit(nodes) else {}

    def _only_relays(self, vertex: Vertex) -> bool:
        """Return True if *vertex* is healthy, and its callers are down exactly while it is, whatever else fails."""
        graph = self._graph
        is_workload = vertex in graph.workloads
        is_used_path = vertex.kind == PATH and vertex.name in self._used_paths
        if not (is_workload or is_used_path or vertex.kind == SERVICE) or len(graph.backends.get(vertex, ())) > 1:
            return False
        if not self._baseline.is_unaffected(vertex) or vertex in graph.redundant_members:
            return False
        edges = (edge for caller in graph.direct_dependents(vertex) for edge in graph.direct_dependencies(caller))
        is_relay = is_selector if is_workload else _is_plain_call
        return all(is_relay(edge) for edge in edges if edge.target == vertex)

    @cached_property
    def _later_pods(self) -> LaterPods:
        return LaterPods(self._sweep.start.state, self._sweep.start.case)

    # ---- what the runs show -------------------------------------------------------------------------------------

    @cached_property
    def _timings(self) -> dict[_RootClass, _Timing]:
        """The timing of each class whose simulated members agree."""
        samples = defaultdict[_RootClass, list[Impact]](list)
        for failure, roots in self._roots.items():
            for impact in self._sweep.simulated[failure].down if failure in self._sweep.simulated else ():
                if impact.vertex in roots:
                    samples[roots[impact.vertex]].append(impact.own_part or impact)
        timings = {root_class: self._summarise(root_class, impacts) for root_class, impacts in samples.items()}
        return {root_class: timing for root_class, timing in timings.items() if timing}

    def _summarise(self, root_class: _RootClass, samples: Sequence[Impact]) -> _Timing | None:
        """Return the timing of the longest of *samples*, or None if anything but their class has decided one."""
        earliest_s = min(self._sweep.duration_s or math.inf, *(pod.toleration_s for pod in root_class.pods))
        jitter_s, timings = max(pod.jitter_s for pod in root_class.pods), []
        for sample in samples:
            outage, reason = sample.outage, sample.reason
            if not (outage and isinstance(reason, Reason) and _is_general(reason)) or len(outage.intervals) > 1:
                return None
            if sample.downtime_s is None or sample.downtime_s < earliest_s or outage.start_s > self._sweep.begin_s:
                return None
            timings.append(_Timing(outage, reason, MARGIN_S + MARGIN_RATIO * outage.observed_s + jitter_s))
        timings.sort(key=lambda timing: timing.outage.downtime_s)
        shortest, longest = timings[0].outage, timings[-1].outage
        spread_s = longest.observed_s - shortest.observed_s
        if shortest.is_permanent != longest.is_permanent or spread_s > timings[-1].margin_s:
            return None
        return timings[-1]._replace(margin_s=timings[-1].margin_s + spread_s)


class _Outages:
    """The outages in the *failure* of a node whose roots have these *timings*."""

    def __init__(self, sweep: FailureSweep, failure: Failure, timings: Mapping[Vertex, _Timing], bound: Bound):
        self._graph, self._timings, self._bound = sweep.baseline.graph, timings, bound
        self._begin_s, self._horizon_s = sweep.begin_s, sweep.baseline.timeline.horizon_s
        self._place = describe_node_location(failure.name)
        self._downtimes_s = {
            root: max(1.0, timing.outage.downtime_s + bound * timing.margin_s) for root, timing in timings.items()
        }
        self._reach = {root: propagate_failure(self._graph, [root]) | {root: FAILS} for root in timings}
        # The root that keeps each vertex in each state the longest.
        self._causes: dict[tuple[Vertex, int], Vertex] = {}
        for root in sorted(timings, key=self._downtimes_s.__getitem__):
            self._causes.update(dict.fromkeys(self._reach[root].items(), root))

    def list_intervals(self) -> dict[Vertex, HealthInterval]:
        """Return the period in which each object is certainly down."""
        certain = (vertex for vertex, state in self._causes if state == FAILS)
        return {
            vertex: self._build_outage(vertex, self._causes[vertex, FAILS], FAILS).intervals[0] for vertex in certain
        }

    def build_impact(self, vertex: Vertex) -> Impact:
        """Return the outage of *vertex*, divided among its causes as a run divides it."""
        cause, risk = self._causes.get((vertex, FAILS)), self._causes.get((vertex, MAY_FAIL))
        if cause is None:
            return self._attribute(vertex, self._causes[vertex, MAY_FAIL], MAY_FAIL)
        impact = self._attribute(vertex, cause, FAILS)
        if vertex in self._timings:
            impact = replace(impact, reason=_relocate(self._timings[vertex].reason, self._place), dependency=None)
            if self._downtimes_s[cause] >= self._downtimes_s[vertex] + MIN_PROLONGATION_S:
                own = self._build_outage(vertex, vertex, FAILS)
                impact = replace(impact, own_outage=None if own.is_permanent else own)
            if impact.own_outage is None:
                impact = replace(impact, origin=None)
        # Even a moment at risk after the outage can add a CrashLoopBackOff.
        if risk and (self._downtimes_s[risk] > self._downtimes_s[cause] or self._bound is Bound.LONGEST):
            extension = self._attribute(vertex, risk, MAY_FAIL, after_s=self._downtimes_s[cause])
            impact = replace(impact, extensions=(extension,))
        return impact

    def _attribute(self, vertex: Vertex, root: Vertex, state: int, after_s: float = 0.0) -> Impact:
        """Return the impact of *root* on *vertex*, from *after_s* into the failure."""
        outage, reach = self._build_outage(vertex, root, state, after_s), self._reach[root]
        callers = (vertex, *self._graph.backends.get(vertex, ()))
        edges = (edge for caller in callers for edge in self._graph.direct_dependencies(caller))
        calls = (edge for edge in edges if reach.get(edge.target, 0) >= state and not is_selector(edge))
        return Impact(
            ObjectRef(*vertex),
            Effect.DOWN if state == FAILS else Effect.AT_RISK,
            next(map(explain_dependency, calls), ""),
            downtime_s=outage.downtime_s,
            dependency=ObjectRef(*root),
            origin=ObjectRef(*root),
            outage=outage,
            estimate_margin_s=self._timings[root].margin_s,
        )

    def _build_outage(self, vertex: Vertex, root: Vertex, state: int, after_s: float = 0.0) -> Outage:
        to_s = min(self._begin_s + self._downtimes_s[root], self._horizon_s)
        return Outage(
            vertex=vertex,
            intervals=(HealthInterval(min(self._begin_s + after_s, to_s), to_s, state),),
            is_permanent=to_s == self._horizon_s,
            is_direct=state == FAILS and vertex in self._timings,
            detection_margin_s=0.0 if after_s else self._timings[root].outage.detection_margin_s,
        )


def _is_plain_call(edge: Dependency) -> bool:
    """Return True if the source of *edge* fails exactly while the target is down, and its own pods carry on."""
    has_conditions = edge.group or edge.pods or edge.onward or edge.older_than_s is not None
    return edge.kind == ANSWER and not (has_conditions or edge.affects_pods or edge.is_startup_dependency)


def _is_general(reason: Reason) -> bool:
    """Return True if *reason* holds for a whole class, because it names no object, event or message of its run."""
    parts = reason.details.get("reasons", ())
    return not reason.object and reason.details.keys() <= GENERAL_DETAILS and all(map(_is_general, parts))


def _relocate(reason: Reason, place: str) -> Reason:
    """Return a general *reason* for the failure at another *place*."""
    if parts := reason.details.get("reasons"):
        return reason.with_details(reasons=tuple(_relocate(part, place) for part in parts))
    return reason.with_details(place=place) if "place" in reason.details else reason
