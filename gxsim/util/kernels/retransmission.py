"""The delay that packet loss causes on an otherwise idle TCP connection, whose timeout doubles with each loss."""

import numpy as np
from numpy.typing import NDArray

MIN_RTO_S = 0.2  # Linux TCP_RTO_MIN, on top of the round trip
MAX_RTO_S = 120.0  # TCP_RTO_MAX
TRIES = 16  # the packet and net.ipv4.tcp_retries2 = 15 more


def retransmission_s(lost: NDArray, rto_s: NDArray | float) -> NDArray:
    """Return the delay until the final transmission after *lost* consecutive losses; inf if TCP gives up.

    The timeout doubles from *rto_s* up to MAX_RTO_S. Below that cap, k losses cost rto · (2^k − 1).
    """
    rto_s = np.minimum(rto_s, MAX_RTO_S)
    doublings = np.floor(np.log2(MAX_RTO_S / rto_s)) + 1  # time-outs below the cap
    below = np.minimum(lost, doublings)
    waits_s = rto_s * (np.exp2(below) - 1) + MAX_RTO_S * (lost - below)
    return np.where(lost < TRIES, waits_s, np.inf)


def mean_retransmission_s(loss: NDArray, rto_s: NDArray) -> NDArray:
    """Return the mean retransmission delay of delivered packets, when each attempt is lost with probability *loss*.

    Without the cap this is rto · p / (1 − 2p) for p < 1/2. Total loss gives inf.
    """
    tries = np.arange(TRIES).reshape(-1, *(1,) * np.ndim(loss))
    with np.errstate(invalid="ignore", divide="ignore"):
        probability = loss**tries * (1 - loss) / (1 - loss**TRIES)
        mean_s = (probability * retransmission_s(tries, rto_s)).sum(axis=0)
    return np.where(loss < 1, mean_s, np.inf)


def timeout_probability(there: float, back: float, round_trip_s: float, timeout_s: float) -> float:
    """Return the probability that a one-packet request and response exceed *timeout_s* on an open connection.

    *there* and *back* are the packet loss rates in each direction.
    """
    lost = np.arange(TRIES)
    waits_s = retransmission_s(lost, MIN_RTO_S + round_trip_s)
    probabilities = [loss**lost * (1 - loss) for loss in (there, back)]
    in_time = round_trip_s + waits_s[:, None] + waits_s <= timeout_s
    return float(1 - (np.outer(*probabilities) * in_time).sum())
