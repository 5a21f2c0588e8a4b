"""Find the steady state of a cluster, after pod starts, rollouts, scaling and evictions have finished."""

import math
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.runs.failures import BEGIN_S
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.base.runs.work_budget import SWEEP_WORK, WORK_PER_JOB
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.commands.failures.availability.timers import ClusterTimers
from gxsim.kube.apiserver.cron import starts_per_day
from gxsim.kube.state.selection import one_off_pods
from gxsim.kube.state.workloads import Jobs
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.workloads import BATCH_KINDS

MARGIN_S = 60.0  # between the last change of the baseline and a failure
JOB_TRIAL_S = 3 * 3600.0  # an hourly CronJob has finished a Job and is due again


class FailureFreeState(NamedTuple):
    """The steady state in which failures begin.

    Every run begins at *start*. Its failure comes *at_s* later, when the cluster is as in *settled*. Runs are identical
    until their first fault, so the rows of *settled* are valid in all of them. *changed* names the workloads that had
    to settle.
    """

    start: SimulationStart
    settled: SimulationStart
    at_s: float = BEGIN_S
    changed: tuple[str, ...] = ()


def find_steady_state(start: SimulationStart) -> FailureFreeState:
    """Simulate *start* without faults, and return the settled cluster and the time at which to inject failures.

    The cluster has settled when its replicas stop changing. The search ends once all its timers have fired.
    """
    start = _without_routine_jobs(start)
    sweep = FailureSweep(start, horizon_s=ClusterTimers(start).settled_s)
    changes_s = _last_changes_s(start, sweep.baseline)
    if not changes_s:
        return FailureFreeState(start, start)
    at_s = math.ceil(max(changes_s.values())) + MARGIN_S
    at_s += -(round(start.case.began_unix_s) + at_s) % 60  # a whole minute, so that ``lose --at`` can name it
    settled = SimulationStart(start.case, start.seed, state=sweep.run((), at_s).timeline.state)
    return FailureFreeState(start, settled, at_s, tuple(sorted(changes_s)))


def _without_routine_jobs(start: SimulationStart) -> SimulationStart:
    """Stop the CronJobs that only take capacity for a moment, if their Jobs would cost more than the failures.

    Each node gets a run of an hour or more. Both nodes and Jobs grow with the cluster, so their product is limited.
    """
    crons = (workload.cron for workload in start.case.cluster.workloads if workload.cron and not workload.cron.suspend)
    hourly_jobs = sum(starts_per_day(cron.schedule) for cron in crons) / 24
    if len(start.state.nodes) * hourly_jobs * WORK_PER_JOB <= SWEEP_WORK:
        return start
    [trial] = simulate_failures(start, specs=[RunSpec(faults=(), horizon_s=JOB_TRIAL_S, routine_jobs_until_s=0.0)])
    state = start.state.copy()
    state.records.get_or_create(Jobs).omitted |= trial.state.records.read(Jobs).omitted
    return SimulationStart(start.case, start.seed, state=state)


def _last_changes_s(start: SimulationStart, health: Health) -> dict[str, float]:
    """Return, by long-running workload, the last time that one of its pods stopped or began to serve.

    Crash-looping pods never settle, so they are ignored.
    """
    first, last, changes_s = start.state, health.timeline.state, dict[str, float]()
    before, after = (state.pod_active & state.pod_ready & state.pod_serving for state in (first, last))
    changed = np.pad(before, (0, len(after) - len(before))) != after
    for pod in np.flatnonzero(changed & ~one_off_pods(last)).tolist():
        workload, times_s = health.intrinsic.pod_workloads[pod], health.intrinsic.serving_changes_for([pod])[0]
        if workload.kind not in BATCH_KINDS and len(times_s) <= 2:
            changes_s[workload.key] = float(times_s.max(initial=changes_s.get(workload.key, 0.0)))
    return changes_s
