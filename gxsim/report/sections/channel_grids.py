"""Detail tables about Fabric channels: stalls, latency, peers, clients and capacity."""

import math
from collections.abc import Iterable
from functools import partial

from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.traffic_problems import Tables, format_rate
from gxsim.fabric.backlog import IDLE, STALLED
from gxsim.fabric.capacity import has_unconfirmed_latency
from gxsim.fabric.capacity_tables import LEDGER_LIMIT, StageCapacityRow
from gxsim.fabric.inputs import LEDGER_INPUTS
from gxsim.fabric.saturation import LoadTestRow
from gxsim.fabric.series import LedgerSeries
from gxsim.fabric.tables import (
    PROBABILITIES,
    LedgerClientRow,
    LedgerLatencyRow,
    LedgerPeerRow,
)
from gxsim.model.base.table import Table
from gxsim.report.text.formatting import duration, time_of_day
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.report.text.table_drawing import draw_table

LATENCY_CAVEAT = "Latency is checked against Fabric 2.5 only up to 36 writes/s, and not with CouchDB."
LATENCY_NAMES = {
    "created_to_acknowledged": "command to acknowledgement",
    "submitted_to_committed": "submission to commit",
    "created_to_committed": "command to commit",
    "committed_to_projected": "commit to projection",
    "created_to_projected": "command to projection",
    "block_interval": "block interval",
}
CLIENT_ERRORS = ("lost", "resubmitted", "duplicates", "applied_twice", "void", "refused", "timed_out")


def channel_grids(result: Result) -> list[Grid]:
    """Return the detail tables for the channels of a run. Empty if it simulated none."""
    if not result.ledgers:
        return []
    tables, caveat = result.tables, " ".join(latency_caveats(result.ledgers))
    return [
        _channels_grid(result),
        _clients_grid(tables["ledger_clients"]),
        _latency_grid(tables["ledger_latency"], caveat),
        _peers_grid(tables["ledger_peers"], result.case.scenario.clock_s),
        _stages_grid(tables["ledger_capacity"]),
        _assumptions_grid(tables),
    ]


def latency_caveats(ledgers: Iterable[LedgerSeries]) -> list[str]:
    """Return the caveat on latency if it could apply to any of these channels."""
    return [LATENCY_CAVEAT] if any(has_unconfirmed_latency(series.channel) for series in ledgers) else []


def format_latency_range(low_s: float | None, high_s: float | None) -> str:
    """Format the mean latency from fast to slow peers as ``1.2s to 2s``. Empty if even fast peers have none."""
    if low_s is None:
        return ""
    if high_s is None:
        return f"{duration(low_s)} to unbounded"
    return " to ".join(dict.fromkeys(duration(end_s) for end_s in sorted((low_s, high_s))))


def _channels_grid(result: Result) -> Grid:
    """Tabulate the commits, stalls, peak outbox size and projector lag of each Fabric channel."""
    rows = []
    for series in result.ledgers:
        stall, idle = series.longest_pause(STALLED), series.longest_pause(IDLE)
        caught_up = Cell(time_of_day(stall.caught_up_s if stall else None, result.case.scenario.clock_s))
        rows.append(
            row(
                series.name,
                f"{int(series.committed.sum()):,}",
                f"{int(series.height[-1]):,}",
                str(sum(pause.state == STALLED for pause in series.pauses)),
                Cell(duration(stall.duration_s), "bad") if stall else "–",
                Cell("not yet", "bad") if stall and stall.caught_up_s is None else caught_up,
                Cell(duration(idle.duration_s), "warn") if idle else "–",
                f"{int(series.most_outbox.max()):,}",
                duration(float(series.projector_lag_s.max())),
            )
        )
    titles = ("Committed", "Blocks", "Stalls", "Longest stall", "Caught up", "Idle", "Max outbox", "Max lag")
    columns = (Heading("Channel"), *(Heading(title, numeric=True) for title in titles))
    legend = "In a stall, commands wait and the event peer commits none; lag is that of the projector."
    return Grid(name="ledger", title="Channels", legend=legend, columns=columns, rows=tuple(rows))


def _latency_grid(table: Table[LedgerLatencyRow], caveat: str) -> Grid:
    if any(None in stage.quantiles_s for stage in table.records()):
        caveat = f"Percentiles with too few samples are left out; a longer horizon gives more. {caveat}".strip()
    return draw_table(
        table,
        "Write latency",
        "channel",
        ("latency", lambda stage: LATENCY_NAMES[stage.latency]),
        ("count", lambda stage: f"{stage.count:,}"),
        *PROBABILITIES,
        legend=caveat,
    )


def _peers_grid(table: Table[LedgerPeerRow], clock_s: float) -> Grid:
    """Tabulate how far each peer falls behind and when it catches up. The run starts at time of day *clock_s*."""
    return draw_table(
        table,
        "Peers (in blocks)",
        "channel",
        "peer",
        ("height", lambda peer: f"{peer.height:,}"),
        ("behind", lambda peer: Cell(f"{peer.behind:,}", "" if peer.behind_from_s is None else "warn")),
        ("behind_from_s", lambda peer: time_of_day(peer.behind_from_s, clock_s)),
        ("level_s", lambda peer: time_of_day(None if peer.behind_from_s is None else peer.level_s, clock_s)),
        ("catch_up_per_s", lambda peer: format_known_rate(peer.catch_up_per_s)),
    )


def _clients_grid(table: Table[LedgerClientRow]) -> Grid:
    """Tabulate the lost and repeated commands of each channel that has any."""

    def format_count(error: str, client: LedgerClientRow) -> Cell:
        count = getattr(client, error)
        return Cell(f"{count:,}", "bad" if count and error == "applied_twice" else "")

    clients = [client for client in table.records() if any(getattr(client, error) for error in CLIENT_ERRORS)]
    errors = [error for error in CLIENT_ERRORS if any(getattr(client, error) for client in clients)]
    counts = [(error, partial(format_count, error)) for error in errors]
    title = "Lost and repeated commands"
    return draw_table(table, title, "channel", "broadcast", "resubmission", *counts, rows=clients)


def _stages_grid(table: Table[StageCapacityRow]) -> Grid:
    return draw_table(
        table.keep(lambda stage: math.isfinite(stage.per_s)),
        "Capacity by stage",
        "channel",
        "stage",
        ("per_s", lambda stage: rate_range(stage.low_per_s, stage.high_per_s)),
        "cause",
    )


def _assumptions_grid(tables: Tables) -> Grid:
    """Tabulate the write rate, default costs and throughput limits that each channel is simulated with."""
    limits = {limit.channel: limit for limit in LEDGER_LIMIT.read(tables)}
    rows = []
    for inputs in LEDGER_INPUTS.read(tables):
        limit = limits[inputs.channel]
        source = f" (source: {inputs.source})" if inputs.source else ""
        values = {
            "write rate": format_rate(inputs.writes_per_s) + source,
            "mean latency without faults": format_latency_range(limit.low_latency_s, limit.high_latency_s),
            "default costs": inputs.default_costs,
            "not benchmarked": str(limit.unmeasured),
        }
        if inputs.growth_low_per_s is not None and inputs.growth_high_per_s is not None:
            implied = rate_range(inputs.growth_low_per_s, inputs.growth_high_per_s)
            values[f"rate implied by growth {inputs.contradicted_by!r}"] = implied
        if limit.low_limit != limit.limit:
            values["bottleneck with slow peers"] = f"{limit.low_limit}: {limit.low_cause}"
        if limit.refuses_from_per_s is not None:
            values["gateway rejects from"] = format_rate(limit.refuses_from_per_s)
        if limit.waiting_per_s is not None:
            values["capacity with waitsForCommit"] = format_rate(limit.waiting_per_s)
        rows += [row(inputs.channel, name, value) for name, value in values.items() if value]
    columns = (Heading("Channel"), Heading("Item"), Heading("Value"))
    return Grid(name="ledger_inputs", title="Channel assumptions and limits", columns=columns, rows=tuple(rows))


def saturation_grid(table: Table[LoadTestRow], caveat: str = "") -> Grid:
    """Tabulate throughput and latency at each simulated write rate."""
    return draw_table(
        table,
        "Load sweep, without faults",
        "channel",
        ("offered_per_s", lambda load: format_rate(load.offered_per_s)),
        ("committed_per_s", lambda load: format_rate(load.committed_per_s)),
        ("confirmed_per_s", lambda load: format_rate(load.confirmed_per_s)),
        ("failed_per_s", _failed_writes),
        ("latency_s", _sweep_latency),
        ("stage", lambda load: Cell(load.stage or "–", "bad" if load.saturated else "")),
        legend=caveat,
    )


def _sweep_latency(load: LoadTestRow) -> str:
    if load.latency_s is None:
        return "unbounded" if load.growth else duration(None)
    return format_latency_range(load.low_latency_s, load.high_latency_s) or duration(load.latency_s)


def _failed_writes(load: LoadTestRow) -> Cell:
    if load.failed_per_s:
        return Cell(format_rate(load.failed_per_s), "bad")
    if load.conflicts_per_s:
        return Cell(f"{format_rate(load.conflicts_per_s)} conflict", "bad")
    return Cell(f"{format_rate(load.retried_per_s)} retried", "warn") if load.retried_per_s else Cell("–")


def format_known_rate(rate: float | None) -> str:
    """Format a *rate* per second, or a dash for None."""
    return "–" if rate is None else format_rate(rate)


def rate_range(low: float, high: float) -> str:
    """Format the range of a capacity as ``57-208/s``."""
    slowest, fastest = format_rate(low), format_rate(high)
    return fastest if slowest == fastest else f"{slowest.removesuffix('/s')}-{fastest}"
