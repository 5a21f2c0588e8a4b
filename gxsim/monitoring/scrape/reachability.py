"""What a request from a pod reaches over a run: where a host name or IP address leads, and whether it is answered."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np

from gxsim.kube.apiserver.syntax import is_address
from gxsim.kube.state import ENDPOINT_READY
from gxsim.model.k8s.cluster import Service, ServicePort
from gxsim.model.prometheus.prometheus import API_SERVER, KUBE_PROXY, NODE_EXPORTER
from gxsim.monitoring.base.addresses import node_ip, pod_ip, template_of
from gxsim.monitoring.base.exporter import NONE, Endpoint
from gxsim.monitoring.base.processes import ON_ALL_NODES, PORTS, endpoint_of, endpoints_of, nodes_of, ports_of
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.service_endpoints import documents_of, listed_pods, target_port, with_each_ports
from gxsim.monitoring.base.sidecars import has_sidecar, is_sidecar, sidecar_runs
from gxsim.monitoring.base.signals import ALWAYS, Signal, all_of, any_of, combined, steps, within
from gxsim.monitoring.scrape.policy_blocks import (
    Block,
    blocks_to,
    blocks_to_api_server,
    blocks_to_dns,
    unblocked,
    while_offered,
)
from gxsim.simulation.dependencies.build import asks_cluster_dns
from gxsim.simulation.dependencies.cluster_names import host_vertex
from gxsim.simulation.dependencies.graph import DNS, UNRESOLVED, service_vertex
from gxsim.simulation.dependencies.host_names import Host
from gxsim.simulation.dependencies.partitions import cut_from_dns
from gxsim.simulation.dependencies.references import References
from gxsim.simulation.dependencies.states import FAILS, worst

LOCALHOST = ("localhost", "127.0.0.1", "::1", "0.0.0.0", "")
API_SERVICE = ("default", "kubernetes")
OUTSIDE = "it matches nothing in the input and is assumed to be an external host that is always up"


class Route(NamedTuple):
    """*answered* is 1 while a request arrives at *endpoint* and is answered there."""

    endpoint: Endpoint
    answered: Signal


class Destination(NamedTuple):
    """Where an address leads; at most one of the *routes* is answered at a time.

    *doubt* is a clause that says what the input leaves open about the address, and what is taken instead. *blocks* are
    what network policies refuse on the way.
    """

    routes: tuple[Route, ...] = ()
    doubt: str = ""
    blocks: tuple[Block, ...] = ()

    @property
    def answered(self) -> Signal:
        """1 while a request is answered."""
        return any_of(*(route.answered for route in self.routes))


def runs(run: Run, pod: int) -> Signal:
    """1 while the application of the pod in row *pod* runs, has started up and does not hang; always for ``NONE``."""
    return ALWAYS if pod == NONE else run.once(_runs, pod)


def reaches(run: Run, pod: int, endpoint: Endpoint) -> Signal:
    """1 while *pod* and *endpoint* both run, and neither a partition nor a network policy is between them.

    *pod* ``NONE`` is a caller that always runs, on the side of the control plane. A pod with an exporter as a
    sidecar can call while that runs; its application needs ``runs`` as well.
    """
    caller = Endpoint(pod=pod, node=NONE if pod == NONE else int(run.state.pod_node[pod]))
    if endpoint.pod != NONE and endpoint.node == NONE:
        endpoint = endpoint._replace(node=int(run.state.pod_node[endpoint.pod]))
    calls = run.once(_sidecar_runs, pod) if has_sidecar(run, pod) else runs(run, pod)
    passes = _connected(run, caller, endpoint), unblocked(blocks_to(run, pod, endpoint))
    return all_of(calls, _answers(run, endpoint), *passes)


def reaches_api_server(run: Run, pod: int) -> Signal:
    """1 while the API server answers, and no partition or network policy keeps *pod* from it."""
    return run.once(_reaches_api_server, pod)


def resolves(run: Run, pod: int) -> Signal:
    """1 while *pod* can look up a name."""
    return run.once(_resolves, pod)


def route_to(run: Run, endpoint: Endpoint, *, from_pod: int) -> Destination:
    """The destination that is *endpoint* and no other."""
    return Destination((Route(endpoint, reaches(run, from_pod, endpoint)),), blocks=blocks_to(run, from_pod, endpoint))


def addressed(run: Run, host: str, port: int, *, from_pod: int) -> Destination:
    """Where requests of the pod in row *from_pod*, or of ``NONE``, to *port* of *host* arrive.

    The caller keeps its connection: it stays with one pod of a Service while that answers, ready or not, and needs
    the cluster's DNS only to find another.
    """
    hosts, host = run.once(_Hosts), host.lower().rstrip(".")
    if host in LOCALHOST:
        own = _on_localhost(port) if from_pod == NONE else endpoint_of(run, from_pod, port)
        return route_to(run, own, from_pod=from_pod)._replace(doubt="" if own.process or own.image else OUTSIDE)
    if host in hosts.nodes:
        return _at_node(run, hosts.nodes[host], port, from_pod)
    if host in hosts.pods:
        return _kept(run, [(endpoint_of(run, pod, port), ALWAYS) for pod in hosts.pods[host]], from_pod)
    if service := hosts.service(host, "" if from_pod == NONE else template_of(run, from_pod).namespace):
        return _at_service(run, service, host, port, from_pod)
    if names_api_server(run, host):
        return _at_api_server(run, from_pod)
    if hosts.is_inside(host):
        return Destination(doubt="no Service of the input has this name, so it is assumed to be down")
    far = Endpoint(port=port, host=host if is_address(host) else "")
    return route_to(run, far, from_pod=from_pod)._replace(doubt=OUTSIDE)


def service_at(run: Run, host: str, namespace: str) -> Service | None:
    """The Service that has the name or cluster IP *host* for pods of *namespace*."""
    return run.once(_Hosts).service(host.lower().rstrip("."), namespace)


def names_api_server(run: Run, host: str) -> bool:
    """Whether *host* is the Service of the API server, which an input need not have."""
    parts = host.lower().split(".")
    if parts[:2] == [*reversed(API_SERVICE)] and parts[2:3] in ([], ["svc"]):
        return True
    service = service_at(run, host, "")
    return service is not None and (service.namespace, service.name) == API_SERVICE


class _Hosts:
    """What has which name or address in a run."""

    def __init__(self, run: Run):
        self._run, self._services = run, run.state.cluster.services

    @cached_property
    def nodes(self) -> dict[str, int]:
        return {
            name.lower(): row
            for row, node in enumerate(self._run.state.nodes)
            for name in (node.name, *node.addresses, node_ip(self._run, row))
        }

    @cached_property
    def pods(self) -> Mapping[str, list[int]]:
        return _grouped((pod_ip(self._run, pod), pod) for pod in range(len(self._run.state.pod_names)))

    @cached_property
    def on_nodes(self) -> Mapping[str, list[int]]:
        """Rows of the pods that take ports of their node, by its address."""
        state = self._run.state
        takes = np.array([bool(template.host_network or template.host_ports) for template in state.templates], bool)
        pods = np.flatnonzero(takes[state.pod_template] & (state.pod_node >= 0)).tolist()
        return _grouped((node_ip(self._run, int(state.pod_node[pod])), pod) for pod in pods)

    def service(self, host: str, namespace: str) -> Service | None:
        """The Service at *host*; without a *namespace* a short name is that of any, monitoring's first."""
        if is_address(host):
            return self._by_cluster_ip.get(host)
        namespaces = [namespace] if namespace else ["monitoring", *self._namespaces]
        return next(filter(None, (self._references.service_of(Host(host), one) for one in namespaces)), None)

    def is_inside(self, host: str) -> bool:
        """Whether only the cluster's DNS could know *host*."""
        parts = host.split(".")
        is_short = len(parts) == 1 or (len(parts) <= 3 and parts[-1] in self._namespaces)
        return not is_address(host) and (is_short or host_vertex(host).kind == UNRESOLVED)

    @cached_property
    def _references(self) -> References:
        return References(self._services, {})

    @cached_property
    def _namespaces(self) -> list[str]:
        return sorted({*self._run.state.cluster.namespaces, *(service.namespace for service in self._services)})

    @cached_property
    def _by_cluster_ip(self) -> dict[str, Service]:
        written = documents_of(self._run, "Service")
        return {(written.get(one.key, {}).get("spec") or {}).get("clusterIP") or "": one for one in self._services}


def _grouped(pairs: Iterable[tuple[str, int]]) -> dict[str, list[int]]:
    groups = defaultdict[str, list[int]](list)
    for key, row in pairs:
        groups[key].append(row)
    return dict(groups)


def _on_localhost(port: int) -> Endpoint:
    return Endpoint(process=next((name for name, ports in PORTS.items() if port in ports), ""), port=port)


def _at_node(run: Run, node: int, port: int, from_pod: int) -> Destination:
    """The pods that have *port* of *node*, else the process whose usual port it is."""
    taking = [
        (endpoint, ALWAYS)
        for pod in run.once(_Hosts).on_nodes.get(node_ip(run, node), ())
        if (endpoint := _taking(run, pod, port))
    ]
    if taking:
        return _kept(run, taking, from_pod)
    usual = (name for name, ports in PORTS.items() if port in ports)
    process = next((name for name in usual if name in ON_ALL_NODES or node in nodes_of(run, name)), "")
    if process in (NODE_EXPORTER, KUBE_PROXY) and endpoints_of(run, process)[0].pod != NONE:
        return Destination()
    doubt = "" if process else "nothing in the input uses this node port; it is assumed to be up while the node is"
    return route_to(run, Endpoint(process=process, node=node, port=port), from_pod=from_pod)._replace(doubt=doubt)


def _taking(run: Run, pod: int, port: int) -> Endpoint | None:
    """The endpoint of *pod* that answers at *port* of its node, if any."""
    template = template_of(run, pod)
    for own in ports_of(template):
        if port == own.on_host or (template.host_network and port == own.number):
            return endpoint_of(run, pod, own.number)
    endpoint = endpoint_of(run, pod, port)
    return endpoint if template.host_network and port in PORTS.get(endpoint.process, ()) else None


def _at_api_server(run: Run, from_pod: int) -> Destination:
    return _kept(run, [(endpoint, ALWAYS) for endpoint in endpoints_of(run, API_SERVER)], from_pod)


def _at_service(run: Run, service: Service, host: str, port: int, from_pod: int) -> Destination:
    if (service.namespace, service.name) == API_SERVICE:
        return _at_api_server(run, from_pod)
    if service.external_name:
        named = service_at(run, service.external_name, service.namespace)
        if named is None or not named.external_name:
            return addressed(run, service.external_name, port, from_pod=from_pod)
        return Destination(doubt="its externalName is that of another such Service, so it is assumed to be down")
    first = host.partition(".")[0]
    pod_name = "" if is_address(host) or first == service.name else first
    called = [(ServicePort(name="", port=port, target_port=port), ALWAYS)]
    if not (service.headless or pod_name):
        ports = ((one, holds) for version, holds in with_each_ports(run, service) for one in version.ports)
        called = [(one, holds) for one, holds in ports if one.port == port and one.protocol == "TCP"]
    if not called:
        return Destination(doubt=f"Service {service.key} does not have this port, so it is assumed to be down")
    pods = listed_pods(run, service, (ENDPOINT_READY,))
    if not pods and run.health.own(service_vertex(service.key)).states[0] != FAILS:
        doubt = f"the input has no pod of Service {service.key}; it is assumed to be always up"
        return route_to(run, Endpoint(port=port), from_pod=from_pod)._replace(doubt=doubt)
    named_pods = [pod for pod in pods if not pod_name or pod_name in _names_of(run, pod)]
    if not named_pods:
        return Destination(
            doubt=f"Service {service.key} has no such pod, so it is assumed to be down" if pod_name else ""
        )
    is_named = ALWAYS if is_address(host) else resolves(run, from_pod)
    offered = [
        (endpoint_of(run, pod, number), all_of(pods[pod], holds))
        for pod in named_pods
        for one, holds in called
        if (number := target_port(template_of(run, pod), one))
    ]
    destination = _kept(run, [(endpoint, all_of(signal, is_named)) for endpoint, signal in offered], from_pod)
    blocks = (one for end, signal in offered for one in while_offered(run, blocks_to(run, from_pod, end), signal))
    lookups = () if is_address(host) else run.once(blocks_to_dns, from_pod)
    return destination._replace(blocks=(*blocks, *lookups))


def _names_of(run: Run, pod: int) -> tuple[str, ...]:
    """What may stand for *pod* before the name of its Service (kubernetes/dns docs/specification.md)."""
    hostname = (template_of(run, pod).manifest.get("spec") or {}).get("hostname") or ""
    return run.state.pod_names[pod], hostname, pod_ip(run, pod).replace(".", "-")


def _kept(run: Run, choices: Sequence[tuple[Endpoint, Signal]], from_pod: int) -> Destination:
    """The routes of a caller that stays with an endpoint while it answers, and then takes the first that is offered."""
    if not choices:
        return Destination()
    blocks = tuple(block for endpoint, _ in choices for block in blocks_to(run, from_pod, endpoint))
    first = reaches(run, from_pod, choices[0][0])
    if all_of(first, choices[0][1]) is ALWAYS:
        return Destination((Route(choices[0][0], ALWAYS),), blocks=blocks)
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
    taken = sorted(set(chosen.tolist()) - {NONE}) or [0]
    return Destination(tuple(Route(choices[one][0], steps(times_s, chosen == one)) for one in taken), blocks=blocks)


def _runs(run: Run, pod: int) -> Signal:
    return all_of(
        run.column("pod_running", pod),
        run.column("pod_answering", pod),
        run.column_in("pod_stalled", pod, 0),
        _host_runs(run, int(run.state.pod_node[pod])),
    )


def _answers(run: Run, endpoint: Endpoint) -> Signal:
    if endpoint.pod == NONE:
        return _host_runs(run, endpoint.node)
    return run.once(_sidecar_runs, endpoint.pod) if is_sidecar(run, endpoint) else runs(run, endpoint.pod)


def _sidecar_runs(run: Run, pod: int) -> Signal:
    return sidecar_runs(run, pod, _host_runs(run, int(run.state.pod_node[pod])))


def _host_runs(run: Run, node: int) -> Signal:
    return ALWAYS if node == NONE else run.once(_is_powered, node)


def _is_powered(run: Run, node: int) -> Signal:
    """To be cut off from the control plane counts as one fault of *node*, and stops nothing on it."""
    return combined(np.less_equal, run.column("node_down", node), run.level("cut_off", run.state.nodes[node].name))


def _with_control_plane(run: Run, node: int) -> Signal:
    return ALWAYS if node == NONE else combined(np.logical_not, run.level("cut_off", run.state.nodes[node].name))


def _connected(run: Run, caller: Endpoint, endpoint: Endpoint) -> Signal:
    """1 while both a request and its answer pass; what has no node is on the side of the control plane."""
    cuts = [cut for cut in run.timeline.degradations if cut.severs]
    if not cuts or (caller.pod == endpoint.pod != NONE):
        return ALWAYS
    near, far = ((np.array(end.node), np.array(end.pod)) for end in (caller, endpoint))
    apart = [(cut.begin_s, cut.end_s) for cut in cuts if cut.meets(*near, *far) or cut.meets(*far, *near)]
    passes = combined(np.logical_not, within(apart)) if apart else ALWAYS
    return all_of(passes, _with_control_plane(run, endpoint.node)) if caller.pod == NONE else passes


def _reaches_api_server(run: Run, pod: int) -> Signal:
    is_up = run.level("apiserver_up", before=1.0)
    if pod == NONE:
        return is_up
    caller = Endpoint(pod=pod, node=int(run.state.pod_node[pod]))
    links = (_connected(run, caller, server) for server in endpoints_of(run, API_SERVER))
    return all_of(
        is_up, _with_control_plane(run, caller.node), any_of(*links), unblocked(blocks_to_api_server(run, pod))
    )


def _resolves(run: Run, pod: int) -> Signal:
    """1 while the cluster's DNS answers *pod*, or it does not ask that."""
    if pod == NONE or not asks_cluster_dns(template_of(run, pod)):
        return ALWAYS
    times_s, states = worst(run.health.states.of(DNS), cut_from_dns(run.health.partitions, pod))
    return all_of(steps(times_s, states != FAILS), unblocked(run.once(blocks_to_dns, pod)))
