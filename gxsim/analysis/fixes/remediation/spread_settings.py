"""Find the Pending pods that a setting of their topology spread would let run, so that they need no new node."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.outcomes import Rescheduling
from gxsim.analysis.fixes.remediation.changes import set_field
from gxsim.analysis.fixes.remediation.patches import honor_taints_patch
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.safety import check_replaceable
from gxsim.kube.controllers.volume.ephemeral_claims import create_trial_pod
from gxsim.kube.scheduler import Decision, Framework, SchedulerProfile
from gxsim.kube.state import ClusterState
from gxsim.kube.state.ownership import pod_workload
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.fit_error import Constraint
from gxsim.util.units import listed

MAX_EDITED = 8  # each of these needs its own edit, so more are named


def propose_settings(
    state: ClusterState, profile: SchedulerProfile, pods: Sequence[int], failed: Nodes
) -> Proposal | None:
    """Return only the settings that let some of the Pending *pods* run while the nodes *failed* are down."""
    _, honoring = try_settings(FitChecker(state, profile).reschedule(failed, pods), profile)
    return propose_honoring(honoring) if honoring else None


def try_settings(after: Rescheduling, profile: SchedulerProfile) -> tuple[list[Decision], dict[str, Workload]]:
    """Return the pods that stay Pending with ``nodeTaintsPolicy: Honor``, and the workloads that this setting helps."""
    pending, honoring = [], {}
    for decision in after.pending:
        workload = _find_workload_to_edit(after.state, decision)
        if workload and _place_honoring_taints(after, decision.pod, profile):
            honoring[workload.key] = workload
        else:
            pending.append(decision)
    return pending, honoring


def propose_honoring(workloads: Mapping[str, Workload]) -> Proposal:
    """Return the step that sets ``nodeTaintsPolicy: Honor`` in the *workloads*."""
    patches = tuple(filter(None, map(honor_taints_patch, workloads.values())))
    names = listed(list(workloads), MAX_EDITED)
    edits = []
    for workload in workloads.values():
        for position, rule in enumerate(workload.template.topology_spread_constraints):
            if rule.when_unsatisfiable == "DoNotSchedule":
                path = f"spec.template.spec.topologySpreadConstraints[{position}].nodeTaintsPolicy"
                edits.append(set_field(ObjectRef(*workload.full_key), path, "Honor"))
    return Proposal(Remedy.HONOR_TAINTS, names, patches=patches, edited=frozenset(workloads), edits=tuple(edits))


def _find_workload_to_edit(state: ClusterState, decision: Decision) -> Workload | None:
    """Return the workload of a Pending pod if it can be edited, and its blocking spread counts tainted nodes."""
    if decision.fit_error is None or Constraint.TOPOLOGY_SPREAD not in decision.fit_error.constraints:
        return None
    workload = pod_workload(state, decision.pod)
    if workload is None or check_replaceable(state, decision.pod, workload):
        return None
    return workload if honor_taints_patch(workload) else None


def _place_honoring_taints(after: Rescheduling, pod: int, profile: SchedulerProfile) -> bool:
    """Bind a copy of the Pending *pod* whose topology spread skips tainted nodes. Return False if it fits nowhere.

    By default, a failed or cordoned node counts as an empty domain
    (kubernetes.io/docs/concepts/scheduling-eviction/topology-spread-constraints).
    """
    state, template = after.state, after.state.template_of(pod)
    rules = tuple(replace(rule, node_taints_policy="Honor") for rule in template.topology_spread_constraints)
    honoring = replace(template, topology_spread_constraints=rules)
    probe = create_trial_pod(state, f"{state.pod_names[pod]}-honoring", honoring)
    framework = Framework(state, profile)
    decision = framework.decide(probe)
    if not decision.scheduled or decision.node in after.nodes:
        return False
    framework.bind(probe, decision.node)
    return True
