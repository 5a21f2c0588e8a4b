"""Tell from one run how hard the pods that it creates compete for room on the nodes."""

from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.checker import FitChecker
from gxsim.kube.controllers.disruption.pdb import pdbs_for_pod
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import PENDING, ClusterState, pod_workload_kind
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.kube.state.timeline import NODE_QUANTITIES, Timeline
from gxsim.model.k8s.fit_error import Constraint
lazy from gxsim.analysis.base.runs.runner import SimulationStart


class Competition:
    """The pods that the run *timeline*, which began at *start*, creates from *from_s* on."""

    def __init__(self, start: SimulationStart, timeline: Timeline, from_s: float):
        self._start, self._timeline, self._from_s = start, timeline, from_s
        self._state = state = timeline.state
        joined = {state.node_index[launch.node.name] for launch in state.records.read(PoolActivity).joined}
        self._pods: list[int] = []
        for pod in np.flatnonzero(state.pod_created_s >= from_s).tolist():
            # A pool's new node starts with its DaemonSet pods, before any other can take their room.
            if state.pod_node[pod] not in joined or pod_workload_kind(state, pod) != "DaemonSet":
                self._pods.append(pod)

    @cached_property
    def can_preempt(self) -> bool:
        """True if a new pod may preempt, and has a higher priority than some other pod."""
        state = self._state
        if not self._start.case.profile.preemption:
            return False
        templates = {state.pod_template.item(pod): state.template_of(pod) for pod in self._pods}.values()
        preempting = [template.priority for template in templates if template.preemption_policy != "Never"]
        priorities = np.array([template.priority for template in state.templates])[state.pod_template]
        return bool(preempting) and max(preempting) > int(priorities.min())

    @cached_property
    def has_shortage(self) -> bool:
        """True if a pod was preempted, or if a new pod lacked resources that other new pods may have taken."""
        rivals = {self._state.pod_key(pod): pod for pod in self._pods} if len(self._pods) > 1 else {}
        for event in self._timeline.events:
            if event.reason == "Preempted" and event.time_s >= self._from_s:
                return True
            lacks_resources = event.fit_error is not None and Constraint.RESOURCE in event.fit_error.constraints
            if lacks_resources and event.name in rivals and rivals[event.name] not in self._unplaceable:
                return True
        return False

    @property
    def lacks_room(self) -> bool:
        """True if the run has a shortage, unless node pools have ended it."""
        if self._state.cluster.node_pools and self._unplaceable.issuperset(self._waiting):
            return False
        return self.has_shortage

    @property
    def is_contested(self) -> bool:
        """True if the order of the pods decides which of them run.

        Even if a node pool ends the shortage, another order may preempt other pods, such as those of its autoscaler.
        """
        return self.lacks_room or (self.has_shortage and self.can_preempt)

    @cached_property
    def is_tight(self) -> bool:
        """True if the run has a shortage, or if it ends without room for one more copy of some new pod.

        A run is also tight if its pods compete for the disruptions that a PDB allows.
        """
        if self.has_shortage or self._has_contended_pdb:
            return True
        if len(self._pods) < 2 or not self._placed:
            return False
        state, scheduler = self._state, self._start.create_scheduler(self._state.copy())
        requests = state.template_requests[state.pod_template[self._placed]]
        # A copy may fit nowhere only because replicas keep apart. What the pod's own node could spare counts too.
        is_full = (state.allocatable - state.requested < requests.max(axis=0))[state.pod_node[self._placed]]
        crowded = np.array(self._placed)[(is_full & (requests > 0)).any(axis=1)].tolist()
        samples = {state.pod_template.item(pod): pod for pod in crowded}
        return not all(scheduler.feasible(pod).any() for pod in samples.values())

    @cached_property
    def has_ample_room(self) -> bool:
        """True if every order of the new pods provably gives a place to the same ones. False is inconclusive."""
        if self.has_shortage or self._has_contended_pdb:
            return False
        if len(self._pods) < 2 or not self._placed:
            return True
        state = self._without_new_pods
        movable = [pod for pod in self._pods if pod_workload_kind(state, pod) != "DaemonSet"]
        # The pods that leave during the run may hold their room until after the new ones arrive.
        requested, at_start = state.requested.copy(), self._start.state.requested
        requested[: len(at_start)] = np.maximum(requested[: len(at_start)], at_start)
        checker = FitChecker(state, self._start.case.profile)
        pods = [pod for pod in movable if pod not in self._unplaceable]
        return checker.is_certain_to_place(pods, self._mask_steady_nodes(), requested)

    @cached_property
    def _has_contended_pdb(self) -> bool:
        """True if a PDB covers a new pod that fits nowhere, and one that has a node.

        Evicting the predecessor of the former permanently uses up a disruption, which can block later evictions.
        """
        state = self._state
        depleted = {pdb.key for pod in self._unplaceable for pdb in pdbs_for_pod(state, pod)}
        return bool(depleted) and any(pdb.key in depleted for pod in self._placed for pdb in pdbs_for_pod(state, pod))

    @cached_property
    def _placed(self) -> list[int]:
        """The new pods that have a node at the end, and could have had another one."""
        state = self._state
        bound = (pod for pod in self._pods if state.pod_active[pod] and state.pod_node[pod] != PENDING)
        return [pod for pod in bound if pod_workload_kind(state, pod) != "DaemonSet"]

    @cached_property
    def _waiting(self) -> list[int]:
        """The new pods that are Pending at the end."""
        return [pod for pod in self._pods if self._state.pod_active[pod] and self._state.pod_node[pod] == PENDING]

    @cached_property
    def _without_new_pods(self) -> ClusterState:
        state = self._state.copy()
        for pod in self._placed:
            state.unbind(pod)
        return state

    @cached_property
    def _unplaceable(self) -> set[int]:
        """The new pods that stay Pending in any order, because they fit nowhere even without the others."""
        state, waiting = self._state, self._waiting
        if not waiting:
            return set()
        scheduler = self._start.create_scheduler(self._without_new_pods)
        # A pod that must run beside another one may need a new pod to come first.
        independent = (pod for pod in waiting if not state.template_of(pod).pod_affinity.required)
        return {pod for pod in independent if not self._can_get_node(scheduler, pod)}

    def _can_get_node(self, scheduler: Framework, pod: int) -> bool:
        """Return True if *pod* fits on some node, if need be by preemption."""
        if scheduler.feasible(pod).any():
            return True
        return self.can_preempt and scheduler.preempt(pod, scheduler.decide(pod)) is not None

    def _mask_steady_nodes(self) -> NDArray[np.bool_]:
        """Return a mask of the nodes that neither fail, nor are cordoned, added or removed during the run."""
        is_steady = np.ones(len(self._state.nodes), bool)
        for quantity in NODE_QUANTITIES:
            changes = self._timeline.changes(quantity)
            is_steady[changes.rows[changes.times_s > 0]] = False
        return is_steady
