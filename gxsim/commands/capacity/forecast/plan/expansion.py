"""Try out one month of a plan with new nodes, so that the ``NodeBuyer`` can choose them."""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from itertools import compress

import numpy as np

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.capacity.pool_response import let_pools_respond
from gxsim.analysis.capacity.spare_replicas import SpareReplicas
from gxsim.analysis.fit.buying.buyer import Expansion, OfferMask
from gxsim.analysis.fit.buying.market import Counts, NodeMarket
from gxsim.analysis.fit.buying.offers import Offer
from gxsim.analysis.fit.buying.trial_nodes import add_offered_nodes, find_accepting_offers
from gxsim.analysis.fit.checker import FitChecker, find_shortage_after
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fit.orders import OrderTrial
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placer import PodPlacer
from gxsim.analysis.fit.sampling import FailureTolerance, enumerate_failures, failure_kind, sample_failures
from gxsim.commands.capacity.forecast.plan.cluster import PlannedCluster
from gxsim.commands.capacity.forecast.plan.limits import PoolSizes, measure_pools
from gxsim.kube.scheduler import trial_state
from gxsim.kube.state import CPU, MEMORY, ClusterState, pod_workload_key
from gxsim.kube.state.selection import pods_on_nodes

ORDERS_WORK = 400  # for one mix; it pays all orders of a few tight failures

# Given the states before and after a failure, it selects those of the Pending pods that need no node.
OptionalSelector = Callable[[ClusterState, ClusterState, Sequence[int]], Sequence[int]]


@dataclass(slots=True)
class MonthTrial:
    """The ``cluster`` with a mix of new nodes, its ``scheduled`` state, and its first ``shortage``.

    ``responses`` are the sizes of the autoscaled pools after each failure that they make up for. ``optional`` has the
    kind of failure after which each workload lacks only optional replicas. ``excused`` has those that lack spare
    replicas.
    """

    cluster: PlannedCluster
    scheduled: ClusterState
    shortage: PendingPods | None = None
    responses: list[PoolSizes] = field(default_factory=list)
    optional: dict[str, str] = field(default_factory=dict)
    excused: set[str] = field(default_factory=set)


@dataclass(eq=False)
class MonthExpansion(Expansion):
    """The *cluster* of a plan with its present demand, which must *survive* these failures.

    Unless it *is_thorough*, a large cluster is checked against a sample of them, and a tight failure only in the worst
    few orders of pods. If it *skips_autoscaled*, failures of only autoscaled nodes are left out, and so are the Pending
    pods of their pools. The pods of a workload do not count under a kind of failure if that pair is in *unhelped*. Nor
    do those that *select_optional* returns, or that *spares* excuses.

    Those failures are also left out of each state for which *can_replace_nodes* is True. Sums rule out no mix,
    because autoscaled pools grow after a failure.
    """

    cluster: PlannedCluster
    survive: FailureTolerance
    unhelped: Collection[tuple[str, str]]
    select_optional: OptionalSelector | None = None
    is_thorough: bool = True
    skips_autoscaled: bool = False
    spares: SpareReplicas | None = None
    can_replace_nodes: Callable[[ClusterState], bool] | None = None

    def __post_init__(self) -> None:
        self.nothing: Counts = (0,) * len(self.cluster.offers)
        self._trials: dict[Counts, MonthTrial] = {}
        self._shortages: dict[Counts, PendingPods] = {}  # of the mixes whose trials were discarded

    @cached_property
    def market(self) -> NodeMarket:
        cluster, probe = self.cluster, trial_state(self.cluster.state)
        offers = [entry.offer for entry in cluster.offers]
        add_offered_nodes(probe, offers, cluster.profile)
        return NodeMarket(offers, probe, np.array([offer.max_nodes - cluster.bought[offer.shape] for offer in offers]))

    def try_mix(self, counts: Counts) -> MonthTrial:
        """Schedule the cluster with the mix *counts*. Results are cached."""
        if counts not in self._trials:
            self._trials[counts] = self._run_trial(counts)
        return self._trials[counts]

    def _run_trial(self, counts: Counts) -> MonthTrial:
        for earlier in self._trials.values():
            if earlier.shortage or earlier.cluster is not self.cluster:
                earlier.cluster.release_scheduler()
        cluster = self.cluster.with_nodes(counts) if any(counts) else self.cluster
        with cluster.schedule() as placer:
            trial = MonthTrial(cluster, trial_state(placer.state))
            trial.shortage = self._shortages.get(counts) or self._find_first_shortage(trial, placer)
        return trial

    def commit(self, counts: Counts) -> MonthExpansion:
        """Add the mix *counts* to the cluster permanently, and return the expansion of the result."""
        trial = self.try_mix(counts)
        self.cluster.adopt(trial.cluster)
        expansion = replace(self)  # without the caches
        expansion._trials[self.nothing] = replace(trial, cluster=self.cluster)
        return expansion

    def find_shortage(self, counts: Counts) -> PendingPods | None:
        if counts in self._shortages:
            return self._shortages[counts]
        shortage = self.try_mix(counts).shortage
        if shortage and any(counts):  # Such a mix is rarely bought, and its trial holds two copies of the state.
            self._shortages[counts] = shortage
            del self._trials[counts]
        return shortage

    def select_offers(self, candidates: OfferMask, shortage: PendingPods | None) -> OfferMask:
        """Return the preferred shape among the *candidates* whose new node would take the first pod of *shortage*."""
        cluster, untried = self.cluster, np.flatnonzero(candidates).tolist()
        home = cluster.home_of(shortage.state, shortage.pods[0]) if shortage else ""
        selected = np.zeros(len(candidates), bool)
        # Trial nodes are costly, and those of the preferred pool usually take the pod.
        while preferred := cluster.choose_offer([cluster.offers[index] for index in untried], home):
            useful = [index for index in untried if cluster.offers[index].pool == preferred.pool]
            untried = [index for index in untried if index not in useful]
            if shortage:
                is_accepting = find_accepting_offers(shortage, [cluster.offers[index].offer for index in useful])
                useful = list(compress(useful, is_accepting))
            if chosen := cluster.choose_offer([cluster.offers[index] for index in useful], home):
                same_shape = self.market.find_same_shape(cluster.offers.index(chosen))
                selected[[index for index in useful if index in same_shape]] = True
                break
        return selected

    def _find_first_shortage(self, trial: MonthTrial, placer: PodPlacer) -> PendingPods | None:
        """Return pods that lack a node now or after a failure, even though pools add and replace nodes."""
        cluster, state = trial.cluster, trial.scheduled
        pods = self._select_helpable(state, state.pending_pods(), "")
        if self.skips_autoscaled:
            pods = [pod for pod in pods if not cluster.is_autoscaled(cluster.home_of(state, pod))]
        if pods:
            return self._narrow_to_one_pool(PendingPods(state, cluster.profile, pods))
        shortage = self._find_shortage_after_failures(trial, placer)
        if shortage is None:
            return None
        self.cluster.last_failure = () if shortage.zone else shortage.nodes
        return self._narrow_to_one_pool(shortage)

    def _find_shortage_after_failures(self, trial: MonthTrial, placer: PodPlacer) -> PendingPods | None:
        budget = WorkBudget(ORDERS_WORK if self.is_thorough or trial.cluster.is_small else 0)
        orders = OrderTrial(FitChecker.for_drains(placer), partial(self._select_needed, trial), budget)
        for nodes, zone in self._list_failures(trial):
            if shortage := orders.try_first_order(nodes, zone):
                return shortage
            if not trial.cluster.has_fixed_node(nodes):  # An autoscaled pool adds a node for whichever pod comes last.
                orders.tight_failures.pop((nodes, zone), None)
            if nodes == self.cluster.last_failure and (shortage := orders.try_worst_orders(nodes, zone)):
                return shortage
        return next(orders.try_other_orders(), None)

    def _select_needed(self, trial: MonthTrial, shortage: PendingPods) -> PendingPods | None:
        """Return those pods of *shortage*, which follows a failure, that the plan must buy nodes for."""
        shortage = _blame_preemptors(trial.scheduled, shortage)
        if self.spares:
            shortage = self._without_spares(trial, shortage, self.spares)
        pods = self._select_helpable(shortage.state, shortage.pods, failure_kind(shortage.nodes, shortage.zone))
        if not pods:
            return None
        shortage = self._without_optional(
            trial, _let_planned_pools_respond(trial.cluster, shortage._replace(pods=pods))
        )
        if shortage.pods:
            return shortage
        trial.responses.append(measure_pools(shortage.state))
        return None

    def _without_spares(self, trial: MonthTrial, shortage: PendingPods, spares: SpareReplicas) -> PendingPods:
        """Return *shortage* without its spare replicas, and record their workloads in *trial*."""
        pods = self._select_helpable(shortage.state, shortage.pods, failure_kind(shortage.nodes, shortage.zone))
        if not pods:
            return shortage
        shortage, workloads = spares.excuse(trial.scheduled, shortage._replace(pods=pods))
        trial.excused |= workloads
        return shortage

    def _without_optional(self, trial: MonthTrial, shortage: PendingPods) -> PendingPods:
        """Return *shortage* without its optional replicas, and record their workloads in *trial*."""
        if self.select_optional is None:
            return shortage
        optional = self.select_optional(trial.scheduled, shortage.state, shortage.pods)
        for pod in optional:
            trial.optional.setdefault(
                pod_workload_key(shortage.state, pod), failure_kind(shortage.nodes, shortage.zone)
            )
        return shortage._replace(pods=[pod for pod in shortage.pods if pod not in optional])

    def _list_failures(self, trial: MonthTrial) -> Iterable[tuple[Nodes, str]]:
        """List the failures to check. The last one that left pods Pending comes first, as it often does so again."""
        state, last = trial.scheduled, self.cluster.last_failure
        if self.is_thorough:
            failures = list(enumerate_failures(state, self.survive))
        else:
            failures = list(sample_failures(state, self.survive, trial.cluster.group_nodes().values()))
        if self.skips_autoscaled or (self.can_replace_nodes and self.can_replace_nodes(state)):
            failures = [(nodes, zone) for nodes, zone in failures if zone or trial.cluster.has_fixed_node(nodes)]
        if last and max(last) < len(state.nodes):  # It may name a node of a larger mix.
            failures.insert(0, (last, ""))
        return dict.fromkeys(failures)

    def _select_helpable(self, state: ClusterState, pods: Iterable[int], failure: str) -> list[int]:
        waiting = (pod for pod in pods if not (belongs_to_node(state, pod) or state.template_of(pod).scheduling_gates))
        return [pod for pod in waiting if (pod_workload_key(state, pod), failure) not in self.unhelped]

    def _narrow_to_one_pool(self, shortage: PendingPods) -> PendingPods:
        """Return *shortage* with only its largest pod, which comes first, and the others that run in the same pool."""
        state, requests = shortage.state, shortage.state.requests_of(shortage.pods)
        largest = shortage.pods[int(np.lexsort((requests[:, CPU], requests[:, MEMORY]))[-1])]
        home = self.cluster.home_of(state, largest)
        others = [pod for pod in shortage.pods if pod != largest and self.cluster.home_of(state, pod) == home]
        return shortage._replace(pods=[largest, *others])


def _blame_preemptors(state: ClusterState, shortage: PendingPods) -> PendingPods:
    """Return the pods that need capacity after a failure in *state*: for preempted pods, their preemptors."""
    displaced = set(map(state.pod_key, pods_on_nodes(state, shortage.nodes)))
    if displaced.issuperset(map(shortage.state.pod_key, shortage.pods)):
        return shortage
    profile = replace(shortage.profile, preemption=False)
    return find_shortage_after(state, profile, shortage.nodes, shortage.zone) or shortage


def _let_planned_pools_respond(cluster: PlannedCluster, shortage: PendingPods) -> PendingPods:
    """Return the pods that stay Pending although the autoscaled pools grow. The plan raises their limits to match."""

    def list_offers(shortage: PendingPods) -> Iterator[Offer]:
        untried = [entry for entry in cluster.offers if cluster.is_autoscaled(entry.pool)]
        home = cluster.home_of(shortage.state, shortage.pods[0])
        while chosen := cluster.choose_offer(untried, home):
            yield chosen.offer
            untried.remove(chosen)

    autoscaled_nodes = [node for node in shortage.nodes if cluster.is_autoscaled(cluster.pool_of[node])]
    return let_pools_respond(shortage, autoscaled_nodes, list_offers)
