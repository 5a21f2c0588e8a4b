"""Choose nodes to add until the scheduler places every pod and the reserves are kept, and no more than that.

The search asks the scheduler, because sums of requests are not enough: pods have sizes and rules, and kube-scheduler
spreads them. The caller supplies the cluster as an ``Expansion``. For ``size`` that is the cluster as it runs today,
for ``forecast`` one month of a plan, and for a fix the failures that it must end. New nodes join it empty.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple, Protocol

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.buying.market import Counts, NodeMarket
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.packing.groups import Floats, Ints
from gxsim.analysis.fit.packing.mixes import Cut
from gxsim.kube.state import PENDING
from gxsim.loader.files.size_limits import MAX_NODES
from gxsim.model.spec.expectation import Expectation

OfferMask = NDArray[np.bool_]  # one entry per offer
PRECISION = 0.01  # of the node count, as a fraction of all nodes
SINGLE_SHAPE_TRIES = 3  # with the cheapest useful shape, before nodes of all useful shapes are added
MIN_TRIES, MAX_STALLED_TRIES = 6, 3  # More nodes do not help if the last few of so many tries changed nothing.

# Given a number of nodes that can go and one that is too many, it returns the number between them to try next.
StepChooser = Callable[[int, int], int]


def bisect(possible: int, too_many: int) -> int:
    """Halve the range, which takes the fewest trials."""
    return (possible + too_many) // 2


def gallop(possible: int, too_many: int, min_step: int = 1) -> int:
    """Double the reduction until it is too much, for a mix that is close to the smallest."""
    return min(bisect(possible, too_many), 2 * possible + min_step)


def approach_from_below(possible: int, too_many: int) -> int:
    """Prefer a mix that is probably too small, for a cluster that is checked thoroughly.

    Such a trial ends at its first shortage. To accept a mix takes every failure in all its orders, and ten to twenty
    times as long. For that ratio, a split at about an eighth of the range takes the least time.
    """
    return too_many - max(1, (too_many - possible) // 8)


class ReserveCut(NamedTuple):
    """A *cut* on the counts per offer that keeps a *reserve*. Its weights are the gain of one node of each offer.

    If it is about the failure of a new node, ``given`` has a 1 for that offer, and the cut binds only mixes with it.
    """

    reserve: Expectation
    cut: Cut
    given: Ints

    def is_violated_by(self, counts: Sequence[int] | Ints) -> bool:
        return bool((self.given <= counts).all()) and self.cut.is_violated_by(np.array(counts))


class Expansion(Protocol):
    """A cluster that can be tried out with any mix of new nodes."""

    def find_shortage(self, counts: Counts) -> PendingPods | None:
        """Schedule the cluster with the mix *counts*, and return pods that lack a node now or after a failure."""

    def is_ruled_out(self, counts: Counts) -> bool:
        """Return True if the mix *counts* is too small by a cheap test. False is inconclusive."""
        return False

    def select_offers(self, candidates: OfferMask, shortage: PendingPods | None) -> OfferMask:
        """Return those of the *candidates* to consider for the pods of *shortage*, or for a reserve if it is None."""
        return candidates


class NodeBuyer:
    """Finds a small mix from the *market* with which *cluster* has no shortage, and satisfies the *reserve_cuts*.

    *costs* has the cost of one node of each offer.

    Unless the search *is_exact*, it may keep a few nodes that the mix could do without, and takes far fewer trials. It
    assumes that only a node which a Pending pod can use helps that pod, and stops at the ``PRECISION`` of the whole
    cluster. Any mix that it returns has been scheduled and is enough.

    Attributes
    ----------
    best
        The last mix that was accepted, or None if none is enough.
    shortages
        The outcome of each mix that was scheduled.
    largest
        The largest mix that ``buy`` found too small.
    needs
        By offer, the first shortage for which ``buy`` considered it.
    """

    def __init__(
        self,
        cluster: Expansion,
        market: NodeMarket,
        costs: Floats,
        reserve_cuts: Sequence[ReserveCut] = (),
        *,
        is_exact: bool = True,
    ):
        self._cluster, self._market, self._costs, self._reserve_cuts = cluster, market, costs, reserve_cuts
        self._is_exact = is_exact
        self._shortage_cuts: list[Cut] = []  # each asks for more of the nodes that the pods of a shortage can use
        self.best: Counts | None = None
        self.largest: Counts | None = None
        self.shortages: dict[Counts, PendingPods | None] = {}
        self.needs: dict[int, PendingPods] = {}
        self._wrong_zone: set[int] = set()  # offers that some Pending pod could use only in another zone

    def buy(self, start: Counts) -> Counts | None:
        """Return a mix that is enough, searching from *start*. Return None if more nodes stop helping."""
        self._grow(self._add_for_reserves(start))
        if self.best is not None:
            self.balance()
            self._shrink()
            # The nodes that a zone needed for its own pods may also hold those for which the others were added.
            for offer in sorted(self._wrong_zone):
                self._shrink_shape([offer])
        return self.best

    def economise(self) -> None:
        """Try a few cheaper mixes than the best: each useful shape alone, and then in place of its dearest node.

        This is for callers that cannot afford the integer program of ``size``.
        """
        market, shortage = self._market, self.shortages.get(self._market.nothing)
        if self.best is None or shortage is None or len(market.shapes) == 1:
            return
        useful = self._cluster.select_offers(market.max_counts > 0, shortage)
        shapes = [[offer for offer in shape if useful[offer]] for shape in market.shapes]
        for offers in filter(None, shapes):
            affordable = math.ceil(self._cost(self.best) / self._costs[offers].max()) - 1
            self._try_cheaper(market.adjust(market.nothing, offers, min(affordable, len(shortage.pods))))
        for offers in filter(None, shapes):
            dearest = max(np.flatnonzero(self.best).tolist(), key=self._costs.__getitem__)
            self._try_cheaper(market.adjust(market.adjust(self.best, [dearest], -1), offers, 1))

    def _try_cheaper(self, counts: Counts) -> None:
        assert self.best is not None
        is_cheaper = self._cost(counts) < self._cost(self.best)
        if is_cheaper and not math.isclose(self._cost(counts), self._cost(self.best)) and self.is_enough(counts):
            self.reduce(counts)

    def _cost(self, counts: Counts) -> float:
        return float(self._costs @ counts)

    def reduce(self, counts: Counts, *, choose_step: StepChooser = bisect) -> Counts:
        """Return as few of the nodes *counts* as are enough. That all of them are enough is assumed."""
        self.best = counts
        self._shrink(choose_step)
        return self.best

    def trim(self, counts: Counts) -> Counts:
        """Do as ``reduce``, but for each offer by itself, so that the nodes which stay may all be in one zone.

        Few nodes can go as a rule, so the smallest reductions are tried first.
        """
        self.best = counts
        for offer in np.flatnonzero(counts).tolist():
            self._shrink_shape([offer], gallop)
        return self.best

    def find_shortage(self, counts: Counts) -> PendingPods | None:
        """Return the shortage with the mix *counts*, or None if all pods fit. Each mix is scheduled only once."""
        if counts not in self.shortages:
            self.shortages[counts] = self._cluster.find_shortage(counts)
        return self.shortages[counts]

    def may_suffice(self, counts: Counts) -> bool:
        """Return True if the mix *counts* keeps the reserves, and is not too small by a cheap test."""
        if any(cut.is_violated_by(np.array(counts)) for cut in self._shortage_cuts):
            return False
        return not (self._find_violated_cut(counts) or self._cluster.is_ruled_out(counts))

    def is_enough(self, counts: Counts) -> bool:
        """Return True if the mix *counts* keeps the reserves, and the scheduler places every pod on it."""
        if counts in self.shortages:
            return self.shortages[counts] is None and not self._find_violated_cut(counts)
        return self.may_suffice(counts) and self.find_shortage(counts) is None

    def balance(self) -> None:
        """Spread the best mix evenly over the zones, unless pods then do not fit."""
        if self.best is not None and self.is_enough(even := self.spread_over_zones(self.best)):
            self.best = even

    def spread_over_zones(self, counts: Counts) -> Counts:
        """Return *counts* with the nodes of each shape and price spread as evenly as possible over its zones."""
        market = self._market
        alike = defaultdict[tuple[int, float], list[int]](list)
        for shape, offers in enumerate(market.shapes):
            for offer in offers:
                alike[shape, self._costs[offer]].append(offer)
        for group in alike.values():
            nodes = sum(counts[offer] for offer in group)
            even = market.adjust(market.adjust(counts, group, -nodes), group, nodes)
            old_sizes = sorted(market.count_in_zone(offer, counts) for offer in group)
            new_sizes = sorted(market.count_in_zone(offer, even) for offer in group)
            if new_sizes != old_sizes:
                counts = even
        return counts

    # ---- adding nodes

    def _find_violated_cut(self, counts: Counts) -> ReserveCut | None:
        return next((cut for cut in self._reserve_cuts if cut.is_violated_by(counts)), None)

    def _add_for_reserves(self, counts: Counts) -> Counts:
        """Add nodes to *counts* until the reserves are kept, or no offer is left. This is arithmetic only."""
        while violated := self._find_violated_cut(counts):
            gains = violated.cut.weights
            useful = self._cluster.select_offers((gains > 0) & (self._market.max_counts > counts), None)
            if not useful.any():
                break
            counts = self._market.add_cheapest(counts, useful, self._costs / np.where(useful, gains, 1))
        return counts

    def _grow(self, counts: Counts) -> None:
        """Add nodes to *counts* until the Pending pods fit, or more nodes stop helping.

        If the same offers are needed again and again, ever more of their nodes are added at once.
        """
        market = self._market
        if not market.present + sum(counts):
            return
        tries_by_offers = defaultdict[bytes, list[tuple[str, int]]](list)
        while shortage := self.find_shortage(counts):
            self.largest = counts
            is_surviving = np.array([not shortage.zone or offer.zone != shortage.zone for offer in market.offers], bool)
            useful = self._cluster.select_offers((market.max_counts > counts) & is_surviving, shortage)
            self.needs = dict.fromkeys(np.flatnonzero(useful).tolist(), shortage) | self.needs
            for offers in market.shapes:
                if not shortage.zone and useful[list(offers)].any():
                    self._wrong_zone.update(offer for offer in offers if not useful[offer])
            tries = tries_by_offers[useful.tobytes()]
            has_helped = bool(tries) and len(shortage.pods) < tries[-1][1]
            tries.append((shortage.workload, len(shortage.pods)))
            is_stalled = len(tries) >= MIN_TRIES and len(set(tries[-MAX_STALLED_TRIES:])) == 1
            if not useful.any() or is_stalled or sum(counts) >= MAX_NODES:
                return
            if not self._is_exact:
                self._shortage_cuts.append(Cut(useful.astype(float), float(useful @ counts) + 1))
            estimates = self._estimate_nodes(shortage) * 2 ** max(0, len(tries) - 2)
            needed = np.minimum(estimates, market.max_counts - counts) * useful
            # Each further shape takes trials to remove again.
            if len(tries) <= SINGLE_SHAPE_TRIES or has_helped or not self._is_exact:
                counts = market.add_cheapest(counts, useful, needed * self._costs, needed)
            else:
                counts = tuple((needed + counts).tolist())
        self.best = counts

    def _estimate_nodes(self, shortage: PendingPods) -> Ints:
        """Estimate, for each offer, how many of its nodes would hold the Pending pods."""
        free = self._measure_free(shortage)
        nodes = np.maximum(_count_filled_nodes(shortage, free), _estimate_from_load(shortage, free))
        nodes = np.minimum(nodes, len(shortage.pods))
        return np.asarray(np.maximum(nodes, _min_step(int(shortage.state.node_exists.sum()))), np.int64)

    def _measure_free(self, shortage: PendingPods) -> Ints:
        """Return what a new node has free of the resources in the state of *shortage*, by offer."""
        return np.maximum(self._market.free[:, : shortage.state.allocatable.shape[1]], 1)

    # ---- taking nodes back

    def _shrink(self, choose_step: StepChooser = bisect) -> None:
        """Remove as many nodes from the best mix as possible, the most expensive shape first."""
        for offers in sorted(self._market.shapes, key=lambda offers: -self._costs[list(offers)].max()):
            self._shrink_shape(offers, choose_step)

    def _shrink_shape(self, offers: Sequence[int], choose_step: StepChooser = bisect) -> None:
        """Search for the number of nodes of *offers* that the best mix can do without.

        In a large cluster, small reductions are tried first, because ``_grow`` is already close.
        """
        start = self.best
        assert start is not None
        possible, too_many = 0, sum(start[offer] for offer in offers) + 1
        for counts in self.shortages:
            fewer = sum(start) - sum(counts)
            if 0 < fewer < too_many and self.shortages.get(self._market.adjust(start, offers, -fewer)):
                too_many = fewer
        min_step = _min_step(sum(start) if self._is_exact else self._market.present + sum(start))
        if min_step > 1 and choose_step is not approach_from_below:
            choose_step = partial(gallop, min_step=min_step)
        while too_many - possible > min_step:
            fewer = choose_step(possible, too_many)
            counts = self._market.adjust(start, offers, -fewer)
            if self.is_enough(counts):
                possible, self.best = fewer, counts
            else:
                too_many = max(possible + 1, fewer - self._count_hopeless_nodes(counts))

    def _count_hopeless_nodes(self, counts: Counts) -> int:
        """Return how many nodes the mix *counts* could gain and still be too small for the sum of its Pending pods."""
        shortage = self.shortages.get(counts)
        if self._is_exact or shortage is None:
            return 0
        nodes = _count_filled_nodes(shortage, self._measure_free(shortage))[self._market.max_counts > 0]
        return max(0, int(nodes.min()) - 1)


def _min_step(nodes: int) -> int:
    """Return the smallest change in node count that is worth trying in a cluster of *nodes* nodes."""
    return max(1, int(PRECISION * nodes))


def _count_filled_nodes(shortage: PendingPods, free: Ints) -> Floats:
    """Count, for each offer, the nodes that the Pending pods would fill. *free* has shape (offers, resources)."""
    return np.asarray(np.ceil(shortage.state.requests_of(shortage.pods).sum(axis=0) / free).max(axis=1), float)


def _estimate_from_load(shortage: PendingPods, free: Ints) -> Floats:
    """Estimate, for each offer, how many nodes keep the load at the level where the first pod did not fit.

    *free* has shape (offers, resources). The scheduler fills nodes evenly, so the first pod fails at about the same
    load for any number of nodes.
    """
    state, first = shortage.state, min(shortage.pods)
    if shortage.lost:
        return np.zeros(len(free))
    pods = np.array([pod for pod in np.flatnonzero(state.pod_active).tolist() if not belongs_to_node(state, pod)], int)
    requests = state.requests_of(pods).astype(float)
    placed_before = requests[pods < first].sum(axis=0)
    if not placed_before.any():
        return np.zeros(len(free))
    bound = requests[state.pod_node[pods] != PENDING].sum(axis=0)
    daemons = state.requested[state.node_exists].sum(axis=0) - bound
    capacity = state.allocatable[state.node_exists].sum(axis=0, dtype=float) - daemons
    fullest = (placed_before / np.maximum(capacity, 1)).argmax()
    lacking = capacity[fullest] * (requests[:, fullest].sum() / placed_before[fullest] - 1)
    return np.asarray(np.rint(lacking / free[:, fullest]), float)
