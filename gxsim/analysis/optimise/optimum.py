"""Find the best placement for one goal, a lower bound, and the shortest plan of moves towards it."""

from typing import NamedTuple

import numpy as np

from gxsim.analysis.binpacking.best_places import BestPlaces
from gxsim.analysis.binpacking.kinds import Survive
from gxsim.analysis.binpacking.layout import LOAD, NODES, PENDING_PODS, Layout
from gxsim.analysis.binpacking.patterns import Ints
from gxsim.analysis.optimise.move_search import MoveSearch
from gxsim.analysis.optimise.mover import Plan, passes_filters, plan_to
from gxsim.analysis.size.fewest_nodes import FewestNodes
from gxsim.util.progress import SIMULATE, step


class Optimum(NamedTuple):
    """The result for one ``goal``: its metric ``now``, the ``best`` value found (at ``places``), and a lower ``bound``.

    ``plan`` reaches that value or comes close. ``fewest_moves`` is a lower bound on the moves needed for the plan's
    value. ``is_exact`` is True if the bound accounts for all scheduling constraints.
    """

    goal: str
    now: int
    plan: Plan
    best: int
    places: Ints
    bound: int
    fewest_moves: int
    is_exact: bool


def optimum(layout: Layout, goal: str) -> Optimum:
    """Optimise *layout* for *goal*: greedily first, then with the solvers unless a simple bound already proves
    optimality.
    """
    now, bound, consolidation = _first_bound(layout, goal)
    if bound == now:
        return Optimum(goal, now, Plan([], layout.places, now, []), now, layout.places, now, 0, is_exact=True)
    with step(SIMULATE, "moves") as progress:

        def show(metric: int) -> None:
            progress.subject = f"moves for the goal {goal}, gap {1 - bound / metric:.1%}"
            progress.advance(now - metric, now - bound)

        plan = plan_to(layout, goal, MoveSearch(layout).targets(goal, bound, show))
        result = Optimum(goal, now, plan, plan.figure, plan.places, bound, 0, is_exact=False)
        if (solver := BestPlaces(layout)).is_small:
            result = _solved(result, solver)
        if result.best > result.bound and goal != LOAD:
            result = _packed(result, layout, consolidation)
    plan = result.plan
    if plan.moves and not any(layout.group[move.pod] in layout.keys_of_others for move in plan.moves):
        targets = {move.pod: move.target for move in plan.moves}
        plan = min(plan_to(layout, goal, targets, is_steered=False), plan, key=_rank)
    fewest_moves = max(result.fewest_moves, layout.fewest_moves(goal, plan.figure), bool(plan.moves))
    if plan.figure < result.best:
        result = result._replace(best=plan.figure, places=plan.places)
    if result.best < result.bound:  # a placement below the bound refutes it, so fall back to the simpler bound
        result = result._replace(bound=bound if bound <= result.best else 0, is_exact=False)
    if fewest_moves > len(plan.moves):  # refuted in the same way
        fewest_moves = min(1, len(plan.moves))
    return result._replace(plan=plan, fewest_moves=int(fewest_moves))


def bound_of(layout: Layout, goal: str) -> int:
    """Return a lower bound on the metric of *goal*: from resource totals and, in a small cluster, from the exact
    solver.
    """
    now, bound, _ = _first_bound(layout, goal)
    if bound < now and (solver := BestPlaces(layout)).is_small:
        return max(bound, int(solver.better_than(goal, now).bound))
    return bound


def _first_bound(layout: Layout, goal: str) -> tuple[int, int, FewestNodes | None]:
    """Return the current metric of *goal*, its bound from resource totals, and the consolidation search, if one was
    used.
    """
    now, consolidation = layout.figure(goal, layout.places), _fewest_nodes(layout) if goal == NODES else None
    bound = _bound_by_sums(layout, goal, consolidation)
    return now, bound if bound <= now else 0, consolidation


def _rank(plan: Plan) -> tuple[int, int]:
    return plan.figure, len(plan.moves)


def _fewest_nodes(layout: Layout) -> FewestNodes | None:
    """Set up the search for the fewest nodes, or return None if no movable pod has a node."""
    candidates, costs = np.flatnonzero(layout.may_go).tolist(), np.ones(len(layout.may_go))
    return FewestNodes(layout.relaxed, candidates, costs, Survive(), cordons=True) if layout.relaxed.groups else None


def _bound_by_sums(layout: Layout, goal: str, consolidation: FewestNodes | None) -> int:
    """Return a lower bound on the metric of *goal* that needs no exact solver."""
    if goal != NODES:
        return layout.least_load() if goal == LOAD else layout.least_pending()
    return layout.nodes - (round(consolidation.bound) if consolidation else int(layout.may_go.sum()))


def _solved(result: Optimum, solver: BestPlaces) -> Optimum:
    """Improve *result* with the exact solver: first its metric, then its number of moves."""
    layout, goal, result = solver.layout, result.goal, result._replace(is_exact=True)
    if result.best > result.bound:
        places, bound = solver.better_than(goal, result.best)
        result = result._replace(bound=max(result.bound, int(bound)))
        if places is not None:
            nearest = solver.nearer_than(goal, layout.figure(goal, places), layout.moves_to(places))
            result = _with(result, layout, places if nearest.places is None else nearest.places)
            if result.plan.figure == layout.figure(goal, places):
                return result._replace(fewest_moves=int(nearest.bound))
    if len(result.plan.moves) > layout.fewest_moves(goal, result.plan.figure):
        places, bound = solver.nearer_than(goal, result.plan.figure, len(result.plan.moves))
        result = (result if places is None else _with(result, layout, places))._replace(fewest_moves=int(bound))
    return result


def _with(result: Optimum, layout: Layout, places: Ints) -> Optimum:
    """Update *result* with the placement *places* and a plan towards it, where these are better."""
    goal, moved = result.goal, np.flatnonzero(places != layout.places).tolist()
    moved.sort(key=lambda pod: -layout.sizes[pod])
    groups = {int(layout.group[pod]) for pod in moved}
    is_whole = any(row in layout.keys_of_others or layout.waiting.groups[row].has_spread for row in groups)
    metric = layout.figure(goal, places)
    plan = plan_to(layout, goal, {pod: int(places[pod]) for pod in moved}, is_whole=is_whole)
    if _rank(plan) < _rank(result.plan):
        result = result._replace(plan=plan)
    if result.plan.figure <= min(result.best, metric):
        return result._replace(best=result.plan.figure, places=result.plan.places)
    if metric < result.best and passes_filters(layout, places):
        return result._replace(best=metric, places=places)
    return result


def _packed(result: Optimum, layout: Layout, consolidation: FewestNodes | None) -> Optimum:
    """Improve the best placement and the bound of *result* by repacking, which may move nearly every pod."""
    packing = None
    if consolidation:
        packing = consolidation.packing(saved=layout.nodes - result.best)
        result = result._replace(bound=max(result.bound, _bound_by_sums(layout, NODES, consolidation)))
    elif result.goal == PENDING_PODS and not result.bound:
        packing = FewestNodes(layout.waiting, (), np.ones(len(layout.may_go)), Survive(), cordons=True).packing(
            saved=-1
        )
    places = result.places if packing is None else packing.state.pod_node[layout.rows].astype(np.int64)
    return result._replace(best=layout.figure(result.goal, places), places=places)
