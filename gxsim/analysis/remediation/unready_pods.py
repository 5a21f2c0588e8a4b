"""Propose what starts a pod that is on a node but not Ready. Start with ``propose_for_unready``."""

from gxsim.analysis.remediation.causes import Unschedulable
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.remediation.rollout_settings import propose_for_multi_attach
from gxsim.analysis.remediation.scheduling import propose_for_unschedulable
from gxsim.analysis.state.unready_pods import (
    describe_exceeded_limit,
    explain_unready,
    find_missing_dependency,
    find_reported_pod,
)
from gxsim.kube.controllers.volume.attach_detach import VolumeHolders
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, pod_top_owner, pod_workload_key
from gxsim.loader.case import Case
from gxsim.model.k8s.pod import Pod
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.util.sentences import Command, Sentence, kubectl_command


def propose_for_unready(state: ClusterState, case: Case, pod: int, reported: Pod | None = None) -> Proposal | None:
    """Return the fix for the cause of the unready *pod*, or else the command that shows it.

    Pass the pod as it is *reported* if its node is not in the input. Return None if the snapshot does not report it, so
    that there is nothing to read.
    """
    name, row = pod_workload_key(state, pod), pod_top_owner(state, pod)
    is_pending = reported is None and state.pod_node[pod] == PENDING
    if is_pending and (error := Framework(state, case.profile).decide(pod).fit_error):
        return propose_for_unschedulable(Unschedulable.of_pod(state, pod, error), state, case.model)
    reported = reported or find_reported_pod(state, pod)
    if reported is None:
        return None
    if reason := explain_unready(state, reported):
        return _propose_for_reason(reason, state, case, pod, reported)
    if row != NO_OWNER and reported.template.claims and reported.node_name and not state.pod_running[pod]:
        running = (state.pod_active & state.pod_running).nonzero()[0].tolist()
        if VolumeHolders(state, running).take(pod) is not None:
            return propose_for_multi_attach(state.owners[row].workload)
    command = kubectl_command("describe", "pod", reported.name, namespace=reported.template.namespace)
    return Proposal(Remedy.READ_EVENTS, name, {"command": Sentence(command)})


def _propose_for_reason(reason: Reason, state: ClusterState, case: Case, pod: int, reported: Pod) -> Proposal | None:
    name = pod_workload_key(state, pod)
    if reason.code is ReasonCode.PLUGIN_NOT_READY:
        return propose_for_unready(state, case, reason.details["plugin"])
    if reason.code is ReasonCode.NO_CSI_DRIVER:
        return Proposal(Remedy.NODE_PLUGIN, name, {"driver": reason.object, "node": reported.node_name})
    if reason.code is not ReasonCode.KEEPS_EXITING:
        return propose_for_oom_kill(reported, name)
    details = {"command": Sentence(build_logs_command(reported))}
    if service := find_missing_dependency(state, case.model, pod):
        return Proposal(Remedy.DEPENDENCY_FIRST, name, {**details, "service": service})
    return Proposal(Remedy.READ_LOGS, name, details)


def propose_for_oom_kill(pod: Pod, name: str) -> Proposal:
    """Return the fix for the OOMKilled container of *pod*. It has no value, since nothing shows how much that needs."""
    limit = describe_exceeded_limit(pod)
    details = {"container": pod.oom_killed_container, "limit": limit}
    return Proposal(Remedy.OOM_LIMIT if limit else Remedy.OOM_REQUEST, name, details)


def build_logs_command(pod: Pod) -> Command:
    """Build the command that shows the last run of the container that restarts. The default one may have none."""
    container = ("-c", pod.restarted_container) if pod.restarted_container else ("--all-containers",)
    return kubectl_command("logs", "--previous", pod.name, *container, namespace=pod.template.namespace)
