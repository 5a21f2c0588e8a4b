"""Workloads as graph vertices: their pods, the Services that select them, and those whose failure is no outage."""

from collections import defaultdict
from collections.abc import Mapping

import numpy as np
from msgspec import Struct

from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owner, pod_top_owners
from gxsim.kube.state.selection import service_pod_mask
from gxsim.loader.scenario.targets import workload_target
from gxsim.model.catalogue.diagnostic_pods import is_collector, is_debug_pod
from gxsim.model.k8s.cluster import SCALABLE_KINDS, Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import ConsensusGroup
from gxsim.simulation.dependencies.graph import Graph, Vertex, service_vertex

POD = "Pod"  # the kind of a bare pod
BATCH_KINDS = ("Job", "CronJob")  # kinds that run to completion and need no Ready pod


class WorkloadIndex(Struct, frozen=True, kw_only=True):
    """The rows of each workload's top-level ``owners``, and its ``templates`` with the current one first.

    ``backends`` maps each Service to the workloads that it selects.
    """

    owners: dict[Vertex, tuple[int, ...]]
    templates: dict[Vertex, list[PodTemplate]]
    backends: dict[Vertex, tuple[Vertex, ...]]

    def list_members(self, group: ConsensusGroup) -> list[Vertex]:
        """List the workloads whose new pods are members of *group*."""
        return [w for w, templates in self.templates.items() if group.selects_pod(w.namespace, templates[0].labels)]


def index_workloads(state: ClusterState) -> WorkloadIndex:
    """Index the workloads of *state*. Each bare pod is a workload of its own."""
    owners, templates = defaultdict[Vertex, tuple[int, ...]](tuple), defaultdict[Vertex, list[PodTemplate]](list)
    for row, owner in enumerate(state.owners):
        if owner.parent == NO_OWNER:
            target = workload_target(owner)
            vertex = Vertex(target.kind, target.namespace, target.name)
            owners[vertex] += (row,)
            templates[vertex].insert(0 if owner.replicas else len(templates[vertex]), owner.template)
    pod_workloads = _map_pods_to_workloads(state, workloads_by_owner(owners))
    for vertex, index in dict.fromkeys(zip(pod_workloads, state.pod_template.tolist(), strict=True)):
        owners.setdefault(vertex, ())
        if state.templates[index] not in templates[vertex]:
            templates[vertex].append(state.templates[index])
    by_label = defaultdict[tuple[str, str, str], dict[Vertex, None]](dict)
    for vertex, pod_templates in templates.items():
        for key, value in {label for template in pod_templates for label in template.labels.items()}:
            by_label[vertex.namespace, key, value][vertex] = None
    backends = {}
    for service in state.cluster.services:
        if service.selector is None:
            pods = np.flatnonzero(service_pod_mask(state, service)).tolist() if service.endpoints else []
            backends[service_vertex(service.key)] = tuple(dict.fromkeys(pod_workloads[pod] for pod in pods))
        else:
            candidates = _candidates(service, by_label)
            reached = (vertex for vertex in candidates if any(map(service.reaches, templates[vertex])))
            backends[service_vertex(service.key)] = tuple(reached)
    return WorkloadIndex(owners=dict(owners), templates=dict(templates), backends=backends)


def _candidates(service: Service, by_label: dict[tuple[str, str, str], dict[Vertex, None]]) -> dict[Vertex, None]:
    """Return the workloads that *service* may select: those with the rarest label in its selector.

    *by_label* maps (namespace, label key, label value) to the workloads that have that label.
    """
    requirements = service.selector.requirements if service.selector else ()
    return min((by_label.get((service.namespace, r.key, r.values[0]), {}) for r in requirements), key=len, default={})


def is_scaled_to_zero(state: ClusterState, graph: Graph, workload: Vertex) -> bool:
    """Return True if *workload* wants no pods. One of another kind, such as a DeploymentConfig, has ReplicaSets."""
    owners = [state.owners[row] for row in graph.workloads.get(workload, ())]
    return bool(owners) and all(owner.kind in SCALABLE_KINDS and not owner.replicas for owner in owners)


def pod_workload_vertices(state: ClusterState, graph: Graph) -> list[Vertex]:
    """Return the workload of every pod, indexed by pod row."""
    return _map_pods_to_workloads(state, graph.workloads_by_owner)


def _map_pods_to_workloads(state: ClusterState, workloads: Mapping[int, Vertex]) -> list[Vertex]:
    """Return the workload of every pod, indexed by pod row. *workloads* holds that of each top-level owner row."""
    vertices = map(workloads.get, pod_top_owners(state).tolist())
    return [vertex or _bare_pod_vertex(state, pod) for pod, vertex in enumerate(vertices)]


def workloads_by_owner(owners: Mapping[Vertex, tuple[int, ...]]) -> dict[int, Vertex]:
    """Invert *owners* into a map from top-level owner row to workload."""
    return {row: vertex for vertex, rows in owners.items() for row in rows}


def pod_workload_vertex(state: ClusterState, pod: int, workloads: Mapping[int, Vertex]) -> Vertex:
    """Return the workload of *pod*, given the map from ``workloads_by_owner``."""
    return workloads.get(pod_top_owner(state, pod)) or _bare_pod_vertex(state, pod)


def _bare_pod_vertex(state: ClusterState, pod: int) -> Vertex:
    return Vertex(POD, state.template_of(pod).namespace, state.pod_names[pod])


def find_static_pods(state: ClusterState) -> set[Vertex]:
    """Return the static pods. Each ends with its node, and the control plane has a vertex that counts them all."""
    return {Vertex(POD, pod.template.namespace, pod.name) for pod in state.cluster.pods if pod.static}


def find_diagnostics(state: ClusterState, workloads: WorkloadIndex) -> frozenset[Vertex]:
    """Return the collectors and debug pods of a running cluster, and the Services that select nothing else.

    A manifest never counts, so that no label hides it from a review.
    """
    diagnostics = set[Vertex]()
    for workload, rows in workloads.owners.items():
        if rows and any(map(is_collector, workloads.templates[workload])) and _is_running(state, rows):
            diagnostics.add(workload)
    selected = {workload for backends in workloads.backends.values() for workload in backends}
    for pod in state.cluster.pods:
        if (pod.owner is None or pod.owner.kind == POD) and (pod.uid or pod.created_unix_s is not None):
            vertex = Vertex(POD, pod.template.namespace, pod.name)
            if is_collector(pod.template) or (vertex not in selected and is_debug_pod(pod.name, pod.template)):
                diagnostics.add(vertex)
    services = [key for key, backends in workloads.backends.items() if backends and diagnostics.issuperset(backends)]
    return frozenset(diagnostics.union(services))


def _is_running(state: ClusterState, rows: tuple[int, ...]) -> bool:
    """Return True if the owners in *rows* come from a cluster, or stand in for the controller of its pods."""
    workloads = [state.owners[row].workload for row in rows]
    if any(workload.live or workload.added for workload in workloads):
        return False
    owner_keys = {pod.owner_key for pod in state.cluster.pods if pod.uid}
    return all(workload.uid or workload.full_key in owner_keys for workload in workloads)
