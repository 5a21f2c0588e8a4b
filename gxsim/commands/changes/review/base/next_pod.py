"""Predict the next rollout or replacement pod of a workload: its surge limits, admission and eligible nodes."""

from collections.abc import Hashable, Sequence
from dataclasses import replace
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.placement.blocker_labels import describe_blockers
from gxsim.analysis.fit.placement.rollout_bounds import find_rollout_bounds
from gxsim.analysis.fixes.remediation.causes import Unschedulable
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.rollout_settings import offer_strategy
from gxsim.analysis.fixes.remediation.unblock import mark_first_step
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.findings import Key
from gxsim.kube.controllers.admission.admission import Admission, AdmissionError
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.controllers.volume.attach_detach import AttachedVolumes
from gxsim.kube.node_pools.scale_up import can_get_new_node
from gxsim.kube.scheduler import Framework, SchedulerProfile, trial_state
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.state import ClusterState
from gxsim.kube.state.control_plane import Attachments
from gxsim.kube.state.volume_nodes import volume_nodes
from gxsim.loader.nodes.cloned_nodes import CORDON
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.denial import POD_SECURITY, Denial
from gxsim.model.k8s.fit_error import FitError
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import HASH_LABEL, NODE_CONDITIONS, PodTemplate, Toleration
from gxsim.model.k8s.volume_drivers import UNKNOWN_DISKS, is_exclusive, known_driver
from gxsim.simulation.dependencies.build import node_zone

FINE, SMALLER_SURGE, NO_SURGE, STUCK, NOT_REPLACED = range(5)  # how a quota affects a workload, from best to worst
EFFECTS = {
    SMALLER_SURGE: "the next rollout cannot fully surge",
    NO_SURGE: "the next rollout cannot surge",
    STUCK: "the next rollout stalls",
    NOT_REPLACED: "failed pods are not replaced",
}
UNLESS_NODE_LOCAL = " unless its storage is node-local"  # qualifies a finding if ``is_multi_attach_assumed``


def workload_size(side: ClusterView, key: Key) -> int:
    """Return the desired number of pods: the replica count, or the scheduled pods of a DaemonSet."""
    return len(side.pods[key]) if key[0] == "DaemonSet" else side.workloads[key].replicas


def rollout_bounds(side: ClusterView, key: Key, size: int | None = None) -> tuple[int, int]:
    """Return (maxSurge, maxUnavailable) in pods for a rollout of the workload.

    *size* replaces the workload's current number of pods.
    """
    workload, size = side.workloads[key].workload, workload_size(side, key) if size is None else size
    return find_rollout_bounds(workload, size, side.placed.case.model)


def rollout_effect(spare_pods: int, surge: int, unavailable: int) -> int:
    """Return how a quota that admits only *spare_pods* more pods affects a rollout.

    *surge* and *unavailable* are maxSurge and maxUnavailable in pods. The result is FINE, SMALLER_SURGE, NO_SURGE or
    STUCK.
    """
    if spare_pods >= surge:
        return FINE
    if spare_pods:
        return SMALLER_SURGE
    return NO_SURGE if unavailable else STUCK


# Assumption: if more nodes than this have capacity for a pod, other workloads' pods do not block all of them.
FEW_NODES = 50
SELECTOR, TAINTS, SIZE, VOLUME = (
    "node selector or affinity",
    "taints or cordons",
    "resource requests",
    "volume location",
)


class NodeFilter:
    """Finds the nodes that could host a pod if they were empty. Results are boolean masks over the nodes."""

    def __init__(self, side: ClusterView):
        self.side, self.state = side, side.state
        self._selected: dict[object, np.ndarray] = {}
        self._tolerated: dict[tuple[Toleration, ...], np.ndarray] = {}

    @cached_property
    def domains(self) -> dict[str, np.ndarray]:
        """Arrays with the ``node`` name and the ``zone`` of each node. The zone is empty if unknown."""
        nodes = self.state.nodes
        zones = [node_zone(node) for node in nodes]
        return {"node": np.array([node.name for node in nodes]), "zone": np.array(zones)}

    def names(self, level: str, nodes: np.ndarray) -> set[str]:
        """Return the distinct node or zone names of the nodes in the mask *nodes*."""
        return set(self.domains[level][nodes].tolist()) - {""}

    def is_single_domain(self, level: str, nodes: np.ndarray) -> bool:
        """Return True if the mask *nodes* selects exactly one node or one zone, depending on *level*."""
        names = self.domains[level][nodes]
        return bool(len(names) and names[0] and names[-1] == names[0] and (names == names[0]).all())

    def filter_template(self, template: PodTemplate) -> dict[str, np.ndarray]:
        """Return a mask of the nodes that pass each filter for *template*: selector, taints and size."""
        state, selection = self.state, (template.node_name, *template.node_selector.items(), template.node_affinity)
        if selection not in self._selected:
            self._selected[selection] = self._mask([*allowed_nodes(template, state.nodes)])
        if template.tolerations not in self._tolerated:
            refusals = (first_untolerated(taints, template.tolerations) for taints in self._taints)
            self._tolerated[template.tolerations] = np.array([rejection is None for rejection in refusals], bool)
        fits = self._mask(range(len(state.nodes)))
        for name, amount in template.requests.items():
            column = state.resource_index.get(name)
            fits &= amount <= (0 if column is None else state.allocatable[:, column])
        tolerated = self._tolerated[template.tolerations] | bool(template.node_name)
        return {SELECTOR: self._selected[selection], TAINTS: tolerated, SIZE: fits}

    def filter_replacements(self, key: Key, template: PodTemplate) -> list[dict[str, np.ndarray]]:
        """Return the masks of ``filter_template`` for the workload's replacement pods, plus one for volume access.

        There is one entry per distinct set of PVCs.
        """
        state, masks = self.state, self.filter_template(template)
        pod_claims = (state.template_of(pod).persistent_claims for pod in self.side.pods[key])
        claims = dict.fromkeys(pod_claims) or ({template.persistent_claims: None} if key[0] == "CronJob" else {})
        return [masks | {VOLUME: self._nodes_reaching(key[1], names)} for names in claims]

    def unschedulable_replacements(self, key: Key, template: PodTemplate) -> list[int]:
        """Return the workload's pods whose replacement from *template* would fit on no node."""
        state, eligible = self.state, combine_filters(self.filter_template(template))
        claims = {pod: state.template_of(pod).persistent_claims for pod in self.side.pods[key]}
        return [pod for pod, names in claims.items() if not (eligible & self._nodes_reaching(key[1], names)).any()]

    @cached_property
    def _taints(self) -> list[list[Taint]]:
        """The taints of each node, including a cordon. Taints for node conditions are transient and left out."""
        cordon = Taint(key=CORDON, value="", effect="NoSchedule")
        by_node = []
        for node in self.state.nodes:
            taints = [taint for taint in node.taints if not taint.key.startswith(NODE_CONDITIONS)]
            by_node.append([*taints, cordon] if node.unschedulable else taints)
        return by_node

    def _mask(self, rows: Sequence[int]) -> np.ndarray:
        """Convert distinct node row indices to a mask."""
        nodes = np.zeros(len(self.state.nodes), bool)
        nodes[slice(None) if len(rows) == len(nodes) else rows] = True
        return nodes

    def _nodes_reaching(self, namespace: str, claims: Sequence[str]) -> np.ndarray:
        """Return a mask of the nodes that can reach the volumes of all these PVCs."""
        storage, nodes = self.state.storage, np.ones(len(self.state.nodes), bool)
        for claim in filter(None, (storage.claims.get(f"{namespace}/{name}") for name in claims)):
            if (volume := storage.volumes.get(claim.volume)) and volume.node_affinity:
                nodes &= self._mask(volume_nodes(self.state, volume))
        return nodes


def combine_filters(masks: dict[str, np.ndarray]) -> np.ndarray:
    """Return a mask of the nodes that pass every filter."""
    return np.logical_and.reduce([*masks.values()])


def narrowest_filter(masks: dict[str, np.ndarray]) -> str:
    """Return the name of the filter that the fewest nodes pass."""
    return min(masks, key=lambda name: masks[name].sum())


class FreeSlots:
    """Counts how many more pods of a template fit, considering only requests, node selection and taints."""

    def __init__(self, state: ClusterState):
        self.state, self.free = state, np.maximum(state.allocatable - state.requested, 0)
        self._framework = Framework(state, SchedulerProfile(scores={}))
        self._allowed = dict[Hashable, NDArray[np.bool_]]()
        self._slots = dict[Hashable, tuple[NDArray[np.int64], int]]()

    def count(self, template: PodTemplate) -> tuple[NDArray[np.int64], int]:
        """Return how many more pods of *template* fit on each node, and the total.

        Only free resources and node eligibility (node name, labels, taints and cordons) are considered.
        """
        key = (_node_rules(template), *template.requests.items())
        if key not in self._slots:
            known = {name: amount for name, amount in template.requests.items() if name in self.state.resource_index}
            requests = self.state.request_vector(template, known)
            slots = (self.free[:, requests > 0] // requests[requests > 0]).min(axis=1) * self.find_eligible(template)
            self._slots[key] = slots, int(slots.sum())
        return self._slots[key]

    def find_eligible(self, template: PodTemplate) -> NDArray[np.bool_]:
        """Return a mask of the nodes that pods of *template* may use."""
        if (rules := _node_rules(template)) not in self._allowed:
            self._allowed[rules] = self._framework.eligible(template)
        return self._allowed[rules]


def _node_rules(template: PodTemplate) -> Hashable:
    return template.node_name, *template.node_selector.items(), template.node_affinity, template.tolerations


def needs_surge(side: ClusterView, key: Key) -> bool:
    """Return True if the rollout of *key* must surge, because it may take no pod down first."""
    if key[0] != "Deployment" or not side.pods.get(key):
        return False
    surge, unavailable = rollout_bounds(side, key)
    return surge > 0 and not unavailable


class SurgeCheck:
    """Predicts whether the first surge pod of a Deployment's next rollout can be scheduled."""

    def __init__(self, side: ClusterView):
        self.side, self._free_slots = side, FreeSlots(side.state)
        self._errors: dict[Key, FitError | None] = {}

    @cached_property
    def _framework(self) -> Framework:
        return Framework(trial_state(self.side.state), self.side.placed.framework.profile)

    def count_nodes_with_capacity(self, key: Key) -> int:
        """Count the nodes that fit one more pod of *key*, considering only requests, node selection and taints."""
        return int(np.count_nonzero(self._free_slots.count(self.side.workloads[key].template)[0]))

    def may_be_stuck(self, key: Key) -> bool:
        """Return True if so few nodes fit a surge pod of *key* that ``is_stuck`` must run the scheduler to decide."""
        return self.count_nodes_with_capacity(key) <= max(FEW_NODES, len(self.side.pods[key]))

    def is_stuck(self, key: Key) -> bool:
        """Return True if the rollout needs a surge pod and that pod stays Pending even with preemption."""
        return needs_surge(self.side, key) and self.lacks_surge_node(key)

    def lacks_surge_node(self, key: Key) -> bool:
        """Return True if one more pod of *key* would stay Pending even with preemption."""
        framework, template = self._framework, self.side.workloads[key].template
        if template.scheduling_gates or template.scheduler_name != framework.profile.scheduler_name:
            return False
        template = replace(template, labels={**template.labels, HASH_LABEL: "next"}, ephemeral_volumes=())
        pod = framework.state.create(f"{key[2]}-next", template)
        if framework.feasible(pod).any():
            return False
        decision = framework.decide(pod)
        self._errors[key] = decision.fit_error
        if framework.preempt(pod, decision) is not None:
            return False
        return not can_get_new_node(framework.state, pod, framework.profile)

    def explain_stall(self, key: Key) -> str:
        """Say why the rollout of *key* cannot begin, for which ``is_stuck`` found no node."""
        error = self._errors[key]
        blockers = describe_blockers(error) if error else ""
        obstacle = f"No node fits it ({blockers})." if blockers else "No node fits it."
        return f"With maxUnavailable 0, a new pod must start before an old one stops. {obstacle}"

    def propose_fix(self, key: Key) -> Proposal:
        """Return the steps after which the surge pod of *key* starts, for which ``is_stuck`` found no node."""
        side, workload = self.side, self.side.workloads[key].workload
        if proposal := side.propose_for_rollout(key):
            return proposal
        first_step = side.propose_fix(Unschedulable.of_workload(side.state, workload, self._errors[key] or FitError(0)))
        if side.has_skipped_rollout(key):
            first_step = mark_first_step(first_step)
        return offer_strategy(first_step, side.state, side.placed.framework.profile, [workload])


def stalls_on_volume(side: ClusterView, key: Key) -> bool:
    """Return True if a rollout of *key* needs a surge pod that may land on a node that cannot attach its volume.

    The answer does not depend on the node that the simulated scheduler happens to choose.
    """
    return needs_surge(side, key) and can_miss_volume(side, key)


def can_miss_volume(side: ClusterView, key: Key) -> bool:
    """Return True if one more pod of the Deployment *key* may land on a node that cannot attach its volume."""
    template = side.workloads[key].template
    if not template.claim_keys:
        return False
    if template.pod_affinity.required or template.pod_affinity.preferred:  # it may follow the old pod
        return False
    volumes = AttachedVolumes(Attachments())
    if not any(volumes.is_exclusive(side.state, name) for name in volumes.attachable_volumes(side.state, template)):
        return False
    return any(combine_filters(masks).sum() > 1 for masks in NodeFilter(side).filter_replacements(key, template))


def describe_stuck_rollout(*, has_node_autoscaler: bool) -> tuple[str, str]:
    """Return the effect and its cause for a Deployment whose surge pod fits nowhere."""
    unless = " unless a node is added" if has_node_autoscaler else ""
    return f"the next rollout stalls{unless}", "no node fits the surge pod, and maxUnavailable is 0"


def next_pod_denial(state: ClusterState, admission: Admission, owner: int) -> Denial | None:
    """Return why admission would reject one more pod of *owner* (a row index), or None.

    Pod Security is ignored, because it has its own rule.
    """
    try:
        admission.check_pod(state, state.owners[owner].name, state.owners[owner].template, now=0.0, owner=owner)
    except AdmissionError as rejection:
        return None if rejection.denial.rule == POD_SECURITY else rejection.denial
    return None


def is_multi_attach_assumed(cluster: Cluster, template: PodTemplate) -> bool:
    """Return True if the nodes are made up, and no ReadWriteOnce PVC of *template* is known to need attaching.

    The volumes may then be node-local, which draws all their pods to one node and avoids a Multi-Attach error.
    """
    if not has_assumed_nodes(cluster):
        return False
    claims = [claim for claim in cluster.claims if claim.key in template.claim_keys and is_exclusive(claim)]
    names = {claim.storage_class for claim in claims}
    provisioners = {known.provisioner for known in cluster.storage_classes if known.name in names}
    drivers = [None if name == UNKNOWN_DISKS else known_driver(name) for name in provisioners]
    return None in drivers and not any(driver.attaches for driver in drivers if driver)
