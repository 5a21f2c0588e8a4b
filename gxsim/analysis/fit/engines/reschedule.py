"""Evict the pods of failed or drained nodes in a copy of the state, and schedule their replacements."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from gxsim.analysis.fit.displaced_pods import (
    NodeDisruption,
    list_eviction_waves,
    list_reschedulable_pods,
    repels_beyond_node,
)
from gxsim.analysis.fit.outcomes import Rescheduling
from gxsim.analysis.fit.placer import Rescheduler
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE
from gxsim.kube.scheduler import DEFAULT_PROFILE, SchedulerProfile, trial_state
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.util.rng import Streams


def simulate_rescheduling(
    state: ClusterState,
    nodes: Iterable[int],
    profile: SchedulerProfile = DEFAULT_PROFILE,
    *,
    disruption: NodeDisruption = NodeDisruption.FAILOVER,
    moving: Sequence[int] | None = None,
    ties: Streams | None = None,
    decided: Mapping[int, int] | None = None,
    by_priority: bool = True,
) -> Rescheduling:
    """Evict the pods of the given nodes and schedule their replacements, in a copy of the state.

    Pods that are evicted together are scheduled in queue order. ``decided`` has the new nodes of the first pods in the
    queue, if a trial has found them. For the other arguments, see ``FitChecker.reschedule``.
    """
    unavailable = tuple(nodes)
    affected = pods_on_nodes(state, unavailable)
    if moving is None:
        moving = list_reschedulable_pods(state, unavailable, disruption)
    replaced = set(moving)

    trial = trial_state(state)
    for node in unavailable:
        trial.cordon(node)
        trial.allocatable[node] = 0  # or pods that tolerate everything would move there
        trial.taint(node, replace(UNREACHABLE, effect="NoSchedule"))
        trial.taint(node, UNREACHABLE)
    rescheduler = Rescheduler(trial, profile, () if disruption is NodeDisruption.DRAIN else unavailable, ties)
    rescheduler.decided.update(decided or {})
    for pods in list_eviction_waves(state, unavailable, moving, disruption):
        for pod in pods:
            if trial.pod_exists[pod]:  # an earlier wave may have preempted it
                rescheduler.evict(pod, is_replaced=pod in replaced)
        if not by_priority:
            rescheduler.schedule_arrivals()
        rescheduler.schedule()
    drop_terminating(trial, moving)
    trial.allocatable[list(unavailable)] = state.allocatable[list(unavailable)]
    return Rescheduling(
        state=trial,
        nodes=unavailable,
        affected_count=len(affected),
        staying_count=len(affected) - len(moving),
        moved=tuple((pod, replacement) for pod, replacement in rescheduler.placed.items() if pod in replaced),
        pending=tuple(rescheduler.pending),
        preemptors=tuple(rescheduler.preemptors),
    )


def drop_terminating(state: ClusterState, pods: Iterable[int]) -> None:
    """Delete replaced *pods* so that callers do not count them twice, unless they keep pods off other nodes."""
    nodes = NodeTable(state)
    for pod in pods:
        if state.pod_exists[pod] and not repels_beyond_node(state.template_of(pod), nodes):
            state.delete(pod, keep_claims=True)
