"""The Services to which Ingresses and HTTPRoutes send requests."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from gxsim.api.context import name_of, namespace_of
from gxsim.api.versions import in_current_version
from gxsim.loader.case import identity_of
from gxsim.loader.documents import Document
from gxsim.loader.ingress_annotations import CLASS_ANNOTATION, deciding

INGRESS, HTTP_ROUTE = "Ingress", "HTTPRoute"
F5_CONTROLLER = "nginx.org/ingress-controller"  # of NGINX Ingress Controller, which is not ingress-nginx
DEFAULT_CLASS = "ingressclass.kubernetes.io/is-default-class"
Object = Mapping[str, Any]


class Backend(NamedTuple):
    """A *service* to which the object of *kind* and *name* routes; both are written ``namespace/name``.

    *parent* is the class of an Ingress or the Gateway of an HTTPRoute, *controller* that of the IngressClass; each is
    empty where the input does not say. *annotations* are those that can change which requests fail.
    """

    service: str
    kind: str
    name: str
    parent: str
    controller: str = ""
    annotations: tuple[tuple[str, str], ...] = ()


def backends_of(documents: Iterable[Document]) -> list[Backend]:
    """The backends of the Ingresses and HTTPRoutes among *documents*; of two versions of an object the later holds."""
    objects = {
        key: in_current_version(document.value)
        for document in documents
        if isinstance(document.value, dict) and document.value.get("kind") in (INGRESS, HTTP_ROUTE, "IngressClass")
        if (key := identity_of(document))
    }.values()
    classes = {name_of(obj): obj for obj in objects if obj["kind"] == "IngressClass"}
    backends = [backend for obj in objects if obj["kind"] == INGRESS for backend in _of_ingress(obj, classes)]
    backends += [backend for obj in objects if obj["kind"] == HTTP_ROUTE for backend in _of_route(obj)]
    return list(dict.fromkeys(backends))


def _of_ingress(ingress: Object, classes: Mapping[str, Object]) -> Iterator[Backend]:
    namespace = namespace_of(ingress)
    defaults = [name for name, obj in classes.items() if "true" in _at(obj, "metadata", "annotations", DEFAULT_CLASS)]
    stated = [*_at(ingress, "spec", "ingressClassName"), *_at(ingress, "metadata", "annotations", CLASS_ANNOTATION)]
    parent = str(next(iter([*stated, *defaults]), ""))
    controller = str(next(_at(classes.get(parent), "spec", "controller"), ""))
    names = [*_at(ingress, "spec", "rules", "http", "paths", "backend", "service", "name")]
    given = next(_at(ingress, "metadata", "annotations"), None)
    annotations = tuple(deciding(given).items()) if isinstance(given, dict) else ()
    for name in names or _at(ingress, "spec", "defaultBackend", "service", "name"):
        yield Backend(
            f"{namespace}/{name}", INGRESS, f"{namespace}/{name_of(ingress)}", parent, controller, annotations
        )


def _of_route(route: Object) -> Iterator[Backend]:
    """Those of a route of a Gateway; one whose parent is a Service routes calls inside a mesh."""
    namespace = namespace_of(route)
    gateways = [ref for ref in _at(route, "spec", "parentRefs") if _is_of_kind(ref, "Gateway")]
    for ref in _at(route, "spec", "rules", "backendRefs") if gateways else ():
        if _is_of_kind(ref, "Service") and ref.get("weight") != 0:
            service = f"{ref.get('namespace') or namespace}/{ref['name']}"
            yield Backend(service, HTTP_ROUTE, f"{namespace}/{name_of(route)}", str(gateways[0]["name"]))


def _is_of_kind(reference: Any, default: str) -> bool:
    return isinstance(reference, dict) and "name" in reference and reference.get("kind", default) == default


def _at(value: Any, *path: str) -> Iterator[Any]:
    """The values at *path* of *value*, through all lists on the way; none where it has another shape."""
    if isinstance(value, list):
        for item in value:
            yield from _at(item, *path)
    elif path and isinstance(value, dict):
        yield from _at(value.get(path[0]), *path[1:])
    elif not path and value is not None:
        yield value
