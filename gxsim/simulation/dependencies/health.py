"""The health of every object in the dependency graph during a run.

Every result that asks whether an object worked uses ``Health``, so all commands agree.

These simplifications apply:

- While DNS is down, callers only may go down, because open connections and caches keep working.
- Pods wait for a dependency without crashing. Real programs often exit, and return up to five minutes later.
- In a partition, a Service is judged from the side of the control plane, and users from the node where they enter.
- Slow or lossy links delay requests, but fail no probe.
- Elections are simulated for the consensus groups of the Model, and not for datastores that are recognised by image.
- If a rollout changes host names, the whole run uses the dependencies at its end.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np

from gxsim.kube.state import ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.endpoints import ServiceSeries, service_series
from gxsim.simulation.dependencies.graph import ENTRY, FROM_CHANNELS, FROM_PATHS, DeniedDependency, Dependency, Vertex
from gxsim.simulation.dependencies.intrinsic_health import IntrinsicHealth, degradation_vertex
from gxsim.simulation.dependencies.keepalive import add_dns_connection_failures
from gxsim.simulation.dependencies.load_balancers import external_state, find_restricted_load_balancers
from gxsim.simulation.dependencies.partitions import (
    BlockedDependency,
    PartitionReachability,
    PolicyReachability,
    find_blocked_by_partitions,
    find_blocked_by_policies,
    inherit_onward_blocks,
    path_state_caps,
)
from gxsim.simulation.dependencies.policy_denials import PolicyDenials
from gxsim.simulation.dependencies.propagation import (
    DEGRADED,
    FAILS,
    WORKING,
    WORKS,
    PropagatedStates,
    StateSeries,
    align_series,
    worst,
)
from gxsim.util.kernels.intervals import durations
from gxsim.util.kernels.uptime import Windows, windows_from_steps


class HealthInterval(NamedTuple):
    """A period with a constant *state* (an index into ``STATES``). It ends at the horizon at the latest."""

    from_s: float
    to_s: float
    state: int


class Health:
    """The state of every vertex over *timeline*. Pass *services* to reuse endpoint counts that are already computed."""

    def __init__(self, timeline: Timeline, model: Model, services: Sequence[ServiceSeries] | None = None):
        self.timeline, self.model, self.graph = timeline, model, get_graph(timeline.state, model)
        self.services = service_series(timeline) if services is None else services
        self.intrinsic = IntrinsicHealth(timeline, self.graph, model, self.services)
        self.causal_chains: dict[tuple[Vertex, float], tuple[Any, ...]] = {}  # shared by all RootCauseFinders

    @cached_property
    def states(self) -> PropagatedStates:
        """The states after failures have propagated along all dependencies."""
        # users can still reach a node that is cut off from the control plane
        entries = {entry: self.intrinsic(entry) for entry in self.graph.vertices_by_kind(ENTRY)}
        states = PropagatedStates(
            self.graph,
            self.intrinsic,
            cuts=self._unreachable,
            caps=path_state_caps(self.intrinsic) | entries,
            steady=self.intrinsic.steady_services,
        )
        return add_dns_connection_failures(states, self.intrinsic, self.model)

    @cached_property
    def denials(self) -> PolicyDenials:
        """The connections that NetworkPolicies deny during the run."""
        return PolicyDenials(self.timeline)

    @property
    def vertices(self) -> list[Vertex]:
        """The vertices of the graph, plus the links and disks that faults cut or slowed down."""
        return [*self.graph.vertices, *dict.fromkeys(filter(None, map(degradation_vertex, self.timeline.degradations)))]

    def up_windows(self, vertex: Vertex) -> Windows:
        """Return the time windows in which *vertex* is not certainly down. An unknown vertex is always up."""
        return _up_windows(self.states.overall(vertex))

    def dependencies_up_windows(self, workload: Vertex) -> Windows:
        """Return the time windows in which the serving dependencies of *workload* are up.

        Dependencies that request paths and channels simulate themselves are ignored.
        """
        return _up_windows(self.states_without_data_plane.from_dependencies(workload))

    def status(self, vertex: Vertex) -> StateSeries:
        """Return the reported state of *vertex*: the worst of its own state, its dependencies and ``unpropagated``."""
        return worst(self.states.overall(vertex), self.unpropagated(vertex))

    def is_unaffected(self, vertex: Vertex) -> bool:
        """Return True if *vertex* is sure to work throughout the run. False is inconclusive."""
        has_own_rule = vertex in self.graph.unreplicated or vertex in self.external_states
        return self.states.overall(vertex) is WORKING and not has_own_rule

    def unpropagated(self, vertex: Vertex) -> StateSeries:
        """Return the failures of a Service that its callers in the cluster do not inherit."""
        return worst(self.missing_data(vertex), self.external_states.get(vertex, WORKING))

    @cached_property
    def external_states(self) -> dict[Vertex, StateSeries]:
        """The state of each LoadBalancer Service that external clients cannot always reach while it has endpoints."""
        balancers = find_restricted_load_balancers(self.timeline.state)
        states = {balancer.vertex: external_state(balancer, self.intrinsic) for balancer in balancers}
        return {vertex: steps for vertex, steps in states.items() if steps is not WORKING}

    def missing_data(self, vertex: Vertex) -> StateSeries:
        """Return a series that is ``FAILS`` while the Service *vertex* lacks a pod with the only copy of some data.

        It does not propagate through the graph, because callers have their own dependencies on these pods.
        """
        return worst(*self.unreplicated_pods.get(vertex, {}).values())

    @cached_property
    def unreplicated_pods(self) -> dict[Vertex, dict[str, StateSeries]]:
        """The state of each pod in ``Graph.unreplicated``, by Service and pod name."""
        return {
            service: {pod: _after_first_ready(self.intrinsic.named_pods_state(service, (pod,))) for pod in pods}
            for service, pods in self.graph.unreplicated.items()
        }

    def intervals(self, vertex: Vertex, from_s: float = 0.0) -> Iterator[HealthInterval]:
        """Yield the intervals that begin at *from_s* or later in which *vertex* is not fully healthy."""
        return self.unhealthy_intervals(self.status(vertex), from_s)

    def unhealthy_intervals(self, steps: StateSeries, from_s: float = 0.0) -> Iterator[HealthInterval]:
        """Yield the intervals in which the health series *steps* is not WORKS and that begin at *from_s* or later."""
        times_s, states = steps
        if steps is WORKING:
            return
        ends_s = [*times_s[1:].tolist(), self.timeline.horizon_s]
        for interval in map(HealthInterval, times_s.tolist(), ends_s, states.tolist(), strict=False):
            if interval.state != WORKS and from_s <= interval.from_s < interval.to_s:
                yield interval

    def dependency_downtime_s(self, vertex: Vertex, from_s: float = 0.0) -> float:
        """Return how long after *from_s* *vertex* has endpoints but lacks a dependency, data or an eligible node."""
        data = self.intrinsic.data_state(vertex)
        from_dependencies = worst(self.states.from_dependencies(vertex), self.unpropagated(vertex), data)
        if from_dependencies is WORKING or from_dependencies.states.max() != FAILS:
            return 0.0
        endpoints = self.intrinsic(vertex) if data is WORKING else self.intrinsic.endpoint_state(vertex)
        times_s, (dependency_states, intrinsic_states) = align_series([from_dependencies, endpoints])
        durations_s = durations(np.maximum(times_s, from_s), self.timeline.horizon_s)
        return float(durations_s[(dependency_states == FAILS) & (intrinsic_states != FAILS)].sum())

    def find_block(self, dependency: Dependency, time_s: float) -> BlockedDependency | None:
        """Return the partition or policy restriction that most severely blocks *dependency* at *time_s*, or None."""
        if not self._blocks:
            return None
        active = (block for block in self._blocks.get(dependency, ()) if block.steps.at(time_s))
        return max(active, key=lambda block: int(block.steps.at(time_s)), default=None)

    def find_denial(self, dependency: Dependency, time_s: float) -> DeniedDependency | None:
        """Return the NetworkPolicy denial that directly blocks *dependency* at *time_s*, or None."""
        block = self.find_block(dependency, time_s)
        if block is None or not isinstance(block.cut, PolicyReachability) or not block.directly.at(time_s):
            return None
        return block.cut.find_denial(dependency, block.caller, time_s)

    def policy_blocks(self) -> Iterator[tuple[Dependency, Vertex, PolicyReachability, StateSeries]]:
        """Yield (dependency, caller, reachability, state) for each dependency that NetworkPolicies affect.

        The reachability covers one period of unchanged policies. The state says when they deny the caller's own
        connections to the target in that period.
        """
        for dependency, blocks in self._blocks.items():
            for block in blocks:
                if isinstance(block.cut, PolicyReachability):
                    yield dependency, block.caller, block.cut, block.directly

    @cached_property
    def states_without_data_plane(self) -> PropagatedStates:
        """The states that follow from all dependencies except those of request paths and channels."""
        dependencies = (d for d in self.graph.dependencies if d.origin not in (FROM_PATHS, FROM_CHANNELS))
        return add_dns_connection_failures(
            PropagatedStates(self.graph, self.intrinsic, dependencies, self._unreachable), self.intrinsic
        )

    @cached_property
    def _unreachable(self) -> dict[Dependency, StateSeries]:
        """The times at which each dependency is out of reach: partitioned, denied, or its named pods are down."""
        cuts = {dependency: worst(*(block.steps for block in blocks)) for dependency, blocks in self._blocks.items()}
        for dependency in self.graph.dependencies_on_named_pods:
            pods_down = self.intrinsic.named_pods_state(dependency.target, dependency.pods)
            if pods_down is not WORKING:  # one of the named pods is enough
                times_s, states = pods_down
                pods_down = StateSeries.from_changes(times_s, np.where(states == DEGRADED, WORKS, states))
            cuts[dependency] = worst(cuts.get(dependency, WORKING), pods_down)
        return cuts

    @cached_property
    def _blocks(self) -> dict[Dependency, list[BlockedDependency]]:
        """The partitions and policies that block each dependency, directly or between its target and ``onward``."""
        blocks: dict[Dependency, list[BlockedDependency]] = {}
        by_partitions = find_blocked_by_partitions(self.intrinsic, self.model, self.partitions)
        for dependency, block in (*by_partitions, *find_blocked_by_policies(self.intrinsic, self.model, self.denials)):
            blocks.setdefault(dependency, []).append(block)
        for dependency in self.graph.dependencies if blocks else ():
            onward = [blocks.get(edge, []) for edge in self.graph.onward_dependencies(dependency)]
            if onward and all(onward):
                blocks.setdefault(dependency, []).extend(inherit_onward_blocks(onward))
        return blocks

    @cached_property
    def partitions(self) -> list[PartitionReachability]:
        """The reachability during each partial network partition."""
        return [PartitionReachability(self.intrinsic, cut) for cut in self.timeline.degradations if cut.is_partial]


def _after_first_ready(pod: StateSeries) -> StateSeries:
    """Return the health of a *pod* over time, counting it as down only after it has served once.

    A pod that never served must not mask later outages of its Service.
    """
    is_down = pod.states == FAILS
    is_lost = is_down & np.maximum.accumulate(~is_down)
    return StateSeries.from_changes(pod.times_s, np.where(is_lost, FAILS, WORKS)) if is_lost.any() else WORKING


def _up_windows(steps: StateSeries) -> Windows:
    return windows_from_steps(steps.times_s, steps.states != FAILS)


def steady_state_health(state: ClusterState, model: Model) -> Health:
    """Return the health of *state* if nothing happens."""
    timeline = Timeline(state)
    timeline.record(0.0)
    timeline.close(1.0)  # a denial needs a non-empty interval to show up
    return Health(timeline, model)
