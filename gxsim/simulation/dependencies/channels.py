"""What follows from the channels of a Model: what each channel needs, and its peers, submitter and projector.

With a gateway the submitter connects only to the event peer, and that to endorsers and orderers.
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
from gxsim.simulation.dependencies.workloads import Workloads
from gxsim.simulation.raft.peer_ports import ORDERER_PORT, declared_ports

# A peer asks its CouchDB four times, with pauses of 125 ms that double, and panics: maxRetries in Fabric's core.yaml,
# retryWaitTime in core/ledger/kvledger/txmgmt/statedb/statecouchdb/couchdb.go, Panicf in gossip/state/state.go.
PEER_PANICS_AFTER_S = 0.875
PEER_PORT, COUCHDB_PORT = 7051, 5984  # peer.listenAddress and couchDBAddress in Fabric's core.yaml


def channel_dependencies(
    ledger: Ledger, model: Model, workloads: Workloads, *, groups: Collection[Vertex], services: Iterable[Service]
) -> Iterator[Dependency]:
    """The dependencies of *ledger* on what the input has of it; none unless its orderers are among *groups*."""
    if group_vertex(ledger.orderers) not in groups:
        return
    ports = _usual_ports(ledger, model, workloads, services)
    for dependency in _all_of(ledger, workloads):
        if dependency.target in workloads.backends or dependency.target.kind != SERVICE:
            yield replace(dependency, port=ports.get(dependency.target, 0)) if dependency.caller else dependency


def usual_port(templates: Iterable[PodTemplate], usual: int) -> int | None:
    """The *usual* port, unless one of *templates* declares others only; then it is not known."""
    return usual if all(not ports or usual in ports for ports in map(declared_ports, templates)) else None


def _usual_ports(ledger: Ledger, model: Model, workloads: Workloads, services: Iterable[Service]) -> dict[Vertex, int]:
    """The ports of the orderers and of the Services of peers, where these are Fabric's own."""
    group = next((group for group in model.consensus_groups if group.name == ledger.orderers), None)
    members = (
        t[0] for one, t in workloads.templates.items() if group and group.selects_pod(one.namespace, t[0].labels)
    )
    peers = (one for one in services if one.key in ledger.peers and any(port.port == PEER_PORT for port in one.ports))
    ports = {service_vertex(service.key): PEER_PORT for service in peers}
    return ports | {group_vertex(ledger.orderers): usual_port(members, ORDERER_PORT) or 0}


def projection_vertex(ledger: Ledger) -> Vertex:
    """The projection of *ledger*; it fails while it gets no new event."""
    return Vertex(PROJECTION, "", ledger.name)


def projection_dependencies(ledger: Ledger, model: Model, workloads: Iterable[Vertex]) -> Iterator[Dependency]:
    """What brings the projection of *ledger* its events: its projector, the channel, and one path that writes."""
    needs = partial(Dependency, source=projection_vertex(ledger), origin=FROM_CHANNELS)
    yield from (needs(target=one, why="stores the events") for one in workloads if one.key == ledger.projector)
    yield needs(target=Vertex(CHANNEL, "", ledger.name), why="its commits produce the events")
    for path in writing_paths(model, ledger):
        yield needs(target=Vertex(PATH, "", path.name), why="writes commands", group="writes")


def quiet_projections(model: Model) -> set[Vertex]:
    """Those of the channels into which nothing is written."""
    return {projection_vertex(ledger) for ledger in model.ledgers if not write_rate(model, ledger)}


def _all_of(ledger: Ledger, workloads: Workloads) -> Iterator[Dependency]:
    channel, needs = Vertex(CHANNEL, "", ledger.name), partial(Dependency, origin=FROM_CHANNELS)
    outbox, event_peer = service_vertex(ledger.outbox), service_vertex(ledger.event_peer)
    orderers, chaincode = group_vertex(ledger.orderers), service_vertex(ledger.chaincode)
    submitter = next((workload for workload in workloads.owners if workload.key == ledger.submitter), None)
    gateway = event_peer if workloads.backends.get(event_peer) else None
    has_gateway = ledger.broadcast == GATEWAY
    sender = gateway if has_gateway else submitter
    yield needs(source=channel, target=outbox, why="holds the outbox")
    yield needs(source=channel, target=orderers, why="orders the blocks", caller=sender)
    if gateway and not (has_gateway or ledger.gossip or ledger.state_transfer):
        yield needs(source=channel, target=orderers, why="delivers the blocks", caller=gateway)
    yield needs(source=channel, target=chaincode, why="runs the chaincode")
    yield needs(source=channel, target=event_peer, why="event peer", caller=submitter if has_gateway else None)
    for name, peers in ledger.endorsers.items():
        organisation = Vertex(ORGANISATION, ledger.name, name)
        yield needs(
            source=channel,
            target=organisation,
            why="endorses transactions",
            group="endorsers",
            enough=ledger.endorsements,
        )
        asks = partial(needs, source=organisation, why="peer of the organisation", group="peers", onward=chaincode)
        for endorser in map(service_vertex, peers):
            yield asks(target=endorser, caller=None if endorser == sender else sender)
    why = f"channel {ledger.name}"
    for workload in workloads.owners:
        if workload.key == ledger.submitter:
            yield needs(source=channel, target=workload, why="submits transactions")
            yield needs(source=workload, target=outbox, why=why)
        if workload.key == ledger.projector:
            yield needs(source=channel, target=workload, kind=ASYNCHRONOUS, why="projects events")
            yield needs(source=workload, target=event_peer, why=why)
    for peer in ledger.peers:
        for workload in workloads.backends.get(service_vertex(peer), ()):
            yield needs(source=workload, target=chaincode, kind=DEGRADES, why=why)
            database = service_vertex(ledger.state_databases.get(peer, ""))
            yield needs(source=workload, target=database, why=why, start=True, ends_after_s=PEER_PANICS_AFTER_S)
