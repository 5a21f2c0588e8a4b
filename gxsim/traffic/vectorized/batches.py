"""Hold in-flight requests as columns, and collect the responses of parallel calls."""

import dataclasses
from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.traffic.topology.routes import ParallelCalls

COLUMNS = ("born_s", "left_s", "at_s", "key", "entry", "ident", "excused_s", "row")
MAX_SEPARATE_BATCHES = 8  # with fewer, copying them into one costs more than it saves
UNKNOWN = -1  # the cause of a request that has not failed


class OpenVisits(NamedTuple):
    """The ``replica`` of ``step`` that each request has reached, and that has not responded yet."""

    step: int
    replica: NDArray


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestBatch:
    """Requests of one route that are about to arrive at ``step``. All arrays are (requests,).

    Attributes
    ----------
    born_s, left_s, at_s
        When the user first sent each request, when it left the previous step, and when it arrives.
    key
        The index under which ``RequestCounts`` counts it.
    entry
        The node that the user is connected to.
    stack
        The visits that have not responded yet, outermost first.
    excused_s
        The time lost to dead endpoints, which does not count towards the response timeout. None means 0.
    branch
        The nearest step on the way here that is called in parallel or not awaited, or else 0.
    ident
        The request ID, which seeds its random draws. The low bits count attempts.
    join, row
        For a parallel branch, where its responses are collected, and the position of each request there.
    """

    route: int
    step: int
    born_s: NDArray
    left_s: NDArray
    at_s: NDArray
    key: NDArray
    entry: NDArray
    ident: NDArray
    stack: tuple[OpenVisits, ...] = ()
    excused_s: NDArray | None = None
    branch: int = 0
    join: ParallelJoin | None = None
    row: NDArray | None = None

    @property
    def replica(self) -> NDArray:
        """The pod that each request has reached last."""
        return self.stack[-1].replica

    def excuse(self, lost_s: NDArray) -> RequestBatch:
        """Return the requests after each has waited *lost_s* for dead endpoints."""
        excused_s = lost_s if self.excused_s is None else self.excused_s + lost_s
        return dataclasses.replace(self, excused_s=excused_s)

    def where(self, selection: NDArray) -> RequestBatch:
        """Return the requests that *selection*, a mask or an index array, selects."""
        present = (name for name in COLUMNS if getattr(self, name) is not None)
        columns: dict[str, Any] = {name: getattr(self, name)[selection] for name in present}
        columns["stack"] = tuple(OpenVisits(step, replica[selection]) for step, replica in self.stack)
        return dataclasses.replace(self, **columns)


def merge_batches(batches: list[RequestBatch]) -> list[RequestBatch]:
    """Merge *batches* that are at the same point of the same route. Each optional call would double their number."""
    alike: dict[tuple, list[RequestBatch]] = {}
    for batch in batches:
        open_steps = tuple(visits.step for visits in batch.stack)
        alike.setdefault((batch.route, batch.step, batch.join, open_steps, batch.excused_s is None), []).append(batch)
    merged = []
    for parts in alike.values():
        merged += parts if len(parts) <= MAX_SEPARATE_BATCHES else [_concatenate(parts)]
    return merged


def _concatenate(parts: list[RequestBatch]) -> RequestBatch:
    present = (name for name in COLUMNS if getattr(parts[0], name) is not None)
    columns: dict[str, Any] = {name: np.concatenate([getattr(part, name) for part in parts]) for name in present}
    columns["stack"] = tuple(
        OpenVisits(visits.step, np.concatenate([part.stack[depth].replica for part in parts]))
        for depth, visits in enumerate(parts[0].stack)
    )
    return dataclasses.replace(parts[0], **columns)


class ParallelJoin:
    """The requests of *batch* while they wait at the caller for enough responses from the parallel calls *group*.

    ``back_s`` (requests, calls) is when each response arrives: NaN while unknown, and inf if the call fails.
    """

    def __init__(self, batch: RequestBatch, group: ParallelCalls):
        self.batch, self.group = batch, group
        shape = (len(batch.at_s), len(group.members))
        self.back_s, self.excused_s = np.full(shape, np.nan), np.zeros(shape)
        self.cause = np.full(len(batch.at_s), UNKNOWN, np.int8)
        self.is_settled = np.zeros(len(batch.at_s), bool)

    def record_response(self, responses: RequestBatch) -> None:
        """Record that the *responses* of one branch reach the caller at their ``at_s``."""
        cells = responses.row, self.group.members.index(responses.branch)
        self.back_s[cells] = responses.at_s
        if responses.excused_s is not None:
            self.excused_s[cells] = responses.excused_s

    def record_failure(self, failed: RequestBatch, cause: int) -> None:
        """Record that one branch of the requests *failed* ends with *cause*."""
        self.back_s[failed.row, self.group.members.index(failed.branch)] = np.inf
        self.cause[failed.row] = cause

    def take_settled(self, until_s: float) -> tuple[RequestBatch, NDArray]:
        """Return the requests that need not wait any longer, each once, and their causes of failure or ``UNKNOWN``.

        All events before *until_s* must be recorded. A later response could still be overtaken by one that is not.
        """
        rows = np.flatnonzero(~self.is_settled)
        back_s = self.back_s[rows]
        deciding = np.argsort(back_s, axis=1, kind="stable")[:, self.group.required - 1]  # NaN sorts last
        is_settled = ~np.isnan(back_s).any(axis=1) | (self.back_s[rows, deciding] < until_s)
        rows, deciding = rows[is_settled], deciding[is_settled]
        self.is_settled[rows] = True
        at_s, excused_s = self.back_s[rows, deciding], self.excused_s[rows, deciding]
        settled = dataclasses.replace(self.batch.where(rows), left_s=at_s, at_s=at_s, excused_s=excused_s)
        return settled, np.where(at_s == np.inf, self.cause[rows], UNKNOWN)

    @property
    def is_done(self) -> bool:
        """Whether all requests are settled and no response is in flight."""
        return bool(self.is_settled.all() and not np.isnan(self.back_s).any())
