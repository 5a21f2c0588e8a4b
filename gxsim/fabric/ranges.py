"""How far the costs of a channel's peers may be from the published ones, and why: the range of its capacity."""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np

from gxsim.fabric.capacity import cpus_text, needed_peers, scaled
from gxsim.fabric.channel import Channel
from gxsim.fabric.pace import pace_at
from gxsim.fabric.resources import ASSUMED_CPUS
from gxsim.model.ledger import COUCHDB

# The conditions of the published measurements that the costs are fitted to.
LEAST_CPUS, MOST_CPUS = 6, 40  # the smallest machine has 8, of which a node may keep some; the largest 40
OLDEST, NEWEST, NEWEST_WITH_COUCHDB = (1, 1), (2, 5), (2, 1)
MOST_BYTES, MOST_KEYS, MOST_ENDORSEMENTS = 410_000, 50, 3
NEAR_S = 0.01  # chosen: all were made in one room; a round trip of so much is between sites


@dataclass(frozen=True, slots=True, kw_only=True)
class CostRange:
    """A channel with its peers' costs at both ends of their range.

    ``unmeasured`` are its conditions that no published measurement has; the range ``is_own`` if the model states it.
    """

    slowest: Channel
    fastest: Channel
    unmeasured: tuple[str, ...]
    is_own: bool


def cost_range(channel: Channel) -> CostRange:
    """Of a channel ``without_faults``."""
    stated = channel.ledger.costs.scale
    unmeasured = () if stated else tuple(dict.fromkeys(_unmeasured(channel)))
    spread = channel.fitted.far_spread if unmeasured else channel.fitted.near_spread
    low, high = stated or (1 / spread, spread)
    return CostRange(
        slowest=scaled(channel, high), fastest=scaled(channel, low), unmeasured=unmeasured, is_own=stated is not None
    )


def _unmeasured(channel: Channel) -> Iterator[str]:
    ledger, pace = channel.ledger, pace_at(channel, 0.0)
    names = needed_peers(channel, pace)
    peers = [pace.peers[name].resources for name in names]
    fewest = min(peer.cpus for peer in peers)
    if not all(peer.has_known_cpus for peer in peers):
        yield f"peers whose CPUs are unknown ({ASSUMED_CPUS} are assumed)"
    if not LEAST_CPUS <= fewest <= MOST_CPUS:
        is_share = any(pace.peers[name].crowded or pace.peers[name].resources.shares_cpus for name in names)
        yield f"peers with {'a share of ' if is_share else ''}{cpus_text(fewest)}"
    for major, minor in (peer.version for peer in peers if peer.version and not OLDEST <= peer.version <= NEWEST):
        yield f"Fabric {major}.{minor}"
    if ledger.state_database == COUCHDB:
        if (version := max(peer.version or NEWEST for peer in peers)) > NEWEST_WITH_COUCHDB:
            yield f"CouchDB on Fabric {version[0]}.{version[1]}"
        if (cpus := min(peer.database_cpus for peer in peers)) < channel.fitted.couchdb_cpus:
            yield f"a CouchDB with {cpus_text(cpus)}"
        if max(peer.database_round_trip_s for peer in peers) > NEAR_S:
            yield "a distant CouchDB"
    ways_s = [float(channel.delay_s(way, np.zeros(1))[0]) for way in ("submit", f"deliver/{ledger.event_peer}")]
    if max(channel.leader_terms.commit_s.max(initial=0.0), 2 * max(ways_s)) > NEAR_S:
        yield "distant orderers"
    if ledger.costs.transaction_bytes > MOST_BYTES or ledger.keys_written > MOST_KEYS:
        yield "transactions so large"
    if ledger.endorsements > MOST_ENDORSEMENTS:
        yield f"{ledger.endorsements} endorsements"
