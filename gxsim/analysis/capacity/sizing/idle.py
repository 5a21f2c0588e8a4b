"""Divide the idle capacity of each pool by the condition that keeps it."""

import math
from collections.abc import Iterator, Mapping, Sequence

import numpy as np

from gxsim.analysis.capacity.pool_limits import PoolLimits
from gxsim.analysis.capacity.sizing.idle_table import IDLE_PARTS, IdlePart, IdlePartRow
from gxsim.analysis.capacity.sizing.limit import requested_shares
from gxsim.analysis.capacity.sizing.surplus import PoolSurplus, SurplusSearch
from gxsim.analysis.placement.blocker_labels import resource_label
from gxsim.analysis.placement.cost import summarise_cost
from gxsim.analysis.placement.place import Placed
from gxsim.analysis.placement.totals import NodeCharges
from gxsim.model.base.table import Table
from gxsim.util.units import listed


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
        state = self._surplus.failover.states[-1]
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
