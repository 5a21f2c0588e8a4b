"""Karpenter's node budgets: how many nodes of a pool it may disrupt at a time.

Sources, in karpenter pkg: GetAllowedDisruptionsByReason in apis/v1/nodepool.go, and BuildDisruptionBudgetMapping in
controllers/disruption/helpers.go.
"""

import math
from collections.abc import Iterable

import numpy as np

from gxsim.kube.controllers.workloads.cron_schedule import Schedule
from gxsim.kube.controllers.workloads.deployment import resolve_int_or_percent
from gxsim.kube.node_pools.capacity import pool_members
from gxsim.kube.state import READY, ClusterState
from gxsim.model.k8s.node_pool import NodeBudget, NodePool

EMPTY, UNDERUTILIZED, DRIFTED = "Empty", "Underutilized", "Drifted"
# A budget counts as permanent if its windows adjoin for eight days, or for this many windows, from a Monday.
SAMPLE_START_UNIX_S, SAMPLE_S, MAX_WINDOWS = 1_704_067_200.0, 8 * 86_400.0, 2000


def allowed_disruptions(budgets: Iterable[NodeBudget], reason: str, nodes: int, now_unix_s: float | None) -> float:
    """Return the lowest of the *budgets* for *reason* in a pool of *nodes*, or inf if none applies.

    Without a time, only the budgets that are always active apply.
    """
    allowed = math.inf
    for budget in budgets:
        try:
            is_active = _is_active(budget, now_unix_s)
        except ValueError:  # Karpenter stops all disruption if a schedule is invalid.
            return 0
        if is_active and (not budget.reasons or reason in budget.reasons):
            allowed = min(allowed, resolve_int_or_percent(budget.nodes, nodes, math.ceil))
    return allowed


def remaining_disruptions(
    state: ClusterState, pool: NodePool, reason: str, now_unix_s: float | None, deleting: int = 0
) -> float:
    """Return how many nodes of *pool* may be disrupted for *reason*.

    Nodes that are not Ready use up the budget, and so do *deleting* further nodes that *state* no longer has.
    """
    members = pool_members(state, pool)
    budgets = pool.disruption.budgets if pool.disruption else ()
    unready = int(np.count_nonzero(state.node_ready[members] != READY))
    return max(0, allowed_disruptions(budgets, reason, len(members) + deleting, now_unix_s) - unready - deleting)


def _is_active(budget: NodeBudget, now_unix_s: float | None) -> bool:
    """Return True if a window of *budget* covers *now_unix_s*, or all times for None. Raises ValueError."""
    if not budget.schedule:
        return True
    schedule = Schedule(budget.schedule)
    if now_unix_s is not None:
        return schedule.after(now_unix_s - budget.duration_s) <= now_unix_s
    time_s = SAMPLE_START_UNIX_S
    for _ in range(MAX_WINDOWS):
        time_s = schedule.last(time_s, time_s - budget.duration_s) + budget.duration_s
        if not SAMPLE_START_UNIX_S < time_s < SAMPLE_START_UNIX_S + SAMPLE_S:
            break
    return time_s > SAMPLE_START_UNIX_S
