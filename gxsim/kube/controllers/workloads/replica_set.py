"""The ReplicaSet controller, and pod helpers shared with the other workload controllers (pkg/controller/replicaset)."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

import numpy as np

from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.pod_control import NewPod, try_create_pod
from gxsim.kube.controllers.common.deletion import delete_pod, sort_for_deletion, to_api_time_s
from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer, WorkQueue
from gxsim.kube.controllers.common.names import pod_name_suffix, revision_name, template_hash
from gxsim.kube.state import NO_OWNER, PHASE_RUNNING, ClusterState, Owner
from gxsim.kube.state.ownership import children_of
from gxsim.kube.state.workloads import ReplicaSetStatuses
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.k8s.pod import HASH_LABEL, PodTemplate


class ReplicaSet:
    """Keeps the number of active pods, which are neither finished nor terminating, at ``replicas``."""

    watches = frozenset({"ReplicaSet"})

    def __init__(
        self,
        control_plane: ControlPlane,
        *,
        informer: Informer,
        admission: Admission,
        new_uid: Callable[[int], str] | None = None,
    ):
        """Create the controller.

        Among equal victims, the pod with the lowest *new_uid* is deleted first, or the youngest by default.
        """
        self.control_plane, self.informer, self.admission = control_plane, informer, admission
        self.new_uid = new_uid or (lambda pod: "")
        self.queue = WorkQueue("ReplicaSet", control_plane)

    def reconcile(self, state: ClusterState, now: float) -> bool:
        self.informer.sync(state)
        return self.queue.work(state, now, self._sync)

    def due(self, state: ClusterState, now: float) -> float:
        return self.queue.due_s

    def _sync(self, state: ClusterState, owner: int, now: float) -> bool:
        """Create or delete pods to reach the desired replica count, and return True if any changed."""
        desired = 0 if state.owners[owner].deleted else state.owners[owner].replicas
        replicas = self.informer.replicas_of(state, owner)
        missing = min(desired - len(replicas.active), self.control_plane.burst_replicas)
        if missing > 0:
            return self._create(state, owner, missing, now, (len(replicas.active), len(replicas.ready)))
        if missing < 0:
            victims = self._victims(state, owner, list(replicas.active), now)
            for pod in victims[: min(-missing, self.control_plane.burst_replicas)]:
                delete_pod(state, pod, now)
        self.queue.forget(owner)
        return missing < 0

    def _create(self, state: ClusterState, owner: int, missing: int, now: float, status: tuple[int, int]) -> bool:
        """Create *missing* pods in slow-start batches of 1, 2, 4 and so on, stopping after a batch with a rejection.

        *status* is the current (replicas, ready replicas). A failed sync writes it if it changed, which triggers
        another sync immediately.
        """
        created, batch = 0, self.control_plane.slow_start_batch
        while created < missing:
            size = min(batch, missing - created)
            pods = (try_create_pod(state, new_replica(state, owner), self.admission, now) for _ in range(size))
            batch_created = sum(pod is not None for pod in pods)
            created += batch_created
            if batch_created < size:
                self.queue.retry(state, owner, now)
                statuses = state.records.get_or_create(ReplicaSetStatuses).counts
                if statuses.get(owner, (0, 0)) != status:
                    statuses[owner] = status
                    self.queue.add([owner], now)
                return True
            batch *= 2
        self.queue.forget(owner)
        return True

    def _victims(self, state: ClusterState, owner: int, active: list[int], now: float) -> list[int]:
        """Sort the *active* pods in deletion order."""
        related = [pod for pod in self._related(state, owner) if is_active(state, pod)]
        return sort_for_deletion(state, active, related, now, self.new_uid)

    def _related(self, state: ClusterState, owner: int) -> Iterator[int]:
        """Yield the active pods of all ReplicaSets that have the same controller as *owner*.

        A ReplicaSet without a controller has no related pods, not even its own (getIndirectlyRelatedPods).
        """
        parent = state.owners[owner].parent
        if parent == NO_OWNER and state.owners[owner].workload.owner is None:
            return
        for row in [owner] if parent == NO_OWNER else children_of(state, parent):
            yield from self.informer.replicas_of(state, row).active


def is_active(state: ClusterState, pod: int) -> bool:
    """Return True if the pod is neither finished nor terminating."""
    return bool(state.pod_phase[pod] <= PHASE_RUNNING and not state.pod_terminating[pod])


def is_available(state: ClusterState, pod: int, now: float, min_ready_s: float) -> bool:
    """Return True if the pod has been Ready for at least *min_ready_s* (IsPodAvailable in pkg/api/v1/pod/util.go)."""
    return bool(state.pod_ready[pod]) and (not min_ready_s or now >= available_s(state, pod, min_ready_s) - TOLERANCE_S)


def available_s(state: ClusterState, pod: int, min_ready_s: float) -> float:
    """Return when a Ready *pod* becomes available: *min_ready_s* after the whole-second timestamp of its condition.

    Its ReplicaSet or StatefulSet syncs at that time (FindMinNextPodAvailabilityCheck in kubernetes
    pkg/controller/controller_utils.go). Releases without that function take up to a second longer.
    """
    return to_api_time_s(state, float(state.pod_ready_since_s[pod])) + min_ready_s


def missing_replicas(state: ClusterState, owner: int, pods: Sequence[int]) -> Iterator[NewPod]:
    """Yield the pods that a ReplicaSet with existing *pods* should create."""
    for _ in range(state.owners[owner].replicas - sum(is_active(state, pod) for pod in pods)):
        yield new_replica(state, owner)


def new_replica(state: ClusterState, owner: int) -> NewPod:
    """Build the next pod of a ReplicaSet or Job."""
    return NewPod(owner=owner, name=next_pod_name(state, owner), template=_next_template(state, owner))


def _next_template(state: ClusterState, owner: int) -> PodTemplate:
    """Return the template for the next pod of *owner*, with the role labels of a lost pod if one is missing.

    The controller does not set role labels. Whatever set them, such as a leader election, is assumed to set them again.
    """
    controller = state.owners[owner]
    if controller.role_templates:
        is_owned = state.pod_active & (state.pod_owner == owner)
        indices, counts = np.unique(state.pod_template[is_owned], return_counts=True)
        counted = [(state.templates[i].labels, n) for i, n in zip(indices.tolist(), counts.tolist(), strict=True)]
        for template, pods in controller.role_templates.items():
            if sum(count for labels, count in counted if labels == template.labels) < pods:
                return template
    return controller.template


def next_pod_name(state: ClusterState, owner: int, node: int = -1, *, index: int = -1) -> str:
    """Generate a deterministic name for the next pod of *owner*.

    *node* is the node row for a DaemonSet, and *index* is the completion index for an Indexed Job. Names in the input
    are avoided, because an earlier run such as a manifest rollout may have generated some of them.
    """
    controller = state.owners[owner]
    node_name = state.nodes[node].name if node >= 0 else ""
    taken_s = state.cluster.taken_unix_s or 0  # Avoids the pod names in a snapshot that gxsim wrote.
    key = f"{controller.namespace}/{controller.kind}/{controller.name}/{node_name}/{taken_s}"
    prefix, created = controller.name, state.count_created_pods(owner, max(node, index))
    if index >= 0:
        prefix, key = f"{prefix}-{index}", f"{key}/{index}"
    while (controller.namespace, name := f"{prefix}-{pod_name_suffix(key, created)}") in state.names_of_input:
        key += "/"
    return name


def build_replica_set(
    state: ClusterState, deployment: int, template: PodTemplate, now: float, *, replicas: int = 0, hashed: str = ""
) -> Owner:
    """Build a ReplicaSet of *deployment* for *template*. *hashed* overrides its ``pod-template-hash``."""
    controller = state.owners[deployment]
    hashed = hashed or (revision_name(controller) if template is controller.template else template_hash(template))
    return replace(
        Owner.from_workload(controller.workload, parent=deployment, created_s=now),
        kind="ReplicaSet",
        name=f"{controller.name}-{hashed}",
        template=replace(template, labels={**template.labels, HASH_LABEL: hashed}),
        replicas=replicas,
        revision=controller.revision,
    )
