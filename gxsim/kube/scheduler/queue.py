"""The scheduling queue, which runs the scheduler during a simulation and retries unschedulable pods."""

import math
from collections.abc import Iterable, Sequence, Set
from dataclasses import replace
from functools import cache
from itertools import chain, takewhile
from typing import ClassVar

from msgspec import Struct

from gxsim.kube.scheduler.decision import Decision, Nomination
from gxsim.kube.scheduler.framework import Framework
from gxsim.kube.scheduler.plugin import ANY_EVENT, NODE_CHANGED, NODE_RESTRICTED, POD_ADDED, POD_REMOVED, VOLUME_CHANGED
from gxsim.kube.scheduler.registry import retry_on
from gxsim.kube.state import PENDING, PHASE_PENDING, ClusterState, Event
from gxsim.kube.state.control_plane import (
    ControlPlaneStatus,
    PreemptedPods,
    SchedulingQueue,
    UnschedulablePod,
    WaitingPod,
)
from gxsim.kube.state.idle_retries import SkippedRetries
from gxsim.kube.state.records import SCHEDULER, TOLERANCE_S
from gxsim.model.k8s.control_plane import ControlPlane

MAX_DOUBLINGS = 60  # Enough doublings for a back-off to reach any cap.
# kube-scheduler tries one pod at a time, and needs about a millisecond for each (`make bench-scheduler`). Retrying
# fewer pods than one batch counts as instant.
RETRY_BATCH_SIZE, RETRY_BATCH_S = 100, 0.1


class Backoffs(Struct):
    """State record of each unschedulable pod's last back-off: its length and its end."""

    process: ClassVar[str] = SCHEDULER
    duration_s: dict[int, float] = {}
    until_s: dict[int, float] = {}


class Scheduler:
    """kube-scheduler: binds pending pods in the order of its queue, and parks those that do not fit.

    An unschedulable pod is retried after a cluster event that may help it, or after ``unschedulable_flush_s``. Back-off
    has an effect only without SchedulerPopFromBackoffQ, which lets an idle queue pop pods early.
    """

    def __init__(
        self,
        state: ClusterState,
        framework: Framework,
        control_plane: ControlPlane,
        *,
        first_flush_s: float,
        processes: ControlPlaneStatus | None = None,
    ):
        self.framework, self.control_plane = framework, control_plane
        self.first_flush_s, self.processes = first_flush_s, processes or ControlPlaneStatus()
        self._queue = state.records.get_or_create(SchedulingQueue)
        self._active = self._queue.active
        self._unschedulable = self._queue.unschedulable
        self._waiting = self._queue.waiting
        self._backoffs = state.records.get_or_create(Backoffs)
        self._retry_on = cache(retry_on)

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Requeue the pods that may now fit, and try each that is not in back-off. Return True on any change."""
        self._on_pod_updates(state, now)
        events = self._read_cluster_events(state)
        if not (self._unschedulable or self._active or self._waiting):
            self._queue.deferred_events = frozenset()
            return False
        self._requeue_after(state, events, now)
        self._flush(state, now)
        changed = self._poll_volumes(state, now)
        pods = [pod for pod in self._active if self._backoffs.until_s.get(pod, now) <= now + TOLERANCE_S]
        if not pods:
            return changed
        with self.framework.lagging_pdb_status(pods):
            for decision in chain.from_iterable(self.framework.decide_batches(self._queue_order(state, pods, now))):
                del self._active[decision.pod]
                changed |= self._apply_decision(state, decision, now)
        return changed

    def due(self, state: ClusterState, now: float) -> float:
        """Return the time in seconds at which the queue next has work without a cluster event, or infinity."""
        return self.busy_s(state, now, math.inf)

    def busy_s(self, state: ClusterState, now: float, still_s: float) -> float:
        """Return the time of the next queue flush, backoff expiry or poll of a waiting pod, or infinity.

        Pods found unschedulable after the last cluster change (*still_s*) are ignored, since ``skip`` covers them.
        """
        if not (self._unschedulable or self._active or self._waiting):
            return math.inf
        idle_s = self._idle_from_s(still_s)
        to_retry = (entry for entry in self._unschedulable.values() if entry.tried_s <= idle_s or entry.failure is None)
        oldest = next(to_retry, None)
        flush_s = self._flush_s(oldest.tried_s) if oldest else math.inf
        retry_s = self._queue.retrying_until_s if self._queue.deferred_events else math.inf
        backoff_s = min((self._backoffs.until_s.get(pod, math.inf) for pod in self._active), default=math.inf)
        poll_s = min((waiting.poll_s for waiting in self._waiting.values()), default=math.inf)
        return min(flush_s, retry_s, backoff_s, poll_s)

    def skip(self, state: ClusterState, still_s: float, until_s: float) -> None:
        """Fast-forward to *until_s* without running the retries of pods that would stay unschedulable.

        This applies to pods that have failed since *still_s*, the time of the last cluster change. Their skipped
        attempts are emitted as one aggregated FailedScheduling Event per pod, and their back-off advances.
        """
        period_s = self.control_plane.unschedulable_flush_period_s
        interval_s = math.ceil((self.control_plane.unschedulable_flush_s - TOLERANCE_S) / period_s) * period_s
        idle_s = self._idle_from_s(still_s)
        for pod, entry in self._unschedulable.items():
            tries = SkippedRetries.before(until_s, self._flush_s(entry.tried_s), interval_s)
            if tries.times and entry.failure and entry.tried_s > idle_s:
                entry.tried_s = self._flush_s(tries.last_s - interval_s)  # Rounded exactly as in a real flush.
                state.emit(tries._replace(last_s=entry.tried_s).aggregate(entry.failure))
                for _ in range(min(tries.times, MAX_DOUBLINGS)):
                    self._back_off(pod, entry.tried_s)
        for pod in sorted(self._unschedulable, key=lambda pod: self._unschedulable[pod].tried_s):
            self._unschedulable[pod] = self._unschedulable.pop(pod)  # The oldest attempt stays first.

    def _idle_from_s(self, still_s: float) -> float:
        """Return the time after which a failed attempt means that the pod's retries can be fast-forwarded.

        It is *still_s*, the cluster's last change, if retries happen exactly at queue flushes, and inf otherwise.
        """
        parameters = self.control_plane
        is_prompt = (
            not self.processes.write_latency_s and parameters.pod_max_backoff_s <= parameters.unschedulable_flush_s
        )
        return still_s if is_prompt else math.inf

    # ---- the active queue ---------------------------------------------------------------------------------------

    def _queue_order(self, state: ClusterState, pods: Sequence[int], now: float) -> list[int]:
        """Return the active *pods* in the order in which they are scheduled.

        Pods that were already waiting go by priority and age (PrioritySort). New pods follow as they arrive, whatever
        their priority, because scheduling a pod takes less time than creating the next one.
        """
        new = {pod for pod in pods if state.pod_created_s[pod] >= now - TOLERANCE_S}
        waiting = [pod for pod in pods if pod not in new]
        waiting.sort(key=lambda pod: (-state.template_of(pod).priority, pod))
        return [*waiting, *self.framework.arrival_order([*new])]

    def _on_pod_updates(self, state: ClusterState, now: float) -> None:
        """Queue newly pending pods, and drop those that were bound or deleted."""
        for pod in dict.fromkeys(state.touched[self._queue.pods_seen :]):
            pending = state.pod_exists[pod] and state.pod_node[pod] == PENDING and state.pod_phase[pod] == PHASE_PENDING
            if not pending or state.pod_terminating[pod]:
                for pods in (self._active, self._unschedulable, self._waiting):
                    pods.pop(pod, None)
                self.framework.forget(pod)
            elif pod not in self._unschedulable and pod not in self._waiting and not _is_gated(state, pod):
                self._activate(state, pod, now)
        self._queue.pods_seen = len(state.touched)

    def _activate(self, state: ClusterState, pod: int, now: float) -> None:
        """Move *pod* to the active queue. If API writes take time, delay it until its binding would be committed.

        Creation and binding are one write each: createPods in kubernetes pkg/controller/controller_utils.go, and
        assignPod in pkg/registry/core/pod/storage/storage.go.
        """
        if (commit_s := self.processes.write_latency_s) and pod not in self._active:
            bound_s = max(now, float(state.pod_created_s[pod]) + commit_s) + commit_s
            self._backoffs.until_s[pod] = max(bound_s, self._backoffs.until_s.get(pod, now))
        self._active[pod] = None

    def _read_cluster_events(self, state: ClusterState) -> set[str]:
        """Return the kinds of cluster events since the last call, which may make pods schedulable."""
        signs = {binding.sign for binding in state.journal[self._queue.journal_seen :]}
        events = {event for sign, event in ((1, POD_ADDED), (-1, POD_REMOVED)) if sign in signs}
        restrictions = state.node_restrictions - self._queue.node_restrictions
        if restrictions:
            events.add(NODE_RESTRICTED)
        if state.node_revision - self._queue.node_revision > restrictions:
            events.add(NODE_CHANGED)
        self._queue.node_restrictions = state.node_restrictions
        if state.storage.revision != self._queue.volume_revision:
            events.add(VOLUME_CHANGED)
        self._queue.node_revision, self._queue.volume_revision = state.node_revision, state.storage.revision
        self._queue.journal_seen = len(state.journal)
        return events

    def _requeue_after(self, state: ClusterState, events: set[str], now: float) -> None:
        """Requeue the unschedulable pods that the cluster *events* may help.

        Retrying many pods takes time, and all events within that time lead to one further retry. Nominated pods do
        not wait for it, because their back-off is short and the back-off queue is sorted by its end
        (lessBackoffCompleted in pkg/scheduler/backend/queue/backoff_queue.go).
        """
        queue = self._queue
        queue.deferred_events |= events
        if now < queue.retrying_until_s - TOLERANCE_S:
            self._requeue(state, self._find_helped(self.framework.nominated, events), now)
        elif queue.deferred_events:
            pods = self._find_helped(self._unschedulable, queue.deferred_events)
            queue.deferred_events = frozenset()
            queue.retrying_until_s = now + len(pods) // RETRY_BATCH_SIZE * RETRY_BATCH_S
            self._requeue(state, pods, now)

    def _find_helped(self, pods: Iterable[int], events: Set[str]) -> list[int]:
        """Return those of *pods* that are unschedulable, and that one of the cluster *events* may help."""
        return [pod for pod in pods if (entry := self._unschedulable.get(pod)) and entry.retry_on & events]

    def _flush(self, state: ClusterState, now: float) -> None:
        """Requeue the pods that have been unschedulable for longer than ``unschedulable_flush_s``."""

        def is_due(pod: int) -> bool:
            return self._flush_s(self._unschedulable[pod].tried_s) <= now + TOLERANCE_S

        self._requeue(state, list(takewhile(is_due, self._unschedulable)), now)

    def _requeue(self, state: ClusterState, pods: Sequence[int], now: float) -> None:
        for pod in pods:
            del self._unschedulable[pod]
            self._activate(state, pod, now)

    def _flush_s(self, tried_s: float) -> float:
        """Return the time of the first flush that requeues a pod last attempted at *tried_s*."""
        period_s = self.control_plane.unschedulable_flush_period_s
        after_s = tried_s + self.control_plane.unschedulable_flush_s
        return self.first_flush_s + math.ceil((after_s - self.first_flush_s - TOLERANCE_S) / period_s) * period_s

    # ---- one scheduling attempt ---------------------------------------------------------------------------------

    def _apply_decision(self, state: ClusterState, decision: Decision, now: float) -> bool:
        """Act on *decision* by binding the pod, waiting for its volumes, or parking it and preempting others.

        Return True if the state changed.
        """
        pod = decision.pod
        if error := decision.fit_error:
            failure = Event(now, "Pod", state.pod_key(pod), "FailedScheduling", error.message, fit_error=error)
            state.emit(failure)
            self._unschedulable[pod] = UnschedulablePod(now, self._retry_on(decision.plugins), failure)
            self._back_off(pod, now)
            nomination = self.framework.preempt(pod, decision)
            if nomination is not None:
                return self._preempt_victims(state, pod, nomination, now)
            if decision.nomination is not None and not decision.nomination.keeps_earlier:
                self.framework.forget(pod)
            return False
        if self._select_node(state, pod, decision.node):
            self.framework.assume(pod, decision.node)
            self._waiting[pod] = WaitingPod(decision.node, now, now + self.control_plane.volume_poll_s)
            return True
        return self._bind(state, pod, decision.node, now)

    def _back_off(self, pod: int, now: float) -> None:
        """Start the exponential back-off of an unschedulable pod."""
        parameters, backoffs = self.control_plane, self._backoffs
        if not parameters.scheduler_pop_from_backoff:
            backoff_s = 2 * backoffs.duration_s[pod] if pod in backoffs.duration_s else parameters.pod_initial_backoff_s
            backoffs.duration_s[pod] = min(backoff_s, parameters.pod_max_backoff_s)
            backoffs.until_s[pod] = now + backoffs.duration_s[pod]

    def _preempt_victims(self, state: ClusterState, pod: int, nomination: Nomination, now: float) -> bool:
        """Preempt the victims in *nomination*, and nominate their node for *pod* to use once they are gone."""
        for victim in nomination.victims:
            preemptor = state.pod_key(pod)
            message = f"Preempted by pod {preemptor} on node {state.nodes[nomination.node].name}"
            state.emit(Event(now, "Pod", state.pod_key(victim), "Preempted", message, related=preemptor))
            state.records.get_or_create(PreemptedPods).pods.add(victim)
            state.disrupt(victim)
            state.terminate(victim, now)
        self.framework.nominate(pod, nomination.node)
        return True

    def _bind(self, state: ClusterState, pod: int, node: int, now: float) -> bool:
        """Bind *pod* to *node* and emit the Scheduled Event. Always return True, since the state changed."""
        key = state.pod_key(pod)
        self.framework.bind(pod, node)
        message = f"Successfully assigned {key} to {state.nodes[node].name}"
        state.emit(Event(now, "Pod", key, "Scheduled", message))
        return True

    def _select_node(self, state: ClusterState, pod: int, node: int) -> bool:
        """Set the selected node on the pod's PVCs that need provisioning, and return True if there are any."""
        volumes = self.framework.volumes_for(pod, node)
        for claim in volumes.provisioned:
            state.storage.put_claim(replace(claim, selected_node=state.nodes[node].name))
        return bool(volumes.provisioned)

    def _poll_volumes(self, state: ClusterState, now: float) -> bool:
        """Bind the pods whose PVCs have become bound, and return True if there were any.

        A pod that has waited for ``volume_bind_timeout_s`` loses its reserved node and becomes unschedulable.
        """
        changed = False
        for pod, waiting in list(self._waiting.items()):
            while waiting.poll_s <= now + TOLERANCE_S:
                waiting.poll_s += self.control_plane.volume_poll_s
                template = state.template_of(pod)
                claims = [state.storage.claims.get(f"{template.namespace}/{name}") for name in template.claims]
                if all(claim is not None and claim.bound for claim in claims):
                    del self._waiting[pod]
                    changed |= self._bind(state, pod, waiting.node, now)
                    break
                if now - waiting.since_s >= self.control_plane.volume_bind_timeout_s:
                    del self._waiting[pod]
                    self._unschedulable[pod] = UnschedulablePod(now, ANY_EVENT)
                    self.framework.forget(pod)
                    break
        return changed


def _is_gated(state: ClusterState, pod: int) -> bool:
    return bool(state.template_of(pod).scheduling_gates)
