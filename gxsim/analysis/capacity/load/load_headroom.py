"""Find how much load a cluster carries: set aside the failures that stop it, search the others, and confirm them."""

from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING

from gxsim.analysis.base.assumed_load import find_assumed_load
from gxsim.analysis.capacity.failure_cases import FailureCases
from gxsim.analysis.capacity.load.confirmation import confirm_load_limits
from gxsim.analysis.capacity.load.limit_table import list_limits
from gxsim.analysis.capacity.load.load_basis import describe_basis, measure_coverage
from gxsim.analysis.capacity.load.load_limits import LoadSituation, find_load_range, list_situations, search_load_limits
from gxsim.analysis.capacity.load.load_placement import LoadPlacer
from gxsim.analysis.capacity.load.load_result import FACTORS, N_MINUS_1, NOW, ZONE_DOWN, LoadLimits, PathOutage
from gxsim.analysis.capacity.load.path_outages import DownPaths, PathOutageFinder
from gxsim.analysis.edits.load import LoadScope, notes_on_load
from gxsim.analysis.gaps.gaps import node_refs
from gxsim.analysis.gaps.unknown_processes import notes_on_processes
from gxsim.analysis.outage.damage import Damage
from gxsim.analysis.placement.place import Placed
from gxsim.analysis.runs.failures import Failure, FailureKind, node_failures
from gxsim.analysis.runs.runner import SimulationStart
from gxsim.analysis.runs.work_budget import WorkBudget, skipped_failure_notes
from gxsim.model.base.notes import NO_EFFECT, NoGap, Note
from gxsim.model.base.object_ref import ObjectRef

if TYPE_CHECKING:
    from gxsim.analysis.latency.highest_load import ObjectiveLimit
    from gxsim.analysis.targets.suite import Suite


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
    limits = search_load_limits(placer, situations)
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
    return replace(load, rows=list_limits(placer, situations, load.limits)) if with_table else load


def _find_objective_limits(placed: Placed, load: LoadLimits, suite: Suite) -> list[ObjectiveLimit]:
    """Search for each objective up to the first overload with all nodes up, or just beyond it."""
    from gxsim.analysis.latency.highest_load import LoadSearch  # start-up time
    from gxsim.analysis.latency.objectives import ObjectiveMeter
    from gxsim.analysis.targets.exceptions import ExceptionTracker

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


def _narrow_gap(note: Note, limiting: set[ObjectRef]) -> Note:
    """Keep the gap of *note* only for the *limiting* workloads. The others carry the load even if they do not scale."""
    if note.gap and (objects := tuple(sorted(limiting.intersection(note.gap.objects)))):
        return replace(note, gap=replace(note.gap, objects=objects))
    return replace(
        note,
        gap=None,
        no_gap=note.no_gap or NoGap.PESSIMISTIC,
        first=note.gap is not None or note.category == NO_EFFECT,
    )
