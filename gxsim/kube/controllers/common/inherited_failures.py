"""Make new pods fail in the same way as their predecessors.

If every pod of a revision crashes or cannot pull its image in the snapshot, its replacement pods fail too. Otherwise a
node failure would appear to complete a broken rollout.
"""

from functools import lru_cache

from msgspec import Struct

from gxsim.kube.apiserver.pod_references import missing_configuration
from gxsim.kube.controllers.common.bad_revisions import CRASHES_AFTER_S, fail_by_revision
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.model.k8s.pod import PodTemplate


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
