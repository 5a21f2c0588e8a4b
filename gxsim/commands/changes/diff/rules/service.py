"""Report changes that break the way to a pod: hosts and paths of routes, backends, endpoints and targetPorts."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.base.state.route_backends import (
    EXTERNAL_NAME,
    SERVICE,
    Services,
    find_route_backends,
    index_services,
    is_resolved,
    list_route_backends,
)
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.check.rules.route_rules import (
    broken_route_finding,
    find_manual_endpoints,
)
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.unrendered import find_changed
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding, Key, qualified_name
from gxsim.loader.case import Case
from gxsim.loader.objects.ingresses import ROUTE_KINDS, RouteBackend
from gxsim.loader.render.unrendered import may_create_in
from gxsim.model.k8s.cluster import Service, ServicePort
from gxsim.model.k8s.target_ports import declares_ports, find_undeclared_ports, format_port, has_target_port
from gxsim.util.units import listed

MAX_NAMED = 2
TUNING_WORDS = ("timeout", "affinity", "keepalive", "keep-alive")  # in annotations that tune how requests are proxied

Address = tuple[str, str]  # a host, or "" for any, and a path


def service_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report Services and routes whose requests no longer reach pods, even though the pods may be Ready."""
    namespaces = {key[1] for key in change.edits}
    old, new = (index_services(side.state.cluster) for side in (change.old, change.new))
    manual_endpoints = find_manual_endpoints(change.sides.old), find_manual_endpoints(change.sides.new)
    reported = {gap.name for gap in change.rollout.interrupted}
    for key in (key for key in new if key in old and key[1] in namespaces and key not in change.refused):
        if new[key].selector is not None:
            yield from _changed_port_findings(change, key, old[key], new[key])
        elif qualified_name(key) not in reported:
            yield from _lost_endpoint_findings(change, key, (old[key], new[key]), manual_endpoints)
    for key in (key for key in new if key[1] in namespaces and key not in change.refused):
        yield from _new_port_findings(change, key, old.get(key), new[key])
    if any(key[0] in (SERVICE, *ROUTE_KINDS) for key in change.edits):
        yield from _route_findings(change, old, new)


def _selected_workloads(side: ClusterView, service: Service) -> list[Key]:
    owners = side.workloads_by_namespace.get(service.namespace, ())
    return [owner.full_key for owner in owners if service.selects(owner.workload.template)]


def _lost_endpoint_findings(
    change: ReviewedChange,
    key: Key,
    services: tuple[Service, Service],
    manual_endpoints: tuple[Mapping[Key, Key], Mapping[Key, Key]],
) -> Iterator[Finding]:
    """Report a Service that loses its endpoints. *services* and *manual_endpoints* are (old, new) pairs.

    Kubernetes creates no endpoints without a selector, or for an ExternalName. Source: syncService in kubernetes
    pkg/controller/endpointslice/endpointslice_controller.go.
    """
    old, new = services
    if old.type == EXTERNAL_NAME:
        return
    cause, severity = key, ERROR
    if new.type == EXTERNAL_NAME:
        path, what = ("spec", "type"), f"now an alias of {new.external_name}"
        staying = _selected_workloads(change.new, old)
        severity = ERROR if staying else WARNING
        text = f"{what} ({EXTERNAL_NAME})" + (f", so {qualified_name(staying[0])} gets no traffic" if staying else "")
    elif key in manual_endpoints[1]:
        return
    elif old.selector is not None:
        path, what = ("spec", "selector"), "left without a selector"
        text = "the selector is removed, and no manifest defines endpoints"
    elif key in manual_endpoints[0]:
        cause, what = manual_endpoints[0][key], "left without endpoints"
        text = "its endpoints are removed, and it has no selector"
    else:
        return
    yield Finding(
        object=qualified_name(key),
        rule="no-endpoint",
        severity=severity,
        before="endpoints",
        after="none",
        message=text,
        summary=f"Service {qualified_name(key)} is {what}",
        cause=cause,
        path=path if cause == key else (),
        effect=Verdict.PERMANENT_OUTAGE,
    )


def _declares_port(side: ClusterView, workloads: list[Key], port: ServicePort) -> bool:
    return any(has_target_port(side.workloads[key].workload.template, port) for key in workloads)


def _is_same_port(old: ServicePort, new: ServicePort) -> bool:
    return old.name == new.name or (old.port, old.protocol) == (new.port, new.protocol)


def _changed_port_findings(change: ReviewedChange, key: Key, old: Service, new: Service) -> Iterator[Finding]:
    """Warn of an existing targetPort that is no longer a containerPort. The pods may still listen on it."""
    ports = [(index, port) for index, port in enumerate(new.ports) if isinstance(port.target_port, int)]
    workloads = _selected_workloads(change.new, new) if ports else []
    old_workloads = _selected_workloads(change.old, old) if workloads else []
    templates = (change.new.workloads[workload].workload.template for workload in workloads)
    # Other pods that declare no ports, as those of many operators, have dropped none.
    if set(workloads).isdisjoint(old_workloads) and not any(map(declares_ports, templates)):
        return
    for index, port in ports:
        old_ports = sorted(
            (service_port for service_port in old.ports if _is_same_port(service_port, port)),
            key=lambda service_port: service_port.name != port.name,
        )
        if not old_ports or _declares_port(change.new, workloads, port):
            continue
        if _declares_port(change.old, old_workloads, old_ports[0]):
            before, after = (
                format_port(service_port.target_port, service_port.protocol) for service_port in (old_ports[0], port)
            )
            is_edited = before != after
            what = f"targetPort {after} is not a containerPort of {qualified_name(workloads[0])}"
            yield Finding(
                object=qualified_name(key),
                rule="no-endpoint",
                severity=WARNING,
                before=f"containerPort {before}",
                after=f"no containerPort {after}",
                message=f"requests to port {port.port} likely fail ({what})",
                summary=f"Service {qualified_name(key)}: {what}",
                cause=key if is_edited else change.edits.first((*workloads, key)),
                path=("spec", "ports", index) if is_edited else (),
            )


def _new_port_findings(change: ReviewedChange, key: Key, old: Service | None, new: Service) -> Iterator[Finding]:
    """Warn of an undeclared targetPort that is new, or that selected no pod before."""
    before = old.ports if old and _selected_workloads(change.old, old) else ()
    workloads = _selected_workloads(change.new, new)
    templates = [change.new.workloads[workload].workload.template for workload in workloads]
    for undeclared in find_undeclared_ports(new, templates):
        if not any(_is_same_port(port, undeclared.port) for port in before):
            is_edited = old is None or old.ports != new.ports
            yield Finding.on(
                key,
                "no-endpoint",
                WARNING,
                f"requests to port {undeclared.port.port} likely fail (it {undeclared.problem})",
                after=f"no containerPort {format_port(undeclared.port.target_port, undeclared.port.protocol)}",
                summary=f"Service {qualified_name(key)} {undeclared.problem}",
                cause=key if is_edited else change.edits.first((*workloads, key)),
                path=("spec", "ports", undeclared.position) if is_edited else (),
            )


def _route_findings(change: ReviewedChange, old: Services, new: Services) -> Iterator[Finding]:
    """Report backends that newly fail to resolve, and the removal of the last route to a Service.

    A Service that was never in the input may exist. Naming it is an error only if it replaces one that the input has.
    A release that could not be rendered may create it.
    """
    before, after = find_route_backends(change.sides.old), find_route_backends(change.sides.new)
    elsewhere = {backend.service for backend in before if backend.service not in old}
    dropped = [backend for backend in before if backend not in after and is_resolved(backend, old)]
    replacing = {backend.route[::2] for backend in dropped}  # by kind and name, as the namespace may be what changes
    unrendered = change.sides.new.unrendered
    changed = [entry for entry in find_changed(change.sides.old.unrendered, unrendered) if entry in unrendered]
    for backend, path in after.items():
        was_broken = backend in before and not is_resolved(backend, old)
        if was_broken or is_resolved(backend, new) or backend.route in change.refused:
            continue
        is_sure = backend.service in new or backend.service in old
        if not is_sure and backend.service in elsewhere:
            continue
        if backend.service not in new and may_create_in(changed if is_sure else unrendered, backend.service[1]):
            continue
        finding = broken_route_finding(backend, path, new, absence="is removed" if backend.service in old else "")
        if backend.route[::2] in replacing:
            finding = replace(finding, severity=ERROR)
        yield replace(finding, cause=backend.service, path=("spec", "ports")) if backend in before else finding
    routed = {backend.service for backend in after}
    unrouted = {
        backend.route: backend.service
        for backend in dropped
        if backend.service in new and backend.service not in routed
    }
    for route in filter(change.edits.removes, unrouted):
        yield Finding.on(
            route,
            "removed",
            WARNING,
            f"the {route[0]} is removed, and no other route reaches Service {qualified_name(unrouted[route])}",
            before=f"a route to {qualified_name(unrouted[route])}",
            after="none",
            summary=f"{route[0]} {qualified_name(route)} is removed",
        )


def _addresses(backends: Sequence[RouteBackend]) -> set[Address]:
    exposed = (backend for backend in backends if backend.is_exposed)
    return {(host, backend.url_path or "/") for backend in exposed for host in backend.hosts or ("",)}


def _by_route(case: Case) -> defaultdict[Key, list[RouteBackend]]:
    backends = defaultdict[Key, list[RouteBackend]](list)
    for route, backend in list_route_backends(case):
        backends[route].append(backend)
    return backends


class RouteEdits:
    """The routes on both sides of a *change*."""

    def __init__(self, change: ReviewedChange):
        self.change = change

    @cached_property
    def _old(self) -> defaultdict[Key, list[RouteBackend]]:
        return _by_route(self.change.sides.old)

    @cached_property
    def _new(self) -> defaultdict[Key, list[RouteBackend]]:
        return _by_route(self.change.sides.new)

    def findings(self, known: Sequence[Finding]) -> Iterator[Finding]:
        """Warn of hosts and paths that no route serves any more, although their Service remains.

        Routes that cause a *known* finding are skipped.
        """
        causes = {finding.cause for finding in known}
        routes = [key for key in self.change.edits if key[0] in ROUTE_KINDS and key not in causes]
        if not routes:
            return
        services = {service.key for service in self.change.new.state.cluster.services}
        removed = {service.key for service in self.change.old.state.cluster.services} - services
        served = {address for backends in self._new.values() for address in _addresses(backends)}
        for route in routes:
            before = _addresses([backend for backend in self._old[route] if backend.service not in removed])
            lost = [host + path for host, path in sorted(before - served) if (host, "/") not in served]
            if lost:
                text = f"no longer serves {listed(lost, MAX_NAMED)}"
                yield Finding.on(
                    route,
                    "removed",
                    WARNING,
                    text,
                    before=listed(lost, MAX_NAMED),
                    after="none",
                    summary=f"{route[0]} {qualified_name(route)} {text}",
                    fix=f"Confirm that no client still uses {listed(lost, MAX_NAMED)}",
                )

    def describe_unknown(self, route: Key) -> list[str]:
        """Describe what the edit of *route* does to existing requests that gxsim cannot judge."""
        old, new = self._old[route], self._new[route]
        parents = {backend.parent for backend in new}
        rivals = [
            backend
            for key, backends in self._new.items()
            for backend in backends
            if key != route and backend.parent in parents
        ]
        others = _addresses(rivals)
        added = sorted(_addresses(new) - _addresses(old))
        unknown = [f"another route serves {host}{path}" for host, path in added if (host, path) in others]
        if not (old and new):
            return unknown
        in_use = {backend.parent for backends in self._old.values() for backend in backends}
        unknown += [f"moves to {parent or 'the default class'}" for parent in sorted(parents - in_use)]
        edited = {name for name, _ in set(old[0].annotations) ^ set(new[0].annotations)}
        return unknown + [name for name in sorted(edited) if not any(word in name for word in TUNING_WORDS)]
