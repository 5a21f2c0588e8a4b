"""Check the election kernel against recorded elections of the Raft library after a leader crash."""

from collections.abc import Iterator
from typing import Annotated

import numpy as np
from msgspec import Meta, Struct

from gxsim.commands.studies.validate.conformance.base.record import ConformanceCheck, RecordingFamily, RecordingFormat
from gxsim.commands.studies.validate.conformance.base.sampled import (
    Proportion,
    RaftLibraryConfig,
    SampleSummary,
    check_mean,
    check_proportion,
    check_quantiles,
)
from gxsim.util.kernels.election import NEVER, ElectionConfig, Elections, draw_last_heard, simulate_elections
from gxsim.util.nested_fields import field_at
from gxsim.util.rng import Streams

TRIALS = 20_000  # twice a recording's 10,000, so that the recording's error dominates
# Recorded quantiles are in whole percent and microseconds. Ties with a tick move a point by about this much.
KS_SLACK = 0.005
TIMES = {"time_to_first_campaign_ms": "first_campaign_us", "time_to_new_leader_ms": "new_leader_us"}


class CrashConfig(RaftLibraryConfig):
    followers_crashed_with_leader: int = 0


class PercentileSummary(SampleSummary, kw_only=True):
    quantiles_1_to_99_percent: Annotated[tuple[float, ...], Meta(min_length=99, max_length=99)]


class CrashResults(Struct):
    """One configuration, and the elections that followed the crash of its leader."""

    name: str
    config: CrashConfig
    time_to_first_campaign_ms: PercentileSummary
    time_to_new_leader_ms: PercentileSummary
    p_more_than_one_term: Proportion


class CrashRecording(Struct):
    configurations: tuple[CrashResults, ...]


def simulate_leader_crashes(config: CrashConfig, trials: int, rng: np.random.Generator) -> Elections:
    """Simulate *trials* elections for *config*: equal links, with the leader and some followers crashing at time 0."""
    tick_us = _us(config.tick_ms)
    low_us = _us(config.one_way_delay_min_ms)
    survivors = config.nodes - 1 - config.followers_crashed_with_leader
    contest = ElectionConfig(
        voters=config.nodes,
        tick_us=tick_us,
        delays_us=np.full((survivors, survivors), low_us),
        jitter_us=_us(config.one_way_delay_max_ms) - low_us,
        loss=config.loss_probability,
        persist_us=_us(config.persist_ms),
        election_ticks=config.election_tick,
        pre_vote=config.prevote,
        check_quorum=config.check_quorum,
    )
    proposals = config.proposals_per_tick
    heard_us = draw_last_heard(contest, np.full(survivors, low_us), rng, trials=trials, proposals_per_tick=proposals)
    return simulate_elections(contest, heard_us, rng.integers(0, tick_us, (trials, survivors)), rng)


def replay(recording: CrashRecording) -> Iterator[ConformanceCheck]:
    """Simulate ``TRIALS`` leader crashes for each recorded configuration, and compare their statistics.

    Yield checks of the mean and distribution of each time in TIMES, and of how often more than one term is needed.
    """
    for recorded in recording.configurations:
        name = recorded.name
        results = simulate_leader_crashes(recorded.config, TRIALS, Streams(0).take(f"validate/{name}"))
        for metric, column in TIMES.items():
            times_us = getattr(results, column)
            times_ms = times_us[times_us < NEVER] / 1000
            summary: PercentileSummary = getattr(recorded, metric)
            quantiles = summary.quantiles_1_to_99_percent
            yield check_mean(f"{name} {metric} mean", times_ms, summary)
            yield check_quantiles(
                f"{name} {metric}", times_ms, np.arange(1, 100) / 100, quantiles, summary.count, slack=KS_SLACK
            )
        share, trials = recorded.p_more_than_one_term.p, recorded.time_to_new_leader_ms.count
        yield check_proportion(f"{name} more than one term", results.terms > 1, share, trials)


def _us(milliseconds: float) -> int:
    return round(milliseconds * 1000)


_FORM = RecordingFormat(
    lambda document: field_at(document, "configurations", 0, "config", "kind") == "crash", CrashRecording, replay
)
FAMILY = RecordingFamily(name="raft_elections", bound=0.98, forms=(_FORM,))
