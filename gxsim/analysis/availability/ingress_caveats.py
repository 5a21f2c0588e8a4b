"""Why users may be shut out for longer than the structure of a cluster says."""

from collections.abc import Iterator

from gxsim.analysis.availability.doubts import Doubt, DoubtCode
from gxsim.analysis.availability.subjects import Subjects
from gxsim.analysis.outage.ingress_paths import closed_text
from gxsim.loader.objects.ingress_annotations import CALLING_OTHERS
from gxsim.simulation.dependencies.entry_points import EXPOSED
from gxsim.simulation.dependencies.graph import SERVICE, service_vertex
from gxsim.util.units import listed

# Kinds that route to Services, of Istio, Traefik, OpenShift, Contour and the Gateway API.
OTHER_ROUTES = frozenset("VirtualService IngressRoute Route HTTPProxy GRPCRoute TCPRoute TLSRoute".split())


def doubts_of_entries(subjects: Subjects) -> Iterator[Doubt]:
    """Those of the ways to the product of *subjects*."""
    for of_one_kind in (_of_closed_ways, _of_controllers, _of_annotations, _of_addresses, _of_ports):
        yield from of_one_kind(subjects)


def _of_closed_ways(subjects: Subjects) -> Iterator[Doubt]:
    if closed := [one for one in subjects.closed if one not in subjects.shut_out.values()]:
        yield Doubt(DoubtCode.BLOCKED_INGRESS, closed_text(closed))


def _of_controllers(subjects: Subjects) -> Iterator[Doubt]:
    entries = subjects.ways.entries
    if names := sorted({route.service for route in subjects.routes if not route.proxy} - entries.products.keys()):
        yield Doubt(
            DoubtCode.UNKNOWN_INGRESS_CONTROLLER,
            f"the ingress controller of {listed(names, 2)} is unknown and assumed never to fail",
        )
    unread = sorted({one.kind for one in entries.state.cluster.unmodelled} & OTHER_ROUTES)
    balanced = (key for key, service in entries.services.items() if unread and service.type in EXPOSED)
    others = [key for key in (*entries.products, *balanced) if service_vertex(key) not in subjects.below_product]
    if others and (unread or not entries.backends):
        why = f"{unread[0]} is not supported" if unread else "no Ingress or HTTPRoute"
        yield Doubt(DoubtCode.UNKNOWN_ROUTES, f"{others[0]} may be an entry point but is not counted ({why})")


def _of_annotations(subjects: Subjects) -> Iterator[Doubt]:
    for entry in (one for one in subjects.routes if subjects.ways.entries.authenticating(one) is None):
        for key, _ in entry.route.annotations if entry.route else ():
            if (name := key.partition("/")[2]) in CALLING_OTHERS:
                yield Doubt(
                    DoubtCode.INGRESS_ANNOTATION, f"{entry.why} may depend on an unknown Service for its {name}"
                )
                return


def _of_addresses(subjects: Subjects) -> Iterator[Doubt]:
    for service in (one for one in subjects.below_product if one.kind == SERVICE):
        document = subjects.ways.written.document(*service)
        if document and (document.value.get("spec") or {}).get("externalIPs"):
            yield Doubt(
                DoubtCode.EXTERNAL_IPS, f"the externalIPs of {service.key} are assumed to survive node failures"
            )
            return


def _of_ports(subjects: Subjects) -> Iterator[Doubt]:
    entries = subjects.ways.entries
    for key in (key for key in entries.services if service_vertex(key) in subjects.below_product):
        service, templates = entries.services[key], [entries.templates[one] for one in entries.workloads(key)]
        for port in service.ports:
            if len({port.is_port_of(one) for one in templates if service.reaches(one)}) > 1:
                yield Doubt(
                    DoubtCode.PARTIAL_PORT,
                    f"any pod of {key} counts as an endpoint, but only some have port {port.port}",
                )
                return
