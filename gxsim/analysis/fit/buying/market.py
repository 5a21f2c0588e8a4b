"""Describe the offers as numbers: what a new node adds, to which pool and zone, and how many can be had."""

from collections import Counter
from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import compress

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.buying.offers import Offer
from gxsim.analysis.fit.packing.groups import Floats, Ints
from gxsim.errors import ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.loader.control_plane.nodes import has_control_plane_label
from gxsim.loader.node_pools.membership import name_pools, round_shape
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.prices import Price, checked_price, monthly_cost
from gxsim.model.k8s.node import Node, zone_of

Counts = tuple[int, ...]  # number of nodes per offer
TIE_BREAK = 1e-4  # of the highest cost


def price_nodes(nodes: Sequence[Node]) -> tuple[Floats, list[Price]]:
    """Return the hourly cost of each of *nodes*, and their prices.

    If the prices cannot be compared, each node costs 1 and there are no prices, so that the count is minimised.
    """
    prices = [*map(checked_price, nodes)]
    known = [price for price in prices if price]
    if monthly_cost(prices) is not None and any(price.per_hour for price in known):
        return np.array([price.per_hour for price in known]), known
    return np.ones(len(nodes)), []


def weigh_nodes(nodes: Sequence[Node]) -> Floats:
    """Return the costs of *nodes*, changed just enough to break ties as ``size`` does.

    Among mixes of equal price, that with the fewest nodes wins. Without prices, the smaller nodes win.
    """
    try:
        costs, prices = price_nodes(nodes)
    except ScenarioError:  # A fix needs no prices; the commands that show them report the error.
        costs, prices = np.ones(len(nodes)), []
    if prices:
        return np.asarray(costs + TIE_BREAK * costs.max(), float)
    cpu_milli = np.array([node.allocatable.get("cpu", 0) for node in nodes])
    return np.asarray(costs + TIE_BREAK * cpu_milli / max(cpu_milli.max(), 1), float)


@dataclass(frozen=True)
class NodeMarket:
    """The ``offers`` for a cluster, of which up to ``max_counts`` nodes can be added.

    ``probe`` has the existing nodes, followed by one node of each offer with its DaemonSet pods.
    """

    offers: Sequence[Offer]
    probe: ClusterState
    max_counts: Ints

    @property
    def present(self) -> int:
        """The number of existing nodes."""
        return len(self.probe.nodes) - len(self.offers)

    @property
    def nothing(self) -> Counts:
        """The mix without any new node."""
        return (0,) * len(self.offers)

    @cached_property
    def free(self) -> Ints:
        """The free capacity of a new node, with shape (offers, resources)."""
        return self.probe.allocatable[self.present :] - self.probe.requested[self.present :]

    @cached_property
    def pool_names(self) -> list[str]:
        """The pool of each node of ``probe``."""
        return name_pools(self.probe.nodes, self.probe.cluster)

    @cached_property
    def shapes(self) -> list[tuple[int, ...]]:
        """The offers, grouped into those that are the same shape in different zones.

        The copy of a control-plane node joins the workers of its shape only if its pool and zone offer no worker.
        Otherwise, spreading new workers over the zones would add control-plane nodes.
        """
        groups: dict[Hashable, list[int]] = {}
        sites = [*zip(self.pool_names[self.present :], (offer.zone for offer in self.offers), strict=True)]
        is_worker = [not has_control_plane_label(offer.node.labels) for offer in self.offers]
        worker_sites = set(compress(sites, is_worker))
        for index, offer in enumerate(self.offers):
            key: Hashable = offer.label
            if offer.like:
                is_apart = not is_worker[index] and sites[index] in worker_sites
                key = sites[index][0], round_shape(offer.node), machine_type_of(offer.node.labels), is_apart
            groups.setdefault(key, []).append(index)
        return [tuple(group) for group in groups.values()]

    def find_same_shape(self, offer: int) -> tuple[int, ...]:
        """Return the offers with the same shape as *offer*, in any zone."""
        return next(group for group in self.shapes if offer in group)

    def count_in_zone(self, offer: int, counts: Sequence[int]) -> int:
        """Count the new nodes of *offer* in *counts*, and the existing ones in its pool and zone."""
        return self._zone_sizes[offer] + counts[offer]

    def add_cheapest(
        self, counts: Counts, useful: NDArray[np.bool_], costs: Floats, needed: Ints | None = None
    ) -> Counts:
        """Return *counts* with further nodes of the cheapest *useful* shape, in the zones that have the fewest.

        For each offer, *needed* is the number of its nodes that it would take, by default one, and *costs* their cost.
        """
        cheapest = min(np.flatnonzero(useful).tolist(), key=costs.__getitem__)
        offers = [offer for offer in self.find_same_shape(cheapest) if useful[offer]]
        return self.adjust(counts, offers, 1 if needed is None else int(needed[cheapest]))

    def adjust(self, counts: Counts, offers: Sequence[int], delta: int) -> Counts:
        """Return *counts* with *delta* nodes added to *offers* (removed if negative), keeping their zones even."""
        adjusted = list(counts)

        def zone_size(offer: int) -> int:
            return self.count_in_zone(offer, adjusted)

        for _ in range(delta):
            if open_offers := [offer for offer in offers if adjusted[offer] < self.max_counts[offer]]:
                adjusted[min(open_offers, key=zone_size)] += 1
        for _ in range(-delta):
            if used_offers := [offer for offer in reversed(offers) if adjusted[offer]]:
                adjusted[max(used_offers, key=zone_size)] -= 1
        return tuple(adjusted)

    @cached_property
    def _zone_sizes(self) -> list[int]:
        sites = list(zip(self.pool_names, map(zone_of, self.probe.nodes), strict=True))
        existing = Counter(compress(sites[: self.present], self.probe.node_exists))
        return [existing[site] for site in sites[self.present :]]
