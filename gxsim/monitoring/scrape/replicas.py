"""Follow the replicas of a Prometheus through restarts and replacement pods.

A Prometheus that hangs is treated as one that restarts.
"""

import math
from itertools import pairwise
from typing import NamedTuple

from gxsim.model.prometheus.prometheus import Prometheus, WorkloadName
from gxsim.monitoring.base.exporter import NONE
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import HISTORY_S
from gxsim.monitoring.scrape.reachability import pod_responds
from gxsim.simulation.dependencies.graph import Vertex


class ProcessLifetime(NamedTuple):
    """The lifetime of one process in pod row *pod*, or ``NONE``. *to_s* is infinite if it outlasts the run."""

    from_s: float
    to_s: float
    pod: int


ReplicaLifetimes = tuple[ProcessLifetime, ...]
THROUGHOUT = (-HISTORY_S, math.inf)


def workload_pods(run: MonitoredRun, workload: WorkloadName | None) -> list[int]:
    """Return the row indices of all pods that *workload* has at any time during *run*."""
    return run.health.intrinsic.pods(Vertex(*workload)) if workload else []


def workload_lifetimes(run: MonitoredRun, workload: WorkloadName) -> list[ProcessLifetime]:
    """Return the lifetimes of the processes in the pods of *workload*, sorted by start."""
    return sorted(lifetime for pod in workload_pods(run, workload) for lifetime in _pod_lifetimes(run, pod))


def replicas_to_simulate(run: MonitoredRun, prometheus: Prometheus) -> list[ReplicaLifetimes]:
    """Return the replicas of *prometheus* that must be simulated, each as its successive process lifetimes.

    One is enough if it runs throughout and sees everything. There is always at least one, possibly without lifetimes. A
    replica without persistent storage ends with its pod, because an ``emptyDir`` survives only container restarts.
    """
    if prometheus.is_scaled_to_zero:
        return [()]
    if prometheus.workload is None:
        return [(ProcessLifetime(*THROUGHOUT, NONE),)]
    replicas: list[list[ProcessLifetime]] = []
    for lifetime in workload_lifetimes(run, prometheus.workload):
        ended = [replica for replica in replicas if replica[-1].to_s <= lifetime.from_s]
        predecessors = [replica for replica in ended if replica[-1].pod == lifetime.pod]
        predecessors += [
            replica
            for replica in ended
            if prometheus.keeps_data and _inherits_volume(run, lifetime.pod, replica[-1].pod)
        ]
        if predecessors:
            predecessors[0].append(lifetime)
        else:
            replicas.append([lifetime])
    uninterrupted = [replica for replica in replicas if replica[0][:2] == THROUGHOUT]
    has_partition = any(degradation.severs for degradation in run.timeline.degradations)
    if uninterrupted and not has_partition and not _do_policies_distinguish_pods(run, prometheus.workload):
        return [tuple(uninterrupted[0])]
    return [tuple(replica) for replica in replicas] or [()]


def _do_policies_distinguish_pods(run: MonitoredRun, workload: WorkloadName) -> bool:
    """Return True if NetworkPolicies may treat the pods of *workload* differently, such as by a pod-name label."""
    refusals = run.health.denials
    ends = [refusals.get_end(pod) for pod in workload_pods(run, workload)] if refusals else []
    return any(period.policies.population(ends).rows.any() for period in refusals.periods if period.policies)


def _pod_lifetimes(run: MonitoredRun, pod: int) -> list[ProcessLifetime]:
    """Split the time in which *pod* responds into one process lifetime per container start."""
    starts_s = run.container_starts_s(pod).tolist()
    return [
        ProcessLifetime(*bounds_s, pod)
        for from_s, to_s in pod_responds(run, pod).intervals()
        for bounds_s in pairwise([from_s, *(start_s for start_s in starts_s if from_s < start_s < to_s), to_s])
    ]


def _inherits_volume(run: MonitoredRun, pod: int, earlier: int) -> bool:
    """Return True if *pod* inherits the volume of pod *earlier*.

    Any pod of a Deployment does. In a StatefulSet, the ordinals must match.
    """
    return bool(run.state.pod_ordinal[pod] == run.state.pod_ordinal[earlier])
