"""Merge the runs of a drain or an upgrade, and collect their metrics for the table ``ranges``."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace

from gxsim.analysis.questions.drain.drain_plan import DrainPlan
from gxsim.analysis.questions.drain.upgrade_plan import UpgradePlan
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


def merge_runs[Plan: (DrainPlan, UpgradePlan)](
    plan: Plan, others: Iterable[tuple[int, Plan]], widen: Callable[..., Plan], progress: Callable[[float], None] | None
) -> Plan:
    """*widen* the first of the ``runs`` of *plan* by the *others*, which come with their seeds, and add ``ranges``."""
    by_seed = {plan.seed: _collect_metrics(plan)}
    for seed, other in others:
        by_seed[seed] = _collect_metrics(other)
        plan = widen(plan, other, is_run=True)
        if progress:
            progress(len(by_seed) / plan.runs)
    return replace(plan, ranges=_build_ranges_table(by_seed)) if plan.runs > 1 else plan


def _build_ranges_table(by_seed: Mapping[int, Mapping[MetricKey, float | None]]) -> Table[RangeRow]:
    """Build the ``ranges`` table from the metrics of each seed. Durations that are infinite in any run are omitted."""
    infinite = {metric for metrics in by_seed.values() for metric, time_s in metrics.items() if time_s is None}
    finite: dict[int, RunMetrics] = {
        seed: {metric: time_s for metric, time_s in metrics.items() if time_s is not None and metric not in infinite}
        for seed, metrics in by_seed.items()
    }
    return range_table(finite)


def _collect_metrics(plan: DrainPlan | UpgradePlan) -> dict[MetricKey, float | None]:
    """Collect one run's metrics for the ``ranges`` table.

    Durations are in seconds, with None for infinite. Each kind of harm that occurred has the value 1.
    """
    services, quorums, duration_s = plan.observed.services, plan.observed.quorums, plan.duration_s
    failing = [(SERVICE, service.name, service.downtime) for service in services if service.is_certain]
    failing += [(GROUP, group.name, group.downtime) for group in quorums]
    times_s = {
        MetricKey(kind, name, UNAVAILABLE): None if downtime.is_permanent else downtime.total_s
        for kind, name, downtime in failing
    }
    harms = [flag_metric(kind, name, NOT_BACK) for kind, name, downtime in failing if downtime.is_permanent]
    harms += [flag_metric(row.kind, row.object, FAILS_PERMANENTLY) for row in plan.jobs.records() if row.failed]
    harms += [flag_metric(DRAIN, format_cause(obstacle.cause), OBSTACLE) for obstacle in plan.obstacles.records()]
    if duration_s is None:
        harms.append(flag_metric(DRAIN, "all nodes", BLOCKED))
    return {MetricKey(DRAIN, "all nodes", DURATION): duration_s} | times_s | dict.fromkeys(harms, 1.0)
