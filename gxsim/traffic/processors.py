"""The processor a computing pod has: its limit, and what its node has left for it."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.controllers.autoscaler_load import cpu_limit_milli
from gxsim.kernels.shares import beside_threads, fair_shares
from gxsim.model.cluster import Service
from gxsim.model.model import Model
from gxsim.state import CPU, ClusterState
from gxsim.state.degradation import CPU_STRESS, change_times
from gxsim.state.usage import host_usage, pod_usage
from gxsim.timeline import Timeline
from gxsim.traffic.endpoints import Replicas

Cores = list[tuple[float, float]]  # times in order, and the cores from then on; the first holds from the beginning
LEAST_WEIGHT = 2.0  # of a pod without a request: 2 of 1024 CPU shares, as millicores
HOST_WEIGHT = 1000.0  # of everything outside pods: system.slice's default of 1024 CPU shares


@dataclass(frozen=True, slots=True, kw_only=True)
class CpuDemand:
    """Millicores: what each pod uses, may use at most (inf), and weighs, (pods,); what hosts use and have, (nodes,).

    ``serving_limit`` (pods,) is that of the container which serves: a limit holds for each container by itself.
    """

    used: NDArray
    limit: NDArray
    serving_limit: NDArray
    weight: NDArray
    host: NDArray
    capacity: NDArray


def replica_cores(
    model: Model, timeline: Timeline, service: Service, *, replicas: Replicas, threads: float
) -> tuple[Cores, ...]:
    """(replicas,) the cores that the *threads* of each pod behind *service* share, over time.

    A pod that computes takes what it can get: up to the limit of the container that serves, and its fair share, by
    requests, of a node whose other pods and host use what the model says. A stress in a pod competes inside it, by
    threads; one of a node is a process of the host.
    """
    state = timeline.state
    demand = _demand(model, state, service)
    stressed_s = change_times([d for d in timeline.degradations if d.action == CPU_STRESS])
    moved_s = timeline.times_s(("pod_running", "pod_node"))
    found = []
    for node, pod, begin_s, end_s in zip(replicas.node, replicas.pod, replicas.begin_s, replicas.end_s, strict=True):
        times_s = np.unique(np.concatenate([[begin_s], stressed_s, moved_s]))
        times_s = times_s[(times_s >= begin_s) & (times_s < end_s)]
        cores = [_cores(demand, timeline, threads, int(node), int(pod), float(time_s)) for time_s in times_s]
        kept = np.flatnonzero(np.diff(cores, prepend=np.nan) != 0)
        found.append([(float(times_s[i]), cores[i]) for i in kept])
    return tuple(found)


def _demand(model: Model, state: ClusterState, service: Service) -> CpuDemand:
    limits = np.array([cpu_limit_milli(template, "") for template in state.templates])
    serving = [cpu_limit_milli(template, service.container_in(template).name) for template in state.templates]
    sizes = [float(node.capacity.get("cpu", node.allocatable.get("cpu", 0)) or np.inf) for node in state.nodes]
    requests = state.template_requests[:, CPU].clip(min=LEAST_WEIGHT)
    return CpuDemand(
        used=np.minimum(pod_usage(state, model.usage)[:, 0], limits[state.pod_template]),
        limit=limits[state.pod_template],
        serving_limit=np.array(serving)[state.pod_template],
        weight=requests[state.pod_template],
        host=host_usage(state, model.host_usage)[:, 0],
        capacity=np.array(sizes),
    )


def _cores(demand: CpuDemand, timeline: Timeline, own_threads: float, node: int, pod: int, time_s: float) -> float:
    """What *pod* has on *node* at *time_s*."""
    on = timeline.at("pod_running", time_s) & (timeline.at("pod_node", time_s) == node)
    on[pod] = False
    used, host = demand.used.astype(float), float(demand.host[node])
    stress = threads = 0.0
    for one in timeline.degradations:
        if one.action != CPU_STRESS or not one.lasts(np.array(time_s)):
            continue
        hit = list(one.near.pods)
        used[hit] = np.minimum(used[hit] + 1000 * one.amount, demand.limit[hit])
        host += 1000 * one.amount * (node in one.near.nodes)
        if pod in hit:
            stress, threads = stress + 1000 * one.amount, threads + one.spread
    ceiling = float(min(demand.serving_limit[pod], demand.capacity[node]))
    if ceiling == np.inf:  # neither is known: each visit has a core
        ceiling = 1000.0 * own_threads
    demands = np.array([ceiling, host, *used[on]])
    weights = np.array([demand.weight[pod], HOST_WEIGHT, *demand.weight[on]])
    share = float(fair_shares(float(demand.capacity[node]), demands, weights)[0])
    return beside_threads(share, ceiling, own_threads, stress, threads) / 1000
