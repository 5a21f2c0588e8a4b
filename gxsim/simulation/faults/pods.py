"""Faults of pods and their containers."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from gxsim.kube.controllers.common.bad_revisions import (
    BadRevisions,
    CrashingPods,
    FailingReplicas,
    current_revision,
    pod_revision,
)
from gxsim.kube.controllers.common.deletion import delete_pod
from gxsim.kube.state.columns import EXIT_KILLED
from gxsim.model.base.fields import spec
from gxsim.model.spec.fault import Fault, FaultEffect
from gxsim.simulation.faults.kinds import FaultContext, FaultKind
from gxsim.simulation.faults.targets import select_owners, selects_pods


@dataclass(frozen=True, slots=True, kw_only=True)
class PodKill:
    grace_period_seconds: float | None = spec(None, doc="Termination grace period. Defaults to the pod's own", ge=0)


def kill_pod(context: FaultContext, pod: int) -> None:
    delete_pod(context.state, pod, context.now, context.parameters.grace_period_seconds)


def crash_pod(context: FaultContext, pod: int) -> None:
    """Kill the containers of *pod* if they are running. The Pod object is not deleted."""
    if context.state.pod_running[pod]:
        context.state.crash(pod, EXIT_KILLED)


@dataclass(frozen=True, slots=True, kw_only=True)
class PodFailure:
    successors: bool = spec(False, doc="Whether replacement pods fail too")


def begin_pod_failure(context: FaultContext, pod: int) -> None:
    """Make *pod* stop serving until the fault ends. Restarts do not help.

    Chaos Mesh does this by replacing the container images (controllers/chaosimpl/podchaos/podfailure/impl.go).
    """
    context.state.stall(pod, broken=True)
    if context.parameters.successors:
        context.state.records.get_or_create(FailingReplicas).pods[pod] = pod


def end_pod_failure(context: FaultContext, pod: int) -> None:
    """Restore the image of *pod*, which restarts its containers. They start at once, without a crash back-off.

    Source: getStableKey in kubernetes pkg/kubelet/kuberuntime/helpers.go.
    """
    state = context.state
    pod = state.records.get_or_create(FailingReplicas).pods.pop(pod, pod)
    state.unstall(pod, broken=True)
    if not state.pod_exists[pod]:
        return
    if state.pod_running[pod]:
        state.crash(pod, EXIT_KILLED)
        state.count_exits(pod, 0, context.now)
    elif state.details.pod_exits[pod]:
        state.count_exits(pod, 1, context.now)


@dataclass(frozen=True, slots=True, kw_only=True)
class CrashLoop:
    after_seconds: float = spec(1.0, doc="Time that the containers run before each crash", ge=0)
    successors: bool = spec(
        True,
        doc="Whether new pods from the same template crash too. Ignored when selecting by pod, node, field, "
        "leader or mode",
    )


def begin_crash_loop(context: FaultContext, pods: Sequence[int]) -> None:
    """Make *pods* crash-loop. If the fault selects whole workloads, new pods of their templates do too."""
    state, loop = context.state, CrashingPods(after_s=context.parameters.after_seconds)
    if context.parameters.successors and _selects_templates(context.fault):
        loop.revisions.update(current_revision(state, owner) for owner in select_owners(state, context.fault.selector))
        loop.revisions.update(filter(None, (pod_revision(state, pod) for pod in pods)))
    loops = state.records.get_or_create(BadRevisions).loops
    loops.setdefault(context.fault.name, []).append(loop)
    for pod in pods:
        loop.add(state, pod)
        crash_pod(context, pod)


def end_crash_loop(context: FaultContext, _: Sequence[int]) -> None:
    context.state.records.get_or_create(BadRevisions).end_loop(context.state, context.fault.name)


def _selects_templates(fault: Fault) -> bool:
    """Return True if *fault* selects all pods of some workloads, regardless of pod names, nodes and leaders."""
    selector = fault.selector
    is_narrow = selector.pods or selector.nodes or selector.node_selectors or selector.field_selectors
    return fault.mode == "all" and selects_pods(selector) and not (is_narrow or selector.leader_of)


_pod_fault = partial(FaultKind, kind="PodChaos", targets="pods", effect=FaultEffect.FAILS_PODS)
KINDS = (
    _pod_fault(
        action="pod-kill",
        aliases=("pod-delete",),
        effect=FaultEffect.DELETES_PODS,
        by_operator=True,
        begins="{t}: deleted",
        parameters=PodKill,
        begin=kill_pod,
    ),
    _pod_fault(
        action="pod-failure",
        begins="{t}: stopped responding",
        ends="{t}: fault ended",
        parameters=PodFailure,
        begin=begin_pod_failure,
        end=end_pod_failure,
    ),
    _pod_fault(
        action="pod-unresponsive",
        aliases=("unresponsive",),
        begins="{t}: hung",
        ends="{t}: fault ended",
        begin=lambda context, pod: context.state.stall(pod),  # its containers keep running
        end=lambda context, pod: context.state.unstall(pod),
    ),
    _pod_fault(
        action="container-kill",
        begins="{t}: containers killed",
        begin=crash_pod,
    ),
    _pod_fault(
        action="crash-loop",
        begins="{t}: crash loop started",
        ends="{t}: crash loop ended",
        parameters=CrashLoop,
        begin=begin_crash_loop,
        end=end_crash_loop,
        together=True,
        without_targets=True,
    ),
)
