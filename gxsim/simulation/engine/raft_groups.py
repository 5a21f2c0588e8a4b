"""Simulate the Raft elections of a Model's consensus groups under the faults of a run.

This runs after the cluster simulation, on its own SimPy clock, and reads member and link status from the Timeline.
"""

import math
from collections.abc import Callable, Generator, Iterable, Sequence
from typing import Any

import numpy as np
import simpy

from gxsim.kube.state.timeline import Timeline
from gxsim.model.spec.model import ConsensusGroup
from gxsim.simulation.dependencies.voter_links import members_under_policies
from gxsim.simulation.raft.conditions import GroupConditions, condition_changes
from gxsim.simulation.raft.group import RaftCluster, VoterChange
from gxsim.simulation.raft.history import HistoryRecorder, LeaderHistory
from gxsim.simulation.raft.members import Members
from gxsim.simulation.raft.profiles import group_profile
from gxsim.simulation.raft.voter import NO_MEMBER
from gxsim.util.kernels.pairs import PairMatrix
from gxsim.util.kernels.quorum import has_quorum
from gxsim.util.rng import Streams

WARM_UP_TRIES = 100  # election timeouts to wait for a first leader
FUTILE_TIMEOUTS = 20  # after this many election timeouts without a leader, further ones look the same
OnMoments = Callable[[Iterable[VoterChange]], None]


class RaftProcess:
    """A consensus group driven by *env*. *on_moments* receives the state changes of each step.

    Every message and timeout is a SimPy event. While only heartbeats would be sent, the process sleeps and later skips
    them. The group's clock runs ahead of *env* by the length of its warm-up.
    """

    def __init__(self, env: simpy.Environment, group: RaftCluster, on_moments: OnMoments):
        self.env, self.group, self.on_moments = env, group, on_moments
        self.ahead_s = group.now_s - float(env.now)
        self._asleep = False
        self._acted_s = -math.inf
        self._led_s = group.now_s  # when it last had a leader or was acted on
        self._wake = env.event()
        env.process(self._run())

    @property
    def now_s(self) -> float:
        """The current time on the group's clock."""
        return float(self.env.now) + self.ahead_s

    def act(self, action: Callable[..., Iterable[VoterChange] | None], *arguments: Any) -> None:
        """Bring the group up to date and call *action*, such as its crash, restart or propose method."""
        self._catch_up()
        self.on_moments(action(*arguments) or ())
        self._led_s = self._acted_s = self.group.now_s
        if not self._wake.triggered:
            self._wake.succeed()

    def _run(self) -> Generator[Any, Any]:
        """Advance from message to message, and sleep while the group is steady (SimPy process)."""
        next_check_s = self.group.now_s
        while True:
            self._wake = self.env.event()
            if self.group.now_s >= next_check_s:
                self._asleep = self._is_settled()
                next_check_s = self.group.now_s + self.group.profile.election_timeout_s
            pause_s = math.inf if self._asleep else max(0.0, self.group.next_s - self.now_s)
            yield self._wake if math.isinf(pause_s) else self.env.timeout(pause_s) | self._wake
            self._catch_up()

    def _is_settled(self) -> bool:
        """Return True if the group's messages can be skipped, because nothing changes until the next ``act``.

        That holds if it has a stable leader, reliable links and disks, and has had time to react to the last action. It
        also holds with PreVote after ``FUTILE_TIMEOUTS`` election timeouts without a leader. As a side effect, record
        when the group last had a leader.
        """
        group, timeout_s = self.group, self.group.profile.election_timeout_s
        if group.leader != NO_MEMBER:
            self._led_s = group.now_s
        is_futile = group.profile.pre_vote and group.now_s - self._led_s > FUTILE_TIMEOUTS * timeout_s
        is_unstable = group.is_lossy or group.is_stalling
        trip_s = 2 * (max(map(max, group.delays_s)) + max(map(max, group.jitter_s)))
        # late responses miss a quorum check
        settles_s = timeout_s if trip_s < timeout_s / 2 else 2 * timeout_s + trip_s
        return is_futile or (group.now_s - self._acted_s >= settles_s and group.is_steady() and not is_unstable)

    def _catch_up(self) -> None:
        """Advance the group to the current time, and pass its state changes to ``on_moments``.

        If the group was asleep, skip most of that time in whole election timeouts, the period of a leader's quorum
        checks.
        """
        if self._asleep:
            timeout_s = self.group.profile.election_timeout_s
            self.group.fast_forward(max(0, int((self.now_s - self.group.now_s) / timeout_s) - 1) * timeout_s)
            self._asleep = False
        self.on_moments(self.group.advance(self.now_s))


def simulate_elections(
    timeline: Timeline,
    groups: Sequence[ConsensusGroup],
    delays_s: PairMatrix,  # (nodes, nodes), one way
    streams: Streams,
) -> list[LeaderHistory]:
    """Simulate each of *groups* over *timeline* and return its leader history. Skip groups without members."""
    histories = []
    for group in groups:
        group_members = members_under_policies(timeline, group)
        if group_members.names:
            group_conditions = condition_changes(group_members, delays_s, timeline.degradations)
            rng = streams.take(f"consensus/{group.name}")
            histories.append(simulate_group(group_members, group_conditions, timeline.horizon_s, rng))
    return histories


def simulate_group(
    members: Members, changes: Sequence[GroupConditions], horizon_s: float, rng: np.random.Generator
) -> LeaderHistory:
    """Simulate the group of *members* under the time-ordered *changes* until *horizon_s*.

    A group that starts with quorum has a leader at time 0.
    """
    group = RaftCluster(group_profile(members.group), changes[0].delays_s, rng)
    _apply_conditions(group, changes[0])
    for member in np.flatnonzero(~changes[0].running):
        group.crash(int(member))
    _warm_up(group, bool(has_quorum(changes[0].running)))
    env, record = simpy.Environment(), HistoryRecorder(group)
    driver = ConditionDriver(env, group, record, changes)
    env.process(driver.run())
    env.run(until=horizon_s)
    return record.history(members)


class ConditionDriver:
    """Applies each change of conditions to a group at its time, and records how the group reacts."""

    def __init__(
        self, env: simpy.Environment, group: RaftCluster, record: HistoryRecorder, changes: Sequence[GroupConditions]
    ):
        self.env, self.record, self.changes, self.current = env, record, changes, changes[0]
        self.raft = RaftProcess(env, group, self.write)
        record.record(0.0, self.current)

    def run(self) -> Generator[Any, Any]:
        """Apply the changes in order (SimPy process)."""
        for change in self.changes[1:]:
            yield self.env.timeout(change.time_s - float(self.env.now))
            self.raft.act(self._change, change)
            self.record.record(float(self.env.now), self.current)

    def write(self, moments: Iterable[VoterChange]) -> None:
        """Record the group's leadership at the time of each voter change in *moments*."""
        for moment in moments:
            self.record.record(moment.time_s - self.raft.ahead_s, self.current)

    def _change(self, change: GroupConditions) -> Iterable[VoterChange]:
        """Apply the conditions in *change*, crash or restart members to match, and yield voter changes."""
        before, self.current = self.current, change
        group = self.raft.group
        _apply_conditions(group, change)
        for member in np.flatnonzero(before.running & ~change.running):
            group.crash(int(member))
        for member in np.flatnonzero(~before.running & change.running):
            yield from group.restart(int(member))


def _apply_conditions(group: RaftCluster, current: GroupConditions) -> None:
    """Apply the link and disk *current* conditions to *group*."""
    group.relink(current.delays_s, jitter_s=current.jitter_s, loss=current.loss, passes=current.passes)
    group.persist_s = current.persist_s.tolist()


def _warm_up(group: RaftCluster, quorum: bool) -> None:
    """Run *group* until it has a stable leader, so that the simulation does not begin with an election.

    Give up after one election timeout if *quorum* is False, or after ``WARM_UP_TRIES`` if the links are too slow.
    """
    timeout_s = group.profile.election_timeout_s
    for _ in range(WARM_UP_TRIES):
        group.run(timeout_s)
        if not quorum:
            return
        if group.is_steady():
            group.run(timeout_s * group.rng.uniform(2.0, 3.0))
            if group.is_steady():
                return
