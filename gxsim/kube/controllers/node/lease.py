"""Node Leases: when each kubelet last renewed its Lease, and which renewals the controllers have seen.

Regular renewals are computed from a phase and a period rather than simulated as events.
"""

import math
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.common.informer import TOLERANCE_S
from gxsim.kube.state.columns import arrays_differ


@dataclass
class Leases:
    """State record of each node's Lease.

    ``online`` marks the kubelets that are running and can reach a working API server.

    A controller that outlives the API server is "blind" until its watches reconnect. It then sees only the earlier
    renewals.
    """

    phases_s: NDArray[np.float64]  # (nodes,) any one time in the node's renewal schedule
    period_s: float
    alive: NDArray[np.bool_] = field(init=False)
    online: NDArray[np.bool_] = field(init=False)
    informed: NDArray[np.bool_] = field(init=False)  # (nodes,) the kubelet is running and has listed its pods
    since_s: NDArray[np.float64] = field(init=False)  # (nodes,) when the kubelet last stopped or started
    seen_s: NDArray[np.float64] | None = None  # (nodes,) the renewals that a blind controller last saw
    blind_until_s: float = -math.inf
    served: tuple[bool, bool] = (True, True)  # Whether the API server accepted renewals and served reads.
    starting_s: float = math.inf  # When a starting API server began to accept connections without responding.

    def __post_init__(self) -> None:
        self.phases_s = self.phases_s.copy()
        self.alive = self.online = self.informed = np.ones(len(self.phases_s), bool)
        self.since_s = np.full(len(self.phases_s), -np.inf)

    def update(self, now: float, alive: NDArray[np.bool_], *, api_up: bool, reads: bool = False) -> None:
        """Update which kubelets can renew their Lease. A kubelet that comes back online renews immediately.

        *alive* is a (nodes,) mask of the running, reachable kubelets. *reads* means that the API server serves pod
        lists even though it accepts no writes.
        """
        if (api_up, reads) == self.served and not arrays_differ(alive, self.alive):
            return
        self.served = api_up, reads
        self.since_s[alive != self.alive] = now
        self.alive = alive.copy()
        online = alive & api_up
        if (online != self.online).any():
            lost, back = self.online & ~online, online & ~self.online
            self.phases_s[lost] = self._last_scheduled_renewal_s(now)[lost]
            self.phases_s[back] = now
        self.online = online
        self.informed = (self.informed | online | reads) & self.alive

    def lose_watches(self, now: float) -> None:
        """Freeze the controllers' view of the Leases because the API server is gone."""
        self.seen_s, self.blind_until_s = self.renewed_s(now), math.inf

    def regain_watches(self, time_s: float) -> None:
        """Unfreeze the controllers' view of the Leases at *time_s*."""
        self.blind_until_s = time_s

    def is_blind(self, now: float) -> bool:
        """Return True if the controllers' watches are disconnected."""
        return now < self.blind_until_s - TOLERANCE_S

    def silent(self, now: float) -> NDArray[np.bool_]:
        """Return a (nodes,) mask of the nodes whose renewals the controllers do not see."""
        return np.ones(len(self.online), bool) if self.is_blind(now) else ~self.online

    def renewed_s(self, now: float) -> NDArray[np.float64]:
        """Return the time of each node's last renewal that the controllers have seen, with shape (nodes,)."""
        if self.seen_s is not None and self.is_blind(now):
            return self.seen_s
        return np.where(self.online, self._last_scheduled_renewal_s(now), self.phases_s)

    def _last_scheduled_renewal_s(self, now: float) -> NDArray[np.float64]:
        return self.phases_s + self.period_s * np.floor((now + TOLERANCE_S - self.phases_s) / self.period_s)
