"""The connections behind each dependency: who opens them, to which ports, and what network policies say of them."""

from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property, lru_cache
from pathlib import PurePath
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.apiserver.syntax import is_address
from gxsim.kube.netpol.connections import Policies, Verdict
from gxsim.kube.netpol.peers import End, NamedPort, outside
from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import Path
from gxsim.simulation.dependencies.graph import (
    CONTROL_PLANE,
    DNS,
    EXTERNAL,
    GROUP,
    PATH,
    PROXY,
    SERVICE,
    WEBHOOK,
    DenialMessage,
    Dependency,
    Graph,
    RefusedNeed,
    Vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.paths import caller_of, looked_up
from gxsim.simulation.dependencies.refusals import ANY_PORT, LOOKUP, EndsOfState, Period, Port, lookup_ports, ports_of
from gxsim.simulation.dependencies.states import DEGRADED, FAILS, MAY_FAIL, WORKS
from gxsim.simulation.raft.control_plane_roles import control_plane_roles

API_SERVICE = "default/kubernetes"
HTTPS_PORT = 443
USERS = Vertex("Users", "", "outside")  # who calls the first step of a path
FROM_OUTSIDE = ("LoadBalancer", "NodePort")  # types of Service


class Judged(NamedTuple):
    """The *verdict* on a connection to this *port*."""

    verdict: Verdict
    port: Port

    @property
    def state(self) -> int:
        """``FAILS`` where it is refused, ``MAY_FAIL`` where it may be, else ``WORKS``."""
        return FAILS if not self.verdict.allowed else WORKS if self.verdict.is_certain else MAY_FAIL


def callers_of(graph: Graph, model: Model, dependency: Dependency) -> list[Vertex]:
    """Whose pods make the calls of *dependency*; the lookups of a path are made by several of its steps."""
    source = dependency.source
    if dependency.caller:
        return [dependency.caller]
    if (source.kind, dependency.target) == (PATH, DNS):
        path = _path(model, source)
        return [service_vertex(caller_of(path, step)) for step in looked_up(model, path)]
    return [source] if source in graph.workloads else []


def _path(model: Model, vertex: Vertex) -> Path:
    return next(path for path in model.paths if path.name == vertex.name)


class Calls:
    """The connections of the dependencies of *graph*, between the pods and nodes of *state*.

    Its Services are as they are now, or as they were in *period*.
    """

    def __init__(self, state: ClusterState, graph: Graph, model: Model, period: Period | None = None):
        self.state, self.graph, self.model, self.end_of = state, graph, model, EndsOfState(state)
        self.services = {service.key: service for service in state.cluster.services}
        self.services |= period.services if period else {}

    def callers(self, dependency: Dependency) -> list[Vertex]:
        """Who connects for *dependency*: a workload, the pods of a Service, a proxy, the API servers, or ``USERS``."""
        source, target = dependency.source, dependency.target
        if not dependency.is_direct or not (target == DNS or target.kind in (SERVICE, GROUP, EXTERNAL)):
            return []
        if source.kind == WEBHOOK:
            return [CONTROL_PLANE] if self.nodes(CONTROL_PLANE) else []
        if source.kind == PATH and target.kind == SERVICE:
            return self._callers_of_step(_path(self.model, source), target.key)
        return callers_of(self.graph, self.model, dependency)

    def _callers_of_step(self, path: Path, step: str) -> list[Vertex]:
        """Users come from outside only where the Service lets them; else the path leaves out what calls it."""
        if step in path.indirect:
            return []
        caller = caller_of(path, step)
        while caller and (cache := self.model.station_of(caller)) and cache.passed_over:
            caller = caller_of(path, caller)  # which goes on to the step by itself
        if self._proxies.get(caller):
            return [Vertex(PROXY, "", caller)]
        if caller and caller not in self._proxies:
            return [service_vertex(caller)]
        return [USERS] if self.services[step].type in FROM_OUTSIDE else []

    @cached_property
    def _proxies(self) -> dict[str, tuple[str, ...]]:
        return {edge.name: edge.nodes for edge in self.model.edges}

    def nodes(self, caller: Vertex) -> list[int]:
        """Rows of the nodes on which a *caller* runs that is in no pod."""
        if caller == CONTROL_PLANE and not self.model.control_plane.servers_outside:
            return list(control_plane_roles(self.state, self.model).api_servers)
        names = self._proxies[caller.name] if caller.kind == PROXY else ()
        return [self.state.node_index[name] for name in names if name in self.state.node_index]

    def hosts(self, dependency: Dependency) -> list[End]:
        """What answers for *dependency* and is no pod."""
        target, _ = self.graph.called(dependency)
        service = self.services.get(target.key) if target.kind == SERVICE else None
        if service is None:
            return [_host(target.name)] if target.kind == EXTERNAL else []
        if service.external_name:
            return [_host(need.target.name) for need in self.graph.needs(target) if need.target.kind == EXTERNAL]
        addresses = service.outside_endpoints
        if service.key == API_SERVICE and not addresses:
            addresses = self.state.cluster.api_servers or ("",)
        return [_host(address) for address in addresses]

    def ports(self, dependency: Dependency, target: End) -> list[Port]:
        """The ports of *target* of which the calls of *dependency* go to one.

        Of a host outside it is not known which: it is reached for certain if HTTPS is, and not at all if no port is.
        """
        called, _ = self.graph.called(dependency)
        service = self.services.get(called.key) if called.kind == SERVICE else None
        if service and dependency.target == DNS:
            return lookup_ports(service, target) or [LOOKUP]
        if service and service.key == API_SERVICE and not service.ports:
            return [ANY_PORT]
        ports = ports_of(service, target, dependency.port) if service else [(dependency.port or None, "TCP")]
        return [ANY_PORT, (HTTPS_PORT, "TCP")] if target.is_outside and ports == [ANY_PORT] else ports

    def judge(self, policies: Policies, dependency: Dependency, source: End, target: End) -> Judged:
        """What *policies* say of a call from *source* to *target*; it may be refused where some of its ports are."""
        ports = self.ports(dependency, target)
        judged = [Judged(policies.verdict(source, target, *port), port) for port in ports]
        worst = max(judged, key=lambda one: one.state)
        if worst.state != FAILS or all(one.state == FAILS for one in judged):
            return worst
        clause = (*worst.verdict.clause, ", and the target port is unknown")
        return worst._replace(verdict=replace(worst.verdict, allowed=True, is_certain=False, clause=clause))

    def states(
        self, policies: Policies, dependency: Dependency, sources: Sequence[End], targets: Sequence[End]
    ) -> NDArray[np.int64]:
        """(sources, targets) ``Judged.state`` of each pair; the places of pods are asked only where they decide."""
        states = np.full((len(sources), len(targets)), WORKS)
        columns_of = _by_template(targets)
        for source, rows in _by_template(sources).items():
            for target, columns in columns_of.items():
                state = self.judge(policies, dependency, source, target).state
                if state == MAY_FAIL:
                    own = [sources[row] for row in rows], [targets[column] for column in columns]
                    states[np.ix_(rows, columns)] = self._by_place(policies, dependency, *own)
                elif state:
                    states[np.ix_(rows, columns)] = state
        if not states.any():
            return states
        names, is_local = {target.pod for target in targets if target.pod}, self._is_local(dependency)
        for row, source in enumerate(sources):
            if source.pod in names:
                states[row, [column for column, target in enumerate(targets) if source == target]] = WORKS
            if is_local and source.node:
                local = np.array([target.node == source.node for target in targets])
                states[row, ~local] = states[row, local].min(initial=FAILS) if local.any() else WORKS
        return states

    def _by_place(
        self, policies: Policies, dependency: Dependency, sources: Sequence[End], targets: Sequence[End]
    ) -> NDArray[np.int64]:
        """The same for the ends of two templates; one is asked for all whose places the policies do not tell apart."""
        by_node = sources[0].host_network
        (callers, rows), (called, columns) = (_examples(policies, ends, by_node=by_node) for ends in (sources, targets))
        states = [[self.judge(policies, dependency, source, target).state for target in called] for source in callers]
        return np.array(states)[np.ix_(rows, columns)]

    def _is_local(self, dependency: Dependency) -> bool:
        """Whether a caller is sent to the pods of its own node only, so that those decide."""
        service = self.services.get(self.graph.called(dependency)[0].key)
        return service is not None and service.internal_traffic_policy == "Local" and dependency.source.kind != PATH

    def refused(
        self, policies: Policies, dependency: Dependency, caller: Vertex, sources: Sequence[End], targets: Sequence[End]
    ) -> RefusedNeed | None:
        """What *policies* make of *dependency* with these ends of its *caller* and its target; None: they allow it."""
        states = self.states(policies, dependency, sources, targets)
        if not states.size or (states.min() == WORKS and states.max() != FAILS):
            return None
        state = int(states.min()) or DEGRADED
        pairs = np.argwhere(states == (FAILS if state == DEGRADED else state)).tolist()
        judged = (self.judge(policies, dependency, sources[row], targets[column]) for row, column in pairs)
        verdict, (port, protocol) = next(one for one in judged if one.state != WORKS)
        calling = "the API server" if caller == CONTROL_PLANE else "users" if caller == USERS else caller.name
        target = dependency.target
        called = "DNS" if target == DNS else target.name if target.namespace in ("", caller.namespace) else target.key
        called += "" if port is None else f":{port}" if protocol == "TCP" else f":{port}/{protocol}"
        verb = {FAILS: "cannot reach", MAY_FAIL: "may not reach", DEGRADED: "cannot always reach"}[state]
        policy = verdict.policies[0]
        return RefusedNeed(
            state,
            DenialMessage(calling, f"{verb} {called}", verdict.why_with_sources),
            Vertex(policy.kind, policy.namespace, policy.name),
            _file_and_line(policy.source),
            verdict,
            (port, protocol),
        )


def _host(name: str) -> End:
    return outside(name if is_address(name) else "")


def _by_template(ends: Sequence[End]) -> dict[End, list[int]]:
    """Positions in *ends* by what is known of each without its place; nodes and hosts stay as they are."""
    positions: dict[End, list[int]] = {}
    for position, end in enumerate(ends):
        template = _any_pod(end.namespace, end.labels, end.named_ports, end.host_network) if end.pod else end
        positions.setdefault(template, []).append(position)
    return positions


@lru_cache(maxsize=8192)
def _any_pod(namespace: str, labels: tuple[tuple[str, str], ...], ports: tuple[NamedPort, ...], on_host: bool) -> End:
    return End(namespace=namespace, labels=labels, named_ports=ports, host_network=on_host)


def _examples(policies: Policies, ends: Sequence[End], *, by_node: bool) -> tuple[list[End], list[int]]:
    """An end that is no certain pod for each class among *ends*, or each class and node, and which each of them has."""
    keys = [(policies.class_of(end), by_node and end.node) for end in ends]
    examples = dict(zip(keys, ends, strict=True))
    numbers = {key: number for number, key in enumerate(examples)}
    return [replace(end, pod="") for end in examples.values()], [numbers[key] for key in keys]


def _file_and_line(source: str) -> str:
    return PurePath(source).name
