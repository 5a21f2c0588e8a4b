"""Propose the update strategy with which a Deployment's rollout needs no surge pod."""

from collections.abc import Sequence
from dataclasses import replace

from gxsim.analysis.fit.placement.replacement_fit import ReplacementFit
from gxsim.analysis.fixes.remediation.changes import set_field
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.replica_trials import find_scaled_owner
from gxsim.analysis.fixes.remediation.safety import check_edit, list_start_conditions
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import PENDING, ClusterState
from gxsim.kube.state.ownership import pods_by_top_owner
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Workload


def propose_for_multi_attach(workload: Workload, pods: int) -> Proposal:
    """Return the fix for one of the *pods* of *workload*, which waits for a volume that another pod holds."""
    has_surge_pod = workload.kind == "Deployment" and workload.replicas == 1 and pods > 1
    if has_surge_pod:
        return _stop_old_pod_first(workload)
    return Proposal(Remedy.OWN_PVC, workload.key)


def offer_strategy(
    proposal: Proposal, state: ClusterState, profile: SchedulerProfile, workloads: Sequence[Workload]
) -> Proposal:
    """Put a strategy without a surge pod before *proposal*, which finds a node for the surge pods of *workloads*.

    That is safe only if each new pod fits in the place of an old one. Otherwise, it turns the stall into an outage.
    """
    if not workloads or any(check_edit(item) or not _fits_in_place(state, profile, item) for item in workloads):
        return proposal
    first, *others = map(_stop_old_pod_first, workloads)
    return replace(first, then=tuple(others), workloads=proposal.workloads).or_else(proposal)


def _stop_old_pod_first(workload: Workload) -> Proposal:
    ref = ObjectRef(*workload.full_key)
    if workload.replicas > 1:
        remedy, downside = Remedy.ALLOW_UNAVAILABLE, "one pod is then missing during a rollout"
        edit = set_field(ref, "spec.strategy.rollingUpdate.maxUnavailable", 1)
    else:
        remedy, downside = Remedy.RECREATE, "it is then down briefly in each rollout"
        edit = set_field(ref, "spec.strategy", {"type": "Recreate"})
    conditions = downside, *list_start_conditions(workload)
    return Proposal(remedy, workload.key, conditions=conditions, edits=() if check_edit(workload) else (edit,))


def _fits_in_place(state: ClusterState, profile: SchedulerProfile, workload: Workload) -> bool:
    row = find_scaled_owner(state, workload.key)
    pods = [] if row is None else pods_by_top_owner(state, [row])[row]
    bound = [pod for pod in pods if state.pod_active[pod] and state.pod_node[pod] != PENDING]
    return bool(bound) and ReplacementFit(state, profile).find_failure(bound[0], workload.template) is None
