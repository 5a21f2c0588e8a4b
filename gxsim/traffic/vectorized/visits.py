"""Serve and count the visits that reach one stop in one chunk of time."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.traffic.vectorized.batches import RequestBatch
from gxsim.traffic.vectorized.stages import ServedVisits, StopState, concat_column, serve_batches
from gxsim.traffic.vectorized.tally import FULL, LOST, RequestCounts

ROUNDINGS = 4  # floating-point roundings per visit in the sums of the Little's law check


@dataclass(frozen=True, slots=True)
class Departures:
    """The finished calls of ``batch``, with their departure times and a mask of the failed ones for each cause."""

    batch: RequestBatch
    at_s: NDArray
    failed: dict[int, NDArray]


def serve(stage: StopState, until_s: float, tally: RequestCounts) -> list[Departures]:
    """Serve the calls that reach the Service *stage* before *until_s*. Count and return those that have finished."""
    due, later = [], []
    for batch in stage.queues.inbox:
        now = batch.at_s < until_s
        if now.all():
            due.append(batch)
            continue
        later.append(batch.where(~now))
        if now.any():
            due.append(batch.where(now))
    stage.queues.inbox = later
    return _count_departures(stage, serve_batches(stage, due, until_s), tally) if due or stage.queues.in_flight else []


def _count_departures(stage: StopState, ended: ServedVisits, tally: RequestCounts) -> list[Departures]:
    """Count the finished calls *ended* in *tally*, and return them by batch. A call that outlasts its pod is lost."""
    if not ended.batches:
        return []
    at_s, replica = concat_column(ended.batches, "at_s"), concat_column(ended.batches, "replica")
    starts, departures, services = ended.starts, ended.departures, ended.services
    ends = stage.stop.endpoints.replicas.end_s[replica]
    rejected = np.isnan(starts)
    interrupted = (departures > ends) & ~rejected
    if rejected.any():
        starts, departures = np.where(rejected, at_s, starts), np.where(rejected, at_s, departures)
        services = np.where(rejected, 0.0, services)
    if interrupted.any():
        departures = np.maximum(at_s, np.minimum(departures, ends))
        starts = np.minimum(starts, departures)
        services = departures - starts
    lost = interrupted | ended.lost
    _add_time_in_system(stage, at_s, departures)
    tally.count_work(stage.number, replica, services, departures)
    past, finished = 0, []
    for batch in ended.batches:
        part = slice(past, past + len(batch.at_s))
        past = part.stop
        sums = (batch.at_s - batch.left_s, starts[part] - batch.at_s, services[part])
        cell = batch.replica * tally.keys + batch.key
        tally.count_visits(batch.route, batch.step, stage.number, cell, sums)
        tally.shift_work(stage.number, batch.replica, batch.key, starts[part], departures[part], services[part])
        finished.append(Departures(batch, departures[part], {LOST: lost[part], FULL: rejected[part]}))
    return finished


def _add_time_in_system(stage: StopState, at_s: NDArray, left_s: NDArray) -> None:
    """Add the time from *at_s* to *left_s* that calls spent at the Service *stage*, for the Little's law check.

    Its rounding error is tracked too.
    """
    stage.queues.present_s += float((left_s - at_s).sum())
    stage.queues.rounding_s += ROUNDINGS * np.finfo(float).eps * len(left_s) * float(left_s.max(initial=0.0))
