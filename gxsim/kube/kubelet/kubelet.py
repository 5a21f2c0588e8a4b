"""The pod lifecycle in the kubelet: container start, probes, restarts and termination.

One object simulates the kubelets of all nodes. Their knowledge of each pod is stored in the state's columns. Each pod
has at most one "plan", its next action and the time of it, which is recomputed whenever the pod or its node changes.

Without an API server, a running kubelet keeps restarting, probing and killing containers but reports nothing. A kubelet
that restarts in that time has no pod list and waits.
"""

import heapq
import math
from dataclasses import dataclass, field, replace
from operator import attrgetter

import numpy as np
from msgspec import Struct

from gxsim.kube.controllers.common.deletion import remove_pod
from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer, LogCursor, next_tick_s
from gxsim.kube.controllers.common.sync_offsets import SyncOffsets
from gxsim.kube.controllers.node.lease import Leases
from gxsim.kube.controllers.volume.attach_detach import AttachedVolumes
from gxsim.kube.datastores.seals import is_unready_while_sealed
from gxsim.kube.kubelet.image_pulls import ImagePulls, Images
from gxsim.kube.kubelet.node_local_data import FAILED_MOUNT, find_mount_error
from gxsim.kube.kubelet.peer_waits import is_waiting_for_peers, waiting_for_peers_since_s
from gxsim.kube.kubelet.pod_network import find_missing_plugin, find_network_daemon_sets
from gxsim.kube.kubelet.pod_timing import PodLifecycle, PodLifecycles, StopSignals, natural_exit_code, stop_exit_code
from gxsim.kube.kubelet.probes import (
    NO_FAILURE,
    ContainerRun,
    ProbeFailure,
    crash_backoff_s,
    liveness_failure,
    readiness_failed_s,
    readiness_passed_s,
    slow_start_failure,
    startup_passed_s,
)
from gxsim.kube.state import NOT_READY, PENDING, PHASE_FAILED, PHASE_RUNNING, PHASE_SUCCEEDED, ClusterState, Event
from gxsim.kube.state.columns import EXIT_ERROR, EXIT_KILLED, IN_INIT_CONTAINER, NO_WAIT, arrays_differ
from gxsim.kube.state.control_plane import ControlPlaneStatus, PreemptedPods
from gxsim.model.k8s.control_plane import Kubelet as Parameters

PodPlan = tuple[float, str]  # (time, key in ACTIONS)


class StoppedKubelets(Struct):
    """State record of the nodes whose kubelet was stopped and has not reported its pods since."""

    nodes: set[int] = set()


@dataclass(slots=True)
class KubeletPlans:
    """State record of each pod's next action."""

    pods: LogCursor = field(default_factory=LogCursor)
    by_pod: dict[int, PodPlan] = field(default_factory=dict)
    heap: list[tuple[float, int]] = field(default_factory=list)  # (time, pod)
    counted: set[int] = field(default_factory=set)  # Pods whose next restart is already counted.
    unmounted: set[int] = field(default_factory=set)  # Pods waiting for a volume to attach.
    without_path: set[int] = field(default_factory=set)  # Pods whose missing volume path has been reported.
    without_network: set[int] = field(default_factory=set)  # Pods waiting for the CNI pod of their node.


class Kubelet:
    """The kubelets of all nodes. *leases* tells which of them are running and can reach the API server."""

    def __init__(
        self,
        parameters: Parameters,
        timings: PodLifecycles,
        *,
        leases: Leases,
        informer: Informer,
        attachments: AttachedVolumes,
        images: Images,
        phases: SyncOffsets,
        plans: KubeletPlans,
        processes: ControlPlaneStatus | None = None,
        counts_restarts_early: bool = False,
    ):
        """Create the kubelets.

        A nan offset in *phases* is unknown, so the sync is assumed to take half a period. With *counts_restarts_early*,
        a restart is counted when the preceding exit is reported rather than at the new start.
        """
        self._counts_early = counts_restarts_early
        self.parameters, self.timings = parameters, timings
        self.leases, self.informer = leases, informer
        self.status_s, self.reconcile_s, self.probe_share = phases.status_s, phases.reconcile_s, phases.probe_share
        self.victim_stop_shift_s = phases.victim_stop_shift_s
        self.relist_s = np.broadcast_to(phases.relist_s, phases.status_s.shape)
        self.attachments, self.processes = attachments, processes or ControlPlaneStatus()
        self._attachments_seen = 0
        self.images = ImagePulls(parameters, images)
        self._posts: dict[int, float] = {}  # Node with an outdated Ready condition -> when its kubelet posts the status
        self.online, self.alive = leases.online.copy(), leases.alive.copy()
        self._pods, self._plans, self._heap = plans.pods, plans.by_pod, plans.heap
        self._counted, self._unmounted, self._without_path = plans.counted, plans.unmounted, plans.without_path
        self._without_network = plans.without_network

    # ---- controller interface -----------------------------------------------------------------------------------

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Sync the pods affected by recent changes and run the due pod actions. Return True on any change."""
        self.informer.sync(state)
        changed = False
        online, alive = self.leases.online, self.leases.alive
        if arrays_differ(self.online, online) or arrays_differ(self.alive, alive):
            recovered = np.flatnonzero((online & ~self.online) | (alive & ~self.alive))
            self.online, self.alive = online.copy(), alive.copy()
            changed |= self._handle_kubelet_restarts(state, now)
            for node in recovered:
                changed |= self._sync_node(state, int(node), now)
        changed |= self._post_node_statuses(state, now)
        for pod in self._pods.read_new(state.touched):
            changed |= self._sync_pod(state, pod, now)
        if self.attachments.revision != self._attachments_seen:
            nodes = self.attachments.nodes_changed_since(self._attachments_seen)
            self._attachments_seen = self.attachments.revision
            for pod in sorted(p for p in self._unmounted if nodes is None or state.pod_node.item(p) in nodes):
                changed |= self._sync_pod(state, pod, now)
        for pod in self.images.woken():
            changed |= self._sync_pod(state, pod, now)
        return self._run_due_actions(state, now) or changed

    def due(self, state: ClusterState, now: float) -> float:
        return min(self._next_s(), min(self._posts.values(), default=math.inf))

    def shut_down(self, state: ClusterState, node: int, now: float) -> bool:
        """Perform a graceful node shutdown if it is enabled for *node*, and return whether it is.

        The node becomes NotReady and its pods fail immediately. Static pods start again after the reboot. Source:
        kubernetes pkg/kubelet/nodeshutdown.
        """
        mode = self.parameters.graceful_shutdown
        if not self.leases.online[node] or not (mode == "all" or (mode == "spot" and state.nodes[node].is_spot)):
            return False
        state.mark_ready(node, NOT_READY)
        on_node = state.pod_exists & (state.pod_node == node) & (state.pod_phase <= PHASE_RUNNING)
        for pod in np.flatnonzero(on_node).tolist():
            if state.pod_terminating[pod]:
                self._stop(state, pod, now)
            elif not state.details.pod_static[pod]:
                state.emit(Event(now, "Pod", state.pod_key(pod), "Killing", "Stopping containers for a node shutdown"))
                state.disrupt(pod)
                state.report_exit(pod, *self._exit_status(state, pod, now))
                state.finish(pod, PHASE_FAILED)
        return True

    def _next_s(self) -> float:
        """Return the time of the next planned pod action, or inf."""
        while self._heap and not self._is_current(*self._heap[0]):
            heapq.heappop(self._heap)
        return self._heap[0][0] if self._heap else math.inf

    def _post_node_statuses(self, state: ClusterState, now: float) -> bool:
        """Post the node statuses that are due, and return True if there were any."""
        if not self._posts and not arrays_differ(state.node_ready, state.node_reports):
            return False
        outdated = (self.online & (state.node_ready != state.node_reports) & state.node_exists).nonzero()[0].tolist()
        self._posts = {node: self._posts[node] if node in self._posts else self._post_s(node, now) for node in outdated}
        due = [node for node, time_s in self._posts.items() if time_s <= now + TOLERANCE_S]
        for node in due:
            state.mark_ready(node, int(state.node_reports[node]))
            del self._posts[node]
        return bool(due)

    def _post_s(self, node: int, now: float) -> float:
        """Return when the kubelet posts its node status: at once after coming back, otherwise at its next sync."""
        if self.leases.since_s[node] == now:
            return now
        return float(next_tick_s(self.status_s[node], self.parameters.status_period_s, now))

    def _is_current(self, time_s: float, pod: int) -> bool:
        """Return True if the pod's next action is still planned for *time_s*."""
        plan = self._plans.get(pod)
        return plan is not None and plan[0] == time_s

    def _run_due_actions(self, state: ClusterState, now: float) -> bool:
        """Run the planned actions that are due, and return True if there were any."""
        changed = False
        while self._next_s() <= now + TOLERANCE_S:
            pod = heapq.heappop(self._heap)[1]
            _, action = self._plans.pop(pod)
            node = state.pod_node[pod]
            if self.online[node] or (self._can_manage_offline(state, pod) and action in OFFLINE_ACTIONS):
                ACTIONS[action](self, state, pod, now)
                changed = True
        return changed

    # ---- observing pods and planning their next action ----------------------------------------------------------

    def _handle_kubelet_restarts(self, state: ClusterState, now: float) -> bool:
        """Track stopped kubelets, and reset the probe results of those that are back online."""
        stopped = state.records.get_or_create(StoppedKubelets).nodes
        stopped.update(np.flatnonzero(state.node_kubelet_down > 0).tolist())
        restarted = [node for node in sorted(stopped) if self.online[node]]
        stopped.difference_update(restarted)
        changed = False
        for node in restarted:
            for pod in self.informer.pods_on(node):
                changed |= self._forget_probes(state, pod, now)
        return changed

    def _forget_probes(self, state: ClusterState, pod: int, now: float) -> bool:
        """Make *pod* wait for new probe results after a kubelet restart, unless the API's status is trusted.

        Return True if the pod lost its Ready condition. Source: UpdatePodStatus and setReadyStateOnKubeletRestart in
        kubernetes pkg/kubelet/prober/prober_manager.go.
        """
        if not (state.pod_running[pod] and state.details.pod_seen_ready[pod]):
            return False
        timing, was_ready = self.timings.for_pod(state, pod), bool(state.pod_ready[pod])
        if self.parameters.restart_resets_readiness:
            waits = bool(timing.readiness or timing.startup)
        else:
            waits = bool(timing.readiness) and not was_ready
        if not waits:
            return False
        state.details.pod_seen_ready[pod] = False
        state.details.pod_answers_s[pod] = now + self.parameters.resync_s
        if was_ready:
            state.mark_pod_not_ready(pod)
        return was_ready

    def _sync_node(self, state: ClusterState, node: int, now: float) -> bool:
        """Sync all pods on a node whose kubelet has come back."""
        changed = False
        for pod in self.informer.pods_on(node):
            changed |= self._sync_pod(state, pod, now)
        return changed

    def _sync_pod(self, state: ClusterState, pod: int, now: float) -> bool:
        """Observe the containers of *pod* and plan its next action. Return True if the pod's status changed."""
        node = int(state.pod_node[pod])
        if not state.pod_exists[pod] or state.pod_phase[pod] > PHASE_RUNNING:
            self._plans.pop(pod, None)
            self._unmounted.discard(pod)
            self._without_network.discard(pod)
            self.images.forget(pod)
            return False
        known = not math.isnan(state.details.pod_seen_s[pod])
        is_offline = node != PENDING and not self.online[node] and known and self._can_manage_offline(state, pod)
        if node == PENDING or not (self.online[node] or is_offline):
            if state.details.pod_seen_running[pod] and not state.pod_running[pod] and _may_finish(state, pod):
                state.details.pod_gone_s[pod] = min(float(state.details.pod_gone_s[pod]), now)
            self._plans.pop(pod, None)
            return False
        if not known:
            state.details.pod_seen_s[pod] = now
            state.details.pod_seen_running[pod] = state.pod_running[pod]
            state.details.pod_seen_ready[pod] = state.pod_ready[pod]
            if state.pod_running[pod]:
                self.images.mark_pulled(state, pod)
        changed = self._observe_containers(state, pod, now)
        plan = self._plan_offline(state, pod, now) if is_offline else self._plan(state, pod, now)
        if plan is None or math.isinf(plan[0]):
            self._plans.pop(pod, None)
        elif self._plans.get(pod) != plan:
            self._plans[pod] = plan
            heapq.heappush(self._heap, (plan[0], pod))
        return changed

    def _can_manage_offline(self, state: ClusterState, pod: int) -> bool:
        """Return True if the kubelet can manage *pod* without an API server, as a known or static pod."""
        node = int(state.pod_node[pod])
        return bool(self.leases.informed[node] or (state.details.pod_static[pod] and self.alive[node]))

    def _observe_containers(self, state: ClusterState, pod: int, now: float) -> bool:
        """Update the kubelet's view of the pod's containers, and return True if that made the pod not Ready."""
        if state.pod_stalled[pod] and math.isinf(state.details.pod_silent_s[pod]):
            state.details.pod_silent_s[pod] = now
        elif not state.pod_stalled[pod] and not math.isinf(state.details.pod_silent_s[pod]):
            state.details.pod_silent_s[pod], state.details.pod_answers_s[pod] = math.inf, now
        if state.pod_running[pod] or not state.details.pod_seen_running[pod]:
            state.details.pod_seen_running[pod] = state.pod_running[pod]
            return False
        gone_s = state.details.pod_gone_s[pod] = min(float(state.details.pod_gone_s[pod]), now)
        rebooted = state.details.pod_rebooted[pod] = self._recovered_s(state, pod) == now
        if not rebooted and self._relists_s(state, pod, gone_s) > now + TOLERANCE_S:
            return False
        if rebooted:
            exits = 0
        elif gone_s - float(state.details.pod_exited_s[pod]) > self.parameters.crash_backoff_reset_s:
            exits = 1
        else:
            exits = int(state.details.pod_exits[pod]) + 1
        state.details.pod_exits[pod], state.details.pod_exited_s[pod] = exits, gone_s
        state.details.pod_gone_s[pod] = state.details.pod_killed_s[pod] = math.inf
        state.details.pod_seen_running[pod] = state.details.pod_seen_ready[pod] = False
        if state.pod_ready[pod] and not rebooted and self.online[state.pod_node[pod]]:
            state.mark_pod_not_ready(pod)
            return True
        return False

    def _plan(self, state: ClusterState, pod: int, now: float) -> PodPlan | None:
        """Return the pod's next action and its time, assuming nothing else changes, or None if there is none."""
        if _is_steady(state, pod):
            return None
        timing = self.timings.for_pod(state, pod)
        resumed_s = self._recovered_s(state, pod) + self.parameters.resync_s
        if state.pod_terminating[pod]:
            stops_s = self._stops_s(state, pod, timing, resumed_s)
            if _may_finish(state, pod) or state.details.pod_rebooted[pod]:  # Exited containers need no time to stop.
                ends_s = self._natural_end_s(state, pod, timing) if state.pod_running[pod] else now
                if not math.isinf(stops_s):
                    stops_s = min(stops_s, max(ends_s, resumed_s, now))
            return stops_s, "stop"
        if not state.pod_running[pod] and state.details.pod_seen_running[pod]:
            return self._relists_s(state, pod, float(state.details.pod_gone_s[pod])), "notice"
        if not state.details.pod_seen_running[pod] and state.pod_ready[pod]:
            return max(resumed_s, now), "lost"
        ended = state.details.pod_exits[pod] or state.details.pod_rebooted[pod]
        if not state.details.pod_seen_running[pod] and ended and self._stays_down(state, pod, timing, now):
            return max(resumed_s, now), "finish"
        if self._counts_early and ended and not (state.details.pod_seen_running[pod] or pod in self._counted):
            return max(resumed_s, now), "count"
        plans = [(self._expires_s(state, pod, timing), "expire")]
        if state.details.pod_seen_running[pod]:
            plans += [*self._exit_plans(state, pod, timing), *self._readiness_plans(state, pod, timing, now)]
        else:
            plans.append((self._start_s(state, pod, timing), "start"))
        time_s, action = min(plans)
        return max(time_s, now), action

    def _stays_down(self, state: ClusterState, pod: int, timing: PodLifecycle, now: float) -> bool:
        """Return True if the pod's exited containers are not restarted (ShouldContainerBeRestarted)."""
        return timing.never_restarts or (timing.run_s < math.inf and self._exit_status(state, pod, now)[0] == 0)

    def _natural_end_s(self, state: ClusterState, pod: int, timing: PodLifecycle) -> float:
        """Return when the pod's current containers finish their work, even if their node is partitioned."""
        ends_s, seen_s = float(state.pod_started_s[pod]) + timing.run_s, float(state.details.pod_seen_s[pod])
        if ends_s < seen_s:  # A snapshot pod that has already overrun, so its remaining time is unknown.
            return seen_s + self.parameters.run_s
        return ends_s

    def _exit_status(self, state: ClusterState, pod: int, now: float) -> tuple[int, float]:
        """Return the exit code and exit time of the pod's containers, stopping them at *now* if they still run."""
        timing, details = self.timings.for_pod(state, pod), state.details
        crashed_s = float(details.pod_gone_s[pod] if details.pod_seen_running[pod] else details.pod_exited_s[pod])
        has_crashed = not state.pod_running[pod] and crashed_s <= now
        natural_end_s = math.inf if pod in self._counted else self._natural_end_s(state, pod, timing)
        if natural_end_s <= (crashed_s if has_crashed else now) + TOLERANCE_S:
            return natural_exit_code(state, pod, timing.configured), natural_end_s
        if has_crashed:
            return int(details.pod_exit_code[pod]), crashed_s
        grace_s = state.template_of(pod).termination_grace_period_s
        is_killed = timing.stops_after_s(grace_s) < timing.stops_after_s(math.inf)
        return stop_exit_code(state, pod, timing.configured, is_killed=is_killed), now

    def _expires_s(self, state: ClusterState, pod: int, timing: PodLifecycle) -> float:
        """Return when *pod* is terminated for its activeDeadlineSeconds (pkg/kubelet/active_deadline.go), or inf.

        The deadline counts from when the kubelet first saw the pod, or from the creation time of a snapshot pod if that
        is known.
        """
        if math.isinf(timing.deadline_s):
            return math.inf
        created_s, seen_s = float(state.pod_created_s[pod]), float(state.details.pod_seen_s[pod])
        if created_s >= 0 or created_s + timing.deadline_s < seen_s:
            created_s = seen_s
        grace_s = state.template_of(pod).termination_grace_period_s
        return created_s + timing.deadline_s + timing.stops_after_s(grace_s)

    def _stops_s(self, state: ClusterState, pod: int, timing: PodLifecycle, resumed_s: float) -> float:
        """Return when a terminating pod has stopped, and record its SIGTERM time.

        *resumed_s* is when its kubelet last resumed work. A snapshot pod that should already be gone takes its full
        grace period.
        """
        deleted_s, grace_s = float(state.pod_deleted_s[pod]), float(state.pod_grace_s[pod])
        seen_s = float(state.details.pod_seen_s[pod])
        if state.details.pod_stuck[pod] and deleted_s < 0:
            return math.inf  # The snapshot shows it stuck on a finalizer or a failed unmount.
        if deleted_s >= 0 and _has_no_container(state, pod):
            return max(deleted_s, resumed_s, seen_s)
        state.records.get_or_create(StopSignals).send(
            pod, max(deleted_s, resumed_s) + timing.signalled_after_s(grace_s)
        )
        duration_s = timing.stops_after_s(grace_s)
        if pod in state.records.read(PreemptedPods).pods:
            duration_s = max(duration_s + self.victim_stop_shift_s(pod), 0.0)
        stops_s = max(deleted_s, resumed_s) + duration_s
        return stops_s if stops_s >= seen_s else max(seen_s, deleted_s + timing.hangs_for_s(grace_s))

    def _plan_offline(self, state: ClusterState, pod: int, now: float) -> PodPlan | None:
        """Plan the pod's next action without an API server. Containers keep running, but nothing is reported."""
        timing = self.timings.for_pod(state, pod)
        if state.pod_terminating[pod]:
            return None
        if not state.pod_running[pod] and state.details.pod_seen_running[pod]:
            return self._relists_s(state, pod, float(state.details.pod_gone_s[pod])), "notice"
        if state.details.pod_seen_running[pod]:
            time_s, action = min(plan for plan in self._exit_plans(state, pod, timing) if plan[1] in OFFLINE_ACTIONS)
            return max(time_s, now), action
        has_exited = state.details.pod_exits[pod] or state.details.pod_rebooted[pod]
        if not has_exited or self._stays_down(state, pod, timing, now):
            return None
        return max(now, self._start_s(state, pod, timing)), "start"

    def _exit_plans(self, state: ClusterState, pod: int, timing: PodLifecycle) -> list[PodPlan]:
        """Return a (time, action) pair for each way in which the pod's running containers can exit."""
        started_s, natural_end_s = float(state.pod_started_s[pod]), self._natural_end_s(state, pod, timing)
        ends = [(max(natural_end_s, self._recovered_s(state, pod) + self.parameters.resync_s), "finish")]
        if not timing.never_restarts and natural_exit_code(state, pod, timing.configured):
            ends = [(natural_end_s, "exit")]
        crashes_after_s = float(state.details.pod_crashes_after_s[pod])
        if crashes_after_s < math.inf:
            ends.append((started_s + crashes_after_s, "exit"))
        if state.details.pod_killed_s[pod] < math.inf:
            ends.append((float(state.details.pod_killed_s[pod]), "exit"))
        else:
            ends.append((self._probe_failure(state, pod, timing).time_s, "kill"))
        return ends

    def _probe_failure(self, state: ClusterState, pod: int, timing: PodLifecycle) -> ProbeFailure:
        """Return when a startup or liveness probe fails and kills the pod's containers."""
        if state.details.pod_stuck[pod] or not (timing.startup or timing.liveness):
            return NO_FAILURE
        run = self._container_run(state, pod, timing)
        if state.pod_stalled[pod]:
            return liveness_failure(timing.liveness, run, float(state.details.pod_silent_s[pod]))
        failure = NO_FAILURE if state.pod_answering[pod] else slow_start_failure(timing.startup, timing.liveness, run)
        if (unmet_s := float(state.details.pod_unalive_s[pod])) < math.inf:
            unalive = liveness_failure(timing.liveness, run, max(unmet_s, startup_passed_s(timing.startup, run)))
            return min(failure, unalive, key=attrgetter("time_s"))
        return failure

    def _readiness_plans(self, state: ClusterState, pod: int, timing: PodLifecycle, now: float) -> list[PodPlan]:
        """Return the plan for the next change of the pod's Ready condition, as a list of at most one."""
        resumed_s = self._recovered_s(state, pod) + self.parameters.resync_s
        # The node lifecycle controller marked it not Ready.
        if state.details.pod_seen_ready[pod] and not state.pod_ready[pod]:
            return [
                (resumed_s if resumed_s >= now else self._next_status_sync_s(int(state.pod_node[pod]), now), "ready")
            ]
        if state.details.pod_stuck[pod]:
            return []
        run = self._container_run(state, pod, timing)
        if state.pod_stalled[pod]:
            failed_s = readiness_failed_s(timing.readiness, timing.startup, run, float(state.details.pod_silent_s[pod]))
            return [(failed_s, "unready")] if state.pod_ready[pod] else []
        unmet_s = min(float(state.details.pod_unready_s[pod]), waiting_for_peers_since_s(state, pod))
        is_sealed = timing.restarts_sealed and not state.pod_answering[pod] and self.timings.stays_sealed(state, pod)
        if is_sealed and is_unready_while_sealed(state.template_of(pod)):
            unmet_s = min(unmet_s, run.started_s)
        if timing.readiness and unmet_s < math.inf:
            if not state.pod_ready[pod]:
                return []
            return [(readiness_failed_s(timing.readiness, timing.startup, run, unmet_s), "unready")]
        if state.pod_ready[pod] and state.details.pod_seen_ready[pod]:
            return []
        if (answers_s := float(state.details.pod_answers_s[pod])) > run.answers_s:
            run = replace(run, answers_s=answers_s)
        ready_s = readiness_passed_s(timing.readiness, timing.startup, run)
        ready_s = max(ready_s, run.started_s + timing.min_ready_s)
        if state.pod_ready[pod] and ready_s > now:  # It restarted while its status could not be reported.
            return [(max(now, resumed_s), "unready")]
        # The status patch takes one write (syncPod in kubernetes pkg/kubelet/status/status_manager.go).
        return [(max(ready_s, resumed_s) + self.processes.commit_s, "ready")]

    def _container_run(self, state: ClusterState, pod: int, timing: PodLifecycle) -> ContainerRun:
        """Return the times of the pod's current container run, for computing probe results."""
        started_s = float(state.pod_started_s[pod])
        return ContainerRun(
            started_s=started_s,
            seen_s=self._relists_s(state, pod, started_s),
            answers_s=started_s + timing.ready_s,
            share=self.probe_share(pod),
        )

    def _relists_s(self, state: ClusterState, pod: int, time_s: float) -> float:
        """Return the time of the PLEG relist at which the kubelet notices a container change made at *time_s*."""
        if self.parameters.relist_s == 0:
            return time_s
        return float(next_tick_s(self.relist_s[state.pod_node[pod]], self.parameters.relist_s, time_s))

    def _next_status_sync_s(self, node: int, now: float) -> float:
        """Return the next pod status sync on *node*, or the average time until it if its offset is unknown."""
        phase_s, period_s = float(self.reconcile_s[node]), self.parameters.status_period_s
        return now + period_s / 2 if math.isnan(phase_s) else float(next_tick_s(phase_s, period_s, now))

    def _start_s(self, state: ClusterState, pod: int, timing: PodLifecycle) -> float:
        """Return when the pod's containers start, or inf while they are blocked.

        This accounts for dependencies, volume mounts, the CNI, image pulls, reboots and CrashLoopBackOff.
        """
        crashes = state.details.pod_crashes_after_s[pod] < math.inf
        if state.details.pod_stuck[pod] and not (state.details.pod_exits[pod] or crashes):
            return math.inf
        if state.details.pod_waits[pod] > (IN_INIT_CONTAINER if state.details.pod_exits[pod] else NO_WAIT):
            return math.inf
        node, template = int(state.pod_node[pod]), state.template_of(pod)
        if mount_error := find_mount_error(state, pod):
            if pod not in self._without_path:
                self._without_path.add(pod)
                tries_s = max(float(state.details.pod_seen_s[pod]), self._recovered_s(state, pod))
                state.emit(Event(tries_s, "Pod", state.pod_key(pod), FAILED_MOUNT, mount_error))
            return math.inf
        mounted_s = self.attachments.mountable_s(state, template, node)
        if math.isinf(mounted_s) and mounted_s > 0:
            self._unmounted.add(pod)
            return math.inf
        self._unmounted.discard(pod)
        has_sandbox = state.details.pod_exits[pod] and not state.details.pod_rebooted[pod]
        if not has_sandbox and find_missing_plugin(state, pod) is not None:
            self._without_network.add(pod)
            return math.inf
        self._without_network.discard(pod)
        seen_s = max(float(state.details.pod_seen_s[pod]), self._recovered_s(state, pod), mounted_s)
        if state.details.pod_rebooted[pod]:
            tries_s = seen_s + self.parameters.resync_s + self.parameters.reboot_s
            return self.images.ready_s(state, pod, tries_s, timing.pull_s) + timing.start_s
        if state.details.pod_exits[pod]:
            backoff_s = crash_backoff_s(self.parameters, int(state.details.pod_exits[pod]))
            restarts_s = float(state.details.pod_exited_s[pod]) + backoff_s
            return self.images.ready_s(state, pod, restarts_s, timing.pull_s) + self.parameters.restart_s
        if mounted_s > state.details.pod_seen_s[pod]:  # Otherwise another pod on the node already uses the volumes.
            seen_s = max(seen_s, self._volumes_in_use_s(node, float(state.details.pod_seen_s[pod])))
        tries_s = max(float(state.details.pod_seen_s[pod]), self._recovered_s(state, pod))
        pulled_s = self.images.ready_s(state, pod, tries_s, timing.pull_s)
        return max(seen_s, pulled_s) + timing.start_s

    def _volumes_in_use_s(self, node: int, seen_s: float) -> float:
        """Return when *node* lists a new pod's volumes in ``volumesInUse``, which must precede the mount.

        Source: GenerateVerifyControllerAttachedVolumeFunc in kubernetes
        pkg/volume/util/operationexecutor/operation_generator.go.
        """
        return float(next_tick_s(self.status_s[node], self.parameters.status_period_s, seen_s))

    def _recovered_s(self, state: ClusterState, pod: int) -> float:
        """Return when the pod's kubelet last came back, or -inf if it was never down."""
        return float(self.leases.since_s[state.pod_node[pod]])

    # ---- actions ------------------------------------------------------------------------------------------------

    def _start(self, state: ClusterState, pod: int, now: float) -> None:
        """Start the pod's containers, count the restart if it is one, and plan its next action."""
        if (state.details.pod_rebooted[pod] or state.details.pod_exits[pod]) and pod not in self._counted:
            state.restart(pod)
        self._counted.discard(pod)
        answering = self.timings.for_pod(state, pod).ready_s == 0 and not state.details.pod_stuck[pod]
        state.start(pod, now, answering=answering and not self.timings.stays_sealed(state, pod))
        state.details.pod_seen_running[pod], state.details.pod_rebooted[pod] = True, False
        self.images.mark_pulled(state, pod)
        state.emit(Event(now, "Pod", state.pod_key(pod), "Started", "Started containers"))
        self._sync_pod(state, pod, now)
        if self._without_network and state.pod_owner.item(pod) in find_network_daemon_sets(state):
            for waiting in sorted(self._without_network):
                if state.pod_node[waiting] == state.pod_node[pod]:
                    self._sync_pod(state, waiting, now)

    def _count_restart(self, state: ClusterState, pod: int, now: float) -> None:
        """Increment the pod's restart count now, rather than when its containers start again."""
        self._counted.add(pod)
        state.restart(pod)

    def _mark_ready(self, state: ClusterState, pod: int, now: float) -> None:
        state.details.pod_seen_ready[pod] = True
        state.mark_pod_ready(pod, now)

    def _report_containers_gone(self, state: ClusterState, pod: int, now: float) -> None:
        """Mark *pod* as not Ready because its containers are gone, as after a reboot."""
        state.mark_pod_not_ready(pod)

    def _mark_unready(self, state: ClusterState, pod: int, now: float) -> None:
        """Mark *pod* as not Ready, and emit the Event for a failed readiness probe."""
        state.details.pod_seen_ready[pod] = False
        state.mark_pod_not_ready(pod)
        state.emit(Event(now, "Pod", state.pod_key(pod), "Unhealthy", "Readiness probe failed"))

    def _kill(self, state: ClusterState, pod: int, now: float) -> None:
        """Begin killing the pod's containers, with a grace period, after a failed startup or liveness probe."""
        timing = self.timings.for_pod(state, pod)
        grace_s = self._probe_failure(state, pod, timing).grace_s
        if grace_s is None:
            grace_s = state.template_of(pod).termination_grace_period_s
        hangs = bool(state.pod_stalled[pod])
        state.details.pod_killed_s[pod] = now + (
            timing.hangs_for_s(grace_s) if hangs else timing.stops_after_s(grace_s)
        )
        probe = "liveness" if state.pod_answering[pod] or hangs or not timing.startup else "startup"
        message = f"Container failed {probe} probe, will be restarted"
        state.emit(Event(now, "Pod", state.pod_key(pod), "Killing", message, probe=probe))
        self._sync_pod(state, pod, now)

    def _exit(self, state: ClusterState, pod: int, now: float) -> None:
        """Make the pod's containers exit with an error or as killed, clearing the hangs that a restart fixes."""
        state.crash(pod, EXIT_KILLED if state.details.pod_killed_s[pod] < math.inf else EXIT_ERROR)
        while state.pod_stalled[pod] > state.details.pod_broken[pod]:  # A restart clears a hang.
            state.unstall(pod)

    def _finish(self, state: ClusterState, pod: int, now: float) -> None:
        """Move a pod whose containers will not restart to the phase that their exit code implies (getPhase)."""
        exit_code, finished_s = self._exit_status(state, pod, now)
        state.report_exit(pod, exit_code, finished_s)
        state.finish(pod, PHASE_FAILED if exit_code else PHASE_SUCCEEDED)

    def _expire(self, state: ClusterState, pod: int, now: float) -> None:
        """Fail a pod that has exceeded its activeDeadlineSeconds."""
        message = "Pod was active on the node longer than the specified deadline"
        state.emit(Event(now, "Pod", state.pod_key(pod), "DeadlineExceeded", message))
        state.report_exit(pod, *self._exit_status(state, pod, now))
        state.finish(pod, PHASE_FAILED)

    def _stop(self, state: ClusterState, pod: int, now: float) -> None:
        """Stop the containers of a terminating pod, and remove its object."""
        state.emit(Event(now, "Pod", state.pod_key(pod), "Killing", "Stopping containers"))
        if _may_finish(state, pod):
            self._finish(state, pod, now)
        else:
            state.finish(pod, PHASE_SUCCEEDED)
        remove_pod(state, pod, now)


def _is_steady(state: ClusterState, pod: int) -> bool:
    """Return True if *pod* is serving normally and nothing is due to change that, so it needs no plan."""
    details, template = state.details, state.template_of(pod)
    serves = state.pod_ready[pod] and state.pod_running[pod] and state.pod_answering[pod] and not state.pod_stalled[pod]
    return bool(
        serves
        and details.pod_seen_ready[pod]
        and details.pod_seen_running[pod]
        and not (state.pod_terminating[pod] or details.pod_lacks[pod] or is_waiting_for_peers(state, pod))
        and details.pod_crashes_after_s[pod] == details.pod_killed_s[pod] == math.inf
        and template.restart_policy == "Always"
        and template.active_deadline_s is None
    )


def _has_no_container(state: ClusterState, pod: int) -> bool:
    """Return True if no container of *pod* has started, so there is none to stop (killPod in pkg/kubelet)."""
    return bool(state.pod_phase[pod] < PHASE_RUNNING and state.details.pod_waits[pod] != IN_INIT_CONTAINER)


def _may_finish(state: ClusterState, pod: int) -> bool:
    """Return True if the pod's restart policy lets it finish, so that its exit code and time matter."""
    return state.template_of(pod).restart_policy != "Always"


OFFLINE_ACTIONS = frozenset({"start", "notice", "exit", "kill"})  # Actions that need no API server.
ACTIONS = {
    "start": Kubelet._start,
    "count": Kubelet._count_restart,
    "ready": Kubelet._mark_ready,
    "lost": Kubelet._report_containers_gone,
    "unready": Kubelet._mark_unready,
    "kill": Kubelet._kill,
    "exit": Kubelet._exit,
    "notice": Kubelet._sync_pod,  # at the PLEG relist that shows that the containers have exited
    "finish": Kubelet._finish,
    "expire": Kubelet._expire,
    "stop": Kubelet._stop,
}
