"""Predict whether an autoscaler would add a node for a pod that fits on no existing node.

The node pools decide. Labels are the fallback for autoscalers without a pool, such as Autopilot, Fargate and
Karpenter's old Provisioners.
"""

from collections.abc import Iterable, Sequence
from enum import IntEnum, auto
from functools import cached_property, partial
from typing import NamedTuple

from gxsim.kube.controllers.volume.ephemeral_claims import create_trial_pod
from gxsim.kube.node_pools.scale_up import ScaleUpPlan, can_trigger_scale_up, check_pools, plan_scale_up
from gxsim.kube.scheduler import DEFAULT_PROFILE, SchedulerProfile, trial_state
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.loader.objects.node_autoscalers import FARGATE, FARGATE_SCHEDULER, find_autoscalers_without_pool
from gxsim.model.k8s.node_pool import NodePool, PoolRefusal
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.reasons.pools import decisive_refusal
from gxsim.util.sharing import SharedResults

_WITHOUT_POOL = SharedResults[ClusterState, list[str]]()  # finding them reads the name of every pod


class GetsNode(IntEnum):
    """The outcome of a `NewNodePrediction`, ordered from worst to best."""

    NO = auto()
    UNKNOWN = auto()
    YES = auto()


class NewNodePrediction(NamedTuple):
    """The predicted outcome for one pod, and the name of the ``autoscaler`` that would or might add its node.

    ``refusal`` is that of the autoscaled pool that comes closest to taking the pod, if it explains the prediction.
    ``pool`` is the name of the pool that adds the node, if one does.
    """

    gets_node: GetsNode
    autoscaler: str = ""
    refusal: PoolRefusal | None = None
    pool: str = ""

    @property
    def is_possible(self) -> bool:
        """True unless a new node is ruled out."""
        return self.gets_node is not GetsNode.NO


class NewNodePredictor:
    """Predicts new nodes for the pods of *state*. Valid until the state changes."""

    def __init__(self, state: ClusterState, profile: SchedulerProfile = DEFAULT_PROFILE):
        self._state, self._profile = state, profile
        self._pools = {pool.name: pool for pool in state.cluster.node_pools if pool.autoscaler}

    def predict(self, pod: int) -> NewNodePrediction:
        """Predict whether *pod* gets a new node.

        A Pending pod competes with the other Pending pods for the pools' limits. A bound pod stands for its
        replacement.
        """
        state = self._state
        template = state.template_of(pod)
        if not self._can_use_pools(template) or not can_trigger_scale_up(state, pod):
            return self._predict_by_labels(template)
        refusals = state.records.read(PoolActivity).refusals.get(pod)
        if not refusals and state.pod_node[pod] == PENDING:
            if pool := self._pool_by_pod.get(pod):
                return NewNodePrediction(GetsNode.YES, pool.scaler.value, pool=pool.family)
            refusals = self._plan.refusals.get(pod)
        return self._predict_by_pools(template, refusals or check_pools(state, pod, self._profile))

    def predict_worst(self, pods: Iterable[int]) -> NewNodePrediction:
        """Return the worst prediction for any of *pods*, of which there must be at least one."""
        return min(map(self.predict, pods), key=lambda prediction: prediction.gets_node)

    def predict_for_template(self, template: PodTemplate, replaces: int | None = None) -> NewNodePrediction:
        """Predict whether a pod created from *template* gets a new node. It *replaces* a pod, or is an extra one."""
        if not self._can_use_pools(template):
            return self._predict_by_labels(template)
        state, owner = trial_state(self._state), NO_OWNER
        if replaces is not None:
            owner = int(state.pod_owner[replaces])
            state.delete(replaces, keep_claims=True)
        pod = create_trial_pod(state, "next pod", template, owner=owner)
        if not can_trigger_scale_up(state, pod):
            return self._predict_by_labels(template)
        return self._predict_by_pools(template, check_pools(state, pod, self._profile))

    def _can_use_pools(self, template: PodTemplate) -> bool:
        return bool(self._pools) and template.scheduler_name != FARGATE_SCHEDULER

    def _predict_by_pools(self, template: PodTemplate, refusals: Sequence[PoolRefusal]) -> NewNodePrediction:
        """Derive the prediction from the pools' *refusals*. A pool without a refusal takes the pod."""
        refusing = {refusal.pool for refusal in refusals}
        if pool := next((pool for name, pool in self._pools.items() if name not in refusing), None):
            return NewNodePrediction(GetsNode.YES, pool.scaler.value, pool=pool.family)
        refusal = decisive_refusal(refusal for refusal in refusals if refusal.pool in self._pools)
        if refusal and refusal.cause.is_unknown:
            return NewNodePrediction(GetsNode.UNKNOWN, self._pools[refusal.pool].scaler.value, refusal)
        fallback = self._predict_by_labels(template)
        return fallback if fallback.is_possible else NewNodePrediction(GetsNode.NO, refusal=refusal)

    def _predict_by_labels(self, template: PodTemplate) -> NewNodePrediction:
        """Predict what the autoscalers without a pool do. Their limits and node shapes are unknown."""
        if template.scheduler_name == FARGATE_SCHEDULER:
            return NewNodePrediction(GetsNode.YES, FARGATE)
        if self._autoscaler_without_pool and not template.names_its_nodes:
            return NewNodePrediction(GetsNode.UNKNOWN, self._autoscaler_without_pool)
        return NewNodePrediction(GetsNode.NO)

    @cached_property
    def _autoscaler_without_pool(self) -> str:
        """The name of such an autoscaler, or "". Fargate does not count, because it serves only its own pods."""
        cluster = self._state.cluster
        if cluster.has_fixed_size:
            return ""
        names = _WITHOUT_POOL.get(self._state, (cluster,), partial(find_autoscalers_without_pool, cluster))
        return next((name for name in names if name != FARGATE), "")

    @cached_property
    def _plan(self) -> ScaleUpPlan:
        return plan_scale_up(self._state, profile=self._profile)

    @cached_property
    def _pool_by_pod(self) -> dict[int, NodePool]:
        """The pool of the planned or starting node of each Pending pod that has one."""
        starting = self._state.records.read(PoolActivity).starting
        awaited = {pod: self._pools[launch.pool] for launch in starting for pod in launch.pods}
        return awaited | {pod: node.pool for node in self._plan.nodes for pod in node.pods}


def is_fargate_pod(state: ClusterState, pod: int) -> bool:
    """Return True if *pod* runs on Fargate, which starts a dedicated node for each pod."""
    return state.template_of(pod).scheduler_name == FARGATE_SCHEDULER
