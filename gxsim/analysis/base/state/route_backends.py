"""Find the backends of routes, and those among them whose Service or port does not exist."""

from collections.abc import Iterator, Mapping
from enum import Enum, auto
from typing import NamedTuple

from gxsim.analysis.base.state.service_status import NamespaceCoverage
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.objects.ingresses import ACTION_PORT, ROUTE_KINDS, find_routes
from gxsim.model.k8s.cluster import Cluster, Service
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.route import RouteBackend

SERVICE, EXTERNAL_NAME = "Service", "ExternalName"
Key = tuple[str, str, str]  # kind, namespace and name
Services = Mapping[Key, Service]


class BackendLink(NamedTuple):
    """A backend of a *route*: a *service* and its *port*, which is a number, a name or None for any."""

    route: Key
    service: Key
    port: int | str | None


class BackendFault(Enum):
    """Why requests to a backend fail."""

    NO_PORT = auto()
    NO_SERVICE = auto()  # a snapshot has all Services of the namespace
    NOT_IN_INPUT = auto()  # the manifests lack the Service, but another repository may define it


class BrokenBackend(NamedTuple):
    """A *backend* that leads nowhere."""

    link: BackendLink
    backend: RouteBackend
    fault: BackendFault


def find_broken_backends(case: Case, state: ClusterState) -> Iterator[BrokenBackend]:
    """Yield the backends that lack their Service or port, unless the input is known to omit such Services."""
    services, coverage = index_services(state.cluster), NamespaceCoverage(case, state)
    for link, backend in _list_links(case):
        if is_resolved(link, services):
            continue
        namespace = link.service[1]
        if link.service in services:
            yield BrokenBackend(link, backend, BackendFault.NO_PORT)
        elif coverage.has_all_services(namespace):
            yield BrokenBackend(link, backend, BackendFault.NO_SERVICE)
        elif link.route[1] == namespace and coverage.is_covered(namespace) and not state.cluster.lacks(SERVICE):
            yield BrokenBackend(link, backend, BackendFault.NOT_IN_INPUT)


def index_services(cluster: Cluster) -> Services:
    """Index the Services by their keys."""
    return {(SERVICE, service.namespace, service.name): service for service in cluster.services}


def list_route_backends(case: Case) -> Iterator[tuple[Key, RouteBackend]]:
    """Yield each backend with the key of its route, which lacks the namespace if a custom resource omits it."""
    keys = {key[1:] for document in case.objects if document.kind in ROUTE_KINDS and (key := document.identity)}
    for backend in find_routes(case.objects):
        namespace, name = split_key(backend.name)
        yield (backend.kind, namespace if (backend.kind, namespace, name) in keys else "", name), backend


def find_route_backends(case: Case) -> dict[BackendLink, tuple[str | int, ...]]:
    """Map each Service backend of the routes in *case* to its field path."""
    paths: dict[BackendLink, tuple[str | int, ...]] = {}
    for link, backend in _list_links(case):
        paths.setdefault(link, backend.field_path)
    return paths


def is_resolved(link: BackendLink, services: Services) -> bool:
    """Return True if the Service of *link* exists and has its port."""
    if (service := services.get(link.service)) is None:
        return False
    ports = (name for port in service.ports for name in (port.port, port.name))
    return link.port is None or service.type == EXTERNAL_NAME or link.port in ports


def _list_links(case: Case) -> Iterator[tuple[BackendLink, RouteBackend]]:
    for route, backend in list_route_backends(case):
        if backend.port != ACTION_PORT:
            yield BackendLink(route, (SERVICE, *split_key(backend.service)), backend.port or None), backend
