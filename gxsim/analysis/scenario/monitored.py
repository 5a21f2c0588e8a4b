"""Package a simulation as the input of the monitoring simulation."""

from collections import ChainMap
from dataclasses import replace

from gxsim.analysis.core.input_summary import Beginning, beginning
from gxsim.analysis.core.result import by_name
from gxsim.analysis.core.runner import Loss, Start, play
from gxsim.analysis.core.tables import RunTables
from gxsim.analysis.scenario import data_plane
from gxsim.loader.case import Case
from gxsim.model.prometheus.prometheus import MonitoringSetup
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.config.monitoring_setup import is_read_for_alerts


def monitored_run(start: Case | Start, spec: Loss | None = None) -> Run:
    """Simulate *spec*, or else the Scenario's own faults, including the data plane, for monitoring to scrape."""
    case = start.case if isinstance(start, Start) else start
    spec = spec or Loss(faults=case.scenario.faults, horizon_s=case.scenario.horizon_s)
    run = next(play(start, (), [spec]))
    tables = RunTables(case, run.timeline)
    return run_of(case, tables, data_plane.play(case, tables.health, run.streams, with_answers=False))


def monitored_beginning(start: Start, setup: MonitoringSetup) -> Beginning:
    """Summarise the input without the "not modelled" notes on objects that the monitoring *setup* does read."""
    case = start.case
    unmodelled = tuple(obj for obj in case.cluster.unmodelled if not is_read_for_alerts(obj.note))
    notes = tuple(note for note in case.notes if not (is_read_for_alerts(note) or note in setup.overruled))
    return beginning(replace(case, cluster=replace(case.cluster, unmodelled=unmodelled), notes=notes), start.state)


def run_of(case: Case, tables: RunTables, results: data_plane.Played) -> Run:
    """Combine a run's *tables* and its data plane *results* into the input of the monitoring simulation."""
    all_tables = ChainMap(by_name(*results.tables), tables)  # type: ignore[arg-type]  # never written to
    return Run(
        case=case,
        health=tables.health,
        tables=all_tables,
        histories=results.histories,
        traffic=results.traffic,
        ledgers=results.ledgers,
    )
