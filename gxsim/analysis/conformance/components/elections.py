"""Check the election kernel against recorded elections of the Raft library after a leader crash."""

from collections.abc import Iterator
from typing import Annotated

import numpy as np
from msgspec import Meta, Struct

from gxsim.analysis.conformance.base.record import Check, Family, Form, at
from gxsim.analysis.conformance.base.sampled import (
    LibraryConfig,
    Proportion,
    Sample,
    same_distribution,
    same_mean,
    same_share,
)
from gxsim.util.kernels.election import NEVER, Contest, Elections, elections, last_heard
from gxsim.util.rng import Streams

TRIALS = 20_000  # twice a recording's 10,000, so that the recording's error dominates
# Recorded quantiles are in whole percent and microseconds. Ties with a tick move a point by about this much.
KS_SLACK = 0.005
TIMES = {"time_to_first_campaign_ms": "first_campaign_us", "time_to_new_leader_ms": "new_leader_us"}


class Config(LibraryConfig):
    followers_crashed_with_leader: int = 0


class Times(Sample, kw_only=True):
    quantiles_1_to_99_percent: Annotated[tuple[float, ...], Meta(min_length=99, max_length=99)]


class Crash(Struct):
    """One configuration, and the elections that followed the crash of its leader."""

    name: str
    config: Config
    time_to_first_campaign_ms: Times
    time_to_new_leader_ms: Times
    p_more_than_one_term: Proportion


class Crashes(Struct):
    configurations: tuple[Crash, ...]


def crash(config: Config, trials: int, rng: np.random.Generator) -> Elections:
    """Simulate *trials* elections for *config*: equal links, with the leader and some followers crashing at time 0."""
    tick_us = _us(config.tick_ms)
    low_us = _us(config.one_way_delay_min_ms)
    survivors = config.nodes - 1 - config.followers_crashed_with_leader
    contest = Contest(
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
    heard_us = last_heard(contest, np.full(survivors, low_us), rng, trials=trials, proposals_per_tick=proposals)
    return elections(contest, heard_us, rng.integers(0, tick_us, (trials, survivors)), rng)


def replay(recording: Crashes) -> list[Check]:
    """Check, for each configuration, the time to the first campaign and to a new leader, and the share of retries."""
    return [check for recorded in recording.configurations for check in _compared(recorded)]


def _compared(recorded: Crash) -> Iterator[Check]:
    name = recorded.name
    results = crash(recorded.config, TRIALS, Streams(0).take(f"validate/{name}"))
    for metric, column in TIMES.items():
        times_us = getattr(results, column)
        times_ms = times_us[times_us < NEVER] / 1000
        summary: Times = getattr(recorded, metric)
        quantiles = summary.quantiles_1_to_99_percent
        yield same_mean(f"{name} {metric} mean", times_ms, summary)
        yield same_distribution(
            f"{name} {metric}", times_ms, np.arange(1, 100) / 100, quantiles, summary.count, slack=KS_SLACK
        )
    yield same_share(
        f"{name} more than one term",
        results.terms > 1,
        recorded.p_more_than_one_term.p,
        recorded.time_to_new_leader_ms.count,
    )


def _us(milliseconds: float) -> int:
    return round(milliseconds * 1000)


_FORM = Form(lambda document: at(document, "configurations", 0, "config", "kind") == "crash", Crashes, replay)
FAMILY = Family(name="raft_elections", bound=0.98, forms=(_FORM,))
