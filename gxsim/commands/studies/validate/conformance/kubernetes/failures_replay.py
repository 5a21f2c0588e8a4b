"""Simulate a recorded run again, with the same cluster and actions, and with ties broken as they were recorded."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

import numpy as np
from msgspec import Struct

from gxsim.commands.studies.validate.conformance.kubernetes.failures_cluster import (
    START_S,
    WRITE_S,
    FailureRecording,
    Object,
    OperatorAction,
    RecordedEvent,
    RecordedPod,
    began_unix_s,
    number_revisions,
    replica_group,
    require,
    restore_jobs,
    timing_from_annotations,
    workload_name,
)
from gxsim.kube.apiserver.merge import apply_merge_patch
from gxsim.kube.controllers.common.deletion import EVICTION_WRITES, delete_pod
from gxsim.kube.controllers.common.sync_offsets import SyncOffsets
from gxsim.kube.controllers.disruption.pdb import CurrentPDBs
from gxsim.kube.scheduler import Decision, Framework
from gxsim.kube.state import NO_OWNER, PENDING, PHASE_FAILED, ClusterState, owner_name
from gxsim.kube.state import Event as StateEvent
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.objects.objects import WORKLOADS
from gxsim.model.k8s.control_plane import PodTiming
from gxsim.model.k8s.node import Taint
from gxsim.model.spec.fault import Fault
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.faults.operations import apply_policies, roll_back, update_workload
from gxsim.simulation.simulator import Simulation
from gxsim.util.grouping import group_by
from gxsim.util.nested_fields import field_at
from gxsim.util.rng import Streams

LOAD_SCORES = ("NodeResourcesFit", "NodeResourcesBalancedAllocation")
NEVER_MS = 1e15


REBOOT = Fault(kind="NodeChaos", action="node-reboot")
KUBELET_STOP = Fault(kind="NodeChaos", action="kubelet-stop")  # how a partitioned node looks to the control plane
DRAIN = Fault(kind="NodeChaos", action="node-drain")
COMPONENTS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd")
QUOTA = "ResourceQuota"
POLICIES = ("Service", "PodDisruptionBudget")


@dataclass(frozen=True, slots=True, kw_only=True)
class FittedPhases:
    """The values that a recording cannot show: phases of periodic loops, in the recording's time, and race outcomes."""

    monitor_s: float = 0.0  # phase of the node monitor
    pod_gc_s: float = 0.0
    component_start_s: float | None = None  # from the start of controllers to their first pass
    watch_jitter: float = 0.5
    status_s: Mapping[str, float] = field(default_factory=dict)  # phase of each kubelet's node status sync
    reconcile_s: Mapping[str, float] = field(default_factory=dict)  # phase of each kubelet's pod status sync
    raced: frozenset[str] = frozenset()  # nodes tainted while a pass cancelled all taints
    quarantine_first: bool = True  # the quarantine ends before a simultaneous pod GC pass
    syncs_first: bool = True  # a Job syncs before a simultaneous kubelet report
    node_order: tuple[str, ...] = ()  # order in which a pass visits nodes


class ReplayResult(Struct, kw_only=True):
    """The result of a finished replay."""

    state: ClusterState
    timeline: Timeline
    rows: dict[str, int]  # rows of the initial pods, by recorded name


class FailureReplay:
    """A simulation of *recording* with the *fitted* phases, which maps recorded names to rows of its state."""

    def __init__(self, recording: FailureRecording, fitted: FittedPhases):
        self.recording = recording
        state = ClusterState(replace(recording.cluster(), taken_unix_s=began_unix_s(recording.run)))
        framework = self._framework = RecordedTieScheduler(state, recording)
        initialize_state(state, framework, recording.placement())
        self.rows = _initial_rows(state, recording) | restore_jobs(state, recording.run)
        self.manifests = ManifestStore(recording)
        self.silent: dict[str, Fault] = {}
        framework.begin(self.rows)
        self.sim = Simulation(
            state,
            framework=framework,
            streams=Streams(0),
            setup=Setup(
                control_plane=recording.control_plane,
                kubelet=recording.kubelet,
                write_s=WRITE_S,
                burst_write_s=recording.burst_write_s,
                counts_restarts_early=True,  # as the events "containerEnded, to be restarted" show
                pod_timings=pod_timings(recording),
                began_unix_s=began_unix_s(recording.run),
            ),
            phases=_phases(state, recording, fitted, framework.new_uid),
        )

    def run(self) -> ReplayResult:
        """Perform every recorded action at its time, and simulate until the end of the recording."""
        for time_s, action in timed_actions(self.recording):
            self.sim.at(START_S + time_s, partial(self._perform, action))
        timeline = self.sim.run(START_S + self.recording.horizon_s)
        return ReplayResult(state=self.sim.state, timeline=timeline, rows=self.rows)

    def _perform(self, action: OperatorAction, _: Simulation) -> None:
        VERBS[action.verb](self, action)

    @property
    def now(self) -> float:
        return float(self.sim.env.now)

    @property
    def recorded_s(self) -> float:
        """The current time on the recording's clock."""
        return self.now - START_S

    def node(self, name: str) -> int:
        """Return the state row of the node *name*. Raises ScenarioError if there is none."""
        return require(self.sim.state.node_index.get(name), f"node {name}")

    def owner(self, kind: str, name: str) -> int:
        """Return the state row of the undeleted workload with *kind* and *name*. Raises ScenarioError if missing."""
        owners = self.sim.state.owners
        rows = [i for i, owner in enumerate(owners) if (owner.kind, owner.name) == (kind, name) and not owner.deleted]
        return require(next(iter(rows), None), f"{kind} {name}")

    def pod(self, name: str) -> int:
        """Return the row that currently represents the recorded pod *name*.

        If none does, pick a pod of its workload, preferring the same node and a similar age. Raises ScenarioError.
        """
        state = self.sim.state
        named = [pod for pod in np.flatnonzero(state.pod_exists).tolist() if state.pod_names[pod] == name]
        if rows := named or self._framework.rows_for(name):
            return rows[-1]
        recorded = require(
            next((candidate for candidate in self.recording.run.summary.pods if candidate.name == name), None),
            f"pod {name}",
        )
        workload, created_s = workload_name(recorded.owner) or name, START_S + (recorded.created_ms or 0.0) / 1000
        active = np.flatnonzero(state.pod_exists & ~state.pod_terminating).tolist()
        rows = [pod for pod in active if replica_group(state, pod) == workload]
        node = state.node_index.get(recorded.node or "", PENDING)
        nearest = sorted(
            rows, key=lambda pod: (bool(state.pod_node[pod] != node), abs(state.pod_created_s[pod] - created_s))
        )
        return require(next(iter(nearest), None), f"pod of {workload}")


class RecordedTieScheduler(Framework):
    """A scheduler that breaks ties by picking the node that the recording has for a pod of the same workload."""

    def __init__(self, state: ClusterState, recording: FailureRecording):
        super().__init__(state, budgets=CurrentPDBs(state))
        self._expected: dict[str, list[RecordedPod]] = defaultdict(list)  # recorded pods without a row yet, by workload
        self._recorded: dict[int, RecordedPod] = {}  # the recorded pod that each row represents
        self._summary = recording.run.summary.pods
        self._revisions = number_revisions(self._summary)
        self._is_shared = recording.run.runsInSameCluster > 1
        self._started = False

    def begin(self, rows: Mapping[str, int]) -> None:
        """Start breaking ties as recorded. *rows* maps the names of the initial pods to their rows."""
        self._started = True
        for pod in sorted(self._summary, key=lambda pod: pod.bound_ms or 0.0):  # in scheduling order
            if pod.initial:
                self._recorded[require(rows.get(pod.name), f"pod {pod.name} at the start")] = pod
            elif pod.node:
                self._expected[workload_name(pod.owner) or pod.name].append(pod)

    def rows_for(self, name: str) -> list[int]:
        """Return the rows that have represented the recorded pod *name*, oldest first."""
        return sorted(row for row, recorded in self._recorded.items() if recorded.name == name)

    def new_uid(self, pod: int) -> str:
        """Return a UID for *pod* that sorts in recorded replacement order.

        Recordings have no UIDs, and controllers delete the lowest UID among equal victims.
        """
        recorded = self._recorded.get(pod)
        return f"{NEVER_MS if recorded is None else _replaced_ms(recorded, self._summary):020.3f}"

    def decide_batches(self, pods: Iterable[int]) -> Iterator[list[Decision]]:
        """Schedule *pods* one at a time, because each tie may be broken differently than by name."""
        return ([self.decide(pod)] for pod in pods)

    def decide(self, pod: int) -> Decision:
        """Schedule *pod*, breaking a tie in favor of the node of a matching recorded pod, and remember that match."""
        decision = super().decide(pod)
        if not self._started:
            return decision
        if decision.node == PENDING:
            self._nominate_as_recorded(pod, decision)
            return decision
        best = {self.state.nodes[node].name: node for node in self._tied_nodes(pod)}
        expected = self._expected[replica_group(self.state, pod)]
        recorded = next((recorded for recorded in self._recorded_candidates(pod) if recorded.node in best), None)
        if recorded is not None:
            expected.remove(recorded)
            self._recorded[pod] = recorded
            decision.node = best[recorded.node or ""]
        return decision

    def _tied_nodes(self, pod: int) -> Sequence[int]:
        """Return the nodes that tie for *pod*.

        In a shared cluster, ignore load scores, which include unrecorded pods.
        """
        explanation = self.explain(pod)
        if not self._is_shared:
            return explanation.best
        known = (scores for plugin, scores in explanation.scores.items() if plugin not in LOAD_SCORES)
        total = np.where(explanation.feasible, sum(known), -1)
        return [*explanation.best, *np.flatnonzero(total == total.max()).tolist()]

    def _recorded_candidates(self, pod: int) -> list[RecordedPod]:
        """Return the unmatched recorded pods with the ReplicaSet and index of *pod*, preferring those with its name."""
        revision = revision_number(self.state, pod)
        expected = self._expected[replica_group(self.state, pod)]
        expected = [recorded for recorded in expected if recorded.name == self.state.pod_names[pod]] or expected
        expected = [
            recorded for recorded in expected if recorded.completionIndex in (None, self.state.pod_ordinal[pod])
        ]
        return [recorded for recorded in expected if self._revisions.get(recorded.owner, 0) == revision]

    def _nominate_as_recorded(self, pod: int, decision: Decision) -> None:
        """Break a preemption tie in favor of a node that got such a pod and is not nominated yet."""
        nomination = decision.nomination
        if nomination is None or len(nomination.tied) < 2:
            return
        nodes = [self.state.node_index.get(recorded.node or "") for recorded in self._recorded_candidates(pod)]
        for other, node in self.nominated.items():
            if other != pod and node in nodes and self.state.pod_owner[other] == self.state.pod_owner[pod]:
                nodes.remove(node)
        tied = {candidate.node: candidate for candidate in nomination.candidates if candidate.node in nomination.tied}
        chosen = next((tied[node] for node in nodes if node in tied), None)
        if chosen is not None:
            decision.nomination = replace(nomination, node=chosen.node, victims=chosen.victims)


def _replaced_ms(pod: RecordedPod, pods: Sequence[RecordedPod]) -> float:
    """Return when its controller chose to replace *pod*: its deletion, or the creation of a DaemonSet surge pod."""
    times_ms = [pod.deletionTimestamp_ms]
    if (pod.owner or "").startswith("DaemonSet/"):
        beside = (other.created_ms for other in pods if (other.owner, other.node) == (pod.owner, pod.node))
        times_ms += [time_ms for time_ms in beside if time_ms and time_ms > (pod.created_ms or -NEVER_MS)]
    return min((time_ms for time_ms in times_ms if time_ms is not None), default=NEVER_MS)


def revision_number(state: ClusterState, pod: int) -> int:
    """Return how many ReplicaSets of the same Deployment had pods before that of *pod*, or 0 for other pods."""
    owner = int(state.pod_owner[pod])
    if owner == NO_OWNER or state.owners[owner].kind != "ReplicaSet" or state.owners[owner].parent == NO_OWNER:
        return 0
    earlier = set(state.pod_owner[: np.flatnonzero(state.pod_owner == owner)[0]].tolist()) - {NO_OWNER}
    return sum(state.owners[row].parent == state.owners[owner].parent for row in earlier)


def _initial_rows(state: ClusterState, recording: FailureRecording) -> dict[str, int]:
    """Map the recorded name of each initial pod to its row, matching by workload and node."""
    rows_by_workload_and_node = group_by(
        range(len(state.pod_names)), lambda row: (owner_name(state, row), state.node_name(int(state.pod_node[row])))
    )
    rows: dict[str, int] = {}
    for kind in ("StatefulSet", "ReplicaSet", "DaemonSet", ""):
        for workload, recorded in recording.initial_pods(kind).items():
            for pod in recorded:
                candidates = rows_by_workload_and_node[workload, pod.node]
                rows[pod.name] = require(candidates.pop(0) if candidates else None, f"pod {pod.name} on {pod.node}")
    return rows


def _phases(
    state: ClusterState, recording: FailureRecording, fitted: FittedPhases, new_uid: Callable[[int], str]
) -> SyncOffsets:
    """Convert the *fitted* phases from the recording's time to the simulation's."""
    control_plane, names = recording.control_plane, [node.name for node in state.nodes]
    return SyncOffsets(
        monitor_s=(START_S + fitted.monitor_s) % control_plane.node_monitor_period_s,
        pod_gc_s=(START_S + fitted.pod_gc_s) % control_plane.pod_gc_period_s,
        flush_s=0.0,
        quota_s=0.0,
        leases_s=np.array([START_S + recording.last_renewal_s(node.name) for node in state.nodes]),
        status_s=np.array([START_S + fitted.status_s.get(name, recording.last_status_sync_s(name)) for name in names]),
        reconcile_s=np.array([START_S + fitted.reconcile_s.get(name, np.nan) for name in names]),
        watch_jitter=fitted.watch_jitter,
        component_start_s=fitted.component_start_s,
        raced=fitted.raced,
        quarantine_first=fitted.quarantine_first,
        syncs_first=fitted.syncs_first,
        node_order=fitted.node_order,
        new_uid=new_uid,
    )


# ---- recorded actions ------------------------------------------------------------------------------------------------


class ManifestStore:
    """The latest version of each object of a run, by kind and name."""

    def __init__(self, recording: FailureRecording):
        self._objects = {(obj["kind"], obj["metadata"]["name"]): obj for obj in recording.objects()}
        self._earlier_templates: dict[tuple[str, str], Object] = {}

    def write(self, action: OperatorAction) -> Object:
        """Apply an *action* with one of the ``WRITE_VERBS``, and return the resulting object."""
        if action.object is not None:
            self._objects[action.object["kind"], action.object["metadata"]["name"]] = action.object
            return action.object
        key = (action.kind, action.name)
        before = require(self._objects.get(key), f"{action.kind} {action.name}")
        template = field_at(before, "spec", "template")
        if action.verb == "rollout-undo":
            after = {**before, "spec": {**before["spec"], "template": self._earlier_templates.get(key, template)}}
        else:
            after = apply_merge_patch(
                before, {"spec": {"replicas": action.replicas}} if action.verb == "scale" else action.patch
            )
        if field_at(after, "spec", "template") != template:
            self._earlier_templates[key] = template
        self._objects[key] = after
        return dict(after)


def timed_actions(recording: FailureRecording) -> Iterator[tuple[float, OperatorAction]]:
    """Yield (time in seconds, action) in recorded order, skipping the actions that gxsim cannot replay."""
    for event in sorted(recording.run.events, key=lambda event: event.t_ms):
        if event.kind == "Action" and event.action is not None:
            for action in filter(_is_supported, _flatten(event.action)):
                yield _effective_time_s(action, event.t_ms / 1000, recording.run.events), action


def unsupported_actions(recording: FailureRecording) -> list[str]:
    """Return the descriptions of the recorded actions that gxsim cannot replay."""
    done = [event for event in recording.run.events if event.kind == "Action"]
    return [event.what for event in done if event.action is None or not all(map(_is_supported, _flatten(event.action)))]


def pod_timings(recording: FailureRecording) -> list[PodTiming]:
    """Return the pod timings that the annotations of the run's templates set, most specific first."""
    manifests = ManifestStore(recording)
    later = [manifests.write(action) for _, action in timed_actions(recording) if action.verb in WRITE_VERBS]
    specs = [field_at(obj, "spec", "jobTemplate", "spec") or obj.get("spec") for obj in (*recording.objects(), *later)]
    all_annotations = [field_at(spec, "template", "metadata", "annotations") or {} for spec in specs]
    timings = [
        timing for annotations in all_annotations if (timing := timing_from_annotations(annotations)) is not None
    ]
    return sorted(timings, key=lambda timing: -len(timing.annotations))  # the first match applies


def will_reboot(recording: FailureRecording, node: str, now_s: float) -> bool:
    """Return True if the *node* that goes down at *now_s* returns by a reboot, so that its containers have stopped."""
    later = (action.verb for time_s, action in timed_actions(recording) if time_s > now_s and action.node == node)
    return next((verb for verb in later if verb in ("reboot", "kubelet-start")), None) == "reboot"


def _flatten(action: OperatorAction) -> list[OperatorAction]:
    """Flatten nested ``sequence`` actions."""
    return [step for part in action.actions for step in _flatten(part)] if action.verb == "sequence" else [action]


def _is_supported(action: OperatorAction) -> bool:
    kind = action.kind if action.object is None else action.object["kind"]
    subjects = SUPPORTED_TARGETS.get(action.verb)
    return action.verb in VERBS and (subjects is None or (kind or action.component) in subjects)


def _effective_time_s(action: OperatorAction, time_s: float, events: Sequence[RecordedEvent]) -> float:
    """Return when an action that was recorded at *time_s* took effect.

    A drain begins when kubectl prints its first line. A Job is applied when it is created, because its back-offs count
    from whole seconds.
    """
    if action.object is not None and action.object["kind"] == "Job":
        creation = ("Job", action.object["metadata"]["name"], "created")
        times_ms = (event.t_ms for event in events if (event.kind, event.name, event.what) == creation)
        return next((time_ms / 1000 for time_ms in times_ms if time_ms >= time_s * 1000), time_s)
    return _first_output_s(events, action.node, time_s) if action.verb == "drain" else time_s


def _first_output_s(events: Sequence[RecordedEvent], node: str, from_s: float, prefix: str = "") -> float:
    """Return when the drain of *node* first printed a line with *prefix* at or after *from_s*, else *from_s*."""
    lines = (event for event in events if (event.kind, event.name) == ("Drain", node) and event.what.startswith(prefix))
    return min((line.t_ms / 1000 for line in lines if line.t_ms / 1000 >= from_s), default=from_s)


# ---- nodes ----------------------------------------------------------------------------------------------------------


def _stop_kubelet(replay: FailureReplay, action: OperatorAction) -> None:
    """Take the node down: by a reboot if it later returns by one, otherwise by stopping its kubelet."""
    replay.silent[action.node] = (
        REBOOT if will_reboot(replay.recording, action.node, replay.recorded_s) else KUBELET_STOP
    )
    replay.sim.begin(replay.silent[action.node], replay.node(action.node))


def _start_kubelet(replay: FailureReplay, action: OperatorAction) -> None:
    """Bring a node back. Its kubelet registers the Node if it is missing (registerWithAPIServer in pkg/kubelet)."""
    state, node = replay.sim.state, replay.node(action.node)
    if action.node in replay.silent:
        replay.sim.end(replay.silent.pop(action.node), node)
    if not state.node_exists[node]:
        state.restore_node(node)


def _taint(replay: FailureReplay, action: OperatorAction) -> None:
    replay.sim.state.taint(replay.node(action.node), Taint(action.key, action.value, action.effect), replay.now)


def _drain(replay: FailureReplay, action: OperatorAction) -> None:
    """Cordon the node now, and time the evictions by kubectl's recorded output, including its throttling."""
    node, events = replay.node(action.node), replay.recording.run.events
    replay.sim.begin(DRAIN, node)
    drain = replay.sim.components.evictions.drains.get(node)
    if drain is None:
        return
    waits_s = _first_output_s(events, action.node, replay.recorded_s, "evicting pod") - replay.recorded_s
    drain.next_try_s = {pod: try_s + waits_s + EVICTION_WRITES * WRITE_S for pod, try_s in drain.next_try_s.items()}
    for pod in drain.next_try_s:
        request = f"/pods/{replay.sim.state.pod_names[pod]}/eviction"  # ends kubectl's client-side throttling line
        lines = (event for event in events if event.kind == "Drain" and event.what.endswith(request))
        if line := next((line for line in lines if line.t_ms / 1000 >= replay.recorded_s), None):
            drain.next_try_s[pod] = replay.now + line.t_ms / 1000 - replay.recorded_s + EVICTION_WRITES * WRITE_S
    if action.timeoutSeconds:
        drain.deadline_s = replay.now + action.timeoutSeconds


def _label(replay: FailureReplay, action: OperatorAction) -> None:
    state, node = replay.sim.state, replay.node(action.node)
    state.relabel(node, apply_merge_patch(dict(state.nodes[node].labels), action.labels))


# ---- objects --------------------------------------------------------------------------------------------------------


def _apply(replay: FailureReplay, action: OperatorAction) -> None:
    """Create or update a workload, quota, Service or PDB, as ``kubectl apply`` does in a Scenario."""
    obj, state, admission = replay.manifests.write(action), replay.sim.state, replay.sim.components.admission
    kind, name = obj["kind"], obj["metadata"]["name"]
    if kind == QUOTA:
        admission.set_quota(replay.recording.namespace, name, field_at(obj, "spec", "hard") or {})
    elif kind in POLICIES:
        apply_policies(replay.sim.components, replay.recording.load_policy(obj))
    elif any((owner.kind, owner.name) == (kind, name) and not owner.deleted for owner in state.owners):
        update_workload(state, replay.owner(kind, name), replay.recording.load_workload(obj), admission.context)
    else:
        replay.sim.create(replay.recording.load_workload(obj))


def _scale(replay: FailureReplay, action: OperatorAction) -> None:
    replay.manifests.write(action)
    replay.sim.state.scale(replay.owner(action.kind, action.name), action.replicas)


def _rollout_undo(replay: FailureReplay, action: OperatorAction) -> None:
    replay.manifests.write(action)
    roll_back(replay.sim.state, replay.owner(action.kind, action.name), replay.now)


def _delete(replay: FailureReplay, action: OperatorAction) -> None:
    """Delete the pod, Node, PVC or workload that *action* names."""
    state = replay.sim.state
    if action.kind == "Pod":
        delete_pod(state, replay.pod(action.name), replay.now, action.gracePeriodSeconds)
    elif action.kind == "Node":
        state.remove_node(replay.node(action.name))
    elif action.kind == "PersistentVolumeClaim":  # reclaim policy Delete: the PV goes with its PVC
        state.storage.release_claim(f"{replay.recording.namespace}/{action.name}")
    else:
        state.delete_owner(replay.owner(action.kind, action.name))


def _set_phase(replay: FailureReplay, action: OperatorAction) -> None:
    """Mark a pod as Failed, as the kubelet does when it evicts one."""
    state, pod = replay.sim.state, replay.pod(action.name)
    state.emit(StateEvent(replay.now, "Pod", state.pod_key(pod), "Evicted", "set to phase Failed"))
    state.finish(pod, PHASE_FAILED)


# ---- the control plane ----------------------------------------------------------------------------------------------


def _start_component(replay: FailureReplay, action: OperatorAction) -> None:
    """Restart a component. Only a scheduler that got SIGTERM has released its Lease (ReleaseOnCancel)."""
    earlier = [other for time_s, other in timed_actions(replay.recording) if time_s < replay.recorded_s]
    signals = [other.signal for other in earlier if (other.verb, other.component) == ("stop", action.component)]
    released = action.component == "kube-scheduler" and signals[-1:] == ["SIGTERM"]
    replay.sim.components.repair(action.component, replay.now, released=released)


VERBS: dict[str, Callable[[FailureReplay, OperatorAction], None]] = {
    "kubelet-stop": _stop_kubelet,
    "kubelet-start": _start_kubelet,
    "reboot": _start_kubelet,
    "delete": _delete,
    "scale": _scale,
    "apply": _apply,
    "patch": _apply,
    "rollout-undo": _rollout_undo,
    "cordon": lambda replay, action: replay.sim.state.cordon(replay.node(action.node)),
    "uncordon": lambda replay, action: replay.sim.state.uncordon(replay.node(action.node)),
    "drain": _drain,
    "taint": _taint,
    "untaint": lambda replay, action: replay.sim.state.untaint(replay.node(action.node), action.key, action.effect),
    "label": _label,
    "stop": lambda replay, action: replay.sim.components.fail(action.component, replay.now),
    "start": _start_component,
    "set-phase": _set_phase,
    "none": lambda replay, action: None,  # only a remark in the recording
}
WRITE_VERBS = ("apply", "patch", "scale", "rollout-undo")
SUPPORTED_TARGETS = {  # the kinds or components that each verb supports
    "delete": ("Pod", "Node", "PersistentVolumeClaim", *WORKLOADS),
    "apply": (QUOTA, *POLICIES, *WORKLOADS),
    "patch": (QUOTA, *POLICIES, *WORKLOADS),
    "scale": tuple(WORKLOADS),
    "rollout-undo": ("Deployment", "StatefulSet", "DaemonSet"),
    "set-phase": ("Pod",),
    "stop": COMPONENTS,
    "start": COMPONENTS,
}
