"""The write pipeline of a Hyperledger Fabric channel: its components, settings and costs."""

from collections.abc import Mapping
from dataclasses import dataclass

from gxsim.model.base.fields import MAX_SERVERS, spec

MIB = 1024**2
EVERY, STATIC, ELECTED = "every", "static", "elected"
GATEWAY, PERSISTENT = "gateway", "persistent"
LOST, ENVELOPE, ANEW = "lost", "envelope", "anew"
GOLEVELDB, COUCHDB = "goleveldb", "CouchDB"
SSD, CACHED = "ssd", "cached"


@dataclass(frozen=True, slots=True, kw_only=True)
class LedgerCosts:
    """The processing cost of each stage. Each field says whether its default is assumed, measured or published."""

    outbox_batch: int = spec(100, doc="Rows fetched per outbox poll. The default is an assumption", ge=1)
    submitters: int = spec(
        2,
        doc="Commands prepared concurrently. With waitsForCommit, also the limit on commands in flight. The "
        "default is an assumption",
        ge=1,
        le=MAX_SERVERS,
    )
    submit_s: float = spec(0.0075, doc="Submitter time per command. The default is an assumption", ge=0)
    endorse_s: float | None = spec(
        None, doc="Chaincode execution time at one peer. Defaults to the published CPU time of a simple chaincode", ge=0
    )
    endorse_servers: int | None = spec(
        None,
        doc="Concurrent executions per organisation. Defaults to 8 if endorse is set, and otherwise depends on the "
        "peers' CPUs",
        ge=1,
        le=MAX_SERVERS,
    )
    order_s: float = spec(
        0.0003, doc="Time per transaction at the leading orderer. The default was measured at 500 tx/s", ge=0
    )
    write_s: float = spec(0.002, doc="Time for one synchronous log write. The default was measured", ge=0)
    write_rate_bytes: int = spec(200 * MIB, doc="Sequential write throughput of the orderers' disks, per second", ge=1)
    transaction_bytes: int = spec(
        4096,
        doc="Size of an endorsed transaction, typically 3 to 5 KiB plus the values that it writes",
        ge=1,
        le=1024 * MIB,
        small=True,
    )
    hop_s: float = spec(0.0005, doc="Time per message between components, in addition to network delay", ge=0)
    block_s: float | None = spec(
        None, doc="Time per block at a committing peer. Defaults to published values for its disk and database", ge=0
    )
    commit_s: float | None = spec(
        None,
        doc="Serial time per transaction at a committing peer, independent of CPUs. Defaults to published values "
        "for its CPUs, database, keys and size",
        ge=0,
    )
    project_s: float = spec(0.001, doc="Time per transaction at the projector. The default is an assumption", ge=0)
    scale: tuple[float, float] | None = spec(
        None,
        doc="Range of your peers' costs relative to published ones, from `gxsim ledger --fit`. Defaults to the "
        "spread of published networks",
        gt=0,
        le=10_000,
    )

    def __post_init__(self) -> None:
        if self.scale is not None and self.scale[0] > self.scale[1]:
            raise ValueError(f"scale: expected the lowest factor first, got {self.scale[0]:g} and {self.scale[1]:g}")


@dataclass(frozen=True, slots=True, kw_only=True)
class LedgerPatience:
    """Timeouts and retry intervals of orderers, peers and clients. The defaults are Fabric's unless noted."""

    forward_timeout_s: float = spec(7.0, doc="Timeout for a follower forwarding to a failed leader (RPCTimeout)", gt=0)
    retry_s: float = spec(0.1, doc="Delay before a rejected submission is retried. The default is an assumption", gt=0)
    commit_timeout_s: float = spec(
        30.0, doc="Time to wait for a commit before resubmitting. The default is an assumption", gt=0
    )
    connect_timeout_s: float = spec(
        3.0,
        doc="Timeout for a peer dialling an unreachable orderer (connTimeout) or chaincode (dial_timeout). A refused "
        "connection fails immediately",
        gt=0,
    )
    # grpc-go sets TCP_USER_TIMEOUT to the keepalive timeout (internal/transport/http2_client.go), which is 20 s in
    # Fabric (internal/pkg/comm/config.go). It expires before the gateway's 30 s endorsementTimeout and
    # broadcastTimeout.
    call_timeout_s: float = spec(
        20.0, doc="Time until unacknowledged data closes a connection to a failed node (TCP_USER_TIMEOUT)", ge=0
    )
    keepalive_s: float = spec(
        80.0,
        doc="Keepalive interval plus timeout. It closes connections to a hung process, and idle ones to a failed node",
        ge=0,
    )
    redial_s: float = spec(
        20.0, doc="Time that calls wait while gRPC redials a silent server (minConnectTimeout in grpc-go)", ge=0
    )
    gateway_timeout_s: float = spec(
        30.0, doc="Time until the gateway tries another server (endorsementTimeout and broadcastTimeout)", gt=0
    )
    reconnect_s: float = spec(0.1, doc="Initial back-off before a peer tries the next orderer (core.yaml)", gt=0)
    reconnect_growth: float = spec(1.2, doc="Multiplier of the reconnect back-off (blocksprovider/deliverer.go)", gt=1)
    reconnect_cap_s: float = spec(3600.0, doc="Maximum reconnect back-off (core.yaml)", gt=0)
    gossip_s: float = spec(0.01, doc="Delay before peers forward a block (maxPropagationBurstLatency)", ge=0)
    pull_s: float = spec(
        4.0, doc="Interval at which a peer pulls recent blocks from its organisation (pullInterval)", gt=0
    )
    recent_blocks: int = spec(
        10, doc="Number of recent blocks that a peer keeps for pulls (maxBlockCountToStore)", ge=0
    )
    state_check_s: float = spec(
        10.0, doc="Interval at which a peer with stateTransfer requests missing blocks (core.yaml)", gt=0
    )
    leader_alive_s: float = spec(
        10.0, doc="Time without a heartbeat after which a leader peer is considered down (leaderAliveThreshold)", ge=0
    )
    leader_election_s: float = spec(5.0, doc="Duration of a leader peer election (leaderElectionDuration)", ge=0)


@dataclass(frozen=True, slots=True, kw_only=True)
class Ledger:
    """The write pipeline of one Hyperledger Fabric channel: outbox, endorsement, ordering, commit and projection.

    An omitted component is assumed to be outside the cluster and always available.
    """

    name: str = spec(doc="Name of the channel")
    outbox: str = spec(
        "",
        doc="Service of the outbox database. While it is down, no command is written, read or submitted",
        names="Service",
    )
    rate: float | None = spec(
        None, doc="Commands per second. Defaults to the rate of the paths that write to the outbox", ge=0
    )
    share: float = spec(1.0, doc="Fraction of the outbox's commands that go to this channel", gt=0, le=1)
    submitter: str = spec("", doc="Workload that submits commands (namespace/name)", names="workload")
    poll_s: float = spec(0.1, doc="Interval between outbox polls", ge=0.001)
    waits_for_commit: bool = spec(
        False, doc="Whether each submitter waits for a command to commit before taking the next"
    )
    gateway_limit: int | None = spec(
        None,
        doc="Total number of in-flight commands that the gateways accept; 0 means unlimited. Defaults to the event "
        "peer's CORE_PEER_LIMITS_CONCURRENCY_GATEWAYSERVICE or 500, and to 0 before Fabric 2.4 or with "
        "broadcast: persistent",
        ge=0,
        le=1_000_000,
    )
    endorsers: Mapping[str, tuple[str, ...]] = spec(
        doc="Services of the endorsing peers by organisation", names="Service"
    )
    endorsement: str = spec(
        "MAJORITY",
        doc="Implicit endorsement policy: how many organisations must endorse",
        choices=("ALL", "MAJORITY", "ANY"),
    )
    chaincode: str = spec(
        "", doc="Service that runs the chaincode for the peers. Omit it if each peer has its own", names="Service"
    )
    state_calls: int | None = spec(
        None,
        doc="Calls such as GetState and PutState per transaction, each a round trip between chaincode and peer. "
        "Defaults to two per written key",
        ge=0,
        le=200_000,
    )
    keys: int = spec(0, doc="Number of keys that commands access uniformly. 0 means no conflicts", ge=0)
    keys_written: int = spec(1, doc="Keys that each transaction reads and writes", ge=0, le=100_000)
    broadcast: str = spec(
        GATEWAY,
        doc="Orderer streams: one per transaction (gateway) or one per submitter (persistent)",
        choices=(GATEWAY, PERSISTENT),
    )
    resubmission: str = spec(
        LOST,
        doc="What is resubmitted after commitTimeout: only transactions lost with a leader; every uncommitted "
        "transaction as the same envelope, which is deduplicated; or every uncommitted transaction with a new "
        "endorsement, which may apply it twice",
        choices=(LOST, ENVELOPE, ANEW),
    )
    orderers: str = spec(doc="Name of the orderers' consensus group", names="consensus group")
    batch_timeout_s: float = spec(2.0, doc="Maximum time to wait before cutting a block (BatchTimeout)", gt=0)
    max_message_count: int = spec(500, doc="Maximum transactions per block (MaxMessageCount)", ge=1)
    preferred_max_bytes: int = spec(2 * MIB, doc="Preferred maximum block size (PreferredMaxBytes)", ge=1, small=True)
    max_inflight_blocks: int = spec(
        5, doc="Maximum number of uncommitted blocks. At the limit, no transactions are accepted", ge=1
    )
    state_database: str | None = spec(
        None,
        doc="State database of the peers. Defaults to CouchDB if stateDatabases or a peer's "
        "CORE_LEDGER_STATE_STATEDATABASE selects it, and otherwise to goleveldb",
        choices=(GOLEVELDB, COUCHDB),
    )
    peer_disk: str = spec(
        SSD, doc="Disk type of the peers: SSD or write-cached. For other types, set costs.block", choices=(SSD, CACHED)
    )
    state_databases: Mapping[str, str] = spec(
        doc="CouchDB Service of each peer, keyed by the peer's Service. A peer cannot endorse or commit while its "
        "CouchDB is down or full. The CouchDB's CPUs, disk and distance affect latency, even if only the "
        "peer's environment names it",
        factory=dict,
        names="Service",
    )
    leader_peers: str = spec(
        EVERY,
        doc="Peers that receive blocks from the orderers: all, the first of each organisation, or an elected leader",
        choices=(EVERY, STATIC, ELECTED),
    )
    gossip: bool = spec(
        False,
        doc="Whether peers gossip new blocks within their organisation (peer.deliveryclient.blockGossipEnabled; on "
        "in Fabric 2.5, off in 3)",
    )
    state_transfer: bool = spec(
        False,
        doc="Whether a peer fetches missed blocks from other peers (peer.gossip.state.enabled; off since Fabric 2.2)",
    )
    event_peer: str = spec(
        doc="Service of the peer that the projector follows. A command is committed once this peer commits it. If it "
        "selects several peers, clients wait for the slowest, and for the keepalive after a node failure",
        names="Service",
    )
    projector: str = spec("", doc="Workload that builds the projection (namespace/name)", names="workload")
    projection_age_s: float = spec(0.0, doc="Age of the projector's latest event at the start of the run", ge=0)
    costs: LedgerCosts = spec(doc="Processing time of each stage", factory=LedgerCosts)
    patience: LedgerPatience = spec(doc="Timeouts and retry intervals", factory=LedgerPatience)
    source: str = spec("", doc="Source of these values")

    def __post_init__(self) -> None:
        for peer in self.state_databases:
            if peer not in self.peers:
                known = ", ".join(self.peers)
                raise ValueError(f"stateDatabases: {peer!r} is not a peer of this ledger; expected one of {known}")
        if self.leader_peers != EVERY and not (self.gossip or self.state_transfer):
            raise ValueError(
                f"leaderPeers: {self.leader_peers} leaves the other peers without blocks; set gossip: true for new "
                "blocks and stateTransfer: true for missed ones, or use every"
            )

    @property
    def endorsements(self) -> int:
        """The number of organisations that must endorse."""
        return {"ALL": len(self.endorsers), "MAJORITY": len(self.endorsers) // 2 + 1, "ANY": 1}[self.endorsement]

    @property
    def chaincode_round_trips(self) -> int:
        """The round trips between peer and chaincode per endorsement: the invocation, and each call for state."""
        return 1 + (2 * self.keys_written if self.state_calls is None else self.state_calls)

    @property
    def peers(self) -> Mapping[str, str]:
        """The organisation of each peer, by Service. It is "" for an event peer that does not endorse."""
        endorsing = {peer: org for org, peers in self.endorsers.items() for peer in peers}
        return {**endorsing, self.event_peer: endorsing.get(self.event_peer, "")}
