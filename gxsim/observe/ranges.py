"""The figures of one run that hang on chance, and their ranges over several runs."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from statistics import fmean, median_low
from typing import Any, NamedTuple

from gxsim.dependencies.graph import GROUP, NODE, SERVICE
from gxsim.observe.jobs import COMPLETE, has_failed
from gxsim.observe.table import Column, Table, TableSchema
from gxsim.observe.uptime import UPTIME

WORKLOAD, EXPECTATION, JOB, CRON_JOB = "Workload", "Expectation", "Job", "CronJob"
DETECTED, WITHOUT, NO_ENDPOINT, NO_POD, UNAVAILABLE = "detected", "without", "no_endpoint", "no_pod", "unavailable"
SKEW, WRITE_GAP, BACK, TOOK, NO_SUCCESS = "skew", "write_gap", "back", "took", "without_success"
SUCCEEDED, FAILED, SKIPPED, LATE = "succeeded", "failed", "skipped", "late"
DURATION = "duration"
USERS, PHASE = "Users", "Phase"
FAILED_REQUESTS, LASTS, NOT_ANSWERED, P99 = "failed_requests", "lasts", "not_answered", "p99"
STALL, OUTBOX, PROJECTOR_LAG, COMMIT_P99, LOST = "stall", "outbox", "projector_lag", "commit_p99", "lost"
# A run without such a row had no such outage.
ZERO_IF_ABSENT = (WITHOUT, NO_ENDPOINT, NO_POD, UNAVAILABLE, WRITE_GAP, LASTS, STALL)
RANGES = TableSchema(
    "ranges",
    "Figures over several runs with one seed each (--runs); all other tables are of the first run",
    (
        Column("kind", str, "Kind of the object, or Expectation"),
        Column("object", str, "Name of the object, after its namespace; or the text of the expectation"),
        Column(
            "measure",
            str,
            "detected (a lost node is marked NotReady, at the latest), without (the longest downtime of a pod), "
            "no_endpoint, no_pod, unavailable (in all), skew, write_gap (the longest), back (after the last node); of "
            "Jobs and CronJobs succeeded, failed, skipped, late, took, without_success; duration (of a drain); "
            "failed_requests of Users; lasts, not_answered, p99 of a Phase; of a Channel stall, outbox, projector_lag "
            "(each the largest), commit_p99 (from the command), lost; or that of the expectation",
        ),
        Column("unit", str, "duration (seconds), percent, or a count"),
        Column("first", float, "Its value in the first run; empty: it has none there"),
        Column("low", float, "The least value of all runs"),
        Column("median", float, "The value in the middle"),
        Column("mean", float, "Their mean"),
        Column("high", float, "The largest"),
        Column("high_seed", int, "The seed of the first run that has the largest"),
        Column("runs", int, "Runs in which it has a value"),
        Column("runs_above_zero", int, "Those in which that is not 0"),
    ),
    given_by=("gxsim run", "gxsim lose", "gxsim drain", "gxsim drain --all", "gxsim paths", "gxsim ledger"),
)


class Figure(NamedTuple):
    """What is measured of an object, and in which unit."""

    kind: str
    object: str
    measure: str
    unit: str = "duration"


Figures = dict[Figure, float]


def figures_of(tables: Mapping[str, Table]) -> Figures:
    """The figures that *tables* of a run or of a loss have; of several values for one, the largest."""
    figures: Figures = {}
    for figure, value in _values(tables):
        figures[figure] = max(float(value), figures.get(figure, 0.0))
    return figures


def _values(tables: Mapping[str, Table]) -> Iterator[tuple[Figure, float]]:
    def rows(name: str) -> Iterable[dict[str, Any]]:
        return tables[name].rows() if name in tables else ()

    for row in rows("node_losses"):
        if row["noticed_s"] is not None:
            yield Figure(NODE, row["node"], DETECTED), row["noticed_s"] - row["lost_s"]
    for row in rows("uptime" if "uptime" in tables else "failing"):
        if row.get("state", "fails") == "fails":
            yield Figure(row["kind"], row["object"], UNAVAILABLE), row["failing_s"]
    yield from ((Figure(SERVICE, row["service"], NO_ENDPOINT), row["none_s"]) for row in rows("services"))
    yield from ((Figure(WORKLOAD, row["workload"], NO_POD), row["none_s"]) for row in rows("workloads_without_service"))
    yield from ((Figure(WORKLOAD, row["workload"], WITHOUT), row["without_s"]) for row in rows("pods"))
    yield from ((Figure(WORKLOAD, row["workload"], SKEW, "count"), row["skew"]) for row in rows("skews"))
    yield from ((Figure(GROUP, row["group"], WRITE_GAP), row["gap_s"]) for row in rows("write_gaps"))
    for row in rows("returns"):
        if row["after_s"] is not None:
            yield Figure(row["kind"], row["object"], BACK), row["after_s"]
    for row in rows("cron_jobs"):
        yield Figure(CRON_JOB, row["cron_job"], NO_SUCCESS), row["without_success_s"]
        for measure in (SUCCEEDED, FAILED, SKIPPED, LATE):
            yield Figure(CRON_JOB, row["cron_job"], measure, "count"), row[measure]
    for row in (row for row in rows("jobs") if not row["cron_job"]):
        yield Figure(JOB, row["job"], SUCCEEDED, "count"), row["outcome"] == COMPLETE
        yield Figure(JOB, row["job"], FAILED, "count"), has_failed(row)
        if row["outcome"] == COMPLETE:
            yield Figure(JOB, row["job"], TOOK), row["took_s"]


def range_table(by_seed: Mapping[int, Figures]) -> Table:
    """The table ``ranges`` of runs by their seeds, the first run first; outages that no run has are left out."""
    rows, first = [], next(iter(by_seed.values()))
    for figure in sorted({figure for figures in by_seed.values() for figure in figures}):
        absent = 0.0 if figure.measure in ZERO_IF_ABSENT and figure.kind != EXPECTATION else None
        values = {seed: value for seed, own in by_seed.items() if (value := own.get(figure, absent)) is not None}
        if any(values.values()) or absent is None:
            high_seed = max(values, key=values.__getitem__)
            rows.append(
                {
                    **figure._asdict(),
                    "first": first.get(figure, absent),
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


def by_figure(ranges: Table | None) -> dict[Sequence[str], dict[str, Any]]:
    """The rows of *ranges* by kind, object and measure; none of a single run."""
    return {(row["kind"], row["object"], row["measure"]): row for row in ranges.rows()} if ranges else {}


def with_ranges(uptime: Table, ranges: Table, horizon_s: float) -> Table:
    """*uptime* of the first run with the shares of all."""
    known, rows = by_figure(ranges), []
    for row in uptime.rows():
        failing_s = known.get((row["kind"], row["object"], UNAVAILABLE), {})
        for name, of_failing in (("low", "high"), ("high", "low"), ("mean", "mean")):
            row[f"available_{name}_percent"] = 100 * (1 - failing_s.get(of_failing, 0.0) / horizon_s)
        rows.append(row)
    return UPTIME.table(rows)
