"""Propagate failures through the dependency graph.

States are step functions of time, so one solver serves an instant of the simulation, a single hypothetical failure and
a whole run. DEGRADED does not propagate; MAY_FAIL and FAILS do.
"""

from collections import deque
from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.model.spec.dependencies import ANSWER, ASYNCHRONOUS, DEGRADES
from gxsim.simulation.dependencies.graph import HOSTS, INFERRED, SERVICE, Dependency, Graph, Vertex, grouped

STATES = ("works", "degraded", "may fail", "fails")
WORKS, DEGRADED, MAY_FAIL, FAILS = range(4)  # indices into STATES; higher is worse
PROPAGATING = (ANSWER, DEGRADES, ASYNCHRONOUS)  # dependency kinds; those that affect pods are simulated instead
MOST_VISITS = 64  # per vertex; states only get worse, so a few visits settle any cycle


class Steps(NamedTuple):
    """A health state as a step function: ``states[i]`` holds from ``times_s[i]`` on. The first time is 0."""

    times_s: NDArray[np.float64]
    states: NDArray[np.int64]

    @classmethod
    def of(cls, times_s: NDArray, states: NDArray) -> "Steps":
        """Build a series from change-points, dropping those that change nothing.

        The state is WORKS before the first point. Among points with equal times, the last one wins.
        """
        times_s, states = np.concatenate(([0.0], times_s)), np.concatenate(([WORKS], states)).astype(np.int64)
        last = np.concatenate((times_s[1:] != times_s[:-1], [True]))
        times_s, states = times_s[last], states[last]
        changed = np.concatenate(([True], states[1:] != states[:-1]))
        return cls(times_s[changed], states[changed])

    @classmethod
    def always(cls, state: int) -> "Steps":
        """Return a series that has *state* at all times."""
        return cls(np.zeros(1), np.array([state]))

    def at(self, times_s: NDArray | float) -> NDArray:
        """Return the state at each of *times_s*."""
        return self.states[self.times_s[1:].searchsorted(times_s, "right")]

    def since_s(self, time_s: float) -> float:
        """Return the time at which the state that holds at *time_s* began."""
        return float(self.times_s[self.times_s[1:].searchsorted(time_s, "right")])

    def equals(self, other: "Steps") -> bool:
        return np.array_equal(self.times_s, other.times_s) and np.array_equal(self.states, other.states)


WORKING, FAILING = Steps.always(WORKS), Steps.always(FAILS)


def on_one_grid(series: Sequence[Steps]) -> tuple[NDArray, NDArray]:
    """Return the union of the change times of *series*, and a (series, changes) array of their states."""
    times_s = np.concatenate([steps.times_s for steps in series])
    times_s.sort()
    times_s = times_s[np.concatenate(([True], times_s[1:] != times_s[:-1]))]  # np.unique is slow for small arrays
    return times_s, np.array([steps.at(times_s) for steps in series])


def worst(*series: Steps) -> Steps:
    """Return the pointwise worst state of *series*."""
    unhealthy = [steps for steps in series if steps is not WORKING]
    if len(unhealthy) < 2:
        return unhealthy[0] if unhealthy else WORKING
    times_s, states = on_one_grid(unhealthy)
    return Steps.of(times_s, states.max(axis=0))


class States:
    """The state of every vertex of *graph*, given each vertex's *intrinsic* state.

    Only *dependencies* are followed (default: all). *cuts* say when the source of a dependency cannot reach its target,
    and are DEGRADED while only some calls are affected. *caps* limit how bad a vertex can get through its dependencies.
    A cycle does not fail by itself.
    """

    def __init__(
        self,
        graph: Graph,
        intrinsic: Callable[[Vertex], Steps],
        dependencies: Iterable[Dependency] | None = None,
        cuts: Mapping[Dependency, Steps] | None = None,
        caps: Mapping[Vertex, Steps] | None = None,
    ):
        self.graph, self.own, self.cuts, self.caps = graph, intrinsic, cuts or {}, caps or {}
        self._needs: dict[Vertex, list[Dependency]] = {}
        for dependency in graph.dependencies if dependencies is None else dependencies:
            if dependency.kind in PROPAGATING:
                self._needs.setdefault(dependency.source, []).append(dependency)
        self._by_needs: dict[Vertex, Steps] = {}
        self._of: dict[Vertex, Steps] = {}
        self._effects: dict[Hashable, Steps] = {}
        self._solve()

    @property
    def dependencies(self) -> list[Dependency]:
        """The dependencies that propagate failures."""
        return [dependency for edges in self._needs.values() for dependency in edges]

    def of(self, vertex: Vertex) -> Steps:
        """Return the state of *vertex*: the worse of its intrinsic state and that caused by its dependencies."""
        if vertex not in self._of:
            self._of[vertex] = worst(self.own(vertex), self.by_needs(vertex))
        return self._of[vertex]

    def by_needs(self, vertex: Vertex) -> Steps:
        """Return the state that *vertex* has because of its dependencies alone."""
        return self._by_needs.get(vertex, WORKING)

    def of_target(self, dependency: Dependency) -> Steps:
        """Return the state of the target of *dependency* as its source sees it, including network cuts."""
        return worst(self.of(dependency.target), self.cuts.get(dependency, WORKING))

    def groups(self, vertex: Vertex) -> Iterable[list[Dependency]]:
        """Return the propagating dependencies of *vertex*, split into k-of-n groups."""
        return grouped(self._needs.get(vertex, ()))

    def effect(self, group: Sequence[Dependency]) -> Steps:
        """Return the state that one *group* of dependencies causes in their source."""
        if is_selector(group[0]):
            return self._of_backends([dependency.target for dependency in group])
        targets = [self.of_target(dependency) for dependency in group]
        cuts = (self.cuts[dependency] for dependency in group if dependency in self.cuts) if self.cuts else ()
        partly = worst(*(Steps.of(cut.times_s, cut.states == DEGRADED) for cut in cuts if DEGRADED in cut.states))
        if all(steps is WORKING or steps.states.max() < MAY_FAIL for steps in targets):
            return partly
        return worst(partly, self._of_targets(group, targets))

    def _of_targets(self, group: Sequence[Dependency], targets: Sequence[Steps]) -> Steps:
        """Return ``_propagate(group, targets)``, cached because many sources depend on the same targets."""
        signature = tuple((edge.kind, edge.origin, edge.is_certain, bool(edge.group), edge.enough) for edge in group)
        key = signature, tuple((steps.times_s.tobytes(), steps.states.tobytes()) for steps in targets)
        if key not in self._effects:
            self._effects[key] = self._passed_on(group, targets)
        return self._effects[key]

    @staticmethod
    def _passed_on(group: Sequence[Dependency], targets: Sequence[Steps]) -> Steps:
        """Return the source's state, given the states of the *targets* of one *group* of its dependencies."""
        times_s, states = on_one_grid(targets)
        for row, dependency in enumerate(group):
            if dependency.origin == INFERRED:  # a source that ran without its target at the start does not need it
                states[row, ~np.maximum.accumulate(states[row] != FAILS)] = WORKS
            if not dependency.is_certain:
                states[row] = np.minimum(states[row], MAY_FAIL)
        partial = np.where((states == FAILS).any(axis=0), DEGRADED, WORKS)
        first = group[0]
        if first.kind == ASYNCHRONOUS or (first.kind == DEGRADES and not first.group):
            return Steps.of(times_s, partial)
        kth_best = np.sort(states, axis=0)[min(first.enough if first.group else 1, len(group)) - 1]
        return Steps.of(times_s, np.where(kth_best >= MAY_FAIL, kth_best, partial))

    def _of_backends(self, workloads: Sequence[Vertex]) -> Steps:
        """Return the state that the dependencies of its *workloads* cause in a Service.

        Workloads without Ready pods are ignored, because the Service's intrinsic state covers missing endpoints.
        """
        series = [self.by_needs(workload) for workload in workloads]
        if len(series) == 1 or all(steps is WORKING for steps in series):
            return series[0]
        times_s, states = on_one_grid([*series, *map(self.own, workloads)])
        from_dependencies, is_up = states[: len(series)], states[len(series) :] != FAILS
        best = np.where(is_up, from_dependencies, FAILS).min(axis=0)
        partial = np.minimum(np.where(is_up, from_dependencies, WORKS).max(axis=0), DEGRADED)
        return Steps.of(times_s, np.where(is_up.any(axis=0), np.maximum(best, partial), WORKS))

    def _solve(self) -> None:
        """Propagate states to dependents until nothing changes."""
        waiting, visits = deque(self._needs), dict.fromkeys(self._needs, 0)
        queued = set(waiting)
        while waiting:
            vertex = waiting.popleft()
            queued.remove(vertex)
            visits[vertex] += 1
            steps = worst(*map(self.effect, self.groups(vertex)))
            if vertex in self.caps:
                times_s, states = on_one_grid([steps, self.caps[vertex]])
                steps = Steps.of(times_s, states.min(axis=0))
            if steps is self.by_needs(vertex) or steps.equals(self.by_needs(vertex)):
                continue
            self._by_needs[vertex] = steps
            self._of.pop(vertex, None)
            for source in self.graph.needed_by(vertex):
                if source not in queued and visits.get(source, MOST_VISITS) < MOST_VISITS:
                    waiting.append(source)
                    queued.add(source)


def is_selector(dependency: Dependency) -> bool:
    """Return True if *dependency* links a Service to a workload that it selects."""
    return dependency.source.kind == SERVICE and dependency.target.kind not in (SERVICE, *HOSTS)


def failing_without(
    graph: Graph, vertices: Collection[Vertex], *, cut: Collection[Dependency] = (), down: Collection[Vertex] = ()
) -> dict[Vertex, int]:
    """Return the long-run state of every vertex that is unhealthy after *vertices* fail.

    Probes and fatal dependencies count as serving dependencies. The graph does not know pod placement, so a node
    affects only what runs on it outside pods; pass the affected workloads too. Backends that NetworkPolicies deny are
    no fallback. The dependencies in *cut* also lose their targets. The vertices in *down* have failed earlier.
    """
    failed = set(vertices)
    failed |= {
        service for vertex in failed for service in graph.selecting(vertex) if failed >= {*graph.backends[service]}
    }
    return _failing(
        graph, graph.above([*failed, *(dependency.source for dependency in cut)]), failed, cut=cut, down=down
    )


def failing_by_policies(graph: Graph) -> list[Vertex]:
    """Return the vertices that are down from the start because NetworkPolicies deny a declared dependency."""
    sources = (d.source for d, denial in graph.restrictions.refused.items() if denial.state == FAILS and d.is_certain)
    return [vertex for vertex, state in _failing(graph, graph.above(sources), set()).items() if state == FAILS]


def _failing(
    graph: Graph,
    concerned: Sequence[Vertex],
    failed: set[Vertex],
    *,
    cut: Collection[Dependency] = (),
    down: Collection[Vertex] = (),
) -> dict[Vertex, int]:
    """Return the final state of each unhealthy vertex in *concerned* after the vertices in *failed* go down."""
    fails_later = Steps(np.array([0.0, 1.0]), np.array([WORKS, FAILS]))
    edges = [dependency.as_need_to_answer() for vertex in concerned for dependency in graph.needs(vertex)]
    cuts = {
        dependency.as_need_to_answer(): fails_later
        for dependency, denial in graph.restrictions.refused.items()
        if (dependency.is_certain if denial.state == FAILS else denial.reached and failed.issuperset(denial.reached))
    }
    cuts |= {dependency.as_need_to_answer(): fails_later for dependency in cut}

    def intrinsic_state(vertex: Vertex) -> Steps:
        if vertex in down:
            return FAILING
        return fails_later if vertex in failed else WORKING

    states = States(graph, intrinsic_state, edges, cuts)
    return {vertex: state for vertex in concerned if (state := int(states.of(vertex).states[-1])) != WORKS}
