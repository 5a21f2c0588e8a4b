"""The graph of a cluster and its Model, from all that tells what needs what."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial

from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.loader.scenario.targets import place_of
from gxsim.model.base.notes import UNKNOWN as NOT_KNOWN
from gxsim.model.base.notes import Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.dependencies import ALIVE, ANSWER, READY, START, TELEMETRY
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.calls import Calls
from gxsim.simulation.dependencies.channels import channel_dependencies, projection_dependencies, projection_vertex
from gxsim.simulation.dependencies.cluster_names import host_vertex, named_service
from gxsim.simulation.dependencies.declared import Stated, stated_needs
from gxsim.simulation.dependencies.entry_nodes import entry_dependencies, entry_vertices
from gxsim.simulation.dependencies.file_servers import file_server_dependencies
from gxsim.simulation.dependencies.graph import (
    ALL_STATED,
    CONTROL_PLANE,
    DISK,
    DNS,
    DOMAIN,
    EXTERNAL,
    FROM_MODEL,
    HOSTS,
    INFERRED,
    NODE,
    NONE_FOUND,
    PATH,
    SERVICE,
    UNKNOWN,
    UNRESOLVED,
    VOLUME,
    WEBHOOK,
    ZONE,
    Dependency,
    Graph,
    Restrictions,
    Vertex,
    group_vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.inferred import inferred_dependencies, is_self_contained
from gxsim.simulation.dependencies.paths import path_dependencies
from gxsim.simulation.dependencies.refused_needs import RefusedNeeds, is_disproved, notes_on_refusals
from gxsim.simulation.dependencies.separate_databases import behind_one_name, find_unreplicated_pods, on_pods_with_data
from gxsim.simulation.dependencies.stores import claims_on, group_of, has_several, stores
from gxsim.simulation.dependencies.workloads import TO_AN_END, Workloads, workloads_of
from gxsim.simulation.dependencies.wrong_addresses import with_wrong_addresses
from gxsim.simulation.raft.members import member_nodes
from gxsim.util.kernels.quorum import majority
from gxsim.util.units import listed

# The Service of the cluster's DNS: of kubeadm, K3s and managed clusters; of Kubespray; of RKE2's chart; of OpenShift.
DNS_SERVICES = (
    "kube-system/kube-dns",
    "kube-system/coredns",
    "kube-system/rke2-coredns-rke2-coredns",
    "openshift-dns/dns-default",
)
OF_PODS = (START, READY, ALIVE)  # kinds of need that leave open whether requests are answered
JOB_ENDS_AFTER_S = 1.0  # chosen: a connection that is refused; a time-out takes longer, and ends the same way


@dataclass(slots=True)
class BuiltGraph:
    """The graph, and of which Model, objects and number of workloads it is; a record of the state.

    ``found`` are the edges that the manifests have given at any time of the run.
    """

    graph: Graph | None = None
    model: Model | None = None
    cluster: Cluster | None = None
    owners: int = 0
    found: frozenset[Dependency] = frozenset()


def graph_of(state: ClusterState, model: Model) -> Graph:
    """The graph of *state* under *model*; copies of the state share it until a manifest is applied.

    Raises ScenarioError for needs that name what is not there.
    """
    built = state.records.take(BuiltGraph)
    has_new = any(owner.parent == NO_OWNER for owner in state.owners[built.owners :])
    if built.graph is None or built.model is not model or built.cluster is not state.cluster or has_new:
        workloads = workloads_of(state)
        inferred = list(inferred_dependencies(state.cluster, workloads))
        built.found = built.found.union(map(_as_listed, inferred))
        build = partial(_build, state, model, workloads, inferred=inferred, found=built.found)
        earlier = built.graph if built.model is model else None
        built.graph = _under_policies(state, model, workloads, build=build, earlier=earlier)
        built.model, built.cluster = model, state.cluster
    built.owners = len(state.owners)
    return built.graph


def _under_policies(
    state: ClusterState, model: Model, workloads: Workloads, *, build: Callable[..., Graph], earlier: Graph | None
) -> Graph:
    """What *build* gives, without the inferred edges that policies have refused since the start.

    What they refused then is known from an *earlier* graph of the run.
    """
    graph = build()
    if not (state.cluster.network_policies or (earlier and earlier.restrictions.refused)):
        return graph
    needs = RefusedNeeds(Calls(state, graph, model), workloads)
    refusable = list(needs.refusable())
    refused = {dependency: one for dependency in refusable if (one := needs.refused(dependency))}
    removed = [dependency for dependency, one in refused.items() if is_disproved(dependency, one)]
    if earlier:
        refused, removed = dict(earlier.restrictions.refused), [d for d in removed if d in earlier.restrictions.removed]
    graph = build(removed=frozenset(removed)) if removed else graph
    graph.restrictions = Restrictions(refused, tuple(removed), frozenset(refusable).difference(removed))
    graph.notes += tuple(dict.fromkeys((*notes_on_refusals(refused, removed), *needs.notes_on_webhooks())))
    return graph


def _build(
    state: ClusterState,
    model: Model,
    workloads: Workloads,
    *,
    inferred: Sequence[Dependency],
    found: Collection[Dependency],
    removed: Collection[Dependency] = (),
) -> Graph:
    groups, of_groups = _groups(state, model, workloads)
    every_group = [*groups, *(group_vertex(group.name) for group in model.consensus_groups)]
    projections = {projection_vertex(ledger): ledger for ledger in model.ledgers}
    later = list(_applied_later(state.cluster))
    stated = stated_needs(model.needs, workloads, [*every_group, *projections], later, found=found)
    dns = [vertex for vertex in map(service_vertex, DNS_SERVICES) if workloads.backends.get(vertex)][:1]
    of_channel = partial(channel_dependencies, groups=groups, services=state.cluster.services)
    channels = [d for ledger in model.ledgers for d in of_channel(ledger, model, workloads)]
    asked = dict.fromkeys(d.target for d in stated.dependencies if d.target in projections)
    channels += [d for vertex in asked for d in projection_dependencies(projections[vertex], model, workloads.owners)]
    of_paths = list(path_dependencies(model, workloads.backends, dns))
    paths = list(dict.fromkeys(d.source for d in of_paths if d.source.kind == PATH))
    played = [*of_paths, *entry_dependencies(model, state.cluster, paths), *channels]
    stated.dependencies = list(_following_manifests(stated.dependencies, inferred, found))
    named = list(_as_in_manifests(_by_precedence(stated, played, inferred), inferred))
    named = list(with_wrong_addresses(named, inferred))
    named = [_ending(d) if d.source.kind in TO_AN_END and d.kind == ANSWER and d.is_certain else d for d in named]
    named = [dependency for dependency in named if dependency not in removed]
    databases = list(behind_one_name(state, model))
    dependencies = [
        *on_pods_with_data(named, databases),
        *of_groups,
        *_of_objects(workloads),
        *file_server_dependencies(state, workloads),
        *_of_aliases(state.cluster, workloads),
        *_of_webhooks(state.cluster),
        *(lookup for lookup in _of_dns(workloads, named, dns) if lookup not in removed),
    ]
    hosts = [Vertex(kind, "", node.name) for node in state.nodes for kind in (NODE, DISK)]
    zones = [Vertex(ZONE, "", zone) for node in state.nodes if (zone := zone_of(node))]
    zones += [Vertex(DOMAIN, "", domain.name) for domain in model.failure_domains if any(map(domain.has, state.nodes))]
    volumes = [Vertex(VOLUME, claim.namespace, claim.name) for claim in state.storage.claims.values()]
    graph = Graph(
        [
            *workloads.backends,
            *workloads.owners,
            *groups,
            *volumes,
            *hosts,
            *zones,
            CONTROL_PLANE,
            *entry_vertices(model),
        ],
        dependencies,
        workloads=workloads.owners,
        backends=workloads.backends,
        known=_known(workloads, named, stated),
        notes=[*stated.notes, *_notes_on_names(dependencies)],
    )
    graph.unreplicated = find_unreplicated_pods(databases, graph)
    return graph


def zone_of(node: Node) -> str:
    """The zone of *node*; empty without one."""
    return place_of(node, "Zone")


def _applied_later(cluster: Cluster) -> Iterator[Vertex]:
    for objects in cluster.later_manifests.values():
        yield from (Vertex(*workload.full_key) for workload in objects.workloads)
        yield from (service_vertex(service.key) for service in objects.services)


def _as_listed(dependency: Dependency) -> Dependency:
    """*dependency* without its reason, and without what an entry of ``needs`` cannot say."""
    return replace(dependency, why="", pods=(), name_only=False, port=0)


def _following_manifests(
    entries: Iterable[Dependency], inferred: Iterable[Dependency], found: Collection[Dependency]
) -> Iterator[Dependency]:
    """*entries* of a Model; one that only repeats an edge that was *found* is that edge, while it is *inferred*."""
    present = defaultdict[Dependency, list[Dependency]](list)
    for dependency in inferred:
        present[_as_listed(dependency)].append(dependency)
    for entry in entries:
        yield from present[_as_listed(entry)] if _as_listed(entry) in found else [entry]


def _by_precedence(stated: Stated, played: Sequence[Dependency], inferred: Iterable[Dependency]) -> list[Dependency]:
    """What the Model states; what paths and channels add to that; and what is inferred of all other pairs."""
    given = [d for d in stated.dependencies if d.origin == INFERRED]
    decided = stated.wrong | {_pair(d) for d in stated.dependencies if d.origin == FROM_MODEL and d.kind not in OF_PODS}
    dependencies = [d for d in played if _pair(d) not in decided]
    answering = decided | {_pair(d) for d in (*dependencies, *given) if d.kind not in OF_PODS}
    starting = stated.wrong | {_pair(d) for d in stated.dependencies if d.is_at_start}
    hints = [d for d in inferred if d.source not in stated.complete]
    hints = [d for d in hints if _pair(d) not in (starting if d.is_at_start else answering)]
    hints = sorted([*given, *hints], key=lambda d: (d.source, d.target, d.kind))
    return [*(d for d in stated.dependencies if d.origin == FROM_MODEL), *dependencies, *hints]


def _as_in_manifests(named: Iterable[Dependency], inferred: Sequence[Dependency]) -> Iterator[Dependency]:
    """*named* with what a Model cannot say: the pods and port that manifests name, and waits for a name only."""
    calls = {_pair(d): d for d in inferred if d.kind == ANSWER}
    waits = {_pair(d): d for d in inferred if d.kind == START}
    for dependency in named:
        call, wait = calls.get(_pair(dependency)), waits.get(_pair(dependency))
        if wait and dependency.kind == START:
            yield replace(dependency, pods=wait.pods, name_only=wait.name_only and dependency.origin == INFERRED)
        elif call and (call.pods or call.port):
            yield replace(dependency, pods=dependency.pods or call.pods, port=dependency.port or call.port)
        else:
            yield dependency


def _notes_on_names(dependencies: Iterable[Dependency]) -> Iterator[Note]:
    """One note on the names of the cluster that are needed, and that no Service of the input has."""
    hosts = sorted({d.target.name for d in dependencies if d.target.kind == UNRESOLVED and d.kind != TELEMETRY})
    if hosts:
        reason = f"no Service in the input has {'this name' if len(hosts) == 1 else 'these names'}"
        yield Note(category=NOT_KNOWN, subject=f"reachability of {listed(hosts, 3)}", reason=reason)


def _ending(dependency: Dependency) -> Dependency:
    """A Job cannot do its work without what it needs to answer: its containers end with an error."""
    return replace(dependency, ends_after_s=JOB_ENDS_AFTER_S)


def _pair(dependency: Dependency) -> tuple[Vertex, Vertex]:
    return dependency.source, dependency.target


def _known(workloads: Workloads, named: Sequence[Dependency], stated: Stated) -> dict[Vertex, str]:
    """What is known of the needs of each workload; not enough where it needs a name that the input lacks.

    A host outside may be a mere link, and a Job with the image of a database is its client.
    """
    origins: dict[Vertex, str] = {}
    for dependency in named:
        if dependency.kind != TELEMETRY and (dependency.origin, dependency.target.kind) != (INFERRED, EXTERNAL):
            origins.setdefault(dependency.source, INFERRED if dependency.origin == INFERRED else FROM_MODEL)
    origins |= dict.fromkeys(stated.complete, ALL_STATED)
    origins |= {d.source: UNKNOWN for d in named if d.target.kind == UNRESOLVED and d.kind != TELEMETRY}
    return {
        workload: origins.get(workload)
        or (NONE_FOUND if workload.kind not in TO_AN_END and is_self_contained(templates[0]) else UNKNOWN)
        for workload, templates in workloads.templates.items()
    }


def _groups(state: ClusterState, model: Model, workloads: Workloads) -> tuple[list[Vertex], list[Dependency]]:
    """The consensus groups with a member in the input, what they need, and what needs them."""
    groups, dependencies, voting = list[Vertex](), list[Dependency](), set[Vertex]()
    for group in model.consensus_groups:
        vertex, nodes = group_vertex(group.name), member_nodes(state, group)
        members = [w for w, own in workloads.templates.items() if group.selects_pod(w.namespace, own[0].labels)]
        voting.update(members)
        groups += [vertex] if nodes or members else []
        dependencies += [Dependency(source=member, target=vertex, why="its pods are members") for member in members]
        enough = int(majority(len(nodes) + group.outside)) - group.outside
        dependencies += _on_nodes(vertex, [state.nodes[node].name for node in nodes], enough, "hosts a member")
        if group.control_plane and (nodes or members):
            dependencies.append(Dependency(source=CONTROL_PLANE, target=vertex, why="stores all API objects"))
    servers = () if model.control_plane.servers_outside else model.control_plane.servers
    dependencies += _on_nodes(CONTROL_PLANE, servers, 1, "hosts an API server")
    by_row = {row: workload for workload, rows in workloads.owners.items() for row in rows}
    replicated = [store for store in stores(state) if has_several(state, store)]
    known = [store for store in replicated if not voting.intersection(map(by_row.get, store.voters))]
    for store in known:
        vertex, certain = group_vertex(store.name), store.quorum.stops_all  # else some of what callers ask goes on
        why = f"without {store.kind} quorum, {store.quorum.effect}"
        groups.append(vertex)
        members = [by_row[row] for row in store.voters if row in by_row]
        dependencies += [Dependency(source=member, target=vertex, why=why, certain=certain) for member in members]
    claims = claims_on(state, replicated)
    for workload, templates in workloads.templates.items() if claims else ():
        for store in dict.fromkeys(claims[key] for key in _claims(templates) if key in claims):
            why = f"its volumes are provided by {store.kind}"
            target = group_vertex(group_of(state, model, store))
            dependencies.append(Dependency(source=workload, target=target, why=why, is_direct=False))
    return groups, dependencies


def _on_nodes(source: Vertex, nodes: Sequence[str], enough: int, why: str) -> list[Dependency]:
    targets = [Vertex(NODE, "", name) for name in nodes] if enough > 0 else []
    return [Dependency(source=source, target=target, why=why, group="nodes", enough=enough) for target in targets]


def _claims(templates: Iterable[PodTemplate]) -> list[str]:
    return list(dict.fromkeys(key for t in templates for key in t.lasting_claim_keys))


def _of_objects(workloads: Workloads) -> Iterator[Dependency]:
    """What the objects say themselves: the workloads of Services, and the volumes of workloads."""
    for service, backends in workloads.backends.items():
        yield from (
            Dependency(source=service, target=workload, why="selects its pods", group="pods") for workload in backends
        )
    for workload, templates in workloads.templates.items():
        for key in _claims(templates):
            yield Dependency(
                source=workload, target=Vertex(VOLUME, *split_key(key)), kind=START, why="mounted by a pod"
            )


def _of_webhooks(cluster: Cluster) -> Iterator[Dependency]:
    """A webhook needs its Service. Pods that run need no webhook; admission asks for each new one."""
    for webhook in cluster.webhooks:
        why = f"called by {webhook.kind} {webhook.configuration} for new pods"
        yield Dependency(
            source=Vertex(WEBHOOK, "", webhook.name), target=service_vertex(webhook.service), why=why, port=webhook.port
        )


def _of_aliases(cluster: Cluster, workloads: Workloads) -> Iterator[Dependency]:
    """A Service of type ExternalName needs what it names: another Service, or a host outside."""
    for service in (service for service in cluster.services if service.external_name):
        target, pods = named_service(service.external_name)
        if target is None or target not in workloads.backends:
            target, pods = host_vertex(service.external_name), ()
        yield Dependency(source=service_vertex(service.key), target=target, why="target of its externalName", pods=pods)


def _of_dns(workloads: Workloads, named: Sequence[Dependency], dns: Sequence[Vertex]) -> Iterator[Dependency]:
    """DNS needs its Service. What calls others by name may fail without it: open connections and caches go on.

    A pod that waits for a Service before it starts has neither, and waits for DNS, too.
    """
    for service in dns:
        yield Dependency(source=DNS, target=service, why="serves DNS queries")
        asking = {workload for workload, templates in workloads.templates.items() if asks_cluster_dns(templates[0])}
        asking -= set(workloads.backends[service])
        by_name = [d for d in named if d.source in asking and d.target.kind in (SERVICE, *HOSTS)]
        for workload in dict.fromkeys(d.source for d in by_name if d.kind in (ANSWER, READY, ALIVE)):
            yield Dependency(source=workload, target=DNS, why="resolves the hosts that it calls", certain=False)
        stated = {d.source for d in by_name if d.is_at_start and d.is_certain}
        for workload in dict.fromkeys(d.source for d in by_name if d.is_at_start):
            why = "resolves the hosts that it waits for"
            yield Dependency(source=workload, target=DNS, kind=START, why=why, certain=workload in stated)


def asks_cluster_dns(template: PodTemplate) -> bool:
    """Whether pods of *template* send lookups to the cluster's DNS (getPodDNSType in pkg/kubelet/network/dns)."""
    policy = (template.manifest.get("spec") or {}).get("dnsPolicy")
    return policy == "ClusterFirstWithHostNet" or not (template.host_network or policy in ("Default", "None"))
