"""Findings on the way from a route to a pod: backends of routes, what gives a Service endpoints, and target ports."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.review.base.change import Change, Side
from gxsim.analysis.review.check_rules.route_rules import (
    BACKENDS,
    EXTERNAL_NAME,
    SERVICE,
    Services,
    broken_route_finding,
    find_links,
    find_written_endpoints,
    index_services,
    is_resolved,
)
from gxsim.analysis.review.findings import ERROR, WARNING, Finding, Key, name_of
from gxsim.model.k8s.cluster import Service, ServicePort
from gxsim.model.k8s.target_ports import declares, port_text, undeclared_ports


def service_findings(change: Change) -> Iterator[Finding]:
    """Where requests no longer get to pods, though all of these may be ready."""
    namespaces = {key[1] for key in change.edits}
    old, new = (index_services(side) for side in (change.old, change.new))
    written = find_written_endpoints(change.sides.old), find_written_endpoints(change.sides.new)
    said = {gap.name for gap in change.rollout.interrupted}
    for key in (key for key in new if key in old and key[1] in namespaces and key not in change.refused):
        if new[key].selector is not None and new[key].type != EXTERNAL_NAME:
            yield from _target_ports(change, key, old[key], new[key])
        elif name_of(key) not in said:
            yield from _unserved(change, key, (old[key], new[key]), written)
    for key in (key for key in new if key[1] in namespaces and key not in change.refused):
        yield from _new_target_ports(change, key, old.get(key), new[key])
    if any(key[0] in (SERVICE, *BACKENDS) for key in change.edits):
        yield from _routes(change, old, new)


def _selected(side: Side, service: Service) -> list[Key]:
    owners = side.in_namespace.get(service.namespace, ())
    return [one.full_key for one in owners if service.selects(one.workload.template)]


def _unserved(
    change: Change, key: Key, services: tuple[Service, Service], written: tuple[Mapping[Key, Key], Mapping[Key, Key]]
) -> Iterator[Finding]:
    """Kubernetes writes no endpoints without a selector, nor for an ExternalName.

    Source: syncService in kubernetes pkg/controller/endpointslice/endpointslice_controller.go.
    """
    old, new = services
    if old.type == EXTERNAL_NAME:
        return
    cause, severity = key, ERROR
    if new.type == EXTERNAL_NAME:
        path, what = ("spec", "type"), f"now an alias of {new.external_name}"
        staying = _selected(change.new, old)
        severity = ERROR if staying else WARNING
        text = f"{what} ({EXTERNAL_NAME})" + (f", so {name_of(staying[0])} gets no traffic" if staying else "")
    elif key in written[1]:
        return
    elif old.selector is not None:
        path, what = ("spec", "selector"), "left without a selector"
        text = "the selector is removed, and no manifest defines endpoints"
    elif key in written[0]:
        cause, what, text = (
            written[0][key],
            "left without endpoints",
            "its endpoints are removed, and it has no selector",
        )
    else:
        return
    yield Finding(
        object=name_of(key),
        rule="no-endpoint",
        severity=severity,
        before="endpoints",
        after="none",
        message=text,
        summary=f"Service {name_of(key)} is {what}",
        cause=cause,
        path=path if cause == key else (),
        effect=Verdict.PERMANENT_OUTAGE,
    )


def _declares(side: Side, workloads: list[Key], port: ServicePort) -> bool:
    return any(declares(side.workloads[key].workload.template, port) for key in workloads)


def _is_same_port(old: ServicePort, new: ServicePort) -> bool:
    return old.name == new.name or (old.port, old.protocol) == (new.port, new.protocol)


def _target_ports(change: Change, key: Key, old: Service, new: Service) -> Iterator[Finding]:
    """A process may listen on a port that its container does not declare, so that this is a warning."""
    ports = [(index, port) for index, port in enumerate(new.ports) if isinstance(port.target_port, int)]
    workloads = _selected(change.new, new) if ports else []
    for index, port in ports if workloads else ():
        alike = sorted((one for one in old.ports if _is_same_port(one, port)), key=lambda one: one.name != port.name)
        if not alike or _declares(change.new, workloads, port):
            continue
        if _declares(change.old, _selected(change.old, old), alike[0]):
            before, after = (port_text(one.target_port, one.protocol) for one in (alike[0], port))
            is_edited = before != after
            what = f"targetPort {after} is not a containerPort of {name_of(workloads[0])}"
            yield Finding(
                object=name_of(key),
                rule="no-endpoint",
                severity=WARNING,
                before=f"containerPort {before}",
                after=f"no containerPort {after}",
                message=f"requests to port {port.port} likely fail ({what})",
                summary=f"Service {name_of(key)}: {what}",
                cause=key if is_edited else change.edits.first((*workloads, key)),
                path=("spec", "ports", index) if is_edited else (),
            )


def _new_target_ports(change: Change, key: Key, old: Service | None, new: Service) -> Iterator[Finding]:
    """The same for a port that the Service did not have, or that led to no pod."""
    before = old.ports if old and _selected(change.old, old) else ()
    workloads = _selected(change.new, new)
    for one in undeclared_ports(new, [change.new.workloads[own].workload.template for own in workloads]):
        if not any(_is_same_port(port, one.port) for port in before):
            is_edited = old is None or old.ports != new.ports
            yield Finding(
                object=name_of(key),
                rule="no-endpoint",
                severity=WARNING,
                before="",
                after=f"no containerPort {port_text(one.port.target_port, one.port.protocol)}",
                message=f"requests to port {one.port.port} likely fail (it {one.what})",
                summary=f"Service {name_of(key)} {one.what}",
                cause=key if is_edited else change.edits.first((*workloads, key)),
                path=("spec", "ports", one.position) if is_edited else (),
            )


def _routes(change: Change, old: Services, new: Services) -> Iterator[Finding]:
    """A Service that the input never had may exist: naming it is an error only in place of one that the input has."""
    before, after = find_links(change.sides.old), find_links(change.sides.new)
    elsewhere = {link.service for link in before if link.service not in old}
    dropped = [link for link in before if link not in after and is_resolved(link, old)]
    replacing = {link.route[::2] for link in dropped}  # by kind and name, as the namespace may be what changes
    for link, path in after.items():
        was_broken = link in before and not is_resolved(link, old)
        if was_broken or is_resolved(link, new) or link.route in change.refused:
            continue
        is_sure = link.service in new or link.service in old
        if not is_sure and link.service in elsewhere:
            continue
        finding = broken_route_finding(link, path, new, absence="is removed" if link.service in old else "")
        if link.route[::2] in replacing:
            finding = replace(finding, severity=ERROR)
        yield replace(finding, cause=link.service, path=("spec", "ports")) if link in before else finding
    routed = {link.service for link in after}
    unrouted = {link.route: link.service for link in dropped if link.service in new and link.service not in routed}
    for route in filter(change.edits.removes, unrouted):
        yield Finding(
            object=name_of(route),
            rule="removed",
            severity=WARNING,
            before=f"a route to {name_of(unrouted[route])}",
            after="none",
            message=f"the {route[0]} is removed, and no other route reaches Service {name_of(unrouted[route])}",
            summary=f"{route[0]} {name_of(route)} is removed",
            cause=route,
        )
