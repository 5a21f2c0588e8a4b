"""Which running pods could not be created again now, each judged as if it alone were deleted."""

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
from gxsim.kube.controllers.admission.admission import Admission, Refused
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.controllers.admission.webhook_calls import unanswered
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

CONTROLLER, ADMISSION, SCHEDULER, VOLUME = "controller", "admission", "scheduler", "volume"  # stages, with KUBELET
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
    """What the successor of a pod meets at a *stage*: the *reason*, and the field at *place* that decides it.

    It *stops* the successor, or else is worth a warning. *denial* is that of admission, and *constraint* the
    scheduler's objection to a volume.
    """

    stage: str
    reason: str
    place: Place
    stops: bool = True
    denial: Denial | None = None
    constraint: Constraint | None = None


class Unknown(NamedTuple):
    """What a successor needs and the input does not show: the *kind* of it, and its *subject* in words."""

    kind: str
    subject: str


@dataclass(frozen=True, slots=True)
class Restarts:
    """The first obstacle, and what is unknown, by the rows of those of the *running* pods that have any."""

    running: Sequence[int] = ()
    obstacles: dict[int, Obstacle] = field(default_factory=dict)
    unknown: dict[int, Sequence[Unknown]] = field(default_factory=dict)


def judge_restarts(
    case: Case, state: ClusterState, pods: Iterable[int] | None = None, *, of_placement: bool = False
) -> Restarts:
    """Judge those of *pods*, None for all, that run in the input; *state* is that at the start, and stays as it is.

    Pods that gxsim made for manifests have just passed admission and scheduler, and those of a lost node do not run.
    Nor does a Pod that no server returned, such as the file of a static pod. With *of_placement*, the pods that a
    Placement puts on nodes count as running: they have passed no scheduler.
    """
    shown, runs = state.cluster.pods, state.pod_active & (state.pod_phase == PHASE_RUNNING)
    rows = range(len(shown)) if pods is None else sorted(pod for pod in pods if pod < len(shown))
    running = [pod for pod in rows if runs[pod] and shown[pod].node_name and not state.node_down[state.pod_node[pod]]]
    running = [pod for pod in running if not _is_only_written(shown[pod])]
    if of_placement:
        given = runs & (state.pod_origin == ORIGIN_PLACEMENT) & (state.pod_owner != NO_OWNER)
        running += [pod for pod in np.flatnonzero(given).tolist() if not state.node_down[state.pod_node[pod]]]
    return _Judge(case, state, Restarts(running)).judge() if running else Restarts()


def _is_only_written(pod: Pod) -> bool:
    """Whether *pod* is a manifest, which gxsim may have started beside a snapshot."""
    return not pod.uid and (has_no_status(pod) or (pod.placed and pod.owner is None))


def workload_key(state: ClusterState, pod: int) -> Key:
    """Kind, namespace and name of the workload of *pod*; its own for a bare one."""
    root = root_of(state, pod)
    return _pod_key(state, pod) if root == NO_OWNER else state.owners[root].full_key


def _pod_key(state: ClusterState, pod: int) -> Key:
    return "Pod", state.templates[state.pod_template[pod]].namespace, state.pod_names[pod]


class _Judge:
    def __init__(self, case: Case, state: ClusterState, restarts: Restarts):
        self.state, self.cluster, self.restarts = state, state.cluster, restarts
        self.admission, self.places = Admission(state), SuccessorPlaces(state, case.profile)
        self.scheduler_name = case.profile.scheduler_name
        self.claims = {claim.key for claim in state.cluster.claims if not claim.assumed}
        self.pods_of = defaultdict[int, list[int]](list)
        for pod in np.flatnonzero(state.pod_exists).tolist():
            self.pods_of[state.pod_owner.item(pod)].append(pod)

    def judge(self) -> Restarts:
        """Judge together the pods whose successors are alike: those of one owner, unless that is a StatefulSet."""
        state, alike = self.state, defaultdict[tuple[int, int], list[int]](list)
        for pod in self.restarts.running:
            owner, ordinal = state.pod_owner.item(pod), state.pod_ordinal.item(pod)
            if owner == NO_OWNER:
                self._judge_bare(pod)
            elif state.owners[owner].kind != "StatefulSet":
                alike[owner, -1].append(pod)
            elif ordinal in state.owners[owner].ordinals:  # no other is meant to come back
                alike[owner, ordinal].append(pod)
        for pods in alike.values():
            self._judge_alike(pods)
        return self.restarts

    def _judge_bare(self, pod: int) -> None:
        """A kubelet starts a static pod from its file, and a pod that does its work once is not missed."""
        if not (self.state.pod_static[pod] or self._one_off[pod]):
            place = Place(_pod_key(self.state, pod), ("metadata", "ownerReferences"))
            self.restarts.obstacles[pod] = Obstacle(CONTROLLER, "no controller replaces a bare pod", place, stops=False)

    def _judge_alike(self, pods: list[int]) -> None:
        """Admission, scheduler and kubelet in turn; a pod keeps the first obstacle that stops it."""
        obstacles, key = self.restarts.obstacles, workload_key(self.state, pods[0])
        new = self._successor(pods[0])
        stored = self.admission.stored(self.state, new.template, new.owner)
        obstacles |= self._refused(pods, new, stored, key)
        admitted = [pod for pod in pods if pod not in obstacles]
        doubts = self._placement_doubts(stored)
        doubts += [Unknown("new volume", f"a volume for the new PVC {claim.key}") for claim in new.claims]
        if admitted and not doubts:
            unplaced = dict(self._unplaced(admitted, stored, key))
            if self.cluster.pods_of_absent_nodes and any(one.stage == SCHEDULER for one in unplaced.values()):
                doubts.append(Unknown("Node", "a node; none of the input fits, and it lacks others"))
                unplaced = {pod: one for pod, one in unplaced.items() if one.stage != SCHEDULER}
            obstacles |= unplaced
        if last := self._at_start(stored, key, pods[0]) or self._warning(stored, key, pods[0]):
            for pod in admitted:
                if pod not in obstacles or (last.stops and not obstacles[pod].stops):
                    obstacles[pod] = last
        is_written = self.state.pod_origin[pods[0]] == ORIGIN_PLACEMENT  # what manifests lack is taken to exist
        if unknown := [*dict.fromkeys((*(() if is_written else self._unknown_objects(stored)), *doubts))]:
            self.restarts.unknown.update(dict.fromkeys(pods, unknown))

    def _successor(self, pod: int) -> NewPod:
        owner = self.state.pod_owner.item(pod)
        others = self.pods_of[owner]
        if self.state.owners[owner].current_template is not None:  # the revision depends on the pods that are left
            others = [other for other in others if other != pod]
        return next_pod(self.state, owner, self.state.pod_ordinal.item(pod), others)

    # ---- admission ----------------------------------------------------------------------------------------------

    def _refused(self, pods: list[int], new: NewPod, stored: PodTemplate, key: Key) -> Iterator[tuple[int, Obstacle]]:
        state, by_template = self.state, dict[int, Denial | None]()
        of_claims, shown = self._refused_claim(new), shown_denial(state, new.owner)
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
            calls = (unanswered(webhook, has_endpoint=False) for webhook, ready in webhooks if ready <= {pod})
            if denial := of_claims or by_template[template] or next(calls, None) or shown:
                if denial not in places:
                    places[denial] = denied_field(self.cluster, denial, key, stored)
                yield pod, Obstacle(ADMISSION, denial.problem, places[denial], denial=denial)

    def _refused_claim(self, new: NewPod) -> Denial | None:
        try:
            for claim in new.claims:
                self.admission.check_claim(self.state, claim)
        except Refused as refusal:
            return refusal.denial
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
        is_daemon = self.state.owners[self.state.pod_owner[pods[0]]].kind == "DaemonSet"
        for pod in self.places.without_room_in_place(pods, stored):
            own = replace(stored, node_affinity=self._successor(pod).template.node_affinity) if is_daemon else stored
            if refusal := self.places.refusal(pod, own):
                yield pod, self._without_place(pod, own, key, refusal)

    def _without_place(self, pod: int, stored: PodTemplate, key: Key, refusal: NoPlace) -> Obstacle:
        """The obstacle of *refusal*; the field is that which keeps the successor from the node of *pod*."""
        message, plugin = refusal.message, refusal.plugin
        place = in_template(key, POD_FIELDS.get(plugin, "nodeSelector" if stored.node_selector else "affinity"))
        if plugin in VOLUME_PLUGINS:
            return self._without_volume(stored, message) or Obstacle(
                VOLUME, message, place, constraint=refusal.constraint
            )
        if plugin in NODE_FIELDS:
            place = Place(("Node", "", self.state.nodes[self.state.pod_node[pod]].name), ("spec", NODE_FIELDS[plugin]))
        if self._autoscaler and new_node(self.state, pod) and not volume_blocker(self.state, pod):
            return Obstacle(SCHEDULER, f"{message}; it waits for {self._autoscaler} to add a node", place, stops=False)
        return Obstacle(KUBELET if plugin == KUBELET else SCHEDULER, message, place)

    def _without_volume(self, stored: PodTemplate, message: str) -> Obstacle | None:
        """The obstacle of a claim that is lost or being deleted, which is the object to look at."""
        claims = map(self.state.storage.claims.get, stored.claim_keys)
        claim = next((claim for claim in claims if claim and (claim.lost or claim.deleting)), None)
        if claim is None:
            return None
        path = ("spec", "volumeName") if claim.lost else ("metadata", "deletionTimestamp")
        return Obstacle(VOLUME, message, Place((CLAIM, claim.namespace, claim.name), path))

    # ---- kubelet ------------------------------------------------------------------------------------------------

    def _at_start(self, stored: PodTemplate, key: Key, pod: int) -> Obstacle | None:
        """Why the containers do not start or get ready; not by what the running *pod* has, too, and disproves."""
        if missing := missing_configuration(self.cluster, stored):
            return Obstacle(KUBELET, missing.message, in_template(key, *reference_path(stored, missing)))
        if (why := stored.why_never_ready) and why != self.state.templates[
            self.state.pod_template[pod]
        ].why_never_ready:
            return Obstacle(KUBELET, why, in_template(key, "containers"))
        return None

    def _warning(self, stored: PodTemplate, key: Key, pod: int) -> Obstacle | None:
        """What lets the successor start, but without its data, or only where its image needs no credentials."""
        namespace, owner = stored.namespace, self.state.owners[self.state.pod_owner[pod]]
        own = (f"{claim.name}-{self.state.pod_names[pod]}" for claim in owner.workload.claim_templates)
        for name in own if self.cluster.lists(CLAIM, namespace) else ():
            if f"{namespace}/{name}" not in self.claims:
                reason = f'persistentvolumeclaim "{name}" not found; the StatefulSet creates an empty one'
                return Obstacle(VOLUME, reason, Place(key, ("spec", "volumeClaimTemplates")), stops=False)
        references = (stored.manifest.get("spec") or {}).get("imagePullSecrets") or ()
        for index, reference in enumerate(references if ("Secret", namespace) in self.cluster.whole_lists else ()):
            if (name := reference.get("name")) and ("Secret", namespace, name) not in self.cluster.configurations:
                reason = f'image pull secret "{name}" not found; a private image is not pulled'
                return Obstacle(KUBELET, reason, in_template(key, "imagePullSecrets", index), stops=False)
        return None

    # ---- what the input does not show ---------------------------------------------------------------------------

    def _unknown_objects(self, stored: PodTemplate) -> Iterator[Unknown]:
        cluster, namespace = self.cluster, stored.namespace
        lacking = (one for one in lacking_objects(cluster, stored) if not is_missing(cluster, one))
        yield from (Unknown(one.kind, one.subject) for one in lacking)
        if not cluster.lists(CLAIM, namespace):
            keys = (f"{namespace}/{name}" for name in stored.lasting_claims)
            yield from (Unknown(CLAIM, f"{CLAIM} {key}") for key in keys if key not in self.claims)
        name, known = stored.priority_class_name, self.admission.priority_classes
        if name and name not in SYSTEM_PRIORITIES and not SYSTEM_PRIORITIES.keys() <= known:
            yield Unknown("PriorityClass", f"PriorityClass {name}")
        if stored.manifest and cluster.runtime_classes is None and (name := runtime_class(stored)):
            yield Unknown("RuntimeClass", f"RuntimeClass {name}")

    def _placement_doubts(self, stored: PodTemplate) -> list[Unknown]:
        """What else than kube-scheduler decides whether the successor gets a node."""
        gates = [Unknown("scheduling gate", f"scheduling gate {gate}") for gate in stored.scheduling_gates]
        is_other = stored.scheduler_name != self.scheduler_name
        return [*gates, *[Unknown("scheduler", f"scheduler {stored.scheduler_name}")] * is_other]

    @cached_property
    def _one_off(self) -> NDArray[np.bool_]:
        return one_off_pods(self.state)

    @cached_property
    def _autoscaler(self) -> str:
        return autoscaler_of(self.cluster)
