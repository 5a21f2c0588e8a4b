"""Find the connections of monitoring pods that NetworkPolicies deny: to targets, DNS and the API server.

Callers and targets whose pods the input lacks are not checked. A connection that is only possibly denied is assumed to
be allowed.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np

from gxsim.kube.apiserver.syntax import is_ip_address
from gxsim.kube.netpol.peers import NetworkPeer, external_peer
from gxsim.kube.state import pod_workload_key
from gxsim.model.prometheus.prometheus import API_SERVER
from gxsim.monitoring.base.exporter import NONE, ScrapeEndpoint
from gxsim.monitoring.base.processes import CONTROL_PLANE_PROCESSES, PORTS, declared_ports, process_endpoints
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import ALWAYS, Signal, all_of, combine, interval_signal
from gxsim.simulation.dependencies.build import uses_cluster_dns
from gxsim.simulation.dependencies.graph import DNS, Dependency
from gxsim.simulation.dependencies.policy_denials import DNS_PORT, Port, TimedDenial, clip_denials


class PolicyBlock(NamedTuple):
    """A period (*refusal*) in which policies deny connections from pod row *caller* to *port* of *endpoint*."""

    caller: int
    endpoint: ScrapeEndpoint
    port: Port
    refusal: TimedDenial

    def describe_target(self, run: MonitoredRun) -> str:
        """Describe the endpoint by its workload, process or node. Addresses are omitted as they are often secret."""
        pod, process, node = self.endpoint.pod, self.endpoint.process, self.endpoint.node
        if pod != NONE:
            return pod_workload_key(run.state, pod)
        return process or ("the outside" if node == NONE else f"node {run.state.nodes[node].name}")


def blocks_to(run: MonitoredRun, pod: int, endpoint: ScrapeEndpoint) -> tuple[PolicyBlock, ...]:
    """Return the denials of connections from *pod* to *endpoint*, on the candidate port that is denied least."""
    if pod in (NONE, endpoint.pod) or not run.health.denials or (end := _policy_peer(run, endpoint)) is None:
        return ()
    refusals = run.health.denials
    denials_by_port = [
        (port, refusals.between_ends(refusals.get_end(pod), end, *port)) for port in _candidate_ports(run, endpoint)
    ]
    port, denials = min(denials_by_port, key=lambda pair: _denial_sort_key(run, pair[1]))
    return tuple(PolicyBlock(pod, endpoint, port, denial) for denial in denials)


def blocks_to_api_server(run: MonitoredRun, pod: int) -> tuple[PolicyBlock, ...]:
    """Return the NetworkPolicy denials from *pod* to the API server instance that it can reach for the longest time."""
    servers = process_endpoints(run, API_SERVER) if pod != NONE and run.health.denials else ()
    return _least_denied(run, [blocks_to(run, pod, server) for server in servers])


def blocks_to_dns(run: MonitoredRun, pod: int) -> tuple[PolicyBlock, ...]:
    """Return the NetworkPolicy denials from *pod* to the cluster DNS pod that it can reach for the longest time."""
    refusals = run.health.denials
    if pod == NONE or not refusals or not uses_cluster_dns(run.state.template_of(pod)):
        return ()
    service, _ = run.health.graph.resolve_target(Dependency(source=DNS, target=DNS))
    blocks_by_server = []
    for server in run.health.intrinsic.pods(service):
        ports = declared_ports(run.state.template_of(server))
        declared = [declared_port.number for declared_port in ports if declared_port.protocol == "UDP"]
        port = DNS_PORT if DNS_PORT in declared or not declared else declared[0], "UDP"
        denials = refusals.between(pod, server, *port)
        blocks_by_server.append(tuple(PolicyBlock(pod, ScrapeEndpoint(pod=server), port, denial) for denial in denials))
    return _least_denied(run, blocks_by_server)


def clip_to_offered(run: MonitoredRun, blocks: Sequence[PolicyBlock], offered: Signal) -> Sequence[PolicyBlock]:
    """Keep the parts of the denials *blocks* during which their destination is in use, that is, *offered* is 1.

    Each period between two policy changes is kept or dropped as a whole. Nothing is dropped unless Services change
    during the run.
    """
    if not blocks or not (periods := run.health.denials.periods)[0].services:
        return blocks
    spans_s = [period[:2] for period in periods if not all_of(offered, interval_signal([period[:2]])).is_never]
    return [
        block._replace(refusal=part)
        for block in blocks
        for span in spans_s
        for part in clip_denials([block.refusal], *span)
    ]


def allowed_signal(blocks: Iterable[PolicyBlock]) -> Signal:
    """Return a signal that is 1 while none of *blocks* definitely denies the connection."""
    certain = [block.refusal[:2] for block in blocks if not block.refusal.verdict.allowed]
    return combine(np.logical_not, interval_signal(certain)) if certain else ALWAYS


def explain_block(run: MonitoredRun, blocks: Iterable[PolicyBlock], time_s: float) -> str:
    """Explain the first of *blocks* that applies at *time_s* (``may not connect to shop/cart: …``), or return ""."""
    for block in blocks:
        from_s, to_s, verdict = block.refusal
        if not verdict.allowed and from_s <= max(time_s, 0.0) < to_s:
            return f"may not connect to {block.describe_target(run)}: {verdict.why}"
    return ""


def _least_denied(run: MonitoredRun, choices: Sequence[tuple[PolicyBlock, ...]]) -> tuple[PolicyBlock, ...]:
    """Return the entry of *choices* that is denied for the shortest time."""
    return min(choices, key=lambda blocks: _denial_sort_key(run, [block.refusal for block in blocks]), default=())


def _denial_sort_key(run: MonitoredRun, denials: Sequence[TimedDenial]) -> tuple[float, int]:
    """Return a sort key: the seconds for which *denials* definitely apply, then their number."""
    horizon_s = run.timeline.horizon_s
    return sum(min(denial.to_s, horizon_s) - denial.from_s for denial in denials if not denial.verdict.allowed), len(
        denials
    )


def _policy_peer(run: MonitoredRun, endpoint: ScrapeEndpoint) -> NetworkPeer | None:
    """Return *endpoint* as NetworkPolicies see it, or None if it may be a pod that the input lacks."""
    if endpoint.pod != NONE or endpoint.node != NONE:
        return run.health.denials.get_end(endpoint.pod, endpoint.node)
    if endpoint.host is not None:
        return external_peer(endpoint.host if is_ip_address(endpoint.host) else "")
    return external_peer() if endpoint.process in CONTROL_PLANE_PROCESSES else None


def _candidate_ports(run: MonitoredRun, endpoint: ScrapeEndpoint) -> list[Port]:
    """Return the ports on which *endpoint* may listen.

    The default port of a process is only a guess if its pod declares other ports instead.
    """
    if endpoint.port != PORTS.get(endpoint.process, (None,))[0]:
        return [(endpoint.port or None, "TCP")]
    if endpoint.process == API_SERVER:
        return [(port, "TCP") for port in PORTS[API_SERVER]]
    ports = declared_ports(run.state.template_of(endpoint.pod)) if endpoint.pod != NONE else ()
    declared = [declared_port.number for declared_port in ports]
    return [(port, "TCP") for port in ([endpoint.port] if endpoint.port in declared else declared or [endpoint.port])]
