"""Compute the monthly cost of a cluster's nodes, before and after a change."""

from collections.abc import Sequence
from typing import Annotated, NamedTuple

from gxsim.loader.nodes.prices import checked_price, monthly_cost
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import is_spot

BEFORE, ADDED, REMOVED, AFTER = "before", "added", "removed", "after"
SETTLED = "settled"
MonthlyCost = Annotated[float | None, "What they cost; empty: unknown, or in several currencies", "Cost/month"]
Currency = Annotated[str, "Currency of the cost; empty: the prices name none"]


class CostRow(Row, frozen=True):
    """What the nodes cost, by their own prices or the list prices of their machine types."""

    which: Annotated[
        str,
        "The nodes before the change, those that it adds or removes, and those after it; settled: after scale-down",
        "Nodes",
    ]
    nodes: Annotated[int, "How many these are", "Number"]
    without_price: Annotated[int, "How many of them have no price", "Without a price"]
    cost_per_month: MonthlyCost
    currency: Currency
    spot_on_demand: Annotated[int, "How many of them are Spot nodes that are counted at the on-demand list price"]


COST = TableSchema.of(CostRow, "cost", given_by=("gxsim diff", "gxsim whatif", "gxsim size"))


class CostSummary(NamedTuple):
    """What some nodes cost together. The cost is None if one has no price, or if their currencies differ."""

    nodes: int
    without_price: int
    cost_per_month: float | None
    currency: str


def cost_table(old: Sequence[Node], new: Sequence[Node]) -> Table[CostRow]:
    """Build the ``cost`` table for a change from the nodes *old* to *new*.

    Raises ScenarioError for an invalid price.
    """
    before, after = ({node.name for node in nodes} for nodes in (old, new))
    added, removed = [node for node in new if node.name not in before], [node for node in old if node.name not in after]
    return tabulate_costs(before=old, added=added, removed=removed, after=new)


def tabulate_costs(
    *, before: Sequence[Node], added: Sequence[Node], removed: Sequence[Node], after: Sequence[Node]
) -> Table[CostRow]:
    """Build the ``cost`` table from the nodes of each of its rows."""
    parts = {BEFORE: before, ADDED: added, REMOVED: removed, AFTER: after}
    return COST.build(_build_row(which, nodes) for which, nodes in parts.items())


def add_settled_cost(cost: Table[CostRow], nodes: Sequence[Node]) -> Table[CostRow]:
    """Add a row to the table *cost* for the *nodes* that are left once the autoscalers have scaled down."""
    return COST.build([*cost.records(), _build_row(SETTLED, nodes)])


def compute_saving(nodes: Sequence[Node], remaining: Sequence[Node]) -> tuple[int, float | None]:
    """Return how many nodes and how much money a month it saves to go from *nodes* to *remaining*."""
    old, new = (summarise_cost(side).cost_per_month for side in (nodes, remaining))
    return len(nodes) - len(remaining), None if old is None or new is None else round(old - new)


def _build_row(which: str, nodes: Sequence[Node]) -> CostRow:
    return CostRow(which, *summarise_cost(nodes), spot_on_demand=sum(map(is_spot_at_list_price, nodes)))


def is_spot_at_list_price(node: Node) -> bool:
    """Return True for a Spot node without a price of its own, which counts at the higher on-demand price."""
    price = checked_price(node)
    return is_spot(node) and price is not None and bool(price.listed)


def summarise_cost(nodes: Sequence[Node]) -> CostSummary:
    """Return the cells of a ``cost`` row for *nodes*. The cost is None if a price is missing or currencies differ."""
    prices = [*map(checked_price, nodes)]
    amount = monthly_cost(prices)
    return CostSummary(
        nodes=len(nodes),
        without_price=prices.count(None),
        cost_per_month=None if amount is None else round(amount, 2),
        currency=next((price.currency for price in prices if price and amount is not None), ""),
    )
