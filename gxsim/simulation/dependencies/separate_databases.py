"""Detect Services that balance over several databases which do not share their data.

Each pod with its own volume counts as one database, across all workloads behind the Service. Either the Model declares
that they do not replicate, or ``datastores.replication`` finds no sign of replication in their templates.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cache

import numpy as np
from msgspec import Struct

from gxsim.kube.datastores.catalog import keeps_data
from gxsim.kube.datastores.replication import CLIENT_PORTS, is_exporter, is_standalone_database, sets_up_replication
from gxsim.kube.datastores.resolution import index_declared_stores
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, pod_top_owner
from gxsim.kube.state.selection import long_running_services
from gxsim.model.base.model_options import ADD_REPLICAS
from gxsim.model.k8s.cluster import Service, ServicePort
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.dependencies import ANSWER, TELEMETRY
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import STANDBY_LABEL, Store
from gxsim.simulation.dependencies.graph import SERVICE, Dependency, Graph, Vertex, service_vertex
from gxsim.simulation.dependencies.quorum_stores import detect_quorum_store
from gxsim.simulation.dependencies.workloads import POD
from gxsim.util.sentences import Sentence
from gxsim.util.units import listed

NUMBERS = dict(enumerate(("one", "two", "three", "four", "five", "six", "seven", "eight", "nine"), 1))
MAX_LISTED_NAMES = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class SeparateDatabases:
    """The unreplicated databases behind one Service.

    Attributes
    ----------
    service
        The Service's ``namespace/name``.
    workloads, pods
        The workloads of the databases, and the name of one pod per database.
    is_stated
        True if the Model declares that they have no replicas.
    with_data
        The only pods that can serve requests. None if each pod holds whatever was written to it.
    is_for_clients
        True if the Service has a cluster IP and a database port (for declared stores, any port but metrics).
    is_called
        True if a known path or dependency uses the Service as a whole.
    """

    service: str
    workloads: tuple[Vertex, ...]
    pods: tuple[str, ...]
    is_stated: bool
    with_data: tuple[str, ...] | None
    is_for_clients: bool
    is_called: bool = field(default=True, compare=False)

    @property
    def workload(self) -> str:
        """The ``namespace/name`` of the first workload."""
        return self.workloads[0].key

    @property
    def data_pods(self) -> tuple[str, ...]:
        """The names of the pods that hold data."""
        return self.pods if self.with_data is None else self.with_data

    @property
    def without_data(self) -> tuple[str, ...]:
        return tuple(pod for pod in self.pods if pod not in self.data_pods)

    @property
    def summary(self) -> str:
        """A clause such as ``shop/db routes to three databases that do not share their data``."""
        share = "do not share" if self.is_stated else "do not appear to share"
        return f"{self.service} routes to {_spell_number(len(self.pods))} databases that {share} their data"

    @property
    def effect(self) -> str:
        """A clause that describes the effect on requests."""
        count, lacking = _spell_number(len(self.pods)), self.without_data
        which = f"{listed(lacking, MAX_LISTED_NAMES)} {'lack' if lacking[1:] else 'lacks'} the data" if lacking else ""
        if not self.is_called:
            return f"{which or f'a write would reach only one of {count}'}, but nothing is known to call this Service"
        if lacking:
            return f"{which}, so {_spell_number(len(lacking))} of {count} requests {'fail' if lacking[1:] else 'fails'}"
        others = len(self.pods) - 1
        misses = f"so {_spell_number(others)} of {count} reads {'miss' if others > 1 else 'misses'} it"
        return f"each write reaches only one of {count}, {misses}"

    @property
    def remedy(self) -> str:
        """The suggested fix, without a final full stop."""
        if self.is_stated:
            return "Select a single pod, or set up replication"
        names = listed([workload.key for workload in self.workloads], MAX_LISTED_NAMES)
        return Sentence(f"No replication is configured in {names}. If they do replicate, add ", ADD_REPLICAS)

    @property
    def sentences(self) -> str:
        """The full message: the summary, the effect on requests and the fix."""
        return f"{self.summary}: {self.effect}. {self.remedy}."


def find_separate_databases(state: ClusterState, model: Model, graph: Callable[[], Graph]) -> list[SeparateDatabases]:
    """Return the Services with separate databases that are called, or are meant for clients.

    *graph* is called only if there is a candidate.
    """
    graph = cache(graph)
    candidates = (
        replace(databases, is_called=_is_called(graph(), databases.service))
        for databases in find_database_candidates(state, model)
    )
    return [databases for databases in candidates if databases.is_called or databases.is_for_clients]


def find_database_candidates(state: ClusterState, model: Model) -> Iterator[SeparateDatabases]:
    """Yield the separate databases behind each Service, whether or not anything calls it."""
    members = _find_database_pods(state, model)
    if len(members) < 2:
        return
    services = {service.key: service for service in state.cluster.services}
    for key, periods in sorted(long_running_services(state).items()):
        separate = _distinct_databases(_keep_one_revision([members[pod] for pod in periods[-1][1] if pod in members]))
        if len(separate) > 1:
            stores = [member.store for member in separate if member.store]
            with_data = tuple(member.name for member in separate if not member.lacks_data)
            yield SeparateDatabases(
                service=key,
                workloads=tuple(dict.fromkeys(member.workload for member in separate)),
                pods=tuple(member.name for member in separate),
                is_stated=bool(stores),
                with_data=with_data if any(store.pods_with_data for store in stores) else None,
                is_for_clients=_is_for_clients(services[key], separate),
            )


class _DatabasePod(Struct, frozen=True, kw_only=True):
    """A pod that keeps data in *claims*. *template* is its workload's, and *store* is its entry in the Model."""

    name: str
    workload: Vertex
    controller: int  # the row of its direct owner, such as a ReplicaSet
    template: PodTemplate
    claims: frozenset[str]
    store: Store | None

    @property
    def lacks_data(self) -> bool:
        return bool(self.store and self.store.lacks_data(self.name, self.workload.name))

    @property
    def is_unreplicated(self) -> bool:
        """True if it is declared or detected to have no replica. Quorum members always replicate."""
        if self.store:
            return not self.store.replicas and not detect_quorum_store(self.template, has_volume=True)
        return is_standalone_database(self.template)

    @property
    def replicates(self) -> bool:
        """True if the Model declares replicas for it, or its template sets up replication."""
        return bool(self.store and self.store.replicas) or sets_up_replication(self.template)


def _find_database_pods(state: ClusterState, model: Model) -> dict[int, _DatabasePod]:
    """Return, by row, the active pods that have a persistent volume or an entry in the Model's ``stores``."""
    stores, members = index_declared_stores(state, model), dict[int, _DatabasePod]()
    namespaces = {namespace for namespace, _ in stores}
    is_candidate = np.array([bool(t.persistent_claims) or t.namespace in namespaces for t in state.templates], bool)
    for pod in np.flatnonzero(state.pod_active & is_candidate[state.pod_template]).tolist():
        template, root, name = state.template_of(pod), pod_top_owner(state, pod), state.pod_names[pod]
        owner = None if root == NO_OWNER else state.owners[root]
        workload = Vertex(owner.kind if owner else POD, template.namespace, owner.name if owner else name)
        store = stores.get((workload.namespace, workload.name))
        if not (template.persistent_claims or store) or STANDBY_LABEL in template.labels:
            continue
        claims = template.persistent_claims or _non_pvc_locations(state, pod)
        is_standby = workload.key in state.cluster.with_standby and not (store and store.pods_with_data)
        if is_standby and (workload.kind == "StatefulSet" or not template.persistent_claims):
            claims = [workload.qualified_name]  # a standby has the same data
        members[pod] = _DatabasePod(
            name=name,
            workload=workload,
            controller=int(state.pod_owner[pod]),
            template=owner.template if owner else template,
            claims=frozenset(claims),
            store=store,
        )
    return members


def _non_pvc_locations(state: ClusterState, pod: int) -> list[str]:
    """Return keys for where a pod without a PVC keeps data: NFS exports, hostPaths, or the pod itself."""
    spec, node = state.template_of(pod).manifest.get("spec") or {}, int(state.pod_node[pod])
    volumes = spec.get("volumes") or ()
    locations = [
        f"nfs {volume['nfs'].get('server')} {volume['nfs'].get('path')}" for volume in volumes if volume.get("nfs")
    ]
    if node != PENDING:
        locations += [f"node {node} {volume['hostPath'].get('path')}" for volume in volumes if volume.get("hostPath")]
    return locations or [f"pod {pod}"]


def _keep_one_revision(members: Sequence[_DatabasePod]) -> list[_DatabasePod]:
    """Return *members* with only the largest ReplicaSet of each Deployment.

    The pod that a rollout adds replaces another. It is not one more database that the Service needs.
    """
    sizes = Counter((member.workload, member.controller) for member in members)
    largest = dict[Vertex, int]()
    for (workload, controller), _ in sizes.most_common():
        if workload.kind == "Deployment":
            largest.setdefault(workload, controller)
    return [member for member in members if largest.get(member.workload, member.controller) == member.controller]


def _distinct_databases(members: Sequence[_DatabasePod]) -> list[_DatabasePod]:
    """Return one of *members* per unreplicated database; none if one workload may be a replica of another."""
    by_workload = {member.workload: member for member in members} if members[1:] else {}
    unreplicated = {workload for workload, member in by_workload.items() if member.is_unreplicated}
    stores = [member.store for workload, member in by_workload.items() if member.store and workload in unreplicated]
    if unreplicated and len(by_workload) > 1 and not any(store.pods_with_data for store in stores):
        in_doubt = (by_workload[workload].template for workload in by_workload.keys() - unreplicated)
        if any(member.replicates for member in by_workload.values()) or (not stores and any(map(keeps_data, in_doubt))):
            return []
    by_claims = dict[frozenset[str], _DatabasePod]()
    for member in (member for member in members if member.workload in unreplicated):
        by_claims.setdefault(member.claims, member)
    # A pod that mounts all volumes of another pod, and more, works on the same data.
    max_claims = max(map(len, by_claims), default=0)
    fewer = [claims for claims in by_claims if len(claims) < max_claims]
    return [member for claims, member in by_claims.items() if not any(other < claims for other in fewer)]


def find_unreplicated_pods(candidates: Iterable[SeparateDatabases], graph: Graph) -> dict[Vertex, tuple[str, ...]]:
    """Map each Service that clients use to the pods whose data has no replica, according to the Model."""
    return {
        service_vertex(databases.service): databases.data_pods
        for databases in candidates
        if databases.is_stated and (databases.is_for_clients or _is_called(graph, databases.service))
    }


def add_data_pod_dependencies(
    dependencies: Iterable[Dependency], candidates: Sequence[SeparateDatabases]
) -> Iterator[Dependency]:
    """Yield *dependencies*, tying serving dependencies on declared *candidates* to the pods with data.

    The source fails without all of those pods, and is at risk without any one of them. Probes do not ask for data, so
    other kinds of dependency are unchanged.
    """
    declared = {candidate.service: candidate for candidate in candidates if candidate.is_stated}
    for dependency in dependencies:
        databases = declared.get(dependency.target.key) if dependency.target.kind == SERVICE else None
        if databases is None or dependency.kind != ANSWER or dependency.pods:
            yield dependency
            continue
        yield replace(dependency, pods=databases.data_pods, by_data=True) if databases.without_data else dependency
        for pod in databases.data_pods if databases.data_pods[1:] and not dependency.group else ():
            why = f"no other pod has the data of {pod}"
            yield Dependency(
                source=dependency.source,
                target=dependency.target,
                origin=dependency.origin,
                why=why,
                certain=False,
                pods=(pod,),
                by_data=True,
                is_direct=False,
            )


def _is_for_clients(service: Service, members: Sequence[_DatabasePod]) -> bool:
    """Return True if *service* appears to be meant for clients of the databases *members*.

    It must not be headless. If the Model lists one of the databases, it must not be for metrics only. Otherwise it
    needs a well-known client port.
    """
    if service.headless:
        return False
    if declared := [member.template for member in members if member.store]:
        for_metrics = (_is_for_metrics(port, template) for port in service.ports for template in declared)
        return not service.ports or not all(for_metrics)
    return any({port.port, port.target_port} & CLIENT_PORTS for port in service.ports)


def _is_for_metrics(port: ServicePort, template: PodTemplate) -> bool:
    """Return True if *port* is named like a metrics port, or belongs to an exporter sidecar."""
    container = template.container_with_port(port.target_port)
    is_of_sidecar = container is not None and len(template.containers) > 1 and is_exporter(container)
    return is_of_sidecar or "metrics" in f"{port.name} {port.target_port}"


def _is_called(graph: Graph, key: str) -> bool:
    """Return True if anything but its own pods calls the Service *key* as a whole, not just one named pod."""
    service = service_vertex(key)
    callers = (caller for caller in graph.direct_dependents(service) if caller not in graph.backends.get(service, ()))
    edges = (edge for caller in callers for edge in graph.direct_dependencies(caller) if edge.target == service)
    return any(edge.kind != TELEMETRY and (not edge.pods or edge.by_data) for edge in edges)


def _spell_number(count: int) -> str:
    return NUMBERS.get(count, str(count))
