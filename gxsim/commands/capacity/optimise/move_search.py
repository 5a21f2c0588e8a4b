"""Greedily find a few moves that improve a placement of any size. ``packing.exact_placement`` solves small ones."""

from collections.abc import Callable, Iterator

import numpy as np

from gxsim.analysis.fit.packing.groups import Floats
from gxsim.analysis.fit.packing.layout import LOAD, NODES, ROUNDING, PodLayout
from gxsim.commands.capacity.optimise.mover import Mask, Mover
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.plugins.pod_topology_spread import PodTopologySpread
from gxsim.kube.state import CPU, MEMORY, PENDING

# These limits keep the work proportional to the number of pods.
MAX_CONSECUTIVE_FAILURES = 16  # of nodes to empty or groups of Pending pods to place
MAX_CANDIDATES = 6  # nodes on which to free capacity for a pod, and pods to move off the fullest node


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
