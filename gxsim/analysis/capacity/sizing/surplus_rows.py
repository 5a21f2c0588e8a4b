"""Explain the nodes of a plan by the condition that keeps them, in the tables ``node_count`` and ``idle``.

The first leads from a planner's arithmetic, requests divided by allocatable, to the nodes that each pool has in a plan.
The second divides the idle capacity of each pool.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from gxsim.analysis.capacity.pool_limits import PoolLimits
from gxsim.analysis.capacity.sizing.limit import LimitFinder, requested_shares
from gxsim.analysis.capacity.sizing.surplus import DrainPass, PoolSurplus, SurplusSearch
from gxsim.analysis.capacity.sizing.surplus_tables import (
    IDLE_PARTS,
    NODE_COUNT,
    CountReason,
    IdlePart,
    IdlePartRow,
    NodeCountRow,
)
from gxsim.analysis.fit.displaced_pods import belongs_to_node, can_be_emptied
from gxsim.analysis.fit.placement.blocker_labels import constraint_label, resource_label
from gxsim.analysis.fit.placement.cost import summarise_cost
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fit.placement.totals import NodeCharges
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.loader.node_pools.membership import Pool, find_pools, name_pools
from gxsim.model.base.table import Table
from gxsim.util.units import listed

DIGITS = 6


class NodeFloor(NamedTuple):
    """The nodes that the requests for the binding ``resource`` fill: ``without_daemons``, and ``with_daemons``."""

    resource: str
    without_daemons: float
    with_daemons: float


def count_nodes(search: SurplusSearch) -> Table[NodeCountRow]:
    """Build the table ``node_count`` for the pools of *search*. A pool that loses all its nodes has no rows."""
    surpluses = (surplus for surplus in search.surpluses if len(surplus.removed) < len(surplus.pool.nodes))
    return NODE_COUNT.build(row for surplus in surpluses for row in _build_rows(search, surplus))


def find_enlarged_pools(state: ClusterState, present: int) -> list[Pool]:
    """Return the pools of *state* under the names that its first *present* nodes have without the others.

    If the new nodes lack a label that all workers have and some pod selects, they alone would be called ``workers``.
    """
    names_today, pools = name_pools(state.nodes[:present], state.cluster), dict[str, Pool]()
    for pool in find_pools(state):
        name = names_today[pool.nodes[0]] if pool.nodes[0] < present else pool.name
        earlier = pools[name].nodes if name in pools else ()
        pools[name] = replace(pool, name=name, nodes=tuple(sorted((*earlier, *pool.nodes))))
    return list(pools.values())


def compute_floor(state: ClusterState, rows: Sequence[int]) -> NodeFloor:
    """Return how many nodes of their mean size the pods on the nodes *rows* fill, but no more than there are."""
    daemons = [pod for pod in pods_on_nodes(state, rows) if belongs_to_node(state, pod)]
    of_daemons = state.requests_of(daemons).sum(axis=0) if daemons else np.zeros(len(state.resources))
    demand, size = state.requested[rows].sum(axis=0) - of_daemons, state.allocatable[rows].mean(axis=0)
    usable = size - of_daemons / len(rows)
    needed = np.divide(demand, usable, out=np.zeros(len(size)), where=usable > 0)
    resource = int(needed.argmax())
    with_daemons = min(float(needed[resource]), len(rows))
    without_daemons = min(float(demand[resource] / max(size[resource], 1)), with_daemons)
    return NodeFloor(state.resources[resource], without_daemons, with_daemons)


def _build_rows(search: SurplusSearch, surplus: PoolSurplus) -> Iterator[NodeCountRow]:
    cluster = search.cluster
    planned = [node for node in surplus.pool.nodes if node not in surplus.removed]
    floor = compute_floor(cluster.planned, cluster.find_rows(cluster.planned, planned))
    unruled = search.drain_without_rules(surplus)
    left = [node for node in surplus.left if node not in unruled.nodes]
    pinned = _count_pinned(search, unruled.state, left) - max(1, math.ceil(floor.with_daemons))
    # Without a failure to survive, nodes that drain are only the price of the order in which pods were placed.
    found = {
        CountReason.FAILURE: len(surplus.failover.nodes) if any(cluster.survive) else 0,
        CountReason.CONSTRAINTS: len(unruled.nodes) + max(0, pinned),
        CountReason.KEPT: len(surplus.withheld),
        CountReason.PACKING: math.inf,
    }

    nodes = dict.fromkeys(CountReason, 0.0)
    nodes[CountReason.REQUESTS] = round(floor.without_daemons, DIGITS)
    nodes[CountReason.DAEMON_SETS] = round(round(floor.with_daemons, DIGITS) - nodes[CountReason.REQUESTS], DIGITS)
    # Pods that move to another pool, or a drain of small nodes, can free more nodes than the arithmetic leaves.
    for reason, amount in found.items():
        nodes[reason] = max(0.0, min(float(amount), round(len(planned) - sum(nodes.values()), DIGITS)))

    whys = {
        CountReason.REQUESTS: resource_label(floor.resource),
        CountReason.PACKING: unruled.blocker and f"with one node fewer, {unruled.blocker}",
        CountReason.KEPT: search.hold,
    }
    if nodes[CountReason.CONSTRAINTS]:
        whys[CountReason.CONSTRAINTS] = _explain_constraints(search, surplus, unruled)
    cost = summarise_cost([cluster.peak.nodes[node] for node in planned])
    for reason, amount in nodes.items():
        share = amount / len(planned)
        yield NodeCountRow(
            pool=surplus.pool.name,
            reason=reason.value,
            nodes=amount,
            cost_per_month=None if cost.cost_per_month is None else round(share * cost.cost_per_month, 4),
            currency=cost.currency,
            why=whys.get(reason, "") if amount else "",
        )


def _count_pinned(search: SurplusSearch, state: ClusterState, nodes: Sequence[int]) -> int:
    """Count the *nodes* that cannot go in *state*. The last one in the zone of a volume is among them."""
    rows = search.cluster.find_rows(state, nodes)
    return sum(node in search.pinned or not can_be_emptied(state, row) for node, row in zip(nodes, rows, strict=True))


def _explain_constraints(search: SurplusSearch, surplus: PoolSurplus, unruled: DrainPass) -> str:
    """Name the rule that kept a node which drains without rules, and the nodes that cannot go."""
    cluster, failover, reasons = search.cluster, surplus.failover, []
    if unruled.nodes and failover.shortage:
        finder = LimitFinder(failover.state, cluster.case.profile, cluster.survive, cluster.ignored)
        if (limit := finder.for_shortage(failover.shortage)) and limit.violation:
            reasons.append(f"{constraint_label(limit.violation)} of {limit.workload}")
    reasons.append(search.explain_pinned(surplus.left))
    return "; ".join(filter(None, reasons)) or "affinity, spread or volumes limit where pods may go"


def split_idle(search: SurplusSearch, today: Placed) -> Table[IdlePartRow]:
    """Build the table ``idle`` for the cluster as it is placed *today*."""
    idle_shares = NodeCharges(today).idle_shares
    splitters = (_IdleSplitter(search, surplus, today) for surplus in search.surpluses)
    return IDLE_PARTS.build(row for splitter in splitters for row in splitter.build_rows(idle_shares))


class _IdleSplitter:
    """Builds the rows of one pool."""

    def __init__(self, search: SurplusSearch, surplus: PoolSurplus, today: Placed):
        self._search, self._surplus, self._today = search, surplus, today
        self._pool, self._nodes = surplus.pool, search.cluster.peak.nodes
        self._freed: dict[IdlePart, Sequence[int]] = {
            IdlePart.REMOVABLE: surplus.removed,
            IdlePart.WITHHELD: surplus.withheld,
            IdlePart.FAILOVER: surplus.failover.nodes,
        }

    def build_rows(self, idle_shares: Mapping[int, float]) -> Iterator[IdlePartRow]:
        """Yield the parts of the pool. Each but the saving is capped by the idle capacity that earlier ones leave."""
        pool, nodes, left = self._pool, self._nodes, self._surplus.left
        cost = summarise_cost([nodes[node] for node in pool.nodes])
        weights = dict.fromkeys(pool.nodes, 1.0)
        if cost.cost_per_month:
            weights = {node: summarise_cost([nodes[node]]).cost_per_month or 0.0 for node in pool.nodes}
        amounts = {part: sum(weights[node] for node in freed) for part, freed in self._freed.items()}
        members = self._freed | {IdlePart.PINNED: [node for node in left if node in self._search.pinned]}
        packed = self._find_fullest()[1] * sum(weights[node] for node in left)  # what perfect packing would need
        amounts[IdlePart.PINNED] = max(0.0, sum(weights[node] for node in members[IdlePart.PINNED]) - packed)
        amounts[IdlePart.STRANDED] = math.inf

        rest = sum(weights[node] * idle_shares[node] for node in pool.nodes)
        for part, wanted in amounts.items():
            amount = wanted if part is IdlePart.REMOVABLE else min(wanted, rest)
            rest = max(0.0, rest - amount)
            share = amount / sum(weights.values())
            yield IdlePartRow(
                pool=pool.name,
                part=part.value,
                nodes=len(members[part]) if part in members else None,
                percent=round(100 * share, 6),
                node_equivalents=round(share * len(pool.nodes), 6),
                cost_per_month=None if cost.cost_per_month is None else round(share * cost.cost_per_month, 4),
                currency=cost.currency,
                why=self._explain(part) if amount else "",
            )

    def _find_fullest(self) -> tuple[str, float]:
        """Return the most requested resource of the nodes that are left, and its share."""
        state = self._surplus.failover.state
        is_selected = np.zeros(len(state.nodes), bool)
        is_selected[self._search.cluster.find_rows(state, self._surplus.left)] = True
        shares = requested_shares(state, is_selected)
        return state.resources[int(shares.argmax())], float(shares.max())

    def _explain(self, part: IdlePart) -> str:
        match part:
            case IdlePart.REMOVABLE:
                return "their pods fit elsewhere, also after a failure" + self._describe_minimum(part)
            case IdlePart.WITHHELD:
                return self._search.hold + self._describe_minimum(part)
            case IdlePart.FAILOVER:
                return "without them, a failure leaves pods Pending" + self._describe_minimum(part)
            case IdlePart.PINNED:
                return self._search.explain_pinned(self._surplus.left)
        resource, share = self._find_fullest()
        reasons = [f"the nodes that are left have {share:.0%} of their {resource_label(resource)} requested"]
        if blocker := self._surplus.failover.blocker:
            reasons.append(f"with one fewer, {blocker}")
        if self._search.cluster.peak.pod_active.sum() > self._today.state.pod_active.sum():
            reasons.append("that includes the replicas of the recorded peak")
        return "; ".join(reasons)

    def _describe_minimum(self, part: IdlePart) -> str:
        """Name the node groups that fall below their minimum once *part* and those before it are gone."""
        parts = list(self._freed)
        names = [self._nodes[node].name for gone in parts[: parts.index(part) + 1] for node in self._freed[gone]]
        limits = PoolLimits(self._today.case.cluster, ()).check_removal(names).records() if self._pool.groups else []
        groups = list(dict.fromkeys(limit.pool for limit in limits))
        return f"; the minimum of {listed(groups)} keeps them too" if groups else ""
