"""Reschedule the pods of failed nodes in other orders of arrival, without a simulation."""

from collections.abc import Collection, Sequence

from gxsim.analysis.runs.parallel import Nodes
from gxsim.analysis.runs.reschedule import (
    NodeDisruption,
    list_eviction_waves,
    list_reschedulable_pods,
    pending_despite_pools,
    simulate_rescheduling,
)
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.util.rng import Streams

ORDERS_WITH_POOLS = 4  # if pools add nodes for the pods of so many orders, they would for those of any other


def draw_arrivals(
    state: ClusterState, nodes: Nodes, moving: Sequence[int], streams: Streams, last: int | None = None
) -> list[int]:
    """Shuffle the pods *moving* off *nodes*, and put the pod *last* at the end.

    Those that tolerate the failure for longer still come later.
    """
    draws = streams.draw("capacity/arrival", state.pod_draw_key[list(moving)])
    shuffled = [moving[index] for index in draws.argsort().tolist()]
    shuffled.sort(key=lambda pod: pod == last)
    waves, displaced = list_eviction_waves(state, nodes, shuffled, NodeDisruption.FAILURE), set(shuffled)
    return [pod for wave in waves for pod in wave if pod in displaced]


def can_strand_pod(
    state: ClusterState, profile: SchedulerProfile, nodes: Nodes, orders: int, stranded: Collection[str]
) -> bool:
    """Return True if one of so many *orders* leaves a pod without a node, beyond the workloads that are *stranded*."""
    moving = list_reschedulable_pods(state, nodes)
    if len(set(state.pod_template[moving].tolist())) < 2:  # equal pods have only one order
        return False
    awaits_pool = 0
    for order in range(1, orders):
        streams = Streams(order)
        arrivals = draw_arrivals(state, nodes, moving, streams)
        after = simulate_rescheduling(state, nodes, profile, moving=arrivals, ties=streams, by_priority=False)
        pending = {pod_workload_key(after.state, decision.pod) for decision in after.pending}
        if not pending.difference(stranded):
            continue
        refused = {pod_workload_key(after.state, decision.pod) for decision in pending_despite_pools(after, profile)}
        if refused.difference(stranded):
            return True
        awaits_pool += 1
        if awaits_pool == ORDERS_WITH_POOLS:
            break
    return False
