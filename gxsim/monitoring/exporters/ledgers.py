"""Metrics of the Model's Fabric channels: peers, orderers, the submitter and the projector.

Fabric's own names follow its docs/source/metrics_reference.rst. Names that start with ``fabric_`` are those of the
documented cluster.
"""

from collections.abc import Callable, Iterator
from typing import NamedTuple

import numpy as np

from gxsim.kube.state.degradation import change_times, write_delays
from gxsim.model.spec.ledger import Ledger
from gxsim.monitoring.base.exporter import Exporter, ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import (
    NEVER,
    Signal,
    combine,
    constant,
    counter,
    interval_signal,
    step_signal,
    sum_signals,
)
from gxsim.monitoring.exporters.calls import BOUNDS_S
from gxsim.monitoring.exporters.histograms import Observations, histogram
from gxsim.monitoring.exporters.requests import is_application
from gxsim.simulation.dependencies.graph import CHANNEL, Vertex, group_vertex, service_vertex
from gxsim.simulation.raft.profiles import group_profile
from gxsim.simulation.results.consensus import LEADERS
lazy from gxsim.monitoring.exporters.channel_flow import (  # Most clusters have no channel.
    ChannelFlow,
    PeerWork,
    compute_flow,
    compute_peer_work,
    messages_sent,
)

PEER, ORDERER, SUBMITTER, PROJECTOR = "peer", "orderer", "submitter", "projector"
COMMIT_BOUNDS_S = (0.005, 0.01, 0.015, 0.05, 0.1, 1, 10)  # blockProcessingTimeOpts in core/ledger/kvledger/metrics.go


class ChannelMember(NamedTuple):
    """The membership of *pod* in *ledger*. For a peer, *peer* is its index among the ledger's peers."""

    ledger: Ledger
    pod: int
    peer: int = 0


def _flow_by_name(run: MonitoredRun, name: str) -> ChannelFlow:
    return compute_flow(run, next(ledger for ledger in run.case.model.ledgers if ledger.name == name))


def _flow(run: MonitoredRun, member: ChannelMember) -> ChannelFlow:
    return run.cached(_flow_by_name, member.ledger.name)


def _peer_work_by_name(run: MonitoredRun, name: str) -> list[PeerWork]:

    return compute_peer_work(run.cached(_flow_by_name, name))


def _work(run: MonitoredRun, member: ChannelMember) -> PeerWork:
    return run.cached(_peer_work_by_name, member.ledger.name)[member.peer]


def _members(run: MonitoredRun) -> dict[tuple[str, int], list[ChannelMember]]:
    """Return the channel memberships of each (role, pod row)."""
    local_health, graph = run.health.intrinsic, run.health.graph
    members: dict[tuple[str, int], list[ChannelMember]] = {}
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
            for pod in local_health.pods(vertex):
                members.setdefault((role, pod), []).append(ChannelMember(ledger, pod, position))
    return members


def _leader_terms(run: MonitoredRun, group: str) -> list[tuple[float, str]]:
    """Return the start time and the leader's name of each term of *group*. The name is "" while there is none."""
    return [(term.from_s, term.leader) for term in LEADERS.read(run.tables) if term.group == group]


def _is_leader(run: MonitoredRun, member: ChannelMember) -> Signal:
    """Return a signal that is 1 while the orderer *member* is the Raft leader of its channel."""
    terms, state = run.cached(_leader_terms, member.ledger.orderers), run.state
    names = state.pod_names[member.pod], state.pod_key(member.pod)
    return step_signal([from_s for from_s, _ in terms], [leader in names for _, leader in terms])


def _leader_changes(run: MonitoredRun, member: ChannelMember) -> Signal:
    """Count the leaders that the process has seen since it started, including the first."""
    elected_s = [from_s for from_s, leader in run.cached(_leader_terms, member.ledger.orderers) if leader]
    elections, starts_s = step_signal(elected_s, np.arange(len(elected_s))), run.container_starts_s(member.pod)
    return combine(np.subtract, elections, step_signal(starts_s, elections.at(starts_s))).scaled(1, 1)


def _voters(run: MonitoredRun, member: ChannelMember) -> Signal:
    return constant(run.health.intrinsic.votes(group_vertex(member.ledger.orderers)).members)


def _active_voters(run: MonitoredRun, member: ChannelMember) -> Signal:
    """Return the number of active voters, or 0 without a quorum. Followers repeat the leader's count."""
    votes = run.health.intrinsic.votes(group_vertex(member.ledger.orderers))
    return step_signal(votes.times_s, np.where(votes.up >= votes.quorum, votes.up, 0)) if len(votes.times_s) else NEVER


def _peer_height(run: MonitoredRun, member: ChannelMember) -> Signal:
    """Return the ledger height of the peer *member*: its committed blocks plus the genesis block."""
    return counter(_flow(run, member).peer_blocks[member.peer]).scaled(1, 1)


def _peer_transactions(run: MonitoredRun, member: ChannelMember) -> Signal:
    return counter(_flow(run, member).peer_transactions[member.peer], run.container_starts_s(member.pod))


def _last_block(run: MonitoredRun, member: ChannelMember) -> Signal:
    """Return the number of the last block ordered in the channel of *member*."""
    return counter(_flow(run, member).blocks)


def _proposals(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Count the proposals that a peer receives in all its channels."""
    rates = (_work(run, member).proposals for member in run.cached(_members)[PEER, endpoint.pod])
    yield ExposedSeries({}, counter(sum_signals(rates), run.container_starts_s(endpoint.pod)))


def _executions(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[Observations]:
    """Yield the rate and duration of a peer's chaincode executions, per channel."""
    for member in run.cached(_members)[PEER, endpoint.pod]:
        duration_s = constant(_flow(run, member).channel.endorsement_s)
        starts_s = run.container_starts_s(member.pod)
        yield Observations({"channel": member.ledger.name}, _work(run, member).proposals, duration_s, starts_s)


def _commits(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[Observations]:
    """Yield the rate and duration of a peer's block commits, per channel."""
    for member in run.cached(_members)[PEER, endpoint.pod]:
        blocks = _flow(run, member).peer_blocks[member.peer]
        yield Observations(
            {"channel": member.ledger.name}, blocks, _work(run, member).commit_s, run.container_starts_s(member.pod)
        )


def _gossip(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield the counter of gossip messages that a peer sends in all its channels."""
    members = run.cached(_members)[PEER, endpoint.pod]
    rate = messages_sent([(_flow(run, member), list(member.ledger.peers)[member.peer]) for member in members])
    yield ExposedSeries({}, counter(rate, run.container_starts_s(endpoint.pod)))


def _write_delay_s(run: MonitoredRun, pod: int) -> Signal:
    """Return the latency that slow disks add to a synchronous write of *pod*."""
    degradations, pods = run.timeline.degradations, np.array([pod])
    times_s = change_times(degradations)
    return step_signal(
        times_s, [write_delays(degradations, time_s, run.state.pod_node[pods], pods)[0] for time_s in times_s]
    )


def _log_writes(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[Observations]:
    """Yield the rate and duration of an orderer's Raft log writes.

    Every Ready is timed, even without a block (run in orderer/consensus/etcdraft/node.go).
    """
    for member in run.cached(_members)[ORDERER, endpoint.pod]:
        flow, costs = _flow(run, member), member.ledger.costs
        labels, starts_s = {"channel": member.ledger.name}, run.container_starts_s(member.pod)
        terms = flow.channel.leader_terms
        block_s = flow.block_size.scaled(costs.transaction_bytes / costs.write_rate_bytes, costs.write_s)
        yield Observations(labels, flow.blocks, sum_signals([block_s, _write_delay_s(run, member.pod)]), starts_s)
        profile = group_profile(
            next(group for group in run.case.model.consensus_groups if group.name == member.ledger.orderers)
        )
        has_leader = interval_signal(zip(terms.from_s, terms.to_s, strict=True))
        heartbeats = has_leader.scaled(1 / (profile.tick_s * profile.heartbeat_ticks))
        yield Observations(labels, sum_signals([heartbeats, flow.blocks]), constant(0.0), starts_s)


def _serves(role: str) -> Callable[[MonitoredRun, ScrapeEndpoint], bool]:
    """Build a predicate that is True for the application container of each pod with *role*."""
    return lambda run, endpoint: (role, endpoint.pod) in run.cached(_members) and is_application(run, endpoint)


def _role_exporter(
    role: str, values: dict[str, Callable[[MonitoredRun, ChannelMember], Signal]], not_simulated: dict[str, str]
) -> Exporter:
    """Build the exporter for pods with *role*. Each of *values* gives a metric with one series per channel."""

    def metric(value: Callable[[MonitoredRun, ChannelMember], Signal]) -> MetricFunction:
        def series(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
            for member in run.cached(_members)[role, endpoint.pod]:
                yield ExposedSeries({"channel": member.ledger.name}, value(run, member))

        return series

    flow_assumption = (
        "with `dataPlane: [ledger]` the values come from the simulated channel, per minute; otherwise writes arrive "
        "evenly at the configured rate, and each stage catches up at its maximum rate. Projector lag is the age of "
        "the oldest unprojected block, so it is 0 while no block is ordered. Heights start three days before the run"
    )
    return Exporter(
        name=f"Fabric {role}" if role in (PEER, ORDERER) else role,
        serves=_serves(role),
        metrics={name: metric(value) for name, value in values.items()},
        not_simulated=not_simulated,
        partly_simulated={"ledger_transaction_count": "its only label is channel"},
        assumptions={name: flow_assumption for name in values if "consensus" not in name or "block" in name},
    )


LEDGER_EXPORTERS = (
    _role_exporter(
        PEER,
        {
            "fabric_ledger_height": _peer_height,
            "ledger_blockchain_height": _peer_height,
            "ledger_transaction_count": _peer_transactions,
        },
        {},
    ),
    Exporter(
        name="Fabric gossip",
        serves=_serves(PEER),
        metrics={"gossip_comm_messages_sent": _gossip, "fabric_peer_gossip_messages_sent_total": _gossip},
        not_simulated={
            "gossip_comm_[!m]*": "gossip buffers",
            "gossip_comm_messages_received": "the recipient of each gossip message",
            "gossip_[!c]*": "gossip internals",
        },
        partly_simulated={"*gossip_*": "it has no labels"},
        assumptions={
            "*gossip_*": (
                "all running peers of a channel reach each other and forward each message once, with the intervals "
                "and fan-out of Fabric's core.yaml; private data, state transfer and leader election are ignored"
            )
        },
    ),
    Exporter(
        name="Fabric endorser and committer",
        serves=_serves(PEER),
        metrics={
            "endorser_proposals_received": _proposals,
            **histogram("fabric_chaincode_execution_duration_seconds", BOUNDS_S[:-1], _executions),
            **histogram("ledger_block_processing_time", COMMIT_BOUNDS_S, _commits),
        },
        not_simulated={
            "fabric_chaincode_*": "chaincode execution time under load",
            "chaincode_*": "individual chaincode executions",
            "endorser_*_failures": "failed proposals",
            "endorser_successful_proposals": "failed proposals",
            "endorser_proposal_duration*": "proposal queueing time",
            "ledger_*_commit_time*": "the phases of a block commit",
        },
        assumptions={
            **dict.fromkeys(
                ("endorser_*", "fabric_chaincode_*"),
                (
                    "each command that leaves the outbox is proposed once to as many organisations as the policy "
                    "requires; their peers share the load in proportion to their CPUs; queries are ignored"
                ),
            ),
            "ledger_block_*": (
                "concurrent blocks take the same time, based on the Model's costs and the peer's disk and database; "
                "CPU wait is ignored"
            ),
        },
    ),
    _role_exporter(
        ORDERER,
        {
            "consensus_etcdraft_active_nodes": _active_voters,
            "consensus_etcdraft_cluster_size": _voters,
            "consensus_etcdraft_committed_block_number": _last_block,
            "consensus_etcdraft_is_leader": _is_leader,
            "consensus_etcdraft_leader_changes": _leader_changes,
            "fabric_orderer_consensus_state": _is_leader,
            "ledger_blockchain_height": lambda run, member: _last_block(run, member).scaled(1, 1),
        },
        {
            "broadcast_*": "broadcast requests per orderer",
            "blockcutter_*": "block fill time",
        },
    ),
    Exporter(
        name="Fabric orderer's log",
        serves=_serves(ORDERER),
        metrics={
            **histogram("consensus_etcdraft_data_persist_duration", BOUNDS_S[:-1], _log_writes),
            **histogram("fabric_orderer_raft_data_persistence_duration_seconds", BOUNDS_S[:-1], _log_writes),
        },
        assumptions={
            "*_data_persist*": (
                "every orderer writes each block once, which takes the Model's `write`, plus its size at `writeRate`, "
                "plus any disk-slow delay; each commit and heartbeat counts as a write of zero duration"
            )
        },
    ),
    _role_exporter(SUBMITTER, {"outbox_command_queue_depth": lambda run, member: _flow(run, member).outbox}, {}),
    _role_exporter(
        PROJECTOR,
        {"projector_lag_milliseconds": lambda run, member: _flow(run, member).projector_lag_s.scaled(1000)},
        {},
    ),
)
