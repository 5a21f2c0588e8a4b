"""Propose to delete a StatefulSet's pod that is stuck on an old template.

The controller does not replace a pod that is not Ready, even once the template is repaired. See "Forced rollback" in
kubernetes.io/docs/concepts/workloads/controllers/statefulset.
"""

from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.remediation.safety import ERASES_DATA, check_ephemeral_data, list_start_conditions
from gxsim.kube.controllers.volume.ephemeral_claims import create_trial_pod
from gxsim.kube.controllers.workloads.stateful_set import new_stateful_set_pod
from gxsim.kube.scheduler import Framework, trial_state
from gxsim.kube.state import PENDING, READY, ClusterState, pod_workload_key, pod_workload_kind
from gxsim.kube.state.ownership import active_pods_of
from gxsim.loader.objects.pod_owners import REVISION_LABEL
from gxsim.util.sentences import kubectl_command


def propose_for_outdated_pod(state: ClusterState, pod: int) -> Proposal | None:
    """Return the deletion of the unready *pod* if its replacement gets a newer template that is not known to fail."""
    node, template = int(state.pod_node[pod]), state.template_of(pod)
    if pod_workload_kind(state, pod) != "StatefulSet" or state.pod_terminating[pod]:
        return None
    if node != PENDING and state.node_ready[node] != READY:
        return None
    owner, ordinal, name = int(state.pod_owner[pod]), int(state.pod_ordinal[pod]), state.pod_names[pod]
    others = [other for other in active_pods_of(state, owner).tolist() if other != pod]
    replacement = new_stateful_set_pod(state, owner, ordinal, others).template
    revision = replacement.labels.get(REVISION_LABEL)
    if not state.owners[owner].workload.update_revision or template.labels.get(REVISION_LABEL) in (None, revision):
        return None
    updated = [other for other in others if state.template_of(other).labels.get(REVISION_LABEL) == revision]
    if not state.pod_ready[updated].all():
        return None
    trial = trial_state(state)
    trial.delete(pod)
    new_pod = create_trial_pod(trial, name, replacement, owner=owner, ordinal=ordinal)
    if not Framework(trial).decide(new_pod).scheduled:
        return None
    erases_data = node != PENDING and check_ephemeral_data(state, pod) is not None
    return Proposal(
        Remedy.OUTDATED_POD,
        pod_workload_key(state, pod),
        {"pod": name},
        conditions=list_start_conditions(state.owners[owner].workload),
        hint=ERASES_DATA if erases_data else "",
        commands=(kubectl_command("delete", "pod", name, namespace=template.namespace),),
        is_destructive=erases_data,
    )
