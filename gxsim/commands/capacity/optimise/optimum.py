"""Find the best placement for one goal, a lower bound, and the shortest plan of moves towards it.

A greedy search improves a placement of any size, and ``packing.exact_placement`` solves small ones.
"""

from collections.abc import Callable, Iterator
from typing import NamedTuple

import numpy as np

from gxsim.analysis.capacity.sizing.repacking import ConsolidationSearch, unbind_movable_pods
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fit.packing.exact_placement import ExactPlacementSolver
from gxsim.analysis.fit.packing.groups import Floats, Ints, build_packing_problem
from gxsim.analysis.fit.packing.layout import LOAD, NODES, PENDING_PODS, ROUNDING, PodLayout
from gxsim.analysis.fit.placement.movable import find_removable_nodes
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.commands.capacity.optimise.mover import Mask, MovePlan, Mover, is_reachable, plan_moves
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.plugins.pod_topology_spread import PodTopologySpread
from gxsim.kube.state import CPU, MEMORY, PENDING
from gxsim.util.progress import SIMULATE, step

# These limits keep the work proportional to the number of pods.
MAX_CONSECUTIVE_FAILURES = 16  # of nodes to empty or groups of Pending pods to place
MAX_CANDIDATES = 6  # nodes on which to free capacity for a pod, and pods to move off the fullest node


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
    now, consolidation = layout.metric(goal, layout.places), None
    if goal == NODES and layout.relaxed.groups:
        candidates, costs = np.flatnonzero(layout.removable).tolist(), np.ones(len(layout.removable))
        consolidation = ConsolidationSearch(layout.relaxed, candidates, costs, FailureTolerance(), cordons=True)
    bound = _simple_bound(layout, goal, consolidation)
    return now, bound if bound <= now else 0, consolidation


def _rank(plan: MovePlan) -> tuple[int, int]:
    """Return a sort key for plans: the lowest metric first, then the fewest moves."""
    return plan.metric, len(plan.moves)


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
        if places is not None:
            result = _merge_placement(result, layout, places)
        result = result._replace(fewest_moves=int(bound))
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


class MoveSearch:
    """Greedy search for pod moves.

    No pod leaves a topology domain in which another pod's affinity or spread needs it.
    """

    def __init__(self, layout: PodLayout):
        self.layout, self.mover = layout, Mover(layout)
        self._nodes = NodeTable(self.mover.state)

    def find_targets(self, goal: str, bound: int, progress: Callable[[int], None]) -> dict[int, int]:
        """Search until the metric of *goal* reaches *bound* or stops improving.

        Return each moved pod's new node, in order.

        *progress* is called with the metric before each step.
        """
        layout, mover = self.layout, self.mover
        steps = {NODES: self._empty_nodes, LOAD: self._balance_load}.get(goal, self._place_pending)()
        while (metric := layout.metric(goal, mover.places, mover.used)) > bound and next(steps, False):
            progress(metric)
        last = {move.pod: number for number, move in enumerate(mover.moves)}
        return {pod: int(mover.places[pod]) for pod in sorted(last, key=last.__getitem__)}

    # ---- one generator per goal, which yields True after each improvement ---------------------------------------

    def _empty_nodes(self) -> Iterator[bool]:
        """Empty nodes one at a time, starting with those that have few and small pods. Yield True after each."""
        layout, mover, failures = self.layout, self.mover, 0
        places, nodes = layout.places + 1, len(layout.removable) + 1
        pods, sizes = np.bincount(places, minlength=nodes)[1:], np.bincount(places, layout.sizes, nodes)[1:]
        for node in np.flatnonzero(layout.emptied(layout.places)).tolist():
            mover.cordon(node)
        for node in np.lexsort((-np.arange(len(pods)), pods, sizes)).tolist():
            if not layout.removable[node] or mover.cordoned[node]:
                continue
            before = len(mover.moves)
            mover.cordon(node)
            if all(self._move_to_best_fit(pod) or self._move_by_displacing(pod) for pod in self._pods_on(node)):
                failures = 0
                yield True
                continue
            mover.undo(before)
            mover.uncordon(node)
            if (failures := failures + 1) >= MAX_CONSECUTIVE_FAILURES:
                return

    def _place_pending(self) -> Iterator[bool]:
        """Place the Pending pods, smallest first, moving other pods if necessary. Yield True after each."""
        layout, failed_groups, failures = self.layout, set[int](), 0
        for pod in sorted(np.flatnonzero(layout.places == PENDING).tolist(), key=layout.sizes.__getitem__):
            if layout.group[pod] in failed_groups or not self.mover.allowed(pod).any():
                continue
            if self._move_to_best_fit(pod) or self._move_by_displacing(pod, also_larger=True):
                failures = 0
                yield True
                continue
            failed_groups.add(layout.group[pod])
            if (failures := failures + 1) >= MAX_CONSECUTIVE_FAILURES:
                return

    def _balance_load(self) -> Iterator[bool]:
        """Repeatedly move the pod that best relieves the fullest node, displacing smaller pods if necessary.

        Yield True after each move, and stop when none helps.
        """
        layout, mover = self.layout, self.mover
        for _ in range(len(layout.rows)):
            loads = layout.loads(mover.used)
            node, column = map(int, np.unravel_index(loads.argmax(), loads.shape))
            pods = [pod for pod in self._pods_on(node) if layout.requests[pod, (CPU, MEMORY)[column]]]
            # By pod: each node's load if it gets the pod, and the higher load of source and best target.
            target_loads, peak_load = dict[int, Floats](), dict[int, float]()
            for pod in pods:
                shares = 100 * layout.requests[pod, [CPU, MEMORY]] / layout.allocatable
                target_loads[pod] = np.maximum(*(loads + shares).T)
                min_load = target_loads[pod][mover.allowed(pod)].min(initial=np.inf)
                peak_load[pod] = max(min_load, (loads[node] - shares[node]).max())
            pods.sort(key=peak_load.__getitem__)
            if not any(self._move(pod, target_loads[pod], target_loads[pod] < loads.max() - ROUNDING) for pod in pods):
                mover.free = layout.free_below(loads.max())
                if not any(self._move_by_displacing(pod) for pod in pods[:MAX_CANDIDATES]):
                    return
            yield True

    # ---- one pod ------------------------------------------------------------------------------------------------

    def _pods_on(self, node: int) -> list[int]:
        """Return the movable pods on *node*, the largest first."""
        return sorted(np.flatnonzero(self.mover.places == node).tolist(), key=lambda pod: -self.layout.sizes[pod])

    def _move_to_best_fit(self, pod: int, among: Mask | None = None) -> bool:
        """Move *pod* to the best-fitting node in the mask *among*, preferring one without a pod of its group.

        Return False if no node accepts it.
        """
        layout, mover = self.layout, self.mover
        spare = (layout.problem.free - mover.used - layout.requests[pod])[:, [CPU, MEMORY]] / layout.allocatable
        costs, others = spare[:, 0] ** 2 + spare[:, 1] ** 2, mover.places[layout.group == layout.group[pod]]
        costs[others[others != PENDING]] += 2
        return self._move(pod, costs, among)

    def _move(self, pod: int, costs: Floats, among: Mask | None) -> bool:
        """Move *pod* to the feasible node in the mask *among* with the lowest *costs*.

        Return False if there is none.
        """
        mover, source = self.mover, int(self.mover.places[pod])
        if among is not None and not (among & mover.with_capacity(pod)).any():
            return False

        def cheapest(nodes: Mask) -> int:
            nodes = nodes & self._safe_targets(pod, source) & (True if among is None else among)
            return int(np.where(nodes, costs, np.inf).argmin()) if nodes.any() else PENDING

        return mover.move(pod, cheapest)

    def _safe_targets(self, pod: int, source: int) -> Mask | bool:
        """Return a mask of the nodes that *pod* can move to from *source* without breaking an affinity or spread there.

        Return True if every node is allowed.
        """
        if source == PENDING:
            return True
        mover, group = self.mover, int(self.layout.group[pod])
        has_spread = self.layout.problem.groups[group].has_spread
        spread = mover.framework.prepared(mover.rows[pod], PodTopologySpread.name) if has_spread else None
        keys = {*self.layout.dependent_topology_keys.get(group, ())}
        for rule, _, _, layout, counts in spread.hard if spread else ():
            if layout.codes[source] >= 0 and counts[:-1].max() - counts[layout.codes[source]] > rule.max_skew:
                keys.add(rule.topology_key)
        codes = [self._nodes.topology(key).codes for key in keys]
        return np.asarray(np.all([domains == domains[source] for domains in codes], axis=0)) if codes else True

    def _move_by_displacing(self, pod: int, *, also_larger: bool = False) -> bool:
        """Move *pod* to a node after moving smaller pods off it (any pods if *also_larger*).

        Return False if that fails.
        """
        layout, mover = self.layout, self.mover
        lacking = mover.used + layout.requests[pod] - mover.free
        shares = (np.maximum(lacking, 0) / np.maximum(layout.problem.free, 1)).sum(axis=1)
        allowed = np.flatnonzero(mover.allowed(pod))
        for node in allowed[np.argsort(shares[allowed], kind="stable")[:MAX_CANDIDATES]].tolist():
            before, is_target = len(mover.moves), np.arange(len(shares)) == node
            others = [other for other in self._pods_on(node) if also_larger or layout.sizes[other] < layout.sizes[pod]]
            enough = [other for other in others[::-1] if (layout.requests[other] >= lacking[node]).all()]
            for other in dict.fromkeys((*enough, *others)):
                if self._move_to_best_fit(other) and self._move_to_best_fit(pod, is_target):
                    return True
            mover.undo(before)
        return False


def measure_optimality_gap(placed: Placed) -> dict[str, float]:
    """Return the ``OPTIMALITY_METRICS`` of *placed*. Unlike ``optimise``, this ignores whether a pod may be evicted."""
    state, unbound_state = placed.state, unbind_movable_pods(placed.case)
    nodes = {state.pod_key(pod): int(state.pod_node[pod]) for pod in np.flatnonzero(state.pod_active).tolist()}
    for pod in unbound_state.pending_pods():
        if unbound_state.pod_key(pod) not in nodes or unbound_state.template_of(pod).scheduling_gates:
            unbound_state.delete(pod)
    bound = unbound_state.bound_pods().tolist()
    removable = find_removable_nodes(
        unbound_state, placed.case.model, (pod for pod in bound if not belongs_to_node(unbound_state, pod))
    )
    places = {pod: nodes[unbound_state.pod_key(pod)] for pod in unbound_state.pending_pods()}
    layout = PodLayout(build_packing_problem(unbound_state, placed.case.profile), places, removable)
    goals = {"nodes_above_best": NODES, "pending_above_best": PENDING_PODS}
    return {name: layout.metric(goal, layout.places) - lower_bound(layout, goal) for name, goal in goals.items()}
