"""Karpenter's consolidation: it removes nodes whose pods fit on the others, plus at most one cheaper node.

``Consolidator`` chooses one command at a time, and ``removal`` carries it out.

Sources, in karpenter pkg/controllers: consolidation.go, multinodeconsolidation.go and singlenodeconsolidation.go in
disruption, and ValidatePodsDisruptable in state/statenode.go.
"""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache, cached_property
from itertools import zip_longest
from operator import le
from typing import NamedTuple

from gxsim.kube.controllers.common.deletion import deletion_cost
from gxsim.kube.controllers.disruption.eviction import check_eviction
from gxsim.kube.controllers.disruption.pdb import PDBStatuses
from gxsim.kube.node_pools.candidates import PRICE_TOLERANCE, PriceList, RemovalPrecheck, Shape, instance_type
from gxsim.kube.node_pools.disruption import (
    EMPTY,
    UNDERUTILIZED,
    Blocker,
    KeepCause,
    is_older_than,
    pods_to_move,
    remaining_disruptions,
    snapshot_pod,
)
from gxsim.kube.node_pools.scale_up import PlannedNode, plan_scale_up
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.model.k8s.node import Node, Taint
from gxsim.model.k8s.node_pool import NodePool, Offering, Scaler, has_one_currency, is_spot
from gxsim.model.k8s.pod import PodTemplate, is_tolerated
from gxsim.util.grouping import group_by
from gxsim.util.units import duration_s

DO_NOT_DISRUPT = "karpenter.sh/do-not-disrupt"  # apis/v1/labels.go
DISRUPTED = Taint("karpenter.sh/disrupted", "", "NoSchedule")  # Pods that tolerate it are not evicted.
SPOT_TO_SPOT_GATE, MIN_CHEAPER_SPOT_TYPES = "SpotToSpotConsolidation", 15
MAX_MERGED_NODES = 100
RETRY_SHARE = 0.25  # assumed: a failed trial is repeated once this share of its requests has become free
PODS_PER_TRIAL = 100  # A larger trial counts as several towards the bounds on work.


class DisruptionCommand(NamedTuple):
    """The rows of the ``nodes`` that Karpenter deletes in one step, and the ``replacement`` that it launches first.

    It expects their pods on the ``nominated`` nodes.
    """

    nodes: tuple[int, ...]
    replacement: PlannedNode | None = None
    nominated: frozenset[int] = frozenset()


class InFlight(NamedTuple):
    """The nodes that the last command ``nominated``, and the pool name of each node that it is ``deleting``."""

    nominated: frozenset[int] = frozenset()
    deleting: tuple[str, ...] = ()


NOTHING_IN_FLIGHT = InFlight()


def find_eviction_blockers(state: ClusterState, node: int, now: float = 0.0) -> Iterator[Blocker]:
    """Yield the annotation of *node* and its pods that keep Karpenter from disrupting it *now*."""
    if state.nodes[node].annotations.get(DO_NOT_DISRUPT) == "true":
        yield Blocker(KeepCause.NODE_ANNOTATION, setting=DO_NOT_DISRUPT)
    statuses = state.records.get_or_create(PDBStatuses)
    for pod in pods_on_nodes(state, [node]):
        tolerations = state.template_of(pod).tolerations
        if forbids_disruption(state, pod, now):
            yield Blocker(KeepCause.DO_NOT_DISRUPT, pod)
        elif not (state.pod_static[pod] or is_tolerated(DISRUPTED, tolerations)) and check_eviction(
            state, pod, statuses
        ):
            yield Blocker(KeepCause.PDB, pod)


def forbids_disruption(state: ClusterState, pod: int, now: float = 0.0) -> bool:
    """Return True if the pod's ``do-not-disrupt`` is "true", or a duration that has not passed since it started.

    Source: IsDoNotDisruptActive in utils/pod/scheduling.go.
    """
    value = state.template_of(pod).annotations.get(DO_NOT_DISRUPT)
    if value in (None, "true"):
        return value == "true"
    try:
        protected_s = duration_s(value)
    except ValueError:
        return False
    if 0 < state.pod_created_s[pod] < now - protected_s:  # created during the run
        return False
    given = snapshot_pod(state, pod)
    return protected_s > 0 and not (given and is_older_than(state, given.start_s, protected_s))


class Consolidator:
    """Chooses Karpenter's next command among *candidates*, which map node rows to their pools.

    It is valid until the state changes. ``blockers`` collects what keeps the nodes that it has looked at.
    """

    def __init__(
        self,
        state: ClusterState,
        candidates: Mapping[int, NodePool],
        profile: SchedulerProfile,
        prices: PriceList,
        now_unix_s: float | None,
        now: float = 0.0,
    ):
        self._state, self._candidates, self._profile, self._prices = state, candidates, profile, prices
        self._now_unix_s, self._now = now_unix_s, now
        self.blockers: dict[int, tuple[Blocker, ...]] = {}
        self.retry_slack: dict[tuple[int, ...], Shape] = {}  # by the nodes of a failed trial
        self.trial_count = 0
        self._budgets: dict[tuple[str, str, int], float] = {}
        self._eligible: dict[int, bool] = {}
        self._pods: dict[int, list[int]] = {node: [] for node in candidates}
        for pod in pods_to_move(state, candidates):
            self._pods[state.pod_node.item(pod)].append(pod)

    def find_command(self, last: InFlight, max_trials: float, *, tries_all: bool) -> DisruptionCommand | None:
        """Return the first command that works: delete empty nodes, else consolidate several, else a single one.

        Karpenter looks again while the *last* command still uses up the budget. The nodes that it nominated are no
        candidates for 20 s, which also covers the look after that (StartCommand in disruption/queue.go). If it
        *tries_all*, the nodes that ``may_fit`` rules out follow.
        """
        likely = cache(lambda node: node not in self.blockers and self.may_fit([node]))
        for busy in dict.fromkeys((last, InFlight(last.nominated), NOTHING_IN_FLIGHT)):
            singles = filter(likely, self._single_order)
            if command := self.delete_empty(busy) or self._merge(busy) or self._try_each(singles, busy, max_trials):
                return command
        return self._try_each(self._single_order, NOTHING_IN_FLIGHT, max_trials) if tries_all else None

    def _try_each(self, nodes: Iterable[int], busy: InFlight, max_trials: float) -> DisruptionCommand | None:
        for node in nodes:
            if self.trial_count >= max_trials:
                break
            if self._take_within_budgets([node], UNDERUTILIZED, busy) and (command := self.try_single(node)):
                return command
        return None

    def delete_empty(self, busy: InFlight = NOTHING_IN_FLIGHT) -> DisruptionCommand | None:
        """Return the command that deletes as many empty nodes as the budgets allow, if any."""
        empty = self._take_within_budgets([node for node, pods in self._pods.items() if not pods], EMPTY, busy)
        return DisruptionCommand(tuple(empty)) if empty else None

    @property
    def _single_order(self) -> list[int]:
        """The candidates that have pods, by disruption cost, with the pools taking turns (shuffleCandidates)."""
        by_pool = group_by(self._by_cost, lambda node: self._candidates[node].name)
        return [node for turn in zip_longest(*by_pool.values()) for node in turn if node is not None]

    def try_single(self, node: int) -> DisruptionCommand | None:
        """Return the command that deletes or replaces *node* alone, or else note its blockers."""
        if not self.is_eligible(node) or node in self.blockers:
            return None
        outcome = self._simulate([node])
        if isinstance(outcome, DisruptionCommand):
            return outcome
        self.blockers[node] = (Blocker(outcome),)
        self._note_failure([node])
        return None

    def _note_failure(self, nodes: list[int]) -> None:
        self.retry_slack[tuple(nodes)] = self._precheck.measure_slack(nodes, 1 - RETRY_SHARE)

    def is_eligible(self, node: int) -> bool:
        """Return True if no setting, annotation or PDB keeps *node*. Otherwise note its blockers."""
        if node not in self._eligible:
            blockers = (*self._find_pool_blockers(node), *find_eviction_blockers(self._state, node, self._now))
            if blockers:
                self.blockers[node] = blockers
            self._eligible[node] = not blockers
        return self._eligible[node]

    def _find_pool_blockers(self, node: int) -> Iterator[Blocker]:
        pool, is_empty = self._candidates[node], not self._pods[node]
        settings = pool.disruption
        if settings is None or pool.limits is None:
            yield Blocker(KeepCause.UNKNOWN_SETTINGS, setting="NodePool")
        elif math.isinf(settings.consolidate_after_s):
            yield Blocker(KeepCause.DISABLED, setting="consolidateAfter: Never")
        elif settings.consolidation_policy == "WhenEmpty" and not is_empty:
            yield Blocker(KeepCause.NOT_EMPTY)
        elif not self._get_budget(pool, EMPTY if is_empty else UNDERUTILIZED):
            yield Blocker(KeepCause.NODE_BUDGET)
        elif settings.consolidation_policy == "Balanced" and not is_empty:
            yield Blocker(KeepCause.UNKNOWN_SETTINGS, setting="score under the policy Balanced")

    def _get_budget(self, pool: NodePool, reason: str, deleting: int = 0) -> float:
        if (key := (pool.name, reason, deleting)) not in self._budgets:
            self._budgets[key] = remaining_disruptions(self._state, pool, reason, self._now_unix_s, deleting)
        return self._budgets[key]

    def _take_within_budgets(self, nodes: Sequence[int], reason: str, busy: InFlight) -> list[int]:
        """Return the first eligible *nodes* of each pool that may be disrupted at the same time."""
        taken, counts = [], Counter[str]()
        for node in nodes:
            pool = self._candidates[node]
            is_used_up = counts[pool.name] >= self._get_budget(pool, reason, busy.deleting.count(pool.name))
            if node in busy.nominated or (is_used_up and self._get_budget(pool, reason)):
                continue
            if self.is_eligible(node):  # It notes a budget of 0 as a blocker.
                taken.append(node)
                counts[pool.name] += 1
        return taken

    @cached_property
    def _by_cost(self) -> list[int]:
        occupied = [node for node, pods in self._pods.items() if pods]
        return sorted(occupied, key=lambda node: (self._disruption_cost(node), self._state.nodes[node].name))

    def _disruption_cost(self, node: int) -> float:
        """Return the eviction cost of the pods of *node*, times the share of its lifetime that is left.

        Source: karpenter pkg/utils/disruption/disruption.go. A node's age is counted from when it became Ready.
        """
        state, settings = self._state, self._candidates[node].disruption
        cost = sum(_eviction_cost(state.templates[row]) for row in state.pod_template[self._pods[node]].tolist())
        since_unix_s, taken_unix_s = state.nodes[node].condition_since_unix_s, state.cluster.taken_unix_s
        if since_unix_s is None or taken_unix_s is None or not (settings and settings.expire_after_s):
            return cost
        return cost * min(max(1 - (taken_unix_s - since_unix_s) / settings.expire_after_s, 0.0), 1.0)

    @cached_property
    def _precheck(self) -> RemovalPrecheck:
        return RemovalPrecheck(self._state)

    def may_fit(self, nodes: list[int]) -> bool:
        """Return True if the pods of *nodes* fit on the others and one cheaper node, by their requests alone.

        After a failed trial, the others must also have gained capacity.
        """
        needed = self.retry_slack.get(tuple(nodes))
        if needed and all(map(le, self._precheck.measure_slack(nodes), needed, strict=False)):
            return False
        shapes = self._prices.find_cheaper_shapes([self._state.nodes[node] for node in nodes])
        return self._precheck.may_fit(nodes, shapes)

    def _merge(self, busy: InFlight) -> DisruptionCommand | None:
        """Find by bisection how many of the cheapest candidates to disrupt can go together, if at least two."""
        nodes = self._take_within_budgets(self._by_cost, UNDERUTILIZED, busy)[:MAX_MERGED_NODES]
        low, high, best = 2, len(nodes), None
        while low <= high:
            middle = (low + high) // 2
            if command := self.may_fit(nodes[:middle]) and self._try_several(nodes[:middle]):
                low, best = middle + 1, command
            else:
                high = middle - 1
        return best

    def _try_several(self, nodes: list[int]) -> DisruptionCommand | None:
        outcome = self._simulate(nodes)
        if isinstance(outcome, DisruptionCommand) and not self._relaunches_a_node(outcome):
            return outcome
        self._note_failure(nodes)
        return None

    def _relaunches_a_node(self, command: DisruptionCommand) -> bool:
        """Return True if an old node would do as the replacement, at no higher price (filterOutSameInstanceType)."""
        if (new := command.replacement) is None:
            return False
        options = {instance_type(offering.node) for offering in new.options}
        old = [self._state.nodes[node] for node in command.nodes]
        same = [node for node in old if instance_type(node) in options and is_spot(node) == is_spot(new.node)]
        return any((self._prices.find_price(node) or 0.0) <= (new.offering.price_per_hour or 0.0) for node in same)

    def _simulate(self, nodes: Sequence[int]) -> DisruptionCommand | KeepCause:
        """Let the solver place the pods of *nodes*. Return the command if they need at most one cheaper node."""
        state = self._state
        pools = [pool for pool in state.cluster.node_pools if pool.scaler is Scaler.KARPENTER]
        pods = [pod for node in nodes for pod in self._pods[node]]
        self.trial_count += 1 + len(pods) // PODS_PER_TRIAL
        plan = plan_scale_up(state, pods, self._profile, pools=pools, leaving=nodes, max_nodes=1)
        if plan.is_uncertain:
            return KeepCause.UNKNOWN_PRICE
        if plan.refusals or len(plan.nodes) > 1:
            return KeepCause.NO_FIT
        if not plan.nodes:
            return DisruptionCommand(tuple(nodes), None, plan.hosts)
        new = plan.nodes[0]
        cause = self._compare_prices([state.nodes[node] for node in nodes], new.pool, new.offering)
        return cause or DisruptionCommand(tuple(nodes), new, plan.hosts)

    def _compare_prices(self, old: Sequence[Node], pool: NodePool, new: Offering) -> KeepCause | None:
        """Return why the offering *new* of *pool* does not replace the *old* nodes, or None if it is cheaper.

        Spot prices are unknown, but assumed to be below the on-demand price of the same type.
        """
        if all(map(is_spot, old)) and is_spot(new.node):
            is_enabled = pool.autoscaler is not None and SPOT_TO_SPOT_GATE in pool.autoscaler.feature_gates
            types = {instance_type(offering.node) for offering in pool.offerings}
            has_choice = len(old) > 1 or pool.has_unknown_offerings or len(types) >= MIN_CHEAPER_SPOT_TYPES
            return KeepCause.UNKNOWN_PRICE if is_enabled and has_choice else KeepCause.SPOT_TO_SPOT
        prices = [self._prices.find_price(node) for node in old]
        if len(old) == 1 and instance_type(old[0]) == instance_type(new.node):
            saving = 0.0
        elif None in prices or new.price_per_hour is None or not has_one_currency(self._prices.by_type.values()):
            return KeepCause.UNKNOWN_PRICE
        else:
            saving = sum(filter(None, prices)) - new.price_per_hour
        if saving > PRICE_TOLERANCE or (saving > -PRICE_TOLERANCE and is_spot(new.node)):
            return KeepCause.UNKNOWN_PRICE if any(map(is_spot, old)) else None
        is_uncertain = pool.has_unknown_offerings or is_spot(new.node)
        return KeepCause.UNKNOWN_PRICE if is_uncertain else KeepCause.NO_CHEAPER_NODE


def _eviction_cost(template: PodTemplate) -> float:
    """Source: EvictionCost in karpenter pkg/utils/disruption/disruption.go."""
    cost = 1.0 + deletion_cost(template.annotations) / 2**27 + template.priority / 2**25
    return min(max(cost, -10.0), 10.0)
