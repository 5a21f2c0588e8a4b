"""Find running pods whose replacements admission would reject, for example after a stricter LimitRange."""

from collections import Counter
from collections.abc import Container, Iterator
from typing import Annotated, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.placement.unschedulable import explain_denial
from gxsim.kube.apiserver.pod_security_enforcement import enforced_standard
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.new_defaults import with_defaults
from gxsim.kube.controllers.admission.observed_admission import apply_webhook_mutations
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, pod_workload_key, pod_workload_kind
from gxsim.kube.state.control_plane import QuotaOverrides
from gxsim.model.base.table import Row, TableSchema
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.pod import PodTemplate


class RejectedReplacementRow(Row, frozen=True):
    """Workloads that keep running after the change, but whose new pods admission rejects."""

    workload: Annotated[str, "Kind, namespace and name", "Workload"]
    pods: Annotated[int, "Pods that run and would not be replaced", "Pods"]
    why: Annotated[str, "What rejects new pods", "Why"]


REFUSED_REPLACEMENTS = TableSchema.of(
    RejectedReplacementRow, "refused_replacements", given_by=("gxsim diff", "gxsim whatif")
)


class _Replacement(NamedTuple):
    """A new pod of ``workload``, both as its controller creates it and as it is ``stored`` after mutating webhooks."""

    workload: str
    created: PodTemplate
    stored: PodTemplate


def find_rejected_replacements(state: ClusterState, *, skip: Container[_Replacement] = ()) -> dict[int, Denial]:
    """Return, by pod index, why admission would reject the replacement of each scheduled pod.

    Quota usage is ignored. Replacements in *skip* are not checked.
    """
    if not _has_policies(state):
        return {}
    admission, denials = Admission(state), {}
    for owner, replacement in _replacements_by_owner(state).items():
        if replacement not in skip:
            template = with_defaults(replacement.created, replacement.stored, admission.context)
            if denial := admission.template_denial(state, template, owner):
                denials[owner] = denial
    pods = np.flatnonzero(_replaceable_mask(state) & np.isin(state.pod_owner, list(denials)))
    return {pod: denials[int(state.pod_owner[pod])] for pod in pods.tolist()}


def find_newly_rejected_replacements(old: ClusterState, new: ClusterState) -> Iterator[RejectedReplacementRow]:
    """Yield a ``REFUSED_REPLACEMENTS`` row for each workload whose pods could be replaced in *old* but not in *new*."""
    has_same_policies = _has_policies(new) and _admission_inputs(old) == _admission_inputs(new)
    unchanged = set(_replacements_by_owner(old).values()) if has_same_policies else ()
    rejected = find_rejected_replacements(new, skip=unchanged)
    pods = Counter((_workload_label(new, pod), str(explain_denial(denial))) for pod, denial in rejected.items())
    already_rejected = {_workload_label(old, pod) for pod in (find_rejected_replacements(old) if pods else ())}
    return (
        RejectedReplacementRow(workload=name, pods=count, why=why)
        for (name, why), count in pods.items()
        if name not in already_rejected
    )


def _has_policies(state: ClusterState) -> bool:
    """Return True if the cluster has a LimitRange, a ResourceQuota, Pod Security settings or an orphaned webhook."""
    cluster = state.cluster
    return bool(cluster.limit_ranges or cluster.quotas or cluster.pod_security or _find_orphaned_webhooks(state))


def _find_orphaned_webhooks(state: ClusterState) -> list[str]:
    return [webhook.name for webhook in state.cluster.fail_closed_webhooks if state.cluster.is_orphaned(webhook)]


def _admission_inputs(state: ClusterState) -> tuple[object, ...]:
    """Return everything that admission of a pod template depends on, for comparing two states."""
    cluster, bounds = state.cluster, state.records.get_or_create(QuotaOverrides).hard
    classes = [(priority_class.name, priority_class.manifest) for priority_class in cluster.priority_classes]
    levels = {name: (enforced_standard(cluster, name), shown) for name, shown in cluster.pod_security.items()}
    webhooks = _find_orphaned_webhooks(state)
    return cluster.limit_ranges, cluster.quotas, bounds, classes, cluster.runtime_classes, levels, webhooks


def _replaceable_mask(state: ClusterState) -> NDArray[np.bool_]:
    """Return a mask of the scheduled pods that a controller would replace."""
    return state.pod_active & ~state.pod_static & (state.pod_node != PENDING) & (state.pod_owner != NO_OWNER)


def _replacements_by_owner(state: ClusterState) -> dict[int, _Replacement]:
    """Return the replacement pod that each owner of running pods would create, by owner index."""
    pods = np.flatnonzero(_replaceable_mask(state))
    replacements = {}
    for owner, pod in dict(zip(state.pod_owner[pods].tolist(), pods.tolist(), strict=True)).items():
        template = state.owners[owner].template
        stored = apply_webhook_mutations(state, owner, template)
        replacements[owner] = _Replacement(_workload_label(state, pod), template, stored)
    return replacements


def _workload_label(state: ClusterState, pod: int) -> str:
    return f"{pod_workload_kind(state, pod)} {pod_workload_key(state, pod)}"
