"""Peer selection and passive health checks of an nginx ``upstream``, following the source of version 1.22.

The policies are smooth weighted round robin (``ngx_http_upstream_round_robin.c``), least connections, client address
hash, and weighted random choice of one peer or the better of two. Times are truncated to whole seconds, as in nginx.
Peers are identified by integers. The functions use only what numba can compile into the request loop.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

import numpy as np

from gxsim.util.kernels.arrays import Flags, Ints, count_up_to
from gxsim.util.kernels.choices import POLICIES
from gxsim.util.kernels.keyed import uniform

ROUND_ROBIN, LEAST_CONN, IP_HASH, RANDOM, RANDOM_TWO = range(5)  # the indices of POLICIES
NO_PEER = -1
MAX_DRAWS = 20  # after this many attempts, hash and random fall back to round robin
HASH_START, HASH_FACTOR, HASH_MODULUS = 89, 113, 6271


@dataclass(slots=True, eq=False)
class UpstreamPeers:
    """The current servers of an upstream: their IDs, weights and cumulative weights."""

    names: Ints
    weights: Ints
    ends: Ints


@dataclass(slots=True, eq=False, kw_only=True)
class Balancer:
    """The state of one nginx worker, or of all that share a ``zone``. Its arrays are indexed by peer ID.

    ``weight`` is 0 for IDs that are not among the current ``peers``. ``tried`` marks those that the current request has
    tried.
    """

    policy: int
    max_fails: int
    fail_timeout_s: float
    peers: UpstreamPeers
    tried: Flags
    weight: Ints
    effective: Ints
    current: Ints
    connections: Ints
    fails: Ints
    failed_s: Ints
    checked_s: Ints


def make_peers(names: Sequence[int], weights: Sequence[int]) -> UpstreamPeers:
    """Build the peer list from IDs and weights."""
    return UpstreamPeers(np.array(names, np.int64), np.array(weights, np.int64), np.cumsum(weights, dtype=np.int64))


def new_balancer(most: int, *, policy: str = POLICIES[0], max_fails: int = 1, fail_timeout_s: float = 10) -> Balancer:
    """Create a balancer without peers, for peer IDs below *most*."""
    columns = ("weight", "effective", "current", "connections", "fails", "failed_s", "checked_s")
    return Balancer(
        policy=POLICIES.index(policy),
        max_fails=max_fails,
        fail_timeout_s=fail_timeout_s,
        peers=make_peers((), ()),
        tried=np.zeros(most, bool),
        **{name: np.zeros(most, np.int64) for name in columns},
    )


def set_peers(balancer: Balancer, peers: UpstreamPeers) -> None:
    """Replace the balancer's peers with *peers*. Those that remain keep their state, and new ones start fresh."""
    if balancer.peers is peers:
        return
    for name in balancer.peers.names:
        balancer.weight[name] = -balancer.weight[name]
    for place in range(len(peers.names)):
        name = peers.names[place]
        if balancer.weight[name] == 0:
            balancer.effective[name], balancer.current[name], balancer.connections[name] = peers.weights[place], 0, 0
            balancer.fails[name] = balancer.failed_s[name] = balancer.checked_s[name] = 0
        balancer.weight[name] = peers.weights[place]
    for name in balancer.peers.names:
        balancer.weight[name] = max(balancer.weight[name], 0)
    balancer.peers = peers


def choose_peer(balancer: Balancer, now_s: float, address: int, salt: int, ident: int) -> int:
    """Pick the peer for request *ident* and count its connection; NO_PEER if all are tried or marked as failed.

    *address* is the client's /24 network, for ipHash. *salt* keys the random policies.
    """
    now, name = int(now_s), NO_PEER
    if len(balancer.peers.names) > 1 and balancer.policy == IP_HASH:
        name = _choose_by_hash(balancer, now, address)
    elif len(balancer.peers.names) > 1 and balancer.policy >= RANDOM:
        name = _choose_at_random(balancer, now, salt, ident)
    if name == NO_PEER:
        name = _choose_round_robin(balancer, now)
    if name != NO_PEER:
        if now - balancer.checked_s[name] > balancer.fail_timeout_s:
            balancer.checked_s[name] = now
        balancer.connections[name] += 1
    return name


def release_peer(balancer: Balancer, name: int, now_s: float, failed: bool) -> None:
    """Record the end of a connection to peer *name*. Failures of a sole peer do not count (``peers->single``)."""
    if balancer.weight[name] == 0:
        return
    balancer.connections[name] -= 1
    if len(balancer.peers.names) == 1:
        balancer.fails[name] = 0
    elif failed:
        balancer.fails[name] += 1
        balancer.failed_s[name] = balancer.checked_s[name] = int(now_s)
        if balancer.max_fails:
            balancer.effective[name] = max(0, balancer.effective[name] - balancer.weight[name] // balancer.max_fails)
    elif balancer.failed_s[name] < balancer.checked_s[name]:
        balancer.fails[name] = 0


def try_peers(balancer: Balancer, now_s: float, failing: Collection[int] = ()) -> list[int]:
    """List the peers that one request tries in turn. The last one answers, unless it is *failing* too."""
    tried: list[int] = []
    while (name := choose_peer(balancer, now_s, 0, 0, 0)) != NO_PEER:
        tried.append(int(name))
        balancer.tried[name] = True
        release_peer(balancer, name, now_s, name in failing)
        if name not in failing:
            break
    balancer.tried[:] = False
    return tried


def _is_available(balancer: Balancer, name: int, now: int) -> bool:
    """Return True if the request has not tried the peer, and it is not within its fail_timeout."""
    has_failed = len(balancer.peers.names) > 1 and 0 < balancer.max_fails <= balancer.fails[name]
    return not (balancer.tried[name] or (has_failed and now - balancer.checked_s[name] <= balancer.fail_timeout_s))


def _choose_by_hash(balancer: Balancer, now: int, address: int) -> int:
    hashed, peers = HASH_START, balancer.peers
    for _ in range(MAX_DRAWS):
        for shift in range(16, -1, -8):
            hashed = (hashed * HASH_FACTOR + (address >> shift & 255)) % HASH_MODULUS
        name = peers.names[count_up_to(peers.ends, hashed % peers.ends[-1])]
        if _is_available(balancer, name, now):
            return name
    return NO_PEER


def _choose_at_random(balancer: Balancer, now: int, salt: int, ident: int) -> int:
    first, peers = NO_PEER, balancer.peers
    for number in range(MAX_DRAWS):
        name = peers.names[count_up_to(peers.ends, int(uniform(salt, ident, number) * peers.ends[-1]))]
        if name == first or not _is_available(balancer, name, now):
            continue
        if balancer.policy == RANDOM:
            return name
        if first != NO_PEER:
            return first if _is_busier(balancer, name, first) else name
        first = name
    return NO_PEER


def _is_busier(balancer: Balancer, peer: int, other: int) -> bool:
    """Return True if *peer* has more connections per weight than *other*."""
    return balancer.connections[peer] * balancer.weight[other] > balancer.connections[other] * balancer.weight[peer]


def _choose_round_robin(balancer: Balancer, now: int) -> int:
    """Choose by smooth weighted round robin; with leastConn, among the least busy peers.

    A peer that lost effective weight by failing regains one unit per call.
    """
    least = best = NO_PEER
    if balancer.policy == LEAST_CONN:
        for name in balancer.peers.names:
            if _is_available(balancer, name, now) and (least == NO_PEER or _is_busier(balancer, least, name)):
                least = name
    total = 0
    for name in balancer.peers.names:
        if not _is_available(balancer, name, now) or (least != NO_PEER and _is_busier(balancer, name, least)):
            continue
        balancer.current[name] += balancer.effective[name]
        total += balancer.effective[name]
        balancer.effective[name] += balancer.effective[name] < balancer.weight[name]
        if best == NO_PEER or balancer.current[name] > balancer.current[best]:
            best = name
    if best != NO_PEER:
        balancer.current[best] -= total
    return best
