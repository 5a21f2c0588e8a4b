"""Check the role changes that real etcd logged against the Raft rules that every trial must obey."""

from collections.abc import Iterator, Sequence
from itertools import pairwise

import numpy as np
from msgspec import Struct

from gxsim.commands.studies.validate.conformance.base.record import ConformanceCheck, RecordingFamily, RecordingFormat
from gxsim.commands.studies.validate.conformance.base.sampled import check_mean, summarize_sample
from gxsim.commands.studies.validate.conformance.components.etcd_settings import RecordedEtcdConfig, settings_from_name
from gxsim.util.rng import Streams

STAGES = ("events", "after_kill", "after_restart", "events_since_deaf")
CAMPAIGNS = ("candidate", "precandidate")
TICK_TOLERANCE = 0.25  # tolerance in ticks; log lines were timestamped on arrival, on a busy machine
NOISE_MS = 60.0  # a campaign is logged within this time
MIN_PAUSES = 10  # with fewer pauses, their mean is not tested
TIMEOUT_DRAWS = 20_000


class EtcdLogEvent(Struct):
    """A line of a member's log. ``member`` is None for an event of the client."""

    event: str
    t_ms: float
    member: int | None = None
    term: str = ""


class LoggedTrial(Struct):
    """The events logged in each stage of one trial."""

    config: str
    trial: int
    events: tuple[EtcdLogEvent, ...] | None = None
    after_kill: tuple[EtcdLogEvent, ...] | None = None
    after_restart: tuple[EtcdLogEvent, ...] | None = None
    events_since_deaf: tuple[EtcdLogEvent, ...] | None = None


def replay(trials: Sequence[LoggedTrial]) -> list[ConformanceCheck]:
    """Check the first campaign, the pauses between campaigns and election safety in the log of each trial.

    Also check the mean pause between unsuccessful campaigns per configuration.
    """
    checks: list[ConformanceCheck] = []
    pauses: dict[str, list[float]] = {}
    for trial in trials:
        settings, name = settings_from_name(trial.config), f"{trial.config} {trial.trial}"
        checks += _check_first_campaign(name, trial, settings)
        for stage in STAGES:
            events = [event for event in getattr(trial, stage) or () if event.member is not None]
            ticks = _campaign_pauses(events, settings)
            pauses.setdefault(trial.config, []).extend(ticks)
            checks += (_check_whole_ticks(name, pause, settings) for pause in ticks)
            checks += _check_election_safety(name, events)
    return [*checks, *(check for config, ticks in pauses.items() for check in _check_mean_pause(config, ticks))]


def _check_first_campaign(name: str, trial: LoggedTrial, settings: RecordedEtcdConfig) -> Iterator[ConformanceCheck]:
    """Check that the first campaign comes E - 2 to 2E - 1 ticks after the leader dies, for an election timeout E.

    The lower bound is two ticks short because the first and last ticks are partial.
    """
    campaigns = [event.t_ms for event in trial.events or () if event.event in CAMPAIGNS]
    if campaigns:
        low, high = settings.election_ticks - 2, 2 * settings.election_ticks - 1
        ticks = (min(campaigns) - NOISE_MS) / settings.heartbeat_ms, min(campaigns) / settings.heartbeat_ms
        yield ConformanceCheck(
            f"{name} first campaign",
            ticks[0] <= high and ticks[1] >= low,
            f"{ticks[1]:.1f} ticks after the kill, expected {low} to {high}",
        )


def _campaign_pauses(events: Sequence[EtcdLogEvent], settings: RecordedEtcdConfig) -> list[float]:
    """Return the ticks between consecutive campaigns of one kind by one member, with no other event in between."""
    pauses = []
    for member in {event.member for event in events}:
        member_events = [event for event in events if event.member == member and event.event != "lostleader"]
        for event, following in pairwise(member_events):
            if event.event == following.event and event.event in CAMPAIGNS:
                pauses.append((following.t_ms - event.t_ms) / settings.heartbeat_ms)
    return pauses


def _check_whole_ticks(name: str, pause: float, settings: RecordedEtcdConfig) -> ConformanceCheck:
    """Check that a *pause* is a whole number of ticks from E to 2E - 1, as a randomized election timeout is."""
    low, high = settings.election_ticks, 2 * settings.election_ticks - 1
    whole = abs(pause - round(pause)) <= TICK_TOLERANCE and low <= round(pause) <= high
    detail = f"{pause:.2f} ticks, expected a whole number {low} to {high}"
    return ConformanceCheck(f"{name} pause", whole, detail)


def _check_mean_pause(config: str, pauses: Sequence[float]) -> Iterator[ConformanceCheck]:
    """Check that the mean of *pauses* fits uniformly drawn election timeouts."""
    if len(pauses) >= MIN_PAUSES:
        ticks = settings_from_name(config).election_ticks
        drawn = Streams(0).take(f"validate/{config}/pauses").integers(ticks, 2 * ticks, TIMEOUT_DRAWS).astype(float)
        yield check_mean(f"{config} mean pause", drawn, summarize_sample(np.array(pauses)))


def _check_election_safety(name: str, events: Sequence[EtcdLogEvent]) -> Iterator[ConformanceCheck]:
    """Check election safety: each term has at most one leader, which was a candidate in that term."""
    elected = [event for event in events if event.event == "leader"]
    candidacies = {(event.member, event.term) for event in events if event.event == "candidate"}
    if elected:
        terms = {event.term for event in elected}
        yield ConformanceCheck(
            f"{name} one leader", len(terms) == len(elected), f"{len(elected)} in {len(terms)} terms"
        )
        never_candidates = [event.member for event in elected if (event.member, event.term) not in candidacies]
        yield ConformanceCheck(f"{name} stood", not never_candidates, f"{never_candidates} led without having stood")


_FORMS = tuple(RecordingFormat.table(LoggedTrial, replay, "config", stage) for stage in STAGES)
FAMILY = RecordingFamily(name="etcd_events", bound=0.9, forms=_FORMS)
