"""What a channel did over a run: its blocks, its latencies, its outbox, its peers and its projector, over time."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.backlog import Arrears, Backlog, Pause, Pauses, Upcoming, WorstArrears, usual_wait_s
from gxsim.fabric.channel import Channel, Passage
from gxsim.fabric.pipeline import passages
from gxsim.model.spec.ledger import Ledger
from gxsim.util.kernels.histogram import BINS, bins_of
from gxsim.util.kernels.uptime import within

# Each from one time of a transaction to another.
LATENCIES = {
    "created_to_acknowledged": ("created_s", "acknowledged_s"),
    "submitted_to_committed": ("taken_s", "committed_s"),
    "created_to_committed": ("created_s", "committed_s"),
    "committed_to_projected": ("committed_s", "projected_s"),
    "created_to_projected": ("created_s", "projected_s"),
}
CURVES = {"submitted_to_committed": (0.5, 0.99), "committed_to_projected": (0.5, 0.99)}  # drawn over time
ENOUGH = 10  # observations beyond a quantile, for a point of a curve


@dataclass(frozen=True, slots=True, kw_only=True)
class LedgerSeries:
    """One channel; series are (bins,), each at the end of its bin: ``time_s``. The last ends at the horizon.

    ``outbox`` counts commands that no orderer has acknowledged, ``uncommitted`` those not in the state database of the
    event peer. ``most_*`` are the highest levels at any time within a bin, and so is ``projector_lag_s``: the age,
    since it was ordered, of the oldest transaction that is not projected. ``pauses`` are those of the event peer, and
    ``others_ahead`` the most blocks that another peer had more than it. None of these depends on the bins.
    ``curves`` are quantiles of latencies, NaN where there were too few. ``lost`` counts what was acknowledged and died
    with its leader, ``resubmitted`` what was sent more than once, ``duplicates`` what got into a second block, of which
    ``applied_twice`` took effect again, and ``void`` what was in a block but read what had changed. ``refused``
    found the gateway full, and were sent when it had room; ``timed_out`` are in a block, and were committed later than
    their client waited.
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
    most_behind: NDArray  # blocks that the slowest peer lacked
    pauses: tuple[Pause, ...]
    arrears: tuple[Arrears, ...]  # in the order of the ledger's peers
    others_ahead: int
    projector_lag_s: NDArray
    peer_blocks: NDArray  # (peers, bins), in the order of the ledger's peers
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
        return max(pauses, key=lambda pause: pause.lasts_s, default=None)

    @property
    def ledger(self) -> Ledger:
        return self.channel.ledger

    @property
    def name(self) -> str:
        return self.ledger.name

    @property
    def height(self) -> NDArray:
        """Blocks that the orderers have committed so far."""
        return np.cumsum(self.blocks)

    @property
    def commit_p99_s(self) -> NDArray:
        """(bins,) 99th percentile from submission to commit; 0 where too few were committed."""
        return np.nan_to_num(self.curves["submitted_to_committed", 0.99])

    @property
    def peer_height(self) -> NDArray:
        """(peers, bins) blocks that each peer has committed so far."""
        return np.cumsum(self.peer_blocks, axis=1)


@dataclass(slots=True)
class _Curve:
    """Quantiles per bin of values that come in order of time; the last bin is open."""

    bin_s: float
    probabilities: tuple[float, ...]
    points: NDArray  # (probabilities, bins)
    times_s: NDArray = field(default_factory=lambda: np.empty(0))
    values: NDArray = field(default_factory=lambda: np.empty(0))

    def see(self, times_s: NDArray, values: NDArray) -> None:
        self.times_s = np.concatenate([self.times_s, times_s])
        self.values = np.concatenate([self.values, values])
        if len(self.times_s):
            self.close(int(self.times_s[-1] / self.bin_s))

    def close(self, upto: int) -> None:
        """Settle the bins before *upto*."""
        edges = np.searchsorted(self.times_s, np.arange(upto + 1) * self.bin_s)
        for number in np.flatnonzero(np.diff(edges)).tolist():
            values = self.values[edges[number] : edges[number + 1]]
            has_enough = len(values) * (1 - np.array(self.probabilities)) >= ENOUGH
            self.points[has_enough, number] = np.quantile(values, self.probabilities)[has_enough]
        self.times_s, self.values = self.times_s[edges[-1] :], self.values[edges[-1] :]


class _Backlogs:
    """What waits for the orderers and for the peers, filled passage by passage; bins end at *ends_s*."""

    def __init__(self, channel: Channel, ends_s: NDArray):
        peers, horizon_s = list(channel.ledger.peers), float(ends_s[-1])
        self.event_peer = peers.index(channel.ledger.event_peer)
        self.created, self.acknowledged, self.committed, self.ordered, self.at_any_peer = (
            Upcoming(horizon_s) for _ in range(5)
        )
        self.at_peers = [Upcoming(horizon_s) for _ in peers]
        self.outbox, self.uncommitted, self.others_ahead = (Backlog(ends_s) for _ in range(3))
        self.behind, self.arrears = [Backlog(ends_s) for _ in peers], [WorstArrears() for _ in peers]
        self.pauses = Pauses(usual_wait_s(channel))

    def see(self, passage: Passage, committed_s: NDArray) -> None:
        """Take the times of *passage*; *committed_s* are those of its commands without second copies."""
        self.acknowledged.add(passage.left_outbox_s)
        self.committed.add(committed_s)
        self.ordered.add(passage.block_s)
        self.at_any_peer.add(passage.peer_s.min(axis=0))
        for upcoming, blocks_s in zip(self.at_peers, passage.peer_s, strict=True):
            upcoming.add(blocks_s)
        self.advance(passage.until_s)

    def advance(self, until_s: float) -> None:
        """Follow everything before *until_s*."""
        created_s, committed_s = self.created.take(until_s), self.committed.take(until_s)
        self.outbox.see(created_s, self.acknowledged.take(until_s))
        self.uncommitted.see(created_s, committed_s)
        self.pauses.see(created_s, committed_s)
        ordered_s, peers_s = self.ordered.take(until_s), [upcoming.take(until_s) for upcoming in self.at_peers]
        for behind, arrears, blocks_s in zip(self.behind, self.arrears, peers_s, strict=True):
            behind.see(ordered_s, blocks_s)
            arrears.see(ordered_s, blocks_s)
        self.others_ahead.see(self.at_any_peer.take(until_s), peers_s[self.event_peer])


@dataclass(slots=True)
class _Tally:
    """Counts per bin, and histograms, filled passage by passage."""

    channel: Channel
    bin_s: float
    horizon_s: float
    ends_s: NDArray = field(init=False)
    bins: int = field(init=False)
    backlogs: _Backlogs = field(init=False)
    projected: NDArray = field(init=False)
    histograms: dict[str, NDArray] = field(init=False)
    curves: dict[str, _Curve] = field(init=False)
    block_intervals: NDArray = field(default_factory=lambda: np.zeros(BINS, np.int64))
    lag_s: NDArray = field(init=False)
    last_block_s: float = np.nan
    sums: dict[str, int] = field(init=False)

    def __post_init__(self) -> None:
        self.bins = int(np.ceil(self.horizon_s / self.bin_s))
        self.ends_s = np.append(np.arange(1, self.bins) * self.bin_s, self.horizon_s)
        self.backlogs = _Backlogs(self.channel, self.ends_s)
        self.projected = np.zeros(self.bins, np.int64)
        self.histograms = {name: np.zeros(BINS, np.int64) for name in LATENCIES}
        self.curves = {
            name: _Curve(self.bin_s, levels, np.full((len(levels), self.bins), np.nan))
            for name, levels in CURVES.items()
        }
        self.lag_s = np.zeros(self.bins)
        self.sums = dict.fromkeys(
            ("lost", "refused", "timed_out", "resubmitted", "duplicates", "applied_twice", "void"), 0
        )

    def counting(self, created_s: Iterable[NDArray]) -> Iterator[NDArray]:
        """The chunks as they come, counted."""
        for chunk in created_s:
            self.backlogs.created.add(chunk)
            yield chunk

    def see(self, passage: Passage) -> None:
        once = ~passage.again
        everything = bool(once.all())
        times_s = {
            name: getattr(passage, name) if everything else getattr(passage, name)[once]
            for name in ("created_s", "taken_s", "acknowledged_s", "ordered_s", "committed_s", "projected_s")
        }
        self.backlogs.see(passage, times_s["committed_s"])
        for name, (start, end) in LATENCIES.items():
            self._time(name, times_s[start], times_s[end])
        self._project(times_s["ordered_s"], times_s["projected_s"])
        gaps_s = np.diff(passage.block_s, prepend=self.last_block_s)
        self.block_intervals += _histogram(gaps_s[np.isfinite(gaps_s)])
        if len(passage.block_s):
            self.last_block_s = float(passage.block_s[-1])
        self.sums["lost"] += passage.lost
        self.sums["refused"] += passage.refused
        given_up_s = passage.proposed_s + self.channel.ledger.patience.commit_timeout_s
        self.sums["timed_out"] += int((once & (given_up_s < np.minimum(passage.committed_s, self.horizon_s))).sum())
        self.sums["resubmitted"] += int((passage.attempts > 1).sum())
        self.sums["duplicates"] += int(passage.again.sum())
        self.sums["applied_twice"] += int((passage.again & passage.valid).sum())
        self.sums["void"] += int((once & ~passage.valid).sum())

    def _project(self, ordered_s: NDArray, projected_s: NDArray) -> None:
        """Count projections, which are sorted. The lag is highest just before one, or at the end of a bin."""
        done = projected_s < self.horizon_s
        bins = (projected_s[done] / self.bin_s).astype(np.int64)
        self.projected += np.bincount(bins, minlength=self.bins)
        np.maximum.at(self.lag_s, bins, projected_s[done] - ordered_s[done])
        oldest = np.searchsorted(projected_s, self.ends_s)
        self.lag_s = np.maximum(self.lag_s, self.ends_s - np.append(ordered_s, np.inf)[oldest])

    def _time(self, name: str, start_s: NDArray, end_s: NDArray) -> None:
        """Count one latency of transactions that end within the run, in order of that end."""
        done = int(np.searchsorted(end_s, self.horizon_s)) if name != "created_to_acknowledged" else None
        mine = slice(0, done) if done is not None else end_s < self.horizon_s
        latency_s = end_s[mine] - start_s[mine]
        self.histograms[name] += _histogram(latency_s)
        if name in self.curves:
            self.curves[name].see(end_s[mine], latency_s)

    def series(self) -> LedgerSeries:
        """The tally as series."""
        backlogs = self.backlogs
        for curve in self.curves.values():
            curve.close(self.bins)
        return LedgerSeries(
            channel=self.channel,
            time_s=self.ends_s,
            created=backlogs.uncommitted.came,
            committed=backlogs.uncommitted.left,
            projected=self.projected,
            blocks=backlogs.behind[0].came,
            outbox=backlogs.outbox.at_ends,
            uncommitted=backlogs.uncommitted.at_ends,
            most_outbox=backlogs.outbox.most,
            most_uncommitted=backlogs.uncommitted.most,
            most_behind=np.max([behind.most for behind in backlogs.behind], axis=0),
            pauses=backlogs.pauses.close(self.horizon_s),
            arrears=tuple(arrears.worst for arrears in backlogs.arrears),
            others_ahead=int(backlogs.others_ahead.most.max()),
            projector_lag_s=self.lag_s,
            peer_blocks=np.array([behind.left for behind in backlogs.behind]),
            curves={
                (name, level): c.points[i] for name, c in self.curves.items() for i, level in enumerate(CURVES[name])
            },
            histograms=self.histograms,
            block_intervals=self.block_intervals,
            **self.sums,
        )


def _histogram(durations_s: NDArray) -> NDArray:
    return np.bincount(bins_of(durations_s), minlength=BINS)


def ledger_series(
    channel: Channel,
    created_s: Iterable[NDArray],
    horizon_s: float,
    *,
    bin_s: float = 60.0,
    rng: np.random.Generator | None = None,
) -> LedgerSeries:
    """Send commands (chunks of sorted times) through *channel* and watch it in bins of *bin_s*.

    A command that comes while the database of the outbox fails is never written, and not counted.
    """
    written_s = (chunk[within(chunk, channel.outbox)] for chunk in created_s)
    tally = _Tally(channel, bin_s, horizon_s)
    for passage in passages(channel, tally.counting(written_s), horizon_s, rng):
        tally.see(passage)
    return tally.series()
