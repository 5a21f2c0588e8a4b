"""Find the CPU that the containers on request paths can get: by their limits, their processes and their nodes.

Amounts are in cores. ``loop.cpu`` simulates the cgroups request by request, and closed forms use ``StopCpu.cores``.
"""

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.hpa.load import ConfiguredLoad
from gxsim.kube.demand.containers import cpu_limit_milli
from gxsim.kube.demand.processes import find_pod_process_limit
from gxsim.kube.demand.supply import HOST_WEIGHT, NO_ROW, build_cpu_model
from gxsim.kube.state.degradation import CPU_STRESS, change_times
from gxsim.kube.state.timeline import Timeline
from gxsim.traffic.topology.cpu_costs import (
    CalledService,
    CpuCost,
    bound_request_rate,
    endpoint_shares,
    sum_cpu_cost,
)
from gxsim.traffic.topology.cpu_shares import CoreSchedule, pod_stress, stressed_usage_milli
from gxsim.util.kernels.shares import saturating_shares, share_under_stress

PERIOD_S = 0.1  # the default cpu.cfs_period_us (Documentation/scheduler/sched-bwc.rst in Linux)
MAX_BASE_SHARE = 0.99  # assumed: other work in a container never stops its requests completely
SIGMAS = 4.0  # assumed: a demand this far above its mean is too rare to move a percentile
# Assumed: background work is spread over the time that a container needs for that of so many visits, or the minimum.
SMOOTHED_VISITS, MIN_SMOOTHING_S = 200, 1.0


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class NodeCpu:
    """A node's ``capacity``, and the (times, others) ``demands`` of its host and its pods without simulated CPU."""

    capacity: float
    times_s: NDArray
    demands: NDArray
    weights: NDArray


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Cgroup:
    """A container that serves requests, through one Service or several.

    ``base`` is what it uses without requests, from each of its node's ``times_s`` on. The background work of its visits
    is spread over ``smoothing_s``, and uses ``initial_background`` when the run starts. Its processes use at most
    ``max_cores``, though it may have more if it ``has_unknown_processes``.
    """

    name: str
    node: NodeCpu
    limit: float
    max_cores: float
    has_unknown_processes: bool
    weight: float
    base: NDArray
    smoothing_s: float
    initial_background: float


@dataclass(frozen=True, slots=True, kw_only=True)
class StopCpu:
    """The CPU of the pods of a Service.

    Attributes
    ----------
    visit_s, derived_s
        For each replica, the mean CPU time of all visits, and that of a visit for which the Model gives none.
    cgroups, cores
        For each replica, its container, and the cores that these visits get when a growing load saturates it.
    may_bind
        Whether visits may have to wait for CPU. If not, it need not be simulated.
    """

    visit_s: NDArray
    derived_s: NDArray
    cgroups: tuple[Cgroup, ...]
    cores: tuple[CoreSchedule, ...]
    may_bind: bool


class _Container:
    """The load on one container, summed over its Services. Arrays are (times,), and as in ``CpuCost``."""

    def __init__(self, name: str, pod: int, limit: float, times: int):
        self.name, self.pod, self.limit = name, pod, limit
        self.request_s, self.background_s, self.peak_foreground_s, self.peak_background_s = np.zeros((4, times))
        self.workers = np.zeros(times)
        self.burst_s = self.visit_s = 0.0
        self.threads = 1

    def add(self, called: CalledService, cost: CpuCost, share: NDArray) -> None:
        """Add this *share* of the calls to one Service."""
        station, peak_share = called.station, share if called.is_evenly_balanced else share > 0
        self.request_s += share * cost.request_s
        self.background_s += share * cost.background_s
        self.peak_foreground_s += peak_share * cost.peak_foreground_s
        self.peak_background_s += peak_share * cost.peak_background_s
        self.workers += (share > 0) * max([station.servers, *(change.servers or 0 for change in station.changes)])
        self.burst_s, self.visit_s = max(self.burst_s, cost.burst_s), max(self.visit_s, cost.visit_s)
        self.threads = max(self.threads, station.threads)


class CpuPlanner:
    """Plans the CPU of those *services* whose CPU time is configured or follows from usage.

    *load* is *load_factor* times the load with which *timeline* was simulated.
    """

    def __init__(
        self, timeline: Timeline, services: Mapping[str, CalledService], load: ConfiguredLoad, load_factor: float
    ):
        self.timeline, self.services = timeline, services
        self.cpu = build_cpu_model(timeline.state, load.model)
        pods = {name: called.first_pods for name, called in services.items()}
        calls = {name: called.mean_calls for name, called in services.items()}
        self.derived = load.measure_visit_cpu(self.cpu, timeline.at("pod_running", 0.0), pods, calls, load_factor)
        self.initial_rate, self.peak_rate = float(load.rates(np.zeros(1))[0]), bound_request_rate(load.model)
        self.stresses = [fault for fault in timeline.degradations if fault.action == CPU_STRESS]
        changes_s = [change_times(self.stresses), timeline.times_s(("pod_running", "pod_node"))]
        changes_s += [called.endpoints.times_s for called in services.values()]
        times_s = np.unique(np.concatenate([[0.0], *changes_s]).clip(min=0.0))
        self.times_s = times_s[np.isfinite(times_s)]
        self.containers = defaultdict[int, dict[tuple[int, str], _Container]](dict)  # by node, pod and name

    def plan(self) -> dict[str, StopCpu]:
        derived_s, costs, replicas = {}, {}, {}
        for name, called in self.services.items():
            derived_s[name] = self.derived.at(name, called.endpoints.replicas.pod)
            cost_of = {time_s: sum_cpu_cost(called.station, called.calls, time_s) for time_s in set(derived_s[name])}
            if any(cost.visit_s for cost in cost_of.values()):
                costs[name] = [cost_of[time_s] for time_s in derived_s[name]]
                replicas[name] = self._add_service(called, costs[name])
        if not costs:
            return {}
        cgroups, cores, binding = dict[_Container, Cgroup](), dict[_Container, NDArray](), set[_Container]()
        for row, node in self._build_nodes().items():
            containers = list(self.containers[row].values())
            on_node = [self._build_cgroup(container, node) for container in containers]
            cgroups.update(zip(containers, on_node, strict=True))
            cores.update(zip(containers, _saturating_cores(containers, on_node), strict=True))
            binding.update(_find_binding(containers, on_node, self.peak_rate))
        return {
            name: StopCpu(
                visit_s=np.array([cost.visit_s for cost in costs[name]]),
                derived_s=derived_s[name],
                cgroups=tuple(cgroups[container] for container, _ in replicas[name]),
                cores=tuple(
                    self._build_schedule(container, cores[container], cost, share)
                    for (container, share), cost in zip(replicas[name], costs[name], strict=True)
                ),
                may_bind=any(container in binding for container, _ in replicas[name]),
            )
            for name in costs
        }

    def _add_service(self, called: CalledService, costs: Sequence[CpuCost]) -> list[tuple[_Container, NDArray]]:
        """Add the load of a Service to the container of each replica. Return these, with their shares of its calls."""
        state, replicas, added = self.timeline.state, called.endpoints.replicas, []
        shares = endpoint_shares(called.endpoints, self.times_s).T
        for node, pod, share, cost in zip(replicas.node.tolist(), replicas.pod.tolist(), shares, costs, strict=True):
            template = state.template_of(pod)
            name = called.service.serving_container(template).name
            if (pod, name) not in self.containers[node]:
                # Usage includes the sidecars.
                is_whole_pod = called.service.key in self.derived.visit_s or self._find_unexplained_cores(pod) > 0
                limit = float(self.cpu.limit[pod] if is_whole_pod else cpu_limit_milli(template, name)) / 1000
                self.containers[node][pod, name] = _Container(f"{state.pod_key(pod)}/{name}", pod, limit, len(share))
            container = self.containers[node][pod, name]
            container.add(called, cost, share)
            added.append((container, share))
        return added

    def _find_unexplained_cores(self, pod: int) -> float:
        """Return the usage of *pod* beyond its configured CPU times. Without a request rate, that is unknown."""
        share = self.derived.unexplained_share[pod]
        return float(share * self.cpu.used[pod]) / 1000 if 0 < share < 1 else 0.0

    def _build_nodes(self) -> dict[int, NodeCpu]:
        """Collect what else uses the CPU of each node with a container, by node row."""
        timeline, cpu, times_s = self.timeline, self.cpu, self.times_s.tolist()
        pod_nodes = np.array([np.where(timeline.at("pod_running", t), timeline.at("pod_node", t), -1) for t in times_s])
        usage = [stressed_usage_milli(cpu, timeline, time_s) for time_s in times_s]
        pod_milli, host_milli = np.array([pods for pods, _ in usage]), np.array([hosts for _, hosts in usage])
        nodes = {}
        for row, containers in self.containers.items():
            is_here = pod_nodes == row
            for container in containers.values():
                is_here[:, container.pod] = False
            others = np.flatnonzero(is_here.any(axis=0))
            capacity = float(cpu.capacity[row]) / 1000
            if capacity == math.inf:  # a node of unknown size has a core for each thread, or what the limits allow
                capacity = sum(c.threads if c.limit == math.inf else math.ceil(c.limit) for c in containers.values())
                demands_milli = np.zeros((len(times_s), 1 + len(others)))
            else:
                demands_milli = np.column_stack([host_milli[:, row], pod_milli[:, others] * is_here[:, others]])
            weights = np.append(HOST_WEIGHT, cpu.weight[others])
            nodes[row] = NodeCpu(capacity=capacity, times_s=self.times_s, demands=demands_milli / 1000, weights=weights)
        return nodes

    def _build_cgroup(self, container: _Container, node: NodeCpu) -> Cgroup:
        row, state = self.cpu.rows[container.pod], self.timeline.state
        entry = None if row == NO_ROW else self.cpu.demand.entries[row]
        processes = entry.process_limit if entry else find_pod_process_limit(state, container.pod)
        ceiling = min(container.limit, processes.milli / 1000, node.capacity)
        base = np.full(len(self.times_s), self.derived.base_cores[container.pod])
        base += self._find_unexplained_cores(container.pod)
        for index, time_s in enumerate(self.times_s.tolist() if self.stresses else ()):
            stress_milli, threads = pod_stress(self.timeline, container.pod, time_s)
            base[index] += ceiling - share_under_stress(
                ceiling, ceiling, container.threads, stress_milli / 1000, threads
            )
        base = np.minimum(base, MAX_BASE_SHARE * ceiling) * (container.workers > 0)
        max_rate = (ceiling - base[0]) / container.request_s[0] if container.request_s[0] else 0.0
        return Cgroup(
            name=container.name,
            node=node,
            limit=container.limit,
            max_cores=processes.milli / 1000,
            has_unknown_processes=not processes.is_known,
            weight=float(self.cpu.weight[container.pod]),
            base=base,
            smoothing_s=max(MIN_SMOOTHING_S, SMOOTHED_VISITS * container.visit_s / ceiling),
            initial_background=float(min(self.initial_rate, max_rate) * container.background_s[0]),
        )

    def _build_schedule(self, container: _Container, cores: NDArray, cost: CpuCost, share: NDArray) -> CoreSchedule:
        """Return the part of the *cores* of *container* for one Service, while it has a *share* of its calls."""
        alive = np.flatnonzero(share)
        cores = cores[alive]
        if cost.request_s:
            cores = cores * share[alive] * cost.request_s / container.request_s[alive]
        changes = np.flatnonzero(np.diff(cores.round(12), prepend=np.nan) != 0)
        return [(float(self.times_s[alive[index]]), round(float(cores[index]), 12)) for index in changes]


def _saturating_cores(containers: Sequence[_Container], cgroups: Sequence[Cgroup]) -> NDArray:
    """Return the (containers, times) cores that the requests of each get on one node, when the load saturates it."""
    node, count = cgroups[0].node, len(cgroups)
    limits = np.append([min(cgroup.limit, cgroup.max_cores) for cgroup in cgroups], np.full(len(node.weights), np.inf))
    weights = np.append([cgroup.weight for cgroup in cgroups], node.weights)
    columns = [*(container.request_s for container in containers), *(cgroup.base for cgroup in cgroups), node.demands]
    states, state_at = np.unique(np.column_stack(columns), axis=0, return_inverse=True)
    cores = []
    for state in states:
        slopes, bases = state[:count], state[count:]
        shares = saturating_shares(node.capacity, bases, slopes, limits, weights)
        cores.append(shares - np.minimum(bases[:count], MAX_BASE_SHARE * shares))
    return np.array(cores)[state_at.ravel()].T


def _find_binding(containers: Sequence[_Container], cgroups: Sequence[Cgroup], rate: float) -> list[_Container]:
    """List the *containers* of one node that may use up their quota or their cores at *rate* requests per second."""

    def at_rate(request_s: NDArray) -> NDArray:
        return np.multiply(request_s, rate, out=np.zeros(len(request_s)), where=request_s > 0)

    node, binding = cgroups[0].node, []
    node_idle = node.capacity - node.demands.sum(axis=1)
    node_mean, node_workers = np.zeros((2, len(node_idle)))
    for container, cgroup in zip(containers, cgroups, strict=True):
        mean, drain = at_rate(container.peak_foreground_s), cgroup.base + at_rate(container.peak_background_s)
        burst = container.burst_s / PERIOD_S
        busiest_period = mean + SIGMAS * (np.sqrt(mean * burst) + burst)
        threads = _peak_threads(mean, container.workers)
        if ((np.minimum(busiest_period, threads) + drain > cgroup.limit) | (threads + drain > cgroup.max_cores)).any():
            binding.append(container)
        node_idle -= drain
        node_mean += mean
        node_workers += container.workers
    return list(containers) if (_peak_threads(node_mean, node_workers) > node_idle).any() else binding


def _peak_threads(mean: NDArray, workers: NDArray) -> NDArray:
    """Return how many of the *workers* compute at once at most: one, and a Poisson number with this *mean*."""
    return np.minimum(workers, 1 + mean + SIGMAS * np.sqrt(mean))
