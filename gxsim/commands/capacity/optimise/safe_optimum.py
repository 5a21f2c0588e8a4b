"""Keep an optimum from using up the capacity for a node failure, or stacking a quorum or all of cluster DNS."""

from collections.abc import Mapping
from typing import NamedTuple

import numpy as np

from gxsim.analysis.fit.packing.groups import Ints
from gxsim.analysis.fit.packing.layout import NODES, PENDING_PODS
from gxsim.analysis.placement.movable import MovablePods, find_movable_pods
from gxsim.analysis.runs.runner import SimulationStart
from gxsim.commands.capacity.optimise.failure_capacity import FailureCapacity, WorstFailure, choose_spare_node
from gxsim.commands.capacity.optimise.mover import MovePlan
from gxsim.commands.capacity.optimise.optimum import Optimum, find_optimum
from gxsim.simulation.dependencies.single_points import SinglePoints
from gxsim.simulation.reasons import Reason, ReasonCode


class SafeOptimum(NamedTuple):
    """An ``optimum``, and the ``pods`` that may move to reach it.

    It ``keeps_failure_capacity`` if a better one was given up because a node failure would leave more pods Pending.
    """

    pods: MovablePods
    optimum: Optimum
    keeps_failure_capacity: bool = False


def find_safe_optimum(
    start: SimulationStart,
    points: SinglePoints,
    capacity: FailureCapacity,
    pods: MovablePods,
    goal: str,
    held: Mapping[str, str],
) -> SafeOptimum:
    """Optimise *pods* for *goal*, and try again with fewer choices until the result is safe.

    A pod whose move creates a critical single point of failure is pinned. A node whose *capacity* a node failure needs
    is not emptied. *held* are the workloads that *pods* already leaves out. The bound stays that of all *pods*.
    """

    def find_worse_failure(places: Ints) -> WorstFailure | None:
        if goal == PENDING_PODS:  # Pods that are Pending now come before those that a failure would leave so.
            return None
        return next(capacity.list_worse_failures(pods.layout, places, goal), None)

    optimum = find_optimum(pods.layout, goal)
    bound, removable, is_limited = optimum.bound, pods.layout.removable, False
    pinned: dict[int, Reason] = {}
    while True:
        if unsafe := _find_unsafe_moves(points, pods, optimum):
            pinned |= unsafe
            pods = find_movable_pods(start, held, pinned)
        elif (failure := find_worse_failure(optimum.plan.places)) is None:
            break
        elif goal == NODES and pods.layout.emptied(optimum.plan.places).any():
            # Only these nodes remain candidates. Otherwise the search would empty another in place of the spare one.
            removable, is_limited = pods.layout.emptied(optimum.plan.places), True
            removable[choose_spare_node(pods.layout, optimum.plan.places, failure)] = False
        else:
            no_moves = MovePlan([], pods.layout.places, optimum.now, [])
            optimum, is_limited = optimum._replace(plan=no_moves, fewest_moves=0), True
            break
        pods = pods._replace(layout=pods.layout.with_removable(pods.layout.removable & removable))
        optimum = find_optimum(pods.layout, goal)
    if not np.array_equal(optimum.places, optimum.plan.places) and find_worse_failure(optimum.places):
        optimum, is_limited = optimum._replace(best=optimum.plan.metric, places=optimum.plan.places), True
    return SafeOptimum(pods, optimum._replace(bound=min(optimum.bound, bound)), is_limited)


def _find_unsafe_moves(points: SinglePoints, pods: MovablePods, optimum: Optimum) -> dict[int, Reason]:
    """Return the pods that the plan or the best placement moves into a critical single point, with the reason."""
    unsafe: dict[int, Reason] = {}
    for places in (optimum.plan.places, optimum.places):
        unsafe |= _find_stacked_pods(points, pods, places)
    return unsafe


def _find_stacked_pods(points: SinglePoints, pods: MovablePods, places: Ints) -> dict[int, Reason]:
    if not pods.layout.count_moves(places):
        return {}
    nodes = pods.nodes_at(points.state, places)
    stacked: dict[int, Reason] = {}
    for point in points.find_new_node_points(nodes):
        if points.is_critical(point):
            code = ReasonCode.MOVE_STACKS_QUORUM if points.breaks_quorum(point) else ReasonCode.MOVE_STACKS_DNS
            moved = [pod for pod in point.pods if nodes[pod] != points.state.pod_node[pod]]
            stacked |= dict.fromkeys(moved, Reason(code))
    return stacked
