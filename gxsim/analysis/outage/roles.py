"""Services and budgets of a role, such as a database's primary: something labels one pod, and may label another."""

from collections.abc import Collection, Iterable

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.common.names import CONTROLLER_LABELS
from gxsim.kube.state import NO_OWNER, ClusterState, roots
from gxsim.kube.state.selection import selected
from gxsim.loader.scenario.targets import top_controller
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.selectors import LabelSelector


def back_earlier(state: ClusterState, services: Collection[str], remaining: NDArray[np.bool_]) -> dict[str, str]:
    """What brings *services* back before their own pods are, by ``namespace/name``, where a *remaining* pod can."""
    remedies = {}
    for service in state.cluster.services:
        name = service.key
        if name in services and _stand_ins(state, service, remaining).any():
            condition = "its role label moves to" if service.selector else "its endpoints point to"
            remedies[name] = f"recovers sooner if {condition} another pod of the workload"
    return remedies


def _stand_ins(state: ClusterState, service: Service, remaining: NDArray[np.bool_]) -> NDArray[np.bool_]:
    """(pods,) those of the *remaining* that *service* has once they get its label, or its endpoints name them."""
    members = selected(state, service)
    if service.selector is None:
        return remaining & ~members & _of_same_controller(state, np.flatnonzero(members).tolist())
    return with_role(state, service.selector, members, remaining & ~members)


def role_keys(state: ClusterState, selector: LabelSelector, pods: Iterable[int]) -> set[str]:
    """Keys of labels that *selector* asks for and something set on *pods* at run time, as ``role``.

    Those that name one pod, as the Services of single brokers select them, are no role.
    """
    roles = set[str]()
    for pod in pods:
        owner, name = int(state.pod_owner[pod]), f"-{state.pod_names[pod]}"
        if owner != NO_OWNER:
            labels = state.templates[state.pod_template[pod]].labels
            added = labels.keys() - state.owners[owner].template.labels.keys() - set(CONTROLLER_LABELS)
            keys = {requirement.key for requirement in selector.requirements} & added
            roles |= {key for key in keys if not name.endswith(f"-{labels[key]}")}
    return roles


def with_role(
    state: ClusterState, selector: LabelSelector, own: NDArray[np.bool_], others: NDArray[np.bool_]
) -> NDArray[np.bool_]:
    """(pods,) those of *others* that lack nothing for *selector* but the role of the pods *own* of their controller."""
    pods = np.flatnonzero(own).tolist()
    roles = role_keys(state, selector, pods)
    if not roles:
        return np.zeros(len(own), bool)
    rest = LabelSelector(tuple(requirement for requirement in selector.requirements if requirement.key not in roles))
    alike = np.array([rest.matches(template.labels) for template in state.templates], bool)[state.pod_template]
    return others & alike & _of_same_controller(state, pods)


def _of_same_controller(state: ClusterState, pods: Iterable[int]) -> NDArray[np.bool_]:
    """(pods,) True for the pods of the controllers of *pods*; an operator may have several workloads."""
    top = roots(state)
    controllers = {index: top_controller(state.owners[index]) for index in np.unique(top).tolist() if index != NO_OWNER}
    same = {controllers[top[pod]] for pod in pods if top[pod] != NO_OWNER}
    return np.isin(top, [index for index, controller in controllers.items() if controller in same])
