"""The one calculation of demand and supply: for CPU limits, node CPU, memory, workers, pools and ledger stages.

The meter builds a traffic plan for one instant and uses the closed form of ``paths``. A step without pods in the input
passes on its calls, because dropping them would hide load.
"""

import copy
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple
from weakref import WeakKeyDictionary

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.assumed_load import find_assumed_load
from gxsim.analysis.fit.utilisation.table import NO_POD, Limit, LimitReading, Load, Pods, Utilisation
from gxsim.errors import ScenarioError
from gxsim.kube.demand.containers import find_memory_peaks
from gxsim.kube.demand.load_share import MemoryGrowth, fit_memory_growth
from gxsim.kube.demand.supply import NO_ROW, CpuModel
from gxsim.kube.demand.workloads import CpuDemand, get_demand
from gxsim.kube.state import MEMORY, NO_OWNER, PENDING, ClusterState, pod_top_owner
from gxsim.kube.state.usage import PodUsage, host_usage, max_pod_memory, usable_memory_bytes
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.metrics import WHOLE_POD, MeasuredUsage
from gxsim.model.k8s.node import Node
from gxsim.model.spec.model import Model
from gxsim.model.spec.rates import has_changing_rate, writing_paths
from gxsim.simulation.results.overloads import Basis, Bottleneck, Resource, Shortage, find_hpa
lazy from gxsim.analysis.base.runs.runner import SimulationStart
lazy from gxsim.analysis.fit.utilisation.ledgers import find_ledger_limits
lazy from gxsim.analysis.fit.utilisation.requests import RequestDemand, RequestMeter

TODAY = Load()
_METERS: WeakKeyDictionary[SimulationStart, LoadMeter] = WeakKeyDictionary()


class LoadMeter:
    """Measures the limits of the pods in *state*, wherever they run. It is valid until pods or nodes are added.

    *began_unix_s* is when single samples of usage were taken. A simulated kubelet evicts pods itself, so the memory of
    nodes counts only with *node_memory*.

    Attributes
    ----------
    limits
        The rows of each ``Utilisation``. The first are the CPU of the workloads in ``demand``.
    demand, cpu
        The CPU demand of the workloads at the daily peak, from usage and from requests, and the CPU of their pods.
    requests
        None if the Model has no request rate, or paths that ``gxsim paths`` rejects.
    """

    def __init__(self, model: Model, state: ClusterState, began_unix_s: float = 0.0, *, node_memory: bool = False):
        self.model, self._began_unix_s, self._has_node_memory = model, began_unix_s, node_memory
        self._rate_basis = Basis.ASSUMED_RATE if find_assumed_load(model).requests else Basis.MEASURED_RATE
        self.requests: RequestMeter | None = None
        self._ledgers = self._find_ledgers(state)
        self._read_pods(state, _find_usage(model, state))
        self._list_limits()

    def with_state(self, state: ClusterState) -> LoadMeter:
        """Return the meter for a later copy of the state. It has the same limits, unless workloads have changed."""
        meter, before, after = copy.copy(self), self.state.cluster, state.cluster
        if after.workloads is before.workloads and after.services is before.services:
            meter._read_pods(state, self._usage.demand)
            if meter._count_steps() == self._count_steps():
                meter._use_demand(self.demand)
                return meter
        else:
            meter._read_pods(state, _find_usage(self.model, state))
        meter._list_limits()
        return meter

    def with_nodes(self, nodes: Sequence[Node]) -> LoadMeter:
        """Return a copy with further *nodes*, which get the next rows."""
        meter = copy.copy(self)
        meter.cpu, meter._new_nodes = self.cpu.with_nodes(nodes), (*self._new_nodes, *nodes)
        return meter

    def _find_ledgers(self, state: ClusterState) -> dict[Limit, float]:
        model = self.model
        if not any(ledger.rate or (has_requests(model) and writing_paths(model, ledger)) for ledger in model.ledgers):
            return {}
        return dict(find_ledger_limits(model, state))

    def _read_pods(self, state: ClusterState, usage: CpuDemand) -> None:
        self.state, self._usage = state, CpuModel(state, usage, self.model.host_usage)
        self._new_nodes: tuple[Node, ...] = ()
        if has_requests(self.model) and state.nodes:
            try:
                self.requests = RequestMeter(self.model, self._usage, self._began_unix_s, self.requests)
            except ScenarioError:  # ``find_gap_notes`` reports the path
                self.requests = None

    def _count_steps(self) -> int:
        return len(self.requests.measured_pods) if self.requests else 0

    def _list_limits(self) -> None:
        demand, configured = self.requests.build_peak_demand() if self.requests else (self._usage.demand, set())
        self.memory_growths = fit_memory_growths(self.usage, self.state.cluster.measured)
        self._use_demand(demand)
        self._containers = tuple(find_growing_containers(self.cpu, self.memory_growths))
        workloads = []
        for row, entry in enumerate(demand.entries):
            basis = self._rate_basis if row in configured else Basis.of_usage(is_measured=entry.is_measured)
            workloads.append(Limit(ObjectRef(*entry.workload.full_key), Resource.CPU_LIMIT, "", basis))
        self.limits: tuple[Limit, ...] = (
            *workloads,
            *(container.limit for container in self._containers),
            *(self.requests.list_limits(self._rate_basis) if self.requests else ()),
            *self._ledgers,
            *(limit._replace(resource=Resource.NODE_MEMORY) for limit in workloads if self._has_node_memory),
        )

    def _use_demand(self, demand: CpuDemand) -> None:
        self.demand, self.cpu, self._node_memory = demand, self._usage, None
        if demand is not self._usage.demand:
            self.cpu = CpuModel(self.state, demand, self.model.host_usage)
        if self._has_node_memory:
            follows = np.array([entry.follows_load for entry in demand.entries], bool)
            self._node_memory = NodeMemoryLimits(self.cpu, self.model, self.memory_growths, follows)

    # ---- what is known

    @property
    def usage(self) -> CpuDemand:
        """The demand from usage alone. Its rows are the first of ``demand``."""
        return self._usage.demand

    @property
    def unknown_steps(self) -> list[str]:
        """The steps of request paths whose workers are unknown."""
        return self.requests.unknown_steps if self.requests else []

    @property
    def knows_workers(self) -> bool:
        return self.requests is not None and not self.unknown_steps

    @property
    def knows_pools(self) -> bool:
        stops = self.requests.topology.stops if self.requests else ()
        return any(stop.station.pool or stop.station.max_connections for stop in stops)

    # ---- measuring

    def measure(self, pods: Pods, load: Load = TODAY) -> Utilisation:
        """Return the demand and supply of every limit if *pods* carry *load*."""
        return self.measure_pods(pods, load)[0]

    def measure_pods(self, pods: Pods, load: Load = TODAY) -> tuple[Utilisation, NDArray[np.float64]]:
        """Like ``measure``, but also return the millicores that each pod needs."""
        running = pods.running & (pods.nodes != PENDING)
        pods = pods._replace(running=running, serving=pods.serving & running)
        routed = self.requests.measure(self.cpu, pods, load, self._new_nodes) if self.requests else None
        wanted_milli, is_routed = self._find_wanted_milli(pods, load, routed)
        readings = [
            *measure_containers(self._containers, self.cpu, pods.serving, wanted_milli),
            *(routed.readings if routed else ()),
            *self._measure_ledgers(load, routed),
            *(self._node_memory.measure(pods, self._new_nodes, wanted_milli) if self._node_memory else ()),
        ]
        supply = self.cpu.find_supply(wanted_milli, pods.nodes, pods.running, pods.serving, is_routed)
        return Utilisation(self.limits, supply, readings, routed.stopped_paths if routed else frozenset()), wanted_milli

    def _find_wanted_milli(
        self, pods: Pods, load: Load, routed: RequestDemand | None
    ) -> tuple[NDArray[np.float64], NDArray[np.bool_] | None]:
        """Return the CPU that each pod needs, and a mask of those whose requests decide that.

        Pods of unknown usage need their requests. In a replay, a recorded series outranks the request rate.
        """
        usage = self._usage
        factors = np.broadcast_to(load.usage, len(self.demand))[: len(usage.demand)]
        shared = factors if load.pod_shares is None else factors * load.pod_shares[: len(factors)]
        wanted, is_routed = usage.wanted_milli(pods.serving, shared), None
        if routed and self.requests:
            costs, is_routed = self.requests.costs, ~np.isnan(routed.cpu_milli)
            if self.state.cluster.is_replay:
                is_routed &= np.array([*(entry.series is None for entry in usage.demand.entries), True])[usage.rows]
            other_milli = 1000 * costs.base_cores + costs.unexplained_share * np.fmax(wanted, 0.0)
            wanted = np.where(is_routed, routed.cpu_milli + other_milli, wanted)
        wanted = usage.with_hot_pods(wanted, pods.serving, factors)
        return np.where(np.isnan(wanted), usage.weight, wanted), is_routed

    def _measure_ledgers(self, load: Load, routed: RequestDemand | None) -> Iterator[LimitReading]:
        ledgers = {ledger.name: ledger for ledger in self.model.ledgers}
        for limit, max_rate in self._ledgers.items():
            ledger = ledgers[limit.object.name]
            rate = (ledger.rate or 0.0) * load.ledgers.get(ledger.name, 1.0)
            for path in writing_paths(self.model, ledger):
                if routed and path.name not in routed.stopped_paths:
                    rate += routed.rate * path.share * load.paths.get(path.name, 1.0) * ledger.share
            yield LimitReading(rate, max_rate, 1)

    # ---- explaining

    def find_workload(self, utilisation: Utilisation, row: int) -> Workload | None:
        """Return the workload whose pod is the busiest in *row*. An edge proxy and a channel have none."""
        if row < len(self.demand):
            return self.demand.entries[row].workload
        pod = utilisation.readings[row - len(self.demand)].busiest_pod
        owner = NO_OWNER if pod == NO_POD else pod_top_owner(self.state, pod)
        return None if owner == NO_OWNER else self.state.owners[owner].workload

    def explain(self, utilisation: Utilisation, row: int, bottleneck: Bottleneck | None = None) -> Shortage:
        """Describe the shortage in *row*. *bottleneck* is what keeps its workload from getting more pods, if known."""
        limit, workload = utilisation.limit(row), self.find_workload(utilisation, row)
        is_node_bound = limit.resource.is_cpu and utilisation.cpu.is_node_bound[row]
        entry = self.demand.entries[row] if limit.resource.is_cpu else None
        is_undecided = False
        if entry and limit.resource is Resource.PROCESSES and not entry.process_limit.is_known:
            is_undecided = bool(utilisation.demand[row] <= utilisation.supply[row] + utilisation.cpu.idle_milli[row])
        return Shortage(
            object=limit.object,
            resource=limit.resource,
            bottleneck=bottleneck or (Bottleneck.BUSY_NODES if is_node_bound else Bottleneck.CPU_LIMIT),
            place=limit.place,
            workload=workload,
            hpa=find_hpa(self.state.cluster, workload) if workload else None,
            shares_work=entry is None or entry.shares_work,
            has_hot_pods=entry is not None and entry.has_hot_pods,
            basis=limit.basis,
            has_unknown_processes=is_undecided,
        )


def _find_usage(model: Model, state: ClusterState) -> CpuDemand:
    """Return the demand from usage. A replay starts from its mean, which factors then turn into each sample."""
    demand = get_demand(state, model.usage)
    return demand.averaged() if state.cluster.is_replay else demand


def has_requests(model: Model) -> bool:
    """Return True if *model* sends requests along a path at a known rate."""
    return any(users.rate or users.trace for users in model.populations) and any(path.share for path in model.paths)


def has_load(model: Model, state: ClusterState) -> bool:
    """Return True if usage or a rate is known, so that a meter may have limits."""
    return has_requests(model) or any(ledger.rate for ledger in model.ledgers) or bool(get_demand(state, model.usage))


def get_meter(start: SimulationStart) -> LoadMeter:
    """Return the meter of the initial state of *start*. All its runs share it, through ``with_state``.

    No failure adds writes or lowers the limit of a ledger, so that limit is computed only if the load changes.
    """
    if start not in _METERS:
        case, model = start.case, start.case.model
        if not (case.cluster.load or has_changing_rate(model)):
            model = replace(model, ledgers=())
        _METERS[start] = LoadMeter(model, start.state, case.began_unix_s)
    return _METERS[start]


def find_ready_pods(state: ClusterState) -> Pods:
    """Return the pods of *state* where they are. Those that are Ready serve."""
    running = state.pod_active & np.append(state.node_down == 0, False)[state.pod_node]
    return Pods(state.pod_node, running, running & state.pod_ready, np.flatnonzero(state.node_down).tolist())


def fit_memory_growths(demand: CpuDemand, measured: MeasuredUsage) -> dict[int, MemoryGrowth]:
    """Return how memory follows load, for the rows of *demand* whose series can tell."""
    growths = demand.known_growths
    for row, entry in enumerate(demand.entries):
        if entry.series and row not in growths:
            growths[row] = fit_memory_growth(measured.table[entry.workload.key])
    return {row: growth for row, growth in growths.items() if growth}


class GrowingContainer(NamedTuple):
    """A container of the workload in ``row`` of the demand, whose memory grows once its pod needs ``busy_milli``."""

    limit: Limit
    row: int
    peak_bytes: float
    limit_bytes: float
    bytes_per_milli: float
    busy_milli: float


def find_growing_containers(cpu: CpuModel, growths: Mapping[int, MemoryGrowth]) -> Iterator[GrowingContainer]:
    """Yield the containers with a memory limit among *growths*. A peak above it is a crash, not a matter of load."""
    state = cpu.state
    for row, growth in growths.items():
        if not (growth.bytes_per_milli and len(pods := np.flatnonzero(cpu.rows == row))):
            continue
        workload, template = cpu.demand.entries[row].workload, state.template_of(pods[-1])
        for name, peak in find_memory_peaks(state.cluster.measured.table[workload.key], template).items():
            slope = growth.bytes_per_milli.get(WHOLE_POD if peak.is_assumed else name)
            if slope and peak.limit_bytes < np.inf:
                limit = Limit(ObjectRef(*workload.full_key), Resource.MEMORY_LIMIT, name, Basis.MEASURED_USAGE)
                peak_bytes = min(peak.peak_bytes, peak.limit_bytes)
                yield GrowingContainer(limit, row, peak_bytes, peak.limit_bytes, slope, growth.busy_milli)


def measure_containers(
    containers: Sequence[GrowingContainer], cpu: CpuModel, serving: NDArray[np.bool_], wanted_milli: NDArray
) -> Iterator[LimitReading]:
    """Yield the memory of each of *containers* in the *serving* pod that needs the most CPU."""
    if not containers:
        return
    pods = np.flatnonzero(serving & (cpu.rows != NO_ROW))
    pods = pods[np.argsort(wanted_milli[pods], kind="stable")]
    counts, busiest = np.bincount(cpu.rows[pods], minlength=len(cpu.demand)), np.zeros(len(cpu.demand), np.intp)
    busiest[cpu.rows[pods]] = pods  # The last pod written for a row is its busiest.
    for container in containers:
        pod, count = int(busiest[container.row]), int(counts[container.row])
        added_bytes = container.bytes_per_milli * max(float(wanted_milli[pod]) - container.busy_milli, 0.0)
        reading = LimitReading(container.peak_bytes + added_bytes, container.limit_bytes, count, pod)
        yield reading if count else LimitReading()


class NodeMemoryLimits:
    """The memory of the nodes, with one limit for each workload of *cpu*. Pods of unknown usage count as 0.

    Each node is charged to the pod that exceeds its request most, among the workloads that *follow* the load.
    """

    def __init__(self, cpu: CpuModel, model: Model, growths: Mapping[int, MemoryGrowth], follows: NDArray[np.bool_]):
        self._cpu, self._state, self._model = cpu, cpu.state, model
        self._growths = {row: growth for row, growth in growths.items() if growth.bytes_per_milli}
        self._follows = np.append(follows, False)[cpu.rows]
        self._usage = PodUsage(model.usage)
        self._peaks_bytes: dict[tuple[int, ...], float] = {}  # by the pods of a node

    @cached_property
    def _max_bytes(self) -> NDArray[np.float64]:
        return np.nan_to_num(max_pod_memory(self._state, self._model.usage))

    @cached_property
    def _usable_bytes(self) -> list[float]:
        host_bytes = host_usage(self._state, self._model.host_usage)[:, 1].tolist()
        return list(map(usable_memory_bytes, self._state.nodes, host_bytes, strict=True))

    def measure(self, pods: Pods, new_nodes: Sequence[Node], wanted_milli: NDArray) -> list[LimitReading]:
        """Return the fullest node of each workload. Series are summed only where the pods' own peaks are too much."""
        state, added_bytes = self._state, self._find_added_bytes(pods.serving, wanted_milli)
        usable_bytes = np.array([*self._usable_bytes, *map(usable_memory_bytes, new_nodes)]).clip(min=1.0)
        max_bytes = self._max_bytes + added_bytes
        used_bytes = np.bincount(pods.nodes[pods.running], max_bytes[pods.running], len(usable_bytes))
        for node in np.flatnonzero(used_bytes > usable_bytes).tolist():
            on_node = np.flatnonzero(pods.running & (pods.nodes == node))
            used_bytes[node] = self._find_peak_bytes(tuple(on_node.tolist())) + added_bytes[on_node].sum()
        candidates = np.flatnonzero(pods.running & self._follows)
        spare_bytes = state.template_requests[state.pod_template[candidates], MEMORY] - max_bytes[candidates]
        candidates = candidates[np.argsort(spare_bytes, kind="stable")]
        nodes, firsts = np.unique(pods.nodes[candidates], return_index=True)
        readings = [LimitReading()] * len(self._cpu.demand)
        for position in np.argsort((used_bytes / usable_bytes)[nodes], kind="stable").tolist():
            node, pod = nodes[position], int(candidates[firsts[position]])
            readings[self._cpu.rows[pod]] = LimitReading(float(used_bytes[node]), float(usable_bytes[node]), 1, pod)
        return readings

    def _find_added_bytes(self, serving: NDArray[np.bool_], wanted_milli: NDArray) -> NDArray[np.float64]:
        """Return what each pod needs beyond its usage, which includes any earlier change of load."""
        added_bytes, loaded_bytes = np.zeros(len(serving)), self._state.cluster.measured.loaded_memory_bytes
        for row, growth in self._growths.items():
            pods = np.flatnonzero(serving & (self._cpu.rows == row))
            counted_bytes = loaded_bytes.get(self._cpu.demand.entries[row].workload.key, {}).get(WHOLE_POD, 0.0)
            extra_bytes = growth.bytes_per_milli.get(WHOLE_POD, 0.0) * (wanted_milli[pods] - growth.busy_milli)
            added_bytes[pods] = np.fmax(extra_bytes - counted_bytes, 0.0)
        return added_bytes

    def _find_peak_bytes(self, pods: tuple[int, ...]) -> float:
        if pods not in self._peaks_bytes:
            self._peaks_bytes[pods] = self._usage.peak_memory_bytes(self._state, pods)
        return self._peaks_bytes[pods]
