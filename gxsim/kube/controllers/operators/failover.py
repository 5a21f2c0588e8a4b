"""Move the leader role of a group: by failover when the leader fails, and by switchover when its node is cordoned."""

import math
from collections.abc import Collection
from typing import NamedTuple

import numpy as np
from msgspec import Struct

from gxsim.kube.controllers.common.deletion import delete_pod
from gxsim.kube.state import PENDING, ClusterState, Event
from gxsim.kube.state.operators import group_pods, is_available, is_operator_running, managed_pods
from gxsim.kube.state.records import TOLERANCE_S
from gxsim.kube.state.roles import Term, begin_term, current_leader, group_terms
from gxsim.model.k8s.operator_profile import DELETE, LOCK, Failover, GroupKey, ManagedGroup, Switchover

FAILED_OVER, SWITCHED_OVER = "FailedOver", "SwitchedOver"  # Event reasons, about the new leader


class Promotion(NamedTuple):
    """The promotion of *pod*, which completes at *end_s* with an Event of this *reason*."""

    pod: int
    end_s: float
    reason: str


class Promotions(Struct):
    """State record of the failovers and switchovers that are under way."""

    failed_s: dict[GroupKey, float] = {}  # when the leader's failure was detected
    running: dict[GroupKey, Promotion] = {}
    vacated: dict[GroupKey, int] = {}  # the cordoned node from which a single pod was deleted


class Failovers:
    """Promotes a standby when the leader fails or has to leave its node."""

    def __init__(self, state: ClusterState):
        self._promotions = state.records.get_or_create(Promotions)

    def sync(self, state: ClusterState, group: ManagedGroup, now: float) -> float:
        """Advance the role of *group*, and return when to do so again even if nothing changes."""
        role, promotions = group.component.role, self._promotions
        if role is None or not group_terms(state, group):
            return math.inf
        if promotion := promotions.running.get(group.key):
            if now + TOLERANCE_S < promotion.end_s:
                return promotion.end_s
            self._complete(state, group, promotion, now)
        leader = current_leader(state, group)
        if leader is None or _has_failed(state, leader, role.failover):
            return self._fail_over(state, group, role.failover, leader, now)
        promotions.failed_s.pop(group.key, None)
        if role.switchover and is_operator_running(state, group):
            return self._switch_over(state, group, role.switchover, leader, now)
        return math.inf

    def _fail_over(
        self, state: ClusterState, group: ManagedGroup, failover: Failover, leader: int | None, now: float
    ) -> float:
        """Start promoting a standby in place of the failed *leader* once that is possible. Return the next due time."""
        if failover.needs_old_leader:
            return math.inf
        detected_s = self._promotions.failed_s.setdefault(group.key, now)
        standby = find_standby(state, group, leader)
        if standby is None or (failover.needs_operator and not is_operator_running(state, group)):
            return math.inf
        is_shut_down = leader is not None and state.pod_terminating[leader] and _can_hear_deletion(state, leader)
        if not is_shut_down and now + TOLERANCE_S < detected_s + failover.delay_s:
            return detected_s + failover.delay_s
        self._promotions.running[group.key] = Promotion(standby, now + failover.promotion_s, FAILED_OVER)
        return now + failover.promotion_s

    def _switch_over(
        self, state: ClusterState, group: ManagedGroup, switchover: Switchover, leader: int, now: float
    ) -> float:
        """Start moving the role off the node of *leader* if that is cordoned. Return the next due time."""
        node, vacated = int(state.pod_node[leader]), self._promotions.vacated
        if not state.unschedulable[node]:
            vacated.pop(group.key, None)
            return math.inf
        if (standby := find_standby(state, group, leader, avoid=np.flatnonzero(state.unschedulable))) is not None:
            begin_term(state, group, Term(now, state.pod_names[leader], is_serving=False))
            self._promotions.running[group.key] = Promotion(standby, now + switchover.downtime_s, SWITCHED_OVER)
            return now + switchover.downtime_s
        if is_deleted_on_cordon(state, group) and vacated.get(group.key) != node:
            vacated[group.key] = node
            delete_pod(state, leader, now)
        return math.inf

    def _complete(self, state: ClusterState, group: ManagedGroup, promotion: Promotion, now: float) -> None:
        """Give the role to the promoted pod. If that has failed meanwhile, the old leader keeps it."""
        del self._promotions.running[group.key]
        term = group_terms(state, group)[-1]
        if _can_lead(state, promotion.pod):
            self._promotions.failed_s.pop(group.key, None)
            begin_term(state, group, Term(now, state.pod_names[promotion.pod]))
            message = f"{state.pod_names[promotion.pod]} takes over from {term.leader}"
            state.emit(Event(now, "Pod", state.pod_key(promotion.pod), promotion.reason, message, related=term.leader))
        elif not term.is_serving:
            begin_term(state, group, Term(now, term.leader))


def find_standby(
    state: ClusterState, group: ManagedGroup, leader: int | None, *, avoid: Collection[int] = ()
) -> int | None:
    """Return the pod to promote in place of *leader*, on none of the nodes *avoid*, or None.

    Replication lag is unknown, so it is the first by name, preferring nodes that are not cordoned.
    """
    standbys = [
        pod
        for pod in group_pods(state, group)
        if pod != leader and _can_lead(state, pod) and state.pod_node[pod] not in avoid
    ]
    return min(standbys, key=lambda pod: (state.unschedulable[state.pod_node[pod]], state.pod_names[pod]), default=None)


def can_fail_over(state: ClusterState, group: ManagedGroup, node: int) -> bool:
    """Return True if *group* has a standby outside *node*, and so has the operator if failover needs it."""
    role, operator_pods = group.component.role, managed_pods(state).operator_pods.get(group.profile.name)
    if role is None or find_standby(state, group, current_leader(state, group), avoid=(node,)) is None:
        return False
    if role.failover.needs_old_leader:
        return False
    if operator_pods is None or not role.failover.needs_operator:
        return True
    return any(state.is_serving(pod) and state.pod_node[pod] != node for pod in operator_pods)


def is_deleted_on_cordon(state: ClusterState, group: ManagedGroup) -> bool:
    """Return True if *group* has a single pod, which the operator deletes from a cordoned node despite its PDB."""
    switchover = group.component.role and group.component.role.switchover
    if not switchover or switchover.single_pod != DELETE:
        return False
    return sum(bool(state.pod_exists[pod]) for pod in group_pods(state, group)) == 1


def _has_failed(state: ClusterState, leader: int, failover: Failover) -> bool:
    if failover.detection == LOCK:
        return bool(state.pod_terminating[leader]) or not state.is_serving(leader)
    return not is_available(state, leader)


def _can_hear_deletion(state: ClusterState, pod: int) -> bool:
    return bool(state.pod_node[pod] != PENDING and state.node_heartbeats[state.pod_node[pod]])


def _can_lead(state: ClusterState, pod: int) -> bool:
    return is_available(state, pod) and state.is_serving(pod)
