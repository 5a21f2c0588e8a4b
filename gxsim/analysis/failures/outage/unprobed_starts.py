"""Find the Services that send requests to replacement pods which have no readiness probe, and may not listen yet."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from gxsim.analysis.failures.outage.effects import Effect, UnprobedPods
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.kube.kubelet.pod_timing import ASSUMED_START_S, PodLifecycles, StartEvidence, find_start_evidence
from gxsim.kube.state import NO_OWNER, pod_top_owners
from gxsim.kube.state.selection import get_service_table
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.dependencies import ANSWER
from gxsim.simulation.dependencies.dead_endpoints import DeadEndpoints
from gxsim.simulation.dependencies.graph import DNS, SERVICE, Graph, Vertex, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.util.graph_search import reachable


def find_unprobed_starts(health: Health, from_s: float) -> list[Impact]:
    """Return an impact for each Service that gets such pods from *from_s* on, and for the Services that call it."""
    pods_by_workload = _find_unprobed_replacements(health, from_s)
    if not pods_by_workload:
        return []
    graph, started_s = health.graph, health.timeline.state.pod_started_s
    unprobed = {pod for pods in pods_by_workload.values() for pod in pods}
    selecting = {service for workload in pods_by_workload for service in graph.services_selecting(workload)}
    endpoints, direct = DeadEndpoints(health, from_s), dict[Vertex, Impact]()
    for definition in get_service_table(health.timeline.state).find(service.key for service in selecting):
        service, series = service_vertex(definition.key), health.intrinsic.series.get(definition.key)
        if series is None or not series.answering_at_start:
            continue
        if pods := [pod for pod in health.intrinsic.pods(service) if pod in unprobed]:
            share = min(1.0, _count_most_starting(started_s[pods].tolist()) / series.answering_at_start)
            if share < 1 and endpoints.picks_member(service):
                continue
            payload = UnprobedPods(share)
            direct[service] = Impact(ObjectRef(*service), Effect.STARTS_UNPROBED, payload=payload, downtime_s=0.0)
    return [*direct.values(), *_caller_impacts(graph, direct)]


def _find_unprobed_replacements(health: Health, from_s: float) -> dict[Vertex, list[int]]:
    """Return the Ready pods without a probe that have started since *from_s* in place of deleted ones, by workload."""
    state, timings = health.timeline.state, PodLifecycles(health.model.kubelet, health.model.pod_timings)
    owners = pod_top_owners(state)
    replaced = np.unique(owners[(state.pod_deleted_s >= from_s) & (owners != NO_OWNER)])
    is_replacement = np.isin(owners, replaced) & (state.pod_started_s >= from_s)
    ready = health.timeline.changes("pod_ready")
    pods_by_workload = defaultdict[Vertex, list[int]](list)
    for pod in np.intersect1d(np.flatnonzero(is_replacement), ready.rows[ready.values > 0]).tolist():
        template = state.template_of(pod)
        if find_start_evidence(state, timings, int(owners[pod]), template) is StartEvidence.UNPROBED:
            pods_by_workload[health.intrinsic.pod_workloads[pod]].append(pod)
    return pods_by_workload


def _count_most_starting(started_s: Sequence[float]) -> int:
    """Count the most pods that may be starting at once, given when their containers started."""
    times_s = np.sort(started_s)
    return int((np.searchsorted(times_s, times_s + ASSUMED_START_S) - np.arange(len(times_s))).max())


def _caller_impacts(graph: Graph, direct: dict[Vertex, Impact]) -> Iterator[Impact]:
    """Yield an impact for each other Service that needs one of *direct* to answer. The largest share counts."""

    def list_callers(target: Vertex) -> Iterator[Vertex]:
        for source in graph.direct_dependents(target) if target != DNS else ():
            edges = (edge for edge in graph.direct_dependencies(source) if edge.target == target)
            if any(edge.as_serving_dependency().kind == ANSWER for edge in edges):
                yield source

    seen = set(direct)
    for impact in sorted(direct.values(), key=lambda impact: -impact.payload_as(UnprobedPods).share):
        for caller in reachable([impact.vertex], list_callers):
            if caller.kind == SERVICE and caller not in seen:
                seen.add(caller)
                yield replace(impact, object=ObjectRef(*caller), dependency=impact.object)
