"""Faults tied to a pod template, such as a bad release. They affect its pods on every node, including replacements.

If every pod of a revision crashes or cannot pull its image in the snapshot, its replacement pods fail too. Otherwise a
node failure would appear to complete a broken rollout.
"""

import math
from functools import lru_cache

from msgspec import Struct

from gxsim.kube.apiserver.pod_references import missing_configuration
from gxsim.kube.controllers.common.names import revision_name, template_hash
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owner
from gxsim.model.k8s.pod import REVISION_LABEL, PodTemplate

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


class TemplateFailure(Struct, frozen=True, kw_only=True):
    """How the pods of one ``revision`` of an owner fail. For a StatefulSet it may be limited to some ``ordinals``."""

    revision: int
    crashes: bool  # If False, the containers never start because of an image or configuration error.
    ordinals: frozenset[int] | None = None  # None means all.


class FailingTemplates(Struct):
    """State record of the failing revisions, by owner row."""

    owners: dict[int, TemplateFailure] = {}


class FailingReplicas(Struct):
    """Replicas that fail until a fault ends, even if they are replaced.

    Maps the original pod to its current replacement.
    """

    pods: dict[int, int] = {}


def inherit_failures(state: ClusterState, pod: int) -> None:
    """Make the new *pod* fail if its template is known to fail or if it replaces a pod held down by a fault."""
    _inherit_stall(state, pod)
    fail_by_revision(state, pod)
    template = state.template_of(pod)
    if _cannot_start(template) or missing_configuration(state.cluster, template):
        state.details.pod_stuck[pod] = True
    owner = int(state.pod_owner[pod])
    failing = state.records.get_or_create(FailingTemplates).owners.get(owner)
    if failing is None or failing.revision != state.owners[owner].revision:
        return
    if failing.ordinals is not None and int(state.pod_ordinal[pod]) not in failing.ordinals:
        return
    state.details.pod_stuck[pod] = True
    if failing.crashes:
        state.set_crash_loop(pod, CRASHES_AFTER_S)


@lru_cache(maxsize=1)  # Pods of one template are created consecutively.
def _cannot_start(template: PodTemplate) -> bool:
    return bool(template.why_never_ready)


def _inherit_stall(state: ClusterState, pod: int) -> None:
    """Make the new *pod* unresponsive if it replaces a pod whose fault carries over to replacements."""
    owner, replacements = state.pod_owner[pod], state.records.get_or_create(FailingReplicas).pods
    if owner == NO_OWNER or not replacements:
        return
    active = state.pod_active
    first = next(
        (first for first, last in replacements.items() if state.pod_owner[last] == owner and not active[last]), None
    )
    if first is not None:
        replacements[first] = pod
        state.stall(pod, broken=True)
