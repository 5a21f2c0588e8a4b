"""Count how many of a plan's nodes would suffice if its large pods could preempt others, or without spare replicas.

A second plan would double the time. One search among the plan's own nodes, at its highest demand, gives the count.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from gxsim.analysis.capacity.large_pods import PreemptionSaving, find_large_workloads, is_worth_preempting
from gxsim.analysis.capacity.reserve_cuts import find_reserve_cuts
from gxsim.analysis.capacity.reserves import Reserves
from gxsim.analysis.capacity.spare_replicas import RedundancySaving, SpareReplicas
from gxsim.analysis.fit.buying.buyer import Expansion, NodeBuyer, OfferMask, approach_from_below
from gxsim.analysis.fit.buying.market import Counts, weigh_nodes
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.commands.capacity.forecast.plan.cluster import PlannedCluster
from gxsim.commands.capacity.forecast.plan.expansion import MonthExpansion, MonthTrial
from gxsim.commands.capacity.forecast.plan.planner import CapacityPlanner
from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan, StepKind
from gxsim.kube.state import ClusterState


def find_forcing_workloads(planner: CapacityPlanner, plan: CapacityPlan, today: ClusterState) -> tuple[str, ...]:
    """Return the workloads of *today* with the largest pods, if *plan* buys several nodes, and some for those pods."""
    nodes = []
    for entry, count in zip(planner.cluster.offers, planner.count_purchases(StepKind.NODES), strict=True):
        nodes += [entry.offer.node] * count
    if len(nodes) < 2:
        return ()
    workloads = find_large_workloads(today, nodes)
    causes = {step.cause.workload for step in plan.steps if step.kind is StepKind.NODES}
    return () if causes.isdisjoint(workloads) else workloads


def list_busiest_months(plan: CapacityPlan) -> list[int]:
    """Return the months in which *plan* may need most nodes: its last, and the last of each peak."""
    ends = (peak.last for peak in plan.timeline.peaks if peak.last is not None and peak.last < plan.months)
    return sorted({plan.months, *ends}, reverse=True)


class _BusiestMonths(Expansion):
    """The *months* of the plan of *planner*, in all of which a mix of its ``planned`` purchases must suffice.

    The search takes back only fixed nodes. An autoscaled pool makes up for its own failed nodes without them, as the
    plan has checked. The *months* should skip those failures, which would take almost half of the time.
    """

    def __init__(self, planner: CapacityPlanner, months: Sequence[MonthExpansion]):
        self._months, self._automatic = months, planner.count_purchases(StepKind.AUTOSCALE)
        self._is_small = planner.cluster.is_small
        self.planned = planner.count_purchases(StepKind.NODES)
        self.costs = weigh_nodes([entry.offer.node for entry in planner.cluster.offers])

    def build_buyer(self, reserves: Reserves) -> NodeBuyer:
        """Return a buyer that chooses among the ``planned`` nodes, and keeps the *reserves*."""
        market = replace(self._months[0].market, max_counts=np.array(self.planned))
        cuts = []
        if reserves:
            for trial in self.try_mix(self.planned):
                cuts += find_reserve_cuts(market, reserves, trial.scheduled, self.planned)
        return NodeBuyer(self, market, self.costs, cuts, is_exact=self._is_small)

    def try_mix(self, counts: Counts) -> list[MonthTrial]:
        return [month.try_mix(self._with_automatic(counts)) for month in self._months]

    def find_shortage(self, counts: Counts) -> PendingPods | None:
        shortages = (month.find_shortage(self._with_automatic(counts)) for month in self._months)
        return next(filter(None, shortages), None)

    def _with_automatic(self, counts: Counts) -> Counts:
        return tuple(np.add(counts, self._automatic).tolist())

    def select_offers(self, candidates: OfferMask, shortage: PendingPods | None) -> OfferMask:
        return self._months[0].select_offers(candidates, shortage)


def find_preemption_saving(
    planner: CapacityPlanner, workloads: tuple[str, ...], clusters: Sequence[PlannedCluster], reserves: Reserves
) -> PreemptionSaving | None:
    """Return those purchases of *planner* that suffice for all *clusters*, in which the *workloads* may preempt.

    Return None if that saves little of their cost.
    """
    months = [planner.expand_month(cluster, is_thorough=True, skips_autoscaled=True) for cluster in clusters]
    busiest = _BusiestMonths(planner, months)
    buyer = busiest.build_buyer(reserves)
    counts = buyer.trim(buyer.reduce(busiest.planned, choose_step=approach_from_below))
    if not is_worth_preempting(float(busiest.costs @ busiest.planned), float(busiest.costs @ counts)):
        return None
    by_shape = Counter[str]()
    for offer, count in zip(months[0].market.offers, counts, strict=True):
        by_shape[offer.shape] += count
    return PreemptionSaving(workloads, sum(busiest.planned), dict(+by_shape))


def find_redundancy_saving(
    planner: CapacityPlanner, clusters: Sequence[PlannedCluster], reserves: Reserves
) -> RedundancySaving | None:
    """Return how many purchases of *planner* suffice for all *clusters* without spare replicas, if that is fewer."""
    months = []
    for cluster in clusters:
        spares = SpareReplicas(cluster.state, cluster.case.model)
        months.append(planner.expand_month(cluster, is_thorough=True, skips_autoscaled=True, spares=spares))
    busiest = _BusiestMonths(planner, months)
    # The pods of all months are placed at once here, which can pack them worse than the plan did.
    if busiest.find_shortage(busiest.planned):
        return None
    counts = busiest.build_buyer(reserves).trim(busiest.planned)
    if counts == busiest.planned:
        return None
    workloads = set[str]()
    for trial, with_all_nodes in zip(busiest.try_mix(counts), busiest.try_mix(busiest.planned), strict=True):
        workloads |= trial.excused - with_all_nodes.excused  # The plan buys nothing for its optional spares.
    return RedundancySaving(tuple(sorted(workloads)), sum(busiest.planned), sum(counts)) if workloads else None
