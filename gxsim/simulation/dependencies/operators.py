"""The dependencies that operator profiles add: on the pods behind a volume, and on the lock of a leader."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import zip_longest

import numpy as np

from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.kube.state.operators import group_pods, managed_groups
from gxsim.kube.state.provided_volumes import VolumeProvider, find_volume_providers
from gxsim.kube.state.roles import leader_services
from gxsim.kube.state.timeline import Timeline
from gxsim.model.k8s.operator_profile import REPLICAS, SERVER, STRIPES, ManagedGroup
from gxsim.simulation.dependencies.endpoints import ready_series
from gxsim.simulation.dependencies.graph import (
    CONTROL_PLANE,
    LEADER_LOCK,
    STORAGE_DOMAIN,
    STORAGE_POOL,
    VOLUME_REPLICAS,
    VOLUME_SERVER,
    Dependency,
    Vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.propagation import (
    FAILS,
    WORKING,
    WORKS,
    StateSeries,
    align_series,
    state_during,
    worst,
)
from gxsim.simulation.dependencies.workloads import BATCH_KINDS, WorkloadIndex, pod_workload_vertex, workloads_by_owner

PROVIDER_KINDS = {SERVER: VOLUME_SERVER, REPLICAS: VOLUME_REPLICAS, STRIPES: STORAGE_POOL}  # by layout


def find_internal_vertices(workloads: WorkloadIndex) -> frozenset[Vertex]:
    """Return the workloads that a profile calls internal, and the Services for which a quorum or volume stands."""
    groups = {workload: group for workload, templates in workloads.templates.items() if (group := templates[0].managed)}
    internal = frozenset(workload for workload, group in groups.items() if group.component.internal)
    exempt = {workload for workload in internal if groups[workload].component.has_internal_services}
    backends = workloads.backends.items() if exempt else ()
    return internal.union(service for service, behind in backends if behind and exempt.issuperset(behind))


# ---- volumes --------------------------------------------------------------------------------------------------------


def volume_dependencies(state: ClusterState, workloads: WorkloadIndex) -> Iterator[Dependency]:
    """Yield the edges from workloads to the providers of their volumes, and from those to the operator's pods."""
    providers = find_volume_providers(state)
    if not providers:
        return
    used: dict[VolumeProvider, None] = {}
    for workload, templates in workloads.templates.items():
        pvcs = [template.persistent_claim_keys for template in templates if template.persistent_claims]
        # The pods of a StatefulSet each have their own PVC in the same position, and one working pod is enough.
        for position, keys in enumerate(zip_longest(*pvcs, fillvalue="")) if workload.kind not in BATCH_KINDS else ():
            for layout, alternatives in _alternatives(keys, providers).items():
                used |= dict.fromkeys(alternatives)
                group = f"volume {position} {layout}" if len(alternatives) > 1 else ""
                for provider in alternatives:
                    why = f"its volume is provided by {provider.group.profile.title}"
                    yield Dependency(source=workload, target=_vertex(provider), why=why, group=group, is_direct=False)
    by_owner = workloads_by_owner(workloads.owners)
    for provider in used:
        yield from _provider_dependencies(state, provider, by_owner)


def _alternatives(
    pvcs: Sequence[str], providers: Mapping[str, Sequence[VolumeProvider]]
) -> dict[str, list[VolumeProvider]]:
    """Return the distinct providers of *pvcs* for each layout that all of them have."""
    by_layout = defaultdict[str, list[VolumeProvider]](list)
    for pvc in pvcs:
        for provider in providers.get(pvc, ()):
            by_layout[provider.settings.layout].append(provider)
    return {layout: list(dict.fromkeys(entries)) for layout, entries in by_layout.items() if len(entries) >= len(pvcs)}


def _vertex(provider: VolumeProvider) -> Vertex:
    return Vertex(PROVIDER_KINDS[provider.settings.layout], provider.group.namespace, provider.name)


def _provider_dependencies(
    state: ClusterState, provider: VolumeProvider, by_owner: Mapping[int, Vertex]
) -> Iterator[Dependency]:
    """Yield the edges by which *provider* needs enough of its failure domains, and each of those all its pods."""
    source, noun = _vertex(provider), provider.group.component.name
    edges = []
    for name, pods in provider.domains.items():
        members = list(dict.fromkeys(_pod_dependency(state, source, pod, by_owner) for pod in pods))
        if len(members) > 1:
            domain = Vertex(STORAGE_DOMAIN, source.namespace, name)
            yield from (replace(member, source=domain, why=f"one of its {noun}s is down") for member in members)
            members = [Dependency(source=source, target=domain, is_direct=False)]
        edges += members
    why = f"no {noun} serves it"
    if provider.settings.layout == STRIPES:
        why = f"it needs all {noun}s in {provider.needed} of {len(edges)} failure domains"
    yield from (replace(edge, why=why, group="needed", enough=provider.needed) for edge in edges)
    if provider.sufficient > provider.needed:
        why = "the failed nodes may hold all copies of the volume"
        yield from (replace(e, why=why, group="sufficient", enough=provider.sufficient, certain=False) for e in edges)


def _pod_dependency(state: ClusterState, source: Vertex, pod: int, by_owner: Mapping[int, Vertex]) -> Dependency:
    """Return the edge from *source* to the workload of *pod*. It names the pod if that is one of a StatefulSet's."""
    row = int(state.pod_owner[pod])
    is_one_of_several = row != NO_OWNER and state.owners[row].kind == "StatefulSet" and state.owners[row].replicas > 1
    pods = (state.pod_names[pod],) if is_one_of_several else ()
    return Dependency(source=source, target=pod_workload_vertex(state, pod, by_owner), pods=pods, is_direct=False)


def server_recovery_state(timeline: Timeline, server: Vertex) -> StateSeries:
    """Return a state that fails while clients still wait for a volume *server* that has a pod again."""
    for group in _groups_named(timeline.state, server):
        volumes = group.component.volumes
        if volumes and volumes.layout == SERVER and volumes.recovery_s:
            [series] = ready_series(timeline, {group.name: list(group_pods(timeline.state, group))})
            back_s = series.times_s[1:][(series.answering[1:] > 0) & (series.answering[:-1] == 0)]
            return worst(*(state_during(time_s, time_s + volumes.recovery_s, FAILS) for time_s in back_s.tolist()))
    return WORKING


# ---- leader locks ---------------------------------------------------------------------------------------------------


def lock_dependencies(state: ClusterState, control_plane_edges: Sequence[Dependency]) -> Iterator[Dependency]:
    """Yield the edges from Services to the locks of their leaders, and from those to what the API server needs.

    A lock does not depend on the control plane as a whole, because it outlasts a failover of the controllers.
    """
    for key, group in leader_services(state).items():
        lock = group.component.role and group.component.role.lock
        if lock and lock.needs_api_server:
            vertex = Vertex(LEADER_LOCK, group.namespace, group.name)
            why = "its leader steps down without the API server"
            yield Dependency(source=service_vertex(key), target=vertex, why=why, is_direct=False)
            for edge in control_plane_edges if not lock.failsafe else ():
                if edge.source == CONTROL_PLANE:
                    yield replace(edge, source=vertex, why="it is stored in the Kubernetes API", is_direct=False)


def lock_state(timeline: Timeline, vertex: Vertex, members: Callable[[Sequence[int]], StateSeries]) -> StateSeries:
    """Return a state that fails while the leader cannot renew the lock *vertex*, once its retries have run out.

    *members* returns a state that is not WORKS while any of the given pods is missing.
    """
    levels = [timeline.levels(name) for name in ("apiserver_up", "etcd_quorum")]
    api = worst(*(StateSeries.from_changes(times_s, np.where(is_up < 1, FAILS, WORKS)) for times_s, is_up in levels))
    for group in _groups_named(timeline.state, vertex):
        if lock := group.component.role and group.component.role.lock:
            if lock.failsafe:
                times_s, states = align_series([api, members(group_pods(timeline.state, group))])
                api = StateSeries.from_changes(times_s, np.where(states.all(axis=0), FAILS, WORKS))
            spans = zip(api.times_s.tolist(), [*api.times_s[1:].tolist(), np.inf], api.states.tolist(), strict=True)
            lapses = ((from_s + lock.retry_s, to_s) for from_s, to_s, state in spans if state)
            return worst(*(state_during(from_s, to_s, FAILS) for from_s, to_s in lapses if from_s < to_s))
    return WORKING


def _groups_named(state: ClusterState, vertex: Vertex) -> Iterator[ManagedGroup]:
    return (group for group in managed_groups(state) if (group.namespace, group.name) == vertex[1:])
