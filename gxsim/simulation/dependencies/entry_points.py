"""Where requests of users come into a cluster, as far as its objects say."""

import re
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from typing import NamedTuple

from gxsim.kube.state import ClusterState
from gxsim.loader.objects.ingress_annotations import AUTH_URL, NGINX
from gxsim.loader.objects.ingresses import HTTP_ROUTE, Backend
from gxsim.model.k8s.cluster import WEB_PORTS, Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.build import DNS_SERVICES
from gxsim.simulation.dependencies.cluster_names import named_service
from gxsim.simulation.dependencies.graph import SERVICE, Graph, Vertex, service_vertex
from gxsim.simulation.dependencies.inferred import is_self_contained
from gxsim.simulation.dependencies.workloads import TO_AN_END, workloads_of

# The public images of ingress controllers, by a word that the name of their class or its controller has.
CONTROLLERS = {
    "nginx": ("*ingress-nginx/controller*", "*nginx-ingress*"),
    "traefik": ("traefik", "traefik[:@]*", "*[/-]traefik", "*[/-]traefik[:@]*"),
    "haproxy": ("*haproxy-ingress*", "*haproxytech/kubernetes-ingress*"),
    "kong": ("kong:*", "*/kong:*", "*/kong-gateway:*"),
}
# Labels of the pods of a Gateway: of the Gateway API (GEP-1762), and of Envoy Gateway.
GATEWAY_LABELS = ("gateway.networking.k8s.io/gateway-name", "gateway.envoyproxy.io/owning-gateway-name")
CLASS_FLAG = "--ingress-class="
EXPOSED = ("LoadBalancer", "NodePort")
UNCALLED = "no callers in the input"


class Entry(NamedTuple):
    """Users call *service*, through the Service of a *proxy* of the kind *product* where there is one; and *why*.

    *route* is the Ingress or HTTPRoute by which they come.
    """

    service: str
    why: str
    proxy: str = ""
    product: str = ""
    route: Backend | None = None


class Entries:
    """The Services of *state* that users call; *backends* are those of its Ingresses and HTTPRoutes."""

    def __init__(self, state: ClusterState, graph: Graph, backends: Sequence[Backend]):
        self.state, self.graph, self.backends = state, graph, backends
        self.templates = {workload: own[0] for workload, own in workloads_of(state).templates.items()}
        webhooks = {webhook.service for webhook in state.cluster.webhooks}
        services = (s for s in state.cluster.services if self.workloads(s.key) and s.key not in webhooks)
        self.services = {service.key: service for service in sorted(services, key=_rank)}
        self.products = {key: product for key in self.services if (product := self._product(key))}

    def workloads(self, service: str) -> list[Vertex]:
        """The workloads behind *service* that answer requests."""
        return [one for one in self.graph.backends.get(service_vertex(service), ()) if one.kind not in TO_AN_END]

    def replicas(self, service: str) -> int:
        """How many pods are to run behind *service*; a DaemonSet and a pod without an owner count as one."""
        rows = [self.graph.workloads[one] if one.kind != "DaemonSet" else () for one in self.workloads(service)]
        return sum(sum(self.state.owners[row].replicas for row in own) if own else 1 for own in rows)

    def routed(self) -> list[Entry]:
        """One for each route to a Service with pods."""
        return [self._routed(backend) for backend in self.backends if backend.service in self.services]

    def authenticating(self, entry: Entry) -> Vertex | None:
        """The Service that the ``auth-url`` of its route names; any error of that fails the request (auth_request)."""
        url = dict(entry.route.annotations if entry.route else ()).get(f"{NGINX}/{AUTH_URL}", "")
        service, _ = named_service(re.split("[:/?]", url.partition("://")[2])[0])
        return service if service and service.key in self.services else None

    def found(self) -> list[Entry]:
        """Backends of routes and exposed Services; uncalled ones without these, or where a controller lacks routes."""
        routed = self.routed()
        proxies = {*self.products, *(entry.proxy for entry in routed), *DNS_SERVICES}
        running = [key for key in self.services if key not in proxies and self.replicas(key)]
        kinds = {key: self.services[key].type for key in running}
        others = [Entry(key, f"of type {kind}") for key, kind in kinds.items() if kind in EXPOSED]
        if not routed and (self.products or not others):
            others += [Entry(key, UNCALLED) for key in self._uncalled(running)]
        entries = {entry.service: entry for entry in reversed(routed)}
        taken = {workload for service in entries for workload in self.workloads(service)}
        for entry in others:  # one Service for each workload
            if not taken.issuperset(self.workloads(entry.service)):
                entries[entry.service] = entry
                taken.update(self.workloads(entry.service))
        return sorted(entries.values())

    def _uncalled(self, services: Sequence[str]) -> list[str]:
        """Those of *services* whose pods nothing calls: of applications, if there are any. In a cycle the first."""
        called = {
            workload
            for need in (*self.graph.dependencies, *self.graph.restrictions.removed)
            if need.target.kind == SERVICE and need.source in self.graph.workloads and need.source.kind not in TO_AN_END
            for workload in self.workloads(need.target.key)
            if workload != need.source
        }
        own = [key for key in services if not key.startswith("kube-system/") and _is_for_users(self.services[key])]
        applications = [key for key in own if not all(map(is_self_contained, self._templates(key)))]
        uncalled = [key for key in applications or own if called.isdisjoint(self.workloads(key))]
        return uncalled or (applications or own)[:1]

    def _routed(self, backend: Backend) -> Entry:
        proxy = next(self._proxies(backend), "")
        proxy = "" if proxy == backend.service else proxy
        return Entry(backend.service, f"{backend.kind} {backend.name}", proxy, self.products.get(proxy, ""), backend)

    def _proxies(self, backend: Backend) -> Iterator[str]:
        """The Services of the pods that route to *backend*, the likeliest first."""
        if backend.kind == HTTP_ROUTE:
            for key in self.services:
                if any(t.labels.get(name) == backend.parent for t in self._templates(key) for name in GATEWAY_LABELS):
                    yield key
        flag = f"{CLASS_FLAG}{backend.parent}"
        yield from (key for key in self.products if any(flag in _arguments(t) for t in self._templates(key)))
        named = f"{backend.parent} {backend.controller}".strip()
        yield from (key for key, product in self.products.items() if product in named or not named)

    def _product(self, service: str) -> str:
        images = [container.image for template in self._templates(service) for container in template.containers]
        return min(filter(None, map(product_of, images)), key=list(CONTROLLERS).index, default="")

    def _templates(self, service: str) -> list[PodTemplate]:
        return [self.templates[workload] for workload in self.workloads(service)]


def product_of(image: str) -> str:
    """The ingress controller of which *image* is one; empty for other software."""
    return next((name for name, own in CONTROLLERS.items() if any(fnmatchcase(image, one) for one in own)), "")


def _rank(service: Service) -> tuple[bool, bool, bool, str]:
    """Of several Services of the same pods, users call the first."""
    is_web = any(port.port in WEB_PORTS for port in service.ports)
    return service.type not in EXPOSED, service.headless, not is_web, service.key


def _is_for_users(service: Service) -> bool:
    """Whether *service* has a port whose name does not say that Prometheus or the API server calls it."""
    return not service.ports or any(port.is_for_users for port in service.ports)


def _arguments(template: PodTemplate) -> list[str]:
    containers = (template.manifest.get("spec") or {}).get("containers") or ()
    return [argument for container in containers for argument in container.get("args") or ()]
