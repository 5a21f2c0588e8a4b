"""Follow the replicas of a Prometheus through restarts and replacement pods.

A Prometheus that hangs is treated as one that restarts.
"""

import math
from itertools import pairwise
from typing import NamedTuple

from gxsim.model.prometheus.prometheus import Prometheus, WorkloadName
from gxsim.monitoring.base.exporter import NONE
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import HISTORY_S
from gxsim.monitoring.scrape.reachability import runs
from gxsim.simulation.dependencies.graph import Vertex


class Life(NamedTuple):
    """The lifetime of one process in pod row *pod*, or ``NONE``. *to_s* is infinite if it outlasts the run."""

    from_s: float
    to_s: float
    pod: int


Replica = tuple[Life, ...]
THROUGHOUT = (-HISTORY_S, math.inf)


def pods_of(run: Run, workload: WorkloadName | None) -> list[int]:
    """Return the row indices of all pods that *workload* has at any time during *run*."""
    return run.health.own.pods(Vertex(*workload)) if workload else []


def lives_of(run: Run, workload: WorkloadName) -> list[Life]:
    """Return the lifetimes of the processes in the pods of *workload*, sorted by start."""
    return sorted(lifetime for pod in pods_of(run, workload) for lifetime in _lives(run, pod))


def needed_replicas(run: Run, prometheus: Prometheus) -> list[Replica]:
    """Return the replicas of *prometheus* that must be simulated, each as its successive process lifetimes.

    One is enough if it runs throughout and sees everything. There is always at least one, possibly without lifetimes. A
    replica without persistent storage ends with its pod, because an ``emptyDir`` survives only container restarts.
    """
    if prometheus.is_scaled_to_zero:
        return [()]
    if prometheus.workload is None:
        return [(Life(*THROUGHOUT, NONE),)]
    replicas: list[list[Life]] = []
    for lifetime in lives_of(run, prometheus.workload):
        ended = [replica for replica in replicas if replica[-1].to_s <= lifetime.from_s]
        predecessors = [replica for replica in ended if replica[-1].pod == lifetime.pod]
        predecessors += [
            replica for replica in ended if prometheus.keeps_data and _follows(run, lifetime.pod, replica[-1].pod)
        ]
        if predecessors:
            predecessors[0].append(lifetime)
        else:
            replicas.append([lifetime])
    uninterrupted = [replica for replica in replicas if replica[0][:2] == THROUGHOUT]
    has_partition = any(degradation.severs for degradation in run.timeline.degradations)
    if uninterrupted and not has_partition and not _policies_tell_apart(run, prometheus.workload):
        return [tuple(uninterrupted[0])]
    return [tuple(replica) for replica in replicas] or [()]


def _policies_tell_apart(run: Run, workload: WorkloadName) -> bool:
    """Return True if NetworkPolicies may treat the pods of *workload* differently, such as by a pod-name label."""
    refusals = run.health.refusals
    ends = [refusals.end_of(pod) for pod in pods_of(run, workload)] if refusals else []
    return any(period.policies.population(ends).rows.any() for period in refusals.periods if period.policies)


def _lives(run: Run, pod: int) -> list[Life]:
    """Split the time in which *pod* responds into one lifetime per container start."""
    starts_s = run.starts_s(pod).tolist()
    return [
        Life(*bounds_s, pod)
        for from_s, to_s in runs(run, pod).intervals()
        for bounds_s in pairwise([from_s, *(start_s for start_s in starts_s if from_s < start_s < to_s), to_s])
    ]


def _follows(run: Run, pod: int, earlier: int) -> bool:
    """Return True if *pod* inherits the volume of pod *earlier*.

    Any pod of a Deployment does. In a StatefulSet, the ordinals must match.
    """
    return bool(run.state.pod_ordinal[pod] == run.state.pod_ordinal[earlier])
