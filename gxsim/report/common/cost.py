"""Describe how a change of nodes affects the monthly cost."""

from gxsim.analysis.fit.placement.cost import ADDED, AFTER, BEFORE, REMOVED, SETTLED, CostRow
from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.table import Table
from gxsim.util.units import counted

SPOT_ON_DEMAND = "Spot nodes are counted at on-demand prices."


def cost_lines(cost: Table[CostRow]) -> list[str]:
    """Summarise the monthly cost before and after. The list is empty unless an added or removed node has a price."""
    rows = {row.which: row for row in cost.records()}
    changed = [which for which in (ADDED, REMOVED) if which in rows and rows[which].nodes]
    priced = {which for which, row in rows.items() if row.nodes and row.cost_per_month is not None}
    if priced.isdisjoint(changed):
        return []
    amounts = {which: format_money(row.cost_per_month, row.currency) for which, row in rows.items()}
    changes = "; ".join(f"{counted(rows[which].nodes, 'node')} {which}: {amounts[which]}" for which in changed)
    return [f"Monthly cost: {amounts[BEFORE]} → {amounts[AFTER]} ({changes}).", *_spot_lines(cost)]


def settled_cost_lines(
    cost: Table[CostRow], *, may_be_lower: bool, baseline: Table[CostRow] | None = None
) -> list[str]:
    """Say how many nodes are left once the autoscalers have scaled down, and what they cost.

    That is compared with today, or with the scale-down in the *baseline* of a change.
    """
    settled, label, other = _find_row(cost, SETTLED), "today", _find_row(cost, BEFORE)
    if baseline is not None:
        label, other = "without the change", _find_row(baseline, SETTLED)
    nodes = f"Once scale-down settles: {counted(settled.nodes, 'node')}"
    if settled.cost_per_month is None:
        return [f"{nodes} ({label}: {other.nodes})."]
    old, new = (format_money(row.cost_per_month, row.currency) for row in (other, settled))
    bound = "at most " if may_be_lower else ""
    return [f"{nodes} for {bound}{new} a month ({label}: {old}).", *_spot_lines(cost)]


def _find_row(cost: Table[CostRow], which: str) -> CostRow:
    return next(row for row in cost.records() if row.which == which)


def _spot_lines(cost: Table[CostRow]) -> list[str]:
    return [SPOT_ON_DEMAND] if any(row.spot_on_demand for row in cost.records()) else []
