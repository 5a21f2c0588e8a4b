"""Size one Case for one failure: choose the node pools, then search for nodes to add or to remove.

A growth forecast only adds nodes. The simulator takes 6 MiB, so only removals import it.
"""

import math
from collections.abc import Collection, Sequence
from copy import copy
from dataclasses import replace
from functools import cache, cached_property, partial
from typing import NamedTuple

import numpy as np
from msgspec import structs
from numpy.typing import NDArray

from gxsim.analysis.capacity.changes import scale_to_recorded_peak
from gxsim.analysis.capacity.pool_limits import POOL_LIMITS, PoolLimits
from gxsim.analysis.capacity.raised_quotas import raise_rejecting_quotas
from gxsim.analysis.capacity.reserve_cuts import are_cuts_exact, find_binding_reserve, find_reserve_cuts
from gxsim.analysis.capacity.reserves import NO_RESERVES, Reserves
from gxsim.analysis.capacity.sizing.after_rollouts import RolloutScreen
from gxsim.analysis.capacity.sizing.limit import LOSS, NODE_SELECTION_FILTERS, RESERVE, LimitFinder, SizeLimit
from gxsim.analysis.capacity.sizing.mix_search import MixSearch, MixSearchResult
from gxsim.analysis.capacity.sizing.orders import CheckedPlan, EveryOrderExpansion, OrderCheck, OrderScreen
from gxsim.analysis.capacity.sizing.repacking import unbind_movable_pods
from gxsim.analysis.capacity.sizing.result import (
    REMOVED,
    SCHEDULED,
    NoFittingNodes,
    Sizing,
    addition_to_sizing,
    build_mix_rows,
    removal_to_sizing,
    summarise_placement,
)
from gxsim.analysis.capacity.sizing.running_cluster import FilledOffers, build_running_case
from gxsim.analysis.capacity.sizing.spare_nodes import AutoscaledExpansion, StayUpExpansion
from gxsim.analysis.capacity.sizing.surplus_tables import IDLE_PARTS, NODE_COUNT, NodeCountRow
from gxsim.analysis.capacity.sizing.unhelped_pods import (
    BlockedReplacementRow,
    find_blocked_replacements,
    find_control_plane_pods,
    find_lacking_workloads,
)
from gxsim.analysis.capacity.spare_replicas import RedundancySaving
from gxsim.analysis.fit.buying.buyer import NodeBuyer, ReserveCut
from gxsim.analysis.fit.buying.market import Counts, NodeMarket, price_nodes, weigh_nodes
from gxsim.analysis.fit.buying.offers import Offer, Offers, build_offers, strip_nodes, with_network_disks
from gxsim.analysis.fit.buying.replaced_pool import build_pool_offers
from gxsim.analysis.fit.checker import find_shortage, reschedule_stranded_pods
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.packing.groups import Floats, PackingProblem, build_packing_problem
from gxsim.analysis.fit.packing.kinds import is_pinned
from gxsim.analysis.fit.packing.mixes import COST_TOLERANCE
from gxsim.analysis.fit.placement.place import Placed, place_case
from gxsim.analysis.fit.placement.replacement_admission import find_rejected_replacements
from gxsim.analysis.fit.placement.reserves import find_hidden_pools
from gxsim.analysis.fit.placement.scattered_capacity import ClearingMoves
from gxsim.analysis.fit.placement.unschedulable import explain_denial
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.analysis.fixes.edits.stalled_rollouts import finish_stalled_rollouts
from gxsim.analysis.inputs.input_summary import rejected_pods_table
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.scheduler import Framework
from gxsim.kube.scheduler.registry import enabled_filters
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.kube.state.usage import find_worst_overuse
from gxsim.loader.case import Case
from gxsim.loader.node_pools.membership import find_pools
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.node_shape import DEFAULTS, split_shape
from gxsim.loader.nodes.prices import Price, assume_common_currency, checked_price, monthly_cost
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, UNKNOWN, NoGap, Note
from gxsim.model.base.table import Table
from gxsim.model.k8s.node import Node, zone_of
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.model.spec.suite import Disruption
from gxsim.util.progress import PLACE, SIMULATE, step
from gxsim.util.units import counted, listed
lazy from gxsim.analysis.capacity.sizing.node_removal_search import RemovalPlan, plan_node_removal
lazy from gxsim.analysis.capacity.sizing.surplus import SizedCluster, SurplusSearch
lazy from gxsim.analysis.capacity.sizing.surplus_rows import count_nodes, find_enlarged_pools, split_idle
lazy from gxsim.analysis.capacity.sizing.verification import SavingsVerifier, SavingVerification
lazy from gxsim.analysis.fit.placement.scale_down import SCALE_DOWN, find_kept_nodes
lazy from gxsim.analysis.questions.drain.node_removal import find_running_jobs

NO_ZONE = "no node and no shape has a zone"
MAX_RESERVE_SEARCHES = 8  # each follows the pods that the new nodes of the last have drawn from other pools
MAX_SHAPES_ALONE = 12  # With more on offer, only those of the best mix are tried alone.
MAX_EXTRA_NODES = 4  # that are tried if a new cluster has a violation that today's has not


class NodePlan(NamedTuple):
    """The nodes to add ``by_shape`` of their offer, and their ``cost``: per hour, or else as a count.

    ``state`` is the cluster with these nodes, and with any spares that were left to autoscalers.
    """

    by_shape: dict[str, int]
    cost: float
    state: ClusterState


class SizingProblem:
    """Sizes one Case with the given *shapes* for different failures, sharing the work that they have in common.

    It plans for the recorded peak, and for the pods that a quota rejects. The *verifier* checks each saving; it is None
    if there is no cluster to compare. Plans keep the *reserves* wherever the shapes allow that. If *case*
    has changes or growth, *today* is the cluster before them, which is when new nodes join. The plan does without
    the nodes *replaced*, which belong to one pool, and with *new_nodes* without any. Nodes survive a failure only if
    they do so in every order of pods.
    """

    def __init__(
        self,
        case: Case,
        shapes: Sequence[str],
        verifier: SavingsVerifier | None,
        *,
        new_nodes: bool,
        reserves: Reserves = NO_RESERVES,
        today: Case | None = None,
        replaced: Collection[str] = (),
    ):
        self._quotas = raise_rejecting_quotas(finish_stalled_rollouts(case, keeps_surge=not new_nodes))
        case = self._quotas.case
        self._case, self._shapes, self._new_nodes = scale_to_recorded_peak(case), shapes, new_nodes
        self._off_peak, self._verifier, self._reserves = case, verifier, reserves
        self._today, self._replaced = today or case, replaced
        self._searches: dict[tuple[tuple[str, int], ...], _OfferSearch] = {}

    def solve(self, tolerance: FailureTolerance) -> Sizing | None:
        """Return the sizing that survives *tolerance*, or None if that is a zone failure and there are no zones."""
        offers, notes = self._build_offers(tolerance)
        if not offers and self._new_nodes:
            example = Argument("shape", "m6i.xlarge")
            raise ScenarioError("size", "the input has no worker; give a shape, such as ", example)
        nodes = [offer.node for offer in offers] or self._case.cluster.nodes
        if tolerance.zone and not any(map(zone_of, nodes)):
            return None
        answer = self._search(offers, notes).solve(tolerance)
        if self._case.cluster.node_pools and not (self._new_nodes or self._replaced):
            answer = self._keep_pool_limits(answer, offers, notes)
        return answer.with_raised_quotas(self._quotas)

    def find_cheapest_nodes(self, tolerance: FailureTolerance, *, with_spares: bool = True) -> NodePlan | None:
        """Return only the nodes to add, or None if no number of nodes is enough. The limits of pools are ignored.

        *with_spares* includes the nodes that autoscaled pools would add by themselves after a failure.
        """
        offers, notes = self._build_offers(tolerance)
        return self._search(offers, notes).find_cheapest_nodes(tolerance, with_spares=with_spares)

    def find_redundancy_saving(self, answer: Sizing) -> RedundancySaving | None:
        """Return how many of the nodes that *answer* adds suffice without spare replicas, if that is fewer."""
        if answer.state is None or answer.is_interrupted or not (answer.needs_nodes and any(answer.survive)):
            return None
        assert answer.addition is not None
        search = self._search(*self._build_offers(answer.survive))
        return search.find_redundancy_saving(answer.state, answer.addition.counts, answer.survive)

    def find_blocked_replacements(self, answer: Sizing) -> Table[BlockedReplacementRow] | None:
        """Tabulate the replacements that Terminating pods keep Pending, if the plan *answer* survives failures."""
        if answer.state is None or answer.is_interrupted or answer.lacks_n_minus_1 or not any(answer.survive):
            return None
        search = self._search(*self._build_offers(answer.survive))
        return find_blocked_replacements(answer.state, self._case.profile, answer.survive, search.ignored)

    def build_rollout_screen(self, tolerance: FailureTolerance) -> RolloutScreen:
        """Return the check of whether a plan for *tolerance* lasts beyond the next rollouts."""
        search, profile = self._search(*self._build_offers(tolerance)), self._case.profile
        return RolloutScreen(profile=profile, survive=tolerance, ignored=search.ignored, offers=search.offers)

    def find_pod_moves(self) -> ClearingMoves | None:
        """Return moves of running pods after which the Pending pods fit on the present nodes, if there are any."""
        return place_case(self._case).find_pod_moves()

    def _build_offers(self, tolerance: FailureTolerance) -> tuple[list[Offer], list[Note]]:
        if self._replaced:
            return build_pool_offers(self._shapes, self._case, self._replaced)
        has_zone_reserve = any(reserve.failure == Disruption.ZONE for reserve in self._reserves.expectations)
        needs_zones = tolerance.zone or has_zone_reserve or _has_zone_rules(self._case)
        return build_offers(self._shapes, self._case, needs_zones=needs_zones, keeps_nodes=not self._new_nodes)

    def _keep_pool_limits(self, answer: Sizing, offers: Sequence[Offer], notes: Sequence[Note]) -> Sizing:
        """Return *answer* with the limits of pools that it breaks, or another plan that keeps them."""
        limits = PoolLimits(self._case.cluster, offers)
        if answer.is_enough:
            return replace(answer, pool_limits=limits.check_removal([row.shape for row in answer.records_of(REMOVED)]))
        broken = limits.check_addition(answer.addition.counts) if answer.addition else POOL_LIMITS.build(())
        if len(broken):
            answer = self._solve_within(limits, offers, notes, answer)
        unknown = limits.notes(answer.addition.counts) if answer.addition else ()
        return replace(answer, pool_limits=broken, beginning=answer.beginning.with_notes(unknown))

    def _solve_within(
        self, limits: PoolLimits, offers: Sequence[Offer], notes: Sequence[Note], cheapest: Sizing
    ) -> Sizing:
        """Find a plan that keeps the *limits*, which the *cheapest* plan breaks. Its state is None if there is none."""
        best, caps, missed_reserves = cheapest, limits.cap_each(), len(cheapest.reserve_check.missed)
        for is_relaxed in (True, False):  # At first, each shape may use up its pool's limit by itself.
            capped = [offer._replace(max_nodes=cap) for offer, cap in zip(offers, caps, strict=True)]
            answer = self._search(capped, notes).solve(cheapest.survive) if any(caps) else None
            if answer is None or answer.addition is None or len(answer.reserve_check.missed) > missed_reserves:
                break
            if not len(limits.check_addition(answer.addition.counts)):
                return answer if is_relaxed else replace(answer, bound=best.bound)
            best, caps = answer, limits.cap_together(answer.addition.counts)
        return Sizing(
            beginning=cheapest.beginning,
            survive=cheapest.survive,
            present=cheapest.present,
            no_fit=NoFittingNodes(),
            bound=cheapest.bound,
            limit=cheapest.limit if cheapest.limit and cheapest.limit.kind == RESERVE else None,
            is_interrupted=bool(answer and answer.is_interrupted),
        )

    def _search(self, offers: Sequence[Offer], notes: Sequence[Note]) -> _OfferSearch:
        """Return the search among *offers*, on which there are *notes*."""
        case = self._case
        if (key := tuple((offer.shape, offer.max_nodes) for offer in offers)) not in self._searches:
            pending = (pod for pod in case.cluster.pods if not pod.node_name)
            stuck = {pod.key for pod in pending if pod.uid or pod.owner or pod.unschedulable}
            case = self._without_nodes if self._new_nodes or self._replaced else case
            noted = replace(case, notes=(*case.notes, *notes))
            self._searches[key] = _OfferSearch(
                noted,
                offers,
                stuck,
                self._off_peak,
                self._verifier,
                reserves=self._reserves,
                today=noted if self._today is case else self._today,
                unsized=self._unsized_workloads,
            )
        return self._searches[key]

    @cached_property
    def _without_nodes(self) -> Case:
        """The Case without the nodes to replace. Zonal PVs keep the zones that they get on the current nodes."""
        case = self._case
        names = self._replaced or {node.name for node in case.cluster.nodes}
        has_pvcs = case.cluster.claims or any(workload.claim_templates for workload in case.cluster.workloads)
        has_disks = has_pvcs and any(map(zone_of, case.cluster.nodes))
        return strip_nodes(with_network_disks(case, place_case(case).state) if has_disks else case, names)

    @cached_property
    def _unsized_workloads(self) -> frozenset[str] | None:
        """The workloads that cannot run in the replaced pool, so that no plan for it helps them. None without one."""
        if not self._replaced:
            return None
        state = unbind_movable_pods(self._case)
        is_replaced = np.array([node.name in self._replaced for node in state.nodes])
        rules = tuple(name for name in enabled_filters(self._case.profile) if name in NODE_SELECTION_FILTERS)
        framework = Framework(state, replace(self._case.profile, filters=rules))
        examples = {pod_workload_key(state, pod): pod for pod in state.pending_pods()}
        unsized = set()
        for key, pod in examples.items():
            if not (framework.feasible(pod) & _find_equipped_nodes(state, pod) & is_replaced).any():
                unsized.add(key)
        return frozenset(unsized)


class _Addition(NamedTuple):
    """The ``result`` of a search, the ``cuts`` that it took, and the ``verification`` if it is for a new cluster.

    ``orders`` is None if there is no mix, or no failure to survive.
    """

    result: MixSearchResult
    cuts: list[ReserveCut]
    verification: SavingVerification | None
    orders: OrderCheck | None


class _OfferSearch:
    """Sizes one Case with a fixed set of *offers*. *stuck* names the pods that the snapshot shows as Pending.

    *case* is *off_peak* at its peak. Nodes are removed from the latter, as an operator would do it. They are added
    to the cluster as it runs *today*. If the offers replace a pool, *unsized* has the workloads of the other pools.
    """

    def __init__(
        self,
        case: Case,
        offers: Sequence[Offer],
        stuck: Collection[str],
        off_peak: Case,
        verifier: SavingsVerifier | None,
        *,
        reserves: Reserves,
        today: Case,
        unsized: Collection[str] | None = None,
    ):
        self._off_peak, self._verifier, self._reserves, self._today = off_peak, verifier, reserves, today
        self._case, self.offers, self._stuck = case, Offers(case, offers), stuck
        self._probe, self.ignored, self._unplaceable, self._notes = _build_probe(self.offers, stuck)
        self._control_plane_pods = find_control_plane_pods(self._probe.state, self.offers.present) - self.ignored
        self._unsized, self._is_replacement = unsized, unsized is not None or not self.offers.present
        of_other_pools = _list_pods(self._probe.state, unsized) if unsized else set()
        self.ignored |= self._control_plane_pods | of_other_pools
        self._probe = _without_pods(self._probe, self._control_plane_pods | of_other_pools)
        is_usable = np.any([group.allowed for group in self._probe.groups], axis=0)[self.offers.present :]
        self._market = NodeMarket(offers, self._probe.state, is_usable * [offer.max_nodes for offer in offers])
        self._are_cuts_exact = are_cuts_exact(self._market, reserves, self._probe.groups)
        self._shortages: dict[FailureTolerance, PendingPods | None] = {}  # of the existing nodes
        self._present_orders: dict[FailureTolerance, CheckedPlan] = {}  # if they are enough in the first order
        self._additions: dict[FailureTolerance, Sizing] = {}
        self._removals: dict[FailureTolerance, Sizing] = {}

    @step(SIMULATE, "numbers of nodes")
    def solve(self, tolerance: FailureTolerance) -> Sizing:
        """Return the nodes to remove if the existing ones survive *tolerance*, and otherwise the nodes to add.

        Removals always leave capacity for at least one node failure.
        """
        if not self._is_replacement and self._is_enough(tolerance):
            answers, find = self._removals, self._plan_removal
            tolerance = tolerance._replace(nodes=max(tolerance.nodes, 1))
        else:
            answers, find = self._additions, self._plan_addition
        if tolerance not in answers:
            answer = self._with_reserves(find(tolerance, [*self._notes, *_nodes_without_zone(self._case, tolerance)]))
            if answer.state and self._control_plane_pods:
                lacking = find_lacking_workloads(answer.state, self._case.profile, tolerance, self._control_plane_pods)
                answer = replace(answer, control_plane_workloads=lacking)
            overused = find_worst_overuse(answer.state, self._case.model.usage) if answer.state else None
            rejected = _describe_rejected_replacements(answer.state)
            answers[tolerance] = replace(answer, unplaceable=self._unplaceable, overuse=overused, not_replaced=rejected)
        return answers[tolerance]

    def find_cheapest_nodes(self, tolerance: FailureTolerance, *, with_spares: bool) -> NodePlan | None:
        """Return the nodes to add, without explaining them."""
        offers = self.offers.offers
        if self._is_enough(tolerance):
            return NodePlan({}, 0.0, self._present[1])
        if not offers:
            return None
        costs, _ = price_nodes([offer.node for offer in offers])
        result, cuts, *_ = self._find_cheapest_mix(costs, tolerance)
        if result.is_interrupted:  # The caller cannot say that the mix is only the best so far.
            raise KeyboardInterrupt
        if result.scheduled is None or result.placed is None:
            return None
        counts = result.scheduled if with_spares else self._drop_spares(result.scheduled, costs, cuts, tolerance)
        by_shape = {offer.shape: int(count) for offer, count in zip(offers, counts, strict=True) if count}
        return NodePlan(by_shape, float(costs @ counts), self._settle(result.placed))

    def _drop_spares(
        self, planned: Counts, costs: Floats, cuts: Sequence[ReserveCut], tolerance: FailureTolerance
    ) -> Counts:
        """Return those of the *planned* nodes that are needed even if pods may wait for an autoscaler."""
        is_autoscaled = any(pool.autoscaler for pool in self._case.cluster.node_pools)
        if self._is_replacement or not (any(tolerance) and is_autoscaled):
            return planned
        autoscaled = AutoscaledExpansion(self._running, self._build_screen(tolerance))
        buyer = NodeBuyer(autoscaled, replace(self._market, max_counts=np.array(planned)), costs, cuts)
        needed = self._market.nothing if buyer.is_enough(self._market.nothing) else buyer.buy(planned)
        return planned if needed is None else needed

    def find_redundancy_saving(
        self, state: ClusterState, planned: Counts, tolerance: FailureTolerance
    ) -> RedundancySaving | None:
        """Take back the *planned* nodes of *state* that only restart spare replicas. Reserves keep theirs."""
        cluster = StayUpExpansion(self._running, self._build_screen(tolerance))
        cuts = find_reserve_cuts(self._market, self._reserves, state, planned)
        needed = NodeBuyer(cluster, self._market, np.ones(len(planned)), cuts).trim(planned)
        workloads = tuple(sorted(cluster.excused.get(needed, ())))
        return RedundancySaving(workloads, sum(planned), sum(needed)) if workloads else None

    def _is_enough(self, tolerance: FailureTolerance) -> bool:
        """Return True if the existing nodes survive *tolerance*, and miss no reserve that new nodes could keep."""
        if any(cut.is_violated_by(self._market.nothing) for cut in self._present_cuts):
            return False
        return not self._find_present_shortage(tolerance)

    def _find_present_shortage(self, tolerance: FailureTolerance) -> PendingPods | None:
        """Return pods that lack one of the existing nodes in any order."""
        if tolerance not in self._shortages:
            state = self._present[1]
            shortage = find_shortage(state, self._case.profile, tolerance, self.ignored)
            if shortage is None and any(tolerance):
                checked = self._build_screen(tolerance).measure(state)
                shortage = checked.pending
                if not checked.fails_in_first_order:  # ``find_shortage`` tries only some failures of a large cluster.
                    self._present_orders[tolerance] = checked
            self._shortages[tolerance] = shortage
        return self._shortages[tolerance]

    def _build_screen(self, tolerance: FailureTolerance) -> OrderScreen:
        return OrderScreen(self._case.profile, tolerance, self.ignored)

    def _with_reserves(self, answer: Sizing) -> Sizing:
        """Measure the recommended nodes against the reserves. A pool may have lost all its nodes."""
        if answer.state is None or not self._reserves:
            return answer
        today = self._reserves.measure(self._present[1]) if self.offers.present else []
        check = self._reserves.check(answer.state, {level.reserve.argument for level in today})
        hidden_pools = tuple(find_hidden_pools(answer.state, self._reserves.expectations))
        return replace(answer, reserve_check=check, hidden_pools=hidden_pools)

    @cached_property
    def _present_cuts(self) -> list[ReserveCut]:
        return find_reserve_cuts(self._market, self._reserves, self._present[1], self._market.nothing)

    @cached_property
    def _present(self) -> tuple[Placed, ClusterState]:
        """The placement on the existing nodes, and its state once the pods of NotReady nodes are rescheduled."""
        placed = place_case(self.offers.case(self._market.nothing))
        return placed, self._settle(placed)

    @cached_property
    def _running(self) -> Offers:
        """The offers for the cluster as it runs today. New nodes join it empty, as with ``--add-node``."""
        if self._is_replacement:
            return self.offers
        placed = self._present[0]
        today = placed if self._today is self._case else place_case(self._today)
        return Offers(build_running_case(placed, today.state, self.ignored), self.offers.offers)

    def _plan_removal(self, tolerance: FailureTolerance, notes: list[Note]) -> Sizing:
        """Find the existing nodes that can be removed while *tolerance* is still survived."""

        case, (placed, state) = self._case, self._present
        nodes, assumed = assume_common_currency(case.cluster.nodes)
        notes = [*notes, *assumed]
        costs, prices = _node_costs(nodes, notes)
        with_disks = with_network_disks(case, state)
        probe = self._probe
        if with_disks is not case:
            probe, *_ = _build_probe(Offers(with_disks, self.offers.offers), self._stuck)
            probe = _without_pods(probe, self._control_plane_pods)
        assert self._verifier is not None
        self._verifier.today.earlier = placed.state
        if shortage := self._find_present_shortage(tolerance):
            plan = RemovalPlan([], state, shortage, None)
        else:
            plan = plan_node_removal(
                self._off_peak,
                state,
                probe,
                costs=costs,
                survive=tolerance,
                ignored=self.ignored,
                verifier=self._verifier,
                reserves=self._reserves,
                orders=self._build_screen(tolerance),
            )
        finder = LimitFinder(plan.state, case.profile, tolerance, self.ignored)
        limit = finder.for_shortage(plan.shortage) if plan.shortage else finder.for_remaining_nodes(case.model)
        if plan.violation:
            limit = None
        if plan.bound is None and limit and limit.kind == LOSS:  # a single node, and no failure was requested
            limit = None
        summary = summarise_placement(placed, notes).with_change(state, plan.state)
        jobs = set[str]().union(*find_running_jobs(state, [nodes[node].name for node in plan.nodes]).values())
        answer = removal_to_sizing(plan, nodes, tolerance, summary, prices, jobs)
        if checked := plan.orders or self._present_orders.get(tolerance):
            checked = replace(checked, removed=answer.records_of(REMOVED))
            answer = replace(answer, order_check=OrderCheck(recommended=checked))

        @cache
        def place_today() -> Placed:
            return place_case(self._off_peak)

        @cache
        def search_surplus() -> SurplusSearch:
            cluster = SizedCluster(place_today().case, state, plan.state, plan.nodes, tolerance, self.ignored, costs)
            return SurplusSearch(cluster, find_pools(place_today().state), plan.hold)

        # Most plans are steps of a larger search, so these tables are built only when they are read.
        kept_nodes = None
        if not plan.is_interrupted:
            idle = IDLE_PARTS.deferred(lambda: split_idle(search_surplus(), place_today()))
            node_count = NODE_COUNT.deferred(lambda: count_nodes(search_surplus()))
            answer = replace(answer, idle=idle, node_counts=(node_count,))
        if plan.nodes and any(pool.autoscaler for pool in case.cluster.node_pools):
            kept_nodes = SCALE_DOWN.deferred(lambda: find_kept_nodes(place_today(), plan.nodes))
        return replace(answer, scale_down=kept_nodes, limit=limit, verification=plan.verification)

    def _plan_addition(self, tolerance: FailureTolerance, notes: list[Note]) -> Sizing:
        """Find the cheapest nodes to add so that *tolerance* is survived."""
        if not self.offers.offers:
            return self._explain_lack_of_offers(tolerance, notes)
        costs, prices = _node_costs([offer.node for offer in self.offers.offers], notes)
        result, cuts, verification, orders = self._find_cheapest_mix(costs, tolerance)
        notes += _notes_on_disks(self.offers.offers, self._probe)
        answer = addition_to_sizing(result, self.offers, tolerance, notes, prices)
        answer = replace(answer, verification=verification, order_check=orders)
        if answer.state is None and answer.shortage and answer.shortage.nodes:
            # No mix survives the failure, but a setting of the displaced pods may.
            finder = LimitFinder(answer.shortage.state, self._case.profile, tolerance, self.ignored)
            limit = finder.for_shortage(answer.shortage)
            return replace(answer, limit=limit) if limit and limit.setting else answer
        if answer.state is None or answer.addition is None or result.is_interrupted:
            return answer
        counts = answer.addition.counts
        finder = LimitFinder(answer.state, self._case.profile, tolerance, self.ignored)
        has_other_shapes = any(packed and not count for packed, count in zip(result.packed or (), counts, strict=False))
        shortage = None if has_other_shapes else result.shortage
        limit = finder.for_shortage(shortage) if shortage else finder.for_mix(self._running, counts)
        if limit is None and (reserve := find_binding_reserve(cuts, counts)):
            limit = SizeLimit(RESERVE, reserve.text)
        probe, waiting = self._probe, set(answer.waiting_pods)
        unpinned = (group for group in probe.groups if not is_pinned(probe.state, group, to_zone=tolerance.zone))
        reserves_capacity = result.bound > 0 and any(
            probe.state.pod_key(pod) in waiting for group in unpinned for pod in group.pods
        )
        spare_nodes = sum(counts) - sum(self._drop_spares(counts, costs, cuts, tolerance))
        addition = structs.replace(answer.addition, keeps_room=reserves_capacity, spare_nodes=spare_nodes)
        answer = replace(answer, limit=limit, addition=addition)
        hold = self._describe_hold(answer, result.avoided)
        node_counts = _defer_node_counts(answer, self.ignored, hold, is_replacement=self._is_replacement)
        return replace(answer, node_counts=node_counts)

    def _describe_hold(self, answer: Sizing, avoided: str) -> str:
        """Say what keeps nodes that could drain in the pools that get new ones. It is empty if nothing does."""
        if answer.limit and answer.limit.kind == RESERVE:
            return f"fewer nodes would miss the reserve {answer.limit.name}"
        if avoided:
            return f"with fewer nodes, {avoided}"
        is_for_orders = answer.order_check and answer.order_check.smaller  # The drains try only one order.
        return "" if self._is_replacement or is_for_orders else "the plan only adds nodes"

    def _explain_lack_of_offers(self, tolerance: FailureTolerance, notes: list[Note]) -> Sizing:
        """Return the pods that lack a node in a cluster without a worker to copy."""
        placed, _ = self._present
        return Sizing(
            beginning=summarise_placement(placed, notes),
            survive=tolerance,
            present=self.offers.present,
            bound=math.inf,
            shortage=self._find_present_shortage(tolerance),
            no_fit=NoFittingNodes(lacks_shapes=True),
        )

    def _find_cheapest_mix(self, costs: Floats, tolerance: FailureTolerance) -> _Addition:
        """Return the cheapest nodes. In a replaced pool, those for a failure may join last, and so stay empty."""
        best = self._search_shapes(costs, tolerance)
        if self._unsized is None or not any(tolerance) or best.result.scheduled is None or best.result.is_interrupted:
            return best
        try:
            return self._try_empty_spares(best, costs, tolerance)
        except KeyboardInterrupt:
            best.result.is_interrupted = True
            return best

    def _try_empty_spares(self, best: _Addition, costs: Floats, tolerance: FailureTolerance) -> _Addition:
        """Size the pool without a failure, and then add empty nodes. Return that if it improves on *best*."""
        if best.result.bound >= (max_cost := _undercut(best, costs)):
            return best
        filled = self._search_shapes(costs, FailureTolerance()).result
        if filled.is_interrupted:
            raise KeyboardInterrupt
        if filled.scheduled is None or filled.placed is None:
            return best
        search = copy(self)
        search._running = offers = FilledOffers(self.offers, filled.scheduled, filled.placed)
        staged = search._search_mixes(costs, tolerance, max_cost)
        if not _is_improvement(staged, best, costs, max_cost):
            return best
        assert staged.result.scheduled is not None
        staged.result.empty_spares = offers.count_spares(staged.result.scheduled)
        return staged

    def _search_shapes(self, costs: Floats, tolerance: FailureTolerance) -> _Addition:
        """Search among all offers. A mix that had to be enlarged may cost more than one shape alone, so try those."""
        best, shapes = self._search_mixes(costs, tolerance), self._market.shapes
        mixed = best.result.scheduled
        if mixed is None or len(shapes) == 1:
            return best
        if len(shapes) > MAX_SHAPES_ALONE:
            shapes = [offers for offers in shapes if any(mixed[offer] for offer in offers)]
        shapes = [offers for offers in shapes if not self._has_only_nodes_like(mixed, offers, costs)]
        try:
            for offers in shapes:
                if not best.result.is_interrupted and self._market.max_counts[list(offers)].any():
                    best = self._try_shape_alone(best, list(offers), costs, tolerance)
        except KeyboardInterrupt:
            best.result.is_interrupted = True
        return best

    def _has_only_nodes_like(self, counts: Counts, offers: Sequence[int], costs: Floats) -> bool:
        """Return True if each node of the mix *counts* has the room and the cost of all *offers*, as equal pools do."""
        rows = [*offers, *np.flatnonzero(counts).tolist()]
        return not (np.ptp(costs[rows]) or np.ptp(self._market.free[rows], axis=0).any())

    def _try_shape_alone(
        self, best: _Addition, offers: list[int], costs: Floats, tolerance: FailureTolerance
    ) -> _Addition:
        """Return the plan with only these *offers* if it is cheaper and as good, and otherwise *best*."""
        if best.result.bound >= (max_cost := _undercut(best, costs)):
            return best
        chosen = [self.offers.offers[offer] for offer in offers]
        search = _OfferSearch(
            self._case,
            chosen,
            self._stuck,
            self._off_peak,
            self._verifier,
            reserves=self._reserves,
            today=self._today,
            unsized=self._unsized,
        )
        if search.ignored != self.ignored:  # It would leave out pods that another shape takes.
            return best
        found = search._search_mixes(costs[offers], tolerance, max_cost)
        if not _is_improvement(found, best, costs[offers], max_cost):
            return best
        alone, _, verification, orders = found
        assert alone.scheduled is not None
        assert alone.placed is not None
        by_offer = dict(zip(offers, alone.scheduled, strict=True))
        counts = tuple(by_offer.get(offer, 0) for offer in range(len(costs)))
        cuts = self._find_cuts(alone.placed, counts)
        if any(cut.is_violated_by(counts) for cut in cuts):
            return best
        result = replace(best.result, scheduled=counts, placed=alone.placed, runner_up=None, avoided=alone.avoided)
        result.bound = min(result.bound, float(costs @ counts))
        if result.packed is not None and costs @ result.packed >= costs @ counts:
            result.packed = result.shortage = None
        return _Addition(result, cuts, verification, orders)

    def _search_mixes(self, costs: Floats, tolerance: FailureTolerance, max_cost: float = math.inf) -> _Addition:
        """Search until the placement on the best mix keeps the reserves. For *max_cost*, see ``MixSearch``."""
        # It is open in which pool a Pending pod will run, unless it has no choice.
        is_demand_known = self.offers.present and (self._are_cuts_exact or not self._present[1].pending_pods())
        cuts = list(self._present_cuts) if is_demand_known else []
        for _ in range(MAX_RESERVE_SEARCHES):
            result = MixSearch(
                self._running,
                self._probe,
                self._market,
                costs=costs,
                survive=tolerance,
                ignored=self.ignored,
                reserve_cuts=cuts,
                max_cost=max_cost,
                shortage=self._find_present_shortage(tolerance) if self.offers.present else None,
            ).run()
            if result.placed is None or result.scheduled is None or result.is_interrupted or not self._reserves:
                break
            new_cuts = self._find_cuts(result.placed, result.scheduled)
            if not any(cut.is_violated_by(result.scheduled) for cut in new_cuts):
                break
            cuts = [*cuts, *new_cuts]
        if result.scheduled and not self._are_cuts_exact and find_binding_reserve(cuts, result.scheduled):
            result.bound, result.runner_up = 0.0, None
        if result.scheduled is None or result.is_interrupted or costs @ result.scheduled >= max_cost:
            return _Addition(result, cuts, None, None)
        try:
            orders = self._hold_in_every_order(result, tolerance) if any(tolerance) else None
        except KeyboardInterrupt:
            return _Addition(replace(result, is_interrupted=True), cuts, None, None)
        safe_counts = result.scheduled
        verification = self._verify_new_cluster(result, tolerance) if self._is_replacement else None
        if orders and result.scheduled != safe_counts:
            orders = OrderCheck(recommended=self._measure_mix(result, tolerance))
        return _Addition(result, cuts, verification, orders)

    def _hold_in_every_order(self, result: MixSearchResult, tolerance: FailureTolerance) -> OrderCheck:
        """Try the mix of *result* in further orders of pods. If one needs more nodes, put those in *result*."""
        assert result.scheduled is not None
        checked, today = self._measure_mix(result, tolerance), self._present_orders.get(tolerance)
        if checked.pending is None:
            return OrderCheck(recommended=checked, smaller=today if today and today.pending else None)
        expansion = EveryOrderExpansion(self._build_screen(tolerance), self._running, self._probe, result.scheduled)
        safe = expansion.find_safe_mix(self._market, checked.pending)
        if safe is None:
            return OrderCheck(recommended=checked)
        result.scheduled, result.placed, result.shortage = safe.counts, safe.placed, checked.pending
        result.packed = result.runner_up = None
        added = build_mix_rows(self.offers, SCHEDULED, safe.counts)
        smaller = None if checked.fails_in_first_order else checked
        return OrderCheck(recommended=replace(safe.checked, added=added), smaller=smaller)

    def _measure_mix(self, result: MixSearchResult, tolerance: FailureTolerance) -> CheckedPlan:
        assert result.placed is not None
        checked = self._build_screen(tolerance).measure(self._settle(result.placed))
        return replace(checked, added=build_mix_rows(self.offers, SCHEDULED, result.scheduled))

    def _settle(self, placed: Placed) -> ClusterState:
        return reschedule_stranded_pods(placed.state, self._case.profile)

    def _find_cuts(self, placed: Placed, counts: Counts) -> list[ReserveCut]:
        return find_reserve_cuts(self._market, self._reserves, self._settle(placed), counts)

    def _verify_new_cluster(self, result: MixSearchResult, tolerance: FailureTolerance) -> SavingVerification | None:
        """Verify the nodes that replace today's. If a few more of them avoid a new violation, put that in *result*."""
        if self._verifier is None or result.scheduled is None:
            return None
        counts, first = list(result.scheduled), None
        for _ in range(1 + MAX_EXTRA_NODES):
            case = self._running.case(counts)
            verification = self._verifier.verify(self._verifier.prepare(case), tolerance)
            if not verification.added:
                if first:
                    result.scheduled, result.placed = tuple(counts), place_case(case)
                    result.packed = result.runner_up = None
                    result.avoided = str(first.added)
                return verification
            first = first or verification
            growable = [index for index, offer in enumerate(self.offers.offers) if 0 < counts[index] < offer.max_nodes]
            if not growable:
                break
            counts[min(growable, key=counts.__getitem__)] += 1
        return first


def _defer_node_counts(
    answer: Sizing, ignored: Collection[str], hold: str, *, is_replacement: bool
) -> tuple[Table[NodeCountRow], Table[NodeCountRow]]:
    """Return the rows of ``node_count`` for the pools that get the new nodes of *answer*, and for the others.

    Each has its own search, so that the screen pays only for the first. For *hold*, see ``SurplusSearch``.
    """
    state, addition, present, tolerance = answer.state, answer.addition, answer.present, answer.survive
    assert state is not None
    assert addition is not None

    def count(*, has_new_nodes: bool) -> Table[NodeCountRow]:
        cluster = SizedCluster(addition.case, state, state, (), tolerance, ignored, weigh_nodes(state.nodes))
        pools = find_pools(state) if is_replacement else find_enlarged_pools(state, present)
        pools = [pool for pool in pools if (max(pool.nodes) >= present) == has_new_nodes]
        return count_nodes(SurplusSearch(cluster, pools, hold if has_new_nodes else "the plan does not size this pool"))

    sized = NODE_COUNT.deferred(partial(count, has_new_nodes=True))
    return sized, NODE_COUNT.deferred(partial(count, has_new_nodes=False))


def _undercut(best: _Addition, costs: Floats) -> float:
    """Return the cost below which another mix is cheaper than *best*."""
    assert best.result.scheduled is not None
    return float(costs @ best.result.scheduled - COST_TOLERANCE * costs.max())


def _is_improvement(other: _Addition, best: _Addition, costs: Floats, max_cost: float) -> bool:
    """Return True if *other*, whose offers have these *costs*, stays below *max_cost* and is as safe as *best*."""
    result, _, verification, orders = other
    if result.is_interrupted:
        raise KeyboardInterrupt
    if result.scheduled is None or costs @ result.scheduled >= max_cost:
        return False
    if verification and verification.added and not (best.verification and best.verification.added):
        return False
    return not (orders and orders.workloads)


def _describe_rejected_replacements(state: ClusterState | None) -> dict[str, str]:
    """Return why admission would reject the replacement pods of each affected workload."""
    if state is None:
        return {}
    denials = find_rejected_replacements(state).items()
    movable = ((pod, denial) for pod, denial in denials if not belongs_to_node(state, pod))
    return dict(sorted((pod_workload_key(state, pod), str(explain_denial(denial))) for pod, denial in movable))


def _notes_on_disks(offers: Sequence[Offer], probe: PackingProblem) -> list[Note]:
    """Return a note on the default disk size if pods request ephemeral storage and a shape has no ``storage``."""
    is_requested = any(group.template.requests.get("ephemeral-storage") for group in probe.groups)
    has_default = any(not offer.like and "storage" not in dict(split_shape(offer.shape)) for offer in offers)
    if not (is_requested and has_default):
        return []
    reason = f"{DEFAULTS['storage']}; set storage= in a shape"
    return [Note(category=ASSUMED, subject="disks of new nodes", reason=reason, first=True)]


def _nodes_without_zone(case: Case, tolerance: FailureTolerance) -> list[Note]:
    """Return a gap for the nodes without a zone label, if a zone failure must be survived."""
    names = [node.name for node in case.cluster.nodes if tolerance.zone and not zone_of(node)]
    if not names:
        return []
    return [Note(category=UNKNOWN, subject=f"the zone of {listed(names, 3)}", reason=f"no label {ZONE}", first=True)]


def _has_zone_rules(case: Case) -> bool:
    """Return True if any pod has a required affinity, anti-affinity or spread constraint by zone."""
    templates = case.cluster.templates
    affinities = [*(template.pod_affinity, template.pod_anti_affinity) for template in templates]
    terms = (*affinity.required for affinity in affinities)
    rules = (rule for template in templates for rule in template.topology_spread_constraints)
    hard = (rule for rule in rules if rule.when_unsatisfiable == "DoNotSchedule")
    return ZONE in {*(term.topology_key for term in terms), *(rule.topology_key for rule in hard)}


class _Probe(NamedTuple):
    """A packing ``problem`` without the pods ``ignored``, which new nodes cannot help.

    The ``notes`` name those with a scheduling gate, and ``unplaceable`` has the workloads of the others.
    """

    problem: PackingProblem
    ignored: frozenset[str]
    unplaceable: tuple[str, ...]
    notes: list[Note]


@step(PLACE)
def _build_probe(offers: Offers, stuck: Collection[str]) -> _Probe:
    """Build the packing problem for the existing nodes plus one node of each offer.

    It leaves out each pod that has a scheduling gate, belongs to an existing node, or is *stuck* in the snapshot and
    fits on no empty node. Raises ScenarioError if no pod is left.
    """
    case = offers.case([1] * len(offers.offers))
    state = unbind_movable_pods(case)
    is_on_existing_node = state.pod_ordinal < offers.present
    rows = [pod for pod in state.pending_pods() if belongs_to_node(state, pod) and is_on_existing_node[pod]]
    # The probe has emptied the nodes, so a DaemonSet pod that is stuck on a full node is no longer Pending in it.
    rows += [pod for pod in state.bound_pods().tolist() if state.pod_key(pod) in stuck and belongs_to_node(state, pod)]
    gated = [pod for pod in state.pending_pods() if state.template_of(pod).scheduling_gates]
    rows += gated
    problem = build_packing_problem(state, case.profile)
    unschedulable = (pod for group in problem.groups if not group.allowed.any() for pod in group.pods)
    rows += [pod for pod in unschedulable if state.pod_key(pod) in stuck]
    groups = (group._replace(pods=[pod for pod in group.pods if pod not in rows]) for group in problem.groups)
    groups = (group for group in groups if group.pods)
    problem = problem._replace(groups=[group for group in groups if not belongs_to_node(state, group.pods[0])])
    for pod in (pod for pod in state.pending_pods() if belongs_to_node(state, pod) and not is_on_existing_node[pod]):
        for group in problem.groups:  # a node is useless if its own DaemonSet pods do not fit
            group.allowed[state.pod_ordinal[pod]] = False
    if not problem.groups and (rejected := rejected_pods_table(state).records()):
        workload, why = rejected[0].workload, rejected[0].why
        raise ScenarioError("size", f"admission rejects all pods, such as those of {workload}: {why}")
    if not problem.groups:
        raise ScenarioError("size", "the input has no pods that could run on other nodes; give manifests or a snapshot")
    names = sorted(map(state.pod_key, gated))
    subject, reason = counted(len(names), "pod"), f"a scheduling gate holds them: {listed(names, 3)}"
    note = Note(category=LEFT_OUT, subject=subject, reason=reason, first=True, no_gap=NoGap.NOT_ASKED)
    unplaceable = sorted({pod_workload_key(state, pod) for pod in rows if pod not in gated})
    return _Probe(problem, frozenset(map(state.pod_key, rows)), tuple(unplaceable), [note] if names else [])


def _find_equipped_nodes(state: ClusterState, pod: int) -> NDArray[np.bool_]:
    """Mark the nodes that have each kind of resource that *pod* requests, such as GPUs.

    A resource that no node has rules out none, because a new shape may bring it.
    """
    is_offered = state.allocatable > 0
    is_needed = (state.requests_of([pod])[0] > 0) & is_offered.any(axis=0)
    return np.asarray(is_offered[:, is_needed].all(axis=1))


def _list_pods(state: ClusterState, workloads: Collection[str]) -> set[str]:
    pods = np.flatnonzero(state.pod_active).tolist()
    return {state.pod_key(pod) for pod in pods if pod_workload_key(state, pod) in workloads}


def _without_pods(probe: PackingProblem, keys: Collection[str]) -> PackingProblem:
    """Return *probe* without the groups of the pods with these *keys*, unless it has no others.

    Its bounds would otherwise ask for a node that is not on offer, and so rule out every mix.
    """
    groups = [group for group in probe.groups if probe.state.pod_key(group.pods[0]) not in keys]
    return probe._replace(groups=groups or probe.groups)


def _node_costs(nodes: Sequence[Node], notes: list[Note]) -> tuple[Floats, list[Price]]:
    """Return the result of ``price_nodes``. If the prices cannot be compared, append the reason to *notes*."""
    costs, prices = price_nodes(nodes)
    given = [*map(checked_price, nodes)]
    if any(given) and not prices:
        subject = "prices"
        why = "they are all 0" if monthly_cost(given) is not None else "they are in several currencies"
        if unpriced := [node for node, price in zip(nodes, given, strict=True) if not price]:
            types = sorted({machine_type_of(node.labels) for node in unpriced})
            subject = f"the price of {listed(types, 2) if all(types) else 'some nodes'}"
            why = "costs cannot be compared"
        reason = f"{why}, so the node count is minimised"
        notes.append(Note(category=UNKNOWN, subject=subject, reason=reason, first=True, no_gap=NoGap.NOT_ASKED))
    return costs, prices
