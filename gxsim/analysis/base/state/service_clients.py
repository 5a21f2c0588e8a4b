"""Decide whether anybody would notice that a Service has no endpoints."""

from functools import cached_property

from gxsim.analysis.base.state.reported_trouble import find_current_reports
from gxsim.kube.state import ClusterState
from gxsim.kube.state.ownership import active_pods_of
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.ingresses import find_backends, find_routes
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.status_reports import CLUSTER_OPERATOR, StatusReport, Trouble
from gxsim.model.spec.dependencies import TELEMETRY
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.entry_points import EntryPointFinder
from gxsim.simulation.dependencies.graph import PATH, Graph, Vertex, service_vertex
from gxsim.simulation.dependencies.workloads import is_scaled_to_zero
from gxsim.util.nested_fields import field_at


class ServiceClients:
    """Finds the routes, webhooks and running workloads that send requests to the Services of *state*."""

    def __init__(self, case: Case, state: ClusterState):
        self._case, self._state = case, state

    def is_exported(self, service: Service) -> bool:
        """Return True if *service* comes from a running cluster, and no manifest changes it."""
        return service.key in self._exported

    def is_leftover(self, service: Service) -> bool:
        """Return True if the exported *service*, which selects nothing, has no client, and no change has emptied it."""
        if not self.is_exported(service) or service.key in self._case.served_before:
            return False
        return not (self._is_exposed(service) or self.is_referenced(service) or self.gets_requests(service))

    def belongs_to_reported_outage(self, service: Service) -> bool:
        """Return True if *service* is that of a ClusterOperator or workload which reports itself down."""
        for report in self._reported_outages:
            if report.kind == CLUSTER_OPERATOR and service.namespace == f"openshift-{report.name}":
                return True
            is_beside = service.namespace == report.namespace
            if is_beside and service.selector and service.selector.matches(report.pod_labels):
                return True
        return False

    def is_switched_off(self, service: Service) -> bool:
        """Return True if *service* selects workloads, and all of them are scaled to zero."""
        workloads = self._graph.backends.get(service_vertex(service.key), ())
        return bool(workloads) and all(is_scaled_to_zero(self._state, self._graph, vertex) for vertex in workloads)

    def gets_requests(self, service: Service, *, counts_paths: bool = True) -> bool:
        """Return True if a load balancer, an Ingress, an HTTPRoute, a webhook or a running caller uses *service*.

        Cluster DNS always has callers, and so has the ingress controller of any route.
        """
        if service.type == "LoadBalancer" or service.key in self._routed or service.key in self._proxies:
            return True
        if any(report.service == service.key for report in self._reported_outages):
            return True  # The API server misses it.
        callers = self._graph.direct_dependents(service_vertex(service.key))
        if self.is_switched_off(service):  # a scrape target that is left in a configuration keeps nobody waiting
            callers = [caller for caller in callers if not self._is_only_telemetry(caller, service)]
        return any(self.is_running(caller) for caller in callers if counts_paths or caller.kind != PATH)

    def _is_only_telemetry(self, caller: Vertex, service: Service) -> bool:
        edges = self._graph.direct_dependencies(caller)
        return all(edge.kind == TELEMETRY for edge in edges if edge.target == service_vertex(service.key))

    def is_referenced(self, service: Service) -> bool:
        """Return True if an APIService or a route of any kind names the exported *service*."""
        return self.is_exported(service) and service.key in self._referenced

    def _is_exposed(self, service: Service) -> bool:
        """Return True if clients that the input cannot show may reach the exported *service* through the nodes."""
        return service.type == "NodePort" or bool(field_at(self._exported[service.key].value, "spec", "externalIPs"))

    def is_running(self, caller: Vertex) -> bool:
        """Return False if *caller* is scaled to zero, a suspended CronJob, or an exported Job that has ended."""
        for row in self._graph.workloads.get(caller, ()):
            workload = self._state.owners[row].workload
            if workload.cron:
                return not workload.cron.suspend
            if workload.kind == "Job" and workload.uid:
                return len(active_pods_of(self._state, row)) > 0
        return not is_scaled_to_zero(self._state, self._graph, caller)

    @cached_property
    def _graph(self) -> Graph:
        return get_graph(self._state, self._case.model)

    @cached_property
    def _reported_outages(self) -> list[StatusReport]:
        return [report for report in find_current_reports(self._state) if report.trouble is Trouble.DOWN]

    @cached_property
    def _exported(self) -> dict[str, Document]:
        """The documents of the exported Services, by ``namespace/name``."""
        latest = {}
        for document in self._case.objects:
            if document.kind == "Service" and document.identity:
                key = "/".join(document.identity[2:])
                if key not in latest or not document.is_live:  # A manifest overrides a snapshot in any order.
                    latest[key] = document
        return {key: document for key, document in latest.items() if document.is_live}

    @cached_property
    def _routed(self) -> set[str]:
        """The keys of the Services that an Ingress, an HTTPRoute or a webhook configuration names."""
        routed = {backend.service for backend in find_backends(self._case.objects)}
        return routed | {webhook.service for webhook in self._state.cluster.webhooks}

    @cached_property
    def _proxies(self) -> set[str]:
        """The keys of the Services of the ingress controllers and Gateways that serve a route."""
        routes = [route for route in find_routes(self._case.objects) if route.is_exposed]
        entries = EntryPointFinder(self._state, self._graph, routes).routed_entries() if routes else []
        return {entry.proxy for entry in entries}

    @cached_property
    def _referenced(self) -> set[str]:
        """The keys of the Services that an APIService or a route of any kind names."""
        documents = self._case.objects
        keys = {backend.service for backend in find_routes(documents)}
        for document in documents:
            reference = field_at(document.value, "spec", "service") if document.kind == "APIService" else None
            if isinstance(reference, dict):
                keys.add(f"{reference.get('namespace')}/{reference.get('name')}")
        return keys
