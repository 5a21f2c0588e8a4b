"""Find the best placement for one goal, a lower bound, and the shortest plan of moves towards it."""

from typing import NamedTuple

import numpy as np

from gxsim.analysis.capacity.sizing.fewest_nodes import ConsolidationSearch
from gxsim.analysis.fit.packing.exact_placement import ExactPlacementSolver
from gxsim.analysis.fit.packing.groups import Ints
from gxsim.analysis.fit.packing.layout import LOAD, NODES, PENDING_PODS, PodLayout
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.commands.capacity.optimise.move_search import MoveSearch
from gxsim.commands.capacity.optimise.mover import MovePlan, is_reachable, plan_moves
from gxsim.util.progress import SIMULATE, step


class Optimum(NamedTuple):
    """The result for one ``goal``: its metric ``now``, the ``best`` value found (at ``places``), and a lower ``bound``.

    ``plan`` reaches that value or comes close. ``fewest_moves`` is a lower bound on the moves needed for the plan's
    value. ``is_exact`` is True if the bound accounts for all scheduling constraints.
    """

    goal: str
    now: int
    plan: MovePlan
    best: int
    places: Ints
    bound: int
    fewest_moves: int
    is_exact: bool


def find_optimum(layout: PodLayout, goal: str) -> Optimum:
    """Optimise *layout* for *goal*: greedily first, then with the solvers unless a simple bound already proves
    optimality.
    """
    now, bound, consolidation = _initial_bound(layout, goal)
    if bound == now:
        return Optimum(goal, now, MovePlan([], layout.places, now, []), now, layout.places, now, 0, is_exact=True)
    with step(SIMULATE, "moves") as progress:

        def show(metric: int) -> None:
            progress.subject = f"moves for the goal {goal}, gap {1 - bound / metric:.1%}"
            progress.advance(now - metric, now - bound)

        plan = plan_moves(layout, goal, MoveSearch(layout).find_targets(goal, bound, show))
        result = Optimum(goal, now, plan, plan.metric, plan.places, bound, 0, is_exact=False)
        if (solver := ExactPlacementSolver(layout)).is_small:
            result = _improve_exactly(result, solver)
        if result.best > result.bound and goal != LOAD:
            result = _improve_by_packing(result, layout, consolidation)
    plan = result.plan
    if plan.moves and not any(layout.group[move.pod] in layout.dependent_topology_keys for move in plan.moves):
        targets = {move.pod: move.target for move in plan.moves}
        plan = min(plan_moves(layout, goal, targets, is_steered=False), plan, key=_rank)
    fewest_moves = max(result.fewest_moves, layout.moves_lower_bound(goal, plan.metric), bool(plan.moves))
    if plan.metric < result.best:
        result = result._replace(best=plan.metric, places=plan.places)
    if result.best < result.bound:  # a placement below the bound refutes it, so fall back to the simpler bound
        result = result._replace(bound=bound if bound <= result.best else 0, is_exact=False)
    if fewest_moves > len(plan.moves):  # refuted in the same way
        fewest_moves = min(1, len(plan.moves))
    return result._replace(plan=plan, fewest_moves=int(fewest_moves))


def lower_bound(layout: PodLayout, goal: str) -> int:
    """Return a lower bound on the metric of *goal*: from resource totals and, in a small cluster, from the exact
    solver.
    """
    now, bound, _ = _initial_bound(layout, goal)
    if bound < now and (solver := ExactPlacementSolver(layout)).is_small:
        return max(bound, int(solver.minimise_metric(goal, now).bound))
    return bound


def _initial_bound(layout: PodLayout, goal: str) -> tuple[int, int, ConsolidationSearch | None]:
    """Return the current metric of *goal*, a lower bound that needs no exact solver, and the search behind it.

    The search for the fewest nodes is None for other goals, or if no movable pod has a node.
    """
    now, consolidation = (
        layout.metric(goal, layout.places),
        _build_consolidation_search(layout) if goal == NODES else None,
    )
    bound = _simple_bound(layout, goal, consolidation)
    return now, bound if bound <= now else 0, consolidation


def _rank(plan: MovePlan) -> tuple[int, int]:
    """Return a sort key for plans: the lowest metric first, then the fewest moves."""
    return plan.metric, len(plan.moves)


def _build_consolidation_search(layout: PodLayout) -> ConsolidationSearch | None:
    """Set up the search for the fewest nodes, or return None if no movable pod has a node."""
    candidates, costs = np.flatnonzero(layout.removable).tolist(), np.ones(len(layout.removable))
    return (
        ConsolidationSearch(layout.relaxed, candidates, costs, FailureTolerance(), cordons=True)
        if layout.relaxed.groups
        else None
    )


def _simple_bound(layout: PodLayout, goal: str, consolidation: ConsolidationSearch | None) -> int:
    """Return a lower bound on the metric of *goal* that needs no exact solver."""
    if goal != NODES:
        return layout.load_lower_bound() if goal == LOAD else layout.pending_lower_bound()
    return layout.nodes - (round(consolidation.bound) if consolidation else int(layout.removable.sum()))


def _improve_exactly(result: Optimum, solver: ExactPlacementSolver) -> Optimum:
    """Improve *result* with the exact solver: first its metric, then its number of moves."""
    layout, goal, result = solver.layout, result.goal, result._replace(is_exact=True)
    if result.best > result.bound:
        places, bound = solver.minimise_metric(goal, result.best)
        result = result._replace(bound=max(result.bound, int(bound)))
        if places is not None:
            nearest = solver.minimise_moves(goal, layout.metric(goal, places), layout.count_moves(places))
            result = _merge_placement(result, layout, places if nearest.places is None else nearest.places)
            if result.plan.metric == layout.metric(goal, places):
                return result._replace(fewest_moves=int(nearest.bound))
    if len(result.plan.moves) > layout.moves_lower_bound(goal, result.plan.metric):
        places, bound = solver.minimise_moves(goal, result.plan.metric, len(result.plan.moves))
        result = (result if places is None else _merge_placement(result, layout, places))._replace(
            fewest_moves=int(bound)
        )
    return result


def _merge_placement(result: Optimum, layout: PodLayout, places: Ints) -> Optimum:
    """Return *result* updated with the placement *places*, or with a plan of moves towards it, where these are better.

    *places* gives the node of each movable pod.
    """
    goal, moved = result.goal, np.flatnonzero(places != layout.places).tolist()
    moved.sort(key=lambda pod: -layout.sizes[pod])
    groups = {int(layout.group[pod]) for pod in moved}
    is_whole = any(row in layout.dependent_topology_keys or layout.problem.groups[row].has_spread for row in groups)
    metric = layout.metric(goal, places)
    plan = plan_moves(layout, goal, {pod: int(places[pod]) for pod in moved}, is_whole=is_whole)
    if _rank(plan) < _rank(result.plan):
        result = result._replace(plan=plan)
    if result.plan.metric <= min(result.best, metric):
        return result._replace(best=result.plan.metric, places=result.plan.places)
    if metric < result.best and is_reachable(layout, places):
        return result._replace(best=metric, places=places)
    return result


def _improve_by_packing(result: Optimum, layout: PodLayout, consolidation: ConsolidationSearch | None) -> Optimum:
    """Improve the best placement and the bound of *result* by repacking, which may move nearly every pod."""
    packing = None
    if consolidation:
        packing = consolidation.find_packing(saved=layout.nodes - result.best)
        result = result._replace(bound=max(result.bound, _simple_bound(layout, NODES, consolidation)))
    elif result.goal == PENDING_PODS and not result.bound:
        packing = ConsolidationSearch(
            layout.problem, (), np.ones(len(layout.removable)), FailureTolerance(), cordons=True
        ).find_packing(saved=-1)
    places = result.places if packing is None else packing.state.pod_node[layout.rows].astype(np.int64)
    return result._replace(best=layout.metric(result.goal, places), places=places)
