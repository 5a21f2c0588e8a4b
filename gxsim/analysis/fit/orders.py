"""Try the pods that a failure displaces in several orders.

In a real cluster they reach the scheduler in any order, and small pods that come first can leave no node with capacity
for a large one. Only a failure that leaves a pod without slack gets further orders, and ``OrderSearch`` decides how
many. The first few put such a pod last, which finds most shortages even if there is no budget for more.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from gxsim.analysis.base.runs.order_search import MIN_RUNS, OrderSearch
from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import (
    NodeDisruption,
    list_displaced_pods,
    list_eviction_waves,
    list_reschedulable_pods,
)
from gxsim.analysis.fit.outcomes import PendingPods, Rescheduling, describe_shortage, pending_despite_pools
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import CPU, MEMORY, ClusterState, pod_workload_key
from gxsim.util.rng import Streams

# Fitted to the CPU time of one order on production-shaped clusters of 30 and 200 nodes. A displaced pod costs 1.
WORK_PER_ORDER = 4
PODS_PER_WORK = 200  # of the whole cluster, whose state is copied if a pod does not fit
ORDERS_WITH_POOLS = 4  # if pools add nodes for the pods of so many orders, they would for those of any other

# Given the pods that a failure leaves Pending, it returns those that count, or None if none does.
ShortageFilter = Callable[[PendingPods], PendingPods | None]


class TightFailure(NamedTuple):
    """The ``search`` among the orders of the pods that are ``moving`` in one failure. Some of them are ``tight``.

    ``untried`` yields the orders that the search has left.
    """

    nodes: Nodes
    zone: str
    moving: Sequence[int]
    tight: Sequence[int]
    search: OrderSearch
    untried: Iterator[int]


class OrderTrial:
    """Tries failures with *checker*: each in one order, and then the ``tight_failures`` in others.

    Only the Pending pods that *select* keeps are a shortage. The further orders are charged to *budget*.
    """

    def __init__(self, checker: FitChecker, select: ShortageFilter, budget: WorkBudget):
        self._checker, self._select, self._budget = checker, select, budget
        self.tight_failures: dict[tuple[Nodes, str], TightFailure] = {}

    def try_first_order(self, nodes: Nodes, zone: str) -> PendingPods | None:
        """Return the shortage after the failure of *nodes*. Without one, record the failure if it is tight."""
        state = self._checker.state
        moving, tight, after = self._checker.measure_slack(nodes, list_displaced_pods(state, nodes, zone))
        if shortage := self._select_shortage(after, zone):
            return shortage
        if tight and len(set(state.pod_template[moving].tolist())) > 1:  # Equal pods have only one order.
            search = OrderSearch(self._budget, WORK_PER_ORDER + len(moving) + len(state.pod_names) // PODS_PER_WORK)
            search.record(frozenset(), is_tight=True)
            tight = _sort_by_size(state, tight)
            self.tight_failures[nodes, zone] = TightFailure(nodes, zone, moving, tight, search, iter(search))
        return None

    def try_worst_orders(self, nodes: Nodes, zone: str) -> PendingPods | None:
        """Try the few orders that a tight failure gets on any budget now, instead of when its turn comes."""
        if failure := self.tight_failures.get((nodes, zone)):
            for order in islice(failure.untried, MIN_RUNS - 1):
                if shortage := self._try_order(failure, order):
                    return shortage
        return None

    def try_other_orders(self) -> Iterator[PendingPods]:
        """Yield the Pending pods of each order that has any. The failures take turns, and so share the budget."""
        remaining = {key: failure.untried for key, failure in self.tight_failures.items()}
        while remaining:
            for key, orders in list(remaining.items()):
                if (order := next(orders, None)) is None:
                    del remaining[key]
                elif shortage := self._try_order(self.tight_failures[key], order):
                    yield shortage

    def _try_order(self, failure: TightFailure, order: int) -> PendingPods | None:
        streams = Streams(order)
        last = failure.tight[(order - 1) % len(failure.tight)] if order < MIN_RUNS else None
        arrivals = _draw_arrivals(self._checker.state, failure.nodes, failure.moving, streams, last)
        after = self._checker.find_pending_in_order(failure.nodes, arrivals, streams)
        shortage = self._select_shortage(after, failure.zone)
        failure.search.record(frozenset(count_by_workload(shortage) if shortage else ()), is_tight=bool(shortage))
        return shortage

    def _select_shortage(self, after: Rescheduling | None, zone: str) -> PendingPods | None:
        shortage = describe_shortage(self._checker.state, self._checker.profile, after, zone) if after else None
        return shortage and self._select(shortage)


def _sort_by_size(state: ClusterState, pods: list[int]) -> list[int]:
    """Sort *pods* by the share of the largest node that they request, the largest first."""
    shares = state.requests_of(pods)[:, [CPU, MEMORY]] / state.allocatable[:, [CPU, MEMORY]].max(axis=0).clip(1)
    return [pods[index] for index in (-shares.max(axis=1)).argsort(kind="stable").tolist()]


def count_by_workload(shortage: PendingPods) -> Counter[str]:
    """Count the Pending pods of each workload."""
    return Counter(pod_workload_key(shortage.state, pod) for pod in shortage.pods)


def _draw_arrivals(
    state: ClusterState, nodes: Nodes, moving: Sequence[int], streams: Streams, last: int | None = None
) -> list[int]:
    """Shuffle the pods *moving* off *nodes*, and put the pod *last* at the end.

    Those that tolerate the failure for longer still come later.
    """
    draws = streams.draw("capacity/arrival", state.pod_draw_key[list(moving)])
    shuffled = [moving[index] for index in draws.argsort().tolist()]
    shuffled.sort(key=lambda pod: pod == last)
    waves, displaced = list_eviction_waves(state, nodes, shuffled, NodeDisruption.FAILURE), set(shuffled)
    return [pod for wave in waves for pod in wave if pod in displaced]


def can_strand_pod(
    state: ClusterState, profile: SchedulerProfile, nodes: Nodes, orders: int, stranded: Collection[str]
) -> bool:
    """Return True if one of so many *orders* leaves a pod without a node, beyond the workloads that are *stranded*."""
    moving = list_reschedulable_pods(state, nodes)
    if len(set(state.pod_template[moving].tolist())) < 2:  # equal pods have only one order
        return False
    checker, awaits_pool = FitChecker(state, profile), 0
    for order in range(1, orders):
        streams = Streams(order)
        arrivals = _draw_arrivals(state, nodes, moving, streams)
        after = checker.reschedule(nodes, arrivals, ties=streams, by_priority=False)
        pending = {pod_workload_key(after.state, decision.pod) for decision in after.pending}
        if not pending.difference(stranded):
            continue
        refused = {pod_workload_key(after.state, decision.pod) for decision in pending_despite_pools(after, profile)}
        if refused.difference(stranded):
            return True
        awaits_pool += 1
        if awaits_pool == ORDERS_WITH_POOLS:
            break
    return False
