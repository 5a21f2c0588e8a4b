"""Simulate a Scenario from its loaded Case to its Result. ``_simulate_scenario`` shows the steps in order."""

import math
from collections import ChainMap
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, partial
from itertools import chain
from typing import NamedTuple

from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.base.runs.runner import CompletedRun, RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.base.runs.seeds import check_runs, start_extra_runs
from gxsim.analysis.base.runs.tables import TABLE_NAMES, RunTables
from gxsim.analysis.base.state.initial_state import build_initial_state, tie_breaker
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.fit.utilisation.meter import LoadMeter
from gxsim.analysis.fit.utilisation.over_time import find_overloads
from gxsim.analysis.inputs.case import Input, load
from gxsim.analysis.inputs.gaps.gaps import touches_of_run
from gxsim.analysis.inputs.input_errors import reporting_all_errors
from gxsim.analysis.inputs.input_summary import InputSummary, SingleRun, missing_storage_class_notes, summarise_input
from gxsim.analysis.inputs.missing_kinds import add_missing_kind_notes, has_preempted
from gxsim.analysis.inputs.replay_case import prepare_replay
from gxsim.analysis.questions.scenario.data_loss import WRITES_LOST, check_restores, writes_lost_table
from gxsim.analysis.questions.scenario.data_plane import DataPlaneResult, simulate_consensus, simulate_data_plane
from gxsim.analysis.questions.scenario.downtimes import (
    DOWNTIMES,
    PAUSES,
    NamedDowntimeRow,
    ServicePauseRow,
    pauses_table,
    reads_downtimes,
)
from gxsim.analysis.questions.scenario.expectations import ExpectationResult, evaluate_expectations
from gxsim.analysis.questions.scenario.failure_headroom import node_failure_headroom
from gxsim.analysis.questions.scenario.impacts import measure_downtimes, with_impacts
from gxsim.analysis.questions.scenario.result import Result
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case
from gxsim.loader.monitoring_notes import with_monitoring_notes
from gxsim.model.base.notes import Gap, Note
from gxsim.model.base.table import SOONEST_S, AnyTable, Table
from gxsim.model.spec.expectation import ALERT_METRICS, CONSENSUS_METRICS, MEASURES, SCRAPE_METRIC
from gxsim.simulation.dependencies.quorum_stores import removed_member_notes
from gxsim.simulation.results.degradations import fault_caveats
from gxsim.simulation.results.events import event_flags
from gxsim.simulation.results.health import FAILING, HEALTH, failing_table, health_table
from gxsim.simulation.results.incident.pods import EVICTED
from gxsim.simulation.results.node_pools import pool_tables
from gxsim.simulation.results.placement import placement_table
from gxsim.simulation.results.ranges import (
    EXPECTATION,
    MetricKey,
    RunMetrics,
    add_uptime_ranges,
    extract_metrics,
    range_table,
)
from gxsim.simulation.results.replay import SUMMARY, ReplayResults
from gxsim.simulation.results.scope import NamespaceScope, resolve_scope
from gxsim.simulation.results.unrecovered import UNRECOVERED, UnrecoveredRow
from gxsim.util.rng import Streams
from gxsim.version import VERSION
lazy from gxsim.analysis.failures.outage.denied_connections import denied_connections_table
lazy from gxsim.analysis.fixes.advice.pending_fixes import unrecovered_with_fixes
lazy from gxsim.analysis.questions.scenario.alert_runs import AlertRuns
lazy from gxsim.analysis.questions.scenario.monitored import build_monitored_run
lazy from gxsim.monitoring.config.monitoring_setup import monitoring_setup
lazy from gxsim.monitoring.diagnosis.alert_tables import alert_tables, attribution_notes
lazy from gxsim.monitoring.diagnosis.target_table import scrape_targets

ASSUMPTIONS = (
    "The control plane needs a quorum of its consensus group: the Model's, or else the nodes with the label "
    "node-role.kubernetes.io/etcd, control-plane or master, or node.kubernetes.io/microk8s-controlplane. Without such "
    "nodes it is external and never fails.",
    "The first control-plane node leads the controllers and the scheduler (set controlPlane.leader). If it fails, "
    "another takes over after about 17 s and gives every node a full grace period.",
    "A consensus group has quorum while a majority of its members are up and reachable. Elections are simulated "
    "message by message and count as write gaps. The API server follows the quorum, not the election.",
    "An endpoint fails as soon as its node or containers stop. It recovers once the application has started and the "
    "pod is marked Ready.",
    "Pod usage comes from the Model or the snapshot, or else equals the requests. Only HPAs see it follow the load. "
    "The containers of a pod share one memory limit, the sum of theirs.",
)


def simulate(
    case: Input,
    *,
    seed: int | None = None,
    runs: int = 1,
    progress: Callable[[float], None] | None = None,
    namespace: str = "",
    autoscaling: bool = True,
) -> Result:
    """Simulate a Scenario up to its horizon and check its expectations. Unlike ``run``, this gives no advice.

    Parameters
    ----------
    case : Case, str, Path or sequence of paths
        The Scenario with its cluster, or the name of a bundled scenario. Without a Scenario, nothing fails.
    seed : int, optional
        Replaces the Scenario's seed. It also breaks scheduler ties at random, unless the Scenario sets ``ties``.
    runs : int, default 1
        The number of runs, with consecutive seeds and in parallel. More than one adds the table ``ranges``.
    progress : callable, optional
        Called with the simulated seconds, summed over all runs.
    namespace : str, optional
        Check expectations only for the objects in this namespace and cluster-wide ones.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.

    Returns
    -------
    Result

    Raises
    ------
    ScenarioError
        If the input is invalid. An outage or a failed expectation raises nothing.

    Examples
    --------
    >>> result = gxsim.simulate("shop.yaml")
    >>> result.tables["services"].columns["none_s"]
    [0.0, 0.0, 0.0]
    """
    check_runs(runs)
    case = load(case, autoscaling=autoscaling).with_seed(seed)
    return simulate_case(case, runs=runs, progress=progress, namespace=namespace)


def simulate_case(
    case: Case,
    *,
    runs: int,
    progress: Callable[[float], None] | None = None,
    namespace: str = "",
    awaits_restore: bool = True,
) -> Result:
    """Do the work of ``simulate`` for a loaded *case*. *awaits_restore* is that of ``RunSpec``."""
    case = prepare_replay(case) if case.scenario.replay else case
    with reporting_all_errors(case):
        case.check_names(*case.scenario.data_plane)
    scope = resolve_scope(case, namespace)
    measure = partial(_measure_seed, case, scope, awaits_restore=awaits_restore)
    with start_extra_runs(measure, case.scenario.seed, runs) as extra_runs:
        with reporting_all_errors(case):
            result = _simulate_scenario(case, case.scenario.seed, progress, scope=scope, awaits_restore=awaits_restore)
        by_seed = (
            {result.seed: _RunSummary.from_run(result.tables, result.verdicts, result.timeline)} if runs > 1 else {}
        )
        for run_seed, measured in extra_runs:
            by_seed[run_seed] = measured
            if progress:
                progress(len(by_seed) * case.scenario.horizon_s)
    return with_impacts(_with_ranges(result, by_seed) if by_seed else result)


class _RunSummary(NamedTuple):
    """What is kept of one of several runs: its metrics, and the texts of the expectations that fail."""

    metrics: RunMetrics
    failed: tuple[str, ...]

    @classmethod
    def from_run(
        cls, tables: Mapping[str, AnyTable], verdicts: Sequence[ExpectationResult], timeline: Timeline
    ) -> _RunSummary:
        """Reduce a run to its metrics, including the values that expectations observed, and its failed expectations."""
        metrics = extract_metrics(tables) | event_flags(timeline)
        for verdict in verdicts:
            text, measure = verdict.expectation.text, verdict.expectation.measure
            if not isinstance(verdict.observed, str) and math.isfinite(verdict.observed):
                unit = "duration" if measure in ALERT_METRICS else MEASURES[measure][1]
                metrics[MetricKey(EXPECTATION, text, measure, unit)] = verdict.observed
        return cls(metrics, tuple(verdict.expectation.text for verdict in verdicts if not verdict.holds))


def _add_missing_kinds(summary: InputSummary, start: SimulationStart, timeline: Timeline) -> InputSummary:
    evicts = any(event.reason == EVICTED for event in timeline.events)
    preempts = has_preempted(timeline)
    return add_missing_kind_notes(summary, start.state, evicts=evicts, preempts=preempts, interrupts=True)


class LazyRun(Mapping[str, AnyTable]):
    """A run of the Scenario as a mapping of tables, each built only when it is read.

    It reuses the initial state of an *earlier* run with the same seed, if the cases differ only in faults and horizon.
    """

    def __init__(self, case: Case, earlier: SimulationStart | None = None, *, awaits_restore: bool = True):
        case = prepare_replay(case) if case.scenario.replay else case
        self.start = earlier.with_faults_of(case) if earlier else SimulationStart(case)
        self.case = self.start.case
        self.run = _simulate_faults(self.start, None, awaits_restore=awaits_restore)
        self.cluster_tables = RunTables(self.case, self.run.timeline)
        # The data plane adds more notes.
        self.notes: tuple[Note, ...] = self.replay_results.notes if case.scenario.replay else ()

    def summarise(self) -> InputSummary:
        """Summarise the input, with the notes of the tables that were read so far."""
        return summarise_input(self.case, self.start.state).with_notes(self.notes)

    def find_gaps(self, summary: InputSummary) -> tuple[Gap, ...]:
        """Return the gaps of *summary* that the run touched, and those of the kinds that it lacked."""
        summary = summary.with_touches(touches_of_run(self.cluster_tables.health))
        return _add_missing_kinds(summary, self.start, self.run.timeline).touched_gaps

    @cached_property
    def _data_plane_tables(self) -> dict[str, AnyTable]:
        """The tables of consensus groups, traffic, ledgers and alerts. Reading this simulates them."""
        run, with_answers = self.cluster_tables, _expects(self.case, CONSENSUS_METRICS)
        results = simulate_data_plane(self.case, run.health, self.run.streams, with_answers=with_answers)
        results = _add_writes_lost(self.start, run, _add_monitoring_tables(self.start, run, results))
        self.notes += results.notes
        return tables_by_name(*results.tables)

    @cached_property
    def replay_results(self) -> ReplayResults:
        return _read_replay(self.start, self.run.timeline)

    @cached_property
    def _without_causes(self) -> dict[str, AnyTable]:
        """The tables ``health`` and ``failing`` without root causes, which are slow and which no metric reads."""
        health = self.cluster_tables.health
        return tables_by_name(health_table(health, explains=False), failing_table(health, SOONEST_S, explains=False))

    @cached_property
    def _unrecovered(self) -> Table[UnrecoveredRow]:
        return _add_remedies(self.cluster_tables[UNRECOVERED.name], self.run, self.case)

    @cached_property
    def _pauses(self) -> Table[ServicePauseRow]:
        return pauses_table(ObservedRun(self.start, self.cluster_tables.health, 0.0))

    @cached_property
    def _downtimes(self) -> Table[NamedDowntimeRow]:
        """The table ``named_downtimes``. It needs a full result, which is built with fresh random streams."""
        run = replace(self.run, streams=Streams(self.start.seed))
        return measure_downtimes(_build_result(self.start, run, namespace=""))

    def __getitem__(self, name: str) -> AnyTable:
        if name == DOWNTIMES.name:
            return self._downtimes
        if name in (HEALTH.name, FAILING.name):
            return self._without_causes[name]
        if name == PAUSES.name:
            return self._pauses
        if name == UNRECOVERED.name:
            return self._unrecovered
        if self.case.scenario.replay and name == SUMMARY.name:
            return self.replay_results.tables[name]
        return self.cluster_tables[name] if name in self.cluster_tables else self._data_plane_tables[name]

    def __iter__(self) -> Iterator[str]:
        return chain(self.cluster_tables, [PAUSES.name], self._data_plane_tables)

    def __len__(self) -> int:
        return len(self.cluster_tables) + 1 + len(self._data_plane_tables)


def _measure_seed(case: Case, scope: NamespaceScope, seed: int, *, awaits_restore: bool) -> _RunSummary:
    """Summarise an extra run with *seed*. Requests and ledgers are simulated only if an expectation needs them."""
    case = case.with_seed(seed)
    with case.located():
        run = LazyRun(case, awaits_restore=awaits_restore)
        timeline = run.run.timeline
        if case.scenario.expect:
            return _RunSummary.from_run(run, evaluate_expectations(case.scenario.expect, run, scope), timeline)
        gaps = tables_by_name(*simulate_consensus(case, timeline, run.run.streams, with_answers=False)[1])
        return _RunSummary.from_run(ChainMap(gaps, run.cluster_tables), (), timeline)  # type: ignore[arg-type]  # never written to


def _with_ranges(first: Result, by_seed: Mapping[int, _RunSummary]) -> Result:
    """Add the table ``ranges`` and the failing seeds of all runs to the *first* result."""
    ranges = range_table({seed: measured.metrics for seed, measured in by_seed.items()})
    uptime = add_uptime_ranges(first.tables["uptime"], ranges, first.case.scenario.horizon_s)
    texts = [expectation.text for expectation in first.case.scenario.expect]
    failed = {text: tuple(seed for seed, measured in by_seed.items() if text in measured.failed) for text in texts}
    return replace(
        first,
        tables={**first.tables, **tables_by_name(uptime, ranges)},
        runs=len(by_seed),
        failed_seeds={text: seeds for text, seeds in failed.items() if seeds},
        beginning=replace(first.beginning, one_run=None) if first.beginning else None,
    )


def _simulate_faults(
    start: SimulationStart, progress: Callable[[float], None] | None, *, awaits_restore: bool
) -> CompletedRun:
    """Simulate the Scenario's own faults from *start*."""
    scenario = start.case.scenario
    check_restores(scenario.faults, start.state, start.case.model)
    spec = RunSpec.from_scenario(scenario, awaits_restore=awaits_restore)
    return next(simulate_failures(start, (), [spec], progress=progress, every_job=True))


def _expects(case: Case, measures: Container[str]) -> bool:
    return any(expectation.measure in measures for expectation in case.scenario.expect)


def _add_monitoring_tables(start: SimulationStart, tables: RunTables, results: DataPlaneResult) -> DataPlaneResult:
    """Add the tables and notes on alerts and on scrape targets to *results*, if an expectation reads them."""
    case = start.case
    if _expects(case, ALERT_METRICS):
        runs = AlertRuns(start, case.scenario.horizon_s)
        alerting = alert_tables(runs.baseline, runs.outcomes(build_monitored_run(case, tables, results)))
        attribution = attribution_notes(tables_by_name(*alerting)["alerts"])
        results = results.with_tables(*alerting, notes=(*attribution, *runs.notes))
    if _expects(case, [SCRAPE_METRIC]):
        table, notes = scrape_targets(build_monitored_run(case, tables, results), monitoring_setup(case))
        results = replace(results.with_tables(table), notes=tuple(dict.fromkeys((*results.notes, *notes))))
    return results


def _add_writes_lost(start: SimulationStart, tables: RunTables, results: DataPlaneResult) -> DataPlaneResult:
    """Add the table ``writes_lost`` to *results*, if an expectation reads it."""
    if not _expects(start.case, [WRITES_LOST.name]):
        return results
    return results.with_tables(writes_lost_table(ObservedRun(start, tables.health, 0.0)))


def _simulate_scenario(
    case: Case, seed: int, progress: Callable[[float], None] | None, *, scope: NamespaceScope, awaits_restore: bool
) -> Result:
    """Simulate the cluster, build the result, and evaluate the expectations."""
    start = SimulationStart(case, seed)
    result = _build_result(start, _simulate_faults(start, progress, awaits_restore=awaits_restore), scope.namespace)
    expectations, tables = case.scenario.expect, dict(result.tables)
    if any(reads_downtimes(expectation, tables) for expectation in expectations):
        tables[DOWNTIMES.name] = measure_downtimes(result)
    return replace(result, tables=tables, verdicts=evaluate_expectations(expectations, tables, scope))


def _build_result(start: SimulationStart, run: CompletedRun, namespace: str) -> Result:
    """Simulate the data plane of *run* and build its tables. The result has no verdicts or impacts yet."""
    case, scenario, seed = start.case, start.case.scenario, start.seed
    initial_tables: list[AnyTable] = [node_failure_headroom(start.state, case.model, case.profile)]
    if case.placement is not None:
        scheduled, _ = build_initial_state(case, None, tie_breaker(case, Streams(seed)))
        initial_tables.append(placement_table(start.state, scheduled))
    run_tables = RunTables(case, run.timeline)
    results = _add_monitoring_tables(start, run_tables, simulate_data_plane(case, run_tables.health, run.streams))
    if run_tables.health.denials:
        denied, notes = denied_connections_table(case, run_tables.health)
        results = results.with_tables(denied, notes=notes)
    results = _add_writes_lost(start, run_tables, results)
    if len(pauses := pauses_table(ObservedRun(start, run_tables.health, 0.0))):
        results = results.with_tables(pauses)
    case = with_monitoring_notes(case)
    summary = summarise_input(case, start.state).with_notes(missing_storage_class_notes(case.cluster, run.state))
    summary = summary.with_notes(removed_member_notes(run.state, case.model))
    replayed = _read_replay(start, run.timeline) if scenario.replay else None
    summary = summary.with_notes((*results.notes, *(replayed.notes if replayed else ())))
    summary = summary.with_run(run_tables.health, has_outage=len(run_tables["failing"]) > 0, namespace=namespace)
    summary = replace(summary, one_run=SingleRun(seed, "run") if scenario.faults else None)
    tables = tables_by_name(
        *(run_tables[name] for name in TABLE_NAMES),
        *pool_tables(run.state),
        *(replayed.tables.values() if replayed else ()),
        *initial_tables,
        *results.tables,
    )
    tables[UNRECOVERED.name] = _add_remedies(tables[UNRECOVERED.name], run, case)
    return Result(
        case=case,
        seed=seed,
        start=start,
        state=run.state,
        timeline=run.timeline,
        tables=tables,
        services=tuple(run_tables.services),
        quorum=tuple(run_tables.quorum),
        histories=results.histories,
        traffic=results.traffic,
        ledgers=results.ledgers,
        verdicts=(),
        namespace=namespace,
        assumptions=(
            *ASSUMPTIONS,
            *fault_caveats(run.timeline, case.model, scenario.data_plane),
            *results.assumptions,
        ),
        beginning=_add_missing_kinds(summary, start, run.timeline),
        provenance={"gxsim": VERSION, "seed": seed, "digests": case.digests},
    )


def _add_remedies(unrecovered: Table[UnrecoveredRow], run: CompletedRun, case: Case) -> Table[UnrecoveredRow]:
    return unrecovered_with_fixes(unrecovered, run.state, case) if len(unrecovered) else unrecovered


def _read_replay(start: SimulationStart, timeline: Timeline) -> ReplayResults:
    meter = LoadMeter(start.case.model, start.state, timeline.state.cluster.measured.replay_start_unix_s or 0.0)
    return ReplayResults(timeline, start.case.model, find_overloads(timeline, meter))
