"""Gaps for pods that the simulation starts on a node where the input shows that they may not start."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace

import numpy as np

from gxsim.analysis.inputs.gaps.gaps import workload_refs
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.state import NO_OWNER, ORIGIN_SNAPSHOT, ClusterState, pod_top_owners
from gxsim.kube.state.pod_addresses import ADDRESSES
from gxsim.kube.state.selection import service_pod_mask
from gxsim.loader.nodes.assumed_nodes import is_assumed
from gxsim.model.base.notes import NOT_MODELLED, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.node import OS, Node
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.volume_drivers import ATTACHED_SOURCES
from gxsim.model.spec.dependencies import TELEMETRY
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.util.nested_fields import field_at
from gxsim.util.units import listed

LINUX = "linux"
BLOCKING_EFFECTS = ("NoSchedule", "NoExecute")


def find_placement_notes(state: ClusterState) -> Iterator[Note]:
    """Yield a note for each workload whose new pods may be scheduled, but then fail to start."""
    yield from _other_os_notes(state)
    yield from _inline_disk_notes(state)
    yield from _extender_notes(state)
    yield from find_address_notes(state)


def find_address_notes(state: ClusterState) -> Iterator[Note]:
    """Yield a note if nodes have free pod slots but no pod address. gxsim avoids them, and kube-scheduler does not."""
    if ADDRESSES not in state.resource_index:
        return
    free = state.allocatable - state.requested
    is_exhausted = (free[:, state.resource_index[ADDRESSES]] <= 0) & (free[:, state.resource_index["pods"]] > 0)
    is_open = state.node_exists & ~state.node_down & ~state.unschedulable
    nodes = [state.nodes[node] for node in np.flatnonzero(is_exhausted & is_open).tolist()]
    workloads = [
        ref
        for ref, template in (_list_templates(state) if nodes else ())
        if not template.host_network and _find_candidates(template, nodes)
    ]
    if workloads:
        names = listed([node.name for node in nodes], 2)
        gap = Gap(tuple(sorted(workloads)), GapReason.POD_ADDRESSES, names)
        yield Note(category=NOT_MODELLED, subject=names, reason="pods that get no IP address there", gap=gap)


def find_local_traffic_notes(health: Health) -> Iterator[Note]:
    """Yield a note for each Service with ``internalTrafficPolicy: Local`` that a new pod of a caller cannot reach.

    kube-proxy drops a connection if the caller's node has no endpoint, while the dependency graph counts all endpoints.
    """
    state, graph = health.timeline.state, health.graph
    for service in state.cluster.services:
        if service.internal_traffic_policy != "Local" or service.headless:
            continue
        serving = state.pod_active & state.pod_ready
        served_nodes = state.pod_node[service_pod_mask(state, service) & serving]
        is_stranded = serving & (state.pod_created_s > 0) & ~np.isin(state.pod_node, served_nodes)
        owners = [
            *graph.workloads.get(dependency.source, ())
            for dependency in graph.dependencies
            if dependency.target == service_vertex(service.key) and dependency.kind != TELEMETRY
        ]
        pods = np.flatnonzero(is_stranded & np.isin(pod_top_owners(state), owners)).tolist()
        if pods and len(served_nodes):  # without any endpoint, the graph shows the outage
            gap = Gap(tuple(sorted(workload_refs(state, pods))), GapReason.LOCAL_TRAFFIC, service.key)
            reason = "the failed calls from nodes without an endpoint"
            yield Note(category=NOT_MODELLED, subject=f"Service {service.key}", reason=reason, gap=gap)


def _list_templates(state: ClusterState) -> Iterator[tuple[ObjectRef, PodTemplate]]:
    """Yield each workload whose pods the scheduler is free to place, with its template."""
    for owner in state.owners:
        if owner.parent == NO_OWNER and not owner.deleted and owner.kind != "DaemonSet":
            yield ObjectRef(*owner.full_key), owner.template


def _find_candidates(template: PodTemplate, nodes: list[Node]) -> list[Node]:
    """Return those of *nodes* that neither a selector nor a taint keeps the pods of *template* off."""
    candidates = []
    for row in sorted(allowed_nodes(template, nodes)):
        taints = (taint for taint in nodes[row].taints if taint.effect in BLOCKING_EFFECTS)
        if first_untolerated(taints, template.tolerations) is None:
            candidates.append(nodes[row])
    return candidates


def _other_os_notes(state: ClusterState) -> Iterator[Note]:
    """Yield a note for each workload that needs one OS, but may be scheduled on another.

    kube-scheduler ignores ``spec.os`` and the platform of an image (kubernetes.io, "Guide for Running Windows
    Containers in Kubernetes").
    """
    nodes = [node for node in state.nodes if OS in node.labels and not is_assumed(node)]
    is_mixed = any(node.labels[OS] != LINUX for node in nodes)
    proven = _find_proven_systems(state) if is_mixed else {}
    for ref, template in _list_templates(state) if nodes else ():
        declared = field_at(template.manifest, "spec", "os", "name")
        if not is_mixed and declared in (None, LINUX):
            continue
        reachable = {node.labels[OS] for node in _find_candidates(template, nodes)}
        working = {declared} if declared else proven.get(ref, set())
        if not working and len(reachable) > 1:  # most images are built for Linux only
            working = {LINUX}
        if working and reachable - working:
            system = min(working)
            gap = Gap((ref,), GapReason.OTHER_OS, system)
            reason = f"the failure of its pods on nodes that do not run {system}"
            yield Note(category=NOT_MODELLED, subject=ref.with_kind, reason=reason, gap=gap)


def _find_proven_systems(state: ClusterState) -> dict[ObjectRef, set[str]]:
    """Map each workload to the operating systems on which the snapshot shows a Ready pod of it."""
    owners, systems = pod_top_owners(state), defaultdict(set)
    is_evidence = state.pod_active & state.pod_ready & (state.pod_origin == ORIGIN_SNAPSHOT) & (owners != NO_OWNER)
    for pod in np.flatnonzero(is_evidence).tolist():
        if system := state.nodes[state.pod_node[pod]].labels.get(OS):
            systems[ObjectRef(*state.owners[owners[pod]].full_key)].add(system)
    return systems


def _inline_disk_notes(state: ClusterState) -> Iterator[Note]:
    """Yield a note for each workload that writes to a disk which its pod spec names without a PVC."""
    for ref, template in _list_templates(state):
        for volume in template.volumes:
            for source in sorted(ATTACHED_SOURCES.intersection(volume)):
                if not field_at(volume, source, "readOnly"):
                    reason = f"exclusive attachment of its {source} volume"
                    gap = Gap((ref,), GapReason.INLINE_DISK)
                    yield Note(category=NOT_MODELLED, subject=ref.with_kind, reason=reason, gap=gap)


def _extender_notes(state: ClusterState) -> Iterator[Note]:
    """Yield a note for each filtering scheduler extender, with the workloads for which it is called.

    Source: IsInterested in kubernetes pkg/scheduler/extender.go.
    """
    for entry in state.cluster.unmodelled:
        if entry.filtered_resources is None:
            continue
        workloads = [
            ref
            for ref, template in _list_templates(state)
            if not entry.filtered_resources or entry.filtered_resources.intersection(template.requests)
        ]
        if workloads:
            yield replace(entry.note, gap=Gap(tuple(sorted(workloads)), GapReason.SCHEDULER_EXTENDER), no_gap=None)
