"""What the Timeline means for users, consensus groups and ledgers: what they felt, who led, what piled up."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from gxsim.analysis.scenario.quorum import answers
from gxsim.kube.state.degradation import BANDWIDTH, LOSS
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case
from gxsim.model.base.notes import NOT_MODELLED, Note
from gxsim.model.base.table import Table
from gxsim.simulation.dependencies.delays import delays_by_region
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.engine.raft_groups import leader_histories
from gxsim.simulation.raft.history import LeaderHistory
from gxsim.simulation.results.consensus import leader_table, write_gaps
from gxsim.traffic.results.connections import connection_table
from gxsim.util.rng import Streams

if TYPE_CHECKING:
    from gxsim.fabric.series import LedgerSeries
    from gxsim.traffic.run import Traffic


@dataclass(frozen=True, slots=True, kw_only=True)
class Played:
    """What was played over a Timeline: its tables, leaders, requests and ledgers, and what is approximate about it."""

    tables: tuple[Table, ...]
    histories: tuple[LeaderHistory, ...] = ()
    traffic: Traffic | None = None
    ledgers: tuple[LedgerSeries, ...] = ()
    assumptions: tuple[str, ...] = ()
    notes: tuple[Note, ...] = ()


def play(case: Case, health: Health, streams: Streams, *, with_answers: bool = True) -> Played:
    """The consensus groups of *case*, and of traffic and ledger what its scenario asks for, in the run of *health*.

    *with_answers* adds the tables of ``quorum``, which do not depend on the run.
    """
    timeline = health.timeline
    histories, tables = consensus_tables(case, timeline, streams, with_answers=with_answers)
    connections = connection_table(timeline, case.model)
    ledgers: tuple[LedgerSeries, ...] = ()
    assumptions: tuple[str, ...] = ()
    if connections is not None:
        tables.append(connections)
    traffic = None
    if "traffic" in case.scenario.data_plane:
        from gxsim.traffic.run import ASSUMPTIONS as TRAFFIC_ASSUMPTIONS  # start-up time, as in traffic_tables

        traffic, request_tables = traffic_tables(case, health, streams)
        tables, assumptions = [*tables, *request_tables], (*assumptions, *TRAFFIC_ASSUMPTIONS)
    if "ledger" in case.scenario.data_plane:
        from gxsim.analysis.scenario.channels import (  # start-up time: most runs have no ledger
            LEDGER_ASSUMPTIONS,
            ledger_tables,
        )

        writes_s = traffic.writes_s if traffic else None
        ledgers, channel_tables = ledger_tables(case, health, histories, streams, writes_s)
        tables, assumptions = [*tables, *channel_tables], (*assumptions, *LEDGER_ASSUMPTIONS)
    notes = _unplayed_faults(timeline) if ledgers else ()
    return Played(
        tables=tuple(tables),
        histories=tuple(histories),
        traffic=traffic,
        ledgers=ledgers,
        assumptions=assumptions,
        notes=notes,
    )


def _unplayed_faults(timeline: Timeline) -> tuple[Note, ...]:
    """The faults of links that the proposals and blocks of a channel do not feel."""
    names = [one.fault for one in timeline.degradations if one.action in (BANDWIDTH, LOSS) and not one.severs]
    reason = "packet loss and bandwidth limits do not slow channels"
    return tuple(
        Note(category=NOT_MODELLED, subject=f"Fault {name} in the ledger", reason=reason, first=True)
        for name in dict.fromkeys(names)
    )


def consensus_tables(
    case: Case, timeline: Timeline, streams: Streams, *, with_answers: bool = True
) -> tuple[list[LeaderHistory], list[Table]]:
    """The leaders of every consensus group of the model, and the tables about them; nothing without groups."""
    state = timeline.state
    groups = case.model.consensus_groups
    if not groups:
        return [], []
    delays_s = delays_by_region(case.model.network, state.nodes)
    histories = leader_histories(timeline, groups, delays_s, streams)
    return histories, [
        leader_table(histories, timeline.horizon_s, has_network=case.model.network is not None),
        write_gaps(histories, timeline.horizon_s),
        *(answers(case, state, [history.members for history in histories], streams) if with_answers else ()),
    ]


def gap_tables(case: Case, timeline: Timeline, streams: Streams) -> list[Table]:
    """Only the table ``write_gaps`` of ``consensus_tables``."""
    if not case.model.consensus_groups:
        return []
    delays_s = delays_by_region(case.model.network, timeline.state.nodes)
    return [write_gaps(leader_histories(timeline, case.model.consensus_groups, delays_s, streams), timeline.horizon_s)]


def traffic_tables(case: Case, health: Health, streams: Streams) -> tuple[Traffic, list[Table]]:
    """Every request of the model's users followed to its end: what was counted, and all tables.

    Raises ScenarioError for a model without users or paths.
    """
    from gxsim.traffic.results.retried import bridged_tables  # start-up time: most runs follow no request
    from gxsim.traffic.results.tables import tables_of
    from gxsim.traffic.run import run_traffic

    timeline = health.timeline
    traffic = run_traffic(case.model, timeline, streams, clock_s=case.scenario.clock_s, keep_writes=True, health=health)
    return traffic, [*tables_of(traffic, timeline.state), *bridged_tables(traffic, health)]
