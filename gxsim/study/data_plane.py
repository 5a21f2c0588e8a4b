"""What the Timeline means for users, consensus groups and ledgers: what they felt, who led, what piled up."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.consensus.conditions import conditions
from gxsim.consensus.history import LeaderHistory
from gxsim.dependencies.health import Health
from gxsim.engine.raft_groups import leader_histories, leader_history
from gxsim.fabric.assembly import channel_of, paths_of
from gxsim.fabric.capacity_tables import limit_table, stage_capacities
from gxsim.fabric.channel import Channel, poisson
from gxsim.fabric.commands import through_paths, write_rate
from gxsim.fabric.inputs import input_table
from gxsim.fabric.saturation import saturation_sweep
from gxsim.fabric.series import LedgerSeries, ledger_series
from gxsim.fabric.sharing import sharing_peers
from gxsim.fabric.tables import (
    client_table,
    ledger_history,
    ledger_table,
    pause_table,
    peer_history,
    peer_table,
)
from gxsim.loader.case import Case
from gxsim.model.notes import NOT_MODELLED, Note
from gxsim.observe.bridged import bridged_tables
from gxsim.observe.connections import connection_table
from gxsim.observe.consensus import leader_table, write_gaps
from gxsim.observe.table import Table
from gxsim.observe.traffic import tables_of
from gxsim.progress import SIMULATE, step
from gxsim.rng import Streams
from gxsim.state.degradation import BANDWIDTH, LOSS
from gxsim.study.quorum import answers
from gxsim.timeline import Timeline
from gxsim.traffic.delays import node_delays
from gxsim.traffic.run import ASSUMPTIONS as TRAFFIC_ASSUMPTIONS
from gxsim.traffic.run import run_traffic

LEDGER_BIN_S = 60.0
LEDGER_ASSUMPTIONS = (
    "Commands come as a Poisson stream at the channel's own rate or, where the traffic is not played, at the "
    "populations' rates times the share of the paths that write and do not fail.",
    "Each channel has its own elections, batches and commits. Of the CPUs and the gateway of a peer it has what other "
    "channels leave at their mean rates, and at least its share of what all use.",
    "The event peer is the clients' gateway. It asks its own organisation, and of the others those with most CPUs; the "
    "peers of one share its endorsements by their CPUs. The CPU time of chaincode counts at the peer.",
    "A command that a full gateway refuses is sent as soon as that has room.",
    "After its time-out a client submits again what the model's resubmission says; it hears of a commit as soon as any "
    "peer has it.",
    "Messages between the parties of a channel take the mean delay between the nodes of those that are there; peers "
    "gossip without delay.",
    "Calls to an orderer or peer that vanished hang until their connection is closed; new dials are taken to fail at "
    "once. Proposals keep their order, so one that hangs holds up those after it.",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Played:
    """What was played over a Timeline: its tables, the ledgers' series, and what is approximate about it."""

    tables: tuple[Table, ...]
    ledgers: tuple[LedgerSeries, ...] = ()
    assumptions: tuple[str, ...] = ()
    notes: tuple[Note, ...] = ()


def play(case: Case, health: Health, streams: Streams) -> Played:
    """The consensus groups of *case*, and of traffic and ledger what its scenario asks for, in the run of *health*."""
    timeline = health.timeline
    histories, tables = consensus_tables(case, timeline, streams)
    connections = connection_table(timeline, case.model)
    ledgers: tuple[LedgerSeries, ...] = ()
    assumptions: tuple[str, ...] = ()
    if connections is not None:
        tables.append(connections)
    writes_s = None
    if "traffic" in case.scenario.data_plane:
        writes_s, request_tables = traffic_tables(case, health, streams)
        tables, assumptions = [*tables, *request_tables], (*assumptions, *TRAFFIC_ASSUMPTIONS)
    if "ledger" in case.scenario.data_plane:
        ledgers, channel_tables = ledger_tables(case, health, histories, streams, writes_s)
        tables, assumptions = [*tables, *channel_tables], (*assumptions, *LEDGER_ASSUMPTIONS)
    notes = _unplayed_faults(timeline) if ledgers else ()
    return Played(tables=tuple(tables), ledgers=ledgers, assumptions=assumptions, notes=notes)


def _unplayed_faults(timeline: Timeline) -> tuple[Note, ...]:
    """The faults of links that the proposals and blocks of a channel do not feel."""
    names = [one.fault for one in timeline.degradations if one.action in (BANDWIDTH, LOSS) and not one.severs]
    reason = "lost packets and a bandwidth slow no proposal or block of a channel"
    return tuple(
        Note(category=NOT_MODELLED, subject=f"Fault {name} in the ledger", reason=reason, first=True)
        for name in dict.fromkeys(names)
    )


def consensus_tables(case: Case, timeline: Timeline, streams: Streams) -> tuple[list[LeaderHistory], list[Table]]:
    """The leaders of every consensus group of the model, and the tables about them; nothing without groups."""
    state = timeline.state
    groups = case.model.consensus_groups
    if not groups:
        return [], []
    delays_s = node_delays(case.model.network, state.nodes)
    histories = leader_histories(timeline, groups, delays_s, streams)
    return histories, [
        leader_table(histories, timeline.horizon_s, has_network=case.model.network is not None),
        write_gaps(histories, timeline.horizon_s),
        *answers(case, state, [history.members for history in histories], streams),
    ]


def gap_tables(case: Case, timeline: Timeline, streams: Streams) -> list[Table]:
    """Only the table ``write_gaps`` of ``consensus_tables``."""
    if not case.model.consensus_groups:
        return []
    delays_s = node_delays(case.model.network, timeline.state.nodes)
    return [write_gaps(leader_histories(timeline, case.model.consensus_groups, delays_s, streams), timeline.horizon_s)]


def traffic_tables(case: Case, health: Health, streams: Streams) -> tuple[Mapping[str, NDArray], list[Table]]:
    """Every request of the model's users followed to its end: when each outbox was written to, and all tables.

    Raises ScenarioError for a model without users or paths.
    """
    timeline = health.timeline
    traffic = run_traffic(case.model, timeline, streams, clock_s=case.scenario.clock_s, keep_writes=True, health=health)
    return traffic.writes_s, [*tables_of(traffic, timeline.state), *bridged_tables(traffic, health)]


@step(SIMULATE, "ledger")
def ledger_tables(
    case: Case,
    health: Health,
    histories: Sequence[LeaderHistory],
    streams: Streams,
    writes_s: Mapping[str, NDArray] | None = None,
) -> tuple[tuple[LedgerSeries, ...], list[Table]]:
    """Every channel of the model through the run, with its tables; one whose orderers are not there is left out.

    *writes_s* are the times at which requests left a write in each outbox, where the traffic was played too.
    """
    timeline = health.timeline
    series, capacities, sweeps, least = [], [], [], []
    alone = list(channels(case, health, histories, streams))
    for channel in sharing_peers(alone, [write_rate(case.model, one.ledger) for one in alone]):
        ledger = channel.ledger
        commands = streams.take(f"ledger/{ledger.name}/commands")
        if writes_s is None or ledger.rate is not None:
            sent_s = poisson(write_rate(case.model, ledger), timeline.horizon_s, commands)
            paths, draws = paths_of(ledger, health), streams.take(f"ledger/{ledger.name}/paths")
            created_s: Iterable[NDArray] = through_paths(sent_s, paths, draws)
        else:
            written_s = writes_s.get(ledger.outbox, np.empty(0))
            created_s = [written_s[commands.random(len(written_s)) < ledger.share]]
        rng = streams.take(f"ledger/{ledger.name}")
        series.append(ledger_series(channel, created_s, timeline.horizon_s, bin_s=LEDGER_BIN_S, rng=rng))
        capacities.append(stage_capacities(channel))
        least.append(limit_table(channel, write_rate(case.model, ledger)))
        sweeps.append(saturation_sweep(channel))
    if not series:
        return (), []
    about = (ledger_table, ledger_history, pause_table, peer_table, peer_history, client_table)
    inputs = input_table(case.model, [one.ledger for one in series])
    return tuple(series), [
        *(table(series) for table in about),
        inputs,
        Table.stacked(least),
        Table.stacked(capacities),
        Table.stacked(sweeps),
    ]


def channels(case: Case, health: Health, histories: Sequence[LeaderHistory], streams: Streams) -> Iterator[Channel]:
    """Every channel of the model whose orderers are there, as it is in the run.

    Each is a Raft group of its own: the first on a group of orderers has the group's leaders, others elect their own.
    """
    timeline = health.timeline
    by_group = {history.members.group.name: history for history in histories}
    delays_s = node_delays(case.model.network, timeline.state.nodes)
    seen: set[str] = set()
    for ledger in case.model.ledgers:
        history = by_group.get(ledger.orderers)
        if history is None:
            continue
        if ledger.orderers in seen:
            rng = streams.take(f"consensus/{ledger.orderers}/{ledger.name}")
            meets = conditions(history.members, delays_s, timeline.degradations)
            history = leader_history(history.members, meets, timeline.horizon_s, rng)
        seen.add(ledger.orderers)
        yield channel_of(ledger, history, health, delays_s)
