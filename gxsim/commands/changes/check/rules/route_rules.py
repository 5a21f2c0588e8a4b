"""Report routes and Services that lead to no pod, for ``check`` and ``diff``."""

from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.state.operator_services import OPERATOR_NAME
from gxsim.analysis.state.route_backends import (
    EXTERNAL_NAME,
    SERVICE,
    BackendFault,
    BackendLink,
    Services,
    find_route_backends,
    index_services,
)
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import ERROR, NO_ENDPOINT, WARNING, FieldPath, Finding, Key, qualified_name
from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.loader.case import Case
from gxsim.loader.files.fields import nearest_name
from gxsim.loader.objects.endpoints import KINDS, parse_endpoints
from gxsim.loader.objects.precedence import identity_of


def route_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report backends that name a missing Service or port, and Services that lack a selector by mistake."""
    services, links = index_services(inspection.cluster), find_route_backends(inspection.case)
    faults = {broken.link: broken.fault for broken in inspection.side.classifier.broken_backends}
    for link, fault in faults.items():
        absence = "does not exist" if fault is BackendFault.NO_SERVICE else ""
        finding = broken_route_finding(link, links[link], services, absence=absence)
        yield inspection.with_cause_location(replace(finding, root_cause=(link.service, link.port)))

    written = find_manual_endpoints(inspection.case)
    expected = {link.service for link in links} | {(SERVICE, *key[1:]) for key in inspection.side.workloads}
    for key, service in services.items():
        is_manifest = key in inspection.documents and not inspection.documents[key].is_live
        has_endpoints = service.selector is not None or service.type == EXTERNAL_NAME or key in written
        if is_manifest and key in expected and not has_endpoints:
            text = "the Service has no selector, and no manifest defines its endpoints"
            fix = f"Add a selector to Service {qualified_name(key)}"
            finding = Finding.on(key, NO_ENDPOINT, WARNING, text, problem="Service has no selector", fix=fix)
            yield inspection.with_cause_location(finding)


def broken_route_finding(link: BackendLink, path: FieldPath, services: Services, *, absence: str) -> Finding:
    """Return the finding on a route backend whose Service or port does not exist.

    *absence* is the phrase for a Service that is surely missing. If it is empty, the Service may exist outside the
    input, and its absence is only a warning.
    """
    service, exists = qualified_name(link.service), link.service in services
    problem = f"has no port {link.port}" if exists else absence
    is_certain = bool(problem)
    if not is_certain:
        near = nearest_name(link.service[2], [key[2] for key in services if key[1] == link.service[1]])
        is_meant = near and not OPERATOR_NAME.search(near)
        problem = f"is not in the input; did you mean {near}?" if is_meant else "is not in the input"
    return Finding.on(
        link.route,
        NO_ENDPOINT,
        ERROR if is_certain else WARNING,
        f"requests through the {link.route[0]} {'fail' if is_certain else 'likely fail'} (Service {service} {problem})",
        after=f"no port {link.port}" if exists else f"no Service {service}",
        summary=f"{link.route[0]} {qualified_name(link.route)} has no backend",
        problem=f"backend has no port {link.port}" if exists else f"backend {link.service[2]} not found",
        fix=f"Point {link.route[0]} {qualified_name(link.route)} at an existing Service and port",
        path=path,
        effect=Verdict.PERMANENT_OUTAGE,
    )


def find_manual_endpoints(case: Case) -> dict[Key, Key]:
    """Map each Service with manually defined endpoints to the manifest that defines them.

    Live endpoints are ignored, because they follow the selector.
    """
    manifests = {}
    for document in (document for document in case.objects if document.kind in KINDS and not document.is_live):
        if (identity := identity_of(document)) and (written := parse_endpoints(document.value)) and written.addresses:
            manifests[SERVICE, identity[2] or DEFAULT_NAMESPACE, written.service[1]] = identity[1:]
    return manifests
