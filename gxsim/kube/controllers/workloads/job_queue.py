"""The Job controller's work queue.

A changed Job syncs immediately, and a changed pod syncs its Job after a batch period.

Source: enqueueSyncJobImmediately, enqueueSyncJobBatched and enqueueSyncJobWithDelay in kubernetes
pkg/controller/job/job_controller.go.
"""

import math
from dataclasses import dataclass, field
from typing import ClassVar

from gxsim.kube.state.columns import Event
from gxsim.kube.state.records import CONTROLLERS, TOLERANCE_S, LogCursor

# SyncJobBatchPeriod, DefaultJobApiBackOff and MaxJobApiBackOff in pkg/controller/job/job_controller.go
BATCH_PERIOD_S = 1.0
RETRY_S, MAX_RETRY_S = 1.0, 60.0


@dataclass(slots=True)
class JobQueue:
    """State record of the Job controller's work queue. Each Job is queued once, for its earliest time."""

    process: ClassVar[str] = CONTROLLERS
    pods: LogCursor = field(default_factory=LogCursor)
    owners: LogCursor = field(default_factory=LogCursor)
    due_s: dict[int, float] = field(default_factory=dict)
    failures: dict[int, int] = field(default_factory=dict)  # Consecutive syncs in which a pod was rejected.
    # The last rejection, once the back-off is at its maximum.
    failure_events: dict[int, Event] = field(default_factory=dict)
    # The pod counts last written to the status, and when.
    written: dict[int, tuple[tuple[int, ...], float]] = field(default_factory=dict)

    def add(self, job: int, time_s: float) -> None:
        """Sync *job* at *time_s*, unless it is already queued for an earlier time."""
        self.due_s[job] = min(time_s, self.due_s.get(job, math.inf))

    def add_batched(self, job: int, now: float) -> None:
        """Sync *job* after the batch period, or with the batch started by its last status write.

        The sync that follows a status write has nothing to do unless a pod changed, so it is queued only here.
        """
        open_s = self.written.get(job, ((), -math.inf))[1] + BATCH_PERIOD_S
        self.add(job, open_s if open_s > now + TOLERANCE_S else now + BATCH_PERIOD_S)

    def write(self, job: int, counts: tuple[int, ...], now: float) -> None:
        """Record a status write if the pod *counts* of *job* have changed."""
        if job not in self.written or self.written[job][0] != counts:
            self.written[job] = counts, now

    def retry(self, job: int, now: float, event: Event | None) -> None:
        """Requeue *job* with exponential back-off after the rejection in *event*."""
        failures = self.failures.get(job, 0)
        self.failures[job] = failures + 1
        backoff_s = min(MAX_RETRY_S, RETRY_S * 2.0 ** min(failures, 60))
        self.add(job, now + backoff_s)
        if event and self.due_s[job] == now + MAX_RETRY_S:
            self.failure_events[job] = event

    def take(self, now: float) -> list[int]:
        """Dequeue and return the Jobs that are due."""
        jobs = [job for job, time_s in self.due_s.items() if time_s <= now + TOLERANCE_S]
        for job in jobs:
            del self.due_s[job]
            self.failure_events.pop(job, None)
        return jobs

    def forget(self, job: int) -> None:
        """Drop the back-off and status of a finished or deleted *job*."""
        self.failures.pop(job, None)
        self.written.pop(job, None)
