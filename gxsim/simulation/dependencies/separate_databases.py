"""Services that lead to several databases which do not share their data: an endpoint need not have what is asked for.

The databases are the pods behind a Service, of any workloads, that each have their own volume. That they do not
replicate is stated by the Model, or else taken from templates that ``datastores.replication`` finds nothing in.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cache

import numpy as np

from gxsim.kube.datastores.catalog import keeps_data
from gxsim.kube.datastores.replication import CLIENT_PORTS, is_exporter, runs_alone, sets_up_replication
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, root_of
from gxsim.kube.state.selection import lasting_services
from gxsim.model.k8s.cluster import Service, ServicePort
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.dependencies import ANSWER, TELEMETRY
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import STANDBY_LABEL, Store, store_in_force
from gxsim.simulation.dependencies.graph import SERVICE, Dependency, Graph, Vertex, service_vertex
from gxsim.simulation.dependencies.stores import store_of
from gxsim.simulation.dependencies.workloads import POD
from gxsim.util.units import listed

NUMBERS = dict(enumerate(("one", "two", "three", "four", "five", "six", "seven", "eight", "nine"), 1))
MOST_NAMES = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class SeparateDatabases:
    """One of the *pods* of each database behind *service*, ``namespace/name``, and their *workloads*.

    It *is stated* where the Model says that they have no replicas. Those *with_data* are the only ones that can answer;
    None: each has what was written to it. The Service *is for clients* where it has an address and a database's port;
    of stated ones, any port that is not for metrics. It *is called* where
    a known path or need uses it as a whole.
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
        """``namespace/name`` of the first of the workloads."""
        return self.workloads[0].key

    @property
    def needed(self) -> tuple[str, ...]:
        """The pods that have data."""
        return self.pods if self.with_data is None else self.with_data

    @property
    def without_data(self) -> tuple[str, ...]:
        return tuple(pod for pod in self.pods if pod not in self.needed)

    @property
    def summary(self) -> str:
        """``shop/db leads to three databases that do not share their data``."""
        share = "do not share" if self.is_stated else "do not appear to share"
        return f"{self.service} routes to {_number(len(self.pods))} databases that {share} their data"

    @property
    def effect(self) -> str:
        """What follows for requests."""
        count, lacking = _number(len(self.pods)), self.without_data
        which = f"{listed(lacking, MOST_NAMES)} {'lack' if lacking[1:] else 'lacks'} the data" if lacking else ""
        if not self.is_called:
            return f"{which or f'a write would reach only one of {count}'}, but nothing is known to call this Service"
        if lacking:
            return f"{which}, so {_number(len(lacking))} of {count} requests {'fail' if lacking[1:] else 'fails'}"
        others = len(self.pods) - 1
        misses = f"so {_number(others)} of {count} reads {'miss' if others > 1 else 'misses'} it"
        return f"each write reaches only one of {count}, {misses}"

    @property
    def remedy(self) -> str:
        if self.is_stated:
            return "Select a single pod, or set up replication"
        names = listed([workload.key for workload in self.workloads], MOST_NAMES)
        return f"No replication is configured in {names}. If they do replicate, set replicas under stores in a Model"

    @property
    def sentences(self) -> str:
        return f"{self.summary}: {self.effect}. {self.remedy}."


def separate_databases(state: ClusterState, model: Model, graph: Callable[[], Graph]) -> list[SeparateDatabases]:
    """Those that are called by their common name, or are made to be; *graph* is asked only if there are any."""
    graph = cache(graph)
    found = (replace(one, is_called=_is_called(graph(), one.service)) for one in behind_one_name(state, model))
    return [one for one in found if one.is_called or one.is_for_clients]


def behind_one_name(state: ClusterState, model: Model) -> Iterator[SeparateDatabases]:
    """Those of each Service, whether or not anything calls it."""
    members = _members(state, model)
    if len(members) < 2:
        return
    services = {service.key: service for service in state.cluster.services}
    for key, periods in sorted(lasting_services(state).items()):
        separate = _separate([members[pod] for pod in periods[-1][1] if pod in members])
        if len(separate) > 1:
            stores = [one.store for one in separate if one.store]
            with_data = tuple(one.name for one in separate if not one.lacks_data)
            yield SeparateDatabases(
                service=key,
                workloads=tuple(dict.fromkeys(one.workload for one in separate)),
                pods=tuple(one.name for one in separate),
                is_stated=bool(stores),
                with_data=with_data if any(store.pods_with_data for store in stores) else None,
                is_for_clients=_is_for_clients(services[key], separate),
            )


@dataclass(frozen=True, slots=True, kw_only=True)
class _Member:
    """A pod with its data in *claims*; *template* is that of its *workload*, *store* what the Model says of it."""

    name: str
    workload: Vertex
    template: PodTemplate
    claims: frozenset[str]
    store: Store | None

    @property
    def lacks_data(self) -> bool:
        return bool(self.store and self.store.lacks_data(self.name, self.workload.name))

    @property
    def is_alone(self) -> bool:
        """Whether it is stated or seen to have no copy; members of a quorum have, whatever an entry leaves unsaid."""
        if self.store:
            return not self.store.replicas and not store_of(self.template, has_volume=True)
        return runs_alone(self.template)

    @property
    def replicates(self) -> bool:
        return bool(self.store and self.store.replicas) or sets_up_replication(self.template)


def _members(state: ClusterState, model: Model) -> dict[int, _Member]:
    """The active pods with a volume that outlives them or with an entry of ``stores``, by their rows."""
    stores, members = [store for store in model.stores if store.in_force], dict[int, _Member]()
    namespaces = {store.namespace for store in stores}
    may_be = np.array([bool(one.lasting_claims) or one.namespace in namespaces for one in state.templates], bool)
    for pod in np.flatnonzero(state.pod_active & may_be[state.pod_template]).tolist():
        own, root, name = state.templates[state.pod_template[pod]], root_of(state, pod), state.pod_names[pod]
        owner = None if root == NO_OWNER else state.owners[root]
        workload = Vertex(owner.kind, own.namespace, owner.name) if owner else Vertex(POD, own.namespace, name)
        store = store_in_force(stores, workload.namespace, workload.name)
        if not (own.lasting_claims or store) or STANDBY_LABEL in own.labels:
            continue
        claims = own.lasting_claims or _places_without_claim(state, pod)
        is_standby = workload.key in state.cluster.with_standby and not (store and store.pods_with_data)
        if is_standby and (workload.kind == "StatefulSet" or not own.lasting_claims):
            claims = [workload.written]  # a standby has the same data
        members[pod] = _Member(
            name=name,
            workload=workload,
            template=owner.template if owner else own,
            claims=frozenset(claims),
            store=store,
        )
    return members


def _places_without_claim(state: ClusterState, pod: int) -> list[str]:
    """Where *pod* keeps data: on the NFS exports or in the folders of its node that it names, or else in itself."""
    spec, node = state.templates[state.pod_template[pod]].manifest.get("spec") or {}, int(state.pod_node[pod])
    volumes = spec.get("volumes") or ()
    places = [f"nfs {one['nfs'].get('server')} {one['nfs'].get('path')}" for one in volumes if one.get("nfs")]
    if node != PENDING:
        places += [f"node {node} {one['hostPath'].get('path')}" for one in volumes if one.get("hostPath")]
    return places or [f"pod {pod}"]


def _separate(members: Sequence[_Member]) -> list[_Member]:
    """One of *members* for each database without a copy; none where one workload may be the replica of another."""
    kinds = {one.workload: one for one in members} if members[1:] else {}
    alone = {workload for workload, one in kinds.items() if one.is_alone}
    stores = [one.store for workload, one in kinds.items() if one.store and workload in alone]
    if alone and len(kinds) > 1 and not any(store.pods_with_data for store in stores):
        in_doubt = (one for workload, one in kinds.items() if workload not in alone and keeps_data(one.template))
        if any(one.replicates for one in kinds.values()) or (not stores and any(in_doubt)):
            return []
    by_claims = dict[frozenset[str], _Member]()
    for one in (one for one in members if one.workload in alone):
        by_claims.setdefault(one.claims, one)
    # A pod that has all volumes of another, and more, works on the same data.
    most = max(map(len, by_claims), default=0)
    fewer = [claims for claims in by_claims if len(claims) < most]
    return [one for claims, one in by_claims.items() if not any(other < claims for other in fewer)]


def find_unreplicated_pods(candidates: Iterable[SeparateDatabases], graph: Graph) -> dict[Vertex, tuple[str, ...]]:
    """Map each Service that clients use to the pods whose data has no replica, according to the Model."""
    return {
        service_vertex(databases.service): databases.needed
        for databases in candidates
        if databases.is_stated and (databases.is_for_clients or _is_called(graph, databases.service))
    }


def on_pods_with_data(dependencies: Iterable[Dependency], found: Sequence[SeparateDatabases]) -> Iterator[Dependency]:
    """*dependencies*; what needs one of *found* to answer fails without all pods with data, and may without any one.

    A probe asks for no data, so that needs of other kinds stay as they are.
    """
    stated = {one.service: one for one in found if one.is_stated}
    for dependency in dependencies:
        databases = stated.get(dependency.target.key) if dependency.target.kind == SERVICE else None
        if databases is None or dependency.kind != ANSWER or dependency.pods:
            yield dependency
            continue
        yield replace(dependency, pods=databases.needed, by_data=True) if databases.without_data else dependency
        for pod in databases.needed if databases.needed[1:] and not dependency.group else ():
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


def _is_for_clients(service: Service, members: Sequence[_Member]) -> bool:
    if service.headless:
        return False
    if stated := [one.template for one in members if one.store]:
        return not service.ports or not all(_is_for_metrics(port, one) for port in service.ports for one in stated)
    return any({port.port, port.target_port} & CLIENT_PORTS for port in service.ports)


def _is_for_metrics(port: ServicePort, template: PodTemplate) -> bool:
    """Whether *port* is named so, or is declared by an exporter beside the database."""
    container = template.container_with(port.target_port)
    is_of_sidecar = container is not None and len(template.containers) > 1 and is_exporter(container)
    return is_of_sidecar or "metrics" in f"{port.name} {port.target_port}"


def _is_called(graph: Graph, key: str) -> bool:
    """Whether anything but its own pods connects to the Service, and not only to one pod by its name."""
    service = service_vertex(key)
    callers = (caller for caller in graph.needed_by(service) if caller not in graph.backends.get(service, ()))
    needs = (need for caller in callers for need in graph.needs(caller) if need.target == service)
    return any(need.kind != TELEMETRY and (not need.pods or need.by_data) for need in needs)


def _number(count: int) -> str:
    return NUMBERS.get(count, str(count))
