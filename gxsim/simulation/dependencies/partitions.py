"""The effect of network partitions and NetworkPolicies on dependencies during a run.

Policies and partial partitions block some callers from a Service that still serves all others. Users can also still
reach nodes that are cut off only from other nodes. Each partition and the policies are evaluated separately, so a
caller keeps a dependency if each of them leaves it some pod.
"""

from collections.abc import Collection, Iterator, Sequence
from functools import cache
from itertools import compress, product
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import PENDING
from gxsim.kube.state.degradation import OUTSIDE, Degradation
from gxsim.kube.state.selection import service_membership
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.connections import USERS, Connections, find_pod_callers
from gxsim.simulation.dependencies.denied_dependencies import DependencyPolicyChecker
from gxsim.simulation.dependencies.graph import DNS, GROUP, NODE, PATH, SERVICE, DeniedDependency, Dependency, Vertex
from gxsim.simulation.dependencies.intrinsic_health import IntrinsicHealth
from gxsim.simulation.dependencies.policy_denials import PolicyDenials, PolicyPeriod
from gxsim.simulation.dependencies.propagation import (
    DEGRADED,
    FAILING,
    FAILS,
    MAY_FAIL,
    WORKING,
    WORKS,
    PropagatedStates,
    StateSeries,
    align_series,
    state_during,
    worst,
)
from gxsim.simulation.dependencies.reachability import (
    Mask,
    PartitionBarrier,
    PodSamples,
    PolicyBarrier,
    ProcessLocations,
    Reachability,
    Voters,
    host_processes,
    receives_traffic,
)
from gxsim.simulation.dependencies.workloads import index_workloads


class BlockedDependency(NamedTuple):
    """A partition or a set of NetworkPolicies (*cut*) that blocks *caller* from a dependency while *steps* is FAILS.

    *directly* is FAILS while the caller reaches no pod of the target. While only *steps* is FAILS, it reaches pods of
    the target, but their own dependencies are blocked.
    """

    cut: PartitionReachability | PolicyReachability
    caller: Vertex
    steps: StateSeries
    directly: StateSeries


class _SampledPeriod:
    """The state of pods and nodes, sampled at the times when reachability can change from *begin_s* to *end_s*.

    These are *begin_s*, every node failure or recovery, and the times in the arrays *extra_times_s*.
    """

    def __init__(self, intrinsic: IntrinsicHealth, begin_s: float, end_s: float, extra_times_s: Sequence[NDArray]):
        self.own, self.end_s, timeline = intrinsic, end_s, intrinsic.timeline
        changes_s = np.unique(np.concatenate([*extra_times_s, timeline.changes("node_down").times_s]))
        self.times_s = np.append(begin_s, changes_s[(changes_s > begin_s) & (changes_s < end_s)])
        self.column = cache(self._column)
        self.moments = PodSamples(intrinsic.state, self.column("pod_serving") > 0, intrinsic.pods, cache(self._voters))

    def to_series(self, states: NDArray) -> StateSeries:
        """Convert one state per sample time into a series that works outside the period."""
        if not states.any():
            return WORKING
        times_s, states = np.append(self.times_s, self.end_s), np.append(states, WORKS)
        return StateSeries.from_changes(times_s[np.isfinite(times_s)], states[np.isfinite(times_s)])

    def _column(self, quantity: str) -> NDArray:
        """Return the (rows, times) values of the Timeline column *quantity*."""
        return np.array([self.own.timeline.at(quantity, time_s) for time_s in self.times_s]).T

    def _voters(self, group: Vertex) -> Voters | None:
        """Return where the voters of *group* run and at which sample times they are up.

        Return None if *group* is not a consensus group. Members outside the cluster reduce the number that must be up.
        """
        intrinsic = self.own
        if group.kind != GROUP or not (group in intrinsic.groups or group in intrinsic.stores):
            return None
        nodes = intrinsic.nodes(group)
        pods = np.array(intrinsic.pods(group), np.intp)
        needed = intrinsic.votes(group).quorum
        needed -= intrinsic.groups[group].outside if group in intrinsic.groups else 0
        if not nodes:
            return Voters(self.moments.locations(pods), self.moments.serving[pods], needed)
        members = host_processes([intrinsic.state.node_index[node.name] for node in nodes])
        up = np.array([intrinsic(node).at(self.times_s) != FAILS for node in nodes])
        return Voters(members, up, needed)


class PartitionReachability:
    """The reachability between pods during *cut*, a partial network partition."""

    def __init__(self, intrinsic: IntrinsicHealth, cut: Degradation):
        self.own, self.cut = intrinsic, cut
        changes_s = intrinsic.timeline.changes("pod_serving").times_s
        self._span = _SampledPeriod(intrinsic, cut.begin_s, cut.end_s, [changes_s])
        graph = intrinsic.graph
        self._reach = Reachability(graph, PartitionBarrier(cut), self._span.moments, graph.workloads)

    def blocked_state(self, callers: Sequence[int], dependency: Dependency, *, directly: bool = False) -> StateSeries:
        """Return a state that fails while the partition blocks all serving *callers* (pod rows) from *dependency*.

        With *directly*, ignore that the pods they reach may have blocked dependencies of their own.
        """
        moments, pods = self._span.moments, np.array(callers, np.intp)
        fails = self._reach.blocks_all(moments.locations(pods), moments.serving[pods], dependency, directly=directly)
        return self._span.to_series(np.where(fails, FAILS, WORKS))


class PolicyReachability:
    """The reachability between pods under the NetworkPolicies of one *period*.

    Only the *deniable* dependencies are evaluated, plus those of the objects that depend on their sources.
    """

    def __init__(
        self, intrinsic: IntrinsicHealth, calls: Connections, period: PolicyPeriod, deniable: Collection[Dependency]
    ):
        self.own, self.calls, self._policies = intrinsic, calls, period.policies
        graph = intrinsic.graph
        affected = graph.with_dependents(dependency.source for dependency in deniable)
        edges = (*graph.direct_dependencies(source) for source in affected)
        self._dependencies = list(filter(calls.callers, edges))
        ends = {*(*calls.callers(edge), graph.resolve_target(edge)[0]) for edge in self._dependencies}
        pods = [pod for end in ends for pod in intrinsic.pods(end)]
        changes = map(intrinsic.timeline.changes, ("pod_serving", "pod_endpoint", "pod_terminating", "pod_node"))
        changes_s = [change.times_s[np.isin(change.rows, pods)] for change in changes]
        self._span = _SampledPeriod(intrinsic, period.from_s, period.to_s, changes_s)
        moments = self._span.moments._replace(listed=self._listed)
        workloads = [vertex for vertex in affected if vertex in graph.workloads]
        self._firewall = PolicyBarrier(calls, period.policies, deniable)
        self._reach = Reachability(graph, self._firewall, moments, workloads)
        self._pessimistic_reach = Reachability(graph, self._firewall._replace(threshold=MAY_FAIL), moments, ())

    def blocked_dependencies(self) -> Iterator[tuple[Dependency, BlockedDependency]]:
        """Yield the dependencies that the policies deny, may deny or partly deny at some time."""
        for dependency in self._dependencies:
            for caller in self.calls.callers(dependency):
                callers = (*self._callers(caller, dependency), dependency)
                directly = np.full(len(self._span.times_s), WORKS)
                if dependency in self._firewall.deniable:
                    directly[self._reach.blocks_some(*callers)] = DEGRADED
                    directly[self._pessimistic_reach.blocks_all(*callers, directly=True)] = MAY_FAIL
                    directly[self._reach.blocks_all(*callers, directly=True)] = FAILS
                    directly[self._is_preexisting(dependency, directly)] = WORKS
                states = np.where(self._reach.blocks_all(*callers), FAILS, directly)
                states[self._is_preexisting(dependency, states)] = WORKS
                if states.any():
                    steps, direct_steps = self._span.to_series(states), self._span.to_series(directly)
                    yield dependency, BlockedDependency(self, caller, steps, direct_steps)

    def find_denial(self, dependency: Dependency, caller: Vertex, time_s: float) -> DeniedDependency | None:
        """Describe the policy that blocks *caller* from the target of *dependency* at *time_s*; None if none does."""
        moment, firewall = int(np.searchsorted(self._span.times_s, time_s, "right")) - 1, self._firewall
        if (voters := self._span.moments.voters(dependency.target)) is not None:
            called, listed = voters.members, voters.up
        else:
            pods, listed = self._reach.backends(dependency)
            called = self._span.moments.locations(pods)
        callers, calling = self._callers(caller, dependency)
        sources = list(compress(firewall.ends(callers), calling[:, moment]))
        targets = [*compress(firewall.ends(called), listed[:, moment]), *self.calls.external_targets(dependency)]
        return self.calls.find_denial(self._policies, dependency, caller, sources, targets)

    def _is_preexisting(self, dependency: Dependency, states: NDArray) -> Mask:
        """Return a mask of the *states* that are no worse than at the start, and are ignored.

        The cluster evidently worked with a denial that was uncertain, or that affected an uncertain dependency.
        """
        denial = self.own.graph.restrictions.denied.get(dependency)
        if denial is None or (dependency.is_certain and denial.state != MAY_FAIL):
            return np.zeros(len(states), bool)
        return states <= denial.state

    def _callers(self, caller: Vertex, dependency: Dependency) -> tuple[ProcessLocations, Mask]:
        """Return the processes of *caller*, and a (processes, times) mask of when each makes calls.

        For a probe or start-up dependency, scheduled pods that are still waiting count while no pod serves.
        """
        span, nodes = self._span, self.calls.caller_nodes(caller)
        if caller == USERS:
            return host_processes([OUTSIDE]), np.ones((1, len(span.times_s)), bool)
        if nodes:
            return host_processes(nodes), span.column("node_down")[nodes] == 0
        pods = np.array(self.own.pods(caller), np.intp)
        calling = span.moments.serving[pods]
        if caller.kind == SERVICE and len(pods):
            calling = calling & self._listed(caller, pods)
        elif dependency.affects_pods:
            is_live = (span.column("pod_exists")[pods] > 0) & (span.column("pod_terminating")[pods] == 0)
            calling = np.where(calling.any(axis=0), calling, is_live & (span.column("pod_node")[pods] != PENDING))
        return span.moments.locations(pods), calling

    def _listed(self, vertex: Vertex, pods: NDArray) -> Mask:
        """Return a (pods, times) mask of when the Service *vertex* sends traffic to each of *pods*."""
        span, service = self._span, self.own.services[vertex.key]
        members = service_membership(self.own.state, service)
        listed = receives_traffic(service, span.column("pod_endpoint")[pods], span.column("pod_terminating")[pods] > 0)
        return listed & members.pods[:, pods][members.period(span.times_s)].T


def find_blocked_by_partitions(
    intrinsic: IntrinsicHealth, model: Model, cuts: Sequence[PartitionReachability]
) -> Iterator[tuple[Dependency, BlockedDependency]]:
    """Yield the dependencies for which one of *cuts* at some time blocks all serving pods of the caller."""
    for dependency in intrinsic.graph.dependencies if cuts else ():
        for caller, partition in product(find_pod_callers(intrinsic.graph, model, dependency), cuts):
            steps = partition.blocked_state(intrinsic.pods(caller), dependency)
            if steps.states.any():
                directly = partition.blocked_state(intrinsic.pods(caller), dependency, directly=True)
                yield dependency, BlockedDependency(partition, caller, steps, directly)


def find_blocked_by_policies(
    intrinsic: IntrinsicHealth, model: Model, denials: PolicyDenials
) -> Iterator[tuple[Dependency, BlockedDependency]]:
    """Yield the dependencies that the NetworkPolicies of the run block at some time."""
    if not denials:
        return
    deniable = _find_deniable(intrinsic, model, denials)
    for period in denials.periods if deniable else ():
        if period.policies:
            calls = Connections(intrinsic.state, intrinsic.graph, model, period)
            yield from PolicyReachability(intrinsic, calls, period, deniable).blocked_dependencies()


def _find_deniable(intrinsic: IntrinsicHealth, model: Model, denials: PolicyDenials) -> frozenset[Dependency]:
    """Return the dependencies that a policy could deny at some time in the run. Only these are evaluated pod by pod."""
    state, graph, history = intrinsic.state, intrinsic.graph, intrinsic.timeline.objects.policies
    if len(history) <= 1:
        return graph.restrictions.deniable
    calls, (_, initial) = Connections(state, graph, model), history[0]
    if not denials.is_constant or initial.cluster.nodes != state.cluster.nodes:
        return frozenset(filter(calls.callers, graph.dependencies))
    # The graph may be older than some pods of a rollout, whose labels it then has not checked.
    return frozenset(DependencyPolicyChecker(calls, index_workloads(state)).find_deniable())


def inherit_onward_blocks(by_workload: Sequence[Sequence[BlockedDependency]]) -> Iterator[BlockedDependency]:
    """Yield the blocks that affect a Service's caller because no backend can reach what it needs to serve the call.

    *by_workload* holds, for each backend, the partitions and policies that block its edge to ``Dependency.onward``.
    """
    times_s, states = align_series([worst(*(block.steps for block in cuts)) for cuts in by_workload])
    all_blocked = StateSeries.from_changes(times_s, states.min(axis=0))
    for block in by_workload[0]:
        times_s, states = align_series([block.steps, all_blocked])
        yield block._replace(steps=StateSeries.from_changes(times_s, states.min(axis=0)), directly=WORKING)


def dns_partition_state(cuts: Sequence[PartitionReachability], pod: int) -> StateSeries:
    """Return a state that fails while a partition blocks *pod* from all serving DNS pods."""
    return worst(*(partition.blocked_state([pod], Dependency(source=DNS, target=DNS)) for partition in cuts))


def path_state_caps(intrinsic: IntrinsicHealth) -> dict[Vertex, StateSeries]:
    """Map each request path to the worst state that its dependencies can give it; empty without a partial partition.

    The limit is MAY_FAIL while the nodes that are cut off from the control plane run all steps of the path, because
    they may still serve users. Otherwise it is FAILS.
    """
    if not any(cut.is_partial for cut in intrinsic.timeline.degradations):
        return {}
    far_side = PropagatedStates(intrinsic.graph, lambda vertex: _far_side_state(intrinsic, vertex))
    caps = {}
    for path in intrinsic.graph.vertices_by_kind(PATH):
        times_s, states = far_side.overall(path)
        caps[path] = StateSeries.from_changes(times_s, np.where(states == FAILS, FAILS, MAY_FAIL))
    return caps


def _far_side_state(intrinsic: IntrinsicHealth, vertex: Vertex) -> StateSeries:
    """Return the intrinsic state of *vertex* as seen by users of the nodes that are cut off from the control plane."""
    if vertex.kind == NODE:
        return _far_side_node_state(intrinsic, vertex.name)
    if vertex.kind != SERVICE or vertex.key not in intrinsic.series:
        return intrinsic(vertex) if vertex.kind == SERVICE else WORKING
    pods = list(_pods_on_far_side(intrinsic, vertex))
    if not pods:
        return FAILING
    times_s, states = align_series(pods)
    return StateSeries.from_changes(times_s, states.min(axis=0))


def _pods_on_far_side(intrinsic: IntrinsicHealth, service: Vertex) -> Iterator[StateSeries]:
    """Yield a state for each pod of *service* that works while the pod runs on a partitioned node."""
    for pod in intrinsic.pods(service):
        if (node := int(intrinsic.state.pod_node[pod])) != PENDING:
            times_s, runs = intrinsic.timeline.changes("pod_running").for_row(pod)
            running = StateSeries.from_changes(np.append(0.0, times_s), np.where(np.append(False, runs), WORKS, FAILS))
            yield worst(running, _far_side_node_state(intrinsic, intrinsic.state.nodes[node].name))


def _far_side_node_state(intrinsic: IntrinsicHealth, node: str) -> StateSeries:
    """Return a state that works only while *node* is cut off from the control plane but not from users."""
    times_s, cut_off = intrinsic.timeline.levels("cut_off", node)
    row = intrinsic.state.node_index.get(node)
    cuts = (cut for cut in intrinsic.timeline.degradations if cut.severs)
    isolations = (cut for cut in cuts if cut.far is None and row in cut.near.nodes)
    partitioned = StateSeries.from_changes(np.append(0.0, times_s), np.where(np.append(0.0, cut_off) > 0, WORKS, FAILS))
    return worst(partitioned, *(state_during(cut.begin_s, cut.end_s, FAILS) for cut in isolations))
