"""The metrics that vary with the random seed, and their ranges across several runs."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from statistics import fmean, median_low
from typing import Any, NamedTuple

from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.simulation.dependencies.graph import GROUP, NODE, SERVICE
from gxsim.simulation.results.jobs import COMPLETE, has_failed
from gxsim.simulation.results.uptime import UPTIME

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
NOT_RECOVERED = ("stuck", "Pending", "not ready yet")  # the outcomes of pods without a serving replacement at the end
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
RANGES = TableSchema(
    "ranges",
    "Range of each metric across runs with different seeds (--runs). All other tables describe the first run",
    (
        Column("kind", str, "Kind of the object, or Expectation"),
        Column("object", str, "Namespace and name of the object, or the text of the expectation"),
        Column(
            "measure",
            str,
            "Metric. Durations: detected (latest NotReady), without (longest pod downtime), no_endpoint, no_pod, "
            "unavailable (total), skew, write_gap (longest), back (after the last node recovers), duration (of a "
            "drain). Jobs and CronJobs: succeeded, failed, skipped, late, took, without_success. Users: "
            "failed_requests. Phase: lasts, not_answered, p99. Channel: stall, outbox, projector_lag (each the "
            "maximum), commit_p99 (from the command), lost. Others: may_fail, no_majority, refused_for, last_back "
            "(of all objects of a kind). Flags, 1 if it occurred in the run: not_back, pods_away, lost_voter, "
            "out_of_memory, fails_for_good, refused, hangs, degraded, data_left, down, blocked, obstacle, "
            "stuck_rollout. For an expectation, its metric",
        ),
        Column("unit", str, "duration (seconds), percent, or a count"),
        Column("first", float, "Value in the first run, if any"),
        Column("low", float, "Minimum across runs"),
        Column("median", float, "Median across runs"),
        Column("mean", float, "Mean across runs"),
        Column("high", float, "Maximum across runs"),
        Column("high_seed", int, "Seed of the first run that reaches the maximum"),
        Column("runs", int, "Runs with a value"),
        Column("runs_above_zero", int, "Runs with a non-zero value"),
    ),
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


def extract_metrics(tables: Mapping[str, Table]) -> RunMetrics:
    """Extract the metrics of one run from its result *tables*, keeping the largest of several values."""
    metrics: RunMetrics = {}
    for metric, value in _values(tables):
        metrics[metric] = max(float(value), metrics.get(metric, float(value)))
    return metrics


def _values(tables: Mapping[str, Table]) -> Iterator[tuple[MetricKey, float]]:
    """Yield every (metric, value) pair in *tables*. A metric may occur more than once."""

    def rows(name: str) -> Iterable[dict[str, Any]]:
        return tables[name].rows() if name in tables else ()

    for row in rows("node_losses"):
        if row["noticed_s"] is not None:
            yield MetricKey(NODE, row["node"], DETECTED), row["noticed_s"] - row["lost_s"]
    for row in rows("uptime" if "uptime" in tables else "failing"):
        if row.get("state", "fails") == "fails":
            yield MetricKey(row["kind"], row["object"], UNAVAILABLE), row["failing_s"]
    for row in rows("failing"):
        if row["may_fail_s"]:
            yield MetricKey(row["kind"], row["object"], MAY_FAIL_FOR), row["may_fail_s"]
        if row["state"] == "fails" and row["to_s"] is None:
            yield flag_metric(row["kind"], row["object"], NOT_BACK), 1
    yield from ((MetricKey(GROUP, row["group"], NO_MAJORITY), row["none_s"]) for row in rows("lost_majorities"))
    for table, kind, name in (
        ("services", SERVICE, "service"),
        ("workloads_without_service", WORKLOAD, "workload"),
        ("lost_majorities", GROUP, "group"),
    ):
        permanent = (row for row in rows(table) if row["none_s"] and row["none_to_s"] is None)
        yield from ((flag_metric(kind, row[name], NOT_BACK), 1) for row in permanent)
    yield from (
        (flag_metric(WORKLOAD, row["workload"], PODS_DOWN), 1)
        for row in rows("pods")
        if row["outcome"] in NOT_RECOVERED
    )
    yield from ((flag_metric(WORKLOAD, row["workload"], PODS_DOWN), 1) for row in rows("unrecovered"))
    yield from ((MetricKey(SERVICE, row["service"], NO_ENDPOINT), row["none_s"]) for row in rows("services"))
    yield from (
        (MetricKey(WORKLOAD, row["workload"], NO_POD), row["none_s"]) for row in rows("workloads_without_service")
    )
    yield from ((MetricKey(WORKLOAD, row["workload"], WITHOUT), row["without_s"]) for row in rows("pods"))
    yield from ((MetricKey(WORKLOAD, row["workload"], SKEW, "count"), row["skew"]) for row in rows("skews"))
    yield from ((MetricKey(GROUP, row["group"], WRITE_GAP), row["gap_s"]) for row in rows("write_gaps"))
    for row in rows("returns"):
        if row["after_s"] is not None:
            yield MetricKey(row["kind"], row["object"], BACK), row["after_s"]
        else:
            yield flag_metric(row["kind"], row["object"], NOT_BACK), 1
    for row in rows("cron_jobs"):
        yield MetricKey(CRON_JOB, row["cron_job"], NO_SUCCESS), row["without_success_s"]
        for measure in (SUCCEEDED, FAILED, SKIPPED, LATE):
            yield MetricKey(CRON_JOB, row["cron_job"], measure, "count"), row[measure]
    for row in (row for row in rows("jobs") if not row["cron_job"]):
        yield MetricKey(JOB, row["job"], SUCCEEDED, "count"), row["outcome"] == COMPLETE
        yield MetricKey(JOB, row["job"], FAILED, "count"), has_failed(row)
        if row["outcome"] == COMPLETE:
            yield MetricKey(JOB, row["job"], TOOK), row["took_s"]


def range_table(by_seed: Mapping[int, RunMetrics]) -> Table:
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
                {
                    **metric._asdict(),
                    "first": first.get(metric, absent),
                    "low": min(values.values()),
                    "median": median_low(values.values()),
                    "mean": fmean(values.values()),
                    "high": values[high_seed],
                    "high_seed": high_seed,
                    "runs": len(values),
                    "runs_above_zero": sum(value > 0 for value in values.values()),
                }
            )
    return RANGES.table(rows)


def index_ranges(ranges: Table | None) -> dict[Sequence[str], dict[str, Any]]:
    """Index the rows of *ranges* by (kind, object, measure); empty for a single run, which has no ranges."""
    return {(row["kind"], row["object"], row["measure"]): row for row in ranges.rows()} if ranges else {}


def add_uptime_ranges(uptime: Table, ranges: Table, horizon_s: float) -> Table:
    """Return the first run's table *uptime* with the minimum, maximum and mean availability of all runs."""
    known, rows = index_ranges(ranges), []
    for row in uptime.rows():
        failing_s = known.get((row["kind"], row["object"], UNAVAILABLE), {})
        for name, downtime_column in (("low", "high"), ("high", "low"), ("mean", "mean")):
            row[f"available_{name}_percent"] = 100 * (1 - failing_s.get(downtime_column, 0.0) / horizon_s)
        rows.append(row)
    return UPTIME.table(rows)
