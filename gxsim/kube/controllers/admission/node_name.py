"""Admission of pods that set ``nodeName``. They bypass the scheduler, so only the kubelet checks whether they fit."""

from collections.abc import Sequence

import numpy as np

from gxsim.kube.scheduler.plugins.node_ports import ports_conflict
from gxsim.kube.state import NO_OWNER, PHASE_RUNNING, ClusterState, Event, pod_top_owner
from gxsim.kube.state.volume_nodes import find_pinning_volumes, volume_nodes
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate

NO_SELECTED_NODE = "nodeName bypasses the scheduler, so its WaitForFirstConsumer PVC is never bound"


def bind_by_node_name(state: ClusterState, pod: int, node: int) -> None:
    """Bind the new *pod* to *node*, or leave it Pending if the kubelet there would reject it.

    In a real cluster the pod fails, and its controller keeps creating replacements until one is admitted.
    """
    template = state.templates[state.pod_template[pod]]
    if reason := kubelet_rejection_reason(state, template, node):
        name = state.nodes[node].name
        _add_note(state, pod, f"the kubelet on {name} (its nodeName) rejects new pods ({reason}); shown as Pending")
        return
    state.bind(pod, node)  # Cordons do not apply.


def block_on_delayed_claims(state: ClusterState, pod: int, now: float) -> None:
    """Mark the pod as stuck if it has a PVC that waits for the scheduler."""
    if has_delayed_claim(state, state.templates[state.pod_template[pod]]):
        state.details.pod_stuck[pod] = True
        state.emit(Event(max(now, 0.0), "Pod", state.pod_key(pod), "FailedMount", NO_SELECTED_NODE))
        _add_note(state, pod, f"new pods cannot start: {NO_SELECTED_NODE}")


def has_delayed_claim(state: ClusterState, template: PodTemplate) -> bool:
    """Return True if *template* has an unbound WaitForFirstConsumer PVC, which only the scheduler can trigger.

    Source: kubernetes.io/docs/concepts/storage/storage-classes/#volume-binding-mode.
    """
    delayed_classes = {
        storage_class.name
        for storage_class in state.cluster.storage_classes
        if storage_class.binding_mode == "WaitForFirstConsumer"
    }
    claims = map(state.storage.claims.get, template.claim_keys)
    waiting = (claim for claim in claims if claim and not (claim.bound or claim.volume or claim.selected_node))
    return any(claim.storage_class in delayed_classes and not claim.assumed for claim in waiting)


def kubelet_rejection_reason(state: ClusterState, template: PodTemplate, node: int) -> str:
    """Return the reason why the kubelet on *node* rejects a pod of *template*, or an empty string if it admits it.

    Source: generalFilter in kubernetes pkg/kubelet/lifecycle/predicate.go, and AdmissionCheck in pkg/scheduler.
    A pod whose PV excludes the node is admitted, but counts as rejected because it stays Pending: the mount fails in
    checkNodeAffinity of pkg/volume/util/operationexecutor.
    """
    requests = state.request_vector(template)
    insufficient = np.flatnonzero((requests > 0) & (requests > state.allocatable[node] - state.requested[node]))
    if len(insufficient):
        return f"OutOf{state.resources[insufficient[0]]}"
    if not selects_node(template, state.nodes[node]):
        return "NodeAffinity"
    if any(node not in volume_nodes(state, volume) for volume in find_pinning_volumes(state, template)):
        return "FailedMount: volume node affinity"
    if not template.host_ports:
        return ""
    on_node = state.pod_exists & (state.pod_node == node) & (state.pod_phase <= PHASE_RUNNING)
    used_ports = [*state.templates[index].host_ports for index in np.unique(state.pod_template[on_node])]
    return (
        "NodePorts" if any(ports_conflict(port, other) for port in template.host_ports for other in used_ports) else ""
    )


def selects_node(template: PodTemplate, node: Node) -> bool:
    """Return True if *node* matches the template's nodeSelector and required node affinity."""
    is_selected = template.node_selector.items() <= node.labels.items()
    return is_selected and (not template.node_affinity or template.node_affinity.matches(node.name, node.labels))


def allowed_nodes(template: PodTemplate, nodes: Sequence[Node]) -> set[int]:
    """Return the rows of the *nodes* that match the template's nodeName, nodeSelector and required node affinity."""
    if not (template.node_name or template.node_selector or template.node_affinity):
        return set(range(len(nodes)))
    named = (row for row, node in enumerate(nodes) if template.node_name in ("", node.name))
    return {row for row in named if selects_node(template, nodes[row])}


def _add_note(state: ClusterState, pod: int, reason: str) -> None:
    """Record the assumption *reason* once in the state's notes, for the pod's workload or the bare pod."""
    is_bare = state.pod_owner[pod] == NO_OWNER
    subject = f"Pod {state.pod_key(pod)}" if is_bare else state.owners[pod_top_owner(state, pod)].subject
    note = Note(category=ASSUMED, subject=subject, reason=reason, first=True)
    if note not in state.notes:
        state.notes.append(note)
