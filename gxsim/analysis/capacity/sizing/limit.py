"""Explain what determines the node count in ``size``, by checking what fails with fewer nodes."""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.state.entry_nodes import find_entry_nodes
from gxsim.analysis.fit.buying.offers import Offers
from gxsim.analysis.fit.checker import find_shortage, reschedule_stranded_pods
from gxsim.analysis.fit.displaced_pods import belongs_to_node, can_be_emptied, is_replica_host
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fit.placer import recreate
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.spread_settings import propose_settings
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE_KEY
from gxsim.kube.scheduler import Framework, SchedulerProfile, place, trial_state
from gxsim.kube.scheduler.plugins.node_resources_fit import NodeResourcesFit
from gxsim.kube.scheduler.registry import enabled_filters
from gxsim.kube.state import CPU, MEMORY, ClusterState, pod_workload_key
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.model.k8s.fit_error import Violation
from gxsim.model.spec.model import Model
from gxsim.simulation.raft.control_plane_roles import find_protected_nodes

RESOURCE, RULE, LOSS, STAYING, RESERVE = "resource", "rule", "loss", "nodes that stay", "reserve"
MAX_CHECKED_OWNERS = 20  # one Pending pod of each is examined
REMOVED_FRACTION = 0.01  # of a large mix, whose size is only searched to this precision
NODE_SELECTION_FILTERS = ("NodeAffinity", "TaintToleration")  # decide which nodes are intended for a pod


class SizeLimit(NamedTuple):
    """The reason why fewer nodes are not enough. ``kind`` is one of:

    - ``RESOURCE``: a pod of ``workload`` lacks the resource ``name``.
    - ``RULE``: the scheduler plugin ``name`` rejects the pod with ``violation``, even on nodes with capacity.
      A ``setting`` of the workloads may lift that limit.
    - ``LOSS``: the failure would leave no node.
    - ``STAYING``: every node is a control-plane node or has a pod that cannot move.
    - ``RESERVE``: a pool or the cluster would miss the reserve that is written as ``name``.
    """

    kind: str
    name: str = ""
    workload: str = ""
    violation: Violation | None = None
    setting: Proposal | None = None


class LimitFinder(NamedTuple):
    """Finds the limit for a ``state`` that has enough nodes to ``survive`` a failure.

    Pods in ``ignored`` may be Pending.
    """

    state: ClusterState
    profile: SchedulerProfile
    survive: FailureTolerance
    ignored: Collection[str]

    def for_mix(self, offers: Offers, counts: Sequence[int]) -> SizeLimit | None:
        """Find why fewer nodes than *counts* (per offer) are not enough, by removing some of the most common offer.

        Return None if no node would remain, or if all pods still fit.
        """
        fewer = [*counts]
        commonest = max(reversed(range(len(fewer))), key=fewer.__getitem__)
        fewer[commonest] = max(0, fewer[commonest] - max(1, int(REMOVED_FRACTION * sum(fewer))))
        if not sum(fewer) + offers.present:
            return None
        return self._limit_in(reschedule_stranded_pods(place_case(offers.case(fewer)).state, self.profile))

    def for_remaining_nodes(self, model: Model) -> SizeLimit | None:
        """Find why no further node can be removed, by trying it with the emptiest worker that can be emptied.

        Return None if all pods still fit.
        """
        state = self.state
        load = (state.requested / np.maximum(state.allocatable, 1))[:, [CPU, MEMORY]].max(axis=1)
        staying = find_protected_nodes(state, model) | {state.node_index.get(name) for name in find_entry_nodes(model)}
        workers = [node for node in np.flatnonzero(state.node_exists).tolist() if node not in staying]
        node = next((node for node in sorted(workers, key=load.__getitem__) if can_be_emptied(state, node)), None)
        if node is None:
            return SizeLimit(STAYING)
        trial, moved = trial_state(state), list[int]()
        for pod in pods_on_nodes(state, [node]):
            if belongs_to_node(state, pod) or is_replica_host(state, pod):
                trial.delete(pod)
            else:
                moved.append(recreate(trial, pod))
        for pod in np.flatnonzero(trial.pod_exists & (trial.pod_node == node)).tolist():  # finished pods
            trial.delete(pod)
        trial.remove_node(node)
        place(trial, moved, profile=self.profile)
        return self._limit_in(trial)

    def for_shortage(self, shortage: PendingPods) -> SizeLimit | None:
        """Find the cause of *shortage*.

        A scheduling rule takes precedence over a resource, as larger nodes would not fix it. A node without GPUs is no
        candidate for a pod that requests one, so it does not matter that the rules allow that node.
        """
        state = shortage.state
        is_surviving = surviving_nodes(state)
        if not is_surviving.any():
            return SizeLimit(LOSS)
        pods = [*{int(state.pod_owner[pod]): pod for pod in shortage.pods}.values()][:MAX_CHECKED_OWNERS]
        rules = tuple(name for name in enabled_filters(self.profile) if name != NodeResourcesFit.name)
        without_resources = Framework(state, replace(self.profile, filters=rules))
        for pod in pods:
            candidates = _find_equipped_nodes(state, pod, is_surviving)
            if not (without_resources.feasible(pod) & candidates).any():
                setting = propose_settings(state, self.profile, shortage.pods, shortage.nodes)
                limit = _rule_limit(without_resources, pod, candidates)
                return limit and limit._replace(setting=setting)
        diagnosis = Framework(state, self.profile).explain(pods[0]).diagnosis
        allowed_nodes = np.flatnonzero(without_resources.feasible(pods[0]) & is_surviving).tolist()
        rejections = map(diagnosis.rejection_for, allowed_nodes)
        lacking = Counter(name for rejection in rejections if rejection for name in rejection.lacking)
        return self._resource_limit(lacking, pod_workload_key(state, pods[0])) if lacking else None

    def _limit_in(self, fewer: ClusterState) -> SizeLimit | None:
        """Return the resource or rule that leaves pods Pending in the state with *fewer* nodes, or None if all fit."""
        shortage = find_shortage(fewer, self.profile, self.survive, self.ignored)
        return self.for_shortage(shortage) if shortage else None

    def _resource_limit(self, lacking: Counter[str], workload: str) -> SizeLimit:
        """Report the resource that most nodes lack for a pod of *workload* as the reason against fewer nodes.

        *lacking* counts those nodes by resource. Ties go to the most heavily requested resource.
        """
        state, intended = self.state, self.state.node_exists
        active = np.flatnonzero(state.pod_active).tolist()
        workload_pods = (pod for pod in active if pod_workload_key(state, pod) == workload)
        if (pod := next(workload_pods, None)) is not None and not belongs_to_node(state, pod):
            intended = intended & Framework(state, replace(self.profile, filters=NODE_SELECTION_FILTERS)).feasible(pod)
        shares = dict(zip(state.resources, requested_shares(state, intended).tolist(), strict=True))
        name = max(lacking, key=lambda name: (lacking[name], shares.get(name, 0.0)))
        return SizeLimit(RESOURCE, name, workload)


def surviving_nodes(state: ClusterState) -> NDArray[np.bool_]:
    """Return a mask of the nodes that exist and are not unreachable."""
    is_reached = [all(taint.key != UNREACHABLE_KEY for taint in taints) for taints in state.taints]
    return state.node_exists & np.array(is_reached, bool)


def requested_shares(state: ClusterState, nodes: NDArray[np.bool_]) -> NDArray[np.float64]:
    """Return the requested fraction of each resource, summed over the nodes in the mask *nodes*."""
    return np.asarray(state.requested[nodes].sum(axis=0) / np.maximum(state.allocatable[nodes].sum(axis=0), 1))


def _find_equipped_nodes(state: ClusterState, pod: int, nodes: NDArray[np.bool_]) -> NDArray[np.bool_]:
    """Return a mask of those *nodes* that offer every resource of *pod*, such as a GPU, or all of them if none does."""
    equipped = nodes & (state.allocatable[:, state.requests_of(pod) > 0] > 0).all(axis=1)
    return equipped if equipped.any() else nodes


def _rule_limit(framework: Framework, pod: int, candidates: NDArray[np.bool_]) -> SizeLimit | None:
    """Build the limit from the most common reason why the nodes in the mask *candidates* reject *pod*.

    Reasons from nodes that are intended for the pod take precedence.
    """
    diagnosis = framework.explain(pod).diagnosis
    rejections = Counter(filter(None, map(diagnosis.rejection_for, np.flatnonzero(candidates).tolist())))
    if not rejections:
        return None
    selecting = (*NODE_SELECTION_FILTERS, "NodeUnschedulable")
    top = max(rejections, key=lambda rejection: (rejection.plugin not in selecting, rejections[rejection]))
    return SizeLimit(RULE, top.plugin, pod_workload_key(framework.state, pod), top.violations[0])
