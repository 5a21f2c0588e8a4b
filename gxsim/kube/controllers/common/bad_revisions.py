"""Faults tied to a pod template, such as a bad release. They affect its pods on every node, including replacements."""

import math

from msgspec import Struct

from gxsim.kube.controllers.common.names import REVISION_LABEL, revision_name, template_hash
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owner

WORK, CRASH, NEVER_READY = "work", "crash", "never-ready"  # How the pods of a release behave.
CRASHES_AFTER_S = 1.0  # How long a crash-looping container runs.
REVISION_LABEL_KINDS = ("StatefulSet", "DaemonSet")  # Kinds that own pods of several revisions, told apart by a label.

Revision = tuple[int, str]  # (top-level owner row, template hash)


class CrashingPods(Struct, kw_only=True):
    """An active crash-loop fault, with the ``pods`` it affects and the ``revisions`` whose new pods it will affect."""

    after_s: float
    pods: set[int] = set()
    revisions: set[Revision] = set()

    def add(self, state: ClusterState, pod: int) -> None:
        """Make the containers of *pod* crash after each start."""
        self.pods.add(pod)
        state.set_crash_loop(pod, min(self.after_s, float(state.details.pod_crashes_after_s[pod])))


class BadRevisions(Struct):
    """State record of the crash loops by fault name, and of the behavior of the pods of each bad release."""

    loops: dict[str, list[CrashingPods]] = {}
    releases: dict[Revision, str] = {}

    def end_loop(self, state: ClusterState, fault: str) -> None:
        """End the oldest crash loop of *fault*. Pods that also crash for another reason keep crashing."""
        ended = self.loops[fault].pop(0)
        if not self.loops[fault]:
            del self.loops[fault]
        for pod in (pod for pod in sorted(ended.pods) if state.pod_exists[pod]):
            others = [loop.after_s for loops in self.loops.values() for loop in loops if pod in loop.pods]
            if (revision := pod_revision(state, pod)) and self.releases.get(revision) == CRASH:
                others.append(CRASHES_AFTER_S)
            state.set_crash_loop(pod, min(others, default=math.inf))


def current_revision(state: ClusterState, row: int) -> Revision:
    """Return the revision of the pods that the workload at owner *row* currently creates."""
    owner = state.owners[row]
    return row, _revision_hash(revision_name(owner)) if owner.kind in REVISION_LABEL_KINDS else template_hash(
        owner.template
    )


def pod_revision(state: ClusterState, pod: int) -> Revision | None:
    """Return the revision that *pod* was created from, or None for a bare pod."""
    if state.pod_owner[pod] == NO_OWNER:
        return None
    owner, root = state.owners[state.pod_owner[pod]], pod_top_owner(state, pod)
    if owner.kind == "ReplicaSet":
        return root, template_hash(owner.template)
    label = state.template_of(pod).labels.get(REVISION_LABEL)
    return (
        (root, _revision_hash(label)) if label and owner.kind in REVISION_LABEL_KINDS else current_revision(state, root)
    )


def _revision_hash(revision: str) -> str:
    """Strip the StatefulSet name prefix from a revision name."""
    return revision.rpartition("-")[2]


def fail_by_revision(state: ClusterState, pod: int) -> None:
    """Make the new *pod* crash or never become Ready if a fault or bad release targets its revision."""
    bad = state.records.get_or_create(BadRevisions)
    revision = pod_revision(state, pod) if bad.loops or bad.releases else None
    if revision is None:
        return
    if bad.releases.get(revision) == CRASH:
        state.details.pod_stuck[pod] = True  # It crashes before it serves requests.
        state.set_crash_loop(pod, CRASHES_AFTER_S)
    elif bad.releases.get(revision) == NEVER_READY:
        state.stall(pod, broken=True)
    for loop in (loop for loops in bad.loops.values() for loop in loops if revision in loop.revisions):
        loop.add(state, pod)
