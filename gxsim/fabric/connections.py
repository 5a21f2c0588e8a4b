"""Model Fabric's long-lived gRPC connections: to chaincode, for block delivery, within Raft and around the gateway.

A server stops in one of three ways. If its process ends, the connection is *closed* at once. If it has *vanished* with
its node, TCP_USER_TIMEOUT closes the connection once data goes unacknowledged. If it is *frozen*, its kernel still
acknowledges, so only the gRPC keepalive notices. The timers are those of ``LedgerPatience``.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import Enum, auto

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.leader_terms import LeaderTerms
from gxsim.kube.state.timeline import Timeline
from gxsim.model.spec.ledger import LedgerPatience
from gxsim.util.kernels.intervals import at
from gxsim.util.kernels.uptime import ALWAYS, NEVER, Windows, union_windows, windows_from_steps, within


class Pick(Enum):
    """Which server a long-lived connection uses where Fabric or kube-proxy picks one at random."""

    WORST = auto()  # one that is about to fall silent
    BEST = auto()


@dataclass(frozen=True, slots=True, kw_only=True)
class Server:
    """The windows in which a server is ``up``, has ``vanished`` or is ``frozen``. Otherwise it refuses connections."""

    up: Windows = field(default_factory=lambda: ALWAYS)
    vanished: Windows = field(default_factory=lambda: NEVER)
    frozen: Windows = field(default_factory=lambda: NEVER)

    @property
    def silent(self) -> Windows:
        """The windows in which it neither answers nor refuses."""
        return union_windows([self.vanished, self.frozen])

    def closed_s(self, stopped_s: float, patience: LedgerPatience, sent_s: float = np.inf) -> float:
        """Return when a client learns that the server stopped at *stopped_s*, if it next sends at *sent_s*."""
        for from_s, to_s in self.vanished.tolist():
            if from_s <= stopped_s < to_s:
                return min(to_s, stopped_s + patience.keepalive_s, sent_s + patience.call_timeout_s)
        for from_s, to_s in self.frozen.tolist():
            if from_s <= stopped_s < to_s:
                return min(to_s, stopped_s + patience.keepalive_s)
        return stopped_s

    def hangs(self, patience: LedgerPatience, *, is_sending: bool) -> Windows:
        """Return the windows in which an open connection hangs, for a client that keeps sending or only listens."""
        starts_s = self.silent[:, 0]
        ends_s = [self.closed_s(start_s, patience, start_s if is_sending else np.inf) for start_s in starts_s.tolist()]
        return np.column_stack([starts_s, ends_s])

    def redials(self, patience: LedgerPatience, *, is_sending: bool) -> Windows:
        """Return the windows in which calls wait for the first dial after each hang. Later dials block no call."""
        closed_s = self.hangs(patience, is_sending=is_sending)[:, 1]
        return np.column_stack([closed_s, np.minimum(closed_s + patience.redial_s, self.silent[:, 1])])


def observe_server(timeline: Timeline, pods: Sequence[int], up: Windows) -> Server:
    """Return the server that runs in *pods* and answers during *up*, with the way in which each pod stopped."""
    vanished, frozen = [], []
    for pod in pods:
        times_s, is_serving = timeline.changes("pod_serving").for_row(pod)
        for stopped_s in times_s[is_serving == 0].tolist():
            node = int(at(*timeline.changes("pod_node").for_row(pod), stopped_s))
            if (repaired_s := _set_until_s(timeline, "node_down", node, stopped_s)) > stopped_s:
                vanished.append((stopped_s, repaired_s))
                continue
            ends_s = [_set_until_s(timeline, column, pod, stopped_s) for column in ("pod_running", "pod_answering")]
            end_s = min(*ends_s, times_s[times_s > stopped_s].min(initial=np.inf))
            if end_s == stopped_s or _has_broken_image(timeline, pod, stopped_s):
                continue
            if _set_until_s(timeline, "pod_stalled", pod, stopped_s) > stopped_s:
                frozen.append((stopped_s, end_s))
            else:  # it runs, but is cut off from the network
                vanished.append((stopped_s, end_s))
    return Server(up=up, vanished=_until_next_start(vanished, up), frozen=_until_next_start(frozen, up))


def pod_windows(timeline: Timeline, column: str, pod: int) -> Windows:
    """Return the windows in which the Timeline's *column* is set for *pod*."""
    times_s, values = timeline.changes(column).for_row(pod)
    grid_s = np.union1d([0.0], times_s)
    return windows_from_steps(grid_s, at(times_s, values, grid_s) > 0)


def _set_until_s(timeline: Timeline, column: str, row: int, from_s: float) -> float:
    """Return the first time from *from_s* on at which *column* is 0 for *row*."""
    times_s, values = timeline.changes(column).for_row(row)
    if not at(times_s, values, from_s):
        return from_s
    return float(times_s[(times_s > from_s) & (values == 0)].min(initial=np.inf))


def _has_broken_image(timeline: Timeline, pod: int, time_s: float) -> bool:
    """Return True if a pod-failure hits *pod* at *time_s*. It replaces the image, which ends the process."""
    events = (event for event in timeline.fault_events if event.time_s == time_s and event.begins)
    return any(event.action == "pod-failure" and timeline.state.pod_key(pod) in event.targets for event in events)


def _until_next_start(silences: Sequence[tuple[float, float]], up: Windows) -> Windows:
    """Return *silences* as windows, each ending at the latest when a replacement is *up*."""
    starts_s = up[:, 0]
    windows = [(from_s, starts_s[starts_s > from_s].min(initial=to_s)) for from_s, to_s in silences]
    return union_windows([np.array(windows).reshape(-1, 2)])


def find_raft_blocks(orderers: Sequence[Server], terms: LeaderTerms | None, patience: LedgerPatience) -> Windows:
    """Return the windows in which the Raft leader orders nothing, because it redials a vanished orderer.

    The leader sends to one member after the other (send in orderer/consensus/etcdraft/node.go), and opening a stream on
    a closed connection waits for the dial (NewStream in orderer/common/cluster/comm.go). If the vanished orderer was
    the leader, the followers' connections to it have closed too, and one more of them redials it in the next election.
    Without *terms*, each failure is assumed to hit the leader.
    """
    failures = sorted(
        (*window, member) for member, server in enumerate(orderers) for window in server.vanished.tolist()
    )
    blocks, free_s, previous_s = [], -np.inf, -np.inf
    for from_s, to_s, member in failures:
        has_led = from_s > previous_s if terms is None else member in terms.leader[np.isclose(terms.to_s, from_s)]
        begin_s = max(orderers[member].closed_s(from_s, patience, from_s), free_s)
        end_s = min(begin_s + patience.redial_s * (2 if has_led else 1), to_s)
        if begin_s < end_s:
            blocks.append((begin_s, end_s))
            free_s = end_s
        previous_s = from_s
    return union_windows([np.array(blocks).reshape(-1, 2)])


class ServerPool:
    """Servers that a caller tries in random order until one answers. A refused connection costs no time.

    The peer gateway does this with orderers (internal/pkg/gateway/submit.go, rand.Perm), and with an organisation's
    peers of equal height (registry.go, sorter). A call to a silent server hangs until the connection closes, or for
    *timeout_s*. Once *max_concurrent* calls hang, all others wait behind them.

    A caller that ranks the servers stops picking a silent one after *avoided_after_s*. Any other also redials it.
    """

    def __init__(
        self,
        servers: Sequence[Server],
        patience: LedgerPatience,
        *,
        timeout_s: float = np.inf,
        max_concurrent: float = np.inf,
        avoided_after_s: float = np.inf,
    ):
        self.up = [server.up for server in servers]
        failing = [server for server in servers if len(server.vanished) or len(server.frozen)]
        hangs = [server.hangs(patience, is_sending=True) for server in failing]
        if avoided_after_s == np.inf:
            hangs += [server.redials(patience, is_sending=True) for server in failing]
        self.hanging = np.concatenate([NEVER, *hangs])
        self.picked_until_s = self.hanging[:, :1] + avoided_after_s
        self.hanging[:, 1:] = np.minimum(self.hanging[:, 1:], self.picked_until_s + timeout_s)
        self.timeout_s, self.max_concurrent = timeout_s, max_concurrent
        self.hung: Counter[float] = Counter()  # number of hung calls, by the time at which they end

    def may_hang(self, sent_s: NDArray) -> bool:
        """Return True if a connection hangs at any time between the first and the last of *sent_s*."""
        if not len(sent_s) or not len(self.hanging):
            return False
        first_s, last_s = float(sent_s.min()), float(sent_s.max())
        return any(from_s <= last_s and to_s > first_s for from_s, to_s in self.hanging.tolist())

    def passed_s(self, sent_s: NDArray, draws: NDArray) -> NDArray:
        """Return when each call sent at *sent_s* can proceed: at once, or after hanging on an unresponsive server.

        *draws* are uniform random numbers, one per call. Hung calls are counted, and once they reach
        ``max_concurrent``, later calls wait too.
        """
        meets = (self.hanging[:, :1] <= sent_s) & (sent_s < self.hanging[:, 1:])  # shape (hanging, calls)
        count, answering = meets.sum(axis=0), sum(within(sent_s, up).astype(int) for up in self.up)
        picked = (meets & (sent_s < self.picked_until_s)).sum(axis=0)
        hangs = draws * (picked + answering) < picked
        until_s = np.where(meets, self.hanging[:, 1:], sent_s).max(axis=0, initial=-np.inf)
        for end_s in np.unique(until_s[count > 0]).tolist():
            calls = np.flatnonzero((until_s == end_s) & (count > 0))
            hangs[calls] |= self.hung[end_s] + np.cumsum(hangs[calls]) >= self.max_concurrent
            self.hung[end_s] += int(hangs[calls].sum())
        return np.where(hangs, np.minimum(until_s, sent_s + self.timeout_s), sent_s)
