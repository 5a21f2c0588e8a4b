"""Release the PDBs that an operator maintains, once an eviction no longer endangers its data."""

from collections.abc import Sequence

import numpy as np

from gxsim.kube.controllers.disruption.pdb import pdbs_for_pod
from gxsim.kube.controllers.operators.copy_eviction import Providers, plan_copy_eviction
from gxsim.kube.controllers.operators.failover import find_standby, is_deleted_on_cordon
from gxsim.kube.controllers.operators.migration import can_migrate
from gxsim.kube.state import PHASE_RUNNING, ClusterState
from gxsim.kube.state.operators import (
    ReleasedPDBs,
    failure_domain,
    group_pods,
    is_available,
    is_operator_running,
)
from gxsim.kube.state.provided_volumes import find_volume_providers
from gxsim.kube.state.roles import current_leader
from gxsim.model.k8s.operator_profile import AFTER_DETACH, BY_FAILURE_DOMAIN, SERVER, ManagedGroup


class PDBRelease:
    """Keeps ``ReleasedPDBs`` current. While an operator is down, its PDBs stay as they are."""

    def __init__(self, state: ClusterState):
        self._released = state.records.get_or_create(ReleasedPDBs).pods

    def sync(self, state: ClusterState, group: ManagedGroup) -> None:
        """Decide which pods of *group* their PDBs no longer protect."""
        release = group.component.pdbs and group.component.pdbs.release
        if release not in (AFTER_DETACH, BY_FAILURE_DOMAIN) or not is_operator_running(state, group):
            return
        pods = [pod for pod in group_pods(state, group) if state.pod_exists[pod]]
        released = (
            self._find_detached(state, group, pods) if release == AFTER_DETACH else _find_open_domain(state, group)
        )
        for pod in pods:
            if (pod in released) != (pod in self._released):
                self._released ^= {pod}
                state.touched.append(pod)

    def _find_detached(self, state: ClusterState, group: ManagedGroup, pods: Sequence[int]) -> set[int]:
        """Return those of *pods* that are on a cordoned node without attached volumes or last copies."""
        cordoned = [pod for pod in pods if state.pod_node[pod] >= 0 and state.unschedulable[state.pod_node[pod]]]
        released = self._released.intersection(cordoned)
        waiting = [pod for pod in cordoned if pod not in released and is_available(state, pod)]
        providers = find_volume_providers(state) if waiting else {}
        for pod in waiting:
            if _has_attached_volumes(state, group, int(state.pod_node[pod]), providers):
                continue
            eviction = plan_copy_eviction(state, pod, providers)
            if not eviction.pvcs:
                released.add(pod)
                if eviction.moved.targets:
                    state.records.store(eviction.moved)
        return released


def _has_attached_volumes(state: ClusterState, group: ManagedGroup, node: int, providers: Providers) -> bool:
    """Return True if a volume of the group's operator is attached to *node*.

    A volume with a server is attached where that runs, and not where its clients do.
    """
    direct, servers = set[str](), set[ManagedGroup | None]()
    for pvc, entries in providers.items():
        own = [provider for provider in entries if provider.group.profile.name == group.profile.name]
        serving = {provider.group for provider in own if provider.settings.layout == SERVER}
        servers |= serving
        if own and not serving:
            direct.add(pvc)
    pods = np.flatnonzero(state.pod_exists & (state.pod_node == node) & (state.pod_phase <= PHASE_RUNNING))
    templates = (state.template_of(pod) for pod in pods.tolist())
    return any(template.managed in servers or not direct.isdisjoint(template.claim_keys) for template in templates)


def _find_open_domain(state: ClusterState, group: ManagedGroup) -> set[int]:
    """Return the pods of the only failure domain in which a pod is down; none if there are several, or none.

    A pod that the operator's PDBs leave out does not count.
    """
    label = group.component.failure_domain_label
    pods = [pod for pod in group_pods(state, group) if state.pod_exists[pod] and state.pod_phase[pod] <= PHASE_RUNNING]
    down = [pod for pod in pods if not is_available(state, pod)]
    counted = [pod for pod in down if any(group.maintains(p.namespace, p.name) for p in pdbs_for_pod(state, pod))]
    domains = {failure_domain(state, pod, label) for pod in counted if _has_domain(state, pod, label)}
    return {pod for pod in pods if failure_domain(state, pod, label) in domains} if len(domains) == 1 else set()


def _has_domain(state: ClusterState, pod: int, label: str) -> bool:
    return state.pod_node[pod] >= 0 or label in state.template_of(pod).labels


def is_released_on_cordon(state: ClusterState, pod: int) -> bool:
    """Predict whether its operator lets *pod* go once its node is cordoned and drained, although a PDB protects it."""
    group = state.template_of(pod).managed
    if group is None or not is_operator_running(state, group):
        return False
    if not all(group.maintains(pdb.namespace, pdb.name) for pdb in pdbs_for_pod(state, pod)):
        return False
    if can_migrate(state, pod):
        return True
    role, pdbs = group.component.role, group.component.pdbs
    if role and role.switchover and pod == current_leader(state, group):
        if not state.nodes:  # manifests alone
            return len(group_pods(state, group)) > 1 or is_deleted_on_cordon(state, group)
        avoid = {int(state.pod_node[pod]), *np.flatnonzero(state.unschedulable).tolist()}
        return find_standby(state, group, pod, avoid=avoid) is not None or is_deleted_on_cordon(state, group)
    if pdbs and pdbs.release == AFTER_DETACH:
        return not plan_copy_eviction(state, pod).pvcs
    return pdbs is not None and pdbs.release == BY_FAILURE_DOMAIN and pod in _find_open_domain(state, group)
