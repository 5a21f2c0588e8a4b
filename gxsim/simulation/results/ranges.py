"""The metrics that vary with the random seed, and their ranges across several runs."""

from collections.abc import Iterator, Mapping, Sequence
from statistics import fmean, median_low
from typing import Annotated, NamedTuple

from msgspec import structs

from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.simulation.dependencies.graph import GROUP, NODE, SERVICE
from gxsim.simulation.results.consensus import WRITE_GAPS
from gxsim.simulation.results.cron_jobs import CRON_JOBS
from gxsim.simulation.results.health import FAILING, UPTIME, UptimeRow
from gxsim.simulation.results.jobs import COMPLETE, JOBS
from gxsim.simulation.results.pods import NOT_RECOVERED, PODS
from gxsim.simulation.results.recovery_order import RETURNS
from gxsim.simulation.results.services import SERVICES
from gxsim.simulation.results.unrecovered import UNRECOVERED
from gxsim.simulation.results.workloads import NODE_LOSSES, SKEWS

WORKLOAD, EXPECTATION, JOB, CRON_JOB = "Workload", "Expectation", "Job", "CronJob"
DETECTED, WITHOUT, NO_ENDPOINT, NO_POD, UNAVAILABLE = "detected", "without", "no_endpoint", "no_pod", "unavailable"
SKEW, WRITE_GAP, BACK, TOOK, NO_SUCCESS = "skew", "write_gap", "back", "took", "without_success"
SUCCEEDED, FAILED, SKIPPED, LATE = "succeeded", "failed", "skipped", "late"
DURATION = "duration"
USERS, PHASE = "Users", "Phase"
FAILED_REQUESTS, LASTS, NOT_ANSWERED, P99 = "failed_requests", "lasts", "not_answered", "p99"
STALL, OUTBOX, PROJECTOR_LAG, COMMIT_P99, LOST = "stall", "outbox", "projector_lag", "commit_p99", "lost"
POD, DRAIN, ALL = "Pod", "Drain", "all"
MAY_FAIL_FOR, NO_MAJORITY, REFUSED_FOR, LAST_BACK = "may_fail", "no_majority", "refused_for", "last_back"
# Flags: 1 if the problem occurred in a run.
NOT_BACK, PODS_DOWN, LOST_VOTER, OUT_OF_MEMORY = "not_back", "pods_away", "lost_voter", "out_of_memory"
FAILS_PERMANENTLY, REFUSED, HANGS, DEGRADED, DATA_LEFT = "fails_for_good", "refused", "hangs", "degraded", "data_left"
DOWN, BLOCKED, OBSTACLE, STUCK_ROLLOUT = "down", "blocked", "obstacle", "stuck_rollout"
FLAGS = (
    *(NOT_BACK, PODS_DOWN, LOST_VOTER, OUT_OF_MEMORY, FAILS_PERMANENTLY, REFUSED, HANGS, DEGRADED, DATA_LEFT),
    *(DOWN, BLOCKED, OBSTACLE, STUCK_ROLLOUT),
)

# A run without a row for one of these metrics had no such outage.
ZERO_IF_ABSENT = (
    WITHOUT,
    NO_ENDPOINT,
    NO_POD,
    UNAVAILABLE,
    WRITE_GAP,
    LASTS,
    STALL,
    MAY_FAIL_FOR,
    NO_MAJORITY,
    REFUSED_FOR,
    *FLAGS,
)


class RangeRow(Row, frozen=True):
    """Range of each metric across runs with different seeds (--runs). All other tables describe the first run."""

    kind: Annotated[str, "Kind of the object, or Expectation"]
    object: Annotated[str, "Namespace and name of the object, or the text of the expectation"]
    measure: Annotated[
        str,
        "Metric. Durations: detected (latest NotReady), without (longest pod downtime), no_endpoint, no_pod, "
        "unavailable (total), skew, write_gap (longest), back (after the last node recovers), duration (of a "
        "drain). Jobs and CronJobs: succeeded, failed, skipped, late, took, without_success. Users: "
        "failed_requests. Phase: lasts, not_answered, p99. Channel: stall, outbox, projector_lag (each the "
        "maximum), commit_p99 (from the command), lost. Others: may_fail, no_majority, refused_for, last_back "
        "(of all objects of a kind). Flags, 1 if it occurred in the run: not_back, pods_away, lost_voter, "
        "out_of_memory, fails_for_good, refused, hangs, degraded, data_left, down, blocked, obstacle, "
        "stuck_rollout. For an expectation, its metric",
    ]
    unit: Annotated[str, "duration (seconds), percent, or a count"]
    first: Annotated[float | None, "Value in the first run, if any"]
    low: Annotated[float, "Minimum across runs"]
    median: Annotated[float, "Median across runs"]
    mean: Annotated[float, "Mean across runs"]
    high: Annotated[float, "Maximum across runs"]
    high_seed: Annotated[int, "Seed of the first run that reaches the maximum"]
    runs: Annotated[int, "Runs with a value"]
    runs_above_zero: Annotated[int, "Runs with a non-zero value"]


RANGES = TableSchema.of(
    RangeRow,
    "ranges",
    given_by=("gxsim run", "gxsim lose", "gxsim drain", "gxsim drain --all", "gxsim paths", "gxsim ledger"),
)


class MetricKey(NamedTuple):
    """Identifies a metric: the object, what is measured, and the unit."""

    kind: str
    object: str
    measure: str
    unit: str = "duration"


RunMetrics = dict[MetricKey, float]


def flag_metric(kind: str, name: str, measure: str) -> MetricKey:
    """Return the key of the flag *measure*, one of ``FLAGS``, for the object *name* of this *kind*."""
    return MetricKey(kind, name, measure, "count")


def extract_metrics(tables: Mapping[str, AnyTable]) -> RunMetrics:
    """Extract the metrics of one run from its result *tables*, keeping the largest of several values."""
    metrics: RunMetrics = {}
    for metric, value in _values(tables):
        metrics[metric] = max(float(value), metrics.get(metric, float(value)))
    return metrics


def _values(tables: Mapping[str, AnyTable]) -> Iterator[tuple[MetricKey, float]]:
    """Yield every (metric, value) pair in *tables*. A metric may occur more than once."""
    for node in NODE_LOSSES.read(tables):
        if node.noticed_s is not None:
            yield MetricKey(NODE, node.node, DETECTED), node.noticed_s - node.lost_s
    yield from ((MetricKey(item.kind, item.object, UNAVAILABLE), item.failing_s) for item in UPTIME.read(tables))
    for outage in FAILING.read(tables):
        if outage.state == "fails" and UPTIME.name not in tables:
            yield MetricKey(outage.kind, outage.object, UNAVAILABLE), outage.failing_s
        if outage.may_fail_s:
            yield MetricKey(outage.kind, outage.object, MAY_FAIL_FOR), outage.may_fail_s
        if outage.state == "fails" and outage.to_s is None:
            yield flag_metric(outage.kind, outage.object, NOT_BACK), 1
    for service in SERVICES.read(tables):
        yield MetricKey(SERVICE, service.service, NO_ENDPOINT), service.none_s
        if service.none_s and service.none_to_s is None:
            yield flag_metric(SERVICE, service.service, NOT_BACK), 1
    for fate in PODS.read(tables):
        yield MetricKey(WORKLOAD, fate.workload, WITHOUT), fate.without_s
        if fate.outcome in NOT_RECOVERED:
            yield flag_metric(WORKLOAD, fate.workload, PODS_DOWN), 1
    yield from ((flag_metric(WORKLOAD, pods.workload, PODS_DOWN), 1) for pods in UNRECOVERED.read(tables))
    yield from ((MetricKey(WORKLOAD, skew.workload, SKEW, "count"), skew.skew) for skew in SKEWS.read(tables))
    yield from ((MetricKey(GROUP, gap.group, WRITE_GAP), gap.gap_s) for gap in WRITE_GAPS.read(tables))
    for recovery in RETURNS.read(tables):
        if recovery.after_s is not None:
            yield MetricKey(recovery.kind, recovery.object, BACK), recovery.after_s
        else:
            yield flag_metric(recovery.kind, recovery.object, NOT_BACK), 1
    for cron in CRON_JOBS.read(tables):
        yield MetricKey(CRON_JOB, cron.cron_job, NO_SUCCESS), cron.without_success_s
        counts = {SUCCEEDED: cron.succeeded, FAILED: cron.failed, SKIPPED: cron.skipped, LATE: cron.late}
        yield from ((MetricKey(CRON_JOB, cron.cron_job, measure, "count"), counts[measure]) for measure in counts)
    for job in (job for job in JOBS.read(tables) if not job.cron_job):
        yield MetricKey(JOB, job.job, SUCCEEDED, "count"), job.outcome == COMPLETE
        yield MetricKey(JOB, job.job, FAILED, "count"), job.has_failed
        if job.outcome == COMPLETE and job.took_s is not None:
            yield MetricKey(JOB, job.job, TOOK), job.took_s


def range_table(by_seed: Mapping[int, RunMetrics]) -> Table[RangeRow]:
    """Build the table ``ranges`` from the metrics of each seed, first run first. Omit outages that no run has."""
    rows, first = [], next(iter(by_seed.values()))
    for metric in sorted({metric for metrics in by_seed.values() for metric in metrics}):
        absent = 0.0 if metric.measure in ZERO_IF_ABSENT and metric.kind != EXPECTATION else None
        values = {
            seed: value
            for seed, run_metrics in by_seed.items()
            if (value := run_metrics.get(metric, absent)) is not None
        }
        if any(values.values()) or absent is None:
            high_seed = max(values, key=values.__getitem__)
            rows.append(
                RangeRow(
                    *metric,
                    first=first.get(metric, absent),
                    low=min(values.values()),
                    median=median_low(values.values()),
                    mean=fmean(values.values()),
                    high=values[high_seed],
                    high_seed=high_seed,
                    runs=len(values),
                    runs_above_zero=sum(value > 0 for value in values.values()),
                )
            )
    return RANGES.build(rows)


def index_ranges(ranges: Table[RangeRow] | None) -> dict[Sequence[str], RangeRow]:
    """Index the rows of *ranges* by (kind, object, measure); empty for a single run, which has no ranges."""
    return {(row.kind, row.object, row.measure): row for row in ranges.records()} if ranges else {}


def add_uptime_ranges(uptime: Table[UptimeRow], ranges: Table[RangeRow], horizon_s: float) -> Table[UptimeRow]:
    """Return the first run's table *uptime* with the minimum, maximum and mean availability of all runs."""
    known, rows = index_ranges(ranges), []
    for row in uptime.records():
        downtime = known.get((row.kind, row.object, UNAVAILABLE))
        times_s = (downtime.high, downtime.low, downtime.mean) if downtime else (0.0, 0.0, 0.0)
        low, high, mean = (100 * (1 - time_s / horizon_s) for time_s in times_s)
        rows.append(
            structs.replace(row, available_low_percent=low, available_high_percent=high, available_mean_percent=mean)
        )
    return UPTIME.build(rows)
