"""The Services that send new connections to pods which no longer answer."""

import math
from collections.abc import Container, Iterable
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.model.k8s.cluster import Service
from gxsim.model.spec.dependencies import ANSWER
from gxsim.simulation.dependencies.detection import list_detections, list_node_failures, slowest_detection_s
from gxsim.simulation.dependencies.endpoints import ServiceSeries
from gxsim.simulation.dependencies.entry_nodes import active_populations
from gxsim.simulation.dependencies.graph import DNS, GROUP, Vertex, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.quorum_stores import find_replicated_stores
from gxsim.util.kernels.intervals import at, runs
from gxsim.util.kernels.uptime import NEVER, Windows, intersect_windows, union_windows


class DeadEndpoints:
    """Finds the dead endpoints of the run that *health* describes, from *from_s* on.

    *routed* holds the Services that an Ingress or route uses.
    """

    def __init__(self, health: Health, from_s: float, routed: Container[Vertex] = ()):
        self._health, self._graph, self._routed = health, health.graph, routed
        self._services, self._state = health.intrinsic.services, health.timeline.state
        self._from_s, self._horizon_s = from_s, health.timeline.horizon_s

    @cached_property
    def windows(self) -> dict[Vertex, Windows]:
        """The periods in which each Service has both dead and working endpoints. Without the latter it is down."""
        by_service = {}
        for series in self._health.services:
            if not series.is_steady and len(series.times_s) > 1 and len(windows := self._find_windows(series)):
                by_service[service_vertex(series.name)] = windows
        return by_service

    def working_share(self, service: Vertex, times_s: NDArray) -> NDArray:
        """Return the share of the endpoints of *service* that answer at *times_s*; 1 outside its ``windows``."""
        series, windows = self._health.intrinsic.series[service.key], self.windows[service]
        levels = series.answering / np.maximum(series.believed, 1)
        if self._services[service.key].selects_leader:
            # Each member labels only its own pod, so a dead leader is listed next to its successor. The member that
            # fails is assumed to lead, as for a failover.
            has_new_dead = series.undetected > np.minimum.accumulate(series.undetected)
            levels = np.where(has_new_dead, 1 / 2, 1.0)
        shares = at(series.times_s, levels, times_s)
        is_within = np.searchsorted(windows.ravel(), times_s, side="right") % 2 == 1
        return np.where(is_within, shares, 1.0)

    def picks_member(self, service: Vertex) -> bool:
        """Return True if the clients of *service* choose a working member, as those of a headless store do."""
        if service in self._graph.redundant_members:
            return True
        return self._services[service.key].headless and self._is_store(service)

    def keeps_unready_pods(self, service: Service) -> bool:
        """Return True if the clients of *service* are still sent to a pod that is known not to be Ready."""
        is_keeping = service.publish_not_ready_addresses or service.selector is None
        return is_keeping and not self._is_for_peers(service_vertex(service.key), service)

    def may_serve_peers(self, vertex: Vertex) -> bool:
        """Return True if the pods of the Service *vertex* may use it to find each other before they are Ready."""
        service = self._services[vertex.key]
        if not service.publish_not_ready_addresses:
            return False
        members = self._graph.backends.get(vertex, ())
        is_called_by_members = any(caller in members for caller in self._graph.direct_dependents(vertex))
        # A Service for the leader alone lists no peers.
        return service.headless or is_called_by_members or (self._is_store(vertex) and not service.selects_leader)

    def is_doubtful(self, service: Vertex) -> bool:
        """Return True if the clients of *service* may get past a dead endpoint.

        A resolver retries. With ``externalTrafficPolicy: Local``, a load balancer checks each node at its own pace.
        """
        definition = self._services[service.key]
        if DNS in self._graph.direct_dependents(service):
            return True
        is_checked = definition.type == "LoadBalancer" and definition.external_traffic_policy == "Local"
        return is_checked and not self._has_declared_caller(service)

    def _find_windows(self, series: ServiceSeries) -> Windows:
        is_mixed = (series.answering > 0) & (series.believed > series.answering)
        if not is_mixed.any():
            return NEVER
        vertex, service = service_vertex(series.name), self._services[series.name]
        is_node_local = service.internal_traffic_policy == "Local" and service.type == "ClusterIP"
        is_scraped = bool(service.ports) and all("metrics" in port.name for port in service.ports)  # pod by pod
        if is_node_local or is_scraped or self._lists_node_agents(vertex, service):
            return NEVER
        if vertex in self._graph.internal or self.picks_member(vertex):
            return NEVER
        edges_s = np.append(series.times_s, self._horizon_s).clip(min=self._from_s)
        windows = edges_s[np.column_stack(runs(is_mixed))]
        windows = windows[windows[:, 0] < windows[:, 1]]
        if service.selects_leader:
            windows = intersect_windows(windows, self._find_stale_labels(series))
        return intersect_windows(windows, self._undetected) if self._is_for_peers(vertex, service) else windows

    def _find_stale_labels(self, series: ServiceSeries) -> Windows:
        """Return the periods in which a member that has stopped answering may keep its leader label.

        It drops the label when its node is back, and a new pod has none, even if it stays unready as a sealed one does.
        """
        has_stopped = (np.diff(series.answering) < 0) & (np.diff(series.undetected) > 0)
        failures, periods = list_node_failures(self._health.timeline), [NEVER]
        for stopped_s in series.times_s[1:][has_stopped].tolist():
            repairs_s = [failure.repaired_s for failure in failures if failure.failed_s == stopped_s]
            periods.append(np.array([[stopped_s, min(max(repairs_s, default=math.inf), self._horizon_s)]]))
        return union_windows(periods)

    def _lists_node_agents(self, vertex: Vertex, service: Service) -> bool:
        """Return True if *service* only lists the pods of a DaemonSet, for clients that contact each of them."""
        if not service.headless or vertex in self._routed or self._has_declared_caller(vertex):
            return False
        return {workload.kind for workload in self._graph.backends.get(vertex, ())} == {"DaemonSet"}

    def _is_for_peers(self, vertex: Vertex, service: Service) -> bool:
        """Return True if *service* lists unready pods only so that its members can find each other.

        That is the primary use of ``publishNotReadyAddresses``, according to the API reference.
        """
        if not service.publish_not_ready_addresses or service.type != "ClusterIP":
            return False
        is_called = vertex in self._routed or self._has_declared_caller(vertex)
        return not is_called and (service.headless or self._is_store(vertex))

    def _has_declared_caller(self, service: Vertex) -> bool:
        members = self._graph.backends.get(service, ())
        for caller in self._graph.direct_dependents(service):
            if caller in self._graph.workloads and caller not in members:
                for edge in self._graph.direct_dependencies(caller):
                    if edge.target == service and edge.kind == ANSWER and edge.is_certain:
                        return True
        return False

    def _is_store(self, service: Vertex) -> bool:
        """Return True if the pods of *service* are members of a replicated datastore or of a consensus group."""
        for workload in self._graph.backends.get(service, ()):
            if not self._store_owners.isdisjoint(self._graph.workloads[workload]):
                return True
            if any(edge.target.kind == GROUP and edge.is_direct for edge in self._graph.direct_dependencies(workload)):
                return True
        return False

    @cached_property
    def _store_owners(self) -> set[int]:
        return {owner for store in find_replicated_stores(self._state) for owner in store.voters}

    @cached_property
    def _undetected(self) -> Windows:
        """The periods between the failure of a node and its detection."""
        detections = list_detections(self._health.timeline)
        return union_windows([np.array([[detection.failed_s, detection.noticed_s]]) for detection in detections])


class ErrorExposure:
    """The nodes whose failure can make new connections fail, according to the *baseline* run."""

    def __init__(self, baseline: Health):
        self._baseline, self._state = baseline, baseline.timeline.state
        self._dead = DeadEndpoints(baseline, 0.0)
        self.detection_s = slowest_detection_s(baseline.model.control_plane)
        self.has_users_anywhere = any(not users.edge for users in active_populations(baseline.model))

    @cached_property
    def entry_nodes(self) -> set[int]:
        """The nodes at which users enter."""
        names = (users.edge for users in active_populations(self._baseline.model))
        return {self._state.node_index[name] for name in names if name in self._state.node_index}

    @cached_property
    def endpoint_nodes(self) -> set[int]:
        """The nodes with a pod of any Service."""
        return self._find_nodes(self._state.cluster.services)

    @cached_property
    def kept_endpoint_nodes(self) -> set[int]:
        """The nodes with a pod that stays in a Service although it is not Ready."""
        return self._find_nodes(filter(self._dead.keeps_unready_pods, self._state.cluster.services))

    def _find_nodes(self, services: Iterable[Service]) -> set[int]:
        nodes = set[int]()
        for vertex in (service_vertex(service.key) for service in services):
            pods = self._baseline.intrinsic.pods(vertex)
            if len(pods) > 1 and not self._dead.picks_member(vertex):
                nodes.update(self._state.pod_node[pods].tolist())
        return nodes
