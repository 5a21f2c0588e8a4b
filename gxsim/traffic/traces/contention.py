"""Measure how traced visits overlap, and take out their waits for workers and CPU, which the simulation adds again.

Each function takes the *rows* of the visits to one Service. Those that remove a wait change ``Visits`` in place.

A root span usually starts after the wait for a worker, so the traces of a busy Service can be faster than its
simulation unless its proxy is traced too.
"""

import math

import numpy as np
from numpy.typing import NDArray

from gxsim.traffic.topology.cgroups import PERIOD_S
from gxsim.traffic.traces.backends import Backend
from gxsim.traffic.traces.visits import MIN_TIME_S, NO_POD, Visits, group_rows

MIN_VISIBLE_WAIT = 0.5  # assumed: the share of a computed wait by which visits must be slower, for it to be real
ITERATIONS = 30


def _split_by_pod(pod: NDArray, pods: int) -> list[tuple[NDArray, int]]:
    """Group visits by their *pod*, each group with its number of pods. Without names, one group has all *pods*."""
    if (pod == NO_POD).any():
        return [(np.arange(len(pod)), pods)]
    return [(group, 1) for _, group in group_rows(pod)]


def _served_intervals_s(visits: Visits, rows: NDArray) -> tuple[NDArray, NDArray]:
    sent_s = visits.sent_s[rows]
    return sent_s + visits.transit_s[rows], sent_s + visits.response_s[rows]


def find_peak_concurrency(visits: Visits, rows: NDArray, pods: int) -> int:
    """Return the most visits that one of the *pods* has served at once."""
    peak = 1
    for group, count in _split_by_pod(visits.pod[rows], pods):
        begin_s, end_s = map(np.sort, _served_intervals_s(visits, rows[group]))
        present = np.arange(1, len(group) + 1) - np.searchsorted(end_s, begin_s + MIN_TIME_S)
        peak = max(peak, math.ceil(present.max() / count))
    return peak


def remove_queueing(visits: Visits, rows: NDArray, pod: NDArray, pods: int, servers: int) -> None:
    """Remove the waits for the *servers* of each *pod*, which are its workers or its pooled connections.

    In a FIFO queue, arrival number n starts at departure number n - servers. Nothing is removed if the visits that
    should have waited are no slower than the others, because the traces then had more servers.
    """
    sent_s, response_s, wait_s = visits.sent_s[rows], visits.response_s[rows], np.zeros(len(rows))
    for group, count in _split_by_pod(pod, pods):
        later = group[np.argsort(sent_s[group], kind="stable")][servers * count :]
        wait_s[later] = (np.sort(sent_s[group] + response_s[group])[: len(later)] - sent_s[later]).clip(min=0.0)
    waits = wait_s > 0
    if (
        not waits.any()
        or response_s[waits].mean() - response_s[~waits].mean() < MIN_VISIBLE_WAIT * wait_s[waits].mean()
    ):
        return
    in_transit_s = np.minimum(wait_s, visits.transit_s[rows])
    in_visit_s = np.minimum(wait_s - in_transit_s, visits.active_s[rows] - MIN_TIME_S)
    visits.transit_s[rows] -= in_transit_s
    visits.sent_s[rows] += in_transit_s + in_visit_s
    visits.response_s[rows] -= in_transit_s + in_visit_s
    _shorten(visits, rows, in_visit_s)


def remove_cpu_waits(visits: Visits, rows: NDArray, backend: Backend, cpu_s: float, unseen_rate: float) -> None:
    """Remove the time for which visits were throttled, or shared cores. They compute for *cpu_s* on average.

    Each is assumed to compute for the same share of its time. If n visits compute for c each, under a limit of L cores
    with a quota q, that takes about q / n + (n c - q) / L, and at least c. This is solved for the share and for each
    visit's time. *unseen_rate* counts the visits per second that sampling has dropped.

    A client span times its call on the caller's clock, so it includes the caller's stalls. If the backend has no spans
    of its own, that time is therefore shortened too.
    """
    cores = min(backend.limit_cores, backend.max_cores)
    if cores == math.inf:
        return
    spare_cores = max(cores - backend.used_cores / backend.pods, 0.0)  # earlier visits have spent the rest of a quota
    quota_s = PERIOD_S * spare_cores if backend.limit_cores < backend.max_cores else 0.0
    calls = _find_self_timed_calls(visits, rows)
    caller, active_s = np.searchsorted(rows, visits.caller[calls]), visits.active_s[rows]
    outside_s = visits.service_s[rows] - active_s
    called_s = outside_s + np.bincount(caller, visits.response_s[calls], len(rows))
    # A visit stalls for no longer than its own time takes under the limit, and a period that others have used up.
    suspect_s = np.minimum(called_s, active_s / cores + PERIOD_S) if quota_s else np.zeros(len(rows))
    traced_s, present_s = active_s + suspect_s, (visits.response_s[rows] - visits.transit_s[rows]).mean()
    others = _count_neighbours(visits, rows, backend.pods) + unseen_rate * present_s / backend.pods
    unloaded_s = traced_s
    for _ in range(ITERATIONS):
        share = min(cpu_s / unloaded_s.mean(), 1.0)
        runnable_s = traced_s.mean() - (1 - share) * unloaded_s.mean()
        threads = np.maximum(1 + others * runnable_s / max(present_s, MIN_TIME_S), cores)
        burst_s = quota_s / np.minimum(threads, backend.max_cores)
        solved_s = (traced_s + quota_s / cores - burst_s) / (1 - share + share * threads / cores)
        unloaded_s = np.minimum(solved_s * max(cpu_s / np.minimum(solved_s, traced_s).mean(), 1.0), traced_s)
    stalled_s, waiting_s = traced_s - unloaded_s, (1 - min(cpu_s / unloaded_s.mean(), 1.0)) * unloaded_s
    in_calls_s = (suspect_s - waiting_s).clip(0.0, stalled_s)
    stalled_share = in_calls_s / called_s.clip(min=MIN_TIME_S)
    _shorten(visits, rows, stalled_s - in_calls_s)
    visits.service_s[rows] -= stalled_share * outside_s
    removed_s = stalled_share[caller] * (visits.response_s[calls] - MIN_TIME_S)
    visits.response_s[calls] -= removed_s
    _shorten(visits, calls, removed_s)


def _find_self_timed_calls(visits: Visits, rows: NDArray) -> NDArray:
    """Return the sequential calls of the visits *rows* that only a client span times."""
    calls = np.flatnonzero(np.isin(visits.caller, rows) & (visits.stage >= 0))
    calls = calls[np.bincount(visits.stage[calls])[visits.stage[calls]] == 1]
    return calls[(visits.pod[calls] == NO_POD) & (visits.transit_s[calls] == 0) & ~np.isin(calls, visits.caller)]


def _count_neighbours(visits: Visits, rows: NDArray, pods: int) -> NDArray:
    """Return the mean number of other visits in the same pod during each visit."""
    neighbours = np.zeros(len(rows))
    for group, count in _split_by_pod(visits.pod[rows], pods):
        begin_s, end_s = _served_intervals_s(visits, rows[group])
        times_s = np.concatenate([begin_s, end_s])
        order = np.argsort(times_s, kind="stable")
        present = np.where(order < len(group), 1, -1).cumsum()
        integral_s = np.zeros(len(order))
        integral_s[order[1:]] = np.cumsum(present[:-1] * np.diff(times_s[order]))
        shared_s = integral_s[len(group) :] - integral_s[: len(group)]
        neighbours[group] = (shared_s / (end_s - begin_s).clip(min=MIN_TIME_S) - 1).clip(min=0.0) / count
    return neighbours


def _shorten(visits: Visits, rows: NDArray, by_s: NDArray) -> None:
    visits.service_s[rows] -= by_s
    visits.active_s[rows] -= by_s
