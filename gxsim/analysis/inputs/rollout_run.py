"""Simulate the rollout of manifests on a snapshot, and find the workloads that it leaves unready or preempts."""

import math
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import replace
from functools import cached_property
from operator import gt

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.preemption import Preemptor, find_preemptors
from gxsim.analysis.base.runs.runner import SimulationStart, create_simulation
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.datastores.seals import is_sealed
from gxsim.kube.demand.workloads import get_demand
from gxsim.kube.kubelet.pod_timing import RunTimes
from gxsim.kube.state import (
    NO_OWNER,
    PENDING,
    ClusterState,
    Event,
    Owner,
    owner_name,
    pod_top_owners,
    pod_workload_kind,
    top_owner,
)
from gxsim.kube.state.applied_objects import store_objects
from gxsim.kube.state.columns import REPLICA_SET_CREATE_ERROR
from gxsim.kube.state.records import APISERVER, CONTROLLERS, SCHEDULER
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case
from gxsim.model.base.object_ref import KindAndName
from gxsim.model.k8s.cluster import Cluster, Workload, explain_held_back
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import HASH_LABEL
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.reasons.broken_components import explain_stopped_component
from gxsim.simulation.simulator import Simulation
from gxsim.simulation.upgrade import RollingUpgrade
from gxsim.util.grouping import group_by
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams

APPLY_AT_S = 1.0
PROGRESS_DEADLINE_S = 600.0  # progressDeadlineSeconds of a Deployment (pkg/apis/apps/v1/defaults.go)
KINDS_WITH_REPLICAS = ("ReplicaSet", "StatefulSet")  # kinds that directly own a fixed number of pods
JOB_START_S = 120.0  # assumed: a younger CronJob pod may simply be starting when the rollout ends
MAX_ROLLOUT_S = 86_400.0  # an unfinished rollout is cut off after this time


def simulate_rollout_baseline(start: SimulationStart, until_s: float) -> Timeline:
    """Simulate *start* until *until_s* with nothing applied, as the baseline for a rollout."""
    with closing(_create_simulation(start)) as simulation:
        return simulation.run(until_s)


def _create_simulation(start: SimulationStart) -> Simulation:
    """Create a simulation in which HPAs ignore the Model's load, because the Scenario has not begun yet."""
    # in the settled state, HPAs have already reacted to the load
    has_load = start.case.model.populations or get_demand(start.state, start.case.model.usage)
    state = start.state if has_load and start.state.cluster.autoscalers else start.settled
    state = state.copy()
    _keep_jobs_running(state)
    return create_simulation(start, state, Streams(start.seed), (), follows_load=False, every_job=True)


def _keep_jobs_running(state: ClusterState) -> None:
    """Let the running Jobs of unknown duration outlast the rollout, so that it cannot count on their capacity.

    The runs of CronJobs end as usual, and the Model's ``podTimings`` take precedence.
    """
    run_times = state.records.get_or_create(RunTimes).run_s
    for row, owner in enumerate(state.owners):
        if owner.kind != "Job" or owner.parent != NO_OWNER or row in run_times:
            continue
        if pods := np.flatnonzero(state.pod_running & (state.pod_owner == row)).tolist():
            run_times[row] = math.inf
            state.touched.extend(pods)  # so that their kubelets plan again


def _taint_eviction_delays_s(state: ClusterState, taints: Mapping[int, Sequence[Taint]]) -> dict[int, float]:
    """Map each pod that the new *taints* (by node row) evict to its toleration in seconds."""
    pods = np.flatnonzero(state.pod_active & ~state.pod_static & np.isin(state.pod_node, [*taints])).tolist()
    waits_s = {pod: toleration_s(state.template_of(pod).tolerations, taints[int(state.pod_node[pod])]) for pod in pods}
    return {pod: wait_s for pod, wait_s in waits_s.items() if wait_s < MAX_ROLLOUT_S}


def _find_incomplete_workloads(state: ClusterState) -> set[int]:
    """Return the owner rows of workloads that have missing or non-running pods, or are in the middle of a rollout."""
    waiting = pod_top_owners(state)[state.pod_active & ~state.pod_running].tolist()
    pod_counts = Counter(state.pod_owner[state.pod_active].tolist())
    short = [
        top_owner(state, row)
        for row, owner in enumerate(state.owners)
        if owner.kind in KINDS_WITH_REPLICAS and owner.replicas > pod_counts[row]
    ]
    return {*waiting, *short, *find_unfinished_rollouts(state)} - {NO_OWNER}


def find_unfinished_rollouts(state: ClusterState) -> set[int]:
    """Return the owner rows of the workloads whose controller has pods of an old template left to replace."""
    rolling = {row for row, count in _count_replica_sets(state).items() if count > 1}
    rolling.update(_replica_set_rejections(state))
    rolling.discard(NO_OWNER)
    for row, owner in enumerate(state.owners):
        if owner.workload.current_revision not in ("", owner.workload.update_revision):
            rolling.add(row)
    return {row for row in rolling if not explain_held_back(state.owners[row].workload)}


def _replica_set_rejections(state: ClusterState) -> dict[int, Denial]:
    """Map the row of each Deployment whose new ReplicaSet a quota rejected to the reason."""
    denials = {event.name: event.denial for event in state.events if event.reason == REPLICA_SET_CREATE_ERROR}
    existing = {(owner.namespace, owner.name) for owner in state.owners if denials and owner.kind == "ReplicaSet"}
    return {
        row: denial
        for row, owner in enumerate(state.owners)
        if owner.kind == "Deployment"
        and (denial := denials.get(owner.key))
        and (owner.namespace, denial.name) not in existing
    }


def _count_replica_sets(state: ClusterState) -> Counter[int]:
    """Count the ReplicaSets with replicas, by the row of their Deployment."""
    return Counter(owner.parent for owner in state.owners if owner.kind == "ReplicaSet" and owner.replicas)


def _admission_rejections(state: ClusterState) -> dict[int, Denial]:
    """Map each owner row that lacks pods because of admission, and its parent, to the reason."""
    denials = {(event.kind, event.name): event.denial for event in state.events if event.reason == "FailedCreate"}
    pod_counts, problems = Counter(state.pod_owner[state.pod_active].tolist()), _replica_set_rejections(state)
    for row, owner in enumerate(state.owners):
        denial = denials.get((owner.kind, owner.key))
        if denial and not owner.deleted and owner.replicas > pod_counts[row]:
            problems.setdefault(row, denial)
            problems.setdefault(owner.parent, denial)
    return problems


class ManifestRollout:
    """A simulation that applies all manifests of *case* at once. It runs when the object is constructed.

    The nodes named in *removed* are cordoned, then drained and deleted in turn. Pods that block a drain are deleted
    when it times out. If *create_remover* is given, its result decides when these nodes go, and may keep some.
    """

    def __init__(
        self,
        case: Case,
        start: SimulationStart,
        removed: Sequence[str] = (),
        create_remover: Callable[[Simulation], RollingUpgrade] | None = None,
    ):
        self.case, self.cluster, self.start, self.removed_nodes = case, case.cluster, start, removed
        self.storage_before = start.state.storage
        run = _create_simulation(start)
        self.state = run.state
        manifests = {id(workload.live): workload for workload in self.cluster.workloads if workload.live}
        self.changed: dict[int, Workload] = {
            row: manifests[id(owner.workload)]
            for row, owner in enumerate(self.state.owners)
            if owner.parent == NO_OWNER and id(owner.workload) in manifests
        }
        self.added = [workload for workload in self.cluster.workloads if workload.added]
        self.initial_daemon_pods = {  # created for new nodes as part of the initial state
            pod
            for pod in range(len(self.cluster.pods), len(self.state.pod_names))
            if pod_workload_kind(self.state, pod) == "DaemonSet" and self.state.pod_node[pod] != PENDING
        }
        self.incomplete = _find_incomplete_workloads(self.state)
        self._rolling, self._initial_pods = find_unfinished_rollouts(self.state), len(self.state.pod_names)
        self.progress_before = self._measure_progress()
        deadlines_s = [workload.progress_deadline_s for workload in (*self.changed.values(), *self.added)]
        new_taints = self.cluster.new_taints
        self.taints = {
            row: new_taints[node.name] for row, node in enumerate(self.state.nodes) if node.name in new_taints
        }
        self.removed_rows = [self.state.node_index[name] for name in removed]
        self.eviction_delays_s = _taint_eviction_delays_s(self.state, self.taints) | dict.fromkeys(
            pods_on_nodes(self.state, self.removed_rows), 0.0
        )
        self._unready_before = set(pod_top_owners(self.state)[self.state.pod_active & ~self.state.pod_ready].tolist())
        self.evicted = {*pod_top_owners(self.state)[[*self.eviction_delays_s]].tolist()} - {NO_OWNER}
        self.deadline_s = max(deadlines_s, default=PROGRESS_DEADLINE_S) + max(
            self.eviction_delays_s.values(), default=0.0
        )
        self._last_change: tuple[bytes, float] = (b"", 0.0)
        run.at(APPLY_AT_S, lambda _: self._apply())
        in_turn = RollingUpgrade(run=run, batches=[[node] for node in self.removed_rows], removes=True)
        self.drains = create_remover(run) if create_remover else in_turn
        self.drains.begin(APPLY_AT_S)
        old_pods = np.flatnonzero(np.isin(pod_top_owners(self.state), [*self.changed]) & self.state.pod_active)
        share_replaced = (lambda: 1 - float(self.state.pod_exists[old_pods].mean())) if len(old_pods) else None
        with step(SIMULATE, "rollouts", share_replaced):
            self.timeline = run.run(MAX_ROLLOUT_S * (1 + len(removed)), is_over=self._has_settled)
        run.close()
        self.end_s = self.timeline.horizon_s
        if create_remover:
            self.removed_rows = [turn.node for turn in self.drains.turns if turn.ends_s is not None]

    @property
    def duration_s(self) -> float:
        """The time from applying the manifests until the last of their pods became ready or was deleted."""
        is_changed = np.isin(pod_top_owners(self.state), [row for row in self.changed if not self.is_cron_job(row)])
        histories = (self.timeline.changes(name) for name in ("pod_ready", "pod_exists"))
        last_s = max(float(changes.times_s[is_changed[changes.rows]].max(initial=APPLY_AT_S)) for changes in histories)
        return last_s - APPLY_AT_S

    def _apply(self) -> None:
        """Apply all changes to the running simulation: Services, taints, cordons and workloads."""
        services = tuple(replace(service, live=None) for service in self.cluster.services if service.live)
        store_objects(self.state, Cluster(services=services))
        for node, taints in self.taints.items():
            for taint in taints:
                self.state.taint(node, taint, APPLY_AT_S)
        for (node,) in self.drains.batches:
            self.state.cordon(node)
        children = group_by(range(len(self.state.owners)), lambda row: self.state.owners[row].parent)
        for row, workload in self.changed.items():
            self.state.apply(row, workload)
            self._match_old_replica_set(row, children[row])
            if workload.recreated_by:
                self._delete_pods(row, children[row])
        for workload in self.added:
            self.changed[self.state.add_owner(Owner.from_workload(workload, created_s=APPLY_AT_S))] = workload

    def _delete_pods(self, row: int, replica_sets: Sequence[int]) -> None:
        """Delete all pods of the workload in *row*, as the garbage collector does when a tool deletes the workload."""
        for replica_set in replica_sets:
            self.state.scale(replica_set, 0)
        for pod in np.flatnonzero(self.state.pod_active & (pod_top_owners(self.state) == row)).tolist():
            self.state.terminate(pod, APPLY_AT_S)

    def _match_old_replica_set(self, row: int, replica_sets: Sequence[int]) -> None:
        """Match an old ReplicaSet of the Deployment in *row* to its new template, so that a rollback keeps its pods.

        This applies only to ReplicaSets that were inferred from pods. One that is in the snapshot has its own template.
        """
        deployment = self.state.owners[row]
        for index in replica_sets:
            owner = self.state.owners[index]
            is_old = owner.revision_name != deployment.revision_name
            if is_old and owner.workload.kind != owner.kind and deployment.template.matches_running_pod(owner.template):
                labels = {**deployment.template.labels, HASH_LABEL: owner.template.labels[HASH_LABEL]}
                self.state.owners[index] = replace(owner, template=replace(deployment.template, labels=labels))

    def _has_settled(self, now: float) -> bool:
        """Return True if no pod of an affected workload has appeared, gone or changed readiness for ``deadline_s``.

        Each call records the current pods for the next. The time counts only once the drains are over.
        """
        watched = (*self.changed, *self.incomplete, *self.evicted)
        pods = np.isin(pod_top_owners(self.state), [row for row in watched if not self.is_cron_job(row)])
        observed = np.flatnonzero(pods & self.state.pod_exists), np.flatnonzero(pods & self.state.pod_ready)
        fingerprint = b"/".join(rows.tobytes() for rows in observed)
        if fingerprint != self._last_change[0] or self.drains.over_s is None:
            self._last_change = fingerprint, now
        return now > self._last_change[1] + self.deadline_s

    def is_cron_job(self, row: int) -> bool:
        """Return True if the owner row is a CronJob. A rollout neither waits for its pods nor keeps new ones."""
        return row != NO_OWNER and self.state.owners[row].kind == "CronJob"

    def is_preempted(self, row: int) -> bool:
        """Return True if the pod in *row* was preempted during the run."""
        return bool(self._victims) and self.state.pod_key(row) in self._victims

    @cached_property
    def _victims(self) -> frozenset[str]:
        """The keys of the pods that were preempted during the run."""
        return frozenset(event.name for event in self.state.events if event.reason == "Preempted")

    def _measure_progress(self) -> dict[int, tuple[int, ...]]:
        """Measure each incomplete workload as (ready, active, -ReplicaSets, -unreplaced). Larger is further along."""
        root, active, sets = pod_top_owners(self.state), self.state.pod_active, _count_replica_sets(self.state)
        ready, pods = (Counter(root[mask].tolist()) for mask in (active & self.state.pod_ready, active))
        is_unreplaced = active & np.isin(root, [*self._rolling]) & (np.arange(len(root)) < self._initial_pods)
        unreplaced = Counter(root[is_unreplaced].tolist())
        return {row: (ready[row], pods[row], -sets[row], -unreplaced[row]) for row in self.incomplete}

    @cached_property
    def unblocked(self) -> list[int]:
        """The rows of unchanged, incomplete workloads that progressed because the change freed capacity or quota."""
        progress = self._measure_progress()
        advanced = (
            row
            for row in sorted(self.incomplete)
            if any(map(gt, progress[row], self.progress_before[row], strict=True))
        )
        return [row for row in advanced if row not in self.changed]

    def count_preempted(self) -> Counter[KindAndName]:
        """Count the preempted pods by workload, or by pod for bare pods."""
        victims = filter(self.is_preempted, range(len(self.cluster.pods)))
        return Counter(workload_cell(self.state, pod) for pod in victims)

    def list_preemptors(self) -> list[tuple[KindAndName, Preemptor]]:
        """Pair the workload of each preempted pod with its preemptor."""
        preemptors = find_preemptors(self.state, self.state.events)
        return [(workload_cell(self.state, victim), preemptor) for victim, preemptor in preemptors.items()]

    def find_unready(self) -> Iterator[tuple[Owner, int, bool, Reason | str]]:
        """Yield the workloads whose new pods are rejected, or not ready at the end.

        Each tuple holds the owner, the number of unready pods, whether they stall a rollout, and the reason if known.
        """
        first_new = len(self.cluster.pods)
        waiting = self.state.pod_active & ~self.state.pod_ready
        waiting[:first_new], root = False, pod_top_owners(self.state)
        not_starting = self.evicted.intersection(root[waiting & (self.state.pod_node != PENDING)].tolist())
        others = [*self.unblocked, *sorted(not_starting.difference(self._unready_before, self.changed))]
        for row, workload in (self.changed | {row: self.state.owners[row].workload for row in others}).items():
            rejection, pods = self.rejections.get(row, ""), np.flatnonzero(waiting & (root == row)).tolist()
            if is_cron_job := self.is_cron_job(row):
                pods = [pod for pod in pods if self.state.pod_created_s[pod] < self.end_s - JOB_START_S]
            halted = None if is_cron_job else self._explain_halt(row, pods)
            if pods or rejection or halted:
                why: Reason | str = halted or rejection or workload.template.why_never_ready
                why = why or self.explain_volume_failure(pods) or self._explain_out_of_memory(row, root)
                if not why and any(is_sealed(self.state, pod) for pod in pods):
                    why = Reason(ReasonCode.SEALED)
                why = why or (self._explain_pending(pods) if is_cron_job else "")
                is_update = has_new_template(workload) or row in self._rolling
                yield self.state.owners[row], len(pods), is_update and not is_cron_job, why

    def _explain_halt(self, row: int, unready: Sequence[int]) -> Reason | None:
        """Return the broken component that stops the change of the workload in *row*, whose new pods are *unready*."""
        if row in self.changed and (stopped := explain_stopped_component(self.state, (APISERVER, CONTROLLERS))):
            return stopped
        is_pending = any(self.state.pod_node[pod] == PENDING for pod in unready)
        return explain_stopped_component(self.state, (SCHEDULER,)) if is_pending else None

    def find_held_back(self) -> Iterator[tuple[Owner, str]]:
        """Yield each workload whose update strategy keeps pods on the old template, with the reason."""
        for row, workload in self.changed.items():
            if has_new_template(workload) and (why := explain_held_back(workload)):
                yield self.state.owners[row], why

    def explain_volume_failure(self, pods: Sequence[int]) -> Reason | str:
        """Describe the attach or mount failure that keeps one of *pods* from starting; empty if there is none."""
        events = self._pod_events(pod for pod in pods if not self.state.pod_running[pod])
        if any(event.reason == "FailedAttachVolume" for event in events):
            return Reason(ReasonCode.MULTI_ATTACH)
        return next((event.message for event in events if event.reason == "FailedMount"), "")

    def _explain_pending(self, pods: Sequence[int]) -> Reason | str:
        """Return the scheduler's latest reason for leaving one of *pods* Pending; empty if there is none."""
        events = self._pod_events(pod for pod in pods if self.state.pod_node[pod] == PENDING)
        return next((Reason.unschedulable(event.fit_error) for event in reversed(events) if event.fit_error), "")

    def _explain_out_of_memory(self, row: int, root: NDArray[np.int64]) -> Reason | str:
        """Describe the last OOM kill or memory eviction of a new pod of the workload in *row*; empty if none."""
        pods = (pod for pod in np.flatnonzero(root == row).tolist() if pod >= len(self.cluster.pods))
        for event in reversed(self._pod_events(pods)):
            if event.reason == "OOMKilling" or (event.reason, event.resource) == ("Evicted", "memory"):
                outcome = "evicted" if event.reason == "Evicted" else "OOMKilled"
                return Reason(ReasonCode.EXCEEDS_MEMORY, details={"outcome": outcome, "message": event.message})
        return ""

    def _pod_events(self, pods: Iterable[int]) -> list[Event]:
        """Return the Events about *pods*, in chronological order."""
        rows = {row for pod in pods for row in self._event_rows.get(self.state.pod_key(pod), ())}
        return [self.state.events[row] for row in sorted(rows)]

    @cached_property
    def _event_rows(self) -> dict[str, list[int]]:
        """The positions in ``state.events`` of the Events about each object, by its name."""
        return group_by(range(len(self.state.events)), lambda row: self.state.events[row].name)

    @cached_property
    def rejections(self) -> dict[int, Reason]:
        """The reason that admission rejects the new pods of each owner, by owner row."""
        denials = _admission_rejections(self.state)
        return {row: Reason.rejected(denial.problem, denial) for row, denial in denials.items() if denial.problem}


def workload_cell(state: ClusterState, pod: int) -> KindAndName:
    """Return the table cell for the top-level workload of *pod*, or for the pod itself if it has none."""
    namespace = state.template_of(pod).namespace
    return KindAndName.of((pod_workload_kind(state, pod), namespace, owner_name(state, pod)))


def has_new_template(workload: Workload) -> bool:
    """Return True if a manifest changes the pod template of *workload*."""
    return workload.live is not None and workload.live.template is not workload.template
