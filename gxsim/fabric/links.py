"""List the connections between a channel's pods, and find when NetworkPolicies allow them.

With a gateway, clients connect only to the event peer, which connects to endorsers and orderers. Components outside the
cluster have no links. Gossip between peers is assumed to be allowed.
"""

from collections.abc import Iterator

import numpy as np

from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.spec.ledger import GATEWAY, Ledger
from gxsim.simulation.dependencies.channels import COUCHDB_PORT, PEER_PORT, assume_default_port
from gxsim.simulation.dependencies.graph import group_vertex, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.policy_denials import (
    PodConnection,
    PolicyPeriod,
    allowed_windows,
    likely_target_port,
)
from gxsim.simulation.raft.peer_ports import ORDERER_PORT
from gxsim.util.kernels.uptime import ALWAYS, Windows, intersect_windows


def allowed_routes(ledger: Ledger, health: Health) -> dict[str, Windows]:
    """Return, for each route that NetworkPolicies ever block, the windows in which they allow all of its links."""
    routes = dict[str, Windows]()
    for route, link in channel_links(ledger, health) if health.denials else ():
        if (windows := allowed_windows(health.timeline, health.denials, link)) is not ALWAYS:
            routes[route] = intersect_windows(routes.get(route, ALWAYS), windows)
    return routes


def channel_links(ledger: Ledger, health: Health) -> Iterator[tuple[str, PodConnection]]:
    """Yield each pod-to-pod connection that *ledger* needs, with the name of the message route that uses it.

    The name is a key of ``Channel.open``, such as ``submit``, or ``state/PEER`` for a peer's CouchDB.
    """
    endorsers = (peer for peers in ledger.endorsers.values() for peer in peers)
    services = {ledger.event_peer, ledger.chaincode, *ledger.peers, *endorsers, *ledger.state_databases.values()}
    for period in health.denials.merged_periods(services):
        for route, link in _links_in_period(ledger, health, period):
            yield route, link._replace(from_s=period.from_s, to_s=period.to_s)


def _links_in_period(ledger: Ledger, health: Health, period: PolicyPeriod) -> Iterator[tuple[str, PodConnection]]:
    """Yield each route with its links, using the Service definitions of *period*."""
    state = health.timeline.state

    def service_pods(service: str) -> list[int]:
        if service in period.services:
            return np.flatnonzero(service_pod_mask(state, period.services[service])).tolist()
        return health.intrinsic.pods(service_vertex(service))

    def endpoints(*services: str) -> list[int]:
        return [pod for service in services for pod in service_pods(service)]

    def workload_pods(name: str) -> list[int]:
        return [pod for workload in health.graph.workloads_named(name) for pod in health.intrinsic.pods(workload)]

    submitter, gateway = workload_pods(ledger.submitter), endpoints(ledger.event_peer)
    orderers, chaincode = health.intrinsic.pods(group_vertex(ledger.orderers)), endpoints(ledger.chaincode)
    sender = gateway if ledger.broadcast == GATEWAY else submitter
    wanted = [("submit", submitter, gateway, PEER_PORT)] if ledger.broadcast == GATEWAY else []
    wanted += [
        ("submit", sender, orderers, ORDERER_PORT),
        ("event", workload_pods(ledger.projector), gateway, PEER_PORT),
    ]
    wanted += [(f"endorse/{name}", sender, endpoints(*peers), PEER_PORT) for name, peers in ledger.endorsers.items()]
    wanted += [(f"deliver/{peer}", endpoints(peer), orderers, ORDERER_PORT) for peer in ledger.peers]
    wanted += [
        (f"state/{peer}", endpoints(peer), endpoints(db), COUCHDB_PORT) for peer, db in ledger.state_databases.items()
    ]
    for route, callers, targets, default_port in wanted:
        if callers and targets:
            templates = (state.template_of(pod) for pod in targets)
            yield route, PodConnection(callers, targets, (assume_default_port(templates, default_port), "TCP"))
    for name, peers in ledger.endorsers.items() if chaincode else ():
        service = period.service_version(health.intrinsic.services[ledger.chaincode])
        port = likely_target_port(service, state.template_of(chaincode[0]))
        yield f"endorse/{name}", PodConnection(endpoints(*peers), chaincode, port)
