"""Check leader failover against recordings of real etcd, as summaries or single trials. Tolerances allow for load."""

from collections.abc import Iterator, Sequence

import numpy as np
from msgspec import Struct
from msgspec.structs import replace
from numpy.typing import NDArray

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    Count,
    NotNegative,
    RecordingFamily,
    RecordingFormat,
)
from gxsim.commands.studies.validate.conformance.base.sampled import (
    SampleSummary,
    check_distribution,
    check_mean,
    check_proportion,
    check_quantiles,
    for_each_config,
    numeric_column,
    summarize_sample,
)
from gxsim.commands.studies.validate.conformance.components.etcd_settings import (
    EtcdSettings,
    RecordedEtcdConfig,
)
from gxsim.simulation.raft.profiles import RaftProfile
from gxsim.util.kernels.commit import commit_latency
from gxsim.util.kernels.election import ElectionConfig, draw_last_heard, simulate_elections
from gxsim.util.rng import Streams

TRIALS = 20_000
LOOPBACK_US, PERSIST_US = 300, 2_000  # as in the recordings: one-way loopback delay, one synchronous write
WRITES_PER_S = 160  # all clients together before the kill; one write loop per member
NOISE_MS = 30.0  # a busy machine handles messages late; see the load averages in the recordings
NOISE_SHARE = 0.05  # the same allowance as a KS distance
ATTEMPT_MS, FAR_ATTEMPT_MS = 50.0, 600.0  # client timeout of a write, on loopback and over delayed links


class SimulatedKills(Struct, frozen=True, kw_only=True):
    """Simulated leader kills of one configuration: one value per trial, in milliseconds since the kill.

    ``terms`` is the number of terms used. ``request_timeout_ms`` is how long a member waits for a forwarded write.
    """

    first_campaign_ms: NDArray
    new_leader_ms: NDArray
    first_write_ms: NDArray
    terms: NDArray
    request_timeout_ms: float


def simulate_leader_kills(name: str, config: EtcdSettings, one_way_ms: float) -> SimulatedKills:
    """Simulate ``TRIALS`` leader kills under the recordings' write load. *name* selects the random stream.

    Clients whose write went to the dead leader time out and retry. The first one to do so makes the first write.
    """
    voters, tick_us = config.members, config.heartbeat_ms * 1000
    delay_us = LOOPBACK_US + round(one_way_ms * 1000)
    rng = Streams(0).take(f"validate/{name}")
    profile = RaftProfile(tick_s=tick_us / 1e6, election_ticks=config.election_ticks)
    contest = ElectionConfig(
        voters=voters,
        tick_us=tick_us,
        delays_us=np.full((voters - 1, voters - 1), delay_us),
        persist_us=PERSIST_US,
        election_ticks=profile.election_ticks,
        pre_vote=config.prevote,
    )
    proposals = max(1, WRITES_PER_S * tick_us // 1_000_000)
    heard_us = draw_last_heard(contest, np.full(voters - 1, delay_us), rng, trials=TRIALS, proposals_per_tick=proposals)
    results = simulate_elections(contest, heard_us, rng.integers(0, tick_us, heard_us.shape), rng)
    between_s = delay_us / 1e6 * (1 - np.eye(voters))
    survivors = np.arange(voters) > 0
    commit_s = commit_latency(between_s, survivors, persist_s=PERSIST_US / 1e6, leader_writes_first=False)[1]
    attempt_ms = FAR_ATTEMPT_MS if one_way_ms else ATTEMPT_MS
    abandoned_ms = rng.uniform(0, attempt_ms, (TRIALS, voters - 1)).min(axis=1)
    return SimulatedKills(
        first_campaign_ms=results.first_campaign_us / 1000,
        new_leader_ms=results.new_leader_us / 1000,
        first_write_ms=results.new_leader_us / 1000 + abandoned_ms + commit_s * 1000,
        terms=results.terms,
        request_timeout_ms=profile.request_timeout_s * 1000,
    )


class SinglePut(Struct):
    """A write without retry that a survivor forwarded to the dead leader."""

    latency_ms: float
    ok: bool


class FailoverSummary(Struct, kw_only=True):
    """The summary of all trials of one configuration."""

    config: RecordedEtcdConfig
    kill_to_first_campaign_ms: SampleSummary
    kill_to_new_leader_ms: SampleSummary
    terms_used_histogram: dict[int, Count]
    single_put_issued_20ms_after_kill: tuple[SinglePut, ...] = ()


class FailoverTrial(EtcdSettings, kw_only=True):
    """One recorded leader kill. Times are counted from the kill."""

    config: str
    one_way_delay_ms: NotNegative
    t_first_campaign_ms: float | None = None
    t_new_leader_ms: float | None = None
    t_first_write_ms: float | None = None
    terms_used: int | None = None
    single_put_latency_ms: float | None = None
    single_put_result: str = ""


def _check_summary(recorded: FailoverSummary) -> Iterator[ConformanceCheck]:
    """Simulate leader kills and compare them with the *recorded* summary.

    Check the times to the first campaign and the new leader, each write without retry, and how often the election takes
    more than one term.
    """
    name = recorded.config.label
    simulated = simulate_leader_kills(name, recorded.config, recorded.config.oneway_ms)
    for milestone in ("first_campaign", "new_leader"):
        times_ms = getattr(simulated, f"{milestone}_ms")
        recorded_times: SampleSummary = getattr(recorded, f"kill_to_{milestone}_ms")
        levels = np.array([float(level.removeprefix("p")) / 100 for level in recorded_times.quantiles])
        values = list(recorded_times.quantiles.values())
        yield check_mean(f"{name} {milestone}", times_ms, replace(recorded_times, sd=None), slack=NOISE_MS)
        yield check_quantiles(
            f"{name} {milestone} distribution", times_ms, levels, values, recorded_times.count, slack=NOISE_SHARE
        )
    for put in recorded.single_put_issued_20ms_after_kill:
        yield _check_single_put(name, put.latency_ms, put.ok, simulated)
    terms = recorded.terms_used_histogram
    trials = sum(terms.values())
    yield check_proportion(f"{name} more than one term", simulated.terms > 1, 1 - terms.get(1, 0) / trials, trials)


def _check_trials(name: str, rows: Sequence[FailoverTrial]) -> Iterator[ConformanceCheck]:
    """Simulate leader kills and compare them with the recorded trials of one configuration.

    Check the times to the first campaign, the new leader and the first write, each write without retry, and how often
    the election takes more than one term.
    """
    simulated = simulate_leader_kills(name, rows[0], rows[0].one_way_delay_ms)
    for milestone in ("first_campaign_ms", "new_leader_ms", "first_write_ms"):
        recorded_ms = numeric_column(rows, f"t_{milestone}")
        yield check_mean(
            f"{name} {milestone} mean", getattr(simulated, milestone), summarize_sample(recorded_ms), slack=NOISE_MS
        )
        yield check_distribution(f"{name} {milestone}", getattr(simulated, milestone), recorded_ms, slack=NOISE_SHARE)
    for row in rows:
        if row.single_put_latency_ms is not None:
            yield _check_single_put(name, row.single_put_latency_ms, row.single_put_result == "ok", simulated)
    terms = numeric_column(rows, "terms_used")
    yield check_proportion(f"{name} more than one term", simulated.terms > 1, float(np.mean(terms > 1)), len(terms))


def _check_single_put(name: str, latency_ms: float, succeeded: bool, simulated: SimulatedKills) -> ConformanceCheck:
    """Check that a write without retry, forwarded to the dead leader, fails at the member's request timeout."""
    return ConformanceCheck(
        f"{name} patient write",
        abs(latency_ms - simulated.request_timeout_ms) <= NOISE_MS and not succeeded,
        f"fails after {simulated.request_timeout_ms:.0f} ms, recorded {latency_ms:.0f} ms",
    )


_FORMS = (
    RecordingFormat.summaries(FailoverSummary, _check_summary, "config", "kill_to_first_write_ms"),
    RecordingFormat.table(FailoverTrial, for_each_config(_check_trials), "t_first_write_ms", "heartbeat_ms"),
)
FAMILY = RecordingFamily(name="etcd_failover", bound=0.9, forms=_FORMS)
