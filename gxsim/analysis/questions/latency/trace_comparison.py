"""Compare simulated latency with that of the traces, and find what they cannot tell about a changed cluster."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Annotated, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.questions.scenario.traffic_problems import all_users
from gxsim.kube.demand.containers import cpu_limit_milli
from gxsim.kube.demand.processes import find_pod_process_limit
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.model.base.notes import Note, NoteCode
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.call_tree import USER
from gxsim.model.spec.rates import visits_by_step
from gxsim.model.spec.request_paths import TracedPath
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.workloads import index_workloads
from gxsim.traffic.results.replica_sums import replica_sums, work_done_s
from gxsim.traffic.results.tables import ALL, QUANTILES, PathName, PathRow
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.topology.routes import RouteStop
from gxsim.traffic.traces.untraced_calls import list_untraced_steps
from gxsim.util.nested_fields import list_at

TOLERANCE = 0.25  # between simulated and traced latency, beyond sampling error
MIN_TRACES = 20  # assumed: fewer show neither a rate nor a distribution
MAX_ERROR_SHARE = 0.05  # assumed: with more errors, the traces do not show what successful requests cost
MIN_SLOWDOWN = 1.5  # assumed: of a percentile, for requests to count as degraded
MIN_GROWTH = 1.1  # assumed: of the busy workers, to stand out from the noise between two runs
SIGMAS = 2.0
COMPARED = ("p99", "p50")


class TracedLatencyRow(Row, frozen=True):
    """Latency in the traces, beside the simulated latency of successful requests. Infinite: a queue grows without
    bound.
    """

    path: PathName
    traces: Annotated[int, "Traced requests", "Traces"]
    traced_p50_s: Annotated[float, "p50 latency in the traces"]
    traced_p99_s: Annotated[float, "p99 latency in the traces"]
    today_p50_s: Annotated[float | None, "p50 latency of the unchanged cluster at the traced load"]
    today_p99_s: Annotated[float | None, "p99 latency of the unchanged cluster at the traced load"]
    changed_p50_s: Annotated[
        float | None, "p50 latency after the change, in the slowest phase; empty: no change, or too few requests"
    ]
    changed_p99_s: Annotated[
        float | None, "p99 latency after the change, in the slowest phase; empty: no change, or too few requests"
    ]

    def get_latencies_s(self, percentile: str) -> tuple[float, float | None, float | None]:
        """Return the *percentile*, p50 or p99, as traced, as simulated today, and after the change."""
        if percentile == "p50":
            return self.traced_p50_s, self.today_p50_s, self.changed_p50_s
        return self.traced_p99_s, self.today_p99_s, self.changed_p99_s


TRACED_LATENCY = TableSchema.of(TracedLatencyRow, "traced_latency", given_by=("gxsim paths",))


class LatencyShift(NamedTuple):
    """Two values of one ``percentile`` of all requests. ``to_s`` is inf if the queue grows or none succeeds."""

    percentile: str
    from_s: float
    to_s: float


@dataclass(frozen=True, slots=True, kw_only=True)
class TraceComparison:
    """A comparison of simulated and traced latency.

    Attributes
    ----------
    table
        The table ``traced_latency``.
    is_changed, load_factor
        Whether the question differs from the traced cluster and load, and its rate divided by the traced one.
    mismatch
        From the traced latency to today's simulated one, if they disagree.
    slowdown
        From today's simulated latency to that after the change, if that is much higher.
    error_share
        Of the traced requests. The simulation repeats them as successes.
    untraced_queues
        The steps at which requests wait for a worker before their first span starts, if that can explain the mismatch.
    """

    table: Table[TracedLatencyRow]
    is_changed: bool
    load_factor: float
    mismatch: LatencyShift | None
    slowdown: LatencyShift | None
    error_share: float
    untraced_queues: tuple[str, ...]

    @property
    def total(self) -> TracedLatencyRow:
        """The row for all paths together."""
        return self.table.records()[-1]

    @property
    def serves_traced_load(self) -> bool:
        """True if the simulation of today has enough capacity, whatever its latency."""
        return {self.total.today_p50_s, self.total.today_p99_s}.isdisjoint((None, math.inf))

    @property
    def has_few_traces(self) -> bool:
        return self.total.traces < MIN_TRACES

    @property
    def has_many_errors(self) -> bool:
        return self.error_share > MAX_ERROR_SHARE


def compare_with_traces(
    today: Traffic, today_paths: Table[PathRow], asked: Traffic, asked_paths: Table[PathRow]
) -> TraceComparison:
    """Compare the runs of *today* and of the question *asked*, which may be one. Each has its table ``paths``."""
    paths = [route.path for route in today.plan.routes if isinstance(route.path, TracedPath)]
    traced_s = {path.name: path.latencies_s for path in paths}
    traced_s[ALL] = np.sort(np.concatenate(list(traced_s.values())))
    rows = []
    for path, latencies_s in traced_s.items():
        p50_s, p99_s = np.quantile(latencies_s, [QUANTILES["p50"], QUANTILES["p99"]], method="inverted_cdf").tolist()
        row = TracedLatencyRow(
            path=path,
            traces=len(latencies_s),
            traced_p50_s=p50_s,
            traced_p99_s=p99_s,
            today_p50_s=_highest_latency_s(today_paths, path, "p50"),
            today_p99_s=_highest_latency_s(today_paths, path, "p99"),
            changed_p50_s=None if asked is today else _highest_latency_s(asked_paths, path, "p50"),
            changed_p99_s=None if asked is today else _highest_latency_s(asked_paths, path, "p99"),
        )
        rows.append(row)
    today_rate, asked_rate = (sum(users.rate for users in run.plan.model.populations) for run in (today, asked))
    mismatch = next(find_mismatches(traced_s[ALL], rows[-1]), None)
    is_slower = mismatch is not None and mismatch.from_s < mismatch.to_s < math.inf
    return TraceComparison(
        table=TRACED_LATENCY.build(rows),
        is_changed=asked is not today,
        load_factor=asked_rate / today_rate if today_rate else 1.0,
        mismatch=mismatch,
        slowdown=next(_find_slowdowns(rows[-1]), None),
        error_share=sum(path.error_count for path in paths) / len(traced_s[ALL]),
        untraced_queues=_find_untraced_queues(today, paths) if is_slower else (),
    )


def _find_untraced_queues(today: Traffic, paths: Sequence[TracedPath]) -> tuple[str, ...]:
    """Return the first steps of *paths* whose spans fill all workers but never exceed them, and so show no queue."""
    steps = {path.first_traced_step for path in paths}
    stops = (stop for stop in today.plan.visited_stops if stop.name in steps)
    return tuple(stop.name for stop in stops if stop.station.seen_concurrency == stop.station.servers)


def _highest_latency_s(paths: Table[PathRow], path: str, percentile: str) -> float | None:
    """Return the highest *percentile* of *path* in any phase that has enough requests for a median."""
    users, values_s = all_users(paths), []
    for phase in paths.records():
        if phase.path != path or phase.population not in users:
            continue
        if phase.is_endless(percentile):
            return math.inf
        if phase.p50_s is not None:
            values_s.append(phase.get_quantile_s(percentile)[0] or phase.observed_p99_s or 0.0)
    return max(values_s, default=None)


def find_mismatches(sorted_s: NDArray, total: TracedLatencyRow) -> Iterator[LatencyShift]:
    """Yield the percentiles of today that are far from the confidence interval of the traced latencies *sorted_s*."""
    count = len(sorted_s)
    for name in COMPARED:
        rank = QUANTILES[name] * count
        margin = SIGMAS * math.sqrt(rank * (1 - QUANTILES[name]))  # the rank of a quantile is binomial
        low_s, high_s = sorted_s.take([math.floor(rank - margin), math.ceil(rank + margin)], mode="clip")
        traced_s, today_s, _ = total.get_latencies_s(name)
        simulated_s = today_s or math.inf
        if not (1 - TOLERANCE) * low_s <= simulated_s <= (1 + TOLERANCE) * high_s:
            yield LatencyShift(name, traced_s, simulated_s)


def _find_slowdowns(total: TracedLatencyRow) -> Iterator[LatencyShift]:
    for name in COMPARED:
        _, today_s, changed_s = total.get_latencies_s(name)
        if today_s and changed_s and MIN_SLOWDOWN * today_s <= changed_s < math.inf:
            yield LatencyShift(name, today_s, changed_s)


def find_unproven_steps(asked: Traffic, today: Traffic | None = None) -> dict[str, int]:
    """Return the steps with unknown workers that need more than the traces show, each with the number shown.

    The calls in a pod are about Poisson distributed. A step that is no busier than *today* is known to keep up.
    """
    busy, earlier = _count_busy_workers(asked), _count_busy_workers(today) if today else {}
    unproven = {}
    for index, stop in enumerate(asked.plan.stops):
        mean, seen = busy.get(stop.name, 0.0), stop.station.seen_concurrency
        is_busier = mean > MIN_GROWTH * earlier.get(stop.name, 0.0)
        if is_busier and min(mean + SIGMAS * math.sqrt(mean), _count_pooled_connections(asked, index)) > seen:
            unproven[stop.name] = seen
    return unproven


def _count_pooled_connections(traffic: Traffic, stop_index: int) -> float:
    """Return the connections in all pools that lead to a stop, or inf if any call to it needs none."""
    plan, connections = traffic.plan, dict[str, int]()
    for route in plan.routes:
        for call, called in zip(route.calls, route.stops, strict=True):
            if called != stop_index:
                continue
            if call.caller == USER or not plan.stops[called].station.pool:
                return math.inf
            pool = plan.stops[route.stops[call.caller]]
            connections[pool.name] = pool.station.servers * len(pool.endpoints.replicas.node)
    return sum(connections.values())


def _count_busy_workers(traffic: Traffic) -> Mapping[str, float]:
    """Return the mean busy workers of each step with unknown workers, in its busiest pod and phase."""
    busy = dict[str, float]()
    for index, stop in enumerate(traffic.plan.stops):
        for phase in np.unique(traffic.slots.phase) if stop.station.has_unknown_servers else ():
            slots = np.flatnonzero(traffic.slots.phase == phase)
            _, alive_s = replica_sums(traffic, index, slots)
            busy_s = work_done_s(traffic, index, slots, taken=stop.station.holds)
            busy[stop.name] = float((busy_s[alive_s > 0] / alive_s[alive_s > 0]).max(initial=busy.get(stop.name, 0.0)))
    return busy


def find_unmeasured_stops(traffic: Traffic) -> list[RouteStop]:
    """Return the running steps that spans show, but that have no CPU time."""
    untraced = list_untraced_steps(traffic.plan.model)
    return [stop for stop in _list_stops_without_cpu(traffic) if stop.name not in untraced]


def _list_stops_without_cpu(traffic: Traffic) -> list[RouteStop]:
    stops = traffic.plan.visited_stops
    return [stop for stop in stops if len(stop.endpoints.replicas.node) and not stop.is_pool and stop.cpu is None]


def find_unmeasured_dependencies(
    asked: Traffic, state: ClusterState, today: Traffic, today_state: ClusterState
) -> list[str]:
    """Return the dependencies with neither spans nor usage that get more calls than *today*, or have other pods."""
    untraced = list_untraced_steps(asked.plan.model)
    stops = [stop for stop in _list_stops_without_cpu(asked) if stop.name in untraced]
    earlier, names = {stop.name: stop for stop in today.plan.stops}, []
    for stop in stops:  # one that had no calls today is busier
        is_busier = _find_peak_call_rate(asked, stop.name) > (1 + 1e-6) * _find_peak_call_rate(today, stop.name)
        if is_busier or _describe_pods(stop, state) != _describe_pods(earlier[stop.name], today_state):
            names.append(stop.name)
    return names


def _find_peak_call_rate(traffic: Traffic, step: str) -> float:
    rates, _, _ = traffic.load.peak()
    return float(rates.sum()) * visits_by_step(traffic.plan.model).get(step, 0.0)


def _describe_pods(stop: RouteStop, state: ClusterState) -> tuple[set[int], list[object]]:
    """Return the numbers of endpoints that *stop* has while it has any, and the containers of its workloads."""
    workloads = index_workloads(state)
    templates = [workloads.templates[workload][0] for workload in workloads.backends[service_vertex(stop.name)]]
    containers: list[object] = [list_at(template.manifest, "spec", "containers") for template in templates]
    return set(stop.endpoints.count.tolist()) - {0}, containers


def find_unchecked_cpu_limits(traffic: Traffic, state: ClusterState) -> list[str]:
    """Return the names of the steps without a CPU time that a CPU limit or too few processes may slow."""
    names = []
    for stop in find_unmeasured_stops(traffic):
        if stop.service is None:
            continue
        for pod in stop.endpoints.replicas.pod.tolist():
            template = state.template_of(pod)
            limit_milli = cpu_limit_milli(template, stop.service.serving_container(template).name)
            if limit_milli < math.inf or find_pod_process_limit(state, pod).milli < 1000 * stop.station.servers:
                names.append(stop.name)
                break
    return names


def has_unmatched_names(notes: Iterable[Note]) -> bool:
    """Return True if *notes* say that a traced program matches no workload, so that its limits are unknown."""
    return any(note.code is NoteCode.UNMATCHED_NAMES for note in notes)


def is_as_traced(case: Case) -> bool:
    """Return True if neither the cluster of *case* nor its load has changed since its traces were read."""
    traced = case.as_traced
    if traced is None or case.cluster.load:
        return False
    return case.objects is traced.objects and case.model.populations == traced.model.populations
