"""Describe how a change of nodes affects the monthly cost."""

from gxsim.analysis.placement.cost import ADDED, AFTER, BEFORE, REMOVED
from gxsim.loader.nodes.prices import PRICE, format_money
from gxsim.model.base.table import Table
from gxsim.util.units import counted


def cost_lines(cost: Table, *, unknown: bool = True) -> list[str]:
    """Summarise the monthly cost before and after in one line. The list is empty if no node is added or removed.

    If none of the added or removed nodes has a price, the line is returned only when *unknown* is True.
    """
    rows = {row["which"]: row for row in cost.rows()}
    changed = [which for which in (ADDED, REMOVED) if which in rows and rows[which]["nodes"]]
    priced = {which for which, row in rows.items() if row["nodes"] and row["cost_per_month"] is not None}
    if not changed or (priced.isdisjoint(changed) and not unknown):
        return []
    if not priced:
        return [f"Cost is unknown. Set an hourly price with price= or the {PRICE} annotation."]
    amounts = {which: format_money(row["cost_per_month"], row["currency"]) for which, row in rows.items()}
    changes = "; ".join(f"{counted(rows[which]['nodes'], 'node')} {which}: {amounts[which]}" for which in changed)
    return [f"Monthly cost: {amounts[BEFORE]} → {amounts[AFTER]} ({changes})."]
