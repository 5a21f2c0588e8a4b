"""Predict which nodes the autoscalers remove if nothing else changes, and why they keep the others."""

from collections.abc import Iterator, Sequence

import numpy as np

from gxsim.kube.node_pools import consolidation, group_scale_down, settling
from gxsim.kube.node_pools.capacity import pool_members
from gxsim.kube.node_pools.disruption import Blocker, KeepCause, NodeDecision, Scope
from gxsim.kube.node_pools.scale_up import is_running
from gxsim.kube.scheduler import DEFAULT_PROFILE, SchedulerProfile
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import NodeAutoscaler, Scaler, find_pool

POLICIES = {Scaler.KARPENTER: settling.decide, Scaler.CLUSTER_AUTOSCALER: group_scale_down.decide}
MAX_TRIALS = 64  # nodes per autoscaler whose pods are tried on other nodes
# The last version in which system pods keep their node however old they are.
_DEFAULT_AUTOSCALER = NodeAutoscaler(scaler=Scaler.CLUSTER_AUTOSCALER, version=(1, 32))


def plan_scale_down(state: ClusterState, profile: SchedulerProfile = DEFAULT_PROFILE) -> list[NodeDecision]:
    """Return the decision on each node of *state*, by row. The nodes that are removed can all go together."""
    pools, decisions = state.cluster.node_pools, dict[int, NodeDecision]()
    scope = Scope(range(len(state.nodes)), MAX_TRIALS, state.cluster.taken_unix_s)
    for scaler, decide in POLICIES.items():
        scaled = [pool for pool in pools if pool.scaler is scaler]
        if scaled and scaled[0].autoscaler and is_running(state, scaled[0].autoscaler):
            decisions |= {decision.node: decision for decision in decide(state, scaled, profile, scope)}
            continue
        for pool in scaled:
            for node in pool_members(state, pool):
                decisions[node] = NodeDecision(node=node, pool=pool, blockers=(Blocker(KeepCause.AUTOSCALER_DOWN),))
    unmanaged = (Blocker(KeepCause.NOT_AUTOSCALED),)
    return [
        decisions.get(node) or NodeDecision(node=node, pool=find_pool(pools, state.nodes[node]), blockers=unmanaged)
        for node in np.flatnonzero(state.node_exists).tolist()
    ]


def list_settled_nodes(state: ClusterState, decisions: Sequence[NodeDecision]) -> list[Node]:
    """List the nodes that *decisions* keep, and the replacements of the others."""
    kept = [state.nodes[decision.node] for decision in decisions if decision.blockers]
    new = {
        decision.merged or decision.node: decision.replacement.node for decision in decisions if decision.replacement
    }
    return [*kept, *new.values()]


def find_eviction_blockers(state: ClusterState, node: int) -> Iterator[Blocker]:
    """Yield the annotations and pods that keep the autoscaler of *node* from draining it.

    If the node has none, the rules of both autoscalers apply, with default flags.
    """
    pool = find_pool(state.cluster.node_pools, state.nodes[node])
    autoscaler = pool.autoscaler if pool else None
    if autoscaler is None or autoscaler.scaler is Scaler.CLUSTER_AUTOSCALER:
        yield from group_scale_down.find_eviction_blockers(state, node, autoscaler or _DEFAULT_AUTOSCALER)
    if autoscaler is None or autoscaler.scaler is Scaler.KARPENTER:
        yield from consolidation.find_eviction_blockers(state, node)
