"""Count the copies that fit once the autoscaled node pools have grown to their limits."""

from dataclasses import replace
from enum import Enum, auto
from typing import NamedTuple

from gxsim.analysis.capacity.copies.free_capacity import (
    Capacity,
    SearchOptions,
    count_quota_capacity,
    plain_pod_template,
)
from gxsim.analysis.fit.placement.increments import Increment, Tenant
from gxsim.analysis.fit.placement.resource_measures import REQUESTS, RequestRewriter
from gxsim.kube.controllers.admission.admission import Admission, AdmissionError
from gxsim.kube.node_pools.scale_up import PlannedNode, ScaleUpPlan, can_trigger_scale_up, plan_scale_up
from gxsim.kube.scheduler import trial_state
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.node_pool import PoolRefusal
from gxsim.simulation.reasons.pools import decisive_refusal

FIRST_BATCH, GROWTH = 16, 4  # copies that are tried first, and the factor by which the batch grows


class Bound(Enum):
    """The certainty of a pod count at the pools' limits."""

    EXACT = auto()
    SEARCH_LIMIT = auto()  # More may fit.
    UNLIMITED = auto()  # A pool that takes the copies has no limit.
    UNKNOWN = auto()  # A pool's limit, node shape or zone is unknown, so more may fit.


class PoolHeadroom(NamedTuple):
    """At least ``fits`` copies fit with ``new_nodes`` more nodes. ``refusal`` or ``denial`` rejects the next one."""

    fits: int
    new_nodes: int
    bound: Bound = Bound.EXACT
    refusal: PoolRefusal | None = None
    denial: Denial | None = None


def count_at_pool_limits(
    state: ClusterState, increment: Increment, now: Capacity, search: SearchOptions
) -> PoolHeadroom | None:
    """Count the copies of *increment* for which the autoscalers find nodes, including the *now* that fit already.

    The copies arrive together, after the pods that are Pending. Return None if *state* has no autoscaled pool.
    """
    if not any(pool.autoscaler for pool in state.cluster.node_pools):
        return None
    if now.denial or now.limited:
        return PoolHeadroom(now.fits, 0, Bound.SEARCH_LIMIT if now.limited else Bound.EXACT, denial=now.denial)
    counter = _CopyCounter(state, increment, now, search)
    result = counter.count()
    has_quotas = search.quotas and (Admission(state).quotas or isinstance(increment, Tenant))
    max_copies = now.fits + search.max_copies if result.bound is not Bound.EXACT else result.fits
    by_quota = count_quota_capacity(state, increment, max_copies=max_copies) if has_quotas else None
    if by_quota and by_quota.denial and (by_quota.fits <= result.fits or result.bound is Bound.UNLIMITED):
        return PoolHeadroom(by_quota.fits, len(counter.plan(by_quota.fits)[0].nodes), denial=by_quota.denial)
    return result


class _CopyCounter:
    """Asks the scale-up planner for growing numbers of copies."""

    def __init__(self, state: ClusterState, increment: Increment, now: Capacity, search: SearchOptions):
        self._state, self._search, self._now = trial_state(state), search, now.fits
        self._increment = replace(increment, quotas=False) if isinstance(increment, Tenant) else increment
        self._is_plain = plain_pod_template(increment, search.profile) is not None
        if self._is_plain:  # The copies that fit now fill the present nodes, and need not be placed again.
            self._state.allocatable[:] = self._state.requested
        pending = [pod for pod in state.pending_pods() if can_trigger_scale_up(state, pod)]
        refused = plan_scale_up(self._state, pending, search.profile).refusals
        self._pending = [pod for pod in pending if pod not in refused]

    def plan(self, copies: int) -> tuple[ScaleUpPlan, int]:
        """Plan nodes for the Pending pods and *copies* copies. Also return the number of pods that this creates."""
        trial, recount, pods = self._state.copy(), RequestRewriter(REQUESTS), list[int]()
        admission = Admission(trial)
        admission.quotas.clear()
        for number in range(1, copies + 1 - (self._now if self._is_plain else 0)):
            pods += self._increment.create(trial, admission, number, recount)
        return plan_scale_up(trial, [*self._pending, *pods], self._search.profile), len(pods)

    def count(self) -> PoolHeadroom:
        """Grow the batch until a pod is refused, or it has ``max_copies`` more pods than fit now."""
        fits, nodes, batch = self._now, 0, 1 if isinstance(self._increment, Tenant) else FIRST_BATCH
        while True:
            copies = self._now + min(batch, self._search.max_copies)
            try:
                plan, pods = self.plan(copies)
            except AdmissionError as error:
                return PoolHeadroom(fits, nodes, denial=error.denial)
            if plan.refusals:
                return self._narrow(fits, nodes, copies, plan)
            fits, nodes = copies, len(plan.nodes)
            if self._is_plain and any(
                _is_unlimited(node) for node in plan.nodes if max(node.pods) not in self._pending
            ):
                return PoolHeadroom(fits, nodes, Bound.UNLIMITED)
            if batch >= self._search.max_copies or pods * batch / copies >= self._search.max_copies:
                return PoolHeadroom(fits, nodes, Bound.SEARCH_LIMIT)
            batch *= GROWTH

    def _narrow(self, fits: int, nodes: int, too_many: int, plan: ScaleUpPlan) -> PoolHeadroom:
        """Find the count between *fits* copies, which need *nodes*, and *too_many*, whose *plan* refuses pods."""
        if not isinstance(self._increment, Tenant):  # Each copy is one pod.
            fits, nodes = max(fits, too_many - len(plan.refusals)), len(plan.nodes)
            too_many = fits + 1
        while too_many - fits > 1:
            middle = (fits + too_many) // 2
            if (other := self.plan(middle)[0]).refusals:
                too_many, plan = middle, other
            else:
                fits, nodes = middle, len(other.nodes)
        refusal = decisive_refusal(refusal for refusals in plan.refusals.values() for refusal in refusals)
        return PoolHeadroom(fits, nodes, Bound.UNKNOWN if plan.is_uncertain else Bound.EXACT, refusal)


def _is_unlimited(node: PlannedNode) -> bool:
    return node.pool.limits == {} and node.pool.autoscaler is not None and not node.pool.cluster_maxima
