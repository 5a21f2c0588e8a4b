"""Summarise a simulated channel as time series: blocks, latencies, outbox, peer heights and projector lag."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.backlog import (
    Backlog,
    Pause,
    PauseDetector,
    PeerLag,
    PeerLagTracker,
    TimeBuffer,
    normal_latency_limit_s,
)
from gxsim.fabric.channel import Channel, TransactionSpan
from gxsim.fabric.pipeline import simulate_transactions
from gxsim.fabric.stalls import with_ranges
from gxsim.model.spec.ledger import Ledger
from gxsim.util.kernels.histogram import BINS, bin_indices
from gxsim.util.kernels.uptime import within

# Each latency, with the transaction times at which it starts and ends.
LATENCIES = {
    "created_to_acknowledged": ("created_s", "acknowledged_s"),
    "submitted_to_committed": ("taken_s", "committed_s"),
    "created_to_committed": ("created_s", "committed_s"),
    "committed_to_projected": ("committed_s", "projected_s"),
    "created_to_projected": ("created_s", "projected_s"),
}
# quantiles that are tracked over time
CURVES = {"submitted_to_committed": (0.5, 0.99), "committed_to_projected": (0.5, 0.99)}
MIN_TAIL_SAMPLES = 10  # observations beyond a quantile that a point of a curve needs


@dataclass(frozen=True, slots=True, kw_only=True)
class LedgerSeries:
    """The time series of one channel, with one value per bin. ``time_s`` is the end of each bin.

    Peaks, pauses and lags are exact and do not depend on the bin size.

    Attributes
    ----------
    outbox, uncommitted : ndarray
        Commands that no orderer has acknowledged, and that the event peer has not committed, at the end of each bin.
    most_outbox, most_uncommitted, most_unprojected, most_behind : ndarray
        Peak values within each bin.
    projector_lag_s : ndarray
        Peak time since ordering of the oldest transaction that is not projected. Measured from the event peer's commit,
        it would look healthy while that peer is hours behind.
    pauses, ordering_pauses, projector_pauses : tuple of Pause
        Intervals in which the event peer commits nothing, no block is cut, and the projector saves nothing.
    curves : dict
        Latency quantiles by (latency, probability), with NaN where there are too few samples.
    lost, resubmitted : int
        Commands that were acknowledged but lost with a leader, and that were sent more than once.
    duplicates, applied_twice : int
        Commands that entered a second block, and those of them that took effect again.
    void : int
        Commands that were invalidated by a read conflict.
    refused, timed_out : int
        Commands that a full gateway rejected at first, and that committed after their client's timeout.
    """

    channel: Channel
    time_s: NDArray
    created: NDArray
    committed: NDArray
    projected: NDArray
    blocks: NDArray
    outbox: NDArray
    uncommitted: NDArray
    most_outbox: NDArray
    most_uncommitted: NDArray
    most_unprojected: NDArray  # committed by the event peer
    most_behind: NDArray  # the lag of the slowest peer, in blocks
    pauses: tuple[Pause, ...]
    ordering_pauses: tuple[Pause, ...]
    projector_pauses: tuple[Pause, ...]
    arrears: tuple[PeerLag, ...]  # in the order of the ledger's peers
    projector_lag_s: NDArray
    peer_blocks: NDArray  # shape (peers, bins), in the order of the ledger's peers
    curves: dict[tuple[str, float], NDArray]
    histograms: dict[str, NDArray]
    block_intervals: NDArray  # histogram
    lost: int
    refused: int
    timed_out: int
    resubmitted: int
    duplicates: int
    applied_twice: int
    void: int

    def longest_pause(self, state: str) -> Pause | None:
        """Return the longest pause in *state*, ``STALLED`` or ``IDLE``, if there is one."""
        pauses = (pause for pause in self.pauses if pause.state == state)
        return max(pauses, key=lambda pause: pause.duration_s, default=None)

    @property
    def ledger(self) -> Ledger:
        return self.channel.ledger

    @property
    def name(self) -> str:
        return self.ledger.name

    @property
    def height(self) -> NDArray:
        """The number of blocks that the orderers have committed by the end of each bin."""
        return np.cumsum(self.blocks)

    @property
    def commit_p99_s(self) -> NDArray:
        """The p99 latency from submission to commit in each bin, or 0 if there are too few samples."""
        return np.nan_to_num(self.curves["submitted_to_committed", 0.99])


@dataclass(slots=True)
class _QuantileSeries:
    """Computes per-bin quantiles of values that arrive in time order. Only the unfinished last bin is buffered."""

    bin_s: float
    probabilities: tuple[float, ...]
    points: NDArray  # shape (probabilities, bins)
    times_s: NDArray = field(default_factory=lambda: np.empty(0))
    values: NDArray = field(default_factory=lambda: np.empty(0))

    def record(self, times_s: NDArray, values: NDArray) -> None:
        """Record *values* observed at the sorted *times_s*, and finish all bins before the last one."""
        self.times_s = np.concatenate([self.times_s, times_s])
        self.values = np.concatenate([self.values, values])
        if len(self.times_s):
            self.close(int(self.times_s[-1] / self.bin_s))

    def close(self, upto: int) -> None:
        """Compute the quantiles of all bins before the index *upto*, and drop their values."""
        edges = np.searchsorted(self.times_s, np.arange(upto + 1) * self.bin_s)
        for number in np.flatnonzero(np.diff(edges)).tolist():
            values = self.values[edges[number] : edges[number + 1]]
            has_enough = len(values) * (1 - np.array(self.probabilities)) >= MIN_TAIL_SAMPLES
            self.points[has_enough, number] = np.quantile(values, self.probabilities)[has_enough]
        self.times_s, self.values = self.times_s[edges[-1] :], self.values[edges[-1] :]


class _Backlogs:
    """Tracks the outbox, the uncommitted commands and each peer's lag, in bins that end at *ends_s*."""

    def __init__(self, channel: Channel, ends_s: NDArray):
        peers, horizon_s = list(channel.ledger.peers), float(ends_s[-1])
        self.created, self.acknowledged, self.committed, self.ordered = (TimeBuffer(horizon_s) for _ in range(4))
        self.at_peers = [TimeBuffer(horizon_s) for _ in peers]
        self.outbox, self.uncommitted = Backlog(ends_s), Backlog(ends_s)
        self.behind, self.arrears = [Backlog(ends_s) for _ in peers], [PeerLagTracker() for _ in peers]
        self.in_block, self.projected, self.unprojected = TimeBuffer(horizon_s), TimeBuffer(horizon_s), Backlog(ends_s)
        usual_s = normal_latency_limit_s(channel)
        self.pauses, self.ordering_pauses, self.projector_pauses = (PauseDetector(usual_s) for _ in range(3))

    def record(self, span: TransactionSpan, times_s: Mapping[str, NDArray]) -> None:
        """Record the times of *span*. *times_s* holds those of its transactions by name, without duplicates."""
        self.acknowledged.add(span.left_outbox_s)
        self.in_block.add(times_s["ordered_s"])
        self.committed.add(times_s["committed_s"])
        self.projected.add(times_s["projected_s"])
        self.ordered.add(span.block_s)
        for upcoming, blocks_s in zip(self.at_peers, span.peer_s, strict=True):
            upcoming.add(blocks_s)
        self.advance(span.until_s)

    def advance(self, until_s: float) -> None:
        """Process all buffered events before *until_s*."""
        created_s, committed_s = self.created.take(until_s), self.committed.take(until_s)
        self.outbox.record(created_s, self.acknowledged.take(until_s))
        self.uncommitted.record(created_s, committed_s)
        self.pauses.record(created_s, committed_s)
        self.ordering_pauses.record(created_s, self.in_block.take(until_s))
        projected_s = self.projected.take(until_s)
        self.unprojected.record(committed_s, projected_s)
        self.projector_pauses.record(committed_s, projected_s)
        ordered_s, peers_s = self.ordered.take(until_s), [upcoming.take(until_s) for upcoming in self.at_peers]
        for behind, arrears, blocks_s in zip(self.behind, self.arrears, peers_s, strict=True):
            behind.record(ordered_s, blocks_s)
            arrears.record(ordered_s, blocks_s)


class _SeriesBuilder:
    """Accumulates a channel's counts and latency histograms, one span at a time."""

    def __init__(self, channel: Channel, bin_s: float, horizon_s: float):
        self.channel, self.bin_s, self.horizon_s = channel, bin_s, horizon_s
        self.bins = int(np.ceil(self.horizon_s / self.bin_s))
        self.ends_s = np.append(np.arange(1, self.bins) * self.bin_s, self.horizon_s)
        self.backlogs = _Backlogs(self.channel, self.ends_s)
        self.projected = np.zeros(self.bins, np.int64)
        self.histograms = {name: np.zeros(BINS, np.int64) for name in LATENCIES}
        self.curves = {
            name: _QuantileSeries(self.bin_s, levels, np.full((len(levels), self.bins), np.nan))
            for name, levels in CURVES.items()
        }
        self.block_intervals = np.zeros(BINS, np.int64)
        self.last_block_s = np.nan
        self.lag_s = np.zeros(self.bins)
        self.sums = dict.fromkeys(
            ("lost", "refused", "timed_out", "resubmitted", "duplicates", "applied_twice", "void"), 0
        )

    def record_created(self, created_s: Iterable[NDArray]) -> Iterator[NDArray]:
        """Yield the chunks of *created_s* unchanged, recording their commands as created."""
        for chunk in created_s:
            self.backlogs.created.add(chunk)
            yield chunk

    def record(self, span: TransactionSpan) -> None:
        """Add the transactions and blocks of *span* to all counts and histograms."""
        is_original = ~span.again
        has_no_duplicates = bool(is_original.all())
        times_s = {
            name: getattr(span, name) if has_no_duplicates else getattr(span, name)[is_original]
            for name in ("created_s", "taken_s", "acknowledged_s", "ordered_s", "committed_s", "projected_s")
        }
        self.backlogs.record(span, times_s)
        for name, (start, end) in LATENCIES.items():
            self._record_latency(name, times_s[start], times_s[end])
        self._record_projections(times_s["ordered_s"], times_s["projected_s"])
        gaps_s = np.diff(span.block_s, prepend=self.last_block_s)
        self.block_intervals += _histogram(gaps_s[np.isfinite(gaps_s)])
        if len(span.block_s):
            self.last_block_s = float(span.block_s[-1])
        self.sums["lost"] += span.lost
        self.sums["refused"] += span.refused
        timeout_s = span.proposed_s + self.channel.ledger.patience.commit_timeout_s
        self.sums["timed_out"] += int((is_original & (timeout_s < np.minimum(span.committed_s, self.horizon_s))).sum())
        self.sums["resubmitted"] += int((span.attempts > 1).sum())
        self.sums["duplicates"] += int(span.again.sum())
        self.sums["applied_twice"] += int((span.again & span.valid).sum())
        self.sums["void"] += int((is_original & ~span.valid).sum())

    def _record_projections(self, ordered_s: NDArray, projected_s: NDArray) -> None:
        """Count the transactions that the projector saves in each bin, and update its peak lag behind the orderers.

        *projected_s* is sorted. The lag peaks just before a transaction is saved, or at the end of a bin.
        """
        done = projected_s < self.horizon_s
        bins = (projected_s[done] / self.bin_s).astype(np.int64)
        self.projected += np.bincount(bins, minlength=self.bins)
        np.maximum.at(self.lag_s, bins, projected_s[done] - ordered_s[done])
        oldest = np.searchsorted(projected_s, self.ends_s)
        self.lag_s = np.maximum(self.lag_s, self.ends_s - np.append(ordered_s, np.inf)[oldest])

    def _record_latency(self, name: str, start_s: NDArray, end_s: NDArray) -> None:
        """Record the latency *name* for the transactions that finish within the run."""
        finished: NDArray | slice
        if name == "created_to_acknowledged":  # the only end times that are not sorted
            finished = end_s < self.horizon_s
        else:
            finished = slice(0, int(np.searchsorted(end_s, self.horizon_s)))
        latency_s = end_s[finished] - start_s[finished]
        self.histograms[name] += _histogram(latency_s)
        if name in self.curves:
            self.curves[name].record(end_s[finished], latency_s)

    def build(self) -> LedgerSeries:
        """Finish all bins and return the result."""
        backlogs = self.backlogs
        for curve in self.curves.values():
            curve.close(self.bins)
        return LedgerSeries(
            channel=self.channel,
            time_s=self.ends_s,
            created=backlogs.uncommitted.arrivals,
            committed=backlogs.uncommitted.departures,
            projected=self.projected,
            blocks=backlogs.behind[0].arrivals,
            outbox=backlogs.outbox.at_ends,
            uncommitted=backlogs.uncommitted.at_ends,
            most_outbox=backlogs.outbox.peaks,
            most_uncommitted=backlogs.uncommitted.peaks,
            most_unprojected=backlogs.unprojected.peaks,
            most_behind=np.max([behind.peaks for behind in backlogs.behind], axis=0),
            pauses=with_ranges(self.channel, backlogs.pauses.close(self.horizon_s)),
            ordering_pauses=backlogs.ordering_pauses.close(self.horizon_s),
            projector_pauses=backlogs.projector_pauses.close(self.horizon_s),
            arrears=tuple(arrears.worst for arrears in backlogs.arrears),
            projector_lag_s=self.lag_s,
            peer_blocks=np.array([behind.departures for behind in backlogs.behind]),
            curves={
                (name, level): curve.points[i]
                for name, curve in self.curves.items()
                for i, level in enumerate(CURVES[name])
            },
            histograms=self.histograms,
            block_intervals=self.block_intervals,
            **self.sums,
        )


def _histogram(durations_s: NDArray) -> NDArray:
    return np.bincount(bin_indices(durations_s), minlength=BINS)


def ledger_series(
    channel: Channel,
    created_s: Iterable[NDArray],
    horizon_s: float,
    *,
    bin_s: float = 60.0,
    rng: np.random.Generator | None = None,
) -> LedgerSeries:
    """Simulate the commands created at *created_s* (sorted chunks) through *channel*, in bins of *bin_s*.

    A command that arrives while the outbox database is down is never written and is not counted.
    """
    written_s = (chunk[within(chunk, channel.outbox)] for chunk in created_s)
    builder = _SeriesBuilder(channel, bin_s, horizon_s)
    for span in simulate_transactions(channel, builder.record_created(written_s), horizon_s, rng):
        builder.record(span)
    return builder.build()
