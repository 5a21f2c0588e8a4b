"""Check whether each running pod could be recreated if it alone were deleted now."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.placement.admission_denials import denied_field, in_template, shown_denial
from gxsim.analysis.placement.replacement_fit import KUBELET, NoPlace, SuccessorPlaces
from gxsim.analysis.placement.unschedulable import new_node
from gxsim.analysis.rbac.pod_groups import Place
from gxsim.kube.apiserver.admission_context import SYSTEM_PRIORITIES
from gxsim.kube.apiserver.pod_references import is_missing, lacking_objects, missing_configuration
from gxsim.kube.apiserver.pod_security_enforcement import runtime_class
from gxsim.kube.controllers.admission.admission import Admission, Refused, unanswered
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.controllers.workloads.missing_pods import next_pod
from gxsim.kube.state import NO_OWNER, ORIGIN_PLACEMENT, PHASE_RUNNING, ClusterState, root_of
from gxsim.kube.state.selection import one_off_pods, selected
from gxsim.loader.apply.required_objects import reference_path
from gxsim.loader.case import Case
from gxsim.loader.objects.node_autoscalers import autoscaler_of
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.pod import Pod, PodTemplate
from gxsim.model.k8s.rbac import Key
from gxsim.simulation.bootstrap.snapshot import has_no_status
from gxsim.simulation.results.pod_reasons import volume_blocker

# the stages of a restart, along with KUBELET
CONTROLLER, ADMISSION, SCHEDULER, VOLUME = "controller", "admission", "scheduler", "volume"
CLAIM = "PersistentVolumeClaim"
VOLUME_PLUGINS = ("VolumeBinding", "VolumeZone", "VolumeRestrictions", "NodeVolumeLimits")
NODE_FIELDS = {"NodeUnschedulable": "unschedulable", "TaintToleration": "taints"}  # by the plugin that reads them
POD_FIELDS = {
    "InterPodAffinity": "affinity",
    "PodTopologySpread": "topologySpreadConstraints",
    "NodeResourcesFit": "containers",
    "NodePorts": "containers",
    KUBELET: "nodeName",
    **dict.fromkeys(VOLUME_PLUGINS, "volumes"),
}


@dataclass(frozen=True, slots=True)
class Obstacle:
    """A problem that a replacement pod meets at one ``stage``, with the ``place`` of the field that causes it.

    If ``stops`` is False, it is only a warning. ``denial`` is set for admission, and ``constraint`` for a volume that
    the scheduler rejects.
    """

    stage: str
    reason: str
    place: Place
    stops: bool = True
    denial: Denial | None = None
    constraint: Constraint | None = None


class Unknown(NamedTuple):
    """Something that a replacement pod needs but the input does not show: its ``kind`` and a description."""

    kind: str
    subject: str


@dataclass(frozen=True, slots=True)
class Restarts:
    """The result of checking the ``running`` pods: the first obstacle and the unknown requirements, by pod index."""

    running: Sequence[int] = ()
    obstacles: dict[int, Obstacle] = field(default_factory=dict)
    unknown: dict[int, Sequence[Unknown]] = field(default_factory=dict)


def judge_restarts(
    case: Case, state: ClusterState, pods: Iterable[int] | None = None, *, of_placement: bool = False
) -> Restarts:
    """Check whether *pods* (by default all) could be recreated. *state* is the initial state and is not modified.

    Only pods that the snapshot shows as running are checked. Pods that gxsim created from manifests have just passed
    admission and scheduling. Pods on a failed node and Pod manifests that no API server returned, such as a static
    pod's file, are not running. *include_placement* adds the pods that a Placement puts on nodes, because they have not
    passed the scheduler.
    """
    snapshot_pods, is_running = state.cluster.pods, state.pod_active & (state.pod_phase == PHASE_RUNNING)
    rows = range(len(snapshot_pods)) if pods is None else sorted(pod for pod in pods if pod < len(snapshot_pods))
    running = [
        pod
        for pod in rows
        if is_running[pod] and snapshot_pods[pod].node_name and not state.node_down[state.pod_node[pod]]
    ]
    running = [pod for pod in running if not _is_only_written(snapshot_pods[pod])]
    if of_placement:
        given = is_running & (state.pod_origin == ORIGIN_PLACEMENT) & (state.pod_owner != NO_OWNER)
        running += [pod for pod in np.flatnonzero(given).tolist() if not state.node_down[state.pod_node[pod]]]
    return _Judge(case, state, Restarts(running)).judge() if running else Restarts()


def _is_only_written(pod: Pod) -> bool:
    """Return True if *pod* comes from a manifest, not from an API server, even if gxsim has started it."""
    return not pod.uid and (has_no_status(pod) or (pod.placed and pod.owner is None))


def workload_key(state: ClusterState, pod: int) -> Key:
    """Return the kind, namespace and name of the workload of *pod*, or of the pod itself if it is bare."""
    root = root_of(state, pod)
    return _pod_key(state, pod) if root == NO_OWNER else state.owners[root].full_key


def _pod_key(state: ClusterState, pod: int) -> Key:
    return "Pod", state.templates[state.pod_template[pod]].namespace, state.pod_names[pod]


class _Judge:
    """Takes each pod's replacement through controller, admission, scheduler and kubelet, and records the results."""

    def __init__(self, case: Case, state: ClusterState, restarts: Restarts):
        self.state, self.cluster, self.restarts = state, state.cluster, restarts
        self.admission, self.places = Admission(state), SuccessorPlaces(state, case.profile)
        self.scheduler_name = case.profile.scheduler_name
        self.claims = {pvc.key for pvc in state.cluster.claims if not pvc.assumed}
        self.pods_of = defaultdict[int, list[int]](list)
        for pod in np.flatnonzero(state.pod_exists).tolist():
            self.pods_of[state.pod_owner.item(pod)].append(pod)

    def judge(self) -> Restarts:
        """Check all running pods.

        Pods of one owner have identical replacements and are checked together, except in a StatefulSet.
        """
        state, groups = self.state, defaultdict[tuple[int, int], list[int]](list)
        for pod in self.restarts.running:
            owner, ordinal = state.pod_owner.item(pod), state.pod_ordinal.item(pod)
            if owner == NO_OWNER:
                self._judge_bare(pod)
            elif state.owners[owner].kind != "StatefulSet":
                groups[owner, -1].append(pod)
            elif ordinal in state.owners[owner].ordinals:  # other ordinals are not recreated
                groups[owner, ordinal].append(pod)
        for pods in groups.values():
            self._judge_alike(pods)
        return self.restarts

    def _judge_bare(self, pod: int) -> None:
        """Record a warning for a bare pod, unless it is a static pod or a one-off pod that needs no replacement."""
        if not (self.state.pod_static[pod] or self._one_off[pod]):
            place = Place(_pod_key(self.state, pod), ("metadata", "ownerReferences"))
            self.restarts.obstacles[pod] = Obstacle(CONTROLLER, "no controller replaces a bare pod", place, stops=False)

    def _judge_alike(self, pods: list[int]) -> None:
        """Check *pods*, which have identical replacements, against admission, scheduler and kubelet in that order.

        Each pod keeps the first obstacle that stops it.
        """
        obstacles, key = self.restarts.obstacles, workload_key(self.state, pods[0])
        replacement = self._successor(pods[0])
        stored = self.admission.stored(self.state, replacement.template, replacement.owner)
        obstacles |= self._refused(pods, replacement, stored, key)
        admitted = [pod for pod in pods if pod not in obstacles]
        unknowns = self._placement_doubts(stored)
        unknowns += [Unknown("new volume", f"a volume for the new PVC {pvc.key}") for pvc in replacement.claims]
        if admitted and not unknowns:
            unplaced = dict(self._unplaced(admitted, stored, key))
            if self.cluster.pods_of_absent_nodes and any(obstacle.stage == SCHEDULER for obstacle in unplaced.values()):
                unknowns.append(Unknown("Node", "a node; none of the input fits, and it lacks others"))
                unplaced = {pod: obstacle for pod, obstacle in unplaced.items() if obstacle.stage != SCHEDULER}
            obstacles |= unplaced
        if final_obstacle := self._at_start(stored, key, pods[0]) or self._warning(stored, key, pods[0]):
            for pod in admitted:
                if pod not in obstacles or (final_obstacle.stops and not obstacles[pod].stops):
                    obstacles[pod] = final_obstacle
        # Objects that are missing from manifests are assumed to exist.
        is_from_manifest = self.state.pod_origin[pods[0]] == ORIGIN_PLACEMENT
        missing = () if is_from_manifest else self._unknown_objects(stored)
        if unknown := [*dict.fromkeys((*missing, *unknowns))]:
            self.restarts.unknown.update(dict.fromkeys(pods, unknown))

    def _successor(self, pod: int) -> NewPod:
        """Return the pod that the controller would create to replace *pod*."""
        owner = self.state.pod_owner.item(pod)
        others = self.pods_of[owner]
        if self.state.owners[owner].current_template is not None:  # the revision depends on the remaining pods
            others = [other for other in others if other != pod]
        return next_pod(self.state, owner, self.state.pod_ordinal.item(pod), others)

    # ---- admission ----------------------------------------------------------------------------------------------

    def _refused(
        self, pods: list[int], replacement: NewPod, stored: PodTemplate, key: Key
    ) -> Iterator[tuple[int, Obstacle]]:
        """Yield each of *pods* whose *replacement* admission would reject, with the obstacle.

        *stored* is the replacement's template after mutating admission, and *key* identifies the workload.
        """
        state, by_template = self.state, dict[int, Denial | None]()
        pvc_denial, observed_denial = self._refused_claim(replacement), shown_denial(state, replacement.owner)
        webhooks = [
            (webhook, ready)
            for webhook in self.cluster.webhooks
            if len(ready := self._ready_endpoints[webhook.service]) < 2
            and webhook.matches(stored.namespace, stored.labels, self.cluster.namespaces)
        ]
        places: dict[Denial, Place] = {}
        for pod in pods:
            if (template := state.pod_template.item(pod)) not in by_template:
                by_template[template] = self.admission.refusal_in_place_of(state, pod, stored)
            webhook_denials = (unanswered(webhook, has_endpoint=False) for webhook, ready in webhooks if ready <= {pod})
            if denial := pvc_denial or by_template[template] or next(webhook_denials, None) or observed_denial:
                if denial not in places:
                    places[denial] = denied_field(self.cluster, denial, key, stored)
                yield pod, Obstacle(ADMISSION, denial.problem, places[denial], denial=denial)

    def _refused_claim(self, replacement: NewPod) -> Denial | None:
        """Return why admission would reject a new PVC of *replacement*, or None."""
        try:
            for pvc in replacement.claims:
                self.admission.check_claim(self.state, pvc)
        except Refused as rejection:
            return rejection.denial
        return None

    @cached_property
    def _ready_endpoints(self) -> dict[str, set[int]]:
        """The ready pods of each Service that a webhook calls."""
        state, called = self.state, {webhook.service for webhook in self.cluster.webhooks}
        ready = state.pod_active & state.pod_ready
        services = (service for service in self.cluster.services if service.key in called)
        return {service.key: set(np.flatnonzero(selected(state, service) & ready).tolist()) for service in services}

    # ---- scheduler and volumes ----------------------------------------------------------------------------------

    def _unplaced(self, pods: list[int], stored: PodTemplate, key: Key) -> Iterator[tuple[int, Obstacle]]:
        """Yield each of *pods* whose replacement, made from the template *stored*, would fit on no node, with the
        obstacle.
        """
        is_daemon = self.state.owners[self.state.pod_owner[pods[0]]].kind == "DaemonSet"
        for pod in self.places.without_room_in_place(pods, stored):
            template = (
                replace(stored, node_affinity=self._successor(pod).template.node_affinity) if is_daemon else stored
            )
            if failure := self.places.refusal(pod, template):
                yield pod, self._without_place(pod, template, key, failure)

    def _without_place(self, pod: int, stored: PodTemplate, key: Key, failure: NoPlace) -> Obstacle:
        """Convert a scheduling *failure* into an obstacle that points to the field which rules out the current node of
        *pod*.
        """
        message, plugin = failure.message, failure.plugin
        place = in_template(key, POD_FIELDS.get(plugin, "nodeSelector" if stored.node_selector else "affinity"))
        if plugin in VOLUME_PLUGINS:
            return self._without_volume(stored, message) or Obstacle(
                VOLUME, message, place, constraint=failure.constraint
            )
        if plugin in NODE_FIELDS:
            place = Place(("Node", "", self.state.nodes[self.state.pod_node[pod]].name), ("spec", NODE_FIELDS[plugin]))
        if self._autoscaler and new_node(self.state, pod) and not volume_blocker(self.state, pod):
            return Obstacle(SCHEDULER, f"{message}; it waits for {self._autoscaler} to add a node", place, stops=False)
        return Obstacle(KUBELET if plugin == KUBELET else SCHEDULER, message, place)

    def _without_volume(self, stored: PodTemplate, message: str) -> Obstacle | None:
        """Return an obstacle for a PVC of *stored* that is Lost or being deleted, or None if there is none."""
        pvcs = map(self.state.storage.claims.get, stored.claim_keys)
        pvc = next((pvc for pvc in pvcs if pvc and (pvc.lost or pvc.deleting)), None)
        if pvc is None:
            return None
        path = ("spec", "volumeName") if pvc.lost else ("metadata", "deletionTimestamp")
        return Obstacle(VOLUME, message, Place((CLAIM, pvc.namespace, pvc.name), path))

    # ---- kubelet ------------------------------------------------------------------------------------------------

    def _at_start(self, stored: PodTemplate, key: Key, pod: int) -> Obstacle | None:
        """Return why the replacement's containers would not start or become Ready, or None.

        A suspected readiness problem is ignored if the running *pod* has it too, because that pod disproves it.
        """
        if missing := missing_configuration(self.cluster, stored):
            return Obstacle(KUBELET, missing.message, in_template(key, *reference_path(stored, missing)))
        why = stored.why_never_ready
        if why and why != self.state.templates[self.state.pod_template[pod]].why_never_ready:
            return Obstacle(KUBELET, why, in_template(key, "containers"))
        return None

    def _warning(self, stored: PodTemplate, key: Key, pod: int) -> Obstacle | None:
        """Return a warning if the replacement would start with an empty PVC or without its image pull secret."""
        namespace, owner = stored.namespace, self.state.owners[self.state.pod_owner[pod]]
        pvc_names = (f"{pvc.name}-{self.state.pod_names[pod]}" for pvc in owner.workload.claim_templates)
        for name in pvc_names if self.cluster.lists(CLAIM, namespace) else ():
            if f"{namespace}/{name}" not in self.claims:
                reason = f'persistentvolumeclaim "{name}" not found; the StatefulSet creates an empty one'
                return Obstacle(VOLUME, reason, Place(key, ("spec", "volumeClaimTemplates")), stops=False)
        references = (stored.manifest.get("spec") or {}).get("imagePullSecrets") or ()
        for index, reference in enumerate(references if ("Secret", namespace) in self.cluster.whole_lists else ()):
            if (name := reference.get("name")) and ("Secret", namespace, name) not in self.cluster.configurations:
                reason = f'image pull secret "{name}" not found; a private image is not pulled'
                return Obstacle(KUBELET, reason, in_template(key, "imagePullSecrets", index), stops=False)
        return None

    # ---- objects missing from the input -------------------------------------------------------------------------

    def _unknown_objects(self, stored: PodTemplate) -> Iterator[Unknown]:
        """Yield the objects that *stored* refers to and whose existence the input neither confirms nor rules out."""
        cluster, namespace = self.cluster, stored.namespace
        unconfirmed = (
            reference for reference in lacking_objects(cluster, stored) if not is_missing(cluster, reference)
        )
        yield from (Unknown(reference.kind, reference.subject) for reference in unconfirmed)
        if not cluster.lists(CLAIM, namespace):
            keys = (f"{namespace}/{name}" for name in stored.lasting_claims)
            yield from (Unknown(CLAIM, f"{CLAIM} {key}") for key in keys if key not in self.claims)
        name, known = stored.priority_class_name, self.admission.priority_classes
        if name and name not in SYSTEM_PRIORITIES and not SYSTEM_PRIORITIES.keys() <= known:
            yield Unknown("PriorityClass", f"PriorityClass {name}")
        if stored.manifest and cluster.runtime_classes is None and (name := runtime_class(stored)):
            yield Unknown("RuntimeClass", f"RuntimeClass {name}")

    def _placement_doubts(self, stored: PodTemplate) -> list[Unknown]:
        """Return the scheduling gates and custom scheduler that make it unknown whether the replacement gets a node."""
        unknowns = [Unknown("scheduling gate", f"scheduling gate {gate}") for gate in stored.scheduling_gates]
        if stored.scheduler_name != self.scheduler_name:
            unknowns.append(Unknown("scheduler", f"scheduler {stored.scheduler_name}"))
        return unknowns

    @cached_property
    def _one_off(self) -> NDArray[np.bool_]:
        return one_off_pods(self.state)

    @cached_property
    def _autoscaler(self) -> str:
        return autoscaler_of(self.cluster)
