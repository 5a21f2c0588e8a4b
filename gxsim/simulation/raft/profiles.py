"""How real consensus groups are set: etcd's defaults, K3s, Fabric's etcdraft, and what a model changes."""

from dataclasses import dataclass, replace

from gxsim.model.spec.model import HEARTBEATS_S, LEAST_ETCD_TICKS, ConsensusGroup
from gxsim.simulation.raft.voter import Rules


@dataclass(frozen=True, slots=True, kw_only=True)
class Profile:
    """Timers and costs of one implementation.

    ``persist_s`` is one synchronous write of the log. ``leader_writes_first``: the leader's own write precedes the
    sending (Fabric), else both go on at once (etcd). ``stale_streams``: when a member dies, the first message on each
    stream to or from it is lost, however late it is sent, unless it comes from or goes to a leader.
    ``rpc_timeout_s``: a follower that still believes in a dead leader holds a request for so long; absent: etcd's 5 s
    and two election timeouts.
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

    def rules(self, voters: int) -> Rules:
        return Rules(
            voters=voters,
            election_ticks=self.election_ticks,
            heartbeat_ticks=self.heartbeat_ticks,
            pre_vote=self.pre_vote,
            check_quorum=self.check_quorum,
        )

    @property
    def election_timeout_s(self) -> float:
        """The least election timeout; the longest is just under twice this."""
        return self.tick_s * self.election_ticks

    def keeps_leader(self, voters: int, write_s: float) -> bool:
        """Whether a group keeps a leader while the slowest disk of its fastest majority takes *write_s* for a write.

        A member answers once per write, and with CheckQuorum a leader steps down that has not heard a majority within
        an election timeout (MsgCheckQuorum in etcd-io/raft raft.go). The heartbeat counts only as the tick of that.
        """
        return voters == 1 or not self.check_quorum or write_s <= self.election_timeout_s

    @property
    def patience_s(self) -> float:
        """How long a request waits that was forwarded to a dead leader; then it fails, though others succeed."""
        return 5.0 + 2 * self.election_timeout_s if self.rpc_timeout_s is None else self.rpc_timeout_s


PROFILES = {
    # etcd 3.5 and later: --heartbeat-interval 100, --election-timeout 1000, PreVote on by default
    "etcd": Profile(tick_s=HEARTBEATS_S["etcd"]),
    # K3s sets both in pkg/etcd/etcd.go for new and joining members
    "k3s": Profile(tick_s=HEARTBEATS_S["k3s"]),
    # sampleconfig/configtx.yaml TickInterval, ElectionTick, HeartbeatTick; etcdraft/node.go writes the log before it
    # sends; orderer/common/localconfig/config.go RPCTimeout
    "fabric": Profile(tick_s=HEARTBEATS_S["fabric"], leader_writes_first=True, stale_streams=True, rpc_timeout_s=7.0),
}

# What an operator may choose between, side by side; the last is the heartbeat that the documented cluster gives Fabric.
TIMERS = {
    "etcd": PROFILES["etcd"],
    "etcd, no PreVote": replace(PROFILES["etcd"], pre_vote=False),  # the default of 3.4
    "k3s": PROFILES["k3s"],
    "fabric": PROFILES["fabric"],
    "fabric, 100ms": replace(PROFILES["fabric"], tick_s=0.1),
}


def profile_of(group: ConsensusGroup) -> Profile:
    """The group's profile, with what the model sets otherwise."""
    profile = PROFILES[group.protocol]
    return replace(
        profile,
        tick_s=_tick_s(group),
        election_ticks=_election_ticks(group) or profile.election_ticks,
        pre_vote=profile.pre_vote if group.pre_vote is None else group.pre_vote,
        check_quorum=profile.check_quorum if group.check_quorum is None else group.check_quorum,
    )


def assumed_timeout(group: ConsensusGroup) -> str:
    """Which election timeout is taken for a group that states its heartbeat only; empty for others."""
    if group.heartbeat_s is None or group.election_timeout_s is not None:
        return ""
    if group.protocol == "fabric":
        why = "ElectionTick is assumed to be 10"
    elif _election_ticks(group):
        why = "it does not depend on the heartbeat"
    else:
        why = "ten heartbeats, because etcd requires at least five"
    timeout_s = profile_of(group).election_timeout_s
    return f"The election timeout of {group.name} is {timeout_s:g}s ({why}). Set electionTimeout to override it."


def _tick_s(group: ConsensusGroup) -> float:
    profile = PROFILES[group.protocol]
    return profile.tick_s if group.heartbeat_s is None else group.heartbeat_s / profile.heartbeat_ticks


def _election_ticks(group: ConsensusGroup) -> int | None:
    """Whole ticks in the group's election timeout; None where that is not known as a time.

    Fabric counts ticks. etcd has a flag for the time and divides (ElectionTicks in server/embed/config.go); it does not
    start with its default beside a heartbeat that is too long for it.
    """
    if group.election_timeout_s is not None:
        return int(round(group.election_timeout_s / _tick_s(group), 6))
    ticks = int(round(PROFILES[group.protocol].election_timeout_s / _tick_s(group), 6))
    return None if group.protocol == "fabric" or ticks < LEAST_ETCD_TICKS else ticks
