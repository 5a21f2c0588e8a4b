"""Check leader failover against recordings of real etcd, as summaries or single trials. Tolerances allow for load."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from msgspec import Struct
from msgspec.structs import replace
from numpy.typing import NDArray

from gxsim.analysis.conformance.base.record import Check, Count, Family, Form, NotNegative, at, first, has
from gxsim.analysis.conformance.base.sampled import (
    Sample,
    by_config,
    column,
    same_distribution,
    same_mean,
    same_sample,
    same_share,
    summary,
)
from gxsim.analysis.conformance.components.etcd_names import Config, Members, Settings, settings_in
from gxsim.simulation.raft.profiles import Profile
from gxsim.util.kernels.commit import commit_latency
from gxsim.util.kernels.election import Contest, elections, last_heard
from gxsim.util.rng import Streams

TRIALS = 20_000
LOOPBACK_US, PERSIST_US = 300, 2_000  # as in the recordings: one-way loopback delay, one synchronous write
WRITES_PER_S = 160  # all clients together before the kill; one write loop per member
NOISE_MS = 30.0  # a busy machine handles messages late; see the load averages in the recordings
NOISE_SHARE = 0.05  # the same allowance as a KS distance
ATTEMPT_MS, FAR_ATTEMPT_MS = 50.0, 600.0  # client timeout of a write, on loopback and over delayed links


@dataclass(frozen=True, slots=True, kw_only=True)
class Kills:
    """Simulated leader kills of one configuration: one value per trial, in milliseconds since the kill.

    ``terms`` is the number of terms used. ``request_timeout_ms`` is how long a member waits for a forwarded write.
    """

    first_campaign_ms: NDArray
    new_leader_ms: NDArray
    first_write_ms: NDArray
    terms: NDArray
    patience_ms: float


def kills(name: str, settings: Settings, one_way_ms: float) -> Kills:
    """Simulate ``TRIALS`` leader kills under the recordings' write load. *name* selects the random stream.

    Clients whose write went to the dead leader time out and retry. The first one to do so makes the first write.
    """
    voters, tick_us = settings.members, settings.heartbeat_ms * 1000
    delay_us = LOOPBACK_US + round(one_way_ms * 1000)
    rng = Streams(0).take(f"validate/{name}")
    profile = Profile(tick_s=tick_us / 1e6, election_ticks=settings.election_ticks)
    contest = Contest(
        voters=voters,
        tick_us=tick_us,
        delays_us=np.full((voters - 1, voters - 1), delay_us),
        persist_us=PERSIST_US,
        election_ticks=profile.election_ticks,
        pre_vote=settings.pre_vote,
    )
    proposals = max(1, WRITES_PER_S * tick_us // 1_000_000)
    heard_us = last_heard(contest, np.full(voters - 1, delay_us), rng, trials=TRIALS, proposals_per_tick=proposals)
    results = elections(contest, heard_us, rng.integers(0, tick_us, heard_us.shape), rng)
    between_s = delay_us / 1e6 * (1 - np.eye(voters))
    survivors = np.arange(voters) > 0
    commit_s = commit_latency(between_s, survivors, persist_s=PERSIST_US / 1e6, leader_writes_first=False)[1]
    attempt_ms = FAR_ATTEMPT_MS if one_way_ms else ATTEMPT_MS
    abandoned_ms = rng.uniform(0, attempt_ms, (TRIALS, voters - 1)).min(axis=1)
    return Kills(
        first_campaign_ms=results.first_campaign_us / 1000,
        new_leader_ms=results.new_leader_us / 1000,
        first_write_ms=results.new_leader_us / 1000 + abandoned_ms + commit_s * 1000,
        terms=results.terms,
        patience_ms=profile.patience_s * 1000,
    )


class Put(Struct):
    """A write without retry that a survivor forwarded to the dead leader."""

    latency_ms: float
    ok: bool


class Summary(Struct, kw_only=True):
    """The summary of all trials of one configuration."""

    config: Config
    kill_to_first_campaign_ms: Sample
    kill_to_new_leader_ms: Sample
    terms_used_histogram: dict[int, Count]
    single_put_issued_20ms_after_kill: tuple[Put, ...] = ()


class Trial(Struct, kw_only=True):
    """One recorded leader kill. Times are counted from the kill."""

    config: str
    members: Members
    heartbeat_ms: Count
    election_ms: Count
    prevote: bool
    one_way_delay_ms: NotNegative
    t_first_campaign_ms: float | None = None
    t_new_leader_ms: float | None = None
    t_first_write_ms: float | None = None
    terms_used: int | None = None
    single_put_latency_ms: float | None = None
    single_put_result: str = ""


def _summaries(recorded: Mapping[str, Summary]) -> list[Check]:
    return [check for config_summary in recorded.values() for check in _summed_up(config_summary)]


def _all_trials(rows: Sequence[Trial]) -> list[Check]:
    return [check for name, trials in by_config(rows).items() for check in _trials(name, trials)]


def _summed_up(recorded: Summary) -> Iterator[Check]:
    """Check a summary: the times to the first campaign and the new leader, single writes, and extra terms."""
    config = recorded.config
    name = config.label
    settings = settings_in(config)
    simulated = kills(name, settings, config.oneway_ms)
    for milestone, times_ms in (
        ("first_campaign", simulated.first_campaign_ms),
        ("new_leader", simulated.new_leader_ms),
    ):
        recorded_times: Sample = getattr(recorded, f"kill_to_{milestone}_ms")
        levels = np.array([float(level.removeprefix("p")) / 100 for level in recorded_times.quantiles])
        values = list(recorded_times.quantiles.values())
        yield same_mean(f"{name} {milestone}", times_ms, replace(recorded_times, sd=None), slack=NOISE_MS)
        yield same_distribution(
            f"{name} {milestone} distribution", times_ms, levels, values, recorded_times.count, slack=NOISE_SHARE
        )
    for put in recorded.single_put_issued_20ms_after_kill:
        yield _patient(name, put.latency_ms, put.ok, simulated)
    terms = recorded.terms_used_histogram
    trials = sum(terms.values())
    yield same_share(f"{name} more than one term", simulated.terms > 1, 1 - terms.get(1, 0) / trials, trials)


def _trials(name: str, rows: Sequence[Trial]) -> Iterator[Check]:
    """Check the trials of one configuration: three time distributions, each single write, and extra terms."""
    first_row = rows[0]
    settings = Settings(
        members=first_row.members,
        heartbeat_ms=first_row.heartbeat_ms,
        election_ms=first_row.election_ms,
        pre_vote=first_row.prevote,
    )
    simulated = kills(name, settings, first_row.one_way_delay_ms)
    for milestone in ("first_campaign_ms", "new_leader_ms", "first_write_ms"):
        recorded_ms = column(rows, f"t_{milestone}")
        yield same_mean(f"{name} {milestone} mean", getattr(simulated, milestone), summary(recorded_ms), slack=NOISE_MS)
        yield same_sample(f"{name} {milestone}", getattr(simulated, milestone), recorded_ms, slack=NOISE_SHARE)
    for row in rows:
        if row.single_put_latency_ms is not None:
            yield _patient(name, row.single_put_latency_ms, row.single_put_result == "ok", simulated)
    terms = column(rows, "terms_used")
    yield same_share(f"{name} more than one term", simulated.terms > 1, float(np.mean(terms > 1)), len(terms))


def _patient(name: str, latency_ms: float, succeeded: bool, simulated: Kills) -> Check:
    """Check that a write without retry, forwarded to the dead leader, fails at the member's request timeout."""
    return Check(
        name=f"{name} patient write",
        agreed=abs(latency_ms - simulated.patience_ms) <= NOISE_MS and not succeeded,
        detail=f"fails after {simulated.patience_ms:.0f} ms, recorded {latency_ms:.0f} ms",
    )


_FORMS = (
    Form(lambda document: has(first(document), "config", "kill_to_first_write_ms"), dict[str, Summary], _summaries),
    Form(lambda document: has(at(document, 0), "t_first_write_ms", "heartbeat_ms"), tuple[Trial, ...], _all_trials),
)
FAMILY = Family(name="etcd_failover", bound=0.9, forms=_FORMS)
