"""Model calls to orderers and peers on a failed node, which hang because nothing answers or closes the connection.

This follows the source of Fabric 2.5 and has not been checked against a recording.
"""

from collections import Counter
from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.util.kernels.uptime import Windows, next_up, within


def unresponsive_windows(up: Windows, vanished_s: NDArray, longest_s: float = np.inf) -> Windows:
    """Return the windows in which calls to a server hang because its node has failed.

    Each starts at a failure time in *vanished_s*, and ends when the server is *up* again or after *longest_s*.
    """
    return np.column_stack([vanished_s, np.minimum(next_up(vanished_s, up), vanished_s + longest_s)])


class ServerPool:
    """Servers that a caller tries in random order until one answers. A refused connection costs no time.

    The peer gateway does this with orderers (internal/pkg/gateway/submit.go, rand.Perm), and with an organisation's
    peers of equal height (registry.go, sorter). A call to a failed node hangs until gRPC closes the connection,
    *timeout_s* after the failure. Later calls fail at once. The additional wait during gRPC's first redial is not
    modelled. Once *max_concurrent* calls hang, all others wait behind them.
    """

    def __init__(self, servers: Sequence[tuple[Windows, NDArray]], timeout_s: float, max_concurrent: float = np.inf):
        """Create the pool from each server's availability windows and node failure times."""
        self.up = [up for up, _ in servers]
        self.hanging = np.concatenate([unresponsive_windows(up, vanished_s, timeout_s) for up, vanished_s in servers])
        self.max_concurrent = max_concurrent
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
        hangs = draws * (count + answering) < count
        until_s = np.where(meets, self.hanging[:, 1:], sent_s).max(axis=0, initial=-np.inf)
        for end_s in np.unique(until_s[count > 0]).tolist():
            calls = np.flatnonzero((until_s == end_s) & (count > 0))
            hangs[calls] |= self.hung[end_s] + np.cumsum(hangs[calls]) >= self.max_concurrent
            self.hung[end_s] += int(hangs[calls].sum())
        return np.where(hangs, until_s, sent_s)
