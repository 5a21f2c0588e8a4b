"""The network connections behind each dependency: who opens them, on which ports, and whether policies allow them."""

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
USERS = Vertex("Users", "", "outside")  # the caller of a path's first step
FROM_OUTSIDE = ("LoadBalancer", "NodePort")  # Service types


class Judged(NamedTuple):
    """The NetworkPolicy verdict for a connection to one port."""

    verdict: Verdict
    port: Port

    @property
    def state(self) -> int:
        """The state of the connection: FAILS if denied, MAY_FAIL if uncertain, and WORKS otherwise."""
        if not self.verdict.allowed:
            return FAILS
        return WORKS if self.verdict.is_certain else MAY_FAIL


def callers_of(graph: Graph, model: Model, dependency: Dependency) -> list[Vertex]:
    """Return the vertices whose pods make the calls of *dependency*. Several steps may make a path's DNS lookups."""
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
    """Resolves the dependencies of *graph* to connections between the pods and nodes of *state*.

    It uses the current Services, or their versions during *period* if one is given.
    """

    def __init__(self, state: ClusterState, graph: Graph, model: Model, period: Period | None = None):
        self.state, self.graph, self.model, self.end_of = state, graph, model, EndsOfState(state)
        self.services = {service.key: service for service in state.cluster.services}
        self.services |= period.services if period else {}

    def callers(self, dependency: Dependency) -> list[Vertex]:
        """Return who opens the connections: a workload, a Service's pods, a proxy, the API servers or ``USERS``.

        The list is empty if policies do not apply to *dependency* or the caller is unknown.
        """
        source, target = dependency.source, dependency.target
        if not dependency.is_direct or not (target == DNS or target.kind in (SERVICE, GROUP, EXTERNAL)):
            return []
        if source.kind == WEBHOOK:
            return [CONTROL_PLANE] if self.nodes(CONTROL_PLANE) else []
        if source.kind == PATH and target.kind == SERVICE:
            return self._callers_of_step(_path(self.model, source), target.key)
        return callers_of(self.graph, self.model, dependency)

    def _callers_of_step(self, path: Path, step: str) -> list[Vertex]:
        """Return the caller of *step*. Users count only if the Service is exposed; otherwise the caller is unknown."""
        if step in path.indirect:
            return []
        caller = caller_of(path, step)
        while caller and (cache := self.model.station_of(caller)) and cache.passed_over:
            caller = caller_of(path, caller)  # on a cache miss, the cache's caller calls the step itself
        if self._proxies.get(caller):
            return [Vertex(PROXY, "", caller)]
        if caller and caller not in self._proxies:
            return [service_vertex(caller)]
        return [USERS] if self.services[step].type in FROM_OUTSIDE else []

    @cached_property
    def _proxies(self) -> dict[str, tuple[str, ...]]:
        return {edge.name: edge.nodes for edge in self.model.edges}

    def nodes(self, caller: Vertex) -> list[int]:
        """Return the node rows of a *caller* that runs outside pods (API servers or a proxy); else an empty list."""
        if caller == CONTROL_PLANE and not self.model.control_plane.servers_outside:
            return list(control_plane_roles(self.state, self.model).api_servers)
        names = self._proxies[caller.name] if caller.kind == PROXY else ()
        return [self.state.node_index[name] for name in names if name in self.state.node_index]

    def hosts(self, dependency: Dependency) -> list[End]:
        """Return the targets of *dependency* that are not pods, such as external hosts and the API server."""
        target, _ = self.graph.called(dependency)
        service = self.services.get(target.key) if target.kind == SERVICE else None
        if service is None:
            return [_host(target.name)] if target.kind == EXTERNAL else []
        if service.external_name:
            return [_host(edge.target.name) for edge in self.graph.needs(target) if edge.target.kind == EXTERNAL]
        addresses = service.outside_endpoints
        if service.key == API_SERVICE and not addresses:
            addresses = self.state.cluster.api_servers or ("",)
        return [_host(address) for address in addresses]

    def ports(self, dependency: Dependency, target: End) -> list[Port]:
        """Return the candidate ports on *target* for the calls of *dependency*. The calls use one of them.

        The port of an external host is unknown. It is certainly reachable if HTTPS is allowed, and unreachable if no
        port is.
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
        """Return the verdict of *policies* on a call from *source* to *target*.

        The verdict is uncertain if only some of the candidate ports are denied.
        """
        ports = self.ports(dependency, target)
        verdicts = [Judged(policies.verdict(source, target, *port), port) for port in ports]
        worst = max(verdicts, key=lambda port_verdict: port_verdict.state)
        if worst.state != FAILS or all(port_verdict.state == FAILS for port_verdict in verdicts):
            return worst
        clause = (*worst.verdict.clause, ", and the target port is unknown")
        return worst._replace(verdict=replace(worst.verdict, allowed=True, is_certain=False, clause=clause))

    def states(
        self, policies: Policies, dependency: Dependency, sources: Sequence[End], targets: Sequence[End]
    ) -> NDArray[np.int64]:
        """Return a (sources, targets) matrix with the ``PortVerdict.state`` of each connection.

        Pods are evaluated per template. Their nodes and addresses are considered only if that leaves the verdict
        uncertain.
        """
        states = np.full((len(sources), len(targets)), WORKS)
        columns_by_template = _by_template(targets)
        for source, rows in _by_template(sources).items():
            for target, columns in columns_by_template.items():
                state = self.judge(policies, dependency, source, target).state
                if state == MAY_FAIL:
                    ends = [sources[row] for row in rows], [targets[column] for column in columns]
                    states[np.ix_(rows, columns)] = self._by_place(policies, dependency, *ends)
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
        """Return the state matrix for the pods of two templates, evaluating one pod per policy equivalence class."""
        by_node = sources[0].host_network
        (callers, rows), (called, columns) = (_examples(policies, ends, by_node=by_node) for ends in (sources, targets))
        states = [[self.judge(policies, dependency, source, target).state for target in called] for source in callers]
        return np.array(states)[np.ix_(rows, columns)]

    def _is_local(self, dependency: Dependency) -> bool:
        """Return True if ``internalTrafficPolicy: Local`` sends each caller only to pods on its own node."""
        service = self.services.get(self.graph.called(dependency)[0].key)
        return service is not None and service.internal_traffic_policy == "Local" and dependency.source.kind != PATH

    def refused(
        self, policies: Policies, dependency: Dependency, caller: Vertex, sources: Sequence[End], targets: Sequence[End]
    ) -> RefusedNeed | None:
        """Describe how *policies* deny *dependency* between *sources* (of *caller*) and *targets*; None if allowed."""
        states = self.states(policies, dependency, sources, targets)
        if not states.size or (states.min() == WORKS and states.max() != FAILS):
            return None
        state = int(states.min()) or DEGRADED
        pairs = np.argwhere(states == (FAILS if state == DEGRADED else state)).tolist()
        verdicts = (self.judge(policies, dependency, sources[row], targets[column]) for row, column in pairs)
        verdict, (port, protocol) = next(candidate for candidate in verdicts if candidate.state != WORKS)
        calling = {CONTROL_PLANE: "the API server", USERS: "users"}.get(caller, caller.name)
        target = dependency.target
        if target == DNS:
            called = "DNS"
        else:
            called = target.name if target.namespace in ("", caller.namespace) else target.key
        if port is not None:
            called += f":{port}" if protocol == "TCP" else f":{port}/{protocol}"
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
    """Group the indices of *ends* by pod template, ignoring pod name and node. Nodes and hosts stay separate."""
    positions: dict[End, list[int]] = {}
    for position, end in enumerate(ends):
        template = _any_pod(end.namespace, end.labels, end.named_ports, end.host_network) if end.pod else end
        positions.setdefault(template, []).append(position)
    return positions


@lru_cache(maxsize=8192)
def _any_pod(namespace: str, labels: tuple[tuple[str, str], ...], ports: tuple[NamedPort, ...], on_host: bool) -> End:
    return End(namespace=namespace, labels=labels, named_ports=ports, host_network=on_host)


def _examples(policies: Policies, ends: Sequence[End], *, by_node: bool) -> tuple[list[End], list[int]]:
    """Return an anonymous representative of each policy class in *ends*, and the representative's index for each end.

    With *by_node*, ends on different nodes get different representatives.
    """
    keys = [(policies.class_of(end), by_node and end.node) for end in ends]
    examples = dict(zip(keys, ends, strict=True))
    numbers = {key: number for number, key in enumerate(examples)}
    return [replace(end, pod="") for end in examples.values()], [numbers[key] for key in keys]


def _file_and_line(source: str) -> str:
    return PurePath(source).name
