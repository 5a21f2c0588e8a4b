"""Explain a pod that cannot serve for a reason outside it: its node or the scheduler is down, or its deletion hangs."""

from typing import NamedTuple

from gxsim.analysis.fit.displaced_pods import NodeDisruption, rescheduling_blocker
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.remediation.unready_pods import propose_for_broken_components, propose_reading_events
from gxsim.kube.state import PENDING, READY, ClusterState, pod_workload_key
from gxsim.kube.state.records import CONTROLLERS, SCHEDULER
from gxsim.loader.case import Case
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.reasons.broken_components import explain_stopped_component

NODE_NOT_READY, TERMINATING, NOT_SCHEDULED = "NodeNotReady", "Terminating", "NotScheduled"


class StrandedPod(NamedTuple):
    """The ``status`` of a pod, its ``cause``, and the ``repair``."""

    status: str
    cause: Reason
    repair: Proposal | None


def explain_stranded(state: ClusterState, case: Case, pod: int) -> StrandedPod | None:
    """Return what holds *pod* up, or None if it is none of the reasons that this module knows."""
    node = int(state.pod_node[pod])
    if node == PENDING and not state.pod_terminating[pod]:
        stopped = explain_stopped_component(state, [SCHEDULER])
        return StrandedPod(NOT_SCHEDULED, stopped, propose_for_broken_components(state, case)) if stopped else None
    if node != PENDING and state.node_ready[node] != READY:
        return _explain_failed_node(state, case, pod, node)
    if state.pod_terminating[pod]:
        reading = propose_reading_events(state.cluster.pods[pod], pod_workload_key(state, pod))
        return StrandedPod(TERMINATING, Reason(ReasonCode.DELETION_HELD), reading)
    return None


def _explain_failed_node(state: ClusterState, case: Case, pod: int, node: int) -> StrandedPod:
    name, workload = state.nodes[node].name, pod_workload_key(state, pod)
    status = TERMINATING if state.pod_terminating[pod] else NODE_NOT_READY
    cause = Reason(ReasonCode.NODE_IS_NOT_READY, name)
    repair = Proposal.from_text(f"Repair node {name}", ObjectRef("Node", "", name))
    if stopped := explain_stopped_component(state, [CONTROLLERS, SCHEDULER]):
        return StrandedPod(status, cause.also(stopped), propose_for_broken_components(state, case))
    blocker = rescheduling_blocker(state, pod, [node], NodeDisruption.FAILURE)
    if blocker is None:
        return StrandedPod(status, cause.also(Reason(ReasonCode.REPLACED_ON_EVICTION)), repair)
    if blocker.code is ReasonCode.STUCK_TERMINATING:
        releasing = Proposal(Remedy.OUT_OF_SERVICE, workload, {"nodes": name})
        return StrandedPod(status, cause.also(Reason(ReasonCode.REPLACEMENT_WAITS_FOR_NODE)), releasing)
    return StrandedPod(status, cause.also(blocker.wrap(ReasonCode.CANNOT_MOVE_BECAUSE)), repair)
