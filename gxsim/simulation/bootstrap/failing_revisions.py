"""Which revisions of a snapshot's workloads have no pod that can run or was ever Ready: nor will those that follow."""

from collections.abc import Mapping, Sequence

import numpy as np

from gxsim.kube.controllers.common.inherited_failures import Failing, FailingTemplates
from gxsim.kube.controllers.common.names import REVISION_LABEL, revision_name
from gxsim.kube.state import NO_OWNER, PENDING, PHASE_RUNNING, PHASES, ClusterState, root_of
from gxsim.model.base.notes import ABOUT_START_UPS, ASSUMED, Note
from gxsim.model.k8s.cluster import CONFIGURING_KINDS
from gxsim.model.k8s.pod import BACK_OFF, STARTING, UNCONFIGURED, Pod
from gxsim.simulation.bootstrap.snapshot import is_looping, just_runs

UNPULLED = ("ErrImagePull", "ImagePullBackOff")  # pkg/kubelet/images/types.go
LATER_S = 300.0  # after its StatefulSet: a pod that is not the first of its ordinal
AT_ONCE_S = 2.0  # within which the kubelet first reports a pod, as not Ready


def restore_failing(state: ClusterState, row: int, pods: Mapping[int, Pod]) -> None:
    """Take note if no pod of the present template of the owner in *row* can run; *pods* are its own, by row.

    Kubernetes cannot know that, but an operator does: a new pod has the same image and configuration. Nor does a new
    revision work of which no pod has been Ready, although one has had longer than those before it took.
    """
    if all(map(just_runs, pods.values())) and not any(pod.waiting for pod in pods.values()):
        return
    owner = state.owners[row]
    live = {index: pod for index, pod in pods.items() if state.pod_phase[index] <= PHASE_RUNNING}
    labels = {index: pod.template.labels.get(REVISION_LABEL) for index, pod in live.items()}
    # ReplicaSets have one revision alone, and their pods no such label.
    same = {index: pod for index, pod in live.items() if not labels[index] or labels[index] == revision_name(owner)}
    if not same:
        return
    reasons = {BACK_OFF if is_looping(state, pod) else pod.waiting for pod in same.values()}
    if state.cluster.applied_kinds & CONFIGURING_KINDS:
        reasons = {"" if reason == UNCONFIGURED else reason for reason in reasons}
    if reasons and not reasons & {"", *STARTING}:
        crashes = reasons == {BACK_OFF} and all(pod.phase == PHASES[PHASE_RUNNING] for pod in same.values())
        what = "crash" if crashes else "cannot start"
        reason = f"all pods of the current revision {what} ({sorted(reasons)[0]}); new pods are assumed to fail too"
    elif state.details.pod_stuck[list(same)].any() and _is_unseen(state, row, same):
        crashes, reason = False, "no pod of the current revision has become Ready; assumed to stay that way"
        state.details.pod_stuck[list(same)] = True
    else:
        _note_unpulled(state, [row for row, pod in same.items() if pod.waiting in UNPULLED])
        return
    ordinals = frozenset(int(state.pod_ordinal[index]) for index in same)
    state.records.take(FailingTemplates).owners[row] = Failing(
        revision=owner.revision,
        crashes=crashes,
        ordinals=ordinals if owner.kind == "StatefulSet" and len(same) < len(live) else None,
    )
    subject = owner.subject
    state.notes.append(Note(category=ASSUMED, subject=subject, reason=reason))


def _is_unseen(state: ClusterState, row: int, pods: Mapping[int, Pod]) -> bool:
    """Whether *pods*, all of one revision of the owner in *row*, are on nodes and none was ever Ready.

    A ReplicaSet of the same Deployment whose pods are the same but for labels and annotations, as after ``kubectl
    rollout restart``, shows that they get there.
    """
    owner = state.owners[row]
    bound = [pod for index, pod in pods.items() if state.pod_node[index] != PENDING]
    if owner.kind == "Job" or not bound or any(_was_ready(pod) for pod in bound) or _has_worked(state, row, bound):
        return False
    spec = owner.template.manifest.get("spec")
    alike = [
        index
        for index, other in enumerate(state.owners)
        if other.parent == owner.parent != NO_OWNER and other.template.manifest.get("spec") == spec
    ]
    return not np.any(state.pod_ready & np.isin(state.pod_owner, alike))


def _has_worked(state: ClusterState, row: int, pods: Sequence[Pod]) -> bool:
    """Whether the status of its controller shows that *pods* took the place of others of their revision.

    A StatefulSet has one revision when a rolling update is complete, and also when it is new, with its first pods.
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
    return all(pod.created_unix_s is not None and pod.created_unix_s > created_unix_s + LATER_S for pod in pods)


def _was_ready(pod: Pod) -> bool:
    """Whether *pod* is or was Ready, or does not show it: the condition of others is as old as the pod."""
    if pod.ready or pod.start_s is None or pod.ready_since_unix_s is None:
        return True
    return pod.ready_since_unix_s > pod.start_s + AT_ONCE_S


def _note_unpulled(state: ClusterState, pods: list[int]) -> None:
    """Say that new pods are taken to start although *pods* of their template cannot pull an image that others have.

    The registry may lack it by now, or one node alone may not reach it.
    """
    if pods:
        subject = state.owners[root_of(state, pods[0])].subject
        reason = f"new pods are assumed to start, although {state.pod_names[pods[0]]} cannot pull its image"
        state.notes.append(Note(category=ASSUMED, subject=subject, reason=reason, about=ABOUT_START_UPS))
