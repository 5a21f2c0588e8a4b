"""Which losses of nodes take a webhook for good, so that new pods are refused; the dependency graph decides."""

from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress

import numpy as np

from gxsim.analysis.core.parallel import Nodes
from gxsim.analysis.core.reschedule import simulate_rescheduling
from gxsim.analysis.placement.increments import Increment
from gxsim.analysis.placement.resource_measures import REQUESTS, Recount
from gxsim.kube.controllers.admission.admission import Admission, Refused
from gxsim.kube.scheduler import Profile
from gxsim.kube.state import PENDING, ClusterState, roots
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.webhook import Webhook
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.dependencies.graph import NODE, Vertex, service_vertex
from gxsim.simulation.dependencies.states import FAILS, failing_without


class WebhookLosses:
    """Asks the part of the graph of *state* that webhooks need whether copies of *increment* are still admitted."""

    def __init__(self, state: ClusterState, model: Model, increment: Increment, profile: Profile):
        self._state, self._profile = state, profile
        webhooks = state.cluster.webhooks
        self._templates = _templates_of(state, increment) if webhooks else []
        self._graph = graph_of(state, model).subgraph(service_vertex(webhook.service) for webhook in webhooks)
        self._pods = {workload: _pods_of(state, workload, rows) for workload, rows in self._graph.workloads.items()}

    def candidates(self, size: int) -> Iterator[Nodes]:
        """Losses of *size* nodes that take all pods of a workload which a webhook needs."""
        there = np.flatnonzero(self._state.node_exists).tolist()
        for nodes in map(self._nodes_of, self._pods):
            if 0 < len(nodes) <= size:
                yield tuple(sorted([*nodes, *[node for node in there if node not in nodes][: size - len(nodes)]]))

    def cause(self, lost: Nodes) -> str:
        """Which webhook refuses the copies for good without the nodes *lost*; empty where none does."""
        gone = {workload for workload in self._pods if self._nodes_of(workload).issubset(lost)}
        if not self._refusing(self._failing(lost, gone), self._templates):
            return ""
        refusing = self._refusing(self._failing_for_good(lost, gone), self._templates)
        if not refusing:
            return ""
        return f"webhook {refusing[0].name} rejects new pods: its Service {refusing[0].service} stays down"

    def _failing_for_good(self, lost: Nodes, gone: set[Vertex]) -> list[Webhook]:
        """The webhooks that fail once those workloads of *gone* are back that have a node and are admitted."""
        state = self._state
        moved = {pod for pod, _ in simulate_rescheduling(state, lost, self._profile).moved}
        while True:
            failing = self._failing(lost, gone)
            back = {
                workload
                for workload in gone
                for pod in moved.intersection(self._pods[workload])
                if not self._refusing(failing, [state.templates[state.pod_template[pod]]])
            }
            if not back:
                return failing
            gone = gone - back

    def _failing(self, lost: Nodes, gone: Collection[Vertex]) -> list[Webhook]:
        """The webhooks whose Service fails without the nodes *lost* and the workloads *gone*."""
        nodes = [Vertex(NODE, "", self._state.nodes[node].name) for node in lost]
        failing = failing_without(self._graph, [*nodes, *gone])
        return [hook for hook in self._state.cluster.webhooks if failing.get(service_vertex(hook.service)) == FAILS]

    def _refusing(self, failing: Iterable[Webhook], templates: Collection[PodTemplate]) -> list[Webhook]:
        """Those of the *failing* webhooks that are called for a pod of one of *templates*."""
        namespaces = self._state.cluster.namespaces
        return [hook for hook in failing if any(hook.matches(t.namespace, t.labels, namespaces) for t in templates)]

    def _nodes_of(self, workload: Vertex) -> set[int]:
        """The nodes that are up and have a pod of *workload*."""
        return {node for node in self._state.pod_node[self._pods[workload]].tolist() if not self._state.node_down[node]}


def _pods_of(state: ClusterState, workload: Vertex, owners: tuple[int, ...]) -> list[int]:
    """The pods of *workload* that have a node; without *owners* it is a pod itself."""
    bound = state.pod_active & (state.pod_node != PENDING)
    if owners:
        return np.flatnonzero(bound & np.isin(roots(state), owners)).tolist()
    return [pod for pod in np.flatnonzero(bound).tolist() if state.pod_key(pod) == workload.key]


def _templates_of(state: ClusterState, increment: Increment) -> list[PodTemplate]:
    """The templates of the pods of one copy; none where admission refuses it in any case."""
    trial = state.copy()
    admission = Admission(trial)
    admission.quotas.clear()
    with suppress(Refused):
        pods = increment.create(trial, admission, 1, Recount(REQUESTS))
        return [trial.templates[index] for index in np.unique(trial.pod_template[pods]).tolist()]
    return []
