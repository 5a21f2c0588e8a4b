"""Index the outages that the evaluator found in a run by Service, workload or quorum, with the pods behind each."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from math import inf
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.failures.outage.comparison import SweepImpacts, compare_sweeps
from gxsim.analysis.failures.outage.find_impacts import outage_impacts
from gxsim.analysis.failures.outage.impact import Impact, ImpactClass
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.kube.state import NO_OWNER, pod_top_owner, pod_top_owners
from gxsim.kube.state.selection import all_member_pods, long_running_services, workloads_without_service
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.k8s.names import split_key
from gxsim.model.spec.fault import Fault, FaultEffect
from gxsim.simulation.dependencies import graph
from gxsim.simulation.dependencies.endpoints import ServiceSeries, ready_series, series_since
from gxsim.simulation.dependencies.graph import SERVICE, Vertex, group_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, evaluated_groups
from gxsim.simulation.results.health import count_dependents
from gxsim.util.grouping import group_by

WORKLOAD, QUORUM, CONTROL_PLANE = "workload", "majority", "control plane"


class OutageSubject(NamedTuple):
    """Something that can have an outage: a Service, a workload without one, a quorum or the control plane."""

    kind: str
    name: str


API = OutageSubject(CONTROL_PLANE, "the control plane")


class RunSubjects:
    """The subjects of a *run*.

    ``pods`` maps each subject to its pod rows, and ``series`` to its serving pods over time. The series of a quorum is
    1 while it holds.
    """

    def __init__(self, run: ObservedRun):
        self.run, health = run, run.health
        self.health, self.timeline, self.state, self.from_s = health, run.timeline, run.state, run.from_s
        services = {name: all_member_pods(periods) for name, periods in long_running_services(self.state).items()}
        workloads = workloads_without_service(self.state)
        self.pods = {OutageSubject(SERVICE, name): pods for name, pods in services.items()}
        self.pods |= {OutageSubject(WORKLOAD, name): pods for name, pods in workloads.items()}
        long_running = (series for series in health.services if series.name in services)
        self.series = {OutageSubject(SERVICE, series.name): series for series in long_running}
        for series in ready_series(self.timeline, workloads):
            self.series[OutageSubject(WORKLOAD, series.name)] = series
        for name, votes in evaluated_groups(health):
            has_quorum = (votes.up >= votes.quorum).astype(np.int64)
            subject = OutageSubject(QUORUM, name)
            self.pods[subject] = list(health.intrinsic.pods(group_vertex(name)))
            self.series[subject] = ServiceSeries(
                name=name,
                answering_at_start=int(has_quorum[0]),
                times_s=votes.times_s,
                believed=has_quorum,
                answering=has_quorum,
            )

    @classmethod
    def simulate(
        cls, start: SimulationStart, spec: RunSpec, from_s: float, actions: Sequence[Fault] = ()
    ) -> RunSubjects:
        """Simulate *spec* with the operator's *actions*. Raise ScenarioError if a target does not exist."""
        timeline = next(simulate_failures(start, actions, [spec])).timeline
        return cls(ObservedRun(start, Health(timeline, start.case.model), from_s))

    @cached_property
    def by_vertex(self) -> dict[Vertex, OutageSubject]:
        return {self.vertex(subject): subject for subject in self.series}

    @cached_property
    def by_subject(self) -> dict[OutageSubject, Outage]:
        """The certain outage of each subject that has one, new or pre-existing."""
        certain = (outage for outage in self.run.outages if outage.is_certain)
        return {self.by_vertex[outage.vertex]: outage for outage in certain if outage.vertex in self.by_vertex}

    @cached_property
    def impacts(self) -> list[Impact]:
        """The outages of the run with their causes."""
        return list(outage_impacts(self.run.outages, self.health))

    @cached_property
    def downtime_s(self) -> dict[OutageSubject, float]:
        """Downtime per affected subject, longest first; inf if it never recovers."""
        downtimes_s = ((subject, outage.downtime_s) for subject, outage in self.by_subject.items())
        return dict(sorted(downtimes_s, key=lambda entry: (-np.round(entry[1] / 60), entry[0])))

    def downtime_after_s(self, subject: OutageSubject, from_s: float) -> float:
        """Return the downtime of *subject* after *from_s*; inf if it never recovers."""
        intervals = self.by_subject[subject].intervals if subject in self.by_subject else ()
        remaining = [interval for interval in intervals if interval.to_s > from_s]
        if remaining and remaining[-1].to_s >= self.timeline.horizon_s:
            return inf
        return sum((interval.to_s - max(interval.from_s, from_s) for interval in remaining), 0.0)

    def was_up_before(self, subject: OutageSubject) -> bool:
        """Return True if *subject* was up just before ``from_s``."""
        return subject in self.series and series_since(self.series[subject], self.from_s).answering_at_start > 0

    def is_desired(self, subject: OutageSubject) -> bool:
        """Return False if all workloads of *subject* are deleted or scaled to 0 by the end of the run."""
        rows = {pod_top_owner(self.state, pod) for pod in self.pods[subject]}
        existing = (self.state.owners[row] for row in rows - {NO_OWNER} if not self.state.owners[row].deleted)
        return NO_OWNER in rows or any(owner.replicas or owner.kind == "DaemonSet" for owner in existing)

    def workloads(self, subject: OutageSubject) -> list[tuple[str, str, str]]:
        """Return the (kind, namespace, name) of each workload that owns pods of *subject*."""
        rows = dict.fromkeys(pod_top_owner(self.state, pod) for pod in self.pods.get(subject, ()))
        return [self.state.owners[row].full_key for row in rows if row != NO_OWNER]

    def is_implied(self, subject: OutageSubject) -> bool:
        """Return True if another subject reports the same outage better.

        A quorum is implied by a Service or workload that is down and has all its members. A Service or workload is
        implied by a quorum that it belongs to, if it is down only for lack of a dependency or covers just part of the
        group.
        """
        subject_pods = set(self.pods[subject])
        if subject.kind == QUORUM:
            direct = (other for other, outage in self.by_subject.items() if outage.is_direct)
            return any(subject_pods <= set(self.pods[other]) for other in direct if other.kind != QUORUM)
        quorums = {quorum for pod in subject_pods for quorum in self._quorums_by_pod.get(pod, ())}
        if subject in self.by_subject and not self.by_subject[subject].is_direct:
            return any(quorum in self.by_subject for quorum in quorums)
        workloads = {pod_top_owner(self.state, pod) for pod in subject_pods}
        larger = (self.pods[quorum] for quorum in quorums if subject_pods < set(self.pods[quorum]))
        return any(workloads < {pod_top_owner(self.state, pod) for pod in pods} for pods in larger)

    @cached_property
    def _quorums_by_pod(self) -> dict[int, list[OutageSubject]]:
        quorums: dict[int, list[OutageSubject]] = {}
        for quorum in (subject for subject in self.pods if subject.kind == QUORUM):
            for pod in self.pods[quorum]:
                quorums.setdefault(pod, []).append(quorum)
        return quorums

    def find_root_causes(self, subjects: Sequence[OutageSubject]) -> dict[OutageSubject, OutageSubject]:
        """Map each of *subjects* that is down only because another of them is down to that root cause."""
        by_vertex = {self.vertex(subject): subject for subject in subjects}
        root_causes = {}
        for impact in self.impacts:
            subject, needed = by_vertex.get(impact.vertex), impact.dependency
            cause = by_vertex.get(Vertex(needed.kind, needed.namespace, needed.name)) if needed else None
            if subject and cause and impact.outage:
                has_own_cause = impact.outage.is_direct and not set(self.pods[subject]).isdisjoint(self.pods[cause])
                if not has_own_cause:
                    root_causes[subject] = cause
        resolved = {subject: root_causes.get(cause, cause) for subject, cause in root_causes.items()}
        return {subject: cause for subject, cause in resolved.items() if cause not in root_causes}

    def sort_by_dependents(
        self, subjects: Sequence[OutageSubject], root_causes: Mapping[OutageSubject, OutageSubject]
    ) -> list[OutageSubject]:
        """Sort *subjects* by how many objects fail because of each, most first. Those with a root cause come last."""
        counts = count_dependents(self.health, self.from_s) if subjects[1:] else Counter[str]()
        counts |= Counter(self.vertex(cause).qualified_name for cause in root_causes.values())
        return sorted(
            subjects, key=lambda subject: (subject in root_causes, -counts[self.vertex(subject).qualified_name])
        )

    def impact_class(self, subject: OutageSubject, classifier: ImpactClassifier) -> ImpactClass:
        """Return the class of the outage of *subject*."""
        if subject == API:
            return ImpactClass.CRITICAL
        return classifier.classify_outage(self.vertex(subject), is_permanent=self.downtime_s.get(subject) == inf)

    def count_hosts(self, subject: OutageSubject, classifier: ImpactClassifier) -> int:
        """Count the hosts that are unreachable without *subject*."""
        return classifier.count_hosts(self.vertex(subject)) if subject.kind == SERVICE else 0

    def vertex(self, subject: OutageSubject) -> Vertex:
        """Return the vertex of *subject* in the dependency graph."""
        if subject == API:
            return graph.CONTROL_PLANE
        if subject.kind == QUORUM:
            return group_vertex(subject.name)
        if subject.kind == WORKLOAD:
            return self.health.intrinsic.pod_workloads[self.pods[subject][0]]
        return Vertex(SERVICE, *split_key(subject.name))

    def faulted_nodes(self, *effects: FaultEffect) -> set[int]:
        """Return the rows of the nodes that a fault with one of *effects* targets."""
        names = (name for event in self.timeline.fault_events if event.effect in effects for name in event.targets)
        return {self.state.node_index[name] for name in names if name in self.state.node_index}

    def worse_than(self, other: RunSubjects) -> list[str]:
        """Return the names of the Services, workloads and quorums that fare worse in this run than in *other*.

        An outage that begins before the failure only here counts too.
        """
        before, after = ([replace(impact, is_preexisting=False) for impact in run.impacts] for run in (other, self))
        worse = {regression.after.vertex for regression in compare_sweeps(SweepImpacts(before), SweepImpacts(after))}
        return [
            subject.name
            for subject in self.downtime_s
            if self.vertex(subject) in worse or (other.was_up_before(subject) and not self.was_up_before(subject))
        ]

    def unready_pods(self, workload: ObjectTarget) -> list[int]:
        """Return the rows of the pods of *workload* that are not serving just before ``from_s``."""
        return self._unready_pods.get((workload.kind, workload.namespace, workload.name), [])

    @cached_property
    def _unready_pods(self) -> dict[tuple[str, str, str], list[int]]:
        before_s, owners = float(np.nextafter(self.from_s, 0.0)), pod_top_owners(self.state)
        exists, terminating, serving = (
            self.timeline.at(name, before_s) > 0 for name in ("pod_exists", "pod_terminating", "pod_serving")
        )
        unready = np.flatnonzero((owners != NO_OWNER) & exists & ~terminating & ~serving).tolist()
        return group_by(unready, lambda pod: self.state.owners[owners[pod]].workload.full_key)
