"""The health of every object in the dependency graph during a run.

Every result that asks whether an object worked uses ``Health``, so all commands agree.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np

from gxsim.kube.state import ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.dependencies.endpoints import ServiceSeries, service_series
from gxsim.simulation.dependencies.graph import ENTRY, FROM_CHANNELS, FROM_PATHS, Dependency, RefusedNeed, Vertex
from gxsim.simulation.dependencies.intrinsic_health import OwnStates, vertex_of_fault
from gxsim.simulation.dependencies.keepalive import with_kept_connections
from gxsim.simulation.dependencies.partitions import (
    Partition,
    Restriction,
    Severed,
    caps_of_paths,
    refused_dependencies,
    severed_dependencies,
    severed_onward,
)
from gxsim.simulation.dependencies.refusals import Refusals
from gxsim.simulation.dependencies.states import DEGRADED, FAILS, WORKING, WORKS, States, Steps, on_one_grid, worst
from gxsim.util.kernels.intervals import durations
from gxsim.util.kernels.uptime import Windows, windows_of


class Interval(NamedTuple):
    """A period with a constant *state* (an index into ``STATES``). It ends at the horizon at the latest."""

    from_s: float
    to_s: float
    state: int


class Health:
    """The state of every vertex over *timeline*. Pass *services* to reuse endpoint counts that are already computed."""

    def __init__(self, timeline: Timeline, model: Model, services: Sequence[ServiceSeries] | None = None):
        self.timeline, self.model, self.graph = timeline, model, graph_of(timeline.state, model)
        self.services = service_series(timeline) if services is None else services
        self.own = OwnStates(timeline, self.graph, model, self.services)

    @cached_property
    def states(self) -> States:
        """The states after failures have propagated along all dependencies."""
        # users can still reach a node that is cut off from the control plane
        entries = {entry: self.own(entry) for entry in self.graph.of_kind(ENTRY)}
        states = States(self.graph, self.own, cuts=self._cuts, caps=caps_of_paths(self.own) | entries)
        return with_kept_connections(states, self.own, self.model)

    @cached_property
    def refusals(self) -> Refusals:
        """The connections that NetworkPolicies deny during the run."""
        return Refusals(self.timeline)

    @property
    def vertices(self) -> list[Vertex]:
        """The vertices of the graph, plus the links and disks that faults cut or slowed down."""
        return [*self.graph.vertices, *dict.fromkeys(filter(None, map(vertex_of_fault, self.timeline.degradations)))]

    def works(self, vertex: Vertex) -> Windows:
        """Return the time windows in which *vertex* is not certainly down. An unknown vertex is always up."""
        return _windows(self.states.of(vertex))

    def needs_met(self, workload: Vertex) -> Windows:
        """Return the time windows in which the serving dependencies of *workload* are up.

        Dependencies that request paths and channels simulate themselves are ignored.
        """
        return _windows(self.unplayed.by_needs(workload))

    def status(self, vertex: Vertex) -> Steps:
        """Return the reported state of *vertex*: the worst of its own state, its dependencies and missing data."""
        return worst(self.states.of(vertex), self.missing_data(vertex))

    def missing_data(self, vertex: Vertex) -> Steps:
        """Return a state that fails while a Service lacks a pod with the only copy of some of its data.

        It does not propagate through the graph, because callers have their own dependencies on these pods.
        """
        return worst(*self.unreplicated_pods.get(vertex, {}).values())

    @cached_property
    def unreplicated_pods(self) -> dict[Vertex, dict[str, Steps]]:
        """The state of each pod in ``Graph.unreplicated``, by Service and pod name."""
        return {
            service: {pod: _after_first_ready(self.own.of_named_pods(service, (pod,))) for pod in pods}
            for service, pods in self.graph.unreplicated.items()
        }

    def intervals(self, vertex: Vertex, from_s: float = 0.0) -> Iterator[Interval]:
        """Yield the intervals that begin at *from_s* or later in which *vertex* is not fully healthy."""
        return self.intervals_of(self.status(vertex), from_s)

    def intervals_of(self, steps: Steps, from_s: float = 0.0) -> Iterator[Interval]:
        """Yield the unhealthy intervals of *steps* that begin at *from_s* or later."""
        times_s, states = steps
        if steps is WORKING:
            return
        ends_s = [*times_s[1:].tolist(), self.timeline.horizon_s]
        for interval in map(Interval, times_s.tolist(), ends_s, states.tolist()):
            if interval.state != WORKS and from_s <= interval.from_s < interval.to_s:
                yield interval

    def failing_s(self, vertex: Vertex, from_s: float = 0.0) -> float:
        """Return how long after *from_s* *vertex* has endpoints but lacks a dependency or data."""
        from_dependencies = worst(self.states.by_needs(vertex), self.missing_data(vertex))
        if from_dependencies is WORKING or from_dependencies.states.max() != FAILS:
            return 0.0
        times_s, (dependency_states, intrinsic_states) = on_one_grid([from_dependencies, self.own(vertex)])
        durations_s = durations(np.maximum(times_s, from_s), self.timeline.horizon_s)
        return float(durations_s[(dependency_states == FAILS) & (intrinsic_states != FAILS)].sum())

    def cut(self, dependency: Dependency, time_s: float) -> Severed | None:
        """Return the partition or policy restriction that most severely blocks *dependency* at *time_s*, or None."""
        active = (block for block in self._severed.get(dependency, ()) if block.steps.at(time_s))
        return max(active, key=lambda block: int(block.steps.at(time_s)), default=None)

    def refused(self, dependency: Dependency, time_s: float) -> RefusedNeed | None:
        """Return the NetworkPolicy denial that directly blocks *dependency* at *time_s*, or None."""
        block = self.cut(dependency, time_s)
        if block is None or not isinstance(block.cut, Restriction) or not block.directly.at(time_s):
            return None
        return block.cut.refused(dependency, block.caller, time_s)

    def restricted(self) -> Iterator[tuple[Dependency, Vertex, Restriction, Steps]]:
        """Yield (dependency, caller, policy period, state over time) for each dependency that policies affect."""
        for dependency, blocks in self._severed.items():
            for block in blocks:
                if isinstance(block.cut, Restriction):
                    yield dependency, block.caller, block.cut, block.directly

    @cached_property
    def unplayed(self) -> States:
        """The states that follow from all dependencies except those of request paths and channels."""
        dependencies = (d for d in self.graph.dependencies if d.origin not in (FROM_PATHS, FROM_CHANNELS))
        return with_kept_connections(States(self.graph, self.own, dependencies, self._cuts), self.own)

    @cached_property
    def _cuts(self) -> dict[Dependency, Steps]:
        """The times at which each dependency is out of reach: partitioned, denied, or its named pods are down."""
        cuts = {dependency: worst(*(block.steps for block in blocks)) for dependency, blocks in self._severed.items()}
        for dependency in self.graph.dependencies:
            if not dependency.pods:
                continue
            pods_down = self.own.of_named_pods(dependency.target, dependency.pods)
            if pods_down is not WORKING:  # one of the named pods is enough
                times_s, states = pods_down
                pods_down = Steps.of(times_s, np.where(states == DEGRADED, WORKS, states))
            cuts[dependency] = worst(cuts.get(dependency, WORKING), pods_down)
        return cuts

    @cached_property
    def _severed(self) -> dict[Dependency, list[Severed]]:
        blocks: dict[Dependency, list[Severed]] = {}
        by_partitions = severed_dependencies(self.own, self.model, self.partitions)
        for dependency, block in (*by_partitions, *refused_dependencies(self.own, self.model, self.refusals)):
            blocks.setdefault(dependency, []).append(block)
        for dependency in self.graph.dependencies if blocks else ():
            onward = [blocks.get(edge, []) for edge in self.graph.onward_needs(dependency)]
            if onward and all(onward):
                blocks.setdefault(dependency, []).extend(severed_onward(onward))
        return blocks

    @cached_property
    def partitions(self) -> list[Partition]:
        """The reachability during each partial network partition."""
        return [Partition(self.own, cut) for cut in self.timeline.degradations if cut.is_partial]


def _after_first_ready(pod: Steps) -> Steps:
    """Keep the failures of a pod that has served. One that never did must not mask later outages of its Service."""
    is_down = pod.states == FAILS
    is_lost = is_down & np.maximum.accumulate(~is_down)
    return Steps.of(pod.times_s, np.where(is_lost, FAILS, WORKS)) if is_lost.any() else WORKING


def _windows(steps: Steps) -> Windows:
    return windows_of(steps.times_s, steps.states != FAILS)


def health_at_rest(state: ClusterState, model: Model) -> Health:
    """Return the health of *state* if nothing happens."""
    timeline = Timeline(state)
    timeline.record(0.0)
    timeline.close(1.0)  # a denial needs a non-empty interval to show up
    return Health(timeline, model)
