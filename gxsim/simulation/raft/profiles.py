"""Timer settings of real Raft implementations (etcd, K3s, Fabric's etcdraft), and a Model's overrides."""

from dataclasses import dataclass, replace

from gxsim.model.spec.model import HEARTBEATS_S, MIN_ETCD_TICKS, ConsensusGroup


@dataclass(frozen=True, slots=True, kw_only=True)
class RaftConfig:
    """The configuration shared by all voters.

    Election timeouts range from E to 2E - 1 ticks, where E is ``election_ticks``.
    """

    voters: int
    election_ticks: int = 10
    heartbeat_ticks: int = 1
    pre_vote: bool = True
    check_quorum: bool = True

    @property
    def quorum(self) -> int:
        return self.voters // 2 + 1


@dataclass(frozen=True, slots=True, kw_only=True)
class RaftProfile:
    """The timers and costs of one Raft implementation.

    Attributes
    ----------
    persist_s
        The time of one synchronous log write.
    leader_writes_first
        The leader writes its log before sending (Fabric) rather than in parallel (etcd).
    stale_streams
        After a member crashes, the first message on each stream to or from it is lost, however late it is sent,
        unless it comes from or goes to a leader.
    rpc_timeout_s
        How long a follower holds a request for a dead leader. If None, etcd's 5 s plus two election timeouts.
    """

    tick_s: float
    election_ticks: int = 10
    heartbeat_ticks: int = 1
    pre_vote: bool = True
    check_quorum: bool = True
    persist_s: float = 0.002
    leader_writes_first: bool = False
    stale_streams: bool = False
    rpc_timeout_s: float | None = None

    def rules(self, voters: int) -> RaftConfig:
        """Return the voter configuration for a group of *voters* members with these timers."""
        return RaftConfig(
            voters=voters,
            election_ticks=self.election_ticks,
            heartbeat_ticks=self.heartbeat_ticks,
            pre_vote=self.pre_vote,
            check_quorum=self.check_quorum,
        )

    @property
    def election_timeout_s(self) -> float:
        """The minimum election timeout. The maximum is just under twice this."""
        return self.tick_s * self.election_ticks

    def keeps_leader(self, voters: int, write_s: float) -> bool:
        """Return True if a group keeps its leader while its fastest majority needs *write_s* per write.

        A member responds once per write. With CheckQuorum, a leader steps down unless it hears from a majority within
        an election timeout (MsgCheckQuorum in etcd-io/raft raft.go). The heartbeat interval matters only as the tick
        length.
        """
        return voters == 1 or not self.check_quorum or write_s <= self.election_timeout_s

    @property
    def request_timeout_s(self) -> float:
        """The time after which a request that was forwarded to a dead leader fails."""
        return 5.0 + 2 * self.election_timeout_s if self.rpc_timeout_s is None else self.rpc_timeout_s


PROFILES = {
    # etcd 3.5 and later: --heartbeat-interval 100, --election-timeout 1000, PreVote on by default
    "etcd": RaftProfile(tick_s=HEARTBEATS_S["etcd"]),
    # K3s sets both in pkg/etcd/etcd.go for new and joining members
    "k3s": RaftProfile(tick_s=HEARTBEATS_S["k3s"]),
    # sampleconfig/configtx.yaml TickInterval, ElectionTick, HeartbeatTick; etcdraft/node.go writes the log before it
    # sends; orderer/common/localconfig/config.go RPCTimeout
    "fabric": RaftProfile(
        tick_s=HEARTBEATS_S["fabric"], leader_writes_first=True, stale_streams=True, rpc_timeout_s=7.0
    ),
}

# The settings that reports compare. The last one has the Fabric heartbeat of the bundled example cluster.
TIMERS = {
    "etcd": PROFILES["etcd"],
    "etcd, no PreVote": replace(PROFILES["etcd"], pre_vote=False),  # the default of 3.4
    "k3s": PROFILES["k3s"],
    "fabric": PROFILES["fabric"],
    "fabric, 100ms": replace(PROFILES["fabric"], tick_s=0.1),
}


def group_profile(group: ConsensusGroup) -> RaftProfile:
    """Return the profile of the protocol of *group*, with the Model's overrides applied."""
    profile = PROFILES[group.protocol]
    return replace(
        profile,
        tick_s=_tick_s(group),
        election_ticks=_election_ticks(group) or profile.election_ticks,
        pre_vote=profile.pre_vote if group.pre_vote is None else group.pre_vote,
        check_quorum=profile.check_quorum if group.check_quorum is None else group.check_quorum,
    )


def describe_assumed_timeout(group: ConsensusGroup) -> str:
    """Explain the election timeout assumed for a group that configures only its heartbeat; "" otherwise."""
    if group.heartbeat_s is None or group.election_timeout_s is not None:
        return ""
    if group.protocol == "fabric":
        why = "ElectionTick is assumed to be 10"
    elif _election_ticks(group):
        why = "it does not depend on the heartbeat"
    else:
        why = "ten heartbeats, because etcd requires at least five"
    timeout_s = group_profile(group).election_timeout_s
    return f"The election timeout of {group.name} is {timeout_s:g}s ({why}). Set electionTimeout to override it."


def _tick_s(group: ConsensusGroup) -> float:
    """Return the length of one Raft tick: from the configured heartbeat of *group*, or its protocol's default."""
    profile = PROFILES[group.protocol]
    return profile.tick_s if group.heartbeat_s is None else group.heartbeat_s / profile.heartbeat_ticks


def _election_ticks(group: ConsensusGroup) -> int | None:
    """Return the election timeout of *group* in whole ticks; None if the default tick count applies.

    Fabric is configured in ticks. etcd has a flag for the time and divides it (ElectionTicks in
    server/embed/config.go). It does not start with its default timeout if the heartbeat is too long for that.
    """
    if group.election_timeout_s is not None:
        return int(round(group.election_timeout_s / _tick_s(group), 6))
    ticks = int(round(PROFILES[group.protocol].election_timeout_s / _tick_s(group), 6))
    return None if group.protocol == "fabric" or ticks < MIN_ETCD_TICKS else ticks
