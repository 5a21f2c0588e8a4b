"""Package a simulation as the input of the monitoring simulation."""

from collections import ChainMap
from dataclasses import replace

from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.base.runs.tables import RunTables
from gxsim.analysis.inputs.input_summary import InputSummary, summarise_input
from gxsim.analysis.questions.scenario.data_plane import DataPlaneResult, simulate_data_plane
from gxsim.loader.case import Case
from gxsim.model.prometheus.prometheus import MonitoringSetup
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.config.monitoring_setup import is_read_for_alerts


def simulate_for_monitoring(start: Case | SimulationStart, spec: RunSpec | None = None) -> MonitoredRun:
    """Simulate *spec*, or else the Scenario's own faults, including the data plane, for monitoring to scrape."""
    case = start.case if isinstance(start, SimulationStart) else start
    spec = spec or RunSpec.from_scenario(case.scenario)
    run = next(simulate_failures(start, (), [spec], every_job=True))
    tables = RunTables(case, run.timeline)
    return build_monitored_run(case, tables, simulate_data_plane(case, tables.health, run.streams, with_answers=False))


def summarise_monitored_input(start: SimulationStart, setup: MonitoringSetup) -> InputSummary:
    """Summarise the input without the "not modelled" notes on objects that the monitoring *setup* does read."""
    case = start.case
    unmodelled = tuple(obj for obj in case.cluster.unmodelled if not is_read_for_alerts(obj.note))
    notes = tuple(note for note in case.notes if not (is_read_for_alerts(note) or note in setup.overruled))
    return summarise_input(
        replace(case, cluster=replace(case.cluster, unmodelled=unmodelled), notes=notes), start.state
    )


def build_monitored_run(case: Case, tables: RunTables, results: DataPlaneResult) -> MonitoredRun:
    """Combine a run's *tables* and its data plane *results* into the input of the monitoring simulation."""
    all_tables = ChainMap(tables_by_name(*results.tables), tables)  # type: ignore[arg-type]  # never written to
    return MonitoredRun(
        case=case,
        health=tables.health,
        tables=all_tables,
        histories=results.histories,
        traffic=results.traffic,
        ledgers=results.ledgers,
    )
