"""Report routes, Services and cluster DNS names that lead to no pod, for ``check`` and ``diff``."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.state.operator_services import OPERATOR_NAME, is_operator_service
from gxsim.analysis.base.state.route_backends import (
    EXTERNAL_NAME,
    SERVICE,
    BackendFault,
    BackendLink,
    Services,
    find_route_backends,
    index_services,
)
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import ERROR, NO_ENDPOINT, WARNING, FieldPath, Finding, Key, qualified_name
from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.loader.case import Case
from gxsim.loader.files.fields import nearest_name
from gxsim.loader.objects.endpoints import KINDS, parse_endpoints
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.cluster_dns_names import find_intended_services, parse_service_host
from gxsim.simulation.dependencies.graph import Vertex
from gxsim.simulation.dependencies.references import TELEMETRY, Reference, ReferenceFinder

CONFIG_KINDS = ("ConfigMap", "Secret")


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
        if (identity := document.identity) and (written := parse_endpoints(document.value)) and written.addresses:
            manifests[SERVICE, identity[2] or DEFAULT_NAMESPACE, written.service[1]] = identity[1:]
    return manifests


def dns_name_findings(inspection: Inspection) -> Iterator[Finding]:
    """Warn of each DNS name that matches no Service but resembles the name of one."""
    references = _references(inspection.side)
    for key, owner in inspection.active_workloads.items():
        for reference, service in _unresolved(references, owner.workload.template):
            for finding in _unknown_host_findings(inspection.side, key, reference, service):
                yield inspection.with_cause_location(finding)


def new_dns_name_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report unresolvable DNS names that the change introduces. Removed Services have their own rule."""
    configured = {key[1] for key in change.edits if key[0] in CONFIG_KINDS}
    keys = [key for key in change.new.workloads if key in change.edits or key[1] in configured]
    if not keys:
        return
    old, new = (_references(side) for side in (change.old, change.new))
    old_services = {service.key for service in change.old.state.cluster.services}
    for key in keys:
        hosts = list(_unresolved(new, change.new.workloads[key].workload.template))
        earlier = change.old.workloads.get(change.old_key(key))
        known = {reference.name for reference in old.find(earlier.workload.template)} if earlier and hosts else set()
        for reference, service in hosts:
            if reference.name in known or service.key in old_services:
                continue
            graph = get_graph(change.old.state, change.old.placed.case.model)
            dependencies = graph.direct_dependencies(Vertex(*change.old_key(key)))
            needed = [dependency.target.key for dependency in dependencies if dependency.target.kind == SERVICE]
            settings = [edited for edited in change.edits if edited[0] in CONFIG_KINDS and edited[1] == key[1]]
            for finding in _unknown_host_findings(change.new, key, reference, service, needed):
                yield replace(finding, cause=change.edits.first((key, *settings)))


def _references(side: ClusterView) -> ReferenceFinder:
    return ReferenceFinder(side.state.cluster.services, side.state.cluster.configurations)


def _unresolved(references: ReferenceFinder, template: PodTemplate) -> Iterator[tuple[Reference, Vertex]]:
    """Yield each cluster DNS name in *template* that matches no Service, with the Service that it would name."""
    for reference in references.find(template):
        is_unresolved = not reference.namespace and reference.kind != TELEMETRY
        if is_unresolved and (service := parse_service_host(reference.name)[0]):
            yield reference, service


def _unknown_host_findings(
    side: ClusterView, key: Key, reference: Reference, target: Vertex, needed: Sequence[str] = ()
) -> Iterator[Finding]:
    """Yield a finding if the workload *key* calls the missing Service *target* and a likely intended one exists.

    The input may be a part of the cluster, so it is an error only if the intended Service is among the workload's
    *needed* ones.
    """
    candidates = reference.resembles or find_intended_services(reference.name, side.state.cluster.services)
    similar = [name for name in candidates if name in needed or not is_operator_service(side.state.cluster, name)]
    if not similar:
        return
    replaced = next((name for name in needed if name in similar), "")
    what = f"{target.name}.{target.namespace}, which {'does not exist' if replaced else 'is not in the input'}"
    instead = f"it depends on Service {replaced}" if replaced else f"did you mean Service {similar[0]}?"
    yield Finding.on_workload(
        key,
        NO_ENDPOINT,
        ERROR if replaced else WARNING,
        f"calls {what} ({reference.why}; {instead})",
        problem=f"calls unknown {target.name}.{target.namespace}",
        fix=f"Point {qualified_name(key)} at Service {replaced or similar[0]}",
        before=replaced,
        after=f"no Service {target.key}",
        summary=f"{qualified_name(key)} calls {what}",
        root_cause=target,
    )
