"""Find the Services that Ingresses and HTTPRoutes route to."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.ingress_annotations import CLASS_ANNOTATION, relevant_annotations
from gxsim.loader.objects.precedence import identity_of
from gxsim.model.k8s.cluster import Cluster

INGRESS, HTTP_ROUTE = "Ingress", "HTTPRoute"
GATEWAY, GATEWAY_CLASS, GATEWAY_GROUP = "Gateway", "GatewayClass", "gateway.networking.k8s.io"
ROUTING_KINDS = (INGRESS, HTTP_ROUTE, GATEWAY, GATEWAY_CLASS)
F5_CONTROLLER = "nginx.org/ingress-controller"  # F5's NGINX Ingress Controller, not ingress-nginx
DEFAULT_CLASS = "ingressclass.kubernetes.io/is-default-class"
ACTION_PORT = "use-annotation"  # the AWS Load Balancer Controller's marker for an action instead of a Service
Object = Mapping[str, Any]


class RouteBackend(NamedTuple):
    """A ``service`` that the route ``kind`` and ``name`` sends requests to. Both names are ``namespace/name``.

    ``parent`` is the IngressClass or Gateway, and ``controller`` the controller of its class. Both are "" if unknown.
    ``annotations`` are those that can affect which requests fail. ``port`` is the Service port's number or name, or 0
    if not given. ``parent_namespace`` is the Gateway's.
    """

    service: str
    kind: str
    name: str
    parent: str
    controller: str = ""
    annotations: tuple[tuple[str, str], ...] = ()
    port: int | str = 0
    parent_namespace: str = ""


def find_backends(documents: Iterable[Document]) -> list[RouteBackend]:
    """Return the backends of the Ingresses and HTTPRoutes in *documents*. The last version of an object wins."""
    objects = {
        key: convert_to_current_version(document.value)
        for document in documents
        if document.kind in (*ROUTING_KINDS, "IngressClass")
        if (key := identity_of(document))
    }.values()
    classes = {object_name(obj): obj for obj in objects if obj["kind"] == "IngressClass"}
    backends = [backend for obj in objects if obj["kind"] == INGRESS for backend in _ingress_backends(obj, classes)]
    routes, controllers = (obj for obj in objects if obj["kind"] == HTTP_ROUTE), _gateway_controllers([*objects])
    backends += [backend for route in routes for backend in _http_route_backends(route, controllers)]
    return list(dict.fromkeys(backends))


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


def _ingress_backends(ingress: Object, classes: Mapping[str, Object]) -> Iterator[RouteBackend]:
    """Yield the Service backends of the rules of *ingress* or, if there are none, its default backend.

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
    services = [
        service
        for service in _values_at(ingress, "spec", "rules", "http", "paths", "backend", "service")
        if _is_named(service)
    ]
    given = next(_values_at(ingress, "metadata", "annotations"), None)
    annotations = tuple(relevant_annotations(given).items()) if isinstance(given, dict) else ()
    for service in services or filter(_is_named, _values_at(ingress, "spec", "defaultBackend", "service")):
        port = _port([*_values_at(service, "port", "number"), *_values_at(service, "port", "name")])
        key, name = f"{namespace}/{service['name']}", f"{namespace}/{object_name(ingress)}"
        yield RouteBackend(key, INGRESS, name, parent, controller, annotations, port)


def _gateway_controllers(objects: Sequence[Object]) -> dict[tuple[str, str], str]:
    """Map the namespace and name of each Gateway to the controller of its class, or else to the class's name."""
    classes = {object_name(obj): obj for obj in objects if obj["kind"] == GATEWAY_CLASS}
    controllers = {}
    for gateway in (obj for obj in objects if obj["kind"] == GATEWAY):
        for name in map(str, _values_at(gateway, "spec", "gatewayClassName")):
            controller = next(_values_at(classes.get(name), "spec", "controllerName"), name)
            controllers[object_namespace(gateway), object_name(gateway)] = str(controller)
    return controllers


def _http_route_backends(route: Object, controllers: Mapping[tuple[str, str], str]) -> Iterator[RouteBackend]:
    """Yield the backends of a route, once for each of its Gateways. A mesh route's parent is a Service instead."""
    namespace = object_namespace(route)
    for parent in (ref for ref in _values_at(route, "spec", "parentRefs") if _is_of_kind(ref, GATEWAY)):
        gateway = str(parent.get("namespace") or namespace), str(parent["name"])
        for ref in _values_at(route, "spec", "rules", "backendRefs"):
            if _is_of_kind(ref, "Service") and ref.get("weight") != 0:
                yield RouteBackend(
                    service=f"{ref.get('namespace') or namespace}/{ref['name']}",
                    kind=HTTP_ROUTE,
                    name=f"{namespace}/{object_name(route)}",
                    parent=gateway[1],
                    controller=controllers.get(gateway, ""),
                    port=_port(_values_at(ref, "port")),
                    parent_namespace=gateway[0],
                )


def _port(values: Iterable[Any]) -> int | str:
    """Return the first port number or name among *values*, or 0 if there is none."""
    return next((value for value in values if value and isinstance(value, int | str)), 0)


def _is_named(reference: Any) -> bool:
    return isinstance(reference, dict) and reference.get("name") is not None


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
