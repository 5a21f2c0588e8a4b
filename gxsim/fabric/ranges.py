"""Estimate how far a channel's peer costs may be from the published ones, which gives the range of its capacity."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

import numpy as np

from gxsim.fabric.capacity import format_cpus, needed_peers, with_chaincode_at, with_cost_scale
from gxsim.fabric.channel import Channel
from gxsim.fabric.peer_speed import speed_at
from gxsim.fabric.resources import ASSUMED_CPUS
from gxsim.model.spec.ledger import COUCHDB

# The conditions covered by the benchmarks that the costs are fitted to.
MIN_CPUS, MAX_CPUS = 6, 40  # the machines have 8 to 40, and a node may reserve some
OLDEST, NEWEST, NEWEST_WITH_COUCHDB = (1, 1), (2, 5), (2, 1)
MAX_BYTES, MAX_KEYS, MAX_ENDORSEMENTS = 410_000, 50, 3
# The published results for Fabric 2.4 and 2.5 cannot confirm simulated latencies (benchmarks/fit_ledger.py).
UNCONFIRMED_SINCE = (2, 4)
MAX_LOCAL_ROUND_TRIP_S = 0.01  # assumed; all benchmarks ran in one data centre
DISTANT, DISTANCE_SPREAD = "distant orderers", 1.5  # assumed factor by which their round trips may be off


@dataclass(frozen=True, slots=True, kw_only=True)
class CostRange:
    """A channel with its peer costs and the distance to its chaincode at both ends of their range.

    ``unmeasured`` lists its conditions that no benchmark covers. ``is_configured`` is True if the Model sets the range.
    """

    slowest: Channel
    fastest: Channel
    unmeasured: tuple[str, ...]
    is_configured: bool


def cost_range(channel: Channel) -> CostRange:
    """Return the slowest and fastest variants of a fault-free *channel*. Unmeasured conditions widen the range."""
    configured = channel.ledger.costs.scale
    unmeasured = () if configured else tuple(dict.fromkeys(_find_unmeasured_conditions(channel)))
    spread = channel.fitted.far_spread if unmeasured else channel.fitted.near_spread
    low, high = configured or (1 / spread, spread)
    distance_factor = DISTANCE_SPREAD if DISTANT in unmeasured else 1.0
    return CostRange(
        slowest=_scale_consensus(with_cost_scale(with_chaincode_at(channel, "farthest"), high), distance_factor),
        fastest=_scale_consensus(with_cost_scale(with_chaincode_at(channel, "nearest"), low), 1 / distance_factor),
        unmeasured=unmeasured,
        is_configured=configured is not None,
    )


def has_unconfirmed_latency(channel: Channel) -> bool:
    """Return True unless every peer is known to run a Fabric version whose latencies match the benchmarks."""
    versions = (channel.peer_resources(peer).version for peer in channel.ledger.peers)
    return any(version is None or version >= UNCONFIRMED_SINCE for version in versions)


def _scale_consensus(channel: Channel, factor: float) -> Channel:
    """Return *channel* with orderers that take *factor* times as long to agree on a block."""
    return replace(channel, leader_terms=replace(channel.leader_terms, commit_s=channel.leader_terms.commit_s * factor))


def _find_unmeasured_conditions(channel: Channel) -> Iterator[str]:
    """Yield a description of each condition of *channel* that the published benchmarks do not cover."""
    ledger, pace = channel.ledger, speed_at(channel, 0.0)
    names = needed_peers(channel, pace)
    peers = [channel.peer_resources(name) for name in names]
    crowded = [pace.peers[name] for name in names if pace.peers[name].crowded]
    shares = [
        peer.resources.cpus for peer in crowded if peer.crowded == peer.resources.host != peer.resources.database_host
    ]
    fewest = min(*shares, *(peer.cpus for peer in peers), np.inf)
    if not all(peer.has_known_cpus for peer in peers):
        yield f"peers whose CPUs are unknown ({ASSUMED_CPUS} are assumed)"
    if not MIN_CPUS <= fewest <= MAX_CPUS:
        is_share = fewest in shares or any(peer.shares_cpus for peer in peers)
        yield f"peers with {'a share of ' if is_share else ''}{format_cpus(fewest)}"
    for major, minor in (peer.version for peer in peers if peer.version and not OLDEST <= peer.version <= NEWEST):
        yield f"Fabric {major}.{minor}"
    if ledger.state_database == COUCHDB:
        if (version := max(peer.version or NEWEST for peer in peers)) > NEWEST_WITH_COUCHDB:
            yield f"CouchDB on Fabric {version[0]}.{version[1]}"
        if not all(peer.has_known_database for peer in peers):
            yield "a CouchDB that is not in the input (assumed to be nearby with no CPU limit; see stateDatabases)"
        if (cpus := min(peer.database_cpus for peer in peers)) < channel.fitted.couchdb_cpus:
            yield f"a CouchDB with {format_cpus(cpus)}"
        if max(peer.database_round_trip_s for peer in peers) > MAX_LOCAL_ROUND_TRIP_S:
            yield "a distant CouchDB"
    delays_s = [float(channel.delay_s(route, np.zeros(1))[0]) for route in ("submit", f"deliver/{ledger.event_peer}")]
    if max(channel.leader_terms.commit_s.max(initial=0.0), 2 * max(delays_s)) > MAX_LOCAL_ROUND_TRIP_S:
        yield DISTANT
    if ledger.costs.transaction_bytes > MAX_BYTES or ledger.keys_written > MAX_KEYS:
        yield "very large transactions"
    if ledger.endorsements > MAX_ENDORSEMENTS:
        yield f"{ledger.endorsements} endorsements"
