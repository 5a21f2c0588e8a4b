"""Parse Ingresses, and the routes of the Gateway API, OpenShift and Traefik, into their hosts and Services."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.ingress_annotations import CLASS_ANNOTATION, relevant_annotations
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.image_names import registry_host
from gxsim.model.k8s.route import RouteBackend

INGRESS, HTTP_ROUTE = "Ingress", "HTTPRoute"
GATEWAY, GATEWAY_CLASS, GATEWAY_GROUP = "Gateway", "GatewayClass", "gateway.networking.k8s.io"
ROUTING_KINDS = (INGRESS, HTTP_ROUTE, GATEWAY, GATEWAY_CLASS)
F5_CONTROLLER = "nginx.org/ingress-controller"  # F5's NGINX Ingress Controller, not ingress-nginx
DEFAULT_CLASS = "ingressclass.kubernetes.io/is-default-class"
ACTION_PORT = "use-annotation"  # the AWS Load Balancer Controller's marker for an action instead of a Service
GATEWAY_ROUTES = (HTTP_ROUTE, "GRPCRoute", "TLSRoute", "TCPRoute", "UDPRoute")
OPENSHIFT_ROUTE = "Route"
TRAEFIK_ROUTES, TRAEFIK_GROUPS = ("IngressRoute", "IngressRouteTCP"), ("traefik.io", "traefik.containo.us")
# Sources: networking.k8s.io/v1, the Gateway API, route.openshift.io/v1, traefik.io/v1alpha1.
ROUTE_KINDS = (INGRESS, *GATEWAY_ROUTES, OPENSHIFT_ROUTE, *TRAEFIK_ROUTES)
_MATCHER = re.compile(r"(!?)\s*\b(Host|HostSNI|HostHeader|Path|PathPrefix)\(([^)]*)\)")
_QUOTED = re.compile(r'[`"]([^`"]+)[`"]')
EACH = "*"  # in a field path: every item of a list
Object = Mapping[str, Any]
FieldPath = tuple[str | int, ...]


class TraefikRule(NamedTuple):
    """The ``hosts`` and the first path in the ``match`` of a Traefik route. As text, it is a rule with only those."""

    hosts: tuple[str, ...]
    url_path: str

    @classmethod
    def parse(cls, match: Any) -> TraefikRule:
        """Parse *match*. Negated matchers, regular expressions and the host ``*`` name nothing."""
        hosts, paths = list[str](), list[str]()
        for negation, matcher, arguments in _MATCHER.findall(str(match)):
            if not negation:
                (hosts if matcher.startswith("Host") else paths).extend(_QUOTED.findall(arguments))
        return cls(tuple(host for host in dict.fromkeys(hosts) if host != "*"), next(iter(paths), ""))

    def __str__(self) -> str:
        hosts = " || ".join(f"Host(`{host}`)" for host in self.hosts)
        if hosts and self.url_path:
            return f"({hosts}) && PathPrefix(`{self.url_path}`)"
        return f"PathPrefix(`{self.url_path}`)" if self.url_path else hosts


def is_traefik_route(obj: Object) -> bool:
    return obj["kind"] in TRAEFIK_ROUTES and str(obj.get("apiVersion")).partition("/")[0] in TRAEFIK_GROUPS


def find_routes(documents: Iterable[Document]) -> list[RouteBackend]:
    """Return every reference from a route in *documents* to a Service. The last version of an object wins."""
    objects = {
        key: convert_to_current_version(document.value)
        for document in documents
        if document.kind in (*ROUTE_KINDS, *ROUTING_KINDS, "IngressClass")
        if (key := document.identity)
    }.values()
    classes = {object_name(obj): obj for obj in objects if obj["kind"] == "IngressClass"}
    gateways = {(object_namespace(obj), object_name(obj)): obj for obj in objects if obj["kind"] == GATEWAY}
    controllers = _gateway_controllers([*objects])
    backends = [backend for obj in objects if obj["kind"] == INGRESS for backend in _ingress_backends(obj, classes)]
    for route in objects:
        if route["kind"] in GATEWAY_ROUTES:
            backends += _gateway_route_backends(route, gateways, controllers)
        elif route["kind"] == OPENSHIFT_ROUTE:
            backends += _openshift_route_backends(route)
        elif is_traefik_route(route):
            backends += _traefik_route_backends(route)
    return backends


def find_backends(documents: Iterable[Document]) -> list[RouteBackend]:
    """Return the Services that serve each Ingress and HTTPRoute in *documents*, whatever the host and path."""
    backends = (
        backend._replace(hosts=(), url_path="", field_path=())
        for backend in find_routes(documents)
        if backend.is_exposed and backend.kind in (INGRESS, HTTP_ROUTE)
    )
    return list(dict.fromkeys(backends))


def find_partly_read_classes(documents: Iterable[Document]) -> set[str]:
    """Return the ingress classes whose controller also has routes to Services that ``find_routes`` does not read."""
    routes = [document.value for document in documents if document.kind == "IngressRoute"]
    names = _texts_at(routes, "spec", "routes", "services", "name")
    # Traefik answers its own services, such as the dashboard's api@internal, itself.
    return set() if all(name.endswith("@internal") for name in names) else {"traefik"}


def with_routed_ports(cluster: Cluster, documents: Iterable[Document]) -> Cluster:
    """Return *cluster* with ``called_ports`` set on each multi-port Service that a route in *documents* targets."""
    multi_port = {service.key for service in cluster.services if len(service.ports) > 1}
    ports = defaultdict[str, tuple[int | str, ...]](tuple)
    for backend in find_backends(documents) if multi_port else ():
        if backend.port and backend.service in multi_port:
            ports[backend.service] += (backend.port,)
    if not ports:
        return cluster
    services = (
        replace(service, called_ports=ports[service.key]) if service.key in ports else service
        for service in cluster.services
    )
    return replace(cluster, services=tuple(services))


def with_registry_routes(cluster: Cluster, documents: Iterable[Document]) -> Cluster:
    """Return *cluster* with the routes in *documents* whose host is also the registry of an image."""
    routes = [route for route in find_routes(documents) if route.is_exposed and route.hosts]
    templates = cluster.templates if routes else []
    images = {
        container.image for template in templates for container in (*template.init_containers, *template.containers)
    }
    hosts = {registry_host(image).partition(":")[0] for image in images}
    registry_routes = tuple(route for route in routes if not hosts.isdisjoint(route.hosts))
    return replace(cluster, registry_routes=registry_routes) if registry_routes else cluster


def _ingress_backends(ingress: Object, classes: Mapping[str, Object]) -> Iterator[RouteBackend]:
    """Yield the Service backends of the rules of *ingress*, and its default backend.

    *classes* are the IngressClass objects by name.
    """
    namespace = object_namespace(ingress)
    defaults = [
        name for name, obj in classes.items() if "true" in _values_at(obj, "metadata", "annotations", DEFAULT_CLASS)
    ]
    configured = [
        *_values_at(ingress, "spec", "ingressClassName"),
        *_values_at(ingress, "metadata", "annotations", CLASS_ANNOTATION),
    ]
    parent = str(next(iter([*configured, *defaults]), ""))
    controller = str(next(_values_at(classes.get(parent), "spec", "controller"), ""))
    given = next(_values_at(ingress, "metadata", "annotations"), None)
    annotations = tuple(relevant_annotations(given).items()) if isinstance(given, dict) else ()
    name, has_rules = f"{namespace}/{object_name(ingress)}", False
    blank = RouteBackend("", INGRESS, name, parent, controller, annotations)
    for rule_path, rule in _fields_at(ingress, "spec", "rules", EACH):
        for entry_path, entry in _fields_at(rule, "http", "paths", EACH):
            for field_path, service in _fields_at(entry, "backend", "service"):
                if _is_service(service):
                    has_rules = True
                    backend = _with_service(blank, namespace, service, (*rule_path, *entry_path, *field_path))
                    yield backend._replace(hosts=_texts_at(rule, "host"), url_path="".join(_texts_at(entry, "path")))
    for field_path, service in _fields_at(ingress, "spec", "defaultBackend", "service"):
        if _is_service(service):
            yield _with_service(blank, namespace, service, field_path)._replace(is_exposed=not has_rules)


def _gateway_controllers(objects: Sequence[Object]) -> dict[tuple[str, str], str]:
    """Map the namespace and name of each Gateway to the controller of its class, or else to the class's name."""
    classes = {object_name(obj): obj for obj in objects if obj["kind"] == GATEWAY_CLASS}
    controllers = {}
    for gateway in (obj for obj in objects if obj["kind"] == GATEWAY):
        for name in map(str, _values_at(gateway, "spec", "gatewayClassName")):
            controller = next(_values_at(classes.get(name), "spec", "controllerName"), name)
            controllers[object_namespace(gateway), object_name(gateway)] = str(controller)
    return controllers


def _gateway_route_backends(
    route: Object, gateways: Mapping[tuple[str, str], Object], controllers: Mapping[tuple[str, str], str]
) -> Iterator[RouteBackend]:
    """Yield the backends of a route, once for each of its Gateways. A mesh route's parent is a Service instead."""
    namespace, hosts = object_namespace(route), _texts_at(route, "spec", "hostnames")
    mesh = RouteBackend("", route["kind"], f"{namespace}/{object_name(route)}", "", hosts=hosts, is_exposed=False)
    blanks = []
    for parent in (ref for ref in _values_at(route, "spec", "parentRefs") if _is_of_kind(ref, GATEWAY)):
        gateway = str(parent.get("namespace") or namespace), str(parent["name"])
        blanks.append(
            mesh._replace(
                parent=gateway[1],
                controller=controllers.get(gateway, ""),
                parent_namespace=gateway[0],
                hosts=hosts or _listener_hosts(gateways.get(gateway), parent.get("sectionName")),
                is_exposed=True,
            )
        )
    for blank in blanks or [mesh]:
        for rule_path, rule in _fields_at(route, "spec", "rules", EACH):
            url_path = next(iter(_texts_at(rule, "matches", "path", "value")), "")
            for field_path, service in _fields_at(rule, "backendRefs", EACH):
                if _is_service(service):
                    backend = _with_service(blank, namespace, service, (*rule_path, *field_path))
                    yield backend._replace(url_path=url_path)


def _listener_hosts(gateway: Object | None, section: Any) -> tuple[str, ...]:
    """Return the host names of the listeners of *gateway*, or only of the one called *section*."""
    listeners = (item for item in _values_at(gateway, "spec", "listeners") if isinstance(item, dict))
    return _texts_at([listener for listener in listeners if section in (None, listener.get("name"))], "hostname")


def _openshift_route_backends(route: Object) -> Iterator[RouteBackend]:
    namespace = object_namespace(route)
    blank = RouteBackend(
        "",
        OPENSHIFT_ROUTE,
        f"{namespace}/{object_name(route)}",
        parent="",
        controller="openshift",
        hosts=_texts_at(route, "spec", "host"),
        url_path="".join(_texts_at(route, "spec", "path")),
    )
    for field_path, service in (
        *_fields_at(route, "spec", "to"),
        *_fields_at(route, "spec", "alternateBackends", EACH),
    ):
        if _is_service(service):
            yield _with_service(blank, namespace, service, field_path)


def _traefik_route_backends(route: Object) -> Iterator[RouteBackend]:
    """Yield the Services that *route* names. A TraefikService, or a name with another provider, is not followed."""
    namespace = object_namespace(route)
    for entry_path, entry in _fields_at(route, "spec", "routes", EACH):
        hosts, url_path = TraefikRule.parse("".join(_texts_at(entry, "match")))
        name = f"{namespace}/{object_name(route)}"
        blank = RouteBackend("", route["kind"], name, parent="", controller="traefik", hosts=hosts, url_path=url_path)
        for field_path, service in _fields_at(entry, "services", EACH):
            if _is_service(service) and "@" not in str(service["name"]):
                yield _with_service(blank, namespace, service, (*entry_path, *field_path))


def _with_service(blank: RouteBackend, namespace: str, reference: Object, field_path: FieldPath) -> RouteBackend:
    """Return *blank* with the Service and port of the *reference* at *field_path* in a route of *namespace*."""
    ports = [*_values_at(reference, "port", "number"), *_values_at(reference, "port", "name"), reference.get("port")]
    service = f"{reference.get('namespace') or namespace}/{reference['name']}"
    return blank._replace(service=service, port=_port(ports), field_path=field_path)


def _port(values: Iterable[Any]) -> int | str:
    """Return the first port number or name among *values*, or 0 if there is none."""
    return next((value for value in values if value and isinstance(value, int | str)), 0)


def _is_service(reference: Any) -> bool:
    """Return True if *reference* names a Service that gets a share of the requests."""
    if not (_is_of_kind(reference, "Service") and reference["name"]):
        return False
    return not reference.get("group") and reference.get("weight") != 0


def _is_of_kind(reference: Any, default: str) -> bool:
    return isinstance(reference, dict) and "name" in reference and reference.get("kind", default) == default


def _values_at(value: Any, *path: str) -> Iterator[Any]:
    """Yield the values at *path*, descending into every list on the way. Unexpected shapes yield nothing."""
    if isinstance(value, list):
        for item in value:
            yield from _values_at(item, *path)
    elif path and isinstance(value, dict):
        yield from _values_at(value.get(path[0]), *path[1:])
    elif not path and value is not None:
        yield value


def _texts_at(value: Any, *path: str) -> tuple[str, ...]:
    return tuple(dict.fromkeys(str(text) for text in _values_at(value, *path) if text))


def _fields_at(value: Any, *pattern: str) -> Iterator[tuple[FieldPath, Any]]:
    """Yield the path and value of each field that matches *pattern*. Unexpected shapes yield nothing."""
    if not pattern:
        yield (), value
        return
    children: Iterable[tuple[str | int, Any]] = ()
    if pattern[0] == EACH and isinstance(value, list):
        children = enumerate(value)
    elif isinstance(value, dict) and pattern[0] in value:
        children = [(pattern[0], value[pattern[0]])]
    for step, child in children:
        for path, leaf in _fields_at(child, *pattern[1:]):
            yield (step, *path), leaf
