"""Extract the metrics of requests that vary between runs, for the ``ranges`` table."""

from collections.abc import Mapping

from gxsim.model.base.table import AnyTable
from gxsim.simulation.dependencies.graph import PATH
from gxsim.simulation.results.ranges import (
    FAILED_REQUESTS,
    LASTS,
    NOT_ANSWERED,
    P99,
    PHASE,
    USERS,
    MetricKey,
    RunMetrics,
    extract_metrics,
)
from gxsim.traffic.results.tables import ALL, PATHS


def downtime_metrics(tables: Mapping[str, AnyTable], kind: str) -> RunMetrics:
    """Return the downtime metrics of the objects of one *kind*, from the ``failing`` table."""
    metrics = extract_metrics({"failing": tables["failing"]})
    return {metric: value for metric, value in metrics.items() if metric.kind == kind}


def path_metrics(tables: Mapping[str, AnyTable]) -> RunMetrics:
    """Return the downtime of each path, the failed requests of each population, and the metrics of each phase."""
    metrics = downtime_metrics(tables, PATH)
    for row in (row for row in PATHS.read(tables) if row.path == ALL):
        failed = MetricKey(USERS, row.population, FAILED_REQUESTS, "count")
        metrics[failed] = metrics.get(failed, 0.0) + row.sent - row.answered
        if row.population == ALL:
            metrics[MetricKey(PHASE, row.phase, LASTS)] = row.lasts_s
            if row.sent:
                failed_share = 1 - row.answered / row.sent
                metrics[MetricKey(PHASE, row.phase, NOT_ANSWERED, "percent")] = 100 * failed_share
            if row.p99_s is not None and not row.is_endless("p99"):
                metrics[MetricKey(PHASE, row.phase, P99)] = row.p99_s
    return metrics
