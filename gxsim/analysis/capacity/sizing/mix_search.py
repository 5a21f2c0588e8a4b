"""Find the cheapest additional nodes on which the scheduler places every pod, and the gap to the best packing.

An integer program gives a lower bound and a start, from which the ``NodeBuyer`` finds a mix that is enough. Cheaper
mixes are then tried or refuted. The best packing can be a tenth cheaper, but kube-scheduler leaves pods Pending on
those nodes, so it only measures what spreading costs.
"""

import math
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import islice

import numpy as np

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.capacity.sizing.repacking import (
    MAX_PACKINGS,
    extra_node_steps,
    find_resilient_packing,
    group_equivalent_nodes,
    unbind_movable_pods,
)
from gxsim.analysis.fit.buying.buyer import NodeBuyer, OfferMask, ReserveCut
from gxsim.analysis.fit.buying.market import Counts, NodeMarket
from gxsim.analysis.fit.buying.offers import Offers
from gxsim.analysis.fit.checker import FitChecker, find_shortage, reschedule_stranded_pods
from gxsim.analysis.fit.displaced_pods import NodeDisruption
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.packing.groups import Floats, Ints, PackingProblem, build_packing_problem
from gxsim.analysis.fit.packing.kinds import MAX_GREEDY_PODS, MixChecker
from gxsim.analysis.fit.packing.mixes import COST_TOLERANCE, TOLERANCE, Cut, MixSolver
from gxsim.analysis.fit.placement.place import Placed, place_case
from gxsim.analysis.fit.sampling import MAX_CHECKED_FAILURES, FailureTolerance, enumerate_failures
from gxsim.kube.state import CPU, ClusterState
from gxsim.util.progress import SIMULATE, step

# These limits keep a search over a few hundred pods within a second or two.
MAX_TRIAL_PODS = 2400  # pods times the cheaper mixes that are tried with the scheduler
MAX_MIXES = 12  # examined in order of cost


@dataclass(slots=True, kw_only=True)
class MixSearchResult:
    """The result of a ``MixSearch``.

    Attributes
    ----------
    scheduled, placed
        The cheapest mix found on which the scheduler places every pod, and the cluster with those nodes.
    packed
        A cheaper mix that only holds all pods if they are packed.
    bound
        A lower bound on the cost of any sufficient mix, or inf if none is sufficient.
    runner_up
        The next cheapest mix that does not contain all nodes of ``scheduled``.
    shortage, largest
        The pods that the scheduler leaves Pending on ``packed``, or else on ``largest``, the largest mix tried.
    avoided
        The violation that ``scheduled`` was enlarged to avoid, if any.
    empty_spares
        Those nodes of ``scheduled`` that must join a replaced pool after its pods have moved.
    """

    scheduled: Counts | None = None
    placed: Placed | None = None
    packed: Counts | None = None
    bound: float = 0.0
    runner_up: Counts | None = None
    shortage: PendingPods | None = None
    largest: Counts | None = None
    avoided: str = ""
    empty_spares: Counts = ()
    fits_no_node: bool = False  # whether the pods of the shortage do not even fit on an empty node
    is_interrupted: bool = False


class _CaseExpansion:
    """Adds each mix to the Case of *offers*. *kinds* has the existing nodes first, in *existing_counts*.

    A mix must survive the failures of its largest nodes, and the ``further_failures``.
    """

    def __init__(self, offers: Offers, kinds: MixChecker, existing_counts: Sequence[int], ignored: Collection[str]):
        self._offers, self._ignored = offers, ignored
        self._kinds, self._existing_counts = kinds, existing_counts
        self.placed: dict[Counts, Placed] = {}  # only mixes without a shortage
        self.further_failures: Sequence[tuple[Nodes, str]] = ()

    def find_shortage(self, counts: Counts) -> PendingPods | None:
        placed = place_case(self._offers.case(counts))
        state = reschedule_stranded_pods(placed.state, placed.case.profile)
        shortage = find_shortage(state, placed.case.profile, self._kinds.survive, self._ignored)
        if not shortage and self.further_failures:
            checker = FitChecker(state, placed.case.profile, NodeDisruption.DRAIN)
            shortage = next(checker.find_shortages(self.further_failures, self._ignored), None)
        if not shortage:
            self.placed[counts] = placed
        return shortage

    def is_ruled_out(self, counts: Counts) -> bool:
        return self._kinds.is_ruled_out(np.array([*self._existing_counts, *counts], np.int64))

    def select_offers(self, candidates: OfferMask, shortage: PendingPods | None) -> OfferMask:
        if shortage is None:
            return candidates
        is_allowed = self._kinds.allowed_for(shortage.state.pod_key(shortage.pods[0]))
        return candidates & is_allowed[len(self._existing_counts) :]


class MixSearch:
    """Searches for the cheapest node counts of *offers*, given the cost of one node of each.

    *probe* is the packing problem with one node of each offer, and *market* describes those. Pods in *ignored* may stay
    Pending. Every mix satisfies the *reserve_cuts*. Nothing is scheduled unless a mix may cost less than *max_cost*.
    If the existing nodes have a *shortage*, the mix without any node is never chosen.
    """

    def __init__(
        self,
        offers: Offers,
        probe: PackingProblem,
        market: NodeMarket,
        *,
        costs: Floats,
        survive: FailureTolerance,
        ignored: Collection[str],
        reserve_cuts: Sequence[ReserveCut] = (),
        max_cost: float = math.inf,
        shortage: PendingPods | None = None,
    ):
        self.offers, self.costs, self.survive, self.ignored = offers, costs, survive, ignored
        self._max_cost, self._probe_state = max_cost, probe.state
        self._present = group_equivalent_nodes(probe, range(offers.present))
        new_nodes = range(offers.present, len(probe.free))
        self._kinds = MixChecker(probe, [*(nodes[0] for nodes in self._present), *new_nodes], survive)
        self._existing_counts = [len(nodes) for nodes in self._present]
        unplaceable = (pod for group in probe.groups if not group.allowed.any() for pod in group.pods)
        self._unplaceable = set(map(probe.state.pod_key, unplaceable))
        self._pods = sum(len(group.pods) for group in probe.groups)
        if not reserve_cuts:  # More than a node for each pod never helps.
            max_counts = np.minimum(market.max_counts, self._pods + survive.nodes + survive.zone)
            market = replace(market, max_counts=max_counts)
        self._market = market
        cpu_milli = probe.free[new_nodes, CPU]
        sizes = np.ones(len(new_nodes)) if np.ptp(costs) else cpu_milli / cpu_milli.max(initial=1)
        zeros = np.zeros(len(self._existing_counts))
        self._mixes = MixSolver(
            costs=np.append(zeros, costs),
            min_counts=self._with_existing(market.nothing),
            max_counts=self._with_existing(market.max_counts.tolist()),
            sizes=np.append(zeros, sizes),
            zones=self._kinds.zones,
        )
        for _, (weights, minimum), given in reserve_cuts:
            self._mixes.require(Cut(np.append(zeros, weights), minimum), given=self._with_existing(given))
        self._expansion = _CaseExpansion(offers, self._kinds, self._existing_counts, ignored)
        self._buyer = NodeBuyer(self._expansion, market, costs, reserve_cuts)
        if shortage:  # A rollout may have left pods Pending that would fit in another order.
            self._buyer.shortages[market.nothing] = shortage
        self._trials_left = min(MAX_MIXES, MAX_TRIAL_PODS // (self._pods * (1 + any(survive))))

    def run(self) -> MixSearchResult:
        """Run the search. Ctrl-C returns the best result so far, if there is one."""
        result, buyer = MixSearchResult(), self._buyer
        if self._unplaceable:
            return self._explain_unplaceable()
        with step(SIMULATE, "node mixes") as self._step:
            try:
                self._search(result)
            except KeyboardInterrupt:
                if buyer.best is None:
                    raise
                result.is_interrupted = True
        result.scheduled, result.largest = buyer.best, buyer.largest
        if buyer.best is not None:
            result.placed = self._expansion.placed[buyer.best]
        elif buyer.largest is not None:
            result.shortage = buyer.shortages[buyer.largest]
        if result.packed is not None and self._is_cheaper(self._cost(result.packed), result.scheduled):
            result.shortage = buyer.shortages[result.packed]
        else:
            result.packed = None
        cost = math.inf if result.scheduled is None else self._cost(result.scheduled)
        is_refuted = result.bound > cost + TOLERANCE * self.costs.max()  # the bound reserves capacity for pinned pods
        if is_refuted or not self._mixes.is_exact:
            result.bound, result.runner_up = 0.0, None
        result.bound = min(result.bound, cost)
        return result

    def _explain_unplaceable(self) -> MixSearchResult:
        """Return the result if some pods do not even fit on an empty node."""
        one_per_offer = tuple(min(1, offer.max_nodes) for offer in self.offers.offers)
        case = self.offers.case(one_per_offer)
        state = unbind_movable_pods(case, self.ignored)
        pods = [pod for pod in state.pending_pods() if state.pod_key(pod) in self._unplaceable]
        shortage = PendingPods(state, case.profile, pods) if pods else None
        return MixSearchResult(bound=math.inf, shortage=shortage, largest=one_per_offer, fits_no_node=True)

    def _search(self, result: MixSearchResult) -> None:
        """Have the buyer find a mix that is enough, and then try cheaper ones. Store the bounds in *result*."""
        buyer = self._buyer
        self._step.advance(0)  # with a fraction, this step is shown instead of its nested steps
        first = self._next_mix(by_patterns=self._pods > MAX_GREEDY_PODS)
        result.bound = math.inf if first is None else self._cost(first)
        if math.isfinite(self._max_cost) and result.bound >= self._max_cost:
            return
        if first is None:
            start = self._choose_ample_mix()
            # Among so many new nodes, no existing one may be large enough for its failure to be tried.
            self._expansion.further_failures = self._list_existing_failures()
        else:
            start = next(self._candidate_mixes(first), first)
        even = buyer.spread_over_zones(start)
        if (counts := buyer.buy(even if buyer.may_suffice(even) else start)) is not None:
            self._accept(result, counts)
        self._step.advance(2, 3)
        if first is not None:
            self._try_cheaper_mixes(result, first)
            buyer.balance()
        if buyer.best is not None and not self._is_cheaper(result.bound, buyer.best) and np.ptp(self.costs):
            result.runner_up = self._find_runner_up(buyer.best)

    def _choose_ample_mix(self) -> Counts:
        """Return about one node for each pod, which shows the pods that no capacity helps."""
        max_counts = self._market.max_counts
        return tuple(np.minimum(max_counts, self._pods // max(1, int(np.count_nonzero(max_counts)))).tolist())

    def _list_existing_failures(self) -> list[tuple[Nodes, str]]:
        """List the node failures to survive that involve no new node."""
        failures = enumerate_failures(self._probe_state, self.survive._replace(zone=False), MAX_CHECKED_FAILURES)
        return [(nodes, zone) for nodes, zone in failures if max(nodes) < self.offers.present]

    def _accept(self, result: MixSearchResult, counts: Counts) -> None:
        """Record *counts* as the best mix so far."""
        self._buyer.best = counts
        self._step.subject = f"node mixes, gap {max(0, 1 - result.bound / (self._cost(counts) or 1)):.1%}"

    # ---- the lower bound --------------------------------------------------------------------------------------------

    def _try_cheaper_mixes(self, result: MixSearchResult, counts: Counts | None) -> None:
        """Try cheaper mixes in order of cost, starting at *counts*.

        Each one that is proven infeasible raises the bound.
        """
        is_proving = True
        for _ in range(MAX_MIXES):
            if is_proving:
                result.bound = math.inf if counts is None else self._cost(counts)
            if counts is None or not self._is_cheaper(self._cost(counts), self._buyer.best):
                break
            if counts not in self._buyer.shortages:
                self._trials_left -= 1
            if (self._trials_left >= 0 or counts in self._buyer.shortages) and self._buyer.is_enough(counts):
                self._accept(result, counts)
                break
            mix = self._with_existing(counts)
            if not (is_proving and self._kinds.is_ruled_out(mix, self._mixes, by_patterns=True)):
                if is_proving and (packing := self._try_packing(counts)):
                    is_proving = False
                    self._record_packing(result, counts, packing)
                if self._trials_left <= 0 and not is_proving:
                    break
                self._mixes.exclude(mix)
            counts = self._next_mix()

    def _record_packing(self, result: MixSearchResult, counts: Counts, packing: ClusterState | bool) -> None:
        """Record the node *counts* in *result* if *packing*, the result of ``_try_packing``, is a placement.

        Otherwise retry with a few more nodes. The counts become the best so far only if the scheduler also places every
        pod on them.
        """
        first = counts
        for larger in islice(self._candidate_mixes(first), MAX_PACKINGS):
            if isinstance(packing, ClusterState) or not self._is_cheaper(self._cost(larger), self._buyer.best):
                break
            if larger != first:
                counts, packing = larger, self._try_packing(larger)
        if isinstance(packing, ClusterState):
            if self._buyer.find_shortage(counts):
                result.packed = counts
            else:
                self._accept(result, counts)

    def _candidate_mixes(self, counts: Counts) -> Iterator[Counts]:
        """Yield *counts* and mixes with ever more nodes of its most common shape, skipping those unlikely to pack."""
        offers = self._market.find_same_shape(int(np.argmax(counts)))
        mixes = dict.fromkeys(self._market.adjust(counts, offers, extra) for extra in extra_node_steps(sum(counts)))
        return (mix for mix in mixes if not self._kinds.is_unlikely_to_pack(self._with_existing(mix)))

    def _try_packing(self, counts: Counts) -> ClusterState | bool:
        """Try to pack all pods onto the mix *counts*.

        Return the state, False if impossible, or True if inconclusive.
        """
        if self._kinds.is_inconclusive or self._kinds.is_unlikely_to_pack(self._with_existing(counts)):
            return True
        case = self.offers.case(counts)
        new_kinds = np.repeat(np.arange(len(counts)) + len(self._existing_counts), counts)
        node_kinds = np.append(np.zeros(self.offers.present, np.int64), new_kinds)
        for kind, nodes in enumerate(self._present):
            node_kinds[nodes] = kind
        problem = build_packing_problem(unbind_movable_pods(case, self.ignored), case.profile)
        return find_resilient_packing(problem, self._kinds, node_kinds)

    def _find_runner_up(self, best: Counts) -> Counts | None:
        """Return the next cheapest mix after *best*, or None if a cheaper alternative cannot be ruled out."""
        self._mixes.exclude_larger(self._with_existing(best))
        while self._trials_left > 0 and (counts := self._next_mix()) is not None:
            self._trials_left -= 1
            if not self._is_cheaper(self._cost(best), counts):
                self._mixes.exclude_larger(self._with_existing(counts))
            elif self._buyer.is_enough(counts):
                return counts
            elif not self._kinds.is_ruled_out(self._with_existing(counts), self._mixes, by_patterns=True):
                if self._try_packing(counts):
                    return None
                self._mixes.exclude(self._with_existing(counts))
        return None

    def _next_mix(self, *, by_patterns: bool = False) -> Counts | None:
        """Return the node counts per offer of the cheapest mix that is not ruled out, or None."""
        all_counts = self._kinds.cheapest(self._mixes, by_patterns=by_patterns)
        return None if all_counts is None else tuple(all_counts[len(self._existing_counts) :].tolist())

    def _with_existing(self, counts: Collection[int]) -> Ints:
        """Return the node counts per kind: the existing nodes, followed by the new ones in *counts*."""
        return np.array([*self._existing_counts, *counts], np.int64)

    def _cost(self, counts: Counts) -> float:
        return float(self.costs @ counts)

    def _is_cheaper(self, cost: float, counts: Counts | None) -> bool:
        """Return True if *cost* is lower than the cost of the mix *counts*, or if there is no mix."""
        return counts is None or cost < self._cost(counts) - COST_TOLERANCE * float(self.costs.max())
