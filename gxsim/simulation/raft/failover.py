"""Estimate the distribution of leader failover times by simulating many elections at once."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.simulation.raft.profiles import RaftProfile
from gxsim.util.kernels.commit import commit_latency
from gxsim.util.kernels.election import NEVER, ElectionConfig, draw_last_heard, simulate_elections

TRIALS = 2_000  # gives the mean to 1%, and 20 samples above the 99th percentile


@dataclass(frozen=True, slots=True, kw_only=True)
class FailoverTrials:
    """The result of each trial, in seconds after the leader fails.

    The times are inf without quorum, or if links are slower than the election timeout. ``write_gap_s`` ends when the
    new leader has committed the empty entry of its term and accepts writes again.
    """

    new_leader_s: NDArray
    write_gap_s: NDArray
    terms: NDArray


def simulate_failover(
    profile: RaftProfile,
    delays_s: NDArray,  # (voters, voters), one way
    leaders: Sequence[int],
    rng: np.random.Generator,
    *,
    down: Sequence[int] = (),
    trials: int = TRIALS,
) -> FailoverTrials:
    """Crash each of *leaders* equally often while it leads an idle group, about *trials* times in total.

    The voters in *down* are already down.
    """
    voters = len(delays_s)
    alive = np.array([[i for i in range(voters) if i != leader and i not in down] for leader in leaders], np.int64)
    slow = delays_s.max() + profile.persist_s >= profile.election_timeout_s
    if alive.shape[-1] <= voters // 2 or slow:
        never = np.full(trials, np.inf)
        return FailoverTrials(new_leader_s=never, write_gap_s=never, terms=np.zeros(trials, np.int64))
    leader_index = np.repeat(np.arange(len(leaders)), -(-trials // len(leaders)))
    alive, crashed = alive[leader_index], np.array(leaders)[leader_index]
    tick_us, delays_us = round(profile.tick_s * 1e6), np.rint(delays_s * 1e6).astype(np.int64)
    contest = ElectionConfig(
        voters=voters,
        tick_us=tick_us,
        delays_us=delays_us[alive[:, :, None], alive[:, None, :]],
        persist_us=round(profile.persist_s * 1e6),
        election_ticks=profile.election_ticks,
        pre_vote=profile.pre_vote,
        check_quorum=profile.check_quorum,
    )
    from_leader_us = delays_us[crashed[:, None], alive]
    heard_us = draw_last_heard(
        contest, from_leader_us, rng, trials=len(crashed), heartbeat_ticks=profile.heartbeat_ticks
    )
    results = simulate_elections(contest, heard_us, rng.integers(0, tick_us, heard_us.shape), rng)
    won = np.arange(len(crashed)), results.leader
    survivors = ~np.isin(np.arange(voters), down) & (np.arange(voters) != np.array(leaders)[:, None])
    commit_s = commit_latency(
        delays_s, survivors, persist_s=profile.persist_s, leader_writes_first=profile.leader_writes_first
    )
    new_leader_s = np.where(results.new_leader_us < NEVER, results.new_leader_us / 1e6, np.inf)
    return FailoverTrials(
        new_leader_s=new_leader_s, write_gap_s=new_leader_s + commit_s[leader_index, alive[won]], terms=results.terms
    )
