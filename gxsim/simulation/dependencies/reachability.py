"""Reachability of dependencies for individual pods, across a partition or under NetworkPolicies.

A pod reaches a Service if it reaches a backend whose own dependencies are met. It reaches a consensus group if it
reaches a member with quorum. The same code serves one instant and a whole run.
"""

from collections.abc import Callable, Container, Iterable, Sequence
from typing import NamedTuple, Protocol

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.netpol.connections import NetworkPolicies
from gxsim.kube.netpol.peers import NetworkPeer
from gxsim.kube.state import ENDPOINT_READY, NO_ENDPOINT, ClusterState
from gxsim.kube.state.degradation import OUTSIDE, Degradation
from gxsim.model.k8s.cluster import Service
from gxsim.model.spec.dependencies import ANSWER
from gxsim.simulation.dependencies.connections import Connections
from gxsim.simulation.dependencies.graph import DNS, SERVICE, Dependency, Graph, Vertex, split_into_groups
from gxsim.simulation.dependencies.propagation import FAILS

Mask = NDArray[np.bool_]


class ProcessLocations(NamedTuple):
    """The node row and pod row of each of several processes; ``OUTSIDE`` if it has no node or no pod."""

    node: NDArray
    pod: NDArray


class Voters(NamedTuple):
    """A consensus group's in-cluster members, a (members, times) mask of when each is *up*, and how many must be."""

    members: ProcessLocations
    up: Mask
    needed: int


class PodSamples(NamedTuple):
    """The pods of *state* at several sample times.

    *serving* is a (pods, times) mask. *pods* and *voters* look up the pod rows and voters of a vertex. *listed* returns
    when a Service sends traffic to some of its pods; if it is None, the Service always does.
    """

    state: ClusterState
    serving: Mask
    pods: Callable[[Vertex], Sequence[int] | NDArray]
    voters: Callable[[Vertex], Voters | None]
    listed: Callable[[Vertex, NDArray], Mask] | None = None

    def locations(self, pods: NDArray) -> ProcessLocations:
        return ProcessLocations(self.state.pod_node[pods], pods)


class Barrier(Protocol):
    """Something that blocks traffic between some processes."""

    def passes(self, callers: ProcessLocations, called: ProcessLocations, dependency: Dependency) -> Mask:
        """Return a (callers, called) mask of the pairs between which a request and its response can pass."""

    def passes_out(self, callers: ProcessLocations, dependency: Dependency) -> Mask | None:
        """Return a mask of the *callers* that reach an external host of *dependency*; None if not applicable."""


class PartitionBarrier(NamedTuple):
    """A partial network partition as a ``Barrier``."""

    cut: Degradation

    def passes(self, callers: ProcessLocations, called: ProcessLocations, dependency: Dependency) -> Mask:
        near, far = (callers.node[:, None], callers.pod[:, None]), (called.node[None], called.pod[None])
        apart = self.cut.affects_link(*near, *far) | self.cut.affects_link(*far, *near)
        return ~apart | ((near[1] == far[1]) & (near[1] != OUTSIDE))

    def passes_out(self, callers: ProcessLocations, dependency: Dependency) -> None:
        return None


class PolicyBarrier(NamedTuple):
    """NetworkPolicies as a ``Barrier`` for DNS lookups and the dependencies that they can deny.

    It blocks the connections whose state is *threshold* or worse. With ``MAY_FAIL``, that includes uncertain denials.
    """

    calls: Connections
    policies: NetworkPolicies
    deniable: Container[Dependency]
    threshold: int = FAILS

    def ends(self, locations: ProcessLocations) -> list[NetworkPeer]:
        """Return the processes at *locations* as NetworkPolicies see them."""
        return [self.calls.get_end(pod, node) for node, pod in zip(*(rows.tolist() for rows in locations), strict=True)]

    def passes(self, callers: ProcessLocations, called: ProcessLocations, dependency: Dependency) -> Mask:
        if not self._applies_to(dependency):
            return np.ones((len(callers.pod), len(called.pod)), bool)
        states = self.calls.state_matrix(self.policies, dependency, self.ends(callers), self.ends(called))
        return states < self.threshold

    def passes_out(self, callers: ProcessLocations, dependency: Dependency) -> Mask | None:
        if not self._applies_to(dependency) or not (hosts := self.calls.external_targets(dependency)):
            return None
        states = self.calls.state_matrix(self.policies, dependency, self.ends(callers), hosts)
        return states.min(axis=1) < self.threshold

    def _applies_to(self, dependency: Dependency) -> bool:
        return dependency.target == DNS or dependency in self.deniable


class Reachability:
    """Computes which pods reach their dependencies across *barrier*, a partition or a set of NetworkPolicies.

    *moments* holds the pods at the sample times, and results have one value per sample time. A pod of one of the
    *workloads* counts as a usable backend only while it reaches its own dependencies.
    """

    def __init__(self, graph: Graph, barrier: Barrier, moments: PodSamples, workloads: Iterable[Vertex]):
        self.graph, self.barrier, self.moments, self._workloads = graph, barrier, moments, list(workloads)
        self.usable = moments.serving.copy()  # (pods, times): the pod serves and reaches all its certain dependencies
        while self._narrow():  # start optimistic, so that a dependency cycle does not fail by itself
            pass

    def blocks_all(
        self, callers: ProcessLocations, calling: Mask, dependency: Dependency, *, directly: bool = False
    ) -> Mask:
        """Return a mask of the sample times at which some *callers* make calls and none of those reaches the target.

        *calling* is a (callers, times) mask of when each makes calls. With *directly*, ignore that the backends they
        reach may have blocked dependencies of their own.
        """
        any_reaches = np.any(self.can_reach(callers, dependency, directly=directly) & calling, axis=0)
        return np.asarray(calling.any(axis=0) & ~any_reaches)

    def blocks_some(self, callers: ProcessLocations, calling: Mask, dependency: Dependency) -> Mask:
        """Return a mask of the sample times at which a caller is blocked from at least one backend of *dependency*.

        *calling* is a (callers, times) mask of when each of *callers* makes calls. A caller counts only at those times.
        """
        called, listed = self.backends(dependency)
        stopped = ~self.barrier.passes(callers, self.moments.locations(called), dependency)
        lacks = (stopped.astype(int) @ listed > 0) | ~self.can_reach(callers, dependency, directly=True)
        return np.asarray((lacks & calling).any(axis=0))

    def can_reach(self, callers: ProcessLocations, dependency: Dependency, *, directly: bool = False) -> Mask:
        """Return a (callers, times) mask that is False where the barrier blocks a caller from the target.

        A target that is down for everyone is not blocked. Unless *directly* is set, a caller is also blocked if it
        reaches only backends whose own dependencies are blocked.
        """
        if (voters := self.moments.voters(self.graph.resolve_target(dependency)[0])) is not None:
            return self._reaches_quorum(callers, voters, dependency)
        called, listed = self.backends(dependency)
        answering = listed if directly else listed & self.usable[called]
        reached = self.barrier.passes(callers, self.moments.locations(called), dependency).astype(int) @ answering > 0
        hosts = self.barrier.passes_out(callers, dependency)
        return reached | (~listed.any(axis=0) if hosts is None else hosts[:, None])

    def backends(self, dependency: Dependency) -> tuple[NDArray, Mask]:
        """Return the backend pod rows of *dependency*, and a (pods, times) mask of when each receives traffic."""
        moments, (target, names) = self.moments, self.graph.resolve_target(dependency)
        members = moments.pods(target) if target.kind == SERVICE else []
        called = np.array([pod for pod in members if moments.state.pod_names[pod] in names] or members, np.intp)
        serving = moments.serving[called]
        return called, serving & moments.listed(target, called) if moments.listed and len(called) else serving

    def _narrow(self) -> bool:
        """Mark the pods with blocked dependencies as unusable. Return True if anything changed."""
        before = int(self.usable.sum())
        for workload in self._workloads:
            required = [d for d in self.graph.direct_dependencies(workload) if d.is_certain and d.kind == ANSWER]
            pods = np.array(self.moments.pods(workload) if required else (), np.intp)
            for group in split_into_groups(required):
                enough = min(group[0].enough, len(group)) if group[0].group else 1
                met = [self.can_reach(self.moments.locations(pods), dependency) for dependency in group]
                self.usable[pods] &= np.sum(met, axis=0) >= enough
        return int(self.usable.sum()) < before

    def _reaches_quorum(self, callers: ProcessLocations, voters: Voters, dependency: Dependency) -> Mask:
        """Return a (callers, times) mask of whether each caller reaches one of the *voters* that has quorum.

        A caller that is itself a member must have quorum itself. While too few members are up for any quorum, the mask
        is True, because the barrier is not the cause.
        """
        members, up = voters.members, voters.up
        has_majority = self.barrier.passes(members, members, dependency).astype(int) @ up >= voters.needed
        itself = (callers.pod[:, None] == members.pod[None]) & (callers.pod[:, None] != OUTSIDE)
        through_another = self.barrier.passes(callers, members, dependency).astype(int) @ (has_majority & up) > 0
        reaches = np.where(itself.any(axis=1, keepdims=True), itself.astype(int) @ has_majority > 0, through_another)
        return reaches | (up.sum(axis=0) < max(voters.needed, 1))


def receives_traffic(service: Service, endpoint: NDArray, terminating: Mask) -> Mask:
    """Return a mask of where *service* routes to pods with these ``pod_endpoint`` and ``pod_terminating`` values."""
    if service.selector is None:
        return ~terminating
    return np.asarray(endpoint != NO_ENDPOINT if service.publish_not_ready_addresses else endpoint == ENDPOINT_READY)


def host_processes(nodes: Sequence[int]) -> ProcessLocations:
    """Return the locations of host processes, one on each of *nodes*."""
    return ProcessLocations(np.array(nodes, np.intp), np.full(len(nodes), OUTSIDE))
