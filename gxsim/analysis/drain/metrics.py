"""Collect the metrics of each run of a drain or an upgrade, for the table ``ranges``."""

from collections.abc import Iterable, Mapping

from gxsim.analysis.drain.blockers import Obstacle
from gxsim.analysis.drain.downtime import QuorumDowntime, ServiceDowntime
from gxsim.analysis.drain.jobs import DrainJobRow
from gxsim.model.base.table import Table
from gxsim.simulation.dependencies.graph import GROUP, SERVICE
from gxsim.simulation.reasons.causes import format_cause
from gxsim.simulation.results.ranges import (
    BLOCKED,
    DRAIN,
    DURATION,
    FAILS_PERMANENTLY,
    NOT_BACK,
    OBSTACLE,
    UNAVAILABLE,
    MetricKey,
    RangeRow,
    RunMetrics,
    flag_metric,
    range_table,
)


def collect_run_metrics(
    duration_s: float | None,
    *,
    services: Iterable[ServiceDowntime],
    quorums: Iterable[QuorumDowntime],
    jobs: Table[DrainJobRow],
    obstacles: Table[Obstacle],
) -> dict[MetricKey, float | None]:
    """Collect one run's metrics for the ``ranges`` table.

    Durations are in seconds, with None for infinite. Each kind of harm that occurred has the value 1.
    """
    failing = [(SERVICE, service.name, service.downtime) for service in services if service.is_certain]
    failing += [(GROUP, group.name, group.downtime) for group in quorums]
    times_s = {
        MetricKey(kind, name, UNAVAILABLE): None if downtime.is_permanent else downtime.total_s
        for kind, name, downtime in failing
    }
    harms = [flag_metric(kind, name, NOT_BACK) for kind, name, downtime in failing if downtime.is_permanent]
    harms += [flag_metric(row.kind, row.object, FAILS_PERMANENTLY) for row in jobs.records() if row.failed]
    harms += [flag_metric(DRAIN, format_cause(obstacle.cause), OBSTACLE) for obstacle in obstacles.records()]
    if duration_s is None:
        harms.append(flag_metric(DRAIN, "all nodes", BLOCKED))
    return {MetricKey(DRAIN, "all nodes", DURATION): duration_s} | times_s | dict.fromkeys(harms, 1.0)


def build_ranges_table(by_seed: Mapping[int, Mapping[MetricKey, float | None]]) -> Table[RangeRow]:
    """Build the ``ranges`` table from the metrics of each seed. Durations that are infinite in any run are omitted."""
    infinite = {metric for metrics in by_seed.values() for metric, time_s in metrics.items() if time_s is None}
    finite: dict[int, RunMetrics] = {
        seed: {metric: time_s for metric, time_s in metrics.items() if time_s is not None and metric not in infinite}
        for seed, metrics in by_seed.items()
    }
    return range_table(finite)
