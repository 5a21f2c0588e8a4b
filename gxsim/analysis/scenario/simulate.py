"""Simulate a Scenario from its loaded Case to its Result. ``_simulate_scenario`` shows the steps in order."""

import math
from collections import ChainMap
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, partial
from itertools import chain
from typing import NamedTuple

from gxsim.analysis.core.case import Input, load
from gxsim.analysis.core.input_summary import OneRun, beginning, notes_on_new_volumes
from gxsim.analysis.core.missing_kinds import has_preempted, with_missing_kinds
from gxsim.analysis.core.reschedule import node_loss_headroom
from gxsim.analysis.core.result import by_name
from gxsim.analysis.core.runner import Future, Loss, Start, play
from gxsim.analysis.core.seeds import check_runs, further_runs
from gxsim.analysis.core.start import started, tie_breaker
from gxsim.analysis.core.tables import NAMES, RunTables
from gxsim.analysis.scenario import data_plane
from gxsim.analysis.scenario.expectations import Verdict, judge
from gxsim.analysis.scenario.result import Result
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case
from gxsim.loader.monitoring_use import with_monitoring_read
from gxsim.model.base.notes import Note
from gxsim.model.base.table import SOONEST_S, Table
from gxsim.model.spec.expectation import MEASURES, OF_ALERTS, OF_GROUPS, OF_SCRAPES
from gxsim.simulation.dependencies.stores import notes_on_removed_members
from gxsim.simulation.results.degradations import caveats
from gxsim.simulation.results.events import event_harms
from gxsim.simulation.results.health import FAILING, HEALTH, failing_table, health_table
from gxsim.simulation.results.incident.pods import EVICTED
from gxsim.simulation.results.placement import placement_table
from gxsim.simulation.results.ranges import EXPECTATION, Figure, Figures, figures_of, range_table, with_ranges
from gxsim.simulation.results.scope import Scope, scope_of
from gxsim.util.rng import Streams
from gxsim.version import VERSION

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
    case = load(case).with_seed(seed)
    case.check_names(*case.scenario.data_plane)
    scope = scope_of(case, namespace)
    with further_runs(partial(_measured, case, scope), case.scenario.seed, runs) as extra_runs:
        with case.located():
            result = _simulated(case, case.scenario.seed, progress, scope=scope)
        by_seed = {result.seed: _Measured.of(result.tables, result.verdicts, result.timeline)} if runs > 1 else {}
        for run_seed, measured in extra_runs:
            by_seed[run_seed] = measured
            if progress:
                progress(len(by_seed) * case.scenario.horizon_s)
    return _with_ranges(result, by_seed) if by_seed else result


class _Measured(NamedTuple):
    """What is kept of one of several runs: its metrics, and the texts of the expectations that fail."""

    figures: Figures
    failed: tuple[str, ...]

    @classmethod
    def of(cls, tables: Mapping[str, Table], verdicts: Sequence[Verdict], timeline: Timeline) -> "_Measured":
        metrics = figures_of(tables) | event_harms(timeline)
        for verdict in verdicts:
            text, measure = verdict.expectation.text, verdict.expectation.measure
            if not isinstance(verdict.observed, str) and math.isfinite(verdict.observed):
                unit = "duration" if measure in OF_ALERTS else MEASURES[measure][1]
                metrics[Figure(EXPECTATION, text, measure, unit)] = verdict.observed
        return cls(metrics, tuple(verdict.expectation.text for verdict in verdicts if not verdict.holds))


class LeanRun(Mapping[str, Table]):
    """A run of the Scenario as a mapping of tables, each built only when it is read.

    It reuses the initial state of an *earlier* run with the same seed, if the cases differ only in faults and horizon.
    """

    def __init__(self, case: Case, earlier: Start | None = None):
        self.start = earlier.with_faults_of(case) if earlier else Start(case)
        self.case = self.start.case
        self.future = _future(self.start, None)
        self.of_timeline = RunTables(self.case, self.future.timeline)
        self.notes: tuple[Note, ...] = ()  # from the data plane, once it has been simulated

    @cached_property
    def _of_data_plane(self) -> dict[str, Table]:
        """The tables of consensus groups, traffic, ledgers and alerts. Reading this simulates them."""
        run, with_answers = (
            self.of_timeline,
            any(expectation.measure in OF_GROUPS for expectation in self.case.scenario.expect),
        )
        results = data_plane.play(self.case, run.health, self.future.streams, with_answers=with_answers)
        results = _with_targets(run, _with_alerts(self.start, run, results))
        self.notes = results.notes
        return by_name(*results.tables)

    @cached_property
    def _without_causes(self) -> dict[str, Table]:
        """The tables ``health`` and ``failing`` without root causes, which are slow and which no metric reads."""
        health = self.of_timeline.health
        return by_name(health_table(health, explains=False), failing_table(health, SOONEST_S, explains=False))

    def __getitem__(self, name: str) -> Table:
        if name in (HEALTH.name, FAILING.name):
            return self._without_causes[name]
        return self.of_timeline[name] if name in self.of_timeline else self._of_data_plane[name]

    def __iter__(self) -> Iterator[str]:
        return chain(self.of_timeline, self._of_data_plane)

    def __len__(self) -> int:
        return len(self.of_timeline) + len(self._of_data_plane)


def _measured(case: Case, scope: Scope, seed: int) -> _Measured:
    """Summarise an extra run with *seed*. Requests and ledgers are simulated only if an expectation needs them."""
    case = case.with_seed(seed)
    with case.located():
        run = LeanRun(case)
        timeline = run.future.timeline
        if case.scenario.expect:
            return _Measured.of(run, judge(case.scenario.expect, run, scope), timeline)
        gaps = by_name(*data_plane.gap_tables(case, timeline, run.future.streams))
        return _Measured.of(ChainMap(gaps, run.of_timeline), (), timeline)  # type: ignore[arg-type]  # never written to


def _with_ranges(first: Result, by_seed: Mapping[int, _Measured]) -> Result:
    """Add the table ``ranges`` and the failing seeds of all runs to the *first* result."""
    ranges = range_table({seed: measured.figures for seed, measured in by_seed.items()})
    uptime = with_ranges(first.tables["uptime"], ranges, first.case.scenario.horizon_s)
    texts = [expectation.text for expectation in first.case.scenario.expect]
    failed = {text: tuple(seed for seed, measured in by_seed.items() if text in measured.failed) for text in texts}
    return replace(
        first,
        tables={**first.tables, **by_name(uptime, ranges)},
        runs=len(by_seed),
        failed_seeds={text: seeds for text, seeds in failed.items() if seeds},
        beginning=replace(first.beginning, one_run=None) if first.beginning else None,
    )


def _future(start: Start, progress: Callable[[float], None] | None) -> Future:
    """Simulate the Scenario's own faults from *start*."""
    scenario = start.case.scenario
    return next(play(start, (), [Loss(faults=scenario.faults, horizon_s=scenario.horizon_s)], progress=progress))


def _with_alerts(start: Start, tables: RunTables, results: data_plane.Played) -> data_plane.Played:
    """Add the tables and notes of ``gxsim alerts`` to *results*, if an expectation reads them."""
    case = start.case
    if not any(expectation.measure in OF_ALERTS for expectation in case.scenario.expect):
        return results
    from gxsim.analysis.scenario.alert_runs import AlertRuns
    from gxsim.analysis.scenario.monitored import run_of
    from gxsim.monitoring.diagnosis.alert_tables import (  # deferred: most runs have no alerting rule
        alert_tables,
        notes_on_causes,
    )

    runs = AlertRuns(start, case.scenario.horizon_s)
    alerting = alert_tables(runs.calm, runs.outcomes(run_of(case, tables, results)))
    notes = (*results.notes, *notes_on_causes(by_name(*alerting)["alerts"]), *runs.notes)
    return replace(results, tables=(*results.tables, *alerting), notes=notes)


def _with_targets(tables: RunTables, results: data_plane.Played) -> data_plane.Played:
    """Add the table ``scrape_targets`` and its notes to *results*, if an expectation reads it."""
    case = tables.case
    if not any(expectation.measure == OF_SCRAPES for expectation in case.scenario.expect):
        return results
    from gxsim.analysis.scenario.monitored import run_of
    from gxsim.monitoring.config.monitoring_setup import monitoring_setup  # deferred: rarely needed
    from gxsim.monitoring.diagnosis.target_table import scrape_targets

    table, notes = scrape_targets(run_of(case, tables, results), monitoring_setup(case))
    return replace(results, tables=(*results.tables, table), notes=tuple(dict.fromkeys((*results.notes, *notes))))


def _with_refusals(tables: RunTables, results: data_plane.Played) -> data_plane.Played:
    """Add the table ``refused_connections`` and its notes to *results*, if the run has NetworkPolicies."""
    if not tables.health.refusals:
        return results
    from gxsim.analysis.scenario.refused_connections import (
        refused_connections,  # deferred: most runs have no policy
    )

    table, notes = refused_connections(tables.case, tables.health)
    return replace(results, tables=(*results.tables, table), notes=(*results.notes, *notes))


def _simulated(case: Case, seed: int, progress: Callable[[float], None] | None, *, scope: Scope) -> Result:
    """Simulate the cluster and then the data plane, build all tables, and evaluate the expectations."""
    start = Start(case, seed)
    initial_tables = [node_loss_headroom(start.state, case.model, case.profile)]
    if case.placement is not None:
        scheduled, _ = started(case, None, tie_breaker(case, Streams(seed)))
        initial_tables.append(placement_table(start.state, scheduled))
    scenario, run = case.scenario, _future(start, progress)
    run_tables = RunTables(case, run.timeline)
    results = _with_alerts(start, run_tables, data_plane.play(case, run_tables.health, run.streams))
    results = _with_refusals(run_tables, _with_targets(run_tables, results))
    evicts = any(event.reason == EVICTED for event in run.timeline.events)
    case = with_monitoring_read(case)
    summary = beginning(case, start.state).with_notes(notes_on_new_volumes(case.cluster, run.state))
    summary = summary.with_notes(notes_on_removed_members(run.state, case.model))
    summary = summary.with_notes(results.notes)
    summary = summary.with_run(run_tables.health, has_outage=len(run_tables["failing"]) > 0)
    summary = replace(summary, one_run=OneRun(seed, "run") if scenario.faults else None)
    tables = {table.name: table for table in (*(run_tables[name] for name in NAMES), *initial_tables, *results.tables)}
    return Result(
        case=case,
        seed=seed,
        state=run.state,
        timeline=run.timeline,
        tables=tables,
        services=tuple(run_tables.services),
        quorum=tuple(run_tables.quorum),
        histories=results.histories,
        traffic=results.traffic,
        ledgers=results.ledgers,
        verdicts=judge(scenario.expect, tables, scope),
        namespace=scope.namespace,
        assumptions=(
            *ASSUMPTIONS,
            *caveats(run.timeline, case.model, scenario.data_plane),
            *results.assumptions,
        ),
        beginning=with_missing_kinds(
            summary, start.state, evicts=evicts, preempts=has_preempted(run.timeline), interrupts=True
        ),
        provenance={"gxsim": VERSION, "seed": seed, "digests": case.digests},
    )
