"""Bring requests from users to the first step: pick their path and entry node, and apply the edge's rate limit."""

from collections.abc import Iterator, Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.traffic.topology.routes import USER, Plan
from gxsim.traffic.vectorized.arrivals import Sent, Source
from gxsim.traffic.vectorized.batches import Batch
from gxsim.traffic.vectorized.network_delays import Ways
from gxsim.traffic.vectorized.tally import Tally
from gxsim.util.kernels.keyed import uniforms


class Entry:
    """Turns the requests of all populations into batches by route."""

    def __init__(self, plan: Plan, sources: Sequence[Source], ways: Ways, salt: int, slot_edges_s: NDArray):
        self.plan, self.sources, self.ways, self.salt = plan, sources, ways, salt
        self.slot_edges_s = slot_edges_s
        self.slots = len(slot_edges_s) - 1
        self.shares = np.cumsum([route.path.share for route in plan.routes])
        edges = [plan.stops[route.stops[0]].edge for route in plan.routes]
        self.limits = {edge.name: edge for edge in edges if edge is not None and edge.rate_limit}
        self.limited = {name: np.array([edge is limit for edge in edges]) for name, limit in self.limits.items()}

    def requests(self, until_s: float, tally: Tally) -> Iterator[tuple[Batch, NDArray]]:
        """Yield a batch per population and route of what is sent before *until_s*, with its rate-limit pass mask."""
        for population, source in enumerate(self.sources):
            yield from self._sent(population, source, source.send(min(until_s, float(self.slot_edges_s[-1]))), tally)

    def _sent(self, population: int, source: Source, sent: Sent, tally: Tally) -> Iterator[tuple[Batch, NDArray]]:
        """Count the *sent* requests of one population, and yield a batch and its admitted mask for each route."""
        key = self._keys(sent.times_s, population)
        route_index = self._choice(sent.ident)
        tally.begin(route_index * tally.keys + key)
        needs_client = bool(self.limits) or len(source.answers[0]) > 1
        client = source.client(sent.ident) if needs_client else np.zeros(len(key), np.int64)
        node = source.node(sent, client, route_index)
        reached_s = self.ways.from_users(population, node, sent.times_s, route_index, sent.ident)
        passes, held_s = self._through_limits(
            source, route_index, client, node, reached_s, may_overtake=bool(self.ways.hops)
        )
        tally.attempt(key)
        order = np.argsort(route_index.astype(np.int16), kind="stable")  # numpy uses radix sort for 16-bit integers
        ends = np.cumsum(np.bincount(route_index, minlength=len(self.shares)))
        for route, rows in enumerate(np.split(order, ends[:-1])):
            batch = Batch(
                route=route,
                step=USER,
                here=USER,
                born_s=sent.times_s[rows],
                left_s=sent.times_s[rows],
                at_s=reached_s[rows] + held_s[rows],
                key=key[rows],
                entry=node[rows],
                replica=node[rows],
                ident=sent.ident[rows],
                trail=(),
            )
            yield batch, passes[rows]

    def _keys(self, times_s: NDArray, population: int) -> NDArray:
        """Return the counter key of each request, from its population and the slot of its sorted send time."""
        cuts = self.slot_edges_s[1:-1]
        ends = np.searchsorted(times_s, cuts)
        slot = np.repeat(np.arange(self.slots), np.diff([0, *ends, len(times_s)]))
        return slot + population * self.slots

    def _choice(self, ident: NDArray) -> NDArray:
        """Draw the route index of each request ID according to the shares of the paths."""
        drawn = uniforms(self.salt, ident) * self.shares[-1]
        return np.searchsorted(self.shares[:-1], drawn, side="right")

    def _through_limits(
        self,
        source: Source,
        route_index: NDArray,
        client: NDArray,
        node: NDArray,
        reached_s: NDArray,
        *,
        may_overtake: bool,
    ) -> tuple[NDArray, NDArray]:
        """Return whether the rate limit of its route's edge admits each request, and its delay in seconds.

        *may_overtake* means that network faults can reorder the requests, so *reached_s* has to be sorted.
        """
        passes, held_s = np.ones(len(route_index), bool), np.zeros(len(route_index))
        for name, edge in self.limits.items():
            arrives = ~self.plan.node_down(node, reached_s) & (reached_s < np.inf)
            rows = np.flatnonzero(self.limited[name][route_index] & arrives)
            if may_overtake:
                rows = rows[np.argsort(reached_s[rows], kind="stable")]
            passes[rows], held_s[rows] = source.limited(edge, client[rows], node[rows], reached_s[rows])
        return passes, held_s
