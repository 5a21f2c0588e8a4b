"""Derive HPA inputs: the Model's request rate over time, and the load that it or the CPU demand puts on a workload."""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np
from msgspec import Struct, structs
from numpy.typing import NDArray

from gxsim.kube.controllers.hpa.steady_state import container_share, watched_bytes
from gxsim.kube.demand.containers import long_running_containers, total_request
from gxsim.kube.demand.supply import NO_ROW, CpuModel
from gxsim.kube.demand.visit_cpu import MeasuredVisits, VisitCpu, derive_visit_cpu
from gxsim.kube.demand.workloads import CpuDemand, WatchedMemory, WorkloadDemand, get_demand
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.kube.state.ownership import active_pods_of, live_owners
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.k8s.cluster import SCALABLE_KINDS, Service
from gxsim.model.k8s.hpa import RESOURCE_SOURCES, UTILIZATION, HorizontalPodAutoscaler, HpaMetric
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.call_tree import PathCall
from gxsim.model.spec.model import Model
from gxsim.model.spec.rates import (
    calls_by_step,
    has_changing_rate,
    profile_changes_s,
    rate_change_times_s,
    request_rates,
    trace_request_times_s,
    visits_by_step,
)
from gxsim.model.spec.request_paths import DAY_S, Station, build_placeholder_station
from gxsim.model.spec.users import Population, Trace
from gxsim.util.kernels.intervals import at
from gxsim.util.units import counted, human_duration, listed

METRIC_RESOLUTION_S = 15.0  # Window for turning a trace into a rate: --metric-resolution in metrics-server's manifests.
MAX_LOOKAHEAD_CHANGES = 100  # Number of rate changes to look ahead at once.
CONSTANT_MEMORY = "memory per pod is constant"
NO_REQUEST = "a container has no CPU request, so Kubernetes cannot compute utilization either"


@dataclass(frozen=True, slots=True, kw_only=True)
class ServiceLoad:
    """A Service on a request path, with its ``visits`` per user request and the mean times of a visit."""

    service: Service
    station: Station
    visits: float
    service_time_s: float
    cpu_time_s: float | None
    is_cpu_configured: bool

    @property
    def max_rate(self) -> float:
        """The maximum visits per second that the workers of one pod can serve."""
        return self.station.servers / self.service_time_s


@dataclass(frozen=True, slots=True, eq=False)
class ReplayedDemand:
    """The millicores that a workload needs from each of the simulation times ``times_s`` on.

    In a replay it drives the workload's HPA in place of the request rate, and so has the methods of ``ConfiguredLoad``.
    """

    times_s: NDArray[np.float64]
    total_milli: NDArray[np.float64]

    def rates(self, times_s: NDArray) -> NDArray:
        return at(self.times_s, self.total_milli, times_s, blank=self.total_milli[0])

    def changes_after(self, now: float) -> tuple[NDArray, float]:
        first = int(np.searchsorted(self.times_s, now, side="right"))
        past = first + MAX_LOOKAHEAD_CHANGES
        return self.times_s[first:past], float(self.times_s[past]) if past < len(self.times_s) else math.inf


class WorkloadLoad(Struct, frozen=True, kw_only=True):
    """The load on an HPA's target workload ``owner``.

    ``steps`` lists the Services that route to its pods. ``known`` pairs each metric that can be derived from the
    request rate with its visits per user request. ``unknown`` explains why each other metric cannot. ``cpu_source``
    describes how the CPU usage was obtained. If no request path reaches the workload, its ``demand`` is constant and
    amounts to ``constant_milli``, unless it is ``replayed``. Otherwise each pod adds ``base_milli`` to the CPU of its
    requests, and all share the ``unexplained_milli``. The ``memory`` of each pod is constant.
    """

    owner: int = NO_OWNER
    steps: tuple[ServiceLoad, ...] = ()
    known: tuple[tuple[HpaMetric, float], ...] = ()
    unknown: tuple[str, ...] = ()
    cpu_source: str = ""
    demand: WorkloadDemand | None = None
    constant_milli: float | None = None
    base_milli: float = 0.0
    unexplained_milli: float = 0.0
    replayed: ReplayedDemand | None = None
    memory: WatchedMemory | None = None


class _WorkloadCosts(NamedTuple):
    """The ``VisitCpu`` of one workload. ``unexplained_milli`` is that of all its pods together."""

    visit_s: Mapping[str, float] = {}
    base_milli: float = 0.0
    unexplained_milli: float = 0.0


class ConfiguredLoad:
    """The request rate of all populations in *model*. Simulation time 0 is the Unix time *began_unix_s*."""

    def __init__(self, model: Model, began_unix_s: float):
        self.model, self.clock_s, self.visits = model, began_unix_s % DAY_S, visits_by_step(model)
        self._calls = calls_by_step(model)
        self.populations = [_with_rates(population) for population in model.populations]
        self._traces = [
            (rate_change_times_s(population), np.array(trace.rates) * trace.speed)
            for population in self.populations
            if (trace := population.trace)
        ]
        self._changes_s = np.unique(np.concatenate([[], *map(rate_change_times_s, self.populations)]))
        self.varies = has_changing_rate(model)
        self._visit_cpu: tuple[CpuDemand, CpuModel, VisitCpu] | None = None
        self._hpas: Sequence[HorizontalPodAutoscaler] = ()
        self._hpas_by_target = Counter[tuple[str, ...]]()

    def rates(self, times_s: NDArray) -> NDArray:
        """Return the total requests per second at each of *times_s*."""
        configured = (
            request_rates(population, times_s, self.clock_s) for population in self.populations if not population.trace
        )
        return sum([*configured, *(at(*trace, times_s, blank=0.0) for trace in self._traces)], np.zeros(len(times_s)))

    def changes_after(self, now: float) -> tuple[NDArray, float]:
        """Return the times within a day of *now* at which the request rate changes, and when to look again.

        Until that second result, which may be inf, the rate takes only its current value and those at the listed times.
        """
        end_s, first = now + DAY_S, int(np.searchsorted(self._changes_s, now, side="right"))
        once = self._changes_s[first : first + MAX_LOOKAHEAD_CHANGES + 1]
        daily = [profile_changes_s(population, self.clock_s, now, end_s + 1.0) for population in self.populations]
        times_s = np.unique(np.concatenate([once[once <= end_s], *daily]))
        times_s = times_s[times_s > now]
        if len(times_s) > MAX_LOOKAHEAD_CHANGES:
            return times_s[:MAX_LOOKAHEAD_CHANGES], float(times_s[MAX_LOOKAHEAD_CHANGES])
        if len(once) and once[0] <= end_s:  # Later days differ from this one.
            return times_s, end_s
        return times_s, float(once[0]) if len(once) else math.inf

    def workload_load(self, state: ClusterState, hpa: HorizontalPodAutoscaler, owner: int) -> WorkloadLoad:
        """Return the load on the target of *hpa*, which is in the row *owner*."""
        if problem := self._hpa_problem(state, hpa, owner):
            return WorkloadLoad(unknown=(problem,))
        pods = active_pods_of(state, owner)
        template = state.template_of(pods[-1]) if len(pods) else state.owners[owner].template
        memory = get_demand(state, self.model.usage).memory.get(state.owners[owner].key)
        on_memory = [(metric, 0.0) for metric in hpa.metrics if watched_bytes(memory, template, metric)]
        others = tuple(metric for metric in hpa.metrics if not watched_bytes(memory, template, metric))
        # As the only metric, memory also counts as unknown: it then scales up, but never down.
        load = self._varying_load(state, replace(hpa, metrics=others or hpa.metrics), owner, template)
        if not on_memory:
            return load
        source = f"{load.cpu_source}; {CONSTANT_MEMORY}" if load.known and load.cpu_source else CONSTANT_MEMORY
        return structs.replace(load, known=(*load.known, *on_memory), memory=memory, cpu_source=source)

    def _varying_load(
        self, state: ClusterState, hpa: HorizontalPodAutoscaler, owner: int, template: PodTemplate
    ) -> WorkloadLoad:
        """Return the load for the metrics of *hpa* that follow requests or CPU demand."""
        demand, key = get_demand(state, self.model.usage), state.owners[owner].key
        entry, factor = demand.entries[demand.rows[key]] if key in demand.rows else None, demand.load.factor(key)
        if entry and entry.series and (start_unix_s := state.cluster.measured.replay_start_unix_s) is not None:
            series = demand.loaded_series(demand.rows[key])
            replayed = ReplayedDemand(series.times_s - start_unix_s, series.total_milli)
            load = _constant_load(hpa, owner, entry, template, factor)
            return structs.replace(load, constant_milli=None, replayed=replayed, cpu_source="its usage is replayed")
        services = self._find_services(state, template)
        if entry and not services:
            return _constant_load(hpa, owner, entry, template, float(demand.factors[demand.rows[key]]))
        costs = self._find_costs(state, demand, demand.rows[key]) if entry else _WorkloadCosts()
        steps = tuple(self._service_load(state, service, costs.visit_s.get(service.key, 0.0)) for service in services)
        cpu_source = self._describe_cpu(steps, entry, costs)
        known, unknown = [], []
        for metric in hpa.metrics:
            visits = self._metric_visits(state, metric, steps)
            problem = _cpu_problem(metric, steps, template) if metric.is_cpu else _rate_problem(metric, visits)
            if problem:
                unknown.append(problem)
            else:
                known.append((metric, visits * factor))
        return WorkloadLoad(
            owner=owner,
            steps=tuple(replace(step, visits=step.visits * factor) for step in steps),
            known=tuple(known),
            unknown=tuple(unknown),
            base_milli=costs.base_milli,
            unexplained_milli=costs.unexplained_milli,
            cpu_source=cpu_source if any(metric.is_cpu for metric, _ in known) else "",
        )

    def measure_visit_cpu(
        self,
        cpu: CpuModel,
        running: NDArray[np.bool_],
        endpoints: Mapping[str, NDArray[np.int64]],
        calls: Mapping[str, Sequence[tuple[PathCall, float]]],
        load_factor: float = 1.0,
    ) -> VisitCpu:
        """Derive the CPU times that the Model omits from the usage of the *endpoints* of each Service.

        *calls* counts its calls per user request. Usage belongs to the rate before *load_factor* and changes of load.
        """
        measured = {}
        has_rate = not any(population.users for population in self.populations)
        for name, pods in endpoints.items() if has_rate else ():
            entry = next((cpu.demand.entries[row] for row in cpu.rows[pods].tolist() if row != NO_ROW), None)
            if entry is None:
                continue
            rate, station = self.baseline_rate(at_start=entry.is_measured), self.model.find_station(name)
            rate /= load_factor * (cpu.state.cluster.load.steps.get(name) or 1.0)
            unknown_visits = known_s = 0.0
            for call, count in calls[name]:
                if cpu_s := station.configured_cpu_s(call) if station else call.cpu_time_s:
                    known_s += count * cpu_s
                else:
                    unknown_visits += count
            base_cores = station.base_cpu_milli / 1000 if station and station.base_cpu_milli is not None else None
            measured[name] = MeasuredVisits(pods, rate * unknown_visits, rate * known_s, base_cores)
        return derive_visit_cpu(cpu, running, measured)

    def _hpa_problem(self, state: ClusterState, hpa: HorizontalPodAutoscaler, owner: int) -> str:
        """Explain why none of the HPA's metrics can be simulated, or return an empty string if some may be."""
        if owner == NO_OWNER or hpa.target[0] not in SCALABLE_KINDS:
            return "its target is not in the input"
        if self._count_hpas(state.cluster.autoscalers)[hpa.target] > 1:
            return "another HPA has the same target, so Kubernetes would not scale it either"  # AmbiguousSelector
        if hpa.failure:
            return "its status says that it cannot scale"
        if not hpa.metrics:
            return "it has no valid autoscaling/v2 metrics"
        without = [population.name for population in self.populations if not (population.rate or population.trace)]
        return f"no request rate is configured for {listed(without)}" if without else ""

    def _count_hpas(self, hpas: Sequence[HorizontalPodAutoscaler]) -> Counter[tuple[str, ...]]:
        """Count *hpas* by target, once for all of them."""
        if hpas is not self._hpas:
            self._hpas, self._hpas_by_target = hpas, Counter(hpa.target for hpa in hpas)
        return self._hpas_by_target

    def _find_services(self, state: ClusterState, template: PodTemplate) -> list[Service]:
        """List the Services that route requests to pods of *template*. At a constant rate, they need a station."""
        services = []
        for service in state.cluster.services if self.populations else ():
            is_called = self.visits.get(service.key) and service.reaches(template)
            if is_called and (self.varies or self.model.find_station(service.key)):
                services.append(service)
        return services

    def _find_costs(self, state: ClusterState, demand: CpuDemand, row: int) -> _WorkloadCosts:
        """Return the mean of ``measure_visit_cpu`` over the initial pods of the workload in *row* of *demand*."""
        if self._visit_cpu is None or self._visit_cpu[0] is not demand or row not in self._visit_cpu[1].rows:
            cpu, is_initial = CpuModel(state, demand), ~(state.pod_created_s > 0)
            is_initial |= ~np.isin(cpu.rows, cpu.rows[is_initial])
            called = (service for service in state.cluster.services if self.visits.get(service.key))
            pods = {service.key: np.flatnonzero(is_initial & service_pod_mask(state, service)) for service in called}
            self._visit_cpu = demand, cpu, self.measure_visit_cpu(cpu, is_initial, pods, self._calls)
        _, cpu, costs = self._visit_cpu
        is_member = cpu.rows == row
        if not is_member.any():
            return _WorkloadCosts()
        return _WorkloadCosts(
            visit_s={name: float(times_s[is_member].mean()) for name, times_s in costs.visit_s.items()},
            base_milli=1000 * float(costs.base_cores[is_member].mean()),
            unexplained_milli=float(costs.unexplained_share[is_member].mean() * demand.cpu_milli[row]),
        )

    def _service_load(self, state: ClusterState, service: Service, derived_s: float) -> ServiceLoad:
        station = self.model.find_station(service.key) or build_placeholder_station(service.key)
        calls = [(call, count / self.visits[service.key]) for call, count in self._calls[service.key]]
        is_configured = all(station.configured_cpu_s(call) for call, _ in calls)
        cpu_time_s = sum(
            share * (station.configured_cpu_s(call) or derived_s * call.cpu_weight) for call, share in calls
        )
        return ServiceLoad(
            service=service,
            station=station,
            visits=self._count_visits(state, service.key),
            service_time_s=sum(share * station.visit_time_s(call) for call, share in calls),
            cpu_time_s=cpu_time_s if is_configured or derived_s else None,
            is_cpu_configured=is_configured,
        )

    def _count_visits(self, state: ClusterState, step: str) -> float:
        """Return the visits to *step* per request, less a change of load, which each workload's own factor adds."""
        return self.visits[step] / state.cluster.load.steps.get(step, 1.0)

    def _describe_cpu(self, steps: tuple[ServiceLoad, ...], entry: WorkloadDemand | None, costs: _WorkloadCosts) -> str:
        """Describe the source of the CPU times of *steps*."""
        if entry is None or all(step.is_cpu_configured for step in steps):
            times = listed([human_duration(time_s) for time_s in {step.cpu_time_s or 0.0: None for step in steps}])
            rest = "the rest of its usage is constant" if costs.unexplained_milli else "an idle pod uses none"
            return f"a request uses {times} of CPU according to its station, and {rest}"
        rate = self.baseline_rate(at_start=entry.is_measured) * sum(step.visits for step in steps)
        return f"CPU is proportional to the request rate, based on {_describe(entry)} at {rate:.4g} requests/s"

    def baseline_rate(self, *, at_start: bool) -> float:
        """Return the requests per second without bursts: the daily average, or the initial rate if *at_start*.

        Traces always contribute their initial rate.
        """
        baseline = (
            replace(population, bursts=(), profile=population.profile if at_start else ())
            for population in self.populations
        )
        return sum(float(request_rates(population, np.zeros(1), self.clock_s)[0]) for population in baseline)

    def _metric_visits(self, state: ClusterState, metric: HpaMetric, steps: tuple[ServiceLoad, ...]) -> float:
        """Return how many calls *metric* counts per user request.

        These are the calls to the Services in *steps* that list it as a rate metric. If there are none and the metric
        is not per pod, the calls to all Services that list it count.
        """
        workload_visits = sum(step.visits for step in steps if metric.name in step.station.rate_metrics)
        if workload_visits or metric.is_per_pod:
            return workload_visits
        stations = ((self.model.find_station(step), self._count_visits(state, step)) for step in self.visits)
        return sum(visits for station, visits in stations if station and metric.name in station.rate_metrics)


def find_targets(state: ClusterState) -> list[tuple[HorizontalPodAutoscaler, int]]:
    """Pair each HPA with the owner row of its workload, or with NO_OWNER."""
    owners = ((row, state.owners[row]) for row in reversed(live_owners(state)))
    rows = {owner.workload.full_key: row for row, owner in owners if owner.parent == NO_OWNER}
    return [(hpa, rows.get(hpa.target, NO_OWNER)) for hpa in state.cluster.autoscalers]


def _constant_load(
    hpa: HorizontalPodAutoscaler, owner: int, entry: WorkloadDemand, template: PodTemplate, factor: float
) -> WorkloadLoad:
    """Return the load on a workload whose CPU demand *entry*, times *factor*, does not follow the request rate."""
    known, unknown = list[tuple[HpaMetric, float]](), list[str]()
    for metric in hpa.metrics:
        if not metric.is_cpu:
            unknown.append(f"{metric.name} cannot be derived from CPU usage")
        elif metric.target_type == UTILIZATION and not total_request(template, "cpu", metric.container):
            unknown.append(NO_REQUEST)
        elif not container_share(entry, template, metric):
            unknown.append(f"CPU usage of container {metric.container} is unknown")
        else:
            known.append((metric, 0.0))
    return WorkloadLoad(
        owner=owner,
        known=tuple(known),
        unknown=tuple(unknown),
        cpu_source=f"its CPU demand is constant, based on {_describe(entry)}",
        demand=entry,
        constant_milli=entry.total_milli * factor,
    )


def _describe(entry: WorkloadDemand) -> str:
    return f"{entry.total_milli / max(entry.pods, 1):.0f}m per pod with {counted(entry.pods, 'pod')}"


def _with_rates(population: Population) -> Population:
    """Convert a population's trace of single requests to rates, each averaged over the preceding metric window."""
    if population.trace is None or population.trace.rates:
        return population
    periods, counts = np.unique(trace_request_times_s(population) // METRIC_RESOLUTION_S, return_counts=True)
    by_end = {0.0: 0.0} | dict.fromkeys((periods + 2).tolist(), 0.0)
    by_end |= zip((periods + 1).tolist(), (counts / METRIC_RESOLUTION_S).tolist(), strict=True)
    by_end[0.0] = by_end.get(1.0, 0.0)
    ends = sorted(by_end)
    trace = Trace(times_s=tuple(end * METRIC_RESOLUTION_S for end in ends), rates=tuple(by_end[end] for end in ends))
    return replace(population, trace=trace)


def _cpu_problem(metric: HpaMetric, steps: tuple[ServiceLoad, ...], template: PodTemplate) -> str:
    """Explain why a CPU *metric* cannot be derived from the request rate, or return an empty string."""
    if not steps:
        return "its CPU usage is unknown, and no path in the Model reaches its pods"
    if metric.target_type == UTILIZATION and not total_request(template, "cpu", metric.container):
        return NO_REQUEST
    if not all(step.cpu_time_s for step in steps):
        return "CPU per request is unknown; set cpuTime on its station"
    is_configured = all(step.is_cpu_configured for step in steps)
    if metric.container and not is_configured and len(long_running_containers(template)) > 1:
        return f"CPU usage of container {metric.container} is unknown; set cpuTime on its station"
    return ""


def _rate_problem(metric: HpaMetric, visits: float) -> str:
    """Explain why a non-CPU *metric* cannot be derived from the request rate, or return an empty string."""
    if metric.source in RESOURCE_SOURCES:
        return f"{metric.name} does not depend on the request rate"
    return "" if visits else f"{metric.name} is unknown; if it is a request rate, add it to a station's rateMetrics"
