"""Compute the CPU that a busy pod gets beside neighbours with a given usage, and under CPU stress."""

from collections.abc import Callable, Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.demand.containers import cpu_limit_milli
from gxsim.kube.demand.supply import HOST_WEIGHT, CpuModel
from gxsim.kube.state.degradation import CPU_STRESS, Degradation, change_times
from gxsim.kube.state.timeline import Timeline
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.traffic.topology.endpoints import ReplicaLifetimes
from gxsim.util.kernels.shares import fair_shares, share_under_stress

CoreSchedule = list[tuple[float, float]]  # (time, cores from then on), sorted; the first entry applies from the start


def replica_cores(
    demand: CpuModel,
    timeline: Timeline,
    serving: Callable[[PodTemplate], Container],
    *,
    replicas: ReplicaLifetimes,
    threads: float,
) -> tuple[CoreSchedule, ...]:
    """Return, for each pod in *replicas*, the cores that its *threads* share over time. *serving* picks the container.

    A CPU-bound pod takes what it can get, up to the container's limit and its fair share of the node, weighted by
    requests. Other pods and the host use what *demand* says. CPU stress in a pod competes within that pod, thread by
    thread. CPU stress on a node is a host process.
    """
    state = timeline.state
    stressed_s = change_times([fault for fault in timeline.degradations if fault.action == CPU_STRESS])
    placements, starts = timeline.changes("pod_node"), timeline.changes("pod_running")
    schedules = []
    for node, pod, begin_s, end_s in zip(replicas.node, replicas.pod, replicas.begin_s, replicas.end_s, strict=True):
        neighbours = placements.rows[placements.values == node]
        moved_s = [changes.times_s[np.isin(changes.rows, neighbours)] for changes in (placements, starts)]
        times_s = np.unique(np.concatenate([[begin_s], stressed_s, *moved_s]))
        times_s = times_s[(times_s >= begin_s) & (times_s < end_s)]
        template = state.template_of(pod)
        ceiling = float(min(cpu_limit_milli(template, serving(template).name), demand.capacity[node]))
        ceiling = ceiling if ceiling < np.inf else 1000.0 * threads  # no limit or capacity: one core per thread
        cores = []
        for time_s in times_s.tolist():
            share = fair_share_milli(demand, timeline, (int(node), [int(pod)]), ceiling, time_s)
            cores.append(share_under_stress(share, ceiling, threads, *pod_stress(timeline, int(pod), time_s)) / 1000)
        changes = np.flatnonzero(np.diff(cores, prepend=np.nan) != 0)
        schedules.append([(float(times_s[i]), cores[i]) for i in changes])
    return tuple(schedules)


def fair_share_milli(
    demand: CpuModel, timeline: Timeline, group: tuple[int, Sequence[int]], wanted_milli: float, time_s: float
) -> float:
    """Return the millicores that some pods get together at *time_s* if they ask for *wanted_milli*.

    *group* is the row of their node and the rows of the pods.
    """
    node, pods = group[0], list(group[1])
    neighbours = timeline.at("pod_running", time_s) & (timeline.at("pod_node", time_s) == node)
    neighbours[pods] = False
    used, hosts = stressed_usage_milli(demand, timeline, time_s)
    weights = np.array([demand.weight[pods].sum(), HOST_WEIGHT, *demand.weight[neighbours]])
    return float(
        fair_shares(float(demand.capacity[node]), np.array([wanted_milli, hosts[node], *used[neighbours]]), weights)[0]
    )


def stressed_usage_milli(demand: CpuModel, timeline: Timeline, time_s: float) -> tuple[NDArray, NDArray]:
    """Return the millicores that each pod and each host asks for at *time_s*, including CPU stress."""
    used, hosts = demand.used.astype(float), demand.host.astype(float)
    for stress in _active_stresses(timeline, time_s):
        stressed = list(stress.near.pods)
        used[stressed] = np.minimum(used[stressed] + 1000 * stress.amount, demand.limit[stressed])
        hosts[list(stress.near.nodes)] += 1000 * stress.amount
    return used, hosts


def _active_stresses(timeline: Timeline, time_s: float) -> list[Degradation]:
    return [
        fault for fault in timeline.degradations if fault.action == CPU_STRESS and fault.is_active_at(np.array(time_s))
    ]


def pod_stress(timeline: Timeline, pod: int, time_s: float) -> tuple[float, float]:
    """Return the millicores that CPU stress faults demand inside *pod* at *time_s*, and their number of threads."""
    inside = [stress for stress in _active_stresses(timeline, time_s) if pod in stress.near.pods]
    return sum(1000 * stress.amount for stress in inside), sum(stress.spread for stress in inside)
