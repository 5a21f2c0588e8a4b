"""Build the traffic plan of one instant from the pods that serve then. It needs no Timeline.

Callers know the true endpoints at once, and NetworkPolicies deny nothing, so that no pod's load is understated.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.kube.datastores.connections import ConnectionLimit
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import get_service_table
from gxsim.model.k8s.node import Node
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import build_placeholder_station
from gxsim.model.spec.users import Population
from gxsim.simulation.dependencies.delays import node_delays, user_delays
from gxsim.simulation.dependencies.load_balancers import find_balanced_nodes
from gxsim.traffic.topology.cgroups import StopCpu
from gxsim.traffic.topology.endpoints import steady_endpoints
from gxsim.traffic.topology.kube_proxy import ANYWHERE, routing_policy, zone_ids
from gxsim.traffic.topology.pool_sizes import PoolSizes, step_connection_limit
from gxsim.traffic.topology.routes import (
    NOT_A_HOST,
    RouteStop,
    TrafficPlan,
    apply_connection_limits,
    build_routes,
    sort_stops,
)


class Replicas(NamedTuple):
    """The replicas of a stop: their ``nodes``, the CPU seconds per visit that usage implies, and their ``cores``.

    Those of a pool have only the ``connections`` that they get, if its database limits these.
    """

    nodes: tuple[int, ...]
    derived_s: tuple[float, ...] = ()
    cores: tuple[float, ...] = ()
    connections: tuple[int, ...] = ()


class SteadyTopology:
    """The ``routes`` and ``stops`` of the paths of *model* that have requests. Raises ScenarioError for a bad path.

    ``pools`` has the indices of the caller and the database for the index of each pool, and ``connection_limits`` the
    configured limit of each database. If it ``depends_on_placement``, moving a pod changes the load on others.
    """

    def __init__(self, model: Model, state: ClusterState):
        self.model, self.services = model, state.cluster.services
        paths = [path for path in model.paths if path.share > 0]
        steps = dict.fromkeys(step for path in paths for step in path.steps)
        stops_by_name = {step: _build_empty_stop(model, state, step) for step in steps}
        self.routes = build_routes(model, state, paths, stops_by_name)
        self.stops = tuple(stops_by_name.values())
        self._order = sort_stops(self.routes, len(self.stops))
        self._balanced_nodes = find_balanced_nodes(state, [self.stops[route.stops[0]].service for route in self.routes])
        self.pools: dict[int, tuple[int, int]] = {}
        for route in self.routes:
            for step, index in enumerate(route.stops):
                if self.stops[index].is_pool:
                    self.pools[index] = route.stops[route.callers[step]], route.stops[step + 1]
        self.connection_limits: dict[int, ConnectionLimit] = {}
        for _, database in self.pools.values():
            accepted = step_connection_limit(state, self.stops[database].station, self.stops[database].name)
            if accepted is not None and accepted.is_configured:
                self.connection_limits[database] = accepted
        waits_for_network = model.network is not None and any(stop.station.holds for stop in self.stops)
        self.depends_on_placement = waits_for_network or any(map(_prefers_some_nodes, self.stops))
        self.depends_on_nodes = self.depends_on_placement or any(stop.edge for stop in self.stops)

    def build_plan(
        self, replicas: Sequence[Replicas], users: tuple[Population, ...], nodes: list[Node], failed: Sequence[int]
    ) -> TrafficPlan:
        """Return the plan for the *replicas* of each stop, while the rows *failed* of *nodes* are down."""
        rows, zones = {node.name: row for row, node in enumerate(nodes)}, zone_ids(nodes)
        stops = [_with_replicas(stop, pods, zones) for stop, pods in zip(self.stops, replicas, strict=True)]
        for index, sizes in self._find_pool_sizes(replicas).items():
            stops[index] = replace(stops[index], pool_sizes=sizes)
        node_s, user_s = find_delays_s(self.model, users, nodes)
        return TrafficPlan(
            model=replace(self.model, populations=users),
            routes=self.routes,
            stops=tuple(stops),
            order=self._order,
            node_names=tuple(node.name for node in nodes),
            node_s=node_s,
            user_s=user_s,
            entry=np.array([rows.get(population.edge, 0) for population in users], np.int64),
            balanced_nodes=self._balanced_nodes if len(nodes) > 1 else np.zeros(1, np.int64),
            down_s=np.zeros(1),
            down=np.isin(np.arange(len(nodes)), failed)[None],
            degradations=(),
            dns_works={},
            dns_reached={},
            connected={},
        )

    def _find_pool_sizes(self, replicas: Sequence[Replicas]) -> Mapping[int, PoolSizes]:
        return {
            index: PoolSizes(
                times_s=np.zeros(1),
                connections=np.array([replicas[index].connections]),
                wanted=self.stops[index].station.pool,
                accepted=self.connection_limits[database],
            )
            for index, (_, database) in self.pools.items()
            if replicas[index].connections
        }


def find_delays_s(model: Model, users: tuple[Population, ...], nodes: list[Node]) -> tuple[NDArray, NDArray]:
    """Return the delays between *nodes*, and from *users* to them. They are 0 if a node is in no known region."""
    try:
        return node_delays(model.network, nodes), user_delays(model.network, users, nodes)
    except ScenarioError:
        return node_delays(None, nodes), user_delays(None, users, nodes)


def _build_empty_stop(model: Model, state: ClusterState, step: str) -> RouteStop:
    station = model.find_station(step) or build_placeholder_station(step)
    edge, no_nodes = next((edge for edge in model.edges if edge.name == step), None), np.zeros(0, np.int64)
    return RouteStop(
        name=step,
        station=replace(station, servers=station.threads) if edge else station,
        endpoints=steady_endpoints(no_nodes, no_nodes),
        edge=edge,
        host_column=no_nodes,
        service=None if edge else get_service_table(state).by_key.get(step),
    )


def _find_policies(stop: RouteStop) -> tuple[str, str]:
    """Return how calls from inside and outside the cluster are routed to *stop*."""
    if stop.service is None or stop.is_pool or stop.station.upstream:
        return ANYWHERE, ANYWHERE
    return routing_policy(stop.service, external=False), routing_policy(stop.service, external=True)


def _prefers_some_nodes(stop: RouteStop) -> bool:
    upstream = stop.station.upstream
    return bool(upstream and upstream.weights) or _find_policies(stop) != (ANYWHERE, ANYWHERE)


def _with_replicas(stop: RouteStop, replicas: Replicas, zones: NDArray) -> RouteStop:
    nodes, host_column = np.array(replicas.nodes, np.int64), np.full(len(zones), NOT_A_HOST)
    inner, outer = _find_policies(stop)
    endpoints, station, cpu = steady_endpoints(nodes, zones, inner), stop.station, None
    if outer != inner:
        endpoints = replace(endpoints, outside=steady_endpoints(nodes, zones, outer))
    if stop.edge:
        host_column[nodes] = np.arange(len(nodes))
    elif not stop.is_pool:
        station = apply_connection_limits(station, endpoints)
    if replicas.cores:
        derived_s, cores = np.array(replicas.derived_s), tuple([(0.0, cores)] for cores in replicas.cores)
        cpu = StopCpu(visit_s=derived_s, derived_s=derived_s, cgroups=(), cores=cores, may_bind=True)
    return replace(stop, station=station, endpoints=endpoints, host_column=host_column, cpu=cpu)
