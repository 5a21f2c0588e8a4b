"""Find the Services that stand for one member of a replicated store or of a Fabric channel, or for standbys only.

While the group carries on, the outage of such a Service is lost redundancy, unless a client depends on it alone.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from gxsim.kube.datastores.replication import is_exporter
from gxsim.kube.datastores.store import ResolvedStore
from gxsim.kube.state import ClusterState
from gxsim.kube.state.operators import group_pods
from gxsim.kube.state.roles import follows_role, leader_services
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.catalogue.store_rules import Promoter
from gxsim.model.catalogue.store_settings import FAILOVER
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.operator_profile import ManagedGroup
from gxsim.model.spec.dependencies import ANSWER
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.graph import (
    CHANNEL,
    GROUP,
    INFERRED,
    SERVICE,
    Dependency,
    Graph,
    Vertex,
    group_vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.quorum_stores import find_replicated_stores, member_count
from gxsim.simulation.dependencies.workloads import WorkloadIndex, workloads_by_owner

# The labels by which a Service selects one pod: those of the StatefulSet controller, and Strimzi's.
POD_IDENTITY_LABELS = ("statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index", "strimzi.io/pod-name")
MIN_VOTERS = 3  # a smaller group needs each of them
EXTERNAL_TYPES = ("LoadBalancer", "NodePort")

Backends = Mapping[Vertex, tuple[Vertex, ...]]


def find_member_services(
    services: Iterable[Service], backends: Backends, group_edges: Iterable[Dependency]
) -> dict[Vertex, Vertex]:
    """Map each Service that selects one pod, or one of several workloads, of a consensus group to that group.

    If only one member has an external address, its clients are assumed to depend on it, and it is left out.
    """
    groups = {edge.source: edge.target for edge in group_edges if edge.target.kind == GROUP and edge.is_direct}
    served = {workload for selected in backends.values() for workload in selected} if groups else set()
    sizes = Counter(group for workload, group in groups.items() if workload in served)
    members, external = {}, defaultdict[Vertex, list[Vertex]](list)
    for service in services if groups else ():
        vertex = service_vertex(service.key)
        selected = backends[vertex]
        if service.selector is None or len(selected) != 1 or selected[0] not in groups:
            continue
        group = groups[selected[0]]
        if _names_pod(service) or sizes[group] >= MIN_VOTERS:
            members[vertex] = group
            if service.type in EXTERNAL_TYPES:
                external[group].append(vertex)
    only_entries = {vertices[0] for vertices in external.values() if len(vertices) == 1}
    return {vertex: group for vertex, group in members.items() if vertex not in only_entries}


def find_secondary_services(state: ClusterState, workloads: WorkloadIndex) -> dict[Vertex, Vertex]:
    """Map the internal Services of standbys, of arbiters and of single pods to what carries on without them.

    That is the group of an arbiter, and otherwise a Service that reaches the leader.
    """
    by_namespace = defaultdict[str, dict[Vertex, Service]](dict)
    for service in state.cluster.services:
        by_namespace[service.namespace][service_vertex(service.key)] = service
    secondary: dict[Vertex, Vertex] = {}
    leaders = leader_services(state)
    for key, group in leaders.items():
        for vertex, service in by_namespace[group.namespace].items():
            if service.key not in leaders and _is_for_standbys(state, service, group):
                secondary.setdefault(vertex, service_vertex(key))
    stores = find_replicated_stores(state)
    by_owner = workloads_by_owner(workloads.owners) if stores else {}
    for store in stores:
        if store.standbys or member_count(state, store) > 1:
            services = by_namespace[state.owners[store.voters[0]].namespace]
            secondary |= _find_store_services(state, store, services, workloads.backends, by_owner)
    external = {service.key for service in state.cluster.services if service.type in EXTERNAL_TYPES}
    return {vertex: cover for vertex, cover in secondary.items() if vertex.key not in external}


def _find_store_services(
    state: ClusterState,
    store: ResolvedStore,
    services: Mapping[Vertex, Service],
    backends: Backends,
    by_owner: Mapping[int, Vertex],
) -> dict[Vertex, Vertex]:
    """Map the secondary ones among the *services* of *store*'s namespace to what carries on without them."""
    primary = by_owner.get(store.voters[0])
    arbiters = {by_owner.get(row) for row in store.arbiters}
    standbys = {by_owner.get(row) for row in store.standbys}
    shared = [vertex for vertex, service in services.items() if primary in backends[vertex] and not _names_pod(service)]
    main = min(shared, key=lambda vertex: (len(backends[vertex]), vertex), default=None)
    is_replicated = member_count(state, store) > 1
    has_promoter = store.rules.replication.promoter is Promoter.MEMBERS or not store.rules.is_open(FAILOVER)
    can_spare_any = is_replicated and has_promoter and not store.has_elections
    secondary = {}
    for vertex, service in services.items():
        selected = set(backends[vertex])
        is_for_one_member = can_spare_any and selected == {primary} and _names_pod(service)
        if selected and selected <= arbiters and is_replicated:
            secondary[vertex] = group_vertex(store.name)
        elif selected and main and (selected <= standbys or is_for_one_member):
            secondary[vertex] = main
    return secondary


def _names_pod(service: Service) -> bool:
    requirements = service.selector.requirements if service.selector else ()
    return any(requirement.key in POD_IDENTITY_LABELS for requirement in requirements)


def _is_for_standbys(state: ClusterState, service: Service, group: ManagedGroup) -> bool:
    """Return True if *service*, which is not the leader's, selects pods of *group* by their role or name."""
    if follows_role(state, service, group):
        return True
    pods = group_pods(state, group)
    return _names_pod(service) and bool(service_pod_mask(state, service)[list(pods)].any())


def with_members_as_alternatives(edges: Sequence[Dependency], members: Mapping[Vertex, Vertex]) -> list[Dependency]:
    """Return *edges*, where a client whose settings name several *members* of one group needs any one of them."""
    calls = defaultdict[tuple[Vertex, Vertex], list[Dependency]](list)
    for edge in edges:
        if edge.target in members and edge.origin == INFERRED and edge.kind == ANSWER and not edge.group:
            calls[edge.source, members[edge.target]].append(edge)
    grouped: dict[Dependency, Dependency] = {}
    for (_, group), alternatives in calls.items():
        if len({edge.target for edge in alternatives}) > 1:
            grouped |= {edge: replace(edge, group=f"members of {group.key}") for edge in alternatives}
    return [grouped.get(edge, edge) for edge in edges] if grouped else list(edges)


def find_redundant_members(
    graph: Graph, model: Model, workloads: WorkloadIndex, members: Mapping[Vertex, Vertex]
) -> dict[Vertex, list[Vertex]]:
    """Map each member's Service on which no client depends alone to its consensus groups and channels."""
    groups = {service: [group] for service, group in members.items()}
    for service, channel in _channel_members(graph, model):
        groups.setdefault(service, []).append(channel)
    groups_by_workload = {workload: set(groups[service]) for service in groups for workload in graph.backends[service]}

    def is_sole_dependency(edge: Dependency) -> bool:
        return edge.as_serving_dependency().kind == ANSWER and not edge.group

    def is_needed(edge: Dependency) -> bool:
        return edge.source.kind == SERVICE or (edge.is_certain and is_sole_dependency(edge))

    called_alone = [
        edge.target
        for edge in (graph.dependencies if groups else ())
        if edge.target in groups
        and is_sole_dependency(edge)
        and not _is_exporter(workloads, edge.source)
        and groups_by_workload.get(edge.source, set()).isdisjoint(groups[edge.target])
    ]
    # A member that is needed passes that on, as a peer does to its state database.
    needed = set(graph.with_dependencies(called_alone, is_needed))
    return {service: its_groups for service, its_groups in groups.items() if service not in needed}


def _is_exporter(workloads: WorkloadIndex, vertex: Vertex) -> bool:
    """Return True for a metrics exporter, which watches a member and is no client of it."""
    templates = workloads.templates.get(vertex)
    return templates is not None and all(map(is_exporter, templates[0].containers))


def _channel_members(graph: Graph, model: Model) -> Iterator[tuple[Vertex, Vertex]]:
    """Yield each Service of one peer or of its state database, headless twins included, with the channel."""
    for ledger in model.ledgers:
        for key in (*ledger.peers, *ledger.state_databases.values()):
            selected = graph.backends.get(service_vertex(key), ())
            for service in graph.services_selecting(selected[0]) if len(selected) == 1 else ():
                if graph.backends[service] == selected:
                    yield service, Vertex(CHANNEL, "", ledger.name)
