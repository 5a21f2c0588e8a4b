"""What single pods reach while one partition lasts: a pod of a Service that has what it needs, or a majority.

The same rules hold for a moment of the clock and for a whole run.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.dependencies.graph import SERVICE, Dependency, Graph, Vertex, grouped
from gxsim.model.needs import ANSWER
from gxsim.state import ClusterState
from gxsim.state.degradation import OUTSIDE, Degradation

Mask = NDArray[np.bool_]


class Places(NamedTuple):
    """(processes,) the node and the pod of each; ``OUTSIDE`` for none."""

    node: NDArray
    pod: NDArray


class Voters(NamedTuple):
    """The members of a consensus group in the cluster, (members, times) when each is *up*, and how many must be."""

    members: Places
    up: Mask
    needed: int


class Moments(NamedTuple):
    """The pods of *state* at some times: (pods, times) when each is *serving*, and which are those of an object."""

    state: ClusterState
    serving: Mask
    pods: Callable[[Vertex], Sequence[int] | NDArray]
    voters: Callable[[Vertex], Voters | None]

    def places(self, pods: NDArray) -> Places:
        return Places(self.state.pod_node[pods], pods)


class Reach:
    """Which pods have what they need at some *moments*, as far as *cut* decides; of *workloads* their needs count."""

    def __init__(self, graph: Graph, cut: Degradation, moments: Moments, workloads: Iterable[Vertex]):
        self.graph, self.cut, self.moments, self._workloads = graph, cut, moments, list(workloads)
        self.usable = moments.serving.copy()  # (pods, times) it serves, and reaches all that it is certain to need
        while self._narrow():  # from all downwards: a cycle of needs does not fail by itself
            pass

    def severs(self, callers: Sequence[int] | NDArray, dependency: Dependency, *, directly: bool = False) -> Mask:
        """(times,) whether some of *callers* serve, and the cut keeps each of those from the target of *dependency*."""
        pods = np.array(callers, np.intp)
        calling = self.moments.serving[pods]
        has_way = np.any(self.has(pods, dependency, directly=directly) & calling, axis=0)
        return np.asarray(calling.any(axis=0) & ~has_way)

    def has(self, pods: NDArray, dependency: Dependency, *, directly: bool = False) -> Mask:
        """(pods, times) False where the cut is why a pod lacks the target; what fails for all is not its doing.

        Unless it does so *directly*, it may also leave a pod only such pods of the target as lack what they need.
        """
        moments, (target, names) = self.moments, self.graph.called(dependency)
        if (voters := moments.voters(target)) is not None:
            return self._has_majority(moments.places(pods), voters)
        behind = moments.pods(target) if target.kind == SERVICE else []
        called = np.array([pod for pod in behind if moments.state.pod_names[pod] in names] or behind, np.intp)
        answering = (moments.serving if directly else self.usable)[called]
        reached = self._together(moments.places(pods), moments.places(called)).astype(int) @ answering > 0
        return reached | ~moments.serving[called].any(axis=0)

    def _narrow(self) -> bool:
        """Ask the needs of all pods once more; returns whether one is usable at fewer times."""
        before = int(self.usable.sum())
        for workload in self._workloads:
            needs = [d for d in self.graph.needs(workload) if d.is_certain and d.kind == ANSWER]
            pods = np.array(self.moments.pods(workload) if needs else (), np.intp)
            for group in grouped(needs):
                enough = min(group[0].enough, len(group)) if group[0].group else 1
                self.usable[pods] &= np.sum([self.has(pods, need) for need in group], axis=0) >= enough
        return int(self.usable.sum()) < before

    def _has_majority(self, callers: Places, voters: Voters) -> Mask:
        """Whether each caller reaches a member that reaches a majority; one that is a member counts on itself."""
        members, up = voters.members, voters.up
        has_majority = self._together(members, members).astype(int) @ up >= voters.needed
        itself = (callers.pod[:, None] == members.pod[None]) & (callers.pod[:, None] != OUTSIDE)
        through_another = self._together(callers, members).astype(int) @ (has_majority & up) > 0
        has = np.where(itself.any(axis=1, keepdims=True), itself.astype(int) @ has_majority > 0, through_another)
        return has | (up.sum(axis=0) < max(voters.needed, 1))

    def _together(self, some: Places, others: Places) -> Mask:
        """(some, others) True where the cut acts neither on a call nor on its answer."""
        near, far = (some.node[:, None], some.pod[:, None]), (others.node[None], others.pod[None])
        apart = self.cut.meets(*near, *far) | self.cut.meets(*far, *near)
        return ~apart | ((near[1] == far[1]) & (near[1] != OUTSIDE))
