"""Find the Services through which user requests enter a cluster, using Ingresses, HTTPRoutes and Service types."""

import re
from collections.abc import Sequence
from typing import NamedTuple

from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import idle_services
from gxsim.loader.objects.ingress_annotations import AUTH_URL, NGINX
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.route import RouteBackend
from gxsim.simulation.dependencies.build import DNS_SERVICES
from gxsim.simulation.dependencies.cluster_dns_names import parse_service_host
from gxsim.simulation.dependencies.graph import SERVICE, Graph, Vertex, service_vertex
from gxsim.simulation.dependencies.inferred import is_self_contained
from gxsim.simulation.dependencies.proxies import EXPOSED, ProxyFinder
from gxsim.simulation.dependencies.workloads import BATCH_KINDS, index_workloads

UNCALLED = "no callers in the input"


class EntryPoint(NamedTuple):
    """A Service that users call, and *why* it is considered an entry point.

    *proxy* is the Service of the ingress controller in front of it, if any, and *product* is that controller's
    software. *route* is the Ingress or HTTPRoute.
    """

    service: str
    why: str
    proxy: str = ""
    product: str = ""
    route: RouteBackend | None = None


class EntryPointFinder:
    """Finds the Services of *state* that users call. *backends* come from its Ingresses and HTTPRoutes."""

    def __init__(self, state: ClusterState, graph: Graph, backends: Sequence[RouteBackend]):
        self.state, self.graph, self.backends = state, graph, backends
        self._proxies = ProxyFinder(state.cluster, index_workloads(state), is_off=lambda key: not self.replicas(key))
        self.services, self.products = self._proxies.services, self._proxies.products
        self.templates = self._proxies.templates

    def workloads(self, service: str) -> list[Vertex]:
        """Return the workloads behind *service*, except Jobs and CronJobs."""
        backends = self.graph.backends.get(service_vertex(service), ())
        return [workload for workload in backends if workload.kind not in BATCH_KINDS]

    def replicas(self, service: str) -> int:
        """Return the desired number of pods behind *service*. A DaemonSet or a bare pod counts as one."""
        count = 0
        for workload in self.workloads(service):
            rows = self.graph.workloads[workload] if workload.kind != "DaemonSet" else ()
            count += sum(self.state.owners[row].replicas for row in rows) if rows else 1
        return count

    def routed_entries(self) -> list[EntryPoint]:
        """Return an entry point for each route to a Service with pods. Idle Services get no requests."""
        services = self.services.keys() - idle_services(self.state)
        return [self._entry_for_route(backend) for backend in self.backends if backend.service in services]

    def auth_service(self, entry: EntryPoint) -> Vertex | None:
        """Return the Service named in the route's ``auth-url``, or None. Its errors fail the request (auth_request)."""
        url = dict(entry.route.annotations if entry.route else ()).get(f"{NGINX}/{AUTH_URL}", "")
        service, _ = parse_service_host(re.split("[:/?]", url.partition("://")[2])[0])
        return service if service and service.key in self.services else None

    def find_all(self) -> list[EntryPoint]:
        """Return the entry points: route backends and exposed Services.

        Services without callers are added if there are neither, or if an ingress controller has no routes.
        """
        routed = self.routed_entries()
        proxies = {*self.products, *(entry.proxy for entry in routed), *DNS_SERVICES}
        running = [key for key in self.services if key not in proxies and self.replicas(key)]
        kinds = {key: self.services[key].type for key in running}
        others = [EntryPoint(key, f"of type {kind}") for key, kind in kinds.items() if kind in EXPOSED]
        if not routed and (self.products or not others):
            others += [EntryPoint(key, UNCALLED) for key in self._find_uncalled(running)]
        entries = {entry.service: entry for entry in reversed(routed)}
        taken = {workload for service in entries for workload in self.workloads(service)}
        for entry in others:  # one Service per workload
            if not taken.issuperset(self.workloads(entry.service)):
                entries[entry.service] = entry
                taken.update(self.workloads(entry.service))
        return sorted(entries.values())

    def _find_uncalled(self, services: Sequence[str]) -> list[str]:
        """Return the *services* that nothing calls, preferring applications. If all are called, return the first."""
        called = {
            workload
            for dependency in (*self.graph.dependencies, *self.graph.restrictions.removed)
            if dependency.target.kind == SERVICE
            and dependency.source in self.graph.workloads
            and dependency.source.kind not in BATCH_KINDS
            for workload in self.workloads(dependency.target.key)
            if workload != dependency.source
        }
        user_facing = [
            key for key in services if not key.startswith("kube-system/") and _is_for_users(self.services[key])
        ]
        applications = [key for key in user_facing if not all(map(is_self_contained, self.templates[key]))]
        uncalled = [key for key in applications or user_facing if called.isdisjoint(self.workloads(key))]
        return uncalled or (applications or user_facing)[:1]

    def _entry_for_route(self, backend: RouteBackend) -> EntryPoint:
        """Return the entry point for an Ingress or HTTPRoute *backend*, behind its most likely ingress controller."""
        proxy = self._proxies.find_proxy(backend)
        why = f"{backend.kind} {backend.name}"
        return EntryPoint(backend.service, why, proxy, self.products.get(proxy, ""), backend)


def _is_for_users(service: Service) -> bool:
    """Return True unless all port names show that only Prometheus or the API server calls *service*."""
    return not service.ports or any(port.is_user_facing for port in service.ports)
