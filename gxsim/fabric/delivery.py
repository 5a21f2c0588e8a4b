"""Model how blocks reach peers: Deliver streams from orderers to leader peers, and gossip to the others."""

from collections.abc import Mapping, Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.connections import Pick, Server
from gxsim.model.spec.ledger import ELECTED, EVERY, Ledger, LedgerPatience
from gxsim.util.kernels.uptime import Windows, intersect_windows, next_up, within


def pull_windows(ledger: Ledger, up: Mapping[str, Windows]) -> dict[str, Windows]:
    """Return, by peer, the windows in which it pulls blocks from the orderers. *up* has each peer's availability."""
    if ledger.leader_peers == EVERY:
        return {peer: up[peer] for peer in ledger.peers}
    pulls = {peer: np.empty((0, 2)) for peer in ledger.peers}
    for organisation in dict.fromkeys(ledger.peers.values()):
        peers = [peer for peer, peer_organisation in ledger.peers.items() if peer_organisation == organisation]
        if ledger.leader_peers == ELECTED:
            pulls |= elect_leader_peers(peers, up, ledger.patience)
        else:
            pulls[peers[0]] = up[peers[0]]
    return pulls


def elect_leader_peers(peers: Sequence[str], up: Mapping[str, Windows], patience: LedgerPatience) -> dict[str, Windows]:
    """Return the windows in which each of one organisation's *peers* is its elected gossip leader.

    After a leader fails, the first peer that is up takes over once the failure is detected and an election has run.
    """
    failover_s = patience.leader_alive_s + patience.leader_election_s
    edges = sorted({float(start) for peer in peers for start in up[peer][:, 0]})
    leader_terms: dict[str, list[tuple[float, float]]] = {peer: [] for peer in peers}
    now_s = edges[0] if edges else np.inf
    while now_s < np.inf:
        leader = next((peer for peer in peers if within(np.array([now_s]), up[peer])[0]), None)
        if leader is None:  # no peer is up; the next to return also needs an election
            later = [start for start in edges if start > now_s]
            now_s = later[0] + failover_s if later else np.inf
            continue
        end_s = _window_end_s(up[leader], now_s)
        leader_terms[leader].append((now_s, end_s))
        now_s = end_s + failover_s
    return {peer: np.array(rows, float).reshape(-1, 2) for peer, rows in leader_terms.items()}


def simulate_deliver_streams(
    pulls: Windows,
    orderers: Sequence[Server],
    accepting: Windows,
    patience: LedgerPatience,
    pick: Pick,
) -> Windows:
    """Return the windows within *pulls* in which a peer is connected to an orderer that can deliver blocks.

    The peer dials orderers at random, with exponential backoff. With the worst *pick*, it first tries each one that is
    down, and ends up with the one whose stream will hang longest. A dial to a silent orderer times out. A stopped one
    refuses it at once (internal/pkg/comm/config.go, FailOnNonTempDialError), as does one without a leader (outside
    *accepting*). A stream breaks when its orderer stops or loses its leader.
    """
    serving = [intersect_windows(orderer.up, accepting) for orderer in orderers]
    last_s = max((float(end) for windows in serving for end in windows[:, 1]), default=-np.inf)
    connected: list[tuple[float, float]] = []
    for from_s, to_s in pulls.tolist():
        now_s, failures = from_s, 0
        while now_s < min(to_s, last_s):
            streams, down = [], []
            for orderer, windows in zip(orderers, serving, strict=True):
                if within(np.array([now_s]), windows)[0]:
                    end_s = min(_window_end_s(windows, now_s), to_s)
                    hang_s = orderer.closed_s(end_s, patience) - end_s if end_s < to_s else 0.0
                    streams.append((hang_s, end_s))
                else:
                    down.append(orderer)
            if streams and (pick is Pick.BEST or failures >= len(down) or now_s == -np.inf):
                streams.sort(key=lambda stream: (stream[0], -stream[1]))
                hang_s, end_s = streams[-1 if pick is Pick.WORST else 0]
                connected.append((now_s, end_s))
                now_s, failures = end_s + hang_s + patience.reconnect_s, 0
                continue
            now_s = max(now_s, 0.0)
            if within(np.array([now_s]), down[failures % len(down)].silent)[0]:
                now_s += patience.connect_timeout_s
            failures += 1
            now_s += min(patience.reconnect_s * patience.reconnect_growth**failures, patience.reconnect_cap_s)
    return np.array(connected, float).reshape(-1, 2)


def _window_end_s(windows: Windows, time_s: float) -> float:
    """Return the end of the window that contains *time_s*."""
    return float(windows[np.searchsorted(windows[:, 0], time_s, side="right") - 1, 1])


def gossip_push_s(received_s: Sequence[NDArray], up: Sequence[Windows], to: Windows, delay_s: float) -> NDArray:
    """Return when gossip first pushes each block to one receiving peer, or inf if it never does.

    *to* holds the windows in which that peer is up. *received_s* and *up* give the block arrival times and availability
    of each source peer.
    """
    best_s = np.full(len(received_s[0]), np.inf)
    for times_s, windows in zip(received_s, up, strict=True):
        arrival_s = times_s + delay_s
        is_delivered = within(times_s, windows) & within(arrival_s, to)
        best_s = np.minimum(best_s, np.where(is_delivered, arrival_s, np.inf))
    return best_s


def gossip_pull_s(received_s: NDArray, source: Windows, to: Windows, ledger: Ledger) -> NDArray:
    """Return when a peer pulls each block from another peer's gossip cache, or inf if the block is evicted first.

    *to* holds the windows in which the pulling peer is up. *received_s* and *source* give the other peer's block
    arrivals and availability. Later blocks are assumed to follow at the mean interval, or else at the batch timeout.
    """
    patience, known_s = ledger.patience, received_s[np.isfinite(received_s)]
    interval_s = float(np.diff(known_s).mean()) if len(known_s) > 1 else ledger.batch_timeout_s
    later_s = received_s[-1] + interval_s * np.arange(1, min(patience.recent_blocks, len(received_s)) + 1)
    later_s += interval_s * max(patience.recent_blocks - len(received_s), 0)
    dropped_s = np.concatenate([received_s[patience.recent_blocks :], later_s])
    fetched_s = poll_blocks_s([received_s], [source], to, patience.pull_s)
    return np.where(fetched_s < dropped_s, fetched_s, np.inf)


def poll_blocks_s(available_s: Sequence[NDArray], sources: Sequence[Windows], to: Windows, period_s: float) -> NDArray:
    """Return when a peer that polls every *period_s* during *to* gets each block from another peer, or inf if never.

    *available_s* and *sources* give, for each other peer, when it has each block and when it is up.
    """
    best_s = np.full(len(available_s[0]), np.inf)
    for times_s, windows in zip(available_s, sources, strict=True):
        together = intersect_windows(windows, to)
        if len(together) == 0:
            continue
        ready_s = next_up(times_s, together)
        poll_s = np.ceil(ready_s / period_s) * period_s
        best_s = np.minimum(best_s, next_up(poll_s, together))
    return best_s
