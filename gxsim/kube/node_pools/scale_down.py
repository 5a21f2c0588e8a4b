"""Predict which nodes the autoscalers remove if nothing else changes, and why they keep the others."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import pairwise

import numpy as np

from gxsim.kube.node_pools import consolidation, group_scale_down
from gxsim.kube.node_pools.candidates import PriceList, RemovalPrecheck, instance_type
from gxsim.kube.node_pools.capacity import pool_members
from gxsim.kube.node_pools.disruption import Blocker, KeepCause, NodeDecision, evacuate, pods_to_move
from gxsim.kube.node_pools.karpenter import harden
from gxsim.kube.node_pools.removal import Consolidation
from gxsim.kube.node_pools.scale_up import is_running
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import ClusterState
from gxsim.kube.state.node_pools import PoolActivity, ScaleDownActivity
from gxsim.model.k8s.node_pool import NodeAutoscaler, NodePool, Scaler, find_pool, is_spot

MAX_TRIALS = 64  # nodes of cluster-autoscaler whose pods are tried on other nodes
# The last version in which system pods keep their node however old they are.
_DEFAULT_AUTOSCALER = NodeAutoscaler(scaler=Scaler.CLUSTER_AUTOSCALER, version=(1, 32))


def plan_scale_down(
    state: ClusterState,
    settled: ClusterState,
    profile: SchedulerProfile,
    scalers: Iterable[Scaler] = (Scaler.KARPENTER, Scaler.CLUSTER_AUTOSCALER),
) -> list[NodeDecision]:
    """Return the decision on each node of *state*, which Karpenter's consolidation has turned into *settled*.

    The nodes of other autoscalers than *scalers* count as not autoscaled.
    """
    pools, decisions = state.cluster.node_pools, dict[int, NodeDecision]()
    for scaler in scalers:
        scaled = [pool for pool in pools if pool.scaler is scaler]
        members = {node: pool for pool in scaled for node in pool_members(state, pool)}
        decided: Iterator[NodeDecision]
        if not (scaled and scaled[0].autoscaler and is_running(state, scaled[0].autoscaler)):
            down = (Blocker(KeepCause.AUTOSCALER_DOWN),)
            decided = (NodeDecision(node=node, pool=pool, blockers=down) for node, pool in members.items())
        elif scaler is Scaler.KARPENTER:
            decided = _explain_consolidation(state, settled, members, PriceList(scaled), profile)
        else:
            decided = group_scale_down.decide(state, scaled, profile, members, MAX_TRIALS)
        decisions |= {decision.node: decision for decision in decided}
    unmanaged = (Blocker(KeepCause.NOT_AUTOSCALED),)
    return [
        decisions.get(node) or NodeDecision(node=node, pool=find_pool(pools, state.nodes[node]), blockers=unmanaged)
        for node in np.flatnonzero(state.node_exists).tolist()
    ]


def _explain_consolidation(
    state: ClusterState,
    settled: ClusterState,
    members: dict[int, NodePool],
    prices: PriceList,
    profile: SchedulerProfile,
) -> Iterator[NodeDecision]:
    first_look = consolidation.Consolidator(state, members, profile, prices, state.cluster.taken_unix_s)
    record, removed = settled.records.read(Consolidation), settled.records.read(ScaleDownActivity).removed
    offerings = {launch.node.name: launch.offering for launch in settled.records.read(PoolActivity).joined}
    replacements = _trace_replacements(settled, len(state.nodes))
    for node, pool in members.items():
        decision = NodeDecision(node=node, pool=pool)
        if node in replacements:
            old, new = state.nodes[node], settled.nodes[replacements[node]]
            merged = tuple(sorted(other for other, row in replacements.items() if row == replacements[node]))
            if len(merged) == 1 and (instance_type(old), is_spot(old)) == (instance_type(new), is_spot(new)):
                yield replace(decision, blockers=(Blocker(KeepCause.RELAUNCHED),))
            else:
                yield replace(decision, replacement=offerings[new.name], merged=merged if merged[1:] else ())
        elif node in removed:
            yield decision
        elif not first_look.is_eligible(node):
            yield replace(decision, blockers=first_look.blockers[node])
        elif node in record.blockers:
            is_left_over = bool(removed and first_look.may_fit([node]) and first_look.try_single(node))
            blockers = _find_preferences(settled, node, profile) or record.blockers[node]
            yield replace(decision, blockers=blockers, is_left_over=is_left_over)
        elif blockers := tuple(consolidation.find_eviction_blockers(settled, node)):
            yield replace(decision, blockers=blockers, is_left_over=True)
        else:
            yield replace(decision, blockers=(Blocker(KeepCause.NOT_CHECKED),))


def _trace_replacements(settled: ClusterState, initial_count: int) -> dict[int, int]:
    """Map each initial node that Karpenter has replaced to the row of the new node that stands in for it in the end."""
    commands = [*settled.records.read(Consolidation).commands, ((), len(settled.nodes))]
    origins, deleted = {node: [node] for node in range(initial_count)}, list[int]()
    for (nodes, first), (_, end) in pairwise(commands):
        gone = [origin for node in nodes if not settled.node_exists[node] for origin in origins.pop(node, ())]
        while deleted and len(gone) < end - first:
            gone.append(deleted.pop())
        if first == end:
            deleted += gone
        for row in range(first, end):
            origins[row] = gone[row - first :: end - first]
    return {node: row for row, nodes in origins.items() for node in nodes if node != row}


def _find_preferences(state: ClusterState, node: int, profile: SchedulerProfile) -> tuple[Blocker, ...]:
    """Return a blocker for each pod of *node* with a preference, if the node would be deleted without them."""
    pods = pods_to_move(state, [node])
    choosy = [pod for pod in pods if any(harden(state.template_of(pod)))]
    if not choosy or not RemovalPrecheck(state).may_fit([node]) or evacuate(state, [node], pods, profile, ()).left:
        return ()
    return tuple(Blocker(KeepCause.PREFERENCE, pod) for pod in choosy)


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
