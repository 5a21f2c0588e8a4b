"""Hold in-flight requests as columns, and collect the responses of parallel calls."""

import dataclasses
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gxsim.traffic.topology.routes import ParallelCalls

COLUMNS = ("born_s", "left_s", "at_s", "key", "entry", "replica", "ident")
UNKNOWN = -1  # the cause of a request that has not failed


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestBatch:
    """Requests of one route that are about to arrive at ``step``. All arrays are (requests,).

    Attributes
    ----------
    here
        The step that they continue from: the last one, or its caller if that has waited for parallel calls.
    born_s, left_s, at_s
        When the user first sent each request, when it left the previous step, and when it arrives.
    key
        The index under which ``RequestCounts`` counts it.
    entry
        The node that the user is connected to.
    replica, trail
        The replica at this step, and at each earlier step.
    ident
        The request ID, which seeds its random draws. The low bits count attempts.
    join, row
        For a parallel call, where its responses are collected, and the position of each request there.
    """

    route: int
    step: int
    here: int
    born_s: NDArray
    left_s: NDArray
    at_s: NDArray
    key: NDArray
    entry: NDArray
    replica: NDArray
    ident: NDArray
    trail: tuple[NDArray, ...]
    join: "ParallelJoin | None" = None
    row: NDArray | None = None

    def where(self, selection: NDArray) -> "RequestBatch":
        """Return the requests that *selection*, a mask or an index array, selects."""
        columns: dict[str, Any] = {name: getattr(self, name)[selection] for name in COLUMNS}
        columns["trail"] = tuple(replica[selection] for replica in self.trail)
        columns["row"] = None if self.row is None else self.row[selection]
        return dataclasses.replace(self, **columns)


class ParallelJoin:
    """The requests of *batch* while they wait at the caller for enough responses from the parallel calls *group*.

    ``back_s`` (requests, calls) is when each response arrives: NaN while unknown, and inf if the call fails.
    ``failed_s`` is when the caller learns of such a failure.
    """

    def __init__(self, batch: RequestBatch, group: ParallelCalls):
        self.batch, self.group = batch, group
        shape = (len(batch.at_s), group.past - group.first)
        self.back_s, self.failed_s = np.full(shape, np.nan), np.full(shape, np.inf)
        self.cause = np.full(len(batch.at_s), UNKNOWN, np.int8)
        self.is_settled = np.zeros(len(batch.at_s), bool)

    def record_response(self, step: int, row: NDArray, at_s: NDArray) -> None:
        """Record that the responses of *step* to the requests in *row* reach the caller at *at_s*."""
        self.back_s[row, step - self.group.first] = at_s

    def record_failure(self, step: int, row: NDArray, cause: int, at_s: NDArray) -> None:
        """Record that the calls of *step* fail for the requests in *row*, and that the caller notices at *at_s*."""
        self.back_s[row, step - self.group.first] = np.inf
        self.failed_s[row, step - self.group.first] = at_s
        self.cause[row] = cause

    def take_settled(self, until_s: float) -> tuple[NDArray, NDArray]:
        """Return the rows that need not wait any longer and when each continues, or inf if it fails.

        Each is returned once.

        All events before *until_s* must be recorded. A later response could still be overtaken by one that is not.
        """
        known = ~np.isnan(self.back_s)
        continues_s = np.sort(np.where(known, self.back_s, np.inf), axis=1)[:, self.group.required - 1]
        rows = np.flatnonzero(~self.is_settled & (known.all(axis=1) | (continues_s < until_s)))
        self.is_settled[rows] = True
        return rows, continues_s[rows]

    def failure_time_s(self, rows: NDArray) -> NDArray:
        """Return, for the failed requests in *rows*, when too many calls had failed for them to succeed."""
        spare = self.back_s.shape[1] - self.group.required
        return np.sort(self.failed_s[rows], axis=1)[:, spare]

    @property
    def is_done(self) -> bool:
        """Whether all requests are settled and no response is in flight."""
        return bool(self.is_settled.all() and not np.isnan(self.back_s).any())
