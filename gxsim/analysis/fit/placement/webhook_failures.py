"""Find node failures that take down an admission webhook permanently, so that new pods are rejected."""

from collections.abc import Collection, Iterable, Iterator

import numpy as np

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.placement.increments import Increment, admitted_templates
from gxsim.analysis.fit.placement.resource_measures import REQUESTS, RequestRewriter
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import ClusterState, pod_top_owners
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.webhook import Webhook
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import NODE, Vertex, service_vertex
from gxsim.simulation.dependencies.propagation import FAILS, propagate_failure


class WebhookFailures:
    """Uses the dependency graph to check whether copies of an increment are still admitted after a node failure."""

    def __init__(self, state: ClusterState, model: Model, increment: Increment, profile: SchedulerProfile):
        self._state, self._profile = state, profile
        webhooks = state.cluster.webhooks
        self._templates = admitted_templates(state, increment, RequestRewriter(REQUESTS)) if webhooks else []
        self._graph = get_graph(state, model).subgraph(service_vertex(webhook.service) for webhook in webhooks)
        self._pods = {
            workload: _scheduled_pods(state, workload, rows) for workload, rows in self._graph.workloads.items()
        }

    def worst_node_sets(self, size: int) -> Iterator[Nodes]:
        """Yield sets of *size* nodes whose failure takes down all pods of a workload that a webhook depends on."""
        all_nodes = np.flatnonzero(self._state.node_exists).tolist()
        for nodes in map(self._host_nodes, self._pods):
            if 0 < len(nodes) <= size:
                yield tuple(sorted([*nodes, *[node for node in all_nodes if node not in nodes][: size - len(nodes)]]))

    def explain_outage(self, failed_nodes: Nodes) -> str:
        """Describe the webhook that stays down after *failed_nodes* fail, and so rejects the pods to be added.

        Return an empty string if there is none.
        """
        down_workloads = {workload for workload in self._pods if self._host_nodes(workload).issubset(failed_nodes)}
        if not self._find_rejecting(self._find_down(failed_nodes, down_workloads), self._templates):
            return ""
        rejecting = self._find_rejecting(self._find_permanently_down(failed_nodes, down_workloads), self._templates)
        if not rejecting:
            return ""
        return f"webhook {rejecting[0].name} rejects new pods: its Service {rejecting[0].service} stays down"

    def _find_permanently_down(self, failed_nodes: Nodes, down_workloads: set[Vertex]) -> list[Webhook]:
        """Return the webhooks that stay down once all workloads that can be rescheduled and admitted are back."""
        state = self._state
        moved = {pod for pod, _ in FitChecker(state, self._profile).reschedule(failed_nodes).moved}
        while True:
            failing = self._find_down(failed_nodes, down_workloads)
            recovered = {
                workload
                for workload in down_workloads
                for pod in moved.intersection(self._pods[workload])
                if not self._find_rejecting(failing, [state.template_of(pod)])
            }
            if not recovered:
                return failing
            down_workloads = down_workloads - recovered

    def _find_down(self, failed_nodes: Nodes, down_workloads: Collection[Vertex]) -> list[Webhook]:
        """Return the webhooks whose Service is down without *failed_nodes* and *down_workloads*."""
        nodes = [Vertex(NODE, "", self._state.nodes[node].name) for node in failed_nodes]
        failing = propagate_failure(self._graph, [*nodes, *down_workloads])
        return [hook for hook in self._state.cluster.webhooks if failing.get(service_vertex(hook.service)) == FAILS]

    def _find_rejecting(self, failing: Iterable[Webhook], templates: Collection[PodTemplate]) -> list[Webhook]:
        """Return those *failing* webhooks that apply to a pod of one of *templates*."""
        namespaces = self._state.cluster.namespaces
        return [
            hook for hook in failing if any(hook.matches(pod.namespace, pod.labels, namespaces) for pod in templates)
        ]

    def _host_nodes(self, workload: Vertex) -> set[int]:
        """Return the indices of the running nodes that host a pod of *workload*."""
        return {node for node in self._state.pod_node[self._pods[workload]].tolist() if not self._state.node_down[node]}


def _scheduled_pods(state: ClusterState, workload: Vertex, owners: tuple[int, ...]) -> list[int]:
    """Return the indices of the scheduled pods of *workload*. If it has no *owners*, it is a bare pod."""
    pods = state.bound_pods()
    if owners:
        return pods[np.isin(pod_top_owners(state)[pods], owners)].tolist()
    return [pod for pod in pods.tolist() if state.pod_key(pod) == workload.key]
