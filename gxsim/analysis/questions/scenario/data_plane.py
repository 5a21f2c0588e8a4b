"""Simulate the data plane over a finished Timeline: leader elections, user requests and ledger writes.

None of these feed back into the cluster. Requests and ledgers are costly, so they run only if the Scenario asks.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from gxsim.analysis.questions.scenario.quorum_tables import static_quorum_tables
from gxsim.kube.state.degradation import BANDWIDTH, LOSS
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case
from gxsim.model.base.notes import NOT_MODELLED, Gap, GapReason, Note
from gxsim.model.base.table import AnyTable
from gxsim.model.spec.suite import is_objective
from gxsim.simulation.dependencies.delays import delays_by_region
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.engine.raft_groups import simulate_elections
from gxsim.simulation.raft.history import LeaderHistory
from gxsim.simulation.results.consensus import leader_table, write_gap_table
from gxsim.traffic.results.connections import connection_table
from gxsim.util.rng import Streams
lazy from gxsim.analysis.questions.scenario.channels import LEDGER_ASSUMPTIONS, simulate_ledgers
lazy from gxsim.traffic.results.all_tables import traffic_tables
lazy from gxsim.traffic.results.retried import bridged_tables
lazy from gxsim.traffic.run import ASSUMPTIONS as TRAFFIC_ASSUMPTIONS
lazy from gxsim.traffic.run import run_traffic

if TYPE_CHECKING:
    from gxsim.fabric.series import LedgerSeries
    from gxsim.traffic.simulated import Traffic


@dataclass(frozen=True, slots=True, kw_only=True)
class DataPlaneResult:
    """The results of the data plane: its tables, leader histories, traffic, ledgers and assumptions."""

    tables: tuple[AnyTable, ...]
    histories: tuple[LeaderHistory, ...] = ()
    traffic: Traffic | None = None
    ledgers: tuple[LedgerSeries, ...] = ()
    assumptions: tuple[str, ...] = ()
    notes: tuple[Note, ...] = ()

    def with_tables(self, *tables: AnyTable, notes: Iterable[Note] = ()) -> DataPlaneResult:
        return replace(self, tables=(*self.tables, *tables), notes=(*self.notes, *notes))


def simulate_data_plane(case: Case, health: Health, streams: Streams, *, with_answers: bool = True) -> DataPlaneResult:
    """Simulate the consensus groups of *case*, and the traffic and ledgers that its Scenario asks for.

    *with_answers* adds the tables of ``gxsim quorum``, which do not depend on the faults.
    """
    timeline = health.timeline
    histories, tables = simulate_consensus(case, timeline, streams, with_answers=with_answers)
    connections = connection_table(timeline, case.model)
    ledgers: tuple[LedgerSeries, ...] = ()
    assumptions: tuple[str, ...] = ()
    if connections is not None:
        tables.append(connections)
    traffic = None
    if "traffic" in case.scenario.data_plane:
        traffic, request_tables = simulate_traffic(case, health, streams)
        tables, assumptions = [*tables, *request_tables], (*assumptions, *TRAFFIC_ASSUMPTIONS)
    if "ledger" in case.scenario.data_plane:
        writes_s = traffic.writes_s if traffic else None
        ledgers, channel_tables = simulate_ledgers(case, health, histories, streams, writes_s)
        tables, assumptions = [*tables, *channel_tables], (*assumptions, *LEDGER_ASSUMPTIONS)
    notes = _ignored_fault_notes(timeline) if ledgers else ()
    return DataPlaneResult(
        tables=tuple(tables),
        histories=tuple(histories),
        traffic=traffic,
        ledgers=ledgers,
        assumptions=assumptions,
        notes=notes,
    )


def _ignored_fault_notes(timeline: Timeline) -> tuple[Note, ...]:
    """Return a note for each packet loss or bandwidth fault, since the ledger simulation ignores these."""
    names = [
        degradation.fault
        for degradation in timeline.degradations
        if degradation.action in (BANDWIDTH, LOSS) and not degradation.severs
    ]
    reason = "packet loss and bandwidth limits do not slow channels"
    return tuple(
        Note(
            category=NOT_MODELLED,
            subject=f"Fault {name} in the ledger",
            reason=reason,
            gap=Gap((), GapReason.UNSIMULATED_FAULT, name),
        )
        for name in dict.fromkeys(names)
    )


def simulate_consensus(
    case: Case, timeline: Timeline, streams: Streams, *, with_answers: bool = True
) -> tuple[list[LeaderHistory], list[AnyTable]]:
    """Simulate the elections of the Model's consensus groups. Return their leader histories and tables.

    With *with_answers*, the tables on failure tolerance and commit latency at time 0 are included too.
    """
    state = timeline.state
    groups = case.model.consensus_groups
    if not groups:
        return [], []
    delays_s = delays_by_region(case.model.network, state.nodes)
    histories = simulate_elections(timeline, groups, delays_s, streams)
    tables: list[AnyTable] = [
        leader_table(histories, timeline.horizon_s, has_network=case.model.network is not None),
        write_gap_table(histories, timeline.horizon_s),
    ]
    if with_answers:
        tables += static_quorum_tables(case, state, [history.members for history in histories], streams)
    return histories, tables


def simulate_traffic(case: Case, health: Health, streams: Streams) -> tuple[Traffic, list[AnyTable]]:
    """Simulate every request of the Model's users. Return the counts and the tables.

    Raise ScenarioError if the Model has no users or no paths.
    """
    timeline, clock_s = health.timeline, case.scenario.clock_s
    is_judged = any(map(is_objective, case.scenario.expect))
    traffic = run_traffic(
        case.model, timeline, streams, clock_s=clock_s, keep_writes=True, is_judged=is_judged, health=health
    )
    return traffic, [*traffic_tables(traffic, timeline.state), *bridged_tables(traffic, health)]
