"""Check a plan in several orders of pods, and find the nodes that are enough in all of them.

The search for a plan schedules the pods of each failure in one order. In a real cluster they arrive in any order, and
small pods that come first can leave no node with capacity for a large one. The number of nodes to add stays as it is,
and the check says what it risks. A removal is a saving, so it is offered only if it holds in every order.
``OrderSearch`` decides how many orders are tried.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

import numpy as np

from gxsim.analysis.binpacking.groups import PackingProblem
from gxsim.analysis.binpacking.kinds import FailureTolerance
from gxsim.analysis.buying.buyer import NodeBuyer, OfferMask
from gxsim.analysis.buying.market import Counts, NodeMarket, weigh_nodes
from gxsim.analysis.buying.offers import Offers
from gxsim.analysis.buying.shortage import PendingPods
from gxsim.analysis.capacity.feasibility import (
    enumerate_failures,
    find_shortage,
    find_shortage_after,
    list_displaced_pods,
)
from gxsim.analysis.placement.place import place_case
from gxsim.analysis.runs.failure_rescheduler import FailureRescheduler
from gxsim.analysis.runs.parallel import Nodes
from gxsim.analysis.runs.races import OrderSearch
from gxsim.analysis.runs.reschedule import list_reschedulable_pods, reschedule_stranded_pods
from gxsim.analysis.runs.work_budget import WorkBudget
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.util.rng import Streams

# Fitted to the CPU time of one order on production-shaped clusters of 30 and 200 nodes. A displaced pod costs 1.
WORK_PER_ORDER = 4
PODS_PER_WORK = 200  # of the whole cluster, whose state is copied

RECOMMENDED, SAFE = "recommended", "safe"
ORDER_CHECKS = TableSchema(
    "order_checks",
    "With --survive: whether a plan holds in every order in which displaced pods were given to the scheduler",
    (
        Column("plan", str, f"{RECOMMENDED}: the plan in mixes; {SAFE}: a larger one, if that does not hold"),
        Column("nodes", int, "Total nodes, including existing ones"),
        Column("nodes_added", int, "Nodes to add; negative: nodes to remove"),
        Column("holds", bool, "Whether every pod found a node in every order that was tried"),
        Column("orders", int, "Orders tried for the tightest failure; 1 if it is proven that order does not matter"),
        Column("cut_short", bool, "Whether the limit on work ended the search; orders is then the fewest tried"),
        Column("options", str, "The flags that apply the plan"),
    ),
    given_by=("gxsim size",),
)
ORDER_SHORTAGES = TableSchema(
    "order_shortages",
    "With --survive: the workloads that a failure leaves Pending on the recommended nodes, in some orders of pods",
    (
        Column("failure", str, "The failed nodes or zone", "Failure"),
        Column("workload", str, "Namespace and name of the workload", "Workload"),
        Column("max_pods", int, "Its most Pending pods in any order", "Pending"),
        Column("orders_affected", int, "Orders in which it has a Pending pod"),
        Column("orders", int, "Orders that were tried for this failure"),
    ),
    given_by=("gxsim size",),
)


class OrderShortage(NamedTuple):
    """After ``failure``, up to ``max_pods`` of ``workload`` stay Pending in ``orders_affected`` of ``orders``."""

    failure: str
    workload: str
    max_pods: int
    orders_affected: int
    orders: int


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckedPlan:
    """The rows of ``mixes`` that are ``added`` or ``removed``, and how the resulting ``nodes`` fare in other orders.

    The most frequent of the ``shortages`` comes first. For ``orders`` and ``is_cut_short``, see ``ORDER_CHECKS``.
    """

    nodes: int
    shortages: Sequence[OrderShortage]
    orders: int
    is_cut_short: bool
    counts: Counts = ()  # the nodes to add, by offer
    added: Sequence[Mapping[str, Any]] = ()
    removed: Sequence[Mapping[str, Any]] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class OrderCheck:
    """The ``recommended`` plan in several orders of pods.

    If it has shortages, ``safe`` is a larger plan that had none, or None if none was found. ``limited_pool`` names a
    node pool whose limit that plan exceeds.
    """

    recommended: CheckedPlan
    safe: CheckedPlan | None = None
    limited_pool: str = ""

    @property
    def workloads(self) -> list[str]:
        """The workloads that some order leaves Pending on the recommended nodes, the most frequent first."""
        return list(dict.fromkeys(shortage.workload for shortage in self.recommended.shortages))

    @property
    def tables(self) -> tuple[Table, Table]:
        """The tables ``order_checks`` and ``order_shortages``."""
        plans = {RECOMMENDED: self.recommended, SAFE: self.safe}
        checks = ORDER_CHECKS.table(_build_row(name, plan) for name, plan in plans.items() if plan)
        return checks, ORDER_SHORTAGES.table(shortage._asdict() for shortage in self.recommended.shortages)


def _build_row(name: str, plan: CheckedPlan) -> dict[str, object]:
    return {
        "plan": name,
        "nodes": plan.nodes,
        "nodes_added": sum(row["nodes"] for row in plan.added) - len(plan.removed),
        "holds": not plan.shortages,
        "orders": plan.orders,
        "cut_short": plan.is_cut_short,
        "options": " ".join(row["option"] for row in (*plan.added, *plan.removed)),
    }


class OrderTrial:
    """Tries further orders of the pods that each failure to *survive* displaces. They all fit in the first.

    Pods in *ignored* may stay Pending. The orders are charged to *budget*.
    """

    def __init__(
        self,
        state: ClusterState,
        profile: SchedulerProfile,
        survive: FailureTolerance,
        ignored: Collection[str],
        budget: WorkBudget,
    ):
        self._state, self._profile, self._ignored = state, profile, ignored
        self._searches: dict[tuple[Nodes, str], OrderSearch] = {}
        self.first_shortage: PendingPods | None = None
        rescheduler = FailureRescheduler(state, profile)
        for nodes, zone in enumerate_failures(state, survive):
            displaced = list_displaced_pods(state, nodes, zone)
            # A plan also keeps capacity for pods that tolerate the failure, which the shortcuts leave out.
            has_shortcut = set(displaced).issubset(list_reschedulable_pods(state, nodes))
            if has_shortcut and rescheduler.passes_precheck(nodes):
                continue
            search = OrderSearch(budget, WORK_PER_ORDER + len(displaced) + len(state.pod_names) // PODS_PER_WORK)
            search.record(frozenset(), is_tight=not (has_shortcut and rescheduler.has_slack(nodes)))
            self._searches[nodes, zone] = search

    def find_shortages(self) -> Iterator[PendingPods]:
        """Yield the Pending pods of each order that has any. The failures take turns, and so share the budget."""
        remaining = {failure: iter(search) for failure, search in self._searches.items()}
        while remaining:
            for failure, orders in list(remaining.items()):
                if (order := next(orders, None)) is None:
                    del remaining[failure]
                elif shortage := self._try_order(*failure, order):
                    yield shortage

    def _try_order(self, nodes: Nodes, zone: str, order: int) -> PendingPods | None:
        shortage = find_shortage_after(self._state, self._profile, nodes, zone, streams=Streams(order))
        shortage = shortage and shortage.without(self._ignored)
        workloads = frozenset(_count_by_workload(shortage) if shortage else ())
        self._searches[nodes, zone].record(workloads, is_tight=bool(shortage))
        return shortage

    def run(self) -> CheckedPlan:
        """Try all orders, and return what they leave Pending."""
        pods_by_order = defaultdict[tuple[Nodes, str, str, str], list[int]](list)
        for shortage in self.find_shortages():
            self.first_shortage = self.first_shortage or shortage
            for workload, pods in _count_by_workload(shortage).items():
                pods_by_order[shortage.nodes, shortage.zone, shortage.lost, workload].append(pods)
            for search in self._searches.values():
                search.decides_verdict = False
        shortages = [
            OrderShortage(failure, workload, max(pods), len(pods), self._searches[nodes, zone].runs)
            for (nodes, zone, failure, workload), pods in pods_by_order.items()
        ]
        shortages.sort(key=lambda row: (-row.orders_affected / row.orders, row.failure, row.workload))
        return self.summarise(shortages)

    def summarise(self, shortages: Sequence[OrderShortage] = ()) -> CheckedPlan:
        """Return how many orders were tried so far, together with their *shortages*."""
        searches = self._searches.values()
        unfinished = [search.runs for search in searches if search.is_cut_short]
        return CheckedPlan(
            nodes=int(np.count_nonzero(self._state.node_exists)),
            shortages=shortages,
            orders=min(unfinished) if unfinished else max((search.runs for search in searches), default=1),
            is_cut_short=bool(unfinished),
        )


def _count_by_workload(shortage: PendingPods) -> Counter[str]:
    return Counter(pod_workload_key(shortage.state, pod) for pod in shortage.pods)


class OrderScreen:
    """Checks the candidates of one search, which share a budget. Pods in *ignored* may stay Pending."""

    def __init__(self, profile: SchedulerProfile, survive: FailureTolerance, ignored: Collection[str]):
        self.profile, self.survive, self.ignored, self._budget = profile, survive, ignored, WorkBudget()

    def check(self, state: ClusterState) -> CheckedPlan | PendingPods:
        """Return the first shortage of *state* in a further order, or else how many orders it holds in."""
        trial = OrderTrial(state, self.profile, self.survive, self.ignored, self._budget)
        return next(trial.find_shortages(), None) or trial.summarise()


def find_safe_mix(
    screen: OrderScreen,
    offers: Offers,
    market: NodeMarket,
    probe: PackingProblem,
    *,
    planned: Counts,
    shortage: PendingPods,
) -> CheckedPlan | None:
    """Add nodes to those *planned*, which have a *shortage* in some order, until no order has one.

    Return None if more nodes stop helping. *probe* is the packing problem with one node of each of the *offers*.
    """
    cluster = _EveryOrderExpansion(screen, offers, probe, planned)
    market = replace(market, max_counts=np.maximum(market.max_counts - planned, 0))
    buyer = NodeBuyer(cluster, market, weigh_nodes([offer.node for offer in market.offers]))
    buyer.shortages[market.nothing] = shortage
    buyer.buy(market.nothing)
    buyer.economise()
    return None if buyer.best is None else cluster.checked[buyer.best]


class _EveryOrderExpansion:
    """The Case of *offers* with the *planned* nodes, to which each mix is added. A shortage in any order counts."""

    def __init__(self, screen: OrderScreen, offers: Offers, probe: PackingProblem, planned: Counts):
        self._screen, self._offers, self._probe, self._planned = screen, offers, probe, planned
        self.checked: dict[Counts, CheckedPlan] = {}  # only mixes without a shortage

    def find_shortage(self, counts: Counts) -> PendingPods | None:
        screen, total = self._screen, tuple(np.add(self._planned, counts).tolist())
        state = reschedule_stranded_pods(place_case(self._offers.case(total)).state, screen.profile)
        outcome = find_shortage(state, screen.profile, screen.survive, screen.ignored) or screen.check(state)
        if isinstance(outcome, PendingPods):
            return outcome
        self.checked[counts] = replace(outcome, counts=total)
        return None

    def is_ruled_out(self, counts: Counts) -> bool:
        return False

    def select_offers(self, candidates: OfferMask, shortage: PendingPods | None) -> OfferMask:
        if shortage is None:
            return candidates
        key = shortage.state.pod_key(shortage.pods[0])
        for group in self._probe.groups:
            if key in map(self._probe.state.pod_key, group.pods):
                return np.asarray(candidates & group.allowed[self._offers.present :], bool)
        return candidates
