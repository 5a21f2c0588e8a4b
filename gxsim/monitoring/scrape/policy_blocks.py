"""Find the connections of monitoring pods that NetworkPolicies deny: to targets, DNS and the API server.

Callers and targets whose pods the input lacks are not checked. A connection that is only possibly denied is assumed to
be allowed.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np

from gxsim.kube.apiserver.syntax import is_address
from gxsim.kube.netpol.peers import End, outside
from gxsim.kube.state import workload_of
from gxsim.model.prometheus.prometheus import API_SERVER
from gxsim.monitoring.base.addresses import template_of
from gxsim.monitoring.base.exporter import NONE, Endpoint
from gxsim.monitoring.base.processes import OF_CONTROL_PLANE, PORTS, endpoints_of, ports_of
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import ALWAYS, Signal, all_of, combined, within
from gxsim.simulation.dependencies.build import asks_cluster_dns
from gxsim.simulation.dependencies.graph import DNS, Dependency
from gxsim.simulation.dependencies.pod_links import clipped
from gxsim.simulation.dependencies.refusals import DNS_PORT, Port, Refusal


class Block(NamedTuple):
    """A period (*refusal*) in which policies deny connections from pod row *caller* to *port* of *endpoint*."""

    caller: int
    endpoint: Endpoint
    port: Port
    refusal: Refusal

    def target(self, run: Run) -> str:
        """Describe the endpoint by its workload, process or node. Addresses are omitted as they are often secret."""
        pod, process, node = self.endpoint.pod, self.endpoint.process, self.endpoint.node
        if pod != NONE:
            return workload_of(run.state, pod)
        return process or ("the outside" if node == NONE else f"node {run.state.nodes[node].name}")


def blocks_to(run: Run, pod: int, endpoint: Endpoint) -> tuple[Block, ...]:
    """Return the denials of connections from *pod* to *endpoint*, on the candidate port that is denied least."""
    if pod in (NONE, endpoint.pod) or not run.health.refusals or (end := _end_of(run, endpoint)) is None:
        return ()
    refusals = run.health.refusals
    denials_by_port = [
        (port, refusals.between_ends(refusals.end_of(pod), end, *port)) for port in _ports(run, endpoint)
    ]
    port, denials = min(denials_by_port, key=lambda pair: _refused_s(run, pair[1]))
    return tuple(Block(pod, endpoint, port, denial) for denial in denials)


def blocks_to_api_server(run: Run, pod: int) -> tuple[Block, ...]:
    """Return the denials of connections from *pod* to the API server that it is denied least."""
    servers = endpoints_of(run, API_SERVER) if pod != NONE and run.health.refusals else ()
    return _fewest(run, [blocks_to(run, pod, server) for server in servers])


def blocks_to_dns(run: Run, pod: int) -> tuple[Block, ...]:
    """Return the denials of DNS lookups by *pod*, at the cluster DNS pod that it is denied least."""
    refusals = run.health.refusals
    if pod == NONE or not refusals or not asks_cluster_dns(template_of(run, pod)):
        return ()
    service, _ = run.health.graph.called(Dependency(source=DNS, target=DNS))
    blocks_by_server = []
    for server in run.health.own.pods(service):
        declared = [
            declared_port.number
            for declared_port in ports_of(template_of(run, server))
            if declared_port.protocol == "UDP"
        ]
        port = DNS_PORT if DNS_PORT in declared or not declared else declared[0], "UDP"
        blocks_by_server.append(
            tuple(Block(pod, Endpoint(pod=server), port, denial) for denial in refusals.between(pod, server, *port))
        )
    return _fewest(run, blocks_by_server)


def while_offered(run: Run, blocks: Sequence[Block], offered: Signal) -> Sequence[Block]:
    """Clip *blocks* to the policy periods in which *offered* is 1 at some time.

    This matters only if Services change during the run.
    """
    if not blocks or not (periods := run.health.refusals.periods)[0].services:
        return blocks
    spans_s = [period[:2] for period in periods if not all_of(offered, within([period[:2]])).is_never]
    return [
        block._replace(refusal=part) for block in blocks for span in spans_s for part in clipped([block.refusal], *span)
    ]


def unblocked(blocks: Iterable[Block]) -> Signal:
    """Return a signal that is 1 while none of *blocks* definitely denies the connection."""
    certain = [block.refusal[:2] for block in blocks if not block.refusal.verdict.allowed]
    return combined(np.logical_not, within(certain)) if certain else ALWAYS


def why_blocked(run: Run, blocks: Iterable[Block], time_s: float) -> str:
    """Explain the first of *blocks* that applies at *time_s* (``may not connect to shop/cart: …``), or return ""."""
    for block in blocks:
        from_s, to_s, verdict = block.refusal
        if not verdict.allowed and from_s <= max(time_s, 0.0) < to_s:
            return f"may not connect to {block.target(run)}: {verdict.why}"
    return ""


def _fewest(run: Run, choices: Sequence[tuple[Block, ...]]) -> tuple[Block, ...]:
    """Return the entry of *choices* that is denied for the shortest time."""
    return min(choices, key=lambda blocks: _refused_s(run, [block.refusal for block in blocks]), default=())


def _refused_s(run: Run, denials: Sequence[Refusal]) -> tuple[float, int]:
    """Return a sort key: the seconds for which *denials* definitely apply, then their number."""
    horizon_s = run.timeline.horizon_s
    return sum(min(denial.to_s, horizon_s) - denial.from_s for denial in denials if not denial.verdict.allowed), len(
        denials
    )


def _end_of(run: Run, endpoint: Endpoint) -> End | None:
    """Return *endpoint* as NetworkPolicies see it, or None if it may be a pod that the input lacks."""
    if endpoint.pod != NONE or endpoint.node != NONE:
        return run.health.refusals.end_of(endpoint.pod, endpoint.node)
    if endpoint.host is not None:
        return outside(endpoint.host if is_address(endpoint.host) else "")
    return outside() if endpoint.process in OF_CONTROL_PLANE else None


def _ports(run: Run, endpoint: Endpoint) -> list[Port]:
    """Return the ports on which *endpoint* may listen.

    The default port of a process is only a guess if its pod declares other ports instead.
    """
    if endpoint.port != PORTS.get(endpoint.process, (None,))[0]:
        return [(endpoint.port or None, "TCP")]
    if endpoint.process == API_SERVER:
        return [(port, "TCP") for port in PORTS[API_SERVER]]
    declared = (
        [declared_port.number for declared_port in ports_of(template_of(run, endpoint.pod))]
        if endpoint.pod != NONE
        else []
    )
    return [(port, "TCP") for port in ([endpoint.port] if endpoint.port in declared else declared or [endpoint.port])]
