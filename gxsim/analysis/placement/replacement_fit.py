"""Whether a node takes the successor of a running pod, once that pod alone is gone."""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.admission.node_name import rejection
from gxsim.kube.controllers.volume.ephemeral_claims import lacking_claims
from gxsim.kube.controllers.volume.immediate_claims import bind_immediately
from gxsim.kube.scheduler import Framework, Profile, trial_state
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.reasons import Reason

KUBELET = "kubelet"  # in the place of a plugin, where the template names its node


class NoPlace(NamedTuple):
    """The *message* of scheduler or kubelet, and the *plugin* that refuses the node on which the pod runs now."""

    message: str
    plugin: str
    constraint: Constraint | None = None


class SuccessorPlaces:
    """Tries successors in one copy of *state*, in which each pod is put back before the next is tried."""

    def __init__(self, state: ClusterState, profile: Profile):
        self._state = trial_state(state)
        self._framework = Framework(self._state, profile)

    def without_room_in_place(self, pods: Sequence[int], template: PodTemplate) -> list[int]:
        """Those of *pods*, of one owner, whose own node may not take a pod of *template* in their place.

        The pin of a DaemonSet's pod is left out, so that one *template* stands for all nodes.
        """
        state, owner = self._state, int(self._state.pod_owner[pods[0]])
        if template.ephemeral_volumes or template.node_name:
            return [*pods]
        if state.owners[owner].kind == "DaemonSet":
            template = replace(template, node_affinity=None)
        successor = state.create("successor", template, owner=owner, draw_key=0)
        fits = self._framework.fits_in_place_of(successor, pods)
        state.delete(successor)
        return [pod for pod, has_room in zip(pods, fits, strict=True) if not has_room]

    def fitting(self, pod: int) -> NDArray[np.bool_]:
        """(nodes,) True where one more pod like *pod* passes the filters."""
        state = self._state
        template = replace(state.templates[state.pod_template[pod]], ephemeral_volumes=())
        successor = state.create("successor", template, owner=int(state.pod_owner[pod]), draw_key=0)
        fits = self._framework.feasible(successor).copy()
        state.delete(successor)
        return fits

    def refusal(self, pod: int, template: PodTemplate) -> NoPlace | None:
        """Why no node takes a pod of *template* after *pod*; None where one does, be it by preemption.

        Each pod can be asked about once.
        """
        state = self._state
        node, owner, ordinal = (int(column[pod]) for column in (state.pod_node, state.pod_owner, state.pod_ordinal))
        state.delete(pod, keep_claims=True)
        refusal = self._of_kubelet(template) if template.node_name else self._of_scheduler(pod, template)
        before = state.templates[state.pod_template[pod]]
        state.bind(state.create(state.pod_names[pod], before, owner=owner, ordinal=ordinal, draw_key=0), node)
        return refusal

    def _of_kubelet(self, template: PodTemplate) -> NoPlace | None:
        node = self._state.node_index.get(template.node_name)
        reason = "there is no such node" if node is None else rejection(self._state, template, node)
        return NoPlace(f"its nodeName {template.node_name} rejects the pod: {reason}", KUBELET) if reason else None

    def _of_scheduler(self, pod: int, template: PodTemplate) -> NoPlace | None:
        state = self._state
        name, owner = f"{state.pod_names[pod]}-successor", int(state.pod_owner[pod])
        successor = state.create(name, template, owner=owner, draw_key=0)
        if template.ephemeral_volumes:
            for claim in lacking_claims(state, successor):
                state.storage.put_claim(claim)
            bind_immediately(state)
        decision = self._framework.decide(successor)
        state.delete(successor)
        if decision.diagnosis is None or self._framework.preempt(successor, decision):
            return None
        own = decision.diagnosis.blocking.refusal(int(state.pod_node[pod]))
        message = Reason.unschedulable(decision.diagnosis.fit_error).text(brief=True)
        return NoPlace(message, own.plugin, own.violations[0].constraint) if own else NoPlace(message, "")
