"""Predict whether the next pod of a workload is admitted and which nodes take it, for ``check`` and ``diff``."""

from collections.abc import Hashable, Sequence
from dataclasses import replace
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.review.base.change import Side
from gxsim.analysis.review.base.rollout_limits import rollout_bounds
from gxsim.analysis.review.findings import Key
from gxsim.kube.controllers.admission.admission import Admission, Refused
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.controllers.common.names import HASH_LABEL
from gxsim.kube.scheduler import Framework, Profile, trial_state
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.state import ClusterState
from gxsim.kube.state.volume_nodes import volume_nodes
from gxsim.loader.nodes.cloned_nodes import CORDON
from gxsim.model.k8s.denial import POD_SECURITY, Denial
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import NODE_CONDITIONS, PodTemplate, Toleration
from gxsim.simulation.dependencies.build import zone_of

FEW_NODES = 50  # with room on more, the pods of others are taken not to keep a pod from all of them; chosen
SELECTOR, TAINTS, SIZE, VOLUME = (
    "node selector or affinity",
    "taints or cordons",
    "resource requests",
    "volume location",
)


class Nodes:
    """The nodes of one *side* that take a pod, each answer with one truth value for each node."""

    def __init__(self, side: Side):
        self.side, self.state = side, side.state
        self._selected: dict[object, np.ndarray] = {}
        self._tolerated: dict[tuple[Toleration, ...], np.ndarray] = {}

    @cached_property
    def areas(self) -> dict[str, np.ndarray]:
        """The name of each node and of its zone, empty without one."""
        nodes = self.state.nodes
        zones = [zone_of(node) for node in nodes]
        return {"node": np.array([node.name for node in nodes]), "zone": np.array(zones)}

    def names(self, area: str, nodes: np.ndarray) -> set[str]:
        """The names of *nodes*, or of their zones."""
        return set(self.areas[area][nodes].tolist()) - {""}

    def is_one(self, area: str, nodes: np.ndarray) -> bool:
        """Whether *nodes* are one node, or in one zone."""
        names = self.areas[area][nodes]
        return bool(len(names) and names[0] and names[-1] == names[0] and (names == names[0]).all())

    def of_template(self, template: PodTemplate) -> dict[str, np.ndarray]:
        """The nodes that each cause leaves to the pods of *template*, were they empty."""
        state, selection = self.state, (template.node_name, *template.node_selector.items(), template.node_affinity)
        if selection not in self._selected:
            self._selected[selection] = self._among([*allowed_nodes(template, state.nodes)])
        if template.tolerations not in self._tolerated:
            refusals = (first_untolerated(taints, template.tolerations) for taints in self._taints)
            self._tolerated[template.tolerations] = np.array([refusal is None for refusal in refusals])
        fits = self._among(range(len(state.nodes)))
        for name, amount in template.requests.items():
            column = state.resource_index.get(name)
            fits &= amount <= (0 if column is None else state.allocatable[:, column])
        tolerated = self._tolerated[template.tolerations] | bool(template.node_name)
        return {SELECTOR: self._selected[selection], TAINTS: tolerated, SIZE: fits}

    def of_pods(self, key: Key, template: PodTemplate) -> list[dict[str, np.ndarray]]:
        """The same for the successors of a workload's pods, with their volumes: once for those that have the same."""
        state, own = self.state, self.of_template(template)
        of_pods = (state.templates[state.pod_template[pod]].lasting_claims for pod in self.side.pods[key])
        claims = dict.fromkeys(of_pods) or ({template.lasting_claims: None} if key[0] == "CronJob" else {})
        return [own | {VOLUME: self._reached(key[1], names)} for names in claims]

    def stranded(self, key: Key, template: PodTemplate) -> list[int]:
        """The pods of a workload whose successors no node takes."""
        state, left = self.state, nodes_left(self.of_template(template))
        claims = {pod: state.templates[state.pod_template[pod]].lasting_claims for pod in self.side.pods[key]}
        return [pod for pod, names in claims.items() if not (left & self._reached(key[1], names)).any()]

    @cached_property
    def _taints(self) -> list[list[Taint]]:
        """Those of each node but for its conditions, which pass."""
        cordon = Taint(key=CORDON, value="", effect="NoSchedule")
        return [
            [*(one for one in node.taints if not one.key.startswith(NODE_CONDITIONS)), *[cordon] * node.unschedulable]
            for node in self.state.nodes
        ]

    def _among(self, rows: Sequence[int]) -> np.ndarray:
        nodes = np.zeros(len(self.state.nodes), bool)
        nodes[slice(None) if len(rows) == len(nodes) else rows] = True
        return nodes

    def _reached(self, namespace: str, claims: Sequence[str]) -> np.ndarray:
        storage, nodes = self.state.storage, np.ones(len(self.state.nodes), bool)
        for claim in filter(None, (storage.claims.get(f"{namespace}/{name}") for name in claims)):
            if (volume := storage.volumes.get(claim.volume)) and volume.node_affinity:
                nodes &= self._among(volume_nodes(self.state, volume))
        return nodes


def nodes_left(causes: dict[str, np.ndarray]) -> np.ndarray:
    """Whether all *causes* leave each node to a pod."""
    return np.logical_and.reduce([*causes.values()])


def narrowest_cause(causes: dict[str, np.ndarray]) -> str:
    """Return the cause that leaves the fewest nodes."""
    return min(causes, key=lambda cause: causes[cause].sum())


class Places:
    """How many more pods of a template fit on the nodes of *state*, by requests, node selectors and taints alone."""

    def __init__(self, state: ClusterState):
        self.state, self.free = state, np.maximum(state.allocatable - state.requested, 0)
        self._framework = Framework(state, Profile(scores={}))
        self._allowed = dict[Hashable, NDArray[np.bool_]]()
        self._places = dict[Hashable, tuple[NDArray[np.int64], int]]()

    def of(self, template: PodTemplate) -> tuple[NDArray[np.int64], int]:
        """The number on each node, and their sum."""
        rules = (template.node_name, *template.node_selector.items(), template.node_affinity, template.tolerations)
        key = (rules, *template.requests.items())
        if rules not in self._allowed:
            self._allowed[rules] = self._framework.eligible(template)
        if key not in self._places:
            known = {name: amount for name, amount in template.requests.items() if name in self.state.resource_index}
            requests = self.state.requests_of(template, known)
            places = (self.free[:, requests > 0] // requests[requests > 0]).min(axis=1) * self._allowed[rules]
            self._places[key] = places, int(places.sum())
        return self._places[key]


class Surges:
    """The first pods of the next rollouts of Deployments on one *side*."""

    def __init__(self, side: Side):
        self.side, self._places = side, Places(side.state)

    @cached_property
    def _framework(self) -> Framework:
        return Framework(trial_state(self.side.state), self.side.placed.framework.profile)

    def is_needed(self, key: Key) -> bool:
        """Whether the rollout of *key* takes no pod down before a new one is ready."""
        if key[0] != "Deployment" or not self.side.pods.get(key):
            return False
        surge, unavailable = rollout_bounds(self.side, key)
        return surge > 0 and not unavailable

    def nodes_with_room(self, key: Key) -> int:
        """How many nodes take a pod of *key* by its requests, selectors and tolerations alone."""
        return int(np.count_nonzero(self._places.of(self.side.workloads[key].template)[0]))

    def may_be_stuck(self, key: Key) -> bool:
        """Return False if so many nodes have capacity that the scheduler need not be asked."""
        return self.nodes_with_room(key) <= max(FEW_NODES, len(self.side.pods[key]))

    def is_stuck(self, key: Key) -> bool:
        """Whether that pod is needed and stays Pending, even if it may preempt others."""
        if not self.is_needed(key):
            return False
        framework, template = self._framework, self.side.workloads[key].template
        if template.scheduling_gates or template.scheduler_name != framework.profile.scheduler_name:
            return False
        template = replace(template, labels={**template.labels, HASH_LABEL: "next"}, ephemeral_volumes=())
        pod = framework.state.create(f"{key[2]}-next", template)
        return not framework.feasible(pod).any() and framework.preempt(pod, framework.decide(pod)) is None


def describe_stuck_rollout(*, has_node_autoscaler: bool) -> tuple[str, str]:
    """Return the effect and its cause for a Deployment whose surge pod fits nowhere."""
    unless = " unless a node is added" if has_node_autoscaler else ""
    return f"the next rollout stalls{unless}", "no node fits the surge pod, and maxUnavailable is 0"


def next_pod_denial(state: ClusterState, admission: Admission, owner: int) -> Denial | None:
    """Why one more pod of *owner* would be refused, unless by Pod Security, which has a rule of its own."""
    try:
        admission.check_pod(state, state.owners[owner].name, state.owners[owner].template, now=0.0, owner=owner)
    except Refused as refusal:
        return None if refusal.denial.rule == POD_SECURITY else refusal.denial
    return None
