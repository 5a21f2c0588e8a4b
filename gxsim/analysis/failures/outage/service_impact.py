"""Find the Services that each standard failure takes down, with as few runs as give the same answer.

Node and zone failures of large clusters are screened where the graph is exact. Failing pods stay where they are and
harm only their dependents, so pod failures that reach no common Service share one run of a few seconds. Everything else
gets a full run, including a pod failure with delayed effects, such as a failing probe.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property, partial
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.runs.failures import BEGIN_S, Failure, FailureKind
from gxsim.analysis.base.runs.runner import SimulationStart, has_slow_links
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.failures.outage.failure_sweep import MAX_EXHAUSTIVE, FailureSweep, build_faults
from gxsim.analysis.failures.outage.standard_failures import DURATION_S, WARM_UP_S, standard_failures
from gxsim.kube.state.selection import long_running_services
from gxsim.model.k8s.names import is_in_namespace
from gxsim.model.spec.dependencies import ALIVE, READY
from gxsim.simulation.dependencies.graph import GROUP, SERVICE, Vertex, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, find_outages
from gxsim.simulation.dependencies.propagation import MAY_FAIL, WORKING, WORKS, StateSeries
from gxsim.util.progress import SIMULATE, step

SHARED_RUN_S = 2.0  # how long a shared run observes its failures; a crash-looping container exits within 1 s
Services = frozenset[str]


class ServiceImpact(NamedTuple):
    """The Services that go down at some point during a failure, and further ones that are at risk."""

    down: Services = frozenset()
    at_risk: Services = frozenset()

    @classmethod
    def from_outages(cls, outages: Iterable[Outage]) -> ServiceImpact:
        services = [outage for outage in outages if outage.vertex.kind == SERVICE]
        down = frozenset(outage.name for outage in services if outage.is_certain)
        return cls(down, frozenset(outage.name for outage in services) - down)

    def restrict_to(self, services: Services) -> ServiceImpact:
        return ServiceImpact(self.down & services, self.at_risk & services)


class ImpactCache(NamedTuple):
    """The results of pod failures, kept for reuse after a fix.

    *impacts* is keyed by the failure's title and first pod. *pods* holds the workload, key and node of each pod, and
    *baseline* the worst status of each object without a failure.
    """

    impacts: Mapping[tuple[str, str], ServiceImpact]
    pods: frozenset[tuple[Vertex, str, str]]
    baseline: Mapping[Vertex, int]

    def invalidate(self, workload: str) -> ImpactCache:
        """Return a copy in which *workload* counts as changed, even if its pods keep their names and nodes."""
        return self._replace(pods=frozenset(pod for pod in self.pods if pod[0].key != workload))


class FailureRuns:
    """Evaluate the standard ``failures`` of the cluster at *start* for the ``services`` of *namespace*.

    ``baseline_impact`` is what is down without a failure, and ``working`` holds the other Services. Results from
    *before* a fix are reused for the pod failures that reach no changed workload. *known* holds the impacts of node
    and zone failures that were simulated from ``BEGIN_S`` already.
    """

    def __init__(
        self,
        start: SimulationStart,
        namespace: str = "",
        before: ImpactCache | None = None,
        *,
        known: Mapping[Failure, ServiceImpact] | None = None,
    ):
        self.start, self.before, self.failures = start, before, standard_failures(start.settled)
        self.sweep = FailureSweep(start, duration_s=DURATION_S, warm_up_s=WARM_UP_S)
        self.baseline, self.begin_s = self.sweep.baseline, self.sweep.begin_s
        self.services = scored_services(self.baseline, namespace)
        names = {service.key for service in start.state.cluster.services if is_in_namespace(service.key, namespace)}
        self.excluded_services = names - self.services
        self.baseline_impact = _find_impact(self.baseline, self.services, self.begin_s)
        self.working = self.services - self.baseline_impact.down
        self._known = known if known and self.begin_s == BEGIN_S else {}

    def fits_in(self, budget: WorkBudget) -> bool:
        """Return True if *budget* affords all full runs. Pod failures are sorted out only if the others fit."""
        screened, estimate = self._decide_nodes(), self.sweep.estimate_work
        work = sum(estimate(failure) for failure in self.failures if not failure.pods and failure not in screened)
        if not budget.can_afford(work):
            return False
        undecided = (failure for failure in self.failures if failure not in self._shortcut_impacts)
        return budget.can_afford(work + sum(estimate(failure) for failure in undecided if failure.pods))

    def build_cache(self, impacts: Sequence[ServiceImpact] = ()) -> ImpactCache:
        """Package this cluster's *impacts*, one per failure, for reuse on a changed cluster."""
        state, states, workloads = self.start.settled, self.baseline.states, self.baseline.intrinsic.pod_workloads
        nodes = {row: node.name for row, node in enumerate(state.nodes)}
        pods = np.flatnonzero(state.pod_active).tolist()
        by_failure = zip(self.failures, impacts, strict=False)
        return ImpactCache(
            {self._cache_key(failure): impact for failure, impact in by_failure if failure.pods},
            frozenset((workloads[pod], state.pod_key(pod), nodes.get(state.pod_node[pod], "")) for pod in pods),
            {vertex: _worst_status(states.overall(vertex), self.begin_s) for vertex in self.baseline.graph.vertices},
        )

    def _cache_key(self, failure: Failure) -> tuple[str, str]:
        return failure.title, self.start.settled.pod_key(failure.pods[0])

    def _reuse_cached(self, failures: Iterable[Failure]) -> Iterator[tuple[Failure, ServiceImpact]]:
        """Yield each of the pod *failures* that the change to the cluster cannot affect, with its cached impact.

        That is so if neither the failed pods nor anything that depends on them belongs to a changed workload.
        """
        if self.before is None:
            return
        current, graph = self.build_cache(), self.baseline.graph
        if any(self.before.baseline.get(vertex, state) != state for vertex, state in current.baseline.items()):
            return
        workloads = {workload for workload, _, _ in current.pods ^ self.before.pods}
        changed = {*vertices for vertices in self._vertices_by_pod.values() if not workloads.isdisjoint(vertices)}
        for failure in failures:
            reached = graph.with_dependents(vertex for pod in failure.pods for vertex in self._vertices_by_pod[pod])
            if changed.isdisjoint(reached) and self._cache_key(failure) in self.before.impacts:
                yield failure, self.before.impacts[self._cache_key(failure)]

    def evaluate(self) -> list[ServiceImpact]:
        """Return, for each of ``failures`` in order, the working Services that it takes down or puts at risk."""
        results = self._shortcut_impacts | self._decide_nodes()
        remaining = [failure for failure in self.failures if failure not in results]
        simulated = self.sweep.map(partial(simulate_impact, services=self.working), remaining)
        with step(SIMULATE, "standard failures") as progress:
            for done, (failure, impact) in enumerate(zip(remaining, simulated, strict=True), 1):
                results[failure] = impact
                progress.advance(done, len(remaining))
        return [results[failure] for failure in self.failures]

    def _decide_nodes(self) -> dict[Failure, ServiceImpact]:
        """Return the impacts of the node and zone failures that are known, or that the graph predicts exactly.

        The graph is not used in small clusters.
        """
        is_large = sum(failure.kind == FailureKind.NODE for failure in self.failures) > MAX_EXHAUSTIVE
        results = {failure: impact.restrict_to(self.working) for failure, impact in self._known.items()}
        for failure in self.failures if is_large else ():
            if failure in results:
                continue
            if failure.kind in (FailureKind.NODE, FailureKind.ZONE) and self.sweep.screen.is_exact(failure.nodes):
                down = self.sweep.screen.impact(failure.nodes).down
                services = {vertex.key for vertex in down if vertex.kind == SERVICE}
                results[failure] = ServiceImpact(self.working & services)
        return results

    def dependent_services(self, pods: Iterable[int]) -> Services:
        """Return the Services that contain one of *pods* or depend on one, directly or indirectly."""
        return self._services_depending_on({vertex for pod in pods for vertex in self._vertices_by_pod[pod]})

    def _services_depending_on(self, vertices: Iterable[Vertex]) -> Services:
        """Return the Services among *vertices* and their dependents."""
        reached = self.baseline.graph.with_dependents(vertices)
        return frozenset(vertex.key for vertex in reached if vertex.kind == SERVICE)

    @cached_property
    def _vertices_by_pod(self) -> Mapping[int, list[Vertex]]:
        """The workload, Services and consensus groups that contain each pod."""
        intrinsic, graph = self.baseline.intrinsic, self.baseline.graph
        by_pod = defaultdict(list, {pod: [workload] for pod, workload in enumerate(intrinsic.pod_workloads)})
        for vertex in (*graph.vertices_by_kind(SERVICE), *graph.vertices_by_kind(GROUP)):
            for pod in intrinsic.pods(vertex):
                by_pod[pod].append(vertex)
        return by_pod

    @cached_property
    def _last_change_s(self) -> dict[str, float]:
        """The last time that each working Service, or a pod that it depends on, changes in the baseline."""
        baseline, serving = self.baseline, self.baseline.timeline.changes("pod_serving")
        pod_changes_s = np.zeros(len(baseline.intrinsic.pod_workloads))
        np.maximum.at(pod_changes_s, serving.rows, serving.times_s)
        np.maximum.at(pod_changes_s, baseline.intrinsic.serving_changes[1], baseline.intrinsic.serving_changes[0])
        last_s = {name: float(baseline.states.overall(service_vertex(name)).times_s[-1]) for name in self.working}
        for pod in np.flatnonzero(pod_changes_s).tolist():
            for name in self.dependent_services([pod]) & self.working:
                last_s[name] = max(last_s[name], float(pod_changes_s[pod]))
        return last_s

    @cached_property
    def _shortcut_impacts(self) -> dict[Failure, ServiceImpact]:
        """The impact of each failure that needs no full run of its own.

        It affects no working Service, is cached, or is decided by a short run that it shares with unrelated pod
        failures.
        """
        if not self.working:
            return dict.fromkeys(self.failures, ServiceImpact())
        changing = {name for name, time_s in self._last_change_s.items() if time_s >= self.begin_s}
        reaches = {failure: self.dependent_services(failure.pods) for failure in self.failures if failure.pods}
        if changing:  # their new pods may need a webhook, which the graph does not show
            webhooks_of = self.start.state.cluster.webhooks_calling
            reaches = {failure: reach for failure, reach in reaches.items() if not any(webhooks_of(sorted(reach)))}
        reaches = {failure: reach & self.working for failure, reach in reaches.items()}
        impacts = {failure: ServiceImpact() for failure, reach in reaches.items() if not reach}
        impacts.update(self._reuse_cached(failure for failure, reach in reaches.items() if changing.isdisjoint(reach)))
        runs = _batch_disjoint({failure: reach for failure, reach in reaches.items() if failure not in impacts})
        with step(SIMULATE, "pod failures") as progress:
            for done, (failures, services) in enumerate(runs):
                progress.advance(done, len(runs))
                impact, undecided = self._simulate_shared_run(failures, services)
                undecided = (undecided | changing) - impact.down
                for failure in failures:
                    if undecided.isdisjoint(reaches[failure]):
                        impacts[failure] = impact.restrict_to(reaches[failure])
        return impacts

    def _simulate_shared_run(self, failures: Sequence[Failure], services: set[str]) -> tuple[ServiceImpact, Services]:
        """Inject *failures* into one short run.

        Return their impact on *services*, and the Services that may fail later.
        """
        at_s = min(self.begin_s, max(self._last_change_s[name] for name in services) + SHARED_RUN_S)
        merged = _merge_pod_failures(failures)
        faults = [fault for failure in merged for fault in build_faults(self.start.settled, failure, at_s, DURATION_S)]
        health = self.sweep.run(faults, at_s + SHARED_RUN_S)
        return _find_impact(health, services, at_s), self._services_depending_on(_find_delayed_failures(health, at_s))


def scored_services(baseline: Health, namespace: str = "") -> Services:
    """Return the Services of *namespace* that are down or have long-running pods behind them in this cluster."""
    names = (name for name in long_running_services(baseline.timeline.state) if is_in_namespace(name, namespace))
    return frozenset(
        service.key
        for service in map(service_vertex, names)
        if baseline.intrinsic(service) is not WORKING
        or any(map(baseline.intrinsic.pods, baseline.graph.serving_closure(service)))
    )


def simulate_impact(sweep: FailureSweep, failure: Failure, services: Services) -> ServiceImpact:
    """Simulate *failure* in full and return which of *services* it takes down."""
    return _find_impact(sweep.simulate(failure), services, sweep.begin_s)


def _find_impact(health: Health, services: Collection[str], from_s: float) -> ServiceImpact:
    """Return which of *services* are down, and which are only at risk, at some time from *from_s* on."""
    find = partial(find_outages, health, from_s=from_s, include_preexisting=True)
    affected = [outage.vertex for outage in find(vertices=map(service_vertex, services), include_at_risk=True)]
    down = frozenset(outage.name for outage in find(vertices=affected))
    return ServiceImpact(down, frozenset(vertex.key for vertex in affected) - down)


def _worst_status(steps: StateSeries, from_s: float) -> int:
    """Return the worst status in *steps* from *from_s* on."""
    return WORKS if steps is WORKING else int(steps.states[steps.times_s > from_s].max(initial=int(steps.at(from_s))))


def _find_delayed_failures(health: Health, from_s: float) -> Iterator[Vertex]:
    """Yield the objects that may go down after a delay: through a probe, an exit, or a failed leader election."""
    states = health.states
    for dependency in health.graph.dependencies:
        if dependency.kind in (READY, ALIVE) or dependency.ends_after_s is not None:
            is_cut = _worst_status(states.cuts.get(dependency, WORKING), from_s) != WORKS
            if is_cut or _worst_status(states.overall(dependency.target), from_s) >= MAY_FAIL:
                yield dependency.source
    if has_slow_links(health.model):
        for group in health.intrinsic.groups:
            if _worst_status(health.intrinsic(group), from_s) != WORKS:
                yield group


def _merge_pod_failures(failures: Iterable[Failure]) -> list[Failure]:
    """Merge pod *failures* into one per kind, because every controller is reconciled after each fault begins."""
    pods_by_kind = defaultdict[FailureKind, list[int]](list)
    for failure in failures:
        pods_by_kind[failure.kind] += failure.pods
    return [Failure(kind, "", pods=tuple(pods)) for kind, pods in pods_by_kind.items()]


def _batch_disjoint(reaches: Mapping[Failure, Services]) -> list[tuple[list[Failure], set[str]]]:
    """Group failures into batches that can share a run, because no two in a batch can affect the same Service.

    *reaches* maps each failure to the Services that it can affect. Return the failures and the Services of each batch.
    """
    batches = list[tuple[list[Failure], set[str]]]()
    for failure, services in reaches.items():
        for failures, covered in batches:
            if covered.isdisjoint(services):
                failures.append(failure)
                covered.update(services)
                break
        else:
            batches.append(([failure], set(services)))
    return batches
