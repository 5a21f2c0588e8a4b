"""Propagate failures through the dependency graph.

States are step functions of time, so one solver serves an instant of the simulation, a single hypothetical failure and
a whole run. DEGRADED does not propagate; MAY_FAIL and FAILS do.
"""

from bisect import bisect_right
from collections import Counter, deque
from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence, Set
from typing import NamedTuple
from weakref import WeakKeyDictionary

import numpy as np
from numpy.typing import NDArray

from gxsim.model.spec.dependencies import ANSWER, ASYNCHRONOUS, DEGRADES
from gxsim.simulation.dependencies.graph import (
    GROUP,
    HOST_KINDS,
    INFERRED,
    LEADER_LOCK,
    NODE,
    SERVICE,
    Dependency,
    Graph,
    Vertex,
    split_into_groups,
)

STATES = ("works", "degraded", "may fail", "fails")
WORKS, DEGRADED, MAY_FAIL, FAILS = range(4)  # indices into STATES; higher is worse
PROPAGATING = (ANSWER, DEGRADES, ASYNCHRONOUS)  # dependency kinds; those that affect pods are simulated instead
_UNSELECTABLE_KINDS = frozenset({SERVICE, GROUP, LEADER_LOCK, NODE, *HOST_KINDS})  # a Service's other targets
MAX_VISITS = 64  # per vertex; states only get worse, so a few visits settle any cycle


class StateSeries(NamedTuple):
    """A health state as a step function: ``states[i]`` holds from ``times_s[i]`` on. The first time is 0."""

    times_s: NDArray[np.float64]
    states: NDArray[np.int64]

    @classmethod
    def from_changes(cls, times_s: NDArray, states: NDArray) -> StateSeries:
        """Build a series from change-points, dropping those that change nothing.

        The state is WORKS before the first point. Among points with equal times, the last one wins.
        """
        times_s, states = np.concatenate(([0.0], times_s)), np.concatenate(([WORKS], states)).astype(np.int64)
        last = np.concatenate((times_s[1:] != times_s[:-1], [True]))
        times_s, states = times_s[last], states[last]
        changed = np.concatenate(([True], states[1:] != states[:-1]))
        return cls(times_s[changed], states[changed])

    @classmethod
    def always(cls, state: int) -> StateSeries:
        """Return a series that has *state* at all times."""
        return cls(np.zeros(1), np.array([state]))

    def at(self, times_s: NDArray | float) -> NDArray:
        """Return the state at each of *times_s*."""
        if isinstance(times_s, float):  # several times faster for one time
            return self.states[bisect_right(self.times_s, times_s, 1) - 1]
        return self.states[self.times_s[1:].searchsorted(times_s, "right")]

    def since_s(self, time_s: float) -> float:
        """Return the time at which the state that holds at *time_s* began."""
        return float(self.times_s[bisect_right(self.times_s, time_s, 1) - 1])

    def equals(self, other: StateSeries) -> bool:
        return bool(self.states.tolist() == other.states.tolist() and self.times_s.tolist() == other.times_s.tolist())

    @property
    def worst_state(self) -> int:
        """The worst state at any time."""
        return int(self.states[self.states.argmax()])  # faster than ``max`` for small arrays


WORKING, FAILING = StateSeries.always(WORKS), StateSeries.always(FAILS)


def align_series(series: Sequence[StateSeries]) -> tuple[NDArray, NDArray]:
    """Return the union of the change times of *series*, and a (series, changes) array of their states."""
    times_s = np.concatenate([steps.times_s for steps in series])
    times_s.sort()
    times_s = times_s[np.concatenate(([True], times_s[1:] != times_s[:-1]))]  # np.unique is slow for small arrays
    return times_s, np.array([steps.at(times_s) for steps in series])


def worst(*series: StateSeries) -> StateSeries:
    """Return a series that has, at each time, the worst state among *series*; ``WORKING`` if there are none."""
    unhealthy = [steps for steps in series if steps is not WORKING]
    if len(unhealthy) < 2:
        return unhealthy[0] if unhealthy else WORKING
    times_s, states = align_series(unhealthy)
    return StateSeries.from_changes(times_s, states.max(axis=0))


def state_during(begin_s: float, end_s: float, state: int) -> StateSeries:
    """Return a series that has *state* from *begin_s* to *end_s* (which may be infinite), and works otherwise."""
    times_s = np.array([begin_s, end_s])
    return StateSeries.from_changes(times_s[np.isfinite(times_s)], np.array([state, WORKS])[np.isfinite(times_s)])


def _content_key(series: Iterable[StateSeries]) -> Hashable:
    return tuple([(steps.times_s.tobytes(), steps.states.tobytes()) for steps in series])


class _Wiring:
    """The propagating ``edges`` among *dependencies* by source, the ``heirs`` that can inherit a state, and the
    ``callers`` of each target.
    """

    def __init__(self, dependencies: Iterable[Dependency]):
        self.edges: dict[Vertex, list[Dependency]] = {}
        self.callers: dict[Vertex, list[Vertex]] = {}
        for dependency in dependencies:
            if dependency.kind in PROPAGATING:
                self.edges.setdefault(dependency.source, []).append(dependency)
                if not is_selector(dependency):
                    self.callers.setdefault(dependency.target, []).append(dependency.source)
        self.heirs = {vertex: position for position, vertex in enumerate(filter(self._can_inherit, self.edges))}

    def _can_inherit(self, vertex: Vertex) -> bool:
        """Return False for a Service that only selects workloads without dependencies. They pass nothing on to it."""
        return any(edge.target in self.edges or not is_selector(edge) for edge in self.edges[vertex])


_WIRINGS = WeakKeyDictionary[Graph, _Wiring]()  # all runs of a cluster share its graph
_STEADY_STATE_CACHES = WeakKeyDictionary[Graph, dict[Hashable, StateSeries]]()  # small: these series have two steps


class PropagatedStates:
    """The state of every vertex of *graph*, given each vertex's *intrinsic* state.

    Only *dependencies* are followed (default: all). *cuts* say when the source of a dependency cannot reach its target,
    and are DEGRADED while only some calls are affected. *caps* limit how bad a vertex can get through its dependencies.
    A cycle does not fail by itself. Solvers that combine the same series can share a *cache*. The intrinsic state
    of the *steady* vertices is known to be WORKING.
    """

    def __init__(
        self,
        graph: Graph,
        intrinsic: Callable[[Vertex], StateSeries],
        dependencies: Iterable[Dependency] | None = None,
        cuts: Mapping[Dependency, StateSeries] | None = None,
        caps: Mapping[Vertex, StateSeries] | None = None,
        *,
        cache: dict[Hashable, StateSeries] | None = None,
        steady: Set[Vertex] = frozenset(),
    ):
        self._steady = steady
        self.graph, self.intrinsic, self.cuts, self.caps = graph, intrinsic, cuts or {}, caps or {}
        if dependencies is None and graph not in _WIRINGS:
            _WIRINGS[graph] = _Wiring(graph.dependencies)
        self._wiring = _WIRINGS[graph] if dependencies is None else _Wiring(dependencies)
        self._edges = self._wiring.edges
        self._from_dependencies: dict[Vertex, StateSeries] = {}
        self._combined: dict[Vertex, StateSeries] = {}
        self._cache = {} if cache is None else cache
        self._group_effects: dict[Vertex, list[tuple[list[Dependency], StateSeries]]] = {}
        self._solve()

    @property
    def dependencies(self) -> list[Dependency]:
        """The dependencies that propagate failures."""
        return [dependency for edges in self._edges.values() for dependency in edges]

    def overall(self, vertex: Vertex) -> StateSeries:
        """Return the state of *vertex*: the worse of its intrinsic state and that caused by its dependencies."""
        if vertex not in self._combined:
            intrinsic, inherited = self.intrinsic(vertex), self._from_dependencies.get(vertex)
            self._combined[vertex] = intrinsic if inherited is None else self._worst_cached((intrinsic, inherited))
        return self._combined[vertex]

    @property
    def inheriting(self) -> Collection[Vertex]:
        """The vertices that may be unhealthy because of their dependencies."""
        return self._from_dependencies.keys()

    def from_dependencies(self, vertex: Vertex) -> StateSeries:
        """Return the state that *vertex* has because of its dependencies alone."""
        return self._from_dependencies.get(vertex, WORKING)

    def target_state(self, dependency: Dependency) -> StateSeries:
        """Return the state of the target of *dependency* as its source sees it, including network cuts."""
        steps = self.overall(dependency.target)
        return worst(steps, self.cuts.get(dependency, WORKING)) if self.cuts else steps

    def groups(self, vertex: Vertex) -> Iterable[list[Dependency]]:
        """Return the propagating dependencies of *vertex*, split into k-of-n groups."""
        return split_into_groups(self._edges.get(vertex, ()))

    def group_effects(self, vertex: Vertex) -> list[tuple[list[Dependency], StateSeries]]:
        """Return each of the ``groups`` of *vertex* with its ``effect``."""
        if vertex not in self._group_effects:
            self._group_effects[vertex] = [(group, self.effect(group)) for group in self.groups(vertex)]
        return self._group_effects[vertex]

    def effect(self, group: Sequence[Dependency]) -> StateSeries:
        """Return the state that one *group* of dependencies causes in their source."""
        if is_selector(group[0]):
            return self._backend_effect([dependency.target for dependency in group])
        targets = [self.target_state(dependency) for dependency in group]
        partly = self._partial_cut_effect(group) if self.cuts else WORKING
        if all(steps is WORKING or steps.worst_state < MAY_FAIL for steps in targets):
            return partly
        return worst(partly, self._propagate_cached(group, targets))

    def _partial_cut_effect(self, group: Sequence[Dependency]) -> StateSeries:
        """Return a series that is DEGRADED while a cut affects only some calls of *group*."""
        cuts = (self.cuts[dependency] for dependency in group if dependency in self.cuts)
        return worst(
            *(StateSeries.from_changes(cut.times_s, cut.states == DEGRADED) for cut in cuts if DEGRADED in cut.states)
        )

    def _worst_cached(self, series: Iterable[StateSeries]) -> StateSeries:
        """Return ``worst(*series)``, cached because one failure gives many vertices the same series."""
        unhealthy = [steps for steps in series if steps is not WORKING]
        if len(unhealthy) < 2:
            return worst(*unhealthy)
        if (key := _content_key(unhealthy)) not in self._cache:
            self._cache[key] = worst(*unhealthy)
        return self._cache[key]

    def _propagate_cached(self, group: Sequence[Dependency], targets: Sequence[StateSeries]) -> StateSeries:
        """Return ``_propagate(group, targets)``, cached because many sources depend on the same targets."""
        signature = tuple((edge.kind, edge.origin, edge.is_certain, bool(edge.group), edge.enough) for edge in group)
        key = signature, _content_key(targets)
        if key not in self._cache:
            self._cache[key] = self._propagate(group, targets)
        return self._cache[key]

    @staticmethod
    def _propagate(group: Sequence[Dependency], targets: Sequence[StateSeries]) -> StateSeries:
        """Return the source's state, given the states of the *targets* of one *group* of its dependencies.

        The source works while ``enough`` of the targets do. An uncertain edge causes at most MAY_FAIL. An asynchronous
        edge, or an ungrouped ``degrades`` edge, causes at most DEGRADED.
        """
        times_s, states = align_series(targets)
        for row, dependency in enumerate(group):
            if dependency.origin == INFERRED:  # a source that ran without its target at the start does not need it
                states[row, ~np.maximum.accumulate(states[row] != FAILS)] = WORKS
            if not dependency.is_certain:
                states[row] = np.minimum(states[row], MAY_FAIL)
        partial = np.where((states == FAILS).any(axis=0), DEGRADED, WORKS)
        first = group[0]
        if first.kind == ASYNCHRONOUS or (first.kind == DEGRADES and not first.group):
            return StateSeries.from_changes(times_s, partial)
        kth_best = np.sort(states, axis=0)[min(first.enough if first.group else 1, len(group)) - 1]
        return StateSeries.from_changes(times_s, np.where(kth_best >= MAY_FAIL, kth_best, partial))

    def _backend_effect(self, workloads: Sequence[Vertex]) -> StateSeries:
        """Return the state that the dependencies of its *workloads* cause in a Service.

        Workloads without Ready pods are ignored, because the Service's intrinsic state covers missing endpoints.
        """
        series = [self.from_dependencies(workload) for workload in workloads]
        if len(series) == 1 or all(steps is WORKING for steps in series):
            return series[0]
        times_s, states = align_series([*series, *map(self.intrinsic, workloads)])
        from_dependencies, is_up = states[: len(series)], states[len(series) :] != FAILS
        best = np.where(is_up, from_dependencies, FAILS).min(axis=0)
        partial = np.minimum(np.where(is_up, from_dependencies, WORKS).max(axis=0), DEGRADED)
        return StateSeries.from_changes(times_s, np.where(is_up.any(axis=0), np.maximum(best, partial), WORKS))

    def _find_reached(self) -> set[Vertex]:
        """Return the vertices with a dependency that is cut, or whose target fails by itself."""
        reached = {dependency.source for dependency, cut in self.cuts.items() if cut is not WORKING}
        for target in self._wiring.callers.keys() - self._steady:
            steps = self.intrinsic(target)
            if steps is not WORKING and steps.worst_state >= MAY_FAIL:
                reached.update(self._wiring.callers[target])
        return reached

    def _solve(self) -> None:
        """Propagate states to dependents until nothing changes, visiting only what a failure reaches."""
        heirs, visits = self._wiring.heirs, Counter[Vertex]()
        waiting = deque(sorted(self._find_reached() & heirs.keys(), key=heirs.__getitem__))
        queued = set(waiting)
        while waiting:
            vertex = waiting.popleft()
            queued.remove(vertex)
            visits[vertex] += 1
            steps = self._worst_cached(map(self.effect, self.groups(vertex)))
            if vertex in self.caps:
                times_s, states = align_series([steps, self.caps[vertex]])
                steps = StateSeries.from_changes(times_s, states.min(axis=0))
            if steps is self.from_dependencies(vertex) or steps.equals(self.from_dependencies(vertex)):
                continue
            self._from_dependencies[vertex] = steps
            self._combined.pop(vertex, None)
            for source in self.graph.direct_dependents(vertex):
                if source not in queued and source in heirs and visits[source] < MAX_VISITS:
                    waiting.append(source)
                    queued.add(source)


def is_selector(dependency: Dependency) -> bool:
    """Return True if *dependency* links a Service to a workload that it selects."""
    return dependency.source.kind == SERVICE and dependency.target.kind not in _UNSELECTABLE_KINDS


def propagate_failure(
    graph: Graph, vertices: Collection[Vertex], *, cut: Collection[Dependency] = (), down: Collection[Vertex] = ()
) -> dict[Vertex, int]:
    """Return the long-run state of every vertex that is unhealthy after *vertices* fail.

    Probes and fatal dependencies count as serving dependencies. The graph does not know pod placement, so a node
    affects only what runs on it outside pods; pass the affected workloads too. Backends that NetworkPolicies deny are
    no fallback. The dependencies in *cut* also lose their targets. The vertices in *down* have failed earlier.
    """
    failed = set(vertices)
    selecting = {*graph.services_selecting(vertex) for vertex in failed}
    failed |= {service for service in selecting if failed.issuperset(graph.backends[service])}
    concerned = graph.with_dependents([*failed, *(dependency.source for dependency in cut)])
    return _solve_steady_state(graph, concerned, failed, cut=cut, down=down)


def find_down_by_policy(graph: Graph) -> list[Vertex]:
    """Return the vertices that are down from the start because NetworkPolicies deny a declared dependency."""
    sources = (d.source for d, denial in graph.restrictions.denied.items() if denial.state == FAILS and d.is_certain)
    states = _solve_steady_state(graph, graph.with_dependents(sources), set())
    return [vertex for vertex, state in states.items() if state == FAILS]


def _solve_steady_state(
    graph: Graph,
    concerned: Sequence[Vertex],
    failed: set[Vertex],
    *,
    cut: Collection[Dependency] = (),
    down: Collection[Vertex] = (),
) -> dict[Vertex, int]:
    """Return the final state of each unhealthy vertex in *concerned* after the vertices in *failed* go down.

    The dependencies in *cut* lose their targets at the same time. The vertices in *down* have failed earlier.
    """
    fails_later = StateSeries(np.array([0.0, 1.0]), np.array([WORKS, FAILS]))
    edges = [edge.as_serving_dependency() for vertex in concerned for edge in graph.direct_dependencies(vertex)]
    cuts = {}
    for dependency, denial in graph.restrictions.denied.items():
        loses_last_backend = bool(denial.reachable_backends) and failed.issuperset(denial.reachable_backends)
        if dependency.is_certain if denial.state == FAILS else loses_last_backend:
            cuts[dependency.as_serving_dependency()] = fails_later
    cuts |= {dependency.as_serving_dependency(): fails_later for dependency in cut}

    def intrinsic_state(vertex: Vertex) -> StateSeries:
        if vertex in down:
            return FAILING
        return fails_later if vertex in failed else WORKING

    states = PropagatedStates(graph, intrinsic_state, edges, cuts, cache=_STEADY_STATE_CACHES.setdefault(graph, {}))
    return {vertex: state for vertex in concerned if (state := int(states.overall(vertex).states[-1])) != WORKS}
