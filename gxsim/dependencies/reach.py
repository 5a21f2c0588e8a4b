"""What single pods reach while one partition lasts: a pod of a Service that has what it needs, or a majority."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.dependencies.graph import GROUP, SERVICE, Dependency, Vertex, grouped
from gxsim.dependencies.own_states import OwnStates
from gxsim.dependencies.states import FAILS, WORKING, WORKS, Steps
from gxsim.kernels.intervals import at
from gxsim.model.needs import ANSWER
from gxsim.state.degradation import OUTSIDE, Degradation

Mask = NDArray[np.bool_]


class Places(NamedTuple):
    """(processes,) the node and the pod of each; ``OUTSIDE`` for none."""

    node: NDArray
    pod: NDArray


def together(cut: Degradation, some: Places, others: Places) -> Mask:
    """(some, others) True where *cut* acts neither on a call nor on its answer."""
    near, far = (some.node[:, None], some.pod[:, None]), (others.node[None], others.pod[None])
    return ~(cut.meets(*near, *far) | cut.meets(*far, *near)) | ((near[1] == far[1]) & (near[1] != OUTSIDE))


def served_by_majority(cut: Degradation, callers: Places, members: Places, up: Mask, needed: int) -> Mask:
    """(callers, times) whether each reaches a member that reaches *needed* ones, of those *up* (members, times).

    A caller that is a member itself counts on its own majority only.
    """
    has_majority = up & (together(cut, members, members).astype(int) @ up >= needed)
    itself = (callers.pod[:, None] == members.pod[None]) & (callers.pod[:, None] != OUTSIDE)
    asks = np.where(itself.any(axis=1, keepdims=True), itself, together(cut, callers, members))
    return asks.astype(int) @ has_majority > 0


class Reach:
    """Which pods have what they need at each of ``times_s``, as far as *cut* decides that."""

    def __init__(self, own: OwnStates, cut: Degradation):
        self.own, self.graph, self.cut = own, own.graph, cut
        serving = own.timeline.changes("pod_serving")
        changes_s = np.union1d(serving.times_s, own.timeline.changes("node_down").times_s)
        self.times_s = np.append(cut.begin_s, changes_s[(changes_s > cut.begin_s) & (changes_s < cut.end_s)])
        self.serving = np.array([own.timeline.at("pod_serving", time_s) > 0 for time_s in self.times_s]).T
        self.usable = self.serving.copy()  # (pods, times) it serves, and reaches all that it is certain to need
        while self._narrow():  # from all downwards: a cycle of needs does not fail by itself
            pass

    def severed(self, callers: Sequence[int], dependency: Dependency, *, directly: bool = False) -> Steps:
        """It fails while some of *callers* serve, and the cut keeps each from the target of *dependency*.

        Unless it does so *directly*, it may also leave them only pods of the target that lack what they need.
        """
        pods = np.array(callers, np.intp)
        has, calling = self._has(pods, dependency, self.serving if directly else self.usable), self.serving[pods]
        fails = calling.any(axis=0) & ~(has & calling).any(axis=0)
        if not fails.any():
            return WORKING
        times_s, states = np.append(self.times_s, self.cut.end_s), np.append(np.where(fails, FAILS, WORKS), WORKS)
        return Steps.of(times_s[np.isfinite(times_s)], states[np.isfinite(times_s)])

    def _narrow(self) -> bool:
        """Ask the needs of all pods once more; returns whether one is usable at fewer times."""
        before = int(self.usable.sum())
        for workload in self.graph.workloads:
            needs = [d for d in self.graph.needs(workload) if d.is_certain and d.as_need_to_answer().kind == ANSWER]
            pods = np.array(self.own.pods(workload) if needs else (), np.intp)
            for group in grouped(needs):
                enough = min(group[0].enough, len(group)) if group[0].group else 1
                self.usable[pods] &= np.sum([self._has(pods, need, self.usable) for need in group], axis=0) >= enough
        return int(self.usable.sum()) < before

    def _has(self, pods: NDArray, dependency: Dependency, usable: Mask) -> Mask:
        """(pods, times) False where the cut is why a pod lacks the target; what fails for all is not its doing."""
        target, names = self.graph.called(dependency)
        if target.kind == GROUP and (target in self.own.groups or target in self.own.stores):
            return self._has_majority(pods, target)
        behind = self.own.pods(target) if target.kind == SERVICE else []
        named = [pod for pod in behind if self.own.state.pod_names[pod] in names]
        called = np.array(named or behind, np.intp)
        reached = together(self.cut, self._places(pods), self._places(called)).astype(int) @ usable[called] > 0
        return reached | ~usable[called].any(axis=0)

    def _has_majority(self, pods: NDArray, group: Vertex) -> Mask:
        nodes, rows = self.own.nodes(group), np.array(self.own.pods(group), np.intp)
        members, up = self._places(rows), self.serving[rows]
        if nodes:
            members = Places(np.array([self.own.state.node_index[n.name] for n in nodes]), np.full(len(nodes), OUTSIDE))
            up = np.array([self.own(node).at(self.times_s) != FAILS for node in nodes])
        votes, outside = self.own.votes(group), self.own.groups[group].outside if nodes else 0
        is_lost_anyway = at(votes.times_s, votes.up, self.times_s) < votes.needed
        return served_by_majority(self.cut, self._places(pods), members, up, votes.needed - outside) | is_lost_anyway

    def _places(self, pods: NDArray) -> Places:
        return Places(self.own.state.pod_node[pods], pods)
