"""Detect workload revisions in a snapshot whose pods all fail, so that their replacement pods fail too."""

from collections.abc import Mapping, Sequence

import numpy as np

from gxsim.kube.controllers.common.inherited_failures import FailingTemplates, TemplateFailure
from gxsim.kube.controllers.common.names import REVISION_LABEL, revision_name
from gxsim.kube.state import NO_OWNER, PENDING, PHASE_RUNNING, PHASES, ClusterState, pod_top_owner
from gxsim.model.base.notes import ASSUMED, UNKNOWN, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import CONFIGURING_KINDS
from gxsim.model.k8s.pod import BACK_OFF, CONFIG_ERROR, PULL_ERRORS, STARTING, Pod
from gxsim.simulation.bootstrap.snapshot import is_crash_looping, is_plain_running

REPLACEMENT_AGE_S = 300.0  # a pod created this long after its StatefulSet is not the first of its ordinal
FIRST_STATUS_S = 2.0  # the kubelet first reports a pod, as not Ready, within this time


def mark_failing_revision(state: ClusterState, row: int, pods: Mapping[int, Pod]) -> None:
    """Mark the current template of the owner in *row* as failing if none of its *pods* (by row) can run.

    Kubernetes cannot know this, but an operator does: a new pod has the same image and configuration. Otherwise a node
    failure would seem to complete a broken rollout. A new revision also counts as failing if none of its pods has
    become Ready, although one has had more time than earlier pods needed.
    """
    if all(map(is_plain_running, pods.values())) and not any(pod.waiting for pod in pods.values()):
        return
    owner = state.owners[row]
    live = {index: pod for index, pod in pods.items() if state.pod_phase[index] <= PHASE_RUNNING}
    labels = {index: pod.template.labels.get(REVISION_LABEL) for index, pod in live.items()}
    # A ReplicaSet has only one revision, and its pods have no revision label.
    current = {index: pod for index, pod in live.items() if not labels[index] or labels[index] == revision_name(owner)}
    if not current:
        return
    reasons = {BACK_OFF if is_crash_looping(state, pod) else pod.waiting for pod in current.values()}
    if state.cluster.applied_kinds & CONFIGURING_KINDS:
        reasons = {"" if reason == CONFIG_ERROR else reason for reason in reasons}
    if reasons and not reasons & {"", *STARTING}:
        crashes = reasons == {BACK_OFF} and all(pod.phase == PHASES[PHASE_RUNNING] for pod in current.values())
        symptom = "crash" if crashes else "cannot start"
        reason = f"all pods of the current revision {symptom} ({sorted(reasons)[0]}); new pods are assumed to fail too"
    elif state.details.pod_stuck[list(current)].any() and _was_never_ready(state, row, current):
        crashes, reason = False, "no pod of the current revision has become Ready; assumed to stay that way"
        state.details.pod_stuck[list(current)] = True
    else:
        _note_pull_failures(state, [row for row, pod in current.items() if pod.waiting in PULL_ERRORS])
        return
    ordinals = frozenset(int(state.pod_ordinal[index]) for index in current)
    state.records.get_or_create(FailingTemplates).owners[row] = TemplateFailure(
        revision=owner.revision,
        crashes=crashes,
        ordinals=ordinals if owner.kind == "StatefulSet" and len(current) < len(live) else None,
    )
    subject = owner.subject
    state.notes.append(Note(category=ASSUMED, subject=subject, reason=reason))


def _was_never_ready(state: ClusterState, row: int, pods: Mapping[int, Pod]) -> bool:
    """Return True if nothing shows that the revision of *pods*, of the owner in *row*, has ever been Ready.

    At least one pod must be on a node. A Ready pod in a sibling ReplicaSet with the same pod spec, as after ``kubectl
    rollout restart``, counts as evidence that the revision works.
    """
    owner = state.owners[row]
    bound = [pod for index, pod in pods.items() if state.pod_node[index] != PENDING]
    if owner.kind == "Job" or not bound or any(_was_ready(pod) for pod in bound) or _has_worked(state, row, bound):
        return False
    spec = owner.template.manifest.get("spec")
    siblings = [
        index
        for index, other in enumerate(state.owners)
        if other.parent == owner.parent != NO_OWNER and other.template.manifest.get("spec") == spec
    ]
    return not np.any(state.pod_ready & np.isin(state.pod_owner, siblings))


def _has_worked(state: ClusterState, row: int, pods: Sequence[Pod]) -> bool:
    """Return True if the controller's status shows that *pods* replaced working pods of the same revision.

    A StatefulSet has a single revision both after a completed rolling update and when it is new, so pod age decides.
    """
    owner = state.owners[row]
    if owner.parent != NO_OWNER:
        parent = state.owners[owner.parent]
        return parent.workload.was_available and revision_name(parent) == revision_name(owner)
    workload, created_unix_s = owner.workload, owner.workload.created_unix_s
    if (
        owner.kind != "StatefulSet"
        or created_unix_s is None
        or not workload.current_revision == workload.update_revision != ""
    ):
        return False
    return all(
        pod.created_unix_s is not None and pod.created_unix_s > created_unix_s + REPLACEMENT_AGE_S for pod in pods
    )


def _was_ready(pod: Pod) -> bool:
    """Return True if *pod* is or may have been Ready. A pod that never was has a condition as old as itself."""
    if pod.ready or pod.start_s is None or pod.ready_since_unix_s is None:
        return True
    return pod.ready_since_unix_s > pod.start_s + FIRST_STATUS_S


def _note_pull_failures(state: ClusterState, pods: list[int]) -> None:
    """Record the gap that *pods* cannot pull an image which their siblings have.

    Either the registry no longer has the image, or only one node cannot reach it.
    """
    if pods:
        owner, pod = state.owners[pod_top_owner(state, pods[0])], state.pod_names[pods[0]]
        gap = Gap((ObjectRef(*owner.full_key),), GapReason.FAILED_PULL, pod)
        reason = f"whether new pods can pull the image, which {pod} cannot"
        state.notes.append(Note(category=UNKNOWN, subject=owner.subject, reason=reason, gap=gap))
