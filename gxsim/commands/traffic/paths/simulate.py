"""Simulate user requests during a Scenario. ``run.paths`` adds advice to this to make ``gxsim paths``."""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

import dataclasses
import math
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import partial
from typing import TYPE_CHECKING, Annotated, NamedTuple

import numpy as np

from gxsim.analysis.base.assumed_load import Assumption
from gxsim.analysis.base.fix_table import FixRow
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.runs.seeds import simulate_with_ranges
from gxsim.analysis.base.state.service_status import ServiceStatus, find_planned_paths
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.fit.utilisation.extrapolation import CapacityRange
from gxsim.analysis.fixes.remediation.request_remedies import remedy_table
from gxsim.analysis.questions.latency.steady_state import MAX_REQUESTS, P99_REQUESTS
from gxsim.analysis.questions.latency.trace_comparison import (
    TraceComparison,
    find_unchecked_cpu_limits,
    find_unmeasured_stops,
    has_unmatched_names,
)
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.analysis.questions.scenario.traffic_problems import Problem, ProblemKind, all_users, find_problems
from gxsim.commands.traffic.paths.bottleneck import find_rate_range, may_have_more_processes
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import pod_workload_key
from gxsim.model.base.notes import Note, NoteCode
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.model.spec.request_paths import DAY_S
from gxsim.model.spec.suite import is_objective
from gxsim.simulation.dependencies.graph import PATH
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import MAY_FAIL, STATES
from gxsim.simulation.results.health import HEALTH
from gxsim.simulation.results.ranges import FAILED_REQUESTS, RANGES, RangeRow, RunMetrics
from gxsim.simulation.results.scope import NamespaceScope, resolve_scope
from gxsim.traffic.capacity import CPU
from gxsim.traffic.results.all_tables import traffic_tables
from gxsim.traffic.results.assumed_steps import find_untimed_paths
from gxsim.traffic.results.placeholders import hide_assumed_latency
from gxsim.traffic.results.request_failures import REQUEST_FAILURES, RequestFailures
from gxsim.traffic.results.request_ranges import path_metrics
from gxsim.traffic.results.retried import bridged_tables
from gxsim.traffic.results.saturation import SATURATION, SaturationRow, measure_capacity
from gxsim.traffic.results.tables import (
    ALL,
    PATHS,
    LoadLatencyRow,
    PathRow,
    delay_comparison_table,
    load_latency_table,
    path_load_latency_table,
)
from gxsim.traffic.run import LEVELS, load_curve, run_traffic
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.topology.configured_load import configured_load
from gxsim.traffic.topology.routes import RouteStop
from gxsim.util.rng import Streams

if TYPE_CHECKING:
    from gxsim.analysis.inputs.input_summary import InputSummary
    from gxsim.analysis.questions.latency.objectives import ObjectiveResult
    from gxsim.analysis.questions.scenario.result import Result
    from gxsim.kube.state.timeline import Timeline
    from gxsim.loader.case import Case
    from gxsim.model.spec.model import Model

DELAYS = ("distance", "links")


OUTAGE_SHARE = 0.5  # a path that fails this share of its requests is down, not degraded
LOAD_CAUSES = ("timed_out", "too_late", "full", "rate_limited")
BUSY_PROBLEMS = (ProblemKind.OVERLOAD, ProblemKind.GROWING_QUEUE, ProblemKind.NEAR_SATURATION)
MIN_OUTAGE_FAILURES = 10  # per path and time slot; fewer do not show that a path is down

# A run without a Scenario that has no p99 is repeated with ``P99_REQUESTS`` successful requests, within this budget.
MAX_P99_HORIZON_S, MAX_P99_REQUESTS = DAY_S, MAX_REQUESTS


class PlannedPathRow(Row, frozen=True):
    """Request paths that enter at one of the Model's `plannedServices`. Their requests fail, and the tables by path
    leave them out.
    """

    path: Annotated[str, "Name of the request path", "Path"]
    service: Annotated[str, "The planned Service", "Service"]
    sent: Annotated[int, "Requests sent", "Requests"]


PLANNED_PATHS = TableSchema.of(PlannedPathRow, "planned_paths", given_by=("gxsim paths",))


class LocalOverload(NamedTuple):
    """With local routing, *step* would saturate at this *rate* of all requests, which the load exceeds.

    *safe_load* is a factor for ``--load`` at which the step would have ample headroom.
    """

    step: str
    rate: float
    safe_load: float


class PathConcern(Enum):
    """A subject on which ``paths`` passes a verdict, besides its ``problems``."""

    EMPTY_SERVICES = auto()
    FAILED_REQUESTS = auto()
    INFERRED_DEPENDENCIES = auto()
    OTHER_RUNS = auto()
    NO_REQUESTS = auto()
    PLANNED_SERVICES = auto()
    UNKNOWN_CAPACITY = auto()
    UNKNOWN_WORKERS = auto()
    UNMEASURED_CPU = auto()
    UNUSABLE_TRACES = auto()
    UNMATCHED_NAMES = auto()
    FEW_TRACES = auto()
    TRACED_ERRORS = auto()
    SLOWDOWN = auto()
    CAPACITY_RANGE = auto()


@dataclass(frozen=True, slots=True, kw_only=True)
class PathsAnswer(CommandResult):
    """The result of ``paths``: ``tables`` on the requests, and the ``traffic`` that they were computed from.

    With several ``runs``, the tables describe the first, and the table ``ranges`` covers all. ``traced`` compares
    the result with the traces in the input. ``unproven_steps`` need more workers per pod than traces have shown.
    ``unmeasured_dependencies`` have neither spans nor usage, and get more load or other pods than today.
    ``objectives`` are those of the Suites and the Scenario. ``has_untried_routing`` is True if the trial of local
    routing applies, but was not asked for. ``unscoped_traffic`` also has the paths that ``scope`` leaves out.
    ``cluster_run`` is the run of the cluster that the requests met. ``harmless`` names what makes no request fail.
    """

    case: Case
    tables: Mapping[str, AnyTable] = field()
    traffic: Traffic
    health: Health = field(repr=False)
    failures: RequestFailures = field(repr=False)
    beginning: InputSummary
    runs: int = 1
    scope: NamespaceScope = field(default_factory=NamespaceScope, repr=False)
    traced: TraceComparison | None = field(default=None, repr=False)
    unproven_steps: Mapping[str, int] = field(default_factory=dict, repr=False)
    unmeasured_dependencies: Sequence[str] = field(default=(), repr=False)
    local_overload: LocalOverload | None = field(default=None, repr=False)
    has_untried_routing: bool = field(default=False, repr=False)
    objectives: Sequence[ObjectiveResult] = field(default=(), repr=False)
    unscoped_traffic: Traffic = field(repr=False)
    cluster_run: Result = field(repr=False, compare=False)
    harmless: frozenset[str] = field(default=frozenset(), repr=False)

    @property
    def fixes(self) -> Table[FixRow]:
        """The advice."""
        return self.tables["fixes"]

    @property
    def is_contradicted(self) -> bool:
        """True if the traces contradict the simulation, and neither a failure nor an overload holds regardless."""
        if not (self.traced and self.traced.mismatch):
            return False
        is_overloaded = any(problem.kind is ProblemKind.OVERLOAD for problem in self.problems)
        return self._fails_only_by_load and not (is_overloaded and self.traced.serves_traced_load)

    @property
    def _fails_only_by_load(self) -> bool:
        failures = REQUEST_FAILURES.read(self.tables)
        return not self.empty_services and all(row.cause in LOAD_CAUSES for row in failures if row.certain)

    def sweep_load(self) -> Table[LoadLatencyRow]:
        """Return the table ``load_latency``. If the result lacks it, the load is swept now, which takes seconds."""
        if "load_latency" in self.tables:
            return self.tables["load_latency"]
        case, timeline, traffic = self.case, self.health.timeline, self.unscoped_traffic
        return load_latency_table(sweep_paths(timeline, case.scenario.seed, traffic, until_p99=case.document is None))

    @property
    def bottleneck(self) -> SaturationRow | None:
        """The row of ``saturation`` for the step that saturates first, if any has a known capacity."""
        return next((step for step in SATURATION.read(self.tables) if step.bottleneck), None)

    @property
    def bottleneck_stop(self) -> RouteStop | None:
        step = self.bottleneck
        return next((stop for stop in self.traffic.plan.visited_stops if step and stop.name == step.step), None)

    @property
    def capacity_range(self) -> CapacityRange | None:
        """The range of the bottleneck's capacity, if that extrapolates far from traces or measured usage."""
        step, stop = self.bottleneck, self.bottleneck_stop
        if step is None or stop is None or self.assumed_bottleneck_usage:
            return None
        if step.limit == CPU:  # unless the Model states the CPU time
            is_measured = stop.cpu is not None and bool(stop.cpu.derived_s.any())
        else:
            is_measured = self.case.as_traced is not None
        return find_rate_range(self.case, step) if is_measured else None

    @property
    def is_within_range(self) -> bool:
        """True if the peak load lies in ``capacity_range``, so that it may or may not be carried."""
        rates, step = self.capacity_range, self.bottleneck
        return bool(rates and step and rates.includes(step.offered_rate))

    @property
    def rests_on_processes(self) -> bool:
        """True if requests are slow or fail only because the bottleneck is assumed to have few processes."""
        step, stop = self.bottleneck, self.bottleneck_stop
        if not (step and stop and may_have_more_processes(stop, step) and self._fails_only_by_load):
            return False
        if any(problem.verdict >= Verdict.DEGRADED and problem.step != stop.name for problem in self.problems):
            return False
        is_slow = self.traced is not None and bool(self.traced.slowdown or self.traced.mismatch)
        return is_slow or self.is_within_range or any(problem.kind in BUSY_PROBLEMS for problem in self.problems)

    @property
    def harm(self) -> Verdict:
        """The worst verdict of ``concerns``, ``problems`` and ``objectives``, unless the simulation is in doubt."""
        if self.is_contradicted:
            return Verdict.UNKNOWN
        verdicts = [*self.concerns.values(), *(problem.verdict for problem in self.problems)]
        verdicts += (objective.verdict for objective in self.objectives)
        if self.rests_on_processes:  # the harm may not happen, which is a gap
            return Verdict.UNKNOWN if Verdict.UNKNOWN in verdicts else Verdict.WARNING
        return max(verdicts)

    @property
    def concerns(self) -> dict[PathConcern, Verdict]:
        """The verdict on each subject."""
        return {
            PathConcern.EMPTY_SERVICES: Verdict.PERMANENT_OUTAGE if self.empty_services else Verdict.OK,
            PathConcern.FAILED_REQUESTS: self._judge_failures(),
            PathConcern.INFERRED_DEPENDENCIES: derive_verdict(is_at_risk=bool(self.at_risk_s)),
            PathConcern.OTHER_RUNS: derive_verdict(is_degraded=self.failures_in_other_runs is not None),
            PathConcern.NO_REQUESTS: derive_verdict(is_uncertain=not self.traffic.tally.sent.sum()),
            PathConcern.PLANNED_SERVICES: derive_verdict(has_warnings=self.has_planned_requests),
            PathConcern.UNKNOWN_CAPACITY: derive_verdict(is_uncertain=bool(self.assumed_steps_with_more_load)),
            PathConcern.UNKNOWN_WORKERS: derive_verdict(is_uncertain=bool(self.unproven_steps)),
            PathConcern.UNMEASURED_CPU: derive_verdict(is_uncertain=bool(self.unchecked_cpu_limits)),
            PathConcern.UNUSABLE_TRACES: derive_verdict(is_uncertain=self.unusable_traces is not None),
            PathConcern.UNMATCHED_NAMES: derive_verdict(is_uncertain=self.rests_on_unmatched_names),
            PathConcern.FEW_TRACES: derive_verdict(is_uncertain=bool(self.traced and self.traced.has_few_traces)),
            PathConcern.TRACED_ERRORS: derive_verdict(is_uncertain=bool(self.traced and self.traced.has_many_errors)),
            PathConcern.SLOWDOWN: derive_verdict(is_degraded=bool(self.traced and self.traced.slowdown)),
            PathConcern.CAPACITY_RANGE: derive_verdict(has_warnings=self.is_within_range),
        }

    @property
    def has_planned_requests(self) -> bool:
        """True if a share of the requests goes to a planned Service."""
        return len(self.tables.get(PLANNED_PATHS.name, ())) > 0

    @property
    def problems(self) -> list[Problem]:
        """The overloads and other problems of the steps."""
        return find_problems(self.tables, self.case.scenario.clock_s, self.health.timeline.state)

    @property
    def totals(self) -> list[PathRow]:
        """The rows of the table ``paths`` for all paths and users together, one for each phase."""
        users = all_users(self.tables["paths"])
        return [phase for phase in PATHS.read(self.tables) if phase.path == ALL and phase.population in users]

    @property
    def lacks_requests_for_p99(self) -> bool:
        """True if the total has no p99 in any phase, but would have one in a longer run."""
        totals = self.totals
        if find_untimed_paths(self.traffic.plan) or any(phase.excess for phase in totals):
            return False
        all_fail = any(phase.sent for phase in totals) and not any(phase.answered for phase in totals)
        return not all_fail and all(phase.p99_s is None for phase in totals)

    @property
    def assumed_steps_with_more_load(self) -> list[str]:
        """The ``assumed_steps`` that get more calls than today, so that nothing shows whether they keep up."""
        return [step for step in self.assumed_steps if self.case.cluster.load.steps.get(step, 1.0) > 1]

    @property
    def assumed_steps(self) -> list[str]:
        """The names of the steps whose service time is assumed rather than configured."""
        return [stop.name for stop in self.traffic.plan.visited_stops if stop.station.assumed]

    @property
    def has_any_service_time(self) -> bool:
        """True if a Service or edge proxy that requests visit has a configured service time."""
        return any(not stop.station.assumed and not stop.is_pool for stop in self.traffic.plan.visited_stops)

    @property
    def compares_regions(self) -> bool:
        """True if the Model has several populations, network delays and the service times of all Services."""
        model = self.case.model
        return len(model.populations) > 1 and model.network is not None and not find_untimed_paths(self.traffic.plan)

    @property
    def is_baseline_up(self) -> bool:
        """True if no fault is simulated and no path is down."""
        return not self.case.scenario.faults and not self.down_paths

    @property
    def empty_services(self) -> list[str]:
        """The subjects of the notes about Services that select no pod, limited to ``scope``."""
        notes = (note for note in self.case.notes if note.code is NoteCode.SELECTS_NO_POD)
        return [note.subject for note in notes if any(self.scope.has(str(service)) for service in note.objects)]

    @property
    def unusable_traces(self) -> Note | None:
        """The note on why the traces in the input give no paths."""
        return next((note for note in self.case.notes if note.code is NoteCode.UNUSABLE_TRACES), None)

    @property
    def has_unmatched_names(self) -> bool:
        """True if a name in the traces matches no workload."""
        return bool(self.traced and has_unmatched_names(self.beginning.notes))

    @property
    def rests_on_unmatched_names(self) -> bool:
        """True if the cluster or load is changed, and a name in the traces matches no workload."""
        return bool(self.traced and self.traced.is_changed and self.has_unmatched_names)

    @property
    def unmeasured_stops(self) -> list[RouteStop]:
        """The running steps without a CPU time, if the cluster or load differs from the traced one."""
        return find_unmeasured_stops(self.traffic) if self.traced and self.traced.is_changed else []

    @property
    def unchecked_cpu_limits(self) -> list[str]:
        """The names of the ``unmeasured_stops`` that a CPU limit or too few processes may slow."""
        return find_unchecked_cpu_limits(self.traffic, self.health.timeline.state) if self.unmeasured_stops else []

    @property
    def at_risk_s(self) -> dict[str, float]:
        """The time for which each path depends on something that fails, through a call that is not simulated."""
        failing = {failure.path for failure in REQUEST_FAILURES.read(self.tables)}
        paths = {
            path.name for path in self.case.model.paths if path.share and not (path.inferred and path.name in failing)
        }
        at_risk_s = defaultdict[str, float](float)
        for interval in HEALTH.read(self.tables):
            if (interval.kind, interval.state) == (PATH, STATES[MAY_FAIL]) and interval.object in paths:
                at_risk_s[interval.object] += interval.to_s - interval.from_s
        return at_risk_s

    @property
    def failures_in_other_runs(self) -> RangeRow | None:
        """The row of ``ranges`` on failed requests, if they fail only in runs with other seeds."""
        if len(self.tables["request_failures"]):
            return None
        figures = (figure for figure in RANGES.read(self.tables) if figure.measure == FAILED_REQUESTS)
        return next((figure for figure in figures if figure.high > (figure.first or 0)), None)

    @property
    def down_paths(self) -> int:
        """The number of paths with certain failures on which most requests fail, in a time slot or overall."""
        failures, routes = self.failures, len(self.traffic.plan.routes)
        failed = np.zeros((routes, len(failures.slots.phase)))
        for key, counts in failures.counts.items():
            failed[key.route] += counts
        certain = {failure.path for failure in REQUEST_FAILURES.read(self.tables) if failure.certain}
        failed[[route.path.name not in certain for route in self.traffic.plan.routes]] = 0
        sent = self.traffic.tally.sent.reshape(routes, -1, failed.shape[1]).sum(axis=1)
        is_down = (failed > 0) & (failed >= OUTAGE_SHARE * sent)
        is_mostly_down = failed.sum(axis=1) > OUTAGE_SHARE * sent.sum(axis=1)
        return int((is_mostly_down | ((failed * is_down).sum(axis=1) >= MIN_OUTAGE_FAILURES)).sum())

    @property
    def assumed_bottleneck_usage(self) -> Assumption | None:
        """The assumed CPU usage from which the capacity of the bottleneck follows, if any."""
        step, stop = self.bottleneck, self.bottleneck_stop
        if not (step and step.limit == CPU and stop and stop.cpu and stop.cpu.derived_s.any()):
            return None
        workload = pod_workload_key(self.health.timeline.state, int(stop.endpoints.replicas.pod[0]))
        return self.beginning.assumed.find_for_workload(workload)

    @property
    def assumption(self) -> Assumption | None:
        """The unmeasured input that decides the result: the usage of an overloaded step, or else the request rate."""
        usage = self.assumed_bottleneck_usage if self.tables.get("overloads") and not self.locked_out else None
        return usage or self.beginning.assumed.requests

    @property
    def locked_out(self) -> list[str]:
        """The populations that lose their entry node for most requests of a phase, unless all of them do."""
        phases = [row for row in PATHS.read(self.tables) if row.path == ALL and row.population != ALL]
        names = {row.population: None for row in phases if row.edge_down > OUTAGE_SHARE * row.sent}
        return list(names) if len(names) < len(self.case.model.populations) else []

    def _judge_failures(self) -> Verdict:
        failures = REQUEST_FAILURES.read(self.tables)
        if not any(failure.certain and failure.failed for failure in failures):
            return derive_verdict(is_at_risk=len(failures) > 0)
        return Verdict.OUTAGE if self.down_paths else Verdict.DEGRADED


def simulate_paths(
    case: Case,
    *,
    delays: str = "",
    load_sweep: bool = False,
    runs: int = 1,
    progress: Callable[[float], None] | None = None,
    namespace: str = "",
    until_p99: bool = False,
) -> PathsAnswer:
    """Simulate the requests of *case*, whose request model is complete, and report success, latency and bottlenecks.

    With *until_p99*, a run with too few requests for a p99 is repeated with a longer horizon. See ``gxsim.paths`` for
    the other parameters.
    """
    case.check_names("traffic")
    scope = resolve_scope(case, namespace)
    scope.check_has_any(PATH, [path.name for path in case.model.paths if path.share])
    simulate_once = partial(_simulate_seed, scope=scope, delays=delays)
    sweeps = []
    if until_p99:
        short = simulate_once(case, None, load_sweep=load_sweep, progress=None)
        horizon_s = _find_horizon_for_p99_s(short)
        if horizon_s == case.scenario.horizon_s and runs == 1:
            if progress is not None:
                progress(1.0)
            return _with_runs(short, runs)
        case = dataclasses.replace(case, scenario=dataclasses.replace(case.scenario, horizon_s=horizon_s))
        sweeps = [short.tables["load_latency"], short.tables["path_load_latency"]] if load_sweep else []
    simulate_case = partial(simulate_once, case, load_sweep=load_sweep and not sweeps)
    first, ranges = simulate_with_ranges(
        simulate_case, _extract_metrics, seed=case.scenario.seed, runs=runs, progress=progress
    )
    added = sweeps if ranges is None else [*sweeps, ranges]
    return _with_runs(dataclasses.replace(first, tables={**first.tables, **tables_by_name(*added)}), runs)


def _find_horizon_for_p99_s(result: PathsAnswer) -> float:
    """Return how long the run of *result* must last for a p99, in whole minutes and within the budget."""
    traffic = result.traffic
    if not result.lacks_requests_for_p99:
        return traffic.horizon_s
    answered, attempts = sum(phase.answered for phase in result.totals), int(traffic.tally.attempts.sum())
    factor = min(P99_REQUESTS / max(answered, 1), MAX_P99_REQUESTS / max(attempts, 1))
    horizon_s = min(60.0 * math.ceil(factor * traffic.horizon_s / 60), MAX_P99_HORIZON_S)
    # A profile or a trace may send far more later than at the start.
    later = configured_load(traffic.plan.model.populations, result.case.scenario.clock_s, horizon_s)
    edges_s = np.append(later.times_s, horizon_s)
    sent = np.append(0.0, np.cumsum(later.rates.sum(axis=1) * np.diff(edges_s)))
    affordable_s = 60.0 * (float(np.interp(MAX_P99_REQUESTS, sent, edges_s)) // 60)
    return max(traffic.horizon_s, affordable_s)


def _with_runs(first: PathsAnswer, runs: int) -> PathsAnswer:
    summary = first.beginning.with_run_count(runs, first.case.scenario.seed, "paths")
    return dataclasses.replace(first, beginning=summary, runs=runs)


def _extract_metrics(result: PathsAnswer) -> RunMetrics:
    return path_metrics(result.tables)


def _simulate_seed(
    case: Case,
    seed: int | None,
    *,
    scope: NamespaceScope,
    delays: str,
    load_sweep: bool,
    progress: Callable[[float], None] | None,
) -> PathsAnswer:
    """Simulate the cluster and its requests with one *seed*, and return the tables limited to *scope*.

    *delays* is the source of node delays: ``distance``, ``links``, ``both``, or empty for the Model's. *load_sweep*
    adds the table of latency against load. *seed* is None for the first run. Extra runs only feed the table ``ranges``,
    so they skip the load sweep and the second delay source.
    """
    case, names = case.with_seed(seed), DELAYS if delays == "both" else (delays,)
    if seed is not None:
        names, load_sweep = names[:1], False
    models = {name: _with_delays(case.model, name) for name in names}
    # Simulate only the cluster here. Requests follow below, and expectations would lack their data plane tables.
    scenario = dataclasses.replace(case.scenario, data_plane=(), expect=())
    result = simulate(dataclasses.replace(case, scenario=scenario))
    assert result.beginning is not None
    timeline, runs = result.timeline, dict[str, Traffic]()
    health = Health(timeline, case.model)
    for name, model in models.items():
        with case.located():
            runs[name] = run_traffic(
                model,
                timeline,
                Streams(result.seed),
                health=health,
                clock_s=case.scenario.clock_s,
                is_judged=any(map(is_objective, case.scenario.expect)),
                progress=_run_progress(progress, len(runs), len(models), timeline.horizon_s),
            )
    unscoped = runs[names[0]]
    planned_services = find_planned_paths(case.model, result.beginning.services)
    planned = _planned_path_table(_select_paths(unscoped, scope), planned_services)
    left_out = [path.path for path in planned.records()]
    runs = {name: _select_paths(run, scope, left_out=left_out) for name, run in runs.items()}
    traffic = runs[names[0]]
    scope = dataclasses.replace(scope, visited={stop.name for stop in traffic.plan.visited_stops})
    tables = traffic_tables(unscoped, result.state, shown=traffic)
    tables += [result.tables[name] for name in ("connections", "scalings") if len(result.tables.get(name, ()))]
    tables += [result.tables["failing"], result.tables["health"], *bridged_tables(traffic, health)]
    failures = RequestFailures(traffic)
    failed = failures.table()
    tables += [failed, remedy_table(failed, traffic.plan, health)]
    if result.beginning.services_with(ServiceStatus.PLANNED):
        tables.append(planned)
    if len(runs) > 1:
        tables.append(hide_assumed_latency(delay_comparison_table(runs), traffic.plan))
    if load_sweep:
        by_path = sweep_paths(timeline, result.seed, unscoped, until_p99=case.document is None)
        tables += [load_latency_table(by_path), by_path]
    return PathsAnswer(
        case=case,
        tables=scope.filter_tables(tables_by_name(*tables)),
        health=health,
        scope=scope,
        traffic=traffic,
        unscoped_traffic=unscoped,
        cluster_run=result,
        failures=failures,
        beginning=result.beginning,
    )


def _planned_path_table(traffic: Traffic, planned_services: Mapping[str, str]) -> Table[PlannedPathRow]:
    """Tabulate the paths whose requests enter at *planned_services* (by path name), unless those get a pod."""
    plan, rows = traffic.plan, []
    without_pods = {stop.name for stop in plan.stops if not len(stop.endpoints.replicas.node)}
    for route, sent in zip(plan.routes, traffic.tally.sent, strict=True):
        service = planned_services.get(route.path.name)
        if route.path.share and service in without_pods:
            rows.append(PlannedPathRow(path=route.path.name, service=service, sent=int(sent.sum())))
    return PLANNED_PATHS.build(rows if len(rows) < len(plan.routes) else [])  # -n may select only such paths


def _select_paths(traffic: Traffic, scope: NamespaceScope, *, left_out: Collection[str] = ()) -> Traffic:
    """Limit *traffic* to the request paths in *scope*, without those named in *left_out*."""
    names = [route.path.name for route in traffic.plan.routes]
    numbers = [number for number, name in enumerate(names) if scope.has(name, PATH) and name not in left_out]
    return traffic if len(numbers) == len(traffic.plan.routes) else traffic.select_routes(numbers)


def sweep_paths(timeline: Timeline, seed: int, traffic: Traffic, *, until_p99: bool = False) -> Table[LoadLatencyRow]:
    """Tabulate each path's latency as the load grows to saturation, on the cluster as it is before the first fault.

    With *until_p99*, a cluster that stays healthy gets requests beyond the horizon, until each load has a p99. The
    table is empty if a service time is assumed, or no limit is known.
    """
    if find_untimed_paths(traffic.plan):
        return path_load_latency_table([], math.inf)
    capacity = measure_capacity(traffic)
    first = capacity.bottleneck
    if traffic.plan.stops[first].station.has_stand_in_servers and not capacity.is_cpu_bound[first]:
        return path_load_latency_table([], math.inf)
    rate = float(capacity.saturation_rate[first])
    later = np.flatnonzero(traffic.slots.phase != traffic.slots.phase[0])
    baseline_s = float(traffic.slots.edges_s[later[0]]) if len(later) else traffic.horizon_s
    if until_p99 and not len(later) and rate > 0:
        baseline_s = max(baseline_s, min(P99_REQUESTS / (min(LEVELS) * rate), MAX_P99_HORIZON_S))
    curve = load_curve(
        traffic.plan.model, timeline, seed, rate=capacity.rate, saturation_rate=rate, baseline_s=baseline_s
    )
    return path_load_latency_table(curve, rate)


def _run_progress(
    progress: Callable[[float], None] | None, done: int, runs: int, horizon_s: float
) -> Callable[[float], None] | None:
    """Return a callback that takes a run's simulated seconds and reports the overall fraction done to *progress*.

    *done* of *runs* runs have finished, and each lasts *horizon_s*. Return None if *progress* is None.
    """
    return None if progress is None else lambda now_s: progress((done + now_s / horizon_s) / runs)


def _with_delays(model: Model, delays: str) -> Model:
    """Return *model* with node delays taken from ``distance`` or ``links``. An empty *delays* changes nothing."""
    if not delays:
        return model
    if delays not in DELAYS:
        raise ScenarioError(Argument("delays"), f"expected distance, links or both, got {delays!r}")
    if model.network is None:
        raise ScenarioError(Argument("delays"), "the Model has no network; remove this option")
    return dataclasses.replace(model, network=dataclasses.replace(model.network, delays=delays))
