"""Karpenter's consolidation: it removes nodes whose pods fit on the others, plus at most one cheaper node.

Sources, in karpenter pkg/controllers: disruption/consolidation.go, disruption/multinodeconsolidation.go, and
ValidatePodsDisruptable in state/statenode.go. The waits of ``consolidateAfter`` are taken to have passed.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.kube.controllers.disruption.eviction import check_eviction
from gxsim.kube.controllers.disruption.pdb import PDBStatuses
from gxsim.kube.node_pools.budgets import EMPTY, UNDERUTILIZED, remaining_disruptions
from gxsim.kube.node_pools.capacity import pool_members
from gxsim.kube.node_pools.disruption import (
    Blocker,
    KeepCause,
    NodeDecision,
    Scope,
    evacuate,
    is_older_than,
    pods_on,
    pods_to_move,
    snapshot_pod,
)
from gxsim.kube.node_pools.scale_up import plan_scale_up
from gxsim.kube.node_pools.trial import lacks_capacity
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.node import Node, Taint
from gxsim.model.k8s.node_pool import NodePool, Offering, is_spot
from gxsim.model.k8s.pod import is_tolerated
from gxsim.util.units import duration_s

DO_NOT_DISRUPT = "karpenter.sh/do-not-disrupt"  # apis/v1/labels.go
DISRUPTED = Taint("karpenter.sh/disrupted", "", "NoSchedule")  # Pods that tolerate it are not evicted.
SPOT_TO_SPOT_GATE, MIN_CHEAPER_SPOT_TYPES = "SpotToSpotConsolidation", 15
INSTANCE_TYPE = "node.kubernetes.io/instance-type"
PRICE_TOLERANCE = 1e-9  # so that two nodes do not cost more than one of twice the size through rounding


def decide(
    state: ClusterState, pools: Sequence[NodePool], profile: SchedulerProfile, scope: Scope
) -> Iterator[NodeDecision]:
    """Yield the decision on each node of *pools* in *scope*, trying the emptiest candidates one after another."""
    candidates: dict[int, NodePool] = {}
    for pool in pools:
        for node in pool_members(state, pool):
            if node not in scope.nodes:
                continue
            if blockers := (
                *_find_pool_blockers(state, pool, node, scope.now_unix_s),
                *find_eviction_blockers(state, node),
            ):
                yield NodeDecision(node=node, pool=pool, blockers=blockers)
            else:
                candidates[node] = pool
    order = sorted(candidates, key=lambda node: (len(pods_to_move(state, [node])), state.nodes[node].name))
    for node in order[scope.max_trials :]:
        yield NodeDecision(node=node, pool=candidates[node], blockers=(Blocker(KeepCause.NOT_CHECKED),))
    tried = {node: candidates[node] for node in order[: scope.max_trials]}
    yield from _Consolidation(state, pools, profile, tried, scope.now_unix_s).run()


def _find_pool_blockers(state: ClusterState, pool: NodePool, node: int, now_unix_s: float | None) -> Iterator[Blocker]:
    """Yield the settings of *pool* that keep *node*."""
    settings, is_empty = pool.disruption, not pods_to_move(state, [node])
    if settings is None or pool.limits is None:
        yield Blocker(KeepCause.UNKNOWN_SETTINGS, setting="NodePool")
    elif math.isinf(settings.consolidate_after_s):
        yield Blocker(KeepCause.DISABLED, setting="consolidateAfter: Never")
    elif settings.consolidation_policy == "WhenEmpty" and not is_empty:
        yield Blocker(KeepCause.NOT_EMPTY)
    elif not remaining_disruptions(state, pool, EMPTY if is_empty else UNDERUTILIZED, now_unix_s):
        yield Blocker(KeepCause.NODE_BUDGET)
    elif settings.consolidation_policy == "Balanced" and not is_empty:
        yield Blocker(KeepCause.UNKNOWN_SETTINGS, setting="score under the policy Balanced")


def find_eviction_blockers(state: ClusterState, node: int) -> Iterator[Blocker]:
    """Yield the annotation of *node* and its pods that keep Karpenter from disrupting it."""
    if state.nodes[node].annotations.get(DO_NOT_DISRUPT) == "true":
        yield Blocker(KeepCause.NODE_ANNOTATION, setting=DO_NOT_DISRUPT)
    statuses = state.records.get_or_create(PDBStatuses)
    for pod in pods_on(state, [node]):
        tolerations = state.templates[state.pod_template[pod]].tolerations
        if forbids_disruption(state, pod):
            yield Blocker(KeepCause.DO_NOT_DISRUPT, pod)
        elif not (state.pod_static[pod] or is_tolerated(DISRUPTED, tolerations)) and check_eviction(
            state, pod, statuses
        ):
            yield Blocker(KeepCause.PDB, pod)


def forbids_disruption(state: ClusterState, pod: int) -> bool:
    """Return True if the pod's ``do-not-disrupt`` is "true", or a duration that has not passed since it started.

    Source: IsDoNotDisruptActive in utils/pod/scheduling.go.
    """
    value = state.templates[state.pod_template[pod]].annotations.get(DO_NOT_DISRUPT)
    if value in (None, "true"):
        return value == "true"
    try:
        protected_s = duration_s(value)
    except ValueError:
        return False
    given = snapshot_pod(state, pod)
    return protected_s > 0 and not (given and is_older_than(state, given.start_s, protected_s))


class _Consolidation:
    """Consolidates the *candidates*, which map node rows to their pools and are given emptiest first."""

    def __init__(
        self,
        state: ClusterState,
        pools: Sequence[NodePool],
        profile: SchedulerProfile,
        candidates: dict[int, NodePool],
        now_unix_s: float | None,
    ):
        self._initial, self._state, self._pools, self._profile = state, state, pools, profile
        self._candidates, self._order, self._now_unix_s = candidates, [*candidates], now_unix_s
        offerings = (offering for pool in pools for offering in pool.offerings)
        self._prices = {instance_type(offering.node): offering.price_per_hour for offering in offerings}

    def run(self) -> Iterator[NodeDecision]:
        """Remove nodes, then merge several into one, and then replace single ones."""
        left = []
        for node in self._order:
            pods = pods_to_move(self._state, [node])
            if lacks_capacity(self._state, pods, [node], self._profile):
                left.append(node)
                continue
            after = evacuate(self._state, [node], pods, self._profile, self._order)
            if after.left:
                left.append(node)
            else:
                self._state = after.state
                yield NodeDecision(node=node, pool=self._candidates[node])
        # Each decision is yielded before it is committed, because a replay stops at the first one.
        while merged := self._merge(left):
            yield from merged
            self._commit(left[: len(merged)])
            left = left[len(merged) :]
        for node in left:
            decision = self._decide(self._state, [node])
            if decision.blockers and self._state is not self._initial:
                alone = self._decide(self._initial, [node])
                decision = alone if alone.blockers else replace(decision, is_left_over=True)
            yield decision
            if not decision.blockers:
                self._commit([node])

    def _merge(self, nodes: Sequence[int]) -> list[NodeDecision]:
        """Decide on the longest prefix of *nodes* that one cheaper node can stand in for, found by bisection."""
        low, high, best = 2, self._count_within_budgets(nodes), None
        while low <= high:
            middle = (low + high) // 2
            decision = self._decide(self._state, nodes[:middle])
            if decision.blockers:
                high = middle - 1
            else:
                low, best = middle + 1, replace(decision, merged=tuple(nodes[:middle]))
        if best is None:
            return []
        return [replace(best, node=node, pool=self._candidates[node]) for node in best.merged]

    def _count_within_budgets(self, nodes: Sequence[int]) -> int:
        """Return how many of the first *nodes* may be disrupted at the same time."""
        allowed = {
            pool.name: remaining_disruptions(self._state, pool, UNDERUTILIZED, self._now_unix_s) for pool in self._pools
        }
        for count, node in enumerate(nodes):
            allowed[self._candidates[node].name] -= 1
            if allowed[self._candidates[node].name] < 0:
                return count
        return len(nodes)

    def _commit(self, nodes: Sequence[int]) -> None:
        """Remove *nodes*. Their replacement and its pods take no further part."""
        self._state = evacuate(self._state, nodes, pods_to_move(self._state, nodes), self._profile, self._order).state

    def _decide(self, state: ClusterState, nodes: Sequence[int]) -> NodeDecision:
        """Decide whether *nodes* can be removed from *state*, or replaced by one cheaper node."""
        decision = NodeDecision(node=nodes[0], pool=self._candidates[nodes[0]])
        pods = pods_to_move(state, nodes)
        plan = plan_scale_up(state, pods, self._profile, pools=self._pools, leaving=nodes, max_nodes=1)
        if plan.is_uncertain:
            return replace(decision, blockers=(Blocker(KeepCause.UNKNOWN_PRICE),))
        if plan.refusals or len(plan.nodes) > 1:
            return replace(decision, blockers=(Blocker(KeepCause.NO_FIT),))
        if not plan.nodes:
            return decision
        new = plan.nodes[0]
        if cause := self._compare_prices([state.nodes[node] for node in nodes], new.pool, new.offering):
            return replace(decision, blockers=(Blocker(cause),))
        return replace(decision, replacement=new.offering)

    def _compare_prices(self, old: Sequence[Node], pool: NodePool, new: Offering) -> KeepCause | None:
        """Return why the offering *new* of *pool* does not replace the *old* nodes, or None if it is cheaper.

        Spot prices are unknown, but assumed to be below the on-demand price of the same type.
        """
        if all(map(is_spot, old)) and is_spot(new.node):
            is_enabled = pool.autoscaler is not None and SPOT_TO_SPOT_GATE in pool.autoscaler.feature_gates
            types = {instance_type(offering.node) for offering in pool.offerings}
            has_choice = len(old) > 1 or pool.has_unknown_offerings or len(types) >= MIN_CHEAPER_SPOT_TYPES
            return KeepCause.UNKNOWN_PRICE if is_enabled and has_choice else KeepCause.SPOT_TO_SPOT
        prices = [self._prices.get(instance_type(node)) for node in old]
        if len(old) == 1 and instance_type(old[0]) == instance_type(new.node):
            saving = 0.0
        elif None in prices or new.price_per_hour is None:
            return KeepCause.UNKNOWN_PRICE
        else:
            saving = sum(filter(None, prices)) - new.price_per_hour
        if saving > PRICE_TOLERANCE or (saving > -PRICE_TOLERANCE and is_spot(new.node)):
            return KeepCause.UNKNOWN_PRICE if any(map(is_spot, old)) else None
        is_uncertain = pool.has_unknown_offerings or is_spot(new.node)
        return KeepCause.UNKNOWN_PRICE if is_uncertain else KeepCause.NO_CHEAPER_NODE


def instance_type(node: Node) -> str:
    return node.labels.get(INSTANCE_TYPE, "")
