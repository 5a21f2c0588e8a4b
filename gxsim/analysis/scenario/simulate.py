"""One run from a loaded case to its result: the straight line of the architecture."""

import math
from collections import ChainMap
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, partial
from itertools import chain
from typing import NamedTuple

from gxsim.analysis.core.case import Input, load
from gxsim.analysis.core.input_summary import OneRun, beginning
from gxsim.analysis.core.missing_kinds import has_preempted, with_missing_kinds
from gxsim.analysis.core.new_volumes import notes_on_new_volumes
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
from gxsim.simulation.results.health import FAILING, HEALTH, failing_table, health_table
from gxsim.simulation.results.incident.pods import EVICTED
from gxsim.simulation.results.placement import placement_table
from gxsim.simulation.results.ranges import EXPECTATION, Figure, Figures, figures_of, range_table, with_ranges
from gxsim.simulation.results.scope import Scope, scope_of
from gxsim.simulation.results.warning_events import event_harms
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
    """Run *case* (or the scenario at this path) from its start to its horizon, and say what it means.

    *seed* replaces the scenario's own, and breaks the scheduler's ties where the scenario does not say how. Further
    *runs* have the following seeds, are played in parallel, and give the table ``ranges``. *progress* is called with
    the simulated seconds of all runs. With *namespace* expectations are judged on its objects and on what is in none.
    Raises ScenarioError for what is wrong in the scenario, never for an outage.
    """
    check_runs(runs)
    case = load(case).with_seed(seed)
    case.check_names(*case.scenario.data_plane)
    scope = scope_of(case, namespace)
    with further_runs(partial(_measured, case, scope), case.scenario.seed, runs) as others:
        with case.located():
            result = _simulated(case, case.scenario.seed, progress, scope=scope)
        by_seed = {result.seed: _Measured.of(result.tables, result.verdicts, result.timeline)} if runs > 1 else {}
        for own_seed, measured in others:
            by_seed[own_seed] = measured
            if progress:
                progress(len(by_seed) * case.scenario.horizon_s)
    return _with_ranges(result, by_seed) if by_seed else result


class _Measured(NamedTuple):
    """What is kept of one of several runs: its figures, and the expectations that fail."""

    figures: Figures
    failed: tuple[str, ...]

    @classmethod
    def of(cls, tables: Mapping[str, Table], verdicts: Sequence[Verdict], timeline: Timeline) -> "_Measured":
        figures = figures_of(tables) | event_harms(timeline)
        for verdict in verdicts:
            text, measure = verdict.expectation.text, verdict.expectation.measure
            if not isinstance(verdict.observed, str) and math.isfinite(verdict.observed):
                unit = "duration" if measure in OF_ALERTS else MEASURES[measure][1]
                figures[Figure(EXPECTATION, text, measure, unit)] = verdict.observed
        return cls(figures, tuple(verdict.expectation.text for verdict in verdicts if not verdict.holds))


class LeanRun(Mapping[str, Table]):
    """The run of a case, of whose tables only those are made that are read: by figures, or by its expectations.

    It may share the start of an *earlier* run with the same seed, whose case differs only in faults and horizon.
    """

    def __init__(self, case: Case, earlier: Start | None = None):
        self.start = earlier.with_faults_of(case) if earlier else Start(case)
        self.case = self.start.case
        self.future = _future(self.start, None)
        self.of_timeline = RunTables(self.case, self.future.timeline)
        self.notes: tuple[Note, ...] = ()  # of the data plane, once it is played

    @cached_property
    def _of_data_plane(self) -> dict[str, Table]:
        run, with_answers = self.of_timeline, any(one.measure in OF_GROUPS for one in self.case.scenario.expect)
        played = data_plane.play(self.case, run.health, self.future.streams, with_answers=with_answers)
        played = _with_targets(run, _with_alerts(self.start, run, played))
        self.notes = played.notes
        return by_name(*played.tables)

    @cached_property
    def _without_causes(self) -> dict[str, Table]:
        """No figure reads these causes, which take an eighth of a run."""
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
    """A further run; requests and ledgers are played only for expectations."""
    case = case.with_seed(seed)
    with case.located():
        run = LeanRun(case)
        timeline = run.future.timeline
        if case.scenario.expect:
            return _Measured.of(run, judge(case.scenario.expect, run, scope), timeline)
        gaps = by_name(*data_plane.gap_tables(case, timeline, run.future.streams))
        return _Measured.of(ChainMap(gaps, run.of_timeline), (), timeline)  # type: ignore[arg-type]  # only read


def _with_ranges(first: Result, by_seed: Mapping[int, _Measured]) -> Result:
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
    scenario = start.case.scenario
    return next(play(start, (), [Loss(faults=scenario.faults, horizon_s=scenario.horizon_s)], progress=progress))


def _with_alerts(start: Start, tables: RunTables, played: data_plane.Played) -> data_plane.Played:
    """*played* with the tables and notes of ``gxsim alerts``, where an expectation reads them."""
    case = start.case
    if not any(expectation.measure in OF_ALERTS for expectation in case.scenario.expect):
        return played
    from gxsim.analysis.scenario.alert_runs import AlertRuns
    from gxsim.analysis.scenario.monitored import run_of
    from gxsim.monitoring.diagnosis.alert_tables import (  # start-up time: most runs have no rule
        alert_tables,
        notes_on_causes,
    )

    runs = AlertRuns(start, case.scenario.horizon_s)
    of_alerts = alert_tables(runs.calm, runs.outcomes(run_of(case, tables, played)))
    notes = (*played.notes, *notes_on_causes(by_name(*of_alerts)["alerts"]), *runs.notes)
    return replace(played, tables=(*played.tables, *of_alerts), notes=notes)


def _with_targets(tables: RunTables, played: data_plane.Played) -> data_plane.Played:
    """*played* with the table ``scrape_targets`` and its notes, where an expectation reads it."""
    case = tables.case
    if not any(expectation.measure == OF_SCRAPES for expectation in case.scenario.expect):
        return played
    from gxsim.analysis.scenario.monitored import run_of
    from gxsim.monitoring.config.monitoring_setup import monitoring_setup  # start-up time: most runs ask for no scrape
    from gxsim.monitoring.diagnosis.target_table import scrape_targets

    table, notes = scrape_targets(run_of(case, tables, played), monitoring_setup(case))
    return replace(played, tables=(*played.tables, table), notes=tuple(dict.fromkeys((*played.notes, *notes))))


def _with_refusals(tables: RunTables, played: data_plane.Played) -> data_plane.Played:
    """*played* with the table ``refused_connections`` and its notes, where the run has network policies."""
    if not tables.health.refusals:
        return played
    from gxsim.analysis.scenario.refused_connections import (
        refused_connections,  # start-up time: most runs have no policy
    )

    table, notes = refused_connections(tables.case, tables.health)
    return replace(played, tables=(*played.tables, table), notes=(*played.notes, *notes))


def _simulated(case: Case, seed: int, progress: Callable[[float], None] | None, *, scope: Scope) -> Result:
    start = Start(case, seed)
    at_start = [node_loss_headroom(start.state, case.model, case.profile)]
    if case.placement is not None:
        scratch, _ = started(case, None, tie_breaker(case, Streams(seed)))
        at_start.append(placement_table(start.state, scratch))
    scenario, future = case.scenario, _future(start, progress)
    run = RunTables(case, future.timeline)
    played = _with_alerts(start, run, data_plane.play(case, run.health, future.streams))
    played = _with_refusals(run, _with_targets(run, played))
    evicts = any(event.reason == EVICTED for event in future.timeline.events)
    case = with_monitoring_read(case)
    at_first = beginning(case, start.state).with_notes(notes_on_new_volumes(case.cluster, future.state))
    at_first = at_first.with_notes(notes_on_removed_members(future.state, case.model))
    at_first = at_first.with_notes(played.notes)
    at_first = at_first.with_run(run.health, has_outage=len(run["failing"]) > 0)
    at_first = replace(at_first, one_run=OneRun(seed, "run") if scenario.faults else None)
    tables = {table.name: table for table in (*(run[name] for name in NAMES), *at_start, *played.tables)}
    return Result(
        case=case,
        seed=seed,
        state=future.state,
        timeline=future.timeline,
        tables=tables,
        services=tuple(run.services),
        quorum=tuple(run.quorum),
        histories=played.histories,
        traffic=played.traffic,
        ledgers=played.ledgers,
        verdicts=judge(scenario.expect, tables, scope),
        namespace=scope.namespace,
        assumptions=(
            *ASSUMPTIONS,
            *caveats(future.timeline, case.model, scenario.data_plane),
            *played.assumptions,
        ),
        beginning=with_missing_kinds(
            at_first, start.state, evicts=evicts, preempts=has_preempted(future.timeline), interrupts=True
        ),
        provenance={"gxsim": VERSION, "seed": seed, "digests": case.digests},
    )
