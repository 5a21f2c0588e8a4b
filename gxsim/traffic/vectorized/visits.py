"""Serve and count the visits that reach one stop in one chunk of time."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.traffic.vectorized.batches import Batch
from gxsim.traffic.vectorized.stages import Served, Stage, joined, served
from gxsim.traffic.vectorized.tally import FULL, LOST, Tally

ROUNDINGS = 4  # floating-point roundings per visit in the sums of the Little's law check


@dataclass(frozen=True, slots=True)
class Departures:
    """The finished visits of ``batch``, with their departure times and a mask of the failed ones for each cause."""

    batch: Batch
    at_s: NDArray
    failed: dict[int, NDArray]


def serve(stage: Stage, until_s: float, tally: Tally) -> list[Departures]:
    """Serve and count the visits that reach *stage* before *until_s*, and return those that have finished."""
    due, later = [], []
    for batch in stage.now.inbox:
        now = batch.at_s < until_s
        if now.all():
            due.append(batch)
            continue
        later.append(batch.where(~now))
        if now.any():
            due.append(batch.where(now))
    stage.now.inbox = later
    return _departures(stage, served(stage, due, until_s), tally) if due or stage.now.under_way else []


def _departures(stage: Stage, ended: Served, tally: Tally) -> list[Departures]:
    """Count finished visits in *tally* and return them by batch.

    Visits that outlast their pod are cut short and lost.
    """
    if not ended.batches:
        return []
    at_s, replica = joined(ended.batches, "at_s"), joined(ended.batches, "replica")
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
    _present(stage, at_s, departures)
    tally.work(stage.number, replica, services, departures)
    past, finished = 0, []
    for batch in ended.batches:
        part = slice(past, past + len(batch.at_s))
        past = part.stop
        sums = (batch.at_s - batch.left_s, starts[part] - batch.at_s, services[part])
        cell = batch.replica * tally.keys + batch.key
        tally.visit(batch.route, batch.step, stage.number, cell, sums)
        if stage.now.sharing is None:
            tally.move(stage.number, batch.replica, batch.key, starts[part], departures[part], services[part])
        finished.append(Departures(batch, departures[part], {LOST: lost[part], FULL: rejected[part]}))
    return finished


def _present(stage: Stage, at_s: NDArray, left_s: NDArray) -> None:
    """Add the time that visits spent at *stage*, and its rounding error, for the Little's law check."""
    stage.now.present_s += float((left_s - at_s).sum())
    stage.now.rounding_s += ROUNDINGS * np.finfo(float).eps * len(left_s) * float(left_s.max(initial=0.0))
