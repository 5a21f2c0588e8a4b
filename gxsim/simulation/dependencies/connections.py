"""The network connections behind each dependency: who opens them, on which ports, and whether policies allow them."""

from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property, lru_cache
from pathlib import PurePath
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.apiserver.syntax import is_ip_address
from gxsim.kube.netpol.connections import ConnectionVerdict, NetworkPolicies
from gxsim.kube.netpol.peers import NamedPort, NetworkPeer, external_peer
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
    DeniedDependency,
    Dependency,
    Graph,
    Vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.paths import calling_step, steps_needing_lookup
from gxsim.simulation.dependencies.policy_denials import (
    ANY_PORT,
    LOOKUP,
    EndCache,
    PolicyPeriod,
    Port,
    lookup_ports,
    target_ports,
)
from gxsim.simulation.dependencies.propagation import DEGRADED, FAILS, MAY_FAIL, WORKS
from gxsim.simulation.raft.control_plane_roles import control_plane_roles

API_SERVICE = "default/kubernetes"
HTTPS_PORT = 443
USERS = Vertex("Users", "", "outside")  # the caller of a path's first step
EXPOSED_SERVICE_TYPES = ("LoadBalancer", "NodePort")  # Service types


class PortVerdict(NamedTuple):
    """The NetworkPolicy verdict for a connection to one port."""

    verdict: ConnectionVerdict
    port: Port

    @property
    def state(self) -> int:
        """The state of the connection: FAILS if denied, MAY_FAIL if uncertain, and WORKS otherwise."""
        if not self.verdict.allowed:
            return FAILS
        return WORKS if self.verdict.is_certain else MAY_FAIL


def find_pod_callers(graph: Graph, model: Model, dependency: Dependency) -> list[Vertex]:
    """Return the vertices whose pods make the calls of *dependency*. Several steps may make a path's DNS lookups."""
    source = dependency.source
    if dependency.caller:
        return [dependency.caller]
    if (source.kind, dependency.target) == (PATH, DNS):
        path = _find_path(model, source)
        return [service_vertex(calling_step(path, step)) for step in steps_needing_lookup(model, path)]
    return [source] if source in graph.workloads else []


def _find_path(model: Model, vertex: Vertex) -> Path:
    return next(path for path in model.paths if path.name == vertex.name)


class Connections:
    """Resolves the dependencies of *graph* to connections between the pods and nodes of *state*.

    It uses the current Services, or their versions during *period* if one is given.
    """

    def __init__(self, state: ClusterState, graph: Graph, model: Model, period: PolicyPeriod | None = None):
        self.state, self.graph, self.model, self.get_end = state, graph, model, EndCache(state)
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
            return [CONTROL_PLANE] if self.caller_nodes(CONTROL_PLANE) else []
        if source.kind == PATH and target.kind == SERVICE:
            return self._step_callers(_find_path(self.model, source), target.key)
        return find_pod_callers(self.graph, self.model, dependency)

    def _step_callers(self, path: Path, step: str) -> list[Vertex]:
        """Return who calls the Service *step* of *path*: a proxy, another Service or ``USERS``; empty if unknown.

        Users count only if the Service is a LoadBalancer or NodePort. A step that is called indirectly has no known
        caller.
        """
        if step in path.indirect:
            return []
        caller = calling_step(path, step)
        while caller and (cache := self.model.find_station(caller)) and cache.passed_over:
            caller = calling_step(path, caller)  # on a cache miss, the cache's caller calls the step itself
        if self._proxies.get(caller):
            return [Vertex(PROXY, "", caller)]
        if caller and caller not in self._proxies:
            return [service_vertex(caller)]
        return [USERS] if self.services[step].type in EXPOSED_SERVICE_TYPES else []

    @cached_property
    def _proxies(self) -> dict[str, tuple[str, ...]]:
        """The node names of each proxy in the Model's ``edges``, by proxy name."""
        return {edge.name: edge.nodes for edge in self.model.edges}

    def caller_nodes(self, caller: Vertex) -> list[int]:
        """Return the node rows of a *caller* that runs outside pods (API servers or a proxy); else an empty list."""
        if caller == CONTROL_PLANE and not self.model.control_plane.servers_outside:
            return list(control_plane_roles(self.state, self.model).api_servers)
        names = self._proxies[caller.name] if caller.kind == PROXY else ()
        return [self.state.node_index[name] for name in names if name in self.state.node_index]

    def external_targets(self, dependency: Dependency) -> list[NetworkPeer]:
        """Return the targets of *dependency* that are not pods, such as external hosts and the API server."""
        target, _ = self.graph.resolve_target(dependency)
        service = self.services.get(target.key) if target.kind == SERVICE else None
        if service is None:
            return [_external_end(target.name)] if target.kind == EXTERNAL else []
        if service.external_name:
            edges = self.graph.direct_dependencies(target)
            return [_external_end(edge.target.name) for edge in edges if edge.target.kind == EXTERNAL]
        addresses = service.outside_endpoints
        if service.key == API_SERVICE and not addresses:
            addresses = self.state.cluster.api_servers or ("",)
        return [_external_end(address) for address in addresses]

    def ports(self, dependency: Dependency, target: NetworkPeer) -> list[Port]:
        """Return the candidate ports on *target* for the calls of *dependency*. The calls use one of them.

        The port of an external host is unknown. It is certainly reachable if HTTPS is allowed, and unreachable if no
        port is.
        """
        called, _ = self.graph.resolve_target(dependency)
        service = self.services.get(called.key) if called.kind == SERVICE else None
        if service and dependency.target == DNS:
            return lookup_ports(service, target) or [LOOKUP]
        if service and service.key == API_SERVICE and not service.ports:
            return [ANY_PORT]
        ports = target_ports(service, target, dependency.port) if service else [(dependency.port or None, "TCP")]
        return [ANY_PORT, (HTTPS_PORT, "TCP")] if target.is_outside and ports == [ANY_PORT] else ports

    def evaluate(
        self, policies: NetworkPolicies, dependency: Dependency, source: NetworkPeer, target: NetworkPeer
    ) -> PortVerdict:
        """Return the verdict of *policies* on a call from *source* to *target*.

        The verdict is uncertain if only some of the candidate ports are denied.
        """
        ports = self.ports(dependency, target)
        verdicts = [PortVerdict(policies.verdict(source, target, *port), port) for port in ports]
        worst = max(verdicts, key=lambda port_verdict: port_verdict.state)
        if worst.state != FAILS or all(port_verdict.state == FAILS for port_verdict in verdicts):
            return worst
        clause = (*worst.verdict.clause, ", and the target port is unknown")
        return worst._replace(verdict=replace(worst.verdict, allowed=True, is_certain=False, clause=clause))

    def state_matrix(
        self,
        policies: NetworkPolicies,
        dependency: Dependency,
        sources: Sequence[NetworkPeer],
        targets: Sequence[NetworkPeer],
    ) -> NDArray[np.int64]:
        """Return a (sources, targets) matrix of whether *policies* allow each connection: WORKS, MAY_FAIL or FAILS.

        Pods are evaluated per template. Their nodes and addresses are considered only if that leaves the verdict
        uncertain. A pod always reaches itself. With ``internalTrafficPolicy: Local``, only the targets on the caller's
        node count.
        """
        states = np.full((len(sources), len(targets)), WORKS)
        columns_by_template = _group_by_template(targets)
        for source, rows in _group_by_template(sources).items():
            for target, columns in columns_by_template.items():
                state = self.evaluate(policies, dependency, source, target).state
                if state == MAY_FAIL:
                    ends = [sources[row] for row in rows], [targets[column] for column in columns]
                    states[np.ix_(rows, columns)] = self._state_matrix_by_location(policies, dependency, *ends)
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

    def _state_matrix_by_location(
        self,
        policies: NetworkPolicies,
        dependency: Dependency,
        sources: Sequence[NetworkPeer],
        targets: Sequence[NetworkPeer],
    ) -> NDArray[np.int64]:
        """Return the state matrix for the pods of two templates, evaluating one pod per policy equivalence class."""
        by_node = sources[0].host_network
        callers, rows = _pick_representatives(policies, sources, by_node=by_node)
        called, columns = _pick_representatives(policies, targets, by_node=by_node)
        states = [
            [self.evaluate(policies, dependency, source, target).state for target in called] for source in callers
        ]
        return np.array(states)[np.ix_(rows, columns)]

    def _is_local(self, dependency: Dependency) -> bool:
        """Return True if ``internalTrafficPolicy: Local`` sends each caller only to pods on its own node."""
        service = self.services.get(self.graph.resolve_target(dependency)[0].key)
        return service is not None and service.internal_traffic_policy == "Local" and dependency.source.kind != PATH

    def find_denial(
        self,
        policies: NetworkPolicies,
        dependency: Dependency,
        caller: Vertex,
        sources: Sequence[NetworkPeer],
        targets: Sequence[NetworkPeer],
    ) -> DeniedDependency | None:
        """Describe how *policies* deny *dependency* between *sources* (of *caller*) and *targets*; None if allowed."""
        states = self.state_matrix(policies, dependency, sources, targets)
        if not states.size or (states.min() == WORKS and states.max() != FAILS):
            return None
        state = int(states.min()) or DEGRADED
        pairs = np.argwhere(states == (FAILS if state == DEGRADED else state)).tolist()
        verdicts = (self.evaluate(policies, dependency, sources[row], targets[column]) for row, column in pairs)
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
        return DeniedDependency(
            state,
            DenialMessage(calling, f"{verb} {called}", verdict.why_with_sources),
            Vertex(policy.kind, policy.namespace, policy.name),
            PurePath(policy.source).name,
            verdict,
            (port, protocol),
        )


def _external_end(name: str) -> NetworkPeer:
    """Return the network peer for the external host *name*. Its address is unknown unless *name* is an IP address."""
    return external_peer(name if is_ip_address(name) else "")


def _group_by_template(ends: Sequence[NetworkPeer]) -> dict[NetworkPeer, list[int]]:
    """Group the indices of *ends* (sources or targets of connections) by pod template.

    Pod name and node are ignored. Nodes and hosts stay separate.
    """
    positions: dict[NetworkPeer, list[int]] = {}
    for position, end in enumerate(ends):
        template = _template_end(end.namespace, end.labels, end.named_ports, end.host_network) if end.pod else end
        positions.setdefault(template, []).append(position)
    return positions


@lru_cache(maxsize=8192)
def _template_end(
    namespace: str, labels: tuple[tuple[str, str], ...], ports: tuple[NamedPort, ...], on_host: bool
) -> NetworkPeer:
    """Return a network peer that stands for any pod with these properties. *on_host* is its ``hostNetwork``."""
    return NetworkPeer(namespace=namespace, labels=labels, named_ports=ports, host_network=on_host)


def _pick_representatives(
    policies: NetworkPolicies, ends: Sequence[NetworkPeer], *, by_node: bool
) -> tuple[list[NetworkPeer], list[int]]:
    """Pick one of each set of *ends* that *policies* treat alike, so that each set is evaluated only once.

    Return the representatives without their pod names, and the index of each end's representative. With *by_node*, ends
    on different nodes get different representatives.
    """
    keys = [(policies.classify(end), by_node and end.node) for end in ends]
    examples = dict(zip(keys, ends, strict=True))
    numbers = {key: number for number, key in enumerate(examples)}
    return [replace(end, pod="") for end in examples.values()], [numbers[key] for key in keys]
