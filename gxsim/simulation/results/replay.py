"""The tables of a replay: cost, load and nodes over time, what limited each workload, and the replay's own error."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property
from typing import Annotated, Any

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.hpa.load import ConfiguredLoad, find_targets
from gxsim.kube.demand.containers import total_request
from gxsim.kube.demand.workloads import get_demand
from gxsim.kube.state import CPU, NO_OWNER, PENDING, PHASE_RUNNING, pod_workload_key
from gxsim.kube.state.autoscaling import replicas_at
from gxsim.kube.state.fault_runs import FaultRuns
from gxsim.kube.state.node_pools import PoolActivity, ScaleDownActivity
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.nodes.prices import HOURS_PER_MONTH, checked_price, monthly_cost
from gxsim.loader.usage_formats.series import LOOKBACK_S
from gxsim.model.base.notes import UNKNOWN, NoGap, Note
from gxsim.model.base.table import AnyTable, Row, TableSchema
from gxsim.model.k8s.hpa import UTILIZATION, HorizontalPodAutoscaler
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import DAY_S
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.results.nodes import has_known_size
from gxsim.simulation.results.overloads import Overload, explain_refusal
from gxsim.util.units import listed

GAP_STEPS = 1.5  # Samples that are this many usual steps apart have a gap between them.
HPA_TOLERANCE = 1.1  # An HPA ignores smaller ratios by default.
MAX_HISTORY_ROWS = 10_000
LACK_OF_NODES = (ReasonCode.UNSCHEDULABLE, ReasonCode.NO_IDLE_CPU)  # What keeps a pod Pending explains these.
GIVEN_BY = ("gxsim run --replay",)
Date = Annotated[str, "Date and time in UTC"]
Offset = Annotated[float, "Time since the first sample"]
WorkloadKey = Annotated[str, "Namespace and name of the workload", "Workload"]


class ReplaySummaryRow(Row, frozen=True):
    """The totals of a replay, in one row."""

    hours: Annotated[float, "Length of the replay"]
    cost: Annotated[float | None, "On-demand cost of all nodes; empty: a price is unknown, or currencies differ"]
    cost_per_month: Annotated[float | None, "The same for a month of such periods; empty: under a day is replayed"]
    currency: Annotated[str, "Currency of the cost"]
    node_hours: Annotated[float, "Time from launch to removal, summed over all nodes"]
    min_nodes: Annotated[int, "Fewest nodes at one time"]
    max_nodes: Annotated[int, "Most nodes at one time"]
    overload_minutes: Annotated[float, "Time in which any workload is overloaded"]
    pending_minutes: Annotated[float, "Time in which any pod has no node"]
    evictions: Annotated[int, "Pods evicted to remove nodes"]


SUMMARY = TableSchema.of(ReplaySummaryRow, "summary", given_by=GIVEN_BY)


class ReplaySampleRow(Row, frozen=True):
    """The cluster at each sample of a replay."""

    time: Date
    time_s: Offset
    load_cpu_milli: Annotated[float, "CPU demand of the workloads that have a series"]
    replicas: Annotated[int, "Replicas of those with an HPA"]
    nodes: Annotated[int, "Nodes, including those that are starting"]
    pending: Annotated[int, "Most pods without a node until the next sample"]
    cost_per_hour: Annotated[float | None, "On-demand price of the nodes; empty: unknown"]
    requests_cpu_milli: Annotated[int, "CPU requests of all pods, including Pending ones"]
    allocatable_cpu_milli: Annotated[int | None, "Allocatable CPU of the nodes, including those that are starting"]


HISTORY = TableSchema.of(ReplaySampleRow, "history", given_by=GIVEN_BY)


class ReplicaSampleRow(Row, frozen=True):
    """Simulated and recorded replicas of each workload with an HPA, at each sample of a replay."""

    time: Date
    time_s: Offset
    workload: WorkloadKey
    load_cpu_milli: Annotated[float, "Its CPU demand"]
    simulated: Annotated[int, "Replicas that the simulated HPA has set"]
    recorded: Annotated[int | None, "Pods in the series; empty: it has no row per pod"]


REPLICAS = TableSchema.of(ReplicaSampleRow, "replicas", given_by=GIVEN_BY)


class ReplicaErrorRow(Row, frozen=True):
    """How far simulated replicas are from recorded ones. Only for series with one row per pod."""

    workload: WorkloadKey
    recorded: Annotated[float, "Mean recorded replicas", "Recorded"]
    simulated: Annotated[float, "Mean simulated replicas", "Simulated"]
    mean_error: Annotated[float, "Mean absolute difference", "Mean error"]
    max_error: Annotated[int, "Largest absolute difference", "Max error"]


REPLICA_ERRORS = TableSchema.of(ReplicaErrorRow, "replica_errors", given_by=GIVEN_BY)


class ReplayLimitRow(Row, frozen=True):
    """The workloads that were overloaded, had Pending pods or were evicted during a replay, worst first."""

    workload: WorkloadKey
    overload_minutes: Annotated[float, "Time in which it is overloaded", "Overloaded for"]
    pending_minutes: Annotated[float, "Time in which any of its pods has no node", "Pending for"]
    evictions: Annotated[int, "Its pods evicted to remove nodes", "Pods evicted"]
    limited_by: Annotated[str, "What limited it in its longest overload and its longest wait", "Limited by"]


LIMITS = TableSchema.of(ReplayLimitRow, "limits", given_by=GIVEN_BY)


class UsageGapRow(Row, frozen=True):
    """Periods of a replay without samples. The load is held at the sample before, or else at the first."""

    workload: WorkloadKey
    time: Date
    time_s: Offset
    duration_s: Annotated[float, "Time until the next sample", "Length"]


USAGE_GAPS = TableSchema.of(UsageGapRow, "usage_gaps", given_by=GIVEN_BY)
Span = tuple[float, float]


@dataclass(frozen=True, slots=True)
class Wait:
    """The time in which the row ``pod`` has no node."""

    pod: int
    from_s: float
    to_s: float

    @property
    def duration_s(self) -> float:
        return self.to_s - self.from_s


def format_utc(unix_s: float) -> str:
    return f"{datetime.fromtimestamp(unix_s, UTC):%Y-%m-%d %H:%M:%S}"


class ReplayResults:
    """The results in the *timeline* of a replay, which has these *overloads*."""

    def __init__(self, timeline: Timeline, model: Model, overloads: Iterable[Overload]):
        self.overloads = {str(overload.workload): overload for overload in overloads}
        self.timeline, self.state, self.model = timeline, timeline.state, model
        self.start_unix_s = self.state.cluster.measured.replay_start_unix_s or 0.0
        self.demand = get_demand(self.state, model.usage)
        self.series = {entry.workload.key: entry.series for entry in self.demand.entries if entry.series}

    @cached_property
    def tables(self) -> dict[str, AnyTable]:
        tables = (
            SUMMARY.build([self._summarise()]),
            LIMITS.build(self._limit_rows()),
            HISTORY.build(self._history_rows()),
            REPLICAS.build(self._replica_rows()),
            REPLICA_ERRORS.build(sorted(self._error_rows(), key=lambda row: -row.mean_error)),
            USAGE_GAPS.build(self._gap_rows()),
        )
        return {table.name: table for table in tables}

    @cached_property
    def undecided_pools(self) -> tuple[str, ...]:
        """The pools that kept a node only because a setting or a price is unknown."""
        return tuple(sorted(self.state.records.read(ScaleDownActivity).undecided))

    @property
    def is_throttled(self) -> bool:
        """True if drains were delayed to bound the work."""
        return self.state.records.read(ScaleDownActivity).was_throttled

    @cached_property
    def missed_faults(self) -> tuple[str, ...]:
        """The faults that hit no node, such as one on a node that its autoscaler had removed."""
        return tuple(sorted(self.state.records.read(FaultRuns).missed))

    @cached_property
    def unfollowed_hpas(self) -> tuple[str, ...]:
        """The HPAs whose workload has no series, or that have a metric which does not follow from CPU usage."""
        load, keys = ConfiguredLoad(self.model, self.start_unix_s), []
        for hpa, owner in find_targets(self.state):
            inputs = load.workload_load(self.state, hpa, owner)
            if owner == NO_OWNER:
                continue
            if inputs.unknown or not (inputs.replayed or inputs.steps) or self._may_scale_on_memory_peak(hpa, owner):
                keys.append(hpa.key)
        return tuple(keys)

    def _may_scale_on_memory_peak(self, hpa: HorizontalPodAutoscaler, row: int) -> bool:
        """Return True if a peak of memory exceeds a target of *hpa*, whose simulation sees only the mean."""
        owner = self.state.owners[row]
        usage = self.state.cluster.measured.table.get(owner.key)
        if usage is None or owner.key not in self.series:
            return False
        for metric in (metric for metric in hpa.metrics if metric.is_memory):
            used = usage.containers.get(metric.container, usage.pod)
            target_bytes = metric.target / 1000
            if metric.target_type == UTILIZATION:
                target_bytes = metric.target / 100 * total_request(owner.template, "memory", metric.container)
            if used.memory and used.memory.values.max() > HPA_TOLERANCE * max(target_bytes, used.memory_bytes or 0):
                return True
        return False

    @property
    def notes(self) -> tuple[Note, ...]:
        """The caveats on the totals, for answers that show only those."""
        subjects = {
            "it has gaps, in which the load is held": {f"usage of {gap.workload}" for gap in self._gap_rows()},
            "a CPU series is missing, or another metric is not replayed": {
                f"HPA {key}" for key in self.unfollowed_hpas
            },
            "it may remove more nodes": {f"node pool {name}" for name in self.undecided_pools},
            "gxsim delayed it, so real cost and evictions may differ": {"scale-down"} if self.is_throttled else set(),
            "it hit no node": {f"fault {name}" for name in self.missed_faults},
        }
        return tuple(
            Note(category=UNKNOWN, subject=listed(sorted(names), 2), reason=reason, no_gap=NoGap.JUDGED)
            for reason, names in subjects.items()
            if names
        )

    # ---- workloads

    @cached_property
    def evictions(self) -> Counter[str]:
        """The number of pods of each workload that were evicted to remove nodes."""
        return Counter(pod_workload_key(self.state, pod) for pod in self.state.records.read(ScaleDownActivity).evicted)

    @cached_property
    def waits(self) -> dict[str, list[Wait]]:
        """The waits for a node, by workload."""
        exists, nodes = self.timeline.changes("pod_exists"), self.timeline.changes("pod_node")
        created_s, ended_s = np.full((2, len(self.timeline.pod_names)), self.timeline.horizon_s)
        np.minimum.at(created_s, exists.rows[exists.values], exists.times_s[exists.values])
        np.minimum.at(ended_s, exists.rows[~exists.values], exists.times_s[~exists.values])
        is_bound = nodes.values != PENDING
        np.minimum.at(ended_s, nodes.rows[is_bound], nodes.times_s[is_bound])
        waits = defaultdict[str, list[Wait]](list)
        for pod in np.flatnonzero(ended_s > created_s).tolist():
            waits[pod_workload_key(self.state, pod)].append(Wait(pod, float(created_s[pod]), float(ended_s[pod])))
        return dict(waits)

    def longest_wait(self, workload: str) -> Wait:
        return max(self.waits[workload], key=lambda wait: wait.duration_s)

    def explain_wait(self, wait: Wait) -> Reason | None:
        """Return why no node is launched for the pod of *wait*, or None if one is or it waits for something else."""
        if wait.pod in self.state.records.read(PoolActivity).launches_by_pod and wait.to_s < self.timeline.horizon_s:
            return None
        fit_error = self._fit_errors.get(self.state.pod_key(wait.pod))
        return explain_refusal(self.state, wait.pod) or (Reason.unschedulable(fit_error) if fit_error else None)

    @cached_property
    def _fit_errors(self) -> dict[str, Any]:
        return {event.name: event.fit_error for event in self.timeline.events if event.fit_error}

    def _limit_rows(self) -> list[ReplayLimitRow]:
        rows = [
            ReplayLimitRow(
                workload=workload,
                overload_minutes=_minutes(self.overloads[workload].periods_s) if workload in self.overloads else 0.0,
                pending_minutes=_minutes([(wait.from_s, wait.to_s) for wait in self.waits.get(workload, ())]),
                evictions=self.evictions[workload],
                limited_by=self._describe_limit(workload),
            )
            for workload in sorted({*self.overloads, *self.waits, *self.evictions})
        ]
        return sorted(rows, key=lambda row: (-row.overload_minutes, -row.pending_minutes, -row.evictions))

    def _describe_limit(self, workload: str) -> str:
        overload = self.overloads.get(workload)
        blockers = overload.blockers if overload else ()
        texts = [str(blocker) for blocker in blockers]
        if workload in self.waits:
            wait = self.explain_wait(self.longest_wait(workload)) or "new nodes take time to start"
            texts = [*(str(blocker) for blocker in blockers if blocker.code not in LACK_OF_NODES), str(wait)]
        return "; ".join(dict.fromkeys(texts)) or ("the HPA takes time to add pods" if overload else "")

    # ---- nodes

    @cached_property
    def _lifetimes_s(self) -> NDArray[np.float64]:
        """When each node is launched and when it is removed or terminated, with shape (2, nodes)."""
        state, activity = self.state, self.state.records.read(PoolActivity)
        launched_s, ended_s = np.zeros(len(state.nodes)), np.full(len(state.nodes), math.inf)
        for launch in activity.joined:
            launched_s[state.node_index[launch.node.name]] = launch.requested_s
        exists = self.timeline.changes("node_exists")
        ended_s[exists.rows] = np.where(exists.values, math.inf, exists.times_s)
        for node, time_s in activity.terminated.items():
            ended_s[node] = min(ended_s[node], time_s)
        return np.array([launched_s, ended_s])

    @cached_property
    def _prices_per_hour(self) -> NDArray[np.float64] | None:
        prices = [checked_price(node) for node in self.state.nodes]
        return None if monthly_cost(prices) is None else np.array([price.per_hour for price in prices if price])

    def _are_running(self, times_s: NDArray[np.float64]) -> NDArray[np.bool_]:
        """Return a mask of shape (times, nodes)."""
        launched_s, ended_s = self._lifetimes_s
        return (launched_s <= times_s[:, None]) & (times_s[:, None] < ended_s)

    def _summarise(self) -> ReplaySummaryRow:
        horizon_s, prices = self.timeline.horizon_s, self._prices_per_hour
        launched_s, ended_s = self._lifetimes_s
        hours = (np.minimum(ended_s, horizon_s) - launched_s) / 3600
        cost = None if prices is None else float(hours @ prices)
        counts = self._are_running(np.append(launched_s, ended_s[ended_s < horizon_s])).sum(axis=1)
        price = checked_price(self.state.nodes[0])
        return ReplaySummaryRow(
            hours=horizon_s / 3600,
            cost=None if cost is None else round(cost, 4),
            cost_per_month=(
                None if cost is None or horizon_s < DAY_S else round(cost * HOURS_PER_MONTH * 3600 / horizon_s, 2)
            ),
            currency=price.currency if price and cost is not None else "",
            node_hours=round(float(hours.sum()), 2),
            min_nodes=int(counts.min()),
            max_nodes=int(counts.max()),
            overload_minutes=_minutes([span for overload in self.overloads.values() for span in overload.periods_s]),
            pending_minutes=_minutes([(wait.from_s, wait.to_s) for waits in self.waits.values() for wait in waits]),
            evictions=self.evictions.total(),
        )

    # ---- over time

    @cached_property
    def _times_s(self) -> NDArray[np.float64]:
        """Evenly spaced times, as far apart as the samples of the densest series."""
        horizon_s = self.timeline.horizon_s
        step_s = min(series.step_s for series in self.series.values())
        return np.arange(0.0, horizon_s, max(step_s, horizon_s / MAX_HISTORY_ROWS))

    @cached_property
    def _dates(self) -> list[str]:
        return [format_utc(self.start_unix_s + time_s) for time_s in self._times_s.tolist()]

    def _load_milli(self, workload: str) -> NDArray[np.float64]:
        return self.demand.loaded_series(self.demand.rows[workload]).held_at(self.start_unix_s + self._times_s)

    @cached_property
    def _simulated(self) -> dict[str, NDArray[np.int64]]:
        """The replicas of each workload that has an HPA and a series."""
        owners = {self.state.owners[row].key: row for _, row in find_targets(self.state) if row != NO_OWNER}
        return {
            key: replicas_at(self.state, owners[key], self._times_s) for key in sorted(owners) if key in self.series
        }

    def _recorded(self, workload: str) -> NDArray[np.int32] | None:
        series = self.state.cluster.measured.cpu_series[workload]
        return None if series.pods is None else series.pods[series.last_samples(self.start_unix_s + self._times_s)]

    def _count_pending(self) -> NDArray[np.int64]:
        """Return the most Pending pods between each of the times and the next."""
        waits = [wait for waits in self.waits.values() for wait in waits]
        starts_s, ends_s = np.sort([wait.from_s for wait in waits]), np.sort([wait.to_s for wait in waits])
        times_s = np.append(self._times_s, starts_s)
        counts = np.searchsorted(starts_s, times_s, side="right") - np.searchsorted(ends_s, times_s, side="right")
        peaks = np.zeros(len(self._times_s), np.int64)
        np.maximum.at(peaks, np.searchsorted(self._times_s, times_s, side="right") - 1, counts)
        return peaks

    def _sum_cpu_requests(self) -> NDArray[np.int64]:
        """Return the CPU requests of the unfinished pods at each of the times."""
        exists, phases = self.timeline.changes("pod_exists"), self.timeline.changes("pod_phase")
        created_s, ended_s = np.full((2, len(self.timeline.pod_names)), math.inf)
        np.minimum.at(created_s, exists.rows[exists.values], exists.times_s[exists.values])
        for changes, has_ended in ((exists, ~exists.values), (phases, phases.values > PHASE_RUNNING)):
            np.minimum.at(ended_s, changes.rows[has_ended], changes.times_s[has_ended])
        requests = self.state.template_requests[self.state.pod_template, CPU]
        steps = np.zeros(len(self._times_s) + 1, np.int64)
        np.add.at(steps, np.searchsorted(self._times_s, created_s), requests)
        np.subtract.at(steps, np.searchsorted(self._times_s, np.maximum(created_s, ended_s)), requests)
        return steps.cumsum()[:-1]

    def _history_rows(self) -> Iterator[ReplaySampleRow]:
        are_running, prices, pending = self._are_running(self._times_s), self._prices_per_hour, self._count_pending()
        load_milli = np.sum([self._load_milli(workload) for workload in self.series], axis=0)
        replicas = sum(self._simulated.values(), np.zeros(len(self._times_s), np.int64))
        requests_milli, allocatable_milli = self._sum_cpu_requests(), are_running @ self.state.allocatable[:, CPU]
        has_sizes = has_known_size(self.state).all()
        for step, time_s in enumerate(self._times_s.tolist()):
            yield ReplaySampleRow(
                time=self._dates[step],
                time_s=time_s,
                load_cpu_milli=float(load_milli[step]),
                replicas=int(replicas[step]),
                nodes=int(are_running[step].sum()),
                pending=int(pending[step]),
                cost_per_hour=None if prices is None else float(prices[are_running[step]].sum()),
                requests_cpu_milli=int(requests_milli[step]),
                allocatable_cpu_milli=int(allocatable_milli[step]) if has_sizes else None,
            )

    def _replica_rows(self) -> Iterator[ReplicaSampleRow]:
        for workload, simulated in self._simulated.items():
            load_milli, recorded = self._load_milli(workload), self._recorded(workload)
            for step, time_s in enumerate(self._times_s.tolist()):
                yield ReplicaSampleRow(
                    time=self._dates[step],
                    time_s=time_s,
                    workload=workload,
                    load_cpu_milli=float(load_milli[step]),
                    simulated=int(simulated[step]),
                    recorded=None if recorded is None else int(recorded[step]),
                )

    def _error_rows(self) -> Iterator[ReplicaErrorRow]:
        for workload, simulated in self._simulated.items():
            if (recorded := self._recorded(workload)) is not None:
                errors = np.abs(simulated - recorded)
                yield ReplicaErrorRow(
                    workload=workload,
                    recorded=round(float(recorded.mean()), 2),
                    simulated=round(float(simulated.mean()), 2),
                    mean_error=round(float(errors.mean()), 2),
                    max_error=int(errors.max()),
                )

    def _gap_rows(self) -> Iterator[UsageGapRow]:
        horizon_s = self.timeline.horizon_s
        for workload, series in sorted(self.series.items()):
            times_s = np.concatenate([[0.0], np.minimum(series.times_s - self.start_unix_s, horizon_s), [horizon_s]])
            lengths_s = np.diff(times_s)
            for gap in np.flatnonzero(lengths_s > max(GAP_STEPS * series.step_s, LOOKBACK_S)).tolist():
                yield UsageGapRow(
                    workload=workload,
                    time=format_utc(self.start_unix_s + times_s[gap]),
                    time_s=float(times_s[gap]),
                    duration_s=float(lengths_s[gap]),
                )


def _minutes(spans: Sequence[Span]) -> float:
    """Return the minutes that at least one of *spans* covers."""
    total_s = covered_s = 0.0
    for from_s, to_s in sorted(spans):
        total_s += max(0.0, to_s - max(from_s, covered_s))
        covered_s = max(covered_s, to_s)
    return round(total_s / 60, 1)
