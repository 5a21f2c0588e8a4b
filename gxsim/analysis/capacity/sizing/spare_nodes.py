"""Find the nodes that a plan could do without: autoscaled pools would add them, or they only restart spare replicas."""

from collections.abc import Iterator, Sequence
from functools import partial

from gxsim.analysis.capacity.pool_response import let_pools_respond
from gxsim.analysis.capacity.sizing.orders import OrderScreen
from gxsim.analysis.capacity.spare_replicas import SpareReplicas
from gxsim.analysis.fit.buying.buyer import Expansion
from gxsim.analysis.fit.buying.market import Counts
from gxsim.analysis.fit.buying.offers import Offer, Offers, build_offers
from gxsim.analysis.fit.checker import reschedule_stranded_pods
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placement.place import place_case
from gxsim.kube.node_pools.capacity import ClusterTotals, PoolUsage
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import NodePool, find_pool


class AutoscaledExpansion(Expansion):
    """The Case of *offers*, whose autoscaled pools grow within their limits after each failure of *screen*."""

    def __init__(self, offers: Offers, screen: OrderScreen):
        self._offers, self._screen = offers, screen
        self._copies, _ = build_offers((), offers.case([0] * len(offers.offers)))

    def find_shortage(self, counts: Counts) -> PendingPods | None:
        placed = place_case(self._offers.case(counts))
        state = reschedule_stranded_pods(placed.state, placed.case.profile)
        outcome = self._screen.check(state, self._respond)
        return outcome if isinstance(outcome, PendingPods) else None

    def _respond(self, shortage: PendingPods) -> PendingPods:
        state = shortage.state
        autoscaled_nodes = [node for node in shortage.nodes if _find_autoscaled_pool(state, state.nodes[node])]
        return let_pools_respond(shortage, autoscaled_nodes, partial(_list_allowed_copies, self._copies))


class StayUpExpansion(Expansion):
    """The Case of *offers*, whose spare replicas may stay Pending after each failure of *screen*.

    ``excused`` has the workloads whose spare replicas do that, by mix.
    """

    def __init__(self, offers: Offers, screen: OrderScreen):
        self._offers, self._screen = offers, screen
        self.excused: dict[Counts, set[str]] = {}

    def find_shortage(self, counts: Counts) -> PendingPods | None:
        placed = place_case(self._offers.case(counts))
        state = reschedule_stranded_pods(placed.state, placed.case.profile)
        replicas, excused = SpareReplicas(state, placed.case.model), self.excused.setdefault(counts, set())

        def excuse(shortage: PendingPods) -> PendingPods:
            pods = [pod for pod in shortage.pods if shortage.state.pod_key(pod) not in self._screen.ignored]
            if not pods:
                return shortage
            shortage, workloads = replicas.excuse(state, shortage._replace(pods=pods))
            excused.update(workloads)
            return shortage

        outcome = self._screen.check(state, excuse)
        return outcome if isinstance(outcome, PendingPods) else None


def is_ended_by_pools(shortage: PendingPods, case: Case) -> bool:
    """Return True if the pods of *shortage* find a node once the pools of *case* have replaced or added nodes."""
    if not case.cluster.node_pools:
        return False
    copies, _ = build_offers((), case)
    return not let_pools_respond(shortage, shortage.nodes, partial(_list_allowed_copies, copies)).pods


def _list_allowed_copies(copies: Sequence[Offer], shortage: PendingPods) -> Iterator[Offer]:
    state, totals = shortage.state, ClusterTotals.from_state(shortage.state)
    for offer in copies:
        pool = _find_autoscaled_pool(state, offer.node)
        if pool is None or PoolUsage(state, pool).exceeded_limit(offer.node):
            continue
        if not totals.exceeded_maximum(offer.node, pool.cluster_maxima):
            yield offer


def _find_autoscaled_pool(state: ClusterState, node: Node) -> NodePool | None:
    pool = find_pool(state.cluster.node_pools, node)
    return pool if pool and pool.autoscaler else None
