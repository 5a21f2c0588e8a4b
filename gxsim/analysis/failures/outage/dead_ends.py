"""Find the hosts and Services that serve nothing although their pods are Ready.

The simulation follows pods, and so misses a broken route and denied traffic. ``check`` reports the same faults.
"""

import math
from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.base.state.route_backends import BackendFault
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.find_impacts import find_impacts
from gxsim.analysis.failures.outage.impact import HOST, Impact
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier, list_hosts
from gxsim.loader.objects.ingresses import find_routes
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.network_policy import INGRESS
from gxsim.model.k8s.route import RouteBackend
from gxsim.simulation.dependencies.graph import SERVICE, Graph, Vertex, service_vertex
from gxsim.simulation.dependencies.propagation import FAILS, propagate_failure
from gxsim.simulation.reasons import Reason, ReasonCode
lazy from gxsim.analysis.failures.outage.cluster_network import ClusterNetwork, DeniedTraffic

FAULT_REASONS = {
    BackendFault.NO_PORT: ReasonCode.BACKEND_LACKS_PORT,
    BackendFault.NO_SERVICE: ReasonCode.BACKEND_DOES_NOT_EXIST,
    BackendFault.NOT_IN_INPUT: ReasonCode.BACKEND_NOT_IN_INPUT,
}


def find_dead_ends(classifier: ImpactClassifier, namespace: str = "") -> tuple[Impact, ...]:
    """Return a permanent outage for each object that a broken route or a NetworkPolicy certainly takes down."""
    impacts = list(_broken_route_impacts(classifier, is_certain=True))
    if classifier.state.cluster.network_policies:
        for denied in ClusterNetwork(classifier.case, classifier.state).find_denied_traffic():
            if denied.is_outage:
                impacts += _denied_traffic_impacts(classifier, denied)
    return find_impacts(impacts, classifier, namespace)


def find_unseen_backends(classifier: ImpactClassifier, namespace: str = "") -> tuple[Impact, ...]:
    """Return an impact of unknown duration for each host whose backend the manifests should define, but do not."""
    impacts = _broken_route_impacts(classifier, is_certain=False)
    in_scope = (impact for impact in impacts if namespace in ("", impact.object.namespace))
    return tuple(replace(impact, effect=Effect.AT_RISK, downtime_s=None) for impact in in_scope)


def _broken_route_impacts(classifier: ImpactClassifier, *, is_certain: bool) -> Iterator[Impact]:
    for link, backend, fault in classifier.broken_backends:
        if is_certain == (fault is not BackendFault.NOT_IN_INPUT):
            reason = Reason(FAULT_REASONS[fault], backend.service, {"port": link.port})
            yield from _route_impacts(classifier, backend, reason)


def _denied_traffic_impacts(classifier: ImpactClassifier, denied: DeniedTraffic) -> Iterator[Impact]:
    vertex = denied.party.vertex
    if denied.route:
        for backend in find_routes(classifier.case.objects):
            if _link_of(backend) == _link_of(denied.route):
                yield from _route_impacts(classifier, backend, Reason(ReasonCode.BACKEND_DENIED, vertex.key))
    elif denied.direction == INGRESS:
        yield _outage(ObjectRef(*vertex), Reason(ReasonCode.INGRESS_DENIED))
    else:
        yield from _impacts_without_dns(classifier.graph, vertex)


def _link_of(backend: RouteBackend) -> tuple[object, ...]:
    """Return what the hosts and URL paths that share one connection to a Service have in common."""
    return backend.kind, backend.name, backend.service, backend.port


def _impacts_without_dns(graph: Graph, workload: Vertex) -> Iterator[Impact]:
    """Yield the outages of a *workload* that cannot resolve the names that it calls, and of the Services above it."""
    reason = Reason(ReasonCode.DNS_DENIED, workload.key)
    services = graph.services_selecting(workload)
    if not services:
        yield _outage(ObjectRef(*workload), reason)
    for vertex, state in propagate_failure(graph, [workload]).items():
        if vertex.kind == SERVICE and state == FAILS:
            yield _outage(ObjectRef(*vertex), reason)


def _route_impacts(classifier: ImpactClassifier, backend: RouteBackend, reason: Reason) -> Iterator[Impact]:
    """Yield the outage of each host of *backend*, or of its URL path there."""
    if not backend.is_exposed:
        return
    for host in list_hosts(backend):
        has_path = host.kind == HOST and backend.url_path not in ("", "/")
        subject = replace(host, name=host.name + backend.url_path) if has_path else host
        yield replace(
            _outage(subject, reason),
            dependency=ObjectRef(*service_vertex(backend.service)),
            impact_class=classifier.classify_route(backend),
            is_entry_point=True,
        )


def _outage(subject: ObjectRef, reason: Reason) -> Impact:
    return Impact(subject, Effect.DOWN, reason, downtime_s=math.inf, is_preexisting=True, is_incident=True)
