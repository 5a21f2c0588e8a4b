"""The CPU that pods can get, compared with their workloads' demand.

A pod can use its limit, and in some runtimes one core for each process. Below that, it gets its share of the node,
weighted by requests, plus what others leave idle.
"""

import copy
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.demand.containers import usable_cpu_milli
from gxsim.kube.demand.workloads import CpuDemand, WorkloadDemand, get_demand
from gxsim.kube.state import CPU, NO_OWNER, ClusterState, pod_top_owners
from gxsim.kube.state.usage import PodUsage, host_usage, pod_usage
from gxsim.model.k8s.metrics import HostUsage
from gxsim.model.k8s.node import Node
from gxsim.model.spec.model import Model
from gxsim.util.kernels.shares import fair_shares

MIN_WEIGHT = 2.0  # millicores of a pod without a request, which gets 2 of 1024 CPU shares
HOST_WEIGHT = 1000.0  # millicores of all host processes: system.slice has 1024 CPU shares by default
NO_ROW = -1  # the row of a pod whose workload has no known demand


@dataclass(frozen=True, slots=True, kw_only=True)
class CpuSupply:
    """The demand and supply of each workload at one instant, in arrays that follow the rows of a ``CpuDemand``.

    Attributes
    ----------
    demand_milli, available_milli
        What its serving pods need, and what they can get. If they do not share work, both are those of its worst pod.
    pods
        The number of its serving pods.
    is_node_bound
        True if busy nodes, and not only CPU limits, keep it from getting its demand.
    is_below_limit
        True if its nodes would give it less than its CPU limits and processes allow.
    idle_milli
        What more its pods could get if they had more processes.
    """

    demand_milli: NDArray[np.float64]
    available_milli: NDArray[np.float64]
    pods: NDArray[np.int64]
    is_node_bound: NDArray[np.bool_]
    is_below_limit: NDArray[np.bool_]
    idle_milli: NDArray[np.float64]


@dataclass(frozen=True, slots=True, eq=False)
class InitialCpuColumns:
    """State record of the columns of the CpuModel for *demand*. A copy of the state only adds its pods."""

    demand: CpuDemand | None = None
    rows: NDArray[np.int64] = field(default_factory=lambda: np.zeros(0, np.int64))
    limit: NDArray[np.float64] = field(default_factory=lambda: np.zeros(0))
    unshared_milli: NDArray[np.float64] = field(default_factory=lambda: np.zeros(0))


class CpuModel:
    """The CPU usage, limits and weights of the pods in *state*, and the capacity of its nodes, in millicores.

    It stays valid while pods move, but not when pods or nodes are added. *hosts* is the Model's usage outside pods.
    """

    def __init__(self, state: ClusterState, demand: CpuDemand, hosts: Sequence[HostUsage] = ()):
        self.state, self.demand = state, demand
        initial = state.records.read(InitialCpuColumns)
        self._initial = initial if initial.demand is demand else InitialCpuColumns()
        tops, inverse = np.unique(pod_top_owners(state)[len(self._initial.rows) :], return_inverse=True)
        keys = (state.owners[top].full_key if top != NO_OWNER else None for top in tops.tolist())
        rows = [demand.rows_by_full_key.get(key, NO_ROW) for key in keys]
        # (pods,) rows of ``demand``
        self.rows: NDArray[np.int64] = np.append(self._initial.rows, np.array(rows, np.int64)[inverse])
        self.weight = state.template_requests[:, CPU].clip(min=MIN_WEIGHT)[state.pod_template].astype(float)
        self.host = host_usage(state, hosts)[:, 0]
        self.capacity = np.array([_capacity_milli(node) for node in state.nodes], float)
        self._is_shared = np.append(demand.shares_work, False)[self.rows]

    @cached_property
    def limit(self) -> NDArray[np.float64]:
        """The most CPU that each pod can use before a container is throttled, or inf."""
        first = len(self._initial.limit)
        indices, samples, inverse = np.unique(self.state.pod_template[first:], return_index=True, return_inverse=True)
        known, templates, limits = self.demand.known_limits, self.state.templates, []
        for key in zip(indices.tolist(), self.rows[first + samples].tolist(), strict=True):
            index, row = key
            template, limit = known.get(key, (None, 0.0))
            if template is not templates[index]:
                shares = self.demand.entries[row].container_shares if row != NO_ROW else {}
                limit = usable_cpu_milli(templates[index], shares)
                known[key] = templates[index], limit
            limits.append(limit)
        return np.append(self._initial.limit, np.array(limits, float)[inverse])

    @cached_property
    def usable(self) -> NDArray[np.float64]:
        """The most CPU that each pod can use by its ``limit`` and, if its demand is known, by its processes."""
        return np.minimum(self.limit, np.append(self.demand.process_milli, np.inf)[self.rows])

    @cached_property
    def unshared_milli(self) -> NDArray[np.float64]:
        """The usage of each pod that does not share work, before load factors. It is NaN for all others."""
        usage, measured = PodUsage(self.demand.configured), self.state.cluster.measured
        first = len(self._initial.unshared_milli)
        used_milli = np.append(self._initial.unshared_milli, np.full(len(self.rows) - first, np.nan))
        if self.demand.configured or measured.pods or measured.workloads or measured.table:
            for pod in (first + np.flatnonzero(~self._is_shared[first:])).tolist():
                used_milli[pod] = usage.cpu_milli(self.state, pod)
        return used_milli

    @cached_property
    def _own_milli(self) -> NDArray[np.float64]:
        """Like ``unshared_milli``, but also with the usage of each hot pod."""
        own = self.unshared_milli.copy()
        is_active = self.state.pod_active
        for row, entry in enumerate(self.demand.entries):
            if entry.pod_milli:
                for pod, milli in self._match_measured_pods(entry, np.flatnonzero(self.rows == row), is_active):
                    own[pod] = milli
        return own

    def _match_measured_pods(
        self, entry: WorkloadDemand, pods: NDArray[np.intp], is_active: NDArray[np.bool_]
    ) -> Iterator[tuple[int, float]]:
        """Yield those of *pods* that stand for a measured pod of *entry*, each with its usage.

        A pod stands for its namesake. Other active pods take over from the measured ones that are gone, busiest first.
        """
        vacant, unmeasured = set(entry.concurrent_pods), []
        for pod in pods.tolist():
            key = self.state.pod_key(pod)
            if key in entry.pod_milli:
                yield pod, entry.pod_milli[key]
                if is_active[pod]:
                    vacant.discard(key)
            elif is_active[pod]:
                unmeasured.append(pod)
        yield from zip(unmeasured, sorted((entry.pod_milli[key] for key in vacant), reverse=True), strict=False)

    @cached_property
    def used(self) -> NDArray[np.float64]:
        """The CPU that each pod uses within its limit while its workload has all its replicas; 0 if it is unknown."""
        entries = self.demand.entries
        dilution = [e.pods / e.workload.replicas if e.shares_work and e.workload.replicas else 1.0 for e in entries]
        scales = np.where(self.demand.factors == 1.0, 1.0, self.demand.factors * np.array(dilution))
        own = pod_usage(self.state, self.demand.configured)[:, 0]
        return np.minimum(own * np.append(scales, 1.0)[self.rows], self.usable)

    def with_nodes(self, nodes: Sequence[Node]) -> CpuModel:
        """Return a copy with further *nodes*, which get the next rows and have no usage outside pods."""
        extended = copy.copy(self)
        extended.capacity = np.append(self.capacity, [_capacity_milli(node) for node in nodes])
        extended.host = np.append(self.host, np.zeros(len(nodes)))
        return extended

    def wanted_milli(
        self, serving: NDArray[np.bool_], factors: NDArray | float = 1.0, *, if_serving: bool = False
    ) -> NDArray[np.float64]:
        """Return what each pod would use without limits if the pods *serving* do the work; NaN where it is unknown.

        *factors* multiplies the demand of each workload. With *if_serving*, the other replicas get as much as those.
        """
        demand = self.demand
        counts = np.bincount(self.rows[serving & self._is_shared], minlength=len(demand))
        spread = np.append(demand.cpu_milli * factors / np.maximum(counts, 1), 0.0)[self.rows]
        spread = spread if if_serving else spread * serving
        scales = demand.pod_scales * demand.factors * factors
        return np.where(self._is_shared, spread, self._own_milli * np.append(scales, 1.0)[self.rows])

    def with_hot_pods(
        self, wanted_milli: NDArray[np.float64], serving: NDArray[np.bool_], factors: NDArray | float = 1.0
    ) -> NDArray[np.float64]:
        """Raise *wanted_milli* to the measured usage of each hot pod that is *serving*, times *factors*."""
        demand = self.demand
        if not demand.has_hot_pods.any():
            return wanted_milli
        own_milli = self._own_milli * np.append(demand.pod_scales * demand.factors * factors, 1.0)[self.rows]
        return np.where(self._is_shared & serving, np.fmax(wanted_milli, own_milli), wanted_milli)

    def find_supply(
        self,
        wanted_milli: NDArray[np.float64],
        nodes: NDArray[np.integer],
        running: NDArray[np.bool_],
        serving: NDArray[np.bool_],
        is_routed: NDArray[np.bool_] | None = None,
    ) -> CpuSupply:
        """Compare what the *serving* pods of each workload want with what they can get on their *nodes*.

        All *running* pods use CPU. A pod that *is_routed* cannot leave its requests to a replica with CPU to spare.
        """
        pods = np.flatnonzero(running)
        takes_work = serving[pods] & (self.rows[pods] != NO_ROW)
        on_node = self._share_nodes(pods, nodes[pods], np.minimum(wanted_milli, self.usable)[pods], takes_work)
        pods = pods[takes_work]
        supply = self._sum_by_workload(pods, wanted_milli[pods], on_node)
        if is_routed is None:
            return supply
        worst, saturation = np.zeros(len(self.demand)), wanted_milli[pods] / np.minimum(on_node, self.usable[pods])
        np.maximum.at(worst, self.rows[pods], saturation * is_routed[pods])
        usable_milli = np.divide(supply.demand_milli, worst, out=np.full(len(worst), np.inf), where=worst > 0)
        return replace(supply, available_milli=np.minimum(supply.available_milli, usable_milli.round(6)))

    def _share_nodes(self, pods: NDArray, nodes: NDArray, used: NDArray, takes_work: NDArray) -> NDArray[np.float64]:
        """Return the CPU that each of *pods* that *takes_work* could get without a limit.

        All *pods* run on *nodes* and have *used* so much. The replicas of one workload on a node split its idle CPU.
        """
        weight, count = self.weight[pods], len(self.capacity)
        idle = self.capacity - self.host - np.bincount(nodes, used, count)
        granted = used.copy()
        for node in np.flatnonzero(idle < 0).tolist():
            here = np.flatnonzero(nodes == node)
            demands, weights = np.append(used[here], self.host[node]), np.append(weight[here], HOST_WEIGHT)
            granted[here] = fair_shares(self.capacity[node], demands, weights)[:-1]
        guaranteed = self.capacity / (np.bincount(nodes, weight, count) + HOST_WEIGHT)
        pods, nodes, granted, weight = pods[takes_work], nodes[takes_work], granted[takes_work], weight[takes_work]
        _, group, siblings = np.unique(self.rows[pods] * count + nodes, return_inverse=True, return_counts=True)
        return np.maximum(granted + np.maximum(idle, 0)[nodes] / siblings[group], guaranteed[nodes] * weight)

    def _sum_by_workload(self, pods: NDArray, wanted: NDArray, on_node: NDArray) -> CpuSupply:
        """Aggregate what the serving *pods* have *wanted*, and what they can get *on_node* and within their limits."""
        rows, count, limit = self.rows[pods], len(self.demand), self.usable[pods]
        available = np.minimum(on_node, limit)
        is_shared = self._is_shared[pods] & ~self.demand.has_hot_pods[rows]
        unshared = np.flatnonzero(~is_shared)
        order = unshared[np.argsort(wanted[unshared] / available[unshared], kind="stable")]
        worst = np.zeros(count, np.intp)
        worst[rows[order]] = order  # The last pod written for a row is its most saturated one.
        counts = is_shared | (worst[rows] == np.arange(len(pods)))
        is_starved = counts & (on_node < np.minimum(wanted, limit))
        allowed = np.minimum(on_node, self.limit[pods])
        idle = np.subtract(allowed, available, out=np.zeros(len(pods)), where=allowed > available)  # both may be inf
        return CpuSupply(
            demand_milli=np.bincount(rows[counts], wanted[counts], count).astype(float),
            available_milli=np.bincount(rows[counts], available[counts], count).astype(float),
            pods=np.bincount(rows, minlength=count),
            is_node_bound=np.bincount(rows[is_starved], minlength=count) > 0,
            is_below_limit=np.bincount(rows[counts & (on_node < limit)], minlength=count) > 0,
            idle_milli=np.bincount(rows[counts], idle[counts], count).astype(float),
        )


def build_cpu_model(state: ClusterState, model: Model) -> CpuModel:
    """Build the CPU model of *state* with the usage in *model*, or else the measured one."""
    return CpuModel(state, get_demand(state, model.usage), model.host_usage)


def keep_initial_cpu_columns(state: ClusterState, model: Model) -> None:
    """Store the parts of the CPU model of *state* that stay valid for its copies."""
    if get_demand(state, model.usage):
        cpu = build_cpu_model(state, model)
        state.records.store(InitialCpuColumns(cpu.demand, cpu.rows, cpu.limit, cpu.unshared_milli))


def _capacity_milli(node: Node) -> float:
    return node.capacity.get("cpu", node.allocatable.get("cpu", 0)) or np.inf
