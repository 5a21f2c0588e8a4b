"""The StatefulSet controller, which manages pods with stable names and PVCs (pkg/controller/statefulset)."""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache

from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.pod_control import NewPod, try_create_pod
from gxsim.kube.controllers.common.deletion import delete_pod
from gxsim.kube.controllers.common.informer import Informer, WorkQueue
from gxsim.kube.controllers.common.names import template_hash
from gxsim.kube.controllers.volume.ephemeral_claims import claim_from_template
from gxsim.kube.controllers.workloads.deployment import resolve_int_or_percent
from gxsim.kube.controllers.workloads.replica_set import available_s, is_available
from gxsim.kube.state import PHASE_RUNNING, ClusterState, Owner
from gxsim.kube.state.workloads import ScaledDown
from gxsim.model.k8s.cluster import Claim
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.k8s.pod import REVISION_LABEL, PodTemplate

ORDINAL_LABELS = POD_NAME_LABEL, POD_INDEX_LABEL = "statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index"


class StatefulSet:
    """With OrderedReady, waits for each ordinal in turn. With Parallel, waits only during rolling updates."""

    watches = frozenset({"StatefulSet"})

    def __init__(self, control_plane: ControlPlane, *, informer: Informer, admission: Admission):
        self.informer, self.admission = informer, admission
        self.queue = WorkQueue("StatefulSet", control_plane)
        self.follows_max_unavailable = control_plane.max_unavailable_stateful_set
        self.parallel_ignores_min_ready = control_plane.parallel_update_ignores_min_ready

    def reconcile(self, state: ClusterState, now: float) -> bool:
        self.informer.sync(state)
        return self.queue.work(state, now, self._sync)

    def due(self, state: ClusterState, now: float) -> float:
        return self.queue.due_s

    def _sync(self, state: ClusterState, owner: int, now: float) -> bool:
        """Create missing pods, delete excess ones, then continue a rolling update. Return True on any change.

        With the Recreate strategy, nothing else happens until all pods of older revisions are gone.
        """
        pods = {int(state.pod_ordinal[pod]): pod for pod in self.informer.pods_of(owner)}
        stateful_set = state.owners[owner]
        if stateful_set.deleted:
            return self._delete_all(state, list(pods.values()), now)
        ordered = stateful_set.workload.pod_management_policy != "Parallel"
        desired = stateful_set.ordinals
        changed = self._delete_claims(state, owner, pods)
        if stateful_set.workload.update_strategy == "Recreate":  # recreateDeleteAndWait in stateful_set_control.go
            revision = revision_label(stateful_set)
            if old := [
                pod for pod in pods.values() if state.template_of(pod).labels.get(REVISION_LABEL, "") != revision
            ]:
                return self._delete_all(state, old, now) or changed
        for ordinal in desired:
            pod = pods.get(ordinal)
            if pod is not None and state.pod_phase[pod] > PHASE_RUNNING and not state.pod_terminating[pod]:
                delete_pod(state, pod, now, 0.0)
                pod, changed = None, True
            if pod is None:
                if not self._create(state, owner, ordinal, now):
                    return changed
                changed = True
            if ordered and (pod is None or not self._is_healthy(state, owner, pod, now)):
                return changed
        surplus = sorted(set(pods) - set(desired), reverse=True)
        changed |= self._scale_down(state, owner, [pods[ordinal] for ordinal in surplus], now, ordered=ordered)
        if changed or (surplus and ordered):  # With Parallel, terminating pods do not block updates (processCondemned).
            return changed
        return self._update(state, owner, pods, now)

    def _is_healthy(self, state: ClusterState, owner: int, pod: int, now: float) -> bool:
        """Return True if *pod* is available and not terminating. If it is only within minReadySeconds, queue a sync."""
        workload = state.owners[owner].workload
        is_ignored = self.parallel_ignores_min_ready and workload.pod_management_policy == "Parallel"
        min_ready_s = 0.0 if is_ignored else workload.min_ready_s
        if state.pod_terminating[pod] or not state.pod_ready[pod]:
            return False
        if is_available(state, pod, now, min_ready_s):
            return True
        self.queue.add([owner], available_s(state, pod, min_ready_s))
        return False

    def _create(self, state: ClusterState, owner: int, ordinal: int, now: float) -> bool:
        """Create the pod for *ordinal* and its PVCs, and return True. If admission rejects one, queue a retry."""
        pod = new_stateful_set_pod(state, owner, ordinal, self.informer.pods_of(owner))
        if try_create_pod(state, pod, self.admission, now) is None:
            self.queue.retry(state, owner, now)
            return False
        self.queue.forget(owner)
        return True

    def _delete_claims(self, state: ClusterState, owner: int, pods: Mapping[int, int]) -> bool:
        """Delete the PVCs of scaled-down pods if ``whenScaled`` is Delete. *pods* maps ordinals to rows."""
        stateful_set = state.owners[owner]
        if stateful_set.workload.claims_when_scaled != "Delete":
            return False
        desired = set(stateful_set.ordinals)
        surplus = state.records.get_or_create(ScaledDown).ordinals.setdefault(owner, set())
        surplus -= desired
        gone = surplus - pods.keys()
        for ordinal in sorted(gone):
            for name in _claim_names(stateful_set, ordinal):
                if f"{stateful_set.namespace}/{name}" in state.storage.claims:
                    state.storage.release_claim(f"{stateful_set.namespace}/{name}")
        surplus -= gone
        surplus |= pods.keys() - desired
        return bool(gone)

    def _scale_down(self, state: ClusterState, owner: int, pods: list[int], now: float, *, ordered: bool) -> bool:
        """Delete the excess *pods*, which are sorted from the highest ordinal down.

        If *ordered*, only the first is deleted, and an unhealthy one only if all the others are healthy
        (processCondemned).
        """
        if not ordered:
            return self._delete_all(state, pods, now)
        unhealthy = [pod for pod in pods if not self._is_healthy(state, owner, pod, now)]
        waits = len(unhealthy) > 1 and unhealthy[0] == pods[0]
        return not waits and self._delete_all(state, pods[:1], now)

    def _update(self, state: ClusterState, owner: int, pods: dict[int, int], now: float) -> bool:
        """Run one rolling update step: delete the highest old pod, unless a higher ordinal is unhealthy.

        *pods* maps ordinals to pod rows. Return True if a pod was deleted.
        """
        stateful_set = state.owners[owner]
        if stateful_set.workload.update_strategy == "OnDelete":
            return False
        first = stateful_set.workload.first_ordinal + (stateful_set.workload.partition or 0)
        if self.follows_max_unavailable:
            return self._update_with_max_unavailable(state, owner, pods, now, first=first)
        for ordinal in [ordinal for ordinal in reversed(stateful_set.ordinals) if ordinal >= first]:
            pod = pods.get(ordinal)
            if pod is None:
                return False
            template = state.template_of(pod)
            current = template.labels.get(REVISION_LABEL, "") == revision_label(stateful_set)
            if not current and not state.pod_terminating[pod]:
                delete_pod(state, pod, now)
                return True
            if not self._is_healthy(state, owner, pod, now):
                return False
        if not stateful_set.workload.partition:  # completeRollingUpdate
            state.complete_update(owner)
        return False

    def _update_with_max_unavailable(
        self, state: ClusterState, owner: int, pods: dict[int, int], now: float, *, first: int
    ) -> bool:
        """Delete outdated pods for one rolling update step, and return True if any were deleted.

        *pods* maps ordinals to pods; only ordinals of at least *first* are deleted. Unavailable outdated pods are
        deleted at once, and available ones from the highest ordinal down, within ``maxUnavailable``.
        Source: updateStatefulSetAfterInvariantEstablished in stateful_set_control.go, and
        getStatefulSetMaxUnavailable in stateful_set_utils.go.
        """
        stateful_set = state.owners[owner]
        max_unavailable = max(
            1, resolve_int_or_percent(stateful_set.workload.max_unavailable, stateful_set.replicas, math.floor)
        )
        unavailable = {pod for pod in pods.values() if not self._is_healthy(state, owner, pod, now)}
        revision = revision_label(stateful_set)
        old = [
            pod
            for ordinal, pod in sorted(pods.items(), reverse=True)
            if ordinal >= first
            and not state.pod_terminating[pod]
            and state.template_of(pod).labels.get(REVISION_LABEL, "") != revision
        ]
        available = [pod for pod in old if pod not in unavailable]
        to_delete = [pod for pod in old if pod in unavailable] + available[: max(0, max_unavailable - len(unavailable))]
        if not (old or unavailable or stateful_set.workload.partition):  # completeRollingUpdate
            state.complete_update(owner)
        return self._delete_all(state, to_delete, now)

    def _delete_all(self, state: ClusterState, pods: list[int], now: float) -> bool:
        """Delete those of *pods* that are not terminating yet, and return True if there were any."""
        to_delete = [pod for pod in pods if not state.pod_terminating[pod]]
        for pod in to_delete:
            delete_pod(state, pod, now)
        return bool(to_delete)


def missing_ordinals(state: ClusterState, owner: int, pods: Sequence[int]) -> Iterator[NewPod]:
    """Yield the pods that a StatefulSet with existing *pods* should create.

    OrderedReady stops at a pod that is not Ready.
    """
    present = {int(state.pod_ordinal[pod]): pod for pod in pods}
    ordered = state.owners[owner].workload.pod_management_policy != "Parallel"
    for ordinal in state.owners[owner].ordinals:
        if ordinal not in present:
            yield new_stateful_set_pod(state, owner, ordinal, pods)
        elif ordered and not state.pod_ready[present[ordinal]]:
            return


def new_stateful_set_pod(state: ClusterState, owner: int, ordinal: int, pods: Sequence[int]) -> NewPod:
    """Build the pod with this *ordinal* for a StatefulSet that has *pods*."""
    stateful_set = state.owners[owner]
    return NewPod(
        owner=owner,
        name=stateful_set.pod_name(ordinal),
        template=_ordinal_template(stateful_set, ordinal, _versioned_template(state, stateful_set, ordinal, pods)),
        ordinal=ordinal,
        claims=tuple(_missing_claims(state, stateful_set, ordinal)),
    )


def _versioned_template(state: ClusterState, stateful_set: Owner, ordinal: int, pods: Sequence[int]) -> PodTemplate:
    """Return the old template if *ordinal* is not updated yet, else the new one (newVersionedStatefulSetPod)."""
    if stateful_set.current_template is None or stateful_set.workload.update_strategy != "RollingUpdate":
        return stateful_set.template
    partition = stateful_set.workload.partition
    not_updated = _current_replicas(state, stateful_set, pods) if partition is None else partition
    if ordinal < stateful_set.workload.first_ordinal + not_updated:
        return stateful_set.current_template
    return stateful_set.template


def _current_replicas(state: ClusterState, stateful_set: Owner, pods: Sequence[int]) -> int:
    """Compute ``status.currentReplicas``, the number of non-terminating pods of the current revision."""
    label = revision_label(stateful_set, stateful_set.current_template)
    templates = (state.template_of(pod) for pod in pods if not state.pod_terminating[pod])
    return sum(template.labels.get(REVISION_LABEL, "") == label for template in templates)


def _ordinal_template(stateful_set: Owner, ordinal: int, template: PodTemplate) -> PodTemplate:
    """Return *template* with the labels and PVCs of one ordinal."""
    if ordinal in stateful_set.pod_templates and template is stateful_set.named_template:
        return stateful_set.pod_templates[ordinal]
    labels = {
        REVISION_LABEL: revision_label(stateful_set, template),
        POD_NAME_LABEL: stateful_set.pod_name(ordinal),
        POD_INDEX_LABEL: str(ordinal),
    }
    claims = _claim_names(stateful_set, ordinal)
    # The controller does not set role labels, but whatever did is assumed to set them again.
    roles = stateful_set.labels_of_role(ordinal)
    original = stateful_set.named_template or template
    changed = template.labels.items() - original.labels.items()  # a value that an update sets takes precedence
    return _extended(template, tuple({**roles, **dict(sorted(changed)), **labels}.items()), claims)


def _claim_names(stateful_set: Owner, ordinal: int) -> tuple[str, ...]:
    workload = stateful_set.workload
    return tuple(workload.pvc_name(claim, stateful_set.pod_name(ordinal)) for claim in workload.claim_templates)


@lru_cache(maxsize=1 << 14)  # Equal pods share one template, which the scheduler and PDBs then evaluate only once.
def _extended(template: PodTemplate, labels: tuple[tuple[str, str], ...], claims: tuple[str, ...]) -> PodTemplate:
    """Return *template* with the additional *labels* and the PVCs *claims*."""
    return replace(template, labels={**template.labels, **dict(labels)}, claims=(*template.claims, *claims))


def revision_label(stateful_set: Owner, template: PodTemplate | None = None) -> str:
    """Return the ``controller-revision-hash`` for pods of *template* (by default the update template).

    The snapshot's value is used if it is known.
    """
    template = template or stateful_set.template
    if template is stateful_set.named_template:
        return stateful_set.revision_name
    label = template.labels.get(REVISION_LABEL) if template is stateful_set.current_template else ""
    return label or f"{stateful_set.name}-{template_hash(template)}"


def _missing_claims(state: ClusterState, stateful_set: Owner, ordinal: int) -> Iterator[Claim]:
    """Yield the PVCs of one ordinal that do not exist yet. They outlive the pod."""
    for template, name in zip(stateful_set.workload.claim_templates, _claim_names(stateful_set, ordinal), strict=True):
        claim = claim_from_template(state, template, stateful_set.namespace, name)
        if claim.key not in state.storage.claims:
            yield claim
