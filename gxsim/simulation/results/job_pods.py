"""Classify the pods of Jobs: which succeeded, which were interrupted or delayed, and which ran as planned."""

from collections import defaultdict
from itertools import pairwise

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.workloads.job_counts import replaces_only_failed
from gxsim.kube.state import NO_OWNER, PENDING, PHASE_FAILED, PHASE_RUNNING, PHASE_SUCCEEDED
from gxsim.kube.state.ownership import owners_of_kind
from gxsim.kube.state.timeline import Timeline
from gxsim.util.kernels.intervals import at, combine, steps
from gxsim.util.units import human_duration

LATE_S = 60.0  # a delay below the finest step of a cron schedule does not count
SLOW_START_S = 600.0  # from binding; pulling a large image can take minutes
SIGNALLED = 128  # higher exit codes come from signals
SAME_SYNC_S = 5.0  # between a CronJob's new Job and the deletion of the replaced Job's pods


class JobPods:
    """The history of the Job pods in a run. Arrays are indexed by pod row, and a time is inf if it never came.

    ``interrupted`` pods stopped, failed or were deleted before they succeeded. ``replaced`` pods were deleted for the
    next Job of their CronJob (concurrencyPolicy: Replace). ``pods_by_job`` maps each Job's owner row to its pods.
    """

    def __init__(self, timeline: Timeline):
        state = timeline.state
        self.timeline, self.state = timeline, state
        self.pods_by_job: dict[int, list[int]] = {row: [] for row in owners_of_kind(state, "Job")}
        for pod in np.flatnonzero(np.isin(state.pod_owner, list(self.pods_by_job))).tolist():
            self.pods_by_job[int(state.pod_owner[pod])].append(pod)
        self.bound_s = self._first_s("pod_node", PENDING, equal=False)
        self.deleted_s = self._first_s("pod_terminating", 1)
        succeeded_s, failed_s = (self._first_s("pod_phase", phase) for phase in (PHASE_SUCCEEDED, PHASE_FAILED))
        self.ended_s = np.minimum(succeeded_s, failed_s)
        awaited = [job for job in self.pods_by_job if replaces_only_failed(state.owners[job].workload)]
        self.succeeded = np.isfinite(succeeded_s) & (
            (succeeded_s <= self.deleted_s) | np.isin(state.pod_owner, awaited)
        )
        self.failed = ~self.succeeded & np.isfinite(np.minimum(failed_s, self.deleted_s))
        starts_s = (self._first_s("pod_phase", PHASE_RUNNING), self.ended_s, self.deleted_s)
        until_s = np.minimum.reduce(starts_s).clip(max=timeline.horizon_s)
        self.starting_s = (until_s - self.bound_s).clip(min=0.0)  # the time between binding and running
        self.replaced = self._find_replaced()
        self.interrupted = self._find_interrupted() & (np.minimum(self.ended_s, self.deleted_s) > 0)

    def _first_s(self, quantity: str, value: int, *, equal: bool = True) -> NDArray:
        """Return when the Timeline column *quantity* of each pod first equals *value*; inf if it never does.

        With ``equal=False``, return when it first differs from *value*.
        """
        changes, first_s = self.timeline.changes(quantity), np.full(len(self.state.pod_names), np.inf)
        matching = (changes.values == value) == equal
        np.minimum.at(first_s, changes.rows[matching], changes.times_s[matching])
        return first_s

    def _find_replaced(self) -> NDArray[np.bool_]:
        """Return a mask of the unfinished pods that a CronJob with ``concurrencyPolicy: Replace`` deleted."""
        owners, replaced = self.state.owners, np.zeros(len(self.deleted_s), bool)
        jobs_by_parent = defaultdict[int, list[int]](list)
        for job in self.pods_by_job:
            if owners[job].parent != NO_OWNER:
                jobs_by_parent[owners[job].parent].append(job)
        for parent, jobs in jobs_by_parent.items():
            cron = owners[parent].workload.cron
            if cron is not None and cron.concurrency_policy == "Replace":
                for job, following in pairwise(jobs):
                    after_s = self.deleted_s[self.pods_by_job[job]] - owners[following].created_s
                    replaced[self.pods_by_job[job]] = (after_s >= 0) & (after_s < SAME_SYNC_S)
        return replaced & (self.deleted_s < self.ended_s)

    def _find_past_deadline(self) -> NDArray[np.bool_]:
        """Return a mask of the pods that their Job deleted because activeDeadlineSeconds had passed."""
        overdue = np.zeros(len(self.deleted_s), bool)
        reasons = ("DeadlineExceeded", "FailureTarget")
        ends_s = {e.name: e.time_s for e in reversed(self.timeline.events) if e.kind == "Job" and e.reason in reasons}
        for job, pods in self.pods_by_job.items():
            owner = self.state.owners[job]
            end_s, deadline_s = ends_s.get(owner.key), owner.workload.active_deadline_s
            if end_s is not None and deadline_s is not None and end_s > owner.created_s + deadline_s - SAME_SYNC_S:
                overdue[pods] = np.isfinite(self.deleted_s[pods]) & (self.deleted_s[pods] >= end_s)
        return overdue

    def _find_interrupted(self) -> NDArray[np.bool_]:
        """Return a mask of the pods that failed, restarted, lost their node or otherwise stopped before succeeding.

        Deletion by ``concurrencyPolicy: Replace`` or activeDeadlineSeconds does not count.
        """
        serving, restarts = (self.timeline.changes(quantity) for quantity in ("pod_serving", "pod_restarts"))
        times_s, rows, values = combine([(serving.times_s, serving.rows, serving.values)], [0])
        times_s, rows, step = steps(times_s, rows, values[:, 0] > 0)
        stops = (step < 0) & (times_s < self.deleted_s[rows])
        times_s, rows = times_s[stops], rows[stops]
        ends = self.succeeded.astype(int)  # a pod that succeeds stops exactly once
        interrupted = (self.failed & ~self.replaced & ~self._find_past_deadline()) | (
            np.bincount(rows, minlength=len(ends)) > ends
        )
        interrupted[rows[np.isin(times_s, self.timeline.changes("node_down").times_s)]] = True
        interrupted[restarts.rows[(restarts.times_s > 0) & (restarts.values > 0)]] = True
        return interrupted

    def waited_s(self, job: int) -> float:
        """Return the time from the creation of *job* (at least 0) until its first pod was scheduled or deleted."""
        pods, owner = self.pods_by_job[job], self.state.owners[job]
        if not pods and (owner.deleted or owner.workload.suspend or not owner.workload.parallelism):
            return 0.0
        until_s = min((min(self.bound_s[pod], self.deleted_s[pod]) for pod in pods), default=np.inf)
        return float(min(until_s, self.timeline.horizon_s)) - max(0.0, owner.created_s)

    def describe_disruption(self, job: int) -> str:
        """Describe what disrupted or delayed *job*; "" if it ran as planned."""
        if lost := [pod for pod in self.pods_by_job[job] if self.interrupted[pod]]:
            nodes = self.timeline.changes("pod_node").for_row(lost[0])[1]
            where = f" on {self.state.nodes[nodes[0]].name}" if len(nodes) else ""
            if self._are_application_failures(lost):
                code = int(self.state.details.pod_exit_code[lost[-1]])
                pods = f"its pod{where} fails" if len(lost) == 1 else f"{len(lost)} of its pods fail"
                return f"{pods} with exit code {code}"
            return f"its pod{where} is interrupted" if len(lost) == 1 else f"{len(lost)} of its pods are interrupted"
        if (starting_s := float(self.starting_s[self.pods_by_job[job]].max(initial=0.0))) > SLOW_START_S:
            return f"its pod does not start for {human_duration(starting_s)}"
        waited_s = self.waited_s(job)
        return f"its pods are Pending for {human_duration(waited_s)}" if waited_s > LATE_S else ""

    def _are_application_failures(self, pods: list[int]) -> bool:
        """Return True if all *pods* exited with their own error while their nodes were healthy."""
        for pod in pods:
            has_ended = self.ended_s[pod] < self.deleted_s[pod] or self.state.pod_restarts[pod] > 0
            if not has_ended or not 0 < self.state.details.pod_exit_code[pod] < SIGNALLED:
                return False
            node = int(self.timeline.changes("pod_node").for_row(pod)[1].max())
            until_s = min(self.ended_s[pod], self.deleted_s[pod])
            for quantity in ("node_down", "node_kubelet_down"):
                times_s, values = self.timeline.changes(quantity).for_row(node)
                if ((values > 0) & (times_s >= self.bound_s[pod]) & (times_s <= until_s)).any():
                    return False
        return True

    def describe_stuck_pod(self, job: int, time_s: float) -> str:
        """Describe the pod on a failed node that keeps *job* from finishing at *time_s*; "" if there is none."""
        description, has_live_pod = "", False
        for pod in self.pods_by_job[job]:
            node = int(self._at("pod_node", pod, time_s, PENDING))
            if node == PENDING or self.ended_s[pod] <= time_s or not self._at("pod_exists", pod, time_s):
                continue
            name = self.state.nodes[node].name
            if not (self._at("node_down", node, time_s) or self._at("node_kubelet_down", node, time_s)):
                has_live_pod |= bool(self.deleted_s[pod] > time_s)
            elif self.deleted_s[pod] <= time_s:
                description = description or f"its pod is Terminating on {name}"
            else:
                return f"its pod is stuck on {name}, which is unreachable"
        return "" if has_live_pod else description

    def has_pending_pod(self, job: int, time_s: float) -> bool:
        """Return True if a pod of *job* has been Pending for more than a minute at *time_s*."""
        pods = self.pods_by_job[job]
        until_s = np.minimum(self.bound_s[pods], self.deleted_s[pods])
        return bool(((self.state.pod_created_s[pods] + LATE_S < time_s) & (until_s > time_s)).any())

    def _at(self, quantity: str, row: int, time_s: float, blank: float = 0) -> float:
        """Return the Timeline column *quantity* of a pod or node *row* at *time_s*; *blank* if not yet recorded."""
        return float(at(*self.timeline.changes(quantity).for_row(row), time_s, blank))

    def routine_mask(self) -> NDArray[np.bool_]:
        """Return a mask of the pods of CronJob runs that went as planned."""
        routine = np.zeros(len(self.deleted_s), bool)
        for job, pods in self.pods_by_job.items():
            if self.state.owners[job].parent != NO_OWNER and not self.describe_disruption(job):
                routine[pods] = True
        return routine

    def undisturbed_mask(self) -> NDArray[np.bool_]:
        """Return a mask of the Job pods that ended without interruption, so that their stop is no failure."""
        ended = self.succeeded | self.replaced | self._find_past_deadline()
        return np.isin(self.state.pod_owner, list(self.pods_by_job)) & ~self.interrupted & ended
