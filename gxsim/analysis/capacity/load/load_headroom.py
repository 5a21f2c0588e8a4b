"""Find how much load a cluster carries: set aside the failures that stop it, search the others, and confirm them.

``load_limits`` places pods without a clock. In a run, HPAs add them in steps, so they can land on other nodes. The
limits under failures are therefore simulated, and lowered where the run contradicts them.
"""

import math
from bisect import bisect_right
from collections.abc import Collection, Mapping
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.base.assumed_load import find_assumed_load
from gxsim.analysis.base.runs.failures import Failure, FailureKind, fail_nodes, node_failures, zone_failures
from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import (
    WORK_PER_DISPLACED_POD,
    WorkBudget,
    estimate_work,
    skipped_failure_notes,
)
from gxsim.analysis.capacity.failure_cases import FailureCases
from gxsim.analysis.capacity.load.load_basis import UsageSource, describe_basis, measure_coverage
from gxsim.analysis.capacity.load.load_limits import (
    LimitTable,
    LoadSituation,
    find_load_range,
    list_situations,
    search_load_limits,
)
from gxsim.analysis.capacity.load.load_placement import LoadPlacer
from gxsim.analysis.capacity.load.load_result import (
    FACTORS,
    N_MINUS_1,
    NOW,
    TODAY,
    ZONE_DOWN,
    LoadLimit,
    LoadLimits,
    OverloadedWorkload,
    PathOutage,
)
from gxsim.analysis.capacity.load.path_outages import DownPaths, PathOutageFinder
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.effects import Effect, Overloaded
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fit.sampling import choose_node_sets
from gxsim.analysis.fixes.edits.edits import parse_edits
from gxsim.analysis.fixes.edits.load import LoadScope, notes_on_load
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.inputs.case import with_settled_hpas
from gxsim.analysis.inputs.gaps.gaps import node_refs
from gxsim.analysis.inputs.gaps.unknown_processes import notes_on_processes
from gxsim.kube.controllers.hpa.steady_state import find_steady_states
from gxsim.kube.demand.workloads import get_demand
from gxsim.kube.state import ClusterState
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, UNKNOWN, Gap, GapReason, NoGap, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.results.overloads import Resource, Shortage
lazy from gxsim.analysis.failures.targets.exceptions import ExceptionTracker
lazy from gxsim.analysis.failures.targets.suite import Suite
lazy from gxsim.analysis.questions.latency.highest_load import LoadSearch, ObjectiveLimit
lazy from gxsim.analysis.questions.latency.objectives import ObjectiveMeter

RUNS_PER_FACTOR = 3  # the change of load, the baseline and the failure


def find_load_limits(
    placed: Placed,
    failures: FailureCases | None,
    scope: LoadScope,
    *,
    budget: WorkBudget | None = None,
    with_zones: bool = True,
    with_table: bool = False,
    suite: Suite | None = None,
    is_brief: bool = False,
) -> LoadLimits | None:
    """Find how far the load in *scope* can rise, or return None if no known limit follows it.

    *failures* are the single-node failures to check. *with_table* also finds the limits beyond the first. The
    objectives of *suite* each get the highest load that meets them. For *is_brief*, see ``confirm_load_limits``.
    """
    state, model, budget = placed.state, placed.case.model, budget or WorkBudget()
    placer = LoadPlacer(state, model, placed.framework.profile, scope, placed.case.began_unix_s)
    if not placer.follows.any():
        return None
    situations = list_situations(state, model, failures)
    if not with_zones:
        situations.pop(ZONE_DOWN, None)
    down, outages, skipped, damages = _find_path_outages(placed, placer, situations, budget)
    stopped = {outage.failure.nodes for outage in outages if outage.stops_paths}
    situations = {name: situation.without(stopped) for name, situation in situations.items()}
    limits = _add_unreplaced(search_load_limits(placer, situations), outages)
    demand, first = placer.demand, limits[NOW].overloaded[:1]
    first_row = demand.rows.get(str(first[0].workload)) if first else None
    notes = notes_on_load(scope.select(state.cluster), state.cluster, demand, model.control_plane)
    limiting = {entry.workload for limit in limits.values() for entry in limit.overloaded}
    if requests := placer.meter.requests:  # nothing shows whether a dependency without spans or usage keeps up
        limiting |= requests.find_untraced_workloads(placer.scope.requests.paths)
    load = LoadLimits(
        scope=placer.scope,
        limits=limits,
        outages=outages,
        down_paths=down.names,
        down_causes=down.causes,
        stops_all_requests=down.is_total,
        coverage=measure_coverage(placer.meter.cpu, scope),
        busy_unix_s=None if first_row is None else demand.entries[first_row].busy_unix_s,
        is_multiplied=bool(demand.load),
        notes=(*(_narrow_gap(note, limiting) for note in notes), *skipped),
        basis=describe_basis(placer),
        assumed=find_assumed_load(model),
        damages=damages,
    )
    load = confirm_load_limits(placed, load, budget, is_brief=is_brief)
    load = replace(load, range=None if load.assumption else find_load_range(load.limits[NOW], placed.case))
    load = replace(load, notes=(*load.notes, *notes_on_processes(load.undecided_workloads)))
    if suite and suite.objectives:
        load = replace(load, objectives=_find_objective_limits(placed, load, suite))
    return replace(load, rows=LimitTable(placer, situations, load.limits).build()) if with_table else load


def _find_objective_limits(placed: Placed, load: LoadLimits, suite: Suite) -> list[ObjectiveLimit]:
    """Search for each objective up to the first overload with all nodes up, or just beyond it."""
    search = LoadSearch(ObjectiveMeter(placed.case, placed.state, exceptions=ExceptionTracker(suite)), load.scope)
    factors = FACTORS[: FACTORS.index(load.limits[NOW].factor) + 2]
    return [search.find_limit(objective, factors) for objective in suite.objectives]


def _find_path_outages(
    placed: Placed, placer: LoadPlacer, situations: Mapping[str, LoadSituation], budget: WorkBudget
) -> tuple[DownPaths, list[PathOutage], list[Note], Mapping[Failure, Damage]]:
    """Return the scope's paths that are down now, their outages (nodes first), gaps for unchecked nodes, and runs."""
    state, scope = placed.state, placer.scope
    paths = [path.name for path in placed.case.model.paths if path.share]
    if scope.namespace or scope.workload:
        paths = [path for path in paths if path in scope.requests.paths]
    if not paths or state.cluster.has_placeholder_nodes:
        return DownPaths(), [], [], {}
    finder, outages = PathOutageFinder(SimulationStart(placed.case, state=state), placer.meter, paths, budget), []
    down = finder.find_down_paths()
    if down.is_total:  # no failure can make it worse
        return down, [], [], {}
    for name, situation in situations.items():
        outages += finder.find(node_failures(state) if name == N_MINUS_1 else situation.failures)
    skipped = (failure.nodes[0] for failure in finder.skipped if failure.kind is not FailureKind.ZONE)
    return down, outages, skipped_failure_notes(node_refs(state, skipped)), finder.damages


def _add_unreplaced(limits: Mapping[str, LoadLimit], outages: Collection[PathOutage]) -> dict[str, LoadLimit]:
    """Count the interrupted workloads as stranded that stay down in the runs of *outages*.

    The search places every pod that could move, although a StatefulSet replaces none while its failed node exists.
    """
    updated = {}
    for situation, limit in limits.items():
        down = {workload for outage in outages if outage.situation == situation for workload in outage.workloads}
        updated[situation] = replace(limit, stranded=limit.stranded | (limit.interrupted & down))
    return updated


def _narrow_gap(note: Note, limiting: set[ObjectRef]) -> Note:
    """Keep the gap of *note* only for the *limiting* workloads. The others carry the load even if they do not scale."""
    if note.gap and (objects := tuple(sorted(limiting.intersection(note.gap.objects)))):
        return replace(note, gap=replace(note.gap, objects=objects))
    is_first = note.gap is not None or note.category == NO_EFFECT
    return replace(note, gap=None, no_gap=note.no_gap or NoGap.PESSIMISTIC, first=is_first)


def confirm_load_limits(
    placed: Placed, load: LoadLimits, budget: WorkBudget | None = None, *, is_brief: bool = False
) -> LoadLimits:
    """Simulate the limiting failure of each situation at its factors, as ``lose --load`` does, and keep the lower.

    If the answer *is_brief*, the higher factors that hold once pods are replaced are confirmed only where they matter.
    """
    if placed.state.cluster.has_placeholder_nodes or load.basis.source is UsageSource.NONE:
        return load
    runs = _LoadedRuns(placed, load.scope, budget or WorkBudget())
    if is_brief and not (load.is_tight or load.outages):
        confirmed = _confirm_situations(placed.state, load, runs, with_sustained=False)
        if not confirmed.is_tight:
            return confirmed
    return _confirm_situations(placed.state, load, runs, with_sustained=True)


def _confirm_situations(
    state: ClusterState, load: LoadLimits, runs: _LoadedRuns, *, with_sustained: bool
) -> LoadLimits:
    limits = dict(load.limits)
    for situation, limit in load.limits.items():
        if situation == NOW or not limit.overloaded:
            continue
        stopped = {outage.failure.nodes for outage in load.outages if outage.stops_paths}
        failure = limit.failure or _find_largest_failure(state, situation, stopped)
        confirmed, sustained = runs.confirm(limit, failure, is_sustained=False), limit.sustained
        sustained_failure = sustained.failure or failure
        # Another failure has had no run yet, so it could still lower the first factor and change the verdict.
        if with_sustained or sustained_failure != failure:
            sustained = runs.confirm(sustained, sustained_failure, is_sustained=True)
        limits[situation] = limit.lowered_by(confirmed, sustained)
    return replace(load, limits=limits, notes=(*load.notes, *runs.skipped.values()))


def _find_largest_failure(state: ClusterState, situation: str, excluded: Collection[Nodes]) -> Failure:
    if situation == N_MINUS_1:
        largest = (nodes for count in range(len(excluded) + 1) for nodes in choose_node_sets(state, 1, count + 1))
        return fail_nodes(state, next(nodes for nodes in largest if nodes not in excluded))
    return max((zone for zone in zone_failures(state) if zone.nodes not in excluded), key=lambda zone: len(zone.nodes))


def _note_unconfirmed(failure: Failure, load: str) -> Note:
    """Note that a factor is only calculated. That is a gap for a node, whose factor can make the verdict an error."""
    subject, command = f"the load factor with {failure.name} down", f"gxsim lose {failure.name} --load {load}"
    reason = f"it is calculated; simulate it with {command}"
    if failure.kind is FailureKind.ZONE:
        return Note(category=ASSUMED, subject=subject, reason=reason, first=True)
    gap = Gap((ObjectRef("Node", "", failure.name),), GapReason.UNCONFIRMED_LOAD, command)
    return Note(category=UNKNOWN, subject=subject, reason=reason, gap=gap)


class _LoadedRuns:
    """Simulates failures under a factor on the load in *scope*. Factors are given by their index in ``FACTORS``."""

    def __init__(self, placed: Placed, scope: LoadScope, budget: WorkBudget):
        self._placed, self._scope, self._budget = placed, scope, budget
        self._demand = get_demand(placed.state, placed.case.model.usage)
        self._sweeps: dict[int, FailureSweep] = {}
        self.skipped: dict[FailureKind, Note] = {}
        doubled = scope.times(2.0)
        self._following = {
            entry.workload.key
            for entry in self._demand.entries
            if doubled.factor(entry.workload.key, follows_load=entry.follows_load) > 1
        }

    def confirm(self, limit: LoadLimit, failure: Failure, *, is_sustained: bool) -> LoadLimit:
        """Lower *limit* until *failure* causes no overload. If it *is_sustained*, only a permanent one counts."""
        index = FACTORS.index(limit.factor)
        if not index or limit.is_lower_bound:
            return limit
        if self._estimate_work(index, failure) > self._budget.remaining_for_verdict:
            self.skipped.setdefault(failure.kind, _note_unconfirmed(failure, self._load_text(index)))
            return limit
        while index and (ranked := self._find_overloads(index, failure, is_sustained=is_sustained)):
            # Next, try the load that the same pods would just carry, but at least half.
            saturation = max(saturation for saturation, _ in ranked)
            carried = bisect_right(FACTORS, FACTORS[index] / min(saturation, 2.0)) - 1
            if index <= TODAY and math.isinf(saturation):  # Less load frees no memory.
                carried = 0
            index = max(min(carried, index - 1), TODAY if index > TODAY else 0)
            limit = LoadLimit(factor=FACTORS[index], overloaded=[entry for _, entry in ranked], failure=failure)
        return limit

    def _find_overloads(
        self, index: int, failure: Failure, *, is_sustained: bool
    ) -> list[tuple[float, OverloadedWorkload]]:
        """List the workloads that are overloaded with their saturation, and those that run out of memory with inf."""
        self._budget.charge(self._estimate_work(index, failure))
        if index not in self._sweeps:
            self._sweeps[index] = FailureSweep(self._start_at(index))
        sweep = self._sweeps[index]
        ranked = []
        for impact in sweep.evaluate(self._translate(failure, sweep.start.state)).impacts:
            if impact.name not in self._following:
                continue
            if impact.effect is Effect.OUT_OF_MEMORY:
                cause = Shortage(impact.object, Resource.NODE_MEMORY)
                ranked.append((math.inf, OverloadedWorkload(impact.object, cause)))
            elif impact.is_overload and (impact.is_permanent or not is_sustained):
                overload = impact.payload_as(Overloaded).overload
                ranked.append((overload.saturation, OverloadedWorkload(overload.cause.object, overload.cause)))
        return ranked

    @cached_property
    def _today(self) -> Revision:
        """The cluster at today's load. Every change of load rolls out from its one start."""
        return Revision.first(self._placed.case, known_state=self._placed.state)

    def _start_at(self, index: int) -> SimulationStart:
        """Return the cluster once its HPAs and node pools have followed the load."""
        edits = parse_edits({} if index == TODAY else {"load": self._load_text(index)})
        return SimulationStart(with_settled_hpas(self._today.apply_edits(edits).checked_case))

    def _translate(self, failure: Failure, state: ClusterState) -> Failure:
        """Return *failure* for *state*, in which node pools may have added nodes."""
        if failure.kind is FailureKind.ZONE:
            return next(zone for zone in zone_failures(state) if zone.name == failure.name)
        return fail_nodes(state, tuple(state.node_index[self._placed.state.nodes[row].name] for row in failure.nodes))

    def _load_text(self, index: int) -> str:
        name = self._scope.workload or self._scope.namespace
        return f"{name}={FACTORS[index]:g}x" if name else f"{FACTORS[index]:g}x"

    def _estimate_work(self, index: int, failure: Failure) -> int:
        state, sweep = self._placed.state, self._sweeps.get(index)
        if sweep is not None:
            failure = self._translate(failure, sweep.start.state)
            return 0 if failure in sweep.simulated else sweep.estimate_work(failure)
        loaded = self._demand.with_load(self._scope.times(FACTORS[index]))
        hpas = find_steady_states(state.cluster, loaded, self._placed.case.model.control_plane)
        pods = sum(steady.replicas for steady in hpas.values())
        pods += int(state.pod_active.sum()) * len(failure.nodes) // len(state.nodes)
        return RUNS_PER_FACTOR * estimate_work(state) + WORK_PER_DISPLACED_POD * pods
