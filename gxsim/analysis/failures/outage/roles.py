"""Detect Services and PDBs that select a role, such as a database primary.

An operator sets the role label at run time and may move it to another pod. Without a profile of the operator, that
failover is not simulated, and the outage of such a Service is undecided.
"""

from collections.abc import Collection, Iterable

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.failures.outage.impact import Impact
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owners
from gxsim.kube.state.operators import group_pods, managed_groups, managed_pods
from gxsim.kube.state.roles import follows_role, group_terms, leader_services, role_change_times_s
from gxsim.kube.state.selection import get_service_table, service_pod_mask
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.scenario.targets import top_controller
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.simulation.bootstrap.owners import run_time_labels
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.util.kernels.intervals import at


def explain_failover(timeline: Timeline, service: Service, from_s: float) -> Reason | None:
    """Explain the part that a role plays in the outage of *service* that begins at *from_s*. None if it plays none."""
    state = timeline.state
    group = next((group for group in managed_groups(state) if follows_role(state, service, group)), None)
    if group is None or group.component.role is None:
        return None
    terms = [term for term in group_terms(state, group) if term.from_s >= from_s and term.is_serving]
    if service.key not in leader_services(state):
        is_promotion = terms and terms[0].from_s == from_s
        return Reason(ReasonCode.LAST_STANDBY_PROMOTED, service.name) if is_promotion else None
    serving = timeline.at("pod_serving", from_s) > 0
    if not serving[list(group_pods(state, group))].any():
        return None
    if group.component.role.failover.needs_old_leader:
        return Reason(ReasonCode.LABEL_WAITS_FOR_POD, service.name)
    operator_pods = managed_pods(state).operator_pods.get(group.profile.name)
    if not at(*timeline.levels("apiserver_up"), from_s):
        return Reason(ReasonCode.FAILOVER_WAITS_FOR_API)
    needs_operator = group.component.role.failover.needs_operator and operator_pods is not None
    if needs_operator and not serving[list(operator_pods or ())].any():
        return Reason(ReasonCode.FAILOVER_WAITS_FOR_OPERATOR, group.profile.title)
    return Reason(ReasonCode.FAILS_OVER, terms[0].leader) if terms else None


def explain_switchovers(start: ClusterState, end: ClusterState, services: Collection[str]) -> dict[str, Reason]:
    """Explain the downtime of those of *services* that a drain from *start* to *end* interrupts by moving a role."""
    named = (service for service in end.cluster.services if service.key in services)
    moved = [service for service in named if role_change_times_s(end, service)]
    leading = leader_services(start) if moved else {}
    return {
        service.key: Reason(ReasonCode.SWITCHES_OVER if service.key in leading else ReasonCode.NO_STANDBY_LEFT)
        for service in moved
    }


def failover_remarks(state: ClusterState, services: Collection[str], remaining: NDArray[np.bool_]) -> dict[str, Reason]:
    """Map each of *services* that could fail over to a pod in the mask *remaining* to a remark that says so."""
    remarks = {}
    for service in get_service_table(state).find(services):
        if _failover_candidates(state, service, remaining).any():
            condition = "its role label moves to" if service.selector else "its endpoints point to"
            remarks[service.key] = Reason(ReasonCode.ROLE_MAY_MOVE, details={"condition": condition})
    return remarks


def may_follow_role(timeline: Timeline, key: str, time_s: float) -> bool:
    """Return True if the Service *key* would have an endpoint at *time_s*, had something unknown moved a role label."""
    service = get_service_table(timeline.state).by_key.get(key)
    if service is None or service.selector is None:
        return False
    return bool(_failover_candidates(timeline.state, service, timeline.at("pod_serving", time_s) > 0).any())


def _failover_candidates(state: ClusterState, service: Service, remaining: NDArray[np.bool_]) -> NDArray[np.bool_]:
    """Return a mask of the *remaining* pods that would join *service* if given its role label or its endpoints."""
    members = service_pod_mask(state, service)
    if any(follows_role(state, service, group) for group in managed_groups(state)):
        return np.zeros_like(members)  # the run shows its failover
    if service.selector is None:
        return remaining & ~members & _same_controller_mask(state, np.flatnonzero(members).tolist())
    return role_candidates(state, service.selector, members, remaining & ~members)


def role_keys(state: ClusterState, selector: LabelSelector, pods: Iterable[int]) -> set[str]:
    """Return the label keys in *selector* that were set on *pods* at run time, such as ``role``.

    Labels that identify a single pod, as per-broker Services use them, are not roles.
    """
    roles, selected = set[str](), {requirement.key for requirement in selector.requirements}
    for pod in pods:
        owner, name = int(state.pod_owner[pod]), f"-{state.pod_names[pod]}"
        if owner != NO_OWNER:
            labels = state.template_of(pod).labels
            keys = selected & run_time_labels(state.owners[owner], labels).keys()
            roles |= {key for key in keys if not name.endswith(f"-{labels[key]}")}
    return roles


def role_candidates(
    state: ClusterState, selector: LabelSelector, holders: NDArray[np.bool_], others: NDArray[np.bool_]
) -> NDArray[np.bool_]:
    """Return a mask of the pods that could take over a role, such as ``role=primary``, from the pods *holders*.

    They are the pods in the mask *others* that share a controller with *holders* and match *selector* except for the
    role labels.
    """
    pods = np.flatnonzero(holders).tolist()
    roles = role_keys(state, selector, pods)
    if not roles:
        return np.zeros(len(holders), bool)
    without_role = LabelSelector(tuple(wanted for wanted in selector.requirements if wanted.key not in roles))
    matches = np.array([without_role.matches(template.labels) for template in state.templates], bool)
    return others & matches[state.pod_template] & _same_controller_mask(state, pods)


def _same_controller_mask(state: ClusterState, pods: Iterable[int]) -> NDArray[np.bool_]:
    """Return a mask of all pods that share a top-level controller with *pods*.

    An operator may own several workloads.
    """
    top = pod_top_owners(state)
    controllers = {index: top_controller(state.owners[index]) for index in np.unique(top).tolist() if index != NO_OWNER}
    same = {controllers[top[pod]] for pod in pods if top[pod] != NO_OWNER}
    return np.isin(top, [index for index, controller in controllers.items() if controller in same])


def affects_only_reads(impact: Impact) -> bool:
    """Return True if *impact* takes down only the Service of a store's standbys, and not the store itself."""
    codes = ReasonCode.LAST_STANDBY_PROMOTED, ReasonCode.NO_STANDBY_LEFT
    return isinstance(impact.reason, Reason) and impact.reason.code in codes
