"""Skip controller retries and routine Jobs while the cluster state is unchanged.

A Pending pod is retried every five minutes, a rejected pod after each back-off, and a kubelet under pressure checks
every ten seconds. A retry that has failed since the last change fails the same way until the next change. Such idle
retries are counted, with their Events and next due time, as if each had been simulated.

Likewise, a CronJob's run is only counted if it would repeat the previous one (``routine_jobs``) and complete before
anything else happens.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Protocol

import simpy

from gxsim.kube.controllers.disruption.eviction import Eviction
from gxsim.kube.controllers.workloads.daemon_set import DaemonSet
from gxsim.kube.controllers.workloads.deployment import Deployment
from gxsim.kube.controllers.workloads.job import Job
from gxsim.kube.controllers.workloads.replica_set import ReplicaSet
from gxsim.kube.controllers.workloads.stateful_set import StatefulSet
from gxsim.kube.kubelet.disk_pressure import DiskPressure
from gxsim.kube.kubelet.memory_pressure import MemoryPressure
from gxsim.kube.scheduler.queue import Scheduler
from gxsim.kube.state import ClusterState
from gxsim.kube.state.control_plane import NodeReservations
from gxsim.kube.state.records import TOLERANCE_S
from gxsim.simulation.engine.components import Components, Controller
from gxsim.simulation.engine.routine_jobs import RoutineJobs

# As a fraction of the elapsed time. Differences of floats within a factor of two are exact, so the clock hits the same
# instants.
MAX_SKIP_FRACTION = 0.5


class PassiveTimeout(simpy.Timeout):
    """A timer that starts no fault and no operator action."""


class Clock(simpy.Environment):
    """A SimPy environment that can look past its passive timers."""

    def next_action_s(self) -> float:
        """Return when a fault or an operator can next act, or inf."""
        times_s = (time_s for time_s, _, _, event in self._queue if not isinstance(event, PassiveTimeout))
        return float(min(times_s, default=math.inf))


class Retrier(Protocol):
    """A controller that retries periodically. A retry is idle if it has already failed after *still_s*."""

    def busy_s(self, state: ClusterState, now: float, still_s: float) -> float:
        """Return the next time at which the controller has work other than retries that are certain to fail.

        Those are the retries that have already failed since *still_s*, when the cluster last changed.
        """

    def skip(self, state: ClusterState, still_s: float, until_s: float) -> None:
        """Count the retries before *until_s* that are certain to fail, with their Events, without running them.

        *still_s* is when the cluster last changed.
        """


class FastForward:
    """Tracks when the cluster last changed, and skips the idle retries and routine Jobs after that."""

    def __init__(self, components: Components, routine_jobs_s: Mapping[int, float]):
        self._components, self._state = components, components.state
        self._promises = self._state.records.get_or_create(NodeReservations)
        self._routine_jobs = RoutineJobs(components, routine_jobs_s)
        self._changed_s = self._step_s = -math.inf
        self._revisions: tuple[int, ...] = ()

    def record_step(self, now: float, *, is_disturbed: bool) -> None:
        """Record a simulation step at *now*. *is_disturbed* means that something other than a controller caused it."""
        state, promises = self._state, self._promises
        logs = (state.touched, state.revised, state.revised_nodes, self._components.memory.revised)
        revisions = (*map(len, logs), state.storage.revision, len(promises.nominated), len(promises.assumed))
        if is_disturbed or revisions != self._revisions:
            self._changed_s, self._revisions = now, revisions
        self._step_s = now

    def skip_idle_retries(self, now: float, until_s: float, due: Controller | None = None) -> bool:
        """Skip the retries that are certain to fail, from *now* up to at most *until_s*.

        Return True if they were skipped, so that nothing is left to do at *now*. Return False if the step must be
        simulated. The controller that is *due* is asked first, since it usually has work.
        """
        if self._step_s <= self._changed_s:
            return False
        controllers = self._components.active_controllers(now)
        asked = controllers if due is None else [due, *controllers]
        until_s = self._find_quiet_until_s(asked, now, min(until_s, now * (1 + MAX_SKIP_FRACTION)))
        if until_s == now:
            return False
        for controller in controllers:
            if retrier := _as_retrier(controller):
                retrier.skip(self._state, self._still_s, until_s)
        return True

    def count_routine_jobs(self, clock: Clock, *, omit_from_s: float = math.inf) -> None:
        """Count the due CronJob runs that need no simulation. Call this before the step that would start them.

        From *omit_from_s* on, also end the schedules of the CronJobs that an eviction cannot harm.
        """
        state, components, now = self._state, self._components, float(clock.now)
        cron_jobs = components.cron_jobs
        if cron_jobs is None or cron_jobs.due(state, now) > now + TOLERANCE_S or not components.is_healthy(now):
            return
        if now >= omit_from_s:
            for run in filter(self._routine_jobs.can_omit, cron_jobs.find_due_runs(state, now)[0]):
                cron_jobs.omit_runs(state, run.cron_job)
        others = [controller for controller in components.active_controllers(now) if controller is not cron_jobs]
        until_s = self._find_quiet_until_s(others, now, clock.next_action_s())
        if until_s == now:
            return
        runs, next_s = cron_jobs.find_due_runs(state, now)
        cron_jobs.count_runs(state, self._routine_jobs.predict(runs, min(until_s, next_s) - now), now)

    @property
    def _still_s(self) -> float:
        """The time after which a failed retry is certain to fail again."""
        return max(self._changed_s, self._components.admission.steady_s) + TOLERANCE_S

    def _find_quiet_until_s(self, controllers: Sequence[Controller], now: float, until_s: float) -> float:
        """Return until when *controllers* have only idle retries: at most *until_s*, and *now* if one has work."""
        state, still_s = self._state, self._still_s
        until_s = min(until_s, self._components.due(self._step_s))
        for controller in controllers:
            retrier = _as_retrier(controller)
            # Ask as of the last step, as the main loop did.
            busy_s = retrier.busy_s(state, self._step_s, still_s) if retrier else controller.due(state, self._step_s)
            if (until_s := min(until_s, busy_s)) <= now + 3 * TOLERANCE_S:
                return now
        return until_s


def _as_retrier(controller: Controller) -> Retrier | None:
    """Return the object that can skip the failing retries of *controller*, or None if they cannot be skipped."""
    if isinstance(controller, Deployment | ReplicaSet | StatefulSet | DaemonSet):
        return controller.queue
    return controller if isinstance(controller, Scheduler | Job | Eviction | DiskPressure | MemoryPressure) else None
