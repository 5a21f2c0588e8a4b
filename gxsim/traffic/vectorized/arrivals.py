"""Generate user requests: their send times, client addresses and entry nodes, and apply the edge's rate limit."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.timeline import Timeline
from gxsim.model.spec.rates import profile_changes_s, rate_change_times_s, request_rates, trace_request_times_s
from gxsim.model.spec.users import Edge, Population
from gxsim.traffic.topology.dns import entry_node_changes, resolve_cached
from gxsim.traffic.topology.load_balancers import SPREAD_DRAW, find_load_balancer, pick_entry_nodes, route_spreads
from gxsim.traffic.topology.routes import TrafficPlan
from gxsim.util.kernels.keyed import draw_salt, uniforms
from gxsim.util.kernels.ratelimit import LimitZone, RateLimit, limit_requests
from gxsim.util.kernels.uptime import within
from gxsim.util.rng import Streams

REQUESTS_PER_BLOCK = 16_384  # about so many are drawn together; blocks do not depend on how time is chunked
ATTEMPT_BITS = 4  # low bits of a request ID that count the user's earlier attempts


@dataclass(frozen=True, slots=True)
class SentRequests:
    """The sorted send times of some requests, and their IDs (``ident``), which seed all their random draws."""

    times_s: NDArray
    ident: NDArray


class RequestSource:
    """The requests of one population: a Poisson process that follows its profile, or the times of a trace.

    Client addresses can have skewed rates. Drawn requests are kept until ``discard_before``, so an interval can be read
    again. Those in the (gaps, 2) intervals *gaps_s* are left out, which does not change the others.
    """

    def __init__(
        self,
        plan: TrafficPlan,
        timeline: Timeline,
        population: int,
        clock_s: float,
        streams: Streams,
        gaps_s: NDArray | None = None,
    ):
        self.population: Population = plan.model.populations[population]
        self.number, self.populations = population, len(plan.model.populations)
        self.answers = entry_node_changes(plan, population)
        self.spreads = () if self.population.edge else route_spreads(plan)
        self.clock_s, self.gaps_s = clock_s, gaps_s
        name = f"traffic/users/{self.population.name}"
        self.rng = streams.take(name)
        self.salt = draw_salt(streams.take(f"{name}/clients"))
        caches = streams.take(f"{name}/caches")
        self.phases = caches.random(self.population.clients)
        dns = None if find_load_balancer(plan, population) else plan.model.dns  # a load balancer has a stable IP
        self.ttl_s = np.full(self.population.clients, dns.ttl_s if dns else 0.0)
        if dns is not None and dns.overstaying:
            self.ttl_s[caches.random(self.population.clients) < dns.overstaying] = max(dns.ttl_s, dns.overstay_s)
        weights = np.arange(1, self.population.clients + 1) ** -self.population.skew
        self.client_shares = np.cumsum(weights / weights.sum())
        self.zones: dict[str, LimitZone] = {}
        self.drawn = SentRequests(np.empty(0), np.empty(0, np.int64))
        self.count = 0  # requests drawn so far
        self.edges = rate_change_times_s(self.population)
        self.block = 0

    def requests_before(self, until_s: float) -> SentRequests:
        """Return the requests that are sent before *until_s* and have not been discarded."""
        if self.population.trace is not None and not self.population.trace.rates:
            if self.block == 0:
                self._append(trace_request_times_s(self.population))
                self.block = 1
        else:
            blocks = []
            while self._block_start_s(self.block) < until_s:
                blocks.append(self._draw(self._block_start_s(self.block), self._block_start_s(self.block + 1)))
                self.block += 1
            if blocks:
                self._append(np.concatenate(blocks))
        upto = int(np.searchsorted(self.drawn.times_s, until_s))
        return SentRequests(self.drawn.times_s[:upto], self.drawn.ident[:upto])

    def discard_before(self, until_s: float) -> None:
        """Discard the requests that are sent before *until_s*."""
        upto = int(np.searchsorted(self.drawn.times_s, until_s))
        self.drawn = SentRequests(self.drawn.times_s[upto:], self.drawn.ident[upto:])

    def pick_clients(self, ident: NDArray) -> NDArray:
        """Return the client index of each request ID. All attempts of a request come from the same client."""
        drawn = uniforms(self.salt, (ident >> ATTEMPT_BITS) << ATTEMPT_BITS)
        if self.population.skew == 0:
            return (drawn * self.population.clients).astype(np.int64)
        return np.searchsorted(self.client_shares, drawn, side="right").clip(max=self.population.clients - 1)

    def entry_nodes(self, sent: SentRequests, client: NDArray, route: NDArray) -> NDArray:
        """Return the entry node of each request, as chosen by its client's DNS cache or its route's load balancer."""
        times_s = sent.times_s
        if self.spreads:
            return pick_entry_nodes(self.spreads, route, times_s, uniforms(self.salt, sent.ident, SPREAD_DRAW))
        if len(self.answers[0]) == 1:
            return np.full(len(times_s), self.answers[1][0])
        return resolve_cached(*self.answers, times_s, self.phases[client], self.ttl_s[client])

    def apply_rate_limit(
        self, edge: Edge, client: NDArray, node: NDArray, reached_s: NDArray
    ) -> tuple[NDArray, NDArray]:
        """Return whether the rate limit of the proxy *edge* admits each request, and by how many seconds it delays
        each.

        The arrays give each request's *client*, entry *node* and arrival time. Each host of the proxy keeps its own
        nginx zone. Requests from one client to one host must be in order of time.
        """
        if edge.rate_limit is None:
            return np.ones(len(reached_s), bool), np.zeros(len(reached_s))
        if edge.name not in self.zones:
            self.zones[edge.name] = LimitZone.empty((int(max(self.answers[1])) + 1) * self.population.clients)
        limit = RateLimit(rate_milli=max(1, round(1000 * edge.rate_limit)), burst=edge.burst, delay=edge.delay)
        keys = node * self.population.clients + client
        limited = limit_requests(limit, (reached_s * 1000).astype(np.int64), keys, self.zones[edge.name])
        return limited.accepted, limited.delay_ms / 1000

    def _block_start_s(self, block: int) -> float:
        return block * REQUESTS_PER_BLOCK / max(self.population.rate, 1.0)

    def _append(self, times_s: NDArray) -> None:
        """Append requests sent at *times_s*, with IDs that are unique across populations."""
        number = (np.arange(len(times_s)) + self.count) * self.populations + self.number
        self.count += len(times_s)
        if self.gaps_s is not None:
            is_sent = ~within(times_s, self.gaps_s)
            times_s, number = times_s[is_sent], number[is_sent]
        self.drawn = SentRequests(
            np.concatenate([self.drawn.times_s, times_s]), np.concatenate([self.drawn.ident, number << ATTEMPT_BITS])
        )

    def _draw(self, begin_s: float, end_s: float) -> NDArray:
        """Draw the sorted send times from *begin_s* to *end_s*, by thinning a Poisson process at the peak rate."""
        inside = self.edges[(self.edges > begin_s) & (self.edges < end_s)]
        profile_steps = profile_changes_s(self.population, self.clock_s, begin_s, end_s)
        peak = float(
            request_rates(self.population, np.concatenate([[begin_s], inside, profile_steps]), self.clock_s).max()
        )
        count = int(self.rng.poisson(peak * (end_s - begin_s)))
        times_s = np.sort(self.rng.random(count)) * (end_s - begin_s) + begin_s
        if len(self.edges) or self.population.profile:
            times_s = times_s[self.rng.random(count) * peak < request_rates(self.population, times_s, self.clock_s)]
        return times_s
