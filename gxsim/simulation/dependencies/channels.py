"""Dependencies implied by the Hyperledger Fabric channels of a Model, and by their peers, submitter and projector.

With a gateway, the submitter connects only to the event peer, which connects to the endorsers and orderers.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from functools import partial

from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.dependencies import ASYNCHRONOUS, DEGRADES, PROJECTION
from gxsim.model.spec.ledger import GATEWAY, Ledger
from gxsim.model.spec.model import Model
from gxsim.model.spec.rates import write_rate, writing_paths
from gxsim.simulation.dependencies.graph import (
    CHANNEL,
    FROM_CHANNELS,
    ORGANISATION,
    PATH,
    SERVICE,
    Dependency,
    Vertex,
    group_vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.workloads import WorkloadIndex
from gxsim.simulation.raft.peer_ports import ORDERER_PORT, declared_ports

# A peer tries its CouchDB four times, with a doubling 125 ms back-off, and then panics: maxRetries in Fabric's
# core.yaml, retryWaitTime in core/ledger/kvledger/txmgmt/statedb/statecouchdb/couchdb.go, Panicf in
# gossip/state/state.go.
PEER_PANICS_AFTER_S = 0.875
PEER_PORT, COUCHDB_PORT = 7051, 5984  # peer.listenAddress and couchDBAddress in Fabric's core.yaml


def channel_dependencies(
    ledger: Ledger, model: Model, workloads: WorkloadIndex, *, groups: Collection[Vertex], services: Iterable[Service]
) -> Iterator[Dependency]:
    """Yield the edges of the Fabric channel *ledger*, except those to Services that are not in the input.

    *groups* are the consensus groups with a member in the input. Nothing is yielded unless the channel's orderers are
    one of them. *services* show which peers use Fabric's default port.
    """
    if group_vertex(ledger.orderers) not in groups:
        return
    ports = _default_ports(ledger, model, workloads, services)
    for dependency in _all_channel_edges(ledger, workloads):
        if dependency.target in workloads.backends or dependency.target.kind != SERVICE:
            yield replace(dependency, port=ports.get(dependency.target, 0)) if dependency.caller else dependency


def assume_default_port(templates: Iterable[PodTemplate], usual: int) -> int | None:
    """Return the port *usual*, or None (unknown) if one of *templates* declares only other ports."""
    return usual if all(not ports or usual in ports for ports in map(declared_ports, templates)) else None


def _default_ports(
    ledger: Ledger, model: Model, workloads: WorkloadIndex, services: Iterable[Service]
) -> dict[Vertex, int]:
    """Map the orderer group and the peer Services to Fabric's default ports, where they use them (0 if unknown)."""
    group = next((group for group in model.consensus_groups if group.name == ledger.orderers), None)
    members = [workloads.templates[member][0] for member in workloads.list_members(group)] if group else []
    peers = [service for service in services if service.key in ledger.peers]
    ports = {service_vertex(peer.key): PEER_PORT for peer in peers if any(p.port == PEER_PORT for p in peer.ports)}
    return ports | {group_vertex(ledger.orderers): assume_default_port(members, ORDERER_PORT) or 0}


def projection_vertex(ledger: Ledger) -> Vertex:
    """Return the vertex of the projection of *ledger*: the read model that is built from the channel's events.

    It is down while it receives no new events.
    """
    return Vertex(PROJECTION, "", ledger.name)


def projection_dependencies(ledger: Ledger, model: Model, workloads: Iterable[Vertex]) -> Iterator[Dependency]:
    """Yield the edges of the projection of *ledger*: to its projector, the channel, and any one writing path."""
    make_edge = partial(Dependency, source=projection_vertex(ledger), origin=FROM_CHANNELS)
    for workload in workloads:
        if workload.key == ledger.projector:
            yield make_edge(target=workload, why="stores the events")
    yield make_edge(target=Vertex(CHANNEL, "", ledger.name), why="its commits produce the events")
    for path in writing_paths(model, ledger):
        yield make_edge(target=Vertex(PATH, "", path.name), why="writes commands", group="writes")


def idle_projections(model: Model) -> set[Vertex]:
    """Return the projections of the channels that receive no writes."""
    return {projection_vertex(ledger) for ledger in model.ledgers if not write_rate(model, ledger)}


def _all_channel_edges(ledger: Ledger, workloads: WorkloadIndex) -> Iterator[Dependency]:
    """Yield every edge of *ledger*, including those to Services that are not in the input."""
    channel, make_edge = Vertex(CHANNEL, "", ledger.name), partial(Dependency, origin=FROM_CHANNELS)
    outbox, event_peer = service_vertex(ledger.outbox), service_vertex(ledger.event_peer)
    orderers, chaincode = group_vertex(ledger.orderers), service_vertex(ledger.chaincode)
    submitter = next((workload for workload in workloads.owners if workload.key == ledger.submitter), None)
    gateway = event_peer if workloads.backends.get(event_peer) else None
    has_gateway = ledger.broadcast == GATEWAY
    sender = gateway if has_gateway else submitter
    yield make_edge(source=channel, target=outbox, why="holds the outbox")
    yield make_edge(source=channel, target=orderers, why="orders the blocks", caller=sender)
    if gateway and not (has_gateway or ledger.gossip or ledger.state_transfer):
        yield make_edge(source=channel, target=orderers, why="delivers the blocks", caller=gateway)
    yield make_edge(source=channel, target=chaincode, why="runs the chaincode")
    yield make_edge(source=channel, target=event_peer, why="event peer", caller=submitter if has_gateway else None)
    for name, peers in ledger.endorsers.items():
        organisation = Vertex(ORGANISATION, ledger.name, name)
        why = "endorses transactions"
        yield make_edge(source=channel, target=organisation, why=why, group="endorsers", enough=ledger.endorsements)
        for peer_service in map(service_vertex, peers):
            why, caller = "peer of the organisation", None if peer_service == sender else sender
            yield make_edge(
                source=organisation, target=peer_service, why=why, group="peers", onward=chaincode, caller=caller
            )
    why = f"channel {ledger.name}"
    for workload in workloads.owners:
        if workload.key == ledger.submitter:
            yield make_edge(source=channel, target=workload, why="submits transactions")
            yield make_edge(source=workload, target=outbox, why=why)
        if workload.key == ledger.projector:
            yield make_edge(source=channel, target=workload, kind=ASYNCHRONOUS, why="projects events")
            yield make_edge(source=workload, target=event_peer, why=why)
    for peer in ledger.peers:
        for workload in workloads.backends.get(service_vertex(peer), ()):
            yield make_edge(source=workload, target=chaincode, kind=DEGRADES, why=why)
            database = service_vertex(ledger.state_databases.get(peer, ""))
            yield make_edge(source=workload, target=database, why=why, start=True, ends_after_s=PEER_PANICS_AFTER_S)
