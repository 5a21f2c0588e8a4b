"""Move pods one at a time, checking each move against the scheduler's filters, without simulating time."""

from collections.abc import Callable, Mapping
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.packing.groups import Ints
from gxsim.analysis.fit.packing.layout import NODES, PodLayout
from gxsim.analysis.fit.placer import recreate
from gxsim.kube.scheduler import Framework, trial_state
from gxsim.kube.scheduler.plugins.node_unschedulable import CORDON
from gxsim.kube.scheduler.plugins.priority_sort import sorted_queue
from gxsim.kube.state import PENDING

Mask = NDArray[np.bool_]
NodeChooser = Callable[[Mask], int]  # picks one of the feasible nodes, or PENDING for none
MAX_DETOURS = 20  # temporary moves that break a deadlock between pods that need each other's capacity


class Move(NamedTuple):
    """The eviction of a layout's ``pod`` from the node ``source``, with its replacement going to ``target``."""

    pod: int
    source: int
    target: int


class MovePlan(NamedTuple):
    """A sequence of ``moves``, the resulting node of each pod (``places``), and the goal's ``metric`` there.

    The nodes in ``cordoned`` stay cordoned throughout. If ``is_steered``, all nodes except the target are also cordoned
    during each move. Otherwise the scheduler picks the targets by itself.
    """

    moves: list[Move]
    places: Ints
    metric: int
    cordoned: list[int]
    is_steered: bool = False


def choose_node(node: int) -> NodeChooser:
    """Return a callback for ``Mover.move`` that always picks *node*, whichever nodes are feasible."""
    return lambda _: node


class Mover:
    """A mutable copy of a layout's cluster that records ``moves``. It starts at *places*, or at the current placement.

    ``places`` has the node of each movable pod. ``used`` and ``free`` have shape (nodes, resources) and hold those
    pods' requests and the capacity available to them. A search may lower ``free``.
    """

    def __init__(self, layout: PodLayout, places: Ints | None = None):
        """Copy the state of *layout* and bind each movable pod to its node in *places* (default: its current node)."""
        self.layout, self.state, self.rows = layout, trial_state(layout.problem.state), [*layout.rows]
        self.places = (layout.places if places is None else places).copy()
        self.used, self.moves = layout.used(self.places), list[Move]()
        self.cordoned, self.free = np.zeros(len(layout.removable), bool), layout.problem.free
        if len(pods := np.flatnonzero(self.places != PENDING)):
            self.state.bind_all([self.rows[pod] for pod in pods.tolist()], self.places[pods].tolist())
        self.framework = Framework(self.state, layout.problem.profile)

    def cordon(self, node: int) -> None:
        """Cordon and taint *node*, so that no pod is moved to it."""
        self.cordoned[node] = True
        if not self.layout.problem.state.unschedulable[node]:
            self.state.cordon(node)
            self.state.taint(node, CORDON)

    def uncordon(self, node: int) -> None:
        """Undo ``cordon``. A node that was cordoned in the input stays so."""
        self.cordoned[node] = False
        if not self.layout.problem.state.unschedulable[node]:
            self.state.uncordon(node)
            self.state.untaint(node, CORDON.key, CORDON.effect)

    def allowed(self, pod: int) -> Mask:
        """Return a mask of the other uncordoned nodes that would accept *pod* if they had no movable pods."""
        allowed = self.layout.problem.groups[self.layout.group[pod]].allowed & ~self.cordoned
        if self.places[pod] != PENDING:
            allowed[self.places[pod]] = False
        return allowed

    def with_capacity(self, pod: int) -> Mask:
        """Return a mask of the allowed nodes that currently have capacity for *pod*."""
        nodes, free, requests = self.allowed(pod), self.free, self.layout.requests[pod]
        for resource in requests.nonzero()[0].tolist():
            nodes &= self.used[:, resource] + requests[resource] <= free[:, resource]
        return nodes

    def move(self, pod: int, choose: NodeChooser) -> bool:
        """Evict *pod* and bind its replacement to the node that *choose* picks.

        If that fails, change nothing and return False.
        """
        source, nodes = int(self.places[pod]), self.with_capacity(pod)
        if not nodes.any():
            return False
        self.evict(pod)
        nodes &= self.framework.feasible(self.rows[pod])
        target = choose(nodes) if nodes.any() else PENDING
        if target == PENDING or not nodes[target]:
            self.bind(pod, source, is_back=True)
            return False
        self.bind(pod, target)
        if source != PENDING:
            self.moves.append(Move(pod, source, target))
        return True

    def undo(self, moves: int) -> None:
        """Revert all moves after the first *moves* ones."""
        while len(self.moves) > moves:
            pod, source, _ = self.moves.pop()
            self.evict(pod)
            self.bind(pod, source, is_back=True)

    def evict(self, pod: int) -> None:
        """Evict *pod*, leaving its replacement Pending."""
        if self.places[pod] != PENDING:
            self.used[self.places[pod]] -= self.layout.requests[pod]
            self.rows[pod], self.places[pod] = recreate(self.state, self.rows[pod]), PENDING

    def bind(self, pod: int, node: int, *, is_back: bool = False) -> None:
        """Bind the Pending *pod* to *node*. If it returns to its old node (*is_back*), volume binding is skipped."""
        if node != PENDING:
            (self.state.bind if is_back else self.framework.bind)(self.rows[pod], node)
            self.used[node] += self.layout.requests[pod]
            self.places[pod] = node

    def scheduler_choice(self, pod: int) -> NodeChooser:
        """Return a callback for ``move`` that picks the node which the scheduler would pick for *pod*."""
        return lambda _: self.framework.decide(self.rows[pod]).node

    def place_pending(self) -> None:
        """Schedule the Pending pods that fit now, in queue order."""
        pods = {self.rows[pod]: pod for pod in np.flatnonzero(self.places == PENDING).tolist()}
        failed_groups = set[int]()
        for pod in (pods[row] for row in sorted_queue(self.state, pods)) if pods else ():
            group = self.layout.group[pod]
            if group not in failed_groups and not self.move(pod, self.scheduler_choice(pod)):
                failed_groups.add(group)


def plan_moves(
    layout: PodLayout, goal: str, targets: Mapping[int, int], *, is_steered: bool = True, is_whole: bool = False
) -> MovePlan:
    """Order the moves of pods to their *targets* so that each fits, and cut the plan where *goal* is best met.

    *targets* maps pods to nodes. Pending pods are scheduled as soon as they fit. Unless *is_steered*, the scheduler
    also picks the node of each moved pod. With *is_whole*, the plan has all moves or none, because a part of them could
    separate pods that belong together.
    """
    mover, places = Mover(layout), layout.places.copy()
    places[[*targets]] = [*targets.values()]
    for node in np.flatnonzero(layout.emptied(places)).tolist() if goal == NODES else ():
        mover.cordon(node)

    def plan() -> MovePlan:
        metric = layout.metric(goal, mover.places, mover.used)
        cordoned = np.flatnonzero(mover.cordoned & layout.emptied(mover.places)).tolist()
        return MovePlan([*mover.moves], mover.places.copy(), metric, cordoned, is_steered)

    mover.place_pending()
    initial = best = plan()
    detours = set[int]()

    def try_move(pod: int, choose: NodeChooser) -> bool:
        nonlocal best
        if is_done := mover.move(pod, choose):
            mover.place_pending()
            if layout.metric(goal, mover.places, mover.used) < best.metric:
                best = plan()
        return is_done

    def to_target(pod: int) -> NodeChooser:
        return choose_node(targets[pod]) if is_steered else mover.scheduler_choice(pod)

    remaining = [pod for pod, node in targets.items() if layout.places[pod] not in (PENDING, node)]
    while remaining:
        attempted, remaining = remaining, [pod for pod in remaining if not try_move(pod, to_target(pod))]
        if len(remaining) == len(attempted):
            others = (pod for pod in remaining if is_steered and pod not in detours and len(detours) < MAX_DETOURS)
            if (pod := next((pod for pod in others if try_move(pod, mover.scheduler_choice(pod))), None)) is None:
                break
            detours.add(pod)
            remaining = [pod for pod in remaining if mover.places[pod] != targets[pod]]
    if is_whole:
        return initial if remaining else plan()
    return best


def is_reachable(layout: PodLayout, places: Ints) -> bool:
    """Return True if the scheduler's filters let every pod move to its node in *places*, in some order.

    All pods that move are evicted at once beforehand.
    """
    mover, remaining = Mover(layout), np.flatnonzero(places != layout.places).tolist()
    for pod in remaining:
        mover.evict(pod)
    while remaining:
        attempted = remaining
        remaining = [pod for pod in attempted if not mover.move(pod, choose_node(int(places[pod])))]
        if len(remaining) == len(attempted):
            return False
    return True
