"""Bring requests from users to the first step: pick their path and entry node, and apply the edge's rate limit."""

from collections.abc import Iterator, Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.traffic.topology.routes import USER, TrafficPlan
from gxsim.traffic.vectorized.arrivals import RequestSource, SentRequests
from gxsim.traffic.vectorized.batches import RequestBatch
from gxsim.traffic.vectorized.network_delays import NetworkDelays
from gxsim.traffic.vectorized.tally import RequestCounts
from gxsim.util.kernels.keyed import uniforms


def pick_routes(salt: int, shares: NDArray, ident: NDArray) -> NDArray:
    """Draw the route index of each request ID according to the cumulative *shares* of the paths."""
    return np.searchsorted(shares[:-1], uniforms(salt, ident) * shares[-1], side="right")


class RequestIntake:
    """Turns the requests of all populations into batches by route."""

    def __init__(
        self, plan: TrafficPlan, sources: Sequence[RequestSource], ways: NetworkDelays, salt: int, slot_edges_s: NDArray
    ):
        self.plan, self.sources, self.ways, self.salt = plan, sources, ways, salt
        self.slot_edges_s = slot_edges_s
        self.slots = len(slot_edges_s) - 1
        self.shares = np.cumsum([route.path.share for route in plan.routes])
        edges = [plan.stops[route.stops[0]].edge for route in plan.routes]
        self.limits = {edge.name: edge for edge in edges if edge is not None and edge.rate_limit}
        self.limited = {name: np.array([edge is limit for edge in edges]) for name, limit in self.limits.items()}

    def batches_before(self, until_s: float, tally: RequestCounts) -> Iterator[tuple[RequestBatch, NDArray]]:
        """Count the requests sent before *until_s* in *tally*, and yield them as one batch per population and path.

        Each batch comes with a mask of the requests that pass the rate limit.
        """
        for population, source in enumerate(self.sources):
            yield from self._batches_by_route(
                population, source, source.requests_before(min(until_s, float(self.slot_edges_s[-1]))), tally
            )

    def _batches_by_route(
        self, population: int, source: RequestSource, sent: SentRequests, tally: RequestCounts
    ) -> Iterator[tuple[RequestBatch, NDArray]]:
        """Count the *sent* requests of one population.

        Yield a batch per path, and a mask of those passing its rate limit.
        """
        key = self._count_keys(sent.times_s, population)
        route_index = pick_routes(self.salt, self.shares, sent.ident)
        tally.count_sent(route_index * tally.keys + key)
        needs_client = bool(self.limits) or len(source.answers[0]) > 1
        client = source.pick_clients(sent.ident) if needs_client else np.zeros(len(key), np.int64)
        node = source.entry_nodes(sent, client, route_index)
        reached_s = self.ways.from_users(population, node, sent.times_s, route_index, sent.ident)
        passes, held_s = self._apply_rate_limits(
            source, route_index, client, node, reached_s, may_overtake=bool(self.ways.link_faults)
        )
        tally.count_attempts(key)
        order = np.argsort(route_index.astype(np.int16), kind="stable")  # numpy uses radix sort for 16-bit integers
        ends = np.cumsum(np.bincount(route_index, minlength=len(self.shares)))
        for route, rows in enumerate(np.split(order, ends[:-1])):
            batch = RequestBatch(
                route=route,
                step=USER,
                born_s=sent.times_s[rows],
                left_s=sent.times_s[rows],
                at_s=reached_s[rows] + held_s[rows],
                key=key[rows],
                entry=node[rows],
                ident=sent.ident[rows],
            )
            yield batch, passes[rows]

    def _count_keys(self, times_s: NDArray, population: int) -> NDArray:
        """Return the counter index of each request, from its *population* and the reporting interval of its send time.

        *times_s* must be sorted.
        """
        cuts = self.slot_edges_s[1:-1]
        ends = np.searchsorted(times_s, cuts)
        slot = np.repeat(np.arange(self.slots), np.diff([0, *ends, len(times_s)]))
        return slot + population * self.slots

    def _apply_rate_limits(
        self,
        source: RequestSource,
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
            arrives = ~self.plan.is_node_down(node, reached_s) & (reached_s < np.inf)
            rows = np.flatnonzero(self.limited[name][route_index] & arrives)
            if may_overtake:
                rows = rows[np.argsort(reached_s[rows], kind="stable")]
            passes[rows], held_s[rows] = source.apply_rate_limit(edge, client[rows], node[rows], reached_s[rows])
        return passes, held_s
