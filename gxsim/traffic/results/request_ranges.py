"""Extract the request and ledger metrics that vary between runs, for the ``ranges`` table."""

from collections.abc import Mapping

from gxsim.fabric.tables import LEDGER, LEDGER_CLIENTS, LEDGER_LATENCY, LEDGER_PAUSES, LedgerChannelRow
from gxsim.model.base.table import Table
from gxsim.simulation.dependencies.graph import CHANNEL, PATH
from gxsim.simulation.results.ranges import (
    COMMIT_P99,
    FAILED_REQUESTS,
    LASTS,
    LOST,
    NOT_ANSWERED,
    OUTBOX,
    P99,
    PHASE,
    PROJECTOR_LAG,
    STALL,
    USERS,
    MetricKey,
    RunMetrics,
    extract_metrics,
)
from gxsim.traffic.results.tables import ALL, PATHS


def downtime_metrics(tables: Mapping[str, Table], kind: str) -> RunMetrics:
    """Return the downtime metrics of the objects of one *kind*, from the ``failing`` table."""
    return {
        metric: value
        for metric, value in extract_metrics({"failing": tables["failing"]}).items()
        if metric.kind == kind
    }


def path_metrics(tables: Mapping[str, Table]) -> RunMetrics:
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


def channel_metrics(tables: Mapping[str, Table]) -> RunMetrics:
    """Return the downtime, longest stall, peak backlog and lag, commit latency and lost commands of each channel."""
    metrics = downtime_metrics(tables, CHANNEL)

    def keep_max(row: LedgerChannelRow, name: str, value: float | None, unit: str = "duration") -> None:
        if value is not None:
            metric = MetricKey(CHANNEL, row.channel, name, unit)
            metrics[metric] = max(float(value), metrics.get(metric, 0.0))

    for pause in LEDGER_PAUSES.read(tables):
        keep_max(pause, STALL, pause.to_s - pause.from_s if pause.state == "stalled" else None)
    for levels in LEDGER.read(tables):
        keep_max(levels, OUTBOX, levels.most_outbox, "count")
        keep_max(levels, PROJECTOR_LAG, levels.projector_lag_s)
    for stage in LEDGER_LATENCY.read(tables):
        keep_max(stage, COMMIT_P99, stage.p99_s if stage.latency == "created_to_committed" else None)
    for clients in LEDGER_CLIENTS.read(tables):
        keep_max(clients, LOST, clients.lost, "count")
    return metrics
