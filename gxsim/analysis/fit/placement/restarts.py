"""Check whether each running pod could be recreated if it alone were deleted now."""

from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.analysis.fit.placement.admission_denials import find_recorded_denial, locate_denial, locate_in_pod_spec
from gxsim.analysis.fit.placement.new_node import NewNodePredictor
from gxsim.analysis.fit.placement.replacement_fit import KUBELET, ReplacementFit, SchedulingFailure
from gxsim.kube.apiserver.admission_context import SYSTEM_PRIORITIES
from gxsim.kube.apiserver.pod_references import find_absent_references, is_missing, missing_configuration
from gxsim.kube.apiserver.pod_security_enforcement import runtime_class
from gxsim.kube.controllers.admission.admission import (
    Admission,
    AdmissionError,
    find_orphaned_webhook_denial,
    unavailable_webhook_denial,
)
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.controllers.workloads.missing_pods import next_pod
from gxsim.kube.state import NO_OWNER, ORIGIN_PLACEMENT, PHASE_RUNNING, ClusterState, pod_top_owner
from gxsim.kube.state.ownership import is_bare
from gxsim.kube.state.selection import one_off_pods, service_pod_mask
from gxsim.loader.apply.required_objects import reference_path
from gxsim.loader.case import Case
from gxsim.loader.source_locations import ObjectField
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.fit_error import Constraint, FitError
from gxsim.model.k8s.pod import REVISION_LABEL, Pod, PodTemplate
from gxsim.model.k8s.rbac import Key
from gxsim.simulation.bootstrap.snapshot import has_no_status
from gxsim.simulation.reasons.pools import refusal_reason
from gxsim.simulation.results.pod_reasons import volume_blocker
from gxsim.util.grouping import group_by

# the stages of a restart, along with KUBELET
CONTROLLER, ADMISSION, SCHEDULER, VOLUME = "controller", "admission", "scheduler", "volume"
PVC = "PersistentVolumeClaim"
VOLUME_PLUGINS = ("VolumeBinding", "VolumeZone", "VolumeRestrictions", "NodeVolumeLimits")
NODE_FIELDS = {"NodeUnschedulable": "unschedulable", "TaintToleration": "taints"}  # by the plugin that reads them
POD_FIELDS = {
    "InterPodAffinity": "affinity",
    "PodTopologySpread": "topologySpreadConstraints",
    "NodeResourcesFit": "containers",
    "NodePorts": "containers",
    "DynamicResources": "resourceClaims",
    KUBELET: "nodeName",
    **dict.fromkeys(VOLUME_PLUGINS, "volumes"),
}


class RestartObstacle(Struct, frozen=True):
    """A problem that a replacement pod meets at one ``stage``, with the ``place`` of the field that causes it.

    If ``stops`` is False, it is only a warning. ``denial`` is set for admission, and ``constraint`` for a volume that
    the scheduler rejects. ``fit_error`` is set if no node fits. ``summary`` and ``fix`` replace the default wording.
    """

    stage: str
    reason: str
    place: ObjectField
    stops: bool = True
    denial: Denial | None = None
    constraint: Constraint | None = None
    summary: str = ""
    fix: str = ""
    fit_error: FitError | None = None


class UnknownRequirement(NamedTuple):
    """Something that a replacement pod needs but the input does not show: its ``kind`` and a description."""

    kind: str
    subject: str


@dataclass(frozen=True, slots=True)
class RestartChecks:
    """The result of checking the ``running`` pods: the first obstacle and the unknown requirements, by pod index."""

    running: Sequence[int] = ()
    obstacles: dict[int, RestartObstacle] = field(default_factory=dict)
    unknown: dict[int, Sequence[UnknownRequirement]] = field(default_factory=dict)

    def limit_to(self, pods: Container[int]) -> RestartChecks:
        """Return the results for *pods* alone."""
        return RestartChecks(
            [pod for pod in self.running if pod in pods],
            {pod: obstacle for pod, obstacle in self.obstacles.items() if pod in pods},
            {pod: unknown for pod, unknown in self.unknown.items() if pod in pods},
        )


def check_restarts(
    case: Case, state: ClusterState, pods: Iterable[int] | None = None, *, include_placement: bool = False
) -> RestartChecks:
    """Check whether *pods* (by default all) could be recreated. *state* is the initial state and is not modified.

    Only pods that the snapshot shows as running are checked. Pods that gxsim created from manifests have just passed
    admission and scheduling. Pods on a failed node and Pod manifests that no API server returned, such as a static
    pod's file, are not running. *include_placement* adds the pods that a Placement puts on nodes, because they have not
    passed the scheduler.
    """
    snapshot_pods, is_running = state.cluster.pods, state.pod_active & (state.pod_phase == PHASE_RUNNING)
    rows = range(len(snapshot_pods)) if pods is None else sorted(pod for pod in pods if pod < len(snapshot_pods))
    running = [pod for pod in rows if is_running[pod] and snapshot_pods[pod].node_name]
    running = [pod for pod in running if not _is_manifest_only(snapshot_pods[pod])]
    if include_placement:
        given = is_running & (state.pod_origin == ORIGIN_PLACEMENT) & (state.pod_owner != NO_OWNER)
        running += np.flatnonzero(given).tolist()
    running = [pod for pod in running if not state.node_down[state.pod_node[pod]]]
    return _RestartChecker(case, state, RestartChecks(running)).check_all() if running else RestartChecks()


def _is_manifest_only(pod: Pod) -> bool:
    """Return True if *pod* comes from a manifest, not from an API server, even if gxsim has started it."""
    return not pod.uid and (has_no_status(pod) or (pod.placed and pod.owner is None))


def workload_key(state: ClusterState, pod: int) -> Key:
    """Return the kind, namespace and name of the workload of *pod*, or of the pod itself if it is bare."""
    root = pod_top_owner(state, pod)
    return _pod_key(state, pod) if root == NO_OWNER else state.owners[root].full_key


def _pod_key(state: ClusterState, pod: int) -> Key:
    return "Pod", state.template_of(pod).namespace, state.pod_names[pod]


class _RestartChecker:
    """Takes each pod's replacement through controller, admission, scheduler and kubelet, and records the results."""

    def __init__(self, case: Case, state: ClusterState, restarts: RestartChecks):
        self.state, self.cluster, self.restarts = state, state.cluster, restarts
        self.admission, self.places = Admission(state), ReplacementFit(state, case.profile)
        self.new_nodes = NewNodePredictor(state, case.profile)
        self.scheduler_name = case.profile.scheduler_name
        self.claims = {pvc.key for pvc in state.cluster.claims if not pvc.assumed}
        self.pods_by_owner = group_by(np.flatnonzero(state.pod_exists).tolist(), state.pod_owner.item)

    def check_all(self) -> RestartChecks:
        """Check all running pods.

        Pods of one owner have identical replacements and are checked together, except in a StatefulSet.
        """
        state, groups = self.state, defaultdict[tuple[int, int], list[int]](list)
        for pod in self.restarts.running:
            owner, ordinal = state.pod_owner.item(pod), state.pod_ordinal.item(pod)
            if owner == NO_OWNER:
                self._check_bare_pod(pod)
            elif state.owners[owner].kind != "StatefulSet":
                groups[owner, -1].append(pod)
            elif ordinal in state.owners[owner].ordinals:  # other ordinals are not recreated
                groups[owner, ordinal].append(pod)
        for pods in groups.values():
            self._check_group(pods)
        return self.restarts

    def _check_bare_pod(self, pod: int) -> None:
        """Record a warning for a bare pod, unless it is one-off or recreated by an operator."""
        if is_bare(self.state, pod) and not (self._one_off[pod] or self.state.template_of(pod).recreation):
            place = ObjectField(_pod_key(self.state, pod), ("metadata", "ownerReferences"))
            reason = "no controller replaces a bare pod"
            self.restarts.obstacles[pod] = RestartObstacle(CONTROLLER, reason, place, stops=False)

    def _check_group(self, pods: list[int]) -> None:
        """Check *pods*, which have identical replacements, against admission, scheduler and kubelet in that order.

        Each pod keeps the first obstacle that stops it.
        """
        obstacles, key = self.restarts.obstacles, workload_key(self.state, pods[0])
        replacement = self._build_replacement(pods[0])
        stored = self.admission.mutate(self.state, replacement.template, replacement.owner)
        obstacles |= self._check_admission(pods, replacement, stored, key)
        admitted = [pod for pod in pods if pod not in obstacles]
        unknowns = list(self._scheduling_unknowns(stored))
        for pvc in replacement.claims:
            unknowns.append(UnknownRequirement("new volume", f"a volume for the new PVC {pvc.key}"))
        if admitted and not unknowns:
            unplaced = dict(self._check_scheduling(admitted, stored, key))
            if self.cluster.pods_of_absent_nodes and any(obstacle.stage == SCHEDULER for obstacle in unplaced.values()):
                unknowns.append(UnknownRequirement("Node", "a node; none of the input fits, and it lacks others"))
                unplaced = {pod: obstacle for pod, obstacle in unplaced.items() if obstacle.stage != SCHEDULER}
            obstacles |= unplaced
        final_obstacle = self._check_container_start(stored, key, pods[0]) or self._find_warning(stored, key, pods[0])
        if final_obstacle:
            for pod in admitted:
                if pod not in obstacles or (final_obstacle.stops and not obstacles[pod].stops):
                    obstacles[pod] = final_obstacle
        # Objects that are missing from manifests are assumed to exist.
        is_from_manifest = self.state.pod_origin[pods[0]] == ORIGIN_PLACEMENT
        missing = () if is_from_manifest else self._unknown_objects(stored)
        if unknown := [*dict.fromkeys((*missing, *unknowns))]:
            self.restarts.unknown.update(dict.fromkeys(pods, unknown))

    def _build_replacement(self, pod: int) -> NewPod:
        """Return the pod that the controller would create to replace *pod*."""
        owner = self.state.pod_owner.item(pod)
        others = self.pods_by_owner[owner]
        if self.state.owners[owner].current_template is not None:  # the revision depends on the remaining pods
            others = [other for other in others if other != pod]
        return next_pod(self.state, owner, self.state.pod_ordinal.item(pod), others)

    # ---- admission ----------------------------------------------------------------------------------------------

    def _check_admission(
        self, pods: list[int], replacement: NewPod, stored: PodTemplate, key: Key
    ) -> Iterator[tuple[int, RestartObstacle]]:
        """Yield each of *pods* whose *replacement* admission would reject, with the obstacle.

        *stored* is the replacement's template after mutating admission, and *key* identifies the workload.
        """
        state, by_template = self.state, dict[int, Denial | None]()
        pvc_denial = self._check_pvc_admission(replacement)
        observed_denial = find_recorded_denial(state, replacement.owner)
        orphan_denial = find_orphaned_webhook_denial(self.cluster, stored)
        webhooks = [
            (webhook, ready)
            for webhook in self.cluster.webhooks
            if len(ready := self._ready_endpoints[webhook.service]) < 2
            and webhook.matches(stored.namespace, stored.labels, self.cluster.namespaces)
        ]
        places: dict[Denial, ObjectField] = {}
        for pod in pods:
            if (template := state.pod_template.item(pod)) not in by_template:
                by_template[template] = self.admission.replacement_denial(state, pod, stored)
            webhook_denials = (
                unavailable_webhook_denial(webhook, has_endpoint=False) for webhook, ready in webhooks if ready <= {pod}
            )
            webhook_denial = orphan_denial or next(webhook_denials, None)
            if denial := pvc_denial or by_template[template] or webhook_denial or observed_denial:
                if denial not in places:
                    places[denial] = locate_denial(self.cluster, denial, key, stored)
                yield pod, RestartObstacle(ADMISSION, denial.problem, places[denial], denial=denial)

    def _check_pvc_admission(self, replacement: NewPod) -> Denial | None:
        """Return why admission would reject a new PVC of *replacement*, or None."""
        try:
            for pvc in replacement.claims:
                self.admission.check_claim(self.state, pvc)
        except AdmissionError as rejection:
            return rejection.denial
        return None

    @cached_property
    def _ready_endpoints(self) -> dict[str, set[int]]:
        """The ready pods of each Service that a webhook calls."""
        state, called = self.state, {webhook.service for webhook in self.cluster.webhooks}
        ready = state.pod_active & state.pod_ready
        services = (service for service in self.cluster.services if service.key in called)
        return {
            service.key: set(np.flatnonzero(service_pod_mask(state, service) & ready).tolist()) for service in services
        }

    # ---- scheduler and volumes ----------------------------------------------------------------------------------

    def _check_scheduling(
        self, pods: list[int], stored: PodTemplate, key: Key
    ) -> Iterator[tuple[int, RestartObstacle]]:
        """Yield each of *pods* whose replacement from the template *stored* would fit no node, with the obstacle."""
        is_daemon = self.state.owners[self.state.pod_owner[pods[0]]].kind == "DaemonSet"
        for pod in self.places.find_not_fitting_in_place(pods, stored):
            template = stored
            if is_daemon:
                template = replace(stored, node_affinity=self._build_replacement(pod).template.node_affinity)
            if failure := self.places.find_failure(pod, template):
                yield pod, self._build_scheduling_obstacle(pod, template, key, failure)

    def _build_scheduling_obstacle(
        self, pod: int, stored: PodTemplate, key: Key, failure: SchedulingFailure
    ) -> RestartObstacle:
        """Convert a scheduling *failure* into an obstacle at the field that rules out the current node of *pod*."""
        message, plugin = failure.message, failure.plugin
        place = locate_in_pod_spec(key, POD_FIELDS.get(plugin, "nodeSelector" if stored.node_selector else "affinity"))
        if plugin in VOLUME_PLUGINS:
            broken_pvc = self._find_broken_pvc(stored, message)
            return broken_pvc or RestartObstacle(VOLUME, message, place, constraint=failure.constraint)
        if plugin in NODE_FIELDS:
            node = self.state.nodes[self.state.pod_node[pod]]
            place = ObjectField(("Node", "", node.name), ("spec", NODE_FIELDS[plugin]))
        new_node = self.new_nodes.predict_for_template(stored, replaces=pod)
        if new_node.is_possible and not volume_blocker(self.state, pod):
            message = f"{message}; it waits for {new_node.autoscaler} to add a node"
            return RestartObstacle(SCHEDULER, message, place, stops=False)
        if new_node.refusal:
            message = f"{message}; {refusal_reason(new_node.refusal)}"
        return RestartObstacle(KUBELET if plugin == KUBELET else SCHEDULER, message, place, fit_error=failure.fit_error)

    def _find_broken_pvc(self, stored: PodTemplate, message: str) -> RestartObstacle | None:
        """Return an obstacle with *message* if a PVC of the pod template *stored* is Lost or being deleted."""
        pvcs = map(self.state.storage.claims.get, stored.claim_keys)
        pvc = next((pvc for pvc in pvcs if pvc and (pvc.lost or pvc.deleting)), None)
        if pvc is None:
            return None
        path = ("spec", "volumeName") if pvc.lost else ("metadata", "deletionTimestamp")
        return RestartObstacle(VOLUME, message, ObjectField((PVC, pvc.namespace, pvc.name), path))

    # ---- kubelet ------------------------------------------------------------------------------------------------

    def _check_container_start(self, stored: PodTemplate, key: Key, pod: int) -> RestartObstacle | None:
        """Return why the containers of the replacement for *pod* would not start or become Ready, or None.

        *stored* is the replacement's template after mutating admission, and *key* identifies the workload. A suspected
        readiness problem is ignored if the running *pod* has it too, because that pod disproves it.
        """
        if missing := missing_configuration(self.cluster, stored):
            return RestartObstacle(KUBELET, missing.message, locate_in_pod_spec(key, *reference_path(stored, missing)))
        why = stored.why_never_ready
        if why and why != self.state.template_of(pod).why_never_ready:
            return RestartObstacle(KUBELET, why, locate_in_pod_spec(key, "containers"))
        return None

    def _find_warning(self, stored: PodTemplate, key: Key, pod: int) -> RestartObstacle | None:
        """Return a warning if the replacement for *pod* would get an empty PVC or an untried image, or no pull secret.

        *stored* is the replacement's template after mutating admission, and *key* identifies the workload.
        """
        namespace, owner = stored.namespace, self.state.owners[self.state.pod_owner[pod]]
        pvc_names = (owner.workload.pvc_name(pvc, self.state.pod_names[pod]) for pvc in owner.workload.claim_templates)
        for name in pvc_names if self.cluster.has_exported(PVC, namespace) else ():
            if f"{namespace}/{name}" not in self.claims:
                reason = f'persistentvolumeclaim "{name}" not found; the StatefulSet creates an empty one'
                return RestartObstacle(VOLUME, reason, ObjectField(key, ("spec", "volumeClaimTemplates")), stops=False)
        references = (stored.manifest.get("spec") or {}).get("imagePullSecrets") or ()
        for index, reference in enumerate(references if ("Secret", namespace) in self.cluster.whole_lists else ()):
            if (name := reference.get("name")) and ("Secret", namespace, name) not in self.cluster.configurations:
                reason = f'image pull secret "{name}" not found; a private image is not pulled'
                return RestartObstacle(KUBELET, reason, locate_in_pod_spec(key, "imagePullSecrets", index), stops=False)
        if image := self._find_untried_image(stored, pod):
            reason = f"OnDelete has held back image {image}, which no pod runs yet"
            fix = f"Restart pod {self.state.pod_key(pod)} in a maintenance window, or revert the image"
            place, summary = ObjectField(key, ("spec", "updateStrategy")), "restarts with an untried image"
            return RestartObstacle(KUBELET, reason, place, stops=False, summary=summary, fix=fix)
        return None

    def _find_untried_image(self, stored: PodTemplate, pod: int) -> str:
        """Return an image that the OnDelete StatefulSet of *pod* has in its template *stored* but in no pod, or ""."""
        state, row = self.state, self.state.pod_owner.item(pod)
        workload = state.owners[row].workload
        if workload.kind != "StatefulSet" or workload.update_strategy != "OnDelete" or not workload.update_revision:
            return ""
        templates = [state.template_of(other) for other in self.pods_by_owner[row]]
        if any(template.labels.get(REVISION_LABEL) == workload.update_revision for template in templates):
            return ""  # its images may still differ, if a webhook rewrites them
        running = {container.image for template in templates for container in template.containers}
        return next((container.image for container in stored.containers if container.image not in running), "")

    # ---- objects missing from the input -------------------------------------------------------------------------

    def _unknown_objects(self, stored: PodTemplate) -> Iterator[UnknownRequirement]:
        """Yield the objects that *stored* refers to and whose existence the input neither confirms nor rules out."""
        cluster, namespace = self.cluster, stored.namespace
        for reference in find_absent_references(cluster, stored):
            if not is_missing(cluster, reference):
                yield UnknownRequirement(reference.kind, reference.subject)
        if not cluster.has_exported(PVC, namespace):
            keys = (f"{namespace}/{name}" for name in stored.persistent_claims)
            yield from (UnknownRequirement(PVC, f"{PVC} {key}") for key in keys if key not in self.claims)
        name, known = stored.priority_class_name, self.admission.priority_classes
        if name and name not in SYSTEM_PRIORITIES and not SYSTEM_PRIORITIES.keys() <= known:
            yield UnknownRequirement("PriorityClass", f"PriorityClass {name}")
        if stored.manifest and cluster.runtime_classes is None and (name := runtime_class(stored)):
            yield UnknownRequirement("RuntimeClass", f"RuntimeClass {name}")

    def _scheduling_unknowns(self, stored: PodTemplate) -> Iterator[UnknownRequirement]:
        """Yield the scheduling gates and custom scheduler that make it unknown whether the replacement gets a node."""
        for gate in stored.scheduling_gates:
            yield UnknownRequirement("scheduling gate", f"scheduling gate {gate}")
        if stored.scheduler_name != self.scheduler_name:
            yield UnknownRequirement("scheduler", f"scheduler {stored.scheduler_name}")

    @cached_property
    def _one_off(self) -> NDArray[np.bool_]:
        """A mask of the bare pods that run to completion and back no Service."""
        return one_off_pods(self.state)
