"""Check that a plan still survives its failures once rollouts have spread the pods, and find the nodes that would.

New nodes join empty, so at first they have a gap for any pod. Every rollout then moves pods to the emptiest nodes,
until all are about equally full. A large pod may then find no gap after a failure.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from typing import Annotated

import numpy as np
from msgspec import Struct

from gxsim.analysis.base.runs.work_budget import SWEEP_WORK, WorkBudget
from gxsim.analysis.capacity.large_pods import LARGE_SHARE, measure_pod_shares, name_original, raise_priority
from gxsim.analysis.capacity.sizing.mix_table import MixRow
from gxsim.analysis.fit.buying.buyer import NodeBuyer, OfferMask
from gxsim.analysis.fit.buying.market import Counts, NodeMarket, weigh_nodes
from gxsim.analysis.fit.buying.offers import Offers
from gxsim.analysis.fit.buying.trial_nodes import add_offered_nodes, find_accepting_offers
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import belongs_to_node, is_pinned_to_nodes
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placer import PodPlacer
from gxsim.analysis.fit.sampling import FailureTolerance, enumerate_failures
from gxsim.kube.controllers.volume.ephemeral_claims import create_trial_pod
from gxsim.kube.scheduler import SchedulerProfile, trial_state
from gxsim.kube.state import ClusterState
from gxsim.model.base.table import Row, Table, TableSchema

WORK_PER_POD = 2  # fitted to the CPU time of replacing each pod and trying the failures, on 30 nodes


class RolloutShortageRow(Row, frozen=True):
    """The workloads that a failure leaves Pending on the recommended nodes, once rollouts have spread the pods."""

    workload: Annotated[str, "Namespace and name of the workload; the one with the largest pods is first"]
    failure: Annotated[str, "The first failed nodes or zone that leave it Pending"]
    nodes_lacking: Annotated[int | None, "Further nodes that the plan then needs, for all rows; empty: unknown"]


ROLLOUT_SHORTAGES = TableSchema.of(RolloutShortageRow, "rollout_shortages", given_by=("gxsim size",))


class LastingPlan(Struct, frozen=True):
    """The further ``nodes``, as rows of ``mixes``, with which a plan lasts if the workloads ``preempting`` may preempt.

    Their ``cost`` is per hour, or else a count. They exceed the limits of the ``full_pools``.
    """

    nodes: Sequence[MixRow]
    cost: float
    preempting: tuple[str, ...] = ()
    full_pools: tuple[str, ...] = ()

    @property
    def count(self) -> int:
        return sum(row.nodes for row in self.nodes)


@dataclass(frozen=True, slots=True, kw_only=True)
class RolloutRisk:
    """The first of the ``shortages`` of each workload after rollouts, with the largest pods first, and their ``table``.

    ``cheapest`` ends them, and is None if the search has found nothing. ``with_nodes`` does so without priorities. It
    is also None if priorities alone suffice, because only the table then needs that search.
    """

    shortages: Mapping[str, PendingPods]
    table: Table[RolloutShortageRow] = field(compare=False)
    cheapest: LastingPlan | None = None
    with_nodes: LastingPlan | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class RolloutScreen:
    """Checks the plans for the failures to ``survive`` that choose among the ``offers``.

    Pods in ``ignored`` may stay Pending. Only the failures that displace a large pod are tried, unless the plan
    ``has_empty_spares`` because evenly spread pods did not fit.
    """

    profile: SchedulerProfile
    survive: FailureTolerance
    ignored: Collection[str]
    offers: Offers
    has_empty_spares: bool = False

    def find_shortages(self, state: ClusterState, preempting: Collection[str] = ()) -> Iterator[PendingPods]:
        """Spread the pods of *state*, and yield those that each failure leaves Pending.

        The workloads *preempting* get a higher priority.
        """
        shares = measure_pod_shares(state)
        if not (any(self.survive) and (self.has_empty_spares or shares.max(initial=0.0) >= LARGE_SHARE)):
            return
        placer = PodPlacer(trial_state(state), self.profile)
        _replace_pods(placer, sorted(state.bound_pods().tolist(), key=lambda pod: -shares[pod]), preempting)
        spread = placer.state
        failures = list(enumerate_failures(spread, self.survive))
        if not self.has_empty_spares:
            with_large_pod = set(spread.pod_node[measure_pod_shares(spread) >= LARGE_SHARE].tolist())
            failures = [(nodes, zone) for nodes, zone in failures if not with_large_pod.isdisjoint(nodes)]
        ignored = {*self.ignored, *map(spread.pod_key, spread.pending_pods())}
        yield from FitChecker.for_drains(placer).find_shortages(failures, ignored)

    def find_lacking_nodes(
        self, state: ClusterState, planned: Counts, preempting: Collection[str] = ()
    ) -> Counts | None:
        """Return the nodes that *state*, which has the *planned* ones, lacks after rollouts.

        Return None if no nodes help, or if the limit on work ends the search first.
        """
        offers, probe = self.offers.offers, trial_state(state)
        max_counts = np.array([offer.max_nodes for offer in offers]) - (planned or 0)
        expansion = _SpreadExpansion(self, state, preempting)
        if not offers:
            return None if expansion.find_shortage(()) else ()
        add_offered_nodes(probe, offers, self.profile)
        market = NodeMarket(offers, probe, max_counts)
        buyer = NodeBuyer(expansion, market, weigh_nodes([offer.node for offer in offers]))
        return buyer.buy(market.nothing)


def _replace_pods(placer: PodPlacer, pods: Sequence[int], preempting: Collection[str]) -> None:
    """Replace those of *pods* that can move, one at a time."""
    state, with_priority = placer.state, cache(raise_priority)
    for pod in pods:
        if belongs_to_node(state, pod) or is_pinned_to_nodes(state, pod, [state.pod_node.item(pod)]):
            continue
        template, owner, ordinal = state.template_of(pod), state.pod_owner.item(pod), state.pod_ordinal.item(pod)
        if name_original(state, pod) in preempting:
            template = with_priority(template)
        state.delete(pod)
        replacement = create_trial_pod(state, state.pod_names[pod], template, owner=owner, ordinal=ordinal)
        placer.place_pending([replacement])


class _SpreadExpansion:
    """The planned *state* with further nodes, after rollouts have spread its pods over all of them."""

    def __init__(self, screen: RolloutScreen, state: ClusterState, preempting: Collection[str]):
        self._screen, self._state, self._preempting = screen, state, preempting
        self._budget = WorkBudget(SWEEP_WORK)

    def find_shortage(self, counts: Counts) -> PendingPods | None:
        self._budget.charge(WORK_PER_POD * int(self._state.pod_active.sum()))
        screen, state = self._screen, trial_state(self._state)
        added = [offer for offer, count in zip(screen.offers.offers, counts, strict=True) for _ in range(count)]
        add_offered_nodes(state, added, screen.profile)
        return next(screen.find_shortages(state, self._preempting), None)

    def is_ruled_out(self, counts: Counts) -> bool:
        return not self._budget.remaining  # The smallest mix so far then stands.

    def select_offers(self, candidates: OfferMask, shortage: PendingPods | None) -> OfferMask:
        if shortage is None or not self._budget.remaining:
            return np.zeros_like(candidates)
        return candidates & find_accepting_offers(shortage, self._screen.offers.offers)
