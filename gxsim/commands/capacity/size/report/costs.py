"""Report what the plan of ``size`` costs compared with today's nodes, and which prices that rests on."""

from collections.abc import Iterator

from gxsim.analysis.capacity.sizing.result import SCHEDULED, Sizing
from gxsim.analysis.placement.cost import ADDED, AFTER, BEFORE, REMOVED, is_spot_at_list_price
from gxsim.analysis.placement.price_basis import describe_spot_fix
from gxsim.loader.nodes.prices import format_money, list_price_regions
from gxsim.model.base.table import Table
from gxsim.report.capacity.prices import describe_list_prices, describe_missing_prices
from gxsim.report.common.answer import Detail, Essential
from gxsim.report.common.block import Foot
from gxsim.report.common.cost import SPOT_ON_DEMAND


def describe_costs(result: Sizing) -> Foot:
    """Give today's cost and the new one if nodes go, which prices that rests on, and how to give missing ones."""
    total = comparison = ""
    if result.cost is not None:
        total = _compare(result.cost, BEFORE, AFTER, "All nodes")
        comparison = total or _compare(result.cost, REMOVED, ADDED, "The nodes that change")
    has_unpriced_shape = any(entry["cost_per_month"] is None for entry in result.rows_of(SCHEDULED))
    is_unpriced = not total if result.cost else has_unpriced_shape
    missing = [*describe_missing_prices(result.prices)] if is_unpriced else []
    return Foot(
        checked=[Essential(comparison)],
        assumed=[*_describe_prices(result)],
        not_checked=[*map(Essential, missing)] if result.cost and not comparison else missing,
    )


def _describe_prices(result: Sizing) -> Iterator[str]:
    if result.state is None:
        return
    nodes = result.state.nodes
    if result.prices.spot or any(map(is_spot_at_list_price, nodes)):
        yield Essential(SPOT_ON_DEMAND) if result.cost else SPOT_ON_DEMAND
        yield Detail(describe_spot_fix(result.prices))
    if dates := sorted({*result.price_dates, *(result.prices.list_dates if result.cost else ())}):
        yield describe_list_prices(dates, sorted({*result.prices.list_regions, *list_price_regions(nodes)}))


def _compare(cost: Table, old: str, new: str, subject: str) -> str:
    """Compare the rows *old* and *new* of *cost*. The text is empty unless both are known in one currency."""
    rows = {entry["which"]: entry for entry in cost.rows()}
    before, after, currency = rows[old]["cost_per_month"], rows[new]["cost_per_month"], rows[old]["currency"]
    if before is None or after is None or (rows[new]["nodes"] and rows[new]["currency"] != currency):
        return ""
    difference = "the same"
    if after != before:
        difference = f"{format_money(abs(after - before), currency)} {'less' if after < before else 'more'}"
    planned = format_money(after, currency) if after else "nothing"
    return (
        f"{subject} cost {format_money(before, currency)} a month today, and {planned} with this plan ({difference})."
    )
