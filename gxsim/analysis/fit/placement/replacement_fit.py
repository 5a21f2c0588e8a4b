"""Check whether the replacement of a running pod would fit on a node if only that pod were deleted."""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.admission.node_name import kubelet_rejection_reason
from gxsim.kube.controllers.volume.ephemeral_claims import missing_ephemeral_claims
from gxsim.kube.controllers.volume.immediate_claims import bind_immediately
from gxsim.kube.scheduler import Framework, SchedulerProfile, trial_state
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.fit_error import Constraint, FitError
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.reasons import Reason

KUBELET = "kubelet"  # used as the plugin name when the template sets nodeName


class SchedulingFailure(NamedTuple):
    """The scheduler's or kubelet's ``message``, and the ``plugin`` that rejects the pod's current node."""

    message: str
    plugin: str
    constraint: Constraint | None = None
    fit_error: FitError | None = None


class ReplacementFit:
    """Tries to schedule replacement pods in one copy of a state. Each pod is restored before the next is tried."""

    def __init__(self, state: ClusterState, profile: SchedulerProfile):
        self._state = trial_state(state)
        self._framework = Framework(self._state, profile)

    def find_not_fitting_in_place(self, pods: Sequence[int], template: PodTemplate) -> list[int]:
        """Return those of *pods* whose current node may not accept a replacement made from *template*.

        All *pods* have the same owner. The node affinity of a DaemonSet pod is ignored, so that one template serves for
        all nodes.
        """
        state, owner = self._state, int(self._state.pod_owner[pods[0]])
        if template.ephemeral_volumes or template.node_name:
            return [*pods]
        if state.owners[owner].kind == "DaemonSet":
            template = replace(template, node_affinity=None)
        replacement = state.create("successor", template, owner=owner, draw_key=0)
        fits = self._framework.fits_in_place_of(replacement, pods)
        state.delete(replacement)
        return [pod for pod, does_fit in zip(pods, fits, strict=True) if not does_fit]

    def feasible_nodes(self, pod: int) -> NDArray[np.bool_]:
        """Return a mask of the nodes on which one more pod like *pod* passes the scheduler's filters."""
        state = self._state
        template = replace(state.template_of(pod), ephemeral_volumes=())
        replacement = state.create("successor", template, owner=int(state.pod_owner[pod]), draw_key=0)
        fits = self._framework.feasible(replacement).copy()
        state.delete(replacement)
        return fits

    def find_failure(self, pod: int, template: PodTemplate) -> SchedulingFailure | None:
        """Return why no node accepts a replacement of *pod* made from *template*, or None if one does, even by
        preemption.

        Call this at most once for each pod.
        """
        state = self._state
        node, owner, ordinal = (int(column[pod]) for column in (state.pod_node, state.pod_owner, state.pod_ordinal))
        state.delete(pod, keep_claims=True)
        failure = self._check_kubelet(template) if template.node_name else self._check_scheduler(pod, template)
        old_template = state.template_of(pod)
        state.bind(state.create(state.pod_names[pod], old_template, owner=owner, ordinal=ordinal, draw_key=0), node)
        return failure

    def _check_kubelet(self, template: PodTemplate) -> SchedulingFailure | None:
        """Return why the node in the ``nodeName`` of *template* would reject the pod, or None if it accepts it."""
        node = self._state.node_index.get(template.node_name)
        reason = "there is no such node" if node is None else kubelet_rejection_reason(self._state, template, node)
        if not reason:
            return None
        return SchedulingFailure(f"its nodeName {template.node_name} rejects the pod: {reason}", KUBELET)

    def _check_scheduler(self, pod: int, template: PodTemplate) -> SchedulingFailure | None:
        """Return why the scheduler finds no node for a replacement of *pod*, even by preemption, or None if it does.

        The failure names the plugin that rules out the pod's current node, if there is one.
        """
        state = self._state
        name, owner = f"{state.pod_names[pod]}-successor", int(state.pod_owner[pod])
        replacement = state.create(name, template, owner=owner, draw_key=0)
        if template.ephemeral_volumes:
            for pvc in missing_ephemeral_claims(state, replacement):
                state.storage.put_claim(pvc)
            bind_immediately(state)
        decision = self._framework.decide(replacement)
        state.delete(replacement)
        if decision.diagnosis is None or self._framework.preempt(replacement, decision):
            return None
        rejection = decision.diagnosis.blocking.rejection_for(int(state.pod_node[pod]))
        message = Reason.unschedulable(decision.diagnosis.fit_error).text(brief=True)
        if rejection is None:
            return SchedulingFailure(message, "")
        return SchedulingFailure(message, rejection.plugin, rejection.violations[0].constraint, decision.fit_error)
