"""Check write latency against recordings of real etcd: on loopback, over delayed links, and while a follower is killed.

On loopback a write consists of disk, CPU and client time, which is only known to be a few milliseconds on a busy
machine. Over delayed links, round trips dominate, and the comparison is tight.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    NotNegative,
    Positive,
    RecordingFamily,
    RecordingFormat,
    first_value,
)
from gxsim.commands.studies.validate.conformance.base.sampled import for_each_config, numeric_column
from gxsim.commands.studies.validate.conformance.components.etcd_settings import (
    Members,
    RecordedEtcdConfig,
    settings_from_name,
)
from gxsim.commands.studies.validate.conformance.components.raft_partitions import is_election_win
from gxsim.simulation.raft.group import RaftCluster, uniform_delays
from gxsim.simulation.raft.profiles import PROFILES
from gxsim.util.kernels.commit import commit_latency
from gxsim.util.nested_fields import field_at
from gxsim.util.rng import Streams

LOOPBACK_MS, PERSIST_MS = 0.3, 2.0  # one-way loopback delay, one synchronous write
WRITE_MS = 6.0  # allowance for gRPC and the client on a busy machine
FORWARD_MS = 1.0  # run-to-run variation of a loopback hop
LATENCY_TOLERANCE = 0.05  # relative tolerance of a latency
FOLLOWER_KILLS = 50  # simulated trials
SECONDS_AFTER = 3.0  # writes are counted for this long after a kill, and for one second before
MIN_RATE_FRACTION = 0.8  # minimum fraction of the write rate that remains after a follower is killed
VIAS = ("leader", "follower")


# ---- recording formats ----------------------------------------------------------------------------------------------


class Quantiles(Struct):
    p50: float


class LatencySummary(Struct):
    quantiles: Quantiles


class DelayedLinkRun(Struct):
    """One minute of writes over delayed links. The latencies are None if no leader was elected."""

    config: RecordedEtcdConfig
    new_leaders_in_window: int = 0
    write_latency_via_leader_ms: LatencySummary | None = None
    write_latency_via_follower_ms: LatencySummary | None = None


class LoopbackRun(Struct):
    """Sequential writes on loopback."""

    config: RecordedEtcdConfig
    via: str
    write_latency_ms: LatencySummary
    failed: int
    leader_changed: bool


class RecordedWrite(Struct):
    config: str
    members: Members
    via: str
    latency_ms: float
    one_way_delay_ms: NotNegative = 0.0


class FollowerKill(Struct):
    """One follower kill: the longest gap between writes after it, and the write counts before and after."""

    config: str
    max_gap_after_ms: float
    leader_changed: bool
    writes_before_1s: Positive
    writes_after: NotNegative


class MaxSummary(Struct):
    max: float


class FollowerKillSummary(Struct):
    """The summary of all follower kills of one configuration."""

    config: RecordedEtcdConfig
    leader_changed: int
    longest_gap_between_writes_3_election_timeouts_after_kill_ms: MaxSummary


# ---- writes ---------------------------------------------------------------------------------------------------------


def write_latencies_ms(members: int, one_way_ms: float) -> tuple[float, float]:
    """Return the modeled latency of a write sent to the leader, and of one that a follower forwards."""
    link_ms = LOOPBACK_MS + one_way_ms
    between_s = uniform_delays(link_ms / 1000, members)
    commit_s = commit_latency(between_s, np.ones(members, bool), persist_s=PERSIST_MS / 1000, leader_writes_first=False)
    return float(commit_s[0]) * 1000, float(commit_s[0]) * 1000 + 2 * link_ms


def _check_median(name: str, median_ms: float, members: int, one_way_ms: float, via: str) -> ConformanceCheck:
    """Check the recorded *median_ms* of writes sent *via* the leader or a follower against the model."""
    expected_ms = write_latencies_ms(members, one_way_ms)[via == "follower"]
    return ConformanceCheck(
        f"{name} write via {via}",
        abs(median_ms - expected_ms) <= WRITE_MS + LATENCY_TOLERANCE * expected_ms,
        f"median {expected_ms:.1f} ms, recorded {median_ms:.1f} ms",
    )


def _check_delayed_links(recording: Sequence[DelayedLinkRun]) -> Iterator[ConformanceCheck]:
    """Check the median write latency over delayed links, and that the delay alone causes no election."""
    for recorded in recording:
        config, elected = recorded.config, recorded.new_leaders_in_window
        if recorded.write_latency_via_leader_ms is None:
            continue
        yield ConformanceCheck(f"{config.label} no election", elected == 0, f"{elected} new leaders")
        for via in VIAS:
            latency_ms: LatencySummary | None = getattr(recorded, f"write_latency_via_{via}_ms")
            if latency_ms:
                yield _check_median(config.label, latency_ms.quantiles.p50, config.members, config.oneway_ms, via)


def _check_loopback(recording: Sequence[LoopbackRun]) -> Iterator[ConformanceCheck]:
    """Check the median write latency on loopback, and that no write fails and the leader stays."""
    for recorded in recording:
        config, name = recorded.config, f"{recorded.config.label} via {recorded.via}"
        median_ms = recorded.write_latency_ms.quantiles.p50
        yield _check_median(config.label, median_ms, config.members, config.oneway_ms, recorded.via)
        steady = not recorded.failed and not recorded.leader_changed
        yield ConformanceCheck(f"{name} steady", steady, "failed writes, or another leader")


def _check_writes(name: str, writes: Sequence[RecordedWrite]) -> Iterator[ConformanceCheck]:
    """Check single writes: their medians, the lower bound from round trips, and the cost of forwarding."""
    members, one_way_ms = writes[0].members, writes[0].one_way_delay_ms
    latencies_ms = {via: numeric_column([row for row in writes if row.via == via], "latency_ms") for via in VIAS}
    for trips, (via, latency_ms) in enumerate(latencies_ms.items(), 1):
        if not len(latency_ms):
            continue
        yield _check_median(name, float(np.median(latency_ms)), members, one_way_ms, via)
        floor_ms = trips * 2 * one_way_ms
        faster = int(np.sum(latency_ms < floor_ms))
        yield ConformanceCheck(
            f"{name} floor via {via}", faster == 0, f"{faster} writes in less than {trips} round trips, {floor_ms:g} ms"
        )
    if all(map(len, latencies_ms.values())):
        yield _check_forwarding(name, latencies_ms["leader"], latencies_ms["follower"], LOOPBACK_MS + one_way_ms)


def _check_forwarding(name: str, leader_ms: NDArray, follower_ms: NDArray, link_ms: float) -> ConformanceCheck:
    """Check that forwarding by a follower adds one round trip to the median latency."""
    added_ms = float(np.median(follower_ms) - np.median(leader_ms))
    return ConformanceCheck(
        f"{name} forwarding",
        abs(added_ms - 2 * link_ms) <= FORWARD_MS + LATENCY_TOLERANCE * 2 * link_ms,
        f"a follower adds {2 * link_ms:.1f} ms, recorded {added_ms:.1f} ms",
    )


# ---- followers killed -----------------------------------------------------------------------------------------------


def simulate_follower_kills(members: int) -> tuple[int, int]:
    """Simulate follower kills. Return how many caused an election, and how many stalled the commit index."""
    rng = Streams(0).take(f"validate/follower kill/{members}")
    elected = stalled = 0
    for _ in range(FOLLOWER_KILLS):
        group = RaftCluster(PROFILES["etcd"], uniform_delays(LOOPBACK_MS / 1000, members), rng)
        while not group.is_steady():
            group.run(1.0)
        leader = group.leader
        group.crash(next(i for i in rng.permutation(members).tolist() if i != leader))
        list(group.propose(leader, 10))
        moments = list(group.advance(group.now_s + SECONDS_AFTER))
        elected += any(map(is_election_win, moments))
        stalled += group.voters[leader].commit < group.voters[leader].log.last_index
    return elected, stalled


def _check_follower_kills(name: str, trials: Sequence[FollowerKill]) -> Iterator[ConformanceCheck]:
    """Check that no follower kill changes the leader, pauses writes for an election timeout, or slows them."""
    changed = sum(row.leader_changed for row in trials)
    settings = settings_from_name(name)
    yield _check_leader_stays(name, changed, settings.members)
    for row in trials:
        gap_ms = row.max_gap_after_ms
        yield ConformanceCheck(
            f"{name} gap", gap_ms < settings.election_ms, f"no election, but no write for {gap_ms:.0f} ms"
        )
        pace = row.writes_after / SECONDS_AFTER / row.writes_before_1s
        yield ConformanceCheck(f"{name} pace", pace >= MIN_RATE_FRACTION, f"{pace:.2f} of the writes before")


def _check_follower_kill_summary(document: Mapping[str, FollowerKillSummary]) -> Iterator[ConformanceCheck]:
    """Check in a summary that no follower kill changed the leader or paused writes for an election timeout."""
    for name, recorded in document.items():
        yield _check_leader_stays(name, recorded.leader_changed, recorded.config.members)
        longest_ms = recorded.longest_gap_between_writes_3_election_timeouts_after_kill_ms.max
        election_ms = recorded.config.election_ms
        yield ConformanceCheck(f"{name} longest gap", longest_ms < election_ms, f"no write for {longest_ms:.0f} ms")


def _check_leader_stays(name: str, changed: int, members: int) -> ConformanceCheck:
    """Check that neither the recording nor the simulation elects a new leader after a follower kill."""
    elected, stalled = simulate_follower_kills(members)
    return ConformanceCheck(
        f"{name} leader",
        changed == elected == stalled == 0,
        f"{elected} elections and {stalled} stalls, recorded {changed} new leaders",
    )


def _has_mode(mode: str) -> Callable[[Any], bool]:
    return lambda document: field_at(document, 0, "config", "mode") == mode


_KILL_COLUMNS = ("config", "max_gap_before_ms", "max_gap_after_ms", "leader_changed")
_FORMS = (
    RecordingFormat(_has_mode("stability"), tuple[DelayedLinkRun, ...], _check_delayed_links),
    RecordingFormat(_has_mode("steady"), tuple[LoopbackRun, ...], _check_loopback),
    RecordingFormat.table(RecordedWrite, for_each_config(_check_writes), "config", "members", "via", "latency_ms"),
    RecordingFormat.table(FollowerKill, for_each_config(_check_follower_kills), *_KILL_COLUMNS),
    RecordingFormat(
        lambda document: field_at(first_value(document), "config", "mode") == "followerkill",
        dict[str, FollowerKillSummary],
        _check_follower_kill_summary,
    ),
)
FAMILY = RecordingFamily(name="etcd_writes", bound=0.9, forms=_FORMS)
