"""Check scheduling decisions against recordings of the real kube-scheduler framework, one check per attempt."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Literal

import numpy as np
from msgspec import Struct

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    RecordingFamily,
    RecordingFormat,
    StoredObject,
)
from gxsim.kube.apiserver.admission_context import object_name
from gxsim.kube.decode.pods import decode_pod as load_pod
from gxsim.kube.scheduler import Framework, Rejection, SchedulingExplanation
from gxsim.kube.state import NO_OWNER, PENDING, PHASE_FAILED, PHASE_SUCCEEDED, ClusterState, Owner
from gxsim.loader.objects import objects as load
from gxsim.model.k8s.pod import Pod

Object = Mapping[str, Any]
_EPOCH_S = 1_767_225_600  # 2026-01-01T00:00:00Z, the start of a recording's clock


class ClusterChange(Struct):
    """A change between two attempts: an ``object`` is applied, or the named one is deleted."""

    op: Literal["apply", "delete"]
    object: StoredObject | None = None
    kind: str = ""
    namespace: str = ""
    name: str = ""


class RecordedRejection(Struct):
    plugin: str
    code: str
    reasons: list[str]


class VolumeBinding(Struct):
    """A PVC and the PV that it was bound to."""

    pvc: str
    provisioned: bool
    pv: str


class RecordedVolumes(Struct):
    bound: list[VolumeBinding]
    objects: list[StoredObject]


class RecordedCandidate(Struct):
    node: str
    victims: list[str] | None = None
    numPDBViolations: int = 0


class RecordedPreemption(Struct):
    nominatedNode: str | None = None
    tiedNodes: list[str] | None = None
    victims: list[str] | None = None
    candidates: list[RecordedCandidate] | None = None


class SchedulingAttempt(Struct):
    """One scheduling attempt. Fields that are None were not recorded."""

    pod: StoredObject
    chosen: str | None = None
    events: list[ClusterChange] = []
    preEnqueue: RecordedRejection | None = None
    preFilterFailure: RecordedRejection | None = None
    feasible: list[str] = []
    feasibleCount: int | None = None
    rejections: dict[str, RecordedRejection] | None = None
    scores: dict[str, dict[str, int]] | None = None
    totals: dict[str, int] = {}
    argmax: list[str] = []
    chosenTotal: int | None = None
    argmaxSize: int | None = None
    volumes: RecordedVolumes | None = None
    preemption: RecordedPreemption | None = None


class SchedulerRecording(Struct):
    name: str
    objects: list[StoredObject]
    steps: list[SchedulingAttempt]

    def __post_init__(self) -> None:
        if all(obj["kind"] != "Node" for obj in self.objects):
            raise ValueError("expected a Node among the objects")


def replay(recording: SchedulerRecording) -> Iterator[ConformanceCheck]:
    """Repeat each recorded attempt, starting from the recorded outcomes of the earlier ones."""
    cluster = _ReplayCluster(recording.objects)
    for index, step in enumerate(recording.steps):
        cluster.apply(step.events)
        differences = list(_differences(cluster, step))
        name = f"{recording.name} step {index}: {object_name(step.pod)}"
        yield ConformanceCheck(name, not differences, "; ".join(differences))
        cluster.adopt_outcome(step, index)


class _ReplayCluster:
    """The current objects of a recording, and the state and scheduler framework built from them."""

    def __init__(self, objects: Sequence[Object]):
        self._objects = {_key(obj): obj for obj in objects}
        self._build()

    def _build(self) -> None:
        """Rebuild the state from all objects, because applying an object can change anything."""
        others = [obj for obj in self._objects.values() if obj["kind"] != "Pod"]
        cluster = load.assemble_cluster(others)
        as_given = tuple(replace(capacity, refreshed=False) for capacity in cluster.csi_storage_capacities)
        self.state = ClusterState(replace(cluster, csi_storage_capacities=as_given))  # no provisioner ran
        self.framework = Framework(self.state)
        self._rows: dict[str, int] = {}
        self._owners = {
            workload.full_key: self.state.add_owner(Owner.from_workload(workload)) for workload in cluster.workloads
        }
        for obj in self._objects.values():
            if obj["kind"] == "Pod":
                self._add_bound_pod(load_pod(obj))

    def apply(self, events: Sequence[ClusterChange]) -> None:
        """Apply or delete the object of each of *events*."""
        for event in events:
            if event.object is not None:
                self._objects[_key(event.object)] = event.object
            else:
                self._objects.pop((event.kind, event.namespace, event.name), None)
                if event.kind == "Pod":
                    if (row := self._rows.pop(f"{event.namespace}/{event.name}", None)) is not None:
                        self.state.delete(row)
                    continue
            self._build()

    def create(self, pod: Pod) -> int:
        """Add *pod* to the state without a node, and return its row."""
        owner = self._owners.get(pod.owner_key, NO_OWNER) if pod.owner_key else NO_OWNER
        return self.state.create(pod.name, pod.template, owner=owner)

    def adopt_outcome(self, step: SchedulingAttempt, index: int) -> None:
        """Adopt the recorded outcome of *step*: the pod runs on the chosen node, with the volumes that it was given.

        *index* is the position of the step. It sets the pod's start time, so that pods start in step order.
        """
        for obj in step.volumes.objects if step.volumes else ():
            self._objects[_key(obj)] = obj
            if obj["kind"] == "PersistentVolume":
                self.state.storage.put_volume(load.parse_pv(obj))
            else:
                self.state.storage.put_claim(load.parse_pvc(obj))
        if step.chosen is None:
            return
        pod = dict(step.pod)
        pod["spec"] = {**(pod.get("spec") or {}), "nodeName": step.chosen}
        start = np.datetime64(_EPOCH_S + index, "s")
        pod["status"] = {"phase": "Running", "startTime": f"{start}Z"}
        self._objects[_key(pod)] = pod
        self._add_bound_pod(load_pod(pod))

    def _add_bound_pod(self, pod: Pod) -> None:
        """Add a bound *pod* to the state in its phase. Pods on unknown nodes are ignored."""
        if pod.node_name not in self.state.node_index:
            return
        row = self._rows[pod.key] = self.create(pod)
        self.state.bind(row, self.state.node_index[pod.node_name])
        if pod.start_s is not None:
            self.state.start(row, pod.start_s)
        if pod.terminating:
            self.state.terminate(row, _EPOCH_S)
        if pod.phase in ("Succeeded", "Failed"):
            self.state.finish(row, PHASE_SUCCEEDED if pod.phase == "Succeeded" else PHASE_FAILED)


def _key(obj: Object) -> tuple[str, str, str]:
    return obj["kind"], obj["metadata"].get("namespace", ""), obj["metadata"].get("name", "")


def _differences(cluster: _ReplayCluster, step: SchedulingAttempt) -> Iterator[str]:
    """Schedule the pod of *step*, and yield each way in which the result differs from the recording."""
    state, framework = cluster.state, cluster.framework
    manifest = load_pod(step.pod)
    pod = cluster.create(manifest)
    if manifest.nominated_node_name in state.node_index:
        framework.nominate(pod, state.node_index[manifest.nominated_node_name])
    decision = framework.decide(pod)
    if step.preEnqueue:
        rejection = decision.diagnosis.pod if decision.gated and decision.diagnosis else None
        yield from _describe_difference("preEnqueue", _rejection_key(rejection), _rejection_key(step.preEnqueue))
    else:
        explanation = framework.explain(pod)
        yield from _filter_differences(cluster, step, explanation)
        yield from _score_differences(cluster, step, explanation)
        chosen = state.nodes[decision.node].name if decision.scheduled else None
        yield from _describe_difference("chosen", chosen, step.chosen)
        if decision.scheduled and step.volumes:
            yield from _volume_differences(framework, pod, decision.node, step.volumes)
        if step.preemption:
            yield from _preemption_differences(cluster, decision.nomination, step.preemption)
    framework.nominated.pop(pod, None)
    state.delete(pod)


def _filter_differences(
    cluster: _ReplayCluster, step: SchedulingAttempt, explanation: SchedulingExplanation
) -> Iterator[str]:
    """Yield the differences in the PreFilter result, the feasible nodes and the rejections."""
    names = [node.name for node in cluster.state.nodes]
    diagnosis = explanation.diagnosis
    recorded = step.preFilterFailure
    yield from _describe_difference("preFilterFailure", _rejection_key(diagnosis.pod), _rejection_key(recorded))
    feasible = sorted(names[i] for i in np.flatnonzero(explanation.feasible))
    if step.feasibleCount is not None:
        yield from _describe_difference("feasibleCount", len(feasible), step.feasibleCount)
        return
    yield from _describe_difference("feasible", feasible, step.feasible)
    if recorded is None and step.rejections is not None:
        actual = {
            name: _rejection_key(rejection)
            for i, name in enumerate(names)
            if (rejection := diagnosis.rejection_for(i)) is not None
        }
        expected = {name: _rejection_key(rejection) for name, rejection in step.rejections.items()}
        yield from _describe_difference("rejections", actual, expected)


def _score_differences(
    cluster: _ReplayCluster, step: SchedulingAttempt, explanation: SchedulingExplanation
) -> Iterator[str]:
    """Yield the differences in plugin scores, totals and the best nodes."""
    names = [node.name for node in cluster.state.nodes]
    best = [names[i] for i in explanation.best]
    if step.chosenTotal is not None:
        highest = int(explanation.total.max(initial=0))
        yield from _describe_difference("argmaxSize", len(best), step.argmaxSize)
        yield from _describe_difference("chosenTotal", highest, step.chosenTotal)
    if step.scores is None:
        return
    feasible = np.flatnonzero(explanation.feasible).tolist()
    scores = {
        names[i]: {plugin: int(plugin_scores[i]) for plugin, plugin_scores in explanation.scores.items()}
        for i in feasible
    }
    yield from _describe_difference("scores", scores, step.scores)
    yield from _describe_difference("totals", {names[i]: int(explanation.total[i]) for i in feasible}, step.totals)
    yield from _describe_difference("argmax", best, step.argmax)


def _volume_differences(framework: Framework, pod: int, node: int, recorded: RecordedVolumes) -> Iterator[str]:
    """Yield the differences in which PVCs bind an existing PV and which get a new one. New PV names are ignored."""
    planned = framework.volumes_for(pod, node)
    actual = {pvc.key: volume.name for pvc, volume in planned.matched}
    actual |= dict.fromkeys((pvc.key for pvc in planned.provisioned), "new")
    expected = {binding.pvc: "new" if binding.provisioned else binding.pv for binding in recorded.bound}
    yield from _describe_difference("volumes", actual, expected)


def _preemption_differences(cluster: _ReplayCluster, nomination: Any, recorded: RecordedPreemption) -> Iterator[str]:
    """Yield the differences in the nominated node, its victims and the preemption candidates."""
    if nomination is None:
        yield "preemption: not tried"
        return
    state = cluster.state
    names = [node.name for node in state.nodes]
    node = names[nomination.node] if nomination.node != PENDING else None
    yield from _describe_difference("nominatedNode", node, recorded.nominatedNode)
    yield from _describe_difference("tiedNodes", [names[i] for i in nomination.tied], recorded.tiedNodes or [])
    victims = [state.pod_key(pod) for pod in nomination.victims]
    yield from _describe_difference("victims", victims, recorded.victims or [])
    actual = {
        names[candidate.node]: ([state.pod_key(pod) for pod in candidate.victims], candidate.violations)
        for candidate in nomination.candidates
    }
    expected = {
        candidate.node: (candidate.victims or [], candidate.numPDBViolations) for candidate in recorded.candidates or ()
    }
    yield from _describe_difference("candidates", actual, expected)


def _rejection_key(rejection: Rejection | RecordedRejection | None) -> object:
    return None if rejection is None else (rejection.plugin, rejection.code, sorted(rejection.reasons))


def _describe_difference(what: str, actual: Any, expected: Any) -> Iterator[str]:
    """Yield one message if *actual* differs from *expected*. For mappings it names the first differing key."""
    if actual == expected:
        return
    if isinstance(actual, dict) and isinstance(expected, dict):
        keys = [key for key in sorted({*actual, *expected}) if actual.get(key) != expected.get(key)]
        yield f"{what}: {keys[0]} is {actual.get(keys[0])}, recorded {expected.get(keys[0])} ({len(keys)} differ)"
        return
    yield f"{what} is {actual}, recorded {expected}"


_FORM = RecordingFormat.mapping(SchedulerRecording, replay, "kubernetesVersion", "objects", "steps")
FAMILY = RecordingFamily(name="scheduler", bound=1.0, forms=(_FORM,))
