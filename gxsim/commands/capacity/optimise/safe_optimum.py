"""Keep an optimum from using up the capacity for a node failure, or stacking a quorum or all of cluster DNS.

As in ``size``, nodes that an autoscaler would add after the failure do not count, because pods have to wait for them.
"""

from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import NodeDisruption
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.packing.groups import Ints
from gxsim.analysis.fit.packing.layout import NODES, PENDING_PODS, PodLayout
from gxsim.analysis.fit.placement.movable import MovablePods, find_movable_pods
from gxsim.analysis.fit.sampling import MAX_CHECKED_FAILURES, FailureTolerance, enumerate_failures
from gxsim.commands.capacity.optimise.mover import MovePlan, Mover
from gxsim.commands.capacity.optimise.optimum import Optimum, find_optimum
from gxsim.kube.scheduler import Framework, trial_state
from gxsim.kube.state import PENDING, pod_workload_key
from gxsim.simulation.dependencies.single_points import SinglePoints
from gxsim.simulation.reasons import Reason, ReasonCode


class WorstFailure(NamedTuple):
    """A failure of ``node`` that leaves more pods ``pending`` after the moves than ``before``, of ``workloads``."""

    node: str
    pending: int
    before: int
    workloads: frozenset[str] = frozenset()


class FailureCapacity:
    """Compares other placements with the current one in *layout*, by the pods that a node failure leaves Pending."""

    def __init__(self, layout: PodLayout):
        self._layout = layout

    def list_worse_failures(self, layout: PodLayout, places: Ints, goal: str) -> Iterator[WorstFailure]:
        """Yield the node failures that are worse with the pods of *layout* at *places*.

        For the *goal* ``nodes``, the emptied nodes are removed first. Moves shift pods between the nodes whose failure
        lacks capacity today, so each of those may become as bad as the worst of them.
        """
        removed = np.flatnonzero(layout.emptied(places)).tolist() if goal == NODES else []
        if goal != PENDING_PODS:  # The moves are not to blame for a Pending pod that fits anyway.
            places = np.where(layout.places == PENDING, PENDING, places)
        if not removed and np.array_equal(places, layout.places):
            return
        for shortage in _list_shortages(layout, places, removed):
            before = max(self._pending_today.values()) if shortage.lost in self._pending_today else 0
            if len(shortage.pods) > before:
                workloads = frozenset(pod_workload_key(shortage.state, pod) for pod in shortage.pods)
                yield WorstFailure(shortage.lost, len(shortage.pods), before, workloads)

    @cached_property
    def _pending_today(self) -> dict[str, int]:
        return {
            shortage.lost: len(shortage.pods) for shortage in _list_shortages(self._layout, self._layout.places, [])
        }


def choose_spare_node(layout: PodLayout, places: Ints, failure: WorstFailure) -> int:
    """Choose which of the nodes that are empty at *places* is kept for the Pending pods of *failure*.

    That is the largest one that they may use, and among equals the one that would take the most moves to empty.
    """
    state = trial_state(layout.problem.state)  # in which no movable pod takes up a node
    framework, is_usable = Framework(state, layout.problem.profile), np.zeros(len(layout.removable), bool)
    samples = {pod_workload_key(state, pod): pod for pod in np.flatnonzero(state.pod_active).tolist()}
    for workload in failure.workloads:
        is_usable |= framework.feasible(samples[workload])
    sizes = (layout.allocatable / layout.allocatable.mean(axis=0)).sum(axis=1)

    def rank(node: int) -> tuple[bool, float, int]:
        return is_usable[node], sizes[node], int(np.count_nonzero(layout.places == node))

    return max(np.flatnonzero(layout.emptied(places)).tolist(), key=rank)


def _list_shortages(layout: PodLayout, places: Ints, removed: list[int]) -> Iterator[PendingPods]:
    """Yield the Pending pods after each node failure, with the pods at *places* and without the nodes *removed*."""
    state, profile = Mover(layout, places).state, layout.problem.profile
    for pod in np.flatnonzero(state.pod_exists & np.isin(state.pod_node, [PENDING, *removed])).tolist():
        state.delete(pod)
    for node in removed:
        state.remove_node(node)
    failures = enumerate_failures(state, FailureTolerance(nodes=1), MAX_CHECKED_FAILURES)
    yield from FitChecker(state, profile, NodeDisruption.DRAIN).find_shortages(failures)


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
    for places in filter(pods.layout.count_moves, (optimum.plan.places, optimum.places)):
        nodes = pods.nodes_at(points.state, places)
        for point in filter(points.is_critical, points.find_new_node_points(nodes)):
            code = ReasonCode.MOVE_STACKS_QUORUM if points.breaks_quorum(point) else ReasonCode.MOVE_STACKS_DNS
            moved = [pod for pod in point.pods if nodes[pod] != points.state.pod_node[pod]]
            unsafe |= dict.fromkeys(moved, Reason(code))
    return unsafe
