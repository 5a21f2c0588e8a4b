"""Convert a published measurement of Hyperledger Fabric to a channel and a load, and simulate it.

Both its columns and its note are read. Without other information a network has two organizations with one peer each,
majority endorsement, goleveldb, and one machine per peer. All releases from 1.1 on have the same costs.
"""

import math
import re
from dataclasses import dataclass, replace
from typing import Annotated

from msgspec import Meta, Struct

from gxsim.commands.studies.validate.conformance.base.record import Count
from gxsim.fabric.capacity import commit_latency_s, commit_limit, stage_limits
from gxsim.fabric.channel import Channel
from gxsim.fabric.peer_costs import ENVELOPE_BYTES, FITTED, FittedCosts, compute_peer_work
from gxsim.fabric.peer_speed import speed_at
from gxsim.fabric.resources import ASSUMED_CPUS, GATEWAY_SINCE, PeerResources
from gxsim.fabric.saturation import run_load_test
from gxsim.model.spec.ledger import CACHED, COUCHDB, GOLEVELDB, SSD, Ledger, LedgerCosts

PositiveValue = Annotated[float, Meta(ge=1e-4, le=1e6, description="a number from 0.0001 to 1,000,000")]
Amount = Annotated[float, Meta(ge=0, le=1e9, description="a number from 0 to 1,000,000,000")]

ALL, QUERY, COMMIT = "all", "query", "commit"  # phases
# The three changes from Fabric 1.0 to 1.1, which arXiv 1805.11390 measures one by one.
PARALLEL, CACHE, BULK = "parallel validation", "identity cache", "bulk reads and writes"
DEFAULT_BATCH = 50, 0.25  # count and timeout of the network in hyperledger/caliper-benchmarks
DEFAULT_TIMEOUT_S = 2.0  # if only the count is given; BatchTimeout in sampleconfig/configtx.yaml
PREFERRED_BYTES = 2 * 1024**2  # PreferredMaxBytes in the same file
OVERLOAD_THRESHOLD = 0.95  # a network that achieves less of the submitted rate is overloaded; chosen
# Simulated at most; further ones commit the same blocks at the same pace.
MAX_ORGANISATIONS = MAX_PEERS_PER_ORGANISATION = 16
FREE_CLIENTS = LedgerCosts(submitters=100, submit_s=0.0, outbox_batch=100_000, project_s=0.0)

RATE_FACTOR, LATENCY_FACTOR = 1.5, 2.0  # allowed factors between gxsim and a measurement
# A trial runs for BLOCKS blocks and LATENCIES times its latency, within the three limits.
BLOCKS, LATENCIES, MAX_BLOCKS, MAX_COMMANDS, MAX_DURATION_S = 40, 10, 3000, 200_000, 3600.0
# The offered rate, as a multiple of capacity, for a generator with a fixed number of open requests.
CLOSED_LOOP_FACTOR = 2.0


class PublishedMeasurement(Struct, frozen=True, kw_only=True):
    """One published measurement. None or an empty string means that its source does not say."""

    fabric_version: str = ""
    phase: str = ALL
    organisations: Count | None = None
    peers: Count | None = None
    endorsements: Annotated[int, Meta(ge=0, description="a whole number of at least 0")] | None = None
    state_database: str = ""
    max_message_count: Count | None = None
    batch_timeout_s: PositiveValue | None = None
    logical_cpus: PositiveValue | None = None
    machines: Count | None = None
    disk: str = ""
    workload: str = ""
    payload_bytes: Amount | None = None
    keys_written: Amount | None = None
    in_flight: Count | None = None
    submitted_tps: PositiveValue | None = None
    achieved_tps: PositiveValue | None = None
    latency_avg_s: PositiveValue | None = None
    latency_median_s: PositiveValue | None = None
    note: str = ""

    def search_note(self, pattern: str) -> re.Match[str] | None:
        """Search the note for the regular expression *pattern*, ignoring case."""
        return re.search(pattern, self.note, re.IGNORECASE)

    @property
    def release(self) -> tuple[int, int] | None:
        """The major and minor version, or None if the text does not distinguish Fabric 1.0 from later releases."""
        match = re.match(r"v?([1-9])\.([0-9]{1,3})|v?([2-9])(\.x)?\b", self.fabric_version)
        return (int(match[1] or match[3]), int(match[2] or 0)) if match else None

    @property
    def missing_optimizations(self) -> set[str]:
        """The optimizations of Fabric 1.1 that the measured peers do not have."""
        if self.release != (1, 0) or "all three" in self.fabric_version:
            return set()
        return {change for change in (PARALLEL, CACHE, BULK) if change not in self.fabric_version}

    @property
    def keys(self) -> int:
        """The number of keys that a transaction writes, 1 by default. A query reads one key if it has a payload."""
        if self.phase == QUERY:
            return int(self.payload_bytes != 0)
        return 1 if self.keys_written is None else round(self.keys_written)

    @property
    def is_overloaded(self) -> bool:
        """Whether the submitted rate exceeded capacity, so that latency grew throughout the run."""
        if self.submitted_tps and self.achieved_tps:
            return self.achieved_tps < OVERLOAD_THRESHOLD * self.submitted_tps
        return bool(self.submitted_tps and self.search_note("above saturation|overloaded"))

    @property
    def is_at_capacity(self) -> bool:
        """Whether the achieved rate is the network's maximum. Otherwise it is only a lower bound."""
        return not self.submitted_tps or self.is_overloaded or bool(self.search_note("higher rate gave"))

    @property
    def latency_s(self) -> float | None:
        """The mean or else the median latency, or None unless the row gives a load that determines it."""
        is_decided = self.phase == COMMIT or self.in_flight or (self.submitted_tps and not self.is_overloaded)
        return (self.latency_avg_s or self.latency_median_s) if is_decided else None


def exclusion_reason(row: PublishedMeasurement) -> str:
    """Return the reason why *row* cannot be compared, or "" if it can."""
    changes = {change.strip() for change in row.fabric_version.split("+")[1:]} - {PARALLEL, CACHE, BULK}
    if row.release is None or any(not change.startswith("all three") for change in changes):
        return "not a Fabric release of 1.0 or later"
    if row.phase not in (ALL, QUERY, COMMIT):
        return "the phase is not all, query or commit"
    if row.state_database and not re.search("level|couch", row.state_database, re.IGNORECASE):
        return "the state database is not goleveldb or CouchDB"
    if row.logical_cpus is None and row.max_message_count is None:
        return "neither CPUs nor block size"
    if row.achieved_tps is None and row.latency_s is None:
        return "no rate, and no latency at a stated load that was carried"
    return ""


@dataclass(frozen=True, slots=True, kw_only=True)
class BenchmarkOverheads:
    """Costs of the benchmark setups that gxsim's peers do not have. Times are for one logical CPU."""

    open_share: float  # mean fraction of in_flight that a load generator keeps open
    query_open_share: float
    generator_s: float  # per call: the proposal, and the broadcast
    generator_s_per_byte: float
    javascript_s: float  # per execution, in addition to Go
    javascript_s_per_key: float
    javascript_s_per_byte: float
    javascript_1_s_per_byte: float  # replaces the previous cost before Fabric 2
    uncached_s: float  # per signature, without the identity cache
    unbulked_s_per_key: float  # in CouchDB, without bulk reads and writes


SETUP = BenchmarkOverheads(
    open_share=0.644,
    query_open_share=0.47,
    generator_s=0.00368,
    generator_s_per_byte=3.94e-07,
    javascript_s=0.00216,
    javascript_s_per_key=0.00349,
    javascript_s_per_byte=1.32e-06,
    javascript_1_s_per_byte=4.34e-07,
    uncached_s=0.00105,
    unbulked_s_per_key=0.00948,
)


class BenchmarkTrial(Struct, frozen=True, kw_only=True):
    """A channel and its load: the offered ``rate``, and the number of requests kept ``open``. None means no limit.

    The load generator sends ``burst`` transactions at a time.
    """

    channel: Channel
    phase: str
    rate: float | None
    open: float | None
    burst: int = 1


def build_trial(
    row: PublishedMeasurement, fitted: FittedCosts = FITTED, setup: BenchmarkOverheads = SETUP
) -> BenchmarkTrial:
    """Build the channel and the load that the measurement *row* describes.

    Several channels are simulated as one whose block combines a block of each. They validate in parallel, and share the
    peer's database and disk.
    """
    channels = int(match[1]) if (match := row.search_note(r"\b([1-9][0-9]{0,3}) channels")) else 1
    open_share = setup.query_open_share if row.phase == QUERY else setup.open_share
    open_requests = max(1.0, open_share * row.in_flight) if row.in_flight else None
    ledger, costs = _build_ledger(row, channels, open_requests), _peer_costs(row, channels, fitted, setup)
    cpus = row.logical_cpus or ASSUMED_CPUS
    share = _peer_cpu_share(row, ledger, costs, setup)

    def resources(count: float) -> PeerResources:
        validators = min(channels, math.ceil(count)) if PARALLEL in row.missing_optimizations else math.ceil(count)
        return PeerResources(cpus=share * count, validators=validators)

    by_peer = dict.fromkeys(ledger.peers, resources(cpus))
    if weak := row.search_note(r"\bof the [0-9]+ peers have ([1-9][0-9]{0,3}) v?CPU"):
        by_peer[ledger.event_peer] = resources(int(weak[1]))
    histories = {peer: ((-math.inf, peer_resources),) for peer, peer_resources in by_peer.items()}
    channel = Channel(ledger=ledger, resources=histories, fitted=costs)
    return BenchmarkTrial(
        channel=channel, phase=row.phase, rate=row.submitted_tps, open=open_requests, burst=_burst_size(row)
    )


def _burst_size(row: PublishedMeasurement) -> int:
    """Return the number of transactions that the load generator sends at once.

    At a fixed rate, all of Caliper's workers follow the same schedule from the start of the round, with no offset
    (caliper-core/lib/worker/rate-control/fixedRate.js in Caliper 0.5.0).
    """
    workers = row.search_note(r"\b([1-9][0-9]{0,3}) workers")
    return int(workers[1]) if workers and row.submitted_tps and not row.in_flight else 1


def _build_ledger(row: PublishedMeasurement, channels: int, open_requests: float | None) -> Ledger:
    """Build the Model's ledger for *row*, scaled to represent *channels* channels.

    *open_requests* is the number of requests that a closed-loop client keeps in flight, or None if clients do not wait
    for commits.
    """
    endorsers, policy = _endorsers(row)
    count, timeout_s, preferred_bytes = _batch_settings(row)
    costs = replace(
        FREE_CLIENTS,
        submitters=round(open_requests) if open_requests else FREE_CLIENTS.submitters,
        transaction_bytes=ENVELOPE_BYTES + round(row.payload_bytes or 0),
        order_s=FREE_CLIENTS.order_s / channels,
    )
    gateway = row.search_note(r"gateway limit ([0-9]{1,6})\b")
    return Ledger(
        name="measured",
        endorsers=endorsers,
        endorsement=policy,
        event_peer=endorsers["org0"][0],
        orderers="orderers",
        poll_s=0.001,
        waits_for_commit=open_requests is not None,
        gateway_limit=int(gateway[1]) if gateway else 0,
        keys_written=row.keys,
        max_message_count=count * channels,
        batch_timeout_s=timeout_s,
        preferred_max_bytes=preferred_bytes * channels,
        state_database=COUCHDB if "couch" in row.state_database.lower() else GOLEVELDB,
        peer_disk=CACHED if re.search(r"RAID controller|\bRAM|tmpfs", row.disk, re.IGNORECASE) else SSD,
        costs=costs,
        source="a published measurement",
    )


def _endorsers(row: PublishedMeasurement) -> tuple[dict[str, tuple[str, ...]], str]:
    """Return the peers of each organization, and the endorsement policy.

    If no implicit policy of Fabric fits, keep only the organizations that endorse, and require all of them.
    """
    if row.phase != ALL:
        return {"org0": ("peer0.org0",)}, "ANY"
    count = min(row.organisations or row.endorsements or min(row.peers or 2, 2), MAX_ORGANISATIONS)
    needed = min(row.endorsements or count // 2 + 1, MAX_ORGANISATIONS)
    policy = {count // 2 + 1: "MAJORITY", 1: "ANY"}.get(needed, "ALL")
    count = needed if policy == "ALL" else count
    peers_per_org = min(max(1, (row.peers or count) // max(count, row.organisations or 1)), MAX_PEERS_PER_ORGANISATION)
    return {f"org{org}": tuple(f"peer{peer}.org{org}" for peer in range(peers_per_org)) for org in range(count)}, policy


def _batch_settings(row: PublishedMeasurement) -> tuple[int, float, int]:
    """Return the message count, timeout and bytes that cut a block. For a range of counts, use the largest."""
    count, timeout_s = DEFAULT_BATCH
    if row.max_message_count:
        count, timeout_s = row.max_message_count, DEFAULT_TIMEOUT_S
    elif match := row.search_note(r"blocks of (?:[0-9]+ to )?([1-9][0-9]{0,5})\b(?! ?[KM]i?B)"):
        count, timeout_s = int(match[1]), DEFAULT_TIMEOUT_S
    preferred_bytes = 1024**3 if row.search_note("no limit by count or bytes") else PREFERRED_BYTES
    if match := row.search_note(r"(?:preferred|blocks of) ([1-9][0-9]{0,3}) ?([KM])i?B"):
        preferred_bytes = int(match[1]) * (1024**2 if match[2].upper() == "M" else 1024)
        count = row.max_message_count or preferred_bytes
    return count, row.batch_timeout_s or timeout_s, preferred_bytes


def _peer_costs(
    row: PublishedMeasurement, channels: int, fitted: FittedCosts, setup: BenchmarkOverheads
) -> FittedCosts:
    """Adjust the *fitted* peer costs to the release and phase of *row*.

    A transaction carries the signature of its client and one per endorser.
    """
    uncached_s = setup.uncached_s if CACHE in row.missing_optimizations else 0.0
    unbulked_s = setup.unbulked_s_per_key if BULK in row.missing_optimizations else 0.0
    costs = replace(
        fitted,
        validate_s=fitted.validate_s + uncached_s,
        validate_s_per_endorsement=fitted.validate_s_per_endorsement + uncached_s,
        couchdb_s_per_key=fitted.couchdb_s_per_key + unbulked_s,
        block_s=fitted.block_s * channels,
        cached_block_s=fitted.cached_block_s * channels,
    )
    if row.phase != COMMIT:
        return costs
    further_s = ((row.endorsements or 1) - 1) * costs.validate_s_per_endorsement
    return replace(costs, endorse_s=0.0, endorse_s_per_byte=0.0, validate_s=costs.validate_s + further_s)


def _peer_cpu_share(row: PublishedMeasurement, ledger: Ledger, costs: FittedCosts, setup: BenchmarkOverheads) -> float:
    """Return the fraction of its machine's CPUs that the busiest peer gets if processes share them by their work.

    A peer's chaincode and CouchDB run on its machine. A client without a gateway asks every organization. A generator
    that sends everything at once tracks no transaction, and is assumed to cost nothing.
    """
    work, payload_bytes, is_written = compute_peer_work(ledger, costs, 1.0), row.payload_bytes or 0, row.phase != QUERY
    peers = (row.peers or len(ledger.peers)) if row.phase == ALL else 1
    neighbours = math.ceil(peers / row.machines) if row.machines else 1
    endorsing_share = 1 / len(ledger.endorsers["org0"])
    release = row.release or GATEWAY_SINCE
    organisations = ledger.endorsements if release >= GATEWAY_SINCE else len(ledger.endorsers)
    executions = max(endorsing_share, organisations * neighbours / peers)
    execution_s = work.endorse_s
    if row.search_note(r"(JavaScript|Node(\.js)?) chaincode"):
        per_byte_s = setup.javascript_1_s_per_byte if release < (2, 0) else setup.javascript_s_per_byte
        execution_s += setup.javascript_s + setup.javascript_s_per_key * row.keys + per_byte_s * payload_bytes
    commit_s = is_written * (work.validate_s + work.commit_s)
    database_s = costs.couchdb_cpus * work.database_s * (is_written or row.keys)
    machine_s = executions * execution_s + neighbours * (commit_s + database_s)
    if row.machines == 1 and row.phase != COMMIT and not row.search_note("sent at once"):
        machine_s += (1 + is_written) * (setup.generator_s + setup.generator_s_per_byte * payload_bytes)
    return (endorsing_share * work.endorse_s + commit_s) / machine_s


class TrialOutcome(Struct, frozen=True):
    """A throughput in transactions per second, and the mean latency."""

    rate: float
    latency_s: float


def trial_capacity(trial: BenchmarkTrial) -> float:
    """Return the highest throughput of *trial* at any offered rate, in transactions per second, in closed form."""
    channel = trial.channel
    if trial.phase == ALL:
        return stage_limits(channel)[0].rate
    pace = speed_at(channel, 0.0)
    if trial.phase == COMMIT:
        return commit_limit(channel, pace).rate
    return min(1 / max(pace.endorsing_s.values()), (trial.open or math.inf) / _query_s(trial))


def simulate_trial(trial: BenchmarkTrial) -> TrialOutcome:
    """Simulate the pipeline of *trial* under its load. Queries bypass the pipeline, and follow Little's law."""
    channel, capacity = trial.channel, trial_capacity(trial)
    rate, pace = min(trial.rate or math.inf, capacity), speed_at(channel, 0.0)
    open_s = trial.open / rate if trial.open and rate == capacity else 0.0
    if trial.phase == QUERY:
        return TrialOutcome(rate, max(open_s, _query_s(trial)))
    if trial.phase == COMMIT:
        return TrialOutcome(rate, pace.peers[channel.ledger.event_peer].latency_s(channel.full_block))
    size = min(channel.full_block, channel.max_in_flight or math.inf)
    block_s = max(min(size / rate, channel.ledger.batch_timeout_s), 1 / rate)
    latency_s = max(open_s, trial.burst / rate, commit_latency_s(channel, pace, rate * block_s))
    offered = min(trial.rate or math.inf, CLOSED_LOOP_FACTOR * capacity)
    duration_s = min(max(BLOCKS * block_s, LATENCIES * latency_s), MAX_BLOCKS * block_s, MAX_COMMANDS / offered)
    point = run_load_test(channel, offered, min(duration_s, MAX_DURATION_S), burst=trial.burst)
    return TrialOutcome(point.committed_per_s, point.latency_s)


def _query_s(trial: BenchmarkTrial) -> float:
    """Return the latency of one query without queueing: an endorsement and a round trip."""
    return trial.channel.endorsement_s + 2 * trial.channel.ledger.costs.hop_s
