"""Build the traffic tables: success and latency by path, population and phase, and load by step, node and time."""

import copy
import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Annotated, Any

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import CPU, ClusterState
from gxsim.model.base.table import Repeated, Row, Table, TableSchema
from gxsim.model.spec.request_paths import Station
from gxsim.traffic.results.growing_queues import (
    GrowingQueue,
    count_excess_requests,
    count_in_endless_queues,
)
from gxsim.traffic.results.replica_sums import busiest_resource_s, replica_sums, work_done_s
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.topology.phases import DISPLAY_ORDER, PHASES, USER_PHASES, user_phases
from gxsim.traffic.vectorized.tally import ANSWERED, CAUSES, VISITS, WAIT
from gxsim.util.kernels.histogram import QUANTILE_RELATIVE_ERROR, quantile
from gxsim.util.kernels.waiting import mean_wait

ALL = "all"
QUANTILES = {"p50": 0.5, "p90": 0.9, "p95": 0.95, "p99": 0.99, "p99_9": 0.999}
BATCHES = 8  # per phase: consecutive requests are correlated, but batch means are nearly independent
T_975 = 2.365  # Student's t for BATCHES - 1 degrees of freedom
MIN_TAIL_OBSERVATIONS = 100  # observations above a quantile; with fewer, the estimate is noise

FAILURES = {  # description of each cause, keyed by its column
    "edge_down": "entry node unreachable",
    "rate_limited": "rate limited",
    "no_endpoint": "no ready endpoint",
    "refused": "connection refused",
    "no_connection": "endpoint unreachable",
    "no_answer": "endpoint hangs",
    "full": "queue or pool full",
    "read_only": "disk full",
    "lost": "pod stopped mid-request",
    "timed_out": "response timeout",
    "too_late": "client timeout",
    "needs_unmet": "dependency down",
    "no_lookup": "DNS lookup failed",
    "denied": "denied by a NetworkPolicy",
}
PathName = Annotated[str, "Name of the request path; all: every path together", "Path"]
PopulationName = Annotated[str, "Name of the population in the Model; all: all users together", "Users"]
PhaseName = Annotated[str, f"Phase of the run: {', '.join(PHASES)}", "Phase"]
UserPhaseName = Annotated[
    str, f"Phase of the run: {', '.join(PHASES)}; or stopped: the part of a phase without responses", "Phase"
]
_LOWER_BOUND, _UPPER_BOUND = (f"{side} bound of its 95% confidence interval" for side in ("Lower", "Upper"))
_FAILED = {cause: f"Requests that failed: {words}" for cause, words in FAILURES.items()}


class PathRow(Row, frozen=True):
    """Count, outcome and latency of requests by path, population and phase. The 95% confidence intervals come from
    eight batches per phase, and are empty if there are too few requests. They cover variation between requests in
    this run, not between runs. Latencies are empty where a Service has an assumed service time.
    """

    path: PathName
    population: PopulationName
    phase: UserPhaseName
    lasts_s: Annotated[float, "How long the phase lasts"]
    sent: Annotated[int, "Requests sent, excluding retries"]
    rate: Annotated[float, "Requests sent per second", "Rate"]
    attempts: Annotated[int | None, "Requests sent, including retries; only for all paths together"]
    answered: Annotated[int, "Requests that succeeded"]
    edge_down: Annotated[int, _FAILED["edge_down"]]
    rate_limited: Annotated[int, _FAILED["rate_limited"]]
    no_endpoint: Annotated[int, _FAILED["no_endpoint"]]
    refused: Annotated[int, _FAILED["refused"]]
    no_connection: Annotated[int, _FAILED["no_connection"]]
    no_answer: Annotated[int, _FAILED["no_answer"]]
    full: Annotated[int, _FAILED["full"]]
    read_only: Annotated[int, _FAILED["read_only"]]
    lost: Annotated[int, _FAILED["lost"]]
    timed_out: Annotated[int, _FAILED["timed_out"]]
    too_late: Annotated[int, _FAILED["too_late"]]
    needs_unmet: Annotated[int, _FAILED["needs_unmet"]]
    no_lookup: Annotated[int, _FAILED["no_lookup"]]
    denied: Annotated[int, _FAILED["denied"]]
    answered_percent: Annotated[float | None, "Share of requests that succeeded, without any `excess`", "Success"]
    answered_low_percent: Annotated[float | None, _LOWER_BOUND]
    answered_high_percent: Annotated[float | None, _UPPER_BOUND]
    mean_s: Annotated[float | None, "Mean latency of successful requests"]
    p50_s: Annotated[float | None, "p50 latency of successful requests", "p50"]
    p50_low_s: Annotated[float | None, _LOWER_BOUND, "p50"]
    p50_high_s: Annotated[float | None, _UPPER_BOUND, "p50"]
    p90_s: Annotated[float | None, "p90 latency of successful requests", "p90"]
    p90_low_s: Annotated[float | None, _LOWER_BOUND, "p90"]
    p90_high_s: Annotated[float | None, _UPPER_BOUND, "p90"]
    p95_s: Annotated[float | None, "p95 latency of successful requests", "p95"]
    p95_low_s: Annotated[float | None, _LOWER_BOUND, "p95"]
    p95_high_s: Annotated[float | None, _UPPER_BOUND, "p95"]
    p99_s: Annotated[float | None, "p99 latency of successful requests", "p99"]
    p99_low_s: Annotated[float | None, _LOWER_BOUND, "p99"]
    p99_high_s: Annotated[float | None, _UPPER_BOUND, "p99"]
    p99_9_s: Annotated[float | None, "p99.9 latency of successful requests", "p99.9"]
    p99_9_low_s: Annotated[float | None, _LOWER_BOUND, "p99.9"]
    p99_9_high_s: Annotated[float | None, _UPPER_BOUND, "p99.9"]
    endless_queue_percent: Annotated[float, "Share of requests that wait in a queue that grows without bound"]
    observed_p99_s: Annotated[
        float | None, "p99 observed in this run, even if there are too few requests for an estimate"
    ]
    excess: Annotated[int, "Requests beyond what a queue that grows without bound can serve, timed out or not"]

    @property
    def failures(self) -> dict[str, int]:
        """The failed requests for each cause in ``FAILURES``."""
        return {cause: getattr(self, cause) for cause in FAILURES}

    def get_quantile_s(self, name: str) -> tuple[float | None, float | None, float | None]:
        """Return the latency quantile *name*, one of ``QUANTILES``, with its lower and upper bound."""
        return getattr(self, f"{name}_s"), getattr(self, f"{name}_low_s"), getattr(self, f"{name}_high_s")

    def is_endless(self, name: str) -> bool:
        """Return True if an endlessly growing queue distorts the quantile *name*.

        Quantiles below p99 count as distorted whenever p99 is.
        """
        return self.endless_queue_percent > 100 * (1 - max(QUANTILES[name], QUANTILES["p99"]))

    def without_latency(self) -> PathRow:
        row = copy.replace(self, mean_s=None, observed_p99_s=None)
        row = copy.replace(row, p50_s=None, p50_low_s=None, p50_high_s=None)
        row = copy.replace(row, p90_s=None, p90_low_s=None, p90_high_s=None)
        row = copy.replace(row, p95_s=None, p95_low_s=None, p95_high_s=None)
        row = copy.replace(row, p99_s=None, p99_low_s=None, p99_high_s=None)
        return copy.replace(row, p99_9_s=None, p99_9_low_s=None, p99_9_high_s=None)


PATHS = TableSchema.of(PathRow, "paths", given_by=("gxsim run", "gxsim paths"))


class WaterfallRow(Row, frozen=True):
    """Mean network, queueing and service time of each step, in call order."""

    path: PathName
    population: PopulationName
    phase: PhaseName
    step: Annotated[str, "What is called; answer: the response to the user", "Step"]
    visits: Annotated[int, "Calls to the step"]
    travel_s: Annotated[float, "Mean network time from the caller", "Network"]
    wait_s: Annotated[float | None, "Mean time in its queue", "Queueing"]
    service_s: Annotated[float | None, "Mean service time", "Service"]

    def without_capacity(self) -> WaterfallRow:
        return copy.replace(self, wait_s=None, service_s=None)


WATERFALL = TableSchema.of(WaterfallRow, "waterfall", given_by=("gxsim run", "gxsim paths"))


class StationRow(Row, frozen=True):
    """Utilisation of the pods behind each step. The theoretical wait is that of M/M/c (M/G/1, or Allen and Cunneen's
    approximation for other service times) at each pod's own rate; busiest over mean is the imbalance of visits; pods
    whose visits share a processor have its cores as servers.
    """

    step: Annotated[str, "Step of a request path: the name of what is called", "Step"]
    phase: PhaseName
    pods: Annotated[int, "Pods behind the step at a time, on average"]
    servers_per_pod: Annotated[float | None, "Concurrent requests that a pod can serve"]
    visits_per_second: Annotated[float, "Calls per second", "Calls"]
    utilisation_percent: Annotated[float | None, "Share of the phase for which its servers are busy", "Utilisation"]
    busiest_percent: Annotated[float | None, "Utilisation of the busiest pod", "Busiest pod"]
    busiest_over_mean: Annotated[float | None, "Requests of the busiest pod over the mean of all pods"]
    wait_s: Annotated[float | None, "Mean time in the queue", "Mean wait"]
    theory_wait_s: Annotated[float | None, "Mean wait by queueing theory; empty where no formula applies", "Theory"]
    unserved_per_second: Annotated[float, "Additional calls to pods that hang, refuse or are down", "Unserved"]
    no_endpoint_per_second: Annotated[float, "Additional calls that find no endpoint"]

    def without_capacity(self) -> StationRow:
        row = copy.replace(self, servers_per_pod=None, utilisation_percent=None, busiest_percent=None)
        return copy.replace(row, wait_s=None, theory_wait_s=None)


STATIONS = TableSchema.of(StationRow, "stations", given_by=("gxsim run", "gxsim paths"))


class NodeTrafficRow(Row, frozen=True):
    """Cores that requests use on each node if all service time is CPU time, compared with its documented load."""

    node: Annotated[str, "Name of the node", "Node"]
    phase: PhaseName
    visits_per_second: Annotated[float, "Calls per second to its pods", "Calls"]
    busy_cores: Annotated[float | None, "Cores that they keep busy, as a mean over the phase", "Busy cores"]
    cores: Annotated[float, "Allocatable cores"]
    busy_percent: Annotated[float | None, "Share of the cores that are busy"]
    documented_percent: Annotated[
        float | None, "CPU utilisation from `nodeUsage` in the Model; empty: not documented", "Documented"
    ]

    def without_capacity(self) -> NodeTrafficRow:
        return copy.replace(self, busy_cores=None, busy_percent=None)


TRAFFIC_NODES = TableSchema.of(NodeTrafficRow, "traffic_nodes", given_by=("gxsim run", "gxsim paths"))


class TrafficIntervalRow(Row, frozen=True):
    """Rate, success and latency of all paths together over time; each value covers a whole interval and is not a
    peak.
    """

    population: PopulationName
    phase: UserPhaseName
    from_s: Annotated[float, "When the interval begins"]
    to_s: Annotated[float, "When it ends"]
    rate: Annotated[float, "Requests sent per second, excluding retries"]
    attempts_rate: Annotated[
        float | None, "Requests sent per second, including retries; empty: only some paths are counted"
    ]
    answered_percent: Annotated[float | None, "Share of requests that succeeded"]
    p50_s: Annotated[float | None, "p50 latency of successful requests"]
    p90_s: Annotated[float | None, "p90 latency of successful requests"]
    p95_s: Annotated[float | None, "p95 latency of successful requests"]
    p99_s: Annotated[float | None, "p99 latency of successful requests"]
    p99_9_s: Annotated[float | None, "p99.9 latency of successful requests"]

    def without_latency(self) -> TrafficIntervalRow:
        return copy.replace(self, p50_s=None, p90_s=None, p95_s=None, p99_s=None, p99_9_s=None)


TRAFFIC_OVER_TIME = TableSchema.of(TrafficIntervalRow, "traffic_over_time", given_by=("gxsim run", "gxsim paths"))


class DelayModelRow(Row, frozen=True):
    """Latency under each model of network delay."""

    path: Annotated[str, PATHS["path"].meaning, PATHS["path"].title]
    population: Annotated[str, PATHS["population"].meaning, PATHS["population"].title]
    p50_s: Annotated[
        dict[str, float | None], Repeated("HYPOTHESIS_p50_s"), "Median latency under each delay model: distance, links"
    ]
    p99_s: Annotated[dict[str, float | None], Repeated("HYPOTHESIS_p99_s"), "p99 latency of successful requests"]

    @property
    def has_latency(self) -> bool:
        return any(latency_s is not None for latency_s in (*self.p50_s.values(), *self.p99_s.values()))

    def without_latency(self) -> DelayModelRow:
        return copy.replace(self, p50_s=dict.fromkeys(self.p50_s), p99_s=dict.fromkeys(self.p99_s))


DELAYS = TableSchema.of(DelayModelRow, "delays", given_by=("gxsim paths",))


class LoadLatencyRow(Row, frozen=True):
    """Latency of all paths together as the load grows. The table path_load_latency adds the rows of each path."""

    rate: Annotated[float, "Requests of all users per second", "Rate"]
    saturation_percent: Annotated[float, "Share of the rate at which the bottleneck saturates", "Of saturation"]
    answered: Annotated[int, "Requests that succeeded"]
    mean_s: Annotated[float | None, "Mean latency", "Mean"]
    p50_s: Annotated[float | None, "Median latency", "p50"]
    p99_s: Annotated[float | None, "p99 latency of successful requests", "p99"]
    path: Annotated[str, f"Name of the request path, or {ALL} for all of them together"]


LOAD_LATENCY = TableSchema.of(LoadLatencyRow, "load_latency", given_by=("gxsim paths",))
PATH_LOAD_LATENCY = replace(
    LOAD_LATENCY, name="path_load_latency", about="Latency of each path, and of all together, as the load grows"
)


# ---- paths ----------------------------------------------------------------------------------------------------------


def path_table(traffic: Traffic, queues: Sequence[GrowingQueue] = ()) -> Table[PathRow]:
    """Build the ``paths`` table: rate, failures by cause and latency quantiles by path, population and phase."""
    rows, queued = [], count_in_endless_queues(traffic, queues)
    unserved = count_excess_requests(traffic, queues)
    for path, population, outcomes, histogram, latency_s in _groups(traffic):
        attempts, waiting = _attempts(traffic, population), _sum_group(traffic, queued, path, population)
        for phase, slots in _slots_by_phase(_user_phases(traffic, outcomes)):
            lasts_s = float(traffic.slots.lengths_s[slots].sum())
            counts, pooled = outcomes[:, slots].sum(axis=1), histogram[slots].sum(axis=0)
            sent, splits = int(counts.sum()), _batch_splits(traffic, slots)
            share, low, high = _success_interval(outcomes[:, slots], splits)
            excess = min(sent, math.ceil(_sum_group(traffic, unserved, path, population)[slots].sum()))
            if sent - excess < counts[ANSWERED]:
                share, low, high = 100 * (sent - excess) / sent, None, None
            latencies_s: dict[str, Any] = {}
            for name, probability in QUANTILES.items():
                interval = _quantile_interval(histogram[slots], traffic.simulated_share[slots], probability, splits)
                latencies_s[f"{name}_s"], latencies_s[f"{name}_low_s"], latencies_s[f"{name}_high_s"] = interval
            row = PathRow(
                path=path,
                population=population,
                phase=USER_PHASES[phase],
                lasts_s=lasts_s,
                sent=sent,
                rate=sent / lasts_s,
                attempts=int(attempts[slots].sum()) if path == ALL and traffic.has_all_routes else None,
                **{cause: int(count) for cause, count in zip(CAUSES, counts, strict=True)},
                answered_percent=share,
                answered_low_percent=low,
                answered_high_percent=high,
                mean_s=float(latency_s[slots].sum() / counts[ANSWERED]) if counts[ANSWERED] else None,
                endless_queue_percent=min(100.0, float(100 * waiting[slots].sum() / sent)) if sent else 0.0,
                observed_p99_s=float(quantile(pooled, QUANTILES["p99"])) if pooled.any() else None,
                excess=excess,
                **latencies_s,
            )
            rows.append(row)
    return PATHS.build(rows)


def _sum_group(traffic: Traffic, counts: NDArray, path: str, population: str) -> NDArray:
    """Sum *counts* (paths, populations, reporting intervals) per interval for one *path* and one *population*.

    Either may be ``ALL``.
    """
    routes = [path in (ALL, route.path.name) for route in traffic.plan.routes]
    users = [population in (ALL, candidate.name) for candidate in traffic.plan.model.populations]
    return counts[routes][:, users].sum(axis=(0, 1))


def _attempts(traffic: Traffic, population: str) -> NDArray:
    """Return the requests, including retries, that a *population* (or ``ALL``) sends in each reporting interval."""
    attempts = traffic.tally.attempts.reshape(-1, len(traffic.slots.phase))
    names = [users.name for users in traffic.plan.model.populations]
    return attempts[names.index(population)] if population in names else attempts.sum(axis=0)


def _groups(traffic: Traffic) -> Iterator[tuple[str, str, NDArray, NDArray, NDArray]]:
    """Yield (path name, population name, outcome counts, latency histogram, latency sum) for each group of requests.

    The arrays are (causes, intervals), (intervals, bins) and (intervals,) over the reporting intervals. The totals over
    all paths come last.
    """
    tally, slots = traffic.tally, len(traffic.slots.phase)
    populations = [population.name for population in traffic.plan.model.populations]
    shape = (len(populations), slots)
    totals: list[NDArray] = [np.zeros(()), np.zeros(()), np.zeros(())]
    for route_index, route in enumerate(traffic.plan.routes):
        parts = [
            np.moveaxis(tally.outcomes[route_index].reshape(-1, *shape), 1, 0),
            tally.histograms[route_index].reshape(*shape, -1),
            tally.latency_s[route_index].reshape(shape),
        ]
        totals = [total + part for total, part in zip(totals, parts, strict=True)]
        yield from _by_population(route.path.name, populations, parts)
    yield from _by_population(ALL, populations, totals)


def _by_population(
    path: str, populations: list[str], parts: list[NDArray]
) -> Iterator[tuple[str, str, NDArray, NDArray, NDArray]]:
    """Yield (*path*, population name, three arrays) for each population, and then for ``ALL`` if there are several.

    *parts* holds the outcome counts, latency histograms and latency sums, each indexed by population first.
    """
    for index, name in enumerate(populations):
        yield path, name, parts[0][index], parts[1][index], parts[2][index]
    if len(populations) > 1:
        yield path, ALL, parts[0].sum(axis=0), parts[1].sum(axis=0), parts[2].sum(axis=0)


def _user_phases(traffic: Traffic, outcomes: NDArray) -> NDArray:
    """Return the phase of each reporting interval, which is ``stopped`` where almost no request succeeds.

    *outcomes* holds the number of requests as (causes, intervals).
    """
    return user_phases(traffic.slots, sent=outcomes.sum(axis=0), answered=outcomes[ANSWERED])


def _slots_by_phase(phases: NDArray) -> Iterator[tuple[int, NDArray]]:
    """Yield each phase, such as before or outage, with the indices of its reporting intervals, in display order.

    *phases* has the phase of each interval.
    """
    for phase in DISPLAY_ORDER:
        slots = np.flatnonzero(phases == phase)
        if len(slots):
            yield phase, slots


def _batch_splits(traffic: Traffic, slots: NDArray) -> int | list[int]:
    """Return the ``np.array_split`` argument that batches the reporting intervals *slots* for confidence bounds.

    This is a count, or indices that give equal durations if load changes make the intervals uneven.
    """
    if not len(traffic.load.steep):
        return BATCHES
    lengths_s = traffic.slots.lengths_s[slots]
    ends_s = np.arange(1, BATCHES) / BATCHES * lengths_s.sum()
    return np.searchsorted(lengths_s.cumsum() - lengths_s / 2, ends_s).tolist()


def _success_interval(outcomes: NDArray, splits: int | list[int]) -> list[float | None]:
    """Return the percentage of requests that succeed and its 95% confidence bounds; each is None if unknown.

    *outcomes* counts requests as (causes, reporting intervals), and *splits* divides the intervals into batches.
    """
    sent = outcomes.sum()
    if sent == 0:
        return [None, None, None]
    percent = float(100 * outcomes[ANSWERED].sum() / sent)
    batches = [part.sum(axis=1) for part in np.array_split(outcomes, splits, axis=1)]
    if min(batch.sum() for batch in batches) == 0:
        return [percent, None, None]
    batch_percent = np.array([100 * batch[ANSWERED] / batch.sum() for batch in batches])
    half_width = T_975 * batch_percent.std(ddof=1) / math.sqrt(BATCHES)
    return [percent, max(0.0, percent - half_width), min(100.0, percent + half_width)]


def _quantile_interval(
    histogram: NDArray, simulated_share: NDArray, probability: float, splits: int | list[int] = BATCHES
) -> list[float | None]:
    """Return the latency quantile *probability* and its 95% confidence bounds; each is None with too few samples.

    *histogram* is (reporting intervals, bins), and *splits* divides the intervals into batches. Only the
    *simulated_share* of each interval's requests counts as observed.
    """
    pooled, counts = histogram.sum(axis=0), histogram.sum(axis=1)
    observed_share = pooled.sum() / max((counts / simulated_share).sum(), 1)  # Kish's effective sample size
    if observed_share * pooled.sum() * (1 - probability) < MIN_TAIL_OBSERVATIONS:
        return [None, None, None]
    value = float(quantile(pooled, probability))
    batches = np.array([part.sum(axis=0) for part in np.array_split(histogram, splits)])
    if (observed_share * batches.sum(axis=1) * (1 - probability)).min() < MIN_TAIL_OBSERVATIONS / (2 * BATCHES):
        return [value, None, None]
    sampling_error = T_975 * quantile(batches, probability).std(ddof=1) / math.sqrt(BATCHES)
    half_width = sampling_error + QUANTILE_RELATIVE_ERROR * value  # large batches all fall into one bin
    return [value, max(0.0, value - half_width), value + half_width]


def waterfall_table(traffic: Traffic) -> Table[WaterfallRow]:
    """Build the ``waterfall`` table: mean network, queueing and service time by path, population, phase and step."""
    rows = []
    populations = [population.name for population in traffic.plan.model.populations]
    shape = (len(populations), len(traffic.slots.phase))
    for route_index, route in enumerate(traffic.plan.routes):
        answered = traffic.tally.outcomes[route_index, ANSWERED].reshape(shape)
        answers = traffic.tally.answers[route_index].reshape(shape)
        for phase, slots in _slots_by_phase(traffic.slots.phase):
            for name, index in _population_slices(populations):
                build_row = partial(WaterfallRow, route.path.name, name, PHASES[phase])
                for step, sums in zip(route.steps, traffic.tally.steps[route_index], strict=True):
                    visits, *times = sums.reshape(4, *shape)[:, index][:, :, slots].sum(axis=(1, 2))
                    if visits:
                        travel_s, wait_s, service_s = (float(time / visits) for time in times)
                        rows.append(build_row(step, int(visits), travel_s, wait_s, service_s))
                if count := int(answered[index][:, slots].sum()):
                    travel_s = float(answers[index][:, slots].sum() / count)
                    rows.append(build_row("answer", count, travel_s, wait_s=0.0, service_s=0.0))
    return WATERFALL.build(rows)


def _population_slices(populations: list[str]) -> list[tuple[str, slice]]:
    """Return the name and slice of each population, followed by ``ALL`` if there are several."""
    slices = [(name, slice(index, index + 1)) for index, name in enumerate(populations)]
    return slices if len(slices) == 1 else [*slices, (ALL, slice(None))]


# ---- stations and nodes ---------------------------------------------------------------------------------------------


def station_table(traffic: Traffic) -> Table[StationRow]:
    """Build the ``stations`` table: visits, utilisation, imbalance and waits, by step and phase."""
    rows, is_closed_loop = [], any(population.users for population in traffic.plan.model.populations)
    with_own_times = {call.step for route in traffic.plan.routes for call in route.calls if call.service_time_s}
    for stop_index, stop in enumerate(traffic.plan.stops):
        station = stop.station
        for phase, slots in _slots_by_phase(traffic.slots.phase):
            sums, alive_s = replica_sums(traffic, stop_index, slots)
            visits, lasts_s = sums[VISITS], float(traffic.slots.lengths_s[slots].sum())
            busy_s, capacity_s = busiest_resource_s(traffic, stop_index, slots)
            live = alive_s > 0
            unserved, unlisted = (
                float(counts[stop_index].reshape(len(traffic.plan.entry), -1)[:, slots].sum() / lasts_s)
                for counts in (traffic.tally.unserved, traffic.tally.unlisted)
            )
            idle = StationRow(
                step=stop.name,
                phase=PHASES[phase],
                pods=int(live.sum()),
                servers_per_pod=None,
                visits_per_second=0.0,
                utilisation_percent=None,
                busiest_percent=None,
                busiest_over_mean=None,
                wait_s=None,
                theory_wait_s=None,
                unserved_per_second=unserved,
                no_endpoint_per_second=unlisted,
            )
            if not visits[live].any():
                if unserved:
                    rows.append(idle)
                continue
            utilisation = busy_s[live] / np.maximum(capacity_s[live], np.finfo(float).tiny)
            rates = visits[live] / alive_s[live]
            theory = [
                mean_wait(station.servers, arrival_rate=rate, service_time_s=station.service_time_s, scv=station.scv)
                for rate in rates
            ]
            expected_s = (
                float(np.average(theory, weights=visits[live]))
                if station.distribution == "auto"
                and not stop.may_wait_for_cpu
                and stop.name not in with_own_times
                and _is_textbook_queue(station)
                and not is_closed_loop
                else None
            )
            servers = round(float(capacity_s.sum() / alive_s.sum()), 9)
            rows.append(
                copy.replace(
                    idle,
                    pods=max(1, round(float(alive_s.sum()) / lasts_s)),
                    servers_per_pod=servers,
                    visits_per_second=float(visits.sum() / lasts_s),
                    utilisation_percent=100 * float(busy_s.sum() / capacity_s.sum()),
                    busiest_percent=100 * float(utilisation.max()),
                    busiest_over_mean=float(rates.max() / rates.mean()),
                    wait_s=float(sums[WAIT].sum() / visits.sum()),
                    theory_wait_s=expected_s,
                )
            )
    return STATIONS.build(rows)


def _is_textbook_queue(station: Station) -> bool:
    """Return True if queueing formulas apply to *station*: Poisson arrivals, an unbounded FIFO queue and no changes."""
    return not (station.holds or station.changes or station.upstream or station.places)


def node_traffic_table(traffic: Traffic, state: ClusterState) -> Table[NodeTrafficRow]:
    """Build the ``traffic_nodes`` table: cores busy with requests by node and phase, beside the documented usage."""
    documented = {entry.node: entry.cpu_milli / 1000 for entry in traffic.plan.model.node_usage}
    rows = []
    for phase, slots in _slots_by_phase(traffic.slots.phase):
        lasts_s = float(traffic.slots.lengths_s[slots].sum())
        busy_s, visits = np.zeros(len(state.nodes)), np.zeros(len(state.nodes))
        for stop_index, stop in enumerate(traffic.plan.stops):
            sums, _ = replica_sums(traffic, stop_index, slots)
            done_s = work_done_s(traffic, stop_index, slots)
            busy_s += np.bincount(stop.endpoints.replicas.node, done_s, len(state.nodes))
            visits += np.bincount(stop.endpoints.replicas.node, sums[VISITS], len(state.nodes))
        for index, node in enumerate(state.nodes):
            cores = state.allocatable[index, CPU] / 1000
            rows.append(
                NodeTrafficRow(
                    node=node.name,
                    phase=PHASES[phase],
                    visits_per_second=float(visits[index] / lasts_s),
                    busy_cores=float(busy_s[index] / lasts_s),
                    cores=float(cores),
                    busy_percent=float(100 * busy_s[index] / lasts_s / cores) if cores else None,
                    documented_percent=100 * documented[node.name] / cores
                    if node.name in documented and cores
                    else None,
                )
            )
    return TRAFFIC_NODES.build(rows)


# ---- over time ------------------------------------------------------------------------------------------------------


def time_series_table(traffic: Traffic, queues: Sequence[GrowingQueue] = ()) -> Table[TrafficIntervalRow]:
    """Build the ``traffic_over_time`` table: rate, success and latency by population and reporting interval."""
    edges_s, lengths_s = traffic.slots.edges_s, traffic.slots.lengths_s
    rows = []
    for path, population, outcomes, histogram, _ in _groups(traffic):
        if path != ALL:
            continue
        values = {name: quantile(histogram, probability) for name, probability in QUANTILES.items()}
        counts, attempts = histogram.sum(axis=1) * traffic.simulated_share, _attempts(traffic, population)
        excess = _sum_group(traffic, count_excess_requests(traffic, queues), path, population)
        for slot, phase in enumerate(_user_phases(traffic, outcomes)):
            sent = int(outcomes[:, slot].sum())
            answered = float(min(outcomes[ANSWERED, slot], sent - excess[slot]))
            latencies_s = {}
            for name, probability in QUANTILES.items():
                enough = counts[slot] * (1 - probability) >= 10  # a lower bar than for reported quantiles
                latencies_s[f"{name}_s"] = float(values[name][slot]) if enough else None
            row = TrafficIntervalRow(
                population=population,
                phase=USER_PHASES[phase],
                from_s=float(edges_s[slot]),
                to_s=float(edges_s[slot + 1]),
                rate=sent / lengths_s[slot],
                attempts_rate=float(attempts[slot] / lengths_s[slot]) if traffic.has_all_routes else None,
                answered_percent=100 * answered / sent if sent else None,
                **latencies_s,
            )
            rows.append(row)
    return TRAFFIC_OVER_TIME.build(rows)


# ---- comparisons ----------------------------------------------------------------------------------------------------


def delay_comparison_table(runs: Mapping[str, Traffic]) -> Table[DelayModelRow]:
    """Build the ``delays`` table: p50 and p99 of the first phase of the named *runs*, by path and population."""
    rows: dict[tuple[str, str], DelayModelRow] = {}
    for name, traffic in runs.items():
        slots = np.flatnonzero(traffic.slots.phase == traffic.slots.phase[0])
        shares = traffic.simulated_share[slots]
        for path, population, _, histogram, _ in _groups(traffic):
            row = rows.setdefault((path, population), DelayModelRow(path, population, {}, {}))
            row.p50_s[name] = _quantile_interval(histogram[slots], shares, QUANTILES["p50"])[0]
            row.p99_s[name] = _quantile_interval(histogram[slots], shares, QUANTILES["p99"])[0]
    return DELAYS.for_each("HYPOTHESIS", runs).build(row for row in rows.values() if row.has_latency)


def path_load_latency_table(curve: Sequence[tuple[float, Traffic]], saturation_rate: float) -> Table[LoadLatencyRow]:
    """Build the ``path_load_latency`` table from the (rate, traffic) pairs of a load *curve*."""
    rows = []
    for rate, traffic in curve:
        # The last group of each path covers all populations.
        totals = {path: arrays for path, _, *arrays in _groups(traffic)}
        for path, (outcomes, histogram, latency_s) in totals.items():
            answered = int(outcomes[ANSWERED].sum())
            rows.append(
                LoadLatencyRow(
                    rate=rate,
                    saturation_percent=100 * rate / saturation_rate,
                    answered=answered,
                    mean_s=float(latency_s.sum() / answered) if answered else None,
                    p50_s=_quantile_interval(histogram, traffic.simulated_share, QUANTILES["p50"])[0],
                    p99_s=_quantile_interval(histogram, traffic.simulated_share, QUANTILES["p99"])[0],
                    path=path,
                )
            )
    return PATH_LOAD_LATENCY.build(rows)


def load_latency_table(by_path: Table[LoadLatencyRow]) -> Table[LoadLatencyRow]:
    """Build the ``load_latency`` table from the totals in the table ``path_load_latency``. It has one row per rate."""
    return LOAD_LATENCY.build(row for row in by_path.records() if row.path == ALL)
