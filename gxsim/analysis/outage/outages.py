"""The outages of one run together with the pods behind them, for comparing a run with and without a fix."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from math import inf
from typing import NamedTuple

import numpy as np

from gxsim.analysis.core.runner import RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.outage.impact import ImpactClass
from gxsim.analysis.outage.impact_classes import ImpactClassifier
from gxsim.kube.state import NO_OWNER, PENDING, PHASE_RUNNING, pod_top_owner, pod_top_owners
from gxsim.kube.state.selection import all_member_pods, long_running_services, workloads_without_service
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.k8s.names import split_key
from gxsim.model.spec.dependencies import ALIVE, READY
from gxsim.model.spec.fault import Fault, FaultEffect
from gxsim.simulation.dependencies import graph
from gxsim.simulation.dependencies.endpoints import ServiceSeries, ready_series, series_since
from gxsim.simulation.dependencies.graph import SERVICE, Dependency, Vertex, group_vertex
from gxsim.simulation.dependencies.health import Health, HealthInterval
from gxsim.simulation.dependencies.outages import Baseline, Outage, api_status, evaluated_groups, find_outages
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.dependencies.root_cause import RootCauseFinder
from gxsim.simulation.results.health import count_dependents
from gxsim.simulation.results.services import time_in_condition
from gxsim.util.kernels.intervals import at, durations

WORKLOAD, QUORUM, CONTROL_PLANE = "workload", "majority", "control plane"
DOWNTIME_NOISE_S = 30.0  # assumed: random timing alone can change a downtime by this much
REPLICA_NOISE_S = 120.0  # assumed: event order alone can leave a workload with fewer pods for this long


class OutageSubject(NamedTuple):
    """Something that can have an outage: a Service, a workload without one, a quorum or the control plane."""

    kind: str
    name: str


API = OutageSubject(CONTROL_PLANE, "the control plane")


class RunOutages:
    """The outages in one run from *from_s* on.

    ``pods`` maps each subject to its pod rows, and ``series`` to its serving pods over time. The series of a quorum is
    1 while it holds.
    """

    def __init__(self, health: Health, from_s: float, baseline: Baseline = None):
        self.baseline = baseline
        self.health, self.timeline, self.state, self.from_s = health, health.timeline, health.timeline.state, from_s
        services = {name: all_member_pods(periods) for name, periods in long_running_services(self.state).items()}
        workloads = workloads_without_service(self.state)
        self.pods = {OutageSubject(SERVICE, name): pods for name, pods in services.items()}
        self.pods |= {OutageSubject(WORKLOAD, name): pods for name, pods in workloads.items()}
        self.series = {
            OutageSubject(SERVICE, series.name): series for series in health.services if series.name in services
        }
        self.series |= {
            OutageSubject(WORKLOAD, series.name): series for series in ready_series(self.timeline, workloads)
        }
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
    ) -> RunOutages:
        """Simulate *spec* with the operator's *actions*. Raise ScenarioError if a target does not exist."""
        return cls(Health(next(simulate_failures(start, actions, [spec])).timeline, start.case.model), from_s)

    @cached_property
    def by_subject(self) -> dict[OutageSubject, Outage]:
        """The outage of each subject that has one, new or pre-existing."""
        subjects = {self.vertex(subject): subject for subject in self.series}
        outages = find_outages(
            self.health, self.baseline, from_s=self.from_s, vertices=subjects, include_preexisting=True
        )
        return {subjects[outage.vertex]: outage for outage in outages}

    @cached_property
    def downtime_s(self) -> dict[OutageSubject, float]:
        """Downtime per affected subject, longest first; inf if it never recovers."""
        downtimes_s = ((subject, outage.downtime_s) for subject, outage in self.by_subject.items())
        return dict(sorted(downtimes_s, key=lambda entry: (-np.round(entry[1] / 60), entry[0])))

    def downtime_after_s(self, subject: OutageSubject, from_s: float) -> float:
        """Return the downtime of *subject* after *from_s*; inf if it never recovers."""
        outage = self.by_subject.get(subject)
        return self._sum_downtime_s(outage.intervals if outage else (), from_s)

    @property
    def api_downtime_s(self) -> float:
        """Downtime of the Kubernetes API; inf if it never recovers."""
        return self._sum_downtime_s(self.health.unhealthy_intervals(api_status(self.health)), self.from_s)

    @property
    def controller_downtime_s(self) -> float:
        """Time without controllers or scheduler, including leader elections; inf if they never recover."""
        return self._sum_downtime_s(
            self.health.unhealthy_intervals(self.health.intrinsic(graph.CONTROL_PLANE)), self.from_s
        )

    def _sum_downtime_s(self, intervals: Iterable[HealthInterval], from_s: float) -> float:
        """Sum the parts of *intervals* after *from_s*; inf if the last one reaches the end of the run."""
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
        owners = [self.state.owners[row] for row in rows - {NO_OWNER}]
        return NO_OWNER in rows or any(
            not owner.deleted and (owner.replicas or owner.kind == "DaemonSet") for owner in owners
        )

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
        groups = (self.pods[quorum] for quorum in quorums)
        return any(
            subject_pods < set(pods) and workloads < {pod_top_owner(self.state, pod) for pod in pods} for pods in groups
        )

    @cached_property
    def _quorums_by_pod(self) -> dict[int, list[OutageSubject]]:
        quorums: dict[int, list[OutageSubject]] = {}
        for quorum in (subject for subject in self.pods if subject.kind == QUORUM):
            for pod in self.pods[quorum]:
                quorums.setdefault(pod, []).append(quorum)
        return quorums

    def find_root_causes(self, subjects: Sequence[OutageSubject]) -> dict[OutageSubject, OutageSubject]:
        """Map each of *subjects* that is down only because another of them is down to that root cause.

        Such a subject either has endpoints but lacks a dependency, or has pods that a failed dependency keeps unready
        through a probe. The latter is checked at the start and in the middle of its outage.
        """
        finder, root_causes = RootCauseFinder(self.health), dict[OutageSubject, OutageSubject]()
        by_vertex = {self.vertex(subject): subject for subject in subjects}
        for subject in subjects:
            if (outage := self.by_subject.get(subject)) and not outage.is_direct:
                links = reversed(finder.chain(outage.vertex, outage.start_s)[1:])
                if root := next((by_vertex[link.vertex] for link in links if link.vertex in by_vertex), None):
                    root_causes[subject] = root
                continue
            series, pods = series_since(self.series[subject], self.from_s), set(self.pods[subject])
            _, begin_s, end_s = time_in_condition(series, series.answering == 0, self.timeline.horizon_s)
            workloads = {self.health.intrinsic.pod_workloads[pod] for pod in pods}
            if begin_s is None or len(workloads) != 1:
                continue
            times_s = begin_s, (begin_s + (end_s or self.timeline.horizon_s)) / 2
            unmet = (
                dependency
                for dependency in self.health.graph.direct_dependencies(*workloads)
                if self._keeps_pods_unready(dependency, times_s)
            )
            chains = (reversed(finder.chain(dependency.target, begin_s)) for dependency in unmet)
            others = (by_vertex.get(reason.vertex) for chain in chains for reason in chain)
            if root_cause := next((other for other in others if other and pods.isdisjoint(self.pods[other])), None):
                root_causes[subject] = root_cause
        resolved = {subject: root_causes.get(cause, cause) for subject, cause in root_causes.items()}
        return {subject: cause for subject, cause in resolved.items() if cause not in root_causes}

    def _keeps_pods_unready(self, dependency: Dependency, times_s: Sequence[float]) -> bool:
        """Return True if the failed *dependency* keeps all pods of its source unready at each of *times_s*."""
        if (
            not dependency.is_certain
            or dependency.group
            or (dependency.kind not in (READY, ALIVE) and dependency.ends_after_s is None)
        ):
            return False
        target, allowed_s = self.health.states.overall(dependency.target), dependency.older_than_s or 0.0
        return all(target.at(time_s) == FAILS and target.since_s(time_s) + allowed_s <= time_s for time_s in times_s)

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
        if subject.kind == QUORUM:
            return group_vertex(subject.name)
        if subject.kind == WORKLOAD:
            return self.health.intrinsic.pod_workloads[self.pods[subject][0]]
        return Vertex(SERVICE, *split_key(subject.name))

    def nodes_before(self, subject: OutageSubject) -> dict[int, int]:
        """Map each scheduled pod of *subject* to its node just before ``from_s``, as rows."""
        return {pod: node for pod in self.pods.get(subject, ()) if (node := self._nodes_before[pod]) != PENDING}

    @cached_property
    def _nodes_before(self) -> list[int]:
        """The node row of each pod just before ``from_s``; PENDING if it was absent, ended or unscheduled."""
        before_s = float(np.nextafter(self.from_s, 0.0))
        exists, terminating, nodes = (
            self.timeline.at(name, before_s) for name in ("pod_exists", "pod_terminating", "pod_node")
        )
        is_active = (exists > 0) & (terminating == 0) & (self.timeline.at("pod_phase", before_s) <= PHASE_RUNNING)
        return list(np.where(is_active, nodes, PENDING).tolist())

    def faulted_nodes(self, *effects: FaultEffect) -> set[int]:
        """Return the rows of the nodes that a fault with one of *effects* targets."""
        names = (name for event in self.timeline.fault_events if event.effect in effects for name in event.targets)
        return {self.state.node_index[name] for name in names if name in self.state.node_index}

    def worse_than(self, other: RunOutages) -> list[str]:
        """Return the names of the Services, workloads and quorums that fare worse in this run than in *other*.

        Each is down only here, is down for more than ``DOWNTIME_NOISE_S`` longer, or never recovers and is already down
        before the failure, unlike in *other*.
        """
        names = []
        for subject, down_s in self.downtime_s.items():
            allowed_s = other.downtime_s[subject] + DOWNTIME_NOISE_S if subject in other.downtime_s else 0.0
            fails_earlier = down_s == inf and other.was_up_before(subject) and not self.was_up_before(subject)
            if down_s > allowed_s or fails_earlier:
                names.append(subject.name)
        return names

    def fewer_pods_than(self, other: RunOutages) -> list[str]:
        """List what has fewer ready pods than in *other*, at its minimum or for longer than ``REPLICA_NOISE_S``."""
        names = []
        for subject in (subject for subject in self.series if subject in other.series):
            new, old = (series_since(outages.series[subject], self.from_s) for outages in (self, other))
            times_s = np.union1d(new.times_s, old.times_s)
            has_fewer = at(new.times_s, new.answering, times_s) < at(old.times_s, old.answering, times_s)
            fewer_s = durations(times_s, self.timeline.horizon_s)[has_fewer].sum()
            if new.answering.min() < old.answering.min() or fewer_s > REPLICA_NOISE_S:
                names.append(subject.name)
        return names

    def unready_pods(self, workload: ObjectTarget) -> list[int]:
        """Return the rows of the pods of *workload* that are not serving just before ``from_s``."""
        return self._unready_pods.get((workload.kind, workload.namespace, workload.name), [])

    @cached_property
    def _unready_pods(self) -> dict[tuple[str, str, str], list[int]]:
        before_s, owners = float(np.nextafter(self.from_s, 0.0)), pod_top_owners(self.state)
        exists, terminating, serving = (
            self.timeline.at(name, before_s) > 0 for name in ("pod_exists", "pod_terminating", "pod_serving")
        )
        pods: dict[tuple[str, str, str], list[int]] = {}
        for pod in np.flatnonzero((owners != NO_OWNER) & exists & ~terminating & ~serving).tolist():
            pods.setdefault(self.state.owners[owners[pod]].workload.full_key, []).append(pod)
        return pods
