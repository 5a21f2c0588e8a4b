"""Tell the nodes that keep workloads up after a failure from those that only restart a spare replica.

The scheduler may take the displaced pods in any order. A mix of nodes therefore keeps workloads up only if the other
pods still fit after the spare replicas have taken their share.
"""

from collections.abc import Collection
from dataclasses import dataclass
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.checker import FitChecker, find_shortage_after
from gxsim.analysis.fit.displaced_pods import NodeDisruption, list_displaced_pods
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.sampling import FailureTolerance, enumerate_failures
from gxsim.analysis.fixes.edits.stand_ins import is_stand_in
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, pod_top_owner, pod_top_owners, pod_workload_key
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.quorum_stores import count_required, find_quorum_stores, find_replicated_stores
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.util.kernels.quorum import majority

PodMask = NDArray[np.bool_]


@dataclass(frozen=True, slots=True)
class RedundancySaving:
    """Of the ``planned`` new nodes, ``nodes`` suffice if spare replicas of ``workloads`` may stay Pending."""

    workloads: tuple[str, ...]
    planned: int
    nodes: int


def find_spare_workloads(
    state: ClusterState, model: Model, profile: SchedulerProfile, workloads: Collection[str]
) -> tuple[str, ...]:
    """Return those of *workloads* that a node failure leaves with Pending pods, if all these are spare replicas.

    It is empty if any of them is needed.
    """
    replicas, excused = SpareReplicas(state, model), set[str]()
    failures = enumerate_failures(state, FailureTolerance(nodes=1))
    for shortage in FitChecker(state, profile, NodeDisruption.DRAIN).find_shortages(failures):
        needed, spare = replicas.excuse(state, shortage)
        if any(pod_workload_key(needed.state, pod) in workloads for pod in needed.pods):
            return ()
        excused.update(spare)
    return tuple(sorted(excused.intersection(workloads)))


class SpareReplicas:
    """Decides which replicas the workloads of *state* can do without after a failure.

    Its methods take any later version of *state*, such as one with more nodes.
    """

    def __init__(self, state: ClusterState, model: Model):
        self._state, self._model = state, model

    def has_enough_replicas(
        self, state: ClusterState, owner: int, template: PodTemplate, running: NDArray[np.int64]
    ) -> bool:
        """Return True if the workload *owner* keeps its quorum, or else half of the replicas that it has in *state*.

        *template* is that of a failed replica. *running* has the top owner of each pod that still runs.
        """
        if owner == NO_OWNER:
            return False
        for voters, required in self._quorums:
            if owner in voters:
                return int(np.isin(running, list(voters)).sum()) >= required
        left = int(np.count_nonzero(running == owner))
        replicas = int(np.count_nonzero(state.pod_active & (pod_top_owners(state) == owner)))
        if any(group.selects_pod(template.namespace, template.labels) for group in self._model.consensus_groups):
            return left >= int(majority(replicas))
        return 2 * left >= replicas

    def excuse(self, state: ClusterState, shortage: PendingPods) -> tuple[PendingPods, set[str]]:
        """Return *shortage*, which follows a failure in *state*, without its spare replicas, and their workloads."""
        displaced = list_displaced_pods(state, shortage.nodes, shortage.zone)
        is_serving = state.pod_active & ~np.isin(state.pod_node, (PENDING, *shortage.nodes))
        is_serving &= ~state.details.pod_stuck[: len(is_serving)]
        spares = [pod for pod in displaced if self._is_spare(state, pod, is_serving)]
        workloads = {state.pod_key(pod): pod_workload_key(state, pod) for pod in spares}

        pending = set(map(shortage.state.pod_key, shortage.pods))
        if pending <= workloads.keys():
            worst = find_shortage_after(state, shortage.profile, shortage.nodes, shortage.zone, first=spares)
            shortage = worst or shortage
        needed = [pod for pod in shortage.pods if shortage.state.pod_key(pod) not in workloads]
        return shortage._replace(pods=needed), {workloads[key] for key in pending & workloads.keys()}

    def may_excuse(self, shortage: PendingPods) -> bool:
        """Return False if *shortage* has a pod that ``excuse`` would keep after any failure. True is inconclusive."""
        state = shortage.state
        owners = pod_top_owners(state)
        for owner in set(owners[shortage.pods].tolist()):
            is_voter = any(owner in voters for voters, _ in self._quorums)
            has_peers = is_voter or np.count_nonzero(state.pod_active & (owners == owner)) > 1
            if not (has_peers and self._can_have_spares(state, owner)):
                return False
        return bool(shortage.lost)

    def _can_have_spares(self, state: ClusterState, owner: int) -> bool:
        if owner == NO_OWNER or owner in self._owners_without_spares:
            return False
        workload = state.owners[owner]
        # The pods of one stand-in represent many workloads, so they are no peers.
        return workload.kind not in BATCH_KINDS and not is_stand_in(workload.key)

    def _is_spare(self, state: ClusterState, pod: int, is_serving: PodMask) -> bool:
        """Return True if the pods in *is_serving* do the work of *pod*, behind each of its Services."""
        owner = pod_top_owner(state, pod)
        if not self._can_have_spares(state, owner):
            return False
        workload = state.owners[owner]
        if not self.has_enough_replicas(state, owner, state.template_of(pod), pod_top_owners(state)[is_serving]):
            return False
        for service in state.cluster.services:
            if service.namespace == workload.namespace:
                is_member = service_pod_mask(state, service)
                if is_member[pod] and not (is_member & is_serving).any():
                    return False
        return True

    @cached_property
    def _quorums(self) -> list[tuple[Collection[int], int]]:
        """The owners of the voters of each quorum store, and how many voters it needs."""
        stores = find_quorum_stores(self._state, self._model)
        return [(store.voters, count_required(self._state, store)) for store in stores]

    @cached_property
    def _owners_without_spares(self) -> set[int]:
        """The workloads whose HPA sizes them for their load, and the stores in which no election replaces a primary."""
        targets = {hpa.target for hpa in self._state.cluster.autoscalers}
        owners = {row for row, owner in enumerate(self._state.owners) if owner.full_key in targets}
        for store in find_replicated_stores(self._state, self._model):
            if not store.has_elections:
                owners.update(store.members)
        return owners
