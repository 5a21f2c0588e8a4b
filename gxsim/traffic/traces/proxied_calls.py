"""Find the Services to which proxies forward traced requests, where no span names them.

Traefik and Envoy record the address of a pod, which may be gone or belong to another pod by now. ingress-nginx records
no call at all. In both cases, the host and path of the request select one of the proxy's Ingresses or HTTPRoutes.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.apiserver.syntax import is_ip_address
from gxsim.kube.state import ClusterState
from gxsim.loader.traces.span_names import scrub_name
from gxsim.model.catalogue.lookup import find_software
from gxsim.model.catalogue.proxies import is_ingress_proxy
from gxsim.model.k8s.route import RouteBackend
from gxsim.model.k8s.traces import (
    NO_PARENT,
    NO_PEER,
    NO_TARGET,
    Peer,
    RequestTarget,
    SpanKind,
    TelemetryResource,
    TracedCall,
    Traces,
)
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.graph import Vertex, service_vertex
from gxsim.simulation.dependencies.name_matcher import build_matcher
from gxsim.simulation.dependencies.proxies import ProxyFinder
from gxsim.simulation.dependencies.workloads import index_workloads
from gxsim.traffic.traces.visits import group_rows

# Assumed: a proxy answers requests without a route itself, unless they take more than this share of its time.
MAX_UNROUTED_SHARE = 0.05
_LITERAL_PREFIX = re.compile(r"\^?((?:[\w/~-]|\.(?![*+]))*)")  # of a path that may be a regular expression


def with_proxied_calls(
    traces: Traces, state: ClusterState, model: Model, routes: Sequence[RouteBackend], partly_read: Collection[str]
) -> Traces:
    """Return *traces* with a Service in place of each pod address, and a client span for each unrecorded forward.

    The controllers of the ingress classes *partly_read* have further routes, which may outrank *routes*.
    """
    backends = _BackendFinder(state, model, routes, partly_read)
    return _add_forwards(_replace_addresses(traces, backends), backends)


class _BackendFinder:
    """Finds the Service behind a call, from the pods and the *routes* in the input."""

    def __init__(self, state: ClusterState, model: Model, routes: Sequence[RouteBackend], partly_read: Collection[str]):
        self._matcher, self._workloads = build_matcher(state, model), index_workloads(state)
        proxies = ProxyFinder(state.cluster, self._workloads)
        self._services = proxies.services
        self._routes = defaultdict[Vertex, list[RouteBackend]](list)  # by the workload of their proxy
        for route in routes:
            proxy = proxies.find_proxy(route) if route.is_exposed else ""
            for workload in self._workloads.backends.get(service_vertex(proxy), ()) if proxy else ():
                software = find_software(self._workloads.templates[workload][0])
                if not (software and software.ingress_class in partly_read):
                    self._routes[workload].append(route)

    def is_proxy(self, resource: TelemetryResource) -> bool:
        """Return True if *resource* is an ingress controller or the proxy of a Gateway."""
        workloads = self._matcher.list_workloads(self._matcher.match_resource(resource))
        return any(is_ingress_proxy(self._workloads.templates[workload][0]) for workload in workloads)

    def resolve_address(self, caller: TelemetryResource, peer: Peer, target: RequestTarget) -> Peer:
        """Return the Service behind the IP address of *peer*, which *caller* calls for *target*, or else *peer*."""
        pod = self._matcher.match_pod_address(peer.host)
        match = self._matcher.match_peer(caller, peer)
        if match.is_found and (match.workload, match.service) != (pod.workload, pod.service):
            return peer  # the Model, a cluster IP or a name has decided
        routed = self._find_routed(caller, target)
        of_pod = [key for key in routed if pod.workload in self._workloads.backends.get(service_vertex(key), ())]
        if of_pod:
            return _as_peer(of_pod[0], peer)
        if pod.service and not routed:
            return _as_peer(pod.service.key, peer)
        if len(routed) > 1:
            routed = [key for key in routed if self._may_listen_on(key, peer.port)]
        return _as_peer(routed[0], peer) if len(routed) == 1 else peer

    def find_upstream(self, proxy: TelemetryResource, target: RequestTarget) -> Peer | None:
        """Return where *proxy* forwards a request for *target*, or None if that is unknown."""
        if any(target.upstream) and self._matcher.match_peer(proxy, target.upstream).is_found:
            return target.upstream
        routed = self._find_routed(proxy, target)
        return _as_peer(routed[0], Peer()) if len(routed) == 1 else None

    def _find_routed(self, proxy: TelemetryResource, target: RequestTarget) -> list[str]:
        """List the Services of the routes of *proxy* that match *target* best, first by host and then by path."""
        ranks: dict[str, tuple[int, int]] = {}
        for workload in self._matcher.list_workloads(self._matcher.match_resource(proxy)):
            for route in self._routes.get(workload, ()):
                rank = _rank_host(route, target.host), _rank_path(route, target.path)
                if min(rank) >= 0:
                    ranks[route.service] = max(rank, ranks.get(route.service, rank))
        return sorted(service for service, rank in ranks.items() if rank == max(ranks.values()))

    def _may_listen_on(self, key: str, port: int) -> bool:
        targets = [entry.target_port for entry in self._services[key].ports] if key in self._services else []
        return any(isinstance(target, str) or target == port for target in targets)


def _as_peer(service: str, peer: Peer) -> Peer:
    namespace, _, name = service.partition("/")
    return peer._replace(name="", host=f"{name}.{namespace}.svc")


def _rank_host(route: RouteBackend, host: str) -> int:
    """Return how closely *route* matches *host*, or -1 if it does not. Without a host name, any route may match."""
    if not (route.hosts and host) or is_ip_address(host):
        return 0
    if host in route.hosts:
        return 2
    return 1 if any(fnmatchcase(host, pattern) for pattern in route.hosts) else -1


def _rank_path(route: RouteBackend, path: str) -> int:
    """Return the number of segments of the scrubbed *path* that *route* matches as a prefix, or -1."""
    literal = _LITERAL_PREFIX.match(route.url_path)
    prefix = literal[1].rstrip("/") if literal else ""
    if not (prefix and path):
        return 0
    return prefix.count("/") if f"{path}/".startswith(f"{scrub_name(prefix).text}/") else -1


def _find_targets(traces: Traces) -> NDArray:
    """Return the target of the request that each span is part of, within its own program."""
    target = traces.target.copy()
    for _, rows in group_rows(traces.depth)[1:]:
        parents = traces.parent[rows]
        inherits = (traces.resource[rows] == traces.resource[parents]) & (target[parents] != NO_TARGET)
        target[rows[inherits]] = target[parents[inherits]]
    return target


def _get_target(traces: Traces, index: int) -> RequestTarget:
    return RequestTarget() if index == NO_TARGET else traces.targets[index]


def _replace_addresses(traces: Traces, backends: _BackendFinder) -> Traces:
    """Replace each peer that is an IP address with its Service, where that is known."""
    addresses = [index for index, peer in enumerate(traces.peers) if is_ip_address(peer.host)]
    spans = np.flatnonzero(np.isin(traces.peer, addresses))
    if not len(spans):
        return traces
    is_proxy = np.array([backends.is_proxy(resource) for resource in traces.resources])[traces.resource]
    targets = np.where(is_proxy, _find_targets(traces), NO_TARGET)
    keys, key_of_span = np.unique(
        np.column_stack([traces.resource, traces.peer, targets])[spans], axis=0, return_inverse=True
    )
    numbers = {peer: index for index, peer in enumerate(traces.peers)}
    new_peers = []
    replacements = defaultdict[tuple[TelemetryResource, TelemetryResource | Peer], dict[Peer, None]](dict)
    for resource, peer, target in keys.tolist():
        caller, address = traces.resources[resource], traces.peers[peer]
        resolved = backends.resolve_address(caller, address, _get_target(traces, target))
        new_peers.append(numbers.setdefault(resolved, len(numbers)))
        replacements[caller, address][resolved] = None
    peer_column = traces.peer.copy()
    peer_column[spans] = np.take(new_peers, key_of_span.ravel())
    calls = []
    for call in traces.calls:
        calls += [call._replace(target=peer) for peer in replacements.get((call.caller, call.target), ())] or [call]
    return replace(traces, peer=peer_column, peers=tuple(numbers), calls=tuple(dict.fromkeys(calls)))


def _find_last_spans(traces: Traces) -> NDArray:
    """Mark the spans that begin a request which a program may have passed on, without recording where to.

    Either the program has no client spans, or those of this request name no peer, as with a loopback address.
    """
    has_parent = traces.parent != NO_PARENT
    is_first = ~has_parent | (traces.resource != traces.resource[traces.parent])
    is_client = traces.kind == SpanKind.CLIENT
    is_continued, has_call = is_client & (traces.peer != NO_PEER), is_client.copy()
    for _, rows in reversed(group_rows(traces.depth)[1:]):
        is_continued[traces.parent[rows[is_first[rows] | is_continued[rows]]]] = True
        has_call[traces.parent[rows[has_call[rows]]]] = True
    is_answered_here = np.isin(traces.resource, traces.resource[is_client]) & ~has_call
    return np.asarray(is_first & ~(is_continued | is_answered_here | traces.is_probe))


def _add_forwards(traces: Traces, backends: _BackendFinder) -> Traces:
    """Add a client span to each request that a proxy forwards without recording the call."""
    is_proxy = np.array([backends.is_proxy(resource) for resource in traces.resources])
    names_upstream = np.array([*(any(target.upstream) for target in traces.targets), False])
    may_forward = is_proxy[traces.resource] | names_upstream[traces.target]
    spans = np.flatnonzero(may_forward & _find_last_spans(traces)) if may_forward.any() else np.zeros(0, int)
    forwards = dict[int, Peer]()
    for resource, positions in group_rows(traces.resource[spans]):
        proxy, rows, unrouted = traces.resources[resource], spans[positions], dict[int, Peer]()
        for index, group in group_rows(traces.target[rows]):
            target = _get_target(traces, index)
            if upstream := backends.find_upstream(proxy, target):
                forwards.update(dict.fromkeys(rows[group].tolist(), upstream))
            else:  # a name that matches nothing, until observedNames has it
                name = target.upstream.name or target.upstream.host or target.host or f"{proxy.name}/upstream"
                unrouted.update(dict.fromkeys(rows[group].tolist(), Peer(name)))
        if (
            traces.duration_s[list(unrouted)].sum()
            > MAX_UNROUTED_SHARE * traces.duration_s[traces.resource == resource].sum()
        ):
            forwards.update(unrouted)
    return _insert_client_spans(traces, forwards) if forwards else traces


def _insert_client_spans(traces: Traces, peers: Mapping[int, Peer]) -> Traces:
    """Give each span in *peers* a child that calls its peer, and that lasts as long as it does."""
    parents, numbers = np.array(list(peers)), {peer: index for index, peer in enumerate(traces.peers)}
    source = np.append(np.arange(traces.span_count), parents)  # the span whose columns each row copies
    is_new = np.arange(len(source)) >= traces.span_count
    trace = np.searchsorted(traces.offsets, source, side="right") - 1
    order = np.lexsort((traces.start_s[source], traces.depth[source] + is_new, trace))
    new_row = np.append(np.argsort(order), NO_PARENT)  # the last entry maps NO_PARENT to itself
    peer = np.append(traces.peer, [numbers.setdefault(peer, len(numbers)) for peer in peers.values()])
    source, is_new = source[order], is_new[order]
    calls = (TracedCall(traces.resources[traces.resource[span]], peer) for span, peer in peers.items())
    return replace(
        traces,
        offsets=np.searchsorted(trace[order], np.arange(traces.trace_count + 1)),
        parent=new_row[np.where(is_new, source, traces.parent[source])].astype(np.int32),
        depth=(traces.depth[source] + is_new).astype(np.int32),
        start_s=traces.start_s[source],
        duration_s=traces.duration_s[source],
        kind=np.where(is_new, SpanKind.CLIENT, traces.kind[source]).astype(np.int8),
        is_error=traces.is_error[source],
        is_detached=traces.is_detached[source] & ~is_new,
        is_probe=traces.is_probe[source],
        name=traces.name[source],
        resource=traces.resource[source],
        peer=peer[order].astype(np.int32),
        target=np.where(is_new, NO_TARGET, traces.target[source]).astype(np.int32),
        peers=tuple(numbers),
        calls=tuple(dict.fromkeys([*traces.calls, *calls])),
    )
