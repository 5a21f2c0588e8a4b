"""Decisions, the rescheduling dry run and the node budgets that the scale-down policies share.

Sources of the budgets, in karpenter pkg: GetAllowedDisruptionsByReason in apis/v1/nodepool.go, and
BuildDisruptionBudgetMapping in controllers/disruption/helpers.go.
"""

import math
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple

import numpy as np

from gxsim.kube.controllers.workloads.cron_schedule import Schedule
from gxsim.kube.controllers.workloads.deployment import resolve_int_or_percent
from gxsim.kube.node_pools.capacity import pool_members
from gxsim.kube.node_pools.trial import Trial
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import NO_OWNER, READY, ClusterState, pod_top_owners
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.model.k8s.node_pool import NodeBudget, NodePool, Offering
from gxsim.model.k8s.pod import Pod

EMPTY, UNDERUTILIZED, DRIFTED = "Empty", "Underutilized", "Drifted"
# A budget counts as permanent if its windows adjoin for eight days, or for this many windows, from a Monday.
SAMPLE_START_UNIX_S, SAMPLE_S, MAX_WINDOWS = 1_704_067_200.0, 8 * 86_400.0, 2000


class ScaleDownAction(StrEnum):
    """An autoscaler's scale-down action for a node."""

    REMOVE = "remove"
    REPLACE = "replace"
    KEEP = "keep"
    UNKNOWN = "unknown"


class KeepCause(StrEnum):
    """The reason that an autoscaler keeps a node."""

    NOT_AUTOSCALED = "not-autoscaled"
    AUTOSCALER_DOWN = "autoscaler-down"
    DISABLED = "disabled"  # by a flag or a NodePool field
    TOO_MANY_UNREADY = "too-many-unready"
    AT_MINIMUM = "at-minimum"
    AT_CLUSTER_MINIMUM = "at-cluster-minimum"
    BEING_DELETED = "being-deleted"
    NODE_BUDGET = "node-budget"
    NODE_ANNOTATION = "node-annotation"
    UTILISATION = "utilisation"
    NOT_EMPTY = "not-empty"
    NOT_SAFE_TO_EVICT = "not-safe-to-evict"
    RUNS_TO_COMPLETION = "runs-to-completion"
    DO_NOT_DISRUPT = "do-not-disrupt"
    NOT_REPLICATED = "not-replicated"
    SYSTEM_POD = "system-pod"
    LOCAL_STORAGE = "local-storage"
    PDB = "pdb"
    NO_FIT = "no-fit"
    PREFERENCE = "preference"
    RELAUNCHED = "relaunched"
    NO_CHEAPER_NODE = "no-cheaper-node"
    SPOT_TO_SPOT = "spot-to-spot"
    UNKNOWN_SETTINGS = "unknown-settings"
    UNKNOWN_PRICE = "unknown-price"
    NOT_CHECKED = "not-checked"

    @property
    def is_unknown(self) -> bool:
        """True if the autoscaler may well remove the node, but the input does not show it."""
        return self in (self.UNKNOWN_SETTINGS, self.UNKNOWN_PRICE, self.NOT_CHECKED)


FAILED_TRIAL = (KeepCause.NO_FIT, KeepCause.NO_CHEAPER_NODE, KeepCause.SPOT_TO_SPOT, KeepCause.UNKNOWN_PRICE)


class Blocker(NamedTuple):
    """One reason to keep a node, and the row of the ``pod`` that causes it, if any.

    ``setting`` names the annotation, flag or resource. ``value`` exceeds ``limit``, where the cause has them.
    """

    cause: KeepCause
    pod: int | None = None
    setting: str = ""
    value: float = 0.0
    limit: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeDecision:
    """The decision of the autoscaler of *pool* for the node in row ``node``.

    ``is_left_over`` is True if the ``blockers`` arise only once other nodes are gone. A ``replacement`` may stand in
    for several nodes, which ``merged`` then lists.
    """

    node: int
    pool: NodePool | None
    blockers: tuple[Blocker, ...] = ()
    is_left_over: bool = False
    replacement: Offering | None = None
    merged: tuple[int, ...] = ()

    @property
    def action(self) -> ScaleDownAction:
        if not self.blockers:
            return ScaleDownAction.REPLACE if self.replacement else ScaleDownAction.REMOVE
        is_unknown = all(blocker.cause.is_unknown for blocker in self.blockers)
        return ScaleDownAction.UNKNOWN if is_unknown else ScaleDownAction.KEEP


def pods_to_move(state: ClusterState, nodes: Collection[int]) -> list[int]:
    """Return the rows of the pods that need another node if *nodes* go: all but DaemonSet and static pods."""
    pods = np.array(pods_on_nodes(state, nodes), np.intp)
    pods, owners = pods[~state.details.pod_static[pods]], state.owners
    pairs = zip(pods.tolist(), pod_top_owners(state, pods).tolist(), strict=True)
    return [pod for pod, owner in pairs if owner == NO_OWNER or owners[owner].kind != "DaemonSet"]


def snapshot_pod(state: ClusterState, pod: int) -> Pod | None:
    """Return the input's object for the row *pod*, or None if the pod is simulated."""
    pods = state.cluster.pods
    return pods[pod] if pod < len(pods) else None


def is_older_than(state: ClusterState, since_unix_s: float | None, age_s: float) -> bool:
    """Return True if the snapshot was taken more than *age_s* after *since_unix_s*. False if a time is unknown."""
    taken_unix_s = state.cluster.taken_unix_s
    return since_unix_s is not None and taken_unix_s is not None and taken_unix_s - since_unix_s > age_s


class Evacuation(NamedTuple):
    """The ``state`` without some nodes, and the former rows of their pods that were ``left`` without a node."""

    state: ClusterState
    left: list[int]


def evacuate(
    state: ClusterState, nodes: Collection[int], pods: Iterable[int], profile: SchedulerProfile, avoid: Sequence[int]
) -> Evacuation:
    """Move *pods* to other nodes in a copy of *state*, largest first, and remove *nodes*.

    A pod goes to a node in *avoid* only if no other fits, and then to the last of them.
    """
    pods = sorted(pods, key=lambda pod: state.requests_of(pod).tolist(), reverse=True)
    trial = Trial(state, (), pods, profile, nodes)
    preference = np.full(len(state.nodes), len(avoid))
    preference[list(avoid)] = range(len(avoid))
    left = []
    for pod, replacement in [(pod, trial.unbind(pod)) for pod in pods]:
        hosts = trial.check(replacement).find_hosts(len(preference))
        if len(hosts):
            trial.framework.bind(replacement, int(hosts[preference[hosts].argmax()]))
        else:
            trial.state.delete(replacement, keep_claims=True)
            left.append(pod)
    for pod in pods_on_nodes(trial.state, nodes):
        trial.state.delete(pod, keep_claims=True)
    trial.hide(nodes)
    return Evacuation(trial.state, left)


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
