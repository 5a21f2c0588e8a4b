"""Propose what starts a pod that is on a node but not Ready. Start with ``propose_for_unready``."""

from gxsim.analysis.base.state.reported_trouble import describe_next_step
from gxsim.analysis.base.state.unready_pods import (
    describe_exceeded_limit,
    explain_unready,
    find_container,
    find_missing_dependency,
    find_reported_pod,
)
from gxsim.analysis.fixes.remediation.causes import Unschedulable
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.rollout_settings import propose_for_multi_attach
from gxsim.analysis.fixes.remediation.scheduling import propose_for_outdated_pod, propose_for_unschedulable
from gxsim.kube.apiserver.pod_references import ACCOUNT, find_absent_references
from gxsim.kube.controllers.volume.attach_detach import VolumeHolders
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, pod_top_owner, pod_workload_key
from gxsim.kube.state.control_plane import BrokenComponents
from gxsim.kube.state.ownership import pods_by_top_owner
from gxsim.loader.case import Case
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.lookup import is_withdrawn_image
from gxsim.model.k8s.pod import Pod
from gxsim.model.k8s.status_reports import CLUSTER_OPERATOR
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.util.sentences import Command, Sentence, kubectl_command
from gxsim.util.units import human_duration, listed

MAX_NAMES = 3


def propose_for_unready(state: ClusterState, case: Case, pod: int, reported: Pod | None = None) -> Proposal | None:
    """Return the fix for the cause of the unready *pod*, or else the command that shows it.

    Pass the pod as it is *reported* if its node is not in the input. Return None if the snapshot does not report it, so
    that there is nothing to read, and its image is not the cause.
    """
    name, row = pod_workload_key(state, pod), pod_top_owner(state, pod)
    is_pending = reported is None and state.pod_node[pod] == PENDING
    if is_pending and (error := Framework(state, case.profile).decide(pod).fit_error):
        return propose_for_unschedulable(Unschedulable.of_pod(state, pod, error), state, case.model)
    if state.details.pod_stuck[pod] and (deletion := propose_for_outdated_pod(state, pod)):
        return deletion
    reported = reported or find_reported_pod(state, pod)
    if reported is None:
        template, node = state.template_of(pod), int(state.pod_node[pod])
        image = None if is_pending else state.records.read(Images).unpullable(state, template, node)
        return Proposal(Remedy.LOAD_IMAGE, name, {"image": image.image}) if image else None
    if reason := explain_unready(state, reported):
        return _propose_for_reason(reason, state, case, pod, reported)
    if row != NO_OWNER and reported.template.claims and reported.node_name and not state.pod_running[pod]:
        running = (state.pod_active & state.pod_running).nonzero()[0].tolist()
        if VolumeHolders(state, running).take(pod) is not None:
            return propose_for_multi_attach(state.owners[row].workload, len(pods_by_top_owner(state)[row]))
    return _after_dependency(propose_reading_events(reported, name), state, case, pod)


def propose_for_broken_components(state: ClusterState, case: Case) -> Proposal | None:
    """Return the first step to repair a control-plane component that the snapshot shows as broken, if there is one."""
    broken = state.records.read(BrokenComponents)
    for name in sorted(broken.stopped or broken.pods):
        for pod in broken.pods.get(name, {}).values():
            return propose_for_unready(state, case, pod.row)
        for report in state.cluster.status_reports:
            if (report.kind, report.name) == (CLUSTER_OPERATOR, name):
                return Proposal.from_text(describe_next_step(report), ObjectRef(*report.full_key))
    return None


def propose_reading_events(pod: Pod, name: str) -> Proposal:
    """Return the command that shows why *pod*, of the workload *name*, is not Ready."""
    return Proposal(Remedy.READ_EVENTS, name, {"command": _build_describe_command(pod)})


def _build_describe_command(pod: Pod) -> Sentence:
    return Sentence(kubectl_command("describe", "pod", pod.name, namespace=pod.template.namespace))


def _propose_for_reason(reason: Reason, state: ClusterState, case: Case, pod: int, reported: Pod) -> Proposal | None:
    name = pod_workload_key(state, pod)
    match reason.code:
        case ReasonCode.PLUGIN_NOT_READY:
            return propose_for_unready(state, case, reason.details["plugin"])
        case ReasonCode.NO_CSI_DRIVER:
            return Proposal(Remedy.NODE_PLUGIN, name, {"driver": reason.object, "node": reported.node_name})
        case ReasonCode.CANNOT_PULL:
            remedy = Remedy.WITHDRAWN_IMAGE if is_withdrawn_image(reason.details["image"]) else Remedy.IMAGE
            details = {"image": reason.details["image"], "command": _build_describe_command(reported)}
            return Proposal(remedy, name, details)
        case ReasonCode.CANNOT_CONFIGURE:
            return _propose_configuration(state, reported, name)
        case ReasonCode.KEEPS_EXITING:
            details = {"command": Sentence(build_logs_command(reported))}
            reading = Proposal(Remedy.READ_LOGS, name, details, hint=_suspect_liveness_probe(reported))
            return _after_dependency(reading, state, case, pod)
    return propose_for_oom_kill(reported, name)


def _after_dependency(reading: Proposal, state: ClusterState, case: Case, pod: int) -> Proposal:
    """Put a Service that *pod* calls, and that is down too, before *reading* its logs or events."""
    service = find_missing_dependency(state, case.model, pod)
    return (
        Proposal(Remedy.DEPENDENCY_FIRST, reading.name, {**reading.details, "service": service}) if service else reading
    )


def _propose_configuration(state: ClusterState, pod: Pod, name: str) -> Proposal:
    """Name the Secrets and ConfigMaps that *pod* may lack. An input without them does not show that they are absent."""
    references = (item for item in find_absent_references(state.cluster, pod.template) if item.kind != ACCOUNT)
    objects = list(dict.fromkeys(f"{item.kind} {item.namespace}/{item.name}" for item in references))
    if not objects:
        return propose_reading_events(pod, name)
    details = {"objects": listed(objects, MAX_NAMES), "command": _build_describe_command(pod)}
    return Proposal(Remedy.CONFIGURATION, name, details)


def _suspect_liveness_probe(pod: Pod) -> str:
    """Point to the liveness probe of the container that restarts, if its last run ended when that would kill it."""
    container = find_container(pod, pod.restarted_container)
    probe = container.liveness_probe if container and not container.startup_probe else None
    if probe is None or pod.last_run_s is None:
        return ""
    earliest_s = probe.initial_delay_s + (probe.failure_threshold - 1) * probe.period_s
    latest_s = earliest_s + probe.period_s + probe.timeout_s
    grace_s = probe.termination_grace_period_s or pod.template.termination_grace_period_s
    # A container either stops when it is asked to, or is killed after its grace period.
    if not any(earliest_s <= pod.last_run_s - stop_s <= latest_s for stop_s in (0.0, grace_s)):
        return ""
    return (
        f"Its last run ended after {human_duration(pod.last_run_s)}, just when a failing liveness probe would kill it. "
        "If it is only slow to start, add a startupProbe"
    )


def propose_for_oom_kill(pod: Pod, name: str) -> Proposal:
    """Return the fix for the OOMKilled container of *pod*. It has no value, since nothing shows how much that needs."""
    limit = describe_exceeded_limit(pod)
    details = {"container": pod.oom_killed_container, "limit": limit}
    return Proposal(Remedy.OOM_LIMIT if limit else Remedy.OOM_REQUEST, name, details)


def build_logs_command(pod: Pod) -> Command:
    """Build the command that shows the last run of the container that restarts. The default one may have none."""
    container = ("-c", pod.restarted_container) if pod.restarted_container else ("--all-containers",)
    return kubectl_command("logs", "--previous", pod.name, *container, namespace=pod.template.namespace)
