"""Kinds that an answer depends on and the input lacks: what is unknown without them, and what brings them."""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from gxsim.analysis.core.input_summary import Beginning
from gxsim.kube.controllers.common.names import HASH_LABEL
from gxsim.kube.controllers.volume.attach_detach import AttachedVolumes
from gxsim.kube.state import ClusterState
from gxsim.kube.state.control_plane import Attachments
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import TAKEN_AS_FREE
from gxsim.loader.nodes.node_shape import SOURCE as NODE_SHAPES
from gxsim.model.base.notes import Note, unknown_without
from gxsim.model.k8s.cluster import Cluster
from gxsim.util.units import listed

VOLUME_LIMITS = unknown_without("CSINode", "CSINodes", "no volume attach limit is assumed")
BUDGETS = unknown_without("PodDisruptionBudget", "PodDisruptionBudgets", "every eviction is assumed to be allowed")
# Victims are chosen so that the fewest budgets are violated (pickOneNodeForPreemption in kubernetes pkg/scheduler/
# framework/preemption/preemption.go).
VICTIMS = unknown_without("PodDisruptionBudget", "PodDisruptionBudgets", "they may decide which pods are preempted")
DEPLOYMENTS = unknown_without("Deployment", "Deployments", "no rollout is assumed at peak")
CRON_JOBS = unknown_without("CronJob", "CronJobs", "none of their Jobs is assumed to run at peak")
MAY_BLOCK = f"{TAKEN_AS_FREE}; those on the node have to be evicted, too, and may block the drain"
MOST_NAMESPACES = 3  # that a note names
SERVICES = unknown_without("Service", "Services", "which Services go down is unknown")


def with_missing_kinds(
    beginning: Beginning,
    state: ClusterState,
    *,
    placed: Iterable[int] = (),
    evicts: bool = False,
    preempts: bool = False,
    drains: bool = False,
    interrupts: bool = False,
    at_peak: bool = False,
) -> Beginning:
    """*beginning* with a note on each kind that the input lacks and that decides about pods.

    *placed* are the pods that the scheduler put on a node, *evicts* says whether any is evicted through the API,
    *preempts* whether any gives way to one of higher priority, *drains* whether the answer is about nodes from which
    all pods have to go, those that the input lacks included, *interrupts* whether it tells which Services have no
    endpoint, *at_peak* whether it counts the pods that Deployments and CronJobs have at times only.
    """
    if drains:
        beginning = replace(beginning, notes=tuple(map(_on_drained_nodes, beginning.notes)))
    notes = []
    if _lacks_csi_nodes(state.cluster) and _attach_volumes(state, placed):
        notes.append(VOLUME_LIMITS)
    if evicts or preempts:
        notes += _lacking(state.cluster, BUDGETS if evicts else VICTIMS)
    if interrupts:
        notes += _lacking(state.cluster, SERVICES)
    if at_peak and state.cluster.lacks("Deployment") and any(HASH_LABEL in one.labels for one in state.templates):
        notes.append(DEPLOYMENTS)
    makers = {workload.owner.kind for workload in state.cluster.workloads if workload.owner}
    if at_peak and state.cluster.lacks("CronJob") and "CronJob" in makers:
        notes.append(CRON_JOBS)
    return beginning.with_notes(notes)


def _lacks_csi_nodes(cluster: Cluster) -> bool:
    """Whether the input has no CSINode, and not every node has its attach limit from a shape."""
    limited = {csi_node.name for csi_node in cluster.csi_nodes}
    shaped = {node.name for node in cluster.nodes if node.source == NODE_SHAPES}
    return "CSINode" not in cluster.exported_kinds and limited <= shaped and len(limited) < len(cluster.nodes)


def has_preempted(timeline: Timeline) -> bool:
    """Whether any pod was deleted in *timeline* to make room for another one."""
    return any(event.reason == "Preempted" for event in timeline.events)


def _on_drained_nodes(note: Note) -> Note:
    """*note* with what pods that the input lacks mean for a drain, if it is about such pods."""
    return replace(note, reason=MAY_BLOCK) if note.reason == TAKEN_AS_FREE else note


def _lacking(cluster: Cluster, note: Note) -> Iterator[Note]:
    """*note* if the input lacks its kind; where that holds for some namespaces, it names them."""
    (kind,) = note.missing
    if cluster.lacks(kind):
        yield note
    elif kind in cluster.partial_kinds:
        yield replace(note, subject=f"{note.subject} of {listed(sorted(cluster.partial_kinds[kind]), MOST_NAMESPACES)}")


def _attach_volumes(state: ClusterState, pods: Iterable[int]) -> bool:
    """Whether a node has to attach a volume for any of *pods*."""
    volumes = AttachedVolumes(Attachments())
    return any(volumes.volumes_of(state, state.templates[state.pod_template[pod]]) for pod in pods)
