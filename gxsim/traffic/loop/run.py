"""Drive the event loop from Python: feed it requests in chunks, and collect its counts."""

import math
from collections.abc import Callable, Sequence
from functools import partial

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.model.base.input_limits import RAISE_LIMIT_HINT
from gxsim.traffic.loop import events
from gxsim.traffic.loop.build import NO_FLOATS, NO_INTS, build_world
from gxsim.traffic.loop.structs import IN_FLIGHT, WRITTEN
from gxsim.traffic.topology.routes import TrafficPlan
from gxsim.traffic.vectorized.arrivals import RequestSource
from gxsim.traffic.vectorized.tally import SERVICE, VISITS, WAIT, RequestCounts
from gxsim.util.rng import Streams


class EventLoopEngine:
    """Simulates a plan with feedback, with the interface of ``VectorizedEngine``. Use ``with`` to free its memory.

    If *compiled* is False, Python runs the same functions with the same result, about a hundred times more slowly.
    """

    def __init__(
        self,
        plan: TrafficPlan,
        sources: Sequence[RequestSource],
        streams: Streams,
        slot_edges_s: NDArray,
        *,
        keep_writes: bool = False,
        compiled: bool = True,
    ):
        self.plan, self.sources = plan, sources
        self.tally = RequestCounts(plan, len(sources), slot_edges_s)
        self.written_s: dict[str, list[NDArray]] | None = {} if keep_writes else None
        self.world = build_world(plan, sources, streams, self.tally, keep_writes=keep_writes)
        self.route_salt = self.world.route_salt
        self._run: Callable[[int, NDArray, NDArray, float], int] = partial(events.run, self.world)
        if compiled:
            from gxsim.traffic.loop.compiled import compiled_run  # numba takes half a second to import

            self._run = compiled_run(self.world)

    def __enter__(self) -> EventLoopEngine:
        self._run(events.BEGIN, NO_FLOATS, NO_INTS, 0.0)
        return self

    def __exit__(self, *_: object) -> None:
        self._run(events.END, NO_FLOATS, NO_INTS, 0.0)

    def advance(self, until_s: float) -> None:
        """Send the requests that start before *until_s*, and process all events before then.

        Raise ScenarioError if a queue outgrows the memory limit.
        """
        sent = [source.requests_before(min(until_s, float(self.tally.edges_s[-1]))) for source in self.sources]
        times_s, idents = (
            np.concatenate([requests.times_s for requests in sent]),
            np.concatenate([requests.ident for requests in sent]),
        )
        order = np.argsort(times_s, kind="stable")
        times_s, idents = times_s[order], idents[order]
        for source in self.sources:
            source.discard_before(until_s)
        while (count := self._run(events.ADVANCE, times_s, idents, until_s)) != events.REACHED:
            times_s, idents = times_s[count:], idents[count:]
            self._drain_writes()
            if self.world.counts[IN_FLIGHT] > self.world.most_calls:
                raise ScenarioError("model", self._overflow_message())
        self._drain_writes()

    def finish(self) -> RequestCounts:
        """Serve the remaining requests, check the invariants and return the counts."""
        self.advance(math.inf)
        tally, slots = self.tally, len(self.tally.edges_s) - 1
        for stop_index, moved_s in enumerate(tally.moved_s):  # convert work by completion slot into a correction
            by_request_s = (
                tally.held_s[tally.held[stop_index]]
                if stop_index in tally.held
                else tally.replicas[stop_index][SERVICE]
            )
            moved_s[:, :slots] -= by_request_s.reshape(len(moved_s), len(self.sources), slots).sum(axis=1)
        tally.check(self.plan)
        return tally

    def _drain_writes(self) -> None:
        """Move the completed writes from the loop's buffer to ``written_s``."""
        world, count = self.world, int(self.world.counts[WRITTEN])
        if self.written_s is not None:
            for route in np.unique(world.written_by[:count]).tolist():
                written_s = world.written_s[:count][world.written_by[:count] == route]
                self.written_s.setdefault(self.plan.routes[route].path.steps[-1], []).append(written_s)
        world.counts[WRITTEN] = 0

    def _overflow_message(self) -> str:
        """Describe the step with the longest mean wait as the one whose queue grows without bound."""
        waits_s = [sums[WAIT].sum() / max(sums[VISITS].sum(), 1) for sums in self.tally.replicas]
        return (
            f"the queue at {self.plan.stops[int(np.argmax(waits_s))].name} grows without bound, and more than "
            f"{self.world.most_calls:,} calls are in flight; limit it with places or poolTimeout, or shorten the "
            f"horizon{RAISE_LIMIT_HINT}"
        )
