"""What follows from the channels of a Model: what each channel needs, and its peers, submitter and projector."""

from collections.abc import Collection, Iterable, Iterator
from functools import partial

from gxsim.dependencies.graph import (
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
from gxsim.dependencies.workloads import Workloads
from gxsim.model.ledger import Ledger
from gxsim.model.model import Model
from gxsim.model.needs import ASYNCHRONOUS, DEGRADES, PROJECTION
from gxsim.model.rates import write_rate, writing_paths

# A peer asks its CouchDB four times, with pauses of 125 ms that double, and panics: maxRetries in Fabric's core.yaml,
# retryWaitTime in core/ledger/kvledger/txmgmt/statedb/statecouchdb/couchdb.go, Panicf in gossip/state/state.go.
PEER_PANICS_AFTER_S = 0.875


def channel_dependencies(ledger: Ledger, workloads: Workloads, groups: Collection[Vertex]) -> Iterator[Dependency]:
    """The dependencies of *ledger* on what the input has of it; none unless its orderers are among *groups*."""
    if group_vertex(ledger.orderers) not in groups:
        return
    for dependency in _all_of(ledger, workloads):
        if dependency.target in workloads.backends or dependency.target.kind != SERVICE:
            yield dependency


def projection_vertex(ledger: Ledger) -> Vertex:
    """The projection of *ledger*; it fails while it gets no new event."""
    return Vertex(PROJECTION, "", ledger.name)


def projection_dependencies(ledger: Ledger, model: Model, workloads: Iterable[Vertex]) -> Iterator[Dependency]:
    """What brings the projection of *ledger* its events: its projector, the channel, and one path that writes."""
    needs = partial(Dependency, source=projection_vertex(ledger), origin=FROM_CHANNELS)
    yield from (needs(target=one, why="it saves the events") for one in workloads if one.key == ledger.projector)
    yield needs(target=Vertex(CHANNEL, "", ledger.name), why="its commits are the events")
    for path in writing_paths(model, ledger):
        yield needs(target=Vertex(PATH, "", path.name), why="it writes commands", group="writes")


def quiet_projections(model: Model) -> set[Vertex]:
    """Those of the channels into which nothing is written."""
    return {projection_vertex(ledger) for ledger in model.ledgers if not write_rate(model, ledger)}


def _all_of(ledger: Ledger, workloads: Workloads) -> Iterator[Dependency]:
    channel, needs = Vertex(CHANNEL, "", ledger.name), partial(Dependency, origin=FROM_CHANNELS)
    outbox, event_peer = service_vertex(ledger.outbox), service_vertex(ledger.event_peer)
    yield needs(source=channel, target=outbox, why="it has the outbox")
    yield needs(source=channel, target=group_vertex(ledger.orderers), why="it orders the blocks")
    yield needs(source=channel, target=service_vertex(ledger.chaincode), why="it runs the chaincode")
    yield needs(source=channel, target=event_peer, why="it is the event peer")
    for name, peers in ledger.endorsers.items():
        organisation = Vertex(ORGANISATION, ledger.name, name)
        yield needs(
            source=channel, target=organisation, why="it endorses", group="endorsers", enough=ledger.endorsements
        )
        for peer in peers:
            yield needs(source=organisation, target=service_vertex(peer), why="it is one of its peers", group="peers")
    why = f"channel {ledger.name}"
    for workload in workloads.owners:
        if workload.key == ledger.submitter:
            yield needs(source=channel, target=workload, why="it submits")
            yield needs(source=workload, target=outbox, why=why)
        if workload.key == ledger.projector:
            yield needs(source=channel, target=workload, kind=ASYNCHRONOUS, why="it projects")
            yield needs(source=workload, target=event_peer, why=why)
    for peer in ledger.peers:
        for workload in workloads.backends.get(service_vertex(peer), ()):
            yield needs(source=workload, target=service_vertex(ledger.chaincode), kind=DEGRADES, why=why)
            database = service_vertex(ledger.state_databases.get(peer, ""))
            yield needs(source=workload, target=database, why=why, start=True, ends_after_s=PEER_PANICS_AFTER_S)
