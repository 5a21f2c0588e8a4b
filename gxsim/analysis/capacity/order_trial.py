"""Try the pods that a failure displaces in several orders.

In a real cluster they reach the scheduler in any order, and small pods that come first can leave no node with capacity
for a large one. Only a failure that leaves a pod without slack gets further orders, and ``OrderSearch`` decides how
many. The first few put such a pod last, which finds most shortages even if there is no budget for more.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import islice
from typing import NamedTuple

import numpy as np

from gxsim.analysis.buying.shortage import PendingPods
from gxsim.analysis.capacity.feasibility import (
    describe_shortage,
    list_displaced_pods,
    reschedule_displaced,
)
from gxsim.analysis.runs.arrival_orders import draw_arrivals
from gxsim.analysis.runs.failure_rescheduler import list_pods_without_slack
from gxsim.analysis.runs.order_search import MIN_RUNS, OrderSearch
from gxsim.analysis.runs.parallel import Nodes
from gxsim.analysis.runs.reschedule import NodeDisruption, Rescheduling
from gxsim.analysis.runs.trial_scheduler import TrialScheduler
from gxsim.analysis.runs.work_budget import WorkBudget
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import CPU, MEMORY, ClusterState, pod_workload_key
from gxsim.util.rng import Streams

# Fitted to the CPU time of one order on production-shaped clusters of 30 and 200 nodes. A displaced pod costs 1.
WORK_PER_ORDER = 4
PODS_PER_WORK = 200  # of the whole cluster, whose state is copied if a pod does not fit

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
    """Tries failures in the state of *scheduler*: each in one order, and then the ``tight_failures`` in others.

    Only the Pending pods that *select* keeps are a shortage. The further orders are charged to *budget*.
    """

    def __init__(self, scheduler: TrialScheduler, select: ShortageFilter, budget: WorkBudget):
        self._scheduler, self._select, self._budget = scheduler, select, budget
        self.tight_failures: dict[tuple[Nodes, str], TightFailure] = {}

    def try_first_order(self, nodes: Nodes, zone: str) -> PendingPods | None:
        """Do as ``find_shortage_after``. Without a shortage, record the failure if it is tight."""
        scheduler, state = self._scheduler, self._scheduler.state
        moving, tight = list_displaced_pods(state, nodes, zone), list[int]()
        with scheduler.failing(nodes, moving, NodeDisruption.DRAIN) as trial:
            if trial.all_fit:
                tight = list_pods_without_slack(scheduler.framework, _select_on_full_nodes(state, moving), nodes)
        if not trial.all_fit:
            after = reschedule_displaced(state, scheduler.profile, nodes, moving, trial.new_nodes)
            shortage = describe_shortage(state, scheduler.profile, after, zone)
            if shortage and (shortage := self._select(shortage)):
                return shortage
            originals = {replacement: pod for pod, replacement in after.moved}
            moving, tight = list(originals.values()), self._list_tight_pods(after, originals)
        if tight and len(set(state.pod_template[moving].tolist())) > 1:  # Equal pods have only one order.
            search = OrderSearch(self._budget, WORK_PER_ORDER + len(moving) + len(state.pod_names) // PODS_PER_WORK)
            search.record(frozenset(), is_tight=True)
            tight = _sort_by_size(state, tight)
            self.tight_failures[nodes, zone] = TightFailure(nodes, zone, moving, tight, search, iter(search))
        return None

    def _list_tight_pods(self, after: Rescheduling, originals: Mapping[int, int]) -> list[int]:
        """Return the *originals* of the replacements that have no slack *after* a failure, or had to preempt."""
        tight = _select_on_full_nodes(after.state, list(originals))
        if tight:
            framework = Framework(after.state, self._scheduler.profile.without_scoring())
            tight = list_pods_without_slack(framework, tight, after.nodes)
        return [originals[pod] for pod in dict.fromkeys([*tight, *after.preemptors]) if pod in originals]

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
        scheduler, streams = self._scheduler, Streams(order)
        last = failure.tight[(order - 1) % len(failure.tight)] if order < MIN_RUNS else None
        arrivals = draw_arrivals(scheduler.state, failure.nodes, failure.moving, streams, last)
        with scheduler.framework.random_ties(streams):
            trial = scheduler.try_failure(failure.nodes, arrivals, NodeDisruption.DRAIN, by_priority=False)
        shortage = None
        if not trial.all_fit:
            state, profile = scheduler.state, scheduler.profile
            after = reschedule_displaced(state, profile, failure.nodes, arrivals, trial.new_nodes, ties=streams)
            shortage = describe_shortage(state, profile, after, failure.zone)
        shortage = shortage and self._select(shortage)
        failure.search.record(frozenset(count_by_workload(shortage) if shortage else ()), is_tight=bool(shortage))
        return shortage


def _select_on_full_nodes(state: ClusterState, pods: list[int]) -> list[int]:
    """Return the bound *pods* whose node lacks the resources for another copy.

    The others have slack even if a rule allows them only that node.
    """
    nodes, requests = state.pod_node[pods], state.requests_of(pods)
    is_full = ((requests > state.allocatable[nodes] - state.requested[nodes]) & (requests > 0)).any(axis=1)
    return [pods[index] for index in np.flatnonzero(is_full).tolist()]


def _sort_by_size(state: ClusterState, pods: list[int]) -> list[int]:
    """Sort *pods* by the share of the largest node that they request, the largest first."""
    shares = state.requests_of(pods)[:, [CPU, MEMORY]] / state.allocatable[:, [CPU, MEMORY]].max(axis=0).clip(1)
    return [pods[index] for index in (-shares.max(axis=1)).argsort(kind="stable").tolist()]


def count_by_workload(shortage: PendingPods) -> Counter[str]:
    """Count the Pending pods of each workload."""
    return Counter(pod_workload_key(shortage.state, pod) for pod in shortage.pods)
