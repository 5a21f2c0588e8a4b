"""Try one failure after another with a single scheduler.

Most of the time of a new scheduler goes into preparing each pod template. Cordoning a failed node would discard that
work, so a trial only passes over the node, and puts its pods back afterwards.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import chain
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.fit.displaced_pods import NodeDisruption, list_eviction_waves, stays_terminating
from gxsim.analysis.fit.placer import PodPlacer
from gxsim.kube.state import PENDING, ClusterState
from gxsim.kube.state.columns import LONG_AGO_S
from gxsim.model.k8s.pod import PodTemplate


class FailureTrial(NamedTuple):
    """The ``new_nodes`` of the displaced pods, up to the first that does not fit or needs a full simulation.

    If there is no such pod, ``all_fit``. Otherwise the trial is inconclusive, since preemption or a retry may help.
    ``terminating`` has, by evicted pod, the row of the copy that stays on its unreachable node during the trial.
    """

    new_nodes: dict[int, int]
    all_fit: bool
    terminating: dict[int, int]


class TrialScheduler:
    """Moves pods in the state of *placer*, and puts them back."""

    def __init__(self, placer: PodPlacer):
        self.state, self.profile, self.framework = placer.state, placer.profile, placer.framework

    def try_failure(
        self, nodes: Nodes, moving: Sequence[int], disruption: NodeDisruption, *, by_priority: bool = True
    ) -> FailureTrial:
        """Return the outcome of ``failing``, and leave every pod where it was."""
        with self.failing(nodes, moving, disruption, by_priority=by_priority) as trial:
            return trial

    @contextmanager
    def failing(
        self, nodes: Nodes, moving: Sequence[int], disruption: NodeDisruption, *, by_priority: bool = True
    ) -> Iterator[FailureTrial]:
        """Within the block, the pods *moving* have left the *nodes* for those that ``simulate_rescheduling`` chooses.

        Unless the *disruption* is a drain, the state gains the rows of some deleted pods. Without *by_priority*, the
        scheduler takes the pods in the order of *moving*.
        """
        state = self.state
        waves = list_eviction_waves(state, nodes, moving, disruption)
        old_nodes = {pod: state.pod_node.item(pod) for pod in chain(*waves)}
        has_exceptions = self.profile.policy or self.framework.has_exceptions
        if has_exceptions or not all(self._can_undo_move(state.template_of(pod)) for pod in old_nodes):
            yield FailureTrial({}, all_fit=False, terminating={})
            return
        if by_priority:  # Replacements are created at the same instant, so only their priority changes their order.
            waves = [sorted(wave, key=lambda pod: -state.template_of(pod).priority) for wave in waves]
        trial = self._move(waves, set(moving), mask_surviving(state, nodes), disruption)
        try:
            yield trial
        finally:
            for copy in trial.terminating.values():
                if state.pod_exists[copy]:
                    state.delete(copy)
            for pod, node in old_nodes.items():
                if state.pod_node[pod] not in (PENDING, node):
                    state.unbind(pod)
                if state.pod_node[pod] == PENDING:
                    state.bind(pod, node)

    def _move(
        self, waves: list[list[int]], moving: set[int], is_surviving: NDArray[np.bool_], disruption: NodeDisruption
    ) -> FailureTrial:
        """Evict the *waves* of pods in turn, and bind those that are *moving* again until one does not fit."""
        state, new_nodes, terminating = self.state, dict[int, int](), dict[int, int]()
        for wave in waves:
            for pod in wave:
                if disruption is not NodeDisruption.DRAIN and stays_terminating(state, pod, is_replaced=pod in moving):
                    terminating[pod] = self._leave_terminating_copy(pod)
                state.unbind(pod)
            for pod in filter(moving.__contains__, wave):
                node = self.framework.choose_among(pod, is_surviving)
                if node == PENDING:
                    return FailureTrial(new_nodes, all_fit=False, terminating=terminating)
                state.bind(pod, node)
                new_nodes[pod] = node
        return FailureTrial(new_nodes, all_fit=True, terminating=terminating)

    def _leave_terminating_copy(self, pod: int) -> int:
        """Put a Terminating copy of *pod* on its node, where it counts for inter-pod affinity, and return its row."""
        state = self.state
        copy = state.create(state.pod_names[pod], state.template_of(pod), owner=state.pod_owner.item(pod), draw_key=0)
        state.bind(copy, state.pod_node.item(pod))
        state.terminate(copy, LONG_AGO_S)
        return copy

    def _can_undo_move(self, template: PodTemplate) -> bool:
        """Return True if moving a pod changes nothing but its node, and the taints of failed nodes do not matter."""
        if template.ephemeral_volumes or template.resource_claims or template.scheduling_gates:
            return False
        spreads = template.topology_spread_constraints or self.profile.default_spread
        if any(spread.node_taints_policy == "Honor" for spread in spreads):
            return False
        pvcs = (self.state.storage.claims.get(key) for key in template.claim_keys)
        return all(pvc and pvc.bound for pvc in pvcs)


def mask_surviving(state: ClusterState, failed_nodes: Nodes) -> NDArray[np.bool_]:
    """Return a (nodes,) mask of all nodes but the *failed_nodes*."""
    is_surviving = np.ones(len(state.nodes), bool)
    is_surviving[list(failed_nodes)] = False
    return is_surviving
