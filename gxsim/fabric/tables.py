"""Result tables for simulated channels: latencies, history, peers, pauses and client outcomes."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict
from typing import Annotated, Any

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.series import LedgerSeries
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.util.kernels.histogram import quantile

PROBABILITIES = {"median_s": 0.5, "p90_s": 0.9, "p95_s": 0.95, "p99_s": 0.99, "p999_s": 0.999}
MIN_TAIL_SAMPLES = 100  # observations beyond a quantile that a meaningful estimate needs

GIVEN_BY = ("gxsim run", "gxsim ledger")


class LedgerChannelRow(Row, frozen=True):
    """A row about one channel."""

    channel: Annotated[str, "Name of the channel", "Channel"]


class LedgerLatencyRow(LedgerChannelRow, frozen=True):
    """Latency quantiles of each channel, accurate to 1%, for commands that finish within the run; empty if fewer
    than 100 observations exceed the quantile.
    """

    latency: Annotated[str, "From which step to which, or block_interval: between two blocks", "Stage"]
    count: Annotated[int, "Number of commands or blocks measured", "Count"]
    median_s: Annotated[float | None, "p50 latency", "p50"]
    p90_s: Annotated[float | None, "p90 latency", "p90"]
    p95_s: Annotated[float | None, "p95 latency", "p95"]
    p99_s: Annotated[float | None, "p99 latency", "p99"]
    p999_s: Annotated[float | None, "p99.9 latency", "p99.9"]
    observed_p99_s: Annotated[
        float | None, "p99 observed in this run, even if there are too few samples for an estimate"
    ]

    @property
    def quantiles_s(self) -> tuple[float | None, ...]:
        """The quantiles in the order of ``PROBABILITIES``."""
        return self.median_s, self.p90_s, self.p95_s, self.p99_s, self.p999_s


LEDGER_LATENCY = TableSchema.of(LedgerLatencyRow, "ledger_latency", given_by=GIVEN_BY)


class LedgerBinRow(LedgerChannelRow, frozen=True):
    """Each channel over time: counts per bin, final and peak levels, and quantiles of commands that finish in the
    bin.
    """

    time_s: Annotated[float, "End of the bin"]
    created: Annotated[int, "Commands written to the outbox"]
    committed: Annotated[int, "Commands that the event peer committed"]
    projected: Annotated[int, "Commands projected into the database"]
    height: Annotated[int, "Blocks that the orderers have"]
    block_interval_s: Annotated[float | None, "Mean time between blocks; empty: no block"]
    transactions_per_block: Annotated[float | None, "Mean number of commands in a block; empty: no block"]
    outbox: Annotated[int, "Commands that no orderer has acknowledged, at the end of the bin"]
    uncommitted: Annotated[int, "Commands that the event peer has not committed, at the end of the bin"]
    most_outbox: Annotated[int, "Peak number of unacknowledged commands in the bin"]
    most_uncommitted: Annotated[int, "Peak number of uncommitted commands in the bin"]
    projector_lag_s: Annotated[float, "Peak lag of the projection behind the orderers in the bin"]
    submitted_to_committed_p50_s: Annotated[float | None, "p50 latency"]
    submitted_to_committed_p99_s: Annotated[float | None, "p99 latency"]
    committed_to_projected_p50_s: Annotated[float | None, "p50 latency"]
    committed_to_projected_p99_s: Annotated[float | None, "p99 latency"]


LEDGER = TableSchema.of(LedgerBinRow, "ledger", given_by=GIVEN_BY)


class LedgerPauseRow(LedgerChannelRow, frozen=True):
    """Intervals in which the event peer commits nothing for longer than usual. The threshold is poll, submission,
    endorsement, batch timeout and the commit of a full block with their network delays, plus 2 s.
    """

    state: Annotated[str, "stalled: commands waited; idle: none arrived for 1m, or for improbably long"]
    from_s: Annotated[float, "When it begins"]
    to_s: Annotated[float, "When it ends, at the latest with the run"]
    caught_up_s: Annotated[float | None, "When latency is back to normal; empty: idle, or not within the run"]
    shortest_s: Annotated[
        float | None, "Duration with the best instead of the worst random connections; empty: the same"
    ]


LEDGER_PAUSES = TableSchema.of(LedgerPauseRow, "ledger_pauses", given_by=GIVEN_BY)


class LedgerPeerRow(LedgerChannelRow, frozen=True):
    """Each peer of a channel: its height at the horizon; the most blocks it was behind the orderers (more than 2),
    from when to when, and the blocks per second it then committed.
    """

    peer: Annotated[str, "Name of the peer", "Peer"]
    organisation: Annotated[str, "Organisation that runs it"]
    height: Annotated[int, "Blocks that it has committed at the end", "Height"]
    behind: Annotated[int, "Peak lag behind the orderers in blocks", "Max lag"]
    behind_from_s: Annotated[float | None, "When it fell behind; empty: never", "Behind from"]
    level_s: Annotated[float | None, "When it had caught up; empty: not within the run", "Caught up at"]
    catch_up_per_s: Annotated[float | None, "Blocks per second committed while catching up", "Catch-up rate"]


LEDGER_PEERS = TableSchema.of(LedgerPeerRow, "ledger_peers", given_by=GIVEN_BY)


class LedgerClientRow(LedgerChannelRow, frozen=True):
    """Client-side outcomes for each channel: commands that were lost with a leader, resubmitted, duplicated, applied
    twice, or invalidated by a read conflict.
    """

    broadcast: Annotated[str, "How clients reach the orderers: gateway or persistent", "Broadcast"]
    resubmission: Annotated[str, "What clients do after a timeout: lost, envelope or anew", "Resubmission"]
    created: Annotated[int, "Commands of the clients"]
    committed: Annotated[int, "Commands that were committed"]
    lost: Annotated[int, "Commands that were acknowledged and lost with a leader", "Lost"]
    resubmitted: Annotated[int, "Commands that were resubmitted", "Resubmitted"]
    duplicates: Annotated[int, "Commands that are in two blocks", "Duplicated"]
    applied_twice: Annotated[int, "Commands that took effect twice", "Applied twice"]
    void: Annotated[int, "Commands that were invalidated by a read conflict", "Conflicts"]
    refused: Annotated[int, "Commands that a full gateway rejected and later accepted", "Rejected"]
    timed_out: Annotated[int, "Commands in a block whose commit came later than commitTimeout", "Timed out"]


LEDGER_CLIENTS = TableSchema.of(LedgerClientRow, "ledger_clients", given_by=GIVEN_BY)


def get_channel_row[R: LedgerChannelRow](schema: TableSchema[R], tables: Mapping[str, AnyTable], channel: str) -> R:
    """Return the row of *channel* in the table that *schema* declares."""
    return next(row for row in schema.read(tables) if row.channel == channel)


def latency_table(series: Sequence[LedgerSeries]) -> Table[LedgerLatencyRow]:
    """Build the ``ledger_latency`` table, with the quantiles of each latency of each channel."""
    return LEDGER_LATENCY.build(
        LedgerLatencyRow(channel=channel.name, latency=name, count=int(histogram.sum()), **_quantiles(histogram))
        for channel in series
        for name, histogram in (*channel.histograms.items(), ("block_interval", channel.block_intervals))
    )


def _quantiles(histogram: NDArray) -> dict[str, float | None]:
    """Return the quantile cells for a latency *histogram*, with None where there are too few samples."""
    beyond = {name: int(histogram.sum()) * min(p, 1 - p) for name, p in PROBABILITIES.items()}
    return {
        name: float(quantile(histogram, p)) if beyond[name] >= MIN_TAIL_SAMPLES else None
        for name, p in PROBABILITIES.items()
    } | {"observed_p99_s": float(quantile(histogram, PROBABILITIES["p99_s"])) if histogram.any() else None}


def ledger_history(series: Sequence[LedgerSeries]) -> Table[LedgerBinRow]:
    """Build the ``ledger`` table, with one row per channel and time bin."""
    rows = []
    for channel in series:
        columns = {
            "time_s": channel.time_s,
            "created": channel.created,
            "committed": channel.committed,
            "projected": channel.projected,
            "height": channel.height,
            "block_interval_s": _ratio(np.diff(channel.time_s, prepend=0.0), channel.blocks),
            "transactions_per_block": _ratio(channel.committed, channel.blocks),
            "outbox": channel.outbox,
            "uncommitted": channel.uncommitted,
            "most_outbox": channel.most_outbox,
            "most_uncommitted": channel.most_uncommitted,
            "projector_lag_s": channel.projector_lag_s,
        } | {f"{name}_p{100 * level:.0f}_s": points for (name, level), points in channel.curves.items()}
        for values in zip(*columns.values(), strict=True):
            rows.append(LedgerBinRow(channel=channel.name, **dict(zip(columns, map(_to_cell, values), strict=True))))
    return LEDGER.build(rows)


def _ratio(numerator: NDArray, denominator: NDArray) -> NDArray:
    """Divide elementwise, giving NaN where the denominator is 0."""
    return np.divide(numerator, denominator, out=np.full(len(denominator), np.nan), where=denominator > 0)


def _to_cell(value: NDArray) -> Any:
    """Convert a numpy scalar to a Python number, or to None if it is NaN."""
    number = value.item()
    return None if number != number else number


def peer_table(series: Sequence[LedgerSeries]) -> Table[LedgerPeerRow]:
    """Build the ``ledger_peers`` table with each peer's final height, peak lag and catch-up rate."""
    return LEDGER_PEERS.build(
        LedgerPeerRow(
            channel=channel.name,
            peer=peer,
            organisation=organisation,
            height=int(blocks.sum()),
            behind=lag.blocks,
            behind_from_s=lag.from_s,
            level_s=lag.caught_up_s,
            catch_up_per_s=lag.catch_up_per_s,
        )
        for channel in series
        for (peer, organisation), blocks, lag in zip(
            channel.ledger.peers.items(), channel.peer_blocks, channel.arrears, strict=True
        )
    )


def pause_table(series: Sequence[LedgerSeries]) -> Table[LedgerPauseRow]:
    """Build the ``ledger_pauses`` table, with one row per interval in which a channel's event peer commits nothing."""
    return LEDGER_PAUSES.build(
        LedgerPauseRow(channel=channel.name, **asdict(pause)) for channel in series for pause in channel.pauses
    )


def client_table(series: Sequence[LedgerSeries]) -> Table[LedgerClientRow]:
    """Build the ``ledger_clients`` table with each channel's lost, resubmitted, duplicated and rejected commands."""
    return LEDGER_CLIENTS.build(
        LedgerClientRow(
            channel=channel.name,
            broadcast=channel.ledger.broadcast,
            resubmission=channel.ledger.resubmission,
            created=int(channel.created.sum()),
            committed=int(channel.committed.sum()),
            lost=channel.lost,
            resubmitted=channel.resubmitted,
            duplicates=channel.duplicates,
            applied_twice=channel.applied_twice,
            void=channel.void,
            refused=channel.refused,
            timed_out=channel.timed_out,
        )
        for channel in series
    )
