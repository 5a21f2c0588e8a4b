"""Resolve a host name or IP address as a pod would, and find when requests to it are answered."""

from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np

from gxsim.kube.apiserver.syntax import is_ip_address
from gxsim.kube.state import ENDPOINT_READY
from gxsim.model.k8s.cluster import Service, ServicePort
from gxsim.model.prometheus.prometheus import API_SERVER, KUBE_PROXY, NODE_EXPORTER
from gxsim.monitoring.base.addresses import node_ip, pod_ip
from gxsim.monitoring.base.exporter import NONE, ScrapeEndpoint
from gxsim.monitoring.base.processes import (
    ON_ALL_NODES,
    PORTS,
    declared_ports,
    endpoint_at_port,
    process_endpoints,
    process_nodes,
)
from gxsim.monitoring.base.run import MonitoredRun, host_runs, is_partitioned
from gxsim.monitoring.base.service_endpoints import (
    endpoint_signals,
    manifests_by_key,
    member_pods,
    service_port_versions,
    target_port,
)
from gxsim.monitoring.base.sidecars import has_sidecar, is_sidecar, sidecar_runs
from gxsim.monitoring.base.signals import ALWAYS, Signal, all_of, any_of, combine, interval_signal, step_signal
from gxsim.monitoring.scrape.policy_blocks import (
    PolicyBlock,
    allowed_signal,
    blocks_to,
    blocks_to_api_server,
    blocks_to_dns,
    clip_to_offered,
)
from gxsim.simulation.dependencies.build import uses_cluster_dns
from gxsim.simulation.dependencies.cluster_dns_names import host_vertex
from gxsim.simulation.dependencies.graph import DNS, UNRESOLVED, service_vertex
from gxsim.simulation.dependencies.host_names import HostMention
from gxsim.simulation.dependencies.partitions import dns_partition_state
from gxsim.simulation.dependencies.propagation import FAILS, worst
from gxsim.simulation.dependencies.references import ReferenceFinder
from gxsim.util.grouping import group_by

LOCALHOST = ("localhost", "127.0.0.1", "::1", "0.0.0.0", "")
API_SERVICE = ("default", "kubernetes")
EXTERNAL_HOST_ASSUMPTION = "it matches nothing in the input and is assumed to be an external host that is always up"


class EndpointRoute(NamedTuple):
    """An *endpoint* behind an address. *answered* is 1 while requests arrive there and are answered."""

    endpoint: ScrapeEndpoint
    answered: Signal


class Destination(NamedTuple):
    """The endpoints behind an address. At most one of the *routes* is answered at a time.

    *assumption* is a clause that says what the input leaves open about the address and what is assumed instead.
    *blocks* are the NetworkPolicy denials along the way.
    """

    routes: tuple[EndpointRoute, ...] = ()
    assumption: str = ""
    blocks: tuple[PolicyBlock, ...] = ()

    @property
    def answered(self) -> Signal:
        """A signal that is 1 while any route is answered."""
        return any_of(*(route.answered for route in self.routes))


def pod_responds(run: MonitoredRun, pod: int) -> Signal:
    """Return a signal that is 1 while the application in *pod* is running, started and not hung.

    It is always 1 for ``NONE``.
    """
    return ALWAYS if pod == NONE else run.cached(_pod_responds, pod)


def reaches(run: MonitoredRun, pod: int, endpoint: ScrapeEndpoint) -> Signal:
    """Return a signal that is 1 while *pod* and *endpoint* run and no partition or NetworkPolicy separates them.

    A *pod* of ``NONE`` is a caller that always runs, on the control plane's side of any partition. A pod with an
    exporter sidecar can call while the sidecar runs; combine with ``pod_responds`` for calls by its application.
    """
    caller = ScrapeEndpoint(pod=pod, node=NONE if pod == NONE else int(run.state.pod_node[pod]))
    if endpoint.pod != NONE and endpoint.node == NONE:
        endpoint = endpoint._replace(node=int(run.state.pod_node[endpoint.pod]))
    calls = run.cached(_sidecar_runs, pod) if has_sidecar(run, pod) else pod_responds(run, pod)
    passes = _connected(run, caller, endpoint), allowed_signal(blocks_to(run, pod, endpoint))
    return all_of(calls, _endpoint_responds(run, endpoint), *passes)


def reaches_api_server(run: MonitoredRun, pod: int) -> Signal:
    """Return a signal that is 1 while the API server is up and *pod* can connect to it."""
    return run.cached(_reaches_api_server, pod)


def resolves_dns(run: MonitoredRun, pod: int) -> Signal:
    """Return a signal that is 1 while *pod* can resolve DNS names."""
    return run.cached(_resolves_dns, pod)


def route_to(run: MonitoredRun, endpoint: ScrapeEndpoint, *, from_pod: int) -> Destination:
    """Return the destination of requests from *from_pod* that go directly to *endpoint*."""
    return Destination(
        (EndpointRoute(endpoint, reaches(run, from_pod, endpoint)),), blocks=blocks_to(run, from_pod, endpoint)
    )


def resolve_address(run: MonitoredRun, host: str, port: int, *, from_pod: int) -> Destination:
    """Find where requests from pod row *from_pod*, which may be ``NONE``, to *host* and *port* arrive.

    The caller keeps its connection open. It stays with one pod of a Service while that pod answers, ready or not, and
    needs cluster DNS only to find another.
    """
    hosts, host = run.cached(_HostIndex), host.lower().rstrip(".")
    if host in LOCALHOST:
        local = _on_localhost(port) if from_pod == NONE else endpoint_at_port(run, from_pod, port)
        return route_to(run, local, from_pod=from_pod)._replace(
            assumption="" if local.process or local.image else EXTERNAL_HOST_ASSUMPTION
        )
    if host in hosts.nodes:
        return _resolve_node_port(run, hosts.nodes[host], port, from_pod)
    if host in hosts.pods:
        return _sticky_destination(
            run, [(endpoint_at_port(run, pod, port), ALWAYS) for pod in hosts.pods[host]], from_pod
        )
    if service := hosts.service(host, "" if from_pod == NONE else run.state.template_of(from_pod).namespace):
        return _resolve_service(run, service, host, port, from_pod)
    if is_api_server_host(run, host):
        return _resolve_api_server(run, from_pod)
    if hosts.is_cluster_name(host):
        return Destination(assumption="no Service in the input has this name, so it is assumed to be down")
    external = ScrapeEndpoint(port=port, host=host if is_ip_address(host) else "")
    return route_to(run, external, from_pod=from_pod)._replace(assumption=EXTERNAL_HOST_ASSUMPTION)


def find_possible_pods(run: MonitoredRun, host: str, from_pod: int) -> Iterable[int]:
    """Return a superset of the pod rows at which ``resolve_address`` lets requests to *host* arrive, on any port."""
    hosts, host = run.cached(_HostIndex), host.lower().rstrip(".")
    if host in LOCALHOST:
        return [from_pod]
    if host in hosts.nodes:
        return hosts.host_port_pods.get(node_ip(run, hosts.nodes[host]), ())
    if host in hosts.pods:
        return hosts.pods[host]
    service = hosts.service(host, "" if from_pod == NONE else run.state.template_of(from_pod).namespace)
    if is_api_server_host(run, host) or (service and service.external_name):
        return range(len(run.state.pod_names))
    return member_pods(run, service) if service else ()


def service_at(run: MonitoredRun, host: str, namespace: str) -> Service | None:
    """Return the Service that pods in *namespace* reach by the name or cluster IP *host*, or None."""
    return run.cached(_HostIndex).service(host.lower().rstrip("."), namespace)


def is_api_server_host(run: MonitoredRun, host: str) -> bool:
    """Return True if *host* is the ``default/kubernetes`` Service, even if the input lacks it."""
    parts = host.lower().split(".")
    if parts[:2] == [*reversed(API_SERVICE)] and parts[2:3] in ([], ["svc"]):
        return True
    service = service_at(run, host, "")
    return service is not None and (service.namespace, service.name) == API_SERVICE


class _HostIndex:
    """An index of the nodes, pods and Services of a run by name and address."""

    def __init__(self, run: MonitoredRun):
        self._run, self._services = run, run.state.cluster.services

    @cached_property
    def nodes(self) -> dict[str, int]:
        """The row index of each node, by name and address."""
        return {
            name.lower(): row
            for row, node in enumerate(self._run.state.nodes)
            for name in (node.name, *node.addresses, node_ip(self._run, row))
        }

    @cached_property
    def pods(self) -> Mapping[str, list[int]]:
        """The row indices of the pods that have each IP address."""
        return group_by(range(len(self._run.state.pod_names)), lambda pod: pod_ip(self._run, pod))

    @cached_property
    def host_port_pods(self) -> Mapping[str, list[int]]:
        """The row indices of the pods that use host ports or the host network, by node IP."""
        state = self._run.state
        uses_host_ports = np.array(
            [bool(template.host_network or template.host_ports) for template in state.templates], bool
        )
        pods = np.flatnonzero(uses_host_ports[state.pod_template] & (state.pod_node >= 0)).tolist()
        return group_by(pods, lambda pod: node_ip(self._run, int(state.pod_node[pod])))

    def service(self, host: str, namespace: str) -> Service | None:
        """Return the Service at *host*, or None.

        Without a *namespace*, a short name is tried in every namespace, starting with ``monitoring``.
        """
        if is_ip_address(host):
            return self._by_cluster_ip.get(host)
        namespaces = [namespace] if namespace else ["monitoring", *self._namespaces]
        return next(
            filter(None, (self._references.resolve_service(HostMention(host), candidate) for candidate in namespaces)),
            None,
        )

    def is_cluster_name(self, host: str) -> bool:
        """Return True if only cluster DNS could resolve *host*."""
        parts = host.split(".")
        is_short = len(parts) == 1 or (len(parts) <= 3 and parts[-1] in self._namespaces)
        return not is_ip_address(host) and (is_short or host_vertex(host).kind == UNRESOLVED)

    @cached_property
    def _references(self) -> ReferenceFinder:
        return ReferenceFinder(self._services, {})

    @cached_property
    def _namespaces(self) -> list[str]:
        return sorted({*self._run.state.cluster.namespaces, *(service.namespace for service in self._services)})

    @cached_property
    def _by_cluster_ip(self) -> dict[str, Service]:
        manifests = manifests_by_key(self._run, "Service")
        return {
            (manifests.get(service.key, {}).get("spec") or {}).get("clusterIP") or "": service
            for service in self._services
        }


def _on_localhost(port: int) -> ScrapeEndpoint:
    """Guess the process that listens on *port* of localhost from the default ports."""
    return ScrapeEndpoint(process=next((name for name, ports in PORTS.items() if port in ports), ""), port=port)


def _resolve_node_port(run: MonitoredRun, node: int, port: int, from_pod: int) -> Destination:
    """Resolve *port* of *node* to the pods that bind it, or else to the process whose default port it is."""
    host_port_endpoints = [
        (endpoint, ALWAYS)
        for pod in run.cached(_HostIndex).host_port_pods.get(node_ip(run, node), ())
        if (endpoint := _host_port_endpoint(run, pod, port))
    ]
    if host_port_endpoints:
        return _sticky_destination(run, host_port_endpoints, from_pod)
    candidates = (name for name, ports in PORTS.items() if port in ports)
    process = next((name for name in candidates if name in ON_ALL_NODES or node in process_nodes(run, name)), "")
    if process in (NODE_EXPORTER, KUBE_PROXY) and process_endpoints(run, process)[0].pod != NONE:
        return Destination()
    assumption = "" if process else "nothing in the input uses this node port; it is assumed to be up while the node is"
    return route_to(run, ScrapeEndpoint(process=process, node=node, port=port), from_pod=from_pod)._replace(
        assumption=assumption
    )


def _host_port_endpoint(run: MonitoredRun, pod: int, port: int) -> ScrapeEndpoint | None:
    """Return the endpoint of *pod* that listens on *port* of its node, or None."""
    template = run.state.template_of(pod)
    for declared in declared_ports(template):
        if port == declared.host_port or (template.host_network and port == declared.number):
            return endpoint_at_port(run, pod, declared.number)
    endpoint = endpoint_at_port(run, pod, port)
    return endpoint if template.host_network and port in PORTS.get(endpoint.process, ()) else None


def _resolve_api_server(run: MonitoredRun, from_pod: int) -> Destination:
    """Route requests from *from_pod* to one API server instance, switching only when it stops answering."""
    return _sticky_destination(run, [(endpoint, ALWAYS) for endpoint in process_endpoints(run, API_SERVER)], from_pod)


def _resolve_service(run: MonitoredRun, service: Service, host: str, port: int, from_pod: int) -> Destination:
    """Resolve *port* of *service* to its pods. *host* is the name or IP used, and may name a single pod."""
    if (service.namespace, service.name) == API_SERVICE:
        return _resolve_api_server(run, from_pod)
    if service.external_name:
        aliased = service_at(run, service.external_name, service.namespace)
        if aliased is None or not aliased.external_name:
            return resolve_address(run, service.external_name, port, from_pod=from_pod)
        return Destination(
            assumption="its externalName points to another ExternalName Service, so it is assumed to be down"
        )
    first_label = host.partition(".")[0]
    pod_name = "" if is_ip_address(host) or first_label == service.name else first_label
    service_ports = [(ServicePort(name="", port=port, target_port=port), ALWAYS)]
    if not (service.headless or pod_name):
        ports = (
            (service_port, is_current)
            for version, is_current in service_port_versions(run, service)
            for service_port in version.ports
        )
        service_ports = [
            (service_port, is_current)
            for service_port, is_current in ports
            if service_port.port == port and service_port.protocol == "TCP"
        ]
    if not service_ports:
        return Destination(assumption=f"Service {service.key} does not have this port, so it is assumed to be down")
    pods = endpoint_signals(run, service, (ENDPOINT_READY,))
    if not pods and run.health.intrinsic(service_vertex(service.key)).states[0] != FAILS:
        assumption = f"the input has no pod of Service {service.key}; it is assumed to be always up"
        return route_to(run, ScrapeEndpoint(port=port), from_pod=from_pod)._replace(assumption=assumption)
    named_pods = [pod for pod in pods if not pod_name or pod_name in _pod_dns_labels(run, pod)]
    if not named_pods:
        return Destination(
            assumption=f"Service {service.key} has no such pod, so it is assumed to be down" if pod_name else ""
        )
    is_resolved = ALWAYS if is_ip_address(host) else resolves_dns(run, from_pod)
    offered = [
        (endpoint_at_port(run, pod, number), all_of(pods[pod], is_current))
        for pod in named_pods
        for service_port, is_current in service_ports
        if (number := target_port(run.state.template_of(pod), service_port))
    ]
    destination = _sticky_destination(
        run, [(endpoint, all_of(signal, is_resolved)) for endpoint, signal in offered], from_pod
    )
    blocks = (block for end, signal in offered for block in clip_to_offered(run, blocks_to(run, from_pod, end), signal))
    lookups = () if is_ip_address(host) else run.cached(blocks_to_dns, from_pod)
    return destination._replace(blocks=(*blocks, *lookups))


def _pod_dns_labels(run: MonitoredRun, pod: int) -> tuple[str, ...]:
    """Return the DNS labels that can identify *pod* before its Service name (kubernetes/dns docs/specification.md)."""
    hostname = (run.state.template_of(pod).manifest.get("spec") or {}).get("hostname") or ""
    return run.state.pod_names[pod], hostname, pod_ip(run, pod).replace(".", "-")


def _sticky_destination(
    run: MonitoredRun, choices: Sequence[tuple[ScrapeEndpoint, Signal]], from_pod: int
) -> Destination:
    """Route a caller that stays with an endpoint while it answers and then takes the first available one.

    Each of *choices* is an endpoint with a signal that is 1 while it is offered for new connections.
    """
    if not choices:
        return Destination()
    blocks = tuple(block for endpoint, _ in choices for block in blocks_to(run, from_pod, endpoint))
    first = reaches(run, from_pod, choices[0][0])
    if all_of(first, choices[0][1]) is ALWAYS:
        return Destination((EndpointRoute(choices[0][0], ALWAYS),), blocks=blocks)
    reached = [reaches(run, from_pod, endpoint) for endpoint, _ in choices]
    offered = [signal for _, signal in choices]
    times_s = np.unique(np.concatenate([signal.times_s for signal in (*reached, *offered)]))
    answers = np.array([signal.at(times_s) > 0 for signal in reached]).T  # (times, choices)
    usable = answers & np.array([signal.at(times_s) > 0 for signal in offered]).T
    chosen, current = np.empty(len(times_s), int), NONE
    for moment, (answering, options) in enumerate(zip(answers, usable, strict=True)):
        if current == NONE or not answering[current]:
            current = int(options.argmax()) if options.any() else NONE
        chosen[moment] = current
    used = sorted(set(chosen.tolist()) - {NONE}) or [0]
    return Destination(
        tuple(EndpointRoute(choices[index][0], step_signal(times_s, chosen == index)) for index in used), blocks=blocks
    )


def _pod_responds(run: MonitoredRun, pod: int) -> Signal:
    return all_of(
        run.column("pod_running", pod),
        run.column("pod_answering", pod),
        run.column_in("pod_stalled", pod, 0),
        run.cached(host_runs, int(run.state.pod_node[pod])),
    )


def _endpoint_responds(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Signal:
    """Return a signal that is 1 while the process at *endpoint* answers, ignoring the network."""
    if endpoint.pod == NONE:
        return run.cached(host_runs, endpoint.node)
    return run.cached(_sidecar_runs, endpoint.pod) if is_sidecar(run, endpoint) else pod_responds(run, endpoint.pod)


def _sidecar_runs(run: MonitoredRun, pod: int) -> Signal:
    return sidecar_runs(run, pod, run.cached(host_runs, int(run.state.pod_node[pod])))


def _reaches_control_plane(run: MonitoredRun, node: int) -> Signal:
    """Return a signal that is 1 while *node* is not partitioned from the control plane."""
    return ALWAYS if node == NONE else combine(np.logical_not, is_partitioned(run, node))


def _connected(run: MonitoredRun, caller: ScrapeEndpoint, endpoint: ScrapeEndpoint) -> Signal:
    """Return a signal that is 1 while no partition blocks a request or its response.

    An endpoint without a node is on the control plane's side.
    """
    partitions = [partition for partition in run.timeline.degradations if partition.severs]
    if not partitions or (caller.pod == endpoint.pod != NONE):
        return ALWAYS
    near, far = ((np.array(end.node), np.array(end.pod)) for end in (caller, endpoint))
    separated_s = [
        (partition.begin_s, partition.end_s)
        for partition in partitions
        if partition.affects_link(*near, *far) or partition.affects_link(*far, *near)
    ]
    passes = combine(np.logical_not, interval_signal(separated_s)) if separated_s else ALWAYS
    return all_of(passes, _reaches_control_plane(run, endpoint.node)) if caller.pod == NONE else passes


def _reaches_api_server(run: MonitoredRun, pod: int) -> Signal:
    is_up = run.level("apiserver_up", before=1.0)
    if pod == NONE:
        return is_up
    caller = ScrapeEndpoint(pod=pod, node=int(run.state.pod_node[pod]))
    links = (_connected(run, caller, server) for server in process_endpoints(run, API_SERVER))
    return all_of(
        is_up, _reaches_control_plane(run, caller.node), any_of(*links), allowed_signal(blocks_to_api_server(run, pod))
    )


def _resolves_dns(run: MonitoredRun, pod: int) -> Signal:
    """Return a signal that is 1 while cluster DNS answers *pod*. It is always 1 if the pod does not use it."""
    if pod == NONE or not uses_cluster_dns(run.state.template_of(pod)):
        return ALWAYS
    times_s, states = worst(run.health.states.overall(DNS), dns_partition_state(run.health.partitions, pod))
    return all_of(step_signal(times_s, states != FAILS), allowed_signal(run.cached(blocks_to_dns, pod)))
