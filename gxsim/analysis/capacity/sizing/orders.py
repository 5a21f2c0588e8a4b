"""Check a plan in several orders of pods, and find the nodes that are enough in all of them.

The search for a plan schedules the pods of the largest failures, in one order. Its result then gets an ``OrderTrial``
of all failures, and more nodes if it needs them. A removal is offered only if it holds in every order.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Annotated, NamedTuple

import numpy as np

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.capacity.sizing.mix_table import MixRow
from gxsim.analysis.fit.buying.buyer import Expansion, NodeBuyer, OfferMask
from gxsim.analysis.fit.buying.market import Counts, NodeMarket, weigh_nodes
from gxsim.analysis.fit.buying.offers import Offers
from gxsim.analysis.fit.checker import FitChecker, find_shortage, reschedule_stranded_pods
from gxsim.analysis.fit.displaced_pods import NodeDisruption
from gxsim.analysis.fit.orders import OrderTrial, count_by_workload
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.packing.groups import PackingProblem
from gxsim.analysis.fit.placement.place import Placed, place_case
from gxsim.analysis.fit.sampling import MAX_CHECKED_FAILURES, FailureTolerance, enumerate_failures
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import ClusterState
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.util.progress import SIMULATE, step

RECOMMENDED, SMALLER = "recommended", "smaller"


class OrderCheckRow(Row, frozen=True):
    """Whether a plan holds in every order in which displaced pods were given to the scheduler."""

    plan: Annotated[str, f"{RECOMMENDED}: the plan in mixes; {SMALLER}: one that is enough in some orders"]
    nodes: Annotated[int, "Total nodes, including existing ones"]
    nodes_added: Annotated[int, "Nodes to add; negative: nodes to remove"]
    holds: Annotated[bool, "Whether every pod found a node in every order that was tried"]
    orders: Annotated[int, "Orders tried for the tightest failure; 1 if every pod has capacity to spare"]
    cut_short: Annotated[bool, "Whether the limit on work ended the search; orders is then the fewest tried"]
    options: Annotated[str, "The flags that apply the plan"]


ORDER_CHECKS = TableSchema.of(OrderCheckRow, "order_checks", given_by=("gxsim size",))


class OrderShortageRow(Row, frozen=True):
    """The workloads that a failure leaves Pending on the recommended nodes, in some orders of pods."""

    failure: Annotated[str, "The failed nodes or zone", "Failure"]
    workload: Annotated[str, "Namespace and name of the workload", "Workload"]
    max_pods: Annotated[int, "Its most Pending pods in any order", "Pending"]
    orders_affected: Annotated[int, "Orders in which it has a Pending pod", "Orders affected"]
    orders: Annotated[int, "Orders that were tried for this failure", "Orders"]


ORDER_SHORTAGES = TableSchema.of(OrderShortageRow, "order_shortages", given_by=("gxsim size",))


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckedPlan:
    """The rows of ``mixes`` that are ``added`` or ``removed``, and how the resulting ``nodes`` fare in other orders.

    The most frequent of the ``shortages`` comes first, and ``pending`` is the first that was found. For ``orders`` and
    ``is_cut_short``, see ``ORDER_CHECKS``. ``unchecked`` counts the failures beyond ``MAX_CHECKED_FAILURES``.
    """

    nodes: int
    shortages: Sequence[OrderShortageRow]
    orders: int
    is_cut_short: bool
    unchecked: int = 0
    pending: PendingPods | None = field(default=None, repr=False, compare=False)
    added: Sequence[MixRow] = ()
    removed: Sequence[MixRow] = ()

    @property
    def fails_in_first_order(self) -> bool:
        """True if the nodes are too few even before any other order is tried."""
        return any(shortage.orders == 1 for shortage in self.shortages)


@dataclass(frozen=True, slots=True, kw_only=True)
class OrderCheck:
    """The ``recommended`` plan in several orders of pods, and a ``smaller`` one that only some orders rule out."""

    recommended: CheckedPlan
    smaller: CheckedPlan | None = None

    @property
    def workloads(self) -> list[str]:
        """The workloads that some order leaves Pending on the recommended nodes, the most frequent first."""
        return list(dict.fromkeys(shortage.workload for shortage in self.recommended.shortages))

    @property
    def tables(self) -> tuple[Table[OrderCheckRow], Table[OrderShortageRow]]:
        """The tables ``order_checks`` and ``order_shortages``."""
        plans = {SMALLER: self.smaller, RECOMMENDED: self.recommended}  # fewest nodes first
        checks = ORDER_CHECKS.build(_build_row(name, plan) for name, plan in plans.items() if plan)
        return checks, ORDER_SHORTAGES.build(self.recommended.shortages)


def _build_row(name: str, plan: CheckedPlan) -> OrderCheckRow:
    return OrderCheckRow(
        plan=name,
        nodes=plan.nodes,
        nodes_added=sum(row.nodes for row in plan.added) - len(plan.removed),
        holds=not plan.shortages,
        orders=plan.orders,
        cut_short=plan.is_cut_short,
        options=" ".join(row.option for row in (*plan.added, *plan.removed)),
    )


class OrderScreen:
    """Checks the candidates of one search, which share a budget. Pods in *ignored* may stay Pending."""

    def __init__(self, profile: SchedulerProfile, survive: FailureTolerance, ignored: Collection[str]):
        self.profile, self.survive, self.ignored, self._budget = profile, survive, ignored, WorkBudget()

    def check(
        self, state: ClusterState, respond: Callable[[PendingPods], PendingPods] | None = None
    ) -> CheckedPlan | PendingPods:
        """Return what ``find_shortage`` would in some order of pods, or else how many orders *state* holds in."""
        if pending_now := find_shortage(state, self.profile, FailureTolerance(), self.ignored):
            return pending_now
        trial = self._build_trial(state, respond)
        return next(self._find_shortages(state, trial), None) or self._summarise(state, trial)

    @step(SIMULATE, "scheduling orders")
    def measure(self, state: ClusterState) -> CheckedPlan:
        """Try all orders in *state*, and return how often they leave each workload Pending."""
        trial, first = self._build_trial(state), None
        pods_by_order = defaultdict[tuple[Nodes, str, str, str], list[int]](list)
        for shortage in self._find_shortages(state, trial):
            first = first or shortage
            for workload, pods in count_by_workload(shortage).items():
                pods_by_order[shortage.nodes, shortage.zone, shortage.lost, workload].append(pods)
            for failure in trial.tight_failures.values():
                failure.search.decides_verdict = False
        runs = {key: failure.search.runs for key, failure in trial.tight_failures.items()}
        shortages = [
            OrderShortageRow(name, workload, max(pods), len(pods), runs.get((nodes, zone), 1))
            for (nodes, zone, name, workload), pods in pods_by_order.items()
        ]
        shortages.sort(key=lambda row: (-row.orders_affected / row.orders, row.failure, row.workload))
        return replace(self._summarise(state, trial), shortages=shortages, pending=first)

    def _build_trial(
        self, state: ClusterState, respond: Callable[[PendingPods], PendingPods] | None = None
    ) -> OrderTrial:
        def select(shortage: PendingPods) -> PendingPods | None:
            return (respond(shortage) if respond else shortage).without(self.ignored)

        return OrderTrial(FitChecker(state, self.profile, NodeDisruption.DRAIN), select, self._budget)

    def _find_shortages(self, state: ClusterState, trial: OrderTrial) -> Iterator[PendingPods]:
        for nodes, zone in enumerate_failures(state, self.survive, MAX_CHECKED_FAILURES):
            if shortage := trial.try_first_order(nodes, zone):
                yield shortage
                return
        yield from trial.try_other_orders()

    def _summarise(self, state: ClusterState, trial: OrderTrial) -> CheckedPlan:
        searches = [failure.search for failure in trial.tight_failures.values()]
        nodes = int(np.count_nonzero(state.node_exists))
        unfinished = [search.runs for search in searches if search.is_cut_short]
        return CheckedPlan(
            nodes=nodes,
            shortages=(),
            orders=min(unfinished) if unfinished else max((search.runs for search in searches), default=1),
            is_cut_short=bool(unfinished),
            unchecked=max(0, math.comb(nodes, self.survive.nodes) - MAX_CHECKED_FAILURES),
        )


class SafeMix(NamedTuple):
    """The nodes to add by offer, the cluster with them, and the orders in which they were enough."""

    counts: Counts
    placed: Placed
    checked: CheckedPlan


class EveryOrderExpansion(Expansion):
    """The Case of *offers* with the *planned* nodes, to which each mix is added. A shortage in any order counts.

    *probe* is the packing problem with one node of each of the *offers*.
    """

    def __init__(self, screen: OrderScreen, offers: Offers, probe: PackingProblem, planned: Counts):
        self._screen, self._offers, self._probe, self._planned = screen, offers, probe, planned
        self._safe: dict[Counts, SafeMix] = {}

    def find_safe_mix(self, market: NodeMarket, shortage: PendingPods) -> SafeMix | None:
        """Add nodes until no order has a *shortage*, as the planned ones do. Return None if more nodes stop helping."""
        market = replace(market, max_counts=np.maximum(market.max_counts - self._planned, 0))
        buyer = NodeBuyer(self, market, weigh_nodes([offer.node for offer in market.offers]))
        buyer.shortages[market.nothing] = shortage
        buyer.buy(market.nothing)
        buyer.economise()
        return None if buyer.best is None else self._safe[buyer.best]

    def find_shortage(self, counts: Counts) -> PendingPods | None:
        screen, total = self._screen, tuple(np.add(self._planned, counts).tolist())
        placed = place_case(self._offers.case(total))
        state = reschedule_stranded_pods(placed.state, screen.profile)
        outcome = screen.check(state)
        if isinstance(outcome, PendingPods):
            return outcome
        self._safe[counts] = SafeMix(total, placed, outcome)
        return None

    def select_offers(self, candidates: OfferMask, shortage: PendingPods | None) -> OfferMask:
        if shortage is None:
            return candidates
        key = shortage.state.pod_key(shortage.pods[0])
        for group in self._probe.groups:
            if key in map(self._probe.state.pod_key, group.pods):
                return np.asarray(candidates & group.allowed[self._offers.present :], bool)
        return candidates
