"""Apply network faults (delay, packet loss, bandwidth limits and partitions) to arrays of messages."""

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.degradation import BANDWIDTH, DELAY, LINK_ACTIONS, LOSS, OUTSIDE, Degradation
from gxsim.util.kernels.keyed import exponentials, uniforms
from gxsim.util.kernels.retransmission import MIN_RTO_S, TRIES, retransmission_s

ProcessLocations = tuple[NDArray, NDArray]  # (messages,) node rows and pod rows of the senders or the receivers


class LinkFaults:
    """The network faults of a run. A message counts as one packet for packet loss, and by its size for bandwidth.

    A lost packet is retransmitted after the round trip plus 200 ms, and that timeout doubles each time. The round trip
    is assumed to be twice the one-way delay. Messages do not queue for limited bandwidth. Tail loss probes, fast
    retransmit and correlated loss are not modelled.
    """

    def __init__(self, degradations: Sequence[Degradation], salt: int):
        self._links = [fault for fault in degradations if fault.action in LINK_ACTIONS]
        self._salt = salt

    def __bool__(self) -> bool:
        """Return True if the run has any network fault."""
        return bool(self._links)

    def arrival_s(
        self,
        at_s: NDArray,
        base_s: NDArray,
        sender: ProcessLocations,
        receiver: ProcessLocations,
        size_bytes: NDArray,
        random_key: tuple[NDArray, int],
    ) -> NDArray:
        """Return the arrival time of each message that leaves at *at_s*, or inf if it never arrives.

        *base_s* is the delay without faults. *random_key* seeds the draws: the ID of each request, and the hop number.
        """
        ident, hop = random_key
        draw = hop * (len(self._links) + 1)
        arrives_s, pass_probability = at_s + base_s, np.ones(len(at_s))
        for index, link in enumerate(self._links, 1):
            affected = _affected_messages(link, at_s, sender, receiver)
            if len(affected) == 0:
                continue
            if link.severs:
                arrives_s[affected] = np.inf
            elif link.action == DELAY:
                # Jitter is uniform, as in netem by default.
                jitter_s = link.spread * (2 * uniforms(self._salt, ident[affected], draw + index) - 1)
                arrives_s[affected] += np.maximum(link.amount + jitter_s, 0.0)
            elif link.action == BANDWIDTH:
                arrives_s[affected] += size_bytes[affected] / link.amount
            elif link.action == LOSS:
                pass_probability[affected] *= 1 - link.amount
        lossy = np.flatnonzero(pass_probability < 1)
        if len(lossy):
            loss_probability = np.maximum(1 - pass_probability[lossy], np.finfo(float).tiny)
            drawn = exponentials(self._salt, ident[lossy], draw)
            lost = np.minimum(drawn / -np.log(loss_probability), TRIES).astype(np.int64)
            arrives_s[lossy] += retransmission_s(lost, MIN_RTO_S + 2 * (arrives_s[lossy] - at_s[lossy]))
        return arrives_s

    def is_severed(self, at_s: NDArray, caller: ProcessLocations, callee: ProcessLocations) -> NDArray[np.bool_]:
        """Return a (messages,) mask of the connections that a fault blocks in either direction at *at_s*."""
        is_blocked = np.zeros(len(at_s), bool)
        for link in self._links:
            if link.severs:
                is_blocked[_affected_messages(link, at_s, caller, callee)] = True
                is_blocked[_affected_messages(link, at_s, callee, caller)] = True
        return is_blocked


def outside_rows(like: NDArray) -> NDArray:
    """Return an array of ``OUTSIDE`` as long as *like*, for senders or receivers that have no pod or no node."""
    return np.full(len(like), OUTSIDE)


def _affected_messages(
    link: Degradation, at_s: NDArray, sender: ProcessLocations, receiver: ProcessLocations
) -> NDArray[np.intp]:
    """Return the indices of the messages that the fault *link* affects."""
    if len(at_s) == 0 or at_s.max() < link.begin_s or at_s.min() >= link.end_s:
        return np.empty(0, np.intp)
    return np.flatnonzero(link.is_active_at(at_s) & link.affects_link(*sender, *receiver))
