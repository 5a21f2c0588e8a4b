"""Result tables for simulated channels: latencies, history, peers, pauses and client outcomes."""

from collections.abc import Sequence
from dataclasses import asdict
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.backlog import MARGIN_S, MAX_NORMAL_LAG_BLOCKS
from gxsim.fabric.series import CURVES, LedgerSeries
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.util.kernels.histogram import quantile

PROBABILITIES = {"median_s": 0.5, "p90_s": 0.9, "p95_s": 0.95, "p99_s": 0.99, "p999_s": 0.999}
MIN_TAIL_SAMPLES = 100  # observations beyond a quantile that a meaningful estimate needs

GIVEN_BY = ("gxsim run", "gxsim ledger")
CHANNEL = Column("channel", str, "Name of the channel", "Channel")
PEER = Column("peer", str, "Name of the peer", "Peer")

LEDGER_LATENCY = TableSchema(
    "ledger_latency",
    "Latency quantiles of each channel, accurate to 1%, for commands that finish within the run; empty if fewer than "
    f"{MIN_TAIL_SAMPLES} observations exceed the quantile",
    (
        CHANNEL,
        Column("latency", str, "From which step to which, or block_interval: between two blocks", "Stage"),
        Column("count", int, "Number of commands or blocks measured", "Count"),
        *(
            Column(name, float, f"p{100 * level:g} latency", f"p{100 * level:g}")
            for name, level in PROBABILITIES.items()
        ),
        Column("observed_p99_s", float, "p99 observed in this run, even if there are too few samples for an estimate"),
    ),
    GIVEN_BY,
)
LEDGER = TableSchema(
    "ledger",
    "Each channel over time: counts per bin, final and peak levels, and quantiles of commands that finish in the bin",
    (
        CHANNEL,
        Column("time_s", float, "End of the bin"),
        Column("created", int, "Commands written to the outbox"),
        Column("committed", int, "Commands that the event peer committed"),
        Column("projected", int, "Commands projected into the database"),
        Column("height", int, "Blocks that the orderers have"),
        Column("block_interval_s", float, "Mean time between blocks; empty: no block"),
        Column("transactions_per_block", float, "Mean number of commands in a block; empty: no block"),
        Column("outbox", int, "Commands that no orderer has acknowledged, at the end of the bin"),
        Column("uncommitted", int, "Commands that the event peer has not committed, at the end of the bin"),
        Column("most_outbox", int, "Peak number of unacknowledged commands in the bin"),
        Column("most_uncommitted", int, "Peak number of uncommitted commands in the bin"),
        Column("projector_lag_s", float, "Peak lag of the projection behind the orderers in the bin"),
        *(
            Column(f"{name}_p{100 * level:.0f}_s", float, f"p{100 * level:.0f} latency")
            for name, levels in CURVES.items()
            for level in levels
        ),
    ),
    GIVEN_BY,
)
LEDGER_PAUSES = TableSchema(
    "ledger_pauses",
    "Intervals in which the event peer commits nothing for longer than usual. The threshold is poll, submission, "
    f"endorsement, batch timeout and the commit of a full block with their network delays, plus {MARGIN_S:g} s",
    (
        CHANNEL,
        Column("state", str, "stalled: commands waited; idle: none arrived for 1m, or for improbably long"),
        Column("from_s", float, "When it begins"),
        Column("to_s", float, "When it ends, at the latest with the run"),
        Column("caught_up_s", float, "When latency is back to normal; empty: idle, or not within the run"),
        Column("shortest_s", float, "Duration with the best instead of the worst random connections; empty: the same"),
    ),
    GIVEN_BY,
)
LEDGER_PEER_HEIGHTS = TableSchema(
    "ledger_peer_heights",
    "Blocks that each peer has committed, and by how many it is behind the orderers, at the end of each bin",
    (
        CHANNEL,
        PEER,
        Column("time_s", float, "When"),
        Column("height", int, "Blocks that it has committed"),
        Column("behind", int, "Blocks that the orderers have and the peer has not"),
    ),
    GIVEN_BY,
)
LEDGER_PEERS = TableSchema(
    "ledger_peers",
    "Each peer of a channel: its height at the horizon; the most blocks it was behind the orderers (more than "
    f"{MAX_NORMAL_LAG_BLOCKS}), from when to when, and the blocks per second it then committed",
    (
        CHANNEL,
        PEER,
        Column("organisation", str, "Organisation that runs it"),
        Column("height", int, "Blocks that it has committed at the end", "Height"),
        Column("behind", int, "Peak lag behind the orderers in blocks", "Max lag"),
        Column("behind_from_s", float, "When it fell behind; empty: never", "Behind from"),
        Column("level_s", float, "When it had caught up; empty: not within the run", "Caught up at"),
        Column("catch_up_per_s", float, "Blocks per second committed while catching up", "Catch-up rate"),
    ),
    GIVEN_BY,
)
LEDGER_CLIENTS = TableSchema(
    "ledger_clients",
    "Client-side outcomes for each channel: commands that were lost with a leader, resubmitted, duplicated, "
    "applied twice, or invalidated by a read conflict",
    (
        CHANNEL,
        Column("broadcast", str, "How clients reach the orderers: gateway or persistent", "Broadcast"),
        Column("resubmission", str, "What clients do after a timeout: lost, envelope or anew", "Resubmission"),
        Column("created", int, "Commands of the clients"),
        Column("committed", int, "Commands that were committed"),
        Column("lost", int, "Commands that were acknowledged and lost with a leader", "Lost"),
        Column("resubmitted", int, "Commands that were resubmitted", "Resubmitted"),
        Column("duplicates", int, "Commands that are in two blocks", "Duplicated"),
        Column("applied_twice", int, "Commands that took effect twice", "Applied twice"),
        Column("void", int, "Commands that were invalidated by a read conflict", "Conflicts"),
        Column("refused", int, "Commands that a full gateway rejected and later accepted", "Rejected"),
        Column("timed_out", int, "Commands in a block whose commit came later than commitTimeout", "Timed out"),
    ),
    GIVEN_BY,
)


def latency_table(series: Sequence[LedgerSeries]) -> Table:
    """Build the ``ledger_latency`` table, with the quantiles of each latency of each channel."""
    return LEDGER_LATENCY.table(
        {"channel": channel.name, "latency": name, "count": int(histogram.sum()), **_quantiles(histogram)}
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


def ledger_history(series: Sequence[LedgerSeries]) -> Table:
    """Build the ``ledger`` table, with one row per channel and time bin."""
    rows: list[dict[str, Any]] = []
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
            rows.append({"channel": channel.name, **dict(zip(columns, map(_to_cell, values), strict=True))})
    return LEDGER.table(rows)


def _ratio(numerator: NDArray, denominator: NDArray) -> NDArray:
    """Divide elementwise, giving NaN where the denominator is 0."""
    return np.divide(numerator, denominator, out=np.full(len(denominator), np.nan), where=denominator > 0)


def _to_cell(value: NDArray) -> float | int | None:
    """Convert a numpy scalar to a Python number, or to None if it is NaN."""
    number = value.item()
    return None if number != number else number


def peer_history(series: Sequence[LedgerSeries]) -> Table:
    """Build the ``ledger_peer_heights`` table, with a row for each bin in which a peer committed a block or lagged."""
    rows = []
    for channel in series:
        behind = channel.height - channel.peer_height
        for number, peer in enumerate(channel.ledger.peers):
            shown = np.flatnonzero((channel.peer_blocks[number] > 0) | (behind[number] > MAX_NORMAL_LAG_BLOCKS))
            rows += [
                {
                    "channel": channel.name,
                    "peer": peer,
                    "time_s": float(channel.time_s[i]),
                    "height": int(channel.peer_height[number, i]),
                    "behind": int(behind[number, i]),
                }
                for i in shown
            ]
    return LEDGER_PEER_HEIGHTS.table(rows)


def peer_table(series: Sequence[LedgerSeries]) -> Table:
    """Build the ``ledger_peers`` table with each peer's final height, peak lag and catch-up rate."""
    return LEDGER_PEERS.table(
        {
            "channel": channel.name,
            "peer": peer,
            "organisation": organisation,
            "height": int(blocks.sum()),
            "behind": lag.blocks,
            "behind_from_s": lag.from_s,
            "level_s": lag.caught_up_s,
            "catch_up_per_s": lag.catch_up_per_s,
        }
        for channel in series
        for (peer, organisation), blocks, lag in zip(
            channel.ledger.peers.items(), channel.peer_blocks, channel.arrears, strict=True
        )
    )


def pause_table(series: Sequence[LedgerSeries]) -> Table:
    """Build the ``ledger_pauses`` table, with one row per interval in which a channel's event peer commits nothing."""
    return LEDGER_PAUSES.table(
        {"channel": channel.name, **asdict(pause)} for channel in series for pause in channel.pauses
    )


def client_table(series: Sequence[LedgerSeries]) -> Table:
    """Build the ``ledger_clients`` table with each channel's lost, resubmitted, duplicated and rejected commands."""
    return LEDGER_CLIENTS.table(
        {
            "channel": channel.name,
            "broadcast": channel.ledger.broadcast,
            "resubmission": channel.ledger.resubmission,
            "created": int(channel.created.sum()),
            "committed": int(channel.committed.sum()),
            "lost": channel.lost,
            "resubmitted": channel.resubmitted,
            "duplicates": channel.duplicates,
            "applied_twice": channel.applied_twice,
            "void": channel.void,
            "refused": channel.refused,
            "timed_out": channel.timed_out,
        }
        for channel in series
    )
