"""The speed of this machine here and now: a SimPy loop of one station (M/M/1), measured beside a benchmark."""

import time

import numpy as np

from tests.reference import stations

REQUESTS = 10_000
ROUNDS = 3


def simpy_requests_per_s(requests: int = REQUESTS, rounds: int = ROUNDS) -> float:
    """Requests that the SimPy loop serves per second of CPU time, the fastest of some *rounds*."""
    draws = np.random.default_rng(1).standard_exponential((2, requests))
    fastest_s = float("inf")
    for _ in range(rounds):
        start_s = time.process_time()
        stations.tandem(draws[0] / 0.8, draws[1:], 1)
        fastest_s = min(fastest_s, time.process_time() - start_s)
    return requests / fastest_s
