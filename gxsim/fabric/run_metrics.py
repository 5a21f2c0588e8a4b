"""Extract the metrics of channels that vary between runs, for the ``ranges`` table."""

from collections.abc import Mapping

from gxsim.fabric.tables import LEDGER, LEDGER_CLIENTS, LEDGER_LATENCY, LEDGER_PAUSES, LedgerChannelRow
from gxsim.model.base.table import AnyTable
from gxsim.simulation.dependencies.graph import CHANNEL
from gxsim.simulation.results.ranges import (
    COMMIT_P99,
    LOST,
    OUTBOX,
    PROJECTOR_LAG,
    STALL,
    MetricKey,
    RunMetrics,
)
from gxsim.traffic.results.request_ranges import downtime_metrics


def channel_metrics(tables: Mapping[str, AnyTable]) -> RunMetrics:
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
