"""The metrics of the channels of a Model: of Fabric's peers and orderers, of the submitter and of the projector.

Fabric's own names are those of its docs/source/metrics_reference.rst; those that begin with ``fabric_`` are of the
documented cluster.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from gxsim.dependencies.graph import CHANNEL, Vertex, group_vertex, service_vertex
from gxsim.model.ledger import Ledger
from gxsim.monitoring.exporter import Endpoint, Exporter, Exposed, Metric
from gxsim.monitoring.exporters.requests import is_application
from gxsim.monitoring.run import Run
from gxsim.monitoring.signals import NEVER, Signal, combined, constant, counter, steps

if TYPE_CHECKING:
    from gxsim.monitoring.exporters.channel_flow import Flow

PEER, ORDERER, SUBMITTER, PROJECTOR = "peer", "orderer", "submitter", "projector"


class Part(NamedTuple):
    """What a *pod* is for a *ledger*; *peer* is its position among the peers."""

    ledger: Ledger
    pod: int
    peer: int = 0


def _named_flow(run: Run, name: str) -> Flow:
    from gxsim.monitoring.exporters.channel_flow import flow_of  # start-up time: most clusters have no channel

    return flow_of(run, next(ledger for ledger in run.case.model.ledgers if ledger.name == name))


def _flow(run: Run, part: Part) -> Flow:
    return run.once(_named_flow, part.ledger.name)


def _parts(run: Run) -> dict[tuple[str, int], list[Part]]:
    """By role and pod."""
    own, graph = run.health.own, run.health.graph
    parts: dict[tuple[str, int], list[Part]] = {}
    for ledger in run.case.model.ledgers:
        if Vertex(CHANNEL, "", ledger.name) not in graph.vertices:
            continue
        roles = [
            *((PEER, service_vertex(peer), position) for position, peer in enumerate(ledger.peers)),
            (ORDERER, group_vertex(ledger.orderers), 0),
            *((SUBMITTER, workload, 0) for workload in graph.workloads_named(ledger.submitter)),
            *((PROJECTOR, workload, 0) for workload in graph.workloads_named(ledger.projector)),
        ]
        for role, vertex, position in roles:
            for pod in own.pods(vertex):
                parts.setdefault((role, pod), []).append(Part(ledger, pod, position))
    return parts


def _leader_terms(run: Run, group: str) -> list[tuple[float, str]]:
    """From when on which member leads *group*; the name is empty while none does."""
    columns = run.tables["leaders"].columns
    rows = zip(columns["group"], columns["from_s"], columns["leader"], strict=True)
    return [(from_s, leader or "") for name, from_s, leader in rows if name == group]


def _is_leader(run: Run, part: Part) -> Signal:
    terms, state = run.once(_leader_terms, part.ledger.orderers), run.state
    names = state.pod_names[part.pod], state.pod_key(part.pod)
    return steps([from_s for from_s, _ in terms], [leader in names for _, leader in terms])


def _leader_changes(run: Run, part: Part) -> Signal:
    """The leaders that the process has seen, its first one included."""
    elected_s = [from_s for from_s, leader in run.once(_leader_terms, part.ledger.orderers) if leader]
    elections, starts_s = steps(elected_s, np.arange(len(elected_s))), run.starts_s(part.pod)
    return combined(np.subtract, elections, steps(starts_s, elections.at(starts_s))).scaled(1, 1)


def _voters(run: Run, part: Part) -> Signal:
    return constant(run.health.own.votes(group_vertex(part.ledger.orderers)).members)


def _active_voters(run: Run, part: Part) -> Signal:
    """The leader counts them, and the others repeat that."""
    votes = run.health.own.votes(group_vertex(part.ledger.orderers))
    return steps(votes.times_s, np.where(votes.up >= votes.needed, votes.up, 0)) if len(votes.times_s) else NEVER


def _peer_height(run: Run, part: Part) -> Signal:
    return counter(_flow(run, part).peer_blocks[part.peer]).scaled(1, 1)


def _peer_transactions(run: Run, part: Part) -> Signal:
    return counter(_flow(run, part).peer_transactions[part.peer], run.starts_s(part.pod))


def _last_block(run: Run, part: Part) -> Signal:
    return counter(_flow(run, part).blocks)


def _exporter(role: str, values: dict[str, Callable[[Run, Part], Signal]], not_simulated: dict[str, str]) -> Exporter:
    def metric(value: Callable[[Run, Part], Signal]) -> Metric:
        def series(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
            for part in run.once(_parts)[role, endpoint.pod]:
                yield Exposed({"channel": part.ledger.name}, value(run, part))

        return series

    flowing = (
        "with `dataPlane: [ledger]` it is that of the played channel, minute by minute; else writes come evenly at the "
        "stated rate, and each stage catches up at its limit. The projector's lag is the age of the oldest block that "
        "it has not projected, so 0 while none is ordered. Heights count from three days before the run"
    )
    return Exporter(
        name=f"Fabric {role}" if role in (PEER, ORDERER) else role,
        serves=lambda run, endpoint: (role, endpoint.pod) in run.once(_parts) and is_application(run, endpoint),
        metrics={name: metric(value) for name, value in values.items()},
        not_simulated=not_simulated,
        in_part={"ledger_transaction_count": "it has no label but channel"},
        assumptions={name: flowing for name in values if "consensus" not in name or "block" in name},
    )


LEDGER_EXPORTERS = (
    _exporter(
        PEER,
        {
            "fabric_ledger_height": _peer_height,
            "ledger_blockchain_height": _peer_height,
            "ledger_transaction_count": _peer_transactions,
        },
        {
            "*gossip_*": "the messages of gossip",
            "*chaincode_*": "single executions of chaincode",
            "endorser_*": "the proposals that each peer endorses",
            "ledger_*_time*": "the time that each block takes at a peer",
        },
    ),
    _exporter(
        ORDERER,
        {
            "consensus_etcdraft_active_nodes": _active_voters,
            "consensus_etcdraft_cluster_size": _voters,
            "consensus_etcdraft_committed_block_number": _last_block,
            "consensus_etcdraft_is_leader": _is_leader,
            "consensus_etcdraft_leader_changes": _leader_changes,
            "fabric_orderer_consensus_state": _is_leader,
            "ledger_blockchain_height": lambda run, part: _last_block(run, part).scaled(1, 1),
        },
        {
            "*_data_persist*": "single writes of an orderer's log",
            "broadcast_*": "the transactions that each orderer is sent",
            "blockcutter_*": "the time in which each block is filled",
        },
    ),
    _exporter(SUBMITTER, {"outbox_command_queue_depth": lambda run, part: _flow(run, part).outbox}, {}),
    _exporter(
        PROJECTOR, {"projector_lag_milliseconds": lambda run, part: _flow(run, part).projector_lag_s.scaled(1000)}, {}
    ),
)
