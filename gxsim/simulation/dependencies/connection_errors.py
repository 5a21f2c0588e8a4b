"""The share of new connections that fail during a run, for each Service, host and user population.

``Health`` says when an object is down. This module adds the time in which it is up, but some connections go to a dead
endpoint, to a failed node that a DNS cache still names, or across a partition. Those errors compound along required
dependencies. No request is simulated: the arrays hold the chance of success for each side of the partitions, of which
there is usually one, and each period between two changes.
"""

import weakref
from collections.abc import Container, Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.degradation import OUTSIDE, change_times
from gxsim.kube.state.timeline import Timeline
from gxsim.model.k8s.cluster import Service
from gxsim.model.spec.call_tree import USER, PathCall, list_stages
from gxsim.model.spec.dependencies import ANSWER
from gxsim.model.spec.request_paths import Path, Station
from gxsim.model.spec.users import Population
from gxsim.simulation.dependencies.dead_endpoints import DeadEndpoints
from gxsim.simulation.dependencies.entry_nodes import (
    active_populations,
    cut_off_nodes,
    node_changes_s,
    unreachable_nodes,
)
from gxsim.simulation.dependencies.error_series import ErrorSeries
from gxsim.simulation.dependencies.graph import (
    DNS,
    FROM_PATHS,
    GROUP,
    PATH,
    SERVICE,
    Dependency,
    Vertex,
    service_vertex,
    split_into_groups,
)
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.load_balancers import find_balanced_nodes
from gxsim.simulation.dependencies.propagation import FAILS, is_selector
from gxsim.simulation.dependencies.reachability import receives_traffic
from gxsim.util.graph_search import strong_components
from gxsim.util.kernels.intervals import at, count
from gxsim.util.kernels.uptime import NEVER, Windows, union_windows, within

POD_QUANTITIES = ("pod_running", "pod_answering", "pod_stalled", "pod_endpoint", "pod_terminating")


class Errors(NamedTuple):
    """The *series* of one object, and the Services whose dead endpoints are among its *sources*."""

    series: ErrorSeries
    sources: frozenset[Vertex] = frozenset()


class _Success(NamedTuple):
    """The (sides, periods) *chance* that a call succeeds, and the Services whose dead endpoints lower it."""

    chance: NDArray
    sources: frozenset[Vertex] = frozenset()

    def times(self, other: _Success) -> _Success:
        return _Success(self.chance * other.chance, self.sources | other.sources)


class ConnectionErrors:
    """The errors in the run that *health* describes, beyond those that occur just before *from_s*.

    *pauses* are the periods in which Services and request paths fail over. *routed* holds the Services that an Ingress
    or route uses. Methods with *is_possible* also follow the dependencies that are not certain, and cluster DNS.
    """

    def __init__(
        self,
        health: Health,
        from_s: float = 0.0,
        pauses: Mapping[Vertex, Windows] | None = None,
        routed: Container[Vertex] = (),
    ):
        self.health, self.from_s, self.pauses = health, from_s, pauses or {}
        self.dead = DeadEndpoints(health, from_s, routed)
        self.partitions = [cut for cut in health.timeline.degradations if cut.is_partial]
        self._calls = {is_possible: _Calls(self, is_possible=is_possible) for is_possible in (False, True)}

    @cached_property
    def disturbed(self) -> Windows:
        """The periods in which any Service has dead endpoints or the network is partitioned."""
        horizon_s = self.health.timeline.horizon_s
        cuts = [np.array([[cut.begin_s, min(cut.end_s, horizon_s)]]) for cut in self.partitions]
        return union_windows([*self.dead.windows.values(), *cuts])

    @cached_property
    def services(self) -> dict[Vertex, None]:
        """The Services that may have errors while they are up, in the order of the graph."""
        graph = self.health.graph
        affected = graph.vertices if self.partitions else graph.with_dependents(self.dead.windows)
        return dict.fromkeys(vertex for vertex in affected if vertex.kind == SERVICE)

    def of_services(self, *services: Vertex, is_possible: bool = False) -> Errors:
        """Return the errors of a request that passes all *services*, such as the proxy and the backend of a host."""
        chance, sources = np.ones(len(self.times_s)), frozenset[Vertex]()
        for service in services:
            success = self._calls[is_possible].call(service)
            chance = chance * success.chance[self.main_side] * self.is_up(service)
            sources |= success.sources
        return Errors(self._to_series(chance, chance), sources)

    def of_users(self, users: Population, *, is_possible: bool = False, has_outages: bool = True) -> Errors:
        """Return the errors of a population on all its request paths.

        Without *has_outages*, leave out the requests that fail because their path or one of its steps is down.
        """
        served = self._calls[is_possible].serve_paths(has_outages=has_outages)
        entries = self.health.intrinsic.entries
        if not entries.has_entry(users):
            hosts = self._balanced_nodes
            chance = (entries.spread_over(hosts, self.times_s) * served.chance[self.side_of_node[hosts]]).sum(axis=0)
            return Errors(self._to_series(chance, chance), served.sources)
        nodes, at_start, at_end = entries.weigh_nodes(users, self.edges_s)
        by_node = served.chance[self.side_of_node[nodes]]
        return Errors(self._to_series((at_start * by_node).sum(axis=0), (at_end * by_node).sum(axis=0)), served.sources)

    @cached_property
    def _balanced_nodes(self) -> NDArray:
        first_steps = {path.steps[0] for path in self.health.model.paths if path.share > 0}
        return find_balanced_nodes(self.health.timeline.state, map(self.health.intrinsic.services.get, first_steps))

    def is_up(self, vertex: Vertex) -> NDArray[np.bool_]:
        """Return a mask of the periods in which *vertex* is neither down nor failing over."""
        is_up = self.health.status(vertex).at(self.times_s) != FAILS
        return is_up & ~within(self.times_s, self.pauses.get(vertex, NEVER))

    def _to_series(self, at_start: NDArray, at_end: NDArray) -> ErrorSeries:
        """Convert the chance of success at both ends of each period, relative to that before ``from_s``."""
        first = int(np.searchsorted(self.edges_s, self.from_s))
        usual = float(at_end[first - 1] if first else at_start[0]) or 1.0
        return ErrorSeries.from_arrays(self.edges_s[first:], 1 - at_start[first:] / usual, 1 - at_end[first:] / usual)

    # ---- periods and sides --------------------------------------------------------------------------------------

    @cached_property
    def edges_s(self) -> NDArray:
        """The times between which nothing changes but the share of stale DNS answers, from 0 to the horizon."""
        horizon_s = self.health.timeline.horizon_s
        times_s = np.concatenate([[0.0, self.from_s, horizon_s], *self._list_changes_s()])
        return np.unique(times_s[(times_s >= 0) & (times_s <= horizon_s)])

    @cached_property
    def times_s(self) -> NDArray:
        """The start of each period."""
        return self.edges_s[:-1]

    def _list_changes_s(self) -> Iterator[NDArray]:
        health, timeline = self.health, self.health.timeline
        for service, windows in self.dead.windows.items():
            yield windows.ravel()
            yield health.intrinsic.series[service.key].times_s
        yield from (windows.ravel() for windows in self.pauses.values())
        yield from (health.status(vertex).times_s for vertex in (*health.states.inheriting, *health.external_states))
        yield timeline.changes("pod_serving").times_s
        yield timeline.changes("pod_endpoint").times_s
        for users in active_populations(health.model):
            yield health.intrinsic.entries.list_changes_s(users)
        if self.partitions:
            yield change_times(timeline.degradations)
            yield node_changes_s(timeline)
            yield from (timeline.changes(quantity).times_s for quantity in POD_QUANTITIES)

    @cached_property
    def sides(self) -> PartitionSides | None:
        """The sides of the partitions; None without any."""
        return PartitionSides(self.health.timeline, self.times_s) if self.partitions else None

    @property
    def main_side(self) -> int:
        """The side from which a Service is judged."""
        return self.sides.main if self.sides else 0

    @cached_property
    def side_of_node(self) -> NDArray:
        return self.sides.of_node if self.sides else np.zeros(len(self.health.timeline.state.nodes), np.intp)


class _Calls:
    """Computes the chance that a call succeeds while its target is up. ``Health`` has propagated the outages."""

    def __init__(self, errors: ConnectionErrors, *, is_possible: bool):
        self._errors: ConnectionErrors = weakref.proxy(errors)  # a reference cycle would keep the whole run in memory
        self._is_possible = is_possible
        self._health, self._graph = errors.health, errors.health.graph
        self._by_service: dict[Vertex, _Success] = {}
        self._served: dict[bool, _Success] = {}

    @cached_property
    def _always(self) -> _Success:
        errors = self._errors
        return _Success(np.ones((errors.sides.count if errors.sides else 1, len(errors.times_s))))

    # ---- Services -----------------------------------------------------------------------------------------------

    def call(self, service: Vertex) -> _Success:
        """Return the success of a call to *service*, including the calls that it makes."""
        if service not in self._errors.services:
            return self._always
        if service not in self._by_service:
            for cycle in strong_components([service], self._list_unsolved_targets):
                self._solve(cycle)
        return self._by_service[service]

    def _solve(self, cycle: Sequence[Vertex]) -> None:
        """Solve Services that depend on each other, or a single one. A request passes each of them once."""
        success = self._always
        for service in cycle:
            success = success.times(self._connect(service, self._serve(service, cycle)))
        self._by_service.update(dict.fromkeys(cycle, success))

    def _list_unsolved_targets(self, service: Vertex) -> Iterator[Vertex]:
        for source in (service, *self._graph.backends.get(service, ())):
            for edge in self._list_required(source):
                target = self._graph.resolve_target(edge)[0]
                if target in self._errors.services and target not in self._by_service:
                    yield target

    def _list_required(self, source: Vertex) -> list[Dependency]:
        """List the dependencies without which *source* cannot answer a request."""
        edges = self._graph.direct_dependencies(source)
        required = [edge for edge in edges if edge.kind == ANSWER and not is_selector(edge)]
        return required if self._is_possible else [edge for edge in required if edge.is_certain]

    def _connect(self, service: Vertex, served: _Success, attempts: int = 1) -> _Success:
        """Return the success of a connection to an endpoint of *service*, whose pods succeed as *served* says."""
        errors, intrinsic = self._errors, self._health.intrinsic
        series = intrinsic.series.get(service.key)
        if series is None or not series.answering.any():
            return served
        has_dead = service in errors.dead.windows
        if (has_dead or errors.sides) and errors.dead.is_doubtful(service) and not self._is_possible:
            return served
        sources = served.sources | {service} if has_dead else served.sources
        if errors.sides:
            definition, picks_member = intrinsic.services[service.key], errors.dead.picks_member(service)
            routes = errors.sides.route(definition, intrinsic.pods(service), picks_member=picks_member)
            reached = routes.sum(axis=1)
            answered = np.einsum("abt,bt->at", routes, served.chance) / np.where(reached > 0, reached, 1.0)
        elif has_dead:
            reached, answered = errors.dead.working_share(service, errors.times_s), served.chance
        else:
            return served
        return _Success((1 - (1 - reached) ** attempts) * answered, sources)

    def _serve(self, service: Vertex, skipped: Container[Vertex], *, has_paths: bool = True) -> _Success:
        """Return the success of the calls that a pod of *service* makes, except those to the *skipped* Services."""
        backends = self._graph.backends.get(service) or (service,)  # an ExternalName has the dependency itself
        by_backend = [self._meet_dependencies(backend, skipped, has_paths=has_paths) for backend in backends]
        if all(success is by_backend[0] for success in by_backend):
            return by_backend[0]
        pods = np.array([self._count_serving(backend) for backend in backends])
        pods[:, ~pods.any(axis=0)] = 1
        chances = np.array([success.chance for success in by_backend])
        sources = frozenset[Vertex]().union(*(success.sources for success in by_backend))
        return _Success((chances * pods[:, None]).sum(axis=0) / pods.sum(axis=0), sources)

    def _count_serving(self, workload: Vertex) -> NDArray:
        intrinsic = self._health.intrinsic
        times_s, _, steps = intrinsic.serving_changes_for(intrinsic.pods(workload))
        return at(*count(times_s, steps), self._errors.times_s)

    def _meet_dependencies(self, source: Vertex, skipped: Container[Vertex], *, has_paths: bool) -> _Success:
        success = self._always
        edges = [edge for edge in self._list_required(source) if has_paths or edge.origin != FROM_PATHS]
        for group in split_into_groups(edges):
            targets = [self._follow(edge, skipped) for edge in group]
            if all(target is self._always for target in targets):
                continue
            if len(group) == 1:
                success = success.times(targets[0])
                continue
            is_up = np.array([self._is_up_anywhere(edge.target) for edge in group])
            alternatives = [
                _Success(target.chance * up, target.sources) for target, up in zip(targets, is_up, strict=True)
            ]
            enough = min(group[0].enough, len(group))
            chance, sources = _at_least(enough, alternatives)
            success = success.times(_Success(np.where(is_up.sum(axis=0) >= enough, chance, 1.0), sources))
        return success

    def _follow(self, edge: Dependency, skipped: Container[Vertex]) -> _Success:
        """Return the success of the call that *edge* stands for."""
        target, pods = self._graph.resolve_target(edge)
        sides, intrinsic = self._errors.sides, self._health.intrinsic
        if sides and target.kind == GROUP and intrinsic.pods(target):
            outside = intrinsic.groups[target].outside if target in intrinsic.groups else 0
            return _Success(1.0 * sides.has_quorum(intrinsic.pods(target), intrinsic.votes(target).quorum - outside))
        is_by_name = bool(pods or edge.pods)  # the caller chooses the pod
        if target in skipped or is_by_name or (edge.target == DNS and not self._is_possible):
            return self._always
        return self.call(target)

    def _is_up_anywhere(self, vertex: Vertex) -> NDArray[np.bool_]:
        """Return ``is_up``, except during partitions, in which the sides decide what a caller reaches."""
        is_up = self._errors.is_up(vertex)
        for cut in self._errors.partitions:
            is_up = is_up | cut.is_active_at(self._errors.times_s)
        return is_up

    # ---- request paths ------------------------------------------------------------------------------------------

    def serve_paths(self, *, has_outages: bool) -> _Success:
        """Return the success of a user request that has entered the cluster, over all paths."""
        if has_outages not in self._served:
            paths = [path for path in self._health.model.paths if Vertex(PATH, "", path.name) in self._graph.vertices]
            total = sum(path.share for path in paths)
            failed, sources = np.zeros_like(self._always.chance), frozenset[Vertex]()
            for path in (path for path in paths if path.share > 0):
                success = self._serve_path(path, has_outages=has_outages)
                failed += path.share / total * (1 - success.chance)
                sources |= success.sources
            self._served[has_outages] = _Success(1 - failed, sources)
        return self._served[has_outages]

    def _serve_path(self, path: Path, *, has_outages: bool) -> _Success:
        vertex = Vertex(PATH, "", path.name)
        success = self._make_calls(path, USER, has_outages=has_outages)
        for edge in self._list_required(vertex):
            if edge.target == DNS:
                success = success.times(self._follow(edge, ()))
        chance = np.where(self._errors.is_up(vertex), success.chance, 0.0 if has_outages else 1.0)
        return _Success(chance, success.sources)

    def _make_calls(self, path: Path, caller: int, *, has_outages: bool) -> _Success:
        """Return the success of the calls that the step at the position *caller* makes.

        They are taken from last to first, because a cache decides whether the later ones are made.
        """
        later = self._always
        for stage in reversed(list_stages(path.calls, caller)):
            first = path.calls[stage[0]]
            if not first.awaited:
                continue
            if self._find_cache(path, first) and not first.bounds_hits:
                later = self._visit(path, stage[0], later, has_outages=has_outages)
                continue
            successes = []
            for position in stage:
                call = path.calls[position]
                chance, sources = self._visit(path, position, self._always, has_outages=has_outages)
                successes += [_Success(1 - call.probability + call.probability * chance, sources)] * call.repeats
            for success in [_at_least(first.wait_for, successes)] if first.wait_for else successes:
                later = later.times(success)
        return later

    def _find_cache(self, path: Path, call: PathCall) -> Station | None:
        station = self._health.model.find_station(call.step)
        is_cache = station and (station.hit_ratio or station.passed_over)
        return station if is_cache and (path.tree or not call.is_parallel) else None

    def _visit(self, path: Path, position: int, later: _Success, *, has_outages: bool) -> _Success:
        """Return the success of the call at *position*, its own calls, and the *later* ones that a hit would skip."""
        call = path.calls[position]
        onward = self._make_calls(path, position, has_outages=has_outages).times(later)
        station = self._find_cache(path, call)
        if station is None:
            return self._call_step(path, call, onward, has_outages=has_outages)
        cache = self._call_step(path, call, self._always, has_outages=has_outages)
        chance = cache.chance * (station.hit_ratio + (1 - station.hit_ratio) * onward.chance)
        if station.passed_over:
            chance = chance + (1 - cache.chance) * onward.chance
        return _Success(chance, cache.sources | onward.sources)

    def _call_step(self, path: Path, call: PathCall, onward: _Success, *, has_outages: bool) -> _Success:
        """Return the success of one *call* of *path*, whose own calls succeed as *onward* says."""
        service, model = service_vertex(call.step), self._health.model
        if service not in self._graph.backends:  # an edge proxy runs on the node at which the request enters
            return onward
        if call.step in path.inferred and not self._is_possible:
            return onward
        steps = set(map(service_vertex, path.steps))
        success = onward.times(self._serve(service, steps, has_paths=False))
        station, definition = model.find_station(call.step), self._health.intrinsic.services[call.step]
        is_from_outside = call.caller == USER or service_vertex(path.steps[call.caller]) not in self._graph.backends
        if not (is_from_outside and definition.external_traffic_policy == "Local"):
            retries = station.retries.attempts if station and station.retries else path.retries
            success = self._connect(service, success, 1 + retries)
        return success.times(_Success(1.0 * self._is_up_anywhere(service))) if has_outages else success


def _at_least(enough: int, alternatives: Sequence[_Success]) -> _Success:
    """Return the success of a caller that needs *enough* of its independent *alternatives*."""
    exactly = np.zeros((len(alternatives) + 1, *alternatives[0].chance.shape))  # the chance of each number of answers
    exactly[0] = 1.0
    for chance, _ in alternatives:
        answered = exactly[:-1] * chance
        exactly *= 1 - chance
        exactly[1:] += answered
    sources = frozenset[Vertex]().union(*(alternative.sources for alternative in alternatives))
    return _Success(exactly[enough:].sum(axis=0), sources)


class PartitionSides:
    """Groups the nodes and pods that all partitions of *timeline* treat alike. Arrays have a column per *times_s*.

    Attributes
    ----------
    count, main
        The number of sides, and the largest one that keeps the control plane.
    of_node, of_pod
        The side of each node's host, and of each pod.
    """

    def __init__(self, timeline: Timeline, times_s: NDArray):
        state, cuts = timeline.state, [cut for cut in timeline.degradations if cut.severs]
        node_count = len(state.nodes)
        node = np.concatenate([np.arange(node_count), state.pod_node.clip(min=0)])
        pod = np.concatenate([np.full(node_count, OUTSIDE), np.arange(len(state.pod_names))])
        is_cut_off = cut_off_nodes(timeline, times_s)
        traits = [targets.has(node, pod) for cut in cuts for targets in (cut.near, cut.far) if targets]
        traits.append(np.asarray(is_cut_off.any(axis=0))[node])
        _, samples, sides = np.unique(np.vstack(traits), axis=1, return_index=True, return_inverse=True)
        self.count, sides = len(samples), sides.ravel()
        self.of_node, self.of_pod = sides[:node_count], sides[node_count:]

        node, pod = node[samples], pod[samples]
        self._passes = np.ones((self.count, self.count, len(times_s)), bool)
        for cut in cuts:
            is_apart = cut.affects_link(node[:, None], pod[:, None], node[None], pod[None])
            self._passes &= ~((is_apart | is_apart.T)[:, :, None] & cut.is_active_at(times_s))

        # kube-proxy keeps the endpoints that it last learned while its node is cut off from the control plane.
        is_stale = is_cut_off[:, node].T
        self._synced = np.maximum.accumulate(np.where(is_stale, 0, np.arange(len(times_s))), axis=1)
        sizes = np.bincount(self.of_node, minlength=self.count)
        self.main = int(np.argmax(sizes + node_count * ((sizes > 0) & ~is_stale.any(axis=1))))

        columns = {name: np.array([timeline.at(name, time_s) for time_s in times_s]).T for name in POD_QUANTITIES}
        self._endpoint, self._terminating = columns["pod_endpoint"], columns["pod_terminating"] > 0
        self._answers = (columns["pod_running"] > 0) & (columns["pod_answering"] > 0) & (columns["pod_stalled"] == 0)
        self._answers &= ~unreachable_nodes(timeline, times_s).T[state.pod_node.clip(min=0)]

    def route(self, service: Service, pods: Sequence[int], *, picks_member: bool) -> NDArray:
        """Return the (sides, sides, times) chance that a call from one side reaches a working pod on another.

        *pods* are those of *service*. A caller that *picks_member* uses only the ones that it reaches.
        """
        rows = np.array(pods, np.intp)
        listed = receives_traffic(service, self._endpoint[rows], self._terminating[rows])
        on_side = (self.of_pod[rows] == np.arange(self.count)[:, None]).astype(float)
        chances = np.zeros(self._passes.shape)
        for side in range(self.count):
            known = listed[:, self._synced[side]]
            reached = (on_side @ (known & self._answers[rows])) * self._passes[side]
            chances[side] = reached / np.maximum(reached.sum(axis=0) if picks_member else known.sum(axis=0), 1)
        return chances

    def has_quorum(self, pods: Sequence[int], needed: int) -> NDArray[np.bool_]:
        """Return a (sides, times) mask of where at least *needed* of the *pods* work and are reachable."""
        rows = np.array(pods, np.intp)
        reached = self._passes[:, self.of_pod[rows]] & self._answers[rows]
        return np.asarray(reached.sum(axis=1) >= needed)
