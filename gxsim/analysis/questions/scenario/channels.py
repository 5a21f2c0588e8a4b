"""Simulate the Model's Hyperledger Fabric channels over a Timeline, and build their tables."""

from collections.abc import Iterable, Iterator, Mapping, Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.assembly import build_channel, writing_path_windows
from gxsim.fabric.capacity_tables import limit_table, stage_capacities
from gxsim.fabric.channel import Channel, poisson_arrivals
from gxsim.fabric.inputs import input_table
from gxsim.fabric.saturation import LEDGER_SATURATION, saturation_sweep
from gxsim.fabric.series import LedgerSeries, ledger_series
from gxsim.fabric.sharing import share_peer_resources
from gxsim.fabric.submitters import filter_by_path_health
from gxsim.fabric.tables import client_table, latency_table, ledger_history, pause_table, peer_table
from gxsim.loader.case import Case
from gxsim.model.base.table import AnyTable, Table
from gxsim.model.spec.rates import write_rate
from gxsim.simulation.dependencies.delays import node_delays
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.engine.raft_groups import simulate_group
from gxsim.simulation.raft.conditions import condition_changes
from gxsim.simulation.raft.history import LeaderHistory
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams

LEDGER_BIN_S = 60.0
LEDGER_ASSUMPTIONS = (
    "Commands arrive as a Poisson process at the channel's rate or, without simulated traffic, at the users' rate "
    "times the share of write paths that are up. Users who are cut off send none.",
    "Each channel has its own elections, batches and commits. It gets the peer CPU and gateway capacity that other "
    "channels leave at their mean rates, and at least its proportional share.",
    "The event peer is the clients' gateway. It asks its own organisation and those with the most CPUs, whose peers "
    "share endorsements by CPU. Chaincode CPU time counts at the peer.",
    "A command that a full gateway rejects is sent again as soon as the gateway has capacity.",
    "After a timeout, clients follow the Model's resubmission policy. They learn of a commit once any peer has it.",
    "Messages within a channel take the mean delay between its nodes that are up. Gossip has no delay.",
    "Where a peer or client picks its server at random, it is connected to the one that fails. A stall's lower end "
    "assumes the best pick.",
    "Chaincode reads and writes each key in its own round trip to the peer, unless the Model sets stateCalls.",
)


@step(SIMULATE, "ledger")
def simulate_ledgers(
    case: Case,
    health: Health,
    histories: Sequence[LeaderHistory],
    streams: Streams,
    writes_s: Mapping[str, NDArray] | None = None,
) -> tuple[tuple[LedgerSeries, ...], list[AnyTable]]:
    """Simulate each channel whose orderers exist. Return their series and tables.

    *writes_s* holds the times of the writes to each outbox if traffic was simulated. Otherwise commands arrive as a
    Poisson process.
    """
    timeline = health.timeline
    series, capacities, limits = [], [], []
    independent = list(build_channels(case, health, histories, streams))
    for channel in share_peer_resources(
        independent, [write_rate(case.model, channel.ledger) for channel in independent]
    ):
        ledger = channel.ledger
        commands = streams.take(f"ledger/{ledger.name}/commands")
        if writes_s is None or ledger.rate is not None:
            sent_s = poisson_arrivals(write_rate(case.model, ledger), timeline.horizon_s, commands)
            paths, draws = writing_path_windows(ledger, health), streams.take(f"ledger/{ledger.name}/paths")
            created_s: Iterable[NDArray] = filter_by_path_health(sent_s, paths, draws)
        else:
            written_s = writes_s.get(ledger.outbox, np.empty(0))
            created_s = [written_s[commands.random(len(written_s)) < ledger.share]]
        rng = streams.take(f"ledger/{ledger.name}")
        series.append(ledger_series(channel, created_s, timeline.horizon_s, bin_s=LEDGER_BIN_S, rng=rng))
        capacities.append(stage_capacities(channel))
        limits.append(limit_table(channel, write_rate(case.model, ledger)))
    if not series:
        return (), []
    builders = (latency_table, ledger_history, pause_table, peer_table, client_table)
    channels = [entry.channel for entry in series]
    inputs = input_table(case.model, [entry.ledger for entry in series])
    return tuple(series), [
        *(build(series) for build in builders),
        inputs,
        Table.stacked(limits),
        Table.stacked(capacities),
        LEDGER_SATURATION.deferred(lambda: Table.stacked([saturation_sweep(channel) for channel in channels])),
    ]


def build_channels(
    case: Case, health: Health, histories: Sequence[LeaderHistory], streams: Streams
) -> Iterator[Channel]:
    """Yield each channel whose orderers exist, with the conditions that it meets during the run.

    Every channel is its own Raft group. The first on a set of orderers reuses their leader history; the others hold
    their own elections.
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
            link_conditions = condition_changes(history.members, delays_s, timeline.degradations)
            history = simulate_group(history.members, link_conditions, timeline.horizon_s, rng)
        seen.add(ledger.orderers)
        yield build_channel(ledger, history, health, delays_s)
