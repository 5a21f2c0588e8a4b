"""Find the steady state of a cluster, after pod starts, rollouts, scaling and evictions have finished."""

import math
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.runs.failures import BEGIN_S
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.commands.failures.availability.timers import ClusterTimers
from gxsim.kube.state.selection import one_off_pods
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.workloads import BATCH_KINDS

MARGIN_S = 60.0  # between the last change of the baseline and a failure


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
    sweep = FailureSweep(start, horizon_s=ClusterTimers(start).settled_s)
    changes_s = _last_changes_s(start, sweep.baseline)
    if not changes_s:
        return FailureFreeState(start, start)
    at_s = math.ceil(max(changes_s.values())) + MARGIN_S
    at_s += -(round(start.case.began_unix_s) + at_s) % 60  # a whole minute, so that ``lose --at`` can name it
    settled = SimulationStart(start.case, start.seed, state=sweep.run((), at_s).timeline.state)
    return FailureFreeState(start, settled, at_s, tuple(sorted(changes_s)))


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
